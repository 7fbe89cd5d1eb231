//! Open connections to one server.
//!
//! A Service balances connections, not requests, and a fast server needs only one. So connections are replaced all the time. The
//! successor is opened in the background, which keeps its handshake out of the latencies.

use std::{
    cell::{Cell, RefCell},
    net::SocketAddr,
    rc::Rc,
    time::{Duration, Instant},
};

use rustls::pki_types::ServerName;
use tokio::{io::BufReader, net::TcpStream, time::timeout};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    connection::{Connection, failure_from},
    nat::Attempt,
    ports::Ports,
    resolver::Resolver,
    tls,
};
use crate::recorder::{Failure, Recorder};
use soak_load_config::{BuiltIn, DEFAULT_CONNECTION_LIFETIME, Origin, Protocol};

/// Time between two replacements by all workers together. In 30 s, the share of one of three pods then varies by about 2 points.
const REPLACEMENT_INTERVAL: Duration = Duration::from_millis(30);
/// Maximum time to open a successor.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);
/// Time after a failed successor in which requests open their own connections, so that they feel the failures.
const SUCCESSOR_PAUSE: Duration = Duration::from_secs(10);
/// Number of bytes that one system call reads from a connection with TLS. That is a whole record, whereas rustls would read a quarter.
const TLS_READ_SIZE: usize = 17 << 10;

/// Server to which connections can be opened.
pub(super) struct Server {
    pub origin: Origin,
    pub lifetime: Duration,
    pub resolver: Resolver,
    is_http2: bool,
    tls: RefCell<Option<(TlsConnector, ServerName<'static>)>>,
    /// Idle connections with HTTP/1, or all with HTTP/2. The last one is preferred, so that those of a past stall expire.
    open: RefCell<Vec<Connection>>,
    /// Time between two replacements by this worker. Unset if connections are kept for their lifetime.
    replacement_interval: Option<Duration>,
    next_replacement: Cell<Instant>,
    /// Time from which successors are opened in the background.
    successors_from: Cell<Instant>,
    /// Whether a successor is being opened. Further handshakes would slow down a server that is slow already.
    awaits_successor: Cell<bool>,
    ports: Ports,
    /// Receives the warning if the replacements may have used up the ports of a NAT gateway.
    recorder: Option<Recorder>,
}

/// New connection without a protocol.
pub(super) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<BufReader<TcpStream>>>),
}

/// Connection that a request uses.
pub(super) struct Lease {
    pub connection: Connection,
    /// Whether later requests can use the connection.
    is_kept: bool,
}

impl Server {
    pub fn new(origin: Origin, load: &BuiltIn, workers: u32, recorder: Option<&Recorder>) -> Result<Rc<Self>, String> {
        Self::with_resolver(Resolver::start(&origin.host, origin.port), origin, load, workers, recorder)
    }

    /// Returns one pod of a server.
    pub fn at(address: SocketAddr, origin: Origin, load: &BuiltIn) -> Result<Rc<Self>, String> {
        Self::with_resolver(Resolver::start(&address.ip().to_string(), address.port()), origin, load, 1, None)
    }

    fn with_resolver(
        resolver: Resolver,
        origin: Origin,
        load: &BuiltIn,
        workers: u32,
        recorder: Option<&Recorder>,
    ) -> Result<Rc<Self>, String> {
        let lifetime = load.connection_lifetime;
        let replaces_connections = lifetime <= DEFAULT_CONNECTION_LIFETIME;
        let has_lifetime = !matches!(load.protocol, Protocol::Tcp { .. });
        let server = Self {
            resolver,
            origin,
            lifetime,
            is_http2: load.protocol.is_http2(),
            tls: RefCell::default(),
            open: RefCell::default(),
            replacement_interval: replaces_connections.then_some(REPLACEMENT_INTERVAL * workers),
            next_replacement: Cell::new(Instant::now()),
            successors_from: Cell::new(Instant::now()),
            awaits_successor: Cell::new(false),
            ports: Ports::default(),
            recorder: if replaces_connections && has_lifetime { recorder.cloned() } else { None },
        };
        server.read_certificates(load)?;
        Ok(Rc::new(server))
    }

    /// Reads the certificates for new connections.
    pub fn read_certificates(&self, load: &BuiltIn) -> Result<(), String> {
        self.tls.replace(self.origin.is_tls.then(|| tls::connector(load, &self.origin.host)).transpose()?);
        Ok(())
    }

    /// Returns an open connection, if one has room for a request.
    pub fn reuse(self: &Rc<Self>, now: Instant) -> Option<Lease> {
        let mut open = self.open.borrow_mut();
        let index = loop {
            let index = open.iter().rposition(Connection::has_room)?;
            if open[index].is_usable_at(now) {
                break index;
            }
            open.remove(index);
        };
        // Only a server that keeps connections gets here. An unused connection could block one that handles them in turn.
        let is_kept = !self.replace_if_due(now);
        let shared = open[index].share();
        let removed = (shared.is_none() || !is_kept).then(|| open.remove(index));
        Some(Lease { connection: shared.or(removed)?, is_kept })
    }

    /// Opens a connection for a request.
    pub async fn connect(&self) -> Result<Lease, Failure> {
        let connection = self.open_connection().await?;
        self.open.borrow_mut().extend(connection.share());
        Ok(Lease { connection, is_kept: true })
    }

    /// Takes a connection back after its response.
    pub fn release(&self, Lease { connection, is_kept }: Lease) {
        if is_kept && !self.is_http2 {
            let mut connection = connection;
            connection.was_idle = true;
            self.open.borrow_mut().push(connection);
        }
    }

    /// Keeps further requests off a connection that has failed.
    pub fn forget(&self, lease: &Lease) {
        self.open.borrow_mut().retain(|open| !open.is_same(&lease.connection));
    }

    pub fn close_expired(&self) {
        let now = Instant::now();
        self.open.borrow_mut().retain(|connection| connection.is_usable_at(now));
    }

    /// Starts to open a successor if one is due. Returns whether the current connection ends with its next request.
    fn replace_if_due(self: &Rc<Self>, now: Instant) -> bool {
        let is_due = self.next_replacement.get() <= now && !self.awaits_successor.get();
        if !is_due {
            return false;
        }
        let Some(interval) = self.replacement_interval else { return false };
        // A fixed interval could always hit the same request of the mix.
        self.next_replacement.set(now + interval.mul_f64(0.5 + fastrand::f64()));
        if now < self.successors_from.get() {
            return true;
        }
        self.awaits_successor.set(true);
        tokio::task::spawn_local(self.clone().open_successor());
        // With HTTP/2, all requests use this connection. Without it, each of them would open another one.
        !self.is_http2
    }

    async fn open_successor(self: Rc<Self>) {
        let opened = timeout(SUCCESSOR_TIMEOUT, self.open_connection()).await;
        self.awaits_successor.set(false);
        let Ok(Ok(mut connection)) = opened else { return self.successors_from.set(Instant::now() + SUCCESSOR_PAUSE) };
        let mut open = self.open.borrow_mut();
        if self.is_http2 {
            open.pop();
        }
        connection.was_idle = true;
        open.push(connection);
    }

    /// Opens a TCP connection.
    pub async fn dial(&self) -> Result<TcpStream, Failure> {
        let addresses = self.resolver.resolve().await?;
        let attempt = Attempt::start(self.recorder.as_ref(), addresses.iter().map(SocketAddr::ip));
        let stream = self.ports.connect(&addresses).await.map_err(|error| {
            let Failure { cause, message } = failure_from(&error);
            Failure::new(cause, format!("failed to connect to {}: {message}", self.origin.authority))
        })?;
        attempt.succeed();
        Ok(stream)
    }

    /// Opens a TCP connection, with TLS if the server has it.
    pub async fn open_stream(&self) -> Result<Stream, Failure> {
        let stream = self.dial().await?;
        stream.set_nodelay(true).map_err(|error| failure_from(&error))?;
        let Some((connector, name)) = self.tls.borrow().clone() else { return Ok(Stream::Plain(stream)) };
        let handshake = connector.connect(name, BufReader::with_capacity(TLS_READ_SIZE, stream));
        Ok(Stream::Tls(Box::new(handshake.await.map_err(|error| failure_from(&error))?)))
    }

    async fn open_connection(&self) -> Result<Connection, Failure> {
        self.close_expired();
        let stream = self.open_stream().await?;
        // Connections that were opened together must not all expire together.
        let expires_at = Instant::now() + self.lifetime.mul_f64(1.0 - fastrand::f64() / 4.0);
        let connection = match stream {
            Stream::Plain(stream) => Connection::start(stream, self.is_http2, expires_at).await,
            Stream::Tls(stream) => Connection::start(*stream, self.is_http2, expires_at).await,
        };
        connection.map_err(|error| failure_from(&error))
    }
}
