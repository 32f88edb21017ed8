//! The command lines that continue a restore, and what a new restore does about an interrupted one.

use super::destination::Destination;
use super::location::Location;
use super::{input, time};
use crate::error::Result;
use crate::health::commands::problem;
use crate::mysql::backup::Position;
use crate::mysql::backup::plan::{Period, Until};
use crate::mysql::records::restores;
use crate::operations::journal::{CommandJournal, CommandRecord, Intent, Subject, WorkKind};
use crate::output::{self, Colour};
use crate::sys::clock;

/// The options for a moment, which mean the same at any time and in any zone.
pub(super) fn moment(until: &Until, skip: &[Position]) -> Vec<String> {
    let mut options = vec![match until {
        Until::Time(time) => format!("--until={}", clock::stamp_of(*time)),
        Until::Gtid(_) | Until::Latest => format!("--until={}", input::as_argument(until)),
    }];
    options.extend(skip.iter().map(|gtid| format!("--skip={gtid}")));
    options
}

/// The options that restore the same data from the beginning. `period` may start with a scratch server's data.
pub(super) fn same_data(location: &Location<'_>, period: Period<'_>, until: &Until, skip: &[Position]) -> Vec<String> {
    let until = match until {
        Until::Latest if location.is_live => &Until::Time(period.until()),
        other => other,
    };
    let mut options = moment(until, &[&period.backup.skipped, skip].concat());
    options.extend(location.source_arguments());
    options
}

/// Prints the command that continues this restore, and starts its journal. `options` are those of the whole restore.
pub(super) fn begin(location: &Location<'_>, destination: &Destination, options: &[String]) -> CommandJournal {
    let node = location.node();
    let (subject, kind) = match destination {
        Destination::Primary(_) => (Subject::LiveData, WorkKind::LiveRestore),
        Destination::Scratch | Destination::NewServer => (Subject::Scratch(&node), WorkKind::ScratchRestore),
    };
    let line = location.command_line(options);
    output::say(&format!(
        "If baton status reports this restore as interrupted, continue with:\n    {}",
        output::printable(&line)
    ));
    location.begin_journal(Intent {
        cleanup: Some(cleanup(location)),
        ..Intent::new(subject, kind, line)
    })
}

pub(super) fn cleanup(location: &Location<'_>) -> String {
    location.command_line(&["--remove".to_owned()])
}

/// Refuses a relative time after an interrupted restore into the primary: typed again, it may lie after the mistake.
pub(super) fn has_moved(location: &Location<'_>, typed: &str, until: &Until) -> Result<bool> {
    let Some(record) = location.interrupted(Subject::LiveData)? else {
        return Ok(false);
    };
    let Until::Time(time) = until else { return Ok(false) };
    if !time::depends_on_now(typed) || record.continuation.contains(&clock::stamp_of(*time)) {
        return Ok(false);
    }
    location.recorder.say_error(&format!(
        "'{typed}' now means {}, which is not the moment of the interrupted restore. Nothing was restored.",
        clock::exact(*time)
    ));
    problem(&record).print_as_error(location.recorder);
    Ok(true)
}

/// Prints a notice if a restore with these options replaces an interrupted one, or has already been completed.
pub(super) fn name_earlier_runs(location: &Location<'_>, options: &[String]) -> Result<()> {
    let line = location.command_line(options);
    if let Some(record) = location.interrupted(Subject::LiveData)?
        && record.continuation != line
        && !is_complete(&record)
    {
        let earlier = output::printable(&record.continuation);
        output::say(&format!("This gives up an interrupted restore:\n    {earlier}"));
    }
    let Some(context) = &location.context else {
        return Ok(());
    };
    let history = restores::read(&context.configuration, &context.resource.id).unwrap_or_default();
    if let Some(done) = history.iter().rfind(|restore| restore.command == line) {
        let text = format!(
            "This restore was COMPLETED already, at {}. Running it again also rewinds what has been written since.",
            clock::local(&done.at)
        );
        output::say_painted(Colour::Yellow, &text);
    }
    Ok(())
}

/// Whether only the cleanup is left.
pub(super) fn is_complete(record: &CommandRecord) -> bool {
    record.cleanup.as_ref() == Some(&record.continuation)
}

/// Records that the restored tables are in place. Running the restore again would discard what the applications write from here on.
pub(super) fn note_completion(location: &Location<'_>, journal: &CommandJournal, description: &str) {
    let mut command = String::new();
    journal.update(|record| {
        command = std::mem::replace(&mut record.continuation, cleanup(location));
        record.remark = Some(format!("It has {description:.600}."));
    });
    if let Some(context) = &location.context
        && let Err(error) = restores::record(
            &context.tools,
            &context.resource.id,
            &context.own_name,
            &command,
            description,
        )
    {
        output::say_wrapped("", &format!("This restore will be missing from baton history: {error}"));
    }
}
