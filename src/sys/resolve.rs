//! Host names to addresses, within a deadline: from /etc/hosts, or this machine's `getent` asks whom /etc/nsswitch.conf names.
//!
//! Not `getaddrinfo`: it has no deadline, and in a static binary it loads modules of the system's libc, which may be of
//! another version.

use std::net::{IpAddr, SocketAddr};

use crate::error::{Error, Result};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// How `getent` asks name servers, beside what /etc/resolv.conf says. It gives up a silent one after a second. It asks for IPv4
/// first and IPv6 then: of two questions at once, it notices only after three seconds that a firewall drops one.
const OPTIONS: &str = "timeout:1 attempts:2 single-request single-request-reopen";
const HOSTS: &str = "/etc/hosts";

/// The addresses of a host, IPv4 first; an address stands for itself.
///
/// # Errors
/// [`Error::Os`] when nobody knows the host: a name server that is away looks the same, so asking again may help. [`Error::Timeout`] at the deadline, [`Error::NotInstalled`] without `getent`.
pub(crate) fn addresses(host: &str, port: u16, deadline: Deadline) -> Result<Vec<SocketAddr>> {
    // Without a process: an agent may have 200 ms for a question to another node.
    let listed = listed(host);
    if !listed.is_empty() {
        return Ok(listed.into_iter().map(|ip| SocketAddr::new(ip, port)).collect());
    }
    // Where a firewall drops the questions for IPv6, there is time left to ask for IPv4 alone.
    let half = deadline.within(deadline.remaining() / 2);
    let found = getent(&["--", "ahosts", host], half).or_else(|_| getent(&["--", "ahostsv4", host], deadline));
    match found {
        Ok(found) if found.is_empty() => {
            let unknown = std::io::Error::other(format!("the name was not found in {HOSTS} or in DNS"));
            Err(Error::os(format!("looking up {host}"), unknown))
        }
        Ok(found) => Ok(found.into_iter().map(|ip| SocketAddr::new(ip, port)).collect()),
        Err(_) if deadline.expired() => Err(deadline.timeout(format!("looking up {host}"))),
        Err(error) => Err(error),
    }
}

/// Whether this machine knows the host by itself: an address, or a name in /etc/hosts.
pub(crate) fn is_listed(host: &str) -> bool {
    !listed(host).is_empty()
}

fn listed(host: &str) -> Vec<IpAddr> {
    if let Ok(ip) = host.parse() {
        return vec![ip];
    }
    let text = std::fs::read_to_string(HOSTS).unwrap_or_default();
    let address = |line: &str| {
        let mut words = line.split('#').next()?.split_whitespace();
        let ip = words.next()?.parse().ok()?;
        words.any(|name| name.eq_ignore_ascii_case(host)).then_some(ip)
    };
    let mut found: Vec<IpAddr> = text.lines().filter_map(address).collect();
    found.sort_by_key(IpAddr::is_ipv6);
    found
}

/// Each address once, though `getent` has a line for each kind of socket; none when it finds nothing.
fn getent(arguments: &[&str], deadline: Deadline) -> Result<Vec<IpAddr>> {
    let command = Command::new("getent").args(arguments.iter().copied());
    let output = command.variable("RES_OPTIONS", OPTIONS).run(deadline)?;
    let address = |line: &str| line.split_whitespace().next()?.parse::<IpAddr>().ok();
    // Where there is no IPv4, it writes such addresses in IPv6's form.
    let found = output.stdout.lines().filter_map(address).map(|ip| ip.to_canonical());
    let mut found: Vec<IpAddr> = found.collect();
    found.sort_by_key(IpAddr::is_ipv6);
    found.dedup();
    Ok(found)
}

#[cfg(test)]
mod tests;
