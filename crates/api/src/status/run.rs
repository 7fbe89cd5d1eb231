//! The status as the API server stores it: fields for users and tools, and the checkpoint of the engine.
//!
//! [`RunState`] is the complete state of a run. Serializing it writes the readable fields and one string with everything, so each
//! write of the status stores both. Only that string is read back.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::Error as _};

use crate::{
    Condition, Reason,
    checkpoint::{
        AlertState, CheckStatus, ClusterStatus, CycleCounts, LoadStatus, PhaseStatus, RunPhase, RunState, StepStatus,
        encoding::{CheckpointError, MAX_BYTES, read, write},
        is_zero,
    },
    findings::{Finding, FindingKind},
    spec::monitor::Severity,
    status::condition::unobserved,
    stored::{self, table::RUN_STATUS},
};
use soak_analysis::load::Tally;

/// Maximum number of running steps in the readable part.
const MAX_RUNNING_STEPS: usize = 16;
/// Maximum number of firing alerts in the readable part.
const MAX_FIRING_ALERTS: usize = 8;

/// Status of a run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
// The operator always writes the whole status. Without this, the API server tracks the owner of each field, which takes a fifth of the time of a write.
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
struct StoredStatus {
    /// Generation of the spec that the status describes, or -1 if the run was not reconciled yet.
    #[serde(default = "unobserved")]
    observed_generation: i64,
    /// Phase of the run. `Succeeded`, `Failed`, `Inconclusive` and `Aborted` are final.
    #[serde(default)]
    phase: RunPhase,
    /// Machine-readable reason for the phase, in CamelCase.
    #[serde(default)]
    reason: Reason,
    /// Current activity, or why the run has ended.
    #[serde(default)]
    message: String,
    /// Conditions `Succeeded`, `Completed`, `Reconciling`, `Stalled`, `Alerting` and `RecordsStored`.
    #[serde(default)]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    conditions: Vec<Condition>,
    /// Number of the run attempt. Each rerun increases it.
    #[serde(default)]
    attempt: u32,
    /// Value of `spec.rerunToken` when the run attempt started.
    rerun_token: Option<String>,
    /// Time at which the run attempt started.
    started_at: Option<DateTime<Utc>>,
    /// Time at which the run attempt finished.
    finished_at: Option<DateTime<Utc>>,
    /// Number of completed cycles and of all cycles, such as `12/20`.
    #[serde(default)]
    progress: String,
    /// Current cycle, phase and step, such as `13 activation/restore`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    current_step: String,
    /// Steps that are running. At most 16 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    running_steps: Vec<RunningStep>,
    /// Time at which the next cycle starts.
    next_cycle_at: Option<DateTime<Utc>>,
    /// Number of cycles by outcome.
    #[serde(default)]
    cycles: CycleCounts,
    /// Share of successful cycles with its confidence interval, such as `0.950 (0.764-0.991)`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    success_rate: String,
    /// Results of `spec.criteria.checks` and `spec.criteria.coverage`. They are updated after each cycle.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    checks: Vec<CheckStatus>,
    /// Up to 12 findings and gaps, the most important one first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    findings: Vec<FindingStatus>,
    /// Up to 12 warnings, which don't change the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<FindingStatus>,
    /// Plan of `spec.test`.
    plan: Option<Box<super::test_plan::TestPlan>>,
    /// Whether the run is inconclusive, but later runs with `baseline.lastRuns` use it, because its changes are within their thresholds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    joins_baseline: bool,
    /// Current cluster of each role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    roles: BTreeMap<String, String>,
    /// Number of times that the roles have swapped.
    #[serde(default, skip_serializing_if = "is_zero")]
    role_swaps: u32,
    /// Clusters of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    clusters: Vec<ClusterHealth>,
    /// Alerts of monitors.
    alerts: Option<FiringAlerts>,
    /// Loads that have started. They are updated every five seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    loads: Vec<LoadProgress>,
    /// Records of cycles.
    #[serde(default, skip_serializing_if = "RecordCounts::is_empty")]
    records: RecordCounts,
    /// Internal state of the operator, compressed. `kubectl soak debug checkpoint` prints it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = MAX_BYTES))]
    checkpoint: String,
}

/// A finding, a warning or a gap.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FindingStatus {
    /// Name that is the same in the next run.
    id: String,
    /// Kind, such as `Leak`.
    #[schemars(with = "String")]
    kind: FindingKind,
    /// Whether the run couldn't test this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    gap: bool,
    /// Claim with its figures.
    message: String,
    /// Fault or phase of the first occurrence.
    during: Option<String>,
    /// Time of the first occurrence.
    first_at: Option<DateTime<Utc>>,
    /// Change that removes it.
    fix: String,
    /// Way to allow it.
    skip: Option<String>,
    /// Command that tests just this again.
    repeat: Option<String>,
}

impl From<&Finding> for FindingStatus {
    fn from(finding: &Finding) -> Self {
        let Finding { id, kind, message, during, first_at, fix, skip, repeat, details: _, source: _ } = finding.clone();
        Self { id, kind, gap: kind.is_gap(), message, during, first_at, fix, skip, repeat }
    }
}

/// A step that is running.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct RunningStep {
    /// Phase and name of the step.
    name: String,
    /// Number of the step attempt.
    attempt: u32,
    /// Time at which the step attempt started.
    started_at: Option<DateTime<Utc>>,
    /// Name of the pod that executes the step.
    pod: Option<String>,
    /// Latest observation of the step, such as a condition that is not met yet.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    message: String,
}

/// Connection to a cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ClusterHealth {
    /// Name of the cluster in the spec.
    name: String,
    /// Whether the API server accepts the credentials.
    reachable: bool,
    /// Machine-readable reason, in CamelCase.
    reason: Reason,
    /// Why the cluster can't be reached.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    message: String,
    /// Version of the API server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<String>,
}

/// Alerts that are firing.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FiringAlerts {
    /// Number of alerts that are firing, and of all that have fired, such as `1 firing, 4 in total`.
    #[serde(default)]
    summary: String,
    /// Alerts that are firing. At most 8 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    items: Vec<FiringAlert>,
}

/// An alert that is firing.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FiringAlert {
    /// Name of the monitor.
    monitor: String,
    /// Name of the alert rule.
    alert: String,
    /// Object, pod or time series that the alert is about.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    subject: String,
    /// Severity of the alert.
    severity: Severity,
    /// Time since which the alert fires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fired_at: Option<DateTime<Utc>>,
    /// Observation that made the alert fire.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    cause: String,
}

/// Progress of a load.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct LoadProgress {
    /// Name of the load or of its step.
    name: String,
    /// Number of workers that send requests.
    workers: usize,
    /// Number of requests so far, including failed ones.
    requests: u64,
    /// Number of failed requests so far.
    failures: u64,
    /// Rate, share of failed requests and 99th percentile of the last ten seconds. Unset while no worker sends requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current: Option<String>,
}

impl From<&LoadStatus> for LoadProgress {
    fn from(load: &LoadStatus) -> Self {
        // The API server refuses integers of more than 63 bits.
        let sum = |count: fn(&Tally) -> u64| {
            load.totals.requests.values().map(count).fold(0, u64::saturating_add).min(i64::MAX.unsigned_abs())
        };
        Self {
            name: load.name.clone(),
            workers: load.active_workers(),
            requests: sum(|tally| tally.requests),
            failures: sum(|tally| tally.failures),
            current: load.describe_recent(),
        }
    }
}

/// Number of records.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct RecordCounts {
    /// Number of records that are not in the object store yet.
    #[serde(default, skip_serializing_if = "is_zero")]
    pending_upload: u32,
}

impl RecordCounts {
    const fn is_empty(&self) -> bool {
        self.pending_upload == 0
    }
}

impl Serialize for RunState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredStatus::of(self).map_err(S::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RunState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut stored = serde_json::Value::deserialize(deserializer)?;
        // Format 1 has no checkpoint, because its status is the complete state.
        let state = if stored.get("checkpoint").is_none() && !stored::upgrade(&RUN_STATUS, &mut stored).is_empty() {
            Self::deserialize(stored).map(|state| Self { has_earlier_digest: true, ..state })
        } else {
            StoredStatus::deserialize(stored).map(StoredStatus::restore)
        };
        state.map_err(serde::de::Error::custom)
    }
}

impl JsonSchema for RunState {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "RunState".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        StoredStatus::json_schema(generator)
    }
}

impl RunState {
    /// Returns the complete state as JSON, for debugging.
    ///
    /// # Errors
    ///
    /// Returns an error if the state can't be represented as JSON.
    pub fn state(&self) -> serde_json::Result<serde_json::Value> {
        Self::serialize(self, serde_json::value::Serializer)
    }
}

impl StoredStatus {
    fn of(status: &RunState) -> serde_json::Result<Self> {
        let checkpoint = match &status.checkpoint_error {
            Some(CheckpointError::Newer(text)) => text.clone(),
            _ if status.attempt == 0 => String::new(),
            _ => write(status)?,
        };
        let RunState { phase, reason, message, conditions, attempt, rerun_token: rerun, cycles, roles, .. } = status;
        Ok(Self {
            observed_generation: status.observed_generation,
            phase: *phase,
            reason: reason.clone(),
            message: message.clone(),
            conditions: conditions.clone(),
            attempt: *attempt,
            rerun_token: rerun.clone(),
            started_at: status.started_at,
            finished_at: status.finished_at,
            progress: status.progress.clone(),
            current_step: status.current_step.clone(),
            running_steps: running_steps(status),
            next_cycle_at: status.next_cycle_at,
            cycles: cycles.clone(),
            success_rate: status.success_rate.clone(),
            checks: status.check_results().iter().map(|result| result.status.clone()).collect(),
            findings: status.findings.iter().map(Into::into).collect(),
            warnings: status.warnings.iter().map(Into::into).collect(),
            plan: status.test_plan.clone(),
            joins_baseline: status.joins_baseline(),
            roles: roles.clone(),
            role_swaps: status.role_swaps,
            clusters: status.clusters.iter().map(ClusterHealth::of).collect(),
            alerts: firing_alerts(status),
            loads: status.loads.iter().map(Into::into).collect(),
            records: RecordCounts {
                pending_upload: u32::try_from(status.records.pending_upload.len()).unwrap_or(u32::MAX),
            },
            checkpoint,
        })
    }

    /// Returns the state from the checkpoint. Without a valid checkpoint, it contains only the readable part.
    fn restore(self) -> RunState {
        let error = match read(&self.checkpoint) {
            Ok(status) => return status,
            Err(error) => error,
        };
        let Self { phase, reason, message, conditions, attempt, rerun_token: rerun, cycles, roles, .. } = self;
        RunState {
            observed_generation: self.observed_generation,
            phase,
            reason,
            message,
            conditions,
            attempt,
            rerun_token: rerun,
            started_at: self.started_at,
            finished_at: self.finished_at,
            progress: self.progress,
            cycles,
            roles,
            checkpoint_error: (attempt > 0).then_some(error),
            ..RunState::default()
        }
    }
}

fn running_steps(status: &RunState) -> Vec<RunningStep> {
    let phase = status.current_section.as_ref().and_then(|section| section.phases.last());
    let running = |phase: &PhaseStatus, step: &StepStatus| RunningStep {
        name: format!("{}/{}", phase.name, step.name),
        attempt: step.attempt,
        started_at: step.started_at,
        pod: step.pod.clone(),
        message: step.message.clone(),
    };
    let steps = phase.into_iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    steps
        .filter(|(_, step)| step.state.is_live())
        .take(MAX_RUNNING_STEPS)
        .map(|(phase, step)| running(phase, step))
        .collect()
}

fn firing_alerts(status: &RunState) -> Option<FiringAlerts> {
    let alerts = status.alerts.as_ref()?;
    let firing = alerts.items.iter().filter(|alert| alert.state == AlertState::Firing);
    let items = firing.take(MAX_FIRING_ALERTS).map(|alert| FiringAlert {
        monitor: alert.monitor.clone(),
        alert: alert.alert.clone(),
        subject: alert.subject.clone(),
        severity: alert.severity,
        fired_at: alert.fired_at,
        cause: alert.cause.clone(),
    });
    Some(FiringAlerts { summary: alerts.summary.clone(), items: items.collect() })
}

impl ClusterHealth {
    fn of(cluster: &ClusterStatus) -> Self {
        Self {
            name: cluster.name.clone(),
            reachable: cluster.reachable,
            reason: cluster.reason.clone(),
            message: cluster.message.clone(),
            version: cluster.version.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checkpoint::{PendingRecord, PreviousAttempt, SectionKind, SectionStatus, StepState};

    fn status() -> RunState {
        let at = DateTime::from_timestamp(1_800_000_000, 0).unwrap();
        let step = |name: &str, state| StepStatus { name: name.into(), state, attempt: 1, ..StepStatus::default() };
        let phase = PhaseStatus {
            name: "restart".into(),
            attempt: 1,
            first_started_at: at,
            started_at: at,
            deadline: None,
            finished_at: None,
            outcome: None,
            failure: None,
            was_suspended: false,
            delayed_at: None,
            must_stop: false,
            had_outage: false,
            steps: vec![step("load", StepState::Active), step("roll", StepState::Succeeded)],
        };
        RunState {
            phase: RunPhase::Running,
            attempt: 2,
            started_at: Some(at),
            current_section: Some(SectionStatus {
                loads: None,
                cpu: std::collections::BTreeMap::new(),
                section: SectionKind::Cycle,
                cycle: 3,
                started_at: at,
                deadline: at,
                phases: vec![phase],
                outcome: None,
                failure: None,
                finished_at: None,
            }),
            ..RunState::default()
        }
    }

    #[test]
    fn stored_status_is_readable_and_restores_the_state() {
        let stored = serde_json::to_value(status()).unwrap();
        assert_eq!(stored["phase"], "Running");
        assert_eq!(stored["runningSteps"], json!([{"name": "restart/load", "attempt": 1}]));
        assert_eq!(stored.get("currentSection"), None);
        assert_eq!(serde_json::from_value::<RunState>(stored).unwrap(), status());
    }

    #[test]
    fn records_are_omitted_unless_some_are_pending() {
        let mut status = status();
        assert_eq!(serde_json::to_value(&status).unwrap().get("records"), None);
        // The API server would add the default value to the stored status.
        let schema = schemars::schema_for!(RunState);
        assert_eq!(schema.pointer("/properties/records/default"), None);
        status.records.pending_upload.push(PendingRecord::default());
        assert_eq!(serde_json::to_value(&status).unwrap()["records"], json!({"pendingUpload": 1}));
    }

    #[test]
    fn checkpoint_error_distinguishes_unreadable_and_newer() {
        let stored = serde_json::to_value(status()).unwrap();
        let restored = |checkpoint: &str| -> RunState {
            let mut stored = stored.clone();
            stored["checkpoint"] = checkpoint.into();
            serde_json::from_value(stored).unwrap()
        };
        for checkpoint in ["", "1", "1:", "1:AAAA", "x:AAAA"] {
            assert_eq!(restored(checkpoint).checkpoint_error, Some(CheckpointError::Unreadable), "{checkpoint}");
        }
        let newer = restored("99:future");
        assert_eq!((newer.phase, newer.attempt), (RunPhase::Running, 2));
        assert_eq!(serde_json::to_value(newer).unwrap()["checkpoint"], "99:future", "the newer operator needs it");
    }

    #[test]
    fn run_without_status_has_no_checkpoint() {
        let stored = serde_json::to_value(RunState::default()).unwrap();
        assert_eq!(stored.get("checkpoint"), None);
        assert_eq!(serde_json::from_value::<RunState>(stored).unwrap(), RunState::default());
        assert_eq!(serde_json::from_value::<RunState>(Value::Object(serde_json::Map::new())).unwrap().attempt, 0);
    }

    #[test]
    fn long_checkpoint_omits_messages_of_earlier_attempts() {
        let mut long = status();
        let at = long.started_at.unwrap();
        let steps = &mut long.current_section.as_mut().unwrap().phases[0].steps;
        // Random text can't be compressed.
        let mut seed = 1_u64;
        let mut random = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            format!("{seed:x}")
        };
        steps[0].previous_attempts = (0..5)
            .map(|attempt| PreviousAttempt {
                attempt,
                reason: "Error".into(),
                message: (0..10_000).map(|_| random()).collect(),
                transient: false,
                started_at: at,
                finished_at: at,
                pod: None,
                exit_code: None,
            })
            .collect();
        let stored = serde_json::to_value(&long).unwrap();
        assert!(stored["checkpoint"].as_str().unwrap().len() <= MAX_BYTES);
        let restored: RunState = serde_json::from_value(stored).unwrap();
        assert_eq!(restored.current_section.unwrap().phases[0].steps[0].previous_attempts.len(), 5);
    }
}
