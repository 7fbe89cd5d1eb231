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
