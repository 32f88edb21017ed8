//! Makes the server read-only, whatever delays that: commits that wait for an acknowledgement, long statements, locks. The
//! statement blocks on one connection, while a second one ends the sessions that block it.

use std::time::Duration;

use super::connect;
use crate::error::{During, Error, Result};
use crate::mysql::config::Config;
use crate::sys::deadline::Deadline;

/// How long running commits may wait for their acknowledgement before their sessions are ended. Each leaves an unconfirmed
/// transaction behind.
const GRACE: Duration = Duration::from_millis(300);
/// How often sessions are ended: new ones may connect.
const ROUND: Duration = Duration::from_millis(50);

/// Returns once the server accepts no more writes.
///
/// # Errors
/// When it still does at the deadline.
pub(crate) fn make_read_only(config: &Config, deadline: Deadline) -> Result<()> {
    let mut closer = connect::local(config, deadline.remaining())?;
    let mut killer = connect::local(config, deadline.remaining())?;
    closer.run_events(false)?;
    let session = closer.session();
    let limit = deadline.remaining();
    let closing = std::thread::spawn(move || closer.make_read_only(limit));
    let grace = deadline.within(GRACE);
    while !closing.is_finished() && !deadline.expired() {
        if grace.expired() {
            killer.end_sessions(&[session])?;
            deadline.pause(ROUND);
        } else {
            grace.pause(Duration::from_millis(2));
        }
    }
    if !closing.is_finished() {
        return Err(deadline.timeout("completion of running writes (SET GLOBAL read_only=ON)"));
    }
    match closing.join() {
        Ok(result) => result.during("making the server read-only"),
        Err(_) => Err(Error::State("making the server read-only: internal error".to_owned())),
    }
}
