//! Lists the transactions in a binary log or relay log of either server family. Reads event headers, GTIDs and statements,
//! never rows. SHOW BINLOG EVENTS would need another privilege, and locks the log.

mod outline;
mod sample;
mod tagged;

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;

use crate::error::{Error, Result};
use crate::mysql::gtid::Position;
use crate::mysql::gtid::mariadb::{Gtid, GtidList};
use crate::mysql::gtid::mysql::GtidSet;
use crate::mysql::state::Transaction;
use crate::sys::deadline::Deadline;
use crate::sys::files;
pub(crate) use outline::{Outline, outline};

const MAGIC: [u8; 4] = *b"\xfebin";
/// Timestamp (4 bytes), type (1), server ID (4), length (4), offset of the next event (4), flags (2).
const HEADER: usize = 19;
/// How much of an event is read.
const PREFIX: usize = 4096;

const QUERY: u8 = 2;
const MYSQL_GTID: u8 = 33;
const MYSQL_ANONYMOUS_GTID: u8 = 34;
const MYSQL_TAGGED_GTID: u8 = 42;
const MARIADB_GTID: u8 = 162;
const MARIADB_GTID_LIST: u8 = 163;
const MARIADB_START_ENCRYPTION: u8 = 164;
const GTIDS: [u8; 4] = [MYSQL_GTID, MYSQL_ANONYMOUS_GTID, MYSQL_TAGGED_GTID, MARIADB_GTID];
/// Stop, rotate, format description, XID, previous GTIDs, checkpoint and GTID list events.
const BOOKKEEPING: [u8; 7] = [3, 4, 15, 16, 35, 161, MARIADB_GTID_LIST];

/// The transactions that start at or after `offset` and are `wanted`. In a relay log the offset must be 0.
///
/// # Errors
/// When the file is unreadable or encrypted, and at the deadline.
pub(crate) fn transactions(
    path: &Path,
    offset: u64,
    deadline: Deadline,
    mut wanted: impl FnMut(&Transaction) -> bool,
) -> Result<Vec<Transaction>> {
    let failed = |error| Error::file("cannot read", path, error);
    let mut reader = Reader::open(path, offset, deadline).map_err(failed)?;
    let mut found = Vec::new();
    let mut current: Option<Transaction> = None;
    while let Some(event) = reader.event().map_err(failed)? {
        if let Some(next) = event.transaction() {
            found.extend(current.replace(next).filter(&mut wanted));
        } else if let Some(transaction) = &mut current {
            match event.statement() {
                Some(statement) if statement == "BEGIN" || statement == "COMMIT" => {}
                Some(statement) => transaction.statements.push(statement),
                None => transaction.has_rows |= !BOOKKEEPING.contains(&event.kind()),
            }
        }
    }
    found.extend(current.filter(wanted));
    Ok(found)
}

/// The offsets of the first transaction whose GTID is `wanted`. The last one in the file has no end yet: `u64::MAX`.
pub(crate) fn find(path: &Path, deadline: Deadline, wanted: impl Fn(&Position) -> bool) -> Result<Option<Range<u64>>> {
    let failed = |error| Error::file("cannot read", path, error);
    let mut reader = Reader::open(path, 0, deadline).map_err(failed)?;
    let mut start = None;
    while let Some(event) = reader.event().map_err(failed)? {
        match (start, event.transaction()) {
            (Some(start), Some(next)) => return Ok(Some(start..next.offset)),
            (None, Some(next)) if wanted(&next.gtid) => start = Some(next.offset),
            _ => {}
        }
    }
    Ok(start.map(|start| start..u64::MAX))
}

/// MariaDB's `gtid_binlog_state` at the start of a binary log file. Empty on MySQL.
///
/// # Errors
/// When the file is unreadable or encrypted, or the list does not fit into [`PREFIX`].
pub(crate) fn gtid_list(path: &Path, deadline: Deadline) -> Result<GtidList> {
    let read = || -> io::Result<GtidList> {
        match Reader::open(path, 0, deadline)?.event()? {
            Some(event) if event.kind() == MARIADB_GTID_LIST => event.gtid_list().ok_or(ErrorKind::InvalidData.into()),
            Some(_) => Ok(GtidList::default()),
            None => Err(ErrorKind::UnexpectedEof.into()),
        }
    };
    read().map_err(|error| Error::file("cannot read", path, error))
}

struct Reader {
    file: BufReader<File>,
    offset: u64,
    deadline: Deadline,
}

impl Reader {
    fn open(path: &Path, offset: u64, deadline: Deadline) -> io::Result<Reader> {
        let file = BufReader::new(files::open_regular(path)?);
        let mut reader = Reader {
            file,
            offset: 0,
            deadline,
        };
        let encrypted = || io::Error::other("the log is encrypted or damaged");
        if reader.peek(MAGIC.len())?.is_some_and(|magic| magic != MAGIC) {
            return Err(encrypted());
        }
        reader.advance(MAGIC.len() as u32)?;
        let _format_description = reader.event()?;
        if reader
            .header()?
            .is_some_and(|event| event.kind() == MARIADB_START_ENCRYPTION)
        {
            return Err(encrypted());
        }
        if offset > reader.offset {
            reader.seek_transaction(offset)?;
        }
        Ok(reader)
    }

    /// The offset may be in the middle of an event. A GTID event is recognized by its type and the offset of its own end.
    fn seek_transaction(&mut self, offset: u64) -> io::Result<()> {
        self.offset = self.file.seek(SeekFrom::Start(offset))?;
        while let Some(event) = self.header()? {
            let end = (event.offset as u32).wrapping_add(event.length());
            if GTIDS.contains(&event.kind()) && event.field(13).map(u32::from_le_bytes) == Some(end) {
                break;
            }
            self.advance(1)?;
        }
        Ok(())
    }

    fn event(&mut self) -> io::Result<Option<Event>> {
        let Some(header) = self.header()? else { return Ok(None) };
        let length = header.length() as usize;
        // A power failure may leave zeros at the end.
        if length < HEADER {
            return Ok(None);
        }
        let bytes = self.peek(length.min(PREFIX))?;
        self.advance(header.length())?;
        Ok(bytes.map(|bytes| Event { bytes, ..header }))
    }

    fn header(&mut self) -> io::Result<Option<Event>> {
        let offset = self.offset;
        Ok(self.peek(HEADER)?.map(|bytes| Event { offset, bytes }))
    }

    /// None if the file ends before that, as it does while the server writes it.
    fn peek(&mut self, length: usize) -> io::Result<Option<Vec<u8>>> {
        let mut bytes = Vec::with_capacity(length);
        let read = self.file.by_ref().take(length as u64).read_to_end(&mut bytes)?;
        self.file.seek_relative(-(read as i64))?;
        Ok((read == length).then_some(bytes))
    }

    fn advance(&mut self, length: u32) -> io::Result<()> {
        if self.deadline.expired() {
            return Err(ErrorKind::TimedOut.into());
        }
        self.offset += u64::from(length);
        self.file.seek_relative(length.into())
    }
}

struct Event {
    offset: u64,
    /// At least the header.
    bytes: Vec<u8>,
}

impl Event {
    fn field<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        self.bytes.get(at..)?.first_chunk().copied()
    }

    fn kind(&self) -> u8 {
        self.bytes[4]
    }

    fn length(&self) -> u32 {
        self.field(9).map_or(0, u32::from_le_bytes)
    }

    /// The transaction that this event starts.
    fn transaction(&self) -> Option<Transaction> {
        let server_id = u32::from_le_bytes(self.field(5)?);
        let gtid = match self.kind() {
            MARIADB_GTID => Position::from(GtidList::from_iter([Gtid {
                sequence: u64::from_le_bytes(self.field(HEADER)?),
                domain: u32::from_le_bytes(self.field(HEADER + 8)?),
                server: server_id,
            }])),
            MYSQL_GTID => Position::from(GtidSet::single(
                u128::from_be_bytes(self.field(HEADER + 1)?),
                None,
                u64::from_le_bytes(self.field(HEADER + 17)?),
            )),
            MYSQL_TAGGED_GTID => Position::from(tagged::gtid(&self.bytes[HEADER..]).unwrap_or_default()),
            MYSQL_ANONYMOUS_GTID => Position::default(),
            _ => return None,
        };
        Some(Transaction {
            gtid,
            server_id,
            offset: self.offset,
            ..Transaction::default()
        })
    }

    /// A GTID list event has a count (28 bits, then 4 flags), and 16 bytes for each GTID.
    fn gtid_list(&self) -> Option<GtidList> {
        let count = u32::from_le_bytes(self.field(HEADER)?) & 0x0fff_ffff;
        let gtid = |index: usize| {
            let at = HEADER + 4 + 16 * index;
            Some(Gtid {
                domain: u32::from_le_bytes(self.field(at)?),
                server: u32::from_le_bytes(self.field(at + 4)?),
                sequence: u64::from_le_bytes(self.field(at + 8)?),
            })
        };
        (0..count as usize).map(gtid).collect()
    }

    /// A query event has 13 fixed bytes, session variables, the schema with a NUL, and the statement.
    fn statement(&self) -> Option<String> {
        if self.kind() != QUERY {
            return None;
        }
        let [schema] = self.field(HEADER + 8)?;
        let variables = u16::from_le_bytes(self.field(HEADER + 11)?);
        let start = HEADER + 13 + usize::from(variables) + usize::from(schema) + 1;
        Some(String::from_utf8_lossy(self.without_checksum().get(start..)?).into_owned())
    }

    fn without_checksum(&self) -> &[u8] {
        let (content, checksum) = self.bytes.split_at(self.bytes.len() - 4);
        let mut crc = flate2::Crc::new();
        crc.update(content);
        if checksum == crc.sum().to_le_bytes() {
            content
        } else {
            &self.bytes
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_from_any_offset_finds_exactly_the_later_transactions() {
        let deadline = Deadline::after(std::time::Duration::from_secs(600));
        for name in ["mariadb-10.11.bin", "mysql-9.7.bin"] {
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("tests/fixtures/binlog")
                .join(name);
            let from = |offset| transactions(&path, offset, deadline, |_| true).unwrap();
            let mut later = from(0);
            assert!(later.iter().any(|transaction| transaction.has_rows), "{later:?}");
            for offset in 0..std::fs::metadata(&path).unwrap().len() {
                later.retain(|transaction| transaction.offset >= offset);
                assert_eq!(from(offset), later, "{name} from {offset}");
            }
        }
    }
}
