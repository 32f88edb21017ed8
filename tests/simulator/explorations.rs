//! How far the exploration goes in a test, and on demand.

use super::explore::{Budget, Faults, Report, Scope, explore};
use super::scenario::Story;
use super::world::{Settings, World};
use crate::ocf::env::Env;

/// What every run of the tests explores, to the end.
const USUAL: Budget = Budget {
    commits: 1,
    faults: 1,
    mishaps: 0,
    orders: 0,
    interruptions: 0,
    epochs: 2,
};
/// Some 43,000 are known, and 4,000 of two nodes: an exploration that goes less far proves less than docs/testing.md
/// says.
const LEAST_STATES: usize = 40_000;
const LEAST_STATES_OF_TWO: usize = 3_500;

fn world_after(prologue: &str) -> World {
    let mut story = Story::new(3, Settings::default());
    prologue.lines().for_each(|line| story.command(line).unwrap());
    story.world
}

fn shown(report: &Report) -> String {
    format!(
        "{} states, {} transitions, depth {}, {:.1} s{}",
        report.states,
        report.transitions,
        report.depth,
        report.seconds,
        if report.complete { "" } else { ", incomplete" }
    )
}

#[test]
fn explores() {
    explore_after("serving\n", USUAL, LEAST_STATES);
}

/// Both halves of a broken link have quorum here, until one of them has fenced the other.
#[test]
fn explores_two_nodes() {
    explore_after("cluster 2\nserving\n", USUAL, LEAST_STATES_OF_TWO);
}

/// The primary is lost, and what it confirmed last is in a relay log alone. Then somebody does something by hand.
#[test]
fn explores_what_people_do_during_a_failover() {
    let nodes = Env::from_process().get("NODES").unwrap_or("2").to_owned();
    let prologue = format!(
        "cluster {nodes}\nserving\nlag n2\ncommit n1 x\nreceive n2\nacknowledge n2 n1\nacknowledged x\nlacks n2 x\npower-off n1\n"
    );
    let budget = Budget {
        orders: 1,
        epochs: 1,
        ..Budget::default()
    };
    explore_after(&prologue, budget, 15_000);
}

fn explore_after(prologue: &str, usual: Budget, least_states: usize) {
    let env = Env::from_process();
    let number = |name: &str, default: u8| env.get(name).and_then(|text| text.parse().ok()).unwrap_or(default);
    let budget = Budget {
        commits: number("COMMITS", usual.commits),
        faults: number("FAULTS", usual.faults),
        mishaps: number("MISHAPS", usual.mishaps),
        orders: number("ORDERS", usual.orders),
        interruptions: number("INTERRUPTIONS", usual.interruptions),
        epochs: number("EPOCHS", usual.epochs),
    };
    let scope = Scope {
        budget,
        faults: Faults::ALL,
        eager: number("EAGER", 1) == 1,
        most_states: usize::from(number("MILLIONS", 2)) * 1_000_000,
    };
    let report = explore(&world_after(prologue), &scope);
    println!("{budget:?}: {}", shown(&report));
    if let Some(violation) = report.violation {
        let (told, _) = Story::tell(&format!("{prologue}{violation}"));
        panic!("\n{told}");
    }
    let far_enough = report.complete && report.states > least_states;
    let is_usual = budget == usual && scope.eager;
    assert!(far_enough || !is_usual, "{}", shown(&report));
}
