//! The life of a cluster that starts from a used server, under load. `used-server.sh` lists what that server has.

use super::*;

const SETTINGS: &str = "SELECT @@max_connections, @@max_user_connections, @@max_allowed_packet, @@innodb_buffer_pool_size, \
    @@sql_mode, @@system_time_zone, @@datadir, @@tmpdir, @@port, @@log_bin_basename";
const TABLES: u32 = 1300;
/// Each table slows down every copy and every start of a server, so CI leaves the full number to the release check.
const TABLES_IN_CI: u32 = 20;
const BLOG_PASSWORD: &str = "Blog-pass-1";

struct Used {
    nodes: Nodes,
    client: &'static str,
    /// The answer to [`SETTINGS`] before setup.
    settings: String,
}

#[test]
fn a_used_mariadb_server_becomes_a_cluster_and_leaves_it() {
    let used = Used::start(Nodes::start(2, Flavour::Trixie), TABLES_IN_CI);
    let nodes = &used.nodes;
    let client = used.client;
    used.set_up(&nodes.setup(2));
    systemd::check_dependent_unit(nodes, client);
    used.maintain();
    systemd::return_to_n1(nodes);
    members::check_rerun_with_sudo(nodes, &nodes.setup(2));
    members::check_removal_through_join(nodes, client);
    used.check_after_removal();
}

/// In CI, tutorial.rs installs the cluster's packages and runs the drill.
#[test]
#[ignore = "release check"]
fn a_used_mariadb_server_gets_its_packages_passes_the_drill_and_survives_stalls() {
    let used = Used::start(Nodes::start_bare(2, Flavour::Trixie), TABLES);
    let nodes = &used.nodes;
    used.check_refusals();
    used.set_up(&nodes.setup(2).replace(" --without-drill", ""));
    // The empty tables of `archive` take over a minute, and the next test compares them.
    nodes.run_on("n2", "baton verify app blog");
    used.check_stalls();
    systemd::check_own_unit(nodes, used.client);
    systemd::check_pacemaker_stop(nodes, used.client);
}

#[test]
#[ignore = "release check"]
fn a_used_mariadb_server_is_rolled_back_rebooted_backed_up_and_gets_a_third_node() {
    let used = Used::start(Nodes::start(3, Flavour::Trixie), TABLES);
    failures::check_rollback(&used.nodes, &used.nodes.setup(2), used.client, &["n1"]);
    used.set_up(&used.nodes.setup(2));
    used.nodes.run_on("n2", "baton verify");
    used.check_reboot_and_power_cut();
    back_up_and_add_a_node(&used);
}

#[test]
#[ignore = "release check"]
fn a_used_mysql_server_is_maintained_rebooted_backed_up_gets_a_third_node_and_leaves() {
    let used = Used::start(Nodes::start(3, Flavour::Sid), TABLES);
    let nodes = &used.nodes;
    used.set_up(&nodes.setup(2));
    nodes.run_on("n2", "baton verify");
    members::check_lock(nodes, &nodes.setup(2));
    systemd::check_own_unit(nodes, used.client);
    used.maintain();
    used.check_reboot_and_power_cut();
    back_up_and_add_a_node(&used);
    nodes.run_on_n1("baton switchover n1 --yes");
    nodes.write_to_vip();
    nodes.run_on_n1("baton remove --all --yes");
    used.check_after_removal();
}

fn back_up_and_add_a_node(used: &Used) {
    let nodes = &used.nodes;
    let client = used.client;
    nodes.stop_client();
    systemd::check_launch_failure(nodes);
    systemd::check_oom_kill(nodes, client);
    nodes.run_on_n1("baton backup setup /var/backups/baton");
    // MariaDB's default policy would reject this password when the binary log is replayed.
    let password = if client == "mariadb" {
        "NoSymbols1"
    } else {
        "With-symbol-1"
    };
    nodes.run_on_n1(&format!(
        "{client} --execute \"CREATE USER later IDENTIFIED BY '{password}'; CREATE TABLE blog.later (id SERIAL)\""
    ));
    nodes.until("n1", "baton restore --list blog.later | grep 'CREATE TABLE'");
    nodes.run_on_n1("baton backup verify");

    let device = nodes.fence_device(&["n3"]);
    let link = nodes.second_link();
    nodes.run_on_n1(&format!("baton add n3 --fence '{device}' --second-link {link} --yes"));
    nodes.run_on_n1("scp -p /root/.my.cnf n3: && baton switchover n3 --yes");
    used.check_application("n3");
}

/// Part of `make bench`.
#[test]
#[ignore = "a measurement"]
fn the_cost_of_setup_grows_at_most_linearly_on_mariadb() {
    compare_table_counts(Flavour::Trixie);
}

#[test]
#[ignore = "a measurement"]
fn the_cost_of_setup_grows_at_most_linearly_on_mysql() {
    compare_table_counts(Flavour::Sid);
}

fn compare_table_counts(flavour: Flavour) {
    let [few, many] = [TABLES, 10 * TABLES].map(|tables| {
        let used = Used::start(Nodes::start(2, flavour), tables);
        let began = Instant::now();
        used.nodes.run_on_n1(&used.nodes.setup(2));
        eprintln!("{flavour:?}: setup with {tables} tables took {:.0?}", began.elapsed());
        began.elapsed()
    });
    check_bound("setup with ten times the tables", many, 10 * few);
}

impl Used {
    fn start(mut nodes: Nodes, tables: u32) -> Used {
        let client = nodes.lab.family().client();
        nodes.sql("n1", &schema());
        nodes.run_on_n1(&format!(
            "bash -s {client} {tables} <<'SCRIPT'\n{}SCRIPT",
            include_str!("used-server.sh")
        ));
        nodes.port = 3307;
        nodes.write_to(LOCALHOST);
        let settings = nodes.sql("n1", SETTINGS);
        Used {
            nodes,
            client,
            settings,
        }
    }

    /// Each of these would otherwise fail after the database has been stopped.
    fn check_refusals(&self) {
        let setup = self.nodes.setup(2).replace("-n2", "-n9");
        let told = words(&self.nodes.run_on_n1(&format!(
            "cp /etc/mysql/mariadb.cnf /tmp; printf '[mysqld]\\nbind-address = ::1\\nmax_conections = 5\\n' >>/etc/mysql/my.cnf
            {setup}; cp /tmp/mariadb.cnf /etc/mysql
            mv /root/.my.cnf /root/login.cnf; {setup}
            {setup} --defaults-file /root/login.cnf; [ $? = 1 ] && mv /root/login.cnf /root/.my.cnf"
        )));
        for phrase in [
            "would override them: bind_address = ::1",
            "unknown variable 'max_conections=5'",
            "cannot log in to its database as an administrator",
            "n1: fence_baton cannot get the power status of n2",
        ] {
            assert!(told.contains(phrase), "{phrase}: {told}");
        }
    }

    fn set_up(&self, setup: &str) {
        let nodes = &self.nodes;
        nodes.sql("n1", "SET GLOBAL wait_timeout = 4242");
        let typed = setup.replace(" n1 n2 ", " N1 $NET.12 ");
        let told = nodes.run_on_n1(&format!("{typed} --second-link {}", nodes.second_link()));
        eprintln!("{told}");
        let told = words(&told);
        for phrase in [
            "innodb_flush_log_at_trx_commit: 2 -> 1",
            "Its current data is kept in /var/lib/mysql, and the copy goes to /srv/db",
            "Tables without a primary key can delay replication and a failover by minutes: `app`.`log`",
            "verified against a CA of this cluster",
        ] {
            assert!(told.contains(phrase), "{phrase}: {told}");
        }
        // MariaDB also lists what its init_file has set.
        let reset = "the restart resets them unless an option file has them too: wait_timeout.";
        assert!(told.replace("max_user_connections, ", "").contains(reset), "{told}");
        if !setup.contains("--without-drill") {
            for phrase in [
                "n2 was fenced in",
                "priority-fencing-delay is now",
                "n1 is primary: writes",
            ] {
                assert!(told.contains(phrase), "{phrase}: {told}");
            }
            // The drill's own figure includes Corosync's timeouts, which must not count for the delay.
            let number_after = |phrase: &str| -> f32 {
                let (_, rest) = told.split_once(phrase).unwrap();
                rest.split(' ').next().unwrap().parse().unwrap()
            };
            let took = number_after("was fenced in ");
            let delay = number_after("delay is now ");
            assert!(delay < 2.0 * took - 5.0, "{told}");
        }
        nodes.run_on_n1(&format!(
            "set -e; {0} </var/lib/baton/application-users.sql
            {0} --execute \"ALTER USER root@localhost IDENTIFIED BY 'Root-pass-2'\"
            sed -i s/Root-pass-1/Root-pass-2/ /root/.my.cnf && scp -p /root/.my.cnf n2:
            ssh n2 dpkg --verify baton && systemctl is-active worker && corosync-cfgtool -n | grep 'LINK: 1.* connected'",
            self.client
        ));
        nodes.run_on_n1("cibadmin --query >/tmp/cib && ! grep dc-deadtime /tmp/cib");
        nodes.write_to_vip();
        assert_eq!(
            ["n1", "n2"].map(|node| nodes.sql(node, "SELECT @@server_id")),
            ["42\n", "43\n"]
        );
        nodes.sql("n1", "SHOW BINLOG EVENTS IN 'shop-bin.000001' LIMIT 1");
        self.as_blog(
            "CREATE EVENT new ON SCHEDULE EVERY 2 SECOND DO INSERT INTO ticks VALUES (NULL, 'new', @@server_id)",
        );
    }

    /// The production profile rides out a snapshot of a virtual machine, and the second link the loss of the first.
    fn check_stalls(&self) {
        let nodes = &self.nodes;
        // The phases of the latest move are added to the history a few seconds later.
        let look = "baton history 99 --json | grep epoch; stonith_admin --history '*'; ssh n2 pgrep -x mariadbd";
        let state = || nodes.run_on_n1(look);
        let before = state();
        for (begin, end) in [("freeze", "thaw"), ("pause", "unpause")] {
            nodes.lab(&[begin, "n1"]);
            std::thread::sleep(Duration::from_secs(5));
            nodes.lab(&[end, "n1"]);
            nodes.wait_for_writes();
            nodes.until("n1", "baton status");
        }
        // The pause took both links down, and the second one returns seconds after the first.
        for node in ["n1", "n2"] {
            nodes.until(node, "corosync-cfgtool -n | grep -c 'LINK: .* connected' | grep -x 2");
        }
        let cut = "table ip cut { chain in { type filter hook input priority 0; udp dport 5405 drop; }; }";
        nodes.run_on_n1(&format!("nft '{cut}'"));
        nodes.until("n1", "corosync-cfgtool -s | grep disconnected");
        nodes.wait_for_writes();
        nodes.run_on_n1("crm_attribute --name probe --update 1 && ssh n2 baton status && nft delete table ip cut");
        assert_eq!(state(), before);
    }

    /// Ends with n2 as the primary.
    fn maintain(&self) {
        let nodes = &self.nodes;
        systemd::check_package_upgrade(nodes, self.client);
        systemd::check_log_rotation(nodes, self.client);
        self.check_certificate_renewal();
        self.check_apply_config();
        self.check_application("n2");
    }

    /// Ends with n1 as the primary.
    fn check_reboot_and_power_cut(&self) {
        let nodes = &self.nodes;
        nodes.reboot(&["n1", "n2"]);
        nodes.until("n1", "systemctl is-active worker && baton status");
        nodes.wait_for_writes();
        // Both nodes have everything, so either may have been promoted.
        nodes.run_on_n1("baton status | grep '^n2 is primary' || baton switchover n2 --yes");
        nodes.wait_for_writes();
        // Fencing powers it on again.
        nodes.lab(&["poweroff", "n2"]);
        nodes.wait_for_writes();
        self.check_application("n1");
        assert_writes_at(&nodes.server("n1"), &nodes.acknowledged());
        nodes.recover();
    }

    fn check_certificate_renewal(&self) {
        let serial = "openssl s_client -starttls mysql -connect n2:3307 -CAfile /etc/mysql/baton/ca.pem -verify_hostname n2 \
                      -verify_return_error </dev/null | openssl x509 -noout -serial";
        let before = self.nodes.run_on_n1(serial);
        self.nodes.run_on_n1("baton renew-certificates --yes");
        assert_ne!(self.nodes.run_on_n1(serial), before);
        let replica = format!(
            "{} --vertical --execute 'SHOW REPLICA STATUS' | grep 'Verify_Server_Cert: Yes'",
            self.client
        );
        self.nodes.sh("n2", &replica).expect(0);
    }

    /// The rolling restart leaves n2 as the primary.
    fn check_apply_config(&self) {
        let nodes = &self.nodes;
        let file = "/etc/mysql/conf.d/timeouts.cnf";
        let apply = |line: &str| format!("printf '[mysqld]\\n{line}\\n' >{file}; baton apply-config {file} --yes");
        let told = words(&nodes.run_on_n1(&format!("{}; [ $? = 1 ]", apply("wait_timeot = 777"))));
        assert!(told.contains("unknown variable 'wait_timeot=777'"), "{told}");
        let told = words(&nodes.run_on_n1(&format!("{}; [ $? = 1 ]", apply("innodb_page_size = 8k"))));
        assert!(told.contains("innodb_page_size must stay 16384"), "{told}");
        nodes.sh("n2", &format!("test -e {file}")).expect(1);
        nodes.run_on_n1(&apply("wait_timeout = 777"));
        for node in ["n1", "n2"] {
            assert_eq!(nodes.sql(node, "SELECT @@global.wait_timeout"), "777\n");
        }
    }

    fn as_blog(&self, statements: &str) -> String {
        let login = format!(
            "MYSQL_PWD={BLOG_PASSWORD} {} --no-defaults --user=blog --host=$VIP --port=3307",
            self.client
        );
        self.nodes
            .run_on_n1(&format!("{login} --skip-column-names blog --execute \"{statements}\""))
    }

    /// The time zone and `sql_mode` are the same, the application may create a trigger, and its enabled events run.
    fn check_application(&self, primary: &str) {
        let post = "INSERT INTO posts (title) VALUES ('much too long');
            SELECT @@hostname, title, hours_ahead FROM posts ORDER BY id DESC LIMIT 1;
            CREATE TRIGGER probe BEFORE DELETE ON posts FOR EACH ROW DO 1; DROP TRIGGER probe; DELETE FROM ticks";
        assert_eq!(self.as_blog(post), format!("{primary}\tmuch \t9\n"));
        assert_eq!(self.nodes.sql(primary, SETTINGS), self.settings);
        let events =
            "SELECT GROUP_CONCAT(DISTINCT event ORDER BY event) FROM blog.ticks HAVING MIN(server_id = @@server_id)";
        self.nodes.until(
            primary,
            &format!("{} --execute '{events}' | grep -x new,old", self.client),
        );
    }

    fn check_after_removal(&self) {
        let nodes = &self.nodes;
        nodes.wait_for_writes();
        self.check_application("n1");
        nodes.stop_client();
        for node in ["n1", "n2"] {
            nodes.await_all_writes(node);
            assert_eq!(nodes.sql(node, SETTINGS), self.settings);
        }
        assert_eq!(nodes.sql("n2", "SELECT @@event_scheduler"), "OFF\n");
        nodes.run_on_n1("systemctl is-active worker");
    }
}
