//! `baton remove --all`: the cluster ends, and plain replication remains. The distribution's units start the servers from then on.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::files::{Member, corosync};
use super::node::Node;
use super::prepare::{self, systemctl};
use super::take_over::{self, Former};
use super::task::Task;
use super::{filter, members, on_all};
use crate::cluster::configuration::Resource;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::admin::provision;
use crate::operations::standby;
use crate::output;
use crate::sys::{clock, files};

const LIMIT: Duration = Duration::from_secs(3600);
/// The group that both products read, in the file that `baton setup` wrote.
const REPLICA: &str = "\n# Written by `baton remove --all`: this server is a replica.\n[mysqld]\nread_only = 1\n";

/// What becomes of a node when the cluster ends.
#[derive(Serialize, Deserialize)]
pub(super) struct Release {
    /// The distribution's unit.
    unit: String,
    settings: String,
    /// The addresses, with the lengths of their networks, that stay on the primary; none: this is a replica.
    addresses: Option<Vec<(String, String)>>,
}

pub(super) fn all(context: &mut ClusterContext, yes: bool) -> Result<Health> {
    let members = members::required()?;
    let own_name = context.own_name.clone();
    match context.primary() {
        Some(primary) if primary == own_name => {}
        Some(primary) => return Err(Error::State(format!("type this on {primary}, the primary"))),
        None => return Err(Error::State("no node is primary: baton status".to_owned())),
    }
    let server = provision::look(&context.resource, &own_name)?;
    let product = server.map(|server| server.product);
    let product = product.ok_or_else(|| Error::State("there is no server program on this node".to_owned()))?;
    let of = |name: &str, address: &Resource| address.parameters.get(name).cloned();
    let addresses = context.addresses();
    let addresses = addresses
        .iter()
        .filter_map(|address| Some((of("ip", address)?, of("cidr_netmask", address).unwrap_or_default())));
    let addresses: Vec<(String, String)> = addresses.collect();
    let others = members.iter().map(|member| member.name.clone());
    let others: Vec<String> = others.filter(|name| *name != own_name).collect();
    let unit = product.unit();
    let nodes = members::reach(context, &members)?;
    if let Some(node) = members::with_incomplete_data(context, &nodes)?.first() {
        output::say_wrapped("", &format!("{}. Nothing was changed.", incomplete(node)));
        return Ok(Health::Degraded);
    }
    describe(context, unit, &others, &addresses);
    if !output::confirm("Go on?", yes)? {
        return Ok(Health::Degraded);
    }
    let release = |addresses| {
        Task::Release(Release {
            unit: unit.to_owned(),
            settings: product.settings_file().display().to_string(),
            addresses,
        })
    };
    dismiss(context, members, nodes, &others, &release(None))?;
    let () = Node::here(&own_name).ask(&release(Some(addresses)), LIMIT)?;
    output::say(&format!("{own_name} serves the database without a cluster."));
    Ok(Health::Fine)
}

fn incomplete(node: &str) -> String {
    format!(
        "The data of {node} is incomplete, so no server may start on it. Run `baton rebuild {node}` or `baton remove {node}` first"
    )
}

fn describe(context: &ClusterContext, unit: &str, others: &[String], addresses: &[(String, String)]) {
    let (own_name, servers) = (&context.own_name, context.nodes());
    let ips: Vec<&str> = addresses.iter().map(|(ip, _)| ip.as_str()).collect();
    let ips = ips.join(" and ");
    let say = |text: String| output::say_wrapped("  ", &text);
    say(format!(
        "The cluster ends: nothing takes over any more when {own_name} fails."
    ));
    say(format!(
        "{own_name}: {unit} serves the database. Writes are interrupted while it restarts."
    ));
    // They may have left already, before an interruption.
    for name in others.iter().filter(|name| servers.contains(name)) {
        say(format!(
            "{name}: replicates from {own_name} as before, read-only, under {unit}"
        ));
    }
    let is_ours = |resource: &&Resource| {
        let is_address = addresses
            .iter()
            .any(|(ip, _)| resource.parameters.get("ip") == Some(ip));
        resource.id == context.resource.id || is_address || resource.agent.starts_with("stonith:")
    };
    let resources = context.configuration.resources();
    for other in resources.iter().filter(|resource| !is_ours(resource)) {
        say(format!("{} ends, too ({})", other.id, other.agent));
    }
    say(format!(
        "{ips} stays on {own_name} until that reboots: put it into the configuration of its network"
    ));
    if Path::new(filter::RULES).exists() {
        say(format!(
            "{} goes on to keep others from port 3306: {}",
            filter::UNIT,
            filter::RULES
        ));
    }
}

/// Has the others leave, one after the other. `release`: what a server does for that.
fn dismiss(
    context: &mut ClusterContext,
    mut members: Vec<Member>,
    mut nodes: Vec<Node>,
    others: &[String],
    release: &Task,
) -> Result<()> {
    let servers = context.nodes();
    // A watchdog resets a node without quorum, whatever Pacemaker's policy says, and one of two when the other one leaves. So the
    // list of nodes stays, and this one gets the majority of the votes.
    let has_watchdogs = context.has_watchdogs();
    if has_watchdogs {
        let own = format!(" name: {}\n", context.own_name);
        let weighty = format!("{own}        quorum_votes: {}\n", members.len());
        prepare::write_members(&corosync(&members::corosync()?, &members).replace(&own, &weighty))?;
    }
    for name in others {
        let (leaving, staying): (Vec<Node>, Vec<Node>) = nodes.into_iter().partition(|node| node.name == *name);
        nodes = staying;
        members.retain(|member| member.name != *name);
        standby::pause_now(context, name)?;
        if servers.contains(name) {
            on_all(&leaving, |node| node.ask(release, LIMIT))?;
            output::say(&format!("{name} is a replica of {}.", context.own_name));
        } else {
            on_all(&leaving, |node| node.ask(&Task::Leave, LIMIT))?;
        }
        if !has_watchdogs {
            members::forget(context, name, &members, &nodes)?;
        }
    }
    Ok(())
}

/// Ends the cluster on this node.
pub(super) fn release(release: &Release) -> Result<()> {
    match &release.addresses {
        None => {
            // A rebuild may have started while the confirmation was waiting.
            if !prepare::has_complete_data()? {
                return Err(Error::State(incomplete(&clock::host_name())));
            }
            prepare::leave()?;
            let file = Path::new(&release.settings);
            let known = files::read(file)?.unwrap_or_default();
            let known = String::from_utf8_lossy(&known);
            if !known.ends_with(REPLICA) {
                prepare::write(file, format!("{known}{REPLICA}").as_bytes(), 0o644)?;
            }
        }
        Some(addresses) => {
            // Whatever comes, it serves after the next boot.
            systemctl(&["enable", &release.unit])?;
            take_over::give_back(&Former {
                units: vec![release.unit.clone()],
                settings: None,
                addresses: addresses.clone(),
            })?;
            prepare::leave()?;
        }
    }
    systemctl(&["enable", "--now", &release.unit])
}
