//! Reads the agent's record and epoch in each of their formats.

use super::{Epoch, Record, format1};
pub(crate) use crate::format::{Defect, value, versioned};
use crate::format::{check_format, current, parse};

pub(crate) enum StoredRecord {
    /// Its migration needs the cluster's epoch.
    Format1(Box<format1::OldRecord>),
    Current(Box<Record>),
}

pub(crate) enum StoredEpoch {
    Format1(Epoch),
    Current(Epoch),
}

impl StoredEpoch {
    pub(crate) fn into_epoch(self) -> Epoch {
        let (StoredEpoch::Format1(epoch) | StoredEpoch::Current(epoch)) = self;
        epoch
    }
}

pub(crate) fn record(bytes: &[u8]) -> Result<StoredRecord, Defect> {
    let value = parse(bytes)?;
    if value["format"].is_null() && value["epoch"].is_number() {
        return Ok(StoredRecord::Format1(serde_json::from_value(value)?));
    }
    check_format(&value)?;
    // Every field has a default, so any JSON object would pass as the record of a new replica.
    for field in ["role", "epoch", "acker", "quarantined", "damage"] {
        if value.get(field).is_none() {
            return Err(Defect::Corrupt(serde::de::Error::missing_field(field)));
        }
    }
    Ok(StoredRecord::Current(serde_json::from_value(value)?))
}

pub(crate) fn epoch(text: &str) -> Result<StoredEpoch, Defect> {
    let value = parse(text.as_bytes())?;
    if value["format"].is_null() && value["admissions"].is_number() {
        let old: format1::OldEpoch = serde_json::from_value(value)?;
        return Ok(StoredEpoch::Format1(old.migrate()));
    }
    current(value).map(StoredEpoch::Current)
}

impl Epoch {
    /// An epoch whose details are lost. It claims no proof and no acknowledgement.
    pub(crate) fn unproven(number: u64, node: &str, evidence: &str) -> Epoch {
        Epoch {
            number,
            node: node.to_owned(),
            evidence: evidence.to_owned(),
            ..Epoch::default()
        }
    }
}
