//! `apply`: creates or changes an object with server-side apply.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Awaits, Behavior, Conditions, CreatedObject, DeleteAfter, StepSpec, is_false, schema};

/// Object to create or change with server-side apply.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplyStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Manifest of the object, with `apiVersion`, `kind` and `metadata.name`. The `items` of a manifest with the kind `List` are applied in
    /// order, as the steps `NAME/1`, `NAME/2` and so on.
    #[schemars(schema_with = "schema::object")]
    pub manifest: Value,
    /// Scope after which the object is deleted if this step created it: `Phase`, `Cycle` or `Run` (default). `Never` keeps the object.
    #[serde(default)]
    pub delete_after: DeleteAfter,
    /// Whether to take over fields that belong to another field manager. Otherwise, the step fails if there are such fields.
    #[serde(default, skip_serializing_if = "is_false")]
    pub force: bool,
}

impl ApplyStep {
    /// Returns the objects of a manifest with the kind `List`.
    pub fn items(&self) -> Option<&[Value]> {
        let is_list =
            self.manifest["kind"] == "List" && self.manifest["apiVersion"].as_str().is_none_or(|it| it == "v1");
        is_list.then(|| self.manifest["items"].as_array().map_or(&[][..], Vec::as_slice))
    }
}

impl StepSpec for ApplyStep {
    const BEHAVIOR: Behavior = Behavior { awaits: Awaits::Precondition, ..Behavior::WRITE };

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions::for_outputs("object")
    }

    fn created_object(&self) -> Option<CreatedObject> {
        Some(CreatedObject::by_manifest(&self.manifest, self.delete_after, false))
    }
}
