//! Lets one of two nodes continue without a peer that is powered off, where Pacemaker would wait for an administrator.
//!
//! Pacemaker still fences that peer, and the agent still proves its promotion.

use std::time::Duration;

use crate::cluster::status::Status;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::fence_device::{Power, power_of};
use crate::mysql::admin::lone_boot::{LoneBoot, powered_on_peer};
use crate::operations::loss::cancel_wait_for_all;
use crate::output;
use crate::sys::deadline::Deadline;

const FENCING_TIMEOUT: Duration = Duration::from_secs(120);
/// For all of the peer's fence devices together.
const POWER_QUERY_TIMEOUT: Duration = Duration::from_secs(300);

/// Why Pacemaker does not fence the absent peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Blocker {
    /// This node has booted alone, and has no quorum.
    WaitForAll,
    /// This node is the primary, and its commits wait until the peer is known to be off.
    MaintenanceMode,
}

pub(crate) fn step(context: &mut ClusterContext) -> Result<()> {
    let Some((peer, blocker)) = observe(context) else {
        return Ok(());
    };
    if blocker == Blocker::WaitForAll && context.overview()?.lone_boot != LoneBoot::Proven {
        return Ok(());
    }
    require_off(context, &peer)?;
    // The peer may have joined during the query of a slow fence device.
    context.refresh()?;
    if observe(context).is_none() {
        return Ok(());
    }
    match blocker {
        Blocker::WaitForAll => {
            output::say(&format!(
                "this node was serving alone, and {peer} is still off: continuing without it"
            ));
            cancel_wait_for_all(context)
        }
        Blocker::MaintenanceMode => {
            output::say(&format!(
                "{peer} has lost power in maintenance mode: fencing it, so that commits can continue"
            ));
            context.tools.admin(FENCING_TIMEOUT).power_off(&peer)
        }
    }
}

fn observe(context: &ClusterContext) -> Option<(String, Blocker)> {
    context.votes.filter(|votes| votes.two_node)?;
    decide(context.status().ok()?, &context.resource.id, &context.own_name)
}

fn decide(status: &Status, resource: &str, own_name: &str) -> Option<(String, Blocker)> {
    let peer = status.nodes.iter().find(|node| !node.remote && node.name != own_name)?;
    if peer.online || !status.has_coordinator {
        return None;
    }
    let is_primary = status
        .instance_on(resource, own_name)
        .is_some_and(|instance| instance.promoted);
    let blocker = match (status.quorum, status.maintenance) {
        (false, false) => Blocker::WaitForAll,
        (true, true) if is_primary && peer.unclean => Blocker::MaintenanceMode,
        _ => return None,
    };
    Some((peer.name.clone(), blocker))
}

/// Fails unless the fence devices report the peer as off.
fn require_off(context: &ClusterContext, peer: &str) -> Result<()> {
    let cause = match power_of(&context.configuration, peer, Deadline::after(POWER_QUERY_TIMEOUT)) {
        Power::Off => return Ok(()),
        Power::On(device) => format!("{device} reports it as powered on. {}", powered_on_peer(peer)),
        Power::Unknown(why) => format!("{why}. If you have verified that it is off: baton confirm-off {peer}"),
    };
    Err(Error::State(format!("waiting until {peer} joins or is off: {cause}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::status::{Instance, Node};

    #[test]
    fn only_a_lone_boot_and_a_primary_in_maintenance_mode_need_help() {
        for (state, expected) in [
            ("elected lost", Some(Blocker::WaitForAll)),
            ("lost", None),
            ("elected online", None),
            ("elected lost maintenance", None),
            ("elected quorum primary lost", None),
            (
                "elected quorum primary lost maintenance",
                Some(Blocker::MaintenanceMode),
            ),
            ("elected quorum primary maintenance", None),
            ("elected quorum lost maintenance", None),
        ] {
            let status = Status {
                has_coordinator: state.contains("elected"),
                quorum: state.contains("quorum"),
                maintenance: state.contains("maintenance"),
                nodes: vec![Node {
                    name: "n2".to_owned(),
                    online: state.contains("online"),
                    unclean: state.contains("lost"),
                    ..Node::default()
                }],
                instances: vec![Instance {
                    resource: "db".to_owned(),
                    promoted: state.contains("primary"),
                    nodes: vec!["n1".to_owned()],
                    ..Instance::default()
                }],
                ..Status::default()
            };
            assert_eq!(
                decide(&status, "db", "n1").map(|decision| decision.1),
                expected,
                "{state}"
            );
        }
    }
}
