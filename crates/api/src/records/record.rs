//! Record of a section: the setup, a cycle or the cleanup.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::{AlertRecord, EvidenceRecord, LoadRecord, MonitorRecord, Snapshot};
use crate::{
    Duration, Reason,
    checkpoint::{
        Cause, Failure, FailureClass, Outcome, OutputValue, PreviousAttempt, SectionKind, StepFault, StepState,
    },
    findings::{ExperimentKind, ExperimentResult},
};

/// Version of [`CycleRecord`]. Fields can be added within a version, but not changed or removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CycleSchema {
    /// First version.
    #[default]
    #[serde(rename = "soak.dev/cycle-record/v1")]
    V1,
}

/// Run to which a record belongs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunRef {
    /// Name of the run.
    pub name: String,
    /// Namespace of the run.
    pub namespace: String,
    /// UID of the run.
    pub uid: String,
    /// Number of the run attempt, starting at 1.
    pub attempt: u32,
}

/// Environment of a section. Records can be compared if their environments are equal.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Environment {
    /// Kubernetes version of the operator's cluster.
    pub kubernetes_version: String,
    /// Version of the operator.
    pub operator_version: String,
    /// Parameters of the run, with evaluated expressions.
    pub parameters: BTreeMap<String, String>,
    /// Digest of all fields of the spec that must not change during the run attempt.
    pub spec_digest: String,
    /// Generation of the run when the record was written. To identify the spec of the run attempt, use `specDigest`.
    pub spec_generation: i64,
    /// Cluster of each role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, String>,
    /// Kubernetes version of each cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clusters: BTreeMap<String, String>,
    /// Seed for random choices: `spec.seed`, or a number that is derived from the UID of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Digest of the setup, the phases, the injections, the loads, the monitors and the cooldown. Only set in summaries.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub workload_digest: String,
    /// ID of each cluster, if it is known. The operator's cluster has an empty name. Only set in summaries.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cluster_ids: BTreeMap<String, String>,
}

/// End of a step's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogRecord {
    /// Last lines of the log.
    pub text: String,
    /// Whether earlier lines are missing, or can be missing.
    pub truncated: bool,
    /// Whether the first line on the node is so late that the node may have rotated earlier ones away.
    #[serde(default, rename = "mayBeRotated", skip_serializing_if = "std::ops::Not::not")]
    pub may_be_rotated: bool,
    /// Length of the log in bytes, as far as it was read.
    pub bytes: u64,
    /// Path of the complete log in the object store, relative to the directory of the run attempt. The file is compressed with gzip.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

/// Program of a pod step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContainerRecord {
    /// Image in the spec of the pod.
    pub image: String,
    /// Image with its digest. Unset if the node has not pulled it.
    #[serde(default, rename = "imageID", skip_serializing_if = "String::is_empty")]
    pub image_id: String,
    /// Entrypoint, with evaluated expressions. Unset for the entrypoint of the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// Arguments, with evaluated expressions. Long ones are truncated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
    /// Working directory. Unset for the working directory of the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_dir: Option<String>,
}

/// Files that the last attempt of a step produced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArtifactsRecord {
    /// Directory of the files in the object store, relative to the directory of the run attempt.
    pub directory: String,
    /// Number of stored files.
    pub count: u32,
    /// Total size of the stored files in bytes, before compression.
    pub bytes: u64,
    /// First stored files. `index.json` lists all of them.
    pub files: Vec<ArtifactRecord>,
    /// First files that were not stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_files: Vec<SkippedFileRecord>,
    /// Number of skipped files that are not listed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub more_skipped_files: u32,
    /// Reason why an unknown number of files is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Stored file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArtifactRecord {
    /// Path of the file, relative to `directory`.
    pub path: String,
    /// Size of the file in bytes, before compression.
    pub bytes: u64,
}

/// File that was not stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SkippedFileRecord {
    /// Path of the file, relative to the artifacts directory in the pod.
    pub path: String,
    /// Reason why the file was not stored.
    pub reason: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// Result of a step.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StepRecord {
    /// Name of the step, or `group/member`.
    pub name: String,
    /// Kind of the step, such as `pod` or `wait`. Unset if it is unknown.
    pub kind: Option<String>,
    /// Whether the step has a `when` that reads only parameters and is false, so that it isn't part of the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deselected: bool,
    /// Whether the step injects a fault that has no `recovery`. Its output `timeToRecover` is then the time until the end of the fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_recovery: bool,
    /// Final state of the step.
    pub state: StepState,
    /// Number of step attempts. Zero if the step never started.
    pub attempts: u32,
    /// Outcome of the step. Unset if it never started or was stopped, or if it failed and `continueOnFailure` is set.
    pub outcome: Option<Outcome>,
    /// Time at which the last attempt started.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the last attempt was first observed to be running.
    pub running_at: Option<DateTime<Utc>>,
    /// Time at which the last attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Duration of the last attempt in seconds, without the time in which it was pending.
    pub seconds: Option<f64>,
    /// Time in seconds until the last attempt was running. A pod must first be scheduled, and its images must be pulled.
    pub pending_seconds: Option<f64>,
    /// Machine-readable reason for the outcome, in CamelCase.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub reason: Reason,
    /// Human-readable description of the cause.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Whether a retry can help. Unset if the step has not failed.
    pub transient: Option<bool>,
    /// Class of the failure.
    pub class: Option<FailureClass>,
    /// Name of the cluster on which the last attempt acted. Unset for the operator's cluster.
    pub cluster: Option<String>,
    /// Values that the step returned.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "outputs")]
    pub outputs: BTreeMap<String, OutputValue>,
    /// Result of the experiment of an `inject` step.
    pub experiment: Option<Box<ExperimentResult>>,
    /// Name of the last attempt's pod.
    pub pod: Option<String>,
    /// Name of the pod's node.
    pub node: Option<String>,
    /// Maximum duration of a step attempt in seconds.
    pub timeout_seconds: Option<f64>,
    /// Program of the pod's first container.
    pub container: Option<ContainerRecord>,
    /// Exit code of the pod's first container.
    pub exit_code: Option<i32>,
    /// End of the last attempt's log. For a `job` step, end of the log of the last failed pod.
    pub log: Option<LogRecord>,
    /// Files that the last attempt produced. Unset if the step stores none.
    pub artifacts: Option<ArtifactsRecord>,
    /// Command that repeats a failed step with the same inputs.
    pub reproduce: Option<String>,
    /// Last five earlier attempts, oldest first. For a `job` step, the failed pods of the last attempt follow, with that attempt's number.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_attempts: Vec<PreviousAttempt>,
}

impl StepRecord {
    /// Returns the result of its experiment, which is empty for other steps.
    pub fn experiment(&self) -> &ExperimentResult {
        ExperimentResult::or_empty(self.experiment.as_deref())
    }

    /// Returns whether the step was only there in case that it is needed: the outage of a further dependency, or a restart by evictions.
    pub fn is_spare(&self) -> bool {
        self.started_at.is_none()
            && self.experiment().kind.is_some_and(|kind| kind.is_conditional() || kind == ExperimentKind::Restart)
    }

    /// Returns the fault that the step has injected.
    pub fn fault(&self) -> Option<StepFault> {
        StepFault::from_outputs(&self.outputs)
    }

    /// Returns whether an item of `previous_attempts` is a failed pod of the step's last Job.
    pub fn is_failed_pod(&self, attempt: &PreviousAttempt) -> bool {
        self.kind.as_deref() == Some("job") && attempt.attempt == self.attempts
    }
}

/// Result of a phase, with the steps of its last attempt.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PhaseRecord {
    /// Name of the phase. For the setup and the cleanup, it is `setup` or `cleanup`.
    pub name: String,
    /// Number of attempts.
    pub attempts: u32,
    /// Time at which the first attempt started.
    pub started_at: DateTime<Utc>,
    /// Time at which the last attempt finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Time in seconds between the start of the first attempt and the end of the last one.
    pub seconds: Option<f64>,
    /// Whether a suspension of the run delayed the phase. Reports and checks then ignore the durations of the phase and of its cycle.
    #[serde(default, skip_serializing_if = "crate::spec::step::is_false")]
    pub was_suspended: bool,
    /// Whether outages of the operator or of a cluster cover more than a tenth of the phase. Statistics then ignore its duration.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub had_outage: bool,
    /// Outcome of the phase.
    pub outcome: Outcome,
    /// Cause if the phase did not succeed.
    pub failure: Option<Failure>,
    /// Results of the steps, in the order of the spec.
    pub steps: Vec<StepRecord>,
}

/// Record of a section of a run: the setup, a cycle or the cleanup.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", rename_all = "camelCase")]
#[schemars(rename = "CycleRecord")]
pub struct CycleRecord {
    /// Name and version of the schema.
    pub schema: CycleSchema,
    /// Run to which the record belongs.
    pub run: RunRef,
    /// Kind of the section.
    pub section: SectionKind,
    /// Number of the cycle, starting at 1. Zero for the setup and the cleanup.
    pub cycle: u32,
    /// Time at which the section started.
    pub started_at: DateTime<Utc>,
    /// Time at which the section finished.
    pub finished_at: Option<DateTime<Utc>>,
    /// Duration of the section in seconds.
    pub seconds: Option<f64>,
    /// Outcome of the section.
    pub outcome: Outcome,
    /// Cause if the section did not succeed.
    pub failure: Option<Failure>,
    /// Whether details are missing, because the record was too large.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
    /// Digest of the complete record. Only set if details are missing.
    pub full_digest: Option<String>,
    /// Versions, parameters and roles during the section.
    pub environment: Environment,
    /// Results of the phases that started.
    pub phases: Vec<PhaseRecord>,
    /// State of the objects in `spec.snapshots` after the section failed.
    pub snapshot: Option<Snapshot>,
    /// State of the pods in `spec.evidence` if the section did not succeed, a request failed, or a line of a log matched.
    pub evidence: Option<EvidenceRecord>,
    /// Alerts that fired during the section, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<AlertRecord>,
    /// Samples of the monitors during the section.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors: Vec<MonitorRecord>,
    /// Results of the loads during the section.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub loads: Vec<LoadRecord>,
    /// CPU time of the pods of each `podLeaks` monitor under load.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cpu: BTreeMap<String, crate::checkpoint::CpuCost>,
}

impl CycleRecord {
    /// Returns the phase and the step that caused the section to fail: the first one that failed for the reason of the section.
    pub fn cause(&self) -> Option<(&PhaseRecord, &StepRecord)> {
        let Failure { reason, cause, .. } = self.failure.as_ref()?;
        // A phase with `onNotRecovered` continues after its failure.
        let is_named = |name: &str| matches!(&**cause, Cause::Step { phase, .. } if phase == name);
        let phase = self.phases.iter().find(|phase| phase.outcome != Outcome::Succeeded || is_named(&phase.name))?;
        let is_cause = |step: &&StepRecord| step.outcome == Some(Outcome::Failed) && step.reason == *reason;
        Some((phase, phase.steps.iter().filter(is_cause).min_by_key(|step| step.finished_at)?))
    }

    /// Adds the alerts and samples of monitors.
    #[must_use]
    pub fn with_monitors(mut self, alerts: Vec<AlertRecord>, monitors: Vec<MonitorRecord>) -> Self {
        (self.alerts, self.monitors) = (alerts, monitors);
        self
    }

    /// Adds the artifacts of steps, by the name of their pod.
    #[must_use]
    pub fn with_artifacts(mut self, mut artifacts: BTreeMap<String, ArtifactsRecord>) -> Self {
        for step in self.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
            step.artifacts = step.pod.as_ref().and_then(|pod| artifacts.remove(pod));
        }
        self
    }

    /// Adds the programs of steps, by the name of their pod.
    #[must_use]
    pub fn with_containers(mut self, mut containers: BTreeMap<String, ContainerRecord>) -> Self {
        for step in self.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
            step.container = step.pod.as_ref().and_then(|pod| containers.remove(pod)).or(step.container.take());
        }
        self
    }

    /// Adds the kind and the timeout of each step. Only the spec contains them, not the status. `spec_of` receives the names of the phase and
    /// the step.
    #[must_use]
    pub fn with_specs(mut self, spec_of: impl Fn(&str, &str) -> Option<(String, Duration)>) -> Self {
        for phase in &mut self.phases {
            for step in &mut phase.steps {
                let (kind, timeout) = spec_of(&phase.name, &step.name).unzip();
                (step.kind, step.timeout_seconds) = (kind, timeout.map(|timeout| timeout.as_std().as_secs_f64()));
            }
        }
        self
    }
}

fn outputs(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "additionalProperties": {"type": ["boolean", "number", "string"]}})
}
