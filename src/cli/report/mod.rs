//! `baton report`: a support archive that begins with a timeline and contains no secrets.

mod node;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use time::macros::format_description;

use crate::cluster::timeline::{self, Mark, Reader};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::operations::outcome::{ChangeReport, CommandResult, Details};
use crate::output;
use crate::output::to_json;
use crate::redact::scrub::Scrubber;
use crate::remote;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};
use node::Texts;

/// How long another node, or a local `baton` command, may take.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeline entries that are further apart than this are unrelated, and are separated by a blank line.
const EVENT_GAP: time::Duration = time::Duration::minutes(2);

#[derive(clap::Args)]
pub(super) struct Options {
    /// The archive to create [default: baton-report-TIME.tar.gz in the current directory]
    file: Option<PathBuf>,
    /// Print only this node's part as JSON (used by the node that creates the archive)
    #[arg(long, conflicts_with_all = ["file", "_json"])]
    here: bool,
    #[command(flatten)]
    report: ChangeReport,
}

pub(super) fn run(context: &ClusterContext, options: &Options) -> Result<CommandResult> {
    let own = node::texts(context);
    if options.here {
        output::say(&to_json(&own)?);
        return Ok(Health::Fine.into());
    }
    let (mut nodes, unreachable_nodes) = collect_from_others(context);
    nodes.insert(context.own_name.clone(), own);
    let stamp = clock::utc_stamp().replace([':', '-'], "");
    let name = format!("baton-report-{stamp}");
    let path = options
        .file
        .clone()
        .unwrap_or_else(|| PathBuf::from(format!("{name}.tar.gz")));
    let mut all = Texts::from([
        ("1-timeline.txt".to_owned(), timeline(context, &nodes)),
        ("2-status.txt".to_owned(), own_command(context, "status")),
        ("3-doctor.txt".to_owned(), own_command(context, "doctor")),
    ]);
    let names: Vec<String> = nodes.keys().cloned().collect();
    for (node, texts) in nodes {
        all.extend(texts.into_iter().map(|(name, text)| (format!("{node}/{name}"), text)));
    }
    // This covers status and doctor, and nodes whose older baton knows fewer secrets.
    let scrubber = Scrubber::new(&context.configuration);
    for text in all.values_mut() {
        *text = scrubber.scrub(text);
    }
    write(&path, &archive(&name, &all)?)?;
    print_summary(&path, &names, &unreachable_nodes);
    let state = if unreachable_nodes.is_empty() {
        Health::Fine
    } else {
        context.recorder.note_error(&format!(
            "The report lacks these nodes: {}.",
            unreachable_nodes.join(", ")
        ));
        Health::Degraded
    };
    let details = Details {
        archive: Some(path),
        ..Details::default()
    };
    Ok(CommandResult { state, details })
}

fn print_summary(path: &Path, nodes: &[String], unreachable_nodes: &[String]) {
    let text = format!(
        "{} contains the logs, configuration and state of {}. Passwords and tokens are redacted; host names, \
         addresses and the contents of the server logs are not.",
        path.display(),
        nodes.join(", ")
    );
    output::say_wrapped("", &text);
    if !unreachable_nodes.is_empty() {
        let text = format!(
            "Cannot connect to {} by SSH. Run this there as well:",
            unreachable_nodes.join(" and ")
        );
        output::say("");
        output::say_wrapped("", &text);
        output::say("    baton report");
    }
}

/// The files of each other node, and the nodes that could not be reached.
fn collect_from_others(context: &ClusterContext) -> (BTreeMap<String, Texts>, Vec<String>) {
    let mut texts_by_node = BTreeMap::new();
    let mut unreachable_nodes = Vec::new();
    for (node, answer) in remote::ask_others(
        context,
        context.configuration.nodes(),
        &["report", "--here"],
        COLLECT_TIMEOUT,
    ) {
        match answer {
            Ok(texts) => drop(texts_by_node.insert(node, texts)),
            Err(_) => unreachable_nodes.push(node),
        }
    }
    (texts_by_node, unreachable_nodes)
}

/// What another command of `baton` prints.
fn own_command(context: &ClusterContext, name: &str) -> String {
    let command = Command::new("/proc/self/exe").args([name, "--resource", &context.resource.id]);
    let output = command.run(Deadline::after(COLLECT_TIMEOUT));
    output.map_or_else(|error| error.to_string(), |output| output.stdout + &output.stderr)
}

/// The events in the Pacemaker logs of all nodes, merged.
fn timeline(context: &ClusterContext, nodes: &BTreeMap<String, Texts>) -> String {
    let reader = Reader::new(&context.resource.id);
    let month = clock::month();
    let logs = nodes
        .iter()
        .filter_map(|(node, texts)| Some((node, texts.get("pacemaker.log")?)));
    let marks = timeline::merge(logs.flat_map(|(node, log)| reader.marks(log, node, month)).collect());
    let mut text = format!(
        "Events on {}, with the timestamps of each node's log.\n",
        nodes.keys().cloned().collect::<Vec<_>>().join(", ")
    );
    let mut last = None;
    for mark in &marks {
        if last.is_none_or(|last| mark.at - last > EVENT_GAP) {
            text.push('\n');
        }
        last = Some(mark.at);
        text.push_str(&line(mark));
    }
    text
}

fn line(mark: &Mark) -> String {
    let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second].[subsecond digits:3]");
    let at = mark.at.format(format).unwrap_or_default();
    format!("{at}  {:<8} {:<12} {}\n", mark.node, mark.phase, mark.what)
}

fn archive(directory: &str, texts: &Texts) -> Result<Vec<u8>> {
    let failed = |error| Error::os("creating the archive", error);
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (name, text) in texts {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(u64::try_from(clock::unix_millis() / 1000).unwrap_or_default());
        let path = format!("{directory}/{name}");
        archive
            .append_data(&mut header, path, text.as_bytes())
            .map_err(failed)?;
    }
    archive.into_inner().and_then(GzEncoder::finish).map_err(failed)
}

/// Creates a file that only its owner can read. Never overwrites an existing one.
fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    let written = files::create_private(path).and_then(|mut file| file.write_all(bytes));
    written.map_err(|error| Error::file("cannot write", path, error))
}
