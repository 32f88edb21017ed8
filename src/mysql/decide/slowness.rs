//! What a primary does about a slow node: it stops waiting for its replicas, or asks one of them to take over.
//! `health/obstacles/` decides whether one may.

use std::time::Duration;

use crate::mysql::state::{Bottleneck, Latency, Reaction, Speed};

/// For how long a failing primary is reported before it asks for a handover.
pub(crate) const HANDOVER_AFTER: Duration = Duration::from_secs(10);

/// The pause after a reaction. It doubles with each repetition, up to `DOUBLINGS` times.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
const DOUBLINGS: u32 = 3;
pub(crate) const LONGEST_PAUSE: Duration = FIRST_PAUSE.saturating_mul(1 << DOUBLINGS);
/// After this time, a past reaction no longer affects any decision.
const FORGOTTEN_AFTER: Duration = Duration::from_mins(30);

/// How the nodes' speed affects the fallback to asynchronous replication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fallback {
    Usual,
    /// The primary itself is slow. Without semi-sync, its healthy replica could not replace it.
    Postponed,
    /// The replicas are slow, and no commit is to wait for them.
    Forced,
}

impl Reaction {
    pub(crate) fn after(previous: Option<Reaction>, at: Duration, epoch: u64) -> Reaction {
        let repetitions = previous
            .filter(|previous| previous.is_recent(at))
            .map_or(0, |previous| previous.repetitions + 1);
        Reaction { at, epoch, repetitions }
    }

    pub(crate) fn is_pausing(self, now: Duration) -> bool {
        now < self.at + FIRST_PAUSE * (1 << self.repetitions.min(DOUBLINGS))
    }

    fn is_recent(self, now: Duration) -> bool {
        now < self.at + FORGOTTEN_AFTER
    }
}

impl Latency {
    /// A replica's verdict, given its previous one. A node that was failing as primary stays suspect until its probes are normal.
    pub(crate) fn after(mut self, previous: Option<&Latency>) -> Latency {
        self.has_handed_over = self.speed != Speed::Normal && previous.is_some_and(Latency::is_slow_former_primary);
        self
    }

    /// A former primary publishes its last verdict as primary until its next monitor.
    pub(crate) fn is_slow_former_primary(&self) -> bool {
        match self.speed {
            Speed::Normal => false,
            Speed::Unsteady | Speed::Slow(_) => self.has_handed_over,
            Speed::Failing(_) => true,
        }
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
        _ if replica.is_slow_former_primary() => true,
        Speed::Normal | Speed::Unsteady => false,
        _ if exclusion.is_some_and(|exclusion| exclusion.is_recent(now)) => true,
        // An acknowledgement may not need the disk.
        Speed::Slow(Bottleneck::Disk) => false,
        Speed::Slow(_) | Speed::Failing(_) => own.speed == Speed::Normal,
    };
    !replicas.is_empty()
        && (exclusion.is_some_and(|exclusion| exclusion.is_pausing(now)) || replicas.iter().all(is_slow))
}
