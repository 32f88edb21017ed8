//! `baton add NODE`, `baton remove NODE`: a cluster that serves becomes larger or smaller, and goes on.

use std::path::{Path, PathBuf};

use nix::sys::signal::{SigSet, Signal};

use super::change::Change;
use super::files::{self, Member};
use super::node::Node;
use super::task::Task;
use super::{Options, PREPARE, cluster, fence_secrets, on_all, release, sbd, set_up, visit};
use crate::cluster::configuration::Resource;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::problems::Problem;
use crate::operations::standby;
use crate::output;
use crate::output::Consent;
use crate::sys;

#[derive(clap::Args)]
pub(crate) struct Addition {
    /// The machine, by the name that it has
    node: String,
    /// What switches it off, if no device of the cluster can, such as 'fence_ipmilan ip=192.0.2.13 pcmk_host_list=web3 ...'; may be repeated
    #[arg(long, value_name = "'AGENT NAME=VALUE ...'")]
    fence: Vec<String>,
    /// Read fence devices from a file of mode 0600, one per line; keeps passwords out of the process list and shell history
    #[arg(long, value_name = "FILE", value_parser = fence_secrets::absolute)]
    fence_file: Option<PathBuf>,
    /// DELETE the current data of the node instead of keeping it
    #[arg(long)]
    discard_old: bool,
    /// Only say what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    consent: Consent,
}

/// This node's corosync.conf; empty: there is none.
pub(super) fn corosync() -> Result<String> {
    let text = sys::files::read(Path::new(files::COROSYNC))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// The nodes of the cluster that `baton setup` made here; none: there is no such cluster.
///
/// # Errors
/// When somebody has added to it what these commands would lose.
pub(super) fn known() -> Result<Vec<Member>> {
    let text = corosync()?;
    if !files::is_own(&text) {
        return Ok(Vec::new());
    }
    if text.contains("ring1_addr:") {
        let text = "this command would drop the second link of the nodes (ring1_addr): change corosync.conf on all of them by hand, then clone-max";
        return Err(Error::State(text.to_owned()));
    }
    Ok(files::members(&text))
}

pub(super) fn required() -> Result<Vec<Member>> {
    let known = known()?;
    let why = "this cluster was not made by `baton setup`: change corosync.conf on all nodes, then clone-max";
    if known.is_empty() {
        Err(Error::State(why.to_owned()))
    } else {
        Ok(known)
    }
}

/// The same as `baton setup` with one node more.
pub(crate) fn add(context: &ClusterContext, addition: &Addition) -> Result<Health> {
    let servers = context.nodes();
    let (mut nodes, witness): (Vec<String>, Vec<String>) = required()?
        .into_iter()
        .map(|member| member.name)
        // It may be there since an interrupted command, or have voted only.
        .filter(|name| *name != addition.node)
        .partition(|name| servers.contains(name));
    nodes.push(addition.node.clone());
    let addresses = context.addresses();
    let parameter = |name: &str| addresses.first()?.parameters.get(name);
    let (Some(ip), Some(length)) = (parameter("ip"), parameter("cidr_netmask")) else {
        return Err(Error::State(
            "no address follows the primary: docs/operations.md".to_owned(),
        ));
    };
    if addition.fence.is_empty() && addition.fence_file.is_none() && !context.has_watchdogs() {
        let text = "No --fence: a device of this cluster must be able to switch it off. `baton doctor` tells.";
        output::say_wrapped("", text);
    }
    let options = Options {
        nodes,
        witness: witness.into_iter().next(),
        address: Some(format!("{ip}/{length}")),
        adopt: false,
        without_drill: true,
        fence: addition.fence.clone(),
        fence_file: addition.fence_file.clone(),
        without_fencing: false,
        sbd: false,
        client: Vec::new(),
        data_from: None,
        discard_old: addition.discard_old,
        dry_run: addition.dry_run,
        consent: Consent {
            yes: addition.consent.yes,
        },
    };
    set_up(&options, true)
}

/// `node`: none: all of them.
pub(crate) fn remove(context: &mut ClusterContext, node: Option<&str>, yes: bool) -> Result<Health> {
    let Some(node) = node else {
        return release::all(context, yes);
    };
    let mut members = required()?;
    // An interrupted command has left it in one place, and not in the other.
    let mut nodes = context.configuration.nodes();
    nodes.extend(members.iter().map(|member| member.name.clone()));
    nodes.sort();
    nodes.dedup();
    if !nodes.iter().any(|known| known == node) {
        let text = format!("there is no node {node}; there are: {}", nodes.join(", "));
        return Err(Error::State(text));
    }
    if node == context.own_name {
        return Err(Error::State(format!("type this on a node that stays, not on {node}")));
    }
    members.retain(|member| member.name != node);
    // For a moment, the vote of the one that leaves is still expected.
    let present = members.iter().filter(|member| context.is_ready(&member.name)).count();
    if context.has_watchdogs() && (present < sbd::LEAST_NODES || present * 2 <= nodes.len()) {
        let text = "watchdogs fence this cluster, and too few nodes would be left to have a majority: start or `baton add` \
                    another one first, or `baton remove --all`";
        return Err(Error::State(text.to_owned()));
    }
    let leaving = context.status()?.node(node);
    if leaving.is_some_and(|node| node.unclean) {
        let text = format!("{node} is lost, and may still run. First: baton confirm-off {node}");
        return Err(Error::State(text));
    }
    let is_there = leaving.is_some_and(|node| node.online);
    output::say_wrapped(
        "",
        &format!("{node} leaves the cluster. Its server is stopped, and its data stay where they are."),
    );
    if !is_there {
        output::say(&format!("{node} is off. If it ever boots again, type there first:"));
        output::say(&format!("    {}", files::FORGET_CLUSTER));
    }
    if !output::confirm("Go on?", yes)? {
        return Ok(Health::Degraded);
    }
    // Nothing is changed unless all of them can be told.
    let staying = reach(context, &members)?;
    let leaving = reach_named(context, is_there.then(|| node.to_owned()).as_slice())?;
    if is_there {
        match standby::stop(context, node)? {
            Health::Fine => {}
            other => return Ok(other),
        }
    }
    warn_of_incomplete_data(context, &leaving)?;
    // Half-way, the others would wait for it at their next boot.
    let _calm = Calm::begin()?;
    on_all(&leaving, |leaving| leaving.ask(&Task::Leave, PREPARE))?;
    forget(context, node, &members, &staying)?;
    let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
    output::say(&format!("{node} has left. The others: {}.", names.join(", ")));
    Ok(Health::Fine)
}

/// The database nodes among these on whose data no server may be started.
pub(super) fn with_incomplete_data(context: &ClusterContext, nodes: &[Node]) -> Result<Vec<String>> {
    let (servers, mut found) = (context.nodes(), Vec::new());
    for node in nodes {
        if servers.contains(&node.name) && !node.ask::<bool>(&Task::HasCompleteData, PREPARE)? {
            found.push(node.name.clone());
        }
    }
    Ok(found)
}

fn warn_of_incomplete_data(context: &ClusterContext, leaving: &[Node]) -> Result<()> {
    for node in with_incomplete_data(context, leaving)? {
        let text = format!(
            "The data of {node} is incomplete, so its database service stays blocked. After restoring the data, run there:"
        );
        output::say_wrapped("", &text);
        output::say("    rm -f /etc/systemd/system/{mariadb,mysql}.service.d/baton.conf; systemctl daemon-reload");
    }
    Ok(())
}

/// As long as this exists, neither Ctrl-C nor a lost terminal ends the command. After that they do.
pub(super) struct Calm(SigSet);

impl Calm {
    pub(super) fn begin() -> Result<Calm> {
        let signals = SigSet::from_iter([Signal::SIGINT, Signal::SIGHUP, Signal::SIGTERM]);
        let held = signals.thread_block();
        held.map_err(|errno| Error::os("holding signals back", errno))?;
        Ok(Calm(signals))
    }
}

impl Drop for Calm {
    fn drop(&mut self) {
        let _ = self.0.thread_unblock();
    }
}

pub(super) fn reach(context: &ClusterContext, members: &[Member]) -> Result<Vec<Node>> {
    let names: Vec<String> = members.iter().map(|member| member.name.clone()).collect();
    reach_named(context, &names)
}

fn reach_named(context: &ClusterContext, names: &[String]) -> Result<Vec<Node>> {
    visit::reach(names, &context.own_name).map_err(|troubles| {
        troubles.iter().for_each(Problem::print);
        Error::State("not all nodes are reached, and nothing was changed".to_owned())
    })
}

/// Has the nodes that stay forget one that has left.
pub(super) fn forget(context: &mut ClusterContext, left: &str, staying: &[Member], nodes: &[Node]) -> Result<()> {
    let corosync = files::corosync(&corosync()?, staying);
    on_all(nodes, |node| node.change(vec![Change::Members(corosync.clone())]))?;
    context.refresh()?;
    if context.configuration.nodes().iter().any(|node| node == left) {
        context.change("crm_node", &["--force", "--remove", left])?;
    }
    let only_for_it = |device: &Resource| {
        let options = device.parameters.iter();
        let hosts: Vec<&str> = options.flat_map(|(name, value)| files::hosts(name, value)).collect();
        !hosts.is_empty() && hosts.iter().all(|host| *host == left)
    };
    cluster::delete(context, only_for_it)?;
    let bans = format!("/cib/configuration/constraints/rsc_location[@node='{left}']");
    context.change("cibadmin", &["--delete-all", "--force", "--xpath", &bans])?;
    let names: Vec<String> = staying.iter().map(|member| member.name.clone()).collect();
    cluster::resize(context, &names)
}
