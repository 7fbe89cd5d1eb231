//! Errors of object stores, with messages that stay the same for the same cause.

use object_store::Error;
use regex::Regex;

use crate::kube_error::StoreError;
use soak_api::text::cut;

/// Length to which an error message is truncated before it is normalized, in bytes.
const MAX_MESSAGE: usize = 4_096;
/// Signs of a request to the wrong region of S3: a redirect without a location, and the codes of two errors. `object_store` keeps the
/// types of these errors private.
const WRONG_REGION: [&str; 3] = [
    "incorrectly configured region",
    "<Code>AuthorizationHeaderMalformed</Code>",
    "<Code>IllegalLocationConstraintException</Code>",
];

/// Converts an error and adds a solution. The message is the same for each attempt and contains no secrets from URLs.
pub(crate) fn store_error(context: &str, error: &Error) -> StoreError {
    let original = cut(&error.to_string(), MAX_MESSAGE);
    let message = normalize_message(&original);
    // A malformed header can also have a malformed key.
    if WRONG_REGION.iter().any(|sign| original.contains(sign)) && original.contains("region") {
        return StoreError::WrongRegion(format!(
            "{context}: {message}; set AWS_REGION to the region of the bucket, or objectStore.region if the credentials are in a Secret"
        ));
    }
    match error {
        Error::Unauthenticated { .. } => {
            StoreError::Permanent(format!("{context}: {message}; check the credentials in the Secret"))
        }
        Error::PermissionDenied { .. } => StoreError::Permanent(format!(
            "{context}: {message}; check the credentials in the Secret and their permissions to get, put, list and delete objects"
        )),
        Error::NotFound { .. } => {
            StoreError::Permanent(format!("{context}: {message}; create the bucket or container"))
        }
        Error::InvalidPath { .. } | Error::NotSupported { .. } | Error::UnknownConfigurationKey { .. } => {
            StoreError::Permanent(format!("{context}: {message}"))
        }
        _ => StoreError::Transient(format!("{context}: {message}; trying again")),
    }
}

/// Removes durations, numbers of retries and query strings from a message. They differ between attempts or can contain signatures.
pub(super) fn normalize_message(message: &str) -> String {
    let cuts = [
        (r" in [0-9.]+(ns|µs|ms|s)(, after [0-9]+ retries, max_retries: [0-9]+, retry_timeout: [^ ]+)?", ""),
        (r"\?[^\s)]*", ""),
        (
            r"(?i)<(RequestId|HostId|Resource|AWSAccessKeyId|StringToSign|SignatureProvided|CanonicalRequest)[A-Za-z]*>[^<]*</[A-Za-z]+>",
            "",
        ),
    ];
    let mut text = message.split_whitespace().collect::<Vec<_>>().join(" ");
    for (pattern, with) in cuts {
        if let Ok(pattern) = Regex::new(pattern) {
            text = pattern.replace_all(&text, with).into_owned();
        }
    }
    cut(&text, 400)
}
