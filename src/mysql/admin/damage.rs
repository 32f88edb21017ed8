//! Confirms the damage that this node's error log claims, and remembers it until it is gone.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::evidence::{self, Evidence, Finding, QUERY_TIMEOUT, TABLE_FILES};
use super::suspect::Suspect;
use crate::cluster::store;
use crate::error::Result;
use crate::keys;
use crate::mysql::config::Config;
use crate::mysql::server::dialect::probe;
use crate::mysql::server::dialect::table::check;
use crate::mysql::server::dialect::table::checksum::TableName;
use crate::mysql::server::{connect, datadir, error_log};
use crate::mysql::state::FileDamage;
use crate::output;
use crate::sys::deadline::Deadline;
use crate::sys::files;

/// How many claims wait for their examination. Real damage is logged again at the next access.
const MAX_CLAIMS: usize = 32;
/// How many of the tables that wait for a check are reported.
const MAX_REPORTED: usize = 5;
const CHECK_TIMEOUT: Duration = Duration::from_hours(24);
/// Between two runs of `CHECK TABLE` for one table, however often the log names it.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);
/// Between two attempts to open a damaged table, each of which adds to the error log.
const REOPEN_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize)]
pub(crate) struct Noted {
    damage: FileDamage,
    /// The table's files, as `schema/table`.
    stem: Option<String>,
    identity: String,
    /// None in a file from an earlier release, which trusted the log without confirmation.
    proof: Option<(Suspect, Evidence)>,
}

fn path(resource: &str) -> PathBuf {
    keys::DAMAGE.path(resource)
}

pub(crate) fn is_noted(resource: &str) -> bool {
    path(resource).exists()
}

pub(crate) fn forget(resource: &str) -> Result<()> {
    files::remove(&path(resource))
}

struct RunningCheck {
    table: TableName,
    suspect: Suspect,
    session: u64,
    /// Returns whether the table is corrupt.
    thread: JoinHandle<Result<bool>>,
}

#[derive(Default)]
pub(super) struct Examiner {
    /// Messages from the log, oldest first.
    claims: VecDeque<String>,
    /// The tables that wait for `CHECK TABLE`, which never runs on a primary.
    unchecked: BTreeMap<TableName, Suspect>,
    running: Option<RunningCheck>,
    next_checks: BTreeMap<TableName, Deadline>,
    next_open: Option<Deadline>,
}

impl Examiner {
    pub(super) fn add_claim(&mut self, message: &str) {
        if !self.claims.iter().any(|known| known == message) {
            self.claims.push_back(message.to_owned());
        }
        if self.claims.len() > MAX_CLAIMS {
            self.claims.pop_front();
        }
    }

    /// The confirmed damage. `lost_redo` is a message from a startup, which needs no confirmation.
    pub(super) fn update(
        &mut self,
        resource: &str,
        config: &Config,
        lost_redo: Option<&str>,
    ) -> Result<Option<FileDamage>> {
        if let Some(damage) = self.lasting_damage(resource, config)? {
            self.claims.clear();
            return Ok(Some(damage));
        }
        let proof = match lost_redo {
            Some(message) => Some((Suspect::of(&config.datadir, message), Evidence::LostRedo)),
            None => self.examine_claims(config)?,
        };
        let Some((suspect, evidence)) = proof else {
            return Ok(None);
        };
        let noted = Noted {
            damage: suspect.damage(),
            identity: identity(&config.datadir, suspect.stem.as_deref())?,
            stem: suspect.stem.clone(),
            proof: Some((suspect, evidence)),
        };
        store::save_file(&path(resource), &noted)?;
        Ok(Some(noted.damage))
    }

    fn lasting_damage(&mut self, resource: &str, config: &Config) -> Result<Option<FileDamage>> {
        let noted = match store::load_file::<Noted>(&path(resource)) {
            Ok(Some(noted)) => noted,
            Ok(None) => return Ok(None),
            Err(error) if error.is_unreadable() => {
                eprintln!("{resource}: {error}; damage is reported again when the server next logs it");
                return forget(resource).map(|()| None);
            }
            Err(error) => return Err(error),
        };
        let is_gone = match &noted.proof {
            _ if noted.identity != identity(&config.datadir, noted.stem.as_deref())? => true,
            Some((suspect, Evidence::CheckTable)) => {
                self.queue_check(suspect);
                matches!(self.check_tables(config), Some((checked, false)) if checked == *suspect)
            }
            Some((_, Evidence::OpenFails)) if self.next_open.is_some_and(|next| !next.expired()) => false,
            Some((suspect, Evidence::OpenFails)) => {
                self.next_open = Some(Deadline::after(REOPEN_INTERVAL));
                evidence::table_opens(config, suspect)
            }
            Some((suspect, Evidence::File)) => evidence::page_is_repaired(suspect),
            Some((_, Evidence::Abort | Evidence::LostRedo)) => false,
            // This cannot be confirmed later, because the redo log catches up with the page.
            None if error_log::is_lost_redo(&noted.damage.message) => false,
            None => {
                self.add_claim(&noted.damage.message);
                true
            }
        };
        if is_gone {
            return forget(resource).map(|()| None);
        }
        Ok(Some(noted.damage))
    }

    fn examine_claims(&mut self, config: &Config) -> Result<Option<(Suspect, Evidence)>> {
        let mut postponed = VecDeque::new();
        // A server that hangs must not hold up the service for each claim.
        let deadline = Deadline::after(2 * QUERY_TIMEOUT);
        while !deadline.expired()
            && let Some(message) = self.claims.pop_front()
        {
            let suspect = Suspect::of(&config.datadir, &message);
            match evidence::find(config, &suspect)? {
                Finding::Confirmed(evidence) => return Ok(Some((suspect, evidence))),
                Finding::NeedsCheck(_) => self.queue_check(&suspect),
                Finding::NotNow => postponed.push_back(message),
                Finding::Unconfirmed => {}
            }
        }
        self.claims.append(&mut postponed);
        Ok(match self.check_tables(config) {
            Some((suspect, true)) => Some((suspect, Evidence::CheckTable)),
            Some((_, false)) | None => None,
        })
    }

    fn queue_check(&mut self, suspect: &Suspect) {
        self.next_checks.retain(|_, next| !next.expired());
        if let Some(table) = &suspect.table
            && !self.next_checks.contains_key(table)
            && self.unchecked.insert(table.clone(), suspect.clone()).is_none()
        {
            let text =
                format!("the error log names table {table}; CHECK TABLE verifies it while this node is a replica");
            eprintln!("{}", output::printable(&text));
        }
    }

    /// Runs one `CHECK TABLE` at a time in the background. Returns a finished one, with whether its table is corrupt.
    fn check_tables(&mut self, config: &Config) -> Option<(Suspect, bool)> {
        if let Some(finished) = self.running.take_if(|check| check.thread.is_finished()) {
            match finished.thread.join().ok()? {
                Ok(is_corrupt) => return Some((finished.suspect, is_corrupt)),
                Err(error) => eprintln!("{}", output::printable(&format!("cannot check a table: {error}"))),
            }
        }
        if self.running.is_none() && self.unchecked.is_empty() {
            return None;
        }
        let mut server = connect::local_connection(config, QUERY_TIMEOUT).ok()?;
        if probe::is_writable(&mut server).ok()? {
            // This node was promoted during the check, which is repeated when it is a replica again.
            check::interrupt(&mut server, self.running.as_ref()?.session).ok()?;
            let interrupted = self.running.take()?;
            self.unchecked.insert(interrupted.table, interrupted.suspect);
        } else if self.running.is_none() {
            let mut connection = connect::local_connection(config, CHECK_TIMEOUT).ok()?;
            let (table, suspect) = self.unchecked.pop_first()?;
            self.next_checks.insert(table.clone(), Deadline::after(CHECK_INTERVAL));
            self.running = Some(RunningCheck {
                table: table.clone(),
                suspect,
                session: connection.id(),
                thread: std::thread::spawn(move || check::is_corrupt(&mut connection, &table)),
            });
        }
        None
    }

    /// The tables that the log names as corrupt, and that wait for their check.
    pub(super) fn unchecked_tables(&self) -> Vec<String> {
        self.unchecked
            .keys()
            .take(MAX_REPORTED)
            .map(TableName::to_string)
            .collect()
    }

    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.claims.is_empty() && self.running.is_none()
    }
}

fn identity(datadir: &Path, stem: Option<&str>) -> Result<String> {
    let mut identity = datadir::identity(datadir)?;
    for extension in TABLE_FILES {
        if let Some(Ok(metadata)) = stem.map(|stem| datadir.join(format!("{stem}.{extension}")).symlink_metadata()) {
            // An instant ALTER TABLE replaces only the definition, so the data file comes first.
            identity += &datadir::named(extension, &metadata);
            break;
        }
    }
    Ok(identity)
}
