//! Cause of a missing recovery, as a careful repair shows it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Result of a careful repair for one of its steps. A fault whose pods are to blame has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::EnumString)]
pub enum Diagnosis {
    /// The repair after this fault has not finished.
    Open,
    /// After this fault, a pause of the load was enough, so the overload had sustained itself.
    Overload,
    /// After this fault, new pods had the same symptom, so the cause is outside of the pods.
    Outside,
    /// This replacement has shown that the cause is outside of the pods.
    Control,
    /// This replacement has failed.
    Unrepaired,
}

impl Diagnosis {
    /// Returns whether the failure of the step says nothing against the pods.
    pub const fn clears_pods(self) -> bool {
        matches!(self, Self::Outside | Self::Control | Self::Unrepaired)
    }
}
