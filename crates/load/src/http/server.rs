//! Open connections to one server.
//!
//! A Service balances connections, not requests, and a fast server needs only one. So connections are replaced all the time. The
//! successor is opened in the background, which keeps its handshake out of the latencies.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::{Duration, Instant},
};

use rustls::pki_types::ServerName;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsConnector;

use super::{
    connection::{Connection, failure_from},
    origin::Origin,
    resolver::Resolver,
    tls,
};
use crate::{
    config::{DEFAULT_CONNECTION_LIFETIME, Http},
    recorder::Failure,
};

/// Time between two replacements by all workers together. In 30 s, the share of one of three pods then varies by about 2 points.
const REPLACEMENT_INTERVAL: Duration = Duration::from_millis(30);
/// Maximum time to open a successor.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);
/// Time after a failed successor in which requests open their own connections, so that they feel the failures.
const SUCCESSOR_PAUSE: Duration = Duration::from_secs(10);

/// Server to which connections can be opened.
pub(super) struct Server {
    pub origin: Origin,
    pub lifetime: Duration,
    pub resolver: Resolver,
    is_http2: bool,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    /// Idle connections with HTTP/1, or all with HTTP/2. The last one is preferred, so that those of a past stall expire.
    open: RefCell<Vec<Connection>>,
    /// Time between two replacements by this worker. Unset if connections are kept for their lifetime.
    replacement_interval: Option<Duration>,
    next_replacement: Cell<Instant>,
    /// Time from which successors are opened in the background.
    successors_from: Cell<Instant>,
}

/// Connection that a request uses.
pub(super) struct Lease {
    pub connection: Connection,
    /// Whether later requests can use the connection.
    is_kept: bool,
}

impl Server {
    pub fn new(origin: Origin, http: &Http, workers: u32) -> Result<Rc<Self>, String> {
        let tls = origin.is_tls.then(|| tls::connector(&http.tls, &origin.host, http.is_http2)).transpose()?;
        let lifetime = http.connection_lifetime;
        Ok(Rc::new(Self {
            resolver: Resolver::start(&origin.host, origin.port),
            origin,
            lifetime,
            is_http2: http.is_http2,
            tls,
            open: RefCell::default(),
            replacement_interval: (lifetime <= DEFAULT_CONNECTION_LIFETIME).then_some(REPLACEMENT_INTERVAL * workers),
            next_replacement: Cell::new(Instant::now()),
            successors_from: Cell::new(Instant::now()),
        }))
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
            connection.has_answered = true;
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

    /// Returns whether a connection must be replaced now, and starts to open its successor.
    fn replace_if_due(self: &Rc<Self>, now: Instant) -> bool {
        let Some(interval) = self.replacement_interval.filter(|_| self.next_replacement.get() <= now) else {
            return false;
        };
        // A fixed interval could always hit the same request of the mix.
        self.next_replacement.set(now + interval.mul_f64(0.5 + fastrand::f64()));
        if self.successors_from.get() <= now {
            tokio::task::spawn_local(self.clone().open_successor());
        }
        true
    }

    async fn open_successor(self: Rc<Self>) {
        match timeout(SUCCESSOR_TIMEOUT, self.open_connection()).await {
            Ok(Ok(connection)) => self.open.borrow_mut().push(connection),
            _ => self.successors_from.set(Instant::now() + SUCCESSOR_PAUSE),
        }
    }

    /// Opens a TCP connection.
    pub async fn dial(&self) -> Result<TcpStream, Failure> {
        TcpStream::connect(&*self.resolver.resolve().await?).await.map_err(|error| {
            let Failure { cause, message } = failure_from(&error);
            Failure::new(cause, format!("failed to connect to {}: {message}", self.origin.authority))
        })
    }

    async fn open_connection(&self) -> Result<Connection, Failure> {
        self.close_expired();
        let stream = self.dial().await?;
        stream.set_nodelay(true).map_err(|error| failure_from(&error))?;
        // Connections that were opened together must not all expire together.
        let expires_at = || Instant::now() + self.lifetime.mul_f64(1.0 - fastrand::f64() / 4.0);
        let connection = match &self.tls {
            None => Connection::start(stream, self.is_http2, expires_at()).await,
            Some((connector, name)) => {
                let stream = connector.connect(name.clone(), stream).await.map_err(|error| failure_from(&error))?;
                Connection::start(stream, self.is_http2, expires_at()).await
            }
        };
        connection.map_err(|error| failure_from(&error))
    }
}
