//! The three ways to bring an address to this instance's primary network interface.

use std::net::IpAddr;

use ipnet::Ipv4Net;

use super::imds::Session;
use super::query::{Ec2, Fields, permitted};
use crate::cloud::{Answer, Failure};
use crate::error::Error;
use crate::sys::deadline::Deadline;
use crate::xml::Element;

/// The targets of a route, besides a network interface.
const OTHER_TARGETS: [&str; 8] = [
    "gatewayId",
    "natGatewayId",
    "transitGatewayId",
    "vpcPeeringConnectionId",
    "localGatewayId",
    "carrierGatewayId",
    "coreNetworkArn",
    "odbNetworkArn",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A secondary private address, which moves within its subnet.
    Secondary,
    Elastic,
    /// An address outside the VPC's networks, with an entry in route tables.
    Route,
}

impl Kind {
    pub(super) fn of(ip: IpAddr, has_route_tables: bool) -> Kind {
        // VPCs also use the shared address space of RFC 6598.
        let is_shared = |octets: [u8; 4]| octets[0] == 100 && (64..128).contains(&octets[1]);
        match ip {
            _ if has_route_tables => Kind::Route,
            IpAddr::V4(ip) if ip.is_private() || is_shared(ip.octets()) => Kind::Secondary,
            _ => Kind::Elastic,
        }
    }
}

/// The requests about one address, within one deadline.
pub(super) struct Address<'a> {
    pub(super) ec2: &'a Ec2,
    pub(super) ip: IpAddr,
    pub(super) route_tables: &'a [String],
    pub(super) deadline: Deadline,
}

impl Address<'_> {
    fn kind(&self) -> Kind {
        Kind::of(self.ip, !self.route_tables.is_empty())
    }

    fn metadata(&self) -> Answer<Session<'_>> {
        Session::open(&self.ec2.metadata, self.deadline)
    }

    fn destination(&self) -> String {
        format!("{}/32", self.ip)
    }

    /// What the address leads to: one entry for each route table, or else a single one.
    pub(super) fn targets(&self) -> Answer<Vec<Option<String>>> {
        match self.kind() {
            Kind::Secondary => {
                let ip = self.ip.to_string();
                let vpc = self.metadata()?.interface("vpc-id")?;
                let found = self.interface(&[
                    ("Filter.1.Name", "addresses.private-ip-address"),
                    ("Filter.1.Value.1", &ip),
                    ("Filter.2.Name", "vpc-id"),
                    ("Filter.2.Value.1", &vpc),
                ])?;
                Ok(vec![found.as_ref().and_then(attachment)])
            }
            Kind::Elastic => Ok(vec![self.target(&self.elastic_ip()?)?]),
            Kind::Route => {
                let destination = self.destination();
                let mut targets = Vec::new();
                for id in self.route_tables {
                    let table = self.route_table(id)?;
                    let mut routes = table.items("routeSet").iter();
                    targets.push(
                        match routes.find(|route| route.content("destinationCidrBlock") == Some(&destination)) {
                            Some(route) => self.target(route)?,
                            None => None,
                        },
                    );
                }
                Ok(targets)
            }
        }
    }

    /// The instance behind a route or an Elastic IP, or else the ID of whatever it leads to. None if that has been deleted.
    fn target(&self, entry: &Element) -> Answer<Option<String>> {
        match (entry.content("instanceId"), entry.content("networkInterfaceId")) {
            (Some(instance), _) => Ok(Some(instance.to_owned())),
            (None, Some(interface)) => Ok(self.interface_by_id(interface)?.as_ref().and_then(attachment)),
            (None, None) => Ok(other_target(entry).map(str::to_owned)),
        }
    }

    fn interface(&self, filters: Fields<'_>) -> Answer<Option<Element>> {
        let found = self.ec2.describe(
            "DescribeNetworkInterfaces",
            filters,
            "networkInterfaceSet",
            self.deadline,
        );
        Ok(found?.pop())
    }

    fn interface_by_id(&self, id: &str) -> Answer<Option<Element>> {
        self.interface(&[("Filter.1.Name", "network-interface-id"), ("Filter.1.Value.1", id)])
    }

    fn elastic_ips(&self, fields: Fields<'_>) -> Answer<Vec<Element>> {
        self.ec2
            .describe("DescribeAddresses", fields, "addressesSet", self.deadline)
    }

    fn elastic_ip(&self) -> Answer<Element> {
        let found = self.elastic_ips(&[("PublicIp.1", &self.ip.to_string())])?.pop();
        found.ok_or_else(|| Failure::Missing(Error::Refused(format!("Elastic IP {} was not found", self.ip))))
    }

    fn route_table(&self, id: &str) -> Answer<Element> {
        let found = self.ec2.describe(
            "DescribeRouteTables",
            &[("RouteTableId.1", id)],
            "routeTableSet",
            self.deadline,
        );
        found?
            .pop()
            .map_or_else(|| refuse(format!("the route table {id} was not found")), Ok)
    }

    /// Takes the address from wherever it is. Can be repeated.
    pub(super) fn assign(&self) -> Answer<()> {
        let own = self.metadata()?.interface("interface-id")?;
        let call = |action: &str, fields: Fields<'_>| {
            self.ec2.call(
                action,
                &[&[("NetworkInterfaceId", own.as_str())], fields].concat(),
                self.deadline,
            )
        };
        match self.kind() {
            Kind::Secondary => {
                let ip = self.ip.to_string();
                call(
                    "AssignPrivateIpAddresses",
                    &[("PrivateIpAddress.1", &ip), ("AllowReassignment", "true")],
                )?;
            }
            Kind::Elastic => {
                let address = self.elastic_ip()?;
                let allocation = address.content("allocationId").unwrap_or_default();
                call(
                    "AssociateAddress",
                    &[("AllocationId", allocation), ("AllowReassociation", "true")],
                )?;
            }
            Kind::Route => {
                let destination = self.destination();
                for table in self.route_tables {
                    let route = [("RouteTableId", table.as_str()), ("DestinationCidrBlock", &destination)];
                    match call("ReplaceRoute", &route) {
                        // The table has no such route yet.
                        Err(error)
                            if ["InvalidParameterValue", "InvalidRoute.NotFound"].contains(&error.code.as_str()) =>
                        {
                            call("CreateRoute", &route)?
                        }
                        other => other?,
                    };
                }
            }
        }
        Ok(())
    }

    /// Whether [`Address::assign`] would be permitted, and whether traffic would arrive afterwards.
    pub(super) fn check(&self) -> Answer<()> {
        let metadata = self.metadata()?;
        let own = metadata.interface("interface-id")?;
        match self.kind() {
            Kind::Secondary => self.check_secondary(&metadata, &own),
            Kind::Elastic => self.check_elastic(&own),
            Kind::Route => self.check_route(&metadata, &own),
        }
    }

    fn containing(&self, networks: &[Ipv4Net]) -> Option<Ipv4Net> {
        let IpAddr::V4(ip) = self.ip else { return None };
        networks.iter().copied().find(|network| network.contains(&ip))
    }

    fn check_secondary(&self, metadata: &Session<'_>, own: &str) -> Answer<()> {
        let ip = self.ip;
        let subnets = metadata.networks("subnet-ipv4-cidr-block")?;
        let Some(subnet) = self.containing(&subnets) else {
            return refuse(format!(
                "{ip} is not in this instance's subnet, {}. A secondary private address moves only within one subnet: for \
                 nodes in several subnets or zones, choose an address outside the VPC, and add --route-table",
                subnets.iter().map(Ipv4Net::to_string).collect::<Vec<_>>().join(", ")
            ));
        };
        if subnet
            .hosts()
            .take(3)
            .chain([subnet.network(), subnet.broadcast()])
            .any(|reserved| ip == reserved)
        {
            return refuse(format!(
                "AWS reserves {ip} in the subnet {subnet}: choose another address"
            ));
        }
        // This action has no DryRun. The interface has its primary address already, so assigning that changes nothing.
        let primary = metadata.get("local-ipv4")?;
        let fields = [("NetworkInterfaceId", own), ("PrivateIpAddress.1", &primary)];
        permitted(self.ec2.call("AssignPrivateIpAddresses", &fields, self.deadline))
    }

    fn check_elastic(&self, own: &str) -> Answer<()> {
        let ip = self.ip.to_string();
        let address = self.elastic_ip()?;
        let primary = self.metadata()?.get("local-ipv4")?;
        for other in self.elastic_ips(&[("Filter.1.Name", "network-interface-id"), ("Filter.1.Value.1", own)])? {
            let other_ip = other.content("publicIp").unwrap_or_default();
            if other_ip != ip
                && other
                    .content("privateIpAddress")
                    .is_none_or(|private| private == primary)
            {
                return refuse(format!(
                    "this instance has the Elastic IP {other_ip}, and would lose it when {ip} moves here. Disassociate it first: \
                     aws ec2 disassociate-address --association-id {}",
                    other.content("associationId").unwrap_or("ID")
                ));
            }
        }
        let allocation = address.content("allocationId").unwrap_or_default();
        let fields = [("NetworkInterfaceId", own), ("AllocationId", allocation)];
        self.ec2.dry_run("AssociateAddress", &fields, self.deadline)
    }

    fn check_route(&self, metadata: &Session<'_>, own: &str) -> Answer<()> {
        let ip = self.ip;
        let vpc = metadata.interface("vpc-id")?;
        let destination = self.destination();
        if let Some(network) = self.containing(&metadata.networks("vpc-ipv4-cidr-blocks")?) {
            return refuse(format!(
                "{ip} is in the VPC's network {network}, but a route table needs an address outside it: choose another one"
            ));
        }
        if self
            .interface_by_id(own)?
            .is_some_and(|interface| interface.content("sourceDestCheck") == Some("true"))
        {
            return refuse(format!(
                "the source/destination check of {own} drops traffic for {ip}. Turn it off: aws ec2 \
                 modify-network-interface-attribute --network-interface-id {own} --no-source-dest-check"
            ));
        }
        for id in self.route_tables {
            let table = self.route_table(id)?;
            if table.content("vpcId") != Some(&vpc) {
                return refuse(format!(
                    "the route table {id} does not belong to this instance's VPC, {vpc}"
                ));
            }
            let fields = [
                ("NetworkInterfaceId", own),
                ("RouteTableId", id),
                ("DestinationCidrBlock", &destination),
            ];
            self.ec2.dry_run("ReplaceRoute", &fields, self.deadline)?;
            let mut routes = table.items("routeSet").iter();
            if !routes.any(|route| route.content("destinationCidrBlock") == Some(&destination)) {
                self.ec2.dry_run("CreateRoute", &fields, self.deadline)?;
            }
        }
        Ok(())
    }
}

/// The instance that a network interface is attached to, or else the interface's own ID.
fn attachment(interface: &Element) -> Option<String> {
    let id = interface
        .content("attachment/instanceId")
        .or(interface.content("networkInterfaceId"));
    id.map(str::to_owned)
}

fn other_target(route: &Element) -> Option<&str> {
    OTHER_TARGETS.iter().find_map(|name| route.content(name))
}

fn refuse<T>(message: String) -> Answer<T> {
    Err(Failure::Final(Error::Refused(message)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_to_a_gateway_or_another_network_is_in_use() {
        for name in ["localGatewayId", "carrierGatewayId", "coreNetworkArn", "odbNetworkArn"] {
            let route = Element::parse(&format!("<item><{name}>target</{name}></item>")).unwrap();
            assert_eq!(other_target(&route), Some("target"), "{name}");
        }
    }
}
