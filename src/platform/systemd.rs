//! Starts, stops, enables and disables systemd units.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// The last one hands the primary role over before a node shuts down.
pub(crate) const CLUSTER: [&str; 3] = ["corosync.service", "pacemaker.service", "baton-handover.service"];
pub(crate) const KEEPALIVED: &str = "keepalived.service";
/// A drop-in for the distribution's database unit. systemctl's refusal points to the unit's status, which shows the description.
pub(crate) const REFUSE_START: &str = "# Written by `baton setup`.\n[Unit]\n\
    Description=Pacemaker manages this server: use baton status, baton restart or baton standby\n\
    RefuseManualStart=yes\n";
/// Debian's units give a database server 900 s to stop.
const LIMIT: Duration = Duration::from_secs(1000);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verb {
    Start,
    Stop,
    Enable,
    Disable,
}

impl Verb {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Verb::Start => "start",
            Verb::Stop => "stop",
            Verb::Enable => "enable",
            Verb::Disable => "disable",
        }
    }

    pub(crate) fn opposite(self) -> Verb {
        match self {
            Verb::Start => Verb::Stop,
            Verb::Stop => Verb::Start,
            Verb::Enable => Verb::Disable,
            Verb::Disable => Verb::Enable,
        }
    }

    pub(crate) fn would_change(self, unit: &str) -> bool {
        match self {
            Verb::Start => !is_active(unit),
            Verb::Stop => is_active(unit),
            Verb::Enable => !is_enabled(unit),
            Verb::Disable => is_enabled(unit),
        }
    }

    pub(crate) fn apply(self, units: &[impl AsRef<str>]) -> Result<()> {
        let mut arguments = vec![self.name()];
        arguments.extend(units.iter().map(AsRef::as_ref));
        systemctl(&arguments)
    }
}

pub(crate) fn drop_in(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}.d/baton.conf")
}

fn is_active(unit: &str) -> bool {
    systemctl(&["is-active", unit]).is_ok()
}

pub(crate) fn is_enabled(unit: &str) -> bool {
    systemctl(&["is-enabled", unit]).is_ok()
}

pub(crate) fn reload() -> Result<()> {
    systemctl(&["daemon-reload"])
}

fn systemctl(arguments: &[&str]) -> Result<()> {
    let command = Command::new("systemctl").args(arguments.iter().copied());
    command.output(Deadline::after(LIMIT)).map(drop)
}
