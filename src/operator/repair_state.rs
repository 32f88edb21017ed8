//! The part of `baton repair NODE` that replaces unreadable state.

use super::site::Site;
use super::trouble::Trouble;
use super::{Health, screen};
use crate::error::Result;
use crate::mysql::stored::{self, Fix};

/// What `baton status` reports about an unreadable cluster option.
pub(super) fn trouble(site: &Site) -> Option<Trouble> {
    let problem = stored::unreadable(&site.configuration, &site.resource.id)?;
    let ready = || site.nodes().into_iter().find(|node| site.is_ready(node));
    let next = site.primary().or_else(ready).map(|node| format!("baton repair {node}"));
    Some(Trouble::everywhere(format!("promotion is blocked: {problem}"), next))
}

/// Returns none if all state is readable.
pub(super) fn run(site: &Site, yes: bool) -> Result<Option<Health>> {
    let plan = stored::plan(&site.resource, &site.own_name)?;
    if plan.is_empty() {
        return Ok(None);
    }
    for (problem, fix) in &plan {
        screen::say_wrapped("", &format!("{problem}. {}", effect(fix)));
    }
    if !screen::confirm("Save the unreadable content and replace it?", yes)? {
        return Ok(Some(Health::Degraded));
    }
    for (_, fix) in &plan {
        if let Some(backup) = stored::apply(&site.resource, &site.own_name, fix)? {
            screen::say(&format!("Saved as {}", backup.display()));
        }
    }
    screen::say("To check the result:\n    baton status");
    Ok(Some(Health::Fine))
}

fn effect(fix: &Fix) -> &'static str {
    match fix {
        Fix::Record => {
            "The node gets a new record. If it was quarantined, skipped transactions, or crashed with \
             innodb_flush_log_at_trx_commit other than 1, run `baton rebuild` for it first."
        }
        Fix::History => "The history restarts with the latest promotion.",
        Fix::RestoreEpoch => "The primary writes the epoch again.",
        Fix::ResetEpoch => {
            "Without it, no node can prove that it has every committed transaction. After this repair, start all nodes that \
             you can and run `baton accept-loss`: the new primary first fetches what the others have."
        }
        Fix::Attribute(_) => "The next monitor publishes it again.",
    }
}
