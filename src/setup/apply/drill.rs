//! The last step of `baton setup`: tests fencing and a switchover for real.

use std::time::{Duration, Instant};

use super::pacemaker;
use crate::cluster::fencing::{FENCING_DELAY, priority_delay, watchdog_timeout};
use crate::cluster::totem::Totem;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{Error, Result, seconds};
use crate::health::Health;
use crate::health::doctor::fence_test;
use crate::operations::consent::Consent;
use crate::operations::{standby, switchover};
use crate::output;
use crate::recorder::Recorder;
use crate::remote::join;
use crate::setup::plan::step::Drill;
use crate::setup::timing::{self, UNKNOWN_DEVICE_DELAY};
use crate::sys::deadline::Deadline;
use crate::sys::signals::SignalGuard;

const FENCE_LIMIT: Duration = Duration::from_secs(300);
/// Some servers test their memory first.
const BOOT_LIMIT: Duration = Duration::from_secs(900);

pub(super) fn run(recorder: &Recorder, drill: &Drill, assume_yes: bool) -> Result<Health> {
    // Before a node that has joined is fenced.
    join::dismiss_all();
    if !assume_yes {
        output::say("The cluster is running. Before the drill, in another terminal:");
        drill.advice.iter().for_each(|line| output::say_wrapped("  - ", line));
        output::say("To run the drill later, rerun this command.");
        if !output::agrees("Run the drill now?")? {
            return Ok(Health::Fine);
        }
    }
    let mut context = ClusterContext::find(recorder, None, COMMAND_TIMEOUT)?;
    context.settle()?;
    let all_online = context.configuration.nodes().iter().all(|node| context.is_ready(node));
    if !all_online || !context.is_primary(&drill.primary) {
        output::say("Skipping the drill: a node is offline, or the primary has moved.");
        return Ok(Health::Fine);
    }
    if drill.fences {
        fence(&mut context, drill)?;
    }
    if !drill.switches {
        return Ok(Health::Fine);
    }
    // Applications may not use the virtual IP yet, so the primary must move back.
    let _guard = SignalGuard::new()?;
    let mut switch_to = |node: &str| {
        context.refresh()?;
        switchover::run(&mut context, Some(node), Consent::given())
    };
    let away = switch_to(&drill.replica);
    let back = switch_to(&drill.primary);
    require_success(away?.max(back?), &format!("baton switchover {}", drill.primary))
}

fn fence(context: &mut ClusterContext, drill: &Drill) -> Result<Health> {
    let node = drill.replica.as_str();
    let totem = Totem::ask(&context.tools.with(Deadline::after(FENCE_LIMIT)))?;
    // In standby, the node is not one that commits wait for.
    output::say(&format!(
        "Putting {node} in standby. If you interrupt this, run: baton unstandby {node}"
    ));
    standby::pause_now(context, node)?;
    let began = Instant::now();
    if let Err(error) = context.tools.admin(FENCE_LIMIT).reboot(node) {
        standby::resume(context, node)?;
        return Err(Error::State(format!(
            "fencing {node} failed, so a lost node would block failover. Correct --fence, and rerun without --yes: {error}"
        )));
    }
    let took = began.elapsed();
    output::say(&format!("{node} was fenced in {}, and is booting.", seconds(took)));
    let is_by_watchdog = watchdog_timeout(&context.configuration).is_some_and(|timeout| took >= timeout);
    if is_by_watchdog {
        output::say("That is as long as the watchdog takes, so no fence device counts as tested.");
    }
    // The result travels through Corosync, which delivers nothing until it has declared the node lost.
    let until_off = took.saturating_sub(totem.shortest_detection());
    adapt_fencing_delay(context, drill, timing::fencing_delay(until_off))?;
    let waiting_for = format!("{node} to boot (power it on, then run: baton unstandby {node})");
    Deadline::after(BOOT_LIMIT).poll(&waiting_for, Duration::from_secs(1), || {
        let status = context.refresh().and_then(|()| context.status());
        Ok(status
            .is_ok_and(|status| status.node(node).is_some_and(|node| node.is_ready()))
            .then_some(()))
    })?;
    if !is_by_watchdog {
        let deadline = Deadline::after(FENCE_LIMIT);
        // Without the record, `baton doctor` only asks for another test.
        let _ = fence_test::devices(context, node, deadline)
            .and_then(|devices| fence_test::remember(context, &devices, deadline));
    }
    output::say(&format!("{node} is back after {}.", seconds(began.elapsed())));
    require_success(standby::resume(context, node)?, &format!("baton unstandby {node}"))
}

/// Only two nodes have a delay. A longer one that an administrator has chosen stays.
fn adapt_fencing_delay(context: &ClusterContext, drill: &Drill, needed: u64) -> Result<()> {
    let Some(current) = priority_delay(&context.configuration).map(|delay| delay.as_secs()) else {
        return Ok(());
    };
    let is_estimate = current == drill.estimated_delay || current == UNKNOWN_DEVICE_DELAY;
    if current < needed || is_estimate {
        pacemaker::set_fencing_delay(needed)?;
        output::say(&format!(
            "{FENCING_DELAY} is now {needed} s, so that the primary's node wins a fencing race."
        ));
    }
    Ok(())
}

fn require_success(health: Health, recovery: &str) -> Result<Health> {
    if health == Health::Fine {
        return Ok(health);
    }
    Err(Error::State(format!(
        "the drill failed: `baton status` shows why, and `{recovery}` restores the previous state"
    )))
}
