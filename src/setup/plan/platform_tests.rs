use super::steps_tests::{dry_run, plan};
use super::tests::{assert_refused, edit, nodes, outcome, set, settings, spec};
use crate::mysql::admin::provision::{Product, Vendor};
use crate::platform::distribution::Distribution;
use crate::platform::packages::Packages;
use crate::setup::facts::node::NodeFacts;

fn mysql_nodes() -> Vec<NodeFacts> {
    let mut nodes = nodes(2);
    for node in &mut nodes {
        edit(node).product = Product::identify("8.4.2").unwrap();
        node.packages.installed.clear();
    }
    nodes
}

fn on_rhel(mut nodes: Vec<NodeFacts>, installed: &[&str], offered: &[&str]) -> Vec<NodeFacts> {
    for node in &mut nodes {
        edit(node).distribution = Distribution::RedHat;
        node.packages = Packages::example(Distribution::RedHat, installed, offered);
    }
    nodes
}

#[test]
fn a_plan_for_rhel_has_nothing_of_debian() {
    let offered = ["pacemaker 2.1.9-1.el9", "mysql-server 8.4.6-1.el9"];
    for (nodes, unit) in [(mysql_nodes(), "mysqld.service"), (nodes(2), "mariadb.service")] {
        let mut nodes = on_rhel(nodes, &[], &offered);
        nodes[1].packages.disabled_repository = Some("highavailability".to_owned());
        let text = dry_run(&plan(&spec(2), &nodes));
        for part in [
            "dnf config-manager --set-enabled highavailability\ndnf install",
            "corosync pacemaker pacemaker-cli ",
            "cat >/etc/my.cnf.d/zz-baton.cnf",
            "ssl_ca = /etc/my.cnf.d/baton/ca.pem",
            &format!("systemctl stop {unit}"),
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(
            !text.contains("apt-get") && !text.contains("/etc/mysql/baton"),
            "{text}"
        );
    }
}

#[test]
fn rhel_needs_its_repository_and_no_upgrade_of_the_server() {
    assert_refused(&spec(2), &on_rhel(nodes(2), &[], &[]), "HighAvailability");
    let offered = ["pacemaker 2.1.9-1.el9", "mariadb-backup 3:10.11.11-1.el9"];
    let outdated = on_rhel(nodes(2), &["mariadb-server 3:10.11.6-1.el9"], &offered);
    assert_refused(&spec(2), &outdated, "which restarts it");
}

#[test]
fn distributions_and_vendors_are_never_mixed() {
    let mut mixed = nodes(2);
    mixed[1].packages.distribution = Distribution::RedHat;
    assert_refused(&spec(2), &mixed, "the RHEL family, and web1 one of the Debian family");

    let mut nodes = mysql_nodes();
    edit(&mut nodes[0]).vendor = Vendor::Percona;
    assert_refused(&spec(2), &nodes, "but web1 has Percona's build of MySQL 8.4.2");
    nodes[1].server = None;
    nodes[1].packages = Packages::example(Distribution::Debian, &[], &["mysql-server 8.4.2-1"]);
    assert_refused(&spec(2), &nodes, "does not offer Percona's build");
    nodes[1].packages = Packages::example(Distribution::Debian, &[], &["percona-server-server 8.4.2-2"]);
    assert!(dry_run(&plan(&spec(2), &nodes)).contains(" percona-server-server "));
}

#[test]
fn settings_and_engines_that_cannot_be_replicated_are_refused() {
    for (name, value) in [
        ("binlog_storage_engine", "innodb"),
        ("innodb_force_recovery", "1"),
        ("innodb_read_only", "ON"),
    ] {
        let mut nodes = nodes(2);
        set(&mut nodes[0], name, value);
        assert_refused(&spec(2), &nodes, name);
    }
    let mut group = mysql_nodes();
    set(
        &mut group[0],
        "group_replication_group_name",
        "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa",
    );
    assert_refused(&spec(2), &group, "Group Replication");
    let [mut mysql, mut mariadb] = [mysql_nodes(), nodes(2)];
    for nodes in [&mut mysql, &mut mariadb] {
        settings(&mut nodes[0]).tables.in_other_engines = vec!["`shop`.`rocks`".to_owned()];
    }
    assert_refused(&spec(2), &mysql, "would skip `shop`.`rocks`");
    assert_eq!(outcome(&spec(2), &mariadb), "web1 -> web2");
}
