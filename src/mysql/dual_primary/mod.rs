//! `ocf:baton:dual-primary`: two writable servers that replicate from each other, as a plain clone.
//!
//! In normal operation each commit waits until the peer has received it. Two rules keep a stale server read-only:
//!
//! - A server stops waiting only when its peer is stopped or fenced, and may then record that it has every commit.
//! - A server becomes writable only with that record, or once it has caught up with a peer that waits for it again.
//!
//! Only a recurring monitor makes a server writable. Pacemaker starts that monitor after the peer has handled the notification of
//! the start, and runs one action of a resource at a time. So a peer that saw this node stopped has finished acting on that.

pub(crate) mod address;
mod binlog_state;
mod conflict;
mod decide;
#[cfg(test)]
mod decide_tests;
mod diagnose;
mod host;
pub(crate) mod incidents;
mod lifecycle;
mod lost_ack;
pub(super) mod membership;
pub(super) mod monitor;
pub(super) mod node;
mod observe;
pub(crate) mod record;
pub(crate) mod resolve;
mod schema_changes;

use std::process::ExitCode;

use super::agent::{connectivity, failure, notices, publish};
use super::config::{self, Config};
pub(crate) use super::server::dialect::table::rows::Key;
use super::server::rotation;
use super::side_jobs::{Importance, note_result};
use crate::error::Result;
use crate::ocf::env::Context;
use crate::ocf::params::Strictness;
use crate::ocf::{self, Action, Agent, OcfCode, Outcome};
pub(crate) use conflict::published_rows;
use host::PairHost;
pub(crate) use schema_changes::Baseline;

pub(crate) const AGENT: Agent = Agent {
    name: "dual-primary",
    metadata: include_str!("../../../ocf-metadata/dual-primary.xml"),
    params: config::PARAMS_WITHOUT_ROLES,
    actions: &[
        Action::Start,
        Action::Stop,
        Action::Monitor,
        Action::Notify,
        Action::ValidateAll,
        Action::ReloadAgent,
        Action::MetaData,
    ],
    run,
};

pub(crate) fn main(arguments: &[String]) -> ExitCode {
    match arguments.first() {
        Some(word) if word == schema_changes::ACTION => schema_changes::main(),
        Some(_) | None => ocf::serve(&AGENT, arguments),
    }
}

fn run(action: Action, context: &Context) -> Result<Outcome> {
    if action == Action::Stop {
        return lifecycle::stop(context);
    }
    if action == Action::ValidateAll {
        context.parameters(Strictness::RefuseAll).check()?;
    }
    let config = Config::from(context)?;
    match action {
        Action::ValidateAll => lifecycle::validate(context, &config),
        Action::Monitor if context.probe => lifecycle::probe(context, &config),
        Action::Monitor => recurring_monitor(&PairHost::open(context, &config)?),
        Action::Start => lifecycle::start(&PairHost::open(context, &config)?),
        Action::Notify => membership::notify(&PairHost::open(context, &config)?.node()),
        Action::ReloadAgent => Ok(lifecycle::reload(&PairHost::open(context, &config)?)),
        Action::Stop | Action::Promote | Action::Demote | Action::MetaData => Ok(Outcome::SUCCESS),
    }
}

fn recurring_monitor(pair: &PairHost<'_>) -> Result<Outcome> {
    let resource = &pair.host.resource();
    let safety = |purpose, result| note_result(resource, Importance::Safety, purpose, result);
    let other = |purpose, result| note_result(resource, Importance::Other, purpose, result);
    safety("run the connectivity check", connectivity::check(resource));
    safety("make virtual IPs wait for the backlog", address::enable_check());
    let outcome = monitor::run(&pair.node())?;
    // A failure must be reported without delay.
    if outcome.code == OcfCode::Success {
        other("publish this node's health for crm_mon", publish::health(resource));
        other("withdraw an old failure", failure::expire(resource));
        other(
            "publish this node's notices",
            notices::publish(resource, pair.scheduled_events()),
        );
        other("reopen rotated logs", rotation::reopen_rotated_logs(pair.config));
        safety("start a refused virtual IP again", address::retry_refused(pair));
        other("record failures in the history", incidents::record(pair, &outcome));
        safety("look for schema changes", schema_changes::check(pair));
    } else {
        other("note the failure for the history", incidents::forget_check(pair));
    }
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    #[test]
    fn metadata_and_table_agree() {
        assert_eq!(crate::ocf::metadata::disagreements(&super::AGENT), Vec::<String>::new());
    }
}
