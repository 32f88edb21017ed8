//! Decides when this node takes, fetches or verifies a backup. Nothing here does I/O; durations are this node's uptime.

use std::time::Duration;

use crate::health::backups::{self, Reports};
use crate::mysql::backup::{BackupEntry, BackupReport};
use crate::operations::backup::assignment::Source;

/// Between two backups that nobody has asked for, and thus between the attempts at one.
pub(super) const MIN_INTERVAL: Duration = Duration::from_mins(15);
/// How long a routine backup waits for a healthy replica before the primary takes it.
const WAIT_FOR_REPLICA: Duration = Duration::from_hours(1);
/// How long any backup waits for a node that is online, and may just have started.
const GRACE: Duration = Duration::from_secs(25);
/// The first verification waits for some transactions to replay.
const FIRST_VERIFICATION_SECONDS: i64 = 10 * 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    Routine,
    /// An administrator has asked for it, or there is no usable backup.
    Urgent,
}

/// `scheduled` is the last time for the nightly backup.
pub(super) fn need(reports: &Reports, scheduled: i64, request: u64, now: i64) -> Option<Need> {
    if keeps_failing(reports, scheduled, request) {
        return None;
    }
    let Some((_, last)) = backups::newest(reports).filter(|(_, last)| last.request >= request) else {
        return Some(Need::Urgent);
    };
    let failed_at = backups::failed_verification(reports).map(|(_, at, _)| at);
    let archived_until = reports.values().filter_map(|report| report.archived_until).max();
    let stalled_at = archived_until
        .map(|until| until + backups::STALLED_SECONDS)
        .filter(|at| *at < now);
    // The archive of a new node, or one with a gap, continues no earlier backup.
    let is_left_out = |report: &BackupReport| {
        report.restorable.is_none()
            && report
                .archived_since
                .is_some_and(|since| since > last.newest || report.holds(last.newest))
    };
    let is_outdated = [Some(scheduled), failed_at, stalled_at]
        .iter()
        .any(|at| *at > Some(last.newest));
    (is_outdated || reports.values().any(is_left_out)).then_some(Need::Routine)
}

/// Whether today's replacement for a failed backup has failed too. Further attempts would only fill the disk.
fn keeps_failing(reports: &Reports, scheduled: i64, request: u64) -> bool {
    let failed_at = |backup: &BackupEntry| {
        backup
            .verification
            .as_ref()
            .filter(|verification| verification.error.is_some())
            .map(|verification| verification.at)
    };
    reports.values().any(|report| {
        let [.., previous, last] = report.entries() else {
            return false;
        };
        let is_replacement = failed_at(previous).is_some_and(|at| at <= last.finished);
        is_replacement && failed_at(last).is_some() && last.finished >= scheduled && last.request >= request
    })
}

#[derive(Default)]
pub(super) struct Schedule {
    due_since: Option<Duration>,
    /// From when the primary takes the backup that no replica does.
    primary_from: Option<Duration>,
}

impl Schedule {
    pub(super) fn observe(&mut self, need: Option<Need>, has_replica: bool, is_alone: bool, now: Duration) {
        self.due_since = need.map(|_| self.due_since.unwrap_or(now));
        self.primary_from = need.filter(|_| !has_replica).map(|need| {
            let from = match need {
                Need::Routine => now + WAIT_FOR_REPLICA,
                Need::Urgent if is_alone => now,
                Need::Urgent => now + GRACE,
            };
            self.primary_from.unwrap_or(from).min(from)
        });
    }

    pub(super) fn is_eligible(&self, source: Source, now: Duration) -> bool {
        match source {
            Source::HealthyReplica => true,
            Source::Primary => self.primary_from.is_some_and(|from| now >= from),
            Source::Unfit => false,
        }
    }

    /// A backup waits until the archives of all nodes have begun, so that each one continues it.
    pub(super) fn is_turn_of(&self, node: &str, reports: &Reports, online: &[String], now: Duration) -> bool {
        let request = reports.get(node).map(|report| report.request);
        let archives = |report: &BackupReport| Some(report.request) >= request && report.archived_until.is_some();
        let have_begun = online.iter().all(|node| reports.get(node).is_some_and(archives));
        self.due_since.is_some_and(|since| have_begun || now >= since + GRACE)
            && next_node(reports).is_some_and(|next| next == node)
    }
}

/// The nodes take turns, so that a fault in one's data is not in all backups. None while a backup runs.
fn next_node(reports: &Reports) -> Option<&String> {
    let is_idle = reports.values().all(|report| report.percent.is_none());
    let available = reports.iter().filter(|(_, report)| is_idle && report.is_available);
    // Release 1.0.0 chooses by the first key alone, and all nodes must agree.
    let is_mixed = reports.values().any(|report| report.backups.is_none());
    let (node, _) = available.min_by_key(|(node, report)| {
        let last_own = report.entries().iter().rfind(|entry| entry.node == **node && !is_mixed);
        (
            report.restorable.map(|period| period.newest),
            last_own.map(|entry| entry.finished),
        )
    })?;
    Some(node)
}

/// Each replica tests its own files.
pub(super) fn is_verification_due(reports: &Reports, node: &str, hours: u16, now: i64) -> bool {
    let Some((own, restorable)) = reports.get(node).and_then(|own| Some((own, own.restorable?))) else {
        return false;
    };
    match (backups::failed_verification(reports), own.verified_at) {
        (Some((_, failed_at, _)), _) => restorable.newest >= failed_at,
        (None, Some(at)) => now - at >= 3600 * i64::from(hours),
        (None, None) => now - restorable.oldest >= FIRST_VERIFICATION_SECONDS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::backup::{Restorable, Verification};

    /// Both nodes have the backups of n2 at 100 and of n1 at 200, and archives up to 1000.
    fn pair(change: impl FnOnce(&mut BackupReport)) -> Reports {
        let entry = |(finished, node): (i64, &str)| BackupEntry {
            finished,
            node: node.to_owned(),
            compressed_bytes: Some(1),
            ..BackupEntry::default()
        };
        let report = BackupReport {
            restorable: Some(Restorable {
                oldest: 100,
                newest: 200,
                request: 1,
            }),
            backups: Some([(100, "n2"), (200, "n1")].map(entry).to_vec()),
            archived_since: Some(0),
            archived_until: Some(1000),
            is_available: true,
            ..BackupReport::default()
        };
        let mut second = report.clone();
        change(&mut second);
        Reports::from([("n1".to_owned(), report), ("n2".to_owned(), second)])
    }

    fn failed_at(at: i64) -> Reports {
        pair(|report| {
            report.backups.as_mut().unwrap()[0].verification = Some(Verification {
                at,
                error: Some("damaged".to_owned()),
            })
        })
    }

    #[test]
    fn the_clock_a_request_a_failure_a_stall_and_a_gap_each_lead_to_a_backup() {
        let well = pair(|_| {});
        assert_eq!(need(&well, 200, 1, 1000), None);
        assert_eq!(need(&well, 201, 1, 1000), Some(Need::Routine));
        assert_eq!(need(&well, 200, 2, 1000), Some(Need::Urgent));
        assert_eq!(need(&well, 200, 1, 1400), Some(Need::Routine));
        assert_eq!(need(&failed_at(300), 200, 1, 1000), Some(Need::Routine));
        assert_eq!(need(&failed_at(150), 200, 1, 1000), None);
        assert_eq!(
            need(&pair(|report| report.restorable = None), 200, 1, 1000),
            Some(Need::Routine)
        );
    }

    #[test]
    fn a_failed_replacement_waits_for_the_next_night_or_a_request() {
        let mut reports = failed_at(150);
        reports.remove("n1");
        let report = reports.get_mut("n2").unwrap();
        report.restorable = None;
        report.backups.as_mut().unwrap()[1].verification = Some(Verification {
            at: 250,
            error: Some("damaged".to_owned()),
        });
        let needs = [(200, 0), (201, 0), (200, 1)].map(|(scheduled, request)| need(&reports, scheduled, request, 1000));
        assert_eq!(needs, [None, Some(Need::Urgent), Some(Need::Urgent)]);
    }

    #[test]
    fn nodes_take_turns_and_fetch_what_they_lack() {
        assert_eq!(next_node(&pair(|_| {})).unwrap(), "n2");
        assert_eq!(next_node(&pair(|report| report.percent = Some(5))), None);
        let reports = pair(|report| (report.restorable, report.backups) = (None, Some(Vec::new())));
        assert_eq!(
            backups::to_mirror(&reports, "n2").map(|(from, entry)| (from.as_str(), entry.finished)),
            Some(("n1", 200))
        );
        assert_eq!(backups::to_mirror(&reports, "n1"), None);
    }

    #[test]
    fn a_verification_is_repeated_regularly_and_on_the_backup_after_a_failure() {
        let verified = pair(|report| report.verified_at = Some(300));
        assert_eq!(
            [3899, 3900].map(|now| is_verification_due(&verified, "n2", 1, now)),
            [false, true]
        );
        assert_eq!(
            [699, 700].map(|now| is_verification_due(&verified, "n1", 1, now)),
            [false, true]
        );
        assert_eq!(
            [300, 150].map(|at| is_verification_due(&failed_at(at), "n1", 1, 400)),
            [false, true]
        );
    }

    #[test]
    fn the_primary_stands_in_as_soon_as_the_need_allows() {
        for (need, is_alone, seconds) in [
            (Need::Routine, true, 3600),
            (Need::Urgent, false, 25),
            (Need::Urgent, true, 0),
        ] {
            let mut schedule = Schedule::default();
            let first = (0..).map(Duration::from_secs).find(|now| {
                schedule.observe(Some(need), false, is_alone, *now);
                schedule.is_eligible(Source::Primary, *now)
            });
            assert_eq!(first, Some(Duration::from_secs(seconds)));
            schedule.observe(Some(need), true, false, WAIT_FOR_REPLICA);
            assert!(!schedule.is_eligible(Source::Primary, WAIT_FOR_REPLICA));
        }
    }
}
