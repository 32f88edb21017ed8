//! Foreign keys, and the statements that move them. A renamed table takes along the keys that refer to it.

use std::collections::{BTreeMap, BTreeSet};

use super::TableName;
use super::catalog::{name_in, quoted};
use crate::error::Result;
use crate::mysql::server::connection::{Connection, Row, quote};
use crate::mysql::server::dialect::table::identifier;

#[derive(Clone)]
pub(crate) struct ForeignKey {
    name: String,
    pub(crate) child: TableName,
    pub(crate) parent: TableName,
    /// Quoted.
    child_columns: Vec<String>,
    parent_columns: Vec<String>,
    on_delete: String,
    on_update: String,
}

impl ForeignKey {
    /// Reads the keys and their columns separately: a join would be slow on MariaDB, and would ignore the case of names.
    pub(crate) fn read_all(connection: &mut Connection) -> Result<Vec<ForeignKey>> {
        let mut keys = BTreeMap::new();
        for row in connection.rows("SELECT * FROM information_schema.REFERENTIAL_CONSTRAINTS")? {
            let (child, name) = identity(&row)?;
            let key = ForeignKey {
                name,
                child,
                parent: name_in(
                    row.text(&["UNIQUE_CONSTRAINT_SCHEMA"])?,
                    row.text(&["REFERENCED_TABLE_NAME"])?,
                ),
                child_columns: Vec::new(),
                parent_columns: Vec::new(),
                on_delete: row.text(&["DELETE_RULE"])?.to_owned(),
                on_update: row.text(&["UPDATE_RULE"])?.to_owned(),
            };
            keys.insert(identity(&row)?, key);
        }
        let columns = "SELECT * FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_COLUMN_NAME IS NOT NULL ORDER BY ORDINAL_POSITION";
        for row in connection.rows(columns)? {
            if let Some(key) = keys.get_mut(&identity(&row)?) {
                key.child_columns.push(identifier(row.text(&["COLUMN_NAME"])?));
                key.parent_columns
                    .push(identifier(row.text(&["REFERENCED_COLUMN_NAME"])?));
            }
        }
        Ok(keys.into_values().collect())
    }

    /// Whether a change of the parent can change the child. The binary log does not show that.
    pub(crate) fn cascades(&self) -> bool {
        self.cascades_deletes() || changes_child(&self.on_update)
    }

    pub(crate) fn cascades_deletes(&self) -> bool {
        changes_child(&self.on_delete)
    }

    pub(crate) fn deletes_children(&self) -> bool {
        self.on_delete == "CASCADE"
    }

    /// The arguments are the names that the tables have at that moment.
    pub(super) fn creation(&self, child: &TableName, parent: &TableName) -> String {
        format!(
            "ALTER TABLE {} ADD CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {} ({}){}{}",
            quoted(child),
            identifier(&self.name),
            self.child_columns.join(", "),
            quoted(parent),
            self.parent_columns.join(", "),
            action("DELETE", &self.on_delete),
            action("UPDATE", &self.on_update)
        )
    }

    pub(super) fn removal(&self, child: &TableName) -> String {
        format!(
            "ALTER TABLE {} DROP FOREIGN KEY {}",
            quoted(child),
            identifier(&self.name)
        )
    }

    /// The names that the key may have once its table is renamed to `child`. Most servers rename a key that they have named themselves.
    pub(super) fn names_after_rename(&self, child: &TableName) -> Vec<String> {
        let mut names = vec![self.name.clone()];
        if let Some(number) = self.name.strip_prefix(&format!("{}_ibfk_", self.child.name)) {
            names.push(format!("{}_ibfk_{number}", child.name));
        }
        names
    }

    /// Counts the child's rows that have no parent.
    pub(crate) fn count_orphans(&self, connection: &mut Connection) -> Result<u64> {
        connection.row(&self.orphans_query())?.number(&["orphans"])
    }

    fn orphans_query(&self) -> String {
        let pairs = self.child_columns.iter().zip(&self.parent_columns);
        let matches = Vec::from_iter(pairs.map(|(own, other)| format!("child.{own} = parent.{other}"))).join(" AND ");
        format!(
            "SELECT COUNT(*) AS orphans FROM {} child WHERE {} IS NOT NULL AND NOT EXISTS (SELECT 1 FROM {} parent WHERE {matches})",
            quoted(&self.child),
            self.child_columns.join(" IS NOT NULL AND "),
            quoted(&self.parent)
        )
    }
}

fn changes_child(rule: &str) -> bool {
    rule != "RESTRICT" && rule != "NO ACTION"
}

/// RESTRICT is MariaDB's default, and becomes NO ACTION there if it is spelled out.
fn action(change: &str, rule: &str) -> String {
    match rule {
        "RESTRICT" => format!(" /*!80000 ON {change} RESTRICT */"),
        _ => format!(" ON {change} {rule}"),
    }
}

/// Runs a [`ForeignKey::creation`]. The server renames an index that it once made for the key, but queries may name that index.
pub(super) fn add(connection: &mut Connection, child: &TableName, statement: &str) -> Result<()> {
    let before = index_names(connection, child)?;
    connection.run(statement)?;
    let after = index_names(connection, child)?;
    if let (Some(old), Some(new)) = (before.difference(&after).next(), after.difference(&before).next()) {
        connection.run(format!("ALTER TABLE {} RENAME INDEX {new} TO {old}", quoted(child)))?;
    }
    Ok(())
}

/// The clauses of an `ALTER TABLE` that make an index explicit, if the server has created it for this key. Otherwise
/// [`add`] would move it behind the other indexes, and build it again unless it has the key's name. MariaDB may build it for these
/// clauses too, but online.
pub(crate) fn explicit_index_clauses(connection: &mut Connection, key: &ForeignKey) -> Result<BTreeSet<String>> {
    let mut indexes = BTreeMap::<String, Vec<String>>::new();
    for row in connection.rows(&format!("SHOW INDEX FROM {} WHERE Non_unique", quoted(&key.child)))? {
        let columns = indexes.entry(identifier(row.text(&["Key_name"])?)).or_default();
        columns.push(identifier(row.get(&["Column_name"]).unwrap_or_default()));
    }
    indexes.retain(|_, columns| *columns == key.child_columns);
    Ok(indexes
        .keys()
        .map(|name| format!("RENAME INDEX {name} TO {name}"))
        .collect())
}

/// Drops the table's keys that have one of these names.
pub(super) fn drop(connection: &mut Connection, child: &TableName, names: &[String]) -> Result<()> {
    let query = format!(
        "SELECT CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS \
         WHERE CONSTRAINT_TYPE = 'FOREIGN KEY' AND TABLE_SCHEMA = {} AND TABLE_NAME = {}",
        quote(&child.schema),
        quote(&child.name)
    );
    for row in connection.rows(&query)? {
        let name = row.text(&["CONSTRAINT_NAME"])?;
        if names.iter().any(|wanted| wanted == name) {
            connection.run(format!(
                "ALTER TABLE {} DROP FOREIGN KEY {}",
                quoted(child),
                identifier(name)
            ))?;
        }
    }
    Ok(())
}

fn index_names(connection: &mut Connection, table: &TableName) -> Result<BTreeSet<String>> {
    let rows = connection.rows(&format!("SHOW INDEX FROM {}", quoted(table)))?;
    rows.iter()
        .map(|row| Ok(identifier(row.text(&["Key_name"])?)))
        .collect()
}

fn identity(row: &Row) -> Result<(TableName, String)> {
    let child = name_in(row.text(&["CONSTRAINT_SCHEMA"])?, row.text(&["TABLE_NAME"])?);
    Ok((child, row.text(&["CONSTRAINT_NAME"])?.to_owned()))
}
