//! The connections of one setup command to its nodes, under the lock that excludes other such commands.

use std::io::IsTerminal;
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::facts::node::{NodeFacts, Query};
use super::facts::ports::{self, PortCheck, PortProbe};
use super::names::{self, Names};
use super::spec::ClusterSpec;
use super::task::{self, COMMAND_LOCK, Task};
use crate::context::ClusterContext;
use crate::error::{Error, Result, SshFailure};
use crate::fence_device;
use crate::health::model::Problem;
use crate::output;
use crate::platform::host_firewall::Opening;
use crate::remote::{self, Node, join};
use crate::sys::clock;
use crate::sys::deadline::Deadline;
use crate::sys::files::Lock;
use crate::sys::parallel::at_once;

/// Listing many tables takes minutes.
const QUERY_TIMEOUT: Duration = Duration::from_secs(600);
/// Long enough for package downloads, and for a server's shutdown.
const CHANGE_TIMEOUT: Duration = Duration::from_hours(1);
/// The nodes do not start probing at the same moment, so a failed short probe is repeated for longer.
const PROBE_DURATIONS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(10)];

pub(crate) struct Session {
    pub(crate) local: String,
    /// Under their names in the cluster, which are their host names when they join.
    pub(crate) nodes: Vec<Node>,
    pub(super) names: Names,
    _lock: Lock,
}

pub(crate) enum Failure {
    /// The node reported that its task failed.
    Reported(String),
    /// The connection was lost, so the task may still be running, or may have succeeded.
    Unknown(String),
}

impl From<Failure> for Error {
    fn from((Failure::Reported(message) | Failure::Unknown(message)): Failure) -> Error {
        Error::State(message)
    }
}

impl Session {
    /// Connects to these nodes, and waits for any task that an interrupted command has left running.
    pub(crate) fn open(typed: &[String], local: &str) -> std::result::Result<Session, Vec<Problem>> {
        let failed = |error: Error| vec![Problem::everywhere(error.to_string(), None)];
        let busy = |node: &str| {
            let problem = "another `baton setup`, `add` or `remove` is running there: let it finish, or stop it";
            vec![Problem::on(
                node,
                problem,
                Some(format!("pgrep -a baton     # on {node}")),
            )]
        };
        let lock = task::try_lock(COMMAND_LOCK)
            .map_err(failed)?
            .ok_or_else(|| busy(local))?;
        let mut session = Session {
            local: local.to_owned(),
            nodes: Vec::new(),
            names: Names::default(),
            _lock: lock,
        };
        for (mut node, typed) in connect(typed, local)?.into_iter().zip(typed) {
            if node.name != local {
                node.name = query(&node, &Task::NodeName).map_err(failed)?;
            }
            session.names.insert(typed, &node.name);
            if session.node(&node.name).is_err() {
                session.nodes.push(node);
            }
        }
        for node in &session.nodes {
            if node.name != local && query(node, &Task::IsCommandRunning).map_err(failed)? {
                return Err(busy(&node.name));
            }
            await_idle(node).map_err(failed)?;
        }
        Ok(session)
    }

    /// Like [`Session::open`], for members of a running cluster. Prints the problems if it fails.
    pub(crate) fn of_cluster(context: &mut ClusterContext, nodes: &[String]) -> Result<Session> {
        let mut session = Session::open(nodes, &context.own_name).map_err(|problems| {
            for problem in &problems {
                problem.print_as_error(&context.recorder);
            }
            Error::State("nothing was changed: fix these errors and rerun the command".to_owned())
        })?;
        // A cluster that was set up by hand may know a node by another name than its host name.
        for (node, name) in session.nodes.iter_mut().zip(nodes) {
            node.name.clone_from(name);
        }
        context.settle()?;
        Ok(session)
    }

    pub(crate) fn node(&self, name: &str) -> Result<&Node> {
        let node = self.nodes.iter().find(|node| node.name == name);
        node.ok_or_else(|| Error::State(format!("{name} is not one of the nodes")))
    }

    pub(crate) fn facts(&self, asked: &Query) -> Result<Vec<NodeFacts>> {
        let gather = |node: &Node| {
            let before = clock::unix_millis();
            let mut facts: NodeFacts = query(node, &Task::Facts(asked.clone()))?;
            // The node read its clock at some point during the call.
            let reading = i128::from(facts.unix_millis);
            let offset = (before - reading).max(reading - clock::unix_millis());
            facts.clock_offset_ms = u64::try_from(offset).unwrap_or(0);
            facts.node.clone_from(&node.name);
            Ok(facts)
        };
        at_once(&asked.nodes, |name| gather(self.node(name)?))
            .into_iter()
            .collect()
    }

    /// Queries each device for the status of each of its nodes, from every other node: any of them may have to fence it. Returns
    /// how long each query took.
    pub(crate) fn ask_fence_devices(&self, spec: &ClusterSpec) -> Vec<std::result::Result<Duration, Problem>> {
        // Skip the cloud's devices: they were checked separately, and their token file does not exist yet.
        let checked = spec.cloud.devices();
        let check = |node: &Node| {
            let mut answers = Vec::new();
            for device in spec
                .devices
                .iter()
                .filter(|device| !device.is_manual() && !checked.contains(device))
            {
                for target in spec
                    .nodes
                    .iter()
                    .filter(|name| **name != node.name && device.fences(name))
                {
                    let answer = query(node, &Task::CheckFence(device.clone(), target.clone()));
                    answers.push(answer.map_err(|error| {
                        let error = fence_device::redact(&error.to_string(), &spec.devices);
                        let error = error.trim_start_matches(&format!("{}: ", node.name));
                        let problem = format!("{} cannot get the power status of {target}: {error}", device.agent);
                        Problem::on(&node.name, problem, None)
                    }));
                }
            }
            answers
        };
        at_once(&self.nodes, check).concat()
    }

    /// `openings`: the rules that a node is yet to get.
    pub(crate) fn blocked_ports(
        &self,
        checks: &[PortCheck],
        openings: impl Fn(&str) -> Vec<Opening>,
    ) -> Result<Vec<Problem>> {
        let mut all = Vec::new();
        for check in checks {
            let mut problems = Vec::new();
            for duration in PROBE_DURATIONS {
                let run = |(node, probe): &(&str, PortProbe)| query(self.node(node)?, &Task::ProbePorts(probe.clone()));
                let reports = at_once(&check.probes(duration), run);
                let reports = reports.into_iter().collect::<Result<Vec<_>>>()?;
                problems = ports::blocked(check.link, &check.members, &reports, &openings);
                if problems.is_empty() {
                    break;
                }
            }
            all.extend(problems);
        }
        Ok(all)
    }
}

/// The name of the node at `typed`; none if it cannot be reached.
pub(super) fn name_of(typed: &str) -> Option<String> {
    let node = Node::connect(typed).and_then(Node::with_own_binary).ok()?;
    query(&node, &Task::NodeName).ok()
}

pub(crate) fn query<T: DeserializeOwned>(node: &Node, task: &Task) -> Result<T> {
    Ok(send(node, task, QUERY_TIMEOUT)?)
}

pub(crate) fn change<T: DeserializeOwned>(node: &Node, task: &Task) -> std::result::Result<T, Failure> {
    send(node, task, CHANGE_TIMEOUT)
}

fn send<T: DeserializeOwned>(node: &Node, task: &Task, limit: Duration) -> std::result::Result<T, Failure> {
    let answer = output::to_json(task).and_then(|json| node.query(&[task::COMMAND], json, limit));
    let answer: std::result::Result<T, String> =
        answer.map_err(|error| Failure::Unknown(format!("{}: {error}", node.name)))?;
    answer.map_err(|message| Failure::Reported(format!("{}: {message}", node.name)))
}

fn await_idle(node: &Node) -> Result<()> {
    let is_idle = || query(node, &Task::IsTaskRunning).map(|is_running: bool| (!is_running).then_some(()));
    if is_idle()?.is_none() {
        let waiting_for = format!("a step of an interrupted command to finish on {}", node.name);
        output::say(&format!("Waiting for {waiting_for}."));
        output::say(&format!(
            "If baton status shows a rebuild there, this stops it: baton rebuild {} --cancel",
            node.name
        ));
        Deadline::after(CHANGE_TIMEOUT).poll(&waiting_for, Duration::from_secs(1), is_idle)?;
    }
    Ok(())
}

/// Offers `baton join` for the nodes that SSH cannot reach.
fn connect(names: &[String], local: &str) -> std::result::Result<Vec<Node>, Vec<Problem>> {
    loop {
        let mut nodes = Vec::new();
        let mut unreachable = Vec::new();
        let mut problems = Vec::new();
        let attempts = at_once(names, |name| {
            if names::is_this_host(name, local) {
                Ok(Node::local(local))
            } else {
                Node::connect(name)?.with_own_binary()
            }
        });
        for (name, attempt) in names.iter().zip(attempts) {
            match attempt {
                Ok(node) => nodes.push(node),
                Err(error) => {
                    problems.push(connection_problem(name, &error));
                    unreachable.push(name.clone());
                }
            }
        }
        if problems.is_empty() {
            return Ok(nodes);
        }
        // A mistyped node would never join, and a script would wait in vain, with tokens in its log.
        let exists = |name: &String| !names::lookup(name).is_empty();
        if !std::io::stdout().is_terminal() || !unreachable.iter().all(exists) {
            return Err(problems);
        }
        problems.iter().for_each(Problem::print);
        join::invite(&unreachable).map_err(|error| vec![Problem::everywhere(error.to_string(), None)])?;
    }
}

fn connection_problem(name: &str, error: &Error) -> Problem {
    let failure = match error {
        Error::Ssh { failure, .. } => *failure,
        _ => SshFailure::Other,
    };
    let problem = if failure == SshFailure::UnresolvedName {
        "this name does not resolve. Check its spelling, use the node's IP address instead, or add it:".to_owned()
    } else {
        format!("{error}. Add --join {name} to work without SSH, or fix it:")
    };
    Problem::on(name, problem, Some(remote::hint(name, failure)))
}
