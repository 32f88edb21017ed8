//! The recipient of a MariaDB copy, or of one from an older MySQL series: publishes a request, and unpacks what arrives.

use std::io::{BufRead, ErrorKind, Read};
use std::num::NonZeroU64;
use std::path::Path;
use std::time::Duration;

use hmac::{Hmac, Mac};
use sha2::Sha256;

use super::files::new_data;
use super::{
    COPY_TIMEOUT, OnProgress, Progress, Request, SILENCE, attribute, error_attribute, position, proof, version,
};
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::dialect::Family;
use crate::mysql::server::{daemon, observe};
use crate::ocf::env::Context;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::pacer::Pacer;
use crate::sys::peer_tls::{Accepted, Listener, PORT};
use crate::sys::throttle::Throttle;
use crate::sys::tree;

/// How long the donor may take to begin, and how often its agent is triggered.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_TRIGGERS: usize = 4;
/// How long the report of a failed donor may take to arrive. An older release sends none.
const ERROR_REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const LOCK_CHECK_INTERVAL: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Unpacks a copy from `from` into the directory for new data, and prepares it. `trigger_donor` makes Pacemaker call the donor's agent.
/// `make_room` is called with the expected size once the donor has answered.
pub(super) fn receive(
    context: &Context,
    config: &Config,
    from: &str,
    trigger_donor: &dyn Fn() -> Result<()>,
    make_room: &dyn Fn(u64) -> Result<()>,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    let cluster = Cluster::open(context)?;
    let family = daemon::product(&daemon::binary(config)?, Deadline::after(SILENCE))?.family;
    // Check that the required programs exist, or the donor would send a copy that cannot be unpacked.
    let programs: &[&str] = match family {
        Family::MariaDb => &["mbstream", "mariadb-backup"],
        Family::MySql => &["tar"],
    };
    for &program in programs {
        Command::new(program)
            .args(["--help"])
            .run(Deadline::after(ANSWER_TIMEOUT))?;
    }
    let was_primary = has_no_source(config, from);
    let mut listener = listen()?;
    let request = Request {
        from: from.to_owned(),
        fingerprint: listener.fingerprint.to_string(),
    };
    let proof = proof(config, &request.fingerprint)?;
    let text = serde_json::to_string(&request).map_err(|error| Error::State(error.to_string()))?;
    let name = attribute(&context.instance);
    cluster.set_private(&name, &text)?;
    let stream = accept(&mut listener, from, &proof, trigger_donor);
    // Stop listening, so that no other sender can connect.
    drop(listener);
    cluster.delete_private(&name)?;
    let (mut stream, total) = stream?;
    let donor_error = || {
        let reported = reported_error(&cluster, &context.instance, &request);
        reported.map(|error| format!("donor {from} reports: {error}"))
    };
    // Making room may delete the old data, so it waits for the first bytes.
    if !stream.fill_buf().is_ok_and(|bytes| !bytes.is_empty()) {
        let text = format!(
            "donor {from} could not start the copy: for the reason, run `grep copy \
                 /var/log/pacemaker/pacemaker.log` there"
        );
        return Err(Error::State(donor_error().unwrap_or(text)));
    }
    make_room(total)?;
    let target = new_data(&config.datadir);
    let mut counted = Counted {
        target: &target,
        next_lock_check: Deadline::after(LOCK_CHECK_INTERVAL),
        stream,
        progress: Progress { done: 0, total },
        on_progress,
        throttle: NonZeroU64::new(config.rebuild_max_rate).map(Throttle::new),
        canceled: None,
        broken: None,
    };
    let unpacked = unpack(config, family, &target)?.feed(&mut counted, Deadline::after(COPY_TIMEOUT));
    counted.canceled.map_or(Ok(()), Err)?;
    if let Some(how) = counted.broken {
        let megabytes = counted.progress.done / 1_000_000;
        // After a network failure, the donor reports only a broken pipe.
        let report = donor_error().map(|error| format!("; {error}")).unwrap_or_default();
        return Err(Error::State(format!(
            "the copy from {from} was interrupted after {megabytes} MB ({how}): the donor or the network failed{report}"
        )));
    }
    if unpacked.is_err() || family == Family::MySql {
        return unpacked;
    }
    // This node's server is stopped, so its memory is free.
    let options = daemon::options(config)?;
    prepare(config, &target, options.value("innodb_buffer_pool_size"), &Pacer::off())?;
    if !was_primary || !has_no_source(config, from) {
        position::correct_note(config, from)?;
    }
    // Ignore a failure: without the version file, the server merely runs mariadb-upgrade.
    let _ = version::restore(context, config, &request, &target);
    Ok(())
}

/// The backup service uses the port too, for some seconds.
fn listen() -> Result<Listener<u64>> {
    let opened = Deadline::after(ANSWER_TIMEOUT).poll("a free port", POLL_INTERVAL, || Ok(Listener::open().ok()));
    opened.or_else(|_| Listener::open())
}

/// Whether the donor is writable and has no source. `mariadb-backup` records the correct position for such a server.
fn has_no_source(config: &Config, donor: &str) -> bool {
    observe::remote(config, donor, ANSWER_TIMEOUT).is_ok_and(|server| !server.read_only && server.channel.is_none())
}

/// Applies the redo log, so that a server can start on the copy.
pub(super) fn prepare(config: &Config, copy: &Path, memory: Option<&str>, pacer: &Pacer) -> Result<()> {
    let prepare =
        Command::new("mariadb-backup").args(["--prepare".to_owned(), format!("--target-dir={}", copy.display())]);
    let prepare = prepare.args(memory.map(|size| format!("--use-memory={size}")));
    let prepare = prepare.under(&daemon::account(config)?).tied().paced(pacer);
    prepare.pipe_to(std::io::sink(), Deadline::after(COPY_TIMEOUT), COPY_TIMEOUT)
}

/// The error that the donor has published for this request.
fn reported_error(cluster: &Cluster, instance: &str, request: &Request) -> Option<String> {
    let find = || {
        let reports = cluster.private_of_all(&error_attribute(instance))?;
        let mut errors = reports
            .iter()
            .filter_map(|(_, report)| report.strip_prefix(&request.fingerprint));
        Ok(errors.next().map(|error| error.trim().to_owned()))
    };
    Deadline::after(ERROR_REPORT_TIMEOUT)
        .poll("the donor's error", POLL_INTERVAL, find)
        .ok()
}

fn unpack(config: &Config, family: Family, target: &Path) -> Result<Command> {
    let directory = target.display().to_string();
    let make = Command::new("mkdir").args(["--mode=700", &directory]);
    make.under(&daemon::account(config)?)
        .output(Deadline::after(ANSWER_TIMEOUT))?;
    let program = match family {
        Family::MariaDb => Command::new("mbstream"),
        Family::MySql => Command::new("tar").args(["--ignore-zeros"]),
    };
    let program = program.args(["--extract", "--directory", &directory]);
    Ok(program.under(&daemon::account(config)?))
}

/// Returns the donor's connection, and how many bytes it will send.
fn accept(
    listener: &mut Listener<u64>,
    from: &str,
    proof: &Hmac<Sha256>,
    trigger_donor: &dyn Fn() -> Result<()>,
) -> Result<(Accepted, u64)> {
    for _ in 0..MAX_TRIGGERS {
        trigger_donor()?;
        let proof = proof.clone();
        if let Some(found) = listener.accept(Deadline::after(ANSWER_TIMEOUT), SILENCE, move |stream| {
            authenticate(stream, &proof)
        }) {
            return Ok(found);
        }
    }
    Err(Error::State(format!(
        "donor {from} did not start sending: check its log (`grep copy /var/log/pacemaker/pacemaker.log`), and that \
         no firewall between the nodes blocks port {PORT}"
    )))
}

/// Checks the sender's proof that it knows the replication password, which only the donor does. Returns the announced size.
fn authenticate(stream: &mut Accepted, proof: &Hmac<Sha256>) -> Option<u64> {
    let mut received_proof = [0; 32];
    let mut total = [0; 8];
    stream.read_exact(&mut received_proof).ok()?;
    proof.clone().verify_slice(&received_proof).ok()?;
    stream.read_exact(&mut total).ok()?;
    Some(u64::from_be_bytes(total))
}

/// `mariadb-backup` sends these files after those of InnoDB, while it blocks DDL and writes to other engines.
fn donor_may_hold_locks(copy: &Path) -> bool {
    tree::in_subdirectories(copy).any(|file| {
        ["frm", "MYD", "MYI", "ARZ"]
            .iter()
            .any(|extension| file.extension() == Some(extension.as_ref()))
    })
}

/// Reads the donor's stream, throttles it and reports the progress.
struct Counted<'a> {
    stream: Accepted,
    progress: Progress,
    on_progress: OnProgress<'a>,
    throttle: Option<Throttle>,
    target: &'a Path,
    next_lock_check: Deadline,
    canceled: Option<Error>,
    /// Why nothing more arrives.
    broken: Option<ErrorKind>,
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let read = self.stream.read(buffer);
        let length = read.inspect_err(|error| self.broken = Some(error.kind()))?;
        self.progress.done += length as u64;
        self.progress.total = self.progress.total.max(self.progress.done);
        if let Err(error) = (self.on_progress)(self.progress) {
            self.canceled = Some(error);
            return Err(ErrorKind::ConnectionAborted.into());
        }
        if self.next_lock_check.expired() {
            self.throttle.take_if(|_| donor_may_hold_locks(self.target));
            self.next_lock_check = Deadline::after(LOCK_CHECK_INTERVAL);
        }
        if let Some(throttle) = &mut self.throttle {
            throttle.pass(length as u64);
        }
        Ok(length)
    }
}
