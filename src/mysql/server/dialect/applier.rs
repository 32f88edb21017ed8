//! What the applier and its parallel workers are doing. Each server family selects their sessions in its own way.

use std::time::Duration;

use super::kill;
use super::open_transactions::{self, State, Transaction};
use super::process_list::Session;
use crate::error::Result;
use crate::mysql::server::connection::Connection;
use crate::mysql::state::ApplierWork;

/// A shorter transaction finishes by itself soon enough.
const LONG_TRANSACTION: Duration = Duration::from_secs(2);

/// The transaction of this thread, if it makes progress.
fn progressing<'a>(thread: &Session, transactions: &'a [Transaction]) -> Option<&'a Transaction> {
    let transaction = open_transactions::of_session(transactions, thread.id)?;
    (transaction.state == State::Running && !thread.state.starts_with("Waiting")).then_some(transaction)
}

fn transaction_state(thread: &Session, transactions: &[Transaction]) -> Option<State> {
    open_transactions::of_session(transactions, thread.id).map(|transaction| transaction.state)
}

fn awaited_lock(thread: &Session, transactions: &[Transaction]) -> Option<String> {
    if thread.state.starts_with("Waiting") && thread.state.contains("lock") {
        return Some(thread.state.clone());
    }
    if transaction_state(thread, transactions) != Some(State::LockWait) {
        return None;
    }
    if thread.statement.is_empty() {
        return Some("rows".to_owned());
    }
    Some(format!("rows, for {} ...", first_words(&thread.statement)))
}

/// Workers also wait for each other's locks. That ends by itself as long as one of them makes progress.
pub(super) fn blocking_lock(connection: &mut Connection, appliers: &[Session]) -> Result<Option<String>> {
    let transactions = open_transactions::all(connection)?;
    for thread in appliers {
        let is_ending = transaction_state(thread, &transactions) == Some(State::Ending);
        if is_ending || progressing(thread, &transactions).is_some() {
            return Ok(None);
        }
    }
    Ok(appliers.iter().find_map(|thread| awaited_lock(thread, &transactions)))
}

/// The oldest transaction that makes progress.
pub(super) fn work(connection: &mut Connection, appliers: &[Session]) -> Result<Option<ApplierWork>> {
    let transactions = open_transactions::all(connection)?;
    let running = appliers.iter().filter_map(|thread| progressing(thread, &transactions));
    let oldest = running.max_by_key(|transaction| (transaction.age, transaction.changed_rows));
    Ok(oldest.map(|transaction| ApplierWork {
        age: transaction.age,
        rows: transaction.changed_rows,
    }))
}

/// Kills the workers that wait for a lock or are in a long transaction, which is rolled back.
pub(super) fn abort_workers(connection: &mut Connection, appliers: &[Session]) -> Result<()> {
    let transactions = open_transactions::all(connection)?;
    for thread in appliers {
        let is_long = progressing(thread, &transactions).is_some_and(|transaction| transaction.age >= LONG_TRANSACTION);
        if is_long || awaited_lock(thread, &transactions).is_some() {
            kill(connection, thread.id)?;
        }
    }
    Ok(())
}

/// Enough for `ALTER TABLE name`. Literals are left out, because they may be passwords or personal data.
pub(crate) fn first_words(statement: &str) -> String {
    let words = statement.split_whitespace().take(3);
    let plain: Vec<&str> = words.take_while(|word| !word.contains(['\'', '"', '=', '('])).collect();
    plain.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_shortened_before_its_first_literal() {
        assert_eq!(first_words("ALTER  TABLE\n`orders` ADD x INT"), "ALTER TABLE `orders`");
        assert_eq!(first_words("SET PASSWORD='secret'"), "SET");
    }
}
