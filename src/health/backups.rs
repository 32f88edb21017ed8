//! The state of the backups, from what the nodes report, and which node takes the next one.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::problems::Problem;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::mysql::backup::{BackupReport, Restorable, shared};
use crate::sys::clock;

/// A day, and time for a backup that takes longer than the last.
const OVERDUE_SECONDS: i64 = 27 * 3600;
const STALLED_SECONDS: i64 = 5 * 60;

pub(crate) type Reports = BTreeMap<String, BackupReport>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Backups {
    /// The backup directory on each node.
    pub(crate) directory: PathBuf,
    /// When the last backup ended, in RFC 3339 format (UTC); null if no online node has one that the binary logs continue.
    pub(crate) last_at: Option<String>,
    /// Its age in seconds.
    pub(crate) age_seconds: Option<i64>,
    /// The node that has it.
    pub(crate) node: Option<String>,
    /// The start of the period that can be restored without a gap.
    pub(crate) restorable_from: Option<String>,
    /// Its end, rounded down to a minute.
    pub(crate) restorable_until: Option<String>,
    /// When `baton backup verify` last succeeded.
    pub(crate) verified_at: Option<String>,
}

/// The node with the newest backup.
pub(crate) fn newest(reports: &Reports) -> Option<(&String, Restorable)> {
    let restorable = reports
        .iter()
        .filter_map(|(node, report)| Some((node, report.restorable?)));
    restorable.max_by_key(|(_, restorable)| restorable.newest)
}

/// Whether there is neither a backup since the last scheduled time, nor one for the last request.
pub(crate) fn is_due(reports: &Reports, scheduled: i64, request: u64) -> bool {
    newest(reports).is_none_or(|(_, last)| last.newest < scheduled || last.request < request)
}

/// The nodes take turns, so that the loss of one leaves a recent backup. None while a backup runs.
pub(crate) fn next_node(reports: &Reports) -> Option<&String> {
    let is_idle = reports.values().all(|report| report.percent.is_none());
    let available = reports.iter().filter(|(_, report)| is_idle && report.is_available);
    let (node, _) = available.min_by_key(|(_, report)| report.restorable.map(|it| it.newest))?;
    Some(node)
}

/// None if backups are not set up, or their settings are unreadable, which is a notice.
pub(crate) fn status(context: &ClusterContext, reports: &Reports) -> Option<Backups> {
    let settings = shared::settings(&context.configuration, &context.resource.id).ok()??;
    let last = newest(reports);
    let usable = || reports.values().filter(|report| report.restorable.is_some());
    let from = usable()
        .filter_map(|report| report.restorable)
        .map(|it| it.oldest)
        .min();
    let until = usable().filter_map(|report| report.archived_until).max();
    Some(Backups {
        directory: settings.directory,
        last_at: last.map(|(_, it)| clock::stamp_of(it.newest)),
        age_seconds: last.map(|(_, it)| (context.observed_at - it.newest).max(0)),
        node: last.map(|(node, _)| node.clone()),
        restorable_from: from.map(clock::stamp_of),
        restorable_until: until.max(last.map(|(_, it)| it.newest)).map(clock::stamp_of),
        verified_at: reports
            .values()
            .filter_map(|it| it.verified_at)
            .max()
            .map(clock::stamp_of),
    })
}

impl Backups {
    pub(crate) fn describe(&self) -> String {
        let (Some(age), Some(node), Some(from), Some(until)) = (
            self.age_seconds,
            &self.node,
            &self.restorable_from,
            &self.restorable_until,
        ) else {
            return "Last backup: none.".to_owned();
        };
        let age = match age / 60 {
            minutes @ ..120 => format!("{minutes} min"),
            minutes => format!("{} hours", minutes / 60),
        };
        let (from, until) = (clock::local(from), clock::local(until));
        format!("Last backup: {age} ago, on {node}. Restorable: {from} to {until}.")
    }
}

pub(crate) fn notices(context: &ClusterContext, reports: &Reports) -> Vec<Problem> {
    if let Err(error) = shared::settings(&context.configuration, &context.resource.id) {
        let text =
            format!("no backups are taken: {error}. For a newer format, upgrade baton. Otherwise set them up again:");
        let next = "baton backup setup DIRECTORY".to_owned();
        return vec![Problem::everywhere(text, Some(next)).coded(Code::BackupFailed)];
    }
    let Some(status) = status(context, reports).filter(|_| context.cluster.is_ok()) else {
        return Vec::new();
    };
    let log = || Some("journalctl --unit baton-maintenance --lines 20".to_owned());
    let mut found = Vec::new();
    for (node, report) in reports {
        if let Some(error) = &report.backup_error {
            let text = format!("the last backup failed: {error}. To try again:");
            found.push(Problem::on(node, text, Some("baton backup now".to_owned())).coded(Code::BackupFailed));
        }
        let is_stalled = report
            .archived_until
            .is_none_or(|until| context.observed_at - until > STALLED_SECONDS);
        // Without a primary there is nothing to archive.
        if context.primary().is_some() && (report.archive_error.is_some() || is_stalled && report.restorable.is_some())
        {
            let why = report
                .archive_error
                .as_deref()
                .unwrap_or("the archive is more than 5 minutes behind");
            let text = format!("the binary logs are not being archived: {why}");
            found.push(Problem::on(node, text, log()).coded(Code::BackupFailed));
        }
    }
    let is_running = reports.values().any(|report| report.percent.is_some());
    let text = match status.age_seconds {
        None if !is_running => "no online node has a backup that the archived binary logs continue".to_owned(),
        Some(age) if age > OVERDUE_SECONDS => format!("the last backup is {} hours old", age / 3600),
        _ => return found,
    };
    found.push(Problem::everywhere(text, Some("baton backup now".to_owned())).coded(Code::BackupOverdue));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn available_nodes_take_turns_one_at_a_time() {
        let report = |newest: Option<i64>, is_available| BackupReport {
            restorable: newest.map(|newest| Restorable {
                oldest: 0,
                newest,
                request: 1,
            }),
            is_available,
            ..BackupReport::default()
        };
        let reports = [
            ("n1", report(None, false)),
            ("n2", report(Some(200), true)),
            ("n3", report(Some(100), true)),
        ];
        let mut reports = Reports::from(reports.map(|(node, report)| (node.to_owned(), report)));
        assert_eq!(
            [(200, 1), (201, 1), (200, 2)].map(|(at, request)| is_due(&reports, at, request)),
            [false, true, true]
        );
        assert_eq!(next_node(&reports).unwrap(), "n3");
        reports.get_mut("n1").unwrap().percent = Some(5);
        assert_eq!(next_node(&reports), None);
    }
}
