//! Adding and removing nodes, the three ways to reach them, and the lock.

use super::failures::{begin_until, end};
use super::*;

const EDIT_COROSYNC: &str = r"printf 'system {\n    sched_rr: no\n}\n' >>/etc/corosync/corosync.conf";
/// Root may no longer log in, but an administrator with the same key and sudo may.
const SUDO_ONLY: &str = "useradd --create-home admin && cp -r /root/.ssh ~admin && chown -R admin ~admin &&
    echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin && rm /root/.ssh/authorized_keys";

/// A command that waits for its confirmation excludes a second one on any node.
pub(super) fn check_lock(nodes: &Nodes, setup: &str) {
    let first = setup.replace(" --yes", "");
    nodes.type_there("mkfifo /tmp/answer");
    begin_until(nodes, &first, "<>/tmp/answer", "Continue");
    for node in ["n1", "n2"] {
        let second = nodes.sh(node, setup).expect(1).stdout;
        assert!(second.contains("n1: another `baton setup`"), "{second}");
    }
    nodes.type_there("echo n >/tmp/answer");
    assert!(end(nodes).ends_with("ended with 1\n"));
}

/// Everything is done already, so the rerun must not interrupt the database.
pub(super) fn check_rerun_with_sudo(nodes: &Nodes, setup: &str) {
    for node in ["n1", "n2"] {
        nodes.sh(node, SUDO_ONLY).expect(0);
    }
    let refusal = words(&nodes.sh("n1", setup).expect(1).stdout);
    assert!(refusal.contains("SSH to n2 failed as root"), "{refusal}");
    let server = nodes.type_there("pgrep -x 'mariadbd|mysqld'");
    let again = nodes.type_there(&format!("runuser -u admin -- sudo {setup}"));
    assert!(again.contains("n1 is already the primary"), "{again}");
    assert_eq!(nodes.type_there("pgrep -x 'mariadbd|mysqld'"), server);
    let doctor = nodes.sh("n1", "runuser -u admin -- sudo baton doctor --json").stdout;
    assert!(doctor.contains(r#""unseen": []"#), "{doctor}");
}

/// Root cannot log in by SSH.
pub(super) fn check_removal_through_join(nodes: &Nodes, client: &str) {
    nodes.until("n1", "baton status");
    nodes.type_there("baton status | grep '^n1 is primary' || baton switchover n1 --yes");
    begin_until(nodes, "baton remove --all --yes", "", "Waiting for");
    let join = nodes.type_there("grep --only-matching 'echo.*baton join n1' /tmp/told");
    nodes.sh("n2", &format!("({join}) >/tmp/told 2>&1 &")).expect(0);
    let told = end(nodes);
    assert!(told.ends_with("ended with 0\n"), "{told}");
    nodes.type_there(&format!(
        "{client} --user=app --password=app --host=$VIP -e 'INSERT INTO shop.log VALUES (-1)'"
    ));
    nodes.until(
        "n2",
        &format!("{client} -e 'SELECT id FROM shop.log WHERE @@read_only' | grep -x -- -1"),
    );
    for node in ["n1", "n2"] {
        nodes
            .sh(
                node,
                "pgrep 'corosync|pacemakerd' || test -e /etc/baton/replication.password",
            )
            .expect(1);
    }
}

/// The new node has joined the cluster when its server turns out to be impossible to configure.
fn check_failed_addition(nodes: &Nodes, add: &str) {
    let blocker = "/etc/mysql/mariadb.conf.d/zz-baton.cnf";
    nodes.sh("n3", &format!("mkdir {blocker}")).expect(0);
    let told = nodes.type_there(&format!("{add}; [ $? = 2 ]"));
    assert!(told.contains("All nodes were rolled back"), "{told}");
    let left = nodes.type_there("cibadmin --query --scope configuration; corosync-quorumtool -s");
    assert!(!left.contains("n3") && left.contains("2Node"), "{left}");
    nodes
        .sh(
            "n3",
            &format!("rmdir {blocker} && mariadb-admin ping && ! pgrep corosync"),
        )
        .expect(0);
}

/// The names stay, the numbers too, and the database goes on all the time.
#[test]
#[ignore = "two minutes"]
fn a_server_is_added_and_another_one_leaves() {
    let nodes = Nodes::start(3, "trixie");
    nodes.start_client();
    nodes
        .sh(
            "n1",
            "mkdir -p /etc/corosync; head -c 256 /dev/urandom | tee /tmp/key >/etc/corosync/authkey",
        )
        .expect(0);
    nodes.type_there(&nodes.setup(2));
    nodes.sh("n1", "true >/tmp/times").expect(0);
    let own = "/etc/mysql/mariadb.conf.d/zz-baton.cnf";
    nodes.sh("n1", &format!("echo '# mine' >>{own}")).expect(0);
    nodes.sh("n1", EDIT_COROSYNC).expect(0);
    let device = nodes.fence_device(&["n3"]);
    let add = format!("baton add n3 --fence '{device}' --yes");
    // Somebody presses Ctrl-C while packages are installed there: the others do not count on that node yet.
    nodes.sh("n1", &format!("timeout --signal=INT 4 {add}"));
    let votes = nodes
        .sh("n1", "corosync-quorumtool -s | grep -E 'Expected|Flags'")
        .stdout;
    assert!(votes.contains(" 2\n") && votes.contains("2Node"), "{votes}");
    check_failed_addition(&nodes, &add);
    nodes.type_there(&add);
    nodes.type_there("ssh n3 cat /etc/corosync/authkey | cmp /tmp/key");
    nodes.sh("n1", "nft list table inet baton | grep $NET.12").expect(0);
    nodes.sh("n1", &format!("grep '# mine' {own}")).expect(0);
    let told = nodes.type_there("baton remove n2 --yes");
    assert!(told.contains("n2 was removed"), "{told}");
    nodes.sh("n2", "test -e /etc/baton/replication.password").expect(1);
    for node in ["n1", "n3"] {
        nodes
            .sh(node, "grep 'sched_rr: no' /etc/corosync/corosync.conf")
            .expect(0);
        nodes.sh(node, "nft list table inet baton | grep $NET.12").expect(1);
    }
    nodes.wait_for_writes();
    let gap = nodes.longest_gap();
    assert!(gap < Duration::from_secs(3), "writes were interrupted for {gap:?}");
    let members = nodes.sh("n1", "corosync-quorumtool -l").stdout;
    assert!(members.contains("n3") && !members.contains("n2"), "{members}");
    nodes.sh("n1", "baton status").expect(0);
    nodes.sh("n1", "echo $VIP >/tmp/host").expect(0);
    nodes.lab(&["kill", "n1"]);
    nodes.wait_for_writes();
    let status = nodes.sh("n3", "baton status").stdout;
    assert!(status.contains(" is primary since"), "{status}");
}

/// It votes, gets no server, and may leave again.
#[test]
#[ignore = "two minutes"]
fn a_third_machine_only_votes() {
    let nodes = Nodes::start(3, "trixie");
    nodes.start_client();
    nodes.type_there(&nodes.setup(3).replace(" n3 ", " --witness n3 "));
    nodes.sh("n1", "echo $VIP >/tmp/host").expect(0);
    let status = nodes.sh("n1", "baton status").expect(0).stdout;
    assert!(status.contains("n2") && !status.contains("n3"), "{status}");
    nodes.sh("n3", "baton status").expect(0);
    // Whatever it serves itself goes on.
    let own = "systemctl is-active mariadb && ! ls /etc/mysql/mariadb.conf.d/zz-baton.cnf";
    nodes.sh("n3", own).expect(0);
    let votes = "corosync-quorumtool -s | grep -E 'Total votes|Flags'";
    let with = nodes.sh("n1", votes).stdout;
    assert!(with.contains(" 3") && !with.contains("2Node"), "{with}");
    nodes.lab(&["kill", "n1"]);
    nodes.wait_for_writes();
    // It becomes a server, and leaves.
    let device = nodes.fence_device(&["n3"]);
    nodes.type_there(&format!("baton add n3 --fence '{device}' --yes"));
    let status = nodes.sh("n1", "baton status").stdout;
    assert!(status.contains("n3"), "{status}");
    nodes.type_there("baton remove n3 --yes");
    nodes.wait_for_writes();
    let without = nodes.sh("n1", votes).stdout;
    assert!(without.contains(" 2") && without.contains("2Node"), "{without}");
}

/// There is a way back.
#[test]
#[ignore = "two minutes"]
fn a_cluster_ends_and_its_servers_go_on() {
    let nodes = Nodes::start(3, "trixie");
    nodes.start_client();
    nodes.type_there(&nodes.setup(3));
    nodes.sh("n1", "echo $VIP >/tmp/host").expect(0);
    nodes.wait_for_writes();
    nodes.sh("n1", "true >/tmp/times").expect(0);
    nodes.type_there("baton remove --all --yes");
    nodes.wait_for_writes();
    eprintln!("writes interrupted for {:?}", nodes.longest_gap());
    for node in ["n1", "n2", "n3"] {
        let left = nodes.sh(node, "pgrep 'corosync|pacemakerd'; systemctl is-enabled mariadb");
        assert_eq!(left.stdout, "enabled\n", "{node}");
    }
    let wanted = nodes.confirmed();
    let has_all = format!("SELECT @@read_only = 1 AND MAX(id) >= {wanted} FROM shop.orders");
    let has_all = format!("mariadb --skip-column-names --execute '{has_all}'");
    for node in ["n2", "n3"] {
        nodes.until(node, &format!("{has_all} | grep -x 1"));
    }
    // And back again: the address is in use, and the replicas are known as such.
    nodes.type_there(&nodes.setup(3));
    nodes.wait_for_writes();
}
