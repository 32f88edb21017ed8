//! The format version of everything that baton stores as JSON. docs/architecture.md describes the formats.
//!
//! A new field is optional and keeps the version. The version rises only when older builds must refuse the value.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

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

/// Reads an object that format 1 did not have.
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

pub(crate) fn parse(bytes: &[u8]) -> Result<Value, Defect> {
    if bytes.trim_ascii().is_empty() {
        return Err(Defect::Empty);
    }
    Ok(serde_json::from_slice(bytes)?)
}

pub(crate) fn current<T: DeserializeOwned>(value: Value) -> Result<T, Defect> {
    check_format(&value)?;
    Ok(serde_json::from_value(value)?)
}

/// Earlier releases wrote no `format` field.
pub(crate) fn check_format(value: &Value) -> Result<(), Defect> {
    match value.get("format") {
        Some(format) if *format != CURRENT => Err(Defect::UnknownFormat(format.clone())),
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
pub(crate) mod released_tests;
