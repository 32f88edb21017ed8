//! The status as text.

use super::model::{Problem, Role, Row, Summary};
use super::{Health, backlog, latency, work};
use crate::code::Code;
use crate::output::{self, Colour};
use crate::recorder::Recorder;

pub(crate) fn print(summary: &Summary) {
    let colour = match summary.state {
        Health::Fine => Colour::Green,
        Health::Degraded => Colour::Yellow,
        Health::Critical | Health::Unknown => Colour::Red,
    };
    for line in &summary.summary {
        output::say_painted(colour, line);
    }
    if summary.service.is_writable() && !summary.failover.successors.is_empty() {
        output::say_wrapped("", &backlog::estimate(summary.failover_seconds));
    }
    if let Some(text) = latencies(&summary.nodes) {
        output::say_wrapped("", &text);
    }
    if let Some(backups) = &summary.backups {
        output::say_wrapped("", &backups.describe());
    }
    for running in summary.work.iter().flatten() {
        output::say_wrapped("", &work::describe(running));
    }
    output::say("");
    let header = ["NODE", "ROLE", "SEMI-SYNC", "LAG"].map(str::to_owned).to_vec();
    let rows = summary.nodes.iter().map(cells);
    output::table(&std::iter::once(header).chain(rows).collect::<Vec<_>>());
    for row in &summary.nodes {
        // The table has the lag, and a failed applier makes no progress.
        let has_failed = summary
            .problems_of(&row.node)
            .any(|problem| problem.code == Code::ApplierFailed);
        if let Some(backlog) = row.backlog.as_ref().filter(|_| !has_failed) {
            output::say("");
            output::say_wrapped(&format!("{}: ", row.node), &backlog::progress(backlog));
        }
    }
    for problem in summary.problems.iter().chain(&summary.notices) {
        output::say("");
        problem.print();
    }
}

/// For a command whose result is the cluster's state.
pub(crate) fn print_as_result(recorder: &Recorder, summary: &Summary) {
    print(summary);
    if summary.state != Health::Fine {
        recorder.note_error(&summary.summary.join(" "));
        for problem in &summary.problems {
            problem.note_as_error(recorder);
        }
    }
}

impl Problem {
    /// For a problem that makes a command fail.
    pub(crate) fn print_as_error(&self, recorder: &Recorder) {
        self.note_as_error(recorder);
        self.print();
    }

    pub(crate) fn note_as_error(&self, recorder: &Recorder) {
        let place = self.node.as_deref().map(|node| format!("{node}: ")).unwrap_or_default();
        let next = self
            .next
            .as_deref()
            .map(|next| format!(" (`{next}`)"))
            .unwrap_or_default();
        recorder.note_error(&format!("{place}{}{next}.", self.problem.trim_end_matches(['.', ':'])));
    }

    pub(crate) fn print(&self) {
        let place = self.node.as_deref().map(|node| format!("{node}: ")).unwrap_or_default();
        output::say_wrapped(&place, &self.problem);
        for line in &self.rows {
            output::say(&format!("  {}", output::printable(line)));
        }
        for command in self.next.iter().flat_map(|next| next.lines()) {
            output::say(&format!("    {command}"));
        }
    }
}

fn latencies(rows: &[Row]) -> Option<String> {
    let probe = |row: &Row| {
        Some(format!(
            "{} on {}",
            latency::milliseconds(row.probe_latency_us?),
            row.node
        ))
    };
    let probes: Vec<_> = rows.iter().filter_map(probe).collect();
    let ack = rows.iter().find_map(|row| row.ack_latency_us);
    let ack = ack
        .map(|micros| format!("; acknowledgements {}", latency::milliseconds(micros)))
        .unwrap_or_default();
    (!probes.is_empty()).then(|| format!("Latency: probes {}{ack}.", probes.join(", ")))
}

fn cells(row: &Row) -> Vec<String> {
    let acknowledges = match (row.role, row.acknowledges) {
        (Role::Primary | Role::Replica | Role::Quarantined, true) => "yes",
        (Role::Replica | Role::Quarantined, false) => "no",
        _ => "-",
    };
    let lag = lag(row).unwrap_or_else(|| "-".to_owned());
    vec![
        row.node.clone(),
        if row.stopped { "stopped" } else { row.role.name() }.to_owned(),
        acknowledges.to_owned(),
        lag,
    ]
}

pub(crate) fn lag(row: &Row) -> Option<String> {
    Some(match (row.seconds_behind, row.transactions_behind) {
        (Some(seconds), Some(count)) if count > 0 => format!("{seconds} s, {}", backlog::transactions(count)),
        (Some(seconds), _) => format!("{seconds} s"),
        (None, Some(count)) if row.role != Role::Primary => backlog::transactions(count),
        _ => return None,
    })
}
