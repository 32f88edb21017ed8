//! The verdict on a healthy cluster with one fault planted in it.

use std::time::Duration;

use super::Health;
use super::model::{Outcome, ProblemKind, Service, Summary};
use super::snapshot::Snapshot;
use super::summary::summarize;
use crate::cluster::Tools;
use crate::cluster::configuration::Configuration;
use crate::cluster::status::{Failure, Instance, Node, Status};
use crate::code::Code;
use crate::context::ClusterContext;
use crate::mysql::admin::overview::tests::{Fault, healthy};
use crate::mysql::admin::overview::{Access, ActionFailure, FailedAction, Fix, Hook, HookFailure, Overview};
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;

mod causes;
mod fencing;
mod maintenance;

const PAIR: &[&str] = &["n1", "n2"];
const THREE: &[&str] = &["n1", "n2", "n3"];
const CIB: &str = r#"<cib><configuration><nodes>NODES</nodes><resources>
<primitive id="fence" class="stonith" type="fence_baton"><meta_attributes/></primitive>
<clone id="db-clone"><meta_attributes><nvpair name="promotable" value="true"/></meta_attributes>
<primitive id="db" class="ocf" provider="baton" type="mysql"/></clone></resources><constraints/></configuration>
<status><node_state uname="n2"><transient_attributes><nvpair name="master-db" value="50000"/></transient_attributes>
</node_state></status></cib>"#;

/// n1 is the primary. `edit` replaces a text in the CIB.
fn cluster_with(nodes: &[&str], edit: (&str, &str)) -> (ClusterContext, Overview) {
    let listed: Vec<String> = nodes.iter().map(|node| format!("<node uname='{node}'/>")).collect();
    let cib = CIB.replace("NODES", &listed.concat()).replace(edit.0, edit.1);
    let configuration = Configuration::parse(&cib, "").unwrap();
    let mut status = Status {
        quorum: true,
        has_coordinator: true,
        ..Status::default()
    };
    for node in nodes {
        status.nodes.push(Node {
            name: (*node).to_owned(),
            online: true,
            ..Node::default()
        });
        status.instances.push(Instance {
            resource: "db".to_owned(),
            promoted: *node == "n1",
            managed: true,
            nodes: vec![(*node).to_owned()],
            ..Instance::default()
        });
    }
    let resource = configuration.resources().remove(1);
    let overview = healthy(&resource, &nodes[1..]);
    let context = ClusterContext {
        tools: Tools::new("", Deadline::after(Duration::ZERO)),
        own_name: "n1".to_owned(),
        cluster: Ok(status),
        pacemaker_runs: true,
        is_too_old: false,
        votes: None,
        query_timeout: Duration::ZERO,
        attribute_timeout: Duration::ZERO,
        observed_at: 0,
        recorder: Recorder::unread(),
        configuration,
        resource,
    };
    (context, overview)
}

fn cluster(nodes: &[&str]) -> (ClusterContext, Overview) {
    cluster_with(nodes, ("NODES", ""))
}

fn with_faults(nodes: &[&str], faults: &[(usize, Fault)]) -> Summary {
    let (context, mut overview) = cluster(nodes);
    for (index, fault) in faults {
        overview.members[*index].plant(*fault);
    }
    summarize(&context, &overview)
}

/// What `node` observes `seconds` after its boot.
pub(crate) fn snapshot(node: &str, seconds: u64, faults: &[(usize, Fault)]) -> Snapshot {
    let (mut context, mut overview) = cluster(PAIR);
    node.clone_into(&mut context.own_name);
    for (index, fault) in faults {
        overview.members[*index].plant(*fault);
    }
    Snapshot::new(&context, &overview, Duration::from_secs(seconds), seconds.cast_signed())
}

fn verdict(summary: &Summary) -> (Health, Service, Outcome, String) {
    let successors = summary.failover.successors.join(" ");
    (summary.state, summary.service, summary.failover.outcome, successors)
}

#[track_caller]
fn has_problem(summary: &Summary, words: &str, command: &str) {
    let mut problems = summary.problems.iter();
    let found = problems
        .any(|problem| problem.problem.contains(words) && problem.next.as_deref().unwrap_or("").contains(command));
    assert!(found, "{:#?}", summary.problems);
}

#[test]
fn every_healthy_replica_is_a_successor_even_before_its_score_is_set() {
    let expected = (Health::Fine, Service::Available, Outcome::Lossless, "n2 n3".to_owned());
    assert_eq!(verdict(&with_faults(THREE, &[])), expected);
}

#[test]
fn clients_cannot_reach_a_virtual_ip_that_is_still_starting() {
    let vip = r#"<primitive id="vip" class="ocf" provider="baton" type="floating-ip">
        <instance_attributes><nvpair name="ip" value="192.0.2.100"/></instance_attributes></primitive></resources><constraints>
        <rsc_colocation rsc="vip" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/></constraints>"#;
    for (unavailable, expected) in [(true, Service::NoVirtualIp), (false, Service::Available)] {
        let (mut context, overview) = cluster_with(PAIR, ("</resources><constraints/>", vip));
        context.cluster.as_mut().unwrap().instances.push(Instance {
            resource: "vip".to_owned(),
            unavailable,
            nodes: vec!["n1".to_owned()],
            ..Instance::default()
        });
        assert_eq!(summarize(&context, &overview).service, expected);
        assert_eq!(context.addresses_are_on("n1"), !unavailable);
    }
}

#[test]
fn a_reader_virtual_ip_is_not_expected_on_the_primary() {
    let reader = r#"<primitive id="reads" class="ocf" provider="baton" type="floating-ip">
        <instance_attributes><nvpair name="ip" value="192.0.2.101"/></instance_attributes></primitive></resources><constraints>
        <rsc_location rsc="reads"><rule><expression attribute="readable"/></rule></rsc_location>
        <rsc_colocation rsc="reads" with-rsc="db-clone" with-rsc-role="Promoted" score="-100"/></constraints>"#;
    let (mut context, mut overview) = cluster_with(PAIR, ("</resources><constraints/>", reader));
    has_problem(&summarize(&context, &overview), "192.0.2.101 is not running", "crm_mon");
    context.cluster.as_mut().unwrap().instances.push(Instance {
        resource: "reads".to_owned(),
        nodes: vec!["n2".to_owned()],
        ..Instance::default()
    });
    let summary = summarize(&context, &overview);
    assert_eq!((summary.state, summary.service), (Health::Fine, Service::Available));
    assert!(summary.summary[0].ends_with(" n2 serves reads at 192.0.2.101."));
    overview.members[0].stalled = true;
    let summary = summarize(&context, &overview);
    assert!(summary.summary[0].ends_with("commits are blocked. n2 serves reads at 192.0.2.101."));
}

#[test]
fn blocked_commits_are_critical() {
    let (context, mut overview) = cluster(PAIR);
    overview.members[0].stalled = true;
    for (summary, words, command) in [
        (with_faults(PAIR, &[(0, Fault::GlobalLock)]), "READ LOCK", "PROCESSLIST"),
        (
            with_faults(PAIR, &[(0, Fault::NoSemiSyncClient)]),
            "20 s",
            "REPLICA STATUS",
        ),
        (summarize(&context, &overview), "semi-sync", "REPLICA STATUS"),
    ] {
        assert_eq!(
            (summary.state, summary.service),
            (Health::Critical, Service::CommitsBlocked)
        );
        has_problem(&summary, words, command);
    }
}

#[test]
fn a_refused_admin_login_makes_a_failover_impossible_on_every_node() {
    let refused = [(0, Fault::AdminRefused), (1, Fault::AdminRefused)];
    // A node may be unable to reach its own server with the replication account.
    for own in [&[][..], &[(0, Fault::Silent)], &[(1, Fault::Silent)]] {
        let summary = with_faults(PAIR, &[&refused, own].concat());
        let expected = (Health::Degraded, Service::Available, Outcome::Impossible, String::new());
        assert_eq!(verdict(&summary), expected, "{own:?}");
        has_problem(&summary, "password of root", "config set admin_password_file");
    }
}

#[test]
fn a_server_that_rejects_the_other_nodes_looks_the_same_from_its_own() {
    for index in [0, 1] {
        let (context, mut overview) = cluster(PAIR);
        overview.members[index].access = Access::Denied("error 4151".to_owned());
        let own = summarize(&context, &overview);
        overview.members[index].plant(Fault::Silent);
        let other = summarize(&context, &overview);
        assert_eq!((verdict(&own), &own.summary), (verdict(&other), &other.summary));
        assert_eq!(own.problems, other.problems);
        has_problem(&own, "error 4151", "--user=replica");
    }
}

#[test]
fn a_lock_on_the_replica_is_named_and_does_not_prevent_a_failover() {
    let (context, mut overview) = cluster_with(PAIR, ("50000", "-INFINITY"));
    assert_eq!(summarize(&context, &overview).failover.outcome, Outcome::Impossible);
    overview.members[1].plant(Fault::ApplierBlocked);
    let summary = summarize(&context, &overview);
    let expected = (Health::Degraded, Service::Available, Outcome::Lossless, "n2".to_owned());
    assert_eq!(verdict(&summary), expected);
    has_problem(&summary, "waiting for a lock", "PROCESSLIST");
}

#[test]
fn a_failing_connection_is_a_problem_while_another_replica_acknowledges() {
    let summary = with_faults(THREE, &[(2, Fault::ConnectionFails)]);
    assert_eq!(summary.state, Health::Degraded);
    has_problem(&summary, "error 2026: certificate has expired", "mariadb --host=n1");
}

#[test]
fn a_broken_replica_that_still_counts_makes_the_outcome_unknown() {
    let summary = with_faults(THREE, &[(1, Fault::ApplierFailed)]);
    assert_eq!(
        (summary.state, summary.failover.outcome),
        (Health::Degraded, Outcome::Unknown)
    );
}

#[test]
fn an_agent_that_does_not_track_its_relay_log_makes_the_outcome_unknown() {
    for nodes in [PAIR, THREE] {
        let failover = with_faults(nodes, &[(1, Fault::OldAgent)]).failover;
        assert_eq!(failover.outcome, Outcome::Unknown);
        assert!(failover.reason.unwrap().starts_with("n2 runs an older version"));
    }
}

#[test]
fn what_holds_pacemaker_back_makes_a_failover_impossible() {
    let stopped = "<meta_attributes><nvpair name='target-role' value='Stopped'/></meta_attributes>";
    let ban = "<constraints><rsc_location rsc='db-clone' role='Promoted' node='n2' score='-INFINITY'/></constraints>";
    for (edit, words) in [
        (("<meta_attributes/>", stopped), "fencing"),
        (("<constraints/>", ban), "constraint"),
    ] {
        let (context, overview) = cluster_with(PAIR, edit);
        let failover = summarize(&context, &overview).failover;
        assert_eq!(failover.outcome, Outcome::Impossible);
        assert!(failover.reason.unwrap().contains(words));
    }
}

fn failure(action: FailedAction, fix: Option<Fix>) -> Option<ActionFailure> {
    Some(ActionFailure {
        action,
        reason: format!("{} the end of the error", "long ".repeat(40)),
        code: Code::Other,
        fix,
        attempts: 3,
    })
}

#[test]
fn a_promotion_that_keeps_failing_is_named() {
    let (mut context, mut overview) = cluster(PAIR);
    overview.members[1].failure = failure(FailedAction::Promote, None);
    assert_eq!(
        summarize(&context, &overview).state,
        Health::Fine,
        "n1 has been promoted since"
    );
    context.cluster.as_mut().unwrap().instances[0].promoted = false;
    overview.members.remove(0);
    let summary = summarize(&context, &overview);
    let expected = (Health::Critical, Service::NoPrimary, Outcome::Impossible, String::new());
    assert_eq!(verdict(&summary), expected);
    has_problem(&summary, "the end of the error", "baton doctor");
}

#[test]
fn a_failed_start_is_shown_in_full_with_the_agent_s_advice() {
    let (mut context, mut overview) = cluster(PAIR);
    let status = context.cluster.as_mut().unwrap();
    status.instances.pop();
    status.failures.push(Failure {
        resource: "db".to_owned(),
        operation: "start".to_owned(),
        node: "n2".to_owned(),
        reason: "shortened".to_owned(),
        was_found_stopped: false,
    });
    for (failure, words, command) in [
        (None, "shortened", "baton start"),
        (
            failure(FailedAction::Start, None),
            "the end of the error",
            "baton start",
        ),
        (
            failure(FailedAction::Start, Some(Fix::Rebuild)),
            "the end",
            "baton rebuild n2",
        ),
    ] {
        overview.members[1].failure = failure;
        has_problem(&summarize(&context, &overview), words, command);
    }
}

#[test]
fn a_read_only_primary_is_critical() {
    let summary = with_faults(PAIR, &[(0, Fault::ReadOnly)]);
    assert_eq!(
        (summary.state, summary.service),
        (Health::Critical, Service::PrimaryReadOnly)
    );
}

#[test]
fn a_pending_restart_is_a_notice_and_leaves_the_cluster_healthy() {
    let (context, mut overview) = cluster_with(PAIR, ("", ""));
    for (member, next) in [(1, "baton restart n2"), (0, "baton restart")] {
        overview.members[member].notices.replaced_binary = Some("/usr/sbin/mariadbd".to_owned());
        let summary = summarize(&context, &overview);
        assert_eq!(summary.state, Health::Fine);
        assert_eq!(summary.notices[0].next.as_deref(), Some(next));
    }
}

#[test]
fn a_veto_shapes_the_prediction_and_other_failed_hooks_are_notices() {
    let with = |nodes, score, hook| {
        let (context, mut overview) = cluster_with(nodes, ("50000", score));
        overview.members[1].notices.failed_hooks.push(HookFailure {
            hook,
            path: "/hook".to_owned(),
            reason: "no storage".to_owned(),
            command: "A=b /hook".to_owned(),
            epoch: 1,
            count: 1,
            revision: None,
        });
        summarize(&context, &overview)
    };
    let paused = with(PAIR, "-INFINITY", Hook::PrePromote);
    assert_eq!(paused.failover.outcome, Outcome::Impossible);
    assert!(paused.summary[1].contains("no storage") && paused.notices.is_empty());
    has_problem(&paused, "promotion vetoed: no storage", "A=b /hook");
    let doubtful = with(PAIR, "699", Hook::PrePromote);
    assert_eq!(doubtful.failover.outcome, Outcome::Unknown);
    assert_eq!(doubtful.notices[0].next.as_deref(), Some("baton switchover n2"));
    assert_eq!(with(THREE, "699", Hook::PrePromote).failover.successors, ["n3"]);
    let replica = with(PAIR, "50000", Hook::PostPromote);
    assert_eq!(replica.state, Health::Fine);
    assert!(replica.notices[0].next.as_ref().unwrap().starts_with("grep"));
}

#[test]
fn a_primary_that_pacemaker_does_not_list_for_a_moment_is_still_the_primary() {
    let scored = ("uname=\"n2\"", "uname=\"n1\"");
    let reload: fn(&mut Status) = |status| status.instances[0].promoted = false;
    let clean_up: fn(&mut Status) = |status| drop(status.instances.remove(0));
    for unlist in [reload, clean_up] {
        for (edit, state) in [(scored, Health::Fine), (("", ""), Health::Critical)] {
            let (mut context, mut overview) = cluster_with(PAIR, edit);
            unlist(context.cluster.as_mut().unwrap());
            assert_eq!(summarize(&context, &overview).state, state, "{edit:?}");
            overview.members[0].plant(Fault::ReadOnly);
            assert_eq!(summarize(&context, &overview).service, Service::NoPrimary);
        }
    }
}

#[test]
fn problems_have_a_kind() {
    let (mut context, mut overview) = cluster(THREE);
    overview.members[1].plant(Fault::ApplierBlocked);
    overview.members[2].plant(Fault::ConnectionFails);
    context.cluster.as_mut().unwrap().failures.push(Failure {
        resource: "fence".to_owned(),
        operation: "monitor".to_owned(),
        node: "n2".to_owned(),
        reason: "no route".to_owned(),
        was_found_stopped: false,
    });
    let summary = summarize(&context, &overview);
    let kinds: Vec<_> = summary.problems.iter().map(|problem| problem.kind).collect();
    assert_eq!(
        kinds,
        [
            ProblemKind::ReplicaLag,
            ProblemKind::ReplicaBroken,
            ProblemKind::FenceDevice
        ]
    );
    assert!(summary.nodes[1].replicating && !summary.nodes[2].replicating);
}
