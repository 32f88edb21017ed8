//! What each node does with a snapshot: it brings its ledger up to date, and if it is the sender, it raises and delivers alerts.

use std::collections::BTreeMap;
use std::sync::mpsc;

use super::alert::Alert;
use super::config::AlertConfig;
use super::detect::Detector;
use super::ledger::{Ledger, Pending};
use super::receiver::Receiver;
use super::retry::{Retry, Round};
use super::store::Store;
use crate::error::Result;
use crate::health::model::{Role, Service};
use crate::health::snapshot::Snapshot;
use crate::output::printable;
use crate::sys::parallel::at_once;

#[derive(Default)]
pub(crate) struct Sender {
    detector: Detector,
    /// None until the first snapshot, and while no alerts are configured.
    ledger: Option<Ledger>,
    /// For each failing receiver, by ID.
    retries: BTreeMap<String, Retry>,
}

impl Sender {
    pub(crate) fn run(mut self, snapshots: &mpsc::Receiver<Snapshot>) {
        let mut last_error = None;
        for snapshot in snapshots {
            let error = self.step(&snapshot).err().map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                eprintln!("cannot send alerts: {}", printable(error));
            }
            last_error = error;
        }
    }

    fn step(&mut self, snapshot: &Snapshot) -> Result<()> {
        let store = Store::new(&snapshot.status.resource, &snapshot.node);
        let config = match AlertConfig::load() {
            Ok(Some(config)) => config,
            Ok(None) => {
                // The previous step may have saved the ledger after `baton alerts off` had removed it.
                if self.ledger.is_some() {
                    store.remove()?;
                }
                return self.stop(&store);
            }
            Err(error) => {
                self.stop(&store)?;
                return Err(error);
            }
        };
        let published = snapshot.has_pacemaker.then(|| store.published()).transpose()?;
        let known = self.ledger.clone().unwrap_or_else(|| store.load());
        let mut ledger = known.latest(published.as_ref().unwrap_or(&BTreeMap::new()));
        self.detector.observe(snapshot, &ledger, config.delay());
        let is_sender = is_sender(snapshot, &ledger, published.as_ref());
        if is_sender {
            ledger = self.raise(snapshot, &config, ledger);
        }
        // The other nodes know of an alert before its delivery begins, in case this one is lost meanwhile.
        let is_published = published.is_some_and(|all| all.get(&snapshot.node) == Some(&ledger));
        self.keep(&store, snapshot, &ledger, is_published);
        if is_sender && self.deliver(&config, &mut ledger, snapshot.unix_seconds) {
            ledger.count_change(snapshot.is_complete);
            self.keep(&store, snapshot, &ledger, false);
        }
        Ok(())
    }

    /// Leaves the sending to the other nodes.
    fn stop(&mut self, store: &Store) -> Result<()> {
        if std::mem::take(self).ledger.is_some() {
            store.withdraw()?;
        }
        Ok(())
    }

    fn raise(&self, snapshot: &Snapshot, config: &AlertConfig, before: Ledger) -> Ledger {
        let receivers: Vec<_> = config.receivers.iter().map(Receiver::id).collect();
        let mut ledger = before.clone();
        ledger.sender.clone_from(&snapshot.node);
        for alert in self.detector.raise(snapshot, &mut ledger, config.delay()) {
            eprintln!("alert: {}", printable(&alert.title));
            let receivers = receivers.clone();
            ledger.outbox.push(Pending { alert, receivers });
        }
        for alert in ledger.prune(&receivers, snapshot.unix_seconds) {
            eprintln!("giving up on the alert \"{}\"", printable(&alert.title));
        }
        if ledger != before {
            ledger.count_change(snapshot.is_complete);
        }
        ledger
    }

    /// A failure is only logged: the alert about a full disk must go out although the file cannot be written.
    fn keep(&mut self, store: &Store, snapshot: &Snapshot, ledger: &Ledger, is_published: bool) {
        if snapshot.has_pacemaker
            && !is_published
            && let Err(error) = store.publish(ledger)
        {
            let cause = error.to_string();
            // The command line contains the whole ledger.
            let cause = cause.rsplit("` ").next().unwrap_or_default();
            eprintln!("cannot share the state of the alerts with the other nodes: {cause}");
        }
        if self.ledger.replace(ledger.clone()).as_ref() != Some(ledger)
            && let Err(error) = store.save(ledger)
        {
            eprintln!("cannot save the state of the alerts: {error}");
        }
    }

    /// Returns whether the outbox has changed.
    fn deliver(&mut self, config: &AlertConfig, ledger: &mut Ledger, now: i64) -> bool {
        let is_due = |receiver: &&Receiver| {
            let pending = ledger.pending_for(&receiver.id());
            let retry = self.retries.get(&receiver.id());
            !pending.is_empty() && retry.is_none_or(|retry| retry.is_due(&pending))
        };
        let due: Vec<_> = config.receivers.iter().filter(is_due).collect();
        let rounds = at_once(&due, |receiver| {
            let send = |alert: &Alert| config.deliver(receiver, &alert.sent_at(now));
            Round::run(
                &ledger.pending_for(&receiver.id()),
                self.retries.get(&receiver.id()),
                send,
            )
        });
        let mut has_changed = false;
        for (receiver, round) in due.iter().zip(rounds) {
            let id = receiver.id();
            for alert in round.delivered.iter().chain(&round.superseded) {
                ledger.mark_delivered(&alert.id, &id);
                has_changed = true;
            }
            self.retries.remove(&id);
            let Some(retry) = round.retry else { continue };
            for (alert, error) in &round.failed {
                let title = printable(&alert.title);
                let error = printable(&error.to_string());
                let pause = retry.pause.as_secs();
                eprintln!("cannot deliver to {receiver}, retrying in {pause} s: {error} (alert \"{title}\")");
            }
            for alert in &round.superseded {
                let title = printable(&alert.title);
                eprintln!("giving up on the alert \"{title}\" for {receiver}: it has a later one about that problem");
            }
            self.retries.insert(id, retry);
        }
        has_changed
    }
}

/// `published` is none if Pacemaker does not respond.
pub(super) fn is_sender(snapshot: &Snapshot, ledger: &Ledger, published: Option<&BTreeMap<String, Ledger>>) -> bool {
    match published {
        Some(_) if snapshot.status.service == Service::Starting => false,
        Some(published) => ledger.elect(published) == Some(&snapshot.node),
        // As long as any server responds, its node is likely to be in the cluster and to send. If none does, the last sender reports
        // that the whole cluster is down.
        None => {
            let is_down = snapshot.status.nodes.iter().all(|row| row.role == Role::Unreachable);
            is_down && ledger.sender == snapshot.node
        }
    }
}
