//! Semi-synchronous replication as a server reports it, both sides.

use serde::Serialize;

/// The longest `rpl_semi_sync_..._timeout` that every version accepts: 49.7 days. There is no "infinite".
pub(crate) const NO_FALLBACK_MS: u64 = 4_294_967_295;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct SemiSync {
    /// Commits on this server wait for acknowledgements.
    pub(crate) source_enabled: bool,
    /// They wait before other sessions see the transaction (AFTER_SYNC), and also while no replica is connected.
    pub(crate) strict: bool,
    pub(crate) timeout_ms: u64,
    /// The server waited for longer than its timeout, and goes on without acknowledgements.
    pub(crate) fell_back: bool,
    /// How many acknowledgements a commit waits for.
    pub(crate) acknowledgements: usize,
    /// How many it could wait for; 0: semi-synchronous replication is not installed.
    pub(crate) most: usize,
    /// Connected replicas that acknowledge.
    pub(crate) clients: usize,
    /// All connected replicas.
    pub(crate) connected: usize,
    /// Sessions that wait for an acknowledgement right now.
    pub(crate) waiting: u64,
    /// Commits that were acknowledged since the server was started.
    pub(crate) acknowledged: u64,
    /// Commits that ended without an acknowledgement since the server was started. Their clients may have been told OK.
    pub(crate) unacknowledged: u64,
    /// This replica is configured to acknowledge, from its next connection on.
    pub(crate) replica_enabled: bool,
    /// This replica does acknowledge.
    pub(crate) replica_acknowledges: bool,
}

impl SemiSync {
    /// How many replicas have received every transaction that is confirmed to a client; 0 where that is not certain.
    pub(crate) fn waits_for(&self) -> usize {
        let certain = self.source_enabled && self.strict && self.timeout_ms >= NO_FALLBACK_MS && !self.fell_back;
        if certain { self.acknowledgements } else { 0 }
    }
}
