//! Runs the administrator's hooks, and remembers their failures until the next boot. See docs/hooks.md.
//!
//! Nothing here returns an error: only the veto of the pre-promote hook changes the result of an action.

use std::net::IpAddr;
use std::time::Duration;

use super::cluster::json;
use super::{Host, store};
use crate::error::Result;
use crate::mysql::decide::score;
use crate::mysql::node::{ClusterState, LocalServer, Store};
use crate::mysql::state::{Epoch, Hook, HookFailure, Liveness, Role, format};
use crate::ocf::{Outcome, log};
use crate::sys::{files, resolve, script};

/// Marks that hold a [`Host::term`]: its post-promote hook has yet to run; its demotion hooks have run.
const DUE: &str = "post-promote-due";
const DEMOTED: &str = "demoted";
/// The mark with the term and the process of the last server that survived its demotion.
const STEPPED_DOWN: &str = "stepped-down";
const RESOLVE: Duration = Duration::from_secs(1);

impl Host<'_> {
    /// Runs the pre-promote hook. `ended` is the epoch that this promotion would end.
    pub(super) fn ask_hook(&self, ended: Option<&Epoch>) -> Option<String> {
        let former = ended.map(|epoch| epoch.node.clone()).unwrap_or_default();
        let number = ended.map_or(0, |epoch| epoch.number);
        let reason = self.run_hook(Hook::PrePromote, number, vec![("BATON_FORMER_PRIMARY", former)])?;
        if ended.is_some_and(|epoch| self.reverts_vetoed_switchover(epoch)) {
            log::warning("ignoring the veto: this node resumes its role after a vetoed switchover");
            return None;
        }
        // Before the score is withdrawn, so that the former primary knows of the veto when it is promoted again.
        warn("publish the veto", self.update_notices(Role::Replica));
        Some(reason)
    }

    /// All nodes run the same hook. If it vetoed here too, a switchover would turn a working cluster into one without a primary.
    fn reverts_vetoed_switchover(&self, ended: &Epoch) -> bool {
        let is_same_server = self
            .server_in(ended)
            .is_some_and(|server| self.has_mark(STEPPED_DOWN, &server));
        if ended.node != self.own_name() || !is_same_server {
            return false;
        }
        self.notices().unwrap_or_default().iter().any(|(node, notices)| {
            node != self.own_name() && notices.veto().is_some_and(|veto| veto.epoch == ended.number)
        })
    }

    /// Schedules the post-promote hook, unless the promotion fails or this node is primary already.
    pub(crate) fn with_promotion_hook(&self, promote: impl FnOnce() -> Result<Outcome>) -> Result<Outcome> {
        if !self.config.hooks.contains_key(&Hook::PostPromote) {
            return promote();
        }
        let before = self.term();
        let outcome = promote()?;
        if let Some(epoch) = self.term().filter(|epoch| before.as_ref() != Some(epoch))
            && outcome == Outcome::SUCCESS
        {
            warn("schedule the post-promote hook", self.mark_as(DUE, &id(&epoch)));
        }
        Ok(outcome)
    }

    /// Called by the notification after a promotion, and by the primary's monitors in case that was lost. The promote action
    /// would be too early: commits, including the hook's, block until the notification attaches the replicas.
    pub(crate) fn run_due_hook(&self) {
        if !self.mark(DUE).exists() {
            return;
        }
        let epoch = self.term().filter(|epoch| self.has_mark(DUE, &id(epoch)));
        warn("update the state of the hooks", files::remove(&self.mark(DUE)));
        if let Some(epoch) = epoch {
            let former = ("BATON_FORMER_PRIMARY", epoch.former.unwrap_or_default());
            self.run_hook(Hook::PostPromote, epoch.number, vec![former]);
        }
    }

    /// Runs the demotion hooks once per term. Pacemaker also demotes a node whose promotion was refused.
    pub(crate) fn with_demotion_hooks(&self, demote: impl FnOnce() -> Result<Outcome>) -> Result<Outcome> {
        if self.config.hooks.is_empty() {
            return demote();
        }
        let Some(epoch) = self.term().filter(|epoch| !self.has_mark(DEMOTED, &id(epoch))) else {
            return demote();
        };
        let marked = self.mark_as(DEMOTED, &id(&epoch)).and(files::remove(&self.mark(DUE)));
        warn("update the state of the hooks", marked);
        let notify = &self.context.notify;
        let facts = |server: &Option<String>| {
            let is_running = if server.is_some() { "yes" } else { "no" };
            let next = notify.primary_after().unwrap_or_default();
            vec![
                ("BATON_NEXT_PRIMARY", next.to_owned()),
                ("BATON_SERVER_RUNNING", is_running.to_owned()),
            ]
        };
        if notify.primary_now().is_some_and(|node| node != self.own_name()) {
            log::warning("another node is primary already: demoting without the pre-demote hook");
        } else {
            self.run_hook(Hook::PreDemote, epoch.number, facts(&self.server_in(&epoch)));
        }
        let outcome = demote()?;
        let server = self.server_in(&epoch);
        if let Some(server) = &server {
            warn("update the state of the hooks", self.mark_as(STEPPED_DOWN, server));
        }
        self.run_hook(Hook::PostDemote, epoch.number, facts(&server));
        Ok(outcome)
    }

    /// The failures of the hooks that are configured now. Those of the others are forgotten.
    pub(super) fn hook_failures(&self) -> Vec<HookFailure> {
        let mut failures = Vec::new();
        for hook in Hook::ALL {
            if self.config.hooks.contains_key(&hook) {
                failures.extend(self.hook_failure(hook));
            } else {
                warn("forget a hook's failure", files::remove(&self.mark(hook.parameter())));
            }
        }
        failures
    }

    /// The promotion score, lowered if the pre-promote hook vetoed the last attempt.
    pub(super) fn score_after_veto(&self, wanted: Option<u32>) -> Result<Option<u32>> {
        match self.hook_failure(Hook::PrePromote) {
            Some(veto) if self.record()?.role == Role::Replica => {
                let age = store::age(&self.mark(Hook::PrePromote.parameter())).unwrap_or(Duration::MAX);
                Ok(wanted.and_then(|wanted| score::after_veto(wanted, veto.count, age)))
            }
            Some(_) | None => Ok(wanted),
        }
    }

    fn hook_failure(&self, hook: Hook) -> Option<HookFailure> {
        let path = self.config.hooks.get(&hook)?;
        let text = files::read(&self.mark(hook.parameter())).ok()??;
        let failure: HookFailure = format::value(text).ok()?;
        // A veto lowers the score, so it must not outlive the version of the hook that gave it.
        let is_outdated = hook == Hook::PrePromote && failure.revision != script::revision(path);
        (path.as_os_str() == failure.path.as_str() && !is_outdated).then_some(failure)
    }

    /// Returns why the hook failed.
    fn run_hook(&self, hook: Hook, epoch: u64, facts: Vec<(&'static str, String)>) -> Option<String> {
        let path = self.config.hooks.get(&hook)?;
        let (event, shown) = (hook.event(), path.display());
        let mut variables = vec![
            ("BATON_EVENT", event.to_owned()),
            ("BATON_RESOURCE", self.instance().to_owned()),
            ("BATON_NODE", self.own_name().to_owned()),
            ("BATON_NODE_ADDRESS", self.own_address()),
        ];
        variables.extend(facts);
        log::info(&format!("running the {event} hook {shown}"));
        let report = script::run(path, &variables, self.hook_limit(hook));
        for line in &report.lines {
            log::info(&format!("{event} hook: {line}"));
        }
        let Some(cause) = report.failure else {
            log::info(&format!("the {event} hook succeeded"));
            warn("forget a hook's failure", files::remove(&self.mark(hook.parameter())));
            return None;
        };
        let mut reason = format!("the {event} hook {shown} {cause}");
        if let Some(line) = report.lines.last() {
            reason += &format!(": {line}");
        }
        log::error(&reason);
        let failure = HookFailure {
            hook,
            path: shown.to_string(),
            reason: reason.clone(),
            command: shell_command(&variables, &shown.to_string()),
            epoch,
            count: self.hook_failure(hook).map_or(1, |last| last.count.saturating_add(1)),
            revision: (hook == Hook::PrePromote).then(|| script::revision(path)).flatten(),
        };
        let stored = json(&format::versioned(&failure)).and_then(|text| self.mark_as(hook.parameter(), &text));
        warn("remember a hook's failure", stored);
        Some(reason)
    }

    /// A hook gets only a share of the action's remaining time. A demotion that timed out would get the node fenced.
    fn hook_limit(&self, hook: Hook) -> Duration {
        let share = if hook == Hook::PreDemote { 4 } else { 2 };
        self.config.hook_timeout.min(self.context.deadline.remaining() / share)
    }

    /// The IP address at which the other nodes reach this one; empty if it is unknown.
    fn own_address(&self) -> String {
        let name = self.config.address_of(self.own_name());
        if name.is_empty() || name.parse::<IpAddr>().is_ok() {
            return name;
        }
        let deadline = self.context.deadline;
        let found = resolve::addresses(&name, 0, deadline.within(RESOLVE.min(deadline.remaining() / 10)));
        let mut addresses = found.unwrap_or_default().into_iter().map(|address| address.ip());
        let address = addresses.find(|address| !address.is_loopback());
        address.map(|address| address.to_string()).unwrap_or_default()
    }

    /// The epoch in which this node is primary, or was until its server crashed.
    pub(super) fn term(&self) -> Option<Epoch> {
        let record = self.record().ok()?;
        record.epoch.filter(|_| record.role == Role::Primary)
    }

    /// Identifies the running server process together with an epoch.
    fn server_in(&self, epoch: &Epoch) -> Option<String> {
        match self.liveness().ok()? {
            Liveness::Running(process) => Some(format!("{} {}", id(epoch), process.pid)),
            Liveness::Absent => None,
        }
    }

    fn has_mark(&self, name: &str, value: &str) -> bool {
        self.is_marked(name, value).unwrap_or(false)
    }
}

/// The number alone may repeat after a rollback of the CIB.
fn id(epoch: &Epoch) -> String {
    format!("{} {}", epoch.number, epoch.opened_at)
}

fn shell_command(variables: &[(&str, String)], path: &str) -> String {
    let quoted = |text| shlex::try_quote(text).unwrap_or_default().into_owned();
    let mut command = String::new();
    for (name, value) in variables {
        command += &format!("{name}={} ", quoted(value));
    }
    command + &quoted(path)
}

fn warn(purpose: &str, result: Result<()>) {
    if let Err(error) = result {
        log::warning(&format!("cannot {purpose}: {error}"));
    }
}
