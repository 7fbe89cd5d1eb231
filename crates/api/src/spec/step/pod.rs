//! `pod`: runs a pod. The exit code of its first container determines whether the step succeeds.

use std::collections::BTreeMap;

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Artifacts, Behavior, Runner, StepSpec, StopBehavior, schema};

/// Pod to run. The exit code of its first container determines whether the step succeeds.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = ("has(self.image) || has(self.template)", "image or template is required")
)]
pub struct PodStep {
    /// Role or cluster on which the step acts. Defaults to the operator's cluster.
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Image of the container. Required, unless the first container in `template` has an image.
    #[schemars(length(max = 1024))]
    pub image: Option<String>,
    /// Entrypoint of the container. Defaults to the entrypoint of the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 32768)))]
    pub command: Vec<String>,
    /// Arguments for the entrypoint.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), inner(length(max = 32768)))]
    pub args: Vec<String>,
    /// Environment variables of the container, each with `name` and `value` or `valueFrom`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub env: Vec<Value>,
    /// Resource requests and limits of the container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub resources: Option<Value>,
    /// Text files by name, which are mounted at `/soak/files`. They are read-only and executable, and can have 200,000 bytes in total.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    pub files: BTreeMap<String, String>,
    /// File in the container with the outputs of the step: a JSON object or `NAME=VALUE` lines, up to 4,096 bytes. Defaults to
    /// `/dev/termination-log`.
    #[schemars(length(max = 512))]
    pub outputs_file: Option<String>,
    /// Exit codes other than 0 with which the step succeeds, from 1 to 127. For example, k6 exits with 99 if it misses its own thresholds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(range(min = 1, max = 127)))]
    pub accepted_exit_codes: Vec<i32>,
    /// Files of the container to store in the object store. Requires `results.objectStore`.
    pub artifacts: Option<Artifacts>,
    /// Pod template with `metadata` and `spec`, for all other fields of a pod. Its first container is merged with the step's container
    /// and must not replace the step's `image`, `command` or `args`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub template: Option<Value>,
}

impl StepSpec for PodStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::Pod, StopBehavior::Expire);

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn check_constants(&self) -> Result<(), (&'static str, &'static str)> {
        // The schema doesn't apply to templates. Higher codes mean that a signal has killed the container.
        if self.accepted_exit_codes.iter().all(|code| (1..=127).contains(code)) {
            Ok(())
        } else {
            Err(("acceptedExitCodes", "must contain only numbers from 1 to 127"))
        }
    }
}
