//! The server on this node: its process, its data, its disk, and what it answers.

pub(super) mod binlog_copy;
pub(super) mod connect;
pub(super) mod daemon;
pub(super) mod datadir;
pub(super) mod disk;
pub(crate) mod error_log;
pub(super) mod launch;
pub(super) mod log_events;
pub(super) mod log_files;
pub(super) mod logged;
pub(crate) mod long_transaction;
pub(super) mod observe;
pub(super) mod outdated;
pub(super) mod owner;
mod plugins;
pub(super) mod read_only;
pub(crate) mod recovery_files;
pub(super) mod reserve;
pub(super) mod rotation;
pub(super) mod row_changes;
pub(super) mod salvage;
mod socket_lock;
pub(super) mod stop_replication;
pub(crate) mod tables;
pub(super) mod unit;
mod unit_text;
pub(super) mod watched;
