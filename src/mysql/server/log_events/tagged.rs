//! The event that starts a transaction with a tagged GTID (MySQL 8.3 and later).
//!
//! Its body is a message of MySQL's serialization library: three header values, then each field behind its number. The first
//! fields are flags, server UUID, transaction number and tag. Every integer has a variable length, including each byte of the UUID.

use crate::mysql::gtid::mysql::GtidSet;

pub(super) fn gtid(body: &[u8]) -> Option<GtidSet> {
    let mut message = Message(body);
    let _version_size_and_last_required_field = [message.integer()?, message.integer()?, message.integer()?];
    let _flags = message.field(0)?.integer()?;
    let mut uuid = 0;
    message.field(1)?;
    for _ in 0..16 {
        uuid = uuid << 8 | u128::from(message.integer()?);
    }
    // The lowest bit is the sign.
    let number = message.field(2)?.integer()? >> 1;
    let length = usize::try_from(message.field(3)?.integer()?).ok()?;
    let tag = String::from_utf8(message.bytes(length)?.to_vec()).ok()?;
    Some(GtidSet::single(uuid, Some(tag), number))
}

/// The part that has not been read yet.
struct Message<'a>(&'a [u8]);

impl Message<'_> {
    fn field(&mut self, number: u64) -> Option<&mut Self> {
        (self.integer()? == number).then_some(self)
    }

    /// Little endian. The number of trailing one bits in the first byte is the number of bytes that follow.
    fn integer(&mut self) -> Option<u64> {
        let length = self.0.first()?.trailing_ones() as usize + 1;
        let mut bytes = [0; 16];
        bytes[..length].copy_from_slice(self.bytes(length)?);
        u64::try_from(u128::from_le_bytes(bytes) >> length.min(8)).ok()
    }

    fn bytes(&mut self, length: usize) -> Option<&[u8]> {
        self.0.split_off(..length)
    }
}
