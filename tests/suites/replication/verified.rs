//! `baton verify`: which differences it finds, and what follows from them.

use std::sync::atomic::{AtomicBool, Ordering};

use mysql::prelude::Queryable;
use support::check;

use crate::broken::write_unlogged;
use crate::lab::{Lab, N1, N2, N3};

/// A composite key over three chunks, a binary key, no key at all, and a view.
const TABLES: &str = "CREATE DATABASE shop; USE shop; \
    CREATE TABLE digits (d INT); INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9); \
    CREATE TABLE `order lines` (customer VARCHAR(9) CHARSET latin1, line INT, price FLOAT, note TEXT, PRIMARY KEY (customer, line)); \
    INSERT INTO `order lines` SELECT CONCAT('O''N', a.d), b.d * 1000 + c.d * 100 + d.d * 10 + e.d, 1.0000001, NULL \
        FROM digits a, digits b, digits c, digits d, digits e WHERE a.d < 5; \
    CREATE TABLE devices (id BINARY(2) PRIMARY KEY, seen TIMESTAMP NULL, extra JSON); \
    INSERT INTO devices VALUES (X'FF00', NOW(), '[1]'); \
    CREATE TABLE flag (id INT PRIMARY KEY, v INT); INSERT INTO flag VALUES (1, 0); CREATE VIEW flags AS SELECT * FROM flag";
const DAMAGE: [&str; 5] = [
    "UPDATE shop.`order lines` SET price = 1.0000002 WHERE customer = 'O''N4' AND line = 9999",
    "UPDATE shop.`order lines` SET note = '' WHERE customer = 'O''N4' AND line = 0",
    "DELETE FROM shop.devices",
    "INSERT INTO shop.digits VALUES (7)",
    "CREATE TABLE shop.extra (id INT)",
];

#[test]
fn differences_are_found_under_load_and_remembered() {
    let lab = Lab::serving();
    lab.sql(N1, TABLES);
    lab.same_rows(&[N1, N2, N3]);
    for node in [N1, N2, N3] {
        lab.monitor(node);
    }
    check(&lab, a_row_that_keeps_changing_is_no_difference);
    check(&lab, each_kind_of_difference_is_named);
    check(&lab, a_replica_that_differs_is_no_donor);
    check(&lab, a_misspelled_name_is_refused);
    check(&lab, differences_are_remembered_until_the_next_comparison);
}

/// Keeps a row returning to an earlier value, for the time of `work`.
fn while_toggling<T>(lab: &Lab, work: impl FnOnce() -> T) -> T {
    // A replica that could never catch up would make each round of the comparison longer than the last.
    const TOGGLE: &str = "UPDATE shop.flag SET v = 1 - v; DO SLEEP(IF(RAND() < 0.02, 0.1, 0))";
    let mut root = lab.server(N1).root();
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                root.query_drop(TOGGLE).unwrap();
            }
        });
        let result = work();
        is_over.store(true, Ordering::Relaxed);
        result
    })
}

fn a_row_that_keeps_changing_is_no_difference(lab: &Lab) {
    while_toggling(lab, || lab.baton(N2, "verify")).exits(0);
    lab.baton(N3, "rebuild n3").says("with a copy from n2");
}

fn each_kind_of_difference_is_named(lab: &Lab) {
    for statement in DAMAGE {
        write_unlogged(lab, N2, statement);
    }
    let printed = while_toggling(lab, || lab.baton(N1, "verify shop"))
        .exits(1)
        .says("shop.devices: at least 1 row differs between n1 and n2. WHERE `id`=X'FF00'")
        .says("shop.digits: its rows differ")
        .says("shop.extra: its columns differ")
        .says("shop.order lines: at least 2 rows differ")
        .says("WHERE `customer`='O\\'N4' AND `line`='9999'")
        .says("baton rebuild n2")
        .says("--from n1");
    // A progress line names whichever table is being compared after each 10 s.
    let findings = printed.text().replace("shop.flag, table 4 of 5", "");
    assert!(!findings.contains("flag"), "{}", printed.text());
}

fn a_replica_that_differs_is_no_donor(lab: &Lab) {
    lab.baton(N3, "rebuild n3").says("with a copy from n1");
}

fn a_misspelled_name_is_refused(lab: &Lab) {
    let refused = lab.baton(N2, "verify Shop --json").exits(3);
    refused.says("\"error\":\"no application database");
}

fn differences_are_remembered_until_the_next_comparison(lab: &Lab) {
    lab.sql(N1, "DROP DATABASE shop");
    lab.same_rows(&[N1, N2, N3]);
    lab.baton(N2, "status --json").says("\"code\": \"data-differs\"");
    lab.baton(N1, "verify").exits(0);
    let status = lab.baton(N2, "status --json").text();
    assert!(!status.contains("data-differs"), "{status}");
}
