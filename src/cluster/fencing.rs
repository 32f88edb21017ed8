//! The fence devices and fencing levels in the CIB.

use std::net::IpAddr;
use std::time::Duration;

use super::configuration::{Configuration, Resource};
use crate::ocf::params::parse_time;

pub(crate) const FENCING_DELAY: &str = "priority-fencing-delay";
/// The backend of `fence_baton` that only delays an isolated node.
pub(crate) const CONNECTIVITY_BACKEND: &str = "connectivity";
/// The resource through which a fencing level names the watchdogs.
pub(crate) const WATCHDOG_AGENT: &str = "stonith:fence_watchdog";

/// One attempt to fence a node. Pacemaker tries them by their index, until one succeeds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Level {
    pub(crate) id: String,
    /// Empty if a pattern or an attribute selects the nodes.
    pub(crate) target: String,
    pub(crate) index: usize,
    pub(crate) devices: Vec<String>,
}

impl Resource {
    /// Whether it stands for a way to power a node off. An administrator counts, the connectivity check does not.
    pub(crate) fn is_fence_device(&self) -> bool {
        self.agent.starts_with("stonith:") && !self.is_connectivity_check()
    }

    fn is_connectivity_check(&self) -> bool {
        let backend = self.parameters.get("backend");
        self.agent == "stonith:fence_baton" && backend.is_some_and(|name| name == CONNECTIVITY_BACKEND)
    }
}

/// The ID of the connectivity check, and the address that it pings.
pub(crate) fn connectivity_check(cib: &Configuration) -> Option<(String, Option<IpAddr>)> {
    let check = cib.resources().into_iter().find(Resource::is_connectivity_check)?;
    let address = check.parameters.get("ip").and_then(|ip| ip.parse().ok());
    Some((check.id, address))
}

pub(crate) fn priority_delay(cib: &Configuration) -> Option<Duration> {
    parse_time(cib.option(FENCING_DELAY)?)
}

/// How long Pacemaker waits for a node to reset itself. The first name is that since Pacemaker 3.0.3.
pub(crate) fn watchdog_timeout(cib: &Configuration) -> Option<Duration> {
    let timeout = cib.option("fencing-watchdog-timeout");
    parse_time(timeout.or(cib.option("stonith-watchdog-timeout"))?).filter(|timeout| !timeout.is_zero())
}

pub(crate) fn levels(cib: &Configuration) -> Vec<Level> {
    let Some(topology) = cib.section("fencing-topology") else {
        return Vec::new();
    };
    let mut levels = Vec::new();
    for level in &topology.children {
        levels.push(Level {
            id: level.text("id").to_owned(),
            target: level.text("target").to_owned(),
            index: level.text("index").parse().unwrap_or_default(),
            devices: level.text("devices").split(',').map(str::to_owned).collect(),
        });
    }
    levels
}

/// The fields of a database's epoch that fencing needs.
#[derive(serde::Deserialize)]
struct Epoch {
    node: String,
    required: usize,
}

fn epoch_of(cib: &Configuration, resource: &Resource) -> Option<Epoch> {
    cib.stored(&format!("baton-{}-epoch", resource.id)).ok()?
}

/// Whether `node` is the one that was promoted last.
pub(crate) fn is_last_primary(cib: &Configuration, node: &str) -> bool {
    let is_primary_of = |resource| epoch_of(cib, resource).is_some_and(|epoch| epoch.node == node);
    cib.resources().iter().any(is_primary_of)
}

/// A primary that has fallen back to asynchronous replication, so that no other node could be promoted in its place.
pub(crate) fn irreplaceable_primary(cib: &Configuration) -> Option<String> {
    cib.resources().iter().find_map(|resource| {
        let epoch = epoch_of(cib, resource)?;
        let is_set = |name: &str, value: &str| resource.parameters.get(name).is_some_and(|actual| actual == value);
        let accepts_loss = is_set("loss", "bounded") || is_set("replication", "async");
        (epoch.required == 0 && !accepts_loss).then_some(epoch.node)
    })
}
