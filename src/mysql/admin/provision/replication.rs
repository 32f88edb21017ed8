//! The replication that a server had before setup, for a rollback. A promotion deletes the source, and a restart resets `read_only`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{ASK, Parameters, accounts, config_of};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::connection::Connection;
use crate::mysql::dialect::saved_source::{self, SavedSource};
use crate::mysql::dialect::{self, Family};
use crate::mysql::server::connect;
use crate::mysql::state::{Server, Thread};
use crate::sys::deadline::Deadline;
use crate::sys::files;

const STEP: Duration = Duration::from_millis(100);
/// Replication that starts at a wrong position fails within this time.
const SETTLE: Duration = Duration::from_secs(2);

/// Not `Debug`: it has the replication password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedReplication {
    parameters: Parameters,
    read_only: bool,
    source: Option<SavedSource>,
    was_running: bool,
    /// Nothing more could be applied between the saving and the server's stop.
    is_final: bool,
}

/// Logs in as the agent, or else as any administrator.
fn login(parameters: &Parameters) -> Result<Config> {
    let mut config = config_of(parameters)?;
    if connect::local_connection(&config, ASK).is_err() {
        accounts::find_login(&mut config, None)?;
    }
    Ok(config)
}

fn observe(config: &Config) -> Result<Server> {
    connect::local(config, ASK)?.observe()
}

impl SavedReplication {
    /// None if there is nothing to restore, or no server that lets baton log in.
    pub(crate) fn read(parameters: &Parameters) -> Result<Option<SavedReplication>> {
        let Ok(config) = login(parameters) else { return Ok(None) };
        let server = observe(&config)?;
        let mut connection = connect::local_connection(&config, ASK)?;
        let family = dialect::product(&mut connection)?.family;
        let threads = server.link.map_or([Thread::Stopped; 2], |link| [link.receiver, link.applier]);
        let is_final = match threads {
            [_, Thread::Stopped] => true,
            [Thread::Running, _] => false,
            _ => await_applied(&mut connection, family),
        };
        let mut source = SavedSource::read(&mut connection, family)?;
        if let Some(source) = &mut source {
            source.password = source.password.take().or_else(|| password_in_file(&config, source));
            if !is_final {
                source.forget_gtid_position();
            }
        }
        Ok((server.read_only || source.is_some()).then(|| SavedReplication {
            parameters: parameters.clone(),
            read_only: server.read_only,
            source,
            was_running: !threads.contains(&Thread::Stopped),
            is_final,
        }))
    }

    /// # Errors
    /// They say what was not restored, and how to do that by hand.
    pub(crate) fn restore(&self) -> Result<()> {
        self.try_restore().map_err(|error| {
            Error::State(match &self.source {
                Some(source) => format!(
                    "replication from {} does not run as it did before: {error}. If SHOW REPLICA STATUS is empty, this was its \
                     configuration: {}",
                    source.host,
                    source.statement("'PASSWORD'")
                ),
                None => format!("read_only was ON, and may be OFF now: {error}"),
            })
        })
    }

    fn try_restore(&self) -> Result<()> {
        let config = login(&self.parameters)?;
        let mut connection = connect::local_connection(&config, ASK)?;
        if self.read_only {
            connection.run("SET GLOBAL read_only = ON")?;
        }
        let Some(source) = &self.source else { return Ok(()) };
        if observe(&config)?.link.is_none() {
            let refuse = |reason: &str| Err(Error::State(reason.to_owned()));
            match &source.password {
                _ if !self.is_final && !source.uses_gtids => return refuse("its position may have advanced since it was saved"),
                None => return refuse("its password could not be read"),
                Some(password) => source.restore(&mut connection, password)?,
            }
        }
        if !self.was_running {
            return Ok(());
        }
        connection.run("START REPLICA")?;
        Deadline::after(SETTLE).pause(SETTLE);
        // The source may still be down: it is rolled back later.
        match observe(&config)?.link.and_then(|link| link.problem()) {
            Some(problem) => Err(Error::State(problem.to_string())),
            None => Ok(()),
        }
    }
}

fn await_applied(connection: &mut Connection, family: Family) -> bool {
    let is_applied = || Ok(saved_source::is_applied(connection, family)?.then_some(()));
    Deadline::after(ASK).poll("the applier", STEP, is_applied).is_ok()
}

/// MariaDB's `master.info` has the host, the user and the password in its lines 4 to 6.
fn password_in_file(config: &Config, source: &SavedSource) -> Option<String> {
    let text = files::tail(&config.datadir.join("master.info"), 1 << 16).ok()?;
    match text.lines().skip(3).take(3).collect::<Vec<_>>()[..] {
        [host, user, password] if host == source.host && user == source.user => Some(password.to_owned()),
        _ => None,
    }
}
