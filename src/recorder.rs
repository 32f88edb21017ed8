//! Records what a command reports at its end: whether it has changed anything, and why it has not succeeded.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::error::Result;
use crate::output::{self, Colour};

/// `cli` creates one for the command, and reads it for the exit code, for `--json` and for a calling node. Clones share their content, so
/// it outlives an error, and covers all of the command's contexts and threads.
#[derive(Clone, Default)]
pub(crate) struct Recorder {
    has_changed: Arc<AtomicBool>,
    errors: Arc<Mutex<Vec<String>>>,
}

impl Recorder {
    /// For a lookup or a service, which has no result to report.
    pub(crate) fn unread() -> Recorder {
        Recorder::default()
    }

    /// Call this before a change that does not use `ClusterContext::change`, such as one on another node.
    pub(crate) fn note_change(&self) {
        self.has_changed.store(true, Ordering::Relaxed);
    }

    /// Whether the command has changed the cluster. If so, an error means that it failed partway.
    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed.load(Ordering::Relaxed)
    }

    /// Prints why the command is refused, or has failed.
    pub(crate) fn say_error(&self, text: &str) {
        self.note_error(text);
        output::say_wrapped("", text);
    }

    /// Like [`Recorder::say_error`], in colour.
    pub(crate) fn say_painted_error(&self, colour: Colour, text: &str) {
        self.note_error(text);
        output::say_painted(colour, text);
    }

    /// Records an error without printing it, for callers that print it in another way.
    pub(crate) fn note_error(&self, text: &str) {
        let text = output::printable(text);
        let words: Vec<&str> = text.split_whitespace().collect();
        let line = words.join(" ");
        let mut errors = self.errors.lock().unwrap_or_else(PoisonError::into_inner);
        if !errors.contains(&line) {
            errors.push(line);
        }
    }

    /// All errors so far, on one line.
    pub(crate) fn errors(&self) -> String {
        let errors = self.errors.lock().unwrap_or_else(PoisonError::into_inner);
        if errors.is_empty() {
            return "The command did not succeed: see its output.".to_owned();
        }
        errors.join(" ")
    }

    /// Asks for confirmation, and prints that nothing was changed if it is declined. `yes` means that `--yes` was given.
    ///
    /// # Errors
    /// When stdin is not a terminal. The error names the option to use instead.
    pub(crate) fn confirm(&self, question: &str, yes: bool) -> Result<bool> {
        let agreed = yes || output::agrees(question)?;
        if !agreed {
            self.say_error("The plan was not confirmed. Nothing was changed.");
        }
        Ok(agreed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_share_their_content_and_other_recorders_do_not() {
        let command = Recorder::default();
        let other = Recorder::default();
        let step = command.clone();
        step.note_change();
        step.note_error("n2 is offline.");
        assert!(command.has_changed());
        assert_eq!(command.errors(), "n2 is offline.");
        assert!(!other.has_changed());
        assert!(other.errors().contains("see its output"));
    }

    #[test]
    fn each_error_is_reported_once_on_one_line() {
        let recorder = Recorder::default();
        recorder.note_error("n2 is\n  offline.");
        recorder.note_error("Nothing\x1bwas changed.");
        recorder.note_error("n2 is offline.");
        assert_eq!(recorder.errors(), "n2 is offline. Nothing was changed.");
    }
}
