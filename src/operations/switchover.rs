//! `baton switchover [NODE]`: moves the role of the primary, planned.
//!
//! The target gets the highest promotion score, and Pacemaker does the rest. Unlike a constraint, a score cannot be left behind:
//! the agents set theirs again, whatever happens to this command.

use std::time::{Duration, Instant};

use super::Answer;
use crate::context::ClusterContext;
use crate::error::{Result, seconds};
use crate::health::Health;
use crate::health::summary::outlook;
use crate::mysql::admin::overview::{Cure, Overview, Takeover};
use crate::mysql::history::{self, Promotion};
use crate::output::{self, confirm};
use crate::sys::deadline::Deadline;

/// Above the score of a primary, and below Pacemaker's INFINITY.
const CHOSEN: i64 = 900_000;
/// A replica that is further behind catches up before the move, while the primary still takes writes.
const CLOSE: u64 = 2;
const CATCH_UP: Duration = Duration::from_secs(3600);
/// How long Pacemaker may take to begin.
const BEGIN: Duration = Duration::from_secs(15);
/// How long it may take in all: as the promotion in the examples.
const END: Duration = Duration::from_secs(200);
const STEP: Duration = Duration::from_millis(50);

/// Who is primary, and who shall be.
pub(crate) struct Plan {
    pub(crate) from: String,
    pub(crate) to: String,
    remarks: Vec<String>,
}

pub(crate) fn run(context: &mut ClusterContext, wanted: Option<&str>, dry_run: bool, yes: bool) -> Result<Health> {
    let plan = match plan(context, wanted)? {
        Answer::Yes(plan) => plan,
        Answer::No(reason) => {
            output::say_wrapped("", &reason);
            return Ok(Health::Degraded);
        }
    };
    let pause = last_pause(context).map_or("a second".to_owned(), |pause| {
        format!("{}, as the last time", seconds(pause))
    });
    output::say(&format!(
        "{} -> {}: writes pause for about {pause}.",
        plan.from, plan.to
    ));
    for remark in &plan.remarks {
        output::say_wrapped("  ", remark);
    }
    if dry_run {
        output::say("Nothing was changed.");
        return Ok(Health::Fine);
    }
    if !confirm("Go on?", yes)? {
        return Ok(Health::Degraded);
    }
    // It may have taken somebody long to answer.
    context.refresh()?;
    match self::plan(context, Some(&plan.to))? {
        Answer::Yes(now) if now.from == plan.from => carry_out(context, &plan),
        _ => {
            output::say("The cluster has changed meanwhile: look at it again. Nothing was changed.");
            Ok(Health::Degraded)
        }
    }
}

/// How long the last switchover of this cluster took.
fn last_pause(context: &ClusterContext) -> Option<Duration> {
    let promotions = history::read(&context.configuration, &context.resource.id);
    promotions.iter().rev().find_map(Promotion::planned_pause)
}

/// Decides as the promotion will.
pub(crate) fn plan(context: &ClusterContext, wanted: Option<&str>) -> Result<Answer<Plan>> {
    context.status()?;
    let overview = context.overview()?;
    let Some(from) = context
        .primary()
        .filter(|primary| overview.member(primary).is_some_and(|it| it.is_writable()))
    else {
        return Ok(Answer::No(
            "There is no primary that serves: `baton explain` says why.".to_owned(),
        ));
    };
    wanted.map_or(Ok(()), |wanted| context.require(wanted))?;
    if wanted == Some(from.as_str()) {
        return Ok(Answer::No(format!("{from} is primary already. Nothing was changed.")));
    }
    for node in std::iter::once(from.as_str()).chain(wanted) {
        context.require_service(node)?;
    }
    let mut able = overview.without(&[]);
    able.retain(|(node, _)| *node != from && context.is_ready(node));
    able.sort_by_key(|(node, _)| std::cmp::Reverse(context.score(node)));
    let chosen = match wanted {
        Some(wanted) => able.iter().find(|(node, _)| *node == wanted),
        None => able
            .iter()
            .find(|(_, takeover)| !matches!(takeover, Takeover::Refused(_)))
            .or(able.first()),
    };
    let place = wanted.unwrap_or("another node");
    Ok(match chosen {
        None => Answer::No(format!(
            "No server of the database answers on {place}. Nothing was changed."
        )),
        Some((node, Takeover::Refused(reason))) => {
            Answer::No(format!("{node} cannot be promoted: {reason}. Nothing was changed."))
        }
        // Its agent does not want it to be promoted, or only if no other node can be: the highest score would override that.
        Some((node, _)) if is_last_resort(context, &overview, node) => {
            let condition = overview.member(node).and_then(|member| member.condition.as_ref());
            let reason = condition.map_or("its agent has withdrawn it: baton explain", |condition| {
                &condition.reason
            });
            Answer::No(format!("{node} cannot be promoted: {reason}. Nothing was changed."))
        }
        Some((node, _)) => Answer::Yes(Plan {
            remarks: remarks(context, &overview, node, &from),
            to: (*node).to_owned(),
            from,
        }),
    })
}

fn is_last_resort(context: &ClusterContext, overview: &Overview, node: &str) -> bool {
    let condition = overview.member(node).and_then(|member| member.condition.as_ref());
    let needs_data = condition.is_some_and(|condition| condition.cure == Some(Cure::Rebuild));
    needs_data || context.score(node).is_none_or(|score| score < 0)
}

fn remarks(context: &ClusterContext, overview: &Overview, to: &str, from: &str) -> Vec<String> {
    let lag = lag(overview, to).filter(|lag| *lag > CLOSE);
    let behind = lag.map(|lag| format!("{to} is {lag} s behind: first it catches up, while {from} goes on."));
    let (safe, text) = outlook(context, overview, Some(from));
    behind.into_iter().chain((!safe).then_some(text)).collect()
}

fn lag(overview: &Overview, node: &str) -> Option<u64> {
    Some(overview.member(node)?.lag()?.as_secs())
}

/// Moves the role, and waits until clients can write again and the former primary follows.
pub(crate) fn carry_out(context: &mut ClusterContext, plan: &Plan) -> Result<Health> {
    if !catch_up(context, plan)? {
        let from = &plan.from;
        output::say(&format!(
            "{from} is not primary any more. Nothing was changed: baton status"
        ));
        return Ok(Health::Degraded);
    }
    let before = context.score(&plan.to);
    context.set_score(&plan.to, &CHOSEN.to_string())?;
    // One that somebody stopped stays so.
    let served = context.addresses().into_iter().map(|address| address.id);
    let mut watch = Watch {
        addresses: served.filter(|address| context.runs_on(address, &plan.from)).collect(),
        ..Watch::default()
    };
    let began = Deadline::after(BEGIN).poll("the beginning of the switchover", STEP, || {
        context.refresh()?;
        // Its agent may just have told its own. One below 0 says that it does not want to be promoted any more.
        if context
            .score(&plan.to)
            .is_some_and(|score| (0..CHOSEN).contains(&score))
        {
            context.set_score(&plan.to, &CHOSEN.to_string())?;
        }
        Ok(watch.look(context, plan)?.has_begun().then_some(()))
    });
    if began.is_err() {
        context.set_score(
            &plan.to,
            &before.map_or("-INFINITY".to_owned(), |score| score.to_string()),
        )?;
        let why = "Pacemaker did not move the primary: a constraint may hold it, or another transition is going on";
        output::say_wrapped("", &format!("{why}. Everything is as before: `crm_mon` shows more."));
        return Ok(Health::Degraded);
    }
    output::say(&format!("{} takes no more writes.", plan.from));
    let ended = Deadline::after(END).poll("the end of the switchover", STEP, || {
        context.refresh()?;
        Ok(watch.look(context, plan)?.end(plan))
    });
    match ended {
        Ok(primary) if primary == plan.to => {
            let pause = watch.pause.map(seconds).unwrap_or_default();
            output::say(&format!("{} is primary: writes paused for about {pause}.", plan.to));
            settle(context, plan)
        }
        Ok(primary) => {
            let overview = context.overview()?;
            let reason = overview
                .member(&plan.to)
                .and_then(|member| Some(member.condition.as_ref()?.reason.clone()));
            let reason = reason.unwrap_or_else(|| "its log says why".to_owned());
            output::say_wrapped(
                "",
                &format!("{} was not promoted ({reason}). {primary} is primary.", plan.to),
            );
            Ok(Health::Degraded)
        }
        Err(error) => {
            output::say_wrapped("", &format!("{error}. `baton explain` says what is missing."));
            Ok(Health::Critical)
        }
    }
}

/// Waits until the new primary is close to the present one. Returns whether that is still the primary.
fn catch_up(context: &mut ClusterContext, plan: &Plan) -> Result<bool> {
    let node = &plan.to;
    let mut was_behind = false;
    Deadline::after(CATCH_UP).poll(&format!("{node} to catch up"), Duration::from_secs(1), || {
        // Pacemaker may be busy for a moment.
        let Ok(overview) = context.refresh().and_then(|()| context.overview()) else {
            return Ok(None);
        };
        if context.primary().as_ref() != Some(&plan.from) {
            return Ok(Some(false));
        }
        match lag(&overview, node) {
            Some(lag) if lag > CLOSE => {
                if !std::mem::replace(&mut was_behind, true) {
                    output::say(&format!("{node} catches up ({lag} s behind)..."));
                }
                Ok(None)
            }
            // While its receiver connects again, a replica does not know how far behind it is.
            None if was_behind => Ok(None),
            _ => Ok(Some(true)),
        }
    })
}

/// Waits for the former primary. The move is done: that this takes long is no failure of it.
fn settle(context: &mut ClusterContext, plan: &Plan) -> Result<Health> {
    let follows = Deadline::after(BEGIN * 2).poll("the former primary", STEP * 2, || {
        let overview = context.overview()?;
        let member = overview.member(&plan.from);
        let follows = member.is_some_and(|member| member.replicates() && member.source.as_ref() == Some(&plan.to));
        Ok(follows.then_some(()))
    });
    if follows.is_ok() {
        output::say(&format!("{} follows it.", plan.from));
        return Ok(Health::Fine);
    }
    output::say(&format!("{} does not follow it yet: baton status", plan.from));
    Ok(Health::Degraded)
}

/// What was seen of a switchover.
#[derive(Default)]
struct Watch {
    /// Where clients reach the primary.
    addresses: Vec<String>,
    /// When nobody could write any more.
    closed: Option<Instant>,
    pause: Option<Duration>,
    /// Who took over in place of the target.
    other: Option<String>,
}

impl Watch {
    fn look(&mut self, context: &ClusterContext, plan: &Plan) -> Result<&Watch> {
        let overview = context.overview()?;
        let writes = |node: &str| overview.member(node).is_some_and(|member| member.is_writable());
        if writes(&plan.from) && self.closed.is_none() {
            return Ok(self);
        }
        let mut writable = overview.members.iter().filter(|member| member.is_writable());
        let writable = writable.next().map(|member| &member.node);
        let closed = *self.closed.get_or_insert_with(Instant::now);
        self.other = writable.filter(|node| **node != plan.to).cloned();
        let is_reached = || self.addresses.iter().all(|address| context.runs_on(address, &plan.to));
        if writable == Some(&plan.to) && is_reached() {
            self.pause.get_or_insert_with(|| closed.elapsed());
        }
        Ok(self)
    }

    fn has_begun(&self) -> bool {
        self.closed.is_some()
    }

    /// Who is primary; none: it is not over.
    fn end(&self, plan: &Plan) -> Option<String> {
        self.pause.map(|_| plan.to.clone()).or_else(|| self.other.clone())
    }
}
