//! The moments at which hooks run, and what a node publishes about a failed one: plain data.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Hook {
    PrePromote,
    PostPromote,
    PreDemote,
    PostDemote,
}

impl Hook {
    pub(crate) const ALL: [Hook; 4] = [Hook::PrePromote, Hook::PostPromote, Hook::PreDemote, Hook::PostDemote];

    /// The value of `BATON_EVENT`.
    pub(crate) fn event(self) -> &'static str {
        match self {
            Hook::PrePromote => "pre-promote",
            Hook::PostPromote => "post-promote",
            Hook::PreDemote => "pre-demote",
            Hook::PostDemote => "post-demote",
        }
    }

    pub(crate) fn parameter(self) -> &'static str {
        match self {
            Hook::PrePromote => "pre_promote_hook",
            Hook::PostPromote => "post_promote_hook",
            Hook::PreDemote => "pre_demote_hook",
            Hook::PostDemote => "post_demote_hook",
        }
    }
}

/// The last run of a hook on a node, if it failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HookFailure {
    pub(crate) hook: Hook,
    pub(crate) path: String,
    /// A sentence with the path, the cause and the last line of output.
    pub(crate) reason: String,
    /// The shell command that repeats the run.
    pub(crate) command: String,
    /// The latest epoch at that time.
    pub(crate) epoch: u64,
    /// How many runs in a row have failed.
    pub(crate) count: u32,
    /// Identifies the version of the file that failed.
    pub(crate) revision: Option<String>,
}
