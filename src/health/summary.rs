//! `baton status`: whether the database is fine, whether a failover now would lose anything, and what is wrong.

use serde::Serialize;

use super::problems::{Problem, problems};
use super::{Health, backlog};
use crate::cluster::status::{Node, Status};
use crate::context::ClusterContext;
use crate::mysql::admin::overview::{Backlog, Member, Overview, Takeover};
use crate::sys::clock;

/// What `--json` prints. Fields may be added, none is renamed or removed.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Summary {
    /// Pacemaker resource ID of the database.
    pub(crate) resource: String,
    /// Overall health, matching the exit code.
    pub(crate) state: Health,
    /// The primary node; null if there is none.
    pub(crate) primary: Option<String>,
    /// Whether the primary could fail now without losing a committed transaction.
    pub(crate) failover_safe: bool,
    /// Estimated seconds without writes if the primary's server crashed now; null if unknown or without a successor.
    pub(crate) failover_seconds: Option<u64>,
    /// The line about that.
    #[serde(skip)]
    pub(crate) estimate: Option<String>,
    /// The first two lines of the text output.
    pub(crate) summary: Vec<String>,
    /// One entry for each database node.
    pub(crate) nodes: Vec<Row>,
    /// Current problems, most important first.
    pub(crate) problems: Vec<Problem>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Row {
    /// Node name.
    pub(crate) node: String,
    /// One of `primary`, `replica`, `waits`, `quarantined`, `writable`, `no answer`, `paused` (in standby), `joins`,
    /// `off` or `lost`; see [node states](concepts.md#node-states).
    pub(crate) role: &'static str,
    /// Whether this replica sends semi-sync acknowledgements.
    pub(crate) acknowledges: bool,
    /// Replication lag in seconds; null for the primary or if unknown.
    pub(crate) seconds_behind: Option<u64>,
    /// Transactions behind the primary; null for the primary or if unknown.
    pub(crate) transactions_behind: Option<u64>,
    /// Null unless the applier is more than one monitor interval behind.
    pub(crate) backlog: Option<Backlog>,
}

pub(crate) fn summarize(context: &ClusterContext, overview: &Overview) -> Summary {
    let (primary, first, first_state) = headline(context, overview);
    let (safe, second) = outlook(context, overview, primary.as_deref());
    let problems = problems(context, overview, primary.as_deref());
    let state = match &primary {
        _ if first_state > Health::Fine => first_state,
        Some(_) if !safe || !problems.is_empty() => Health::Degraded,
        Some(_) => Health::Fine,
        None => Health::Critical,
    };
    let serving = primary.as_deref().filter(|_| first_state == Health::Fine);
    let successor = serving.and_then(|primary| successor(context, overview, primary));
    let failover_seconds = successor.and_then(|member| backlog::failover_seconds(context, member.backlog.as_ref()));
    Summary {
        failover_seconds,
        estimate: successor.map(|_| backlog::estimate(failover_seconds)),
        resource: context.resource.id.clone(),
        state,
        failover_safe: safe,
        summary: vec![first, second],
        nodes: context
            .nodes()
            .iter()
            .map(|node| row(context, overview, node, primary.as_deref()))
            .collect(),
        problems,
        primary,
    }
}

/// The node that Pacemaker would promote if the primary failed now.
fn successor<'a>(context: &ClusterContext, overview: &'a Overview, primary: &str) -> Option<&'a Member> {
    let mut left = overview.without(&[primary]);
    left.retain(|(node, takeover)| !matches!(takeover, Takeover::Refused(_)) && context.held_back(node).is_none());
    let (node, _) = left.into_iter().max_by_key(|(node, _)| context.score(node))?;
    overview.member(node)
}

/// The primary, and the sentence about it.
fn headline(context: &ClusterContext, overview: &Overview) -> (Option<String>, String, Health) {
    let writable: Vec<&str> = overview
        .members
        .iter()
        .filter(|member| member.is_writable())
        .map(|member| member.node.as_str())
        .collect();
    let status = match &context.cluster {
        Ok(status) => status,
        Err(_) => {
            let here = format!("Pacemaker does not answer on this node, {}", context.own_name);
            return match writable[..] {
                [primary] => (
                    Some(primary.to_owned()),
                    format!("{here}. {primary} accepts writes."),
                    Health::Degraded,
                ),
                _ => (None, format!("{here}, and no server accepts writes."), Health::Critical),
            };
        }
    };
    if !status.has_coordinator {
        let text = "Pacemaker has just started here, and looks for the other nodes.".to_owned();
        return (None, text, Health::Critical);
    }
    if !status.quorum {
        let here: Vec<&str> = status
            .nodes
            .iter()
            .filter(|node| node.online)
            .map(|node| node.name.as_str())
            .collect();
        let text = format!(
            "This part of the cluster ({}) has no quorum: it decides nothing and serves nobody.",
            here.join(", ")
        );
        return (None, text, Health::Critical);
    }
    match (context.primary(), &writable[..]) {
        (_, [_, _, ..]) => {
            let text = format!("{} accept writes: there must be one only.", writable.join(" and "));
            (None, text, Health::Critical)
        }
        (Some(primary), [writable]) if primary == *writable => serving(context, overview, primary),
        (Some(primary), []) if !status.node(&primary).is_some_and(Node::is_ready) => {
            let text = format!("{primary}, the primary, is lost: nobody can write.");
            (Some(primary), text, Health::Critical)
        }
        (Some(primary), _) => {
            let silence = overview.member(&primary).and_then(Member::silence);
            let text = match silence {
                Some(why) => format!("{primary} is primary, but does not answer {}: {why}.", context.own_name),
                None => format!("{primary} is primary, but does not accept writes: its server is read-only."),
            };
            (Some(primary), text, Health::Critical)
        }
        (None, _) => (
            None,
            "No node is primary: nobody can write.".to_owned(),
            Health::Critical,
        ),
    }
}

/// The same where there is one that takes writes. Clients may not reach it all the same.
fn serving(context: &ClusterContext, overview: &Overview, primary: String) -> (Option<String>, String, Health) {
    let (since, serves) = (since(overview, &primary), serves(context, &primary));
    let health = match serves.is_empty() && !context.addresses().is_empty() {
        true => Health::Critical,
        false => Health::Fine,
    };
    let text = format!("{primary} is primary{since}{serves}.");
    (Some(primary), text, health)
}

fn since(overview: &Overview, primary: &str) -> String {
    let epoch = overview.epoch.as_ref().filter(|epoch| epoch.node == primary);
    epoch
        .map(|epoch| format!(" since {}", clock::local(&epoch.opened_at)))
        .unwrap_or_default()
}

/// The addresses at which clients reach the primary.
fn serves(context: &ClusterContext, primary: &str) -> String {
    let addresses = context
        .addresses()
        .into_iter()
        .filter(|address| context.runs_on(&address.id, primary));
    let addresses: Vec<String> = addresses
        .filter_map(|address| address.parameters.get("ip").cloned())
        .collect();
    match addresses.is_empty() {
        true => String::new(),
        false => format!(" and serves {}", addresses.join(", ")),
    }
}

/// Whether a failover now would lose nothing, and the sentence about it.
pub(crate) fn outlook(context: &ClusterContext, overview: &Overview, primary: Option<&str>) -> (bool, String) {
    if let Ok(status) = &context.cluster
        && !status.quorum
    {
        return (
            false,
            match status.has_coordinator {
                true => without_quorum(context, status),
                false => "That takes up to 20 s.".to_owned(),
            },
        );
    }
    let mut left = overview.without(primary.as_slice());
    left.sort_by_key(|(node, _)| std::cmp::Reverse(context.score(node)));
    let Some(primary) = primary else {
        return (false, nobody(context, overview, &left));
    };
    if left.is_empty() {
        return (false, format!("A failover now is impossible: {primary} is alone."));
    }
    if let Some(text) = failover_now(context, primary, &left) {
        return (false, text);
    }
    if context.is_ready(primary) && context.votes.is_some_and(|votes| !votes.survive_another_loss()) {
        return (
            false,
            format!("A failover now is impossible: without {primary} the rest has no quorum."),
        );
    }
    let best = |wanted: &Takeover| {
        let able: Vec<&str> = left
            .iter()
            .filter(|(node, takeover)| takeover == wanted && context.held_back(node).is_none())
            .map(|(node, _)| *node)
            .collect();
        let top = able.iter().map(|node| context.score(node)).max()?;
        let first: Vec<&str> = able.into_iter().filter(|node| context.score(node) == top).collect();
        Some(first.join(" or "))
    };
    if let Some(successor) = best(&Takeover::Safe) {
        return (true, format!("A failover now loses nothing: {successor} takes over."));
    }
    if let Some(successor) = best(&Takeover::Unproven) {
        let text = format!("A failover now goes to {successor}, and may lose what was written last.");
        return (false, text);
    }
    if overview.unheard.is_some() {
        let text = "What a failover now would lose is not known on this node: type `baton status` on another one.";
        return (false, text.to_owned());
    }
    let refusal = left.first().map(|(node, takeover)| match takeover {
        Takeover::Refused(reason) => format!("{node} would refuse it ({reason})"),
        Takeover::Safe | Takeover::Unproven => {
            let why = context.held_back(node).unwrap_or_default();
            format!("{node} is not promoted: {why}")
        }
    });
    (
        false,
        format!("A failover now is impossible: {}.", refusal.unwrap_or_default()),
    )
}

/// What happens now that the primary's node is lost; none: it is there.
fn failover_now(context: &ClusterContext, primary: &str, left: &[(&str, Takeover)]) -> Option<String> {
    let lost = context
        .cluster
        .as_ref()
        .ok()?
        .node(primary)
        .filter(|node| !node.is_ready())?;
    let able = |(node, takeover): &&(&str, Takeover)| {
        !matches!(takeover, Takeover::Refused(_)) && context.held_back(node).is_none()
    };
    let (successor, takeover) = left.iter().find(able)?;
    let when = match lost.unclean {
        true => format!("as soon as {primary} is proven to be off"),
        false => "now".to_owned(),
    };
    let loss = match takeover {
        Takeover::Unproven => ", and may lose what was written last",
        Takeover::Safe | Takeover::Refused(_) => "",
    };
    Some(format!("{successor} takes over {when}{loss}."))
}

/// What gives this part of the cluster its quorum back.
fn without_quorum(context: &ClusterContext, status: &Status) -> String {
    let away = status
        .nodes
        .iter()
        .filter(|node| !node.online)
        .map(|node| node.name.as_str());
    let away: Vec<&str> = away.collect();
    let help = format!("Start {}, or mend the network between the nodes.", away.join(" or "));
    match (&away[..], context.votes) {
        // Two nodes wait for each other after a boot: the other one may have newer data.
        ([away], Some(votes)) if votes.expected == 2 => {
            format!("{help} If it is lost for good: baton confirm-off {away}")
        }
        _ => help,
    }
}

/// Why nobody is primary.
fn nobody(context: &ClusterContext, overview: &Overview, left: &[(&str, Takeover)]) -> String {
    let has_backlog = |node| overview.member(node).is_some_and(|member| member.backlog.is_some());
    let able = left
        .iter()
        .find(|(_, takeover)| !matches!(takeover, Takeover::Refused(_)));
    match (able, left.first()) {
        (Some((node, _)), _) => match context.held_back(node) {
            None if has_backlog(node) => format!("{node} can be promoted once it has applied its backlog."),
            None => format!("{node} can be promoted: Pacemaker should do that now."),
            Some(why) => format!("{node} has everything, and is not promoted: {why}."),
        },
        (None, Some((node, Takeover::Refused(reason)))) => format!("{node} is not promoted: {reason}."),
        (None, _) => "No server of the database answers.".to_owned(),
    }
}

fn row(context: &ClusterContext, overview: &Overview, node: &str, primary: Option<&str>) -> Row {
    let member = overview.member(node);
    let primary = primary.and_then(|primary| overview.member(primary));
    let is_primary = primary.is_some_and(|primary| primary.node == node);
    let replica = member.filter(|_| !is_primary);
    let behind = replica
        .zip(primary)
        .and_then(|(member, primary)| Overview::distance(member, primary));
    Row {
        node: node.to_owned(),
        role: role(context, member, node, is_primary),
        acknowledges: replica.is_some_and(|member| member.acknowledges),
        seconds_behind: replica.and_then(Member::lag).map(|lag| lag.as_secs()),
        transactions_behind: behind,
        backlog: replica.and_then(|member| member.backlog.clone()),
    }
}

fn role(context: &ClusterContext, member: Option<&Member>, node: &str, is_primary: bool) -> &'static str {
    let known = context.cluster.as_ref().ok().and_then(|status| status.node(node));
    match (known, member) {
        (Some(node), _) if node.unclean && !node.online => "lost",
        (Some(node), _) if !node.online => "off",
        (Some(node), _) if node.pending => "joins",
        (Some(node), _) if node.standby => "paused",
        _ if is_primary => "primary",
        (_, Some(member)) if member.silence().is_some() => "no answer",
        (_, Some(member)) if member.is_quarantined() => "quarantined",
        (_, Some(member)) if member.is_writable() => "writable",
        (_, Some(member)) if member.source.is_none() => "waits",
        _ => "replica",
    }
}
