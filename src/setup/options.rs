//! What somebody types.

use std::path::PathBuf;

use super::files::Device;
use super::network::Network;
use super::plan::Wanted;
use super::{fence_secrets, members, sbd};
use crate::error::{Error, Result};
use crate::output::Consent;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The machines, by the names that they have
    #[arg(required_unless_present = "adopt", value_name = "NODE")]
    pub(super) nodes: Vec<String>,
    /// A machine without a database that only votes: with two others, either may fail, and nobody waits for the other one
    #[arg(long, value_name = "NODE")]
    pub(super) witness: Option<String>,
    /// The address that applications use: it goes where the primary is
    #[arg(long, value_name = "IP/LENGTH", required_unless_present = "adopt")]
    pub(super) address: Option<String>,
    /// Take over this node's cluster, which has ocf:heartbeat:mysql or mariadb
    #[arg(long, conflicts_with_all = ["nodes", "witness", "address", "data_from", "sbd"])]
    pub(super) adopt: bool,
    /// What switches a lost machine off, such as 'fence_ipmilan ip=192.0.2.11 pcmk_host_list=web1 ...'; may be repeated
    #[arg(long, value_name = "'AGENT NAME=VALUE ...'")]
    pub(super) fence: Vec<String>,
    /// Read fence devices from a file of mode 0600, one per line; keeps passwords out of the process list and shell history
    #[arg(long, value_name = "FILE", value_parser = fence_secrets::absolute, conflicts_with_all = ["sbd", "without_fencing"])]
    pub(super) fence_file: Option<PathBuf>,
    /// In place of a device, with three machines or more: one that loses the others is reset by its own watchdog (diskless SBD)
    #[arg(long, conflicts_with_all = ["fence", "without_fencing"])]
    pub(super) sbd: bool,
    /// Without either: after the loss of a machine, the cluster waits for a person
    #[arg(long, conflicts_with = "fence")]
    pub(super) without_fencing: bool,
    /// Who reaches the database besides the nodes, or "all"; may be repeated. By default whoever can today
    #[arg(long, value_name = "IP[/LENGTH]")]
    pub(super) client: Vec<String>,
    /// Do not switch a replica off, and the primary over and back, at the end
    #[arg(long)]
    pub(super) without_drill: bool,
    /// The node whose data stay, where several have some
    #[arg(long, value_name = "NODE")]
    pub(super) data_from: Option<String>,
    /// DELETE the current data of every node that gets a copy, instead of keeping it
    #[arg(long)]
    pub(super) discard_old: bool,
    /// Only print the files and commands
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) consent: Consent,
}

pub(super) fn wanted(options: &Options) -> Result<Wanted> {
    let typed = options.address.as_deref().unwrap_or_default();
    let network = Network::parse(typed).filter(|network| typed.contains('/') && network.length > 0);
    let Network { address, length } = network.ok_or_else(|| {
        Error::parameter(
            "--address",
            typed,
            "an address with its network's length: 192.0.2.100/24",
        )
    })?;
    let is_wrong = |name: &&String| {
        let plain = name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
        !plain || name.starts_with('-') || name.is_empty()
    };
    let nodes = [&options.nodes[..], options.witness.as_slice()].concat();
    if let Some(name) = nodes.iter().chain(&options.data_from).find(is_wrong) {
        return Err(Error::parameter("NODE", name, "the name of a machine"));
    }
    let twice = |name: &&String| nodes.iter().filter(|other| other == name).count() > 1;
    if let Some(name) = nodes.iter().find(twice) {
        return Err(Error::parameter("NODE", name, "each machine once"));
    }
    if let [only] = &options.nodes[..] {
        return Err(Error::parameter("NODE", only, "at least two servers"));
    }
    if options.sbd && nodes.len() < sbd::LEAST_NODES {
        let text = "--sbd needs a majority, which two machines that lose each other do not have: add --witness NODE";
        return Err(Error::State(text.to_owned()));
    }
    Ok(Wanted {
        sbd: options.sbd,
        discard_old: false,
        clients: Vec::new(),
        nodes,
        witness: options.witness.clone(),
        address,
        prefix: length,
        data_from: options.data_from.clone(),
        known: members::known()?,
        adopts: false,
    })
}

/// `adds`: the nodes that the cluster has have theirs.
pub(super) fn devices(options: &Options, wanted: &Wanted, adds: bool) -> Result<Vec<Device>> {
    let devices = options.fence.iter().map(|text| Device::parse(text));
    let mut devices: Vec<Device> = devices.collect::<Result<_>>()?;
    if let Some(path) = &options.fence_file {
        devices.extend(fence_secrets::read(path)?);
    }
    let is_fenced = |node: &String| {
        let has_one = adds && wanted.knows(node);
        devices.is_empty() || has_one || devices.iter().any(|device| device.is_for(node))
    };
    if let Some(node) = wanted.nodes.iter().find(|node| !is_fenced(node)) {
        return Err(Error::State(format!(
            "no device switches {node} off: one more --fence 'AGENT NAME=VALUE ... pcmk_host_list={node}'"
        )));
    }
    Ok(devices)
}

pub(super) fn clients(options: &Options) -> Result<Vec<Network>> {
    if options.client.iter().any(|typed| typed == "all") {
        return Ok(Network::ALL.to_vec());
    }
    let wrong = |typed: &str| Error::parameter("--client", typed, "an address, a network such as 192.0.2.0/24, or all");
    let typed = options.client.iter();
    typed
        .map(|typed| Network::parse(typed).ok_or_else(|| wrong(typed)))
        .collect()
}
