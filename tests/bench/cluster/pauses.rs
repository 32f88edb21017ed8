//! The time bounds of the scenarios, which no test asserts. They hold on an otherwise idle machine.

use std::path::Path;
use std::time::Duration;

use lab::screen::{Colour, Screen};
use lab::writer::Pace;
use lab::{Lab, Node, Result};

use crate::fixture::{Fixture, Timing};
use crate::options::Options;
use crate::report::{Report, median, millis};
use crate::scenarios::{self, Scenario};

/// A crash may also pause writes for this many times Pacemaker's own cost, which is higher on a slow machine.
const CRASH_FLOORS: f64 = 3.5;
const CRASH: &str = "server-killed";

/// The targets with the default profile: the scenario, the number of nodes, and the clients' longest pause in milliseconds.
const TARGETS: [(&str, u8, u64); 16] = [
    (CRASH, 2, 700),
    ("switchover-drained", 2, 1_500),
    ("power-off", 2, 10_000),
    ("pair-primary-isolated", 2, 13_000),
    ("primary-keeps-only-corosync", 2, 13_000),
    ("pair-replica-powered-off", 2, 11_000),
    ("only-replica-frozen", 2, 3_000),
    ("replication-port-blocked", 2, 3_000),
    ("nodes-stalled", 2, 8_000),
    // Commits also wait until the other replica has changed its source.
    (CRASH, 3, 1_500),
    ("switchover-drained", 3, 1_500),
    ("power-off", 3, 11_000),
    ("primary-cut", 3, 11_000),
    ("primary-keeps-only-corosync", 3, 11_000),
    ("replica-powered-off", 3, 1_000),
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
            .filter(|scenario| !scenario.needs_default_timing());
        return Ok(suitable.map(|scenario| (scenario, scenario.bound())).collect());
    }
    let mut bounds = Vec::new();
    for (name, nodes, millis) in TARGETS {
        let is_wanted = options.named.is_empty() || options.named.iter().any(|scenario| scenario.name == name);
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
    fixture.pace = Pace::Timing;
    let mut all_hold = true;
    for (scenario, mut bound) in bounds {
        if scenario.name == CRASH && options.timing == Timing::Default {
            let floor = floor(lab)?;
            screen.say(&format!("Pacemaker's floor: {}", millis(floor)));
            bound = bound.max(floor.mul_f64(CRASH_FLOORS));
        }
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

/// How long this cluster takes to move a virtual IP when the agent does nothing.
fn floor(lab: &Lab) -> Result<Duration> {
    let directory = Path::new(support::ROOT).join("tests/bench/failover");
    let install = "install -D /dev/stdin /usr/lib/ocf/resource.d/bench/floor";
    for node in lab.nodes() {
        lab.feed(node, install, &directory.join("floor"))?;
    }
    let printed = lab.feed(Node::FIRST, "bash -s", &directory.join("measure-floor"))?;
    let millis = printed.trim().parse().map_err(|_| format!("no floor: {printed}"))?;
    Ok(Duration::from_millis(millis))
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
