//! The fencing levels, and the connectivity check that is the first of them.

use super::finding::Finding;
use crate::cluster::configuration::Configuration;
use crate::cluster::fencing;
use crate::sys::ping;

const EDIT_LEVELS: &str = "crm configure edit type:fencing_topology";

/// Once a node has levels, Pacemaker uses no other device for it. `devices` are those that can fence the node.
pub(super) fn unusable(cib: &Configuration, node: &str, devices: &[String]) -> Option<Finding> {
    let mut levels = fencing::levels(cib);
    levels.retain(|level| level.target == node);
    let is_usable = |level: &fencing::Level| level.devices.iter().all(|device| devices.contains(device));
    if levels.is_empty() || devices.is_empty() || levels.iter().any(is_usable) {
        return None;
    }
    let text = format!(
        "{node} cannot be fenced: none of its fencing levels has a device that can fence it. Add a level with {}:",
        devices.join(" or ")
    );
    Some(Finding::critical(text).next(EDIT_LEVELS))
}

/// Setup does not add it to levels that an administrator wrote.
pub(super) fn unused_check(cib: &Configuration) -> Option<Finding> {
    let (id, _) = fencing::connectivity_check(cib)?;
    if fencing::levels(cib).iter().any(|level| level.devices.contains(&id)) {
        return None;
    }
    let text = format!("{id} has no effect, because it is in no fencing level. Make it level 1 of both nodes:");
    Some(Finding::degraded(text).next(EDIT_LEVELS))
}

pub(super) fn silent_reference(cib: &Configuration) -> Option<Finding> {
    let (id, address) = fencing::connectivity_check(cib)?;
    let ip = address.filter(|ip| ping::answers(*ip).is_ok_and(|answers| !answers))?;
    let text = format!(
        "{ip}, the address of the connectivity check, does not answer ping: this node would be slow to fence its peer. \
         If the address has changed:"
    );
    Some(Finding::degraded(text).next(format!(
        "crm_resource --resource {id} --set-parameter ip --parameter-value ADDRESS"
    )))
}
