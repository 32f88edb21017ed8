//! The interfaces between the actions and their environment: the server on this node, the cluster, and persistent state.
//!
//! `host/` is the real node. The simulator in `tests/suites/simulator/` implements the same traits, so it runs the real actions.
//! Nothing here decides anything.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::config::credentials::Login;
use super::decide::start::Recovery;
use super::gtid::Position;
use super::state::{
    ApplierWork, Condition, Disk, Epoch, Liveness, LogEnd, Observation, PositionReport, Probe, Record, SemiSyncStatus,
    Server,
};
use crate::cluster::Running;
use crate::cluster::configuration::Configuration;
use crate::cluster::key::{Attribute, Format};
use crate::error::Result;
use crate::sys::script;

/// The database server on this node: its process, its data, its replication.
pub(crate) trait LocalServer {
    /// Identifies the data directory's contents. Other data, such as a restored backup, has another ID.
    fn datadir_id(&self) -> Result<String>;
    fn backup_note(&self) -> Result<Option<BackupNote>>;
    /// The process that owns the data directory. Waits for a dying one to end.
    fn liveness(&self) -> Result<Liveness>;
    /// The process, and what the server answers within `limit`.
    fn look(&self, limit: Duration) -> Result<Observation>;
    /// Calls `look`, and records what has vanished from the server's GTIDs and logs since the last audit.
    fn audit(&self, look: &dyn Fn() -> Result<Observation>) -> Result<Observation>;
    /// The end of the binary log with this base name; none if it has no files.
    fn binlog_end(&self, base: &str) -> Result<Option<LogEnd>>;
    /// Writes a row that is not replicated: only a write shows that a disk is stuck.
    fn probe_disk(&self, limit: Duration) -> Result<Disk>;
    /// Checks the free space without asking the server.
    fn room(&self, binlog_base: &str) -> Disk;
    /// Publishes the size and progress of this replica's backlog for `baton status`. A failure is only logged.
    fn report_backlog(&self, server: &Server);
    /// Gives the scheduled events the status that they had on the last primary. A failure is only logged.
    fn restore_events(&self);
    /// Connects as the administrator. Every answer must come before the action's deadline.
    fn connect(&self) -> Result<Box<dyn Database>>;

    /// Starts the server read-only and waits until it answers.
    fn launch(&self, recovery: Recovery) -> Result<Server>;
    /// Waits until a server that runs already answers.
    fn await_ready(&self) -> Result<Server>;
    /// Makes the server read-only, even if sessions or locks would block that. An interrupted commit is not confirmed to its client.
    fn make_read_only(&self) -> Result<()>;
    /// Kills the server. It is gone when this returns.
    fn kill(&self) -> Result<()>;
    /// Archives the end of a crashed primary's binary log, which the primary of `epoch` lacks. MariaDB's crash recovery then
    /// removes it. On MySQL, this call does.
    fn prepare_truncation(&self, record: &Record, epoch: &Epoch) -> Result<()>;

    /// Stops receiver and applier, also while the receiver tries to reach a host that is off, or a worker is blocked.
    fn stop_replication(&self, database: &mut dyn Database) -> Result<()>;
    /// Stops the receiver, and leaves the applier running.
    fn stop_receiver(&self) -> Result<()>;
    /// Restarts an applier that has stopped at a transaction that it had applied before. Returns whether it has done that.
    fn recover_rewound_applier(&self) -> Result<bool>;
    /// Applies as much of the relay log as possible, by force if necessary. Replication must be stopped.
    fn salvage(&self, database: &mut dyn Database) -> Result<()>;
    /// Makes the server a replica of another node's, see [`Database::follow`].
    fn follow(
        &self,
        database: &mut dyn Database,
        node: &str,
        resume: Option<&Position>,
        acknowledge: bool,
    ) -> Result<()>;
}

/// The state that the nodes share, and what Pacemaker knows.
pub(crate) trait ClusterState {
    /// This node's name; empty without a cluster.
    fn own_name(&self) -> &str;
    /// Queries the state of the database server on another node.
    fn ask(&self, node: &str, limit: Duration) -> Result<Server>;
    /// Where servers of this resource run; none where this part of the cluster has no quorum.
    fn running(&self) -> Result<Option<Running>>;
    /// The last epoch; none before the first promotion, and without a cluster.
    fn epoch(&self) -> Result<Option<Epoch>>;
    /// The absent nodes that may have a newer CIB than this one. Empty if this node's is known to be current.
    fn unseen_nodes(&self) -> Result<Vec<String>>;
    fn store_epoch(&self, epoch: &Epoch) -> Result<()>;
    /// Whether another node of a partition with quorum has this epoch in its copy of the CIB, or all other nodes are off.
    fn is_replicated(&self, epoch: &Epoch) -> Result<bool>;
    /// The epoch whose loss the operator accepted, see docs/recovery.md.
    fn accepted_loss(&self) -> Result<Option<u64>>;

    /// What the survivors of `epoch` reported before the promotion of its successor.
    fn positions(&self, epoch: u64) -> Result<Vec<(String, PositionReport)>>;
    fn report_position(&self, report: &PositionReport) -> Result<()>;
    fn withdraw_position(&self) -> Result<()>;
    /// The acknowledging state of every replica, by node.
    fn semi_sync_statuses(&self) -> Result<BTreeMap<String, SemiSyncStatus>>;
    fn publish_semi_sync_status(&self, status: &SemiSyncStatus) -> Result<()>;

    /// Sets the promotion score; none: this node must not be promoted. Returns whether a changed score was sent to Pacemaker.
    fn set_score(&self, score: Option<u32>) -> Result<bool>;
    /// Whether this node's agent has ruled out its promotion, as a monitor does that finds a failure.
    fn has_withdrawn_score(&self) -> bool;
    /// Whether applications may read here.
    fn set_readable(&self, readable: bool) -> Result<()>;
    /// What is wrong on this node, for the administrator's commands; none: nothing.
    fn publish_condition(&self, condition: Option<&Condition>) -> Result<()>;
    /// What this action has published.
    fn published_condition(&self) -> Option<Condition>;
    /// Makes `crm_mon` show this node's health as yellow, or no longer.
    fn set_unwell(&self, is_unwell: bool) -> Result<()>;

    fn configuration(&self) -> Result<Configuration>;
    /// For after a promotion, which makes this node's CIB the current one.
    fn note_current_cib(&self) -> Result<()>;
    /// Makes this CIB prevail over those of the nodes that are away.
    fn outrank_absent_cibs(&self) -> Result<()>;
    /// After how long Corosync declares a silent node lost.
    fn node_timeout(&self) -> Option<Duration>;

    // These take the ID of a key. Features use the typed functions of `agent/stored.rs`.
    fn option(&self, id: &str) -> Result<Option<String>>;
    fn set_option(&self, id: &str, text: &str) -> Result<()>;
    /// By node.
    fn attributes(&self, id: &str) -> Result<Vec<(String, String)>>;
    fn publish(&self, id: &str, text: Option<&str>) -> Result<()>;
    fn withdraw(&self, id: &str) -> Result<()>;
}

/// The machine around the server.
pub(crate) trait Machine {
    fn uptime(&self) -> Duration;
    /// The watcher's recent probes, oldest first.
    fn probes(&self) -> Vec<Probe>;
    /// Whether a backup program, or a backup, restore or rebuild of baton's, competes with the server.
    fn runs_background_work(&self) -> bool;
    /// Takes a second if the address is silent.
    fn ping(&self, ip: IpAddr) -> Result<bool>;
    /// The IP address at which the other nodes reach this one; empty if it is unknown.
    fn own_address(&self) -> String;
    fn run_script(&self, path: &Path, variables: &[(&'static str, String)], limit: Duration) -> script::Report;
    /// Changes when the script does.
    fn script_revision(&self, path: &Path) -> Option<String>;
    /// The end of a log file.
    fn tail(&self, path: &Path, bytes: u64) -> Result<String>;
}

/// Stored state as such: its migration, and what is unreadable.
pub(crate) trait StoredState {
    /// Fails if the node's record is unreadable.
    fn check_record(&self) -> Result<()>;
    /// Brings the record's files up to date before an action. In the usual case this only reads them.
    fn prepare_record(&self) -> Result<()>;
    /// Renames the unreadable record and returns its new path. The next action adopts the interim record.
    fn set_record_aside(&self) -> Result<PathBuf>;
    /// Reads the options that a promotion needs with one query, because each query delays the failover. If that fails, they are
    /// read one by one.
    fn prefetch_for_promotion(&self);
    fn saw_unreadable_epoch(&self) -> bool;
    /// By node. An unreadable value counts as absent, so it proves nothing. It is kept for `baton repair`.
    fn checked_attributes<F: Format>(&self, key: Attribute<F>) -> Result<Vec<(String, F::Value)>>;
    /// The unreadable attributes among those that were read so far.
    fn unreadable_attributes(&self) -> Vec<UnreadableAttribute>;
    /// What the last monitor of every node found wrong, and which of its attributes are unreadable.
    fn conditions(&self) -> Result<BTreeMap<String, Condition>>;
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct UnreadableAttribute {
    pub(crate) node: String,
    pub(crate) id: &'static str,
    pub(crate) name: String,
    pub(crate) content: String,
    pub(crate) problem: String,
}

/// The persistent state of this node, and its clock.
pub(crate) trait Store {
    fn record(&self) -> Result<Record>;
    fn store_record(&self, record: &Record) -> Result<()>;

    // These take the ID of a key. Features use the typed functions of `agent/stored.rs`.
    fn read_mark(&self, id: &str) -> Result<Option<String>>;
    fn write_mark(&self, id: &str, text: &str) -> Result<()>;
    fn remove_mark(&self, id: &str) -> Result<()>;
    fn mark_age(&self, id: &str) -> Option<Duration>;
    /// Writes the mark unless it has this text, and returns its age.
    fn unchanged_for(&self, id: &str, text: &str) -> Result<Duration>;

    /// Identifies this boot of the machine.
    fn boot_id(&self) -> Result<String>;
    /// Waits, at most until the action's deadline.
    fn pause(&self, duration: Duration) -> Result<()>;
}

/// What only a node of a dual-primary pair needs.
pub(crate) trait Pair {
    /// The other node, according to this node's copy of the CIB.
    fn peer(&self) -> Result<PeerNode>;
    /// Whether this node's server is read-only and shutting down.
    fn is_stopping(&self, node: &str) -> Result<bool>;
    fn publish_stopping(&self) -> Result<()>;
    fn withdraw_stopping(&self) -> Result<()>;
    /// Publishes whether clients can write here, for location rules and commands. Without a server, they cannot.
    fn publish_writable(&self, server: Option<&Server>) -> Result<()>;
    /// Whether this node was the last one to start a virtual IP. That is forgotten when this node leaves the cluster.
    fn is_last_holder(&self, address: &str) -> Result<bool>;
    /// Publishes to all nodes that this node is now starting the virtual IP.
    fn publish_holder(&self, address: &str) -> Result<()>;
    /// Publishes the rows at which the applier has stopped, if it has.
    fn publish_conflict(&self, server: &Server) -> Result<()>;
    /// Lets commits finish that the peer has received, if they wait for a lost acknowledgement.
    fn release_lost_acknowledgement(&self, server: &Server) -> Result<()>;
    /// The winner of a `baton repair --keep` that has not finished on this node.
    fn unfinished_repair(&self) -> Option<String>;

    /// The record that this node has every commit, as the number of losses that had been accepted when it was written.
    fn all_commits(&self) -> Result<Option<u64>>;
    /// Writes or removes that record. The change is on disk when this returns.
    fn store_all_commits(&self, accepted_losses: Option<u64>) -> Result<()>;

    fn own_settings(&self) -> Result<Settings>;
    fn settings_of(&self, node: &str, limit: Duration) -> Result<Settings>;
    /// Like [`Database::enable_semi_sync`], but this server keeps acknowledging what it receives.
    fn require_acknowledgement(&self) -> Result<()>;
    /// Like [`LocalServer::follow`], but this server's commits keep waiting for acknowledgements.
    fn follow_peer(&self, node: &str, resume: &Position) -> Result<()>;
    /// Copies the relay log; returns where to.
    fn keep_relay_log(&self) -> Result<String>;
    /// Like [`LocalServer::make_read_only`], also while the applier's commits wait for an unreachable peer.
    fn make_read_only(&self) -> Result<()>;
}

/// Server variables by name.
pub(crate) type Settings = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PeerNode {
    pub(crate) name: String,
    /// As its agent published it.
    pub(crate) is_writable: bool,
    /// `baton rebuild` is replacing its data.
    pub(crate) is_discarded: bool,
    /// How often `baton accept-loss` has been run in this cluster.
    pub(crate) accepted_losses: u64,
}

/// A connected server, in terms that every server family has. `dialect/` implements it for each family.
pub(crate) trait Database {
    /// Everything that decisions need.
    fn observe(&mut self) -> Result<Server>;
    /// The same, with the privileges of the replication account. What that account may not see is missing.
    fn observe_as_peer(&mut self) -> Result<Server>;
    /// The accounts that may write to a read-only server, without the administrator's; none if the agent lacks the privileges to check.
    fn accounts_that_may_write(&mut self) -> Result<Option<Vec<String>>>;
    /// The lock that the applier waits for, if none of its workers makes progress.
    fn lock_blocking_applier(&mut self) -> Result<Option<String>>;
    /// The oldest transaction that the applier is executing; none if it is idle or waits.
    fn applier_work(&mut self) -> Result<Option<ApplierWork>>;

    /// Starts the applier alone.
    fn start_applier(&mut self) -> Result<()>;
    /// Creates the tables of the schema `baton` on a replica whose applier is stopped. Returns whether one was missing.
    fn create_own_tables(&mut self) -> Result<bool> {
        Ok(false)
    }
    /// Starts receiver and applier. If both were stopped, MariaDB deletes the received transactions.
    fn start_replication(&mut self) -> Result<()>;
    /// Stops receiver and applier.
    fn stop_replication(&mut self) -> Result<()>;
    /// Rolls back the transactions that the applier's workers are busy with or blocked in. The applier stops.
    fn abort_workers(&mut self) -> Result<()>;
    /// Makes a stopped replica apply serially until the server restarts.
    fn disable_workers(&mut self) -> Result<()>;
    /// Stops the receiver alone.
    fn stop_receiver(&mut self) -> Result<()>;
    /// Declares the position of restored data.
    fn adopt_position(&mut self, position: &Position) -> Result<()>;
    /// Changes the source of a server whose replication is stopped, and starts it. Deletes the relay log. Commits of the
    /// applier wait for no acknowledgement, also on a former primary.
    fn follow(&mut self, source: &Source<'_>) -> Result<()>;
    /// Removes the source and keeps the position. Deletes the relay log.
    fn forget_source(&mut self) -> Result<()>;

    /// From now on, a commit returns only after this number of replicas received it.
    fn enable_semi_sync(&mut self, acknowledgements: usize) -> Result<()>;
    /// Commits no longer wait. The server confirms those that are waiting.
    fn disable_semi_sync(&mut self) -> Result<()>;
    /// Whether this replica acknowledges what it receives. Takes effect when the receiver connects again: it is restarted
    /// where no received transaction is lost by that. Returns the server's state just before that restart.
    fn set_acknowledging(&mut self, on: bool) -> Result<Server>;

    /// Allows writes.
    fn enable_writes(&mut self) -> Result<()>;
    /// Forbids writes. Waits up to `limit` for running commits and for locks; new writes wait behind it.
    fn make_read_only(&mut self, limit: Duration) -> Result<()>;
    /// Lets clients connect again after [`Database::end_sessions`].
    fn allow_readers(&mut self) -> Result<()>;
    /// Switches the event scheduler. Events write with the privileges of their definer, also on a read-only server.
    fn run_events(&mut self, on: bool) -> Result<()>;
    /// Ends sessions and replication that would delay a shutdown.
    fn prepare_shutdown(&mut self) -> Result<()>;
    /// The server's id of this connection.
    fn session(&self) -> u64;
    /// Ends all client sessions but those with these ids. No interrupted commit is confirmed to its client.
    fn end_sessions(&mut self, except: &[u64]) -> Result<()>;
    /// The number of transactions in the state PREPARED (XA). They outlive their session. MySQL lets them commit also while
    /// the server is read-only.
    fn prepared_transactions(&mut self) -> Result<usize>;
}

/// The source of a replica.
#[derive(Debug)]
pub(crate) struct Source<'a> {
    pub(crate) host: &'a str,
    pub(crate) port: u16,
    pub(crate) login: &'a Login,
    /// The position to resume from; none: the server's own.
    pub(crate) resume: Option<&'a Position>,
    /// Whether the replica acknowledges what it receives.
    pub(crate) acknowledge: bool,
}

/// The file in which a backup tool has left the position of restored data.
pub(crate) struct BackupNote {
    pub(crate) position: Position,
    pub(crate) file: String,
    /// It was written after the system tables were created, so it is no leftover of earlier data.
    pub(crate) came_with_data: bool,
}
