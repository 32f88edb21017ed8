//! Whether a primary with a full disk has a replica to hand over to. Its demotion kills the server, which still serves reads.

use std::time::Duration;

use crate::error::Result;
use crate::mysql::agent::resource::Resource;
use crate::mysql::state::{Record, Role, Server};

/// Disks of equal size fill together. After this time, each replica's monitor has reported on its own.
const REPORT_DELAY: Duration = Duration::from_secs(3);

/// False unless `server` is a primary whose disk is full.
pub(crate) fn has_successor_with_space(resource: &Resource<'_>, server: &Server, record: &Record) -> Result<bool> {
    let is_full = record.role == Role::Primary && server.full_disk().is_some();
    let duration = resource.store.unchanged_for("disk-full", &is_full.to_string())?;
    let Some(epoch) = record.epoch.as_ref().filter(|_| is_full && duration >= REPORT_DELAY) else {
        return Ok(false);
    };
    let mut nodes = resource.cluster.running()?.unwrap_or_default().active;
    nodes.remove(resource.cluster.own_name());
    if resource.config.policy.demands_proof() {
        nodes.retain(|node| epoch.required > 0 && epoch.ackers.contains_key(node));
    }
    Ok(!nodes.is_subset(&resource.cluster.nodes_short_of_space()?))
}
