//! New data for a node, copied from a running server: `baton rebuild`.
//!
//! A MariaDB copy is made by the node that has the data, which is asked for it through the cluster: the node that needs the data
//! publishes that it listens, and Pacemaker calls the other node's agent. They meet over TLS, and nothing has to be set up for it: the
//! request names the only certificate that counts, and the other side proves that it knows the replication account's password. MySQL's
//! servers copy by themselves.
//!
//! In the data directory, which belongs to the server's account, nothing is touched as root: see `files.rs`.

mod clone;
mod contents;
pub(crate) mod files;
pub(crate) mod give;
mod keys;
mod take;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use hmac::{Hmac, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::agent::host::{Host, fact};
use super::config::{self, Config, PARAMS};
use super::dialect::{self, Family, Product};
use super::node::{ClusterState, Store};
use super::server::tables::{self, Table};
use super::server::{connect, daemon, launch, owner};
use super::state::{Condition, ConditionKind, Cure};
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::ocf::env::{Context, Env};
use crate::ocf::log;
use crate::sys::{self, deadline::Deadline};

/// How long this node's server may take for an answer.
const ASK: Duration = Duration::from_secs(3);
/// After this time without a byte, the other side is given up.
const SILENCE: Duration = Duration::from_secs(300);
/// The longest copy.
const LONGEST: Duration = Duration::from_secs(7 * 24 * 3600);
/// The hidden actions under which this binary takes part.
const GIVE: &str = "give-copy";
const FILES: &str = "copy-files";

/// What a node that needs data publishes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Request {
    /// The node that is asked.
    from: String,
    /// Of the certificate with which the asking node answers.
    fingerprint: String,
}

/// What only a node of this cluster can say to the owner of that certificate.
fn proof(config: &Config, fingerprint: &str) -> Result<Hmac<Sha256>> {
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
    fact(instance, "copy")
}

/// How much has arrived, of how much there will be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) done: u64,
    pub(crate) total: u64,
}

/// What a rebuild does with the data that it replaces. Equal GTIDs do not prove that another node has the same rows, so only an
/// administrator can choose to discard it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldData {
    /// Moves it to `.baton/old`.
    Keep,
    /// Moves it to `.baton/before-setup-TIME`.
    KeepForSetup,
    /// Deletes it once the donor has accepted the request.
    Discard,
}

/// Whether this node can keep its old data while as much arrives.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn has_room(resource: &Resource, own_name: &str) -> Result<bool> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    let datadir = &config.datadir;
    let (here, free) = (give::size(datadir), sys::files::free_space(datadir)?);
    // A copy that was interrupted goes first.
    let free = free + give::size(&files::new_data(datadir));
    let needed = match files::is_arriving(datadir) {
        true => here.max(give::size(&files::old_data(datadir))),
        false => here,
    };
    Ok(free > needed + needed / 10)
}

/// Whether the data directory has all that belongs to it: no copy was interrupted.
pub(crate) fn is_whole(resource: &Resource, own_name: &str) -> bool {
    let config = config::of(resource, own_name, LONGEST);
    config.is_ok_and(|(_, config)| files::check_whole(&config.datadir).is_ok())
}

/// What keeps the data of this node from being replaced.
///
/// # Errors
/// When the resource's parameters are not valid, or the data directory cannot be read.
pub(crate) fn obstacle(resource: &Resource, own_name: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    if let Some(name) = files::immovable(&config)? {
        let why = "it is a mount point, or is not owned by the server's user";
        return Ok(Some(format!("cannot move {} aside: {why}", name.display())));
    }
    // A server that is down cannot be asked.
    let Ok(mut connection) = connect::local_connection(&config, ASK) else {
        return Ok(None);
    };
    let row = connection.row(
        "SELECT @@innodb_data_home_dir AS data_dir, @@innodb_log_group_home_dir AS log_dir, \
         @@innodb_undo_directory AS undo_dir",
    )?;
    let elsewhere = |name: &str| {
        let path = row.text(&[name]).unwrap_or_default();
        (path.starts_with('/') && !Path::new(path).starts_with(&config.datadir)).then(|| path.to_owned())
    };
    let elsewhere = ["data_dir", "log_dir", "undo_dir"].into_iter().find_map(elsewhere);
    Ok(elsewhere.map(|path| format!("some InnoDB files are in {path} and would not be replaced")))
}

/// What keeps the server of `from` from sending its data.
///
/// # Errors
/// When that server does not answer.
pub(crate) fn obstacle_at(resource: &Resource, own_name: &str, from: &str) -> Result<Option<String>> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    match daemon::product(&daemon::binary(&config)?, Deadline::after(SILENCE))?.family {
        Family::MariaDb => Ok(None),
        Family::MySql => clone::obstacle(&config, from),
    }
}

/// Replaces the data of this node by a copy from `from`. The server does not run, and Pacemaker does not start it.
///
/// # Errors
/// This may be repeated.
pub(crate) fn replace(
    resource: &Resource,
    own_name: &str,
    from: &str,
    old: OldData,
    call: &dyn Fn() -> Result<()>,
    tell: &mut dyn FnMut(Progress),
) -> Result<()> {
    let (context, config) = config::of(resource, own_name, LONGEST)?;
    // No server starts meanwhile, and no other copy begins.
    let _lock = owner::take(&config.datadir, &context.instance)?;
    let condition = |reason, cure| Condition {
        reason,
        quarantined: false,
        cure,
        kind: ConditionKind::Other,
    };
    let begun = format!("is being rebuilt from {from}, or the rebuild was interrupted");
    say(&context, &config, Some(condition(begun, Some(Cure::Rebuild))));
    let copied = fetch(&context, &config, from, old, call, tell);
    let failure = copied.as_ref().err().map(|error| {
        // A server with its old data can be started as it was.
        let cure = files::check_whole(&config.datadir).is_err().then_some(Cure::Rebuild);
        condition(format!("could not copy the data from {from}: {error}"), cure)
    });
    say(&context, &config, failure);
    copied
}

/// `baton status` shows it, on every node. Nothing depends on that.
fn say(context: &Context, config: &Config, condition: Option<Condition>) {
    let told = Host::open(context, config, None).and_then(|host| host.publish_condition(condition.as_ref()));
    if let Err(error) = told {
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
    call: &dyn Fn() -> Result<()>,
    tell: &mut dyn FnMut(Progress),
) -> Result<()> {
    if daemon::find(&config.datadir)? != super::state::Liveness::Absent {
        // Pacemaker's has stopped. This one was started for a copy that was interrupted.
        daemon::stop(&config.datadir, Deadline::after(SILENCE))?;
    }
    files::run(config, files::BEGIN)?;
    let product = daemon::product(&daemon::binary(config)?, Deadline::after(SILENCE))?;
    if old == OldData::Discard {
        check_before_discarding(config, product, from)?;
    }
    let make_room = |needed: u64| make_room(config, from, old, needed);
    let arrived = match product.family {
        Family::MariaDb => take::take(context, config, from, call, &make_room, tell),
        Family::MySql => clone::clone(config, from, &make_room, tell),
    };
    if arrived.is_err() {
        // Half a copy would only take room.
        return arrived.and(files::run(config, files::BEGIN));
    }
    files::run(config, files::EXCHANGE)?;
    let logs = logs_elsewhere(context, config)?;
    if let Some(base) = &logs {
        files::run_at(config, files::LOGS, base)?;
    }
    if product.family == Family::MySql {
        launch::forget_source(context, config)?;
        if let Err(error) = refuse_empty(&tables::not_crash_safe(&config.datadir)) {
            if old != OldData::Discard {
                logs.map_or(Ok(()), |base| files::run_at(config, files::LOGS_BACK, &base))?;
                files::run(config, files::RESTORE)?;
            }
            if old == OldData::KeepForSetup {
                // The restored data did not come from this cluster, so no server may start on it.
                files::run(config, files::AWAIT)?;
            }
            return Err(error);
        }
    }
    match (old, logs) {
        (OldData::KeepForSetup, _) => files::run(config, files::ARCHIVE)?,
        (OldData::Discard, Some(base)) => files::run_at(config, files::DISCARD_LOGS, &base)?,
        (OldData::Keep | OldData::Discard, _) => {}
    }
    files::run(config, files::END)
}

/// Looks for the failures that would otherwise appear only after the transfer.
fn check_before_discarding(config: &Config, own: Product, from: &str) -> Result<()> {
    if own.family == Family::MySql {
        // The source has the same tables as its replica.
        return refuse_empty(&tables::not_crash_safe(&config.datadir));
    }
    let donor = dialect::product(&mut connect::remote_connection(config, from, SILENCE)?)?;
    check_same_series(own, donor, from)
}

fn check_same_series(own: Product, donor: Product, from: &str) -> Result<()> {
    if (own.version.0, own.version.1) == (donor.version.0, donor.version.1) {
        return Ok(());
    }
    Err(Error::State(format!(
        "{from} runs {donor} and this node has {own}, so mariadb-backup may be unable to prepare the copy: choose another \
         donor with --from, or omit --discard-old"
    )))
}

/// Called once the donor has accepted the request, with the size of its data.
fn make_room(config: &Config, from: &str, old: OldData, needed: u64) -> Result<()> {
    let datadir = &config.datadir;
    let (free, used) = (sys::files::free_space(datadir)?, give::size(datadir));
    let available = if old == OldData::Discard { free + used } else { free };
    if available < needed {
        let hint = match free + used >= needed {
            true => "free up space, or add --discard-old to DELETE the current data first",
            false => "free up space",
        };
        let (needed, available, datadir) = (needed >> 20, available >> 20, datadir.display());
        return Err(Error::State(format!(
            "the data on {from} needs {needed} MB, but {datadir} has only {available} MB available: {hint}"
        )));
    }
    if old == OldData::Discard {
        files::run(config, files::DISCARD)?;
    }
    Ok(())
}

/// What the names of this node's binary logs begin with, where they are not among the data.
fn logs_elsewhere(context: &Context, config: &Config) -> Result<Option<PathBuf>> {
    let base = PathBuf::from(Host::open(context, config, None)?.record()?.binlog_base);
    Ok(Some(base).filter(|base| base.is_absolute() && !base.starts_with(&config.datadir)))
}

/// MySQL copies the rows of InnoDB, and makes the tables of all other engines without any.
fn refuse_empty(tables: &[Table]) -> Result<()> {
    let names: Vec<String> = tables.iter().map(ToString::to_string).collect();
    match names.is_empty() {
        true => Ok(()),
        false => Err(Error::State(format!(
            "MySQL does not clone the rows of {}: on the primary, run ALTER TABLE ... ENGINE=InnoDB",
            names.join(", ")
        ))),
    }
}

/// Whether this node has data that [`replace`] kept.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn has_old(resource: &Resource, own_name: &str) -> Result<bool> {
    let (_, config) = config::of(resource, own_name, LONGEST)?;
    Ok(!files::kept_by_rebuilds(&config.datadir).is_empty())
}

/// All directories in which rebuilds and setup have kept data or binary logs.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn kept(resource: &Resource, own_name: &str) -> Result<Vec<PathBuf>> {
    let (context, config) = config::of(resource, own_name, LONGEST)?;
    let mut kept = files::kept_by_setup(&config.datadir);
    kept.extend(files::kept_by_rebuilds(&config.datadir));
    if let Ok(Some(base)) = logs_elsewhere(&context, &config) {
        kept.extend(files::kept_by_rebuilds(base.parent().unwrap_or(&base)));
    }
    Ok(kept)
}

/// Runs one of the hidden actions, if `arguments` name one.
pub(crate) fn main(arguments: &[String]) -> Option<ExitCode> {
    let done = match arguments.split_first()? {
        (word, [node]) if word == GIVE => {
            let env = Env::from_process();
            log::open(&env, "mysql");
            Context::new(env, PARAMS).and_then(|context| give::main(&context, node))
        }
        (word, [step, datadir, keys @ ..]) if word == FILES => {
            let keys: Vec<PathBuf> = keys.iter().map(PathBuf::from).collect();
            files::main(step, datadir.as_ref(), &keys)
        }
        _ => return None,
    };
    Some(match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::error(&format!("the copy failed: {error}"));
            eprintln!("{error}");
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
