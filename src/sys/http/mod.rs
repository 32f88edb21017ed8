//! The HTTP client: container engines on a Unix socket, BMCs, cloud APIs and webhooks.
//!
//! One request per connection, one deadline for the whole exchange (name, connection, handshake, response), bounded sizes, no
//! redirects. A proxy is used only where the caller asks for it. The caller decides which status means success.

mod proxy;
mod response;
mod stream;
mod transport;

use std::cell::OnceCell;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use rustls::pki_types::ServerName;
use ureq::http::{self, Uri};
use ureq_proto::client::header_raw;
use url::{Position, Url};

use crate::error::{During, Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::resolve;
use crate::sys::tls::Trust;
pub(crate) use proxy::Proxy;
pub(crate) use response::Response;
use transport::{Stream, Tls};

const USER_AGENT: &str = concat!("baton/", env!("CARGO_PKG_VERSION"));
/// Enough for the list of thousands of containers.
const MAX_BODY: u64 = 16 * 1024 * 1024;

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

    /// None if the target or a header contains a character that HTTP does not allow.
    fn build(&self, scheme: &str, host: &str, base: &str) -> Option<http::Request<&'a [u8]>> {
        let path = format!("{base}{}", self.target);
        let uri = Uri::builder().scheme(scheme).authority(host).path_and_query(path);
        let body = self.body.unwrap_or_default();
        let length = body.len().to_string();
        let mut headers = vec![
            ("Host", host),
            ("User-Agent", USER_AGENT),
            ("Accept", "application/json"),
            ("Content-Length", &length),
            ("Connection", "close"),
        ];
        if self.body.is_some() {
            headers.push(("Content-Type", "application/json"));
        }
        headers.retain(|(name, _)| !self.headers.iter().any(|(given, _)| given.eq_ignore_ascii_case(name)));
        let mut request = http::Request::builder()
            .method(self.method.word())
            .uri(uri.build().ok()?);
        for (name, value) in headers.iter().chain(self.headers) {
            // Some firmware does not recognize header names in lower case.
            request = header_raw(request, name, value.as_bytes());
        }
        request.body(body).ok()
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
    tls: Option<Tls>,
    proxy: Option<Proxy>,
}

#[derive(Clone)]
enum At {
    Unix(PathBuf),
    Network(Peer),
}

/// The other end of the TCP connection: a server, or its proxy.
#[derive(Clone)]
pub(crate) struct Peer {
    /// `host[:port]`.
    pub(crate) name: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Looked up once: several requests make one order, and each look may take its time.
    addresses: OnceCell<Vec<SocketAddr>>,
}

impl Peer {
    fn of(url: &Url) -> Option<Peer> {
        let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
        let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-_:".contains(c);
        host.chars().all(is_plain).then_some(Peer {
            name: url[Position::BeforeHost..Position::AfterPort].to_owned(),
            host,
            port: url.port_or_known_default()?,
            addresses: OnceCell::new(),
        })
    }

    fn connect(&self, deadline: Deadline) -> Result<Box<dyn Stream>> {
        let addresses = match self.addresses.get() {
            Some(known) => known,
            None => {
                let found = resolve::addresses(&self.host, self.port, deadline)?;
                self.addresses.get_or_init(|| found)
            }
        };
        Ok(Box::new(stream::tcp(&self.name, addresses, deadline)?))
    }
}

impl Server {
    /// A service on this machine.
    pub(crate) fn unix(path: &Path) -> Server {
        Server {
            at: At::Unix(path.to_owned()),
            name: path.display().to_string(),
            base: String::new(),
            tls: None,
            proxy: None,
        }
    }

    /// A service on the network: `https://HOST[:PORT][/PATH]`, or `http://` without TLS.
    ///
    /// # Errors
    /// [`Error::Parameter`] naming `parameter` when `text` is not valid; any error of [`Trust::config`].
    pub(crate) fn at(parameter: &str, text: &str, trust: &Trust) -> Result<Server> {
        let invalid = || Error::parameter(parameter, text, "must be a URL such as https://api.example:8443/path");
        let url = parse(text)
            .filter(|url| !url.authority().contains('@'))
            .ok_or_else(invalid)?;
        let peer = Peer::of(&url).ok_or_else(invalid)?;
        let mut tls = None;
        if url.scheme() == "https" {
            tls = Some(Tls {
                name: ServerName::try_from(peer.host.clone()).map_err(|_| invalid())?,
                config: trust.config()?,
            });
        }
        Ok(Server {
            name: peer.name.clone(),
            base: url.path().trim_end_matches('/').to_owned(),
            at: At::Network(peer),
            tls,
            proxy: None,
        })
    }

    /// Sends the requests through a proxy, unless the server is on this machine.
    pub(crate) fn through(mut self, proxy: Option<&Proxy>) -> Server {
        if let Some(proxy) = proxy
            && let Some(peer) = proxy.peer()
            && !self.is_on_this_machine()
        {
            self.at = At::Network(peer);
            self.proxy = Some(proxy.clone());
        }
        self
    }

    /// For messages: a path, or `host[:port]`.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The path of its URL, without a slash at the end.
    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    pub(crate) fn proxy(&self) -> Option<&Proxy> {
        self.proxy.as_ref()
    }

    /// None for a Unix socket.
    pub(crate) fn peer(&self) -> Option<&Peer> {
        match &self.at {
            At::Unix(_) => None,
            At::Network(peer) => Some(peer),
        }
    }

    /// Connects to these addresses instead of resolving the peer's name. Must be called before the first request.
    pub(crate) fn use_addresses(&self, addresses: Vec<SocketAddr>) {
        if let Some(peer) = self.peer() {
            peer.addresses.get_or_init(|| addresses);
        }
    }

    /// Whether nobody else can read what is sent to the server: it is reached over TLS, or on this machine.
    pub(crate) fn is_private(&self) -> bool {
        self.tls.is_some() || self.is_on_this_machine()
    }

    fn is_on_this_machine(&self) -> bool {
        self.proxy.is_none() && self.peer().is_none_or(|peer| is_loopback(&peer.host))
    }

    /// Sends one request and returns the whole response.
    ///
    /// # Errors
    /// [`Error::NoPermission`] and [`Error::Connection`] when the server cannot be reached or is not trusted,
    /// [`Error::Timeout`] when it does not respond in time, [`Error::Unexpected`] when the response is cut off, too long, or
    /// not HTTP.
    pub(crate) fn send(&self, request: &Request<'_>, deadline: Deadline) -> Result<Response> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let host = if self.peer().is_some() { &self.name } else { "localhost" };
        let request = request.build(scheme, host, &self.base).ok_or_else(|| {
            Error::Refused(format!(
                "a request to {host} was not sent: its path or a header contains an invalid character"
            ))
        })?;
        let stream = match &self.at {
            At::Unix(path) => Box::new(stream::unix(path, deadline)?),
            At::Network(peer) if self.proxy.is_some() => peer.connect(deadline).during("cannot reach the proxy")?,
            At::Network(peer) => peer.connect(deadline)?,
        };
        let agent = transport::agent(stream, self.tls.clone(), self.proxy());
        agent
            .run(request)
            .and_then(read)
            .map_err(|error| self.failure(error, deadline))
    }

    fn failure(&self, error: ureq::Error, deadline: Deadline) -> Error {
        let name = match &self.proxy {
            Some(proxy) => format!("{} through the proxy {proxy}", self.name),
            None => self.name.clone(),
        };
        let unexpected = |got: String| Error::Unexpected {
            from: name.clone(),
            got,
        };
        let failed = |message: String| Error::Connection {
            address: name.clone(),
            message,
        };
        match error {
            ureq::Error::Io(error) => match error.kind() {
                ErrorKind::TimedOut => deadline.timeout(format!("a response from {name}")),
                ErrorKind::UnexpectedEof => {
                    unexpected("the connection was closed before the response was complete".to_owned())
                }
                _ => failed(error.to_string()),
            },
            ureq::Error::ConnectProxyFailed(reason) => failed(format!(
                "{reason}: check the proxy's user name and password, and that it allows and can reach this host"
            )),
            ureq::Error::BodyExceedsLimit(limit) => unexpected(format!("more than {limit} bytes")),
            error => unexpected(format!("invalid HTTP ({error})")),
        }
    }
}

pub(crate) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn read(response: http::Response<ureq::Body>) -> std::result::Result<Response, ureq::Error> {
    let (head, body) = response.into_parts();
    let mut headers = Vec::new();
    for (name, value) in &head.headers {
        headers.push((
            name.to_string(),
            String::from_utf8_lossy(value.as_bytes()).trim().to_owned(),
        ));
    }
    Ok(Response {
        status: head.status.as_u16(),
        headers,
        body: body.into_with_config().limit(MAX_BODY).read_to_vec()?,
    })
}

/// An HTTP URL without a query. The parser alone would repair white space and missing slashes, as a browser does.
fn parse(text: &str) -> Option<Url> {
    let has_scheme = text.starts_with("https://") || text.starts_with("http://");
    if !has_scheme || text.contains(|c: char| c.is_whitespace() || "?#\\".contains(c)) {
        return None;
    }
    Url::parse(text).ok()
}

#[cfg(test)]
mod tests;
