//! `sleep`: waits for a fixed time, or until a condition is true.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Behavior, MAX_EXPRESSION_BYTES, Runner, StepSpec, StopBehavior};
use crate::Duration;

/// Time to wait.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SleepStep {
    /// Time to wait, such as `30s`.
    pub duration: Duration,
    /// CEL condition that ends the wait earlier, such as `monitors.pods.suspects == 0`. It has the variables of `when`, and
    /// `elapsedSeconds` since the start of the cycle, the setup or the cleanup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub until: Option<String>,
    /// Whether the loads pause during the step, so that `podLeaks` monitors can find a container that spins. While a container stays busy, the
    /// step lasts up to a minute.
    #[serde(default, skip_serializing_if = "super::is_false")]
    pub pause_loads: bool,
}

impl StepSpec for SleepStep {
    const BEHAVIOR: Behavior = Behavior { runner: Runner::Engine, stop: StopBehavior::End, ..Behavior::READ };

    fn pause(&self) -> Option<Duration> {
        Some(self.duration)
    }

    fn templates(&self) -> Value {
        Value::Null
    }
}
