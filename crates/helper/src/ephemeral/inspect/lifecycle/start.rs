//! Repeats the liveness probe of a young container until it succeeds.

use std::{io, time::Duration};

use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

use super::{
    super::connection::Connection,
    super::protocol::{Endpoint, Liveness},
};
use soak_api::findings::Start;

const INTERVAL: Duration = Duration::from_millis(500);

/// Reports each failure. `age` is that of the container now. One that has outlived the limit of its probe has started long ago.
pub(super) async fn measure(probe: &Liveness, age: Duration, report: impl Fn(Start)) {
    let since = Instant::now();
    let mut now = age;
    while now <= probe.allowed {
        if !timeout(probe.timeout, fails(&probe.endpoint)).await.unwrap_or(true) {
            return;
        }
        let failed_seconds = (10.0 * now.as_secs_f64()).floor() / 10.0;
        report(Start { failed_seconds, allowed_seconds: probe.allowed.as_secs_f64() });
        sleep(INTERVAL).await;
        now = age + since.elapsed();
    }
}

/// Returns whether the probe of the kubelet would fail for certain. That one can send more than this client, such as an older TLS.
async fn fails(endpoint: &Endpoint) -> bool {
    if endpoint.path.is_none() {
        return TcpStream::connect(endpoint.address).await.is_err();
    }
    match Connection::open(endpoint).await {
        Ok(mut connection) => connection.get(endpoint).await.is_ok_and(|response| response.status().is_server_error()),
        Err(error) => error.kind() == io::ErrorKind::ConnectionRefused,
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::ephemeral::inspect::connection::serve;

    async fn failed_seconds(endpoint: Endpoint, age: u64) -> Option<f64> {
        let probe = Liveness { endpoint, timeout: Duration::from_mins(1), allowed: Duration::from_secs(30) };
        let latest = Cell::new(None);
        measure(&probe, Duration::from_secs(age), |start| latest.set(Some(start.failed_seconds))).await;
        latest.get()
    }

    #[tokio::test]
    async fn only_young_container_that_fails_its_probe_is_starting() {
        let with = |response| serve(response, |_| Duration::ZERO);
        let starting = with("HTTP/1.1 503 Starting\r\ncontent-length: 0\r\n\r\n").await;
        assert_eq!(failed_seconds(starting.clone(), 30).await, Some(30.0));
        assert_eq!(failed_seconds(starting.clone(), 31).await, None);
        assert_eq!(failed_seconds(Endpoint { path: None, ..starting.clone() }, 30).await, None);
        let closed = Endpoint { address: ([127, 0, 0, 1], 1).into(), ..starting };
        assert_eq!(failed_seconds(closed, 30).await, Some(30.0));
        // A server can admit only the address of the kubelet.
        for response in
            ["HTTP/1.1 302 Found\r\ncontent-length: 0\r\n\r\n", "HTTP/1.1 403 No\r\ncontent-length: 0\r\n\r\n"]
        {
            assert_eq!(failed_seconds(with(response).await, 30).await, None);
        }
    }
}
