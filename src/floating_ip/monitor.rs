//! Reports whether the address is here and serves. Sends nothing unless `arp_count_refresh` or the check level asks for it.

use std::net::IpAddr;

use super::addresses;
use super::announce::{Announcer, Listener};
use super::config::Config;
use super::decide::{self, Reason, Verdict};
use super::state::{Address, Link};
use super::{frame, observe, route};
use crate::error::Result;
use crate::ocf::env::Context;
use crate::ocf::{OcfCode, Outcome};
use crate::sys::netlink::Netlink;

/// From this check level on, monitor also asks the network.
pub(super) const DEEP: u32 = 10;

/// The copies of the address on this node. Most probes find none, and need no other parameter.
pub(super) fn copies(ip: IpAddr) -> Result<Vec<Address>> {
    addresses::copies(&mut Netlink::open()?, ip)
}

pub(super) fn monitor(context: &Context, config: &Config, copies: &[Address]) -> Result<Outcome> {
    let mut netlink = Netlink::open()?;
    let wanted = observe::wanted(config, copies, &mut netlink)?;
    let link = match copies {
        [only] => route::link(&mut netlink, only.link)?,
        _ => None,
    };
    let because = |code, reason: &Reason, netlink: &mut Netlink| {
        let text = observe::explain(reason, config, netlink);
        Outcome::because(code, text)
    };
    Ok(match decide::monitor(&wanted, copies, link.as_ref(), context.probe) {
        Verdict::Absent => Outcome::plain(OcfCode::NotRunning),
        Verdict::Healthy if context.probe || config.silent => Outcome::SUCCESS,
        Verdict::Healthy => check_network(context, config, &mut netlink, link.as_ref()),
        Verdict::Unreachable(reason) => because(OcfCode::NotRunning, &reason, &mut netlink),
        Verdict::Degraded(reason) => because(OcfCode::Degraded, &reason, &mut netlink),
        Verdict::Wrong(reason) => because(OcfCode::ErrGeneric, &reason, &mut netlink),
    })
}

/// Announces the address and looks for another owner, if configured. The address serves, and a recovery would not remove the
/// other owner: the result is "degraded", also when this check itself fails.
fn check_network(context: &Context, config: &Config, netlink: &mut Netlink, link: Option<&Link>) -> Outcome {
    let Some(link) = link else { return Outcome::SUCCESS };
    let trouble = refresh(context, config, netlink, link)
        .and_then(|()| other_owner(context, config, netlink, link))
        .unwrap_or_else(|error| Some(error.to_string()));
    match trouble {
        None => Outcome::SUCCESS,
        Some(text) => Outcome::because(OcfCode::Degraded, format!("{} is on this node, but {text}", config.ip)),
    }
}

fn refresh(context: &Context, config: &Config, netlink: &mut Netlink, link: &Link) -> Result<()> {
    if config.refresh == 0 {
        return Ok(());
    }
    let Some(announcer) = Announcer::open(netlink, config.ip, link, &config.announce_to)? else {
        return Ok(());
    };
    (0..config.refresh).try_for_each(|_| announcer.broadcast(context.deadline))
}

/// Another host that has the address, in words. Only a deep check looks for one.
fn other_owner(context: &Context, config: &Config, netlink: &mut Netlink, link: &Link) -> Result<Option<String>> {
    if context.check_level < DEEP {
        return Ok(None);
    }
    let Some(listener) = Listener::open(netlink, config.ip, link)? else {
        return Ok(None);
    };
    Ok(listener.other_owner(context.deadline)?.map(|other| {
        format!(
            "also on another host with MAC address {}: find that host and remove the IP address from it",
            frame::hardware_text(other)
        )
    }))
}
