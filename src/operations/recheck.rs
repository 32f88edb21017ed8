//! Reads the cluster's state again: while Pacemaker is determining the roles, after a prompt, and while a command waits.

use std::time::{Duration, Instant};

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::mysql::admin::overview::Member;
use crate::mysql::records::stored;
use crate::output;
use crate::sys::deadline::Deadline;

/// Pacemaker does not respond while the nodes agree on a new membership, or while the machine is overloaded.
const UNRESPONSIVE_TIMEOUT: Duration = Duration::from_secs(60);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);
/// Long enough for two monitors of a replica, followed by one monitor of the primary.
pub(super) const SETTLE: Duration = Duration::from_secs(6);

/// What a plan may rely on, for each node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Roles(Vec<NodeRole>);

#[derive(Debug, PartialEq, Eq)]
struct NodeRole {
    name: String,
    is_ready: bool,
    is_primary: bool,
    has_stopped_applier: bool,
}

impl ClusterContext {
    /// Reads the status again once Pacemaker is idle, and thus knows the primary: see [`ClusterContext::last_primary`].
    pub(crate) fn settle(&mut self) -> Result<()> {
        if self.cluster.is_err() {
            return Ok(());
        }
        self.await_idle(SETTLE);
        self.refresh()?;
        // Self-healing waits for the same idle moment to begin its clean-up.
        if self.primary() != self.last_primary() {
            self.await_idle(SETTLE);
            self.refresh()?;
        }
        Ok(())
    }

    /// [`ClusterContext::settle`] after a change of the resource's own definition.
    pub(super) fn reread_resource(&mut self) -> Result<()> {
        self.settle()?;
        if let Some(resource) = self
            .configuration
            .resources()
            .into_iter()
            .find(|resource| resource.id == self.resource.id)
        {
            self.resource = resource;
        }
        Ok(())
    }

    /// The primary, or else the running server that was primary last. Pacemaker lists a primary that still accepts writes as a
    /// replica from a parameter change to its next monitor, and as stopped from a clean-up to its probe.
    pub(crate) fn last_primary(&self) -> Option<String> {
        if let Some(primary) = self.primary() {
            return Some(primary);
        }
        let node = stored::epoch(&self.configuration, &self.resource.id).ok()??.node;
        // Without quorum, the other nodes may have opened a later epoch.
        let is_current = self.cluster.as_ref().is_ok_and(|status| status.quorum);
        // A stop deletes the promotion score, and a clean-up does not.
        let has_score = self.is_ready(&node) && self.score(&node) > Some(0);
        (is_current && (self.runs_on(&self.resource.id, &node) || has_score)).then_some(node)
    }

    /// Call this before a question, and [`ClusterContext::still_has`] after the answer.
    pub(crate) fn roles(&self) -> Result<Roles> {
        let overview = self.overview()?;
        let role = |name: String| NodeRole {
            is_ready: self.is_ready(&name),
            is_primary: self.is_primary(&name),
            has_stopped_applier: overview.member(&name).is_some_and(Member::has_stopped_applier),
            name,
        };
        Ok(Roles(self.configuration.nodes().into_iter().map(role).collect()))
    }

    /// Returns whether the nodes still have these roles, and prints an error if not.
    pub(crate) fn still_has(&self, roles: &Roles) -> Result<bool> {
        let mut now = self.find_again()?;
        now.settle()?;
        let is_unchanged = now.roles()? == *roles;
        if !is_unchanged {
            self.recorder
                .say_error("The cluster has changed in the meantime: rerun the command. Nothing was changed.");
        }
        Ok(is_unchanged)
    }

    /// Waits while the server of `node` is starting or shutting down in the background, and prints its progress.
    pub(crate) fn await_transition(&mut self, node: &str) -> Result<()> {
        let mut last = None;
        let mut next_line = Deadline::after(Duration::ZERO);
        loop {
            let mut read_error = None;
            let progress = self.wait_until(
                &format!("progress of the server on {node}"),
                UNRESPONSIVE_TIMEOUT,
                |context| {
                    let overview = context.overview()?;
                    let now = overview.member(node).and_then(Member::transition).cloned();
                    read_error = overview.unheard;
                    Ok((read_error.is_none() && (now.is_none() || now != last)).then_some(now))
                },
            );
            if let Some(error) = read_error {
                return Err(Error::State(format!(
                    "the state of the server on {node} is unknown, because Pacemaker does not respond on {}: {error}. See: baton status",
                    self.own_name
                )));
            }
            let progress = progress?;
            let Some(condition) = &progress else { return Ok(()) };
            if next_line.expired() {
                output::say_wrapped(&format!("{node}: "), &condition.reason);
                next_line = Deadline::after(PROGRESS_INTERVAL);
            }
            last = progress;
        }
    }

    /// Reads the cluster's state until `look` finds something. A slow or missing reply of Pacemaker does not end the wait.
    pub(crate) fn wait_until<T>(
        &mut self,
        waiting_for: &str,
        limit: Duration,
        mut look: impl FnMut(&ClusterContext) -> Result<Option<T>>,
    ) -> Result<T> {
        let mut responded = Instant::now();
        Deadline::after(limit).poll_expensive(waiting_for, || {
            match self.refresh().and_then(|()| self.status().map(drop)) {
                Ok(()) => responded = Instant::now(),
                Err(_) if responded.elapsed() < UNRESPONSIVE_TIMEOUT => return Ok(None),
                Err(error) => return Err(error),
            }
            look(self)
        })
    }
}
