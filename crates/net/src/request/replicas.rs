//! Requests that each replica of a server must receive.

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use serde_json::Value;
use tokio::time::timeout;

use super::{Request, RequestFailure, send};
use crate::networks::Networks;
use soak_api::Reason;

/// Maximum number of addresses that receive a request.
const MAX_ADDRESSES: usize = 8;
/// Time for the response of one replica. A replica that hangs must not hide the responses of the others.
const TIMEOUT: Duration = Duration::from_secs(8);

/// Sends a request to each allowed address of its host, such as the pods of a headless Service. Returns a successful response if there is
/// one.
pub async fn send_to_each_address(request: &Request, networks: &Networks) -> Result<Value, RequestFailure> {
    let mut addresses = Vec::new();
    if let Some(host) = request.url.domain() {
        // After a failure, `send` reports the cause, or leaves the lookup to the proxy.
        addresses.extend(networks.clone().resolve_allowed(host.to_owned()).await.into_iter().flatten());
    }
    send_to(addresses, request, networks).await
}

async fn send_to(
    mut addresses: Vec<SocketAddr>,
    request: &Request,
    networks: &Networks,
) -> Result<Value, RequestFailure> {
    // The order of a lookup changes, but the same replicas must get each request.
    addresses.sort();
    let send_one = async |address: SocketAddr| {
        let request = Request { address: Some(address), ..request.clone() };
        timeout(TIMEOUT, send(&request, networks)).await.unwrap_or_else(|_| {
            let message = format!("{}: no response within {} s", address.ip(), TIMEOUT.as_secs());
            Err(RequestFailure { reason: Reason::Timeout, message, transient: true })
        })
    };
    if addresses.len() < 2 {
        return send(request, networks).await;
    }
    addresses.truncate(MAX_ADDRESSES);
    let mut requests = Vec::new();
    for address in addresses {
        requests.push(send_one(address));
    }
    let mut results = join_all(requests).await;
    results.sort_by_key(|result| result.as_ref().ok().and_then(|it| it["status"].as_u64()).unwrap_or(u64::MAX));
    results.swap_remove(0)
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    #[tokio::test]
    async fn each_replica_receives_request_and_one_success_is_enough() {
        let (mut addresses, mut servers) = (Vec::new(), Vec::new());
        for response in ["HTTP/1.1 503 Busy\r\n\r\n", "", "HTTP/1.1 200 OK\r\n\r\n"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.push(listener.local_addr().unwrap());
            servers.push(tokio::spawn(async move {
                let (mut connection, mut request) = (listener.accept().await.unwrap().0, Vec::new());
                while !request.ends_with(b"\r\n\r\n") && connection.read_buf(&mut request).await.unwrap() > 0 {}
                connection.write_all(response.as_bytes()).await.unwrap();
                String::from_utf8(request).unwrap()
            }));
        }
        // Without a port in the URL, the client uses that of each address.
        let request = Request::new("http://localhost/alerts", None, [], None, None).unwrap();
        assert_eq!(send_to(addresses, &request, &Networks::allow_all()).await.unwrap()["status"], 200);
        for server in servers {
            let received = timeout(TIMEOUT, server).await.unwrap().unwrap();
            assert!(received.contains("host: localhost\r\n"), "{received}");
        }
    }
}
