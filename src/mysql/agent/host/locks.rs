//! Keeps `baton repair`, `baton maintain` and the agent's actions from changing the local server at the same time.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Host;
use crate::error::Result;
use crate::sys::files::{self, Lock, RUN_DIRECTORY};

const PATIENCE: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(20);
/// The longest that `baton maintain` keeps the actions waiting.
pub(crate) const STAND_IN_TIMEOUT: Duration = Duration::from_secs(12);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Guarded {
    /// Held by a promotion, and by a repair from its last check to its last change.
    Role,
    /// Held by an audit, and by a repair that removes GTIDs.
    Positions,
    /// Held by the comparison after a schema change.
    Comparison,
    /// Shared by the actions, and held alone by `baton maintain` while it stands in for the monitor.
    Actions,
}

impl Host<'_> {
    fn lock_file(&self, guarded: Guarded) -> Result<PathBuf> {
        files::private_directory(Path::new(RUN_DIRECTORY))?;
        Ok(self.mark(match guarded {
            Guarded::Role => "role.lock",
            Guarded::Positions => "positions.lock",
            Guarded::Comparison => "comparison.lock",
            Guarded::Actions => "actions.lock",
        }))
    }

    pub(crate) fn try_lock(&self, guarded: Guarded) -> Result<Option<Lock>> {
        Lock::try_take(&self.lock_file(guarded)?)
    }

    /// An action runs even without the lock: a holder that is past its timeout can change nothing any more.
    pub(crate) fn share_action_lock(&self) -> Option<Lock> {
        let path = self.lock_file(Guarded::Actions).ok()?;
        let deadline = self.context.deadline.within(STAND_IN_TIMEOUT);
        deadline.poll("baton maintain", STEP, || Lock::try_share(&path)).ok()
    }

    pub(crate) fn lock(&self, guarded: Guarded) -> Result<Lock> {
        let deadline = self.context.deadline.within(PATIENCE);
        deadline.poll("completion of another promotion or repair on this node", STEP, || {
            self.try_lock(guarded)
        })
    }
}
