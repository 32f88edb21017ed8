//! Which resource a data directory belongs to. Two resources on one directory would stop and promote each other's server, so
//! the first one that starts owns it until its stop has ended the server.

use std::path::{Path, PathBuf};

use super::daemon;
use crate::error::{Error, Result};
use crate::mysql::state::Liveness;
use crate::sys::files::{self, Lock, RUN_DIRECTORY};

pub(super) fn file(datadir: &Path, suffix: &str) -> PathBuf {
    let datadir = datadir.canonicalize().unwrap_or_else(|_| datadir.to_owned());
    let name = datadir.display().to_string().replace('/', "!");
    Path::new(RUN_DIRECTORY).join(format!("datadir{name}.{suffix}"))
}

/// Another resource whose server runs on this directory.
pub(crate) fn other_owner(datadir: &Path, instance: &str) -> Result<Option<String>> {
    let owner = files::read(&file(datadir, "owner"))?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    match owner.filter(|owner| owner != instance) {
        Some(owner) if daemon::find(datadir)? != Liveness::Absent => Ok(Some(owner)),
        Some(_) | None => Ok(None),
    }
}

/// Takes the directory for this resource; the lock keeps two starts apart.
///
/// # Errors
/// When another action works on the directory. Not the code of a wrong parameter: that would stop the resource on all nodes.
pub(crate) fn take(datadir: &Path, instance: &str) -> Result<Lock> {
    files::private_directory(Path::new(RUN_DIRECTORY))?;
    let lock = Lock::try_take(&file(datadir, "lock"))?;
    let lock = lock.ok_or_else(|| {
        let datadir = datadir.display();
        Error::State(format!(
            "another action is in progress on {datadir}: wait for it to finish"
        ))
    })?;
    files::replace(&file(datadir, "owner"), instance.as_bytes())?;
    Ok(lock)
}

/// Gives the directory up, after the server has ended.
pub(crate) fn release(datadir: &Path) -> Result<()> {
    files::remove(&file(datadir, "owner"))
}
