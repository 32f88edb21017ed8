//! The long-running tasks of the backup service. Each runs in a thread of low priority, which its child processes inherit.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::archiver::Assignment;
use crate::mysql::backup::progress::Progress;
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::take::Partial;
use crate::mysql::backup::{BackupEntry, MirrorRequest, archive, directory, mirror, shipping_pacer};
use crate::mysql::records::work::{self, WorkGuard, WorkKind};
use crate::ocf::env::Env;
use crate::operations::backup::destination::TRANSFER;
use crate::operations::backup::verify;
use crate::output;
use crate::sys::clock;
use crate::sys::command::{Command, SAFE_PATH};
use crate::sys::deadline::Deadline;

const NICENESS: i32 = 10;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// For a verification, and for the shipping command.
const TIMEOUT: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct Task {
    thread: Option<JoinHandle<Result<()>>>,
    pub(super) shared: Shared,
    /// The error of the last run.
    pub(super) error: Option<String>,
    /// This node's uptime when the last run started.
    pub(super) last_start: Option<Duration>,
}

#[derive(Clone, Default)]
pub(super) struct Shared(Arc<Mutex<State>>);

#[derive(Default)]
pub(super) struct State {
    is_canceled: bool,
    pub(super) percent: u64,
    pub(super) request: Option<MirrorRequest>,
}

impl Shared {
    pub(super) fn get(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn check_canceled_or_expired(&self, deadline: Option<Deadline>) -> Result<()> {
        if self.get().is_canceled {
            return Err(Error::State("it was canceled".to_owned()));
        }
        match deadline {
            Some(deadline) if deadline.expired() => Err(deadline.timeout("it")),
            _ => Ok(()),
        }
    }
}

impl Task {
    pub(super) fn start(&mut self, work: impl FnOnce(&Shared) -> Result<()> + Send + 'static) {
        self.shared = Shared::default();
        self.last_start = Some(clock::uptime());
        let shared = self.shared.clone();
        self.thread = Some(std::thread::spawn(move || {
            // On Linux this applies to one thread, and also sets its I/O priority.
            let _ = rustix::process::nice(NICENESS);
            work(&shared)
        }));
    }

    pub(super) fn is_running(&self) -> bool {
        self.thread.is_some()
    }

    /// Whether the task is idle, and its last run started at least `pause` ago.
    pub(super) fn has_rested(&self, pause: Duration) -> bool {
        !self.is_running() && self.last_start.is_none_or(|start| clock::uptime() >= start + pause)
    }

    pub(super) fn cancel(&self) {
        self.shared.get().is_canceled = true;
    }

    /// Takes the result of a run that has ended.
    pub(super) fn collect(&mut self, name: &str) {
        if let Some(thread) = self.thread.take_if(|thread| thread.is_finished()) {
            let error = error_of(thread);
            eprintln!("{name}: {}", error.as_deref().unwrap_or("complete"));
            self.error = error.filter(|_| !self.shared.get().is_canceled);
            self.shared = Shared::default();
        }
    }
}

pub(super) fn error_of(thread: JoinHandle<Result<()>>) -> Option<String> {
    let error = thread.join().ok()?.err()?;
    Some(format!("{:.600}", output::printable(&error.to_string())))
}

fn begin(assignment: &Assignment, kind: WorkKind) -> WorkGuard {
    work::begin(&assignment.resource.id, &assignment.own_name, kind)
}

pub(super) fn back_up(assignment: &Assignment, shared: &Shared) -> Result<()> {
    let _work = begin(assignment, WorkKind::Backup);
    let partial = Partial::of(assignment);
    partial.remove()?;
    let mut progress = Progress::new(assignment, &partial)?;
    let taken = run_job("take", &assignment.resource, || {
        let percent = progress.percent();
        shared.get().percent = percent;
        shared.check_canceled_or_expired(None)?;
        progress.require_activity()
    });
    taken.and(partial.remove())
}

pub(super) fn verify(assignment: &Assignment, directory: &Path, shared: &Shared) -> Result<()> {
    let _work = begin(assignment, WorkKind::TestRestore);
    let deadline = Some(Deadline::after(TIMEOUT));
    let verified = run_job("test-restore", &assignment.resource, || {
        shared.check_canceled_or_expired(deadline)
    });
    verified.and(remove_leftovers(assignment, directory))
}

/// Deletes the data of a scheduled verification that was interrupted.
pub(super) fn remove_leftovers(assignment: &Assignment, directory: &Path) -> Result<()> {
    let name = format!(
        "{}-{}",
        verify::scratch_name(&assignment.resource.id),
        assignment.own_name
    );
    let scratch = Scratch::beside(&assignment.resource, directory, &name)?;
    if scratch.exists() { scratch.remove() } else { Ok(()) }
}

/// Runs the job in a child process, which can be killed at any moment. That also stops its servers and releases their locks.
fn run_job(job: &str, resource: &Resource, watch: impl FnMut() -> Result<()>) -> Result<()> {
    let command = Command::new(format!("/proc/{}/exe", std::process::id()));
    let command = command.args(["backup", job, "--resource", &resource.id]).tied();
    let command = command.variable("HA_SBIN_DIR", Env::from_process().sbin_dir());
    command.supervise(POLL_INTERVAL, watch).map_err(without_command)
}

pub(super) fn mirror(assignment: &Assignment, from: &str, backup: &BackupEntry, shared: &Shared) -> Result<()> {
    let _work = begin(assignment, WorkKind::ReceiveBackup);
    if mirror::link(&assignment.root, from, backup)? {
        return Ok(());
    }
    mirror::receive(&assignment.resource, &assignment.root, from, backup, |request| {
        shared.get().request = Some(request)
    })
}

/// Makes this node's archive reach back to a backup of another node.
pub(super) fn backfill(assignment: &Assignment, from: &str, backup: &BackupEntry, shared: &Shared) -> Result<()> {
    let _work = begin(assignment, WorkKind::ReceiveBackup);
    mirror::receive_logs(&assignment.resource, &assignment.root, from, backup, |request| {
        shared.get().request = Some(request)
    })?;
    let own = Archive::load(&assignment.root)?.backups;
    if own.iter().any(|own| own.finished == backup.finished) {
        return Ok(());
    }
    mirror(assignment, from, backup, shared)
}

/// Deletes the scratch server of a restore into the primary that was interrupted, and then finished elsewhere or abandoned.
pub(super) fn remove_abandoned_transfer(assignment: &Assignment, directory: &Path) -> Result<()> {
    let name = format!("{TRANSFER}-{}", assignment.own_name);
    if !directory::exists_in_workspace(directory, &name) {
        return Ok(());
    }
    let scratch = Scratch::beside(&assignment.resource, directory, &name)?;
    // A restore that is running has the lock.
    if scratch.exists()
        && !scratch.is_complete()
        && let Ok(_lock) = scratch.lock()
    {
        scratch.clear()?;
    }
    Ok(())
}

pub(super) fn send(assignment: &Assignment, to: &str, request: &MirrorRequest) -> Result<()> {
    let _work = begin(assignment, WorkKind::SendBackup);
    mirror::send(&assignment.resource, &assignment.root, to, request)
}

pub(super) fn ship(resource: &Resource, command: &str, root: &Path, shared: &Shared) -> Result<()> {
    let pacer = shipping_pacer(resource)?;
    let _lock = archive::suspend_retention()?;
    let deadline = Some(Deadline::after(TIMEOUT));
    // As an argument, the text would show in the process list.
    let shell = Command::new("/bin/sh")
        .args(["-ec", r#"eval "$BATON_SHIP""#])
        .secret("BATON_SHIP", command);
    let shell = shell
        .variable("BATON_DIRECTORY", &root.to_string_lossy())
        .variable("HOME", "/root")
        .variable("PATH", &format!("/usr/local/sbin:/usr/local/bin:{SAFE_PATH}"));
    shell
        .paced(&pacer)
        .supervise(POLL_INTERVAL, || shared.check_canceled_or_expired(deadline))
        .map_err(without_command)
}

fn without_command(error: Error) -> Error {
    let Error::Command { outcome, .. } = &error else {
        return error;
    };
    Error::State(
        outcome
            .split_once(": baton: ")
            .map_or(format!("it {outcome}"), |(_, own)| own.to_owned()),
    )
}
