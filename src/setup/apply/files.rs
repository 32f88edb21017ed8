//! Writes the files and directories of a plan on this node.

use std::fs::{OpenOptions, Permissions};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown, symlink};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::error::{Error, Result};
use crate::platform::{apparmor, selinux};
use crate::setup::facts::server_files::{Directory, File, Owner};
use crate::sys::files;

/// The owner and the mode are set through the open file, because the directory may belong to the server's user.
pub(super) fn write(file: &File) -> Result<()> {
    files::create_parent(&file.path)?;
    files::replace(&file.path, &file.content)?;
    set_access(&file.path, file.owner, file.mode)
}

fn set_access(path: &Path, owner: Owner, mode: u32) -> Result<()> {
    let (user, group) = owner.ids()?;
    let flags = (OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK).bits();
    let set = |opened: std::fs::File| {
        fchown(&opened, Some(user), Some(group))?;
        opened.set_permissions(Permissions::from_mode(mode))
    };
    let opened = OpenOptions::new().read(true).custom_flags(flags).open(path);
    opened
        .and_then(set)
        .map_err(|error| Error::file("cannot set the owner and mode of", path, error))?;
    selinux::label(path)
}

/// Where a replaced file is kept: it may be the key to this node's previous data.
pub(super) fn backup_of(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".before-baton");
    // AppArmor would load it as a second profile, unless it has one of a few known endings.
    if path.starts_with(apparmor::DIRECTORY) {
        name.push(".orig");
    }
    name.into()
}

/// Whether [`copy`] would create a backup.
pub(super) fn needs_backup(file: &File) -> bool {
    let differs = std::fs::read(&file.path).is_ok_and(|content| content != file.content);
    differs && backup_of(&file.path).symlink_metadata().is_err()
}

/// Writes another node's file, and keeps the first different one that it replaces.
pub(super) fn copy(file: &File) -> Result<()> {
    if needs_backup(file) {
        let kept = std::fs::hard_link(&file.path, backup_of(&file.path));
        kept.map_err(|error| Error::file("cannot keep a backup of", &file.path, error))?;
    }
    write(file)
}

/// An existing directory is left alone, unless it is an empty one of root's that the server needs, such as a new mount point.
pub(super) fn create_directory(Directory { path, mode, owner }: &Directory) -> Result<()> {
    let is_empty = || {
        let mut entries = std::fs::read_dir(path).into_iter().flatten().flatten();
        entries.all(|entry| entry.file_name() == "lost+found")
    };
    match path.symlink_metadata() {
        Ok(found) if *owner == Owner::Server && found.is_dir() && found.uid() == 0 && is_empty() => {}
        Ok(_) => return Ok(()),
        Err(_) => std::fs::create_dir(path).map_err(|error| Error::file("cannot create directory", path, error))?,
    }
    set_access(path, *owner, *mode)
}

pub(super) fn link(path: &Path, target: &Path) -> Result<()> {
    files::create_parent(path)?;
    files::remove(path)?;
    symlink(target, path).map_err(|error| Error::file("cannot create the link", path, error))
}
