//! A server on a copy of the data. It has no network, no source and no events, and ignores the machine's option files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::connection::{Address, Connection};
use super::dialect::{Family, scratch};
use super::{daemon, error_log};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::config::credentials::Login;
use crate::mysql::config::portable::Setting;
use crate::mysql::state::Liveness;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files;
use crate::sys::pacer::Pacer;
use crate::sys::stream::Running;

/// A statement may read a whole table.
const QUERY_TIMEOUT: Duration = Duration::from_hours(7 * 24);
/// Crash recovery or an upgrade of a large copy.
const START_TIMEOUT: Duration = Duration::from_hours(1);
/// How long a new server may take to change to its data directory.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ERROR_LOG: &str = "scratch.err";
const LOG_TAIL_BYTES: u64 = 16_000;
const MAX_REPORTED_ERRORS: usize = 3;
const SECRETS_FILE: &str = "keys.cnf";
const OPTIONS: [&str; 6] = [
    "--innodb-buffer-pool-load-at-startup=OFF",
    "--skip-networking",
    "--skip-log-bin",
    "--event-scheduler=OFF",
    "--max-allowed-packet=1G",
    "--innodb-flush-log-at-trx-commit=0",
];
/// Without symbolic links, a replayed `DATA DIRECTORY` clause cannot reach the live server's files. MySQL refuses such a clause.
/// The password policy is off, because its default settings may reject passwords that the live server has accepted.
const MARIADB: [&str; 6] = [
    "--skip-slave-start",
    "--skip-symbolic-links",
    "--strict-password-validation=OFF",
    "--loose-simple-password-check=OFF",
    "--loose-cracklib-password-check=OFF",
    "--loose-password-reuse-check=OFF",
];
const MYSQL: [&str; 4] = [
    "--skip-replica-start",
    "--mysqlx=OFF",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
];

#[derive(Clone, Copy)]
pub(crate) struct Server<'a> {
    pub(crate) config: &'a Config,
    pub(crate) family: Family,
    pub(crate) data: &'a Path,
    /// The options of the server that was copied.
    pub(crate) options: &'a [String],
    /// These override all others.
    pub(crate) overrides: &'a [String],
    /// A private directory of the server's user, with a path that is short enough for a socket.
    pub(crate) runtime: &'a Path,
    /// Paces the server, unless it is detached.
    pub(crate) pacer: &'a Pacer,
}

impl Server<'_> {
    /// Runs the server during `work`. The server exits with this process, however this process ends.
    pub(crate) fn without_accounts<T>(&self, work: impl FnOnce(&mut Connection) -> Result<T>) -> Result<T> {
        self.run("--skip-grant-tables", &root_login(), work)
    }

    /// Runs the server during `work`, with an administrator's account that is created first: the passwords in a backup may be outdated.
    pub(crate) fn with_new_account<T>(
        &self,
        login: &Login,
        work: impl FnOnce(&mut Connection) -> Result<T>,
    ) -> Result<T> {
        let file = self.write("init.sql", &scratch::administrator_script(login))?;
        self.run(&format!("--init-file={}", file.display()), login, |connection| {
            self.remove(&file)?;
            work(connection)
        })
    }

    /// Starts the server so that it outlives this process.
    pub(crate) fn start_detached(&self, login: &Login) -> Result<()> {
        let binary = daemon::binary(self.config)?.display().to_string();
        // The server would die of writing to a pipe that this process has closed.
        let detach = Command::new("sh").args(["-c", r#"exec setsid --fork "$@" >/dev/null 2>&1"#, "sh", &binary]);
        let detach = detach.args(self.arguments()?).under(&daemon::account(self.config)?);
        detach.output(Deadline::after(START_TIMEOUT))?;
        let launch = Deadline::after(LAUNCH_TIMEOUT);
        let started = Deadline::after(START_TIMEOUT).poll("the scratch server", POLL_INTERVAL, || {
            if launch.expired() && daemon::find(self.data)? == Liveness::Absent {
                return Err(self.failure());
            }
            self.connect(login)
        });
        started.map(drop)
    }

    fn run<T>(&self, option: &str, login: &Login, work: impl FnOnce(&mut Connection) -> Result<T>) -> Result<T> {
        let binary = daemon::binary(self.config)?.display().to_string();
        let command = Command::new(binary).args(self.arguments()?).args([option]);
        // Generating a certificate takes seconds, and only the command-line client insists on one.
        let command = command.args((self.family == Family::MariaDb).then_some("--skip-ssl"));
        let command = command.under(&daemon::account(self.config)?).paced(self.pacer);
        let (running, mut connection) = launch(command, || self.connect(login))?.ok_or_else(|| self.failure())?;
        // The session may be idle for as long as a replay takes.
        scratch::allow_long_idling(&mut connection)?;
        let done = work(&mut connection).map_err(|error| match error {
            Error::Connection { .. } => {
                Error::State(format!("{error}. The scratch server's log: {}", self.logged_errors()))
            }
            other => other,
        })?;
        // The commits are on disk even if the shutdown fails.
        scratch::flush_commits(&mut connection)?;
        drop(connection);
        running.stop(Deadline::after(START_TIMEOUT));
        self.remove(&self.data.join(ERROR_LOG))?;
        Ok(done)
    }

    /// Writes the file as the server's user. The directory belongs to that user, so root must not write there.
    fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let file = self.runtime.join(name);
        let tee = Command::new("tee").args([file.display().to_string()]);
        tee.under(&daemon::account(self.config)?)
            .output_with(text.as_bytes(), Deadline::after(START_TIMEOUT))?;
        Ok(file)
    }

    fn remove(&self, file: &Path) -> Result<()> {
        let rm = Command::new("rm").args(["--force", "--", &file.display().to_string()]);
        rm.under(&daemon::account(self.config)?)
            .output(Deadline::after(START_TIMEOUT))
            .map(drop)
    }

    /// The passwords of encryption keys are in no backup, and must stay off the command line.
    fn defaults_argument(&self) -> Result<String> {
        let mut secrets = Setting::parse_all(&daemon::configured_options(
            self.config,
            Deadline::after(START_TIMEOUT),
        )?);
        secrets.retain(Setting::unlocks_keys);
        if secrets.is_empty() {
            return Ok("--no-defaults".to_owned());
        }
        let lines: String = secrets.iter().map(Setting::line).collect();
        let file = self.write(SECRETS_FILE, &format!("[mysqld]\n{lines}"))?;
        Ok(format!("--defaults-file={}", file.display()))
    }

    fn arguments(&self) -> Result<Vec<String>> {
        let own: &[&str] = match self.family {
            Family::MariaDb => &MARIADB,
            Family::MySql => &MYSQL,
        };
        let mut arguments = vec![self.defaults_argument()?];
        arguments.extend_from_slice(self.options);
        arguments.extend(OPTIONS.iter().chain(own).map(|option| (*option).to_owned()));
        // /tmp may be in memory.
        arguments.push(format!("--tmpdir={}", self.data.display()));
        arguments.extend_from_slice(self.overrides);
        arguments.extend([
            format!("--datadir={}", self.data.display()),
            format!("--socket={}", socket(self.runtime).display()),
            format!("--pid-file={}", self.runtime.join("pid").display()),
            format!("--log-error={}", self.data.join(ERROR_LOG).display()),
        ]);
        Ok(arguments)
    }

    /// None until the server accepts connections.
    fn connect(&self, login: &Login) -> Result<Option<Connection>> {
        match Connection::open(&Address::Socket(socket(self.runtime)), login, QUERY_TIMEOUT) {
            Err(error @ Error::Sql { .. }) => Err(error),
            Err(_) => Ok(None),
            Ok(connection) => self.remove(&self.runtime.join(SECRETS_FILE)).map(|()| Some(connection)),
        }
    }

    fn failure(&self) -> Error {
        let logged = self.logged_errors();
        let message = format!("the scratch server did not start: {logged}");
        if logged.contains(error_log::PREPARED_TRANSACTIONS) {
            return Error::PreparedTransactions(message);
        }
        Error::BadCopy(message)
    }

    fn logged_errors(&self) -> String {
        let log = files::tail(&self.data.join(ERROR_LOG), LOG_TAIL_BYTES).unwrap_or_default();
        log.lines()
            .filter(|line| line.contains("[ERROR]"))
            .take(MAX_REPORTED_ERRORS)
            .collect::<Vec<_>>()
            .join(" | ")
    }
}

pub(crate) fn socket(runtime: &Path) -> PathBuf {
    runtime.join("socket")
}

/// Starts a server that ends with this process, and polls `connect` until it succeeds. None if the server exits first.
pub(crate) fn launch(
    command: Command,
    connect: impl Fn() -> Result<Option<Connection>>,
) -> Result<Option<(Running, Connection)>> {
    let mut running = command.tied().start()?;
    let connection = Deadline::after(START_TIMEOUT).poll("the startup of a temporary server", POLL_INTERVAL, || {
        if running.has_exited() {
            return Ok(Some(None));
        }
        Ok(connect()?.map(Some))
    })?;
    Ok(connection.map(|connection| (running, connection)))
}

/// For a server that was just initialized, or that runs without its grant tables.
pub(crate) fn root_login() -> Login {
    Login {
        user: "root".to_owned(),
        password: None,
        tls: None,
    }
}
