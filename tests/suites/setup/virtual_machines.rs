//! Virtual machines as they come: cloud-init owns /etc/hosts, there is no DNS, ufw is on, needrestart restarts services by
//! itself, and AppArmor has a rule for a moved data directory. The playbook builds the cluster.

use super::*;

const BOTH: [&str; 2] = ["n1", "n2"];
/// With only this data source, cloud-init looks for no metadata service.
const PREPARE: &str = r#"set -e
    mkdir -p /etc/cloud/cloud.cfg.d /var/lib/cloud/seed/nocloud
    cat >/etc/cloud/cloud.cfg.d/99-lab.cfg <<'END'
datasource_list: [NoCloud]
network: {config: disabled}
cloud_init_modules: [update_etc_hosts]
cloud_config_modules: []
cloud_final_modules: []
END
    printf '#cloud-config\nmanage_etc_hosts: true\n' >/var/lib/cloud/seed/nocloud/user-data
    printf 'instance-id: lab\nlocal-hostname: %s\n' "$(hostname)" >/var/lib/cloud/seed/nocloud/meta-data
    sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf
    echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/automatic.conf
    DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install --yes cloud-init ufw apparmor
    ufw allow ssh
    ufw --force enable"#;
/// Debian's profile is empty, so this adds one in the form of Ubuntu's.
const MOVE_DATA: &str = r"set -e
    systemctl stop mariadb
    cp --archive /var/lib/mysql /srv/db
    printf '[mariadbd]\ndatadir = /srv/db\n' >/etc/mysql/mariadb.conf.d/60-local.cnf
    printf '/usr/sbin/mariadbd flags=(complain) {\n  include <local/usr.sbin.mariadbd>\n}\n' >>/etc/apparmor.d/usr.sbin.mariadbd
    echo '/srv/db/** rwk,' >>/etc/apparmor.d/local/usr.sbin.mariadbd
    ufw allow from $NET.13 to any port 3306 proto tcp";
/// Both the database and sshd use this library.
const REPLACE_LIBRARY: &str = r#"library=$(realpath /usr/lib/*/libcrypto.so.3) && cp "$library" "$library.new" &&
    mv "$library.new" "$library""#;
const PLAYBOOK: &str =
    "cd /root && ANSIBLE_PIPELINING=1 ansible-playbook --inventory inventory.yml playbook.yml </dev/null 2>&1";

/// `image` is one of `vagrant/lab bare`. n3 is the application's host, and runs Ansible.
fn start(image: &str) -> Nodes {
    let nodes = Nodes::reserve(3, Flavour::Trixie);
    nodes.lab(&["down"]);
    nodes.lab(&["bare", "--image", image]);
    nodes.run_on("n3", &format!("systemctl stop mariadb && {INSTALL} ansible-core"));
    let binary = must(lab::install::package()).join("baton");
    must(nodes.lab.feed(named("n3"), "cat >/root/baton", &binary));
    // For a run without Ansible. The playbook's copy differs in its mode.
    let install = "install --mode 700 /dev/stdin /usr/sbin/baton";
    must(nodes.lab.feed(named("n1"), install, &binary));
    let playbook = std::path::Path::new(support::ROOT).join("packaging/playbook.yml");
    must(nodes.lab.feed(named("n3"), "cat >/root/playbook.yml", &playbook));
    for node in BOTH {
        nodes.run_on(node, PREPARE);
    }
    nodes.run_on_n1(MOVE_DATA);
    nodes.reboot(&BOTH);
    for node in BOTH {
        nodes.until(
            node,
            "grep manage_etc_hosts /etc/hosts && mariadb-admin ping && systemctl is-active ssh",
        );
    }
    nodes.run_on_n1("! getent hosts n2");
    nodes.start_client();
    nodes.run_on_n1(&format!(
        "{REPLACE_LIBRARY} && needrestart -b -r l | grep mariadb.service"
    ));
    nodes
}

fn write_inventory(nodes: &Nodes, setup_options: &str) {
    let fence = nodes.fence_device(&BOTH);
    nodes.run_on(
        "n3",
        &format!(
            "cat >/root/inventory.yml <<END
baton:
  hosts: {{n1: {{ansible_host: $NET.11}}, n2: {{ansible_host: $NET.12}}}}
  vars:
    baton_binary: baton
    baton_address: $VIP/24
    baton_fence_devices: ['{fence}']
    baton_options: [{setup_options}]
END"
        ),
    );
}

#[test]
fn the_playbook_builds_a_cluster_on_virtual_machines() {
    let nodes = start("preinstalled");
    run_playbook(&nodes, "--client, $NET.13, --without-drill");
    assert_only_fencing_is_untested(&nodes);
    assert!(!changes(&nodes, "baton tune"));

    needrestart_leaves_the_cluster_alone(&nodes);
    the_application_survives_a_failover(&nodes);
    firewall_rules_are_checked_and_taken_back(&nodes);
}

/// The drill reboots n2, so cloud-init takes n1 out of its /etc/hosts.
#[test]
#[ignore = "release check"]
fn the_playbook_installs_the_packages_and_passes_the_drill_on_virtual_machines() {
    let nodes = start("bare");
    let by_address = nodes.setup(2).replace("setup n1 n2", "setup $NET.11 $NET.12");
    let refusal = nodes.sh("n1", &by_address).expect(1).stdout;
    let locked_out = format!("n2: ufw does not admit {}.13 to TCP 3306", nodes.network());
    assert!(refusal.contains(&locked_out), "{refusal}");

    run_playbook(&nodes, "--client, $NET.13");
    nodes.run_on_n1("baton doctor");

    the_application_survives_a_failover(&nodes);
    commands_report_their_changes(&nodes);
}

/// A second run must change nothing.
fn run_playbook(nodes: &Nodes, setup_options: &str) {
    write_inventory(nodes, setup_options);
    let starts = || nodes.run_on_n1("journalctl --unit mariadb | grep --count 'ready for connections'");
    let before = starts();
    nodes.run_on("n3", PLAYBOOK);
    assert_eq!(starts(), before, "needrestart restarted the server");
    nodes.run_on(
        "n2",
        "apparmor_parser --preprocess /etc/apparmor.d/usr.sbin.mariadbd | grep --fixed-strings '/srv/db/** rwk' && \
         test -e /etc/apparmor.d/usr.sbin.mariadbd.before-baton.orig",
    );
    let second_run = nodes.run_on("n3", PLAYBOOK);
    assert_eq!(second_run.matches(" changed=0 ").count(), 2, "{second_run}");
}

/// n1 is primary, and n2 is afterwards.
fn the_application_survives_a_failover(nodes: &Nodes) {
    a_failover_loses_nothing(nodes);
    let application = "mariadb --user app --password=app --host $VIP --batch --execute 'SELECT @@hostname'";
    assert!(nodes.run_on("n3", application).contains("n2"));
    nodes.recover();
}

fn needrestart_leaves_the_cluster_alone(nodes: &Nodes) {
    let processes = || {
        let cluster = nodes.run_on_n1("pgrep -x 'mariadbd|corosync|pacemakerd'");
        (cluster, nodes.run_on_n1("systemctl show --property MainPID ssh"))
    };
    let before = processes();
    nodes.run_on_n1(&format!("{REPLACE_LIBRARY} && apt-get reinstall --yes strace"));
    let after = processes();
    assert_eq!(after.0, before.0);
    assert_ne!(after.1, before.1, "needrestart did nothing at all");
}

/// n2 is primary.
fn commands_report_their_changes(nodes: &Nodes) {
    nodes.run_on_n1(&format!("{ALERT_PROGRAM} && scp -p /root/alert n2:"));
    for command in [
        "baton standby n1 --yes",
        "baton unstandby n1",
        "baton promotion n2 prefer",
        "baton alerts set --program /root/alert --yes",
        "baton alerts off --yes",
        "baton timing fast --yes",
    ] {
        assert_eq!([(); 2].map(|()| changes(nodes, command)), [true, false], "{command}");
    }
    assert!(!changes(nodes, "baton tune") && !changes(nodes, "baton doctor --fix --yes"));
}

/// n2 is primary.
fn firewall_rules_are_checked_and_taken_back(nodes: &Nodes) {
    nodes.run_on(
        "n3",
        "setsid --fork mariadb --user app --password=app --host $VIP --execute 'DO SLEEP(300)' >/dev/null 2>&1",
    );
    let rules = [(12, 4444), (13, 3306)]
        .map(|(host, port)| format!("allow from {}.{host} to any port {port} proto tcp", nodes.network()));
    for rule in &rules {
        nodes.run_on_n1(&format!("ufw delete {rule}"));
    }
    let findings = nodes.sh("n2", "baton doctor").stdout;
    for rule in &rules {
        let advice = format!("ufw {rule} comment baton");
        assert!(findings.contains(&advice), "{findings}");
        nodes.run_on_n1(&advice);
    }
    nodes.run_on("n2", "baton remove n1 --yes");
    nodes.run_on_n1("ufw status | grep 22/tcp && ! ufw status | grep baton");
    nodes.run_on(
        "n2",
        "ufw status | grep --fixed-strings $NET.13 && ! ufw status | grep --fixed-strings $NET.11",
    );
}
