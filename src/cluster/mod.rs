//! Pacemaker as a store: node attributes, the promotion score, cluster-wide facts. Through Pacemaker's own tools.
//!
//! Never moves a resource and never asks who should be promoted: that is Pacemaker's business.

mod attributes;
pub(crate) mod configuration;
mod published;
mod readers;
pub(crate) mod status;
pub(crate) mod timeline;
mod tools;
pub(crate) mod votes;
pub(crate) mod xml;

pub(crate) use status::Running;
pub(crate) use tools::Tools;

use crate::error::{Error, Result};
use crate::ocf::env::Context;
use crate::sys::command::{Command, Output};
use crate::sys::deadline::Deadline;
use xml::Element;

/// Exit status of Pacemaker's tools for "no such attribute" (CRM_EX_NOSUCH). No other one may be taken for it: a
/// cluster that cannot be asked is not one in which nobody was ever promoted.
const NO_SUCH: i32 = 105;
/// The feature set from which the attribute tools know `--wait` (Pacemaker 2.1.6).
const WAIT_SINCE: (u32, u32, u32) = (3, 17, 4);
/// The set of cluster options that holds our facts, apart from Pacemaker's own.
const PROPERTY_SET: &str = "baton";

/// The cluster as seen from this node, for one resource.
#[derive(Debug)]
pub(crate) struct Cluster {
    tools: Tools,
    resource: String,
    /// This node's name.
    pub(crate) node: String,
    waits: bool,
}

impl Cluster {
    /// Opens the store for this action.
    ///
    /// # Errors
    /// When this node's name can be had neither from Pacemaker's variables nor from `crm_node`.
    pub(crate) fn open(context: &Context) -> Result<Cluster> {
        let mut cluster = Cluster {
            tools: Tools::new(context.sbin_dir(), context.deadline),
            resource: context.instance.clone(),
            node: String::new(),
            waits: context.feature_set().is_some_and(|version| version >= WAIT_SINCE),
        };
        cluster.node = match context.node() {
            Some(name) => name.to_owned(),
            None => cluster.tools.own_name()?,
        };
        Ok(cluster)
    }

    /// A fact of the whole cluster, kept over a full outage; none when it was never set.
    pub(crate) fn property(&self, name: &str) -> Result<Option<String>> {
        let arguments = ["-t", "crm_config", "-s", PROPERTY_SET, "-n", name, "-G", "-q"];
        let tool = self.tool("crm_attribute", &arguments);
        let output = tool.run(self.limit())?;
        match output.status.code() {
            Some(0) => Ok(Some(output.stdout.trim_end_matches('\n').to_owned())),
            Some(NO_SUCH) => Ok(None),
            _ => Err(failed(&tool, &output)),
        }
    }

    /// Writes a fact of the cluster; returns once this node's part of it has that, with quorum or without.
    pub(crate) fn set_property(&self, name: &str, value: &str) -> Result<()> {
        let arguments = ["-t", "crm_config", "-s", PROPERTY_SET, "-n", name, "-v", value];
        self.tool("crm_attribute", &arguments).output(self.limit()).map(drop)
    }

    /// Whether the copy of the configuration that another node has says the same.
    pub(crate) fn is_shown_by(&self, node: &str, name: &str, value: &str) -> Result<bool> {
        let xpath = format!("//cluster_property_set[@id='{PROPERTY_SET}']/nvpair[@name='{name}']");
        let tool = self.tool(
            "cibadmin",
            &["--query", "--node", node, "--xpath", &xpath, "--timeout", "2"],
        );
        let output = tool.run(self.limit())?;
        let shown = Element::parse(&output.stdout).ok();
        Ok(output.status.success() && shown.is_some_and(|nvpair| nvpair.get("value") == Some(value)))
    }

    fn tool(&self, name: &str, arguments: &[&str]) -> Command {
        self.tools.command(name, arguments)
    }

    fn limit(&self) -> Deadline {
        self.tools.limit()
    }
}

fn failed(tool: &Command, output: &Output) -> Error {
    Error::Command {
        command: tool.shown(),
        outcome: format!("ended with {}: {}", output.status, output.stderr.trim()),
    }
}
