//! Copies the end of a crashed primary's binary log, before crash recovery or a rebuild removes transactions from it. They were not
//! confirmed to a client, but an administrator may need their statements.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::log_events;
use super::log_files::{self, entries};
use crate::error::{Error, Result};
use crate::mysql::gtid::Position;
use crate::mysql::state::Record;
use crate::ocf::log;
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// Unconfirmed transactions are at the end of the last file, and if that was just begun, of the one before.
const FILES: usize = 2;
const ARCHIVE: &str = "archive";
/// Older copies are removed to stay within both limits. The newest one may exceed the second.
const MAX_COPIES: usize = 8;
const MAX_BYTES: u64 = 1 << 30;

/// Copies the transactions of a stopped server that come after `replicated`.
///
/// # Errors
/// When there is no copy: then crash recovery must remove nothing.
pub(crate) fn copy_tail(directory: &Path, record: &Record, replicated: &Position, deadline: Deadline) -> Result<()> {
    let logs = log_files::list(Path::new(&record.binlog_base))?;
    let mut starts = BTreeMap::new();
    for log in logs.into_iter().rev().take(FILES) {
        let start = match log_events::find(&log, deadline, |gtid| !replicated.reaches(gtid)) {
            Ok(first) => first.map(|events| events.start),
            // An encrypted log can only be copied whole.
            Err(_) => Some(0),
        };
        let before = log_events::gtid_list(&log, deadline);
        starts.extend(start.map(|start| (log, start)));
        if before.is_ok_and(|list| {
            replicated.reaches(&Position {
                list,
                ..Position::default()
            })
        }) {
            break;
        }
    }
    if starts.is_empty() {
        return Ok(());
    }
    let place = archive(directory, record, &starts, "")?;
    log::warning(&format!(
        "crash recovery may remove uncommitted transactions: a copy is in {}; read it with mariadb-binlog",
        place.display()
    ));
    Ok(())
}

/// Copies each file from an offset on, as a binary log of its own. Returns their directory.
pub(crate) fn copy_transactions(directory: &Path, record: &Record, starts: &BTreeMap<PathBuf, u64>) -> Result<PathBuf> {
    archive(directory, record, starts, "uncommitted-")
}

fn archive(directory: &Path, record: &Record, starts: &BTreeMap<PathBuf, u64>, prefix: &str) -> Result<PathBuf> {
    let archive = directory.join(ARCHIVE);
    let needed: u64 = starts.iter().map(|(log, start)| size(log).saturating_sub(*start)).sum();
    files::private_directory(&archive)?;
    // The node's record and the CIB are usually on the same file system.
    let free = files::free_space(&archive)?;
    if needed > free / 2 {
        return Err(Error::State(format!(
            "{} MiB of uncommitted transactions would take more than half of the {} MiB that are free in {}: free up space there",
            needed >> 20,
            free >> 20,
            archive.display()
        )));
    }
    let place = archive.join(format!("epoch-{:06}", record.last_opened()));
    files::private_directory(&place)?;
    for (log, start) in starts {
        let name = log.file_name().unwrap_or_default().to_string_lossy();
        let target = place.join(format!("{prefix}{name}"));
        files::remove(&target)?;
        if let Err(error) = copy(log, *start, &target) {
            files::remove(&target)?;
            return Err(error);
        }
    }
    remove_old(&archive, &place)?;
    Ok(place)
}

/// Follows no link: the server's account owns the directory.
fn copy(log: &Path, start: u64, target: &Path) -> Result<()> {
    if start > 0 {
        return log_events::extract(log, start..u64::MAX, target);
    }
    let mut from = files::open_regular(log).map_err(|error| Error::file("cannot read", log, error))?;
    let failed = |error| Error::file("cannot write", target, error);
    let mut to = files::create_private(target).map_err(failed)?;
    std::io::copy(&mut from, &mut to)
        .and_then(|_| to.sync_all())
        .map_err(failed)
}

/// Of a file, or of all files in a directory.
fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => entries(path).unwrap_or_default().iter().map(|file| size(file)).sum(),
        found => found.map_or(0, |file| file.len()),
    }
}

fn remove_old(archive: &Path, newest: &Path) -> Result<()> {
    let mut older = entries(archive)?;
    older.retain(|copy| copy != newest);
    older.sort();
    let mut bytes = size(newest);
    for (copy, count) in older.iter().rev().zip(2..) {
        bytes += size(copy);
        if count > MAX_COPIES || bytes > MAX_BYTES {
            std::fs::remove_dir_all(copy).map_err(|error| Error::file("cannot remove", copy, error))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sparse_file(path: &Path, bytes: u64) {
        std::fs::File::create(path).unwrap().set_len(bytes).unwrap();
    }

    #[test]
    fn only_the_newest_copies_stay() {
        for (bytes, kept) in [(1, MAX_COPIES), (MAX_BYTES / 3, 3), (2 * MAX_BYTES, 1)] {
            let archive = tempfile::tempdir().unwrap();
            let copies = Vec::from_iter((1..=10).map(|epoch| archive.path().join(format!("epoch-{epoch:06}"))));
            for copy in &copies {
                std::fs::create_dir(copy).unwrap();
                sparse_file(&copy.join("binlog.000001"), bytes);
            }
            remove_old(archive.path(), &copies[9]).unwrap();
            let mut left = entries(archive.path()).unwrap();
            left.sort();
            assert_eq!(left, copies[10 - kept..]);
        }
    }

    #[test]
    fn a_copy_that_would_fill_the_disk_is_not_begun() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("binlog.000001");
        sparse_file(&log, files::free_space(directory.path()).unwrap());
        let error = copy_transactions(directory.path(), &Record::default(), &[(log, 1)].into()).unwrap_err();
        assert!(error.to_string().contains("more than half"), "{error}");
        assert!(entries(&directory.path().join(ARCHIVE)).unwrap().is_empty());
    }
}
