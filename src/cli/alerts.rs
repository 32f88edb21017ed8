//! `baton alerts`: shows, configures and tests the alerts.

use crate::alerts::alert::{Alert, Event};
use crate::alerts::config::{AlertConfig, AlertOptions};
use crate::alerts::store::Store;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::problems::Problem;
use crate::output::{self, Consent};
use crate::platform::systemd::OBSERVER;
use crate::setup;
use crate::sys::clock;
use crate::sys::parallel::at_once;

const EXAMPLE: &str = "baton alerts set --mail dba@example.com";

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Configure the receivers on all nodes, replacing the previous ones
    Set {
        #[command(flatten)]
        options: AlertOptions,
        #[command(flatten)]
        consent: Consent,
    },
    /// Send a test alert from this node to every receiver
    Test,
    /// Remove all receivers
    Off {
        #[command(flatten)]
        consent: Consent,
    },
}

pub(super) fn run(context: impl Fn() -> Result<ClusterContext>, command: Option<&Command>) -> Result<Health> {
    match command {
        Some(Command::Set { options, consent }) => {
            let missing = || {
                Error::State(format!(
                    "no receiver is given: add --mail, --webhook or --program, as in `{EXAMPLE}`"
                ))
            };
            let config = options.config()?.ok_or_else(missing)?;
            setup::set_alerts(&mut context()?, &config, consent.yes)
        }
        Some(Command::Off { consent }) => setup::remove_alerts(&mut context()?, consent.yes),
        Some(Command::Test) | None => {
            let (context, Some(config)) = (context()?, AlertConfig::load()?) else {
                Problem::everywhere(
                    "No alerts are configured on this node. For example:",
                    Some(EXAMPLE.to_owned()),
                )
                .print();
                return Ok(Health::Degraded);
            };
            match command {
                Some(_) => Ok(test(&context, &config)),
                None => show(&context, &config),
            }
        }
    }
}

fn test(context: &ClusterContext, config: &AlertConfig) -> Health {
    let (node, now) = (&context.own_name, clock::unix_seconds());
    let title = format!("Test alert from {node}");
    let alert = Alert {
        node: Some(node.clone()),
        details: vec![format!(
            "`baton alerts test` was run on {node}. Nothing needs to be done."
        )],
        ..Alert::new(Event::Test, title, &context.resource.id, context.nodes(), now)
    };
    let results = at_once(&config.receivers, |receiver| receiver.deliver(&alert));
    for (receiver, result) in config.receivers.iter().zip(&results) {
        match result {
            Ok(()) => output::say_wrapped("sent    ", &receiver.to_string()),
            Err(error) => output::say_wrapped("FAILED  ", &format!("{receiver}: {error}")),
        }
    }
    output::say("Any node may have to send alerts, so run this test on each.");
    match results.iter().all(Result::is_ok) {
        true => Health::Fine,
        false => Health::Degraded,
    }
}

fn show(context: &ClusterContext, config: &AlertConfig) -> Result<Health> {
    let store = Store::new(&context.resource.id, &context.own_name);
    let (ledger, published) = (store.load(), store.published()?);
    let mut problems = Vec::new();
    output::say(&format!(
        "Failovers, and problems that last {} s, are reported to:",
        config.delay().as_secs()
    ));
    for receiver in &config.receivers {
        output::say_wrapped("  ", &receiver.to_string());
        if let Some(oldest) = ledger.pending_for(&receiver.id()).first() {
            let text = format!(
                "{receiver} has not received \"{}\" yet. For the reason, run on {}:",
                oldest.title, ledger.sender
            );
            problems.push(Problem::everywhere(
                text,
                Some(format!("journalctl --unit {OBSERVER} --lines 20")),
            ));
        }
    }
    if published.contains_key(&ledger.sender) {
        output::say(&format!(
            "They are sent by {}; another node takes over if it fails.",
            ledger.sender
        ));
    }
    for problem in &ledger.open {
        output::say_wrapped("Unresolved: ", &problem.title());
    }
    for node in context
        .nodes()
        .iter()
        .filter(|node| context.is_ready(node) && !published.contains_key(*node))
    {
        let text = "cannot send alerts: its observer is not running, or it lacks this configuration. Run there:";
        problems.push(Problem::on(node, text, Some(format!("systemctl status {OBSERVER}"))));
    }
    for problem in &problems {
        output::say("");
        problem.print();
    }
    Ok(if problems.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    })
}
