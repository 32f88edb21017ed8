//! A test restore, for `baton backup test` and on a schedule. Its result is stored with the backup.

use super::location::{self, Location};
use super::restore;
use super::source::{self, refuse};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::archive::{Archive, Backup};
use crate::mysql::backup::plan::{self, Period, Until};
use crate::mysql::backup::replay::Goal;
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::{Position, Verification};
use crate::mysql::records::work::WorkKind;
use crate::output::{self, Colour, Ticker};
use crate::recorder::Recorder;
use crate::sys::clock;

/// The name of the scheduled verification's scratch directory.
pub(crate) fn scratch_name(resource: &str) -> String {
    format!("scheduled-{resource}")
}

enum Verdict {
    Good {
        transactions: u64,
        tables: usize,
    },
    /// `gtid` is the transaction that cannot be replayed, if that is the fault.
    Bad {
        error: String,
        gtid: Option<Position>,
    },
}

pub(super) fn run(recorder: &Recorder, context: Result<ClusterContext>, options: &location::Options) -> Result<Health> {
    let location = &Location::find(recorder, context, options)?;
    let (archives, shortfall) = Ticker::during(|| location.archives())?;
    let periods = source::periods(location, &archives);
    let newest = source::choose(&archives, &periods[periods.len().saturating_sub(1)..], &Until::Latest);
    if let Some(node) = source::better_node(location, newest, &Until::Latest)? {
        return location.continue_on(&node, vec!["backup".to_owned(), "verify".to_owned()]);
    }
    let Some(period) = newest else {
        return refuse(
            recorder,
            &source::unreachable(location, &archives, &periods, &Until::Latest),
        );
    };
    output::say(&format!(
        "Verifying the backup of {}.",
        clock::exact(period.backup.finished)
    ));
    let _work = location.begin_work(WorkKind::TestRestore);
    let ticker = Ticker::start();
    let failure = match verify(location, "verify", &archives, period, &|text| ticker.describe(text)) {
        Ok(Verdict::Good { transactions, tables }) => {
            let until = clock::exact(period.until());
            let text = format!(
                "The backup is good: {transactions} transactions were replayed up to {until}, and {tables} tables passed CHECK TABLE."
            );
            output::say_painted(Colour::Green, &text);
            let Some(shortfall) = shortfall else {
                return Ok(Health::Fine);
            };
            recorder.say_painted_error(Colour::Yellow, &shortfall);
            return Ok(Health::Degraded);
        }
        Ok(Verdict::Bad { error, .. }) => format!("The verification failed: {error}"),
        Err(error) => format!("The verification could not be completed: {error}"),
    };
    recorder.say_painted_error(Colour::Red, &failure);
    Ok(Health::Critical)
}

/// Runs the scheduled test restore. Returns an error only if the test cannot reach a verdict.
pub(super) fn scheduled(recorder: &Recorder, context: ClusterContext) -> Result<()> {
    let options = location::Options::default();
    let name = scratch_name(&context.resource.id);
    let location = &Location::find(recorder, Ok(context), &options)?;
    let (mut archives, _) = location.archives()?;
    archives.retain(|archive| archive.root.ends_with(location.node()));
    let verified_at = archives.first().and_then(Archive::verified_at);
    let Some(period) = plan::next_to_verify(&plan::periods(&archives), verified_at) else {
        return Ok(());
    };
    verify(location, &name, &archives, period, &|_| {}).map(drop)
}

fn verify(
    location: &Location<'_>,
    name: &str,
    archives: &[Archive],
    period: Period<'_>,
    on_progress: &dyn Fn(String),
) -> Result<Verdict> {
    let scratch = location.scratch(name)?;
    let _lock = scratch.claim()?;
    let judged = judge(location, &scratch, period, on_progress);
    scratch.clear()?;
    let verdict = match judged {
        Err(Error::BadCopy(error) | Error::PreparedTransactions(error)) => Verdict::Bad { error, gtid: None },
        other => other?,
    };
    // Records no verdict after `--server-option`, because such an option may be the cause of a success or a failure.
    if location.is_live && scratch.overrides.is_empty() {
        record(archives, period, &verdict)?;
    }
    Ok(verdict)
}

fn judge(
    location: &Location<'_>,
    scratch: &Scratch,
    period: Period<'_>,
    on_progress: &dyn Fn(String),
) -> Result<Verdict> {
    let replayed = restore::build(location, scratch, period, &Goal::default(), on_progress)?;
    if let Some(failure) = replayed.failure {
        return Ok(Verdict::Bad {
            error: failure.to_string(),
            gtid: Some(failure.transaction.gtid),
        });
    }
    let checked = scratch.check(scratch.state()?.as_ref().unwrap_or(period.backup), on_progress)?;
    if !checked.errors.is_empty() {
        return Err(Error::BadCopy(checked.errors.join("; ")));
    }
    Ok(Verdict::Good {
        transactions: replayed.transactions,
        tables: checked.tables,
    })
}

fn record(archives: &[Archive], period: Period<'_>, verdict: &Verdict) -> Result<()> {
    let (error, gtid) = match verdict {
        Verdict::Good { .. } => (None, None),
        Verdict::Bad { error, gtid } => (Some(format!("{:.400}", output::printable(error))), gtid.as_ref()),
    };
    let verification = Verification {
        at: clock::unix_seconds(),
        error,
    };
    // Any backup from before a failing transaction would have to replay it.
    let is_affected = |backup: &Backup| !backup.has_failed() && gtid.is_some_and(|gtid| !backup.position.reaches(gtid));
    let is_judged = |backup: &&Backup| backup.finished == period.backup.finished || is_affected(backup);
    for archive in archives {
        for backup in archive.backups.iter().filter(is_judged) {
            backup.update(|stored| stored.verification = Some(verification.clone()))?;
            if verification.error.is_none() {
                archive.note_verified(period.until())?;
            }
        }
    }
    Ok(())
}
