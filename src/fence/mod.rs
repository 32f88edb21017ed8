//! fence_baton, the STONITH plugin: switches a node off and proves it.
//!
//! The contract is that of fence-agents: options from stdin or as arguments, exit code 0 for success, `status` 0 on and
//! 2 off, 1 for everything that failed or cannot be told. Anything that went wrong must never end as a 2.
//! <https://github.com/ClusterLabs/fence-agents/blob/main/doc/FenceAgentAPI.md>
//!
//! [`options`] and [`arguments`] say what is asked for, [`power`] is the loop that proves, [`backend`] the devices.

mod arguments;
mod backend;
mod journal;
mod metadata;
mod options;
mod power;
mod secret;

use std::io::Write;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::error::{During, Error, Result};
use crate::ocf;
use crate::sys::deadline::Deadline;
use arguments::Given;
pub(crate) use arguments::manual;
use journal::LoggedDevice;
use options::{Action, Options, Values};
use power::{Listed, State, Status};

const STATUS_OFF: u8 = 2;
/// The time limit for logging out of the device: the cluster waits for it.
const LOGOUT: Duration = Duration::from_secs(1);

/// How an action that did not fail ended.
#[derive(Debug, Default)]
struct Answer {
    code: u8,
    /// A sentence for people; silenced by `quiet`.
    remark: String,
    /// What was asked for: lists and reports.
    data: String,
    warnings: Vec<String>,
}

impl Answer {
    fn remark(text: &str) -> Answer {
        Answer {
            remark: format!("{text}\n"),
            ..Answer::default()
        }
    }
}

pub(crate) fn main(arguments: &[String]) -> ExitCode {
    let started = Instant::now();
    let result = arguments::gather(arguments).and_then(|given| match given {
        Given::Text(text) => {
            print(&text);
            Ok(ExitCode::SUCCESS)
        }
        Given::Values { values, warnings } => {
            warnings.iter().for_each(|warning| journal::warn(warning));
            act(&values, started)
        }
    });
    result.unwrap_or_else(|error| {
        journal::fail(&error);
        ExitCode::FAILURE
    })
}

fn act(values: &Values, started: Instant) -> Result<ExitCode> {
    if values.action()? == Action::Metadata {
        return Ok(ocf::metadata::print(&metadata::xml()));
    }
    if values.action()? == Action::Manpage {
        let page = clap_mangen::Man::new(manual()).section("8");
        page.render(&mut std::io::stdout())
            .map_err(|error| Error::os("printing the manual page", error))?;
        return Ok(ExitCode::SUCCESS);
    }
    for warning in options::obsolete::warnings(values) {
        journal::warn(&warning);
    }
    let mut options = Options::from(values)?;
    if options.has_no_device()? {
        journal::warn("no device was checked: port_as_ip is set, and neither ip nor plug is given");
        return Ok(ExitCode::SUCCESS);
    }
    let mut device = backend::open(&options, Deadline::after(options.limits.first_exchange))?;
    options.limits.steps = device.pace();
    let about = match options.plugs.as_slice() {
        [] => options.action.name().to_owned(),
        plugs => format!("{} of {}", options.action.name(), plugs.join(", ")),
    };
    let mut logged = LoggedDevice {
        backend: device.as_mut(),
        verbose: options.verbose,
        debug_file: values
            .path("debug_file")
            .and_then(|path| journal::open_debug_file(&path)),
    };
    let result = perform(&options, &mut logged, started);
    device.log_out(Deadline::after(LOGOUT));
    let answer = result.during(about)?;
    answer.warnings.iter().for_each(|warning| journal::warn(warning));
    print(&answer.data);
    if !options.quiet {
        print(&answer.remark);
    }
    Ok(ExitCode::from(answer.code))
}

fn perform(options: &Options, device: &mut LoggedDevice<'_>, started: Instant) -> Result<Answer> {
    let plugs = options.plugs.as_slice();
    let limits = &options.limits;
    match options.action {
        Action::On => {
            power::on(device, plugs, limits)?;
            Ok(Answer::remark("Success: Powered ON"))
        }
        Action::Off => {
            delay(options, started);
            power::off(device, plugs, limits)?;
            Ok(Answer::remark("Success: Powered OFF"))
        }
        Action::Reboot => {
            delay(options, started);
            let remarks = power::reboot(device, plugs, limits)?;
            Ok(Answer {
                warnings: remarks.iter().map(ToString::to_string).collect(),
                ..Answer::remark("Success: Rebooted")
            })
        }
        Action::Status => Ok(match power::status(device, plugs, limits)? {
            State::On => Answer::remark("Status: ON"),
            State::Off => Answer {
                code: STATUS_OFF,
                ..Answer::remark("Status: OFF")
            },
        }),
        Action::List | Action::ListStatus => list(options, device),
        Action::Monitor => {
            device.list(Deadline::after(limits.first_exchange))?;
            examine(options, device)
        }
        Action::ValidateAll => examine(options, device),
        Action::Diag => Ok(diagnose(options, device)),
        // Answered before there was a device.
        Action::Metadata | Action::Manpage => Ok(Answer::default()),
    }
}

/// Gives the other side of a split the first shot. Counted from the start of the process, and not part of any limit.
fn delay(options: &Options, started: Instant) {
    let rest = options.delay.saturating_sub(started.elapsed());
    Deadline::after(rest).pause(rest);
}

fn list(options: &Options, device: &mut LoggedDevice<'_>) -> Result<Answer> {
    let listed = device.list(Deadline::after(options.limits.exchange))?;
    let separator = options.values.text("separator").unwrap_or_default();
    let line = |Listed { plug, alias, state }: &Listed| {
        let mut fields = vec![plug.as_str(), alias.as_str()];
        if options.action == Action::ListStatus {
            fields.push(state.map_or("unknown", State::word));
        }
        fields.join(separator) + "\n"
    };
    Ok(Answer {
        data: listed.iter().map(line).collect(),
        ..Answer::default()
    })
}

/// Looks at every configured plug: it must exist, and what would spoil its fencing is said.
fn examine(options: &Options, device: &mut LoggedDevice<'_>) -> Result<Answer> {
    let mut answer = Answer {
        warnings: device.backend.warnings(),
        ..Answer::default()
    };
    for plug in &options.plugs {
        let deadline = Deadline::after(options.limits.first_exchange);
        device.status(plug, deadline)?;
        answer.warnings.extend(device.plug_warnings(plug, deadline)?);
    }
    Ok(answer)
}

/// A report on everything that a fencing would need, without switching anything. What fails keeps nothing else from
/// being looked at.
fn diagnose(options: &Options, device: &mut LoggedDevice<'_>) -> Answer {
    let mut report = Report::default();
    let within = || Deadline::after(options.limits.exchange);
    report.add("device", device.describe(within()));
    report.add(
        "list",
        device.list(within()).map(|listed| format!("{} plugs", listed.len())),
    );
    for warning in device.backend.warnings() {
        report.add("device", Ok(warning));
    }
    if options.plugs.is_empty() {
        report.add("plugs", Ok("none specified, so none was checked: add plug=".to_owned()));
    }
    for plug in &options.plugs {
        let state = device.status(plug, within()).and_then(Status::settled);
        let known = state.is_ok();
        report.add(
            plug,
            state.map(|state| state.word().to_owned()).during("cannot be fenced"),
        );
        if known {
            match device.plug_warnings(plug, within()) {
                Ok(warnings) => warnings.into_iter().for_each(|warning| report.add(plug, Ok(warning))),
                Err(error) => report.add(plug, Err(error)),
            }
        }
    }
    report.answer()
}

#[derive(Default)]
struct Report {
    text: String,
    failed: usize,
}

impl Report {
    fn add(&mut self, subject: &str, finding: Result<String>) {
        let finding = finding.unwrap_or_else(|error| {
            self.failed += 1;
            error.to_string()
        });
        self.text.push_str(&format!("{subject}: {finding}\n"));
    }

    fn answer(self) -> Answer {
        let warning = match self.failed {
            0 => None,
            count => Some(format!("{count} problems would prevent fencing")),
        };
        Answer {
            code: u8::from(self.failed > 0),
            data: self.text,
            warnings: warning.into_iter().collect(),
            ..Answer::default()
        }
    }
}

fn print(text: &str) {
    // A reader that went away is no reason to call a proven result a failure.
    let _ = std::io::stdout().write_all(text.as_bytes());
}
