//! The verdict: whether clients can write, what a failover would do, and what is wrong.

use serde::{Deserialize, Serialize};

use super::backups::{self, Backups};
use super::failover::{self, Candidate, Outcome, Prediction};
use super::notices::notices;
use super::problems::{Problem, ProblemKind, problems};
use super::service::{self, Service};
use super::{Health, backlog, comparison, dual_primary};
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::mysql::admin::overview::{Access, Backlog, Member, Overview};
use crate::mysql::history;

/// Also what `baton status --json` prints. Fields may be added, none is renamed or removed.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Summary {
    /// Pacemaker resource ID of the database.
    pub(crate) resource: String,
    /// Overall health, matching the exit code.
    pub(crate) state: Health,
    /// The primary node; null if there is none. Of two primaries, the one with the virtual IP, or else the first.
    pub(crate) primary: Option<String>,
    /// Whether both nodes are meant to be writable.
    #[serde(default)]
    pub(crate) dual_primary: bool,
    /// Whether clients can write.
    pub(crate) service: Service,
    /// What happens if the primary is lost now, or what is about to happen if there is none.
    pub(crate) failover: Prediction,
    /// Whether the primary could fail now without losing a committed transaction.
    pub(crate) failover_safe: bool,
    /// Estimated seconds without writes if the primary's server crashed now; null if unknown, or without a successor.
    pub(crate) failover_seconds: Option<u64>,
    /// When `baton verify` last compared all rows, in RFC 3339 format (UTC); null if it never has.
    #[serde(default)]
    pub(crate) verified_at: Option<String>,
    /// Null unless `baton backup setup` was run.
    #[serde(default)]
    pub(crate) backups: Option<Backups>,
    /// The first two lines of the text output.
    pub(crate) summary: [String; 2],
    /// One entry for each database node.
    pub(crate) nodes: Vec<Row>,
    /// Current problems, most important first.
    pub(crate) problems: Vec<Problem>,
    /// Pending restarts, stopped events, failed hooks or backups, repeated failovers and nearly full disks. They do not affect `state`.
    pub(crate) notices: Vec<Problem>,
    #[serde(skip)]
    pub(crate) candidates: Vec<Candidate>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Row {
    /// Node name.
    pub(crate) node: String,
    /// See [node states](concepts.md#node-states).
    pub(crate) role: Role,
    /// Whether the node is meant to replicate now. A single primary is not, and neither is a node in standby or its only peer.
    #[serde(default)]
    pub(crate) should_replicate: bool,
    /// Whether both replication threads run, no filter is set, and the data needs no rebuild.
    pub(crate) replicating: bool,
    /// Whether this replica sends semi-sync acknowledgements.
    pub(crate) acknowledges: bool,
    /// Replication lag in seconds; null for a single primary or if unknown.
    pub(crate) seconds_behind: Option<u64>,
    /// Transactions behind the primary or the peer; null for a single primary or if unknown.
    pub(crate) transactions_behind: Option<u64>,
    /// Null unless the applier is more than one monitor interval behind.
    pub(crate) backlog: Option<Backlog>,
    /// Microseconds that this node's [probes](slow-nodes.md) have recently taken; null if unknown.
    #[serde(default)]
    pub(crate) probe_latency_us: Option<u64>,
    /// Microseconds that this primary's commits have recently waited for a semi-sync acknowledgement; null if none has.
    #[serde(default)]
    pub(crate) ack_latency_us: Option<u64>,
}

/// The names in JSON are released, and some differ from those in the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    /// The promoted node.
    Primary,
    /// Replicates from another node.
    Replica,
    /// Neither serves clients nor is promoted until it is rebuilt.
    Quarantined,
    /// Writable although it is not the primary.
    Writable,
    /// Has no replication source.
    #[serde(rename = "waits")]
    Detached,
    /// Its server is down, hung, or rejects the other nodes.
    #[serde(rename = "no answer")]
    Unreachable,
    /// In standby.
    #[serde(rename = "paused")]
    Standby,
    /// Is joining the cluster.
    #[serde(rename = "joins")]
    Joining,
    /// Offline.
    #[serde(rename = "off")]
    Offline,
    /// Gone, and not fenced yet.
    Lost,
}

/// The part of the verdict that depends on the agent.
pub(super) struct Assessment {
    pub(super) service: Service,
    pub(super) primary: Option<String>,
    pub(super) failover: Prediction,
    pub(super) summary: [String; 2],
    pub(super) nodes: Vec<Row>,
    pub(super) candidates: Vec<Candidate>,
}

fn assess(context: &ClusterContext, overview: &Overview) -> Assessment {
    let (service, primary) = service::assess(context, overview);
    let now = (service, primary.as_deref());
    let candidates = failover::candidates(context, overview, primary.as_deref().as_slice());
    let failover = failover::predict(context, overview, now, &candidates);
    let row = |node: &String| row(context, overview, node, primary.as_deref());
    Assessment {
        summary: [
            service::headline(context, overview, service, primary.as_deref().unwrap_or_default()),
            failover::describe(context, overview, now, &failover),
        ],
        nodes: context.nodes().iter().map(row).collect(),
        service,
        primary,
        failover,
        candidates,
    }
}

pub(crate) fn summarize(context: &ClusterContext, overview: &Overview) -> Summary {
    let Assessment {
        service,
        primary,
        failover,
        summary,
        nodes,
        candidates,
    } = match context.topology() {
        Topology::DualPrimary => dual_primary::assess(context, overview),
        Topology::Standalone | Topology::SinglePrimary => assess(context, overview),
    };
    let problems = problems(context, overview, (service, primary.as_deref()));
    let failover_safe = primary.is_some() && service != Service::PrimaryLost && failover.outcome == Outcome::Lossless;
    let state = match service {
        Service::Available if failover_safe && problems.is_empty() => Health::Fine,
        Service::Available => Health::Degraded,
        _ => Health::Critical,
    };
    let mut failover_seconds = None;
    if service.is_writable()
        && let Some(successor) = failover.successors.first().and_then(|node| overview.member(node))
    {
        failover_seconds =
            backlog::failover_seconds(successor, &history::read(&context.configuration, &context.resource.id));
    }
    Summary {
        resource: context.resource.id.clone(),
        dual_primary: context.topology() == Topology::DualPrimary,
        summary,
        nodes,
        state,
        service,
        failover,
        failover_safe,
        failover_seconds,
        verified_at: comparison::record(context).at,
        backups: backups::status(context, &overview.backups),
        problems,
        notices: notices(context, overview),
        candidates,
        primary,
    }
}

impl Role {
    pub(crate) const ALL: [Role; 10] = [
        Role::Primary,
        Role::Replica,
        Role::Quarantined,
        Role::Writable,
        Role::Detached,
        Role::Unreachable,
        Role::Standby,
        Role::Joining,
        Role::Offline,
        Role::Lost,
    ];

    /// The name for people.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Role::Primary => "primary",
            Role::Replica => "replica",
            Role::Quarantined => "quarantined",
            Role::Writable => "writable",
            Role::Detached => "detached",
            Role::Unreachable => "unreachable",
            Role::Standby => "standby",
            Role::Joining => "joining",
            Role::Offline => "offline",
            Role::Lost => "lost",
        }
    }
}

impl Row {
    pub(crate) fn is_working_replica(&self) -> bool {
        self.role == Role::Replica && self.replicating
    }

    /// Whether the server has a role, and replicates if it should.
    pub(crate) fn works(&self) -> bool {
        self.is_working_replica() || self.role == Role::Primary && (self.replicating || !self.should_replicate)
    }
}

impl Summary {
    pub(crate) fn row(&self, node: &str) -> Option<&Row> {
        self.nodes.iter().find(|row| row.node == node)
    }

    /// The problems, and the notices that need attention soon.
    pub(crate) fn alarming(&self) -> impl Iterator<Item = &Problem> {
        let notices = self.notices.iter().filter(|notice| notice.kind != ProblemKind::Other);
        self.problems.iter().chain(notices)
    }

    pub(crate) fn problems_of<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Problem> {
        let problems = self.problems.iter();
        problems.filter(move |problem| problem.node.as_deref() == Some(node))
    }
}

pub(super) fn row(context: &ClusterContext, overview: &Overview, node: &str, primary: Option<&str>) -> Row {
    let member = overview.member(node);
    let is_primary = primary == Some(node);
    let primary = primary.and_then(|primary| overview.member(primary));
    let replica = member.filter(|_| !is_primary);
    let behind = replica
        .zip(primary)
        .and_then(|(member, primary)| Overview::distance(member, primary));
    let role = role(context, member, node, is_primary);
    let latency = member.and_then(|member| super::latency::current(context, member));
    Row {
        probe_latency_us: latency.map(|it| it.probe_us),
        ack_latency_us: latency.and_then(|it| it.ack_us).filter(|_| is_primary),
        node: node.to_owned(),
        role,
        should_replicate: !matches!(role, Role::Primary | Role::Standby),
        replicating: replica.is_some_and(Member::is_faithful),
        acknowledges: replica.is_some_and(|member| member.acknowledges),
        seconds_behind: replica.and_then(Member::lag).map(|lag| lag.as_secs()),
        transactions_behind: behind,
        backlog: replica.and_then(|member| member.backlog.clone()),
    }
}

fn role(context: &ClusterContext, member: Option<&Member>, node: &str, is_primary: bool) -> Role {
    let known = context.cluster.as_ref().ok().and_then(|status| status.node(node));
    match (known, member) {
        (Some(node), _) if node.unclean && !node.online => Role::Lost,
        (Some(node), _) if !node.online => Role::Offline,
        (Some(node), _) if node.pending => Role::Joining,
        (Some(node), _) if node.standby => Role::Standby,
        _ if is_primary => Role::Primary,
        (_, Some(member)) if member.access != Access::Open || member.silence().is_some() => Role::Unreachable,
        (_, Some(member)) if member.is_quarantined() => Role::Quarantined,
        (_, Some(member)) if member.is_writable() => Role::Writable,
        (_, Some(member)) if member.source.is_none() => Role::Detached,
        _ => Role::Replica,
    }
}
