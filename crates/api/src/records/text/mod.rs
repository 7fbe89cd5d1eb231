//! Records as JSON strings with a digest and a limited size.

mod bound;
mod schema;
#[cfg(test)]
mod tests;

use serde::Serialize;
use sha2::{Digest, Sha256};

use super::{CycleRecord, SummaryRecord};
use bound::Truncate;

pub use schema::schemas;

/// Maximum length of a record in bytes. A ConfigMap can contain 1 MiB, half of which remains for its metadata and for escaped characters.
pub const MAX_RECORD_BYTES: usize = 512 * 1024;

/// Record as a JSON string, with its digest.
///
/// Equal records have equal strings: fields have the order of the schema, maps are sorted by key, and there are no spaces. The fields are
/// private, so the digest always belongs to the string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordText {
    text: String,
    digest: String,
    truncated: bool,
}

impl RecordText {
    /// Returns the JSON string. Its length is at most [`MAX_RECORD_BYTES`].
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the digest of a string, in the format of statuses, annotations and records.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns whether details were removed. The string then contains the digest of the complete record.
    pub const fn is_truncated(&self) -> bool {
        self.truncated
    }

    fn new<R: Truncate>(record: &R) -> Self {
        let (text, truncated) = bound::bounded(record, MAX_RECORD_BYTES);
        Self { digest: digest(&text), text, truncated }
    }
}

impl From<&CycleRecord> for RecordText {
    fn from(record: &CycleRecord) -> Self {
        Self::new(record)
    }
}

impl From<&SummaryRecord> for RecordText {
    fn from(record: &SummaryRecord) -> Self {
        Self::new(record)
    }
}

/// The digest of a text, as it is written into statuses, annotations and records.
pub fn digest(text: &str) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(text)))
}

/// Returns a value as a JSON string. Records have no values that can't be serialized, because the keys of their maps are strings.
pub(super) fn json<T: Serialize>(value: &T) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
