//! Checks with `health/obstacles` whether an action may begin.

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::obstacles::{Action, Facts, obstacles};

impl ClusterContext {
    /// Prints the first obstacle, and returns whether there is one.
    pub(crate) fn refuses(&self, action: Action<'_>) -> Result<bool> {
        let found = obstacles(&Facts::of(self, &self.overview()?), action);
        if let Some(obstacle) = found.first() {
            self.recorder.say_error(&format!("{obstacle}. Nothing was changed."));
        }
        Ok(!found.is_empty())
    }

    /// Fails unless Pacemaker can start, stop and move resources on this node.
    pub(crate) fn require_service(&self, node: &str) -> Result<()> {
        self.status()?;
        match obstacles(&Facts::of_pacemaker(self), Action::Manage(node)).first() {
            Some(obstacle) => Err(Error::State(obstacle.to_string())),
            None => Ok(()),
        }
    }
}
