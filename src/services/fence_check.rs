//! Checks that this node can use the fence devices of its peers. Pacemaker monitors a device only on the node where it runs.

use std::collections::BTreeMap;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::cluster::Cluster;
use crate::cluster::configuration::Resource;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::Result;
use crate::fence_device::{FenceDevice, devices_for};
use crate::health::fence_paths;
use crate::ocf::params::parse_time;
use crate::output;
use crate::sys::deadline::Deadline;

const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// A device that allows one session may be busy with another node's check.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// The last check of each device, by resource ID.
#[derive(Default)]
pub(crate) struct FenceCheck(BTreeMap<String, Check>);

struct Check {
    device: FenceDevice,
    started: Instant,
    /// A silent device must not delay the other work of the service.
    running: Option<JoinHandle<Result<()>>>,
    is_failing: bool,
}

impl FenceCheck {
    /// Checks each device at its monitor interval and after a change, and publishes which ones fail.
    pub(crate) fn step(&mut self, context: &ClusterContext) -> Result<()> {
        // A check must not compete with a real fencing.
        if !context
            .status()
            .is_ok_and(|status| status.nodes.iter().all(|node| !node.unclean))
        {
            return Ok(());
        }
        let published = fence_paths::failing_on(context, &context.own_name);
        let mut earlier = std::mem::take(&mut self.0);
        for (id, (device, interval)) in devices_of_peers(context) {
            let check = match earlier.remove(&id).map(|check| check.with_result(&id)) {
                Some(check) if !check.is_due(&device, interval) => check,
                Some(check) => Check::start(device, check.is_failing),
                None => Check::start(device, published.contains(&id.as_str())),
            };
            self.0.insert(id, check);
        }
        let failing = self.0.iter().filter(|(_, check)| check.is_failing);
        let failing: Vec<&str> = failing.map(|(id, _)| id.as_str()).collect();
        if failing == published {
            return Ok(());
        }
        let tools = context.tools.with(Deadline::after(COMMAND_TIMEOUT));
        let cluster = Cluster::outside_action(tools, &context.resource.id, &context.own_name);
        cluster.replace_attribute(&fence_paths::attribute(context), &failing.join(" "))
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.0.values().all(|check| check.running.is_none())
    }
}

impl Check {
    /// A known failure gets no second attempt, because failed logins may lock the account.
    fn start(device: FenceDevice, is_failing: bool) -> Check {
        let checked = device.clone();
        let thread = std::thread::spawn(move || {
            let result = checked.monitor();
            if result.is_ok() || is_failing {
                return result;
            }
            Deadline::after(RETRY_DELAY).pause(RETRY_DELAY);
            checked.monitor()
        });
        Check {
            device,
            started: Instant::now(),
            running: Some(thread),
            is_failing,
        }
    }

    fn with_result(mut self, id: &str) -> Check {
        if let Some(Ok(result)) = self
            .running
            .take_if(|thread| thread.is_finished())
            .map(JoinHandle::join)
        {
            self.is_failing = result.is_err();
            if let Err(error) = result {
                eprintln!(
                    "fence device {id} does not work from this node: {}",
                    output::printable(&error.to_string())
                );
            }
        }
        self
    }

    fn is_due(&self, device: &FenceDevice, interval: Duration) -> bool {
        self.running.is_none() && (self.device != *device || self.started.elapsed() >= interval)
    }
}

/// By resource ID, each with the interval of its check.
fn devices_of_peers(context: &ClusterContext) -> BTreeMap<String, (FenceDevice, Duration)> {
    let cib = &context.configuration;
    let mut devices = BTreeMap::new();
    for peer in cib.nodes().iter().filter(|node| **node != context.own_name) {
        for resource in devices_for(cib, peer) {
            let device = FenceDevice::of(&resource);
            let interval = interval(&resource);
            if device.is_callable() && cib.nodes_for(&resource.id).contains(&context.own_name) {
                devices.insert(resource.id, (device, interval));
            }
        }
    }
    devices
}

/// An administrator gives a fragile device a long monitor interval.
fn interval(device: &Resource) -> Duration {
    let intervals = device
        .operations
        .iter()
        .filter_map(|operation| parse_time(operation.get("interval")?));
    intervals.fold(MIN_INTERVAL, Duration::max)
}
