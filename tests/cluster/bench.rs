//! The time bounds of the scenarios, which no test asserts. They hold for `--timing fast` on an otherwise idle machine.

use std::time::Duration;

use lab::screen::{Colour, Screen};
use lab::{Lab, Result};

use crate::fixture::{Fixture, Timing};
use crate::options::Options;
use crate::report::{Report, median, millis};

pub(crate) fn run(screen: &Screen, lab: &Lab, options: &Options) -> bool {
    measure(screen, lab, options).unwrap_or_else(|problem| {
        screen.say(&screen.paint(Colour::Red, &problem));
        false
    })
}

fn measure(screen: &Screen, lab: &Lab, options: &Options) -> Result<bool> {
    let mut fixture = Fixture::set_up(screen, lab, Timing::Fast)?;
    let mut all_hold = true;
    for scenario in options.scenarios(lab) {
        let mut reports: Vec<Report> = Vec::new();
        for _ in 0..options.repeat {
            let report = fixture.run(scenario)?;
            if !report.broken().is_empty() {
                return Err(report.told(screen));
            }
            reports.push(report);
        }
        let gaps = reports.iter().filter_map(|report| report.gap).collect();
        all_hold &= judge(screen, &format!("{}: pause", scenario.name), gaps, scenario.bound());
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
