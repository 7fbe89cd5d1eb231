//! Results of loads for records, expressions, messages and the verdict.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::impact;
use soak_api::{
    RunState,
    checkpoint::{LoadResults, LoadStatus, OutputValue, SectionStatus},
    records::{Figures, LoadRecord},
};
use soak_plan::{
    Plan,
    run::{FAILED_REQUESTS, FAILING_SECONDS, LoadPlan},
};

/// Moves the results since the previous section into the finished one, and adds the effect of each fault to the outputs of its step.
pub(super) fn close_section(status: &mut RunState) {
    let Some(section) = &mut status.current_section else { return };
    let mut records = Vec::new();
    for load in &mut status.loads {
        let (results, windows) = (std::mem::take(&mut load.section), std::mem::take(&mut load.faults));
        if results == LoadResults::default() {
            continue;
        }
        let record = records.push_mut(LoadRecord::new(load, &results));
        for window in &windows {
            let steps = section.phases.iter_mut().filter(|it| it.name == window.phase).flat_map(|it| &mut it.steps);
            for step in steps.filter(|step| step.name == window.step) {
                let Some(impact) = impact::describe(window, step) else {
                    // Requests that hang have not failed yet, so a check must not judge the fault by the other cycles.
                    step.has_unread_outputs |= window.was_unanswered && step.fault().is_some();
                    continue;
                };
                // A fault affects all loads at the same time.
                let earlier = |name| step.outputs.get(name).and_then(OutputValue::as_number).unwrap_or(0.0);
                let seconds = earlier(FAILING_SECONDS).max(impact.failing_seconds);
                let earlier =
                    if let Some(OutputValue::Integer(count)) = step.outputs.get(FAILED_REQUESTS) { *count } else { 0 };
                step.outputs.insert(
                    FAILED_REQUESTS.into(),
                    OutputValue::Integer(earlier.saturating_add_unsigned(impact.failed_requests)),
                );
                step.outputs.insert(FAILING_SECONDS.into(), OutputValue::Number(seconds));
                record.faults.push(impact);
            }
        }
    }
    section.loads = Some(records);
}

/// Returns the variable `loads` with the figures of a section so far.
pub(crate) fn variable(plan: &Plan, status: &RunState, section: &SectionStatus) -> Value {
    let describe = |LoadPlan { name, .. }: &LoadPlan| {
        let record = match &section.loads {
            Some(records) => records.iter().find(|record| record.name == *name).cloned(),
            None => status.load(name).map(|load| LoadRecord::new(load, &load.section)),
        };
        let record = record.unwrap_or_default();
        let by_name = record.selections().map(|(name, it)| (name.clone(), figures(&it.figures, record.seconds)));
        let mut value = figures(&record.total.figures, record.seconds);
        value["dropped"] = record.dropped.into();
        value["missesData"] = status.load(name).is_some_and(LoadStatus::misses_data).into();
        value["byName"] = by_name.collect::<Map<_, _>>().into();
        (name.clone(), value)
    };
    plan.loads.iter().map(|load| describe(load)).collect::<Map<_, _>>().into()
}

/// Returns figures for expressions. Without a successful request, the latencies are null, so that no limit for them is met.
fn figures(figures: &Figures, seconds: f64) -> Value {
    let Figures { requests, failures, p50_seconds, p95_seconds, p99_seconds, max_seconds } = figures;
    json!({
        "requests": requests, "failures": failures,
        "failureRate": figures.failure_rate().unwrap_or(0.0), "rate": figures.rate(seconds).unwrap_or(0.0),
        "p50Seconds": p50_seconds, "p95Seconds": p95_seconds, "p99Seconds": p99_seconds, "maxSeconds": max_seconds,
    })
}

/// Returns the outputs of a `load` step.
pub(super) fn outputs(load: &LoadStatus) -> BTreeMap<String, OutputValue> {
    let Figures { requests, failures, p99_seconds, .. } = (&load.section.total()).into();
    let count = |count| Some(OutputValue::Integer(0_i64.saturating_add_unsigned(count)));
    let outputs = [
        ("requests", count(requests)),
        ("failures", count(failures)),
        ("p99Seconds", p99_seconds.map(OutputValue::Number)),
    ];
    outputs.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

/// Describes a load of `spec.loads` that is starting or stopping, or that misses a worker.
pub(crate) fn describe_activity(status: &RunState) -> Option<String> {
    status.loads.iter().find_map(|load| match load.activation.as_ref()? {
        _ if load.is_over => Some(format!("Stopping load {}", load.name)),
        activation => (!activation.message.is_empty()).then(|| format!("Load {}: {}", load.name, activation.message)),
    })
}
