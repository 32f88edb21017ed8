//! The watcher of a data directory's server (`agent/watcher.rs`) is the process that holds a lock. So there is at most one.

use std::fs::File;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;

use super::owner;
use crate::error::Result;
use crate::ocf::log;
use crate::sys::files::{self, RUN_DIRECTORY};
use crate::sys::process::{self, Process};

fn lock_file(datadir: &Path) -> PathBuf {
    owner::file(datadir, "watcher")
}

pub(crate) fn watcher(datadir: &Path) -> Result<Option<Process>> {
    process::lock_holder(&lock_file(datadir))
}

/// Makes this process the watcher while the file is open; none if there is another one.
pub(crate) fn claim(datadir: &Path) -> Result<Option<File>> {
    files::private_directory(Path::new(RUN_DIRECTORY))?;
    process::try_hold_lock(&lock_file(datadir))
}

/// Ends the watcher without a report. Never fails, because the server must be stopped in any case.
pub(crate) fn dismiss(datadir: &Path) {
    let dismissed = match watcher(datadir) {
        Ok(Some(watcher)) => watcher.signal(Signal::SIGKILL),
        other => other.map(drop),
    };
    if let Err(error) = dismissed {
        log::debug(&format!("cannot stop the crash watcher: {error}"));
    }
}
