//! A server on a copy of the data. It has no network, no replication and no events, and reads no option file.

use std::os::unix::fs::lchown;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::error::{Error, Result};
use crate::mysql::backup::LONGEST;
use crate::mysql::backup::archive::remove_tree;
use crate::mysql::config::Config;
use crate::mysql::config::credentials::Login;
use crate::mysql::connection::{Address, Connection, quote};
use crate::mysql::dialect::Family;
use crate::mysql::server::daemon;
use crate::mysql::state::Liveness;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// Crash recovery or an upgrade of a large copy.
const START: Duration = Duration::from_secs(3600);
/// Until a new server works in its data directory.
const LAUNCH: Duration = Duration::from_secs(20);
const STEP: Duration = Duration::from_millis(100);
const ERROR_LOG: &str = "scratch.err";
const OPTIONS: [&str; 5] = [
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

/// A directory that only the server's user can enter, with a path that is short enough for a socket.
pub(crate) struct Runtime(PathBuf);

impl Runtime {
    pub(crate) fn of(directory: &Path) -> Runtime {
        let hash = format!("{:x}", Sha256::digest(directory.as_os_str().as_encoded_bytes()));
        Runtime(PathBuf::from(format!("/run/baton-scratch-{hash:.8}")))
    }

    pub(crate) fn create(config: &Config, directory: &Path) -> Result<Runtime> {
        let runtime = Runtime::of(directory);
        runtime.remove()?;
        create_for(config, &runtime.0)?;
        Ok(runtime)
    }

    pub(crate) fn socket(&self) -> PathBuf {
        self.0.join("socket")
    }

    pub(crate) fn remove(&self) -> Result<()> {
        remove_tree(&self.0)
    }
}

/// Creates a private directory of the server's user, in one that belongs to root.
pub(crate) fn create_for(config: &Config, directory: &Path) -> Result<()> {
    let account = daemon::account(config)?;
    files::private_directory(directory)?;
    lchown(directory, Some(account.uid), Some(account.gid))
        .map_err(|error| Error::file("cannot give away", directory, error))
}

pub(crate) fn require_access(config: &Config, directory: &Path) -> Result<()> {
    let shown = directory.display().to_string();
    let test = Command::new("test")
        .args(["-x", &shown])
        .under(&daemon::account(config)?);
    if test.run(Deadline::after(START))?.status.success() {
        return Ok(());
    }
    Err(Error::State(format!(
        "user {} cannot reach {shown}: choose another directory, or run chmod o+x on each directory above it",
        config.user
    )))
}

pub(crate) struct Server<'a> {
    pub(crate) config: &'a Config,
    pub(crate) family: Family,
    pub(crate) data: &'a Path,
    /// Those of the backup.
    pub(crate) options: &'a [String],
    pub(crate) runtime: &'a Runtime,
}

impl Server<'_> {
    /// Runs the server for the time of `work`. It ends with this process, however that ends.
    pub(crate) fn without_accounts<T>(&self, work: impl FnOnce(&mut Connection) -> Result<T>) -> Result<T> {
        let login = Login {
            user: "root".to_owned(),
            password: None,
            tls: None,
        };
        self.run("--skip-grant-tables", &login, work)
    }

    /// The same with an administrator's account that is created first: the passwords in a backup may be outdated.
    pub(crate) fn with_new_account<T>(
        &self,
        login: &Login,
        work: impl FnOnce(&mut Connection) -> Result<T>,
    ) -> Result<T> {
        let account = format!("{}@localhost", quote(&login.user));
        let password = quote(login.password.as_ref().map_or("", |it| it.reveal()));
        let anybody = if self.family == Family::MariaDb {
            "''@'%'"
        } else {
            "''@''"
        };
        let statements = format!(
            "DROP USER IF EXISTS {account};\nCREATE USER {account} IDENTIFIED BY {password};\n\
             GRANT ALL ON *.* TO {account} WITH GRANT OPTION;\nGRANT PROXY ON {anybody} TO {account} WITH GRANT OPTION;\n"
        );
        let file = self.runtime.0.join("init.sql");
        let write = Command::new("tee")
            .args([file.display().to_string()])
            .under(&daemon::account(self.config)?);
        write.output_with(statements.as_bytes(), Deadline::after(START))?;
        self.run(&format!("--init-file={}", file.display()), login, |connection| {
            files::remove(&file)?;
            work(connection)
        })
    }

    /// Starts the server so that it outlives this process.
    pub(crate) fn start_detached(&self, login: &Login) -> Result<()> {
        let binary = daemon::binary(self.config)?.display().to_string();
        // The server would die of writing to a pipe that this process has closed.
        let detach = Command::new("sh").args(["-c", r#"exec setsid --fork "$@" >/dev/null 2>&1"#, "sh", &binary]);
        let detach = detach.args(self.arguments()).under(&daemon::account(self.config)?);
        detach.output(Deadline::after(START))?;
        let launch = Deadline::after(LAUNCH);
        let started = Deadline::after(START).poll("the scratch server", STEP, || {
            if launch.expired() && daemon::find(self.data)? == Liveness::Absent {
                return Err(self.failure());
            }
            self.connect(login)
        });
        started.map(drop)
    }

    fn run<T>(&self, option: &str, login: &Login, work: impl FnOnce(&mut Connection) -> Result<T>) -> Result<T> {
        let binary = daemon::binary(self.config)?.display().to_string();
        let command = Command::new(binary).args(self.arguments()).args([option]);
        let mut running = command.under(&daemon::account(self.config)?).tied().start()?;
        let mut connection =
            Deadline::after(START).poll("the scratch server", STEP, || match running.has_exited() {
                true => Err(self.failure()),
                false => self.connect(login),
            })?;
        let done = work(&mut connection)?;
        drop(connection);
        running.stop(Deadline::after(START));
        Ok(done)
    }

    fn arguments(&self) -> Vec<String> {
        let own: &[&str] = match self.family {
            Family::MariaDb => &MARIADB,
            Family::MySql => &MYSQL,
        };
        let mut arguments = vec!["--no-defaults".to_owned()];
        arguments.extend_from_slice(self.options);
        arguments.extend(OPTIONS.iter().chain(own).map(|option| (*option).to_owned()));
        arguments.extend([
            format!("--datadir={}", self.data.display()),
            format!("--socket={}", self.runtime.socket().display()),
            format!("--pid-file={}", self.runtime.0.join("pid").display()),
            format!("--log-error={}", self.data.join(ERROR_LOG).display()),
        ]);
        arguments
    }

    /// None while nobody answers.
    fn connect(&self, login: &Login) -> Result<Option<Connection>> {
        match Connection::open(&Address::Socket(self.runtime.socket()), login, LONGEST) {
            Err(error @ Error::Sql { .. }) => Err(error),
            other => Ok(other.ok()),
        }
    }

    fn failure(&self) -> Error {
        let log = files::tail(&self.data.join(ERROR_LOG), 8000).unwrap_or_default();
        let errors: Vec<&str> = log.lines().filter(|line| line.contains("[ERROR]")).take(3).collect();
        Error::State(format!("the scratch server did not start: {}", errors.join(" | ")))
    }
}
