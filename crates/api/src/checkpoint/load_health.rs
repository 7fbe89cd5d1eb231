//! Health of a load for whose recovery a step waits. Times are milliseconds since 1970, by the clocks of the workers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use soak_analysis::load::{Tally, Tolerated};

/// Comparison of the latest seconds of a load with its normal state. Its size depends on neither the rate nor the time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LoadHealth {
    /// Requests before the first fault of the run. A test takes only the first minute of its steady load.
    pub normal: Tally,
    /// Whether that fault has started.
    pub is_disturbed: bool,
    /// Responses that are normal for each operation.
    pub operations: BTreeMap<String, NormalOperation>,
    /// Time from which the load has shown what is normal.
    pub learned_from: Option<i64>,
    /// Whether a test has proved that there is something to test.
    pub has_started: bool,
    /// Time in which an operation that had succeeded gets only the status 401.
    pub denial: Option<Denial>,
    /// Start of the latest time without a healthy second.
    pub unhealthy_since: Option<i64>,
    /// Latest seconds, by their ends in seconds since 1970.
    pub seconds: BTreeMap<i64, LoadSecond>,
    /// Time since which the load is healthy. Unset while it isn't.
    pub healthy_since: Option<i64>,
    /// End of the latest time in which the load was not healthy, or had a failure although it normally has none.
    pub unhealthy_at: Option<i64>,
    /// End of the latest time that was judged.
    pub judged_until: i64,
    /// Latest seconds of the faults with `recovery.examine`, by their ends in seconds since 1970.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub course: BTreeMap<i64, SecondCounts>,
    /// Progress of the writes with `until`. Unset until one of them has finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jobs: Option<JobProgress>,
}

/// Times at which a load has enqueued its latest jobs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobProgress {
    /// Latest one that the service has acknowledged.
    pub acknowledged: i64,
    /// Latest one that has finished.
    pub finished: i64,
}

/// Requests of all workers in one second, without their distribution.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SecondCounts {
    /// Number of requests that were due. Zero for a script.
    pub due: u64,
    /// Number of requests that have ended.
    pub ended: u64,
    /// Number of those that have failed.
    pub failed: u64,
    /// Number of those that have timed out.
    pub timed_out: u64,
    /// Median duration of the failed requests if they are the majority, and else of the successful ones.
    pub median_microseconds: u64,
    /// Most frequent cause of the failed requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// Whether a script has waited in vain for any response.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_unanswered: bool,
    /// Whether a job has finished.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_finished_job: bool,
}

/// Requests of all workers in one second.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LoadSecond {
    /// Requests that have ended.
    pub ended: Tally,
    /// Number of requests that were due. Zero for a script, which counts only its iterations.
    pub due: u64,
    /// Whether a script has waited in vain for any response.
    pub was_unanswered: bool,
}

/// Responses of one operation. A *tolerated* one is a redirect or a client error with which its request succeeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NormalOperation {
    /// Number of the other successful responses in the first minute.
    pub successes: u64,
    /// Number of the tolerated responses between them.
    pub tolerated: u64,
    /// Number of the tolerated responses since the latest other successful one.
    pub streak: u64,
    /// Latest of them.
    pub latest: Option<Tolerated>,
}

/// Time in which requests get the status 401.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Denial {
    /// Start of that time.
    pub since: i64,
    /// End of its latest tick.
    pub until: i64,
    /// Whether it has begun with a fault.
    pub is_of_fault: bool,
}
