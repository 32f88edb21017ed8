//! Decides whether the address is as it must be, and where it belongs.
//!
//! Invariant: no I/O here; plain data in, a closed enum out.

use std::net::IpAddr;

use super::state::{Address, Dad, Link, Route, contains};

/// The configured interface, looked up on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Nic {
    /// None is configured: any link is right.
    Any,
    /// None is configured, and the only copy does not have this agent's tag: right is the link to which the routing table
    /// leads, if there is one.
    Routed(Option<u32>),
    /// Index of the link.
    Link(u32),
    /// No link of this node has the configured name.
    Missing,
}

/// What the configuration asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) ip: IpAddr,
    pub(crate) nic: Nic,
    pub(crate) prefix: Option<u8>,
    pub(crate) check_link: bool,
}

/// Where an address is, or should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) link: u32,
    pub(crate) prefix: u8,
}

impl Place {
    pub(crate) fn holds(self, copy: &Address) -> bool {
        copy.link == self.link && copy.prefix == self.prefix
    }
}

/// What is wrong with the address. Links are indexes here; [`Reason::text`] names them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Reason {
    OtherLink(Place),
    /// No interface is configured, and the routing table leads to another link, or to none.
    Stray(Place, Option<u32>),
    OtherPrefix {
        found: Place,
        wanted: u8,
    },
    Several(Vec<Place>),
    Renamed(Place),
    AdminDown(u32),
    NoCarrier(u32),
    /// The interface has a carrier and is not ready, for this reason.
    Unready(u32, &'static str),
    /// Another host has the address, so the kernel does not use it.
    Duplicate(Place),
    NicMissing,
    NoNetwork,
}

impl Reason {
    /// One sentence for the administrator. `nic` is the parameter's value, `name` names a link.
    pub(crate) fn text(&self, ip: IpAddr, nic: &str, mut name: impl FnMut(u32) -> String) -> String {
        let mut at = |place: &Place| format!("{ip}/{} on {}", place.prefix, name(place.link));
        match self {
            Reason::OtherLink(found) => format!("found {}, but nic is {nic}", at(found)),
            Reason::Stray(found, Some(link)) => {
                let found = at(found);
                format!(
                    "found {found}, which this agent did not add, but the network of {ip} is on {}; remove that \
                     address, or set nic if it is on the right interface",
                    name(*link)
                )
            }
            Reason::Stray(found, None) => format!(
                "found {}, which this agent did not add and cannot announce on that interface; remove that address, \
                 or set nic if it is on the right interface",
                at(found)
            ),
            Reason::OtherPrefix { found, wanted } => format!("found {}, but cidr_netmask is {wanted}", at(found)),
            Reason::Several(found) => {
                let all: Vec<String> = found.iter().map(&mut at).collect();
                format!("the virtual IP is configured {} times: {}", found.len(), all.join(", "))
            }
            Reason::Renamed(found) => format!(
                "found {}, but no interface is named {nic}: was it renamed? Set nic to its new name before the next start",
                at(found)
            ),
            Reason::AdminDown(link) => format!(
                "interface {0} is administratively down; to bring it up, run: ip link set {0} up",
                name(*link)
            ),
            Reason::NoCarrier(link) => format!(
                "interface {} has no carrier, so {ip} is unreachable on it; check the cable, switch port or bond",
                name(*link)
            ),
            Reason::Unready(link, word) => format!(
                "interface {} is {word}, so {ip} is unreachable on it; check its underlying devices",
                name(*link)
            ),
            Reason::Duplicate(found) => format!(
                "{} failed duplicate address detection because another host answers for it: find that host by its MAC \
                 address (`ip neighbour` on a third host), then clean up this resource",
                at(found)
            ),
            Reason::NicMissing => format!("no interface of this node is named {nic}; `ip link` lists them"),
            Reason::NoNetwork => format!(
                "no directly connected network of this node contains {ip}; set nic and cidr_netmask, or give the node \
                 an address in that network"
            ),
        }
    }
}

/// The state of the address on this node, as far as the copies of it tell.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub(crate) enum Form {
    Absent,
    Right(Place),
    /// The address serves, but its interface no longer has the configured name.
    Renamed(Place),
    Wrong(Reason),
}

fn place(copy: &Address) -> Place {
    Place {
        link: copy.link,
        prefix: copy.prefix,
    }
}

pub(crate) fn form(wanted: &Wanted, copies: &[Address]) -> Form {
    let only = match copies {
        [] => return Form::Absent,
        [only] => only,
        several => return Form::Wrong(Reason::Several(several.iter().map(place).collect())),
    };
    let found = place(only);
    let right_prefix = |form| match wanted.prefix {
        Some(prefix) if prefix != found.prefix => Form::Wrong(Reason::OtherPrefix { found, wanted: prefix }),
        Some(_) | None => form,
    };
    match wanted.nic {
        Nic::Any => right_prefix(Form::Right(found)),
        Nic::Routed(link) if only.tagged || link == Some(found.link) => right_prefix(Form::Right(found)),
        Nic::Routed(link) => Form::Wrong(Reason::Stray(found, link)),
        Nic::Link(link) if link == found.link => right_prefix(Form::Right(found)),
        Nic::Link(_) => Form::Wrong(Reason::OtherLink(found)),
        // With this agent's tag, the interface was renamed; without it, another program added the address elsewhere.
        Nic::Missing if only.tagged => right_prefix(Form::Renamed(found)),
        Nic::Missing => Form::Wrong(Reason::OtherLink(found)),
    }
}

/// What monitor reports.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub(crate) enum Verdict {
    Absent,
    Healthy,
    /// Present, but no client can reach it: it must move to another node.
    Unreachable(Reason),
    /// Serves, but the next start will fail.
    Degraded(Reason),
    /// Present, but not as start would add it. Reported as failed, not as "not running": another node could start it then.
    Wrong(Reason),
}

/// `link` is the link of the only copy. A probe only asks whether the address is here: if it answered "not running" for an
/// address on a dead link, two nodes would have the address once the link is up again.
pub(crate) fn monitor(wanted: &Wanted, copies: &[Address], link: Option<&Link>, probe: bool) -> Verdict {
    let healthy = match form(wanted, copies) {
        Form::Absent => return Verdict::Absent,
        Form::Wrong(reason) => return Verdict::Wrong(reason),
        Form::Right(_) => Verdict::Healthy,
        Form::Renamed(place) => Verdict::Degraded(Reason::Renamed(place)),
    };
    if let Some(copy) = copies.iter().find(|copy| copy.dad == Dad::Failed) {
        return Verdict::Wrong(Reason::Duplicate(place(copy)));
    }
    let checked = link.filter(|_| wanted.check_link && !probe);
    checked
        .and_then(|link| unusable(link, true))
        .map_or(healthy, Verdict::Unreachable)
}

/// Where the address belongs by its configuration and its copies; none when only the routing table can tell.
pub(crate) fn known_place(wanted: &Wanted, copies: &[Address]) -> Option<Place> {
    match (form(wanted, copies), wanted.nic, wanted.prefix) {
        (Form::Right(place) | Form::Renamed(place), _, _) => Some(place),
        (Form::Absent | Form::Wrong(_), Nic::Link(link), Some(prefix)) => Some(Place { link, prefix }),
        (Form::Absent | Form::Wrong(_), _, _) => None,
    }
}

/// Where an address belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub(crate) enum Placement {
    At(Place),
    Nowhere(Reason),
}

/// Where the address belongs by the networks that are directly connected: the narrowest one that contains it, then the
/// one with the lowest metric.
pub(crate) fn place_by_network(wanted: &Wanted, routes: &[Route]) -> Placement {
    let on_wanted_link = |route: &&Route| match wanted.nic {
        Nic::Any | Nic::Routed(None) => true,
        Nic::Link(link) | Nic::Routed(Some(link)) => route.link == link,
        Nic::Missing => false,
    };
    let best = routes
        .iter()
        .filter(on_wanted_link)
        // The route of a misplaced copy leads to that copy.
        .filter(|route| route.prefix > 0 && !made_for(wanted.ip, route))
        .filter(|route| contains(route.network, route.prefix, wanted.ip))
        .min_by_key(|route| (u8::MAX - route.prefix, route.metric));
    match best {
        Some(route) => Placement::At(Place {
            link: route.link,
            prefix: wanted.prefix.unwrap_or(route.prefix),
        }),
        None if wanted.nic == Nic::Missing => Placement::Nowhere(Reason::NicMissing),
        None => Placement::Nowhere(Reason::NoNetwork),
    }
}

/// Whether the kernel made this route for the address itself. IPv6 routes do not name the address, but a host route to it can
/// have no other cause.
fn made_for(ip: IpAddr, route: &Route) -> bool {
    route.source == Some(ip) || ip.is_ipv6() && route.network == ip
}

/// Where a copy without this agent's tag may be when no interface is configured. `neighbours`: whether its link has any.
pub(crate) fn routed(wanted: &Wanted, routes: &[Route], neighbours: bool) -> Nic {
    match place_by_network(wanted, routes) {
        Placement::At(place) => Nic::Routed(Some(place.link)),
        Placement::Nowhere(_) if neighbours => Nic::Any,
        Placement::Nowhere(_) => Nic::Routed(None),
    }
}

/// Why the address cannot serve on this link. One that is administratively down is not switched on: that may be intended.
pub(crate) fn unusable(link: &Link, check_link: bool) -> Option<Reason> {
    match (link.up, link.carrier) {
        (false, _) => Some(Reason::AdminDown(link.index)),
        (true, false) if check_link => Some(Reason::NoCarrier(link.index)),
        (true, true) if check_link => link.unready.map(|word| Reason::Unready(link.index, word)),
        (true, false | true) => None,
    }
}

/// How far duplicate address detection is at one place; none when the address is not there.
pub(crate) fn dad(copies: &[Address], place: Place) -> Option<Dad> {
    copies.iter().find(|copy| place.holds(copy)).map(|copy| copy.dad)
}

/// Whether the kernel deletes `other` together with `victim` when the link does not promote secondaries. For IPv6 there is no
/// such rule.
pub(crate) fn depends(other: &Address, victim: &Address) -> bool {
    let same_network = other.prefix == victim.prefix && contains(victim.ip, victim.prefix, other.ip);
    other.secondary && !victim.secondary && other.link == victim.link && same_network
}

#[cfg(test)]
#[path = "decide_tests.rs"]
mod tests;
