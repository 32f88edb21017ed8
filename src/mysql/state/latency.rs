//! How quickly a node responds, as its watcher measures it and its agent publishes it: plain data.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One round of probes, and what has happened since the previous one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// The machine's uptime at its end.
    pub(crate) at_ms: u64,
    pub(crate) span_ms: u64,
    /// A trivial query, counted from when it was due.
    pub(crate) query_us: u64,
    /// A small synced write to the data directory's disk.
    pub(crate) write_us: u64,
    /// A ping of `connectivity_check`: 0 without that parameter, and none if it was lost.
    pub(crate) ping_us: Option<u64>,
    /// The mean wait for a semi-sync acknowledgement, or the wait that this probe timed if that was longer.
    pub(crate) ack_us: u64,
    /// The sum of the waits.
    pub(crate) ack_total_ms: u64,
    pub(crate) work: Work,
}

/// A total, a difference or a rate per second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Work {
    /// Those that a replica has acknowledged.
    pub(crate) commits: u64,
    pub(crate) cpu_ms: u64,
    pub(crate) disk_bytes: u64,
    pub(crate) network_bytes: u64,
    pub(crate) binlog_bytes: u64,
}

impl Work {
    pub(crate) fn combine(self, other: Work, operation: impl Fn(u64, u64) -> u64) -> Work {
        Work {
            commits: operation(self.commits, other.commits),
            cpu_ms: operation(self.cpu_ms, other.cpu_ms),
            disk_bytes: operation(self.disk_bytes, other.disk_bytes),
            network_bytes: operation(self.network_bytes, other.network_bytes),
            binlog_bytes: operation(self.binlog_bytes, other.binlog_bytes),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Bottleneck {
    Cpu,
    Disk,
    Network,
}

impl fmt::Display for Bottleneck {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Bottleneck::Cpu => "CPU or memory",
            Bottleneck::Disk => "disk",
            Bottleneck::Network => "network",
        })
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Speed {
    Normal,
    /// Some probes were slow, or there are too few.
    #[default]
    Unsteady,
    /// The probes have been slow for a while.
    Slow(Bottleneck),
    /// The same on a primary that commits less than before, although no load explains it.
    Failing(Bottleneck),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Latency {
    pub(crate) speed: Speed,
    pub(crate) probe_us: u64,
    /// None if no commit has waited.
    pub(crate) ack_us: Option<u64>,
    /// Acknowledgements have been slow for a while, and neither this primary nor its load explains that.
    pub(crate) has_slow_replica: bool,
    /// This primary's commits do not wait for its slow replicas.
    pub(crate) excludes_replicas: bool,
    /// This replica has no problem that speaks against its promotion.
    pub(crate) is_ready: bool,
    /// This node has recently given up the primary role, because it was slow.
    pub(crate) has_handed_over: bool,
}
