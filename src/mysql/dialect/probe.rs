//! The table `baton.probe`: one row that a primary writes to test its disk. It is not replicated, so every server has its own.
//! The statements are the same for all server families.

use crate::error::{Error, Result};
use crate::mysql::connection::Connection;

/// Waits for no lock: that would say nothing about the disk.
const APART: &str = "SET SESSION sql_log_bin=0, lock_wait_timeout=1, innodb_lock_wait_timeout=1";
const WRITE: &str = "REPLACE INTO baton.probe (one, written_at) VALUES (1, UTC_TIMESTAMP(6))";
const CREATE: [&str; 2] = [
    "CREATE DATABASE IF NOT EXISTS baton",
    "CREATE TABLE IF NOT EXISTS baton.probe (one TINYINT PRIMARY KEY, written_at DATETIME(6) NOT NULL) ENGINE=InnoDB \
     COMMENT='shows whether the disk takes writes, written by baton, not replicated'",
];
/// ER_BAD_DB_ERROR, ER_NO_SUCH_TABLE.
const NOT_THERE: [u16; 2] = [1049, 1146];

/// ER_SPECIFIC_ACCESS_DENIED_ERROR, which does not come from a missing privilege on a table. On MySQL the account has what this
/// needs, or it could not have opened the server.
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
    connection.run(APART)
}

/// Writes the row in a prepared session. Waits at most a second for locks.
pub(crate) fn write(connection: &mut Connection) -> Result<()> {
    match connection.run(WRITE) {
        Err(Error::Sql { code, .. }) if NOT_THERE.contains(&code) => {
            CREATE.iter().try_for_each(|statement| connection.run(*statement))?;
            connection.run(WRITE)
        }
        other => other,
    }
}
