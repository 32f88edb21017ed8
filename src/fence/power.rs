//! The one loop that switches power and proves it. Knows no device: a backend answers through [`FenceDevice`].
//!
//! Invariants:
//! - "Off" is a state that the device said of itself, read twice in a row, of all plugs in the same rounds. An error, an
//!   unknown plug or an unknown word is never off, and neither is "the request was accepted".
//! - Nothing waits longer than our own limits, whoever called us.
//! - A reboot has succeeded once off is proven: that is all the cluster waits for.

use std::time::{Duration, Instant};

use super::journal::LoggedDevice;
use crate::error::{During, Error, Result};
use crate::sys::deadline::Deadline;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    On,
    Off,
}

impl State {
    pub(crate) fn word(self) -> &'static str {
        match self {
            State::On => "on",
            State::Off => "off",
        }
    }
}

/// What a look at a plug shows.
#[derive(Debug)]
pub(crate) enum Status {
    Is(State),
    /// Nothing was reached, and nothing will be by the last order: the device says so, and why.
    OrderFailed(Error),
}

impl Status {
    /// The state, where no order was given that could have failed.
    pub(crate) fn settled(self) -> Result<State> {
        match self {
            Status::Is(state) => Ok(state),
            Status::OrderFailed(error) => Err(error),
        }
    }
}

/// One line of a device's list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Listed {
    pub(crate) plug: String,
    /// What people call it, where the device knows that.
    pub(crate) alias: String,
    /// None: the device does not say it in words we know.
    pub(crate) state: Option<State>,
}

/// A device with plugs. Each method is one exchange within the deadline: no loop, no retry, no waiting for an effect.
pub(crate) trait FenceDevice {
    /// The device in one line, from its own words.
    fn describe(&mut self, deadline: Deadline) -> Result<String>;

    /// The state as the device says it. [`State::Off`] only for words that mean nothing else.
    ///
    /// # Errors
    /// See [`is_final`] for the ones that end the loop; all others are asked again.
    fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status>;

    /// Orders a state; off without mercy. Success says that the order was accepted, or that there was nothing to do.
    fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()>;

    fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>>;

    /// What would make a proven off of this plug worth less than it seems, in sentences for the administrator.
    fn plug_warnings(&mut self, _plug: &str, _: Deadline) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// The same for all plugs, as far as [`FenceDevice::list`] showed it.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// The first and the longest pause between two looks.
    fn pace(&self) -> (Duration, Duration) {
        Limits::STEPS
    }

    /// Ends the session on the device, if there is one. A failure does not change the result of the action.
    fn log_out(&mut self, _: Deadline) {}
}

/// A backend keeps so much of its time to end in good order.
const MOMENT: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Limits {
    /// For one action: from the first look to the proof.
    pub(crate) power: Duration,
    /// For the first exchange with the device, or with each plug.
    pub(crate) first_exchange: Duration,
    /// For every other exchange.
    pub(crate) exchange: Duration,
    /// Pause between an order and the first look at its effect.
    pub(crate) wait: Duration,
    /// How often the action "on" orders it at most.
    pub(crate) retry_on: u32,
    /// Pause between two looks: the first and the longest.
    pub(crate) steps: (Duration, Duration),
}

impl Limits {
    pub(crate) const STEPS: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(250));
}

/// Off if all plugs are off, on if at least one is on.
///
/// # Errors
/// Any plug of which it cannot be told.
pub(crate) fn status(device: &mut LoggedDevice<'_>, plugs: &[String], limits: &Limits) -> Result<State> {
    let mut state = State::Off;
    for plug in plugs {
        let deadline = Deadline::after(limits.first_exchange);
        let seen = device.status(plug, deadline).and_then(Status::settled);
        match seen.during(format!("status of {plug}"))? {
            State::On => state = State::On,
            State::Off => {}
        }
    }
    Ok(state)
}

/// Switches all plugs off and proves it.
pub(crate) fn off(device: &mut LoggedDevice<'_>, plugs: &[String], limits: &Limits) -> Result<()> {
    let goal = Goal {
        state: State::Off,
        reads: 2,
        orders: u32::MAX,
        // Devices lose orders. But one that is only slow may begin anew with each: late enough not to keep it from it.
        again: limits.power * 2 / 3,
    };
    reach(device, plugs, &goal, limits)
}

/// Switches all plugs on and waits until they say so.
pub(crate) fn on(device: &mut LoggedDevice<'_>, plugs: &[String], limits: &Limits) -> Result<()> {
    let goal = Goal {
        state: State::On,
        reads: 1,
        orders: limits.retry_on,
        again: limits.power / limits.retry_on.max(1),
    };
    reach(device, plugs, &goal, limits)
}

/// Proves all plugs off, then orders them on. The result is that of off; what went wrong with on is a remark.
pub(crate) fn reboot(device: &mut LoggedDevice<'_>, plugs: &[String], limits: &Limits) -> Result<Vec<Error>> {
    off(device, plugs, limits)?;
    // Recovery waits for this answer: no longer than for any other, however many plugs, and without a look at the effect. But
    // whatever is not ordered now stays off.
    let deadline = Deadline::after(limits.exchange);
    Ok(plugs
        .iter()
        .filter_map(|plug| order_on(device, plug, limits, deadline).err())
        .collect())
}

fn order_on(device: &mut LoggedDevice<'_>, plug: &str, limits: &Limits, deadline: Deadline) -> Result<()> {
    let pause = limits.steps.0;
    let mut result = device.switch(plug, State::On, deadline);
    while result.as_ref().is_err_and(|error| !is_final(error)) && deadline.remaining() > pause {
        deadline.pause(pause);
        result = device.switch(plug, State::On, deadline);
    }
    result.during(format!("{plug} is off, but powering it on again failed"))
}

/// Whether asking again is pointless: the device or this configuration said no for good.
pub(crate) fn is_final(error: &Error) -> bool {
    matches!(
        error.cause(),
        Error::Parameter { .. } | Error::NotInstalled { .. } | Error::NoPermission { .. } | Error::Refused(_)
    )
}

struct Goal {
    state: State,
    /// How many rounds in a row must see it.
    reads: u32,
    /// How many orders of one plug the device may accept.
    orders: u32,
    again: Duration,
}

/// A plug on its way to the goal.
struct Outlet<'a> {
    plug: &'a str,
    /// Whether the very last look saw the goal. Nothing older may count.
    at_goal: bool,
    /// The last look that says something, for the failure's text only.
    seen: Option<Result<State>>,
    orders: u32,
    /// When the last order was accepted; none when an order is due.
    ordered: Option<Instant>,
    refused: Option<Error>,
}

impl Outlet<'_> {
    fn look(&mut self, device: &mut LoggedDevice<'_>, goal: &Goal, limits: &Limits, deadline: Deadline) -> Result<()> {
        let limit = if self.seen.is_none() {
            limits.first_exchange
        } else {
            limits.exchange
        };
        let seen = match device.status(self.plug, deadline.within(limit)) {
            Ok(Status::Is(state)) => Ok(state),
            Ok(Status::OrderFailed(error)) => {
                // A new one is due at once.
                self.ordered = None;
                Err(error)
            }
            Err(error) if is_final(&error) => return Err(error).during(self.purpose(goal)),
            Err(error) => Err(error),
        };
        self.at_goal = matches!(seen, Ok(state) if state == goal.state);
        if self.at_goal {
            // Should it leave the goal again, a new order is due at once.
            self.ordered = None;
        }
        // A look that the end of all time cut short says less than what was seen before.
        if seen.is_ok() || self.seen.is_none() || deadline.remaining() > MOMENT {
            self.seen = Some(seen);
        }
        Ok(())
    }

    /// Gives the order if one is due, also when the state could not be read this time: off needs no knowledge of it. A
    /// device that said no for good is not here any more. Whether it accepted the order just now.
    fn order(
        &mut self,
        device: &mut LoggedDevice<'_>,
        goal: &Goal,
        limits: &Limits,
        deadline: Deadline,
    ) -> Result<bool> {
        let waiting = self.ordered.is_some_and(|since| since.elapsed() < goal.again);
        if self.at_goal || waiting || self.orders >= goal.orders {
            return Ok(false);
        }
        match device.switch(self.plug, goal.state, deadline.within(limits.exchange)) {
            Ok(()) => {
                self.orders = self.orders.saturating_add(1);
                self.ordered = Some(Instant::now());
                self.refused = None;
                Ok(true)
            }
            Err(error) if is_final(&error) => Err(error).during(self.purpose(goal)),
            Err(error) => {
                self.refused = Some(error);
                Ok(false)
            }
        }
    }

    fn purpose(&self, goal: &Goal) -> String {
        format!("confirmation that {} is {}", self.plug, goal.state.word())
    }

    /// Why the goal was not reached in time.
    fn failure(self, goal: &Goal, deadline: Deadline) -> Error {
        let purpose = self.purpose(goal);
        let (purpose, cause) = match (self.seen, self.refused) {
            (Some(Err(error)), _) | (None, Some(error)) => (purpose, Some(error)),
            (Some(Ok(state)), refused) => (format!("{purpose} (last seen: {})", state.word()), refused),
            (None, None) => (purpose, None),
        };
        let Some(cause) = cause else {
            return deadline.timeout(purpose);
        };
        Error::During {
            context: purpose,
            source: Box::new(cause),
        }
    }
}

fn reach(device: &mut LoggedDevice<'_>, plugs: &[String], goal: &Goal, limits: &Limits) -> Result<()> {
    let deadline = Deadline::after(limits.power);
    let mut outlets: Vec<Outlet<'_>> = plugs.iter().map(|plug| outlet(plug)).collect();
    let mut rounds = 0;
    let mut step = limits.steps.0;
    loop {
        // All looks before the first order: a wrong name among several plugs switches nothing.
        for outlet in &mut outlets {
            outlet.look(device, goal, limits, deadline)?;
        }
        rounds = if outlets.iter().all(|outlet| outlet.at_goal) {
            rounds + 1
        } else {
            0
        };
        if rounds >= goal.reads {
            return Ok(());
        }
        if deadline.expired() {
            // With every plug at its goal only the last confirmation is missing: name any of them.
            let missing = outlets.iter().position(|outlet| !outlet.at_goal).unwrap_or(0);
            return Err(outlets.swap_remove(missing).failure(goal, deadline));
        }
        let first = outlets.iter().all(|outlet| outlet.orders == 0);
        let mut accepted = false;
        for outlet in &mut outlets {
            accepted |= outlet.order(device, goal, limits, deadline)?;
        }
        if accepted {
            deadline.pause(limits.wait);
        }
        if accepted && first {
            // The effect of the first order may be there already: look at once. Later ones came to nothing before.
            continue;
        }
        if rounds > 0 {
            // Only the confirmation is missing.
            deadline.pause(limits.steps.0);
        } else {
            deadline.pause(step);
            step = (step * 3 / 2).min(limits.steps.1);
        }
    }
}

fn outlet(plug: &str) -> Outlet<'_> {
    Outlet {
        plug,
        at_goal: false,
        seen: None,
        orders: 0,
        ordered: None,
        refused: None,
    }
}

#[cfg(test)]
mod tests;
