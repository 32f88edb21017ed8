//! What must be settled before tables are copied: names that other tables have taken, and values that their definitions hide.

use super::TableName;
use super::catalog::{Catalog, Table, name_in, quoted};
use crate::error::{Error, Result};
use crate::mysql::connection::{Connection, quote};
use crate::mysql::dialect::table::identifier;

/// The names that belong to a table, but must be unique in its schema.
const SCHEMA_WIDE_NAMES: [&str; 2] = [
    "SELECT 'TRIGGER' AS kind, TRIGGER_NAME AS name, EVENT_OBJECT_TABLE AS owner FROM information_schema.TRIGGERS \
     WHERE EVENT_OBJECT_SCHEMA = ",
    "SELECT CONSTRAINT_TYPE AS kind, CONSTRAINT_NAME AS name, TABLE_NAME AS owner FROM information_schema.TABLE_CONSTRAINTS \
     WHERE CONSTRAINT_TYPE IN ('FOREIGN KEY' /*!80000 , 'CHECK' */) /*M!120100 AND FALSE */ AND TABLE_SCHEMA = ",
];

/// Fails if a table that stays in this schema has the name of a restored table's trigger or constraint.
pub(super) fn require_free_names(
    source: &mut Connection,
    primary: &mut Connection,
    restored: &Catalog,
    schema: &str,
) -> Result<()> {
    let mut needed = names(source, schema)?;
    needed.retain(|(_, owner)| restored.index_of(owner).is_some());
    for (name, owner) in names(primary, schema)? {
        if restored.index_of(&owner).is_none() && needed.iter().any(|(own, _)| own.eq_ignore_ascii_case(&name)) {
            return Err(Error::State(format!(
                "{name} now belongs to {owner}: drop it there, or restore the whole schema"
            )));
        }
    }
    Ok(())
}

fn names(connection: &mut Connection, schema: &str) -> Result<Vec<(String, TableName)>> {
    let mut names = Vec::new();
    for query in SCHEMA_WIDE_NAMES {
        for row in connection.rows(&format!("{query}{}", quote(schema)))? {
            let name = format!("{} {}", row.text(&["kind"])?, row.text(&["name"])?);
            names.push((name, name_in(schema, row.text(&["owner"])?)));
        }
    }
    Ok(names)
}

/// `SHOW CREATE TABLE` has a `?` for each four-byte character of an ENUM or a SET. A column of that type gives the true members.
pub(super) fn spell_out_members(source: &mut Connection, table: &mut Table) -> Result<()> {
    let query = format!(
        "SELECT * FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} \
         AND DATA_TYPE IN ('enum', 'set') AND COLUMN_TYPE LIKE '%?%'",
        quote(&table.name.schema),
        quote(&table.name.name)
    );
    for row in source.rows(&query)? {
        let (column, kind, shown) = (
            identifier(row.text(&["COLUMN_NAME"])?),
            row.text(&["DATA_TYPE"])?,
            row.text(&["COLUMN_TYPE"])?,
        );
        source.run(format!(
            "CREATE TEMPORARY TABLE baton_members SELECT {column} AS item FROM {} LIMIT 0",
            quoted(&table.name)
        ))?;
        for index in 0..shown.split("','").count() {
            let value = if kind == "set" {
                format!("1 << {index}")
            } else {
                format!("1 + {index}")
            };
            source.run(format!("INSERT INTO baton_members VALUES ({value})"))?;
        }
        let members = source.rows("SELECT item FROM baton_members WHERE item + 0 <> 0 ORDER BY item")?;
        source.run("DROP TEMPORARY TABLE baton_members")?;
        let members = Vec::from_iter(members.iter().filter_map(|it| it.get(&["item"])).map(quote)).join(",");
        table.create = table
            .create
            .replacen(&format!("{column} {shown}"), &format!("{column} {kind}({members})"), 1);
    }
    Ok(())
}
