//! `baton setup --dual-primary`: clients insert into both nodes through every fault, and no committed row is lost.

mod clients;
mod conflicts;
mod schema;
mod takeover;

use lab::sql::Endpoint;

use super::*;
use clients::Clients;

const BOTH: [&str; 2] = ["n1", "n2"];
const SALES: &str = "CREATE TABLE app.sales (id SERIAL PRIMARY KEY, token VARCHAR(30));
    INSERT INTO app.sales (token) VALUES ('before'), ('setup'); ALTER TABLE app.writes ADD id SERIAL;
    CREATE TABLE app.version (id INT PRIMARY KEY, v INT); INSERT INTO app.version VALUES (1, 0)";
/// A fenced node then stays off until the test powers it on.
const FENCE_OFF: &str = "crm_attribute --name stonith-action --update off";

#[test]
fn two_writable_mariadb_servers_lose_nothing() {
    let nodes = set_up(Flavour::Trixie, "--address $VIP/24");
    conflicts::resolve_first_write_of_n2(&nodes);
    let writers = start_writers(&nodes);
    go_through_faults(&nodes, &writers);
    stop_and_compare(&nodes, &writers);
}

#[test]
#[ignore = "release check"]
fn a_mariadb_pair_is_stopped_node_by_node_without_a_failed_request() {
    let (nodes, writers) = pair(Flavour::Trixie, "--address $VIP/24");
    takeover::drained_stops(&nodes, &writers);
    stop_and_compare(&nodes, &writers);
}

#[test]
#[ignore = "release check"]
fn two_writable_mysql_servers_lose_nothing() {
    let (nodes, writers) = pair(Flavour::Sid, "--address $VIP/24");
    go_through_faults(&nodes, &writers);
    takeover::drained_stops(&nodes, &writers);
    stop_and_compare(&nodes, &writers);
    writers.resume();
    // The virtual IP returns to n1.
    nodes.run_on_n1("baton standby n2 --yes && baton unstandby n2");
    await_pair(&nodes, &writers);
    go_through_network_faults(&nodes, &writers);
}

#[test]
#[ignore = "release check"]
fn a_mariadb_pair_is_maintained_and_recovered() {
    maintain_and_recover(Flavour::Trixie);
}

#[test]
#[ignore = "release check"]
fn a_mysql_pair_is_maintained_and_recovered() {
    maintain_and_recover(Flavour::Sid);
}

fn pair(flavour: Flavour, vip: &str) -> (Nodes, Clients) {
    let nodes = set_up(flavour, vip);
    let writers = start_writers(&nodes);
    (nodes, writers)
}

fn set_up(flavour: Flavour, vip: &str) -> Nodes {
    let nodes = Nodes::start(2, flavour);
    nodes.sql("n1", &format!("{}; {SALES}", schema()));
    // The lab has no DNS server that could name the clients.
    nodes.run_on_n1("printf '[mysqld]\\nskip_name_resolve\\n' >/etc/mysql/conf.d/clients.cnf");
    for node in BOTH {
        nodes.sh(node, ALERT_PROGRAM).expect(0);
    }
    let setup = nodes.setup(2).replace("--address $VIP/24", vip);
    let told = nodes.run_on_n1(&format!(
        "{setup} --dual-primary --client $NET.1 --serve=node --alert-program /root/alert --alert-delay 1s"
    ));
    assert!(told.contains("n1 and n2 are both writable"), "{told}");
    nodes
}

fn start_writers(nodes: &Nodes) -> Clients {
    let writers = Clients::start(nodes);
    await_pair(nodes, &writers);
    eventually("a metric for the lag", TIMEOUT, || {
        get(nodes, "n1", "metrics").find(r#"baton_replica_lag_seconds{resource="db",node="n1"} 0"#)
    });
    writers
}

fn await_pair(nodes: &Nodes, writers: &Clients) {
    nodes.until("n1", "baton status");
    for node in BOTH {
        writers.await_commits(node);
        await_route(nodes, node, "primary", "200");
    }
}

/// The status code, and then the body.
fn get(nodes: &Nodes, node: &str, route: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--include", "--noproxy", "*", "--max-time", &max_time(10)]);
    curl.arg(format!("http://{}:8008/{route}", nodes.address(node)));
    run(curl).stdout.trim_start_matches("HTTP/1.1 ").to_owned()
}

fn await_route(nodes: &Nodes, node: &str, route: &str, code: &str) {
    let what = format!("{code} for /{route} on {node}");
    eventually(&what, TIMEOUT, || {
        get(nodes, node, route).starts_with(code).then_some(())
    });
}

fn await_status(nodes: &Nodes, node: &str, text: &str) {
    nodes.until(node, &format!("baton status --json | grep --fixed-strings '{text}'"));
}

/// Neither server is written to meanwhile.
fn await_equal(nodes: &Nodes, table: &str) {
    eventually(&format!("equal checksums of {table}"), TIMEOUT, || {
        let [one, other] = BOTH.map(|node| nodes.sql(node, &format!("CHECKSUM TABLE app.{table}")));
        (one == other && !one.contains("NULL")).then_some(())
    });
}

fn stop_and_compare(nodes: &Nodes, writers: &Clients) {
    writers.pause();
    BOTH.iter()
        .for_each(|node| await_writes_at(&nodes.server(node), &writers.committed()));
    await_equal(nodes, "writes");
    await_equal(nodes, "sales");
    let wrong_keys = "SELECT COUNT(*) FROM app.writes WHERE writer < 30 AND id % 2 <> writer DIV 10 % 2";
    assert_eq!(nodes.sql("n1", wrong_keys).trim(), "0");
}

fn go_through_faults(nodes: &Nodes, writers: &Clients) {
    assert_only_fencing_is_untested(nodes);
    takeover::crash_with_backlog(nodes, writers);
    check_history(nodes);
    conflicts::resolve_in_favour_of_n2(nodes);
    await_pair(nodes, writers);
    schema::crossed_change_is_reported(nodes);
    await_pair(nodes, writers);
}

/// It outlives Pacemaker's own record of the crash.
fn check_history(nodes: &Nodes) {
    nodes.until(
        "n1",
        "crm_attribute --name baton-db-incidents --query | grep server-failed",
    );
    nodes.until(
        "n1",
        "crm_mon --output-as=xml >/tmp/status && ! grep '<failure ' /tmp/status",
    );
    let history = nodes.run_on("n2", "baton history");
    // The reason depends on whether a monitor was connected at the moment of the crash.
    assert!(history.contains("n1  the server failed: the server "), "{history}");
}

fn go_through_network_faults(nodes: &Nodes, writers: &Clients) {
    takeover::lost_acknowledgement(nodes, writers);
    await_pair(nodes, writers);
    nodes.run_on_n1(FENCE_OFF);
    partition(nodes, writers);
    isolation_and_stale_boot(nodes, writers);
    let history = nodes.run_on("n2", "baton history");
    assert!(history.contains("n1  the node was fenced"), "{history}");
    loss_of_all_but_corosync(nodes, writers);
    takeover::standby_with_stopped_applier(nodes, writers);
    conflicts::resolve_reused_unique_key(nodes);
    await_pair(nodes, writers);
    stop_and_compare(nodes, writers);
}

/// While fencing is impossible, neither node commits.
fn partition(nodes: &Nodes, writers: &Clients) {
    nodes.run_on_n1("crm_resource --resource fence --meta --set-parameter target-role --parameter-value Stopped");
    nodes.until("n2", "crm_mon --one-shot --inactive | grep 'fence.*Stopped (disabled)'");
    nodes.lab(&["cut", "n2"]);
    await_status(nodes, "n1", "cannot continue alone until n2 is fenced");
    await_status(nodes, "n2", "cannot continue alone until n1 is fenced");
    let before = writers.count("n1");
    let insert = "timeout 2 $(command -v mariadb || command -v mysql) --execute 'INSERT INTO app.sales VALUES ()'";
    for node in BOTH {
        nodes.sh(node, insert).expect(124);
    }
    assert_eq!(writers.count("n1"), before);
    nodes.run_on_n1("crm_resource --resource fence --meta --delete-parameter target-role");
    writers.await_commits("n1");
    await_writes_at(&nodes.server("n1"), &writers.committed());
    nodes.lab(&["poweron", "n2"]);
    await_pair(nodes, writers);
}

/// n1, which has the virtual IP, loses its network: n2 powers it off and continues. Then n2 loses power, and n1 boots first.
fn isolation_and_stale_boot(nodes: &Nodes, writers: &Clients) {
    assert_eq!(client::host_name(&Endpoint::at(&nodes.lab.vip())), "n1");
    nodes.lab(&["cut", "n1"]);
    await_status(nodes, "n2", "Only n2 is writable. n2 serves");
    writers.await_commits("n2");
    await_writes_at(&nodes.server("n2"), &writers.committed());
    assert_eq!(client::host_name(&Endpoint::at(&nodes.lab.vip())), "n2");
    nodes.until(
        "n2",
        r#"grep --quiet 'n1&quot;,&quot;event&quot;:&quot;fenced' /var/lib/pacemaker/cib/cib.xml"#,
    );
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
    assert_writes_at(&nodes.server("n1"), &committed);
    await_pair(nodes, writers);
}

/// The node with the virtual IP is stopped, and stays read-only until its network is back.
fn loss_of_all_but_corosync(nodes: &Nodes, writers: &Clients) {
    let vip = Endpoint::at(&nodes.lab.vip());
    let cut = client::host_name(&vip);
    let other = if cut == "n1" { "n2" } else { "n1" };
    let rules =
        "table inet cut { chain in { type filter hook input priority 0; udp dport 5405 accept; iifname eth0 drop; }; }";
    nodes.run_on(&cut, &format!("nft '{rules}'"));
    await_status(nodes, other, &format!("Only {other} is writable"));
    writers.await_commits(other);
    nodes.until(other, "ip address | grep --word-regexp $VIP");
    assert_eq!(client::host_name(&vip), other);
    await_status(nodes, other, "does not answer ping");
    nodes.run_on(&cut, "nft delete table inet cut");
    await_pair(nodes, writers);
}

fn boot_alone(nodes: &Nodes, node: &str, peer: &str) {
    nodes.lab(&["poweron", node]);
    await_status(nodes, node, &format!("baton confirm-off {peer}"));
    nodes.run_on(node, &format!("baton confirm-off {peer} --yes"));
}

/// Without a virtual IP.
fn maintain_and_recover(flavour: Flavour) {
    let (nodes, writers) = pair(flavour, "--without-address");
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
    nodes.run_on_n1("baton restart --yes");
    await_pair(&nodes, &writers);
    enable_event_of_second_node(&nodes);
    check_haproxy_keeps_one_server(&nodes, &writers);
    nodes.sql("n2", "STOP REPLICA");
    await_pair(&nodes, &writers);
    block_replication(&nodes, &writers);
    nodes.run_on_n1("baton rebuild n1 --yes");
    await_pair(&nodes, &writers);
    takeover::blocked_during_rejoin(&nodes, &writers);

    nodes.run_on_n1(FENCE_OFF);
    nodes.run_on_n1("baton standby n2 --yes");
    nodes.sh("n1", "baton standby n1 --yes").expect(1);
    nodes.until("n1", "test -e /var/lib/baton/db/has-all-commits.json");
    BOTH.iter().for_each(|node| nodes.lab(&["poweroff", node]));
    boot_alone(&nodes, "n1", "n2");
    writers.await_commits("n1");
    nodes.lab(&["poweron", "n2"]);
    nodes.until("n1", "baton unstandby n2");
    await_pair(&nodes, &writers);

    takeover::return_after_accepted_loss(&nodes, &writers);

    // n2 has received rows that it has not applied.
    nodes.sql("n2", "STOP REPLICA SQL_THREAD");
    writers.await_commits("n1");
    BOTH.iter().for_each(|node| nodes.lab(&["pause", node]));
    BOTH.iter().for_each(|node| nodes.lab(&["poweroff", node]));
    boot_alone(&nodes, "n2", "n1");
    await_status(&nodes, "n2", "baton accept-loss");
    nodes.run_on("n2", "baton accept-loss --lost n1");
    writers.await_commits("n2");
    await_writes_at(&nodes.server("n2"), &writers.committed());
    nodes.lab(&["poweron", "n1"]);
    await_pair(&nodes, &writers);
    stop_and_compare(&nodes, &writers);

    conflicts::rebuild_where_repair_is_impossible(&nodes);
    refuse_removal_after_a_change(&nodes);
    nodes.run_on_n1("baton remove --all --yes");
    nodes.sql("n1", "INSERT INTO app.sales (token) VALUES ('afterwards')");
    await_equal(&nodes, "sales");
}

/// The peer is put in standby while the question is open.
fn refuse_removal_after_a_change(nodes: &Nodes) {
    nodes.run_on_n1(
        ": >/tmp/asked; { until grep -q Continue /tmp/asked; do sleep 0.2; done; baton standby n2 --yes >&2; echo y; } |
        script --quiet --command 'baton remove --all' /dev/null >/tmp/asked; grep 'changed in the meantime' /tmp/asked",
    );
    nodes.run_on_n1("baton unstandby n2");
    nodes.until("n1", "baton status");
}

fn enable_event_of_second_node(nodes: &Nodes) {
    nodes.run_on_n1("crm_resource --resource db --set-parameter event_scheduler --parameter-value true");
    nodes.sql(
        "n2",
        "CREATE EVENT app.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO app.sales (token) VALUES ('tick')",
    );
    await_status(nodes, "n2", "these events do not run");
    nodes.run_on_n1("baton doctor | grep 'ALTER .*EVENT' >/tmp/enable && sh -e /tmp/enable");
    eventually("the event's row", TIMEOUT, || {
        nodes.sql("n2", "SELECT token FROM app.sales").find("tick")
    });
    nodes.sql("n1", "DROP EVENT app.tick");
}

fn check_haproxy_keeps_one_server(nodes: &Nodes, writers: &Clients) {
    let ask = "$(command -v mariadb || command -v mysql) -uapp -papp -h127.0.0.1 -P3307 -Ne 'SELECT @@hostname'";
    let answers = || words(&nodes.run_on_n1(&format!("for try in 1 2 3; do {ask}; done")));
    nodes.run_on_n1(&format!(
        "set -e; {INSTALL} haproxy
        sed \"s/192.0.2/$NET/\" /usr/share/baton/haproxy.cfg >/etc/haproxy/haproxy.cfg; systemctl restart haproxy"
    ));
    assert_eq!(answers(), "n1 n1 n1");
    nodes.run_on_n1("baton standby n1 --yes");
    nodes.until("n1", &format!("{ask} | grep n2"));
    nodes.run_on_n1("baton unstandby n1");
    await_pair(nodes, writers);
    nodes.until("n1", "journalctl --unit haproxy | grep 'primary/n1 is UP'");
    assert_eq!(answers(), "n2 n2 n2");
}

fn block_port(nodes: &Nodes) {
    let peer = nodes.address("n2");
    nodes.run_on_n1(&format!(
        "nft 'add table ip block; add chain ip block in {{ type filter hook input priority -500; }};
        add rule ip block in ip saddr {peer} tcp dport 3306 drop; add rule ip block in ip saddr {peer} tcp sport 3306 drop'"
    ));
}

/// Corosync still works, so Pacemaker fences neither node. One of them must give way.
fn block_replication(nodes: &Nodes, writers: &Clients) {
    block_port(nodes);
    await_status(nodes, "n1", "Only n1 is writable");
    writers.await_commits("n1");
    nodes.run_on_n1("nft delete table ip block");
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
