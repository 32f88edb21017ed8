//! What `baton status` advises without a primary, and what comes of following it. The simulator's `advice.rs` covers more cases.

use std::thread;

use support::server::SOON;
use support::{eventually, write};

use crate::lab::{Lab, N1, N2};
use crate::semi_sync_replicas::await_list;

/// n1 alone has rows 6 to 8. After a power cut, it has its state record from when it was a replica.
fn primary_with_an_old_record() -> Lab {
    let lab = Lab::starting(&[N1, N2], |server| server);
    write(lab.cluster_file("members"), "n1 n2", 0o644);
    lab.transition().promote(N2).carry_out();
    lab.await_rejoined(N1, N2);
    let record = lab.kept(N1, "record.json");
    let old_record = std::fs::read_to_string(&record).unwrap();
    lab.transition().demote(N2).promote(N1).carry_out();
    lab.await_rejoined(N2, N1);
    lab.write_rows(2..=5);
    lab.same_rows(&[N1, N2]);
    lab.transition().stop(&[N2]).carry_out();
    await_list(&lab, &[], 0);
    lab.write_rows(6..=8);
    lab.server(N1).crash();
    lab.primary.set(None);
    lab.set_active([false; 3]);
    write(&record, &old_record, 0o600);
    lab.transition().start(&[N1, N2]).carry_out();
    lab
}

fn follow_the_advice_and_promote(node: usize) {
    let lab = primary_with_an_old_record();
    lab.monitor(N1).says(&["its state record does not contain that epoch"]);
    lab.monitor(N2);
    let status = lab.baton(N2, "status").exits(2);
    let status = status
        .says("n1 has more transactions than n2")
        .says("This keeps all that n1 has:");
    let text = status.text();
    assert!(!text.contains("rebuild") && !text.contains("start n"), "{text}");
    assert!(text.ends_with("baton accept-loss"), "{text}");

    let command = lab.command(N2, &format!("{} --lost n1", status.suggestion("accept-loss")));
    let command = thread::spawn(move || support::run(command));
    let consent = lab.cluster_file(&format!("option-baton-{}-accept-loss", lab.server(N1).instance));
    eventually("the accepted loss", SOON, || consent.exists().then_some(()));
    eventually("a promotion score", SOON, || {
        lab.monitor(node);
        lab.score(node)
    });
    lab.transition().promote(node).carry_out();
    let ended = command.join().unwrap().expect(0);
    assert!(ended.stdout.contains("No node is lost"), "{ended:#?}");

    let other = N1 + N2 - node;
    lab.await_rejoined(other, node);
    lab.same_rows(&[node, other]);
    assert_eq!(lab.ids(node), Vec::from_iter(1..=8));
}

#[test]
fn the_advice_keeps_the_rows_of_a_primary_with_an_old_record() {
    follow_the_advice_and_promote(N1);
}

/// Pacemaker chooses the peer if its monitor comes first.
#[test]
fn the_advice_also_keeps_them_if_its_peer_is_promoted() {
    follow_the_advice_and_promote(N2);
}
