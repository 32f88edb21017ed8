//! The connectivity check: pings an address, compares the result with that of the other nodes, and keeps it for later actions.

use std::net::IpAddr;
use std::time::Duration;

use super::Host;
use super::store::age;
use crate::cluster::Cluster;
use crate::cluster::configuration::{Configuration, writable_attribute};
use crate::error::Result;
use crate::mysql::decide::connectivity::Connectivity;
use crate::mysql::decide::score;
use crate::mysql::node::Store;
use crate::output::shown;
use crate::sys::{files, ping};

/// If the address has failed for all nodes, the others have noticed that by then.
const LOST_AFTER: Duration = Duration::from_secs(5);
/// A flapping link does not get there.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The name of the private attribute, and of the mark with the result.
const NAME: &str = "connectivity";
/// The values of the attribute. In between, it is not set.
const STABLE: &str = "stable";
const LOST: &str = "lost";

/// Marks: whether the last ping was answered; the last failure; a promotion since the last answer.
const ANSWERED: &str = "ping-answered";
const FAILED: &str = "ping-failed";
const PROMOTED: &str = "promoted-without-ping";

impl Host<'_> {
    /// For a recurring monitor. Takes a second if the address is silent.
    pub(crate) fn check_connectivity(&self) -> Result<()> {
        let (Some(ip), Some(cluster)) = (self.config.connectivity_check, &self.cluster) else {
            return Ok(());
        };
        let found = self.compare_connectivity(cluster, ip);
        let connectivity = *found.as_ref().unwrap_or(&Connectivity::Unstable(ip));
        let is_new = self.unchanged_for(NAME, &shown(&connectivity)?)?.is_zero();
        if is_new && connectivity.is_cut_off() {
            self.publish_detection_time(age(&self.mark(ANSWERED)).unwrap_or_default() + ping::LIMIT);
        }
        found.map(drop)
    }

    /// The result of the last check.
    pub(super) fn checked_connectivity(&self) -> Connectivity {
        if self.config.connectivity_check.is_none() {
            return Connectivity::Stable;
        }
        let json = files::read(&self.mark(NAME)).ok().flatten().unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or(Connectivity::Stable)
    }

    /// After a promotion. A node that got the role although its checks fail keeps it: no better node could be promoted.
    pub(crate) fn keep_role_until_reconnected(&self) -> Result<()> {
        if self.is_marked(ANSWERED, "false")? {
            self.mark_as(PROMOTED, "")?;
        }
        Ok(())
    }

    fn compare_connectivity(&self, cluster: &Cluster, ip: IpAddr) -> Result<Connectivity> {
        let own = self.ping(ip)?;
        cluster.publish_private(&self.fact(NAME), own)?;
        if own == Some(STABLE) {
            return Ok(Connectivity::Stable);
        }
        let values = cluster.private_of_all(&self.fact(NAME))?;
        let cib = cluster.configuration()?;
        let is_better =
            |(node, value): &(String, String)| *node != cluster.node && value == STABLE && self.could_serve(&cib, node);
        if !values.iter().any(is_better) || self.mark(PROMOTED).exists() {
            return Ok(Connectivity::Unstable(ip));
        }
        // This node's own value only comes back through Corosync, so the other node has not lost power together with the gateway.
        if own == Some(LOST)
            && values
                .iter()
                .any(|(node, value)| *node == cluster.node && value == LOST)
        {
            return Ok(Connectivity::CutOff(ip));
        }
        Ok(Connectivity::Worse(ip))
    }

    /// Returns the value of this node's attribute.
    fn ping(&self, ip: IpAddr) -> Result<Option<&'static str>> {
        let answers = ping::answers(ip)?;
        let unchanged = self.unchanged_for(ANSWERED, &answers.to_string())?;
        if !answers {
            self.mark_as(FAILED, "")?;
            return Ok((unchanged >= LOST_AFTER).then_some(LOST));
        }
        files::remove(&self.mark(PROMOTED))?;
        let is_stable = age(&self.mark(FAILED)).is_none_or(|age| age >= STABLE_AFTER);
        Ok(is_stable.then_some(STABLE))
    }

    /// Only such a node's attribute is current, because its monitor runs.
    fn could_serve(&self, cib: &Configuration, node: &str) -> bool {
        let (name, least) = if self.context.promotable {
            (format!("master-{}", self.instance()), score::REPLICA_ACKNOWLEDGING)
        } else {
            (writable_attribute(self.instance()), 1)
        };
        let value = cib.transient(node, &name).and_then(|value| value.parse::<u32>().ok());
        cib.manages(self.instance(), node) && value.is_some_and(|value| value >= least)
    }
}
