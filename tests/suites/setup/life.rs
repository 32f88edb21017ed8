//! A pair's whole life under the production workload, on `baton` commands alone; and the other ways through an upgrade.

use lab::contents::{Contents, Scope};
use lab::family::Family;
use lab::production::{Application, Workload, require_idle};
use lab::sql::{self, Account, Endpoint};

use super::changes::{change_passwords, move_data_node_by_node};
use super::*;

const NO_DNS: &str = r"printf '[mysqld]\nskip_name_resolve\n' >/etc/mysql/conf.d/lab.cnf";
const OLD_PLUGIN: &str = "default_authentication_plugin = mysql_native_password";
const NO_RETURN: &str = "POINT OF NO RETURN";

/// A pair with the production workload and tested backups. With MySQL 8.0, all accounts have `mysql_native_password`.
fn in_production(flavour: Flavour) -> (Nodes, Application) {
    let nodes = Nodes::start(2, flavour);
    let family = flavour.family();
    let workload = Workload {
        family,
        seed: 1,
        megabytes: Workload::SMALL,
    };
    let service = family.client();
    let mut settings = workload.settings();
    if flavour == Flavour::MySql80 {
        settings += &format!("{OLD_PLUGIN}\n");
    }
    nodes.run_on("n2", NO_DNS);
    nodes.run_on_n1(&format!(
        "{NO_DNS}\ncat >/etc/mysql/{service}.conf.d/production.cnf <<'END'\n{settings}END\nsystemctl restart {service}"
    ));
    must(sql::make_administrator(&nodes.lab));
    must(workload.load(&mut administrator(&nodes, "n1")));
    nodes.start_client();
    nodes.run_on_n1(&format!("{} --client $NET.0/24", nodes.setup(2)));
    must(sql::make_administrator(&nodes.lab));
    nodes.write_to_vip();
    nodes.run_on_n1("baton backup setup /srv/backups --verify-hours 0");
    (nodes, Application::new(workload))
}

fn administrator(nodes: &Nodes, node: &str) -> mysql::Conn {
    nodes.server(node).connect(Account::Administrator, TIMEOUT).unwrap()
}

/// Runs `baton upgrade` on the node that stays up, and returns its output.
fn upgrade(nodes: &Nodes, node: &str, arguments: &str) -> String {
    words(&nodes.run_on(node, &format!("baton upgrade {arguments} --yes")))
}

fn refusal(nodes: &Nodes, node: &str, command: &str) -> String {
    words(&nodes.sh(node, command).expect(1).stdout)
}

/// Takes the next node out of service, installs the packages of `flavour` there, and brings it back.
fn upgrade_node(nodes: &Nodes, node: &str, other: &str, flavour: Flavour) -> String {
    // The replica's mariadb-upgrade must have finished.
    nodes.until(
        other,
        &format!("baton upgrade --dry-run | grep 'The server on {node} will be stopped'"),
    );
    let told = upgrade(nodes, other, "");
    assert!(upgrade(nodes, other, "").contains(&format!("Next: on {node}, install")));
    install(nodes, node, other, flavour);
    told
}

fn install(nodes: &Nodes, node: &str, other: &str, flavour: Flavour) {
    nodes.lab(&["upgrade", node, flavour.name()]);
    nodes.run_on(node, "systemctl start pacemaker");
    nodes.until(other, &format!("baton status | grep '^{node} *standby'"));
    assert!(upgrade(nodes, other, "").contains(&format!("{node} is back in service")));
    nodes.until(other, "baton status");
}

fn upgrade_both(nodes: &Nodes, flavour: Flavour) {
    let began = Instant::now();
    let primary = nodes.primary();
    let replica = if primary == "n1" { "n2" } else { "n1" };
    assert!(!upgrade_node(nodes, replica, &primary, flavour).contains(NO_RETURN));
    let status = words(&nodes.run_on(replica, "baton status"));
    assert!(
        status.contains(&format!("also a reboot of {primary}, would promote")),
        "{status}"
    );
    assert!(refusal(nodes, replica, "baton restart --yes").contains("cannot be undone"));
    nodes.until(&primary, "systemd-inhibit --list | grep 'baton.*shutdown'");
    assert!(upgrade_node(nodes, &primary, replica, flavour).contains(NO_RETURN));
    nodes.until("n1", "baton upgrade | grep 'The upgrade is finished'");
    nodes.run_on(&primary, "! systemd-inhibit --list | grep baton");
    nodes.finish_change("a major upgrade", began);
}

fn add_machine(nodes: &Nodes, flavour: Flavour) -> String {
    nodes.lab(&["machine", "n3", flavour.name()]);
    let fence = nodes.fence_device(&["n3"]);
    words(&nodes.run_on("n2", &format!("baton add $NET.13 --fence '{fence}' --yes")))
}

/// The clients must be stopped.
fn check_ledger(nodes: &Nodes, application: &Application, servers: &[&str]) {
    nodes.stop_client();
    let primary = nodes.primary();
    let contents = |node: &str| Contents::read(administrator(nodes, node), nodes.lab.family(), Scope::Schema("store"));
    must(support::wait::until("an idle primary", TIMEOUT, || {
        require_idle(&mut administrator(nodes, &primary))
    }));
    for node in servers {
        must(support::wait::until("equal rows", TIMEOUT, || {
            contents(node)?.require_equal(&contents(&primary)?)
        }));
        must(application.check(&mut administrator(nodes, node)));
        nodes.await_all_writes(node);
    }
}

fn live(old: Flavour, new: Flavour, series: &str) {
    let (nodes, application) = in_production(old);
    let nodes = &nodes;
    let clients = application.start(&Endpoint::at(&nodes.lab.vip()));
    move_data_node_by_node(nodes);
    let begin = format!("baton upgrade --to {series} --yes");
    assert!(refusal(nodes, "n1", &begin).contains("no current backup has passed a test restore"));
    nodes.run_on_n1("baton backup test");
    if old == Flavour::MySql80 {
        check_native_password(nodes, &begin);
        let is_large = std::thread::available_parallelism().unwrap().get() >= 32;
        let has_log_writers = nodes.sql("n2", "SELECT @@innodb_log_writer_threads") == "1\n";
        assert_eq!(has_log_writers, is_large);
    }
    change_passwords(nodes);
    let told = words(&nodes.run_on_n1(&begin));
    let (kept, value) = match old.family() {
        Family::MariaDb => ("innodb_snapshot_isolation", "0\n"),
        Family::MySql => ("restrict_fk_on_non_standard_key", "0\n"),
    };
    assert!(told.contains(&format!("{kept}: OFF -> ON")), "{told}");
    upgrade_both(nodes, new);
    for node in ["n1", "n2"] {
        assert_eq!(nodes.sql(node, &format!("SELECT @@{kept}")), value);
    }

    let primary = nodes.primary();
    nodes.sql(&primary, "INSERT INTO app.orders VALUES (1), (2); DO SLEEP(2)");
    let moment = nodes.run_on_n1("date '+%F %T'; sleep 2");
    nodes.sql(&primary, "DELETE FROM app.orders");
    let began = Instant::now();
    add_machine(nodes, new);
    nodes.run_on("n2", "baton switchover n3 --yes");
    nodes.finish_change("a new machine", began);
    assert_eq!(nodes.sql("n3", &format!("SELECT @@{kept}")), value);
    // The counting client runs in the network of n1, which stays up.
    nodes.run_on("n2", "baton remove n1 --yes");
    nodes.finish_change("the removal of a node", began);
    nodes.run_on(
        "n2",
        &format!("baton restore --until '{}' --table app.orders --yes", moment.trim()),
    );
    assert_eq!(nodes.sql("n3", "SELECT COUNT(*) FROM app.orders"), "2\n");
    nodes.until("n2", "baton status");
    must(support::wait::until("every kind of request", TIMEOUT, || {
        application.require_full_round(began)
    }));
    drop(clients);
    check_ledger(nodes, &application, &["n2", "n3"]);
}

/// Releases up to 1.1 created baton's accounts with the server's default plugin.
fn check_native_password(nodes: &Nodes, begin: &str) {
    let primary = nodes.primary();
    let password = nodes.run_on_n1("cat /etc/baton/admin.password");
    assert_eq!(
        nodes.sql(
            &primary,
            "SELECT DISTINCT plugin FROM mysql.user WHERE User LIKE 'baton%'"
        ),
        "caching_sha2_password\n"
    );
    nodes.sql(
        &primary,
        &format!("ALTER USER baton_admin@localhost IDENTIFIED WITH mysql_native_password BY '{password}'"),
    );
    assert!(nodes.sh("n1", "baton doctor --json").stdout.contains("native-password"));
    let told = refusal(nodes, "n1", begin);
    assert!(
        told.contains("baton change-passwords") && told.contains("rejects default_authentication_plugin"),
        "{told}"
    );
    assert!(refusal(nodes, "n1", "baton upgrade --to 9.7 --yes").contains("upgrade to 8.4 first"));
    for node in ["n1", "n2"] {
        nodes.run_on(
            node,
            "sed -i 's/^default_auth/loose_&/' /etc/mysql/mysql.conf.d/production.cnf",
        );
    }
}

#[test]
#[ignore = "release check"]
fn a_mariadb_pair_lives_from_debian_12_to_13() {
    live(Flavour::Bookworm, Flavour::Trixie, "11.8");
}

#[test]
#[ignore = "release check"]
fn a_mysql_pair_lives_from_8_0_to_8_4() {
    live(Flavour::MySql80, Flavour::MySql84, "8.4");
}

/// A pair with the counting client alone.
fn serving(flavour: Flavour) -> Nodes {
    let nodes = Nodes::start(2, flavour);
    nodes.start_client();
    nodes.run_on_n1(&format!("{NO_DNS}\n{} --client $NET.0/24", nodes.setup(2)));
    nodes.write_to_vip();
    nodes
}

/// n2 is upgraded, goes back, and is upgraded again. Then the primary is rebooted.
fn go_back_and_reboot(old: Flavour, new: Flavour, series: &str) {
    let nodes = &serving(old);
    let begin = format!("--to {series} --without-backup");
    upgrade(nodes, "n1", &begin);
    upgrade_node(nodes, "n2", "n1", new);
    let way_back = refusal(nodes, "n1", "baton upgrade --cancel --yes");
    assert!(way_back.contains("baton add n2") && way_back.contains("baton rebuild n2"));
    nodes.run_on_n1("baton standby n2 --yes");
    if old == Flavour::Bookworm {
        nodes.lab(&["shutdown", "n2"]);
        nodes.lab(&["machine", "n2", old.name()]);
        nodes.run_on_n1("baton add n2 --yes");
    } else {
        nodes.lab(&["upgrade", "n2", old.name()]);
        nodes.run_on_n1("baton rebuild n2 --yes");
    }
    upgrade(nodes, "n1", "--cancel");
    nodes.until("n1", "baton status");
    nodes.run_on_n1("baton switchover n2 --yes && baton switchover n1 --yes");

    upgrade(nodes, "n1", &begin);
    upgrade_node(nodes, "n2", "n1", new);
    nodes.stop_client();
    nodes.reboot(&["n1"]);
    nodes.until(
        "n1",
        &format!("journalctl --merge --unit baton-handover | grep '{NO_RETURN}'"),
    );
    nodes.until("n2", "baton status | grep 'has passed its point of no return'");
    if old == Flavour::Bookworm {
        nodes.until("n1", "baton status | grep 'too old to rejoin'");
        assert!(upgrade(nodes, "n2", "").contains("Next: on n1, install"));
        nodes.lab(&["upgrade", "n1", new.name()]);
        nodes.run_on_n1("systemctl start pacemaker");
    } else {
        nodes.until("n2", "baton status");
        upgrade_node(nodes, "n1", "n2", new);
    }
    nodes.until(
        "n2",
        "baton status && baton upgrade --yes | grep 'The upgrade is finished'",
    );
    for node in ["n1", "n2"] {
        nodes.await_all_writes(node);
    }
}

#[test]
#[ignore = "release check"]
fn an_upgrade_to_debian_13_is_canceled_and_then_forced_by_a_reboot() {
    go_back_and_reboot(Flavour::Bookworm, Flavour::Trixie, "11.8");
}

#[test]
#[ignore = "release check"]
fn an_upgrade_to_mysql_9_is_canceled_and_then_forced_by_a_reboot() {
    go_back_and_reboot(Flavour::MySql84, Flavour::Sid, "9.7");
}

/// Returns what `baton add` has said.
fn replace_by_the_next_series(old: Flavour, new: Flavour) -> String {
    let nodes = &serving(old);
    let began = Instant::now();
    let told = add_machine(nodes, new);
    assert!(told.contains("n3 upgrades its copy"), "{told}");
    nodes.finish_change("a newer machine", began);
    assert!(refusal(nodes, "n2", "baton switchover n3 --yes").contains("baton upgrade"));
    nodes.run_on("n3", "baton switchover n2 --yes && baton remove n1 --yes");
    assert!(nodes.run_on("n3", "baton standby n2 --dry-run").contains(NO_RETURN));
    assert!(words(&nodes.run_on("n3", "baton remove n2 --yes")).contains(NO_RETURN));
    assert!(upgrade(nodes, "n3", "").contains("The upgrade is finished"));
    nodes.wait_for_writes();
    nodes.stop_client();
    nodes.await_all_writes("n3");
    told
}

#[test]
#[ignore = "release check"]
fn a_debian_13_machine_replaces_those_with_debian_12() {
    let told = replace_by_the_next_series(Flavour::Bookworm, Flavour::Trixie);
    assert!(told.contains("none can rejoin until it is upgraded"), "{told}");
}

#[test]
#[ignore = "release check"]
fn a_mysql_9_machine_replaces_those_with_8_4() {
    replace_by_the_next_series(Flavour::MySql84, Flavour::Sid);
}
