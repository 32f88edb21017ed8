//! Runs `mariadb-backup --backup`, and repeats it after a torn read.
//!
//! The tool waits for a page that the server is writing, except for the first page of an undo tablespace. It rereads that five times
//! without a pause, and then gives up before it has copied anything.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use super::{COPY_TIMEOUT, SILENCE};
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::ocf::log;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const ATTEMPTS: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const FIRST_PAGE_ERROR: &str = "Unable to read first page of file";
/// More than the tool writes before that error, which is the 12 KiB header of the redo log.
const HELD_BYTES: usize = 64 << 10;

/// The command runs as the server's user, which can read the data but none of root's files. That user's database account is created with
/// the data, or by `baton setup`.
pub(super) fn command(config: &Config) -> Result<Command> {
    let socket = format!("--socket={}", config.socket.display());
    let datadir = format!("--datadir={}", config.datadir.display());
    let user = format!("--user={}", config.user);
    let defaults = config
        .config
        .iter()
        .map(|file| format!("--defaults-file={}", file.display()));
    Ok(Command::new("nice")
        .args(["mariadb-backup"])
        .args(defaults)
        .args(["--backup"])
        // The [client] group may name another host.
        .args(["--host=localhost", &socket, &datadir, &user])
        .under(&daemon::account(config)?))
}

/// Copies the data into a new directory.
pub(super) fn to_directory(command: Command, target: &Path) -> Result<()> {
    let command = command.args([format!("--target-dir={}", target.display())]);
    let mut attempt = 1;
    loop {
        match command.pipe_to(io::sink(), Deadline::after(COPY_TIMEOUT), COPY_TIMEOUT) {
            Err(error) if attempt < ATTEMPTS && may_be_torn_read(&error) => pause_after(&error),
            result => return result,
        }
        std::fs::remove_dir_all(target).map_err(|error| Error::file("cannot delete", target, error))?;
        attempt += 1;
    }
}

/// Writes the data to a stream, in the format of `mbstream`.
pub(super) fn to_stream(command: Command, mut stream: impl Write + Send) -> Result<()> {
    let command = command.args(["--stream=xbstream", "--target-dir=/tmp"]);
    let mut attempt = 1;
    loop {
        let mut output = HeldStart {
            held: Some(Vec::new()),
            stream: &mut stream,
        };
        match command.pipe_to(&mut output, Deadline::after(COPY_TIMEOUT), SILENCE) {
            Ok(()) => return output.flush().map_err(|error| Error::os("sending the copy", error)),
            Err(error) if attempt < ATTEMPTS && may_be_torn_read(&error) && output.held.is_some() => {
                pause_after(&error)
            }
            Err(error) => return Err(error),
        }
        attempt += 1;
    }
}

fn may_be_torn_read(error: &Error) -> bool {
    matches!(error, Error::Command { outcome, .. } if outcome.contains(FIRST_PAGE_ERROR))
}

fn pause_after(error: &Error) {
    log::warning(&format!(
        "repeating the copy, because it may have read a page while the server wrote it: {error}"
    ));
    Deadline::after(RETRY_PAUSE).pause(RETRY_PAUSE);
}

/// Holds back the start of a stream, so that the recipient gets nothing from an attempt that fails early.
struct HeldStart<W> {
    /// `None` once anything has been sent.
    held: Option<Vec<u8>>,
    stream: W,
}

impl<W: Write> HeldStart<W> {
    fn release(&mut self) -> io::Result<()> {
        match self.held.take() {
            Some(held) => self.stream.write_all(&held),
            None => Ok(()),
        }
    }
}

impl<W: Write> Write for HeldStart<W> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        if let Some(held) = &mut self.held
            && held.len() + data.len() <= HELD_BYTES
        {
            return held.write(data);
        }
        self.release()?;
        self.stream.write(data)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.release()?;
        self.stream.flush()
    }
}

#[cfg(test)]
#[path = "mariadb_backup_tests.rs"]
mod tests;
