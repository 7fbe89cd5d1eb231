//! State of a section (the setup, a cycle or the cleanup), with its phases, steps and attempts.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cause, Outcome};
use crate::{
    Reason,
    findings::ExperimentResult,
    records::{ContainerRecord, LoadRecord, LogRecord},
    spec::step::InjectStep,
};

/// Kind of a section.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum SectionKind {
    /// Steps before the first cycle.
    Setup,
    /// Phases that are repeated.
    #[default]
    Cycle,
    /// Steps at the end of the run.
    Cleanup,
}

/// State of a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum StepState {
    /// The step has not started, or waits for its next attempt.
    #[default]
    Waiting,
    /// The attempt is recorded and may be running.
    Active,
    /// The step is being stopped.
    Stopping,
    /// The step has succeeded.
    Succeeded,
    /// The step has failed and is not retried.
    Failed,
    /// The step was stopped before it finished, because another step failed, the time expired or the run was interrupted.
    Stopped,
    /// The step never started, because an earlier one failed or the run ended, or it had nothing to do.
    Skipped,
}

impl StepState {
    /// Returns whether the step has finished in this attempt of its phase.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Stopped | Self::Skipped)
    }

    /// Returns whether the step was running and has finished, so that its outputs are valid.
    pub const fn has_run(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Stopped)
    }

    /// Returns whether the step may be running in a cluster.
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Active | Self::Stopping)
    }
}

/// Class of a failure. It shows whether the failure says something about the system under test.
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
pub enum FailureClass {
    /// A retry can help, for example after a conflict, an eviction or an error of a server.
    Transient,
    /// The system under test did not behave as expected.
    #[default]
    Assertion,
    /// A step, phase or cycle took too long.
    Timeout,
    /// The test environment failed, for example because of a missing permission or an unreachable cluster.
    Infrastructure,
}

impl FailureClass {
    /// Returns the name of the class in statuses and records.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Value of an output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum OutputValue {
    /// Boolean.
    Bool(bool),
    /// Whole number.
    Integer(i64),
    /// Other number.
    Number(f64),
    /// String.
    Text(String),
}

impl OutputValue {
    /// Returns the value for statistics, or `None` if it is not a number.
    pub fn as_number(&self) -> Option<f64> {
        match self {
            #[expect(clippy::cast_precision_loss, reason = "statistics work in doubles")]
            Self::Integer(value) => Some(*value as f64),
            Self::Number(value) => Some(*value),
            Self::Bool(_) | Self::Text(_) => None,
        }
    }

    /// Returns the value as a time, or `None` if it is not a string in the format of RFC 3339.
    pub fn as_time(&self) -> Option<DateTime<Utc>> {
        if let Self::Text(text) = self { text.parse().ok() } else { None }
    }
}

/// Earlier attempt of a step, or failed pod of its Job.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PreviousAttempt {
    /// Number of the step attempt, starting at 1.
    pub attempt: u32,
    /// Machine-readable reason for the end of the attempt, in CamelCase.
    pub reason: Reason,
    /// Human-readable description of the cause.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Whether a retry can help.
    #[serde(default)]
    pub transient: bool,
    /// Time at which the attempt started.
    pub started_at: DateTime<Utc>,
    /// Time at which the attempt finished.
    pub finished_at: DateTime<Utc>,
    /// Name of the pod.
    pub pod: Option<String>,
    /// Exit code of the pod's first container.
    pub exit_code: Option<i32>,
}

/// Failed pods of a Job. The status keeps them, because the Job is deleted before the record is stored.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedPods {
    /// Failures, oldest first. Each has the number of the step attempt that created the Job.
    #[serde(default)]
    pub failures: Vec<PreviousAttempt>,
    /// Last lines of the log of the last failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub log: String,
    /// Whether earlier lines of the log are missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_log_truncated: bool,
}

/// Earlier faults of an entry in `injections` that has an `interval`. The size doesn't depend on their number.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Repetitions {
    /// Time at which the next injection is due. Unset until the current one has finished.
    pub next_at: Option<DateTime<Utc>>,
    /// Time at which the attempt with the first fault started.
    pub started_at: Option<DateTime<Utc>>,
    /// Longest time from a fault to the recovery, or to the end of its attempt if the recovery is unknown.
    pub longest_seconds: f64,
    /// Whether the fault is repeated because it has left something.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_adaptive: bool,
    /// Combined outputs of the faults.
    #[schemars(schema_with = "outputs_schema")]
    pub outputs: BTreeMap<String, OutputValue>,
    /// Combined result of the faults.
    pub experiment: Option<Box<ExperimentResult>>,
}

impl Repetitions {
    /// Returns the number of the faults.
    pub fn count(&self) -> i64 {
        if let Some(OutputValue::Integer(count)) = self.outputs.get(InjectStep::INJECTIONS) { *count } else { 0 }
    }
}

/// Data for the record from a pod that is deleted before the record is stored.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SavedPod {
    /// End of the log. Unset if it can't be read.
    pub log: Option<LogRecord>,
    /// Program of the first container.
    pub container: Option<ContainerRecord>,
}

/// State of a step.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts of the stored format")]
pub struct StepStatus {
    /// Name of the step, or `group/member`.
    pub name: String,
    /// State of the current attempt.
    pub state: StepState,
    /// Number of the current step attempt, starting at 1. Zero before the first one. A retry of the phase continues the numbers.
    #[serde(default)]
    pub attempt: u32,
    /// Number of failed attempts that count towards the retry limit, in this attempt of the phase.
    #[serde(default)]
    pub failed_attempts: u32,
    /// Number of consecutive attempts that were recorded, but never started.
    #[serde(default)]
    pub lost_attempts: u32,
    /// Time at which the current attempt started.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the current attempt was first observed to be running. A pod is pending before that.
    pub running_at: Option<DateTime<Utc>>,
    /// Whether the cluster has reported the start of the current attempt. Only `retry` repeats such an attempt.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_started: bool,
    /// Whether the current attempt of a background step was ready, so that the next step could start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ready: bool,
    /// Time at which the operator started to stop the current attempt.
    pub stop_requested_at: Option<DateTime<Utc>>,
    /// Time at which the current attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Time from which the next attempt can start.
    pub retry_at: Option<DateTime<Utc>>,
    /// Machine-readable reason for the state, in CamelCase.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub reason: Reason,
    /// Latest observation, or the cause of the failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Whether a retry can help. Unset if the attempt has not failed.
    pub transient: Option<bool>,
    /// Class of the failure.
    pub class: Option<FailureClass>,
    /// Whether the phase has continued although the step has failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tolerated: bool,
    /// Name of the cluster on which the current attempt acts. Unset for the operator's cluster.
    pub cluster: Option<String>,
    /// ID of the cluster on which the current attempt acts.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster_id: String,
    /// Time since which the step can't start, because its cluster is unreachable or the API server rejects its object, for example
    /// because of a quota.
    pub blocked_at: Option<DateTime<Utc>>,
    /// Time at which the step started to wait for an evaluation of the monitors that its conditions read.
    pub due_at: Option<DateTime<Utc>>,
    /// Name of the pod of the current attempt.
    pub pod: Option<String>,
    /// Name of the pod's node.
    pub node: Option<String>,
    /// Exit code of the pod's first container.
    pub exit_code: Option<i32>,
    /// Values that the step returned.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "outputs_schema")]
    pub outputs: BTreeMap<String, OutputValue>,
    /// Result of the experiment of an `inject` step.
    pub experiment: Option<Box<ExperimentResult>>,
    /// Whether the step has further outputs that can't be read or measured.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_unread_outputs: bool,
    /// Last five earlier attempts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_attempts: Vec<PreviousAttempt>,
    /// Failed pods of the current attempt of a `job` step.
    pub failed_pods: Option<Box<FailedPods>>,
    /// Earlier faults of a repeated injection, until its phase ends.
    pub repetitions: Option<Box<Repetitions>>,
    /// Data of the pod, if the pods of the step must be deleted early because they mount a claim.
    pub saved_pod: Option<Box<SavedPod>>,
}

impl StepStatus {
    /// Returns the result of its experiment, which is empty for other steps.
    pub fn experiment(&self) -> &ExperimentResult {
        ExperimentResult::or_empty(self.experiment.as_deref())
    }

    /// Returns that result for a change.
    pub fn experiment_mut(&mut self) -> &mut ExperimentResult {
        self.experiment.get_or_insert_default()
    }

    /// Returns the number of faults that a repeated step has had before its current attempt.
    pub fn earlier_faults(&self) -> i64 {
        self.repetitions.as_deref().map_or(0, Repetitions::count)
    }

    /// Returns the fault that the step has injected.
    pub fn fault(&self) -> Option<StepFault> {
        StepFault::from_outputs(&self.outputs)
    }

    /// Returns the time at which the step failed. After a timeout, the step can finish later, because its pod has a grace period.
    pub fn failed_at(&self) -> Option<DateTime<Utc>> {
        self.stop_requested_at.into_iter().chain(self.finished_at).min()
    }
}

/// State of a phase.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PhaseStatus {
    /// Name of the phase.
    pub name: String,
    /// Number of the phase's attempt, starting at 1.
    pub attempt: u32,
    /// Time at which the first attempt started.
    pub first_started_at: DateTime<Utc>,
    /// Time at which the current attempt started, or will start after a delay.
    pub started_at: DateTime<Utc>,
    /// Time at which the current attempt times out.
    pub deadline: Option<DateTime<Utc>>,
    /// Time at which the phase finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Outcome of the phase. Unset while it is running.
    pub outcome: Option<Outcome>,
    /// Cause of the failure. It is set while the steps are still being stopped.
    pub failure: Option<Failure>,
    /// Whether the run was suspended before all steps of the phase had started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_suspended: bool,
    /// Time since which the phase has waited only for steps that the operator can't start.
    pub delayed_at: Option<DateTime<Utc>>,
    /// Whether the phase must stop, but first searches for the results of its steps after a restart. No faults start during that time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub must_stop: bool,
    /// Whether outages cover more than a tenth of the phase, so that its duration is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub had_outage: bool,
    /// State of each step, in the order of the spec.
    pub steps: Vec<StepStatus>,
}

/// Cause of a failure.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "Failure")]
pub struct Failure {
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable description of the cause.
    pub message: String,
    /// Part of the run that has failed.
    #[serde(default)]
    pub cause: Box<Cause>,
    /// Whether a retry can help.
    #[serde(default)]
    pub transient: bool,
    /// Exit code of the container that failed.
    pub exit_code: Option<i32>,
    /// Class of the failure. Unset if the run was interrupted, and in records of older versions.
    pub class: Option<FailureClass>,
    /// Name of the injection during whose fault or recovery the failure occurred. Only set for the failure of a section.
    pub injection: Option<String>,
}

/// State of a section, which is the setup, a cycle or the cleanup. Each section has one record.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SectionStatus {
    /// Kind of the section.
    pub section: SectionKind,
    /// Number of the cycle, starting at 1. Zero for the setup and the cleanup.
    pub cycle: u32,
    /// Time at which the section started.
    pub started_at: DateTime<Utc>,
    /// Time at which the section times out.
    pub deadline: DateTime<Utc>,
    /// Phases that have started. Unless the section has finished, the last one is running.
    pub phases: Vec<PhaseStatus>,
    /// Outcome of the section. After it is set, only the record must still be stored.
    pub outcome: Option<Outcome>,
    /// Cause if the section did not succeed.
    pub failure: Option<Failure>,
    /// Time at which the section finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Results of the loads. Set when the workers have reported the end of the section.
    pub loads: Option<Vec<LoadRecord>>,
    /// CPU time of the pods of each `podLeaks` monitor under load.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cpu: BTreeMap<String, super::CpuCost>,
}

fn outputs_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// Identifies a step attempt within a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepKey {
    /// Number of the run attempt.
    pub run_attempt: u32,
    /// Kind of the section.
    pub section: SectionKind,
    /// Number of the cycle. Zero for the setup and the cleanup.
    pub cycle: u32,
    /// Name of the phase.
    pub phase: String,
    /// Name of the step, or `group/member`.
    pub step: String,
    /// Number of the step attempt, starting at 1.
    pub attempt: u32,
}

impl SectionStatus {
    /// Returns the key of the current attempt of a step.
    pub fn step_key(&self, run_attempt: u32, phase: &PhaseStatus, step: &StepStatus) -> StepKey {
        let (phase, attempt, step) = (phase.name.clone(), step.attempt, step.name.clone());
        StepKey { run_attempt, section: self.section, cycle: self.cycle, phase, step, attempt }
    }
}

/// Fault that an `inject` step has injected, according to its outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepFault {
    /// Start of the fault.
    pub injected_at: DateTime<Utc>,
    /// End of the fault. Unset while it lasts, and if nothing needs a revert.
    pub reverted_at: Option<DateTime<Utc>>,
    /// Whether the fault lacked the effect that its spec expects.
    pub had_no_effect: bool,
}

impl StepFault {
    /// Returns the fault that outputs describe, or `None` if none was injected.
    pub fn from_outputs(outputs: &BTreeMap<String, OutputValue>) -> Option<Self> {
        let time = |name| outputs.get(name).and_then(OutputValue::as_time);
        Some(Self {
            injected_at: time(InjectStep::INJECTED_AT)?,
            reverted_at: time(InjectStep::REVERTED_AT),
            had_no_effect: outputs.get(InjectStep::HAD_EFFECT) == Some(&OutputValue::Bool(false)),
        })
    }
}
