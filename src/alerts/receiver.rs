//! A destination of alerts.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::alert::Alert;
use super::webhook::{self, Format, Webhook};
use super::{mail, program};
use crate::error::Result;
use crate::sys::deadline::Deadline;
use crate::sys::http::Proxy;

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
        Ok(Receiver::Webhook(webhook::stored(url)?))
    }

    pub(super) fn program(command: &str) -> Result<Receiver> {
        let (path, arguments) = program::parse_command(command)?;
        Ok(Receiver::Program { path, arguments })
    }

    pub(super) fn as_webhook(&self) -> Option<Webhook> {
        match self {
            Receiver::Webhook(url) => Webhook::parse(url).ok(),
            Receiver::Mail(_) | Receiver::Program { .. } => None,
        }
    }

    /// Such a webhook reports success before its workflow has run.
    pub(crate) fn is_workflow(&self) -> bool {
        let format = self.as_webhook().map(|webhook| webhook.format());
        matches!(format, Some(Format::Teams | Format::PowerAutomate))
    }

    /// The same on every node, and safe to publish.
    pub(crate) fn id(&self) -> String {
        let digest = Sha256::digest(serde_json::to_vec(self).unwrap_or_default());
        hex::encode(&digest[..6])
    }

    pub(super) fn check(&self) -> Result<()> {
        match self {
            Receiver::Mail(_) => mail::check(),
            Receiver::Webhook(url) => Webhook::parse(url)?.server(None).map(drop),
            Receiver::Program { path, .. } => program::check(path),
        }
    }

    pub(super) fn deliver(&self, alert: &Alert, proxy: Option<&Proxy>) -> Result<()> {
        self.check()?;
        let deadline = Deadline::after(LIMIT);
        match self {
            Receiver::Mail(address) => mail::send(address, alert, deadline),
            Receiver::Webhook(url) => Webhook::parse(url)?.post(alert, proxy, deadline),
            Receiver::Program { path, arguments } => program::run(path, arguments, alert, deadline),
        }
    }
}

/// Without secrets.
impl std::fmt::Display for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Receiver::Mail(address) => write!(f, "mail address {address}"),
            Receiver::Webhook(url) => match Webhook::parse(url) {
                Ok(webhook) => write!(f, "{webhook}"),
                Err(_) => write!(f, "webhook with an invalid URL"),
            },
            Receiver::Program { path, .. } => write!(f, "program {path}"),
        }
    }
}

impl std::fmt::Debug for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}
