use super::*;

/// n1 is the primary, and nothing speaks against n2.
fn pair() -> Facts {
    let node = |name: &str| NodeFacts {
        name: name.to_owned(),
        presence: Presence::Ready,
        needs_switchover: name == "n1",
        is_writable: name == "n1",
        version: Some("11.8.6".to_owned()),
        has_every_commit: true,
        is_fast: true,
        ..NodeFacts::default()
    };
    Facts {
        has_quorum: true,
        nodes: vec![node("n1"), node("n2")],
        ..Facts::default()
    }
}

fn is_blocked(action: Action<'_>, change: impl Fn(&mut Facts)) -> bool {
    let mut facts = pair();
    assert_eq!(obstacles(&facts, action), [], "{action:?}");
    change(&mut facts);
    !obstacles(&facts, action).is_empty()
}

const SWITCHOVER: Action<'_> = Action::Switchover("n2", OldPrimary::Replicates);
const HANDOVER: Action<'_> = Action::Handover("n2");

#[test]
fn whatever_blocks_a_switchover_blocks_a_handover() {
    let changes: [fn(&mut Facts); 13] = [
        |facts| facts.has_quorum = false,
        |facts| facts.unclean.push("n3".to_owned()),
        |facts| facts.nodes[0].is_writable = false,
        |facts| facts.nodes[0].is_in_maintenance = true,
        |facts| facts.nodes[0].work.push(WorkKind::LiveRestore),
        |facts| facts.nodes[0].work.push(WorkKind::Donor),
        |facts| facts.nodes[1].presence = Presence::ShuttingDown,
        |facts| facts.nodes[1].ban = Some(String::new()),
        |facts| facts.nodes[1].login_error = Some(String::new()),
        |facts| facts.nodes[1].damage = Some(String::new()),
        |facts| facts.nodes[1].has_crashed = true,
        |facts| facts.nodes[1].refusal = Some(String::new()),
        |facts| facts.nodes[1].version = Some("12.3.1".to_owned()),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        assert!(
            is_blocked(SWITCHOVER, change) && is_blocked(HANDOVER, change),
            "{index}"
        );
    }
}

#[test]
fn a_primary_that_rejects_the_login_is_not_called_missing() {
    let mut facts = pair();
    facts.nodes[0].is_writable = false;
    assert_eq!(obstacles(&facts, SWITCHOVER), [Obstacle::NoWritablePrimary]);
    facts.nodes[0].login_error = Some("this account is locked".to_owned());
    let refusal = obstacles(&facts, SWITCHOVER)[0].to_string();
    assert!(refusal.contains("primary n1 (this account is locked)"), "{refusal}");
}

#[test]
fn a_doubt_blocks_a_handover_and_no_administrator() {
    let changes: [fn(&mut Facts); 14] = [
        |facts| facts.handed_over_by = Some("n1".to_owned()),
        |facts| facts.nodes[0].has_older_agent = true,
        |facts| facts.nodes[1].has_older_agent = true,
        |facts| facts.handed_over_by = Some("n2".to_owned()),
        |facts| facts.has_unreadable_reports = true,
        |facts| facts.nodes[0].work.push(WorkKind::ReceiveBackup),
        |facts| facts.nodes[1].work.push(WorkKind::Backup),
        |facts| facts.nodes[1].may_differ = true,
        |facts| facts.nodes[1].has_every_commit = false,
        |facts| facts.nodes[1].is_fast = false,
        |facts| facts.nodes[1].lag_seconds = 60,
        |facts| facts.nodes[1].problem = Some("errant transactions".to_owned()),
        |facts| facts.nodes[1].banned_resource = Some("web".to_owned()),
        |facts| {
            facts.companion = Some("web".to_owned());
            facts.nodes[0].has_busy_neighbours = true;
        },
    ];
    for (index, change) in changes.into_iter().enumerate() {
        assert!(
            !is_blocked(SWITCHOVER, change) && is_blocked(HANDOVER, change),
            "{index}"
        );
    }
    assert!(!is_blocked(HANDOVER, |facts| facts.companion = Some("web".to_owned())));
}

#[test]
fn a_crashed_replica_replaces_a_primary_that_shuts_down_or_is_corrupt() {
    let crash = |facts: &mut Facts| facts.nodes[1].has_crashed = true;
    assert!(!is_blocked(Action::Switchover("n2", OldPrimary::ShutsDown), crash));
    assert!(!is_blocked(SWITCHOVER, |facts| {
        crash(facts);
        facts.nodes[0].damage = Some(String::new());
    }));
}

#[test]
fn a_restore_blocks_all_that_would_interrupt_it_except_a_shutdown() {
    let restore = |facts: &mut Facts| facts.nodes[0].work.push(WorkKind::LiveRestore);
    for action in [
        Action::StopServer("n1"),
        Action::StopAllServers,
        Action::Rebuild("n2"),
        Action::AutomaticRebuild("n2"),
        Action::Restore,
    ] {
        assert!(is_blocked(action, restore), "{action:?}");
    }
    assert!(!is_blocked(Action::Switchover("n2", OldPrimary::ShutsDown), restore));
    assert!(!is_blocked(Action::StopServer("n2"), restore));
}

#[test]
fn an_automatic_rebuild_has_more_obstacles_than_an_administrator() {
    let changes: [fn(&mut Facts); 4] = [
        |facts| facts.has_unreadable_reports = true,
        |facts| facts.nodes[0].has_crashed = true,
        |facts| facts.unclean.push("n3".to_owned()),
        |facts| facts.nodes[1].other_primary = Some("shop".to_owned()),
    ];
    for change in changes {
        assert!(!is_blocked(Action::Rebuild("n2"), change) && is_blocked(Action::AutomaticRebuild("n2"), change));
    }
    let interrupted = |facts: &mut Facts| {
        facts.nodes[0].has_crashed = true;
        facts.nodes[1].presence = Presence::Away;
    };
    assert!(!is_blocked(Action::AutomaticRebuild("n2"), interrupted));
    let primary = Obstacle::IsPrimary("n1".to_owned());
    assert_eq!(obstacles(&pair(), Action::Rebuild("n1")), [primary]);
}

#[test]
fn the_next_node_takes_over_unless_the_obstacle_is_in_the_cluster() {
    let mut facts = pair();
    facts.nodes.push(NodeFacts {
        name: "n3".to_owned(),
        ..facts.nodes[1].clone()
    });
    let targets = ["n2".to_owned(), "n3".to_owned()];
    facts.nodes[1].work.push(WorkKind::Backup);
    assert_eq!(successor(&facts, &targets, Action::Handover), Ok("n3"));
    facts.nodes[0].work.push(WorkKind::ReceiveBackup);
    let refusal = successor(&facts, &targets, Action::Handover).unwrap_err();
    assert!(refusal.starts_with("On n1, an incoming copy"), "{refusal}");
}
