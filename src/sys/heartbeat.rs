//! Lets a long request notice that the command which sent it has ended. Ctrl-C does not reach a request, on this node or another.

use std::io::Write;
use std::time::Duration;

use super::deadline::Deadline;
use crate::error::{Error, Result};

const INTERVAL: Duration = Duration::from_millis(250);

/// For a program whose stdout is a JSON reply, which may begin with any amount of white space.
pub(crate) struct Heartbeat {
    next: Deadline,
}

impl Heartbeat {
    pub(crate) fn new() -> Heartbeat {
        Heartbeat {
            next: Deadline::after(INTERVAL),
        }
    }

    /// # Errors
    /// When nothing reads stdout any more.
    pub(crate) fn check(&mut self) -> Result<()> {
        if !self.next.expired() {
            return Ok(());
        }
        self.next = Deadline::after(INTERVAL);
        let written = std::io::stdout().write_all(b"\n");
        written.map_err(|error| Error::os("the command was interrupted", error))
    }
}
