//! What a primary does about a slow node: it stops waiting for its replicas, or hands its role over to one of them.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mysql::state::{Bottleneck, Latency, Speed};

/// The pause after a reaction doubles with each repetition, this often.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
const DOUBLINGS: u32 = 3;
pub(crate) const LONGEST_PAUSE: Duration = FIRST_PAUSE.saturating_mul(1 << DOUBLINGS);
/// After this time, a reaction is no longer a reason for anything.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(30 * 60);

/// How the nodes' speed affects the fallback to asynchronous replication.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Fallback {
    #[default]
    Usual,
    /// The primary itself is slow. Without semi-sync, its healthy replica could not replace it.
    Postponed,
    /// The replicas are slow, and no commit is to wait for them.
    Forced,
}

/// The last reaction of one kind. All times are uptimes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reaction {
    pub(crate) at: Duration,
    pub(crate) epoch: u64,
    repetitions: u32,
}

impl Reaction {
    pub(crate) fn after(previous: Option<Reaction>, at: Duration, epoch: u64) -> Reaction {
        let repetitions = previous
            .filter(|it| it.is_recent(at))
            .map_or(0, |it| it.repetitions + 1);
        Reaction { at, epoch, repetitions }
    }

    pub(crate) fn is_pausing(self, now: Duration) -> bool {
        now < self.at + FIRST_PAUSE * (1 << self.repetitions.min(DOUBLINGS))
    }

    pub(crate) fn is_recent(self, now: Duration) -> bool {
        now < self.at + FORGOTTEN_AFTER
    }
}

/// Whether an asynchronous primary keeps its commits from waiting for these replicas.
pub(crate) fn stays_asynchronous(
    own: &Latency,
    replicas: &[Latency],
    exclusion: Option<Reaction>,
    now: Duration,
) -> bool {
    let is_slow = |replica: &Latency| match replica.speed {
        Speed::Normal => false,
        Speed::Unsteady => replica.has_handed_over,
        _ if exclusion.is_some_and(|it| it.is_recent(now)) => true,
        // An acknowledgement may not need the disk.
        Speed::Slow(Bottleneck::Disk) => false,
        Speed::Slow(_) | Speed::Failing(_) => own.speed == Speed::Normal || replica.has_handed_over,
    };
    !replicas.is_empty() && (exclusion.is_some_and(|it| it.is_pausing(now)) || replicas.iter().all(is_slow))
}

/// Whether a failing primary would gain by a handover. One that has been slow ever since it replaced a slow node would not.
pub(crate) fn is_faster_successor(node: &str, nodes: &BTreeMap<String, Latency>, has_served_well: bool) -> bool {
    let is_no_better = !has_served_well && nodes.values().any(|it| it.has_handed_over);
    !is_no_better
        && nodes
            .get(node)
            .is_some_and(|it| it.speed == Speed::Normal && it.is_ready)
}
