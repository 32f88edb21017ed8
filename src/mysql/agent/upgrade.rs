//! Upgrades the system tables once a MariaDB server of a new version has started, as the distribution's unit would. MySQL does
//! that itself.
//!
//! Within a release series, the upgrade runs in a separate process, because it may take longer than a start: the server works
//! meanwhile, but runs no events. A server of a new series must be upgraded before it replicates: since 11.5, the applier finds no row
//! of a system-versioned table that has not been converted.

use std::io::ErrorKind;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use crate::error::{Error, Result};
use crate::mysql::config::{Config, PARAMS};
use crate::mysql::server::daemon;
use crate::mysql::server::dialect::{Family, Product};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::command::{self, Command};
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// The hidden action under which this binary runs the upgrade.
pub(crate) const ACTION: &str = "upgrade-tables";
const APPLET: &str = "mysql";
const PROGRAM: &str = "mariadb-upgrade";
/// Where that program notes the version of the tables. The second name is that of MariaDB before 11.
pub(in crate::mysql) const NOTES: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];
const MAX_NOTE_BYTES: u64 = 256;
const UPGRADE_TIMEOUT: Duration = Duration::from_hours(1);

/// Begins the upgrade if the system tables are not those of this version.
pub(crate) fn launch(config: &Config, version: &str, deadline: Deadline) -> Result<()> {
    if !version.contains("MariaDB") || is_noted(&config.datadir, version)? {
        return Ok(());
    }
    let series = Product::identify(version)?.version.series();
    if noted_product(&config.datadir).is_some_and(|data| data.version.series() < series) {
        log::info(&format!(
            "the data is of an older series than {version}: running {PROGRAM} before replication"
        ));
        match run(config, deadline.keeping(deadline.remaining() / 4)) {
            Ok(()) => return Ok(()),
            Err(error) => log::warning(&format!("{PROGRAM} did not finish: {error}")),
        }
    }
    log::info(&format!(
        "the system tables may be from a version other than {version}: running {PROGRAM}"
    ));
    command::spawn_detached(APPLET, &[ACTION], Stdio::null()).map(drop)
}

/// MySQL refuses the data of a newer series by itself. MariaDB would start, and might damage it.
pub(crate) fn refuse_downgrade(config: &Config, deadline: Deadline) -> Result<()> {
    let Some(data) = noted_product(&config.datadir) else {
        return Ok(());
    };
    let server = daemon::product(&daemon::binary(config)?, deadline)?;
    if server.family != Family::MariaDb || data.version.series() <= server.version.series() {
        return Ok(());
    }
    Err(Error::NeedsRebuild(format!(
        "the data was upgraded to {data}, but {server} is installed: install the newer server again, or replace the data"
    )))
}

/// The server that has last upgraded the data; none if that is unknown.
pub(in crate::mysql) fn noted_product(datadir: &Path) -> Option<Product> {
    let (_, version) = read_note(datadir).ok()??;
    Product::identify(&version).ok()
}

fn is_noted(datadir: &Path, version: &str) -> Result<bool> {
    Ok(read_note(datadir)?.is_some_and(|(_, noted)| !noted.is_empty() && version.starts_with(&noted)))
}

/// The file that records the version of the system tables, and that version.
pub(in crate::mysql) fn read_note(datadir: &Path) -> Result<Option<(&'static str, String)>> {
    for name in NOTES {
        let path = datadir.join(name);
        match files::tail(&path, MAX_NOTE_BYTES) {
            Ok(noted) => return Ok(Some((name, noted.trim().to_owned()))),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(Error::file("cannot read", &path, error)),
        }
    }
    Ok(None)
}

/// The upgrade, in the environment of the start.
pub(crate) fn main() -> ExitCode {
    let env = Env::from_process();
    log::open(&env, APPLET);
    match upgrade(env) {
        Ok(()) => {
            log::info("the system tables match the server's version");
            ExitCode::SUCCESS
        }
        Err(error) => {
            log::error(&format!(
                "cannot upgrade the system tables ({error}): run {PROGRAM} on this node"
            ));
            ExitCode::FAILURE
        }
    }
}

fn upgrade(env: Env) -> Result<()> {
    let context = Context::new(env, PARAMS)?;
    run(&Config::from(&context)?, Deadline::after(UPGRADE_TIMEOUT))
}

fn run(config: &Config, deadline: Deadline) -> Result<()> {
    let login = config.admin.login()?;
    let program = Command::new(PROGRAM).args([
        format!("--socket={}", config.socket.display()),
        format!("--user={}", login.user),
        "--silent".to_owned(),
    ]);
    let program = match &login.password {
        Some(password) => program.secret("MYSQL_PWD", password.reveal()),
        None => program,
    };
    program.output(deadline).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipe_in_the_place_of_the_note_holds_up_no_start() {
        let datadir = tempfile::tempdir().unwrap();
        std::fs::write(datadir.path().join(NOTES[1]), "11.8.6-MariaDB").unwrap();
        assert!(is_noted(datadir.path(), "11.8.6-MariaDB-log").unwrap());
        nix::unistd::mkfifo(&datadir.path().join(NOTES[0]), nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert!(is_noted(datadir.path(), "11.8.6-MariaDB-log").is_err());
    }
}
