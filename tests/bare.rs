//! `baton setup` on servers as people have them: a database in use, ssh, and nothing else. At the end the primary is killed.
//!
//! Needs Docker. The nodes are those of `vagrant/lab bare`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic and start programs"
)]

#[path = "bare/data.rs"]
mod data;
#[path = "bare/existing.rs"]
mod existing;
#[path = "bare/hindered.rs"]
mod hindered;
mod support;
#[path = "bare/typed.rs"]
mod typed;

use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use support::{BINARY, Ended, run, scratch};

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/vagrant/lab");
const NAME: &str = "baton-setup";
const SUBNET: &str = "10.97.0.0/24";
const ADDRESS: &str = "10.97.0.100";

/// Writes numbered rows, one after the other, to the host that a file names, and notes each that was confirmed.
const CLIENT: &str = r#"
    if type mariadb >/dev/null 2>&1; then client=mariadb; else client=mysql; fi
    $client --execute "CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); CREATE TABLE shop.log (id INT);
        CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT ALL ON shop.* TO app@'%'"
    echo 127.0.0.1 >/tmp/host
    echo 0 >/tmp/confirmed
    number=1
    while [ ! -e /tmp/stop ]; do
        if $client --connect-timeout=1 --user=app --password=app --host="$(cat /tmp/host)" shop \
            --execute "INSERT INTO orders VALUES ($number) ON DUPLICATE KEY UPDATE id = id;
                INSERT INTO log VALUES ($number)" 2>/dev/null
        then
            echo "$number" >/tmp/confirmed
            echo "$(date +%s%N)" >>/tmp/times
            number=$((number + 1))
        fi
        sleep 0.1
    done
    touch /tmp/stopped"#;

/// Bare nodes, which are removed at the end. There is one lab for all tests.
struct Nodes {
    _turn: MutexGuard<'static, ()>,
}

static TURN: Mutex<()> = Mutex::new(());

/// The first time, the image of the nodes is made, which takes minutes.
fn lab(arguments: &[&str]) {
    let mut command = Command::new(LAB);
    command.args(arguments).env("LAB_NAME", NAME).env("LAB_SUBNET", SUBNET);
    finish(&mut command);
}

/// Runs a program to its end, whatever time it takes; what it printed.
fn finish(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    assert!(
        output.status.success(),
        "{command:?}: {}\n{stdout}\n{stderr}",
        output.status
    );
    stdout
}

impl Drop for Nodes {
    fn drop(&mut self) {
        lab(&["down"]);
    }
}

impl Nodes {
    fn start(count: usize, flavour: &str) -> Nodes {
        let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        lab(&["down"]);
        let nodes = Nodes { _turn: turn };
        lab(&["bare", "--nodes", &count.to_string(), "--flavour", flavour]);
        nodes.bring_program("n1");
        nodes
    }

    fn bring_program(&self, node: &str) {
        let small = scratch();
        let program = small.path().join("baton");
        let mut strip = Command::new("strip");
        strip.arg("-o").arg(&program).arg(BINARY);
        run(strip).expect(0);
        let mut copy = Command::new("docker");
        copy.arg("cp")
            .arg(&program)
            .arg(format!("{NAME}-{node}:/usr/sbin/baton"));
        run(copy).expect(0);
    }

    fn sh(&self, node: &str, script: &str) -> Ended {
        let mut command = Command::new("docker");
        command.args(["exec", &format!("{NAME}-{node}"), "sh", "-c", script]);
        run(command)
    }

    /// Types a command on the first node, which may take minutes; what it printed.
    fn type_there(&self, typed: &str) -> String {
        finish(Command::new("docker").args(["exec", &format!("{NAME}-n1"), "sh", "-c", typed]))
    }

    /// Waits until a command succeeds there.
    fn until(&self, node: &str, condition: &str) {
        let began = Instant::now();
        while self.sh(node, condition).code != 0 {
            assert!(began.elapsed() < Duration::from_secs(180), "{node}: {condition}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    fn start_client(&self) {
        let mut command = Command::new("docker");
        command.args(["exec", "--detach", &format!("{NAME}-n1"), "sh", "-c", CLIENT]);
        run(command).expect(0);
        self.wait_for_writes();
    }

    fn confirmed(&self) -> u64 {
        let answer = self.sh("n1", "cat /tmp/confirmed 2>/dev/null || echo 0");
        answer.stdout.trim().parse().unwrap_or_default()
    }

    /// Waits until the client has written more; how long that took.
    fn wait_for_writes(&self) -> Duration {
        let (began, before) = (Instant::now(), self.confirmed());
        while self.confirmed() <= before + 3 {
            assert!(began.elapsed() < Duration::from_secs(60), "nobody can write");
            std::thread::sleep(Duration::from_millis(500));
        }
        began.elapsed()
    }

    /// The longest time between two confirmed rows.
    fn longest_gap(&self) -> Duration {
        let times = self.sh("n1", "cat /tmp/times").stdout;
        let times: Vec<u64> = times.lines().map(|line| line.parse().unwrap()).collect();
        Duration::from_nanos(times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap())
    }
}

/// A text without the breaks of its lines.
fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The command for so many nodes.
fn setup(count: usize) -> String {
    let names: Vec<String> = (1..=count).map(|number| format!("n{number}")).collect();
    let plugs: Vec<String> = names.iter().map(|name| format!("{name}:{NAME}-{name}")).collect();
    format!(
        "baton setup {} --address {ADDRESS}/24 --fence 'fence_baton backend=docker pcmk_host_map={}' --without-drill --yes",
        names.join(" "),
        plugs.join(";")
    )
}

/// n2 is a replica with a table of its own; a third node is a fresh installation.
fn become_a_cluster(count: usize, flavour: &str) {
    let nodes = Nodes::start(count, flavour);
    let client = if flavour == "sid" { "mysql" } else { "mariadb" };
    data::start_replica_with_own_table(&nodes, client);
    let setup = setup(count).replace(" --without-drill", "");
    data::check_dry_run(&nodes, &setup, client);
    let began = Instant::now();
    let told = nodes.type_there(&setup);
    let (confirmation, _) = told.split_once("Packages and settings").unwrap();
    assert!(words(confirmation).contains(data::ANNOUNCEMENT), "{told}");
    for words in ["n2 was off after", "n2 is primary: writes", "n1 is primary: writes"] {
        assert!(told.contains(words), "{told}");
    }
    eprintln!(
        "{count} nodes in {:?}, writes interrupted for {:?}",
        began.elapsed(),
        nodes.longest_gap()
    );
    // Everything is done already.
    let again = nodes.type_there(&setup);
    assert!(again.contains("n1 is primary already"), "{again}");
    for node in ["n1", "n2"] {
        nodes.sh(node, &format!("systemctl start {client}")).expect(4);
    }
    a_failover_loses_nothing(&nodes, client);
    data::check_own_table_is_kept(&nodes, client, "before-setup-*");
}

/// n1 is primary.
fn a_failover_loses_nothing(nodes: &Nodes, client: &str) {
    nodes.sh("n1", &format!("echo {ADDRESS} >/tmp/host")).expect(0);
    nodes.wait_for_writes();
    lab(&["kill", "n1"]);
    eprintln!(
        "after the crash of the primary, writes went on within {:?}",
        nodes.wait_for_writes()
    );
    nodes
        .sh("n1", "touch /tmp/stop; while [ ! -e /tmp/stopped ]; do sleep 0.1; done")
        .expect(0);
    let ask = format!("{client} --user=app --password=app --host={ADDRESS} --skip-column-names shop --execute");
    let rows = nodes
        .sh("n1", &format!("{ask} 'SELECT COUNT(*) FROM orders' 2>/dev/null"))
        .stdout;
    assert!(rows.trim().parse::<u64>().unwrap() >= nodes.confirmed(), "{rows}");
    let primary = nodes.sh("n1", &format!("{ask} 'SELECT @@hostname' 2>/dev/null")).stdout;
    assert_ne!(primary.trim(), "n1");
}

#[test]
fn two_servers_with_a_database_in_use_become_a_cluster() {
    become_a_cluster(2, "trixie");
}

#[test]
#[ignore = "one number of nodes is enough for every day"]
fn three_servers_with_a_database_in_use_become_a_cluster() {
    become_a_cluster(3, "trixie");
}

#[test]
#[ignore = "the image of MySQL's nodes takes long to make"]
fn two_mysql_servers_become_a_cluster() {
    become_a_cluster(2, "sid");
}

#[test]
#[ignore = "a gigabyte"]
fn a_gigabyte_takes_less_than_five_minutes() {
    let nodes = Nodes::start(2, "trixie");
    let fill = include_str!("../vagrant/provision/fill.sh");
    nodes.type_there(&format!("bash -s 1000 <<'END'\n{fill}END"));
    nodes.start_client();
    let began = Instant::now();
    eprintln!("{}", nodes.type_there(&setup(2).replace(" --without-drill", "")));
    eprintln!("1 GB in {:?}", began.elapsed());
    assert!(began.elapsed() < Duration::from_secs(300));
}

/// The names stay, the numbers too, and the database goes on all the time.
#[test]
#[ignore = "two minutes"]
fn a_server_is_added_and_another_one_leaves() {
    let nodes = Nodes::start(3, "trixie");
    nodes.start_client();
    nodes.type_there(&setup(2));
    nodes.sh("n1", "true >/tmp/times").expect(0);
    let own = "/etc/mysql/mariadb.conf.d/zz-baton.cnf";
    nodes.sh("n1", &format!("echo '# mine' >>{own}")).expect(0);
    let device = format!("fence_baton backend=docker pcmk_host_map=n3:{NAME}-n3");
    let add = format!("baton add n3 --fence '{device}' --yes");
    // Somebody presses Ctrl-C while packages are installed there: the others do not count on that node yet.
    nodes.sh("n1", &format!("timeout --signal=INT 4 {add}"));
    let votes = nodes
        .sh("n1", "corosync-quorumtool -s | grep -E 'Expected|Flags'")
        .stdout;
    assert!(votes.contains(" 2\n") && votes.contains("2Node"), "{votes}");
    let told = nodes.type_there(&add);
    assert!(told.contains("n3"), "{told}");
    nodes.sh("n1", &format!("grep '# mine' {own}")).expect(0);
    let told = nodes.type_there("baton remove n2 --yes");
    assert!(told.contains("n2 has left"), "{told}");
    nodes.wait_for_writes();
    let gap = nodes.longest_gap();
    assert!(gap < Duration::from_secs(3), "writes were interrupted for {gap:?}");
    let members = nodes.sh("n1", "corosync-quorumtool -l").stdout;
    assert!(members.contains("n3") && !members.contains("n2"), "{members}");
    nodes.sh("n1", "baton status").expect(0);
    nodes.sh("n1", &format!("echo {ADDRESS} >/tmp/host")).expect(0);
    lab(&["kill", "n1"]);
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
    nodes.type_there(&setup(3).replace(" n3 ", " --witness n3 "));
    nodes.sh("n1", &format!("echo {ADDRESS} >/tmp/host")).expect(0);
    let status = nodes.sh("n1", "baton status").expect(0).stdout;
    assert!(status.contains("n2") && !status.contains("n3"), "{status}");
    // Whatever it serves itself goes on.
    let own = "systemctl is-active mariadb && ! ls /etc/mysql/mariadb.conf.d/zz-baton.cnf";
    nodes.sh("n3", own).expect(0);
    let votes = "corosync-quorumtool -s | grep -E 'Total votes|Flags'";
    let with = nodes.sh("n1", votes).stdout;
    assert!(with.contains(" 3") && !with.contains("2Node"), "{with}");
    lab(&["kill", "n1"]);
    nodes.wait_for_writes();
    // It becomes a server, and leaves.
    let device = format!("fence_baton backend=docker pcmk_host_map=n3:{NAME}-n3");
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
    nodes.type_there(&setup(3));
    nodes.sh("n1", &format!("echo {ADDRESS} >/tmp/host")).expect(0);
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
    nodes.type_there(&setup(3));
    nodes.wait_for_writes();
}
