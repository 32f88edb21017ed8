//! The file beside its socket in which MySQL keeps its process ID. A crash leaves it behind.

use std::path::PathBuf;

use super::daemon;
use crate::error::Result;
use crate::mysql::config::Config;
use crate::ocf::log;
use crate::sys::files;
use crate::sys::process::Process;

/// Removes the file unless it names a running server. MySQL refuses to start if it is empty, as after a power cut, or names
/// any process of its account, even a zombie.
pub(super) fn remove_if_stale(config: &Config) -> Result<()> {
    let path = PathBuf::from(format!("{}.lock", config.socket.display()));
    let Ok(text) = files::tail(&path, 64) else {
        return Ok(());
    };
    if let Some(owner) = text.trim().parse().ok().and_then(Process::find)
        && (owner.runs(&daemon::SERVER_NAMES) || owner.program() == daemon::binary(config)?.canonicalize().ok())
    {
        return Ok(());
    }
    log::info(&format!("removing the stale socket lock file {}", path.display()));
    files::remove(&path)
}
