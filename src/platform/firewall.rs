//! The nftables table that restricts access to the database port. A server must listen on all addresses because the virtual IP
//! moves, so this table takes over the job of a restrictive `bind_address`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

pub(crate) use super::host_firewall::network as parse_network;
use super::systemd;
use crate::error::Result;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

pub(crate) const RULES: &str = "/etc/baton/port.nft";
pub(crate) const UNIT: &str = "baton-port.service";
/// The distribution's nftables.service deletes all tables when it loads its own.
pub(crate) const UNIT_TEXT: &str = "# Written by `baton setup`.\n[Unit]\n\
    Description=Firewall for the database port (baton setup --client)\n\
    Before=pacemaker.service mariadb.service mysql.service mysqld.service\n\
    After=nftables.service\nPartOf=nftables.service\nReloadPropagatedFrom=nftables.service\n\
    [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/sbin/nft --file /etc/baton/port.nft\n\
    ExecReload=/usr/sbin/nft --file /etc/baton/port.nft\nExecStop=-/usr/sbin/nft delete table inet baton\n\
    [Install]\nWantedBy=multi-user.target nftables.service\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Clients {
    From(IpNet),
    /// Any client that connects to this address of the server.
    To(IpAddr),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Firewall {
    pub(crate) port: u16,
    pub(crate) nodes: BTreeSet<IpAddr>,
    pub(crate) clients: Vec<Clients>,
}

impl Firewall {
    /// The first two commands replace the table atomically, whether or not it exists.
    pub(crate) fn rules(&self) -> String {
        let family = |ip: IpAddr| if ip.is_ipv4() { "ip" } else { "ip6" };
        let mut accepted = String::new();
        for ip in &self.nodes {
            accepted += &format!("        {} saddr {ip} accept comment \"a node\"\n", family(*ip));
        }
        for clients in &self.clients {
            accepted += &match clients {
                Clients::From(network) => format!("        {} saddr {network} accept\n", family(network.addr())),
                Clients::To(ip) => format!("        {} daddr {ip} accept\n", family(*ip)),
            };
        }
        format!(
            "# Written by `baton setup`. To change it on all nodes, rerun that command with --client.\n\
             table inet baton\ndelete table inet baton\ntable inet baton {{\n    \
             chain database {{\n        iif lo accept\n{accepted}        reject with tcp reset\n    }}\n    \
             chain input {{\n        type filter hook input priority filter\n        \
             tcp dport {} jump database\n    }}\n}}\n",
            self.port
        )
    }
}

/// The clients that existing rules accept.
pub(crate) fn clients(rules: &str) -> Vec<Clients> {
    let clients = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "saddr", network, "accept"] => parse_network(network).map(Clients::From),
        [_, "daddr", ip, "accept"] => ip.parse().ok().map(Clients::To),
        _ => None,
    };
    rules.lines().filter_map(clients).collect()
}

fn nft(arguments: &[&str]) -> Result<()> {
    let command = Command::new("nft").args(arguments.iter().copied());
    command.output(Deadline::after(Duration::from_secs(60))).map(drop)
}

/// Whether the table was deleted without stopping its unit, as by `nft flush ruleset`.
pub(crate) fn was_flushed() -> bool {
    Path::new(RULES).exists() && nft(&["list table inet baton"]).is_err() && systemd::is_active(UNIT)
}

/// Loads [`RULES`] into the kernel, or deletes the table if that file is gone.
pub(crate) fn reload() -> Result<()> {
    if Path::new(RULES).exists() {
        return nft(&["--file", RULES]);
    }
    nft(&["add table inet baton; delete table inet baton"])
}
