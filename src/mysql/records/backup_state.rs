//! The backup settings in the CIB, and the nodes' reports.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::configuration::Configuration;
use crate::cluster::store::{encode, key};
use crate::cluster::{Cluster, Tools};
use crate::error::Result;
use crate::format;
use crate::mysql::state::{BackupReport, BackupReports, BackupSettings};
use crate::sys::deadline::Deadline;

const LIMIT: Duration = Duration::from_secs(20);

/// The cluster option with the settings, and the private attribute with a report.
pub(crate) fn name(resource: &str) -> String {
    key(resource, "backup")
}

/// None if backups are not set up.
pub(crate) fn settings(cib: &Configuration, resource: &str) -> Result<Option<BackupSettings>> {
    cib.stored(&name(resource))
}

pub(crate) fn store_settings(tools: &Tools, resource: &str, settings: &BackupSettings) -> Result<()> {
    cluster(tools, resource, "").store(&name(resource), settings)
}

/// By node. One that is offline, or whose report is unreadable, has none.
pub(crate) fn reports(tools: &Tools, resource: &str) -> Result<BTreeMap<String, BackupReport>> {
    Ok(published(tools, resource)?.by_node)
}

/// The same for a verdict, which must tell an unreadable report from a missing one.
pub(crate) fn published(tools: &Tools, resource: &str) -> Result<BackupReports> {
    let mut reports = BackupReports::default();
    for (node, text) in cluster(tools, resource, "").private_of_all(&name(resource))? {
        match format::value(text) {
            Ok(report) => _ = reports.by_node.insert(node, report),
            Err(defect) => reports.unreadable = Some(format!("the report of {node} is unreadable ({defect})")),
        }
    }
    Ok(reports)
}

pub(crate) fn publish(tools: &Tools, resource: &str, node: &str, report: Option<&BackupReport>) -> Result<()> {
    let cluster = cluster(tools, resource, node);
    match report {
        Some(report) => cluster.set_private(&name(resource), &encode(report)?),
        None => cluster.delete_private(&name(resource)),
    }
}

fn cluster(tools: &Tools, resource: &str, node: &str) -> Cluster {
    Cluster::outside_action(tools.with(Deadline::after(LIMIT)), resource, node)
}
