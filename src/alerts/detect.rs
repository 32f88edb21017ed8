//! Decides which alerts a series of snapshots calls for.

use std::collections::BTreeMap;
use std::time::Duration;

use super::alert::{Alert, Event, problem_title, promotion_details, promotion_title};
use super::ledger::{Ledger, OpenProblem, Topic};
use crate::code::Code;
use crate::health::Health;
use crate::health::model::{Backups, Problem, ProblemKind, Row, Service, Summary};
use crate::health::snapshot::Snapshot;
use crate::sys::clock;

/// Standby and maintenance mode are intentional, so they raise an alert only after this long, in case they were forgotten.
const MAINTENANCE_DELAY: Duration = Duration::from_hours(1);
/// The most that one snapshot adds to or subtracts from a problem's duration, after a gap in the observations.
const LONGEST_STEP: Duration = Duration::from_secs(15);
/// Longer texts are cut.
const DETAIL_CHARACTERS: usize = 1000;

/// Filters out transient problems, such as those during a failover.
#[derive(Default)]
pub(super) struct Detector {
    levels: BTreeMap<Topic, Level>,
    last_uptime: Option<Duration>,
}

struct Level {
    /// Rises while the problem is present and falls while it is absent, so a problem that comes and goes is reported once.
    duration: Duration,
    /// Seconds since 1970.
    first_seen: i64,
    last_seen: i64,
}

impl Detector {
    /// Updates the duration of each problem. Every node does this, so that a new sender does not start counting from zero.
    pub(super) fn observe(&mut self, snapshot: &Snapshot, ledger: &Ledger, delay: Duration) {
        let uptime = Duration::from_millis(snapshot.uptime_millis);
        let now = snapshot.unix_seconds;
        let step = self.last_uptime.replace(uptime).map(|last| uptime.saturating_sub(last));
        let step = step.unwrap_or_default().min(LONGEST_STEP);
        let present = topics(&snapshot.status);
        let is_open = |topic: &Topic| ledger.open.iter().any(|open| open.topic == *topic);
        for (topic, level) in &mut self.levels {
            if present.contains_key(topic) {
                level.duration = (level.duration + step).min(threshold(topic, delay));
                level.last_seen = now;
            } else if ledger
                .open
                .iter()
                .any(|open| open.topic == *topic && !can_have_ended(open, snapshot))
            {
                level.last_seen = now;
            } else {
                level.duration = level.duration.min(delay).saturating_sub(step);
            }
        }
        self.levels
            .retain(|topic, level| present.contains_key(topic) || is_open(topic) || !level.duration.is_zero());
        for topic in present.keys().chain(ledger.open.iter().map(|open| &open.topic)) {
            self.levels.entry(topic.clone()).or_insert(Level {
                duration: if is_open(topic) { delay } else { Duration::ZERO },
                first_seen: now,
                last_seen: now,
            });
        }
    }

    /// The alerts that are due after [`Detector::observe`]. The ledger records them as announced.
    pub(super) fn raise(&self, snapshot: &Snapshot, ledger: &mut Ledger, delay: Duration) -> Vec<Alert> {
        let mut alerts = promotions(snapshot, ledger);
        let present = topics(&snapshot.status);
        for (topic, level) in &self.levels {
            let open = ledger.open.iter().position(|open| open.topic == *topic);
            match (open, present.get(topic)) {
                (None, Some(problems)) if level.duration >= threshold(topic, delay) => {
                    let alert = problem_alert(snapshot, topic, problems);
                    ledger.open.push(OpenProblem {
                        topic: topic.clone(),
                        since: level.first_seen,
                        codes: alert.codes.clone(),
                    });
                    alerts.push(alert);
                }
                (Some(index), None) if level.duration.is_zero() && can_have_ended(&ledger.open[index], snapshot) => {
                    alerts.push(resolved_alert(snapshot, &ledger.open.remove(index), level.last_seen));
                }
                _ => {}
            }
        }
        ledger.owes_all_clear |= alerts.iter().any(|alert| alert.event == Event::Failover);
        let status = &snapshot.status;
        if ledger.owes_all_clear && snapshot.is_complete && status.failover_safe && status.service == Service::Available
        {
            ledger.owes_all_clear = false;
            alerts.push(all_clear(snapshot));
        }
        for (alert, number) in alerts
            .iter_mut()
            .zip(1..)
            .filter(|(alert, _)| alert.promotion.is_none())
        {
            alert.id += &format!("-{number}");
        }
        alerts.extend(repairs(snapshot, ledger));
        alerts
    }
}

fn repairs(snapshot: &Snapshot, ledger: &mut Ledger) -> Vec<Alert> {
    if !snapshot.is_complete {
        return Vec::new();
    }
    let oldest_first = || snapshot.repairs.iter().rev();
    let latest = oldest_first().map(|repair| (repair.node.clone(), repair.number));
    // Repairs from before the alerts were configured are not news.
    let Some(announced) = ledger.repairs.replace(latest.collect()) else {
        return Vec::new();
    };
    let mut alerts = Vec::new();
    for repair in oldest_first().filter(|repair| announced.get(&repair.node) < Some(&repair.number)) {
        let node = &repair.node;
        let number = repair.number;
        alerts.push(Alert {
            id: format!("{}-repair-{node}-{number}", snapshot.status.resource),
            node: Some(node.clone()),
            codes: vec![Code::SelfHealing],
            details: vec![format!("At {}: {}.", repair.at, repair.description), verdict(snapshot)],
            ..alert(snapshot, Event::Resolved, format!("Repaired automatically: {node}"))
        });
    }
    alerts
}

/// The alert that redundancy is restored after a failover.
fn all_clear(snapshot: &Snapshot) -> Alert {
    let title = "All clear: the cluster is ready for another failover".to_owned();
    Alert {
        details: vec![verdict(snapshot)],
        ..alert(snapshot, Event::Resolved, title)
    }
}

fn threshold(topic: &Topic, delay: Duration) -> Duration {
    match topic.kind {
        ProblemKind::Maintenance => MAINTENANCE_DELAY.max(delay),
        _ => delay,
    }
}

/// The current problems by topic. The two cluster-wide topics need no separate text, because the verdict describes them.
fn topics(status: &Summary) -> BTreeMap<Topic, Vec<&Problem>> {
    let mut topics: BTreeMap<Topic, Vec<&Problem>> = BTreeMap::new();
    for problem in status.alarming() {
        // Pacemaker tries a failed fence device on one node after the other.
        let node = problem
            .node
            .clone()
            .filter(|_| problem.kind != ProblemKind::FenceDevice);
        let kind = problem.kind;
        topics.entry(Topic { kind, node }).or_default().push(problem);
    }
    let cluster_topic = |kind| Topic { kind, node: None };
    if status.service != Service::Available {
        topics.insert(cluster_topic(ProblemKind::NoPrimary), status.problems.iter().collect());
    } else if !status.failover_safe && status.problems.iter().all(|problem| problem.code == Code::DataDiffers) {
        topics.insert(cluster_topic(ProblemKind::FailoverUnsafe), Vec::new());
    }
    topics
}

/// Whether the absence of a problem means that it has ended. A worse problem may hide it, or this node may be unable to see it.
fn can_have_ended(open: &OpenProblem, snapshot: &Snapshot) -> bool {
    let topic = &open.topic;
    let status = &snapshot.status;
    let row = topic.node.as_deref().and_then(|node| status.row(node));
    let works = row.is_none_or(Row::works);
    match topic.kind {
        _ if !snapshot.is_complete || is_unknown(open, snapshot) => false,
        ProblemKind::FailoverUnsafe => status.failover_safe,
        ProblemKind::NodeOffline => true,
        ProblemKind::SemiSync if !status.problems.is_empty() => {
            works && status.nodes.iter().any(|row| row.acknowledges)
        }
        _ => works,
    }
}

/// Whether the report or record that showed this problem cannot be read now.
fn is_unknown(open: &OpenProblem, snapshot: &Snapshot) -> bool {
    const REPORTED_BY_SERVICE: [Code; 3] = [Code::CorruptFiles, Code::RepeatedCrashes, Code::BackupFailed];
    let status = &snapshot.status;
    match (open.topic.kind, &open.topic.node) {
        (ProblemKind::Backup, _) if status.has_unknown_backups() => true,
        (ProblemKind::DataDiffers, _) => status.has_unreadable_state(),
        (ProblemKind::NodeOffline, _) | (_, None) => false,
        (_, Some(node)) => {
            let is_reported_by_service = open.codes.iter().any(|code| REPORTED_BY_SERVICE.contains(code));
            let mut notices = status.notices.iter();
            is_reported_by_service && snapshot.without_report.contains(node)
                || notices.any(|notice| notice.code == Code::UnreadableReport && notice.node.as_ref() == Some(node))
        }
    }
}

fn alert(snapshot: &Snapshot, event: Event, title: String) -> Alert {
    let status = &snapshot.status;
    let nodes = status.nodes.iter().map(|row| row.node.clone()).collect();
    Alert::new(event, title, &status.resource, nodes, snapshot.unix_seconds)
}

fn verdict(snapshot: &Snapshot) -> String {
    let time = clock::stamp_of(snapshot.unix_seconds);
    let summary = snapshot.status.summary.join(" ");
    shortened(&format!("At {time}: {summary}"))
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(DETAIL_CHARACTERS) {
        Some((end, _)) => format!("{} ...", &text[..end]),
        None => text.to_owned(),
    }
}

fn promotions(snapshot: &Snapshot, ledger: &mut Ledger) -> Vec<Alert> {
    // Without quorum, this node's history may be outdated.
    if !snapshot.is_complete {
        return Vec::new();
    }
    // Promotions from before the alerts were configured are not news.
    let announced = ledger.epoch.replace(snapshot.recorded_epoch).unwrap_or(u64::MAX);
    let mut alerts = Vec::new();
    for promotion in snapshot.history.iter().rev() {
        if promotion.epoch <= announced || promotion.epoch > snapshot.recorded_epoch || promotion.from.is_none() {
            continue;
        }
        let (event, severity) = match (promotion.is_planned(), promotion.proven) {
            (true, true) => (Event::Switchover, Health::Fine),
            (false, true) => (Event::Failover, Health::Degraded),
            (_, false) => (Event::Failover, Health::Critical),
        };
        alerts.push(Alert {
            id: format!(
                "{}-epoch-{}-{}",
                snapshot.status.resource, promotion.epoch, promotion.at
            ),
            severity,
            node: Some(promotion.to.clone()),
            details: vec![promotion_details(promotion), verdict(snapshot)],
            promotion: Some(promotion.clone()),
            ..alert(snapshot, event, promotion_title(promotion))
        });
    }
    alerts
}

fn problem_alert(snapshot: &Snapshot, topic: &Topic, problems: &[&Problem]) -> Alert {
    let mut alert = alert(
        snapshot,
        Event::Problem,
        problem_title(topic.kind, topic.node.as_deref()),
    );
    alert.kind = Some(topic.kind);
    alert.node = topic.node.clone();
    alert.severity = match topic.kind {
        ProblemKind::NoPrimary => Health::Critical,
        _ => Health::Degraded,
    };
    match topic.kind {
        ProblemKind::NoPrimary => alert.codes.push(Code::NoPrimary),
        ProblemKind::FailoverUnsafe => alert.codes.push(Code::FailoverUnsafe),
        _ => {}
    }
    // First, because a problem's text may end with a colon that introduces its command.
    alert.details.push(verdict(snapshot));
    for problem in problems {
        if !alert.codes.contains(&problem.code) {
            alert.codes.push(problem.code);
        }
        let place = problem
            .node
            .as_ref()
            .map(|node| format!("{node}: "))
            .unwrap_or_default();
        alert.details.push(shortened(&format!("{place}{}", problem.problem)));
        if !problem.rows.is_empty() {
            alert.details.push(shortened(&problem.rows.join("\n")));
        }
        // While Pacemaker is fencing, the problem has no command yet, and no second alert follows if that fails.
        if let (Code::NodeLost, Some(node), None) = (problem.code, &problem.node, &problem.next) {
            alert.details.push(format!(
                "If `baton status` shows that the fencing has failed, make sure that {node} is powered off, and only then \
                 run: baton confirm-off {node}"
            ));
        }
        let commands = problem.next.iter().flat_map(|next| next.lines());
        alert.next.extend(commands.map(str::to_owned));
    }
    if topic.kind == ProblemKind::Backup {
        alert
            .details
            .extend(snapshot.status.backups.as_ref().map(Backups::describe));
    }
    if alert.next.is_empty() {
        alert.next.push("baton status".to_owned());
    }
    alert
}

fn resolved_alert(snapshot: &Snapshot, open: &OpenProblem, last_seen: i64) -> Alert {
    let lasted = match (last_seen - open.since).max(0) {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} minutes", seconds / 60),
        seconds => format!("{} hours", seconds / 3600),
    };
    Alert {
        kind: Some(open.topic.kind),
        node: open.topic.node.clone(),
        codes: open.codes.clone(),
        details: vec![format!("The problem lasted about {lasted}."), verdict(snapshot)],
        ..alert(snapshot, Event::Resolved, format!("Resolved: {}", open.title()))
    }
}
