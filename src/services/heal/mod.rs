//! `self_heal=true`: each node applies the fixes that `baton status` would suggest to an administrator, where that cannot lose data.

mod crash;
mod data;
mod decide;
mod failures;

use std::time::Duration;

use super::report::Publisher;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::obstacles::{self, Facts, obstacles};
use crate::mysql::admin::overview::NodeReport;
use crate::mysql::admin::retry;
use crate::mysql::records::repairs::{self, Action};
use crate::output;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

#[derive(Default)]
pub(crate) struct Healer {
    failures: failures::Failures,
    data: data::Data,
    crash: crash::Check,
}

impl Healer {
    /// Whether the last step found nothing to do or to wait for.
    pub(crate) fn is_idle(&self) -> bool {
        self.failures.is_empty() && !self.data.is_suspect && self.crash.is_idle()
    }

    /// Called every few seconds. Adds to the report what it waits for. Returns when a rebuild has ended.
    pub(crate) fn step(
        &mut self,
        context: &mut ClusterContext,
        report: &mut NodeReport,
        publisher: &mut Publisher,
    ) -> Result<()> {
        if !obstacles(
            &Facts::of_pacemaker(context),
            obstacles::Action::SelfHeal(&context.own_name),
        )
        .is_empty()
        {
            return Ok(());
        }
        let id = &context.resource.id;
        let node = &context.own_name;
        if context.start_failure(node).is_some() && !context.runs_on(id, node) && context.is_ready(node) {
            report.waiting = retry::obstacle(&context.resource, node)?;
        }
        let cleared = self
            .failures
            .step(context, report)
            .and(data::delete_expired(context, report));
        // Repair damage only after the start has failed twice: the files may have been half restored the first time.
        if report.waiting.is_some()
            || self.failures.awaits_retry(id) && context.start_failure(node).is_some() && context.is_ready(node)
        {
            return cleared;
        }
        let compared = self.crash.step(context, report);
        let repaired = self.data.step(context, report, publisher, &self.crash);
        cleared.and(compared).and(repaired)
    }
}

/// Growing pauses between the attempts at one problem.
struct Backoff {
    length: Duration,
    next: Deadline,
    /// The time of `next`, in seconds since 1970.
    ends_at: i64,
}

impl Backoff {
    const MIN: Duration = Duration::from_secs(10);
    const MAX: Duration = Duration::from_mins(30);

    fn first_after(delay: Duration) -> Backoff {
        Backoff {
            length: Backoff::MIN,
            next: Deadline::after(delay),
            ends_at: clock::unix_seconds() + delay.as_secs().cast_signed(),
        }
    }

    fn is_over(&self) -> bool {
        self.next.expired()
    }

    fn begin_next(&mut self) {
        *self = Backoff {
            length: (2 * self.length).min(Backoff::MAX),
            ..Backoff::first_after(self.length)
        };
    }
}

fn record(context: &ClusterContext, action: Action, description: String) -> Result<()> {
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
        let mut pauses = Backoff::first_after(Duration::ZERO);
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
