//! The resource as an administrator's commands see it: the servers of all nodes at once, outside of any action.

use std::time::Duration;

use crate::cluster::configuration::{Configuration, Resource};
use crate::error::{Error, Result};
use crate::mysql::agent::host::Host;
use crate::mysql::config::{self, Config};
use crate::mysql::decide::monitor::{Prospect, may_take_over};
use crate::mysql::decide::reason::Reason;
pub(crate) use crate::mysql::decide::takeover::Takeover;
use crate::mysql::decide::takeover::{Candidate, takeover};
pub(crate) use crate::mysql::gtid::Position;
use crate::mysql::node::ClusterState;
use crate::mysql::server::observe;
use crate::mysql::state::{AckerStatus, Answer, Epoch, Link, Request, Seen, Server, Thread};
pub(crate) use crate::mysql::state::{Backlog, Condition, Cure, LongTransaction};
use crate::mysql::stored;

const TOO_EARLY: &str = "the question ended too early";

pub(crate) struct Overview {
    pub(super) config: Config,
    instances: Option<usize>,
    /// The cluster option that blocks all promotions.
    unreadable: Option<String>,
    pub(crate) epoch: Option<Epoch>,
    pub(crate) members: Vec<Member>,
    /// Why the agents could not be asked what they found wrong.
    pub(crate) unheard: Option<Error>,
}

/// One node of the resource.
pub(crate) struct Member {
    pub(crate) node: String,
    /// The node that it replicates from.
    pub(crate) source: Option<String>,
    pub(super) server: std::result::Result<Server, String>,
    status: Option<AckerStatus>,
    /// Commits of the primary may wait for it.
    pub(crate) acknowledges: bool,
    pub(crate) condition: Option<Condition>,
    /// What its agent measured last, unless the applier has caught up since.
    pub(crate) backlog: Option<Backlog>,
}

impl Overview {
    /// Asks the servers of these nodes, all at the same time, and what the agents said last. `patience`: how long a server may take
    /// for an answer; a node that is off is given up after that, too.
    ///
    /// # Errors
    /// When the resource's parameters are not valid.
    pub(crate) fn gather<'a>(
        resource: &Resource,
        configuration: &Configuration,
        own_name: &str,
        nodes: &'a [String],
        patience: Duration,
    ) -> Result<Overview> {
        let (context, config) = config::of(resource, own_name, 2 * patience)?;
        let epoch = stored::epoch(configuration, &resource.id).unwrap_or_default();
        let (servers, said, mut backlogs) = std::thread::scope(|scope| {
            let config = &config;
            let ask = |node: &'a String| scope.spawn(move || server_of(config, node, node == own_name, patience));
            let asked: Vec<_> = nodes.iter().map(ask).collect();
            let host = || Host::open(&context, config, None);
            let conditions = scope.spawn(move || host()?.conditions());
            let backlogs = scope.spawn(move || host().and_then(|host| host.backlogs()).unwrap_or_default());
            let statuses = host().and_then(|host| host.acker_statuses());
            let conditions = conditions
                .join()
                .unwrap_or_else(|_| Err(Error::State(TOO_EARLY.to_owned())));
            let answer = |asked: std::thread::ScopedJoinHandle<'_, _>| {
                asked.join().unwrap_or_else(|_| Err(TOO_EARLY.to_owned()))
            };
            let said = statuses.and_then(|statuses| Ok((statuses, conditions?)));
            let servers: Vec<_> = asked.into_iter().map(answer).collect();
            (servers, said, backlogs.join().unwrap_or_default())
        });
        let ((mut statuses, mut conditions), unheard) = match said {
            Ok(said) => (said, None),
            Err(error) => (Default::default(), Some(error)),
        };
        let member = |(node, server): (&String, std::result::Result<Server, String>)| {
            let link = server.as_ref().ok().and_then(|server| server.link.as_ref());
            let status: Option<AckerStatus> = statuses.remove(node);
            // The node's own agent notices this a few seconds later.
            if status
                .as_ref()
                .is_some_and(|status| status.predates(node, epoch.as_ref()))
            {
                conditions.insert(node.clone(), Reason::OlderGeneration.condition());
            }
            let is_behind = server.as_ref().is_ok_and(|server| !server.gtids.pending().is_empty());
            Member {
                backlog: backlogs.remove(node).filter(|_| is_behind),
                node: node.clone(),
                source: link.map(|link| config.node_at(&link.source)),
                acknowledges: status.as_ref().zip(epoch.as_ref()).is_some_and(|(status, epoch)| {
                    let is_used = status.request == Request::Number(status.acker.number);
                    epoch.required > 0 && is_used && epoch.ackers.get(node) == Some(&status.acker.number)
                }),
                status,
                condition: conditions.remove(node),
                server,
            }
        };
        let members = nodes.iter().zip(servers).map(member).collect();
        Ok(Overview {
            instances: context.instances,
            unreadable: stored::unreadable(configuration, &resource.id),
            epoch,
            members,
            unheard,
            config,
        })
    }

    pub(crate) fn member(&self, node: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.node == node)
    }

    /// Whether this node is a replica that does all that replicas of this resource do.
    pub(crate) fn takes_part(&self, node: &str) -> bool {
        let acknowledges =
            |member: &Member| member.acknowledges || member.has_skipped() || !self.config.policy.semi_sync;
        self.member(node)
            .is_some_and(|member| member.replicates() && acknowledges(member))
    }

    /// What would happen on each of the other nodes if these were lost now.
    pub(crate) fn without<'a>(&'a self, lost: &[&str]) -> Vec<(&'a str, Takeover)> {
        let left = self
            .members
            .iter()
            .filter(|member| !lost.contains(&member.node.as_str()));
        let candidates: Vec<Candidate<'a>> = left.clone().filter_map(Member::candidate).collect();
        let silent = left.filter(|member| member.server.is_err());
        let silent: Vec<String> = silent.map(|member| member.node.clone()).collect();
        let decide = |candidate: &Candidate<'a>| {
            if let Some(problem) = &self.unreadable {
                return Takeover::Refused(Reason::Mistake(problem.clone()));
            }
            let others = candidates.iter().filter(|other| other.node != candidate.node);
            let others: Vec<Candidate<'a>> = others.copied().collect();
            takeover(
                *candidate,
                &others,
                &silent,
                self.epoch.as_ref(),
                self.config.policy,
                self.instances,
            )
        };
        let decide = |candidate: &Candidate<'a>| (candidate.node, decide(candidate));
        candidates.iter().map(decide).collect()
    }

    /// The nodes that are promoted only if somebody accepts a loss, and why. A quarantined one is, where there is no other.
    pub(crate) fn waiting_for_consent(&self) -> Vec<(&str, String)> {
        let outlooks = self.without(&[]);
        let condition = |node: &str| self.member(node)?.condition.as_ref();
        let waits = |(node, takeover): &(&str, Takeover)| match condition(node) {
            Some(condition) if condition.cure == Some(Cure::AcceptLoss) => Some(condition.reason.clone()),
            // Its agent may not have looked yet.
            _ => match takeover {
                Takeover::Refused(reason) if reason.yields_to_accepted_loss() => Some(reason.to_string()),
                Takeover::Refused(_) => None,
                Takeover::Safe | Takeover::Unproven => self.stopped_candidate(node),
            },
        };
        let is_refused = |(_, takeover): &(&str, Takeover)| matches!(takeover, Takeover::Refused(_));
        let waiting: Vec<_> = outlooks.iter().filter_map(|it| Some((it.0, waits(it)?))).collect();
        if !waiting.is_empty() || !outlooks.iter().all(is_refused) {
            return waiting;
        }
        let quarantined = |node| condition(node).filter(|condition| condition.quarantined);
        let nodes = outlooks.iter().map(|(node, _)| *node);
        nodes
            .filter_map(|node| Some((node, quarantined(node)?.reason.clone())))
            .collect()
    }

    /// Why a node's agent does not offer it for a promotion that it would carry out.
    fn stopped_candidate(&self, node: &str) -> Option<String> {
        let server = self.member(node)?.server.as_ref().ok()?;
        let link = server.link.as_ref()?;
        let reason = link.problem()?;
        let is_offered =
            !server.is_attached() || may_take_over(link, &reason, &Prospect::Promotable, self.config.policy);
        (!is_offered).then(|| reason.to_string())
    }

    /// Whether this node and another one each have transactions that the other lacks, so neither is promoted.
    pub(crate) fn has_diverged(&self, node: &str) -> bool {
        let outlooks = self.without(&[]);
        outlooks
            .iter()
            .any(|(name, takeover)| *name == node && matches!(takeover, Takeover::Refused(Reason::Diverged { .. })))
    }

    /// How many transactions `member` has not executed yet, compared with `primary`.
    pub(crate) fn distance(member: &Member, primary: &Member) -> Option<u64> {
        let (member, primary) = (member.server.as_ref().ok()?, primary.server.as_ref().ok()?);
        Some(member.gtids.distance_to(&primary.gtids))
    }

    /// What `member` has and `other` lacks; none where both have the same, or one does not answer.
    pub(crate) fn surplus(member: &Member, other: &Member) -> Option<Position> {
        let (member, other) = (member.server.as_ref().ok()?, other.server.as_ref().ok()?);
        Some(other.gtids.lacks(&member.gtids)).filter(|lacking| !lacking.is_empty())
    }
}

impl Member {
    /// Why the server cannot be asked.
    pub(crate) fn silence(&self) -> Option<&str> {
        self.server.as_ref().err().map(String::as_str)
    }

    /// Whether applications can write.
    pub(crate) fn is_writable(&self) -> bool {
        self.server.as_ref().is_ok_and(|server| !server.read_only)
    }

    /// What the server has executed.
    pub(crate) fn position(&self) -> Option<Position> {
        Some(self.server.as_ref().ok()?.gtids.resume_position())
    }

    pub(crate) fn gtid_domain(&self) -> Option<u32> {
        Some(self.server.as_ref().ok()?.gtid_domain)
    }

    pub(crate) fn version(&self) -> Option<&str> {
        Some(&self.server.as_ref().ok()?.version)
    }

    pub(crate) fn replicates(&self) -> bool {
        self.link()
            .is_some_and(|link| link.receiver == Thread::Running && link.applier == Thread::Running)
    }

    /// Whether this replica has all that its primary has, and nothing else, as soon as it has executed it.
    pub(crate) fn is_faithful(&self) -> bool {
        let is_whole = self.link().is_some_and(|link| link.filter.is_none());
        let condition = self.condition.as_ref();
        self.replicates() && is_whole && condition.is_none_or(|condition| condition.cure != Some(Cure::Rebuild))
    }

    /// How old the transaction is that this replica executes now.
    pub(crate) fn lag(&self) -> Option<Duration> {
        self.link()?.lag
    }

    pub(crate) fn is_quarantined(&self) -> bool {
        self.condition.as_ref().is_some_and(|condition| condition.quarantined)
    }

    fn has_skipped(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.skipped.is_some())
    }

    fn link(&self) -> Option<&Link> {
        self.server.as_ref().ok()?.link.as_ref()
    }

    fn candidate(&self) -> Option<Candidate<'_>> {
        Some(Candidate {
            node: &self.node,
            server: self.server.as_ref().ok()?,
            source: self.source.as_deref(),
            status: self.status.as_ref(),
            quarantined: self.is_quarantined(),
            incomplete: self
                .condition
                .as_ref()
                .is_some_and(|condition| condition.cure == Some(Cure::AcceptLoss)),
        })
    }
}

/// The local server is asked as the administrator: it answers also when the network or the replication account does not work.
fn server_of(config: &Config, node: &str, is_own: bool, patience: Duration) -> std::result::Result<Server, String> {
    if !is_own {
        return observe::remote(config, node, patience).map_err(|error| match error {
            // That the server was asked is clear here.
            Error::During { source, .. } => source.to_string(),
            other => other.to_string(),
        });
    }
    match observe::local(config, patience).map_err(|error| error.to_string())? {
        Seen::Running(_, Answer::Server(server)) => Ok(*server),
        Seen::Running(_, Answer::Silent(how) | Answer::Refused(how)) => Err(how),
        Seen::Absent => Err("no server runs".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::mysql::decide::tests::{epoch, server};

    fn overview(replication: &str, required: usize) -> Overview {
        let parameters = BTreeMap::from([("replication".to_owned(), replication.to_owned())]);
        let resource = Resource {
            id: "db".to_owned(),
            parameters,
            ..Resource::default()
        };
        let context = resource.context("n1", Duration::from_secs(1), config::PARAMS).unwrap();
        Overview {
            config: Config::from(&context).unwrap(),
            instances: Some(2),
            unreadable: None,
            epoch: Some(Epoch {
                required,
                ..epoch("n1", 3, "0-1-5")
            }),
            members: vec![Member {
                node: "n2".to_owned(),
                source: Some("n1".to_owned()),
                server: Ok(server()),
                status: None,
                acknowledges: required > 0,
                condition: None,
                backlog: None,
            }],
            unheard: None,
        }
    }

    #[test]
    fn a_replica_that_nobody_waits_for_takes_part_only_where_that_is_wanted() {
        assert!(overview("semi-sync", 1).takes_part("n2"));
        assert!(!overview("semi-sync", 0).takes_part("n2"));
        assert!(overview("async", 0).takes_part("n2"));
        assert!(!overview("async", 0).takes_part("n3"));
    }
}
