//! baton's own running work, as status shows it.

use super::model::NodeWork;
use crate::mysql::admin::overview::Overview;
use crate::sys::clock;

/// None if it is unknown.
pub(super) fn status(overview: &Overview) -> Option<Vec<NodeWork>> {
    if overview.unheard.is_some() {
        return None;
    }
    let mut all = Vec::new();
    for member in &overview.members {
        for work in &member.work {
            all.push(NodeWork {
                node: member.node.clone(),
                kind: work.kind,
                since: clock::stamp_of(work.since),
            });
        }
    }
    Some(all)
}

pub(super) fn describe(work: &NodeWork) -> String {
    format!(
        "Running on {} since {}: {}.",
        work.node,
        clock::local(&work.since),
        work.kind
    )
}
