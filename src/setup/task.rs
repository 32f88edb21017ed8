//! What a node does on itself for `baton setup`. Each task may be repeated.

use std::io::Read;

use serde::{Deserialize, Serialize};

use super::QUICK;
use super::adoption::{self, Exchange};
use super::change::Change;
use super::firewall::{self, Round};
use super::look::{self, Question};
use super::prepare;
use super::release::{self, Release};
use super::take_over::{self, Former};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::mysql::admin::provision;

/// Not `Debug`: some have secrets.
#[derive(Serialize, Deserialize)]
pub(super) enum Task {
    Look(Question),
    Knock(Round),
    Change(Vec<Change>),
    /// Stops the server of the distribution, and has the cluster serve the same data. If that fails, the former serves again.
    TakeOver {
        former: Former,
        /// Of Pacemaker, for crmsh.
        configuration: String,
    },
    /// The same where another agent of the cluster serves the data.
    Adopt(Exchange),
    /// Answers whether a server can be started on the data.
    HasCompleteData,
    /// Leaves the cluster.
    Leave,
    /// Goes on without the cluster.
    Release(Release),
    /// Makes the accounts that copies need, on the primary.
    Accounts,
}

/// Reads a task from stdin, and prints its answer.
pub(super) fn main() -> Result<()> {
    let mut text = String::new();
    let read = std::io::stdin().read_to_string(&mut text);
    read.map_err(|error| Error::os("reading the task", error))?;
    let task = serde_json::from_str(&text).map_err(|error| Error::State(format!("no task: {error}")))?;
    crate::output::say(&carry_out(task)?);
    Ok(())
}

fn carry_out(task: Task) -> Result<String> {
    match task {
        Task::Look(question) => return crate::output::shown(&look::look(&question)?),
        Task::Knock(round) => return crate::output::shown(&firewall::play(&round)),
        Task::HasCompleteData => return crate::output::shown(&prepare::has_complete_data()?),
        Task::Change(changes) => changes.iter().try_for_each(Change::carry_out)?,
        Task::TakeOver { former, configuration } => take_over::take_over(&former, &configuration)?,
        Task::Adopt(exchange) => adoption::exchange(&exchange)?,
        Task::Leave => prepare::leave()?,
        Task::Release(release) => release::release(&release)?,
        Task::Accounts => {
            let context = ClusterContext::find(None, QUICK)?;
            provision::make_accounts(&context.resource, &context.own_name)?;
        }
    }
    Ok("null".to_owned())
}
