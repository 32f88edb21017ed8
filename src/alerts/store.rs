//! Where the ledger is kept: in a private node attribute for the other nodes, and in a file for the next boot.
//!
//! Unlike a change of the CIB, a private attribute does not interrupt a failover. It vanishes with its node, so the nodes that have
//! one are those that can send.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::ledger::Ledger;
use crate::cluster::store::encode;
use crate::cluster::{Cluster, Tools};
use crate::error::Result;
use crate::format::{self, Defect};
use crate::keys;
use crate::ocf::env::Env;
use crate::sys::deadline::Deadline;
use crate::sys::files;

const DIRECTORY: &str = "/var/lib/baton/alerts";
const TOOL_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Store {
    resource: String,
    node: String,
}

pub(crate) fn ledger_file(resource: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{resource}.json"))
}

impl Store {
    pub(crate) fn new(resource: &str, node: &str) -> Store {
        Store {
            resource: resource.to_owned(),
            node: node.to_owned(),
        }
    }

    /// The ledger of each participating node. A ledger in a newer format is skipped: both nodes then send, and no alert is lost.
    pub(crate) fn published(&self) -> Result<BTreeMap<String, Ledger>> {
        let values = self.cluster().private_of_all(&self.attribute())?;
        let parse = |(node, json): (String, String)| match format::value(json) {
            Err(Defect::UnknownFormat(_)) => None,
            ledger => Some((node, ledger.unwrap_or_default())),
        };
        Ok(values.into_iter().filter_map(parse).collect())
    }

    pub(super) fn publish(&self, ledger: &Ledger) -> Result<()> {
        self.cluster().set_private(&self.attribute(), &encode(ledger)?)
    }

    pub(crate) fn withdraw(&self) -> Result<()> {
        self.cluster().delete_private(&self.attribute())
    }

    /// Treats an unreadable file as an empty ledger, which at worst repeats an alert.
    pub(crate) fn load(&self) -> Ledger {
        let bytes = files::read(&ledger_file(&self.resource)).ok().flatten();
        format::value(bytes.unwrap_or_default()).unwrap_or_default()
    }

    pub(super) fn save(&self, ledger: &Ledger) -> Result<()> {
        files::private_directory(Path::new(DIRECTORY))?;
        files::replace(&ledger_file(&self.resource), encode(ledger)?.as_bytes())
    }

    pub(super) fn remove(&self) -> Result<()> {
        files::remove(&ledger_file(&self.resource))
    }

    fn attribute(&self) -> String {
        keys::ALERTS.name(&self.resource)
    }

    fn cluster(&self) -> Cluster {
        let tools = Tools::new(Env::from_process().sbin_dir(), Deadline::after(TOOL_TIMEOUT));
        Cluster::outside_action(tools, &self.resource, &self.node)
    }
}
