//! `patch`: changes fields of objects.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{FaultLifetime, FaultSpec};
use crate::spec::step::{PatchType, schema};

/// Fault that changes fields of objects of any kind. When it ends, the fields get their previous values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PatchFault {
    /// Type of the patch: `Merge` (JSON merge patch, default), `JSON` (JSON patch) or `Strategic` (strategic merge patch, only for built-in
    /// kinds).
    #[serde(default, rename = "type")]
    pub type_: PatchType,
    /// Patch to apply. For the type `JSON`, this is a list of operations, otherwise an object. To remove a field, use the type `JSON`,
    /// because `kubectl apply` drops null values unless you add `--server-side`.
    #[schemars(schema_with = "schema::anything")]
    pub patch: Value,
}

impl FaultSpec for PatchFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = None;

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        let fits = if self.type_ == PatchType::Json { self.patch.is_array() } else { self.patch.is_object() };
        let expected = if self.type_ == PatchType::Json { "a list of operations" } else { "an object" };
        (!fits).then(|| ("patch", format!("must be {expected} for this type")))
    }
}
