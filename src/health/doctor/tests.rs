//! A healthy configuration, and mistakes planted in it, each of which must be found.

use std::time::Duration;

use super::fencing::{Attempt, Fencing};
use super::finding::Finding;
use super::{Observation, address, fencing, fencing_levels, quorum, resource};
use crate::cluster::Tools;
use crate::cluster::configuration::Configuration;
use crate::cluster::shell::Shell;
use crate::cluster::status::{Instance, Status};
use crate::cluster::votes::Votes;
use crate::context::ClusterContext;
use crate::platform::distribution::Distribution;
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;

/// What crmsh makes of crm-examples/three-nodes.crm.
const HEALTHY: &str = r#"<cib><configuration><crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair name="no-quorum-policy" value="stop"/>
</cluster_property_set></crm_config>
<nodes><node uname="n1"/><node uname="n2"/><node uname="n3"/></nodes>
<resources>
<primitive id="fence" class="stonith" type="fence_baton"/>
<clone id="db-clone"><meta_attributes><nvpair name="promotable" value="true"/><nvpair name="promoted-max" value="1"/>
<nvpair name="clone-max" value="3"/>
<nvpair name="notify" value="true"/>
</meta_attributes><primitive id="db" class="ocf" provider="baton" type="mysql">
<instance_attributes><nvpair name="self_heal" value="true"/><nvpair name="max_ack_latency" value="75ms"/>
<nvpair name="max_probe_latency" value="50ms"/></instance_attributes><operations>
<op name="start" timeout="300s" interval="0s" id="db-start-0s"/>
<op name="stop" timeout="120s" interval="0s" id="db-stop-0s"/>
<op name="promote" timeout="180s" interval="0s" on-fail="demote" id="db-promote-0s"/>
<op name="demote" timeout="30s" interval="0s" id="db-demote-0s"/>
<op name="notify" timeout="30s" interval="0s" id="db-notify-0s"/>
<op name="monitor" interval="1s" role="Promoted" timeout="10s" on-fail="demote" id="db-monitor-1s"/>
<op name="monitor" interval="2s" role="Unpromoted" timeout="10s" id="db-monitor-2s"/>
</operations></primitive></clone>
<primitive id="db-ip" class="ocf" provider="baton" type="floating-ip"><instance_attributes><nvpair name="ip" value="10.0.0.100"/>
</instance_attributes></primitive></resources>
<constraints>
<rsc_colocation id="with-primary" rsc="db-ip" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_order id="after" kind="Optional" first="db-clone" first-action="promote" then="db-ip" then-action="start"/>
</constraints><rsc_defaults/></configuration></cib>"#;

const THREE: Votes = Votes {
    own_id: 1,
    quorate: true,
    expected: 3,
    here: 3,
    needed: 2,
    two_node: false,
    wait_for_all: false,
};

fn context(cib: &str, votes: Votes) -> ClusterContext {
    let configuration = Configuration::parse(cib, "").unwrap();
    let resource = configuration
        .resources()
        .into_iter()
        .find(|resource| resource.id == "db");
    let runs = |id: &str, promoted| Instance {
        resource: id.to_owned(),
        promoted,
        nodes: vec!["n1".to_owned()],
        ..Instance::default()
    };
    ClusterContext {
        tools: Tools::new("", Deadline::after(Duration::ZERO)),
        own_name: "n1".to_owned(),
        cluster: Ok(Status {
            quorum: true,
            instances: vec![runs("fence", false), runs("db", true)],
            ..Status::default()
        }),
        pacemaker_runs: true,
        is_too_old: false,
        votes: Some(votes),
        resource: resource.unwrap(),
        query_timeout: Duration::ZERO,
        attribute_timeout: Duration::ZERO,
        observed_at: 0,
        recorder: Recorder::unread(),
        configuration,
    }
}

fn proven() -> Fencing {
    let nodes = ["n1", "n2", "n3"].map(|node| (node.to_owned(), vec!["fence".to_owned()]));
    Fencing {
        devices: nodes.to_vec(),
        attempts: vec![attempt("n2", true, "2026-08-03 14:02:11")],
    }
}

fn attempt(target: &str, successful: bool, at: &str) -> Attempt {
    Attempt {
        target: target.to_owned(),
        successful,
        at: at.to_owned(),
    }
}

fn examine(cib: &str, votes: Votes, fencing: Fencing) -> Vec<Finding> {
    let context = context(cib, votes);
    let observation = Observation {
        shell: Shell::Crmsh,
        distribution: Distribution::Debian,
        context: &context,
        overview: None,
        fencing: Some(fencing),
    };
    let checks = [quorum::check, fencing::check, resource::check, address::check];
    checks.iter().flat_map(|check| check(&observation)).collect()
}

#[track_caller]
fn finds(found: &[Finding], words: &str, next: &str) {
    let [finding] = found else {
        panic!("{words}: {found:#?}")
    };
    let trouble = &finding.trouble;
    assert!(trouble.problem.contains(words), "{words}: {trouble:?}");
    assert!(
        trouble.next.as_ref().is_some_and(|command| command.contains(next)),
        "{next}: {trouble:?}"
    );
}

#[test]
fn the_example_has_no_mistake() {
    assert_eq!(examine(HEALTHY, THREE, proven()), []);
}

#[test]
fn a_missing_fallback_device_and_a_missing_connectivity_check_get_advice() {
    let advice = |cib: &str, two_node, fencing| {
        let observation = Observation {
            shell: Shell::Crmsh,
            distribution: Distribution::Debian,
            context: &context(cib, Votes { two_node, ..THREE }),
            overview: None,
            fencing: Some(fencing),
        };
        fencing_levels::advice(&observation)
            .into_iter()
            .map(|finding| finding.problem)
            .collect::<Vec<_>>()
            .join("\n")
    };
    let mut with_pdu = proven();
    with_pdu.devices[0].1.push("pdu".to_owned());
    let three = advice(HEALTHY, false, with_pdu);
    assert!(three.contains("one fence device for n2, n3.") && !three.contains("connectivity"));
    assert!(advice(HEALTHY, true, proven()).contains("--connectivity-check gateway"));
    let device = |id: &str, backend: &str| {
        format!(
            r#"<primitive id="{id}" class="stonith" type="fence_baton"><instance_attributes>
            <nvpair name="backend" value="{backend}"/></instance_attributes></primitive>"#
        )
    };
    let checked = HEALTHY.replace(
        "<resources>",
        &format!("<resources>{}", device("check", "connectivity")),
    );
    assert!(!advice(&checked, true, proven()).contains("connectivity"));
    for backend in ["manual", "aws"] {
        let plain = r#"<primitive id="fence" class="stonith" type="fence_baton"/>"#;
        assert_eq!(
            advice(&HEALTHY.replace(plain, &device("fence", backend)), true, proven()),
            ""
        );
    }
}

/// What is right in the example, what stands there in its place, and what the finding and its fix contain.
const PLANTS: [(&str, &str, &str, &str); 14] = [
    (
        "value=\"stop\"",
        "value=\"ignore\"",
        "no-quorum-policy=ignore",
        "--update stop",
    ),
    (
        "</cluster_property_set>",
        r#"<nvpair name="stonith-enabled" value="No"/></cluster_property_set>"#,
        "fencing is disabled",
        "--name stonith-enabled --delete",
    ),
    (
        r#"<nvpair name="notify" value="true"/>"#,
        "",
        "notifications disabled",
        "notify --parameter-value true",
    ),
    (
        r#"name="promoted-max" value="1""#,
        r#"name="promoted-max" value="2""#,
        "more than one primary",
        "promoted-max",
    ),
    (
        r#"name="clone-max" value="3""#,
        r#"name="clone-max" value="2""#,
        "clone-max is 2, but 3",
        "--parameter-value 3",
    ),
    (
        "300s",
        "60s",
        "start of db has a timeout of 60 s, but at least 300s",
        r#"<op id="db-start-0s" timeout="300s"/>"#,
    ),
    (
        r#"<op name="stop" timeout="120s" interval="0s" id="db-stop-0s"/>"#,
        "",
        "stop of db has a timeout of 20 s",
        r#"<op id="db-stop-0s" interval="0s" name="stop" timeout="120s"/>"#,
    ),
    (
        r#"interval="0s" on-fail="demote""#,
        r#"interval="0s""#,
        "promote of db lacks on-fail=demote",
        r#"<op id="db-promote-0s" on-fail="demote"/>"#,
    ),
    (
        r#"<op name="monitor" interval="1s" role="Promoted" timeout="10s" on-fail="demote" id="db-monitor-1s"/>"#,
        "",
        "no monitor operation for role Promoted",
        r#"role="Promoted""#,
    ),
    (
        r#"interval="2s""#,
        r#"interval="1000ms""#,
        "same interval",
        r#"<op id="db-monitor-2s" interval="2s"/>"#,
    ),
    (
        "<rsc_defaults/>",
        r#"<rsc_defaults><meta_attributes><nvpair name="migration-threshold" value="1"/></meta_attributes></rsc_defaults>"#,
        "migration-threshold=1",
        "--type rsc_defaults",
    ),
    (
        "rsc_colocation",
        "ignored",
        "10.0.0.100 (db-ip) is not colocated",
        "<rsc_colocation",
    ),
    ("rsc_order", "ignored", "before the primary is writable", "<rsc_order"),
    (
        r#" kind="Optional""#,
        "",
        "removed and added again",
        r#"<rsc_order id="after" kind="Optional"/>"#,
    ),
];

#[test]
fn every_mistake_in_the_configuration_is_found_alone_and_has_its_fix() {
    for (right, wrong, words, next) in PLANTS {
        assert!(HEALTHY.contains(right), "{right}");
        finds(
            &examine(&HEALTHY.replacen(right, wrong, 1), THREE, proven()),
            words,
            next,
        );
    }
}

#[test]
fn two_primaries_need_a_pacemaker_that_does_not_throttle() {
    let is_told = |cib: &str| format!("{:?}", examine(cib, THREE, proven())).contains("--name load-threshold --update");
    let pair = HEALTHY.replace(r#"type="mysql""#, r#"type="dual-primary""#);
    assert!(is_told(&pair));
    let option = r#"<nvpair name="load-threshold" value="500%"/></cluster_property_set>"#;
    assert!(!is_told(&pair.replace("</cluster_property_set>", option)));
}

#[test]
fn an_address_for_readers_follows_a_rule() {
    let rule = r#"<rsc_location id="a" rsc="db-ip"><rule/></rsc_location><ignored"#;
    assert_eq!(
        examine(&HEALTHY.replacen("<rsc_colocation", rule, 1), THREE, proven()),
        []
    );
}

#[test]
fn an_order_after_something_else_than_the_database_is_left_alone() {
    let proxy = r#"<rsc_order id="after-proxy" first="proxy-clone" then="db-ip"/><rsc_colocation"#;
    assert_eq!(
        examine(&HEALTHY.replacen("<rsc_colocation", proxy, 1), THREE, proven()),
        []
    );
}

#[test]
fn fencing_must_reach_every_node_and_have_worked() {
    let mut unable = proven();
    unable.devices[2].1.clear();
    finds(&examine(HEALTHY, THREE, unable), "can fence n3", "--list n3");

    let never = || Fencing {
        attempts: Vec::new(),
        ..proven()
    };
    let remembered = r#"<nvpair name="baton-fencing-tested-fence" value="true"/></cluster_property_set>"#;
    let restarted = HEALTHY.replace("</cluster_property_set>", remembered);
    assert_eq!(examine(&restarted, THREE, never()), []);
    // Not the primary.
    finds(&examine(HEALTHY, THREE, never()), "is untested", "--reboot n2");

    let mut failed = proven();
    failed.attempts.push(attempt("n2", false, "2026-08-03 14:05:00"));
    finds(
        &examine(HEALTHY, THREE, failed),
        "last attempt to fence n2 failed",
        "--history n2",
    );
    let mut repeated = proven();
    repeated.attempts.push(attempt("n2", false, "2026-08-03 14:00:00"));
    assert_eq!(examine(HEALTHY, THREE, repeated), []);

    let timeout = r#"<nvpair name="stonith-watchdog-timeout" value="40s"/></cluster_property_set>"#;
    let with_watchdogs = HEALTHY.replace("</cluster_property_set>", timeout);
    let mut partly = never();
    partly.devices[2].1.clear();
    finds(&examine(&with_watchdogs, THREE, partly), "is untested", "--reboot n2");

    let none = HEALTHY.replace(r#"class="stonith" type="fence_baton""#, r#"class="ocf" type="Dummy""#);
    let found = examine(&none, THREE, proven());
    assert!(found[0].trouble.problem.contains("no fencing device"), "{found:?}");
}

#[test]
fn two_nodes_need_settings_of_their_own() {
    let pair = Votes {
        own_id: 1,
        quorate: true,
        expected: 2,
        here: 2,
        needed: 1,
        two_node: true,
        wait_for_all: true,
    };
    let cib = HEALTHY
        .replace(r#"<node uname="n3"/>"#, "")
        .replace(r#"name="clone-max" value="3""#, r#"name="clone-max" value="2""#);
    let delay = r#"<nvpair name="priority-fencing-delay" value="3s"/></cluster_property_set>"#;
    let delayed = cib.replace("</cluster_property_set>", delay);
    let priority = r#"<nvpair name="priority" value="1"/><nvpair name="notify""#;
    let right = delayed.replace(r#"<nvpair name="notify""#, priority);
    assert_eq!(examine(&right, pair, proven()), []);
    finds(
        &examine(&delayed, pair, proven()),
        "no priority",
        "priority --parameter-value 1",
    );
    let undelayed = cib.replace(r#"<nvpair name="notify""#, priority);
    finds(
        &examine(&undelayed, pair, proven()),
        "the primary may lose",
        "priority-fencing-delay",
    );

    let forgotten = Votes {
        two_node: false,
        needed: 2,
        ..pair
    };
    finds(
        &examine(&right, forgotten, proven()),
        "quorum needs both votes",
        "corosync-cfgtool",
    );
    let hasty = Votes {
        wait_for_all: false,
        ..pair
    };
    finds(
        &examine(&right, hasty, proven()),
        "boots alone fences the other node",
        "corosync-cfgtool",
    );
}

#[test]
fn an_even_number_of_votes_is_no_better_than_one_less() {
    let votes = |expected: u32| Votes {
        own_id: 1,
        expected,
        here: expected,
        needed: expected / 2 + 1,
        ..THREE
    };
    assert_eq!(examine(HEALTHY, votes(5), proven()), []);
    let found = examine(HEALTHY, votes(4), proven());
    assert!(
        found[0].trouble.problem.contains("no more failures than 3"),
        "{found:?}"
    );
}
