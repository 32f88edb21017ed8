//! The scenarios as tests for libtest's command line, and so for nextest. Those of the release check are marked as ignored.

use std::process::ExitCode;

use lab::production::Workload;
use lab::screen::Screen;
use lab::{Flavour, Lab, Result, Shape, Slot};
use libtest_mimic::{Arguments, Trial};

use crate::checks::CHECKS;
use crate::fixture::{Fixture, Timing};
use crate::scenarios::{self, Scenario, Tier};
use crate::{by_example, production, restores, upgrades};

pub(crate) fn run() -> ExitCode {
    let mut tests = Vec::new();
    for &(name, check) in CHECKS {
        tests.push(Trial::test(format!("harness::{name}"), move || {
            check();
            Ok(())
        }));
    }
    for scenario in scenarios::all() {
        for &(tier, shape) in scenario.runs.iter().filter(|(tier, _)| *tier != Tier::Soak) {
            let name = format!("{shape}::{}", scenario.name);
            tests.push(trial(name, tier, move |name| on_shared_cluster(name, shape, scenario)));
        }
    }
    tests.extend(under_production_workload());
    let three = |flavour| Shape::new(flavour, 3);
    tests.push(trial("crm_examples".to_owned(), Tier::Test, move |name| {
        in_own_lab(name, three(Flavour::Trixie), by_example::run)
    }));
    tests.extend(from_earlier_releases());
    tests.push(trial(
        "upgrade::mysql_8_0_to_8_4".to_owned(),
        Tier::Release,
        move |name| in_own_lab(name, three(Flavour::MySql80), upgrades::to_mysql_8_4),
    ));
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

/// The formats are the same on both servers, so the early releases take turns. Backups differ, so those with backups get both.
fn from_earlier_releases() -> Vec<Trial> {
    let mut tests = Vec::new();
    for release in upgrades::RELEASES {
        let shape = Shape::new(release.flavour, 3);
        let name = format!("upgrade::{shape}::from_{}", release.commit);
        tests.push(trial(name, Tier::Release, move |name| {
            in_own_lab(name, shape, |screen, lab| release.upgrade(screen, lab))
        }));
    }
    for shape in [Shape::new(Flavour::Sid, 2), Shape::dual_primary(Flavour::Trixie)] {
        let name = format!("upgrade::{shape}::from_{}", upgrades::VERSION_0_1);
        tests.push(trial(name, Tier::Release, move |name| {
            in_own_lab(name, shape, upgrades::from_0_1)
        }));
    }
    for pair in [Flavour::Trixie, Flavour::Sid].map(|flavour| Shape::new(flavour, 2)) {
        for commit in upgrades::VERSIONS_WITH_BACKUPS {
            let name = format!("upgrade::{pair}::from_{commit}");
            tests.push(trial(name, Tier::Release, move |name| {
                in_own_lab(name, pair, |screen, lab| {
                    upgrades::with_backups_from(commit, screen, lab)
                })
            }));
        }
    }
    tests
}

fn under_production_workload() -> Vec<Trial> {
    let workload = |flavour: Flavour| Workload {
        family: flavour.family(),
        seed: 1,
        megabytes: Workload::SMALL,
    };
    let mut tests = Vec::new();
    // On MySQL, the workload needs both cores for itself, and so takes as long as four other tests.
    for (tier, flavour) in [(Tier::Test, Flavour::Trixie), (Tier::Release, Flavour::Sid)] {
        let shape = Shape::new(flavour, 2);
        tests.push(trial(format!("production::{shape}"), tier, move |name| {
            in_own_lab(name, shape, |screen, lab| {
                production::run(screen, lab, workload(flavour))
            })
        }));
    }
    for flavour in [Flavour::MySql80, Flavour::MySql84, Flavour::Bookworm] {
        let shape = Shape::new(flavour, 2);
        tests.push(trial(format!("restores::{shape}"), Tier::Release, move |name| {
            in_own_lab(name, shape, |screen, lab| {
                restores::run(screen, lab, workload(flavour), 1)
            })
        }));
    }
    tests
}

/// The test is given its name.
fn trial(name: String, tier: Tier, test: impl FnOnce(&str) -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name.clone(), move || Ok(test(&name)?)).with_ignored_flag(tier == Tier::Release)
}

/// Uses the cluster that the previous test left, if it has this shape and the current package.
fn on_shared_cluster(name: &str, shape: Shape, scenario: &'static Scenario) -> Result<()> {
    let package = lab::install::package()?.join("baton.deb");
    let built = package.metadata().and_then(|file| file.modified());
    let cluster = format!("{shape} {} {built:?}", package.display());
    let slot = Slot::reserve(&cluster)?;
    let screen = Screen::stdout();
    let lab = slot.lab(shape);
    let fixture = if slot.has(&cluster) && lab.nodes().all(|node| lab.init(node).is_ok()) {
        Fixture::find(&screen, &lab)
    } else {
        Fixture::set_up(&screen, &lab, Timing::Default)
    };
    match fixture.and_then(|mut fixture| fixture.check(scenario)) {
        Ok(()) => slot.leave(&cluster),
        Err(problem) => Err(format!("{problem}\n{}", lab.save_logs(name))),
    }
}

fn in_own_lab(name: &str, shape: Shape, test: impl FnOnce(&Screen, &Lab) -> Result<()>) -> Result<()> {
    let slot = Slot::reserve("")?;
    let lab = slot.lab(shape);
    match test(&Screen::stdout(), &lab) {
        Ok(()) => lab.down(),
        Err(problem) => Err(format!("{problem}\n{}", lab.save_logs(name))),
    }
}
