//! Makes the binary log of a copy from mariadb-backup begin at the copy's position.
//!
//! Otherwise the server accepts a peer that asks for an older GTID, and fails only at the next transaction in that domain. The
//! peer then reconnects forever and acknowledges nothing. With the position in its log, the server refuses such a request at
//! once, and the peer's monitor chooses a new position.

use std::path::PathBuf;

use crate::error::Result;
use crate::mysql::config::Config;
use crate::mysql::server::{daemon, datadir, log_files};
use crate::ocf::log;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// Call this before the server starts. Without binary log files, MariaDB reads `gtid_binlog_state` from a file beside them.
pub(super) fn initialize(config: &Config, deadline: Deadline) -> Result<()> {
    let Some(note) = datadir::backup_note(&config.datadir)? else {
        return Ok(());
    };
    let Some(base) = binlog_base(config)? else {
        return Ok(());
    };
    let file = base.with_extension("state");
    if note.position.list.is_empty() || file.exists() || !log_files::list(&base)?.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = note.position.list.iter().map(|gtid| format!("{gtid}\n")).collect();
    // The directory belongs to the server's user, so root must not write there.
    let tee = Command::new("tee").args([file.display().to_string()]);
    tee.under(&daemon::account(config)?)
        .output_with(lines.concat().as_bytes(), deadline)?;
    log::info(&format!(
        "the binary log begins at {}, according to {}",
        note.position, note.file
    ));
    Ok(())
}

/// None if `log_bin` does not name the files. MariaDB cuts the name at its first dot.
fn binlog_base(config: &Config) -> Result<Option<PathBuf>> {
    let options = daemon::options(config)?;
    let Some(path) = options.value("log_bin").map(|name| config.datadir.join(name)) else {
        return Ok(None);
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let stem = name.split('.').next().unwrap_or_default();
    Ok(Some(path.with_file_name(stem)))
}
