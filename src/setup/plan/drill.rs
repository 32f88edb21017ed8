//! The last step of `baton setup`.

use super::layout::Layout;
use super::step::{Action, Drill, Phase, Step};
use super::warnings;

impl Layout<'_> {
    /// The drill on one of `replicas`. The node that runs the command is not fenced.
    pub(crate) fn drill(&self, local: &str, replicas: &[String]) -> Option<Step> {
        let primary = self.primary.node.clone();
        let replica = replicas
            .iter()
            .filter(|node| **node != primary)
            .min_by_key(|node| *node == local)?
            .clone();
        let fences = self.spec.fences_automatically() && replica != local;
        let fencing = if fences {
            format!("POWER-CYCLE {replica}, then ")
        } else {
            String::new()
        };
        let switches = self.spec.topology.has_switchover();
        if !switches && !fences {
            return None;
        }
        let title = if !switches {
            format!("Run a drill: POWER-CYCLE {replica}. --without-drill skips this")
        } else {
            format!(
                "Run a drill: {fencing}switch over to {replica} and back. Writes pause twice for about a second, and applications \
             that still connect to {primary} directly cannot write in between. --without-drill skips this"
            )
        };
        Some(Step::new(
            title,
            Phase::Completion,
            Action::Drill(Drill {
                primary,
                replica,
                fences,
                switches,
                estimated_delay: self.fencing_delay,
                advice: warnings::repointing(self),
            }),
        ))
    }
}
