//! Behavior of a service while one of its dependencies is down.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Measurements of one outage.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Outage {
    /// Start of the outage.
    pub from: DateTime<Utc>,
    /// Duration of the outage.
    pub seconds: f64,
    /// Result of the requests while a pod was ready.
    pub requests: RequestEffect,
    /// Most frequent cause of the requests that failed, such as `HTTP401`.
    pub error: Option<String>,
    /// Time until no target was ready. Unset if one stayed ready.
    pub unready_after_seconds: Option<f64>,
    /// Steady growth of the memory at the end of the outage.
    pub growth: Option<OutageGrowth>,
}

/// Result of the requests during an outage. Times are medians.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub enum RequestEffect {
    /// The load has sent too few requests to tell.
    #[default]
    Unknown,
    /// The requests succeed as usual.
    Succeed,
    /// The requests succeed, but take much longer.
    Slow {
        /// Duration of a request.
        seconds: f64,
    },
    /// Some or all requests fail.
    Fail {
        /// Share of the requests, from 0 to 1.
        share: f64,
        /// Duration of a request.
        seconds: f64,
    },
    /// The requests get no response.
    Hang,
    /// The jobs of the load finish.
    JobsFinish,
    /// The jobs of the load don't finish.
    JobsWait,
    /// The load has no job for a queue worker.
    NoJobs,
}

/// Growth of the live heap, or else of the memory, of the pod in which it is slowest.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct OutageGrowth {
    /// Rate of the growth.
    pub bytes_per_second: f64,
    /// Memory limit of the container in bytes.
    pub limit: Option<f64>,
    /// Duration of an outage that would reach the limit.
    pub seconds_to_limit: Option<f64>,
}

impl RequestEffect {
    /// Returns whether the service does its work without the dependency.
    pub const fn succeeds(self) -> bool {
        matches!(self, Self::Succeed | Self::Slow { .. })
    }
}
