//! The service that takes backups and archives binary logs: its schedule, its faults, and what it reports.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use mysql::Conn;
use mysql::prelude::Queryable;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use support::server::{SOON, shell, state};
use support::{check, eventually, write};

use super::{Backups, date, entries, has, offset_of, prepared};
use crate::broken::write_unlogged;
use crate::lab::{Lab, N1, N2};
use crate::sql::is_mariadb;

#[test]
fn faults_of_the_settings_and_of_the_data_are_reported() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    check(&backups, a_rejected_directory_does_not_replace_the_working_one);
    check(&backups, failed_shipping_is_shown_until_it_works);
    check(&backups, a_backup_of_differing_rows_is_marked);
}

#[test]
fn faults_of_a_node_are_survived() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    check(
        &backups,
        a_stalled_archive_is_reported_and_takes_a_damaged_event_from_the_replica,
    );
    if is_mariadb() {
        check(&backups, a_hanging_backup_is_stopped_when_it_blocks_the_applier);
    }
    check(&backups, the_primary_goes_on_without_the_replica_and_its_files);
}

fn a_rejected_directory_does_not_replace_the_working_one(backups: &Backups) {
    let lab = &backups.lab;
    let foreign = backups.path("foreign").display().to_string();
    shell("install", &["--directory", "--owner=mysql", &foreign]);
    let set_up = format!("backup setup {foreign} --yes");
    lab.baton(N1, &set_up).refuses("users other than root");

    // Now only the service of one node can notice.
    shell("chown", &["root", &foreign]);
    let of_primary = format!("{foreign}/{}/n1", lab.server(N1).instance);
    shell("install", &["--directory", "--owner=mysql", &of_primary]);
    let unconfirmed = lab.baton(N2, &format!("backup setup {foreign}"));
    unconfirmed.refuses("will need --from").says("add --yes");
    lab.baton(N2, &set_up).refuses("Backups continue as before");
    let shown = lab.await_printed(N1, "backup --json", r#""state": "fine""#);
    shown.says(&backups.directory());
}

fn failed_shipping_is_shown_until_it_works(backups: &Backups) {
    let lab = &backups.lab;
    let set_up = |command| lab.baton(N1, &format!("backup setup {} --ship '{command}'", backups.directory()));
    set_up("echo the vault is closed >&2; false");
    lab.await_printed(N1, "backup", "1: the vault is closed");
    set_up(r#"test -d "$BATON_DIRECTORY/binlog""#).exits(0);
    lab.await_printed(N1, "status", "Off-site");
    set_up("").refuses("Shipping ENDS").says("add --yes");

    let off = lab.baton(N1, "backup off --dry-run").exits(0).says("shipping ends");
    let resumed = lab.baton(N1, &format!("{} --dry-run", off.suggestion("--keep-days 7")));
    resumed
        .exits(0)
        .says(r#"Shipping command: test -d "$BATON_DIRECTORY/binlog""#);
}

fn a_backup_of_differing_rows_is_marked(backups: &Backups) {
    let lab = &backups.lab;
    write_unlogged(lab, N2, "UPDATE app.t SET v = -v");
    lab.baton(N1, "backup now --yes").exits(0);
    lab.baton(N1, "verify").refuses("app.t: at least");
    for node in [N1, N2] {
        let newest = entries(&backups.archive(node).join("backups"), "Z").pop().unwrap();
        eventually("the mark", SOON, || {
            has(&newest.join("backup.json"), "app.t").then_some(())
        });
    }
    write_unlogged(lab, N2, "UPDATE app.t SET v = -v");
    lab.baton(N1, "verify").says("The rows are equal");
    backups
        .restore("--until latest")
        .refuses("than on the primary in: app.t");
    backups.restore("--remove").exits(0);
}

fn a_stalled_archive_is_reported_and_takes_a_damaged_event_from_the_replica(backups: &Backups) {
    let lab = &backups.lab;
    backups.stop_service(N1);
    backups.stop_service(N2);
    lab.sql(
        N1,
        "CREATE TABLE app.notes (id INT PRIMARY KEY, note TEXT); INSERT INTO app.notes VALUES (1, CONCAT('amount', '=1000'))",
    );
    backups.restore("--until latest").refuses("transactions ahead");
    backups.restore("--remove").exits(0);

    let log = lab.server(N1).datadir().join("binlog.000001");
    let logs = entries(log.parent().unwrap(), "");
    let is_log = |path: &&std::path::PathBuf| path.file_stem() == log.file_stem() && has(path, "amount=1000");
    let log = logs.iter().find(is_log).unwrap();
    let file = File::options().write(true).open(log).unwrap();
    file.write_all_at(b"amount=9", offset_of(log, "amount=1000").unwrap())
        .unwrap();
    backups.ask("FLUSH BINARY LOGS");
    backups.start_service(N1);
    backups.start_service(N2);
    eventually("the undamaged event", 3 * SOON, || {
        let files = entries(&backups.archive(N1).join("binlog"), ".bin");
        files.iter().any(|file| has(file, "amount=1000")).then_some(())
    });
    backups.restore("--until latest").exits(0);
    assert_eq!(backups.ask_scratch("SELECT note FROM app.notes"), "amount=1000");
    backups.restore("--remove").exits(0);
}

/// Freezes the only process whose command line matches, and waits until all its threads have stopped.
fn freeze(pattern: &str) -> Pid {
    let mut find = Command::new("pgrep");
    find.args(["--full", pattern]);
    let pid = Pid::from_raw(support::run(find).expect(0).stdout.trim().parse().unwrap());
    kill(pid, Signal::SIGSTOP).unwrap();
    eventually("the freeze", SOON, || {
        for thread in std::fs::read_dir(format!("/proc/{pid}/task")).unwrap() {
            let id = thread.unwrap().file_name().to_str()?.parse().ok()?;
            if state(id) != Some('T') {
                return None;
            }
        }
        Some(pid)
    })
}

/// mariadb-backup is frozen while it waits for a lock, and then gets that. Its first lock blocks nothing.
fn a_hanging_backup_is_stopped_when_it_blocks_the_applier(backups: &Backups) {
    let lab = &backups.lab;
    let replica = lab.server(N2);
    let lock_table = || lab.sql(N2, "LOCK TABLES mysql.help_topic WRITE");
    let await_lock_wait = || backups.await_session(N2, "STATE LIKE '%backup lock' AND INFO LIKE 'BACKUP STAGE%'");
    let freeze_at_lock = |mut holder: Conn| {
        await_lock_wait();
        let socket = replica.path("socket");
        let tool = freeze(&format!("^mariadb-backup .*--socket={}", socket.display()));
        holder.query_drop("UNLOCK TABLES").unwrap();
        tool
    };
    let holder = lock_table();
    let _request = backups.start(N1, "backup now");
    await_lock_wait();
    // This process paces mariadb-backup: after a disk stall, its SIGCONT would end the freeze. The service detects the hang.
    freeze(&format!("backup take --resource {}$", replica.instance));
    let tool = freeze_at_lock(holder);
    let holder = lock_table();
    kill(tool, Signal::SIGCONT).unwrap();
    freeze_at_lock(holder);

    lab.sql(
        N1,
        "CREATE TABLE app.blocked (id INT) ENGINE = MyISAM; INSERT INTO app.blocked VALUES (1); DROP TABLE app.blocked",
    );
    lab.await_printed(N1, "backup", "its lock blocked writes");
    lab.same_rows(&[N1, N2]);
}

fn the_primary_goes_on_without_the_replica_and_its_files(backups: &Backups) {
    let lab = &backups.lab;
    backups.stop_service(N2);
    lab.transition().stop(&[N2]).carry_out();
    write(lab.cluster_file("offline-n2"), "", 0o644);
    std::fs::remove_dir_all(lab.cluster_file("n2")).unwrap();
    std::fs::remove_dir_all(backups.archive(N2)).unwrap();
    backups.test_restore().says("The backup is good");
    lab.baton(N1, "backup now").says("The backup on n1 is complete");
}

/// Sets a time in the description of a backup or of a binary log.
fn backdate(file: &Path, field: &str, days: u32) {
    let mut description: serde_json::Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let then = SystemTime::now() - days * Duration::from_secs(24 * 3600);
    description[field] = then.duration_since(UNIX_EPOCH).unwrap().as_secs().into();
    let new = file.with_extension("new");
    write(&new, &description.to_string(), 0o600);
    std::fs::rename(new, file).unwrap();
}

#[test]
#[ignore = "release check"]
fn a_backup_is_taken_at_night_and_expires_once_a_newer_one_covers_the_period() {
    let backups = Backups::on(Lab::pair_of(prepared));
    let lab = &backups.lab;
    backups.set_up(&format!(
        "--keep-days 1 --at {}",
        date(&["--date", "90 seconds", "+%H:%M"])
    ));
    // A restart ends the pause of 15 minutes between two backups.
    backups.start_service(N2);
    let taken = eventually("the nightly backup", 5 * SOON, || {
        Some(entries(&backups.archive(N2).join("backups"), "Z")).filter(|taken| taken.len() == 2)
    });

    // The other node knows the backups by their true times.
    backups.stop_service(N1);
    let report = format!("n1/attribute-baton-{}-backup", lab.server(N1).instance);
    std::fs::remove_file(lab.cluster_file(&report)).unwrap();
    backdate(&entries(&backups.archive(N2).join("binlog"), ".json")[0], "since", 4);
    backdate(&taken[0].join("backup.json"), "finished", 3);
    // Only the first backup reaches back a whole day, through two rounds of the service.
    std::thread::sleep(Duration::from_secs(5));
    assert!(taken[0].exists());
    backdate(&taken[1].join("backup.json"), "finished", 2);
    eventually("the expiry", SOON, || (!taken[0].exists()).then_some(()));
    // The backup is now old enough for its first test restore.
    lab.await_printed(N2, "status", "Restorable:");
}

/// Repeats each of these statements in a session of its own on the primary, for the time of `work`.
fn repeating(backups: &Backups, statements: &[&str], work: impl FnOnce()) {
    struct Stop<'a>(&'a AtomicBool);
    impl Drop for Stop<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let is_over = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _stop = Stop(is_over);
        for statement in statements {
            let mut root = backups.lab.server(N1).patient_root();
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    root.query_drop(statement).unwrap();
                }
            });
        }
        work();
    });
}

#[test]
#[ignore = "release check"]
fn a_busy_applier_spoils_no_backup() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.set_up("");
    if is_mariadb() {
        check(&backups, copies_from_a_parallel_applier_have_exact_positions);
    } else {
        check(
            &backups,
            a_clone_that_deadlocks_with_the_applier_is_canceled_and_repeated,
        );
    }
}

/// The table has no key, so a transaction that is applied twice stops nothing. Only some copies have a wrong position.
fn copies_from_a_parallel_applier_have_exact_positions(backups: &Backups) {
    let mut writers = vec!["INSERT INTO app.keyless VALUES (1); DO SLEEP(0.002)"; 7];
    writers.push("INSERT INTO app.keyless SELECT seq FROM app.seq_1_to_1000; DO SLEEP(0.05)");
    let sum = "SELECT CONCAT(COUNT(*), ' rows') FROM app.keyless";
    backups.ask("CREATE TABLE app.keyless (n INT)");
    for _ in 0..5 {
        repeating(backups, &writers, || {
            backups.lab.baton(N1, "backup now").says("The backup on n2 is complete");
        });
        backups.restore("--until latest").exits(0);
        assert_eq!(backups.ask_scratch(sum), backups.ask(sum));
        backups.restore("--remove").exits(0);
        backups.ask("TRUNCATE app.keyless");
    }
}

/// Not every clone deadlocks, so backups are repeated until baton has killed one, or twenty times.
fn a_clone_that_deadlocks_with_the_applier_is_canceled_and_repeated(backups: &Backups) {
    let replica = backups.lab.server(N2);
    let kills = || -> Option<(String, u64)> {
        replica
            .root()
            .query_first("SHOW GLOBAL STATUS LIKE 'Com_kill'")
            .unwrap()
    };
    backups
        .ask("CREATE TABLE app.indexed (id SERIAL) SELECT COLLATION_NAME AS name FROM information_schema.COLLATIONS");
    let before = kills();
    let process = replica.pid();
    let changes = [
        "CREATE INDEX by_name ON app.indexed (name); DROP INDEX by_name ON app.indexed",
        "CREATE USER passing; DROP USER passing",
    ];
    let request = &mut None;
    repeating(backups, &changes, || {
        for _ in 0..20 {
            let mut backup = backups.start(N1, "backup now");
            eventually("a deadlock, or the end of the backup", 4 * SOON, || {
                (kills() != before || backup.0.try_wait().unwrap().is_some()).then_some(())
            });
            if kills() != before {
                *request = Some(backup);
                return;
            }
            assert!(backup.succeeds());
        }
    });
    assert!(request.take().is_none_or(super::Background::succeeds));
    assert!(!has(&backups.lab.log(N1), "The backup on n1"));
    assert_eq!(replica.pid(), process);
    backups.test_restore().exits(0);
}
