//! Diskless SBD: the watchdog resets a node that has lost quorum, and the other nodes wait for that.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::sys::process;

pub(crate) const UNIT: &str = "sbd.service";
/// Two nodes that lose contact would both keep quorum.
pub(crate) const MIN_NODES: usize = 3;
/// A drop-in that reloads a manually loaded softdog after a reboot.
pub(crate) const LOAD_SOFTDOG: &str =
    "# Written by `baton setup`.\n[Service]\nExecStartPre=-/bin/sh -c 'test -e /dev/watchdog || modprobe softdog'\n";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Watchdog {
    #[default]
    Missing,
    Idle,
    /// SBD is running.
    Armed,
}

pub(crate) fn watchdog() -> Watchdog {
    match (process::named("sbd"), Path::new("/dev/watchdog").exists()) {
        (Some(_), _) => Watchdog::Armed,
        (None, true) => Watchdog::Idle,
        (None, false) => Watchdog::Missing,
    }
}

/// `SBD_DELAY_START`: a node that boots quickly must not rejoin before the others consider it fenced.
pub(crate) fn settings(watchdog_seconds: u32) -> String {
    format!(
        "# Written by `baton setup`.\nSBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT={watchdog_seconds}\n\
         SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes\nSBD_DELAY_START=yes\nSBD_OPTS=\n"
    )
}
