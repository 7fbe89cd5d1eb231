//! `sleep`: waits for a fixed time.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{StartBehavior, StepSpec};
use crate::Duration;

/// Time to wait.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct SleepStep {
    /// Time to wait, such as `30s`.
    pub duration: Duration,
}

impl StepSpec for SleepStep {
    const START_BEHAVIOR: StartBehavior = StartBehavior::ReadOnly;

    fn templates(&self) -> Value {
        Value::Null
    }
}
