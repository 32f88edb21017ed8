//! The record that a node has every committed transaction of the pair, so that it may become writable without its peer.
//!
//! A missing or unreadable record is always safe: the node then waits for its peer.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::admin::provision::{self, Parameters};
use crate::mysql::agent::host::directory;
use crate::mysql::config::{self, Config};
use crate::mysql::dialect::rescue::Rescue;
use crate::mysql::server::salvage::Salvage;
use crate::mysql::server::{connect, datadir};
use crate::mysql::state::format;
use crate::sys::deadline::Deadline;
use crate::sys::files;

const LIMIT: Duration = Duration::from_secs(3600);

#[derive(Serialize, Deserialize)]
struct Record {
    /// The record does not apply to other data, such as a restored backup.
    datadir_id: String,
}

fn path(instance: &str) -> PathBuf {
    directory(instance).join("has-all-commits.json")
}

pub(super) fn exists(instance: &str, config: &Config) -> Result<bool> {
    let bytes = files::read(&path(instance))?.unwrap_or_default();
    match format::value::<Record>(bytes) {
        Ok(record) => Ok(datadir::is_same(
            &record.datadir_id,
            &datadir::identity(&config.datadir)?,
        )),
        Err(_) => Ok(false),
    }
}

pub(super) fn write(instance: &str, config: &Config) -> Result<()> {
    let datadir_id = datadir::identity(&config.datadir)?;
    let json = serde_json::to_vec(&format::versioned(&Record { datadir_id }));
    let json = json.map_err(|error| Error::os("encoding the record", error))?;
    files::private_directory(&directory(instance))?;
    files::replace(&path(instance), &json)
}

/// The removal is on disk when this returns.
pub(crate) fn remove(instance: &str) -> Result<()> {
    let directory = directory(instance);
    if !directory.exists() {
        return Ok(());
    }
    files::remove(&path(instance))?;
    files::sync_directory(&directory).map_err(|error| Error::file("cannot sync", directory, error))
}

/// For the node whose data a new pair starts with.
pub(crate) fn declare_complete(instance: &str, parameters: &Parameters) -> Result<()> {
    write(instance, &provision::config_of(parameters)?)
}

/// Applies what the lost peer has left in the relay log, and declares this node complete.
///
/// # Errors
/// Also when the applier stops: nothing is skipped.
pub(crate) fn accept_loss(resource: &Resource, own_name: &str) -> Result<()> {
    let (_, config) = config::of(resource, own_name, LIMIT)?;
    let mut database = connect::local(&config, LIMIT)?;
    if database.observe()?.link.is_some() {
        database.stop_replication()?;
        let mut salvage = Salvage {
            database: database.as_mut(),
            rescue: Rescue::new(connect::local_connection(&config, LIMIT)?)?,
            deadline: Deadline::after(LIMIT),
        };
        let mut failure = None;
        salvage.serially(|salvage| salvage.apply().map(|error| failure = error))?;
        if let Some(error) = failure {
            return Err(Error::State(format!(
                "cannot apply the relay log: error {}: {}. Run `baton repair --keep {own_name}`, then repeat this command",
                error.code, error.text
            )));
        }
    }
    write(&resource.id, &config)
}
