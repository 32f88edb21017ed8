//! `baton stop` and `baton start`: the database on all nodes. Corosync and Pacemaker keep running.

use std::time::Duration;

use super::consent::{Consent, end_dry_run};
use super::journal::{CommandJournal, Intent, Subject, WorkKind};
use super::maintenance_mode::unmanaged_nodes;
use super::standby::{await_service, await_shutdown, await_startup};
use crate::cluster::cib_patch::{self, Edits};
use crate::cluster::status::Status;
use crate::cluster::topology::Topology;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::obstacles::Action;
use crate::health::summary::summarize;
use crate::health::{Health, text};
use crate::mysql::admin::overview::Member;
use crate::output::{self, Ticker};
use crate::platform::systemd;

/// How long `baton start` waits for a primary once the servers are up, and no backlog is being applied.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(60);
/// How long `baton start` waits for nodes that are booting.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(60);
const TARGET_ROLE: &str = "target-role";

pub(crate) fn stop(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    require_stoppable(context)?;
    if context.resource.is_disabled() {
        return await_stop(context);
    }
    if context.refuses(Action::StopAllServers)? {
        return Ok(Health::Degraded);
    }
    output::say_wrapped(
        "",
        "The database will be UNAVAILABLE until you run `baton start`, even after a reboot. Open transactions are rolled \
             back. The virtual IPs stop too, as does any resource that depends on the database.",
    );
    warn_before_stop(context)?;
    if let Some(health) = consent.declined(&context.recorder, "Stop it on all nodes?")? {
        return Ok(health);
    }
    require_stoppable(context)?;
    let journal = begin(context, WorkKind::Stop, "stop");
    let result = set_target_role(context, Some("Stopped")).and_then(|()| await_stop(context));
    journal.end(result)
}

fn begin(context: &ClusterContext, kind: WorkKind, command: &str) -> CommandJournal {
    CommandJournal::begin(
        context,
        Intent::new(Subject::StopOrStart, kind, context.command_line(&[command])),
    )
}

fn await_stop(context: &mut ClusterContext) -> Result<Health> {
    let mut nodes = context.nodes();
    nodes.retain(|node| !context.has_left(node));
    for node in &nodes {
        await_shutdown(context, node)?;
    }
    output::say(&format!("The database is stopped on {}.", nodes.join(", ")));
    if context.topology() == Topology::DualPrimary {
        output::say("Have both nodes online when you run `baton start`.");
    } else if let Some(epoch) = context.overview()?.epoch {
        output::say(&format!(
            "{} was the last primary: have it online when you run `baton start`.",
            epoch.node
        ));
    }
    Ok(Health::Fine)
}

fn warn_before_stop(context: &ClusterContext) -> Result<()> {
    for member in &context.overview()?.members {
        if member.has(Code::Rebuilding) || member.has(Code::SelfHealing) {
            output::say(&format!(
                "The rebuild of {} is not finished, and will have to be repeated.",
                member.node
            ));
        }
    }
    Ok(())
}

pub(crate) fn start(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    await_membership(context)?;
    context.require_quorum()?;
    let mut nodes = context.nodes();
    let unmanaged = unmanaged_nodes(context);
    nodes.retain(|node| context.is_ready(node) && !unmanaged.contains(node));
    if nodes.is_empty() {
        return Err(Error::State(
            "all database nodes are offline, in standby or in maintenance mode: see baton status".to_owned(),
        ));
    }
    for node in nodes.iter().filter(|node| !context.runs_on(&context.resource.id, node)) {
        output::say(&format!("The server on {node} will be started."));
    }
    if consent.dry_run {
        return Ok(end_dry_run());
    }
    let journal = begin(context, WorkKind::Start, "start");
    let result = start_servers(context, &nodes);
    journal.end(result)
}

fn start_servers(context: &mut ClusterContext, nodes: &[String]) -> Result<Health> {
    for node in nodes.iter().filter(|node| context.start_failure(node).is_some()) {
        context.change().clear_failures(&context.resource.id, node)?;
    }
    let default = context.configuration.default_of("rsc_defaults", TARGET_ROLE);
    if default.is_some_and(|role| role.eq_ignore_ascii_case("stopped")) {
        set_target_role(context, Some("Started"))?;
    } else if context.resource.is_disabled() {
        set_target_role(context, None)?;
    }
    let is_serving = Ticker::during(|| await_cluster(context, nodes))?;
    let summary = summarize(context, &context.overview()?);
    text::print_as_result(&context.recorder, &summary);
    let has_all_nodes = context
        .nodes()
        .iter()
        .all(|node| nodes.contains(node) || context.is_paused(node));
    Ok(if is_serving && has_all_nodes {
        Health::Fine
    } else {
        summary.state
    })
}

/// After a boot, Pacemaker first elects a coordinator, and may then adopt another node's configuration.
fn await_membership(context: &mut ClusterContext) -> Result<()> {
    let has_formed = |status: &Status| status.quorum && status.nodes.iter().all(|node| !node.pending && !node.unclean);
    // systemd may be about to start the process.
    let is_expected = context.pacemaker_runs || systemd::has_job("pacemaker") || systemd::is_active("pacemaker");
    if is_expected && !context.status().is_ok_and(has_formed) {
        output::say("Waiting for the nodes to join the cluster.");
        // The caller explains a missing quorum, or a Pacemaker that has not started.
        let _ = context.wait_until("quorum", MEMBERSHIP_TIMEOUT, |context| {
            Ok(has_formed(context.status()?).then_some(()))
        });
        // The votes have changed too.
        *context = context.find_again()?;
    }
    context.reread_resource()
}

/// Returns whether there is a primary, and all of these nodes are in service.
fn await_cluster(context: &mut ClusterContext, nodes: &[String]) -> Result<bool> {
    if !context.topology().has_replication() {
        return await_primary(context);
    }
    let mut started = Vec::new();
    for node in nodes {
        if await_startup(context, node)? {
            started.push(node);
        }
    }
    if started.is_empty() || !await_primary(context)? {
        return Ok(false);
    }
    let mut is_complete = started.len() == nodes.len();
    for node in started {
        is_complete &= await_service(context, node)?.is_none();
    }
    Ok(is_complete)
}

fn await_primary(context: &mut ClusterContext) -> Result<bool> {
    loop {
        let promoted = context.wait_until("a primary", PROMOTION_TIMEOUT, |context| {
            Ok(context.primary().filter(|node| context.addresses_are_on(node)))
        });
        match promoted {
            Err(Error::Timeout { .. }) if context.overview()?.members.iter().any(Member::is_applying) => {
                output::say("Waiting for a backlog to be applied: see baton status.");
            }
            Err(Error::Timeout { .. }) => return Ok(false),
            other => return other.map(|_| true),
        }
    }
}

fn set_target_role(context: &mut ClusterContext, role: Option<&str>) -> Result<()> {
    let edits = Edits::from([(TARGET_ROLE.to_owned(), role.map(str::to_owned))]);
    if let Some(patch) = cib_patch::meta(&context.configuration, &context.resource, &edits) {
        context.change().patch(&patch)?;
    }
    context.reread_resource()
}

fn require_stoppable(context: &mut ClusterContext) -> Result<()> {
    context.settle()?;
    context.require_quorum()?;
    if let Some(node) = unmanaged_nodes(context).first() {
        return Err(Error::State(format!(
            "Pacemaker does not manage the database on {node}: see baton maintenance"
        )));
    }
    if let Some(lost) = context.status()?.nodes.iter().find(|node| node.unclean) {
        return Err(Error::State(format!(
            "{} is lost and not fenced, so its server may keep running: see baton status",
            lost.name
        )));
    }
    Ok(())
}
