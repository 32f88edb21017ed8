//! The nodes, each asked by its own `baton`: this one, and over ssh the others, which get this same program first.
//! Without ssh they come by themselves (`join.rs`).
//!
//! A task is read from stdin, with its secrets, and answered on stdout. It runs in a process of its own, also here: neither Ctrl-C nor a
//! lost connection ends it half-way.

use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use super::change::Change;
use super::join::{Joined, Order};
use super::task::Task;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::operations::rebuild;
use crate::output;
use crate::output::shown;
use crate::remote;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

pub(super) const INSTALLED: &str = "/usr/sbin/baton";
const BROUGHT: &str = "/var/lib/baton/setup/baton";
/// In a directory of root's. The account of the database runs it as well, for what it does with its own files.
const BRING: &str = "umask 077 && mkdir -p /var/lib/baton/setup && cat >/var/lib/baton/setup/new && \
                     chmod 755 /var/lib/baton/setup/new && mv /var/lib/baton/setup/new /var/lib/baton/setup/baton";
const OURSELVES: &str = "/proc/self/exe";
/// The hidden command that carries out a task.
pub(super) const COMMAND: &str = "carry-out";
const QUICK: Duration = Duration::from_secs(20);
const SLOW: Duration = Duration::from_secs(300);

pub(super) struct Node {
    pub(super) name: String,
    way: Way,
}

enum Way {
    Here,
    /// To this program there.
    Ssh(&'static str),
    Joined(Box<Mutex<Joined>>),
}

impl Node {
    pub(super) fn here(name: &str) -> Node {
        Node {
            name: name.to_owned(),
            way: Way::Here,
        }
    }

    pub(super) fn joined(name: &str, joined: Joined) -> Node {
        Node {
            name: name.to_owned(),
            way: Way::Joined(Box::new(Mutex::new(joined))),
        }
    }

    /// Brings this program to another node, unless it is there.
    ///
    /// # Errors
    /// When root may not log in there.
    pub(super) fn reach(name: &str) -> Result<Node> {
        let own = own_digest()?;
        let sums = remote::ssh(name, &format!("sha256sum {INSTALLED} {BROUGHT} 2>/dev/null; true"), &[]);
        let sums = sums.run(Deadline::after(QUICK))?;
        if !sums.status.success() {
            return Err(Error::State(sums.stderr.trim().to_owned()));
        }
        let has = |place: &&str| {
            sums.stdout
                .lines()
                .any(|line| line.starts_with(&own) && line.ends_with(place))
        };
        let program = [INSTALLED, BROUGHT].into_iter().find(has);
        if program.is_none() {
            let mut file = open(Path::new(OURSELVES))?;
            remote::ssh(name, BRING, &[]).feed(&mut file, Deadline::after(SLOW))?;
        }
        Ok(Node {
            name: name.to_owned(),
            way: Way::Ssh(program.unwrap_or(BROUGHT)),
        })
    }

    /// Has a task carried out there.
    ///
    /// # Errors
    /// When the node is not reached, or says why it could not do it.
    pub(super) fn ask<T: DeserializeOwned>(&self, task: &Task, limit: Duration) -> Result<T> {
        self.read(self.carry_out(shown(task)?, limit)?)
    }

    /// The same, with both the task and the answer as JSON.
    pub(super) fn carry_out(&self, task: String, limit: Duration) -> Result<String> {
        let command = match &self.way {
            Way::Here => Command::new(OURSELVES).args([COMMAND]),
            Way::Ssh(program) => remote::ssh(&self.name, &format!("{program} {COMMAND}"), &[]),
            Way::Joined(joined) => return self.order(joined, &Order::Task(task, limit)),
        };
        let output = command.run_with(task.as_bytes(), Deadline::after(limit))?;
        match (output.status.success(), output.stderr.trim()) {
            (true, _) => Ok(output.stdout),
            (false, "") => Err(Error::State(format!(
                "{}: its part was interrupted ({})",
                self.name, output.status
            ))),
            (false, reason) => Err(Error::State(format!("{}: {reason}", self.name))),
        }
    }

    pub(super) fn change(&self, changes: Vec<Change>) -> Result<()> {
        match changes.is_empty() {
            true => Ok(()),
            false => self.ask(&Task::Change(changes), super::CHANGE),
        }
    }

    /// `baton rebuild` of that node. Unlike a task it shows how far it is, and may be interrupted.
    pub(super) fn rebuild(&self, options: rebuild::Options) -> Result<Health> {
        let Way::Joined(joined) = &self.way else {
            return rebuild::run(&mut ClusterContext::find(None, QUICK)?, &options);
        };
        output::say(&format!(
            "{} gets its copy: `baton join` there shows how far it is.",
            self.name
        ));
        self.read(self.order(joined, &Order::Rebuild(options))?)
    }

    fn order(&self, joined: &Mutex<Joined>, order: &Order) -> Result<String> {
        let mut joined = joined.lock().unwrap_or_else(PoisonError::into_inner);
        joined.order(&self.name, order)
    }

    fn read<T: DeserializeOwned>(&self, answer: String) -> Result<T> {
        serde_json::from_str(&answer).map_err(|error| Error::Unexpected {
            from: format!("baton on {}: {error}", self.name),
            got: answer,
        })
    }
}

/// The checksum of this program.
pub(super) fn own_digest() -> Result<String> {
    digest(Path::new(OURSELVES))
}

/// Whether this very program is the installed one.
pub(super) fn is_installed() -> Result<bool> {
    let installed = Path::new(INSTALLED);
    Ok(installed.exists() && digest(installed)? == own_digest()?)
}

fn open(path: &Path) -> Result<std::fs::File> {
    std::fs::File::open(path).map_err(|error| Error::file("cannot read", path, error))
}

fn digest(path: &Path) -> Result<String> {
    let mut hash = Sha256::new();
    std::io::copy(&mut open(path)?, &mut hash).map_err(|error| Error::file("cannot read", path, error))?;
    Ok(hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
}
