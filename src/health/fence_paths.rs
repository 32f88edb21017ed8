//! Which nodes cannot use the fence devices of their peers. Each node's `baton maintain` checks and publishes that.

use super::problems::Problem;
use crate::cluster::configuration::{Configuration, Resource};
use crate::code::Code;
use crate::context::ClusterContext;
use crate::fence_device::FenceDevice;

/// The node attribute with the IDs of the devices that fail on a node, separated by spaces.
pub(crate) fn attribute(context: &ClusterContext) -> String {
    format!("baton-{}-failing-fence-devices", context.resource.id)
}

pub(crate) fn failing_on<'a>(context: &'a ClusterContext, node: &str) -> Vec<&'a str> {
    let ids = context.configuration.transient(node, &attribute(context));
    ids.unwrap_or_default().split_whitespace().collect()
}

/// The enabled devices that may be able to fence `target`.
pub(crate) fn devices_for(cib: &Configuration, target: &str) -> Vec<Resource> {
    let mut devices = cib.resources();
    devices.retain(|resource| {
        let device = FenceDevice::of(resource);
        let role = resource.meta.get("target-role");
        let is_disabled = role.is_some_and(|role| role.eq_ignore_ascii_case("stopped"));
        resource.is_fence_device() && !is_disabled && (device.fences(target) || !device.names_nodes())
    });
    devices
}

/// Whether each device of `target` fails on every other node that is up.
pub(super) fn all_fail_for(context: &ClusterContext, target: &str) -> bool {
    let Ok(status) = context.status() else { return false };
    let devices = devices_for(&context.configuration, target);
    let mut paths_fail = Vec::new();
    for node in status
        .nodes
        .iter()
        .filter(|it| it.is_ready() && !it.remote && it.name != target)
    {
        let failing = failing_on(context, &node.name);
        paths_fail.extend(devices.iter().map(|device| failing.contains(&device.id.as_str())));
    }
    !paths_fail.is_empty() && !paths_fail.contains(&false)
}

pub(super) fn problems(context: &ClusterContext) -> Vec<Problem> {
    let mut found = Vec::new();
    for node in context.configuration.nodes() {
        for device in failing_on(context, &node) {
            let text = format!(
                "fence device {device} does not work from this node, which needs it to fence a peer. It is checked again every \
                 minute. For the cause, run on {node}:"
            );
            let next = "journalctl --unit baton-maintenance --lines 20".to_owned();
            found.push(Problem::on(&node, text, Some(next)).coded(Code::FenceDeviceFailed));
        }
    }
    found
}
