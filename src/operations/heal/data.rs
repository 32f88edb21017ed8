//! Repairs or rebuilds this replica, if it has nothing that a client saw committed and the primary lacks.

use std::time::Duration;

use super::{Pauses, report};
use crate::cluster::topology::Topology;
use crate::code::Code;
use crate::context::{ClusterContext, Standby};
use crate::error::{Error, Result};
use crate::mysql::admin::overview::{Condition, Cure, Member};
use crate::mysql::admin::repair::{Keep, Replica, Surplus};
use crate::mysql::repairs::Action;
use crate::mysql::reseed::{self, OldData};
use crate::mysql::{score, state_directory, verify};
use crate::operations::{Answer, rebuild, standby};
use crate::sys::files;

#[derive(Default)]
pub(super) struct Data {
    /// From the first attempt until the node is healthy.
    pauses: Option<Pauses>,
    /// Its promotion score is not that of a healthy node.
    pub(super) is_suspect: bool,
}

impl Data {
    pub(super) fn step(&mut self, context: &mut ClusterContext) -> Result<()> {
        let node = context.own_name.clone();
        let is_managed = context
            .status()?
            .of(&context.resource.id)
            .all(|it| it.managed && !it.blocked);
        if context.topology() != Topology::SinglePrimary || !is_managed || !context.nodes().contains(&node) {
            return Ok(());
        }
        let unfinished = files::read(&rebuild::marker(context))?;
        self.is_suspect = unfinished.is_some() || context.score(&node) < Some(score::REPLICA_LAGGING.into());
        if !self.is_suspect {
            self.pauses = None;
            return Ok(());
        }
        if context.primary().is_none_or(|primary| primary == node) && unfinished.is_none() {
            return Ok(());
        }
        if let Some(cause) = unfinished {
            let cause = String::from_utf8_lossy(&cause);
            return self.attempt(context, |context| finish(context, &cause));
        }
        let overview = context.overview()?;
        // A repair would wait for this node's long transaction, and a promotion for the repair.
        let is_busy = |it: &Member| match it.node == node {
            true => it.is_applying() && it.backlog.is_some(),
            false => context.is_paused(&it.node) && it.has(Code::SelfHealing),
        };
        let condition = overview.member(&node).and_then(|member| member.condition.as_ref());
        match condition.filter(|it| matches!(it.cure, Some(Cure::Rebuild | Cure::Repair))) {
            Some(condition) if context.is_ready(&node) && !overview.members.iter().any(is_busy) => {
                self.attempt(context, |context| repair(context, condition))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn attempt(
        &mut self,
        context: &mut ClusterContext,
        work: impl FnOnce(&mut ClusterContext) -> Result<()>,
    ) -> Result<()> {
        let pauses = self.pauses.get_or_insert(Pauses::first_after(Duration::ZERO));
        if !pauses.is_over() {
            return Ok(());
        }
        let Some(_lock) = rebuild::try_lock(context)? else {
            return Ok(());
        };
        let done = work(context);
        pauses.begin_next();
        done
    }
}

fn repair(context: &mut ClusterContext, condition: &Condition) -> Result<()> {
    let node = context.own_name.clone();
    let replica = Replica::open(&context.resource, &node)?;
    if !condition.quarantined
        && let Some(errant) = replica.harmless_errant()?
    {
        if replica.remove_errant(&errant, Keep::UntilNextTime)?.is_none() {
            return Ok(());
        }
        let description = format!("removed errant transactions that changed no rows ({})", errant.count());
        return report(context, Action::ErrantRemoved, description);
    }
    let waits = |why: &str| {
        Err(Error::State(format!(
            "{node} waits for an administrator, because {why}"
        )))
    };
    let cause = match (replica.dispensable_surplus()?, condition.code) {
        (None, _) => return waits("it may have the only copy of some changes"),
        (Some(Surplus::Uncommitted(count)), _) => format!(
            "its time as primary had ended with transactions that no client saw committed ({count}); they are archived in {}/archive",
            state_directory(&context.resource.id).display()
        ),
        (Some(Surplus::ReceivedLate), _) => {
            "it had received transactions from the former primary that no client saw committed".to_owned()
        }
        (Some(Surplus::Harmless(count)), _) => format!("it had errant transactions that changed no rows ({count})"),
        (Some(Surplus::Nothing), Code::ReceiverFailed) => {
            "the primary had purged binary logs that it needed".to_owned()
        }
        (Some(Surplus::Nothing), Code::DamagedTables | Code::LostOwnTransactions) if replica.was_succeeded()? => {
            "its crash had damaged its data".to_owned()
        }
        // Rows that were written without a binary log are a common cause of the rest.
        (Some(Surplus::Nothing), _) => return waits("its GTIDs do not explain its problem"),
    };
    let compared = verify::record::Record::read(&context.configuration, &context.resource.id);
    if compared.may_differ(&node) {
        return waits("its rows may differ, according to the last baton verify");
    }
    rebuild_node(context, &cause)
}

/// Continues a rebuild that was interrupted. Data that is whole is started, and judged again.
fn finish(context: &mut ClusterContext, cause: &str) -> Result<()> {
    if reseed::is_whole(&context.resource, &context.own_name) {
        return end_standby(context);
    }
    rebuild_node(context, cause)
}

fn rebuild_node(context: &mut ClusterContext, cause: &str) -> Result<()> {
    let (node, old) = (context.own_name.clone(), OldData::KeepUntilNextTime);
    let refuse = |why: &str| Err(Error::State(format!("cannot rebuild {node} automatically: {why}")));
    context.settle()?;
    if context.primary().is_none_or(|primary| primary == node) || context.other_primary(&node).is_some() {
        return refuse("there is no other primary, or this node is the primary of another database");
    }
    let from = match rebuild::source(context, &context.overview()?, &node, None)? {
        Answer::Yes(from) => from,
        Answer::No(reason) => return refuse(&reason),
    };
    if let Some(reason) = reseed::obstacle(&context.resource, &node)? {
        return refuse(&reason);
    }
    if !reseed::has_room(&context.resource, &node, old)? {
        return refuse("there is too little disk space to keep its current data beside the copy");
    }
    files::replace(&rebuild::marker(context), cause.as_bytes())?;
    standby::pause_as(context, &node, Standby::UntilShutdown)?;
    let fetched = rebuild::fetch(context, &node, &from, old);
    if reseed::is_whole(&context.resource, &node) {
        end_standby(context)?;
    }
    fetched?;
    verify::record::note_copy(&context.tools, &context.resource.id, &node, &from, &context.nodes())?;
    report(
        context,
        Action::Rebuilt,
        format!("rebuilt from {from}, because {cause}"),
    )
}

/// A standby that an administrator has asked for stays.
fn end_standby(context: &ClusterContext) -> Result<()> {
    context.end_standby_of_kind(&context.own_name, Standby::UntilShutdown)?;
    files::remove(&rebuild::marker(context))
}
