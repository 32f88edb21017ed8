//! This node's part in the backups: it archives the binary logs, takes a backup when it is its turn, and reports both.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::schedule::{Schedule, Source};
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::context_cache::ContextCache;
use crate::error::{Error, Result};
use crate::health::backups::{self, Reports};
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::archiver::Assignment;
use crate::mysql::backup::{BackupReport, BackupSettings, plan, shared, take};
use crate::mysql::verify::record::Record;
use crate::mysql::{score, state_directory, stored};
use crate::output;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

const INTERVAL: Duration = Duration::from_secs(2);
/// An interruption of the archiving is reported after this time. Every failover causes a short one.
const INTERRUPTION: Duration = Duration::from_secs(20);

/// Returns when backups are turned off.
pub(crate) fn run(resource: &str) {
    let mut service = Service::default();
    let mut cache = ContextCache::default();
    let mut last_error = None;
    loop {
        let stepped = cache.current(resource).and_then(|context| {
            let settings = shared::settings(&context.configuration, resource)?;
            match &settings {
                Some(settings) => service.step(context, settings),
                None => service.stop(context),
            }
            .map(|()| settings.is_some())
        });
        match stepped.map_err(|error| error.to_string()) {
            Ok(false) => return,
            Err(error) if last_error.as_ref() != Some(&error) => {
                eprintln!("{}", output::printable(last_error.insert(error)))
            }
            Ok(true) | Err(_) => {}
        }
        Deadline::after(INTERVAL).pause(INTERVAL);
    }
}

#[derive(Default)]
struct Service {
    /// What the archiver should be doing. It ends when this changes.
    assignment: Arc<Mutex<Option<Assignment>>>,
    archiver: Option<JoinHandle<Result<()>>>,
    /// Why it ended last, and when that begins to count.
    archive_error: Option<(String, Deadline)>,
    backup: Option<(Assignment, JoinHandle<Result<()>>)>,
    backup_error: Option<String>,
    request: u64,
    schedule: Schedule,
}

impl Service {
    fn step(&mut self, context: &ClusterContext, settings: &BackupSettings) -> Result<()> {
        let (id, node) = (&context.resource.id, &context.own_name);
        let mut reports = shared::reports(&context.tools, id)?;
        let published = reports.remove(node);
        if std::mem::replace(&mut self.request, settings.request) != settings.request {
            (self.schedule.last_start, self.backup_error, self.archive_error) = (None, None, None);
        }
        let report = self.work(context, settings, &mut reports).unwrap_or_else(|error| {
            self.assign(None);
            BackupReport {
                request: settings.request,
                archive_error: Some(error.to_string()),
                ..BackupReport::default()
            }
        });
        if published.as_ref() == Some(&report) {
            return Ok(());
        }
        shared::publish(&context.tools, id, node, Some(&report))
    }

    fn stop(&mut self, context: &ClusterContext) -> Result<()> {
        self.assign(None);
        let threads = [self.archiver.take(), self.backup.take().map(|(_, thread)| thread)];
        threads.into_iter().flatten().for_each(|thread| drop(thread.join()));
        shared::publish(&context.tools, &context.resource.id, &context.own_name, None)
    }

    fn assign(&self, assignment: Option<Assignment>) {
        *self.assignment.lock().unwrap_or_else(PoisonError::into_inner) = assignment;
    }

    fn work(
        &mut self,
        context: &ClusterContext,
        settings: &BackupSettings,
        reports: &mut Reports,
    ) -> Result<BackupReport> {
        let root = prepare_directory(context, settings)?;
        let assignment = assignment(context, settings, &root)?;
        self.keep_archiving(assignment.as_ref());
        if let Some((_, thread)) = self.backup.take_if(|(_, thread)| thread.is_finished()) {
            self.backup_error = error_of(thread);
            eprintln!("backup: {}", self.backup_error.as_deref().unwrap_or("complete"));
        }
        let archive = Archive::load(&root)?;
        if self.backup.is_none() {
            remove_expired(
                &archive,
                reports,
                plan::horizon(context.observed_at, settings.keep_days),
            )?;
        }
        let until = archive.segments.last().map(|last| last.until);
        let is_archiving =
            until.is_some_and(|until| context.observed_at - until < INTERRUPTION.as_secs().cast_signed());
        self.archive_error.take_if(|_| is_archiving);
        let source = if is_archiving && assignment.is_some() {
            source(context)
        } else {
            Source::Unfit
        };
        let mut report = BackupReport {
            request: settings.request,
            restorable: plan::restorable(&archive, &settings.id),
            oldest_backup: archive.backups.first().map(|backup| backup.finished),
            archived_until: until.map(|until| until - until % 60),
            verified_at: archive.verified_at(),
            is_available: self.schedule.is_available(source, clock::uptime()),
            percent: self
                .backup
                .as_ref()
                .map(|(assignment, _)| take::percent(assignment))
                .transpose()?,
            backup_error: self.backup_error.clone(),
            archive_error: self
                .archive_error
                .clone()
                .filter(|(_, grace)| grace.expired())
                .map(|(error, _)| error),
        };
        reports.insert(context.own_name.clone(), report.clone());
        if let Some(assignment) = assignment.filter(|_| self.is_my_turn(context, settings, reports)) {
            let (job, request) = (assignment.clone(), settings.request);
            self.backup = Some((assignment, std::thread::spawn(move || take::take(&job, request))));
            self.schedule.last_start = Some(clock::uptime());
            report.percent = Some(0);
        }
        Ok(report)
    }

    fn is_my_turn(&mut self, context: &ClusterContext, settings: &BackupSettings, reports: &Reports) -> bool {
        let scheduled = clock::last_daily(settings.minute_of_day, context.observed_at);
        let is_due = backups::is_due(reports, scheduled, settings.request);
        let has_replica = context.nodes().iter().any(|node| is_healthy_replica(context, node));
        self.schedule.note_waiting(is_due && !has_replica, clock::uptime());
        is_due && backups::next_node(reports) == Some(&context.own_name)
    }

    fn keep_archiving(&mut self, assignment: Option<&Assignment>) {
        self.assign(assignment.cloned());
        if let Some(error) = self.archiver.take_if(|thread| thread.is_finished()).and_then(error_of) {
            let (last, grace) = self
                .archive_error
                .take()
                .unwrap_or((String::new(), Deadline::after(INTERRUPTION)));
            if error != last {
                eprintln!("the archiving of binary logs is interrupted: {error}");
            }
            self.archive_error = Some((error, grace));
        }
        if let (None, Some(assignment)) = (&self.archiver, assignment.cloned()) {
            let wanted = Arc::clone(&self.assignment);
            self.archiver = Some(std::thread::spawn(move || {
                let is_same = |wanted: &Assignment| wanted.continues(&assignment);
                assignment.archive(&|| wanted.lock().is_ok_and(|wanted| wanted.as_ref().is_some_and(is_same)))
            }));
        }
    }
}

fn source(context: &ClusterContext) -> Source {
    if is_healthy_replica(context, &context.own_name) {
        Source::HealthyReplica
    } else if context.is_primary(&context.own_name) {
        Source::Primary
    } else {
        Source::Unfit
    }
}

fn error_of(thread: JoinHandle<Result<()>>) -> Option<String> {
    const LONGEST: usize = 600;
    let error = thread.join().ok()?.err()?;
    Some(output::printable(&error.to_string()).chars().take(LONGEST).collect())
}

/// Of two primaries, the one without the clients.
pub(super) fn is_healthy_replica(context: &ClusterContext, node: &str) -> bool {
    let is_healthy = match context.topology() {
        Topology::DualPrimary => context.is_primary(node),
        Topology::Standalone | Topology::SinglePrimary => context.score(node) >= Some(score::REPLICA_ASYNC.into()),
    };
    let compared = Record::read(&context.configuration, &context.resource.id);
    let differs = compared.has_more || compared.differences.iter().any(|it| it.nodes.contains(node));
    is_healthy && !differs && context.is_ready(node) && context.last_primary().is_some_and(|primary| primary != node)
}

/// None while no server is, or was last, the primary.
fn assignment(context: &ClusterContext, settings: &BackupSettings, root: &Path) -> Result<Option<Assignment>> {
    let epoch = stored::epoch(&context.configuration, &context.resource.id)?;
    let primary = context
        .last_primary()
        .filter(|node| epoch.as_ref().is_none_or(|epoch| epoch.node == *node));
    let mut replicas = context.nodes();
    replicas.retain(|node| is_healthy_replica(context, node));
    Ok(primary.map(|primary| Assignment {
        resource: context.resource.clone(),
        own_name: context.own_name.clone(),
        root: root.to_owned(),
        cluster_id: settings.id.clone(),
        primary,
        replicas,
        epoch,
    }))
}

/// Creates this node's directory once for each `baton backup setup`. If it vanishes later, a file system is not mounted.
fn prepare_directory(context: &ClusterContext, settings: &BackupSettings) -> Result<PathBuf> {
    let root = settings.directory.join(&context.resource.id).join(&context.own_name);
    let note = state_directory(&context.resource.id).join("backup-revision");
    let revision = format!("{} {}", settings.id, settings.revision);
    if files::read(&note)?.as_deref() != Some(revision.as_bytes()) {
        take::require_outside_data(&context.resource, &root)?;
        Archive::create(&root)?;
        files::private_directory(&state_directory(&context.resource.id))?;
        files::replace(&note, revision.as_bytes())?;
    }
    if !Archive::exists(&root) {
        return Err(Error::State(format!(
            "{} is missing: mount its file system, or run baton backup setup again",
            root.display()
        )));
    }
    Ok(root)
}

fn remove_expired(archive: &Archive, others: &Reports, horizon: i64) -> Result<()> {
    let current = others.values().filter(|report| report.archived_until >= Some(horizon));
    let oldest: Vec<i64> = current.filter_map(|report| Some(report.restorable?.oldest)).collect();
    let (backups, segments) = plan::expired(archive, &oldest, horizon);
    take::remove_partial(&archive.root)?;
    backups.iter().try_for_each(|backup| backup.remove())?;
    segments.iter().try_for_each(|segment| segment.remove())?;
    archive.remove_discarded(horizon)
}
