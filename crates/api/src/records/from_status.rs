//! Creates the record of a finished section from its status.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    LoadRecord, MetricSummary, SummaryRecord, Verdict,
    record::{CycleRecord, CycleSchema, Environment, LogRecord, PhaseRecord, RunRef, StepRecord},
};
use crate::{
    MetricName, RequestFigure,
    checkpoint::{
        FailedPods, Failure, Metric, Outcome, OutputValue, PhaseStatus, PreviousAttempt, RunState, SectionKind,
        SectionStatus, StepState, StepStatus,
    },
    text::cut,
};
use soak_analysis::{Sketch, load::Histogram};

/// Maximum length of names and reasons in a record, in bytes. All names that Kubernetes accepts fit.
const WORD: usize = 253;
/// Maximum length of a message in bytes.
const MESSAGE: usize = 4_096;

impl CycleRecord {
    /// Creates the record of a section. `logs` contains the logs of its pods by their names.
    ///
    /// A section or phase without an outcome is inconclusive.
    pub fn from_status(
        run: &RunRef,
        status: &SectionStatus,
        logs: &BTreeMap<String, LogRecord>,
        environment: &Environment,
    ) -> Self {
        // The pattern has all fields, so that a new field of the status doesn't compile until it is handled here.
        let SectionStatus {
            section,
            cycle,
            started_at,
            deadline: _,
            phases,
            outcome,
            failure,
            finished_at,
            loads,
            cpu,
        } = status;
        let mut record = Self {
            schema: CycleSchema::V1,
            run: run.clone(),
            section: *section,
            cycle: *cycle,
            started_at: *started_at,
            finished_at: *finished_at,
            seconds: finished_at.map(|finished| seconds(finished - *started_at)),
            outcome: outcome.unwrap_or(Outcome::Inconclusive),
            failure: failure.as_ref().map(failure_record),
            truncated: false,
            full_digest: None,
            environment: environment.clone(),
            phases: phases.iter().map(|phase| phase_record(phase, logs)).collect(),
            snapshot: None,
            evidence: None,
            alerts: Vec::new(),
            monitors: Vec::new(),
            loads: loads.clone().unwrap_or_default(),
            cpu: cpu.clone(),
        };
        for phase in &mut record.phases {
            for step in phase.steps.iter_mut().filter(|step| step.state == StepState::Failed) {
                step.reproduce = Some(rerun(run, *section, *cycle, &phase.name, &step.name));
            }
        }
        record
    }
}

/// Returns the command that repeats a failed step without the steps before it.
fn rerun(run: &RunRef, section: SectionKind, cycle: u32, phase: &str, step: &str) -> String {
    let RunRef { name, namespace, attempt, .. } = run;
    let which = if section == SectionKind::Cycle { format!(" --cycle {cycle}") } else { String::new() };
    format!(
        "kubectl soak reproduce {name} {phase}/{step} --namespace {namespace} --attempt {attempt}{which} | kubectl create -f -"
    )
}

fn phase_record(phase: &PhaseStatus, logs: &BTreeMap<String, LogRecord>) -> PhaseRecord {
    let PhaseStatus {
        name,
        attempt,
        first_started_at,
        started_at: _,
        deadline: _,
        finished_at,
        outcome,
        failure,
        was_suspended,
        delayed_at: _,
        must_stop: _,
        had_outage,
        steps,
    } = phase;
    PhaseRecord {
        name: cut(name, WORD),
        attempts: *attempt,
        started_at: *first_started_at,
        finished_at: *finished_at,
        seconds: finished_at.map(|finished| seconds(finished - *first_started_at)),
        was_suspended: *was_suspended,
        had_outage: *had_outage,
        outcome: outcome.unwrap_or(Outcome::Inconclusive),
        failure: failure.as_ref().map(failure_record),
        steps: steps.iter().map(|step| step_record(step, logs)).collect(),
    }
}

fn step_record(step: &StepStatus, logs: &BTreeMap<String, LogRecord>) -> StepRecord {
    let StepStatus {
        name,
        state,
        attempt,
        failed_attempts: _,
        lost_attempts: _,
        started_at,
        running_at,
        has_started: _,
        ready: _,
        stop_requested_at: _,
        finished_at,
        retry_at: _,
        reason,
        message,
        transient,
        class,
        tolerated,
        cluster,
        cluster_id: _,
        blocked_at: _,
        due_at: _,
        pod,
        node,
        exit_code,
        outputs,
        experiment,
        has_unread_outputs: _,
        previous_attempts,
        failed_pods,
        repetitions: _,
        saved_pod,
    } = step;
    let saved_log = saved_pod.as_ref().and_then(|saved| saved.log.as_ref());
    let failed_pods = failed_pods.as_deref();
    let pod_failures = failed_pods.into_iter().flat_map(|pods| &pods.failures);
    let (ran, pending) = times(*started_at, *running_at, *finished_at, pod.is_some());
    StepRecord {
        name: cut(name, WORD),
        kind: None,
        deselected: false,
        ignores_recovery: false,
        state: *state,
        attempts: *attempt,
        // A failure with `continueOnFailure` has no effect on the outcome of the phase.
        outcome: if *tolerated { None } else { outcome(*state) },
        started_at: *started_at,
        running_at: *running_at,
        finished_at: *finished_at,
        seconds: ran.map(seconds),
        pending_seconds: pending.map(seconds),
        reason: reason.clone(),
        message: cut(message, MESSAGE),
        transient: *transient,
        class: *class,
        cluster: cluster.as_deref().map(|cluster| cut(cluster, WORD)),
        outputs: outputs.iter().map(|(name, value)| (cut(name, WORD), output(value))).collect(),
        experiment: experiment.clone(),
        pod: pod.as_deref().map(|pod| cut(pod, WORD)),
        node: node.as_deref().map(|node| cut(node, WORD)),
        timeout_seconds: None,
        container: saved_pod.as_ref().and_then(|saved| saved.container.clone()),
        exit_code: *exit_code,
        log: pod.as_ref().and_then(|pod| logs.get(pod)).or(saved_log).cloned().or_else(|| failed_pod_log(failed_pods?)),
        artifacts: None,
        reproduce: None,
        previous_attempts: previous_attempts.iter().chain(pod_failures).map(previous_attempt).collect(),
    }
}

/// Returns how long an attempt was running and how long it was pending. A pod that was never observed to be running was pending all the
/// time.
fn times(
    started: Option<DateTime<Utc>>,
    running: Option<DateTime<Utc>>,
    finished: Option<DateTime<Utc>>,
    has_pod: bool,
) -> (Option<TimeDelta>, Option<TimeDelta>) {
    match (started, running, finished) {
        (Some(started), Some(running), finished) => {
            (finished.map(|finished| finished - running), Some(running - started))
        }
        (Some(started), None, Some(finished)) if has_pod => (Some(TimeDelta::zero()), Some(finished - started)),
        (Some(started), None, Some(finished)) => (Some(finished - started), None),
        _ => (None, None),
    }
}

/// Returns the outcome of a step. It is inconclusive if the end of the step was not observed.
const fn outcome(state: StepState) -> Option<Outcome> {
    match state {
        StepState::Succeeded => Some(Outcome::Succeeded),
        StepState::Failed => Some(Outcome::Failed),
        StepState::Active | StepState::Stopping => Some(Outcome::Inconclusive),
        // The result of a stopped step says nothing about the system under test.
        StepState::Waiting | StepState::Skipped | StepState::Stopped => None,
    }
}

/// Converts numbers that JSON can't represent to strings, which statistics ignore.
fn output(value: &OutputValue) -> OutputValue {
    match value {
        OutputValue::Number(number) if !number.is_finite() => OutputValue::Text(number.to_string()),
        OutputValue::Text(text) => OutputValue::Text(cut(text, MESSAGE)),
        other => other.clone(),
    }
}

fn previous_attempt(attempt: &PreviousAttempt) -> PreviousAttempt {
    PreviousAttempt {
        reason: attempt.reason.clone(),
        message: cut(&attempt.message, MESSAGE),
        pod: attempt.pod.as_deref().map(|pod| cut(pod, WORD)),
        ..attempt.clone()
    }
}

fn failure_record(failure: &Failure) -> Failure {
    Failure { reason: failure.reason.clone(), message: cut(&failure.message, MESSAGE), ..failure.clone() }
}

fn failed_pod_log(pods: &FailedPods) -> Option<LogRecord> {
    let FailedPods { failures: _, log, is_log_truncated } = pods;
    let record = LogRecord {
        text: log.clone(),
        truncated: *is_log_truncated,
        bytes: log.len() as u64,
        file: None,
        may_be_rotated: false,
    };
    (!log.is_empty()).then_some(record)
}

/// Returns a time span in seconds. It is negative if the clock was set back, and then counts as zero.
fn seconds(span: TimeDelta) -> f64 {
    span.as_seconds_f64().max(0.0)
}

impl SummaryRecord {
    /// Creates the part of a summary that the status of a run contains. The run can still be active.
    pub fn from_status(run: RunRef, status: &RunState) -> Self {
        let loads: Vec<LoadRecord> = status.loads.iter().map(LoadRecord::for_summary).collect();
        let latencies = loads.iter().flat_map(|load| {
            let name = |request| MetricName::Load { load: &load.name, request, figure: RequestFigure::Latency };
            load.results().filter_map(move |(request, it)| latency_summary(name(request), &it.latency))
        });
        Self {
            run,
            verdict: Verdict {
                phase: status.phase,
                reason: status.reason.clone(),
                message: status.message.clone(),
                cause: status.cause(),
            },
            started_at: status.started_at,
            finished_at: status.finished_at,
            cycles: status.cycles.clone(),
            success_rate: status.success,
            role_swaps: status.role_swaps,
            checks: status.check_results().to_vec(),
            not_tested: status.omissions(),
            test: status.test_plan.clone(),
            metrics: status.metrics.iter().filter_map(metric_summary).chain(latencies).collect(),
            findings: status.findings.clone(),
            warnings: status.warnings.clone(),
            incidents: status.incidents.as_deref().cloned(),
            recent_cycles: status.recent_cycles.clone(),
            history: status.history.clone(),
            loads,
            ..Self::default()
        }
    }
}

fn metric_summary(metric: &Metric) -> Option<MetricSummary> {
    let sketch: Sketch = metric.sketch.parse().ok()?;
    Some(MetricSummary {
        name: metric.name.clone(),
        count: sketch.count(),
        mean: sketch.mean()?,
        min: sketch.min()?,
        max: sketch.max()?,
        p50: sketch.quantile(0.5)?,
        p90: sketch.quantile(0.9)?,
        p95: sketch.quantile(0.95)?,
        p99: sketch.quantile(0.99)?,
        relative_error: sketch.relative_error(),
        series: Some(metric.series()).filter(|series| !series.is_empty()).map(|series| (&series).into()),
    })
}

fn latency_summary(name: MetricName<'_>, latency: &Histogram) -> Option<MetricSummary> {
    let [min, p50, p90, p95, p99, max] =
        [0.0, 0.5, 0.9, 0.95, 0.99, 1.0].map(|q| latency.quantile(q).unwrap_or_default());
    Some(MetricSummary {
        name: name.to_string(),
        count: latency.count(),
        mean: latency.mean()?,
        min,
        max,
        p50,
        p90,
        p95,
        p99,
        relative_error: Histogram::ERROR,
        series: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::samples::{at, environment, run, section};
    use crate::{Duration, records::ContainerRecord};

    fn record() -> CycleRecord {
        let logs = BTreeMap::from([(
            "switchover-load-c12-a".to_owned(),
            LogRecord { text: "done\n".into(), truncated: true, bytes: 70_000, file: None, may_be_rotated: false },
        )]);
        CycleRecord::from_status(&run(), &section(), &logs, &environment())
    }

    #[test]
    fn pending_time_is_separate_from_running_time() {
        let step = &record().phases[0].steps[0];
        assert_eq!((step.pending_seconds, step.seconds), (Some(2.5), Some(30.0)));
        assert_eq!(step.log.as_ref().unwrap().bytes, 70_000);
        let never_ran = times(Some(at(0)), None, Some(at(9)), true);
        assert_eq!(never_ran, (Some(TimeDelta::zero()), Some(TimeDelta::seconds(9))));
        let no_pod = times(Some(at(0)), None, Some(at(9)), false);
        assert_eq!(no_pod, (Some(TimeDelta::seconds(9)), None));
    }

    #[test]
    fn unknown_outcome_is_inconclusive_and_skipped_step_has_none() {
        let record = record();
        assert_eq!(record.phases[1].outcome, Outcome::Inconclusive);
        assert_eq!(record.phases[1].steps[0].outcome, Some(Outcome::Inconclusive));
        assert_eq!(record.phases[1].steps[1].outcome, None);
        let unfinished = SectionStatus { outcome: None, finished_at: None, ..section() };
        let record = CycleRecord::from_status(&run(), &unfinished, &BTreeMap::new(), &environment());
        assert_eq!((record.outcome, record.seconds), (Outcome::Inconclusive, None));
    }

    #[test]
    fn output_that_json_can_not_represent_becomes_string() {
        assert_eq!(output(&OutputValue::Number(f64::NAN)), OutputValue::Text("NaN".into()));
        assert_eq!(output(&OutputValue::Number(f64::NEG_INFINITY)), OutputValue::Text("-inf".into()));
        assert_eq!(output(&OutputValue::Number(0.5)), OutputValue::Number(0.5));
    }

    #[test]
    fn failed_step_has_command_that_repeats_it() {
        let mut failed = section();
        failed.phases[0].steps[0].state = StepState::Failed;
        let record = CycleRecord::from_status(&run(), &failed, &BTreeMap::new(), &environment());
        assert_eq!(
            record.phases[0].steps[0].reproduce.as_deref(),
            Some(
                "kubectl soak reproduce switchover activation/load --namespace soak --attempt 1 --cycle 12 | kubectl create -f -"
            )
        );
        assert_eq!(record.phases[1].steps[0].reproduce, None);
    }

    #[test]
    fn details_of_steps_can_be_added() {
        let is_load = |phase: &str, step: &str| phase == "activation" && step == "load";
        let container = ContainerRecord { image: "load:1".into(), ..ContainerRecord::default() };
        let record = record()
            .with_specs(|phase, step| is_load(phase, step).then(|| ("pod".to_owned(), Duration::from_secs(90))))
            .with_containers([("switchover-load-c12-a".to_owned(), container.clone())].into());
        let step = &record.phases[0].steps[0];
        assert_eq!((step.kind.as_deref(), step.timeout_seconds), (Some("pod"), Some(90.0)));
        assert_eq!(step.container, Some(container));
        assert_eq!(record.phases[1].steps[0].kind, None);
    }
}
