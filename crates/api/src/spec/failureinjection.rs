//! `FailureInjection` resource, which injects one fault and reverts it.
// Clippy reports the repeated attribute names of printer columns as duplicates.
#![allow(clippy::duplicated_attributes)]
#![allow(dead_code, reason = "`KubeSchema` copies the spec, and with `remote` serde reads no field of the copy")]

use chrono::{DateTime, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    cluster::SecretKeyRef,
    fault::{Fault, FaultBody},
    phase::exactly_one,
    selector,
    step::{MAX_EXPRESSION_BYTES, ResourceRef, is_false},
};
use crate::{
    Duration,
    spec::{
        connection::{Auth, Connection, RequestHeader, Tls},
        owner::Owner,
    },
    status::injection::FailureInjectionStatus,
};

/// Selector for the objects that a fault affects.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "!(has(self.count) && has(self.percent))",
    "count and percent must not be set together"
))]
#[x_kube(validation = (
    "!(has(self.name) && (has(self.selector) || has(self.count) || has(self.percent)))",
    "name must not be set together with selector, count or percent"
))]
pub struct TargetSelector {
    /// API version of the objects, such as `apps/v1`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or
    /// nodes.
    #[schemars(length(min = 1, max = 317))]
    pub api_version: Option<String>,
    /// Kind of the objects, such as `StatefulSet`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or
    /// nodes.
    #[schemars(length(min = 1, max = 63))]
    pub kind: Option<String>,
    /// Namespace of the objects. Defaults to the namespace of the injection.
    #[schemars(length(min = 1, max = 253))]
    pub namespace: Option<String>,
    /// Name of a single object. Must not be set together with `selector`, `count` or `percent`.
    #[schemars(length(min = 1, max = 253))]
    pub name: Option<String>,
    /// Label selector for the objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: Option<LabelSelector>,
    /// Workload that the objects must also belong to, so that the fault doesn't affect other pods with the same labels. Defaults to any.
    pub owner: Option<Owner>,
    /// CEL condition on `object`, such as `object.status.phase == 'Running'`. Only objects for which it is true are selected.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub filter: Option<String>,
    /// HTTP request that is sent for each object. Only objects whose response meets the condition are selected, for example the leader of a
    /// database.
    pub probe: Option<Box<Probe>>,
    /// Number of matching objects to select at random, from 1 to 64. Defaults to 1. If fewer objects match, all of them are selected.
    #[schemars(range(min = 1, max = 64))]
    pub count: Option<u32>,
    /// Percentage of the matching objects to select at random, from 1 to 100. The number of objects is rounded up.
    #[schemars(range(min = 1, max = 100))]
    pub percent: Option<u32>,
    /// Place that all targets share: `Node` or `Zone`. The operator chooses one at random, and selects all matching pods there, or `count` or
    /// `percent` of them. Only for pods. `Zone` needs `get` on nodes, unless the pods have the label `topology.kubernetes.io/zone`.
    pub group_by: Option<Topology>,
    /// Order in which `count` and `percent` select: `Random` (default), `Newest`, or `Oldest`, which selects the same objects each time. A `podLeaks`
    /// monitor inspects the oldest pods too.
    pub order: Option<TargetOrder>,
    /// Number of objects at the start of `order` that aren't selected, unless no other one matches. The recovery of a load also waits for
    /// these pods. Requires the order `Oldest`.
    #[schemars(range(min = 1, max = 64))]
    pub skip: Option<u32>,
}

/// Order in which targets are selected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TargetOrder {
    /// Random order.
    #[default]
    Random,
    /// Order of creation.
    Oldest,
    /// Reverse order of creation.
    Newest,
}

/// Place of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Topology {
    /// Node of the pod.
    Node,
    /// Zone of the pod's node.
    Zone,
}

/// Time of day that repeats each week.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct WeeklyTime {
    /// Days on which the time starts, such as `Fri` or `Saturday`. Defaults to all days.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 7), inner(length(max = 9)))]
    pub days: Vec<String>,
    /// Start, such as `"09:00"`. Defaults to midnight.
    #[schemars(length(max = 5))]
    pub from: Option<String>,
    /// End, which is on the next day unless it is later than `from`. Defaults to midnight.
    #[schemars(length(max = 5))]
    pub until: Option<String>,
    /// IANA time zone, such as `Europe/Berlin`. Defaults to UTC.
    #[schemars(length(max = 64))]
    pub time_zone: Option<String>,
}

/// HTTP request from the operator, with a condition on the response.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Probe {
    /// URL of the request. It can contain expressions on `object`, such as `http://${object.status.podIP}:2379/health`. The operator sends
    /// the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// HTTP method: `GET` (default), `HEAD`, `POST` or `PUT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(GET|HEAD|POST|PUT)$"))]
    pub method: Option<String>,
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
    /// Body of the request. It can contain expressions on `object`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16384))]
    pub body: Option<String>,
    /// CEL condition on `response` and `object` under which the probe succeeds. `response` has `status`, `headers`, `body` and `json`.
    /// `object` is the possible target, or the object in `objectRef`. Without a response within 3s, the probe fails, except in `effect`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: String,
}

impl Probe {
    /// Returns the fields that say how the request connects.
    pub fn connection(&self) -> Connection<'_> {
        Connection { headers: &self.headers, auth: self.auth.as_deref(), tls: self.tls.as_deref(), ca_bundle: None }
    }
}

/// Criteria for the recovery of the system from a fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.objectRef) == has(self.successCondition) && (has(self.objectRef) || has(self.probe) || has(self.load))",
    "either probe or both objectRef and successCondition are required, or load"
))]
pub struct Recovery {
    /// Name of a load of the run that must be as healthy as before the first fault, for 5s, while each target is ready. Only for the
    /// template of an `inject` step. Dead connections last until then.
    #[schemars(length(min = 1, max = 128))]
    pub load: Option<String>,
    /// Name of a `podLeaks` monitor whose pods must again have their usual connections and traffic, as a queue worker does. Only for
    /// the template of an `inject` step.
    #[schemars(length(min = 1, max = 128))]
    pub monitor: Option<String>,
    /// Whether the run also examines what the service does while its `connections` have a fault, or after `podKill` has deleted the pods
    /// of a dependency. That can give warnings, and an error about the readiness probe. Requires `load` or `monitor`.
    pub examine: Option<bool>,
    /// Time after which an examined `Reset` ends, unless the memory of its targets still grows. Defaults to its `duration`.
    pub min_duration: Option<Duration>,
    /// Time for which the loads pause once the fault is active. The time to recover starts after that. Requires `load` and `network.idleFor`.
    pub pause: Option<Duration>,
    /// Object that shows whether the system is healthy. Requires `successCondition`.
    pub object_ref: Option<ResourceRef>,
    /// CEL condition on `object` that is true if the system is healthy, such as `ready(object)`. Requires `objectRef`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: Option<String>,
    /// HTTP request that succeeds if the system is healthy. It is repeated every 500ms until it succeeds. If the URL is that of a Service,
    /// another replica can respond before the target has recovered.
    pub probe: Option<Box<Probe>>,
    /// Maximum time between the end of the fault and the recovery. If the recovery takes longer, the injection fails. Defaults to 5m,
    /// and to 90s for `load`.
    pub timeout: Option<Duration>,
}

/// Condition that shows that a fault affects the system.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.objectRef) == has(self.successCondition) && (has(self.objectRef) || has(self.probe))",
    "either probe or both objectRef and successCondition are required"
))]
pub struct FaultEffect {
    /// Object that shows the effect. Requires `successCondition`.
    pub object_ref: Option<ResourceRef>,
    /// CEL condition on `object` that is true if the fault has its effect, such as `!ready(object)`. `object` is null if the object doesn't
    /// exist. Requires `objectRef`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: Option<String>,
    /// HTTP request whose response shows the effect. It is repeated every 500ms. Without a response, `response.status` is 0.
    pub probe: Option<Box<Probe>>,
    /// Maximum time until the effect of a fault without a duration, such as `podKill`. Defaults to 30s. Other faults must have their effect
    /// within their `duration`.
    pub timeout: Option<Duration>,
}

/// Policy if no object matches the target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum NoTargetPolicy {
    /// The injection fails.
    #[default]
    Fail,
    /// The injection ends as `Skipped`.
    Skip,
    /// The injection waits for a matching object until its starting deadline.
    Wait,
}

/// Fault that can be selected at random.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = exactly_one("an alternative", Fault::KINDS, &[]))]
pub struct Alternative {
    /// Name of the alternative. If it is selected, `status.fault` shows the name.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Objects that the fault affects. Defaults to the `target` of the injection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<Box<TargetSelector>>,
    /// Fault to inject.
    #[serde(flatten)]
    pub body: FaultBody,
}

/// Specification of an injection.
#[serde_with::skip_serializing_none]
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[kube(
    group = "soak.dev",
    version = "v1alpha1",
    kind = "FailureInjection",
    namespaced,
    shortname = "fi",
    category = "soak",
    status = "FailureInjectionStatus",
    derive = "PartialEq",
    doc = "FailureInjection injects one fault and always reverts it.",
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Fault", type_ = "string", json_path = ".status.fault"),
    printcolumn(
        name = "Targets",
        type_ = "string",
        json_path = ".status.targetSummary",
        description = "Affected objects"
    ),
    printcolumn(name = "Deadline", type_ = "string", json_path = ".status.deadline", priority = 1),
    printcolumn(name = "Recovery", type_ = "string", json_path = ".status.timeToRecover"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[x_kube(validation = exactly_one("an injection", Fault::KINDS, &["alternatives"]))]
pub struct FailureInjectionSpec {
    /// Name of the service account whose permissions are used to inject and revert the fault, in the namespace of the injection.
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: String,
    /// Secret with the kubeconfig of the cluster on which the fault is injected. The service account needs permission to read the Secret,
    /// and the user of the kubeconfig needs the permissions for the fault. Defaults to the operator's cluster.
    pub kubeconfig_secret_ref: Option<SecretKeyRef>,
    /// Objects that the fault affects. At least one of `name`, `selector`, `filter` and `probe` is required. `toxiproxy` and `resource`
    /// faults have no target.
    pub target: Option<Box<TargetSelector>>,
    /// Fault to inject.
    #[serde(flatten)]
    pub body: FaultBody,
    /// Faults of which one is selected at random. Set either this field or a single fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub alternatives: Vec<Alternative>,
    /// Time for which the fault is active. Required for all faults that are reverted. `podKill`, `clients`, `delete` without `restore`, and `process`
    /// with a signal other than `SIGSTOP` ignore it.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub duration: Option<Duration>,
    /// Time at which the fault is injected. Defaults to the creation of the injection.
    pub start_at: Option<DateTime<Utc>>,
    /// Maximum delay of the start. If the fault can't be injected by then, for example because another injection affects the same target,
    /// the injection fails. Defaults to 5m.
    pub starting_deadline: Option<Duration>,
    /// Times in which the fault must not start. An injection that is due then ends as `Skipped`. A fault that is already active continues.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub forbidden_times: Vec<WeeklyTime>,
    /// Policy if no object matches `target`. `Fail` (default): the injection fails. `Skip`: it ends as `Skipped`. `Wait`: it waits for a
    /// matching object until its starting deadline.
    #[serde(default)]
    pub on_no_target: NoTargetPolicy,
    /// Condition that must become true while the fault is active. Otherwise, the injection ends with the reason `NoEffect`, and its cycle
    /// is inconclusive.
    pub effect: Option<Box<FaultEffect>>,
    /// Criteria for the recovery of the system. `status.timeToRecover` is the time from the start of the fault until the recovery. The time
    /// after the fault is the difference between `status.revertedAt` and `status.recoveredAt`. If unset, the injection ends when the fault
    /// is reverted.
    pub recovery: Option<Box<Recovery>>,
    /// Seed for random choices. Injections with the same seed make the same choices. Defaults to a value derived from the injection's UID.
    #[schemars(range(max = 9_007_199_254_740_991u64))]
    pub seed: Option<u64>,
    /// Whether to abort the injection. An active fault is reverted immediately. A fault that is not active yet is not injected.
    #[serde(default, skip_serializing_if = "is_false")]
    pub abort: bool,
    /// Whether to only select the targets and validate the fault. `status.preview` then lists the targets.
    #[serde(default, skip_serializing_if = "is_false")]
    pub dry_run: bool,
    /// Time between the end of the injection and its deletion. If unset, or if its fault remains, the injection is kept.
    pub ttl_after_finished: Option<Duration>,
}
