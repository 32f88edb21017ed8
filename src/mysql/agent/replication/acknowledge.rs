//! The replica's side of semi-sync: it acknowledges under the registration number that the CIB lists for it, and requests a new number
//! when something that it received may be lost.

use std::time::Duration;

use crate::error::Result;
use crate::keys;
use crate::mysql::agent::resource::Resource;
use crate::mysql::decide::completeness::with_epoch;
use crate::mysql::decide::semi_sync_replicas::{SemiSyncStep, semi_sync_step};
use crate::mysql::node::Database;
use crate::mysql::state::{Epoch, ErrantRange, RelayLog, ReplicationChannel, Request, SemiSyncStatus, Server, Thread};
use crate::ocf::log;
use crate::sys::deadline::Deadline;

/// How long a server that is to be stopped may take to execute what it received.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(10);
/// InnoDB refreshes its list of transactions only after nobody has read it for 100 ms.
const LOCK_CHECK_INTERVAL: Duration = Duration::from_millis(150);
/// A `STOP` that timed out still takes effect when the receiver wakes. After a full disk, it sleeps for a minute.
const MAX_STOP_DELAY: Duration = Duration::from_secs(120);

/// Checks a replica that is connected to its source; returns whether something may have changed. `server` was just observed.
///
/// # Errors
/// When the cluster state cannot be read or written. The replica then continues unchanged.
pub(crate) fn check(resource: &Resource<'_>, server: &Server) -> Result<bool> {
    let policy = resource.config.policy;
    let record = resource.store.record()?;
    let is_restarting = record.restarts_receiver;
    let duration = resource.mark(keys::RESTARTS_RECEIVER).unchanged_for(&is_restarting)?;
    if is_restarting && duration >= MAX_STOP_DELAY {
        resource.remember(|record| record.restarts_receiver = false)?;
    }
    let acknowledges = server.semi_sync.replica_acknowledges && server.semi_sync.replica_enabled;
    let is_fit = server.is_fit_to_acknowledge(&record, policy) && record.semi_sync_replica.has_all_received(server);
    // The usual case needs no query to Pacemaker.
    if acknowledges && is_fit && !record.dropped_tail {
        note_relay_log(resource, server)?;
        publish(resource, Some(server), Request::Number(record.semi_sync_replica.number))?;
        return Ok(false);
    }
    if record.semi_sync_replica.has_all_received(server) {
        renew_marks(resource, server)?;
    } else {
        // Record the loss now, because a MySQL server no longer shows it after a restart.
        resource.remember(|record| record.semi_sync_replica.relay_log = None)?;
    }
    if !acknowledges && !policy.semi_sync {
        publish(resource, Some(server), Request::Number(record.semi_sync_replica.number))?;
        return Ok(false);
    }
    let Some(epoch) = resource.cluster.epoch()? else {
        return Ok(false);
    };
    // Everything that this former primary wrote itself is before the position of its successor.
    if record.dropped_tail && with_epoch(&server.gtids, Some(&epoch)).covers(&epoch.position) {
        resource.remember(|record| {
            record.dropped_tail = false;
            record.own_transactions = Some(server.own_transactions());
        })?;
    }
    match semi_sync_step(server, &record, &epoch, resource.cluster.own_name(), policy) {
        SemiSyncStep::Continue => publish(resource, Some(server), Request::Number(record.semi_sync_replica.number))?,
        SemiSyncStep::Ask(request) => publish(resource, Some(server), request)?,
        SemiSyncStep::Start(number) => start(resource, server, &epoch, number)?,
        SemiSyncStep::Stop => stop(resource, &epoch)?,
    }
    Ok(true)
}

fn start(resource: &Resource<'_>, server: &Server, epoch: &Epoch, number: u64) -> Result<()> {
    let relay_log = Some(relay_log_of(resource, server)?);
    resource.remember(|record| record.semi_sync_replica.begin(number, epoch.number, relay_log))?;
    switch(resource, resource.server.connect()?.as_mut(), true)?;
    log::info(&format!("this node is now a semi-sync replica (registration {number})"));
    publish(resource, Some(server), Request::Number(number))?;
    // The receiver was restarted, so record its relay log now. If the applier were stopped before the next monitor, nothing would show
    // that the relay log is still the same.
    let server = resource.observe()?;
    if resource.store.record()?.semi_sync_replica.has_all_received(&server) {
        note_relay_log(resource, &server)?;
    }
    Ok(())
}

fn stop(resource: &Resource<'_>, epoch: &Epoch) -> Result<()> {
    let mut database = resource.server.connect()?;
    switch(resource, database.as_mut(), false)?;
    let server = database.observe()?;
    renew_marks(resource, &server)?;
    let record = resource.store.record()?;
    if server.semi_sync.replica_acknowledges {
        // Its applier is stopped: a restart of the receiver would delete what it received.
        log::warning("this node remains a semi-sync replica until it reconnects to its source");
        return publish(
            resource,
            Some(&server),
            Request::Number(record.semi_sync_replica.number),
        );
    }
    log::info("this node is no longer a semi-sync replica, until the primary lists it again");
    let next = record.semi_sync_replica.next(resource.listed_number(Some(epoch)));
    let request = if server.is_fit_to_acknowledge(&record, resource.config.policy) {
        Request::Number(next)
    } else {
        Request::Leave(epoch.number)
    };
    publish(resource, Some(&server), request)
}

/// Turns acknowledgements on or off, which restarts the receiver. The record notes the restart meanwhile, in case the action is
/// interrupted.
fn switch(resource: &Resource<'_>, database: &mut dyn Database, on: bool) -> Result<()> {
    resource.remember(|record| record.restarts_receiver = true)?;
    let before_restart = database.set_acknowledging(on)?;
    // An applier that was started since the caller's observation is the only thread that outlasts the restart.
    renew_marks(resource, &before_restart)?;
    resource.remember(|record| record.restarts_receiver = false)
}

/// Records the current marks of the relay log, if a recorded mark shows that it is still the same. On MariaDB, no mark would be left
/// otherwise once both replication threads have been restarted, one after the other.
fn renew_marks(resource: &Resource<'_>, server: &Server) -> Result<()> {
    let relay_log = relay_log_of(resource, server)?;
    resource.remember(|record| {
        let replica = &mut record.semi_sync_replica;
        if replica.has_all_received(server) {
            replica.relay_log = Some(relay_log.after(replica.relay_log.take()));
        }
    })
}

/// Records the relay log that holds what this replica acknowledges; its marks change one after the other. Also clears the completed
/// epoch: an epoch that seemed to have ended, for example while the primary was refreshed, is still in progress.
pub(crate) fn note_relay_log(resource: &Resource<'_>, server: &Server) -> Result<()> {
    let relay_log = relay_log_of(resource, server)?;
    resource.remember(|record| {
        record.semi_sync_replica.relay_log = Some(relay_log.after(record.semi_sync_replica.relay_log.take()));
        record.semi_sync_replica.completed_epoch = 0;
        record.semi_sync_replica.is_reconnecting = false;
    })
}

/// The server's relay log as it is recorded: with the boot ID if it survives a restart of the server, but not a power failure.
fn relay_log_of(resource: &Resource<'_>, server: &Server) -> Result<RelayLog> {
    let mut relay_log = server.relay_log.clone();
    if server.keeps_relay_log && !server.syncs_relay_log {
        relay_log.unsynced_in_boot = Some(resource.store.boot_id()?);
    }
    Ok(relay_log)
}

/// Notes that everything is executed that this node received in `epoch`, which has ended. From then on, the relay log is no
/// longer needed as a proof.
pub(crate) fn note_completion(resource: &Resource<'_>, server: &Server, epoch: &Epoch) -> Result<()> {
    let semi_sync_replica = resource.store.record()?.semi_sync_replica;
    let is_listed = resource.listed_number(Some(epoch)) == Some(semi_sync_replica.number);
    let is_executed = semi_sync_replica.has_all_received(server) && server.gtids.pending().is_empty();
    if !is_listed || !is_executed || semi_sync_replica.completed_epoch == epoch.number {
        return Ok(());
    }
    resource.remember(|record| record.semi_sync_replica.completed_epoch = epoch.number)
}

/// Before the server is stopped: stops the receiver, and waits until everything received is executed.
pub(crate) fn complete(resource: &Resource<'_>) -> Result<()> {
    let server = resource.observe_audited()?;
    let Some(epoch) = resource.cluster.epoch()? else {
        return Ok(());
    };
    let applies = |channel: &ReplicationChannel| channel.applier == Thread::Running;
    if !server.read_only || !server.channel.as_ref().is_some_and(applies) {
        return Ok(());
    }
    resource.server.stop_receiver()?;
    let limit = BACKLOG_TIMEOUT.min(resource.context.deadline.remaining() / 4);
    let mut database = resource.server.connect()?;
    let mut next_check = Deadline::after(Duration::ZERO);
    let server = resource.wait("applying the rest of the relay log", limit, || {
        let server = database.observe()?;
        let is_done = server.gtids.pending().is_empty();
        if !is_done && next_check.expired() {
            if database.lock_blocking_applier()?.is_some() {
                // The session that holds the lock is about to end with the server anyway.
                database.end_sessions(&[])?;
            }
            next_check = Deadline::after(LOCK_CHECK_INTERVAL);
        }
        Ok(is_done.then_some(server))
    })?;
    note_completion(resource, &server, &epoch)
}

/// Asks to be listed under the next number.
pub(crate) fn request_number(resource: &Resource<'_>, epoch: &Epoch) -> Result<()> {
    let listed = resource.listed_number(Some(epoch));
    publish(
        resource,
        None,
        Request::Number(resource.store.record()?.semi_sync_replica.next(listed)),
    )
}

/// Asks to leave the list of a primary that this replica does not follow yet. The primary may remove the entry at any moment
/// after that, so its number is retired first.
pub(crate) fn withdraw(resource: &Resource<'_>, epoch: &Epoch) -> Result<()> {
    let listed = resource.listed_number(Some(epoch));
    resource.remember(|record| {
        if listed.is_some_and(|listed| record.semi_sync_replica.may_use(listed)) {
            record.semi_sync_replica.retire(listed);
        }
    })?;
    publish(resource, None, Request::Leave(epoch.number))
}

/// Stops acknowledging, and asks to leave the list of this epoch.
pub(crate) fn leave(resource: &Resource<'_>, epoch: Option<&Epoch>) -> Result<()> {
    let semi_sync = resource.observe()?.semi_sync;
    if semi_sync.replica_enabled || semi_sync.replica_acknowledges {
        resource.server.connect()?.set_acknowledging(false)?;
    }
    let acknowledges = resource.observe()?.semi_sync.replica_acknowledges;
    let number = resource.store.record()?.semi_sync_replica.number;
    let request = if acknowledges {
        Request::Number(number)
    } else {
        Request::Leave(epoch.map_or(0, |epoch| epoch.number))
    };
    publish(resource, None, request)
}

/// Given the `server`, the status also names its errant transactions.
pub(crate) fn publish(resource: &Resource<'_>, server: Option<&Server>, request: Request) -> Result<()> {
    let record = resource.store.record()?;
    resource.cluster.publish_semi_sync_status(&SemiSyncStatus {
        quarantined: record.quarantined || record.is_barred_by_skips(resource.config.policy),
        generation: (!record.is_new()).then_some(record.generation),
        errant: server.and_then(|server| ErrantRange::of(server, &record)),
        last_epoch: record.last_epoch(),
        skipped: record.skipped,
        semi_sync_replica: record.semi_sync_replica,
        request,
    })
}
