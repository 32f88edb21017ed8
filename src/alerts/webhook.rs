//! Posts an alert as JSON. Slack and Mattermost show its field `text`.
//!
//! The path of a webhook's URL is its password, so no message contains it.

use serde::Serialize;

use super::alert::Alert;
use crate::error::{Error, Result};
use crate::output::printable;
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Server};
use crate::sys::tls::Trust;

#[derive(Serialize)]
struct Payload<'a> {
    text: String,
    #[serde(flatten)]
    alert: &'a Alert,
}

/// The scheme with the host, and the path with the query.
pub(super) fn split(url: &str) -> Result<(&str, String)> {
    let invalid = |why: &str| Err(Error::State(format!("a webhook URL {why}")));
    let Some(rest) = url.strip_prefix("https://").or(url.strip_prefix("http://")) else {
        return invalid("must begin with https:// or http://");
    };
    if !url.chars().all(|c| c.is_ascii_graphic()) {
        return invalid("must not contain spaces or non-ASCII characters: percent-encode them");
    }
    let host_length = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (origin, target) = url.split_at(url.len() - rest.len() + host_length);
    if origin.contains('@') {
        return invalid(
            "cannot contain a user name or password: use a token in its path or query, or an alert program",
        );
    }
    let target = target.split('#').next().unwrap_or_default();
    Ok((origin, format!("/{}", target.strip_prefix('/').unwrap_or(target))))
}

pub(super) fn server(url: &str) -> Result<Server> {
    Server::at("webhook", split(url)?.0, &Trust::default())
}

pub(super) fn post(url: &str, alert: &Alert, deadline: Deadline) -> Result<()> {
    let (body, (_, target)) = (json(alert)?, split(url)?);
    let request = Request {
        body: Some(body.as_bytes()),
        ..Request::new(Method::Post, &target)
    };
    match server(url)?.send(&request, deadline)?.status {
        200..300 => Ok(()),
        // The body may repeat the path.
        status => Err(Error::State(format!("the server responded with HTTP status {status}"))),
    }
}

pub(super) fn json(alert: &Alert) -> Result<String> {
    let mut lines = vec![alert.subject()];
    lines.extend(alert.details.iter().cloned());
    lines.extend(alert.next.iter().map(|command| format!("Next: `{command}`")));
    let text = Vec::from_iter(lines.iter().map(|line| escape(line))).join("\n");
    let json = serde_json::to_string(&Payload { text, alert });
    json.map_err(|error| Error::os("encoding an alert", error))
}

/// A table's name must not become a link or a mention in a chat. A zero-width space breaks up Mattermost's.
fn escape(text: &str) -> String {
    let text = printable(text).replace('@', "@\u{200b}").replace("](", "]\u{200b}(");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
