//! The files of a copy, inside the data directory: a file system of its own may be mounted there, and a move within it is quick.
//!
//! This part runs in a process under the server's account. Whoever controls that account could put links into this directory, and
//! root would follow them.

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::contents::{self, OWN, clear, collides, move_all, names, remove};
use super::{FILES, keys};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::sys::clock;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// The data that were there before those that came last.
const OLD: &str = "old";
/// Prefixes of directories that baton never deletes. A Unix time follows.
const BEFORE_SETUP: &str = "before-setup-";
const BEFORE_REBUILD: &str = "before-rebuild-";
const INTERRUPTED: &str = "interrupted-";
/// While one of these is there, the data directory is not whole: the old data leave it, or the new ones arrive.
const LEAVING: &str = "leaving";
const ARRIVING: &str = "arriving";
/// Deleting a large file takes long on some file systems.
const LIMIT: Duration = Duration::from_secs(3600);

/// The steps, as the process is told them that carries them out. Each may be repeated. Makes room for the new data:
pub(super) const BEGIN: &str = "begin";
/// Deletes the current data, but nothing that an earlier rebuild kept.
pub(super) const DISCARD: &str = "discard";
/// Puts the old data aside and the new ones in their place.
pub(super) const EXCHANGE: &str = "exchange";
/// Puts the old data back in their place, after that.
pub(super) const RESTORE: &str = "restore";
/// Puts binary logs aside that are outside of the data directory; what their names begin with follows.
pub(super) const LOGS: &str = "logs";
/// Puts these back.
pub(super) const LOGS_BACK: &str = "logs-back";
/// Says that the new data are whole.
pub(crate) const END: &str = "end";
/// Deletes the binary logs that [`LOGS`] has just put aside.
pub(super) const DISCARD_LOGS: &str = "discard-logs";
/// Renames the old data to a `before-setup-` directory, which does not block an automatic rebuild.
pub(super) const ARCHIVE: &str = "archive";
/// Says that new data have to come before a server may start.
pub(crate) const AWAIT: &str = "await";

/// Where the new data arrive.
pub(in crate::mysql) fn new_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join("new")
}

/// Where the data are kept that were there before.
pub(super) fn old_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join(OLD)
}

/// Where a MySQL server works that fetches them.
pub(super) fn helper_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join("helper")
}

/// Carries out a step under the server's account.
///
/// # Errors
/// With what the process said.
pub(crate) fn run(config: &Config, step: &str) -> Result<()> {
    run_at(config, step, &config.datadir)
}

/// The same, elsewhere than in the data directory.
pub(super) fn run_at(config: &Config, step: &str, place: &Path) -> Result<()> {
    let place = place.display().to_string();
    let keys = match step {
        DISCARD | EXCHANGE | RESTORE => keys::find(config)?,
        _ => Vec::new(),
    };
    Command::new("/proc/self/exe")
        .args(["mysql", FILES, step, &place])
        .args(keys.iter().map(|key| key.display().to_string()))
        .under(&daemon::account(config)?)
        .output(Deadline::after(LIMIT))
        .map(drop)
}

pub(super) fn main(step: &str, datadir: &Path, keys: &[PathBuf]) -> Result<()> {
    let own = datadir.join(OWN);
    let done = match step {
        BEGIN => begin(datadir),
        DISCARD => discard(datadir, &own, keys),
        EXCHANGE => exchange(datadir, &own, keys),
        RESTORE => restore(datadir, &own, keys),
        LOGS => put_logs_aside(datadir),
        LOGS_BACK => put_logs_back(datadir),
        END => end(&own),
        DISCARD_LOGS => remove(&old_data(datadir.parent().unwrap_or(datadir))),
        ARCHIVE => archive(&old_data(datadir), BEFORE_SETUP),
        AWAIT if check_whole(datadir).is_ok() => keep_old(&own)
            .and_then(|()| begin(datadir))
            .and_then(|()| std::fs::write(own.join(LEAVING), "")),
        AWAIT => Ok(()),
        _ => return Err(Error::State("unknown step in the copy protocol".to_owned())),
    };
    done.map_err(|error| Error::file("cannot move the data files", datadir, error))
}

fn unused_name(own: &Path, prefix: &str) -> PathBuf {
    let mut time = clock::unix_millis() / 1000;
    while own.join(format!("{prefix}{time}")).exists() {
        time += 1;
    }
    own.join(format!("{prefix}{time}"))
}

/// Gives a directory, if it exists, a name that no later step touches.
fn archive(directory: &Path, prefix: &str) -> std::io::Result<()> {
    match directory.parent() {
        Some(own) if directory.exists() => std::fs::rename(directory, unused_name(own, prefix)),
        _ => Ok(()),
    }
}

/// Preserves what an earlier rebuild has put aside.
fn keep_old(own: &Path) -> std::io::Result<()> {
    archive(&own.join(OLD), BEFORE_REBUILD)
}

fn begin(datadir: &Path) -> std::io::Result<()> {
    remove(&helper_data(datadir))?;
    remove(&new_data(datadir))?;
    std::fs::create_dir_all(datadir.join(OWN))
}

/// The marker comes first: a server would start on half of the data.
fn discard(datadir: &Path, own: &Path, keys: &[PathBuf]) -> std::io::Result<()> {
    keep_old(own)?;
    std::fs::write(own.join(ARRIVING), "")?;
    clear(datadir, keys)
}

fn exchange(datadir: &Path, own: &Path, keys: &[PathBuf]) -> std::io::Result<()> {
    let (new, old) = (new_data(datadir), old_data(datadir));
    let (leaving, arriving) = (own.join(LEAVING), own.join(ARRIVING));
    remove(&helper_data(datadir))?;
    if arriving.exists() {
        // Probably part of an interrupted copy, but an administrator may have restored data here since.
        move_all(datadir, &unused_name(own, INTERRUPTED), keys)?;
    } else {
        if !leaving.exists() || collides(datadir, &old, keys)? {
            keep_old(own)?;
            std::fs::write(&leaving, "")?;
        }
        move_all(datadir, &old, keys)?;
        std::fs::rename(&leaving, &arriving)?;
    }
    move_all(&new, datadir, keys)?;
    remove(&new)
}

fn restore(datadir: &Path, own: &Path, keys: &[PathBuf]) -> std::io::Result<()> {
    let old = old_data(datadir);
    clear(datadir, keys)?;
    std::fs::rename(own.join(ARRIVING), own.join(LEAVING))?;
    if old.exists() {
        move_all(&old, datadir, keys)?;
        // Fails, as it should, if anything is left in it.
        let _ = std::fs::remove_dir(old);
    }
    end(own)
}

/// A server that found them would count the transactions in them as its own.
fn put_logs_aside(base: &Path) -> std::io::Result<()> {
    let directory = base.parent().unwrap_or(base);
    let old = old_data(directory);
    // New logs begin with the same names.
    keep_old(&directory.join(OWN))?;
    std::fs::create_dir_all(&old)?;
    let mut logs = logs(base)?.into_iter();
    logs.try_for_each(|name| std::fs::rename(directory.join(&name), old.join(name)))
}

/// In place of those that have been written since.
fn put_logs_back(base: &Path) -> std::io::Result<()> {
    let directory = base.parent().unwrap_or(base);
    let mut newer = logs(base)?.into_iter();
    newer.try_for_each(|name| remove(&directory.join(name)))?;
    move_all(&old_data(directory), directory, &[])?;
    remove(&old_data(directory))
}

/// The files whose names begin so.
fn logs(base: &Path) -> std::io::Result<Vec<OsString>> {
    let mut names = names(base.parent().unwrap_or(base))?;
    let base = base.file_name().unwrap_or_default().as_encoded_bytes();
    names.retain(|name| {
        let rest = name.as_encoded_bytes().strip_prefix(base);
        rest.is_some_and(|rest| rest.starts_with(b"."))
    });
    Ok(names)
}

fn end(own: &Path) -> std::io::Result<()> {
    [LEAVING, ARRIVING]
        .map(|marker| own.join(marker))
        .iter()
        .filter(|marker| marker.exists())
        .try_for_each(std::fs::remove_file)
}

/// The directories with data that rebuilds have kept here.
pub(super) fn kept_by_rebuilds(directory: &Path) -> Vec<PathBuf> {
    kept(directory, &[OLD, BEFORE_REBUILD, INTERRUPTED])
}

pub(super) fn kept_by_setup(datadir: &Path) -> Vec<PathBuf> {
    kept(datadir, &[BEFORE_SETUP])
}

fn kept(directory: &Path, prefixes: &[&str]) -> Vec<PathBuf> {
    let own = directory.join(OWN);
    let mut names = names(&own).unwrap_or_default();
    names.retain(|name| prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)));
    names.sort();
    names.iter().map(|name| own.join(name)).collect()
}

/// Whether an exchange was interrupted when the new data came: the old ones are aside.
pub(super) fn is_arriving(datadir: &Path) -> bool {
    datadir.join(OWN).join(ARRIVING).symlink_metadata().is_ok()
}

/// Something in the data directory that the server's account cannot move.
pub(super) fn immovable(config: &Config) -> Result<Option<PathBuf>> {
    let (datadir, account) = (&config.datadir, daemon::account(config)?);
    let keys = keys::find(config)?;
    let look = || {
        let home = datadir.metadata()?;
        for entry in contents::list(datadir, &keys)? {
            for part in entry.ancestors().filter(|part| part.file_name().is_some()) {
                let path = datadir.join(part);
                let meta = path.symlink_metadata()?;
                if meta.dev() != home.dev() || meta.is_dir() && meta.uid() != account.uid {
                    return Ok(Some(path));
                }
            }
        }
        Ok(None)
    };
    look().map_err(|error| Error::file("cannot inspect", datadir, error))
}

/// # Errors
/// When data have yet to come, or were interrupted while they were exchanged.
pub(crate) fn check_whole(datadir: &Path) -> Result<()> {
    let own = datadir.join(OWN);
    let is_there = |name: &&str| own.join(name).symlink_metadata().is_ok();
    match [LEAVING, ARRIVING].iter().any(is_there) {
        true => Err(Error::NeedsRebuild(
            "the data directory of this node is incomplete: run `baton rebuild` to copy the data again".to_owned(),
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
#[path = "files_tests.rs"]
mod tests;
