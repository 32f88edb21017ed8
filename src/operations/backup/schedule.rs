//! Decides when this node takes a backup. Nothing here does I/O; times are this node's uptime.

use std::time::Duration;

/// Between two backups that nobody has asked for, and thus between the attempts at one.
const MIN_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// How long a backup waits for a healthy replica before the primary takes it.
const WAIT_FOR_REPLICA: Duration = Duration::from_secs(3600);

#[derive(Debug, Clone, Copy)]
pub(super) enum Source {
    HealthyReplica,
    Primary,
    /// The node is broken, or does not archive the binary logs.
    Unfit,
}

#[derive(Default)]
pub(super) struct Schedule {
    pub(super) last_start: Option<Duration>,
    /// Since when a backup has been due without a healthy replica.
    waiting_since: Option<Duration>,
}

impl Schedule {
    pub(super) fn is_available(&self, source: Source, now: Duration) -> bool {
        let is_eligible = match source {
            Source::HealthyReplica => true,
            Source::Primary => self.waiting_since.is_some_and(|since| now >= since + WAIT_FOR_REPLICA),
            Source::Unfit => false,
        };
        is_eligible && self.last_start.is_none_or(|start| now >= start + MIN_INTERVAL)
    }

    pub(super) fn note_waiting(&mut self, is_due_without_replica: bool, now: Duration) {
        self.waiting_since = is_due_without_replica.then_some(self.waiting_since.unwrap_or(now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_primary_stands_in_after_an_hour_and_attempts_are_spaced() {
        let (mut schedule, minute) = (Schedule::default(), Duration::from_secs(60));
        for (at, is_waiting, expected) in [
            (0, true, false),
            (59, true, false),
            (60, true, true),
            (61, false, false),
        ] {
            schedule.note_waiting(is_waiting, at * minute);
            assert_eq!(schedule.is_available(Source::Primary, at * minute), expected, "{at}");
        }
        schedule.last_start = Some(100 * minute);
        assert!(!schedule.is_available(Source::HealthyReplica, 114 * minute));
        assert!(schedule.is_available(Source::HealthyReplica, 115 * minute));
        assert!(!schedule.is_available(Source::Unfit, 115 * minute));
    }
}
