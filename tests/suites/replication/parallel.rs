//! An applier with parallel workers, and one that is busy for long.

use std::thread::sleep;
use std::time::Duration;

use mysql::prelude::Queryable;
use serde_json::Value;
use support::emoji::EmojiStatement;
use support::family::family;
use support::server::SOON;
use support::{check, eventually};

use crate::broken::{as_administrator, write_unlogged};
use crate::lab::{ADDRESSES, Lab, N1, N2, N3};
use crate::sql::either;

#[test]
fn parallel_workers() {
    let lab = Lab::serving();
    check(&lab, workers_commit_in_the_order_of_the_primary);
    check(&lab, conflicts_in_several_workers_are_repaired_in_order);
    check(&lab, an_errant_transaction_between_workers_is_repaired);
    check(&lab, waiting_for_another_worker_is_not_being_blocked);
    check(&lab, a_worker_that_a_reader_blocks_does_not_delay_following);
}

/// Until the returned session ends, one worker on n2 waits for the row `id`, and four others wait to commit the next four rows.
fn block_workers(lab: &Lab, id: u64) -> mysql::Conn {
    lab.write(N1, id);
    lab.same_rows(&[N1, N2]);
    let reader = lab.sql(
        N2,
        &format!("BEGIN; SELECT * FROM app.t WHERE id={id} LOCK IN SHARE MODE"),
    );
    lab.sql(N1, &format!("UPDATE app.t SET v=0 WHERE id={id}"));
    lab.write_rows(id + 1..=id + 4);
    let state = either(
        "Waiting for prior transaction to commit",
        "Waiting for preceding transaction to commit",
    );
    await_count(lab, N2, "4", &format!("PROCESSLIST WHERE STATE='{state}'"));
    reader
}

/// Later transactions are independent of the locked row, and still wait for it.
fn workers_commit_in_the_order_of_the_primary(lab: &Lab) {
    let reader = block_workers(lab, 100);
    assert_eq!(lab.ids(N2).last(), Some(&100));
    await_count(lab, N2, "1", "INNODB_TRX WHERE trx_state='LOCK WAIT'");
    let reports_lock = || lab.monitor(N2).said().is_some_and(|reason| reason.contains("rows"));
    eventually("the monitor's report of the lock", SOON, || {
        reports_lock().then_some(())
    });
    let emoji = EmojiStatement::start(lab.server(N2));
    assert!(reports_lock());
    drop(emoji);
    drop(reader);
    lab.same_rows(&[N1, N2, N3]);
}

fn conflicts_in_several_workers_are_repaired_in_order(lab: &Lab) {
    lab.stop_applier(N2);
    for id in [201, 203, 204, 207] {
        write_unlogged(lab, N2, &format!("INSERT INTO app.t VALUES ({id}, 0)"));
    }
    lab.write_rows(200..220);
    lab.await_received(N2, N1);
    lab.start_applier(N2);
    lab.await_applier(N2, "No");
    let ended = lab.call(N2).typed(&["repair", "n2", "--yes"]).expect(0);
    assert!(ended.stdout.contains("4 of 4 replaced rows match"), "{ended:#?}");
    lab.same_rows(&[N1, N2, N3]);
}

/// MariaDB's workers reserve their sequence numbers before they commit, so the errant transaction skips those.
fn an_errant_transaction_between_workers_is_repaired(lab: &Lab) {
    as_administrator(lab, N2, |root| {
        let reader = block_workers(lab, 250);
        root.query_drop("FLUSH PRIVILEGES").unwrap();
        drop(reader);
    });
    lab.await_applier(N2, either("No", "Yes"));
    let ended = lab.call(N2).typed(&["repair", "n2", "--yes"]).expect(0);
    assert!(ended.stdout.contains("changed no rows (1)"), "{ended:#?}");
    lab.same_rows(&[N1, N2, N3]);
    lab.monitor(N2).expect(0);
    lab.monitor_until_semi_sync_replicas(N1, 2);
}

/// Until the returned session ends, a statement that updates `app.gate` keeps this replica's applier busy.
fn close_gate(lab: &Lab, node: usize) -> mysql::Conn {
    let trigger = "CREATE TRIGGER app.gate BEFORE UPDATE ON app.gate FOR EACH ROW \
        WHILE IS_USED_LOCK('gate') IS NOT NULL DO DO SLEEP(0.2); END WHILE";
    write_unlogged(lab, node, trigger);
    lab.sql(node, "DO GET_LOCK('gate', 0)")
}

fn create_gate(lab: &Lab) {
    lab.sql(
        N1,
        "CREATE TABLE app.gate (v INT PRIMARY KEY); INSERT INTO app.gate VALUES (0)",
    );
    lab.same_rows(&[N1, N2, N3]);
}

#[track_caller]
fn await_count(lab: &Lab, node: usize, count: &str, of: &str) {
    let query = format!("SELECT COUNT(*) FROM information_schema.{of}");
    eventually(of, SOON, || {
        // InnoDB refreshes its list of transactions only after nobody has read it for 100 ms.
        sleep(Duration::from_millis(150));
        (lab.server(node).ask(&query) == count).then_some(())
    });
}

/// MariaDB starts the second update before the first has committed. MySQL knows that it depends on the first.
fn waiting_for_another_worker_is_not_being_blocked(lab: &Lab) {
    create_gate(lab);
    let gate = close_gate(lab, N2);
    lab.sql(
        N1,
        "SET binlog_format=MIXED; BEGIN; UPDATE app.t SET v=v+1 WHERE id=100; UPDATE app.gate SET v=v+1; COMMIT",
    );
    await_count(lab, N2, "1", "PROCESSLIST WHERE STATE='User sleep'");
    lab.sql(N1, "UPDATE app.t SET v=v*2 WHERE id=100");
    await_count(lab, N2, either("1", "0"), "INNODB_TRX WHERE trx_state='LOCK WAIT'");
    for _ in 0..2 {
        assert_eq!(lab.monitor(N2).expect(0).said(), None);
    }
    drop(gate);
    lab.same_rows(&[N1, N2, N3]);
}

fn a_worker_that_a_reader_blocks_does_not_delay_following(lab: &Lab) {
    let reader = lab.sql(N3, "LOCK TABLES app.t READ");
    lab.write_rows(300..305);
    lab.same_rows(&[N1, N2]);
    lab.await_received(N3, N1);
    lab.server(N1).crash();
    lab.transition().demote(N1).stop(&[N1]).promote(N2).carry_out();
    assert_eq!(lab.status(N3, family().source), ADDRESSES[N2]);
    lab.write(N2, 305);
    drop(reader);
    lab.same_rows(&[N2, N3]);
}

fn status(lab: &Lab) -> String {
    let ended = lab.call(N3).typed(&["status"]);
    ended.stdout.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Both replicas are half-way through an update of a table without a key when the primary is lost.
#[test]
fn a_long_transaction_is_visible_and_is_not_started_over() {
    let lab = Lab::serving();
    // Each statement logs 200 KB of rows, far more than baton samples.
    let values: Vec<String> = (0..400).map(|n| format!("({n}, 0, REPEAT('x', 500))")).collect();
    lab.sql(N1, "CREATE TABLE app.log (n INT, v INT, line TEXT)");
    lab.sql(N1, &format!("INSERT INTO app.log VALUES {}", values.join(",")));
    create_gate(&lab);
    lab.monitor_until_semi_sync_replicas(N1, 2);
    assert!(
        status(&lab).contains("Estimated failover time: 1 s"),
        "{}",
        status(&lab)
    );
    let gates = [N2, N3].map(|node| close_gate(&lab, node));
    // UUID() makes the server log rows.
    let half = |half| format!("UPDATE app.log SET v=1 WHERE n % 2 = {half} AND UUID() IS NOT NULL");
    let first = half(0);
    let second = half(1);
    lab.sql(
        N1,
        &format!("SET binlog_format=MIXED; BEGIN; {first}; UPDATE app.gate SET v=v+1; {second}; COMMIT"),
    );
    for node in [N2, N3] {
        await_count(&lab, node, "1", "PROCESSLIST WHERE STATE='User sleep'");
    }
    let _emoji = EmojiStatement::start(lab.server(N2));
    lab.server(N1).crash();
    lab.transition().demote(N1).stop(&[N1]).close();

    let transition = lab.transition().promote(N2);
    let promote = transition.report_positions().call(N2);
    let promotion = std::thread::spawn(move || promote.run("promote"));
    let shown = eventually("three seconds of progress in the status", SOON, || {
        let json: Value = serde_json::from_str(&lab.call(N3).typed(&["status", "--json"]).stdout).unwrap();
        (json["nodes"][1]["backlog"]["applying"]["seconds_running"].as_u64()? > 3).then(|| status(&lab))
    });
    for words in [
        "n2 can be promoted once it has applied its backlog",
        "n2: applying a transaction on `app`.`log`",
        "200 of about 400 rows (50%)",
        "The table has no primary key",
    ] {
        assert!(shown.contains(words), "{words}: {shown}");
    }
    let [gate_of_n2, gate_of_n3] = gates;
    drop(gate_of_n2);
    promotion.join().unwrap().expect(0);
    lab.primary.set(Some(N2));
    lab.set_active([false, true, true]);
    transition.notify(N3, "post", "promote");

    // The new primary does not wait for the replica that is still busy.
    lab.monitor(N3).says(&["to finish a long transaction"]);
    assert_eq!(
        (lab.score(N3), lab.status(N3, family().receiver).as_str()),
        (None, "No")
    );
    lab.monitor(N2);
    lab.write(N2, 2);
    await_count(&lab, N3, "1", "INNODB_TRX WHERE trx_rows_modified >= 200");
    assert_ne!(lab.status(N3, family().source), ADDRESSES[N2]);
    drop(gate_of_n3);
    lab.await_rejoined(N3, N2);
    lab.monitor_until_semi_sync_replicas(N2, 1);
    lab.same_rows(&[N2, N3]);
    assert_eq!(lab.server(N3).ask("SELECT SUM(v) FROM app.log"), "400");
    assert!(!status(&lab).contains("applying"));
}
