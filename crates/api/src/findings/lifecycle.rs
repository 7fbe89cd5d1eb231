//! Measurements of how a container starts, stops and idles, from a `podLeaks` monitor with `lifecycle`.

use chrono::{DateTime, TimeDelta, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checkpoint::Runtime;

/// Measurements of one container, or the worst ones of all.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Lifecycle {
    /// Runtime of the program.
    pub runtime: Runtime,
    /// Process that gets the signals of the kubelet.
    pub first_process: Option<FirstProcess>,
    /// Time in which the liveness probe would have failed. Unset if it has succeeded at once, or if a startup probe protects the start.
    pub start: Option<Start>,
    /// End of the container after the deletion of its pod.
    pub stop: Option<Stop>,
    /// Fate of idle connections.
    pub keep_alive: Option<KeepAlive>,
    /// Limits of the heap and of the container, if the first one is higher.
    pub oversized_heap: Option<OversizedHeap>,
    /// Number of files in the place that has gained most.
    pub files: Option<Files>,
    /// First directory that had too many files to count them.
    pub crowded_directory: Option<String>,
}

impl Lifecycle {
    /// Keeps the worse one of each measurement. For files, that is the longer one, because a cleanup can start late.
    pub fn add(&mut self, other: &Self) {
        fn keep<T: Clone>(own: &mut Option<T>, other: Option<&T>, weight: impl Fn(&T) -> f64) {
            if let Some(other) = other.filter(|other| own.as_ref().is_none_or(|own| weight(other) > weight(own))) {
                *own = Some(other.clone());
            }
        }
        if self.runtime == Runtime::Other {
            self.runtime = other.runtime;
        }
        // A start script can still become the program, so the container that has stopped knows best.
        if other.stop.is_some_and(|new| self.stop.is_none_or(|own| new.end > own.end)) {
            self.stop = other.stop;
            self.first_process.clone_from(&other.first_process);
        }
        keep(&mut self.start, other.start.as_ref(), |it| it.failed_seconds);
        keep(&mut self.keep_alive, other.keep_alive.as_ref(), |it| -it.closed_after_seconds.unwrap_or(f64::MAX));
        keep(&mut self.oversized_heap, other.oversized_heap.as_ref(), |it| it.heap_limit);
        keep(&mut self.files, other.files.as_ref(), |it| it.seconds);
        keep(&mut self.crowded_directory, other.crowded_directory.as_ref(), |_| 0.0);
    }
}

/// First process of a container. It is PID 1, unless the pod shares its processes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FirstProcess {
    /// Name of the process.
    pub name: String,
    /// Whether another process of the container has more memory, as the program that a script has started does.
    pub is_wrapper: bool,
    /// Whether it has a handler for `SIGTERM`.
    pub handles_sigterm: bool,
}

/// Start of a container without a startup probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Start {
    /// Age of the container when the request of its liveness probe failed for the last time.
    pub failed_seconds: f64,
    /// Lowest age at which the kubelet can kill it for that probe.
    pub allowed_seconds: f64,
}

/// Stop of a container whose pod is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Stop {
    /// Time of the deletion.
    pub since: DateTime<Utc>,
    /// Grace period of the pod.
    pub grace_seconds: u32,
    /// Way in which the container has ended.
    pub end: StopEnd,
}

impl Stop {
    /// Longest grace period for whose end a run waits, in seconds.
    pub const MAX_WAIT_SECONDS: u32 = 60;
    /// Time that the kubelet needs to kill a container and to report that.
    const REPORT_TIME: TimeDelta = TimeDelta::seconds(10);

    /// Returns the time until which a run waits for the end, or `None` if that is known.
    pub fn awaited_until(self) -> Option<DateTime<Utc>> {
        if self.end != StopEnd::Open {
            return None;
        }
        let wait = if self.grace_seconds > Self::MAX_WAIT_SECONDS {
            TimeDelta::seconds(Self::MAX_WAIT_SECONDS.into())
        } else {
            TimeDelta::seconds(self.grace_seconds.into()) + Self::REPORT_TIME
        };
        self.since.checked_add_signed(wait)
    }
}

/// Way in which a container has ended. Each one says more than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum StopEnd {
    /// The container still runs.
    Open,
    /// The container has ended within its grace period.
    InTime,
    /// The kubelet has killed it at the end of its grace period.
    Killed,
}

/// Connections that have stayed idle after a request.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct KeepAlive {
    /// Time after which the server has closed each of them. Unset if it has kept them, or if its response has announced their end.
    pub closed_after_seconds: Option<f64>,
    /// Header `Server` of the response, or else the name of the process that has the port.
    pub server: String,
    /// Object that leads to the port, such as `Ingress shop`.
    pub load_balancer: String,
}

/// Heap that may grow beyond the memory of its container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct OversizedHeap {
    /// Limit of the heap in bytes.
    pub heap_limit: f64,
    /// Memory limit of the container in bytes.
    pub memory_limit: f64,
}

/// Course of the number of files in `/tmp`, in the working directory or in an `emptyDir`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Files {
    /// Directory that has gained most.
    pub directory: String,
    /// Time for which the files were counted.
    pub seconds: f64,
    /// Lowest number in each of up to 24 equal parts of that time.
    pub lowest_counts: Vec<u32>,
    /// Latest number.
    pub count: u32,
    /// Part of the time in which the pod had almost no traffic.
    pub quiet_seconds: f64,
    /// Change of the number in that part.
    pub quiet_change: i32,
    /// Space that a typical new file takes.
    pub bytes_per_file: u32,
    /// Space that the pod may use there, in bytes.
    pub limit: Option<f64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worst_measurement_of_any_container_remains() {
        let container = |end, name: &str, closed_after_seconds, seconds| Lifecycle {
            first_process: Some(FirstProcess { name: name.into(), ..FirstProcess::default() }),
            stop: Some(Stop { since: DateTime::UNIX_EPOCH, grace_seconds: 30, end }),
            keep_alive: Some(KeepAlive { closed_after_seconds, ..KeepAlive::default() }),
            files: Some(Files { seconds, ..Files::default() }),
            ..Lifecycle::default()
        };
        let (bad, good) =
            (container(StopEnd::Killed, "sh", Some(5.0), 500.0), container(StopEnd::InTime, "a", None, 9.0));
        for order in [[&bad, &good], [&good, &bad]] {
            let mut all = Lifecycle::default();
            for container in order {
                all.add(container);
            }
            assert_eq!(all, bad);
        }
    }
}
