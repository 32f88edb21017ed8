//! What is told of an act: its timeline, one line that sums it up, and tables of all.

use std::time::Duration;

use time::OffsetDateTime;

use crate::acts::{self, Act};
use crate::lab::Node;
use crate::screen::{Colour, Screen};
use crate::timeline::Entry;
use crate::verify::Verdict;

/// How an act went.
pub(crate) struct Report {
    pub(crate) act: &'static Act,
    pub(crate) began: OffsetDateTime,
    /// In all, with what must be waited for before and after.
    pub(crate) took: Duration,
    pub(crate) gap: Option<Duration>,
    pub(crate) acknowledged: usize,
    /// Commits a second before the act.
    pub(crate) rate: usize,
    /// None if it could not be found out.
    pub(crate) verdict: Option<Verdict>,
    pub(crate) two_writable: usize,
    /// Everybody who was primary, in order.
    pub(crate) reign: Vec<Node>,
    pub(crate) entries: Vec<Entry>,
    pub(crate) problems: Vec<String>,
    /// What else has a bound.
    pub(crate) timed: Vec<Timed>,
    /// How often the cluster did what `baton status` had predicted. Anything else is among the problems.
    pub(crate) predictions_confirmed: usize,
}

/// What took its time, and how long it may take.
pub(crate) struct Timed {
    pub(crate) what: String,
    pub(crate) took: Duration,
    pub(crate) bound: Duration,
}

/// A single play may take so many times its bound: the machine may be busy with something else. The median of several plays
/// may not.
const PATIENCE: u32 = 3;

impl Report {
    /// Promises that were broken: a sentence each.
    pub(crate) fn broken(&self) -> Vec<String> {
        let mut broken = self.problems.clone();
        for (node, missing) in self.verdict.iter().flat_map(|verdict| &verdict.missing) {
            broken.push(format!("{missing} acknowledged writes are missing on {node}"));
        }
        if self.two_writable > 0 {
            broken.push(format!(
                "two servers were writable together, {} times",
                self.two_writable
            ));
        }
        if self.acknowledged == 0 {
            broken.push("nothing was written".to_owned());
        }
        broken
    }

    /// What took too long: a sentence each.
    pub(crate) fn slow(&self) -> Vec<String> {
        let gap = self.gap.map(|took| Timed {
            what: "clients could not write".to_owned(),
            took,
            bound: self.act.bound(),
        });
        let slow = |timed: &&Timed| timed.took > timed.bound * PATIENCE;
        let told = |timed: &Timed| {
            let (took, bound) = (millis(timed.took), millis(timed.bound));
            format!("{} for {took}, more than {PATIENCE} times {bound}", timed.what)
        };
        gap.iter().chain(&self.timed).filter(slow).map(told).collect()
    }

    /// All that is wrong.
    pub(crate) fn faults(&self) -> Vec<String> {
        self.broken().into_iter().chain(self.slow()).collect()
    }

    pub(crate) fn summary(&self) -> String {
        format!(
            "{}: longest gap seen by the client {}, acknowledged writes {}, lost writes {}, moments with two writable \
             servers {}, predictions confirmed {}, primary {}, {:.1} s in all",
            self.act.name,
            self.gap.map_or_else(|| "unknown".to_owned(), millis),
            self.acknowledged,
            self.lost(),
            self.two_writable,
            self.predictions_confirmed,
            self.reign(),
            self.took.as_secs_f64(),
        )
    }

    /// The timeline, and what went wrong.
    pub(crate) fn told(&self, screen: &Screen) -> String {
        let story = format!("{}: {}", self.act.name, self.act.story);
        let mut lines = vec![String::new(), screen.paint(Colour::Bold, &story)];
        for entry in &self.entries {
            let line = self.line(entry.at, entry.node, entry.phase, &entry.what);
            let colour = if entry.node.is_none() {
                Colour::Bold
            } else {
                Colour::Dim
            };
            lines.push(screen.paint(colour, &line));
        }
        for problem in self.faults() {
            lines.push(screen.paint(Colour::Red, &format!("  {problem}")));
        }
        lines.push(self.summary());
        lines.join("\n")
    }

    fn line(&self, at: OffsetDateTime, node: Option<Node>, phase: &str, what: &str) -> String {
        let offset = (at - self.began).whole_milliseconds();
        let node = node.map_or_else(|| "-".to_owned(), |node| node.to_string());
        format!("{offset:>8} ms  {node:<3} {phase:<13} {what}")
            .trim_end()
            .to_owned()
    }

    pub(crate) fn lost(&self) -> String {
        self.verdict
            .as_ref()
            .map_or_else(|| "unknown".to_owned(), |verdict| verdict.lost.to_string())
    }

    pub(crate) fn reign(&self) -> String {
        let nodes: Vec<String> = self.reign.iter().map(Node::to_string).collect();
        nodes.join(" > ")
    }
}

/// The median gap of every act that was played more than once, and whether it is within the bound.
pub(crate) fn medians(reports: &[Report]) -> Vec<(String, bool)> {
    let of = |act: &Act| {
        let played = reports.iter().filter(|report| report.act.name == act.name);
        let mut gaps: Vec<Duration> = played.filter_map(|report| report.gap).collect();
        gaps.sort();
        let (median, [best, .., worst]) = (median(&gaps)?, gaps.as_slice()) else {
            return None;
        };
        let (times, bound) = (gaps.len(), act.bound());
        let told = [median, bound, *best, *worst].map(millis);
        let [shown, within, best, worst] = told;
        let told = format!(
            "{:<24} median gap {shown} of {times}, within {within}; {best} to {worst}",
            act.name
        );
        Some((told, median <= bound))
    };
    acts::all().filter_map(of).collect()
}

/// Of sorted values.
pub(crate) fn median(sorted: &[Duration]) -> Option<Duration> {
    let (lower, upper) = (sorted.len().checked_sub(1)? / 2, sorted.len() / 2);
    Some((sorted[lower] + sorted[upper]) / 2)
}

pub(crate) fn millis(duration: Duration) -> String {
    format!("{} ms", duration.as_millis())
}
