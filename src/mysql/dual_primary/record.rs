//! The record that a node has every committed transaction of the pair, so that it may become writable without its peer.
//!
//! A missing or unreadable record is always safe: the node then waits for its peer.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;
use crate::cluster::configuration::{Configuration, Resource};
use crate::cluster::key::state_directory;
use crate::error::{Error, Result};
use crate::keys;
use crate::mysql::admin::provision::{self, Parameters};
use crate::mysql::config::{self, Config};
use crate::mysql::server::dialect::rescue::Rescue;
use crate::mysql::server::salvage::Salvage;
use crate::mysql::server::{connect, datadir};
use crate::sys::deadline::Deadline;
use crate::sys::files;

const ACCEPT_LOSS_TIMEOUT: Duration = Duration::from_hours(1);

#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    /// The record does not apply to other data, such as a restored backup.
    datadir_id: String,
    /// A later `baton accept-loss` on the peer makes the record void.
    #[serde(default)]
    accepted_losses: u64,
}

pub(super) fn accepted_losses(cib: &Configuration, instance: &str) -> u64 {
    let count = keys::ACCEPTED_LOSSES.read(cib, instance);
    count.ok().flatten().unwrap_or_default()
}

/// The number of accepted losses in the record; none without a record for this data.
pub(super) fn read(instance: &str, config: &Config) -> Result<Option<u64>> {
    let Some(record) = keys::HAS_ALL_COMMITS.load(instance)? else {
        return Ok(None);
    };
    let applies = datadir::is_same(&record.datadir_id, &datadir::identity(&config.datadir)?);
    Ok(applies.then_some(record.accepted_losses))
}

pub(super) fn write(instance: &str, config: &Config, accepted_losses: u64) -> Result<()> {
    let record = Record {
        datadir_id: datadir::identity(&config.datadir)?,
        accepted_losses,
    };
    keys::HAS_ALL_COMMITS.save(instance, &record)
}

/// Makes the record of the data `original` apply to the data directory, which has that data or an exact copy.
pub(super) fn follow_data(instance: &str, config: &Config, original: &str) -> Result<()> {
    match keys::HAS_ALL_COMMITS.load(instance)? {
        Some(record) if datadir::is_same(&record.datadir_id, original) => {
            write(instance, config, record.accepted_losses)
        }
        Some(_) | None => Ok(()),
    }
}

/// The removal is on disk when this returns.
pub(crate) fn remove(instance: &str) -> Result<()> {
    let directory = state_directory(instance);
    if !directory.exists() {
        return Ok(());
    }
    files::remove(&keys::HAS_ALL_COMMITS.path(instance))?;
    files::sync_directory(&directory).map_err(|error| Error::file("cannot sync", directory, error))
}

/// For the node whose data a new pair starts with.
pub(crate) fn declare_complete(instance: &str, parameters: &Parameters) -> Result<()> {
    write(instance, &provision::config_of(parameters)?, 0)
}

/// Applies what the lost peer has left in the relay log, and declares this node complete.
///
/// # Errors
/// Also when the applier stops: nothing is skipped.
pub(crate) fn accept_loss(resource: &Resource, own_name: &str) -> Result<()> {
    let (context, config) = config::of(resource, own_name, ACCEPT_LOSS_TIMEOUT)?;
    let mut database = connect::local(&config, ACCEPT_LOSS_TIMEOUT)?;
    if database.observe()?.channel.is_some() {
        database.stop_replication()?;
        let mut salvage = Salvage {
            database: database.as_mut(),
            rescue: Rescue::new(connect::local_connection(&config, ACCEPT_LOSS_TIMEOUT)?)?,
            deadline: Deadline::after(ACCEPT_LOSS_TIMEOUT),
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
    let cluster = Cluster::open(&context)?;
    let losses = accepted_losses(&cluster.configuration()?, &resource.id).saturating_add(1);
    cluster.raise_admin_epoch()?;
    cluster.set_property(&keys::ACCEPTED_LOSSES.name(&resource.id), &losses.to_string())?;
    write(&resource.id, &config, losses)
}

#[cfg(test)]
mod tests {
    use crate::format::released_tests::opens_whole;

    #[test]
    fn the_record_of_08f3bee_opens_whole() {
        assert_eq!(
            opens_whole::<super::Record>("08f3bee-dual/has-all-commits").accepted_losses,
            0
        );
    }
}
