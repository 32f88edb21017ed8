//! Manages the files of a copy inside the data directory, which may be a separate file system: moves within it are quick.
//!
//! This part runs in a process under the server's account. Whoever controls that account could put links into this directory, and
//! root would follow them.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::contents::{self, OWN, clear, collides, matching, move_all, names, remove};
use super::layout::Location;
use super::{FILES, keys};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::sys::clock;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// The data that the last rebuild replaced.
const OLD: &str = "old";
/// The same for an automatic rebuild, until the next one.
const AUTOMATIC: &str = "automatic";
/// Prefixes of directories that baton never deletes. A Unix time follows.
const BEFORE_SETUP: &str = "before-setup-";
const BEFORE_REBUILD: &str = "before-rebuild-";
const INTERRUPTED: &str = "interrupted-";
/// Markers of an incomplete data directory: the old files are being moved out, or the new ones in.
const LEAVING: &str = "leaving";
const ARRIVING: &str = "arriving";
/// Deleting a large file takes long on some file systems.
const LIMIT: Duration = Duration::from_hours(1);

/// The names of the steps, as arguments of the child process. Each is idempotent. This one makes room for the copy.
pub(super) const BEGIN: &str = "begin";
/// Deletes the current data, but nothing that an earlier rebuild kept.
pub(super) const DISCARD: &str = "discard";
/// Puts the old data aside and the new ones in their place.
pub(super) const EXCHANGE: &str = "exchange";
/// Undoes [`EXCHANGE`]: puts the old data back in place.
pub(super) const RESTORE: &str = "restore";
/// Puts the server's files in a [`Location`] aside.
pub(super) const LOGS: &str = "logs";
/// Puts back the files that [`LOGS`] has put aside.
pub(super) const LOGS_BACK: &str = "logs-back";
/// Moves the files that belong in a [`Location`] there from the data directory.
const PLACE: &str = "place";
/// See [`remove_tablespace_links`].
const UNLINK: &str = "unlink-tablespaces";
/// Marks the new data as complete.
pub(crate) const END: &str = "end";
/// Deletes the files that [`LOGS`] has just put aside.
pub(super) const DISCARD_LOGS: &str = "discard-logs";
/// Renames the old data to a `before-setup-` directory, which does not block an automatic rebuild.
pub(super) const ARCHIVE: &str = "archive";
/// Deletes what the last automatic rebuild kept.
pub(super) const DISCARD_AUTOMATIC: &str = "discard-automatic";
/// Keeps the old data as that of the last automatic rebuild, replacing the previous one.
pub(super) const KEEP_AUTOMATIC: &str = "keep-automatic";
/// Blocks the server's start until a copy has arrived.
pub(crate) const AWAIT: &str = "await";

/// Where the new data arrive.
pub(in crate::mysql) fn new_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join("new")
}

/// Where the replaced data is kept.
pub(super) fn old_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join(OLD)
}

pub(super) fn automatic_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join(AUTOMATIC)
}

/// The data directory of the temporary MySQL server that runs the clone.
pub(super) fn helper_data(datadir: &Path) -> PathBuf {
    datadir.join(OWN).join("helper")
}

/// Carries out a step under the server's account.
///
/// # Errors
/// With the child process's error message.
pub(crate) fn run(config: &Config, step: &str) -> Result<()> {
    let mut arguments = vec![config.datadir.display().to_string()];
    if [DISCARD, EXCHANGE, RESTORE].contains(&step) {
        arguments.extend(keys::find(config)?.iter().map(|key| key.display().to_string()));
    }
    run_with(config, step, arguments)
}

/// Like [`run`], for a location other than the data directory.
pub(super) fn run_at(config: &Config, step: &str, location: &Location) -> Result<()> {
    let directory = location.directory.display().to_string();
    run_with(config, step, [&[directory], &location.patterns[..]].concat())
}

/// Moves the new files that belong in `location` there.
pub(super) fn place(config: &Config, location: &Location) -> Result<()> {
    let directories = [&config.datadir, &location.directory].map(|path| path.display().to_string());
    run_with(config, PLACE, [&directories, &location.patterns[..]].concat())
}

/// Keeps a server on this copy from opening the live server's files.
pub(super) fn unlink_tablespaces(config: &Config, copy: &Path) -> Result<()> {
    run_with(config, UNLINK, vec![copy.display().to_string()])
}

pub(super) fn run_with(config: &Config, step: &str, arguments: Vec<String>) -> Result<()> {
    Command::new("/proc/self/exe")
        .args(["mysql", FILES, step])
        .args(arguments)
        .under(&daemon::account(config)?)
        .output(Deadline::after(LIMIT))
        .map(drop)
}

/// `arguments`: the keys in the data directory, or the patterns of a [`Location`].
pub(super) fn main(step: &str, datadir: &Path, arguments: &[String]) -> Result<()> {
    if let (PLACE, [target, patterns @ ..]) = (step, arguments) {
        return move_to(datadir, target, patterns);
    }
    let keys: &Vec<PathBuf> = &arguments.iter().map(PathBuf::from).collect();
    let own = datadir.join(OWN);
    let done = match step {
        BEGIN => begin(datadir),
        DISCARD => discard(datadir, &own, keys),
        EXCHANGE => exchange(datadir, &own, keys),
        RESTORE => restore(datadir, &own, keys),
        LOGS => put_logs_aside(datadir, arguments),
        LOGS_BACK => put_logs_back(datadir, arguments),
        UNLINK => remove_tablespace_links(datadir),
        END => end(&own),
        DISCARD_LOGS => remove(&old_data(datadir)),
        ARCHIVE => archive(&old_data(datadir), BEFORE_SETUP),
        DISCARD_AUTOMATIC => remove(&automatic_data(datadir)),
        KEEP_AUTOMATIC => keep_automatic(datadir),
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

fn keep_automatic(directory: &Path) -> std::io::Result<()> {
    if !old_data(directory).exists() {
        return Ok(());
    }
    remove(&automatic_data(directory))?;
    std::fs::rename(old_data(directory), automatic_data(directory))
}

fn begin(datadir: &Path) -> std::io::Result<()> {
    remove(&helper_data(datadir))?;
    remove(&new_data(datadir))?;
    std::fs::create_dir_all(datadir.join(OWN))
}

/// Deletes the current data. Writes the marker first, or a server could start on half of the data.
fn discard(datadir: &Path, own: &Path, keys: &[PathBuf]) -> std::io::Result<()> {
    keep_old(own)?;
    std::fs::write(own.join(ARRIVING), "")?;
    clear(datadir, keys)
}

fn exchange(datadir: &Path, own: &Path, keys: &[PathBuf]) -> std::io::Result<()> {
    let new = new_data(datadir);
    let old = old_data(datadir);
    let leaving = own.join(LEAVING);
    let arriving = own.join(ARRIVING);
    remove(&helper_data(datadir))?;
    remove_tablespace_links(&new)?;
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

/// `mariadb-backup` puts a table with a `DATA DIRECTORY` beside its `.isl` file, which still names the donor's path. A file at that
/// path on this node belongs to the old data.
fn remove_tablespace_links(new: &Path) -> std::io::Result<()> {
    for schema in names(new)?
        .iter()
        .map(|name| new.join(name))
        .filter(|path| path.is_dir())
    {
        for name in matching(&schema, &["*.isl".to_owned()])? {
            let link = schema.join(name);
            if link.with_extension("ibd").exists() {
                remove(&link)?;
            }
        }
    }
    Ok(())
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

/// A server would take old binary logs for its own transactions, and old redo or undo logs would corrupt the new data.
fn put_logs_aside(directory: &Path, patterns: &[String]) -> std::io::Result<()> {
    let old = old_data(directory);
    // New logs have the same names.
    keep_old(&directory.join(OWN))?;
    for name in matching(directory, patterns)? {
        std::fs::create_dir_all(&old)?;
        std::fs::rename(directory.join(&name), old.join(name))?;
    }
    Ok(())
}

/// Restores the logs that were put aside, replacing those that have been written since.
fn put_logs_back(directory: &Path, patterns: &[String]) -> std::io::Result<()> {
    let old = old_data(directory);
    for name in matching(directory, patterns)? {
        remove(&directory.join(name))?;
    }
    if old.exists() {
        move_all(&old, directory, &[])?;
    }
    remove(&old)
}

/// The target is usually on another file system.
fn move_to(datadir: &Path, target: &str, patterns: &[String]) -> Result<()> {
    std::fs::create_dir_all(target).map_err(|error| Error::file("cannot create directory", target, error))?;
    let names = matching(datadir, patterns).map_err(|error| Error::file("cannot list", datadir, error))?;
    if names.is_empty() {
        return Ok(());
    }
    let paths = names.iter().map(|name| datadir.join(name).display().to_string());
    Command::new("mv")
        .args(["-t", target, "--"])
        .args(paths)
        .output(Deadline::after(LIMIT))?;
    crate::sys::files::sync_file_system(Path::new(target))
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

/// Whether an exchange was interrupted while the new data was being moved in, after the old data was put aside.
pub(super) fn is_arriving(datadir: &Path) -> bool {
    datadir.join(OWN).join(ARRIVING).symlink_metadata().is_ok()
}

/// Something in the data directory that the server's account cannot move.
pub(super) fn immovable(config: &Config) -> Result<Option<PathBuf>> {
    let datadir = &config.datadir;
    let account = daemon::account(config)?;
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
/// If a copy has yet to arrive, or the exchange of the data was interrupted.
pub(crate) fn check_whole(datadir: &Path) -> Result<()> {
    let own = datadir.join(OWN);
    let marker_exists = |name: &&str| own.join(name).symlink_metadata().is_ok();
    if [LEAVING, ARRIVING].iter().any(marker_exists) {
        return Err(Error::NeedsRebuild(
            "the data directory of this node is incomplete: run `baton rebuild` to copy the data again".to_owned(),
        ));
    }
    Ok(())
}

#[cfg(test)]
#[path = "files_tests.rs"]
mod tests;
