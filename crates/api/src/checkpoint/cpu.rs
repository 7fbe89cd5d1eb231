//! CPU time of inspected containers.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// CPU time of a container between two samples of its inspector. It leaves out the time of forced collections and of profiles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CpuSample {
    /// Time of the previous sample in milliseconds since 1970, by the clock of the node.
    pub from: i64,
    /// Time of this sample.
    pub until: i64,
    /// Part of that time that was measured, in seconds.
    pub seconds: f64,
    /// Seconds for which the threads have run.
    pub used: f64,
    /// Seconds for which the threads had work, but no processor.
    pub waited: f64,
    /// Seconds for which the CPU limit has stopped the container.
    pub throttled: f64,
    /// Number of packets that the pod has received from the network, except the replies to its failed attempts to connect.
    pub packets: f64,
    /// Number of those attempts.
    pub failed_connects: f64,
    /// Seconds for which all programs on the node have run. Zero if that is unknown.
    pub node_used: f64,
    /// Seconds for which the processors of the node had no work.
    pub node_idle: f64,
}

impl CpuSample {
    /// Returns the sum of samples, oldest first, or `None` if they have measured no time.
    pub fn sum<'a>(samples: impl Iterator<Item = &'a Self>) -> Option<Self> {
        let add = |sum: Self, next: Self| Self {
            from: sum.from,
            until: next.until,
            seconds: sum.seconds + next.seconds,
            used: sum.used + next.used,
            waited: sum.waited + next.waited,
            throttled: sum.throttled + next.throttled,
            packets: sum.packets + next.packets,
            failed_connects: sum.failed_connects + next.failed_connects,
            node_used: sum.node_used + next.node_used,
            node_idle: sum.node_idle + next.node_idle,
        };
        samples.copied().reduce(add).filter(|sum| sum.seconds > 0.0)
    }

    /// Returns the number of cores that the container has used.
    pub fn cores(&self) -> f64 {
        self.used / self.seconds
    }

    /// Returns whether an inspector can have measured the sample. The container can write to its log too.
    pub fn is_valid(&self) -> bool {
        let are_times =
            0 <= self.from && self.from <= self.until && DateTime::from_timestamp_millis(self.until).is_some();
        let amounts = [self.seconds, self.used, self.waited, self.throttled, self.packets, self.failed_connects];
        let mut amounts = amounts.iter().chain([&self.node_used, &self.node_idle]);
        are_times && self.seconds >= 0.001 && amounts.all(|amount| (0.0..1e12).contains(amount))
    }
}

/// CPU time of all pods of a monitor, with the requests of the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CpuCost {
    /// CPU time in seconds.
    pub seconds: f64,
    /// Number of requests of all loads.
    pub requests: f64,
}

impl CpuCost {
    /// Name of the resource in the metric `monitors.NAME.cpuPerRequest`.
    pub const RESOURCE: &str = "cpuPerRequest";

    /// Adds the cost of another time.
    pub fn merge(&mut self, other: Self) {
        self.seconds += other.seconds;
        self.requests += other.requests;
    }

    /// Returns the seconds for each request, or `None` without requests.
    pub fn per_request(&self) -> Option<f64> {
        Some(self.seconds / self.requests).filter(|seconds| seconds.is_finite())
    }
}

/// CPU time of a function, including that of its calls into the runtime and the standard library.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FunctionTime {
    /// Name of the function.
    pub function: String,
    /// Name of its source file.
    pub file: String,
    /// Line in that file that has taken most time, or at which the function starts.
    pub line: u32,
    /// Sampled time in seconds.
    pub seconds: f64,
    /// Whether the function belongs to the runtime.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_generic: bool,
}

impl FunctionTime {
    /// Returns whether this is the same function. Its lines can differ between versions.
    pub fn is_same(&self, other: &Self) -> bool {
        self.function == other.function && self.file == other.file
    }

    /// Returns a name such as `main.computePrice (price.go:40)`.
    pub fn site(&self) -> String {
        let Self { function, file, line, .. } = self;
        if file.is_empty() { function.clone() } else { format!("{function} ({file}:{line})") }
    }
}

/// Sum of CPU profiles.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CpuProfile {
    /// Sampled time of all functions in seconds.
    pub seconds: f64,
    /// Up to 32 functions that have taken most time, in this order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub functions: Vec<FunctionTime>,
}

impl CpuProfile {
    /// Maximum number of functions.
    pub const MAX_FUNCTIONS: usize = 32;

    /// Adds another profile.
    pub fn merge(&mut self, other: &Self) {
        self.seconds += other.seconds;
        for new in &other.functions {
            match self.functions.iter_mut().find(|known| known.is_same(new)) {
                Some(known) => known.seconds += new.seconds,
                None => self.functions.push(new.clone()),
            }
        }
        self.keep_largest();
    }

    /// Sorts the functions, and removes those beyond the limit.
    pub fn keep_largest(&mut self) {
        self.functions.sort_by(|one, other| other.seconds.total_cmp(&one.seconds));
        self.functions.truncate(Self::MAX_FUNCTIONS);
    }
}

/// Figures of the pods of a monitor during one phase, in all cycles. They outlast the pods.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PhaseCpu {
    /// Name of the phase.
    pub phase: String,
    /// Latest image that all inspected containers had.
    pub image: String,
    /// CPU time and requests.
    pub cost: CpuCost,
    /// Profiles of the phase. Empty unless the monitor has `profileCpu`.
    pub profile: CpuProfile,
}

impl PhaseCpu {
    /// Maximum number of phases of a monitor.
    pub const MAX_PHASES: usize = 8;

    /// Returns the seconds that a function needs for each request, or `None` without profiles or requests.
    pub fn per_request(&self, function: &FunctionTime) -> Option<f64> {
        let own = self.profile.functions.iter().find(|it| it.is_same(function)).map_or(0.0, |it| it.seconds);
        Some(self.cost.per_request()? * own / self.profile.seconds).filter(|seconds| seconds.is_finite())
    }
}

/// Behavior of a container while the loads are paused, from the one that says least to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum IdleState {
    /// The inspector has no sample of that time.
    #[default]
    Unmeasured,
    /// The container has come to rest.
    Resting,
    /// The container is busy, but other clients or a queue can be the cause.
    HasTraffic,
    /// The container is busy all the time.
    Spinning,
}

/// CPU of a container while the loads were paused.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct IdleCpu {
    /// Name of the pod.
    pub pod: String,
    /// Judgment of the samples.
    pub state: IdleState,
    /// Number of cores that the container has used.
    pub cores: f64,
    /// CPU limit of the container in cores.
    pub limit: Option<f64>,
    /// Length of the pause in seconds.
    pub seconds: f64,
    /// Number of attempts to connect that have failed per second.
    pub failed_connects: f64,
}

/// Time in which a container had more work than it could do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Starvation {
    /// Name of the pod.
    pub pod: String,
    /// Start of the time.
    pub from: DateTime<Utc>,
    /// End of the time.
    pub until: DateTime<Utc>,
    /// Highest share of its busy time in which the container had no processor, from 0 to 1.
    pub share: f64,
    /// Whether the CPU limit of the container was the cause. Otherwise, the node was overloaded.
    pub is_throttled: bool,
}
