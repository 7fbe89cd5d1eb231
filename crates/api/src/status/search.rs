//! Status of a search. It has the result of each run, and the engine computes everything else from those.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Condition, Reason, checkpoint::is_zero, spec::soaksearch::Candidate, status::condition::unobserved};

/// Phase of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr)]
pub enum SearchPhase {
    /// The operator validates the search.
    #[default]
    Pending,
    /// The search starts runs.
    Running,
    /// The search has answered its question.
    Succeeded,
    /// The search has ended without an answer.
    Inconclusive,
    /// The search is invalid, or could not continue.
    Failed,
    /// The search was aborted.
    Aborted,
}

impl SearchPhase {
    /// Returns whether the search has finished.
    pub const fn is_final(self) -> bool {
        !matches!(self, Self::Pending | Self::Running)
    }

    /// Returns the name of the phase in the status.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Meaning of a finished run for its search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr)]
pub enum RunOutcome {
    /// The run has succeeded.
    Succeeded,
    /// The system under test has failed.
    Failed,
    /// The run says nothing about the system, for example because its setup failed.
    Skipped,
}

impl RunOutcome {
    /// All outcomes.
    pub const ALL: [Self; 3] = [Self::Succeeded, Self::Failed, Self::Skipped];

    /// Returns the name of the outcome in the status.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Run of a search.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "SearchRun")]
pub struct SearchRun {
    /// Name of the run.
    pub name: String,
    /// Subject of the run. `firstBad`: index of the value. `minimalFaults`: one bit for each entry in `injections`, starting with the
    /// lowest. `capacity`: the load. `comparison`: 0 for the baseline, 1 for the candidate.
    pub candidate: u32,
    /// Whether the operator has observed the run. Such a run is never created again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub created: bool,
    /// Outcome of the run: `Succeeded`, `Failed`, or `Skipped` if it says nothing about the system. Unset while the run is active.
    pub outcome: Option<RunOutcome>,
    /// Number of cycles before the failure, or of all successful ones.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub clean_cycles: u32,
    /// Step and reason of the failure, or why the run was skipped.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// Machine-readable reason why the run was skipped, in CamelCase.
    pub skip_reason: Option<Reason>,
    /// Values of the checks in `status.checks`, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, f64>,
}

impl SearchRun {
    /// Returns whether the run has this candidate.
    pub fn tests(&self, candidate: Candidate) -> bool {
        self.candidate == u32::from(candidate)
    }
}

/// Check whose values a search keeps.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SearchCheck {
    /// Name of the check.
    pub name: String,
    /// Unit of its values, such as `s`. Empty for plain numbers.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// Smallest allowed value.
    pub min: Option<f64>,
    /// Largest allowed value.
    pub max: Option<f64>,
}

/// Value of a check with the candidate, divided by that with the baseline.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Ratio {
    /// Name of the check.
    pub check: String,
    /// Geometric mean over all pairs.
    pub ratio: f64,
    /// Lower end of the confidence interval.
    pub low: f64,
    /// Upper end of the confidence interval.
    pub high: f64,
}

/// Best answer so far. It is only certain enough if the search has succeeded.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    /// Answer in a few words.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// Failure that `firstBad` and `minimalFaults` follow. Other failures don't count.
    pub failure: Option<String>,
    /// Probability that the answer to `firstBad` or `minimalFaults` is right, from 0 to 1.
    pub probability: Option<f64>,
    /// Most probable first bad value.
    pub first_bad: Option<String>,
    /// Probability of each value to be the first bad one. The first entry is the probability that all values behave the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probabilities: Vec<f64>,
    /// Smallest set of injections that is known to fail.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// Highest load that holds.
    pub holds: Option<u32>,
    /// Lowest load that fails.
    pub fails: Option<u32>,
    /// Whether the candidate is worse than the baseline in any check. Set after the last pair.
    pub slower: Option<bool>,
    /// Ratios of the compared checks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ratios: Vec<Ratio>,
}

/// Status of a search.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema, educe::Educe)]
#[educe(Default)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct SoakSearchStatus {
    /// Generation of the spec that the status describes, or -1 if the search was not reconciled yet.
    #[serde(default = "unobserved")]
    #[educe(Default = unobserved())]
    pub observed_generation: i64,
    /// Phase of the search. `Succeeded`, `Inconclusive`, `Failed` and `Aborted` are final.
    #[serde(default)]
    pub phase: SearchPhase,
    /// Machine-readable reason for the phase, in CamelCase.
    #[serde(default)]
    pub reason: Reason,
    /// Current activity, or the result in one sentence.
    #[serde(default)]
    pub message: String,
    /// Conditions `Succeeded`, `Completed`, `Reconciling` and `Stalled`.
    #[serde(default)]
    #[schemars(length(max = 4), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Kind of the question: `FirstBad`, `MinimalFaults`, `Capacity` or `Comparison`.
    #[serde(default)]
    pub question: String,
    /// Number of finished runs, and the maximum number, such as `12/200`.
    #[serde(default)]
    pub progress: String,
    /// Best answer so far. It is only certain enough if the search has succeeded.
    pub answer: Option<Answer>,
    /// Time at which the operator first reconciled the search.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the search finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Time since which an error prevents the next run.
    pub blocked_since: Option<DateTime<Utc>>,
    /// Digest of the run template, together with its `SoakTemplate`. Set after the validation.
    pub template_digest: Option<String>,
    /// Names of the injections that the search turns on and off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub injections: Vec<String>,
    /// Checks whose values the search keeps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<SearchCheck>,
    /// All runs, oldest first, including the deleted ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub runs: Vec<SearchRun>,
    /// Whether the receiver has not accepted the notification about the result yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notification_pending: bool,
}
