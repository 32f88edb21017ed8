//! `baton restart`: a standby and its end, for one node after the other.

use super::consent::Consent;
use super::recheck::SETTLE;
use super::standby::{START, is_refused, resume, stop};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::model::Problem;
use crate::health::obstacles::Action;
use crate::mysql::admin::options;
use crate::output;

/// Restarts the servers: replicas first, then the primary, after a switchover.
pub(crate) fn restart(context: &mut ClusterContext, node: Option<&str>, consent: Consent) -> Result<Health> {
    if let Some(node) = node {
        context.require(node)?;
    }
    context.settle()?;
    context.status()?;
    let mut nodes = context.nodes();
    nodes.retain(|other| node.is_none_or(|node| node == other));
    let paused: Vec<String> = nodes.iter().filter(|node| context.is_paused(node)).cloned().collect();
    for node in &paused {
        output::say(&format!(
            "{node} is in standby and will stay there: baton unstandby {node}"
        ));
    }
    nodes.retain(|node| context.is_ready(node) && !context.resource.is_disabled());
    if nodes.is_empty() {
        return Err(Error::State(
            "there is no running server to restart: see baton status".to_owned(),
        ));
    }
    let primary = context.primary();
    nodes.sort_by_key(|node| primary.as_ref() == Some(node));
    // The restart of a replica may remove what stands in the way of the switchover, such as its older version.
    for node in &nodes {
        context.require_service(node)?;
        // Of two primaries, the read-only one is restarted first, and may be writable afterwards.
        if !context.is_only_primary_of_two(node) && context.refuses(Action::StopServer(node))? {
            return Ok(Health::Degraded);
        }
    }
    if let [only] = &nodes[..]
        && is_refused(context, only)?
    {
        return Ok(Health::Degraded);
    }
    output::say(&format!(
        "The servers on {} will be restarted, one at a time.",
        nodes.join(", ")
    ));
    if nodes.iter().any(|node| context.needs_switchover(node)) {
        output::say("A switchover precedes the last restart: writes pause for about a second.");
    }
    context.name_others(&nodes);
    if let Some(health) = consent.declined("Continue?")? {
        return Ok(health);
    }
    if !options_are_valid(context, &nodes) {
        return Ok(Health::Degraded);
    }
    if restart_in_turn(context, nodes)? == Health::Critical {
        return Ok(Health::Critical);
    }
    Ok(match paused.is_empty() {
        true => Health::Fine,
        false => Health::Degraded,
    })
}

/// Stops at the first server that does not return to service.
fn restart_in_turn(context: &mut ClusterContext, nodes: Vec<String>) -> Result<Health> {
    for node in nodes {
        context.wait_until("Pacemaker", START, |_| Ok(Some(())))?;
        if context.is_paused(&node) {
            output::say(&format!(
                "{node} was put in standby in the meantime and will stay there."
            ));
            continue;
        }
        let restarted = stop(context, &node).and_then(|health| match health {
            Health::Fine => resume(context, &node),
            other => Ok(other),
        });
        if let Err(error) = &restarted {
            output::say_wrapped("", &error.to_string());
        }
        if !matches!(restarted, Ok(Health::Fine)) {
            output::say(&format!("Stopped at {node}: the remaining servers were not restarted."));
            if context.is_paused(&node) {
                output::say(&format!("{node} is still in standby: baton unstandby {node}"));
            }
            return Ok(Health::Critical);
        }
    }
    Ok(Health::Fine)
}

/// A server that rejects its options would not come back, so all are checked before the first one is stopped.
fn options_are_valid(context: &ClusterContext, nodes: &[String]) -> bool {
    let mut are_valid = true;
    for node in nodes {
        // A single server's agent takes no requests, and nothing is lost by trying to start one that is down.
        if !context.topology().has_replication() || !context.runs_on(&context.resource.id, node) {
            continue;
        }
        match options::ask(&context.resource, &context.own_name, node, || context.probe(node)) {
            Ok(None) => {}
            Ok(Some(errors)) => {
                let text = format!("the server will not start with its current configuration: {errors}");
                Problem::on(node, text, None).print();
                are_valid = false;
            }
            Err(error) => output::say_wrapped("", &format!("The configuration of {node} was not checked: {error}")),
        }
    }
    if !are_valid {
        output::say("No server was stopped. Fix the configuration and rerun the command.");
    }
    // Until a probe has finished, Pacemaker does not know the role of its node.
    context.await_idle(SETTLE);
    are_valid
}
