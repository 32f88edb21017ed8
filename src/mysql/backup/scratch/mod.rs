//! Restores a backup and its binary logs into a directory of their own.

pub(super) mod server;

use std::path::{Path, PathBuf};
use std::time::Duration;

use self::server::{Runtime, Server, require_access};
use super::archive::{Backup, PASSAGE, create_passage, entries, remove_tree, require_room, set_mode};
use super::plan::{Period, Until};
use super::replay::{self, Replayed};
use super::{LONGEST, take};
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::credentials::{Login, Secret};
use crate::mysql::config::{self, Config};
use crate::mysql::connection::Connection;
use crate::mysql::dialect::Family;
use crate::mysql::reseed::give;
use crate::mysql::server::{daemon, datadir};
use crate::mysql::state::Liveness;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock};
use crate::sys::random;

/// Marks a directory as one that baton may delete, and is locked during a restore.
const MARKER: &str = "baton-scratch";
/// Written last, so it also says that the restore is complete.
const CLIENT_FILE: &str = "client.cnf";
const USER: &str = "baton_restore";
const STOP: Duration = Duration::from_secs(600);
const STEP: Duration = Duration::from_millis(250);

pub(crate) struct Scratch {
    config: Config,
    pub(crate) directory: PathBuf,
}

/// The result of `CHECK TABLE`.
pub(crate) struct Checked {
    pub(crate) tables: usize,
    pub(crate) errors: Vec<String>,
}

impl Scratch {
    pub(crate) fn at(resource: &Resource, directory: &Path) -> Result<Scratch> {
        take::require_outside_data(resource, directory)?;
        let (_, config) = config::of(resource, "", LONGEST)?;
        let directory = directory.to_owned();
        Ok(Scratch { config, directory })
    }

    pub(crate) fn client_file(&self) -> PathBuf {
        self.directory.join(CLIENT_FILE)
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.directory.join("data")
    }

    pub(crate) fn exists(&self) -> bool {
        self.directory.join(MARKER).exists()
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.exists() && self.client_file().exists()
    }

    /// Leaves a running server. `tell` gets a description of the progress.
    pub(crate) fn restore(&self, period: Period<'_>, until: &Until, tell: &dyn Fn(String)) -> Result<Replayed> {
        let _lock = self.claim()?;
        let restored = self
            .build(period, until, tell, |_| Ok(()))
            .and_then(|(replayed, (), login)| {
                let runtime = Runtime::of(&self.directory);
                let password = login.password.as_ref().map_or("", Secret::reveal);
                let text = format!(
                    "[client]\nuser={USER}\npassword={password}\nsocket={}\n",
                    runtime.socket().display()
                );
                self.server(period.backup, &self.data(), &runtime)
                    .start_detached(&login)?;
                files::replace(&self.client_file(), text.as_bytes())?;
                Ok(replayed)
            });
        if restored.is_err() {
            self.clear()?;
        }
        restored
    }

    /// Restores everything, checks all tables, and leaves nothing.
    pub(crate) fn check(&self, period: Period<'_>, tell: &dyn Fn(String)) -> Result<(Replayed, Checked)> {
        let _lock = self.claim()?;
        let built = self.build(period, &Until::Latest, tell, |connection| {
            check_tables(connection, tell)
        });
        self.clear()?;
        built.map(|(replayed, checked, _)| (replayed, checked))
    }

    pub(crate) fn remove(&self) -> Result<()> {
        let _lock = self.lock()?;
        self.clear()
    }

    fn lock(&self) -> Result<Lock> {
        let busy = || Error::State(format!("another restore is running in {}", self.directory.display()));
        Lock::try_take(&self.directory.join(MARKER))?.ok_or_else(busy)
    }

    /// Takes a directory that is new, empty, or left by an interrupted restore.
    fn claim(&self) -> Result<Lock> {
        let shown = self.directory.display();
        let is_own = |path: &PathBuf| path.ends_with("lost+found");
        if self.is_complete() || !self.exists() && !entries(&self.directory)?.iter().all(is_own) {
            return Err(Error::State(format!(
                "{shown} is not empty: choose a new directory with --into"
            )));
        }
        create_passage(&self.directory)?;
        let lock = self.lock()?;
        self.remove_data()?;
        Ok(lock)
    }

    fn remove_data(&self) -> Result<()> {
        let (data, socket) = (self.data(), Runtime::of(&self.directory).socket());
        if let Ok(real) = data.canonicalize() {
            let options = daemon::options(&self.config)?;
            let configured = [self.config.datadir.as_path()]
                .into_iter()
                .chain(options.value("datadir").map(Path::new));
            let is_configured = configured
                .filter_map(|path| path.canonicalize().ok())
                .any(|path| path == real);
            if is_configured || matches!(daemon::find(&data)?, Liveness::Running(server) if !server.listens_on(&socket))
            {
                return Err(Error::State(format!(
                    "{} is the data directory of another server now, so it is not deleted",
                    data.display()
                )));
            }
            daemon::stop(&data, Deadline::after(STOP))?;
        }
        files::remove(&self.client_file())?;
        remove_tree(&self.data())?;
        Runtime::of(&self.directory).remove()
    }

    fn clear(&self) -> Result<()> {
        self.remove_data()?;
        files::remove(&self.directory.join(MARKER))?;
        // It may be a mount point, or have an administrator's files by now.
        let _ = std::fs::remove_dir(&self.directory);
        Ok(())
    }

    fn build<T>(
        &self,
        period: Period<'_>,
        until: &Until,
        tell: &dyn Fn(String),
        then: impl FnOnce(&mut Connection) -> Result<T>,
    ) -> Result<(Replayed, T, Login)> {
        let (config, backup) = (&self.config, period.backup);
        let installed = daemon::product(&daemon::binary(config)?, Deadline::after(STOP))?;
        if installed.family != backup.server.family || installed.version.series() < backup.server.version.series() {
            return Err(Error::State(format!(
                "the backup is from {}, which {installed} cannot open",
                backup.server
            )));
        }
        self.copy(backup, tell)?;
        let runtime = Runtime::create(config, &self.directory)?;
        let login = Login {
            user: USER.to_owned(),
            // The prefix satisfies password policies.
            password: Some(Secret::new(format!("Aa1-{}", random::hex::<16>()?))),
            tls: None,
        };
        tell("starting the scratch server".to_owned());
        let (data, family) = (self.data(), backup.server.family);
        let (replayed, more) = self
            .server(backup, &data, &runtime)
            .with_new_account(&login, |connection| {
                let target = replay::Target {
                    config,
                    socket: &runtime.socket(),
                    login: &login,
                    directory: &self.directory,
                };
                let replayed = replay::run(&target, period, until, tell)?;
                if family == Family::MariaDb {
                    // The position of the backup would mislead a new cluster.
                    connection.run("SET GLOBAL gtid_slave_pos = ''")?;
                }
                let more = then(connection)?;
                tell("finishing".to_owned());
                Ok((replayed, more))
            })?;
        Ok((replayed, more, login))
    }

    fn copy(&self, backup: &Backup, tell: &dyn Fn(String)) -> Result<()> {
        require_room(&self.directory, backup.bytes + backup.bytes / 10)?;
        let (account, data) = (daemon::account(&self.config)?, self.data());
        let paths = [&backup.directory.join("data"), &data].map(|path| path.display().to_string());
        // No other user can put a link in root's way meanwhile.
        set_mode(&self.directory, 0o700)?;
        let copy = Command::new("cp")
            .args(["--archive", "--reflink=auto", "--"])
            .args(paths.clone())
            .tied();
        std::thread::scope(|scope| {
            let copying = scope.spawn(|| copy.output(Deadline::after(LONGEST)));
            while !copying.is_finished() {
                let percent = (100 * give::size(&data) / backup.bytes.max(1)).min(100);
                tell(format!("copying the backup: {percent}%"));
                Deadline::after(STEP).pause(STEP);
            }
            copying
                .join()
                .unwrap_or_else(|_| Err(Error::State("the copy is incomplete".to_owned())))
        })?;
        for note in datadir::BACKUP_NOTES {
            files::remove(&data.join(note))?;
        }
        let owner = format!("{}:{}", account.uid, account.gid);
        Command::new("chown")
            .args(["-hR", &owner, "--", &paths[1]])
            .output(Deadline::after(LONGEST))?;
        set_mode(&self.directory, PASSAGE)?;
        require_access(&self.config, &data)
    }

    fn server<'a>(&'a self, backup: &'a Backup, data: &'a Path, runtime: &'a Runtime) -> Server<'a> {
        Server {
            config: &self.config,
            family: backup.server.family,
            options: &backup.options,
            data,
            runtime,
        }
    }
}

impl Backup {
    pub(crate) fn client(&self) -> &'static str {
        self.server.client()
    }

    /// The shell command that prints a table as SQL which only a writable server accepts: the primary may change before the
    /// administrator runs it.
    pub(crate) fn dump_command(&self, login: &str) -> String {
        match self.server.family {
            // MariaDB's read_only does not stop root.
            Family::MariaDb => {
                format!("(echo 'SET tx_read_only = @@read_only;'; mariadb-dump {login} --hex-blob SCHEMA TABLE)")
            }
            Family::MySql => format!("mysqldump {login} --hex-blob --set-gtid-purged=OFF SCHEMA TABLE"),
        }
    }
}

fn check_tables(connection: &mut Connection, tell: &dyn Fn(String)) -> Result<Checked> {
    let tables = connection.rows(
        "SELECT CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`') AS name \
         FROM information_schema.TABLES WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') \
         AND TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys')",
    )?;
    let mut errors = Vec::new();
    for (index, table) in tables.iter().enumerate() {
        let name = table.text(&["name"])?;
        tell(format!("checking table {} of {}: {name}", index + 1, tables.len()));
        for row in connection.rows(&format!("CHECK TABLE {name}"))? {
            if row.text(&["Msg_type"])?.eq_ignore_ascii_case("error") {
                errors.push(format!("{name}: {}", row.text(&["Msg_text"])?));
            }
        }
    }
    let tables = tables.len();
    Ok(Checked { tables, errors })
}
