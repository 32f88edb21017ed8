//! What an administrator types: `baton COMMAND`. One file for each command; they may use every agent, and no agent uses them.

mod alerts;
mod arguments;
mod doctor;
mod explain;
mod generate;
mod history;
#[cfg(test)]
#[path = "../../tests/suites/reference/mod.rs"]
mod reference;
mod report;
mod status;

use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, Parser};

use crate::cluster::topology::Topology;
use crate::context::{COMMAND_TIMEOUT, ClusterContext, STATUS_TIMEOUT};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::operations::outcome::{self, CommandResult};
use crate::operations::repair::{self, conflict};
use crate::operations::{
    backup, config, handover, journal, loss, maintenance_mode, promotion, rebuild, restart, standby, start_stop,
    switchover, tune, upgrade, verify,
};
use crate::output;
use crate::recorder::Recorder;
use crate::redact;
use crate::remote::{self, join};
use crate::serve;
use crate::services;
use crate::services::{maintenance, observer};
use crate::setup;
use crate::sys::signals;
use arguments::{Arguments, Command};
pub(crate) use generate::main as generate;

/// Runs the command that these arguments name.
pub(crate) fn main(arguments: &[String]) -> ExitCode {
    let words = std::iter::once("baton").chain(arguments.iter().map(String::as_str));
    let redact = |message: String| redact::redact_arguments(&message, arguments);
    let wants_json = arguments.iter().any(|argument| argument == "--json");
    let recorder = &Recorder::default();
    // A script that asked for JSON gets it for an error too.
    let fail = |state: Health, error: &str| {
        recorder.note_error(error);
        if wants_json {
            let result =
                serde_json::json!({"state": state, "error": recorder.errors(), "changed": recorder.has_changed()});
            output::say(&result.to_string());
        }
        state
    };
    let execute = |arguments: &Arguments| {
        if wants_json && !arguments.command.has_own_json() {
            return outcome::report(recorder, || run(recorder, arguments));
        }
        run(recorder, arguments).map(|result| result.state)
    };
    let health = match Arguments::try_parse_from(words) {
        Ok(arguments) => execute(&arguments).unwrap_or_else(|error| {
            let text = output::printable(&redact(error.to_string()));
            output::warn(&format!("baton: {text}"));
            fail(
                if recorder.has_changed() {
                    Health::Critical
                } else {
                    Health::Unknown
                },
                &text,
            )
        }),
        Err(error) if error.use_stderr() => {
            let text = redact(with_public_suggestions(error).to_string());
            eprint!("{text}");
            fail(Health::Unknown, &text)
        }
        // clap returns help and version as errors. They go to stdout.
        Err(answer) => {
            let _ = answer.print();
            Health::Fine
        }
    };
    if health != Health::Fine {
        // Save the reason for a calling node. Errors are ignored: the caller has a default text for a missing reason.
        let _ = remote::reason::leave(&recorder.errors());
    }
    join::dismiss_all();
    ExitCode::from(remote::exit_code(health, recorder.has_changed()))
}

/// Removes the hidden commands from clap's suggestions, and suggests `switchover` for `failover`.
fn with_public_suggestions(mut error: clap::Error) -> clap::Error {
    let Some(ContextValue::Strings(mut names)) = error.remove(ContextKind::SuggestedSubcommand) else {
        return error;
    };
    let command = Arguments::command();
    names.retain(|name| !command.find_subcommand(name).is_some_and(clap::Command::is_hide_set));
    if error.get(ContextKind::InvalidSubcommand) == Some(&ContextValue::String("failover".to_owned())) {
        names = vec!["switchover".to_owned()];
    }
    if !names.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
    }
    error
}

fn prepare_process(arguments: &Arguments) -> Result<()> {
    if !nix::unistd::geteuid().is_root() && !matches!(arguments.command, Command::Serve(_)) {
        return Err(Error::State(
            "this command must run as root, because it reads the cluster's passwords: sudo baton ...".to_owned(),
        ));
    }
    // Leave the data directory: the agent treats any `mariadbd` there as the server, even our `mariadbd --version`. The exception is
    // `baton report`, which writes to the current directory.
    if !matches!(arguments.command, Command::Report(_)) {
        nix::unistd::chdir("/").map_err(|errno| Error::os("changing to the root directory", errno))?;
    }
    join::invite(&arguments.join)?;
    if arguments.command.survives_hangup() {
        signals::survive_hangup();
    }
    Ok(())
}

fn run(recorder: &Recorder, arguments: &Arguments) -> Result<CommandResult> {
    prepare_process(arguments)?;
    let limit = match arguments.command {
        Command::Status { .. } | Command::Explain { .. } | Command::History(_) => STATUS_TIMEOUT,
        _ => COMMAND_TIMEOUT,
    };
    let context = || ClusterContext::find(recorder, arguments.resource.as_deref(), limit);
    let state = match &arguments.command {
        Command::Setup(options) => setup::setup(recorder, options),
        Command::Join { node } => join::join(node).map(|()| Health::Fine),
        Command::RestoreHosts => setup::restore_hosts().map(|()| Health::Fine),
        Command::CarryOut => setup::serve_task().map(|()| Health::Fine),
        Command::Add(options) => setup::add(recorder, arguments.resource.as_deref(), options),
        Command::Remove { node, consent, .. } => match node {
            Some(node) => setup::remove_node(&mut context()?, node, *consent),
            None => setup::remove_all(&mut context()?, *consent),
        },
        Command::Status { json, watch: false } => status::run(&context()?, *json),
        Command::Status { watch: true, .. } => status::watch(context),
        Command::Explain { node, json } => explain::run(&context()?, node.as_deref(), *json),
        Command::History(options) => history::run(&context()?, options),
        Command::Doctor(options) => doctor::run(context, *options),
        Command::Verify(options) => verify::run(&mut context()?, options),
        Command::Backup { command, from, json } => {
            backup::run(recorder, context(), command.as_ref(), from.as_deref(), *json)
        }
        Command::Restore(options) => return backup::restore::run(recorder, context(), options),
        Command::Report(options) => return report::run(&context()?, options),
        Command::Alerts { command, json } => return alerts::run(context, command.as_ref(), *json),
        Command::Serve(options) => serve::run(options, arguments.resource.as_deref()),
        Command::Maintain { stopped: false } => maintenance::run(),
        Command::Maintain { stopped: true } => services::report::withdraw().map(|()| Health::Fine),
        Command::Observe { resign: false } => observer::run(),
        Command::Observe { resign: true } => Ok(observer::resign()),
        Command::Switchover { node, consent } => switchover::run(&mut context()?, node.as_deref(), *consent),
        Command::Promotion(options) => return promotion::run(&mut context()?, options),
        Command::Standby { node, consent } => standby::pause(&mut context()?, node, *consent),
        Command::Unstandby { node, .. } => standby::resume(&mut context()?, node),
        Command::Restart { nodes, consent } => restart::restart(&mut context()?, nodes, *consent),
        Command::Stop(consent) => start_stop::stop(&mut context()?, *consent),
        Command::Start(consent) => start_stop::start(&mut context()?, *consent),
        Command::Maintenance(options) => return maintenance_mode::run(&mut context()?, options),
        Command::Config(options) => return config::run(&mut context()?, options),
        Command::CheckOptions => restart::options::serve(&context()?),
        Command::LargestTransaction => switchover::rollback::serve(&context()?),
        Command::CollectReason { token } => remote::reason::collect(token).map(|()| Health::Fine),
        Command::Dismiss(consent) => journal::dismiss(&context()?, *consent),
        Command::CheckConfig => config::check::serve(&context()?),
        Command::ApplyConfig { files, consent } => setup::apply_config(&mut context()?, files, *consent),
        Command::RenewCertificates { consent } => setup::renew_certificates(&mut context()?, *consent),
        Command::ChangePasswords(consent) => setup::change_passwords(&mut context()?, *consent),
        Command::Upgrade(options) => upgrade::run(&mut context()?, options),
        Command::UpgradeNode => upgrade::node::serve(&context()?),
        Command::Timing { profile, consent } => setup::change_timing(&mut context()?, *profile, *consent),
        Command::Tune(_) => tune::run(&context()?),
        Command::Repair { node, keep, consent } => match (context()?, node) {
            (context, Some(node)) if context.topology() != Topology::DualPrimary => {
                repair::run(&context, node, *consent)
            }
            (context, _) => conflict::run(&context, keep.as_deref(), *consent),
        },
        Command::ResolveConflicts => conflict::serve(&context()?),
        Command::Rebuild(options) if options.for_setup => setup::run_copy(|| rebuild::run(&mut context()?, options)),
        Command::Rebuild(options) => rebuild::run(&mut context()?, options),
        Command::AcceptLoss(options) => loss::accept(&mut context()?, options),
        Command::ConfirmOff { node, consent } => loss::confirm_off(&mut context()?, node, *consent),
        Command::Drain { to } => switchover::drain::serve(&mut context()?, to),
        Command::WarmUp { primary } => switchover::warmup::serve(&context()?, primary),
        Command::Handover => handover::run(recorder, limit),
        Command::ReplaceSlowPrimary => switchover::slow_primary::run(recorder, arguments.resource.as_deref()),
    };
    state.map(CommandResult::from)
}
