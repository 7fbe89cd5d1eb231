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
    /// Number of the other ones in which requests were slow while the node had no idle time.
    pub on_full_node: u64,
    /// Number of the earlier seconds that others explain, minus that of the remaining ones, by their phase. Only for a test.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub balances: BTreeMap<String, i64>,
    /// Phase of each open second. Only for a test.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub phases: BTreeMap<i64, String>,
    /// First change by someone else that explains a second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disturbance: Option<String>,
    /// Whether a test has reported the failure of the check, which no later excuse takes back.
    #[serde(rename = "isProven", skip_serializing_if = "std::ops::Not::not")]
    pub is_proven: bool,
}

/// Consequences of careful repairs that didn't help.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AfterRepair {
    /// Whether new pods had the same symptom on a node without idle time, so that slowness on such a node proves nothing.
    pub excuses_full_node: bool,
    /// Whether the run ends with the current cycle, because later faults would only meet a broken system.
    pub ends_run: bool,
}
