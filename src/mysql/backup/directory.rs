//! The directories of backups and of temporary servers: who may enter them, and whether they have room.

use std::fs::{DirBuilder, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::COPY_TIMEOUT;
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::platform::apparmor;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{files, random};

/// The mode of a directory that the server's user can traverse to write a backup, but cannot list.
pub(super) const PASSAGE: u32 = 0o711;
pub(super) const LOCAL_WORKSPACE: &str = "/var/lib/baton-work";

/// Empty if the directory does not exist.
pub(super) fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let failed = |error| Error::file("cannot list", directory, error);
    match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries
            .map_err(failed)?
            .map(|entry| Ok(entry.map_err(failed)?.path()))
            .collect(),
    }
}

/// Follows no symbolic link.
pub(super) fn remove_tree(path: &Path) -> Result<()> {
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::file("cannot remove", path, error)),
        _ => Ok(()),
    }
}

pub(super) fn set_mode(path: &Path, mode: u32) -> Result<()> {
    std::fs::set_permissions(path, Permissions::from_mode(mode))
        .map_err(|error| Error::file("cannot protect", path, error))
}

/// The path itself, or the first directory above it that exists.
pub(crate) fn nearest_existing(path: &Path) -> &Path {
    path.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(path)
}

/// Creates a directory and its parents, unless another user could replace one of them with a link.
pub(crate) fn create_passage(path: &Path) -> Result<()> {
    const STICKY: u32 = 0o1000;
    const GROUP_OR_OTHER_WRITE: u32 = 0o022;
    for directory in path.ancestors().collect::<Vec<_>>().into_iter().rev() {
        if !directory.exists() {
            let created = DirBuilder::new().recursive(true).mode(PASSAGE).create(directory);
            created.map_err(|error| Error::file("cannot create directory", directory, error))?;
            set_mode(directory, PASSAGE)?;
        }
        let failed = |error| Error::file("cannot read", directory, error);
        let link = directory.symlink_metadata().map_err(failed)?;
        let target = directory.metadata().map_err(failed)?;
        let is_writable_by_others = target.mode() & GROUP_OR_OTHER_WRITE != 0 && target.mode() & STICKY == 0;
        let is_root = |uid: u32| uid == 0 || owner_of_new_files(directory) == Some(uid);
        if !is_root(link.uid()) || !is_root(target.uid()) || is_writable_by_others {
            let shown = directory.display();
            return Err(Error::State(format!(
                "users other than root can change {shown}: choose another directory, or run chown root {shown} && chmod go-w {shown}"
            )));
        }
    }
    Ok(())
}

/// Fails unless this many bytes fit, and leave a reserve: the database may be on the same file system.
pub(super) fn require_room(directory: &Path, bytes: u64) -> Result<()> {
    const LARGEST_RESERVE: u64 = 2 << 30;
    let reserve = (files::size_of_disk(directory)? / 20).min(LARGEST_RESERVE);
    let free = files::free_space(directory)?;
    if free >= bytes + reserve {
        return Ok(());
    }
    Err(Error::State(format!(
        "the file system of {} is too full: {} MB must be free, of which {} MB are a reserve",
        directory.display(),
        (bytes + reserve).div_ceil(1_000_000),
        reserve.div_ceil(1_000_000)
    )))
}

/// None if root cannot write here. NFS with `root_squash` gives root's files to another user.
fn owner_of_new_files(directory: &Path) -> Option<u32> {
    let path = directory.join(format!(".probe-{}", random::hex::<8>().ok()?));
    let metadata = files::create_private(&path).ok()?.metadata();
    files::remove(&path).ok()?;
    Some(metadata.ok()?.uid())
}

/// The directory for the data of temporary servers: `preferred`, if root can chown files to the server's user there.
pub(crate) fn workspace(preferred: &Path) -> PathBuf {
    if owner_of_new_files(preferred) == Some(0) {
        preferred.to_owned()
    } else {
        LOCAL_WORKSPACE.into()
    }
}

pub(crate) fn exists_in_workspace(preferred: &Path, name: &str) -> bool {
    preferred.join(name).exists() || Path::new(LOCAL_WORKSPACE).join(name).exists()
}

/// The directory for the socket of the server that works in `directory`.
pub(super) fn runtime_of(directory: &Path) -> PathBuf {
    let hash = hex::encode(Sha256::digest(directory.as_os_str().as_encoded_bytes()));
    format!("/run/baton-scratch-{hash:.8}").into()
}

/// Whether the server's user can enter the directory.
pub(super) fn is_reachable(config: &Config, directory: &Path) -> Result<bool> {
    let test = Command::new("test").args(["-x", &directory.display().to_string()]);
    Ok(test
        .under(&daemon::account(config)?)
        .run(Deadline::after(COPY_TIMEOUT))?
        .status
        .success())
}

/// Lets a temporary server work below `directory`. Returns its new runtime directory.
pub(super) fn admit_server(config: &Config, directory: &Path) -> Result<PathBuf> {
    let shown = directory.display();
    if !is_reachable(config, directory)? {
        return Err(Error::State(format!(
            "user {} cannot reach {shown}: choose another directory, or run chmod o+x on each directory above it",
            config.user
        )));
    }
    let runtime = runtime_of(directory);
    remove_tree(&runtime)?;
    create_for(config, &runtime)?;
    apparmor::allow(&[directory, &runtime])?;
    Ok(runtime)
}

/// Creates a private directory of the server's user, in one that belongs to root.
pub(super) fn create_for(config: &Config, directory: &Path) -> Result<()> {
    let account = daemon::account(config)?;
    files::private_directory(directory)?;
    lchown(directory, Some(account.uid), Some(account.gid))
        .map_err(|error| Error::file("cannot give away", directory, error))
}

/// Gives a complete directory its name, once all of it is on disk.
pub(super) fn publish(partial: &Path, name: &str) -> Result<()> {
    files::sync_tree(partial).map_err(|error| Error::file("cannot sync", partial, error))?;
    let complete = partial.with_file_name(name);
    std::fs::rename(partial, &complete)
        .and_then(|()| files::sync_directory(complete.parent().unwrap_or(&complete)))
        .map_err(|error| Error::file("cannot create", &complete, error))
}
