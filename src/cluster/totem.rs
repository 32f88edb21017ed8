//! The timeouts after which the running Corosync declares a silent node lost.

use std::time::Duration;

use super::{Cluster, Tools};
use crate::error::{Error, Result};

const TOKEN: &str = "runtime.config.totem.token";
const CONSENSUS: &str = "runtime.config.totem.consensus";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Totem {
    token: Duration,
    consensus: Duration,
}

impl Totem {
    pub(crate) fn ask(tools: &Tools) -> Result<Totem> {
        let command = tools.command("corosync-cmapctl", &["-g", TOKEN, CONSENSUS]);
        let text = command.output(tools.limit())?;
        Totem::parse(&text).ok_or_else(|| Error::Unexpected {
            from: command.shown(),
            got: text,
        })
    }

    /// Reads lines of the form `KEY (u32) = MILLISECONDS`.
    fn parse(text: &str) -> Option<Totem> {
        let value = |key: &str| {
            let line = text.lines().find(|line| line.split(' ').next() == Some(key))?;
            Some(Duration::from_millis(line.rsplit(' ').next()?.parse().ok()?))
        };
        Some(Totem {
            token: value(TOKEN)?,
            consensus: value(CONSENSUS)?,
        })
    }

    /// The longest time from a node's last packet until it is declared lost.
    pub(crate) fn longest_detection(self) -> Duration {
        self.token + self.consensus
    }

    /// The token of an idle ring rests for up to a fifth of its timeout, which runs meanwhile.
    pub(crate) fn shortest_detection(self) -> Duration {
        self.longest_detection() - self.token / 5
    }
}

impl Cluster {
    pub(crate) fn totem(&self) -> Result<Totem> {
        Totem::ask(&self.tools)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_lost_after_the_token_and_consensus_timeouts() {
        let text = "runtime.config.totem.token (u32) = 8000\nruntime.config.totem.consensus (u32) = 2000\n";
        let totem = Totem::parse(text).unwrap();
        assert_eq!(totem.longest_detection(), Duration::from_secs(10));
        assert_eq!(totem.shortest_detection(), Duration::from_millis(8400));
        assert_eq!(Totem::parse(&text.replace("token ", "token_retransmit ")), None);
    }
}
