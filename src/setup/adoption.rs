//! `baton setup --adopt`: in a cluster that runs, this agent takes the place of `ocf:heartbeat:mysql` or `mariadb`.
//!
//! The resource and its clone keep their names, so addresses and constraints stay as they are, and so does corosync.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::files::{self, Device, Member};
use super::node::Node;
use super::plan::{Plan, Wanted};
use super::task::Task;
use super::{QUICK, cluster, prepare, take_over};
use crate::cluster::configuration::{Configuration, Resource};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::mysql::admin::provision::Product;
use crate::mysql::admin::tuning;
use crate::ocf::env::is_true;
use crate::sys::{self, deadline::Deadline};

const AGENTS: [&str; 2] = ["ocf:heartbeat:mysql", "ocf:heartbeat:mariadb"];
/// Where `baton setup` looks for a server. `/var/run` is a link.
const USUAL: [(&str, &str); 4] = [
    ("config", "/etc/mysql/my.cnf"),
    ("datadir", "/var/lib/mysql"),
    ("socket", "/run/mysqld/mysqld.sock"),
    ("user", "mysql"),
];
/// The clone as it was, for the way back. It has a password, like the cluster's configuration.
const BEFORE: &str = "/var/lib/baton/before-adoption.xml";
/// How long servers may take to stop, or to start.
const SERVER: Duration = Duration::from_secs(300);
const STEP: Duration = Duration::from_millis(200);

/// What the primary does at the one moment in which nobody can write.
#[derive(Serialize, Deserialize)]
pub(super) struct Exchange {
    /// For crmsh.
    configuration: String,
    replicas: Vec<String>,
    product: Product,
    /// The id of the server.
    number: usize,
}

impl Exchange {
    fn pause_replicas(&self, context: &ClusterContext, paused: bool) -> Result<()> {
        self.replicas
            .iter()
            .try_for_each(|node| context.set_paused(node, paused))
    }
}

/// The cluster around the resource of the other agent.
pub(super) fn former() -> Result<ClusterContext> {
    ClusterContext::around(QUICK, |configuration: &Configuration| {
        let mut found = configuration.resources();
        found.retain(|resource| AGENTS.contains(&resource.agent.as_str()) && resource.is_promotable());
        let (agents, count) = (AGENTS.join(" or "), found.len());
        let only = found.pop().filter(|_| count == 1);
        only.ok_or_else(|| {
            Error::State(format!(
                "--adopt takes one promotable clone of {agents}, and this cluster has {count}"
            ))
        })
    })
}

/// What somebody would have typed for this cluster.
pub(super) fn wanted(context: &ClusterContext) -> Result<Wanted> {
    let (id, nodes) = (&context.resource.id, context.nodes());
    let no = |text: String| Error::State(format!("{text}. Nothing was changed"));
    let top = &context.resource.top;
    let primary = context
        .primary()
        .ok_or_else(|| no(format!("{id} is promoted nowhere: crm resource start {top}")))?;
    nodes.iter().try_for_each(|node| context.require_service(node))?;
    if !context.addresses_are_on(&primary) {
        return Err(no(format!(
            "an address of {top} does not run on {primary}: crm_mon --one-shot --inactive"
        )));
    }
    for (name, usual) in USUAL {
        let value = context
            .resource
            .parameters
            .get(name)
            .map_or(usual, |value| value.trim_end_matches('/'));
        if value.replace("/var/run/", "/run/") != usual {
            return Err(no(format!(
                "{id} has {name}={value}, not {usual}: docs/operations.md says what to do by hand"
            )));
        }
    }
    let addresses = context.addresses();
    let address = addresses
        .iter()
        .find_map(|address| address.parameters.get("ip")?.parse().ok());
    let address = address.ok_or_else(|| no(format!("no address has a colocation with the promoted role of {top}")))?;
    let member = |(name, number): (&String, usize)| Member {
        number,
        name: name.clone(),
        address,
    };
    Ok(Wanted {
        known: nodes.iter().zip(1..).map(member).collect(),
        nodes,
        witness: None,
        address,
        prefix: 0,
        data_from: Some(primary),
        adopts: true,
        clients: Vec::new(),
        sbd: false,
        discard_old: false,
    })
}

pub(super) fn fences(context: &ClusterContext) -> bool {
    let options = ["stonith-enabled", "fencing-enabled"].into_iter();
    let mut values = options.filter_map(|name| context.configuration.option(name));
    values.all(is_true)
}

/// The resource and its clone with this agent, for crmsh.
pub(super) fn configuration(context: &ClusterContext, plan: &Plan, devices: &[Device]) -> String {
    let Resource {
        id, top, parameters, ..
    } = &context.resource;
    let reader = parameters.get("reader_attribute").map_or("readable", String::as_str);
    let mut rules = context
        .configuration
        .constraints()
        .iter()
        .flat_map(|constraint| constraint.all("expression"));
    let kept = [
        (
            "additional_parameters",
            parameters.get("additional_parameters").map(String::as_str),
        ),
        (
            "reader_attribute",
            rules.any(|rule| rule.text("attribute") == reader).then_some(reader),
        ),
    ];
    let kept = kept
        .iter()
        .filter_map(|(name, value)| Some(format!(" {name}={:?}", (*value)?)));
    let more = plan.server.parameters(plan.encrypts) + &kept.collect::<String>();
    let mut lines = files::fencing(files::SHARED, devices);
    lines.extend((!devices.is_empty()).then(|| "property stonith-enabled=true".to_owned()));
    lines.extend(files::database_called(id, top, plan.members.len(), &more));
    lines.join("\n")
}

pub(super) fn serve(nodes: &[Node], plan: &Plan, configuration: String) -> Result<()> {
    let exchange = Exchange {
        configuration,
        replicas: plan.copies.clone(),
        product: plan.server.product,
        number: plan.number(&plan.primary),
    };
    cluster::interrupt(nodes, plan, &Task::Adopt(exchange))
}

/// Stops all servers, and has this agent start the one here. If that fails, the other agent serves again. The replicas have not been
/// touched until then.
pub(super) fn exchange(exchange: &Exchange) -> Result<()> {
    let mut context = former()?;
    // Its data would lack what the new one has committed.
    if context.primary().as_ref() != Some(&context.own_name) {
        return Err(Error::State("the primary has moved meanwhile".to_owned()));
    }
    let path = format!("/cib/configuration/resources/*[@id='{}']", context.resource.top);
    let before = context.tools.command("cibadmin", &["--query", "--xpath", &path]);
    prepare::write(
        Path::new(BEFORE),
        before.output(Deadline::after(QUICK))?.as_bytes(),
        0o600,
    )?;
    let product = exchange.product;
    let taken = stop(&mut context)
        .and_then(|()| exchange.pause_replicas(&context, true))
        .and_then(|()| {
            prepare::write(
                product.settings_file(),
                product.settings(exchange.number).as_bytes(),
                0o644,
            )
        })
        .and_then(|()| Change::Tune.carry_out())
        .and_then(|()| take_over::load(&exchange.configuration))
        .and_then(|()| take_over::promote(&mut ClusterContext::find(None, QUICK)?));
    if let Err(error) = taken {
        let given_back = give_back(&mut context, exchange);
        return Err(take_over::failure(&error, &context.resource.agent, given_back));
    }
    prepare::retire(&[product.unit().to_owned()])
        .iter()
        .try_for_each(Change::carry_out)
}

fn give_back(context: &mut ClusterContext, exchange: &Exchange) -> Result<()> {
    if former().is_err() {
        stop(context)?;
    }
    sys::files::remove(exchange.product.settings_file())?;
    sys::files::remove(Path::new(tuning::FILE))?;
    context.change("cibadmin", &["--replace", "--scope", "resources", "--xml-file", BEFORE])?;
    context.change("crm_resource", &["--cleanup", "--resource", &context.resource.top])?;
    // The replicas come after that: this server may have taken writes meanwhile. Without them the other agent chooses nobody.
    Deadline::after(SERVER).poll("its promotion", STEP, || {
        if context.refresh().is_ok() && context.runs_on(&context.resource.id, &context.own_name) {
            context.set_score(&context.own_name, "100")?;
        }
        Ok(context.primary())
    })?;
    exchange.pause_replicas(context, false)
}

fn stop(context: &mut ClusterContext) -> Result<()> {
    cluster::set(context, &context.resource.top, &["--meta"], "target-role", "Stopped")?;
    Deadline::after(SERVER).poll("the stop of all servers", STEP, || {
        // Pacemaker may be busy for a moment.
        let is_known = context.refresh().is_ok() && context.cluster.is_ok();
        let runs = context
            .nodes()
            .iter()
            .any(|node| context.runs_on(&context.resource.id, node));
        Ok((is_known && !runs).then_some(()))
    })
}
