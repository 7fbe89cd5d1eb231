//! `job`: creates a Job, for steps that need completions, parallelism or a pod failure policy.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Behavior, CreatedObject, DeleteAfter, Runner, StepSpec, StopBehavior, schema};

/// Job to run, for steps that need completions, parallelism or a pod failure policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Metadata of the Job. Only `labels` and `annotations` are used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub metadata: Option<Value>,
    /// Spec of the Job.
    #[schemars(schema_with = "schema::object")]
    pub spec: Value,
}

impl StepSpec for JobStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::Pods, StopBehavior::Expire);

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn created_object(&self) -> Option<CreatedObject> {
        let head = json!({"apiVersion": "batch/v1", "kind": "Job"});
        Some(CreatedObject { reference: head, delete_after: DeleteAfter::Cycle, named_by_attempt: true })
    }
}
