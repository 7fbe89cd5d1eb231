//! Adds a finished section to the totals of the run: counters, metrics and recent cycles.

use chrono::{DateTime, Utc};

use crate::{
    Context, faults, monitor, roles,
    run::{hold, phase::adaptive},
    signals,
    verdict::{self, checks, findings},
};
use soak_analysis::Sketch;
use soak_api::{
    MetricName, Reason, RequestFigure, RunState,
    checkpoint::{
        CycleSummary, Failure, MAX_LAST_OUTPUTS, MAX_METRICS, Metric, Outcome, OutputValue, RECENT_CYCLES, SectionKind,
        SectionStatus, StepStatus,
    },
    names::event,
    records::{CycleRecord, MetricValues},
    text,
};
use soak_plan::{Effect, ObjectEventType, Plan, run::classify::is_infrastructure};

/// Number of the first failed cycles whose records stay. Later failures are often only their consequences.
const FIRST_FAILURES: u32 = 5;

/// Adds a section whose record is stored.
pub(crate) fn add_section(plan: &Plan, section: SectionStatus, status: &mut RunState, context: &mut Context<'_>) {
    let outcome = section.outcome.unwrap_or(Outcome::Inconclusive);
    let record = findings::record(plan, &section, status, context.now);
    monitor::archive_section(plan, section.finished_at.unwrap_or(context.now), status, context);
    // A cycle without a record doesn't count.
    if section.section != SectionKind::Cycle || context.observations.record.digest().is_some() {
        findings::add_section(plan, &record, status.incidents.get_or_insert_default());
    }
    match section.section {
        SectionKind::Setup => {
            status.setup_completed = outcome == Outcome::Succeeded;
            let steps = section.phases.into_iter().flat_map(|phase| phase.steps);
            status.setup_steps = steps.map(keep_readable_fields).collect();
            if !status.setup_completed && status.termination.is_none() {
                let failure = section.failure.unwrap_or_default();
                let mut reason = Reason::SetupFailed;
                let mut message = format!("the setup failed: {}: {}", failure.reason, failure.message);
                if failure.reason == Reason::DisturbedByInspector
                    && let Some(signal) = signals::describe_worst(status)
                {
                    reason = Reason::Inconclusive;
                    message = format!("{signal}; {message}");
                }
                crate::terminate_for(*failure.cause, status, reason, &message, context);
            }
        }
        SectionKind::Cleanup => {
            status.cleanup_completed = true;
            status.cleanup_failure = section.failure;
        }
        SectionKind::Cycle => add_cycle(plan, &section, &record, status, context),
    }
}

/// Removes what expressions can't read, because the status keeps the step until the end of the run.
fn keep_readable_fields(StepStatus { name, outputs, state, attempt, reason, exit_code, .. }: StepStatus) -> StepStatus {
    StepStatus { name, outputs, state, attempt, reason, exit_code, ..StepStatus::default() }
}

fn add_cycle(
    plan: &Plan,
    section: &SectionStatus,
    record: &CycleRecord,
    status: &mut RunState,
    context: &mut Context<'_>,
) {
    let outcome = record.outcome;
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
        Outcome::Inconclusive => {
            counts.inconclusive += 1;
            let is_skipped = section.failure.as_ref().is_some_and(|it| it.reason == Reason::AllStepsSkipped);
            status.cycles_without_proof += u32::from(!is_skipped);
        }
    }
    let infrastructure_failure =
        section.failure.as_ref().filter(|it| outcome == Outcome::Failed && is_infrastructure(it));
    status.infrastructure_failures += u32::from(infrastructure_failure.is_some());
    status.failing_since = match (infrastructure_failure, status.recent_cycles.last()) {
        (Some(_), None) => Some(section.started_at),
        (Some(failure), Some(last)) if last.failure.as_ref().is_some_and(|it| it.reason == failure.reason) => {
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
        failure: section.failure.clone().map(|it| Failure { message: text::cut(&it.message, text::MESSAGE), ..it }),
        started_at: section.started_at,
        duration_milliseconds: (finished - section.started_at).num_milliseconds().max(0),
        digest,
    });
    if outcome == Outcome::Succeeded {
        status.succeeded_at = Some(finished);
    }
    status.last_outputs = numeric_outputs(section).take(MAX_LAST_OUTPUTS).collect();
    // The intervals take too long to compute them in each decision.
    verdict::update_success_rate(plan, status);
    // Reports get the same measurements from the stored record.
    let measurements = record.measurements();
    status.history.add(record);
    // The status of each load has its latencies, with a higher precision.
    let is_latency = |metric: &str| MetricName::parse(metric).figure() == Some(RequestFigure::Latency);
    let summarized = measurements.iter().filter(|it| !it.values.is_empty() && !is_latency(&it.metric));
    summarized.for_each(|it| record_metric(status, it, section.started_at));
    faults::count_tested(plan, section, status);
    adaptive::settle(plan, section, status);
    checks::add_cycle(plan, section, &measurements, status, context);
    roles::swap_roles(plan, outcome, status, context);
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

fn numeric_outputs(cycle: &SectionStatus) -> impl Iterator<Item = (String, f64)> {
    cycle.phases.iter().flat_map(|phase| &phase.steps).flat_map(|step| {
        step.outputs.iter().filter_map(|(name, value)| {
            let number =
                if let OutputValue::Bool(is_true) = value { f64::from(*is_true) } else { value.as_number()? };
            number.is_finite().then(|| (text::cut(&format!("{}.{name}", step.name), 160), number))
        })
    })
}

fn record_metric(status: &mut RunState, measurement: &MetricValues, at: DateTime<Utc>) {
    let name = text::cut(&measurement.metric, 160);
    let metric = match status.metrics.iter().position(|metric| metric.name == name) {
        Some(index) => &mut status.metrics[index],
        None if status.metrics.len() < MAX_METRICS => {
            status.metrics.push_mut(Metric { name, sketch: String::new(), series: String::new() })
        }
        None => return,
    };
    // A sketch that can't be parsed starts again. The records of the cycles still have all values.
    let mut sketch: Sketch = metric.sketch.parse().unwrap_or_default();
    sketch.merge(&measurement.values.iter().copied().collect());
    metric.sketch = sketch.to_string();
    let mut series = metric.series();
    series.record(at.timestamp_millis(), measurement.mean().unwrap_or_default());
    metric.series = series.to_text();
}

/// Requests the deletion of records that exceed the retention. An object store keeps all records.
fn apply_retention(plan: &Plan, cycle: u32, outcome: Outcome, status: &mut RunState, context: &mut Context<'_>) {
    if plan.max_pending_records.is_some() {
        return;
    }
    let first_failures = FIRST_FAILURES.min(plan.retention.failed / 2).min(status.cycles.failed);
    let (stored, limit, protected) = match outcome {
        Outcome::Succeeded => (&mut status.records.succeeded, plan.retention.succeeded, 0),
        Outcome::Failed | Outcome::Inconclusive => (&mut status.records.failed, plan.retention.failed, first_failures),
    };
    let [limit, protected] = [limit, protected].map(|count| usize::try_from(count).unwrap_or(usize::MAX));
    if outcome == Outcome::Failed && status.cycles.failed == first_failures {
        // The list starts with the first failures, so that inconclusive cycles don't take their places.
        stored.insert(protected.saturating_sub(1).min(stored.len()), cycle);
    } else {
        stored.push(cycle);
    }
    if stored.len() > limit {
        let dropped = stored.drain(protected..protected + stored.len() - limit).collect();
        context.request(Effect::DeleteRecords(dropped));
    }
}
