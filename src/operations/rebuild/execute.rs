//! Carries out a planned rebuild of this node: the standby, the copy, and the records of both.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::journal::Journal;
use super::plan::{Plan, Request, Trigger};
use crate::cluster::admin::Standby;
use crate::cluster::configuration::{Configuration, discarded_attribute};
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::{Error, Result, seconds};
use crate::keys;
use crate::mysql::admin::damage;
use crate::mysql::dual_primary::resolve;
use crate::mysql::heals_itself;
use crate::mysql::rebuild::{self, OldData, Transfer};
use crate::mysql::records::comparisons;
use crate::mysql::records::repairs::{self, Action};
use crate::mysql::records::work::{self, WorkKind};
use crate::operations::peer;
use crate::operations::standby::{pause_as, pause_now};
use crate::output::{self, Bar};
use crate::sys::clock;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock};

const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Held for the whole of a rebuild of this node.
pub(crate) fn try_lock(context: &ClusterContext) -> Result<Option<Lock>> {
    let directory = Path::new(files::RUN_DIRECTORY);
    files::private_directory(directory)?;
    let lock = Lock::try_take(&keys::REBUILD_LOCK.path(&context.resource.id))?;
    if lock.is_some() {
        // A cancellation was meant for the previous holder.
        files::remove(&cancel_file(context))?;
    }
    Ok(lock)
}

/// The file that exists while an automatic rebuild is unfinished. It contains the cause of the rebuild.
pub(crate) fn marker(context: &ClusterContext) -> PathBuf {
    keys::AUTOMATIC_REBUILD.path(&context.resource.id)
}

/// Creating this file cancels the running rebuild.
pub(super) fn cancel_file(context: &ClusterContext) -> PathBuf {
    keys::REBUILD_CANCELED.path(&context.resource.id)
}

/// The caller holds the lock, and ends the standby afterwards. `in_standby` is called once the server has stopped.
pub(crate) fn execute(
    context: &mut ClusterContext,
    request: &Request,
    plan: &Plan,
    in_standby: &dyn Fn(),
) -> Result<()> {
    if request.trigger.is_automatic() {
        Journal::update(context, |journal| {
            journal.unfinished += 1;
            journal.keeps_old_data = request.old == OldData::Keep;
        })?;
    }
    take_out_of_service(context, &request.trigger, &plan.from)?;
    in_standby();
    // The work is registered only now, because the standby may need a switchover, which registered work would block.
    let _work = work::begin(&context.resource.id, &context.own_name, WorkKind::Rebuild);
    let _donor = work::begin(&context.resource.id, &plan.from, WorkKind::Donor);
    copy(context, request, &plan.from)?;
    // A failure to record the rebuild is only printed, because the node must return to service anyway.
    if let Err(error) = record(context, &request.trigger, &plan.from) {
        output::say_wrapped(
            "",
            &format!("The rebuild is complete, but could not be recorded: {error}"),
        );
    }
    Ok(())
}

fn take_out_of_service(context: &mut ClusterContext, trigger: &Trigger, donor: &str) -> Result<()> {
    let node = &context.own_name.clone();
    context.recorder.note_change();
    if let Trigger::SelfHealing { cause, .. } = trigger {
        files::replace(&marker(context), cause.as_bytes())?;
        return pause_as(context, node, Standby::UntilShutdown);
    }
    // From here on, the standby is the administrator's.
    files::remove(&marker(context))?;
    if context.topology() == Topology::DualPrimary {
        let attribute = discarded_attribute(&context.resource.id);
        context.change().set_transient(node, &attribute, "1")?;
        // The copy must contain all that the donor will ever apply from this node: a server skips transactions with its own
        // `server_id`.
        pause_now(context, node)?;
        peer::await_applied(context, donor)?;
        resolve::abandon(&context.resource.id)?;
    } else {
        pause_now(context, node)?;
    }
    Ok(())
}

fn copy(context: &ClusterContext, request: &Request, from: &str) -> Result<()> {
    let node = &context.own_name;
    let began = Instant::now();
    let transfer = Transfer {
        from,
        old: request.old,
        max_rate: request.max_rate,
        is_self_healing: matches!(request.trigger, Trigger::SelfHealing { .. }),
    };
    let mut bar = Bar::new(&format!("{from} -> {node}"));
    let mut next_check = Deadline::after(Duration::ZERO);
    let mut on_progress = |progress: rebuild::Progress| {
        bar.show(progress.done, progress.total);
        if next_check.expired() {
            next_check = Deadline::after(CANCEL_CHECK_INTERVAL);
            if let Some(how) = cancellation(context, &request.trigger) {
                return Err(Error::State(format!("the rebuild was canceled by {how}")));
            }
        }
        Ok(())
    };
    let copied = rebuild::replace(
        &context.resource,
        node,
        &transfer,
        &|| context.probe(from),
        &mut on_progress,
    );
    bar.close();
    copied?;
    output::say(&format!("Rebuilt {node} from {from} in {}.", seconds(began.elapsed())));
    Ok(())
}

fn cancellation(context: &ClusterContext, trigger: &Trigger) -> Option<&'static str> {
    if cancel_file(context).exists() {
        return Some("an administrator");
    }
    let cib = Configuration::on_disk().ok()?;
    let id = &context.resource.id;
    if trigger.is_automatic() && cib.is_in_maintenance(id, &context.own_name) {
        return Some("maintenance mode");
    }
    let resource = cib.resources().into_iter().find(|resource| resource.id == *id)?;
    (matches!(trigger, Trigger::SelfHealing { .. }) && !heals_itself(&resource)).then_some("self_heal=false")
}

fn record(context: &ClusterContext, trigger: &Trigger, from: &str) -> Result<()> {
    let id = &context.resource.id;
    let node = &context.own_name;
    damage::forget(id)?;
    comparisons::note_copy(&context.tools, id, node, from, &context.nodes())?;
    let (cause, follows_failover) = match trigger {
        Trigger::Administrator => return Journal::reset(context),
        Trigger::Divergence => ("on_divergence=rebuild is set", false),
        Trigger::SelfHealing {
            cause,
            follows_failover,
        } => (cause.as_str(), *follows_failover),
    };
    Journal::update(context, |journal| {
        journal.end_attempts();
        // A rebuild after a failover does not count toward the weekly limit: the failover has its own alert, and the next failover needs
        // this node.
        if !follows_failover {
            journal.count(clock::unix_seconds());
        }
    })?;
    repairs::record(
        &context.tools,
        id,
        node,
        Action::Rebuilt,
        format!("rebuilt from {from}, because {cause}"),
    )
}
