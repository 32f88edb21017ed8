//! Checks that this node can use the fence devices of its peers. Pacemaker monitors a device only on the node where it runs.

use std::collections::BTreeMap;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::cluster::Cluster;
use crate::context::{ClusterContext, PATIENT};
use crate::error::Result;
use crate::fence_device::FenceDevice;
use crate::health::fence_paths;
use crate::output;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::at_once;

const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A device that allows one session may be busy with another node's check.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// By resource ID.
type Devices = BTreeMap<String, FenceDevice>;

#[derive(Default)]
pub(crate) struct FenceCheck {
    last: Option<Round>,
}

struct Round {
    devices: Devices,
    started: Instant,
    /// A silent device must not delay the other work of the service.
    thread: JoinHandle<()>,
}

impl FenceCheck {
    /// Starts a check once in each interval, and when a device has changed.
    pub(crate) fn step(&mut self, context: &ClusterContext) {
        // A check must not compete with a real fencing.
        if !context
            .status()
            .is_ok_and(|status| status.nodes.iter().all(|node| !node.unclean))
        {
            return;
        }
        let devices = devices_of_peers(context);
        if let Some(last) = &self.last
            && (!last.thread.is_finished() || last.devices == devices && last.started.elapsed() < CHECK_INTERVAL)
        {
            return;
        }
        let published = fence_paths::failing_on(context, &context.own_name).join(" ");
        let (resource, node) = (context.resource.id.clone(), context.own_name.clone());
        let (tools, attribute) = (context.tools.clone(), fence_paths::attribute(context));
        let checked = devices.clone();
        let thread = std::thread::spawn(move || {
            let failing = failing(&checked).join(" ");
            let cluster = Cluster::outside_action(tools.with(Deadline::after(PATIENT)), &resource, &node);
            if failing != published
                && let Err(error) = cluster.replace_attribute(&attribute, &failing)
            {
                eprintln!("cannot publish which fence devices fail: {error}");
            }
        });
        let started = Instant::now();
        self.last = Some(Round {
            devices,
            started,
            thread,
        });
    }
}

fn devices_of_peers(context: &ClusterContext) -> Devices {
    let cib = &context.configuration;
    let mut devices = Devices::new();
    for peer in cib.nodes().iter().filter(|node| **node != context.own_name) {
        for resource in fence_paths::devices_for(cib, peer) {
            let device = FenceDevice::of(&resource);
            if device.is_callable() && cib.nodes_for(&resource.id).contains(&context.own_name) {
                devices.insert(resource.id, device);
            }
        }
    }
    devices
}

fn failing(devices: &Devices) -> Vec<&str> {
    let results = at_once(&Vec::from_iter(devices.values()), |device| monitor_with_retry(device));
    let mut failing = Vec::new();
    for (id, result) in devices.keys().zip(results) {
        if let Err(error) = result {
            eprintln!(
                "fence device {id} does not work from this node: {}",
                output::printable(&error.to_string())
            );
            failing.push(id.as_str());
        }
    }
    failing
}

fn monitor_with_retry(device: &FenceDevice) -> Result<()> {
    if device.monitor().is_ok() {
        return Ok(());
    }
    Deadline::after(RETRY_DELAY).pause(RETRY_DELAY);
    device.monitor()
}
