//! What `baton setup` will do, or everything that is in its way, each with its cure.

use std::net::IpAddr;
use std::path::PathBuf;

use super::files::{FORGET_CLUSTER, Member, OWN_CLUSTER};
use super::filter::{self, Filter};
use super::look::Seen;
use super::network::Network;
use super::sbd::{self, Watchdog};
use super::servers::{self, follows, replicates, runs, schemas};
use super::{address, source};
use crate::health::problems::Problem;
use crate::mysql::admin::provision::{Family, Installed};

/// More than this between two clocks, and nobody can read the logs of two nodes together.
const APART_MS: i64 = 2000;

/// What somebody typed.
#[derive(Debug, Clone)]
pub(super) struct Wanted {
    pub(super) nodes: Vec<String>,
    /// The last of them, if that only votes.
    pub(super) witness: Option<String>,
    pub(super) address: IpAddr,
    pub(super) prefix: u8,
    pub(super) data_from: Option<String>,
    /// The nodes of the cluster that an earlier run made.
    pub(super) known: Vec<Member>,
    /// The cluster is somebody else's. Corosync and the address stay as they are.
    pub(super) adopts: bool,
    /// Who reaches the database besides the nodes; empty: whoever can today.
    pub(super) clients: Vec<Network>,
    /// Watchdogs fence.
    pub(super) sbd: bool,
    /// Nodes that get a copy delete their current data instead of keeping it.
    pub(super) discard_old: bool,
}

impl Wanted {
    pub(super) fn knows(&self, node: &str) -> bool {
        self.known.iter().any(|member| member.name == node)
    }

    pub(super) fn only_votes(&self, node: &str) -> bool {
        self.witness.as_deref() == Some(node)
    }
}

/// A node, what it told, and how far its clock is ahead of ours.
#[derive(Debug, Clone)]
pub(super) struct Visit {
    pub(super) node: String,
    pub(super) seen: Seen,
    pub(super) ahead_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Plan {
    /// The node whose data everybody gets.
    pub(super) primary: String,
    pub(super) server: Installed,
    /// All nodes in their order.
    pub(super) members: Vec<Member>,
    /// What has to be installed, on each node.
    pub(super) packages: Vec<(String, Vec<String>)>,
    /// Nodes on which that upgrades the server, from one version to another.
    pub(super) upgrades: Vec<(String, [String; 2])>,
    /// Nodes that get a copy of the data.
    pub(super) copies: Vec<String>,
    /// Nodes with unrelated data, which is moved away before the cutover. The others keep theirs in place until the copy has arrived.
    pub(super) aside: Vec<String>,
    /// Nodes on which keepalived moves the floating address today.
    pub(super) keepalived: Vec<String>,
    pub(super) filter: Option<Filter>,
    /// Whether replication is encrypted.
    pub(super) encrypts: bool,
    /// Nodes on which SBD does not run yet, and is to.
    pub(super) new_watchdogs: Vec<String>,
    /// The files that give a node the floating address at each boot.
    pub(super) edits: Vec<(String, PathBuf)>,
    /// Hosts that replicate from the primary, and are no nodes.
    pub(super) other_replicas: Vec<String>,
    /// The primary has the floating address already, and nothing but the cluster would bring it back.
    pub(super) keeps_address: bool,
}

impl Plan {
    /// What corosync knows a node by, and the id of its server.
    pub(super) fn number(&self, node: &str) -> usize {
        let member = self.members.iter().find(|member| member.name == node);
        member.map_or(0, |member| member.number)
    }
}

/// `serving`: the primary, where an earlier run came that far. `taken`: somebody else answers at the floating address.
pub(super) fn plan(
    wanted: &Wanted,
    visits: &[Visit],
    serving: Option<&str>,
    taken: bool,
) -> Result<Plan, Vec<Problem>> {
    let mut found: Vec<Problem> = visits.iter().flat_map(|visit| alone(wanted, visit, serving)).collect();
    let members = members(wanted, visits, &mut found);
    let is_left_out = |member: &&Member| serving.is_some() && !wanted.nodes.contains(&member.name);
    found.extend(wanted.known.iter().filter(is_left_out).map(|member| {
        let text = "it belongs to this cluster as well: name it, too, or take it out first";
        Problem::on(&member.name, text, Some(format!("baton remove {}", member.name)))
    }));
    if taken && !visits.iter().any(|visit| address::is_on(wanted, visit)) {
        let problem = format!("{} is in use already: take a free address", wanted.address);
        found.push(Problem::everywhere(problem, None));
    }
    let all = visits;
    let (visits, _) = all.split_at(all.len() - wanted.witness.iter().len());
    let source = match source::find(wanted, visits, serving) {
        Ok((visit, server)) => {
            let others = visits.iter().filter(|other| other.node != visit.node);
            let copies = others.filter(|other| !has_copy(wanted, other, serving));
            let copies: Vec<&Visit> = copies.collect();
            found.extend(servers::apart(wanted, &copies, visit, server));
            found.extend(servers::outsider(visits, visit, server));
            found.extend(servers::stopped(visit, server).filter(|_| serving.is_none()));
            let is_used = serving.is_none() || taken;
            found.extend(address::live(wanted, all, &members, &visit.node).filter(|_| is_used));
            let filter = Filter::of(wanted, all, visit);
            found.extend(visits.iter().filter_map(|visit| filter.as_ref()?.locks_out(visit)));
            Some((visit, server, copies, filter))
        }
        Err(trouble) => {
            found.push(trouble);
            None
        }
    };
    let Some((visit, server, copies, filter)) = source.filter(|_| found.is_empty()) else {
        return Err(found);
    };
    let names = |of: &dyn Fn(&&Visit) -> bool| visits.iter().filter(of).map(|visit| visit.node.clone()).collect();
    let copies: Vec<String> = copies.iter().map(|other| other.node.clone()).collect();
    let packages = all
        .iter()
        .filter_map(|visit| packages(wanted, visit, server.product.family, filter.is_some()));
    let unarmed = all
        .iter()
        .filter(|visit| wanted.sbd && visit.seen.watchdog != Watchdog::Armed);
    let upgrade = |visit: &Visit| Some((visit.node.clone(), visit.seen.packages.upgrade()?));
    Ok(Plan {
        primary: visit.node.clone(),
        server: server.clone(),
        members,
        packages: packages.collect(),
        upgrades: visits.iter().filter_map(upgrade).collect(),
        aside: names(&|other| other.node != visit.node && has_own(wanted, other, visit, serving)),
        keepalived: names(&|visit| visit.seen.keepalived),
        filter,
        encrypts: visits
            .iter()
            .flat_map(|visit| &visit.seen.server)
            .all(Installed::can_encrypt),
        new_watchdogs: unarmed.map(|visit| visit.node.clone()).collect(),
        edits: all.iter().flat_map(address::edits).collect(),
        other_replicas: servers::other_replicas(visits, server),
        keeps_address: address::is_on(wanted, visit) && !visit.seen.keepalived,
        copies,
    })
}

/// What a node lacks, if anything.
fn packages(wanted: &Wanted, visit: &Visit, family: Family, filters: bool) -> Option<(String, Vec<String>)> {
    let (seen, has_database) = (&visit.seen, !wanted.only_votes(&visit.node));
    let mut names = seen
        .packages
        .missing(has_database.then_some(family), seen.server.is_some());
    for (name, is_needed) in [(filter::PACKAGE, filters && has_database), (sbd::PACKAGE, wanted.sbd)] {
        names.extend((is_needed && !seen.packages.has(name)).then(|| name.to_owned()));
    }
    (!names.is_empty()).then(|| (visit.node.clone(), names))
}

/// It was a node of this cluster before. What data it has are copies, or half of them.
fn belongs(wanted: &Wanted, visit: &Visit, serving: Option<&str>) -> bool {
    // An adoption leaves the replicas stopped, with the data that the other agent gave them.
    let is_ours = !wanted.adopts || runs(visit);
    serving.is_some() && is_ours && wanted.knows(&visit.node) && visit.seen.in_cluster && !visit.seen.only_votes
}

/// Whether it belongs in [`Plan::aside`].
fn has_own(wanted: &Wanted, visit: &Visit, source: &Visit, serving: Option<&str>) -> bool {
    if wanted.discard_old {
        return false;
    }
    // Where each replicates from the other, somebody may have written to both.
    let is_replica = replicates(visit, source) && !follows(source, visit);
    // What waits for its copy was judged before.
    let waits = |server: &Installed| !server.is_whole && !server.running;
    let is_judged = !wanted.known.is_empty() && visit.seen.server.as_ref().is_some_and(waits);
    !belongs(wanted, visit, serving) && !is_replica && !is_judged && !schemas(visit).is_empty()
}

fn has_copy(wanted: &Wanted, visit: &Visit, serving: Option<&str>) -> bool {
    let server = visit.seen.server.as_ref();
    belongs(wanted, visit, serving) && server.is_some_and(|server| server.is_whole)
}

/// What is wrong with a node, whatever the others are like.
fn alone(wanted: &Wanted, visit: &Visit, serving: Option<&str>) -> Vec<Problem> {
    let (node, seen) = (visit.node.as_str(), &visit.seen);
    let mut found = Vec::new();
    let mut add = |problem: String, next: Option<&str>| found.push(Problem::on(node, problem, next.map(str::to_owned)));
    if seen.name != node {
        let text = format!(
            "this machine calls itself {}, and Pacemaker will, too: type that name, here and in /etc/hosts",
            seen.name
        );
        add(text, None);
    }
    if !seen.packages.has("apt") {
        add(
            "this is not Debian or Ubuntu: docs/operations.md says what to do by hand".to_owned(),
            None,
        );
    }
    if serving.is_none() && seen.in_cluster {
        let text =
            "a cluster looks after its database already: type this on a node of that cluster, while one is primary";
        add(text.to_owned(), Some("baton status"));
    }
    if let Some(problem) = &seen.unusable {
        add(problem.clone(), None);
    }
    // Another one that this command made, or this one, which it was taken out of while it was off.
    let stray = serving.is_some() && seen.in_cluster && !wanted.knows(node);
    let foreign = seen.foreign_cluster.as_deref().filter(|_| !wanted.adopts);
    if let Some(name) = foreign.or(stray.then_some(OWN_CLUSTER)) {
        add(
            format!(
                "it belongs to the cluster \"{name}\", and a machine can be in one only. `baton setup --adopt` takes that \
                 over. If it is of no use any more:"
            ),
            Some(FORGET_CLUSTER),
        );
    }
    if seen.other_baton {
        add(
            "a package of another version of baton is installed: install the same one everywhere".to_owned(),
            None,
        );
    }
    for agent in &seen.missing_agents {
        add(
            format!("/usr/sbin/{agent} is not there"),
            Some("apt-get install fence-agents"),
        );
    }
    if visit.ahead_ms.abs() > APART_MS {
        let text = format!("its clock is {} s away from this node's", visit.ahead_ms.abs() / 1000);
        add(text, Some("timedatectl set-ntp true"));
    }
    found.extend(address::near(wanted, visit).filter(|_| !wanted.adopts && !wanted.only_votes(node)));
    found.extend(address::configured(wanted, visit));
    found.extend(sbd::obstacle(wanted, visit));
    found
}

/// Where each node is for the others.
fn members(wanted: &Wanted, visits: &[Visit], found: &mut Vec<Problem>) -> Vec<Member> {
    let known = |peer: &String| {
        let views = visits.iter().filter(|visit| visit.node != *peer);
        let addresses = views.filter_map(|visit| visit.seen.peers.get(peer));
        addresses.copied().find(|address| !address.is_loopback())
    };
    for visit in visits {
        for peer in wanted.nodes.iter().filter(|peer| **peer != visit.node) {
            let own = visits.iter().find(|visit| visit.node == *peer);
            let address = known(peer).or_else(|| address::beside(wanted, own?));
            let address = address.map_or("ADDRESS".to_owned(), |address| address.to_string());
            let add = format!("echo '{address} {peer}' >>/etc/hosts");
            let (problem, next) = match visit.seen.peers.get(peer) {
                None => (format!("it does not know the address of {peer}"), add),
                // Beside a right line, a wrong one would still count.
                Some(seen) if seen.is_loopback() => (
                    format!("it takes {peer} for {seen}: correct /etc/hosts"),
                    format!(r"sed -i -E '/^(127|::1)/s/\s{peer}(\s|$)/ /' /etc/hosts; {add}"),
                ),
                Some(_) => continue,
            };
            found.push(Problem::on(&visit.node, problem, Some(next)));
        }
    }
    let mut last = wanted.known.iter().map(|member| member.number).max().unwrap_or(0);
    let members = wanted.nodes.iter().filter_map(|name| {
        let before = wanted.known.iter().find(|member| member.name == *name);
        let number = before.map_or(last + 1, |member| member.number);
        last = last.max(number);
        Some(Member {
            number,
            name: name.clone(),
            address: known(name)?,
        })
    });
    members.collect()
}

#[cfg(test)]
#[path = "plan_tests.rs"]
pub(super) mod tests;
