//! The timing profiles.

use std::time::Duration;

use crate::cluster::corosync;
use crate::context::ClusterContext;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Timing {
    /// A stall of 5 s, such as a virtual machine snapshot, causes no failover
    Production,
    /// Detects a hung server or a lost node in about 2 s; for dedicated hardware that never stalls
    Fast,
    /// Like production, but waits 10 s (two nodes) or 18 s for a silent node instead of 7 s
    Tolerant,
}

/// In seconds, except for the token.
pub(crate) struct Timeouts {
    /// Corosync's token timeout, in milliseconds.
    pub(crate) token: u64,
    /// The agent's parameters.
    pub(crate) agent: &'static [(&'static str, &'static str)],
    pub(crate) monitor: u32,
    /// For `demote` and `notify`, which may wait for a hung server several times.
    pub(crate) demote: u32,
    /// How long a replica waits for its source before it reconnects.
    pub(crate) replica_net: u32,
    pub(crate) watchdog: u32,
    /// When two nodes lose contact, a delay lets the primary's node win the fencing race. This is the longest that setup
    /// chooses without a drill.
    pub(crate) fencing_delay: u64,
}

/// The fencing delay in seconds for a device of which nothing was measured.
pub(crate) const UNKNOWN_DEVICE_DELAY: u64 = 10;
/// The primary's node may have to elect itself coordinator before it fences.
const SHORTEST_DELAY: u64 = 3;
/// How long a machine may run on after its device has accepted the request to power it off.
const SWITCHING: Duration = Duration::from_secs(1);

/// Commits of a new cluster wait for a replica until two monitors in a row have seen no acknowledgement.
pub(crate) const EARLY_FALLBACK: (&str, &str) = ("alone_after", "1s");

/// The cluster options of every profile.
pub(crate) const CLUSTER_OPTIONS: [(&str, &str); 2] = [
    // After the loss of a node, Pacemaker reads the CIB while its own updates are pending, and then waits a second before it
    // tries again. This lets them finish.
    ("transition-delay", "40ms"),
    // On a busy database server, Pacemaker would otherwise run one action at a time.
    ("load-threshold", "10000%"),
];

impl Timing {
    pub(crate) const fn timeouts(self) -> Timeouts {
        match self {
            Timing::Production => Timeouts {
                token: 3200,
                agent: &[("hang_timeout", "8s"), ("write_timeout", "10s")],
                monitor: 30,
                demote: 60,
                replica_net: 10,
                watchdog: 20,
                fencing_delay: UNKNOWN_DEVICE_DELAY,
            },
            Timing::Fast => Timeouts {
                token: 1000,
                agent: &[("hang_timeout", "2s")],
                monitor: 10,
                demote: 30,
                replica_net: 4,
                watchdog: 5,
                fencing_delay: SHORTEST_DELAY,
            },
            Timing::Tolerant => Timeouts {
                token: corosync::LONG_TOKEN,
                ..Timing::Production.timeouts()
            },
        }
    }

    /// The profile of a cluster's watchdogs. A new node's must match the time that the others wait for it.
    pub(crate) fn of_watchdogs(context: &ClusterContext) -> Timing {
        let names = ["fencing-watchdog-timeout", "stonith-watchdog-timeout"];
        match names.iter().find_map(|name| context.configuration.option(name)) {
            Some(timeout) if timeout == Timing::Production.watchdog_fencing() => Timing::Production,
            _ => Timing::Fast,
        }
    }

    /// The value of `stonith-watchdog-timeout`.
    pub(crate) fn watchdog_fencing(self) -> String {
        format!("{}s", 2 * self.timeouts().watchdog)
    }
}

/// The fencing delay in seconds for a device that took this long. Twice that leaves a margin for a busy device.
pub(crate) fn fencing_delay(measured: Duration) -> u64 {
    let twice = u64::try_from((2 * measured).as_millis().div_ceil(1000)).unwrap_or(u64::MAX);
    twice.max(SHORTEST_DELAY)
}

/// The same for a device that took this long to report a node's status. A power-off request begins with such a query.
pub(crate) fn estimated_fencing_delay(status: Duration) -> u64 {
    fencing_delay(2 * status + SWITCHING)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fencing_delay_is_twice_the_measured_time_and_at_least_three_seconds() {
        let delays = [200, 1600, 11_000].map(|millis| fencing_delay(Duration::from_millis(millis)));
        assert_eq!(delays, [3, 4, 22]);
    }

    #[test]
    fn a_device_that_answers_slowly_gets_a_longer_estimate() {
        let delays = [20, 250, 1000, 2000].map(|millis| estimated_fencing_delay(Duration::from_millis(millis)));
        assert_eq!(delays, [3, 3, 6, 10]);
    }
}
