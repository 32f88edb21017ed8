//! Compares the rows of several servers while applications write, without locks and without stopping replication.
//!
//! A table is read in chunks. Under load the servers are never at the same transaction, so unequal checksums prove nothing. A row
//! differs only if it stays unchanged on every server, and unequal, while the servers repeatedly apply each other's writes.
//!
//! `pt-table-checksum` is no alternative, because it relies on a single order of writes, which two primaries lack. A row that is
//! written during the rounds counts as equal, because replication overwrites it anyway.

mod servers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::{self, Config};
use crate::mysql::server::connection::Connection;
pub(crate) use crate::mysql::server::dialect::table::checksum::TableName;
use crate::mysql::server::dialect::table::checksum::{self, Chunk, Layout};
use crate::sys::deadline::Deadline;
use servers::Servers;

const CHUNK_ROWS: u64 = 20_000;
/// A table that cannot be read in chunks is compared row by row up to this size, and beyond it only by its checksum.
const MOST_ROWS: u64 = 200_000;
/// One round would be enough, except for a row that keeps returning to an earlier value.
const ROUNDS: usize = 12;
const ROUND_INTERVAL: Duration = Duration::from_millis(50);
const QUERY_TIMEOUT: Duration = Duration::from_secs(120);
/// ER_BAD_DB_ERROR and ER_NO_SUCH_TABLE.
const MISSING_TABLE_ERRORS: [u16; 2] = [1049, 1146];
const MEMORY_TABLE: &str = "reading a MEMORY table on a restarted replica can break replication. Convert it to InnoDB on the \
    primary: `baton doctor` prints the statement";

/// What one server has, each with a description for people.
type Items = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Equal,
    /// Its columns differ, or a server lacks it. The nodes are those that differ from the first one.
    DefinitionDiffers {
        nodes: BTreeSet<String>,
    },
    /// `examples` are SQL conditions for the rows in the first chunk that differs; none without a primary key.
    RowsDiffer {
        nodes: BTreeSet<String>,
        examples: BTreeSet<String>,
    },
    NotCompared(String),
}

enum Agreement {
    Equal,
    /// What differed has changed since.
    Changing,
    /// The nodes that differ from the first one, and the descriptions of the items.
    Differs(BTreeSet<String>, BTreeSet<String>),
}

pub(crate) struct Comparison {
    servers: Servers,
    /// How many rows have been read on each server.
    pub(crate) rows: u64,
}

impl Comparison {
    /// The other nodes are compared with the first one.
    ///
    /// # Errors
    /// [`Error::NoPermission`] when an account may not read all tables.
    pub(crate) fn open(resource: &Resource, own_name: &str, nodes: &[String]) -> Result<Comparison> {
        let (_, config) = config::of(resource, own_name, servers::LIMIT)?;
        Comparison::with(&config, own_name, nodes, QUERY_TIMEOUT)
    }

    /// A table with a query that takes longer than `limit` is not compared.
    pub(super) fn with(config: &Config, own_name: &str, nodes: &[String], limit: Duration) -> Result<Comparison> {
        let servers = Servers::connect(config, own_name, nodes, limit)?;
        Ok(Comparison { servers, rows: 0 })
    }

    /// The tables that any server has.
    pub(crate) fn tables(&mut self) -> Result<BTreeSet<TableName>> {
        Ok(self.servers.ask(checksum::tables)?.into_iter().flatten().collect())
    }

    /// The tables that a crash can leave different from the binary log.
    pub(crate) fn non_transactional_tables(&mut self) -> Result<BTreeSet<TableName>> {
        Ok(self
            .servers
            .ask(checksum::non_transactional_tables)?
            .into_iter()
            .flatten()
            .collect())
    }

    /// From now on, a table with a query that takes longer is not compared.
    pub(crate) fn limit_queries(&mut self, limit: Duration) -> Result<()> {
        self.servers
            .ask(|connection| checksum::prepare_session(connection, limit))
            .map(drop)
    }

    /// # Errors
    /// When a server is lost, or replication stops.
    pub(crate) fn compare(&mut self, name: &TableName) -> Result<Verdict> {
        // A schema change that is under way makes a query fail on one of the servers.
        let verdict = match self.compare_table(name) {
            Err(Error::Sql { .. }) => self.servers.catch_up().and_then(|()| self.compare_table(name)),
            other => other,
        };
        match verdict {
            Err(Error::Sql { code, message, .. }) => Ok(Verdict::NotCompared(format!("error {code}: {message}"))),
            other => other,
        }
    }

    fn compare_table(&mut self, name: &TableName) -> Result<Verdict> {
        // The first access after a restart logs a TRUNCATE, which is an errant transaction on a replica.
        let in_memory = self
            .servers
            .ask(|connection| checksum::is_in_memory(connection, name))?;
        if in_memory.contains(&true) {
            return Ok(Verdict::NotCompared(MEMORY_TABLE.to_owned()));
        }
        let columns = |connection: &mut Connection| {
            let table = read(connection, name)?;
            Ok(single_item(format!("{:?}", table.map(|layout| layout.table.columns))))
        };
        if let Agreement::Differs(nodes, _) = self.agreement(columns)? {
            return Ok(Verdict::DefinitionDiffers { nodes });
        }
        let Some(table) = read(self.servers.first(), name)? else {
            return Ok(Verdict::Equal);
        };
        let mut chunk = Chunk::default();
        loop {
            chunk.through = table.chunk_end(self.servers.first(), chunk.after.as_ref(), CHUNK_ROWS)?;
            let verdict = self.compare_chunk(&table, &chunk)?;
            if verdict != Verdict::Equal || chunk.through.is_none() {
                return Ok(verdict);
            }
            chunk.after = chunk.through.take();
        }
    }

    fn compare_chunk(&mut self, table: &Layout, chunk: &Chunk) -> Result<Verdict> {
        let checksums = self.servers.ask(|connection| table.checksum(connection, chunk))?;
        let rows = checksums.iter().map(|checksum| checksum.rows).max().unwrap_or_default();
        self.rows += rows;
        if checksums.array_windows().all(|[one, next]| one == next) {
            return Ok(Verdict::Equal);
        }
        let agreement = if rows <= MOST_ROWS {
            self.agreement(|connection| table.row_hashes(connection, chunk))?
        } else {
            self.agreement(|connection| Ok(single_item(format!("{:?}", table.checksum(connection, chunk)?))))?
        };
        Ok(match agreement {
            Agreement::Changing if rows > MOST_ROWS => Verdict::NotCompared(format!(
                "it keeps changing, and has more than {MOST_ROWS} rows without a primary key that divides them"
            )),
            Agreement::Equal | Agreement::Changing => Verdict::Equal,
            Agreement::Differs(nodes, mut examples) => {
                examples.remove("");
                Verdict::RowsDiffer { nodes, examples }
            }
        })
    }

    /// Checks whether an item stays missing on some servers over several rounds.
    fn agreement(&mut self, read: impl Fn(&mut Connection) -> Result<Items> + Sync) -> Result<Agreement> {
        let first = self.servers.ask(&read)?;
        let mut suspects: Vec<(&String, &String)> = first.iter().flatten().collect();
        suspects.retain(|(item, _)| holders(&first, item).contains(&false));
        if suspects.is_empty() {
            return Ok(Agreement::Equal);
        }
        for _ in 0..ROUNDS {
            self.servers.catch_up()?;
            let now = self.servers.ask(&read)?;
            if now.array_windows().all(|[one, next]| one == next) {
                return Ok(Agreement::Equal);
            }
            suspects.retain(|(item, _)| holders(&now, item) == holders(&first, item));
            if suspects.is_empty() {
                return Ok(Agreement::Changing);
            }
            Deadline::after(ROUND_INTERVAL).pause(ROUND_INTERVAL);
        }
        let mut nodes = BTreeSet::new();
        for (item, _) in &suspects {
            let has = holders(&first, item);
            let differing = self.servers.nodes().zip(&has).filter(|(_, own)| **own != has[0]);
            nodes.extend(differing.map(|(node, _)| node.to_owned()));
        }
        let descriptions = suspects.into_iter().map(|(_, description)| description.clone());
        Ok(Agreement::Differs(nodes, descriptions.collect()))
    }
}

/// For each server, whether it has the item.
fn holders(servers: &[Items], item: &str) -> Vec<bool> {
    servers.iter().map(|items| items.contains_key(item)).collect()
}

fn single_item(item: String) -> Items {
    Items::from([(item, String::new())])
}

fn read(connection: &mut Connection, table: &TableName) -> Result<Option<Layout>> {
    match Layout::read(connection, table) {
        Err(Error::Sql { code, .. }) if MISSING_TABLE_ERRORS.contains(&code) => Ok(None),
        other => other.map(Some),
    }
}
