//! What a replica has received and not applied yet, and how fast that shrinks: plain data.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mysql::gtid::Position;

/// A transaction that the applier is executing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ApplierWork {
    pub(crate) age: Duration,
    /// The rows that it has changed so far.
    pub(crate) rows: u64,
}

/// One measurement of a replica, which the next one is compared with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) unix_millis: u64,
    pub(crate) executed: Position,
    pub(crate) pending: Position,
    pub(crate) transaction: Option<LongTransaction>,
}

/// Published by a replica whose applier is more than one measurement behind. Also part of `baton status --json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Backlog {
    /// Number of transactions received but not yet applied.
    pub(crate) transactions: u64,
    /// Estimated seconds left at the applier's current rate; null if unknown.
    pub(crate) seconds_left: Option<u64>,
    /// The long transaction that is being applied, if any.
    pub(crate) applying: Option<LongTransaction>,
}

/// A transaction that takes the applier longer than one measurement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub(crate) struct LongTransaction {
    /// The table with most of its rows, quoted for SQL.
    pub(crate) table: Option<String>,
    /// The first words of its statement, if it has no row events.
    pub(crate) statement: Option<String>,
    /// It updates or deletes rows of a table without a primary key.
    pub(crate) lacks_key: bool,
    /// Rows changed so far.
    pub(crate) rows_applied: u64,
    /// Total rows, extrapolated from the first ones; null if unknown.
    pub(crate) rows_estimated: Option<u64>,
    /// Seconds that the applier has spent on it.
    pub(crate) seconds_running: u64,
}

impl LongTransaction {
    /// None if the estimate is missing or has been exceeded.
    pub(crate) fn rows_left(&self) -> Option<u64> {
        self.rows_estimated?.checked_sub(self.rows_applied)
    }
}
