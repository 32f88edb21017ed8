//! `--dry-run`: the files and commands of each node, in their order.

use super::change::{Change, with_input};
use super::drill::Drill;
use super::steps::Steps;
use super::{prepare, say};
use crate::output;

pub(super) fn show(mut steps: Steps<'_>, configuration: &str, drill: Option<&Drill>) {
    let (nodes, plan) = (&steps.wanted.nodes, steps.plan);
    let primary = &plan.primary;
    let on_all = |changes: &dyn Fn(&String) -> Vec<Change>| {
        for node in nodes {
            on(node, changes(node).iter().map(Change::shown));
        }
    };
    let adopts = steps.wanted.adopts && !steps.serves;
    on_all(&|node| steps.prepare(node).into_iter().chain(Steps::start()).collect());
    if !adopts {
        on_all(&|node| steps.make_room(node));
    }
    on(primary, take_over(&steps, configuration));
    if adopts {
        steps.serves = true;
        on_all(&|node| steps.prepare(node).into_iter().chain(steps.make_room(node)).collect());
    }
    on_all(&|node| steps.release_address(node));
    if !plan.copies.is_empty() {
        on(
            primary,
            ["# CREATE USER and GRANT: the accounts for replicas and backups.".to_owned()],
        );
    }
    for node in &plan.copies {
        let flag = if steps.wanted.discard_old { " --discard-old" } else { "" };
        let comment = format!("# {}", say::replacement(steps.wanted, plan, node));
        on(node, [comment, format!("baton rebuild {node} --from {primary}{flag}")]);
    }
    on(primary, drill.into_iter().flat_map(Drill::commands));
    output::say("\nNothing was changed.");
}

/// What `cluster.rs`, `take_over.rs` and `adoption.rs` do where all goes well.
fn take_over(steps: &Steps<'_>, configuration: &str) -> Vec<String> {
    let (plan, product) = (steps.plan, steps.plan.server.product);
    let units = steps.units(&plan.primary);
    let pause = |node| format!("crm_attribute --node {node} --name standby --update on");
    let mut lines: Vec<String> = plan.copies.iter().map(pause).collect();
    lines.push(match (steps.serves, steps.wanted.adopts) {
        (true, _) => "# clone-max and priority-fencing-delay follow the number of nodes.".to_owned(),
        (false, false) => format!("systemctl stop {}", units.join(" ")),
        (false, true) => {
            let settings = Change::write(product.settings_file(), product.settings(plan.number(&plan.primary)));
            format!(
                "# target-role=Stopped: the other agent stops its servers.\n{}\n{}",
                settings.shown(),
                Change::Tune.shown()
            )
        }
    });
    lines.extend((!configuration.is_empty()).then(|| with_input("crm configure load update -", configuration)));
    if !steps.serves {
        lines.extend(prepare::retire(&units).iter().map(Change::shown));
    }
    lines
}

fn on(node: &str, lines: impl IntoIterator<Item = String>) {
    let lines: Vec<String> = lines.into_iter().collect();
    if !lines.is_empty() {
        output::say(&format!("\n### On {node}\n{}", lines.join("\n")));
    }
}
