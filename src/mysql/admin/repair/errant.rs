//! Removes errant transactions that changed no data, such as ANALYZE TABLE or FLUSH on a replica, from the replica's history.
//!
//! A server forgets a GTID only when its binary log is reset. The old files are kept; the relay log is not touched.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Keep, Replica};
use crate::error::Result;
use crate::keys;
use crate::mysql::agent::{audit, locks};
use crate::mysql::decide::audit::passed_errant;
use crate::mysql::decide::repair::{is_every_errant, is_harmless, without_errant};
use crate::mysql::gtid::{GtidState, Position};
use crate::mysql::node::Store;
use crate::mysql::server::dialect::rescue::Rescue;
use crate::mysql::server::{connect, log_events, log_files, tables};
use crate::mysql::state::{Server, Thread, Transaction};

/// How long the applier may take to stop, and the server to delete its binary log.
const QUERY_TIMEOUT: Duration = Duration::from_secs(50);

pub(crate) struct Errant {
    /// Everything that was written on this server, including the errant transactions.
    own: Position,
    gtids: Vec<Position>,
    pub(crate) statements: Vec<String>,
}

impl Errant {
    pub(crate) fn count(&self) -> usize {
        self.gtids.len()
    }

    /// Whether the applier may have skipped a transaction because of them.
    fn was_passed(&self, server: &Server, clean: &GtidState) -> bool {
        passed_errant(self.gtids.iter(), clean, server.server_id).is_some()
    }
}

impl Replica {
    /// This replica's errant transactions, if its binary log shows that all of them are harmless.
    pub(crate) fn harmless_errant(&self) -> Result<Option<Errant>> {
        let server = self.observe()?;
        let Some(clean) = without_errant(&server, &self.host()?.record()?) else {
            return Ok(None);
        };
        if reset_costs_proof(&server) {
            return Ok(None);
        }
        let expected = clean.lacks(&server.gtids.executed());
        let Some(found) = self.read_errant(&server, &clean, &expected)? else {
            return Ok(None);
        };
        let found: Vec<Transaction> = found.into_iter().map(|(_, transaction)| transaction).collect();
        let memory_tables = self.memory_tables()?;
        if !found.iter().all(|transaction| is_harmless(transaction, &memory_tables)) {
            return Ok(None);
        }
        let errant = Errant {
            own: server.own_transactions(),
            gtids: found.iter().map(|transaction| transaction.gtid.clone()).collect(),
            statements: found
                .into_iter()
                .flat_map(|transaction| transaction.statements)
                .collect(),
        };
        Ok((!errant.was_passed(&server, &clean)).then_some(errant))
    }

    pub(super) fn memory_tables(&self) -> Result<Vec<String>> {
        Ok(tables::in_memory(&self.config)?
            .iter()
            .map(tables::Table::quoted)
            .collect())
    }

    /// The errant transactions with their files, oldest first; none if some of them are in a purged or unreadable binary log, or
    /// they do not reach `expected`.
    pub(super) fn read_errant(
        &self,
        server: &Server,
        clean: &GtidState,
        expected: &Position,
    ) -> Result<Option<Vec<(PathBuf, Transaction)>>> {
        let own = server.own_transactions();
        let is_errant = |transaction: &Transaction| {
            transaction.server_id == server.server_id
                && own.reaches(&transaction.gtid)
                && !clean.covers(&transaction.gtid)
        };
        let mut found = Vec::new();
        for file in log_files::list(Path::new(&server.binlog_base))?.iter().rev() {
            let start = log_events::gtid_list(file, self.context.deadline);
            let more = log_events::transactions(file, 0, self.context.deadline, is_errant);
            let (Ok(start), Ok(more)) = (start, more) else { break };
            found.splice(..0, more.into_iter().map(|transaction| (file.clone(), transaction)));
            let transactions: Vec<Transaction> = found.iter().map(|(_, transaction)| transaction.clone()).collect();
            if is_every_errant(&transactions, &start.into(), clean, expected) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Removes the errant transactions and starts the applier. Returns the names of the old binary log files; none if the server has
    /// changed since the transactions were shown.
    pub(crate) fn remove_errant(&self, errant: &Errant, keep: Keep) -> Result<Option<String>> {
        let host = self.host()?;
        let _role_lock = locks::take(&self.context, keys::ROLE_LOCK)?;
        let positions_lock = locks::take(&self.context, keys::POSITIONS_LOCK)?;
        let server = self.observe()?;
        if reset_costs_proof(&server) || without_errant(&server, &host.record()?).is_none() {
            return Ok(None);
        }
        let mut rescue = Rescue::new(connect::local_connection(&self.config, QUERY_TIMEOUT)?)?;
        rescue.stop_applier()?;
        let kept = self.restart_binlog(&mut rescue, errant, keep)?;
        drop(positions_lock);
        // Takes a new sample, so that the next audit covers everything that the applier does from here.
        host.resource().look_and_try_audit()?;
        // The applier is not started after an error above: without its position, it would replay old transactions.
        self.start_applier()?;
        Ok(kept)
    }

    fn restart_binlog(&self, rescue: &mut Rescue, errant: &Errant, keep: Keep) -> Result<Option<String>> {
        let host = self.host()?;
        let server = self.observe()?;
        let Some(clean) = without_errant(&server, &host.record()?) else {
            return Ok(None);
        };
        if server.own_transactions() != errant.own || errant.was_passed(&server, &clean) {
            return Ok(None);
        }
        let kept = log_files::keep(Path::new(&server.binlog_base), keep)?;
        rescue.restart_binlog(&clean)?;
        // This step comes last, so that the next audit finds the lost position after an interruption.
        audit::forget_sample(&host.resource())?;
        Ok(Some(kept))
    }
}

/// MySQL counts any RESET as a possible deletion of the relay log, which only a primary can make up for. Its applier does not
/// stop at errant transactions, so the node can be promoted with them.
fn reset_costs_proof(server: &Server) -> bool {
    let is_mysql = !server.server_uuid.is_empty();
    is_mysql
        && server
            .channel
            .as_ref()
            .is_some_and(|channel| channel.receiver == Thread::Connecting)
}
