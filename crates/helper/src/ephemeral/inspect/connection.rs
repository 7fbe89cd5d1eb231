//! One GET request to a port of the pod, on a connection that stays open.

use std::{io, sync::Arc};

use http::{Request, Response, header};
use http_body_util::Empty;
use hyper::{
    body::{Bytes, Incoming},
    client::conn::http1::{self, SendRequest},
};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    task::JoinHandle,
};
use tokio_rustls::TlsConnector;

use super::protocol::Endpoint;

/// Connection of HTTP/1.1. Dropping this value closes it.
pub(super) struct Connection {
    sender: SendRequest<Empty<Bytes>>,
    task: JoinHandle<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Connection {
    /// Connects, and like the kubelet accepts any certificate.
    pub(super) async fn open(endpoint: &Endpoint) -> io::Result<Self> {
        let stream = TcpStream::connect(endpoint.address).await?;
        if !endpoint.has_tls {
            return Self::start(stream).await;
        }
        let settings = soak_tls::Settings { skips_verification: true, ..soak_tls::Settings::default() };
        let connector = TlsConnector::from(Arc::new(settings.client_config("http/1.1").map_err(io::Error::other)?));
        Self::start(connector.connect(ServerName::from(endpoint.address.ip()), stream).await?).await
    }

    async fn start(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> io::Result<Self> {
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        Ok(Self { sender, task: tokio::spawn(async { _ = connection.await }) })
    }

    /// Sends the request. The error has the kind `InvalidInput` if that is malformed.
    pub(super) async fn get(&mut self, endpoint: &Endpoint) -> io::Result<Response<Incoming>> {
        let mut request = Request::get(endpoint.path.as_deref().unwrap_or("/"));
        for (name, value) in &endpoint.headers {
            request = request.header(name, value);
        }
        let address = endpoint.address.to_string();
        for (name, value) in
            [(header::HOST, &*address), (header::USER_AGENT, "soak-inspector"), (header::ACCEPT, "*/*")]
        {
            if request.headers_ref().is_some_and(|headers| !headers.contains_key(&name)) {
                request = request.header(name, value);
            }
        }
        let request = request.body(Empty::new()).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        self.sender.send_request(request).await.map_err(io::Error::other)
    }

    /// Waits until the server closes the connection.
    pub(super) async fn closed(mut self) {
        _ = (&mut self.task).await;
    }
}

/// Starts a server that gives each request the same response, and closes the connection after a time.
#[cfg(test)]
pub(super) async fn serve(
    response: &'static str,
    idle: impl Fn(usize) -> std::time::Duration + Send + 'static,
) -> Endpoint {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        for idle in (0..).map(idle) {
            let (mut stream, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                _ = stream.read(&mut [0; 1_024]).await;
                _ = stream.write_all(response.as_bytes()).await;
                tokio::time::sleep(idle).await;
            });
        }
    });
    Endpoint { address, path: Some("/".into()), headers: Vec::new(), has_tls: false }
}
