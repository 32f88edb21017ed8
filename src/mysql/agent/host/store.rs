//! What outlives a process: this node's record, durable when written, and what is only worth remembering until the next boot.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Host;
use super::record::{INTERIM, RECORD};
use crate::error::Result;
use crate::mysql::node::Store;
use crate::mysql::state::Record;
use crate::sys::files::{self, RUN_DIRECTORY};
use crate::sys::process;

const DIRECTORY: &str = "/var/lib/baton";
/// So often a quarantined node looks for new data.
const PERIOD: Duration = Duration::from_secs(60);
/// The file that lists the announced stops, and how long it is valid. A stop ends replication as soon as it begins.
const STOPS: &str = "stops";
const STOPS_BEGIN: Duration = Duration::from_secs(10);

/// The directory of one resource on this node.
pub(crate) fn directory(instance: &str) -> PathBuf {
    Path::new(DIRECTORY).join(instance)
}

/// For a node that leaves its cluster: another one would take the record for its own.
pub(in crate::mysql) fn forget(instance: &str) -> Result<()> {
    files::remove(&directory(instance).join(INTERIM))?;
    files::remove(&directory(instance).join(RECORD))
}

impl Host<'_> {
    /// Whether [`Host::mark_as`] noted this value last.
    pub(crate) fn is_marked(&self, name: &str, value: &str) -> Result<bool> {
        Ok(files::read(&self.mark(name))?.is_some_and(|known| known == value.as_bytes()))
    }

    /// Notes a value until the next boot.
    pub(crate) fn mark_as(&self, name: &str, value: &str) -> Result<()> {
        write_mark(&self.mark(name), value)
    }

    /// Whether [`PERIOD`] has passed since this was true last.
    pub(super) fn is_time(&self, what: &str) -> Result<bool> {
        self.is_due(what, PERIOD)
    }

    pub(crate) fn is_due(&self, what: &str, period: Duration) -> Result<bool> {
        let path = self.mark(what);
        if age(&path).is_some_and(|age| age < period) {
            return Ok(false);
        }
        write_mark(&path, "")?;
        Ok(true)
    }

    /// A file whose time of change counts.
    pub(super) fn mark(&self, name: &str) -> PathBuf {
        Path::new(RUN_DIRECTORY).join(format!("{}.{name}", self.instance()))
    }
}

/// How long ago the file was written; none: not yet.
pub(crate) fn age(path: &Path) -> Option<Duration> {
    std::fs::metadata(path).ok()?.modified().ok()?.elapsed().ok()
}

fn write_mark(path: &Path, value: &str) -> Result<()> {
    files::private_directory(RUN_DIRECTORY.as_ref())?;
    files::replace(path, value.as_bytes())
}

impl Store for Host<'_> {
    fn record(&self) -> Result<Record> {
        let mut record = self.load_record()?;
        record.acker.forget_unsynced_relay_log(&self.boot_id()?);
        Ok(record)
    }

    fn store_record(&self, record: &Record) -> Result<()> {
        self.save_record(record)
    }

    fn unchanged_for(&self, what: &str, value: &str) -> Result<Duration> {
        let path = self.mark(what);
        if files::read(&path)?.as_deref() == Some(value.as_bytes()) {
            return Ok(age(&path).unwrap_or_default());
        }
        write_mark(&path, value)?;
        Ok(Duration::ZERO)
    }

    fn is_time_to_compare(&self, period: Duration) -> Result<bool> {
        self.is_due("compared", period)
    }

    fn announce_stops(&self, nodes: &[String]) -> Result<()> {
        self.mark_as(STOPS, &nodes.join(" "))
    }

    fn announced_stops(&self) -> Result<BTreeSet<String>> {
        let path = self.mark(STOPS);
        if age(&path).is_none_or(|age| age > STOPS_BEGIN) {
            return Ok(BTreeSet::new());
        }
        let names = files::read(&path)?.unwrap_or_default();
        let names = String::from_utf8_lossy(&names);
        Ok(names.split_whitespace().map(str::to_owned).collect())
    }

    fn boot_id(&self) -> Result<String> {
        process::boot()
    }

    fn pause(&self, duration: Duration) -> Result<()> {
        self.context.deadline.pause(duration);
        Ok(())
    }
}
