//! Scenarios in random order, and between them what administrators type, for as long as one likes. Stops at the first violation.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use lab::screen::{Colour, Screen};
use lab::{Lab, Result};

use crate::commands;
use crate::fixture::{Fixture, Timing};
use crate::options::Options;
use crate::report::{self, Report};
use crate::scenarios;

pub(crate) fn run(screen: &Screen, lab: &Lab, options: &Options) -> bool {
    let (faults, seed) = (options.faults, options.seed.unwrap_or_else(any_seed));
    let title = format!("{faults} scenarios in random order, seed {seed}");
    screen.say(&screen.paint(Colour::Bold, &title));
    let mut reports = Vec::new();
    let outcome = run_all(screen, lab, options, Random(seed), &mut reports);
    table(screen, &reports);
    if let Err(problem) = &outcome {
        screen.say(&screen.paint(Colour::Red, problem));
        screen.say(&format!("again: `make soak FAULTS={faults} SEED={seed}`"));
    }
    outcome.is_ok()
}

fn run_all(screen: &Screen, lab: &Lab, options: &Options, mut random: Random, reports: &mut Vec<Report>) -> Result<()> {
    let mut fixture = Fixture::set_up(screen, lab, Timing::Default)?;
    let mut left = Vec::new();
    // The administrators' commands are written for a single primary.
    let count = if lab.is_dual_primary() {
        options.faults
    } else {
        2 * options.faults
    };
    for number in 1..=count {
        // Every scenario once, before one comes again.
        if left.is_empty() {
            left = options.scenarios(lab);
        }
        let scenario = match number % 2 {
            0 if !lab.is_dual_primary() => commands::any(&mut random),
            _ if left.is_empty() => return Err(format!("no scenario suits {}", lab.shape())),
            _ => left.swap_remove(random.below(left.len())),
        };
        let broke = |what: String| {
            screen.say(&lab.save_logs(scenario.name));
            format!("scenario {number}, {}: {what}", scenario.name)
        };
        let report = fixture.run(scenario).map_err(broke)?;
        let broken = report.broken();
        if broken.is_empty() {
            screen.say(&format!("{number:>5}  {}", report.summary()));
        } else {
            screen.say(&report.told(screen));
        }
        reports.push(report);
        if !broken.is_empty() {
            return Err(broke(broken.join("; ")));
        }
    }
    Ok(())
}

/// A line for each scenario that ran.
fn table(screen: &Screen, reports: &[Report]) {
    let row = |cells: [&str; 7]| {
        let [scenario, times, lost, two, least, median, most] = cells;
        format!("{scenario:<36} {times:>5} {lost:>5} {two:>12} {least:>9} {median:>9} {most:>9}")
    };
    let head = [
        "scenario",
        "times",
        "lost",
        "two writable",
        "least gap",
        "median",
        "longest",
    ];
    screen.say("");
    screen.say(&screen.paint(Colour::Bold, &row(head)));
    for name in scenarios::all().map(|scenario| scenario.name).chain(commands::names()) {
        let runs: Vec<&Report> = reports.iter().filter(|report| report.scenario.name == name).collect();
        if !runs.is_empty() {
            screen.say(&row(summary(name, &runs).each_ref().map(String::as_str)));
        }
    }
}

fn summary(name: &str, runs: &[&Report]) -> [String; 7] {
    let mut gaps: Vec<Duration> = runs.iter().filter_map(|report| report.gap).collect();
    gaps.sort();
    let shown = |gap: Option<Duration>| gap.map_or_else(|| "unknown".to_owned(), report::millis);
    let lost = runs.iter().filter_map(|report| report.verdict.as_ref());
    let lost: usize = lost.map(|verdict| verdict.lost).sum();
    let two: usize = runs.iter().map(|report| report.two_writable).sum();
    [
        name.to_owned(),
        runs.len().to_string(),
        lost.to_string(),
        two.to_string(),
        shown(gaps.first().copied()),
        shown(report::median(&gaps)),
        shown(gaps.last().copied()),
    ]
}

fn any_seed() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::from(since.subsec_micros()))
}

/// The same seed gives the same order, on every machine: SplitMix64.
pub(crate) struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number from 0 on, below the limit.
    pub(crate) fn below(&mut self, limit: usize) -> usize {
        let limit = u64::try_from(limit).unwrap_or(u64::MAX).max(1);
        usize::try_from(self.next() % limit).unwrap_or(0)
    }
}
