//! Runs `baton` on any node, for what only that node can see or change. Everything else goes through the cluster.
//!
//! Every command uses the same [`Request`], whether the node is reached by SSH as root, by SSH with sudo, or through `baton join`.

pub(crate) mod join;
pub(crate) mod reason;
mod request;
mod ssh;

use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::output;
use crate::recorder::Recorder;
use crate::sys::parallel::at_once;
use crate::sys::random;
pub(crate) use join::is_same_host;
pub(crate) use request::exit_code;
use request::{Reply, Request, Streams};
pub(crate) use ssh::hint;

pub(crate) struct Node {
    pub(crate) name: String,
    transport: Transport,
}

enum Transport {
    Local,
    Ssh(ssh::Login),
    Joined(join::Connection),
}

impl Node {
    pub(crate) fn local(name: &str) -> Node {
        Node {
            name: name.to_owned(),
            transport: Transport::Local,
        }
    }

    /// # Errors
    /// When the node has not joined, and no SSH login works.
    pub(crate) fn connect(name: &str) -> Result<Node> {
        let transport = match join::connection(name) {
            Some(connection) => Transport::Joined(connection),
            None => Transport::Ssh(ssh::Login::find(name)?),
        };
        Ok(Node {
            name: name.to_owned(),
            transport,
        })
    }

    /// Makes later requests run this very binary, copying it to the node if necessary. A node that has joined runs it already.
    pub(crate) fn with_own_binary(mut self) -> Result<Node> {
        if let Transport::Ssh(login) = &mut self.transport {
            login.use_own_binary()?;
        }
        Ok(self)
    }

    /// Runs `baton` there and parses its output as JSON, whatever its exit code. Secrets belong in `input`.
    pub(crate) fn query<T: DeserializeOwned>(&self, arguments: &[&str], input: String, limit: Duration) -> Result<T> {
        self.parse(&self.send(&Request::new(arguments, Streams::Captured { input, limit }))?)
    }

    fn parse<T: DeserializeOwned>(&self, reply: &Reply) -> Result<T> {
        serde_json::from_str(&reply.stdout).map_err(|error| Error::Unexpected {
            from: format!("baton on {}: {error}", self.name),
            got: format!("{}{}", reply.stdout, reply.stderr.trim()),
        })
    }

    /// Runs `baton` there on a terminal, where it can ask for confirmation, show progress and be interrupted.
    pub(crate) fn run(&self, recorder: &Recorder, arguments: &[&str]) -> Result<Health> {
        let token = random::hex::<8>()?;
        let streams = Streams::Terminal { token: token.clone() };
        let code = self.send(&Request::new(arguments, streams))?.code;
        let (health, has_changed) = request::parse_exit_code(code);
        if has_changed {
            recorder.note_change();
        }
        if health != Health::Fine {
            // Releases up to 1.1 do not save the reason.
            let reason = self.query(&[reason::COMMAND, &token], String::new(), COMMAND_TIMEOUT);
            recorder.note_error(&reason.unwrap_or_else(|_| format!("The command did not succeed on {}.", self.name)));
        }
        Ok(health)
    }

    /// Runs `baton` there with `--json`, and prints its human-readable output once it has exited.
    pub(crate) fn relay<T: DeserializeOwned>(&self, arguments: &[&str], limit: Duration) -> Result<T> {
        let arguments = [arguments, &["--json"]].concat();
        let input = String::new();
        let reply = self.send(&Request::new(&arguments, Streams::Captured { input, limit }))?;
        let result = self.parse(&reply)?;
        reply
            .stderr
            .lines()
            .for_each(|line| output::say(&output::printable(line)));
        Ok(result)
    }

    fn send(&self, request: &Request) -> Result<Reply> {
        match &self.transport {
            Transport::Local => request.run_locally(),
            Transport::Ssh(login) => login.send(request),
            Transport::Joined(connection) => connection.send(request),
        }
    }
}

fn connect_for(node: &str, arguments: &[&str]) -> Result<Node> {
    Node::connect(node).map_err(|error| {
        let command = shlex::try_join(arguments.iter().copied()).unwrap_or_default();
        Error::State(format!("{error}. Add --join {node}, or run on {node}: baton {command}"))
    })
}

/// Runs `baton` on another node and returns its output, whatever its exit code.
pub(crate) fn baton(node: &str, arguments: &[&str], limit: Duration) -> Result<String> {
    let input = String::new();
    let request = Request::new(arguments, Streams::Captured { input, limit });
    Ok(connect_for(node, arguments)?.send(&request)?.stdout)
}

/// [`Node::run`] on another node.
pub(crate) fn interactive(recorder: &Recorder, node: &str, arguments: &[&str]) -> Result<Health> {
    connect_for(node, arguments)?.run(recorder, arguments)
}

/// [`Node::query`] on all of these nodes except this one, concurrently.
pub(crate) fn ask_others<T: DeserializeOwned + Send>(
    context: &ClusterContext,
    mut nodes: Vec<String>,
    arguments: &[&str],
    limit: Duration,
) -> Vec<(String, Result<T>)> {
    nodes.retain(|node| *node != context.own_name);
    let arguments = [arguments, &["--resource", &context.resource.id]].concat();
    at_once(&nodes, |name| {
        let answer = Node::connect(name).and_then(|node| node.query(&arguments, String::new(), limit));
        (name.clone(), answer)
    })
}
