//! The names of semi-synchronous replication, which changed with 8.0.26 and belong to the plugin that is loaded, not to the version:
//! a server that baton did not launch may have the old one.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SemiSyncWords {
    pub(super) source: &'static str,
    pub(super) replica: &'static str,
    pub(super) count: &'static str,
    pub(super) without_replica: &'static str,
}

pub(crate) const NEW: SemiSyncWords = SemiSyncWords {
    source: "rpl_semi_sync_source",
    replica: "rpl_semi_sync_replica",
    count: "wait_for_replica_count",
    without_replica: "wait_no_replica",
};
pub(crate) const OLD: SemiSyncWords = SemiSyncWords {
    source: "rpl_semi_sync_master",
    replica: "rpl_semi_sync_slave",
    count: "wait_for_slave_count",
    without_replica: "wait_no_slave",
};
