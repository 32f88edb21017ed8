//! Clears this node's failed actions once they are over, which also makes Pacemaker retry a failed start.
//!
//! Pacemaker's own `failure-timeout` would do neither with growing pauses, nor wait for a failover to end.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Pauses, report};
use crate::cluster::Cluster;
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::fence_device::FenceDevice;
use crate::health::healing::{has_recovered, may_clear};
use crate::mysql::dual_primary::incidents;
use crate::mysql::history;
use crate::mysql::repairs::Action;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

/// A failure is left alone for this long, while Pacemaker recovers from it.
const RECOVERY: Duration = Duration::from_secs(6);
const IDLE: Duration = Duration::from_secs(10);
/// An entry in the history that is this much older than a failure has another cause.
const RELATED_SECONDS: i64 = 60;

/// By resource ID.
#[derive(Default)]
pub(super) struct Failures(BTreeMap<String, Case>);

struct Case {
    /// The agent's reason is left out: it may quote a password or a row.
    operation: String,
    first_seen: i64,
    cleanups: u32,
    pauses: Pauses,
}

impl Failures {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn step(&mut self, context: &ClusterContext) -> Result<()> {
        let node = &context.own_name;
        let mut failed = Vec::new();
        for failure in context.status()?.failures.iter().filter(|it| it.node == *node) {
            let id = &failure.resource;
            let case = self.0.entry(id.clone()).or_insert_with(|| Case {
                operation: failure.operation.clone(),
                first_seen: context.observed_at,
                cleanups: 0,
                pauses: Pauses::first_after(RECOVERY),
            });
            if failure.operation == "start" {
                case.operation.clone_from(&failure.operation);
            }
            failed.push(id.clone());
            if case.pauses.is_over() && may_clear(context, id) {
                case.pauses.begin_next();
                if would_hide_failure(context, id) {
                    eprintln!("the failure of {id} stays until that fence device has worked on {node}");
                    continue;
                }
                // A cleanup that times out may still take effect.
                case.cleanups += 1;
                clear(context, id)?;
            }
        }
        let mut over: Vec<String> = self.0.keys().cloned().collect();
        over.retain(|id| !failed.contains(id) && has_recovered(context, id));
        for (id, case) in over.iter().filter_map(|id| self.0.remove_entry(id)) {
            if case.cleanups > 0 && !is_in_history(context, &id, &case) {
                report(context, Action::FailureCleared, case.describe(&id))?;
            }
        }
        Ok(())
    }
}

/// A cleanup retries nothing here if a fence device has moved to another node. The device must first work on this one.
fn would_hide_failure(context: &ClusterContext, id: &str) -> bool {
    let resources = context.configuration.resources();
    let Some(resource) = resources.iter().find(|it| it.id == id && it.is_fence_device()) else {
        return false;
    };
    let device = FenceDevice::of(resource);
    if device.is_callable() {
        return device.monitor().is_err();
    }
    has_recovered(context, id) && !context.runs_on(id, &context.own_name)
}

fn clear(context: &ClusterContext, id: &str) -> Result<()> {
    let (resource, node) = (&context.resource.id, &context.own_name);
    // A pair's history is a copy of Pacemaker's failures.
    if context.topology() == Topology::DualPrimary && context.primary().is_some() {
        let tools = context.tools.with(Deadline::after(2 * IDLE));
        incidents::store(&Cluster::outside_action(tools, resource, node), resource)?;
    }
    context.await_idle(IDLE);
    context.change("crm_resource", &["--cleanup", "--resource", id, "--node", node])
}

impl Case {
    fn describe(&self, id: &str) -> String {
        match (self.operation.as_str(), self.cleanups) {
            ("start", 1) => format!("{id} had failed to start, and runs again after one retry"),
            ("start", retries) => format!("{id} had failed to start, and runs again after {retries} retries"),
            (operation, _) => format!("{id} had failed ({operation}) and runs again: its failure was cleared"),
        }
    }
}

/// The crash of a primary has an entry of its own, and needs no second alert.
fn is_in_history(context: &ClusterContext, id: &str, case: &Case) -> bool {
    if id != context.resource.id || case.operation == "start" {
        return false;
    }
    let is_recent = |at: &str| clock::unix_seconds_of(at) > Some(case.first_seen - RELATED_SECONDS);
    let (cib, node) = (&context.configuration, &context.own_name);
    let is_related =
        |it: &history::Promotion| is_recent(&it.at) && (it.from.as_ref() == Some(node) || case.operation == "promote");
    history::read(cib, id).iter().any(is_related)
        || incidents::stored(cib, id)
            .iter()
            .any(|it| is_recent(&it.at) && it.node == *node)
}
