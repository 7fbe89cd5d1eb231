//! Quotes the lines that `podLogs` monitors have found.

use super::format::counted;
use soak_api::{
    records::{MatchedLine, MonitorRecord},
    text,
};

/// Maximum length of a quoted message or line, in bytes.
pub(super) const MAX_QUOTE: usize = 200;

/// Quotes a line, and adds the number of all lines of its monitor if that is known.
pub(super) fn describe(line: &MatchedLine, monitor: &MonitorRecord) -> String {
    let quote = format!("pod {} logged “{}”", line.pod, text::cut(line.text.trim(), MAX_QUOTE));
    if monitor.buckets.is_empty() {
        return quote;
    }
    format!("{quote} ({})", counted(count_matches(monitor), "matching line"))
}

/// Returns the number of lines that a `podLogs` monitor has counted.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
fn count_matches(monitor: &MonitorRecord) -> u64 {
    let sum: f64 = monitor.buckets.iter().map(|bucket| f64::from(bucket.count) * f64::from(bucket.mean)).sum();
    (sum.round() as u64).max(monitor.lines.len() as u64)
}
