//! `--json` for the commands that change something. With that option, their human-readable text goes to stderr.

use std::os::fd::AsFd;
use std::path::PathBuf;

use nix::unistd::dup2_stdout;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::health::Health;
use crate::output;
use crate::recorder::Recorder;

/// The option is declared here and acted on in `cli`, for all commands at once.
#[derive(Clone, Copy, Default, clap::Args)]
pub(crate) struct ChangeReport {
    /// Print the result as JSON, with whether anything was changed; all other output goes to stderr
    #[arg(long = "json")]
    _json: bool,
}

/// What a command returns. A command without details returns only its `Health`, which converts to this type.
pub(crate) struct CommandResult {
    pub(crate) state: Health,
    pub(crate) details: Details,
}

impl From<Health> for CommandResult {
    fn from(state: Health) -> CommandResult {
        CommandResult {
            state,
            details: Details::default(),
        }
    }
}

/// What `--json` prints. Fields may be added, none is renamed or removed.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Outcome {
    /// The result, matching the exit code.
    state: Health,
    /// Whether the command has changed anything on any node, even if it then failed and rolled back.
    changed: bool,
    /// Why `state` is not `fine`, for people; the wording may change. Absent after a success.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(flatten)]
    details: Details,
}

#[derive(Default, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Details {
    /// Only from `config` and `config show`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) parameters: Option<Vec<Parameter>>,
    /// Only from `config set` and `config reset`: whether this change, or an earlier one, takes effect only at the next `baton restart`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) restart_needed: Option<bool>,
    /// Only from `maintenance`: whether the database is unmanaged on any node now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) maintenance: Option<bool>,
    /// Only from `maintenance off`: manual changes that the cluster undoes or that need a rebuild, and nodes that were not checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) warnings: Option<Vec<String>>,
    /// Only from `promotion`: all database nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) nodes: Option<Vec<NodePreference>>,
    /// Only from `restore --list`: the listed transactions, oldest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) transactions: Option<Vec<Transaction>>,
    /// Only from `report`: the file that it wrote.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) archive: Option<PathBuf>,
    /// Only from `alerts test`: the receivers that did not accept the alert.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failed_receivers: Option<Vec<String>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct NodePreference {
    /// Node name.
    pub(crate) node: String,
    /// `prefer`, `normal` or `never`.
    pub(crate) promotion: &'static str,
}

#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Transaction {
    /// The value for `--until` or `--skip`.
    pub(crate) gtid: String,
    /// When it was logged, in seconds since 1970.
    pub(crate) unix_seconds: i64,
    /// Its statement, or the kind of its row changes; the wording may change.
    pub(crate) description: String,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Parameter {
    /// See [parameters](parameters.md).
    pub(crate) name: String,
    /// The configured value, with passwords redacted; null if the default applies.
    pub(crate) value: Option<String>,
    /// Empty if there is none; null for a name that the agent does not know.
    pub(crate) default: Option<&'static str>,
}

/// Runs a command, and prints its outcome.
pub(crate) fn report(recorder: &Recorder, command: impl FnOnce() -> Result<CommandResult>) -> Result<Health> {
    let failed = |errno| Error::os("redirecting the output", errno);
    let stdout = std::io::stdout().as_fd().try_clone_to_owned();
    let stdout = stdout.map_err(|error| Error::os("redirecting the output", error))?;
    dup2_stdout(std::io::stderr()).map_err(failed)?;
    let result = command();
    dup2_stdout(stdout).map_err(failed)?;
    let CommandResult { state, details } = result?;
    output::say(&output::to_json(&Outcome {
        state,
        changed: recorder.has_changed(),
        error: (state != Health::Fine).then(|| recorder.errors()),
        details,
    })?);
    Ok(state)
}
