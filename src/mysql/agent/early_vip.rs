//! Keeps clients of the virtual IP away from a server whose promotion has failed.
//!
//! The virtual IP has the highest priority, so that it starts in the promotion's own transition. Pacemaker then also starts it after a
//! failed promotion, and removes it in the next transition. Until then, clients would read stale rows from a replica.

use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use crate::cluster::configuration::Configuration;
use crate::error::{Error, Result};
use crate::keys;
use crate::ocf::env::Context;
use crate::ocf::{Action, OcfCode, Outcome};
use crate::platform::hold;
use crate::sys::files;

/// The next transition waits for every running action, also of other resources, and no monitor runs here meanwhile that could renew a
/// shorter hold. This limit matters only if the agent is never called again.
const HOLD_EXPIRY: Duration = Duration::from_mins(30);

/// Begins or ends the hold. Without a failed promotion, this only looks for one file.
pub(crate) fn after_action(action: Action, context: &Context, port: u16, result: &Result<Outcome>) -> Result<()> {
    let resource = &context.instance;
    let code = result.as_ref().map_or(OcfCode::ErrGeneric, |outcome| outcome.code);
    match (action, code) {
        (Action::Promote, OcfCode::Success) => admit_clients(resource),
        (Action::Promote, _) => hold_clients(resource, port),
        (Action::Monitor, OcfCode::RunningPromoted) => admit_clients(resource),
        // A probe may run before the virtual IP has started. A recurring monitor runs only from the next transition on.
        (Action::Monitor, _) if !context.probe && is_holding(resource) && !has_vip(resource) => admit_clients(resource),
        _ => Ok(()),
    }
}

fn hold_clients(resource: &str, port: u16) -> Result<()> {
    let vips = vips_of(resource);
    if vips.is_empty() {
        return Ok(());
    }
    keys::CLIENTS_HELD.save(resource, &port)?;
    let held = hold::begin_on_replica(&vips, port, HOLD_EXPIRY);
    // Without nft, every monitor would otherwise try to end the hold.
    if held
        .as_ref()
        .is_err_and(|error| matches!(error, Error::NotInstalled { .. }))
    {
        files::remove(&keys::CLIENTS_HELD.path(resource))?;
    }
    held
}

pub(crate) fn admit_clients(resource: &str) -> Result<()> {
    let Some(port) = keys::CLIENTS_HELD.load(resource)? else {
        return Ok(());
    };
    let mark = keys::CLIENTS_HELD.path(resource);
    let has_expired = files::age(&mark).is_some_and(|age| age > HOLD_EXPIRY);
    let ended = hold::end_on_replica(port);
    if ended.is_ok() || has_expired {
        files::remove(&mark)?;
    }
    ended
}

fn is_holding(resource: &str) -> bool {
    keys::CLIENTS_HELD.path(resource).exists()
}

fn has_vip(resource: &str) -> bool {
    vips_of(resource).into_iter().any(|ip| UdpSocket::bind((ip, 0)).is_ok())
}

/// Reads the CIB's file, because a query could delay the report of the failure.
fn vips_of(resource: &str) -> Vec<IpAddr> {
    let Ok(cib) = Configuration::on_disk() else {
        return Vec::new();
    };
    let Some(database) = cib.resources().into_iter().find(|other| other.id == resource) else {
        return Vec::new();
    };
    let vips = cib.addresses_of(&database);
    vips.iter()
        .filter_map(|vip| vip.parameters.get("ip")?.parse().ok())
        .collect()
}
