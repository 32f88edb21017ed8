//! One node's directory, `DIRECTORY/RESOURCE/NODE`: its backups, and the binary logs in segments. Times are seconds since 1970.
//!
//! Each backup and each segment has a JSON file, which is written after the data that it describes.

use std::fs::{DirBuilder, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Position, events};
use crate::cluster::store::encode;
use crate::error::{Error, Result};
use crate::format;
use crate::mysql::dialect::Product;
use crate::sys::files;

/// GTIDs of different lineages cannot be compared.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lineage {
    /// [`BackupSettings::id`](super::BackupSettings).
    pub(crate) cluster: String,
    pub(crate) generation: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backup {
    #[serde(skip)]
    pub(crate) directory: PathBuf,
    pub(crate) node: String,
    /// It has no transaction that committed later.
    pub(crate) finished: i64,
    pub(crate) position: Position,
    pub(crate) epoch: u64,
    #[serde(flatten)]
    pub(crate) lineage: Lineage,
    /// It has transactions that the cluster lost afterwards, so later binary logs do not continue it.
    #[serde(default)]
    pub(crate) is_abandoned: bool,
    pub(crate) request: u64,
    pub(crate) bytes: u64,
    pub(super) server: Product,
    /// The server options that the data depends on.
    pub(super) options: Vec<String>,
}

/// A binary log file with whole transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Segment {
    #[serde(skip)]
    pub(crate) file: PathBuf,
    pub(super) number: u64,
    /// Transactions before it are missing.
    pub(super) follows_gap: bool,
    #[serde(flatten)]
    pub(crate) lineage: Lineage,
    /// The primary when it was written, and its epoch.
    pub(super) primary: String,
    pub(super) epoch: u64,
    pub(crate) start: Position,
    pub(crate) end: Position,
    pub(crate) since: i64,
    /// Every transaction that committed before this time is in it, or in an earlier one.
    pub(crate) until: i64,
    /// The rest of the file is an incomplete transaction.
    pub(super) bytes: u64,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Archive {
    pub(crate) root: PathBuf,
    /// Oldest first.
    pub(crate) backups: Vec<Backup>,
    pub(crate) segments: Vec<Segment>,
}

pub(super) const BACKUPS: &str = "backups";
pub(super) const LOGS: &str = "binlog";
pub(super) const MANIFEST: &str = "backup.json";
const VERIFIED: &str = "verified";
/// The server's user passes through such a directory to write a backup, and can list nothing.
pub(super) const PASSAGE: u32 = 0o711;

impl Archive {
    pub(crate) fn create(root: &Path) -> Result<()> {
        create_passage(&root.join(BACKUPS))?;
        files::private_directory(&root.join(LOGS))
    }

    pub(crate) fn exists(root: &Path) -> bool {
        root.join(LOGS).is_dir()
    }

    /// The archives in `DIRECTORY`, `DIRECTORY/RESOURCE` or `DIRECTORY/RESOURCE/NODE`.
    pub(crate) fn roots_in(directory: &Path) -> Result<Vec<PathBuf>> {
        let mut level = vec![directory.to_owned()];
        for _ in 0..2 {
            if level.iter().any(|path| Archive::exists(path)) {
                break;
            }
            let lists: Result<Vec<_>> = level.iter().filter(|it| it.is_dir()).map(|it| entries(it)).collect();
            level = lists?.concat();
        }
        level.retain(|path| Archive::exists(path));
        Ok(level)
    }

    /// What has no readable JSON file is left out, and shows as a gap.
    pub(crate) fn load(root: &Path) -> Result<Archive> {
        let mut archive = Archive {
            root: root.to_owned(),
            ..Archive::default()
        };
        for directory in entries(&root.join(BACKUPS))? {
            if directory.is_dir() && directory.extension().is_none() {
                let backup = read::<Backup>(&directory.join(MANIFEST))?;
                archive.backups.extend(backup.map(|it| Backup { directory, ..it }));
            }
        }
        for path in entries(&root.join(LOGS))? {
            if path.extension().is_some_and(|it| it == "json")
                && let Some(segment) = read::<Segment>(&path)?
            {
                archive.segments.extend(segment.found_at(path.with_extension("bin"))?);
            }
        }
        archive.backups.sort_by_key(|backup| backup.finished);
        archive.segments.sort_by_key(|segment| segment.number);
        Ok(archive)
    }

    pub(crate) fn verified_at(&self) -> Option<i64> {
        let bytes = files::read(&self.root.join(VERIFIED)).ok()??;
        String::from_utf8_lossy(&bytes).trim().parse().ok()
    }

    pub(crate) fn note_verified(&self, at: i64) -> Result<()> {
        files::replace(&self.root.join(VERIFIED), format!("{at}\n").as_bytes())
    }

    /// Deletes the files of uncommitted transactions that were set aside before this time.
    pub(crate) fn remove_discarded(&self, before: i64) -> Result<()> {
        for path in entries(&self.root.join(LOGS))? {
            let extension = path.extension().unwrap_or_default().to_string_lossy();
            let time = extension
                .strip_prefix("discarded-")
                .and_then(|it| it.parse::<i64>().ok());
            if time.is_some_and(|time| time < before) {
                files::remove(&path)?;
            }
        }
        Ok(())
    }
}

impl Backup {
    pub(super) fn store(&self) -> Result<()> {
        files::replace(&self.directory.join(MANIFEST), encode(self)?.as_bytes())
    }

    /// An interrupted deletion leaves a partial backup, which the next backup removes.
    pub(crate) fn remove(&self) -> Result<()> {
        let partial = self.directory.with_extension("partial");
        std::fs::rename(&self.directory, &partial).map_err(|error| Error::file("cannot rename", &partial, error))?;
        remove_tree(&partial)
    }
}

impl Segment {
    pub(super) fn store(&self) -> Result<()> {
        files::replace(&self.file.with_extension("json"), encode(self)?.as_bytes())
    }

    pub(crate) fn remove(&self) -> Result<()> {
        files::remove(&self.file.with_extension("json"))?;
        files::remove(&self.file)
    }

    /// A copy of the directory may have caught the file before it reached the length in its JSON file.
    fn found_at(self, file: PathBuf) -> Result<Option<Segment>> {
        let size = match file.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            other => other.map_err(|error| Error::file("cannot read", &file, error))?.len(),
        };
        let segment = Segment { file, ..self };
        if size >= segment.bytes {
            return Ok(Some(segment));
        }
        Ok(events::shortened(&Segment { bytes: size, ..segment }, |_| false).ok())
    }
}

fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>> {
    Ok(files::read(path)?.and_then(|bytes| format::value(bytes).ok()))
}

/// Empty if the directory does not exist.
pub(super) fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let failed = |error| Error::file("cannot list", directory, error);
    match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries
            .map_err(failed)?
            .map(|it| Ok(it.map_err(failed)?.path()))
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

/// Creates a directory and its parents, unless another user could replace one of them with a link.
pub(super) fn create_passage(path: &Path) -> Result<()> {
    const STICKY: u32 = 0o1000;
    for directory in path.ancestors().collect::<Vec<_>>().into_iter().rev() {
        if !directory.exists() {
            let created = DirBuilder::new().recursive(true).mode(PASSAGE).create(directory);
            created.map_err(|error| Error::file("cannot create directory", directory, error))?;
            set_mode(directory, PASSAGE)?;
        }
        let failed = |error| Error::file("cannot read", directory, error);
        let (link, target) = (
            directory.symlink_metadata().map_err(failed)?,
            directory.metadata().map_err(failed)?,
        );
        let is_open = target.mode() & 0o022 != 0 && target.mode() & STICKY == 0;
        if link.uid() != 0 || target.uid() != 0 || is_open {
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
