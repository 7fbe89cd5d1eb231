//! Computes the data of a report from the records.
//!
//! This folder may use the records and the document. It writes no sentences.

pub(crate) mod cpu_profiles;
pub(crate) mod failures;
pub(crate) mod fault_periods;
pub(crate) mod leaks;
mod load_timeline;
mod loads;
pub(crate) mod monitors;
pub(crate) mod profiles;
pub(crate) mod series;
pub(crate) mod statistics;
pub(crate) mod trend;
pub(crate) mod whole_run;

use super::{
    document::{Report, has_succeeded},
    records::{self, RunRecords},
};
use soak_analysis::{load::MAX_THRESHOLDS, success_interval};
use soak_api::{
    RunState,
    checkpoint::{CycleCounts, RunPhase},
    records::{SuccessRate, SummaryRecord, Verdict, find_untested},
    spec::{
        criteria::{MAX_CHECKS, MAX_COVERAGE},
        load::MAX_LOADS,
        monitor::MAX_USAGE_MONITORS,
    },
};

/// Returns a report without its sentences.
pub(crate) fn analyze(run: &RunRecords, baseline: Option<&RunRecords>) -> Report {
    let all = series::series(&run.cycles);
    let cycles = run.counts();
    let before = baseline.map_or_default(|records| series::series(&records.cycles));
    let significance = statistics::significance(run, baseline.is_some());
    let samples = run.summary.as_ref().map_or(&[][..], |summary| &summary.monitors);
    let mut report = Report {
        run: run.run.clone(),
        verdict: verdict(run),
        started_at: run
            .summary
            .as_ref()
            .map_or_else(|| run.sections().next().map(|it| it.started_at), |it| it.started_at),
        finished_at: run.summary.as_ref().and_then(|summary| summary.finished_at),
        seconds: run.summary.as_ref().and_then(|summary| summary.seconds),
        stored: run.cycles.len(),
        corrupt_records: run.corrupt_records.clone(),
        success_rate: success_rate(run, &cycles),
        checks: run
            .summary
            .iter()
            .flat_map(|summary| &summary.checks)
            .take(MAX_CHECKS + MAX_USAGE_MONITORS + MAX_COVERAGE + MAX_LOADS * MAX_THRESHOLDS)
            .cloned()
            .collect(),
        significance,
        metrics: whole_run::metrics(run, statistics::describe_metrics(&all, significance), significance),
        images: whole_run::images(run),
        failures: failures::group_failures(run),
        inconclusive_failures: failures::group_inconclusive_failures(run),
        tolerated_failures: failures::group_tolerated_failures(run),
        steps: failures::unreliable_steps(run),
        cycles_with_outage: run.cycles.iter().filter(|it| it.phases.iter().any(|phase| phase.had_outage)).count(),
        missing_faults: failures::find_missing_faults(run),
        correlations: failures::find_correlations(run, significance),
        baseline: baseline
            .map(|records| statistics::compare_with_baseline(run, &cycles, &all, records, &before, significance)),
        alerts: run.summary.iter().flat_map(|summary| summary.alerts.clone()).collect(),
        loads: loads::describe(run, significance),
        monitors_without_samples: monitors::without_samples(samples),
        monitors: monitors::describe_monitors(samples, run.summary.as_ref().map_or(&[], |it| &it.checks), significance),
        usage: monitors::describe_usage(samples, significance),
        provenance: run.summary.as_ref().and_then(|summary| summary.provenance.clone()),
        environment: records::environment(run),
        cycles,
        ..Report::default()
    };
    report.faults = whole_run::faults(run, &report);
    report.no_verdict = report.verdict.is_missing(report.cycles.completed);
    if has_succeeded(&report) && report.cycles.completed > 0 {
        let loads: Vec<_> = records::summarized(run).collect();
        report.not_tested = find_untested(&loads, !report.faults.is_empty(), &report.checks);
        report.not_tested.extend(run.summary.iter().flat_map(|summary| summary.not_tested.clone()));
    }
    report.recurrence = run.summary.as_ref().and_then(|summary| summary.recurrence.clone());
    report
}

/// Returns a summary of an active run, based on its status.
pub fn partial_summary(run: &RunRecords, status: &RunState) -> SummaryRecord {
    let summary = SummaryRecord::from_status(run.run.clone(), status);
    // The status of an older release has no figures.
    let success_rate = summary.success_rate.or_else(|| calculate_rate(&status.cycles));
    SummaryRecord { success_rate, environment: records::environment(run), ..summary }
}

pub(super) fn verdict(run: &RunRecords) -> Verdict {
    run.summary.as_ref().map_or_else(
        || Verdict {
            phase: RunPhase::Running,
            reason: "Running".into(),
            message: "The run attempt has not finished, or its summary was deleted".into(),
            ..Verdict::default()
        },
        |summary| Verdict {
            message: soak_api::text::without_colors(&summary.verdict.message),
            ..summary.verdict.clone()
        },
    )
}

fn success_rate(run: &RunRecords, counts: &CycleCounts) -> Option<SuccessRate> {
    if let Some(summary) = &run.summary {
        return summary.success_rate;
    }
    calculate_rate(counts)
}

fn calculate_rate(counts: &CycleCounts) -> Option<SuccessRate> {
    let (passed, trials) = (u64::from(counts.succeeded), u64::from(counts.succeeded) + u64::from(counts.failed));
    let confidence = statistics::CONFIDENCE;
    let interval = success_interval(passed, trials, confidence)?;
    let share = f64::from(counts.succeeded) / f64::from(counts.succeeded + counts.failed);
    Some(SuccessRate { rate: share, lower: interval.low, upper: interval.high, confidence })
}
