//! `SoakSearch` resource, which starts runs with changed parameters until it can answer a question.
// Clippy reports the repeated attribute names of printer columns as duplicates.
#![allow(clippy::duplicated_attributes)]

use kube::{CustomResource, KubeSchema, Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{notifications::Notifications, soakschedule::RunTemplate, step::is_false};
use crate::{Duration, names::label, status::search::SoakSearchStatus};

/// Maximum number of runs of a search.
pub const MAX_RUNS: u32 = 500;
/// Maximum number of checks whose values a search keeps.
pub const MAX_CHECKS: usize = 8;

const PARAMETER: &str = "^[A-Za-z_][A-Za-z0-9_]*$";

/// Question for the first value from which a failure occurs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct FirstBad {
    /// Name of the parameter that gets the values.
    #[schemars(length(min = 1, max = 63), regex(pattern = PARAMETER))]
    pub parameter: String,
    /// From 2 to 256 different values in order, such as image tags. The first one is good, and the last one is bad.
    #[schemars(length(min = 2, max = 256), inner(length(max = 256)))]
    pub values: Vec<String>,
}

/// Question for the smallest set of faults that causes a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct MinimalFaults {
    /// Names of the entries in `injections` of the run that the search can turn off. Defaults to all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 40)))]
    pub injections: Vec<String>,
}

/// Question for the highest value of a parameter with which a run succeeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("self.min < self.max", "min must be less than max"))]
pub struct Capacity {
    /// Name of the parameter that sets the load, as a whole number.
    #[schemars(length(min = 1, max = 63), regex(pattern = PARAMETER))]
    pub parameter: String,
    /// Lowest value, with which the search starts.
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub min: u32,
    /// Highest value, up to 1,000,000,000.
    #[schemars(range(min = 2, max = 1_000_000_000))]
    pub max: u32,
    /// Accepted gap between the value that holds and the value that fails, from 1 to 100 percent. Defaults to 5.
    #[serde(default = "default_precision")]
    #[schemars(range(min = 1, max = 100))]
    pub precision_percent: u32,
}

/// Question whether a candidate is slower than a baseline.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Comparison {
    /// Name of the parameter that selects the version.
    #[schemars(length(min = 1, max = 63), regex(pattern = PARAMETER))]
    pub parameter: String,
    /// Value of the parameter for the known version.
    #[schemars(length(max = 256))]
    pub baseline: String,
    /// Value of the parameter for the new version.
    #[schemars(length(max = 256))]
    pub candidate: String,
    /// Names of up to 8 checks of the run whose values are compared. The values must be positive. Higher values are worse, unless the
    /// check has only `min`.
    #[schemars(length(min = 1, max = MAX_CHECKS), inner(length(min = 1, max = 81)))]
    pub checks: Vec<String>,
    /// Number of pairs of runs, from 2 to 100. Defaults to 12.
    #[serde(default = "default_pairs")]
    #[schemars(range(min = 2, max = 100))]
    pub pairs: u32,
    /// Name of a parameter that selects one of two copies of the system, with the values `a` and `b`. If set, the runs of a pair are
    /// active at the same time, and swap their places in the next pair. Otherwise, they take turns.
    #[schemars(length(min = 1, max = 63), regex(pattern = PARAMETER))]
    pub place_parameter: Option<String>,
}

/// Specification of a search. Exactly one of `firstBad`, `minimalFaults`, `capacity` and `comparison` is required. The question,
/// `runTemplate` and `confidencePercent` can't be changed.
#[serde_with::skip_serializing_none]
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[kube(
    group = "soak.dev",
    version = "v1alpha1",
    kind = "SoakSearch",
    plural = "soaksearches",
    namespaced,
    category = "soak",
    status = "SoakSearchStatus",
    derive = "PartialEq",
    doc = "SoakSearch starts SoakRuns with changed parameters until it can answer a question, or its budget is spent.",
    validation = ("self.metadata.name.size() <= 50", "metadata.name must have at most 50 characters"),
    printcolumn(name = "Question", type_ = "string", json_path = ".status.question"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Runs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Answer", type_ = "string", json_path = ".status.answer.summary"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "[has(self.firstBad), has(self.minimalFaults), has(self.capacity), has(self.comparison)].filter(it, it).size() == 1",
    "exactly one of firstBad, minimalFaults, capacity and comparison is required"
))]
// The API server can't estimate the cost of comparing optional values.
#[x_kube(validation = (
    "has(self.firstBad) == has(oldSelf.firstBad) && has(self.minimalFaults) == has(oldSelf.minimalFaults) \
     && has(self.capacity) == has(oldSelf.capacity) && (!has(self.firstBad) || self.firstBad == oldSelf.firstBad) \
     && (!has(self.minimalFaults) || self.minimalFaults == oldSelf.minimalFaults) \
     && (!has(self.capacity) || self.capacity == oldSelf.capacity) && (!has(self.comparison) || self.comparison == oldSelf.comparison) \
     && self.confidencePercent == oldSelf.confidencePercent && self.runTemplate == oldSelf.runTemplate",
    "the question, runTemplate and confidencePercent can't be changed; create a new search"
))]
pub struct SoakSearchSpec {
    /// Name of the service account whose permissions are used to create, abort and delete runs, in the namespace of the search. It needs
    /// `create`, `patch` and `delete` for `soakruns`.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub service_account_name: String,
    /// Template for the runs. Its `serviceAccountName` defaults to that of the search.
    pub run_template: RunTemplate,
    /// Question for the first value of an ordered list from which a failure occurs. Each run ends at its first failed cycle.
    pub first_bad: Option<FirstBad>,
    /// Question for the smallest set of injections that causes a failure. Each run ends at its first failed cycle.
    pub minimal_faults: Option<MinimalFaults>,
    /// Question for the highest load at which a run succeeds.
    pub capacity: Option<Capacity>,
    /// Question whether one version is slower than another.
    pub comparison: Option<Comparison>,
    /// Probability with which the answer must be right, from 80 to 99 percent. Defaults to 95. `capacity` doesn't use it.
    #[serde(default = "default_confidence")]
    #[schemars(range(min = 80, max = 99))]
    pub confidence_percent: u32,
    /// Maximum number of runs, from 2 to 500. Defaults to 200.
    #[serde(default = "default_max_runs")]
    #[schemars(range(min = 2, max = MAX_RUNS))]
    pub max_runs: u32,
    /// Maximum duration of the search, including the time for which it is suspended. Then its active runs are aborted. Defaults to 24h.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub max_duration: Option<Duration>,
    /// Number of finished runs to keep of each outcome, from 0 to 200. The status keeps the results of all runs. Defaults to 5.
    #[serde(default = "default_history")]
    #[schemars(range(max = 200))]
    pub runs_history_limit: u32,
    /// Server that is notified when the search has finished. In `body`, the variable `run` describes the search, and `params` is empty.
    pub notifications: Option<Notifications>,
    /// Whether to suspend the search. Active runs continue, but no new runs start.
    #[serde(default, skip_serializing_if = "is_false")]
    pub suspend: bool,
    /// Whether to abort the search. Active runs are aborted, and the search ends as `Aborted` after their cleanup.
    #[serde(default, skip_serializing_if = "is_false")]
    pub abort: bool,
}

const fn default_precision() -> u32 {
    5
}

const fn default_pairs() -> u32 {
    12
}

const fn default_confidence() -> u32 {
    95
}

const fn default_max_runs() -> u32 {
    200
}

const fn default_history() -> u32 {
    5
}

/// The question of a search.
#[derive(Clone, Copy, Debug, strum::IntoStaticStr)]
pub enum Question<'a> {
    /// Which value is the first bad one.
    FirstBad(&'a FirstBad),
    /// Which faults a failure needs.
    MinimalFaults(&'a MinimalFaults),
    /// Which load is the highest that holds.
    Capacity(&'a Capacity),
    /// Whether a new version is slower.
    Comparison(&'a Comparison),
}

impl SoakSearchSpec {
    /// Returns the question. The API server requires one.
    pub fn question(&self) -> Option<Question<'_>> {
        (self.first_bad.as_ref().map(Question::FirstBad))
            .or(self.minimal_faults.as_ref().map(Question::MinimalFaults))
            .or(self.capacity.as_ref().map(Question::Capacity))
            .or(self.comparison.as_ref().map(Question::Comparison))
    }

    /// Returns the probability with which the answer must be right.
    pub fn confidence(&self) -> f64 {
        f64::from(self.confidence_percent) / 100.0
    }

    /// Returns the maximum duration of the search.
    pub fn time_budget(&self) -> Duration {
        self.max_duration.unwrap_or(Duration::from_secs(24 * 3_600))
    }
}

/// Subject of a search run. The status stores it as a number, whose meaning depends on the question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Candidate {
    /// Index in `firstBad.values`.
    Version(usize),
    /// Faults that are turned on.
    Faults(FaultSet),
    /// Value of the parameter in `capacity`.
    Load(u32),
    /// Version in `comparison.baseline`.
    Baseline,
    /// Version in `comparison.candidate`.
    Contender,
}

/// Set of the entries in `status.injections`, with one bit for each, starting with the lowest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultSet(pub u32);

impl FaultSet {
    /// Set without a fault.
    pub const EMPTY: Self = Self(0);

    /// Returns the set of the first `count` entries, from 1 to 32.
    pub fn first(count: usize) -> Self {
        Self((0..u32::BITS).take(count.max(1)).map(|bit| 1 << bit).sum())
    }

    /// Returns all other entries.
    #[must_use]
    pub const fn complement(self) -> Self {
        Self(!self.0)
    }

    /// Returns the names of the entries in the set.
    pub fn select(self, names: &[String]) -> Vec<String> {
        (0..u32::BITS).zip(names).filter(|(bit, _)| self.0 >> bit & 1 == 1).map(|(_, name)| name.clone()).collect()
    }
}

impl From<Candidate> for u32 {
    fn from(candidate: Candidate) -> Self {
        match candidate {
            Candidate::Version(index) => index.try_into().unwrap_or(Self::MAX),
            Candidate::Faults(FaultSet(bits)) => bits,
            Candidate::Load(load) => load,
            Candidate::Baseline => 0,
            Candidate::Contender => 1,
        }
    }
}

impl Question<'_> {
    /// Returns the candidate that a number in the status stands for.
    pub const fn candidate(self, number: u32) -> Candidate {
        match self {
            Self::FirstBad(_) => Candidate::Version(number as usize),
            Self::MinimalFaults(_) => Candidate::Faults(FaultSet(number)),
            Self::Capacity(_) => Candidate::Load(number),
            Self::Comparison(_) if number == 0 => Candidate::Baseline,
            Self::Comparison(_) => Candidate::Contender,
        }
    }

    /// Returns the value of the parameter for the candidate with a number, or the names of its faults. `injections` are those in the status.
    pub fn describe(self, number: u32, injections: &[String]) -> String {
        match (self, self.candidate(number)) {
            (Self::FirstBad(it), Candidate::Version(index)) => it.values.get(index).cloned().unwrap_or_default(),
            (_, Candidate::Faults(FaultSet::EMPTY)) => "no fault".into(),
            (_, Candidate::Faults(set)) => set.select(injections).join(" + "),
            (Self::Comparison(it), Candidate::Baseline) => it.baseline.clone(),
            (Self::Comparison(it), _) => it.candidate.clone(),
            _ => number.to_string(),
        }
    }
}

impl SoakSearch {
    /// Returns the name of the run with an index in `status.runs`. It depends on nothing else, so that a crash can't create a second run.
    /// The start of the UID distinguishes it from the runs of an earlier search with the same name.
    pub fn run_name(&self, index: usize) -> String {
        let uid: String = self.metadata.uid.as_deref().unwrap_or("0").chars().take(5).collect();
        format!("{}-{uid}-{}", self.name_any(), index + 1)
    }

    /// Returns the manifest of a run before the question changes it.
    pub fn run(&self, index: usize) -> Value {
        let SoakSearchSpec { run_template, service_account_name, .. } = &self.spec;
        let mut run = run_template.run(self, label::SEARCH, &self.run_name(index), service_account_name);
        let requester = &mut run["metadata"]["annotations"][label::REQUESTED_BY];
        if requester.is_null() {
            *requester = format!("{}/{}", Self::plural(&()), self.name_any()).into();
        }
        run
    }
}
