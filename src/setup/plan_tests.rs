use super::*;
use crate::mysql::admin::provision::Habits;
use crate::platform::network_config::Place;
use crate::setup::packages::Packages;

const MB: u64 = 1_000_000;
const WEB: [&str; 2] = ["web1", "web2"];

pub(in crate::setup) fn ip(last: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, last])
}

pub(in crate::setup) fn wanted() -> Wanted {
    Wanted {
        nodes: WEB.map(str::to_owned).to_vec(),
        address: ip(100),
        prefix: 24,
        witness: None,
        data_from: None,
        known: Vec::new(),
        adopts: false,
        clients: Vec::new(),
        sbd: false,
        discard_old: false,
    }
}

fn member(number: u8) -> Member {
    Member {
        number: number.into(),
        name: format!("web{number}"),
        address: ip(10 + number),
    }
}

fn server(schemas: &[&str]) -> Installed {
    Installed {
        product: serde_json::from_str(r#"{"family":"MariaDb","version":[11,8,6]}"#).unwrap(),
        datadir: "/var/lib/mysql".to_owned(),
        schemas: schemas.iter().map(|name| (*name).to_owned()).collect(),
        bytes: 1000 * MB,
        free: 5000 * MB,
        running: true,
        refusal: None,
        source: None,
        is_replica: false,
        is_whole: true,
        not_copied: Vec::new(),
        habits: None,
    }
}

/// Two servers in order; only the first one has data.
pub(in crate::setup) fn visits() -> [Visit; 2] {
    [1, 2].map(|number: u8| Visit {
        node: format!("web{number}"),
        seen: Seen {
            name: format!("web{number}"),
            server: Some(server(if number == 1 { &["shop"] } else { &[] })),
            packages: Packages::read("apt installed 3.0\nmariadb-server installed 1:11.8.6\n", ""),
            peers: [("web1".to_owned(), ip(11)), ("web2".to_owned(), ip(12))].into(),
            networks: vec![(ip(10 + number), 24)],
            ..Seen::default()
        },
        ahead_ms: 20,
    })
}

/// What is in the way, in one text.
fn refused(visits: &[Visit], taken: bool) -> String {
    let troubles = plan(&wanted(), visits, None, taken).unwrap_err();
    let lines = troubles
        .iter()
        .map(|one| format!("{:?}: {} -> {:?}\n", one.node, one.problem, one.next));
    lines.collect()
}

#[test]
fn the_node_with_data_becomes_primary() {
    let plan = plan(&wanted(), &visits(), None, false).unwrap();
    assert_eq!((plan.primary.as_str(), plan.aside.len()), ("web1", 0));
    assert_eq!(
        (&plan.members[..], &plan.copies[..]),
        (&[member(1), member(2)][..], &["web2".to_owned()][..])
    );
    let (node, packages) = &plan.packages[1];
    assert_eq!(node, "web2");
    assert_eq!(
        packages[..],
        [
            "corosync",
            "pacemaker",
            "pacemaker-cli-utils",
            "crmsh",
            "mariadb-backup=1:11.8.6"
        ]
    );
}

#[test]
fn a_machine_that_only_votes_needs_no_server_and_no_address() {
    let [first, second] = visits();
    let mut third = second.clone();
    third.node = "web3".to_owned();
    third.seen = Seen {
        name: "web3".to_owned(),
        packages: Packages::read("apt installed 3.0\n", ""),
        peers: second.seen.peers.clone(),
        ..Seen::default()
    };
    let mut visits = [first, second, third];
    for visit in &mut visits {
        visit.seen.peers.insert("web3".to_owned(), ip(13));
    }
    let mut wanted = wanted();
    wanted.nodes.push("web3".to_owned());
    assert!(plan(&wanted, &visits, None, false).is_err());
    wanted.witness = Some("web3".to_owned());
    let plan = plan(&wanted, &visits, None, false).unwrap();
    assert_eq!((plan.copies, plan.members.len()), (vec!["web2".to_owned()], 3));
    assert_eq!(
        plan.packages[2].1,
        ["corosync", "pacemaker", "pacemaker-cli-utils", "crmsh"]
    );
}

#[test]
fn of_two_with_data_somebody_names_one_and_the_others_are_kept() {
    let mut visits = visits();
    visits[1].seen.server = Some(server(&["blog"]));
    let text = refused(&visits, false);
    assert!(
        text.contains("web1 has shop; web2 has blog") && text.contains("--data-from NODE"),
        "{text}"
    );
    let wanted = Wanted {
        data_from: Some("web2".to_owned()),
        ..wanted()
    };
    let chosen = plan(&wanted, &visits, None, false).unwrap();
    assert_eq!(
        (chosen.primary.as_str(), chosen.aside),
        ("web2", vec!["web1".to_owned()])
    );
    // After an interruption, the copies are no data of their own.
    let wanted = Wanted {
        known: vec![member(1), member(2)],
        ..wanted
    };
    let again = |visits: &[Visit]| plan(&wanted, visits, Some("web1"), false).unwrap();
    assert_eq!(again(&visits).aside, ["web2"], "it did not come as far as that");
    visits[1].seen.in_cluster = true;
    assert_eq!(
        (again(&visits).primary.as_str(), again(&visits).aside.len()),
        ("web1", 0)
    );
}

/// Whether its server works is another matter: `baton status` says what helps.
#[test]
fn in_a_cluster_that_serves_only_who_has_no_data_gets_a_copy() {
    let mut visits = visits();
    visits[1].seen.in_cluster = true;
    visits[1].seen.server.as_mut().unwrap().free = 0;
    let wanted = Wanted {
        known: vec![member(1), member(2)],
        ..wanted()
    };
    assert!(plan(&wanted, &visits, Some("web1"), false).unwrap().copies.is_empty());
    let server = visits[1].seen.server.as_mut().unwrap();
    (server.is_whole, server.free) = (false, 5000 * MB);
    let again = plan(&wanted, &visits, Some("web1"), false).unwrap();
    assert_eq!((again.copies, again.aside.len()), (vec!["web2".to_owned()], 0));
}

#[test]
fn nobody_loses_the_rows_that_mysql_does_not_copy() {
    let mut visits = visits();
    visits[0].seen.server.as_mut().unwrap().not_copied = vec!["shop.options (MyISAM)".to_owned()];
    assert!(refused(&visits, false).contains("not those of shop.options (MyISAM)"));
}

#[test]
fn all_obstacles_are_told_at_once_each_with_its_cure() {
    let mut visits = visits();
    visits[0].seen.peers.remove("web2");
    visits[1]
        .seen
        .peers
        .insert("web1".to_owned(), IpAddr::from([127, 0, 1, 1]));
    visits[1].ahead_ms = -5000;
    visits[1].seen.foreign_cluster = Some("old".to_owned());
    visits[0].seen.server = Some(Installed {
        source: Some("db3".to_owned()),
        ..server(&["shop"])
    });
    visits[1].seen.server = Some(Installed {
        free: 500 * MB,
        ..server(&[])
    });
    let text = refused(&visits, true);
    for part in [
        "it does not know the address of web2",
        "it takes web1 for 127.0.1.1",
        "sed -i -E '/^(127|::1)/s/",
        "its clock is 5 s away",
        "belongs to the cluster \"old\"",
        "replicates from db3",
        "500 MB left, and the copy needs 1100 MB",
        "192.0.2.100 is in use already",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn the_data_of_a_cluster_without_a_primary_are_left_alone() {
    let mut visits = visits();
    visits[1].seen.in_cluster = true;
    assert!(refused(&visits, false).contains("type this on a node of that cluster"));
    let add = |known: &[u8]| {
        let known = known.iter().copied().map(member).collect();
        plan(&Wanted { known, ..wanted() }, &visits, Some("web1"), false)
    };
    assert!(add(&[1, 2]).is_ok());
    // It belongs to another cluster, or does not know that it was taken out of this one.
    assert_eq!(add(&[1]).unwrap_err()[0].next.as_deref(), Some(FORGET_CLUSTER));
}

#[test]
fn a_machine_without_a_server_must_get_the_same_release() {
    let mut visits = visits();
    visits[1].seen.server = None;
    let mut offered = |version: &str| {
        let policy = format!("mariadb-server:\n  Installed: (none)\n  Candidate: {version}\n");
        visits[1].seen.packages = Packages::read("apt installed 3.0\n", &policy);
        plan(&wanted(), &visits, None, false).map_err(|troubles| troubles[0].problem.clone())
    };
    assert_eq!(offered("1:11.8.9-0+deb13u1").unwrap().copies, ["web2"]);
    let older = offered("1:10.11.19-0+deb12u1").unwrap_err();
    assert!(
        older.contains("would be MariaDB 10.11.19, and that of web1 is MariaDB 11.8.6"),
        "{older}"
    );
    assert!(offered("(none)").unwrap_err().contains("apt knows none"));
}

#[test]
fn what_changes_for_others_is_told() {
    let mut visits = visits();
    visits[0].seen.server.as_mut().unwrap().habits = Some(Habits {
        port: 3306,
        replicas: ["192.0.2.12", "web2.example.net", "192.0.2.7"]
            .map(str::to_owned)
            .to_vec(),
        ..Habits::default()
    });
    let told = plan(&wanted(), &visits, None, false).unwrap();
    assert_eq!(told.other_replicas, ["192.0.2.7"]);
}

#[test]
fn a_server_of_a_galera_cluster_does_not_start_alone() {
    for (at, node) in WEB.iter().enumerate() {
        let mut visits = visits();
        visits[at].seen.server.as_mut().unwrap().habits = Some(Habits {
            port: 3306,
            in_galera: true,
            ..Habits::default()
        });
        let text = refused(&visits, false);
        assert!(text.contains(node) && text.contains("Galera"), "{text}");
    }
}

/// There may be an old copy where the server usually has its data.
#[test]
fn data_that_no_server_uses_are_not_taken_over() {
    let mut visits = visits();
    visits[0].seen.server.as_mut().unwrap().running = false;
    assert!(refused(&visits, false).contains("systemctl start mariadb.service"));
    // An earlier run was interrupted after it had stopped them.
    let [first, second] = &mut visits;
    std::mem::swap(&mut first.seen.server, &mut second.seen.server);
    let known = Wanted {
        known: vec![member(1), member(2)],
        ..wanted()
    };
    let troubles = plan(&known, &visits, None, false).unwrap_err();
    assert_eq!(troubles[0].node.as_deref(), Some("web2"));
}

/// As keepalived or an alias leaves it, and as it is after `baton remove --all`.
#[test]
fn an_address_that_is_in_use_stays_where_the_data_are() {
    let mut visits = visits();
    visits[0].seen.networks.push((ip(100), 32));
    assert!(plan(&wanted(), &visits, None, true).unwrap().keeps_address);
    let place = Place {
        path: "/etc/network/interfaces".into(),
        line: 7,
    };
    visits[1].seen.address_in = vec![(place, false)];
    assert!(refused(&visits, true).contains("editor +7 /etc/network/interfaces"));
    visits[1].seen.address_in.clear();
    visits[0].seen.keepalived = true;
    let with_keepalived = plan(&wanted(), &visits, None, true).unwrap();
    assert_eq!(
        (with_keepalived.keepalived, with_keepalived.keeps_address),
        (vec!["web1".to_owned()], false)
    );
}

#[test]
fn an_address_that_cannot_move_is_no_floating_one() {
    let mut elsewhere = visits();
    elsewhere[1].seen.networks.push((ip(100), 24));
    assert!(refused(&elsewhere, true).contains("move the address to web1 first"));
    // Later it is there because the cluster put it there.
    assert!(plan(&wanted(), &elsewhere, Some("web2"), false).is_ok());
    // Another one is wanted.
    assert!(plan(&wanted(), &elsewhere, Some("web1"), true).is_err());

    let mut only = visits();
    only[0].seen.networks = vec![(ip(100), 24)];
    assert!(refused(&only, true).contains("the only address that it has there"));

    let mut known = visits();
    known[0].seen.networks.push((ip(100), 24));
    known[1].seen.peers.insert("web1".to_owned(), ip(100));
    assert!(refused(&known, true).contains("the others know it by 192.0.2.100"));
}

#[test]
fn of_a_replicating_pair_the_source_has_the_data() {
    let replica = |source: &str| Installed {
        source: Some(source.to_owned()),
        is_replica: true,
        ..server(&["shop"])
    };
    let mut visits = visits();
    for source in ["web1", "192.0.2.11"] {
        visits[1].seen.server = Some(replica(source));
        let plan = plan(&wanted(), &visits, None, false).unwrap();
        assert_eq!((plan.primary.as_str(), plan.aside.len()), ("web1", 0));
    }
    // It was stopped by a run that was interrupted: nobody knows any more that it is a copy.
    visits[1].seen.server.as_mut().unwrap().running = false;
    visits[1].seen.server.as_mut().unwrap().source = None;
    let known = Wanted {
        known: vec![member(1), member(2)],
        ..wanted()
    };
    let again = plan(&known, &visits, None, false).unwrap();
    assert_eq!((again.primary.as_str(), again.aside), ("web1", vec!["web2".to_owned()]));
    visits[1].seen.server = Some(Installed {
        schemas: vec!["blog".to_owned()],
        ..replica("web1")
    });
    assert!(refused(&visits, false).contains("Several nodes have data"));
    visits[1].seen.server = Some(replica("db.example.net"));
    assert!(refused(&visits, false).contains("Several nodes have data"));
    // Each is the replica of the other.
    visits[0].seen.server = Some(replica("web2"));
    visits[1].seen.server = Some(replica("web1"));
    assert!(refused(&visits, false).contains("Several nodes have data"));
    visits[1].seen.networks.push((ip(100), 32));
    let chosen = || plan(&wanted(), &visits, None, true).unwrap();
    assert_eq!(
        (chosen().primary.as_str(), chosen().aside),
        ("web2", vec!["web1".to_owned()])
    );
    // The one way is interrupted: web1 may have what web2 has not heard of.
    visits[1].seen.server.as_mut().unwrap().is_replica = false;
    let plan = plan(&wanted(), &visits, None, true).unwrap();
    assert_eq!((plan.primary.as_str(), plan.aside), ("web2", vec!["web1".to_owned()]));
}

#[test]
fn a_node_keeps_its_number_and_belongs_until_it_is_taken_out() {
    let known = |numbers: [u8; 2]| Wanted {
        known: numbers.map(member).to_vec(),
        ..wanted()
    };
    let plan = |wanted| plan(&wanted, &visits(), Some("web2"), false);
    let troubles = plan(known([5, 2])).unwrap_err();
    assert_eq!(troubles[0].next.as_deref(), Some("baton remove web5"));
    let mut typed_the_other_way = known([1, 2]);
    typed_the_other_way.nodes.reverse();
    assert_eq!(plan(typed_the_other_way).unwrap().members, [member(2), member(1)]);
    let one_more = Wanted {
        known: vec![member(2)],
        ..wanted()
    };
    assert_eq!(plan(one_more).unwrap().members[0].number, 3);
}
