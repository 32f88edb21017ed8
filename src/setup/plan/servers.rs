//! Preflight checks of the database servers: whether the primary's data can be copied to the others.

use super::source::follows;
use crate::health::problems::Problem;
use crate::mysql::admin::provision::{Family, Installed, Product};
use crate::platform::firewall::DATABASE_PORT;
use crate::setup::facts::node::NodeFacts;
use crate::setup::spec::ClusterSpec;

pub(super) const MB: u64 = 1_000_000;

pub(super) fn check_source(
    spec: &ClusterSpec,
    nodes: &[NodeFacts],
    primary: &NodeFacts,
    server: &Installed,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    // Only a running server shows which data is in use.
    if !server.running && spec.mode.primary().is_none() {
        let problem = format!(
            "no server is running on {}: start it. For another data directory, see docs/manual-setup.md",
            server.datadir
        );
        problems.push(Problem::on(
            &primary.node,
            problem,
            Some(format!("systemctl start {}", server.product.unit())),
        ));
    }
    if let Some(source) = &server.source
        && !nodes.iter().any(|node| follows(primary, node))
    {
        let fix = match server.product.family {
            Family::MariaDb => "mariadb --execute 'STOP SLAVE; RESET SLAVE ALL'",
            Family::MySql => "mysql --execute 'STOP REPLICA; RESET REPLICA ALL'",
        };
        let problem = format!("its server replicates from {source}, which is not one of the nodes");
        problems.push(Problem::on(&primary.node, problem, Some(fix.to_owned())));
    }
    problems
}

pub(super) fn check_copies(
    spec: &ClusterSpec,
    recipients: &[&NodeFacts],
    primary: &NodeFacts,
    server: &Installed,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    if recipients.is_empty() {
        return problems;
    }
    if let Some(error) = &server.refusal {
        let problem = format!("root must be able to log in through the socket without a password: {error}");
        problems.push(Problem::on(&primary.node, problem, None));
    }
    if !server.not_copied.is_empty() {
        let problem = format!(
            "MySQL's clone copies only InnoDB tables, and would skip {}",
            server.not_copied.join(", ")
        );
        problems.push(Problem::on(
            &primary.node,
            problem,
            Some("ALTER TABLE ... ENGINE=InnoDB".to_owned()),
        ));
    }
    problems.extend(unsupported_settings(primary));
    for recipient in recipients {
        problems.extend(unsupported_settings(recipient));
        problems.extend(version(recipient, &primary.node, server.product));
        problems.extend(disk_space(spec, recipient, server));
    }
    problems
}

fn unsupported_settings(node: &NodeFacts) -> Option<Problem> {
    let settings = node.settings()?;
    if settings.in_galera {
        let problem =
            "its server is part of a Galera cluster: shut that cluster down, and remove wsrep_on from the option files";
        return Some(Problem::on(
            &node.node,
            problem,
            Some("grep -rn wsrep /etc/mysql".to_owned()),
        ));
    }
    let problem = format!(
        "its server listens on port {}, but setup needs {DATABASE_PORT}: remove port or skip_networking from the option files",
        settings.port
    );
    (settings.port != DATABASE_PORT).then(|| Problem::on(&node.node, problem, None))
}

fn version(node: &NodeFacts, primary: &str, wanted: Product) -> Option<Problem> {
    let (product, has) = match (&node.server, node.packages.server(wanted.family)) {
        (Some(server), _) => (server.product, "it runs"),
        (None, Some(product)) => (product, "apt would install"),
        (None, None) => {
            let problem = "it has no database server, and apt offers none";
            return Some(Problem::on(&node.node, problem, Some("apt-get update".to_owned())));
        }
    };
    let series = |product: Product| (product.family, product.version.0, product.version.1);
    let problem = format!("{has} {product}, but {primary} runs {wanted}: all nodes need the same release series");
    (series(product) != series(wanted)).then(|| Problem::on(&node.node, problem, None))
}

fn disk_space(spec: &ClusterSpec, node: &NodeFacts, source: &Installed) -> Option<Problem> {
    let Installed {
        datadir, free, bytes, ..
    } = node.server.as_ref()?;
    let needed = source.bytes + source.bytes / 10;
    let available = free + if spec.discard_old { *bytes } else { 0 };
    if available >= needed {
        return None;
    }
    let mut problem = format!(
        "{datadir} has {} MB free, but the copy needs {} MB",
        available / MB,
        needed / MB
    );
    if free + bytes >= needed {
        problem +=
            ". Free up space, or add --discard-old to DELETE its current data, including any that no other node has";
    }
    Some(Problem::on(&node.node, problem, Some(format!("df -h {datadir}"))))
}
