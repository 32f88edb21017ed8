//! The monitoring options of `baton setup`, and the commands that change the alerts of a running cluster.

use std::net::SocketAddr;
use std::path::Path;

use super::apply::executor::confirm_and_run;
use super::plan::change::Change;
use super::plan::monitoring::alerts_step;
use super::plan::step::{Phase, Step};
use super::session::{self, Session};
use super::spec::{Listen, Monitoring, SERVE_FILE};
use super::task::Task;
use crate::alerts::config::{self, AlertConfig, AlertOptions};
use crate::alerts::store::ledger_file;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::model::Problem;
use crate::operations::consent::Consent;
use crate::platform::systemd;
use crate::serve;
use crate::sys::files;

#[derive(clap::Args)]
#[command(mut_args(with_alert_prefix))]
pub(super) struct MonitoringOptions {
    /// Serve health checks, metrics and a status page on port 8008: on loopback, with =node on each node's cluster address, or with =0.0.0.0 on all
    #[arg(long, value_name = "ADDRESS[:PORT]", num_args = 0..=1, require_equals = true, default_missing_value = "127.0.0.1", value_parser = parse_listen)]
    serve: Option<Listen>,
    #[command(flatten)]
    alerts: AlertOptions,
}

fn with_alert_prefix(option: clap::Arg) -> clap::Arg {
    let name = option.get_id().to_string();
    if AlertOptions::NAMES.contains(&name.as_str()) {
        option.long(format!("alert-{}", name.replace('_', "-")))
    } else {
        option
    }
}

fn parse_listen(text: &str) -> std::result::Result<Listen, String> {
    if text == "node" || text.starts_with("node:") {
        let port = serve::parse_address(&text.replace("node", "0.0.0.0"))?.port();
        return Ok(Listen::NodeAddress { port });
    }
    match listen_like(serve::parse_address(text)?) {
        Listen::NodeAddress { .. } => {
            Err("only one node has this address: use --serve=node for each node's own".to_owned())
        }
        listen => Ok(listen),
    }
}

/// The setting that gives one node this address.
fn listen_like(address: SocketAddr) -> Listen {
    if address.ip().is_loopback() || address.ip().is_unspecified() {
        Listen::Address(address)
    } else {
        Listen::NodeAddress { port: address.port() }
    }
}

impl MonitoringOptions {
    pub(super) fn monitoring(&self) -> Result<Monitoring> {
        Ok(Monitoring {
            serve: self.serve,
            alerts: self.alerts.config("--alert-")?,
        })
    }
}

/// This node's current monitoring settings.
pub(super) fn current() -> Result<Monitoring> {
    let text = files::read(Path::new(SERVE_FILE))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let address = text
        .lines()
        .rev()
        .find_map(|line| line.trim().strip_prefix("BATON_LISTEN="));
    let address = serve::parse_address(address.unwrap_or("127.0.0.1").trim_matches(['"', '\''])).ok();
    Ok(Monitoring {
        serve: address.filter(|_| systemd::is_enabled(systemd::SERVE)).map(listen_like),
        alerts: AlertConfig::load()?,
    })
}

/// The nodes that lack a program for these alerts.
pub(super) fn unable_to_send(session: &Session, nodes: &[String], config: &AlertConfig) -> Vec<Problem> {
    let check = |node| {
        let error = session::query::<()>(node, &Task::CheckAlerts(config.clone())).err()?;
        // The error names the node.
        Some(Problem::everywhere(error.to_string(), None))
    };
    session
        .nodes
        .iter()
        .filter(|node| nodes.contains(&node.name))
        .filter_map(check)
        .collect()
}

pub(crate) fn set_alerts(context: &mut ClusterContext, config: &AlertConfig, consent: Consent) -> Result<Health> {
    let nodes = context.nodes();
    let session = Session::of_cluster(context, &nodes)?;
    let problems = unable_to_send(&session, &nodes, config);
    if !problems.is_empty() {
        for problem in &problems {
            problem.print_as_error(&context.recorder);
        }
        context
            .recorder
            .say_error("Nothing was changed. Fix these errors and rerun the command.");
        return Ok(Health::Degraded);
    }
    let steps = Vec::from_iter(alerts_step(config, nodes.into_iter()));
    let mut notes = vec![format!(
        "A problem is reported once it has lasted {} s.",
        config.delay().as_secs()
    )];
    if let Ok(Some(previous)) = AlertConfig::load() {
        for receiver in previous
            .receivers
            .iter()
            .filter(|receiver| !config.receivers.contains(receiver))
        {
            notes.push(format!("The {receiver} no longer gets alerts."));
        }
        if let (Some(proxy), None) = (&previous.proxy, &config.proxy) {
            notes.push(format!("The proxy {proxy} is no longer used for alerts."));
        }
    }
    confirm_and_run(
        context,
        &session,
        steps,
        &notes,
        consent,
        "Alerts are on. To test them: baton alerts test",
    )
}

pub(crate) fn remove_alerts(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    let nodes = context.nodes();
    let session = Session::of_cluster(context, &nodes)?;
    let changes = vec![
        Change::RemoveFile(config::FILE.into()),
        Change::DisableObserver,
        // A running observer could write this file again.
        Change::RemoveFile(ledger_file(&context.resource.id)),
    ];
    let changes = nodes.into_iter().map(|node| (node, changes.clone()));
    let steps = Vec::from_iter(Step::on_each("Turn off alerts", Phase::Completion, changes));
    let notes = ["Alerts that have not been delivered yet are discarded.".to_owned()];
    confirm_and_run(context, &session, steps, &notes, consent, "Alerts are off.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_must_suit_every_node() {
        let address = |text: &str| Ok(Listen::Address(text.parse().unwrap()));
        assert_eq!(parse_listen("localhost"), address("127.0.0.1:8008"));
        assert_eq!(parse_listen(":9000"), address("0.0.0.0:9000"));
        assert_eq!(parse_listen("[::]"), address("[::]:8008"));
        assert_eq!(parse_listen("node"), Ok(Listen::NodeAddress { port: 8008 }));
        assert_eq!(parse_listen("node:81"), Ok(Listen::NodeAddress { port: 81 }));
        assert!(parse_listen("192.0.2.11:8008").unwrap_err().contains("--serve=node"));
        assert!(parse_listen("node1").is_err());
    }
}
