//! Writes promotions down, see `history.rs`.

use std::path::Path;
use std::time::Duration;

use super::{Host, unreadable_option};
use crate::error::Result;
use crate::mysql::history::{Promotion, with};
use crate::mysql::node::{ClusterState, Store};
use crate::mysql::state::{Role, format};
use crate::sys::files;

/// The addresses have followed by then, and the log has all of it.
const SETTLED: Duration = Duration::from_secs(5);
/// As much of the log as a failover fills.
const TAIL: u64 = 256 * 1024;

impl Host<'_> {
    pub(crate) fn history(&self) -> Result<Vec<Promotion>> {
        let name = self.fact("history");
        let Some(text) = self.option(&name)? else {
            return Ok(Vec::new());
        };
        format::list(&text).map_err(|defect| unreadable_option(&name, &text, &defect))
    }

    pub(super) fn store_history(&self, promotions: &[Promotion]) -> Result<()> {
        let entries: Vec<_> = promotions.iter().map(format::versioned).collect();
        self.set_option(&self.fact("history"), &entries)
    }

    /// Called by each monitor of a primary. Does something once for each promotion.
    ///
    /// # Errors
    /// When the cluster cannot be told. The next monitor tries again.
    pub(crate) fn note_promotion(&self) -> Result<()> {
        let record = self.record()?;
        let Some(epoch) = record.epoch.filter(|_| record.role == Role::Primary) else {
            return Ok(());
        };
        let number = epoch.number.to_string();
        let settled = self.unchanged_for("promotion", &number)? >= SETTLED;
        if !settled || self.is_marked("history", &number)? {
            return Ok(());
        }
        // Somebody restored an old configuration, or the last change did not arrive.
        if self.epoch()?.is_none_or(|known| known.number != epoch.number) {
            return Ok(());
        }
        // Without it only the times of the phases are missing.
        let log = self
            .context
            .log_file()
            .and_then(|path| files::tail(Path::new(path), TAIL).ok());
        let promotion = Promotion::of(&epoch, self.instance(), &log.unwrap_or_default());
        if let Some(all) = with(self.history()?, promotion) {
            self.store_history(&all)?;
        }
        self.mark_as("history", &number)
    }
}
