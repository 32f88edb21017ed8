//! A client for clouds whose HTTP API takes a token: refusals, rate limits, orders that take a while.

use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{Action, Answer, Failure, Machine, Power, text, token};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Proxy, Request, Response, Server};
use crate::sys::tls::Trust;

/// How such an API says things.
pub(super) struct Conventions {
    /// The cloud, for people.
    pub(super) name: &'static str,
    /// Where the API is, with its version.
    pub(super) url: &'static str,
    /// Where the JSON of a refusal has its code and its message.
    pub(super) code: &'static str,
    pub(super) message: &'static str,
    /// Whether a refusal passes by itself, whatever its status, as another order to the same machine does.
    pub(super) passes: fn(&Refusal) -> bool,
    /// What a token needs for a request to this path.
    pub(super) permission: fn(Method, &str) -> &'static str,
    /// What an action's status is called while it runs, and once it has succeeded.
    pub(super) running: &'static str,
    pub(super) done: &'static str,
}

/// Why an API says no, in its words.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) code: String,
    pub(super) message: String,
}

/// A machine as such an API shows it.
#[derive(Deserialize)]
pub(super) struct Shown {
    #[serde(deserialize_with = "text")]
    id: String,
    name: String,
    status: String,
    /// No default: off is off only without an order under way.
    locked: bool,
}

impl Shown {
    pub(super) fn machine(self, power: fn(&str) -> Option<Power>) -> Machine {
        Machine {
            power: power(&self.status),
            id: self.id,
            name: self.name,
            status: self.status,
            busy: self.locked,
        }
    }
}

/// Where an API is, if not at its usual place, and how to be let in.
/// Not printable: the token may be in it.
#[derive(Clone, Default)]
pub(crate) struct Access<'a> {
    /// File that only root can read.
    pub(crate) token_file: Option<&'a Path>,
    /// The token itself, if it is in no file.
    pub(crate) token: Option<&'a str>,
    pub(crate) url: Option<&'a str>,
    /// For the API only, never for the metadata service.
    pub(crate) proxy: Option<Proxy>,
    pub(crate) authorities: Option<&'a Path>,
    pub(crate) metadata_url: Option<&'a str>,
    /// Default: this machine's.
    pub(crate) region: Option<&'a str>,
    pub(crate) route_tables: &'a [String],
}

/// No account has so many of anything; a list that never ends does not hold us.
const MOST_PAGES: u32 = 100;
/// Clouds count requests by the hour; more than that is nonsense.
const LONGEST_WAIT: Duration = Duration::from_hours(1);

pub(super) struct Client {
    conventions: &'static Conventions,
    pub(super) server: Server,
    authorization: String,
}

impl Client {
    pub(super) fn with_token(conventions: &'static Conventions, access: &Access<'_>) -> Result<Client> {
        let Some(token) = token::load(access, token::bearer)? else {
            let allowed = format!("must name a file that contains an API token for {}", conventions.name);
            return Err(Error::parameter("token_file", "", allowed));
        };
        Ok(Client {
            conventions,
            server: server(access, conventions.url)?,
            authorization: format!("Bearer {token}"),
        })
    }

    pub(super) fn get<T: DeserializeOwned>(&self, target: &str, deadline: Deadline) -> Answer<T> {
        self.ask(Method::Get, target, None, deadline)
    }

    /// Gives an order. One that was not answered may have been taken nevertheless: look before giving it again.
    pub(super) fn order(&self, target: &str, body: &serde_json::Value, deadline: Deadline) -> Answer<Action> {
        #[derive(Deserialize)]
        struct Ordered {
            action: Action,
        }
        let body = body.to_string();
        let ordered: Ordered = self.ask(Method::Post, target, Some(body.as_bytes()), deadline)?;
        Ok(ordered.action)
    }

    /// Tests the permission to post to `target`, with a request that is invalid and therefore changes nothing. These APIs have no
    /// dry run.
    ///
    /// This assumes that the API checks permissions before it validates a request, which neither provider documents. It also passes
    /// on a busy server or a server error, so a missing permission may show only in the drill.
    pub(super) fn check_permission(&self, target: &str, deadline: Deadline) -> Answer<()> {
        self.order(target, &serde_json::json!({}), deadline)
            .map(drop)
            .or_else(permitted)
    }

    /// Whether an action has succeeded; not yet is none. What is known to have ended is not asked for again.
    pub(super) fn progress(&self, action: &mut Action, deadline: Deadline) -> Answer<Option<()>> {
        #[derive(Deserialize)]
        struct Looked {
            action: Action,
        }
        if action.status == self.conventions.running {
            let looked: Looked = self.get(&format!("/actions/{}", action.id), deadline)?;
            *action = looked.action;
        }
        if action.status == self.conventions.running {
            return Ok(None);
        }
        if action.status == self.conventions.done {
            return Ok(Some(()));
        }
        Err(Failure::Final(Error::Refused(format!(
            "{} action {} ({}) finished with status \"{}\"; see the provider's console for the cause",
            self.conventions.name, action.id, action.kind, action.status
        ))))
    }

    /// The list of actions at `target`.
    pub(super) fn actions(&self, target: &str, deadline: Deadline) -> Answer<Vec<Action>> {
        #[derive(Deserialize)]
        struct Listed {
            actions: Vec<Action>,
        }
        self.get(target, deadline).map(|Listed { actions }| actions)
    }

    /// The first of these actions that runs and is of one of these kinds.
    pub(super) fn running(&self, actions: Vec<Action>, kinds: &[&str]) -> Option<Action> {
        let is_meant =
            |action: &Action| action.status == self.conventions.running && kinds.contains(&action.kind.as_str());
        actions.into_iter().find(is_meant)
    }

    fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Option<&[u8]>,
        deadline: Deadline,
    ) -> Answer<T> {
        let asked = format!("{} for {} {target}", self.conventions.name, method.word());
        let headers = [("Authorization", self.authorization.as_str())];
        let request = Request {
            method,
            target,
            headers: &headers,
            body,
        };
        // What is broken on the way may be whole next time.
        let passing = |error| Failure::Later(Duration::ZERO, error);
        let response = self.server.send(&request, deadline).map_err(passing)?;
        if (200..300).contains(&response.status) {
            return response.json(&asked).map_err(passing);
        }
        Err(self.failure(&asked, (self.conventions.permission)(method, target), &response))
    }

    fn refusal(&self, body: &[u8]) -> Option<Refusal> {
        let body: serde_json::Value = serde_json::from_slice(body).ok()?;
        let text = |place| Some(body.pointer(place)?.as_str()?.to_owned());
        Some(Refusal {
            code: text(self.conventions.code)?,
            message: text(self.conventions.message)?,
        })
    }

    /// What a refusal means.
    fn failure(&self, asked: &str, permission: &str, response: &Response) -> Failure {
        let refusal = self.refusal(&response.body);
        let said = match &refusal {
            Some(Refusal { code, message }) => format!("status {}, {code}: {message}", response.status),
            None => format!("status {}: {}", response.status, response.excerpt()),
        };
        let error = Error::Unexpected {
            from: asked.to_owned(),
            got: said.clone(),
        };
        match response.status {
            _ if refusal.as_ref().is_some_and(self.conventions.passes) => Failure::Later(Duration::ZERO, error),
            401 | 403 => Failure::Final(Error::NoPermission {
                what: asked.to_owned(),
                hint: format!(
                    "it needs {permission}; check that the token in token_file has that, and is valid ({said})"
                ),
            }),
            404 => Failure::Missing(error),
            429 => Failure::Later(wait(response), error),
            409 | 423 | 500..=599 => Failure::Later(Duration::ZERO, error),
            _ => Failure::Final(Error::Refused(error.to_string())),
        }
    }
}

/// What the failure of a permission check means. A request that was throttled or got no response must be repeated.
fn permitted(failure: Failure) -> Answer<()> {
    match failure {
        // The machine is busy, or the API has answered the invalid request with a server error.
        Failure::Later(Duration::ZERO, Error::Unexpected { .. }) => Ok(()),
        Failure::Later(..) | Failure::Final(Error::NoPermission { .. }) => Err(failure),
        Failure::Missing(_) | Failure::Final(_) => Ok(()),
    }
}

/// The API's server: the configured one, or else `default_url`.
pub(super) fn server(access: &Access<'_>, default_url: &str) -> Result<Server> {
    let trust = Trust {
        ca: access.authorities.map(Path::to_owned),
        ..Trust::default()
    };
    let url = access.url.unwrap_or(default_url);
    let server = Server::at("api_url", url, &trust)?;
    if !server.is_private() {
        let allowed = "must begin with https://, because plain HTTP would expose the token";
        return Err(Error::parameter("api_url", url, allowed));
    }
    Ok(server.through(access.proxy.as_ref()))
}

/// The proxy that the parameters `api_proxy` and `api_proxy_file` of an agent name. The file has precedence.
pub(crate) fn proxy(url: Option<&str>, file: Option<&Path>) -> Result<Option<Proxy>> {
    match (file, url) {
        (Some(file), _) => Proxy::read("api_proxy_file", file).map(Some),
        (None, Some(url)) => Proxy::without_login("api_proxy", url, "api_proxy_file").map(Some),
        (None, None) => Ok(None),
    }
}

/// The query for one page of machines. 50 is the largest page at Hetzner.
pub(super) fn page_query(page: u32, name: Option<&str>) -> String {
    let filter = name.map(|name| format!("&name={name}")).unwrap_or_default();
    format!("page={page}&per_page=50{filter}")
}

/// Refuses an address whose region or zone differs from the machine's. The API's documents need not have either.
pub(super) fn require_same(area: &str, address: &serde_json::Value, machine: &serde_json::Value) -> Answer<()> {
    match (address.as_str(), machine.as_str()) {
        (Some(address), Some(machine)) if address != machine => Err(Failure::Final(Error::Refused(format!(
            "the address is in the {area} {address}, but this server is in {machine}: use one {area} for the address and all \
             database nodes"
        )))),
        _ => Ok(()),
    }
}

/// A whole list. `page` gets one of its pages by number, and says whether there is another.
pub(super) fn pages<T>(mut page: impl FnMut(u32) -> Answer<(Vec<T>, bool)>) -> Answer<Vec<T>> {
    let mut all = Vec::new();
    for number in 1..=MOST_PAGES {
        let (found, more) = page(number)?;
        all.extend(found);
        if !more {
            return Ok(all);
        }
    }
    // Part of a list could hide the second machine with a name.
    Err(Failure::Final(Error::Refused(format!(
        "the cloud's list has more than {MOST_PAGES} pages"
    ))))
}

/// An id for the JSON of a cloud that counts its machines.
pub(super) fn number(id: &str) -> Answer<u64> {
    let wrong = |_| {
        Failure::Final(Error::Refused(format!(
            "\"{id}\" is not a valid server ID: it must be a number"
        )))
    };
    id.parse().map_err(wrong)
}

/// When to ask again after too many requests. Clouds that do not say so count by the second, whatever they say of the hour.
fn wait(response: &Response) -> Duration {
    let seconds = response.header("retry-after").and_then(|text| text.parse().ok());
    Duration::from_secs(seconds.unwrap_or_default()).clamp(Duration::from_secs(1), LONGEST_WAIT)
}

#[cfg(test)]
mod tests;
