//! `baton explain [NODE]`: why a node is not promoted, does not follow or is quarantined, and what to do, in whole sentences.

use serde::Serialize;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::problems::cure_command;
use crate::health::summary::{Row, Summary, summarize};
use crate::mysql::admin::overview::{Cure, Member, Overview, Takeover};
use crate::output::shown;
use crate::output::{self, Colour};

/// What `--json` prints for each node.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Explanation {
    /// Node name.
    node: String,
    /// The same values as `.nodes[].role` of `baton status`.
    role: &'static str,
    /// The explanation for people; the wording may change.
    sentences: Vec<String>,
    /// Suggested commands, best first.
    next: Vec<String>,
}

pub(super) fn run(context: &ClusterContext, node: Option<&str>, json: bool) -> Result<Health> {
    if let Some(node) = node {
        context.require(node)?;
    }
    let overview = context.overview()?;
    let summary = summarize(context, &overview);
    let is_ill = |row: &&Row| {
        summary
            .problems
            .iter()
            .any(|problem| problem.node.as_ref() == Some(&row.node))
    };
    let is_meant = |row: &&Row| match node {
        Some(node) => row.node == node,
        None => summary.primary.is_none() || is_ill(row),
    };
    let rows = summary.nodes.iter().filter(is_meant);
    let primary = summary.primary.as_deref();
    let waiting = match primary.is_some_and(|primary| context.is_ready(primary)) {
        true => Vec::new(),
        false => overview.waiting_for_consent(),
    };
    let explanations: Vec<Explanation> = rows
        .map(|row| explain(context, &overview, &summary, row, &waiting))
        .collect();
    if json {
        output::say(&shown(&explanations)?);
        return Ok(summary.state);
    }
    if node.is_none() {
        summary.summary.iter().for_each(|line| output::say_wrapped("", line));
    }
    for explanation in &explanations {
        print(explanation);
    }
    Ok(summary.state)
}

/// `waiting`: what needs somebody's consent to be promoted.
fn explain(
    context: &ClusterContext,
    overview: &Overview,
    summary: &Summary,
    row: &Row,
    waiting: &[(&str, String)],
) -> Explanation {
    let primary = summary.primary.as_deref();
    let member = overview.member(&row.node);
    let mut sentences = vec![in_words(row)];
    let mut next = Vec::new();
    let mut troubles = summary.problems.iter();
    let trouble = troubles.find(|trouble| trouble.node.as_ref() == Some(&row.node));
    let found = member.and_then(|member| member.condition.as_ref());
    let is_news = |problem: &str| found.is_none_or(|found| found.reason != problem);
    let role_says_it = ["paused", "off", "lost"].contains(&row.role);
    if let Some(trouble) = trouble.filter(|trouble| is_news(&trouble.problem)) {
        sentences.extend((!role_says_it).then(|| format!("What is wrong: {}.", trouble.problem)));
        next.extend(trouble.next.clone());
    }
    if let Some(condition) = member.and_then(|member| member.condition.as_ref()) {
        sentences.push(format!("Its agent says: {}.", condition.reason));
        if primary.is_none() && overview.has_diverged(&row.node) {
            next.push(format!("baton standby {}", row.node));
        } else if primary.is_some() || condition.cure != Some(Cure::Rebuild) {
            next.extend(condition.cure.map(|cure| cure_command(cure, &row.node)));
        }
    }
    let serving = primary.and_then(|primary| overview.member(primary));
    if let Some((member, primary)) = member
        .zip(serving)
        .filter(|(member, primary)| member.node != primary.node)
    {
        sentences.extend(difference(member, primary));
    }
    let others: Vec<&str> = primary.into_iter().filter(|primary| *primary != row.node).collect();
    let outlook = overview
        .without(&others)
        .into_iter()
        .find(|(node, _)| *node == row.node);
    if let Some((_, outlook)) = outlook.filter(|_| primary != Some(&row.node)) {
        let sentence = match context.held_back(&row.node) {
            Some(why) if !matches!(outlook, Takeover::Refused(_)) => format!("It is not promoted: {why}."),
            _ => would_take_over(&row.node, others.first().copied(), &outlook),
        };
        // Without a primary, the agent has just said the same.
        let reason = member
            .and_then(|member| Some(member.condition.as_ref()?.reason.as_str()))
            .unwrap_or_default();
        let is_said = matches!(&outlook, Takeover::Refused(refusal) if reason.starts_with(&refusal.to_string()));
        sentences.extend(Some(sentence).filter(|_| !is_said));
    }
    let waits = waiting.iter().any(|(node, _)| *node == row.node);
    next.extend(waits.then(|| cure_command(Cure::AcceptLoss, &row.node)));
    next.dedup();
    Explanation {
        node: row.node.clone(),
        role: row.role,
        sentences,
        next,
    }
}

fn would_take_over(node: &str, lost: Option<&str>, outlook: &Takeover) -> String {
    let lost = lost
        .map(|primary| format!("If {primary} were lost now, "))
        .unwrap_or_default();
    match outlook {
        Takeover::Safe => format!("{lost}{node} could take over, and nothing would be lost."),
        Takeover::Unproven => format!("{lost}{node} could take over, and what was written last may be lost."),
        Takeover::Refused(reason) => format!("{lost}{node} would refuse to take over: {reason}."),
    }
}

fn in_words(row: &Row) -> String {
    let node = &row.node;
    match row.role {
        "primary" => format!("{node} is primary."),
        "quarantined" => format!("{node} is quarantined: it serves nobody and is not promoted."),
        "paused" => format!("{node} is paused: its server is stopped until `baton unstandby {node}`."),
        "waits" => format!("{node} follows no primary."),
        "off" => format!("{node} is off, or Pacemaker does not run there."),
        "lost" => format!("{node} is lost, and must be proven off before anything goes on."),
        "writable" => format!("{node} accepts writes although it is not the primary."),
        "no answer" => format!("The database of {node} does not answer."),
        _ if row.acknowledges => format!("{node} is a replica and acknowledges what is written."),
        _ => format!("{node} is a replica and does not acknowledge: commits do not wait for it."),
    }
}

/// What each of two servers has that the other one lacks.
fn difference(member: &Member, primary: &Member) -> Vec<String> {
    let (node, primary_node) = (&member.node, &primary.node);
    let own = Overview::surplus(member, primary);
    let own = own.map(|position| format!("{node} has transactions that {primary_node} lacks: up to {position}."));
    let behind = Overview::distance(member, primary).filter(|count| *count > 0);
    let behind = behind.map(|count| format!("{node} has yet to execute {count} transactions of {primary_node}."));
    own.into_iter().chain(behind).collect()
}

fn print(explanation: &Explanation) {
    output::say("");
    output::say(&output::paint(Colour::Bold, &explanation.node));
    for sentence in &explanation.sentences {
        output::say_wrapped("  ", sentence);
    }
    for command in &explanation.next {
        let last = *command == cure_command(Cure::AcceptLoss, &explanation.node);
        let when = if last {
            "Only if what is missing is lost for good:"
        } else {
            "Next:"
        };
        output::say(&format!("  {when}\n    {command}"));
    }
}
