//! Physical backups, an archive of the binary logs, and restores into a scratch server. docs/backup.md describes the files.
//!
//! Every node reads the primary's binary log as a replica does, by GTID. Its archive therefore follows failovers, and has no gap
//! where its own server was down or rebuilt.

pub(crate) mod archive;
pub(crate) mod archiver;
pub(crate) mod backfill;
pub(crate) mod changes;
pub(crate) mod copy_back;
pub(crate) mod directory;
mod events;
pub(crate) mod install;
pub(crate) mod mirror;
mod pack;
pub(crate) mod plan;
pub(crate) mod progress;
pub(crate) mod replay;
pub(crate) mod scratch;
pub(crate) mod search;
pub(crate) mod take;
mod writer;

pub(crate) use super::gtid::Position;
pub(crate) use super::state::{
    BackupEntry, BackupReport, BackupReports, BackupSettings, MirrorRequest, Restorable, Verification,
};

use std::time::Duration;

use super::config;
use super::server::pacing::{self, Program};
use crate::cluster::configuration::Resource;
use crate::error::Result;
use crate::sys::pacer::Pacer;

/// The longest backup or restore.
const COPY_TIMEOUT: Duration = Duration::from_hours(7 * 24);

pub(crate) fn shipping_pacer(resource: &Resource) -> Result<Pacer> {
    let (_, config) = config::of(resource, "", COPY_TIMEOUT)?;
    Ok(pacing::for_program(&config, Program::Unknown))
}
