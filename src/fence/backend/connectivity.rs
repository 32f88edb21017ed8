//! No device: the first fencing level of two nodes, which makes a node that has lost its network lose the fencing race.
//!
//! It always fails, so that Pacemaker continues with the next level and no mistake in the levels can count as a fencing.

use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use super::Backend;
use crate::cluster::configuration::Configuration;
use crate::cluster::corosync_conf;
use crate::cluster::fencing::{self, CONNECTIVITY_BACKEND};
use crate::error::{Error, Result};
use crate::fence::options::{Action, Options};
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::fence_device::{Power, power_of};
use crate::sys::deadline::Deadline;
use crate::sys::{clock, ping};

pub(super) const BACKEND: Backend = Backend {
    names: &[CONNECTIVITY_BACKEND],
    about: "no fence device, but a first fencing level for two nodes. It pings the address in ip, such as the gateway, \
        and then fails, so that Pacemaker uses the next level. If there is no reply, it first waits for twice the \
        priority-fencing-delay plus 5 s, so that a peer which still has its network fences first. A primary \
        that has fallen back to asynchronous replication never waits, and its peer always does. If the fence \
        devices report the primary as powered off, Pacemaker skips this level and the priority-fencing-delay. Set \
        pcmk_host_check=status.",
    options: &[],
    open,
};

/// The peer may notice the partition later, and may have to elect itself coordinator.
const MARGIN: Duration = Duration::from_secs(5);
/// The most that a silent device adds to a failover.
const MAX_POWER_QUERY: Duration = Duration::from_secs(3);

/// The value of `ip`. A mistyped one must not fail the status: Pacemaker would skip this level, and the priority delay with it.
struct Reference(String);

fn open(options: &Options, _: Deadline) -> Result<Box<dyn FenceDevice>> {
    if options.action == Action::On {
        return Err(Error::Refused("the connectivity check powers nothing on".to_owned()));
    }
    let ip = options.values.text("ip").unwrap_or_default();
    Ok(Box::new(Reference(ip.to_owned())))
}

/// How long to wait so that the peer fences first: the peer waits for the priority delay, and its device needs less than that again.
fn head_start(cib: Option<&Configuration>) -> Duration {
    2 * cib.and_then(fencing::priority_delay).unwrap_or_default() + MARGIN
}

/// Whether `node` is a primary that is powered off. It cannot fence this node, so the priority delay would only prolong the outage.
///
/// The primary never makes this query, which could use up its head start. If the query times out, the delay applies in full.
fn is_primary_without_power(cib: &Configuration, node: &str) -> bool {
    let delay = fencing::priority_delay(cib).unwrap_or_default();
    if delay.is_zero() || !fencing::is_last_primary(cib, node) {
        return false;
    }
    let deadline = Deadline::after(MAX_POWER_QUERY.min(delay / 3));
    matches!(power_of(cib, node, deadline), Power::Off)
}

impl Reference {
    fn address(&self) -> Result<IpAddr> {
        let invalid = |_| Error::parameter("ip", &self.0, "must be the IP address of a host that answers ping");
        self.0.parse().map_err(invalid)
    }
}

impl FenceDevice for Reference {
    fn describe(&mut self, _: Deadline) -> Result<String> {
        if !ping::answers(self.address()?)? {
            return Err(Error::Refused(format!("{} does not answer ping", self.0)));
        }
        Ok(format!("connectivity check: {} answers ping", self.0))
    }

    /// After an error, Pacemaker skips this level and the priority delay. A node that fences itself must skip it, because Pacemaker then
    /// tries no other level after a failure.
    fn status(&mut self, plug: &str, _: Deadline) -> Result<Status> {
        // The node keeps its name when its host name changes.
        let address = corosync_conf().ok().and_then(|conf| conf.addresses().remove(plug));
        if plug == clock::host_name() || address.is_some_and(|ip| UdpSocket::bind((ip, 0)).is_ok()) {
            return Err(Error::Refused(
                "the connectivity check is only for other nodes".to_owned(),
            ));
        }
        if Configuration::on_disk().is_ok_and(|cib| is_primary_without_power(&cib, plug)) {
            return Err(Error::Refused(format!(
                "connectivity check: {plug} is already powered off, so it is fenced without a delay"
            )));
        }
        Ok(Status::Is(State::On))
    }

    /// Does not ping again while it waits: the peer may have begun to fence this node by then.
    fn switch(&mut self, plug: &str, _: State, _: Deadline) -> Result<()> {
        let ip = self.address()?;
        let cib = Configuration::on_disk().ok();
        let (must_wait, mut finding) = match cib.as_ref().and_then(fencing::irreplaceable_primary) {
            Some(primary) => (primary == plug, format!("only {primary} has every commit")),
            None if ping::answers(ip)? => (false, format!("{ip} answers ping")),
            None => (true, format!("{ip} does not answer ping")),
        };
        if must_wait {
            let wait = head_start(cib.as_ref());
            Deadline::after(wait).pause(wait);
            finding += &format!(", so this node has waited {} s", wait.as_secs());
        }
        Err(Error::Refused(format!(
            "connectivity check: {finding}; leaving {plug} to the next fencing level"
        )))
    }

    fn list(&mut self, _: Deadline) -> Result<Vec<Listed>> {
        self.address().map(|_| Vec::new())
    }
}
