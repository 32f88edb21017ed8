//! The first call of `baton upgrade`, which checks the cluster and records the upgrade, and `--cancel`.

use std::collections::BTreeMap;

use super::checks::Checks;
use super::node::{self, NodeState, Position};
use super::step::has_new_packages;
use super::{Options, store};
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::model::Problem;
use crate::health::summary::summarize;
use crate::mysql::admin::overview::Overview;
use crate::mysql::admin::upgrade::{Series, kept_defaults_file};
use crate::mysql::records::upgrade::Upgrade;
use crate::operations::consent::Consent;
use crate::output::{self, Ticker};

const ORDER: &str = "The replicas are upgraded first, one at a time, and the primary last. Until it moves, there is a way back: \
    baton upgrade --cancel. The same order applies to Pacemaker: once no node with the old version is in the cluster, none can \
    rejoin until it is upgraded.";

pub(super) fn begin(
    context: &ClusterContext,
    overview: &Overview,
    nodes: &[NodeState],
    to: Series,
    options: &Options,
) -> Result<Health> {
    let mut checks = Ticker::during(|| Checks::run(context, overview, nodes, to))?;
    if !options.without_backup {
        checks.problems.extend(untested_backup(context, overview));
    }
    if options.new_defaults {
        checks.problems.extend(checks.locked_out());
    }
    let mut upgrade = Upgrade::unplanned(checks.from, to, context.observed_at);
    upgrade.old_values = checks.old_values();
    for node in nodes {
        let system = node.installed.iter().map(|installed| installed.system.clone());
        upgrade.systems.extend(system.map(|system| (node.name.clone(), system)));
    }
    if !checks.problems.is_empty() {
        for problem in &checks.problems {
            problem.print_as_error(&context.recorder);
        }
        context
            .recorder
            .say_error("Nothing was changed. Fix these errors and rerun the command.");
        return Ok(Health::Degraded);
    }
    output::say(&format!(
        "The checks for the upgrade {} have passed.",
        upgrade.subject()
    ));
    for note in checks.limits() {
        output::say_wrapped("", &note);
    }
    let keeps_defaults = offer_old_defaults(&checks, options)?;
    if let Some(problem) = checks.locked_out().filter(|_| !keeps_defaults) {
        problem.print_as_error(&context.recorder);
        return Ok(Health::Degraded);
    }
    output::say_wrapped("", ORDER);
    if let Some(health) = options.consent.declined(&context.recorder, "Begin the upgrade?")? {
        return Ok(health);
    }
    let kept = if keeps_defaults {
        checks.old_values()
    } else {
        BTreeMap::new()
    };
    node::keep_defaults(context, checks.from, &kept)?;
    store(context, Some(&upgrade))?;
    output::say("The upgrade has begun. For each further step, run: baton upgrade");
    Ok(Health::Fine)
}

fn untested_backup(context: &ClusterContext, overview: &Overview) -> Option<Problem> {
    let (state, next) = match summarize(context, overview).backups {
        Some(backups) if backups.verified => return None,
        Some(_) => ("no current backup has passed a test restore", "baton backup test"),
        None => (
            "baton takes no backups",
            "baton backup setup DIRECTORY\nbaton backup test",
        ),
    };
    let text = format!(
        "Only a backup leads back from a finished upgrade, but {state}. If you have tested one of your own, add \
         --without-backup. Otherwise:"
    );
    Some(Problem::everywhere(text, Some(next.to_owned())))
}

/// Returns whether the old values are to be kept.
fn offer_old_defaults(checks: &Checks, options: &Options) -> Result<bool> {
    if checks.changes.is_empty() {
        return Ok(false);
    }
    output::say("\nThese defaults change, and apply wherever your own option files set no value:");
    for change in &checks.changes {
        let old = if change.old.is_empty() { "empty" } else { &change.old };
        let text = format!("{}: {old} -> {}; {}.", change.variable, change.new, change.effect);
        output::say_wrapped("  - ", &output::printable(&text));
    }
    let Consent { yes, dry_run, .. } = options.consent;
    let keeps = !options.new_defaults && (yes || dry_run || output::agrees("Keep the old values?")?);
    if keeps {
        let file = kept_defaults_file(checks.from);
        output::say(&format!("The old values will be kept in {}.", file.display()));
    }
    output::say("");
    Ok(keeps)
}

pub(super) fn cancel(
    context: &ClusterContext,
    nodes: &[NodeState],
    upgrade: &Upgrade,
    consent: Consent,
) -> Result<Health> {
    let old = upgrade.from.version.series();
    let runs_newer = |node: &NodeState| node.running.is_some_and(|product| product.version.series() > old);
    if nodes
        .iter()
        .any(|node| node.position == Position::Primary && runs_newer(node))
    {
        context.recorder.say_error(
            "The upgrade has passed its point of no return. To finish it: baton upgrade. Only a backup from before leads back, \
             without the later transactions: see docs/upgrading.md.",
        );
        return Ok(Health::Degraded);
    }
    let mut is_ready = true;
    for node in nodes.iter().filter(|node| node.position != Position::Witness) {
        let name = &node.name;
        if let Err(error) = &node.installed {
            Problem::on(name, format!("cannot be checked: {error}"), None).print_as_error(&context.recorder);
            is_ready = false;
        } else if upgrade.changes_series() && (has_new_packages(node, upgrade) || runs_newer(node)) {
            way_back(node, upgrade).print_as_error(&context.recorder);
            is_ready = false;
        }
    }
    if !is_ready {
        context
            .recorder
            .say_error("Nothing was changed. Afterwards, run again: baton upgrade --cancel");
        return Ok(Health::Degraded);
    }
    output::say(&format!(
        "All servers are on the old series. The upgrade {} will be given up.",
        upgrade.subject()
    ));
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    node::keep_defaults(context, upgrade.from, &BTreeMap::new())?;
    store(context, None)?;
    for node in nodes.iter().filter(|node| node.position == Position::Standby) {
        output::say(&format!("{0} is still in standby: baton unstandby {0}", node.name));
    }
    Ok(Health::Fine)
}

fn way_back(node: &NodeState, upgrade: &Upgrade) -> Problem {
    let name = &node.name;
    let from = upgrade.from;
    if node.position == Position::Primary {
        return Problem::on(
            name,
            format!("install the packages of {from} again, before its server restarts"),
            None,
        );
    }
    let text = format!(
        "has the new server, whose data the old one cannot use. After a full system upgrade, reinstall the machine with the \
         old system, and run `baton add {name}`. Remove a machine that you have added with `baton remove {name}`. Otherwise:"
    );
    let next = format!("baton standby {name}\n# On {name}: install the packages of {from}\nbaton rebuild {name}");
    Problem::on(name, text, Some(next))
}
