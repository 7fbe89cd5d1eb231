//! Connections to one server. They are renewed, because a Service balances connections, not requests.

use std::{
    error::Error,
    fmt, io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use http::{Request, Response, uri::Authority};
use http_body_util::Full;
use hyper::{
    body::{Bytes, Incoming},
    client::conn::{http1, http2},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, lookup_host},
    sync::Mutex,
};
use tokio_rustls::TlsConnector;

use super::tls;
use crate::{config::Http, recorder::Failure};
use soak_analysis::load::cause;

/// Time for which the addresses of a host are used.
const ADDRESS_LIFETIME: Duration = Duration::from_secs(5);
/// Maximum size of the read buffer of a connection, and thus of the headers of a response.
const MAX_BUFFER: usize = 64 << 10;

/// Scheme, host and port of a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub authority: String,
    host: String,
    port: u16,
    is_tls: bool,
}

impl Origin {
    /// Returns the origin of a URL, and its path with the query.
    pub fn parse(url: &str) -> Result<(Self, String), &'static str> {
        let (rest, is_tls) = match url.split_once("://") {
            Some(("http", rest)) => (rest, false),
            Some(("https", rest)) => (rest, true),
            _ => return Err("must start with http:// or https://"),
        };
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err("must not contain credentials; use the field auth");
        }
        let parsed = authority.parse::<Authority>().ok().filter(|it| !it.host().is_empty() && !authority.contains('$'));
        let parsed = parsed.ok_or("must have a host name without variables")?;
        let default_port = (parsed.host() == authority).then_some(if is_tls { 443 } else { 80 });
        let port = parsed.port_u16().or(default_port).ok_or("must have a port from 1 to 65535, or no port")?;
        let host = parsed.host().trim_matches(['[', ']']).to_owned();
        let path = format!("/{}", path.strip_prefix('/').unwrap_or(path));
        Ok((Self { authority: authority.to_owned(), host, port, is_tls }, path))
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_tls { "https" } else { "http" }, self.authority)
    }
}

enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

/// Open connection. Dropping the last handle closes it.
pub(super) struct Connection {
    sender: Sender,
    expires_at: Instant,
}

impl Connection {
    pub fn is_usable_at(&self, time: Instant) -> bool {
        time < self.expires_at
            && !match &self.sender {
                Sender::Http1(sender) => sender.is_closed(),
                Sender::Http2(sender) => sender.is_closed(),
            }
    }

    /// Returns another handle if the connection can have several requests at the same time.
    fn share(&self) -> Option<Self> {
        let Sender::Http2(sender) = &self.sender else { return None };
        Some(Self { sender: Sender::Http2(sender.clone()), expires_at: self.expires_at })
    }

    /// Sends a request. The error says whether the server may have received it.
    pub async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<Response<Incoming>, (hyper::Error, bool)> {
        let result = match &mut self.sender {
            Sender::Http1(sender) => {
                sender.ready().await.map_err(|error| (error, false))?;
                sender.try_send_request(request).await
            }
            Sender::Http2(sender) => sender.try_send_request(request).await,
        };
        result.map_err(|error| {
            let was_sent = error.message().is_none();
            (error.into_error(), was_sent)
        })
    }
}

/// Server to which connections can be opened.
pub(super) struct Server {
    pub origin: Origin,
    pub lifetime: Duration,
    is_http2: bool,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    /// Addresses of the host, with the time of their lookup.
    addresses: Mutex<Option<(Instant, Vec<SocketAddr>)>>,
    /// Connection for all requests with HTTP/2.
    shared: Mutex<Option<Connection>>,
}

impl Server {
    pub fn new(origin: Origin, http: &Http) -> Result<Self, String> {
        let tls = origin.is_tls.then(|| tls::connector(&http.tls, &origin.host, http.is_http2)).transpose()?;
        let (lifetime, is_http2) = (http.connection_lifetime, http.is_http2);
        Ok(Self { origin, lifetime, is_http2, tls, addresses: Mutex::default(), shared: Mutex::default() })
    }

    /// Returns a connection, and whether it is new.
    pub async fn connect(&self) -> Result<(Connection, bool), Failure> {
        if !self.is_http2 {
            return Ok((self.open().await?, true));
        }
        let mut shared = self.shared.lock().await;
        if let Some(connection) =
            shared.as_ref().filter(|it| it.is_usable_at(Instant::now())).and_then(Connection::share)
        {
            return Ok((connection, false));
        }
        let connection = self.open().await?;
        *shared = connection.share();
        Ok((connection, true))
    }

    /// Stops sharing a connection that has failed.
    pub async fn forget(&self, connection: &Connection) {
        self.shared.lock().await.take_if(|shared| shared.expires_at == connection.expires_at);
    }

    async fn open(&self) -> Result<Connection, Failure> {
        let stream = TcpStream::connect(&*self.resolve().await?).await.map_err(|error| {
            let Failure { cause, message } = failure_from(&error);
            Failure::new(cause, format!("failed to connect to {}: {message}", self.origin.authority))
        })?;
        stream.set_nodelay(true).map_err(|error| failure_from(&error))?;
        let sender = match &self.tls {
            None => self.handshake(stream).await,
            Some((connector, name)) => {
                self.handshake(connector.connect(name.clone(), stream).await.map_err(|error| failure_from(&error))?)
                    .await
            }
        };
        // Connections that were opened together must not all be renewed together.
        let expires_at = Instant::now() + self.lifetime.mul_f64(1.0 - fastrand::f64() / 4.0);
        Ok(Connection { sender: sender.map_err(|error| failure_from(&error))?, expires_at })
    }

    async fn handshake(&self, stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> hyper::Result<Sender> {
        let stream = TokioIo::new(stream);
        if self.is_http2 {
            let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            tokio::task::spawn_local(connection);
            return Ok(Sender::Http2(sender));
        }
        let (sender, connection) = http1::Builder::new().max_buf_size(MAX_BUFFER).handshake(stream).await?;
        tokio::task::spawn_local(connection);
        Ok(Sender::Http1(sender))
    }

    /// Returns the addresses of the host. Each call starts with another one, so that all pods of a headless Service get requests.
    async fn resolve(&self) -> Result<Vec<SocketAddr>, Failure> {
        let mut known = self.addresses.lock().await;
        if let Some((_, addresses)) =
            known.as_mut().filter(|(at, it)| at.elapsed() < ADDRESS_LIFETIME && !it.is_empty())
        {
            addresses.rotate_left(1);
            return Ok(addresses.clone());
        }
        let Origin { host, port, .. } = &self.origin;
        let found = lookup_host((host.as_str(), *port)).await;
        let found = found.map_err(|error| Failure::new(cause::DNS, format!("failed to resolve {host}: {error}")))?;
        Ok(known.insert((Instant::now(), found.collect())).1.clone())
    }
}

/// Returns the failure for an error of a connection.
pub(super) fn failure_from(error: &(dyn Error + 'static)) -> Failure {
    let root = std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error);
    let io = root.downcast_ref::<io::Error>();
    let is_closed = |error: &hyper::Error| error.is_incomplete_message() || error.is_closed() || error.is_canceled();
    let cause = match io.map(io::Error::kind) {
        _ if io.and_then(|io| io.get_ref()?.downcast_ref::<rustls::Error>()).is_some() => cause::TLS,
        Some(io::ErrorKind::ConnectionRefused | io::ErrorKind::HostUnreachable) => cause::CONNECTION_REFUSED,
        Some(io::ErrorKind::TimedOut) => cause::TIMEOUT,
        Some(io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe | io::ErrorKind::UnexpectedEof) => {
            cause::CONNECTION_CLOSED
        }
        _ if error.downcast_ref().is_some_and(is_closed) => cause::CONNECTION_CLOSED,
        _ => cause::OTHER,
    };
    let message = root.to_string();
    let hint = if message.contains("UnknownIssuer") { "; set tls.caBundle or tls.caBundleFrom" } else { "" };
    Failure::new(cause, message + hint)
}
