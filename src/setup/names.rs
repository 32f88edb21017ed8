//! Translates node names as they were typed into host names, which are what Pacemaker uses.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use crate::floating_ip;
use crate::remote::is_same_host;
use crate::sys::deadline::Deadline;
use crate::sys::resolve;

const LOOKUP_LIMIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Names {
    /// By the typed name, which may be a short name, a fully qualified one or an address.
    host_names: BTreeMap<String, String>,
    /// Where the nodes were reached that were not typed by their host name.
    pub(super) addresses: BTreeMap<String, IpAddr>,
}

impl Names {
    pub(super) fn insert(&mut self, typed: &str, host_name: &str) {
        self.host_names.insert(typed.to_owned(), host_name.to_owned());
        if !typed.eq_ignore_ascii_case(host_name)
            && let Some(ip) = lookup(typed).into_iter().find(|ip| !ip.is_loopback())
        {
            self.addresses.insert(host_name.to_owned(), ip);
        }
    }

    /// An unknown name is returned as it is, so that an error can quote it.
    pub(super) fn host_name(&self, typed: &str) -> String {
        if let Some(name) = self.host_names.get(typed) {
            return name.clone();
        }
        let is_meant = |(other, name): &(&String, &String)| is_same_host(typed, name) || is_same_host(typed, other);
        let found = self.host_names.iter().find(is_meant);
        found.map_or(typed, |(_, name)| name).to_owned()
    }
}

pub(super) fn lookup(name: &str) -> Vec<IpAddr> {
    let addresses = resolve::addresses(name, 0, Deadline::after(LOOKUP_LIMIT)).unwrap_or_default();
    addresses.iter().map(|address| address.ip()).collect()
}

pub(super) fn is_this_host(typed: &str, host_name: &str) -> bool {
    let is_own = |ip: &IpAddr| floating_ip::present(*ip).is_ok_and(|own| own.iter().any(|(own, _)| own == ip));
    // A wrong line in /etc/hosts may map another node to loopback.
    is_same_host(typed, host_name) || lookup(typed).iter().any(|ip| !ip.is_loopback() && is_own(ip))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_found_under_any_of_its_names() {
        let mut names = Names::default();
        names.insert("192.0.2.1", "Web1");
        names.insert("192.0.2.2", "web2.example.test");
        for (typed, host_name) in [
            ("192.0.2.1", "Web1"),
            ("web1.example.test", "Web1"),
            ("WEB2", "web2.example.test"),
            ("web2.other.test", "web2.other.test"),
            ("192.0.2.3", "192.0.2.3"),
            ("192", "192"),
        ] {
            assert_eq!(names.host_name(typed), host_name);
        }
        assert_eq!(names.addresses["Web1"].to_string(), "192.0.2.1");
    }
}
