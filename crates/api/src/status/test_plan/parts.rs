//! Parts of a test, and the steps that belong to each.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TestPlan;
use crate::findings::{ExperimentGroup, ExperimentKind};

/// Part of a test that has its own result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlannedPart {
    /// Name of the part.
    #[serde(rename = "name")]
    #[schemars(with = "String")]
    pub kind: PartKind,
    /// Steps of the part as `PHASE/STEP`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<String>,

    /// Options that test just this part.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub repeat: String,
    /// Faults of the same test without this part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

/// Kind of a part. It is stored as its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::EnumString)]
#[serde(from = "String", into = "&str")]
#[strum(serialize_all = "lowercase")]
pub enum PartKind {
    /// The setup, which waits until the workload is ready.
    Start,
    /// The pods only serve the load.
    #[strum(serialize = "steady load")]
    Steady,
    /// A gate restarts the pods of the old version.
    #[strum(serialize = "fresh pods")]
    FreshPods,
    /// A gate measures them.
    #[strum(serialize = "old version")]
    OldVersion,
    /// A gate sets the new image.
    Rollout,
    /// A gate measures the new version.
    #[strum(serialize = "new version")]
    NewVersion,
    /// The service gets a fault.
    #[strum(disabled)]
    Experiment(ExperimentKind),
    /// All times that belong to no other part.
    #[strum(serialize = "between faults")]
    Between,
    /// The load pauses.
    Idle,
    /// Another burst fills the pools before the restart.
    #[strum(serialize = "second burst")]
    SecondBurst,
    /// A gate restores the old image.
    Rollback,
    /// A gate measures the old version again.
    #[strum(serialize = "old version again")]
    OldAgain,
    /// A gate compares both versions.
    Comparison,
    /// The content of the responses during all other parts.
    Responses,
    /// The writes during all other parts.
    Writes,
    /// The growth of all resources, and what the faults leave behind.
    Leaks,
}

impl PartKind {
    /// Returns the name in the table of a test.
    pub fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Steady => "steady load",
            Self::FreshPods => "fresh pods",
            Self::OldVersion => "old version",
            Self::Rollout => "rollout",
            Self::NewVersion => "new version",
            Self::Experiment(kind) => kind.name(),
            Self::Between => "between faults",
            Self::Idle => "idle",
            Self::SecondBurst => "second burst",
            Self::Rollback => "rollback",
            Self::OldAgain => "old version again",
            Self::Comparison => "comparison",
            Self::Responses => "responses",
            Self::Writes => "writes",
            Self::Leaks => "leaks",
        }
    }

    /// Returns whether the part stops pods.
    pub const fn replaces_pods(self) -> bool {
        matches!(
            self,
            Self::FreshPods
                | Self::Rollout
                | Self::Rollback
                | Self::Experiment(ExperimentKind::Restart | ExperimentKind::Kill)
        )
    }

    /// Returns whether its phases also have the steps of other parts.
    const fn shares_phases(self) -> bool {
        match self {
            Self::Experiment(kind) => !matches!(kind.group(), ExperimentGroup::Pods),
            Self::Idle | Self::SecondBurst => true,
            Self::Start
            | Self::Steady
            | Self::FreshPods
            | Self::OldVersion
            | Self::Rollout
            | Self::NewVersion
            | Self::Between
            | Self::Rollback
            | Self::OldAgain
            | Self::Comparison
            | Self::Responses
            | Self::Writes
            | Self::Leaks => false,
        }
    }
}

/// Reads a name. The part of another release gets no separate row.
impl From<String> for PartKind {
    fn from(name: String) -> Self {
        name.parse().or_else(|_| name.parse().map(Self::Experiment)).unwrap_or(Self::Between)
    }
}

impl From<PartKind> for &str {
    fn from(kind: PartKind) -> Self {
        kind.name()
    }
}

impl PlannedPart {
    /// Returns a part with only its steps.
    pub const fn new(kind: PartKind, steps: Vec<String>) -> Self {
        Self { kind, steps, repeat: String::new(), without: Vec::new() }
    }

    /// Returns the phase and the name of each step.
    pub fn paths(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.steps.iter().filter_map(|path| path.split_once('/'))
    }
}

impl TestPlan {
    /// Returns the part of a kind, if the test has it.
    pub fn part(&self, kind: PartKind) -> Option<&PlannedPart> {
        self.parts.iter().find(|part| part.kind == kind)
    }

    /// Returns the part to which a step belongs. The steps of a repair belong to that of their fault.
    pub fn part_of_step(&self, phase: &str, step: &str) -> PartKind {
        let own = step.split_once('/').map_or(step, |(fault, _)| fault);
        let part = self.parts.iter().find(|part| part.paths().any(|path| path == (phase, own)));
        part.map_or(PartKind::Between, |part| part.kind)
    }

    /// Returns the part to which the whole time of a phase belongs.
    pub fn part_of_phase(&self, phase: &str) -> PartKind {
        let has_phase = |part: &&PlannedPart| !part.kind.shares_phases() && part.paths().any(|(own, _)| own == phase);
        self.parts.iter().rfind(has_phase).map_or(PartKind::Between, |part| part.kind)
    }
}
