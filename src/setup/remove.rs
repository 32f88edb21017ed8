//! `baton remove NODE` and `baton remove --all`.

use std::path::Path;

use ipnet::IpNet;

use super::apply::executor::confirm_and_record;
use super::cloud::spec::is_translated;
use super::facts::node::{NodeFacts, Query};
use super::names;
use super::options::own_members;
use super::plan::access::node_addresses;
use super::plan::change::Change;
use super::plan::checks::LEAVE_BY_HAND;
use super::plan::removal::Removal;
use super::plan::step::{Phase, Step};
use super::session::{self, Session};
use super::task::Task;
use super::vips::Vips;
use crate::cluster::configuration::Resource;
use crate::cluster::corosync_conf;
use crate::cluster::topology::Topology;
use crate::context::{COMMAND_TIMEOUT, ClusterContext, database_names};
use crate::error::{Error, Result};
use crate::health::{Health, backups, readers, upgrade};
use crate::mysql::admin::overview::Member;
use crate::mysql::records::backup_state;
use crate::operations::consent::Consent;
use crate::operations::journal::{self, Intent, Subject, WorkKind};
use crate::operations::standby;
use crate::output::{self, Ticker};
use crate::platform::firewall::{self, Clients, Firewall};
use crate::platform::host_firewall::{Edit, Opening, Port};
use crate::platform::{sbd, systemd};
use crate::sys::files;

const CHECKING: &str = "Checking all nodes. Nothing is changed yet.";

pub(crate) fn remove_node(context: &mut ClusterContext, node: &str, consent: Consent) -> Result<Health> {
    context.settle()?;
    let is_online = check_removable(context, node)?;
    if is_online && !context.is_paused(node) && standby::is_refused(context, node)? {
        return Ok(Health::Degraded);
    }
    output::say(CHECKING);
    let remaining: Vec<_> = own_members()?.into_keys().filter(|name| name != node).collect();
    let session = Session::of_cluster(
        context,
        &[&remaining[..], is_online.then(|| node.to_owned()).as_slice()].concat(),
    )?;
    let vips = Vips::of(context).ips();
    let facts = Ticker::during(|| session.facts(&Query::new(&remaining, vips.clone())))?;
    let removal = removal(context, &facts)?;
    let mut firewalls = Vec::new();
    for other in &facts {
        if let Some(clients) = other.allowed_clients.clone() {
            firewalls.push((
                other.node.clone(),
                Firewall {
                    port: removal.port,
                    nodes: node_addresses(&facts, &vips),
                    clients,
                },
            ));
        }
    }
    let mut notes = vec![format!(
        "{node} keeps the password hashes in its data directory, and a copy of the CIB: see docs/security.md."
    )];
    if !is_online {
        notes.push(format!(
            "{node} is offline. If it boots again, run there first: {LEAVE_BY_HAND}"
        ));
    } else if has_incomplete_data(context, &session, node)? {
        notes.push(format!(
            "The data of {node} is incomplete, so its database service stays blocked. After restoring the data, delete {} \
             there, and run `systemctl daemon-reload`.",
            systemd::placeholder::file(removal.packaging.unit())
        ));
    }
    notes.extend(backup_loss(context, node));
    notes.extend(upgrade::point_of_no_return(context, &context.overview()?, node));
    let database = Port::Tcp(removal.port);
    let mut addresses = removal.conf.addresses_of(node);
    if addresses.is_empty() {
        // An interrupted removal has taken the node out of corosync.conf already.
        addresses = names::lookup(node);
    }
    let is_for_client = |rule: &Opening| {
        rule.port == database
            && firewalls
                .iter()
                .any(|(_, firewall)| firewall.clients.contains(&Clients::From(rule.from)))
    };
    let is_for_node = |rule: &Opening| addresses.iter().any(|ip| IpNet::from(*ip) == rule.from);
    let closing = close_ports(&session, |on, rule| {
        on == node || is_for_node(rule) && !is_for_client(rule)
    })?;
    let steps = removal.one_node(node, is_online, &firewalls, closing);
    let done = format!("{node} was removed. Remaining nodes: {}.", remaining.join(", "));
    let intent = Intent::new(
        Subject::Membership(node),
        WorkKind::Remove,
        context.command_line(&["remove", node]),
    );
    let health = confirm_and_record(context, &session, steps, &notes, consent, &done, Some(intent))?;
    if health == Health::Fine && !consent.dry_run {
        files::remove(&journal::fence_file(context, node))?;
    }
    Ok(health)
}

/// What can no longer be restored without this node.
fn backup_loss(context: &ClusterContext, node: &str) -> Option<String> {
    let settings = backup_state::settings(&context.configuration, &context.resource.id).ok()??;
    let reports = backup_state::reports(&context.tools, &context.resource.id).unwrap_or_default();
    context
        .nodes()
        .iter()
        .any(|name| name == node)
        .then(|| backups::without_node(&settings, &reports, node))
}

/// Fails if the node cannot be removed. Returns whether it is online.
fn check_removable(context: &ClusterContext, node: &str) -> Result<bool> {
    let members = own_members()?;
    // After an interrupted command, the node may be in only one of the two lists.
    let mut nodes = context.configuration.nodes();
    nodes.extend(members.keys().cloned());
    nodes.sort();
    nodes.dedup();
    // For a moment, the vote of the removed node is still expected.
    let voters = members
        .keys()
        .filter(|name| *name != node && context.is_ready(name))
        .count();
    let status = context.status()?.node(node);
    let can_serve_again = status.is_some_and(|node| node.online) || context.resource.is_disabled();
    let is_unfinished = journal::interrupted_about(context, Subject::Membership(node))?.is_some();
    let problem = if !nodes.iter().any(|name| name == node) && !is_unfinished {
        format!("there is no node {node}; the nodes are {}", nodes.join(", "))
    } else if context.topology() == Topology::DualPrimary && context.nodes().iter().any(|name| name == node) {
        "a dual-primary cluster needs both database nodes: use `baton remove --all`".to_owned()
    } else if node == context.own_name {
        format!("run this command on a node that stays, not on {node}")
    } else if context.has_watchdogs() && (voters < sbd::MIN_NODES || voters * 2 <= nodes.len()) {
        "this cluster uses SBD, and too few nodes would remain for a majority: start or `baton add` another node first, or \
         use `baton remove --all`"
            .to_owned()
    } else if status.is_some_and(|node| node.unclean) {
        format!(
            "{node} is unreachable, and may still be running. Make sure that it is off, then: baton confirm-off {node}"
        )
    } else if context.primary().is_none()
        && can_serve_again
        && context.overview()?.epoch.is_some_and(|epoch| epoch.node == node)
    {
        format!(
            "{node} was the last primary, and may have the only copy of some commits. The cluster needs a primary first: see baton status"
        )
    } else {
        return Ok(status.is_some_and(|node| node.online));
    };
    Err(Error::State(problem))
}

pub(crate) fn remove_all(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    let members: Vec<_> = own_members()?.into_keys().collect();
    output::say(CHECKING);
    let session = Session::of_cluster(context, &members)?;
    let local = &session.local;
    if database_names(COMMAND_TIMEOUT).len() > 1 {
        let message = "this cluster runs several databases: first delete the others with crm or pcs";
        return Err(Error::State(message.to_owned()));
    }
    match context.primary() {
        Some(_) if context.is_primary(local) => {}
        Some(primary) => return Err(Error::State(format!("run this command on the primary, {primary}"))),
        None => return Err(Error::State("the cluster has no primary: baton status".to_owned())),
    }
    for node in &members {
        if has_incomplete_data(context, &session, node)? {
            let fix = format!("Run `baton rebuild {node}` or `baton remove {node}` first");
            context.recorder.say_error(&format!(
                "The data of {node} is incomplete. {fix}. Nothing was changed."
            ));
            return Ok(Health::Degraded);
        }
    }
    let overview = context.overview()?;
    let is_diverging = |member: &&Member| context.topology() == Topology::DualPrimary && member.has_stopped_applier();
    if let Some(member) = overview.members.iter().find(is_diverging) {
        let text = format!(
            "{} has stopped applying the writes of its peer, which would be lost. Follow `baton status` first. Nothing was changed.",
            member.node
        );
        context.recorder.say_error(&text);
        return Ok(Health::Degraded);
    }
    let addresses = [context.addresses(), readers::addresses(context)].concat();
    let mut notes = consequences(context, &addresses);
    let vips = vips_to_keep(context, &addresses, &mut notes);
    let facts = Ticker::during(|| session.facts(&Query::new(&members, Vec::new())))?;
    let removal = removal(context, &facts)?;
    let database = Port::Tcp(removal.port);
    let mut steps = removal.whole_cluster(&vips, context.has_watchdogs());
    if let Some(step) = close_ports(&session, |_, rule| rule.port != database)? {
        steps.push(step);
        notes.push(format!(
            "The firewall rules for {database} stay, because replication and clients still need them."
        ));
    }
    let intent = Intent::new(
        Subject::Cluster,
        WorkKind::Remove,
        context.command_line(&["remove", "--all"]),
    );
    confirm_and_record(
        context,
        &session,
        steps,
        &notes,
        consent,
        &format!("{local} now runs the database without a cluster."),
        Some(intent),
    )
}

/// What else changes when the whole cluster is removed.
fn consequences(context: &ClusterContext, addresses: &[Resource]) -> Vec<String> {
    let mut notes = vec!["There is no automatic failover afterwards.".to_owned()];
    if let Ok(Some(settings)) = backup_state::settings(&context.configuration, &context.resource.id) {
        notes.push(format!(
            "Backups and their shipping END. The files in {} are kept, for `baton restore --from`.",
            settings.directory.display()
        ));
    }
    for other in context.configuration.resources() {
        let is_vip = addresses.iter().any(|address| address.id == other.id);
        if other.id != context.resource.id && !is_vip && !other.agent.starts_with("stonith:") {
            notes.push(format!("The resource {} ({}) is stopped too.", other.id, other.agent));
        }
    }
    if Path::new(firewall::RULES).exists() {
        notes.push(format!(
            "{} keeps restricting the database port: see {}.",
            firewall::UNIT,
            firewall::RULES
        ));
    }
    notes
}

/// The virtual IPs that the primary needs on an interface afterwards.
fn vips_to_keep(context: &ClusterContext, addresses: &[Resource], notes: &mut Vec<String>) -> Vec<IpNet> {
    let local = &context.own_name;
    let mut vips = Vec::new();
    for vip in Vips::of(context).all() {
        if addresses.iter().any(|address| is_translated(address, vip.addr())) {
            notes.push(format!("The cloud keeps {} assigned to {local}.", vip.addr()));
        } else {
            notes.push(format!(
                "Add the virtual IP {vip} to the network configuration of {local}."
            ));
            vips.push(vip);
        }
    }
    vips
}

fn removal<'a>(context: &'a ClusterContext, facts: &'a [NodeFacts]) -> Result<Removal<'a>> {
    let database_nodes = context.nodes();
    let server = facts
        .iter()
        .find_map(|node| node.server.as_ref().filter(|_| database_nodes.contains(&node.node)));
    let server = server.ok_or_else(|| Error::State("no node has a database server installed".to_owned()))?;
    Ok(Removal {
        local: &context.own_name,
        resource: &context.resource.id,
        conf: corosync_conf()?,
        packaging: server.packaging(),
        port: server.port,
        database_nodes,
        facts,
    })
}

fn has_incomplete_data(context: &ClusterContext, session: &Session, node: &str) -> Result<bool> {
    Ok(context.nodes().iter().any(|name| name == node)
        && !session::query::<bool>(session.node(node)?, &Task::HasCompleteData)?)
}

/// Deletes the ufw and firewalld rules that setup has added, where they are obsolete on that node.
fn close_ports(session: &Session, is_obsolete: impl Fn(&str, &Opening) -> bool) -> Result<Option<Step>> {
    let mut changes = Vec::new();
    for node in &session.nodes {
        let mut rules: Vec<Opening> = session::query(node, &Task::AddedFirewallRules)?;
        rules.retain(|rule| is_obsolete(&node.name, rule));
        if !rules.is_empty() {
            changes.push((node.name.clone(), vec![Change::EditFirewall(Edit::Delete, rules)]));
        }
    }
    Ok(Step::on_each(
        "Delete the firewall rules from setup that are no longer needed",
        Phase::Removal,
        changes,
    ))
}
