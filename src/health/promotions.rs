//! The history of promotions, as the commands, the status page and the alerts present it.

use super::model::Problem;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::seconds;
use crate::mysql::records::history::{self, Promotion};
use crate::mysql::records::stored;
use crate::sys::clock;

/// Newest first.
pub(crate) fn recent(context: &ClusterContext) -> Vec<Promotion> {
    let mut promotions = history::read(&context.configuration, &context.resource.id);
    // An epoch that its node has neither recorded nor serves in belongs to a promotion that has not succeeded.
    let recorded = stored::history(&context.configuration, &context.resource.id).unwrap_or_default();
    if context.primary().is_none() {
        promotions.retain(|promotion| recorded.contains(promotion) || !context.is_ready(&promotion.to));
    }
    promotions.reverse();
    promotions
}

/// Each failover is harmless by itself, but a series has a cause that needs investigation.
pub(super) fn repeated_failovers(context: &ClusterContext) -> Option<Problem> {
    const REPEATED: usize = 3;
    const PERIOD_SECONDS: i64 = 3600;
    // An entry that is not recorded yet may still turn out to be a switchover.
    let mut failovers = stored::history(&context.configuration, &context.resource.id).ok()?;
    failovers.retain(|promotion| {
        let age = clock::unix_seconds_of(&promotion.at).map(|at| context.observed_at - at);
        promotion.is_failover() && age.is_some_and(|age| age < PERIOD_SECONDS)
    });
    let count = failovers.len();
    let text = format!("there were {count} failovers in the last hour. Look for a common cause:");
    let problem = Problem::everywhere(text, Some(format!("baton history {count}"))).coded(Code::RepeatedFailovers);
    (count >= REPEATED).then_some(problem)
}

/// The cause, the data loss and the downtime.
pub(crate) fn outcome(promotion: &Promotion) -> String {
    let mut parts = vec![promotion.cause.clone()];
    match (&promotion.from, promotion.proven) {
        (None, _) => {}
        (Some(_), true) if promotion.had_errant_transactions => {
            parts.push(format!(
                "no commit was lost, but {} had errant transactions, which the other nodes replicate",
                promotion.to
            ));
        }
        (Some(_), true) => parts.push("nothing was lost".to_owned()),
        (Some(_), false) => parts.push("transactions may have been lost".to_owned()),
    }
    parts.extend(promotion.downtime().map(seconds));
    parts.join("; ")
}

/// Such as "Failover from n1 to n2".
pub(crate) fn title(promotion: &Promotion) -> String {
    let to = &promotion.to;
    match &promotion.from {
        None => format!("First promotion of {to}"),
        Some(from) if from == to => format!("{to} is primary again"),
        Some(from) if promotion.is_planned() => format!("Switchover from {from} to {to}"),
        Some(from) => format!("Failover from {from} to {to}"),
    }
}
