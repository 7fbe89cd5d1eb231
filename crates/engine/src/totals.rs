//! Adds a finished section to the totals of the run: counters, metrics and recent cycles.

use super::{Context, checks, clusters, faults, hold, monitor, verdict};
use soak_analysis::Sketch;
use soak_api::{
    names::{event, reason},
    status::{
        CycleSummary, MAX_METRICS, Metric, Outcome, OutputValue, PhaseStatus, RECENT_CYCLES, SectionKind,
        SectionStatus, SoakRunStatus, StepStatus,
    },
    step::InjectStep,
    text,
};
use soak_plan::{Effect, ObjectEventType, Plan, classify::is_infrastructure};

/// Adds a section whose record is stored.
pub(super) fn add_section(plan: &Plan, section: SectionStatus, status: &mut SoakRunStatus, context: &mut Context<'_>) {
    let outcome = section.outcome.unwrap_or(Outcome::Inconclusive);
    monitor::archive_section(plan, section.finished_at.unwrap_or(context.now), status, context);
    match section.section {
        SectionKind::Setup => {
            status.setup_completed = outcome == Outcome::Succeeded;
            if !status.setup_completed && status.termination.is_none() {
                let failure = section.failure.unwrap_or_default();
                super::run::terminate(
                    status,
                    soak_api::names::reason::SETUP_FAILED,
                    &format!("the setup failed: {}: {}", failure.reason, failure.message),
                    context,
                );
            }
        }
        SectionKind::Cleanup => {
            status.cleanup_completed = true;
            status.cleanup_failure = section.failure;
        }
        SectionKind::Cycle => add_cycle(plan, &section, outcome, status, context),
    }
}

fn add_cycle(
    plan: &Plan,
    section: &SectionStatus,
    outcome: Outcome,
    status: &mut SoakRunStatus,
    context: &mut Context<'_>,
) {
    let Some(digest) = context.observations.record.digest().map(str::to_owned) else { return };
    let counts = &mut status.cycles;
    counts.completed += 1;
    match outcome {
        Outcome::Succeeded => {
            counts.succeeded += 1;
            counts.consecutive_failures = 0;
        }
        Outcome::Failed => {
            counts.failed += 1;
            counts.consecutive_failures += 1;
            counts.transient_failures += u32::from(section.failure.as_ref().is_some_and(|failure| failure.transient));
            counts.failures_during_faults +=
                u32::from(section.failure.as_ref().is_some_and(|it| it.injection.is_some()));
        }
        Outcome::Inconclusive => counts.inconclusive += 1,
    }
    let infrastructure_failure =
        section.failure.as_ref().filter(|it| outcome == Outcome::Failed && is_infrastructure(it));
    status.infrastructure_failures += u32::from(infrastructure_failure.is_some());
    status.failing_since = match (infrastructure_failure, status.recent_cycles.last()) {
        (Some(_), None) => Some(section.started_at),
        (Some(failure), Some(last)) if last.reason.starts_with(&format!("{}: ", failure.reason)) => {
            status.failing_since
        }
        _ => None,
    };
    let finished = section.finished_at.unwrap_or(context.now);
    if status.recent_cycles.len() >= RECENT_CYCLES {
        status.recent_cycles.remove(0);
    }
    status.recent_cycles.push(CycleSummary {
        number: section.cycle,
        outcome,
        reason: section.failure.as_ref().map_or_else(String::new, |failure| {
            text::cut(&format!("{}: {}", failure.reason, failure.message), text::MESSAGE)
        }),
        started_at: section.started_at,
        duration_milliseconds: (finished - section.started_at).num_milliseconds().max(0),
        digest,
    });
    // The intervals take too long to compute them in each decision.
    status.success_rate = verdict::format_success_rate(plan, status);
    record_metrics(section, status);
    faults::count_tested(plan, section, status);
    checks::add_cycle(plan, section, status, context);
    clusters::swap_roles(plan, outcome, status, context);
    apply_retention(plan, section.cycle, outcome, status, context);
    status.next_cycle_at = Some(finished + plan.cooldown.as_chrono());
    if outcome == Outcome::Failed {
        hold::start(plan, section.cycle, status, context);
    }
    if outcome == Outcome::Succeeded {
        // A constant message lets Kubernetes combine the events of a long run into a series.
        context.emit_event(ObjectEventType::Normal, event::CYCLE_SUCCEEDED, "Cycle succeeded");
    }
}

/// Adds the durations of successful cycles and phases, and the numeric outputs of finished steps.
fn record_metrics(section: &SectionStatus, status: &mut SoakRunStatus) {
    // Later runs compare their checks with these metrics, and checks ignore an unaffected system.
    let had_effect = section.failure.as_ref().is_none_or(|failure| failure.reason != reason::NO_EFFECT);
    if let Some(seconds) = cycle_seconds(section).filter(|_| section.phases.iter().all(|it| !it.had_outage)) {
        record_metric(status, "cycle", seconds);
    }
    for phase in &section.phases {
        if let Some(seconds) = phase_seconds(phase).filter(|_| had_effect && !phase.had_outage) {
            record_metric(status, &format!("phases.{}", phase.name), seconds);
        }
    }
    let steps = section.phases.iter().flat_map(|phase| &phase.steps).filter(|step| step.state.has_run());
    for step in steps.filter(|step| had_effect || step.outputs.contains_key("injectedAt")) {
        for (name, value) in
            step.outputs.iter().filter_map(|(name, value)| OutputValue::as_number(value).map(|value| (name, value)))
        {
            record_metric(status, &format!("steps.{}.outputs.{name}", step.name), value);
        }
        if let Some(seconds) = seconds_since_fault(step).filter(|_| step.reason == reason::NOT_RECOVERED) {
            record_metric(status, &format!("steps.{}.outputs.{}", step.name, InjectStep::TIME_TO_RECOVER), seconds);
        }
    }
}

/// Returns the time from the start of a step's fault until the end of the step.
pub(super) fn seconds_since_fault(step: &StepStatus) -> Option<f64> {
    Some((step.finished_at? - step.outputs.get("injectedAt")?.as_time()?).as_seconds_f64())
}

/// Returns the duration of a successful cycle that no suspension has delayed.
pub(super) fn cycle_seconds(cycle: &SectionStatus) -> Option<f64> {
    let finished = cycle.finished_at.filter(|_| cycle.outcome == Some(Outcome::Succeeded))?;
    cycle.phases.iter().all(|phase| !phase.was_suspended).then(|| seconds(finished - cycle.started_at))
}

/// Returns the duration of a successful phase that no suspension has delayed. A phase whose condition is false has no duration.
pub(super) fn phase_seconds(phase: &PhaseStatus) -> Option<f64> {
    let has_run = phase.steps.iter().any(|step| step.state.has_run());
    let finished = phase.finished_at.filter(|_| has_run && phase.outcome == Some(Outcome::Succeeded))?;
    (!phase.was_suspended).then(|| seconds(finished - phase.first_started_at))
}

fn seconds(span: chrono::TimeDelta) -> f64 {
    span.as_seconds_f64().max(0.0)
}

fn record_metric(status: &mut SoakRunStatus, name: &str, value: f64) {
    let metric = match status.metrics.iter_mut().position(|metric| metric.name == name) {
        Some(index) => &mut status.metrics[index],
        None if status.metrics.len() < MAX_METRICS => {
            status.metrics.push(Metric { name: text::cut(name, 160), sketch: Sketch::default().to_string() });
            let last = status.metrics.len() - 1;
            &mut status.metrics[last]
        }
        None => return,
    };
    // A sketch that can't be parsed starts again. The records of the cycles still have all values.
    let mut sketch: Sketch = metric.sketch.parse().unwrap_or_default();
    sketch.record(value);
    metric.sketch = sketch.to_string();
}

/// Requests the deletion of records that exceed the retention. An object store keeps all records.
fn apply_retention(plan: &Plan, cycle: u32, outcome: Outcome, status: &mut SoakRunStatus, context: &mut Context<'_>) {
    if plan.max_pending_records.is_some() {
        return;
    }
    let (stored, limit) = match outcome {
        Outcome::Succeeded => (&mut status.records.succeeded, plan.retention.succeeded),
        Outcome::Failed | Outcome::Inconclusive => (&mut status.records.failed, plan.retention.failed),
    };
    stored.push(cycle);
    let excess = stored.len().saturating_sub(usize::try_from(limit).unwrap_or(usize::MAX));
    let dropped: Vec<u32> = stored.drain(..excess).collect();
    if !dropped.is_empty() {
        context.request(Effect::DeleteRecords(dropped));
    }
}
