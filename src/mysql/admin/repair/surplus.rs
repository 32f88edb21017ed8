//! Finds out what this node has that the primary lacks, before an automatic rebuild.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::{QUERY_TIMEOUT, Replica};
use crate::cluster::key::state_directory;
use crate::error::Result;
use crate::mysql::decide::dispensable::{
    Extra, Origin, Surplus, compare, expected_in_binlog, is_covered, judge, was_succeeded,
};
use crate::mysql::node::{ClusterState, Store};
use crate::mysql::server::{binlog_copy, log_events, log_files, observe};
use crate::mysql::state::{Damage, Record};
use crate::sys::clock;

/// Facts from this node's record, which are available even while its server is down.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Past {
    /// See [`was_succeeded`].
    pub(crate) was_succeeded: bool,
    /// See [`is_covered`].
    pub(crate) is_covered: bool,
    /// It has lost rows that it had applied as a replica.
    pub(crate) has_lost_rows: bool,
    /// It has skipped transactions, and not because of errant ones.
    pub(crate) has_unrelated_skip: bool,
}

impl Replica {
    /// What this node has and the primary lacks; none if that may include committed changes, or cannot be read. Uncommitted
    /// transactions are archived.
    pub(crate) fn dispensable_surplus(&self) -> Result<Option<Surplus>> {
        let host = self.host()?;
        let server = self.observe()?;
        let record = host.record()?;
        let Some(epoch) = host.epoch()? else { return Ok(None) };
        // The primary is queried last, so that transactions which this node has just received do not count as a difference.
        let primary = observe::remote(&self.config, &epoch.node, QUERY_TIMEOUT)?;
        let compared = compare(&server, &record, &primary, &epoch);
        let Some((replicated, surplus)) = compared.filter(|_| server.read_only && !primary.read_only) else {
            return Ok(None);
        };
        if replicated.covers(&server.own_transactions()) {
            return Ok(Some(surplus));
        }
        let expected = expected_in_binlog(&server.gtids, &replicated, &record, &epoch);
        let Some(found) = self.read_errant(&server, &replicated, &expected)? else {
            return Ok(None);
        };
        let (files, origin) = self.logs_of_promoted_process(Path::new(&server.binlog_base), &record)?;
        let mut extras = Vec::new();
        let mut starts = BTreeMap::new();
        for (file, transaction) in found {
            starts.entry(file.clone()).or_insert(transaction.offset);
            extras.push(Extra {
                transaction,
                origin: if files.contains(&file) {
                    origin
                } else {
                    Origin::Restarted
                },
            });
        }
        let surplus = judge(&extras, &record, &epoch, &self.memory_tables()?);
        if let Some(Surplus::Uncommitted(_)) = surplus {
            binlog_copy::copy_transactions(&state_directory(&self.context.instance), &record, &starts)?;
        }
        Ok(surplus)
    }

    pub(crate) fn past(&self) -> Result<Past> {
        let host = self.host()?;
        let record = host.record()?;
        let epoch = host.epoch()?;
        Ok(Past {
            was_succeeded: epoch.as_ref().is_some_and(|epoch| was_succeeded(&record, epoch)),
            is_covered: epoch.as_ref().is_some_and(|epoch| is_covered(&record, epoch)),
            has_lost_rows: record.has_followed() && record.damage == Some(Damage::Tables),
            has_unrelated_skip: record.skipped.is_some_and(|cause| !cause.contains("errant")),
        })
    }

    /// The binary logs up to the end of the process that was promoted, and how that has ended.
    fn logs_of_promoted_process(&self, base: &Path, record: &Record) -> Result<(Vec<PathBuf>, Origin)> {
        let promoted = record
            .epoch
            .as_ref()
            .and_then(|epoch| clock::unix_seconds_of(&epoch.opened_at));
        let mut files = Vec::new();
        let deadline = self.context.deadline;
        for file in log_files::list(base)? {
            if log_events::startup_time(&file, deadline)? > promoted {
                let last = files
                    .last()
                    .map(|last: &PathBuf| log_events::ends_with_shutdown(last, deadline));
                let has_crashed = last.transpose()? == Some(false);
                return Ok((files, if has_crashed { Origin::Crashed } else { Origin::Promoted }));
            }
            files.push(file);
        }
        Ok((files, Origin::Promoted))
    }
}
