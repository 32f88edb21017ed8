//! All state that baton keeps for a database resource, in the cluster and on its nodes. docs/state.md is generated from this file.
//!
//! The names and formats are released: other versions of baton read them. `cluster/key.rs` has the types.

use crate::alerts::ledger::Ledger;
use crate::cluster::key::{
    Attribute, ClusterOption, Empty, IfUnreadable, Json, Key, List, Mark, PlainJson, StateFile, Text,
};
use crate::mysql::dual_primary::incidents::Incident;
use crate::mysql::records::commands::CommandRecord;
use crate::mysql::records::history::Promotion;
use crate::mysql::records::repairs::Repair;
use crate::mysql::records::restores::Restore;
use crate::mysql::records::upgrade::Upgrade;
use crate::mysql::records::{comparisons, handover, work};
use crate::mysql::server::stopped_files::StoppedFiles;
use crate::mysql::state::format1::Standing;
use crate::mysql::state::{
    ActionFailure, Backlog, BackupReport, BackupSettings, Condition, Epoch, FailingJobs, HookFailure, Latency,
    NodeReport, Notices, PositionReport, Progress, Record, RecordedEvents, Sample, SemiSyncStatus, SpeedMemory,
};
use crate::mysql::{Connectivity, Job, StartFailure, admin, dual_primary, rebuild};
use crate::operations::rebuild::Journal;
use crate::services::backup::Shipped;

macro_rules! keys {
    ($($(#[doc = $doc:literal])+ $name:ident: $place:ident<$format:ty> = $id:literal, $rule:ident;)*) => {
        $(
            $(#[doc = $doc])+
            pub(crate) const $name: $place<$format> = Key::new($id, IfUnreadable::$rule);
        )*

        /// The place, name, description and rule of each key.
        #[cfg(test)]
        pub(crate) const ALL: &[(&str, &str, &str, IfUnreadable)] =
            &[$((stringify!($place), $id, concat!($($doc),+), IfUnreadable::$rule)),*];
    };
}

keys! {
    // Promotions and their proof.

    /// The [epoch](proof.md#the-invariant): primary, position, evidence, ancestry and semi-sync replicas.
    EPOCH: ClusterOption<Json<Epoch>> = "epoch", Fail;
    /// The epoch whose loss an administrator has accepted.
    ACCEPTED_LOSS: ClusterOption<Text<u64>> = "accept-loss", Fail;
    /// The node's last role and epoch, its registration number, its quarantine, and whether it served alone.
    RECORD: StateFile<Json<Record>> = "record.json", Fail;
    /// Takes the place of an unreadable record.
    INTERIM_RECORD: StateFile<Json<Record>> = "record.interim.json", Fail;
    /// The record as it was before its migration.
    FORMAT_1_RECORD: StateFile<Text> = "record.json.format-1", Ignore;
    /// The size and time of each data file after a clean shutdown, until the next start.
    STOPPED_FILES: StateFile<Json<StoppedFiles>> = "stopped-files.json", Ignore;
    /// A survivor's position before a promotion.
    POSITION: Attribute<Json<PositionReport>> = "position", Ignore;
    /// A replica's request to be registered for semi-sync.
    SEMI_SYNC_STATUS: Attribute<Json<SemiSyncStatus>> = "acker", Ignore;
    /// A replica's request to be registered, for a primary that writes format 1.
    STANDING: Attribute<PlainJson<Standing>> = "standing", Ignore;
    /// A survivor's position in format 1. It is only deleted.
    VOTE: Attribute<Text> = "vote", Ignore;
    /// The last sample of the server's positions.
    SAMPLE: Mark<Json<Sample>> = "sample", Ignore;
    /// `yes` while an unreadable cluster option blocks promotions.
    BLOCKED: Mark<Text> = "blocked", Ignore;
    /// The change of the epoch for which the primary has raised `admin_epoch`.
    OUTRANKED: Mark<Text> = "outranked", Ignore;

    // What the monitor finds, and since when.

    /// What is wrong on the node.
    CONDITION: Attribute<Json<Condition>> = "condition", Ignore;
    /// Whether the last monitor found a problem.
    UNWELL: Mark<Text<bool>> = "unwell", Ignore;
    /// The node's last failed start or promotion.
    FAILURE: Attribute<Json<ActionFailure>> = "failure", Ignore;
    /// The node's own copy of its last failed start or promotion.
    OWN_FAILURE: Mark<Json<ActionFailure>> = "failure", Ignore;
    /// The port at which new connections to the virtual IP are held after a failed promotion.
    CLIENTS_HELD: Mark<Text<u16>> = "clients-held", Ignore;
    /// What is worth knowing, and does not affect the server: a replaced program, stopped events, failed hooks and checks.
    NOTICES: Attribute<Json<Notices>> = "notices", Ignore;
    /// Exists while the node has notices.
    HAS_NOTICES: Mark<Empty> = "notices", Ignore;
    /// The monitor's side jobs whose last run failed.
    FAILING_JOBS: Mark<Json<FailingJobs>> = "failing-jobs", Ignore;
    /// Whether the watcher is missing or delivers no probes.
    WATCHER_FAILS: Mark<Text<bool>> = "watcher-fails", Ignore;
    /// A replica's backlog.
    BACKLOG: Attribute<Json<Backlog>> = "backlog", Ignore;
    /// The last sample of the applier's progress.
    PROGRESS: Mark<Json<Progress>> = "progress", Ignore;
    /// The position at which the applier stands.
    APPLYING: Mark<Text> = "applying", Ignore;
    /// The position of an unreadable event.
    BAD_EVENT: Mark<Text> = "bad-event", Ignore;
    /// The number of acknowledgements while commits wait for one.
    WAITING: Mark<Text> = "waiting", Ignore;
    /// The setting by which a crash may lose commits.
    RISK: Mark<Text> = "risk", Ignore;
    /// Whether the replica has lost its source.
    DISCONNECTED: Mark<Text<bool>> = "disconnected", Ignore;
    /// Whether the agent is restarting the receiver.
    RESTARTS_RECEIVER: Mark<Text<bool>> = "restarts-receiver", Ignore;
    /// `baton change-passwords` waits for this replica to reconnect with the new password.
    RECONNECT_REQUEST: Mark<Empty> = "reconnect", Ignore;
    /// Whether the primary's disk is full.
    DISK_FULL: Mark<Text<bool>> = "disk-full", Ignore;
    /// When the agent last compared its state with the cluster's.
    COMPARED: Mark<Empty> = "compared", Ignore;
    /// The nodes on which Pacemaker is about to stop the server.
    STOPS: Mark<Text> = "stops", Ignore;
    /// The background worker that starts or stops the server. Its stage is in `job-PID`.
    JOB: Mark<Json<Job>> = "job", Ignore;
    /// A worker's failure, for the start that follows.
    START_FAILURE: Mark<Json<StartFailure>> = "start-failure", Ignore;

    // Slow nodes.

    /// How quickly the node responds.
    LATENCY: Attribute<Json<Latency>> = "latency", Ignore;
    /// The node's published latency, a primary's usual load, and its last reaction to a slow replica.
    SPEED_MEMORY: Mark<Json<SpeedMemory>> = "latency", Ignore;
    /// When the latency was last published.
    LATENCY_PUBLISHED: Mark<Empty> = "latency-figures", Ignore;
    /// The epoch of this primary.
    TERM: Mark<Text<u64>> = "term", Ignore;
    /// Whether acknowledgements are slow.
    SLOW_REPLICA: Mark<Text<bool>> = "slow-replica", Ignore;
    /// Whether this primary is slow, and its commit rate has fallen.
    SLOW_PRIMARY: Mark<Text<bool>> = "slow-primary", Ignore;
    /// The agent has withdrawn the promotion score, so a demotion does not wait for a slow server.
    SCORE_WITHDRAWN: Mark<Empty> = "score-withdrawn", Ignore;
    /// When this replica last read its primary's latency.
    PRIMARY_CHECKED: Mark<Empty> = "primary-checked", Ignore;
    /// The last automatic handover of a slow primary.
    HANDOVER: ClusterOption<Json<handover::Record>> = "handover", Ignore;
    /// Why this replica's last attempt at a handover failed.
    HANDOVER_ERROR: Mark<Text> = "handover-error", Ignore;
    /// Held during an attempt at a handover.
    HANDOVER_LOCK: Mark<Empty> = "handover.lock", Ignore;

    // Upgrades.

    /// The [upgrade](upgrading.md) that is under way.
    UPGRADE: ClusterOption<Json<Upgrade>> = "upgrade", Ignore;
    /// Held while this node prepares a copy for a MySQL server of a newer series.
    DONOR_LOCK: Mark<Empty> = "donor.lock", Ignore;

    // The connectivity check.

    /// Whether the node's pings are `stable` or `lost`.
    REPLIES: Attribute<Text> = "connectivity", Ignore;
    /// The result of the last connectivity check.
    CONNECTIVITY: Mark<PlainJson<Connectivity>> = "connectivity", Ignore;
    /// Whether the last ping was answered.
    PING_ANSWERED: Mark<Text<bool>> = "ping-answered", Ignore;
    /// When a ping last failed.
    PING_FAILED: Mark<Empty> = "ping-failed", Ignore;
    /// Exists if the node was promoted since the last answered ping.
    PROMOTED_WITHOUT_PING: Mark<Empty> = "promoted-without-ping", Ignore;

    // The history.

    /// The last 20 promotions.
    HISTORY: ClusterOption<List<Promotion>> = "history", Fail;
    /// The last epoch whose promotion succeeded here.
    PROMOTED: Mark<Text<u64>> = "promoted", Ignore;
    /// The last epoch that a monitor has seen this node serve.
    PROMOTION_SEEN: Mark<Text<u64>> = "promotion", Ignore;
    /// The last epoch that this node has added to the history.
    PROMOTION_WRITTEN: Mark<Text<u64>> = "history", Ignore;
    /// When a diverged node last checked the history.
    RETRACTION_CHECKED: Mark<Empty> = "retraction", Ignore;
    /// The seconds that it took to detect a failure. The successor reads this and the next two from Pacemaker's log.
    DETECTION_TIME: Attribute<Text<f64>> = "waited", Ignore;
    /// When a switchover began to hold new connections.
    DRAINING: Attribute<Text> = "draining", Ignore;
    /// The epoch that ended because its primary was slow.
    SLOW_EPOCH: Attribute<Text<u64>> = "slow", Ignore;

    // Hooks and scheduled events.

    /// The last failure of this hook.
    PRE_PROMOTE_FAILURE: Mark<Json<HookFailure>> = "pre_promote_hook", Ignore;
    /// The last failure of this hook.
    POST_PROMOTE_FAILURE: Mark<Json<HookFailure>> = "post_promote_hook", Ignore;
    /// The last failure of this hook.
    PRE_DEMOTE_FAILURE: Mark<Json<HookFailure>> = "pre_demote_hook", Ignore;
    /// The last failure of this hook.
    POST_DEMOTE_FAILURE: Mark<Json<HookFailure>> = "post_demote_hook", Ignore;
    /// The epoch whose post-promote hook has yet to run.
    POST_PROMOTE_DUE: Mark<Text> = "post-promote-due", Ignore;
    /// The epoch whose demotion hooks have run.
    DEMOTED: Mark<Text> = "demoted", Ignore;
    /// The epoch and the process of the last server that survived its demotion.
    STEPPED_DOWN: Mark<Text> = "stepped-down", Ignore;
    /// Which scheduled events are enabled.
    EVENTS: ClusterOption<Json<RecordedEvents>> = "events", Fail;
    /// The events that this primary has recorded.
    EVENTS_SEEN: Mark<Text> = "events", Ignore;
    /// When it last compared its events with the cluster option.
    EVENTS_COMPARED: Mark<Empty> = "events-compared", Ignore;

    // Commands and services.

    /// What the node's `baton maintain` has found, and waits for.
    REPORT: Attribute<Json<NodeReport>> = "report", Ignore;
    /// The backups, restores and rebuilds that the node's processes run. It expires unless it is renewed.
    WORK: Attribute<Json<work::Lease>> = "work", Fail;
    /// A directory with a file for each running backup, restore or rebuild.
    WORK_FILES: Mark<Empty> = "work", Fail;
    /// A [long command](maintenance.md#interrupted-commands) that is running or was interrupted. The name ends with its subject.
    COMMANDS: ClusterOption<Json<CommandRecord>> = "command", Ignore;
    /// The `--fence` options of an unfinished `baton add`. The name ends with `-NODE`.
    ADDED_FENCE_DEVICES: StateFile<Text> = "fence-devices", Ignore;
    /// The last 10 restores into the primary.
    RESTORES: ClusterOption<List<Restore>> = "restores", Fail;
    /// [Damage](rebuild.md#corrupt-files) that was confirmed, with its evidence.
    DAMAGE: StateFile<Json<admin::damage::Noted>> = "damage.json", Ignore;
    /// The tables that `baton verify` has found to differ.
    VERIFIED: ClusterOption<Json<comparisons::Record>> = "verified", Fail;
    /// When a node with non-transactional tables has crashed, until they are compared. The name ends with `-NODE`.
    CRASHED: ClusterOption<Text> = "crashed", Ignore;
    /// A node's last 10 automatic repairs. The name ends with `-NODE`.
    REPAIRS: ClusterOption<List<Repair>> = "repairs", Fail;
    /// The rows that a repair has deleted, as SQL.
    REPLACED_ROWS: StateFile<Text> = "replaced-rows.sql", Ignore;
    /// The node's recent automatic rebuilds.
    REBUILDS: StateFile<Json<Journal>> = "rebuilds.json", Fail;
    /// The cause of an unfinished automatic rebuild.
    AUTOMATIC_REBUILD: StateFile<Text> = "automatic-rebuild", Ignore;
    /// The output of a rebuild by `on_divergence`.
    REBUILD_LOG: StateFile<Text> = "rebuild.log", Ignore;
    /// When a rebuild by `on_divergence` was last started.
    REBUILD_STARTED: Mark<Empty> = "rebuild", Ignore;
    /// Asks the running rebuild to end.
    REBUILD_CANCELED: Mark<Empty> = "rebuild.cancel", Ignore;
    /// A recipient's request for a copy.
    COPY_REQUEST: Attribute<PlainJson<rebuild::Request>> = "copy", Ignore;
    /// The version of the donor's system tables.
    COPY_VERSION: Attribute<Text> = "copy-version", Ignore;
    /// The request's fingerprint, and why the donor has failed.
    COPY_ERROR: Attribute<Text> = "copy-error", Ignore;
    /// A request to check a server's options.
    OPTIONS_REQUEST: Attribute<Text> = "check-options", Ignore;
    /// The reply to that request.
    OPTIONS_REPLY: Attribute<PlainJson<admin::options::Reply>> = "checked-options", Ignore;
    /// The backup settings.
    BACKUP_SETTINGS: ClusterOption<Json<BackupSettings>> = "backup", Fail;
    /// The node's report on its [backups](backup.md#files).
    BACKUP_REPORT: Attribute<Json<BackupReport>> = "backup", Ignore;
    /// The settings for which the node has created its backup directory.
    BACKUP_REVISION: StateFile<Text> = "backup-revision", Ignore;
    /// The last successful run of the shipping command.
    SHIPPED: StateFile<Json<Shipped>> = "shipped.json", Ignore;
    /// The ledger of alerts. Each node keeps a copy in `/var/lib/baton/alerts/RESOURCE.json`.
    ALERTS: Attribute<Json<Ledger>> = "alerts", Ignore;
    /// The fence devices that fail on the node. This attribute is in the CIB.
    FAILING_FENCE_DEVICES: Attribute<Text> = "failing-fence-devices", Ignore;

    // Locks.

    /// Shared by the agent's actions, and held alone by `baton maintain` while it stands in for the monitor.
    ACTIONS_LOCK: Mark<Empty> = "actions.lock", Ignore;
    /// Held by a promotion, and by a repair from its last check to its last change.
    ROLE_LOCK: Mark<Empty> = "role.lock", Ignore;
    /// Held by an audit, and by a repair that removes GTIDs.
    POSITIONS_LOCK: Mark<Empty> = "positions.lock", Ignore;
    /// Held by the comparison after a schema change.
    COMPARISON_LOCK: Mark<Empty> = "comparison.lock", Ignore;
    /// Held by a rebuild.
    REBUILD_LOCK: Mark<Empty> = "rebuild.lock", Ignore;
    /// Held by a step of the buffer pool warm-up.
    WARMUP_LOCK: Mark<Empty> = "warmup.lock", Ignore;

    // Two primaries.

    /// Two primaries: that this node has every commit.
    HAS_ALL_COMMITS: StateFile<Json<dual_primary::record::Record>> = "has-all-commits.json", Ignore;
    /// Two primaries: how often a loss was accepted.
    ACCEPTED_LOSSES: ClusterOption<Text<u64>> = "accepted-losses", Ignore;
    /// Two primaries: the last 20 server failures and fencings.
    INCIDENTS: ClusterOption<List<Incident>> = "incidents", Fail;
    /// Two primaries: `recorded` once the list of incidents is current.
    INCIDENTS_RECORDED: Mark<Text> = "incidents", Ignore;
    /// Two primaries: what the last monitor found.
    FINDING: Mark<Text> = "finding", Ignore;
    /// Two primaries: set while the server is read-only and shutting down.
    STOPPING: Attribute<Text> = "stopping", Ignore;
    /// Two primaries: the last node of a virtual IP, whose ID takes the place of the resource's.
    HOLDER: Attribute<Text> = "holder", Ignore;
    /// Two primaries: whether the peer's commits wait for this node.
    BLOCKS_PEER: Mark<Text<bool>> = "blocks-peer", Ignore;
    /// Two primaries: when commits with a lost acknowledgement were last released.
    RELEASED: Mark<Empty> = "released", Ignore;
    /// Two primaries: the applier's error.
    CONFLICT: Mark<Text> = "conflict", Ignore;
    /// Two primaries: the rows of a conflict.
    CONFLICT_ROWS: Attribute<PlainJson<Vec<String>>> = "conflict-rows", Ignore;
    /// Two primaries: an unfinished repair.
    REPAIR: StateFile<Json<dual_primary::resolve::Journal>> = "repair.json", Fail;
    /// Two primaries: the tables' columns at the last check.
    TABLE_LAYOUTS: StateFile<Json<dual_primary::Baseline>> = "table-layouts.json", Ignore;
    /// Two primaries: when the agent last looked for schema changes.
    SCHEMA_LOOKED: Mark<Empty> = "schema", Ignore;
    /// Two primaries: the server's counters of schema changes at the last check.
    SCHEMA_CHECKED: Mark<Text> = "schema-checked", Ignore;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn no_two_keys_share_a_name() {
        let names: BTreeSet<_> = super::ALL.iter().map(|(place, id, ..)| (place, id)).collect();
        assert_eq!(names.len(), super::ALL.len());
    }
}
