//! `baton accept-loss`: goes on without a proof. `baton confirm-off NODE`: vouches for a node that no device can switch off.

use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::problems::{accept_loss_option, revocation};
use crate::health::summary::summarize;
use crate::mysql::admin::overview::Overview;
use crate::output::{self, ask, confirm};
use crate::sys::clock;
use crate::sys::deadline::Deadline;

/// How long Pacemaker may take to promote a node after that.
const PROMOTION: Duration = Duration::from_secs(200);
const QUORUM: Duration = Duration::from_secs(10);
/// How long it may take to switch a node off, where that works.
const FENCING: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(200);

/// `lost`: the node that is lost for good, for scripts; else it is asked for.
pub(crate) fn accept(context: &mut ClusterContext, lost: Option<&str>) -> Result<Health> {
    if let Some(node) = unclean(context)? {
        output::say_wrapped(
            "",
            &format!("Nobody is promoted before {node} is proven to be off: waiting for that..."),
        );
        let fenced = Deadline::after(FENCING).poll("its fencing", STEP, || {
            context.refresh()?;
            Ok(unclean(context)?.is_none().then_some(()))
        });
        if fenced.is_err() {
            let text = format!("Nothing was changed. If you have looked and {node} is off: baton confirm-off {node}");
            output::say_wrapped("", &text);
            return Ok(Health::Degraded);
        }
    }
    let overview = context.overview()?;
    let primary = summarize(context, &overview).primary;
    if let Some(primary) = primary.filter(|primary| context.is_ready(primary)) {
        output::say(&format!(
            "{primary} is primary: there is nothing to accept. Nothing was changed."
        ));
        return Ok(Health::Degraded);
    }
    let waiting = overview.waiting_for_consent();
    let Some((_, reason)) = waiting.first() else {
        output::say_wrapped(
            "",
            "No node waits for that. `baton explain` says what hinders a promotion. Nothing was changed.",
        );
        return Ok(Health::Degraded);
    };
    let nodes: Vec<&str> = waiting.iter().map(|(node, _)| *node).collect();
    let text = format!("{} would be promoted, but: {reason}.", nodes.join(" or "));
    output::say_wrapped("", &text);
    let epoch = overview.epoch.as_ref();
    let number = epoch.map_or(0, |epoch| epoch.number);
    // A cluster that was set up anew over old data does not know who was primary.
    let is_lost = |node: &String| {
        let answers = overview.member(node).is_some_and(|member| member.silence().is_none());
        !answers || !context.is_ready(node)
    };
    let primary = epoch.map(|epoch| epoch.node.clone());
    // The last primary may run, with the data of a backup.
    let lost_node = || context.nodes().into_iter().find(is_lost);
    let Some(former) = primary.clone().filter(is_lost).or_else(lost_node).or(primary) else {
        output::say_wrapped(
            "",
            "No node is lost: `baton explain` says what hinders a promotion. Nothing was changed.",
        );
        return Ok(Health::Degraded);
    };
    describe_loss(&overview, &nodes, &former);
    let answer = match lost {
        Some(lost) => lost.to_owned(),
        None => ask(
            &format!("To accept that, type the name of the lost node ({former}): "),
            "--lost NODE",
        )?,
    };
    if answer != former {
        output::say(&format!("That is not {former}. Nothing was changed."));
        return Ok(Health::Degraded);
    }
    let (option, number) = (accept_loss_option(context), number.to_string());
    let set = ["--type", "crm_config", "--set-name", "baton", "--name", &option];
    context.change("crm_attribute", &[&set[..], &["--update", &number]].concat())?;
    let promoted = Deadline::after(PROMOTION).poll("a promotion", STEP, || {
        // Pacemaker may be busy for a moment.
        let Ok(overview) = context.refresh().and_then(|()| context.overview()) else {
            return Ok(None);
        };
        Ok(context
            .primary()
            .filter(|primary| overview.member(primary).is_some_and(|member| member.is_writable())))
    });
    match promoted {
        Ok(primary) => output::say(&format!("{primary} is primary.")),
        Err(error) => {
            output::say_wrapped("", &format!("The loss is accepted, but {error}: baton explain"));
            let revocation = revocation(&option);
            output::say(&format!("If {former} comes back, take that back:\n    {revocation}"));
            return Ok(Health::Critical);
        }
    }
    Ok(Health::Fine)
}

/// From when to when: of a machine that is gone, nobody knows its last moment.
fn describe_loss(overview: &Overview, candidates: &[&str], lost: &str) {
    let Some(epoch) = &overview.epoch else { return };
    let (primary, since, baseline) = (&epoch.node, clock::local(&epoch.opened_at), &epoch.baseline);
    let has = |node: &&str| Some(format!("{node} has all up to {}", overview.member(node)?.position()?));
    let known: Vec<String> = candidates.iter().filter_map(has).collect();
    let text = format!(
        "What may be lost for good: the last transactions that {primary} confirmed to clients, between {since} and its end. \
         {primary} had at least {baseline}; {}. If {lost} comes back later with more, it is quarantined and keeps that.",
        known.join("; ")
    );
    output::say_wrapped("", &text);
    output::say_wrapped(
        "",
        "The new primary first applies what it has received. Conflicting rows are overwritten, and a transaction that \
         still fails is skipped and logged.",
    );
}

/// A node that may still run something.
fn unclean(context: &ClusterContext) -> Result<Option<String>> {
    let nodes = &context.status()?.nodes;
    let unclean = nodes.iter().find(|node| node.unclean);
    Ok(unclean.map(|node| node.name.clone()))
}

pub(crate) fn confirm_off(context: &mut ClusterContext, node: &str, yes: bool) -> Result<Health> {
    if wait_for(context, node)? == Wait::Over {
        return not_awaited(node);
    }
    let text = format!(
        "If {node} still runs, there will be two primaries, and their data diverge. Look at the machine itself: it must have no \
         power, or must have been restarted since."
    );
    output::say_wrapped("", &text);
    if !confirm(&format!("Is {node} off?"), yes)? {
        return Ok(Health::Degraded);
    }
    // It may have taken somebody long to look: a node that has come back must not be declared off.
    context.refresh()?;
    let wait = wait_for(context, node)?;
    if wait == Wait::Over {
        return not_awaited(node);
    }
    if wait == Wait::ForBoth {
        // After a boot, each of two nodes waits until it has seen the other one.
        context.change("corosync-cmapctl", &["-s", "quorum.cancel_wait_for_all", "u8", "1"])?;
        Deadline::after(QUORUM).poll("quorum", STEP, || {
            context.refresh()?;
            Ok(context.cluster.as_ref().is_ok_and(|status| status.quorum).then_some(()))
        })?;
    }
    context.change("stonith_admin", &["--confirm", node])?;
    output::say(&format!("{node} counts as off: the cluster goes on."));
    Ok(Health::Fine)
}

/// What the cluster waits for.
#[derive(PartialEq, Eq)]
enum Wait {
    /// That the node is off.
    ForNode,
    /// One of two nodes, after a boot: that it has seen the other one.
    ForBoth,
    Over,
}

/// # Errors
/// When nobody can help by vouching for this node.
fn wait_for(context: &ClusterContext, node: &str) -> Result<Wait> {
    let status = context.status()?;
    let Some(known) = status.node(node) else {
        return Err(Error::State(format!("the cluster has no node {node}")));
    };
    let is_pair = context.votes.is_some_and(|votes| votes.expected == 2);
    match (status.quorum, known.online, known.unclean) {
        (true, true, true) => Err(Error::State(format!("{node} still runs: switch it off first"))),
        (true, _, true) => Ok(Wait::ForNode),
        (true, _, false) => Ok(Wait::Over),
        (false, false, _) if is_pair => Ok(Wait::ForBoth),
        (false, _, _) => {
            let text = "this part of the cluster has no quorum, and nothing goes on before it has: start more nodes";
            Err(Error::State(text.to_owned()))
        }
    }
}

fn not_awaited(node: &str) -> Result<Health> {
    output::say(&format!(
        "The cluster does not wait for {node} to be off. Nothing was changed."
    ));
    Ok(Health::Degraded)
}
