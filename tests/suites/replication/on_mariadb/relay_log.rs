//! Starting a thread of replication while both are stopped deletes what was received and not executed: none of it may
//! happen on the way to a promotion.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::mpsc::{self, Sender};

use mysql::prelude::Queryable;
use support::eventually;
use support::server::SOON;

use crate::lab::{Lab, N1, N2, N3};

/// The relay logs of n2, and their sizes.
fn relay_logs(lab: &Lab) -> BTreeMap<String, u64> {
    let entries = std::fs::read_dir(lab.server(N2).datadir()).unwrap();
    let files = entries.map(|entry| entry.unwrap());
    files
        .map(|file| (file.file_name().into_string().unwrap(), file.metadata().unwrap().len()))
        .filter(|(name, _)| name.contains("-relay-bin.0"))
        .collect()
}

#[test]
fn with_both_threads_stopped_a_promotion_is_refused_and_the_relay_log_is_kept() {
    let lab = Lab::with_tail();
    lab.stop_receiver(N2);
    lab.server(N1).crash();
    let before = relay_logs(&lab);
    let transition = lab.transition().demote(N1).stop(&[N1]).promote(N2).close();
    transition
        .report_positions()
        .try_promote()
        .expect(1)
        .says(&["replication is stopped", "0-11-"]);
    lab.monitor(N2).warns(0, &["starting it now would delete them"]);
    assert_eq!(lab.score(N2), None);
    assert_eq!(relay_logs(&lab), before);
    assert!(lab.server(N2).read_only() && lab.is_detached(N2));
    // The control: what an administrator, or an agent that does not know, would do deletes the rows.
    lab.server(N2).root().query_drop("START SLAVE").unwrap();
    lab.await_applier(N2, "Yes");
    assert!(
        relay_logs(&lab).values().sum::<u64>() < before.values().sum::<u64>(),
        "the server changed: this rule may be obsolete"
    );
    assert!(!lab.rows(N2).contains_key(&20));
}

/// The longer a promotion waits for a backlog, the likelier somebody tries that.
#[test]
fn replication_that_is_restarted_while_a_promotion_waits_ends_the_promotion() {
    let lab = Lab::with_tail();
    // STOP SLAVE lets each worker finish its transaction, so there must be more of those than workers.
    (30..80).for_each(|id| lab.write(N1, id));
    lab.await_received(N2, N1);
    let mut reader = lab.server(N2).root();
    let mut person = lab.server(N2).root();
    reader.query_drop("LOCK TABLES app.t READ").unwrap();
    lab.server(N1).crash();
    let transition = lab.transition().demote(N1).stop(&[N1]).promote(N2).close();
    let promote = transition.report_positions().call(N2);
    let promotion = std::thread::spawn(move || promote.run("promote"));
    eventually("the wait for the applier", SOON, || {
        let log = std::fs::read_to_string(lab.log(N2)).unwrap();
        log.contains("phase collect positions").then_some(())
    });
    let restart = std::thread::spawn(move || person.query_drop("STOP SLAVE; START SLAVE").unwrap());
    eventually("STOP SLAVE", SOON, || {
        let stopping = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'Killing slave'";
        (restart.is_finished() || lab.server(N2).ask(stopping) == "1").then_some(())
    });
    drop(reader);
    promotion
        .join()
        .unwrap()
        .expect(1)
        .says(&["received transactions up to"]);
    assert!(lab.server(N2).read_only() && !lab.rows(N2).contains_key(&79));
}

/// What n2 has received and not executed is fetched again, and both threads are stopped after that.
fn receive_again(lab: &Lab) {
    lab.start_receiver(N2);
    lab.await_received(N2, N1);
    let received = total(lab);
    lab.server(N2).root().query_drop("STOP SLAVE").unwrap();
    assert_eq!(total(lab), received, "it is still there");
    assert_eq!(lab.status(N2, "Gtid_IO_Pos"), lab.server(N1).position(), "and known");
}

fn total(lab: &Lab) -> u64 {
    relay_logs(lab).values().sum()
}

/// The fewest bytes that ten rows take.
const TAIL: u64 = 1000;

#[test]
fn every_statement_that_starts_a_thread_while_both_are_stopped_deletes_the_relay_log() {
    let lab = Lab::with_tail();
    let mut n2 = lab.server(N2).root();
    let mut deletes = |statement: &str| {
        let before = total(&lab);
        n2.query_drop(statement).unwrap();
        assert!(total(&lab) + TAIL < before, "{statement}");
    };
    receive_again(&lab);
    deletes("CHANGE MASTER TO MASTER_CONNECT_RETRY=1");
    receive_again(&lab);
    deletes("START SLAVE SQL_THREAD");
    lab.await_applier(N2, "Yes");
    assert!(!lab.rows(N2).contains_key(&20));
    lab.stop_applier(N2);
    receive_again(&lab);
    lab.server(N1).crash();
    deletes("START SLAVE IO_THREAD");
    let applied = lab.server(N2).ask("SELECT @@gtid_slave_pos");
    assert_eq!(lab.status(N2, "Gtid_IO_Pos"), applied, "it asks for them again");
    lab.server(N2).root().query_drop("START SLAVE").unwrap();
    lab.await_applier(N2, "Yes");
    assert!(!lab.rows(N2).contains_key(&20));
}

/// What it had received was in the relay log, which MariaDB deletes at the next start of replication.
#[test]
fn a_replica_restarted_while_the_primary_is_away_is_not_promoted() {
    let lab = Lab::serving();
    lab.write(N1, 7);
    for node in [N1, N2] {
        lab.server(node).crash();
    }
    lab.transition().demote(N1).stop(&[N1, N2]).carry_out();
    lab.transition().start(&[N2]).carry_out();
    lab.monitor(N2).warns(
        0,
        &[
            "no proof from n1",
            "in epoch 1 may exist only there",
            "because n2 may have lost them",
        ],
    );
    assert_eq!(lab.score(N2), None);
    let transition = lab.transition().promote(N2);
    transition
        .report_positions()
        .try_promote()
        .expect(1)
        .says(&["no proof from n1", "because n2 may have lost them"]);
    assert!(lab.server(N2).read_only());
    lab.set_option("accept-loss", "1");
    lab.monitor(N2).expect(0);
    assert_eq!(lab.score(N2).as_deref(), Some("1500"));
    lab.set_option("accept-loss", "0");
    // What n2 had acknowledged may be nowhere else now but on n1.
    let transition = lab.transition().promote(N3);
    transition
        .report_positions()
        .try_promote()
        .expect(1)
        .says(&["no proof from n1", "because n2 may have lost them"]);
    lab.transition().start(&[N1]).carry_out();
    lab.transition().promote(N1).carry_out();
    lab.await_rejoined(N2, N1);
    lab.await_follows(N3, N1);
    assert!(lab.same_rows(&[N1, N2, N3]).contains_key(&7));
}

/// It is counted when it begins to wait, and deletes what was received when the STOP is over.
#[test]
fn a_start_that_waits_for_a_stop_vouches_for_no_relay_log() {
    let lab = Lab::serving();
    lab.transition().stop(&[N3]).carry_out();
    // The applier waits for this table, and cannot be stopped before it has it.
    let mut reader = lab.server(N2).root();
    reader.query_drop("BEGIN").unwrap();
    reader.query_drop("SELECT * FROM app.t").unwrap();
    lab.server(N1).ask("ALTER TABLE app.t ADD w INT");
    lab.write(N1, 111);
    lab.await_received(N2, N1);
    let typed = |statement: &'static str| {
        let mut session = lab.server(N2).root();
        std::thread::spawn(move || session.query_drop(statement))
    };
    let count = |what: &str| lab.server(N2).ask(what).parse::<u64>().unwrap();
    let stop = typed("STOP SLAVE");
    let stopping = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'Killing slave'";
    eventually("a STOP that waits", SOON, || (count(stopping) > 0).then_some(()));
    let starts = "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'COM_START_SLAVE'";
    let before = count(starts);
    let start = typed("START SLAVE");
    eventually("a START that waits", SOON, || (count(starts) > before).then_some(()));
    lab.monitor(N2);
    lab.server(N1).crash();
    reader.query_drop("COMMIT").unwrap();
    stop.join().unwrap().unwrap();
    start.join().unwrap().unwrap();
    lab.await_applier(N2, "Yes");
    assert!(
        !lab.rows(N2).contains_key(&111),
        "the server changed: this rule may be obsolete"
    );
    let transition = lab.transition().demote(N1).stop(&[N1]).promote(N2).close();
    transition
        .report_positions()
        .try_promote()
        .expect(1)
        .says(&["no proof from n1", "may exist only there"]);
}

/// The count of START statements is then that of the deleted relay log, and the threads are those of the new one.
#[test]
fn a_restart_between_two_queries_of_a_monitor_is_not_taken_for_the_same_relay_log() {
    let lab = Lab::pair();
    monitor_with_pause_after(&lab, "COM_START_SLAVE", || {
        lab.stop_applier(N2);
        lab.write(N1, 10);
        lab.power_off_primary();
        lab.server(N2).ask("STOP SLAVE; START SLAVE");
    });
    lab.promote_replica().expect(1).says(&["because n2 may have lost them"]);
    assert!(!lab.rows(N2).contains_key(&10));
}

/// Monitors n2 through a proxy, and runs `meanwhile` between the first query that contains `text` and the next one.
fn monitor_with_pause_after(lab: &Lab, text: &'static str, meanwhile: impl FnOnce()) {
    let socket = lab.server(N2).path("socket");
    let proxy = lab.server(N2).path("proxy");
    let listener = UnixListener::bind(&proxy).unwrap();
    let (announce, pauses) = mpsc::channel();
    std::thread::spawn(move || {
        for agent in listener.incoming() {
            let server = UnixStream::connect(&socket).unwrap();
            let announce = announce.clone();
            std::thread::spawn(move || forward(agent.unwrap(), server, text, &announce));
        }
    });
    let call = lab.call(N2).param("socket", proxy);
    let monitor = std::thread::spawn(move || call.run("monitor"));
    let pause = pauses.recv_timeout(SOON).unwrap();
    drop(pauses);
    meanwhile();
    drop(pause);
    // The monitor also warns that the server has another socket.
    assert_eq!(monitor.join().unwrap().code, 0);
}

/// A pause lasts until the sender that announces it is dropped.
fn forward(mut agent: UnixStream, mut server: UnixStream, text: &str, announce: &Sender<Sender<()>>) {
    let mut answers = server.try_clone().unwrap();
    let mut to_agent = agent.try_clone().unwrap();
    std::thread::spawn(move || std::io::copy(&mut answers, &mut to_agent));
    let mut buffer = vec![0; 1 << 16];
    let mut follows_text = false;
    while let Ok(length @ 1..) = agent.read(&mut buffer) {
        if follows_text {
            let (pause, end) = mpsc::channel();
            drop(announce.send(pause));
            let _ = end.recv();
        }
        follows_text = String::from_utf8_lossy(&buffer[..length]).contains(text);
        server.write_all(&buffer[..length]).unwrap();
    }
    let _ = server.shutdown(Shutdown::Both);
}
