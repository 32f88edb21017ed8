//! Upgrades the system tables once a MariaDB server of a new version has started, as the distribution's unit would. MySQL does
//! that itself.
//!
//! In a process of its own, because it may take longer than a start: the server works meanwhile, but runs no events.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use crate::error::{Error, Result};
use crate::mysql::config::{Config, PARAMS};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::command::{self, Command};
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// The hidden action under which this binary does it.
pub(crate) const ACTION: &str = "upgrade-tables";
const APPLET: &str = "mysql";
const PROGRAM: &str = "mariadb-upgrade";
/// Where that program notes the version of the tables. The second name is that of MariaDB before 11.
pub(in crate::mysql) const NOTES: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];
const LONGEST_NOTE: u64 = 256;
const LIMIT: Duration = Duration::from_secs(3600);

/// Begins the upgrade if the system tables are not those of this version.
pub(crate) fn launch(config: &Config, version: &str) -> Result<()> {
    if !version.contains("MariaDB") || is_noted(&config.datadir, version)? {
        return Ok(());
    }
    log::info(&format!(
        "the system tables may be from a version other than {version}: running {PROGRAM}"
    ));
    let nowhere = File::options().write(true).open("/dev/null");
    let nowhere = nowhere.map_err(|error| Error::file("cannot open", "/dev/null", error))?;
    command::respawn(APPLET, &[ACTION.to_owned()], nowhere.into()).map(drop)
}

fn is_noted(datadir: &Path, version: &str) -> Result<bool> {
    Ok(read_note(datadir)?.is_some_and(|(_, noted)| !noted.is_empty() && version.starts_with(&noted)))
}

/// The file that records the version of the system tables, and that version.
pub(in crate::mysql) fn read_note(datadir: &Path) -> Result<Option<(&'static str, String)>> {
    for name in NOTES {
        let path = datadir.join(name);
        match files::tail(&path, LONGEST_NOTE) {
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
    // Pacemaker kills the whole process group of an action that takes too long.
    nix::unistd::setsid().map_err(|errno| Error::os("starting a session", errno))?;
    let context = Context::new(env, PARAMS)?;
    let config = Config::from(&context)?;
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
    program.output(Deadline::after(LIMIT)).map(drop)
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
