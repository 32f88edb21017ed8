//! Notices that a data directory has other data than before: those of a backup, or of another node.
//!
//! Opens no file of the server, only the note that a backup tool leaves beside them.

use std::fs::Metadata;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

use crate::error::{Error, Result};
use crate::mysql::gtid::Position;
use crate::mysql::node::BackupNote;
use crate::sys::files;

/// Files that a server creates once and never replaces. The first one that exists counts: the system tablespace may have another
/// name or place.
const LASTING: [&str; 2] = ["ibdata1", "mysql"];

/// Identifies the data in this directory; empty where there are none. Other data are in new files, with other inode numbers or
/// creation times. Only a file system that was restored as a whole, from a snapshot, has the old ones.
pub(crate) fn identity(datadir: &Path) -> Result<String> {
    for name in LASTING {
        let path = datadir.join(name);
        match std::fs::symlink_metadata(&path) {
            Ok(meta) => return Ok(named(name, &meta)),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(Error::file("cannot look at", path, error)),
        }
    }
    Ok(String::new())
}

/// Where backup tools note the position of their copy: binary log file, offset and GTIDs. The second name is that of MariaDB
/// before 11.1, and of Percona's tool for MySQL.
pub(crate) const BACKUP_NOTES: [&str; 2] = ["mariadb_backup_binlog_info", "xtrabackup_binlog_info"];
const LONGEST_NOTE: u64 = 1 << 20;

/// What a backup tool has noted beside restored data.
pub(crate) fn backup_note(datadir: &Path) -> Result<Option<BackupNote>> {
    for name in BACKUP_NOTES {
        let path = datadir.join(name);
        let file = match files::open_regular(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            other => other.map_err(|error| Error::file("cannot read", &path, error))?,
        };
        let written = file.metadata().and_then(|meta| meta.modified());
        let created = datadir.join("mysql").metadata().and_then(|meta| meta.created());
        let mut text = String::new();
        let read = file.take(LONGEST_NOTE).read_to_string(&mut text);
        read.map_err(|error| Error::file("cannot read", &path, error))?;
        let unexpected = |got: String| Error::Unexpected {
            from: path.display().to_string(),
            got,
        };
        let gtids = text.splitn(3, '\t').nth(2).ok_or_else(|| unexpected(text.clone()))?;
        let position = Position::parse(&gtids.replace('\n', "")).map_err(unexpected)?;
        if position.is_empty() {
            return Ok(None);
        }
        return Ok(Some(BackupNote {
            position,
            file: path.display().to_string(),
            came_with_data: matches!((written, created), (Ok(written), Ok(created)) if written >= created),
        }));
    }
    Ok(None)
}

/// Whether two names are of the same data. Not every kernel tells creation times.
pub(crate) fn is_same(known: &str, found: &str) -> bool {
    let begins = |name: &str, other: &str| {
        let rest = other.strip_prefix(name);
        !name.is_empty() && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    begins(known, found) || begins(found, known)
}

/// The inode number alone is not enough: the file system uses it again.
pub(crate) fn named(name: &str, meta: &Metadata) -> String {
    let born = meta
        .created()
        .ok()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let birthday = born.map_or_else(String::new, |born| format!(" {}", born.as_nanos()));
    format!("{name} {}{birthday}", meta.ino())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_keep_their_name_while_they_are_written_and_copies_have_another() {
        let directory = tempfile::tempdir().unwrap();
        let identity = || identity(directory.path()).unwrap();
        assert_eq!(identity(), "");
        let file = directory.path().join("ibdata1");
        std::fs::write(&file, "one").unwrap();
        let first = identity();
        std::fs::write(&file, "two").unwrap();
        assert_eq!(identity(), first);
        let copy = directory.path().join("copy");
        std::fs::copy(&file, &copy).unwrap();
        std::fs::rename(&copy, &file).unwrap();
        assert!(!is_same(&identity(), &first));
    }

    #[test]
    fn a_backup_says_for_which_position_it_stands() {
        let directory = tempfile::tempdir().unwrap();
        let position = || backup_note(directory.path()).map(|found| found.map(|note| note.position.to_string()));
        assert_eq!(position().unwrap(), None);
        let note = directory.path().join("xtrabackup_binlog_info");
        std::fs::write(&note, "binlog.000002\t1234\t0-1-17\n").unwrap();
        assert_eq!(position().unwrap().as_deref(), Some("0-1-17"));
        let uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
        std::fs::write(&note, format!("binlog.000002\t1234\t{uuid}:1-5,\n{uuid}:7\n")).unwrap();
        assert_eq!(position().unwrap(), Some(format!("{uuid}:1-5:7")));
        std::fs::write(&note, "binlog.000002\n").unwrap();
        assert!(position().is_err());
    }

    #[test]
    fn a_note_may_be_left_over_from_before_the_data_directory_was_initialized() {
        let directory = tempfile::tempdir().unwrap();
        let came_with_data = || backup_note(directory.path()).unwrap().unwrap().came_with_data;
        let note = directory.path().join("mariadb_backup_binlog_info");
        std::fs::create_dir(directory.path().join("mysql")).unwrap();
        std::fs::write(&note, "binlog.000001\t1966\t0-1-8\n").unwrap();
        assert!(came_with_data());
        std::fs::File::open(&note).unwrap().set_modified(UNIX_EPOCH).unwrap();
        assert!(!came_with_data());
    }

    #[test]
    fn an_unknown_creation_time_makes_no_difference() {
        assert!(is_same("ibdata1 12 900", "ibdata1 12"));
        assert!(is_same("ibdata1 12", "ibdata1 12 900"));
        for (known, found) in [
            ("ibdata1 12 900", "ibdata1 12 901"),
            ("ibdata1 12", "ibdata1 123"),
            ("", "ibdata1 1"),
        ] {
            assert!(!is_same(known, found) && !is_same(found, known), "{known}, {found}");
        }
    }
}
