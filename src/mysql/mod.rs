//! `ocf:baton:mysql`: a promotable MySQL or MariaDB server.
//!
//! Pacemaker decides which node is promoted and when. This agent proves that the promotion loses nothing, and refuses it
//! otherwise. It never starts a server writable, trusts no pid file, and never restarts a server because its replication is
//! broken.
//!
//! - The OCF agents: this file dispatches to [`agent`]; [`dual_primary`] is the second agent.
//! - Their pure logic: [`decide`], with the data types of [`state`], [`gtid`] and [`config`].
//! - Access to the server: [`server`] has its process, files, connections and SQL dialects.
//! - Work for commands and services: [`backup`], [`rebuild`], [`verify`] and [`admin`]. [`records`] is what they store in the cluster.

pub(crate) mod admin;
mod agent;
pub(crate) mod backup;
mod config;
mod decide;
pub(crate) mod dual_primary;
mod gtid;
mod node;
#[cfg(test)]
mod parser_tests;
pub(crate) mod rebuild;
pub(crate) mod records;
pub(crate) mod server;
mod state;
pub(crate) mod verify;

pub(crate) use agent::host::{directory as state_directory, report_attribute};
pub(crate) use config::{MAX_ACK_LATENCY, MAX_PROBE_LATENCY, SELF_HEAL, heals_itself};
pub(crate) use decide::score;
pub(crate) use decide::slowness::LONGEST_PAUSE;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::ocf::env::Context;
use crate::ocf::notify::Moment;
use crate::ocf::params::Strictness;
use crate::ocf::{self, Action, Agent, OcfCode, Outcome, log};
use agent::host::{self, Host};
use agent::{actions, background, readings, upgrade, watcher};
use config::Config;
use node::ClusterState;
use state::{FailedAction, Role};

pub(crate) const AGENT: Agent = Agent {
    name: "mysql",
    metadata: include_str!("../../ocf-metadata/mysql.xml"),
    params: config::PARAMS,
    actions: &[
        Action::Start,
        Action::Stop,
        Action::Monitor,
        Action::Promote,
        Action::Demote,
        Action::Notify,
        Action::ValidateAll,
        Action::ReloadAgent,
        Action::MetaData,
    ],
    run,
};

/// Runs an action, or the hidden one that a start begins in the background.
pub(crate) fn main(arguments: &[String]) -> ExitCode {
    match arguments.first() {
        Some(word) if word == upgrade::ACTION => upgrade::main(),
        Some(word) if word == background::ACTION => background::worker::main(arguments.get(1)),
        Some(word) if word == watcher::ACTION => watcher::main(arguments),
        Some(word) if word == readings::ACTION => readings::main(arguments.get(1)),
        Some(_) | None => rebuild::main(arguments).unwrap_or_else(|| ocf::serve(&AGENT, arguments)),
    }
}

fn run(action: Action, context: &Context) -> Result<Outcome> {
    if let Some(outcome) = foreign(action, context)? {
        return Ok(outcome);
    }
    if action == Action::Stop {
        return background::stop(context);
    }
    if action == Action::ValidateAll {
        context.parameters(Strictness::RefuseAll).check()?;
    }
    let config = Config::from(context)?;
    if action == Action::ValidateAll {
        return actions::validate::run(context, &config);
    }
    let host = Host::open(context, &config, patience(action, &config))?;
    let _lock = host.share_action_lock();
    if let Some(outcome) = background::intercept(action, &host)? {
        return Ok(outcome);
    }
    if let Err(error) = host.prepare_record() {
        log::warning(&format!("cannot update this node's state record yet: {error}"));
    }
    let resource = host.resource();
    match action {
        Action::Start => {
            let result = start(context, &config, &host);
            host.note_result(FailedAction::Start, &result);
            result
        }
        Action::Monitor => monitor(context, &config, &host),
        Action::Promote => {
            let _lock = host.lock(host::locks::Guarded::Role)?;
            best_effort(
                "add a lost primary's promotion to the history",
                host.note_lost_primary(),
            );
            let result = host.with_promotion_hook(|| actions::unreadable::promote(&host));
            if result.as_ref().is_ok_and(|outcome| outcome.code == OcfCode::Success) {
                best_effort("remember that the CIB is current", host.note_current_cib());
                best_effort("remember the promotion for the history", host.mark_promoted());
                best_effort("tell the connectivity check", host.keep_role_until_reconnected());
            }
            host.note_result(FailedAction::Promote, &result);
            result
        }
        Action::Demote => demote(&host),
        Action::Notify => {
            if actions::undemoted::must_demote_itself(&resource) {
                log::info("Pacemaker takes this primary for a replica and is about to replace it: demoting it now");
                best_effort("prepare the demotion", actions::unreadable::before_demotion(&host));
                demote(&host).map(drop)?;
            }
            let outcome = actions::unreadable::notify(&host);
            match context.notify.moment {
                Some(Moment::PostPromote) => host.run_due_hook(),
                Some(Moment::PreStart) => best_effort("add the promotion to the history", host.note_if_complete()),
                _ => {}
            }
            outcome
        }
        Action::ReloadAgent => actions::reload::run(&resource),
        Action::ValidateAll | Action::Stop | Action::MetaData => Ok(Outcome::SUCCESS),
    }
}

/// For `baton maintain`, while Pacemaker runs no monitor.
pub(crate) fn release_stalled_commits(resource: &Resource, node: &str) -> Result<()> {
    let (context, config) = config::of(resource, node, host::locks::STAND_IN_TIMEOUT)?;
    let host = Host::open(&context, &config, patience(Action::Monitor, &config))?;
    let Some(_lock) = host.try_lock(host::locks::Guarded::Actions)? else {
        return Ok(());
    };
    agent::replication::ackers::check_in_maintenance(&host.resource())
}

fn demote(host: &Host<'_>) -> Result<Outcome> {
    let outcome = host.with_demotion_hooks(|| actions::demote::run(&host.resource()))?;
    best_effort("add the last promotion to the history", host.note_short_epoch());
    best_effort("record the status of the events", host.record_events().map(drop));
    Ok(outcome)
}

fn start(context: &Context, config: &Config, host: &Host<'_>) -> Result<Outcome> {
    best_effort("check whether the CIB is current", host.unseen_nodes().map(drop));
    let placeholder = server::unit::start_placeholder(config, context.deadline);
    best_effort("start the placeholder unit", placeholder);
    rebuild::files::check_whole(&config.datadir)?;
    server::launch::check_host(context, config)?;
    let _lock = server::owner::take(&config.datadir, &context.instance)?;
    let outcome = background::start(host)?;
    // A promotion may come before the first monitor, and a primary needs the watcher's reserve session.
    best_effort("start the crash watcher", watcher::ensure(context, config));
    Ok(outcome)
}

fn monitor(context: &Context, config: &Config, host: &Host<'_>) -> Result<Outcome> {
    // Commands on other nodes reach this agent through a probe.
    if context.probe && context.promotable {
        best_effort("answer a request for a copy", rebuild::give::answer(context));
        best_effort("answer a request for a check", admin::options::answer(context, config));
    }
    if !context.probe {
        best_effort("check the latency", host.check_latency());
        best_effort("run the connectivity check", host.check_connectivity());
    }
    let outcome = actions::unreadable::monitor(host);
    best_effort("check whether the CIB is current", host.unseen_nodes().map(drop));
    best_effort("add the last promotion to the history", host.note_promotion());
    if !context.probe {
        best_effort("publish this node's health for crm_mon", host.show_health());
        best_effort("withdraw an old failure", host.expire_failure());
        let role = match outcome.as_ref().map(|outcome| outcome.code) {
            Ok(OcfCode::RunningPromoted) => Some(Role::Primary),
            Ok(OcfCode::Success) => Some(Role::Replica),
            _ => None,
        };
        if role == Some(Role::Primary) {
            best_effort("outrank the CIBs of absent nodes", host.outrank_absent_cibs());
            host.run_due_hook();
        }
        if role == Some(Role::Replica) {
            best_effort("correct the history", host.retract_proof_of_other_branch());
        }
        if let Some(role) = role {
            best_effort("publish this node's notices", host.update_notices(role));
        }
    }
    // A failure must be reported without delay.
    let works = |outcome: &Outcome| matches!(outcome.code, OcfCode::Success | OcfCode::RunningPromoted);
    if !context.probe && outcome.as_ref().is_ok_and(works) {
        best_effort("start the crash watcher", watcher::ensure(context, config));
        best_effort("reopen rotated logs", server::rotation::reopen_rotated_logs(config));
    }
    if let Err(error) = host.start_automatic_rebuild() {
        log::warning(&format!("cannot start the automatic rebuild of this node: {error}"));
    }
    outcome
}

/// For work that must not change the result of an action.
fn best_effort(purpose: &str, result: Result<()>) {
    if let Err(error) = result {
        log::debug(&format!("cannot {purpose}: {error}"));
    }
}

/// A monitor must notice a server that hangs, also one that begins to hang during the monitor. Its statements are quick, except
/// that stopping a receiver takes a second when the source is dead.
fn patience(action: Action, config: &Config) -> Option<Duration> {
    (action == Action::Monitor).then(|| config.hang_timeout.max(Duration::from_secs(2)))
}

/// The answer where another resource runs its server on this data directory. For this resource nothing runs, and the other's
/// server is left alone.
fn foreign(action: Action, context: &Context) -> Result<Option<Outcome>> {
    let params = context.parameters(Strictness::DefaultForReloadable);
    let Some(datadir) = params.text("datadir").map(Path::new).filter(|path| path.is_absolute()) else {
        return Ok(None);
    };
    let Some(owner) = server::owner::other_owner(datadir, &context.instance)? else {
        return Ok(None);
    };
    // A corrupt owner file names no resource, and must not hide this resource's server.
    if owner.is_empty() || !host::directory(&owner).is_dir() {
        return Ok(None);
    }
    let shown = datadir.display();
    let reason =
        format!("datadir {shown} is already in use by resource {owner}: each resource needs its own data directory");
    Ok(match action {
        Action::Start | Action::Promote => return Err(Error::State(reason)),
        Action::Monitor => Some(Outcome::because(OcfCode::NotRunning, reason)),
        Action::Stop | Action::Demote | Action::Notify => {
            log::warning(&reason);
            Some(Outcome::SUCCESS)
        }
        Action::ValidateAll | Action::ReloadAgent | Action::MetaData => None,
    })
}

#[cfg(test)]
#[path = "../../tests/simulator/mod.rs"]
mod simulator;
