//! `self_heal=true`: each node does for itself what `baton status` would ask of an administrator, where that cannot lose data.

mod data;
mod failures;

use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::mysql::repairs::{self, Action};
use crate::output;
use crate::sys::deadline::Deadline;

#[derive(Default)]
pub(crate) struct Healer {
    failures: failures::Failures,
    data: data::Data,
}

impl Healer {
    /// Whether the last step found nothing to do or to wait for.
    pub(crate) fn is_idle(&self) -> bool {
        self.failures.is_empty() && !self.data.is_suspect
    }

    /// Called every few seconds. Returns when a rebuild has ended.
    pub(crate) fn step(&mut self, context: &mut ClusterContext) -> Result<()> {
        let Ok(status) = context.status() else { return Ok(()) };
        // A failover and an administrator's maintenance come first.
        let is_calm = status.quorum && !status.nodes.iter().any(|node| node.unclean);
        if !is_calm || context.require_service(&context.own_name).is_err() || context.has_left(&context.own_name) {
            return Ok(());
        }
        let cleared = self.failures.step(context);
        cleared.and(self.data.step(context))
    }
}

/// Growing pauses between the attempts at one problem.
struct Pauses {
    length: Duration,
    next: Deadline,
}

impl Pauses {
    const SHORTEST: Duration = Duration::from_secs(10);
    const LONGEST: Duration = Duration::from_secs(30 * 60);

    fn first_after(delay: Duration) -> Pauses {
        Pauses {
            length: Pauses::SHORTEST,
            next: Deadline::after(delay),
        }
    }

    fn is_over(&self) -> bool {
        self.next.expired()
    }

    fn begin_next(&mut self) {
        self.next = Deadline::after(self.length);
        self.length = (2 * self.length).min(Pauses::LONGEST);
    }
}

fn report(context: &ClusterContext, action: Action, description: String) -> Result<()> {
    output::say(&output::printable(&format!("{}: {description}", context.resource.id)));
    repairs::record(
        &context.tools,
        &context.resource.id,
        &context.own_name,
        action,
        description,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_half_an_hour() {
        let mut pauses = Pauses::first_after(Duration::ZERO);
        assert!(pauses.is_over());
        let lengths = [(); 10].map(|()| {
            let length = pauses.length.as_secs();
            pauses.begin_next();
            length
        });
        assert_eq!(lengths, [10, 20, 40, 80, 160, 320, 640, 1280, 1800, 1800]);
        assert!(!pauses.is_over());
    }
}
