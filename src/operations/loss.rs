//! `baton accept-loss`: allows a promotion without proof that the new primary has all commits. `baton confirm-off NODE`: declares that a
//! node is powered off when no device can fence it.

use std::time::Duration;

use super::Answer;
use super::consent::{Consent, end_dry_run};
use super::outcome::ChangeReport;
use crate::cluster::topology::Topology;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::model::Problem;
use crate::health::problems::{accept_loss_option, revocation};
use crate::health::recovery;
use crate::health::summary::summarize;
use crate::mysql::admin::lone_boot::LoneBoot;
use crate::mysql::admin::overview::{Member, Overview};
use crate::mysql::dual_primary::record;
use crate::output::{self, Ticker, ask};
use crate::recorder::Recorder;
use crate::remote;
use crate::sys::clock;

/// How long Pacemaker may take to promote a node after the loss is accepted.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(200);
/// How long `confirm-off` waits for the server of a node that has booted alone.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
/// A node that boots alone looks for the others for 20 s by default.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(90);
/// How long fencing may take, if it works.
const FENCING_TIMEOUT: Duration = Duration::from_secs(60);

const LOST_NODE: &str = "lost node";
const SALVAGE_NOTICE: &str = "The new primary first applies what it has received. Conflicting rows are overwritten, and a \
    transaction that still fails is skipped and logged.";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Name the lost node instead of typing it at the prompt
    #[arg(long, value_name = "NODE")]
    lost: Option<String>,
    /// Show what would happen without changing anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    report: ChangeReport,
}

pub(crate) fn accept(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    await_coordinator(context)?;
    if !await_fencing(context)? {
        return Ok(Health::Degraded);
    }
    if context.primary().is_none() {
        // The agent of a server that is still starting has not refused anything yet.
        for node in context.running_nodes() {
            context.await_transition(&node)?;
        }
    }
    if context.topology() == Topology::DualPrimary {
        return accept_for_pair(context, options);
    }
    let overview = context.overview()?;
    let plan = match plan(context, &overview) {
        Answer::Yes(plan) => plan,
        Answer::No(reason) => {
            context.recorder.say_error(&format!("{reason}. Nothing was changed."));
            return Ok(Health::Degraded);
        }
    };
    for paragraph in &plan.description {
        output::say_wrapped("", paragraph);
    }
    if options.dry_run {
        return Ok(end_dry_run());
    }
    if !confirm_by_node_name(&context.recorder, options.lost.as_deref(), &plan.node, plan.role)? {
        return Ok(Health::Degraded);
    }
    let number = overview.epoch.as_ref().map_or(0, |epoch| epoch.number);
    allow_promotion(context, number, &plan.node)
}

/// What the administrator is asked to accept.
pub(crate) struct Plan {
    description: Vec<String>,
    /// The node whose name the administrator must type to confirm.
    node: String,
    role: &'static str,
}

/// Whether an accepted loss would lead to a promotion in a cluster with a single primary.
pub(crate) fn plan(context: &ClusterContext, overview: &Overview) -> Answer<Plan> {
    let primary = summarize(context, overview).primary;
    if let Some(primary) = primary.filter(|primary| context.is_ready(primary)) {
        return Answer::No(format!("{primary} is primary: there is nothing to accept"));
    }
    let waiting = overview.waiting_for_consent();
    let Some(((_, reason), best)) = waiting.first().zip(overview.best_copy()) else {
        let text =
            "No promotion is blocked by possible data loss. Run `baton explain` to see what prevents a promotion";
        return Answer::No(text.to_owned());
    };
    let kept = &best.member.node;
    if best.is_trusted && !best.rivals.is_empty() {
        let cause = if best.diverged.is_empty() {
            format!("Only {kept} can apply what it has received")
        } else {
            format!("{kept} and {} have diverged", best.diverged.join(" and "))
        };
        let steps = recovery::commands(&best).join("; ");
        return Answer::No(format!("{cause}. To continue with the data of {kept}: {steps}"));
    }
    let nodes: Vec<&str> = waiting.iter().map(|(node, _)| *node).collect();
    let mut description = vec![format!("{} would be promoted, but: {reason}.", nodes.join(" or "))];
    let absent = recovery::absent_nodes(context, overview);
    // A cluster that was set up again over old data has no record of its last primary.
    let last_primary = overview.epoch.as_ref().map(|epoch| &epoch.node);
    let lost = last_primary.filter(|node| absent.contains(node)).or(absent.first());
    // If no node is lost, names the last primary. It may be running with data from a backup, or without its state record.
    let Some(node) = lost.or(last_primary).cloned() else {
        return Answer::No("No node is lost. Run `baton explain` to see what prevents a promotion".to_owned());
    };
    if !best.rivals.is_empty() {
        description.push(format!(
            "{kept} has the most transactions, but is quarantined, so the new primary will lack some. To keep them, run \
             instead: {}",
            recovery::commands(&best).join("; ")
        ));
    }
    if lost.is_some() {
        description.extend(describe_loss(overview, &nodes, &node));
    } else if best.rivals.is_empty() {
        description.push(format!(
            "No node is lost, and the new primary will have every transaction that {kept} has. Any later commit cannot be \
             recovered from this cluster's servers."
        ));
    }
    description.push(SALVAGE_NOTICE.to_owned());
    Answer::Yes(Plan {
        description,
        role: if lost.is_some() { LOST_NODE } else { "last primary" },
        node,
    })
}

fn confirm_by_node_name(recorder: &Recorder, given: Option<&str>, node: &str, role: &str) -> Result<bool> {
    let answer = match given {
        Some(given) => given.to_owned(),
        None => ask(
            &format!("To accept the loss, type the name of the {role} ({node}): "),
            "--lost NODE",
        )?,
    };
    if answer != node {
        recorder.say_error(&format!("The name does not match {node}. Nothing was changed."));
    }
    Ok(answer == node)
}

/// Lets one node of a dual-primary pair become writable without its peer.
fn accept_for_pair(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    let id = context.resource.id.clone();
    let (running, down): (Vec<_>, Vec<_>) = context.nodes().into_iter().partition(|node| context.runs_on(&id, node));
    let ([node], [lost], None) = (&running[..], &down[..], context.primary()) else {
        context
            .recorder
            .say_error("No read-only node is waiting for a stopped peer: see baton status. Nothing was changed.");
        return Ok(Health::Degraded);
    };
    if *node != context.own_name {
        let mut arguments = vec!["accept-loss", "--resource", &id];
        arguments.extend(options.dry_run.then_some("--dry-run"));
        arguments.extend(options.lost.iter().flat_map(|given| ["--lost", given]));
        return remote::interactive(&context.recorder, node, &arguments);
    }
    let text = format!(
        "{node} will apply what it has received, and become writable. It may lack whatever {lost} committed while {node} was \
         down, and the last commits before an outage of both. If {lost} comes back, these are applied late and may conflict."
    );
    output::say_wrapped("", &text);
    let roles = context.roles()?;
    if options.dry_run {
        return Ok(end_dry_run());
    }
    if !confirm_by_node_name(&context.recorder, options.lost.as_deref(), lost, LOST_NODE)?
        || !context.still_has(&roles)?
    {
        return Ok(Health::Degraded);
    }
    context.recorder.note_change();
    record::accept_loss(&context.resource, node)?;
    context.wait_until(
        &format!("{node} to become writable (see baton status)"),
        PROMOTION_TIMEOUT,
        |context| Ok(context.is_primary(node).then_some(())),
    )?;
    output::say(&format!("{node} accepts writes."));
    Ok(Health::Fine)
}

/// Waits until Pacemaker has elected a coordinator (DC). Until then, it lists every node as lost, and reports no quorum.
fn await_coordinator(context: &mut ClusterContext) -> Result<()> {
    if !context.pacemaker_runs || context.status().is_ok_and(|status| status.has_coordinator) {
        return Ok(());
    }
    output::say("Pacemaker has just started. Waiting while it looks for the other nodes...");
    context.wait_until("Pacemaker's election", ELECTION_TIMEOUT, |context| {
        Ok(context.status()?.has_coordinator.then_some(()))
    })?;
    // The votes may have changed too.
    *context = context.find_again()?;
    Ok(())
}

/// Waits for the fencing of an unclean node, if there is one. Returns whether a promotion is possible now.
fn await_fencing(context: &mut ClusterContext) -> Result<bool> {
    let Some(node) = unclean(context)? else { return Ok(true) };
    // Without quorum, Pacemaker fences nothing.
    if context.status()?.quorum {
        output::say_wrapped(
            "",
            &format!("No node can be promoted until {node} is fenced. Waiting for that..."),
        );
        let fenced = context.wait_until("fencing", FENCING_TIMEOUT, |context| {
            Ok(unclean(context)?.is_none().then_some(()))
        });
        if fenced.is_ok() {
            return Ok(true);
        }
    }
    let text = "it is lost and not fenced, so nothing was changed. If you have verified that it is powered off:";
    Problem::on(&node, text, Some(format!("baton confirm-off {node}"))).print_as_error(&context.recorder);
    Ok(false)
}

/// Accepts the loss for the epoch with this number, and waits for a writable primary.
fn allow_promotion(context: &mut ClusterContext, number: u64, former: &str) -> Result<Health> {
    let option = accept_loss_option(context);
    let number = number.to_string();
    context.change().set_own_option(&option, Some(&number))?;
    let promoted = context.wait_until("a promotion", PROMOTION_TIMEOUT, |context| {
        let overview = context.overview()?;
        Ok(context
            .primary()
            .filter(|primary| overview.member(primary).is_some_and(|member| member.is_writable())))
    });
    match promoted {
        Ok(primary) => output::say(&format!("{primary} is primary.")),
        Err(error) => {
            context.recorder.say_error(&format!(
                "The loss is accepted, but {error}. For the reason, run: baton explain"
            ));
            let revocation = revocation(&option);
            output::say(&format!(
                "If {former} comes back, revoke the acceptance:\n    {revocation}"
            ));
            return Ok(Health::Critical);
        }
    }
    Ok(Health::Fine)
}

/// Describes the period whose transactions may be lost. The time of a lost node's last commit is unknown.
fn describe_loss(overview: &Overview, candidates: &[&str], lost: &str) -> Option<String> {
    let epoch = overview.epoch.as_ref()?;
    let primary = &epoch.node;
    let since = clock::local(&epoch.opened_at);
    let baseline = &epoch.baseline;
    let describe_position = |node: &&str| {
        Some(format!(
            "{node} has everything up to {}",
            overview.member(node)?.position()?
        ))
    };
    let known: Vec<String> = candidates.iter().filter_map(describe_position).collect();
    let is_stale = |member: &Member| member.has(Code::BootedAlone) || member.has(Code::EpochReverted);
    let at_risk = if overview.members.iter().any(is_stale) {
        format!("everything that {lost} has committed without this node, over however many hours or days")
    } else {
        format!(
            "the last transactions that {primary} committed between {since} and its failure. {primary} had at least {baseline}"
        )
    };
    Some(format!(
        "These may be permanently lost: {at_risk}; {}. If {lost} comes back with additional transactions, it is quarantined \
         and keeps them. Do not boot it while the new primary is off: it may serve its own data again.",
        known.join("; ")
    ))
}

/// A node that is lost and not fenced, so it may still run resources.
fn unclean(context: &ClusterContext) -> Result<Option<String>> {
    let nodes = &context.status()?.nodes;
    let unclean = nodes.iter().find(|node| node.unclean);
    Ok(unclean.map(|node| node.name.clone()))
}

pub(crate) fn confirm_off(context: &mut ClusterContext, node: &str, consent: Consent) -> Result<Health> {
    await_coordinator(context)?;
    let lone_boot = match wait_for(context, node)? {
        Wait::Over => return not_awaited(&context.recorder, node),
        Wait::ForNode => LoneBoot::NotApplicable,
        Wait::ForBoth => context.overview()?.lone_boot,
    };
    if let Some(text) = lone_boot.describe(&context.own_name, node) {
        output::say_wrapped("", &text);
    }
    let text = format!(
        "If {node} is still running, there will be two primaries and their data will diverge (split-brain). Check the \
         machine itself: it must be powered off, or have rebooted since it was lost."
    );
    output::say_wrapped("", &text);
    if let Some(health) = consent.declined(&context.recorder, &format!("Is {node} powered off?"))? {
        return Ok(health);
    }
    // Checks again, because the confirmation may have taken a long time: a node that has come back must not be declared off.
    context.refresh()?;
    let wait = wait_for(context, node)?;
    if wait == Wait::Over {
        return not_awaited(&context.recorder, node);
    }
    if wait == Wait::ForBoth {
        cancel_wait_for_all(context)?;
    }
    context.change().confirm_off(node)?;
    if lone_boot == LoneBoot::NeedsConsent {
        output::say(&format!("{node} is marked as fenced. Starting the server read-only..."));
        advise_after_start(context, node);
    } else {
        output::say(&format!("{node} is marked as fenced: the cluster can now recover."));
    }
    Ok(Health::Fine)
}

/// Gives quorum to one of two nodes, which after a boot waits until it has seen the other one.
pub(crate) fn cancel_wait_for_all(context: &mut ClusterContext) -> Result<()> {
    context.change().cancel_wait_for_all()?;
    context.wait_until("quorum", QUORUM_TIMEOUT, |context| {
        Ok(context.status()?.quorum.then_some(()))
    })
}

/// Waits for the agent's verdict, and prints the next step. `baton accept-loss` works only once the agent has refused the promotion.
fn advise_after_start(context: &mut ClusterContext, peer: &str) {
    let mut is_refused = await_verdict(context);
    if is_refused.is_err() && context.await_transition(&context.own_name.clone()).is_ok() {
        is_refused = await_verdict(context);
    }
    match is_refused {
        Ok(true) => output::say(&format!(
            "Start {peer} if you can. If its data is permanently lost: baton accept-loss"
        )),
        Ok(false) | Err(_) => output::say("For the next step, run: baton status"),
    }
}

/// Returns whether the agent refuses the promotion.
fn await_verdict(context: &mut ClusterContext) -> Result<bool> {
    let _ticker = Ticker::start();
    context.wait_until("the server", START_TIMEOUT, |context| {
        if context.primary().is_some() || !context.is_ready(&context.own_name) {
            return Ok(Some(false));
        }
        let overview = context.overview()?;
        // A startup that takes a few seconds reports its progress first.
        let is_verdict = |member: &Member| member.condition.is_some() && member.transition().is_none();
        let has_reported = overview.members.iter().any(is_verdict);
        Ok(has_reported.then(|| !overview.waiting_for_consent().is_empty()))
    })
}

/// What the cluster waits for.
#[derive(PartialEq, Eq)]
enum Wait {
    /// The cluster waits for confirmation that the node is off.
    ForNode,
    /// One of two nodes has booted, and waits until it has seen the other node.
    ForBoth,
    Over,
}

/// # Errors
/// When confirming that this node is off cannot help.
fn wait_for(context: &ClusterContext, node: &str) -> Result<Wait> {
    let status = context.status()?;
    let Some(known) = status.node(node) else {
        return Err(Error::State(format!("the cluster has no node {node}")));
    };
    let is_pair = context.votes.is_some_and(|votes| votes.expected == 2);
    match (status.quorum, known.online, known.unclean) {
        (true, true, true) => Err(Error::State(format!("{node} is still running: power it off first"))),
        (true, _, true) => Ok(Wait::ForNode),
        (true, _, false) => Ok(Wait::Over),
        (false, false, _) if is_pair => Ok(Wait::ForBoth),
        (false, _, _) => {
            let text = "this partition has no quorum, and cannot run resources without it: start more nodes";
            Err(Error::State(text.to_owned()))
        }
    }
}

fn not_awaited(recorder: &Recorder, node: &str) -> Result<Health> {
    recorder.say_error(&format!(
        "The cluster is not waiting for {node} to be fenced. Nothing was changed."
    ));
    Ok(Health::Degraded)
}
