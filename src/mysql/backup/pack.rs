//! A backup's files: each is compressed with zstd, and listed with its size and checksum in a manifest.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, lchown};
use std::path::{Component, Path, PathBuf};

use flate2::Crc;
use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use serde::{Deserialize, Serialize};

use super::directory::{entries, require_room, set_mode};
use crate::cluster::store::encode;
use crate::error::{Error, Result};
use crate::format;
use crate::sys::files;
use crate::sys::pacer::{Pacer, write_behind};

const MANIFEST: &str = "manifest.json";
const FILES: &str = "compressed";
const BUFFER_BYTES: usize = 1 << 18;
/// A commit of the live server waits behind at most twice this much of a file.
const WRITEBACK_BYTES: u64 = 1 << 19;
/// For file systems that ignore a request for writeback, and for the disk's own cache.
const SYNC_BYTES: u64 = 32 << 20;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// Parents come first. A schema's directory may be empty.
    directories: Vec<PathBuf>,
    files: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    path: PathBuf,
    bytes: u64,
    /// Of the uncompressed file.
    crc32: u32,
    compressed_bytes: u64,
}

impl Manifest {
    pub(super) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }

    pub(super) fn compressed_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.compressed_bytes).sum()
    }

    /// Fails at once if a file is missing or has another size.
    fn load(backup: &Path) -> Result<Manifest> {
        let path = backup.join(MANIFEST);
        let json = files::read(&path)?.ok_or_else(|| damaged(&path, "it is missing"))?;
        let manifest: Manifest = format::value(json).map_err(|defect| damaged(&path, defect))?;
        for name in manifest
            .files
            .iter()
            .map(|file| &file.path)
            .chain(&manifest.directories)
        {
            if !stays_inside(name) {
                return Err(damaged(&path, format!("it lists {}", name.display())));
            }
        }
        for file in &manifest.files {
            let path = compressed(backup, &file.path);
            let size = path.metadata().map_err(|error| damaged(&path, error.kind()))?.len();
            if size != file.compressed_bytes {
                return Err(damaged(
                    &path,
                    format!("it has {size} bytes instead of {}", file.compressed_bytes),
                ));
            }
        }
        Ok(manifest)
    }
}

/// Compresses a data directory into `backup`, deleting its files along the way. Only root may be able to change the parent of `data`.
pub(super) fn pack(data: &Path, backup: &Path, pacer: &Pacer) -> Result<Manifest> {
    let mut manifest = Manifest::default();
    let mut pending = vec![data.to_owned()];
    while let Some(path) = pending.pop() {
        let failed = |error| Error::file("cannot back up", &path, error);
        let relative = path.strip_prefix(data).unwrap_or(&path).to_owned();
        let metadata = path.symlink_metadata().map_err(failed)?;
        if metadata.is_dir() {
            // Take ownership, so that the server's user cannot plant a symbolic link that root would follow.
            lchown(&path, Some(0), Some(0)).map_err(failed)?;
            set_mode(&path, 0o700)?;
            files::private_directory(&backup.join(FILES).join(&relative))?;
            pending.extend(entries(&path)?);
            manifest.directories.push(relative);
        } else if metadata.is_file() {
            require_room(backup, 0)?;
            let target = compressed(backup, &relative);
            manifest
                .files
                .push(compress(&path, &target, relative, pacer).map_err(failed)?);
            files::remove(&path)?;
        } else {
            return Err(failed(io::Error::other("it is not a regular file")));
        }
    }
    files::replace(&backup.join(MANIFEST), encode(&manifest)?.as_bytes())?;
    Ok(manifest)
}

fn compress(source: &Path, target: &Path, path: PathBuf, pacer: &Pacer) -> io::Result<Entry> {
    let mut source = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(OFlag::O_NOFOLLOW.bits())
        .open(source)?;
    let mut encoder = zstd::Encoder::new(SyncedFile::create(target)?, zstd::DEFAULT_COMPRESSION_LEVEL)?;
    encoder.include_checksum(true)?;
    let mut crc = Crc::new();
    let mut bytes = 0;
    let mut buffer = vec![0; BUFFER_BYTES];
    while let length @ 1.. = source.read(&mut buffer)? {
        crc.update(&buffer[..length]);
        pacer.pass(length);
        encoder.write_all(&buffer[..length])?;
        bytes += length as u64;
        if bytes % SYNC_BYTES == 0 {
            // Free the part that is already compressed. A file system without hole punching needs room for both copies of the file.
            let hole = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
            let _ = fallocate(&source, hole, 0, bytes.cast_signed());
        }
    }
    Ok(Entry {
        path,
        bytes,
        crc32: crc.sum(),
        compressed_bytes: encoder.finish()?.finish()?,
    })
}

/// Recreates the data directory. `progress` gets the number of bytes so far.
pub(super) fn unpack(backup: &Path, data: &Path, pacer: &Pacer, progress: &dyn Fn(u64)) -> Result<()> {
    let manifest = Manifest::load(backup)?;
    let mut done = 0;
    for directory in &manifest.directories {
        files::private_directory(&data.join(directory))?;
    }
    for entry in &manifest.files {
        let path = data.join(&entry.path);
        let failed = |error| Error::file("cannot write", &path, error);
        let mut target = SyncedFile::create(&path).map_err(failed)?;
        decompress(backup, entry, pacer, |bytes| {
            done += bytes.len() as u64;
            progress(done);
            target.write_all(bytes).map_err(failed)
        })?;
        target.finish().map_err(failed)?;
    }
    Ok(())
}

/// Writes the files of a backup that another node sends as a tar stream.
pub(super) fn extract(stream: impl Read, backup: &Path, headroom: u64, pacer: &Pacer) -> io::Result<()> {
    for entry in tar::Archive::new(stream).entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if !stays_inside(&name) {
            return Err(io::Error::other(format!("it has the file {}", name.display())));
        }
        if entry.header().entry_type().is_dir() {
            entry.unpack_in(backup)?;
        } else {
            require_room(backup, entry.size() + headroom).map_err(io::Error::other)?;
            let mut target = SyncedFile::create(&backup.join(name))?;
            io::copy(&mut entry, &mut pacer.writer(&mut target))?;
            target.finish()?;
        }
    }
    Ok(())
}

fn stays_inside(name: &Path) -> bool {
    name.components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

/// Compares all files with the manifest.
pub(super) fn check(backup: &Path, pacer: &Pacer) -> Result<()> {
    let files = Manifest::load(backup)?.files;
    files
        .iter()
        .try_for_each(|entry| decompress(backup, entry, pacer, |_| Ok(())))
}

fn decompress(backup: &Path, entry: &Entry, pacer: &Pacer, mut write: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
    let path = compressed(backup, &entry.path);
    let opened = files::open_regular(&path).and_then(zstd::Decoder::new);
    let mut decoder = opened.map_err(|error| Error::file("cannot read", &path, error))?;
    let mut crc = Crc::new();
    let mut bytes = 0;
    let mut buffer = vec![0; BUFFER_BYTES];
    while let length @ 1.. = decoder.read(&mut buffer).map_err(|error| damaged(&path, error))? {
        crc.update(&buffer[..length]);
        bytes += length as u64;
        pacer.pass(length);
        write(&buffer[..length])?;
    }
    if (bytes, crc.sum()) != (entry.bytes, entry.crc32) {
        return Err(damaged(&path, "its checksum differs from the manifest"));
    }
    Ok(())
}

fn compressed(backup: &Path, relative: &Path) -> PathBuf {
    backup.join(FILES).join(relative).with_added_extension("zst")
}

fn damaged(path: &Path, how: impl std::fmt::Display) -> Error {
    Error::BadCopy(format!(
        "the backup is damaged or incomplete: {}: {how}",
        path.display()
    ))
}

/// A new file that never has much unwritten data in the page cache.
struct SyncedFile {
    file: File,
    bytes: u64,
}

impl SyncedFile {
    fn create(path: &Path) -> io::Result<SyncedFile> {
        Ok(SyncedFile {
            file: files::create_private(path)?,
            bytes: 0,
        })
    }

    /// Returns its size.
    fn finish(self) -> io::Result<u64> {
        write_behind(&self.file)?;
        Ok(self.bytes)
    }
}

impl Write for SyncedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let before = self.bytes;
        let length = self.file.write(bytes)?;
        self.bytes += length as u64;
        if before / SYNC_BYTES < self.bytes / SYNC_BYTES {
            self.file.sync_data()?;
        } else if before / WRITEBACK_BYTES < self.bytes / WRITEBACK_BYTES {
            write_behind(&self.file)?;
        }
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn files_come_back_and_any_damage_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let [data, backup, restored] = ["data", "backup", "restored"].map(|name| directory.path().join(name));
        fs::create_dir_all(data.join("empty")).unwrap();
        let large = b"row".repeat(SYNC_BYTES as usize / 2);
        for (name, contents) in [("a", &b"one"[..]), ("b", b"two"), ("large", &large)] {
            fs::write(data.join(name), contents).unwrap();
        }
        pack(&data, &backup, &Pacer::off()).unwrap();
        unpack(&backup, &restored, &Pacer::off(), &|_| {}).unwrap();
        assert!(restored.join("empty").is_dir() && fs::read(restored.join("large")).unwrap() == large);

        let [a, b] = ["a", "b"].map(|name| compressed(&backup, Path::new(name)));
        let mut flipped = fs::read(&a).unwrap();
        flipped[10] ^= 1;
        for contents in [Some(flipped), Some(fs::read(b).unwrap()), Some(Vec::new()), None] {
            match contents {
                Some(contents) => fs::write(&a, contents).unwrap(),
                None => fs::remove_file(&a).unwrap(),
            }
            assert!(matches!(check(&backup, &Pacer::off()), Err(Error::BadCopy(text)) if text.contains("a.zst")));
        }
    }
}
