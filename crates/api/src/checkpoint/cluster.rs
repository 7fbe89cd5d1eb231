//! State of clusters and mutexes.

use crate::{Reason, outages::Outages};
use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// State of a cluster.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// Name of the cluster in the spec.
    pub name: String,
    /// Whether the API server responds and accepts the credentials.
    pub reachable: bool,
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable cause if the cluster is unreachable.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Latest known version of the API server.
    pub version: Option<String>,
    /// ID of the cluster, which contains the UID of its namespace `kube-system` and a digest of its URL and certificate authority.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster_id: String,
    /// Response time of the API server in milliseconds, when the state was last written.
    pub latency_milliseconds: Option<i64>,
    /// Time at which `reachable` last changed.
    pub last_transition_time: Option<DateTime<Utc>>,
}

/// Returns whether two IDs belong to the same cluster. An ID has no UID if the user of the kubeconfig could not read `kube-system` at that
/// time, so the digests are compared unless both IDs have a UID.
pub fn is_same_cluster(one: &str, other: &str) -> bool {
    match (digest_part(one, "uid:"), digest_part(other, "uid:")) {
        (Some(one), Some(other)) => one == other,
        _ => {
            one == other || digest_part(one, "endpoint:").is_some_and(|it| Some(it) == digest_part(other, "endpoint:"))
        }
    }
}

/// Returns the part of an ID that has this prefix.
fn digest_part<'a>(identity: &'a str, prefix: &str) -> Option<&'a str> {
    identity.split(',').find(|part| part.starts_with(prefix))
}

/// State of the mutex of a run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MutexStatus {
    /// Name of the mutex.
    pub name: String,
    /// Name of the mutex in the spec of a test, which the run acquires before that of its workload.
    pub first: Option<String>,
    /// Time at which the run acquired the mutex. Unset while the run waits for it.
    pub acquired_at: Option<DateTime<Utc>>,
    /// Name of the run that holds the mutex, while this run waits for it.
    pub holder: Option<String>,
}

impl MutexStatus {
    /// Returns the names of all mutexes, in the order in which the run acquires them.
    pub fn names(&self) -> Vec<String> {
        self.first.iter().chain([&self.name]).cloned().collect()
    }
}

/// Observed state of a cluster. Its connection sets the fields up to `outages`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterObservation {
    /// Whether the API server responds and accepts the credentials.
    pub reachable: bool,
    /// Machine-readable reason.
    pub reason: Reason,
    /// Human-readable cause.
    pub message: String,
    /// Version of the API server, if it is known.
    pub version: Option<String>,
    /// Latency of the last response.
    pub latency_milliseconds: Option<i64>,
    /// Time at which the latest check gave this result. Unset for the operator's cluster.
    pub checked_at: Option<DateTime<Utc>>,
    /// Periods in which the API server didn't answer. Empty for the operator's cluster.
    pub outages: Outages,
    /// ID of the cluster. Empty if it is unknown.
    pub cluster_id: String,
    /// Secret and key of the kubeconfig, such as `hub-a/kubeconfig`. Empty for the operator's cluster.
    pub secret: String,
    /// Whether the run may have pods on the cluster that are not listed yet.
    pub pods_unknown: bool,
}

#[cfg(test)]
mod tests {
    use super::is_same_cluster;

    #[test]
    fn cluster_stays_the_same_when_its_uid_becomes_readable_or_unreadable() {
        for (one, other, same) in [
            ("uid:1,endpoint:a", "uid:1,endpoint:b", true),
            ("uid:1,endpoint:a", "uid:2,endpoint:a", false),
            ("uid:1,endpoint:a", "endpoint:a", true),
            ("uid:1,endpoint:a", "endpoint:b", false),
            ("endpoint:a", "endpoint:a", true),
            ("operator", "operator", true),
            ("operator", "endpoint:a", false),
            ("uid:1", "endpoint:a", false),
        ] {
            assert_eq!((is_same_cluster(one, other), is_same_cluster(other, one)), (same, same), "{one} {other}");
        }
    }
}
