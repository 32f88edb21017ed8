//! The one moment in which nobody can write: the distribution's server stops, and the cluster's starts with the same data.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::prepare::{self, systemctl};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::mysql::admin::overview::Member;
use crate::mysql::admin::provision;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

/// A copy of the CIB, which may contain the password of a fence device. It is in memory, and only root can read it.
const TRIAL: &str = "/run/baton/setup.xml";
const FLOATING_IP: &str = "/usr/lib/ocf/resource.d/baton/floating-ip";
const LOOK: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(200);
/// A clean start takes seconds. Whoever waits longer than this wants the old server back.
const PROMOTION: Duration = Duration::from_secs(90);
const STOP: Duration = Duration::from_secs(120);

/// What serves the database on this node before and after the cluster does.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Former {
    /// That of the server, and of what moves the floating address.
    pub(super) units: Vec<String>,
    /// The file with settings that are of use in a cluster only.
    pub(super) settings: Option<String>,
    /// Addresses that this node has without any unit, with the lengths of their networks.
    pub(super) addresses: Vec<(String, String)>,
}

/// Until the cluster serves, the units stay enabled: a reboot brings the old server back.
pub(super) fn take_over(former: &Former, configuration: &str) -> Result<()> {
    let own_name = clock::host_name();
    let serves = ClusterContext::find(None, LOOK).is_ok_and(|context| context.primary().as_ref() == Some(&own_name));
    if !serves {
        // Pacemaker may not hear of the database before: it would find the running server, and stop it.
        let taken = with_units("stop", former)
            .and_then(|()| load(configuration))
            .and_then(|()| promote(&mut ClusterContext::find(None, LOOK)?));
        if let Err(error) = taken {
            return Err(failure(&error, &former.units.join(" and "), give_back(former)));
        }
    }
    prepare::retire(&former.units).iter().try_for_each(Change::carry_out)
}

/// `former`: what served the database before.
pub(super) fn failure(error: &Error, former: &str, given_back: Result<()>) -> Error {
    let failed = format!("the cluster could not take the database over: {error}");
    Error::State(match given_back {
        Ok(()) => format!("{failed}. It is served by {former} again, as before"),
        Err(error) => format!("{failed}. And it could not be given back to {former}: {error}"),
    })
}

fn with_units(command: &str, former: &Former) -> Result<()> {
    let units = former.units.iter().map(String::as_str);
    systemctl(&std::iter::once(command).chain(units).collect::<Vec<_>>())
}

/// Has crmsh add this to the cluster's configuration, or change it there.
pub(super) fn load(configuration: &str) -> Result<()> {
    crmsh(configuration, None)
}

/// Has crmsh do the same with a copy of the cluster's configuration: it refuses what an agent does not know.
pub(super) fn check(configuration: &str) -> Result<()> {
    let current = Command::new("cibadmin")
        .args(["--query"])
        .output(Deadline::after(LOOK))?;
    files::private_directory(Path::new(files::RUN_DIRECTORY))?;
    files::replace(Path::new(TRIAL), current.as_bytes())?;
    let checked = crmsh(configuration, Some(TRIAL));
    files::remove(Path::new(TRIAL))?;
    checked
}

/// `copy`: a file to change in place of the cluster's configuration.
fn crmsh(configuration: &str, copy: Option<&str>) -> Result<()> {
    if configuration.is_empty() {
        return Ok(());
    }
    let load = Command::new("crm").args(["configure", "load", "update", "-"]);
    let load = match copy {
        Some(copy) => load.variable("CIB_file", copy),
        None => load,
    };
    let output = load.run_with(configuration.as_bytes(), Deadline::after(STOP))?;
    if output.status.success() {
        return Ok(());
    }
    Err(Error::State(format!(
        "crmsh rejected the configuration ({}): {}",
        output.status,
        output.stderr.trim()
    )))
}

/// Waits until clients can write on this node.
pub(super) fn promote(context: &mut ClusterContext) -> Result<()> {
    let mut last = None;
    let promoted = Deadline::after(PROMOTION).poll("a promotion", STEP, || {
        context.refresh()?;
        if let Some(reason) = context.start_failure(&context.own_name) {
            return Err(Error::State(format!("its server did not start: {reason}")));
        }
        let overview = context.overview()?;
        let own = overview.member(&context.own_name);
        last = own.and_then(|member| Some(member.condition.as_ref()?.reason.clone()));
        let serves = own.is_some_and(Member::is_writable) && context.addresses_are_on(&context.own_name);
        Ok((serves && context.primary().as_ref() == Some(&context.own_name)).then_some(()))
    });
    promoted.map_err(|error| match last {
        Some(reason) => Error::State(format!("{error}: {reason}")),
        None => error,
    })
}

/// Has the cluster stop its server and forget it, and brings back what serves without it. That is tried also where the cluster
/// does not do its part: data that a server still uses are locked, and somebody must serve them.
pub(super) fn give_back(former: &Former) -> Result<()> {
    let ended = ClusterContext::find(None, LOOK).map_or(Ok(()), |context| end(&context));
    if let Some(settings) = &former.settings {
        files::remove(Path::new(settings))?;
    }
    prepare::allow()?;
    with_units("start", former)?;
    former.addresses.iter().try_for_each(keep)?;
    ended
}

fn end(context: &ClusterContext) -> Result<()> {
    // A reboot ends that: whoever serves then, the cluster must not stop it.
    let pause = ["--node", &context.own_name, "--name", "standby", "--lifetime", "reboot"];
    context.change("crm_attribute", &[&pause[..], &["--update", "on"]].concat())?;
    Deadline::after(STOP).poll("the end of the cluster's server", STEP, || {
        let server = provision::look(&context.resource, &context.own_name)?;
        Ok(server.is_none_or(|server| !server.running).then_some(()))
    })?;
    // This cluster has nothing else. What names a resource goes first.
    ["constraints", "resources"].iter().try_for_each(|section| {
        let path = format!("/cib/configuration/{section}/*");
        context.change("cibadmin", &["--delete-all", "--force", "--xpath", &path])
    })?;
    context.change("crm_attribute", &[&pause[..], &["--delete"]].concat())
}

/// Has an address that the cluster gave up, and that applications use.
fn keep((ip, length): &(String, String)) -> Result<()> {
    let start = Command::new(FLOATING_IP)
        .args(["start"])
        .variable("OCF_RESKEY_ip", ip)
        .variable("OCF_RESKEY_cidr_netmask", length);
    start.output(Deadline::after(LOOK)).map(drop)
}
