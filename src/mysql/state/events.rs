//! Scheduled events, and their status on the last primary: plain data.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A scheduled event on one server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Event {
    /// Schema and name, quoted for SQL.
    pub(crate) name: String,
    /// Quoted for SQL.
    pub(crate) definer: String,
    pub(crate) status: EventStatus,
    /// The Unix time of its last CREATE or ALTER. Replicas store the primary's time.
    pub(crate) altered: u64,
    pub(crate) character_set: String,
    pub(crate) collation: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EventStatus {
    Enabled,
    Disabled,
    /// Every replicated CREATE EVENT or ALTER EVENT has this result, whether it said ENABLE or DISABLE.
    ReplicaSideDisabled,
}

/// The cluster option `baton-RESOURCE-events`: the names of the primary's events, each with its [`Event::altered`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedEvents {
    pub(crate) enabled: BTreeMap<String, u64>,
    pub(crate) disabled: BTreeMap<String, u64>,
}
