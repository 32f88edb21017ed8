//! The statements that baton sends to a server, apart from the few of the connection layer.
//!
//! `mariadb/` and `mysql/` implement the agent's [`Database`] for each family. The other modules have one subject each, for both
//! families. Nothing here accesses files, processes or sockets directly.

pub(crate) mod account;
pub(crate) mod applier;
pub(crate) mod buffer_pool;
pub(crate) mod channels;
pub(crate) mod events;
pub(crate) mod gtids;
pub(crate) mod listing;
pub(crate) mod logs;
pub(crate) mod mariadb;
pub(crate) mod mysql;
mod open_transactions;
pub(crate) mod own_tables;
pub(crate) mod pacing;
pub(crate) mod passwords;
pub(crate) mod probe;
mod process_list;
pub(crate) mod remote_tables;
pub(crate) mod replay;
pub(crate) mod rescue;
pub(crate) mod restore;
pub(crate) mod saved_source;
pub(crate) mod scratch;
pub(crate) mod sessions;
mod settings;
mod source;
mod status;
pub(crate) mod survey;
pub(crate) mod table;
pub(crate) mod transaction;
pub(crate) mod tuning;
pub(crate) mod two_way;
pub(crate) mod upgrade;
pub(crate) mod users;
pub(crate) mod variables;

use super::connection::{Connection, quote};
use crate::error::{Error, Result};
use crate::mysql::decide::start::Recovery;
use crate::mysql::node::Database;
use crate::mysql::state::Server;
pub(crate) use crate::product::{Family, Product, Vendor, Version};
use mariadb::MariaDb;
use mysql::MySql;

impl Product {
    /// Whether crash recovery can remove unconfirmed transactions from the binary log.
    pub(crate) fn can_truncate(self) -> bool {
        match self.family {
            Family::MariaDb => mariadb::can_truncate(self.version),
            Family::MySql => false,
        }
    }

    /// Options that make a server start read-only and without replication, regardless of its configuration. They come after all
    /// others.
    pub(crate) fn start_options(self, recovery: Recovery) -> Vec<String> {
        match self.family {
            Family::MariaDb => mariadb::start_options(recovery),
            Family::MySql => mysql::start_options(),
        }
    }
}

/// The statements for a connected server.
///
/// # Errors
/// [`Error::NotInstalled`] when it is a server that baton does not support.
pub(crate) fn database(mut connection: Connection) -> Result<Box<dyn Database + Send>> {
    let product = product(&mut connection)?;
    Ok(match product.family {
        Family::MariaDb => Box::new(MariaDb::new(connection, product.version)),
        Family::MySql => Box::new(MySql::new(connection)),
    })
}

pub(crate) fn product(connection: &mut Connection) -> Result<Product> {
    Product::identify(connection.row("SELECT VERSION() AS version")?.text(&["version"])?)
}

/// Whether there is a schema of an application.
const HAS_DATA: &str = "SELECT COUNT(*) AS found FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN \
    ('information_schema', 'performance_schema', 'mysql', 'sys', 'test', 'baton')";

/// Queries the schemas only if the server has no GTID position: otherwise the result does not matter.
fn has_data(connection: &mut Connection, server: &Server) -> Result<bool> {
    if !server.gtids.resume_position().is_empty() {
        return Ok(true);
    }
    Ok(connection.row(HAS_DATA)?.number(&["found"])? > 0)
}

/// Whether the server has a variable or a plugin with the name of this option.
pub(crate) fn has_option(connection: &mut Connection, option: &str) -> Result<bool> {
    let name = option.replace('-', "_");
    let short = quote(name.trim_start_matches("skip_").trim_start_matches("plugin_"));
    let variables = format!(
        "SHOW GLOBAL VARIABLES WHERE Variable_name IN ({}, {short})",
        quote(&name)
    );
    let plugins = format!("SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = {short}");
    Ok(!connection.rows(&variables)?.is_empty() || !connection.rows(&plugins)?.is_empty())
}

/// Makes the server read its certificate again. The session stops writing to the binary log.
pub(crate) fn reload_certificate(connection: &mut Connection) -> Result<()> {
    let product = product(connection)?;
    connection.run("SET SESSION sql_log_bin = 0")?;
    connection.run(product.reload_certificate())
}

/// Whether a statement ended with this error because the account lacks a privilege.
pub(crate) fn is_denied(code: u16) -> bool {
    // ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR, ER_SPECIFIC_ACCESS_DENIED_ERROR.
    [1044, 1142, 1227].contains(&code)
}

/// Turns an access-denied error into None.
fn allowed<T>(answer: Result<T>) -> Result<Option<T>> {
    match answer {
        Err(Error::Sql { code, .. }) if is_denied(code) => Ok(None),
        other => other.map(Some),
    }
}

/// Ends the sessions of all clients, apart from this connection and those in `except`.
fn end_client_sessions(connection: &mut Connection, except: &[u64]) -> Result<()> {
    for session in process_list::others(connection)? {
        if session.is_client() && !except.contains(&session.id) {
            kill(connection, session.id)?;
        }
    }
    Ok(())
}

fn kill(connection: &mut Connection, session: u64) -> Result<()> {
    const ER_NO_SUCH_THREAD: u16 = 1094;
    match connection.run(format!("KILL CONNECTION {session}")) {
        // The session is gone already.
        Err(Error::Sql { code, .. }) if code == ER_NO_SUCH_THREAD => Ok(()),
        other => other,
    }
}

/// The values of one column, without NULL.
fn column(connection: &mut Connection, query: &str, name: &str) -> Result<Vec<String>> {
    let rows = connection.rows(query)?;
    Ok(rows
        .iter()
        .filter_map(|row| row.get(&[name]).map(str::to_owned))
        .collect::<Vec<_>>())
}
