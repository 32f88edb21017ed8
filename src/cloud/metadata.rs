//! What a cloud tells its machines about themselves, on a link-local address.

use std::time::Duration;

use super::{Answer, Failure};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Response, Server};
use crate::sys::tls::Trust;

pub(crate) struct Metadata {
    server: Server,
}

impl Metadata {
    const URL: &str = "http://169.254.169.254";

    /// # Errors
    /// [`Error::Parameter`] naming `metadata_url`.
    pub(crate) fn at(url: Option<&str>) -> Result<Metadata> {
        let url = url.unwrap_or(Metadata::URL);
        let server = Server::at("metadata_url", url, &Trust::default())?;
        Ok(Metadata { server })
    }

    pub(super) fn get(&self, target: &str, deadline: Deadline) -> Answer<Response> {
        self.send(&Request::new(Method::Get, target), deadline)
    }

    pub(super) fn send(&self, request: &Request<'_>, deadline: Deadline) -> Answer<Response> {
        let passing = |error| Failure::Later(Duration::ZERO, error);
        let response = self.server.send(request, deadline).map_err(passing)?;
        let target = request.target;
        match response.status {
            200 => Ok(response),
            404 => Err(Failure::Missing(self.unexpected(target, &response))),
            _ => Err(passing(self.unexpected(target, &response))),
        }
    }

    /// An id that is a number: nothing else gets into the path of a request.
    pub(super) fn number(&self, target: &str, deadline: Deadline) -> Answer<String> {
        let response = self.get(target, deadline)?;
        let text = std::str::from_utf8(&response.body).ok();
        let number = text.and_then(|text| text.trim().parse::<u64>().ok());
        number.map(|number| number.to_string()).ok_or_else(|| {
            // A page of somebody else who answers there.
            Failure::Later(Duration::ZERO, self.unexpected(target, &response))
        })
    }

    fn unexpected(&self, target: &str, response: &Response) -> Error {
        Error::Unexpected {
            from: format!("the metadata service at {} for {target}", self.server.name()),
            got: format!("status {}: {}", response.status, response.excerpt()),
        }
    }
}
