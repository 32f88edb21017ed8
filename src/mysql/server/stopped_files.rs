//! The files of a data directory after a clean shutdown, which distinguish an exact copy from any other.
//!
//! A GTID position cannot show that: a copy that was taken in several passes may have the current position and outdated tables.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::Metadata;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{datadir, log_files};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// The beginnings of these files have the last checkpoint or the server's identity, so their contents are compared too.
const CHECKPOINT_FILES: [&str; 4] = ["ib_logfile0", "#innodb_redo", "aria_log_control", "ibdata1"];
const MYSQL_UUID_FILE: &str = "auto.cnf";
const HEADER_BYTES: u64 = 16 << 10;
/// Text logs, and the marker files of packages. They may change while the server is down.
const IGNORED_ENDINGS: [&str; 5] = [".err", ".log", ".pid", ".flag", "_upgrade_info"];
/// MySQL and MariaDB create these at their first start. No backup tool copies them.
const SIGNS_OF_USE: [&str; 2] = [MYSQL_UUID_FILE, "multi-master.info"];
const CLONE_DIRECTORY: &str = "#clone";
const TEMPORARY_TABLESPACE: &str = "ibtmp1";
const MICROS_PER_SECOND: i64 = 1_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoppedFiles {
    /// The data directory, without symbolic links.
    pub(crate) directory: PathBuf,
    /// See [`datadir::identity`].
    pub(crate) datadir_id: String,
    /// By their paths in the data directory.
    files: BTreeMap<String, FileState>,
    /// The newest binary log, which may be outside the data directory.
    last_binlog: Option<FileState>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FileState {
    bytes: u64,
    /// In microseconds since 1970.
    modified: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    header: Option<String>,
}

/// Why a directory is not an exact copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mismatch {
    Empty,
    OtherServer,
    CopiedWhileRunning,
    Missing(String),
    Different(String),
    Extra(String),
}

impl StoppedFiles {
    /// No server may be running on `datadir`. `binlog_base` is empty if it is unknown.
    pub(crate) fn read(datadir: &Path, binlog_base: &Path, deadline: Deadline) -> Result<StoppedFiles> {
        let directory = datadir
            .canonicalize()
            .map_err(|error| Error::file("cannot inspect", datadir, error))?;
        Ok(StoppedFiles {
            datadir_id: datadir::identity(&directory)?,
            files: list(&directory, deadline)?,
            last_binlog: last_binlog(binlog_base),
            directory,
        })
    }

    /// None if `datadir` has exactly these files.
    pub(crate) fn mismatch(&self, datadir: &Path, deadline: Deadline) -> Result<Option<Mismatch>> {
        if datadir::identity(datadir)?.is_empty() {
            return Ok(Some(Mismatch::Empty));
        }
        let found = list(datadir, deadline)?;
        if let (Some(own), Some(other)) = (self.files.get(MYSQL_UUID_FILE), found.get(MYSQL_UUID_FILE))
            && own.header != other.header
        {
            return Ok(Some(Mismatch::OtherServer));
        }
        if found.contains_key(TEMPORARY_TABLESPACE) && !self.files.contains_key(TEMPORARY_TABLESPACE) {
            return Ok(Some(Mismatch::CopiedWhileRunning));
        }
        for (name, original) in &self.files {
            match found.get(name) {
                None => return Ok(Some(Mismatch::Missing(name.clone()))),
                Some(copy) if !copy.is_copy_of(original) => return Ok(Some(Mismatch::Different(name.clone()))),
                Some(_) => {}
            }
        }
        // The server would treat an extra file as its own only in a subdirectory.
        let is_extra = |name: &String| name.contains('/') && !self.files.contains_key(name);
        let extra = found.into_keys().find(is_extra);
        Ok(extra.map(Mismatch::Extra))
    }

    /// Whether the binary log with this base name ends as it did at the shutdown.
    pub(crate) fn has_same_binlog(&self, base: &Path) -> bool {
        match (&self.last_binlog, last_binlog(base)) {
            (Some(original), Some(copy)) => copy.is_copy_of(original),
            _ => false,
        }
    }

    /// Whether `datadir` has a physical backup on which no server has run yet. Its note stays in the directory permanently, so the
    /// one that was there at the shutdown does not count.
    pub(crate) fn is_replaced_by_backup(&self, datadir: &Path) -> Result<bool> {
        if SIGNS_OF_USE.iter().any(|name| datadir.join(name).exists()) {
            return Ok(false);
        }
        for name in datadir::BACKUP_NOTES {
            let path = datadir.join(name);
            let known = self.files.get(name).and_then(|note| note.header.as_ref());
            if path.exists() && known != Some(&header(&path)?) {
                return Ok(true);
            }
        }
        let was_cloned = self.files.keys().any(|name| name.starts_with(CLONE_DIRECTORY));
        Ok(!was_cloned && datadir.join(CLONE_DIRECTORY).exists())
    }
}

impl FileState {
    fn of(metadata: &Metadata, header: Option<String>) -> FileState {
        FileState {
            bytes: metadata.len(),
            modified: metadata.mtime() * MICROS_PER_SECOND + metadata.mtime_nsec() / 1000,
            header,
        }
    }

    /// A copy has the original's time, or the later one at which it was made. Some tools keep only whole seconds.
    fn is_copy_of(&self, original: &FileState) -> bool {
        let whole_seconds = original.modified - original.modified % MICROS_PER_SECOND;
        let is_current = self.modified >= original.modified || self.modified == whole_seconds;
        is_current && self.bytes == original.bytes && self.header == original.header
    }
}

fn list(datadir: &Path, deadline: Deadline) -> Result<BTreeMap<String, FileState>> {
    let mut found = BTreeMap::new();
    let mut pending = log_files::entries(datadir)?;
    while let Some(path) = pending.pop() {
        if deadline.expired() {
            return Err(deadline.timeout(format!("the list of the files in {}", datadir.display())));
        }
        let relative = path.strip_prefix(datadir).unwrap_or(&path);
        let name = relative.to_string_lossy().into_owned();
        if name.starts_with('.') || name == "lost+found" || IGNORED_ENDINGS.iter().any(|end| name.ends_with(end)) {
            continue;
        }
        let metadata = path
            .symlink_metadata()
            .map_err(|error| Error::file("cannot inspect", &path, error))?;
        if metadata.is_dir() {
            pending.extend(log_files::entries(&path)?);
        } else if metadata.is_file() {
            let header = is_compared(relative).then(|| header(&path)).transpose()?;
            found.insert(name, FileState::of(&metadata, header));
        }
    }
    Ok(found)
}

fn is_compared(relative: &Path) -> bool {
    let mut names = CHECKPOINT_FILES.iter().chain(&datadir::BACKUP_NOTES);
    relative == Path::new(MYSQL_UUID_FILE) || names.any(|name| relative.starts_with(name))
}

fn header(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    files::open_regular(path)
        .and_then(|file| file.take(HEADER_BYTES).read_to_end(&mut bytes))
        .map_err(|error| Error::file("cannot read", path, error))?;
    Ok(hex::encode(&Sha256::digest(&bytes)[..16]))
}

fn last_binlog(base: &Path) -> Option<FileState> {
    let path = log_files::list(base).ok()?.pop()?;
    Some(FileState::of(&path.symlink_metadata().ok()?, Some(header(&path).ok()?)))
}

/// Completes "The directory ...".
impl fmt::Display for Mismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const OTHER_DATA: &str = "It is probably an older or incomplete copy, or another node's";
        match self {
            Mismatch::Empty => write!(formatter, "has no data. Its file system may not be mounted"),
            Mismatch::OtherServer => write!(formatter, "has another node's data, with another server UUID"),
            Mismatch::CopiedWhileRunning => write!(
                formatter,
                "has {TEMPORARY_TABLESPACE}, so it is an older copy that was taken while a server was running"
            ),
            Mismatch::Missing(name) => write!(formatter, "lacks {name}. {OTHER_DATA}"),
            Mismatch::Different(name) => write!(formatter, "has another {name} than at the shutdown. {OTHER_DATA}"),
            Mismatch::Extra(name) => write!(
                formatter,
                "has {name}, which did not exist at the shutdown. It is probably left over from an older copy"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;
    use crate::sys::command::Command;

    /// What is wrong with `copy` after this script, which finds the stopped data in `data`.
    fn after(script: &str) -> Option<Mismatch> {
        let directory = tempfile::tempdir().unwrap();
        let deadline = Deadline::after(Duration::from_secs(60));
        let run = |script: &str| {
            let script = format!("cd {} && {script}", directory.path().display());
            Command::new("sh").args(["-c", &script]).output(deadline).unwrap();
        };
        run("mkdir -p data/shop && cd data && for f in ibdata1 ib_logfile0 auto.cnf shop/a.ibd; do echo 1 >$f; done");
        let stopped = StoppedFiles::read(&directory.path().join("data"), Path::new(""), deadline).unwrap();
        run(script);
        stopped.mismatch(&directory.path().join("copy"), deadline).unwrap()
    }

    #[test]
    fn every_usual_way_of_copying_is_accepted() {
        for script in [
            "cp -a data copy",
            "cp -r data copy",
            "mkdir copy && tar -C data -c . | tar -C copy -x",
            "cp -a data other && ln -s other copy",
            "cp -a data copy && mkdir copy/lost+found && touch copy/lost+found/1 copy/README copy/n1.err copy/debian-11.8.flag",
        ] {
            assert_eq!(after(script), None, "{script}");
        }
    }

    #[test]
    fn a_copy_with_the_current_logs_and_an_outdated_table_is_refused() {
        let outdated = Mismatch::Different("shop/a.ibd".to_owned());
        for (change, expected) in [
            ("touch -d '1 minute ago' copy/shop/a.ibd", outdated.clone()),
            (": >copy/shop/a.ibd", outdated),
            (
                "echo 2 >copy/ib_logfile0",
                Mismatch::Different("ib_logfile0".to_owned()),
            ),
            ("rm copy/shop/a.ibd", Mismatch::Missing("shop/a.ibd".to_owned())),
            ("touch copy/shop/b.ibd", Mismatch::Extra("shop/b.ibd".to_owned())),
            ("touch copy/ibtmp1", Mismatch::CopiedWhileRunning),
            ("echo 2 >copy/auto.cnf", Mismatch::OtherServer),
            ("rm -r copy/*", Mismatch::Empty),
        ] {
            assert_eq!(after(&format!("cp -a data copy && {change}")), Some(expected));
        }
    }

    #[test]
    fn a_time_within_the_same_second_counts_only_if_it_was_rounded() {
        let file = tempfile::tempfile().unwrap();
        let at = |millis| {
            file.set_modified(UNIX_EPOCH + Duration::from_millis(millis)).unwrap();
            FileState::of(&file.metadata().unwrap(), None)
        };
        let original = at(5_500);
        assert!(at(5_000).is_copy_of(&original) && !at(5_400).is_copy_of(&original));
    }
}
