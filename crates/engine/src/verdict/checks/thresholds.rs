//! Thresholds of k6 scripts. Each condition is a check on the samples of all workers and cycles.

use soak_analysis::load::{Judgment, Threshold};
use soak_api::{
    RunState,
    checkpoint::{CheckResult, CheckStatus, Evidence, LoadStatus, Outcome},
    format,
};

/// Returns the results of all thresholds.
pub(super) fn evaluate(status: &RunState) -> Vec<CheckResult> {
    let mut results = Vec::new();
    for load in &status.loads {
        for (metric, threshold) in &load.thresholds {
            results.extend(threshold.conditions.iter().map(|condition| judge(load, metric, threshold, condition)));
        }
    }
    results
}

fn judge(load: &LoadStatus, metric: &str, threshold: &Threshold, condition: &str) -> CheckResult {
    let samples = threshold.samples.requests;
    let (outcome, value, result) = match threshold.judge(condition, load.threshold_seconds()) {
        Ok(Judgment { value, is_met }) => {
            let outcome = if is_met { Outcome::Succeeded } else { Outcome::Failed };
            let text = value.map_or_else(|| "unknown".into(), format::number);
            (outcome, value, format!("is {text} ({samples} samples of all workers)"))
        }
        Err(cause) => (
            Outcome::Inconclusive,
            None,
            format!("is unknown: {cause}; to skip it, add the metric to k6.ignoredThresholds"),
        ),
    };
    let statistic = condition.split(['<', '>', '=', '!']).next().unwrap_or_default().trim();
    CheckResult {
        status: CheckStatus {
            name: format!("{}/{metric} {condition}", load.name),
            outcome,
            message: format!("k6 threshold {condition}: {statistic} of {metric} {result}"),
        },
        evidence: Evidence { value, samples, ..Evidence::default() },
    }
}
