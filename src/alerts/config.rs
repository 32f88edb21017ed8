//! Who gets alerts. The file is the same on every node, and only root can read it, because a webhook's URL is a secret.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::mail;
use super::receiver::Receiver;
use crate::error::{Error, Result};
use crate::format::{self, Defect};
use crate::ocf::params::parse_time;
use crate::output;
use crate::sys::{files, text};

pub(crate) const FILE: &str = "/etc/baton/alerts.json";
/// Longer than the problems of a failover last.
const DEFAULT_DELAY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct AlertConfig {
    pub(crate) receivers: Vec<Receiver>,
    delay_seconds: u64,
}

/// The options of `baton setup` and `baton alerts set`. The former adds the prefix `alert-` to their names.
#[derive(clap::Args)]
pub(crate) struct AlertOptions {
    /// Send alerts to this address with sendmail; repeatable
    #[arg(long, value_name = "ADDRESS")]
    mail: Vec<String>,
    /// Post alerts as JSON to this URL, such as an incoming webhook of Slack or Mattermost; repeatable
    #[arg(long, value_name = "URL")]
    webhook: Vec<String>,
    /// Read webhook URLs from a file of mode 0600, one per line; keeps them out of the process list and shell history
    #[arg(long, value_name = "FILE", value_parser = |path: &str| std::path::absolute(path))]
    webhook_file: Option<PathBuf>,
    /// Run this program or Pacemaker alert agent for each alert, with JSON on stdin; repeatable
    #[arg(long, value_name = "'PATH [ARGUMENT...]'")]
    program: Vec<String>,
    /// How long a problem must last before it is reported, and be gone before it is resolved [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = |text: &str| parse_time(text).ok_or("expected a duration such as 30s or 5min"))]
    delay: Option<Duration>,
}

impl AlertOptions {
    /// The IDs of these options.
    pub(crate) const NAMES: [&str; 5] = ["mail", "webhook", "webhook_file", "program", "delay"];

    /// None if no option is given.
    pub(crate) fn config(&self) -> Result<Option<AlertConfig>> {
        let mut urls = self.webhook.clone();
        if let Some(path) = &self.webhook_file {
            urls.extend(read_urls(path)?);
        }
        let mut receivers = Vec::new();
        let addresses = self.mail.iter().flat_map(|list| mail::split_list(list));
        let mail = addresses.map(|address| Receiver::mail(&address));
        let webhooks = urls.iter().map(|url| Receiver::webhook(url));
        let programs = self.program.iter().map(|command| Receiver::program(command));
        for receiver in mail.chain(webhooks).chain(programs) {
            let receiver = receiver?;
            if !receivers.contains(&receiver) {
                receivers.push(receiver);
            }
        }
        match (receivers.is_empty(), self.delay) {
            (true, None) => Ok(None),
            (true, Some(_)) => Err(Error::State(
                "a delay needs a receiver: give a mail address, a webhook or a program too".to_owned(),
            )),
            (false, delay) => Ok(Some(AlertConfig {
                receivers,
                delay_seconds: delay.unwrap_or(DEFAULT_DELAY).as_secs(),
            })),
        }
    }
}

fn read_urls(path: &Path) -> Result<Vec<String>> {
    let text = files::read_secret("webhook-file", path)?;
    let urls = Vec::from_iter(text::entries(&text).map(|(line, _)| line.to_owned()));
    if urls.is_empty() {
        return Err(Error::State(format!("{} contains no webhook URL", path.display())));
    }
    Ok(urls)
}

impl AlertConfig {
    /// This node's configuration; none if there are no alerts.
    pub(crate) fn load() -> Result<Option<AlertConfig>> {
        let Some(bytes) = files::read(Path::new(FILE))? else {
            return Ok(None);
        };
        format::value(&bytes).map(Some).map_err(|defect| {
            let why = match defect {
                // The parser's message could quote a URL.
                Defect::Corrupt(error) if error.line() > 0 => format!("see line {}", error.line()),
                Defect::Corrupt(_) => "a setting is missing or unknown".to_owned(),
                other => other.to_string(),
            };
            Error::State(format!(
                "{FILE} is not valid ({why}): run `baton alerts set` to replace it"
            ))
        })
    }

    pub(crate) fn text(&self) -> String {
        output::shown(&format::versioned(self)).unwrap_or_default() + "\n"
    }

    pub(crate) fn delay(&self) -> Duration {
        Duration::from_secs(self.delay_seconds)
    }

    /// Whether this node has the programs that delivery needs.
    pub(crate) fn check(&self) -> Result<()> {
        self.receivers.iter().try_for_each(Receiver::check)
    }
}
