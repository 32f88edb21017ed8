//! `baton standby NODE`, `baton unstandby NODE`: for upgrades and reboots.

use std::time::{Duration, Instant};

use super::consent::{Consent, end_dry_run};
use super::recheck::SETTLE;
use super::switchover::{carry_out, drain, plan, rollback};
use super::{Answer, journal, peer};
use crate::cluster::admin::Standby;
use crate::cluster::topology::Topology;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::model::Problem;
use crate::health::obstacles::{Action, OldPrimary};
use crate::health::summary::summarize;
use crate::health::upgrade;
use crate::mysql::LONGEST_PAUSE;
use crate::mysql::admin::overview::Condition;
use crate::output::{self};

/// How long a server may take to stop, and to start and replicate again. The example configurations have the same timeouts.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);
pub(super) const START: Duration = Duration::from_secs(300);
/// How long a peer may take to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_hours(1);

pub(crate) fn pause(context: &mut ClusterContext, node: &str, consent: Consent) -> Result<Health> {
    context.require(node)?;
    if context.is_paused(node) {
        output::say(&format!("{node} is already in standby."));
        if consent.dry_run {
            return Ok(end_dry_run());
        }
        journal::release_standby(context, node)?;
        // Sets the standby again as the administrator's, because an automatic rebuild would end a standby that it has set.
        context.put_in_standby(node, Standby::UntilEnded)?;
        if context.require_service(node).is_ok() {
            await_shutdown(context, node)?;
        }
        return Ok(Health::Fine);
    }
    context.settle()?;
    if is_refused(context, node)? {
        return Ok(Health::Degraded);
    }
    let is_primary = context.needs_switchover(node);
    output::say(&format!(
        "The server on {node} will be stopped until you run `baton unstandby {node}`."
    ));
    if is_primary {
        output::say(&format!("{node} is primary: a switchover to another node comes first."));
        rollback::warn(context, node);
        if let Some(warning) = upgrade::point_of_no_return(context, &context.overview()?, node) {
            output::say_wrapped("", &warning);
        }
    }
    let others = context
        .nodes()
        .into_iter()
        .filter(|other| other != node && context.is_ready(other));
    if let [other] = &others.collect::<Vec<_>>()[..] {
        output::say(&format!(
            "Until then {other} has no replica: if it also fails, the database is unavailable."
        ));
    }
    if context.votes.is_some_and(|votes| !votes.survive_another_loss()) {
        let text =
            format!("Do not reboot {node} or stop Pacemaker on it: the remaining nodes would lose quorum and stop.");
        output::say_wrapped("", &text);
    }
    context.name_others(&[node.to_owned()]);
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    journal::release_standby(context, node)?;
    stop(context, node)
}

/// Returns whether a preflight check forbids stopping this node's server, or the switchover that must come first. Prints the reason.
pub(crate) fn is_refused(context: &ClusterContext, node: &str) -> Result<bool> {
    context.require_service(node)?;
    if context.refuses(Action::StopServer(node))? {
        return Ok(true);
    }
    if context.needs_switchover(node)
        && let Answer::No(reason) = plan(context, None, OldPrimary::Stops)?
    {
        context.recorder.say_error(&reason);
        return Ok(true);
    }
    Ok(false)
}

/// Moves the primary away if it is here, and stops the server.
pub(crate) fn stop(context: &mut ClusterContext, node: &str) -> Result<Health> {
    // Checks again, because the confirmation may have taken a long time.
    context.settle()?;
    context.require_service(node)?;
    if !context.is_paused(node) && context.refuses(Action::StopServer(node))? {
        return Ok(Health::Degraded);
    }
    if let Some(peer) = context.writable_peer(node) {
        if let Answer::No(reason) = peer::catch_up(context, node, &peer, CATCH_UP_TIMEOUT)? {
            context.recorder.say_error(&format!("{reason}. Nothing was changed."));
            return Ok(Health::Degraded);
        }
        output::say(&format!(
            "Draining {node}. If you interrupt this, run: baton unstandby {node}"
        ));
        drain::run(context, node, &peer);
        context.refresh()?;
        if !context.is_paused(node) && context.refuses(Action::StopServer(node))? {
            return Ok(Health::Degraded);
        }
    }
    if context.needs_switchover(node) {
        match plan(context, None, OldPrimary::Stops)? {
            Answer::No(reason) => {
                context.recorder.say_error(&reason);
                return Ok(Health::Degraded);
            }
            Answer::Yes(plan) => {
                super::upgrade::record_before_move(context, node)?;
                match carry_out(context, &plan)? {
                    Health::Fine => {}
                    other => return Ok(other),
                }
            }
        }
    }
    pause_now(context, node)?;
    output::say(&format!("{node} is in standby."));
    Ok(Health::Fine)
}

/// Pauses a node, and waits until its server has stopped.
pub(crate) fn pause_now(context: &mut ClusterContext, node: &str) -> Result<()> {
    pause_as(context, node, Standby::UntilEnded)
}

pub(super) fn pause_as(context: &mut ClusterContext, node: &str, standby: Standby) -> Result<()> {
    context.require_service(node)?;
    context.put_in_standby(node, standby)?;
    await_shutdown(context, node)
}

pub(super) fn await_shutdown(context: &mut ClusterContext, node: &str) -> Result<()> {
    context.wait_until(&format!("shutdown of the server on {node}"), STOP_TIMEOUT, |context| {
        Ok((!context.runs_on(&context.resource.id, node)).then_some(()))
    })?;
    context.await_transition(node)
}

pub(crate) fn resume(context: &mut ClusterContext, node: &str) -> Result<Health> {
    context.require(node)?;
    context.require_service(node)?;
    if !context.is_paused(node) {
        output::say(&format!("{node} is not in standby."));
    }
    if context.start_failure(node).is_some() {
        let id = &context.resource.id;
        context.change().clear_failures(id, node)?;
    }
    let is_off = context.status()?.node(node).is_none_or(|node| !node.online);
    let is_running = !context.is_paused(node) && context.runs_on(&context.resource.id, node);
    context.end_standby(node)?;
    if context.resource.is_disabled() {
        context
            .recorder
            .say_error("The database is stopped on all nodes. To start it: baton start");
        return Ok(Health::Degraded);
    }
    if is_off {
        context.recorder.say_error(&format!(
            "{node} is offline: its server will start when the node rejoins the cluster."
        ));
        return Ok(Health::Degraded);
    }
    if is_running && context.is_primary(node) {
        output::say("Its server is running as the primary.");
        return Ok(Health::Fine);
    }
    let is_dual = context.topology() == Topology::DualPrimary;
    let how = if is_dual {
        "read-only until it has caught up"
    } else {
        "as a replica of the primary"
    };
    if !is_running {
        output::say(&format!("Starting the server on {node}, {how}."));
    }
    if !await_startup(context, node)? {
        return Ok(Health::Critical);
    }
    match await_service(context, node)? {
        None => {
            output::say(&format!("{node} is back in service."));
            Ok(Health::Fine)
        }
        Some(condition) => {
            Problem::on(node, condition.reason, None).print_as_error(&context.recorder);
            Ok(Health::Degraded)
        }
    }
}

/// Waits until the server answers. If its start fails, prints why and returns false.
pub(super) fn await_startup(context: &mut ClusterContext, node: &str) -> Result<bool> {
    context.wait_until(&format!("the start operation on {node}"), START, |context| {
        Ok(
            (context.is_available_on(&context.resource.id, node) || context.start_failure(node).is_some())
                .then_some(()),
        )
    })?;
    context.await_transition(node)?;
    let failure = context.wait_until(&format!("startup of the server on {node}"), START, |context| {
        let overview = context.overview()?;
        if context.start_failure(node).is_some() && !context.runs_on(&context.resource.id, node) {
            return Ok(Some(Some(summarize(context, &overview))));
        }
        let responds = overview.member(node).is_some_and(|member| member.silence().is_none());
        Ok((responds && context.start_failure(node).is_none()).then_some(None))
    })?;
    if let Some(summary) = failure {
        for problem in summary.problems_of(node) {
            problem.print_as_error(&context.recorder);
        }
        return Ok(false);
    }
    Ok(true)
}

/// Waits until a started server is in service, or returns the problem that prevents it.
pub(super) fn await_service(context: &mut ClusterContext, node: &str) -> Result<Option<Condition>> {
    let is_dual = context.topology() == Topology::DualPrimary;
    let mut lag = None;
    let mut first_problem = None;
    let mut limit = START;
    if context.overview().is_ok_and(|overview| {
        overview
            .members
            .iter()
            .flat_map(|member| &member.latency)
            .any(|latency| latency.excludes_replicas)
    }) {
        output::say("A replica was slow recently: waiting until the primary resumes semi-sync replication...");
        limit += LONGEST_PAUSE;
    }
    let outcome = context.wait_until(&format!("semi-sync replication on {node}"), limit, |context| {
        let overview = context.overview()?;
        if context.is_primary(node) || !is_dual && overview.takes_part(node) {
            return Ok(Some(None));
        }
        let condition = overview.member(node).and_then(|member| member.condition.clone());
        lag = condition.clone().filter(|condition| condition.code == Code::Lagging);
        match condition.as_ref().map(|condition| condition.code) {
            // The message of a rebuild stays until the first monitor replaces it.
            None | Some(Code::Starting | Code::Lagging | Code::Rebuilding | Code::SelfHealing) => Ok(None),
            // Reports a problem only if it persists, because the first monitors may find a transient one.
            Some(_) => Ok((first_problem.get_or_insert_with(Instant::now).elapsed() > SETTLE).then_some(condition)),
        }
    });
    match outcome {
        Err(Error::Timeout { .. }) if lag.is_some() && !is_dual => Ok(lag),
        outcome => outcome,
    }
}

impl ClusterContext {
    /// The other node of a dual-primary pair, if both are writable.
    pub(super) fn writable_peer(&self, node: &str) -> Option<String> {
        let is_peer = |other: &String| other != node && self.is_primary(other);
        self.nodes().into_iter().find(is_peer).filter(|_| self.is_primary(node))
    }

    /// Fails without quorum: a CIB changed in a minority could replace the majority's CIB when the partitions rejoin.
    pub(super) fn require_quorum(&self) -> Result<()> {
        if !self.pacemaker_runs {
            return Err(self.without_pacemaker());
        }
        if !self.status()?.quorum {
            return Err(Error::State(format!(
                "{} has no quorum: start the other nodes, or see baton status",
                self.own_name
            )));
        }
        Ok(())
    }

    /// Prints which other databases have their primary on these nodes, and will stop there too.
    pub(crate) fn name_others(&self, nodes: &[String]) {
        for (node, other) in nodes.iter().filter_map(|node| Some((node, self.other_primary(node)?))) {
            output::say(&format!(
                "{node} is also the primary of {other}, which will be stopped there as well."
            ));
        }
    }

    /// # Errors
    /// When the database does not run on a node of that name.
    pub(crate) fn require(&self, node: &str) -> Result<()> {
        let nodes = self.nodes();
        if nodes.iter().any(|known| known == node) {
            Ok(())
        } else {
            Err(Error::State(format!(
                "this database has no node {node}; its nodes are: {}",
                nodes.join(", ")
            )))
        }
    }
}
