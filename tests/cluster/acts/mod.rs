//! The acts, as data: what goes wrong, and what must happen then. A new act is one entry in the file of its topic.
//!
//! Besides what its script expects, every act ends with the same demands: all nodes are back and replicate, and the cluster
//! shows nothing that is still wrong; every acknowledged write is on every node, and all tables have the same checksums;
//! two servers were never writable together; and
//! the longest time without an acknowledgement, from the script's beginning or its `Measure`, is within the bound, or
//! within three times the bound where an act is played only once. A node that was hit may be quarantined for what it committed
//! and nobody confirmed; then it gets new data.

mod acks;
mod addresses;
mod applier;
mod boot;
mod by_hand;
mod commands;
mod crash;
mod daemons;
mod demotion;
mod disk;
mod doctor;
mod errant;
mod fencing;
mod hooks;
mod interrupted;
mod load;
mod operated;
mod outage;
mod pair;
mod partition;
mod purged;
mod rebuild;
mod restart;
mod status;
mod tls;
mod upgrade;
mod voter;
mod watcher;

use std::time::Duration;

use crate::family::Family;
use crate::script::Step::{self, Cluster};
use crate::setting::Setting;

/// What goes wrong, and what must happen.
pub(crate) struct Act {
    /// Plain words with hyphens; the name of the test has underscores.
    pub(crate) name: &'static str,
    /// One line for somebody who watches.
    pub(crate) story: &'static str,
    /// The longest gap that clients may see, in seconds: the median of several plays.
    pub(crate) bound: u64,
    pub(crate) script: &'static [Step],
}

impl Act {
    pub(crate) fn bound(&self) -> Duration {
        Duration::from_secs(self.bound)
    }

    pub(crate) fn is_possible(&self, setting: Setting) -> bool {
        if setting.nodes == 2 {
            DEMO.contains(&self.name) || COMMANDS.contains(&self.name) || self.is_for_a_pair()
        } else {
            !self.is_for_a_pair()
        }
    }

    fn is_for_a_pair(&self) -> bool {
        self.name.starts_with("pair-")
    }

    /// When it is played in such a lab; none: it says nothing there that it does not say elsewhere.
    pub(crate) fn occasion(&self, setting: Setting) -> Option<Occasion> {
        match (setting.flavour.family(), setting.nodes) {
            (Family::MySql, _) if WITH_ANY_SERVER.contains(&self.name) => None,
            _ if interrupted::ACTS.iter().any(|act| act.name == self.name) => Some(Occasion::NowAndThen),
            _ if upgrade::ACTS.iter().any(|act| act.name == self.name) => Some(Occasion::NowAndThen),
            _ if status::MORE.iter().any(|act| act.name == self.name) => Some(Occasion::NowAndThen),
            _ if VARIANTS.contains(&self.name) => Some(Occasion::NowAndThen),
            (_, 2) if COMMANDS.contains(&self.name) => Some(Occasion::NowAndThen),
            (Family::MySql, 3) if WITH_BOTH_SERVERS.contains(&self.name) => Some(Occasion::EveryRun),
            (Family::MySql, _) => Some(Occasion::NowAndThen),
            (Family::MariaDb, 3) if DEMO.contains(&self.name) => Some(Occasion::NowAndThen),
            (Family::MariaDb, _) => Some(Occasion::EveryRun),
        }
    }
}

/// `make test`, or `make test-more`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    EveryRun,
    NowAndThen,
}

const TOPICS: &[&[Act]] = &[
    crash::ACTS,
    watcher::ACTS,
    daemons::ACTS,
    demotion::ACTS,
    operated::ACTS,
    doctor::ACTS,
    by_hand::ACTS,
    commands::ACTS,
    status::ACTS,
    status::MORE,
    hooks::ACTS,
    applier::ACTS,
    rebuild::ACTS,
    interrupted::ACTS,
    restart::ACTS,
    acks::ACTS,
    partition::ACTS,
    outage::ACTS,
    errant::ACTS,
    purged::ACTS,
    boot::ACTS,
    tls::ACTS,
    load::ACTS,
    disk::ACTS,
    fencing::ACTS,
    addresses::ACTS,
    pair::ACTS,
    voter::ACTS,
    upgrade::ACTS,
];

/// A node that was fenced boots again; while this is off, it does so only when the script says so.
const FENCED_NODES_STAY_OFF: Step = Cluster("crm_attribute --name stonith-action --update off");
const FENCED_NODES_REBOOT: Step = Cluster("crm_attribute --name stonith-action --delete");

/// Fencing begins only after so many seconds, as a management board's may take.
const SLOW_FENCING: Step = Cluster("crm_resource --resource fence --set-parameter delay --parameter-value 6");
const QUICK_FENCING: Step = Cluster("crm_resource --resource fence --delete-parameter delay");

/// What a monitor asks for where a server runs with other settings than the resource has.
pub(crate) const RESTART_DATABASE: Step = Cluster("crm_resource --restart --resource db-clone >/dev/null");

/// The replica's server is stopped, and nobody else's.
const KEEP_REPLICA_AWAY: Step = Step::KeepAway(crate::script::Who::Replica);
const LET_REPLICA_COME: Step = Cluster("crm_resource --clear --resource db-clone --node {replica}");

/// The acts of the demonstration, in this order. They need no third node: every run plays them on two, and with MySQL on three.
pub(crate) const DEMO: [&str; 4] = ["server-killed", "power-off", "switchover", "server-frozen"];
/// Close variants of acts that every run plays, of tests in tests/replication, or of the shutdowns and reboots in tests/bare.
const VARIANTS: &[&str] = &[
    "two-servers-killed-without-writes",
    "watcher-killed",
    "watcher-in-maintenance",
    "watcher-through-upgrade",
    "switchover-one-way",
    "cluster-shut-down-primary-stays-away",
    "only-backlog-is-complete",
    "applier-broken",
    "replica-crashed-with-primary",
    "outage-primary-comes-last",
    "errant-replica-has-more",
    "fencing-only-by-the-target",
    "fencing-answers-late",
    "addresses-server-killed",
    "pair-quarantined-accepted",
    "voter-outage",
    "two-servers-killed",
    "executor-killed",
    "switchover-to-replica-that-just-came",
    "switchover-past-global-lock",
    "disk-read-only",
    "errant-flush",
    "fencing-asked-by-the-target",
    "fencing-each-other",
    "primary-shut-down",
    "cluster-shut-down",
    "standby",
    "hook-veto-other-node",
    "replica-in-maintenance",
    "data-gone",
    "appliers-stopped",
    "restarted-by-somebody-else",
    "pair-outage",
    "pair-errant-analyze",
    "pair-replication-stopped",
    "pair-replica-powered-off",
    "replica-frozen",
    "applier-waits-for-a-lock",
    "only-broken-applier-is-complete",
    "configured-to-boot-open",
    "replication-restarted-by-hand",
    "long-transaction",
    "replication-account-locked",
    "mistyped-parameters",
    "copies-by-hand",
    "baton-switchover-target-dies",
    "controller-killed",
    "switchover-to-lagging-replica",
    "switchover-past-unfinished-work",
    "switchover-to-stuck-applier",
    "disk-hangs",
    "connections-full",
    "pair-replica-written",
    "pair-binlog-reset",
    "pair-replica-far-behind",
    "binary-logs-purged",
    "crash-with-unsynced-logs",
    "restarted-without-its-tail",
    "status-admin-refused",
    "status-promotion-fails",
    "status-connection-fails",
    "status-mistyped-setting",
    "switchover-open-transaction",
];
/// Acts about the commands of `baton` that need no third node either.
const COMMANDS: [&str; 10] = [
    "baton-switchover",
    "baton-switchover-target-dies",
    "baton-pause",
    "baton-restart",
    "doctor",
    "report",
    "duplicate-key-repaired",
    "rebuild-interrupted",
    "rebuild-unasked",
    "rebuild-without-room",
];
/// Acts about what each family of servers does in its own way: every run plays them with both, on three nodes. What needs no
/// Pacemaker, tests/server and tests/replication find out with both.
pub(crate) const WITH_BOTH_SERVERS: [&str; 8] = [
    "server-killed",
    "server-frozen",
    "power-off",
    "switchover",
    "demoted-while-commits-wait",
    "duplicate-key-repaired",
    "last-replica-lost",
    "rebuild-interrupted",
];
/// Acts about what does not depend on the family of the server, or is MariaDB's alone: the tests play them with that.
pub(crate) const WITH_ANY_SERVER: [&str; 13] = [
    "fencing-third-level",
    "fencing-asked-by-the-target",
    "fencing-each-other",
    "fencing-answers-late",
    "fencing-only-by-the-target",
    "addresses-server-killed",
    "addresses-power-off",
    "maintenance",
    "copies-by-hand",
    "controller-killed",
    "executor-killed",
    "voter-primary-powered-off",
    "voter-outage",
];

pub(crate) fn all() -> impl Iterator<Item = &'static Act> {
    TOPICS.iter().copied().flatten()
}

/// The act of this name, written as a test or as a word. Those about old builds and gigabytes are played only when they are named.
pub(crate) fn named(name: &str) -> Option<&'static Act> {
    let mut acts = all().chain(upgrade::WITH_OLD_BUILD).chain([&interrupted::LARGE]);
    acts.find(|act| act.name == name.replace('_', "-"))
}
