//! The table `baton.probe`: one row that a primary writes to test its disk. The row is not replicated, so every server has its own.
//! The statements are the same for all server families.

use super::own_tables::PROBE;
use super::process_list;
use super::status::Named;
use crate::error::{Error, Result};
use crate::mysql::server::connection::Connection;

/// Disables binary logging and keeps lock waits short, because a lock wait shows nothing about the disk.
const SESSION_SETTINGS: &str = "SET SESSION sql_log_bin=0, lock_wait_timeout=1, innodb_lock_wait_timeout=1";
const WRITE: &str = "REPLACE INTO baton.probe (one, written_at) VALUES (1, UTC_TIMESTAMP(6))";
/// ER_BAD_DB_ERROR, ER_NO_SUCH_TABLE.
const MISSING_TABLE_ERRORS: [u16; 2] = [1049, 1146];

/// ER_SPECIFIC_ACCESS_DENIED_ERROR, which does not come from a missing privilege on a table. On MySQL the account has the required
/// privilege, or it could not have made the server writable.
const UNLOGGED_DENIED: u16 = 1227;

/// The privilege that is missing when the server denied the write with this error.
pub(crate) fn grant(code: u16) -> &'static str {
    if code == UNLOGGED_DENIED {
        "GRANT BINLOG ADMIN ON *.*"
    } else {
        "GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON baton.*"
    }
}

pub(crate) fn prepare(connection: &mut Connection) -> Result<()> {
    connection.run(SESSION_SETTINGS)
}

/// Writes the row in a prepared session. Waits at most a second for locks.
pub(crate) fn write(connection: &mut Connection) -> Result<()> {
    match connection.run(WRITE) {
        Err(Error::Sql { code, .. }) if MISSING_TABLE_ERRORS.contains(&code) => {
            PROBE.create_locally(connection)?;
            connection.run(WRITE)
        }
        other => other,
    }
}

pub(crate) fn is_writable(connection: &mut Connection) -> Result<bool> {
    Ok(matches!(
        connection.row("SELECT @@read_only AS value")?.text(&["value"])?,
        "0" | "OFF"
    ))
}

pub(crate) fn has_thread_pool(connection: &mut Connection) -> Result<bool> {
    Ok(connection.row("SELECT @@thread_handling AS value")?.text(&["value"])? != "one-thread-per-connection")
}

/// The semi-sync counters of a primary.
#[derive(Clone, Copy, Default)]
pub(crate) struct AckCounters {
    pub(crate) commits: u64,
    pub(crate) waits: u64,
    pub(crate) wait_us: u64,
    pub(crate) is_waiting: bool,
}

pub(crate) fn ack_counters(connection: &mut Connection) -> Result<AckCounters> {
    let rows = connection.rows("SHOW GLOBAL STATUS LIKE 'Rpl\\_semi\\_sync\\_%'")?;
    let counter = |name| {
        Named(&rows).number(&[
            &format!("Rpl_semi_sync_source_{name}"),
            &format!("Rpl_semi_sync_master_{name}"),
        ])
    };
    Ok(AckCounters {
        commits: counter("yes_tx")?,
        waits: counter("tx_waits")?,
        wait_us: counter("tx_wait_time")?,
        is_waiting: counter("wait_sessions")? > 0,
    })
}

/// How many transactions the server has written to its binary log.
pub(crate) fn logged_transactions(connection: &mut Connection) -> Result<u64> {
    let row = connection.row("SHOW GLOBAL STATUS LIKE 'Binlog\\_cache\\_use'")?;
    row.number(&["Value"])
}

/// Leaves out the agent's own account.
pub(crate) fn running_statements(connection: &mut Connection) -> Result<u64> {
    let own = connection.row("SELECT SUBSTRING_INDEX(USER(), '@', 1) AS name")?;
    let own = own.text(&["name"])?;
    let mut count = 0;
    for session in process_list::all(connection)? {
        if matches!(session.command.as_str(), "Query" | "Execute") && session.user != own {
            count += 1;
        }
    }
    Ok(count)
}

/// Empty without a binary log.
pub(crate) fn binlog_base(connection: &mut Connection) -> Result<String> {
    Ok(connection
        .row("SELECT @@log_bin_basename AS base")?
        .get(&["base"])
        .unwrap_or_default()
        .to_owned())
}
