//! The process that starts or stops the server, for as long as that makes progress. It publishes the progress for `baton status`.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use nix::sys::signal::Signal;

use super::job::{Failure, Job, Order, Stage, Task};
use super::progress::Progress;
use crate::cluster::Cluster;
use crate::cluster::store::encode;
use crate::code::Code;
use crate::error::{Error, Result};
use crate::format;
use crate::keys;
use crate::mysql::agent::actions::{start, stop};
use crate::mysql::agent::host::Host;
use crate::mysql::config::{Config, PARAMS};
use crate::mysql::server::dialect::mariadb::TRUNCATE_UNCONFIRMED;
use crate::mysql::server::{daemon, error_log};
use crate::mysql::state::{Condition, Liveness};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::output;
use crate::sys::deadline::Deadline;
use crate::sys::usage::Usage;

const NO_DEADLINE: Duration = Duration::from_hours(365 * 24);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// A younger server may finish its startup, and then shuts down cleanly.
const ABANDON_AFTER: Duration = Duration::from_secs(10);

struct Worker {
    context: Context,
    config: Config,
    order: Order,
    /// The timeout of the operation, which limits the time without progress.
    stall_timeout: Duration,
    has_killed_server: AtomicBool,
    /// Where the error log ended when this process began.
    log_start: error_log::Cursor,
}

/// Runs in the environment of the action that started it.
pub(crate) fn main(order: Option<&String>) -> ExitCode {
    let env = Env::from_process();
    log::open(&env, "mysql");
    match Worker::new(env, order.map_or("", String::as_str)).and_then(|worker| worker.run()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::error(&format!("background process: {error}"));
            ExitCode::FAILURE
        }
    }
}

impl Worker {
    fn new(env: Env, order: &str) -> Result<Worker> {
        let mut context = Context::new(env, PARAMS)?;
        let config = Config::from(&context)?;
        Ok(Worker {
            stall_timeout: std::mem::replace(&mut context.deadline, Deadline::after(NO_DEADLINE)).remaining(),
            order: format::value(order).map_err(|defect| Error::State(format!("invalid argument: {defect}")))?,
            log_start: error_log::Cursor::at_end(&config.log),
            config,
            context,
            has_killed_server: AtomicBool::new(false),
        })
    }

    fn run(&self) -> Result<()> {
        Stage::Begun.report(&self.context.instance)?;
        let cluster = Cluster::open(&self.context)?;
        let attribute = keys::CONDITION.name(&self.context.instance);
        let (sender, done) = channel();
        let mut progress = Progress::new(self.order.task, self.stall_timeout);
        let result = std::thread::scope(|scope| {
            scope.spawn(move || sender.send(self.work()));
            loop {
                match done.recv_timeout(REPORT_INTERVAL) {
                    Ok(result) => return result,
                    Err(RecvTimeoutError::Disconnected) => return Err(Error::State("internal error".to_owned())),
                    Err(RecvTimeoutError::Timeout) => {}
                }
                let usage = self.server_usage();
                let now = self.context.deadline.age();
                if self.is_queued() {
                    // The previous worker judges its own progress.
                    progress.reset(usage, now);
                    if let Err(error) = self.abandon_start(&cluster) {
                        log::warning(&format!("cannot abandon the server's startup: {error}"));
                    }
                    continue;
                }
                progress.observe(usage, now);
                let _ = encode(&self.condition(usage)).and_then(|text| cluster.set_private(&attribute, &text));
                if progress.is_stalled(now) {
                    progress.reset(usage, now);
                    self.kill_server();
                }
            }
        });
        let stage = match result {
            Ok(()) => Stage::Succeeded,
            Err(_) if self.has_killed_server.load(Ordering::Relaxed) => Stage::Failed(Failure::of(&self.stall())),
            Err(error) => Stage::Failed(Failure::of(&error)),
        };
        let reported = stage.report(&self.context.instance);
        // Commands wait until the attribute is gone, so it must last until a queued worker has finished too.
        let next =
            Job::running(&self.context.instance).filter(|job| job.worker.pid != std::process::id().cast_signed());
        reported.and(match next {
            Some(job) => cluster.set_private(&attribute, &encode(&job.task.condition())?),
            None => cluster.reset_private(&attribute),
        })
    }

    fn is_queued(&self) -> bool {
        self.order.after.as_ref().is_some_and(|worker| worker.is_alive())
    }

    fn work(&self) -> Result<()> {
        let context = &self.context;
        let config = &self.config;
        while self.is_queued() {
            context.deadline.pause(POLL_INTERVAL);
        }
        if self.order.task == Task::Start {
            let host = Host::open(context, config, Some(self.stall_timeout))?;
            start::await_successor(&host.resource());
            return start::bring_up(&host.resource()).map(drop);
        }
        // A server that the previous worker has started is isolated already.
        if self.order.after.is_none() && stop::isolate(context, config).is_ok() {
            Stage::Isolated.report(&context.instance)?;
        }
        stop::shut_down(context, &config.datadir)
    }

    fn server_usage(&self) -> Usage {
        match daemon::find(&self.config.datadir) {
            Ok(Liveness::Running(server)) => server.usage(),
            Ok(Liveness::Absent) | Err(_) => Usage::default(),
        }
    }

    /// Ends the startup that this stop waits for, if the node is in standby. Any other stop lets a crash recovery finish.
    fn abandon_start(&self, cluster: &Cluster) -> Result<()> {
        let (Task::Stop, Some(Task::Start), Some(starter)) =
            (self.order.task, self.order.after_task, &self.order.after)
        else {
            return Ok(());
        };
        let Liveness::Running(server) = daemon::find(&self.config.datadir)? else {
            return Ok(());
        };
        // A server that is older than that worker is still shutting down.
        if server.age() < ABANDON_AFTER || server.age() > starter.age() {
            return Ok(());
        }
        // MariaDB never starts again if it is killed while it truncates its binary log, which it does before it listens.
        if server.was_given(TRUNCATE_UNCONFIRMED) && !server.listens_on(&self.config.socket) {
            return Ok(());
        }
        if !cluster.is_in_standby()? {
            return Ok(());
        }
        log::warning("this node is in standby: abandoning the startup, and killing the server");
        // The worker first, because it would launch the server again.
        starter.signal(Signal::SIGKILL)?;
        daemon::kill(&self.config.datadir, Deadline::after(self.stall_timeout))
    }

    fn stall(&self) -> Error {
        let seconds = self.stall_timeout.as_secs();
        let log = self.config.log.display();
        Error::State(format!(
            "killing the server, which has made no progress for {seconds} s; see {log}"
        ))
    }

    fn kill_server(&self) {
        log::error(&self.stall().to_string());
        self.has_killed_server.store(true, Ordering::Relaxed);
        if let Err(error) = daemon::kill(&self.config.datadir, Deadline::after(self.stall_timeout)) {
            log::error(&error.to_string());
        }
    }

    fn condition(&self, usage: Usage) -> Condition {
        let mut condition = self.order.task.condition();
        let seconds = self.context.deadline.age().as_secs();
        let bytes = usage.disk_bytes.max(usage.file_bytes);
        condition.reason += &format!(" ({seconds} s so far; it has read and written {})", output::size(bytes));
        if let Some(note) = error_log::last_innodb_note(&self.config.log, self.log_start) {
            condition.reason += &format!(". InnoDB's last message: {}", output::printable(&note));
        }
        condition
    }
}

impl Task {
    pub(super) fn condition(self) -> Condition {
        let (code, reason) = match self {
            Task::Start => (Code::Starting, "the server is starting"),
            Task::Stop => (Code::Stopping, "the server is shutting down"),
        };
        Condition {
            reason: reason.to_owned(),
            quarantined: false,
            fix: None,
            code,
        }
    }
}
