//! The HTTP server: one thread, one request per connection, and a bound on everything that a client can hold.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Body, Bytes, Incoming};
use hyper::header::{self, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, StatusCode};
use hyper_util::rt::TokioIo;
use nix::sys::resource::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinHandle;

use super::page;
use super::routes::{Reply, Request};
use crate::error::{Error, Result};
use crate::output;
use crate::platform::systemd;

/// Beyond this, a new connection replaces the oldest. A health check is answered long before it becomes the oldest.
const CONNECTIONS: usize = 512;
/// For the request line and the headers together.
const REQUEST_BYTES: usize = 16 * 1024;
/// From the accepted connection to the last byte of the response.
const CONNECTION_TIME: Duration = Duration::from_secs(10);
const BACKLOG: u32 = 2048;
/// After a failed accept, for example when no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

pub(super) trait Respond: Fn(&Request<'_>) -> Reply + Send + Sync + 'static {}
impl<F: Fn(&Request<'_>) -> Reply + Send + Sync + 'static> Respond for F {}

pub(super) fn listen(address: SocketAddr, respond: impl Respond) -> Result<!> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Error::os("starting the HTTP server", error))?;
    runtime.block_on(async {
        let failed = |error| {
            Error::os(
                format!("cannot listen on {address} (--listen sets another address)"),
                error,
            )
        };
        let listener = bind(address).map_err(failed)?;
        output::say(&format!(
            "Listening on http://{}/",
            listener.local_addr().map_err(failed)?
        ));
        systemd::notify("READY=1");
        accept(&listener, Arc::new(respond)).await
    })
}

fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Half of the file descriptors stay free, so that the snapshot can always be read.
fn most_connections() -> usize {
    let descriptors = getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(soft, _)| soft);
    CONNECTIONS.min(usize::try_from(descriptors / 2).unwrap_or(usize::MAX))
}

async fn accept(listener: &TcpListener, respond: Arc<impl Respond>) -> ! {
    let mut connections = VecDeque::<JoinHandle<()>>::new();
    let most = most_connections();
    loop {
        let accepted = listener.accept().await;
        connections.retain(|connection| !connection.is_finished());
        if (connections.len() >= most || accepted.is_err())
            && let Some(oldest) = connections.pop_front()
        {
            oldest.abort();
        }
        match accepted {
            Ok((stream, _)) => connections.push_back(tokio::spawn(serve(stream, Arc::clone(&respond)))),
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
        // A flood of connections must not push out one whose request has already arrived.
        tokio::task::yield_now().await;
    }
}

async fn serve(stream: TcpStream, respond: Arc<impl Respond>) {
    let service = service_fn(|request| std::future::ready(Ok::<_, !>(response(&request, &*respond))));
    let mut server = http1::Builder::new();
    server.keep_alive(false).half_close(true).max_buf_size(REQUEST_BYTES);
    // hyper answers a malformed request itself, and a client that went away needs no answer.
    let _ = tokio::time::timeout(CONNECTION_TIME, server.serve_connection(TokioIo::new(stream), service)).await;
}

fn response(request: &hyper::Request<Incoming>, respond: &impl Respond) -> hyper::Response<Full<Bytes>> {
    let method = request.method();
    let reply = if ![Method::GET, Method::HEAD, Method::OPTIONS].contains(method) {
        Reply::text(
            StatusCode::METHOD_NOT_ALLOWED,
            "This service is read-only: use GET, HEAD or OPTIONS.",
        )
    } else if !request.body().is_end_stream() {
        Reply::text(StatusCode::PAYLOAD_TOO_LARGE, "A request must not have a body.")
    } else {
        respond(&Request {
            path: request.uri().path(),
            query: request.uri().query().unwrap_or_default(),
            is_load_balancer: method == Method::OPTIONS || !request.headers().contains_key(header::ACCEPT),
        })
    };
    let mut response = hyper::Response::new(Full::from(reply.body));
    *response.status_mut() = reply.status;
    for (name, value) in [
        (header::CONTENT_TYPE, reply.content_type),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, page::content_security_policy()),
        (header::ALLOW, "GET, HEAD, OPTIONS"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
