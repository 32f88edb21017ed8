//! Asks the nodes' services for a backup, and waits for it.

use std::time::Duration;

use super::show;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::backups::{self, Reports};
use crate::health::model::Problem;
use crate::mysql::backup::{BackupReports, BackupSettings};
use crate::mysql::records::backup_state;
use crate::output::{self, Colour, Ticker};
use crate::sys::deadline::Deadline;

/// How long the nodes may take to begin a backup or its copy, or to report why they cannot.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Returns whether the database is stopped, and prints an error if it is.
pub(super) fn is_refused(context: &ClusterContext) -> bool {
    if context.resource.is_disabled() {
        let text = "A backup needs a running server, and the database is stopped. To start it:";
        Problem::everywhere(text, Some("baton start".to_owned())).print_as_error(&context.recorder);
    }
    context.resource.is_disabled()
}

/// `fallback` has the settings to return to, if the nodes cannot use the new ones.
pub(super) fn run(
    context: &mut ClusterContext,
    mut settings: BackupSettings,
    fallback: Option<BackupSettings>,
) -> Result<Health> {
    settings.request += 1;
    context.recorder.note_change();
    backup_state::store_settings(&context.tools, &context.resource.id, &settings)?;
    output::say("Taking a backup. If you interrupt this command, the backup continues.");
    let reports = await_backup(context, settings.request, fallback.is_some())?;
    let node = taken_by(&reports, settings.request);
    match node {
        Some(node) => output::say_painted(Colour::Green, &format!("The backup on {node} is complete.")),
        None => context.recorder.say_painted_error(Colour::Red, "No backup was taken."),
    }
    let published = BackupReports {
        by_node: reports.clone(),
        unreadable: None,
    };
    let health = show::print_problems(context, &published);
    if node.is_none() && health == Health::Fine {
        output::say("No node has begun one. A backup needs a primary or a healthy replica:\n    baton status");
    }
    if let Some(previous) = fallback.filter(|_| node.is_none() || is_rejected(&reports)) {
        let previous = BackupSettings {
            revision: settings.revision + 1,
            ..previous
        };
        backup_state::store_settings(&context.tools, &context.resource.id, &previous)?;
        output::say(&format!(
            "\nBackups continue as before, in {}.",
            previous.directory.display()
        ));
    }
    Ok(if node.is_some() { health } else { Health::Degraded })
}

/// Returns the nodes' reports on this request once the backup is complete, or is not going to begin.
fn await_backup(context: &mut ClusterContext, request: u64, needs_all_nodes: bool) -> Result<Reports> {
    let ticker = Ticker::start();
    let mut begin = Deadline::after(START_TIMEOUT);
    ticker.describe("waiting for a node to begin".to_owned());
    loop {
        Deadline::after(POLL_INTERVAL).pause(POLL_INTERVAL);
        let mut reports = backup_state::reports(&context.tools, &context.resource.id)?;
        reports.retain(|_, report| report.request >= request);
        if let Some(activity) = activity(&reports) {
            ticker.describe(activity);
            begin = Deadline::after(START_TIMEOUT);
            continue;
        }
        if let Some(node) = taken_by(&reports, request) {
            ticker.describe(format!("{node} has the backup: waiting for the other nodes"));
        }
        let is_known = context.refresh().is_ok() && context.cluster.is_ok();
        let have_reported = is_known
            && context
                .nodes()
                .iter()
                .all(|node| !context.is_ready(node) || reports.contains_key(node));
        if begin.expired() || have_reported && (is_final(&reports, request) || needs_all_nodes && is_rejected(&reports))
        {
            return Ok(reports);
        }
    }
}

fn activity(reports: &Reports) -> Option<String> {
    reports.iter().find_map(|(node, report)| match report.percent {
        Some(percent) => Some(format!("{node} has done {percent}%")),
        None => report.is_mirroring.then(|| format!("{node} is fetching its copy")),
    })
}

/// Whether every node has the backup, or has failed.
fn is_final(reports: &Reports, request: u64) -> bool {
    let is_taken = taken_by(reports, request).is_some();
    reports.iter().all(|(node, report)| {
        if is_taken {
            report.mirror_error.is_some() || backups::to_mirror(reports, node).is_none()
        } else {
            report.backup_error.is_some() || report.archive_error.is_some() && report.archived_until.is_none()
        }
    })
}

/// Whether some node cannot use the directory.
fn is_rejected(reports: &Reports) -> bool {
    reports
        .values()
        .any(|report| report.archive_error.is_some() || report.backup_error.is_some())
}

/// The node that has a backup for this request.
fn taken_by(reports: &Reports, request: u64) -> Option<&String> {
    let (node, newest) = backups::newest(reports)?;
    (newest.request >= request).then_some(node)
}
