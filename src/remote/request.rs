//! The remote protocol: one invocation of `baton`, and its result.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::platform::install::RUNNING;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// Not `Debug`: the input may contain secrets.
#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) arguments: Vec<String>,
    pub(super) streams: Streams,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Streams {
    /// The command runs in its own process group, so Ctrl-C does not stop it halfway.
    Captured {
        input: String,
        limit: Duration,
    },
    Terminal,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Reply {
    pub(super) code: i32,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Request {
    pub(super) fn new(arguments: &[&str], streams: Streams) -> Request {
        let arguments = arguments.iter().map(|word| (*word).to_owned()).collect();
        Request { arguments, streams }
    }

    pub(super) fn run_locally(&self) -> Result<Reply> {
        self.run(&Command::new(RUNNING).args(&self.arguments))
    }

    /// `command` starts `baton` with this request's arguments.
    pub(super) fn run(&self, command: &Command) -> Result<Reply> {
        let (status, stdout, stderr) = match &self.streams {
            Streams::Terminal => (command.run_here()?, String::new(), String::new()),
            Streams::Captured { input, limit } => {
                let output = command.run_with(input.as_bytes(), Deadline::after(*limit))?;
                (output.status, output.stdout, output.stderr)
            }
        };
        match status.code() {
            Some(code) => Ok(Reply { code, stdout, stderr }),
            None => Err(Error::State(format!("the command was interrupted ({status})"))),
        }
    }
}
