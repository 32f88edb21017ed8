//! The administrator's firewall on a node, ufw or firewalld: whom it admits, and how to admit others.

mod firewalld;
mod ufw;

use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const TOOL_LIMIT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Tool {
    Ufw,
    Firewalld,
}

impl Tool {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Tool::Ufw => "ufw",
            Tool::Firewalld => "firewalld",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Port {
    Tcp(u16),
    Udp(u16),
}

impl Port {
    fn parts(self) -> (&'static str, u16) {
        match self {
            Port::Tcp(number) => ("tcp", number),
            Port::Udp(number) => ("udp", number),
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (protocol, number) = self.parts();
        write!(f, "{} {number}", protocol.to_ascii_uppercase())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    Allowed,
    /// By a rule.
    Denied,
    /// No rule allows it.
    Closed,
}

/// The rules that will be in force after the next boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HostFirewall {
    pub(crate) tool: Tool,
    /// The first one that has a source decides. ufw has only `rest`.
    zones: Vec<(IpNet, Zone)>,
    rest: Zone,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Zone {
    name: String,
    /// The first one that matches decides.
    rules: Vec<Rule>,
    otherwise: Verdict,
}

/// What a rule leaves open matches everything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Rule {
    from: Option<IpNet>,
    to: Option<IpNet>,
    protocol: Option<String>,
    ports: Option<RangeInclusive<u16>>,
    verdict: Verdict,
}

impl Rule {
    fn covers(&self, port: Port) -> bool {
        let (protocol, number) = port.parts();
        self.protocol.as_ref().is_none_or(|own| own == protocol)
            && self.ports.as_ref().is_none_or(|own| own.contains(&number))
    }
}

impl HostFirewall {
    /// None if this node has neither firewall. `interface` is where packets from other networks arrive.
    pub(crate) fn of_this_node(interface: Option<&str>) -> Result<Option<HostFirewall>> {
        match firewalld::read(interface)? {
            Some(firewall) => Ok(Some(firewall)),
            None => ufw::read(),
        }
    }

    fn zone(&self, from: IpNet) -> &Zone {
        let mut zones = self.zones.iter();
        let found = zones.find(|(source, _)| source.contains(&from));
        found.map_or(&self.rest, |(_, zone)| zone)
    }

    pub(crate) fn verdict(&self, from: IpNet, to: IpAddr, port: Port) -> Verdict {
        let zone = self.zone(from);
        let matches = |rule: &&Rule| {
            rule.covers(port)
                && rule.from.is_none_or(|it| it.contains(&from))
                && rule.to.is_none_or(|it| it.contains(&to))
        };
        zone.rules.iter().find(matches).map_or(zone.otherwise, |it| it.verdict)
    }

    /// The sources of the rules that allow this port by its number, and not along with all others.
    pub(crate) fn sources_for(&self, port: Port) -> Vec<IpNet> {
        let everyone = [Ipv4Net::default().into(), Ipv6Net::default().into()];
        let zones = self.zones.iter().map(|(source, zone)| (vec![*source], zone));
        let mut sources = Vec::new();
        for (of_zone, zone) in zones.chain([(everyone.to_vec(), &self.rest)]) {
            for rule in &zone.rules {
                if rule.verdict == Verdict::Allowed && rule.ports.is_some() && rule.covers(port) {
                    sources.extend(rule.from.map_or(of_zone.clone(), |from| vec![from]));
                }
            }
        }
        sources.sort();
        sources.dedup();
        sources
    }

    pub(crate) fn opening(&self, from: IpNet, port: Port) -> Opening {
        Opening {
            tool: self.tool,
            zone: self.zone(from).name.clone(),
            from,
            port,
        }
    }
}

/// A rule that admits one source to one port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opening {
    pub(crate) tool: Tool,
    zone: String,
    pub(crate) from: IpNet,
    pub(crate) port: Port,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Edit {
    Add,
    Delete,
}

impl Opening {
    /// The source, without the prefix length of a single address.
    pub(crate) fn source(&self) -> String {
        if self.from.prefix_len() == self.from.max_prefix_len() {
            return self.from.addr().to_string();
        }
        self.from.to_string()
    }

    fn commands(&self, edit: Edit) -> Vec<Vec<String>> {
        match self.tool {
            Tool::Ufw => vec![ufw::command(self, edit)],
            Tool::Firewalld => firewalld::commands(self, edit).into(),
        }
    }

    /// As an administrator would type it.
    pub(crate) fn shell_command(&self, edit: Edit) -> String {
        let line = |words: Vec<String>| shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default();
        Vec::from_iter(self.commands(edit).into_iter().map(line)).join(" && ")
    }

    pub(crate) fn apply(&self, edit: Edit) -> Result<()> {
        for words in self.commands(edit) {
            let command = Command::new(&words[0]).args(&words[1..]);
            command.output(Deadline::after(TOOL_LIMIT))?;
        }
        Ok(())
    }
}

/// One port, or a range with a colon or a hyphen.
fn port_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once([':', '-']).unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// A network, or a single address.
pub(crate) fn network(text: &str) -> Option<IpNet> {
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    network.ok().as_ref().map(IpNet::trunc)
}

#[cfg(test)]
mod tests {
    use super::*;

    impl HostFirewall {
        /// ufw with its default policy, and these rules in its stored form.
        pub(crate) fn example(tuples: &[&str]) -> HostFirewall {
            let rules = String::from_iter(tuples.iter().map(|it| format!("### tuple ### {it}\n")));
            ufw::parse("DEFAULT_INPUT_POLICY=\"DROP\"", &rules)
        }
    }
}
