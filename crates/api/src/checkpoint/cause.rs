//! Typed causes of failures. Code decides by them, so the wording of messages can change at any time.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Part of a run that caused a failure or the end of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind")]
pub enum Cause {
    /// A step has failed.
    Step {
        /// Name of the phase.
        phase: String,
        /// Name of the step, or `group/member`.
        step: String,
    },
    /// A phase has failed without a failed step, for example by its timeout.
    Phase {
        /// Name of the phase.
        phase: String,
    },
    /// An alert has fired.
    Alert {
        /// Name of the monitor.
        monitor: String,
        /// Name of the alert rule.
        alert: String,
    },
    /// A check has failed, while the cycles did not miss their criteria.
    Check {
        /// Name of the check.
        check: String,
    },
    /// A load could not be sent, for example because its URL or its script is wrong.
    Load {
        /// Name of the load.
        load: String,
    },
    /// Too many requests of a load have failed: for `stopAtFailureRate`, for `abortOnFail`, or for a load that nothing judges.
    FailedRequests {
        /// Name of the load.
        load: String,
    },
    /// A program has handled the signal of an inspector itself, so the run is inconclusive.
    Signal,
    /// No single part is the cause.
    #[default]
    #[serde(other)]
    Other,
}

impl Cause {
    /// Returns this cause, or `wider` if it names no part.
    #[must_use]
    pub fn or(self, wider: Self) -> Self {
        if self == Self::Other { wider } else { self }
    }

    /// Returns whether this is the alert with these names.
    pub fn is_alert(&self, its_monitor: &str, its_name: &str) -> bool {
        matches!(self, Self::Alert { monitor, alert } if monitor == its_monitor && alert == its_name)
    }
}
