//! The tables of the schema `baton`. Each server has its own rows, but all need the definitions: an administrator's
//! `ALTER TABLE` is replicated. The statements are the same for all server families.

use super::table::rows::as_administrator;
use crate::error::Result;
use crate::mysql::server::connection::Connection;

const CREATE_SCHEMA: &str = "CREATE DATABASE IF NOT EXISTS baton";
const LIST: &str =
    "SELECT TABLE_NAME AS name, TABLE_COMMENT AS comment FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'baton'";
/// The comment of a table whose `CREATE` is in the binary log, and that of one which may exist on this server alone.
const REPLICATED: &str = "written by baton; each server has its own rows";
const LOCAL: &str = "written by baton, not replicated";

const PAGE_COLUMNS: &str =
    "id INT PRIMARY KEY, tablespace TEXT NOT NULL, segment INT UNSIGNED NOT NULL, bitmap TEXT NOT NULL";

#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnTable {
    pub(crate) name: &'static str,
    columns: &'static str,
}

pub(crate) const HOT_PAGES: OwnTable = OwnTable {
    name: "hot_pages",
    columns: PAGE_COLUMNS,
};
pub(crate) const CACHED_PAGES: OwnTable = OwnTable {
    name: "cached_pages",
    columns: PAGE_COLUMNS,
};
pub(crate) const PROBE: OwnTable = OwnTable {
    name: "probe",
    columns: "one TINYINT PRIMARY KEY, written_at DATETIME(6) NOT NULL",
};
const ALL: [OwnTable; 3] = [HOT_PAGES, CACHED_PAGES, PROBE];

impl OwnTable {
    fn create(self, connection: &mut Connection, comment: &str) -> Result<()> {
        connection.run(format!(
            "CREATE TABLE IF NOT EXISTS baton.{} ({}) ENGINE=InnoDB CHARSET=utf8mb4 COMMENT='{comment}'",
            self.name, self.columns
        ))
    }

    /// The session must not write to the binary log.
    pub(crate) fn create_locally(self, connection: &mut Connection) -> Result<()> {
        connection.run(CREATE_SCHEMA)?;
        self.create(connection, LOCAL)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Definition {
    Missing,
    Local,
    Replicated,
}

fn definitions(connection: &mut Connection) -> Result<Vec<(OwnTable, Definition)>> {
    let rows = connection.rows(LIST)?;
    let mut found = Vec::new();
    for table in ALL {
        let definition = match rows.iter().find(|row| row.get(&["name"]) == Some(table.name)) {
            None => Definition::Missing,
            Some(row) if row.get(&["comment"]) == Some(REPLICATED) => Definition::Replicated,
            Some(_) => Definition::Local,
        };
        found.push((table, definition));
    }
    Ok(found)
}

pub(crate) fn are_replicated(connection: &mut Connection) -> Result<bool> {
    let found = definitions(connection)?;
    Ok(found
        .iter()
        .all(|(_, definition)| *definition == Definition::Replicated))
}

/// On the primary: creates the tables through the binary log, which also reaches backups and replicas outside the cluster.
pub(crate) fn replicate(connection: &mut Connection) -> Result<()> {
    connection.run("SET SESSION sql_log_bin=1, lock_wait_timeout=1")?;
    for (table, definition) in definitions(connection)? {
        match definition {
            Definition::Replicated => continue,
            // MariaDB does not log CREATE TABLE IF NOT EXISTS for a table that exists.
            Definition::Local => connection.run(format!("DROP TABLE IF EXISTS baton.{}", table.name))?,
            Definition::Missing => {}
        }
        connection.run(CREATE_SCHEMA)?;
        table.create(connection, REPLICATED)?;
    }
    Ok(())
}

/// On a replica: returns whether a table was missing. The applier must be stopped, because restoring `super_read_only` waits
/// for its transactions.
pub(crate) fn create_missing(connection: &mut Connection) -> Result<bool> {
    let found = definitions(connection)?;
    if found.iter().all(|(_, definition)| *definition != Definition::Missing) {
        return Ok(false);
    }
    connection.run("SET SESSION sql_log_bin=0, lock_wait_timeout=1")?;
    as_administrator(connection, |connection| {
        ALL.iter().try_for_each(|table| table.create_locally(connection))
    })?;
    Ok(true)
}
