//! `baton join NODE`: a node that SSH cannot reach connects to the waiting command, and runs its requests.
//!
//! A token is the fingerprint of the listener's certificate and a single-use secret. It is read from stdin, because every user
//! can see arguments. Each message is one line of JSON.

use std::io::{BufRead, BufReader, ErrorKind, IsTerminal, Read, Write};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::request::{Reply, Request, Streams};
use crate::error::{Error, Result};
use crate::output;
use crate::platform::install;
use crate::sys::deadline::Deadline;
use crate::sys::peer_tls::{self, Accepted, Listener};
use crate::sys::tls::Fingerprint;
use crate::sys::{clock, random};

/// The time to run `baton join` on all nodes.
const JOIN_TIMEOUT: Duration = Duration::from_secs(1800);
/// A rebuild may take days. TCP keepalive detects a dead peer.
const IDLE_TIMEOUT: Duration = Duration::from_hours(7 * 24);
/// The most that is read from an unauthenticated peer.
const MAX_GREETING_BYTES: u64 = 512;

/// The nodes that have joined this process.
static JOINED: Mutex<Vec<Connection>> = Mutex::new(Vec::new());

#[derive(Serialize, Deserialize)]
struct Greeting {
    name: String,
    secret: String,
    /// The checksum of its binary.
    program: String,
}

#[derive(Serialize, Deserialize)]
enum Message<R> {
    Run(R),
    Refusal(String),
    End,
}

#[derive(Clone)]
pub(super) struct Connection {
    node: String,
    stream: Arc<Mutex<Accepted>>,
}

impl Connection {
    pub(super) fn send(&self, request: &Request) -> Result<Reply> {
        let node = &self.node;
        if let Streams::Terminal { .. } = request.streams {
            output::say(&format!("The output continues in `baton join` on {node}."));
        }
        let mut stream = lock(&self.stream);
        let answer = send(stream.get_mut(), &Message::Run(request)).and_then(|()| receive(&mut *stream));
        let answer: std::result::Result<Reply, String> =
            answer.map_err(|error| Error::State(format!("`baton join` on {node} disconnected ({})", error.kind())))?;
        answer.map_err(Error::State)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether two names are equal, or one is the other's short form, in any letter case.
pub(crate) fn is_same_host(one: &str, other: &str) -> bool {
    let is_short_for = |short: &str, long: &str| {
        let label = long.split('.').next().unwrap_or_default();
        long.parse::<IpAddr>().is_err() && short.eq_ignore_ascii_case(label)
    };
    one.eq_ignore_ascii_case(other) || is_short_for(one, other) || is_short_for(other, one)
}

pub(super) fn connection(node: &str) -> Option<Connection> {
    lock(&JOINED).iter().find(|joined| joined.node == node).cloned()
}

/// Lets every `baton join` exit.
pub(crate) fn dismiss_all() {
    for joined in lock(&JOINED).drain(..) {
        let _ = send(lock(&joined.stream).get_mut(), &Message::<()>::End);
    }
}

/// Prints a command for each of these nodes, and waits until all have joined. Writes to stderr, since stdout may be JSON.
pub(crate) fn invite(nodes: &[String]) -> Result<()> {
    if nodes.is_empty() {
        return Ok(());
    }
    let mut listener = Listener::open()?;
    let program = install::own_digest()?;
    let own_name = clock::host_name();
    let fingerprint = listener.fingerprint.to_string().replace(':', "");
    let mut awaited = Vec::new();
    for node in nodes {
        let secret = random::hex::<16>()?;
        eprintln!("To continue without SSH, install this version of baton on {node} and run there:");
        eprintln!("    echo {fingerprint}-{secret} | sudo baton join {own_name}");
        awaited.push((node, Sha256::digest(secret)));
    }
    eprintln!("Waiting for `baton join`. Press Ctrl-C to cancel; nothing has been changed.");
    let deadline = Deadline::after(JOIN_TIMEOUT);
    while let Some((missing, _)) = awaited.first() {
        let accepted = listener.accept(deadline, IDLE_TIMEOUT, |stream| {
            receive::<Greeting>(&mut stream.take(MAX_GREETING_BYTES)).ok()
        });
        let (mut stream, greeting) = accepted.ok_or_else(|| deadline.timeout(format!("`baton join` on {missing}")))?;
        let given = Sha256::digest(&greeting.secret);
        let refusal = match awaited.iter().find(|(_, secret)| *secret == given) {
            None => "this token is mistyped, or has already been used".to_owned(),
            Some((node, _)) if node.parse::<IpAddr>().is_err() && !is_same_host(node, &greeting.name) => {
                format!("this token is for {node}, but this host is {}", greeting.name)
            }
            Some(_) if greeting.program != program => {
                format!("{own_name} runs a different baton binary: install the same version on both nodes")
            }
            Some((node, _)) => {
                eprintln!("{} has joined.", greeting.name);
                let node = (*node).clone();
                let stream = Arc::new(Mutex::new(stream));
                lock(&JOINED).push(Connection { node, stream });
                awaited.retain(|(_, secret)| *secret != given);
                continue;
            }
        };
        let _ = send(stream.get_mut(), &Message::<()>::Refusal(refusal));
    }
    Ok(())
}

/// Runs the requests of the command that waits on `host`.
pub(crate) fn join(host: &str) -> Result<()> {
    let (fingerprint, secret) = read_token()?;
    // The token came through a pipe, and a request may ask for confirmation.
    if let Ok(terminal) = std::fs::File::open("/dev/tty") {
        nix::unistd::dup2_stdin(terminal).map_err(|errno| Error::os("opening the terminal", errno))?;
    }
    let greeting = Greeting {
        name: clock::host_name(),
        secret,
        program: install::own_digest()?,
    };
    let mut stream = match peer_tls::connect(host, fingerprint, IDLE_TIMEOUT) {
        Err(Error::Os { source, .. }) if source.kind() == ErrorKind::InvalidData => {
            let message =
                format!("the command that is waiting on {host} did not issue this token: copy the line again");
            return Err(Error::State(message));
        }
        connected => BufReader::new(connected?),
    };
    let lost = |_| Error::State(format!("the command on {host} was interrupted: rerun it there"));
    send(stream.get_mut(), &greeting).map_err(lost)?;
    output::say(&format!("Connected to {host}. Leave this running and continue there."));
    loop {
        let reply = match receive::<Message<Request>>(&mut stream).map_err(lost)? {
            Message::Run(request) => request.run_locally().map_err(|error| error.to_string()),
            Message::Refusal(reason) => return Err(Error::State(reason)),
            Message::End => break,
        };
        send(stream.get_mut(), &reply).map_err(lost)?;
    }
    output::say(&format!("Finished on this node. See {host} for the result."));
    Ok(())
}

fn read_token() -> Result<(Fingerprint, String)> {
    let mut line = String::new();
    if std::io::stdin().is_terminal() {
        output::say("Paste the token:");
    }
    let read = std::io::stdin().read_line(&mut line);
    read.map_err(|error| Error::os("reading the token", error))?;
    if let Some((fingerprint, secret)) = line.trim().split_once('-')
        && let Ok(fingerprint) = Fingerprint::parse("", fingerprint)
    {
        return Ok((fingerprint, secret.to_owned()));
    }
    let message = "invalid token: copy the whole line that the command on the other node printed";
    Err(Error::State(message.to_owned()))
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
