//! The fault scenarios, as data: what goes wrong, and what must happen then. A new one is one entry in the file of its topic.
//!
//! Besides what its script expects, every scenario ends with the same checks: all nodes are back and replicate; every
//! acknowledged write is on every node, and all servers have the same contents; two servers were never writable together; and
//! the CIB and the server settings are as before. A node that was hit may be quarantined for commits that were never
//! acknowledged; then it is rebuilt.

mod acks;
mod addresses;
mod applier;
mod backup;
mod boot;
mod by_hand;
mod commands;
mod crash;
mod daemons;
mod daily;
mod damage;
mod demotion;
mod disk;
mod doctor;
mod drain;
mod dual_primary;
mod errant;
mod fencing;
mod healing;
mod healing_limits;
mod hooks;
mod interrupted;
mod isolation;
mod load;
mod lone_boot;
mod long_actions;
mod maintenance;
mod outage;
mod pair;
mod partition;
mod preference;
mod purged;
mod rebuild;
mod receiver;
mod reload;
mod restart;
mod routine_operations;
pub(crate) mod slow;
mod status;
mod timing;
mod tls;
mod upgrade;
mod verify;
mod voter;
mod warmup;
mod watcher;

use std::time::Duration;

use lab::{Flavour, Shape};

use crate::script::Step::{self, Cluster};

/// What goes wrong, and what must happen.
pub(crate) struct Scenario {
    /// Plain words with hyphens.
    pub(crate) name: &'static str,
    /// One line that describes it.
    pub(crate) story: &'static str,
    /// The clusters that it suits. A second test needs a reason: the servers, or their numbers, must behave differently in it.
    pub(crate) runs: &'static [(Tier, Shape)],
    /// For `make bench`: the longest pause of the clients with `--timing fast`, in seconds. It counts from the beginning of the
    /// script, or from its `Measure`.
    pub(crate) bound: u64,
    pub(crate) script: &'static [Step],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tier {
    /// CI: `make test-cluster`, or `make test` if tests/tools/run names it.
    Test,
    /// `make release-check`.
    Release,
    /// No test, because another one shows the same. The soak and the benchmarks use the scenario on this cluster too.
    Soak,
}

const MARIADB: Flavour = Flavour::Trixie;
const DEBIAN_12: Flavour = Flavour::Bookworm;
const MYSQL_8_0: Flavour = Flavour::MySql80;
const MYSQL_8_4: Flavour = Flavour::MySql84;
const MYSQL_9: Flavour = Flavour::Sid;

const fn test(flavour: Flavour, nodes: u8) -> (Tier, Shape) {
    (Tier::Test, Shape::new(flavour, nodes))
}

const fn release(flavour: Flavour, nodes: u8) -> (Tier, Shape) {
    (Tier::Release, Shape::new(flavour, nodes))
}

const fn soak(flavour: Flavour, nodes: u8) -> (Tier, Shape) {
    (Tier::Soak, Shape::new(flavour, nodes))
}

impl Scenario {
    pub(crate) fn bound(&self) -> Duration {
        Duration::from_secs(self.bound)
    }

    pub(crate) fn needs_default_timing(&self) -> bool {
        timing::SCENARIOS.iter().any(|scenario| scenario.name == self.name)
    }

    pub(crate) fn suits_production(&self) -> bool {
        match self.name {
            // Doctor and verify rightly object to the workload's MEMORY table.
            "doctor" | "rows-compared" => false,
            // These scripts log in while commits wait, which the workload's account changes prevent on MySQL.
            "ten-crashes" | "crashes-after-commit" | "replica-ahead-after-crash" | "crash-with-unflushed-tail" => false,
            // Their disks, packets and copy rates are too small for it.
            "both-disks-full" | "receiver-fails" | "rebuild-canceled" | "self-healing-canceled" => false,
            // The workload writes faster than its link carries.
            "unstandby-with-backlog" => false,
            // It adds rows outside the binary log.
            "rebuild-interrupted-at-each-stage" => false,
            // These give up commits on purpose, so their clients pause during all faults.
            "pair-boots-alone" | "pair-other-branch-has-newer-cib" | "pair-survivor-was-deregistered" => false,
            // These have small disks, or take the last transaction for their own. restores.rs backs up the workload.
            name => backup::SCENARIOS.iter().all(|scenario| scenario.name != name),
        }
    }

    /// Whether it suits so many nodes, with this family of servers.
    pub(crate) fn suits(&self, lab: Shape) -> bool {
        let is_alike = |shape: &Shape| {
            (shape.nodes, shape.topology) == (lab.nodes, lab.topology) && shape.flavour.family() == lab.flavour.family()
        };
        self.runs.iter().any(|(_, shape)| is_alike(shape))
    }
}

const TOPICS: &[&[Scenario]] = &[
    crash::SCENARIOS,
    watcher::SCENARIOS,
    daemons::SCENARIOS,
    demotion::SCENARIOS,
    routine_operations::SCENARIOS,
    doctor::SCENARIOS,
    by_hand::SCENARIOS,
    commands::SCENARIOS,
    daily::SCENARIOS,
    drain::SCENARIOS,
    status::SCENARIOS,
    hooks::SCENARIOS,
    applier::SCENARIOS,
    rebuild::SCENARIOS,
    interrupted::SCENARIOS,
    restart::SCENARIOS,
    acks::SCENARIOS,
    partition::SCENARIOS,
    outage::SCENARIOS,
    errant::SCENARIOS,
    purged::SCENARIOS,
    boot::SCENARIOS,
    tls::SCENARIOS,
    load::SCENARIOS,
    long_actions::SCENARIOS,
    slow::SCENARIOS,
    warmup::SCENARIOS,
    disk::SCENARIOS,
    fencing::SCENARIOS,
    addresses::SCENARIOS,
    pair::SCENARIOS,
    lone_boot::SCENARIOS,
    maintenance::SCENARIOS,
    isolation::SCENARIOS,
    timing::SCENARIOS,
    reload::SCENARIOS,
    voter::SCENARIOS,
    verify::SCENARIOS,
    healing::SCENARIOS,
    damage::SCENARIOS,
    receiver::SCENARIOS,
    healing_limits::SCENARIOS,
    preference::SCENARIOS,
    preference::WITH_NEWER_SERVER,
    backup::SCENARIOS,
    dual_primary::SCENARIOS,
    upgrade::SCENARIOS,
    upgrade::WITH_OLD_BUILD,
];

/// A node that was fenced boots again; while this is off, it does so only when the script says so.
pub(crate) const FENCED_NODES_STAY_OFF: Step = Cluster("crm_attribute --name stonith-action --update off");
pub(crate) const FENCED_NODES_REBOOT: Step = Cluster("crm_attribute --name stonith-action --delete");

/// Prints the state record without that of the data before a rebuild, which has the same fields.
const RECORD: &str = r#"python3 -c 'import json, sys
record = json.load(sys.stdin)
record.pop("replaced", None)
print(json.dumps(record))' </var/lib/baton/db/record.json"#;

/// Fencing begins only after so many seconds, as a management board's may take.
const SLOW_FENCING: Step = Cluster("crm_resource --resource fence --set-parameter delay --parameter-value 6");
const QUICK_FENCING: Step = Cluster("crm_resource --resource fence --delete-parameter delay");

/// For scenarios that need commits to keep waiting. A new cluster falls back to asynchronous replication after a second.
const LATE_FALLBACK: Step = Cluster(
    "crm_resource --resource db --set-parameter alone_after --parameter-value 20s && \
     for attempt in 1 2 3 4 5 6; do crm_resource --wait --timeout 5s && break; done",
);
const EARLY_FALLBACK: Step = Cluster("crm_resource --resource db --set-parameter alone_after --parameter-value 1s");

/// For scenarios in which an administrator repairs what the node would otherwise repair first.
const WITHOUT_SELF_HEALING: Step = Cluster(
    "crm_resource --resource db --set-parameter self_heal --parameter-value false && \
     for attempt in 1 2 3 4 5 6; do crm_resource --wait --timeout 5s && break; done",
);
const WITH_SELF_HEALING: Step = Cluster("crm_resource --resource db --set-parameter self_heal --parameter-value true");

/// What a monitor asks for where a server runs with other settings than the resource has.
pub(crate) const RESTART_DATABASE: Step = Cluster("crm_resource --restart --resource db-clone >/dev/null");

/// The replica's server is stopped, and nobody else's.
const KEEP_REPLICA_AWAY: Step = Step::KeepAway(crate::script::Who::Replica);
const LET_REPLICA_COME: Step = Cluster("crm_resource --clear --resource db-clone --node {replica}");

pub(crate) fn all() -> impl Iterator<Item = &'static Scenario> {
    TOPICS.iter().copied().flatten()
}

pub(crate) fn named(name: &str) -> lab::Result<&'static Scenario> {
    let found = all().find(|scenario| scenario.name == name);
    found.ok_or_else(|| {
        format!("there is no scenario {name}: `cargo nextest list --test cluster --run-ignored all` names them")
    })
}
