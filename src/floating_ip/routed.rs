//! The actions for an address that a cloud routes: on this machine, and at the cloud.

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::config::Config;
use super::monitor::{self, DEEP};
use super::provider::{self, AddressPlacement, Provider, Settings};
use super::state::Address;
use super::{connections, route, stop};
use crate::error::{Error, Result};
use crate::ocf::env::Context;
use crate::ocf::{OcfCode, Outcome, log};
use crate::sys::files;
use crate::sys::netlink::Netlink;

/// The parameters for adding the address to this machine, without announcing it.
fn on_this_machine(config: &Config, placement: AddressPlacement) -> Result<Config> {
    let whole = if config.ip.is_ipv4() { 32 } else { 128 };
    let mut local = config.clone();
    local.prefix = config.prefix.or(Some(whole));
    local.nodad = true;
    local.silent = true;
    let interface = match placement {
        AddressPlacement::Loopback => Some("lo".to_owned()),
        AddressPlacement::Nowhere => None,
        AddressPlacement::Interface if config.nic.is_some() => None,
        AddressPlacement::Interface => default_interface(config.ip)?,
    };
    local.nic = config.nic.clone().or(interface);
    Ok(local)
}

/// The interface of the default route in the family of `ip`.
pub(crate) fn default_interface(ip: IpAddr) -> Result<Option<String>> {
    let mut netlink = Netlink::open()?;
    let Some(index) = route::default_link(&mut netlink, ip)? else {
        return Ok(None);
    };
    Ok(route::link(&mut netlink, index)?.map(|link| link.name))
}

pub(super) fn start(context: &Context, config: &Config, provider: &Provider, settings: &Settings) -> Result<Outcome> {
    match provider.cloud.placement(config.ip) {
        AddressPlacement::Nowhere => mark(config.ip)?,
        placement => {
            let outcome = super::start::start(context, &on_this_machine(config, placement)?)?;
            if outcome.code != OcfCode::Success {
                return Ok(outcome);
            }
        }
    }
    let brought = provider::bring(provider, settings, config.ip, context.deadline);
    if brought.is_err() {
        stop::stop(context, config.ip, false)
            .and_then(|()| unmark(config.ip))
            .inspect_err(|error| log::error(&format!("rolling back: {error}")))
            .ok();
    }
    brought.map(|()| Outcome::SUCCESS)
}

/// Resets connections to the machine's own address at which packets for the floating one arrive, if the cloud does that.
pub(super) fn reset_at_private_address(context: &Context, config: &Config, reset: bool) -> Result<()> {
    if reset
        && marked(config.ip)?
        && let Some(provider) = provider::open(config)?
        && let Some(address) = provider.private_address(config.ip, context.deadline)
    {
        connections::reset(address);
    }
    Ok(())
}

/// Whether the address is on this machine, and whether the cloud still routes it here.
pub(super) fn monitor(context: &Context, config: &Config, copies: &[Address], settings: &Settings) -> Result<Outcome> {
    let unknown = |error: Error| {
        let text = format!(
            "cannot determine whether {} is still routed to this node: {error}",
            config.ip
        );
        Outcome::because(OcfCode::Degraded, text)
    };
    let provider = match provider::open(config) {
        Ok(Some(provider)) => provider,
        Ok(None) => return Ok(Outcome::plain(OcfCode::NotRunning)),
        Err(error) if context.probe => {
            log::warning(&error.to_string());
            return Ok(Outcome::SUCCESS);
        }
        Err(error) => return Ok(unknown(error)),
    };
    let local = match provider.cloud.placement(config.ip) {
        AddressPlacement::Nowhere if marked(config.ip)? => Outcome::SUCCESS,
        AddressPlacement::Nowhere => Outcome::plain(OcfCode::NotRunning),
        placement => monitor::monitor(context, &on_this_machine(config, placement)?, copies)?,
    };
    if local.code != OcfCode::Success || context.probe {
        return Ok(local);
    }
    let name = provider.cloud.name();
    let elsewhere = || {
        Outcome::because(
            OcfCode::NotRunning,
            format!("{name} does not route {} to this node", config.ip),
        )
    };
    match provider
        .metadata_says_here(config.ip, context.deadline)
        .map_err(Error::from)
    {
        Ok(Some(false)) => return Ok(elsewhere()),
        Ok(Some(true) | None) => {}
        Err(error) => return Ok(unknown(error)),
    }
    if context.check_level < DEEP {
        return Ok(Outcome::SUCCESS);
    }
    Ok(
        match provider::owned(&provider, settings, config.ip, context.deadline) {
            Ok(true) => Outcome::SUCCESS,
            Ok(false) => elsewhere(),
            Err(error) => unknown(error),
        },
    )
}

/// The file that says "started" for an address that no interface of this machine has. Each network namespace has its own.
fn marker(ip: IpAddr) -> Result<PathBuf> {
    // Not /proc/self: this thread may have entered another namespace than the process.
    let namespace = Path::new("/proc/thread-self/ns/net");
    let metadata = std::fs::metadata(namespace).map_err(|error| Error::file("cannot inspect", namespace, error))?;
    Ok(Path::new(files::RUN_DIRECTORY).join(format!("routed-{ip}@{}", metadata.ino())))
}

fn mark(ip: IpAddr) -> Result<()> {
    files::private_directory(Path::new(files::RUN_DIRECTORY))?;
    files::replace(&marker(ip)?, b"")
}

pub(super) fn unmark(ip: IpAddr) -> Result<()> {
    // On a read-only file system, removing a file fails even when there is none.
    if !marked(ip)? {
        return Ok(());
    }
    files::remove(&marker(ip)?)
}

pub(super) fn marked(ip: IpAddr) -> Result<bool> {
    files::read(&marker(ip)?).map(|found| found.is_some())
}
