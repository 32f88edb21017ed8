use std::net::{IpAddr, Ipv4Addr};

use super::monitor::view;
use super::*;
use crate::mysql::decide::connectivity::Connectivity::{self, CutOff, Stable, Unstable, Worse};
use crate::mysql::decide::monitor::{Score, View, report};

const GATEWAY: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

fn score_of(server: Server, role: Role, connectivity: Connectivity) -> u32 {
    let (seen, record) = (seen(server), record(role));
    let verdict = report(View {
        connectivity,
        ..view(&seen, &record)
    });
    assert!(verdict.works() && (connectivity == Stable || verdict.reason.is_some()));
    match verdict.score {
        Score::Set(score) => score,
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_a_semi_sync_primary_that_is_cut_off_yields_and_not_to_a_replica_that_is_too() {
    let all = [Stable, Unstable(GATEWAY), Worse(GATEWAY), CutOff(GATEWAY)];
    for is_semi_sync in [true, false] {
        let mut primary = Server {
            read_only: false,
            link: None,
            ..server()
        };
        (primary.semi_sync.source_enabled, primary.semi_sync.clients) = (is_semi_sync, 1);
        for (own, theirs) in all.into_iter().flat_map(|own| all.map(|theirs| (own, theirs))) {
            let yields = score_of(primary.clone(), Role::Primary, own) <= score_of(server(), Role::Replica, theirs);
            let expected = is_semi_sync && own.is_cut_off() && !theirs.is_cut_off();
            assert_eq!(yields, expected, "{own:?} {theirs:?}");
        }
    }
}
