//! No device: a person makes sure that a node is off, and says so.
//!
//! Pacemaker starts nothing while fencing is on and no device is configured. With this one the cluster works, and waits for a
//! person where others switch a machine off.

use super::Backend;
use crate::error::{Error, Result};
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::sys::deadline::Deadline;

pub(super) const BACKEND: Backend = Backend {
    names: &["manual"],
    about: "no fence device. Every request to power off a node fails, and the cluster waits until an administrator \
        has verified that the node is off and has run: baton confirm-off NODE. Use another backend if you can.",
    options: &[],
    open: |_, _| Ok(Box::new(Person)),
};

struct Person;

impl FenceDevice for Person {
    fn describe(&mut self, _: Deadline) -> Result<String> {
        Ok("no fence device: an administrator powers nodes off manually".to_owned())
    }

    fn status(&mut self, _: &str, _: Deadline) -> Result<Status> {
        Ok(Status::Is(State::On))
    }

    fn switch(&mut self, plug: &str, to: State, _: Deadline) -> Result<()> {
        match to {
            State::On => Ok(()),
            State::Off => Err(Error::Refused(format!(
                "no fence device can power off {plug}: make sure that it is off, then run: baton confirm-off {plug}"
            ))),
        }
    }

    fn list(&mut self, _: Deadline) -> Result<Vec<Listed>> {
        Ok(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_never_off_by_itself() {
        let soon = Deadline::after(std::time::Duration::from_secs(1));
        assert!(matches!(Person.status("n1", soon), Ok(Status::Is(State::On))));
        let refused = Person.switch("n1", State::Off, soon).unwrap_err().to_string();
        assert!(refused.contains("baton confirm-off n1"), "{refused}");
    }
}
