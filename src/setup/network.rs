//! An address with the length of its network.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Network {
    pub(super) address: IpAddr,
    pub(super) length: u8,
}

impl Network {
    pub(super) const ALL: [Network; 2] = [
        Network {
            address: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            length: 0,
        },
        Network {
            address: IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            length: 0,
        },
    ];

    /// Without a length, that address alone.
    pub(super) fn parse(text: &str) -> Option<Network> {
        let mut parts = text.splitn(2, '/');
        let address: IpAddr = parts.next()?.parse().ok()?;
        let most = if address.is_ipv4() { 32 } else { 128 };
        let length = parts.next().map_or(Ok(most), str::parse).ok()?;
        (length <= most).then_some(Network { address, length })
    }

    pub(super) fn has(self, address: IpAddr) -> bool {
        self.first() == Network { address, ..self }.first()
    }

    fn first(self) -> IpAddr {
        let length = self.length.into();
        match self.address {
            IpAddr::V4(ip) => (ip & !Ipv4Addr::from(u32::MAX.unbounded_shr(length))).into(),
            IpAddr::V6(ip) => (ip & !Ipv6Addr::from(u128::MAX.unbounded_shr(length))).into(),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first(), self.length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_ends_where_its_length_says() {
        let has = |network: &str, ip: &str| Network::parse(network).unwrap().has(ip.parse().unwrap());
        assert!(has("192.0.2.11/24", "192.0.2.100") && has("::/0", "fd00::1") && has("192.0.2.1", "192.0.2.1"));
        assert!(!has("192.0.2.11/28", "192.0.2.100") && !has("::/0", "192.0.2.1") && !has("fd00::1", "fd00::"));
        assert_eq!(Network::parse("192.0.2.11/24").unwrap().to_string(), "192.0.2.0/24");
        assert_eq!(["192.0.2.1/33", "192.0.2.1/", "web1"].map(Network::parse), [None; 3]);
    }
}
