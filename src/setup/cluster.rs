//! The steps that need the whole cluster: it forms, serves the data, and copies them.

use std::time::{Duration, Instant};

use super::files;
use super::node::Node;
use super::plan::{Plan, Wanted};
use super::take_over::{self, Former};
use super::task::Task;
use crate::cluster::Tools;
use crate::cluster::configuration::Resource;
use crate::cluster::status::Status;
use crate::context::ClusterContext;
use crate::context::PATIENT;
use crate::error::{Error, Result, seconds};
use crate::health::Health;
use crate::ocf::env::Env;
use crate::operations::rebuild;
use crate::output;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// The first time, Pacemaker waits 20 s for somebody who is in charge already.
const FORM: Duration = Duration::from_secs(120);
const STEP: Duration = Duration::from_millis(500);
const CALL: Duration = Duration::from_secs(60);
/// Longer than all that it consists of, also where it fails.
const TAKE_OVER: Duration = Duration::from_secs(3600);
const ACKNOWLEDGE: Duration = Duration::from_secs(60);

/// The cluster of an earlier run. What that has set off may still go on: for a moment Pacemaker names no primary.
pub(super) fn existing() -> Option<ClusterContext> {
    let mut context = ClusterContext::find(None, PATIENT).ok()?;
    let deadline = Deadline::after(PATIENT);
    while context.primary().is_none() && !deadline.expired() && context.refresh().is_ok() {
        deadline.pause(STEP);
    }
    Some(context)
}

/// Waits until all nodes have found each other.
pub(super) fn form(wanted: &Wanted, plan: &Plan) -> Result<()> {
    output::say("The nodes find each other.");
    let env = Env::from_process();
    let tools = || Tools::new(env.sbin_dir(), Deadline::after(CALL));
    let all = Deadline::after(FORM).poll("a cluster of all nodes", STEP, || {
        let status = Status::ask(&tools()).unwrap_or_default();
        let is_there = |name: &String| status.node(name).is_some_and(crate::cluster::status::Node::is_ready);
        Ok((status.quorum && wanted.nodes.iter().all(is_there)).then_some(status))
    });
    all.map_err(|error| {
        let ports = "a firewall between them must let UDP 5405 pass (corosync), and TCP 3306 and 4444 (the database)";
        Error::State(format!("{error}: {ports}. {} still serves as before", plan.primary))
    })
    .and_then(|status| {
        // Pacemaker would wait for those that an earlier command named, and this one does not.
        let others = status
            .nodes
            .iter()
            .filter(|node| !wanted.adopts && !wanted.nodes.contains(&node.name));
        let forget = |node: &crate::cluster::status::Node| {
            let remove = tools().command("crm_node", &["--force", "--remove", &node.name]);
            remove.output(Deadline::after(CALL)).map(drop)
        };
        others.into_iter().try_for_each(forget)
    })
}

/// Has the cluster serve the data of the node that has them.
pub(super) fn serve(nodes: &[Node], plan: &Plan, former: Former, configuration: String) -> Result<()> {
    // Their servers have nothing to say yet.
    plan.copies.iter().try_for_each(|node| pause(node))?;
    interrupt(nodes, plan, &Task::TakeOver { former, configuration })
}

/// Has the node with the data carry out the task during which nobody can write.
pub(super) fn interrupt(nodes: &[Node], plan: &Plan, task: &Task) -> Result<()> {
    output::say(&format!("{}: the cluster takes the database over", plan.primary));
    let began = Instant::now();
    let () = source(nodes, plan)?.ask(task, TAKE_OVER)?;
    output::say(&format!(
        "{} is primary. Writes were interrupted for less than {}.",
        plan.primary,
        seconds(began.elapsed())
    ));
    Ok(())
}

fn source<'a>(nodes: &'a [Node], plan: &Plan) -> Result<&'a Node> {
    let source = nodes.iter().find(|node| node.name == plan.primary);
    source.ok_or_else(|| Error::State(format!("{} is not among the nodes", plan.primary)))
}

/// Has a cluster that serves do what the arguments say now. `configuration`: for crmsh.
pub(super) fn change(wanted: &Wanted, plan: &Plan, configuration: &str) -> Result<()> {
    plan.copies.iter().try_for_each(|node| pause(node))?;
    let context = ClusterContext::find(None, CALL)?;
    for server in wanted.nodes.iter().filter(|node| !wanted.only_votes(node)) {
        // It may only have voted until now, or come with a server of its own.
        let ban = format!("//rsc_location[@id='{}']", files::ban(server));
        context.change("cibadmin", &["--delete-all", "--force", "--xpath", &ban])?;
    }
    let context = ClusterContext::find(None, CALL)?;
    resize(&context, &wanted.nodes)?;
    take_over::load(configuration)
}

/// Every node has a device now: nobody has to be asked any more.
pub(super) fn retire_person() -> Result<()> {
    delete(&ClusterContext::find(None, CALL)?, is_person)
}

fn is_person(device: &Resource) -> bool {
    device.parameters.get("backend").is_some_and(|name| name == "manual")
}

/// Deletes resources, with what names them.
pub(super) fn delete(context: &ClusterContext, which: impl Fn(&Resource) -> bool) -> Result<()> {
    let resources = context.configuration.resources().into_iter();
    resources.filter(which).try_for_each(|resource| {
        let all = format!("/cib/configuration//*[@id='{0}' or @rsc='{0}']", resource.id);
        context.change("cibadmin", &["--delete-all", "--force", "--xpath", &all])
    })
}

/// Has the cluster run the database on these nodes, except those that only vote.
pub(super) fn resize(context: &ClusterContext, nodes: &[String]) -> Result<()> {
    const DELAY: &str = "priority-fencing-delay";
    let servers = context.nodes();
    let count = nodes.iter().filter(|node| servers.contains(node)).count().to_string();
    let top = &context.resource.top;
    if context.resource.meta.get("clone-max") != Some(&count) {
        set(context, top, &["--meta"], "clone-max", &count)?;
    }
    // Two nodes that lose each other must not switch each other off.
    match files::property(nodes.len(), DELAY) {
        Some(delay) => {
            set(context, top, &["--meta"], "priority", "1")?;
            // Somebody may have raised it, for a device that is slow.
            if context.configuration.option(DELAY).is_none() {
                context.change("crm_attribute", &["--name", DELAY, "--update", delay])?;
            }
        }
        None => context.change("crm_attribute", &["--name", DELAY, "--delete"])?,
    }
    let resources = context.configuration.resources().into_iter();
    for device in resources.filter(is_person) {
        set(context, &device.id, &[], "pcmk_host_list", &nodes.join(" "))?;
    }
    Ok(())
}

pub(super) fn set(context: &ClusterContext, resource: &str, kind: &[&str], name: &str, value: &str) -> Result<()> {
    let change = [
        "--resource",
        resource,
        "--set-parameter",
        name,
        "--parameter-value",
        value,
    ];
    context.change("crm_resource", &[&change[..], kind].concat())
}

fn pause(node: &str) -> Result<()> {
    let command = Command::new("crm_attribute").args(["--node", node, "--name", "standby", "--update", "on"]);
    command.output(Deadline::after(CALL)).map(drop)
}

/// Copies the data to the nodes that do not have them, and waits until all acknowledge.
pub(super) fn copy(wanted: &Wanted, plan: &Plan, nodes: &[Node]) -> Result<()> {
    if !plan.copies.is_empty() {
        let () = source(nodes, plan)?.ask(&Task::Accounts, CALL)?;
    }
    for node in nodes.iter().filter(|node| plan.copies.contains(&node.name)) {
        let name = &node.name;
        let health = node.rebuild(rebuild::Options::for_setup(name, &plan.primary, wanted.discard_old))?;
        if health == Health::Critical || ClusterContext::find(None, CALL)?.is_paused(name) {
            return Err(Error::State(format!("{name} does not have its copy")));
        }
    }
    let context = ClusterContext::find(None, CALL)?;
    let all = Deadline::after(ACKNOWLEDGE).poll("an acknowledgement of every copy", STEP, || {
        let overview = context.overview()?;
        let all = plan.copies.iter().all(|node| overview.takes_part(node));
        let primary = overview.member(&plan.primary);
        // It finds out with its next monitor.
        let knows = plan.copies.is_empty() || primary.is_some_and(|member| member.condition.is_none());
        Ok((all && knows).then_some(()))
    });
    all.or_else(|error| {
        output::say(&error.to_string());
        Ok(())
    })
}
