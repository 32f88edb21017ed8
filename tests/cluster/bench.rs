//! The time bounds of the scenarios, which no test asserts. They hold on an otherwise idle machine.

use std::time::Duration;

use lab::screen::{Colour, Screen};
use lab::{Lab, Result};

use crate::fixture::{Fixture, Timing};
use crate::options::Options;
use crate::report::{Report, median, millis};
use crate::scenarios::{self, Scenario};

/// The targets with the default profile: the scenario, the number of nodes, and the clients' longest pause in milliseconds.
const TARGETS: [(&str, u8, u64); 14] = [
    ("power-off", 2, 13_000),
    ("pair-primary-isolated", 2, 13_000),
    ("primary-keeps-only-corosync", 2, 13_000),
    ("pair-replica-powered-off", 2, 11_000),
    ("only-replica-frozen", 2, 3_000),
    ("replication-port-blocked", 2, 3_000),
    ("switchover-drained", 2, 1_500),
    ("nodes-stalled", 2, 8_000),
    ("power-off", 3, 11_000),
    ("primary-cut", 3, 11_000),
    ("primary-keeps-only-corosync", 3, 11_000),
    ("replica-powered-off", 3, 1_000),
    ("switchover-drained", 3, 1_500),
    ("nodes-stalled", 3, 8_000),
];

pub(crate) fn run(screen: &Screen, lab: &Lab, options: &Options) -> bool {
    measure(screen, lab, options).unwrap_or_else(|problem| {
        screen.say(&screen.paint(Colour::Red, &problem));
        false
    })
}

/// The scenarios to run, each with its bound.
fn bounds(lab: &Lab, options: &Options) -> Result<Vec<(&'static Scenario, Duration)>> {
    if options.timing == Timing::Fast {
        let suitable = options
            .scenarios(lab)
            .into_iter()
            .filter(|it| !it.needs_default_timing());
        return Ok(suitable.map(|scenario| (scenario, scenario.bound())).collect());
    }
    let mut bounds = Vec::new();
    for (name, nodes, millis) in TARGETS {
        let is_wanted = options.named.is_empty() || options.named.iter().any(|it| it.name == name);
        if nodes == lab.shape().nodes && is_wanted {
            bounds.push((scenarios::named(name)?, Duration::from_millis(millis)));
        }
    }
    Ok(bounds)
}

fn measure(screen: &Screen, lab: &Lab, options: &Options) -> Result<bool> {
    let bounds = bounds(lab, options)?;
    if bounds.is_empty() {
        return Err("none of these scenarios has a bound with this --timing and LAB_SIZE".to_owned());
    }
    let mut fixture = Fixture::set_up(screen, lab, options.timing)?;
    let mut all_hold = true;
    for (scenario, bound) in bounds {
        let mut reports: Vec<Report> = Vec::new();
        for _ in 0..options.repeat {
            let report = fixture.run(scenario)?;
            if !report.broken().is_empty() {
                return Err(report.told(screen));
            }
            reports.push(report);
        }
        let gaps = reports.iter().filter_map(|report| report.gap).collect();
        all_hold &= judge(screen, &format!("{}: pause", scenario.name), gaps, bound);
        for (index, timed) in reports[0].timed.iter().enumerate() {
            let times = reports.iter().map(|report| report.timed[index].took).collect();
            all_hold &= judge(
                screen,
                &format!("{}: {}", scenario.name, timed.what),
                times,
                timed.bound,
            );
        }
    }
    Ok(all_hold)
}

/// Prints the median of these times, and returns whether it is within the bound.
fn judge(screen: &Screen, what: &str, mut times: Vec<Duration>, bound: Duration) -> bool {
    times.sort();
    let Some(median) = median(&times) else {
        screen.say(&format!("{what}: not measured"));
        return false;
    };
    let verdict = if median <= bound { "within" } else { "MORE THAN" };
    let [shown, bound_shown, best, worst] = [median, bound, times[0], times[times.len() - 1]].map(millis);
    screen.say(&format!(
        "{what:<48} median {shown} of {}, {verdict} {bound_shown}; {best} to {worst}",
        times.len()
    ));
    median <= bound
}
