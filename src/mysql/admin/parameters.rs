//! What a set of resource parameters would mean for the server on this node.

use std::collections::BTreeMap;
use std::time::Duration;

use super::inspect::Host;
use crate::cluster::configuration::Resource;
use crate::error::Result;
use crate::mysql::config::{self, Config, credentials};
use crate::mysql::server::{connect, daemon};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{ping, script};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings that a server reads only when it starts, or begins to replicate.
pub(crate) fn startup_settings(resource: &Resource) -> Result<Vec<String>> {
    let (_, config) = config::of(resource, "", Duration::ZERO)?;
    let (account, port) = (&config.replication.credentials, config.replication.port);
    let mut settings = daemon::arguments(&config, Vec::new());
    settings.extend(config.binary.clone());
    settings.extend(credentials::connection(
        &account.user,
        port,
        account.encryption().as_ref(),
    ));
    Ok(settings)
}

/// What would not work here. Logins are tested against the servers on the `running` nodes.
pub(crate) fn problems(resource: &Resource, own_name: &str, running: &[String]) -> Result<Vec<String>> {
    let (_, config) = config::of(resource, own_name, LOGIN_TIMEOUT)?;
    let mut problems = Host::look(resource, own_name, &[])?.problems;
    for (hook, path) in &config.hooks {
        let (name, shown) = (hook.parameter(), path.display());
        problems.extend(script::defect(path).map(|defect| format!("the {name} {shown} cannot run: {defect}")));
    }
    problems.extend(startup_problems(&config).unwrap_or_else(|error| vec![error.to_string()]));
    let mut servers = BTreeMap::new();
    for node in running {
        let (account, login) = if node == own_name {
            (&config.admin, connect::local_connection(&config, LOGIN_TIMEOUT))
        } else {
            (
                &config.replication.credentials,
                connect::remote_connection(&config, node, LOGIN_TIMEOUT),
            )
        };
        match login.and_then(|mut server| server.row("SELECT @@server_id AS id")?.number(&["id"])) {
            Ok(id) => {
                if let Some(other) = servers.insert(id, node) {
                    problems.push(format!("{other} and {node} would be the same server (server_id {id})"));
                }
            }
            Err(error) => problems.push(format!("{} cannot log in to {node}: {error}", account.user)),
        }
    }
    if let Some(ip) = config.connectivity_check
        && !ping::answers(ip)?
    {
        problems.push(format!("{ip} does not answer ping"));
    }
    Ok(problems)
}

/// What would make the next start fail, besides the server's options.
fn startup_problems(config: &Config) -> Result<Vec<String>> {
    let (account, deadline) = (daemon::account(config)?, Deadline::after(COMMAND_TIMEOUT));
    daemon::product(&daemon::binary(config)?, deadline)?;
    let mut problems = Vec::new();
    for file in [&config.log, &config.pid, &config.socket] {
        // The agent creates a missing directory, and a missing log.
        let needed = if *file == config.log {
            Some(file.as_path())
        } else {
            file.parent()
        };
        if file.is_dir() || file.is_symlink() {
            problems.push(format!("{} is a directory or a link: name a file", file.display()));
        } else if let Some(path) = needed.filter(|path| path.exists()) {
            let test = Command::new("test").args(["-w", &path.display().to_string()]);
            if !test.under(&account).run(deadline)?.status.success() {
                problems.push(format!("user {} cannot write to {}", config.user, path.display()));
            }
        }
    }
    Ok(problems)
}
