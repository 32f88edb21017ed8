//! A minimal HTTP client: container engines on a Unix socket, management controllers and clouds over TLS.
//!
//! One request per connection, one deadline for the whole exchange (name, connection, handshake, answer), bounded sizes. No
//! redirects, no proxy, no keep-alive. The caller decides which status means success.

mod answer;
mod stream;

use std::cell::OnceCell;
use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};

use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::resolve;
use crate::sys::tls::Trust;
pub(crate) use answer::Response;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Get,
    Post,
    Put,
    Delete,
}

impl Method {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Method::Get => "GET",
            Method::Post => "POST",
            Method::Put => "PUT",
            Method::Delete => "DELETE",
        }
    }
}

/// One request. Not printable: a header may hold a secret.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) method: Method,
    /// Path and query, appended to the path of the server's URL.
    pub(crate) target: &'a str,
    pub(crate) headers: &'a [(&'a str, &'a str)],
    /// JSON, unless `headers` has a `Content-Type`.
    pub(crate) body: Option<&'a [u8]>,
}

impl<'a> Request<'a> {
    pub(crate) fn new(method: Method, target: &'a str) -> Request<'a> {
        Request {
            method,
            target,
            headers: &[],
            body: None,
        }
    }

    fn bytes(&self, host: &str, base: &str) -> Result<Vec<u8>> {
        let Request { method, target, .. } = self;
        // A line break in a value would make two headers of one.
        let clean = |text: &str| !text.contains(char::is_control);
        let headers = self.headers.iter().all(|(name, value)| clean(name) && clean(value));
        if !headers || target.contains(|c: char| c.is_control() || c.is_whitespace()) {
            return Err(Error::State(format!(
                "a request to {host} was not sent: its path contains a space, or a header contains a line break"
            )));
        }
        let body = self.body.unwrap_or_default();
        let mut text = format!(
            "{} {base}{target} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: baton/{}\r\n",
            method.word(),
            env!("CARGO_PKG_VERSION")
        );
        let lacks = |header: &str| !self.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(header));
        if lacks("Accept") {
            text.push_str("Accept: application/json\r\n");
        }
        for (name, value) in self.headers {
            text.push_str(&format!("{name}: {value}\r\n"));
        }
        if self.body.is_some() && lacks("Content-Type") {
            text.push_str("Content-Type: application/json\r\n");
        }
        text.push_str(&format!("Content-Length: {}\r\nConnection: close\r\n", body.len()));
        text.push_str("\r\n");
        Ok([text.as_bytes(), body].concat())
    }
}

/// A service that speaks HTTP.
#[derive(Clone)]
pub(crate) struct Server {
    at: At,
    /// A path, or `host[:port]`.
    name: String,
    /// The path of its URL, without a slash at the end.
    base: String,
}

#[derive(Clone)]
enum At {
    Unix(PathBuf),
    Network(Network),
}

#[derive(Clone)]
struct Network {
    host: String,
    port: u16,
    tls: Option<Arc<ClientConfig>>,
    /// Looked up once: several requests make one order, and each look may take its time.
    addresses: OnceCell<Vec<SocketAddr>>,
}

impl Network {
    fn addresses(&self, deadline: Deadline) -> Result<&[SocketAddr]> {
        if let Some(known) = self.addresses.get() {
            return Ok(known);
        }
        let found = resolve::addresses(&self.host, self.port, deadline)?;
        Ok(self.addresses.get_or_init(|| found))
    }
}

/// The parts of a URL that this client understands.
#[derive(Debug, PartialEq, Eq)]
struct Url<'a> {
    secure: bool,
    host: &'a str,
    port: u16,
    authority: &'a str,
    base: &'a str,
}

impl Server {
    /// A service on this machine.
    pub(crate) fn unix(path: &Path) -> Server {
        Server {
            at: At::Unix(path.to_owned()),
            name: path.display().to_string(),
            base: String::new(),
        }
    }

    /// A service on the network: `https://HOST[:PORT][/PATH]`, or `http://` without TLS.
    ///
    /// # Errors
    /// [`Error::Parameter`] naming `parameter` when `url` is not valid; any error of [`Trust::config`].
    pub(crate) fn at(parameter: &str, url: &str, trust: &Trust) -> Result<Server> {
        let allowed = "must be a URL such as https://api.example:8443/path";
        let parts = parse(url).ok_or_else(|| Error::parameter(parameter, url, allowed))?;
        if parts.secure && ServerName::try_from(parts.host).is_err() {
            return Err(Error::parameter(parameter, url, allowed));
        }
        let tls = parts.secure.then(|| trust.config()).transpose()?;
        Ok(Server {
            name: parts.authority.to_owned(),
            base: parts.base.to_owned(),
            at: At::Network(Network {
                host: parts.host.to_owned(),
                port: parts.port,
                tls,
                addresses: OnceCell::new(),
            }),
        })
    }

    /// For messages: a path, or `host[:port]`.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The path of its URL, without a slash at the end.
    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    /// The host and port of a server on the network.
    pub(crate) fn host(&self) -> Option<(&str, u16)> {
        match &self.at {
            At::Unix(_) => None,
            At::Network(network) => Some((&network.host, network.port)),
        }
    }

    /// Connects to these addresses instead of resolving the host name. Must be called before the first request.
    pub(crate) fn use_addresses(&self, addresses: Vec<SocketAddr>) {
        if let At::Network(network) = &self.at {
            network.addresses.get_or_init(|| addresses);
        }
    }

    /// Whether nobody else can read what is sent to the server: it is reached over TLS, or on this machine.
    pub(crate) fn is_private(&self) -> bool {
        match &self.at {
            At::Unix(_) | At::Network(Network { tls: Some(_), .. }) => true,
            At::Network(Network { host, .. }) => match host.parse::<std::net::IpAddr>() {
                Ok(ip) => ip.is_loopback(),
                Err(_) => host == "localhost",
            },
        }
    }

    /// Sends one request and returns the whole answer.
    ///
    /// # Errors
    /// [`Error::NoPermission`] and [`Error::Connection`] when the server cannot be reached or is not trusted,
    /// [`Error::Timeout`] when it does not answer in time, [`Error::Unexpected`] when the answer is cut off, too long, or
    /// no HTTP.
    pub(crate) fn send(&self, request: &Request<'_>, deadline: Deadline) -> Result<Response> {
        match &self.at {
            At::Unix(path) => {
                let bytes = request.bytes("localhost", &self.base)?;
                self.exchange(stream::unix(path, deadline)?, &bytes, deadline)
            }
            At::Network(network) => {
                let bytes = request.bytes(&self.name, &self.base)?;
                let stream = stream::tcp(&self.name, network.addresses(deadline)?, deadline)?;
                match &network.tls {
                    None => self.exchange(stream, &bytes, deadline),
                    Some(config) => {
                        let stream = self.secured(stream, &network.host, config, deadline)?;
                        self.exchange(stream, &bytes, deadline)
                    }
                }
            }
        }
    }

    /// Returns after the TLS handshake: only then is the other end known to be the server.
    fn secured(
        &self,
        mut stream: impl Read + Write,
        host: &str,
        config: &Arc<ClientConfig>,
        deadline: Deadline,
    ) -> Result<impl Read + Write> {
        let failed = |message: String| Error::Connection {
            address: self.name.clone(),
            message,
        };
        let name = ServerName::try_from(host.to_owned()).map_err(|error| failed(error.to_string()))?;
        let mut tls = ClientConnection::new(Arc::clone(config), name).map_err(|error| failed(error.to_string()))?;
        while tls.is_handshaking() {
            tls.complete_io(&mut stream)
                .map_err(|error| self.broken(&error, deadline))?;
        }
        Ok(StreamOwned::new(tls, stream))
    }

    fn exchange(&self, mut stream: impl Read + Write, request: &[u8], deadline: Deadline) -> Result<Response> {
        let sent = stream.write_all(request).and_then(|()| stream.flush());
        sent.map_err(|error| self.broken(&error, deadline))?;
        let unexpected = |got: String| Error::Unexpected {
            from: self.name.clone(),
            got,
        };
        let mut received = Vec::new();
        let mut buffer = vec![0; 64 * 1024];
        loop {
            let count = match stream.read(&mut buffer) {
                // Some servers end TLS without a closing message. Whether the answer is complete is checked below.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => 0,
                result => result.map_err(|error| self.broken(&error, deadline))?,
            };
            received.extend_from_slice(buffer.get(..count).unwrap_or_default());
            if received.len() > answer::LONGEST {
                return Err(unexpected(format!("more than {} bytes", answer::LONGEST)));
            }
            match answer::parse(&received, count == 0).map_err(unexpected)? {
                Some(response) => return Ok(response),
                None if count == 0 => {
                    return Err(unexpected(
                        "the connection was closed before the response was complete".to_owned(),
                    ));
                }
                None if deadline.expired() => return Err(self.late(deadline)),
                None => {}
            }
        }
    }

    fn late(&self, deadline: Deadline) -> Error {
        deadline.timeout(format!("a response from {}", self.name))
    }

    fn broken(&self, error: &std::io::Error, deadline: Deadline) -> Error {
        if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) {
            return self.late(deadline);
        }
        Error::Connection {
            address: self.name.clone(),
            message: error.to_string(),
        }
    }
}

fn parse(url: &str) -> Option<Url<'_>> {
    let (secure, rest) = match (url.strip_prefix("https://"), url.strip_prefix("http://")) {
        (Some(rest), _) => (true, rest),
        (None, Some(rest)) => (false, rest),
        (None, None) => return None,
    };
    let (authority, base) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let (host, port) = match authority.strip_prefix('[') {
        Some(rest) => {
            let (host, port) = rest.split_once(']')?;
            host.parse::<std::net::Ipv6Addr>().ok()?;
            (host, port.strip_prefix(':').or(port.is_empty().then_some(""))?)
        }
        None => authority.split_once(':').unwrap_or((authority, "")),
    };
    let port = match port {
        "" if secure => 443,
        "" => 80,
        text => text.parse().ok()?,
    };
    let plain = |c: char| c.is_ascii_alphanumeric() || ".-_:".contains(c);
    let fine = !host.is_empty() && host.chars().all(plain) && !base.contains(|c: char| "?# \r\n".contains(c));
    fine.then_some(Url {
        secure,
        host,
        port,
        authority,
        base: base.trim_end_matches('/'),
    })
}

#[cfg(test)]
mod tests;
