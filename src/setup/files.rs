//! The files that a cluster needs, as texts. Pacemaker's configuration is made from the examples, so that there is one of each.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};

pub(super) const COROSYNC: &str = "/etc/corosync/corosync.conf";
pub(super) const PASSWORD: &str = "/etc/baton/replication.password";
const TWO: &str = include_str!("../../crm-examples/two-nodes.crm");
const MORE: &str = include_str!("../../crm-examples/three-nodes.crm");
/// What a fencing device for several nodes is called.
pub(super) const SHARED: &str = "fence";
/// What the examples call the resource of the address.
pub(super) const ADDRESS: &str = "db-ip";
/// The name of a cluster that this command made, and of the one that Debian's package makes of a machine alone.
pub(super) const OWN_CLUSTER: &str = "baton";
const ALONE: &str = "debian";
/// Ends the cluster on a machine by hand.
pub(super) const FORGET_CLUSTER: &str = concat!(
    "systemctl disable --now pacemaker corosync && ",
    "rm -f /etc/corosync/corosync.conf /var/lib/pacemaker/cib/* /var/lib/baton/db/record.json"
);

/// The account with which the replicas log in, by a name that nobody else uses: a server may have a `replica` already, whose host
/// wins over ours, or whose password others need.
const ACCOUNT: &str = "baton_replica";

/// The resource of the database before there is a cluster: only the parameters that the examples give it.
pub(super) fn database() -> Resource {
    let parameters = [("replication_user", ACCOUNT), ("replication_password_file", PASSWORD)];
    Resource {
        id: "db".to_owned(),
        top: "db-clone".to_owned(),
        parameters: BTreeMap::from(parameters.map(|(name, value)| (name.to_owned(), value.to_owned()))),
        ..Resource::default()
    }
}

/// A node of the cluster. Its number stays the same as long as it belongs to it: Pacemaker and the servers know it by that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) number: usize,
    pub(super) name: String,
    /// Where the others reach it.
    pub(super) address: IpAddr,
}

/// The nodes in a corosync.conf that this command wrote.
pub(super) fn members(corosync: &str) -> Vec<Member> {
    let blocks = corosync.split("node {").skip(1);
    let member = |block: &str| {
        let value = |name: &str| {
            block
                .lines()
                .find_map(|line| line.trim().strip_prefix(name))
                .map(str::trim)
        };
        Some(Member {
            number: value("nodeid:")?.parse().ok()?,
            name: value("name:")?.to_owned(),
            address: value("ring0_addr:")?.parse().ok()?,
        })
    };
    blocks.filter_map(member).collect()
}

/// Whether this command wrote that corosync.conf.
pub(super) fn is_own(corosync: &str) -> bool {
    corosync
        .lines()
        .any(|line| line.trim() == format!("cluster_name: {OWN_CLUSTER}"))
}

/// The name of the cluster that a corosync.conf describes, if somebody else made it.
pub(super) fn foreign_cluster(corosync: &str) -> Option<&str> {
    let values = |name: &'static str| corosync.lines().filter_map(move |line| line.trim().strip_prefix(name));
    let name = values("cluster_name:").next().unwrap_or_default().trim();
    let is_real = values("ring0_addr:").count() > 1 || !["", ALONE].contains(&name);
    (is_real && name != OWN_CLUSTER).then_some(name)
}

/// corosync.conf for these members. `before`: what is there; what somebody changed in it stays.
pub(super) fn corosync(before: &str, members: &[Member]) -> String {
    let new = new_corosync();
    let before = if is_own(before) { before } else { &new };
    let rest = before.split("nodelist {").next().unwrap_or_default();
    let mut text = String::new();
    for line in rest.lines().filter(|line| !line.contains("two_node:")) {
        text += &format!("{line}\n");
        // Two nodes cannot outvote each other: one may go on alone once both have been seen.
        if line.contains("corosync_votequorum") && members.len() == 2 {
            text += "    two_node: 1\n";
        }
    }
    let node = |Member { number, name, address }: &Member| {
        format!("    node {{\n        nodeid: {number}\n        name: {name}\n        ring0_addr: {address}\n    }}\n")
    };
    let nodes: String = members.iter().map(node).collect();
    format!("{text}nodelist {{\n{nodes}}}\n")
}

/// With a token of 1 s, a node that is lost is declared so after 2.2 s.
fn new_corosync() -> String {
    format!(
        "# Written by `baton setup`, which looks after the list of nodes at the end.\ntotem {{\n    version: 2\n    \
         cluster_name: {OWN_CLUSTER}\n    transport: knet\n    crypto_cipher: aes256\n    crypto_hash: sha256\n    \
         token: 1000\n    token_coefficient: 0\n}}\nquorum {{\n    provider: corosync_votequorum\n}}\nlogging {{\n    \
         to_syslog: no\n    to_logfile: yes\n    logfile: /var/log/corosync/corosync.log\n    timestamp: hires\n}}\n"
    )
}

/// The options that say which nodes a fencing device switches off: by a list, by a list with its own names for them, or it is asked.
const NODES: [&str; 3] = ["pcmk_host_list", "pcmk_host_map", "pcmk_host_check"];

/// The nodes that this option of a fencing device names: `n1 n2` or `n1:PLUG;n2:PLUG`.
pub(super) fn hosts<'a>(option: &str, value: &'a str) -> impl Iterator<Item = &'a str> {
    let names_some = ["pcmk_host_list", "pcmk_host_map"].contains(&option);
    let entries = value.split([' ', ',', ';']).filter(move |_| names_some);
    entries.filter_map(|entry| entry.split(':').next().filter(|host| !host.is_empty()))
}

/// A fencing device: an agent, and its options as they are typed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Device {
    pub(super) agent: String,
    pub(super) options: Vec<(String, String)>,
}

impl Device {
    /// Reads `AGENT NAME=VALUE ...`.
    ///
    /// # Errors
    /// When it is something else, has what crmsh would not take as it is, or does not say which nodes it switches off: Pacemaker
    /// would take one node's management board for that of every other.
    pub(super) fn parse(text: &str) -> Result<Device> {
        // The text may contain a password, so errors never repeat it.
        let wrong = |why: &str| Error::State(format!("the fence device is not valid: {why}"));
        let is_word = |word: &str| {
            word.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
        };
        let mut words = text.split_whitespace();
        let agent = words
            .next()
            .filter(|agent| agent.starts_with("fence_") && is_word(agent));
        let agent = agent.ok_or_else(|| wrong("it begins with an agent, such as fence_baton or fence_ipmilan"))?;
        let mut options = Vec::new();
        for (word, number) in words.zip(1..) {
            let option = word
                .split_once('=')
                .filter(|(name, _)| is_word(name) && !name.is_empty());
            let (name, value) =
                option.ok_or_else(|| wrong(&format!("option {number} of {agent} is not NAME=VALUE")))?;
            if value.contains(['"', '\'', '\\', '$']) {
                return Err(wrong(&format!(
                    "the value of {name} contains a quote, a backslash or $. For a password, use password_script=PROGRAM"
                )));
            }
            options.push((name.to_owned(), value.to_owned()));
        }
        if !options.iter().any(|(name, _)| NODES.contains(&name.as_str())) {
            return Err(wrong("which nodes does it switch off? Add pcmk_host_list=NODE"));
        }
        Ok(Device {
            agent: agent.to_owned(),
            options,
        })
    }

    /// Whether it is meant for this node, as far as that can be known.
    pub(super) fn is_for(&self, node: &str) -> bool {
        let mut options = self.options.iter();
        options.any(|(name, value)| name == "pcmk_host_check" || hosts(name, value).any(|host| host == node))
    }

    fn only_node(&self) -> Option<&str> {
        let options = self.options.iter();
        let mut hosts = options.flat_map(|(name, value)| hosts(name, value));
        let first = hosts.next()?;
        hosts.all(|host| host == first).then_some(first)
    }

    /// Where a person switches nodes off.
    pub(super) fn person(nodes: &[String]) -> Device {
        Device {
            agent: "fence_baton".to_owned(),
            options: vec![
                ("backend".to_owned(), "manual".to_owned()),
                ("pcmk_host_list".to_owned(), nodes.join(" ")),
            ],
        }
    }

    fn resource(&self, id: &str) -> String {
        let options = self.options.iter().map(|(name, value)| format!(" {name}=\"{value}\""));
        let options: String = options.collect();
        format!(
            "primitive {id} stonith:{} params{options} op monitor interval=60s timeout=20s",
            self.agent
        )
    }
}

/// The devices for crmsh, a line each. One for a single node is named after that: so another one takes its place, and no other's.
/// `shared`: what one for several nodes is called.
pub(super) fn fencing(shared: &str, devices: &[Device]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    let resource = |device: &Device| {
        let name = match device.only_node() {
            Some(node) => format!("fence-{node}"),
            None => shared.to_owned(),
        };
        let count = names.iter().filter(|known| **known == name).count();
        names.push(name.clone());
        match count {
            0 => device.resource(&name),
            _ => device.resource(&format!("{name}-{}", count + 1)),
        }
    };
    devices.iter().map(resource).collect()
}

/// What the example for as many nodes gives a property of the cluster.
pub(super) fn property(nodes: usize, name: &str) -> Option<&'static str> {
    let mut words = example(nodes).split_whitespace();
    words.find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
}

fn example(nodes: usize) -> &'static str {
    if nodes == 2 { TWO } else { MORE }
}

/// What the constraint is called that keeps the database away from a machine that only votes.
pub(super) fn ban(witness: &str) -> String {
    format!("db-not-on-{witness}")
}

/// The same constraint for crmsh.
pub(super) fn only_votes(witness: &str) -> String {
    format!(
        "location {} db-clone resource-discovery=never -inf: {witness}",
        ban(witness)
    )
}

/// The resource of the address, for crmsh.
pub(super) fn address(address: IpAddr, prefix: u8) -> String {
    let all = pacemaker(2, None, address, prefix, &[], "");
    let is_it = |line: &&str| line.starts_with(&format!("primitive {ADDRESS} "));
    all.lines().find(is_it).unwrap_or_default().to_owned()
}

/// The resource of the database and its clone under other names, for crmsh.
pub(super) fn database_called(id: &str, top: &str, nodes: usize, more: &str) -> Vec<String> {
    let all = pacemaker(nodes, None, std::net::Ipv4Addr::UNSPECIFIED.into(), 0, &[], more);
    let rename = |line: &str| match line.strip_prefix("primitive db ") {
        Some(rest) => Some(format!("primitive {id} {rest}")),
        None => Some(format!("clone {top} {id} {}", line.strip_prefix("clone db-clone db ")?)),
    };
    all.lines().filter_map(rename).collect()
}

/// Pacemaker's configuration for crmsh: the example for as many nodes, with this address, these devices, and more parameters of
/// the database. `witness`: one of the nodes that only votes.
pub(super) fn pacemaker(
    nodes: usize,
    witness: Option<&str>,
    address: IpAddr,
    prefix: u8,
    devices: &[Device],
    more: &str,
) -> String {
    let servers = nodes - witness.iter().len();
    let mut devices = fencing(SHARED, devices);
    // A long command goes on after a backslash.
    let example = example(nodes).replace("\\\n", " ");
    let commands = example
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let commands = commands.filter(|line| !line.starts_with("primitive fence "));
    devices.extend(commands.map(|line| {
        let words = line.split_whitespace().map(|word| match word.split_once('=') {
            Some(("ip", _)) => format!("ip={address}"),
            Some(("cidr_netmask", _)) => format!("cidr_netmask={prefix}"),
            Some(("clone-max", _)) => format!("clone-max={servers}"),
            Some(("replication_user", _)) => format!("replication_user={ACCOUNT} {more}"),
            _ => word.to_owned(),
        });
        words.collect::<Vec<_>>().join(" ")
    }));
    devices.extend(witness.map(only_votes));
    devices.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    const IP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 100));

    #[test]
    fn the_configuration_is_the_example_with_other_values() {
        let device = Device::parse("fence_ipmilan ip=192.0.2.11 pcmk_host_list=web1").unwrap();
        let text = pacemaker(2, None, IP, 24, std::slice::from_ref(&device), "a=b");
        assert!(text.starts_with(
            "primitive fence-web1 stonith:fence_ipmilan params ip=\"192.0.2.11\" pcmk_host_list=\"web1\" op"
        ));
        assert!(text.contains(" replication_user=baton_replica a=b replication_password_file="));
        assert!(text.contains(" ip=192.0.2.100 cidr_netmask=24 ") && text.contains("clone-max=2"));
        assert!(
            text.contains("priority-fencing-delay=3s") && !text.contains("backend=docker"),
            "{text}"
        );
        let line = address(IP, 25);
        assert!(line.contains("ip=192.0.2.100 cidr_netmask=25 ") && text.contains("primitive db-ip "));
        let text = pacemaker(4, None, IP, 24, &[device.clone(), device], "");
        assert!(
            text.contains("primitive fence-web1-2 ")
                && text.contains("clone-max=4 ")
                && !text.contains("priority-fencing-delay")
        );
        let text = pacemaker(3, Some("web3"), IP, 24, &[], "");
        assert!(
            text.contains("clone-max=2 ") && text.contains("-inf: web3") && !text.contains("priority-fencing-delay")
        );
    }

    #[test]
    fn a_device_is_an_agent_with_options() {
        for bad in [
            "",
            "reboot",
            "fence_x;y",
            "fence_x ip",
            "fence_x =1",
            "fence_x a=\"b\"",
            "fence_ipmilan ip=192.0.2.11",
        ] {
            assert!(Device::parse(bad).is_err(), "{bad}");
        }
        let map = Device::parse("fence_baton pcmk_host_map=n1:a;n2:b").unwrap();
        assert_eq!(map.options, [("pcmk_host_map".to_owned(), "n1:a;n2:b".to_owned())]);
        assert!(map.is_for("n2") && !map.is_for("b") && !map.is_for("n3"));
    }

    #[test]
    fn only_two_nodes_may_go_on_alone() {
        let members = [1, 2, 3].map(|number| Member {
            number,
            name: format!("n{number}"),
            address: IP,
        });
        let two = corosync("", &members[..2]);
        assert!(two.contains("two_node: 1"));
        let three = corosync(&two.replace("token: 1000", "token: 5000"), &members);
        assert!(three.contains("token: 5000"), "what somebody set stays: {three}");
        assert_eq!(corosync(&three, &members[..2]).matches("two_node: 1").count(), 1);
        assert_eq!(foreign_cluster(&three), None);
        assert_eq!(foreign_cluster("totem {\n  cluster_name: old\n}"), Some("old"));
        let debian = "cluster_name: debian\nnodelist {\n  node {\n    ring0_addr: 127.0.0.1\n  }\n";
        assert_eq!(foreign_cluster(debian), None);
        assert_eq!(
            foreign_cluster(&format!("{debian}ring0_addr: 192.0.2.12")),
            Some("debian")
        );
        assert_eq!(super::members(&three), members);
        assert!(
            !three.contains("two_node") && three.contains("nodeid: 3\n        name: n3"),
            "{three}"
        );
    }
}
