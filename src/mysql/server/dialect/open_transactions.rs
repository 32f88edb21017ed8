//! InnoDB's open transactions. Code for MySQL must read them here, and not from `information_schema.INNODB_TRX`.

use std::time::Duration;

use crate::error::{Error, Result};
use crate::mysql::server::connection::{Connection, Row};

/// MySQL 9 answers every query of `INNODB_TRX` with this error while a transaction runs a statement that does not fit into `utf8mb3`.
const ER_CANNOT_CONVERT_STRING: u16 = 3854;
/// A transaction that has neither written nor locked anything has the ID 0, or an ID of at least this value.
const FIRST_PLACEHOLDER_ID: u64 = 1 << 48;

/// InnoDB shows the start of a transaction in the system's time zone.
const TRANSACTIONS: &str = "SELECT trx_mysql_thread_id, trx_id, trx_started, trx_state, trx_rows_modified, \
    trx_autocommit_non_locking, GREATEST(0, TIMESTAMPDIFF(SECOND, trx_started, CONVERT_TZ(NOW(), @@time_zone, 'SYSTEM'))) AS age \
    FROM information_schema.INNODB_TRX";
/// On MySQL. It has no rows if the Performance Schema is off. The timer counts picoseconds.
const EXPLICIT_TRANSACTIONS: &str = "SELECT PROCESSLIST_ID AS session, COALESCE(TIMER_WAIT, 0) DIV 1000000000000 AS age \
    FROM performance_schema.events_transactions_current JOIN performance_schema.threads USING (THREAD_ID) \
    WHERE STATE = 'ACTIVE' AND AUTOCOMMIT = 'NO' AND PROCESSLIST_COMMAND IN ('Sleep', 'Query', 'Execute')";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Running,
    LockWait,
    /// It commits or rolls back.
    Ending,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Transaction {
    pub(super) session: u64,
    /// None until it writes or locks.
    pub(super) id: Option<u64>,
    /// In whole seconds; none if only its age is known.
    pub(super) started: Option<String>,
    pub(super) age: Duration,
    pub(super) state: State,
    pub(super) changed_rows: u64,
    /// It is one `SELECT` in autocommit mode, without locks.
    pub(super) is_single_read: bool,
}

impl State {
    /// `text` begins with InnoDB's name of the state, unless the transaction is running.
    fn of(text: &str) -> State {
        if text.starts_with("LOCK WAIT") {
            State::LockWait
        } else if text.starts_with("ROLLING BACK") || text.starts_with("COMMITTING") {
            State::Ending
        } else {
            State::Running
        }
    }
}

pub(super) fn all(connection: &mut Connection) -> Result<Vec<Transaction>> {
    match connection.rows(TRANSACTIONS) {
        Err(Error::Sql { code, .. }) if code == ER_CANNOT_CONVERT_STRING => without_innodb_trx(connection),
        result => result?.iter().map(from_row).collect(),
    }
}

/// InnoDB's internal transactions may have the same session, so this takes the largest one.
pub(super) fn of_session(transactions: &[Transaction], session: u64) -> Option<&Transaction> {
    let own = transactions.iter().filter(|transaction| transaction.session == session);
    own.max_by_key(|transaction| (transaction.changed_rows, transaction.id))
}

fn from_row(row: &Row) -> Result<Transaction> {
    Ok(Transaction {
        session: row.number(&["trx_mysql_thread_id"])?,
        id: row.number(&["trx_id"]).ok().and_then(real_id),
        started: row.get(&["trx_started"]).map(str::to_owned),
        age: Duration::from_secs(row.number(&["age"]).unwrap_or(0)),
        state: State::of(row.get(&["trx_state"]).unwrap_or_default()),
        changed_rows: row.number(&["trx_rows_modified"])?,
        is_single_read: row.switch(&["trx_autocommit_non_locking"])?,
    })
}

fn real_id(id: u64) -> Option<u64> {
    (1..FIRST_PLACEHOLDER_ID).contains(&id).then_some(id)
}

/// InnoDB's status omits the transactions that have only read, so those come from the Performance Schema, if the account may read it.
/// The status also omits what exceeds 1 MiB, or the room in `tmpdir`.
fn without_innodb_trx(connection: &mut Connection) -> Result<Vec<Transaction>> {
    let status = connection.row("SHOW ENGINE INNODB STATUS")?;
    let entries = status.text(&["Status"])?.split("\n---TRANSACTION ").skip(1);
    let mut transactions: Vec<Transaction> = entries.filter_map(from_status).collect();
    let explicit = match connection.rows(EXPLICIT_TRANSACTIONS) {
        Err(Error::Sql { .. }) => Vec::new(),
        result => result?,
    };
    for row in explicit {
        let session = row.number(&["session"])?;
        if of_session(&transactions, session).is_none() {
            transactions.push(Transaction {
                session,
                age: Duration::from_secs(row.number(&["age"])?),
                ..Transaction::default()
            });
        }
    }
    Ok(transactions)
}

/// Parses one entry of InnoDB's status, up to the line before the application's statement. Returns `None` unless it is an active
/// transaction of a session.
fn from_status(entry: &str) -> Option<Transaction> {
    let (description, rest) = entry.split_once("\nMySQL thread id ")?;
    let (id, activity) = description.split_once(", ACTIVE ")?;
    let locks = description.lines().last()?;
    let undo_entries = locks.split_once("undo log entries ");
    Some(Transaction {
        session: leading_number(rest)?,
        id: leading_number(id).and_then(real_id),
        started: None,
        age: Duration::from_secs(leading_number(activity.trim_start_matches("(PREPARED) "))?),
        state: State::of(locks),
        changed_rows: undo_entries.and_then(|(_, count)| leading_number(count)).unwrap_or(0),
        is_single_read: false,
    })
}

fn leading_number(text: &str) -> Option<u64> {
    text.split(|character: char| !character.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_of_the_status_is_read_without_its_statement() {
        let waiting = "1558, ACTIVE 3 sec inserting\nmysql tables in use 1, locked 1\n\
            LOCK WAIT 2 lock struct(s), heap size 1128, 1 row lock(s)\n\
            MySQL thread id 19, OS thread handle 139860327253696, query id 53 localhost root update\n\
            INSERT INTO t VALUES (1, 'undo log entries 7')";
        let expected = Transaction {
            session: 19,
            id: Some(1558),
            age: Duration::from_secs(3),
            state: State::LockWait,
            ..Transaction::default()
        };
        assert_eq!(from_status(waiting), Some(expected));

        let prepared = "1557, ACTIVE (PREPARED) 69 sec\n2 lock struct(s), heap size 1128, 1 row lock(s), undo log entries 40\n\
            MySQL thread id 9, OS thread handle 139860329367232, query id 11 localhost root";
        let expected = Transaction {
            session: 9,
            id: Some(1557),
            age: Duration::from_secs(69),
            changed_rows: 40,
            ..Transaction::default()
        };
        assert_eq!(from_status(prepared), Some(expected));

        let unused = "375497791437160, not started\n0 lock struct(s), heap size 1128, 0 row lock(s)";
        assert_eq!(from_status(unused), None);
    }
}
