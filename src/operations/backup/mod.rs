//! `baton backup`: sets up nightly backups, and shows them. The nodes' services do the work, so no node needs SSH to another.

mod input;
mod list;
mod location;
pub(crate) mod restore;
mod schedule;
pub(crate) mod service;

use std::path::PathBuf;
use std::time::Duration;

use crate::context::{self, ClusterContext};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::backups::{self, Reports};
use crate::health::problems::Problem;
use crate::mysql::backup::{BackupSettings, shared, take};
use crate::output::{self, ChangeReport, Colour, Consent, Ticker};
use crate::sys::deadline::Deadline;
use crate::sys::{clock, random};

const DEFAULT_MINUTE: u16 = 2 * 60 + 30;
const DEFAULT_DAYS: u16 = 7;
/// How long the nodes may take to begin a backup, or to report why they cannot.
const BEGIN: Duration = Duration::from_secs(45);
const STEP: Duration = Duration::from_millis(500);

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Take a backup now and every night, and archive the binary logs continuously; rerun it to change a setting
    Setup {
        /// The directory, on every node. It may be a shared file system
        #[arg(value_parser = |path: &str| std::path::absolute(path))]
        directory: PathBuf,
        /// Local time of the nightly backup [default: 02:30]
        #[arg(long, value_name = "HH:MM", value_parser = input::minute_of_day)]
        at: Option<u16>,
        /// How far back a restore must be possible [default: 7]
        #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..=3660))]
        keep_days: Option<u16>,
        #[command(flatten)]
        report: ChangeReport,
    },
    /// Take a backup now, on a healthy replica
    Now(ChangeReport),
    /// Restore the last backup and its binary logs into a scratch server, check all tables, and delete the copy
    Verify(location::Options),
    /// Stop taking backups and archiving binary logs; the files are kept
    Stop(Consent),
}

pub(crate) fn run(context: Result<ClusterContext>, command: Option<&Command>) -> Result<Health> {
    match command {
        None => show(&context?),
        Some(Command::Setup {
            directory,
            at,
            keep_days,
            ..
        }) => {
            let mut context = context?;
            if !context.topology().has_replication() {
                return Err(Error::State(
                    "backups need a replicated cluster, and this is a single server".to_owned(),
                ));
            }
            take::require_outside_data(&context.resource, directory)?;
            let mut settings = match shared::settings(&context.configuration, &context.resource.id) {
                Ok(Some(settings)) => settings,
                Ok(None) => first_settings()?,
                Err(error) => {
                    output::say_wrapped("", &format!("Replacing the previous settings: {error}."));
                    first_settings()?
                }
            };
            settings.directory.clone_from(directory);
            settings.minute_of_day = at.unwrap_or(settings.minute_of_day);
            settings.keep_days = keep_days.unwrap_or(settings.keep_days);
            settings.revision += 1;
            output::say_wrapped("", &schedule(&settings));
            request(&mut context, settings)
        }
        Some(Command::Now(_)) => {
            let mut context = context?;
            let settings = require_settings(&context)?;
            request(&mut context, settings)
        }
        Some(Command::Verify(options)) => restore::verify(context, options),
        Some(Command::Stop(consent)) => stop(&context?, consent.yes),
    }
}

fn first_settings() -> Result<BackupSettings> {
    Ok(BackupSettings {
        id: random::hex::<8>()?,
        minute_of_day: DEFAULT_MINUTE,
        keep_days: DEFAULT_DAYS,
        ..BackupSettings::default()
    })
}

fn require_settings(context: &ClusterContext) -> Result<BackupSettings> {
    let missing = || Error::State("backups are not set up: baton backup setup /var/backups/baton".to_owned());
    shared::settings(&context.configuration, &context.resource.id)?.ok_or_else(missing)
}

fn schedule(settings: &BackupSettings) -> String {
    format!(
        "A backup is taken daily at {:02}:{:02} ({}), and every node archives the binary logs, in {}. Retention: {} day{}.",
        settings.minute_of_day / 60,
        settings.minute_of_day % 60,
        clock::zone(),
        settings.directory.display(),
        settings.keep_days,
        if settings.keep_days == 1 { "" } else { "s" }
    )
}

fn show(context: &ClusterContext) -> Result<Health> {
    let Some(settings) = shared::settings(&context.configuration, &context.resource.id)? else {
        output::say("Backups are not set up. To begin:\n    baton backup setup /var/backups/baton");
        return Ok(Health::Degraded);
    };
    let reports = shared::reports(&context.tools, &context.resource.id)?;
    output::say_wrapped("", &schedule(&settings));
    let time = |at: Option<i64>| at.map_or("-".to_owned(), |at| clock::local(&clock::stamp_of(at)));
    let mut rows = vec![
        ["NODE", "OLDEST BACKUP", "NEWEST BACKUP", "LOGS UNTIL", "VERIFIED"]
            .map(str::to_owned)
            .to_vec(),
    ];
    for node in context.nodes() {
        let report = reports.get(&node).cloned().unwrap_or_default();
        let newest = time(report.restorable.map(|it| it.newest));
        rows.push(vec![
            node,
            time(report.restorable.map(|it| it.oldest)),
            report.percent.map_or(newest, |percent| format!("running: {percent}%")),
            time(report.archived_until),
            time(report.verified_at),
        ]);
    }
    output::say("");
    output::table(&rows);
    Ok(print_problems(context, &reports))
}

fn print_problems(context: &ClusterContext, reports: &Reports) -> Health {
    let mut problems = backups::notices(context, reports);
    for node in context.nodes().iter().filter(|node| !reports.contains_key(*node)) {
        let text = "it reports nothing about backups: it is offline, or its service is not running";
        problems.push(Problem::on(
            node,
            text,
            Some("systemctl status baton-maintenance".to_owned()),
        ));
    }
    for problem in &problems {
        output::say("");
        problem.print();
    }
    if problems.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    }
}

/// Asks for a backup, and waits for it.
fn request(context: &mut ClusterContext, mut settings: BackupSettings) -> Result<Health> {
    settings.request += 1;
    context::note_change();
    shared::store_settings(&context.tools, &context.resource.id, &settings)?;
    output::say("Taking a backup on a replica. If you interrupt this command, the backup continues.");
    let reports = await_backup(context, settings.request)?;
    let nodes = context.nodes();
    if let Some(node) = taken_by(&reports, settings.request) {
        output::say_painted(Colour::Green, &format!("The backup on {node} is complete."));
        return Ok(print_problems(context, &reports));
    }
    if nodes.iter().any(|node| service::is_healthy_replica(context, node)) {
        output::say_painted(Colour::Red, "No backup was taken.");
    } else {
        output::say_wrapped(
            "",
            "There is no healthy replica. The backup waits for one, and after an hour the primary takes it. For the cause, run:",
        );
        output::say("    baton status");
    }
    Ok(print_problems(context, &reports).max(Health::Degraded))
}

/// Returns the nodes' reports on this request once the backup is complete, or is not going to begin.
fn await_backup(context: &mut ClusterContext, request: u64) -> Result<Reports> {
    let (ticker, mut begin) = (Ticker::start(), Deadline::after(BEGIN));
    loop {
        Deadline::after(STEP).pause(STEP);
        let mut reports = shared::reports(&context.tools, &context.resource.id)?;
        reports.retain(|_, report| report.request >= request);
        if let Some((node, percent)) = reports.iter().find_map(|(node, it)| Some((node, it.percent?))) {
            ticker.describe(format!("{node} has copied {percent}%"));
            begin = Deadline::after(BEGIN);
            continue;
        }
        ticker.describe("waiting for a healthy replica to begin".to_owned());
        let is_known = context.refresh().is_ok() && context.cluster.is_ok();
        if begin.expired() || is_known && is_final(context, &reports, request) {
            return Ok(reports);
        }
    }
}

/// Whether every node has reported, and either the backup is complete or no replica is left that could take it. A replica that is
/// not healthy still counts: it may just have started, or be catching up.
fn is_final(context: &ClusterContext, reports: &Reports, request: u64) -> bool {
    let primary = context.last_primary();
    let is_taken = taken_by(reports, request).is_some();
    for node in context.nodes().iter().filter(|node| context.is_ready(node)) {
        let Some(report) = reports.get(node) else {
            return false;
        };
        let has_failed = report.backup_error.is_some() || report.archive_error.is_some();
        if !is_taken && !has_failed && primary.as_ref() != Some(node) {
            return false;
        }
    }
    true
}

/// The node that has a backup for this request.
fn taken_by(reports: &Reports, request: u64) -> Option<&String> {
    let (node, newest) = backups::newest(reports)?;
    (newest.request >= request).then_some(node)
}

fn stop(context: &ClusterContext, yes: bool) -> Result<Health> {
    let settings = require_settings(context)?;
    let directory = settings.directory.display();
    output::say_wrapped(
        "",
        &format!("Later changes will not be restorable. The files in {directory} are kept, and no longer expire."),
    );
    if !output::confirm("Stop the backups?", yes)? {
        return Ok(Health::Degraded);
    }
    let name = shared::name(&context.resource.id);
    context.change(
        "crm_attribute",
        &[
            "--type",
            "crm_config",
            "--set-name",
            "baton",
            "--name",
            &name,
            "--delete",
        ],
    )?;
    output::say("Backups are stopped.");
    Ok(Health::Fine)
}
