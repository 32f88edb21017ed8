//! `baton setup` fails, or is interrupted.

use super::*;

/// A configuration of Pacemaker that was changed more often than a new one will be. The packages were removed since.
fn leave_old_cluster(nodes: &Nodes, node: &str) {
    nodes.run_on(node, "systemctl start pacemaker");
    nodes.until(node, "crm_attribute --name old --update yes");
    nodes.run_on(
        node,
        r#"cibadmin --modify --xml-text '<cib admin_epoch="7"/>'
        systemctl stop pacemaker corosync
        rm /etc/corosync/corosync.conf"#,
    );
}

/// An account for replicas that wins over one for all hosts, and data from before MariaDB made one for its own backups.
const OLD_ACCOUNTS: &str =
    "mariadb --execute \"CREATE USER replica@'$NET.%' IDENTIFIED BY 'other'; DROP USER mysql@localhost\"";

#[test]
#[ignore = "release check"]
fn a_machine_with_an_old_cluster_and_without_ssh_joins() {
    let nodes = Nodes::start(2, Flavour::Trixie);
    nodes.start_client();
    nodes.sh("n1", OLD_ACCOUNTS).expect(0);
    leave_old_cluster(&nodes, "n2");
    let servers = || ["n1", "n2"].map(|node| nodes.sh(node, "pgrep -x mariadbd").expect(0).stdout);
    let before = servers();
    let mistyped = nodes.setup(2).replace("backend=", "usrname=x backend=");
    let told = nodes.run_on_n1(&format!("{mistyped}; [ $? = 2 ]"));
    assert!(told.contains("has no parameter usrname"), "{told}");
    assert_eq!(servers(), before, "a server was stopped for nothing");
    set_up_through_join(&nodes);
    let old = nodes.sh("n1", "crm_attribute --name old --query --quiet").stdout;
    assert_eq!(old, "", "the old configuration came back");
    a_failover_loses_nothing(&nodes);
}

/// An agent whose server does not start, in the place of ours.
pub(super) const BROKEN: &str = r#"
    cd /usr/lib/ocf/resource.d/baton
    rm mysql
    printf '#!/bin/sh\n[ "$1" != start ] || exit 1\nexec /usr/sbin/baton mysql "$@"\n' >mysql
    chmod 755 mysql"#;
/// Setup has passed the broken agent on to the other nodes, with the package. A spare node has none.
pub(super) const FIXED: &str = "for member in $LAB_MEMBERS; do
    ssh ${member%=*} 'cd /usr/lib/ocf/resource.d/baton || exit 0; ln -sf /usr/sbin/baton mysql' || exit; done";

/// The cutover fails, and every node ends up as it was. Afterwards, the client's rows reach the nodes in `with_data`.
pub(super) fn check_rollback(nodes: &Nodes, setup: &str, client: &str, with_data: &[&str]) {
    // The packages that setup has installed stay, with their files.
    let state = format!(
        "find /etc/mysql /etc/baton /etc/systemd/system/m*.d -type f ! -name 'cracklib*' | sort | xargs sha256sum; systemctl is-enabled {client}
        {client} --execute 'SELECT @@server_id, @@read_only, @@sync_binlog; SELECT User FROM mysql.user'"
    );
    let states = || ["n1", "n2"].map(|node| nodes.sh(node, &state).stdout);
    let before = states();
    nodes.sh("n1", BROKEN).expect(0);
    let told = nodes.run_on_n1(&format!("{setup}; [ $? = 2 ]"));
    assert!(
        told.contains("did not start under Pacemaker") && told.contains("All nodes were rolled back"),
        "{told}"
    );
    assert_eq!(states(), before);
    for node in ["n1", "n2"] {
        nodes.sh(node, "pgrep 'corosync|pacemakerd'").expect(1);
    }
    nodes.wait_for_writes();
    for node in with_data {
        nodes.await_all_writes(node);
    }
    nodes.sh("n1", FIXED).expect(0);
}

/// Starts a command on a terminal of n1, and waits until it has printed these words. `input` is a redirection.
pub(super) fn begin_until(nodes: &Nodes, command: &str, input: &str, words: &str) {
    nodes.run_on_n1(&format!(
        r#": >/tmp/told
        {{ script --quiet --return --command "exec env --default-signal {command}" /dev/null {input}; echo "\nended with $?"; }} >/tmp/told 2>&1 &"#
    ));
    let output = eventually(words, TIMEOUT, || {
        let output = must(nodes.lab.shell(named("n1"), "cat /tmp/told"));
        (output.contains(words) || output.contains("\nended with")).then_some(output)
    });
    assert!(output.contains(words), "{words}: {output}");
}

/// Waits for the end of that command; what it has said.
pub(super) fn end(nodes: &Nodes) -> String {
    nodes.until("n1", "grep '^ended with' /tmp/told");
    nodes.run_on_n1("cat /tmp/told")
}

fn set_up_through_join(nodes: &Nodes) {
    must(nodes.lab.install_package(named("n2")));
    nodes.sh("n2", "rm /root/.ssh/authorized_keys").expect(0);
    begin_until(nodes, &nodes.setup(2), "", "Waiting for");
    let join = nodes.run_on_n1("grep --only-matching 'echo.*baton join n1' /tmp/told");
    for (node, typed, why) in [
        ("n2", join.replace(" |", "0 |"), "this token is mistyped"),
        (
            "n2",
            format!("echo {}-0 | baton join n1", "0".repeat(64)),
            "did not issue this token",
        ),
        ("n1", join.clone(), "this token is for n2"),
    ] {
        let refused = nodes.sh(node, &typed).expect(3);
        assert!(refused.stderr.contains(why), "{refused:#?}");
    }
    nodes.sh("n2", &format!("({join}) >/tmp/told 2>&1 &")).expect(0);
    let told = end(nodes);
    eprintln!("{told}{}", nodes.sh("n2", "cat /tmp/told").stdout);
    assert!(told.ends_with("ended with 0\n"));
}

/// Whatever ends the command, the application is served, and the same command goes on.
#[test]
#[ignore = "release check"]
fn it_is_interrupted_at_each_step_and_repeated() {
    let nodes = Nodes::start_bare(2, Flavour::Trixie);
    nodes.start_client();
    let signal = |name: &str| drop(nodes.run_on_n1(&format!("pkill -{name} --full '^baton setup'")));
    let ctrl_c = || signal("INT");
    let kill = || signal("KILL");
    let lose_ssh = || nodes.until("n1", "pkill -KILL --exact ssh");
    let reboot = || {
        nodes.lab(&["poweroff", "n2"]);
        // It may have noticed by itself.
        nodes.sh("n1", "pkill -INT --full '^baton setup'");
        nodes.lab(&["poweron", "n2"]);
        nodes.until("n1", "ssh n2 crm_mon --one-shot | grep 'with quorum'");
    };
    let steps: [(&str, &dyn Fn()); 7] = [
        ("] Install packages", &lose_ssh),
        ("] Install packages", &kill),
        ("] Check the cluster", &ctrl_c),
        ("] Check the cluster", &reboot),
        ("] Restart MariaDB", &|| {
            nodes.until("n1", "! systemctl is-active mariadb");
            kill();
        }),
        ("The data on n2 will be replaced", &reboot),
        ("The data on n2 will be replaced", &lose_ssh),
    ];
    for (words, interrupt) in steps {
        begin_until(&nodes, &nodes.setup(2), "", words);
        interrupt();
        eprintln!("{}", end(&nodes));
        nodes.wait_for_writes();
    }
    // The copy has outlived its connection, so the command waits for it and does not begin another.
    let output = nodes.run_on_n1(&nodes.setup(2));
    assert!(!output.contains("Replace the data of n2"), "{output}");
    a_failover_loses_nothing(&nodes);
}

/// The machine with the data, on which the command runs, too.
#[test]
#[ignore = "release check"]
fn the_primary_loses_its_power_at_each_step() {
    let nodes = Nodes::start_bare(2, Flavour::Trixie);
    nodes.run_on_n1("mariadb --execute 'CREATE DATABASE log; CREATE TABLE log.boots (id SERIAL)'");
    // Otherwise Pacemaker has the database 0.2 s after the stop, before the power can be cut.
    nodes.run_on_n1(
        r"printf '[Service]\nExecStopPost=/bin/sleep 10\n' |
        install -D -m 644 /dev/stdin /etc/systemd/system/mariadb.service.d/slow.conf && systemctl daemon-reload",
    );
    let steps = [
        ("] Install packages", "pgrep -x dpkg"),
        ("] Check the cluster", "true"),
        ("] Restart MariaDB", "! systemctl is-active mariadb"),
        ("] Restart MariaDB", "crm_resource --list | grep db-clone"),
        ("The data on n2 will be replaced", "true"),
    ];
    for (words, condition) in steps {
        begin_until(&nodes, &nodes.setup(2), "", words);
        nodes.until("n1", condition);
        nodes.lab(&["poweroff", "n1"]);
        nodes.lab(&["poweron", "n1"]);
        eprintln!("off after: {words}, {condition}");
        // If the cluster has the database, n2 fences n1, perhaps after it has rejoined. Until then, either copy of the CIB may be
        // out of date. One command checks all of it, so that it is about one boot.
        nodes.until(
            "n1",
            "if grep -q n2 /etc/corosync/corosync.conf; then
                crm_mon --one-shot | grep 'with quorum' && cib=$(cibadmin --query) &&
                    case $cib in *db-clone*) baton status | grep 'n1 is primary' ;; esac
            fi && mariadb --execute 'SELECT @@read_only' | grep -xE '0|OFF'",
        );
        nodes.run_on_n1("mariadb --execute 'INSERT INTO log.boots VALUES ()'");
    }
    nodes.run_on_n1(&nodes.setup(2));
    nodes
        .sh("n2", "mariadb --execute 'SELECT COUNT(*) FROM log.boots' | grep -x 5")
        .expect(0);
    nodes.start_client();
    a_failover_loses_nothing(&nodes);
}
