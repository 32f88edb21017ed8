//! Nodes that are containers, switched through the Docker Engine API: on the host's Unix socket, or over TLS.
//!
//! A plug is a container's name or its id. Never changes a container's configuration, never removes one. Requests name no
//! version of the API, which the engine takes for its own: 20.10 refuses all above 1.41, and 29 all below 1.44.
//! API: <https://docs.docker.com/reference/api/engine/>

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{Backend, address};
use crate::error::{Error, Result};
use crate::fence::options::{FenceOption, Kind, Options, Values};
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Response, Server};

/// Length of the abbreviated id that Docker prints. Anything shorter could name another container.
const SHORT_ID: usize = 12;

pub(super) const BACKEND: Backend = Backend {
    names: &["docker"],
    about: "containers, through the Docker Engine API on the host's Unix socket or over TLS (ip, ssl_cacert, \
        ssl_cert, ssl_key). A plug is a container name. Access to that API gives full control of the host, so this \
        backend is meant for labs and tests. Containers must have the restart policy \"no\"; otherwise a fenced node \
        starts again when Docker restarts.",
    options: &[FenceOption::new(
        "docker_socket",
        Kind::Text("path"),
        "Unix socket of the Docker Engine; used if ip is not set (docker)",
    )
    .default("/run/docker.sock")],
    open: |options, deadline| Ok(Box::new(Docker::new(options, deadline)?)),
};

struct Docker {
    server: Server,
    warnings: Vec<String>,
    /// The id of each plug's container, from the first look on: what is proven is about one container.
    pinned: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Engine {
    version: String,
}

/// The answer of `GET /containers/ID/json`. Fields that prove "off" have no default: an answer without them is an error.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Container {
    id: String,
    name: String,
    state: ContainerState,
    #[serde(default)]
    host_config: HostConfig,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerState {
    status: String,
    running: bool,
    paused: bool,
    restarting: bool,
    pid: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HostConfig {
    auto_remove: bool,
    restart_policy: RestartPolicy,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RestartPolicy {
    name: String,
}

/// One entry of `GET /containers/json`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    names: Vec<String>,
    state: String,
}

impl Docker {
    fn new(options: &Options, deadline: Deadline) -> Result<Docker> {
        let server = match address::server(&options.values, 2376, 2375, deadline)? {
            Some(server) => server,
            None => Server::unix(&socket(&options.values)?),
        };
        Ok(Docker {
            warnings: address::warnings(&options.values, &server),
            server,
            pinned: BTreeMap::new(),
        })
    }

    fn ask(&self, method: Method, target: &str, deadline: Deadline) -> Result<Response> {
        self.server.send(&Request::new(method, target), deadline)
    }

    /// The container behind a plug: always the one of the first look, though its name may go over to another.
    fn container(&mut self, plug: &str, deadline: Deadline) -> Result<Container> {
        let Some(id) = self.pinned.get(plug).cloned() else {
            let found = self.inspect(plug, deadline)?;
            // Docker also answers for the beginning of an id: "db" may be somebody else's container.
            let found = found.filter(|container| container.is_named(plug));
            let found = found.ok_or_else(|| self.missing(plug))?;
            self.pinned.insert(plug.to_owned(), found.id.clone());
            return Ok(found);
        };
        let now = self.inspect(&id, deadline)?;
        now.filter(|container| container.id == id && container.is_named(plug)).ok_or_else(|| {
            Error::Refused(format!(
                "{plug} was container {} of Docker at {}, but that container has just been deleted or renamed; this \
                 does not prove that the node is off",
                id.get(..SHORT_ID).unwrap_or(&id),
                self.server.name()
            ))
        })
    }

    fn inspect(&self, name: &str, deadline: Deadline) -> Result<Option<Container>> {
        check_name(name)?;
        let target = format!("/containers/{name}/json");
        let response = self.ask(Method::Get, &target, deadline)?;
        match response.status {
            404 => Ok(None),
            _ => self.body(&format!("GET {target}"), &response).map(Some),
        }
    }

    /// Orders something of a container. These statuses are acceptance.
    fn order(&mut self, plug: &str, order: &str, accepted: &[u16], deadline: Deadline) -> Result<()> {
        // By id: a name may go over to another container, an id never does. Once it is known, no order waits for one
        // more answer; every look sees whether the name still stands for it.
        let id = match self.pinned.get(plug) {
            Some(id) => id.clone(),
            None => self.container(plug, deadline)?.id,
        };
        let target = format!("/containers/{id}/{order}");
        let response = self.ask(Method::Post, &target, deadline)?;
        if accepted.contains(&response.status) {
            return Ok(());
        }
        Err(self.unexpected(&format!("POST {target}"), said(&response)))
    }

    fn body<T: DeserializeOwned>(&self, request: &str, response: &Response) -> Result<T> {
        if response.status != 200 {
            return Err(self.unexpected(request, said(response)));
        }
        serde_json::from_slice(&response.body).map_err(|error| self.unexpected(request, error.to_string()))
    }

    fn unexpected(&self, request: &str, got: String) -> Error {
        Error::Unexpected {
            from: format!("Docker at {} for {request}", self.server.name()),
            got,
        }
    }

    fn missing(&self, plug: &str) -> Error {
        Error::Refused(format!(
            "Docker at {} has no container {plug}; this does not prove that the node is off: check plug, \
             pcmk_host_map, and whether this is the right host",
            self.server.name()
        ))
    }
}

impl FenceDevice for Docker {
    fn describe(&mut self, deadline: Deadline) -> Result<String> {
        let response = self.ask(Method::Get, "/version", deadline)?;
        let engine: Engine = self.body("GET /version", &response)?;
        Ok(format!("Docker Engine {} at {}", engine.version, self.server.name()))
    }

    fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status> {
        let state = self.container(plug, deadline)?.state;
        let state = meaning(&state).map_err(|got| self.unexpected(&format!("the state of {plug}"), got))?;
        Ok(Status::Is(state))
    }

    fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()> {
        match to {
            // 409, it is not running, is no acceptance: one that is about to be restarted must be killed soon after.
            State::Off => self.order(plug, "kill?signal=SIGKILL", &[204], deadline),
            // 304: it is running already.
            State::On => self.order(plug, "start", &[204, 304], deadline),
        }
    }

    fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>> {
        let response = self.ask(Method::Get, "/containers/json?all=1", deadline)?;
        let entries: Vec<Entry> = self.body("GET /containers/json", &response)?;
        let mut listed: Vec<Listed> = entries.iter().filter_map(Entry::listed).collect();
        listed.sort_by(|a, b| a.plug.cmp(&b.plug));
        Ok(listed)
    }

    fn plug_warnings(&mut self, plug: &str, deadline: Deadline) -> Result<Vec<String>> {
        Ok(warnings(plug, &self.container(plug, deadline)?.host_config))
    }

    fn warnings(&self) -> Vec<String> {
        self.warnings.clone()
    }
}

fn socket(values: &Values) -> Result<PathBuf> {
    let path = values.path("docker_socket").unwrap_or_default();
    if path.is_absolute() {
        return Ok(path);
    }
    let given = path.to_string_lossy();
    Err(Error::parameter("docker_socket", &given, "must be an absolute path"))
}

impl Container {
    fn is_named(&self, plug: &str) -> bool {
        self.name.strip_prefix('/') == Some(plug) || (plug.len() >= SHORT_ID && self.id.starts_with(plug))
    }
}

impl Entry {
    fn listed(&self) -> Option<Listed> {
        // Links of other containers appear as "/other/alias".
        let own = |name: &&String| name.matches('/').count() == 1;
        let name = self.names.iter().find(own)?.strip_prefix('/')?;
        let state = match self.state.as_str() {
            "exited" | "dead" | "created" => Some(State::Off),
            "running" | "paused" | "restarting" | "removing" => Some(State::On),
            _ => None,
        };
        Some(Listed {
            plug: name.to_owned(),
            alias: String::new(),
            state,
        })
    }
}

/// What a container's state proves. The words are those of moby's `StateString`:
/// - `exited`, and `dead` (killed, but its removal failed): there is no process any more;
/// - `created`: there has never been one. All three only if every other field agrees, most of all the pid;
/// - `paused`: frozen, and it goes on where it stopped, with its connections, once thawed;
/// - `restarting`: there is no process at this moment, but there will be one;
/// - `removing`: on its way, not there yet.
fn meaning(state: &ContainerState) -> std::result::Result<State, String> {
    match state.status.as_str() {
        "running" | "paused" | "restarting" | "removing" => Ok(State::On),
        "exited" | "dead" | "created" => {
            if state.running || state.paused || state.restarting || state.pid != 0 {
                Err(format!("contradictory state: {state:?}"))
            } else {
                Ok(State::Off)
            }
        }
        word => Err(format!("unknown state \"{word}\"")),
    }
}

/// Why a container may come back, or vanish. "off" kills it all the same: with a policy the engine leaves a killed
/// container alone until it is restarted itself, and a dead node that may come back later is better than a live one.
fn warnings(plug: &str, config: &HostConfig) -> Vec<String> {
    let mut warnings = Vec::new();
    let policy = config.restart_policy.name.as_str();
    if !matches!(policy, "" | "no") {
        warnings.push(format!(
            "container {plug} has the restart policy \"{policy}\", so a fenced node starts again when Docker or the \
             host restarts; run `docker update --restart=no {plug}`"
        ));
    }
    if config.auto_remove {
        warnings.push(format!(
            "container {plug} was created with --rm, so it is deleted when killed and power-off cannot be verified; \
             recreate it without --rm"
        ));
    }
    warnings
}

/// The engine's own sentence, or the beginning of whatever it sent.
fn said(response: &Response) -> String {
    #[derive(Deserialize)]
    struct Message {
        message: String,
    }
    let text = match serde_json::from_slice::<Message>(&response.body) {
        Ok(message) => message.message,
        Err(_) => String::from_utf8_lossy(&response.body).chars().take(200).collect(),
    };
    format!("status {}: {}", response.status, text.trim())
}

/// Docker's own rule for names; ids follow it too. Nothing else can reach the path of a request.
fn check_name(plug: &str) -> Result<()> {
    let mut bytes = plug.bytes();
    let fine = bytes.next().is_some_and(|first| first.is_ascii_alphanumeric())
        && bytes.all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    fine.then_some(())
        .ok_or_else(|| Error::parameter("plug", plug, "must be a container name or ID"))
}

#[cfg(test)]
mod tests;
