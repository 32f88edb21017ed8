//! What follows from the connectivity check. A node yields only to one that reaches the address, so an address that fails for
//! all nodes changes nothing.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::monitor::{Readable, Score, Verdict};
use super::reason::Reason;
use super::score;
use crate::mysql::state::Server;

/// Long enough for the primary to be found cut off, and to be demoted.
const REPLACED: Duration = Duration::from_secs(15);

/// If the address has failed for all nodes, the others have noticed that by then.
const LOST_AFTER: Duration = Duration::from_secs(5);
/// A flapping link does not get there.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// What a node tells the others about its pings. In between these two, it tells nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replies {
    Stable,
    Lost,
}

impl Replies {
    /// `last_failure`: how long ago a ping was not answered.
    pub(crate) fn after_answer(last_failure: Option<Duration>) -> Option<Replies> {
        last_failure
            .is_none_or(|age| age >= STABLE_AFTER)
            .then_some(Replies::Stable)
    }

    pub(crate) fn after_silence(lasts: Duration) -> Option<Replies> {
        (lasts >= LOST_AFTER).then_some(Replies::Lost)
    }
}

/// What a node with failed pings knows about itself and the others.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Comparison {
    pub(crate) own: Option<Replies>,
    /// The same, as read back from the cluster. It only gets there through Corosync.
    pub(crate) echoed: Option<Replies>,
    /// Another node that could serve has stable replies.
    pub(crate) has_stable_peer: bool,
    /// This node was promoted although its pings failed, so no better node could be promoted.
    pub(crate) is_last_resort: bool,
}

impl Comparison {
    pub(crate) fn result(self, ip: IpAddr) -> Connectivity {
        if !self.has_stable_peer || self.is_last_resort {
            return Connectivity::Unstable(ip);
        }
        // Without the echo, the peer may have lost power together with the gateway.
        if self.own == Some(Replies::Lost) && self.echoed == self.own {
            return Connectivity::CutOff(ip);
        }
        Connectivity::Worse(ip)
    }
}

/// How this node reaches the address in `connectivity_check`, compared with the other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Connectivity {
    /// No check has failed recently, or none is configured.
    Stable,
    /// A check has failed recently, and no other node is better off.
    Unstable(IpAddr),
    /// A check has failed recently, and another node that could serve is stable.
    Worse(IpAddr),
    /// The same, and the checks have been failing for long.
    CutOff(IpAddr),
}

impl Connectivity {
    pub(crate) fn is_cut_off(self) -> bool {
        matches!(self, Connectivity::CutOff(_))
    }

    pub(crate) fn has_better_peer(self) -> bool {
        matches!(self, Connectivity::Worse(_) | Connectivity::CutOff(_))
    }

    /// A primary that may be about to be replaced stays semi-synchronous longer: otherwise no replica could be promoted.
    pub(crate) fn alone_after(self, configured: Duration) -> Duration {
        if self.has_better_peer() {
            configured.max(REPLACED)
        } else {
            configured
        }
    }

    pub(crate) fn problem(self) -> Option<Reason> {
        match self {
            Connectivity::Stable => None,
            Connectivity::Unstable(ip) | Connectivity::Worse(ip) | Connectivity::CutOff(ip) => {
                Some(Reason::CannotPing(ip))
            }
        }
    }

    /// An asynchronous primary keeps its score: a replica that cannot reach it would be refused after the demotion.
    pub(super) fn adjust(self, mut verdict: Verdict, server: Option<&Server>) -> Verdict {
        let is_semi_sync = server.is_some_and(|server| server.semi_sync.waits_for() > 0);
        match verdict.score {
            _ if !self.is_cut_off() => {}
            Score::Set(score::PRIMARY) if is_semi_sync => verdict.score = Score::Set(score::PRIMARY_CUT_OFF),
            Score::Set(score::REPLICA_ACKNOWLEDGING) => {
                verdict.score = Score::Set(score::REPLICA_CUT_OFF);
                verdict.readable = Readable::No;
            }
            _ => {}
        }
        // That is only a symptom.
        if self.is_cut_off() && matches!(verdict.reason, Some(Reason::CannotFollow { .. })) {
            verdict.reason = None;
        }
        verdict.reason = verdict.reason.or(self.problem());
        verdict
    }
}
