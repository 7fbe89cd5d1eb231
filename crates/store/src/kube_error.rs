//! Errors of record stores.

use std::time::Duration;

use kube::core::Status;

use soak_net::cluster::error::{Class, classify_status};

/// Maximum duration of a request.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Failure to store, read or delete a record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// A retry may succeed.
    #[error("{0}")]
    Transient(String),
    /// A quota has no room. A retry may succeed after a user has raised it.
    #[error("{0}")]
    QuotaExceeded(String),
    /// The bucket is in another region. A retry may succeed after a user has changed the environment.
    #[error("{0}")]
    WrongRegion(String),
    /// A retry can't succeed. The message says what to change.
    #[error("{0}")]
    Permanent(String),
    /// Another object has the name, or the object was modified after it was stored.
    #[error("{0}")]
    NameConflict(String),
}

impl StoreError {
    /// Returns whether a retry may succeed.
    pub const fn is_transient(&self) -> bool {
        matches!(self, Self::Transient(_) | Self::QuotaExceeded(_) | Self::WrongRegion(_))
    }
}

/// Failed request to the API server.
#[derive(Debug)]
pub(super) enum CallFailure {
    AlreadyExists,
    NotFound,
    /// The server may have executed the request.
    Ambiguous(String),
    /// The server has not executed the request.
    Rejected(StoreError),
}

impl CallFailure {
    /// Converts the failure to an error if the caller can't handle it.
    pub(super) fn into_error(self, context: &str) -> StoreError {
        match self {
            Self::AlreadyExists => StoreError::Transient(format!("{context}: the object already exists; trying again")),
            Self::NotFound => StoreError::Transient(format!("{context}: the object no longer exists; trying again")),
            Self::Ambiguous(message) => StoreError::Transient(format!(
                "{context}: ambiguous response from the API server ({message}); trying again"
            )),
            Self::Rejected(error) => error,
        }
    }
}

/// Waits for a response within [`TIMEOUT`]. After a timeout, the server may still execute the request.
pub(super) async fn call<T>(
    call: impl Future<Output = kube::Result<T>>,
    context: &str,
    namespace: &str,
) -> Result<T, CallFailure> {
    match tokio::time::timeout(TIMEOUT, call).await {
        Ok(answer) => answer.map_err(|error| classify(&error, context, namespace)),
        Err(_) => Err(CallFailure::Ambiguous(format!("no response within {} s", TIMEOUT.as_secs()))),
    }
}

/// Classifies an error of the client. `action` is the start of the message, such as `storing the record x`.
fn classify(error: &kube::Error, context: &str, namespace: &str) -> CallFailure {
    let status = match error {
        kube::Error::Api(status) => status,
        kube::Error::BuildRequest(error) => {
            return CallFailure::Rejected(StoreError::Permanent(format!(
                "{context}: {error}; this is a defect of the operator"
            )));
        }
        kube::Error::Auth(error) => {
            return CallFailure::Rejected(StoreError::Transient(format!(
                "{context}: the API server rejects the credentials: {error}; check the kubeconfig or service account token"
            )));
        }
        // The server may have executed the request before the connection failed.
        other => return CallFailure::Ambiguous(other.to_string()),
    };
    let message = &status.message;
    let transient = |step: &str| CallFailure::Rejected(StoreError::Transient(format!("{context}: {message}; {step}")));
    let terminal = |step: &str| CallFailure::Rejected(StoreError::Permanent(format!("{context}: {message}; {step}")));
    let class = classify_status(status).class;
    match status.code {
        409 if status.reason == "AlreadyExists" => CallFailure::AlreadyExists,
        409 => transient("the object was modified; trying again"),
        404 if is_namespace_missing(status) => {
            terminal(&format!("create the namespace {namespace} again, or delete the run"))
        }
        404 => CallFailure::NotFound,
        403 if class == Class::NamespaceTerminating => terminal("the namespace is being deleted"),
        403 if class == Class::Transient => transient("check the gateway in front of the API server"),
        403 if class == Class::QuotaExceeded => CallFailure::Rejected(StoreError::QuotaExceeded(format!(
            "{context}: {message}; raise the quota of ConfigMaps in {namespace}, or keep fewer records \
             (spec.results.retention)"
        ))),
        // The message of the server names the user, the verb and the resource.
        403 => terminal(&format!("grant this permission with a Role in namespace {namespace}")),
        400 | 413 | 422 => terminal("check the admission policies for ConfigMaps in the namespace"),
        401 => transient("the API server rejects the credentials; check the kubeconfig or service account token"),
        429 => transient("the API server is busy; trying again"),
        500.. => {
            CallFailure::Ambiguous(if message.is_empty() { format!("status {}", status.code) } else { message.clone() })
        }
        _ => terminal("check the audit log of the API server"),
    }
}

fn is_namespace_missing(status: &Status) -> bool {
    status.details.as_ref().is_some_and(|details| details.kind == "namespaces")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(code: u16, reason: &str, message: &str) -> CallFailure {
        let mut status = Status::failure(message, reason);
        status.code = code;
        classify(&kube::Error::Api(Box::new(status)), "failed to store the record x", "soak")
    }

    #[test]
    fn errors_are_classified_with_next_step() {
        assert!(matches!(failure(409, "AlreadyExists", ""), CallFailure::AlreadyExists));
        assert!(matches!(failure(404, "NotFound", ""), CallFailure::NotFound));
        for code in [500, 503, 504] {
            assert!(
                matches!(failure(code, "", ""), CallFailure::Ambiguous(_)),
                "{code}: the server may have executed the request"
            );
        }
        for (code, reason, message, transient, step) in [
            (
                403,
                "Forbidden",
                "User \"soak\" cannot create resource",
                false,
                "grant this permission with a Role in namespace soak",
            ),
            (
                403,
                "Forbidden",
                "unable to create new content in namespace soak because it is being terminated",
                false,
                "is being deleted",
            ),
            (403, "Forbidden", "exceeded quota: records", true, "raise the quota"),
            (403, "Forbidden", "is forbidden: status unknown for quota: records", true, "raise the quota"),
            (403, "", "access forbidden: token expired", true, "check the gateway"),
            (422, "Invalid", "too long", false, "admission policies"),
            (409, "Conflict", "changed", true, "trying again"),
            (429, "TooManyRequests", "busy", true, "trying again"),
        ] {
            let CallFailure::Rejected(error) = failure(code, reason, message) else {
                panic!("{code} must not be ambiguous")
            };
            assert_eq!(error.is_transient(), transient, "{code} {message}");
            assert!(error.to_string().contains(step) && error.to_string().contains(message), "{error}");
        }
    }
}
