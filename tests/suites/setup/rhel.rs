//! Nodes in RHEL's layout: dnf, rpm, pcs and firewalld, MySQL 8.4 from an rpm, and neither crmsh nor /etc/mysql.

use super::*;

const BOTH: [&str; 2] = ["n1", "n2"];
const RULES: &str = "firewall-cmd --list-rich-rules && firewall-cmd --permanent --list-rich-rules";

/// n1 has the database and baton's package, n2 nothing, and n3 is the application's host.
fn start() -> Nodes {
    let nodes = Nodes::reserve(3, Flavour::Rhel);
    nodes.lab(&["down"]);
    nodes.lab(&["bare"]);
    let package = must(lab::install::package()).join("baton.rpm");
    must(nodes.lab.feed(named("n1"), "cat >/root/baton-1.rpm", &package));
    nodes.run_on_n1(
        "dnf config-manager --set-enabled highavailability && dnf install --assumeyes /root/baton-1.rpm && \
         firewall-cmd --add-rich-rule \"rule family=ipv4 source address=$NET.13 service name=mysql accept\" && \
         firewall-cmd --runtime-to-permanent",
    );
    nodes.run_on(
        "n2",
        "systemctl disable --now mysqld && dnf remove --assumeyes mysql-server && find /var/lib/mysql -mindepth 1 -delete",
    );
    nodes.run_on("n3", "systemctl stop mysqld");
    nodes
}

#[test]
fn two_rhel_nodes_become_a_cluster_that_their_firewalls_do_not_break() {
    let nodes = start();
    nodes.start_client();
    let setup = format!("cd /root && {}", nodes.setup(2));

    let refusal = nodes.sh("n1", &setup).expect(1).stdout;
    let locked_out = format!("n2: firewalld does not admit {}.13 to TCP 3306", nodes.network());
    assert!(words(&refusal).contains(&locked_out), "{refusal}");
    let setup = format!("{setup} --client $NET.13");
    eprintln!("{}", nodes.run_on_n1(&setup));
    for node in BOTH {
        nodes.run_on(
            node,
            "rpm --verify baton && dnf repolist | grep highavailability && test -e /etc/my.cnf.d/zz-baton.cnf && \
             test ! -e /etc/mysql && ! command -v crm && pcs resource config db-clone && crm_verify --live-check",
        );
    }
    let codes = nodes.run_on_n1("baton doctor --json | grep '\"code\"' | grep -v -e single-fence-device -e no-backups");
    assert!(codes.lines().all(|line| line.contains("fencing-untested")), "{codes}");

    a_failover_loses_nothing(&nodes);
    let application = "mysql --user app --password=app --host $VIP --batch --execute 'SELECT @@hostname'";
    assert!(nodes.run_on("n3", application).contains("n2"));
    nodes.recover();
    the_advice_works_with_pcs(&nodes);
    nodes.run_on_n1("baton remove --all --yes");
    nodes.await_all_writes("n2");
    for node in BOTH {
        let rules = nodes.run_on(node, RULES);
        assert!(
            rules.contains("3306") && !rules.contains("5405") && !rules.contains("4444"),
            "{rules}"
        );
    }
    nodes.run_on("n2", "systemctl is-active mysqld && systemctl is-enabled mysqld");
}

/// In CI, existing.rs has a rollback and tutorial.rs has the drill.
#[test]
#[ignore = "release check"]
fn a_failed_setup_of_rhel_nodes_is_rolled_back_and_the_next_one_passes_its_drill() {
    let nodes = start();
    nodes.start_client();
    let setup = format!("cd /root && {} --client $NET.13", nodes.setup(2)).replace(" --without-drill", "");
    failures_after_the_first_step_are_rolled_back(&nodes, &setup);
    let printed = nodes.run_on_n1(&setup);
    for part in ["n2 was fenced in", "n2 is primary: writes"] {
        assert!(printed.contains(part), "{printed}");
    }
    nodes.run_on_n1("baton doctor");
    assert!(!changes(&nodes, &format!("{setup} --without-drill")));
}

/// By then n2 has its packages, and both firewalls are open.
fn failures_after_the_first_step_are_rolled_back(nodes: &Nodes, setup: &str) {
    let before = BOTH.map(|node| nodes.run_on(node, RULES));
    let fails_with = |command: &str, parts: [&str; 2]| {
        let printed = words(&nodes.run_on_n1(&format!("{command}; [ $? = 2 ]")));
        assert!(parts.iter().all(|part| printed.contains(part)), "{printed}");
        assert!(printed.contains("All nodes were rolled back"), "{printed}");
        assert_eq!(BOTH.map(|node| nodes.run_on(node, RULES)), before);
    };
    let second_firewall = "table inet wall { chain in { type filter hook input priority 0; tcp dport 4444 drop; }; }";
    nodes.run_on("n2", &format!("nft '{second_firewall}'"));
    let install =
        "n2: enable the repository highavailability; install corosync, pacemaker, pacemaker-cli, mysql-server";
    fails_with(setup, [install, "n2: a firewall blocks TCP 4444 from n1"]);
    nodes.run_on("n2", "nft delete table inet wall");

    let mistyped = setup.replace("backend=docker", "backend=docker pcmk_reboot_timeot=9");
    fails_with(&mistyped, ["Check the cluster", "has no parameter pcmk_reboot_timeot"]);
}

/// n2 is primary, and n1 is afterwards.
fn the_advice_works_with_pcs(nodes: &Nodes) {
    nodes.run_on_n1("pcs resource ban db-clone n1 --promoted");
    let refusal = words(&nodes.sh("n1", "baton switchover n1 --yes").expect(1).stdout);
    let advice = refusal.split_once("to remove it: ").unwrap().1;
    let advice = advice.split_once(')').unwrap().0;
    assert!(advice.starts_with("pcs "), "{refusal}");
    nodes.run_on_n1(advice);
    assert!(changes(nodes, "baton switchover n1 --yes"));
}
