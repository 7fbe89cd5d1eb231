//! Metrics of runs. They are updated after each successful status write, so that rejected writes are not counted.

use std::collections::BTreeSet;

use chrono::{DateTime, TimeDelta, Utc};
use kube::ResourceExt;
use tracing::warn;

use super::prepare::plans::PlanResult;
use crate::telemetry::{Metrics, RunView, Timed};
use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::{Outcome, OutputValue, SectionKind, SectionStatus, StepState},
    spec::{monitor::Severity, step::InjectStep},
};
use soak_plan::run::StepPlan;

const SECTIONS: [SectionKind; 3] = [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup];

/// Metrics of one run.
pub struct RunMetrics<'a> {
    metrics: &'a Metrics,
    plan: &'a PlanResult,
    namespace: String,
    name: String,
    schedule: &'a str,
}

impl<'a> RunMetrics<'a> {
    /// `schedule` is the name of the schedule that controls the run, or an empty string.
    pub fn new(metrics: &'a Metrics, plan: &'a PlanResult, run: &SoakRun, schedule: &'a str) -> Self {
        Self { metrics, plan, namespace: run.namespace().unwrap_or_default(), name: run.name_any(), schedule }
    }

    /// Exports a run that has no series, such as a finished one after a restart of the operator.
    pub fn restore(&self, status: &RunState) {
        if !self.exists() {
            self.set_state(status);
        }
    }

    /// Updates the metrics after a change of the status.
    pub fn record_transition(&self, before: &RunState, after: &RunState) {
        self.set_state(after);
        if after.attempt == before.attempt {
            for finished in after.recent_cycles.iter().filter(|finished| finished.number > before.cycles.completed) {
                self.metrics.record_cycle(&self.namespace, &self.name, finished.outcome.as_str());
                if finished.outcome == Outcome::Succeeded {
                    let duration = TimeDelta::try_milliseconds(finished.duration_milliseconds);
                    self.observe(Timed::Cycle, duration.map(TimeDelta::as_seconds_f64));
                }
            }
        }
        self.record_alerts(before, after);
        let Some(current) = &after.current_section else { return };
        let previous =
            before.current_section.as_ref().filter(|it| (it.section, it.cycle) == (current.section, current.cycle));
        self.record_durations(previous, current);
        self.record_failures(previous, current);
    }

    fn exists(&self) -> bool {
        self.metrics.has_run(&self.namespace, &self.name)
    }

    fn steps(&self, sections: &[SectionKind]) -> impl Iterator<Item = &'a StepPlan> {
        let plan = self.plan.as_deref().ok();
        sections
            .iter()
            .flat_map(move |it| plan.into_iter().flat_map(|plan| plan.section(*it)))
            .flat_map(|phase| &phase.steps)
    }

    fn observe(&self, timed: Timed<'_>, seconds: Option<f64>) {
        self.metrics.observe(&self.namespace, &self.name, timed, seconds);
    }

    fn set_state(&self, status: &RunState) {
        let is_new = !self.exists();
        let faults = self.steps(&SECTIONS).filter(|step| step.action.injection().is_some());
        let faults = Vec::from_iter(faults.map(|step| step.path.as_str()).collect::<BTreeSet<_>>());
        self.metrics.set_run(&self.namespace, &self.name, RunView { status, schedule: self.schedule, faults: &faults });
        if is_new && self.exists() {
            self.initialize_counters(status, &faults);
        }
    }

    /// Starts the counters and histograms at 0, so that their first events are visible as an increase.
    fn initialize_counters(&self, status: &RunState, faults: &[&str]) {
        let outcomes = [Outcome::Succeeded, Outcome::Failed, Outcome::Inconclusive].map(Outcome::as_str);
        let Ok(plan) = self.plan else { return };
        let all = Severity::ALL.map(Severity::as_str);
        let severities: &[&'static str] = if plan.monitors.is_empty() { &[] } else { &all };
        let kinds = self.steps(&SECTIONS).map(|step| step.action.kind());
        let failures = kinds.flat_map(|kind| common_failures(kind).iter().map(move |reason| (kind, reason.as_str())));
        self.metrics.initialize_run(&self.namespace, &self.name, &outcomes, severities, failures);
        if !status.phase.is_final() {
            let phases = plan.section(SectionKind::Cycle).iter().map(|phase| Timed::Phase(&phase.name));
            let steps = self.steps(&[SectionKind::Cycle]).map(|step| Timed::Step(&step.path));
            let recoveries = faults.iter().map(|fault| Timed::Recovery(fault));
            [Timed::Cycle]
                .into_iter()
                .chain(phases)
                .chain(recoveries)
                .chain(steps)
                .for_each(|it| self.observe(it, None));
        }
    }

    fn record_alerts(&self, before: &RunState, after: &RunState) {
        let previous: Vec<_> = before.alerts.iter().flat_map(|alerts| &alerts.items).collect();
        for alert in after.alerts.iter().flat_map(|alerts| &alerts.items).filter(|alert| alert.fired_at.is_some()) {
            let known = previous.iter().any(|old| {
                (&old.monitor, &old.alert, &old.subject, old.fired_at)
                    == (&alert.monitor, &alert.alert, &alert.subject, alert.fired_at)
            });
            if !known {
                self.metrics.record_alert(&self.namespace, &self.name, alert.severity.as_str());
            }
        }
    }

    /// Records the durations of the phases and steps that have just succeeded.
    fn record_durations(&self, previous: Option<&SectionStatus>, current: &SectionStatus) {
        let seconds = |from: DateTime<Utc>, until: DateTime<Utc>| (until - from).as_seconds_f64().max(0.0);
        for (index, phase) in current.phases.iter().enumerate() {
            let old = previous.and_then(|section| section.phases.get(index));
            if old.is_some_and(|old| old.outcome.is_some()) {
                continue;
            }
            if let (Some(finished), Some(Outcome::Succeeded)) = (phase.finished_at, phase.outcome) {
                self.observe(Timed::Phase(&phase.name), Some(seconds(phase.first_started_at, finished)));
            }
            for (index, step) in phase.steps.iter().enumerate().filter(|(_, step)| step.state == StepState::Succeeded) {
                if old.and_then(|old| old.steps.get(index)).is_some_and(|old| old.finished_at == step.finished_at) {
                    continue;
                }
                if let (Some(from), Some(until), SectionKind::Cycle) =
                    (step.started_at, step.finished_at, current.section)
                {
                    self.observe(Timed::Step(&step.name), Some(seconds(from, until)));
                }
                if let Some(recovery) = step.outputs.get(InjectStep::TIME_TO_RECOVER).and_then(OutputValue::as_number) {
                    self.observe(Timed::Recovery(&step.name), Some(recovery));
                }
            }
        }
    }

    /// Counts and logs new failures of step attempts, including those that were retried.
    fn record_failures(&self, previous: Option<&SectionStatus>, current: &SectionStatus) {
        for phase in &current.phases {
            // Names of steps are unique only within a phase.
            let old_phase = previous.and_then(|section| section.phases.iter().find(|old| old.name == phase.name));
            for step in &phase.steps {
                let old = old_phase.and_then(|phase| phase.steps.iter().find(|old| old.name == step.name));
                let step_plan =
                    self.plan.as_ref().ok().and_then(|plan| plan.step(current.section, &phase.name, &step.name));
                let kind = step_plan.map_or("unknown", |step_plan| step_plan.action.kind());
                let failed = |attempt: u32, reason: &str, detail: &str| {
                    self.metrics.record_step_failure(&self.namespace, &self.name, kind, reason);
                    let (cycle, phase, step) = (current.cycle, &phase.name, &step.name);
                    warn!(cycle, phase, step, attempt, reason, detail, "step attempt failed");
                };
                let was_failed = old.filter(|old| old.state == StepState::Failed);
                let counted = old.and_then(|old| old.previous_attempts.last()).map_or(0, |past| past.attempt);
                let counted = was_failed.map_or(counted, |old| counted.max(old.attempt));
                for past in step.previous_attempts.iter().filter(|past| past.attempt > counted) {
                    failed(past.attempt, &past.reason, &past.message);
                }
                if step.state == StepState::Failed && was_failed.is_none() {
                    failed(step.attempt, &step.reason, &step.message);
                }
            }
        }
    }
}

/// Returns the most common reasons for which steps of a kind fail.
fn common_failures(kind: &str) -> &'static [Reason] {
    match kind {
        "pod" | "job" => &[Reason::NonZeroExit, Reason::OomKilled, Reason::Timeout],
        "wait" | "resource" => &[Reason::ConditionFailed, Reason::Timeout],
        "http" => &[Reason::Timeout, Reason::UnexpectedResponse],
        "load" => &[Reason::LoadFailed, Reason::Timeout],
        _ => &[Reason::Timeout],
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use soak_plan::Plan;

    #[test]
    fn counters_of_new_run_start_at_zero() {
        let run: SoakRun = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "r", "namespace": "n"},
            "spec": {"serviceAccountName": "soak", "cycles": 1, "monitors": [{"name": "m", "podHealth": {}}],
                "phases": [{"name": "p", "steps": [{"name": "s", "pod": {"image": "i"}}]}]},
        }))
        .unwrap();
        let (metrics, plan): (_, PlanResult) = (Metrics::new("1"), Ok(Arc::new(Plan::parse(&run.spec).unwrap())));
        RunMetrics::new(&metrics, &plan, &run, "").record_transition(&RunState::default(), &RunState::default());
        let text = metrics.render().unwrap();
        for series in [
            r#"soak_cycles_total{namespace="n",outcome="Failed",run="r",run_namespace="n"} 0"#,
            r#"soak_alerts_fired_total{namespace="n",run="r",run_namespace="n",severity="Critical"} 0"#,
            r#"soak_step_failures_total{kind="pod",reason="NonZeroExit"} 0"#,
        ] {
            assert!(text.lines().any(|line| line == series), "{series}: {text}");
        }
    }
}
