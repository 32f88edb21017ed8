//! `baton restore --remove`: deletes scratch servers, and what an interrupted restore has left on the primary.

use super::destination::{SCRATCH_NAMES, TRANSFER};
use super::location::Location;
use super::{continuation, source};
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::commands::problem;
use crate::mysql::backup::copy_back::Primary;
use crate::operations::consent::{Consent, end_dry_run};
use crate::operations::journal::{self, CommandRecord, Subject};
use crate::output::{self, Ticker};

pub(super) fn run(location: &Location<'_>, consent: Consent) -> Result<Health> {
    let mut arguments = vec!["restore".to_owned(), "--remove".to_owned()];
    arguments.extend(consent.arguments().map(str::to_owned));
    let interrupted = location.interrupted(Subject::LiveData)?;
    if let Some(cleanup) = interrupted.as_ref().and_then(|record| record.cleanup.as_ref())
        && cleanup.contains(" --into ")
        && location.is_default()
    {
        location.recorder.say_error(&format!(
            "The interrupted restore has its data in another directory. Nothing was deleted. Run: {}",
            output::printable(cleanup)
        ));
        return Ok(Health::Degraded);
    }
    let primary = location.context.as_ref().and_then(ClusterContext::last_primary);
    let scratch = location.scratch(SCRATCH_NAMES[0])?;
    if interrupted.is_some() && scratch.is_complete() && location.is_default() && !consent.dry_run {
        output::say(&format!(
            "This cleans up after an interrupted restore, and also deletes the scratch server in {}.",
            scratch.directory.display()
        ));
        if let Some(health) = consent.declined(location.recorder, "Continue?")? {
            return Ok(health);
        }
    }
    let mut was_found = false;
    if primary == Some(location.node()) {
        match remove_from_primary(location, interrupted.as_ref(), consent) {
            Ok(Some(has_any)) => was_found = has_any,
            Ok(None) => return Ok(Health::Degraded),
            Err(error) if interrupted.is_some() => return Err(error),
            // Ignores the error: no leftovers are recorded on the primary, and a scratch server can be deleted without the primary.
            Err(_) => {}
        }
    }
    was_found |= remove_scratch_servers(location, consent)?;
    match (interrupted, primary) {
        (Some(_), Some(primary)) if primary != location.node() => return location.continue_on(&primary, arguments),
        (Some(_), None) => {
            location.recorder.say_error(
                "An interrupted restore may have left schemas, and there is no primary to drop them: see baton status.",
            );
            return Ok(Health::Degraded);
        }
        _ => {}
    }
    if was_found {
        return Ok(if consent.dry_run { end_dry_run() } else { Health::Fine });
    }
    if let Some(node) = source::node_with_scratch(location)? {
        return location.continue_on(&node, arguments);
    }
    location
        .recorder
        .say_error("No scratch server was found. Run this on the node of the restore, with its --into.");
    Ok(Health::Degraded)
}

/// Deletes the leftovers of a restore from the primary, and returns whether there were any. Returns `None` if they must be kept, because
/// the restore has to be finished.
fn remove_from_primary(
    location: &Location<'_>,
    record: Option<&CommandRecord>,
    consent: Consent,
) -> Result<Option<bool>> {
    let mut primary = Primary::connect(&location.scratch(TRANSFER)?)?;
    let is_complete = record.is_some_and(continuation::is_complete);
    if primary.has_unfinished_swap()? && is_complete {
        if !consent.dry_run {
            primary.finish_swap(&|| {})?;
        }
    } else if primary.has_unfinished_swap()? {
        location.recorder.say_error(
            "A restore has stopped while it exchanged the tables, so it must be finished: run it again. Nothing was deleted.",
        );
        record.inspect(|record| problem(record).print_as_error(location.recorder));
        return Ok(None);
    }
    let schemas = primary.leftovers()?;
    for schema in &schemas {
        say_deleted(&format!("the temporary schema {}", output::printable(schema)), consent);
    }
    if !schemas.is_empty() && !consent.dry_run {
        location.recorder.note_change();
        primary.drop_leftovers()?;
    }
    if let Some(record) = record {
        delete_record(location, record, consent)?;
    }
    Ok(Some(record.is_some() || !schemas.is_empty()))
}

/// Returns whether there was a scratch server, or the record of an interrupted one.
fn remove_scratch_servers(location: &Location<'_>, consent: Consent) -> Result<bool> {
    let mut was_found = false;
    for name in SCRATCH_NAMES {
        let scratch = location.scratch(name)?;
        if !scratch.exists() {
            continue;
        }
        let _lock = scratch.lock()?;
        if !consent.dry_run {
            location.recorder.note_change();
            Ticker::during(|| scratch.clear())?;
        }
        say_deleted(
            &format!("the scratch server in {}", scratch.directory.display()),
            consent,
        );
        was_found = true;
    }
    if let Some(record) = location.interrupted(Subject::Scratch(&location.node()))? {
        delete_record(location, &record, consent)?;
        was_found = true;
    }
    Ok(was_found)
}

fn delete_record(location: &Location<'_>, record: &CommandRecord, consent: Consent) -> Result<()> {
    if let Some(context) = location.context.as_ref().filter(|_| !consent.dry_run) {
        location.recorder.note_change();
        journal::delete(context, record)?;
    }
    say_deleted("the record of the interrupted restore", consent);
    Ok(())
}

fn say_deleted(what: &str, consent: Consent) {
    let verb = if consent.dry_run {
        "This would delete"
    } else {
        "Deleted"
    };
    output::say(&format!("{verb} {what}."));
}
