//! Keeps `baton repair` and the agent's actions from changing the local server at the same time.

use std::path::Path;
use std::time::Duration;

use super::Host;
use crate::error::Result;
use crate::sys::files::{self, Lock, RUN_DIRECTORY};

const PATIENCE: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Guarded {
    /// Held by a promotion, and by a repair from its last check to its last change.
    Role,
    /// Held by an audit, and by a repair that removes GTIDs.
    Positions,
    /// Held by the comparison after a schema change.
    Comparison,
}

impl Host<'_> {
    pub(crate) fn try_lock(&self, guarded: Guarded) -> Result<Option<Lock>> {
        files::private_directory(Path::new(RUN_DIRECTORY))?;
        Lock::try_take(&self.mark(match guarded {
            Guarded::Role => "role.lock",
            Guarded::Positions => "positions.lock",
            Guarded::Comparison => "comparison.lock",
        }))
    }

    pub(crate) fn lock(&self, guarded: Guarded) -> Result<Lock> {
        let deadline = self.context.deadline.within(PATIENCE);
        deadline.poll("completion of another promotion or repair on this node", STEP, || {
            self.try_lock(guarded)
        })
    }
}
