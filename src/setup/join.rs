//! `baton join NODE`: a machine to which root may not log in by ssh connects to `baton setup` itself, and carries out its orders.
//!
//! A token is the fingerprint of the certificate with which `baton setup` listens, and a secret that lets one machine in, once. It is
//! read from stdin: everybody on a machine can see arguments. Each message is a line of JSON.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::node::{self, Node};
use super::prepare;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::operations::rebuild;
use crate::output;
use crate::output::shown;
use crate::sys::clock;
use crate::sys::deadline::Deadline;
use crate::sys::meeting::{self, Accepted, Listener};
use crate::sys::tls::Fingerprint;

/// How long somebody may take to type the command on all machines.
const TYPING: Duration = Duration::from_secs(1800);
/// A copy may take days. That a machine is gone, the connection finds out by itself.
const SILENCE: Duration = Duration::from_secs(7 * 24 * 3600);
/// Of somebody who is not known yet.
const LONGEST_GREETING: u64 = 512;

#[derive(Serialize, Deserialize)]
struct Greeting {
    name: String,
    secret: String,
    /// The checksum of its program.
    program: String,
}

/// Not `Debug`: tasks have secrets.
#[derive(Serialize, Deserialize)]
pub(super) enum Order {
    /// As [`Node::ask`] writes it, with its limit.
    Task(String, Duration),
    Rebuild(rebuild::Options),
    /// Why this machine is not let in.
    Refusal(String),
    End,
}

/// The connection of a machine that has joined.
pub(super) struct Joined(Accepted);

impl Joined {
    /// What the machine answers, as JSON.
    pub(super) fn order(&mut self, name: &str, order: &Order) -> Result<String> {
        let answer = send(self.0.get_mut(), order).and_then(|()| receive(&mut self.0));
        let answer: std::result::Result<String, String> =
            answer.map_err(|error| Error::State(format!("{name}: `baton join` has ended there ({})", error.kind())))?;
        answer.map_err(Error::State)
    }
}

impl Drop for Joined {
    fn drop(&mut self) {
        let _ = send(self.0.get_mut(), &Order::End);
    }
}

/// Prints a command for each of these machines, and waits until all have joined.
pub(super) fn invite(names: &[String], own_name: &str) -> Result<Vec<Node>> {
    let (mut listener, program) = (Listener::open()?, node::own_digest()?);
    let fingerprint = listener.fingerprint.to_string().replace(':', "");
    let mut awaited = Vec::new();
    for name in names {
        let secret = prepare::new_secret::<16>()?;
        output::say(&format!(
            "Or without ssh: install this baton on {name}, and type there as root"
        ));
        output::say(&format!("    echo {fingerprint}-{secret} | baton join {own_name}"));
        awaited.push((name, Sha256::digest(secret)));
    }
    output::say("This command waits for that. Ctrl-C ends it: nothing is changed yet.");
    let (deadline, mut nodes) = (Deadline::after(TYPING), Vec::new());
    while let Some((missing, _)) = awaited.first() {
        let came = listener.accept(deadline, SILENCE, |stream| {
            receive::<Greeting>(&mut stream.take(LONGEST_GREETING)).ok()
        });
        let (mut stream, greeting) = came.ok_or_else(|| Error::State(format!("{missing} has not joined")))?;
        let given = Sha256::digest(&greeting.secret);
        let refusal = match awaited.iter().find(|(_, secret)| *secret == given) {
            None => "this token is mistyped, or was used already".to_owned(),
            Some((name, _)) if **name != greeting.name => {
                format!("this token is for {name}, and this machine is {}", greeting.name)
            }
            Some(_) if greeting.program != program => {
                format!("{own_name} has another version of baton: install the same one")
            }
            Some((name, _)) => {
                output::say(&format!("{name} has joined."));
                nodes.push(Node::joined(name, Joined(stream)));
                awaited.retain(|(_, secret)| *secret != given);
                continue;
            }
        };
        let _ = send(stream.get_mut(), &Order::Refusal(refusal));
    }
    Ok(nodes)
}

/// `host`: where `baton setup` waits.
pub(crate) fn join(host: &str) -> Result<Health> {
    let (fingerprint, secret) = token()?;
    let here = Node::here(&clock::host_name());
    let greeting = Greeting {
        name: here.name.clone(),
        secret,
        program: node::own_digest()?,
    };
    let mut stream = match meeting::connect(host, fingerprint, SILENCE) {
        Err(Error::Os { source, .. }) if source.kind() == ErrorKind::InvalidData => {
            return Err(Error::State(format!(
                "the `baton setup` that waits on {host} has not printed this token"
            )));
        }
        connected => BufReader::new(connected?),
    };
    let lost = |_| Error::State(format!("`baton setup` on {host} was interrupted: repeat it there"));
    send(stream.get_mut(), &greeting).map_err(lost)?;
    output::say(&format!("Connected to {host}. Go on there, and leave this running."));
    loop {
        let answer = match receive(&mut stream).map_err(lost)? {
            Order::Task(task, limit) => here.carry_out(task, limit),
            Order::Rebuild(options) => here.rebuild(options).and_then(|health| shown(&health)),
            Order::Refusal(reason) => return Err(Error::State(reason)),
            Order::End => break,
        };
        send(stream.get_mut(), &answer.map_err(|error| error.to_string())).map_err(lost)?;
    }
    output::say(&format!("Nothing more to do here: {host} says how it went."));
    Ok(Health::Fine)
}

fn token() -> Result<(Fingerprint, String)> {
    let mut line = String::new();
    if std::io::IsTerminal::is_terminal(&std::io::stdin()) {
        output::say("The token that `baton setup` has printed:");
    }
    let read = std::io::stdin().read_line(&mut line);
    read.map_err(|error| Error::os("reading the token", error))?;
    let parts = line.trim().split_once('-');
    let token =
        parts.and_then(|(fingerprint, secret)| Some((Fingerprint::parse("", fingerprint).ok()?, secret.to_owned())));
    token.ok_or_else(|| Error::State("this is no token: copy the whole line that `baton setup` has printed".to_owned()))
}

fn send(to: &mut impl Write, message: &impl Serialize) -> std::io::Result<()> {
    to.write_all((serde_json::to_string(message)? + "\n").as_bytes())?;
    to.flush()
}

fn receive<T: DeserializeOwned>(from: &mut impl BufRead) -> std::io::Result<T> {
    let mut line = String::new();
    from.read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}
