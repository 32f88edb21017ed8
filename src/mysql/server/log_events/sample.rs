//! The first row events of a transaction, as a small log of their own in which the server's binlog tool can count rows.

use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::event::{END_OF_STATEMENT, ROW_FLAGS};
use super::{BOOKKEEPING, Event, Reader};
use crate::sys::deadline::Deadline;

/// The sample ends with the row event that reaches this size.
const ENOUGH: u64 = 64 << 10;
/// A larger sample is not read.
const LARGEST: u64 = 2 << 20;

#[derive(Debug, Default)]
pub(crate) struct Sample {
    /// Where its events are in the file. The last one is a row event.
    events: Vec<Range<u64>>,
    /// Table maps that no row event has followed yet.
    table_maps: Vec<Range<u64>>,
    row_bytes: u64,
}

impl Sample {
    pub(super) fn add_table_map(&mut self, event: &Event) {
        if self.row_bytes < ENOUGH {
            self.table_maps.push(extent(event));
        }
    }

    pub(super) fn add_rows(&mut self, event: &Event) {
        if self.row_bytes < ENOUGH {
            self.events.append(&mut self.table_maps);
            self.events.push(extent(event));
            self.row_bytes += u64::from(event.length());
        }
    }

    pub(crate) fn row_bytes(&self) -> u64 {
        self.row_bytes
    }

    /// The events of the file at `path`, after its format descriptions. The tool prints a statement's rows only when it reaches
    /// the statement's end, so the last event is marked as that. The tool does not verify checksums.
    pub(crate) fn as_log(&self, path: &Path, deadline: Deadline) -> io::Result<Vec<u8>> {
        let mut reader = Reader::open(path, 0, deadline)?;
        let mut head = 0..reader.offset;
        while reader.event()?.is_some_and(|event| BOOKKEEPING.contains(&event.kind())) {
            head.end = reader.offset;
        }
        let mut log = Vec::new();
        let mut last_event = 0;
        for part in [&head].into_iter().chain(&self.events) {
            last_event = log.len();
            let size = last_event as u64 + part.end - part.start;
            if size > LARGEST {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
            log.resize(size as usize, 0);
            reader
                .file
                .get_ref()
                .read_exact_at(&mut log[last_event..], part.start)?;
        }
        *log.get_mut(last_event + ROW_FLAGS).ok_or(io::ErrorKind::InvalidData)? |= END_OF_STATEMENT;
        Ok(log)
    }
}

fn extent(event: &Event) -> Range<u64> {
    event.offset..event.offset + u64::from(event.length())
}
