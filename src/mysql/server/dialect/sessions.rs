//! What the sessions are doing. The same for all server families.

use std::time::Duration;

use super::open_transactions::{self, Transaction};
use super::process_list::{self, Session};
use crate::error::Result;
use crate::mysql::server::connection::Connection;

/// InnoDB refreshes its list of transactions only after no session has read it for 100 ms.
pub(crate) const REFRESH: Duration = Duration::from_millis(110);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Activity {
    /// It sends the binary log to a replica.
    Replication,
    Idle,
    /// Outside a transaction; the beginning of its text.
    Statement(String),
    Transaction {
        /// In whole seconds; none if the server does not show it.
        started: Option<String>,
        /// None until it writes or locks.
        id: Option<u64>,
    },
}

/// Whether a commit has waited since an earlier second: for its semi-sync acknowledgement or, on a replica, for its turn.
pub(crate) fn has_stalled_commit(connection: &mut Connection) -> Result<bool> {
    let waits = |session: &Session| {
        session.state.starts_with("Waiting for semi-sync ACK")
            || session.state == "Waiting for preceding transaction to commit"
    };
    let sessions = process_list::all(connection)?;
    Ok(sessions.iter().any(|session| session.seconds > 0 && waits(session)))
}

pub(crate) fn exceeds_max_connections(connection: &mut Connection) -> Result<bool> {
    let connected = connection.row("SHOW GLOBAL STATUS LIKE 'Threads_connected'")?;
    let allowed = connection.row("SELECT @@max_connections AS Value")?;
    Ok(connected.number(&["Value"])? > allowed.number(&["Value"])?)
}

/// The session with the most uncommitted row changes, and their number.
pub(crate) fn largest_transaction(connection: &mut Connection) -> Result<Option<(u64, u64)>> {
    let transactions = open_transactions::all(connection)?;
    let largest = transactions.iter().max_by_key(|transaction| transaction.changed_rows);
    Ok(largest.map(|transaction| (transaction.session, transaction.changed_rows)))
}

/// The ID of the session whose transaction began first.
pub(crate) fn with_oldest_transaction(connection: &mut Connection) -> Result<Option<u64>> {
    let transactions = open_transactions::all(connection)?;
    let oldest = transactions.iter().max_by_key(|transaction| transaction.age);
    Ok(oldest.map(|transaction| transaction.session))
}

/// Keeps the server from closing this session as idle.
pub(crate) fn keep_alive(connection: &mut Connection) -> Result<()> {
    connection.run("DO 1")
}

/// Each TCP session with its client's port.
pub(crate) fn list(connection: &mut Connection) -> Result<Vec<(u16, Activity)>> {
    let sessions = process_list::all(connection)?;
    let mut transactions = open_transactions::all(connection)?;
    transactions.retain(|transaction| !transaction.is_single_read);
    let mut activities = Vec::new();
    for session in &sessions {
        if let (_, Some(port)) = session.client() {
            let transaction = open_transactions::of_session(&transactions, session.id);
            activities.push((port, activity(session, transaction)));
        }
    }
    Ok(activities)
}

fn activity(session: &Session, transaction: Option<&Transaction>) -> Activity {
    if session.sends_binlog() {
        return Activity::Replication;
    }
    match transaction {
        Some(transaction) => Activity::Transaction {
            started: transaction.started.clone(),
            id: transaction.id,
        },
        None if session.command == "Sleep" => Activity::Idle,
        None => Activity::Statement(session.statement.clone()),
    }
}
