//! What this node can do if it has booted without its peer.

use crate::mysql::agent::host::Host;
use crate::mysql::config::{Config, Loss};
use crate::mysql::decide::completeness::is_sole_survivor;
use crate::mysql::node::StoredState;
use crate::mysql::node::{ClusterState, Store};
use crate::mysql::state::Epoch;
use crate::ocf::env::Context;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoneBoot {
    /// This node was serving alone, so it has every commit.
    Proven,
    NeedsConsent,
    /// `loss=bounded`.
    Unproven,
    /// The resource has no epochs.
    NotApplicable,
}

impl LoneBoot {
    pub(super) fn observe(context: &Context, config: &Config, epoch: Option<&Epoch>) -> LoneBoot {
        if epoch.is_none() {
            return LoneBoot::NotApplicable;
        }
        if config.policy.loss != Loss::Never {
            return LoneBoot::Unproven;
        }
        let is_proven = Host::open(context, config, None).and_then(|host| {
            host.check_record()?;
            Ok(is_sole_survivor(&host.record()?, epoch, host.own_name(), config.policy))
        });
        match is_proven {
            Ok(true) => LoneBoot::Proven,
            Ok(false) | Err(_) => LoneBoot::NeedsConsent,
        }
    }

    /// What `baton confirm-off PEER` means for the data.
    pub(crate) fn describe(self, node: &str, peer: &str) -> Option<String> {
        let risk = format!("{peer} may have committed transactions while {node} was down");
        Some(match self {
            LoneBoot::Proven => {
                format!("{node} was serving alone, and can continue as soon as {peer} is known to be off.")
            }
            LoneBoot::NeedsConsent => format!("{risk}, so {node} also needs `baton accept-loss` to serve without it."),
            LoneBoot::Unproven => format!("{risk}. With loss=bounded, {node} would serve without them."),
            LoneBoot::NotApplicable => return None,
        })
    }
}

/// Why a node that was serving alone waits for a peer that has power, and how to end that. From here, a broken peer looks like
/// one that serves by consent behind a broken link.
pub(crate) fn powered_on_peer(peer: &str) -> String {
    format!(
        "While {peer} is powered on, as after fencing has rebooted it, it is not fenced again, because it may be serving. If it \
         is not, power it off: stonith_admin --fence {peer}."
    )
}
