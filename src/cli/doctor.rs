//! `baton doctor`: runs the readiness checks on all nodes, prints the findings, and applies the safe fixes.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::shell::Shell;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::doctor::fencing::Fencing;
use crate::health::doctor::finding::{self, Finding};
use crate::health::doctor::local::firewall::{self, Access};
use crate::health::doctor::{self, local};
use crate::health::model::Problem;
use crate::output::{self, Colour, to_json};
use crate::platform::distribution::Distribution;
use crate::remote;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// How long the local checks of another node may take, and also a fix.
const CHECK_OR_FIX_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, clap::Args)]
pub(super) struct Options {
    /// Apply the fixes that are safe at any time, after confirmation
    #[arg(long)]
    pub(super) fix: bool,
    /// Do not ask for confirmation
    #[arg(short, long, requires = "fix")]
    yes: bool,
    /// Run only this node's local checks
    #[arg(long)]
    here: bool,
    /// Print the result as JSON; with --fix, whether anything was changed
    #[arg(long)]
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
    /// With `--here`, for the node that has asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(skip))]
    access: Option<Access>,
}

pub(super) fn run(context: impl Fn() -> Result<ClusterContext>, options: Options) -> Result<Health> {
    let mut first = context()?;
    if !options.here {
        first.settle()?;
    }
    let mut diagnosis = diagnose(&first, options.here);
    if options.fix && confirm_fixes(&first, &diagnosis, options.yes)? {
        let context = context()?;
        if !options.yes {
            // Apply only the fixes that were shown, and that are still needed after the confirmation.
            let current = diagnose(&context, options.here).findings;
            let is_needed = |shown: &Finding| {
                let mut current = current.iter();
                current.any(|finding| finding.fix == shown.fix && finding.trouble.node == shown.trouble.node)
            };
            diagnosis.findings.retain(is_needed);
        }
        apply_fixes(&context, &diagnosis);
        diagnosis = diagnose(&context.find_again()?, options.here);
    }
    if options.json && !options.fix {
        output::say(&to_json(&diagnosis)?);
    } else {
        print(&diagnosis);
    }
    for finding in &diagnosis.findings {
        finding.trouble.note_as_error(&first.recorder);
    }
    Ok(diagnosis.state)
}

fn diagnose(context: &ClusterContext, only_here: bool) -> Diagnosis {
    let mut findings = local::check(context);
    let (access, blocked) = firewall::check(context);
    findings.extend(blocked);
    let mut firewalls = vec![(context.own_name.clone(), access)];
    let mut unseen = Vec::new();
    let mut advice = Vec::from_iter(local::renamed_host(&context.own_name));
    if !only_here {
        let (others, overview, fencing) = std::thread::scope(|scope| {
            let others = scope.spawn(|| {
                remote::ask_others(
                    context,
                    context.nodes(),
                    &["doctor", "--here", "--json"],
                    CHECK_OR_FIX_TIMEOUT,
                )
            });
            let fencing = scope.spawn(|| Fencing::ask(context));
            let overview = context.overview();
            (others.join().unwrap_or_default(), overview, fencing.join().ok())
        });
        for (node, answer) in others {
            match answer {
                Ok::<Diagnosis, _>(diagnosis) => {
                    findings.extend(diagnosis.findings);
                    advice.extend(diagnosis.advice);
                    firewalls.extend(diagnosis.access.map(|access| (node, access)));
                }
                Err(_) => unseen.push(node),
            }
        }
        findings.extend(firewall::locked_out_clients(context, &firewalls));
        let fencing = fencing.and_then(Result::ok);
        if let Some(fencing) = &fencing {
            fencing.remember_tests(context);
        }
        let here = (Shell::of_this_node(), Distribution::of_this_node());
        advice.extend(doctor::check(context, &overview, fencing, here, &mut findings));
    }
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    Diagnosis {
        state: findings.first().map_or(Health::Fine, |worst| worst.severity),
        findings,
        unseen,
        advice,
        access: firewalls.pop().filter(|_| only_here).map(|(_, access)| access),
    }
}

/// Each command, with the node that runs it.
fn fixes<'a>(own_name: &'a str, diagnosis: &'a Diagnosis) -> Vec<(&'a str, &'a Vec<String>)> {
    let fix = |finding: &'a Finding| {
        Some((
            finding.trouble.node.as_deref().unwrap_or(own_name),
            finding.fix.as_ref()?,
        ))
    };
    diagnosis.findings.iter().filter_map(fix).collect()
}

fn confirm_fixes(context: &ClusterContext, diagnosis: &Diagnosis, yes: bool) -> Result<bool> {
    let fixes = fixes(&context.own_name, diagnosis);
    if fixes.is_empty() {
        return Ok(false);
    }
    output::say("These fixes are safe to apply at any time:");
    for (node, words) in &fixes {
        output::say(&format!("    {node}: {}", finding::typed(words)));
    }
    context.recorder.confirm("Apply them?", yes)
}

fn apply_fixes(context: &ClusterContext, diagnosis: &Diagnosis) {
    let fixes = fixes(&context.own_name, diagnosis);
    if !fixes.is_empty() {
        context.recorder.note_change();
    }
    let (local_fixes, remote_fixes): (Vec<_>, Vec<_>) =
        fixes.into_iter().partition(|(node, _)| *node == context.own_name);
    for (_, words) in local_fixes {
        let [program, arguments @ ..] = &words[..] else {
            continue;
        };
        let command = Command::new(program).args(arguments);
        let done = command.output(Deadline::after(CHECK_OR_FIX_TIMEOUT));
        output::say(&done.map_or_else(
            |error| format!("failed: {error}"),
            |_| format!("done: {}", finding::typed(words)),
        ));
    }
    let remote_nodes: BTreeSet<&str> = remote_fixes.into_iter().map(|(node, _)| node).collect();
    for node in remote_nodes {
        let arguments = ["doctor", "--here", "--fix", "--yes", "--resource", &context.resource.id];
        let done = remote::baton(node, &arguments, CHECK_OR_FIX_TIMEOUT);
        output::say(&done.map_or_else(|error| format!("failed: {error}"), |_| format!("done on {node}")));
    }
    output::say("");
}

fn print(diagnosis: &Diagnosis) {
    let with_severity = |severity: Health| -> Vec<&Finding> {
        let findings = diagnosis.findings.iter();
        findings.filter(|finding| finding.severity == severity).collect()
    };
    let critical = with_severity(Health::Critical);
    let degraded = with_severity(Health::Degraded);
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
