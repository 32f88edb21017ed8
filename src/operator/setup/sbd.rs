//! Fencing without a device (diskless SBD): the watchdog of a machine that has lost the majority resets it, and the others wait for that.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::plan::{Visit, Wanted};
use crate::operator::trouble::Trouble;
use crate::sys::process;

pub(super) const PACKAGE: &str = "sbd";
/// Of two nodes that lose each other, each would take itself for the majority.
pub(super) const LEAST_NODES: usize = 3;
/// For crmsh: twice the watchdog's time.
pub(super) const PROPERTY: &str = "property stonith-watchdog-timeout=10s";
/// The delay: a machine that boots quickly must not be back before the others count it as off.
const SETTINGS: &str = "# Written by `baton setup`.\nSBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT=5\n\
                        SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes\nSBD_DELAY_START=yes\nSBD_OPTS=\n";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Watchdog {
    #[default]
    Missing,
    Idle,
    /// SBD runs.
    Armed,
}

/// That of this machine.
pub(super) fn watchdog() -> Watchdog {
    match (process::named("sbd"), Path::new("/dev/watchdog").exists()) {
        (Some(_), _) => Watchdog::Armed,
        (None, true) => Watchdog::Idle,
        (None, false) => Watchdog::Missing,
    }
}

/// What keeps this node from fencing itself.
pub(super) fn obstacle(wanted: &Wanted, visit: &Visit) -> Option<Trouble> {
    let (problem, next) = match visit.seen.watchdog {
        Watchdog::Missing if wanted.sbd => (
            "it has no /dev/watchdog, which --sbd needs. Where neither the board nor the hypervisor offers one, the \
             kernel's own is better than none",
            "modprobe softdog && echo softdog >/etc/modules-load.d/softdog.conf".to_owned(),
        ),
        // Pacemaker would end there as soon as it is told of watchdogs.
        Watchdog::Idle if wanted.sbd && visit.seen.in_cluster => (
            "SBD can only start together with the cluster, which runs there already. One node after the other",
            format!(
                "apt-get install sbd && systemctl enable sbd && baton pause {0} && systemctl restart corosync pacemaker     \
                 # then: baton resume {0}",
                visit.node
            ),
        ),
        _ => return None,
    };
    Some(Trouble::on(&visit.node, problem, Some(next)))
}

/// SBD starts with corosync, and in no other way.
pub(super) fn changes() -> [Change; 3] {
    [
        Change::write("/etc/default/sbd", SETTINGS),
        Change::run("systemctl stop pacemaker.service corosync.service"),
        Change::run("systemctl enable sbd.service"),
    ]
}
