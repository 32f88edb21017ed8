//! Who reaches the database's port. A server must listen everywhere, since the floating address comes and goes. So where it did not
//! before, a packet filter lets in the nodes, and those who can reach it today.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::network::Network;
use super::plan::{Visit, Wanted};
use super::servers::{self, PORT};
use crate::health::problems::Problem;

pub(super) const PACKAGE: &str = "nftables";
pub(super) const RULES: &str = "/etc/baton/port.nft";
pub(super) const UNIT: &str = "baton-port.service";
/// The distribution's nftables.service deletes all tables when it loads its own.
const UNIT_TEXT: &str = "# Written by `baton setup`.\n[Unit]\nDescription=Who reaches the database: baton setup --client\n\
    Before=pacemaker.service mariadb.service mysql.service\n\
    After=nftables.service\nPartOf=nftables.service\nReloadPropagatedFrom=nftables.service\n\
    [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/sbin/nft --file /etc/baton/port.nft\n\
    ExecReload=/usr/sbin/nft --file /etc/baton/port.nft\nExecStop=-/usr/sbin/nft delete table inet baton\n\
    [Install]\nWantedBy=multi-user.target nftables.service\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Clients {
    From(Network),
    /// Whoever reaches this address of the server.
    At(IpAddr),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Filter {
    nodes: BTreeSet<IpAddr>,
    pub(super) clients: Vec<Clients>,
}

impl Filter {
    /// None: the port is open to everybody, and stays so. Who is connected at this moment does not tell who will be at night.
    pub(super) fn of(wanted: &Wanted, visits: &[Visit], source: &Visit) -> Option<Filter> {
        let mut clients = match (&wanted.clients[..], &source.seen.clients) {
            ([], Some(earlier)) => earlier.clone(),
            ([], None) => today(source)?,
            (named, None) if named == Network::ALL => return None,
            (named, _) => named.iter().copied().map(Clients::From).collect(),
        };
        // They move to the floating address, and may come through a router.
        let (address, length) = (wanted.address, wanted.prefix);
        let is_beside = |clients: &Clients| matches!(clients, Clients::At(ip) if Network { address, length }.has(*ip));
        if clients.iter().any(is_beside) && !clients.contains(&Clients::At(address)) {
            clients.push(Clients::At(address));
        }
        let own = visits.iter().flat_map(|visit| &visit.seen.networks).map(|(ip, _)| ip);
        let known = visits.iter().flat_map(|visit| visit.seen.peers.values());
        let nodes = own.chain(known).chain([&wanted.address]).filter(|ip| !ip.is_loopback());
        Some(Filter {
            nodes: nodes.copied().collect(),
            clients,
        })
    }

    /// Somebody is connected whom this does not let in.
    pub(super) fn locks_out(&self, visit: &Visit) -> Option<Problem> {
        let admits = |ip: &IpAddr| {
            let has = |clients: &Clients| match clients {
                Clients::From(network) => network.has(*ip),
                Clients::At(address) => visit.seen.networks.iter().any(|(own, _)| own == address),
            };
            ip.is_loopback() || self.nodes.contains(ip) || self.clients.iter().any(has)
        };
        let ip = visit.seen.connected.iter().find(|ip| !admits(ip))?;
        let text = format!("{ip} uses its database, and would be locked out: name it, too");
        Some(Problem::on(
            &visit.node,
            text,
            Some(format!("baton setup ... --client {ip}")),
        ))
    }

    pub(super) fn changes(&self) -> [Change; 5] {
        [
            Change::write(RULES, self.rules()),
            Change::write(format!("/etc/systemd/system/{UNIT}"), UNIT_TEXT),
            Change::run(&format!("nft --file {RULES}")),
            Change::run("systemctl daemon-reload"),
            Change::run(&format!("systemctl enable --now {UNIT}")),
        ]
    }

    /// The first two commands replace the table in one step, whether it is there or not.
    fn rules(&self) -> String {
        let family = |ip: &IpAddr| if ip.is_ipv4() { "ip" } else { "ip6" };
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|ip| format!("{} saddr {ip} accept comment \"a node\"", family(ip)));
        let clients = self.clients.iter().map(|clients| match clients {
            Clients::From(network) => format!("{} saddr {network} accept", family(&network.address)),
            Clients::At(ip) => format!("{} daddr {ip} accept", family(ip)),
        });
        let accepted: String = nodes.chain(clients).map(|rule| format!("        {rule}\n")).collect();
        format!(
            "# Written by `baton setup`: its option --client changes this on all nodes.\n\
             table inet baton\ndelete table inet baton\ntable inet baton {{\n    \
             chain database {{\n        iif lo accept\n{accepted}        reject with tcp reset\n    }}\n    \
             chain input {{\n        type filter hook input priority filter\n        tcp dport {PORT} jump database\n    }}\n}}\n"
        )
    }
}

/// Those who can reach the server; none: everybody can.
fn today(source: &Visit) -> Option<Vec<Clients>> {
    let bound = servers::habits(source)?.bound.as_ref()?;
    let networks = source.seen.networks.iter();
    let near = networks.filter(|(ip, _)| bound.contains(ip));
    let near = near.map(|&(address, length)| Clients::From(Network { address, length }));
    Some(near.chain(bound.iter().copied().map(Clients::At)).collect())
}

/// The clients in the rules of an earlier run.
pub(super) fn read(rules: &str) -> Vec<Clients> {
    let clients = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "saddr", network, "accept"] => Network::parse(network).map(Clients::From),
        [_, "daddr", ip, "accept"] => ip.parse().ok().map(Clients::At),
        _ => None,
    };
    rules.lines().filter_map(clients).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::admin::provision::Habits;
    use crate::setup::plan::tests::{ip, visits, wanted};

    #[test]
    fn whoever_reaches_the_server_today_reaches_the_floating_address() {
        let mut visits = visits();
        assert_eq!(Filter::of(&wanted(), &visits, &visits[0]), None);
        visits[0].seen.server.as_mut().unwrap().habits = Some(Habits {
            bound: Some(vec![ip(11)]),
            ..Habits::default()
        });
        let filter = Filter::of(&wanted(), &visits, &visits[0]).unwrap();
        let near = Clients::From(Network::parse("192.0.2.0/24").unwrap());
        assert_eq!(read(&filter.rules()), [near, Clients::At(ip(11)), Clients::At(ip(100))]);
        let locked_out = visits.map(|mut visit| {
            visit.seen.connected = vec![[198, 51, 100, 7].into()];
            filter.locks_out(&visit).is_some()
        });
        assert_eq!(locked_out, [false, true]);
    }
}
