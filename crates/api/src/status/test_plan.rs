//! Plan of a test, as the status shows it.

mod parts;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Duration, advice::Author, names::label, spec::test::WorkloadRef, text};

pub use parts::{PartKind, PlannedPart};

/// Maximum size of an annotation with a plan or a command, in bytes.
pub const MAX_ANNOTATION: usize = 16 << 10;
/// Maximum size of the command in a plan, in bytes.
const MAX_COMMAND: usize = 2 << 10;

/// Plan of a test. Until the operator has planned it, only the workload is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "TestPlan")]
pub struct TestPlan {
    /// Workload that is tested.
    pub workload_ref: WorkloadRef,
    /// Number of its pods.
    pub replicas: Option<u32>,
    /// Container that is inspected in full.
    pub container: Option<String>,
    /// Image of that container.
    pub image: Option<String>,
    /// Service and port that get the load.
    pub address: Option<String>,
    /// Requests of the load, such as `GET /items/1`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<String>,
    /// Number of requests per second. Unset for a script.
    pub rate: Option<u32>,
    /// Names of the faults, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// Time that the test takes for a healthy service with one dependency.
    #[schemars(with = "Option<String>")]
    pub duration: Option<Duration>,
    /// Part of that time in which single dependencies are down.
    #[schemars(with = "Option<String>")]
    pub outage_time: Option<Duration>,
    /// Number of times that the faults of clients and of the network occur.
    pub rounds: Option<u32>,
    /// Longer test, which would find slower leaks.
    pub longer: Option<LongerTest>,
    /// All that the test does to the workload, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<String>,
    /// Order and times of the parts of a long test, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub timeline: Vec<String>,
    /// Risks and limits of the test.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Settings of the workload that can explain failed requests, by the part of the test.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Vec<String>>")]
    pub suspects: BTreeMap<String, Vec<Suspect>>,
    /// Parts of the test, in the order of their results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<PlannedPart>,
    /// Whether the load only sends the request of a probe, because the user has named none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_default_path: bool,
    /// Kind and name of an object that puts a load balancer in front of the pods.
    pub load_balancer: Option<String>,
    /// Whether the pods call their dependencies through a proxy, such as that of a service mesh.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_proxy: bool,
    /// Reason why no drain can evict a pod of the workload.
    pub blocked_drain: Option<String>,
    /// Parts of the test that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOut>,
    /// Probes, hooks and limits of the workload, and the options of the test. A history names their changes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// Label that the namespace lacks, as `KEY=VALUE`. Without it, only a dry run is possible.
    pub required_label: Option<String>,
    /// Digest of the requests and the parts, for `spec.test.agreedPlan`.
    pub digest: Option<String>,
    /// Call of `kubectl soak test` that has started the test.
    pub command: Option<String>,
    /// Command for the same requests and limits. The option `repeat` of a part completes it.
    pub base_command: Option<String>,
}

/// Setting of a workload that makes requests fail while its pods are replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Suspect {
    /// The update strategy stops all pods together.
    UpdateOfAll,
    /// The disruption budget allows that.
    BudgetForAll,
    /// No container has a `preStop` hook.
    NoPreStop,
    /// No container has a readiness probe.
    NoReadinessProbe,
    /// Setting that only another release knows.
    #[serde(other)]
    Other,
}

impl Suspect {
    /// Returns a sentence without its period.
    pub const fn describe(self) -> &'static str {
        match self {
            Self::UpdateOfAll => "The update strategy stops all pods at the same time",
            Self::BudgetForAll => "The disruption budget allows all pods to stop",
            Self::NoPreStop => "There is no preStop hook, so a pod can stop while the Service still sends it requests",
            Self::NoReadinessProbe => "There is no readiness probe, so new pods get requests too early",
            Self::Other => "A setting of the workload can be the cause",
        }
    }
}

/// Gain of a longer test.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LongerTest {
    /// Duration of that test.
    #[schemars(with = "String")]
    pub duration: Duration,
    /// Factor by which it leaves the pods alone for longer.
    pub factor: f64,
}

impl TestPlan {
    /// Returns the plan of a run: that of the operator, or else the one in an annotation, where runs up to format 7 can have it.
    pub fn for_run(planned: Option<Box<Self>>, annotations: &BTreeMap<String, String>) -> Option<Box<Self>> {
        let read = |name: &str| annotations.get(name).filter(|text| text.len() <= MAX_ANNOTATION);
        let mut plan: Box<Self> = planned.or_else(|| serde_json::from_str(read(label::TEST_PLAN)?).ok())?;
        plan.command = read(label::TEST_COMMAND).map(|command| text::cut(command, MAX_COMMAND));
        Some(plan)
    }

    /// Returns who has written the run with a plan.
    pub const fn author(plan: Option<&Self>) -> Author {
        match plan {
            None => Author::Run,
            Some(Self { command: Some(_), .. }) => Author::Command,
            Some(Self { command: None, .. }) => Author::Manifest,
        }
    }
}

/// Part of a test that is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LeftOut {
    /// Thing that isn't tested, such as `the faults stall, reset`.
    pub part: String,
    /// Reason why it can't be tested.
    pub reason: String,
    /// Change that lets the next test include it.
    pub fix: String,
    /// Whether a permission or a policy is the reason. `strict` refuses such a plan.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_denied: bool,
    /// Whether the workload itself rules it out, so that it isn't a gap.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub does_not_apply: bool,
}

impl LeftOut {
    /// Returns the part with its reason, as it follows "doesn't test".
    pub fn describe(&self) -> String {
        format!("{} (because {})", self.part, self.reason)
    }
}
