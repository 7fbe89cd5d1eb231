//! State machine of an injection.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Phase of an injection.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::IntoStaticStr,
)]
pub enum InjectionPhase {
    /// The injection waits for its start time, or searches for its targets.
    #[default]
    Pending,
    /// The journal is stored, and the fault is being injected.
    Injecting,
    /// The fault is active.
    Injected,
    /// The fault is being reverted.
    Reverting,
    /// The fault is reverted, but the system has not recovered yet.
    Recovering,
    /// The fault is reverted, and the system has recovered.
    Recovered,
    /// The fault could not be injected or reverted, or the system did not recover in time.
    Failed,
    /// No fault was injected, because of a dry run, an abort or a missing target.
    Skipped,
}

impl InjectionPhase {
    /// All phases.
    pub const ALL: [Self; 8] = [
        Self::Pending,
        Self::Injecting,
        Self::Injected,
        Self::Reverting,
        Self::Recovering,
        Self::Recovered,
        Self::Failed,
        Self::Skipped,
    ];

    /// Returns whether the injection has finished. A finished injection doesn't change anymore.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Recovered | Self::Failed | Self::Skipped)
    }

    /// Returns whether the fault may exist.
    pub const fn is_active(self) -> bool {
        matches!(self, Self::Injecting | Self::Injected | Self::Reverting)
    }

    /// Returns whether the phase can change to `next`.
    pub const fn may_become(self, next: Self) -> bool {
        match self {
            Self::Pending => matches!(next, Self::Injecting | Self::Failed | Self::Skipped),
            // If another injection was the first to claim a field, this one waits again. It has not changed anything yet.
            Self::Injecting => matches!(next, Self::Injected | Self::Reverting | Self::Pending),
            Self::Injected => matches!(next, Self::Reverting),
            Self::Reverting => matches!(next, Self::Recovering | Self::Recovered | Self::Failed),
            Self::Recovering => matches!(next, Self::Recovered | Self::Failed),
            Self::Recovered | Self::Failed | Self::Skipped => false,
        }
    }

    /// Returns the name of the phase in the status.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
