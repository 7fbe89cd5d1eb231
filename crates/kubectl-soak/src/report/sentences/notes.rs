//! Notes of a report, one sentence each. They say what stands out, but neither decide nor explain the verdict.

use std::collections::BTreeMap;

use super::{
    comparison::{self, has_changed},
    drifts, format, load_periods, load_results,
};
use crate::report::{
    document::{BaselineReport, ChangeVerdict, DriftDirection, MonitorReport, Report, has_succeeded},
    records::RunRecords,
};
use soak_api::{
    MetricName,
    checkpoint::OutputValue,
    findings::FindingKind,
    spec::{criteria::Statistic, monitor::MonitorKind},
    status::injection::FaultFigures,
};
use soak_findings::words;

/// Maximum number of notes of each kind.
const MAX_NOTES: usize = 5;

/// Returns rising resources, warnings, changes, other drifts and correlations.
pub(crate) fn notes(report: &Report, run: &RunRecords) -> Vec<String> {
    let mut found = Vec::new();
    // The sentence of a failed check has its own figure for the growth.
    let drifts = find_drifts(report, run).filter(|(metric, _)| !report.has_failed(*metric, Statistic::GrowthPerHour));
    let (leaks, drifts): (Vec<_>, Vec<_>) = drifts.partition(|(metric, _)| metric.is_of_monitor());
    let sentences = |all: Vec<(_, String)>| all.into_iter().map(|(_, sentence)| sentence).take(MAX_NOTES);
    found.extend(sentences(leaks));
    found.extend(kills(run).take(MAX_NOTES));
    found.extend(load_periods::notes(report, run).into_iter().take(MAX_NOTES));
    found.extend(load_results::notes(report).into_iter().take(MAX_NOTES));
    let has_gap = |name: &String| {
        let id = words::id(FindingKind::NotTested, &format!("monitor/{name}"));
        report.findings.iter().any(|gap| gap.id == id)
    };
    found.extend(report.monitors_without_samples.iter().filter(|name| !has_gap(name)).take(MAX_NOTES).map(|name| {
        format!("Warning: the monitor {name} had no sample. If you expected some, check its query or selector.")
    }));
    if report.cycles_with_outage > 0 {
        found.push(format!(
            "The operator was down or its requests failed in {} of {} stored cycles. Statistics ignore the affected durations.",
            report.cycles_with_outage, report.stored
        ));
    }
    found.extend(report.baseline.iter().flat_map(|baseline| changes(report, baseline)));
    // In a run with faults, the counts with and without them say more.
    let steps = report.steps.iter().filter(|step| step.intermittent && report.faults.is_empty());
    found.extend(steps.take(3).map(|it| {
        format!("Step {}/{} fails intermittently: in {} of {} stored cycles.", it.phase, it.step, it.failed, it.ended)
    }));
    found.extend(sentences(drifts));
    found.extend(report.correlations.iter().filter(|it| it.on != "injection").take(3).map(|it| {
        format!(
            "Failures correlate with the {}: {} of {} with {}, {} of {} without.",
            it.on, it.failed, it.trials, it.group, it.other_failed, it.other_trials
        )
    }));
    found
}

/// Says for each fault which processes the kernel has killed for lack of memory.
fn kills(run: &RunRecords) -> impl Iterator<Item = String> {
    let mut by_step = BTreeMap::<&str, [f64; 2]>::new();
    for step in
        run.sections().flat_map(|it| &it.phases).flat_map(|phase| &phase.steps).filter(|step| step.fault().is_some())
    {
        let count = |name| step.outputs.get(name).and_then(OutputValue::as_number).unwrap_or(0.0);
        let [target, stressor] = by_step.entry(&step.name).or_default();
        (*target, *stressor) =
            (*target + count(FaultFigures::TARGET_KILLS), *stressor + count(FaultFigures::STRESSOR_KILLS));
    }
    by_step.into_iter().filter(|(_, counts)| counts.iter().any(|count| *count > 0.0)).map(|(step, counts)| {
        let [target, stressor] = counts.map(format::number);
        format!("During the fault {step}, the kernel killed processes for lack of memory: {target} of the target, and {stressor} of the stressor.")
    })
}

/// Returns the metric and the sentence of each drift that no check has reported.
fn find_drifts<'a>(report: &'a Report, run: &'a RunRecords) -> impl Iterator<Item = (MetricName<'a>, String)> {
    let usage = report.usage.iter().map(|it| (MetricName::resource(&it.monitor, &it.resource), drifts::growth(it)));
    let metrics = report.shown_metrics().map(|it| {
        let sentence = drifts::describe_drift(&it.drift, &it.unit).map(|drift| format!("{} {drift}", it.name));
        (MetricName::parse(&it.name), sentence)
    });
    // Restarts and matched lines are single events, and a monitor that falls loses no resource.
    let is_news = |it: &&MonitorReport| {
        let kind = run.monitor_of(MetricName::monitor(&it.monitor)).map(|monitor| monitor.kind);
        let is_of_pods = matches!(kind, Some(MonitorKind::PodHealth | MonitorKind::PodLogs | MonitorKind::PodLeaks));
        !is_of_pods || kind == Some(MonitorKind::PodLeaks) && it.drift.direction == DriftDirection::Rising
    };
    let monitors = report.monitors.iter().filter(is_news).map(|MonitorReport { monitor, series, unit, drift }| {
        let metric = MetricName::monitor(monitor);
        let series = if series.is_empty() { String::new() } else { format!(" ({series})") };
        (metric, drifts::describe_drift(drift, unit).map(|drift| format!("{metric}{series} {drift}")))
    });
    let found = usage.chain(metrics).chain(monitors).filter_map(|(metric, text)| Some((metric, text?)));
    found.filter_map(|(metric, text)| {
        if !report.allows(metric, Statistic::GrowthPerHour) {
            return Some((metric, text + "."));
        }
        // A success must not hide a resource that rises.
        (has_succeeded(report) && metric.is_of_monitor()).then(|| (metric, text + "; its check allows that."))
    })
}

/// Describes the changed metrics. Without such a metric, says how many could be judged.
fn changes(report: &Report, baseline: &BaselineReport) -> Vec<String> {
    let has_change_check = report.checks.iter().any(|it| it.evidence.statistic == Some(Statistic::Change));
    if baseline.metrics.iter().any(has_changed) || has_change_check {
        let rows =
            baseline.metrics.iter().filter(|row| !report.allows(MetricName::parse(&row.name), Statistic::Change));
        return rows.filter_map(|row| comparison::describe_change(row, &baseline.run.name)).take(MAX_NOTES).collect();
    }
    let parts = [
        (ChangeVerdict::Same, "changed by less than 5 %"),
        (ChangeVerdict::Unclear, "couldn't be decided"),
        (ChangeVerdict::InsufficientData, "had too few values"),
    ];
    let parts = parts.into_iter().filter_map(|(verdict, what)| {
        let count = baseline.metrics.iter().filter(|row| row.verdict == verdict).count();
        (count > 0).then(|| format!("{count} {what}"))
    });
    let parts = Some(parts.collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty());
    let parts = parts.map_or_default(|it| format!(": {it}"));
    let outliers = baseline.metrics.iter().filter_map(comparison::describe_outlier).take(MAX_NOTES);
    [format!("No metric is proven to differ from {}{parts}.", baseline.run.name)].into_iter().chain(outliers).collect()
}
