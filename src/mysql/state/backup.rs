//! What the nodes share about backups: plain data. Times are seconds since 1970.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// What `baton backup setup` stores in the CIB.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BackupSettings {
    /// Tells this cluster's backups from those of an earlier one in the same directory.
    pub(crate) id: String,
    pub(crate) directory: PathBuf,
    /// The time of the nightly backup, in minutes after local midnight.
    pub(crate) minute_of_day: u16,
    pub(crate) keep_days: u16,
    /// Counts the runs of `baton backup setup`.
    pub(crate) revision: u64,
    /// Counts the backups that an administrator has asked for.
    pub(crate) request: u64,
}

/// What each node publishes about its directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BackupReport {
    /// The [`BackupSettings::request`] that this node has seen.
    pub(crate) request: u64,
    /// Its backups that the binary logs continue up to now.
    pub(crate) restorable: Option<Restorable>,
    /// Including those before a gap.
    pub(crate) oldest_backup: Option<i64>,
    /// Its archive has everything before this time, which is rounded down to a minute.
    pub(crate) archived_until: Option<i64>,
    pub(crate) verified_at: Option<i64>,
    /// It could take a backup now.
    pub(crate) is_available: bool,
    /// How far its running backup is.
    pub(crate) percent: Option<u64>,
    pub(crate) backup_error: Option<String>,
    pub(crate) archive_error: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restorable {
    pub(crate) oldest: i64,
    pub(crate) newest: i64,
    /// The [`BackupSettings::request`] when the newest began.
    pub(crate) request: u64,
}
