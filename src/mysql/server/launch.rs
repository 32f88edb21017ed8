//! Starts the server read-only, and waits through its crash recovery.

use std::io::{ErrorKind, Read};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use super::dialect::mysql::persisted;
use super::dialect::{Family, Product};
use super::error_log::Cursor;
use super::unit::{self, Unit};
use super::{connect, daemon, error_log, launches, log_files, observe, plugins};
use crate::error::{During, Error, Result};
use crate::mysql::config::Config;
use crate::mysql::decide::start::Recovery;
use crate::mysql::state::{Answer, Liveness, Observation, Server};
use crate::ocf::env::Context;
use crate::ocf::log;
use crate::platform::apparmor;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, command, files};

/// The size limit for the file of persisted variables. All variables of a server together need less.
const MAX_PERSISTED_BYTES: u64 = 1024 * 1024;
/// How often a starting server is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);
const ENDED: &str = "the server exited during startup";
/// Seen with MariaDB 11.8.9: now and then, InnoDB fails an assertion in each recovery from the same crash. The advice comes first,
/// since Pacemaker keeps 128 characters.
const CRASHED: &str = "the server crashed during startup; if it does so again: baton rebuild";
/// The server itself logs only "Permission denied", although the file's owner and mode are right.
const DENIED: &str = "the server was denied a file during startup: check that its AppArmor profile permits the path, or add a \
                      rule in /etc/apparmor.d/local";
/// Overrides the option with which packaging/dpkg-hook keeps MySQL's package from running a server.
const REALLY_START: &str = "--loose-validate-config=OFF";
const FIRST_SYSTEMD_EXIT_CODE: i32 = 200;

/// A server that this action has launched.
enum Launched {
    Directly(Child),
    InUnit(Unit),
}

impl Launched {
    /// Returns at once. `last` are the options that make the server start read-only.
    fn new(context: &Context, config: &Config, last: Vec<String>) -> Result<Launched> {
        let binary = daemon::binary(config)?;
        let account = daemon::account(config)?;
        let arguments = daemon::arguments(config, last);
        log::info(&format!("launching {} {}", binary.display(), arguments.join(" ")));
        if !unit::is_wanted() {
            return daemon::spawn(config, &binary, &account, &arguments).map(Launched::Directly);
        }
        daemon::prepare_files(config, &account)?;
        Unit::start(context, config, &binary, &arguments).map(Launched::InUnit)
    }

    fn exit_status(&mut self, deadline: Deadline) -> Result<Option<ExitStatus>> {
        match self {
            Launched::Directly(child) => child
                .try_wait()
                .map_err(|error| Error::os("waiting for the server", error)),
            Launched::InUnit(unit) => unit.exit_status(deadline),
        }
    }

    fn failure(&self, config: &Config, status: ExitStatus, since: Cursor) -> Error {
        let words = error_log::last_errors(&config.log, since);
        let how = if status.signal().is_some() {
            CRASHED
        } else if error_log::has_denial(&config.log, since) && apparmor::is_enforced() {
            DENIED
        } else {
            ENDED
        };
        let reason = match self {
            // systemd could not set the process up, so the log has nothing.
            Launched::InUnit(unit) if status.code().is_some_and(|code| code >= FIRST_SYSTEMD_EXIT_CODE) => {
                return Error::State(format!(
                    "systemd cannot run the server ({status}): systemctl status {}",
                    unit.name
                ));
            }
            Launched::InUnit(unit) => format!("{how} ({status}); {words}; see also systemctl status {}", unit.name),
            Launched::Directly(_) => format!("{how} ({status}); {words}"),
        };
        // A MariaDB server that was killed while it truncated its binary log never starts again.
        if words.contains(error_log::PREPARED_TRANSACTIONS) {
            return Error::NeedsRebuild(reason);
        }
        Error::ServerExited(reason)
    }
}

impl Drop for Launched {
    fn drop(&mut self) {
        if let Launched::Directly(child) = self {
            command::reap_later(child);
        }
    }
}

/// Refuses a configuration or a host on which a start would fail.
pub(crate) fn check_host(context: &Context, config: &Config) -> Result<()> {
    if context.clone && !context.promotable {
        let reason = "a clone needs the meta attribute promotable=true, or every instance would be writable";
        return Err(Error::parameter("promotable", "false", reason));
    }
    if context.promotable && !context.notifies {
        return Err(Error::parameter(
            "notify",
            "false",
            "the clone needs the meta attribute notify=true",
        ));
    }
    if let Some(most) = context.promoted_max.filter(|most| *most != 1) {
        return Err(Error::parameter(
            "promoted-max",
            &most.to_string(),
            "must be 1, because only one primary is allowed",
        ));
    }
    check_program(config)
}

/// Refuses a host without the server's binary, user or data directory.
pub(crate) fn check_program(config: &Config) -> Result<()> {
    daemon::binary(config)?;
    let account = daemon::account(config)?;
    daemon::check_datadir(config, &account)
}

/// Starts the server and waits until it answers.
pub(crate) fn launch(context: &Context, config: &Config, recovery: Recovery) -> Result<Server> {
    let recovery = supported_recovery(context, config, recovery)?;
    let server = start(context, config, recovery);
    match (server, recovery) {
        // Crash recovery refuses to remove statements that cannot be undone, such as DDL. In that case the server starts with them, and
        // the comparison with the primary decides about the node.
        (Err(error @ (Error::ServerExited(_) | Error::NeedsRebuild(_))), Recovery::Truncate)
            if nothing_runs(config)? =>
        {
            log::warning(&format!(
                "the server cannot remove its uncommitted transactions ({error}): starting it without removing them"
            ));
            start(context, config, Recovery::Commit)
        }
        (result, Recovery::Truncate | Recovery::Commit) => result,
    }
}

fn nothing_runs(config: &Config) -> Result<bool> {
    Ok(daemon::find(&config.datadir)? == Liveness::Absent)
}

/// The recovery that this server version is capable of.
fn supported_recovery(context: &Context, config: &Config, recovery: Recovery) -> Result<Recovery> {
    if recovery == Recovery::Commit {
        return Ok(Recovery::Commit);
    }
    let product = daemon::product(&daemon::binary(config)?, context.deadline)?;
    // MySQL's binary log has been truncated already.
    if product.family == Family::MySql {
        return Ok(Recovery::Commit);
    }
    if !product.can_truncate() {
        log::warning(
            "this server version cannot remove uncommitted transactions from its binary log: the node may be \
             quarantined",
        );
        return Ok(Recovery::Commit);
    }
    log::warning(
        "this node crashed as primary, and another node has since been promoted: crash recovery removes its \
         uncommitted transactions",
    );
    Ok(Recovery::Truncate)
}

fn start(context: &Context, config: &Config, recovery: Recovery) -> Result<Server> {
    let product = daemon::product(&daemon::binary(config)?, context.deadline)?;
    let persisted = match product.family {
        Family::MySql => persisted_in(&config.datadir)?,
        Family::MariaDb => Vec::new(),
    };
    let options = launch_options(context, config, product, recovery);
    if !persisted.is_empty() {
        forget_persisted(context, config, &options, &persisted)?;
    }
    start_with(context, config, options)
}

fn launch_options(context: &Context, config: &Config, product: Product, recovery: Recovery) -> Vec<String> {
    let mut options = product.start_options(recovery);
    if product.family == Family::MySql {
        options.extend(relay_log_option(config));
        plugins::reconcile(&mut options, config, context.deadline);
        options.push(REALLY_START.to_owned());
    }
    options
}

/// MySQL names its relay log after the host by default. After a change of that, the server would not find what it had received.
fn relay_log_option(config: &Config) -> Option<String> {
    const ENDING: &str = "-relay-bin.index";
    let mut indexes = log_files::entries(&config.datadir).ok()?;
    indexes.retain(|path| path.to_string_lossy().ends_with(ENDING));
    let newest = indexes.into_iter().min_by_key(|path| files::age(path))?;
    let name = newest.file_name()?.to_str()?.strip_suffix(".index")?;
    if name == format!("{}-relay-bin", clock::host_name()) {
        return None;
    }
    let options = daemon::options(config).ok()?;
    let is_named = options.has("relay_log") || options.has("relay_log_index");
    (!is_named).then(|| format!("--relay-log={name}"))
}

/// The persisted variables in this data directory that would override the command line. An unreadable or oversized file makes the start
/// fail: the server might come up writable.
fn persisted_in(datadir: &Path) -> Result<Vec<&'static str>> {
    let path = datadir.join(persisted::FILE);
    let mut contents = Vec::new();
    let read = files::open_regular(&path).and_then(|file| file.take(MAX_PERSISTED_BYTES).read_to_end(&mut contents));
    match read {
        Ok(length) if length as u64 == MAX_PERSISTED_BYTES => Err(Error::State(format!(
            "{} is too large to be a valid file of persisted variables: remove it",
            path.display()
        ))),
        Ok(_) => persisted::found(&contents).map_err(|error| {
            Error::State(format!(
                "{} is not valid JSON ({error}): correct or remove it",
                path.display()
            ))
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(Error::file("cannot read", &path, error)),
    }
}

fn start_with(context: &Context, config: &Config, options: Vec<String>) -> Result<Server> {
    launches::recording(config, |since| {
        let mut child = log::phase("launch", || Launched::new(context, config, options))?;
        log::phase("server ready", || wait_ready(context, config, Some(&mut child), since))
    })
}

/// Starts the server once without its persisted variables, removes those that would make it writable, and stops it.
fn forget_persisted(context: &Context, config: &Config, options: &[String], names: &[&str]) -> Result<()> {
    let names_shown = names.join(", ");
    log::warning(&format!(
        "{names_shown} were set with SET PERSIST, which overrides the command line: resetting them"
    ));
    let options = options.iter().cloned().chain([persisted::IGNORE.to_owned()]).collect();
    start_with(context, config, options)?;
    connect::local_connection(config, context.deadline.remaining())
        .and_then(|mut connection| persisted::forget(&mut connection, names))
        .during("RESET PERSIST")?;
    daemon::stop(&config.datadir, context.deadline)?;
    let remaining = persisted_in(&config.datadir)?;
    if remaining.is_empty() {
        return Ok(());
    }
    Err(Error::State(format!(
        "RESET PERSIST left {} in {}: remove these entries",
        remaining.join(", "),
        config.datadir.join(persisted::FILE).display()
    )))
}

/// Starts the server once on a copy of a replica's data, which names relay logs that are not there, and makes it forget them.
pub(crate) fn forget_source(context: &Context, config: &Config) -> Result<()> {
    let product = daemon::product(&daemon::binary(config)?, context.deadline)?;
    start_with(
        context,
        config,
        launch_options(context, config, product, Recovery::Commit),
    )?;
    connect::local(config, config.hang_timeout)?.forget_source()?;
    daemon::stop(&config.datadir, context.deadline)
}

/// Waits until a server that was found running answers.
pub(crate) fn await_ready(context: &Context, config: &Config) -> Result<Server> {
    wait_ready(context, config, None, Cursor::at_end(&config.log))
}

/// Waits until the server answers. Crash recovery may take as long as the action's timeout allows. `child` is the server if it
/// was launched here: it cannot be found otherwise until it has changed to its data directory.
fn wait_ready(context: &Context, config: &Config, mut child: Option<&mut Launched>, since: Cursor) -> Result<Server> {
    let deadline = context.deadline;
    // Each check reads /proc, which takes CPU from a slow startup. So the pauses grow with the wait.
    let began = Instant::now();
    let pause = |least: Duration| {
        deadline.pause((began.elapsed() / 50).min(MAX_POLL_INTERVAL).max(least));
        Ok(())
    };
    deadline.poll_pausing(
        "completion of server startup (crash recovery may be running)",
        POLL_INTERVAL,
        || {
            if let Some(child) = child.as_deref_mut()
                && let Some(status) = child.exit_status(deadline)?
            {
                return Err(child.failure(config, status, since));
            }
            match observe::local(config, config.hang_timeout.min(deadline.remaining()))? {
                Observation::Running(_, Answer::Server(server)) => Ok(Some(*server)),
                Observation::Running(_, Answer::Silent(_)) => Ok(None),
                Observation::Running(_, Answer::Refused(how)) => Err(Error::State(format!(
                    "the server is running but refuses the agent's connection: {how}; check parameters admin_user and \
                     admin_password_file"
                ))),
                Observation::Absent if child.is_some() => Ok(None),
                Observation::Absent => Err(Error::State(format!(
                    "the server that was already running has exited; {}",
                    error_log::last_errors(&config.log, since)
                ))),
            }
        },
        pause,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn persisted_variables_are_read_from_a_file_of_the_data_directory_alone() {
        let directory = tempfile::tempdir().unwrap();
        let found = || persisted_in(directory.path());
        let file = directory.path().join(persisted::FILE);
        let aside = directory.path().join("aside");
        assert!(found().unwrap().is_empty());
        std::fs::write(&file, r#"{"mysql_server": {"read_only": {"Value": "OFF"}}}"#).unwrap();
        assert_eq!(found().unwrap(), ["read_only"]);
        std::fs::rename(&file, &aside).unwrap();
        std::os::unix::fs::symlink(&aside, &file).unwrap();
        assert!(found().is_err(), "a link");
        std::fs::remove_file(&file).unwrap();
        std::fs::File::create(&file)
            .unwrap()
            .set_len(2 * MAX_PERSISTED_BYTES)
            .unwrap();
        assert!(found().is_err(), "too long");
        std::fs::remove_file(&file).unwrap();
        nix::unistd::mkfifo(&file, nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert!(found().is_err(), "a pipe");
    }
}
