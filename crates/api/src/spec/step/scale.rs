//! `scale`: sets the number of replicas of an object with a scale subresource.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Behavior, Conditions, ResourceRef, StepSpec, default_true, schema};

/// Number of replicas to set on an object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScaleStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Object to scale. Its kind must have a scale subresource, as a `Deployment` has.
    pub object_ref: ResourceRef,
    /// Number of replicas, or an expression such as `${params.replicas}`.
    #[schemars(schema_with = "schema::int_or_string")]
    pub replicas: Value,
    /// Whether to wait until all replicas are ready. The step doesn't wait for pods that are terminating. Defaults to `true`.
    #[serde(default = "default_true")]
    pub wait: bool,
}

impl StepSpec for ScaleStep {
    const BEHAVIOR: Behavior = Behavior::WRITE;

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions::for_outputs("object")
    }

    fn check_constants(&self) -> Result<(), (&'static str, &'static str)> {
        let is_valid = match &self.replicas {
            Value::String(text) => text.contains("${") || text.trim().parse::<u32>().is_ok(),
            number => number.as_u64().is_some(),
        };
        if is_valid { Ok(()) } else { Err(("replicas", "must be a whole number from 0, or an expression in ${...}")) }
    }
}
