//! What an agent publishes about its own node, so that every node reaches the same verdict: plain data.

use serde::{Deserialize, Serialize};

/// The problem that the last monitor found.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Condition {
    pub(crate) reason: String,
    pub(crate) quarantined: bool,
    #[serde(default)]
    pub(crate) cure: Option<Cure>,
    #[serde(default)]
    pub(crate) kind: ConditionKind,
}

/// The conditions that the health model treats specially.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ConditionKind {
    AdminRefused,
    ApplierBlocked,
    Conflict,
    DiskFull,
    Lagging,
    ReceiverFailed,
    TooFewReplicas,
    WritesLocked,
    /// Also every condition of an older release, and any kind that a newer one adds.
    #[default]
    #[serde(other)]
    Other,
}

/// The command that fixes a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Cure {
    /// Its applier stopped at one row.
    Repair,
    /// Its data must be copied from another node.
    Rebuild,
    /// Its server was started before a setting changed.
    Restart,
    /// Only if the missing data is permanently lost.
    AcceptLoss,
}

/// The last failed start or promotion. Pacemaker keeps only 128 characters of the reason, and this has all of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ActionFailure {
    pub(crate) action: FailedAction,
    pub(crate) reason: String,
    pub(crate) cure: Option<Cure>,
    /// How many times in a row this action has failed.
    pub(crate) attempts: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FailedAction {
    Start,
    Promote,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_of_older_and_newer_releases_are_read() {
        for kind in ["", r#","kind":"not-invented-yet""#] {
            let json = format!(r#"{{"reason":"x","quarantined":false,"cure":null{kind}}}"#);
            let condition: Condition = serde_json::from_str(&json).unwrap();
            assert_eq!(condition.kind, ConditionKind::Other);
        }
    }
}
