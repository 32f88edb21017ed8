//! `baton setup NODE1 NODE2 ... --address IP/LEN`: from servers, one of them with data, to a cluster.
//!
//! It looks at everything first ([`look`]), and says what it will do, or all that is in the way ([`plan`]). Each step is skipped
//! where it is done already, so the same command goes on after an interruption. Until the moment in which the cluster takes the
//! database over (`take_over.rs`), the distribution's server goes on.

mod address;
mod adoption;
mod change;
mod cluster;
mod drill;
mod dry_run;
mod fence_secrets;
mod files;
mod filter;
mod firewall;
mod interfaces;
mod join;
mod look;
mod members;
mod network;
mod node;
mod options;
mod packages;
mod plan;
mod prepare;
mod questions;
mod release;
mod say;
mod sbd;
mod servers;
mod source;
mod steps;
mod switch;
mod take_over;
mod task;
mod visit;

use std::net::IpAddr;
use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::{Health, summary};
use crate::output;
use crate::sys::clock;
use crate::sys::parallel::at_once;
use drill::Drill;
use files::Device;
pub(super) use join::join;
pub(super) use members::{Addition, add, remove};
use node::Node;
pub(super) use options::Options;
use plan::{Plan, Wanted};
use questions::Fencing;
use say::{describe, refuse};
use steps::Steps;
use take_over::Former;

/// Packages come over the network.
const CHANGE: Duration = Duration::from_secs(3600);
/// Longer than a unit may take to stop.
const PREPARE: Duration = Duration::from_secs(1200);
const QUICK: Duration = Duration::from_secs(30);

pub(super) fn run(options: &Options) -> Result<Health> {
    set_up(options, false)
}

/// `adds`: a node to those that the cluster has, with their devices.
fn set_up(options: &Options, adds: bool) -> Result<Health> {
    let cluster = cluster::existing();
    let adopted = (options.adopt && cluster.is_none())
        .then(adoption::former)
        .transpose()?;
    let mut wanted = wanted(options, cluster.as_ref(), adopted.as_ref())?;
    let mut devices = options::devices(options, &wanted, adds)?;
    let serving = cluster.as_ref().and_then(ClusterContext::primary);
    let serves = serving.is_some();
    let former = match cluster.filter(|_| serves) {
        Some(context) => other_address(&context, wanted.address)?,
        None => None,
    };
    let own_name = own_name(&wanted)?;
    output::say("Looking at all nodes. Nothing is changed yet.");
    let nodes = match visit::reach(&wanted.nodes, &own_name) {
        Ok(nodes) => nodes,
        Err(troubles) => return Ok(refuse(&troubles)),
    };
    let survey = visit::Survey {
        nodes: &nodes,
        serving: serving.as_deref(),
        taken: (!serves || former.is_some()) && look::is_taken(wanted.address),
        asks: questions::are_answered(options),
    };
    let is_fenced = serves || adopted.as_ref().is_some_and(adoption::fences);
    let Some(plan) = settle(options, &survey, is_fenced, &mut wanted, &mut devices)? else {
        return Ok(Health::Degraded);
    };
    let fences = wanted.sbd || !devices.is_empty();
    let drill = Drill::of(&wanted, &plan, fences, !options.consent.yes);
    let drill = drill.filter(|_| !options.without_drill && !options.adopt);
    describe(&wanted, &plan, serves);
    say::remarks(former.as_deref(), drill.as_ref(), fences || is_fenced);
    devices.extend((!fences && !is_fenced).then(|| Device::person(&wanted.nodes)));
    if options.dry_run {
        fence_secrets::redact(&mut devices);
    }
    let added = options.nodes.last().filter(|_| adds);
    let configuration = match &adopted {
        Some(context) => adoption::configuration(context, &plan, &devices),
        None if serves => changes(&wanted, &devices, added, former.is_some(), options.sbd),
        None => configuration(&wanted, &plan, &devices),
    };
    let steps = Steps::new(&wanted, &plan, serves)?;
    if options.dry_run {
        dry_run::show(steps, &configuration, drill.as_ref());
        return Ok(Health::Fine);
    }
    output::say("");
    if !output::confirm("Go on?", options.consent.yes)? {
        return Ok(Health::Degraded);
    }
    let done = work(steps, &nodes, configuration).and_then(|()| {
        if serves && added.is_none() && fences {
            cluster::retire_person()?;
        }
        cluster::copy(&wanted, &plan, &nodes)?;
        // A node that has joined is told so before it is switched off.
        drop(nodes);
        drill.map_or(Ok(()), |drill| drill.run(options.consent.yes))?;
        finish(&wanted, &plan)
    });
    Ok(done.unwrap_or_else(|error| say::failure(&fence_secrets::redact_error(&error, &devices))))
}

fn wanted(options: &Options, cluster: Option<&ClusterContext>, adopted: Option<&ClusterContext>) -> Result<Wanted> {
    let mut wanted = match cluster.or(adopted) {
        Some(context) if options.adopt => adoption::wanted(context)?,
        _ => options::wanted(options)?,
    };
    wanted.clients = options::clients(options)?;
    wanted.discard_old = options.discard_old;
    wanted.sbd |= !wanted.adopts && cluster.is_some_and(ClusterContext::has_watchdogs);
    Ok(wanted)
}

/// Looks, and asks, until there is a plan; none: it was said why there is none. `is_fenced`: by what the cluster has already.
fn settle(
    options: &Options,
    survey: &visit::Survey<'_>,
    is_fenced: bool,
    wanted: &mut Wanted,
    devices: &mut Vec<Device>,
) -> Result<Option<Plan>> {
    loop {
        let Ok(plan) = survey.plan(wanted, devices).map_err(|troubles| refuse(&troubles)) else {
            return Ok(None);
        };
        if is_fenced || wanted.sbd || !devices.is_empty() || options.without_fencing || options.dry_run {
            return Ok(Some(plan));
        }
        match questions::fencing(options, wanted)? {
            Some(Fencing::Devices(typed)) => *devices = typed,
            Some(Fencing::Sbd) => wanted.sbd = true,
            Some(Fencing::Person) => return Ok(Some(plan)),
            None => {
                output::say("Nothing was changed.");
                return Ok(None);
            }
        }
    }
}

fn own_name(wanted: &Wanted) -> Result<String> {
    let name = clock::host_name();
    match wanted.nodes.contains(&name) {
        true => Ok(name),
        false => Err(Error::State(format!(
            "this machine is {name}: type this on one of the nodes, and name it"
        ))),
    }
}

/// `configuration`: what crmsh loads. Nobody loses a server before it is certain that the nodes reach each other, and that crmsh
/// takes that.
fn work(mut steps: Steps<'_>, nodes: &[Node], mut configuration: String) -> Result<()> {
    let Steps { wanted, plan, .. } = steps;
    output::say("Packages and settings. The database goes on.");
    if steps.serves && !wanted.adopts {
        // Before they join: Pacemaker would take the distribution's server there for one of its own.
        let nodes = wanted.nodes.iter();
        let away = nodes.filter(|node| wanted.only_votes(node) || plan.copies.contains(node));
        take_over::load(&away.map(|node| files::only_votes(node)).collect::<Vec<_>>().join("\n"))?;
    }
    prepare_all(&steps, nodes)?;
    cluster::form(wanted, plan)?;
    take_over::check(&configuration)?;
    if wanted.adopts && !steps.serves {
        // Until then the other agent may promote a replica. After that they are nodes that are added.
        adoption::serve(nodes, plan, std::mem::take(&mut configuration))?;
        steps.serves = true;
        prepare_all(&steps, nodes)?;
    }
    on_all(nodes, |node| node.change(steps.make_room(&node.name)))?;
    match steps.serves {
        true => cluster::change(wanted, plan, &configuration)?,
        false => cluster::serve(nodes, plan, served_today(&steps), configuration)?,
    }
    on_all(nodes, |node| node.change(steps.release_address(&node.name)))
}

/// What changes in Pacemaker's configuration, for crmsh. `added`: a node that brings its own devices.
fn changes(wanted: &Wanted, devices: &[Device], added: Option<&String>, moves: bool, sbd: bool) -> String {
    let shared = added.map_or(files::SHARED.to_owned(), |node| format!("fence-{node}"));
    let mut resources = files::fencing(&shared, devices);
    resources.extend(moves.then(|| files::address(wanted.address, wanted.prefix)));
    resources.extend(sbd.then(|| sbd::PROPERTY.to_owned()));
    resources.join("\n")
}

/// The address at which applications reach this cluster, where another one is wanted.
///
/// # Errors
/// When somebody has given the cluster other addresses than this command does.
fn other_address(context: &ClusterContext, wanted: IpAddr) -> Result<Option<String>> {
    let addresses = context.addresses();
    let ips: Vec<&str> = addresses
        .iter()
        .filter_map(|address| address.parameters.get("ip").map(String::as_str))
        .collect();
    if ips.is_empty() || ips.iter().any(|ip| ip.parse() == Ok(wanted)) {
        return Ok(None);
    }
    match &addresses[..] {
        [only] if only.id == files::ADDRESS => Ok(Some(ips.join(""))),
        _ => Err(Error::State(format!(
            "applications reach this cluster at {}: repeat the command with one of them, and change the others with crm or pcs",
            ips.join(", ")
        ))),
    }
}

fn finish(wanted: &Wanted, plan: &Plan) -> Result<Health> {
    output::say("");
    let context = ClusterContext::find(None, QUICK)?;
    let summary = summary::summarize(&context, &context.overview()?);
    crate::health::text::print(&summary);
    output::say("");
    let address = wanted.address;
    let text = match wanted.adopts {
        true => "`baton doctor` compares the rest of this cluster with what a failover needs.".to_owned(),
        false => format!("Applications connect to {address} from now on, not to localhost or to one node."),
    };
    output::say_wrapped("", &text);
    output::say_wrapped("", &say::reach(plan));
    Ok(summary.state)
}

/// What a node does for this on itself.
pub(super) fn task() -> Result<Health> {
    task::main().map(|()| Health::Fine)
}

/// Of Pacemaker.
fn configuration(wanted: &Wanted, plan: &Plan, devices: &[Device]) -> String {
    let (nodes, parameters) = (wanted.nodes.len(), plan.server.parameters(plan.encrypts));
    let witness = wanted.witness.as_deref();
    let configuration = files::pacemaker(nodes, witness, wanted.address, wanted.prefix, devices, &parameters);
    match wanted.sbd {
        // crmsh takes one such command only.
        true => configuration.replace("property no-quorum-policy=stop", sbd::PROPERTY),
        false => configuration,
    }
}

/// What serves the database today.
fn served_today(steps: &Steps<'_>) -> Former {
    let Steps { wanted, plan, .. } = steps;
    let address = (wanted.address.to_string(), wanted.prefix.to_string());
    Former {
        units: steps.units(&plan.primary),
        settings: Some(plan.server.product.settings_file().display().to_string()),
        addresses: Vec::from_iter(plan.keeps_address.then_some(address)),
    }
}

/// Installs and configures all nodes. Their servers go on.
fn prepare_all(steps: &Steps<'_>, nodes: &[Node]) -> Result<()> {
    // The cluster counts the votes of new nodes from the moment in which the known ones hear of them.
    let (known, new): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| steps.goes_on(&node.name));
    for nodes in [new, known] {
        on_all(&nodes, |node| node.change(steps.prepare(&node.name)))?;
        on_all(&nodes, |node| node.change(Steps::start()))?;
    }
    Ok(())
}

/// Does the same on all nodes.
fn on_all<N: Sync>(nodes: &[N], work: impl Fn(&N) -> Result<()> + Sync) -> Result<()> {
    at_once(nodes, work).into_iter().collect()
}
