//! Whether a server would accept its options at the next start. Only its own node can tell, so other nodes ask its agent.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::agent::host::fact;
use crate::mysql::config::{self, Config};
use crate::mysql::dialect::{self, Family};
use crate::mysql::server::{connect, daemon};
use crate::ocf::env::Context;
use crate::sys::clock;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const REQUEST: &str = "check-options";
const REPLY: &str = "checked-options";
/// For the server binary, which usually needs 0.1 s.
const CHECK: Duration = Duration::from_secs(5);
/// For the agent. That of an older release never replies.
const REPLY_WITHIN: Duration = Duration::from_secs(15);
const STEP: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
struct Reply {
    request: String,
    rejection: Option<String>,
}

/// The errors with which this node's server would refuse to start; none if it accepts its options.
///
/// # Errors
/// When the server binary cannot be run.
pub(super) fn rejection(config: &Config) -> Result<Option<String>> {
    let (binary, deadline) = (daemon::binary(config)?, Deadline::after(CHECK));
    let mode: &[&str] = match daemon::product(&binary, deadline)?.family {
        Family::MariaDb => &["--help", "--verbose"],
        Family::MySql => &["--validate-config"],
    };
    // A second process in the real data directory would be mistaken for the server.
    let last = ["--datadir=/", "--skip-log-error"].iter().chain(mode);
    let arguments = daemon::arguments(config, last.map(|option| (*option).to_owned()).collect());
    let command = Command::new(binary.display().to_string()).args(arguments);
    let output = command.under(&daemon::account(config)?).run(deadline)?;
    // Without its data directory the binary does not know the installed plugins, but the running server does.
    let is_known = |name: &str| {
        let connection = connect::local_connection(config, CHECK);
        connection.is_ok_and(|mut connection| dialect::has_option(&mut connection, name).unwrap_or(false))
    };
    let errors = errors(&output.stderr, is_known);
    // MariaDB exits with 0 after an invalid value for a storage engine.
    let has_failed = !output.status.success() || errors.iter().any(|error| error.contains("Error while setting value"));
    Ok((has_failed && !errors.is_empty()).then(|| errors.join("; ")))
}

fn errors(printed: &str, is_known: impl Fn(&str) -> bool) -> Vec<&str> {
    let mut errors = Vec::new();
    for line in printed.lines() {
        let Some((_, error)) = line.split_once("[ERROR] ") else {
            continue;
        };
        let unknown = error
            .split_once("unknown variable '")
            .or(error.split_once("unknown option '--"));
        let name = unknown.and_then(|(_, option)| option.split(['=', '\'']).next());
        if !error.ends_with("Aborting") && !name.is_some_and(&is_known) {
            errors.push(error);
        }
    }
    errors
}

/// Asks the agent of `node` for its [`rejection`]. `probe` makes Pacemaker run that agent.
///
/// # Errors
/// When the agent does not reply.
pub(crate) fn ask(
    resource: &Resource,
    own_name: &str,
    node: &str,
    probe: impl Fn() -> Result<()>,
) -> Result<Option<String>> {
    let (context, _) = config::of(resource, own_name, 4 * REPLY_WITHIN)?;
    let cluster = Cluster::open(&context)?;
    let request = format!("{node} {}", clock::unix_millis());
    cluster.set_private(&fact(&resource.id, REQUEST), &request)?;
    let find_reply = || {
        let replies = cluster.private_of_all(&fact(&resource.id, REPLY))?;
        let mut replies = replies.iter().filter_map(|(_, json)| serde_json::from_str(json).ok());
        Ok(replies.find(|reply: &Reply| reply.request == request))
    };
    let reply = probe().and_then(|()| Deadline::after(REPLY_WITHIN).poll("its agent's reply", STEP, find_reply));
    cluster.delete_private(&fact(&resource.id, REQUEST))?;
    Ok(reply?.rejection)
}

/// Called by a probe: replies if a node has asked this one.
pub(in crate::mysql) fn answer(context: &Context, config: &Config) -> Result<()> {
    let cluster = Cluster::open(context)?;
    for (_, request) in cluster.private_of_all(&fact(&context.instance, REQUEST))? {
        if request.split(' ').next() == Some(&cluster.node) {
            let rejection = rejection(config)?;
            let json = serde_json::to_string(&Reply { request, rejection });
            let json = json.map_err(|error| Error::State(format!("cannot write JSON: {error}")))?;
            cluster.set_private(&fact(&context.instance, REPLY), &json)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_an_installed_plugin_are_not_errors() {
        let printed = "2026-12-26 10:09:35 0 [Warning] failed to retrieve the MAC address
2026-12-26 10:09:35 0 [ERROR] /usr/sbin/mariadbd: unknown variable 'max_conections=5'
2026-12-26 10:09:35 0 [ERROR] /usr/sbin/mariadbd: unknown option '--server-audit-logging'
2026-12-26T10:09:37.122635Z 0 [ERROR] [MY-000067] [Server] unknown variable 'server_audit_events=QUERY'.
2026-12-26T10:09:37.122667Z 0 [ERROR] [MY-010119] [Server] Aborting";
        assert_eq!(
            errors(printed, |name| name.starts_with("server")),
            ["/usr/sbin/mariadbd: unknown variable 'max_conections=5'"]
        );
    }
}
