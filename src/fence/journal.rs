//! What fence_baton tells people: every step of a device on request (`verbose`, `debug_file`), and why it failed.
//!
//! Pacemaker reads stderr: it logs each line, and some words in it decide how a failure is classed. So nothing is
//! written without need, and those words only where they are true. Never fails an action; never sees a secret.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Instant;

use super::power::{FenceDevice, Listed, State, Status};
use crate::error::{Error, Result, seconds};
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

/// A device that tells on request what it is asked, and what it answers.
pub(crate) struct LoggedDevice<'a> {
    pub(crate) backend: &'a mut dyn FenceDevice,
    pub(crate) verbose: bool,
    pub(crate) debug_file: Option<File>,
}

impl LoggedDevice<'_> {
    pub(crate) fn describe(&mut self, deadline: Deadline) -> Result<String> {
        self.ask("describe", String::clone, |device| device.describe(deadline))
    }

    pub(crate) fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status> {
        let told = |status: &Status| match status {
            Status::Is(state) => state.word().to_owned(),
            Status::OrderFailed(error) => error.to_string(),
        };
        self.ask(&format!("status of {plug}"), told, |device| {
            device.status(plug, deadline)
        })
    }

    pub(crate) fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()> {
        let asked = format!("power {} {plug}", to.word());
        self.ask(
            &asked,
            |()| "accepted".to_owned(),
            |device| device.switch(plug, to, deadline),
        )
    }

    pub(crate) fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>> {
        let told = |listed: &Vec<Listed>| format!("{} plugs", listed.len());
        self.ask("list", told, |device| device.list(deadline))
    }

    pub(crate) fn plug_warnings(&mut self, plug: &str, deadline: Deadline) -> Result<Vec<String>> {
        let told = |warnings: &Vec<String>| format!("{} warnings", warnings.len());
        self.ask(&format!("settings of {plug}"), told, |device| {
            device.plug_warnings(plug, deadline)
        })
    }

    fn ask<T>(
        &mut self,
        asked: &str,
        told: impl Fn(&T) -> String,
        exchange: impl FnOnce(&mut dyn FenceDevice) -> Result<T>,
    ) -> Result<T> {
        let since = Instant::now();
        let result = exchange(self.backend);
        let told = result.as_ref().map_or_else(ToString::to_string, told);
        let line = format!("{asked}: {told} ({})", seconds(since.elapsed()));
        if self.verbose {
            to_stderr(&careful(&line));
        }
        if let Some(file) = &mut self.debug_file {
            let _ = writeln!(file, "{} [{}] {line}", clock::log_stamp(), std::process::id());
        }
        result
    }
}

/// A file that cannot be opened is only a warning: it must not fail a fencing.
pub(crate) fn open_debug_file(path: &Path) -> Option<File> {
    files::append_regular(path)
        .inspect_err(|error| warn(&format!("cannot open debug_file {}: {error}", path.display())))
        .ok()
}

pub(crate) fn warn(text: &str) {
    to_stderr(&format!("warning: {}", careful(text)));
}

/// Why the action failed. Only a wait that ended without result is called "timed out": Pacemaker reports that class
/// as such, and a wrong one misleads who looks for the cause.
pub(crate) fn fail(error: &Error) {
    if timed_out(error) {
        to_stderr(&format!("timed out: {error}"));
    } else {
        to_stderr(&careful(&error.to_string()));
    }
}

fn to_stderr(text: &str) {
    let _ = writeln!(std::io::stderr(), "fence_baton: {text}");
}

fn timed_out(error: &Error) -> bool {
    matches!(error.cause(), Error::Timeout { .. })
}

/// The text without the words that Pacemaker takes for a timeout, such as the names of our own options.
fn careful(text: &str) -> String {
    let mut text = text.to_owned();
    for (word, other) in [("timeout", "time-out"), ("timed out", "time-out")] {
        while let Some(at) = text.to_ascii_lowercase().find(word) {
            text.replace_range(at..at + word.len(), other);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_a_timeout_is_called_one() {
        let text = careful("parameter login_timeout=\"TimeOut\": operation timed out");
        assert_eq!(text, "parameter login_time-out=\"time-out\": operation time-out");
        let timeout = Deadline::after(Duration::ZERO).timeout("proof");
        let wrapped = Error::During {
            context: "off".to_owned(),
            source: Box::new(timeout),
        };
        assert!(timed_out(&wrapped));
        assert!(!timed_out(&Error::State("no container".to_owned())));
    }
}
