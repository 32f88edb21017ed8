//! What a live server shows about the effect of a backup or a copy on its sessions.

use super::process_list;
use crate::error::Result;
use crate::mysql::server::connection::Connection;

pub(crate) struct RedoLog {
    pub(crate) sequence_number: u64,
    pub(crate) bytes: u64,
}

/// Whether the lock of `mariadb-backup` blocks a client or the applier.
pub(crate) fn backup_blocks_sessions(connection: &mut Connection) -> Result<bool> {
    Ok(states_beside_backup(connection)?
        .iter()
        .any(|state| state == "Waiting for backup lock"))
}

/// Whether a session waits for a backup lock, a global read lock, or a lock on a whole table. Row locks have no such state.
pub(crate) fn has_lock_waits(connection: &mut Connection) -> Result<bool> {
    let states = states_beside_backup(connection)?;
    Ok(states
        .iter()
        .any(|state| state.starts_with("Waiting for ") && state.ends_with(" lock")))
}

/// The states of all sessions, except one in which `mariadb-backup` takes its locks.
fn states_beside_backup(connection: &mut Connection) -> Result<Vec<String>> {
    let mut sessions = process_list::all(connection)?;
    sessions.retain(|session| !session.statement.starts_with("BACKUP STAGE"));
    Ok(sessions.into_iter().map(|session| session.state).collect())
}

/// On MySQL. After its file copy, a clone makes schema changes and XA commits wait.
pub(crate) fn clone_blocks_sessions(donor: &mut Connection) -> Result<bool> {
    let query = "SELECT 1 FROM performance_schema.threads \
        WHERE PROCESSLIST_STATE IN ('clone (page copy)', 'clone (redo copy)', 'Waiting for backup lock') LIMIT 1";
    Ok(!donor.rows(query)?.is_empty())
}

/// On MariaDB.
pub(crate) fn redo_log(connection: &mut Connection) -> Result<RedoLog> {
    let current = connection.row("SHOW GLOBAL STATUS LIKE 'Innodb_lsn_current'")?;
    let size = connection.row("SELECT @@innodb_log_file_size AS bytes")?;
    Ok(RedoLog {
        sequence_number: current.number(&["Value"])?,
        bytes: size.number(&["bytes"])?,
    })
}

/// On MySQL. A number that stays the same for as long as one write or sync of the redo log lasts; none between them.
pub(crate) fn pending_redo_operation(connection: &mut Connection) -> Result<Option<u64>> {
    let mut is_pending = false;
    let mut syncs = 0;
    for row in connection.rows("SHOW GLOBAL STATUS LIKE 'Innodb_os_log%'")? {
        match row.text(&["Variable_name"])? {
            "Innodb_os_log_pending_fsyncs" | "Innodb_os_log_pending_writes" => {
                is_pending |= row.number(&["Value"])? > 0
            }
            "Innodb_os_log_fsyncs" => syncs = row.number(&["Value"])?,
            _ => {}
        }
    }
    Ok(is_pending.then_some(syncs))
}
