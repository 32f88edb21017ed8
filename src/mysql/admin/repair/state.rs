//! Finds and replaces stored state that is unreadable.

use std::path::PathBuf;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::agent::host::Host;
use crate::mysql::agent::{history, recover};
use crate::mysql::config;
use crate::mysql::node::{ClusterState, StoredState, UnreadableAttribute};

const TIMEOUT: Duration = Duration::from_secs(60);

/// One step of `baton repair`.
#[derive(PartialEq, Eq)]
pub(crate) enum Fix {
    Record,
    History,
    /// This node is the primary.
    RestoreEpoch,
    /// There is no primary.
    ResetEpoch,
    Attribute(UnreadableAttribute),
}

/// What this node can repair, each with a description of the problem.
///
/// # Errors
/// When the cluster cannot be queried, or the repair must run on the primary.
pub(crate) fn plan(resource: &Resource, node: &str) -> Result<Vec<(String, Fix)>> {
    let (context, config) = config::of(resource, node, TIMEOUT)?;
    let host = Host::open(&context, &config, None)?;
    let mut plan = Vec::new();
    if let Err(error) = host.check_record() {
        plan.push((error.to_string(), Fix::Record));
    }
    if let Some(error) = host.epoch().err().filter(Error::is_unreadable) {
        let fix = match recover::promoted_node(&host.resource())? {
            None => Fix::ResetEpoch,
            Some(primary) if primary == node => Fix::RestoreEpoch,
            Some(primary) => return Err(Error::State(format!("{error}; first run: baton repair {primary}"))),
        };
        plan.push((error.to_string(), fix));
    }
    if let Some(error) = history::read(&host.resource()).err().filter(Error::is_unreadable) {
        plan.push((error.to_string(), Fix::History));
    }
    // A replica's rows can be repaired while Pacemaker is down.
    if host.conditions().is_ok() {
        for attribute in host.unreadable_attributes() {
            if attribute.node == node {
                plan.push((attribute.problem.clone(), Fix::Attribute(attribute)));
            }
        }
    }
    Ok(plan)
}

/// Returns the file that holds the unreadable content; none if the step is no longer needed.
pub(crate) fn apply(resource: &Resource, node: &str, fix: &Fix) -> Result<Option<PathBuf>> {
    // The cluster may have changed while the command waited for confirmation.
    if !plan(resource, node)?.iter().any(|(_, needed)| needed == fix) {
        return Ok(None);
    }
    let (context, config) = config::of(resource, node, TIMEOUT)?;
    let host = Host::open(&context, &config, None)?;
    let backup = match fix {
        Fix::Record => host.set_record_aside(),
        Fix::History => recover::reset_history(&host.resource()),
        Fix::RestoreEpoch => recover::restore_epoch(&host.resource()),
        Fix::ResetEpoch => recover::reset_epoch(&host.resource()),
        Fix::Attribute(attribute) => recover::reset_attribute(&host.resource(), attribute),
    };
    backup.map(Some)
}
