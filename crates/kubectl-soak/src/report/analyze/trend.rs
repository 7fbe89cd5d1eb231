//! Changes of metrics over a series of runs.

use chrono::{DateTime, Utc};
use serde::Serialize;

use super::{series::unit, statistics::SIGNIFICANCE};
use soak_analysis::{Changes, Search, change_points};
use soak_api::{
    checkpoint::{CheckResult, MAX_METRICS},
    records::SummaryRecord,
    spec::criteria::MAX_CHECKS,
};

/// Name of the success rate. No metric of a run can have this name.
pub(crate) const SUCCESS_RATE: &str = "successRate";
/// End of the name of a metric's mean.
pub(crate) const MEAN: &str = " (mean)";
/// Width of the narrowest bucket of a distribution, as a share of its values.
const BUCKET: f64 = 0.02;

/// Changes of one metric over a series of runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TrendReport {
    /// Name of the metric, `checks.NAME` or `successRate`. For a metric, the value of a run is its median, or its mean if the name ends
    /// in ` (mean)`.
    pub name: String,
    /// Unit of the values, as in a report.
    pub unit: String,
    /// Number of runs with this metric.
    pub runs: usize,
    /// Value of each run, oldest first.
    pub values: Vec<f64>,
    /// Position of the run of each value among all runs, in the order of their starts.
    #[serde(skip)]
    pub positions: Vec<usize>,
    /// Whether too few runs have this metric to detect changes.
    pub insufficient_data: bool,
    /// Detected changes, oldest first.
    pub changes: Vec<TrendChange>,
}

/// Change of a metric between two runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TrendChange {
    /// Name of the first run after the change.
    pub run: String,
    /// Position of this run in the values of the metric.
    pub index: usize,
    /// Start time of this run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<DateTime<Utc>>,
    /// Mean of the runs between the previous change and this one.
    pub before: f64,
    /// Mean of the runs between this change and the next one.
    pub after: f64,
    /// Probability of a change of at least this size in a series of runs without changes.
    pub p_value: f64,
}

/// Value of a metric in one run.
#[derive(Clone, Copy)]
struct Point<'a> {
    run: &'a SummaryRecord,
    position: usize,
    value: f64,
    unit: &'a str,
    /// Smallest difference that the value can show.
    resolution: f64,
}

/// Detects changes of the success rate, of checks, and of the median and the mean of each metric over a series of runs. A mean is
/// listed only if it has changed and the median has not.
///
/// The significance level of each metric is [`SIGNIFICANCE`] divided by the number of metrics (Bonferroni correction).
pub fn trend(runs: &[SummaryRecord]) -> Vec<TrendReport> {
    let mut runs: Vec<&SummaryRecord> = runs.iter().collect();
    runs.sort_by_key(|run| run.started_at);
    let mut all: Vec<(String, Vec<Point<'_>>)> = Vec::new();
    for (position, run) in runs.into_iter().enumerate() {
        let mut add = |name: &str, unit, value: f64, resolution: f64| {
            let point = Point { run, position, value, unit, resolution };
            match all.iter_mut().find(|(known, _)| known == name) {
                Some((_, points)) => points.push(point),
                None => all.push((name.to_owned(), vec![point])),
            }
        };
        let one_cycle = 1.0 / f64::from(run.cycles.succeeded.saturating_add(run.cycles.failed).max(1));
        if let Some(rate) = run.success_rate {
            add(SUCCESS_RATE, unit(SUCCESS_RATE), rate.rate, one_cycle);
        }
        for CheckResult { status, evidence } in run.checks.iter().take(MAX_CHECKS) {
            if let Some(value) = evidence.value {
                let resolution = if evidence.metric == "cycles" { one_cycle } else { BUCKET * value.abs() };
                add(&format!("checks.{}", status.name), &evidence.unit, value, resolution);
            }
        }
        for metric in run.metrics.iter().take(MAX_METRICS).filter(|it| it.p50.is_finite() && it.mean.is_finite()) {
            let unit = unit(&metric.name);
            add(&metric.name, unit, metric.p50, BUCKET.max(2.0 * metric.relative_error) * metric.p50.abs());
            add(&format!("{}{MEAN}", metric.name), unit, metric.mean, BUCKET * metric.mean.abs());
        }
    }
    #[expect(clippy::cast_precision_loss, reason = "runs have far fewer metrics")]
    let significance = SIGNIFICANCE / all.len() as f64;
    let mut rows: Vec<_> = all.into_iter().map(|(name, points)| describe_metric(name, &points, significance)).collect();
    // Each mean follows its median.
    rows.dedup_by(|row, median| row.name.ends_with(MEAN) && (row.changes.is_empty() || !median.changes.is_empty()));
    rows
}

fn describe_metric(name: String, runs: &[Point<'_>], significance: f64) -> TrendReport {
    let values: Vec<f64> = runs.iter().map(|point| point.value).collect();
    let resolution = runs.iter().map(|point| point.resolution).fold(f64::INFINITY, f64::min);
    let found = change_points(&values, &Search { significance, resolution, ..Search::default() });
    let insufficient_data = found == Changes::InsufficientData;
    let points = match found {
        Changes::InsufficientData => Vec::new(),
        Changes::Found(points) => points,
    };
    let mut changes = Vec::new();
    for (position, point) in points.iter().enumerate() {
        let begin = position.checked_sub(1).and_then(|position| points.get(position)).map_or(0, |point| point.index);
        let end = points.get(position + 1).map_or(values.len(), |point| point.index);
        let Some(Point { run, .. }) = runs.get(point.index) else { continue };
        changes.push(TrendChange {
            run: run.run.name.clone(),
            index: point.index,
            started_at: run.started_at,
            before: mean(&values[begin..point.index]),
            after: mean(&values[point.index..end]),
            p_value: point.p_value,
        });
    }
    TrendReport {
        unit: runs.last().map_or_default(|point| point.unit).to_owned(),
        positions: runs.iter().map(|point| point.position).collect(),
        runs: values.len(),
        values,
        insufficient_data,
        changes,
        name,
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use soak_api::records::{MetricSummary, RunRef, SuccessRate};

    /// Generates nightly runs with the given median durations and some noise, newest first.
    fn nightly_runs(medians: &[f64]) -> Vec<SummaryRecord> {
        let begin: DateTime<Utc> = "2026-01-01T00:00:00Z".parse().unwrap();
        let night = |(index, median): (usize, &f64)| SummaryRecord {
            run: RunRef { name: format!("night-{index}"), ..RunRef::default() },
            started_at: Some(begin + TimeDelta::days(i64::try_from(index).unwrap())),
            success_rate: Some(SuccessRate { rate: 1.0, lower: 0.9, upper: 1.0, confidence: 0.95 }),
            metrics: vec![MetricSummary {
                name: "phases.activation".into(),
                p50: median * [1.0, 1.02, 0.97, 1.01, 0.99][index % 5],
                ..MetricSummary::default()
            }],
            ..SummaryRecord::default()
        };
        let mut runs: Vec<SummaryRecord> = medians.iter().enumerate().map(night).collect();
        runs.reverse();
        runs
    }

    #[test]
    fn change_names_first_different_run() {
        let medians: Vec<f64> = [vec![40.0; 12], vec![52.0; 9]].concat();
        let reports = trend(&nightly_runs(&medians));
        assert_eq!(reports.iter().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["successRate", "phases.activation"]);
        assert!(reports[0].changes.is_empty() && !reports[0].insufficient_data, "{reports:?}");
        let [change] = &reports[1].changes[..] else { panic!("{reports:?}") };
        assert_eq!(change.run, "night-12");
        assert!((39.0..41.0).contains(&change.before) && (51.0..53.0).contains(&change.after), "{change:?}");
        assert_eq!((reports[1].runs, reports[1].unit.as_str()), (21, "s"));
    }

    /// Returns the name of each changed metric, and the index of its first change.
    fn changes(change_night: impl Fn(usize, &mut SummaryRecord)) -> Vec<(String, usize)> {
        let mut runs = nightly_runs(&[40.0; 14]);
        for (night, run) in runs.iter_mut().rev().enumerate() {
            (run.cycles.succeeded, run.metrics[0].p50, run.metrics[0].mean) = (100, 40.0, 40.0);
            change_night(night, run);
        }
        trend(&runs).into_iter().filter_map(|it| Some((it.name, it.changes.first()?.index))).collect()
    }

    #[test]
    fn smallest_possible_difference_is_no_change() {
        for since in [7, 13] {
            let is_later = |night: usize| f64::from(night >= since);
            assert_eq!(changes(|night, run| run.success_rate.as_mut().unwrap().rate -= 0.01 * is_later(night)), []);
            assert_eq!(changes(|night, run| run.metrics[0].p50 += 0.81 * is_later(night)), []);
        }
    }

    #[test]
    fn collapse_in_last_night_names_that_night() {
        let found = changes(|night, run| run.success_rate.as_mut().unwrap().rate = if night < 13 { 1.0 } else { 0.5 });
        assert_eq!(found, [("successRate".to_owned(), 13)]);
    }

    #[test]
    fn slower_tail_changes_mean() {
        let found = changes(|night, run| run.metrics[0].mean = if night < 9 { 40.0 } else { 72.0 });
        assert_eq!(found, [("phases.activation (mean)".to_owned(), 9)]);
    }

    #[test]
    fn noise_and_few_runs_show_no_change() {
        assert!(trend(&nightly_runs(&[40.0; 21])).iter().all(|it| it.changes.is_empty() && !it.insufficient_data));
        assert!(
            trend(&nightly_runs(&[40.0, 90.0, 90.0])).iter().all(|it| it.changes.is_empty() && it.insufficient_data)
        );
        assert!(trend(&[]).is_empty());
    }
}
