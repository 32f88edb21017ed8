//! Reads the epoch and the history of promotions from the CIB.

use super::history::Promotion;
use crate::cluster::configuration::Configuration;
use crate::cluster::store::unreadable_option;
use crate::error::Result;
use crate::keys;
use crate::mysql::state::{Epoch, format};

pub(crate) fn epoch(configuration: &Configuration, resource: &str) -> Result<Option<Epoch>> {
    let name = keys::EPOCH.name(resource);
    let Some(text) = configuration.option(&name) else {
        return Ok(None);
    };
    let stored = format::epoch(text).map_err(|defect| unreadable_option(&name, text, &defect))?;
    Ok(Some(stored.into_epoch()))
}

pub(crate) fn history(configuration: &Configuration, resource: &str) -> Result<Vec<Promotion>> {
    Ok(keys::HISTORY.read(configuration, resource)?.unwrap_or_default())
}

/// The first cluster option that blocks all promotions.
pub(crate) fn unreadable(configuration: &Configuration, resource: &str) -> Option<String> {
    let read = epoch(configuration, resource).and(history(configuration, resource));
    read.err().map(|error| error.to_string())
}
