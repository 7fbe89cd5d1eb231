//! One connection to a server, and what its errors say about a request.

use std::{
    cell::Cell,
    error::Error,
    future::poll_fn,
    io,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, ready},
    time::Instant,
};

use http::{Request, Response};
use http_body_util::Full;
use hyper::{
    body::{Bytes, Incoming},
    client::conn::{http1, http2},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::{
    io::{AsyncRead, AsyncWrite, BufReader, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::client::TlsStream;

use crate::recorder::Failure;
use soak_analysis::load::cause;

/// Maximum size of the read buffer of a connection, and thus of the headers of a response.
const MAX_BUFFER: usize = 64 << 10;

enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(Streams),
}

/// Handle of a connection with HTTP/2.
#[derive(Clone)]
struct Streams {
    sender: http2::SendRequest<Full<Bytes>>,
    /// Number of concurrent requests that the server allows. Each handle has a reference, so they also count the requests.
    limit: Rc<Cell<usize>>,
}

/// Open connection. Dropping the last handle closes it.
pub(super) struct Connection {
    sender: Sender,
    pub expires_at: Instant,
    /// Whether the connection has waited for a request, so that the server can have closed it.
    pub was_idle: bool,
}

/// End of a request that got no response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// The request was not sent, or the server has said that it didn't process it.
    Unprocessed,
    /// The connection was reset, as when a server closes it with unread data.
    Reset,
    /// The server has closed a connection with HTTP/1.
    Closed,
    Failed,
}

/// Error of a request that got no response.
pub(super) struct SendError {
    pub fate: Fate,
    pub failure: Failure,
}

impl Connection {
    pub async fn start(stream: impl Transport, is_http2: bool, expires_at: Instant) -> hyper::Result<Self> {
        let stream = TokioIo::new(ResetAware(stream));
        let sender = if is_http2 {
            let (sender, mut connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            let limit = Rc::new(Cell::new(connection.current_max_send_streams()));
            let shared = Rc::downgrade(&limit);
            tokio::task::spawn_local(poll_fn(move |context| {
                let result = Pin::new(&mut connection).poll(context);
                shared.upgrade().inspect(|limit| limit.set(connection.current_max_send_streams()));
                result
            }));
            Sender::Http2(Streams { sender, limit })
        } else {
            let (sender, connection) = http1::Builder::new().max_buf_size(MAX_BUFFER).handshake(stream).await?;
            tokio::task::spawn_local(connection);
            Sender::Http1(sender)
        };
        Ok(Self { sender, expires_at, was_idle: false })
    }

    pub fn is_usable_at(&self, time: Instant) -> bool {
        time < self.expires_at
            && !match &self.sender {
                Sender::Http1(sender) => sender.is_closed(),
                Sender::Http2(streams) => streams.sender.is_closed(),
            }
    }

    /// Returns whether another request can start. The handle in the list of open connections sends none itself.
    pub fn has_room(&self) -> bool {
        match &self.sender {
            Sender::Http1(_) => true,
            Sender::Http2(Streams { limit, .. }) => Rc::strong_count(limit) <= limit.get(),
        }
    }

    /// Returns another handle if the connection can have several requests at the same time.
    pub fn share(&self) -> Option<Self> {
        let Sender::Http2(streams) = &self.sender else { return None };
        Some(Self { sender: Sender::Http2(streams.clone()), ..*self })
    }

    /// Returns whether both are handles of one connection.
    pub fn is_same(&self, other: &Self) -> bool {
        matches!((&self.sender, &other.sender), (Sender::Http2(one), Sender::Http2(other)) if Rc::ptr_eq(&one.limit, &other.limit))
    }

    pub async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<Response<Incoming>, SendError> {
        let unsent = |error| SendError { fate: Fate::Unprocessed, failure: failure_from(&error) };
        let result = match &mut self.sender {
            Sender::Http1(sender) => {
                sender.ready().await.map_err(unsent)?;
                sender.try_send_request(request).await
            }
            Sender::Http2(streams) => streams.sender.try_send_request(request).await,
        };
        result.map_err(|error| {
            if error.message().is_some() {
                return unsent(error.into_error());
            }
            let error = error.into_error();
            SendError { fate: find_fate(&error), failure: failure_from(&error) }
        })
    }
}

fn find_fate(error: &hyper::Error) -> Fate {
    let root = root_of(error);
    if let Some(error) = root.downcast_ref::<h2::Error>() {
        // After a GOAWAY, only the streams that the server has not seen get this error (RFC 9113, 8.7).
        let is_unseen = error.is_go_away() && error.reason() == Some(h2::Reason::NO_ERROR);
        let is_refused = error.reason() == Some(h2::Reason::REFUSED_STREAM);
        return if error.is_remote() && (is_unseen || is_refused) { Fate::Unprocessed } else { Fate::Failed };
    }
    match root.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe) => Fate::Reset,
        Some(io::ErrorKind::UnexpectedEof) => Fate::Closed,
        _ if error.is_incomplete_message() || error.is_canceled() => Fate::Closed,
        _ => Fate::Failed,
    }
}

fn root_of<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error)
}

/// Returns the failure for an error of a connection.
pub(super) fn failure_from(error: &(dyn Error + 'static)) -> Failure {
    let root = root_of(error);
    let io = root.downcast_ref::<io::Error>();
    let is_closed = |error: &hyper::Error| error.is_incomplete_message() || error.is_closed() || error.is_canceled();
    let cause = match io.map(io::Error::kind) {
        _ if io.and_then(|io| io.get_ref()?.downcast_ref::<rustls::Error>()).is_some() => cause::TLS,
        Some(io::ErrorKind::ConnectionRefused | io::ErrorKind::HostUnreachable) => cause::CONNECTION_REFUSED,
        Some(io::ErrorKind::TimedOut) => cause::TIMEOUT,
        Some(io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe | io::ErrorKind::UnexpectedEof) => {
            cause::CONNECTION_CLOSED
        }
        _ if error.downcast_ref().is_some_and(is_closed) || root.downcast_ref().is_some_and(h2::Error::is_remote) => {
            cause::CONNECTION_CLOSED
        }
        _ => cause::OTHER,
    };
    let message = root.to_string();
    let hint = if message.contains("UnknownIssuer") { "; set tls.caBundle or tls.caBundleFrom" } else { "" };
    Failure::new(cause, message + hint)
}

/// Stream on a TCP socket.
pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin + 'static {
    fn socket(&self) -> &TcpStream;
}

impl Transport for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

impl Transport for TlsStream<BufReader<TcpStream>> {
    fn socket(&self) -> &TcpStream {
        self.get_ref().0.get_ref()
    }
}

/// Stream that reports a reset which followed the end of the data. A server answers so if a request arrives after it has closed the
/// connection, and a plain read would only show the end.
struct ResetAware<T>(T);

impl<T: Transport> AsyncRead for ResetAware<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        let result = ready!(Pin::new(&mut self.0).poll_read(context, buffer));
        let reset = (buffer.remaining() == room).then(|| self.0.socket().take_error().ok().flatten()).flatten();
        Poll::Ready(reset.map_or(result, Err))
    }
}

impl<T: Transport> AsyncWrite for ResetAware<T> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(context, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
