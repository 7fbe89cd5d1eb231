//! `sleep`: waits for a fixed time.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Behavior, Runner, StepSpec, StopBehavior};
use crate::Duration;

/// Time to wait.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SleepStep {
    /// Time to wait, such as `30s`.
    pub duration: Duration,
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
