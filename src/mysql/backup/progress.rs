//! Follows a running backup by its files, and notices when it hangs.

use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

use super::COPY_TIMEOUT;
use super::archiver::Assignment;
use super::take::Partial;
use crate::error::{Error, Result};
use crate::mysql::config::{self, Config};
use crate::mysql::rebuild::donor;
use crate::mysql::server::connect;
use crate::mysql::server::dialect::pacing;
use crate::sys::tree;

/// How long a backup may write nothing but redo log, as it does while it waits for a lock.
const STALL_LIMIT: Duration = Duration::from_hours(1);
/// How long it may write nothing at all while its lock blocks clients or the applier.
const BLOCKING_LIMIT: Duration = Duration::from_secs(10);
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Progress<'a> {
    config: Config,
    partial: &'a Partial,
    expected_bytes: u64,
    tables: Activity,
    redo_log: Activity,
}

struct Activity {
    /// The sum of some files' modification times.
    fingerprint: i64,
    changed: Instant,
}

impl Activity {
    fn new(fingerprint: i64) -> Activity {
        Activity {
            fingerprint,
            changed: Instant::now(),
        }
    }

    fn idle_time(&mut self, fingerprint: i64) -> Duration {
        if fingerprint != self.fingerprint {
            *self = Activity::new(fingerprint);
        }
        self.changed.elapsed()
    }
}

impl<'a> Progress<'a> {
    pub(crate) fn new(assignment: &Assignment, partial: &'a Partial) -> Result<Progress<'a>> {
        let (_, config) = config::of(&assignment.resource, &assignment.own_name, COPY_TIMEOUT)?;
        Ok(Progress {
            expected_bytes: donor::size(&config.datadir).max(1),
            config,
            partial,
            tables: Activity::new(0),
            redo_log: Activity::new(0),
        })
    }

    /// The copy is the first half, and its compression the second.
    pub(crate) fn percent(&self) -> u64 {
        let share = |bytes: u64| (50 * bytes / self.expected_bytes).min(49);
        if self.partial.backup.exists() {
            99 - share(donor::size(&self.partial.work))
        } else {
            share(donor::size(&self.partial.data()))
        }
    }

    pub(crate) fn require_activity(&mut self) -> Result<()> {
        let redo_log = self.partial.data().join("ib_logfile0").metadata().ok();
        let mut fingerprint = 0;
        for directory in [&self.partial.work, &self.partial.backup] {
            tree::visit(directory, &mut |file| {
                if redo_log.as_ref().is_none_or(|log| log.ino() != file.ino()) {
                    fingerprint += file.mtime();
                }
            });
        }
        let stalled = self.tables.idle_time(fingerprint);
        let idle = stalled.min(self.redo_log.idle_time(redo_log.map_or(0, |log| log.mtime())));
        if stalled > STALL_LIMIT {
            return Err(Error::State("it was stopped after an hour without progress".to_owned()));
        }
        if idle > BLOCKING_LIMIT && self.blocks_sessions().unwrap_or(false) {
            return Err(Error::State(format!(
                "it was stopped, because its lock blocked writes and it made no progress for {} s",
                BLOCKING_LIMIT.as_secs()
            )));
        }
        Ok(())
    }

    fn blocks_sessions(&self) -> Result<bool> {
        pacing::backup_blocks_sessions(&mut connect::local_connection(&self.config, QUERY_TIMEOUT)?)
    }
}
