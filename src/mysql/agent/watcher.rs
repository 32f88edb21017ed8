//! The crash watcher: a process that sleeps until the server exits, and then withdraws this node's promotion score.
//!
//! The next monitor would do the same, so the watcher only saves the wait for it. It never changes a role. It also probes the
//! node's latency, kills a primary that is too slow (`host/give_up.rs`), and on MySQL keeps the agent's reserve session. It ends
//! with the server or with Pacemaker, and `daemon::stop` and `daemon::kill` end it before they end the server.

use std::fs::File;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Duration;

use rustix::mm::MlockAllFlags;

use super::host::Host;
use crate::cluster::configuration::Configuration;
use crate::cluster::{Cluster, attribute_daemon};
use crate::error::{Error, Result};
use crate::mysql::config::{Config, PARAMS};
use crate::mysql::server::{daemon, outdated, prober, reserve, watched};
use crate::mysql::state::{Liveness, Probe};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::command;
use crate::sys::deadline::Deadline;
use crate::sys::exit::Exit;
use crate::sys::process::Process;

/// The hidden action under which this binary runs as the watcher.
pub(crate) const ACTION: &str = "watch";
const APPLET: &str = "mysql";
/// For the search for a successor. Pacemaker's tool gets half of it.
const GIVE_UP_TIMEOUT: Duration = Duration::from_secs(8);

/// Keeps this process from exiting with a server that it has killed, before it has reported why.
static GIVING_UP: Mutex<()> = Mutex::new(());

/// Called after a start, and by each monitor that finds the server working. Starts a missing watcher, and ends an outdated one,
/// which the next monitor replaces.
pub(crate) fn ensure(context: &Context, config: &Config) -> Result<()> {
    if !context.promotable || !log::for_pacemaker() {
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
    // Where a watcher cannot work, every monitor would otherwise start one.
    exits(&server)?;
    let nowhere = File::options().write(true).open("/dev/null");
    let nowhere = nowhere.map_err(|error| Error::file("cannot open", "/dev/null", error))?;
    let arguments = [
        APPLET.to_owned(),
        ACTION.to_owned(),
        label(&server),
        settings_label(config),
    ];
    command::respawn("baton", &arguments, nowhere.into()).map(drop)
}

/// The argument that says which server a watcher belongs to.
fn label(server: &Process) -> String {
    format!("--pid={}", server.pid)
}

/// The argument with the parameters whose change needs a new watcher.
fn settings_label(config: &Config) -> String {
    let ip = config.connectivity_check.map(|ip| ip.to_string()).unwrap_or_default();
    let [probe, ack] = [config.max_probe_latency, config.max_ack_latency].map(|it| it.unwrap_or_default().as_millis());
    format!("--probes={ip},{probe},{ack}")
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
    // Pacemaker kills the whole process group of an action that it cancels.
    nix::unistd::setsid().map_err(|errno| Error::os("starting a session", errno))?;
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
    let (own_env, own_server) = (env.clone(), server.clone());
    prober::start(config.clone(), server.clone(), move |probes| {
        drop(give_up_if_failing(&own_env, &own_server, probes))
    });
    // A crash is reported even without the reserve session.
    let _ = reserve::keep(config);
    if !server_exit.comes_before(&pacemaker_exit)? {
        return Ok(());
    }
    // Only now: the log may have been rotated meanwhile, and the context's deadline starts here.
    log::open(env, APPLET);
    let reported = report(&Context::new(env.clone(), PARAMS)?, &server);
    drop(GIVING_UP.lock());
    reported
}

fn give_up_if_failing(env: &Env, server: &Process, probes: &[Probe]) -> Result<()> {
    let mut context = Context::new(env.clone(), PARAMS)?;
    context.deadline = Deadline::after(GIVE_UP_TIMEOUT);
    let config = Config::from(&context)?;
    let Some(reason) = Host::open(&context, &config, None)?.reason_to_give_up(probes)? else {
        return Ok(());
    };
    let _until_reported = GIVING_UP.lock();
    log::open(env, APPLET);
    Host::open(&Context::new(env.clone(), PARAMS)?, &config, None)?.give_up(server, &reason)
}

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
