//! Links, networks, gateways and neighbours in the kernel. Decides nothing.
//!
//! <https://docs.kernel.org/networking/netlink_spec/rt-route.html>

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use netlink_packet_route::link::{LinkAttribute, LinkExtMask, LinkFlags, LinkLayerType, LinkMessage, State};
use netlink_packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState};
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteFlags, RouteHeader, RouteMessage, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};

use super::addresses::family;
use super::state::{Link, Neighbour, Route};
use crate::error::Result;
use crate::sys::netlink::{Netlink, unless};

/// An alternative interface name (Linux 5.5) may be longer.
const IFNAME_MAX: usize = 15;

/// The link with this index; none when it is gone.
pub(crate) fn link(netlink: &mut Netlink, index: u32) -> Result<Option<Link>> {
    let mut message = LinkMessage::default();
    message.header.index = index;
    get_link(netlink, message)
}

/// The link with this primary or alternative name.
pub(crate) fn link_named(netlink: &mut Netlink, name: &str) -> Result<Option<Link>> {
    let mut message = LinkMessage::default();
    message.attributes.push(if name.len() <= IFNAME_MAX {
        LinkAttribute::IfName(name.to_owned())
    } else {
        LinkAttribute::AltIfName(name.to_owned())
    });
    get_link(netlink, message)
}

fn get_link(netlink: &mut Netlink, mut message: LinkMessage) -> Result<Option<Link>> {
    message.attributes.push(LinkAttribute::ExtMask(LinkExtMask::SkipStats));
    let result = netlink.request("look up an interface", RouteNetlinkMessage::GetLink(message), 0);
    let answers = unless(result, &[libc::ENODEV])?;
    Ok(answers.into_iter().find_map(|answer| {
        let RouteNetlinkMessage::NewLink(message) = answer else {
            return None;
        };
        Some(parse_link(&message))
    }))
}

fn parse_link(message: &LinkMessage) -> Link {
    let flags = message.header.flags;
    let mut name = String::new();
    let mut hardware = None;
    let mut unready = None;
    for attribute in &message.attributes {
        match attribute {
            LinkAttribute::IfName(found) => name.clone_from(found),
            LinkAttribute::Address(bytes) => hardware = <[u8; 6]>::try_from(bytes.as_slice()).ok(),
            LinkAttribute::OperState(state) => unready = unready_reason(*state),
            _ => {}
        }
    }
    let has_neighbours = message.header.link_layer_type == LinkLayerType::Ether && !flags.contains(LinkFlags::NoArp);
    Link {
        index: message.header.index,
        name,
        ethernet: hardware.filter(|_| has_neighbours),
        infiniband: message.header.link_layer_type == LinkLayerType::Infiniband,
        up: flags.contains(LinkFlags::Up),
        // IFF_RUNNING would follow a lost carrier only after up to a second; IFF_LOWER_UP is the carrier itself.
        carrier: flags.contains(LinkFlags::LowerUp),
        unready,
    }
}

/// The hardware addresses of all links of this node.
pub(crate) fn own_hardware(netlink: &mut Netlink) -> Result<Vec<[u8; 6]>> {
    let mut message = LinkMessage::default();
    message.attributes.push(LinkAttribute::ExtMask(LinkExtMask::SkipStats));
    let answers = netlink.dump("list interfaces", &RouteNetlinkMessage::GetLink(message))?;
    Ok(answers
        .into_iter()
        .filter_map(|answer| match answer {
            RouteNetlinkMessage::NewLink(message) => parse_link(&message).ethernet,
            _ => None,
        })
        .collect())
}

/// Why a link with a carrier is not ready. "Down" is left out: that state follows the carrier up to a second late.
fn unready_reason(state: State) -> Option<&'static str> {
    match state {
        State::NotPresent => Some("missing a component"),
        State::LowerLayerDown => Some("down at a lower layer"),
        State::Testing => Some("in testing mode"),
        State::Dormant => Some("dormant"),
        _ => None,
    }
}

/// The directly connected networks of the main routing table.
pub(crate) fn networks(netlink: &mut Netlink, like: IpAddr) -> Result<Vec<Route>> {
    let routes = routes(netlink, like)?;
    Ok(routes.filter(|route| route.on_link && route.link != 0).collect())
}

/// The next hops of the default routes over this link.
pub(crate) fn gateways(netlink: &mut Netlink, like: IpAddr, link: u32) -> Result<Vec<IpAddr>> {
    let defaults = routes(netlink, like)?.filter(|route| route.prefix == 0);
    Ok(defaults
        .filter(|route| route.link == link)
        .filter_map(|route| route.gateway)
        .collect())
}

/// The link of the default route with the lowest metric.
pub(crate) fn default_link(netlink: &mut Netlink, like: IpAddr) -> Result<Option<u32>> {
    let defaults = routes(netlink, like)?.filter(|route| route.prefix == 0);
    let best = defaults.min_by_key(|route| route.metric);
    Ok(best.map(|route| route.link).filter(|link| *link != 0))
}

/// The unicast routes of the main table.
fn routes(netlink: &mut Netlink, like: IpAddr) -> Result<impl Iterator<Item = Route>> {
    let mut message = RouteMessage::default();
    message.header.address_family = family(like);
    message.header.table = RouteHeader::RT_TABLE_MAIN;
    message.header.kind = RouteType::Unicast;
    let result = netlink.dump("list networks", &RouteNetlinkMessage::GetRoute(message));
    // A network namespace without any route has no main table yet.
    let answers = unless(result, &[libc::ENOENT])?;
    Ok(answers.into_iter().filter_map(|answer| match answer {
        RouteNetlinkMessage::NewRoute(message) => parse_route(&message),
        _ => None,
    }))
}

/// None for a route of another table or type: kernels without filtered dumps send all of them.
fn parse_route(RouteMessage { header, attributes, .. }: &RouteMessage) -> Option<Route> {
    let wanted = header.table == RouteHeader::RT_TABLE_MAIN && header.kind == RouteType::Unicast;
    if !wanted || header.flags.contains(RouteFlags::Cloned) {
        return None;
    }
    let everything: IpAddr = match header.address_family {
        AddressFamily::Inet => Ipv4Addr::UNSPECIFIED.into(),
        _ => Ipv6Addr::UNSPECIFIED.into(),
    };
    let mut route = Route {
        network: everything,
        prefix: header.destination_prefix_length,
        link: 0,
        metric: 0,
        source: None,
        on_link: true,
        gateway: None,
    };
    for attribute in attributes {
        match attribute {
            RouteAttribute::Destination(network) => route.network = address(network)?,
            RouteAttribute::PrefSource(source) => route.source = address(source),
            RouteAttribute::Oif(index) => route.link = *index,
            RouteAttribute::Priority(metric) => route.metric = *metric,
            RouteAttribute::Gateway(gateway) => {
                route.on_link = false;
                route.gateway = address(gateway);
            }
            RouteAttribute::Via(_) => route.on_link = false,
            _ => {}
        }
    }
    Some(route)
}

fn address(found: &RouteAddress) -> Option<IpAddr> {
    match found {
        RouteAddress::Inet(ip) => Some((*ip).into()),
        RouteAddress::Inet6(ip) => Some((*ip).into()),
        _ => None,
    }
}

/// The hosts on this link in the kernel's neighbour table.
pub(crate) fn neighbours(netlink: &mut Netlink, like: IpAddr, link: u32) -> Result<Vec<Neighbour>> {
    let mut message = NeighbourMessage::default();
    message.header.family = family(like);
    message.attributes.push(NeighbourAttribute::IfIndex(link));
    let answers = netlink.dump("list neighbours", &RouteNetlinkMessage::GetNeighbour(message))?;
    Ok(answers
        .into_iter()
        .filter_map(|answer| match answer {
            RouteNetlinkMessage::NewNeighbour(message) => Some(message),
            _ => None,
        })
        .filter(|message| message.header.ifindex == link && message.header.family == family(like))
        .filter_map(|message| neighbour(&message))
        .collect())
}

/// Deletes a host from the kernel's neighbour (ARP) cache, so that the next packet resolves it again. A static entry stays.
pub(crate) fn forget_neighbour(ip: IpAddr) -> Result<()> {
    let mut netlink = Netlink::open()?;
    let mut query = NeighbourMessage::default();
    query.header.family = family(ip);
    for answer in netlink.dump("list neighbours", &RouteNetlinkMessage::GetNeighbour(query))? {
        if let RouteNetlinkMessage::NewNeighbour(mut entry) = answer
            && neighbour(&entry).is_some_and(|found| found.ip == ip)
            && entry.header.state != NeighbourState::Permanent
        {
            let attributes = &mut entry.attributes;
            attributes.retain(|attribute| matches!(attribute, NeighbourAttribute::Destination(_)));
            let doing = format!("delete {ip} from the neighbour cache");
            let result = netlink.request(&doing, RouteNetlinkMessage::DelNeighbour(entry), 0);
            unless(result, &[libc::ENOENT])?;
        }
    }
    Ok(())
}

fn neighbour(message: &NeighbourMessage) -> Option<Neighbour> {
    let known = matches!(
        message.header.state,
        NeighbourState::Reachable
            | NeighbourState::Stale
            | NeighbourState::Delay
            | NeighbourState::Probe
            | NeighbourState::Permanent
    );
    let ip = message.attributes.iter().find_map(|attribute| match attribute {
        NeighbourAttribute::Destination(NeighbourAddress::Inet(ip)) => Some(IpAddr::from(*ip)),
        NeighbourAttribute::Destination(NeighbourAddress::Inet6(ip)) => Some(IpAddr::from(*ip)),
        _ => None,
    })?;
    let hardware = message.attributes.iter().find_map(|attribute| match attribute {
        NeighbourAttribute::LinkLayerAddress(bytes) => <[u8; 6]>::try_from(bytes.as_slice()).ok(),
        _ => None,
    })?;
    known.then_some(Neighbour { ip, hardware })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn infiniband_is_not_taken_for_a_link_without_neighbours() {
        let mut message = LinkMessage::default();
        message.header.link_layer_type = LinkLayerType::Infiniband;
        let link = parse_link(&message);
        assert!(link.infiniband && link.ethernet.is_none());
    }

    #[test]
    fn loopback_is_there_and_speaks_no_arp() {
        let mut netlink = Netlink::open().unwrap();
        let lo = link_named(&mut netlink, "lo").unwrap().unwrap();
        assert_eq!((lo.name.as_str(), lo.ethernet), ("lo", None));
        assert_eq!(link(&mut netlink, lo.index).unwrap(), Some(lo));
        own_hardware(&mut netlink).unwrap();
    }

    #[test]
    fn a_name_that_nobody_has_is_no_link() {
        let mut netlink = Netlink::open().unwrap();
        assert_eq!(link_named(&mut netlink, "nosuchlink0").unwrap(), None);
        assert_eq!(link_named(&mut netlink, "a-name-that-is-longer-than-15").unwrap(), None);
        assert_eq!(link(&mut netlink, 1 << 30).unwrap(), None);
    }

    #[test]
    fn tables_of_both_families_can_be_read() {
        let mut netlink = Netlink::open().unwrap();
        for like in [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()] {
            networks(&mut netlink, like).unwrap();
            gateways(&mut netlink, like, 1).unwrap();
            default_link(&mut netlink, like).unwrap();
            neighbours(&mut netlink, like, 1).unwrap();
        }
    }
}
