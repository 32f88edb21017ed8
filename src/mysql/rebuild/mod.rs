//! New data for a node, copied from a running server: `baton rebuild`.
//!
//! The donor makes a MariaDB copy on a request through the cluster: the recipient publishes that it is listening, and Pacemaker calls the
//! donor's agent. The nodes connect over TLS, which needs no setup: the request names the only trusted certificate, and the donor proves
//! that it knows the replication account's password. MySQL servers copy the data themselves, with the clone plugin.
//!
//! In the data directory, which belongs to the server's account, nothing is touched as root: see `files.rs`.

mod clone;
mod contents;
mod deadlock;
pub(crate) mod donor;
pub(crate) mod files;
mod keys;
mod layout;
pub(crate) mod local;
mod mariadb_backup;
mod old_data;
mod older_series;
pub(super) mod position;
mod recipient;
mod version;

use std::process::ExitCode;
use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use nix::sys::resource::{Resource as Limit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use self::layout::{Format, Location};
use self::old_data::make_room;
pub(crate) use self::old_data::{OldData, Space, delete_expired, has_old, kept};
use super::agent::host::Host;
use super::agent::moved_data;
use super::config::{self, Config, PARAMS};
use super::node::ClusterState;
use super::server::dialect::{self, Family, Product};
use super::server::{connect, daemon, launch, owner, tables};
use super::state::{Condition, Fix};
use crate::cluster::configuration::Resource;
use crate::code::Code;
use crate::error::{Error, Result};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::deadline::Deadline;
use crate::sys::files::Lock;

/// The idle timeout of a transfer.
const SILENCE: Duration = Duration::from_secs(300);
/// The longest copy.
const COPY_TIMEOUT: Duration = Duration::from_hours(7 * 24);
/// The kernel's default maximum of open files.
const OPEN_FILES: u64 = 1 << 20;
/// The hidden actions that run parts of a rebuild in separate processes.
const GIVE: &str = "give-copy";
const FILES: &str = "copy-files";

/// The recipient's request for a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Request {
    /// The donor.
    from: String,
    /// The fingerprint of the recipient's TLS certificate.
    fingerprint: String,
}

/// Proves to the certificate's owner that the sender is a node of this cluster.
pub(super) fn proof(config: &Config, fingerprint: &str) -> Result<Hmac<Sha256>> {
    let password = config.replication.credentials.login()?.password;
    let password = password.ok_or_else(|| {
        Error::State(
            "the replication account has no password, which nodes need to authenticate each other when they copy data"
                .to_owned(),
        )
    })?;
    let mac = Hmac::new_from_slice(password.reveal().as_bytes());
    let mac: Hmac<Sha256> = mac.map_err(|error| Error::State(error.to_string()))?;
    Ok(mac.chain_update("baton copy ").chain_update(fingerprint))
}

/// The private attribute with a [`Request`].
fn attribute(instance: &str) -> String {
    crate::keys::COPY_REQUEST.name(instance)
}

/// The private attribute in which a donor reports its failure: the request's fingerprint, then the error.
fn error_attribute(instance: &str) -> String {
    crate::keys::COPY_ERROR.name(instance)
}

/// `mariadb-backup` keeps every tablespace open, and would inherit systemd's soft limit of 1,024 files.
pub(super) fn raise_open_files_limit() -> Result<()> {
    let failed = |errno| Error::os("raising the limit of open files", errno);
    let (_, hard) = getrlimit(Limit::RLIMIT_NOFILE).map_err(failed)?;
    // In a container, even root may be unable to raise the hard limit.
    setrlimit(Limit::RLIMIT_NOFILE, OPEN_FILES, hard.max(OPEN_FILES))
        .or_else(|_| setrlimit(Limit::RLIMIT_NOFILE, hard, hard))
        .map_err(failed)
}

/// The bytes received so far, and the expected total.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) done: u64,
    pub(crate) total: u64,
}

/// Receives the progress of a copy, and cancels the copy by returning an error.
type OnProgress<'a> = &'a mut dyn FnMut(Progress) -> Result<()>;

pub(crate) struct Transfer<'a> {
    pub(crate) from: &'a str,
    pub(crate) old: OldData,
    /// Overrides the parameter `rebuild_max_rate`.
    pub(crate) max_rate: Option<u64>,
    pub(crate) is_self_healing: bool,
}

/// Whether the data directory is complete: no copy was interrupted.
pub(crate) fn is_whole(resource: &Resource, own_name: &str) -> bool {
    let config = config::of(resource, own_name, COPY_TIMEOUT);
    config.is_ok_and(|(_, config)| files::check_whole(&config.datadir).is_ok())
}

/// Whether a rebuild that was killed has left a part of its copy beside complete data.
pub(crate) fn has_partial_copy(resource: &Resource, own_name: &str) -> bool {
    let config = config::of(resource, own_name, COPY_TIMEOUT);
    let is_donor = || !matches!(Lock::try_take(&crate::keys::DONOR_LOCK.path(&resource.id)), Ok(Some(_)));
    config.is_ok_and(|(_, config)| files::new_data(&config.datadir).exists())
        && is_whole(resource, own_name)
        && !is_donor()
}

/// No rebuild may be running.
pub(crate) fn remove_partial_copy(resource: &Resource, own_name: &str) -> Result<()> {
    let (_, config) = config::of(resource, own_name, COPY_TIMEOUT)?;
    files::run(&config, files::BEGIN)
}

/// What keeps the data of this node from being replaced.
pub(crate) fn obstacle(resource: &Resource, own_name: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, own_name, COPY_TIMEOUT)?;
    if let Some(name) = files::immovable(&config)? {
        let why = "it is a mount point, or is not owned by the server's user";
        return Ok(Some(format!("cannot move {} aside: {why}", name.display())));
    }
    let account = daemon::account(&config)?;
    let outside = locations_outside(&config)?;
    Ok(outside.iter().find_map(|location| location.obstacle(&account)))
}

/// What keeps the server of `from` from sending its data, or this node from using them.
pub(crate) fn obstacle_at(resource: &Resource, own_name: &str, from: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, own_name, COPY_TIMEOUT)?;
    let mut donor = connect::remote_connection(&config, from, SILENCE)?;
    let format = Format::configured(&daemon::options(&config)?);
    if let Some(conflict) = format.conflict(&Format::of_server(&mut donor)?, from) {
        return Ok(Some(conflict));
    }
    match daemon::product(&daemon::binary(&config)?, Deadline::after(SILENCE))?.family {
        Family::MariaDb => Ok(None),
        Family::MySql => clone::obstacle(&mut donor, from),
    }
}

/// Why a copy from this donor would probably turn out to be unusable, once all of it has arrived.
pub(crate) fn late_failure(resource: &Resource, own_name: &str, from: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, own_name, COPY_TIMEOUT)?;
    let mut donor = connect::remote_connection(&config, from, SILENCE)?;
    let own = daemon::product(&daemon::binary(&config)?, Deadline::after(SILENCE))?;
    if own.family == Family::MySql {
        let tables = dialect::mysql::clone::tables_left_empty(&mut donor)?;
        return Ok(refuse_empty(&tables).err().map(|error| error.to_string()));
    }
    let theirs = dialect::product(&mut donor)?;
    Ok((own.version.series() != theirs.version.series())
        .then(|| format!("{from} runs {theirs}, and {own_name} has {own}")))
}

/// Replaces the data of this node by a copy. The server does not run, and Pacemaker does not start it.
///
/// # Errors
/// After an error, the call can be repeated.
pub(crate) fn replace(
    resource: &Resource,
    own_name: &str,
    transfer: &Transfer<'_>,
    trigger_donor: &dyn Fn() -> Result<()>,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    let Transfer { from, old, .. } = *transfer;
    let (context, mut config) = config::of(resource, own_name, COPY_TIMEOUT)?;
    config.rebuild_max_rate = transfer.max_rate.unwrap_or(config.rebuild_max_rate);
    // No server starts meanwhile, and no other copy begins.
    let _lock = owner::take(&config.datadir, &context.instance)?;
    let condition = |reason, fix| Condition {
        reason,
        quarantined: false,
        fix,
        code: Code::Rebuilding,
    };
    let in_progress = if transfer.is_self_healing {
        Condition {
            code: Code::SelfHealing,
            ..condition(
                format!("is being rebuilt automatically from {from}: no action is needed"),
                None,
            )
        }
    } else {
        condition(
            format!("is being rebuilt from {from}, or the rebuild was interrupted"),
            Some(Fix::Rebuild),
        )
    };
    publish_rebuild_condition(&context, &config, Some(in_progress));
    let copied = fetch(&context, &config, from, old, trigger_donor, on_progress);
    let failure = copied.as_ref().err().map(|error| {
        // A server with its old data can be started as it was.
        let fix = files::check_whole(&config.datadir).is_err().then_some(Fix::Rebuild);
        condition(format!("could not copy the data from {from}: {error}"), fix)
    });
    publish_rebuild_condition(&context, &config, failure);
    copied
}

/// Publishes the rebuild's state for `baton status` on every node. A failure is only logged: nothing depends on it.
fn publish_rebuild_condition(context: &Context, config: &Config, condition: Option<Condition>) {
    let published = Host::open(context, config, None).and_then(|host| host.publish_condition(condition.as_ref()));
    if let Err(error) = published {
        log::warning(&format!(
            "cannot publish the state of the rebuild to the other nodes: {error}"
        ));
    }
}

fn fetch(
    context: &Context,
    config: &Config,
    from: &str,
    old: OldData,
    trigger_donor: &dyn Fn() -> Result<()>,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    if daemon::find(&config.datadir)? != super::state::Liveness::Absent {
        // Pacemaker has stopped its server, so this one is left over from an interrupted copy.
        daemon::stop(&config.datadir, Deadline::after(SILENCE))?;
    }
    raise_open_files_limit()?;
    let outside = locations_outside(config)?;
    for location in &outside {
        location.create(&daemon::account(config)?)?;
    }
    files::run(config, files::BEGIN)?;
    let product = daemon::product(&daemon::binary(config)?, Deadline::after(SILENCE))?;
    let mut connection = connect::remote_connection(config, from, SILENCE)?;
    let donor = dialect::product(&mut connection)?;
    if old == OldData::Discard {
        // These failures would otherwise appear only after the transfer.
        check_same_series(product, donor, from)?;
        if product.family == Family::MySql {
            refuse_empty(&dialect::mysql::clone::tables_left_empty(&mut connection)?)?;
        }
    }
    drop(connection);
    let make_room = |needed: u64| make_room(config, from, old, needed);
    let arrived = if product.family == Family::MariaDb || product.can_upgrade_copy_of(donor) {
        recipient::receive(context, config, from, trigger_donor, &make_room, on_progress)
    } else {
        clone::clone(config, from, &make_room, on_progress)
    };
    if arrived.is_err() {
        // Delete the partial copy, which would only take up space.
        return arrived.and(files::run(config, files::BEGIN));
    }
    install(context, config, product, old, &outside)
}

/// Puts the copy that has arrived in place of the old data.
fn install(context: &Context, config: &Config, product: Product, old: OldData, outside: &[Location]) -> Result<()> {
    let run_outside = |step| run_in(config, step, outside);
    moved_data::forget_shutdown(&context.instance)?;
    exchange(config, old, outside)?;
    if product.family == Family::MySql {
        launch::forget_source(context, config)?;
        if let Err(error) = refuse_empty(&tables::not_crash_safe(&config.datadir)) {
            if old != OldData::Discard {
                run_outside(files::LOGS_BACK)?;
                files::run(config, files::RESTORE)?;
            }
            if old == OldData::KeepForSetup {
                // The restored data did not come from this cluster, so no server may start on it.
                files::run(config, files::AWAIT)?;
            }
            return Err(error);
        }
    }
    if old == OldData::KeepForSetup {
        files::run(config, files::ARCHIVE)?;
        run_outside(files::ARCHIVE)?;
    }
    if old == OldData::KeepUntilNextTime {
        files::run(config, files::KEEP_AUTOMATIC)?;
        run_outside(files::KEEP_AUTOMATIC)?;
    }
    files::run(config, files::END)
}

fn exchange(config: &Config, old: OldData, outside: &[Location]) -> Result<()> {
    files::run(config, files::EXCHANGE)?;
    run_in(config, files::LOGS, outside)?;
    if old == OldData::Discard {
        run_in(config, files::DISCARD_LOGS, outside)?;
    }
    for location in layout::locations(&config.datadir, &daemon::options(config)?) {
        files::place(config, &location)?;
    }
    Ok(())
}

fn run_in(config: &Config, step: &str, locations: &[Location]) -> Result<()> {
    locations
        .iter()
        .try_for_each(|location| files::run_at(config, step, location))
}

fn check_same_series(own: Product, donor: Product, from: &str) -> Result<()> {
    if own.version.series() == donor.version.series() {
        return Ok(());
    }
    Err(Error::State(format!(
        "{from} runs {donor} and this node has {own}, so the copy may turn out to be unusable: choose another donor \
         with --from, or omit --discard-old"
    )))
}

fn locations_outside(config: &Config) -> Result<Vec<Location>> {
    let mut locations = layout::locations(&config.datadir, &daemon::options(config)?);
    locations.retain(|location| location.is_outside(&config.datadir));
    Ok(locations)
}

/// Fails if `tables` names any table. MySQL clones only the rows of InnoDB tables, and creates the tables of other engines empty.
fn refuse_empty(tables: &[impl ToString]) -> Result<()> {
    let names: Vec<String> = tables.iter().map(ToString::to_string).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(Error::State(format!(
        "MySQL does not clone the rows of {}: on the primary, run ALTER TABLE ... ENGINE=InnoDB",
        names.join(", ")
    )))
}

/// Runs one of the hidden actions, if `arguments` name one.
pub(crate) fn main(arguments: &[String]) -> Option<ExitCode> {
    let done = match arguments.split_first()? {
        (word, [node]) if word == GIVE => {
            let env = Env::from_process();
            log::open(&env, "mysql");
            Context::new(env, PARAMS).and_then(|context| donor::main(context, node))
        }
        (word, [step, directory, rest @ ..]) if word == FILES => files::main(step, directory.as_ref(), rest),
        _ => return None,
    };
    Some(match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::error(&format!("the copy failed: {error}"));
            crate::output::warn(&error.to_string());
            ExitCode::FAILURE
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_not_discarded_for_a_copy_from_another_release_series() {
        let product = |version| Product::identify(version).unwrap();
        let check = |donor| check_same_series(product("11.8.6-MariaDB"), product(donor), "n1");
        check("11.8.9-MariaDB-log").unwrap();
        assert!(check("11.4.6-MariaDB").unwrap_err().to_string().contains("--from"));
    }
}
