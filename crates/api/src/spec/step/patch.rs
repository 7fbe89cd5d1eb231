//! `patch`: changes an existing object.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Behavior, Conditions, ResourceRef, StartBehavior, StepSpec, schema};

/// Type of a patch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PatchType {
    /// JSON merge patch (RFC 7386).
    #[default]
    Merge,
    /// JSON patch (RFC 6902), which is a list of operations.
    #[serde(rename = "JSON")]
    Json,
    /// Strategic merge patch, only for built-in kinds.
    Strategic,
}

/// Patch to apply to an existing object.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PatchStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Object to patch.
    pub object_ref: ResourceRef,
    /// Type of the patch: `Merge` (JSON merge patch, default), `JSON` (JSON patch) or `Strategic` (strategic merge patch, only for built-in
    /// kinds).
    #[serde(default, rename = "type")]
    pub type_: PatchType,
    /// Patch to apply. For the type `JSON`, this is a list of operations, otherwise an object. To remove a field, use the type `JSON`,
    /// because `kubectl apply` drops null values unless you add `--server-side`.
    #[schemars(schema_with = "schema::anything")]
    pub patch: Value,
    /// Subresource to patch, such as `status`. Defaults to the object itself.
    #[schemars(length(max = 63))]
    pub subresource: Option<String>,
}

impl StepSpec for PatchStep {
    const BEHAVIOR: Behavior = Behavior::WRITE;

    fn behavior(&self) -> Behavior {
        let start = match self.type_ {
            PatchType::Merge | PatchType::Strategic => StartBehavior::Repeatable,
            // The operation `add` would add another item to a list each time.
            PatchType::Json => StartBehavior::AtMostOnce,
        };
        Behavior { start, ..Self::BEHAVIOR }
    }

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions::for_outputs("object")
    }
}
