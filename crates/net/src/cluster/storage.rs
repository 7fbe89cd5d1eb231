//! Detects problems of etcd. The API server then still returns its version and keeps its watches open, but objects no longer change.

use std::{
    sync::{Mutex, PoisonError},
    time::Instant,
};

use http::StatusCode;
use kube::{Client, core::Status};
use tokio::time::timeout;

use super::{
    error::{ApiFailure, Class, DeadlineExceeded},
    remote::CHECK_TIMEOUT,
};

/// Message with which the API server rejects writes while etcd is full.
const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

static FULL_AT: Mutex<Option<Instant>> = Mutex::new(None);

/// Returns an error if the API server can't reach etcd.
pub(super) async fn check(client: &Client) -> Result<(), ApiFailure> {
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

/// Updates [`full_at`] with a response of the operator's API server. Only writes reveal a full etcd, so [`check`] can't detect it.
pub(super) fn inspect_response(code: StatusCode, body: &[u8]) {
    if is_full(code, body) {
        *FULL_AT.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }
}

/// Returns the latest time at which a write failed because the etcd of the operator's cluster was full.
pub(super) fn full_at() -> Option<Instant> {
    *FULL_AT.lock().unwrap_or_else(PoisonError::into_inner)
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
