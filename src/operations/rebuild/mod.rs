//! `baton rebuild NODE`: replaces a node's data with a copy from a donor, which stays online.

mod execute;
mod journal;
mod plan;

use std::time::Duration;

pub(crate) use self::execute::{execute, marker, try_lock};
pub(crate) use self::journal::Journal;
use self::plan::{Plan, Warning};
pub(crate) use self::plan::{Request, Trigger, plan};
use super::Answer;
use super::journal::{CommandJournal, Intent, Subject, WorkKind};
use super::standby::resume;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::mysql::rebuild::{self, OldData};
use crate::operations::consent::{Consent, end_dry_run};
use crate::output;
use crate::recorder::Recorder;
use crate::remote;
use crate::sys::deadline::Deadline;
use crate::sys::files::{self, Lock};

/// Within this time, a rebuild either notices the cancellation as data arrives, or times out on an unresponsive donor.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(600);
const EXAMINATION_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The node whose data is replaced
    node: String,
    /// The donor to copy from [default: a replica if possible]
    #[arg(long, value_name = "NODE")]
    from: Option<String>,
    /// DELETE the current data of the node instead of keeping it, including any that no other node has
    #[arg(long)]
    discard_old: bool,
    /// Copy at most so many MiB per second; 0 for no limit [default: the parameter rebuild_max_rate]
    #[arg(long, value_name = "MIB")]
    max_rate: Option<u64>,
    /// Stop the running rebuild of the node, even an automatic one
    #[arg(long, conflicts_with_all = ["from", "discard_old", "max_rate"])]
    cancel: bool,
    #[command(flatten)]
    consent: Consent,
    /// By an agent with `on_divergence=rebuild`, for its own node
    #[arg(long = "unasked", hide = true)]
    automatic: bool,
    /// By `baton setup`, which has checked the disk space
    #[arg(long, hide = true, alias = "judged")]
    pub(crate) for_setup: bool,
}

impl Options {
    fn request(&self) -> Request {
        Request {
            trigger: if self.automatic {
                Trigger::Divergence
            } else {
                Trigger::Administrator
            },
            donor: self.from.clone(),
            old: self.old_data(),
            max_rate: self.max_rate,
        }
    }

    fn continuation(&self, context: &ClusterContext) -> String {
        let max_rate = self.max_rate.map(|rate| rate.to_string());
        let mut arguments = vec!["rebuild", &self.node];
        arguments.extend(self.from.iter().flat_map(|from| ["--from", from]));
        arguments.extend(self.discard_old.then_some("--discard-old"));
        arguments.extend(max_rate.iter().flat_map(|rate| ["--max-rate", rate]));
        context.command_line(&arguments)
    }

    fn old_data(&self) -> OldData {
        if self.discard_old {
            OldData::Discard
        } else if self.for_setup {
            OldData::KeepForSetup
        } else {
            OldData::Keep
        }
    }
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    let node = options.node.as_str();
    context.require(node)?;
    if let Some(from) = &options.from {
        context.require(from)?;
    }
    if node != context.own_name {
        let max_rate = options.max_rate.map(|rate| format!("--max-rate={rate}"));
        let mut arguments = vec!["rebuild", node, "--resource", &context.resource.id];
        arguments.extend(options.from.iter().flat_map(|from| ["--from", from]));
        arguments.extend(options.discard_old.then_some("--discard-old"));
        arguments.extend(options.consent.arguments());
        arguments.extend(options.for_setup.then_some("--for-setup"));
        arguments.extend(max_rate.as_deref());
        arguments.extend(options.cancel.then_some("--cancel"));
        return remote::interactive(&context.recorder, node, &arguments);
    }
    if options.cancel {
        return cancel(context, options.consent);
    }
    match rebuild(context, options) {
        // Prints the error on stdout, because the stderr of an automatic rebuild is not read.
        Err(error) if options.automatic => {
            context.recorder.say_error(&error.to_string());
            Ok(Health::Critical)
        }
        done => done,
    }
}

/// Takes the rebuild lock, and waits while self-healing holds it only to examine this node. Returns `None` if a rebuild is running.
fn lock_after_examination(context: &ClusterContext) -> Result<Option<Lock>> {
    let deadline = Deadline::after(EXAMINATION_TIMEOUT);
    loop {
        let lock = try_lock(context)?;
        if lock.is_some() || deadline.expired() || marker(context).exists() {
            return Ok(lock);
        }
        deadline.pause(POLL_INTERVAL);
    }
}

fn rebuild(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    let node = options.node.as_str();
    let mut request = options.request();
    let Some(_lock) = lock_after_examination(context)? else {
        return refuse(
            &context.recorder,
            &format!("{node} is being rebuilt already: see baton status"),
        );
    };
    context.settle()?;
    let confirmed = match plan(context, &request)? {
        Answer::Yes(plan) => plan,
        Answer::No(reason) => return list_kept(context, node).and(refuse(&context.recorder, &reason)),
    };
    describe(node, &confirmed, request.old);
    context.name_others(&[node.to_owned()]);
    if let Some(health) = options.consent.declined(&context.recorder, "Continue?")? {
        return Ok(health);
    }
    // Plans again, because the confirmation may have taken a long time. Keeps the announced donor, even if a better one has appeared.
    context.settle()?;
    request.donor = Some(confirmed.from.clone());
    let plan = match plan(context, &request)? {
        Answer::Yes(plan) if plan.is_covered_by(&confirmed, request.old) => plan,
        Answer::Yes(_) => {
            return refuse(
                &context.recorder,
                "The cluster state has changed in the meantime: check it and rerun the command",
            );
        }
        Answer::No(reason) => {
            return refuse(
                &context.recorder,
                &format!("The cluster state has changed in the meantime: {reason}"),
            );
        }
    };
    let journal = if options.automatic || options.for_setup {
        CommandJournal::unrecorded()
    } else {
        let intent = Intent::new(Subject::Rebuild(node), WorkKind::Rebuild, options.continuation(context));
        CommandJournal::begin(context, intent)
    };
    let result = carry_out(context, &request, &plan, &journal);
    journal.end(result)
}

fn carry_out(context: &mut ClusterContext, request: &Request, plan: &Plan, journal: &CommandJournal) -> Result<Health> {
    let node = &context.own_name.clone();
    let in_standby = || journal.update(|record| record.standby = Some(node.clone()));
    if let Err(error) = execute(context, request, plan, &in_standby) {
        if !context.is_paused(node) {
            return Err(error);
        }
        let next = if rebuild::is_whole(&context.resource, node) {
            format!("{node} is in standby, and its previous data is unchanged: baton unstandby {node}")
        } else {
            format!("{node} stays in standby and will not be promoted. To retry: baton rebuild {node}")
        };
        context.recorder.say_error(&format!("{error}. {next}"));
        return Ok(Health::Critical);
    }
    journal.update(|record| {
        record.continuation = context.command_line(&["unstandby", node]);
        record.remark = Some("The copy is complete.".to_owned());
    });
    // A start of the server may have failed during the copy.
    context.refresh()?;
    let health = resume(context, node)?;
    list_kept(context, node)?;
    Ok(health)
}

/// For `baton maintain`: deletes the partial copy of an interrupted rebuild, once the node runs on its previous data again.
pub(crate) fn remove_abandoned_copy(context: &ClusterContext) -> Result<()> {
    let node = &context.own_name;
    if context.is_available_on(&context.resource.id, node)
        && rebuild::has_partial_copy(&context.resource, node)
        && let Some(_lock) = try_lock(context)?
        && rebuild::is_whole(&context.resource, node)
    {
        rebuild::remove_partial_copy(&context.resource, node)?;
        eprintln!("deleted the partial copy of an interrupted rebuild");
    }
    Ok(())
}

fn cancel(context: &ClusterContext, consent: Consent) -> Result<Health> {
    let node = &context.own_name;
    if try_lock(context)?.is_some() {
        return refuse(&context.recorder, &format!("No rebuild of {node} is running"));
    }
    if consent.dry_run {
        output::say(&format!("The running rebuild of {node} would be canceled."));
        return Ok(end_dry_run());
    }
    context.recorder.note_change();
    Journal::update(context, |journal| journal.was_canceled = true)?;
    files::replace(&execute::cancel_file(context), b"")?;
    output::say(&format!(
        "Waiting for the rebuild of {node} to stop. One that has all its data already is completed."
    ));
    Deadline::after(CANCEL_TIMEOUT).poll("the end of the rebuild", POLL_INTERVAL, || try_lock(context))?;
    output::say(&format!("No rebuild of {node} is running now: see baton status."));
    Ok(Health::Fine)
}

fn list_kept(context: &ClusterContext, node: &str) -> Result<()> {
    let kept = rebuild::kept(&context.resource, node)?;
    if !kept.is_empty() {
        output::say(&format!(
            "Previous data is kept on {node}. Delete it when you no longer need it:"
        ));
    }
    for directory in kept {
        output::say(&format!("    {}", directory.display()));
    }
    Ok(())
}

fn describe(node: &str, plan: &Plan, old: OldData) {
    let say = |text: &str| output::say_wrapped("", text);
    say(&format!(
        "The data on {node} will be replaced with a copy from {}, which stays online.",
        plan.from
    ));
    say(match old {
        OldData::Keep => "The current data is kept in .baton/old in the data directory.",
        OldData::KeepForSetup => "The current data is kept in .baton/before-setup-* in the data directory.",
        OldData::KeepUntilNextTime => "The current data is kept in .baton/automatic in the data directory.",
        OldData::Discard => "The current data is DELETED first. Anything that only this node has is LOST.",
    });
    match plan.warning(old) {
        Some(Warning::ErrantTransactions(position)) => {
            say(&format!("Only {node} has the transactions up to {position}."))
        }
        Some(Warning::NotCompared) => say(&format!(
            "{node} could not be compared with the primary: it may have errant transactions."
        )),
        None => {}
    }
}

fn refuse(recorder: &Recorder, reason: &str) -> Result<Health> {
    recorder.say_error(&format!("{reason}. Nothing was changed."));
    Ok(Health::Degraded)
}
