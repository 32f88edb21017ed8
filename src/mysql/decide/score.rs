//! Promotion scores. Pacemaker promotes the node with the highest one.
//!
//! All are far below Pacemaker's INFINITY of 1,000,000, with gaps that a small location preference does not bridge. The
//! primary must own the strict maximum, or Pacemaker moves the role.
//!
//! The location rule of a reader virtual IP contains the two scores of a healthy replica, so existing clusters depend on them.

use std::time::Duration;

pub(crate) const PRIMARY: u32 = 100_000;
/// A semi-sync replica of an older release series than its primary's, and one of a newer. A server cannot be relied on to
/// replicate from a newer series.
pub(crate) const REPLICA_OLDER: u32 = 60_000;
pub(crate) const REPLICA_NEWER: u32 = 40_000;
pub(crate) const REPLICA_ACKNOWLEDGING: u32 = 50_000;
/// The primary, and a semi-sync replica, on a node that fails the connectivity check while another one passes it.
pub(crate) const PRIMARY_CUT_OFF: u32 = 30_000;
pub(crate) const REPLICA_CUT_OFF: u32 = 20_000;
/// A semi-sync replica whose probes are slow.
pub(crate) const REPLICA_SLOW: u32 = 24_000;
pub(crate) const REPLICA_ASYNC: u32 = 10_000;
/// Nobody serves, and this node was the last primary.
pub(crate) const LAST_PRIMARY: u32 = 5_000;
/// This cluster never had a primary.
pub(crate) const FIRST_START: u32 = 2_000;
/// The node was restarted, and has everything that it had received.
pub(crate) const RESTARTED_COMPLETE: u32 = 1_500;
/// The primary's disk is full: a healthy replica takes over, and the primary stays where there is none. To make room takes less
/// time than a replica that lags for long needs to catch up.
pub(crate) const PRIMARY_FULL: u32 = 1_250;
pub(crate) const REPLICA_LAGGING: u32 = 1_000;
/// A replication thread is stopped: a promotion starts the applier, or fetches what the receiver missed.
pub(crate) const REPLICA_STOPPED: u32 = 750;
/// Somebody wrote on this replica, which nobody else has, or it leaves out a part. It takes over where no other node can: it still
/// has what clients were told of, or most of that.
pub(crate) const LAST_RESORT: u32 = 500;
/// The pre-promote hook vetoed this node's last promotion. Each veto in a row subtracts one, so that vetoed nodes take turns.
const VETOED: u32 = 700;
/// What `baton promotion NODE prefer` adds to a score from [`REPLICA_LAGGING`] on. It bridges no gap.
pub(crate) const PREFERENCE: u32 = 100;
/// How long a vetoed node is no candidate. Otherwise Pacemaker would retry it after every monitor.
const VETO_PAUSE: Duration = Duration::from_secs(10);

/// The score of a node that would have `wanted`, if its last promotions were vetoed, the latest one `age` ago.
pub(crate) fn after_veto(wanted: u32, vetoes: u32, age: Duration) -> Option<u32> {
    let highest = VETOED.saturating_sub(vetoes).max(LAST_RESORT + 1);
    (age >= VETO_PAUSE).then_some(wanted.min(highest))
}
