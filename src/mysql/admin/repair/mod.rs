//! Repairs a replica whose applier stopped at a duplicate key, by replacing the conflicting row.
//!
//! The local row is deleted without binary logging, and the applier is restarted: it inserts the primary's row itself and continues
//! normally. Unlike the servers' built-in methods, this skips nothing and changes no position and no other row
//! (tests/suites/replication/rows.rs).
//!
//! The primary's row is read from the local relay log, which has it as the primary logged it. That needs neither a connection to the
//! primary nor an account that may read data there, both of which anyone who controls a replica could use. Afterwards this server's
//! binary log has the row that the applier wrote, in the same format, so the two can be compared whatever the column types are.

mod errant;
pub(crate) mod state;
mod surplus;

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::cluster::key::state_directory;
use crate::error::{Error, Result};
use crate::keys;
use crate::mysql::agent::host::Host;
use crate::mysql::agent::locks;
use crate::mysql::config::{self, Config};
pub(crate) use crate::mysql::decide::dispensable::Surplus;
pub(crate) use crate::mysql::decide::repair::Refusal;
use crate::mysql::decide::repair::{Duplicate, examine};
use crate::mysql::node::Store;
use crate::mysql::server::connection::Connection;
pub(crate) use crate::mysql::server::dialect::logs::Place;
use crate::mysql::server::dialect::table::{Column, Table};
use crate::mysql::server::dialect::{self, Family};
pub(crate) use crate::mysql::server::log_files::Keep;
use crate::mysql::server::{connect, logged, observe, rewind, tables};
use crate::mysql::state::{Server, Thread};
use crate::ocf::env::Context;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};
pub(crate) use errant::Errant;
pub(crate) use surplus::Past;

/// How long a server may take for an answer.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// A replica that stopped long ago has a large backlog. Interrupting the wait loses nothing.
const CATCH_UP_TIMEOUT: Duration = Duration::from_hours(24);
/// How long the relay log is searched for the failed transaction.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The replica on this node.
pub(crate) struct Replica {
    context: Context,
    config: Config,
}

/// A local row that conflicts with a row from the primary.
#[derive(PartialEq)]
pub(crate) struct Conflict {
    /// Where the applier stopped.
    place: Place,
    table: Table,
    duplicate: Duplicate,
    /// The values of its primary key.
    key: Vec<String>,
    /// The primary's row, as its log has it.
    logged: Vec<String>,
    /// The statement that restores the local row; none if that row is already deleted.
    insert: Option<String>,
    pub(crate) columns: Vec<Difference>,
}

/// One column of both rows.
#[derive(PartialEq)]
pub(crate) struct Difference {
    pub(crate) name: String,
    pub(crate) here: Option<String>,
    pub(crate) primary: Option<String>,
}

impl Conflict {
    /// Whether this server still has the row.
    pub(crate) fn is_there(&self) -> bool {
        self.insert.is_some()
    }
}

impl std::fmt::Display for Conflict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Duplicate { schema, table, key } = &self.duplicate;
        write!(f, "row {key} of {schema}.{table}")
    }
}

/// With several GTID domains, MariaDB's parallel applier resets its position to the oldest relay log when it stops. That position
/// is still the best guess where the search fails, as in an encrypted relay log.
fn failed_transaction(applier: Place, server: &Server) -> Place {
    match logged::next_transaction(&applier, &server.gtids, Deadline::after(SEARCH_TIMEOUT)) {
        Ok(Some((file, offsets))) => Place {
            file,
            position: offsets.start,
        },
        Ok(None) | Err(_) => applier,
    }
}

impl Replica {
    /// The server of `resource` on this node.
    pub(crate) fn open(resource: &Resource, own_name: &str) -> Result<Replica> {
        let (context, config) = config::of(resource, own_name, CATCH_UP_TIMEOUT)?;
        Ok(Replica { context, config })
    }

    fn host(&self) -> Result<Host<'_>> {
        Host::open(&self.context, &self.config, None)
    }

    /// The MEMORY tables that `text`, an error or a statement, names; quoted for SQL.
    pub(crate) fn memory_tables_in(&self, text: &str) -> Result<Vec<String>> {
        let mut found = tables::in_memory(&self.config)?;
        found.retain(|table| {
            text.contains(&table.quoted()) || text.contains(&format!(" {}.{};", table.schema, table.name))
        });
        Ok(found.iter().map(tables::Table::quoted).collect())
    }

    pub(crate) fn responds(&self) -> bool {
        self.observe().is_ok()
    }

    fn observe(&self) -> Result<Server> {
        connect::local(&self.config, QUERY_TIMEOUT)?.observe()
    }

    fn connect(&self) -> Result<(Connection, Family)> {
        let mut connection = connect::local_connection(&self.config, QUERY_TIMEOUT)?;
        let product = dialect::product(&mut connection)?;
        Ok((connection, product.family))
    }

    /// The row at which the applier stopped; none where replication works.
    ///
    /// # Errors
    /// When the server or its tools do not answer. The inner error: why no row is to be replaced.
    pub(crate) fn look(&self) -> Result<std::result::Result<Option<Conflict>, Refusal>> {
        let record = self.host()?.record()?;
        let server = self.observe()?;
        let duplicate = match examine(&server, &record) {
            Ok(Some(duplicate)) => duplicate,
            Ok(None) => return Ok(Ok(None)),
            Err(refusal) => return Ok(Err(refusal)),
        };
        let (mut connection, family) = self.connect()?;
        let table = Table::read(&mut connection, &duplicate.schema, &duplicate.table)?;
        if let Some(obstacle) = table.obstacle {
            let why = format!(
                "cannot replace individual rows of {}.{}: {obstacle}",
                duplicate.schema, duplicate.table
            );
            return Ok(Err(Refusal::Rebuild(why)));
        }
        let place = failed_transaction(Place::of_applier(&mut connection)?, &server);
        let Some(logged) = logged::inserted(&self.config, family, &place, &table, &duplicate.key)? else {
            let why = "cannot tell from the relay log which row the primary inserted";
            return Ok(Err(Refusal::Rebuild(why.to_owned())));
        };
        let key = table.key_of(&logged).unwrap_or_default();
        let found = table.find(&mut connection, &key)?;
        let column = |(at, column): (usize, &Column)| Difference {
            name: column.name.clone(),
            here: found.as_ref().and_then(|found| found.values[at].clone()),
            primary: column.plain(&logged[at]),
        };
        Ok(Ok(Some(Conflict {
            columns: table.columns.iter().enumerate().map(column).collect(),
            insert: found.as_ref().map(|found| found.insert.clone()),
            place,
            table,
            duplicate,
            key,
            logged,
        })))
    }

    pub(crate) fn applier_error(&self) -> Result<Option<String>> {
        Ok(self
            .observe()?
            .channel
            .and_then(|channel| channel.applier_error)
            .map(|error| error.text))
    }

    /// Where the rows are kept that were replaced.
    pub(crate) fn archive(&self) -> PathBuf {
        keys::REPLACED_ROWS.path(&self.context.instance)
    }

    /// Deletes the conflicting row, and starts the applier. Returns where the binary log will have the primary's row; none if the
    /// conflict has changed since it was shown.
    ///
    /// # Errors
    /// When the row cannot be kept, or this account may not remove it: then it is still there.
    pub(crate) fn remove(&self, conflict: &Conflict) -> Result<Option<Place>> {
        let _lock = locks::take(&self.context, keys::ROLE_LOCK)?;
        if !matches!(self.look()?, Ok(Some(now)) if now == *conflict) {
            return Ok(None);
        }
        let (mut connection, _) = self.connect()?;
        if let Some(insert) = &conflict.insert {
            self.keep(insert)?;
        }
        conflict.table.remove(&mut connection, &conflict.key)?;
        let place = Place::of_next_write(&mut connection)?;
        self.start_applier()?;
        Ok(Some(place))
    }

    /// Starts the applier, unless the receiver is stopped as well: MariaDB would then delete the relay log.
    fn start_applier(&self) -> Result<()> {
        if self
            .observe()?
            .channel
            .is_some_and(|channel| channel.receiver != Thread::Stopped)
        {
            connect::local(&self.config, QUERY_TIMEOUT)?.start_applier()?;
        }
        Ok(())
    }

    fn keep(&self, insert: &str) -> Result<()> {
        let path = self.archive();
        files::private_directory(&state_directory(&self.context.instance))?;
        let text = format!("-- {}\n{insert}\n", clock::utc_stamp());
        let written = files::append_regular(&path).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
        written.map_err(|error| Error::file("cannot write", path, error))
    }

    /// Waits until the applier has executed all that the primary has by now, has stopped again, or has another primary.
    /// Without a primary, what was received is all there is.
    pub(crate) fn await_applier(&self) -> Result<()> {
        self.await_end_of_backlog()?;
        if self.observe()?.may_have_rewound() {
            let _lock = locks::take(&self.context, keys::ROLE_LOCK)?;
            let mut database = connect::local(&self.config, QUERY_TIMEOUT)?;
            rewind::recover(&self.config, database.as_mut(), Deadline::after(rewind::TIMEOUT))?;
        }
        self.await_end_of_backlog()
    }

    fn await_end_of_backlog(&self) -> Result<()> {
        let source = |server: &Server| server.channel.as_ref().map(|channel| channel.source.clone());
        let address = source(&self.observe()?).unwrap_or_default();
        let primary = observe::remote(&self.config, &self.config.node_at(&address), QUERY_TIMEOUT);
        let goal = primary.or_else(|_| self.observe())?.gtids;
        Deadline::after(CATCH_UP_TIMEOUT).poll("catching up with the primary", POLL_INTERVAL, || {
            let server = self.observe()?;
            let applier_runs = server
                .channel
                .as_ref()
                .is_some_and(|channel| channel.applier != Thread::Stopped);
            let is_still_applying = applier_runs && source(&server).as_ref() == Some(&address);
            Ok((!is_still_applying || server.gtids.lacks(&goal).is_empty()).then_some(()))
        })
    }

    /// Whether the row that this server wrote to its binary log after `place` equals the primary's row.
    pub(crate) fn is_equal(&self, conflict: &Conflict, place: &Place) -> Result<bool> {
        let (_, family) = self.connect()?;
        let written = logged::inserted(&self.config, family, place, &conflict.table, &conflict.duplicate.key)?;
        Ok(written.as_ref() == Some(&conflict.logged))
    }
}
