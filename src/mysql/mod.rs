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
mod side_jobs;
pub(crate) mod state;
pub(crate) mod verify;

pub(crate) use agent::background::job::{Failure as StartFailure, Job};
pub(crate) use config::{MAX_ACK_LATENCY, MAX_PROBE_LATENCY, SELF_HEAL, heals_itself};
pub(crate) use decide::connectivity::Connectivity;
pub(crate) use decide::score;
pub(crate) use decide::slowness::LONGEST_PAUSE;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::cluster::key::state_directory;
use crate::error::{Error, Result};
use crate::keys;
use crate::ocf::env::Context;
use crate::ocf::notify::Moment;
use crate::ocf::params::Strictness;
use crate::ocf::{self, Action, Agent, OcfCode, Outcome, log};
use agent::host::Host;
use agent::{
    actions, background, connectivity, early_vip, events, failure, history, hooks, locks, moved_data, readings,
    upgrade, watcher,
};
use config::Config;
use node::{ClusterState, StoredState};
use state::FailedAction;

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
    if let Some(outcome) = outcome_for_foreign_datadir(action, context)? {
        return Ok(outcome);
    }
    if action == Action::Stop {
        let result = background::stop(context);
        best_effort(
            "admit the clients of the virtual IP",
            early_vip::admit_clients(&context.instance),
        );
        return result;
    }
    if action == Action::ValidateAll {
        context.parameters(Strictness::RefuseAll).check()?;
    }
    let config = Config::from(context)?;
    if action == Action::ValidateAll {
        return actions::validate::run(context, &config);
    }
    let result = run_on_server(action, context, &config);
    best_effort(
        "hold or admit the clients of the virtual IP",
        early_vip::after_action(action, context, config.replication.port, &result),
    );
    result
}

fn run_on_server(action: Action, context: &Context, config: &Config) -> Result<Outcome> {
    let host = Host::open(context, config, query_timeout(action, config))?;
    let _lock = locks::share_for_action(context);
    if let Some(outcome) = background::intercept(action, &host)? {
        return Ok(outcome);
    }
    if let Err(error) = host.prepare_record() {
        log::warning(&format!("cannot update this node's state record yet: {error}"));
    }
    let resource = host.resource();
    match action {
        Action::Start => {
            let result = start(context, config, &host);
            failure::note_result(&resource, FailedAction::Start, &result);
            result
        }
        Action::Monitor => side_jobs::around(&resource, || actions::unreadable::monitor(&host)),
        Action::Promote => {
            let _lock = locks::take(context, keys::ROLE_LOCK)?;
            best_effort(
                "add a lost primary's promotion to the history",
                history::note_lost_primary(&resource),
            );
            let result = hooks::around_promotion(&resource, || actions::unreadable::promote(&host));
            if result.as_ref().is_ok_and(|outcome| outcome.code == OcfCode::Success) {
                best_effort("remember that the CIB is current", host.note_current_cib());
                best_effort(
                    "remember the promotion for the history",
                    history::mark_promoted(&resource),
                );
                best_effort(
                    "tell the connectivity check",
                    connectivity::keep_role_until_reconnected(&resource),
                );
            }
            failure::note_result(&resource, FailedAction::Promote, &result);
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
                Some(Moment::PostPromote) => hooks::run_due(&resource),
                Some(Moment::PreStart) => {
                    best_effort("add the promotion to the history", history::note_if_complete(&resource))
                }
                _ => {}
            }
            outcome
        }
        Action::ReloadAgent => actions::reload::run(&resource),
        Action::ValidateAll | Action::Stop | Action::MetaData => Ok(Outcome::SUCCESS),
    }
}

/// For `baton maintain`, while Pacemaker runs no monitor.
pub(crate) fn check_in_maintenance(resource: &Resource, node: &str) -> Result<()> {
    let (context, config) = config::of(resource, node, locks::STAND_IN_TIMEOUT)?;
    // An administrator may make this node the primary by hand.
    best_effort(
        "admit the clients of the virtual IP",
        early_vip::admit_clients(&context.instance),
    );
    let host = Host::open(&context, &config, query_timeout(Action::Monitor, &config))?;
    let Some(_lock) = locks::try_take(&context, keys::ACTIONS_LOCK)? else {
        return Ok(());
    };
    agent::replication::semi_sync_replicas::check_in_maintenance(&host.resource())
}

fn demote(host: &Host<'_>) -> Result<Outcome> {
    let resource = host.resource();
    let outcome = hooks::around_demotion(&resource, || actions::demote::run(&resource))?;
    best_effort(
        "add the last promotion to the history",
        history::note_short_epoch(&resource),
    );
    best_effort("record the status of the events", events::record(&resource).map(drop));
    Ok(outcome)
}

fn start(context: &Context, config: &Config, host: &Host<'_>) -> Result<Outcome> {
    best_effort("check whether the CIB is current", host.unseen_nodes().map(drop));
    let placeholder = server::unit::start_placeholder(config, context.deadline);
    best_effort("start the placeholder unit", placeholder);
    rebuild::files::check_whole(&config.datadir)?;
    moved_data::follow(&context.instance, config, host)?;
    server::launch::check_host(context, config)?;
    let _lock = server::owner::take(&config.datadir, &context.instance)?;
    let outcome = background::start(host)?;
    // A promotion may come before the first monitor, and a primary needs the watcher's reserve session.
    best_effort("start the crash watcher", watcher::ensure(context, config));
    Ok(outcome)
}

/// For work that must not change the result of an action. `side_jobs.rs` has the work that each monitor repeats.
fn best_effort(purpose: &str, result: Result<()>) {
    if let Err(error) = result {
        log::info(&format!("cannot {purpose}: {error}"));
    }
}

/// A monitor must notice a server that hangs, also one that begins to hang during the monitor. Its statements are quick, except
/// that stopping a receiver takes a second when the source is dead.
fn query_timeout(action: Action, config: &Config) -> Option<Duration> {
    match action {
        Action::Monitor => Some(config.hang_timeout.max(Duration::from_secs(2))),
        // A demotion that timed out would get the node fenced.
        Action::Demote => Some(config.hang_timeout.max(config.write_timeout)),
        _ => None,
    }
}

/// The action's result if another resource runs its server on this data directory. This resource then counts as not running, and the other
/// server is left alone.
fn outcome_for_foreign_datadir(action: Action, context: &Context) -> Result<Option<Outcome>> {
    let params = context.parameters(Strictness::DefaultForReloadable);
    let Some(datadir) = params.text("datadir").map(Path::new).filter(|path| path.is_absolute()) else {
        return Ok(None);
    };
    let Some(owner) = server::owner::other_owner(datadir, &context.instance)? else {
        return Ok(None);
    };
    // A corrupt owner file names no resource, and must not hide this resource's server.
    if owner.is_empty() || !state_directory(&owner).is_dir() {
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
#[path = "../../tests/suites/simulator/mod.rs"]
mod simulator;
