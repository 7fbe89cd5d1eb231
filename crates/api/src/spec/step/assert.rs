//! `assert`: checks conditions once.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Behavior, MAX_EXPRESSION_BYTES, Runner, StepSpec};

/// Condition with the message for its failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Assertion {
    /// CEL condition that must be true. It can also read the samples of monitors as `monitors.NAME`, which has `samples`, `minimum`, `mean`,
    /// `maximum`, `alerts`, `suspects` and `sparedDependencies`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub expression: String,
    /// Message of the failure, which can contain `${...}`. By default, it quotes the condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub message: Option<String>,
}

/// Conditions to check once. The step fails if one of them is false.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct AssertStep {
    /// Conditions to check, in order.
    #[schemars(length(min = 1, max = 16))]
    pub conditions: Vec<Assertion>,
}

impl StepSpec for AssertStep {
    const BEHAVIOR: Behavior = Behavior { runner: Runner::Engine, ..Behavior::READ };

    fn templates(&self) -> Value {
        // The messages can also use the samples of monitors, so they are parsed with the conditions.
        Value::Null
    }
}
