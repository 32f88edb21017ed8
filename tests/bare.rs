//! `baton setup` on servers as people have them: a database in use, ssh, and nothing else. At the end the primary is killed.
//!
//! Needs Docker and `make packages`. The nodes are those of `vagrant/lab bare`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic and start programs"
)]

#[path = "bare/addresses.rs"]
mod addresses;
#[path = "bare/backup.rs"]
mod backup;
#[path = "bare/cloud.rs"]
mod cloud;
#[path = "bare/data.rs"]
mod data;
#[path = "bare/dual_primary.rs"]
mod dual_primary;
#[path = "bare/existing.rs"]
mod existing;
#[path = "bare/failures.rs"]
mod failures;
#[path = "bare/hooks.rs"]
mod hooks;
#[path = "bare/members.rs"]
mod members;
#[path = "bare/migration.rs"]
mod migration;
#[path = "bare/monitoring.rs"]
mod monitoring;
mod support;
#[path = "bare/systemd.rs"]
mod systemd;
#[path = "bare/typed.rs"]
mod typed;
#[path = "bare/used.rs"]
mod used;
#[path = "bare/web.rs"]
mod web;

use std::fs::File;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::fcntl::{Flock, FlockArg};
use support::{Ended, run};

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/vagrant/lab");
const PACKAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/packages");
const INSTALL: &str =
    "DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install --yes --no-install-recommends";

const SHOP: &str =
    "CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); CREATE TABLE shop.log (id INT);
    CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT ALL ON shop.* TO app@'%'";
/// Writes numbered rows, one after the other, to the host that a file names, and notes each that was confirmed.
const CLIENT: &str = r#"
    client=$(command -v mariadb || command -v mysql)
    number=$(($(cat /var/tmp/confirmed || echo 0) + 1))
    while [ ! -e /tmp/stop ]; do
        if $client --connect-timeout=1 --user=app --password=app --host="$(cat /tmp/host)" shop \
            --execute "INSERT INTO orders VALUES ($number) ON DUPLICATE KEY UPDATE id = id;
                INSERT INTO log VALUES ($number)" 2>/dev/null
        then
            echo "$number" >/var/tmp/next && mv /var/tmp/next /var/tmp/confirmed
            echo "$(date +%s%N)" >>/tmp/times
            number=$((number + 1))
        fi
        sleep 0.25
    done
    touch /tmp/stopped"#;

/// The nodes of one test, which are removed at its end. Each test has a lab of its own, so tests can run in parallel.
/// Scripts find the first three octets of its network in `$NET`, and the virtual IP in `$VIP`.
struct Nodes {
    name: String,
    net: String,
    reservation: Option<Flock<File>>,
}

/// The lowest lab number that no running test uses.
fn reserve_lab() -> (u8, Flock<File>) {
    for number in 0..u8::MAX {
        let file = File::create(format!("{}/bare-lab-{number}", env!("CARGO_TARGET_TMPDIR"))).unwrap();
        if let Ok(lock) = Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            return (number, lock);
        }
    }
    panic!("all labs are in use");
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
    /// `KEEP=1` leaves the nodes of a failed test for inspection.
    fn drop(&mut self) {
        if std::thread::panicking() && std::env::var_os("KEEP").is_some() {
            eprintln!("kept: LAB_NAME={} vagrant/lab", self.name);
            std::mem::forget(self.reservation.take());
        } else {
            self.lab(&["down"]);
        }
    }
}

impl Nodes {
    fn start(count: usize, flavour: &str) -> Nodes {
        let (number, lock) = reserve_lab();
        let nodes = Nodes {
            name: format!("baton-setup-{number}"),
            net: format!("10.97.{number}"),
            reservation: Some(lock),
        };
        nodes.lab(&["down"]);
        nodes.lab(&["bare", "--nodes", &count.to_string(), "--flavour", flavour]);
        nodes.install_package("n1");
        nodes
    }

    /// Builds the image of the nodes if it is missing, which takes minutes.
    fn lab(&self, arguments: &[&str]) {
        let mut command = Command::new(LAB);
        command
            .args(arguments)
            .env("LAB_NAME", &self.name)
            .env("LAB_SUBNET", format!("{}.0/24", self.net))
            .env("LAB_TIMEOUT", "180");
        finish(&mut command);
    }

    fn container(&self, node: &str) -> String {
        format!("{}-{node}", self.name)
    }

    fn fence_device(&self, nodes: &[&str]) -> String {
        let plugs = nodes.iter().map(|node| format!("{node}:{}", self.container(node)));
        let plugs: Vec<String> = plugs.collect();
        format!("fence_baton backend=docker pcmk_host_map={}", plugs.join(";"))
    }

    /// The lab's IPv6 network.
    fn second_link(&self) -> String {
        format!("fd00:{}::/64", self.net.replace('.', ":"))
    }

    /// The setup command for the first `count` nodes.
    fn setup(&self, count: usize) -> String {
        let names = &["n1", "n2", "n3"][..count];
        format!(
            "baton setup {} --address $VIP/24 --fence '{}' --without-drill --yes",
            names.join(" "),
            self.fence_device(names)
        )
    }

    fn shell(&self, node: &str, script: &str) -> Command {
        let mut command = Command::new("docker");
        command.args(["exec", "--env", "NET", "--env", "VIP", &self.container(node)]);
        command.args(["sh", "-c", script]);
        command.env("NET", &self.net).env("VIP", format!("{}.100", self.net));
        command
    }

    /// As on any Debian, this starts the single-node cluster of Corosync's package.
    fn install_package(&self, node: &str) {
        let install = "cat >/tmp/baton.deb && DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install -y /tmp/baton.deb";
        let container = self.container(node);
        let script = format!("cat {PACKAGES}/*.deb | docker exec --interactive {container} sh -c '{install}'");
        finish(Command::new("bash").args(["-o", "pipefail", "-c", &script]));
    }

    fn sh(&self, node: &str, script: &str) -> Ended {
        run(self.shell(node, script))
    }

    /// Types a command on the first node, which may take minutes; what it printed.
    fn type_there(&self, typed: &str) -> String {
        finish(&mut self.shell("n1", typed))
    }

    /// Waits until a command succeeds there.
    fn until(&self, node: &str, condition: &str) {
        let began = Instant::now();
        loop {
            let Ended {
                code, stdout, stderr, ..
            } = self.sh(node, condition);
            if code == 0 {
                return;
            }
            assert!(
                began.elapsed() < Duration::from_secs(180),
                "{node}: {condition}\n{stdout}{stderr}"
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Runs statements as root; the rows, without a header.
    fn sql(&self, node: &str, statements: &str) -> String {
        let client = "$(command -v mariadb || command -v mysql) --skip-column-names";
        self.sh(node, &format!("{client} <<'END'\n{statements}\nEND"))
            .expect(0)
            .stdout
    }

    /// Changes a replica's data without a GTID.
    fn write_unlogged(&self, node: &str, statement: &str) {
        let (open, close) = match self.sh(node, "command -v mariadb").code {
            0 => ("", ""),
            _ => ("SET GLOBAL super_read_only = 0;", "SET GLOBAL super_read_only = 1;"),
        };
        self.sql(node, &format!("{open} SET sql_log_bin = 0; {statement}; {close}"));
    }

    fn reboot(&self, nodes: &[&str]) {
        nodes.iter().for_each(|node| self.lab(&["shutdown", node]));
        nodes.iter().for_each(|node| self.lab(&["poweron", node]));
    }

    fn start_client(&self) {
        self.sql("n1", SHOP);
        self.resume_client("127.0.0.1");
    }

    fn stop_client(&self) {
        self.sh("n1", "touch /tmp/stop; while [ ! -e /tmp/stopped ]; do sleep 0.1; done")
            .expect(0);
    }

    fn resume_client(&self, host: &str) {
        self.sh("n1", &format!("echo {host} >/tmp/host")).expect(0);
        let mut command = Command::new("docker");
        command.args(["exec", "--detach", &self.container("n1"), "sh", "-c", CLIENT]);
        run(command).expect(0);
        self.wait_for_writes();
    }

    fn confirmed(&self) -> u64 {
        let answer = self.sh("n1", "cat /var/tmp/confirmed 2>/dev/null || echo 0");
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

/// n2 is a replica with a table of its own; a third node is a fresh installation.
fn become_a_cluster(count: usize, flavour: &str) {
    let nodes = Nodes::start(count, flavour);
    let client = if flavour == "sid" { "mysql" } else { "mariadb" };
    data::start_replica_with_own_table(&nodes, client);
    let setup = nodes.setup(count).replace(" --without-drill", "");
    data::check_dry_run(&nodes, &setup, client);
    failures::check_rollback(&nodes, &setup, client, &["n1", "n2"]);
    let began = Instant::now();
    let told = nodes.type_there(&setup);
    let (confirmation, _) = told.split_once("[1/").unwrap();
    assert!(words(confirmation).contains(data::ANNOUNCEMENT), "{told}");
    for words in ["n2 was fenced in", "n2 is primary: writes", "n1 is primary: writes"] {
        assert!(told.contains(words), "{told}");
    }
    eprintln!(
        "{count} nodes in {:?}, writes interrupted for {:?}",
        began.elapsed(),
        nodes.longest_gap()
    );
    members::check_lock(&nodes, &setup);
    members::check_rerun_with_sudo(&nodes, &setup);
    for node in ["n1", "n2"] {
        nodes.sh(node, &format!("systemctl start {client}")).expect(4);
    }
    a_failover_loses_nothing(&nodes, client);
    data::check_own_table_is_kept(&nodes, client, "before-setup-*");
    members::check_removal_through_join(&nodes, client);
}

/// n1 is primary.
fn a_failover_loses_nothing(nodes: &Nodes, client: &str) {
    nodes.sh("n1", "echo $VIP >/tmp/host").expect(0);
    nodes.wait_for_writes();
    nodes.lab(&["kill", "n1"]);
    eprintln!(
        "after the crash of the primary, writes went on within {:?}",
        nodes.wait_for_writes()
    );
    nodes.stop_client();
    let ask = format!("{client} --user=app --password=app --host=$VIP --skip-column-names shop --execute");
    let rows = nodes
        .sh("n1", &format!("{ask} 'SELECT COUNT(*) FROM orders' 2>/dev/null"))
        .stdout;
    assert!(rows.trim().parse::<u64>().unwrap() >= nodes.confirmed(), "{rows}");
    let primary = nodes.sh("n1", &format!("{ask} 'SELECT @@hostname' 2>/dev/null")).stdout;
    assert_ne!(primary.trim(), "n1");
}

#[test]
#[ignore = "three minutes"]
fn three_servers_with_a_database_in_use_become_a_cluster() {
    become_a_cluster(3, "trixie");
}

#[test]
#[ignore = "three minutes"]
fn two_mysql_servers_become_a_cluster() {
    become_a_cluster(2, "sid");
}

/// Part of `make bench`.
#[test]
#[ignore = "a measurement"]
fn the_cost_of_setup_with_a_gigabyte_is_under_five_minutes() {
    let nodes = Nodes::start(2, "trixie");
    let fill = include_str!("../vagrant/provision/fill.sh");
    nodes.type_there(&format!("bash -s 1000 <<'END'\n{fill}END"));
    nodes.start_client();
    let began = Instant::now();
    eprintln!("{}", nodes.type_there(&nodes.setup(2).replace(" --without-drill", "")));
    eprintln!("1 GB in {:?}", began.elapsed());
    assert!(began.elapsed() < Duration::from_secs(300));
}
