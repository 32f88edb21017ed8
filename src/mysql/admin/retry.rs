//! Whether the data directory of a server that has failed to start must be left alone: it is full, or an administrator works on it.

use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::Result;
use crate::mysql::config;
use crate::mysql::server::{daemon, disk};
use crate::mysql::state::{Disk, Liveness};
use crate::sys::{clock, tree};

/// A server removes its temporary files within this time after its last message.
const EXIT_SECONDS: i64 = 2;
/// How long the files must have been left alone.
const QUIET_SECONDS: i64 = 60;

/// The reason, for people.
pub(crate) fn obstacle(resource: &Resource, node: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, node, Duration::ZERO)?;
    let datadir = config.datadir.display();
    if let Liveness::Running(server) = daemon::find(&config.datadir)? {
        return Ok(Some(format!(
            "a server that Pacemaker did not start (process {}) is using {datadir}",
            server.pid
        )));
    }
    // The start would hang, and Pacemaker recovers nothing else meanwhile.
    if let Disk::Full(place) = disk::room(&config, "") {
        return Ok(Some(format!("the disk is full: {place}")));
    }
    let last_message = config.log.metadata().map_or(0, |log| log.mtime());
    let mut changed = 0;
    // The data directory may be a symbolic link.
    tree::visit(&config.datadir.join("."), &mut |file| {
        changed = changed.max(file.ctime())
    });
    let is_recent = changed > last_message + EXIT_SECONDS && (clock::unix_seconds() - changed).abs() < QUIET_SECONDS;
    Ok(is_recent.then(|| format!("files in {datadir} were changed within the last {QUIET_SECONDS} s")))
}
