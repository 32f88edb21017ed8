//! The status as text.

use super::summary::{Row, Summary};
use super::{Health, backlog};
use crate::output::{self, Colour};

pub(crate) fn print(summary: &Summary) {
    let colour = match summary.state {
        Health::Fine => Colour::Green,
        Health::Degraded => Colour::Yellow,
        Health::Critical | Health::Unknown => Colour::Red,
    };
    for line in &summary.summary {
        output::say_painted(colour, line);
    }
    if let Some(estimate) = &summary.estimate {
        output::say(estimate);
    }
    output::say("");
    let header = ["NODE", "ROLE", "ACKNOWLEDGES", "BEHIND"].map(str::to_owned).to_vec();
    let rows = summary.nodes.iter().map(cells);
    output::table(&std::iter::once(header).chain(rows).collect::<Vec<_>>());
    for row in &summary.nodes {
        if let Some(backlog) = &row.backlog {
            output::say("");
            output::say_wrapped(&format!("{}: ", row.node), &backlog::progress(backlog));
        }
    }
    for problem in &summary.problems {
        output::say("");
        problem.print();
    }
}

fn cells(row: &Row) -> Vec<String> {
    let acknowledges = match (row.role, row.acknowledges) {
        ("replica" | "quarantined", true) => "yes",
        ("replica" | "quarantined", false) => "no",
        _ => "-",
    };
    let behind = match (row.seconds_behind, row.transactions_behind) {
        (Some(seconds), Some(count)) if count > 0 => format!("{seconds} s, {}", backlog::transactions(count)),
        (Some(seconds), _) => format!("{seconds} s"),
        (None, Some(count)) if row.role != "primary" => backlog::transactions(count),
        _ => "-".to_owned(),
    };
    vec![row.node.clone(), row.role.to_owned(), acknowledges.to_owned(), behind]
}
