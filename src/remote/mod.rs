//! Other nodes, by ssh: for what only a node itself can see or change. Everything else goes through the cluster.

use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::ocf::env::Env;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::at_once;

/// Nobody is asked for a password or whether a host is known: then the administrator gets the command to type there. A machine that is
/// gone is given up after half a minute.
const OPTIONS: [&str; 8] = [
    "-o",
    "BatchMode=yes",
    "-o",
    "ConnectTimeout=5",
    "-o",
    "ServerAliveInterval=5",
    "-o",
    "ServerAliveCountMax=6",
];

/// Variables that ssh needs here: an agent may have the key, and the other side has to know the terminal.
const VARIABLES: [&str; 2] = ["SSH_AUTH_SOCK", "TERM"];
/// The exit status of ssh for its own errors.
const NO_CONNECTION: i32 = 255;

/// `baton` on another node, and as somebody would type it there.
fn there(node: &str, arguments: &[&str], options: &[&str]) -> Result<(Command, String)> {
    let quoted = shlex::try_join(arguments.iter().copied());
    let quoted = quoted.map_err(|error| Error::State(format!("cannot pass the arguments to {node}: {error}")))?;
    let typed = format!("baton {quoted}");
    Ok((ssh(node, &typed, options), typed))
}

/// Runs a command line in the shell of another node. The caller must quote every word that is not a constant.
pub(crate) fn ssh(node: &str, typed: &str, options: &[&str]) -> Command {
    let env = Env::from_process();
    let ssh = Command::new("ssh")
        .args(OPTIONS)
        .args(options.iter().copied())
        .args(["--", node, typed]);
    let given = VARIABLES.into_iter().filter_map(|name| Some((name, env.get(name)?)));
    given.fold(ssh, |ssh, (name, value)| ssh.variable(name, value))
}

fn failed(node: &str, why: &str, typed: &str) -> Error {
    Error::State(format!("no ssh to {node} ({why}); type there: {typed}"))
}

/// Runs `baton` on another node and returns what it printed, whatever its exit status.
///
/// # Errors
/// When this node may not log in there; the message has the command to type on that node.
pub(crate) fn baton(node: &str, arguments: &[&str], limit: Duration) -> Result<String> {
    let (ssh, typed) = there(node, arguments, &[])?;
    let output = ssh
        .run(Deadline::after(limit))
        .map_err(|error| failed(node, &error.to_string(), &typed))?;
    match output.status.code() {
        Some(NO_CONNECTION) | None => Err(failed(node, output.stderr.trim(), &typed)),
        Some(_) => Ok(output.stdout),
    }
}

/// Asks `baton` on all nodes but this one, at once, for what it prints as JSON.
pub(crate) fn ask_others<T: DeserializeOwned + Send>(
    context: &ClusterContext,
    mut nodes: Vec<String>,
    arguments: &[&str],
    limit: Duration,
) -> Vec<(String, Result<T>)> {
    nodes.retain(|node| *node != context.own_name);
    let arguments = [arguments, &["--resource", &context.resource.id]].concat();
    at_once(&nodes, |node| {
        let answer = baton(node, &arguments, limit).and_then(|text| {
            serde_json::from_str(&text).map_err(|error| Error::Unexpected {
                from: format!("baton on {node}: {error}"),
                got: text,
            })
        });
        (node.clone(), answer)
    })
}

/// Runs `baton` on another node as if it were typed there: on this terminal, where it may ask.
///
/// # Errors
/// Like [`baton`].
pub(crate) fn interactive(node: &str, arguments: &[&str]) -> Result<Health> {
    let (ssh, typed) = there(node, arguments, &["-t"])?;
    let status = ssh
        .run_here()
        .map_err(|error| failed(node, &error.to_string(), &typed))?;
    match status.code() {
        Some(0) => Ok(Health::Fine),
        Some(1) => Ok(Health::Degraded),
        Some(2) => Ok(Health::Critical),
        Some(NO_CONNECTION) | None => Err(failed(node, "it was refused, or broke off", &typed)),
        Some(_) => Ok(Health::Unknown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_passes_every_argument_on_unchanged() {
        let arguments = ["--from", "n1; echo more", "$(echo a) `echo b`", "it's", "*", "", "a\nb"];
        let (_, typed) = there("n2", &arguments, &[]).unwrap();
        let shell = Command::new("sh").args(["-c", &format!("baton() {{ printf '%s|' \"$@\"; }}; {typed}")]);
        let received = shell.output(Deadline::after(Duration::from_secs(60))).unwrap();
        assert_eq!(received, arguments.join("|") + "|");
    }
}
