//! The part of a switchover that runs on the primary's node: holds new connections, lets the others finish, and requests the move.
//!
//! No safety depends on it. The demotion ends whatever is left, and everything here expires by itself.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::raise_score;
use crate::cluster::configuration::Configuration;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::floating_ip;
use crate::health::Health;
use crate::health::snapshot::{DIRECTORY, drain_file};
use crate::mysql::admin::drain::Drain;
use crate::output;
use crate::platform::hold::Hold;
use crate::platform::systemd;
use crate::remote::Node;
use crate::sys::deadline::Deadline;
use crate::sys::signals::SignalGuard;
use crate::sys::{clock, files};

/// For open transactions and requests.
pub(super) const FINISH: Duration = Duration::from_secs(2);
/// For Pacemaker to take the virtual IP away and demote the server.
const LEAVE: Duration = Duration::from_secs(4);
/// After this, a killed command holds nothing.
const EXPIRY: Duration = Duration::from_secs(7);
/// Two health checks of packaging/haproxy.cfg, and a margin.
const PROXY_NOTICE: Duration = Duration::from_millis(500);
const REMOTE_LIMIT: Duration = Duration::from_secs(30);
const STEP: Duration = Duration::from_millis(20);

#[derive(Serialize, Deserialize)]
pub(super) struct Drained {
    /// From when new connections were held until this answer.
    pub(super) held: Duration,
    /// The connections that were still busy after [`FINISH`].
    pub(super) interrupted: usize,
}

/// Drains `from`, and raises the score of `to`. After an error, that may or may not have been done.
pub(super) fn run(context: &mut ClusterContext, from: &str, to: &str) -> Result<Drained> {
    if from == context.own_name {
        return here(context, to);
    }
    let arguments = ["drain", to, "--resource", &context.resource.id];
    let answer: std::result::Result<Drained, String> =
        Node::connect(from)?.query(&arguments, String::new(), REMOTE_LIMIT)?;
    answer.map_err(Error::State)
}

/// `baton drain`: the other end of [`run`].
pub(crate) fn serve(context: &mut ClusterContext, to: &str) -> Result<Health> {
    output::say(&output::shown(&here(context, to).map_err(|error| error.to_string()))?);
    Ok(Health::Fine)
}

fn here(context: &mut ClusterContext, to: &str) -> Result<Drained> {
    let mut drain = Drain::prepare(&context.resource, &context.own_name)?;
    context.refresh()?;
    if !context.is_primary(&context.own_name) || context.score(to).is_none_or(|score| score < 0) {
        return Err(Error::State("the cluster has changed in the meantime".to_owned()));
    }
    let addresses = local_addresses(context)?;
    let _guard = SignalGuard::new()?;
    let notice = Notice::give(&context.resource.id)?;
    // The successor's history counts the pause from Pacemaker's log of this.
    let (name, now) = (
        format!("baton-{}-draining", context.resource.id),
        clock::unix_millis().to_string(),
    );
    context.change("attrd_updater", &["--private", "--name", &name, "--update", &now])?;
    let _hold = (!addresses.is_empty())
        .then(|| Hold::new(&addresses, drain.port, EXPIRY))
        .transpose()?;
    let began = Instant::now();
    let interrupted = drain.run(Deadline::after(FINISH))?;
    context.configuration = Configuration::ask(&context.tools)?;
    let has_left = || Ok((!addresses.iter().any(is_here) && drain.is_demoted()).then_some(()));
    if raise_score(context, to)? && Deadline::after(LEAVE).poll("the demotion", STEP, has_left).is_ok() {
        notice.into_iter().for_each(Notice::keep_for_older_snapshots);
    }
    Ok(Drained {
        held: began.elapsed(),
        interrupted,
    })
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

fn is_here((ip, _): &(IpAddr, u32)) -> bool {
    floating_ip::link_of(*ip).is_ok_and(|link| link.is_some())
}

/// Makes `baton serve` tell load balancers to send no new connections, until it is dropped.
struct Notice(PathBuf);

impl Notice {
    /// Returns when load balancers have had time to see it; none if no health checks are served.
    fn give(resource: &str) -> Result<Option<Notice>> {
        if !systemd::is_active(systemd::SERVE) || !Path::new(DIRECTORY).exists() {
            return Ok(None);
        }
        let notice = Notice(drain_file(Path::new(DIRECTORY), resource));
        notice.write(clock::uptime() + EXPIRY)?;
        Deadline::after(PROXY_NOTICE).pause(PROXY_NOTICE);
        Ok(Some(notice))
    }

    fn write(&self, until: Duration) -> Result<()> {
        files::replace_public(&self.0, until.as_millis().to_string().as_bytes())
    }

    /// The observer's last snapshot still calls this node the primary.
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
