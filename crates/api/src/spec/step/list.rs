//! Fields of `list` steps.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Behavior, ResourceRef, StepSpec};
use crate::spec::{phase::MAX_ITEMS, selector};

/// Selection of objects to list.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// API version of the objects, such as `apps/v1`.
    #[schemars(length(min = 1, max = 317))]
    pub api_version: String,
    /// Kind of the objects, such as `StatefulSet`.
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// Namespace of the objects. Defaults to the namespace of the run.
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
    /// Label selector for the objects. Defaults to all objects of the kind.
    #[serde(default, skip_serializing_if = "selector::is_empty")]
    #[schemars(schema_with = "selector::schema")]
    pub selector: LabelSelector,
    /// Maximum number of objects, from 1 to 64. If there are more, the step fails. Defaults to 16.
    #[serde(default = "default_limit")]
    #[schemars(range(min = 1, max = MAX_ITEMS))]
    pub limit: u32,
}

const fn default_limit() -> u32 {
    16
}

impl ListStep {
    /// Returns the kind and the namespace of the objects, as a reference without a name.
    pub fn reference(&self) -> ResourceRef {
        let Self { api_version, kind, namespace, .. } = self.clone();
        ResourceRef { api_version, kind, namespace, name: String::new() }
    }
}

impl StepSpec for ListStep {
    const BEHAVIOR: Behavior = Behavior::READ;

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn templates(&self) -> Value {
        let Self { cluster: _, api_version, kind, namespace, selector, limit: _ } = self;
        json!({"apiVersion": api_version, "kind": kind, "namespace": namespace, "selector": selector})
    }
}
