//! Forced garbage collections that can explain a failure. The verdict stays, because the program may pause as long by itself.

use chrono::TimeDelta;

use super::format;
use crate::report::{analyze::failures::failure_periods, records::RunRecords};
use soak_api::{
    checkpoint::{Evidence, TimeRange},
    records::{Collection, CycleRecord},
};

/// Pause in seconds from which requests and probes can time out.
const LONG_PAUSE: f64 = 1.0;
/// Time after a pause in which its failures can show.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);

/// Returns the clause about a collection that can have failed a check.
pub(crate) fn explain_check(run: &RunRecords, evidence: &Evidence) -> Option<String> {
    if evidence.leak.is_some() {
        return None;
    }
    let min_seconds = match evidence.max {
        Some(limit) if evidence.unit == "s" => limit / 2.0,
        _ => LONG_PAUSE,
    };
    explain(run.sections(), &evidence.periods, min_seconds)
}

/// Returns the clause about a collection that can have failed one of these sections.
pub(crate) fn explain_sections(sections: &[&CycleRecord]) -> Option<String> {
    sections.iter().find_map(|section| explain([*section].into_iter(), &failure_periods(section), LONG_PAUSE))
}

/// Returns the clause about the longest collection in one of the periods, if it has taken at least `min_seconds`.
pub(crate) fn explain<'a>(
    sections: impl Iterator<Item = &'a CycleRecord>,
    periods: &[TimeRange],
    min_seconds: f64,
) -> Option<String> {
    let is_near = |collection: &&Collection| {
        let reach = TimeDelta::milliseconds(collection.milliseconds.into()) + AFTERMATH;
        periods.iter().any(|period| collection.at <= period.until && period.from - collection.at <= reach)
    };
    let all = sections.flat_map(|section| &section.monitors).flat_map(|monitor| &monitor.collections);
    let longest = all.filter(is_near).max_by_key(|collection| collection.milliseconds)?;
    let seconds = f64::from(longest.milliseconds) / 1e3;
    (seconds >= min_seconds).then(|| {
        format!(
            "a forced collection took {} in pod {} at that time, which podLeaks.forceCollections: false avoids",
            format::duration(seconds),
            longest.pod
        )
    })
}
