//! The address by which a node tells that it has lost its own network.

use std::net::IpAddr;
use std::str::FromStr;

use crate::error::{Error, Result};
use crate::floating_ip;
use crate::sys::ping;

/// The database agents' parameter.
pub(super) const PARAMETER: &str = "connectivity_check";

/// The value of `--connectivity-check`, and what becomes of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Connectivity {
    /// A running cluster keeps what it has, and a new one has no check.
    Unchanged,
    Off,
    /// The default together with a cluster's first fence devices: the gateway, if there is one and it answers.
    Automatic,
    Gateway,
    Address(IpAddr),
    /// Why the default cannot be used.
    Unavailable(String),
}

impl FromStr for Connectivity {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Connectivity, &'static str> {
        match text.trim() {
            "off" => Ok(Connectivity::Off),
            "gateway" => Ok(Connectivity::Gateway),
            address => match address.parse() {
                Ok(ip) => Ok(Connectivity::Address(ip)),
                Err(_) => Err("expected an IP address, gateway or off"),
            },
        }
    }
}

impl Connectivity {
    /// Finds the gateway, and tries the address with `check`.
    pub(super) fn resolve(self, check: impl Fn(IpAddr) -> Result<()>) -> Result<Connectivity> {
        let checked = |ip: IpAddr| check(ip).map(|()| Connectivity::Address(ip));
        match self {
            Connectivity::Address(ip) => checked(ip),
            Connectivity::Gateway => gateway().and_then(checked),
            Connectivity::Automatic => {
                let found = gateway().and_then(checked);
                Ok(found.unwrap_or_else(|error| Connectivity::Unavailable(error.to_string())))
            }
            Connectivity::Unchanged | Connectivity::Off | Connectivity::Unavailable(_) => Ok(self),
        }
    }

    /// For the plan.
    pub(super) fn describe(&self) -> Option<String> {
        const RISK: &str = "a primary that loses its network may keep its role and serve nobody; with two nodes, it can \
                            also power off the healthy replica";
        match self {
            Connectivity::Address(ip) => Some(format!("A node that can ping {ip} takes over from one that cannot.")),
            Connectivity::Off => Some(format!("Without a connectivity check, {RISK}.")),
            Connectivity::Unavailable(reason) => Some(format!(
                "There is NO connectivity check ({reason}), so {RISK}. Add --connectivity-check IP, with a host in the \
                 clients' network that answers ping."
            )),
            Connectivity::Unchanged | Connectivity::Automatic | Connectivity::Gateway => None,
        }
    }
}

fn gateway() -> Result<IpAddr> {
    floating_ip::default_gateway()?.ok_or_else(|| Error::State("this node has no default gateway".to_owned()))
}

/// Whether this node can use the address.
pub(super) fn check(ip: IpAddr) -> Result<()> {
    if ip.is_loopback() || ip.is_unspecified() || floating_ip::present(ip)?.iter().any(|(own, _)| *own == ip) {
        return Err(Error::State(format!("{ip} is this node's own address")));
    }
    if !ping::answers(ip)? {
        return Err(Error::State(format!("{ip} does not answer ping")));
    }
    Ok(())
}
