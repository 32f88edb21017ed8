//! A destination of alerts.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::alert::Alert;
use super::{mail, program, webhook};
use crate::error::Result;
use crate::sys::deadline::Deadline;

/// How long one delivery may take.
const LIMIT: Duration = Duration::from_secs(10);

/// A URL and a program's arguments may be secret.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Receiver {
    Mail(String),
    Webhook(String),
    Program { path: String, arguments: Vec<String> },
}

impl Receiver {
    pub(super) fn mail(address: &str) -> Result<Receiver> {
        Ok(Receiver::Mail(mail::parse_address(address)?))
    }

    pub(super) fn webhook(url: &str) -> Result<Receiver> {
        webhook::split(url.trim())?;
        Ok(Receiver::Webhook(url.trim().to_owned()))
    }

    pub(super) fn program(command: &str) -> Result<Receiver> {
        let (path, arguments) = program::parse_command(command)?;
        Ok(Receiver::Program { path, arguments })
    }

    /// The same on every node, and safe to publish.
    pub(crate) fn id(&self) -> String {
        let digest = Sha256::digest(serde_json::to_vec(self).unwrap_or_default());
        format!("{digest:.12x}")
    }

    pub(super) fn check(&self) -> Result<()> {
        match self {
            Receiver::Mail(_) => mail::check(),
            Receiver::Webhook(url) => webhook::server(url).map(drop),
            Receiver::Program { path, .. } => program::check(path),
        }
    }

    pub(crate) fn deliver(&self, alert: &Alert) -> Result<()> {
        self.check()?;
        let deadline = Deadline::after(LIMIT);
        match self {
            Receiver::Mail(address) => mail::send(address, alert, deadline),
            Receiver::Webhook(url) => webhook::post(url, alert, deadline),
            Receiver::Program { path, arguments } => program::run(path, arguments, alert, deadline),
        }
    }
}

/// Without secrets.
impl std::fmt::Display for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Receiver::Mail(address) => write!(f, "mail address {address}"),
            Receiver::Webhook(url) => write!(f, "webhook {}/...", webhook::split(url).unwrap_or_default().0),
            Receiver::Program { path, .. } => write!(f, "program {path}"),
        }
    }
}

impl std::fmt::Debug for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}
