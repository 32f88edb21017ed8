//! The format version of stored state, and its JSON encoding. docs/upgrading.md describes the formats.
//!
//! Invariant: no I/O here. A new field is optional and keeps the version. The version rises only when older builds must refuse
//! the value.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Epoch, Record, format1};

/// The format that this build writes, and the newest that it reads.
const CURRENT: u64 = 2;

/// A value with its `format` field.
#[derive(Serialize)]
pub(crate) struct Versioned<'a, T> {
    #[serde(flatten)]
    value: &'a T,
    format: u64,
}

pub(crate) fn versioned<T>(value: &T) -> Versioned<'_, T> {
    Versioned { value, format: CURRENT }
}

/// Why stored state cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Defect {
    #[error("it is empty")]
    Empty,
    #[error("it has format {0}, and this version of baton reads up to format {CURRENT}")]
    UnknownFormat(Value),
    #[error("it is corrupt: {0}")]
    Corrupt(#[from] serde_json::Error),
}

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

/// Reads state that format 1 did not have, or had under another name, such as a node attribute.
pub(crate) fn value<T: DeserializeOwned>(json: impl AsRef<[u8]>) -> Result<T, Defect> {
    current(parse(json.as_ref())?)
}

/// Reads an array in which each entry has its own `format` field.
pub(crate) fn list<T: DeserializeOwned>(text: &str) -> Result<Vec<T>, Defect> {
    let value = parse(text.as_bytes())?;
    check_format(&value)?;
    let entries: Vec<Value> = serde_json::from_value(value)?;
    entries.into_iter().map(current).collect()
}

fn parse(bytes: &[u8]) -> Result<Value, Defect> {
    if bytes.trim_ascii().is_empty() {
        return Err(Defect::Empty);
    }
    Ok(serde_json::from_slice(bytes)?)
}

fn current<T: DeserializeOwned>(value: Value) -> Result<T, Defect> {
    check_format(&value)?;
    Ok(serde_json::from_value(value)?)
}

/// The first release of format 2 wrote no `format` field.
fn check_format(value: &Value) -> Result<(), Defect> {
    match value.get("format") {
        Some(format) if *format != CURRENT => Err(Defect::UnknownFormat(format.clone())),
        Some(_) | None => Ok(()),
    }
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
