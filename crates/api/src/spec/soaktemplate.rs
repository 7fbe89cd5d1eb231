//! `SoakTemplate` resource, which contains fields and parameters for runs.
// Clippy reports the repeated attribute names of printer columns as duplicates.
#![allow(clippy::duplicated_attributes)]
#![allow(dead_code, reason = "`KubeSchema` copies the spec, and with `remote` serde reads no field of the copy")]

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Condition, status::condition::unobserved};

/// Type of a parameter's value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ParameterType {
    /// Any string.
    #[default]
    String,
    /// Whole number.
    Integer,
    /// Number.
    Number,
    /// `true` or `false`.
    Boolean,
    /// Duration such as `1d12h`.
    Duration,
}

/// Parameter that runs can set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TemplateParameter {
    /// Name of the parameter. All fields in `runSpec` can contain its value as `${params.NAME}`.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Za-z_][A-Za-z0-9_]*$"))]
    pub name: String,
    /// Description of the parameter for users of the template.
    #[schemars(length(max = 1024))]
    pub description: Option<String>,
    /// Type of the value: `String` (default), `Integer`, `Number`, `Boolean` or `Duration`.
    #[serde(default, rename = "type")]
    pub type_: ParameterType,
    /// Value for runs that don't set the parameter. If unset, all runs must set it.
    #[schemars(length(max = 16384))]
    pub default: Option<String>,
    /// Accepted values. If unset, all values of the type are accepted.
    #[serde(default, rename = "enum", skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub allowed_values: Vec<String>,
    /// Minimum value, for the types `Integer`, `Number` and `Duration`.
    #[schemars(length(max = 32))]
    pub minimum: Option<String>,
    /// Maximum value, for the types `Integer`, `Number` and `Duration`.
    #[schemars(length(max = 32))]
    pub maximum: Option<String>,
    /// CEL condition on `value` that must be true. `value` is a number for the types `Integer` and `Number`, otherwise a string.
    #[schemars(length(min = 1, max = 1024))]
    pub rule: Option<String>,
}

/// Specification of a template.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[kube(
    group = "soak.dev",
    version = "v1alpha1",
    kind = "SoakTemplate",
    namespaced,
    shortname = "st",
    category = "soak",
    status = "SoakTemplateStatus",
    derive = "PartialEq",
    doc = "SoakTemplate contains fields that several SoakRuns share. Runs refer to it with templateRef and set its parameters.",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].status"),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].message",
        priority = 1
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(remote = "Self", rename_all = "camelCase")]
pub struct SoakTemplateSpec {
    /// Parameters that runs can set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub parameters: Vec<TemplateParameter>,
    /// Fields of the runs, as in the spec of a `SoakRun`. A field that a run sets replaces the field of the template. Only runs can set
    /// `serviceAccountName`, `suspend`, `resumeToken`, `abort`, `dryRun`, `rerunToken` and `ttlAfterFinished`.
    #[schemars(schema_with = "super::step::schema::object")]
    pub run_spec: serde_json::Value,
}

/// Status of a template.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SoakTemplateStatus {
    /// Generation of the spec that the conditions describe, or -1 if the template was not reconciled yet.
    #[serde(default = "unobserved")]
    pub observed_generation: i64,
    /// Condition `Ready`, which is true if runs can use the template.
    #[serde(default)]
    #[schemars(length(max = 4), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

impl Default for SoakTemplateStatus {
    fn default() -> Self {
        Self { observed_generation: unobserved(), conditions: Vec::new() }
    }
}
