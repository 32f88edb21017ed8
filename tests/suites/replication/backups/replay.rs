//! Restores into a scratch server: where they stop, and what they refuse.

use std::fs::File;
use std::os::unix::fs::FileExt;

use mysql::prelude::Queryable;
use support::mount::Mount;
use support::server::{SOON, copy, server_of};
use support::{check, eventually, write};

use super::{Backups, date, entries, has, prepared};
use crate::broken::write_unlogged;
use crate::lab::{Lab, N1, N2};
use crate::sql::{either, is_mariadb};

#[test]
fn a_restore_stops_where_it_is_told_to() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    check(&backups, a_time_is_that_of_the_commit);
    check(&backups, a_time_outside_the_archive_is_refused);
    if is_mariadb() {
        check(&backups, a_compressed_statement_is_listed);
    }
    check(&backups, a_transaction_that_fails_is_named_and_can_be_skipped);
    check(&backups, a_backup_that_fails_its_test_is_replaced);
}

#[test]
fn a_scratch_server_harms_nothing_and_survives_interruptions() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    check(&backups, an_unsuitable_directory_is_refused);
    check(&backups, a_killed_restore_is_repeated);
    check(&backups, a_stopped_scratch_server_is_started_again);
    check(&backups, data_that_another_server_uses_now_is_not_removed);
    check(&backups, a_damaged_copy_is_refused);
}

/// One statement changes 20 MB, one has a timestamp of tomorrow, and the DELETE is not among the latest changes.
fn a_time_is_that_of_the_commit(backups: &Backups) {
    backups.lab.sql(
        N1,
        "CREATE DATABASE shop; USE shop; CREATE TABLE digits (d INT); \
         INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9); \
         CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, note BLOB); \
         INSERT INTO notes (note) SELECT REPEAT(0x00ff27, 700) FROM digits a, digits b, digits c, digits d; \
         CREATE USER later@localhost IDENTIFIED BY 'Added-after-the-backup-1'; CREATE TABLE timed (id INT PRIMARY KEY); \
         SET timestamp = UNIX_TIMESTAMP() + 86400; INSERT INTO timed VALUES (1); SET timestamp = DEFAULT; \
         INSERT INTO timed VALUES (2); DO SLEEP(1)",
    );
    let in_tokyo = date(&["--utc", "--date", "9 hours", "+%F %T +09:00"]);
    backups.lab.sql(N1, "DELETE FROM shop.notes WHERE id > 10");
    for number in 1..=30 {
        backups.ask(&format!("UPDATE shop.notes SET note = '{number}' WHERE id = 1"));
    }
    let listed = backups.restore("--list shop.notes").exits(0);
    listed.says(either("kB of rows) DELETE FROM shop.notes", "kB of rows) DELETE"));

    let restored = backups.restore(&format!("--until '{in_tokyo}'")).exits(0);
    restored.says(&format!("just before {}", date(&["--date", &in_tokyo, "+%F %T %:z"])));
    let unchanged = backups.ask_scratch("SELECT SUM(note = REPEAT(0x00ff27, 700)) FROM shop.notes");
    assert_eq!(unchanged, "10000");
    assert_eq!(backups.ask_scratch("SELECT COUNT(*) FROM shop.timed"), "2");
    backups.restore("--until now").refuses("baton restore --remove");
    backups.restore("--remove").exits(0);
}

fn a_time_outside_the_archive_is_refused(backups: &Backups) {
    backups
        .restore("--until '2 days ago'")
        .refuses("before the oldest backup");
    backups.restore("--until tomorrow").refuses("is not in the archive");
    let later = date(&["--date", "10 minutes", "+%F %T"]);
    let refusal = backups.restore(&format!("--until '{later}'"));
    let is_today = later.starts_with(&date(&["+%F"]));
    let day = if is_today {
        "yesterday".to_owned()
    } else {
        date(&["+%F"])
    };
    refusal.refuses(&format!("--until '{day} {}", &later[11..]));
}

/// Both nodes get a row that no backup has, and then a transaction needs it.
fn a_transaction_that_fails_is_named_and_can_be_skipped(backups: &Backups) {
    let lab = &backups.lab;
    for node in [N1, N2] {
        write_unlogged(lab, node, "INSERT INTO app.t VALUES (100, 0)");
    }
    lab.sql(N1, "INSERT INTO app.t VALUES (50, 0); DELETE FROM app.t WHERE id = 100");
    let failure = format!("transaction {} of 20", backups.last_change("app.t"));
    lab.write(N1, 51);

    let stopped = backups.restore("--until latest").refuses(&failure);
    assert_eq!(backups.ask_scratch("SELECT MAX(id) FROM app.t"), "50");
    lab.baton(N1, stopped.suggestion("--skip")).exits(0);
    backups.restore("--remove --dry-run").says("would delete");
    assert_eq!(backups.ask_scratch("SELECT MAX(id) FROM app.t"), "51");
    backups.restore("--remove").exits(0);
    backups.test_restore().refuses(&failure);
}

fn a_backup_that_fails_its_test_is_replaced(backups: &Backups) {
    let lab = &backups.lab;
    lab.await_printed(N1, "backup", "FAILED");
    lab.baton(N1, "status --json").says("backup-failed");
    let newest = || entries(&backups.archive(N2).join("backups"), "Z").pop();
    let failed = newest();
    // A restart ends the pause of 15 minutes between two backups.
    backups.start_service(N2);
    // The backup and its test restore run at a low priority, so each can take a minute beside other tests.
    eventually("a new backup", 3 * SOON, || (newest() > failed).then_some(()));
    lab.await_printed(N1, "backup", "restored");
    lab.await_printed(N1, "backup --json", r#""state": "fine""#);
    lab.baton(N1, "status").says("Restorable:");
}

fn an_unsuitable_directory_is_refused(backups: &Backups) {
    let into = |path: &std::path::Path| {
        let restore = format!("--until latest --into {} --json", path.display());
        let planned = backups.restore(&format!("{restore} --dry-run")).json();
        let refused = backups.restore(&restore);
        assert_eq!(refused.json(), planned);
        refused
    };
    into(&backups.lab.server(N1).datadir().join("copy")).refuses("is in the data directory");
    into(backups.work.path()).refuses("is not empty");

    let tiny = backups.path("tiny");
    std::fs::create_dir(&tiny).unwrap();
    let _mount = Mount::at(tiny.clone(), &["-t", "tmpfs", "-o", "size=8m,mode=755", "tmpfs"]);
    into(&tiny.join("scratch")).refuses("too full");
    assert_eq!(tiny.read_dir().unwrap().count(), 0);
}

/// Leaves a scratch server.
fn a_killed_restore_is_repeated(backups: &Backups) {
    let data = backups.scratch_directory().join("data");
    let restore = backups.start(N1, &format!("restore --until latest --from {}", backups.directory()));
    eventually("the scratch server", 2 * SOON, || server_of(&data));
    drop(restore);
    eventually("the end of the scratch server", SOON, || {
        server_of(&data).is_none().then_some(())
    });

    // On MySQL, this variable is no valid option.
    backups.lab.sql(
        N1,
        "CREATE TABLE app.texts (t TEXT, FULLTEXT KEY (t)); SET GLOBAL innodb_ft_aux_table = 'app/texts'",
    );
    let backup = entries(&backups.archive(N1).join("backups"), "Z").remove(0);
    let name = backup.file_name().unwrap().display();
    backups.restore(&format!("--until latest --backup {name}")).exits(0);
    backups.ask("SET GLOBAL innodb_ft_aux_table = DEFAULT");
}

fn a_stopped_scratch_server_is_started_again(backups: &Backups) {
    backups.scratch_server().query_drop("SHUTDOWN").unwrap();
    backups.restore("--continue").exits(0);
    assert_eq!(backups.ask_scratch("SELECT COUNT(*) FROM app.t"), "5");
}

fn data_that_another_server_uses_now_is_not_removed(backups: &Backups) {
    let option_file = backups.lab.server(N1).path("my.cnf");
    let options = std::fs::read_to_string(&option_file).unwrap();
    let data = backups.scratch_directory().join("data");
    write(&option_file, &format!("{options}datadir={}\n", data.display()), 0o644);
    let removal = backups.restore("--remove");
    write(&option_file, &options, 0o644);
    removal.refuses("is the data directory of another server");
    backups.restore("--remove").exits(0);
    assert!(!data.exists());
}

fn a_damaged_copy_is_refused(backups: &Backups) {
    // Each start of the service begins a new file.
    for name in ["first", "second", "third"] {
        backups
            .lab
            .sql(N1, &format!("CREATE DATABASE {name}; DROP DATABASE {name}"));
        eventually("the archived transaction", SOON, || {
            let files = entries(&backups.archive(N2).join("binlog"), ".bin");
            has(files.last()?, &format!("DROP DATABASE {name}")).then_some(())
        });
        backups.restore(&format!("--list {name}")).exits(0);
        backups.start_service(N2);
    }
    backups.stop_service(N2);
    let copied = backups.path("copy");
    copy(&backups.archive(N2), &copied);
    let on_copy = |command: &str| backups.lab.baton(N1, &format!("{command} --from {}", copied.display()));

    let listed = on_copy("backup --json").exits(0).json();
    let backup = &listed["backups"][0];
    assert!(backup["restorable_until"].is_string(), "{listed}");
    on_copy("backup").exits(0).says(backup["name"].as_str().unwrap());

    let files = entries(&copied.join("binlog"), ".bin");
    let second = files.iter().find(|file| has(file, "DATABASE second")).unwrap();
    let file = File::options().write(true).open(second).unwrap();
    file.write_all_at(b"damage", 400).unwrap();
    on_copy("backup verify").refuses(&format!("{} is damaged at byte", second.display()));

    let backup = entries(&copied.join("backups"), "Z").remove(0);
    std::fs::remove_dir_all(backup.join("compressed/app")).unwrap();
    on_copy("backup verify").refuses("damaged or incomplete");
    on_copy("restore --until latest").refuses("compressed/app/");

    std::fs::remove_file(second).unwrap();
    on_copy("restore --until latest").refuses("the binary logs have a gap from");
}

fn a_compressed_statement_is_listed(backups: &Backups) {
    backups.ask("SET GLOBAL log_bin_compress = ON");
    backups.ask(&format!("ALTER TABLE app.t COMMENT '{}'", "compressed ".repeat(60)));
    backups.ask("SET GLOBAL log_bin_compress = OFF");
    backups.restore("--list app.t").exits(0).says("ALTER TABLE app.t");
}

/// The update's row event has the value twice, in 1,000 MB.
#[test]
#[ignore = "release check"]
fn the_largest_event_is_archived_and_replayed() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    backups.ask("SET GLOBAL max_allowed_packet = 1073741824");
    let mut root = backups.lab.server(N1).patient_root();
    for statement in [
        "CREATE TABLE app.photos (id INT PRIMARY KEY, weight INT, photo LONGBLOB)",
        "INSERT INTO app.photos VALUES (5, 0, REPEAT('x', 500000000))",
        "UPDATE app.photos SET weight = 5",
        "SET GLOBAL max_allowed_packet = DEFAULT",
        "TRUNCATE app.t",
    ] {
        root.query_drop(statement).unwrap();
    }
    let list = format!("restore --list app.t --from {}", backups.directory());
    backups.lab.await_printed(N1, &list, "TRUNCATE");
    backups.restore("--until latest").exits(0);
    let sum = backups.ask_scratch("SELECT weight + LENGTH(photo) FROM app.photos");
    assert_eq!(sum, "500000005");
    backups.restore("--remove").exits(0);
}
