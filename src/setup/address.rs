//! Whether the floating address can go where the primary is. It may be live on the node that has the data, and stays there then.

use std::net::IpAddr;
use std::path::PathBuf;

use super::files::Member;
use super::network::Network;
use super::plan::{Visit, Wanted};
use crate::health::problems::Problem;

pub(super) fn is_on(wanted: &Wanted, visit: &Visit) -> bool {
    visit.seen.networks.iter().any(|(own, _)| *own == wanted.address)
}

/// The node's own address in the network of the floating one.
pub(super) fn beside(wanted: &Wanted, visit: &Visit) -> Option<IpAddr> {
    let is_near = |&&(address, length): &&(IpAddr, u8)| {
        address != wanted.address && length == wanted.prefix && Network { address, length }.has(wanted.address)
    };
    visit.seen.networks.iter().find(is_near).map(|(own, _)| *own)
}

/// A node can have the address only beside one of its own in the same network.
pub(super) fn near(wanted: &Wanted, visit: &Visit) -> Option<Problem> {
    let (address, prefix) = (wanted.address, wanted.prefix);
    let text = match is_on(wanted, visit) {
        true => format!("{address} is the only address that it has there: take a free one, which can move"),
        false => format!("it has no address in the network of {address}/{prefix}"),
    };
    let is_far = beside(wanted, visit).is_none();
    is_far.then(|| Problem::on(&visit.node, text, Some("ip address".to_owned())))
}

pub(super) fn edits(visit: &Visit) -> impl Iterator<Item = (String, PathBuf)> {
    let places = visit.seen.address_in.iter();
    places.map(|(place, _)| (visit.node.clone(), place.path.clone()))
}

/// Two nodes would have the address after a boot.
pub(super) fn configured(wanted: &Wanted, visit: &Visit) -> Option<Problem> {
    let (place, _) = visit.seen.address_in.iter().find(|(_, can_end)| !can_end)?;
    let text = format!(
        "{}, line {}, gives {} to this machine at each boot, also when another one is primary. Delete it there, and only \
         there: it stays in use meanwhile",
        place.path.display(),
        place.line,
        wanted.address
    );
    Some(Problem::on(&visit.node, text, Some(place.edit())))
}

/// The address is live: that must be where the data are, and nobody may know a node by it.
pub(super) fn live(wanted: &Wanted, visits: &[Visit], members: &[Member], source: &str) -> Option<Problem> {
    let address = wanted.address;
    if let Some(member) = members.iter().find(|member| member.address == address) {
        let text = format!(
            "the others know it by {address}, which will move: give them another address of it, in their /etc/hosts"
        );
        return Some(Problem::on(&member.name, text, None));
    }
    let place = visits
        .iter()
        .find(|visit| is_on(wanted, visit) && visit.node != source)?;
    let text = format!("it has {address}, and {source} has the data: move the address to {source} first");
    Some(Problem::on(&place.node, text, None))
}
