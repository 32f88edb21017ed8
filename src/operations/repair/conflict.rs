//! `baton repair --keep NODE`: resolves write conflicts between two primaries. Each node repairs its own server.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::model::{Problem, ProblemKind};
use crate::health::summary::summarize;
use crate::mysql::dual_primary::Key;
use crate::mysql::dual_primary::resolve::{self, Request};
use crate::operations::consent::Consent;
use crate::output::{self, Colour};
use crate::remote::Node;

/// Each node's last write may stop the other node's applier once more. More rounds mean that applications are creating new conflicts.
const MAX_ROUNDS: usize = 4;
/// How many resolved rows are listed.
const MAX_LISTED_ROWS: usize = 20;

#[derive(Serialize, Deserialize)]
enum Reply {
    Written(BTreeSet<Key>),
    NeedsRebuild(String),
    Failed(String),
}

pub(crate) fn run(context: &ClusterContext, winner: Option<&str>, consent: Consent) -> Result<Health> {
    if context.topology() != Topology::DualPrimary {
        let message = "--keep is for two primaries. This cluster has a single primary, whose rows are always kept: baton repair NODE";
        return Err(Error::State(message.to_owned()));
    }
    winner.map(|winner| context.require(winner)).transpose()?;
    let mut conflicts = summarize(context, &context.overview()?).problems;
    conflicts.retain(|problem| problem.kind == ProblemKind::Conflict);
    let Some(winner) = winner else {
        conflicts.iter().for_each(Problem::print);
        context
            .recorder
            .say_error("Name the node whose rows are kept: baton repair --keep NODE. Nothing was changed.");
        return Ok(Health::Degraded);
    };
    for conflict in conflicts {
        Problem { next: None, ..conflict }.print();
    }
    let text = format!(
        "Both nodes will get {winner}'s version of each conflicting row, also for conflicts that appear later in the backlog. All \
         other changes are applied. Replaced rows are saved in {} on their node. Applications must not write to the \
         conflicting rows meanwhile.",
        resolve::archive(&context.resource.id).display()
    );
    output::say_wrapped("", &text);
    let nodes = connect(context, winner)?;
    let roles = context.roles()?;
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    if !consent.yes && !context.still_has(&roles)? {
        return Ok(Health::Degraded);
    }
    context.recorder.note_change();
    resolve_all(context, &nodes, winner)
}

/// The nodes whose server runs, the winner first.
fn connect(context: &ClusterContext, winner: &str) -> Result<Vec<Node>> {
    let mut names = context.nodes();
    names.retain(|node| context.runs_on(&context.resource.id, node));
    names.sort_by_key(|node| node != winner);
    let connect = |name: &String| {
        if *name == context.own_name {
            Ok(Node::local(name))
        } else {
            Node::connect(name).map_err(|error| Error::State(format!("{error}. Add --join {name}")))
        }
    };
    names.iter().map(connect).collect()
}

fn resolve_all(context: &ClusterContext, nodes: &[Node], winner: &str) -> Result<Health> {
    let arguments = ["resolve-conflicts", "--resource", &context.resource.id];
    let mut request = Request {
        winner: winner.to_owned(),
        settled: BTreeSet::new(),
    };
    let mut all = BTreeSet::new();
    for (turn, node) in nodes.iter().cycle().take(MAX_ROUNDS * nodes.len()).enumerate() {
        let input = serde_json::to_string(&request).map_err(|error| Error::os("encoding the request", error))?;
        let (why, next) = match node.query(&arguments, input, resolve::CATCH_UP)? {
            Reply::Written(keys) if keys.is_empty() && turn + 1 >= nodes.len() => return Ok(report(&all, winner)),
            Reply::Written(keys) => {
                all.extend(keys.iter().cloned());
                request.settled = keys;
                continue;
            }
            Reply::NeedsRebuild(why) => {
                let loser = context
                    .nodes()
                    .into_iter()
                    .find(|node| node != winner)
                    .unwrap_or_default();
                let advice = format!("A rebuild discards every change of {loser} that {winner} has not applied");
                (format!("{why}. {advice}:"), format!("baton rebuild {loser}"))
            }
            Reply::Failed(why) => (format!("{why}. To continue:"), format!("baton repair --keep {winner}")),
        };
        Problem::on(&node.name, why, Some(next)).print_as_error(&context.recorder);
        return Ok(Health::Critical);
    }
    context
        .recorder
        .say_error("New conflicts keep appearing. Send the writes to these rows to one node, then repeat the command.");
    Ok(Health::Critical)
}

fn report(resolved: &BTreeSet<Key>, winner: &str) -> Health {
    if resolved.is_empty() {
        output::say("There was no conflict to resolve.");
        return Health::Fine;
    }
    output::say_painted(Colour::Green, &format!("These rows now have the version of {winner}:"));
    for key in resolved.iter().take(MAX_LISTED_ROWS) {
        output::say(&format!("    {}", output::printable(&key.to_string())));
    }
    if resolved.len() > MAX_LISTED_ROWS {
        output::say(&format!("    and {} more", resolved.len() - MAX_LISTED_ROWS));
    }
    Health::Fine
}

/// This node's part: the request is on stdin, and the reply goes to stdout.
pub(crate) fn serve(context: &ClusterContext) -> Result<Health> {
    let request = serde_json::from_reader(std::io::stdin()).map_err(|error| Error::os("reading the request", error))?;
    let reply = match resolve::run(&context.resource, &context.own_name, &request) {
        Ok(keys) => Reply::Written(keys),
        Err(Error::NeedsRebuild(why)) => Reply::NeedsRebuild(why),
        Err(error) => Reply::Failed(error.to_string()),
    };
    output::say(&output::to_json(&reply)?);
    Ok(Health::Fine)
}
