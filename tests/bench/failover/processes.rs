//! The processes of a node, seen from the host, so that measuring them starts no program there.

use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, poll};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use lab::{Lab, Node, Result};

pub(crate) struct Process(i32);

impl Process {
    /// The node's process with one of these names.
    pub(crate) fn find(lab: &Lab, node: Node, names: &[&str]) -> Result<Process> {
        let namespace = |pid: &str| std::fs::read_link(format!("/proc/{pid}/ns/pid")).ok();
        let wanted = namespace(&lab.init(node)?);
        for entry in std::fs::read_dir("/proc").map_err(|error| error.to_string())?.flatten() {
            let pid = entry.file_name().to_string_lossy().into_owned();
            let name = std::fs::read_to_string(entry.path().join("comm")).unwrap_or_default();
            if names.contains(&name.trim_end())
                && namespace(&pid) == wanted
                && let Ok(pid) = pid.parse()
            {
                return Ok(Process(pid));
            }
        }
        Err(format!("{node} has no process {}", names.join(" or ")))
    }

    /// Waits until the process has exited; returns when that was.
    pub(crate) fn await_exit(&self) -> Result<Instant> {
        let pid = Pid::from_raw(self.0).ok_or("no process ID")?;
        let pidfd = pidfd_open(pid, PidfdFlags::empty()).map_err(|error| error.to_string())?;
        match poll(&mut [PollFd::new(pidfd.as_fd(), PollFlags::POLLIN)], 30_000_u16) {
            Ok(1) => Ok(Instant::now()),
            other => Err(format!("process {} did not exit: {other:?}", self.0)),
        }
    }

    pub(crate) fn cpu_time(&self) -> Result<Duration> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.0)).map_err(|error| error.to_string())?;
        let mut nanos = 0;
        for thread in threads.flatten() {
            nanos += self.number_after(&format!("task/{}/schedstat", thread.file_name().display()), "")?;
        }
        Ok(Duration::from_nanos(nanos))
    }

    pub(crate) fn peak_resident_bytes(&self) -> Result<u64> {
        Ok(self.number_after("status", "VmHWM:")? * 1024)
    }

    fn number_after(&self, file: &str, label: &str) -> Result<u64> {
        let path = PathBuf::from(format!("/proc/{}/{file}", self.0));
        let text = std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let word = text
            .split_once(label)
            .and_then(|(_, rest)| rest.split_whitespace().next());
        let number = word.and_then(|word| word.parse().ok());
        number.ok_or_else(|| format!("{} has no number after '{label}'", path.display()))
    }
}
