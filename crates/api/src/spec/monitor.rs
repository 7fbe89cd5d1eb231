//! Monitors, which run alongside the steps of a run, and their alert rules.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    criteria::Outside,
    owner::Owner,
    selector,
    step::{HttpService, MAX_EXPRESSION_BYTES},
};
use crate::{
    Duration,
    checkpoint::Resource,
    spec::connection::{Auth, Connection, RequestHeader, Tls},
};

/// Maximum number of monitors per run.
pub const MAX_MONITORS: u32 = 16;
/// Maximum number of alert rules per monitor.
pub const MAX_RULES: u32 = 8;
/// Maximum number of `podUsage` and `podLeaks` monitors per run.
pub const MAX_USAGE_MONITORS: usize = 4;
/// Maximum number of gauges of a `podLeaks` monitor.
pub const MAX_GAUGES: usize = 4;

/// Severity of an alert.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::IntoStaticStr,
)]
pub enum Severity {
    /// No action is needed.
    Info,
    /// A problem may need attention.
    #[default]
    Warning,
    /// A problem needs attention.
    Critical,
}

impl Severity {
    /// All severities.
    pub const ALL: [Self; 3] = [Self::Info, Self::Warning, Self::Critical];

    /// Returns the name of the severity in statuses, records and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Effect of a firing alert on the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub enum AlertPolicy {
    /// The alert is recorded and doesn't affect the run.
    #[default]
    Record,
    /// Each cycle during which the alert fires fails. Its steps are not stopped.
    FailCycle,
    /// The current cycle fails, and the run fails after it.
    FailRun,
    /// The steps are stopped, and the run is cleaned up and aborted.
    Abort,
    /// The steps are stopped, and the run is cleaned up and inconclusive, because it no longer tests what it should.
    Invalidate,
}

/// Rule that fires an alert.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct AlertRule {
    /// Name of the alert, such as `QueueStuck`.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[A-Za-z]([-A-Za-z0-9]*[A-Za-z0-9])?$"))]
    pub name: String,
    /// CEL condition under which the alert fires. It can read the sample as `value`, and the data of the monitor as `object` (`resource`),
    /// `pod` (`podHealth`), `usage` (`podUsage`), `resources` (`podLeaks`), `log` (`podLogs`), `labels` (`promql`) or `response` (`http`).
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub when: String,
    /// Time for which `when` must be true before the alert fires. Defaults to 0s.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub hold: Option<Duration>,
    /// Time for which the alert continues to fire after `when` has become false. Defaults to 0s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_firing_for: Option<Duration>,
    /// Severity of the alert: `Info`, `Warning` (default) or `Critical`.
    #[serde(default)]
    pub severity: Severity,
    /// Effect of the alert on the run. `Record` (default): none. `FailCycle`: each cycle during which the alert fires fails. `FailRun`: as
    /// `FailCycle`, and the run fails after that cycle. `Abort`: the run is aborted immediately. `Invalidate`: the run ends
    /// immediately as inconclusive.
    #[serde(default)]
    pub policy: AlertPolicy,
    /// Text that explains the alert. Defaults to the condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 160))]
    pub message: Option<String>,
}

/// Selection of objects of one kind.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceMonitor {
    /// API version of the objects, such as `apps/v1`.
    #[schemars(length(min = 1, max = 317))]
    pub api_version: String,
    /// Kind of the objects, such as `StatefulSet`.
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// Name of a single object. If unset, `selector` applies.
    #[schemars(length(max = 1024))]
    pub name: Option<String>,
    /// Namespace of the objects. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the objects. Defaults to all objects of the kind.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
}

/// Monitor for the health of pods. Its default alerts are `OOMKilled`, `CrashLoop`, `Restarted` and `NotReady`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodHealthMonitor {
    /// Namespace of the pods. Defaults to the namespace of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the pods. Defaults to all pods.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Workload that the pods must also belong to. Defaults to any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// Effect of the default alerts: `Record`, `FailCycle`, `FailRun` or `Abort`. If unset, `OOMKilled` and `CrashLoop` fail the cycle,
    /// unless a fault has caused them. Not for your own `alerts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<AlertPolicy>,
    /// Whether the run ends without a verdict if the tag of an image has moved, so that a container runs another build than at the start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub same_builds: bool,
    /// Whether the run notices what others change. It ends without a verdict if the `owner` is deleted, scaled to zero or gets another pod
    /// template. Requests don't count while its only pod is evicted, or a dependency in the namespace restarts or has a fault of another run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watch_changes: bool,
}

/// Monitor for the CPU, memory and disk usage and the restarts of pods.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodUsageMonitor {
    /// Namespace of the pods. Defaults to the namespace of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the pods. Defaults to all pods.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Workload that the pods must also belong to. Defaults to any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
}

/// Monitor that finds leaks in pods, and names their sites.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodLeaksMonitor {
    /// Namespace of the pods. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the pods, of which up to 12 are inspected. Defaults to all pods that no run has created.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Workload that the pods must also belong to. Defaults to any.
    pub owner: Option<Owner>,
    /// Name of the container that is inspected. Defaults to the one that `kubectl exec` would choose, but no proxy of a service mesh.
    #[schemars(length(max = 1024))]
    pub container: Option<String>,
    /// Whether to force garbage collections, which pause the program. The heap of a JVM or of Node.js can't be measured without them.
    /// For this, the inspector sends `SIGQUIT` to a JVM and `SIGUSR1` to Node.js. Requires the label that allows injections in the namespace.
    /// Defaults to true.
    pub force_collections: Option<bool>,
    /// Whether to take a CPU profile of 4 seconds now and then, from Go and Node.js. A check that compares the CPU per request of phases
    /// then names the function that needs more. Has the same requirements as forced collections.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub profile_cpu: bool,
    /// Whether to check only `memory` and `heap`, as for a proxy that keeps many connections. Then a busy container is no spin either.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_memory: bool,
    /// Image whose containers are checked, such as that of a new release. Others are only measured. Defaults to all images.
    #[schemars(length(min = 1, max = 1024))]
    pub image: Option<String>,
    /// Port that serves `/debug/pprof` with HTTP. Defaults to any port of a Go program that does.
    #[schemars(range(min = 1))]
    pub pprof_port: Option<u16>,
    /// Prometheus metrics of the program that must not keep growing either.
    pub gauges: Option<Gauges>,
    /// Search for small amounts that each fault leaves behind, such as 10 sockets. With this field, the inspector measures all resources
    /// in each interval, and each fault waits for a sample after its recovery. A decision needs three cycles.
    pub residues: Option<ResidueSearch>,
    /// Warnings about how the container starts, stops and idles: a start that its liveness probe barely allows, an ignored `SIGTERM`, a
    /// heap limit above the memory limit, and files that pile up. The verdict waits up to a minute for pods that stop.
    pub lifecycle: Option<LifecycleSearch>,
    /// Growth that is expected, such as that of a cache. Each item is a resource, such as `memory`, or a part of the name of a function,
    /// a class, a file or a peer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 160)))]
    pub ignore: Vec<String>,
}

impl PodLeaksMonitor {
    /// Returns whether a resource is checked for leaks.
    pub fn checks(&self, resource: &Resource) -> bool {
        (!self.only_memory || matches!(resource, Resource::Memory | Resource::Heap))
            && !self.ignore.contains(&resource.to_string())
    }
}

/// Search for the resources that faults leave behind.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResidueSearch {
    /// Time within which a healthy program releases what a fault has taken. If a residue is suspected, the verdict waits until the last
    /// fault is that old. Defaults to 100s.
    pub calm_time: Option<Duration>,
}

/// Search for mistakes in how a container starts, stops and idles.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LifecycleSearch {
    /// Port behind a load balancer. Two connections stay idle on it, and get a warning if the server closes them within 55s.
    pub keep_alive: Option<KeepAlivePort>,
}

/// Port that speaks HTTP/1.1 to a load balancer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct KeepAlivePort {
    /// Port of the pod.
    #[schemars(range(min = 1))]
    pub port: u16,
    /// Scheme, header `Host` and path of the GET request on each connection. If the port has an HTTP probe, its request is sent instead.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// Name of the load balancer in the warning, such as `Ingress shop`.
    #[schemars(length(min = 1, max = 160))]
    pub load_balancer: String,
}

/// Prometheus metrics that a pod serves with HTTP.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Gauges {
    /// Port of the pod.
    #[schemars(range(min = 1))]
    pub port: u16,
    /// Path of the metrics. Defaults to `/metrics`.
    #[schemars(length(max = 256))]
    pub path: Option<String>,
    /// Names of up to 4 gauges. The time series of each one are added up.
    #[schemars(length(min = 1, max = MAX_GAUGES), inner(length(min = 1, max = 100)))]
    pub names: Vec<String>,
}

/// Monitor for lines in the logs of pods. Its default alert is `LogMatched`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodLogsMonitor {
    /// Namespace of the pods. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the pods. Defaults to all pods.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Workload that the pods must also belong to. Defaults to any.
    pub owner: Option<Owner>,
    /// Name of the container whose log is read. Defaults to all containers.
    #[schemars(length(max = 1024))]
    pub container: Option<String>,
    /// Names of more containers whose logs are read together with that of `container`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 63)))]
    pub other_containers: Vec<String>,
    /// Regular expressions, such as `panic` or `(?i)data race`. A line matches if it contains a match of one of them.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 256)))]
    pub patterns: Vec<String>,
    /// Regular expressions for lines that never match.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 256)))]
    pub ignore: Vec<String>,
    /// Time whose lines never match, such as that of faults, and the 10 seconds after it.
    pub outside: Option<Outside>,
    /// Effect of the default alert: `Record`, `FailCycle`, `FailRun` or `Abort`. If unset, a match fails the cycle, unless a fault has
    /// caused it. Not for your own `alerts`.
    pub policy: Option<AlertPolicy>,
}

impl PodLogsMonitor {
    /// Returns whether the log of a container is read.
    pub fn reads(&self, container: &str) -> bool {
        self.container.as_ref().is_none_or(|it| it == container)
            || self.other_containers.iter().any(|it| it == container)
    }
}

/// Monitor for the result of a Prometheus query.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromqlMonitor {
    /// Base URL of the Prometheus server, such as `http://prometheus.monitoring.svc:9090`. The operator sends the request, so the host name
    /// of a Service must include its namespace.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// Prometheus query that returns a vector or a scalar. Each time series of the result is evaluated separately.
    #[schemars(length(min = 1, max = 4096))]
    pub query: String,
    /// HTTP headers of the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub headers: Vec<RequestHeader>,
    /// Credentials from a Secret, which the service account must be able to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auth: Option<Box<Auth>>,
    /// Certificates for a URL with the scheme `https`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Box<Tls>>,
    /// PEM certificates of the certificate authorities that are trusted in addition to the public ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 65536))]
    pub ca_bundle: Option<String>,
}

impl PromqlMonitor {
    /// Returns the fields that say how the request connects.
    pub fn connection(&self) -> Connection<'_> {
        Connection {
            headers: &self.headers,
            auth: self.auth.as_deref(),
            tls: self.tls.as_deref(),
            ca_bundle: self.ca_bundle.as_deref(),
        }
    }
}

/// Monitor for the response to an HTTP request. Its default alert is `Unavailable`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("has(self.url) != has(self.service)", "exactly one of url and service is required"))]
pub struct HttpMonitor {
    /// URL to which the operator sends a GET request. The host name of a Service must include its namespace, as in `http://shop.shop.svc`.
    #[schemars(length(min = 1, max = 2048))]
    pub url: Option<String>,
    /// Service to which the API server of the monitor's `cluster` forwards a GET request.
    pub service: Option<HttpService>,
    /// HTTP headers of the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub headers: Vec<RequestHeader>,
    /// Credentials from a Secret, which the service account must be able to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auth: Option<Box<Auth>>,
    /// Certificates for a URL with the scheme `https`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Box<Tls>>,
    /// PEM certificates of the certificate authorities that are trusted in addition to the public ones.
    #[schemars(length(max = 65536))]
    pub ca_bundle: Option<String>,
}

impl HttpMonitor {
    /// Returns the fields that say how the request connects.
    pub fn connection(&self) -> Connection<'_> {
        Connection {
            headers: &self.headers,
            auth: self.auth.as_deref(),
            tls: self.tls.as_deref(),
            ca_bundle: self.ca_bundle.as_deref(),
        }
    }
}

/// Check that runs alongside the steps, from the start to the end of the run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "[has(self.resource), has(self.podHealth), has(self.podUsage), has(self.podLeaks), has(self.podLogs), has(self.promql), has(self.http)].exists_one(it, it)",
    "exactly one of resource, podHealth, podUsage, podLeaks, podLogs, promql and http is required"
))]
#[x_kube(validation = (
    "!has(self.cluster) || has(self.resource) || has(self.podHealth) || has(self.podUsage) || has(self.podLeaks) || has(self.podLogs) || has(self.http) && has(self.http.service)",
    "cluster requires resource, podHealth, podUsage, podLeaks, podLogs or http.service"
))]
pub struct Monitor {
    /// Name of the monitor.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Role or cluster that is monitored. Only for `resource`, `podHealth`, `podUsage`, `podLeaks`, `podLogs` and `http.service`. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Interval between two samples, at least 1s. Defaults to 15s, and to 5s for `podLeaks`.
    #[x_kube(validation = ("duration(self.replace('d', 'h')) >= duration('1s')", "must be at least 1s"))]
    pub interval: Option<Duration>,
    /// Objects to monitor. Conditions read each object as `object`, which is null if an object with a `name` doesn't exist.
    pub resource: Option<ResourceMonitor>,
    /// Pods whose health is monitored. If `alerts` is unset, the alerts `OOMKilled`, `CrashLoop`, `Restarted` and, after 1m, `NotReady` can
    /// fire.
    pub pod_health: Option<PodHealthMonitor>,
    /// Pods whose CPU, memory and disk usage is monitored, without Prometheus.
    pub pod_usage: Option<PodUsageMonitor>,
    /// Pods in which an ephemeral container measures memory, heap, goroutines, threads, descriptors, sockets and processes. The check
    /// `NAME/leaks` fails the run if one of them keeps growing, and names the function, class or file.
    pub pod_leaks: Option<PodLeaksMonitor>,
    /// Pods whose logs are searched for patterns. The records keep the first matching lines. If `alerts` is unset, the alert `LogMatched`
    /// fires at each match.
    pub pod_logs: Option<PodLogsMonitor>,
    /// Prometheus query whose result is monitored.
    pub promql: Option<PromqlMonitor>,
    /// HTTP request whose response is monitored. If `alerts` is unset, the alert `Unavailable` fires if there is no response, or if its
    /// status is 400 or higher.
    pub http: Option<HttpMonitor>,
    /// CEL expression for the sample, which must be a number or a boolean. The default depends on the source: 1 for each object, the number
    /// of restarts of a pod (`podHealth`), its memory in bytes (`podUsage`, `podLeaks`), its new matching lines (`podLogs`), the value of a time series, or the response time in
    /// milliseconds.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub value: Option<String>,
    /// Alert rules. If unset, `podHealth`, `podLogs` and `http` have default rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_RULES))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub alerts: Vec<AlertRule>,
}

/// Source of the samples of a monitor. It has the name of its field in a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::IntoStaticStr)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "camelCase")]
pub enum MonitorKind {
    /// Objects of any kind.
    Resource,
    /// States of pods.
    PodHealth,
    /// Resource usage of pods.
    PodUsage,
    /// Inspectors in pods.
    PodLeaks,
    /// Logs of pods.
    PodLogs,
    /// A query of Prometheus.
    Promql,
    /// An HTTP request.
    Http,
    /// A kind of another release.
    #[default]
    #[serde(other)]
    Unknown,
}
