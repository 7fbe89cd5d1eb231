//! Metrics of runs. They are updated after each successful status write, so that rejected writes are not counted.

use std::time::{Duration, SystemTime};

use kube::ResourceExt;
use tracing::warn;

use super::plans::PlanResult;
use crate::telemetry::Metrics;
use soak_api::{
    SoakRun,
    monitor::Severity,
    names::reason,
    status::{AlertState, Outcome, OutputValue, SectionKind, SectionStatus, SoakRunStatus, StepState, StepStatus},
};

/// Updates the metrics of a run after a change of its status.
pub fn record_transition(
    metrics: &Metrics,
    plan: &PlanResult,
    run: &SoakRun,
    before: &SoakRunStatus,
    after: &SoakRunStatus,
) {
    let (namespace, name) = (run.namespace().unwrap_or_default(), run.name_any());
    let cycle = after
        .current_section
        .as_ref()
        .map_or(after.cycles.completed, |section| section.cycle.max(after.cycles.completed));
    if !metrics.has_run(&namespace, &name) {
        initialize_counters(metrics, plan, &namespace, &name);
    }
    metrics.set_current_cycle(&namespace, &name, cycle);
    metrics.set_loads(&namespace, &name, &after.loads);
    if after.attempt == before.attempt && after.cycles.completed > before.cycles.completed {
        for finished in after.recent_cycles.iter().filter(|finished| finished.number > before.cycles.completed) {
            metrics.record_cycle(&namespace, &name, finished.outcome.as_str());
            if finished.outcome == Outcome::Succeeded {
                let ended_at = finished.started_at + chrono::TimeDelta::milliseconds(finished.duration_milliseconds);
                metrics.record_cycle_success(&namespace, &name, SystemTime::from(ended_at));
            }
        }
    }
    record_alerts(metrics, &namespace, &name, before, after);
    let (Some(current), previous_key) =
        (&after.current_section, before.current_section.as_ref().map(|section| (section.section, section.cycle)))
    else {
        return;
    };
    let previous = before.current_section.as_ref().filter(|_| previous_key == Some((current.section, current.cycle)));
    record_phases(metrics, &namespace, &name, previous, current);
    record_failures(metrics, plan, previous, current);
    if current.outcome.is_some()
        && previous.is_none_or(|section| section.outcome.is_none())
        && current.section == SectionKind::Cycle
    {
        let outputs: Vec<(String, f64)> = steps(current)
            .flat_map(|step| {
                step.outputs.iter().filter_map(move |(output, value)| {
                    Some((format!("{}.{output}", step.name), OutputValue::as_number(value)?))
                })
            })
            .collect();
        metrics.set_outputs(&namespace, &name, outputs.iter().map(|(output, value)| (output.as_str(), *value)));
    }
}

/// Initializes the counters of a run with 0, so that the first failure is visible as an increase.
fn initialize_counters(metrics: &Metrics, plan: &PlanResult, namespace: &str, name: &str) {
    let outcomes = [Outcome::Succeeded, Outcome::Failed, Outcome::Inconclusive].map(Outcome::as_str);
    let Ok(plan) = plan else { return };
    let all = Severity::ALL.map(Severity::as_str);
    let severities: &[&'static str] = if plan.monitors.is_empty() { &[] } else { &all };
    let phases =
        [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup].into_iter().flat_map(|it| plan.section(it));
    let kinds = phases.flat_map(|phase| &phase.steps).map(|step| step.action.kind());
    let failures = kinds.flat_map(|kind| common_failures(kind).iter().map(move |reason| (kind, *reason)));
    metrics.initialize_run(namespace, name, &outcomes, severities, failures);
}

/// Returns the most common reasons for which steps of a kind fail.
fn common_failures(kind: &str) -> &'static [&'static str] {
    match kind {
        "pod" | "job" => &[reason::NON_ZERO_EXIT, reason::OOM_KILLED, reason::TIMEOUT],
        "wait" | "resource" => &[reason::CONDITION_FAILED, reason::TIMEOUT],
        "http" => &[reason::TIMEOUT, reason::UNEXPECTED_RESPONSE],
        "load" => &[reason::LOAD_FAILED, reason::TIMEOUT],
        _ => &[reason::TIMEOUT],
    }
}

fn record_alerts(metrics: &Metrics, namespace: &str, name: &str, before: &SoakRunStatus, after: &SoakRunStatus) {
    let Some(current) = &after.alerts else { return };
    let previous: Vec<_> = before.alerts.iter().flat_map(|alerts| &alerts.items).collect();
    for severity in Severity::ALL {
        let firing =
            current.items.iter().filter(|alert| alert.severity == severity && alert.state == AlertState::Firing);
        metrics.set_alerts_firing(
            namespace,
            name,
            severity.as_str(),
            u32::try_from(firing.count()).unwrap_or(u32::MAX),
        );
    }
    for alert in current.items.iter().filter(|alert| alert.fired_at.is_some()) {
        let known = previous.iter().any(|old| {
            (&old.monitor, &old.alert, &old.subject, old.fired_at)
                == (&alert.monitor, &alert.alert, &alert.subject, alert.fired_at)
        });
        if !known {
            metrics.record_alert(namespace, name, alert.severity.as_str());
        }
    }
}

fn record_phases(
    metrics: &Metrics,
    namespace: &str,
    name: &str,
    previous: Option<&SectionStatus>,
    current: &SectionStatus,
) {
    for (index, phase) in current.phases.iter().enumerate() {
        let was_ended =
            previous.and_then(|section| section.phases.get(index)).is_some_and(|phase| phase.outcome.is_some());
        if let (Some(finished), Some(Outcome::Succeeded), false) = (phase.finished_at, phase.outcome, was_ended) {
            let took = (finished - phase.first_started_at).to_std().unwrap_or(Duration::ZERO);
            metrics.observe_phase(namespace, name, &phase.name, took);
        }
    }
}

/// Counts and logs new failures of step attempts, including those that were retried.
fn record_failures(metrics: &Metrics, plan: &PlanResult, previous: Option<&SectionStatus>, current: &SectionStatus) {
    for phase in &current.phases {
        // Names of steps are unique only within a phase.
        let old_phase = previous.and_then(|section| section.phases.iter().find(|old| old.name == phase.name));
        for step in &phase.steps {
            let old = old_phase.and_then(|phase| phase.steps.iter().find(|old| old.name == step.name));
            let step_plan = plan.as_ref().ok().and_then(|plan| plan.step(current.section, &phase.name, &step.name));
            let kind = step_plan.map_or("unknown", |step_plan| step_plan.action.kind());
            let failed = |attempt: u32, reason: &str, detail: &str| {
                metrics.record_step_failure(kind, reason);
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

fn steps(section: &SectionStatus) -> impl Iterator<Item = &StepStatus> {
    section.phases.iter().flat_map(|phase| &phase.steps)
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
        record_transition(&metrics, &plan, &run, &SoakRunStatus::default(), &SoakRunStatus::default());
        let text = metrics.render().unwrap();
        for series in [
            r#"soak_cycles_total{namespace="n",outcome="Failed",run="r"} 0"#,
            r#"soak_alerts_fired_total{namespace="n",run="r",severity="Critical"} 0"#,
            r#"soak_step_failures_total{kind="pod",reason="NonZeroExit"} 0"#,
        ] {
            assert!(text.lines().any(|line| line == series), "{series}: {text}");
        }
    }
}
