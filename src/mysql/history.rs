//! The last promotions, for `baton history`. They are kept in the cluster's configuration: every node has them, also months
//! later, when the logs are gone.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::state::Epoch;
use super::stored;
use crate::cluster::configuration::Configuration;
use crate::cluster::timeline::{ASKED, LOST, Mark, Reader, WITHDRAWN};
use crate::sys::clock;

/// How many are kept.
const KEPT: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Promotion {
    /// Number of the epoch that this promotion started.
    pub(crate) epoch: u64,
    /// Time of the promotion, in RFC 3339 format (UTC).
    pub(crate) at: String,
    /// The former primary; null for the first promotion.
    pub(crate) from: Option<String>,
    /// The new primary.
    pub(crate) to: String,
    /// Why the primary changed; the wording may change.
    pub(crate) cause: String,
    /// Whether it was proven that no committed transaction was lost.
    pub(crate) proven: bool,
    /// The timeline: milliseconds since the first phase, and a description.
    #[serde(default)]
    pub(crate) phases: Vec<(u64, String)>,
}

impl Promotion {
    /// The promotion that opened an epoch. `log` is that of the new primary, and ends soon after the promotion.
    pub(crate) fn of(epoch: &Epoch, resource: &str, log: &str) -> Promotion {
        let former = epoch.former.as_deref().unwrap_or_default();
        let marks = Reader::new(resource).marks(log, &epoch.node, clock::month());
        let mut phases = phases(&marks, former);
        phases.retain(|(_, phase)| epoch.proven || phase != PROVEN);
        Promotion {
            epoch: epoch.number,
            at: epoch.opened_at.clone(),
            from: epoch.former.clone(),
            to: epoch.node.clone(),
            cause: epoch.cause.clone(),
            proven: epoch.proven,
            phases,
        }
    }

    /// How long it took, if `baton switchover` asked for it.
    pub(crate) fn planned_pause(&self) -> Option<Duration> {
        let ((_, cause), (millis, _)) = (self.phases.first()?, self.phases.last()?);
        (cause == PLANNED).then(|| Duration::from_millis(*millis))
    }
}

const PLANNED: &str = "a switchover was asked for";
const PROVEN: &str = "nothing was missing";
const PROMOTED: &str = "the new primary took writes";
const REACHED: &str = "the address was there";

/// What a mark means for a failover, and whether that may have been its cause. `former` was the primary before.
fn meaning(mark: &Mark, former: &str) -> Option<(&'static str, bool)> {
    let what = mark.what.as_str();
    let meaning = match mark.phase {
        "noticed" if what.starts_with(ASKED) => (PLANNED, true),
        "noticed" if what.strip_prefix(WITHDRAWN) == Some(former) => ("the server had failed", true),
        "noticed" if what == LOST => ("a node was lost", true),
        "fence asked" => ("fencing was asked for", false),
        "fenced" if what.ends_with(": OK") => ("the lost node was proven off", false),
        "reported" => ("the replicas had reported", false),
        "promoting" if what.starts_with("safety proven") => (PROVEN, false),
        "promoted" => (PROMOTED, false),
        "address up" if what.starts_with("0 ") => (REACHED, false),
        _ => return None,
    };
    Some(meaning)
}

/// What led to the last promotion in a log: from what began it until clients reach the new primary.
fn phases(marks: &[Mark], former: &str) -> Vec<(u64, String)> {
    let steps = marks.iter().filter_map(|mark| Some((mark.at, meaning(mark, former)?)));
    let steps: Vec<_> = steps.map(|(at, (phase, begins))| (at, phase, begins)).collect();
    let Some(promoted) = steps.iter().rposition(|(_, phase, _)| *phase == PROMOTED) else {
        return Vec::new();
    };
    let begins = |index: usize| steps[index].2;
    let first = (0..promoted).rfind(|index| begins(*index) && (*index == 0 || !begins(index - 1)));
    let first = first.unwrap_or(promoted);
    let reached = steps.get(promoted + 1).is_some_and(|(_, phase, _)| *phase == REACHED);
    let own = &steps[first..=promoted + usize::from(reached)];
    let since =
        |at: time::OffsetDateTime| u64::try_from((at - steps[first].0).whole_milliseconds()).unwrap_or_default();
    own.iter()
        .map(|(at, phase, _)| (since(*at), (*phase).to_owned()))
        .collect()
}

/// Adds a promotion to those that are kept; none if it is there already.
pub(crate) fn with(mut kept: Vec<Promotion>, promotion: Promotion) -> Option<Vec<Promotion>> {
    if kept.iter().any(|known| known.epoch >= promotion.epoch) {
        return None;
    }
    kept.push(promotion);
    let old = kept.len().saturating_sub(KEPT);
    Some(kept.split_off(old))
}

/// The promotions that are kept, the last one at the end. One that is too young to be kept is there without its phases.
pub(crate) fn read(configuration: &Configuration, resource: &str) -> Vec<Promotion> {
    let mut kept = stored::history(configuration, resource).unwrap_or_default();
    let epoch = stored::epoch(configuration, resource).unwrap_or_default();
    let young = epoch.and_then(|epoch| with(kept.clone(), Promotion::of(&epoch, resource, "")));
    kept = young.unwrap_or(kept);
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "\
Dec 19 09:00:00.000 n2 baton-floating-ip(db-ip)[7] info: start ended with 0 after 9 ms
Dec 19 17:41:02.000 n2 pacemaker-attrd     [135] (update_attr_on_host) notice: Setting master-db[n1] in instance_attributes: 100000 -> -INFINITY | from n1 with no write delay
Dec 19 17:41:02.300 n2 baton-mysql(db)[2204] info: phase report position: took 60 ms
Dec 19 17:41:02.500 n2 pacemaker-controld  [137] (log_executor_event) notice: Result of promote operation for db on n2: OK | graph action
Dec 19 17:41:02.700 n2 baton-floating-ip(db-ip)[9] info: start ended with 0 after 9 ms
Dec 19 17:41:03.000 n2 baton-mysql(db)[2204] info: something else";

    fn promotion(epoch: u64) -> Promotion {
        Promotion {
            epoch,
            at: String::new(),
            from: None,
            to: "n2".to_owned(),
            cause: String::new(),
            proven: true,
            phases: Vec::new(),
        }
    }

    #[test]
    fn the_phases_of_the_last_promotion_are_found_in_the_log() {
        let marks = Reader::new("db").marks(LOG, "n2", (2026, time::Month::December));
        let phases = phases(&marks, "n1");
        let times: Vec<u64> = phases.iter().map(|(millis, _)| *millis).collect();
        assert_eq!(times, [0, 300, 500, 700], "{phases:?}");
        assert_eq!(phases[0].1, "the server had failed");
    }

    #[test]
    fn only_a_proven_promotion_says_that_nothing_was_missing() {
        let log = LOG.replace("phase report position", "phase prove");
        for proven in [true, false] {
            let epoch = Epoch {
                proven,
                former: Some("n1".to_owned()),
                ..crate::mysql::decide::tests::epoch("n2", 2, "")
            };
            let phases = Promotion::of(&epoch, "db", &log).phases;
            assert_eq!(phases.iter().any(|(_, phase)| phase == PROVEN), proven);
        }
    }

    #[test]
    fn the_last_twenty_are_kept_once() {
        let mut kept = Vec::new();
        for epoch in 1..30 {
            kept = with(kept, promotion(epoch)).unwrap();
        }
        assert_eq!((kept.len(), kept[0].epoch), (KEPT, 10));
        assert_eq!(with(kept, promotion(29)), None);
    }
}
