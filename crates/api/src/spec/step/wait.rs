//! `wait`: waits until a condition on an object is met.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Awaits, Behavior, Conditions, MAX_EXPRESSION_BYTES, ResourceRef, StepSpec};

/// Condition on an object to wait for.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct WaitStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Object on which the conditions are evaluated.
    pub object_ref: ResourceRef,
    /// CEL condition on `object` under which the step succeeds, such as `ready(object)`. `object` is null if the object doesn't exist, so
    /// `object == null` waits for its deletion.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: String,
    /// CEL condition on `object` under which the step fails immediately.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub failure_condition: Option<String>,
}

impl StepSpec for WaitStep {
    const BEHAVIOR: Behavior = Behavior { awaits: Awaits::State, ..Behavior::READ };

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn templates(&self) -> Value {
        let Self { cluster: _, object_ref, success_condition: _, failure_condition: _ } = self;
        json!({ "objectRef": object_ref })
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions {
            success: Some(("successCondition", &self.success_condition)),
            failure: self.failure_condition.as_deref().map(|text| ("failureCondition", text)),
            subject: Some("object"),
        }
    }
}
