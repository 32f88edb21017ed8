//! `baton restart`: puts one node at a time in standby, and brings it back.

pub(crate) mod options;

use super::consent::Consent;
use super::journal::{self, CommandJournal, Earlier, Intent, Subject, WorkKind};
use super::standby::{self, START, await_shutdown, resume, stop};
use super::switchover::rollback;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::obstacles::{Action, Facts};
use crate::health::upgrade;
use crate::output;

/// Restarts the servers of `wanted`, or else of all nodes: replicas first, then the primary, after a switchover.
pub(crate) fn restart(context: &mut ClusterContext, wanted: &[String], consent: Consent) -> Result<Health> {
    for node in wanted {
        context.require(node)?;
    }
    context.settle()?;
    context.status()?;
    let mut nodes = context.nodes();
    nodes.retain(|node| wanted.is_empty() || wanted.contains(node));
    // The node that an interrupted restart has left in standby.
    let stopped = match journal::earlier(context, Subject::Restart)? {
        Earlier::Running(record) => {
            context.recorder.say_error(&format!(
                "Another restart is running on {}. Nothing was changed.",
                record.node
            ));
            return Ok(Health::Degraded);
        }
        Earlier::Interrupted(record) => record
            .standby
            .filter(|node| context.is_paused(node) && nodes.contains(node)),
        Earlier::Ended => None,
    };
    nodes.retain(|node| stopped.as_ref() != Some(node));
    let mut health = Health::Fine;
    for node in nodes.iter().filter(|node| context.is_paused(node)) {
        context.recorder.say_error(&format!(
            "{node} is in standby and will stay there: baton unstandby {node}"
        ));
        health = Health::Degraded;
    }
    nodes.retain(|node| context.is_ready(node));
    if context.resource.is_disabled() || nodes.is_empty() && stopped.is_none() {
        return Err(Error::State(
            "there is no running server to restart: see baton status".to_owned(),
        ));
    }
    let primary = context.primary();
    nodes.sort_by_key(|node| primary.as_ref() == Some(node));
    if is_refused(context, &nodes, stopped.as_deref())? {
        return Ok(Health::Degraded);
    }
    for node in &nodes {
        if context.refuses(Action::Reconnect(node))? {
            return Ok(Health::Degraded);
        }
    }
    let Some(unchecked) = options::check_directly(context, &nodes) else {
        return Ok(Health::Degraded);
    };
    describe(context, &nodes, stopped.as_deref())?;
    if let Some(declined) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(declined.max(health));
    }
    let all: Vec<_> = stopped.iter().chain(&nodes).cloned().collect();
    let intent = Intent {
        standby: stopped.clone(),
        ..Intent::new(Subject::Restart, WorkKind::Restart, continuation(context, &all))
    };
    let journal = CommandJournal::begin(context, intent);
    if !options::check_through_agents(context, &unchecked) {
        return journal.end(Ok(Health::Degraded));
    }
    let result = restart_in_turn(context, &journal, &all, stopped.as_deref());
    Ok(journal.end(result)?.max(health))
}

/// Returns whether a preflight check fails, and prints the reason. `nodes` are running, and the primary is the last of them.
pub(crate) fn is_refused(context: &ClusterContext, nodes: &[String], stopped: Option<&str>) -> Result<bool> {
    for node in nodes {
        context.require_service(node)?;
        // Of two primaries, the read-only one is restarted first, and may be writable afterwards.
        if !context.is_only_primary_of_two(node) && context.refuses(Action::StopServer(node))? {
            return Ok(true);
        }
    }
    if let Some(node) = stopped {
        return context.require_service(node).map(|()| false);
    }
    let Some((last, earlier)) = nodes.split_last() else {
        return Ok(false);
    };
    let overview = context.overview()?;
    let has_new_binary = overview
        .member(last)
        .is_some_and(|member| member.notices.replaced_binary.is_some());
    if upgrade::point_of_no_return(context, &overview, last).is_some() && !has_new_binary {
        context.recorder.say_error(&format!(
            "A restart of {last} would make a server of a newer series the primary, which cannot be undone: see `baton \
             upgrade`. Nothing was changed."
        ));
        return Ok(true);
    }
    // Restarting a replica may remove an obstacle to the switchover, such as its older version. It does not remove a ban.
    let facts = Facts::of(context, &overview);
    let mut replicas = facts.nodes.iter().filter(|node| earlier.contains(&node.name));
    if replicas.any(|node| node.ban.is_none()) {
        return Ok(false);
    }
    standby::is_refused(context, last)
}

fn describe(context: &ClusterContext, nodes: &[String], stopped: Option<&str>) -> Result<()> {
    if let Some(node) = stopped {
        output::say(&format!(
            "An interrupted restart has left {node} in standby: its server will be started."
        ));
    }
    if !nodes.is_empty() {
        output::say(&format!(
            "The servers on {} will be restarted, one at a time.",
            nodes.join(", ")
        ));
    }
    if let Some(primary) = nodes.iter().find(|node| context.needs_switchover(node)) {
        output::say("A switchover precedes the last restart: writes pause for about a second.");
        rollback::warn(context, primary);
        if let Some(warning) = upgrade::point_of_no_return(context, &context.overview()?, primary) {
            output::say_wrapped("", &warning);
        }
    }
    context.name_others(nodes);
    Ok(())
}

fn continuation(context: &ClusterContext, nodes: &[String]) -> String {
    let mut arguments = vec!["restart"];
    arguments.extend(nodes.iter().map(String::as_str));
    context.command_line(&arguments)
}

/// Stops at the first server that does not return to service.
fn restart_in_turn(
    context: &mut ClusterContext,
    journal: &CommandJournal,
    nodes: &[String],
    stopped: Option<&str>,
) -> Result<Health> {
    for (index, node) in nodes.iter().enumerate() {
        context.wait_until("Pacemaker", START, |_| Ok(Some(())))?;
        let is_stopped = stopped == Some(node);
        if context.is_paused(node) && !is_stopped {
            output::say(&format!(
                "{node} was put in standby in the meantime and will stay there."
            ));
            continue;
        }
        journal.update(|record| {
            record.continuation = continuation(context, &nodes[index..]);
            record.standby = Some(node.clone());
        });
        let restarted = if is_stopped {
            await_shutdown(context, node).and_then(|()| resume(context, node))
        } else {
            restart_server(context, node)
        };
        if let Err(error) = &restarted {
            context.recorder.say_error(&error.to_string());
        }
        if !matches!(restarted, Ok(Health::Fine)) {
            context
                .recorder
                .say_error(&format!("Stopped at {node}: the remaining servers were not restarted."));
            if context.is_paused(node) {
                output::say(&format!("{node} is still in standby: baton unstandby {node}"));
            }
            return Ok(Health::Critical);
        }
    }
    Ok(Health::Fine)
}

fn restart_server(context: &mut ClusterContext, node: &str) -> Result<Health> {
    match stop(context, node)? {
        Health::Fine => resume(context, node),
        other => Ok(other),
    }
}
