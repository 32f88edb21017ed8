//! The queries of `baton verify`. They only read, take no row locks, and give the same result on every server with the same rows.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Column, Table, identifier};
use crate::error::Result;
use crate::mysql::connection::Connection;

/// A table that is being altered is waited for, but not for ever.
pub(crate) const SESSION: &str = "SET SESSION time_zone='+00:00', lock_wait_timeout=300";
const OF_APPLICATIONS: &str = "TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'mysql', 'sys', 'baton')";
const SCHEMA_CHANGES: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_alter_table', 'Com_rename_table')";
const RUNNING_CHANGES: &str = "SELECT COUNT(*) AS Value FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() \
    AND UPPER(LEFT(INFO, 1000)) RLIKE '(ALTER|RENAME)[[:space:]]'";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TableName {
    pub(crate) schema: String,
    pub(crate) name: String,
}

impl fmt::Display for TableName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.schema, self.name)
    }
}

/// The values of a primary key, as SQL literals.
pub(crate) type Bound = Vec<String>;

/// Rows in the order of the primary key. Without bounds, all of them.
#[derive(Default)]
pub(crate) struct Chunk {
    pub(crate) after: Option<Bound>,
    pub(crate) through: Option<Bound>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Checksum {
    pub(crate) rows: u64,
    pub(crate) sum: String,
}

/// The applications' tables, without views.
pub(crate) fn tables(connection: &mut Connection) -> Result<Vec<TableName>> {
    let query = format!(
        "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, 0 AS digest FROM information_schema.TABLES \
         WHERE {OF_APPLICATIONS} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')"
    );
    Ok(by_table(connection, &query)?.into_keys().collect())
}

/// For each table, a number that changes with the names, types or order of its columns.
pub(crate) fn layouts(connection: &mut Connection) -> Result<BTreeMap<TableName, u64>> {
    let query = format!(
        "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, \
         SUM(CRC32(CONCAT_WS(',', ORDINAL_POSITION, CRC32(COLUMN_NAME), CRC32(COLUMN_TYPE)))) AS digest \
         FROM information_schema.COLUMNS WHERE {OF_APPLICATIONS} GROUP BY TABLE_SCHEMA, TABLE_NAME"
    );
    by_table(connection, &query)
}

fn by_table(connection: &mut Connection, query: &str) -> Result<BTreeMap<TableName, u64>> {
    let mut found = BTreeMap::new();
    for row in connection.rows(query)? {
        let (schema, name) = (row.text(&["db"])?.to_owned(), row.text(&["name"])?.to_owned());
        found.insert(TableName { schema, name }, row.number(&["digest"])?);
    }
    Ok(found)
}

/// A text that changes when an `ALTER TABLE` or `RENAME TABLE` begins or ends. The server counts only the beginning.
pub(crate) fn schema_activity(connection: &mut Connection) -> Result<String> {
    let mut rows = connection.rows(SCHEMA_CHANGES)?;
    rows.push(connection.row(RUNNING_CHANGES)?);
    let counts: Vec<&str> = rows.iter().filter_map(|row| row.get(&["Value"])).collect();
    Ok(counts.join(" "))
}

impl Table {
    /// Where the chunk ends that has `rows` rows; none if it reaches the end of the table, or the key cannot bound it.
    pub(crate) fn chunk_end(&self, connection: &mut Connection, after: Option<&Bound>, rows: u64) -> Result<Option<Bound>> {
        let key = self.key_columns();
        // These sort differently than they compare with a literal.
        if key.is_empty() || key.iter().any(|column| column.is(&["enum", "set", "bit", "float"])) {
            return Ok(None);
        }
        let names: Vec<String> = key.iter().map(|column| identifier(&column.name)).collect();
        let literals = key.iter().zip(&names).map(|(column, name)| column.literal(name));
        let condition = after.map_or("TRUE".to_owned(), |bound| self.compared(bound, ">", ">"));
        let found = connection.rows(&format!(
            "SELECT {} FROM {} WHERE {condition} ORDER BY {} LIMIT 1 OFFSET {}",
            literals.collect::<Vec<_>>().join(", "),
            self.quoted(),
            names.join(", "),
            rows - 1
        ))?;
        let end = found.first().map(|row| row.columns().map(|(_, value)| value.to_owned()).collect());
        Ok(end.filter(|end| Some(end) != after))
    }

    pub(crate) fn checksum(&self, connection: &mut Connection, chunk: &Chunk) -> Result<Checksum> {
        let (hash, rows) = (self.row_hash(), self.rows_of(chunk));
        let row = connection.row(&format!("SELECT COUNT(*) AS n, COALESCE(SUM({hash}), 0) AS total {rows}"))?;
        Ok(Checksum {
            rows: row.number(&["n"])?,
            sum: row.text(&["total"])?.to_owned(),
        })
    }

    /// Each row's content as a hash, with the condition that finds the row. That is empty without a primary key.
    pub(crate) fn row_hashes(&self, connection: &mut Connection, chunk: &Chunk) -> Result<BTreeMap<String, String>> {
        let key = self.key_columns();
        let mut wanted = vec![self.row_hash()];
        wanted.extend(key.iter().map(|column| column.literal(&identifier(&column.name))));
        let mut counts: BTreeMap<(String, String), u64> = BTreeMap::new();
        for row in connection.rows(&format!("SELECT {} {}", wanted.join(", "), self.rows_of(chunk)))? {
            let mut values = row.columns().map(|(_, value)| value);
            let hash = values.next().unwrap_or_default().to_owned();
            let parts = key.iter().zip(values);
            let parts: Vec<String> = parts.map(|(it, value)| format!("{}={value}", identifier(&it.name))).collect();
            *counts.entry((hash, parts.join(" AND "))).or_default() += 1;
        }
        let entry = |((hash, place), count): ((String, String), u64)| (format!("{count} {hash} {place}"), place);
        Ok(counts.into_iter().map(entry).collect())
    }

    fn key_columns(&self) -> Vec<&Column> {
        self.key.iter().map(|at| &self.columns[*at]).collect()
    }

    /// Each column is hashed alone: joined values would mix collations, and could exceed `max_allowed_packet`.
    fn row_hash(&self) -> String {
        let mut hashes = Vec::new();
        for column in &self.columns {
            let name = identifier(&column.name);
            let value = if column.is(&["float", "double"]) {
                format!("{name}+0e0")
            } else if column.is(&["vector"]) {
                format!("HEX({name})")
            } else {
                name
            };
            hashes.push(format!("IFNULL(CRC32({value}), -1)"));
        }
        format!("CRC32(CONCAT_WS(',', {}))", hashes.join(", "))
    }

    fn rows_of(&self, chunk: &Chunk) -> String {
        let mut conditions = vec!["TRUE".to_owned()];
        conditions.extend(chunk.after.iter().map(|bound| self.compared(bound, ">", ">")));
        conditions.extend(chunk.through.iter().map(|bound| self.compared(bound, "<", "<=")));
        format!("FROM {} WHERE {}", self.quoted(), conditions.join(" AND "))
    }

    /// `(a, b) > (x, y)` as `a > x OR a = x AND b > y`, for which every server uses the index.
    fn compared(&self, bound: &Bound, operator: &str, last_operator: &str) -> String {
        let (mut alternatives, mut equal) = (Vec::new(), String::new());
        for (position, (column, value)) in self.key_columns().iter().zip(bound).enumerate() {
            let name = identifier(&column.name);
            let operator = if position + 1 == bound.len() { last_operator } else { operator };
            alternatives.push(format!("{equal}{name} {operator} {value}"));
            equal += &format!("{name} = {value} AND ");
        }
        format!("({})", alternatives.join(" OR "))
    }
}
