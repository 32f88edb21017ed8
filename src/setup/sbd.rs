//! Fencing without a device (diskless SBD): the watchdog of a machine that has lost the majority resets it, and the others wait for that.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::files::FORGET_CLUSTER;
use super::plan::{Visit, Wanted};
use crate::health::problems::Problem;
use crate::sys::process;

pub(super) const PACKAGE: &str = "sbd";
/// Of two nodes that lose each other, each would take itself for the majority.
pub(super) const LEAST_NODES: usize = 3;
/// For crmsh: twice the watchdog's time.
pub(super) const PROPERTY: &str = "property stonith-watchdog-timeout=10s no-quorum-policy=stop";
/// The delay: a machine that boots quickly must not be back before the others count it as off.
const SETTINGS: &str = "# Written by `baton setup`.\nSBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT=5\n\
                        SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes\nSBD_DELAY_START=yes\nSBD_OPTS=\n";
/// For somebody who has loaded the kernel's own watchdog by hand.
const SOFTDOG: &str =
    "# Written by `baton setup`.\n[Service]\nExecStartPre=-/bin/sh -c 'test -e /dev/watchdog || modprobe softdog'\n";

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
pub(super) fn obstacle(wanted: &Wanted, visit: &Visit) -> Option<Problem> {
    let (problem, next) = match visit.seen.watchdog {
        Watchdog::Missing if wanted.sbd => (
            "it has no /dev/watchdog, which --sbd needs. Where neither the board nor the hypervisor offers one, the \
             kernel's own is better than none",
            "modprobe softdog".to_owned(),
        ),
        Watchdog::Idle if wanted.sbd && visit.seen.in_cluster => (
            "SBD can only start together with the cluster, which runs there already. End that first; the database goes on",
            "baton remove --all".to_owned(),
        ),
        Watchdog::Armed if !wanted.sbd && !wanted.adopts && !visit.seen.in_cluster => (
            "SBD runs there, perhaps since an earlier --sbd, and resets the machine when the others are away. Add --sbd, or \
             end it there, on the node with the data first: the last one may be reset by that",
            format!("systemctl disable sbd && {FORGET_CLUSTER}"),
        ),
        _ => return None,
    };
    Some(Problem::on(&visit.node, problem, Some(next)))
}

/// SBD starts with corosync, and in no other way.
pub(super) fn changes() -> [Change; 4] {
    [
        Change::write("/etc/default/sbd", SETTINGS),
        Change::write("/etc/systemd/system/sbd.service.d/baton.conf", SOFTDOG),
        Change::run("systemctl stop pacemaker.service corosync.service"),
        Change::run("systemctl enable sbd.service"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::plan::tests::{visits, wanted};

    #[test]
    fn the_watchdogs_are_among_the_other_properties() {
        let plan = crate::setup::plan::plan(&wanted(), &visits(), None, false).unwrap();
        let nodes = ["web1", "web2", "web3"].map(str::to_owned).to_vec();
        let text = crate::setup::configuration(
            &Wanted {
                sbd: true,
                nodes,
                ..wanted()
            },
            &plan,
            &[],
        );
        assert!(
            text.contains(PROPERTY) && text.matches("property ").count() == 1,
            "{text}"
        );
    }

    #[test]
    fn sbd_begins_and_ends_with_the_cluster() {
        for (sbd, watchdog, in_cluster, is_refused) in [
            (true, Watchdog::Missing, false, true),
            (true, Watchdog::Idle, false, false),
            (true, Watchdog::Idle, true, true),
            (true, Watchdog::Armed, true, false),
            (false, Watchdog::Armed, false, true),
        ] {
            let [mut visit, _] = visits();
            (visit.seen.watchdog, visit.seen.in_cluster) = (watchdog, in_cluster);
            let found = obstacle(&Wanted { sbd, ..wanted() }, &visit);
            assert_eq!(found.is_some(), is_refused, "{sbd} {watchdog:?} {in_cluster}");
        }
    }
}
