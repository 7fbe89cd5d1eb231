//! `resource`: creates an object that another controller turns into a fault.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{FaultLifetime, FaultSpec};
use crate::spec::step::{MAX_EXPRESSION_BYTES, schema};

/// Fault that creates an object, such as a Chaos Mesh experiment, and deletes it when the fault ends.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceFault {
    /// Manifest of the object, with `apiVersion` and `kind`. `metadata.name` defaults to a generated name, and `metadata.namespace` to the
    /// namespace of the injection.
    #[schemars(schema_with = "schema::object")]
    pub manifest: Value,
    /// CEL condition on `object` under which the fault is active. By default, the object must exist. A pod must also run, and a Job,
    /// Deployment, StatefulSet, ReplicaSet or DaemonSet must have a ready pod.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub success_condition: Option<String>,
    /// CEL condition on `object` under which the injection fails. The operator evaluates it until the fault ends. A missing field counts as
    /// false. Any other error fails the injection if the fault is active.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub failure_condition: Option<String>,
}

impl FaultSpec for ResourceFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = None;

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn has_target(&self) -> bool {
        false
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        let text = |field: &str| self.manifest.get(field).and_then(Value::as_str).is_some();
        (!text("apiVersion") || !text("kind")).then(|| ("manifest", "apiVersion and kind are required".into()))
    }
}
