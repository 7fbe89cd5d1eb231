//! Detects outages that leave watches open: an API server that hangs or denies all requests, and a full or unreachable etcd.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use http::StatusCode;
use kube::{Client, core::Status};
use tokio::time::{sleep, timeout};

use super::{
    error::{ApiFailure, Class, DeadlineExceeded},
    remote::CHECK_TIMEOUT,
    watch_loop::MAX_BACKOFF,
};
use soak_api::outages::{Outages, Period};
use soak_limits::clock;

/// Pause between the requests that show whether the API server hangs.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// Time without a response after which an API server counts as hanging.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Message with which the API server rejects writes while etcd is full.
const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

static FULL_ETCD: Mutex<Outages> = Mutex::new(Outages::new());

/// Checks the API server forever. `on_failure` gets the period of each failed check, until the watches can be current again.
pub(super) async fn run(client: &Client, on_version: impl Fn(String), on_failure: impl Fn(Period)) {
    // A hanging request of one loop must not delay the other loop.
    tokio::join!(poll_version(client, on_version, &on_failure), poll_etcd(client, &on_failure));
}

async fn poll_version(client: &Client, on_version: impl Fn(String), on_failure: impl Fn(Period)) {
    let (mut watch_backoff, mut was_unreachable) = (Duration::ZERO, false);
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        let sent_at = clock::now();
        let response = timeout(RESPONSE_TIMEOUT, client.apiserver_version()).await;
        // A watch that is denied pauses for about as long as the denial has lasted.
        let is_denied = matches!(&response, Ok(Err(kube::Error::Api(status))) if [401, 403].contains(&status.code));
        watch_backoff = if is_denied { MAX_BACKOFF.min(watch_backoff + HEARTBEAT_INTERVAL) } else { Duration::ZERO };
        // A single broken connection says nothing about the server.
        let is_unreachable = matches!(&response, Ok(Err(kube::Error::Service(_) | kube::Error::HyperError(_))));
        if is_denied || response.is_err() || is_unreachable && was_unreachable {
            on_failure(sent_at..clock::now() + watch_backoff);
        }
        was_unreachable = is_unreachable;
        if let Ok(Ok(version)) = response {
            on_version(version.git_version);
        }
    }
}

async fn poll_etcd(client: &Client, on_failure: impl Fn(Period)) {
    let mut ready_at = tokio::time::Instant::now();
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        if check_etcd(client).await.is_ok() {
            ready_at = tokio::time::Instant::now();
        } else if ready_at.elapsed() > RESPONSE_TIMEOUT {
            on_failure(clock::now() - RESPONSE_TIMEOUT..clock::now());
        }
    }
}

/// Returns an error if the API server can't reach etcd.
pub(super) async fn check_etcd(client: &Client) -> Result<(), ApiFailure> {
    let mut request = http::Request::default();
    *request.uri_mut() = http::Uri::from_static("/readyz");
    let message = match timeout(CHECK_TIMEOUT, client.request_text(request)).await {
        Ok(Err(kube::Error::Api(status))) if status.message.contains("[-]etcd") => {
            "the API server can't reach etcd".to_owned()
        }
        Err(_) => DeadlineExceeded(CHECK_TIMEOUT.as_secs()).to_string(),
        Ok(_) => return Ok(()),
    };
    Err(ApiFailure::definite(Class::Transient, message))
}

/// Updates [`full_etcd`] with a response of the operator's API server. Only writes reveal a full etcd, so [`check_etcd`] can't detect it.
pub(super) fn inspect_response(code: StatusCode, body: &[u8]) {
    if is_full(code, body) {
        FULL_ETCD.lock().unwrap_or_else(PoisonError::into_inner).add_failure(clock::now()..clock::now());
    }
}

/// Returns the periods in which writes failed because the etcd of the operator's cluster was full.
pub(super) fn full_etcd() -> Outages {
    FULL_ETCD.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

fn is_full(code: StatusCode, body: &[u8]) -> bool {
    // The whole message must match, because other errors can quote the input of a tenant.
    code.is_server_error() && serde_json::from_slice::<Status>(body).is_ok_and(|status| status.message == NO_SPACE)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn quoted_error_does_not_mean_that_etcd_is_full() {
        let quoted = format!("unknown field {NO_SPACE}");
        for (code, message, expected) in [(500, NO_SPACE, true), (500, &quoted, false), (422, NO_SPACE, false)] {
            let body = json!({"kind": "Status", "status": "Failure", "code": code, "message": message}).to_string();
            assert_eq!(is_full(StatusCode::from_u16(code).unwrap(), body.as_bytes()), expected, "{code} {message}");
        }
    }
}
