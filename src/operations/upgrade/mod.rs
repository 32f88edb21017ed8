//! `baton upgrade`: guides a major upgrade. Each call shows where the nodes stand, and takes or names one step.
//!
//! The administrator installs the packages. baton checks before and after, and takes the nodes out of service and back.

mod begin;
pub(crate) mod checks;
pub(crate) mod node;
mod step;

use self::node::{NodeState, Position};
use self::step::Step;
use super::consent::{Consent, end_dry_run};
use super::{restart, standby};
use crate::cluster::store::encode;
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::{self, Health};
use crate::keys;
use crate::mysql::admin::overview::Overview;
use crate::mysql::admin::upgrade::Series;
use crate::mysql::records::upgrade::Upgrade;
use crate::output::{self, Ticker};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Begin an upgrade to this release series of the server, such as 11.8; for the operating system alone, name the current one
    #[arg(long, value_name = "SERIES", value_parser = parse_series)]
    to: Option<Series>,
    /// Accept the new series' defaults; otherwise baton offers to keep the old values, and with --yes keeps them
    #[arg(long)]
    new_defaults: bool,
    /// Begin although no backup of baton's has passed a test restore
    #[arg(long)]
    without_backup: bool,
    /// Go back before the point of no return: names the steps for each upgraded node, and then ends the upgrade
    #[arg(long, conflicts_with_all = ["to", "new_defaults", "without_backup"])]
    cancel: bool,
    #[command(flatten)]
    consent: Consent,
}

fn parse_series(text: &str) -> std::result::Result<Series, &'static str> {
    let mut numbers = text.trim().split('.').map(str::parse::<u32>);
    match (numbers.next(), numbers.next()) {
        (Some(Ok(major)), Some(Ok(minor))) => Ok((major, minor)),
        _ => Err("expected the database server's release series with two numbers, such as 11.8, 8.4 or 9.7"),
    }
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    if context.topology() != Topology::SinglePrimary {
        return Err(Error::State(
            "this command needs a cluster with a single primary: for others, see docs/upgrading.md".to_owned(),
        ));
    }
    context.settle()?;
    context.require_quorum()?;
    let overview = context.overview()?;
    let record = health::upgrade::record(context);
    let nodes = Ticker::during(|| node::survey(context, &overview, None));
    node::print(&nodes);
    let upgrade = record
        .clone()
        .or_else(|| installed_upgrade(&nodes, context.observed_at));
    if options.cancel {
        let Some(upgrade) = &upgrade else {
            output::say("No upgrade is under way. Nothing was changed.");
            return Ok(Health::Fine);
        };
        return begin::cancel(context, &nodes, upgrade, options.consent);
    }
    let Some(to) = options.to.or(upgrade.as_ref().map(|upgrade| upgrade.to)) else {
        output::say("No upgrade is under way. To check the cluster and begin one: baton upgrade --to SERIES");
        return Ok(Health::Fine);
    };
    let is_checked = record.as_ref().is_some_and(|record| record.to == to);
    let primary = nodes.iter().find(|node| node.position == Position::Primary);
    let primary_series = primary
        .and_then(|node| node.running)
        .map(|product| product.version.series());
    match upgrade {
        // Past the point of no return, it is too late for checks.
        Some(upgrade) if is_checked || primary_series == Some(to) && upgrade.changes_series() => {
            let upgrade = Upgrade { to, ..upgrade };
            take_step(context, &overview, &nodes, &upgrade, options.consent)
        }
        _ => {
            // Surveys the nodes again, so that they check their options against the target series, which is known only now.
            let nodes = Ticker::during(|| node::survey(context, &overview, Some(to)));
            begin::begin(context, &overview, &nodes, to, options)
        }
    }
}

/// The upgrade that an administrator has begun by installing packages, if any.
fn installed_upgrade(nodes: &[NodeState], now: i64) -> Option<Upgrade> {
    let installed = nodes.iter().filter_map(|node| Some(node.server()?.product));
    let running = nodes.iter().filter_map(|node| node.running);
    let oldest = installed.chain(running).min_by_key(|product| product.version)?;
    let newest = nodes.iter().filter_map(NodeState::installed_series).max()?;
    Some(Upgrade::unplanned(oldest, newest, now)).filter(Upgrade::changes_series)
}

/// Writes or deletes the record.
fn store(context: &ClusterContext, upgrade: Option<&Upgrade>) -> Result<()> {
    let value = upgrade.map(encode).transpose()?;
    let name = keys::UPGRADE.name(&context.resource.id);
    context.change().set_own_option(&name, value.as_deref())
}

/// Call this before the primary leaves `node`. If the move passes the point of no return, records the upgrade and returns the warning.
/// `baton status` needs the record once no old server responds.
pub(super) fn record_before_move(context: &ClusterContext, node: &str) -> Result<Option<String>> {
    let overview = context.overview()?;
    let warning = health::upgrade::point_of_no_return(context, &overview, node);
    if warning.is_some() && health::upgrade::record(context).is_none() {
        store(context, health::upgrade::current(context, &overview).as_ref())?;
    }
    Ok(warning)
}

fn take_step(
    context: &mut ClusterContext,
    overview: &Overview,
    nodes: &[NodeState],
    upgrade: &Upgrade,
    consent: Consent,
) -> Result<Health> {
    output::say(&format!("The upgrade {} is under way.", upgrade.subject()));
    let advise = |text: String| {
        output::say_wrapped("Next: ", &text);
        Ok(Health::Fine)
    };
    match step::next(nodes, upgrade) {
        Step::AwaitNode(node, error) => {
            context.recorder.say_error(&format!(
                "{node} cannot be asked: {error}. When it is back, run: baton upgrade"
            ));
            Ok(Health::Degraded)
        }
        Step::CheckAgain(node, (major, minor)) => {
            context.recorder.say_error(&format!(
                "{node} has series {major}.{minor}, which the checks did not cover: baton upgrade --to {major}.{minor}"
            ));
            Ok(Health::Degraded)
        }
        Step::FixOptions(node, errors) => {
            restart::options::print_rejection(&context.recorder, node, errors);
            context
                .recorder
                .say_error("Correct its option files, then run: baton upgrade");
            Ok(Health::Degraded)
        }
        Step::Install(node) => advise(install_advice(node, upgrade)),
        Step::InstallWitness(node) => advise(format!(
            "upgrade the witness {node}, whose Pacemaker is older than that of other nodes. Then run: baton upgrade"
        )),
        Step::AwaitSystemTables(node) => advise(format!(
            "wait for mariadb-upgrade on {node}, which the agent has started; if it has failed, run it there. Then run: baton \
             upgrade"
        )),
        Step::Start(node) => start(context, node, upgrade, consent),
        Step::StopReplica(node) | Step::StopPrimary(node) => {
            print_differences(context, overview, node, upgrade)?;
            let health = standby::pause(context, node, consent)?;
            if health != Health::Fine || consent.dry_run {
                return Ok(health);
            }
            let state = nodes.iter().find(|state| state.name == node);
            if state.is_some_and(|state| step::has_new_packages(state, upgrade)) {
                return advise(format!("start the new server on {node}: baton upgrade"));
            }
            advise(install_advice(node, upgrade))
        }
        Step::Finish => finish(context, overview, upgrade, consent),
    }
}

fn install_advice(node: &str, upgrade: &Upgrade) -> String {
    let (major, minor) = upgrade.to;
    let what = if upgrade.changes_series() {
        format!("install the server's {major}.{minor} packages, or upgrade the operating system")
    } else {
        "upgrade the operating system".to_owned()
    };
    format!("on {node}, {what}. You may reboot it. Then run: baton upgrade")
}

fn start(context: &mut ClusterContext, node: &str, upgrade: &Upgrade, consent: Consent) -> Result<Health> {
    let mut text = format!("{node} has the new packages. Its server will be started as a replica.");
    if upgrade.changes_series() {
        text += " That upgrades its data, so going back then needs a rebuild of this node.";
    }
    output::say_wrapped("", &text);
    if let Some(health) = consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    let health = standby::resume(context, node)?;
    if health == Health::Fine {
        output::say("For the next step: baton upgrade");
    }
    Ok(health)
}

/// Before the primary moves, prints the settings in which each replica differs from it.
fn print_differences(context: &ClusterContext, overview: &Overview, node: &str, upgrade: &Upgrade) -> Result<()> {
    if !context.is_primary(node) {
        return Ok(());
    }
    for replica in overview.members.iter().filter(|member| member.replicates()) {
        if let Some(changed) = changed_values(overview, &replica.node, upgrade)? {
            let text = format!(
                "On {0}, these settings differ from the primary's: {changed}. If its server has started before the old values \
                 were kept: baton restart {0}",
                replica.node
            );
            output::say_wrapped("", &text);
        }
    }
    Ok(())
}

fn changed_values(overview: &Overview, node: &str, upgrade: &Upgrade) -> Result<Option<String>> {
    let variables = overview.variables_of(node)?;
    let mut changed = Vec::new();
    for (name, old) in &upgrade.old_values {
        if let Some(new) = variables.get(name).filter(|new| *new != old) {
            changed.push(format!("{name} is {new} (before: '{old}')"));
        }
    }
    Ok((!changed.is_empty()).then(|| output::printable(&changed.join("; "))))
}

fn finish(context: &ClusterContext, overview: &Overview, upgrade: &Upgrade, consent: Consent) -> Result<Health> {
    let Some(primary) = context.primary() else {
        context
            .recorder
            .say_error("All nodes are upgraded, but none is primary: baton status");
        return Ok(Health::Degraded);
    };
    output::say("All nodes are upgraded.");
    if let Some(changed) = changed_values(overview, &primary, upgrade)? {
        output::say_wrapped("", &format!("Applications may notice that {changed}."));
    }
    if consent.dry_run {
        return Ok(end_dry_run());
    }
    store(context, None)?;
    output::say("The upgrade is finished. Take a backup of the new series: baton backup now");
    Ok(Health::Fine)
}
