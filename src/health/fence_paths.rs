//! Which nodes cannot use the fence devices of their peers. Each node's `baton maintain` checks and publishes that.

use super::model::Problem;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::fence_device::{FenceDevice, devices_for, suffice};
use crate::keys;

/// The node attribute with the IDs of the devices that fail on a node, separated by spaces.
pub(crate) fn attribute(context: &ClusterContext) -> String {
    keys::FAILING_FENCE_DEVICES.name(&context.resource.id)
}

pub(crate) fn failing_on<'a>(context: &'a ClusterContext, node: &str) -> Vec<&'a str> {
    let ids = context.configuration.transient(node, &attribute(context));
    ids.unwrap_or_default().split_whitespace().collect()
}

/// Whether a failing device leaves the other nodes without a way to power `target` off.
pub(super) fn all_fail_for(context: &ClusterContext, target: &str) -> bool {
    let Ok(status) = context.status() else {
        return false;
    };
    let cib = &context.configuration;
    let mut working = Vec::new();
    let mut has_failure = false;
    for device in devices_for(cib, target) {
        let can_power_off = !FenceDevice::of(&device).is_manual() && device.agent != "stonith:fence_kdump";
        for node in cib.nodes_for(&device.id) {
            if node == target
                || !status
                    .node(&node)
                    .is_some_and(|member| member.is_ready() && !member.remote)
            {
                continue;
            }
            if failing_on(context, &node).contains(&device.id.as_str()) {
                has_failure = true;
            } else if can_power_off {
                working.push(device.id.clone());
            }
        }
    }
    has_failure && !suffice(cib, target, &working)
}

pub(super) fn problems(context: &ClusterContext) -> Vec<Problem> {
    let mut found = Vec::new();
    for node in context.configuration.nodes() {
        for device in failing_on(context, &node) {
            let text = format!(
                "fence device {device} does not work from this node, which needs it to fence a peer. It is checked again at its \
                 monitor interval. For the cause, run on {node}:"
            );
            let next = "journalctl --unit baton-maintenance --lines 20".to_owned();
            found.push(Problem::on(&node, text, Some(next)).coded(Code::FenceDeviceFailed));
        }
    }
    found
}
