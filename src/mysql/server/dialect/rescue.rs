//! Statements that get a replica past what stops it: for `baton repair`, and for a promotion after `baton accept-loss`.

use super::logs::Place;
use super::{Family, Product, Version, process_list};
use crate::error::Result;
use crate::mysql::gtid::GtidState;
use crate::mysql::server::connection::{Connection, quote};

const COORDINATOR_DONE: &str = "has read all relay log";
const WORKER_IDLE: [&str; 2] = ["Waiting for work from", "Waiting for an event from Coordinator"];
const FAILED_TRANSACTION: &str = "SELECT APPLYING_TRANSACTION AS gtid FROM \
    performance_schema.replication_applier_status_by_worker WHERE CHANNEL_NAME = '' AND LAST_ERROR_NUMBER <> 0 \
    ORDER BY LAST_ERROR_NUMBER = 3030 LIMIT 1";

pub(crate) struct Rescue {
    connection: Connection,
    product: Product,
}

impl Rescue {
    pub(crate) fn new(mut connection: Connection) -> Result<Rescue> {
        let product = super::product(&mut connection)?;
        Ok(Rescue { connection, product })
    }

    pub(crate) fn family(&self) -> Family {
        self.product.family
    }

    pub(crate) fn stop_applier(&mut self) -> Result<()> {
        self.connection.run(match self.family() {
            Family::MariaDb => "STOP SLAVE SQL_THREAD",
            Family::MySql => "STOP REPLICA SQL_THREAD FOR CHANNEL ''",
        })
    }

    /// Deletes the binary log, and starts a new one that continues from `gtids`. The relay log stays.
    pub(crate) fn restart_binlog(&mut self, gtids: &GtidState) -> Result<()> {
        let (variable, value) = match self.family() {
            Family::MariaDb => ("gtid_binlog_state", gtids.mariadb.history.in_log_order()),
            Family::MySql => ("gtid_purged", gtids.mysql.executed.to_string()),
        };
        let is_renamed = self.family() == Family::MySql && self.product.version >= Version(8, 2, 0);
        self.connection.run(if is_renamed {
            "RESET BINARY LOGS AND GTIDS"
        } else {
            "RESET MASTER"
        })?;
        self.connection.run(format!("SET GLOBAL {variable}={}", quote(&value)))
    }

    pub(crate) fn applier_place(&mut self) -> Result<Place> {
        Place::of_applier(&mut self.connection)
    }

    /// MariaDB only. In GTID mode, starting the applier of a stopped replica would delete the relay log.
    pub(crate) fn apply_from(&mut self, place: &Place) -> Result<()> {
        let name = place.file.file_name().unwrap_or_default();
        let file = quote(&name.to_string_lossy());
        let position = place.position;
        self.connection.run(format!(
            "CHANGE MASTER TO MASTER_USE_GTID=no, RELAY_LOG_FILE={file}, RELAY_LOG_POS={position}"
        ))
    }

    /// Parallel workers drop the transactions queued for them when the applier reaches a torn event. Returns the statement that
    /// undoes this; none for a MySQL that always has workers, and removes a torn event when it starts.
    pub(crate) fn apply_serially(&mut self) -> Result<Option<String>> {
        let workers = match self.family() {
            Family::MariaDb => "slave_parallel_threads",
            Family::MySql if self.product.version < Version(8, 4, 0) => "replica_parallel_workers",
            Family::MySql => return Ok(None),
        };
        let old = self.connection.row(&format!("SELECT @@{workers} AS workers"))?;
        self.connection.run(format!("SET GLOBAL {workers}=0"))?;
        Ok(Some(format!("SET GLOBAL {workers}={}", old.number(&["workers"])?)))
    }

    /// Makes the applier overwrite conflicting rows and ignore missing ones. Returns the statement that undoes this.
    pub(crate) fn tolerate_conflicts(&mut self) -> Result<String> {
        let (mode, relax, restore) = match self.family() {
            Family::MariaDb => (
                "slave_exec_mode",
                ", GLOBAL gtid_strict_mode=OFF",
                ", GLOBAL gtid_strict_mode=ON",
            ),
            Family::MySql => ("replica_exec_mode", "", ""),
        };
        let old = quote(
            self.connection
                .row(&format!("SELECT @@{mode} AS mode"))?
                .text(&["mode"])?,
        );
        self.connection.run(format!("SET GLOBAL {mode}=IDEMPOTENT{relax}"))?;
        Ok(format!("SET GLOBAL {mode}={old}{restore}"))
    }

    pub(crate) fn undo(&mut self, statement: String) -> Result<()> {
        self.connection.run(statement)
    }

    /// Skips the transaction at which the applier stopped.
    pub(crate) fn skip_failed(&mut self) -> Result<()> {
        if self.family() == Family::MariaDb {
            return self.connection.run("SET GLOBAL sql_slave_skip_counter=1");
        }
        let added = format!("+{}", self.connection.row(FAILED_TRANSACTION)?.text(&["gtid"])?);
        self.connection.run(format!("SET GLOBAL gtid_purged={}", quote(&added)))
    }

    /// Whether the applier and its workers wait for more events. The receiver must be stopped.
    pub(crate) fn is_applier_idle(&mut self) -> Result<bool> {
        let mut is_done = false;
        for session in process_list::all(&mut self.connection)? {
            let state = &session.state;
            if session.user != "system user" || state.is_empty() {
                continue;
            }
            if state.contains(COORDINATOR_DONE) {
                is_done = true;
            } else if !WORKER_IDLE.iter().any(|idle| state.starts_with(idle)) {
                return Ok(false);
            }
        }
        Ok(is_done)
    }
}
