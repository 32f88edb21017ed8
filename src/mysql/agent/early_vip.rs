//! Keeps clients of the virtual IP away from a server whose promotion has failed.
//!
//! The virtual IP has the highest priority, so that it starts in the promotion's own transition. Pacemaker then also starts it after a
//! failed promotion, and removes it in the next transition. Until then, clients would read stale rows from a replica.

use std::net::IpAddr;
use std::time::Duration;

use crate::cluster::configuration::Configuration;
use crate::error::Result;
use crate::keys;
use crate::platform::hold;
use crate::sys::files;

/// Pacemaker needs about a second to remove the virtual IP. This is also the longest that a failed [`admit_clients`] can block a primary.
const HOLD_EXPIRY: Duration = Duration::from_secs(10);

/// Call this after a failed promotion.
pub(crate) fn hold_clients(resource: &str, port: u16) -> Result<()> {
    let vips = vips_of(resource);
    if vips.is_empty() {
        return Ok(());
    }
    keys::CLIENTS_HELD.save(resource, &())?;
    hold::begin_on_replica(&vips, port, HOLD_EXPIRY)
}

/// Call this after a successful promotion. It runs no program unless an earlier promotion has failed.
pub(crate) fn admit_clients(resource: &str, port: u16) -> Result<()> {
    let mark = keys::CLIENTS_HELD.path(resource);
    if !mark.exists() {
        return Ok(());
    }
    hold::end_on_replica(port)?;
    files::remove(&mark)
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
