//! Requests to servers in the pod.

use std::{io, net::SocketAddr, time::Duration};

use http::{Request, StatusCode, header};
use http_body_util::{BodyExt, Empty};
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use tokio::{net::TcpStream, time::timeout};

/// Maximum time for a response. A collection of a large heap takes seconds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum size of a response in bytes.
pub(super) const MAX_BYTES: usize = 4 << 20;

/// Returns the body of a successful response. The error has the kind `InvalidData` if the server has responded otherwise.
pub(super) async fn get(server: SocketAddr, path: &str) -> io::Result<Vec<u8>> {
    let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
    let exchange = async {
        let stream = TokioIo::new(TcpStream::connect(server).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.map_err(io::Error::other)?;
        let request =
            Request::get(path).header(header::HOST, server.to_string()).header(header::USER_AGENT, "soak-inspector");
        let request =
            request.header(header::CONNECTION, "close").body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
        let read = async move {
            let mut response = sender.send_request(request).await.map_err(|error| invalid(error.to_string()))?;
            if response.status() != StatusCode::OK {
                return Err(invalid(format!("the status is {}", response.status())));
            }
            let mut body = Vec::new();
            while let Some(frame) = response.frame().await {
                body.extend_from_slice(&frame.map_err(io::Error::other)?.into_data().unwrap_or_default());
                if body.len() > MAX_BYTES {
                    return Err(invalid(format!("the response has more than {} MiB", MAX_BYTES >> 20)));
                }
            }
            Ok(body)
        };
        tokio::join!(read, connection).0
    };
    let result = timeout(TIMEOUT, exchange).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
    result.map_err(|error| {
        io::Error::new(error.kind(), format!("failed to read {path} on port {}: {error}", server.port()))
    })
}
