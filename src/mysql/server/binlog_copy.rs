//! Copies the end of a crashed primary's binary log, before crash recovery or a rebuild removes transactions from it. They were not
//! confirmed to a client, but an administrator may need their statements.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

use super::log_events;
use super::log_files::{self, entries};
use crate::error::{Error, Result};
use crate::mysql::state::Record;
use crate::ocf::log;
use crate::sys::files;

/// Unconfirmed transactions are at the end of the last file, and if that was just begun, of the one before.
const FILES: usize = 2;
const ARCHIVE: &str = "archive";
/// Older copies are removed.
const COPIES: usize = 8;

/// Copies the end of a stopped server's binary log.
///
/// # Errors
/// When there is no copy: then crash recovery must remove nothing.
pub(crate) fn copy_tail(directory: &Path, record: &Record) -> Result<()> {
    let mut logs = log_files::list(Path::new(&record.binlog_base))?;
    logs.drain(..logs.len().saturating_sub(FILES));
    let place = create_place(directory, record)?;
    for log in &logs {
        copy(log, &place)?;
    }
    log::warning(&format!(
        "crash recovery may remove uncommitted transactions: a copy of the binary log is in {}; read it with \
         mariadb-binlog",
        place.display()
    ));
    remove_old(&directory.join(ARCHIVE))
}

/// Copies each file from an offset on, as a binary log of its own. Returns their directory.
pub(crate) fn copy_transactions(directory: &Path, record: &Record, starts: &BTreeMap<PathBuf, u64>) -> Result<PathBuf> {
    let place = create_place(directory, record)?;
    for (log, offset) in starts {
        let name = log.file_name().unwrap_or_default().to_string_lossy();
        let target = place.join(format!("uncommitted-{name}"));
        files::remove(&target)?;
        log_events::extract(log, *offset..u64::MAX, &target)?;
    }
    remove_old(&directory.join(ARCHIVE))?;
    Ok(place)
}

fn create_place(directory: &Path, record: &Record) -> Result<PathBuf> {
    let place = directory
        .join(ARCHIVE)
        .join(format!("epoch-{:06}", record.last_opened()));
    files::private_directory(&place)?;
    Ok(place)
}

/// Follows no link: the server's account owns the directory.
fn copy(log: &Path, place: &Path) -> Result<()> {
    let target = place.join(log.file_name().unwrap_or_default());
    let mut from = files::open_regular(log).map_err(|error| Error::file("cannot read", log, error))?;
    let failed = |error| Error::file("cannot write", &target, error);
    let mut to = File::create(&target).map_err(failed)?;
    std::io::copy(&mut from, &mut to)
        .and_then(|_| to.sync_all())
        .map_err(failed)
}

fn remove_old(archive: &Path) -> Result<()> {
    let mut copies = entries(archive)?;
    copies.sort();
    copies.truncate(copies.len().saturating_sub(COPIES));
    for copy in copies {
        std::fs::remove_dir_all(&copy).map_err(|error| Error::file("cannot remove", &copy, error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_copies_stay() {
        let archive = tempfile::tempdir().unwrap();
        for epoch in 1..=10 {
            std::fs::create_dir(archive.path().join(format!("epoch-{epoch:06}"))).unwrap();
        }
        remove_old(archive.path()).unwrap();
        let mut left = entries(archive.path()).unwrap();
        left.sort();
        assert_eq!((left.len(), left[0].ends_with("epoch-000003")), (COPIES, true));
    }
}
