//! Keeps the replicas' buffer pools similar to the primary's, so that a failover finds a warm cache.

use std::thread::JoinHandle;
use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::mysql::admin::warmup::Warmup;
use crate::mysql::score;
use crate::output;
use crate::sys::deadline::Deadline;

const INTERVAL: Duration = Duration::from_secs(600);
/// The first round after a start or a change of roles. The primary's list must exist before a replica reads it.
const PRIMARY_DELAY: Duration = Duration::from_secs(90);
const REPLICA_DELAY: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(crate) struct Refresher {
    /// The primary, and when the next round with it is due.
    next: Option<(String, Deadline)>,
    round: Option<JoinHandle<()>>,
}

impl Refresher {
    /// Returns at once.
    pub(crate) fn step(&mut self, context: &ClusterContext) -> Result<()> {
        let node = &context.own_name;
        let is_healthy =
            context.score(node) >= Some(score::REPLICA_ASYNC.into()) && context.require_service(node).is_ok();
        let Some(primary) = context.primary().filter(|_| is_healthy) else {
            self.next = None;
            return Ok(());
        };
        let is_primary = primary == *node;
        let delay = if is_primary { PRIMARY_DELAY } else { REPLICA_DELAY };
        self.next.take_if(|(known, _)| *known != primary);
        let (_, due) = self
            .next
            .get_or_insert_with(|| (primary.clone(), Deadline::after(delay)));
        if !due.expired() || self.round.as_ref().is_some_and(|round| !round.is_finished()) {
            return Ok(());
        }
        *due = Deadline::after(INTERVAL);
        let Some(warmup) = Warmup::of(&context.resource)? else {
            return Ok(());
        };
        self.round = Some(std::thread::spawn(move || {
            let result = if is_primary {
                warmup.publish()
            } else {
                warmup.load_in_background(&primary)
            };
            if let Err(error) = result {
                eprintln!("buffer pool warm-up: {}", output::printable(&error.to_string()));
            }
        }));
        Ok(())
    }
}
