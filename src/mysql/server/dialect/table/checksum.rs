//! The queries of `baton verify`. They only read, take no row locks, and give the same result on every server with the same rows.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Column, Table, identifier};
use crate::error::Result;
use crate::mysql::server::connection::{Connection, Row, quote};
use crate::mysql::server::dialect::{column, process_list};

const OF_APPLICATIONS: &str =
    "TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'mysql', 'sys', 'baton')";
/// Enough for the comments that migration tools put before a statement.
const STATEMENT_LENGTH: usize = 1000;
const SCHEMA_CHANGES: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_alter_table', 'Com_rename_table')";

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

/// A table, and how its rows are found.
pub(crate) struct Layout {
    pub(crate) table: Table,
    /// The primary key, or else a unique key without NULL values; empty if there is neither.
    key: Vec<Column>,
    /// How many leading columns of the key can bound a chunk.
    ordered: usize,
}

/// Makes the server end this session's queries after `limit`: a query blocks `ALTER TABLE`, which in turn blocks the applications.
pub(crate) fn prepare_session(connection: &mut Connection, limit: Duration) -> Result<()> {
    connection.run("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")?;
    let seconds = limit.as_secs();
    let millis = limit.as_millis();
    connection.run(format!(
        "SET time_zone='+00:00', lock_wait_timeout={seconds} /*M! , max_statement_time={seconds} */ \
         /*!80000 , max_execution_time={millis} */"
    ))
}

/// The applications' tables, without views.
pub(crate) fn tables(connection: &mut Connection) -> Result<Vec<TableName>> {
    tables_where(connection, "TRUE")
}

/// The tables that store rows themselves, and that a crash can leave different from the binary log.
pub(crate) fn non_transactional_tables(connection: &mut Connection) -> Result<Vec<TableName>> {
    tables_where(connection, "ENGINE IN ('MyISAM', 'Aria', 'ARCHIVE', 'CSV')")
}

fn tables_where(connection: &mut Connection, condition: &str) -> Result<Vec<TableName>> {
    let query = format!(
        "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, 0 AS digest FROM information_schema.TABLES \
         WHERE {OF_APPLICATIONS} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND {condition}"
    );
    Ok(by_table(connection, &query)?.into_keys().collect())
}

/// Whether this is a MEMORY table. The query does not open the table.
pub(crate) fn is_in_memory(connection: &mut Connection, table: &TableName) -> Result<bool> {
    let rows = connection.rows(&format!(
        "SELECT ENGINE AS engine FROM information_schema.TABLES WHERE TABLE_SCHEMA={} AND TABLE_NAME={}",
        quote(&table.schema),
        quote(&table.name)
    ))?;
    Ok(rows.iter().any(|row| row.get(&["engine"]) == Some("MEMORY")))
}

/// For each table, a number that changes with the names, types, character sets or order of its columns.
pub(crate) fn layouts(connection: &mut Connection) -> Result<BTreeMap<TableName, u64>> {
    let query = format!(
        "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, \
         SUM(CRC32(CONCAT_WS(',', ORDINAL_POSITION, CRC32(COLUMN_NAME), CRC32(COLUMN_TYPE), CRC32(CHARACTER_SET_NAME)))) \
         AS digest FROM information_schema.COLUMNS WHERE {OF_APPLICATIONS} GROUP BY TABLE_SCHEMA, TABLE_NAME"
    );
    by_table(connection, &query)
}

fn by_table(connection: &mut Connection, query: &str) -> Result<BTreeMap<TableName, u64>> {
    let mut found = BTreeMap::new();
    for row in connection.rows(query)? {
        let schema = row.text(&["db"])?.to_owned();
        let name = row.text(&["name"])?.to_owned();
        found.insert(TableName { schema, name }, row.number(&["digest"])?);
    }
    Ok(found)
}

/// A text that changes when an `ALTER TABLE` or `RENAME TABLE` begins or ends. The server counts only the beginning.
pub(crate) fn schema_activity(connection: &mut Connection) -> Result<String> {
    let begun = column(connection, SCHEMA_CHANGES, "Value")?;
    let sessions = process_list::with_statement_length(connection, STATEMENT_LENGTH)?;
    let running = sessions.iter().filter(|session| may_change_schema(&session.statement));
    Ok(format!("{} {}", begun.join(" "), running.count()))
}

/// The keyword may follow a comment directly, as in `/* migration */ALTER TABLE`.
fn may_change_schema(statement: &str) -> bool {
    let statement = statement.to_ascii_uppercase();
    let mut words = statement.split_whitespace();
    words.any(|word| word.ends_with("ALTER") || word.ends_with("RENAME"))
}

impl Layout {
    pub(crate) fn read(connection: &mut Connection, name: &TableName) -> Result<Layout> {
        let table = Table::read(connection, &name.schema, &name.name)?;
        // The server lists the primary key first, then the unique keys without NULL values.
        let mut parts = connection.rows(&format!("SHOW KEYS FROM {} WHERE Non_unique = 0", table.quoted()))?;
        let first = parts
            .first()
            .and_then(|part| part.get(&["Key_name"]))
            .map(str::to_owned);
        parts.retain(|part| part.get(&["Key_name"]) == first.as_deref());
        let column = |part: &Row| {
            let found = table
                .columns
                .iter()
                .find(|column| part.get(&["Column_name"]) == Some(&column.name));
            found.filter(|_| part.get(&["Null"]) != Some("YES")).cloned()
        };
        let key: Vec<Column> = parts.iter().map(column).collect::<Option<_>>().unwrap_or_default();
        // The index cannot sort by a prefix, a hash or in mixed directions, and some types sort differently than they compare.
        let is_ordered = |(part, column): &(&Row, &Column)| {
            part.get(&["Sub_part"]).is_none()
                && part.get(&["Index_type"]) == Some("BTREE")
                && part.get(&["Collation"]) == parts[0].get(&["Collation"])
                && !column.is(&["enum", "set", "bit", "float"])
        };
        let ordered = parts.iter().zip(&key).take_while(is_ordered).count();
        Ok(Layout { table, key, ordered })
    }

    /// The upper bound of a chunk of `rows` rows; none if it reaches the end of the table, or the key cannot bound it.
    pub(crate) fn chunk_end(
        &self,
        connection: &mut Connection,
        after: Option<&Bound>,
        rows: u64,
    ) -> Result<Option<Bound>> {
        let key = &self.key[..self.ordered];
        if key.is_empty() {
            return Ok(None);
        }
        let names: Vec<String> = key.iter().map(|column| identifier(&column.name)).collect();
        let literals = key.iter().zip(&names).map(|(column, name)| column.literal(name));
        let condition = after.map_or("TRUE".to_owned(), |bound| self.compared(bound, ">", ">"));
        let found = connection.rows(&format!(
            "SELECT {} FROM {} WHERE {condition} ORDER BY {} LIMIT 1 OFFSET {}",
            literals.collect::<Vec<_>>().join(", "),
            self.table.quoted(),
            names.join(", "),
            rows - 1
        ))?;
        let end = found
            .first()
            .map(|row| row.columns().map(|(_, value)| value.to_owned()).collect());
        Ok(end.filter(|end| Some(end) != after))
    }

    pub(crate) fn checksum(&self, connection: &mut Connection, chunk: &Chunk) -> Result<Checksum> {
        let hash = self.row_hash();
        let rows = self.rows_of(chunk);
        let row = connection.row(&format!(
            "SELECT COUNT(*) AS n, COALESCE(SUM({hash}), 0) AS total {rows}"
        ))?;
        Ok(Checksum {
            rows: row.number(&["n"])?,
            sum: row.text(&["total"])?.to_owned(),
        })
    }

    /// Each row's content as a hash, with the condition that finds the row. That is empty without a primary key.
    pub(crate) fn row_hashes(&self, connection: &mut Connection, chunk: &Chunk) -> Result<BTreeMap<String, String>> {
        let key = &self.key;
        let mut wanted = vec![self.row_hash()];
        wanted.extend(key.iter().map(|column| column.literal(&identifier(&column.name))));
        let mut counts: BTreeMap<(String, String), u64> = BTreeMap::new();
        for row in connection.rows(&format!("SELECT {} {}", wanted.join(", "), self.rows_of(chunk)))? {
            let mut values = row.columns().map(|(_, value)| value);
            let hash = values.next().unwrap_or_default().to_owned();
            let parts = key.iter().zip(values);
            let parts: Vec<String> = parts
                .map(|(column, value)| format!("{}={value}", identifier(&column.name)))
                .collect();
            *counts.entry((hash, parts.join(" AND "))).or_default() += 1;
        }
        let entry = |((hash, place), count): ((String, String), u64)| (format!("{count} {hash} {place}"), place);
        Ok(counts.into_iter().map(entry).collect())
    }

    /// Each column is hashed alone: joined values would mix collations, and could exceed `max_allowed_packet`.
    fn row_hash(&self) -> String {
        let mut hashes = Vec::new();
        for column in &self.table.columns {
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
        format!("FROM {} WHERE {}", self.table.quoted(), conditions.join(" AND "))
    }

    /// `(a, b) > (x, y)` as `a > x OR a = x AND b > y`, for which every server uses the index.
    fn compared(&self, bound: &Bound, operator: &str, last_operator: &str) -> String {
        let mut alternatives = Vec::new();
        let mut equal = String::new();
        for (position, (column, value)) in self.key.iter().zip(bound).enumerate() {
            let name = identifier(&column.name);
            let operator = if position + 1 == bound.len() {
                last_operator
            } else {
                operator
            };
            alternatives.push(format!("{equal}{name} {operator} {value}"));
            equal += &format!("{name} = {value} AND ");
        }
        format!("({})", alternatives.join(" OR "))
    }
}
