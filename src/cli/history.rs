//! `baton history [N]`: the last failovers and switchovers, from any node, also months later.

use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::{Result, seconds};
use crate::health::Health;
use crate::health::problems::unreadable_state;
use crate::mysql::history::{self, Promotion};
use crate::output::shown;
use crate::output::{self, Colour};
use crate::sys::clock;

pub(super) fn run(context: &ClusterContext, count: usize, json: bool) -> Result<Health> {
    let mut promotions = history::read(&context.configuration, &context.resource.id);
    promotions.reverse();
    promotions.truncate(count);
    let unreadable = unreadable_state(context);
    let health = if unreadable.is_some() {
        Health::Degraded
    } else {
        Health::Fine
    };
    if json {
        output::say(&shown(&promotions)?);
        return Ok(health);
    }
    if let Some(trouble) = unreadable {
        trouble.print();
    } else if promotions.is_empty() {
        output::say("No node was ever promoted.");
    }
    promotions.iter().for_each(print);
    Ok(health)
}

fn print(promotion: &Promotion) {
    let loss = match promotion.proven {
        true => "nothing was lost",
        false => "it is not proven that nothing was lost",
    };
    let loss = promotion.from.as_ref().map(|_| loss.to_owned());
    let total = promotion.phases.last().map(|(millis, _)| after(*millis));
    let all: Vec<String> = [Some(promotion.cause.clone()), loss, total]
        .into_iter()
        .flatten()
        .collect();
    let from = promotion.from.as_ref().filter(|from| **from != promotion.to);
    let who = from.map_or(promotion.to.clone(), |from| format!("{from} -> {}", promotion.to));
    let title = format!("{}  {who}  ", clock::local(&promotion.at));
    output::say_wrapped(&output::paint(Colour::Bold, &title), &all.join("; "));
    for (millis, phase) in &promotion.phases {
        output::say(&format!("  {:>6}  {phase}", after(*millis)));
    }
}

fn after(millis: u64) -> String {
    seconds(Duration::from_millis(millis))
}
