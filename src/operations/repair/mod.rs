//! `baton repair NODE`: gets a replica past a duplicate row, or past errant transactions that changed no data.

pub(crate) mod conflict;
mod state;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::model::Problem;
use crate::mysql::admin::repair::{Conflict, Errant, Keep, Place, Refusal, Replica};
use crate::operations::consent::{Consent, end_dry_run};
use crate::output::{self, Colour};
use crate::recorder::Recorder;
use crate::remote;

/// A replica with more conflicting rows must be rebuilt.
const MAX_ROWS: usize = 10;
/// How much of a value is shown.
const MAX_VALUE_CHARS: usize = 28;

pub(crate) fn run(context: &ClusterContext, node: &str, consent: Consent) -> Result<Health> {
    context.require(node)?;
    if node != context.own_name {
        let id = &context.resource.id;
        let mut arguments = vec!["repair", node, "--resource", id];
        arguments.extend(consent.arguments());
        return remote::interactive(&context.recorder, node, &arguments);
    }
    if let Some(health) = state::run(context, consent)? {
        return Ok(health);
    }
    let replica = Replica::open(&context.resource, node)?;
    if let Some(errant) = replica.harmless_errant()? {
        return remove_errant(&context.recorder, &replica, node, &errant, consent);
    }
    let mut replaced = Vec::new();
    let result = replace_rows(&replica, context, consent, &mut replaced);
    if !replaced.is_empty() {
        context.recorder.note_change();
    }
    match result {
        Err(error) if !replaced.is_empty() => {
            context.recorder.say_error(&format!("{error}."));
            output::say(&format!("To continue:\n    baton repair {node}"));
            Ok(Health::Critical)
        }
        other => other,
    }
}

fn remove_errant(
    recorder: &Recorder,
    replica: &Replica,
    node: &str,
    errant: &Errant,
    consent: Consent,
) -> Result<Health> {
    output::say(&format!(
        "{node} has errant transactions that changed no rows ({}):",
        errant.count()
    ));
    for statement in errant.statements.iter().take(MAX_ROWS) {
        output::say(&format!("    {}", statement.replace(char::is_control, " ")));
    }
    warn_of_memory_tables(replica, &errant.statements.join(" "))?;
    output::say_wrapped(
        "",
        &format!("To remove their GTIDs, {node} starts a new binary log. The old files are kept."),
    );
    if let Some(health) = consent.declined(recorder, "Remove them?")? {
        return Ok(health);
    }
    recorder.note_change();
    let Some(kept) = replica.remove_errant(errant, Keep::Forever)? else {
        return Ok(changed_meanwhile(recorder, node));
    };
    output::say(&format!(
        "Delete the old binary log when you no longer need it:\n    {kept}"
    ));
    replica.await_applier()?;
    if let Some(error) = replica.applier_error()? {
        recorder.say_error(&format!(
            "The errant transactions are removed, but the applier reports: {error}"
        ));
        output::say(&format!("    baton repair {node}"));
        return Ok(Health::Critical);
    }
    output::say_painted(Colour::Green, &format!("{node} has no errant transactions now."));
    Ok(Health::Fine)
}

fn warn_of_memory_tables(replica: &Replica, text: &str) -> Result<()> {
    for table in replica.memory_tables_in(text)? {
        output::say_wrapped(
            "",
            &format!(
                "The cause is the MEMORY table {table}: every restart or rebuild empties it on this node only, and breaks \
             replication again. Convert it on the primary, then rebuild this node:"
            ),
        );
        output::say(&output::printable(&format!("    ALTER TABLE {table} ENGINE=InnoDB")));
    }
    Ok(())
}

fn changed_meanwhile(recorder: &Recorder, node: &str) -> Health {
    recorder.say_error(&format!(
        "{node} was repaired, promoted or changed in the meantime, so this step was not carried out."
    ));
    output::say("    baton status");
    Health::Degraded
}

/// Replaces conflicting rows one at a time until replication works. Adds each row to `replaced`, with its place in the binary log.
fn replace_rows(
    replica: &Replica,
    context: &ClusterContext,
    mut consent: Consent,
    replaced: &mut Vec<(Conflict, Place)>,
) -> Result<Health> {
    let node = &context.own_name;
    loop {
        let conflict = match replica.look()? {
            Ok(None) => return compare(replica, context, replaced),
            Ok(Some(conflict)) => conflict,
            Err(refusal) => return refuse(replica, context, &refusal, replaced.len()),
        };
        if replaced.len() == MAX_ROWS {
            let why = format!("{conflict} also conflicts, after {MAX_ROWS} rows were already replaced");
            return refuse(replica, context, &Refusal::Rebuild(why), MAX_ROWS);
        }
        // An interrupted repair may have deleted the row already.
        if conflict.is_there() {
            show(node, &conflict);
            if replaced.is_empty() {
                describe_replacement(replica, node);
            }
            if let Some(health) = consent.declined(&context.recorder, "Replace it?")? {
                return Ok(health);
            }
            consent = Consent::given();
        } else if consent.dry_run {
            output::say_wrapped(
                "",
                &format!("The interrupted replacement of {conflict} would be completed."),
            );
            return Ok(end_dry_run());
        }
        let Some(place) = replica.remove(&conflict)? else {
            return Ok(changed_meanwhile(&context.recorder, node));
        };
        output::say_wrapped("", &format!("Replaced {conflict}. {node} is catching up."));
        replaced.push((conflict, place));
        replica.await_applier()?;
        // With its backlog applied, the node may be promoted at any moment.
        if replica.applier_error()?.is_none() {
            return compare(replica, context, replaced);
        }
    }
}

/// Verifies that each replaced row now matches what the primary wrote.
fn compare(replica: &Replica, context: &ClusterContext, replaced: &[(Conflict, Place)]) -> Result<Health> {
    let node = &context.own_name;
    for (conflict, place) in replaced {
        if !replica.is_equal(conflict, place)? {
            let why = format!("{conflict} differs from what the primary wrote");
            return refuse(replica, context, &Refusal::Rebuild(why), replaced.len());
        }
    }
    let text = match replaced.len() {
        0 => format!("{node} is replicating: there is nothing to repair."),
        rows => format!("{node} is replicating. {rows} of {rows} replaced rows match what the primary wrote."),
    };
    output::say_painted(Colour::Green, &text);
    Ok(Health::Fine)
}

fn show(node: &str, conflict: &Conflict) {
    let first = format!(
        "{node} stopped at {conflict}: the primary inserted it, but it already existed on {node} (duplicate key)."
    );
    output::say_wrapped("", &first);
    let mut rows = vec![["", node, "primary", ""].map(str::to_owned).to_vec()];
    rows.extend(conflict.columns.iter().map(|column| {
        let differs = if column.here == column.primary { "" } else { "<" };
        let [here, primary] = [&column.here, &column.primary].map(|value| short(value.as_deref().unwrap_or("NULL")));
        vec![short(&column.name), here, primary, differs.to_owned()]
    }));
    output::table(&rows);
}

fn describe_replacement(replica: &Replica, node: &str) {
    let what = format!(
        "The row on {node} will be replaced with the primary's, as will any further conflicting rows, up to {MAX_ROWS}. \
         The previous values are saved in {}.",
        replica.archive().display()
    );
    output::say_wrapped("", &what);
}

fn refuse(replica: &Replica, context: &ClusterContext, refusal: &Refusal, replaced: usize) -> Result<Health> {
    let node = &context.own_name;
    let (Refusal::Rebuild(why) | Refusal::First(why)) = refusal;
    Problem::on(node, why, None).print_as_error(&context.recorder);
    warn_of_memory_tables(replica, why)?;
    if context.cluster.is_ok() && context.primary().is_none() {
        output::say(
            "There is no primary. If no node can supply its last commits, `baton accept-loss` remains. First see:\n    baton status",
        );
    } else if let Refusal::Rebuild(_) = refusal {
        output::say(&format!("The node must be rebuilt:\n    baton rebuild {node}"));
    }
    if replaced == 0 {
        context.recorder.say_error("Nothing was changed.");
        return Ok(Health::Degraded);
    }
    Ok(Health::Critical)
}

fn short(text: &str) -> String {
    match text.char_indices().nth(MAX_VALUE_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
