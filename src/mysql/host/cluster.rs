//! What the nodes tell each other through Pacemaker: options of the cluster's configuration, which survive an outage of all
//! nodes, and private attributes, which are lost with the node.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Host;
use crate::cluster::{Cluster, Running};
use crate::error::{Error, Result};
use crate::mysql::node::{ClusterState, Store};
use crate::mysql::server::observe;
use crate::mysql::state::{AckerStatus, Condition, Epoch, PositionReport, Server};
use crate::ocf::log;

/// A node's health makes Pacemaker plan anew: what passes within a failover must not delay that.
const LASTING: Duration = Duration::from_secs(10);

/// What an option of the cluster's configuration is called, or a private attribute.
pub(crate) fn fact(instance: &str, what: &str) -> String {
    format!("baton-{instance}-{what}")
}

fn json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| Error::State(format!("cannot write a value as JSON: {error}")))
}

impl Host<'_> {
    pub(super) fn fact(&self, what: &str) -> String {
        fact(self.instance(), what)
    }

    /// Writes an option of the cluster's configuration.
    pub(super) fn set_option(&self, name: &str, value: &impl Serialize) -> Result<()> {
        let text = json(value)?;
        self.tell(|cluster| cluster.set_property(name, &text))
    }

    /// An option of the cluster's configuration; none where it is not set.
    pub(super) fn option(&self, name: &str) -> Result<Option<String>> {
        let text = self
            .cluster
            .as_ref()
            .map_or(Ok(None), |cluster| cluster.property(name))?;
        Ok(text.filter(|text| !text.is_empty()))
    }

    /// A private attribute of every node. A value that cannot be read counts as none.
    fn attributes<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<(String, T)>> {
        let Some(cluster) = &self.cluster else {
            return Ok(Vec::new());
        };
        let read = |(node, text): (String, String)| match serde_json::from_str(&text) {
            Ok(value) => Some((node, value)),
            Err(error) => {
                log::warning(&format!("attribute {name} of {node} cannot be read ({error}): {text}"));
                None
            }
        };
        Ok(cluster.private_of_all(name)?.into_iter().filter_map(read).collect())
    }

    /// What the last monitor of every node found wrong.
    pub(crate) fn conditions(&self) -> Result<BTreeMap<String, Condition>> {
        let conditions = self.attributes(&self.fact("condition"))?;
        Ok(conditions.into_iter().collect())
    }

    /// Called by each monitor, after all that a failover waits for: shows in `crm_mon` that something has been wrong for a while.
    ///
    /// # Errors
    /// When the cluster cannot be told. The next monitor tries again.
    pub(crate) fn show_health(&self) -> Result<()> {
        let unwell = self.condition.borrow().is_some();
        self.tell(|cluster| {
            let lasts = self.unchanged_for("unwell", &unwell.to_string())? >= LASTING;
            cluster.set_unwell(unwell && lasts)
        })
    }

    /// Does nothing without a cluster.
    fn tell(&self, how: impl FnOnce(&Cluster) -> Result<()>) -> Result<()> {
        self.cluster.as_ref().map_or(Ok(()), how)
    }
}

impl ClusterState for Host<'_> {
    fn own_name(&self) -> &str {
        self.cluster.as_ref().map_or("", |cluster| cluster.node.as_str())
    }

    fn ask(&self, node: &str, limit: Duration) -> Result<Server> {
        observe::remote(self.config, node, limit)
    }

    fn running(&self) -> Result<Option<Running>> {
        self.cluster.as_ref().map_or(Ok(None), Cluster::running)
    }

    fn epoch(&self) -> Result<Option<Epoch>> {
        let name = self.fact("epoch");
        let Some(text) = self.option(&name)? else {
            return Ok(None);
        };
        let epoch = serde_json::from_str(&text).map_err(|error| Error::Unexpected {
            from: format!("cluster option {name}: {error}"),
            got: text,
        })?;
        Ok(Some(epoch))
    }

    fn store_epoch(&self, epoch: &Epoch) -> Result<()> {
        self.set_option(&self.fact("epoch"), epoch)
    }

    fn is_replicated(&self, epoch: &Epoch) -> Result<bool> {
        let Some((cluster, running)) = self.cluster.as_ref().zip(self.running()?) else {
            return Ok(false);
        };
        let (name, text) = (self.fact("epoch"), json(epoch)?);
        let has = |node: &String| {
            let shown = cluster.is_shown_by(node, &name, &text);
            shown.unwrap_or_else(|error| {
                log::debug(&format!("{node} does not say whether it has the epoch: {error}"));
                false
            })
        };
        let others: Vec<&String> = running.online.iter().filter(|node| *node != self.own_name()).collect();
        // A node that is neither online nor off may have quorum together with others.
        let all_off = others.is_empty() && running.active.iter().all(|node| node == self.own_name());
        Ok(all_off || others.into_iter().any(has))
    }

    fn accepted_loss(&self) -> Result<Option<u64>> {
        let name = self.fact("accept-loss");
        let Some(text) = self.option(&name)? else {
            return Ok(None);
        };
        // A mistyped consent is none.
        let number = text.trim().parse().map_err(|_| Error::Unexpected {
            from: format!("cluster option {name}, which must be the number of the epoch whose loss is accepted"),
            got: text,
        })?;
        Ok(Some(number))
    }

    fn positions(&self, epoch: u64) -> Result<Vec<(String, PositionReport)>> {
        let mut reports: Vec<(String, PositionReport)> = self.attributes(&self.fact("position"))?;
        reports.retain(|(_, report)| report.epoch == epoch);
        Ok(reports)
    }

    fn report_position(&self, report: &PositionReport) -> Result<()> {
        let text = json(report)?;
        log::info(&format!("reporting {text}"));
        self.tell(|cluster| cluster.set_private(&self.fact("position"), &text))
    }

    fn withdraw_position(&self) -> Result<()> {
        self.tell(|cluster| cluster.delete_private(&self.fact("position")))
    }

    fn acker_statuses(&self) -> Result<BTreeMap<String, AckerStatus>> {
        let statuses = self.attributes(&self.fact("acker"))?;
        Ok(statuses.into_iter().collect())
    }

    fn publish_acker_status(&self, status: &AckerStatus) -> Result<()> {
        let text = json(status)?;
        self.tell(|cluster| cluster.publish_private(&self.fact("acker"), Some(&text)).map(drop))
    }

    fn set_score(&self, score: Option<u32>) -> Result<bool> {
        self.cluster
            .as_ref()
            .map_or(Ok(false), |cluster| cluster.set_score(score))
    }

    fn set_readable(&self, readable: bool) -> Result<()> {
        let name = self.config.reader_attribute.as_deref();
        let value = if readable { "1" } else { "0" };
        self.tell(|cluster| cluster.set_reader_attribute(name, value))
    }

    fn publish_condition(&self, condition: Option<&Condition>) -> Result<()> {
        self.condition.replace(condition.cloned());
        let text = condition.map(json).transpose()?;
        self.tell(|cluster| {
            // A monitor finds the same again every second or two.
            let is_new = cluster.publish_private(&self.fact("condition"), text.as_deref())?;
            if let Some(condition) = condition.filter(|_| is_new) {
                log::warning(&condition.reason);
            }
            Ok(())
        })
    }
}
