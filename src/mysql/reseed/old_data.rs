//! What becomes of the data that a rebuild replaces, and whether there is room for it.

use std::path::PathBuf;

use super::{LONGEST, files, give, locations_outside};
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::{self, Config};
use crate::sys;

/// Equal GTIDs do not prove that another node has the same rows, so only an administrator can choose to discard the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldData {
    /// Moves it to `.baton/old`.
    Keep,
    /// Moves it to `.baton/before-setup-TIME`.
    KeepForSetup,
    /// Moves it to `.baton/automatic`, in place of what the last automatic rebuild kept.
    KeepUntilNextTime,
    /// Deletes it once the donor has accepted the request.
    Discard,
}

/// Whether this node can keep its old data while as much arrives.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn has_room(resource: &Resource, own_name: &str, old: OldData) -> Result<bool> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    let datadir = &config.datadir;
    let (here, free) = (give::size(datadir), sys::files::free_space(datadir)?);
    // A copy that was interrupted goes first.
    let mut free = free + give::size(&files::new_data(datadir));
    if old == OldData::KeepUntilNextTime {
        free += give::size(&files::automatic_data(datadir));
    }
    let needed = match files::is_arriving(datadir) {
        true => here.max(give::size(&files::old_data(datadir))),
        false => here,
    };
    Ok(free > needed + needed / 10)
}

/// Called once the donor has accepted the request, with the size of its data.
pub(super) fn make_room(config: &Config, from: &str, old: OldData, needed: u64) -> Result<()> {
    if old == OldData::KeepUntilNextTime {
        files::run(config, files::DISCARD_AUTOMATIC)?;
    }
    let datadir = &config.datadir;
    let (free, used) = (sys::files::free_space(datadir)?, give::size(datadir));
    let available = if old == OldData::Discard { free + used } else { free };
    if available < needed {
        let hint = match free + used >= needed {
            true => "free up space, or add --discard-old to DELETE the current data first",
            false => "free up space",
        };
        let (needed, available, datadir) = (needed >> 20, available >> 20, datadir.display());
        return Err(Error::State(format!(
            "the data on {from} needs {needed} MB, but {datadir} has only {available} MB available: {hint}"
        )));
    }
    if old == OldData::Discard {
        files::run(config, files::DISCARD)?;
    }
    Ok(())
}

/// Whether this node has data that a rebuild kept, and that only an administrator deletes.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn has_old(resource: &Resource, own_name: &str) -> Result<bool> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    Ok(!files::kept_by_rebuilds(&config.datadir).is_empty())
}

/// All directories in which rebuilds and setup have kept data or logs.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn kept(resource: &Resource, own_name: &str) -> Result<Vec<PathBuf>> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    let outside = locations_outside(&config).unwrap_or_default();
    let mut kept = Vec::new();
    for directory in std::iter::once(&config.datadir).chain(outside.iter().map(|location| &location.directory)) {
        kept.extend(files::kept_by_setup(directory));
        kept.extend(files::kept_by_rebuilds(directory));
        kept.extend(Some(files::automatic_data(directory)).filter(|path| path.exists()));
    }
    Ok(kept)
}
