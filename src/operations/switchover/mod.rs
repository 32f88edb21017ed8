//! `baton switchover [NODE]`: a planned move of the primary.
//!
//! The target gets the highest promotion score, and Pacemaker does the rest. Unlike a constraint, a score cannot be left behind:
//! the agents set theirs again, whatever happens to this command.

pub(crate) mod drain;
pub(crate) mod rollback;
pub(crate) mod slow_primary;
pub(crate) mod warmup;
mod watch;

use std::time::{Duration, Instant};

use self::watch::{Progress, Watch};
use super::Answer;
use crate::cluster::configuration::Configuration;
use crate::context::ClusterContext;
use crate::error::{Result, seconds};
use crate::health::Health;
use crate::health::failover::targets;
use crate::health::model::Summary;
use crate::health::obstacles::{Action, Facts, OldPrimary, successor, without_writable_primary};
use crate::health::summary::summarize;
use crate::mysql::admin::overview::{FailedAction, Overview};
use crate::mysql::records::history::{self, Promotion, REQUEST_LASTS};
use crate::mysql::records::stored;
use crate::operations::consent::Consent;
use crate::output;
use crate::sys::deadline::Deadline;

/// Above the score of a primary, and below Pacemaker's INFINITY.
const TARGET_SCORE: i64 = 900_000;
/// A target with more lag than this catches up before the move, while the primary still accepts writes.
const MAX_LAG_SECONDS: u64 = 2;
const CATCH_UP_TIMEOUT: Duration = Duration::from_hours(1);
/// The timeout of a promotion in the examples, and a little more.
const MOVE_TIMEOUT: Duration = Duration::from_secs(200);
/// How long the new primary may take to add its promotion to the history.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(15);
/// An older plan is checked again.
const PLAN_LIFETIME: Duration = Duration::from_secs(3);
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct Plan {
    pub(crate) from: String,
    pub(crate) to: String,
    old: OldPrimary,
    remarks: Vec<String>,
    /// The nodes that replicate now, and the old primary.
    followers: Vec<String>,
}

pub(crate) fn run(context: &mut ClusterContext, wanted: Option<&str>, consent: Consent) -> Result<Health> {
    if !context.topology().has_switchover() {
        context
            .recorder
            .say_error("Both nodes are primaries. To move clients away from one: baton standby NODE");
        return Ok(Health::Degraded);
    }
    context.settle()?;
    let plan = match plan(context, wanted, OldPrimary::Replicates)? {
        Answer::Yes(plan) => plan,
        Answer::No(reason) => {
            context.recorder.say_error(&reason);
            return Ok(Health::Degraded);
        }
    };
    let promotions = history::read(&context.configuration, &context.resource.id);
    let last_pause = promotions.iter().rev().find_map(Promotion::planned_pause);
    let pause = last_pause.map_or("a second".to_owned(), |pause| {
        format!("{}, as last time", seconds(pause))
    });
    output::say(&format!(
        "{} -> {}: writes will pause for about {pause}.",
        plan.from, plan.to
    ));
    for remark in &plan.remarks {
        output::say_wrapped("  ", remark);
    }
    rollback::warn(context, &plan.from);
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    // The confirmation may have taken a long time.
    context.settle()?;
    match self::plan(context, Some(&plan.to), OldPrimary::Replicates)? {
        Answer::Yes(now) if now.from == plan.from => carry_out(context, &now),
        Answer::No(reason) => {
            let text = format!("The cluster has changed in the meantime. {reason}");
            context.recorder.say_error(&text);
            Ok(Health::Degraded)
        }
        Answer::Yes(_) => {
            context
                .recorder
                .say_error("The cluster has changed in the meantime: rerun the command. Nothing was changed.");
            Ok(Health::Degraded)
        }
    }
}

/// Checks that the target would be promoted, and that the other nodes can replicate from it.
pub(crate) fn plan(context: &ClusterContext, wanted: Option<&str>, old: OldPrimary) -> Result<Answer<Plan>> {
    context.status()?;
    let overview = context.overview()?;
    let refuse = |reason: &str| Ok(Answer::No(format!("{reason}. Nothing was changed.")));
    let facts = facts_for_move(context, &overview);
    let Some(from) = facts.writable_primary().map(|primary| primary.name.clone()) else {
        return refuse(&without_writable_primary(&facts).to_string());
    };
    wanted.map_or(Ok(()), |wanted| context.require(wanted))?;
    if wanted == Some(from.as_str()) {
        return refuse(&format!("{from} is already the primary"));
    }
    for node in std::iter::once(from.as_str()).chain(wanted) {
        context.require_service(node)?;
    }
    let mut targets = targets(context);
    targets.retain(|node| wanted.is_none_or(|wanted| wanted == node));
    let to = match successor(&facts, &targets, |node| Action::Switchover(node, old)) {
        Ok(to) => to.to_owned(),
        Err(reason) => return refuse(&reason),
    };
    let followers = overview
        .members
        .iter()
        .filter(|member| member.node != to && (member.node == from || member.replicates()));
    Ok(Answer::Yes(Plan {
        old,
        remarks: remarks(&summarize(context, &overview), &overview, &to),
        followers: followers.map(|member| member.node.clone()).collect(),
        from,
        to,
    }))
}

/// Also asks each replica whether it has the binary logs that the others would need.
fn facts_for_move(context: &ClusterContext, overview: &Overview) -> Facts {
    let mut facts = Facts::of(context, overview);
    for node in facts
        .nodes
        .iter_mut()
        .filter(|node| !node.needs_switchover && node.refusal.is_none())
    {
        node.refusal = overview.stranded_by(&node.name).map(|(follower, purged)| {
            format!(
                "it has purged binary logs that {follower} still needs (up to {purged}); wait until {follower} has caught up"
            )
        });
    }
    facts
}

fn remarks(summary: &Summary, overview: &Overview, to: &str) -> Vec<String> {
    let channels = summary.primary.as_ref().and_then(|node| overview.other_channels(node));
    let mut remarks = Vec::from_iter(channels.map(|text| format!("The {text}.")));
    for member in &overview.members {
        for work in &member.work {
            remarks.push(format!(
                "On {}, {} is running, and may have to be repeated.",
                member.node, work.kind
            ));
        }
    }
    if let Some(lag) = lag(overview, to).filter(|lag| *lag > MAX_LAG_SECONDS) {
        remarks.push(format!(
            "{to} is {lag} s behind: it catches up first, while writes continue."
        ));
    }
    if let Some(veto) = overview.member(to).and_then(|member| member.notices.veto()) {
        remarks.push(format!("The last promotion of {to} was vetoed: {}", veto.reason));
    } else if !summary.failover_safe {
        remarks.push(summary.summary[1].clone());
    }
    remarks
}

fn lag(overview: &Overview, node: &str) -> Option<u64> {
    Some(overview.member(node)?.lag()?.as_secs())
}

pub(crate) fn carry_out(context: &mut ClusterContext, plan: &Plan) -> Result<Health> {
    let planned = Instant::now();
    // Catches up before the warm-up, because applying a backlog would evict the pages that the warm-up loads.
    if catch_up(context, plan)? {
        warmup::run(context, &plan.from, &plan.to);
    }
    if planned.elapsed() > PLAN_LIFETIME {
        context.settle()?;
        if let Answer::No(reason) = self::plan(context, Some(&plan.to), plan.old)? {
            context.recorder.say_error(&reason);
            return Ok(Health::Degraded);
        }
    }
    move_primary(context, plan)
}

/// Moves the primary without a warm-up, and waits until commits succeed again and the other nodes replicate.
pub(crate) fn move_primary(context: &mut ClusterContext, plan: &Plan) -> Result<Health> {
    let from = &plan.from;
    let to = &plan.to;
    if !catch_up(context, plan)? {
        context.recorder.say_error(&format!(
            "{from} is no longer the primary: see `baton status`. Nothing was changed."
        ));
        return Ok(Health::Degraded);
    }
    let mut watch = Watch::new(context, from)?;
    if !request(context, plan, &mut watch)? {
        let text = "Pacemaker did not move the primary, and its clients were interrupted in vain: a constraint may hold it \
                    in place, or another transition is in progress. See `crm_mon`.";
        context.recorder.say_error(text);
        return Ok(Health::Degraded);
    }
    output::say(&format!("Demoting {from}..."));
    let ended = Deadline::after(MOVE_TIMEOUT).poll("the end of the switchover", POLL_INTERVAL, || {
        Ok(match watch.look(context) {
            Progress::Done(primary) => Some(Some(primary)),
            _ if context.has_left(to) => Some(None),
            Progress::NotBegun | Progress::Unclear | Progress::Moving => None,
        })
    });
    let observed = watch.pause();
    let recorded = if matches!(ended, Ok(Some(_))) {
        recorded_pause(context)
    } else {
        None
    };
    let pause = seconds(recorded.unwrap_or(observed));
    match ended {
        Ok(None) => {
            context.recorder.say_error(&format!(
                "{to} has left the cluster during the switchover: see `baton status`."
            ));
            Ok(Health::Degraded)
        }
        Ok(Some(primary)) if primary == *to => {
            output::say(&format!("{to} is primary: writes paused for about {pause}."));
            await_followers(context, plan)
        }
        Ok(Some(primary)) => {
            let overview = context.overview()?;
            let failure = overview
                .member(to)
                .and_then(|member| member.failure_of(FailedAction::Promote));
            let reason = failure.map_or("see `baton explain`", |failure| &failure.reason);
            let reason = reason.trim_start_matches("not promoted: ").trim_end_matches('.');
            let text =
                format!("{to} was not promoted: {reason}. {primary} is primary; writes paused for about {pause}.");
            context.recorder.say_error(&text);
            Ok(Health::Degraded)
        }
        Err(_) => {
            let summary = summarize(context, &context.overview()?);
            let text = format!(
                "The switchover has not finished after {pause}. {}",
                summary.summary.join(" ")
            );
            context.recorder.say_error(&text);
            for problem in &summary.problems {
                problem.print_as_error(&context.recorder);
            }
            Ok(Health::Critical)
        }
    }
}

/// The pause according to the new primary's log. This command's own measurement includes the time that it takes to notice the end.
fn recorded_pause(context: &ClusterContext) -> Option<Duration> {
    let id = &context.resource.id;
    let deadline = Deadline::after(HISTORY_TIMEOUT);
    let epoch = stored::epoch(&context.configuration, id).ok()??.number;
    let entry = deadline.poll_expensive("the history", || {
        let history = stored::history(&Configuration::ask(&context.tools.with(deadline))?, id)?;
        Ok(history.into_iter().find(|promotion| promotion.epoch == epoch))
    });
    entry.ok()?.downtime()
}

/// Drains the primary and raises the target's score. Returns whether Pacemaker acted on it.
fn request(context: &mut ClusterContext, plan: &Plan, watch: &mut Watch) -> Result<bool> {
    let from = &plan.from;
    let to = &plan.to;
    let before = context.score(to);
    if let Some(drained) = drain::run(context, from, to) {
        watch.held_since = Instant::now().checked_sub(drained.held);
    } else if !watch.look(context).has_begun() {
        raise_score(context, to)?;
    }
    watch.await_usual_move();
    await_beginning(context, to, before, watch, REQUEST_LASTS)
}

/// Returns whether Pacemaker acts on the raised score of `to`. If not, that node gets back the score that it had `before`.
fn await_beginning(
    context: &mut ClusterContext,
    to: &str,
    before: Option<i64>,
    watch: &mut Watch,
    timeout: Duration,
) -> Result<bool> {
    let deadline = Deadline::after(timeout);
    let began = deadline.poll("the beginning of the switchover", POLL_INTERVAL, || {
        if watch.look(context).has_begun() || context.has_left(to) {
            return Ok(Some(()));
        }
        // Raises the score again, because the target's agent may just have overwritten it.
        raise_score(context, to)?;
        Ok(None)
    });
    if began.is_ok() {
        return Ok(true);
    }
    context.set_score(to, &before.map_or("-INFINITY".to_owned(), |score| score.to_string()))?;
    // A slow demotion is invisible until it ends.
    context.await_idle(MOVE_TIMEOUT);
    Ok(watch.look(context).has_begun())
}

/// Returns whether the node now has the highest score. A negative one means that it must not be promoted.
fn raise_score(context: &ClusterContext, node: &str) -> Result<bool> {
    match context.score(node) {
        Some(0..TARGET_SCORE) => context.set_score(node, &TARGET_SCORE.to_string()).map(|()| true),
        score => Ok(score >= Some(TARGET_SCORE)),
    }
}

/// Waits until the target's lag is small. Returns whether the old primary is still the primary.
fn catch_up(context: &mut ClusterContext, plan: &Plan) -> Result<bool> {
    let node = &plan.to;
    let mut was_behind = false;
    Deadline::after(CATCH_UP_TIMEOUT).poll(&format!("the catch-up of {node}"), Duration::from_secs(1), || {
        // Pacemaker may be busy for a moment.
        let overview = context.refresh().and_then(|()| context.overview());
        let (Ok(overview), Ok(_)) = (overview, &context.cluster) else {
            return Ok(None);
        };
        if context.primary().as_ref() != Some(&plan.from) {
            return Ok(Some(false));
        }
        match lag(&overview, node) {
            Some(lag) if lag > MAX_LAG_SECONDS => {
                if !was_behind {
                    was_behind = true;
                    output::say(&format!("Waiting for {node} to catch up ({lag} s behind)..."));
                }
                Ok(None)
            }
            // While its receiver connects again, a replica does not know how far behind it is.
            None if was_behind => Ok(None),
            _ => Ok(Some(true)),
        }
    })
}

fn await_followers(context: &mut ClusterContext, plan: &Plan) -> Result<Health> {
    let mut missing = plan.followers.clone();
    let followed = Deadline::after(REPLICATION_TIMEOUT).poll_expensive("replication", || {
        let overview = context.overview()?;
        missing.retain(|node| {
            let member = overview.member(node);
            !member.is_some_and(|member| member.replicates() && member.source.as_ref() == Some(&plan.to))
        });
        if missing.is_empty() {
            return Ok(Some(()));
        }
        let have_nodes_left = context.refresh().is_ok()
            && (context.has_left(&plan.to) || missing.iter().all(|node| context.has_left(node)));
        Ok(have_nodes_left.then_some(()))
    });
    if followed.is_ok() && missing.is_empty() {
        output::say(&format!("Replicating from {}: {}.", plan.to, plan.followers.join(", ")));
        return Ok(Health::Fine);
    }
    context.recorder.say_error(&format!(
        "Not replicating from {} yet: {}.",
        plan.to,
        missing.join(", ")
    ));
    context.refresh()?;
    let summary = summarize(context, &context.overview()?);
    for problem in &summary.problems {
        problem.print_as_error(&context.recorder);
    }
    Ok(Health::Degraded)
}
