//! `baton setup` and `baton add`.

use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use super::apply::executor::Executor;
use super::facts::node::{self, NodeFacts, Query};
use super::fence::FenceDevice;
use super::options::{AddOptions, CommonOptions, SetupOptions};
use super::plan::layout::Layout;
use super::plan::step::Plan;
use super::plan::steps::{SharedFiles, names};
use super::plan::warnings::warnings;
use super::plan::{access, source};
use super::prompts;
use super::session::Session;
use super::spec::{ClusterSpec, Mode, PASSWORD_FILE};
use crate::cluster::corosync;
use crate::context::{ClusterContext, PATIENT};
use crate::error::{Error, Result};
use crate::health::problems::Problem;
use crate::health::{self, Health, summary};
use crate::output::{self, Colour};
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files, random};

#[derive(Clone, Copy, PartialEq, Eq)]
enum DrillOption {
    Offer,
    Skip,
}

pub(crate) fn setup(options: &SetupOptions) -> Result<Health> {
    let drill = if options.without_drill || options.adopt {
        DrillOption::Skip
    } else {
        DrillOption::Offer
    };
    build(&options.common, drill, || {
        let mut spec = options.spec(existing_cluster().as_ref())?;
        if lacks_fencing(&spec) && (options.without_fencing || options.common.dry_run) {
            spec.devices.push(FenceDevice::manual(&spec.nodes));
        }
        Ok(spec)
    })
}

pub(crate) fn add(resource: Option<&str>, options: &AddOptions) -> Result<Health> {
    build(&options.common, DrillOption::Skip, || {
        options.spec(&ClusterContext::find(resource, PATIENT)?)
    })
}

/// The cluster of an earlier run. If that was interrupted, Pacemaker may need a moment to promote a node.
fn existing_cluster() -> Option<ClusterContext> {
    let mut context = ClusterContext::find(None, PATIENT).ok()?;
    let deadline = Deadline::after(PATIENT);
    while context.primary().is_none() && !deadline.expired() && context.refresh().is_ok() {
        deadline.pause(Duration::from_millis(500));
    }
    Some(context)
}

fn lacks_fencing(spec: &ClusterSpec) -> bool {
    !spec.has_fencing && !spec.uses_sbd() && spec.devices.is_empty()
}

fn build(options: &CommonOptions, drill: DrillOption, specify: impl Fn() -> Result<ClusterSpec>) -> Result<Health> {
    let (nodes, local) = (specify()?.nodes, clock::host_name());
    if !nodes.contains(&local) {
        return Err(Error::State(format!(
            "this host, {local}, is not among {}: run the command on one of the nodes, and name each as `hostname` prints it",
            nodes.join(", ")
        )));
    }
    output::say("Checking all nodes. Nothing is changed yet.");
    let session = match Session::open(&nodes, &local) {
        Ok(session) => session,
        Err(problems) => return Ok(refuse(&problems)),
    };
    // Until the lock was taken, another command may have changed the cluster.
    let mut spec = specify()?;
    if spec.nodes != nodes {
        return Err(Error::State(
            "the cluster's members have changed meanwhile: rerun the command".to_owned(),
        ));
    }
    let is_interactive = !options.consent.yes && std::io::stdin().is_terminal();
    let has_new_vip = matches!(
        spec.mode,
        Mode::Create | Mode::Adopt { .. } | Mode::Reconfigure { old_vip: Some(_), .. }
    );
    let vip_in_use = has_new_vip && node::is_in_use(spec.vip.addr());
    loop {
        let facts = gather_facts(&session, &spec)?;
        if is_interactive && let Some(conflict) = source::conflict(&spec, &facts) {
            spec.data_from = prompts::initial_primary(&conflict, &spec)?;
        }
        let layout = match Layout::new(&spec, &facts, vip_in_use) {
            Ok(layout) => layout,
            Err(problems) => return Ok(refuse(&problems)),
        };
        if !facts.iter().all(|node| node.in_cluster) {
            let blocked = session.blocked_ports(&spec, &layout.members)?;
            if !blocked.is_empty() {
                return Ok(refuse(&blocked));
            }
        }
        if !lacks_fencing(&spec) {
            return confirm_and_apply(&session, &layout, &plan(&layout, &local, options, drill)?, options);
        }
        prompts::explain_fencing(&spec);
        if !is_interactive {
            return Err(Error::State(format!(
                "no fencing is configured: add {}",
                prompts::FENCING_OPTIONS
            )));
        }
        if !prompts::choose_fencing(&mut spec)? {
            output::say("Nothing was changed.");
            return Ok(Health::Degraded);
        }
    }
}

fn gather_facts(session: &Session, spec: &ClusterSpec) -> Result<Vec<NodeFacts>> {
    session.facts(&Query {
        nodes: spec.nodes.clone(),
        vip: spec.vip.addr(),
        fence_agents: spec.devices.iter().map(|device| device.agent.clone()).collect(),
    })
}

fn refuse(problems: &[Problem]) -> Health {
    output::say_painted(Colour::Yellow, "Preflight checks failed:");
    problems.iter().for_each(Problem::print);
    output::say("Nothing was changed. Fix these errors and rerun the command.");
    Health::Degraded
}

fn plan(layout: &Layout<'_>, local: &str, options: &CommonOptions, drill: DrillOption) -> Result<Plan> {
    // Corosync needs a key of 1024 bits, and MySQL accepts a replication password of 32 characters.
    let mut files = SharedFiles {
        corosync: None,
        password: secret::<16>(PASSWORD_FILE)?,
    };
    if !layout.spec.mode.is_adoption() {
        let conf = node::corosync_conf()?.with_members(&layout.members)?;
        files.corosync = Some((conf.text(), secret::<128>(corosync::KEY_FILE)?));
    }
    let mut plan = layout.plan(local, &files);
    if drill == DrillOption::Offer {
        // A script that reruns the command must not reboot a node each time.
        let replicas = if options.consent.yes {
            &names(&layout.recipients)
        } else {
            layout.spec.database_nodes()
        };
        plan.steps.extend(layout.drill(local, replicas));
    }
    Ok(plan)
}

/// The content of this file, which other nodes may already share, or a new secret.
fn secret<const BYTES: usize>(path: &str) -> Result<Vec<u8>> {
    match files::read(Path::new(path))? {
        Some(secret) if !secret.is_empty() => Ok(secret),
        _ => Ok(random::hex::<BYTES>()?.into_bytes()),
    }
}

fn confirm_and_apply(session: &Session, layout: &Layout<'_>, plan: &Plan, options: &CommonOptions) -> Result<Health> {
    let (spec, assume_yes) = (layout.spec, options.consent.yes);
    let executor = Executor {
        session,
        plan,
        devices: &spec.devices,
        assume_yes,
    };
    executor.print_plan(&warnings(layout));
    if options.dry_run {
        executor.print_commands();
        return Ok(Health::Fine);
    }
    if !output::confirm("Continue?", assume_yes)? {
        return Ok(Health::Degraded);
    }
    // Only a new cluster can still be rolled back to the state before an interrupted run.
    if !matches!(spec.mode, Mode::Create) {
        executor.commit()?;
    }
    Ok(match executor.run() {
        Health::Fine => report(layout).unwrap_or_else(|error| {
            output::say_wrapped(
                "",
                &format!("All steps are done, but the status is unknown: {error}. Run `baton status`."),
            );
            Health::Critical
        }),
        failed => failed,
    })
}

fn report(layout: &Layout<'_>) -> Result<Health> {
    let context = ClusterContext::find(None, PATIENT)?;
    let summary = summary::summarize(&context, &context.overview()?);
    output::say("");
    health::text::print(&summary);
    output::say("");
    let next = match layout.spec.mode.is_adoption() {
        true => "Run `baton doctor` to check the rest of this cluster's configuration.".to_owned(),
        false => format!(
            "Point applications to {}, not to localhost or a single node.",
            layout.spec.vip.addr()
        ),
    };
    output::say_wrapped("", &format!("{next} {}", access::describe(layout.firewall.as_ref())));
    Ok(summary.state)
}
