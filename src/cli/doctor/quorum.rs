//! Who may go on when nodes are lost: the votes, and the options that count then.
//!
//! docs/operations.md says why each of them is as it is here.

use super::Seen;
use super::finding::Finding;
use super::resource::set_meta;
use crate::cluster::votes::Votes;
use crate::context::ClusterContext;

pub(super) fn check(seen: &Seen<'_>) -> Vec<Finding> {
    let context = seen.context;
    let is_pair = context.votes.is_some_and(|votes| votes.two_node);
    let split = if is_pair { split(context) } else { Vec::new() };
    let votes = context.votes.and_then(arithmetic);
    votes.into_iter().chain(split).chain(without_quorum(context)).collect()
}

fn arithmetic(votes: Votes) -> Option<Finding> {
    let expected = votes.expected;
    match (expected, votes.two_node) {
        (2, false) => {
            let text = "both votes are needed: if one node is lost, the other one stops, too. Put `two_node: 1` into the \
                        section quorum of /etc/corosync/corosync.conf on both nodes, then:";
            Some(Finding::critical(text).next("corosync-cfgtool -R"))
        }
        (2, true) if !votes.wait_for_all => {
            let text = "a node that boots alone does not wait for the other one, which may have newer data, but has it fenced. \
                        Take `wait_for_all: 0` out of /etc/corosync/corosync.conf on both nodes, then:";
            Some(Finding::critical(text).next("corosync-cfgtool -R"))
        }
        (4.., _) if expected.is_multiple_of(2) => Some(Finding::degraded(format!(
            "{expected} votes survive no more losses than {}, and a network that splits them into halves stops both: add a \
             machine that only votes, or take one away",
            expected - 1
        ))),
        _ => None,
    }
}

/// What decides when two nodes do not reach each other.
fn split(context: &ClusterContext) -> Vec<Finding> {
    let is_set = |value: Option<&str>| value.is_some_and(|value| value.contains(|c| matches!(c, '1'..='9')));
    let mut found = Vec::new();
    if !is_set(context.configuration.option("priority-fencing-delay")) {
        let text = "when the link between the nodes fails, each has the other one fenced, and the primary may lose: \
                    priority-fencing-delay lets it win";
        let fix = ["crm_attribute", "--name", "priority-fencing-delay", "--update", "3s"];
        found.push(Finding::degraded(text).fix(&fix));
    }
    let priority = context.resource.meta.get("priority").map(String::as_str);
    if !is_set(priority.or(context.configuration.default_of("rsc_defaults", "priority"))) {
        let text = "the database has no priority, so priority-fencing-delay does not know the primary's node";
        found.push(Finding::degraded(text).fix(&set_meta(context, "priority", "1")));
    }
    found
}

fn without_quorum(context: &ClusterContext) -> Option<Finding> {
    let text = "no-quorum-policy=ignore: a part of the cluster that lost the others goes on, and has them fenced";
    let is_ignored = context.configuration.option("no-quorum-policy") == Some("ignore");
    is_ignored.then(|| Finding::critical(text).next("crm_attribute --name no-quorum-policy --update stop"))
}
