//! `baton handover`: moves the primary away before Pacemaker stops on this node.

use std::time::Duration;

use super::recheck::SETTLE;
use super::switchover::{self, Plan, drain};
use super::{Answer, peer, upgrade};
use crate::cluster::admin::Standby;
use crate::cluster::status::Node;
use crate::cluster::topology::Topology;
use crate::cluster::votes::Votes;
use crate::code::Code;
use crate::context::{self, ClusterContext};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::obstacles::{OldPrimary, forbidding_constraint};
use crate::output;
use crate::platform::systemd;
use crate::recorder::Recorder;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// How long another node may take to become ready. The move must still fit into the minute of `baton-handover.service`.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(40);
/// How long an offline node may take to appear. Corosync reports to systemd that it is ready before its links are up, so a node
/// that has just been restarted looks like one that is off.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
const WALL_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Moves each primary away from this node, which is shutting down. A failure never delays the shutdown: Pacemaker will do the rest.
pub(crate) fn run(recorder: &Recorder, limit: Duration) -> Result<Health> {
    let deadline = Deadline::after(SUCCESSOR_TIMEOUT);
    for database in context::database_names(limit) {
        let mut context = ClusterContext::find(recorder, Some(&database), limit)?;
        if context.pacemaker_runs && context.primary().is_none() {
            refresh_when_idle(&mut context, deadline);
        }
        await_spare_vote(&mut context, deadline);
        if context.topology() == Topology::DualPrimary {
            if let Err(error) = drain_before_shutdown(&mut context, deadline) {
                output::say(&format!("This node is not drained: {error}"));
            }
            continue;
        }
        if context.last_primary().as_ref() != Some(&context.own_name) {
            continue;
        }
        match await_successor(&mut context, deadline) {
            Ok(Answer::Yes(plan)) => {
                announce_point_of_no_return(&context);
                if let Err(error) = switchover::move_primary(&mut context, &plan) {
                    output::say(&error.to_string());
                }
            }
            Ok(Answer::No(reason)) => output::say(&reason),
            Err(error) => output::say(&error.to_string()),
        }
    }
    Ok(Health::Fine)
}

/// Warns if the move passes an upgrade's point of no return. It only warns, because a shutdown cannot be refused here, and not promoting
/// the newer server would stop all writes.
fn announce_point_of_no_return(context: &ClusterContext) {
    match upgrade::record_before_move(context, &context.own_name) {
        Ok(Some(warning)) => {
            output::say(&warning);
            let message = format!("baton: {warning} To continue: baton upgrade");
            let _ = Command::new("wall").args([message]).run(Deadline::after(WALL_TIMEOUT));
        }
        Ok(None) => {}
        Err(error) => output::say(&format!("Cannot check for an upgrade: {error}")),
    }
}

/// Waits until Pacemaker is idle, and reads its status again. While a node joins, Pacemaker may not respond or may omit running resources,
/// and a move would wait for that node's start.
fn refresh_when_idle(context: &mut ClusterContext, deadline: Deadline) {
    context.await_idle(SETTLE.min(deadline.remaining()));
    let _ = context.wait_until("Pacemaker's status", SETTLE.min(deadline.remaining()), |_| Ok(Some(())));
}

/// Gives an offline node time to rejoin if the database would otherwise lose quorum when this node leaves.
fn await_spare_vote(context: &mut ClusterContext, deadline: Deadline) {
    while deadline.age() < JOIN_TIMEOUT
        && context.last_primary().is_some()
        && !context.status().is_ok_and(|status| has_shutdown(&status.nodes))
        && Votes::ask(&context.tools).is_ok_and(lacks_spare_vote)
    {
        deadline.pause(POLL_INTERVAL);
        refresh_when_idle(context, deadline);
    }
}

fn lacks_spare_vote(votes: Votes) -> bool {
    !votes.two_node && votes.here == votes.needed && votes.here < votes.expected
}

/// Moves the clients away from a dual-primary node by putting it in standby until Pacemaker stops.
fn drain_before_shutdown(context: &mut ClusterContext, deadline: Deadline) -> Result<()> {
    let node = context.own_name.clone();
    while context.is_only_primary_of_two(&node) && systemd::has_job("pacemaker") && wait_for_joiner(context, deadline) {
    }
    let Some(peer) = context.writable_peer(&node).filter(|_| systemd::has_job("pacemaker")) else {
        return Ok(());
    };
    context.require_service(&node)?;
    match peer::catch_up(context, &node, &peer, deadline.remaining())? {
        Answer::Yes(()) => drain::drain_and_move(context, &peer, Standby::UntilShutdown).map(drop),
        Answer::No(reason) => Err(Error::State(reason)),
    }
}

fn await_successor(context: &mut ClusterContext, deadline: Deadline) -> Result<Answer<Plan>> {
    loop {
        let plan = switchover::plan(context, None, OldPrimary::ShutsDown);
        if matches!(plan, Ok(Answer::Yes(_))) || !wait_for_joiner(context, deadline) {
            return plan;
        }
    }
}

/// If another node may be on its way into service, pauses and reads the cluster's state again. Otherwise returns false.
fn wait_for_joiner(context: &mut ClusterContext, deadline: Deadline) -> bool {
    if deadline.expired() || !context.configuration.manages(&context.resource.id, &context.own_name) {
        return false;
    }
    // Pacemaker may not respond while a node joins.
    let is_expected = has_joining_node(context, deadline.age()).unwrap_or(true);
    if is_expected {
        deadline.pause(POLL_INTERVAL);
        refresh_when_idle(context, deadline);
    }
    is_expected
}

fn has_joining_node(context: &ClusterContext, waited: Duration) -> Result<bool> {
    let status = context.status()?;
    let overview = context.overview()?;
    for name in context.nodes().iter().filter(|name| **name != context.own_name) {
        let Some(node) = status.node(name).filter(|node| node.pending || !node.standby) else {
            continue;
        };
        let is_excluded = forbidding_constraint(context, name).is_some();
        let condition = overview.member(name).and_then(|member| member.condition.as_ref());
        let is_broken = condition.is_some_and(|condition| {
            condition.fix.is_some() || matches!(condition.code, Code::ApplierFailed | Code::ReplicationStopped)
        });
        if node.maintenance || is_excluded || is_broken || context.start_failure(name).is_some() {
            continue;
        }
        if may_be_joining(node, &status.nodes, waited) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn may_be_joining(node: &Node, all_nodes: &[Node], waited: Duration) -> bool {
    if node.online {
        return !node.shutting_down;
    }
    waited < JOIN_TIMEOUT && !has_shutdown(all_nodes)
}

/// When all nodes stop, the primary must not outlast its replicas. A shutdown of any node therefore ends the wait for offline ones.
fn has_shutdown(nodes: &[Node]) -> bool {
    nodes.iter().any(|node| node.online && node.shutting_down)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn online() -> Node {
        Node {
            online: true,
            ..Node::default()
        }
    }

    fn shutting_down(node: Node) -> Node {
        Node {
            shutting_down: true,
            ..node
        }
    }

    #[test]
    fn only_the_wait_for_an_offline_node_ends_at_the_join_timeout() {
        // The shutdown attribute can remain for a moment after its node has left.
        for offline in [Node::default(), shutting_down(Node::default())] {
            let nodes = [online(), offline];
            assert!(may_be_joining(&nodes[1], &nodes, Duration::ZERO));
            assert!(!may_be_joining(&nodes[1], &nodes, JOIN_TIMEOUT));
            assert!(may_be_joining(&nodes[0], &nodes, JOIN_TIMEOUT));
        }
    }

    #[test]
    fn the_primary_does_not_wait_while_its_last_replica_shuts_down() {
        let nodes = [online(), Node::default(), shutting_down(online())];
        for replica in &nodes[1..] {
            assert!(!may_be_joining(replica, &nodes, Duration::ZERO));
        }
    }
}
