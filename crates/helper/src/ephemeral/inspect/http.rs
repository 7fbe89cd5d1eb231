//! Requests to servers in the pod.

use std::{io, net::SocketAddr, time::Duration};

use http::StatusCode;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::time::timeout;

use super::{connection::Connection, protocol::Endpoint};

/// Maximum time for a response. A collection of a large heap takes seconds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum size of a response in bytes.
pub(super) const MAX_BYTES: usize = 4 << 20;

/// Returns the body of a successful response. The error has the kind `InvalidData` if the server has responded otherwise.
pub(super) async fn get(server: SocketAddr, path: &str) -> io::Result<Vec<u8>> {
    let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
    let exchange = async {
        let endpoint = Endpoint { address: server, path: Some(path.into()), headers: Vec::new(), has_tls: false };
        let mut connection = Connection::open(&endpoint).await?;
        let response = connection.get(&endpoint).await.map_err(|error| invalid(error.to_string()))?;
        if response.status() != StatusCode::OK {
            return Err(invalid(format!("the status is {}", response.status())));
        }
        match Limited::new(response.into_body(), MAX_BYTES).collect().await {
            Ok(body) => Ok(body.to_bytes().into()),
            Err(error) if error.is::<LengthLimitError>() => {
                Err(invalid(format!("the response has more than {} MiB", MAX_BYTES >> 20)))
            }
            Err(error) => Err(io::Error::other(error)),
        }
    };
    let result = timeout(TIMEOUT, exchange).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
    result.map_err(|error| {
        io::Error::new(error.kind(), format!("failed to read {path} on port {}: {error}", server.port()))
    })
}
