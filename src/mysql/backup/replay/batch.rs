//! The transactions of one segment that go into a relay log.

use std::io::Write;

use super::{Goal, Tables, Transaction, require_same_history};
use crate::error::{Error, Result};
use crate::mysql::backup::Position;
use crate::mysql::backup::archive::Segment;
use crate::mysql::backup::events::Events;
use crate::mysql::server::dialect::remote_tables::{self, Definition};
use crate::mysql::server::log_events::MAGIC;
use crate::sys::clock;

/// The applier ignores the row events of this schema.
pub(super) const IGNORED_SCHEMA: &str = "baton-ignored";

/// The stand-ins that a replay creates for remote tables.
#[derive(Default)]
pub(super) struct StandIns {
    /// Tracked here because searching for stand-ins opens every table.
    pub(super) is_any_created: bool,
    /// The transactions whose stand-in gets only the column names.
    simplified: Vec<Position>,
}

impl StandIns {
    /// Simplifies the stand-in that a failed transaction may have been creating. Returns whether it is worth another attempt.
    pub(super) fn simplify(&mut self, gtid: &Position) -> bool {
        if !self.is_any_created || self.simplified.contains(gtid) {
            return false;
        }
        self.simplified.push(gtid.clone());
        true
    }

    fn definition_in(&self, gtid: &Position) -> Definition {
        if self.simplified.contains(gtid) {
            Definition::ColumnNames
        } else {
            Definition::Whole
        }
    }
}

pub(super) struct Batch<'a> {
    segment: &'a Segment,
    goal: &'a Goal,
    pub(super) start: &'a Position,
    /// The server's position afterwards, which lacks skipped transactions, and the same with them.
    pub(super) applied: Position,
    pub(super) end: Position,
    pub(super) transactions: u64,
    pub(super) last: Option<Transaction>,
    /// The transaction before which the batch ends; none at the end of the segment.
    pub(super) next: Option<Transaction>,
    /// Where in the segment it ends.
    pub(super) bytes: u64,
}

impl<'a> Batch<'a> {
    /// The batch ends at the goal, or before the first of its transactions for which `ends` is true.
    pub(super) fn scan(
        segment: &'a Segment,
        start: &'a Position,
        goal: &'a Goal,
        ends: impl Fn(&Position) -> bool,
    ) -> Result<Batch<'a>> {
        let mut batch = Batch {
            segment,
            goal,
            start,
            applied: Position::default(),
            end: start.clone(),
            transactions: 0,
            last: None,
            next: None,
            bytes: 0,
        };
        let mut events = Events::open(segment)?;
        let mut current = None;
        while let Some(event) = events
            .next()
            .map_err(|error| with_recovery_hint(error, current.as_ref()))?
        {
            if let Some(gtid) = event.gtid() {
                require_same_history(start, &gtid)?;
                current = Some(Transaction {
                    gtid: gtid.clone(),
                    time: event.commit_time(),
                });
                let is_wanted = batch.wants(&gtid);
                if goal.stop_before.as_ref() == Some(&gtid) || is_wanted && ends(&gtid) {
                    batch.next = current;
                    break;
                }
                batch.end = batch.end.followed_by(&gtid);
                if is_wanted {
                    batch.applied = batch.applied.followed_by(&gtid);
                    batch.transactions += 1;
                    batch.last.clone_from(&current);
                }
            }
            batch.bytes = events.offset;
        }
        Ok(batch)
    }

    fn wants(&self, gtid: &Position) -> bool {
        !self.start.reaches(gtid) && !self.goal.skip.contains(gtid)
    }

    /// Writes the relay log. A table is `ignored` until a statement may have changed its engine.
    pub(super) fn write(&self, to: &mut dyn Write, ignored: &mut Tables, stand_ins: &mut StandIns) -> Result<()> {
        let mut write = |bytes: &[u8]| {
            to.write_all(bytes)
                .map_err(|error| Error::os("writing a relay log", error))
        };
        let mut events = Events::open(self.segment)?;
        let mut is_wanted = false;
        let mut definition = Definition::Whole;
        write(&MAGIC)?;
        write(events.description.bytes())?;
        while events.offset < self.bytes
            && let Some(mut event) = events.next()?
        {
            if let Some(gtid) = event.gtid() {
                is_wanted = self.wants(&gtid);
                definition = stand_ins.definition_in(&gtid);
            }
            if !is_wanted {
                continue;
            }
            if let Some(stand_in) = event
                .raw_statement()
                .and_then(|statement| remote_tables::stand_in(&statement, definition))
            {
                event.set_statement(&stand_in);
                stand_ins.is_any_created = true;
            }
            if !ignored.is_empty() {
                if event.table_name().is_some_and(|table| ignored.contains(&table)) {
                    event.set_schema(IGNORED_SCHEMA);
                } else if let Some(statement) = event.statement() {
                    ignored.retain(|(_, table)| !may_name(&statement, table));
                }
            }
            write(event.bytes())?;
        }
        Ok(())
    }

    /// The tables whose rows [`Batch::next`] changes.
    pub(super) fn tables_of_next(&self) -> Result<Tables> {
        let mut events = Events::open(self.segment)?;
        let mut tables = Tables::new();
        while events.next()?.is_some() && events.offset <= self.bytes {}
        while let Some(event) = events.next()?.filter(|event| event.gtid().is_none()) {
            tables.extend(event.table_name());
        }
        Ok(tables)
    }
}

/// Whether the statement may name the table. Compares only ASCII letters and digits, because quoting and character sets change the rest.
fn may_name(statement: &str, table: &str) -> bool {
    let statement = statement.to_ascii_lowercase();
    let table = table.to_ascii_lowercase();
    let mut parts = table.split(|c: char| !c.is_ascii_alphanumeric());
    statement != "begin" && statement != "commit" && parts.all(|part| statement.contains(part))
}

fn with_recovery_hint(error: Error, current: Option<&Transaction>) -> Error {
    match (error, current) {
        (Error::BadCopy(text), Some(Transaction { gtid, time })) => Error::BadCopy(format!(
            "{text}, in or just after transaction {gtid} of {}. Use another node's archive, or --until {gtid}",
            clock::exact(*time)
        )),
        (error, _) => error,
    }
}
