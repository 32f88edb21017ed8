//! Deletes copies of an address, and no other address.
//!
//! When the first address of a network is deleted from a link, the kernel also deletes the other ones of that network,
//! unless the link promotes secondaries. That setting is switched on during the deletion. Where /proc/sys cannot be written,
//! as in a container, the lost addresses are restored.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use super::addresses::{self, Entry};
use super::state::Address;
use super::sysctl::SwitchedOn;
use super::{decide, route};
use crate::error::{Error, Result};
use crate::ocf::log;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock, RUN_DIRECTORY};
use crate::sys::netlink::Netlink;

const LOCK: &str = "floating-ip.lock";

/// Deletes every copy of `ip` that `which` selects, and checks that none is left.
///
/// # Errors
/// Names the copies that are left, after trying to delete each of them.
pub(crate) fn remove(
    netlink: &mut Netlink,
    ip: IpAddr,
    which: impl Fn(&Address) -> bool,
    deadline: Deadline,
) -> Result<()> {
    let selected = |entry: &Entry| entry.address.ip == ip && which(&entry.address);
    if !addresses::all(netlink, ip)?.iter().any(selected) {
        return Ok(());
    }
    let _lock = serialize(deadline);
    let before = addresses::all(netlink, ip)?;
    let mut failures = Vec::new();
    for victim in before.iter().filter(|entry| selected(entry)) {
        if let Err(error) = delete_alone(netlink, victim, &before) {
            failures.push(error.to_string());
        }
    }
    let left: Vec<Entry> = addresses::all(netlink, ip)?.into_iter().filter(selected).collect();
    if left.is_empty() {
        for failure in failures {
            log::warning(&failure);
        }
        return Ok(());
    }
    let left: Vec<String> = left
        .iter()
        .map(|entry| format!("{ip}/{} on interface {}", entry.address.prefix, entry.address.link))
        .collect();
    Err(Error::State(format!(
        "still present: {}; {}",
        left.join(", "),
        failures.join("; ")
    )))
}

/// Two stops at the same time could restore each other's address. Without the lock (read-only /run) the danger lasts less
/// than a millisecond; a stop that failed for it would have its node fenced.
fn serialize(deadline: Deadline) -> Option<Lock> {
    let directory = Path::new(RUN_DIRECTORY);
    let path = directory.join(LOCK);
    let taken = files::private_directory(directory).and_then(|()| {
        deadline
            .within(Duration::from_secs(5))
            .poll("another stop action to finish", Duration::from_millis(5), || {
                Lock::try_take(&path)
            })
    });
    taken
        .inspect_err(|error| log::warning(&format!("deleting an address without a lock: {error}")))
        .ok()
}

/// Deletes one address. Those that the kernel deletes with it are restored.
fn delete_alone(netlink: &mut Netlink, victim: &Entry, before: &[Entry]) -> Result<()> {
    let is_dependent = |entry: &&Entry| decide::depends(&entry.address, &victim.address);
    let dependents: Vec<&Entry> = before.iter().filter(is_dependent).collect();
    if dependents.is_empty() {
        return addresses::delete(netlink, victim);
    }
    let link = route::link(netlink, victim.address.link).ok().flatten();
    let promotion = link.and_then(|link| SwitchedOn::new(&format!("ipv4/conf/{}/promote_secondaries", link.name)));
    let deleted = addresses::delete(netlink, victim);
    drop(promotion);
    deleted?;
    let mut failures = Vec::new();
    for entry in dependents {
        match addresses::restore(netlink, entry) {
            Ok(false) => {}
            Ok(true) => log::warning(&format!(
                "the kernel deleted {} together with {}: restored; set net.ipv4.conf.*.promote_secondaries=1",
                entry.address.ip, victim.address.ip
            )),
            Err(error) => failures.push(error.to_string()),
        }
    }
    if failures.is_empty() {
        return Ok(());
    }
    Err(Error::State(failures.join("; ")))
}
