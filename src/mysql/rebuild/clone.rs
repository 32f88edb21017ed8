//! The recipient of a MySQL copy: an empty temporary server fetches the data with the clone plugin.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::deadlock::{Connect, DeadlockWatch};
use super::files::{self, helper_data, new_data};
use super::keys::KEYRING_CONFIGS;
use super::{COPY_TIMEOUT, OnProgress, Progress};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::config::configured::Configured;
use crate::mysql::server::connect::remote_connection;
use crate::mysql::server::connection::{Address, Connection};
use crate::mysql::server::dialect::mysql::clone;
use crate::mysql::server::{daemon, pacing, temporary};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files::free_space;
use crate::sys::pacer::Pacer;

/// How long the temporary server may take to initialize or start. For a backup it has a low priority, and the machine may be saturated.
const START_TIMEOUT: Duration = Duration::from_hours(1);
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Initializes the temporary server without durability: nothing that it writes at that stage has to survive a crash.
const INITIALIZE_OPTIONS: [&str; 3] = [
    "--initialize-insecure",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-doublewrite=OFF",
];
const ATTEMPTS: u32 = 5;
/// An upper bound for the files of the temporary server.
const HELPER_BYTES: u64 = 300 << 20;
/// Holds these files instead of the data directory when that is nearly full.
const SPARE_DIRECTORY: &str = "/var/tmp/baton-clone-XXXXXX";
/// Tells a server which keyring component to load.
const MANIFEST: &str = "mysqld.my";
/// The options of keyring plugins that name a file or directory. Others may be passwords, which must stay off a command line.
const KEYRING_PATHS: [&str; 4] = ["_data", "_config", "_conf_dir", "_conf_file"];

/// The plugin reads these limits on the recipient, whose temporary server has no option files.
///
/// The plugin exceeds a low limit during its first seconds.
const LIMITS: [&str; 3] = [
    "clone_max_concurrency",
    "clone_max_data_bandwidth",
    "clone_max_network_bandwidth",
];

/// Checks that the donor has the clone plugin, which a server that baton did not start may lack.
pub(super) fn obstacle(donor: &mut Connection, from: &str) -> Result<Option<String>> {
    let is_loaded = clone::is_loaded(donor)?;
    Ok((!is_loaded)
        .then(|| format!("The server on {from} is running without MySQL's clone plugin: baton restart {from}")))
}

/// `make_room` is called only after the plugin has checked privileges, TLS, versions and settings. The plugin has no dry run; the
/// proof is that data arrives, or that the last of its checks, for disk space, is the one that fails.
pub(super) fn clone(
    config: &Config,
    from: &str,
    make_room: &dyn Fn(u64) -> Result<()>,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    let mut room = None;
    let mut watch = |progress: Progress| {
        if progress.done > 0 && room.is_none() {
            room = Some(make_room(0));
        }
        on_progress(progress)
    };
    let cloned = attempt(config, from, 0, &mut watch);
    let Err(error) = cloned else {
        return room.unwrap_or_else(|| make_room(0));
    };
    let Some(needed) = clone::space_needed(&error) else {
        return Err(error);
    };
    files::run(config, files::BEGIN)?;
    make_room(needed)?;
    attempt(config, from, needed, on_progress)
}

/// `needed`: the size of the donor's data, as far as it is known.
fn attempt(config: &Config, from: &str, needed: u64, on_progress: OnProgress<'_>) -> Result<()> {
    let mut fetch_with = |helper: &Path| {
        let socket = &helper.join("socket");
        let target = &new_data(&config.datadir);
        let donor = &|limit| remote_connection(config, from, limit);
        let pacer = pacing::for_clone_from(config, from);
        fetch(
            config,
            from,
            donor,
            &Places { helper, socket, target },
            &pacer,
            on_progress,
        )
    };
    if free_space(&config.datadir)? >= needed + HELPER_BYTES {
        return fetch_with(&helper_data(&config.datadir));
    }
    let account = daemon::account(config)?;
    let failed = |error| Error::file("cannot use a temporary directory", SPARE_DIRECTORY, error);
    let spare = nix::unistd::mkdtemp(SPARE_DIRECTORY).map_err(|errno| failed(errno.into()))?;
    std::os::unix::fs::lchown(&spare, Some(account.uid), Some(account.gid)).map_err(failed)?;
    let fetched = fetch_with(&spare);
    // This does not follow symbolic links.
    fetched.and(std::fs::remove_dir_all(spare).map_err(failed))
}

pub(super) struct Places<'a> {
    /// The data directory of the temporary server, and its socket.
    pub(super) helper: &'a Path,
    pub(super) socket: &'a Path,
    /// Where the copy goes. It must not exist.
    pub(super) target: &'a Path,
}

/// `donor` connects to the server on `from`.
pub(super) fn fetch(
    config: &Config,
    from: &str,
    donor: Connect<'_>,
    places: &Places<'_>,
    pacer: &Pacer,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    let Places { helper, socket, target } = *places;
    let binary = daemon::binary(config)?;
    let account = daemon::account(config)?;
    let settings = clone::settings(&mut donor(TIMEOUT)?)?;
    let server = |arguments: &[String]| {
        let datadir = format!("--datadir={}", helper.display());
        Command::new(binary.display().to_string())
            .args(["--no-defaults".to_owned(), datadir])
            .args(settings.clone())
            .args(arguments.to_vec())
            .under(&account)
            .paced(pacer)
    };
    server(&INITIALIZE_OPTIONS.map(str::to_owned)).output(Deadline::after(START_TIMEOUT))?;
    let mut options = clone::helper_options(socket);
    let configured = daemon::options(config)?;
    options.extend(keyring_options(&config.datadir, &configured));
    for name in LIMITS {
        options.extend(configured.value(name).map(|value| format!("--{name}={value}")));
    }
    if config.rebuild_max_rate > 0 {
        options.push(format!("--clone_max_data_bandwidth={}", config.rebuild_max_rate));
    }
    copy_keyring_configuration(config, helper)?;
    for _ in 0..ATTEMPTS {
        match transfer(config, from, donor, server(&options), places, on_progress)? {
            Transfer::Complete => return Ok(()),
            Transfer::Deadlocked => {
                let remove = Command::new("rm").args(["-rf", "--", &target.display().to_string()]);
                remove.under(&account).output(Deadline::after(COPY_TIMEOUT))?;
            }
        }
    }
    Err(Error::State(format!(
        "the clone deadlocked {ATTEMPTS} times with schema changes that {from} was applying: wait until they are over, or copy from the primary"
    )))
}

enum Transfer {
    Complete,
    /// The clone was canceled, so that the donor's applier can continue.
    Deadlocked,
}

fn transfer(
    config: &Config,
    from: &str,
    donor: Connect<'_>,
    server: Command,
    places: &Places<'_>,
    on_progress: OnProgress<'_>,
) -> Result<Transfer> {
    let Places { socket, target, .. } = *places;
    let host = config.address_of(from);
    let login = config.replication.credentials.login()?;
    let Some((running, mut session)) = temporary::launch(server, || Ok(connect(socket).ok()))? else {
        let message = "the temporary server for the clone exited during its startup: check the free memory and the keyring options";
        return Err(Error::State(message.to_owned()));
    };
    let mut watch = DeadlockWatch::new(donor);
    std::thread::scope(|scope| {
        let cloning = scope.spawn(move || clone::fetch(&mut session, &host, config.replication.port, &login, target));
        // An early return kills the server, which ends that thread.
        let running = running;
        while !cloning.is_finished() {
            Deadline::after(POLL_INTERVAL).pause(POLL_INTERVAL);
            watch.poll();
            // If the query fails, the progress bar stays unchanged.
            if let Ok((done, total)) = connect(socket).and_then(|mut connection| clone::progress(&mut connection)) {
                on_progress(Progress { done, total })?;
            }
        }
        running.stop(Deadline::after(TIMEOUT));
        match cloning.join() {
            Ok(Err(_)) if watch.has_canceled => Ok(Transfer::Deadlocked),
            Ok(result) => result.map(|()| Transfer::Complete),
            Err(_) => Err(Error::State("the copy is incomplete".to_owned())),
        }
    })
}

/// The temporary server encrypts the keys of encrypted tablespaces again, with a master key that it stores in this node's keyring.
fn keyring_options(datadir: &Path, options: &Configured) -> Vec<String> {
    let mut arguments = Vec::new();
    for (name, value) in options.iter() {
        if name == "early_plugin_load" || name == "plugin_dir" {
            arguments.push(format!("--{name}={value}"));
        } else if name.starts_with("keyring_") && KEYRING_PATHS.iter().any(|suffix| name.ends_with(suffix)) {
            arguments.push(format!("--loose-{name}={}", datadir.join(value).display()));
        }
    }
    arguments
}

/// A keyring component may be configured in the data directory.
pub(super) fn copy_keyring_configuration(config: &Config, helper: &Path) -> Result<()> {
    for name in KEYRING_CONFIGS.into_iter().chain([MANIFEST]) {
        let file = config.datadir.join(name);
        if file.exists() {
            let copy = Command::new("cp").args([&file, helper].map(|path| path.display().to_string()));
            copy.under(&daemon::account(config)?).output(Deadline::after(TIMEOUT))?;
        }
    }
    Ok(())
}

fn connect(socket: &Path) -> Result<Connection> {
    let address = Address::Socket(PathBuf::from(socket));
    Connection::open(&address, &temporary::root_login(), COPY_TIMEOUT)
}
