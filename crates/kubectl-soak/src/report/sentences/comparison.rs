//! Sentences about the differences from a baseline.

use super::format::{counted, signed_percent, value};
use crate::report::document::{ChangeVerdict, ComparisonReport};
use soak_api::unit::{Dimension, Unit};

/// Returns the compared metrics that have enough values, and a sentence about the others.
pub(crate) fn split_comparison(rows: &[ComparisonReport]) -> (Vec<&ComparisonReport>, Option<String>) {
    let (others, judged): (Vec<_>, Vec<_>) =
        rows.iter().partition(|row| row.verdict == ChangeVerdict::InsufficientData);
    let sentence =
        format!("Not compared, because a run has fewer than four values: {}.", counted(others.len() as u64, "metric"));
    (judged, (!others.is_empty()).then_some(sentence))
}

/// Names the value that makes a comparison unclear.
pub fn describe_outlier(row: &ComparisonReport) -> Option<String> {
    let outlier = value(row.outlier.filter(|_| row.verdict == ChangeVerdict::Unclear)?, &row.unit);
    Some(format!(
        "The difference in {} rests on at most three cycles, such as one with {outlier}, which prove nothing.",
        row.name
    ))
}

pub(crate) fn has_changed(row: &ComparisonReport) -> bool {
    matches!(row.verdict, ChangeVerdict::Higher | ChangeVerdict::Lower)
}

pub(crate) fn is_duration(row: &ComparisonReport) -> bool {
    Unit::from_symbol(&row.unit).dimension() == Dimension::Time
}

/// Returns whether the mean has changed, but the median by less than 5 %.
pub fn is_tail(row: &ComparisonReport) -> bool {
    has_changed(row)
        && row.before.zip(row.after).is_some_and(|(before, after)| (after - before).abs() <= 0.05 * before.abs())
}

/// Describes how a metric differs from the run `baseline`. Returns `None` if it has not changed.
pub fn describe_change(row: &ComparisonReport, baseline: &str) -> Option<String> {
    let (before, shift) = row.mean_before.zip(row.shift).filter(|_| has_changed(row))?;
    let relative = row.relative.map_or_default(|share| format!(" ({})", signed_percent(share)));
    let [before, after] = [before, before + shift.value].map(|mean| value(mean, &row.unit));
    let tail = if is_tail(row) { " The tail changed, and the median did not." } else { "" };
    Some(format!(
        "{} is {} than in {baseline}: the mean is {after} instead of {before}{relative}.{tail}",
        row.name,
        change(row)
    ))
}

/// Returns whether a duration has increased.
pub fn is_slower(row: &ComparisonReport) -> bool {
    row.verdict == ChangeVerdict::Higher && is_duration(row)
}

/// Returns the result of a comparison in one or two words.
pub fn change(row: &ComparisonReport) -> &'static str {
    match (row.verdict, is_duration(row)) {
        (ChangeVerdict::Higher, true) => "slower",
        (ChangeVerdict::Lower, true) => "faster",
        (ChangeVerdict::Higher, _) => "higher",
        (ChangeVerdict::Lower, _) => "lower",
        (ChangeVerdict::Same, _) => "same",
        (ChangeVerdict::Unclear, _) => "unclear",
        (ChangeVerdict::InsufficientData, _) => "insufficient data",
    }
}
