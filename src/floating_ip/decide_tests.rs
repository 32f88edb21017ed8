//! Every decision of the agent, case by case, and what must hold in all of them.

use super::*;

const VIP: &str = "10.0.0.100";

fn copy(link: u32, prefix: u8) -> Address {
    Address {
        ip: VIP.parse().unwrap(),
        prefix,
        link,
        secondary: false,
        tagged: true,
        dad: Dad::Passed,
    }
}

fn foreign(link: u32, prefix: u8) -> Address {
    Address {
        tagged: false,
        ..copy(link, prefix)
    }
}

fn wanted(nic: Nic, prefix: Option<u8>) -> Wanted {
    Wanted {
        ip: VIP.parse().unwrap(),
        nic,
        prefix,
        check_link: true,
    }
}

fn link(up: bool, carrier: bool) -> Link {
    Link {
        index: 2,
        name: "eth0".to_owned(),
        ethernet: Some([2; 6]),
        infiniband: false,
        up,
        carrier,
        unready: None,
    }
}

fn route(network: &str, prefix: u8, link: u32, metric: u32) -> Route {
    Route {
        network: network.parse().unwrap(),
        prefix,
        link,
        metric,
        source: None,
        on_link: true,
        gateway: None,
    }
}

const AT: Place = Place { link: 2, prefix: 24 };

#[test]
fn the_form_of_an_address_case_by_case() {
    let table = [
        (Nic::Any, None, vec![], Form::Absent),
        (Nic::Any, None, vec![foreign(2, 24)], Form::Right(AT)),
        (Nic::Link(2), Some(24), vec![foreign(2, 24)], Form::Right(AT)),
        (
            Nic::Link(3),
            None,
            vec![copy(2, 24)],
            Form::Wrong(Reason::OtherLink(AT)),
        ),
        (
            Nic::Any,
            Some(32),
            vec![copy(2, 24)],
            Form::Wrong(Reason::OtherPrefix { found: AT, wanted: 32 }),
        ),
        (Nic::Routed(Some(2)), None, vec![foreign(2, 24)], Form::Right(AT)),
        (
            Nic::Routed(Some(3)),
            None,
            vec![foreign(2, 24)],
            Form::Wrong(Reason::Stray(AT, Some(3))),
        ),
        (
            Nic::Routed(None),
            None,
            vec![foreign(2, 24)],
            Form::Wrong(Reason::Stray(AT, None)),
        ),
        (Nic::Routed(None), None, vec![copy(2, 24)], Form::Right(AT)),
        (Nic::Missing, None, vec![copy(2, 24)], Form::Renamed(AT)),
        (
            Nic::Missing,
            None,
            vec![foreign(2, 24)],
            Form::Wrong(Reason::OtherLink(AT)),
        ),
        (
            Nic::Missing,
            Some(32),
            vec![copy(2, 24)],
            Form::Wrong(Reason::OtherPrefix { found: AT, wanted: 32 }),
        ),
        (
            Nic::Any,
            None,
            vec![copy(2, 24), copy(2, 32)],
            Form::Wrong(Reason::Several(vec![AT, Place { link: 2, prefix: 32 }])),
        ),
    ];
    for (nic, prefix, copies, expected) in table {
        assert_eq!(
            form(&wanted(nic, prefix), &copies),
            expected,
            "{nic:?} {prefix:?} {copies:?}"
        );
    }
}

/// All combinations that monitor can meet: configured interface, prefix, copies, link state, probe, link check.
#[test]
fn monitor_in_every_situation() {
    let links = [
        None,
        Some(link(true, true)),
        Some(link(true, false)),
        Some(link(false, false)),
    ];
    let all_copies = [
        vec![],
        vec![copy(2, 24)],
        vec![foreign(2, 24)],
        vec![copy(2, 24), copy(3, 24)],
    ];
    for nic in [Nic::Any, Nic::Link(2), Nic::Link(3), Nic::Missing] {
        for prefix in [None, Some(24), Some(32)] {
            for copies in &all_copies {
                for link in &links {
                    for (probe, check_link) in [(false, false), (false, true), (true, false), (true, true)] {
                        let wanted = Wanted {
                            check_link,
                            ..wanted(nic, prefix)
                        };
                        let verdict = monitor(&wanted, copies, link.as_ref(), probe);
                        assert_eq!(
                            verdict == Verdict::Absent,
                            copies.is_empty(),
                            "absent means no copy at all"
                        );
                        if copies.len() > 1 {
                            assert!(matches!(verdict, Verdict::Wrong(_)), "two copies are never healthy");
                        }
                        if let Verdict::Unreachable(_) = verdict {
                            assert!(check_link && !probe && link.as_ref().is_some_and(|l| !l.carrier));
                        }
                        let dead = check_link && !probe && link.as_ref().is_some_and(|l| !l.carrier);
                        assert!(!(verdict == Verdict::Healthy && dead), "a dead link is not healthy");
                    }
                }
            }
        }
    }
}

#[test]
fn a_probe_finds_an_address_on_a_dead_link() {
    let wanted = wanted(Nic::Any, None);
    let dead = link(true, false);
    assert_eq!(monitor(&wanted, &[copy(2, 24)], Some(&dead), true), Verdict::Healthy);
    assert_eq!(
        monitor(&wanted, &[copy(2, 24)], Some(&dead), false),
        Verdict::Unreachable(Reason::NoCarrier(2))
    );
}

#[test]
fn the_place_needs_no_routing_table_when_it_is_configured_or_taken() {
    assert_eq!(known_place(&wanted(Nic::Link(2), Some(24)), &[]), Some(AT));
    assert_eq!(known_place(&wanted(Nic::Any, None), &[copy(2, 24)]), Some(AT));
    assert_eq!(known_place(&wanted(Nic::Missing, None), &[copy(2, 24)]), Some(AT));
    assert_eq!(known_place(&wanted(Nic::Link(2), Some(24)), &[copy(3, 32)]), Some(AT));
    assert_eq!(known_place(&wanted(Nic::Link(2), None), &[]), None);
    assert_eq!(known_place(&wanted(Nic::Any, None), &[copy(2, 24), copy(3, 24)]), None);
    assert_eq!(known_place(&wanted(Nic::Missing, Some(24)), &[]), None);
}

#[test]
fn the_narrowest_network_wins_then_the_lowest_metric() {
    let routes = [
        route("0.0.0.0", 0, 9, 0),
        route("10.0.0.0", 8, 3, 0),
        route("10.0.0.0", 24, 4, 200),
        route("10.0.0.0", 24, 2, 100),
        route("10.0.1.0", 24, 5, 0),
    ];
    assert_eq!(place_by_network(&wanted(Nic::Any, None), &routes), Placement::At(AT));
    assert_eq!(
        place_by_network(&wanted(Nic::Link(3), None), &routes),
        Placement::At(Place { link: 3, prefix: 8 })
    );
    assert_eq!(
        place_by_network(&wanted(Nic::Any, Some(32)), &routes),
        Placement::At(Place { link: 2, prefix: 32 })
    );
    assert_eq!(
        place_by_network(&wanted(Nic::Link(9), None), &routes),
        Placement::Nowhere(Reason::NoNetwork)
    );
    assert_eq!(
        place_by_network(&wanted(Nic::Missing, None), &routes),
        Placement::Nowhere(Reason::NicMissing)
    );
}

#[test]
fn a_misplaced_copy_does_not_attract_the_address() {
    let mut own = route("10.0.0.0", 24, 7, 0);
    own.source = Some(VIP.parse().unwrap());
    let routes = [own, route("10.0.0.0", 16, 2, 0)];
    assert_eq!(
        place_by_network(&wanted(Nic::Any, None), &routes),
        Placement::At(Place { link: 2, prefix: 16 })
    );
}

#[test]
fn a_copy_of_somebody_else_counts_where_routes_lead() {
    let any = wanted(Nic::Any, None);
    let routes = [route("10.0.0.0", 24, 2, 0)];
    assert_eq!(routed(&any, &routes, false), Nic::Routed(Some(2)));
    assert_eq!(routed(&any, &[], true), Nic::Any);
    assert_eq!(routed(&any, &[], false), Nic::Routed(None));
}

#[test]
fn the_host_route_of_an_ipv6_copy_says_nothing() {
    let any = Wanted {
        ip: "fd00::100".parse().unwrap(),
        ..wanted(Nic::Any, None)
    };
    let routes = [route("fd00::100", 128, 7, 0), route("fd00::", 64, 2, 256)];
    assert_eq!(
        place_by_network(&any, &routes),
        Placement::At(Place { link: 2, prefix: 64 })
    );
}

#[test]
fn an_interface_must_be_up_and_with_link_check_also_have_a_carrier() {
    let dormant = Link {
        unready: Some("dormant"),
        ..link(true, true)
    };
    for (link, checked, unchecked) in [
        (link(true, true), None, None),
        (link(true, false), Some(Reason::NoCarrier(2)), None),
        (
            link(false, false),
            Some(Reason::AdminDown(2)),
            Some(Reason::AdminDown(2)),
        ),
        (dormant, Some(Reason::Unready(2, "dormant")), None),
    ] {
        assert_eq!(unusable(&link, true), checked, "{link:?}");
        assert_eq!(unusable(&link, false), unchecked, "{link:?}");
    }
}

#[test]
fn duplicate_detection_counts_where_the_address_belongs() {
    for state in [Dad::Passed, Dad::Optimistic, Dad::Tentative, Dad::Failed] {
        let here = Address {
            dad: state,
            ..copy(2, 24)
        };
        assert_eq!(dad(&[copy(2, 32), copy(3, 24), here], AT), Some(state));
    }
    assert_eq!(dad(&[copy(2, 32), copy(3, 24)], AT), None);
}

#[test]
fn only_secondaries_of_the_same_network_and_link_go_with_a_primary() {
    let neighbour = |ip: &str, link, prefix, secondary| Address {
        ip: ip.parse().unwrap(),
        prefix,
        link,
        secondary,
        tagged: false,
        dad: Dad::Passed,
    };
    let lost = neighbour("10.0.0.101", 2, 24, true);
    let all = [
        copy(2, 24),
        lost.clone(),
        neighbour("10.0.0.102", 2, 24, false),
        neighbour("10.0.1.103", 2, 24, true),
        neighbour("10.0.0.104", 3, 24, true),
        neighbour("10.0.0.105", 2, 16, true),
    ];
    let dependents = |victim: &Address| all.iter().filter(|other| depends(other, victim)).collect::<Vec<_>>();
    assert_eq!(dependents(&copy(2, 24)), [&lost]);
    let secondary = Address {
        secondary: true,
        ..copy(2, 24)
    };
    assert!(dependents(&secondary).is_empty());
}

#[test]
fn an_address_that_another_host_answers_for_is_wrong_even_to_a_probe() {
    let duplicate = Address {
        dad: Dad::Failed,
        ..copy(2, 24)
    };
    for probe in [false, true] {
        let verdict = monitor(
            &wanted(Nic::Any, None),
            std::slice::from_ref(&duplicate),
            Some(&link(true, true)),
            probe,
        );
        assert_eq!(verdict, Verdict::Wrong(Reason::Duplicate(AT)));
    }
}

#[test]
fn a_link_with_a_carrier_can_still_be_unready() {
    let dormant = Link {
        unready: Some("dormant"),
        ..link(true, true)
    };
    assert_eq!(
        monitor(&wanted(Nic::Any, None), &[copy(2, 24)], Some(&dormant), false),
        Verdict::Unreachable(Reason::Unready(2, "dormant"))
    );
}

#[test]
fn every_reason_names_the_address_or_the_interface_and_the_way_out() {
    let name = |index| format!("eth{index}");
    let text = |reason: Reason| reason.text(VIP.parse().unwrap(), "ens3", name);
    assert_eq!(
        text(Reason::OtherLink(AT)),
        "found 10.0.0.100/24 on eth2, but nic is ens3"
    );
    assert_eq!(
        text(Reason::Several(vec![AT, Place { link: 3, prefix: 32 }])),
        "the virtual IP is configured 2 times: 10.0.0.100/24 on eth2, 10.0.0.100/32 on eth3"
    );
    assert!(text(Reason::AdminDown(2)).contains("ip link set eth2 up"));
    assert!(text(Reason::NicMissing).contains("ens3"));
    assert!(text(Reason::NoNetwork).contains("cidr_netmask"));
}
