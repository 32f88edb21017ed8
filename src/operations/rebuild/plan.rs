//! Whether this node may be rebuilt, and from which donor. Nothing is changed here.

use super::journal::Journal;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::obstacles::{Action, Facts, obstacles};
use crate::mysql::admin::overview::{Member, Overview, Position, Series};
use crate::mysql::rebuild::{self, OldData, Space};
use crate::mysql::records::comparisons;
use crate::operations::Answer;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trigger {
    Administrator,
    /// `on_divergence=rebuild`.
    Divergence,
    SelfHealing {
        cause: String,
        follows_failover: bool,
    },
}

impl Trigger {
    pub(super) fn is_automatic(&self) -> bool {
        *self != Trigger::Administrator
    }
}

pub(crate) struct Request {
    pub(crate) trigger: Trigger,
    pub(crate) donor: Option<String>,
    pub(crate) old: OldData,
    /// Overrides the parameter `rebuild_max_rate`.
    pub(crate) max_rate: Option<u64>,
}

/// What a rebuild would do.
pub(crate) struct Plan {
    pub(super) from: String,
    /// The position of this node's errant transactions, if it has any.
    own: Option<Position>,
    /// Whether this node and the primary could be compared to find errant transactions.
    is_known: bool,
}

/// What the administrator is told before the confirmation.
pub(super) enum Warning<'a> {
    ErrantTransactions(&'a Position),
    /// The data that is deleted may have errant transactions.
    NotCompared,
}

impl Plan {
    pub(super) fn warning(&self, old: OldData) -> Option<Warning<'_>> {
        if let Some(position) = &self.own {
            return Some(Warning::ErrantTransactions(position));
        }
        (!self.is_known && old == OldData::Discard).then_some(Warning::NotCompared)
    }

    /// Whether the confirmation of `confirmed` holds for this plan: it has the same source, and no warning that is new.
    pub(super) fn is_covered_by(&self, confirmed: &Plan, old: OldData) -> bool {
        let before = confirmed.warning(old);
        let is_warned = match self.warning(old) {
            None => true,
            Some(Warning::ErrantTransactions(_)) => matches!(before, Some(Warning::ErrantTransactions(_))),
            Some(Warning::NotCompared) => matches!(before, Some(Warning::NotCompared)),
        };
        self.from == confirmed.from && is_warned
    }
}

pub(crate) fn plan(context: &ClusterContext, request: &Request) -> Result<Answer<Plan>> {
    let node = context.own_name.as_str();
    let overview = context.overview()?;
    context.require_service(node)?;
    let action = if request.trigger.is_automatic() {
        Action::AutomaticRebuild(node)
    } else {
        Action::Rebuild(node)
    };
    if let Some(obstacle) = obstacles(&Facts::of(context, &overview), action).first() {
        return Ok(Answer::No(obstacle.to_string()));
    }
    if let Some(reason) = LocalFacts::observe(context, &overview, request)?.refusal(node, request) {
        return Ok(Answer::No(reason));
    }
    let from = match donor(context, &overview, request)? {
        Answer::Yes(from) => from,
        Answer::No(reason) => return Ok(Answer::No(reason)),
    };
    // Reads the primary after this node, so that transactions which this node has just replicated do not look errant.
    let later = context.overview()?;
    let primary = later
        .members
        .iter()
        .find(|member| member.node != node && context.is_primary(&member.node));
    let both = overview.member(node).zip(primary);
    let both = both.filter(|(member, primary)| member.is_comparable() && primary.is_comparable());
    // The server's GTIDs do not cover data that an interrupted rebuild has set aside.
    let both = both.filter(|_| rebuild::is_whole(&context.resource, node));
    Ok(Answer::Yes(Plan {
        from,
        own: both.and_then(|(member, primary)| Overview::surplus(member, primary)),
        is_known: both.is_some(),
    }))
}

/// What only this node knows about its rebuild: its files, its disk space and its earlier attempts.
struct LocalFacts {
    /// Why its files cannot be replaced.
    obstacle: Option<String>,
    space: Space,
    has_old_data: bool,
    /// A node that is in standby, or needs a rebuild and comes first by name.
    preceding_node: Option<String>,
    /// See [`Journal::hold`].
    hold: Option<String>,
}

impl LocalFacts {
    fn observe(context: &ClusterContext, overview: &Overview, request: &Request) -> Result<LocalFacts> {
        let resource = &context.resource;
        let node = &context.own_name;
        let mut others = overview.members.iter().filter(|member| member.node != *node);
        let preceding =
            others.find(|member| context.is_paused(&member.node) || member.needs_rebuild() && member.node < *node);
        Ok(LocalFacts {
            obstacle: rebuild::obstacle(resource, node)?,
            space: Space::measure(resource, node, request.old)?,
            has_old_data: rebuild::has_old(resource, node)?,
            preceding_node: preceding.map(|member| member.node.clone()),
            hold: match Journal::load(context) {
                Ok(journal) => journal.hold(context.observed_at),
                Err(error) => Some(error.to_string()),
            },
        })
    }

    fn refusal(self, node: &str, request: &Request) -> Option<String> {
        let mut needed = self.space.needed_for_copy();
        if request.trigger.is_automatic() {
            needed = self.space.needed_unattended();
            if let Some(reason) = self.automatic_refusal(node, &request.trigger) {
                return Some(reason);
            }
        }
        if matches!(request.old, OldData::Keep | OldData::KeepUntilNextTime) && self.space.free <= needed {
            return Some(format!(
                "{node} has too little disk space to keep its current data beside the copy ({} MiB free, {} MiB needed). Free up \
                 space, or DELETE that data, including any that no other node has: baton rebuild {node} --discard-old",
                self.space.free >> 20,
                needed >> 20
            ));
        }
        self.obstacle
    }

    fn automatic_refusal(&self, node: &str, trigger: &Trigger) -> Option<String> {
        if *trigger == Trigger::Divergence {
            if let Some(other) = &self.preceding_node {
                return Some(format!(
                    "Waiting for {other}, which is in standby or must be rebuilt first"
                ));
            }
            if self.has_old_data {
                return Some("Data from an earlier rebuild is still kept in the data directory (see docs/rebuild.md): check it, then delete it".to_owned());
            }
        }
        Some(format!(
            "{}. Automatic rebuilds resume after: baton rebuild {node}",
            self.hold.as_ref()?
        ))
    }
}

/// Chooses a working replica, or else the primary. A node whose rows may differ, or whose files are damaged, is chosen only if the request
/// names it.
fn donor(context: &ClusterContext, overview: &Overview, request: &Request) -> Result<Answer<String>> {
    let node = context.own_name.as_str();
    let wanted = request.donor.as_deref();
    let is_primary = |name: &str| context.is_primary(name);
    let mut candidates: Vec<&str> = Vec::new();
    for member in &overview.members {
        let works = is_primary(&member.node) || member.is_consistent_replica() && context.topology().has_switchover();
        if works
            && member.node != node
            && member.silence().is_none()
            && wanted.is_none_or(|wanted| wanted == member.node)
        {
            candidates.push(&member.node);
        }
    }
    if wanted.is_none() {
        let compared = comparisons::Record::read(&context.configuration, &context.resource.id);
        candidates.retain(|name| is_primary(name) || !compared.may_differ(name));
    }
    // During a rolling upgrade, a copy from another release series may be unusable.
    let version = |name: &str| overview.member(name).and_then(Member::version);
    let is_other_series = |name: &str| {
        version(node)
            .zip(version(name))
            .and_then(|(own, other)| Series::of(own, other))
            .is_some()
    };
    candidates.sort_by_key(|name| (is_other_series(name), is_primary(name)));
    let mut reason = match wanted {
        Some(wanted) => format!("{wanted} cannot be the donor for {node}: baton explain {wanted}"),
        None => "No other node can be the donor: baton explain".to_owned(),
    };
    for name in candidates {
        let mut obstacle = rebuild::obstacle_at(&context.resource, node, name)?;
        if let Some(damage) = overview
            .member(name)
            .and_then(Member::damage)
            .filter(|_| wanted.is_none())
        {
            obstacle = Some(format!(
                "On {name}, {}. To copy it nevertheless: baton rebuild {node} --from {name}",
                damage.subject()
            ));
        }
        if obstacle.is_none() && request.trigger.is_automatic() {
            obstacle = rebuild::late_failure(&context.resource, node, name)?;
        }
        match obstacle {
            None => return Ok(Answer::Yes(name.to_owned())),
            Some(obstacle) => reason = obstacle,
        }
    }
    Ok(Answer::No(reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmation_holds_until_there_is_a_new_warning_or_another_source() {
        let plan = |from: &str, own: Option<&str>, is_known| Plan {
            from: from.to_owned(),
            own: own.map(|own| Position::parse(own).unwrap()),
            is_known,
        };
        let clean = plan("n1", None, true);
        let ahead = plan("n1", Some("0-1-953"), true);
        let unknown = plan("n1", None, false);
        let covers = |confirmed: &Plan, now: &Plan| {
            [OldData::Keep, OldData::Discard].map(|old| now.is_covered_by(confirmed, old))
        };
        for warned in [&ahead, &unknown] {
            assert_eq!(covers(warned, &clean), [true, true]);
            assert_eq!(covers(warned, warned), [true, true]);
        }
        assert_eq!(covers(&clean, &ahead), [false, false]);
        assert_eq!(covers(&unknown, &ahead), [false, false]);
        assert_eq!(covers(&clean, &plan("n3", None, true)), [false, false]);
        // The server has stopped meanwhile, as it does after an interrupted rebuild has put the node in standby.
        assert_eq!(covers(&clean, &unknown), [true, false]);
        assert_eq!(covers(&ahead, &unknown), [true, false]);
    }

    #[test]
    fn automatic_rebuilds_have_more_conditions_than_an_administrator() {
        let healing = Trigger::SelfHealing {
            cause: String::new(),
            follows_failover: false,
        };
        let refused = |change: fn(&mut LocalFacts)| {
            [Trigger::Administrator, healing.clone(), Trigger::Divergence].map(|trigger| {
                let mut facts = LocalFacts {
                    obstacle: None,
                    space: Space {
                        free: 701,
                        tables: 500,
                        binlogs: 150,
                    },
                    has_old_data: false,
                    preceding_node: None,
                    hold: None,
                };
                change(&mut facts);
                let request = Request {
                    trigger,
                    donor: None,
                    old: OldData::Keep,
                    max_rate: None,
                };
                facts.refusal("n2", &request).is_some()
            })
        };
        assert_eq!(refused(|_| {}), [false; 3]);
        assert_eq!(refused(|facts| facts.space.free = 550), [true; 3]);
        assert_eq!(refused(|facts| facts.space.free = 600), [false, true, true]);
        assert_eq!(refused(|facts| facts.hold = Some(String::new())), [false, true, true]);
        assert_eq!(refused(|facts| facts.has_old_data = true), [false, false, true]);
    }
}
