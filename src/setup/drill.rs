//! The last step of `baton setup`: what a bad night needs is tried once, for real, while somebody watches.

use std::time::{Duration, Instant};

use super::QUICK;
use super::members::Calm;
use super::plan::{Plan, Wanted};
use crate::context::ClusterContext;
use crate::error::{Error, Result, seconds};
use crate::health::Health;
use crate::operations::{standby, switchover};
use crate::output;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

const FENCE: Duration = Duration::from_secs(300);
/// Some machines test their memory first.
const BOOT: Duration = Duration::from_secs(900);
const STEP: Duration = Duration::from_secs(1);

pub(super) struct Drill {
    primary: String,
    replica: String,
    /// There is a device, and this command does not run on that replica.
    fences: bool,
}

impl Drill {
    /// `is_asked`: somebody answers. A script that repeats the command must not reboot a machine each time.
    pub(super) fn of(wanted: &Wanted, plan: &Plan, has_device: bool, is_asked: bool) -> Option<Drill> {
        let own_name = &clock::host_name();
        let is_replica = |node: &&String| **node != plan.primary && !wanted.only_votes(node);
        let replicas = wanted.nodes.iter().filter(is_replica);
        let replicas = replicas.filter(|node| is_asked || plan.copies.contains(node));
        let replica = replicas.min_by_key(|node| *node == own_name)?;
        Some(Drill {
            primary: plan.primary.clone(),
            replica: replica.clone(),
            fences: has_device && replica != own_name,
        })
    }

    pub(super) fn describe(&self) -> String {
        let Drill { primary, replica, .. } = self;
        let fencing = match self.fences {
            true => format!("{replica} is switched OFF and on, with all that runs there"),
            false => "no fencing is tried".to_owned(),
        };
        format!(
            "{fencing}; the primary moves to {replica} and back. Writes pause twice for about a second, and in between \
             {primary} itself takes none."
        )
    }

    pub(super) fn commands(&self) -> Vec<String> {
        let fencing = ["baton standby", "stonith_admin --reboot", "baton unstandby"].into_iter();
        let away = fencing.filter(|_| self.fences).chain(["baton switchover"]);
        let away = away.map(|command| format!("{command} {}", self.replica));
        away.chain([format!("baton switchover {}", self.primary)]).collect()
    }

    pub(super) fn run(&self, yes: bool) -> Result<()> {
        output::say("");
        output::say_wrapped("", &format!("A drill: {}", self.describe()));
        if !yes && !output::agrees("Try it now?")? {
            return Ok(());
        }
        // It may have taken somebody long to answer.
        let mut context = ClusterContext::find(None, QUICK)?;
        let is_whole = context.configuration.nodes().iter().all(|node| context.is_ready(node));
        if !is_whole || context.primary().as_ref() != Some(&self.primary) {
            output::say("No drill: a node is away, or the primary has moved.");
            return Ok(());
        }
        if self.fences {
            self.fence(&mut context)?;
        }
        // Applications may not use the address yet: the primary must not stay away.
        let _calm = Calm::begin()?;
        let mut move_to = |node: &str| {
            context.refresh()?;
            switchover::run(&mut context, Some(node), false, true)
        };
        let (there, back) = (move_to(&self.replica), move_to(&self.primary));
        succeeded(there?.max(back?), &format!("baton switchover {}", self.primary))
    }

    fn fence(&self, context: &mut ClusterContext) -> Result<()> {
        let node = &self.replica;
        output::say(&format!(
            "{node} is paused first. If this is interrupted: baton unstandby {node}"
        ));
        // Then no commit waits for it.
        standby::pause_now(context, node)?;
        let began = Instant::now();
        let order = context.tools.command("stonith_admin", &["--reboot", node]);
        if let Err(error) = order.output(Deadline::after(FENCE)) {
            standby::resume(context, node)?;
            return Err(Error::State(format!(
                "{node} could not be switched off, so nobody would take over from a lost machine. Correct --fence, and \
                 repeat this without --yes: {error}"
            )));
        }
        output::say(&format!(
            "{node} was off after {}, and boots.",
            seconds(began.elapsed())
        ));
        let back = format!("the boot of {node} (switch it on, then: baton unstandby {node})");
        Deadline::after(BOOT).poll(&back, STEP, || {
            let status = context.refresh().and_then(|()| context.status().cloned());
            Ok(status
                .ok()
                .and_then(|status| status.node(node)?.is_ready().then_some(())))
        })?;
        output::say(&format!("{node} is back after {}.", seconds(began.elapsed())));
        succeeded(standby::resume(context, node)?, &format!("baton unstandby {node}"))
    }
}

fn succeeded(health: Health, back: &str) -> Result<()> {
    match health {
        Health::Fine => Ok(()),
        _ => Err(Error::State(format!(
            "the drill has failed: `baton status` says why, and `{back}` puts things back"
        ))),
    }
}
