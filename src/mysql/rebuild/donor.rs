//! The donor: its agent looks for a request when Pacemaker probes it, and sends the copy from a separate process.

use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::Stdio;

use hmac::Mac;

use super::{
    COPY_TIMEOUT, GIVE, Request, SILENCE, attribute, error_attribute, mariadb_backup, older_series, proof,
    raise_open_files_limit, version,
};
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::mysql::server::dialect::Family;
use crate::mysql::server::pacing::{self, Program};
use crate::ocf::env::Context;
use crate::ocf::log;
use crate::sys::command;
use crate::sys::deadline::Deadline;
use crate::sys::peer_tls;
use crate::sys::tls::Fingerprint;

/// Starts a sender process for each node that requests a copy from this node.
pub(crate) fn answer(context: &Context) -> Result<()> {
    // Serve all requests: an interrupted recipient may have left a stale one, which must not block the others.
    for (node, _) in requests(context)? {
        command::spawn_detached("mysql", &[GIVE, &node], Stdio::null())?;
    }
    Ok(())
}

/// The requests for a copy from this node, each with the requesting node.
fn requests(context: &Context) -> Result<Vec<(String, Request)>> {
    let cluster = Cluster::open(context)?;
    let published = cluster.private_of_all(&attribute(&context.instance))?;
    let read = |(node, text): (String, String)| Some((node, serde_json::from_str::<Request>(&text).ok()?));
    let requests = published.into_iter().filter_map(read);
    Ok(requests.filter(|(_, request)| request.from == cluster.node).collect())
}

/// Sends the copy.
pub(super) fn main(mut context: Context, node: &str) -> Result<()> {
    // This process outlives the probe that started it.
    context.deadline = Deadline::after(COPY_TIMEOUT);
    raise_open_files_limit()?;
    let config = Config::from(&context)?;
    let mut requests = requests(&context)?.into_iter();
    let Some((_, request)) = requests.find(|(recipient, _)| recipient == node) else {
        return Ok(());
    };
    log::info(&format!("sending a copy of this node's data to {node}"));
    if let Err(error) = version::publish(&context, &config, &request) {
        log::warning(&format!("{node} will run mariadb-upgrade on the copy: {error}"));
    }
    let fingerprint = Fingerprint::parse("the request's certificate", &request.fingerprint)?;
    let mut stream = peer_tls::connect(&config.address_of(node), fingerprint, SILENCE)?;
    let proof = proof(&config, &request.fingerprint)?.finalize().into_bytes();
    let greeting = [proof.as_slice(), &size(&config.datadir).to_be_bytes()].concat();
    stream
        .write_all(&greeting)
        .map_err(|error| Error::os(format!("sending to {node}"), error))?;
    let sent = match daemon::product(&daemon::binary(&config)?, context.deadline)?.family {
        Family::MariaDb => stream_backup(&config, &mut stream),
        Family::MySql => older_series::send(&context.instance, &request.from, &config, &mut stream),
    };
    if let Err(error) = sent {
        // Publish the error before the connection closes, which is when the recipient looks for it.
        let report = format!("{} {}", request.fingerprint, error.to_string().replace('\n', " "));
        let name = error_attribute(&context.instance);
        if let Err(error) = Cluster::open(&context).and_then(|cluster| cluster.set_private(&name, &report)) {
            log::warning(&format!("cannot tell {node} why the copy failed: {error}"));
        }
        return Err(error);
    }
    // Without the end marker, the recipient treats the copy as truncated.
    stream.conn.send_close_notify();
    stream
        .flush()
        .map_err(|error| Error::os(format!("sending to {node}"), error))?;
    log::info(&format!("finished sending the copy to {node}"));
    Ok(())
}

fn stream_backup(config: &Config, stream: impl Write + Send) -> Result<()> {
    let pacer = pacing::for_program(config, Program::MariadbBackup);
    mariadb_backup::to_stream(mariadb_backup::command(config)?.paced(&pacer), stream)
}

/// The approximate size of a copy: the tables, without logs and without the hidden directories that hold kept data.
pub(in crate::mysql) fn size(datadir: &Path) -> u64 {
    let is_log = |path: &Path| {
        let extension = path.extension().unwrap_or_default().as_bytes();
        !extension.is_empty() && extension.iter().all(u8::is_ascii_digit)
    };
    let Ok(entries) = std::fs::read_dir(datadir) else {
        return 0;
    };
    let size_of = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(meta) if meta.is_dir() => size(&entry.path()),
        Ok(meta) if meta.is_file() && !is_log(&entry.path()) => meta.len(),
        _ => 0,
    };
    let is_hidden = |entry: &std::fs::DirEntry| entry.file_name().as_bytes().starts_with(b".");
    entries.flatten().filter(|entry| !is_hidden(entry)).map(size_of).sum()
}
