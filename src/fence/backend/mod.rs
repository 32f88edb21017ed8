//! The devices. Each is one file with a [`Backend`], and one name here.

mod address;
mod dns_cache;
mod snmp_credentials;

use super::options::{FenceOption, Options};
use super::power::FenceDevice;
use crate::error::{Error, Result};
use crate::sys::command::{Command, Output};
use crate::sys::deadline::Deadline;

macro_rules! backends {
    ($($file:ident)*) => {
        $(mod $file;)*
        const BACKENDS: &[Backend] = &[$($file::BACKEND),*];
    };
}

backends! {
    cloud
    connectivity
    docker
    ipmi
    libvirt
    manual
    redfish
    snmp_pdu
}

/// A kind of device, with all that is its own.
struct Backend {
    /// What the option `backend` calls it; several names where the same file serves several makers.
    names: &'static [&'static str],
    /// What it switches, what a plug is there, and what its users must know.
    about: &'static str,
    /// The options that no other backend has.
    options: &'static [FenceOption],
    /// Makes the device that the options name. No exchange with it yet: the deadline is for finding its address and for
    /// programs that print a password.
    open: fn(&Options, Deadline) -> Result<Box<dyn FenceDevice>>,
}

pub(super) fn names() -> Vec<&'static str> {
    BACKENDS.iter().flat_map(|backend| backend.names).copied().collect()
}

pub(super) fn options() -> impl Iterator<Item = &'static FenceOption> {
    BACKENDS.iter().flat_map(|backend| backend.options)
}

/// A paragraph about each.
pub(super) fn descriptions() -> impl Iterator<Item = String> {
    BACKENDS.iter().map(|backend| {
        let plural = if backend.names.len() > 1 { "s" } else { "" };
        format!(
            "Backend{plural} \"{}\": {}",
            backend.names.join("\", \""),
            backend.about
        )
    })
}

pub(super) fn open(options: &Options, deadline: Deadline) -> Result<Box<dyn FenceDevice>> {
    let name = options.values.text("backend").unwrap_or_default();
    let found = BACKENDS.iter().find(|backend| backend.names.contains(&name));
    let unknown = || Error::parameter("backend", name, format!("must be one of: {}", names().join(", ")));
    (found.ok_or_else(unknown)?.open)(options, deadline)
}

/// Runs a program that asks the device. If it does not end in time, it is the device that did not answer.
fn answer(command: &Command, device: &str, deadline: Deadline) -> Result<Output> {
    command.run(deadline).map_err(|error| match error {
        Error::Command { .. } if deadline.expired() => deadline.timeout(format!("a response from {device}")),
        other => other,
    })
}
