//! `baton maintain`: the service that repairs this node and takes its backups. No failover waits for it.

use std::collections::BTreeMap;
use std::thread::JoinHandle;
use std::time::Duration;

use crate::cluster::last_published;
use crate::cluster::topology::Topology;
use crate::context::{self, PATIENT};
use crate::context_cache::ContextCache;
use crate::error::Result;
use crate::health::Health;
use crate::mysql::admin::log_watch::LogWatch;
use crate::mysql::admin::overview::NodeReport;
use crate::mysql::backup::shared;
use crate::mysql::heals_itself;
use crate::operations::backup;
use crate::output;
use crate::platform::firewall;
use crate::services::fence_check::FenceCheck;
use crate::services::heal::Healer;
use crate::services::report::Publisher;
use crate::services::warmup::Refresher;
use crate::services::{absent_peer, fallback};
use crate::sys::deadline::Deadline;

/// Between two looks at a healthy node, unless its agent has news, and at one that needs a repair.
const INTERVAL: Duration = Duration::from_secs(10);
const SHORT_INTERVAL: Duration = Duration::from_secs(2);
/// How often the configuration is searched for new database resources.
const DISCOVERY: Duration = Duration::from_secs(60);

pub(crate) fn run() -> Result<Health> {
    let mut workers: BTreeMap<String, Worker> = BTreeMap::new();
    let mut resources = Vec::new();
    let mut discovery = Deadline::after(Duration::ZERO);
    loop {
        if resources.is_empty() || discovery.expired() {
            resources = context::database_names(PATIENT);
            discovery = Deadline::after(DISCOVERY);
        }
        restore_firewall();
        let news = || Vec::from_iter(resources.iter().map(|resource| last_published(resource)));
        let (before, next) = (news(), Deadline::after(INTERVAL));
        let mut is_idle = !resources.is_empty();
        for resource in &resources {
            let worker = workers.entry(resource.clone()).or_default();
            worker.step(resource);
            is_idle &= worker.healer.is_idle() && worker.fence_check.is_idle();
        }
        Deadline::after(SHORT_INTERVAL).pause(SHORT_INTERVAL);
        while is_idle && !next.expired() && news() == before {
            next.pause(SHORT_INTERVAL);
        }
    }
}

fn restore_firewall() {
    if firewall::was_flushed() {
        match firewall::reload() {
            Ok(()) => eprintln!("loaded {} again, because its table was deleted", firewall::RULES),
            Err(error) => eprintln!("the database port is open to all: {error}"),
        }
    }
}

#[derive(Default)]
struct Worker {
    cache: ContextCache,
    healer: Healer,
    log: LogWatch,
    publisher: Publisher,
    fence_check: FenceCheck,
    warmup: Refresher,
    fallback: Option<JoinHandle<()>>,
    /// A thread of its own, because a rebuild takes long.
    backups: Option<JoinHandle<()>>,
    last_error: Option<String>,
}

impl Worker {
    fn step(&mut self, resource: &str) {
        let error = self.work(resource).err().map(|error| error.to_string());
        if let Some(error) = error.as_ref().filter(|_| error != self.last_error) {
            eprintln!("{resource}: {}", output::printable(error));
        }
        self.last_error = error;
    }

    fn work(&mut self, resource: &str) -> Result<()> {
        let context = self.cache.current(resource)?;
        let has_server = context.nodes().contains(&context.own_name);
        let takes_part = has_server && shared::settings(&context.configuration, resource).is_ok_and(|it| it.is_some());
        if takes_part && self.backups.as_ref().is_none_or(JoinHandle::is_finished) {
            let resource = resource.to_owned();
            self.backups = Some(std::thread::spawn(move || backup::service::run(&resource)));
        }
        self.fence_check.step(context)?;
        if has_server && context.topology() == Topology::SinglePrimary {
            let (resource, node) = (resource.to_owned(), context.own_name.clone());
            self.fallback
                .get_or_insert_with(|| std::thread::spawn(move || fallback::run(&resource, &node)));
            absent_peer::step(context)?;
            self.warmup.step(context)?;
        }
        if context.cluster.is_err() {
            return Ok(());
        }
        let (mut report, node) = (NodeReport::default(), &context.own_name);
        let mut result = Ok(());
        if has_server {
            result = self
                .log
                .report(&context.resource, node, context.start_failure(node).is_some())
                .map(|found| report = found);
        }
        if heals_itself(&context.resource) {
            result = result.and(self.healer.step(context, &mut report, &mut self.publisher));
        }
        result.and(self.publisher.publish(context, &report))
    }
}
