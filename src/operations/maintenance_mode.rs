//! `baton maintenance on|off`: Pacemaker's maintenance mode.

use super::consent::{Consent, end_dry_run};
use super::outcome::{ChangeReport, CommandResult, Details};
use crate::cluster::cib_patch::{self, Edits};
use crate::cluster::topology::Topology;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::Result;
use crate::health::Health;
use crate::mysql::admin::overview::{Member, Overview};
use crate::output::{self, Colour};

const OPTION: &str = "maintenance-mode";

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    report: ChangeReport,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Suspend monitoring, failover and fencing for all resources of the cluster
    On(Consent),
    /// Resume them; asks first if manual changes would be undone or need a rebuild
    Off {
        /// End only this node's own maintenance mode, which crm or pcs has set
        node: Option<String>,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<CommandResult> {
    context.status()?;
    let mut result = match &options.command {
        None => Health::Fine.into(),
        Some(Command::On(consent)) => begin(context, *consent)?.into(),
        Some(Command::Off { node, consent }) => end(context, node.as_deref(), *consent)?,
    };
    let status = context.status()?;
    let unmanaged = unmanaged_nodes(context);
    result.details.maintenance = Some(!unmanaged.is_empty());
    if unmanaged.is_empty() {
        output::say("Maintenance mode is off.");
    } else if let Some(node) = status.nodes.iter().find(|node| node.maintenance && !status.maintenance) {
        output::say(&format!(
            "{0} is in maintenance mode. To end it: baton maintenance off {0}",
            node.name
        ));
    } else {
        output::say("Maintenance mode is on: nothing fails over. To end it: baton maintenance off");
    }
    Ok(result)
}

pub(super) fn unmanaged_nodes(context: &ClusterContext) -> Vec<String> {
    let mut nodes = context.nodes();
    nodes.retain(|node| !context.configuration.manages(&context.resource.id, node));
    nodes
}

fn begin(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    context.require_quorum()?;
    if context.status()?.maintenance {
        return Ok(Health::Fine);
    }
    output::say_wrapped(
        "",
        "The servers keep running, but Pacemaker will not monitor, restart, move or fence anything. Write only to a server \
         that is writable now: a replica with changes of its own needs a rebuild afterwards.",
    );
    let is_idle = context.await_idle(COMMAND_TIMEOUT);
    context.refresh()?;
    if !is_idle || context.primary().is_none() {
        output::say("A failover or a start may be in progress, and would stop halfway.");
        if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
            return Ok(health);
        }
    }
    if consent.dry_run {
        return Ok(end_dry_run());
    }
    context.change().set_option(OPTION, Some("true"))?;
    context.settle().map(|()| Health::Fine)
}

/// Needs no quorum, because maintenance mode may be what keeps a survivor from regaining it.
fn end(context: &mut ClusterContext, node: Option<&str>, consent: Consent) -> Result<CommandResult> {
    match node.map(|name| (name, context.cluster.iter().find_map(|status| status.node(name)))) {
        Some((name, None)) => context.require(name)?,
        Some((_, Some(node))) if !node.maintenance => return Ok(Health::Fine.into()),
        None if unmanaged_nodes(context).is_empty() => return Ok(Health::Fine.into()),
        _ => {}
    }
    let warnings = manual_changes(context, &context.overview()?, &context.overview()?);
    warnings
        .iter()
        .for_each(|text| output::say_painted(Colour::Yellow, text));
    let state = if consent.dry_run {
        end_dry_run()
    } else if !warnings.is_empty()
        && let Some(health) = consent.declined(&context.recorder, "End maintenance mode?")?
    {
        health
    } else {
        manage_again(context, node)?
    };
    let details = Details {
        warnings: Some(warnings),
        ..Details::default()
    };
    Ok(CommandResult { state, details })
}

fn manage_again(context: &mut ClusterContext, node: Option<&str>) -> Result<Health> {
    if let Some(node) = node {
        context.change().end_node_maintenance(node)?;
        return context.settle().map(|()| Health::Fine);
    }
    let edits = Edits::from(["is-managed", "maintenance"].map(|name| (name.to_owned(), None)));
    if let Some(patch) = cib_patch::meta(&context.configuration, &context.resource, &edits) {
        context.change().patch(&patch)?;
    }
    if context.configuration.option(OPTION).is_some() {
        context.change().set_option(OPTION, None)?;
    }
    context.settle()?;
    if unmanaged_nodes(context).is_empty() {
        return Ok(Health::Fine);
    }
    context
        .recorder
        .say_error("A node attribute, a rule or a resource default still leaves the database unmanaged.");
    Ok(Health::Degraded)
}

/// Warnings about changes made during maintenance mode. Replicas are compared with a `later` reading of the primary, which includes every
/// transaction that they can have received from it.
fn manual_changes(context: &ClusterContext, overview: &Overview, later: &Overview) -> Vec<String> {
    let epoch = overview
        .epoch
        .as_ref()
        .filter(|_| context.topology() == Topology::SinglePrimary);
    let primary = epoch.map(|epoch| epoch.node.as_str());
    let mut warnings = Vec::new();
    for node in context.nodes() {
        let is_expected = context.runs_on(&context.resource.id, &node);
        let member = overview.member(&node).filter(|member| member.silence().is_none());
        let mut found = Vec::new();
        match (member, primary) {
            (None, _) if primary == Some(&node) && !context.resource.is_disabled() => found.push(
                "the primary's server does not answer, so a failover may follow. The replicas were not compared with it".to_owned(),
            ),
            (None, _) if is_expected => found.push(
                "the server does not answer, so it was not checked for manual changes. Pacemaker will recover it".to_owned(),
            ),
            (Some(_), _) if !is_expected && (context.is_paused(&node) || context.resource.is_disabled()) => {
                found.push("the server was started outside the cluster: stop it first".to_owned());
            }
            (Some(member), Some(primary)) if primary != node => found = changes_on_replica(member, primary, later),
            (Some(member), _) if context.is_primary(&node) && !member.is_writable() => {
                found.push("the primary's server is read-only, which counts as a failure".to_owned());
            }
            (Some(member), None) if member.has_stopped_thread() => found.push("replication is stopped".to_owned()),
            _ => {}
        }
        warnings.extend(found.iter().map(|text| format!("{node}: {text}.")));
    }
    warnings
}

fn changes_on_replica(replica: &Member, primary: &str, later: &Overview) -> Vec<String> {
    let mut found = Vec::new();
    if replica.is_writable() {
        found.push(format!(
            "the server was made writable, and will be read-only again: {primary} is the primary"
        ));
    }
    if let Some(gtids) = later
        .member(primary)
        .and_then(|current| Overview::surplus(replica, current))
    {
        found.push(format!(
            "it has transactions that {primary} lacks ({gtids}). They stay there, and a failover to it can spread them to all \
             nodes. Copy what you need to {primary}, then have them SET ASIDE: baton rebuild {}",
            replica.node
        ));
    }
    if replica.source.as_deref() != Some(primary) || !replica.replicates() {
        found.push(format!(
            "it does not replicate from {primary}, which the cluster expects"
        ));
    }
    found
}
