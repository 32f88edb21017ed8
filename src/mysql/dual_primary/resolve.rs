//! One node's part of `baton repair --keep`. No transaction is skipped.
//!
//! At each conflict, this node's conflicting rows are changed without binary logging, so that the peer's transaction applies as a whole.
//! Once the backlog is applied, the final version of each affected row is written to the binary log: the winner writes the version that it
//! had before the repair, the loser its current one. The peer applies that, so both end with the same rows even if only one had stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::conflict::{Conflict, Session};
use crate::cluster::configuration::Resource;
use crate::cluster::key::state_directory;
use crate::error::{During, Error, Result};
use crate::keys;
use crate::mysql::agent::locks;
use crate::mysql::config::{self, Config};
use crate::mysql::server::dialect::table::rows::{Key, Values, as_administrator};
use crate::mysql::server::dialect::transaction;
use crate::mysql::server::{connect, observe, rewind};
use crate::mysql::state::{Server, Thread, format};
use crate::sys::deadline::Deadline;
use crate::sys::heartbeat::Heartbeat;
use crate::sys::{clock, files};

/// For one statement, which may wait for the locks of applications.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
const PEER_TIMEOUT: Duration = Duration::from_secs(5);
/// An applier that stopped long ago has much to execute.
pub(crate) const CATCH_UP: Duration = Duration::from_hours(24);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Attempts for the same conflict. One is not enough, because applications may have just changed a row.
const MAX_TRIES: u32 = 3;

#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) winner: String,
    /// The rows whose final version is on its way from the peer.
    pub(crate) settled: BTreeSet<Key>,
}

/// The displaced rows whose final version is still to be written. It is on disk, so that an interrupted repair can be repeated.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Journal {
    winner: String,
    /// Each affected key, with the row that it had on this node.
    rows: Vec<(Key, Option<Values>)>,
    /// The affected keys that the peer has not changed. Their rows are restored on the loser too, unless their unique key is taken by then.
    #[serde(default)]
    bystanders: BTreeSet<Key>,
}

impl Journal {
    fn has(&self, key: &Key) -> bool {
        self.rows.iter().any(|(known, _)| known == key)
    }
}

fn journal_path(instance: &str) -> PathBuf {
    keys::REPAIR.path(instance)
}

/// Where a node keeps every row that a repair has deleted, as SQL.
pub(crate) fn archive(instance: &str) -> PathBuf {
    keys::REPLACED_ROWS.path(instance)
}

fn read_journal(instance: &str) -> Result<Option<Journal>> {
    let path = journal_path(instance);
    let Some(bytes) = files::read(&path)? else {
        return Ok(None);
    };
    format::value(bytes).map(Some).map_err(|defect| Error::Unreadable {
        place: path.display().to_string(),
        why: defect.to_string(),
    })
}

/// The winner of a repair that has not finished on this node.
pub(super) fn unfinished(instance: &str) -> Option<String> {
    Some(read_journal(instance).ok()??.winner)
}

/// For a node whose data is replaced.
pub(crate) fn abandon(instance: &str) -> Result<()> {
    files::remove(&journal_path(instance))
}

/// Gets this node's applier past all conflicts in what the peer has written so far. Returns the keys of the rows that it wrote.
///
/// # Errors
/// Also when a conflict cannot be resolved row by row.
pub(crate) fn run(resource: &Resource, own_name: &str, request: &Request) -> Result<BTreeSet<Key>> {
    let (context, config) = config::of(resource, own_name, CATCH_UP)?;
    let _lock = locks::take(&context, keys::ROLE_LOCK)?;
    let mut repair = Repair {
        config: &config,
        instance: &resource.id,
        session: Session::open(&config, QUERY_TIMEOUT)?,
        journal: read_journal(&resource.id)?.unwrap_or_default(),
    };
    repair.journal.winner.clone_from(&request.winner);
    let applied = repair.apply_backlog(&request.settled);
    // Also after a failure: the winner's rows must come back.
    let written = if request.winner == own_name {
        repair.write_final_rows(Version::BeforeRepair)
    } else {
        repair.write_final_rows(Version::Current)
    };
    let archive = archive(&resource.id);
    let written = written.during(format!(
        "writing the resolved rows (the previous ones are in {})",
        archive.display()
    ))?;
    abandon(&resource.id)?;
    applied.map(|()| written)
}

#[derive(Clone, Copy)]
enum Version {
    BeforeRepair,
    Current,
}

struct Repair<'a> {
    config: &'a Config,
    instance: &'a str,
    session: Session,
    journal: Journal,
}

impl Repair<'_> {
    fn apply_backlog(&mut self, settled: &BTreeSet<Key>) -> Result<()> {
        let mut database = connect::local(self.config, QUERY_TIMEOUT)?;
        let first = database.observe()?;
        let Some(channel) = &first.channel else { return Ok(()) };
        let peer = observe::remote(self.config, &self.config.node_at(&channel.source), PEER_TIMEOUT);
        let goal = match peer {
            Ok(peer) if first.receives() => peer.binlog_position,
            _ => first.gtids.pending(),
        };
        let mut tries = BTreeMap::new();
        let mut caller = Heartbeat::new();
        loop {
            let server = Deadline::after(CATCH_UP).poll("the applier", POLL_INTERVAL, || {
                caller.check()?;
                let server = database.observe()?;
                let is_stopped = server
                    .channel
                    .as_ref()
                    .is_none_or(|channel| channel.applier == Thread::Stopped);
                let is_drained = !server.receives() && server.gtids.pending().is_empty();
                Ok((is_stopped || is_drained || server.gtids.covers(&goal)).then_some(server))
            })?;
            let Some(error) = server
                .channel
                .as_ref()
                .and_then(|channel| channel.applier_error.as_ref())
            else {
                return Ok(());
            };
            if rewind::recover(self.config, database.as_mut(), Deadline::after(rewind::TIMEOUT))? {
                continue;
            }
            let mut conflicts = Vec::new();
            if server.conflict().is_some() || error.may_pass() {
                conflicts = self.session.conflicts(self.config, &server, QUERY_TIMEOUT)?;
            }
            let keys: Vec<Key> = conflicts.iter().flat_map(|conflict| conflict.keys.clone()).collect();
            let count = tries.entry((error.text.clone(), keys)).or_insert(0);
            *count += 1;
            if *count > MAX_TRIES {
                return Err(Error::NeedsRebuild(format!(
                    "cannot resolve error {} by replacing rows: {}",
                    error.code, error.text
                )));
            }
            self.clear_conflicts(&conflicts, settled)?;
            if !can_start_applier(&server) {
                return Err(Error::State(
                    "replication is stopped: repeat this command when both nodes are up".to_owned(),
                ));
            }
            database.start_applier()?;
        }
    }

    fn clear_conflicts(&mut self, conflicts: &[Conflict], settled: &BTreeSet<Key>) -> Result<()> {
        let mut statements = Vec::new();
        let mut displaced = Vec::new();
        for conflict in conflicts {
            let Some(first) = conflict.keys.first() else { continue };
            let (rows, connection) = self.session.table(&first.schema, &first.table)?;
            if let Some(obstacle) = rows.obstacle {
                let table = format!("{}.{}", first.schema, first.table);
                return Err(Error::NeedsRebuild(format!(
                    "cannot replace individual rows of {table}: {obstacle}"
                )));
            }
            let duplicates = conflict.duplicates.iter().map(|row| rows.key(row));
            for key in conflict.keys.iter().cloned().chain(duplicates).collect::<BTreeSet<_>>() {
                // The peer has changed a row that is missing only because this repair displaced it.
                if self.journal.bystanders.remove(&key) && conflict.duplicates.is_empty() {
                    self.journal.rows.retain(|(known, _)| *known != key);
                } else if !settled.contains(&key) && !self.journal.has(&key) {
                    let row = rows.find(connection, &key)?;
                    self.journal.rows.push((key, row));
                }
            }
            for row in &conflict.bystanders {
                let key = rows.key(row);
                if !settled.contains(&key) && !self.journal.has(&key) {
                    self.journal.bystanders.insert(key.clone());
                    self.journal.rows.push((key, Some(row.clone())));
                }
            }
            for row in conflict.duplicates.iter().chain(&conflict.bystanders) {
                displaced.push(rows.insert(row));
                statements.push(rows.delete(&rows.key(row)));
            }
            // Insert the missing row. It only has to exist: the peer's change overwrites or deletes it.
            statements.extend(conflict.missing.iter().map(|row| rows.insert_ignore(row)));
        }
        self.save_journal()?;
        self.archive_rows(&displaced)?;
        transaction::run_unlogged(&mut self.session.connection, statements)
    }

    /// Each row is deleted and inserted, because the server does not log an update that changes nothing.
    fn write_final_rows(&mut self, version: Version) -> Result<BTreeSet<Key>> {
        if self.journal.rows.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut written: BTreeSet<_> = self.journal.rows.iter().map(|(key, _)| key.clone()).collect();
        let mut writer = connect::local_connection(self.config, QUERY_TIMEOUT)?;
        // Use a separate connection, because super_read_only cannot change inside a transaction.
        as_administrator(&mut writer, |_| {
            transaction::start(&mut self.session.connection)?;
            let mut deletes = Vec::new();
            let mut inserts = BTreeMap::new();
            let mut displaced = Vec::new();
            for (key, original) in &self.journal.rows {
                let (rows, connection) = self.session.table(&key.schema, &key.table)?;
                let current = rows.lock(connection, key)?;
                let bystander = original.as_ref().filter(|_| self.journal.bystanders.contains(key));
                let last = match (version, bystander) {
                    (Version::BeforeRepair, _) => original,
                    (Version::Current, Some(row)) if rows.colliding(connection, row)?.is_empty() => original,
                    (Version::Current, _) => &current,
                };
                if current.is_none() && last.is_none() {
                    // The peer may have this row, and a delete is logged only for one that exists.
                    deletes.extend(original.iter().map(|row| rows.insert_ignore(row)));
                }
                deletes.push(rows.delete(key));
                // Delete colliding rows: the peer's rows were applied without a conflict while this row was displaced.
                let rivals = last.as_ref().map(|row| rows.colliding(connection, row)).transpose()?;
                for rival in rivals.unwrap_or_default() {
                    if written.insert(rows.key(&rival)) {
                        deletes.push(rows.delete(&rows.key(&rival)));
                        displaced.push(rows.insert(&rival));
                    }
                }
                inserts.extend(last.iter().map(|row| (rows.key(row), rows.insert(row))));
                displaced.extend(current.iter().filter(|_| *last != current).map(|row| rows.insert(row)));
            }
            self.archive_rows(&displaced)?;
            transaction::finish(
                &mut self.session.connection,
                deletes.into_iter().chain(inserts.into_values()).collect(),
            )
        })?;
        Ok(written)
    }

    fn save_journal(&self) -> Result<()> {
        let json = serde_json::to_vec(&format::versioned(&self.journal));
        files::private_directory(&state_directory(self.instance))?;
        files::replace(
            &journal_path(self.instance),
            &json.map_err(|error| Error::os("encoding the rows", error))?,
        )
    }

    fn archive_rows(&self, inserts: &[String]) -> Result<()> {
        if inserts.is_empty() {
            return Ok(());
        }
        let path = archive(self.instance);
        let text = format!(
            "-- {}\nSET time_zone='+00:00';\n{};\n",
            clock::utc_stamp(),
            inserts.join(";\n")
        );
        let written = files::append_regular(&path).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
        written.map_err(|error| Error::file("cannot write", path, error))
    }
}

/// With the receiver stopped as well, MariaDB would delete the relay log.
fn can_start_applier(server: &Server) -> bool {
    server.keeps_relay_log
        || server
            .channel
            .as_ref()
            .is_some_and(|channel| channel.receiver != Thread::Stopped)
}

#[cfg(test)]
mod tests {
    use crate::format::released_tests::opens_whole;

    #[test]
    fn an_interrupted_repair_of_08f3bee_opens_whole() {
        assert_eq!(opens_whole::<super::Journal>("08f3bee-dual/repair").rows.len(), 1);
    }
}
