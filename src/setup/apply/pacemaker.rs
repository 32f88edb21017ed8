//! The changes that go through Pacemaker.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use crate::cluster::Tools;
use crate::cluster::admin::{Admin, Standby};
use crate::cluster::configuration::{Configuration, Resource};
use crate::cluster::fencing::FENCING_DELAY;
use crate::cluster::status::Status;
use crate::context::{COMMAND_TIMEOUT, ClusterContext, database_names};
use crate::error::{Error, Result};
use crate::fence_device::FenceDevice;
use crate::health::readers;
use crate::health::summary::summarize;
use crate::mysql::admin::overview::{FailedAction, Member};
use crate::mysql::admin::provision;
use crate::mysql::score::{REPLICA_ACKNOWLEDGING, REPLICA_ASYNC};
use crate::ocf::env::Env;
use crate::recorder::Recorder;
use crate::setup::connectivity;
use crate::setup::plan::change::ADOPTED_RESOURCE;
use crate::setup::spec::ban_id;
use crate::setup::timing::UNKNOWN_DEVICE_DELAY;
use crate::sys::deadline::Deadline;
use crate::sys::{files, process};

const TOOL_LIMIT: Duration = Duration::from_secs(120);
/// Pacemaker may wait 20 s for an existing coordinator.
const JOIN_LIMIT: Duration = Duration::from_secs(120);
/// After this long without a starting server, getting the old one back is the better outcome.
const PROMOTION_LIMIT: Duration = Duration::from_secs(90);
/// A server with many tables takes minutes to start, and would take as long again in a rollback.
const STARTUP_LIMIT: Duration = Duration::from_secs(1800);
const SERVER_LIMIT: Duration = Duration::from_secs(300);
const INTERVAL: Duration = Duration::from_millis(200);

/// For a task, whose caller records the change, or for a lookup.
pub(super) fn context() -> Result<ClusterContext> {
    ClusterContext::find(&Recorder::unread(), None, COMMAND_TIMEOUT)
}

/// The cluster around a clone of any agent.
fn clone_context(id: &str) -> Result<ClusterContext> {
    ClusterContext::around(&Recorder::unread(), COMMAND_TIMEOUT, |cib| {
        let resource = cib.resources().into_iter().find(|resource| resource.top == id);
        resource.ok_or_else(|| Error::State(format!("the CIB has no resource {id}")))
    })
}

pub(super) fn tools() -> Tools {
    Tools::new(Env::from_process().sbin_dir(), Deadline::after(TOOL_LIMIT))
}

pub(super) fn admin() -> Admin {
    tools().admin(TOOL_LIMIT)
}

/// Changes or deletes a reloadable parameter, and waits until the roles are known again.
pub(super) fn reload_with(resource: &str, name: &str, value: Option<&str>) -> Result<()> {
    admin().set_parameter(resource, name, value)?;
    ClusterContext::find(&Recorder::unread(), Some(resource), COMMAND_TIMEOUT)?.settle()
}

pub(super) fn set_connectivity_check(ip: Option<IpAddr>) -> Result<()> {
    if ip.is_none() {
        super::fencing_levels::remove_connectivity_check()?;
    }
    let resource = context()?.resource;
    let value = ip.map(|ip| ip.to_string());
    if resource.parameters.get(connectivity::PARAMETER) == value.as_ref() {
        return Ok(());
    }
    reload_with(&resource.id, connectivity::PARAMETER, value.as_deref())
}

pub(super) fn unban(node: &str) -> Result<()> {
    admin().delete_all(&format!("//rsc_location[@id='{}']", ban_id(node)))
}

pub(super) fn knows_node(node: &str) -> Result<bool> {
    Ok(Configuration::ask(&tools())?.nodes().iter().any(|known| known == node))
}

pub(super) fn is_banned(node: &str) -> Result<bool> {
    Ok(Configuration::ask(&tools())?
        .constraints()
        .iter()
        .any(|ban| ban.text("id") == ban_id(node)))
}

pub(super) fn is_in_standby(node: &str) -> Result<bool> {
    Ok(Status::ask(&tools())?.node(node).is_some_and(|node| node.standby))
}

pub(super) fn await_members(nodes: &[String]) -> Result<()> {
    let waiting_for = "all nodes to join the cluster (a firewall between them must allow UDP 5405)";
    let status = Deadline::after(JOIN_LIMIT).poll(waiting_for, INTERVAL * 2, || {
        let status = Status::ask(&tools()).unwrap_or_default();
        let all_ready = nodes
            .iter()
            .all(|name| status.node(name).is_some_and(|node| node.is_ready()));
        Ok((status.quorum && all_ready).then_some(status))
    })?;
    // Pacemaker would wait for nodes that an earlier run listed and this one does not.
    for node in status.nodes.iter().filter(|node| !nodes.contains(&node.name)) {
        admin().remove_node(&node.name)?;
    }
    Ok(())
}

/// Waits until clients can write to this node, through the virtual IP if there is one.
pub(super) fn await_promotion() -> Result<()> {
    let mut context = context()?;
    let node = context.own_name.clone();
    let mut problems = String::new();
    let mut promotion = Deadline::after(PROMOTION_LIMIT);
    let promoted = Deadline::after(STARTUP_LIMIT).poll_expensive("the server's startup", || {
        if promotion.expired() {
            return Err(promotion.timeout("the promotion"));
        }
        // One slow reply from Pacemaker is no reason for a rollback, which restarts the server again.
        if let Err(error) = context.refresh() {
            problems = format!(": {error}");
            return Ok(None);
        }
        let overview = context.overview()?;
        let own = overview.member(&node);
        if own.and_then(Member::transition).is_some() {
            promotion = Deadline::after(PROMOTION_LIMIT);
        }
        if let Some(shortened) = context.start_failure(&node) {
            let failure = own.and_then(|member| member.failure_of(FailedAction::Start));
            problems = format!(": {}", failure.map_or(shortened, |failure| &failure.reason));
            return Err(Error::State("the server did not start under Pacemaker".to_owned()));
        }
        if let Some(error) = vip_failure(&context) {
            problems.clear();
            return Err(error);
        }
        let summary = summarize(&context, &overview);
        problems = summary
            .problems_of(&node)
            .map(|found| format!("; {}", found.problem))
            .collect();
        let is_writable = own.is_some_and(Member::is_writable) && context.addresses_are_on(&node);
        Ok((is_writable && context.primary().as_ref() == Some(&node)).then_some(()))
    });
    promoted.map_err(|error| Error::State(format!("{error}{problems}")))
}

/// Pacemaker does not repeat a failed start.
fn vip_failure(context: &ClusterContext) -> Option<Error> {
    let addresses = context.addresses();
    let mut failures = context.status().ok()?.failures.iter();
    let failure = failures.find(|failure| {
        let is_vip = addresses.iter().any(|address| address.id == failure.resource);
        is_vip && failure.node == context.own_name && failure.operation == "start"
    })?;
    Some(Error::State(format!(
        "the virtual IP did not start: {}",
        failure.reason
    )))
}

pub(super) fn await_vips() -> Result<()> {
    let mut context = context()?;
    let waiting_for = "the virtual IPs to start (see `baton status`)";
    Deadline::after(PROMOTION_LIMIT).poll(waiting_for, INTERVAL, || {
        // Until Pacemaker has restarted a changed resource, its status is that of the old address.
        context.await_idle(COMMAND_TIMEOUT);
        if context.refresh().is_err() {
            return Ok(None);
        }
        Ok(context
            .primary()
            .filter(|primary| vips_are_placed(&context, primary))
            .map(drop))
    })
}

fn vips_are_placed(context: &ClusterContext, primary: &str) -> bool {
    let is_healthy = |node: &String| {
        matches!(
            context.score(node).map(u32::try_from),
            Some(Ok(REPLICA_ACKNOWLEDGING | REPLICA_ASYNC))
        )
    };
    let has_replica = context
        .nodes()
        .iter()
        .any(|node| is_healthy(node) && readers::is_readable(context, node) != Some(false));
    let is_placed =
        |address: &Resource| readers::holder(context, address).is_some_and(|node| node != primary || !has_replica);
    context.addresses_are_on(primary) && readers::addresses(context).iter().all(is_placed)
}

pub(super) fn delete_resources() -> Result<()> {
    if database_names(COMMAND_TIMEOUT).is_empty() || process::named("pacemakerd").is_none() {
        return Ok(());
    }
    let context = context()?;
    // Only until the next reboot. If the rest fails, this keeps Pacemaker away from a server that was started without it.
    let node = &context.own_name;
    admin().begin_standby(node, Standby::UntilShutdown)?;
    let waiting_for = format!("the server to stop (to start it under Pacemaker again: baton unstandby {node})");
    Deadline::after(SERVER_LIMIT).poll(&waiting_for, INTERVAL, || {
        Ok((!provision::is_running(&context.resource.parameters)?).then_some(()))
    })?;
    admin().delete_all("/cib/configuration/constraints/*")?;
    admin().delete_all("/cib/configuration/resources/*")?;
    admin().end_standby(node, Standby::UntilShutdown)
}

pub(super) fn resize(nodes: &[String]) -> Result<()> {
    for id in database_names(COMMAND_TIMEOUT) {
        let context = ClusterContext::find(&Recorder::unread(), Some(&id), COMMAND_TIMEOUT)?;
        let instances = context.nodes().iter().filter(|node| nodes.contains(node)).count();
        admin().set_meta(&context.resource.top, "clone-max", &instances.to_string())?;
        if nodes.len() == 2 {
            admin().set_meta(&context.resource.top, "priority", "1")?;
        }
    }
    // An administrator may have raised the delay for a slow fence device.
    if nodes.len() != 2 {
        admin().set_option(FENCING_DELAY, None)?;
    } else if Configuration::ask(&tools())?.option(FENCING_DELAY).is_none() {
        set_fencing_delay(UNKNOWN_DEVICE_DELAY)?;
    }
    for id in fence_devices(FenceDevice::is_manual)? {
        admin().set_parameter(&id, "pcmk_host_list", Some(&nodes.join(" ")))?;
    }
    Ok(())
}

pub(super) fn set_fencing_delay(seconds: u64) -> Result<()> {
    admin().set_option(FENCING_DELAY, Some(&format!("{seconds}s")))
}

pub(super) fn delete_node(node: &str) -> Result<()> {
    if knows_node(node)? {
        admin().remove_node(node)?;
    }
    Ok(())
}

pub(super) fn delete_node_resources(node: &str) -> Result<()> {
    delete_fence_devices(|device| device.only_node() == Some(node))?;
    let is_preferred = format!("contains(@id, '-promotion-prefer-') and rule/expression/@value='{node}'");
    admin().delete_all(&format!(
        "/cib/configuration/constraints/rsc_location[@node='{node}' or ({is_preferred})]"
    ))
}

pub(super) fn remove_manual_fencing() -> Result<()> {
    delete_fence_devices(FenceDevice::is_manual)
}

fn delete_fence_devices(matches: impl Fn(&FenceDevice) -> bool) -> Result<()> {
    let mut ids = fence_devices(matches)?.into_iter();
    ids.try_for_each(|id| delete_resource(&id))
}

/// Deletes a resource with its constraints.
pub(super) fn delete_resource(id: &str) -> Result<()> {
    admin().delete_all(&format!("/cib/configuration//*[@id='{id}' or @rsc='{id}']"))
}

fn fence_devices(matches: impl Fn(&FenceDevice) -> bool) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for resource in Configuration::ask(&tools())?.resources() {
        if resource.is_fence_device() && matches(&FenceDevice::of(&resource)) {
            ids.push(resource.id);
        }
    }
    Ok(ids)
}

pub(super) fn save_clone(id: &str) -> Result<()> {
    let context = clone_context(id)?;
    // This node would lack what the new primary has committed.
    if context.primary().as_ref() != Some(&context.own_name) {
        return Err(Error::State(
            "the primary has moved to another node since the plan was made".to_owned(),
        ));
    }
    let xml = admin().query(&format!("/cib/configuration/resources/*[@id='{id}']"))?;
    files::install(Path::new(ADOPTED_RESOURCE), xml.as_bytes(), 0o600)
}

pub(super) fn stop_clone(id: &str) -> Result<()> {
    let mut context = clone_context(id)?;
    admin().set_meta(id, "target-role", "Stopped")?;
    Deadline::after(SERVER_LIMIT).poll("all servers to stop", INTERVAL, || {
        // Pacemaker may be busy for a moment.
        let is_known = context.refresh().is_ok() && context.status().is_ok();
        let is_running = context
            .nodes()
            .iter()
            .any(|node| context.runs_on(&context.resource.id, node));
        Ok((is_known && !is_running).then_some(()))
    })
}

/// This server may have taken writes meanwhile, so it is promoted while the replicas are still in standby.
pub(super) fn restore_clone(id: &str) -> Result<()> {
    admin().replace_resource_from(ADOPTED_RESOURCE)?;
    let clean_up = || admin().clear_all_failures(id);
    clean_up()?;
    let mut context = clone_context(id)?;
    Deadline::after(SERVER_LIMIT).poll("the old agent to promote the server", INTERVAL, || {
        if context.refresh().is_err() {
            return Ok(None);
        }
        // Pacemaker does not repeat a failed start by itself, and the database is down meanwhile.
        if context.start_failure(&context.own_name).is_some() {
            clean_up()?;
        } else if context.runs_on(&context.resource.id, &context.own_name) {
            // Without replicas, the old agent sets no promotion score.
            context.set_score(&context.own_name, "100")?;
        }
        Ok((context.primary().as_ref() == Some(&context.own_name)).then_some(()))
    })
}
