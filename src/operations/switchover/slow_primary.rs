//! `baton replace-slow-primary`: the automatic handover. A replica's monitor starts it when the primary asks for one.
//!
//! It is a switchover without a drain and a warm-up, which a slow node could not do in time.

use std::time::Duration;

use super::watch::Watch;
use super::{MOVE_TIMEOUT, await_beginning, facts_for_move, raise_score};
use crate::cluster::Cluster;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::failover::targets;
use crate::health::obstacles::{Action, successor};
use crate::keys;
use crate::mysql::records::handover::Record;
use crate::mysql::records::stored;
use crate::ocf::env::Env;
use crate::ocf::log;
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock};

/// How long each query to the slow primary may take.
const QUERY_TIMEOUT: Duration = Duration::from_secs(8);
/// The slow node may be Pacemaker's coordinator (DC), and then needs long to schedule its own demotion.
const SCHEDULING_TIMEOUT: Duration = Duration::from_secs(90);
const SCORE_INTERVAL: Duration = Duration::from_millis(500);

/// Runs in the environment of the monitor, whose next run reports an error.
pub(crate) fn run(recorder: &Recorder, resource: Option<&str>) -> Result<Health> {
    let resource = resource.ok_or_else(|| Error::State("this command needs --resource".to_owned()))?;
    let Some(_lock) = Lock::try_take(&keys::HANDOVER_LOCK.path(resource))? else {
        return Ok(Health::Fine);
    };
    log::open(&Env::from_process(), "mysql");
    match take_over_if_possible(recorder, resource) {
        Ok(()) => files::remove(&keys::HANDOVER_ERROR.path(resource))?,
        Err(error) => keys::HANDOVER_ERROR.save(resource, &error.to_string())?,
    }
    Ok(Health::Fine)
}

/// Does nothing if there is an obstacle, which `baton status` reports.
fn take_over_if_possible(recorder: &Recorder, resource: &str) -> Result<()> {
    let mut context = ClusterContext::find(recorder, Some(resource), COMMAND_TIMEOUT)?;
    context.query_timeout = QUERY_TIMEOUT;
    let overview = context.overview()?;
    // The servers may have taken so long to answer that the primary has moved, or has fallen back to asynchronous replication.
    context.refresh()?;
    let Some(epoch) = stored::epoch(&context.configuration, resource)? else {
        return Ok(());
    };
    if overview.epoch.as_ref() != Some(&epoch) || !context.is_primary(&epoch.node) {
        return Ok(());
    }
    let latency = overview
        .member(&epoch.node)
        .and_then(|primary| primary.latency.as_ref());
    if !latency.is_some_and(|latency| latency.needs_handover) {
        return Ok(());
    }
    let node = context.own_name.clone();
    let facts = facts_for_move(&context, &overview);
    if successor(&facts, &targets(&context), Action::Handover) != Ok(&node) {
        return Ok(());
    }

    log::warning(&format!(
        "{} is slow, and its commit rate has fallen: {node} takes over",
        epoch.node
    ));
    let cluster = Cluster::outside_action(context.tools.with(Deadline::after(COMMAND_TIMEOUT)), resource, &node);
    let record = Record {
        at: context.observed_at,
        from: epoch.node.clone(),
        epoch: epoch.number,
    };
    cluster.store(&keys::HANDOVER.name(resource), &record)?;
    // Pacemaker logs this attribute change, and the history takes the cause of the promotion from that log entry.
    cluster.set_private(&keys::SLOW_EPOCH.name(resource), &epoch.number.to_string())?;
    let mut watch = Watch::of(&context, &epoch.node, overview);
    let score = context.score(&node);
    raise_score(&context, &node)?;
    if await_beginning(&mut context, &node, score, &mut watch, SCHEDULING_TIMEOUT)? {
        return keep_score(&mut context, &node, epoch.number);
    }
    let cluster = Cluster::outside_action(context.tools.with(Deadline::after(COMMAND_TIMEOUT)), resource, &node);
    cluster.delete_private(&keys::SLOW_EPOCH.name(resource))?;
    cluster.delete_property(&keys::HANDOVER.name(resource))?;
    Err(Error::State(
        "Pacemaker did not move the primary: a constraint may hold it in place. See crm_mon".to_owned(),
    ))
}

/// Keeps this node's score raised until the handover ends. A slow node takes long to demote, and if this node's monitor set its usual score
/// meanwhile, Pacemaker would keep the slow primary.
fn keep_score(context: &mut ClusterContext, node: &str, old_epoch: u64) -> Result<()> {
    Deadline::after(MOVE_TIMEOUT).poll("the end of the handover", SCORE_INTERVAL, || {
        // Pacemaker's tools time out at times while one node is slow.
        if context.refresh().is_err() {
            return Ok(None);
        }
        let epoch = stored::epoch(&context.configuration, &context.resource.id)?;
        if epoch.is_none_or(|epoch| epoch.number != old_epoch) {
            return Ok(Some(()));
        }
        if let Err(error) = raise_score(context, node) {
            log::debug(&format!("cannot raise the promotion score: {error}"));
        }
        Ok(None)
    })
}
