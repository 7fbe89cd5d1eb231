//! Limits times in a status that were written by an operator whose clock was ahead. Otherwise, a run would wait for them.

use chrono::{DateTime, TimeDelta, Utc};

/// Difference between two clocks that needs no correction.
const TOLERANCE: TimeDelta = TimeDelta::seconds(2);

/// Sets a time to `latest` if it is later. Returns the difference.
pub(crate) fn limit(at: &mut DateTime<Utc>, latest: DateTime<Utc>) -> TimeDelta {
    let ahead = *at - latest;
    if ahead <= TOLERANCE {
        return TimeDelta::zero();
    }
    *at = latest;
    ahead
}

/// Applies [`limit`] to the times that are set.
pub(crate) fn limit_all<'a>(times: impl IntoIterator<Item = &'a mut Option<DateTime<Utc>>>, latest: DateTime<Utc>) {
    for at in times.into_iter().flatten() {
        limit(at, latest);
    }
}
