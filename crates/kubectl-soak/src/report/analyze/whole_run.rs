//! Results over all cycles. They come from the summary where the retention has deleted records.

use std::{borrow::Cow, collections::BTreeSet};

use super::{monitors, series::unit, statistics::describe_drift};
use crate::report::{
    document::{Estimate, FaultSummary, MetricReport, Report},
    records::RunRecords,
};
use soak_api::{
    MetricName,
    checkpoint::MAX_METRICS,
    records::{CycleHistory, FaultCounts, MAX_IMAGES, MetricSummary, StepRecord},
    spec::step::InjectStep,
};

/// Returns the counts over all cycles. Summaries of older releases have none, so the stored cycles then stand in.
pub(crate) fn history(run: &RunRecords) -> Cow<'_, CycleHistory> {
    match run.summary.as_ref().map(|summary| &summary.history) {
        Some(history) if !run.is_complete() && history.cycles() == u64::from(run.completed_cycles()) => {
            Cow::Borrowed(history)
        }
        _ => {
            let mut history = CycleHistory::default();
            run.cycles.iter().for_each(|cycle| history.add(cycle));
            Cow::Owned(history)
        }
    }
}

/// Returns the metrics of the summary if records are missing.
pub(crate) fn summarized_metrics(run: &RunRecords) -> impl Iterator<Item = &MetricSummary> {
    run.summary.iter().filter(|_| !run.is_complete()).flat_map(|summary| &summary.metrics).take(4 * MAX_METRICS)
}

/// Replaces the statistics of the stored cycles with those of all cycles.
pub(crate) fn metrics(run: &RunRecords, mut metrics: Vec<MetricReport>, significance: f64) -> Vec<MetricReport> {
    let series = summarized_metrics(run).filter_map(|metric| Some(vec![(metric.series.as_ref()?, None)]));
    let mut drifts = monitors::find_drifts(series, significance).into_iter();
    for MetricSummary { name, count, mean, min, max, p50, p90, p95, p99, series, .. } in summarized_metrics(run) {
        let index = metrics.iter().position(|metric| metric.name == *name).unwrap_or_else(|| {
            metrics.push(MetricReport::default());
            metrics.len() - 1
        });
        let [p50, p90, p95, p99] = [p50, p90, p95, p99].map(|value| Estimate { value: *value, low: None, high: None });
        let drift = series.as_ref().and_then(|_| drifts.next()).map_or(metrics[index].drift, |it| describe_drift(&it));
        metrics[index] = MetricReport {
            name: name.clone(),
            unit: unit(name).to_owned(),
            count: usize::try_from(*count).unwrap_or(usize::MAX),
            mean: *mean,
            min: *min,
            max: *max,
            p50,
            p90,
            p95,
            p99,
            outliers: Vec::new(),
            drift,
        };
    }
    metrics
}

/// Describes each fault that was injected. `report` must have its metrics.
pub(crate) fn faults(run: &RunRecords, report: &Report) -> Vec<FaultSummary> {
    let history = history(run);
    let sum =
        |count: fn(&soak_api::records::Period) -> u32| history.periods.iter().map(count).fold(0, u32::saturating_add);
    let (ended, failed) = (sum(|it| it.cycles.saturating_sub(it.inconclusive)), sum(|it| it.failed));
    let describe = |counts: &FaultCounts| {
        let name = MetricName::Output { step: &counts.step, output: InjectStep::TIME_TO_RECOVER };
        let recovery = report.metrics.iter().find(|metric| MetricName::parse(&metric.name) == name);
        FaultSummary {
            counts: counts.clone(),
            other_cycles: ended.saturating_sub(counts.cycles),
            other_failed_cycles: failed.saturating_sub(counts.failed_cycles),
            lacks_recovery: lacks_recovery(run, counts),
            median_recovery_seconds: recovery.map(|metric| metric.p50.value),
            max_recovery_seconds: recovery.map(|metric| metric.max),
            median_after_revert_seconds: median_after_revert(run, counts),
        }
    };
    history.faults.iter().map(describe).collect()
}

/// Returns whether a fault has waited for no recovery, or whether a load has mostly failed after it.
fn lacks_recovery(run: &RunRecords, fault: &FaultCounts) -> bool {
    let phases = run.cycles.iter().flat_map(|cycle| &cycle.phases).filter(|phase| phase.name == fault.phase);
    let is_unchecked =
        phases.flat_map(|phase| &phase.steps).any(|step| step.name == fault.step && step.ignores_recovery);
    let impacts = run.cycles.iter().flat_map(|cycle| &cycle.loads).flat_map(|load| &load.faults);
    let mut own = impacts.filter(|impact| impact.phase == fault.phase && impact.step == fault.step);
    // Failures that end leave ten seconds of successes.
    is_unchecked || own.any(|impact| impact.after.failure_rate().is_some_and(|rate| rate > 0.9))
}

/// Returns the median time from the revert of a fault to the recovery.
fn median_after_revert(run: &RunRecords, fault: &FaultCounts) -> Option<f64> {
    let phases = run.cycles.iter().flat_map(|cycle| &cycle.phases).filter(|phase| phase.name == fault.phase);
    // The outputs of a repeated injection combine different faults.
    let steps = phases
        .flat_map(|phase| &phase.steps)
        .filter(|it| it.name == fault.step && !it.outputs.contains_key(InjectStep::INJECTIONS));
    let after_revert = |step: &StepRecord| {
        let (fault, recovery) = (step.fault()?, step.outputs.get(InjectStep::TIME_TO_RECOVER)?.as_number()?);
        Some((recovery - (fault.reverted_at? - fault.injected_at).as_seconds_f64()).max(0.0))
    };
    let mut times: Vec<f64> = steps.filter_map(after_revert).collect();
    times.sort_unstable_by(f64::total_cmp);
    times.get(times.len().checked_sub(1)? / 2).copied()
}

/// Returns the images of the system under test.
pub(crate) fn images(run: &RunRecords) -> Vec<String> {
    if let Some(summary) = run.summary.as_ref().filter(|summary| !summary.images.is_empty()) {
        return summary.tested_images();
    }
    let snapshots = run.summary.iter().flat_map(|summary| &summary.snapshots).flat_map(|snapshot| &snapshot.objects);
    let evidence = run.sections().flat_map(|it| &it.evidence).chain(run.summary.iter().flat_map(|it| &it.evidence));
    let containers = evidence.flat_map(|it| &it.pods).flat_map(|pod| &pod.containers);
    // A release is rolled back before the last snapshot.
    let phases = run.summary.iter().flat_map(|summary| &summary.monitors).flat_map(|monitor| &monitor.phases);
    let measured = phases.map(|phase| &phase.image).filter(|image| !image.is_empty());
    let all: BTreeSet<&String> =
        snapshots.flat_map(|it| &it.images).chain(containers.map(|it| &it.image)).chain(measured).collect();
    all.into_iter().take(MAX_IMAGES).cloned().collect()
}
