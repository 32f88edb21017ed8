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
        verdict.reason = verdict.reason.or(self.problem());
        verdict
    }
}
