//! Hands an alert to the local mail server, which adds the sender and the date.

use std::path::Path;

use super::alert::Alert;
use crate::error::{Error, Result};
use crate::output::{printable, wrapped};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const SENDMAIL: &str = "/usr/sbin/sendmail";

/// Accepts `NAME <ADDRESS>` too. Nothing in the result can start another header or an option of sendmail.
pub(super) fn parse_address(text: &str) -> Result<String> {
    let bracketed = text.trim().strip_suffix('>').and_then(|rest| rest.rsplit_once('<'));
    let address = bracketed.map_or(text, |(_, address)| address).trim();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@.+-_='%".contains(c);
    let has_parts = address.split('@').count() <= 2 && !address.split('@').any(str::is_empty);
    if !has_parts || address.starts_with('-') || !address.chars().all(is_plain) {
        let message = format!("\"{text}\" is not a mail address, such as dba@example.com or root");
        return Err(Error::State(message));
    }
    Ok(address.to_owned())
}

pub(super) fn check() -> Result<()> {
    if Path::new(SENDMAIL).exists() {
        return Ok(());
    }
    Err(Error::NotInstalled {
        what: SENDMAIL.to_owned(),
        hint: "install and configure a mail transfer agent, such as postfix, exim4 or dma".to_owned(),
    })
}

pub(super) fn send(address: &str, alert: &Alert, deadline: Deadline) -> Result<()> {
    let sendmail = Command::new(SENDMAIL).args(["-i", "--", address]);
    let output = sendmail.run_with(message(address, alert).as_bytes(), deadline)?;
    if output.status.success() {
        return Ok(());
    }
    let (status, error) = (output.status, output.stderr.trim());
    Err(Error::State(format!("{SENDMAIL} failed with {status}: {error:.300}")))
}

pub(super) fn message(address: &str, alert: &Alert) -> String {
    let subject = printable(&alert.subject()).replace(|c: char| !c.is_ascii(), "?");
    let mut paragraphs = vec![format!(
        "To: {address}\nSubject: {subject}\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n\
         Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit"
    )];
    paragraphs.extend(alert.details.iter().map(|text| wrapped("", text)));
    for (heading, lines) in [("Timeline:", &alert.timeline()), ("Next:", &alert.next)] {
        if !lines.is_empty() {
            let lines = Vec::from_iter(lines.iter().map(|line| printable(line)));
            paragraphs.push(format!("{heading}\n    {}", lines.join("\n    ")));
        }
    }
    paragraphs.join("\n\n") + "\n"
}
