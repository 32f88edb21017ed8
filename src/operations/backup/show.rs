//! `baton backup`: the settings, the backups and each node's archive.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::backups::{self, Reports};
use crate::health::model::{Backups, Problem};
use crate::mysql::backup::{BackupEntry, BackupReports, BackupSettings, archive};
use crate::mysql::records::backup_state;
use crate::output;
use crate::sys::clock;

pub(super) const COLUMNS: [&str; 5] = ["BACKUP", "NODES", "DATA", "ON DISK", "VERIFICATION"];

/// What `--json` prints. Fields may be added, none is renamed or removed.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct BackupList {
    /// The result, matching the exit code.
    pub(super) state: Health,
    /// As in `baton status`; null if backups are not set up, and with `--from`.
    pub(super) summary: Option<Backups>,
    /// The newest 32 backups of each online node, or all of those in `--from`, oldest first.
    pub(super) backups: Vec<Listed>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Listed {
    /// The value for `--backup`.
    pub(super) name: String,
    /// The node whose data it has.
    taken_on: String,
    /// The online nodes that have a copy.
    nodes: Vec<String>,
    /// The size of the data.
    bytes: u64,
    /// Its size on disk.
    stored_bytes: u64,
    /// Whether a server was started on it to check its position. False for backups of release 1.0.0.
    started: bool,
    /// When its last test restore ended, in RFC 3339 format (UTC).
    verified_at: Option<String>,
    /// Why that failed.
    error: Option<String>,
    /// Only with `--from`: how far the binary logs in that directory continue it, in RFC 3339 format (UTC).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) restorable_until: Option<String>,
}

impl Listed {
    pub(super) fn row(&self) -> Vec<String> {
        let verification = match (&self.verified_at, &self.error) {
            (Some(at), Some(_)) => format!("FAILED {}", clock::local(at)),
            (Some(at), None) => format!("restored {}", clock::local(at)),
            (None, _) if self.started => "position checked".to_owned(),
            (None, _) => "none".to_owned(),
        };
        vec![
            self.name.clone(),
            self.nodes.join(","),
            output::size(self.bytes),
            output::size(self.stored_bytes),
            verification,
        ]
    }
}

pub(super) fn list(reports: &Reports) -> Vec<Listed> {
    let mut entries: Vec<&BackupEntry> = reports.values().flat_map(|report| report.entries()).collect();
    entries.sort_by_key(|entry| &entry.verification);
    let latest: BTreeMap<_, _> = entries.into_iter().map(|entry| (entry.finished, entry)).collect();
    let listed = |backup: &BackupEntry| Listed {
        name: archive::name_of(backup.finished),
        taken_on: backup.node.clone(),
        nodes: reports
            .keys()
            .filter(|node| reports[*node].holds(backup.finished))
            .cloned()
            .collect(),
        bytes: backup.bytes,
        stored_bytes: backup.stored_bytes(),
        started: backup.compressed_bytes.is_some(),
        verified_at: backup
            .verification
            .as_ref()
            .map(|verification| clock::stamp_of(verification.at)),
        error: backup.verification.clone().and_then(|verification| verification.error),
        restorable_until: None,
    };
    latest.into_values().map(listed).collect()
}

pub(super) fn json(context: &ClusterContext) -> Result<Health> {
    let reports = backup_state::published(&context.tools, &context.resource.id)?;
    let summary = backups::status(context, &reports);
    let state = if summary.is_some() && problems(context, &reports).is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    };
    output::say(&output::to_json(&BackupList {
        state,
        summary,
        backups: list(&reports.by_node),
    })?);
    Ok(state)
}

pub(super) fn text(context: &ClusterContext) -> Result<Health> {
    let Some(settings) = backup_state::settings(&context.configuration, &context.resource.id)? else {
        output::say("Backups are not set up. To begin:\n    baton backup setup /var/backups/baton");
        return Ok(Health::Degraded);
    };
    let reports = backup_state::published(&context.tools, &context.resource.id)?;
    print_schedule(&settings);
    print_table(COLUMNS, list(&reports.by_node).iter().map(Listed::row));
    let time = |at: Option<i64>| at.map_or("-".to_owned(), |at| clock::local(&clock::stamp_of(at)));
    let row = |node: String| {
        let Some(report) = reports.by_node.get(&node) else {
            return [node.as_str(), "unknown", "unknown", "unknown", "unknown"]
                .map(str::to_owned)
                .to_vec();
        };
        let activity = match report.percent {
            Some(percent) => format!("backup: {percent}%"),
            None if report.is_mirroring => "fetching a backup".to_owned(),
            None if report.is_verifying => "test restore".to_owned(),
            None => "-".to_owned(),
        };
        vec![
            node,
            time(report.restorable.map(|period| period.oldest)),
            time(report.archived_until),
            time(report.shipped_until),
            activity,
        ]
    };
    print_table(
        ["NODE", "OLDEST BACKUP", "LOGS UNTIL", "OFF-SITE UNTIL", "RUNNING"],
        context.nodes().into_iter().map(row),
    );
    Ok(print_problems(context, &reports))
}

pub(super) fn print_table(head: [&str; 5], rows: impl Iterator<Item = Vec<String>>) {
    output::say("");
    output::table(
        &[head.map(str::to_owned).to_vec()]
            .into_iter()
            .chain(rows)
            .collect::<Vec<_>>(),
    );
}

pub(super) fn print_schedule(settings: &BackupSettings) {
    let text = format!(
        "A backup is taken daily at {} ({}), and every node archives the binary logs, in {}. Retention: {} day{}.",
        time_of_backup(settings),
        clock::zone(),
        settings.directory.display(),
        settings.keep_days,
        if settings.keep_days == 1 { "" } else { "s" }
    );
    output::say_wrapped("", &text);
    match &settings.ship {
        Some(command) => output::say(&format!("Shipping command: {}", output::printable(command))),
        None => output::say("Nothing is shipped off-site."),
    }
}

pub(super) fn time_of_backup(settings: &BackupSettings) -> String {
    format!("{:02}:{:02}", settings.minute_of_day / 60, settings.minute_of_day % 60)
}

fn problems(context: &ClusterContext, reports: &BackupReports) -> Vec<Problem> {
    let mut problems = backups::notices(context, reports);
    if let Some(reason) = &reports.unreadable {
        let text = format!("the list may be incomplete, because {reason}. Compare the versions on all nodes:");
        problems.push(Problem::everywhere(text, Some("baton --version".to_owned())));
        return problems;
    }
    for node in context
        .nodes()
        .iter()
        .filter(|node| !reports.by_node.contains_key(*node))
    {
        let text = "it reports nothing about backups: it is offline, or its service is not running";
        problems.push(Problem::on(
            node,
            text,
            Some("systemctl status baton-maintenance".to_owned()),
        ));
    }
    problems
}

pub(super) fn print_problems(context: &ClusterContext, reports: &BackupReports) -> Health {
    let problems = problems(context, reports);
    for problem in &problems {
        output::say("");
        problem.print_as_error(&context.recorder);
    }
    if problems.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    }
}
