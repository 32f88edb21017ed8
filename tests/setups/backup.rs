//! Runs the recipes of docs/backup.md on a healthy two-node cluster whose primary is n1, and leaves it so.

use super::*;

const PAGE: &str = include_str!("../../docs/backup.md");
const SCRIPT: &str = "/usr/local/sbin/db-backup";
const SAMPLE: &str = "CREATE DATABASE `old books`; USE `old books`;
    CREATE TABLE titles (id INT PRIMARY KEY, cover BLOB); INSERT INTO titles VALUES (1, 0x00FF27), (2, NULL);
    CREATE TRIGGER doubled BEFORE INSERT ON titles FOR EACH ROW SET NEW.id = NEW.id * 2;
    CREATE PROCEDURE add_title(id INT) INSERT INTO titles VALUES (id, NULL);
    CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO CALL add_title(50);
    CREATE USER reader@localhost IDENTIFIED BY 'Reads-b00ks-daily';
    CREATE ROLE readers; GRANT SELECT ON `old books`.titles TO readers; GRANT readers TO reader@localhost";
const ENABLE_EVENTS: &str = "SELECT CONCAT('ALTER DEFINER=', QUOTE(SUBSTRING_INDEX(DEFINER, '@', 1)), '@',
    QUOTE(SUBSTRING_INDEX(DEFINER, '@', -1)), ' EVENT `', EVENT_SCHEMA, '`.`', EVENT_NAME, '` ENABLE;')
    FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'";

/// The code blocks between this heading and the next one.
fn blocks<const N: usize>(heading: &str) -> [&'static str; N] {
    let (_, section) = PAGE.split_once(&format!("# {heading}\n")).unwrap();
    let section = section.split("\n##").next().unwrap();
    let fenced = section.split("```").skip(1).step_by(2);
    let blocks: Vec<&str> = fenced.map(|block| block.split_once('\n').unwrap().1).collect();
    blocks.try_into().unwrap()
}

/// Runs a script that may take minutes, and returns its output.
fn shell(nodes: &Nodes, node: &str, script: &str) -> String {
    nodes.run_on(node, &format!("set -e\n{script}"))
}

fn sql(nodes: &Nodes, node: &str, client: &str, statements: &str) -> String {
    shell(nodes, node, &format!("{client} -Nr <<'END'\n{statements}\nEND"))
}

/// Waits until n2 has applied everything, and the cluster is healthy.
fn await_replica(nodes: &Nodes, client: &str) {
    sql(nodes, "n1", client, "CREATE DATABASE replicated");
    nodes.until("n2", &format!("{client} replicated -e 'DO 1'"));
    sql(nodes, "n1", client, "DROP DATABASE replicated");
    nodes.until("n2", &format!("! {client} replicated -e 'DO 1'"));
    nodes.until("n1", "baton status");
    assert!(nodes.run_on_n1("baton status || true").starts_with("n1 is primary"));
}

/// Runs the cron job on both nodes, in cron's environment. Returns the nodes that took a backup.
fn run_backup(nodes: &Nodes, crontab: &str) -> Vec<&'static str> {
    let (_, command) = crontab.split_once(" root ").unwrap();
    let mut took_one = Vec::new();
    for node in ["n1", "n2"] {
        let count = || shell(nodes, node, "find /var/backups -name data.sql.gz | wc -l");
        let before = count();
        shell(nodes, node, &format!("env -i HOME=/root PATH=/usr/bin:/bin {command}"));
        if count() != before {
            took_one.push(node);
        }
    }
    took_one
}

/// Reloads every application schema, so no client may be writing.
pub(super) fn check_backup_and_restore(nodes: &Nodes, client: &str) {
    let [script, crontab] = blocks("Nightly backup");
    for node in ["n1", "n2"] {
        shell(
            nodes,
            node,
            &format!("cat >{SCRIPT} <<'END'\n{script}END\nchmod 755 {SCRIPT}"),
        );
    }
    sql(nodes, "n1", client, SAMPLE);
    let enable_events = sql(nodes, "n1", client, ENABLE_EVENTS);
    await_replica(nodes, client);
    assert_eq!(run_backup(nodes, crontab), ["n2"]);
    let name = shell(nodes, "n2", "ls /var/backups/db");

    nodes.run_on_n1("baton standby n2 --yes");
    assert_eq!(run_backup(nodes, crontab), ["n1"]);
    nodes.run_on_n1("baton unstandby n2");
    await_replica(nodes, client);

    let damage =
        "DROP USER reader@localhost; DROP ROLE readers; USE `old books`; DELETE FROM titles; DROP TRIGGER doubled;
        DROP PROCEDURE add_title; DROP EVENT yearly; CREATE TABLE later (id INT PRIMARY KEY)";
    sql(nodes, "n1", client, damage);
    nodes.run_on_n1("scp -rp n2:/var/backups/db /var/backups");
    for command in blocks::<2>("The whole cluster") {
        shell(
            nodes,
            "n1",
            &command.replace("BACKUP", name.trim()).replace("mariadb", client),
        );
    }
    sql(
        nodes,
        "n1",
        client,
        &format!("{enable_events} CALL `old books`.add_title(4)"),
    );
    await_replica(nodes, client);
    let reader = format!("{client} --user=reader --password=Reads-b00ks-daily");
    for node in ["n1", "n2"] {
        let rows = sql(
            nodes,
            node,
            &reader,
            "SET ROLE readers; SELECT id, HEX(cover) FROM `old books`.titles ORDER BY id",
        );
        assert_eq!(rows, "1\t00FF27\n2\tNULL\n8\tNULL\n", "{node}");
        assert_eq!(
            sql(nodes, node, client, "SHOW TABLES FROM `old books`"),
            "titles\n",
            "{node}"
        );
    }
    sql(
        nodes,
        "n1",
        client,
        "DROP DATABASE `old books`; DROP USER reader@localhost; DROP ROLE readers",
    );
    await_replica(nodes, client);
}
