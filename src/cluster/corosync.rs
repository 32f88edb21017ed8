//! Reads and edits corosync.conf. An edit changes the node list and `two_node`, and preserves every other line.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

use crate::error::{Error, Result};

pub(crate) const FILE: &str = "/etc/corosync/corosync.conf";
pub(crate) const KEY_FILE: &str = "/etc/corosync/authkey";
/// The name of a cluster that `baton setup` created.
pub(crate) const OWN_CLUSTER: &str = "baton";
/// The name of the single-node cluster in Debian's package.
const PACKAGE_DEFAULT: &str = "debian";
/// With a token of 1 s, a node is declared lost after 2.2 s.
const TEMPLATE: &str = "# Written by `baton setup`, which maintains the node list.\n\
    totem {\n    version: 2\n    cluster_name: baton\n    transport: knet\n    crypto_cipher: aes256\n    \
    crypto_hash: sha256\n    token: 1000\n    token_coefficient: 0\n}\n\
    quorum {\n    provider: corosync_votequorum\n}\n\
    logging {\n    to_syslog: no\n    to_logfile: yes\n    logfile: /var/log/corosync/corosync.log\n    timestamp: hires\n}\n\
    nodelist {\n}\n";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Member {
    /// Never changes while the node is a member: Pacemaker identifies the node by it, and it is the `server_id`.
    pub(crate) id: usize,
    pub(crate) name: String,
    pub(crate) address: IpAddr,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CorosyncConf {
    lines: Vec<String>,
}

impl CorosyncConf {
    pub(crate) fn parse(text: &str) -> CorosyncConf {
        let lines = text.lines().map(str::to_owned).collect();
        CorosyncConf { lines }
    }

    pub(crate) fn text(&self) -> String {
        self.lines.join("\n") + "\n"
    }

    pub(crate) fn is_own(&self) -> bool {
        self.value(0..self.lines.len(), "cluster_name") == Some(OWN_CLUSTER)
    }

    /// The name of the cluster, if it is neither baton's nor the package's default.
    pub(crate) fn foreign_cluster(&self) -> Option<&str> {
        let name = self.value(0..self.lines.len(), "cluster_name").unwrap_or_default();
        let is_real = self.sections("node").len() > 1 || !["", PACKAGE_DEFAULT].contains(&name);
        (is_real && name != OWN_CLUSTER).then_some(name)
    }

    /// The node IDs by name; empty unless `baton setup` created this cluster.
    pub(crate) fn node_ids(&self) -> BTreeMap<String, usize> {
        let mut ids = BTreeMap::new();
        for node in self.sections("node") {
            if self.is_own()
                && let Some(name) = self.value(node.clone(), "name")
                && let Some(Ok(id)) = self.value(node, "nodeid").map(str::parse)
            {
                ids.insert(name.to_owned(), id);
            }
        }
        ids
    }

    /// The configuration of baton's cluster with exactly these members.
    pub(crate) fn with_members(&self, members: &[Member]) -> Result<CorosyncConf> {
        let mut conf = self.clone();
        if !self.is_own() {
            conf = CorosyncConf::parse(TEMPLATE);
        }
        for name in self.node_ids().keys() {
            let member = members.iter().find(|member| member.name == *name);
            if member.is_none_or(|member| self.has_moved(member)) {
                conf.remove_node(name);
            }
        }
        for member in members {
            if conf.node(&member.name).is_none() {
                conf.add_node(member)?;
            }
        }
        Ok(conf)
    }

    fn has_moved(&self, member: &Member) -> bool {
        let address = self.node(&member.name).and_then(|node| self.value(node, "ring0_addr"));
        address.is_some_and(|text| text.parse::<IpAddr>().is_ok_and(|ip| ip != member.address))
    }

    fn add_node(&mut self, Member { id, name, address }: &Member) -> Result<()> {
        let has_second_link = self.value(0..self.lines.len(), "ring1_addr").is_some();
        let (Some(list), false) = (self.sections("nodelist").pop(), has_second_link) else {
            return Err(Error::State(format!(
                "cannot add {name} to {FILE}, which has a second link (ring1_addr) or no nodelist: add the node there by \
                 hand, then rerun this command"
            )));
        };
        let node =
            format!("    node {{\n        nodeid: {id}\n        name: {name}\n        ring0_addr: {address}\n    }}");
        let end = list.end - 1;
        self.lines.splice(end..end, node.lines().map(str::to_owned));
        self.update_two_node();
        Ok(())
    }

    pub(crate) fn remove_node(&mut self, name: &str) {
        if let Some(node) = self.node(name) {
            self.lines.drain(node);
        }
        self.update_two_node();
    }

    pub(crate) fn set_votes(&mut self, name: &str, votes: usize) {
        if let Some(node) = self.node(name) {
            self.set(node, "quorum_votes", Some(votes));
        }
    }

    /// With `two_node`, one of two nodes keeps quorum once it has seen the other.
    fn update_two_node(&mut self) {
        if let Some(quorum) = self.sections("quorum").pop() {
            self.set(quorum, "two_node", (self.sections("node").len() == 2).then_some(1));
        }
    }

    fn set(&mut self, section: Range<usize>, key: &str, value: Option<usize>) {
        let line = value.map(|value| format!("    {key}: {value}"));
        let old = section.clone().find(|at| self.value(*at..at + 1, key).is_some());
        let end = section.end - 1;
        self.lines.splice(old.map_or(end..end, |at| at..at + 1), line);
    }

    fn node(&self, name: &str) -> Option<Range<usize>> {
        let mut nodes = self.sections("node").into_iter();
        nodes.find(|node| self.value(node.clone(), "name") == Some(name))
    }

    fn value(&self, lines: Range<usize>, key: &str) -> Option<&str> {
        let mut settings = self.lines[lines].iter().filter_map(|line| line.split_once(':'));
        settings
            .find(|(name, _)| name.trim() == key)
            .map(|(_, value)| value.trim())
    }

    /// The lines of each section with this name, including its braces. Corosync requires each brace on a line of its own.
    fn sections(&self, name: &str) -> Vec<Range<usize>> {
        let (mut open, mut found) = (Vec::new(), Vec::new());
        for (at, line) in self.lines.iter().map(|line| line.trim()).enumerate() {
            if line.starts_with('#') {
                continue;
            }
            if let Some(opened) = line.strip_suffix('{') {
                open.push((opened.trim(), at));
            } else if line == "}"
                && let Some((opened, start)) = open.pop()
                && opened == name
            {
                found.push(start..at + 1);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(count: u8) -> Vec<Member> {
        let member = |id: u8| Member {
            id: id.into(),
            name: format!("n{id}"),
            address: [192, 0, 2, id].into(),
        };
        (1..=count).map(member).collect()
    }

    fn with_members(text: &str, count: u8) -> Result<String> {
        Ok(CorosyncConf::parse(text).with_members(&members(count))?.text())
    }

    #[test]
    fn adding_and_removing_a_node_preserves_every_other_line() {
        let two = with_members("", 2).unwrap().replace("token: 1000", "token: 5000");
        let two = two.replace(
            "ring0_addr: 192.0.2.1",
            "ring0_addr: n1.example.net\n        # rack 4 {",
        );
        let two = two + "# node {\nsystem {\n    sched_rr: no\n}\n";
        let three = with_members(&two, 3).unwrap();
        assert!(two.contains("two_node: 1") && !three.contains("two_node"), "{three}");
        assert_eq!(
            Vec::from_iter(CorosyncConf::parse(&three).node_ids().into_values()),
            [1, 2, 3]
        );
        assert_eq!(with_members(&three, 2).unwrap(), two);
    }

    #[test]
    fn a_second_link_is_kept_and_a_node_without_one_is_refused() {
        let linked = with_members("", 3).unwrap();
        let linked = linked.replace("name: n", "ring1_addr: 192.0.2.200\n name: n");
        assert_eq!(with_members(&linked, 2).unwrap().matches("ring1_addr").count(), 2);
        assert!(with_members(&linked, 4).unwrap_err().to_string().contains("ring1_addr"));
    }

    #[test]
    fn only_a_cluster_that_an_administrator_built_is_foreign() {
        let foreign = |text: &str| CorosyncConf::parse(text).foreign_cluster().map(str::to_owned);
        let node = "node {\n ring0_addr: 127.0.0.1\n}\n";
        assert_eq!(foreign(&with_members("", 2).unwrap()), None);
        assert_eq!(foreign(&format!("cluster_name: debian\n{node}")), None);
        assert_eq!(
            foreign(&format!("cluster_name: debian\n{node}{node}")).unwrap(),
            "debian"
        );
        assert_eq!(foreign("totem {\n  cluster_name: old\n}").unwrap(), "old");
    }
}
