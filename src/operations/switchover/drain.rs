//! The part of a switchover that runs on the primary's node: holds new connections, lets the others finish, and requests the move.
//! In a dual-primary pair, that request is the node's standby.
//!
//! Data safety does not depend on the drain. The demotion ends the remaining connections, and everything set up here expires by itself.
//!
//! A client on the primary's own node is held only if its source address is not the virtual IP. A held client gets an error if the
//! virtual IP is down for 3 s, because ARP resolution then fails.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::raise_score;
use crate::cluster::admin::Standby;
use crate::cluster::configuration::{Configuration, Resource};
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::{Error, Result, seconds};
use crate::floating_ip::{self, Relay};
use crate::health::Health;
use crate::health::snapshot::{DIRECTORY, drain_file};
use crate::keys;
use crate::mysql::admin::drain::Drain;
use crate::mysql::records::stored;
use crate::output;
use crate::platform::hold::Hold;
use crate::platform::systemd;
use crate::remote::Node;
use crate::sys::deadline::Deadline;
use crate::sys::signals::SignalGuard;
use crate::sys::{clock, files};

/// How long open transactions and requests may take to finish.
const FINISH_TIMEOUT: Duration = Duration::from_secs(2);
/// How long Pacemaker may take to remove the virtual IP and demote the server.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(4);
/// How long the virtual IP may take to start on the new primary. After that, the clients' own retries are as quick as a relay.
const VIP_START_TIMEOUT: Duration = Duration::from_secs(2);
/// After this time, new connections are no longer held, even if the command was killed.
const HOLD_EXPIRY: Duration = Duration::from_secs(7);
/// Two health checks of packaging/haproxy.cfg, and a margin.
const PROXY_NOTICE_DELAY: Duration = Duration::from_millis(500);
const REMOTE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Serialize, Deserialize)]
pub(crate) struct Drained {
    /// From when new connections were held until this answer.
    pub(super) held: Duration,
    /// The connections that were still busy after [`FINISH_TIMEOUT`].
    interrupted: usize,
}

/// Drains `from`, and requests the move to `to`. Prints what clients lose. Without a result, the move may not have been requested.
pub(crate) fn run(context: &mut ClusterContext, from: &str, to: &str) -> Option<Drained> {
    context.recorder.note_change();
    let drained = on_node(context, from, to);
    match &drained {
        Ok(Drained { interrupted: 0, .. }) => {}
        Ok(Drained { interrupted, .. }) => output::say(&format!(
            "Connections that were still busy after {}, and were reset: {interrupted}.",
            seconds(FINISH_TIMEOUT)
        )),
        Err(error) => output::say_wrapped(
            "",
            &format!("{from} is not drained, so its open transactions are rolled back: {error}"),
        ),
    }
    drained.ok()
}

fn on_node(context: &mut ClusterContext, from: &str, to: &str) -> Result<Drained> {
    if from == context.own_name {
        return drain_and_move(context, to, Standby::UntilEnded);
    }
    let arguments = ["drain", to, "--resource", &context.resource.id];
    let answer: std::result::Result<Drained, String> =
        Node::connect(from)?.query(&arguments, String::new(), REMOTE_TIMEOUT)?;
    answer.map_err(Error::State)
}

/// `baton drain`: the other end of [`run`].
pub(crate) fn serve(context: &mut ClusterContext, to: &str) -> Result<Health> {
    output::say(&output::to_json(
        &drain_and_move(context, to, Standby::UntilEnded).map_err(|error| error.to_string()),
    )?);
    Ok(Health::Fine)
}

/// `standby`: how long a dual-primary node stays out of service.
pub(crate) fn drain_and_move(context: &mut ClusterContext, to: &str, standby: Standby) -> Result<Drained> {
    let mut drain = Drain::prepare(&context.resource, &context.own_name)?;
    context.refresh()?;
    if !context.is_primary(&context.own_name) || !can_take_over(context, to) {
        return Err(Error::State("the cluster has changed in the meantime".to_owned()));
    }
    let addresses = local_addresses(context)?;
    let _guard = SignalGuard::new()?;
    let notice = Notice::give(&context.resource.id)?;
    // Pacemaker logs this attribute change, and the new primary's history measures the write pause from that log entry.
    let name = keys::DRAINING.name(&context.resource.id);
    let now = clock::unix_millis().to_string();
    context.change().set_private(&name, &now)?;
    let relays = open_relays(context, &addresses, drain.port);
    let _hold = (!addresses.is_empty())
        .then(|| Hold::new(&addresses, drain.port, HOLD_EXPIRY))
        .transpose()?;
    let began = Instant::now();
    let interrupted = drain.run(Deadline::after(FINISH_TIMEOUT))?;
    let has_left = || Ok((!addresses.iter().any(is_here) && drain.is_demoted()).then_some(()));
    if request_move(context, to, standby)?
        && Deadline::after(DEMOTION_TIMEOUT)
            .poll("the demotion", POLL_INTERVAL, has_left)
            .is_ok()
    {
        notice.into_iter().for_each(Notice::keep_for_older_snapshots);
        // Ignores an error: without the relay, clients only wait longer.
        let _ = relay(context, to, &addresses, relays);
    }
    Ok(Drained {
        held: began.elapsed(),
        interrupted,
    })
}

fn can_take_over(context: &ClusterContext, to: &str) -> bool {
    match context.topology() {
        Topology::Standalone | Topology::SinglePrimary => context.score(to).is_some_and(|score| score >= 0),
        Topology::DualPrimary => context.is_primary(to),
    }
}

/// Returns whether Pacemaker has a reason to move the clients now.
fn request_move(context: &mut ClusterContext, to: &str, standby: Standby) -> Result<bool> {
    if context.topology() == Topology::DualPrimary {
        context.refresh()?;
        let is_possible = can_take_over(context, to);
        if is_possible {
            context.put_in_standby(&context.own_name, standby)?;
        }
        return Ok(is_possible);
    }
    context.configuration = Configuration::ask(&context.tools)?;
    raise_score(context, to)
}

/// The primary's virtual IPs that are on this node, each with its interface.
fn local_addresses(context: &ClusterContext) -> Result<Vec<(IpAddr, u32)>> {
    let mut addresses = Vec::new();
    for resource in context.addresses() {
        if let Some(Ok(ip)) = resource.parameters.get("ip").map(|ip| ip.parse())
            && let Some(link) = floating_ip::link_of(ip)?
        {
            addresses.push((ip, link));
        }
    }
    Ok(addresses)
}

/// Opens no relay in a cloud, whose network carries neither address announcements nor relayed packets.
fn open_relays(context: &ClusterContext, addresses: &[(IpAddr, u32)], port: u16) -> Vec<Relay> {
    let is_in_cloud = |vip: &Resource| vip.parameters.get("provider").is_some_and(|name| name != "local");
    if context.addresses().iter().any(is_in_cloud) {
        return Vec::new();
    }
    let open = |(ip, link): &(IpAddr, u32)| Relay::open(*ip, *link, port).ok().flatten();
    addresses.iter().filter_map(open).collect()
}

/// Passes the held connections on, once the virtual IPs have arrived.
fn relay(context: &ClusterContext, to: &str, addresses: &[(IpAddr, u32)], mut relays: Vec<Relay>) -> Result<()> {
    if relays.is_empty() {
        return Ok(());
    }
    Deadline::after(VIP_START_TIMEOUT).poll("the virtual IP", POLL_INTERVAL, || {
        let is_back = addresses.iter().any(is_here);
        Ok((is_back || relays.iter_mut().all(Relay::collect)).then_some(()))
    })?;
    // Relays only if `to` was promoted. After a failed promotion, Pacemaker may briefly start the virtual IPs on the read-only node.
    let epoch = stored::epoch(&Configuration::ask(&context.tools)?, &context.resource.id)?;
    if context.topology() == Topology::DualPrimary || epoch.is_some_and(|epoch| epoch.node == to) {
        relays.iter().for_each(Relay::pass_on);
    }
    Ok(())
}

fn is_here((ip, _): &(IpAddr, u32)) -> bool {
    floating_ip::link_of(*ip).is_ok_and(|link| link.is_some())
}

/// Makes `baton serve` tell load balancers to send no new connections, until it is dropped.
struct Notice(PathBuf);

impl Notice {
    /// Returns once load balancers have had time to see the notice. Returns `None` if no health checks are served.
    fn give(resource: &str) -> Result<Option<Notice>> {
        if !systemd::is_active(systemd::SERVE) || !Path::new(DIRECTORY).exists() {
            return Ok(None);
        }
        let notice = Notice(drain_file(Path::new(DIRECTORY), resource));
        notice.write(clock::uptime() + HOLD_EXPIRY)?;
        Deadline::after(PROXY_NOTICE_DELAY).pause(PROXY_NOTICE_DELAY);
        Ok(Some(notice))
    }

    fn write(&self, until: Duration) -> Result<()> {
        files::replace_public(&self.0, until.as_millis().to_string().as_bytes())
    }

    /// Leaves the notice in place for snapshots taken until now, because the observer's last snapshot still shows this node as the primary.
    fn keep_for_older_snapshots(self) {
        let _ = self.write(clock::uptime());
        std::mem::forget(self);
    }
}

impl Drop for Notice {
    fn drop(&mut self) {
        let _ = files::remove(&self.0);
    }
}
