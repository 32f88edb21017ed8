//! Whether the servers of all nodes can have the data of one of them.

use std::net::IpAddr;

use super::plan::{Visit, Wanted};
use crate::health::problems::Problem;
use crate::mysql::admin::provision::{Family, Habits, Installed, Product};

const MB: u64 = 1_000_000;
/// Where the servers of all nodes listen.
pub(super) const PORT: u16 = 3306;

pub(super) fn schemas(visit: &Visit) -> &[String] {
    visit.seen.server.as_ref().map_or(&[], |server| &server.schemas)
}

pub(super) fn habits(visit: &Visit) -> Option<&Habits> {
    visit.seen.server.as_ref()?.habits.as_ref()
}

/// Whether this is the name of that node, or one of its addresses.
fn means(host: &str, node: &Visit) -> bool {
    let has = |ip: IpAddr| !ip.is_loopback() && node.seen.networks.iter().any(|(own, _)| *own == ip);
    host == node.node || host.parse().is_ok_and(has)
}

/// Whether its server is told to replicate from the other one. It may be interrupted.
pub(super) fn follows(replica: &Visit, other: &Visit) -> bool {
    let server = replica.seen.server.as_ref();
    let source = server.and_then(|server| server.source.as_ref());
    source.is_some_and(|source| means(source, other))
}

/// Whether it has all that the other one has.
pub(super) fn replicates(replica: &Visit, other: &Visit) -> bool {
    let works = replica.seen.server.as_ref().is_some_and(|server| server.is_replica);
    works && follows(replica, other) && schemas(replica).iter().all(|schema| schemas(other).contains(schema))
}

pub(super) fn runs(visit: &Visit) -> bool {
    visit.seen.server.as_ref().is_some_and(|server| server.running)
}

/// The hosts that replicate from that server, and are none of the nodes.
pub(super) fn other_replicas(visits: &[Visit], server: &Installed) -> Vec<String> {
    let replicas = server.habits.iter().flat_map(|habits| &habits.replicas);
    // Servers may know a host by its whole name.
    let is_node = |host: &str| {
        let name = |visit: &Visit| means(host, visit) || host.starts_with(&format!("{}.", visit.node));
        visits.iter().any(name)
    };
    replicas.filter(|host| !is_node(host)).cloned().collect()
}

/// Which data are in use can be told only while their server runs.
pub(super) fn stopped(source: &Visit, server: &Installed) -> Option<Problem> {
    let text = format!(
        "no server runs on {}: start it. If it has its data elsewhere, docs/operations.md says what to do by hand",
        server.datadir
    );
    let start = format!("systemctl start {}", server.product.unit());
    (!server.running).then(|| Problem::on(&source.node, text, Some(start)))
}

/// The server with the data replicates from a machine that is none of the nodes.
pub(super) fn outsider(visits: &[Visit], source: &Visit, server: &Installed) -> Option<Problem> {
    let other = server.source.as_ref()?;
    let forget = match server.product.family {
        Family::MariaDb => "mariadb --execute 'STOP SLAVE; RESET SLAVE ALL'",
        Family::MySql => "mysql --execute 'STOP REPLICA; RESET REPLICA ALL'",
    };
    let text = format!("its server replicates from {other}, which would go on writing to it");
    let is_outside = !visits.iter().any(|node| follows(source, node));
    is_outside.then(|| Problem::on(&source.node, text, Some(forget.to_owned())))
}

/// What keeps these nodes from getting a copy of the source's data.
pub(super) fn apart(wanted: &Wanted, copies: &[&Visit], source: &Visit, server: &Installed) -> Vec<Problem> {
    if copies.is_empty() {
        return Vec::new();
    }
    let mut found = closed(source, server);
    found.extend([&[source], copies].concat().into_iter().flat_map(unfit));
    found.extend(copies.iter().flat_map(|copy| beside(wanted, copy, source, server)));
    found
}

/// Why nobody can copy the data of that server.
fn closed(source: &Visit, server: &Installed) -> Vec<Problem> {
    let refusal = server.refusal.iter().map(|refusal| {
        let text = format!("root must be able to log in through the socket without a password: {refusal}");
        Problem::on(&source.node, text, None)
    });
    let tables = server.not_copied.join(", ");
    let not_copied = (!tables.is_empty()).then(|| {
        let text = format!("MySQL copies the rows of InnoDB only, and not those of {tables}");
        Problem::on(&source.node, text, Some("ALTER TABLE ... ENGINE=InnoDB".to_owned()))
    });
    refusal.chain(not_copied).collect()
}

/// What the configuration of a server has that the cluster's server would read as well, and could not work with.
fn unfit(visit: &Visit) -> Vec<Problem> {
    let Some(habits) = habits(visit) else { return Vec::new() };
    let elsewhere = (habits.port != PORT).then(|| {
        let text = format!(
            "its server listens at port {}, and the others look for it at {PORT}: take `port` (where that is 0: \
             `skip_networking`) out of its configuration",
            habits.port
        );
        Problem::on(&visit.node, text, None)
    });
    let galera = habits.in_galera.then(|| {
        let text = "its server belongs to a Galera cluster, which would not start it alone: keep that cluster, or end it \
                    first, and take `wsrep_on` out of its configuration";
        Problem::on(&visit.node, text, Some("grep -rn wsrep /etc/mysql".to_owned()))
    });
    elsewhere.into_iter().chain(galera).collect()
}

/// What is wrong with a node that gets a copy of the data.
fn beside(wanted: &Wanted, visit: &Visit, source: &Visit, server: &Installed) -> Vec<Problem> {
    let mut found = Vec::new();
    let mut add = |problem: String, next: Option<&str>| {
        found.push(Problem::on(&visit.node, problem, next.map(str::to_owned)));
    };
    let own = visit.seen.server.as_ref();
    let release = |product: Product| (product.family, product.version.0, product.version.1);
    match own.map_or_else(
        || visit.seen.packages.server(server.product.family),
        |own| Some(own.product),
    ) {
        None => add(
            "it has no database server, and apt knows none there".to_owned(),
            Some("apt-get update"),
        ),
        Some(product) if release(product) != release(server.product) => {
            let verb = if own.is_some() { "is" } else { "would be" };
            let text = format!(
                "its server {verb} {product}, and that of {} is {}",
                source.node, server.product
            );
            add(text + ": all must be of the same release", None);
        }
        Some(_) => {}
    }
    let Some(own) = own else { return found };
    let needed = server.bytes + server.bytes / 10;
    let free = own.free + if wanted.discard_old { own.bytes } else { 0 };
    if free < needed {
        let hint = match own.free + own.bytes >= needed {
            true => {
                ". Free up space, or add --discard-old to DELETE its current data, including any that no other node has"
            }
            false => "",
        };
        let (free, needed) = (free / MB, needed / MB);
        add(
            format!(
                "{} has {free} MB left, and the copy needs {needed} MB{hint}",
                own.datadir
            ),
            Some(&format!("df -h {}", own.datadir)),
        );
    }
    found
}

#[cfg(test)]
mod tests {
    use crate::setup::plan::plan;
    use crate::setup::plan::tests::{visits, wanted};
    use crate::setup::say::replacement;

    #[test]
    fn a_replica_without_room_for_two_copies_needs_discard_old() {
        for is_whole in [true, false] {
            let (mut wanted, mut visits) = (wanted(), visits());
            let replica = visits[1].seen.server.as_mut().unwrap();
            replica.schemas = vec!["shop".to_owned()];
            replica.source = Some("web1".to_owned());
            (replica.is_replica, replica.is_whole) = (true, is_whole);
            replica.free = replica.bytes / 2;
            let refused = plan(&wanted, &visits, None, false).unwrap_err();
            assert!(refused[0].problem.contains("--discard-old"));
            wanted.discard_old = true;
            let plan = plan(&wanted, &visits, None, false).unwrap();
            assert!(replacement(&wanted, &plan, "web2").contains("DELETED"));
        }
    }
}
