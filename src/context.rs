//! The context of a command: this node, its cluster, and the selected resource.

use std::time::Duration;

pub(crate) use crate::cluster::addresses::is_address;
use crate::cluster::admin::{Admin, Standby};
pub(crate) use crate::cluster::configuration::PROMOTED;
use crate::cluster::configuration::{Configuration, DUAL_PRIMARY_AGENT, Resource, writable_attribute};
use crate::cluster::status::{Failure, Node, Status};
use crate::cluster::topology::Topology;
use crate::cluster::{Tools, rejoin, votes::Votes};
use crate::error::{Error, Result};
use crate::mysql::AGENT;
use crate::mysql::admin::overview::Overview;
use crate::ocf::env::Env;
use crate::ocf::params::parse_time;
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::both;
use crate::sys::{clock, process};

/// How long a command may take to read the state of the cluster, even if parts of it do not respond.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for a command that changes something: on a busy machine, a slow command is better than a refused one.
pub(crate) const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// How long one of Pacemaker's tools may take.
const TOOL_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum timeout for a database server, and the minimum timeout for a running Pacemaker.
const MAX_QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The score that Pacemaker writes as `INFINITY`.
const INFINITY: i64 = 1_000_000;

pub(crate) const TOO_OLD: &str = "it is too old to rejoin the other nodes. Upgrade this node, and then start Pacemaker";

pub(crate) struct ClusterContext {
    pub(crate) recorder: Recorder,
    pub(crate) tools: Tools,
    /// This node's name in the cluster.
    pub(crate) own_name: String,
    pub(crate) configuration: Configuration,
    /// Pacemaker's status, or why Pacemaker does not respond on this node.
    pub(crate) cluster: Result<Status>,
    /// Whether `pacemakerd` is running here. If it does not respond all the same, it is busy.
    pub(crate) pacemaker_runs: bool,
    /// Pacemaker has stopped here, because it is older than that of the other nodes.
    pub(crate) is_too_old: bool,
    pub(crate) votes: Option<Votes>,
    /// The database.
    pub(crate) resource: Resource,
    /// How long a server may take for an answer.
    pub(crate) query_timeout: Duration,
    /// How long a query of node attributes may take. Several run in parallel, which slows each one on a busy machine.
    pub(crate) attribute_timeout: Duration,
    /// When Pacemaker was queried, in seconds since 1970.
    pub(crate) observed_at: i64,
}

impl ClusterContext {
    /// Reads the state of the cluster from this node. `wanted` names the database resource, if there are several.
    ///
    /// # Errors
    /// When this node belongs to no cluster, or it is not clear which resource is meant.
    pub(crate) fn find(recorder: &Recorder, wanted: Option<&str>, limit: Duration) -> Result<ClusterContext> {
        ClusterContext::around(recorder, limit, |configuration| database(configuration, wanted))
    }

    /// The same for any resource.
    pub(crate) fn around(
        recorder: &Recorder,
        limit: Duration,
        choose: impl Fn(&Configuration) -> Result<Resource>,
    ) -> Result<ClusterContext> {
        let env = Env::from_process();
        let pacemaker_runs = process::named("pacemakerd").is_some();
        // A tool gets half of the time that is left.
        let limit_of_tools = if pacemaker_runs {
            limit.max(2 * MAX_QUERY_TIMEOUT)
        } else {
            limit
        };
        let tools = Tools::new(env.sbin_dir(), Deadline::after(limit_of_tools));
        let ((cluster, votes), configuration) = both(
            || both(|| Status::ask(&tools), || Votes::ask(&tools).ok()),
            || Configuration::ask(&tools),
        );
        let configuration = configuration.or_else(|_| Configuration::on_disk())?;
        let own_name = votes.and_then(|votes| configuration.node_numbered(votes.own_id));
        Ok(ClusterContext {
            recorder: recorder.clone(),
            resource: choose(&configuration)?,
            query_timeout: (limit / 2).min(MAX_QUERY_TIMEOUT),
            attribute_timeout: (limit / 2).max(MAX_QUERY_TIMEOUT),
            own_name: own_name
                .or_else(|| tools.own_name().ok())
                .unwrap_or_else(clock::host_name),
            observed_at: clock::unix_seconds(),
            pacemaker_runs,
            is_too_old: !pacemaker_runs && rejoin::was_refused_as_too_old(),
            votes,
            tools,
            cluster: cluster.map(|status| status.with_erased_failures(&configuration)),
            configuration,
        })
    }

    /// A new context for the same command and database. Unlike [`ClusterContext::refresh`], this also reads the votes.
    pub(crate) fn find_again(&self) -> Result<ClusterContext> {
        ClusterContext::find(&self.recorder, Some(&self.resource.id), COMMAND_TIMEOUT)
    }

    /// Pacemaker's status, or an error with advice for the administrator.
    pub(crate) fn status(&self) -> Result<&Status> {
        match &self.cluster {
            Ok(status) => Ok(status),
            Err(error) if self.pacemaker_runs => Err(Error::State(format!(
                "Pacemaker is starting, stopping or busy, so try again: {error}"
            ))),
            Err(_) => Err(self.without_pacemaker()),
        }
    }

    pub(crate) fn without_pacemaker(&self) -> Error {
        let advice = if self.is_too_old {
            TOO_OLD
        } else {
            "systemctl start pacemaker"
        };
        Error::State(format!("Pacemaker is not running on {}: {advice}", self.own_name))
    }

    /// Reads the CIB and Pacemaker's status again.
    pub(crate) fn refresh(&mut self) -> Result<()> {
        self.tools = self.tools.with(Deadline::after(TOOL_TIMEOUT));
        self.configuration = Configuration::ask(&self.tools)?;
        self.cluster = Status::ask(&self.tools).map(|status| status.with_erased_failures(&self.configuration));
        self.observed_at = clock::unix_seconds();
        Ok(())
    }

    /// The node whose instance is promoted, or the only one. Of two primaries, the one with the virtual IP, or else the first.
    pub(crate) fn primary(&self) -> Option<String> {
        let status = self.cluster.as_ref().ok()?;
        let mut instances = status.of(&self.resource.id);
        match self.topology() {
            Topology::Standalone => instances.next()?.nodes.first().cloned(),
            Topology::SinglePrimary => instances.find(|instance| instance.promoted)?.nodes.first().cloned(),
            Topology::DualPrimary => {
                let primaries = self.nodes().into_iter().filter(|node| self.is_primary(node));
                primaries.min_by_key(|node| !self.addresses_are_on(node))
            }
        }
    }

    pub(crate) fn topology(&self) -> Topology {
        self.resource.topology()
    }

    pub(crate) fn is_primary(&self, node: &str) -> bool {
        match self.topology() {
            Topology::Standalone | Topology::SinglePrimary => self.primary().as_deref() == Some(node),
            Topology::DualPrimary => {
                let attribute = writable_attribute(&self.resource.id);
                self.configuration.transient(node, &attribute) == Some("1") && self.runs_on(&self.resource.id, node)
            }
        }
    }

    /// Whether the primary role has to leave this node before its server stops.
    pub(crate) fn needs_switchover(&self, node: &str) -> bool {
        self.topology().has_switchover() && self.is_primary(node)
    }

    /// Whether this is the only writable node of a dual-primary pair.
    pub(crate) fn is_only_primary_of_two(&self, node: &str) -> bool {
        self.topology() == Topology::DualPrimary
            && self
                .nodes()
                .iter()
                .all(|other| self.is_primary(other) == (other == node))
    }

    /// Another database of which this node is primary.
    pub(crate) fn other_primary(&self, node: &str) -> Option<String> {
        let status = self.cluster.as_ref().ok()?;
        let others = databases(&self.configuration).into_iter();
        let is_promoted_there = |other: &Resource| {
            let mut instances = status.of(&other.id);
            instances.any(|instance| instance.promoted && instance.nodes.iter().any(|name| name == node))
        };
        let mut others = others.filter(|other| other.id != self.resource.id);
        others.find(is_promoted_there).map(|other| other.id)
    }

    fn node(&self, name: &str) -> Option<&Node> {
        self.cluster.as_ref().ok()?.node(name)
    }

    /// Whether the database may run on a node now.
    pub(crate) fn is_ready(&self, node: &str) -> bool {
        self.node(node).is_some_and(|node| node.is_ready() && !node.standby)
    }

    /// Whether a node is shutting down, or is known to be off.
    pub(crate) fn has_left(&self, node: &str) -> bool {
        self.node(node)
            .is_some_and(|node| node.shutting_down || !(node.online || node.unclean))
    }

    pub(crate) fn is_paused(&self, node: &str) -> bool {
        self.node(node).is_some_and(|node| node.standby)
    }

    /// Whether the resource has an instance on a node, also one that is starting, is stopping or has failed.
    pub(crate) fn runs_on(&self, resource: &str, node: &str) -> bool {
        self.cluster
            .iter()
            .any(|status| status.instance_on(resource, node).is_some())
    }

    pub(crate) fn running_nodes(&self) -> Vec<String> {
        let mut nodes = self.nodes();
        nodes.retain(|node| self.runs_on(&self.resource.id, node));
        nodes
    }

    pub(crate) fn is_available_on(&self, resource: &str, node: &str) -> bool {
        let instance = self
            .cluster
            .iter()
            .find_map(|status| status.instance_on(resource, node));
        instance.is_some_and(|instance| !instance.unavailable)
    }

    /// Whether clients reach this node at every address of the primary.
    pub(crate) fn addresses_are_on(&self, node: &str) -> bool {
        self.addresses()
            .iter()
            .all(|address| self.is_available_on(&address.id, node))
    }

    /// Why Pacemaker could not start the server of a node. It does not try again before a clean-up.
    pub(crate) fn start_failure(&self, node: &str) -> Option<&str> {
        let failures = &self.cluster.as_ref().ok()?.failures;
        let is_failed_start = |failure: &&Failure| {
            failure.resource == self.resource.id && failure.node == node && failure.operation == "start"
        };
        failures
            .iter()
            .find(is_failed_start)
            .map(|failure| failure.reason.as_str())
    }

    pub(crate) fn put_in_standby(&self, node: &str, standby: Standby) -> Result<()> {
        if !self.is_paused(node) {
            self.recorder.note_change();
        }
        self.tools.admin(TOOL_TIMEOUT).begin_standby(node, standby)
    }

    pub(crate) fn end_standby(&self, node: &str) -> Result<()> {
        self.end_standby_of_kind(node, Standby::UntilEnded)?;
        self.end_standby_of_kind(node, Standby::UntilShutdown)
    }

    pub(crate) fn end_standby_of_kind(&self, node: &str, standby: Standby) -> Result<()> {
        if self.is_paused(node) {
            self.recorder.note_change();
        }
        self.tools.admin(TOOL_TIMEOUT).end_standby(node, standby)
    }

    /// Sets a promotion score, until the node's agent sets its own again.
    pub(crate) fn set_score(&self, node: &str, score: &str) -> Result<()> {
        let name = format!("master-{}", self.resource.id);
        self.change().set_transient(node, &name, score)
    }

    /// Makes Pacemaker probe a node, whose agent then answers the requests of other nodes.
    pub(crate) fn probe(&self, node: &str) -> Result<()> {
        // Wait first: during a notification on that node, a probe makes Pacemaker forget that action and sleep for a second.
        self.await_idle(Duration::from_secs(3));
        self.change().probe(&self.resource.id, node)
    }

    /// For a call of Pacemaker's tools that counts as a change.
    pub(crate) fn change(&self) -> Admin {
        self.recorder.note_change();
        self.tools.admin(TOOL_TIMEOUT)
    }

    /// Whether lost nodes fence themselves by watchdog. Pacemaker 3.0.2 renamed the option to `fencing-watchdog-timeout`.
    pub(crate) fn has_watchdogs(&self) -> bool {
        let option = |name: &str| self.configuration.option(name);
        let timeout = option("fencing-watchdog-timeout").or(option("stonith-watchdog-timeout"));
        timeout.is_some_and(|timeout| !timeout.starts_with('0'))
    }

    /// Waits until Pacemaker has nothing to do, and returns false if `limit` comes first.
    pub(crate) fn await_idle(&self, limit: Duration) -> bool {
        // For this long after a change, Pacemaker still reports that it is idle.
        let delay = self.configuration.option("transition-delay").and_then(parse_time);
        Deadline::after(limit).pause(delay.unwrap_or_default());
        self.tools.admin(limit).await_idle()
    }

    /// The nodes that may run the database: all but those that a constraint keeps it away from. A single server has one place.
    pub(crate) fn nodes(&self) -> Vec<String> {
        if self.topology() == Topology::Standalone
            && let Some(only) = self.primary()
        {
            return vec![only];
        }
        self.configuration.nodes_for(&self.resource.id)
    }

    /// Queries the servers of all nodes that may be up.
    pub(crate) fn overview(&self) -> Result<Overview> {
        let may_answer = |name: &String| match &self.cluster {
            Ok(status) => status.node(name).is_none_or(|node| node.online || node.unclean),
            Err(_) => true,
        };
        let nodes: Vec<String> = self.nodes().into_iter().filter(may_answer).collect();
        let tool_timeout = match self.cluster {
            Ok(_) => self.attribute_timeout,
            Err(_) => self.query_timeout,
        };
        Overview::gather(
            &self.resource,
            &self.configuration,
            &self.own_name,
            &nodes,
            self.query_timeout,
            tool_timeout,
        )
    }

    /// The promotion score of a node, as its agent set it.
    pub(crate) fn score(&self, node: &str) -> Option<i64> {
        let name = format!("master-{}", self.resource.id);
        match self.configuration.transient(node, &name)? {
            "-INFINITY" => Some(-INFINITY),
            score => score.parse().ok(),
        }
    }

    /// A `baton` command for this database, quoted for a shell.
    pub(crate) fn command_line(&self, arguments: &[&str]) -> String {
        let mut words = [&["baton"], arguments].concat();
        if databases(&self.configuration).len() > 1 {
            words.extend(["--resource", &self.resource.id]);
        }
        shlex::try_join(words).unwrap_or_default()
    }

    /// The virtual IP resources that follow the primary.
    pub(crate) fn addresses(&self) -> Vec<Resource> {
        self.configuration.addresses_of(&self.resource)
    }
}

/// The CIB, if this node belongs to a cluster that manages at least one database.
pub(crate) fn with_databases(limit: Duration) -> Option<Configuration> {
    let tools = Tools::new(Env::from_process().sbin_dir(), Deadline::after(limit));
    let configuration = Configuration::ask(&tools).or_else(|_| Configuration::on_disk());
    configuration.ok().filter(|found| !databases(found).is_empty())
}

/// The names of all database resources of this cluster.
pub(crate) fn database_names(limit: Duration) -> Vec<String> {
    let configuration = with_databases(limit);
    let found = configuration.as_ref().map_or_else(Vec::new, databases);
    found.into_iter().map(|resource| resource.id).collect()
}

fn databases(configuration: &Configuration) -> Vec<Resource> {
    let mut found = configuration.resources();
    found.retain(|resource| resource.agent == agent() || resource.agent == DUAL_PRIMARY_AGENT);
    found
}

fn agent() -> String {
    format!("ocf:baton:{}", AGENT.name)
}

fn database(configuration: &Configuration, wanted: Option<&str>) -> Result<Resource> {
    let agent = agent();
    let mut found = databases(configuration);
    let names: Vec<String> = found.iter().map(|resource| resource.id.clone()).collect();
    let names = names.join(", ");
    if let Some(wanted) = wanted {
        found.retain(|resource| resource.is_called(wanted));
    }
    match (found.len(), wanted) {
        (1, _) => Ok(found.remove(0)),
        (0, None) => Err(Error::State(format!(
            "baton is not set up on this node: Pacemaker has no {agent} resource. Run `baton setup` to create one"
        ))),
        (0, Some(wanted)) => Err(Error::State(format!(
            "there is no {agent} resource named {wanted}; available: {names}"
        ))),
        _ => Err(Error::State(format!(
            "this cluster has several databases: add --resource NAME, with one of: {names}"
        ))),
    }
}

#[cfg(test)]
#[path = "context_tests.rs"]
mod tests;
