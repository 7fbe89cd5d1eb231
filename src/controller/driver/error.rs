//! Errors that end a reconcile.

use std::{any::Any, time::Duration};

use super::backoff::Backoff;
use crate::telemetry::ErrorClass;
use soak_limits::memory::OutOfMemory;
use soak_net::cluster::error::{Class, classify};
use soak_store::StoreError;

/// Maximum duration of a reconcile. After a timeout, the next reconcile continues as after a crash of the operator.
pub(super) const RECONCILE_TIMEOUT: Duration = Duration::from_mins(2);
/// Maximum delay after a failed request. Only a retry shows that the API server accepts writes again.
const MAX_REQUEST_BACKOFF: Duration = Duration::from_secs(4);

/// Reason why a reconcile failed.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// Another client has changed the object. The next reconcile uses the new version.
    #[error("the object was modified; reconciling again")]
    Conflict,
    /// The API server rejected a request or did not respond.
    #[error("request to the API server failed: {0}")]
    Api(#[source] kube::Error),
    /// The resolved spec of the run could not be stored or read.
    #[error(transparent)]
    Store(StoreError),
    /// The tasks of other runs in the namespace use its memory.
    #[error(transparent)]
    Memory(#[from] OutOfMemory),
    /// A server responded too slowly. Other objects must not wait for it.
    #[error("the reconcile took longer than {} s", RECONCILE_TIMEOUT.as_secs())]
    Timeout,
    /// A bug in the operator. Other objects are still reconciled.
    #[error("the reconcile panicked: {0}")]
    Panic(String),
}

impl ReconcileError {
    /// Returns the error for a caught panic.
    pub(super) fn from_panic(panic: &(dyn Any + Send)) -> Self {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Self::Panic(text.unwrap_or_else(|| "without a message".into()))
    }

    /// Returns the delays after this error. Failed requests get short delays, because timeouts keep running and faults remain active.
    pub(super) fn backoff(&self, default: Backoff) -> Backoff {
        match self {
            Self::Api(error) if classify(error).class != Class::Invalid => {
                Backoff { longest: MAX_REQUEST_BACKOFF, ..default }
            }
            _ => default,
        }
    }

    /// Returns the class for the metrics.
    pub(super) const fn class(&self) -> ErrorClass {
        match self {
            Self::Conflict => ErrorClass::Conflict,
            Self::Api(_) | Self::Store(_) | Self::Memory(_) | Self::Timeout => ErrorClass::Transient,
            Self::Panic(_) => ErrorClass::Panic,
        }
    }
}

pub(in crate::controller) fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

pub(in crate::controller) fn api_error(error: kube::Error) -> ReconcileError {
    if is_conflict(&error) { ReconcileError::Conflict } else { ReconcileError::Api(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_request_is_repeated_within_seconds_unless_it_is_invalid() {
        let usual = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };
        for (code, is_soon) in [(500, true), (422, false)] {
            let error = kube::Error::Api(Box::new(kube::core::Status { code, ..Default::default() }));
            let delay = api_error(error).backoff(usual).after(20);
            assert_eq!(delay <= Duration::from_secs(5), is_soon, "{code}");
        }
    }
}
