//! demote against sessions that hold on to something: bounded, read-only in the end, without killing the server.

use std::time::Duration;

use mysql::Conn;
use mysql::prelude::Queryable;

use support::emoji::EmojiStatement;
use support::family::family;
use support::mount::Mount;
use support::server::{SOON, Server};
use support::{check, eventually};

const BOUND: Duration = Duration::from_secs(9);

#[test]
fn no_session_holds_up_a_demotion() {
    let server = Server::started();
    check(&server, locked_tables_do_not_hold_up_a_demotion);
    check(&server, a_global_read_lock_does_not_hold_up_a_demotion);
    check(&server, an_open_transaction_does_not_hold_up_a_demotion);
    check(&server, the_locks_of_a_backup_do_not_hold_up_a_demotion);
    check(&server, a_statement_with_an_emoji_does_not_hold_up_a_demotion);
    check(&server, a_long_update_does_not_hold_up_a_demotion);
    check(&server, a_table_that_is_being_changed_does_not_hold_up_a_demotion);
    check(&server, clients_that_come_back_at_once_do_not_hold_up_a_demotion);
    check(&server, a_prepared_transaction_may_be_committed_afterwards_on_mysql);
}

/// MariaDB needs a temporary file for the table of its sessions.
#[test]
fn a_full_tmpdir_does_not_hold_up_a_demotion() {
    let server = Server::new();
    let tmpdir = server.path("small-tmpdir");
    let server = server.configured(&format!("tmpdir={}", tmpdir.display()));
    std::fs::create_dir(&tmpdir).unwrap();
    let _disk = Mount::at(tmpdir.clone(), &["-t", "tmpfs", "-o", "size=2m,mode=1777", "tmpfs"]);
    server.call().run("start").expect(0);
    std::fs::write(tmpdir.join("filler"), vec![0; 4 << 20]).unwrap_err();
    demoted_in_spite_of(&server, &["LOCK TABLES t WRITE"]);
}

/// An administrator runs `hold` and keeps his session: no server ends that by itself when it closes.
fn demoted_in_spite_of(server: &Server, hold: &[&str]) {
    server.call().run("promote").expect(0);
    let mut administrator = server.root();
    administrator.query_drop("USE app").unwrap();
    for statement in hold {
        administrator.query_drop(statement).unwrap();
    }
    closes(server);
    assert!(
        administrator.query_drop("SELECT 1").is_err(),
        "the session must be gone: it may hold writes"
    );
}

fn closes(server: &Server) {
    let pid = server.pid();
    server.call().run("demote").expect(0).within(BOUND);
    assert!(server.read_only());
    assert_eq!(server.pid(), pid, "the server obeyed and needed no kill");
    let refused = server.app().query_drop("INSERT INTO t (v) VALUES (2)").unwrap_err();
    assert!(refused.to_string().contains("1290"), "{refused}");
    server.call().run("monitor").expect(0);
}

fn locked_tables_do_not_hold_up_a_demotion(server: &Server) {
    demoted_in_spite_of(server, &["LOCK TABLES t WRITE"]);
}

fn a_global_read_lock_does_not_hold_up_a_demotion(server: &Server) {
    demoted_in_spite_of(server, &["FLUSH TABLES WITH READ LOCK"]);
}

fn an_open_transaction_does_not_hold_up_a_demotion(server: &Server) {
    demoted_in_spite_of(
        server,
        &["START TRANSACTION", "UPDATE t SET v=7", "SELECT * FROM t FOR UPDATE"],
    );
}

fn the_locks_of_a_backup_do_not_hold_up_a_demotion(server: &Server) {
    demoted_in_spite_of(server, family().backup_locks);
}

fn a_statement_with_an_emoji_does_not_hold_up_a_demotion(server: &Server) {
    server.call().run("promote").expect(0);
    let statement = EmojiStatement::start(server);
    server.call().run("monitor").expect(8);
    closes(server);
    assert!(!statement.is_running());
}

fn in_background(mut client: Conn, statement: &'static str) -> std::thread::JoinHandle<mysql::Result<()>> {
    std::thread::spawn(move || client.query_drop(statement))
}

fn runs(server: &Server, pattern: &str) {
    let query = format!("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE '{pattern}%'");
    eventually(pattern, SOON, || (server.ask(&query) == "1").then_some(()));
}

fn a_long_update_does_not_hold_up_a_demotion(server: &Server) {
    server.call().run("promote").expect(0);
    let update = in_background(server.app(), "UPDATE t SET v=BENCHMARK(1000000000000, SHA2('x', 512))");
    runs(server, "UPDATE t SET");
    closes(server);
    assert!(update.join().unwrap().is_err());
    assert_eq!(server.ask("SELECT v FROM app.t"), "1");
}

fn a_table_that_is_being_changed_does_not_hold_up_a_demotion(server: &Server) {
    server.call().run("promote").expect(0);
    let mut holder = server.app();
    holder.query_drop("START TRANSACTION").unwrap();
    holder.query_drop("SELECT * FROM t").unwrap();
    let alter = in_background(server.app(), "ALTER TABLE t ADD COLUMN w INT");
    runs(server, "ALTER TABLE");
    closes(server);
    // If its holder is sent away first, the table is changed before the server closes; a client that was told so is right.
    let told = alter.join().unwrap();
    let columns = "SELECT COUNT(*) FROM information_schema.COLUMNS WHERE TABLE_SCHEMA='app' AND TABLE_NAME='t' AND COLUMN_NAME='w'";
    let changed = server.ask(columns);
    assert!(told.is_err() || changed == "1", "{told:?}, {changed}");
}

fn clients_that_come_back_at_once_do_not_hold_up_a_demotion(server: &Server) {
    server.call().run("promote").expect(0);
    let pid = server.pid();
    let stop = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                    let Ok(mut client) = server.try_connect("app", Some("app")) else {
                        continue;
                    };
                    while client.query_drop("INSERT INTO t (v) VALUES (3)").is_ok() {}
                }
            });
        }
        eventually("writes", SOON, || {
            (server.ask("SELECT COUNT(*) > 20 FROM app.t") == "1").then_some(())
        });
        let ended = server.call().run("demote");
        let rows = server.ask("SELECT COUNT(*) FROM app.t");
        let still = server.ask("SELECT COUNT(*) FROM app.t");
        stop.store(true, std::sync::atomic::Ordering::Relaxed);
        ended.expect(0).within(BOUND);
        assert_eq!(rows, still, "a write got through after the demotion");
    });
    assert!(server.read_only());
    assert_eq!(server.pid(), pid);
}

/// See docs/guarantees.md#writes-outside-the-primary.
fn a_prepared_transaction_may_be_committed_afterwards_on_mysql(server: &Server) {
    server.call().run("promote").expect(0);
    let mut client = server.app();
    for statement in [
        "XA START 'x'",
        "INSERT INTO t (v) VALUES (77)",
        "XA END 'x'",
        "XA PREPARE 'x'",
    ] {
        client.query_drop(statement).unwrap();
    }
    let demoted = server.call().run("demote").expect(0);
    assert!(demoted.stderr.contains("1 prepared transactions"), "{}", demoted.stderr);
    let committed = server.app().query_drop("XA COMMIT 'x'").is_ok();
    assert_eq!(committed, family().commits_prepared_when_closed);
}
