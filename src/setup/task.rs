//! What one node does for a setup command. A task arrives on stdin, with its secrets, and is answered on stdout.
//!
//! A task runs in a separate process, even on the local node, so neither Ctrl-C nor a lost connection stops it halfway.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::SigSet;
use serde::{Deserialize, Serialize};

use super::apply::{journal, restored};
use super::connectivity;
use super::facts::node::{self, Query};
use super::facts::ports::PortProbe;
use super::facts::server_files;
use super::names;
use super::plan::change::Change;
use super::plan::step::Phase;
use crate::alerts::config::AlertConfig;
use crate::cloud::Account;
use crate::error::{Error, Result};
use crate::fence_device::FenceDevice;
use crate::mysql::admin::passwords::{self, PasswordStep};
use crate::mysql::admin::provision::{self, Installed, Parameters};
use crate::output;
use crate::platform::host_firewall::Opening;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock, RUN_DIRECTORY};

/// The hidden command that runs a task.
pub(super) const COMMAND: &str = "carry-out";
/// Held on its own node by a running setup command. Every command checks it on all other nodes after taking its own, so of two
/// concurrent commands at least one sees the other.
pub(super) const COMMAND_LOCK: &str = "setup.lock";
/// Held by a running task, which may outlive its command.
const TASK_LOCK: &str = "setup-task.lock";
/// Held by the rebuild that copies the data to a new node, which may outlive its command too.
const COPY_LOCK: &str = "setup-copy.lock";
/// For one check of a cloud, which retries transient errors until then.
const CLOUD_TIMEOUT: Duration = Duration::from_secs(20);

/// Not `Debug`: changes contain secrets.
#[derive(Serialize, Deserialize)]
pub(super) enum Task {
    /// The node's name in the cluster, or else its host name.
    NodeName,
    IsCommandRunning,
    /// Whether a task or the copy of the data is running.
    IsTaskRunning,
    Facts(Query),
    /// Measures the disk space for a copy in this data directory.
    Room(PathBuf),
    ProbePorts(PortProbe),
    /// Asks a fence device for the status of this node.
    CheckFence(FenceDevice, String),
    CheckConnectivity(IpAddr),
    MachineId(Account),
    /// Whether this node could fence the machines with these IDs.
    CheckCloudFencing(Account, Vec<String>),
    CheckCloudAddress(Account, IpAddr),
    CheckAlerts(AlertConfig),
    ServerFiles(Box<Installed>),
    HasCompleteData,
    /// Whether the passwords of baton's accounts can be changed.
    CheckAccounts(Parameters),
    PendingPassword(PathBuf),
    AddedFirewallRules,
    Apply(Vec<Change>, Phase),
    Commit,
    RollBack,
    /// Resumes the earlier replication, and returns what could not be restored.
    FinishRollBack,
    /// What a failed rollback has left to do.
    Journal,
}

pub(super) fn try_lock(name: &str) -> Result<Option<Lock>> {
    files::private_directory(Path::new(RUN_DIRECTORY))?;
    Lock::try_take(&Path::new(RUN_DIRECTORY).join(name))
}

/// Runs the rebuild of a setup command. If that command is interrupted, the next one waits for the rebuild before it plans.
pub(crate) fn run_copy<T>(rebuild: impl FnOnce() -> Result<T>) -> Result<T> {
    let _lock = await_lock(COPY_LOCK)?;
    rebuild()
}

pub(crate) fn serve_task() -> Result<()> {
    // Services that a task starts must not inherit the signals that the command has blocked.
    SigSet::all()
        .thread_unblock()
        .map_err(|errno| Error::os("unblocking signals", errno))?;
    let json = std::io::read_to_string(std::io::stdin()).map_err(|error| Error::os("reading the task", error))?;
    let task = serde_json::from_str(&json).map_err(|error| Error::os("reading the task", error))?;
    output::say(&run(task)?);
    Ok(())
}

fn run(task: Task) -> Result<String> {
    let cloud_deadline = || Deadline::after(CLOUD_TIMEOUT);
    match task {
        Task::NodeName => answer(Ok(names::own_name())),
        Task::IsCommandRunning => answer(is_locked(COMMAND_LOCK)),
        Task::IsTaskRunning => answer(is_task_running()),
        Task::Facts(query) => answer(node::gather(&query)),
        Task::ProbePorts(probe) => answer(Ok(probe.run())),
        Task::Room(datadir) => answer(Ok(provision::room(&datadir))),
        Task::CheckFence(device, node) => answer(device.check_status(&node)),
        Task::CheckConnectivity(ip) => answer(connectivity::check(ip)),
        Task::MachineId(account) => answer(account.own_id(cloud_deadline())),
        Task::CheckCloudFencing(account, ids) => answer(
            ids.iter()
                .try_for_each(|id| account.check_fencing(id, cloud_deadline())),
        ),
        Task::CheckCloudAddress(account, ip) => answer(account.check_address(ip, cloud_deadline())),
        Task::CheckAlerts(config) => answer(config.check()),
        Task::ServerFiles(server) => answer(server_files::collect(&server)),
        Task::HasCompleteData => answer(node::has_complete_data()),
        Task::CheckAccounts(parameters) => {
            answer(passwords::run(&parameters, &names::own_name(), &PasswordStep::Check))
        }
        Task::PendingPassword(path) => answer(
            path.exists()
                .then(|| files::read_secret("password file", &path))
                .transpose(),
        ),
        Task::AddedFirewallRules => answer(Opening::all_added()),
        Task::Apply(changes, phase) => answer(exclusively(|| journal::apply(&changes, phase))),
        Task::Commit => answer(exclusively(journal::commit)),
        Task::RollBack => answer(exclusively(journal::roll_back)),
        Task::FinishRollBack => answer(restored::finish()),
        Task::Journal => answer(journal::read()),
    }
}

fn is_task_running() -> Result<bool> {
    Ok(is_locked(TASK_LOCK)? || is_locked(COPY_LOCK)?)
}

fn is_locked(name: &str) -> Result<bool> {
    Ok(try_lock(name)?.is_none())
}

fn await_lock(name: &str) -> Result<Lock> {
    let deadline = Deadline::after(Duration::from_secs(10));
    deadline.poll("another setup task to finish", Duration::from_millis(50), || {
        try_lock(name)
    })
}

fn exclusively<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    let _lock = await_lock(TASK_LOCK)?;
    work()
}

/// Serializes an error as well as a success, so that the caller can distinguish a failed task from a lost connection.
fn answer(result: Result<impl Serialize>) -> Result<String> {
    output::to_json(&result.map_err(|error| error.to_string()))
}
