//! One node's part of `baton change-passwords`. The new password of each file waits beside it, in `FILE.new`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::provision::{Parameters, config_of};
use crate::error::{Error, Result};
use crate::keys;
use crate::mysql::config::Config;
use crate::mysql::config::credentials::{Credentials, Password, Secret};
use crate::mysql::server::connect;
use crate::mysql::server::dialect::passwords::Accounts;
use crate::mysql::server::dialect::variables;
use crate::mysql::state::Thread;
use crate::sys::deadline::Deadline;
use crate::sys::files;

const QUERY_TIMEOUT: Duration = Duration::from_secs(30);
/// A replica may be this far behind.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(600);
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// In the order in which they run. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum PasswordStep {
    /// On the primary: whether the accounts can be changed.
    Check,
    /// On the primary.
    AcceptNew,
    /// Waits until this node's server accepts the new passwords.
    AwaitNew,
    /// Waits until this replica of the named resource replicates with the new password.
    Reconnect(String),
    /// On the primary.
    DiscardOld,
}

/// A database user of baton's, and the file with its password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PasswordFile {
    pub(crate) user: String,
    pub(crate) path: PathBuf,
}

impl PasswordFile {
    pub(crate) fn pending(&self) -> PathBuf {
        self.path.with_added_extension("new")
    }
}

/// The users whose passwords are baton's own. Others depend on root's.
pub(crate) fn password_files(parameters: &Parameters) -> Result<Vec<PasswordFile>> {
    let config = config_of(parameters)?;
    let mut found = Vec::new();
    for credentials in [&config.admin, &config.replication.credentials] {
        if let Some(Password::File { path, .. }) = &credentials.password
            && credentials.user != "root"
        {
            found.push(PasswordFile {
                user: credentials.user.clone(),
                path: path.clone(),
            });
        }
    }
    if let [admin, replication] = &found[..]
        && (admin.user == replication.user || admin.path == replication.path)
    {
        return Err(Error::State(
            "the agent and replication share a user or a password file: change the password by hand, as in docs/security.md"
                .to_owned(),
        ));
    }
    Ok(found)
}

/// `node` is this node's name.
pub(crate) fn run(parameters: &Parameters, node: &str, step: &PasswordStep) -> Result<()> {
    let config = config_of(parameters)?;
    if let PasswordStep::Reconnect(resource) = step {
        return reconnect(&config, resource);
    }
    for file in password_files(parameters)? {
        let mut connection = connect::local_connection(&config, QUERY_TIMEOUT)?;
        // MariaDB would let this account write to a replica. A demotion ends this session.
        let is_write = matches!(step, PasswordStep::AcceptNew | PasswordStep::DiscardOld);
        if is_write
            && variables::global(&mut connection)?
                .get("read_only")
                .is_none_or(|value| value != "OFF")
        {
            return Err(Error::State("it is no longer the primary".to_owned()));
        }
        let mut accounts = Accounts::of(&mut connection, &file.user)?;
        match step {
            PasswordStep::Check => accounts.require_plain_passwords()?,
            PasswordStep::AcceptNew if !accepts_new(&config, node, &file)? => {
                accounts.add_password(&read(&file.path)?, &read(&file.pending())?)?;
            }
            PasswordStep::AwaitNew => {
                let waiting_for = format!("the new password of {} to be replicated", file.user);
                Deadline::after(REPLICATION_TIMEOUT).poll(&waiting_for, POLL_INTERVAL * 5, || {
                    Ok(accepts_new(&config, node, &file)?.then_some(()))
                })?;
            }
            PasswordStep::DiscardOld => accounts.discard_old_password(&read(&file.path)?)?,
            PasswordStep::AcceptNew | PasswordStep::Reconnect(_) => {}
        }
    }
    Ok(())
}

fn read(path: &Path) -> Result<Secret> {
    files::read_secret("password file", path).map(Secret::new)
}

/// Logs in to this node's server in the way that this user does.
fn accepts_new(config: &Config, node: &str, file: &PasswordFile) -> Result<bool> {
    let mut changed = config.clone();
    let credentials = |old: &Credentials| -> Result<Credentials> {
        Ok(Credentials {
            password: Some(Password::Given(read(&file.pending())?)),
            ..old.clone()
        })
    };
    let login = if file.user == config.admin.user {
        changed.admin = credentials(&config.admin)?;
        connect::local_connection(&changed, QUERY_TIMEOUT)
    } else {
        changed.replication.credentials = credentials(&config.replication.credentials)?;
        connect::remote_connection(&changed, node, QUERY_TIMEOUT)
    };
    match login {
        Ok(_) => Ok(true),
        Err(error) if matches!(error.cause(), Error::Sql { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// The agent does the work. A primary has no source, and gets the current password when it next becomes a replica.
///
/// The receiver must have logged in before the next step. MySQL blocks logins while an `ALTER USER` waits for its acknowledgement.
fn reconnect(config: &Config, resource: &str) -> Result<()> {
    let request = keys::RECONNECT_REQUEST;
    request.save(resource, &())?;
    let waiting_for = "the replica to reconnect (it must not lag, and must run this release of baton)";
    let result = Deadline::after(RECONNECT_TIMEOUT).poll(waiting_for, POLL_INTERVAL, || {
        let is_restarted = !request.path(resource).exists();
        let server = connect::local(config, QUERY_TIMEOUT)?.observe()?;
        let is_primary = !server.read_only;
        let is_logged_in = server
            .channel
            .is_some_and(|channel| channel.receiver == Thread::Running);
        Ok((is_primary || (is_restarted && is_logged_in)).then_some(()))
    });
    files::remove(&request.path(resource)).and(result)
}
