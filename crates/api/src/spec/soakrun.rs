//! `SoakRun` resource, which executes cycles of steps and ends with a verdict.
// Clippy reports the repeated attribute names of printer columns as duplicates.
#![allow(clippy::duplicated_attributes)]
#![allow(dead_code, reason = "`KubeSchema` copies the spec, and with `remote` serde reads no field of the copy")]

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    cluster::{ClusterSpec, MAX_CLUSTERS, MutexSpec, RoleSwapPolicy},
    criteria::Criteria,
    evidence::EvidenceSpec,
    load::{Load, MAX_LOADS},
    monitor::{MAX_MONITORS, Monitor},
    notifications::Notifications,
    object_store::ObjectStore,
    phase::{Phase, Step},
    step::{MAX_EXPRESSION_BYTES, is_false},
};
use crate::{
    Duration,
    checkpoint::{FailureClass, RunState},
};

/// Conditions under which failed cycles end the run early.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailurePolicy {
    /// Maximum number of failed cycles. The run fails when more cycles have failed. Unlimited by default.
    #[schemars(range(max = 1_000_000))]
    pub max_failures: Option<u32>,
    /// Maximum number of consecutive failed cycles. The run fails when more cycles have failed in a row. If unset, the run fails early only
    /// if all of its cycles, at least 3 over at least 5m, failed with the same infrastructure error, such as an image that can't be pulled.
    #[schemars(range(max = 1_000_000))]
    pub max_consecutive_failures: Option<u32>,
    /// Whether the run fails after its first failed cycle.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stop_on_failure: bool,
    /// Whether the run fails as soon as it has a finding, without finishing its cycle.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stop_on_finding: bool,
}

/// Rule that assigns a class to failures.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct FailureRule {
    /// CEL condition on `failure`, which has `reason`, `message`, `transient` and `exitCode`. The first rule whose condition is true
    /// applies.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub when: String,
    /// Class of the failure: `Transient` (a retry can help), `Assertion` (the system under test did not behave as expected), `Timeout` (a
    /// step, phase or cycle took too long) or `Infrastructure` (the test environment failed).
    pub class: FailureClass,
}

/// Value that expressions read as `params.NAME`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Parameter {
    /// Name of the parameter. Expressions read its value as `params.NAME`.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Za-z_][A-Za-z0-9_]*$"))]
    pub name: String,
    /// Value of the parameter. It can refer to other parameters, as in `${params.NAME}`.
    #[schemars(length(max = 16384))]
    pub value: String,
}

/// Reference to a template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct TemplateRef {
    /// Name of a `SoakTemplate` in the namespace of the run.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
}

/// Failure injection that runs alongside the steps of a phase. The fault is reverted when the phase ends, or earlier.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunInjection {
    /// Name of the injection in the status and in records. No step of the phase can have the same name.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// CEL condition under which the fault is injected. It is evaluated when the fault would be injected.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub when: Option<String>,
    /// Name of the phase during which the fault is injected. It can contain parameters, as in `${params.NAME}`.
    #[schemars(length(min = 1, max = 40))]
    pub phase: String,
    /// Delay between the start of the phase and the injection. Defaults to 0s.
    pub initial_delay: Option<Duration>,
    /// Time after which the fault is injected again, until the phase ends. At least 1s. If unset, it is injected once.
    pub interval: Option<Duration>,
    /// Number of cycles between injections. With 3, the fault is injected in cycles 3, 6, 9 and so on. Defaults to 1, which means every
    /// cycle. To require the recovery from the fault, use an `inject` step with `when: cycle.number % 3 == 0` instead.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub cycle_interval: Option<u32>,
    /// Probability of the injection in each cycle that `cycleInterval` selects, as a decimal from `"0"` to `"1"`. Defaults to `"1"`. The
    /// run's `seed` determines in which cycles the fault is injected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 12), regex(pattern = r"^(0(\.[0-9]+)?|1(\.0+)?)$"))]
    pub probability: Option<String>,
    /// Role or cluster on which the fault is injected. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Spec of the `FailureInjection`, with the same rules as in an `inject` step.
    #[schemars(schema_with = "super::step::schema::object")]
    pub template: serde_json::Value,
}

/// Number of cycle records to keep in ConfigMaps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    /// Number of records of failed and inconclusive cycles to keep, from 0 to 200: the first failures and the latest cycles. Defaults to 50.
    #[serde(default = "default_kept")]
    #[schemars(range(max = 200))]
    pub failed: u32,
    /// Number of records of successful cycles to keep, from 0 to 200. The oldest ones are deleted first. Defaults to 50.
    #[serde(default = "default_kept")]
    #[schemars(range(max = 200))]
    pub succeeded: u32,
}

impl Default for Retention {
    fn default() -> Self {
        Self { failed: default_kept(), succeeded: default_kept() }
    }
}

const fn default_kept() -> u32 {
    50
}

/// Storage of the results of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Results {
    /// Number of cycle records to keep in ConfigMaps. Ignored if `objectStore` is set.
    #[serde(default)]
    pub retention: Retention,
    /// Object store for all records, complete logs and artifacts. If unset, records are stored in ConfigMaps, which are deleted together
    /// with the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_store: Option<ObjectStore>,
}

/// Policy for the time during which a run is suspended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SuspendedTimePolicy {
    /// Suspended time counts towards `spec.duration` and `spec.activeDeadline`.
    #[default]
    Include,
    /// Suspended time doesn't count towards `spec.duration` and `spec.activeDeadline`.
    Exclude,
}

/// Specification of a run.
#[serde_with::skip_serializing_none]
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[kube(
    group = "soak.dev",
    version = "v1alpha1",
    kind = "SoakRun",
    namespaced,
    shortname = "sr",
    category = "soak",
    status = "RunState",
    derive = "PartialEq",
    doc = "SoakRun executes a setup, repeated cycles of steps and a cleanup, and ends with a verdict.",
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(
        name = "Cycles",
        type_ = "string",
        json_path = ".status.progress",
        description = "Number of completed cycles, and number of cycles to run"
    ),
    printcolumn(name = "Succeeded", type_ = "integer", json_path = ".status.cycles.succeeded"),
    printcolumn(name = "Failed", type_ = "integer", json_path = ".status.cycles.failed"),
    printcolumn(
        name = "Current Step",
        type_ = "string",
        json_path = ".status.currentStep",
        description = "Current cycle, phase and step"
    ),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Success Rate", type_ = "string", json_path = ".status.successRate", priority = 1),
    printcolumn(name = "Alerts", type_ = "string", json_path = ".status.alerts.summary", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.cycles) || has(self.duration) || has(self.templateRef) || has(self.test)",
    "cycles or duration is required"
))]
#[x_kube(validation = (
    "has(self.templateRef) || has(self.test) || (has(self.phases) && self.phases.size() > 0)",
    "phases or templateRef is required, or test"
))]
#[x_kube(validation = (
    "!has(self.test) || !(has(self.phases) && self.phases.size() > 0 || has(self.loads) || has(self.monitors) || has(self.injections) || has(self.cycles) || has(self.duration))",
    "phases, loads, monitors, injections, cycles and duration must not be set together with test, which plans them; use its options"
))]
#[x_kube(validation = (
    "!has(self.roles) || self.roles.all(role, has(self.clusters) && self.clusters.exists(cluster, cluster.name == self.roles[role]))",
    "each role must name one of spec.clusters"
))]
#[x_kube(validation = (
    "!has(self.roles) || !has(self.clusters) || self.clusters.all(cluster, !(cluster.name in self.roles))",
    "a role must not have the name of a cluster"
))]
#[x_kube(validation = (
    "!has(self.roleSwapPolicy) || self.roleSwapPolicy == 'Never' || (has(self.roles) && self.roles.size() == 2)",
    "roleSwapPolicy requires exactly two roles"
))]
pub struct SoakRunSpec {
    /// Name of the service account whose permissions the run uses, in the namespace of the run.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub service_account_name: String,
    /// Template that provides all fields that are not set here. `parameters` then sets the parameters of the template.
    pub template_ref: Option<TemplateRef>,
    /// Test of a workload. The operator plans its load, faults and checks when a run attempt starts, and shows them in `status.plan`. Tests
    /// of one workload run one at a time. Fields that would replace a part of the test, such as `phases`, must not be set.
    pub test: Option<Box<super::test::TestSpec>>,
    /// Number of cycles to run, up to 1,000,000. `cycles` or `duration` is required. If both are set, the run ends when the first limit is
    /// reached.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub cycles: Option<u32>,
    /// Time after the start of the run from which no new cycle starts. A running cycle can finish.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub duration: Option<Duration>,
    /// Maximum duration of the run without its cleanup. In a longer run, the current cycle is stopped, and the run fails. Unlimited by default.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub active_deadline: Option<Duration>,
    /// Delay between two cycles. Defaults to 0s.
    pub cooldown: Option<Duration>,
    /// Maximum duration of a cycle. A longer cycle fails. Defaults to 24h, plus the durations and timeouts that its phases and steps state.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub cycle_timeout: Option<Duration>,
    /// Maximum duration of the setup. Defaults to 30m, plus the durations and timeouts that its phases and steps state.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub setup_timeout: Option<Duration>,
    /// Maximum duration of the cleanup, and of the `finally` phases of a cycle. It doesn't count towards other limits. Defaults to 10m.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub cleanup_timeout: Option<Duration>,
    /// Time for which the run is suspended after a failed cycle, so that you can inspect the pods and objects of the cycle. Faults are reverted
    /// first. Then the run continues, unless `failurePolicy` ends it. If unset, the pods and objects are deleted at once.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub hold_on_failure: Option<Duration>,
    /// Conditions under which failed cycles end the run early.
    #[serde(default)]
    pub failure_policy: FailurePolicy,
    /// Rules that assign classes to failures, in order of priority. Failures to which no rule applies have a default class.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub failure_rules: Vec<FailureRule>,
    /// Clusters on which steps can act. If unset, steps act only on the operator's cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_CLUSTERS))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub clusters: Vec<ClusterSpec>,
    /// Initial cluster of each role, such as `primary: hub-a`. Steps, injections and monitors can name a role instead of a cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "super::cluster::roles_schema")]
    pub roles: BTreeMap<String, String>,
    /// Policy for swapping the clusters of two roles: `Never` (default), `AfterSuccess` (after each successful cycle) or `AfterEveryCycle`
    /// (after each cycle that succeeds or fails).
    #[serde(default, skip_serializing_if = "RoleSwapPolicy::is_never")]
    pub role_swap_policy: RoleSwapPolicy,
    /// Mutex that the run must hold to start. Only one run at a time can hold it.
    pub mutex: Option<MutexSpec>,
    /// Parameters that expressions read as `params.NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub parameters: Vec<Parameter>,
    /// Steps to run before the first cycle. If one of them fails, no cycle starts and the run fails.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub setup: Vec<Step>,
    /// Phases that each cycle executes in order. Required, unless the template has phases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub phases: Vec<Phase>,
    /// Failure injections that run alongside the steps of a phase.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub injections: Vec<RunInjection>,
    /// Loads that worker pods send from the first cycle to the last one. The first cycle starts when all loads work.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_LOADS))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub loads: Vec<Load>,
    /// Monitors that run alongside the steps, from the start to the end of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_MONITORS))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub monitors: Vec<Monitor>,
    /// Objects whose state is recorded at the start and the end of the run, and after each setup, cycle or cleanup that doesn't succeed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub snapshots: Vec<super::evidence::SnapshotSelection>,
    /// Pods of the system under test whose logs, events and states are recorded after a failure.
    pub evidence: Option<EvidenceSpec>,
    /// Seed for random choices. Runs with the same seed make the same choices. Defaults to a value derived from the run's UID.
    #[schemars(range(max = 9_007_199_254_740_991u64))]
    pub seed: Option<u64>,
    /// Steps to run at the end of the run, even if it failed, was aborted or is being deleted. A failed step doesn't prevent the next ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub cleanup: Vec<Step>,
    /// Criteria that determine whether the run succeeds.
    #[serde(default)]
    pub criteria: Criteria,
    /// Storage of records, logs and artifacts.
    #[serde(default)]
    pub results: Results,
    /// Server that is notified about failures, recoveries, alerts, faults that can't be reverted, and the verdict.
    pub notifications: Option<Notifications>,
    /// Whether to suspend the run. Running steps finish or reach their timeout, but no new steps start. Loads stop until the run resumes.
    #[serde(default, skip_serializing_if = "is_false")]
    pub suspend: bool,
    /// Any string of up to 63 characters. Changing it continues a run that `holdOnFailure` has suspended, as `kubectl soak resume` does.
    #[schemars(length(max = 63))]
    pub resume_token: Option<String>,
    /// Policy for suspended time: it counts towards `duration` and `activeDeadline` (`Include`, the default), or it doesn't (`Exclude`).
    #[serde(default)]
    pub suspended_time_policy: SuspendedTimePolicy,
    /// Whether to abort the run. Running steps are stopped, the cleanup runs, and the run ends as `Aborted`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub abort: bool,
    /// Whether to only validate the run. The API server checks all objects in a dry run, and no steps start.
    #[serde(default, skip_serializing_if = "is_false")]
    pub dry_run: bool,
    /// Any string of up to 63 characters. Changing it starts a new run attempt with the current spec. If the run is active, it is aborted first.
    #[schemars(length(max = 63))]
    pub rerun_token: Option<String>,
    /// Time between the end of the run and its deletion. Its ConfigMaps are deleted too. If unset, or if a fault remains, the run is
    /// kept. A run of a schedule is also kept if it has succeeded in a comparison with a baseline, or has the reason `NoBaseline`.
    pub ttl_after_finished: Option<Duration>,
}

impl SoakRunSpec {
    /// Returns whether the operator executes another spec, to which it resolves this one at the start of each run attempt.
    pub const fn needs_resolution(&self) -> bool {
        self.template_ref.is_some() || self.test.is_some()
    }

    /// Returns the readable fields of a spec that doesn't parse, or `None` if it has no service account. Only the admission policy rejects
    /// values such as `cooldown: 5 minutes`, and a cluster can lack it.
    ///
    /// The result is enough to report on the run. It has neither phases nor a template, so it can't be executed.
    pub fn salvage(spec: serde_json::Value) -> Option<Self> {
        const ACCOUNT: &str = "serviceAccountName";
        let serde_json::Value::Object(mut fields) = spec else { return None };
        let account = fields.get(ACCOUNT)?.clone();
        let parse = |spec| crate::stored::parse::<Self>(spec).ok();
        fields.retain(|name, value| parse(serde_json::json!({ACCOUNT: account, name: value})).is_some());
        Some(Self { phases: Vec::new(), template_ref: None, test: None, ..parse(fields.into())? })
    }
}
