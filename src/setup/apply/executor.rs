//! Shows a plan, runs its steps in order, and rolls all nodes back if one fails before the commit.

use std::time::{Duration, Instant};

use super::{drill, pacemaker};
use crate::cluster::shell::Shell;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::{Error, Result, seconds};
use crate::fence_device::{self, FenceDevice};
use crate::health::Health;
use crate::operations::consent::{Consent, end_dry_run};
use crate::operations::journal::{CommandJournal, Intent, WorkKind};
use crate::operations::{restart, standby};
use crate::output::{self, Colour, Ticker};
use crate::recorder::Recorder;
use crate::remote::Node;
use crate::setup::facts::ports::PortCheck;
use crate::setup::plan::change::Change;
use crate::setup::plan::checks::LEAVE_BY_HAND;
use crate::setup::plan::step::{Action, Phase, Plan, Step};
use crate::setup::session::{self, Failure, Session};
use crate::setup::task::Task;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::at_once;
use crate::sys::signals::SignalGuard;

const REPLICATION_TIMEOUT: Duration = Duration::from_secs(60);
const REBUILD_TIMEOUT: Duration = Duration::from_hours(7 * 24);
/// How long a rebuild may be absent from the running work, before and after its copy.
const REBUILD_PAUSE: Duration = Duration::from_secs(60);

pub(crate) struct Executor<'a> {
    pub(crate) recorder: &'a Recorder,
    pub(crate) session: &'a Session,
    pub(crate) plan: &'a Plan,
    /// Their credentials are hidden in error messages.
    pub(crate) devices: &'a [FenceDevice],
    /// `--yes`
    pub(crate) assume_yes: bool,
}

impl Executor<'_> {
    pub(crate) fn print_plan(&self, notes: &[String]) {
        output::say("\nPlan:");
        for (step, number) in self.plan.steps.iter().zip(1..) {
            output::say_wrapped(&format!("{number:3}. "), &format!("{}.", step.title));
            step.details()
                .iter()
                .for_each(|line| output::say_wrapped("       ", line));
        }
        output::say("\nNotes:");
        notes.iter().for_each(|note| output::say_wrapped("  - ", note));
        output::say("");
    }

    pub(crate) fn print_commands(&self) {
        for (step, number) in self.plan.steps.iter().zip(1..) {
            output::say(&format!(
                "## {number}. {}\n{}\n",
                heading(step),
                step.commands(Shell::of_this_node()).join("\n")
            ));
        }
        output::say("This was a dry run. Nothing was changed.");
    }

    pub(crate) fn run(&self) -> Health {
        let mut guard = None;
        let mut is_committed = false;
        for (step, number) in self.plan.steps.iter().zip(1..) {
            if step.phase >= Phase::Completion && !is_committed {
                if let Err(error) = self.commit() {
                    return self.fail(step, Failure::Unknown(error.to_string()));
                }
                is_committed = true;
            }
            match step.phase {
                Phase::Downtime | Phase::Cutover | Phase::Removal => guard = guard.or_else(|| SignalGuard::new().ok()),
                Phase::Permanent | Phase::Preparation | Phase::Completion => guard = None,
            }
            output::say(&format!("[{number}/{}] {}", self.plan.steps.len(), heading(step)));
            let began = Instant::now();
            match self.run_step(step) {
                Ok(Health::Fine) => {}
                Ok(refused) => return refused,
                Err(failure) => return self.fail(step, failure),
            }
            if step.phase == Phase::Cutover {
                output::say(&format!(
                    "Writes were interrupted for less than {}.",
                    seconds(began.elapsed())
                ));
            }
        }
        Health::Fine
    }

    /// Discards the rollback journals of all nodes.
    pub(crate) fn commit(&self) -> Result<()> {
        let results = at_once(&self.session.nodes, |node| session::query(node, &Task::Commit));
        results.into_iter().collect()
    }

    fn run_step(&self, step: &Step) -> std::result::Result<Health, Failure> {
        // No progress ticker during the drill, which prompts the user.
        let _ticker = (!matches!(step.action, Action::Drill(_))).then(Ticker::start);
        let result = match &step.action {
            Action::Changes(nodes) => return self.apply(nodes, step.phase).map(|()| Health::Fine),
            Action::CheckPorts(checks) => self.check_ports(checks),
            Action::Evacuate { node, resource } => ClusterContext::find(self.recorder, Some(resource), COMMAND_TIMEOUT)
                .and_then(|mut context| standby::stop(&mut context, node)),
            Action::Rebuild {
                node,
                from,
                discard_old,
            } => self.rebuild(node, from, *discard_old),
            Action::Restart { resource } => ClusterContext::find(self.recorder, Some(resource), COMMAND_TIMEOUT)
                .and_then(|mut context| restart::restart(&mut context, &[], Consent::given())),
            Action::AwaitReplicas(nodes) => await_replicas(nodes),
            Action::Drill(drill) => drill::run(self.recorder, drill, self.assume_yes),
        };
        result.map_err(|error| Failure::Reported(error.to_string()))
    }

    fn apply(&self, nodes: &[(String, Vec<Change>)], phase: Phase) -> std::result::Result<(), Failure> {
        let mut results = at_once(nodes, |(name, changes)| {
            let node = self
                .session
                .node(name)
                .map_err(|error| Failure::Reported(error.to_string()))?;
            let had_effect = session::change(node, &Task::Apply(changes.clone(), phase));
            if !matches!(had_effect, Ok(false)) {
                self.recorder.note_change();
            }
            had_effect.map(drop)
        });
        // If any node may still be working, nothing must be rolled back.
        results.sort_by_key(|result| !matches!(result, Err(Failure::Unknown(_))));
        results.into_iter().collect()
    }

    fn check_ports(&self, checks: &[PortCheck]) -> Result<Health> {
        let problems = self.session.blocked_ports(checks, |_| Vec::new())?;
        if problems.is_empty() {
            return Ok(Health::Fine);
        }
        for problem in &problems {
            problem.print_as_error(self.recorder);
        }
        Err(Error::State("the nodes cannot reach each other".to_owned()))
    }

    fn rebuild(&self, node: &str, from: &str, discard_old: bool) -> Result<Health> {
        self.recorder.note_change();
        let mut arguments = vec!["rebuild", node, "--from", from, "--yes", "--for-setup"];
        arguments.extend(discard_old.then_some("--discard-old"));
        let health = match self.session.node(node)?.run(self.recorder, &arguments) {
            // The hangup has closed the SSH connection, but the rebuild continues.
            Err(_) if output::has_lost_reader() => await_rebuild(node)?,
            result => result?,
        };
        if health >= Health::Critical || pacemaker::is_in_standby(node)? {
            return Err(Error::State(format!("the copy to {node} did not complete")));
        }
        Ok(Health::Fine)
    }

    fn fail(&self, step: &Step, failure: Failure) -> Health {
        let (Failure::Reported(message) | Failure::Unknown(message)) = &failure;
        self.recorder
            .say_painted_error(Colour::Red, &fence_device::redact(message, self.devices));
        if step.phase == Phase::Removal {
            output::say("Fix this error and rerun the command. If it refuses, finish this step by hand:");
            output::say(&step.commands(Shell::of_this_node()).join("\n"));
        } else if step.phase == Phase::Completion || matches!(failure, Failure::Unknown(_)) {
            output::say("Fix this error and rerun the command: it resumes from here.");
        } else {
            self.roll_back_and_report();
        }
        Health::Critical
    }

    fn roll_back_and_report(&self) {
        let is_complete = self.roll_back();
        let lacks_replication = self.report_not_restored();
        if !is_complete {
            return;
        }
        let mut text = if self.plan.steps.iter().any(|step| step.phase == Phase::Permanent) {
            format!(
                "The database was rolled back, but the nodes remain members of the cluster, and with SBD a node that loses \
                 quorum is reset. To take a node out, run there: systemctl disable sbd; {LEAVE_BY_HAND}."
            )
        } else if lacks_replication {
            "All nodes were rolled back.".to_owned()
        } else {
            "All nodes were rolled back, and the database runs as it did before. Any installed packages were kept."
                .to_owned()
        };
        if lacks_replication {
            text += " Send writes to one node only until you have checked the replication that is named above.";
        }
        output::say_wrapped("", &format!("{text} Fix the error above and rerun the command."));
    }

    /// Prints what the rollback could not restore on each node. Returns whether it printed anything.
    fn report_not_restored(&self) -> bool {
        let mut has_any = false;
        for node in &self.session.nodes {
            let answer: Result<Option<String>> = session::query(node, &Task::FinishRollBack);
            if let Some(text) = answer.unwrap_or_else(|error| Some(format!("cannot check its replication: {error}"))) {
                output::say_painted(Colour::Yellow, &format!("{}: {text}", node.name));
                has_any = true;
            }
        }
        has_any
    }

    /// Returns whether the rollback succeeded. If it fails on the first nodes, the others keep running the cluster, which the first
    /// nodes still depend on.
    fn roll_back(&self) -> bool {
        output::say("Rolling back.");
        let _ticker = Ticker::start();
        let is_first = |node: &&Node| self.plan.roll_back_first.contains(&node.name);
        let (first, rest): (Vec<&Node>, Vec<&Node>) = self.session.nodes.iter().partition(is_first);
        for nodes in [&first, &rest] {
            let results = at_once(nodes, |node| session::change::<()>(node, &Task::RollBack));
            if let Some(failure) = results.into_iter().find_map(|result| result.err()) {
                output::say_painted(Colour::Red, &Error::from(failure).to_string());
                output::say("The rollback is incomplete, and the database may be down. To finish it by hand:");
                for node in first.iter().chain(&rest) {
                    output::say(&remaining_rollback(&node.name, session::query(node, &Task::Journal)));
                }
                return false;
            }
        }
        true
    }
}

/// Shows the steps for a running cluster, asks for confirmation, runs them, and prints `done`.
pub(crate) fn confirm_and_run(
    context: &ClusterContext,
    session: &Session,
    steps: Vec<Step>,
    notes: &[String],
    consent: Consent,
    done: &str,
) -> Result<Health> {
    confirm_and_record(context, session, steps, notes, consent, done, None)
}

/// Like [`confirm_and_run`], for a command that has a record in the journal of commands.
pub(crate) fn confirm_and_record(
    context: &ClusterContext,
    session: &Session,
    steps: Vec<Step>,
    notes: &[String],
    consent: Consent,
    done: &str,
    intent: Option<Intent<'_>>,
) -> Result<Health> {
    let plan = &Plan {
        steps,
        roll_back_first: Vec::new(),
    };
    let executor = Executor {
        recorder: &context.recorder,
        session,
        plan,
        devices: &[],
        assume_yes: consent.yes,
    };
    executor.print_plan(notes);
    if consent.dry_run {
        return Ok(end_dry_run());
    }
    if !consent.yes {
        let roles = context.roles()?;
        if !context.recorder.confirm("Continue?", false)? || !context.still_has(&roles)? {
            return Ok(Health::Degraded);
        }
    }
    // Commit first, so that a rollback cannot undo the changes of an earlier, interrupted setup.
    executor.commit()?;
    let changes_passwords = intent
        .as_ref()
        .is_some_and(|intent| intent.kind == WorkKind::ChangePasswords);
    let journal = match intent {
        Some(intent) => CommandJournal::begin(context, intent),
        None => CommandJournal::unrecorded(),
    };
    if changes_passwords {
        // After a failure, the old passwords stay valid, and no other check would report that.
        journal.note_leftovers();
    }
    let health = journal.end(Ok(executor.run()))?;
    if health == Health::Fine {
        output::say(done);
    }
    Ok(health)
}

/// The commands that finish a node's rollback, or a comment that says why there are none.
fn remaining_rollback(node: &str, journal: Result<Vec<Change>>) -> String {
    match journal {
        Ok(changes) if changes.is_empty() => format!("### {node} has nothing left to roll back."),
        Ok(changes) => Step::on("", Phase::Completion, node, changes)
            .commands(Shell::of_this_node())
            .join("\n"),
        Err(_) => {
            format!("### {node} does not respond, and may have changes left. Rerun the command when it responds.")
        }
    }
}

/// The first sentence of a step's title.
fn heading(step: &Step) -> &str {
    step.title.split(". ").next().unwrap_or_default()
}

fn await_rebuild(node: &str) -> Result<Health> {
    let mut pause = Deadline::after(REBUILD_PAUSE);
    pacemaker::context()?.wait_until(&format!("the rebuild of {node}"), REBUILD_TIMEOUT, |context| {
        if !context.is_paused(node) {
            return Ok(Some(Health::Fine));
        }
        let overview = context.overview()?;
        let mut work = overview.member(node).into_iter().flat_map(|member| &member.work);
        if work.any(|work| work.kind == WorkKind::Rebuild) {
            pause = Deadline::after(REBUILD_PAUSE);
        }
        Ok(pause.expired().then_some(Health::Critical))
    })
}

/// A timeout is no failure: the status that follows names the cause.
fn await_replicas(nodes: &[String]) -> Result<Health> {
    let waiting_for = "the new replicas to acknowledge commits";
    let result = pacemaker::context()?.wait_until(waiting_for, REPLICATION_TIMEOUT, |context| {
        let overview = context.overview()?;
        // The primary notices a new replica with its next monitor.
        let primary = context.primary().and_then(|primary| overview.member(&primary));
        let is_settled = primary.is_some_and(|member| member.condition.is_none());
        Ok((is_settled && nodes.iter().all(|node| overview.takes_part(node))).then_some(()))
    });
    if let Err(error) = result {
        output::say(&error.to_string());
    }
    Ok(Health::Fine)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreachable_node_is_not_shown_as_rolled_back() {
        let lost = Error::State("the SSH connection was lost".to_owned());
        assert!(remaining_rollback("n3", Err(lost)).contains("n3 does not respond"));
        assert!(remaining_rollback("n2", Ok(Vec::new())).contains("n2 has nothing left"));
        let pending = vec![Change::AllowStart("mariadb.service".to_owned())];
        assert!(remaining_rollback("n1", Ok(pending)).contains("systemctl daemon-reload"));
    }
}
