//! Restores of tables whose definitions are hard to copy.

use support::check;

use super::copy_back::rows;
use super::{Backups, prepared};
use crate::lab::{ADDRESSES, Lab, N1, N2};
use crate::sql::either;

#[test]
fn definitions_come_back_exactly() {
    let federated = either("plugin_load_add=ha_federatedx", "federated=ON");
    let backups = Backups::on(Lab::pair_of(|server| prepared(server).configured(federated)));
    backups
        .lab
        .sql(N1, "CREATE DATABASE far; CREATE TABLE app.target (i INT)");
    create_federated(&backups, "far.early", "(i INT)", "");
    backups.set_up("");
    check(&backups, defaults_and_expressions_are_as_they_were);
    check(&backups, the_exchange_rounds_no_default);
    check(&backups, a_federated_table_stops_no_replay_and_stays);
}

/// Its rows are in `app.target` on the primary.
fn create_federated(backups: &Backups, name: &str, columns: &str, partitions: &str) {
    let port = backups.ask("SELECT @@port");
    let target = format!("mysql://link:Secret-1@{}:{port}/app/target", ADDRESSES[N1]);
    let partitions = partitions.replace("TARGET", &target);
    backups.lab.sql(
        N1,
        &format!(
            "CREATE USER IF NOT EXISTS link IDENTIFIED BY 'Secret-1'; GRANT ALL ON app.target TO link; \
             CREATE TABLE {name} {columns} ENGINE = FEDERATED CONNECTION = '{target}' {partitions}"
        ),
    );
}

fn defaults_and_expressions_are_as_they_were(backups: &Backups) {
    const VALUES: &str = "SELECT weight + 0e0, large + 0e0, HEX(CONCAT(note, greeting, sign)), HEX(wide), HEX(tag), \
        HEX(marked), HEX(mood), question FROM app.exact";
    let lab = &backups.lab;
    lab.sql(
        N1,
        "SET NAMES utf8mb4; CREATE TABLE app.exact (id INT PRIMARY KEY, weight FLOAT DEFAULT 123456.78, \
         large FLOAT NOT NULL DEFAULT -16777216, note TEXT DEFAULT ('👍x'), greeting VARCHAR(9) DEFAULT (CONCAT('👍', 'ä')), \
         sign VARCHAR(9) DEFAULT '👍''s', wide CHAR(2) CHARSET utf16 DEFAULT '👍', tag VARBINARY(8) DEFAULT X'FF0027F09F918D', \
         marked VARCHAR(20) AS (CONCAT(greeting, '👎')) STORED, mood SET('?', '👍') DEFAULT '👍', question CHAR(2) DEFAULT 'a?', \
         computed FLOAT DEFAULT (1.5),          CONSTRAINT polite CHECK (greeting <> '👎')) CHARSET utf8mb4 COLLATE utf8mb4_bin; \
         INSERT INTO app.exact (id) VALUES (1)",
    );
    let before = rows(backups, &[VALUES]);
    backups.ask("DROP TABLE app.exact");
    let gtid = backups.last_change("app.exact");
    backups
        .restore(&format!("--until {gtid} --table app.exact --yes"))
        .exits(0);

    lab.sql(N1, "INSERT INTO app.exact (id) VALUES (2)");
    assert_eq!(rows(backups, &[VALUES]), [before[0].clone(), before[0].clone()]);
    lab.sql(
        N1,
        "SET NAMES utf8mb4; INSERT INTO app.exact (id, greeting) VALUES (3, '????')",
    );
    lab.same_rows(&[N1, N2]);
    let listed = backups.restore("--list app.exact");
    listed.exits(0).says("baton restore brought it back");
}

/// The exchange alters the empty table for its counter, and the child for its foreign key.
fn the_exchange_rounds_no_default(backups: &Backups) {
    const INSERTS: &str = "INSERT INTO app.scales () VALUES (); INSERT INTO app.weighings () VALUES ()";
    const WEIGHTS: &str = "SELECT CONCAT(s.weight + 0e0, ' ', w.weight + 0e0) FROM app.scales s, app.weighings w";
    backups.lab.sql(
        N1,
        "USE app; CREATE TABLE scales (id INT AUTO_INCREMENT PRIMARY KEY, weight FLOAT NOT NULL DEFAULT 123456.78); \
         CREATE TABLE weighings (id SERIAL, scale INT, weight FLOAT DEFAULT 123456.78, FOREIGN KEY (scale) REFERENCES scales (id)); \
         INSERT INTO scales VALUES (50, 1)",
    );
    let restore = format!("--until {} --table app.scales --yes", backups.last_change("app.scales"));
    backups.restore(&restore).exits(0);
    backups.lab.sql(N1, INSERTS);
    assert_eq!(backups.ask(WEIGHTS), "123456.78125 123456.78125");
}

fn a_federated_table_stops_no_replay_and_stays(backups: &Backups) {
    const ENGINES: &str = "SELECT GROUP_CONCAT(TABLE_NAME, ' ', ENGINE ORDER BY TABLE_NAME) FROM information_schema.TABLES \
        WHERE TABLE_SCHEMA = 'far'";
    let lab = &backups.lab;
    for name in ["far.late", "far.dropped"] {
        create_federated(backups, name, "(i INT)", "");
    }
    // No MERGE table can have this key, or partitions. MySQL's FEDERATED tables cannot have those either.
    let long_key = "(i INT, mail VARCHAR(255) CHARSET utf8mb4 NOT NULL, PRIMARY KEY (mail))";
    create_federated(backups, "far.keyed", long_key, "");
    let partitions = "PARTITION BY HASH (i) (PARTITION a CONNECTION = 'TARGET', PARTITION b CONNECTION = 'TARGET')";
    create_federated(backups, "far.split", "(i INT)", either(partitions, ""));
    lab.sql(N1, "CREATE VIEW app.mails AS SELECT mail FROM far.keyed");
    lab.sql(
        N1,
        "USE far; CREATE TABLE own (i INT PRIMARY KEY); INSERT INTO late VALUES (1); INSERT INTO early VALUES (2); \
         RENAME TABLE late TO renamed; INSERT INTO own VALUES (1); DELETE FROM own",
    );
    let gtid = backups.last_change("far.own");
    backups.ask("DROP TABLE far.dropped");
    lab.same_rows(&[N1, N2]);
    let written = backups.ask("SELECT COUNT(*) FROM app.target");

    let restored = backups.restore(&format!("--until {gtid} --schema far --yes"));
    restored.exits(1).says("far.dropped was a FEDERATED");
    assert_eq!(backups.ask("SELECT COUNT(*) FROM far.own"), "1");
    assert_eq!(
        backups.ask(ENGINES),
        "early FEDERATED,keyed FEDERATED,own InnoDB,renamed FEDERATED,split FEDERATED"
    );
    backups.test_restore().exits(0);
    assert_eq!(backups.ask("SELECT COUNT(*) FROM app.target"), written);
}
