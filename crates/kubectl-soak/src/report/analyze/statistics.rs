//! Statistics of a report.

use std::collections::BTreeMap;

use super::series::CycleSeries;
use crate::report::{
    document::{
        BaselineReport, ChangeVerdict, ComparisonReport, DriftDirection, DriftReport, Estimate, LevelStep, MetricReport,
    },
    records::{self, RunRecords, environment},
};
use soak_analysis::{
    Change, Comparison, Direction, Drift, Failures, QuantileInterval, Thresholds, quantile_interval, quantile_shares,
    success_interval,
};
use soak_api::{checkpoint::CycleCounts, records::Environment};

/// Confidence level of all intervals except that of the success rate, which the run can set.
pub(crate) const CONFIDENCE: f64 = 0.95;
/// Probability that a report, a comparison or a trend has any false finding.
pub const SIGNIFICANCE: f64 = 0.05;
/// Maximum number of outliers that a metric lists.
const MAX_OUTLIERS: usize = 50;

/// Returns the significance of each analysis of a report. The analyses that have data share [`SIGNIFICANCE`] equally.
pub(crate) fn significance(run: &RunRecords, has_baseline: bool) -> f64 {
    let monitors = || run.summary.iter().flat_map(|summary| &summary.monitors);
    let has_usage = monitors().any(|monitor| !monitor.pods.is_empty());
    let has_samples = monitors().any(|monitor| monitor.pods.is_empty());
    let optional = [has_baseline, has_usage, has_samples, run.counts().failed > 0];
    // Each report looks for drifts of durations, outputs and loads.
    SIGNIFICANCE / (1.0 + optional.into_iter().map(f64::from).sum::<f64>())
}

/// Describes a metric. Returns `None` if it has no values.
fn describe_metric(series: &CycleSeries, drift: &Drift) -> Option<MetricReport> {
    let sorted = series.sorted();
    let spread = soak_analysis::spread(&sorted)?;
    let at = |q: f64| {
        let value = series.quantile(q).unwrap_or_default();
        if series.has_histograms() {
            // The values of one cycle resemble each other, so each cycle counts as one value for the interval.
            let (low, high) = quantile_shares(series.values.len(), q, CONFIDENCE);
            let end = |share: Option<f64>| series.quantile(share?);
            return Estimate { value, low: end(low), high: end(high) };
        }
        let QuantileInterval { low, high } = quantile_interval(&series.values, &sorted, q, CONFIDENCE);
        Estimate { value, low, high }
    };
    let outliers = series.cycles.iter().zip(&series.values).filter(|(_, value)| spread.is_outlier(**value));
    Some(MetricReport {
        name: series.name.clone(),
        unit: series.unit().to_owned(),
        count: usize::try_from(series.count()).unwrap_or(usize::MAX),
        mean: series.mean()?,
        min: series.distribution.first()?.0,
        max: series.distribution.last()?.0,
        p50: at(0.5),
        p90: at(0.9),
        p95: at(0.95),
        p99: at(0.99),
        outliers: outliers.map(|(cycle, _)| *cycle).take(MAX_OUTLIERS).collect(),
        drift: describe_drift(drift),
    })
}

pub(crate) fn describe_drift(found: &Drift) -> DriftReport {
    DriftReport {
        direction: match found.direction {
            Direction::Rising => DriftDirection::Rising,
            Direction::Falling => DriftDirection::Falling,
            Direction::Settled => DriftDirection::Settled,
            Direction::NotDetected => DriftDirection::NotDetected,
            Direction::InsufficientData => DriftDirection::InsufficientData,
        },
        per_hour: found.slope.map(|slope| estimate(&slope)),
        hours: found.duration,
        observed_hours: found.slope.map(|_| found.span),
        step: match found.direction {
            Direction::Rising | Direction::Falling => found.step.map(|(before, after)| LevelStep { before, after }),
            _ => None,
        },
        growth: found.growth,
        p_value: found.p_value,
        adjusted: found.adjusted,
    }
}

/// Returns an estimate with its confidence interval.
pub(crate) fn estimate(source: &soak_analysis::Estimate) -> Estimate {
    let (low, high) = source.interval(CONFIDENCE);
    Estimate { value: source.value, low: Some(low), high: Some(high) }
}

/// Describes every metric that has values.
pub(crate) fn describe_metrics(series: &[CycleSeries], significance: f64) -> Vec<MetricReport> {
    let metrics: Vec<(&[f64], &[f64])> =
        series.iter().map(|series| (series.hours.as_slice(), series.values.as_slice())).collect();
    let drifts = soak_analysis::drifts(&metrics, significance);
    series.iter().zip(&drifts).filter_map(|(series, drift)| describe_metric(series, drift)).collect()
}

/// Compares a run with its baseline. Changed metrics come first, in descending order of their relative change.
pub(crate) fn compare_with_baseline(
    run: &RunRecords,
    counts: &CycleCounts,
    series: &[CycleSeries],
    baseline: &RunRecords,
    before: &[CycleSeries],
    significance: f64,
) -> BaselineReport {
    let cycles = baseline.counts();
    BaselineReport {
        run: baseline.run.clone(),
        success_p_value: soak_analysis::fisher_exact(failure_counts(counts), failure_counts(&cycles)),
        cycles,
        differences: differences(&environment(baseline), &environment(run)),
        metrics: compare_runs([baseline, run], [before, series], significance),
    }
}

fn failure_counts(counts: &CycleCounts) -> Failures {
    let failed = u64::from(counts.failed);
    Failures { failed, trials: failed + u64::from(counts.succeeded) }
}

/// Compares the series of two runs, the earlier one first. A load shows the figures of all its requests, as everywhere else.
pub fn compare_runs(runs: [&RunRecords; 2], series: [&[CycleSeries]; 2], significance: f64) -> Vec<ComparisonReport> {
    let mut rows = compare(series[0], series[1], significance);
    for row in &mut rows {
        let [before, after] =
            runs.map(|run| records::summarized(run).find_map(|load| records::figure(load, &row.name)));
        (row.before, row.after) = (before.or(row.before), after.or(row.after));
    }
    rows
}

/// Compares metrics by name. If only one of the runs has a metric, its result is [`ChangeVerdict::InsufficientData`].
pub fn compare(before: &[CycleSeries], after: &[CycleSeries], significance: f64) -> Vec<ComparisonReport> {
    let by_name: BTreeMap<&str, &CycleSeries> = before.iter().map(|series| (series.name.as_str(), series)).collect();
    let known = |series: &CycleSeries| after.iter().any(|other| other.name == series.name);
    let mut names: Vec<&CycleSeries> = after.iter().collect();
    let mut pairs: Vec<(Vec<&[f64]>, &[f64])> = after
        .iter()
        .map(|series| {
            (by_name.get(series.name.as_str()).map_or(Vec::new(), |old| old.runs()), series.values.as_slice())
        })
        .collect();
    for gone in before.iter().filter(|series| !known(series)) {
        names.push(gone);
        pairs.push((gone.runs(), &[]));
    }
    let found = soak_analysis::compare(&pairs, &Thresholds { significance, ..Thresholds::default() });
    let mut rows: Vec<ComparisonReport> =
        names.into_iter().zip(found).map(|(series, it)| comparison_row(series, &it)).collect();
    // The test uses one value per cycle, but the medians are those of all values, as in the table of metrics.
    for (row, new) in rows.iter_mut().zip(after) {
        let median = |series: &CycleSeries| series.quantile(0.5).filter(|_| series.has_histograms());
        row.before = by_name.get(new.name.as_str()).and_then(|old| median(old)).or(row.before);
        row.after = median(new).or(row.after);
    }
    let size = |row: &ComparisonReport| row.relative.map_or(0.0, f64::abs);
    let changed = |row: &ComparisonReport| matches!(row.verdict, ChangeVerdict::Higher | ChangeVerdict::Lower);
    let group = |row: &ComparisonReport| (!changed(row)).then_some(row.verdict);
    rows.sort_by(|a, b| group(a).cmp(&group(b)).then(size(b).total_cmp(&size(a))));
    rows
}

fn comparison_row(series: &CycleSeries, found: &Comparison) -> ComparisonReport {
    let shift = found.shift.map(|shift| estimate(&shift));
    ComparisonReport {
        name: series.name.clone(),
        unit: series.unit().to_owned(),
        count_before: found.count_before,
        count_after: found.count_after,
        before: found.median_before,
        after: found.median_after,
        mean_before: found.mean_before,
        shift,
        relative: shift
            .zip(found.mean_before.filter(|mean| *mean != 0.0))
            .map(|(shift, mean)| shift.value / mean.abs()),
        superiority: found.superiority,
        p_value: found.p_value,
        adjusted: found.adjusted,
        outlier: found.outlier,
        verdict: match found.change {
            Change::Higher => ChangeVerdict::Higher,
            Change::Lower => ChangeVerdict::Lower,
            Change::Same => ChangeVerdict::Same,
            Change::Unclear => ChangeVerdict::Unclear,
            Change::InsufficientData => ChangeVerdict::InsufficientData,
        },
    }
}

/// Returns a fraction with its confidence interval.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn estimate_share(part: usize, all: usize) -> Option<Estimate> {
    let interval = success_interval(part as u64, all as u64, CONFIDENCE)?;
    Some(Estimate { value: part as f64 / all as f64, low: Some(interval.low), high: Some(interval.high) })
}

fn differences(before: &Environment, after: &Environment) -> Vec<(String, String, String)> {
    let mut found = Vec::new();
    let mut add = |name: &str, before: &str, after: &str| {
        if before != after {
            found.push((name.to_owned(), before.to_owned(), after.to_owned()));
        }
    };
    add("Kubernetes", &before.kubernetes_version, &after.kubernetes_version);
    add("operator", &before.operator_version, &after.operator_version);
    add("spec", &before.spec_digest, &after.spec_digest);
    let names: std::collections::BTreeSet<&String> = before.parameters.keys().chain(after.parameters.keys()).collect();
    for name in names {
        let value = |environment: &Environment| environment.parameters.get(name).cloned().unwrap_or_default();
        add(&format!("parameter {name}"), &value(before), &value(after));
    }
    found
}
