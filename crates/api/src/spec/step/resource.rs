//! `resource`: creates an object of any kind, and waits until it succeeds or fails.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    Behavior, Conditions, CreatedObject, DeleteAfter, MAX_EXPRESSION_BYTES, Runner, StepSpec, StopBehavior, schema,
};

/// Object of any kind to create. The step waits until the object meets its success or failure condition.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Manifest of the object. Without `metadata.name`, each attempt generates a name.
    #[schemars(schema_with = "schema::object")]
    pub manifest: Value,
    /// CEL condition on `object` under which the step succeeds.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: String,
    /// CEL condition on `object` under which the step fails.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub failure_condition: Option<String>,
    /// Scope after which the object is deleted: `Phase`, `Cycle` or `Run` (default). `Never` keeps the object, unless the operator stops
    /// the step.
    #[serde(default)]
    pub delete_after: DeleteAfter,
}

impl StepSpec for ResourceStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::ApiServer, StopBehavior::Delete);

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn templates(&self) -> Value {
        let Self { cluster: _, manifest, success_condition: _, failure_condition: _, delete_after: _ } = self;
        json!({ "manifest": manifest })
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions {
            success: Some(("successCondition", &self.success_condition)),
            failure: self.failure_condition.as_deref().map(|text| ("failureCondition", text)),
            subject: Some("object"),
        }
    }

    fn created_object(&self) -> Option<CreatedObject> {
        Some(CreatedObject::by_manifest(&self.manifest, self.delete_after, true))
    }
}
