//! Restores of tables and schemas into the primary.

use std::cell::RefCell;
use std::fs::File;
use std::path::Path;
use std::thread::JoinHandle;

use mysql::Row;
use mysql::prelude::Queryable;
use nix::fcntl::posix_fallocate;
use nix::sys::statvfs::statvfs;
use support::mount::Mount;
use support::server::{SOON, Server, copy};
use support::{check, eventually};

use super::{Backups, SHOP, entries, prepared};
use crate::lab::{Lab, N1, N2};

const ITEMS: &str = "SELECT COUNT(*) FROM shop.items";
const SLEEPING: &str = "STATE = 'User sleep'";

#[test]
fn a_table_comes_back_exactly() {
    let backups = Backups::of_shop();
    check(&backups, rows_triggers_and_children_are_as_they_were);
    check(&backups, the_exchange_waits_for_a_reader_of_a_child_table);
    check(&backups, a_constraint_that_another_table_has_now_is_refused);
}

#[test]
fn a_restore_that_cannot_finish_loses_no_live_data() {
    let disks = RefCell::new(Vec::new());
    let backups = Backups::on(Lab::pair_of(|server| {
        disks.borrow_mut().push(onto_small_disk(&server));
        prepared(server)
    }));
    // They must be unmounted before the servers' directories are removed.
    let _disks = disks.take();
    backups.lab.sql(N1, &format!("{SHOP}; DROP TABLE sessions"));
    backups.set_up("");
    check(&backups, a_full_disk_leaves_the_live_table);
    check(&backups, a_function_that_the_servers_refuse_leaves_the_live_one);
    check(&backups, the_next_primary_finishes_an_interrupted_exchange);
}

/// MariaDB 11.7 and later write a transaction above 128 MB to a new binary log file, on the primary and on the scratch server.
#[test]
#[ignore = "release check"]
fn a_large_table_is_replayed_and_comes_back() {
    let backups = Backups::of_shop();
    backups.ask("CREATE TABLE shop.photos (id INT PRIMARY KEY, image MEDIUMBLOB)");
    backups.ask(
        "INSERT INTO shop.photos WITH RECURSIVE counter (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counter WHERE n < 700) \
         SELECT n, REPEAT(RANDOM_BYTES(1000), 200) FROM counter",
    );
    let checksum = backups.ask("SELECT SUM(CRC32(image)) FROM shop.photos");
    backups.ask("TRUNCATE shop.photos");
    let gtid = backups.last_change("shop.photos");
    backups
        .restore(&format!("--until {gtid} --table shop.photos --yes"))
        .exits(0);
    assert_eq!(backups.ask("SELECT SUM(CRC32(image)) FROM shop.photos"), checksum);
}

fn onto_small_disk(server: &Server) -> Mount {
    let kept = server.path("template");
    std::fs::rename(server.datadir(), &kept).unwrap();
    std::fs::create_dir(server.datadir()).unwrap();
    let disk = Mount::at(server.datadir(), &["-t", "tmpfs", "-o", "size=700m", "tmpfs"]);
    copy(&kept.join("."), &server.datadir());
    disk
}

/// The rows of these queries, on the primary.
pub(super) fn rows(backups: &Backups, queries: &[&str]) -> Vec<Vec<mysql::Value>> {
    let mut root = backups.lab.server(N1).root();
    let mut rows = Vec::new();
    for query in queries {
        rows.extend(root.query::<Row, _>(query).unwrap().into_iter().map(Row::unwrap));
    }
    rows
}

/// Runs statements that sleep until their session is killed.
fn sleep_in(backups: &Backups, statements: &'static str) -> JoinHandle<()> {
    let mut root = backups.lab.server(N1).patient_root();
    let session = std::thread::spawn(move || drop(root.query_drop(statements)));
    backups.await_session(N1, SLEEPING);
    session
}

fn wake(backups: &Backups, session: JoinHandle<()>) {
    backups.ask(&format!("KILL {}", backups.await_session(N1, SLEEPING)));
    session.join().unwrap();
}

fn rows_triggers_and_children_are_as_they_were(backups: &Backups) {
    const CONTENTS: [&str; 3] = [
        "SELECT id, weight + 0e0, facts, HEX(mood), HEX(DEFAULT(mood)), CRC32(photo) FROM shop.items",
        "SHOW CREATE TABLE shop.sales",
        "SELECT * FROM shop.sessions",
    ];
    let lab = &backups.lab;
    lab.sql(
        N1,
        "GRANT clerk TO buyer@localhost; USE shop; UPDATE sessions SET hits = 1; UPDATE items SET weight = weight + 1; \
         UPDATE sessions SET hits = 2; DROP TABLE sessions; CREATE TABLE sessions (id INT PRIMARY KEY); \
         INSERT INTO sessions VALUES (7)",
    );
    let before = rows(backups, &CONTENTS);
    lab.sql(
        N1,
        "/*!80020 SET binlog_transaction_compression = ON */; DELETE FROM shop.items WHERE id = 2",
    );
    let gtid = backups.last_change("shop.items");
    lab.sql(N1, "BEGIN; INSERT INTO shop.items (id) VALUES (20); ROLLBACK");

    let restore = format!("--until {gtid} --table shop.items --table shop.sessions --yes");
    dry_runs_change_nothing(backups, &[&restore, &format!("--until {gtid}")]);
    let outcome = backups.restore(&format!("{restore} --json")).exits(0).json();
    assert_eq!(outcome["changed"], true);
    assert_eq!(rows(backups, &CONTENTS), before);
    let kept = backups.ask("SHOW DATABASES LIKE 'shop_before%'");
    assert_eq!(backups.ask(&format!("SELECT GROUP_CONCAT(id) FROM {kept}.items")), "1");
    let (_, definition): (String, String) = lab
        .server(N1)
        .root()
        .query_first("SHOW CREATE TABLE shop.items")
        .unwrap()
        .unwrap();
    assert!(definition.contains("AUTO_INCREMENT=21"), "{definition}");

    lab.sql(
        N1,
        "USE shop; INSERT INTO items (id) VALUES (3); INSERT INTO sales VALUES (1, 3); DELETE FROM items WHERE id = 3",
    );
    assert_eq!(backups.ask("SELECT COUNT(*) FROM shop.sales"), "0");
    assert_eq!(backups.ask("SELECT SUM(item) FROM shop.audit"), "6");
    require_equal_nodes(backups, N1);
}

#[track_caller]
fn require_equal_nodes(backups: &Backups, primary: usize) {
    backups.lab.same_rows(&[primary, N1 + N2 - primary]);
    let compared = backups.lab.baton(primary, "verify shop --json").json();
    assert_eq!(compared["nodes"].as_array().unwrap().len(), 2, "{compared}");
    assert_eq!(compared["findings"], serde_json::json!([]), "{compared}");
}

fn dry_runs_change_nothing(backups: &Backups, restores: &[&str]) {
    let lab = &backups.lab;
    let settings = lab.cluster_file(&format!("option-baton-{}-backup", lab.server(N1).instance));
    let state = || {
        let directories = [backups.work.path(), Path::new(&backups.directory())].map(|path| entries(path, ""));
        let schemas = rows(backups, &["SHOW DATABASES"]);
        (schemas, std::fs::read_to_string(&settings).unwrap(), directories)
    };
    let before = state();
    let mut commands = vec![
        "backup off --yes".to_owned(),
        format!("backup setup {}", backups.path("unused").display()),
    ];
    for restore in restores {
        commands.push(format!("restore {restore}"));
    }
    for command in commands {
        let outcome = lab.baton(N1, &format!("{command} --dry-run --json")).json();
        assert_eq!(outcome["changed"], false, "{command}");
    }
    assert_eq!(state(), before);
    backups.restore("--remove --dry-run").refuses("No scratch server");
}

fn the_exchange_waits_for_a_reader_of_a_child_table(backups: &Backups) {
    let reader = sleep_in(backups, "BEGIN; SELECT * FROM shop.sales; DO SLEEP(600)");
    let restore = backups.start(N1, "restore --until latest --table shop.items --yes");
    backups.await_session(N1, "STATE LIKE '%metadata lock'");
    backups.await_logged(N1, "a live table is in use");
    assert_eq!(backups.ask(ITEMS), "2");
    wake(backups, reader);
    assert!(restore.succeeds());
}

fn a_constraint_that_another_table_has_now_is_refused(backups: &Backups) {
    backups.ask("RENAME TABLE shop.items TO shop.items_old");
    let gtid = backups.last_change("shop.items");
    let refused = backups.restore(&format!("--until {gtid} --table shop.items --yes"));
    refused.refuses("now belongs to shop.items_old");
}

/// There is room for the reserve, but not for a copy of the table.
fn a_full_disk_leaves_the_live_table(backups: &Backups) {
    backups.ask("DELETE FROM shop.items WHERE id = 2");
    let restore = format!("--until {} --table shop.items --yes", backups.last_change("shop.items"));
    let datadir = backups.lab.server(N1).datadir();
    let disk = statvfs(&datadir).unwrap();
    let room = (disk.blocks_available() - disk.blocks() / 20) * disk.fragment_size();
    let filler = datadir.join("filler");
    posix_fallocate(File::create(&filler).unwrap(), 0, room.cast_signed() - 5_000_000).unwrap();

    backups.restore(&restore).refuses("the live data is unchanged");
    assert_eq!(backups.ask(ITEMS), "1");
    assert_eq!(backups.ask("SHOW DATABASES LIKE 'baton_staging%'"), "");
    std::fs::remove_file(filler).unwrap();
    backups.restore(&restore).exits(0);
    assert_eq!(backups.ask(ITEMS), "2");
}

fn a_function_that_the_servers_refuse_leaves_the_live_one(backups: &Backups) {
    let lab = &backups.lab;
    let trust_functions = |switch: &str| {
        lab.same_rows(&[N1, N2]);
        for node in [N1, N2] {
            lab.sql(node, &format!("SET GLOBAL log_bin_trust_function_creators = {switch}"));
        }
    };
    trust_functions("ON");
    lab.sql(
        N1,
        "CREATE FUNCTION shop.rate() RETURNS INT RETURN 1; DELETE FROM shop.audit LIMIT 1",
    );
    let restore = format!("--until {} --schema shop --yes", backups.last_change("shop.audit"));
    lab.sql(
        N1,
        "DROP FUNCTION shop.rate; CREATE FUNCTION shop.rate() RETURNS INT NO SQL RETURN 2",
    );
    trust_functions("OFF");
    backups
        .restore(&restore)
        .refuses("SET GLOBAL log_bin_trust_function_creators");
    assert_eq!(backups.ask("SELECT shop.rate()"), "2");

    trust_functions("ON");
    backups.restore(&restore).exits(0);
    lab.same_rows(&[N1, N2]);
    assert_eq!(lab.server(N2).ask("SELECT shop.rate()"), "1");
}

/// A running function holds up the exchange after the live tables have left.
fn the_next_primary_finishes_an_interrupted_exchange(backups: &Backups) {
    let lab = &backups.lab;
    backups.ask("DELETE FROM shop.items");
    let gtid = backups.last_change("shop.items");
    let restore = format!("restore --until {gtid} --schema shop --yes");
    backups.ask("CREATE FUNCTION shop.slow() RETURNS INT NO SQL RETURN SLEEP(600)");
    let caller = sleep_in(backups, "SELECT shop.slow()");
    let interrupted = backups.start(N1, &restore);
    backups.await_session(N1, "INFO LIKE 'DROP FUNCTION%slow%'");
    drop(interrupted);
    wake(backups, caller);
    eventually("the end of the restore's last statement", SOON, || {
        let running = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'DROP FUNCTION%'";
        backups.ask(running).is_empty().then_some(())
    });
    assert_eq!(backups.ask("SHOW TABLES FROM shop"), "");
    let transfer = backups.path("backups/transfer-n1");
    assert!(transfer.exists());

    backups.switch_over(N1, N2);
    lab.await_printed(N1, "status", "not finished exchanging");
    lab.baton(N2, &restore).refuses("The earlier restore is finished");
    require_equal_nodes(backups, N2);
    assert_eq!(backups.ask(ITEMS), "2");
    let triggers = "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'shop'";
    assert_eq!(backups.ask(triggers), "audited");
    eventually("the backup service to delete the scratch server", 3 * SOON, || {
        (!transfer.exists()).then_some(())
    });
}
