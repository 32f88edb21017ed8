//! The order and the pace at which one receiver gets its undelivered alerts.
//!
//! A status or an exit code does not tell reliably whether a receiver is down, or refuses just one alert. So every round begins with
//! the oldest alert, which keeps the order after an outage. If that fails again and again, the later ones are tried too.

use std::collections::BTreeMap;
use std::time::Duration;

use super::alert::Alert;
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;

/// The pause after a failed delivery doubles from the first to the second.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LAST_PAUSE: Duration = Duration::from_secs(60);

/// Exists while a receiver's oldest alert fails.
#[derive(Clone)]
pub(super) struct Retry {
    /// The ID of that alert.
    oldest: String,
    pub(super) pause: Duration,
    next: Deadline,
    /// How often each later alert has failed, by ID.
    failures: BTreeMap<String, u32>,
}

#[derive(Default)]
pub(super) struct Round {
    pub(super) delivered: Vec<Alert>,
    /// Not delivered, and no longer true: a later alert about the same problem has arrived.
    pub(super) superseded: Vec<Alert>,
    /// Two at most, because each may take the whole time limit.
    pub(super) failed: Vec<(Alert, Error)>,
    pub(super) retry: Option<Retry>,
}

impl Retry {
    /// A new alert does not wait for the pause of one that keeps failing.
    pub(super) fn is_due(&self, pending: &[&Alert]) -> bool {
        let Some((oldest, later)) = pending.split_first() else {
            return false;
        };
        let has_untried = later.iter().any(|alert| !self.failures.contains_key(&alert.id));
        oldest.id != self.oldest || self.next.expired() || (self.has_failed_twice() && has_untried)
    }

    fn has_failed_twice(&self) -> bool {
        self.pause > FIRST_PAUSE
    }
}

impl Round {
    /// `pending` has the oldest alert first.
    pub(super) fn run(pending: &[&Alert], last: Option<&Retry>, send: impl Fn(&Alert) -> Result<()>) -> Round {
        let mut round = Round::default();
        let Some(failed) = pending.iter().position(|alert| !round.attempt(alert, &send)) else {
            return round;
        };
        let last = last.filter(|last| last.oldest == pending[failed].id);
        let pause = last.map_or(FIRST_PAUSE, |last| (2 * last.pause).min(LAST_PAUSE));
        let mut retry = Retry {
            oldest: pending[failed].id.clone(),
            pause,
            next: Deadline::after(pause),
            failures: last.map(|last| last.failures.clone()).unwrap_or_default(),
        };
        if retry.has_failed_twice() {
            round.overtake(&pending[failed..], &mut retry.failures, &send);
        }
        round.retry = Some(retry);
        round
    }

    /// Tries the alerts behind the first, up to a failure. Those with the fewest failures come first, so each gets its turn.
    fn overtake(
        &mut self,
        pending: &[&Alert],
        failures: &mut BTreeMap<String, u32>,
        send: &impl Fn(&Alert) -> Result<()>,
    ) {
        let mut places = Vec::from_iter(1..pending.len());
        places.sort_by_key(|place| failures.get(&pending[*place].id).copied());
        for place in places {
            let alert = pending[place];
            if self.superseded.contains(alert) {
                continue;
            }
            if !self.attempt(alert, send) {
                *failures.entry(alert.id.clone()).or_default() += 1;
                return;
            }
            for earlier in &pending[..place] {
                let is_same_problem =
                    alert.kind.is_some() && (earlier.kind, &earlier.node) == (alert.kind, &alert.node);
                if is_same_problem && !self.delivered.contains(earlier) && !self.superseded.contains(earlier) {
                    self.superseded.push((*earlier).clone());
                }
            }
        }
    }

    fn attempt(&mut self, alert: &Alert, send: &impl Fn(&Alert) -> Result<()>) -> bool {
        match send(alert) {
            Ok(()) => {
                self.delivered.push(alert.clone());
                true
            }
            Err(error) => {
                self.failed.push((alert.clone(), error));
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::alert::Event;
    use super::*;
    use crate::health::model::ProblemKind;

    /// An alert's ID is a letter. Those in upper case are about the same problem.
    #[derive(Default)]
    struct Queue {
        pending: Vec<Alert>,
        retry: Option<Retry>,
    }

    impl Queue {
        fn raise(&mut self, ids: &str) {
            self.pending.extend(ids.chars().map(|id| Alert {
                id: id.to_string(),
                kind: id.is_uppercase().then_some(ProblemKind::ReplicaLag),
                ..Alert::new(Event::Problem, String::new(), "db", Vec::new(), 0)
            }));
        }

        /// What one round delivers to a receiver that fails for these alerts.
        fn round(&mut self, refused: &str) -> String {
            let send = |alert: &Alert| match refused.contains(&alert.id) {
                true => Err(Error::State("refused".to_owned())),
                false => Ok(()),
            };
            let round = Round::run(&Vec::from_iter(&self.pending), self.retry.as_ref(), send);
            assert!(round.failed.len() <= 2);
            self.pending
                .retain(|alert| !round.delivered.contains(alert) && !round.superseded.contains(alert));
            self.retry = round.retry;
            round.delivered.iter().map(|alert| alert.id.as_str()).collect()
        }

        fn is_due_before_the_pause_ends(&self) -> bool {
            let retry = Retry {
                next: Deadline::after(Duration::from_hours(1)),
                ..self.retry.clone().unwrap()
            };
            retry.is_due(&Vec::from_iter(&self.pending))
        }
    }

    #[test]
    fn after_an_outage_the_alerts_arrive_in_order() {
        for rounds in 1..10 {
            let mut queue = Queue::default();
            queue.raise("aBcD");
            (0..rounds).for_each(|_| assert_eq!(queue.round("aBcD"), ""));
            assert_eq!(queue.round(""), "aBcD");
        }
    }

    #[test]
    fn refused_alerts_hold_back_no_other_and_are_still_retried() {
        let mut queue = Queue::default();
        queue.raise("abcde");
        assert_eq!(queue.round("ac"), "");
        assert!(!queue.is_due_before_the_pause_ends());
        assert_eq!(queue.round("ac"), "b");
        assert!(queue.is_due_before_the_pause_ends());
        assert_eq!(queue.round("ac"), "de");
        assert!(!queue.is_due_before_the_pause_ends());
        queue.raise("f");
        assert!(queue.is_due_before_the_pause_ends());
        assert_eq!(queue.round("ac"), "f");
        assert_eq!(queue.round("a"), "c");
        assert_eq!(queue.round(""), "a");
    }

    #[test]
    fn the_beginning_of_a_problem_never_arrives_after_its_end() {
        let mut queue = Queue::default();
        queue.raise("aB");
        (0..2).for_each(|_| assert_eq!(queue.round("aB"), ""));
        queue.raise("C");
        assert_eq!(queue.round("a"), "C");
        assert_eq!(queue.round(""), "a");
    }

    #[test]
    fn a_rate_limit_slows_a_backlog_by_the_first_pause_only() {
        let mut queue = Queue::default();
        queue.raise("abcd");
        for (throttled, delivered) in [("bcd", "a"), ("cd", "b"), ("d", "c")] {
            assert_eq!(queue.round(throttled), delivered);
            assert_eq!(queue.retry.as_ref().unwrap().pause, FIRST_PAUSE);
        }
    }
}
