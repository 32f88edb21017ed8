//! The part of `baton repair NODE` that replaces unreadable state.

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::mysql::admin::repair::state::{self, Fix};
use crate::operations::consent::Consent;
use crate::output;

/// Returns none if all state is readable.
pub(crate) fn run(context: &ClusterContext, consent: Consent) -> Result<Option<Health>> {
    let plan = state::plan(&context.resource, &context.own_name)?;
    if plan.is_empty() {
        return Ok(None);
    }
    for (problem, fix) in &plan {
        output::say_wrapped("", &format!("{problem}. {}", effect(fix)));
    }
    if let Some(health) = consent.declined(&context.recorder, "Save the unreadable content and replace it?")? {
        return Ok(Some(health));
    }
    context.recorder.note_change();
    for (_, fix) in &plan {
        if let Some(backup) = state::apply(&context.resource, &context.own_name, fix)? {
            output::say(&format!("Saved as {}", backup.display()));
        }
    }
    output::say("To check the result:\n    baton status");
    Ok(Some(Health::Fine))
}

fn effect(fix: &Fix) -> &'static str {
    match fix {
        Fix::Record => {
            "The node gets a new state record. If it was quarantined, skipped transactions, or crashed with \
             innodb_flush_log_at_trx_commit other than 1, run `baton rebuild` for it first."
        }
        Fix::History => "The history restarts with the latest promotion.",
        Fix::RestoreEpoch => "The primary writes the epoch again.",
        Fix::ResetEpoch => {
            "Without it, no node can prove that it has every committed transaction. After this repair, start all nodes that \
             you can and run `baton accept-loss`: the new primary first fetches what the others have."
        }
        Fix::Attribute(_) => "The next monitor operation publishes it again.",
    }
}
