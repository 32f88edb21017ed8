//! The facts that a node reports about itself.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::cluster::corosync::{self};
use crate::cluster::corosync_conf;
use crate::context::{self, ClusterContext};
use crate::error::Result;
use crate::floating_ip;
use crate::mysql::admin::provision::{self, AdminLogin, Installed, Room, ServerSettings};
use crate::platform::firewall::{self, Clients};
use crate::platform::host_firewall::HostFirewall;
use crate::platform::network_config::{self, AT_BOOT, BY_KEEPALIVED, Place};
use crate::platform::packages::Packages;
use crate::platform::sbd::{self, Watchdog};
use crate::platform::{install, interfaces, package_manager, systemd};
use crate::recorder::Recorder;
use crate::setup::names::{lookup, own_name};
use crate::setup::spec::ban_id;
use crate::sys::{clock, files, process, resolve};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
const SSH_PORT: u16 = 22;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Query {
    pub(crate) nodes: Vec<String>,
    pub(crate) vips: Vec<IpAddr>,
    pub(crate) second_link: Option<IpNet>,
    pub(crate) fence_agents: Vec<String>,
    pub(crate) login: Option<AdminLogin>,
}

impl Query {
    pub(crate) fn new(nodes: &[String], vips: Vec<IpAddr>) -> Query {
        Query {
            nodes: nodes.to_vec(),
            vips,
            second_link: None,
            fence_agents: Vec::new(),
            login: None,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeFacts {
    /// The name under which the node was reached.
    #[serde(skip)]
    pub(crate) node: String,
    pub(crate) unix_millis: i64,
    /// How far its clock is from that of the node that runs the command.
    #[serde(skip)]
    pub(crate) clock_offset_ms: u64,
    pub(crate) server: Option<Installed>,
    /// Why the installed server cannot be used.
    pub(crate) server_error: Option<String>,
    /// This node's disk space at the path of the primary's data directory.
    #[serde(skip)]
    pub(crate) room: Room,
    pub(crate) memory_bytes: u64,
    pub(crate) packages: Packages,
    /// The binary that runs this command is the installed one.
    pub(crate) has_same_baton: bool,
    pub(crate) missing_fence_agents: Vec<String>,
    /// How this node resolves the node names.
    pub(crate) peers: BTreeMap<String, IpAddr>,
    /// The node names that it resolves only through DNS.
    pub(crate) peers_in_dns: Vec<String>,
    /// Its addresses in the families of the virtual IPs; all of them in a cluster without one.
    pub(crate) addresses: Vec<IpNet>,
    /// Its address in the network of the second link.
    pub(crate) second_address: Option<IpAddr>,
    /// The lines that configure a virtual IP at boot, and whether setup can remove each.
    pub(crate) static_vip: Vec<(IpAddr, Place, bool)>,
    /// keepalived manages a virtual IP, or would after a reboot.
    pub(crate) keepalived: bool,
    /// The active units that stop together with the database unit.
    pub(crate) dependents: Vec<String>,
    /// The administrator's commands in the database unit, such as `ExecStart`, each with its file.
    pub(crate) unit_commands: BTreeMap<String, String>,
    /// The clients in baton's firewall rules; none without such rules.
    pub(crate) allowed_clients: Option<Vec<Clients>>,
    pub(crate) host_firewall: Option<HostFirewall>,
    /// Why the host firewall's rules are unknown.
    pub(crate) firewall_error: Option<String>,
    pub(crate) connected_clients: Vec<IpAddr>,
    pub(crate) watchdog: Watchdog,
    pub(crate) foreign_cluster: Option<String>,
    /// The members in its corosync.conf, with their addresses in the order of the links; empty unless `baton setup` wrote it.
    pub(crate) members: BTreeMap<String, Vec<IpAddr>>,
    /// The nodes that its Pacemaker sees online; none if that does not run.
    pub(crate) online: Vec<String>,
    /// This node is a member of a cluster that runs baton's agent.
    pub(crate) in_cluster: bool,
    /// That cluster keeps the database off this node.
    pub(crate) is_banned: bool,
}

impl NodeFacts {
    pub(crate) fn has_address(&self, ip: IpAddr) -> bool {
        self.addresses.iter().any(|own| own.addr() == ip)
    }

    /// Whether its addresses of this family are known, and this one is not among them.
    pub(crate) fn has_lost(&self, ip: IpAddr) -> bool {
        let is_known = self.addresses.iter().any(|own| own.addr().is_ipv4() == ip.is_ipv4());
        is_known && !self.has_address(ip)
    }

    pub(crate) fn schemas(&self) -> &[String] {
        self.server.as_ref().map_or(&[], |server| &server.schemas)
    }

    pub(crate) fn settings(&self) -> Option<&ServerSettings> {
        self.server.as_ref()?.settings.as_ref()
    }

    pub(crate) fn server_is_running(&self) -> bool {
        self.server.as_ref().is_some_and(|server| server.running)
    }
}

pub(crate) fn gather(query: &Query) -> Result<NodeFacts> {
    let lookup = |name: &String| lookup(name).first().copied();
    let conf = corosync_conf()?;
    let mut facts = NodeFacts {
        memory_bytes: memory_bytes().unwrap_or(u64::MAX),
        packages: package_manager::query(),
        has_same_baton: install::is_installed()?,
        watchdog: sbd::watchdog(),
        foreign_cluster: conf.foreign_cluster().map(str::to_owned),
        ..NodeFacts::default()
    };
    for name in conf.node_ids().into_keys() {
        facts.members.insert(name.clone(), conf.addresses_of(&name));
    }
    // Removed packages leave a CIB behind, but no corosync.conf.
    if Path::new(corosync::FILE).exists()
        && let Some(cib) = context::with_databases(LOOKUP_TIMEOUT)
    {
        facts.in_cluster = true;
        facts.is_banned = cib
            .constraints()
            .iter()
            .any(|ban| ban.text("id") == ban_id(&own_name()));
    }
    let context = ClusterContext::find(&Recorder::unread(), None, LOOKUP_TIMEOUT);
    if let Ok(ClusterContext {
        cluster: Ok(status), ..
    }) = &context
    {
        let online = status.nodes.iter().filter(|node| node.online);
        facts.online = online.map(|node| node.name.clone()).collect();
    }
    let server = match context {
        Ok(context) if facts.in_cluster && !facts.is_banned => provision::look_at_member(&context.resource.parameters),
        _ => provision::look_at_standalone(query.login.as_ref()),
    };
    match server {
        Ok(server) => facts.server = server,
        Err(error) => facts.server_error = Some(error.to_string()),
    }
    for agent in &query.fence_agents {
        if agent != "fence_baton" && !Path::new("/usr/sbin").join(agent).exists() {
            facts.missing_fence_agents.push(agent.clone());
        }
    }
    for node in &query.nodes {
        facts.peers.extend(lookup(node).map(|ip| (node.clone(), ip)));
    }
    facts.peers_in_dns = facts
        .peers
        .keys()
        .filter(|peer| !resolve::is_listed(peer))
        .cloned()
        .collect::<Vec<_>>();
    let interface = floating_ip::default_interface(Ipv4Addr::UNSPECIFIED.into())?;
    match HostFirewall::of_this_node(interface.as_deref()) {
        Ok(firewall) => facts.host_firewall = firewall,
        Err(error) => facts.firewall_error = Some(error.to_string()),
    }
    gather_addresses(query, &mut facts)?;
    if let Some(server) = &facts.server {
        facts.dependents = systemd::active_dependents(server.packaging().unit())?;
        facts.unit_commands = systemd::custom_commands()?;
    }
    let rules = files::read(Path::new(firewall::RULES))?;
    facts.allowed_clients = rules.map(|rules| firewall::clients(&String::from_utf8_lossy(&rules)));
    if let Some(settings) = facts.settings() {
        facts.connected_clients = settings.sessions.keys().filter_map(lookup).collect();
    }
    facts.unix_millis = i64::try_from(clock::unix_millis()).unwrap_or_default();
    Ok(facts)
}

fn gather_addresses(query: &Query, facts: &mut NodeFacts) -> Result<()> {
    for family in [IpAddr::from(Ipv4Addr::UNSPECIFIED), Ipv6Addr::UNSPECIFIED.into()] {
        let is_in_family = |ip: &IpAddr| ip.is_ipv4() == family.is_ipv4();
        if query.vips.is_empty() || query.vips.iter().any(is_in_family) {
            // A kernel without IPv6 returns the addresses of all families.
            let own = floating_ip::present(family)?
                .into_iter()
                .filter(|(ip, _)| is_in_family(ip));
            facts
                .addresses
                .extend(own.flat_map(|(ip, prefix)| IpNet::new(ip, prefix)));
        }
    }
    if let Some(network) = query.second_link {
        let mut own = floating_ip::present(network.addr())?.into_iter().map(|(ip, _)| ip);
        facts.second_address = own.find(|ip| network.contains(ip) && !query.vips.contains(ip));
    }
    for &vip in &query.vips {
        for place in network_config::find(vip, AT_BOOT) {
            let is_removable = interfaces::edited(vip, &place.path).is_some();
            facts.static_vip.push((vip, place, is_removable));
        }
        facts.keepalived |= network_config::find(vip, BY_KEEPALIVED).next().is_some()
            && (systemd::is_enabled(systemd::KEEPALIVED) || process::named("keepalived").is_some());
    }
    Ok(())
}

fn memory_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let kib: u64 = text
        .strip_prefix("MemTotal:")?
        .split_whitespace()
        .next()?
        .parse()
        .ok()?;
    Some(kib * 1024)
}

/// Whether a server may be started on this node's data.
pub(crate) fn has_complete_data() -> Result<bool> {
    // After an interrupted removal, this node may no longer have a CIB.
    match ClusterContext::find(&Recorder::unread(), None, context::COMMAND_TIMEOUT) {
        Ok(context) => provision::has_complete_data(&context.resource.parameters),
        Err(_) => provision::has_complete_data(&provision::discover()?),
    }
}

/// Whether any host has this address. Nearly every host accepts or refuses a connection to the SSH port, and the kernel reports an
/// unused address as unreachable within 3 s. A timeout therefore means a host behind a firewall.
pub(crate) fn is_in_use(ip: IpAddr) -> bool {
    // The ARP cache keeps a former holder for up to a minute, which would cause a timeout too.
    let _ = floating_ip::forget_neighbour(ip);
    let seems_used = || match TcpStream::connect_timeout(&SocketAddr::new(ip, SSH_PORT), Duration::from_secs(4)) {
        Ok(_) => true,
        Err(error) => matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::TimedOut),
    };
    // The kernel reports a free address after 3 s. One late or lost report must not make it look used.
    seems_used() && seems_used()
}

#[cfg(test)]
mod tests {
    use nix::sched::{CloneFlags, unshare};

    use super::*;
    use crate::sys::command::Command;
    use crate::sys::deadline::Deadline;

    #[test]
    fn an_address_that_is_only_in_the_arp_cache_is_free() {
        // The namespace is that of this thread, and of the programs that it starts.
        let in_namespace = || {
            unshare(CloneFlags::CLONE_NEWNET).expect("namespaces: run this as root");
            let network = "ip link set lo up; ip link add eth0 up type veth peer name eth1; ip link set eth1 up
                ip address add 192.0.2.1/24 dev eth0; ip address add 2001:db8::1/64 dev eth0 nodad
                for vip in 192.0.2.100 2001:db8::100; do
                    ip neighbour add $vip lladdr 02:00:00:00:00:02 dev eth0 nud reachable
                done";
            let shell = Command::new("sh").args(["-ec", network]);
            shell.output(Deadline::after(Duration::from_secs(60))).unwrap();
            ["192.0.2.100", "2001:db8::100", "192.0.2.1"].map(|ip| is_in_use(ip.parse().unwrap()))
        };
        assert_eq!(std::thread::spawn(in_namespace).join().unwrap(), [false, false, true]);
    }
}
