//! Times in which the requests of a check were slow, and in which a busy node explains that.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Seconds in which requests were beyond the threshold of a check.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BadSeconds {
    /// Latest seconds since 1970, whose samples of the CPU can still arrive. Each has the longest wait of a request, or zero if its
    /// requests have failed otherwise.
    pub open: BTreeMap<i64, f64>,
    /// Number of earlier seconds.
    pub all: u64,
    /// Number of those in which other programs starved the pods.
    pub starved: u64,
}
