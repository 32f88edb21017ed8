//! `baton setup --dual-primary`: clients insert into both nodes through every fault, and no committed row is lost.

#[path = "dual_primary/conflicts.rs"]
mod conflicts;
#[path = "dual_primary/writers.rs"]
mod writers;

use std::collections::BTreeSet;

use mysql::prelude::Queryable;
use writers::Writers;

use super::*;

const BOTH: [&str; 2] = ["n1", "n2"];
const PATIENCE: Duration = Duration::from_secs(180);
const SALES: &str = "CREATE TABLE shop.sales (id SERIAL PRIMARY KEY, token VARCHAR(30));
    INSERT INTO shop.sales (token) VALUES ('before'), ('setup')";
/// A fenced node then stays off until the test powers it on.
const FENCE_OFF: &str = "crm_attribute --name stonith-action --update off";

#[test]
fn two_writable_mariadb_servers_lose_nothing() {
    let (nodes, mut writers) = pair("trixie", "--address $VIP/24");
    go_through_faults(&nodes, &mut writers);
}

#[test]
#[ignore = "six minutes"]
fn two_writable_mysql_servers_lose_nothing() {
    let (nodes, mut writers) = pair("sid", "--address $VIP/24");
    go_through_faults(&nodes, &mut writers);
}

#[test]
#[ignore = "five minutes"]
fn a_mariadb_pair_is_maintained_and_recovered() {
    maintain_and_recover("trixie");
}

#[test]
#[ignore = "six minutes"]
fn a_mysql_pair_is_maintained_and_recovered() {
    maintain_and_recover("sid");
}

fn address(nodes: &Nodes, node: &str) -> String {
    format!("{}.1{}", nodes.net, &node[1..])
}

fn pair(flavour: &str, vip: &str) -> (Nodes, Writers) {
    let nodes = Nodes::start(2, flavour);
    nodes.sql("n1", &format!("{SHOP}; {SALES}"));
    // The lab has no DNS server that could name the clients.
    nodes.type_there("printf '[mysqld]\\nskip_name_resolve\\n' >/etc/mysql/conf.d/clients.cnf");
    for node in BOTH {
        nodes.sh(node, conflicts::ALERT_PROGRAM).expect(0);
    }
    let setup = nodes.setup(2).replace("--address $VIP/24", vip);
    let told = nodes.type_there(&format!(
        "{setup} --dual-primary --client $NET.1 --serve=node --alert-program /root/alert --alert-delay 1s"
    ));
    assert!(told.contains("n1 and n2 are both writable"), "{told}");
    let writers = Writers::start(&nodes);
    await_pair(&nodes, &writers);
    support::eventually("a metric for the lag", PATIENCE, || {
        get(&nodes, "n1", "metrics").find(r#"baton_replica_lag_seconds{resource="db",node="n1"} 0"#)
    });
    (nodes, writers)
}

fn await_pair(nodes: &Nodes, writers: &Writers) {
    nodes.until("n1", "baton status");
    for node in BOTH {
        writers.await_commits(node);
        await_route(nodes, node, "primary", "200");
    }
}

/// The status code, and then the body.
fn get(nodes: &Nodes, node: &str, route: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--include", "--noproxy", "*", "--max-time", "10"]);
    curl.arg(format!("http://{}:8008/{route}", address(nodes, node)));
    run(curl).stdout.trim_start_matches("HTTP/1.1 ").to_owned()
}

fn await_route(nodes: &Nodes, node: &str, route: &str, code: &str) {
    let what = format!("{code} for /{route} on {node}");
    support::eventually(&what, PATIENCE, || {
        get(nodes, node, route).starts_with(code).then_some(())
    });
}

fn await_status(nodes: &Nodes, node: &str, text: &str) {
    nodes.until(node, &format!("baton status --json | grep --fixed-strings '{text}'"));
}

fn await_rows(nodes: &Nodes, node: &str, committed: &BTreeSet<String>) {
    support::eventually(&format!("every committed row on {node}"), PATIENCE, || {
        let rows = nodes.sql(node, "SELECT token FROM shop.sales");
        committed
            .is_subset(&rows.lines().map(str::to_owned).collect())
            .then_some(())
    });
}

/// Neither server is written to meanwhile.
fn await_equal(nodes: &Nodes, table: &str) {
    support::eventually(&format!("equal checksums of {table}"), PATIENCE, || {
        let [one, other] = BOTH.map(|node| nodes.sql(node, &format!("CHECKSUM TABLE shop.{table}")));
        (one == other && !one.contains("NULL")).then_some(())
    });
}

fn stop_and_compare(nodes: &Nodes, writers: &mut Writers) {
    writers.stop();
    BOTH.iter()
        .for_each(|node| await_rows(nodes, node, &writers.committed()));
    await_equal(nodes, "sales");
    let wrong_keys = "SELECT COUNT(*) FROM shop.sales WHERE token LIKE 'n%' AND id % 2 <> SUBSTRING(token, 2, 1) % 2";
    assert_eq!(nodes.sql("n1", wrong_keys).trim(), "0");
}

fn go_through_faults(nodes: &Nodes, writers: &mut Writers) {
    nodes.type_there(FENCE_OFF);
    nodes.lab(&["kill", "n2"]);
    writers.await_commits("n1");
    await_pair(nodes, writers);
    conflicts::resolve_in_favour_of_n2(nodes);
    await_pair(nodes, writers);
    partition(nodes, writers);
    power_cut_and_stale_boot(nodes, writers);
    stop_and_compare(nodes, writers);
}

/// While fencing is impossible, neither node commits.
fn partition(nodes: &Nodes, writers: &Writers) {
    nodes.type_there("crm_resource --resource fence --meta --set-parameter target-role --parameter-value Stopped");
    nodes.until("n2", "crm_mon --one-shot --inactive | grep 'fence.*Stopped (disabled)'");
    nodes.lab(&["cut", "n2"]);
    await_status(nodes, "n1", "cannot continue alone until n2 is fenced");
    await_status(nodes, "n2", "cannot continue alone until n1 is fenced");
    let before = writers.count("n1");
    let insert = "timeout 2 $(command -v mariadb || command -v mysql) --execute 'INSERT INTO shop.sales VALUES ()'";
    for node in BOTH {
        nodes.sh(node, insert).expect(124);
    }
    assert_eq!(writers.count("n1"), before);
    nodes.type_there("crm_resource --resource fence --meta --delete-parameter target-role");
    writers.await_commits("n1");
    await_rows(nodes, "n1", &writers.committed());
    nodes.lab(&["poweron", "n2"]);
    await_pair(nodes, writers);
}

/// n1 loses power, and n2 continues. Then n2 loses power too, and n1 boots first.
fn power_cut_and_stale_boot(nodes: &Nodes, writers: &Writers) {
    nodes.lab(&["poweroff", "n1"]);
    await_status(nodes, "n2", "Only n2 is writable. n2 serves");
    writers.await_commits("n2");
    await_rows(nodes, "n2", &writers.committed());
    let through_vip = writers::connect(&format!("{}.100", nodes.net))
        .unwrap()
        .query_first("SELECT @@hostname");
    assert_eq!(through_vip.unwrap(), Some("n2".to_owned()));
    nodes.lab(&["poweroff", "n2"]);
    let before = writers.count("n1");
    boot_alone(nodes, "n1", "n2");
    await_status(nodes, "n1", "stays read-only, because n2 may have committed");
    await_route(nodes, "n1", "liveness", "200");
    assert!(get(nodes, "n1", "primary").starts_with("503"));
    assert_eq!(writers.count("n1"), before);
    let committed = writers.committed();
    nodes.lab(&["poweron", "n2"]);
    // As soon as it is writable, it has them.
    writers.await_commits("n1");
    let rows = nodes.sql("n1", "SELECT token FROM shop.sales");
    assert!(committed.is_subset(&rows.lines().map(str::to_owned).collect()));
    await_pair(nodes, writers);
}

fn boot_alone(nodes: &Nodes, node: &str, peer: &str) {
    nodes.lab(&["poweron", node]);
    await_status(nodes, node, &format!("baton confirm-off {peer}"));
    finish(&mut nodes.shell(node, &format!("baton confirm-off {peer} --yes")));
}

/// Without a virtual IP.
fn maintain_and_recover(flavour: &str) {
    let (nodes, mut writers) = pair(flavour, "--without-address");
    let findings = nodes.sh("n1", "baton doctor").stdout;
    for unfounded in [
        "Critical",
        "promot",
        "gtid_domain_id",
        "auto_increment",
        "priority",
        "scheduler",
    ] {
        assert!(!findings.contains(unfounded), "{findings}");
    }
    nodes.type_there("baton restart --yes");
    await_pair(&nodes, &writers);
    enable_event_of_second_node(&nodes);
    check_haproxy_keeps_one_server(&nodes, &writers);
    nodes.sql("n2", "STOP REPLICA");
    await_pair(&nodes, &writers);
    block_replication(&nodes, &writers);
    nodes.type_there("baton rebuild n1 --yes");
    await_pair(&nodes, &writers);

    nodes.type_there(FENCE_OFF);
    nodes.type_there("baton standby n2 --yes");
    nodes.sh("n1", "baton standby n1 --yes").expect(1);
    nodes.until("n1", "test -e /var/lib/baton/db/has-all-commits.json");
    BOTH.iter().for_each(|node| nodes.lab(&["poweroff", node]));
    boot_alone(&nodes, "n1", "n2");
    writers.await_commits("n1");
    nodes.lab(&["poweron", "n2"]);
    nodes.until("n1", "baton unstandby n2");
    await_pair(&nodes, &writers);

    // n2 has received rows that it has not applied.
    nodes.sql("n2", "STOP REPLICA SQL_THREAD");
    writers.await_commits("n1");
    BOTH.iter().for_each(|node| nodes.lab(&["pause", node]));
    BOTH.iter().for_each(|node| nodes.lab(&["poweroff", node]));
    boot_alone(&nodes, "n2", "n1");
    await_status(&nodes, "n2", "baton accept-loss");
    finish(&mut nodes.shell("n2", "baton accept-loss --lost n1"));
    writers.await_commits("n2");
    await_rows(&nodes, "n2", &writers.committed());
    nodes.lab(&["poweron", "n1"]);
    await_pair(&nodes, &writers);
    stop_and_compare(&nodes, &mut writers);

    conflicts::rebuild_where_repair_is_impossible(&nodes);
    nodes.type_there("baton remove --all --yes");
    nodes.sql("n1", "INSERT INTO shop.sales (token) VALUES ('afterwards')");
    await_equal(&nodes, "sales");
}

fn enable_event_of_second_node(nodes: &Nodes) {
    nodes.type_there("crm_resource --resource db --set-parameter event_scheduler --parameter-value true");
    nodes.sql(
        "n2",
        "CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.sales (token) VALUES ('tick')",
    );
    await_status(nodes, "n2", "these events do not run");
    nodes.type_there("baton doctor | grep 'ALTER .*EVENT' >/tmp/enable && sh -e /tmp/enable");
    support::eventually("the event's row", PATIENCE, || {
        nodes.sql("n2", "SELECT token FROM shop.sales").find("tick")
    });
    nodes.sql("n1", "DROP EVENT shop.tick");
}

fn check_haproxy_keeps_one_server(nodes: &Nodes, writers: &Writers) {
    let ask = "$(command -v mariadb || command -v mysql) -uapp -papp -h127.0.0.1 -P3307 -Ne 'SELECT @@hostname'";
    let answers = || words(&nodes.type_there(&format!("for try in 1 2 3; do {ask}; done")));
    nodes.type_there(&format!(
        "set -e; {INSTALL} haproxy
        sed \"s/192.0.2/$NET/\" /usr/share/baton/haproxy.cfg >/etc/haproxy/haproxy.cfg; systemctl restart haproxy"
    ));
    assert_eq!(answers(), "n1 n1 n1");
    nodes.type_there("baton standby n1 --yes");
    nodes.until("n1", &format!("{ask} | grep n2"));
    nodes.type_there("baton unstandby n1");
    await_pair(nodes, writers);
    nodes.until("n1", "journalctl --unit haproxy | grep 'primary/n1 is UP'");
    assert_eq!(answers(), "n2 n2 n2");
}

/// Corosync still works, so Pacemaker fences neither node. One of them must give way.
fn block_replication(nodes: &Nodes, writers: &Writers) {
    let peer = address(nodes, "n2");
    nodes.type_there(&format!(
        "nft 'add table ip block; add chain ip block in {{ type filter hook input priority -500; }};
        add rule ip block in ip saddr {peer} tcp dport 3306 drop; add rule ip block in ip saddr {peer} tcp sport 3306 drop'"
    ));
    await_status(nodes, "n1", "Only n1 is writable");
    writers.await_commits("n1");
    nodes.type_there("nft delete table ip block");
    await_pair(nodes, writers);
    for node in BOTH {
        let log = nodes
            .sh(node, "grep 'dual-primary(' /var/log/pacemaker/pacemaker.log")
            .stdout;
        assert!(
            !log.contains("did not stop in time") && !log.contains("rebuild"),
            "{log}"
        );
    }
}
