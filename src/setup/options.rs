//! The arguments of `baton setup` and `baton add`, and the cluster that they specify.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use ipnet::IpNet;

use super::adoption::{adoptable_resource, kept_parameters};
use super::cloud::options::CloudOptions;
use super::cloud::spec::CloudSpec;
use super::connectivity::Connectivity;
use super::monitoring::{self, MonitoringOptions};
use super::names::Names;
use super::spec::{ClusterSpec, Mode, Monitoring, Sbd};
use super::timing::Timing;
use super::vips::Vips;
use crate::cluster::configuration::Resource;
use crate::cluster::corosync_conf;
use crate::cluster::key::state_directory;
use crate::cluster::shell::Shell;
use crate::cluster::topology::Topology;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{Error, Result};
use crate::fence_device::{self, FenceDevice};
use crate::ocf::env::is_true;
use crate::operations::consent::Consent;
use crate::operations::journal::{self, CommandJournal, Intent, Subject, WorkKind};
use crate::platform::{firewall, sbd};
use crate::recorder::Recorder;
use crate::sys::files;

#[derive(clap::Args)]
pub(crate) struct SetupOptions {
    /// The database servers, including this one, by host name or IP address
    #[arg(required_unless_present = "adopt", value_name = "NODE")]
    nodes: Vec<String>,
    /// The virtual IP that applications connect to, with its prefix length unless --provider is given; it follows the primary
    #[arg(long, value_name = "IP/PREFIX")]
    address: Option<String>,
    /// A second virtual IP for read traffic; it runs on a healthy replica, or on the primary if there is none
    #[arg(long, value_name = "IP/PREFIX", conflicts_with = "adopt")]
    reader_address: Option<String>,
    /// Use no virtual IP: applications find the primary through a proxy or a DNS name
    #[arg(long, conflicts_with_all = ["address", "reader_address", "adopt"])]
    without_address: bool,
    /// An extra node that votes for quorum but runs no database
    #[arg(long, value_name = "NODE")]
    witness: Option<String>,
    /// Make both of two servers writable (master-master); a single primary is safer, see docs/dual-primary.md
    #[arg(long, conflicts_with_all = ["adopt", "reader_address"])]
    dual_primary: bool,
    /// Replace ocf:heartbeat:mysql or ocf:heartbeat:mariadb in this node's running cluster
    #[arg(long, conflicts_with_all = ["nodes", "witness", "address", "data_from", "sbd", "second_link"])]
    pub(super) adopt: bool,
    /// Fence with watchdogs (diskless SBD), alone or as the fallback for fence devices; needs at least three nodes
    #[arg(long, conflicts_with = "without_fencing")]
    sbd: bool,
    /// Use no fence device: after a node is lost, failover waits for `baton confirm-off`
    #[arg(long, conflicts_with_all = ["fence", "fence_file"])]
    pub(super) without_fencing: bool,
    /// A host that answers ping: a node that cannot reach it gives up the primary role, and loses a fencing race. Default: the gateway; a running cluster keeps its setting
    #[arg(long, value_name = "IP|gateway|off", conflicts_with = "adopt")]
    connectivity_check: Option<Connectivity>,
    /// An address or network that may connect to the database, or "all"; repeatable. Default: whoever can connect today; with --provider, only from private networks
    #[arg(long, value_name = "IP[/PREFIX]")]
    client: Vec<String>,
    /// Skip the final drill, which tests fencing and a switchover
    #[arg(long)]
    pub(super) without_drill: bool,
    /// The initial primary, if several nodes have data
    #[arg(long, value_name = "NODE")]
    data_from: Option<String>,
    /// How quickly a new cluster declares a server or a node failed; for a running cluster, use `baton timing`
    #[arg(long, value_name = "PROFILE", default_value = "production")]
    timing: Timing,
    /// An option file with a database administrator's user and password under [client]. Default: the client's login for root
    #[arg(long, value_name = "FILE", value_parser = |path: &str| std::path::absolute(path))]
    pub(super) defaults_file: Option<PathBuf>,
    #[command(flatten)]
    cloud: CloudOptions,
    #[command(flatten)]
    monitoring: MonitoringOptions,
    #[command(flatten)]
    pub(super) common: CommonOptions,
}

#[derive(clap::Args)]
pub(crate) struct AddOptions {
    /// The new node, by host name or IP address; or the new address of a member
    pub(super) node: String,
    #[command(flatten)]
    pub(super) common: CommonOptions,
}

#[derive(clap::Args)]
pub(super) struct CommonOptions {
    /// A fence device, such as 'fence_ipmilan ip=192.0.2.11 pcmk_host_list=web1 ...'; repeatable
    #[arg(long, value_name = "'AGENT NAME=VALUE ...'")]
    fence: Vec<String>,
    /// Read fence devices from a file of mode 0600, one per line; keeps passwords out of the process list and shell history
    #[arg(long, value_name = "FILE", value_parser = |path: &str| std::path::absolute(path))]
    fence_file: Option<PathBuf>,
    /// A second network for Corosync, in which every node has an address
    #[arg(long, value_name = "NETWORK/PREFIX")]
    second_link: Option<IpNet>,
    /// DELETE the current data of every node that gets a copy, instead of keeping it
    #[arg(long)]
    discard_old: bool,
    #[command(flatten)]
    pub(super) consent: Consent,
    /// Where the command was typed.
    #[arg(skip = std::env::current_dir().unwrap_or_default())]
    pub(super) directory: PathBuf,
}

impl SetupOptions {
    /// `cluster`: the cluster that runs baton's agent on this node, if any.
    pub(super) fn spec(&self, cluster: Option<&ClusterContext>, names: &Names) -> Result<ClusterSpec> {
        let mut spec = match (self.adopt, cluster) {
            (true, None) => {
                let context = ClusterContext::around(&Recorder::unread(), COMMAND_TIMEOUT, adoptable_resource)?;
                let resource = Box::new(context.resource.clone());
                let kept = kept_parameters(&context);
                self.adoption(&context, names, |_| Mode::Adopt { resource, kept })?
            }
            (true, Some(context)) => self.adoption(context, names, |primary| Mode::FinishAdoption { primary })?,
            (false, _) => self.listed_nodes(cluster, names)?,
        };
        for text in &self.client {
            let expected = "an IP address, a network such as 192.0.2.0/24, or all";
            let networks = if text == "all" {
                vec!["0.0.0.0/0", "::/0"]
            } else {
                vec![text.as_str()]
            };
            for network in networks {
                let network = firewall::parse_network(network);
                spec.clients
                    .push(network.ok_or_else(|| Error::parameter("--client", text, expected))?);
            }
        }
        spec.monitoring = self.monitoring.monitoring()?;
        spec.timing = match cluster {
            Some(context) if context.has_watchdogs() => Timing::of_watchdogs(context),
            _ => self.timing,
        };
        Ok(spec)
    }

    fn listed_nodes(&self, cluster: Option<&ClusterContext>, names: &Names) -> Result<ClusterSpec> {
        if self.address.is_none() && !self.without_address {
            let message = "no virtual IP is given: add --address IP/PREFIX, or --without-address if the network cannot move an \
                           address between nodes (see docs/load-balancing.md)";
            return Err(Error::State(message.to_owned()));
        }
        if let [only] = &self.nodes[..] {
            return Err(Error::parameter("NODE", only, "at least two database servers"));
        }
        let (mode, vips) = match cluster.and_then(|context| Some((context, context.primary()?))) {
            None => (Mode::Create, Vips::default()),
            Some((context, primary)) => (Mode::Reconfigure { primary }, Vips::of(context)),
        };
        let [address, reader] =
            [&self.address, &self.reader_address].map(|vip| self.cloud.vip(vip.as_deref(), cluster));
        let vips = vips.request(address.as_deref(), reader.as_deref())?;
        let mut spec = self
            .common
            .spec(mode, self.nodes.clone(), self.witness.clone(), vips, names)?;
        spec.data_from = self.data_from.as_ref().map(|node| names.host_name(node));
        spec.node_ids = corosync_conf()?.node_ids();
        if self.dual_primary {
            spec.topology = Topology::DualPrimary;
        }
        check_topology(&spec, cluster)?;
        if cluster.is_some_and(ClusterContext::has_watchdogs) {
            spec.sbd = Sbd::AlreadyEnabled;
        } else if self.sbd && spec.nodes.len() < sbd::MIN_NODES {
            let message = "--sbd needs at least three nodes, so that a majority remains: add --witness NODE";
            return Err(Error::State(message.to_owned()));
        } else if self.sbd {
            spec.sbd = Sbd::Enable;
        }
        spec.cloud = self.cloud.spec(&spec, cluster, !self.without_fencing)?;
        spec.connectivity = self.connectivity(&spec, cluster)?;
        Ok(spec)
    }

    fn connectivity(&self, spec: &ClusterSpec, cluster: Option<&ClusterContext>) -> Result<Connectivity> {
        let resources = cluster.map_or_else(Vec::new, |context| context.configuration.resources());
        let is_manual = resources.iter().any(|resource| FenceDevice::of(resource).is_manual());
        let is_new = matches!(spec.mode, Mode::Create) || is_manual && spec.fences_automatically();
        // An isolated node cannot reach a cloud's API either.
        let has_default = is_new && spec.cloud.fencing.is_none();
        match &self.connectivity_check {
            Some(Connectivity::Address(ip)) if spec.vips.ips().contains(ip) => Err(Error::parameter(
                "--connectivity-check",
                &ip.to_string(),
                "a host outside the cluster, not a virtual IP",
            )),
            Some(given) => Ok(given.clone()),
            None if has_default => Ok(Connectivity::Automatic),
            None => Ok(Connectivity::Unchanged),
        }
    }

    fn adoption(
        &self,
        context: &ClusterContext,
        names: &Names,
        mode: impl FnOnce(String) -> Mode,
    ) -> Result<ClusterSpec> {
        let Resource { id, top, .. } = &context.resource;
        let refuse = |why: String| Err(Error::State(format!("{why}. Nothing was changed")));
        let Some(primary) = context.primary() else {
            return refuse(format!(
                "{id} is not promoted on any node: {}",
                Shell::of_this_node().start(top)
            ));
        };
        let nodes = context.nodes();
        nodes.iter().try_for_each(|node| context.require_service(node))?;
        if !context.addresses_are_on(&primary) {
            return refuse(format!(
                "a virtual IP of {top} is not running on {primary}: crm_mon --one-shot --inactive"
            ));
        }
        let mut spec = self
            .common
            .spec(mode(primary.clone()), nodes.clone(), None, Vips::of(context), names)?;
        spec.node_ids = nodes.into_iter().zip(1..).collect();
        spec.data_from = Some(primary);
        let switches = ["stonith-enabled", "fencing-enabled"].map(|name| context.configuration.option(name));
        spec.has_fencing = switches.into_iter().flatten().all(is_true);
        Ok(spec)
    }
}

impl AddOptions {
    /// Records the command. `--fence` may have passwords, so the continuation reads those devices from a private file.
    pub(super) fn begin_journal(&self, context: &ClusterContext, node: &str) -> Result<CommandJournal> {
        let common = &self.common;
        let mut fence_file = common.fence_file.clone();
        if !common.fence.is_empty() {
            let mut lines: Vec<_> = common.fence.iter().map(|device| device.replace('\n', " ")).collect();
            if let Some(path) = &common.fence_file {
                lines.push(files::read_secret("--fence-file", path)?);
            }
            let path = fence_file.insert(journal::fence_file(context, node));
            files::private_directory(&state_directory(&context.resource.id))?;
            files::replace(path, lines.join("\n").as_bytes())?;
        }
        let fence_file = fence_file.map(|path| path.display().to_string());
        let second_link = common.second_link.map(|network| network.to_string());
        let mut arguments = vec!["add", &self.node];
        arguments.extend(fence_file.iter().flat_map(|path| ["--fence-file", path]));
        arguments.extend(second_link.iter().flat_map(|network| ["--second-link", network]));
        arguments.extend(common.discard_old.then_some("--discard-old"));
        let intent = Intent::new(
            Subject::Membership(node),
            WorkKind::Add,
            context.command_line(&arguments),
        );
        Ok(CommandJournal::begin(context, intent))
    }

    /// `known_as`: the name that the node reports for itself, if it could be reached.
    pub(super) fn spec(&self, context: &ClusterContext, names: &Names, known_as: Option<&str>) -> Result<ClusterSpec> {
        if context.topology() == Topology::DualPrimary {
            return Err(Error::State(
                "a dual-primary cluster has exactly two database nodes. For a node's new address, rerun `baton setup` with it"
                    .to_owned(),
            ));
        }
        let no_primary = || Error::State("the cluster has no primary to copy from: baton status".to_owned());
        let primary = context.primary().ok_or_else(no_primary)?;
        let node = names.host_name(&self.node);
        let node_ids = own_members()?;
        let database_nodes = context.nodes();
        // The node may be listed already: as the witness, or after an interrupted run.
        let name = known_as.unwrap_or(&node);
        let others = node_ids.keys().filter(|other| *other != name).cloned();
        let (mut nodes, mut witness): (Vec<_>, Vec<_>) = others.partition(|name| database_nodes.contains(name));
        nodes.push(node.clone());
        let mode = Mode::Add { primary, node };
        let mut spec = self.common.spec(mode, nodes, witness.pop(), Vips::of(context), names)?;
        spec.node_ids = node_ids;
        spec.monitoring = monitoring::current()?;
        if context.has_watchdogs() {
            spec.sbd = Sbd::AlreadyEnabled;
            spec.timing = Timing::of_watchdogs(context);
        }
        spec.cloud = CloudOptions::default().spec(&spec, Some(context), true)?;
        Ok(spec)
    }
}

impl CommonOptions {
    fn spec(
        &self,
        mode: Mode,
        mut nodes: Vec<String>,
        witness: Option<String>,
        vips: Vips,
        names: &Names,
    ) -> Result<ClusterSpec> {
        nodes.extend(witness.clone());
        let nodes: Vec<_> = nodes.iter().map(|node| names.host_name(node)).collect();
        for (at, name) in nodes.iter().enumerate() {
            // Names end up in XPath expressions and IDs.
            let is_plain = name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
            if !is_plain && name.parse::<IpAddr>().is_err() || name.starts_with('-') || name.is_empty() {
                return Err(Error::parameter("NODE", name, "a host name or an IP address"));
            }
            if nodes[..at].contains(name) {
                return Err(Error::parameter("NODE", name, "each node once"));
            }
        }
        let mut devices = self
            .fence
            .iter()
            .map(|text| FenceDevice::parse(text))
            .collect::<Result<Vec<_>>>()?;
        if let Some(path) = &self.fence_file {
            devices.extend(fence_device::read_file(path)?);
        }
        devices
            .iter_mut()
            .for_each(|device| device.rename_nodes(|node| names.host_name(node)));
        Ok(ClusterSpec {
            has_fencing: mode.primary().is_some(),
            mode,
            nodes,
            topology: Topology::SinglePrimary,
            witness: witness.map(|node| names.host_name(&node)),
            node_ids: BTreeMap::new(),
            addresses: names.addresses.clone(),
            vips,
            cloud: CloudSpec::default(),
            second_link: self.second_link.map(|network| network.trunc()),
            timing: Timing::Production,
            data_from: None,
            clients: Vec::new(),
            devices,
            sbd: Sbd::Off,
            connectivity: Connectivity::Unchanged,
            discard_old: self.discard_old,
            monitoring: Monitoring::default(),
        })
    }
}

fn check_topology(spec: &ClusterSpec, cluster: Option<&ClusterContext>) -> Result<()> {
    let problem = match (spec.topology, cluster.map(ClusterContext::topology)) {
        (Topology::DualPrimary, Some(Topology::Standalone | Topology::SinglePrimary)) => {
            "this cluster has a single primary: to change that, run `baton remove --all` first"
        }
        (Topology::SinglePrimary, Some(Topology::DualPrimary)) => {
            "this cluster has two primaries: add --dual-primary, or run `baton remove --all` first"
        }
        (Topology::DualPrimary, _) if spec.database_nodes().len() != 2 => {
            "--dual-primary needs exactly two servers; a third node can be a --witness"
        }
        _ => return Ok(()),
    };
    Err(Error::State(problem.to_owned()))
}

/// If any fence device is given, every node needs one; with `baton add`, only a new node; with watchdogs, none.
pub(super) fn require_devices(spec: &ClusterSpec) -> Result<()> {
    if spec.uses_sbd() {
        return spec
            .devices
            .iter()
            .try_for_each(|device| device.check_beside_sbd(&spec.nodes));
    }
    for node in &spec.nodes {
        // Cloud fencing covers every node that has no other device.
        let is_covered = matches!(spec.mode, Mode::Add { .. }) && spec.is_member(node) || spec.cloud.fencing.is_some();
        if !is_covered && !spec.devices.is_empty() && !spec.devices.iter().any(|device| device.fences(node)) {
            let fix = format!("add --fence 'AGENT NAME=VALUE ... pcmk_host_list={node}'");
            return Err(Error::State(format!("no fence device is given for {node}: {fix}")));
        }
    }
    Ok(())
}

/// The node IDs of the cluster that `baton setup` created on this node.
pub(super) fn own_members() -> Result<BTreeMap<String, usize>> {
    let ids = corosync_conf()?.node_ids();
    if ids.is_empty() {
        let message = "this cluster was not created by `baton setup`: edit corosync.conf on all nodes, then set clone-max \
                       (see docs/maintenance.md)";
        return Err(Error::State(message.to_owned()));
    }
    Ok(ids)
}
