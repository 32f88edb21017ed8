//! The size and the tables of one transaction in a relay log.

use std::collections::BTreeMap;
use std::io::{self, Seek, SeekFrom};
use std::path::Path;

use super::sample::Sample;
use super::{Event, HEADER, Reader};
use crate::error::{Error, Result};
use crate::mysql::gtid::Position;
use crate::sys::deadline::Deadline;

const TABLE_MAP: u8 = 19;
/// Row events in all their versions, MariaDB's compressed ones included.
const INSERTS: [u8; 4] = [23, 30, 166, 169];
const UPDATES_AND_DELETES: [u8; 9] = [24, 25, 31, 32, 39, 167, 168, 170, 171];

/// Table map events and row events name their table by this number.
type TableId = [u8; 6];

#[derive(Debug, Default)]
pub(crate) struct Outline {
    pub(crate) statement: Option<String>,
    /// It updates or deletes rows, which the applier has to find first.
    pub(crate) searches_rows: bool,
    pub(crate) sample: Sample,
    /// Schema and table.
    names: BTreeMap<TableId, (String, String)>,
    bytes: BTreeMap<TableId, u64>,
}

/// The first transaction whose GTID is `wanted`. `offset` is 0 or the start of an event.
pub(crate) fn outline(
    path: &Path,
    offset: u64,
    deadline: Deadline,
    wanted: impl Fn(&Position) -> bool,
) -> Result<Option<Outline>> {
    let read = || -> io::Result<Option<Outline>> {
        let mut reader = Reader::open(path, 0, deadline)?;
        reader.offset = reader.file.seek(SeekFrom::Start(offset.max(reader.offset)))?;
        let mut found: Option<Outline> = None;
        while let Some(event) = reader.event()? {
            match (event.transaction(), &mut found) {
                (Some(_), Some(_)) => break,
                (Some(next), None) if wanted(&next.gtid) => found = Some(Outline::default()),
                (None, Some(outline)) => outline.add(&event),
                (_, None) => {}
            }
        }
        Ok(found)
    };
    read().map_err(|error| Error::file("cannot read", path, error))
}

impl Outline {
    fn add(&mut self, event: &Event) {
        let Some(table) = event.field(HEADER) else { return };
        let searches_rows = UPDATES_AND_DELETES.contains(&event.kind());
        if searches_rows || INSERTS.contains(&event.kind()) {
            self.searches_rows |= searches_rows;
            *self.bytes.entry(table).or_default() += u64::from(event.length());
            self.sample.add_rows(event);
        } else if event.kind() == TABLE_MAP {
            self.sample.add_table_map(event);
            self.names.extend(table_name(event).map(|name| (table, name)));
        } else if self.statement.is_none() {
            self.statement = event.statement().filter(|statement| statement != "BEGIN");
        }
    }

    pub(crate) fn row_bytes(&self) -> u64 {
        self.bytes.values().sum()
    }

    /// The schema and name of the table with the most row data.
    pub(crate) fn main_table(&self) -> Option<&(String, String)> {
        let (table, _) = self.bytes.iter().max_by_key(|(_, bytes)| **bytes)?;
        self.names.get(table)
    }
}

/// After the table ID and two bytes of flags come schema and table, each with a length byte before it and a NUL after it.
fn table_name(event: &Event) -> Option<(String, String)> {
    let name_at = |at: usize| {
        let [length] = event.field(at)?;
        event.bytes.get(at + 1..=at + usize::from(length))
    };
    let schema = name_at(HEADER + 8)?;
    let table = name_at(HEADER + 8 + schema.len() + 2)?;
    let text = |name| String::from_utf8_lossy(name).into_owned();
    Some((text(schema), text(table)))
}
