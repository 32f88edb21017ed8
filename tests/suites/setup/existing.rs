//! Servers that somebody has made highly available in another way. The baton commands are those of docs/migration.md.

use super::failures::{BROKEN, FIXED};
use super::*;

/// Servers of which each is the replica of the other, and keepalived, which moves the address: as old tutorials build it.
const PAIR: &str = r#"
    number=$(hostname | tr -d n)
    printf '[mariadbd]\nserver_id=%s\nlog_bin=binlog\nskip_name_resolve=1\nbind_address=*\n' "$number" >/etc/mysql/mariadb.conf.d/70-own.cnf
    systemctl restart mariadb
    mariadb --execute "SET sql_log_bin = 0; CREATE USER copy@'%' IDENTIFIED BY 'copy';
        GRANT REPLICATION SLAVE ON *.* TO copy@'%'; CHANGE MASTER TO MASTER_HOST='n$((3 - number))',
        MASTER_USER='copy', MASTER_PASSWORD='copy', MASTER_USE_GTID=slave_pos; START SLAVE"
    mkdir -p /etc/keepalived
    printf 'vrrp_instance db {\n interface eth0\n virtual_router_id 51\n priority %s\n unicast_peer {\n %s\n }\n
        virtual_ipaddress {\n %s\n }\n}\n' "$((200 - number))" "$NET.$((13 - number))" "$VIP" >/etc/keepalived/keepalived.conf
    systemctl start keepalived"#;

/// Nobody who uses the address notices more than one restart.
#[test]
#[ignore = "release check"]
fn a_pair_with_keepalived_becomes_a_cluster() {
    let nodes = Nodes::start(2, Flavour::Trixie);
    ["n1", "n2"]
        .iter()
        .for_each(|node| drop(nodes.sh(node, PAIR).expect(0)));
    nodes.start_client();
    nodes.write_to_vip();
    let began = Instant::now();
    let [setup] = migration::prepare(&nodes, &["n1", "n2"], "keepalived");
    nodes.sh("n1", BROKEN).expect(0);
    nodes.run_on_n1(&format!("({setup}); [ $? = 2 ] && {FIXED}"));
    nodes.wait_for_writes();
    for node in ["n1", "n2"] {
        nodes
            .sh(
                node,
                "pgrep -x keepalived && mariadb --vertical --execute 'SHOW SLAVE STATUS' | grep 'SQL_Running: Yes'",
            )
            .expect(0);
    }
    nodes.run_on_n1(&setup);
    nodes.wait_for_writes();
    eprintln!("writes interrupted for {:?}", nodes.longest_gap(began));
    for node in ["n1", "n2"] {
        let left = nodes.sh(node, "pgrep -x keepalived; systemctl is-enabled keepalived");
        assert_eq!(left.stdout, "disabled\n", "{node}");
    }
    nodes.lab(&["kill", "n1"]);
    nodes.wait_for_writes();
}

/// A cluster as the manual of `ocf:heartbeat:mariadb` has it, without fencing.
pub(super) const OTHER_CLUSTER: &str = r#"
    set -e
    DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends corosync pacemaker pacemaker-cli-utils crmsh \
        resource-agents bc >/dev/null
    number=$(hostname | tr -d n)
    printf '[mariadbd]\nserver_id=%s\nlog_bin=binlog\nskip_name_resolve=1\nbind_address=*\n' "$number" >/etc/mysql/mariadb.conf.d/70-own.cnf
    systemctl restart mariadb
    mariadb --execute "SET sql_log_bin = 0; CREATE USER copy@'%' IDENTIFIED BY 'copy'; GRANT ALL ON *.* TO copy@'%';
        SET sql_log_bin = 1; SET server_id = 1; CREATE DATABASE first"
    systemctl disable --now mariadb
    systemctl stop pacemaker corosync
    rm -f /var/lib/pacemaker/cib/*
    node='node {\n nodeid: %s\n name: n%s\n ring0_addr: n%s\n }\n'
    printf "totem {\n version: 2\n cluster_name: shop\n ip_version: ipv4\n }\n quorum {\n provider: corosync_votequorum\n two_node: 1\n }\n
        nodelist {\n $node $node }\n" 1 1 1 2 2 2 >/etc/corosync/corosync.conf
    systemctl enable --now corosync pacemaker"#;
pub(super) const OTHER_AGENT: &str = r#"crm --force configure load update - <<END
property stonith-enabled=false
primitive sql ocf:heartbeat:mariadb params binary=/usr/sbin/mariadbd client_binary=mariadb node_list="n1 n2" \
    replication_user=copy replication_passwd=copy additional_parameters="--max-connections=222 --wait-timeout=99" \
    op start timeout=120s op stop timeout=120s op monitor interval=3s role=Promoted op monitor interval=4s role=Unpromoted
clone sql-all sql meta promotable=true notify=true
primitive vip ocf:heartbeat:IPaddr2 params ip=$VIP cidr_netmask=24
colocation vip-with-sql inf: vip sql-all:Promoted
order vip-after-sql Mandatory: sql-all:promote vip:start
location rather-n1 sql-all role=Promoted 200: n1
END"#;

#[test]
fn a_cluster_with_the_mariadb_agent_of_heartbeat_is_adopted() {
    adopt_after_a_rollback(&Nodes::start(2, Flavour::Trixie));
}

#[test]
#[ignore = "release check"]
fn an_adopted_cluster_fails_over_and_is_backed_up() {
    let nodes = Nodes::start(2, Flavour::Trixie);
    let adopt = adopt_after_a_rollback(&nodes);
    assert!(nodes.run_on_n1(&adopt).contains("n1 is already the primary"));
    a_failover_loses_nothing(&nodes);
    systemd::return_to_n1(&nodes);
    nodes.run_on_n1("baton verify");
    nodes.run_on_n1("baton backup setup /var/backups/baton && baton backup verify");
}

/// Returns the command that has adopted the cluster.
fn adopt_after_a_rollback(nodes: &Nodes) -> String {
    for node in ["n1", "n2"] {
        nodes.sh(node, OTHER_CLUSTER).expect(0);
    }
    nodes.until("n1", "crm_mon --one-shot | grep 'Online: . n1 n2'");
    nodes.run_on_n1(OTHER_AGENT);
    nodes.until("n1", "ip address | grep $VIP");
    nodes.start_client();
    nodes.write_to_vip();
    let told = nodes.run_on_n1(&format!("{}; [ $? = 1 ]", nodes.setup(2)));
    assert!(told.contains("--adopt"), "{told}");

    let [adopt] = migration::prepare(nodes, &["n1", "n2"], "Pacemaker with a promotable clone");
    nodes.sh("n1", BROKEN).expect(0);
    let told = words(&nodes.run_on_n1(&format!("({adopt}); [ $? = 2 ]")));
    assert!(told.contains("All nodes were rolled back"), "{told}");
    nodes.until(
        "n1",
        "crm_mon --one-shot --show-detail | grep 'ocf:heartbeat:m.*Unpromoted n2'",
    );
    nodes.wait_for_writes();
    nodes.sh("n1", FIXED).expect(0);
    let began = Instant::now();
    eprintln!("{}", nodes.run_on_n1(&adopt));
    eprintln!("writes interrupted for {:?}", nodes.longest_gap(began));
    nodes.run_on_n1("mariadb --execute 'SELECT @@max_connections' | grep 222");
    nodes
        .sh("n2", "ls -d /var/lib/mysql/.baton/before-setup-*/first")
        .expect(0);
    nodes.wait_for_writes();
    nodes.stop_client();
    nodes.await_all_writes("n2");
    adopt
}

/// What keeps replication from starting, or would be lost, unless setup knows of it.
const PECULIARITIES: &str = r#"
    set -e
    client=$(basename "$(command -v mariadb || command -v mysql)")
    $client --execute "CREATE USER ''@n2, ''@localhost"
    cd /etc/mysql
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db.example -keyout db.key -out db.pem
    chown mysql db.key
    printf '[mysqld]\nssl_cert = /etc/mysql/db.pem\nssl_key = /etc/mysql/db.key\n' >$client.conf.d/zy-local.cnf
    printf '[Service]\nExecStart=\nExecStart=/usr/sbin/%sd --max-connections=77\n' $client |
        install -D -m 644 /dev/stdin /etc/systemd/system/$client.service.d/override.conf
    systemctl daemon-reload
    systemctl restart $client"#;

/// On n1 only. A long SLEEP would end early in a session that has no client.
fn delay_startup(nodes: &Nodes, seconds: u64) {
    nodes.run_on_n1(&format!(
        r#"yes "DO SLEEP(IF(@@hostname = 'n1', 1, 0));" | head -{seconds} >/etc/mysql/slow.sql
        printf '[mysqld]\ninit_file=/etc/mysql/slow.sql\n' >/etc/mysql/conf.d/slow.cnf"#
    ));
}

#[test]
#[ignore = "release check"]
fn a_mariadb_server_that_starts_slowly_keeps_its_certificate_and_its_command_line_options() {
    keep_certificate_and_options(Flavour::Trixie, 100);
}

#[test]
#[ignore = "release check"]
fn a_mysql_server_keeps_its_certificate_and_its_command_line_options() {
    keep_certificate_and_options(Flavour::Sid, 1);
}

fn keep_certificate_and_options(flavour: Flavour, startup_seconds: u64) {
    let nodes = Nodes::start(2, flavour);
    let client = flavour.family().client();
    nodes.run_on_n1(PECULIARITIES);
    let refusal = words(&nodes.run_on_n1(&format!("{}; [ $? = 1 ]", nodes.setup(2))));
    assert!(refusal.contains("would lose --max-connections"), "{refusal}");
    nodes.run_on_n1(&format!(
        "echo max_connections = 77 >>/etc/mysql/{client}.conf.d/zy-local.cnf"
    ));
    delay_startup(&nodes, startup_seconds);
    let began = Instant::now();
    let told = words(&nodes.run_on_n1(&nodes.setup(2)));
    assert!(told.contains("does NOT run these commands"), "{told}");
    support::wait::at_least(began.elapsed(), Duration::from_secs(startup_seconds));
    nodes.run_on_n1("baton status | grep 'A failover now loses nothing'");
    let status = format!("{client} --vertical --execute 'SHOW REPLICA STATUS; SELECT @@max_connections'");
    let status = nodes.sh("n2", &status).expect(0).stdout;
    for line in [
        "SSL_CA_File: /etc/mysql/db.pem",
        "IO_Running: Yes",
        "max_connections: 77",
    ] {
        assert!(status.contains(line), "{line}: {status}");
    }
}

/// That server makes itself no certificate. The address is an alias, and the server listens at it alone.
#[test]
#[ignore = "release check"]
fn debian_12_with_an_alias_becomes_a_cluster_that_encrypts() {
    let nodes = Nodes::start_bare(2, Flavour::Bookworm);
    nodes.run_on_n1(
        "ip address add $VIP/24 dev eth0 label eth0:1; mkdir -p /etc/network
        printf 'auto eth0:1\niface eth0:1 inet static\n address %s/24\n' $VIP >/etc/network/interfaces
        sed -i \"s/^bind-address.*/bind-address = $VIP/\" /etc/mysql/mariadb.conf.d/50-server.cnf",
    );
    nodes.start_client();
    nodes.run_on_n1("systemctl restart mariadb");
    nodes.write_to_vip();
    let told = words(&nodes.run_on_n1(&nodes.setup(2)));
    let open = format!("open only to the nodes, {}.0/24,", nodes.network());
    assert!(told.contains(&open), "{told}");
    nodes.sh("n1", "grep -v '^#' /etc/network/interfaces").expect(1);
    nodes
        .sh(
            "n2",
            "mariadb --vertical --execute 'SHOW SLAVE STATUS' | grep 'Verify_Server_Cert: Yes'",
        )
        .expect(0);
    a_failover_loses_nothing(&nodes);
}
