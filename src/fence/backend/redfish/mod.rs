//! Management boards that speak Redfish: <https://www.dmtf.org/standards/redfish>.
//!
//! A plug is a system's id, the last part of its path. When systems_uri names the one system, the plug or the node's
//! name must be its id or its name. Several systems of one board are several plugs: the wrong one is never guessed.

mod login;
mod model;

use serde::de::DeserializeOwned;
use serde_json::json;

use super::{Backend, address};
use crate::error::{Error, Result};
use crate::fence::options::{FenceOption, Kind, NODE_NAME, Options};
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Response, Server};
use login::Login;
use model::{Collection, Root, System, last, local, said};

pub(super) const BACKEND: Backend = Backend {
    names: &["redfish"],
    about: "BMCs that support Redfish, over HTTPS. A plug is a system ID, as printed by \"--action=list\", and the \
        system must report the same ID. If systems_uri gives the path of the BMC's system, the plug or the node name \
        must match that system's ID or name. The BMC's certificate is verified against a CA (ssl_cacert) or a pinned \
        fingerprint (ssl_pin).",
    options: &[
        FenceOption::new(
            "redfish_uri",
            Kind::Text("path"),
            "Path of the Redfish service root (redfish)",
        )
        .default("/redfish/v1"),
        FenceOption::new(
            "systems_uri",
            Kind::Text("path"),
            "Path of the node's system resource, if it cannot be found by its ID; only with a single plug (redfish)",
        ),
        FenceOption::new(
            "redfish_auth",
            Kind::Select("kind", &["basic", "session"]),
            "Authentication method: basic sends the password with each request, session logs in once (redfish)",
        )
        .default("basic"),
    ],
    open: |options, deadline| Ok(Box::new(Redfish::new(options, deadline)?)),
};

struct Redfish {
    server: Server,
    root: String,
    login: Login,
    system: Option<String>,
    /// The node's name, as Pacemaker passes it.
    node: Option<String>,
    warnings: Vec<String>,
}

impl Redfish {
    fn new(options: &Options, deadline: Deadline) -> Result<Redfish> {
        let values = &options.values;
        let system = values.text("systems_uri");
        if system.is_some() && options.plugs.len() > 1 {
            let allowed =
                "names one system, but there are several plugs: remove it, or configure one fence device per plug";
            return Err(Error::parameter("systems_uri", system.unwrap_or_default(), allowed));
        }
        let missing = || Error::parameter("ip", "", "must be the address of the BMC");
        let server = address::server(values, 443, 80, deadline)?.ok_or_else(missing)?;
        let root = path("redfish_uri", values.text("redfish_uri").unwrap_or_default())?;
        Ok(Redfish {
            warnings: address::warnings(values, &server),
            server,
            login: Login::new(values, &root, deadline)?,
            root,
            system: system.map(|text| path("systems_uri", text)).transpose()?,
            node: values.given(NODE_NAME).map(str::to_owned),
        })
    }

    fn send(&self, method: Method, target: &str, body: Option<&[u8]>, deadline: Deadline) -> Result<Response> {
        let (header, value) = self.login.header(&self.server, deadline)?;
        let request = Request {
            headers: &[(header, &value)],
            body,
            ..Request::new(method, target)
        };
        let response = self.server.send(&request, deadline)?;
        match response.status {
            401 if self.login.discard_session() => {
                Err(self.unexpected(method, target, "status 401: the session has expired".to_owned()))
            }
            401 | 403 => Err(Error::NoPermission {
                what: format!("{} {target} at {}", method.word(), self.server.name()),
                hint: format!(
                    "{}; check username, password and the privileges of that user",
                    said(&response)
                ),
            }),
            _ => Ok(response),
        }
    }

    fn get<T: DeserializeOwned>(&self, target: &str, deadline: Deadline) -> Result<T> {
        let response = self.send(Method::Get, target, None, deadline)?;
        match response.status {
            200 => response.json(&format!("{} for GET {target}", self.server.name())),
            404 => Err(Error::Refused(format!(
                "{} has no system {target}; this does not prove that the node is off: check plug, pcmk_host_map and \
                 systems_uri",
                self.server.name()
            ))),
            _ => Err(self.unexpected(Method::Get, target, said(&response))),
        }
    }

    fn unexpected(&self, method: Method, target: &str, got: String) -> Error {
        Error::Unexpected {
            from: format!("{} for {} {target}", self.server.name(), method.word()),
            got,
        }
    }

    fn path_of(&self, plug: &str) -> Result<String> {
        if let Some(path) = &self.system {
            return Ok(path.clone());
        }
        let fine = !plug.is_empty()
            && plug
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
        if !fine || plug.starts_with('.') {
            return Err(Error::parameter(
                "plug",
                plug,
                "must be a system ID, as printed by `--action list`",
            ));
        }
        Ok(format!("{}/Systems/{plug}", self.root))
    }

    /// The system behind a plug, with its path.
    fn system(&self, plug: &str, deadline: Deadline) -> Result<(String, System)> {
        let target = self.path_of(plug)?;
        let system: System = self.get(&target, deadline)?;
        if self.is_meant(plug, &target, &system) {
            return Ok((target, system));
        }
        Err(Error::Refused(format!(
            "{} reports {target} as a {} with ID {} and name {}, which is not {plug}; this does not prove that the \
             node is off: check plug, pcmk_host_map and systems_uri",
            self.server.name(),
            system
                .kind
                .trim_start_matches('#')
                .split('.')
                .next()
                .unwrap_or_default(),
            system.id,
            system.name
        )))
    }

    fn is_meant(&self, plug: &str, target: &str, system: &System) -> bool {
        let mut named = std::iter::once(plug).chain(self.node.as_deref().filter(|_| self.system.is_some()));
        let named = match &self.system {
            None => system.id == plug,
            Some(_) => named.any(|name| [last(target), &system.id, system.name.as_str().unwrap_or("")].contains(&name)),
        };
        system.is_system() && named
    }
}

impl FenceDevice for Redfish {
    fn describe(&mut self, deadline: Deadline) -> Result<String> {
        let root: Root = self.get(&format!("{}/", self.root), deadline)?;
        let make = [root.vendor, root.product]
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(" ");
        Ok(format!(
            "{} supports Redfish {} {make}",
            self.server.name(),
            root.redfish_version
        )
        .trim_end()
        .to_owned())
    }

    fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status> {
        let (target, system) = self.system(plug, deadline)?;
        system.state().map(Status::Is).ok_or_else(|| {
            let got = format!("unknown PowerState {}", system.power_state);
            self.unexpected(Method::Get, &target, got)
        })
    }

    fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()> {
        let (path, system) = self.system(plug, deadline)?;
        let target = match system.actions["#ComputerSystem.Reset"]["target"].as_str() {
            Some(target) => local(target),
            None => format!("{path}/Actions/ComputerSystem.Reset"),
        };
        let word = match to {
            State::On if system.allows("ForceOn") && !system.allows("On") => "ForceOn",
            State::On => "On",
            State::Off => "ForceOff",
        };
        let body = json!({ "ResetType": word }).to_string();
        let response = self.send(Method::Post, &target, Some(body.as_bytes()), deadline)?;
        match response.status {
            200 | 202 | 204 => Ok(()),
            _ => Err(self.unexpected(Method::Post, &target, said(&response))),
        }
    }

    fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>> {
        let collection: Collection = self.get(&format!("{}/Systems", self.root), deadline)?;
        let listed = collection.members.iter().map(|member| {
            let path = local(&member.path);
            let system: Result<System> = self.get(&path, deadline);
            Listed {
                plug: last(&path).to_owned(),
                alias: String::new(),
                state: system.ok().filter(System::is_system).and_then(|system| system.state()),
            }
        });
        Ok(listed.collect())
    }

    fn warnings(&self) -> Vec<String> {
        self.warnings.clone()
    }

    fn log_out(&mut self, deadline: Deadline) {
        self.login.log_out(&self.server, deadline);
    }
}

fn path(name: &str, text: &str) -> Result<String> {
    if text.starts_with('/') {
        Ok(text.trim_end_matches('/').to_owned())
    } else {
        Err(Error::parameter(name, text, "must be a path such as /redfish/v1"))
    }
}
