//! Authentication at a Redfish service: HTTP Basic with each request, or a session.

use std::cell::RefCell;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::json;

use super::model::{local, said};
use crate::error::{Error, Result};
use crate::fence::options::Values;
use crate::fence::secret;
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Server};

const TOKEN: &str = "X-Auth-Token";

pub(super) struct Login {
    user: String,
    password: String,
    /// The path at which sessions are created; none with Basic authentication.
    sessions: Option<String>,
    session: RefCell<Option<Session>>,
}

struct Session {
    token: String,
    path: Option<String>,
}

impl Login {
    pub(super) fn new(values: &Values, root: &str, deadline: Deadline) -> Result<Login> {
        let user = values.text("username").unwrap_or_default();
        let uses_sessions = values.choice("redfish_auth")? == "session" && !user.is_empty();
        Ok(Login {
            user: user.to_owned(),
            password: secret::password(values, deadline)?.unwrap_or_default(),
            sessions: uses_sessions.then(|| format!("{root}/SessionService/Sessions")),
            session: RefCell::new(None),
        })
    }

    /// The header that authenticates a request. Creates a session if one is needed.
    pub(super) fn header(&self, server: &Server, deadline: Deadline) -> Result<(&'static str, String)> {
        let Some(target) = &self.sessions else {
            let pair = BASE64_STANDARD.encode(format!("{}:{}", self.user, self.password));
            return Ok(("Authorization", format!("Basic {pair}")));
        };
        let session = match self.session.take() {
            Some(session) => session,
            None => self.create_session(server, target, deadline)?,
        };
        let token = session.token.clone();
        self.session.replace(Some(session));
        Ok((TOKEN, token))
    }

    /// Makes the next request log in again. Returns whether there was a session.
    pub(super) fn discard_session(&self) -> bool {
        self.session.take().is_some()
    }

    /// Boards allow only a few sessions at a time.
    pub(super) fn log_out(&self, server: &Server, deadline: Deadline) {
        let Some(session) = self.session.take() else { return };
        let Some(path) = &session.path else { return };
        let request = Request {
            headers: &[(TOKEN, &session.token)],
            ..Request::new(Method::Delete, path)
        };
        let _ = server.send(&request, deadline);
    }

    fn create_session(&self, server: &Server, target: &str, deadline: Deadline) -> Result<Session> {
        let body = json!({ "UserName": self.user, "Password": self.password }).to_string();
        let request = Request {
            body: Some(body.as_bytes()),
            ..Request::new(Method::Post, target)
        };
        let response = server.send(&request, deadline)?;
        match (response.status, response.header("x-auth-token")) {
            (200 | 201, Some(token)) => Ok(Session {
                token: token.to_owned(),
                path: response.header("location").map(local),
            }),
            (401 | 403 | 404 | 405, _) => Err(Error::NoPermission {
                what: format!("a session at {}", server.name()),
                hint: format!(
                    "{}; check username and password, or set redfish_auth=basic",
                    said(&response)
                ),
            }),
            _ => Err(Error::Unexpected {
                from: format!("{} for POST {target}", server.name()),
                got: said(&response),
            }),
        }
    }
}
