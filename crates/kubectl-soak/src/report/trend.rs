//! Changes of metrics over a series of runs.

use chrono::{DateTime, Utc};
use serde::Serialize;

use super::{series::unit, statistics::SIGNIFICANCE};
use soak_analysis::{Changes, Search, change_points};
use soak_api::{criteria::MAX_CHECKS, records::SummaryRecord, status::MAX_METRICS};

/// Name of the success rate. No metric of a run can have this name.
const SUCCESS_RATE: &str = "successRate";

/// Changes of one metric over a series of runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TrendReport {
    /// Name of the metric, `checks.NAME` or `successRate`. For a metric, the value of a run is its median.
    pub name: String,
    /// Unit of the values: `s`, `ms`, `B` for bytes, or empty.
    pub unit: String,
    /// Number of runs with this metric.
    pub runs: usize,
    /// Value of each run, oldest first.
    pub values: Vec<f64>,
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

/// Detects changes of the success rate and of the median of each metric over a series of runs.
///
/// The significance level of each metric is [`SIGNIFICANCE`] divided by the number of metrics (Bonferroni correction).
pub fn trend(runs: &[SummaryRecord]) -> Vec<TrendReport> {
    let mut runs: Vec<&SummaryRecord> = runs.iter().collect();
    runs.sort_by_key(|run| run.started_at);
    let mut all: Vec<(String, Vec<(&SummaryRecord, f64)>)> = Vec::new();
    let mut add = |name: &str, run, value| match all.iter_mut().find(|(known, _)| known == name) {
        Some((_, values)) => values.push((run, value)),
        None => all.push((name.to_owned(), vec![(run, value)])),
    };
    for run in runs {
        if let Some(rate) = run.success_rate {
            add(SUCCESS_RATE, run, rate.rate);
        }
        for check in run.checks.iter().take(MAX_CHECKS) {
            if let Some(value) = check.evidence.value {
                add(&format!("checks.{}", check.status.name), run, value);
            }
        }
        for metric in run.metrics.iter().take(MAX_METRICS).filter(|metric| metric.p50.is_finite()) {
            add(&metric.name, run, metric.p50);
        }
    }
    #[expect(clippy::cast_precision_loss, reason = "runs have far fewer metrics")]
    let search = Search { significance: SIGNIFICANCE / all.len() as f64, ..Search::default() };
    all.into_iter().map(|(name, values)| describe_metric(name, &values, &search)).collect()
}

fn describe_metric(name: String, runs: &[(&SummaryRecord, f64)], search: &Search) -> TrendReport {
    let values: Vec<f64> = runs.iter().map(|(_, value)| *value).collect();
    let found = change_points(&values, search);
    let insufficient_data = found == Changes::InsufficientData;
    let points = match found {
        Changes::InsufficientData => Vec::new(),
        Changes::Found(points) => points,
    };
    let mut changes = Vec::new();
    for (position, point) in points.iter().enumerate() {
        let begin = position.checked_sub(1).and_then(|position| points.get(position)).map_or(0, |point| point.index);
        let end = points.get(position + 1).map_or(values.len(), |point| point.index);
        let Some((run, _)) = runs.get(point.index) else { continue };
        changes.push(TrendChange {
            run: run.run.name.clone(),
            index: point.index,
            started_at: run.started_at,
            before: mean(&values[begin..point.index]),
            after: mean(&values[point.index..end]),
            p_value: point.p_value,
        });
    }
    TrendReport { unit: unit(&name).to_owned(), runs: values.len(), values, insufficient_data, changes, name }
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

    #[test]
    fn noise_and_few_runs_show_no_change() {
        assert!(trend(&nightly_runs(&[40.0; 21])).iter().all(|it| it.changes.is_empty() && !it.insufficient_data));
        assert!(
            trend(&nightly_runs(&[40.0, 90.0, 90.0])).iter().all(|it| it.changes.is_empty() && it.insufficient_data)
        );
        assert!(trend(&[]).is_empty());
    }
}
