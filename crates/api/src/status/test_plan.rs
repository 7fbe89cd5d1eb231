//! What the operator has planned for `spec.test`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Duration, spec::test::WorkloadRef};

/// Plan of a test. Until the operator has planned it, only the workload is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TestPlan {
    /// Workload that is tested.
    pub workload_ref: WorkloadRef,
    /// Number of its pods.
    pub replicas: Option<u32>,
    /// Container that is inspected, and whose log is read.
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
    /// Time that the test takes for a healthy service.
    pub duration: Option<Duration>,
    /// All that the test does to the workload, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<String>,
    /// Weaknesses of the workload, and risks of the test.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Parts of the test that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOut>,
    /// Label that the namespace lacks, as `KEY=VALUE`. Without it, only a dry run is possible.
    pub required_label: Option<String>,
    /// Digest of the requests and the faults, for `spec.test.agreedPlan`.
    pub digest: Option<String>,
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
}

impl LeftOut {
    /// Returns the part with its reason, as it follows "doesn't test".
    pub fn describe(&self) -> String {
        format!("{} (because {})", self.part, self.reason)
    }
}
