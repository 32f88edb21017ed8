//! This node's part in the backups: it archives the binary logs, starts the tasks that are due, and reports on all of them.

mod archiving;
mod schedule;
mod task;
mod upkeep;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ErrorLog;
use super::context_cache::ContextCache;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::backups::{Reports, to_backfill, to_mirror};
use crate::keys;
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::archiver::Assignment;
use crate::mysql::backup::take::Partial;
use crate::mysql::backup::{BackupReport, BackupSettings, MirrorRequest, copy_back, directory, plan};
use crate::mysql::records::commands::{self, Subject};
use crate::mysql::records::work::WorkKind;
use crate::mysql::records::{backup_state, work};
use crate::operations::backup::assignment::{assignment, is_healthy_replica, prepare_directory, source};
use crate::operations::backup::destination::SCRATCH_NAMES;
use crate::sys::clock;
use crate::sys::deadline::Deadline;
use archiving::Archiving;
use schedule::Schedule;
use task::Task;

const INTERVAL: Duration = Duration::from_secs(2);
/// The polling interval while an administrator may be waiting for a backup.
const SHORT_INTERVAL: Duration = Duration::from_millis(700);
const MIRROR_RETRY: Duration = Duration::from_mins(5);
/// An attempt may transfer a day of binary logs.
const BACKFILL_RETRY: Duration = Duration::from_hours(1);
const VERIFY_RETRY: Duration = Duration::from_hours(1);
const SHIP_INTERVAL: Duration = Duration::from_mins(15);
/// A report is a command-line argument, whose size is limited.
const LISTED_BACKUPS: usize = 32;

/// Returns when backups are turned off.
pub(crate) fn run(resource: &str) {
    let mut service = Service::default();
    let mut cache = ContextCache::default();
    let mut errors = ErrorLog::default();
    loop {
        let stepped = cache.current(resource).and_then(|context| {
            let settings = backup_state::settings(&context.configuration, resource)?;
            match &settings {
                Some(settings) => service.step(context, settings),
                None => service.stop(context),
            }
            .map(|()| settings.is_some())
        });
        errors.note(resource, &stepped);
        if matches!(stepped, Ok(false)) {
            return;
        }
        let is_busy = service.backup.is_running() || service.mirror.is_running();
        Deadline::after(INTERVAL).pause(if is_busy { SHORT_INTERVAL } else { INTERVAL });
    }
}

#[derive(Default)]
struct Service {
    archiving: Archiving,
    backup: Task,
    mirror: Task,
    verification: Task,
    shipping: Task,
    /// The last request of each node that this one has answered.
    answered: BTreeMap<String, MirrorRequest>,
    request: u64,
    /// The time of this node's newest backup.
    newest: Option<i64>,
    /// The time of this node's oldest restorable backup.
    oldest: Option<i64>,
    schedule: Schedule,
    has_cleaned_up: bool,
}

/// The last run of the shipping command that succeeded.
#[derive(Serialize, Deserialize)]
pub(crate) struct Shipped {
    /// [`BackupSettings::id`].
    id: String,
    command: String,
    until: i64,
}

impl Service {
    fn step(&mut self, context: &ClusterContext, settings: &BackupSettings) -> Result<()> {
        let id = &context.resource.id;
        let node = &context.own_name;
        let mut reports = backup_state::reports(&context.tools, id)?;
        let published = reports.remove(node);
        let is_new_request = std::mem::replace(&mut self.request, settings.request) != settings.request;
        for (name, task) in self.tasks() {
            task.collect(name);
            if is_new_request {
                task.last_start = None;
                task.error = None;
            }
        }
        if is_new_request {
            self.archiving.failure = None;
        }
        let report = self.work(context, settings, &mut reports).unwrap_or_else(|error| {
            self.archiving.assign(None);
            BackupReport {
                request: settings.request,
                archive_error: Some(error.to_string()),
                ..BackupReport::default()
            }
        });
        if published.as_ref() == Some(&report) {
            return Ok(());
        }
        backup_state::publish(&context.tools, id, node, Some(&report))
    }

    fn tasks(&mut self) -> [(&'static str, &mut Task); 4] {
        [
            ("backup", &mut self.backup),
            ("copy of another node's backup", &mut self.mirror),
            ("test restore", &mut self.verification),
            ("shipping", &mut self.shipping),
        ]
    }

    fn stop(&mut self, context: &ClusterContext) -> Result<()> {
        while self.archiving.is_running() || self.tasks().iter().any(|(_, task)| task.is_running()) {
            self.archiving.assign(None);
            for (name, task) in self.tasks() {
                task.cancel();
                task.collect(name);
            }
            Deadline::after(INTERVAL).pause(SHORT_INTERVAL);
        }
        backup_state::publish(&context.tools, &context.resource.id, &context.own_name, None)
    }

    fn work(
        &mut self,
        context: &ClusterContext,
        settings: &BackupSettings,
        reports: &mut Reports,
    ) -> Result<BackupReport> {
        let root = prepare_directory(context, settings)?;
        let assignment = assignment(context, settings, &root)?;
        self.archiving.assign(assignment.as_ref());
        let mut archive = Archive::load(&root)?;
        if !self.is_writing() {
            upkeep::remove_expired(&archive, reports, context.observed_at, settings.keep_days)?;
        }
        upkeep::annotate(context, &mut archive, reports)?;
        let newest = archive.backups.last().map(|backup| backup.finished);
        if std::mem::replace(&mut self.newest, newest) != newest {
            self.mirror.error = None;
            self.mirror.last_start = None;
            self.verification.last_start = None;
            self.shipping.last_start = None;
        }
        let oldest = plan::restorable(&archive, &settings.id).map(|restorable| restorable.oldest);
        if std::mem::replace(&mut self.oldest, oldest) != oldest {
            self.mirror.last_start = None;
        }
        self.ship(context, settings, &archive);
        if let Some(assignment) = &assignment {
            reports.insert(context.own_name.clone(), self.report(context, settings, &archive));
            if !self.has_cleaned_up {
                self.has_cleaned_up = true;
                Partial::of(assignment).remove()?;
                task::remove_leftovers(assignment, &settings.directory)?;
            }
            self.exchange_backups(assignment, reports);
            self.back_up(context, settings, assignment, reports);
            self.backfill(
                assignment,
                reports,
                plan::horizon(context.observed_at, settings.keep_days),
            );
            self.verify(context, settings, assignment, reports);
            let records = commands::read(&context.configuration, &context.resource.id);
            if !records
                .iter()
                .any(|record| record.is_about(Subject::LiveData) && record.node == context.own_name)
                && let Err(error) = task::remove_abandoned_transfer(assignment, &settings.directory)
            {
                eprintln!("{error}");
            }
        }
        Ok(self.report(context, settings, &archive))
    }

    fn is_writing(&self) -> bool {
        self.backup.is_running() || self.mirror.is_running()
    }

    fn report(&mut self, context: &ClusterContext, settings: &BackupSettings, archive: &Archive) -> BackupReport {
        let until = archive.segments.last().map(|last| last.until);
        let has_scratch =
            |name: &&str| directory::exists_in_workspace(&settings.directory, &format!("{name}-{}", context.own_name));
        // If the record is unreadable, report no off-site copy.
        let shipped = keys::SHIPPED.load(&context.resource.id).ok().flatten();
        let shipped =
            shipped.filter(|shipped| shipped.id == settings.id && settings.ship.as_ref() == Some(&shipped.command));
        BackupReport {
            request: settings.request,
            restorable: plan::restorable(archive, &settings.id),
            oldest_backup: archive.backups.first().map(|backup| backup.finished),
            archived_until: until.map(|until| until - until % 60),
            verified_at: archive.verified_at(),
            is_available: until.is_some()
                && self.backup.has_rested(schedule::MIN_INTERVAL)
                && self.schedule.is_eligible(source(context), clock::uptime()),
            percent: self.backup.is_running().then(|| self.backup.shared.get().percent),
            backup_error: self.backup.error.clone(),
            archive_error: self.archiving.error(until.map(|until| context.observed_at - until)),
            backups: Some(plan::entries(archive, &settings.id, LISTED_BACKUPS)),
            archived_since: plan::chains(&archive.segments)
                .next_back()
                .and_then(<[_]>::first)
                .map(|segment| segment.since),
            has_scratch: SCRATCH_NAMES.iter().any(has_scratch),
            has_unfinished_swap: context.is_primary(&context.own_name) && copy_back::is_swap_overdue(&context.resource),
            is_verifying: self.verification.is_running(),
            verify_error: self.verification.error.clone(),
            is_mirroring: self.mirror.is_running(),
            mirror_request: self.mirror.shared.get().request.clone(),
            mirror_error: self.mirror.error.clone(),
            shipped_until: shipped.map(|shipped| shipped.until),
            ship_error: self.shipping.error.clone(),
        }
    }

    fn back_up(
        &mut self,
        context: &ClusterContext,
        settings: &BackupSettings,
        assignment: &Assignment,
        reports: &Reports,
    ) {
        let scheduled = clock::last_daily(settings.minute_of_day, context.observed_at);
        let need = schedule::need(reports, scheduled, settings.request, context.observed_at);
        let mut online = context.nodes();
        online.retain(|node| context.is_ready(node));
        let is_able =
            |report: &BackupReport| report.backup_error.is_none() && (report.is_available || report.percent.is_some());
        let has_replica = online
            .iter()
            .any(|node| is_healthy_replica(context, node) && reports.get(node).is_some_and(is_able));
        self.schedule
            .observe(need, has_replica, online.len() <= 1, clock::uptime());
        if self
            .schedule
            .is_turn_of(&context.own_name, reports, &online, clock::uptime())
            && !self.is_writing()
        {
            // Cancel a running test restore first: it and the backup would each need space for an uncompressed copy.
            if self.verification.is_running() {
                return self.verification.cancel();
            }
            let assignment = assignment.clone();
            self.backup.start(move |shared| task::back_up(&assignment, shared));
        }
    }

    fn exchange_backups(&mut self, assignment: &Assignment, reports: &Reports) {
        for (node, report) in reports {
            if let Some(request) = report
                .mirror_request
                .clone()
                .filter(|request| request.from == assignment.own_name)
                && self.answered.insert(node.clone(), request.clone()).as_ref() != Some(&request)
            {
                let own = assignment.clone();
                let node = node.clone();
                // The recipient reports the result.
                Task::default()
                    .start(move |_| task::send(&own, &node, &request).inspect_err(|error| eprintln!("{error}")));
            }
        }
        if let Some((from, backup)) = to_mirror(reports, &assignment.own_name)
            && !self.is_writing()
            && self.mirror.has_rested(MIRROR_RETRY)
        {
            let assignment = assignment.clone();
            let from = from.clone();
            let backup = backup.clone();
            self.mirror
                .start(move |shared| task::mirror(&assignment, &from, &backup, shared));
        }
    }

    /// Fetches one older backup at a time, so that a backup that becomes due waits only for that one.
    fn backfill(&mut self, assignment: &Assignment, reports: &Reports, horizon: i64) {
        let Some((from, backup)) = to_backfill(reports, &assignment.own_name, horizon) else {
            if to_mirror(reports, &assignment.own_name).is_none() {
                self.mirror.error = None;
            }
            return;
        };
        if !self.is_writing() && self.mirror.has_rested(BACKFILL_RETRY) {
            let assignment = assignment.clone();
            let from = from.clone();
            let backup = backup.clone();
            self.mirror
                .start(move |shared| task::backfill(&assignment, &from, &backup, shared));
        }
    }

    fn verify(
        &mut self,
        context: &ClusterContext,
        settings: &BackupSettings,
        assignment: &Assignment,
        reports: &Reports,
    ) {
        if assignment.primary == context.own_name || settings.verify_hours() == 0 {
            self.verification.error = None;
            self.verification.cancel();
        } else if !schedule::is_verification_due(
            reports,
            &context.own_name,
            settings.verify_hours(),
            context.observed_at,
        ) {
            self.verification.error = None;
        } else if !self.is_writing() && self.verification.has_rested(VERIFY_RETRY) {
            let assignment = assignment.clone();
            let directory = settings.directory.clone();
            self.verification
                .start(move |shared| task::verify(&assignment, &directory, shared));
        }
    }

    fn ship(&mut self, context: &ClusterContext, settings: &BackupSettings, archive: &Archive) {
        let Some(command) = settings.ship.clone() else {
            return self.shipping.cancel();
        };
        if self.shipping.has_rested(SHIP_INTERVAL)
            && let Some(until) = plan::periods(std::slice::from_ref(archive))
                .iter()
                .map(plan::Period::until)
                .max()
        {
            let root = archive.root.clone();
            let shipped = Shipped {
                id: settings.id.clone(),
                command,
                until,
            };
            let resource = context.resource.clone();
            let node = context.own_name.clone();
            self.shipping.start(move |shared| {
                let _work = work::begin(&resource.id, &node, WorkKind::Shipping);
                task::ship(&resource, &shipped.command, &root, shared)?;
                keys::SHIPPED.save(&resource.id, &shipped)
            });
        }
    }
}
