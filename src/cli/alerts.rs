//! `baton alerts`: shows, configures and tests the alerts.

use serde::Serialize;

use crate::alerts::alert::{Alert, Event};
use crate::alerts::config::{AlertConfig, AlertOptions};
use crate::alerts::ledger::OpenProblem;
use crate::alerts::store::Store;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::model::Problem;
use crate::operations::consent::Consent;
use crate::operations::outcome::{ChangeReport, CommandResult, Details};
use crate::output;
use crate::platform::systemd::OBSERVER;
use crate::setup;
use crate::sys::clock;
use crate::sys::parallel::at_once;

const EXAMPLE: &str = "baton alerts setup --mail dba@example.com";

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Configure the receivers on all nodes, replacing the previous ones
    #[command(visible_alias = "set")]
    Setup {
        #[command(flatten)]
        options: AlertOptions,
        #[command(flatten)]
        consent: Consent,
    },
    /// Send a test alert from this node to every receiver
    Test(ChangeReport),
    /// Remove all receivers
    Off {
        #[command(flatten)]
        consent: Consent,
    },
}

/// What `--json` prints. Fields may be added, none is renamed or removed.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Report {
    /// `fine` if alerts are configured and being delivered; matches the exit code.
    state: Health,
    /// The receivers, without secrets.
    receivers: Vec<String>,
    /// How long a problem must last to be reported; null if no alerts are configured.
    delay_seconds: Option<u64>,
    /// The node that sends alerts; null if none does.
    sender: Option<String>,
    /// The titles of the problems whose end has not been reported.
    unresolved: Vec<String>,
    /// What keeps alerts from being sent, as in `baton status`.
    #[cfg_attr(test, schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>"))]
    problems: Vec<Problem>,
}

pub(super) fn run(
    context: impl Fn() -> Result<ClusterContext>,
    command: Option<&Command>,
    json: bool,
) -> Result<CommandResult> {
    match command {
        Some(Command::Setup { options, consent }) => {
            let missing = || {
                Error::State(format!(
                    "no receiver is given: add --mail, --webhook or --program, as in `{EXAMPLE}`"
                ))
            };
            let config = options.config("--")?.ok_or_else(missing)?;
            setup::set_alerts(&mut context()?, &config, *consent).map(CommandResult::from)
        }
        Some(Command::Off { consent }) => setup::remove_alerts(&mut context()?, *consent).map(CommandResult::from),
        Some(Command::Test(_)) => match (context()?, AlertConfig::load()?) {
            (context, Some(config)) => Ok(test(&context, &config)),
            (context, None) => {
                unconfigured().print_as_error(&context.recorder);
                Ok(Health::Degraded.into())
            }
        },
        None => {
            let report = report(&context()?)?;
            if json {
                output::say(&output::to_json(&report)?);
            } else {
                print(&report);
            }
            Ok(report.state.into())
        }
    }
}

fn unconfigured() -> Problem {
    let text = "No alerts are configured on this node. For example:";
    Problem::everywhere(text, Some(EXAMPLE.to_owned())).coded(Code::AlertsNotSent)
}

fn test(context: &ClusterContext, config: &AlertConfig) -> CommandResult {
    let node = &context.own_name;
    let now = clock::unix_seconds();
    let title = format!("Test alert from {node}");
    let alert = Alert {
        node: Some(node.clone()),
        details: vec![format!(
            "`baton alerts test` was run on {node}. Nothing needs to be done."
        )],
        ..Alert::new(Event::Test, title, &context.resource.id, context.nodes(), now)
    };
    let results = at_once(&config.receivers, |receiver| config.deliver(receiver, &alert));
    let mut failed = Vec::new();
    for (receiver, result) in config.receivers.iter().zip(&results) {
        failed.extend(result.is_err().then(|| receiver.to_string()));
        match result {
            Ok(()) => output::say_wrapped("sent    ", &config.describe(receiver)),
            Err(error) => {
                context.recorder.note_error(&format!("{receiver}: {error}."));
                output::say_wrapped("FAILED  ", &format!("{receiver}: {error}"));
            }
        }
        if result.is_ok() && receiver.is_workflow() {
            output::say_wrapped(
                "        ",
                "A workflow accepts an alert before it runs. If no message appears in Teams, see its run history.",
            );
        }
    }
    output::say("Any node may have to send alerts, so run this test on each.");
    let state = if failed.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    };
    let details = Details {
        failed_receivers: Some(failed),
        ..Details::default()
    };
    CommandResult { state, details }
}

fn report(context: &ClusterContext) -> Result<Report> {
    let mut report = Report {
        state: Health::Degraded,
        receivers: Vec::new(),
        delay_seconds: None,
        sender: None,
        unresolved: Vec::new(),
        problems: Vec::new(),
    };
    let Some(config) = AlertConfig::load()? else {
        report.problems.push(unconfigured());
        return Ok(report);
    };
    let store = Store::new(&context.resource.id, &context.own_name);
    let ledger = store.load();
    let published = store.published()?;
    for receiver in &config.receivers {
        report.receivers.push(config.describe(receiver));
        if let Some(oldest) = ledger.pending_for(&receiver.id()).first() {
            let text = format!(
                "{receiver} has not received \"{}\" yet. For the reason, run on {}:",
                oldest.title, ledger.sender
            );
            let next = format!("journalctl --unit {OBSERVER} --lines 20");
            report
                .problems
                .push(Problem::everywhere(text, Some(next)).coded(Code::AlertsNotSent));
        }
    }
    for node in context.nodes() {
        if context.is_ready(&node) && !published.contains_key(&node) {
            let text = "cannot send alerts: its observer is not running, or it lacks this configuration. Run there:";
            let next = format!("systemctl status {OBSERVER}");
            report
                .problems
                .push(Problem::on(&node, text, Some(next)).coded(Code::AlertsNotSent));
        }
    }
    report.delay_seconds = Some(config.delay().as_secs());
    report.unresolved = ledger.open.iter().map(OpenProblem::title).collect();
    report.sender = Some(ledger.sender).filter(|sender| published.contains_key(sender));
    if report.problems.is_empty() {
        report.state = Health::Fine;
    }
    Ok(report)
}

fn print(report: &Report) {
    if let Some(delay) = report.delay_seconds {
        output::say(&format!(
            "Failovers, and problems that last {delay} s, are reported to:"
        ));
    }
    for receiver in &report.receivers {
        output::say_wrapped("  ", receiver);
    }
    if let Some(sender) = &report.sender {
        output::say(&format!(
            "They are sent by {sender}; another node takes over if it fails."
        ));
    }
    for title in &report.unresolved {
        output::say_wrapped("Unresolved: ", title);
    }
    for problem in &report.problems {
        if !report.receivers.is_empty() {
            output::say("");
        }
        problem.print();
    }
}
