//! Logs, events and states of the system under test at the time of a failure.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::tail;

/// State of the pods that `spec.evidence` and `podLogs` monitors select.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EvidenceRecord {
    /// Time at which the pods were read.
    pub at: DateTime<Utc>,
    /// Up to 8 pods, including deleted ones. Those that are not ready or have restarted come first, and then those that ran during a failure.
    pub pods: Vec<PodRecord>,
    /// Up to 30 events of the pods during the section, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<EventRecord>,
    /// Reasons why data is missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}

/// State of a pod of the system under test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PodRecord {
    /// Name of the pod. On another cluster, it starts with the name of the cluster.
    pub name: String,
    /// UID of the pod. A pod that replaces another one can have the same name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// Time of the state, if the pod was read earlier than the others: at a failure, or at its deletion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<DateTime<Utc>>,
    /// Name of the pod's node.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub node: String,
    /// Phase of the pod, with the reason why it isn't scheduled or has failed.
    pub state: String,
    /// Whether the pod is ready.
    pub ready: bool,
    /// Up to 3 containers. Those that are not ready or have restarted come first.
    pub containers: Vec<PodContainerRecord>,
}

/// State and logs of a container. Each line starts with its time. Of lines that differ only in numbers, only the last three are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PodContainerRecord {
    /// Name of the container.
    pub name: String,
    /// Image of the container.
    pub image: String,
    /// Number of restarts.
    pub restarts: u64,
    /// Current state, such as `Running` or `CrashLoopBackOff`.
    pub state: String,
    /// End of the previous container, such as `OOMKilled, exit code 137`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_state: String,
    /// Last lines of the log since the start of the section, after the last lines at the time of a failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub log: String,
    /// Last lines of the log of the previous container.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub previous_log: String,
}

/// Kubernetes event of a pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct EventRecord {
    /// Time of the latest occurrence.
    pub at: DateTime<Utc>,
    /// Name of the pod.
    pub pod: String,
    /// Whether the event is a warning.
    pub is_warning: bool,
    /// Reason of the event, such as `BackOff`.
    pub reason: String,
    /// Message of the event.
    pub message: String,
}

/// Line that matched a pattern of a `podLogs` monitor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MatchedLine {
    /// Time of the line.
    pub at: DateTime<Utc>,
    /// Name of the pod.
    pub pod: String,
    /// Name of the container.
    pub container: String,
    /// Start of the line.
    pub text: String,
}

impl EvidenceRecord {
    /// Returns the current and the previous log of each container.
    pub fn logs_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let containers = self.pods.iter_mut().flat_map(|pod| &mut pod.containers);
        containers.flat_map(|container| [&mut container.log, &mut container.previous_log])
    }

    /// Keeps only the end of each log.
    pub fn shorten_logs(&mut self, bytes: usize) {
        self.logs_mut().for_each(|log| *log = tail(log, bytes).to_owned());
    }
}
