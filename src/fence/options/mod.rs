//! The options of fence_baton: a table, from which they are read, checked and documented; and their meaning.
//!
//! Names are those of fence-agents where there is one, so that a configuration carries over.

pub(super) mod obsolete;
mod table;
mod values;

use std::time::Duration;

use super::backend;
use super::power::Limits;
use crate::error::{Error, Result};
pub(crate) use values::{NODE_NAME, Values};

/// What an option takes. The first text is what stands for the value in `--name=[value]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Text(&'static str),
    /// A text that other users of the machine must not see.
    Secret(&'static str),
    /// Given as a flag on the command line, as 1 or 0 on stdin.
    Boolean,
    /// A number of seconds, or a time such as 500ms.
    Seconds,
    Integer(&'static str),
    Select(&'static str, &'static [&'static str]),
    /// The name of a backend.
    Backend,
}

impl Kind {
    /// The words that may be given; none where it is no choice.
    pub(crate) fn words(self) -> Vec<&'static str> {
        match self {
            Kind::Select(_, words) => words.to_vec(),
            Kind::Backend => backend::names(),
            Kind::Text(_) | Kind::Secret(_) | Kind::Boolean | Kind::Seconds | Kind::Integer(_) => Vec::new(),
        }
    }

    /// What stands for the value on the command line; none for a flag.
    pub(crate) fn value(self) -> Option<&'static str> {
        match self {
            Kind::Text(value) | Kind::Secret(value) | Kind::Integer(value) | Kind::Select(value, _) => Some(value),
            Kind::Seconds => Some("seconds"),
            Kind::Backend => Some("name"),
            Kind::Boolean => None,
        }
    }
}

#[derive(Debug)]
pub(crate) struct FenceOption {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    /// One line for people: in the metadata, the help and the manual page.
    pub(crate) about: &'static str,
    /// Empty: no default.
    pub(crate) default: &'static str,
    pub(crate) short: Option<char>,
    pub(crate) required: bool,
    /// The older name, advertised as deprecated. Pacemaker passes a target under either.
    pub(crate) replaces: Option<&'static str>,
}

impl FenceOption {
    pub(crate) const fn new(name: &'static str, kind: Kind, about: &'static str) -> FenceOption {
        FenceOption {
            name,
            kind,
            about,
            default: "",
            short: None,
            required: false,
            replaces: None,
        }
    }

    pub(crate) const fn default(mut self, default: &'static str) -> FenceOption {
        self.default = default;
        self
    }

    pub(crate) const fn short(mut self, short: char) -> FenceOption {
        self.short = Some(short);
        self
    }

    const fn required(mut self) -> FenceOption {
        self.required = true;
        self
    }

    const fn replaces(mut self, name: &'static str) -> FenceOption {
        self.replaces = Some(name);
        self
    }

    /// As it is given on the command line.
    pub(crate) fn usage(&self) -> String {
        let short = self.short.map(|short| format!("-{short}, ")).unwrap_or_default();
        let value = self.kind.value().map(|value| format!("=[{value}]")).unwrap_or_default();
        format!("{short}--{}{value}", on_command_line(self.name))
    }

    /// The line for people, with what may be given, and what is taken otherwise.
    pub(crate) fn description(&self) -> String {
        let mut text = self.about.to_owned();
        let words = self.kind.words();
        if !words.is_empty() {
            text.push_str(&format!(" ({})", words.join(", ")));
        }
        if !self.default.is_empty() {
            text.push_str(&format!(" [default: {}]", self.default));
        }
        text
    }
}

/// The name of an option on the command line, without the dashes in front.
pub(crate) fn on_command_line(name: &str) -> String {
    name.replace('_', "-")
}

/// Every option: those that several backends share, then those that one backend needs, then the obsolete ones.
pub(crate) fn all() -> impl Iterator<Item = &'static FenceOption> {
    table::SHARED.iter().chain(backend::options()).chain(obsolete::OPTIONS)
}

/// The option of this name, or that once had it.
fn find(name: &str) -> Option<&'static FenceOption> {
    all().find(|option| option.name == name || option.replaces == Some(name))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    On,
    Off,
    Reboot,
    Status,
    List,
    ListStatus,
    Monitor,
    ValidateAll,
    Diag,
    Metadata,
    Manpage,
}

impl Action {
    /// Each with its name, and what it does.
    pub(crate) const ALL: [(Action, &'static str, &'static str); 11] = [
        (Action::On, "on", "Powers on all plugs and waits until they report on."),
        (
            Action::Off,
            "off",
            "Powers off all plugs and verifies that they are off.",
        ),
        (
            Action::Reboot,
            "reboot",
            "Same as off, then requests power-on for all plugs without waiting for it.",
        ),
        (Action::Status, "status", "Reports the power state in the exit status."),
        (Action::List, "list", "Lists all plugs of the device."),
        (
            Action::ListStatus,
            "list-status",
            "Lists all plugs of the device with their power state.",
        ),
        (
            Action::Monitor,
            "monitor",
            "Checks that the device responds and knows the plugs.",
        ),
        (
            Action::ValidateAll,
            "validate-all",
            "Checks that the options are valid and that the device knows the plugs.",
        ),
        (
            Action::Diag,
            "diag",
            "Runs every fencing step that does not change the power state, and reports what would fail.",
        ),
        (
            Action::Metadata,
            "metadata",
            "Prints the agent's XML metadata for Pacemaker.",
        ),
        (Action::Manpage, "manpage", "Prints the manual page."),
    ];

    pub(crate) fn parse(word: &str) -> Result<Action> {
        let known = Action::ALL.iter().find(|(_, name, _)| name.eq_ignore_ascii_case(word));
        match known {
            Some((action, ..)) => Ok(*action),
            None if word.eq_ignore_ascii_case("meta-data") => Ok(Action::Metadata),
            None => {
                let names = Action::ALL.map(|(_, name, _)| name).join(", ");
                // Pacemaker looks for the first two words.
                Err(Error::State(format!("unsupported action \"{word}\"; known: {names}")))
            }
        }
    }

    pub(crate) fn name(self) -> &'static str {
        let found = Action::ALL.iter().find(|(action, ..)| *action == self);
        found.map_or("", |(_, name, _)| name)
    }

    fn needs_plug(self) -> bool {
        match self {
            Action::On | Action::Off | Action::Reboot | Action::Status => true,
            Action::List
            | Action::ListStatus
            | Action::Monitor
            | Action::ValidateAll
            | Action::Diag
            | Action::Metadata
            | Action::Manpage => false,
        }
    }
}

/// What was asked for, checked. What only one backend needs stays in `values`; that backend checks it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Options {
    pub(crate) action: Action,
    pub(crate) plugs: Vec<String>,
    pub(crate) limits: Limits,
    pub(crate) delay: Duration,
    pub(crate) quiet: bool,
    pub(crate) verbose: bool,
    pub(crate) values: Values,
}

impl Options {
    pub(crate) fn from(values: &Values) -> Result<Options> {
        let action = values.action()?;
        let mut plugs = values.plugs();
        if action == Action::ValidateAll && values.names_a_stand_in() {
            plugs.clear();
        }
        if plugs.is_empty() && action.needs_plug() {
            let what = format!("action {} requires a plug", action.name());
            return Err(Error::parameter("plug", "", what));
        }
        Ok(Options {
            action,
            plugs,
            limits: limits(values)?,
            delay: values.seconds("delay")?.unwrap_or_default(),
            quiet: values.flag("quiet")?,
            verbose: values.flag("verbose")?,
            values: values.clone(),
        })
    }

    /// Whether the plug is the device's address, and this action names no plug. Pacemaker's monitor never does.
    pub(crate) fn has_no_device(&self) -> Result<bool> {
        let has_no_address = self.plugs.is_empty() && self.values.text("ip").is_none();
        Ok(has_no_address && self.action != Action::Diag && self.values.flag("port_as_ip")?)
    }
}

/// Nothing waits longer, whatever is configured.
pub(crate) const LONGEST: Duration = Duration::from_hours(1);
/// What a device gets for an exchange when it is told "without limit".
const EXCHANGE: Duration = Duration::from_secs(5);

fn limits(values: &Values) -> Result<Limits> {
    // Zero is "no limit" in fence-agents.
    let limited = |name: &str| Ok::<_, Error>(values.seconds(name)?.filter(|limit| !limit.is_zero()));
    let login = limited("login_timeout")?.unwrap_or(EXCHANGE);
    let exchange = limited("shell_timeout")?.unwrap_or(login);
    let power = limited("power_timeout")?.unwrap_or(LONGEST);
    let wait = values.seconds("power_wait")?.unwrap_or_default();
    if wait >= power {
        let given = values.text("power_wait").unwrap_or_default();
        return Err(Error::parameter(
            "power_wait",
            given,
            "must be less than power_timeout, or no time is left to verify the power state",
        ));
    }
    Ok(Limits {
        power,
        first_exchange: login.max(exchange),
        exchange,
        wait,
        retry_on: values.number("retry_on", 1)?.unwrap_or(1),
        steps: Limits::STEPS,
    })
}

#[cfg(test)]
mod tests;
