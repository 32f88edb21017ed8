//! All nodes are looked at at once.

use std::io::IsTerminal;
use std::time::Duration;

use super::files::Device;
use super::look::{Question, Seen};
use super::node::Node;
use super::plan::{self, Plan, Visit, Wanted};
use super::task::Task;
use super::{firewall, join, questions, source};
use crate::error::Error;
use crate::health::problems::Problem;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::at_once;
use crate::sys::{clock, resolve};

const LIMIT: Duration = Duration::from_secs(30);

pub(super) struct Survey<'a> {
    pub(super) nodes: &'a [Node],
    /// The primary, where an earlier run came that far.
    pub(super) serving: Option<&'a str>,
    /// Somebody answers at the floating address.
    pub(super) taken: bool,
    /// Somebody answers questions.
    pub(super) asks: bool,
}

impl Survey<'_> {
    /// What will be done, or all that is in the way.
    pub(super) fn plan(&self, wanted: &mut Wanted, devices: &[Device]) -> Result<Plan, Vec<Problem>> {
        let failed = |error: Error| vec![Problem::everywhere(error.to_string(), None)];
        let question = Question {
            nodes: wanted.nodes.clone(),
            address: wanted.address,
            agents: devices.iter().map(|device| device.agent.clone()).collect(),
        };
        let (visits, troubles) = apart(at_once(self.nodes, |node| visit(node, &question)));
        if !troubles.is_empty() {
            return Err(troubles);
        }
        if let Some(rivalry) = source::rivalry(wanted, &visits, self.serving).filter(|_| self.asks) {
            wanted.data_from = questions::whose_data(&rivalry, wanted).map_err(failed)?;
        }
        let plan = plan::plan(wanted, &visits, self.serving, self.taken)?;
        if visits.iter().all(|visit| visit.seen.in_cluster) {
            return Ok(plan);
        }
        let closed = firewall::closed(wanted, self.nodes, &plan.members).map_err(failed)?;
        if closed.is_empty() { Ok(plan) } else { Err(closed) }
    }
}

/// The nodes in this order, by ssh, or else by `baton join`.
pub(super) fn reach(names: &[String], own_name: &str) -> Result<Vec<Node>, Vec<Problem>> {
    let (mut nodes, troubles) = apart(at_once(names, |name| match name == own_name {
        true => Ok(Node::here(name)),
        false => Node::reach(name).map_err(|error| no_way_in(name, &error.to_string())),
    }));
    let closed: Vec<String> = troubles.iter().filter_map(|trouble| trouble.node.clone()).collect();
    // A mistyped name would never come, and a script would wait in vain, with tokens in its log.
    let is_unknown = |name: &String| resolve::addresses(name, 0, Deadline::after(LIMIT)).is_err();
    if closed
        .iter()
        .any(|name| !std::io::stdout().is_terminal() || is_unknown(name))
    {
        return Err(troubles);
    }
    if !closed.is_empty() {
        troubles.iter().for_each(Problem::print);
        let joined = join::invite(&closed, own_name);
        nodes.extend(joined.map_err(|error| vec![Problem::everywhere(error.to_string(), None)])?);
        nodes.sort_by_key(|node| names.iter().position(|name| *name == node.name));
    }
    Ok(nodes)
}

fn apart<T>(found: Vec<Result<T, Problem>>) -> (Vec<T>, Vec<Problem>) {
    let (answers, troubles): (Vec<_>, Vec<_>) = found.into_iter().partition(Result::is_ok);
    let troubles = troubles.into_iter().filter_map(Result::err);
    (answers.into_iter().flatten().collect(), troubles.collect())
}

fn visit(node: &Node, question: &Question) -> Result<Visit, Problem> {
    let name = &node.name;
    let before = clock::unix_millis();
    let seen: Seen = node
        .ask(&Task::Look(question.clone()), LIMIT)
        .map_err(|error| Problem::on(name, error.to_string(), None))?;
    // It looked at its clock somewhere between.
    let [before, after] = [before, clock::unix_millis()].map(|own| i128::from(seen.unix_millis) - own);
    let ahead = if after > 0 { after } else { before.min(0) };
    Ok(Visit {
        node: name.to_owned(),
        seen,
        ahead_ms: i64::try_from(ahead).unwrap_or(i64::MAX),
    })
}

/// Why root cannot log in there by ssh without a question, and what helps.
fn no_way_in(name: &str, error: &str) -> Problem {
    let cures = [
        (
            "Could not resolve hostname",
            format!("echo 'ADDRESS {name}' >>/etc/hosts     # its address"),
        ),
        (
            "timed out",
            format!("ping {name}     # it is off, or a firewall is between"),
        ),
        (
            "No route to host",
            format!("ping {name}     # it is off, or has another address"),
        ),
        (
            "Host key verification failed",
            format!("ssh {name} true     # as root: it asks whether you know this machine"),
        ),
        (
            "Connection refused",
            format!("apt-get install openssh-server     # on {name}"),
        ),
    ];
    let cure = cures.into_iter().find(|(words, _)| error.contains(words));
    let text = format!("root cannot log in there by ssh without a question: {error}");
    Problem::on(name, text, Some(cure.map_or_else(|| key(name), |(_, cure)| cure)))
}

/// What lets root log in with a key. It works where Debian's ssh refuses passwords of root, too, as it does by default.
fn key(name: &str) -> String {
    let keys = ["ed25519", "ecdsa", "rsa"].map(|kind| format!("/root/.ssh/id_{kind}.pub"));
    match keys.iter().find_map(|file| std::fs::read_to_string(file).ok()) {
        Some(key) => format!(
            "mkdir -p /root/.ssh && echo '{}' >>/root/.ssh/authorized_keys     # on {name}, as root",
            key.trim()
        ),
        None => "ssh-keygen -t ed25519 -N '' -f /root/.ssh/id_ed25519     # then this command again".to_owned(),
    }
}
