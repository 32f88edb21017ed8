//! `baton doctor`: finds what would go wrong in a bad night, while everything still works.

mod address;
mod certificates;
mod cloud;
mod events;
mod fencing;
mod fencing_levels;
mod finding;
mod host;
mod quorum;
mod resource;
mod servers;
mod settings;
mod tuning;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::problems::Problem;
use crate::health::{Health, summary};
use crate::mysql::admin::inspect;
use crate::mysql::admin::overview::Overview;
use crate::output::shown;
use crate::output::{self, Colour};
use crate::remote;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use fencing::Fencing;
use finding::Finding;

/// How long another node may take to look at itself, and a fix to be done.
const ELSEWHERE: Duration = Duration::from_secs(30);

/// Everything that is checked beside what `baton status` shows and what only the nodes themselves see.
const CHECKS: [fn(&Seen<'_>) -> Vec<Finding>; 5] = [
    quorum::check,
    fencing::check,
    resource::check,
    address::check,
    servers::check,
];

struct Seen<'a> {
    context: &'a ClusterContext,
    overview: Option<&'a Overview>,
    fencing: Option<Fencing>,
}

#[derive(Debug, Clone, Copy, clap::Args)]
pub(super) struct Options {
    /// Apply the fixes that are safe at any time, after confirmation
    #[arg(long)]
    fix: bool,
    /// Do not ask for confirmation
    #[arg(short, long, requires = "fix")]
    yes: bool,
    /// Run only this node's local checks
    #[arg(long)]
    here: bool,
    /// Print the result as JSON
    #[arg(long, conflicts_with = "fix")]
    json: bool,
}

/// What `--json` prints. Fields may be added, none is renamed or removed.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Diagnosis {
    /// The worst severity, or `fine` without findings; matches the exit code.
    state: Health,
    /// All findings, most severe first.
    findings: Vec<Finding>,
    /// Nodes that could not be reached for their local checks.
    unseen: Vec<String>,
    /// Faults that the configuration does not cover; they do not affect the state.
    #[serde(default)]
    advice: Vec<Problem>,
}

pub(super) fn run(context: impl Fn() -> Result<ClusterContext>, options: Options) -> Result<Health> {
    let mut first = context()?;
    if !options.here {
        first.settle()?;
    }
    let mut diagnosis = look(&first, options.here);
    if options.fix && mend(&context()?, &diagnosis, options.yes)? {
        diagnosis = look(&context()?, options.here);
    }
    if options.json {
        output::say(&shown(&diagnosis)?);
    } else {
        print(&diagnosis);
    }
    Ok(diagnosis.state)
}

fn look(context: &ClusterContext, only_here: bool) -> Diagnosis {
    let mut findings = host::check(context);
    if inspect::ignores_event_scheduler(&context.resource, &context.own_name) {
        findings.push(events::ignored_option(&context.resource.id).on(&context.own_name));
    }
    findings.extend(
        cloud::check(context)
            .into_iter()
            .chain(fencing_levels::silent_reference(&context.configuration))
            .map(|finding| finding.on(&context.own_name)),
    );
    let (mut unseen, mut advice) = (Vec::new(), Vec::new());
    if !only_here {
        let (others, overview, fencing) = std::thread::scope(|scope| {
            let others = scope
                .spawn(|| remote::ask_others(context, context.nodes(), &["doctor", "--here", "--json"], ELSEWHERE));
            let fencing = scope.spawn(|| Fencing::ask(context));
            let overview = context.overview();
            (others.join().unwrap_or_default(), overview, fencing.join().ok())
        });
        for (node, answer) in others {
            match answer {
                Ok::<Diagnosis, _>(diagnosis) => findings.extend(diagnosis.findings),
                Err(_) => unseen.push(node),
            }
        }
        findings.extend(servers::unknown(&overview));
        let seen = Seen {
            context,
            overview: overview.as_ref().ok(),
            fencing: fencing.and_then(Result::ok),
        };
        if let Some(fencing) = &seen.fencing {
            fencing.remember_tests(context);
        }
        findings.extend(CHECKS.iter().flat_map(|check| check(&seen)));
        advice = fencing_levels::advice(&seen);
        let current = seen.overview.map(|overview| current(context, overview));
        for finding in current.unwrap_or_default() {
            if !findings.iter().any(|known| known.is_about(&finding.trouble)) {
                findings.push(finding);
            }
        }
    }
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    Diagnosis {
        state: findings.first().map_or(Health::Fine, |worst| worst.severity),
        findings,
        unseen,
        advice,
    }
}

/// What is wrong already.
fn current(context: &ClusterContext, overview: &Overview) -> Vec<Finding> {
    let summary = summary::summarize(context, overview);
    let [service, failover] = &summary.summary;
    let mut found = Vec::new();
    if summary.state == Health::Critical {
        found.push(Finding::critical(service).next("baton status"));
    }
    if !summary.failover_safe {
        found.push(Finding::critical(failover).next("baton status"));
    }
    found.extend(summary.problems.into_iter().map(Finding::from));
    found
}

/// Does what is safe, if somebody agrees. Returns whether anything was done.
fn mend(context: &ClusterContext, diagnosis: &Diagnosis, yes: bool) -> Result<bool> {
    let fixes = diagnosis.findings.iter().filter_map(|finding| {
        let node = finding.trouble.node.as_deref().unwrap_or(&context.own_name);
        Some((node, finding.fix.as_ref()?))
    });
    let fixes: Vec<(&str, &Vec<String>)> = fixes.collect();
    if fixes.is_empty() {
        return Ok(false);
    }
    output::say("These fixes are safe to apply at any time:");
    for (node, words) in &fixes {
        output::say(&format!("    {node}: {}", finding::typed(words)));
    }
    if !output::confirm("Apply them?", yes)? {
        return Ok(false);
    }
    let (here, there): (Vec<_>, Vec<_>) = fixes.into_iter().partition(|(node, _)| *node == context.own_name);
    for (_, words) in here {
        let [program, arguments @ ..] = &words[..] else {
            continue;
        };
        let command = Command::new(program).args(arguments);
        let done = command.output(Deadline::after(ELSEWHERE));
        output::say(&done.map_or_else(
            |error| format!("failed: {error}"),
            |_| format!("done: {}", finding::typed(words)),
        ));
    }
    let there: BTreeSet<&str> = there.into_iter().map(|(node, _)| node).collect();
    for node in there {
        let arguments = ["doctor", "--here", "--fix", "--yes", "--resource", &context.resource.id];
        let done = remote::baton(node, &arguments, ELSEWHERE);
        output::say(&done.map_or_else(|error| format!("failed: {error}"), |_| format!("done on {node}")));
    }
    output::say("");
    Ok(true)
}

fn print(diagnosis: &Diagnosis) {
    let of = |severity: Health| -> Vec<&Finding> {
        let findings = diagnosis.findings.iter();
        findings.filter(|finding| finding.severity == severity).collect()
    };
    let (critical, degraded) = (of(Health::Critical), of(Health::Degraded));
    if diagnosis.findings.is_empty() {
        output::say_painted(Colour::Green, "No problems found.");
    }
    if !critical.is_empty() {
        output::say_painted(Colour::Red, "Critical (failover is impossible or unsafe):");
        finding::print(&critical);
    }
    if !degraded.is_empty() {
        if !critical.is_empty() {
            output::say("");
        }
        output::say_painted(Colour::Yellow, "Warnings (fix these before the next outage):");
        finding::print(&degraded);
    }
    if diagnosis.findings.iter().any(|finding| finding.fix.is_some()) {
        output::say("\nTo apply the fixes that are safe at any time: baton doctor --fix");
    }
    if !diagnosis.advice.is_empty() {
        output::say("\nAdvice:");
        for advice in &diagnosis.advice {
            output::say_wrapped("  - ", &advice.problem);
        }
    }
    if !diagnosis.unseen.is_empty() {
        let nodes = diagnosis.unseen.join(" and ");
        output::say("");
        output::say_wrapped(
            "",
            &format!("Cannot connect to {nodes} by SSH, so their local checks were skipped. Run this there:"),
        );
        output::say("    baton doctor --here");
    }
}

#[cfg(test)]
mod tests;
