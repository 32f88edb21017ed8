//! Preflight checks of the virtual IP. It may already be up on the node that has the data.

use std::net::IpAddr;

use crate::cluster::corosync::Member;
use crate::health::problems::Problem;
use crate::setup::facts::node::NodeFacts;
use crate::setup::spec::ClusterSpec;

/// The node's own address in the subnet of the virtual IP.
pub(super) fn neighbour(spec: &ClusterSpec, node: &NodeFacts) -> Option<IpAddr> {
    let mut addresses = node.addresses.iter();
    addresses
        .find(|own| own.trunc() == spec.vip.trunc() && **own != spec.vip)
        .map(|own| own.addr())
}

pub(super) fn check_node(spec: &ClusterSpec, node: &NodeFacts) -> Vec<Problem> {
    let (vip, mut problems) = (spec.vip.addr(), Vec::new());
    if !spec.mode.is_adoption() && !spec.is_witness(&node.node) && neighbour(spec, node).is_none() {
        let problem = if node.has_address(vip) {
            format!(
                "{vip} is its only address in that subnet, so it cannot move: choose a free address as the virtual IP"
            )
        } else {
            format!(
                "it has no address in {}, the subnet of the virtual IP",
                spec.vip.trunc()
            )
        };
        problems.push(Problem::on(&node.node, problem, Some("ip address".to_owned())));
    }
    if let Some((place, _)) = node.static_vip.iter().find(|(_, is_removable)| !is_removable) {
        let problem = format!(
            "{}, line {}, configures {vip} at boot, even when another node is the primary. Remove it from that file, but \
             leave it on the interface",
            place.path.display(),
            place.line
        );
        problems.push(Problem::on(&node.node, problem, Some(place.edit())));
    }
    problems
}

pub(super) fn check_movable(
    spec: &ClusterSpec,
    nodes: &[NodeFacts],
    members: &[Member],
    primary: &str,
) -> Option<Problem> {
    let vip = spec.vip.addr();
    if let Some(member) = members.iter().find(|member| member.address == vip) {
        let problem =
            format!("its name resolves to the virtual IP {vip}: map it to a fixed address in /etc/hosts on all nodes");
        return Some(Problem::on(&member.name, problem, None));
    }
    let holder = nodes
        .iter()
        .find(|node| node.has_address(vip) && node.node != primary)?;
    let problem = format!("it holds {vip}, but {primary} has the data: move the address to {primary} first");
    Some(Problem::on(&holder.node, problem, None))
}
