//! `baton observe`: runs the health model every few seconds, and hands each snapshot to `baton serve` and to the alerts.
//!
//! It changes nothing in the cluster, and no failover waits for it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, SyncSender};
use std::time::{Duration, SystemTime};

use super::ErrorLog;
use crate::alerts::sender::Sender;
use crate::alerts::store::Store;
use crate::cluster::last_published;
use crate::context::{self, COMMAND_TIMEOUT, ClusterContext, STATUS_TIMEOUT};
use crate::error::{Error, Result};
use crate::format;
use crate::health::Health;
use crate::health::model::Service;
use crate::health::snapshot::{DIRECTORY, Snapshot};
use crate::platform::systemd;
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

/// Between observations of a cluster in which nothing happens.
const INTERVAL: Duration = Duration::from_secs(3);
/// The same while a change takes effect, and for how long that is assumed.
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// How often the local agent is checked for news.
const AGENT_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often the configuration is searched for new database resources.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(60);
/// For how long a snapshot stands in while Pacemaker elects a coordinator. It must not become stale meanwhile.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// The limit for a second look at a stalled server, which must end before the last snapshot becomes stale.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn run() -> Result<Health> {
    systemd::notify("READY=1");
    let mut observers: BTreeMap<String, Observer> = BTreeMap::new();
    let mut discovery = Deadline::after(Duration::ZERO);
    let mut unsettled = Deadline::after(Duration::ZERO);
    loop {
        if observers.is_empty() || discovery.expired() {
            discover(&mut observers);
            discovery = Deadline::after(DISCOVERY_INTERVAL);
        }
        let before = agent_activity(&observers);
        observers.values_mut().for_each(Observer::observe);
        systemd::notify("WATCHDOG=1");
        let next = Deadline::after(if unsettled.expired() { INTERVAL } else { SHORT_INTERVAL });
        while !next.expired() {
            next.pause(AGENT_POLL_INTERVAL);
            if agent_activity(&observers) != before {
                unsettled = Deadline::after(SETTLING_TIME);
                break;
            }
        }
    }
}

/// Runs whenever the service has stopped. Without Pacemaker, this node has no attribute to withdraw.
pub(crate) fn resign() -> Health {
    for resource in context::database_names(STATUS_TIMEOUT) {
        let _ = Store::new(&resource, "").withdraw();
    }
    Health::Fine
}

fn discover(observers: &mut BTreeMap<String, Observer>) {
    let resources = context::database_names(COMMAND_TIMEOUT);
    // An unreadable configuration has no resources either.
    if !resources.is_empty() {
        for gone in observers
            .values()
            .filter(|observer| !resources.contains(&observer.resource))
        {
            let _ = files::remove(&gone.file());
        }
        observers.retain(|resource, _| resources.contains(resource));
    }
    for resource in resources {
        observers.entry(resource).or_insert_with_key(|name| Observer::new(name));
    }
}

fn agent_activity(observers: &BTreeMap<String, Observer>) -> Vec<Option<SystemTime>> {
    observers.keys().map(|resource| last_published(resource)).collect()
}

struct Observer {
    resource: String,
    /// To the thread that sends alerts. It takes a snapshot only while it is idle, so a slow receiver delays nothing here.
    alerts: SyncSender<Snapshot>,
    server_responded: bool,
    /// Until then the last snapshot is better than one from an election.
    outlasts_election: Deadline,
    /// Of two primaries, only this one has passed the health check since both were last writable.
    has_all_clients: bool,
    errors: ErrorLog,
}

impl Observer {
    fn new(resource: &str) -> Observer {
        let (alerts, snapshots) = mpsc::sync_channel(0);
        std::thread::spawn(move || Sender::default().run(&snapshots));
        Observer {
            resource: resource.to_owned(),
            alerts,
            server_responded: false,
            outlasts_election: Deadline::after(Duration::ZERO),
            has_all_clients: false,
            errors: ErrorLog::default(),
        }
    }

    fn file(&self) -> PathBuf {
        Path::new(DIRECTORY).join(format!("{}.json", self.resource))
    }

    /// After an error the last snapshot stays, and becomes stale.
    fn observe(&mut self) {
        let result = self.publish();
        self.errors.note(&format!("cannot observe {}", self.resource), &result);
    }

    fn publish(&mut self) -> Result<()> {
        let mut snapshot = self.take_snapshot(STATUS_TIMEOUT)?;
        // A failed health check makes a load balancer close all sessions, which a short stall of the server does not justify. Only
        // then is the longer limit used, because waiting for a dead peer would delay the news of a promotion.
        if self.server_responded && !snapshot.own_server_responds() {
            snapshot = self.take_snapshot(RETRY_TIMEOUT)?;
        }
        self.server_responded = snapshot.own_server_responds();
        // Without a coordinator Pacemaker reports no primary, and changes no role.
        if snapshot.status.service != Service::Starting {
            self.outlasts_election = Deadline::after(ELECTION_TIMEOUT);
        } else if self.server_responded && !self.outlasts_election.expired() {
            return Ok(());
        }
        // A backlog from a peer that is rejoining must not send away the clients that this node has already.
        self.has_all_clients = snapshot.is_only_primary() && (self.has_all_clients || !snapshot.is_behind_peer);
        snapshot.is_behind_peer &= !self.has_all_clients;
        let json = serde_json::to_vec(&format::versioned(&snapshot.public()))
            .map_err(|error| Error::os("encoding the snapshot", error))?;
        let _ = self.alerts.try_send(snapshot);
        files::create_parent(&self.file())?;
        files::replace_public(&self.file(), &json)
    }

    fn take_snapshot(&self, limit: Duration) -> Result<Snapshot> {
        let uptime = clock::uptime();
        let unix_seconds = clock::unix_seconds();
        let context = ClusterContext::find(&Recorder::unread(), Some(&self.resource), limit)?;
        Ok(Snapshot::new(&context, &context.overview()?, uptime, unix_seconds))
    }
}
