//! Server on loopback for HTTP, WebSocket and gRPC, which counts the requests that it answers.
//!
//! A path that starts with `/missing` gets 404, and one with `Broken` gets the gRPC status 14. `/hang` gets no response.
//! The body is the number of requests for the path so far.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    thread,
};

use anyhow::Result;
use base64::{Engine, engine::general_purpose::STANDARD};
use futures::stream;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, header};
use http_body_util::{BodyExt, Full, StreamBody, combinators::BoxBody};
use hyper::{
    body::{Bytes, Frame, Incoming},
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::oneshot,
};

type Counts = Arc<Mutex<BTreeMap<String, u64>>>;

/// Running server. Dropping it stops it.
pub struct Server {
    pub address: SocketAddr,
    counts: Counts,
    _stop: oneshot::Sender<()>,
}

impl Server {
    pub fn start() -> Result<Self> {
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        listener.set_nonblocking(true)?;
        let (stop, stopped) = oneshot::channel();
        let server = Self { address: listener.local_addr()?, counts: Counts::default(), _stop: stop };
        let counts = server.counts.clone();
        thread::spawn(move || -> Result<()> {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
                let listener = TcpListener::from_std(listener)?;
                tokio::spawn(async move {
                    while let Ok((stream, _)) = listener.accept().await {
                        tokio::spawn(serve(stream, counts.clone()));
                    }
                });
                Ok(stopped.await?)
            })
        });
        Ok(server)
    }

    /// Returns the number of answered requests by path.
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn count(&self, path: &str) -> u64 {
        self.counts().get(path).copied().unwrap_or(0)
    }
}

async fn serve(stream: TcpStream, counts: Counts) -> Result<()> {
    let mut start = [0; 3];
    stream.set_nodelay(true)?;
    stream.peek(&mut start).await?;
    let (stream, service) = (TokioIo::new(stream), service_fn(move |request| respond(request, counts.clone())));
    if start == *b"PRI" {
        return Ok(http2::Builder::new(TokioExecutor::new()).serve_connection(stream, service).await?);
    }
    Ok(http1::Builder::new().serve_connection(stream, service).with_upgrades().await?)
}

async fn respond(request: Request<Incoming>, counts: Counts) -> http::Result<Response<BoxBody<Bytes, Infallible>>> {
    let path = request.uri().path().to_owned();
    if path == "/hang" {
        std::future::pending::<()>().await;
    }
    let count = *counts
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(path.clone())
        .and_modify(|it| *it += 1)
        .or_insert(1);
    let (response, text) = (Response::builder(), Full::from(count.to_string()).boxed());
    if path.starts_with("/missing") {
        return response.status(404).body(text);
    }
    if let Some(key) = request.headers().get(header::SEC_WEBSOCKET_KEY) {
        let accept =
            digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key.as_bytes(), b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"].concat());
        tokio::spawn(close_websocket(request));
        let response = response.status(101).header(header::CONNECTION, "Upgrade").header(header::UPGRADE, "websocket");
        return response.header(header::SEC_WEBSOCKET_ACCEPT, STANDARD.encode(accept)).body(BoxBody::default());
    }
    if request.version() != http::Version::HTTP_2 {
        return response.body(text);
    }
    let _ = request.into_body().collect().await;
    let status = HeaderValue::from_static(if path.contains("Broken") { "14" } else { "0" });
    let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), status)]);
    // An empty message consists of a flag and its length.
    let frames = [Frame::data(Bytes::from_static(&[0; 5])), Frame::trailers(trailers)].map(Ok);
    response
        .header(header::CONTENT_TYPE, "application/grpc")
        .body(BodyExt::boxed(StreamBody::new(stream::iter(frames))))
}

/// Answers the first frame of a WebSocket with a normal close.
async fn close_websocket(request: Request<Incoming>) -> Result<()> {
    let mut socket = TokioIo::new(hyper::upgrade::on(request).await?);
    socket.read_buf(&mut Vec::with_capacity(256)).await?;
    Ok(socket.write_all(&[0x88, 2, 3, 232]).await?)
}
