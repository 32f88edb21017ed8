//! The votes of corosync, which say whether this part of the cluster may decide.

use super::{Cluster, Tools};
use crate::error::{Error, Result};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Votes {
    /// The number of this node.
    pub(crate) own_id: u32,
    /// Whether this partition has quorum.
    pub(crate) quorate: bool,
    /// All votes of the cluster, whoever is here.
    pub(crate) expected: u32,
    /// The votes of this part.
    pub(crate) here: u32,
    /// As many are needed to decide.
    pub(crate) needed: u32,
    /// Two nodes, of which each may go on without the other.
    pub(crate) two_node: bool,
    /// A cluster that boots waits until it has seen all nodes.
    pub(crate) wait_for_all: bool,
}

impl Votes {
    pub(crate) fn ask(tools: &Tools) -> Result<Votes> {
        // Its exit status says whether there is quorum.
        let output = tools.command("corosync-quorumtool", &["-s"]).run(tools.limit())?;
        Votes::parse(&output.stdout).ok_or_else(|| Error::Unexpected {
            from: "corosync-quorumtool -s".to_owned(),
            got: format!("{}{}", output.stdout, output.stderr.trim()),
        })
    }

    fn parse(text: &str) -> Option<Votes> {
        let word = |name: &str| {
            let value = text.lines().find_map(|line| line.strip_prefix(name))?;
            value.split_whitespace().next()
        };
        let number = |name: &str| word(name)?.parse().ok();
        let flags = text
            .lines()
            .find_map(|line| line.strip_prefix("Flags:"))
            .unwrap_or_default();
        let has = |flag: &str| flags.split_whitespace().any(|known| known == flag);
        Some(Votes {
            own_id: number("Node ID:")?,
            quorate: word("Quorate:") == Some("Yes"),
            two_node: has("2Node"),
            wait_for_all: has("WaitForAll"),
            expected: number("Expected votes:")?,
            here: number("Total votes:")?,
            needed: number("Quorum:")?,
        })
    }

    /// Whether the rest may still decide if one more node is lost.
    pub(crate) fn survive_another_loss(self) -> bool {
        self.here > self.needed
    }
}

impl Cluster {
    /// Asks Corosync, because the CIB and `crm_mon` learn of a lost quorum later.
    pub(crate) fn has_quorum(&self) -> Result<bool> {
        Ok(Votes::ask(&self.tools)?.quorate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_three_may_be_lost_and_one_of_two_only_with_two_node() {
        let read = |votes: [u32; 3]| {
            let [expected, here, needed] = votes;
            let text = format!(
                "Node ID: 1\nExpected votes:   {expected}\nTotal votes:      {here}\nQuorum:           {needed}  \n"
            );
            Votes::parse(&text).unwrap().survive_another_loss()
        };
        assert!(read([3, 3, 2]));
        assert!(!read([3, 2, 2]));
        assert!(!read([2, 2, 2]));
        assert!(read([2, 2, 1]));
        assert_eq!(Votes::parse("Cannot initialize CMAP service"), None);
    }
}
