//! How the servers of a database resource relate to each other.

use std::time::Duration;

use super::configuration::{DUAL_PRIMARY_AGENT, Resource};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topology {
    /// One server without a role. It is the primary wherever it runs.
    Standalone,
    /// A promotable clone: one primary, and its replicas.
    SinglePrimary,
    /// A plain clone of two writable servers that replicate from each other.
    DualPrimary,
}

impl Topology {
    /// Whether the primary is a role that has to be moved before its server stops.
    pub(crate) fn has_switchover(self) -> bool {
        self != Topology::DualPrimary
    }

    pub(crate) fn has_replication(self) -> bool {
        self != Topology::Standalone
    }
}

impl Resource {
    pub(crate) fn topology(&self) -> Topology {
        if self.agent == DUAL_PRIMARY_AGENT {
            Topology::DualPrimary
        } else if self
            .context("", Duration::ZERO, &[])
            .is_ok_and(|context| context.promotable)
        {
            Topology::SinglePrimary
        } else {
            Topology::Standalone
        }
    }
}
