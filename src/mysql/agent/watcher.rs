//! The crash watcher: a process that sleeps until the server exits, and then withdraws this node's promotion score.
//!
//! The next monitor would do the same, so the watcher only saves the wait for it. It never changes a role. It also probes the node's
//! latency, and on MySQL keeps the agent's reserve session. It exits with the server or with Pacemaker, and `daemon::stop` and
//! `daemon::kill` stop it before they stop the server.

use std::process::{ExitCode, Stdio};
use std::time::Duration;

use rustix::mm::MlockAllFlags;
use sha2::{Digest, Sha256};

use super::resource::Resource;
use crate::cluster::configuration::Configuration;
use crate::cluster::{Cluster, attribute_daemon};
use crate::error::{Error, Result};
use crate::keys;
use crate::mysql::config::{Config, PARAMS};
use crate::mysql::server::{daemon, outdated, prober, reserve, watched};
use crate::mysql::state::Liveness;
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::command;
use crate::sys::exit::Exit;
use crate::sys::process::Process;

/// The hidden action under which this binary runs as the watcher.
pub(crate) const ACTION: &str = "watch";
const APPLET: &str = "mysql";

/// A new watcher delivers its first probes well within this time.
const STARTUP_TIME: Duration = Duration::from_secs(6);

/// Called by each monitor that finds the server working. Fails if there has been no working watcher for a while.
pub(crate) fn keep_running(resource: &Resource<'_>) -> Result<()> {
    if !is_wanted(resource.context) {
        return Ok(());
    }
    let exists = watched::watcher(&resource.config.datadir)?.is_some();
    let has_no_probes = resource.machine.probes().is_empty();
    let duration = resource.mark(keys::WATCHER_FAILS).unchanged_for(&has_no_probes)?;
    ensure(resource.context, resource.config)?;
    if !has_no_probes || duration < STARTUP_TIME {
        return Ok(());
    }
    let problem = if exists {
        "it cannot query the server, so a slow node is not noticed"
    } else {
        "it is not running, so a crash is noticed later, and a slow node not at all"
    };
    Err(Error::State(problem.to_owned()))
}

fn is_wanted(context: &Context) -> bool {
    context.promotable && log::for_pacemaker()
}

/// Starts a missing watcher, and stops an outdated one, which the next monitor replaces.
pub(crate) fn ensure(context: &Context, config: &Config) -> Result<()> {
    if !is_wanted(context) {
        return Ok(());
    }
    let Liveness::Running(server) = daemon::find(&config.datadir)? else {
        return Ok(());
    };
    if let Some(watcher) = watched::watcher(&config.datadir)? {
        if !watcher.was_given(&label(&server))
            || !watcher.was_given(&settings_label(config))
            || outdated::replaced_binary(&watcher).is_some()
        {
            watched::dismiss(&config.datadir);
        }
        return Ok(());
    }
    // The server is still starting, or is the previous one, which is shutting down.
    if !server.listens_on(&config.socket) {
        return Ok(());
    }
    // Fail early if a watcher cannot work here. Otherwise every monitor would start one.
    exits(&server)?;
    let arguments = [APPLET, ACTION, &label(&server), &settings_label(config)];
    command::spawn_detached("baton", &arguments, Stdio::null()).map(drop)
}

/// The argument that identifies a watcher's server.
fn label(server: &Process) -> String {
    format!("--pid={}", server.pid)
}

/// The argument with the parameters whose change needs a new watcher. Passwords are not part of it.
fn settings_label(config: &Config) -> String {
    let ip = config.connectivity_check.map(|ip| ip.to_string()).unwrap_or_default();
    let ack = config.max_ack_latency.unwrap_or_default().as_millis();
    let login = Sha256::digest(format!("{:?} {}", config.admin, config.socket.display()));
    format!("--probes={ip},{ack},{}", hex::encode(&login[..8]))
}

/// The exits of the server and of Pacemaker.
fn exits(server: &Process) -> Result<(Exit, Exit)> {
    let pacemaker = attribute_daemon();
    let pacemaker = pacemaker.ok_or_else(|| Error::State("pacemaker-attrd is not running on this node".to_owned()))?;
    Ok((Exit::of(server)?, Exit::of(&pacemaker)?))
}

/// The watcher, in the environment of the action that started it.
pub(crate) fn main(arguments: &[String]) -> ExitCode {
    match watch(&Env::from_process(), arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::open(&Env::from_process(), APPLET);
            log::warning(&format!("crash watcher: {error}; the monitor still detects a crash"));
            ExitCode::FAILURE
        }
    }
}

fn watch(env: &Env, arguments: &[String]) -> Result<()> {
    nix::sys::prctl::set_name(c"baton-watcher").map_err(|errno| Error::os("naming the process", errno))?;
    let config = Config::from(&Context::new(env.clone(), PARAMS)?)?;
    let Some(_lock) = watched::claim(&config.datadir)? else {
        return Ok(());
    };
    let server = match daemon::find(&config.datadir)? {
        Liveness::Running(server) if arguments.contains(&label(&server)) => server,
        Liveness::Running(_) | Liveness::Absent => return Ok(()),
    };
    let (server_exit, pacemaker_exit) = exits(&server)?;
    // This process must still run when the machine is thrashing.
    let _ = rustix::mm::mlockall(MlockAllFlags::CURRENT | MlockAllFlags::ONFAULT);
    prober::start(config.clone(), server.clone());
    // A crash is reported even without the reserve session.
    let _ = reserve::keep(config);
    if !server_exit.comes_before(&pacemaker_exit)? {
        return Ok(());
    }
    // Only now: the log may have been rotated meanwhile, and the context's deadline starts here.
    log::open(env, APPLET);
    report(&Context::new(env.clone(), PARAMS)?, &server)
}

/// This withdraws the score instead of calling `crm_resource --fail`, so that a failover begins in the same way as after a monitor.
fn report(context: &Context, server: &Process) -> Result<()> {
    let cluster = Cluster::open(context)?;
    let event = format!("crash watcher: server process {} has exited", server.pid);
    // An administrator may restart the server during maintenance. Without a score, it would be demoted afterwards. The file is
    // read because a query would take longer than the report.
    if !Configuration::on_disk()?.manages(&context.instance, &cluster.node) {
        log::info(&format!("{event} while Pacemaker does not manage it: not reported"));
        return Ok(());
    }
    cluster.report_crash()?;
    log::warning(&format!("{event}: this node's promotion score is withdrawn"));
    Ok(())
}
