//! The parameters of the resource, from their texts.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::params::refuse_unsupported;
use super::provider::{self, Settings};
use crate::cloud;
use crate::error::{Error, Result};
use crate::ocf::params::{Params, Strictness};

/// The longest name that the kernel accepts for an interface or a label.
const NAME_MAX: usize = 15;
const ARP_COUNT: RangeInclusive<u64> = 1..=1_000;
const ARP_INTERVAL: RangeInclusive<u64> = 10..=3_600_000;
const REFRESH: RangeInclusive<u64> = 0..=10;
/// The provider of an address that is announced to neighbours.
const LOCAL: &str = "local";
/// Where `ip netns` keeps the namespaces that have names.
const NAMESPACES: &str = "/run/netns";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Broadcast {
    /// All host bits set; none where the network has no room for one.
    Ones,
    /// All host bits clear.
    Zeros,
    Given(Ipv4Addr),
}

/// The hosts that get an announcement of their own, besides the one for all hosts on the link.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct AnnounceTo {
    pub(crate) gateway: bool,
    /// The hosts in the kernel's neighbour table.
    pub(crate) neighbours: bool,
    pub(crate) hosts: Vec<IpAddr>,
    /// The value of the parameter.
    pub(crate) text: String,
}

/// Whether a stop resets the connections of clients. Read apart from the other parameters, because a stop also works when those
/// are not valid. "kernel" and "packets" mean true.
pub(crate) fn reset(params: Params<'_>) -> bool {
    params.boolean("reset_connections").unwrap_or(true)
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Config {
    pub(crate) ip: IpAddr,
    pub(crate) nic: Option<String>,
    pub(crate) prefix: Option<u8>,
    broadcast: Broadcast,
    label: Option<String>,
    /// When to repeat the announcement, counted from the first one.
    pub(crate) repeats: Vec<Duration>,
    /// Whether start returns before the repetitions.
    pub(crate) background: bool,
    /// Announcements at each monitor.
    pub(crate) refresh: u64,
    pub(crate) announce_to: AnnounceTo,
    pub(crate) check_link: bool,
    /// Whether start asks the network for another owner first.
    pub(crate) probe: bool,
    /// IPv6: without duplicate address detection.
    pub(crate) nodad: bool,
    pub(crate) noprefixroute: bool,
    /// The cloud that routes the address; none on a local network.
    pub(crate) cloud: Option<Settings>,
    /// Whether the address is not announced: a cloud's network knows where the address is.
    pub(crate) silent: bool,
    /// For how many seconds the address may be the source of new connections; none is for ever.
    pub(crate) preferred: Option<u32>,
}

impl Config {
    pub(crate) fn from(params: Params<'_>) -> Result<Config> {
        params.check()?;
        refuse_unsupported(params)?;
        let ip = unicast(params)?;
        let nic = params.text("nic").map(interface_name).transpose()?;
        let (nic, label_in_nic) = nic.map_or((None, None), |(nic, label)| (Some(nic), label));
        let config = Config {
            ip,
            nic,
            prefix: params.text("cidr_netmask").map(|text| prefix(ip, text)).transpose()?,
            broadcast: broadcast(ip, params.text("broadcast").unwrap_or("+"))?,
            label: label_in_nic.or(params.text("iflabel").map(str::to_owned)),
            repeats: repeats(params)?,
            background: params.boolean("arp_bg")?,
            refresh: within(params, "arp_count_refresh", REFRESH)?.unwrap_or(0),
            announce_to: announce_to(params.text("announce_to").unwrap_or(""))?,
            check_link: params.boolean("check_link_status")?,
            probe: params.boolean("run_arping")?,
            nodad: params.boolean("nodad")?,
            noprefixroute: params.boolean("noprefixroute")?,
            // It is needed also where a mistyped value of another parameter makes defaults count.
            cloud: cloud(ip, params.with(Strictness::DefaultForReloadable))?,
            silent: false,
            preferred: params.text("preferred_lft").map(preferred).transpose()?.flatten(),
        };
        namespace(params)?;
        if let Some(nic) = &config.nic {
            config.label(nic)?;
        }
        if config.is_link_local() && config.nic.is_none() {
            let allowed = "is required for a link-local address, because every interface has that network";
            return Err(Error::parameter("nic", "", allowed));
        }
        Ok(config)
    }

    fn is_link_local(&self) -> bool {
        match self.ip {
            IpAddr::V4(_) => false,
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        }
    }

    /// The kernel's label of the address on this interface: `eth0:vip`. IPv6 addresses have none.
    pub(crate) fn label(&self, interface: &str) -> Result<Option<String>> {
        let Some(label) = self.label.as_ref().filter(|_| self.ip.is_ipv4()) else {
            return Ok(None);
        };
        let whole = format!("{interface}:{label}");
        if whole.len() > NAME_MAX || label.contains(|c: char| c == '/' || c == ':' || c.is_whitespace()) {
            let allowed = format!("\"{whole}\" must have at most {NAME_MAX} characters and no spaces or slashes");
            return Err(Error::parameter("iflabel", label, allowed));
        }
        Ok(Some(whole))
    }

    pub(crate) fn broadcast(&self, prefix: u8) -> Option<Ipv4Addr> {
        let IpAddr::V4(ip) = self.ip else { return None };
        let hosts = u32::MAX.checked_shr(prefix.into()).unwrap_or(0);
        match self.broadcast {
            Broadcast::Given(address) => Some(address),
            // A network of one or two addresses has no broadcast address (RFC 3021).
            Broadcast::Ones | Broadcast::Zeros if prefix >= 31 => None,
            Broadcast::Ones => Some(Ipv4Addr::from_bits(ip.to_bits() | hosts)),
            Broadcast::Zeros => Some(Ipv4Addr::from_bits(ip.to_bits() & !hosts)),
        }
    }
}

/// The address alone: a stop and a probe need no other parameter.
pub(crate) fn address(params: Params<'_>) -> Result<IpAddr> {
    let text = params.text("ip").unwrap_or("");
    text.parse().map_err(|_| {
        let allowed = "must be an IPv4 or IPv6 address such as 192.0.2.10 or 2001:db8::10, without a prefix";
        Error::parameter("ip", text, allowed)
    })
}

/// The file of the network namespace of the address; none for the namespace in which this program runs.
pub(crate) fn namespace(params: Params<'_>) -> Result<Option<PathBuf>> {
    let Some(name) = params.text("network_namespace") else {
        return Ok(None);
    };
    let fine = !name.contains(|c: char| c == '/' || c.is_whitespace()) && name != "." && name != "..";
    let path = fine.then(|| Path::new(NAMESPACES).join(name));
    path.map(Some)
        .ok_or_else(|| Error::parameter("network_namespace", name, "must be a name that `ip netns` lists"))
}

/// The parameters for an address that a cloud routes.
fn cloud(ip: IpAddr, params: Params<'_>) -> Result<Option<Settings>> {
    let provider = params.text("provider").unwrap_or(LOCAL);
    if provider == LOCAL {
        return Ok(None);
    }
    let known = provider::names();
    if !known.contains(&provider) {
        let allowed = format!("must be one of: {LOCAL}, {}", known.join(", "));
        return Err(Error::parameter("provider", provider, allowed));
    }
    let route_tables = cloud::route_tables(params.text("route_table").unwrap_or(""));
    let cloud = cloud::select(provider, &route_tables)?;
    if ip.is_ipv6() && !cloud.supports_ipv6() {
        return Err(Error::parameter(
            "ip",
            &ip.to_string(),
            format!("must be an IPv4 address with {provider}"),
        ));
    }
    if let Some(id) = params.text("server_id").filter(|_| provider == "aws") {
        let allowed = format!("must not be set with {provider}: the ID always comes from the metadata service");
        return Err(Error::parameter("server_id", id, allowed));
    }
    if params.text("token_file").is_none() && cloud.needs_token() {
        let allowed = format!("must name a file that contains an API token for {provider}, readable by root only");
        return Err(Error::parameter("token_file", "", allowed));
    }
    Ok(Some(Settings {
        provider: provider.to_owned(),
        token_file: params.text("token_file").map(PathBuf::from),
        route_tables,
        server_id: params.integer("server_id")?,
        api_url: params.text("api_url").map(str::to_owned),
        api_proxy: params.text("api_proxy").map(str::to_owned),
        api_proxy_file: params.text("api_proxy_file").map(PathBuf::from),
        metadata_url: params.text("metadata_url").map(str::to_owned),
        authorities: params.text("ssl_cacert").map(PathBuf::from),
    }))
}

fn unicast(params: Params<'_>) -> Result<IpAddr> {
    let ip = address(params)?;
    let no_host = match ip {
        IpAddr::V4(ip) => ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast(),
        IpAddr::V6(ip) => ip.is_unspecified() || ip.is_multicast() || ip.to_ipv4_mapped().is_some(),
    };
    if no_host {
        return Err(Error::parameter(
            "ip",
            &ip.to_string(),
            "must be a unicast host address",
        ));
    }
    Ok(ip)
}

/// An interface, and the label that older configurations have there after a colon.
fn interface_name(text: &str) -> Result<(String, Option<String>)> {
    let (name, label) = match text.split_once(':') {
        Some((name, label)) => (name, Some(label.to_owned())),
        None => (text, None),
    };
    // Alternative names may be longer than NAME_MAX, up to 127 characters.
    let strange = |c: char| c == '/' || c.is_whitespace();
    if name.is_empty() || name.len() > 127 || name.contains(strange) || name == "." || name == ".." {
        return Err(Error::parameter("nic", text, "must be the name of a network interface"));
    }
    Ok((name.to_owned(), label))
}

/// A prefix length, or a netmask of the old form.
fn prefix(ip: IpAddr, text: &str) -> Result<u8> {
    let from_mask = |mask: Ipv4Addr| {
        let bits = mask.to_bits();
        (bits.leading_ones() + bits.trailing_zeros() == u32::BITS || bits == u32::MAX).then(|| bits.leading_ones())
    };
    let longest = if ip.is_ipv4() { 32 } else { 128 };
    let length = match text.parse::<Ipv4Addr>() {
        Ok(mask) if ip.is_ipv4() => from_mask(mask).and_then(|length| u8::try_from(length).ok()),
        Ok(_) => None,
        Err(_) => text.parse().ok(),
    };
    length.filter(|length| (1..=longest).contains(length)).ok_or_else(|| {
        let allowed = format!("must be a prefix length from 1 to {longest}");
        Error::parameter("cidr_netmask", text, allowed)
    })
}

fn broadcast(ip: IpAddr, text: &str) -> Result<Broadcast> {
    let refused = |allowed| Err(Error::parameter("broadcast", text, allowed));
    match (text, text.parse()) {
        ("+", _) => Ok(Broadcast::Ones),
        ("-", _) => Ok(Broadcast::Zeros),
        (_, Ok(_)) if ip.is_ipv6() => refused("must not be set: IPv6 has no broadcast addresses"),
        (_, Ok(address)) => Ok(Broadcast::Given(address)),
        (_, Err(_)) => refused("must be +, - or an IPv4 address"),
    }
}

pub(crate) fn announce_to(text: &str) -> Result<AnnounceTo> {
    let mut announce_to = AnnounceTo {
        text: text.to_owned(),
        ..AnnounceTo::default()
    };
    for word in text.split([',', ' ']).filter(|word| !word.is_empty()) {
        match word {
            "gateway" => announce_to.gateway = true,
            "neighbours" => announce_to.neighbours = true,
            host => announce_to.hosts.push(host.parse().map_err(|_| {
                let allowed = "must be a list of gateway, neighbours and host IP addresses";
                Error::parameter("announce_to", text, allowed)
            })?),
        }
    }
    Ok(announce_to)
}

fn preferred(text: &str) -> Result<Option<u32>> {
    match (text, text.parse()) {
        ("forever", _) => Ok(None),
        (_, Ok(seconds)) => Ok(Some(seconds)),
        (_, Err(_)) => Err(Error::parameter(
            "preferred_lft",
            text,
            "must be a number of seconds, or forever",
        )),
    }
}

/// The first repeats follow quickly, for a switch that is still learning the port; the last ones are for slow neighbours.
fn repeats(params: Params<'_>) -> Result<Vec<Duration>> {
    const FIRST: [u64; 4] = [50, 200, 500, 1000];
    let count = within(params, "arp_count", ARP_COUNT)?.unwrap_or(1);
    let interval = within(params, "arp_interval", ARP_INTERVAL)?;
    Ok((1..count)
        .map(|n| match interval {
            Some(interval) => n * interval,
            None => usize::try_from(n)
                .ok()
                .and_then(|n| FIRST.get(n - 1).copied())
                .unwrap_or(n.saturating_sub(3) * 1000),
        })
        .map(Duration::from_millis)
        .collect())
}

fn within(params: Params<'_>, name: &str, range: RangeInclusive<u64>) -> Result<Option<u64>> {
    match params.integer(name)? {
        Some(value) if !range.contains(&value) => {
            let allowed = format!("must be from {} to {}", range.start(), range.end());
            Err(Error::parameter(name, &value.to_string(), allowed))
        }
        given => Ok(given),
    }
}

#[cfg(test)]
#[path = "config_tests.rs"]
mod tests;
