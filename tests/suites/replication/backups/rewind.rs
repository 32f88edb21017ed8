//! `baton restore --cluster` leaves unchanged tables in place, and has the result of a full rewind.

use mysql::prelude::Queryable;
use mysql::{Conn, Row};
use support::server::SOON;
use support::{check, eventually};

use super::copy_back::rows;
use super::{Background, Backups, prepared};
use crate::lab::{Lab, N1, N2};

/// The tables whose name begins with `quiet` are not touched by the mistake.
const SCHEMA: &str = "CREATE DATABASE books; USE books; \
    CREATE TABLE parent (i INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO parent VALUES (1), (2); \
    CREATE TABLE cascaded (i INT PRIMARY KEY, FOREIGN KEY (i) REFERENCES parent (i) ON DELETE CASCADE); \
    INSERT INTO cascaded VALUES (1), (2); \
    CREATE TABLE triggered (i INT PRIMARY KEY); \
    CREATE TRIGGER logged AFTER DELETE ON parent FOR EACH ROW INSERT INTO triggered VALUES (OLD.i); \
    CREATE TABLE behind_view (i INT PRIMARY KEY, weight FLOAT); INSERT INTO behind_view VALUES (1, 123456.78); \
    CREATE VIEW front AS SELECT * FROM behind_view; \
    CREATE TABLE hidden (i INT PRIMARY KEY, secret INT INVISIBLE); INSERT INTO hidden (i, secret) VALUES (1, 1); \
    CREATE TABLE altered (i INT PRIMARY KEY, weight FLOAT DEFAULT 123456.78); \
    CREATE TABLE guarded (i INT PRIMARY KEY); CREATE TRIGGER guard BEFORE INSERT ON guarded FOR EACH ROW SET NEW.i = 1; \
    CREATE TABLE quiet (i INT AUTO_INCREMENT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES parent (i), \
    weight FLOAT DEFAULT 123456.78); \
    CREATE TRIGGER quiet_guard BEFORE INSERT ON quiet FOR EACH ROW SET NEW.p = COALESCE(NEW.p, 1); \
    INSERT INTO quiet (i, p) VALUES (1, 1); \
    CREATE TABLE quiet_child (i INT PRIMARY KEY, FOREIGN KEY (i) REFERENCES quiet (i) ON DELETE CASCADE); \
    INSERT INTO quiet_child VALUES (1); \
    CREATE TABLE quiet_named (i INT PRIMARY KEY, p INT, q INT, CONSTRAINT named FOREIGN KEY (p) REFERENCES parent (i)); \
    CREATE INDEX later ON quiet_named (q)";
const MISTAKE: &str = "USE books; UPDATE hidden SET secret = 2; \
    SET binlog_format = STATEMENT; UPDATE front SET weight = 123456.79; DELETE FROM parent WHERE i = 2; \
    ALTER TABLE altered ALTER COLUMN weight SET DEFAULT 123456.79; DROP TRIGGER guard; \
    BEGIN; INSERT INTO quiet (i, p) VALUES (7, 1); ROLLBACK";
const CONTENTS: [&str; 12] = [
    "SELECT * FROM books.parent",
    "SELECT * FROM books.cascaded",
    "SELECT * FROM books.triggered",
    "SELECT weight + 0e0 FROM books.behind_view",
    "SELECT secret FROM books.hidden",
    "SELECT * FROM books.quiet",
    "SELECT DEFAULT(weight) + 0e0 FROM books.quiet",
    "SELECT * FROM books.quiet_child",
    "SHOW CREATE TABLE books.quiet_named",
    "SELECT TRIGGER_NAME, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'books' ORDER BY 1",
    "SELECT CONSTRAINT_NAME, TABLE_NAME, UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME, DELETE_RULE \
     FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'books' ORDER BY 1, 2",
    "SHOW TABLES FROM books",
];
const BLOCKED_RENAME: &str = "STATE LIKE '%metadata lock' AND INFO LIKE 'RENAME%'";

struct Rewind {
    backups: Backups,
    command: String,
    before: Vec<Vec<mysql::Value>>,
}

#[test]
fn a_rewind_loads_only_what_has_changed() {
    let backups = Backups::on(Lab::pair_of(prepared));
    backups.lab.sql(N1, SCHEMA);
    backups.set_up("");
    let before = rows(&backups, &CONTENTS);
    backups.lab.sql(N1, MISTAKE);
    let rewind = Rewind {
        command: format!(
            "restore --until {} --cluster --yes",
            backups.last_change("books.hidden")
        ),
        backups,
        before,
    };
    check(&rewind, every_kind_of_change_is_found);
    check(&rewind, no_index_is_built_while_the_tables_are_away);
    check(&rewind, a_write_just_before_the_exchange_is_rewound_too);
    check(&rewind, a_statement_meanwhile_has_all_tables_loaded);
    check(&rewind, an_exchange_that_was_not_confirmed_is_undone);
    check(&rewind, the_undo_includes_views_and_routines);
}

impl Rewind {
    /// Checks the rows, and drops the schemas with the previous tables. Returns the names of those in `books`.
    #[track_caller]
    fn replaced_tables(&self) -> String {
        let backups = &self.backups;
        assert_eq!(rows(backups, &CONTENTS), self.before);
        backups.lab.same_rows(&[N1, N2]);
        assert_eq!(backups.lab.server(N2).ask("SELECT COUNT(*) FROM books.cascaded"), "2");
        let replaced = backups.ask(
            "SELECT GROUP_CONCAT(TABLE_NAME ORDER BY TABLE_NAME) FROM information_schema.TABLES \
             WHERE TABLE_SCHEMA LIKE 'books_before%' AND TABLE_NAME <> 'baton_definitions'",
        );
        loop {
            let kept = backups.ask("SHOW DATABASES LIKE '%before_restore%'");
            if kept.is_empty() {
                return replaced;
            }
            backups.ask(&format!("DROP DATABASE {kept}"));
        }
    }

    /// Returns once the restore's first rename waits for the transaction of these statements.
    fn start_with(&self, statements: &str) -> (Background, Conn) {
        let backups = &self.backups;
        backups.ask("UPDATE books.hidden SET secret = 3");
        let mut writer = backups.lab.server(N1).patient_root();
        writer.query_drop(statements).unwrap();
        let restore = backups.start(N1, &self.command);
        backups.await_session(N1, BLOCKED_RENAME);
        (restore, writer)
    }
}

fn commit(mut writer: Conn) {
    writer.query_drop("COMMIT").unwrap();
}

fn every_kind_of_change_is_found(rewind: &Rewind) {
    let restored = rewind.backups.lab.baton(N1, &rewind.command).exits(0);
    restored.says("Tables: 7.").says("stayed in place: 4.");
    assert_eq!(
        rewind.replaced_tables(),
        "altered,behind_view,cascaded,guarded,hidden,parent,triggered"
    );
}

/// The server has created the indexes of `quiet` and `quiet_named` for their foreign keys. They are made explicit under these names.
/// A new index would have to get its name back while the table has a temporary one.
fn no_index_is_built_while_the_tables_are_away(rewind: &Rewind) {
    let mut primary = rewind.backups.lab.server(N1).root();
    let mut renames = Vec::new();
    for log in primary.query::<Row, _>("SHOW BINARY LOGS").unwrap() {
        let file: String = log.get(0).unwrap();
        for event in primary
            .query::<Row, _>(format!("SHOW BINLOG EVENTS IN '{file}'"))
            .unwrap()
        {
            let statement = String::from_utf8_lossy(&event.get::<Vec<u8>, _>("Info").unwrap()).into_owned();
            if statement.contains("RENAME INDEX") {
                renames.push(statement);
            }
        }
    }
    assert!(
        renames.len() == 2 && renames.iter().all(|rename| rename.contains("`quiet")),
        "{renames:?}"
    );
}

fn the_undo_includes_views_and_routines(rewind: &Rewind) {
    let backups = &rewind.backups;
    backups.ask("CREATE PROCEDURE books.later() SELECT 1");
    backups.ask("CREATE TABLE books.new (i INT PRIMARY KEY)");
    backups.lab.baton(N1, &rewind.command).exits(0);
    rewind.replaced_tables();
    let listed = backups.restore("--list books.new");
    let undo = format!("{} --yes", listed.suggestion("--cluster"));
    backups.lab.baton(N1, &undo).exits(0);
    assert_eq!(backups.ask("CALL books.later()"), "1");
}

fn a_write_just_before_the_exchange_is_rewound_too(rewind: &Rewind) {
    let (restore, writer) = rewind.start_with("BEGIN; DELETE FROM books.quiet");
    commit(writer);
    assert!(restore.succeeds());
    assert_eq!(rewind.replaced_tables(), "hidden,quiet,quiet_child");
}

fn a_statement_meanwhile_has_all_tables_loaded(rewind: &Rewind) {
    let (restore, writer) =
        rewind.start_with("SET binlog_format = STATEMENT; BEGIN; UPDATE books.front SET weight = 0");
    commit(writer);
    assert!(restore.succeeds());
    rewind.backups.await_logged(N1, "All tables were loaded");
    assert_eq!(rewind.replaced_tables().split(',').count(), 10);
}

fn an_exchange_that_was_not_confirmed_is_undone(rewind: &Rewind) {
    let backups = &rewind.backups;
    let (restore, writer) = rewind.start_with("BEGIN; DELETE FROM books.quiet_child");
    drop(restore);
    commit(writer);
    eventually("the end of the restore's session", SOON, || {
        (backups.ask("SELECT IS_FREE_LOCK('baton restore')") == "1").then_some(())
    });
    backups.lab.await_printed(N1, "status", "may be MISSING");
    backups.lab.baton(N1, &rewind.command).exits(0).says("was undone");
    assert_eq!(rewind.replaced_tables(), "hidden,quiet_child");
}
