//! Has a scratch server's applier execute relay logs that no source has sent.

use std::path::Path;
use std::time::Duration;

use super::Tables;
use super::batch::{Batch, IGNORED_SCHEMA, StandIns};
use crate::error::{Error, Result};
use crate::mysql::backup::directory::require_room;
use crate::mysql::backup::{COPY_TIMEOUT, Position};
use crate::mysql::server::connection::Connection;
use crate::mysql::server::dialect::{Family, gtids, remote_tables, replay, variables};
use crate::mysql::server::temporary::Server;
use crate::mysql::server::{daemon, log_files};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const RELAY_LOG: &str = "scratch-relay";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Parallel,
    Serial,
}

/// The options that a server needs for a replay.
pub(crate) fn server_options(family: Family) -> Vec<String> {
    let cores = std::thread::available_parallelism().map_or(2, usize::from);
    let mut options = vec![
        // The applier would skip transactions with its own ID.
        format!("--server-id={}", 0xbb00_0000_u32),
        format!("--relay-log={RELAY_LOG}"),
        format!("--replicate-wild-ignore-table={IGNORED_SCHEMA}.%"),
        format!("--{}={}", replay::workers_variable(family).0, cores.clamp(2, 8)),
    ];
    options.extend(remote_tables::ENGINES.map(|engine| format!("--loose-plugin-{engine}=OFF")));
    if family == Family::MySql {
        options.push("--replica-preserve-commit-order=ON".to_owned());
        options.push("--loose-replica-parallel-type=LOGICAL_CLOCK".to_owned());
    }
    options
}

pub(crate) struct Applier<'a> {
    server: Server<'a>,
    connection: &'a mut Connection,
    workers: u64,
    pub(super) stand_ins: StandIns,
}

impl<'a> Applier<'a> {
    pub(crate) fn new(server: Server<'a>, connection: &'a mut Connection) -> Result<Applier<'a>> {
        let workers = replay::workers(connection, server.family)?;
        Ok(Applier {
            server,
            connection,
            workers,
            stand_ins: StandIns::default(),
        })
    }

    /// Returns the applier's error, if it stops before the end of the batch.
    pub(super) fn apply(
        &mut self,
        batch: &Batch<'_>,
        ignored: &mut Tables,
        mode: Mode,
        progress: &dyn Fn(u64),
    ) -> Result<Option<String>> {
        if batch.transactions == 0 {
            return Ok(None);
        }
        replay::reset(self.connection, self.server.family, batch.start)?;
        let (variable, serial) = replay::workers_variable(self.server.family);
        let count = if mode == Mode::Serial { serial } else { self.workers };
        variables::set(self.connection, variable, count)?;
        self.load(batch, ignored)?;
        replay::start(self.connection)?;
        let error = Deadline::after(COPY_TIMEOUT).poll("the replay", POLL_INTERVAL, || {
            require_room(self.server.data, 0)?;
            let error = replay::error(self.connection, self.server.family)?;
            let left = batch.applied.count_beyond(&self.position()?);
            progress(100 - 100 * left.min(batch.transactions) / batch.transactions);
            Ok(if left == 0 { Some(None) } else { error.map(Some) })
        })?;
        replay::stop(self.connection)?;
        Ok(error)
    }

    /// Replaces the contents of a relay log that the server has created and closed. The receiver is never started.
    fn load(&mut self, batch: &Batch<'_>, ignored: &mut Tables) -> Result<()> {
        replay::create_relay_logs(self.connection, self.server.family)?;
        let logs = log_files::list(&self.server.data.join(RELAY_LOG))?;
        let [.., closed, _] = &logs[..] else {
            return Err(Error::State(
                "the scratch server has not created a relay log".to_owned(),
            ));
        };
        require_room(self.server.data, batch.bytes)?;
        // The directory belongs to the server's user, so root must not write there.
        let write = Command::new("dd").args(["bs=64K", &format!("of={}", closed.display())]);
        write
            .under(&daemon::account(self.server.config)?)
            .paced(self.server.pacer)
            .feed_with(
                |to| batch.write(to, ignored, &mut self.stand_ins),
                Deadline::after(COPY_TIMEOUT),
            )?;
        let name = Path::new(closed.file_name().unwrap_or_default()).display().to_string();
        replay::begin_at(self.connection, self.server.family, &name)
    }

    pub(super) fn position(&mut self) -> Result<Position> {
        gtids::applied(self.connection, self.server.family)
    }

    pub(super) fn tables_without_stored_rows(&mut self) -> Result<Tables> {
        replay::tables_without_stored_rows(self.connection)
    }

    pub(super) fn find_stand_ins(&mut self) -> Result<Tables> {
        replay::stand_ins(self.connection)
    }

    /// Resets replication: a leftover source or replica position would mislead a new cluster.
    pub(super) fn finish(&mut self) -> Result<()> {
        replay::reset(self.connection, self.server.family, &Position::default())
    }
}
