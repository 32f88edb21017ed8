//! Long commands record how to continue them after an interruption. `health/commands.rs` reports that.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;

use super::consent::{Consent, end_dry_run};
use crate::cluster::Tools;
use crate::cluster::status::Status;
use crate::context::{self, ClusterContext};
use crate::error::Result;
use crate::health::Health;
use crate::health::commands::{is_obsolete, problem};
use crate::keys;
pub(crate) use crate::mysql::records::commands::{CommandRecord, Subject};
use crate::mysql::records::work::WorkGuard;
pub(crate) use crate::mysql::records::work::WorkKind;
use crate::mysql::records::{commands, work};
use crate::output;
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

/// What a command is about to do.
pub(crate) struct Intent<'a> {
    pub(crate) subject: Subject<'a>,
    pub(crate) kind: WorkKind,
    /// See [`CommandRecord`].
    pub(crate) continuation: String,
    pub(crate) cleanup: Option<String>,
    pub(crate) standby: Option<String>,
}

impl<'a> Intent<'a> {
    pub(crate) fn new(subject: Subject<'a>, kind: WorkKind, continuation: String) -> Intent<'a> {
        Intent {
            subject,
            kind,
            continuation,
            cleanup: None,
            standby: None,
        }
    }
}

/// The running command's record. The command continues even if the record cannot be written.
#[must_use]
pub(crate) struct CommandJournal(Option<OpenRecord>);

struct OpenRecord {
    recorder: Recorder,
    tools: Tools,
    resource: String,
    record: RefCell<CommandRecord>,
    has_leftovers: Cell<bool>,
    _work: WorkGuard,
}

impl OpenRecord {
    /// The record is written only with quorum: a CIB changed in a minority could replace the majority's CIB when the partitions rejoin.
    fn has_quorum(&self) -> bool {
        Status::ask(&self.tools.with(Deadline::after(context::COMMAND_TIMEOUT))).is_ok_and(|status| status.quorum)
    }
}

impl CommandJournal {
    /// Call this after the confirmation, and before the first change.
    pub(crate) fn begin(context: &ClusterContext, intent: Intent<'_>) -> CommandJournal {
        let id = format!("{}-{}-{}", context.own_name, std::process::id(), clock::unix_millis());
        let journal = CommandJournal(Some(OpenRecord {
            recorder: context.recorder.clone(),
            tools: context.tools.clone(),
            resource: context.resource.id.clone(),
            has_leftovers: Cell::new(false),
            _work: work::begin_command(&context.resource.id, &context.own_name, intent.kind, &id),
            record: RefCell::new(CommandRecord {
                id,
                subject: intent.subject.name(),
                kind: intent.kind,
                node: context.own_name.clone(),
                since: clock::unix_seconds(),
                continuation: intent.continuation,
                cleanup: intent.cleanup,
                standby: intent.standby,
                remark: None,
            }),
        }));
        journal.update(|_| {});
        journal
    }

    /// For a command that has no cluster, or is a step of another one.
    pub(crate) fn unrecorded() -> CommandJournal {
        CommandJournal(None)
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut CommandRecord)) {
        let Some(open) = &self.0 else { return };
        let mut record = open.record.borrow_mut();
        change(&mut record);
        if open.has_quorum()
            && let Err(error) = commands::store(&open.tools, &open.resource, &record)
        {
            output::warn(&format!(
                "baton status may not report an interruption of this command: {error}"
            ));
        }
    }

    /// Keeps the record after a failure, because something has yet to be finished or deleted.
    pub(crate) fn note_leftovers(&self) {
        if let Some(open) = &self.0 {
            open.has_leftovers.set(true);
        }
    }

    /// Deletes the record. After a failure, keeps it if there are leftovers, or if stdout was closed and the error message was lost.
    pub(crate) fn end(self, result: Result<Health>) -> Result<Health> {
        let Some(open) = self.0.as_ref().filter(|open| open.has_quorum()) else {
            return result;
        };
        let failure = match &result {
            Ok(Health::Fine) => None,
            Ok(_) => Some(open.recorder.errors()),
            Err(error) => Some(format!("{}.", output::printable(&error.to_string()))),
        };
        if let Some(failure) = failure.filter(|_| open.has_leftovers.get() || output::has_lost_reader()) {
            self.update(|record| {
                let earlier = record.remark.take().map(|remark| remark + " ").unwrap_or_default();
                record.remark = Some(format!("{earlier}Its last message was: \"{}\"", shortened(&failure)));
            });
        } else if let Err(error) = commands::delete(&open.tools, &open.resource, &open.record.borrow()) {
            output::warn(&format!("baton status may report this command as interrupted: {error}"));
        }
        result
    }
}

/// Keeps the start of a long message, which has the cause, and its end, which has the advice.
fn shortened(message: &str) -> String {
    const START_BYTES: usize = 400;
    const END_BYTES: usize = 200;
    if message.len() <= START_BYTES + END_BYTES {
        return message.to_owned();
    }
    let (start, _) = message.split_at(message.floor_char_boundary(START_BYTES));
    let (_, end) = message.split_at(message.ceil_char_boundary(message.len() - END_BYTES));
    format!("{start} [...] {end}")
}

/// What has become of the last command with some subject.
pub(crate) enum Earlier {
    Ended,
    Running(CommandRecord),
    Interrupted(CommandRecord),
}

pub(crate) fn earlier(context: &ClusterContext, subject: Subject<'_>) -> Result<Earlier> {
    let mut records = commands::read(&context.configuration, &context.resource.id).into_iter();
    let Some(record) = records.find(|record| record.is_about(subject)) else {
        return Ok(Earlier::Ended);
    };
    Ok(
        match interrupted(context)?.into_iter().find(|other| other.id == record.id) {
            Some(record) => Earlier::Interrupted(record),
            None => Earlier::Running(record),
        },
    )
}

/// The record of the last command with this subject, if that was interrupted.
pub(crate) fn interrupted_about(context: &ClusterContext, subject: Subject<'_>) -> Result<Option<CommandRecord>> {
    Ok(interrupted(context)?
        .into_iter()
        .find(|record| record.is_about(subject)))
}

fn interrupted(context: &ClusterContext) -> Result<Vec<CommandRecord>> {
    let cib = &context.configuration;
    let id = &context.resource.id;
    if context.cluster.is_err() || commands::read(cib, id).is_empty() {
        return Ok(Vec::new());
    }
    let tools = context.tools.with(Deadline::after(context::COMMAND_TIMEOUT));
    let running = work::running(&tools, id, &context.own_name)?;
    Ok(commands::interrupted(&tools, cib, id, &running.commands))
}

pub(crate) fn delete(context: &ClusterContext, record: &CommandRecord) -> Result<()> {
    require_quorum(context)?;
    commands::delete(&context.tools, &context.resource.id, record)
}

fn require_quorum(context: &ClusterContext) -> Result<()> {
    if context.status()?.quorum {
        return Ok(());
    }
    context.require_quorum()
}

/// Removes this node's standby from the record of an interrupted restart. An administrator now wants the node in standby, so continuing the
/// restart must not end the standby.
pub(super) fn release_standby(context: &ClusterContext, node: &str) -> Result<()> {
    match interrupted_about(context, Subject::Restart)? {
        Some(mut record) if record.standby.as_deref() == Some(node) => {
            record.standby = None;
            commands::store(&context.tools, &context.resource.id, &record)
        }
        _ => Ok(()),
    }
}

/// Where `baton add` keeps its `--fence` options, which may have passwords, for its continuation.
pub(crate) fn fence_file(context: &ClusterContext, node: &str) -> PathBuf {
    let path = keys::ADDED_FENCE_DEVICES.path(&context.resource.id);
    PathBuf::from(format!("{}-{node}", path.display()))
}

/// For `baton maintain`. An obsolete record would be reported again when the cluster's state changes.
pub(crate) fn delete_obsolete(context: &ClusterContext) -> Result<()> {
    for record in interrupted(context)? {
        if is_obsolete(context, &record) {
            delete(context, &record)?;
        }
    }
    Ok(())
}

/// `baton dismiss`.
pub(crate) fn dismiss(context: &ClusterContext, consent: Consent) -> Result<Health> {
    require_quorum(context)?;
    let (with_data, others): (Vec<_>, Vec<_>) = interrupted(context)?
        .into_iter()
        .partition(|record| record.cleanup.is_some());
    for record in &with_data {
        problem(record).print_as_error(&context.recorder);
    }
    let health = if with_data.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    };
    if others.is_empty() {
        output::say("There is nothing to dismiss.");
        return Ok(health);
    }
    output::say("These interrupted commands will no longer be reported. What they have done stays:");
    for record in &others {
        output::say(&format!(
            "    {}: {}",
            record.node,
            output::printable(&record.continuation)
        ));
    }
    if consent.dry_run {
        return Ok(end_dry_run().max(health));
    }
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    context.recorder.note_change();
    for record in &others {
        delete(context, record)?;
        if let Some(node) = record.subject.strip_prefix(&Subject::Membership("").name()) {
            files::remove(&fence_file(context, node))?;
        }
    }
    output::say("To see what is left to do: baton status");
    Ok(health)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_keeps_its_cause_and_its_advice() {
        let message = format!("The copy failed: {}. To go on: baton unstandby n3", "é".repeat(500));
        let short = shortened(&message);
        assert!(short.starts_with("The copy failed: é") && short.contains("é [...] é"));
        assert!(short.ends_with("To go on: baton unstandby n3") && short.len() < 610);
        assert_eq!(shortened("n3 is offline."), "n3 is offline.");
    }
}
