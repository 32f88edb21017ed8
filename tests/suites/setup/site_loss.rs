//! Runs the recipes of docs/remote-replica.md and docs/backup.md: n1 and n2 are the cluster, n3 is a delayed replica, and n4 a
//! new machine that gets the backups from restic.

use lab::family::Family;

use super::*;

const REPLICA: &str = include_str!("../../../docs/remote-replica.md");
const BACKUP: &str = include_str!("../../../docs/backup.md");
const RESTORE: &str = include_str!("../../../docs/restore.md");
const ROWS: &str = "SELECT COUNT(*), SUM(CRC32(CONCAT(writer, '-', number))) FROM app.writes";
/// The next commits reach the delayed replica, and not n2.
const CUT: &str =
    "nft 'table inet tail { chain out { type filter hook output priority 0; tcp sport 3306 ip daddr n2 drop; }; }'";

/// The shell commands under this heading. A block that begins with `# MariaDB` or `# MySQL` is for that server only.
fn recipe(nodes: &Nodes, page: &str, heading: &str) -> Vec<String> {
    let (_, section) = page.split_once(&format!("# {heading}\n")).unwrap();
    let other = match nodes.lab.family() {
        Family::MariaDb => "# MySQL",
        Family::MySql => "# MariaDB",
    };
    let fenced = section.split("\n##").next().unwrap().split("```").skip(1).step_by(2);
    let blocks = fenced
        .map(|block| block.split_once('\n').unwrap().1)
        .filter(|block| !block.starts_with(other));
    let fill = |block: &str| {
        let text = block
            .replace("10.0.0.100", &nodes.lab.vip())
            .replace("db2", "n2")
            .replace("mariadb ", "$client ");
        let client = nodes.lab.family().client();
        format!("set -e; client={client}\n{}", text.replace("sftp:backup@vault:", ""))
    };
    blocks.map(fill).collect()
}

fn run_recipe(nodes: &Nodes, node: &str, page: &str, heading: &str) -> String {
    let outputs = recipe(nodes, page, heading)
        .into_iter()
        .map(|block| nodes.run_on(node, &block));
    outputs.collect()
}

fn follow_through_a_failover(nodes: &Nodes) {
    run_recipe(nodes, "n1", REPLICA, "Create an account");
    nodes.until(
        "n2",
        &format!("{} -e 'SHOW GRANTS FOR remote'", nodes.lab.family().client()),
    );
    run_recipe(nodes, "n3", REPLICA, "Set up the replica");
    let is_receiving = format!(
        "{} -Ee 'SHOW REPLICA STATUS' | grep 'IO_Running: Yes'",
        nodes.lab.family().client()
    );
    nodes.until("n3", &is_receiving);
    let [check, discard] = recipe(nodes, REPLICA, "After a failover").try_into().unwrap();

    nodes.run_on_n1(
        "crm_resource --resource db --set-parameter alone_after --parameter-value 20s && crm_resource --wait",
    );
    nodes.until("n1", "baton status");
    nodes.run_on_n1(&format!("{CUT} && sleep 2"));
    nodes.lab(&["kill", "n1"]);
    nodes.until("n2", "baton status | grep 'n2 is primary'");
    nodes.run_on_n1("nft delete table inet tail");
    nodes.recover();
    nodes.wait_for_writes();
    nodes.until("n3", &format!("({check}) | grep ."));
    nodes.run_on("n3", &discard);
    nodes.until("n3", &is_receiving);
    assert_eq!(nodes.run_on("n3", &check).trim(), "");
}

/// Returns once n4 has the repository.
fn ship_backups(nodes: &Nodes) {
    for node in ["n1", "n2", "n4"] {
        let restic = std::path::Path::new("/usr/bin/restic");
        must(
            nodes
                .lab
                .feed(named(node), "install /dev/stdin /usr/local/bin/restic", restic),
        );
    }
    // This waits for the archive.
    nodes.run_on("n2", "baton restore --list app.writes");
    let [prepare, enable] = recipe(nodes, BACKUP, "Encrypt and ship").try_into().unwrap();
    nodes.run_on_n1(&prepare);
    nodes.run_on("n2", &format!("{prepare}\n{enable}"));
    nodes.until(
        "n2",
        "baton status | grep Off-site && test -e /var/lib/baton/db/shipped.json && ! pgrep restic",
    );
    nodes.run_on("n2", "scp -rp /srv/restic n4:/srv && scp -p /etc/restic.* n4:/etc");
}

/// Afterwards, n3 and n4 are standalone servers. Returns the cluster's last answer to [`ROWS`].
fn lose_the_site(nodes: &Nodes) -> String {
    nodes.sql("n1", &schema());
    nodes.run_on_n1(&format!("{} --client $NET.13", nodes.setup(2)));
    nodes.write_to_vip();
    nodes.run_on_n1("baton backup setup /var/backups/baton");
    follow_through_a_failover(nodes);
    nodes.stop_client();
    let rows = nodes.sql("n2", ROWS);
    ship_backups(nodes);
    nodes.run_on_n1("scp /usr/sbin/baton n4:/usr/sbin");
    for node in ["n1", "n2"] {
        nodes.lab(&["poweroff", node]);
    }

    assert_ne!(nodes.sql("n3", ROWS), rows, "the replica is delayed");
    run_recipe(nodes, "n3", REPLICA, "Take it into service");
    assert_eq!(
        nodes.sql("n3", &format!("{ROWS}; SELECT @@read_only + 0")),
        format!("{rows}0\n")
    );

    run_recipe(nodes, "n4", RESTORE, "Restore on another machine");
    assert_eq!(nodes.sql("n4", ROWS), rows);
    rows
}

fn lose_the_site_and_set_up_a_new_cluster(flavour: Flavour) {
    let nodes = &Nodes::start(4, flavour);
    let rows = lose_the_site(nodes);
    let device = nodes.fence_device(&["n3", "n4"]);
    nodes.run_on("n3", "rm /etc/mysql/*.d/zz-remote.cnf");
    nodes.run_on(
        "n4",
        &format!("baton setup n4 n3 --data-from n4 --address $VIP/24 --fence '{device}' --without-drill --yes"),
    );
    nodes.run_on("n4", "baton switchover n3 --yes");
    assert_eq!(nodes.sql("n3", ROWS), rows);
}

#[test]
fn a_mariadb_site_is_lost_and_a_remote_replica_or_a_backup_replaces_it() {
    lose_the_site(&Nodes::start(4, Flavour::Trixie));
}

#[test]
#[ignore = "release check"]
fn a_lost_mariadb_site_is_replaced_by_a_new_cluster() {
    lose_the_site_and_set_up_a_new_cluster(Flavour::Trixie);
}

#[test]
#[ignore = "release check"]
fn a_lost_mysql_site_is_replaced_by_a_new_cluster() {
    lose_the_site_and_set_up_a_new_cluster(Flavour::Sid);
}
