//! `baton setup` and `baton add`.

use std::io::IsTerminal;
use std::net::IpAddr;
use std::time::Duration;

use super::apply::executor::Executor;
use super::facts::node::{self, NodeFacts, Query};
use super::names::{self, Names, is_this_host};
use super::options::{AddOptions, CommonOptions, SetupOptions, require_devices};
use super::plan::files::SharedFiles;
use super::plan::layout::Layout;
use super::plan::step::{Plan, names};
use super::plan::warnings::{repointing, unpackaged, warnings};
use super::plan::{access, source};
use super::session::{self, Session};
use super::spec::{ClusterSpec, Mode};
use super::task::Task;
use super::{cloud, monitoring, newer_server, prompts, shared_files, timing};
use crate::alerts::config::AlertConfig;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{During, Error, Result};
use crate::fence_device::FenceDevice;
use crate::health::model::Problem;
use crate::health::{self, Health, summary};
use crate::mysql::admin::provision::AdminLogin;
use crate::operations::journal;
use crate::output::{self, Colour, Ticker};
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;
use crate::sys::files;
use crate::sys::parallel::at_once;

#[derive(Clone, Copy, PartialEq, Eq)]
enum DrillOption {
    Offer,
    Skip,
}

/// Carries out a confirmed plan.
type RunPlan<'a> = &'a dyn Fn(&Executor<'_>, &ClusterSpec) -> Result<Health>;

pub(crate) fn setup(recorder: &Recorder, options: &SetupOptions) -> Result<Health> {
    let drill = if options.without_drill || options.adopt {
        DrillOption::Skip
    } else {
        DrillOption::Offer
    };
    let login = options
        .defaults_file
        .as_deref()
        .map(AdminLogin::from_file)
        .transpose()?;
    let specify = |names: &Names| {
        let mut spec = options.spec(existing_cluster(recorder).as_ref(), names)?;
        if lacks_fencing(&spec) && (options.without_fencing || options.common.consent.dry_run) {
            spec.devices.push(FenceDevice::manual(&spec.nodes));
        }
        Ok(spec)
    };
    build(recorder, &options.common, drill, login, specify, &|executor, _| {
        Ok(executor.run())
    })
}

pub(crate) fn add(recorder: &Recorder, resource: Option<&str>, options: &AddOptions) -> Result<Health> {
    // A member with a new address cannot be reached under its name yet.
    let known_as = session::name_of(&options.node);
    let specify = |names: &Names| {
        let mut context = ClusterContext::find(recorder, resource, COMMAND_TIMEOUT)?;
        context.settle()?;
        context.require_service(&context.own_name)?;
        options.spec(&context, names, known_as.as_deref())
    };
    let run = |executor: &Executor<'_>, spec: &ClusterSpec| {
        let Mode::Add { node, .. } = &spec.mode else {
            return Ok(executor.run());
        };
        let context = ClusterContext::find(recorder, resource, COMMAND_TIMEOUT)?;
        let journal = options.begin_journal(&context, node)?;
        let health = executor.run();
        if health == Health::Fine || !output::has_lost_reader() {
            files::remove(&journal::fence_file(&context, node))?;
        }
        journal.end(Ok(health))
    };
    build(recorder, &options.common, DrillOption::Skip, None, specify, &run)
}

/// The cluster of an earlier run. If that was interrupted, Pacemaker may need a moment to promote a node.
fn existing_cluster(recorder: &Recorder) -> Option<ClusterContext> {
    let mut context = ClusterContext::find(recorder, None, COMMAND_TIMEOUT).ok()?;
    let deadline = Deadline::after(COMMAND_TIMEOUT);
    while context.primary().is_none() && !deadline.expired() && context.refresh().is_ok() {
        deadline.pause(Duration::from_millis(500));
    }
    Some(context)
}

fn lacks_fencing(spec: &ClusterSpec) -> bool {
    !spec.has_fencing && !spec.uses_sbd() && spec.devices.is_empty() && spec.cloud.fencing.is_none()
}

/// The new virtual IPs at which a host responds. In a cloud, they were checked through the API instead.
fn addresses_in_use(spec: &ClusterSpec) -> Vec<IpAddr> {
    let is_in_use = |ip: &IpAddr| (spec.cloud.address.is_none() && node::is_in_use(*ip)).then_some(*ip);
    at_once(&spec.vips.new_ips(), is_in_use).into_iter().flatten().collect()
}

fn build(
    recorder: &Recorder,
    options: &CommonOptions,
    drill: DrillOption,
    mut login: Option<AdminLogin>,
    specify: impl Fn(&Names) -> Result<ClusterSpec>,
    run: RunPlan<'_>,
) -> Result<Health> {
    let typed = specify(&Names::default())?.nodes;
    let local = names::own_name();
    if !typed.iter().any(|node| is_this_host(node, &local)) {
        return Err(Error::State(format!(
            "this host, {local}, is not among {}: run the command on one of the nodes",
            typed.join(", ")
        )));
    }
    output::say("Checking all nodes. Nothing is changed yet.");
    let session = match Session::open(&typed, &local) {
        Ok(session) => session,
        Err(problems) => return Ok(refuse(recorder, &problems)),
    };
    // Until the lock was taken, another command may have changed the cluster.
    let mut spec = specify(&session.names)?;
    if spec.nodes.len() != session.nodes.len() || spec.nodes.iter().any(|node| session.node(node).is_err()) {
        return Err(Error::State(
            "the cluster's members have changed meanwhile: rerun the command".to_owned(),
        ));
    }
    require_devices(&spec)?;
    let problems = cloud::preflight::run(&session, &mut spec);
    if !problems.is_empty() {
        return Ok(refuse(recorder, &problems));
    }
    resolve_connectivity(&session, &mut spec).during("--connectivity-check")?;
    let is_interactive = !options.consent.yes && std::io::stdin().is_terminal();
    let in_use = addresses_in_use(&spec);
    loop {
        let facts = Ticker::during(|| gather_facts(&session, &spec, login.as_ref()))?;
        if is_interactive && ask_for_source(&mut spec, &facts, &mut login)? {
            continue;
        }
        let mut layout = match Layout::new(&spec, &facts, &in_use) {
            Ok(layout) => layout,
            Err(problems) => return Ok(refuse(recorder, &problems)),
        };
        let mut problems = Ticker::during(|| probe(&session, &mut layout))?;
        problems.extend(layout.check_moved(&local));
        let newer = newer_server::check(&layout)?;
        problems.extend(newer.problems);
        if !problems.is_empty() {
            return Ok(refuse(recorder, &problems));
        }
        if !lacks_fencing(&spec) {
            let files = shared_files::collect(&session, &layout, login.clone(), &options.directory)?;
            let plan = plan(&layout, &local, &files, options, drill);
            let is_current = || {
                let now = gather_facts(&session, &spec, login.as_ref())?;
                Ok(is_unchanged(&facts, &now) && specify(&session.names)?.mode.primary() == spec.mode.primary())
            };
            let notes = [warnings(&layout), unpackaged(&layout, &files), newer.notes].concat();
            let executor = Executor {
                recorder,
                session: &session,
                plan: &plan,
                devices: &spec.devices,
                assume_yes: options.consent.yes,
            };
            return confirm_and_apply(&executor, &layout, &notes, options, is_current, run);
        }
        prompts::explain_fencing(&spec);
        if !is_interactive {
            return Err(Error::State(format!(
                "no fencing is configured: add {}",
                prompts::FENCING_OPTIONS
            )));
        }
        if !prompts::choose_fencing(&mut spec)? {
            recorder.say_error("Nothing was changed.");
            return Ok(Health::Degraded);
        }
    }
}

fn resolve_connectivity(session: &Session, spec: &mut ClusterSpec) -> Result<()> {
    let servers = spec.database_nodes().to_vec();
    let reachable = |ip| {
        let mut nodes = servers.iter();
        nodes.try_for_each(|node| session::query(session.node(node)?, &Task::CheckConnectivity(ip)))
    };
    spec.connectivity = spec.connectivity.clone().resolve(reachable)?;
    Ok(())
}

/// Asks which node is the primary, or how to log in there. Returns whether there is a new answer.
fn ask_for_source(spec: &mut ClusterSpec, facts: &[NodeFacts], login: &mut Option<AdminLogin>) -> Result<bool> {
    if let Some(conflict) = source::conflict(spec, facts) {
        spec.data_from = prompts::initial_primary(&conflict, spec)?;
        return Ok(spec.data_from.is_some());
    }
    if let Ok((node, server)) = source::choose(spec, facts)
        && let Some(refusal) = &server.refusal
        && !node.in_cluster
    {
        *login = prompts::login(&node.node, refusal)?;
        return Ok(login.is_some());
    }
    Ok(false)
}

/// The checks that the nodes must carry out: fence devices, alerts and ports. Quick devices shorten the fencing delay.
fn probe(session: &Session, layout: &mut Layout<'_>) -> Result<Vec<Problem>> {
    let answers = session.ask_fence_devices(layout.spec);
    if let Some(slowest) = answers.iter().flatten().max()
        && !layout.spec.devices.iter().any(FenceDevice::switches_slowly)
    {
        layout.fencing_delay = layout.fencing_delay.min(timing::estimated_fencing_delay(*slowest));
    }
    let mut problems: Vec<_> = answers.into_iter().filter_map(|answer| answer.err()).collect();
    if let Some(alerts) = &layout.spec.monitoring.alerts {
        problems.extend(monitoring::unable_to_send(
            session,
            layout.spec.database_nodes(),
            alerts,
        ));
    }
    if !layout.nodes.iter().all(|node| node.in_cluster) {
        problems.extend(session.blocked_ports(&layout.port_checks(), |node| layout.openings(node))?);
    }
    Ok(problems)
}

fn gather_facts(session: &Session, spec: &ClusterSpec, login: Option<&AdminLogin>) -> Result<Vec<NodeFacts>> {
    let mut facts = session.facts(&Query {
        second_link: spec.second_link,
        fence_agents: spec.devices.iter().map(|device| device.agent.clone()).collect(),
        login: login.cloned(),
        ..Query::new(&spec.nodes, spec.vips.ips())
    })?;
    let database_nodes = &mut facts[..spec.database_nodes().len()];
    if let Ok((_, server)) = source::choose(spec, database_nodes) {
        let measure = Task::Room(server.datadir.clone().into());
        for node in database_nodes {
            node.room = session::query(session.node(&node.node)?, &measure)?;
        }
    }
    Ok(facts)
}

fn refuse(recorder: &Recorder, problems: &[Problem]) -> Health {
    output::say_painted(Colour::Yellow, "Preflight checks failed:");
    for problem in problems {
        problem.print_as_error(recorder);
    }
    recorder.say_error("Nothing was changed. Fix these errors and rerun the command.");
    Health::Degraded
}

fn plan(layout: &Layout<'_>, local: &str, files: &SharedFiles, options: &CommonOptions, drill: DrillOption) -> Plan {
    let mut plan = layout.plan(local, files);
    if drill == DrillOption::Offer {
        // A script that reruns the command must not reboot a node each time.
        let replicas = if options.consent.yes {
            &names(&layout.recipients)
        } else {
            layout.spec.database_nodes()
        };
        plan.steps.extend(layout.drill(local, replicas));
    }
    plan
}

/// Whether the choice of the primary, and of the data that is replaced, still holds.
fn is_unchanged(before: &[NodeFacts], now: &[NodeFacts]) -> bool {
    let essentials = |node: &NodeFacts| {
        let server = node.server.as_ref();
        let replication =
            server.map(|server| (server.product, server.running, server.source.clone(), server.is_replica));
        (node.in_cluster, node.schemas().to_vec(), replication)
    };
    before.iter().map(essentials).eq(now.iter().map(essentials))
}

/// `is_current` checks the nodes again after the confirmation prompt.
fn confirm_and_apply(
    executor: &Executor<'_>,
    layout: &Layout<'_>,
    notes: &[String],
    options: &CommonOptions,
    is_current: impl FnOnce() -> Result<bool>,
    run: RunPlan<'_>,
) -> Result<Health> {
    let spec = layout.spec;
    let assume_yes = options.consent.yes;
    let recorder = executor.recorder;
    executor.print_plan(notes);
    if options.consent.dry_run {
        executor.print_commands();
        return Ok(Health::Fine);
    }
    if !recorder.confirm("Continue?", assume_yes)? {
        return Ok(Health::Degraded);
    }
    if !assume_yes && !Ticker::during(is_current)? {
        recorder.say_error("The nodes have changed in the meantime: rerun the command. Nothing was changed.");
        return Ok(Health::Degraded);
    }
    // Only a new cluster can still be rolled back to the state before an interrupted run.
    if !matches!(spec.mode, Mode::Create) {
        executor.commit()?;
    }
    Ok(match run(executor, spec)? {
        Health::Fine => report(recorder, layout).unwrap_or_else(|error| {
            recorder.say_error(&format!(
                "All steps are done, but the status is unknown: {error}. Run `baton status`."
            ));
            Health::Critical
        }),
        failed => failed,
    })
}

fn report(recorder: &Recorder, layout: &Layout<'_>) -> Result<Health> {
    let context = ClusterContext::find(recorder, None, COMMAND_TIMEOUT)?;
    let summary = summary::summarize(&context, &context.overview()?);
    output::say("");
    health::text::print_as_result(recorder, &summary);
    output::say("");
    let mut next = if layout.spec.mode.is_adoption() {
        vec!["Run `baton doctor` to check the rest of this cluster's configuration.".to_owned()]
    } else {
        repointing(layout)
    };
    next.push(access::describe(layout.firewall.as_ref(), layout.server.port));
    next.iter().for_each(|line| output::say_wrapped("", line));
    output::say(match AlertConfig::load()? {
        Some(_) => "Alerts are on. To test them:\n    baton alerts test",
        None => "Nobody is notified of a failover or a broken replica yet:\n    baton alerts setup --mail ADDRESS",
    });
    Ok(summary.state)
}
