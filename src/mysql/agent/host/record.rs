//! Reads, migrates and writes this node's record.
//!
//! An unreadable record.json is never overwritten. The agent works with an interim record beside it, which is built from the
//! server and the cluster and proves nothing about the past.

use std::path::{Path, PathBuf};

use super::cluster::json;
use super::{Host, directory};
use crate::error::{Error, Result};
use crate::mysql::node::{ClusterState, LocalServer};
use crate::mysql::state::format::{self, StoredRecord, versioned};
use crate::mysql::state::{Answer, Epoch, Record, Role, Seen};
use crate::ocf::log;
use crate::sys::{clock, files};

pub(super) const RECORD: &str = "record.json";
pub(super) const INTERIM: &str = "record.interim.json";
const FORMAT_1_BACKUP: &str = "record.json.format-1";

/// # Errors
/// Always [`Error::Unreadable`].
fn read(path: &Path) -> Result<Option<StoredRecord>> {
    let unreadable = |why: String| Error::Unreadable {
        place: path.display().to_string(),
        why,
    };
    match files::read(path) {
        Ok(None) => Ok(None),
        Ok(Some(bytes)) => format::record(&bytes)
            .map(Some)
            .map_err(|defect| unreadable(defect.to_string())),
        Err(Error::File { source, .. }) => Err(unreadable(source.to_string())),
        Err(error) => Err(unreadable(error.to_string())),
    }
}

impl Host<'_> {
    fn path(&self, name: &str) -> PathBuf {
        directory(self.instance()).join(name)
    }

    /// A new file name for state that is taken out of use.
    pub(super) fn backup_path(&self, name: &str) -> PathBuf {
        self.path(&format!("{name}.saved-{}", clock::unix_millis()))
    }

    /// # Errors
    /// When record.json is unreadable.
    pub(crate) fn check_record(&self) -> Result<()> {
        read(&self.path(RECORD)).map(drop)
    }

    /// The name and content of the file that is in use.
    fn active_record(&self) -> (&'static str, Result<Option<StoredRecord>>) {
        match read(&self.path(INTERIM)) {
            Ok(None) => match read(&self.path(RECORD)) {
                Ok(stored) => (RECORD, Ok(stored)),
                Err(error) => (INTERIM, Err(error)),
            },
            interim => (INTERIM, interim),
        }
    }

    pub(super) fn load_record(&self) -> Result<Record> {
        match self.active_record() {
            (_, Ok(None)) => Ok(Record::default()),
            (_, Ok(Some(stored))) => Ok(self.migrated(stored)),
            (_, Err(_)) => self.interim_record(),
        }
    }

    fn migrated(&self, stored: StoredRecord) -> Record {
        match stored {
            StoredRecord::Current(record) => *record,
            StoredRecord::Format1(old) => old.migrate(self.own_name(), self.epoch().ok().flatten().as_ref()),
        }
    }

    pub(super) fn save_record(&self, record: &Record) -> Result<()> {
        files::private_directory(&directory(self.instance()))?;
        let (name, stored) = self.active_record();
        let path = self.path(name);
        match stored {
            Ok(Some(StoredRecord::Format1(_))) => {
                files::replace(&self.path(FORMAT_1_BACKUP), &files::read(&path)?.unwrap_or_default())?;
                log::info(&format!("migrating {} from format 1", path.display()));
            }
            Err(_) if path.symlink_metadata().is_ok() => drop(self.set_aside(name)?),
            Ok(_) | Err(_) => {}
        }
        files::replace(&path, json(&versioned(record))?.as_bytes())
    }

    fn interim_record(&self) -> Result<Record> {
        let seen = self.resource().look()?;
        let epoch = self.epoch().ok().flatten();
        let generation = epoch.as_ref().map_or(0, |epoch| epoch.generation);
        let mut record = Record {
            datadir_id: self.datadir_id()?,
            ..Record::default()
        };
        if let Some(server) = seen.server() {
            record.binlog_base.clone_from(&server.binlog_base);
            record.own_transactions = server.is_attached().then(|| server.own_transactions());
        }
        if self.cluster.is_some() && self.serves_as_primary(&seen, epoch.as_ref()) {
            record.role = Role::Primary;
            record.generation = generation;
            record.epoch = epoch;
            return Ok(record);
        }
        // What the node last published still counts against it.
        if let Some(status) = self.acker_statuses().unwrap_or_default().remove(self.own_name()) {
            record.quarantined = status.quarantined;
            record.generation = status.generation.unwrap_or_default();
            record.skipped = status.skipped;
        }
        if record.generation < generation {
            // Otherwise the data would pass as a fresh copy, whose generation is not checked.
            record.own_transactions.get_or_insert_default();
        }
        Ok(record)
    }

    fn serves_as_primary(&self, seen: &Seen, epoch: Option<&Epoch>) -> bool {
        let promoted = self.running().ok().flatten().and_then(|running| running.primary);
        let mut named = promoted.iter().chain(epoch.map(|epoch| &epoch.node));
        if named.any(|node| node != self.own_name()) {
            return false;
        }
        match seen {
            Seen::Running(_, Answer::Server(server)) => {
                !server.read_only && (promoted.is_some() || epoch.is_some() || server.semi_sync.connected > 0)
            }
            Seen::Running(_, Answer::Refused(_)) => promoted.is_some(),
            Seen::Running(_, Answer::Silent(_)) | Seen::Absent => false,
        }
    }

    /// Brings the files up to date before an action. In the usual case this only reads the record.
    ///
    /// # Errors
    /// When the cluster cannot be queried or a file cannot be written. The next action retries.
    pub(crate) fn prepare_record(&self) -> Result<()> {
        match self.active_record() {
            (_, Ok(None)) => return Ok(()),
            (_, Ok(Some(StoredRecord::Current(_)))) => {}
            (_, Ok(Some(StoredRecord::Format1(old)))) => {
                self.save_record(&old.migrate(self.own_name(), self.epoch()?.as_ref()))?;
                self.withdraw_format1_attributes()?;
            }
            (_, Err(_)) => self.save_record(&self.interim_record()?)?,
        }
        self.adopt_interim()?;
        self.complete_record()
    }

    /// Makes the interim record the regular one once record.json is gone or readable. The interim record is the newer of the two.
    fn adopt_interim(&self) -> Result<()> {
        if !self.path(INTERIM).exists() {
            return Ok(());
        }
        let Ok(stored) = read(&self.path(RECORD)) else {
            return Ok(());
        };
        if let Some(older) = stored.map(|stored| self.migrated(stored)) {
            self.resource().remember(|record| {
                record.quarantined |= older.quarantined;
                record.gtids_reset |= older.gtids_reset;
                record.skipped = older.skipped.or(record.skipped.take());
                record.damage = older.damage.or(record.damage.take());
            })?;
            self.set_aside(RECORD)?;
        }
        self.rename(INTERIM, &self.path(RECORD))
    }

    /// Adds what a migrated or interim record can learn only from the cluster's epoch.
    fn complete_record(&self) -> Result<()> {
        let record = self.load_record()?;
        let lacks_epoch = record.role == Role::Primary && record.epoch.is_none();
        if record.acker.used.is_some() && !lacks_epoch {
            return Ok(());
        }
        let Some(epoch) = self.epoch()? else { return Ok(()) };
        let resource = self.resource();
        resource.remember(|record| {
            if record.acker.used.is_none() {
                record.acker.retire(resource.listed_number(Some(&epoch)));
            }
            if lacks_epoch && epoch.node == self.own_name() {
                record.generation = epoch.generation;
                record.epoch = Some(epoch);
            }
        })
    }

    /// Renames the unreadable record.json and returns its new path. The next action adopts the interim record.
    pub(crate) fn set_record_aside(&self) -> Result<PathBuf> {
        if !self.path(INTERIM).exists() {
            self.save_record(&self.interim_record()?)?;
        }
        self.set_aside(RECORD)
    }

    fn set_aside(&self, name: &str) -> Result<PathBuf> {
        let backup = self.backup_path(name);
        self.rename(name, &backup)?;
        Ok(backup)
    }

    fn rename(&self, name: &str, to: &Path) -> Result<()> {
        let from = self.path(name);
        let renamed = std::fs::rename(&from, to).and_then(|()| files::sync_directory(&directory(self.instance())));
        renamed.map_err(|error| Error::file("cannot rename", from, error))
    }
}
