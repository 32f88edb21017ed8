//! Two nodes meet over TLS, and nothing has to be set up for it: one listens with a certificate that it has just made, and the other
//! one is told the fingerprint. Who has connected, the caller finds out.

use std::io::{BufReader, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use nix::poll::PollFlags;
use nix::sys::socket::{setsockopt, sockopt};
use rustls::{ClientConnection, ServerConfig, ServerConnection, StreamOwned};

use super::deadline::Deadline;
use super::resolve;
use super::stream::CHUNK;
use super::tls::{self, Fingerprint, Trust};
use crate::error::{Error, Result};

/// Firewalls between the nodes must let it pass.
pub(crate) const PORT: u16 = 4444;
/// How long whoever connects may be silent before it is known who that is.
const GREETING: Duration = Duration::from_secs(15);
const CONNECT: Duration = Duration::from_secs(15);

pub(crate) type Accepted = BufReader<StreamOwned<ServerConnection, ReadAhead>>;
pub(crate) type Connected = StreamOwned<ClientConnection, TcpStream>;

/// rustls reads 4 KiB at a time: a quarter of a million system calls for each gigabyte.
pub(crate) struct ReadAhead(BufReader<TcpStream>);

impl Read for ReadAhead {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for ReadAhead {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.get_mut().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.get_mut().flush()
    }
}

pub(crate) struct Listener {
    socket: TcpListener,
    server: Arc<ServerConfig>,
    pub(crate) fingerprint: Fingerprint,
}

impl Listener {
    /// # Errors
    /// When the port is in use.
    pub(crate) fn open() -> Result<Listener> {
        // Where there is no IPv6, the other one.
        let socket = TcpListener::bind((Ipv6Addr::UNSPECIFIED, PORT));
        let socket = socket.or_else(|_| TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)));
        let socket = socket.and_then(|socket| socket.set_nonblocking(true).map(|()| socket));
        let (server, fingerprint) = tls::one_time_server()?;
        Ok(Listener {
            socket: socket.map_err(|error| Error::os(format!("listening at port {PORT}"), error))?,
            server,
            fingerprint,
        })
    }

    /// The first connection that `greet` accepts, and what it has read there. From then on it may be silent for `silence`.
    pub(crate) fn accept<T>(
        &self,
        deadline: Deadline,
        silence: Duration,
        greet: impl Fn(&mut Accepted) -> Option<T>,
    ) -> Option<(Accepted, T)> {
        let next = || {
            let (tcp, _) = self.socket.accept().ok()?;
            limit(&tcp, GREETING).ok()?;
            let connection = ServerConnection::new(Arc::clone(&self.server)).ok()?;
            let tcp = ReadAhead(BufReader::with_capacity(CHUNK, tcp));
            let mut stream = BufReader::new(StreamOwned::new(connection, tcp));
            let greeting = greet(&mut stream)?;
            limit(stream.get_ref().sock.0.get_ref(), silence).ok()?;
            Some((stream, greeting))
        };
        let mut waiting = std::iter::from_fn(|| deadline.ready(&self.socket, PollFlags::POLLIN).ok());
        waiting.find_map(|_| next())
    }
}

/// Connects to the [`Listener`] of `host`, which may be silent for `silence`.
///
/// # Errors
/// When nobody listens there. Another certificate is an error of the first exchange.
pub(crate) fn connect(host: &str, fingerprint: Fingerprint, silence: Duration) -> Result<Connected> {
    let mut tcp = Err(std::io::ErrorKind::AddrNotAvailable.into());
    for address in resolve::addresses(host, PORT, Deadline::after(CONNECT))? {
        tcp = tcp.or_else(|_| TcpStream::connect_timeout(&address, CONNECT));
    }
    let tcp = tcp.and_then(|tcp| limit(&tcp, silence).map(|()| tcp));
    let tcp = tcp.map_err(|error| Error::os(format!("connecting to {host}, port {PORT}"), error))?;
    let trust = Trust {
        pin: Some(fingerprint),
        ..Trust::default()
    };
    let failed = |error: String| Error::State(format!("TLS with {host}: {error}"));
    let name = rustls::pki_types::ServerName::try_from("baton").map_err(|error| failed(error.to_string()))?;
    let mut client = ClientConnection::new(trust.config()?, name).map_err(|error| failed(error.to_string()))?;
    // Else the last bytes of each chunk would be sent by themselves.
    client.set_buffer_limit(None);
    Ok(StreamOwned::new(client, tcp))
}

/// Without probes, the side that reads would not notice that the other machine is off, or has booted since.
fn limit(tcp: &TcpStream, silence: Duration) -> std::io::Result<()> {
    const PROBE_SECONDS: u32 = 5;
    setsockopt(tcp, sockopt::TcpKeepIdle, &PROBE_SECONDS)?;
    setsockopt(tcp, sockopt::TcpKeepInterval, &PROBE_SECONDS)?;
    setsockopt(tcp, sockopt::KeepAlive, &true)?;
    tcp.set_read_timeout(Some(silence))?;
    tcp.set_write_timeout(Some(silence))
}
