//! Says how a run must change to decide about a finding.

use chrono::{DateTime, Utc};

use super::judge::{Finding, Judgment, hours, is_garbage};
use soak_api::{
    checkpoint::{Inspection, Resource},
    format,
};

const MILLISECONDS_PER_HOUR: f64 = 3_600_000.0;
/// Time by which a container that runs from the start to the end can miss the first cycle or the last one, in hours.
const MARGIN_HOURS: f64 = 90.0 / 3_600.0;

/// Times of a run.
#[derive(Clone, Copy)]
pub(super) struct RunTime {
    pub(super) started_at: DateTime<Utc>,
    pub(super) first_cycle_at: DateTime<Utc>,
    pub(super) now: DateTime<Utc>,
}

impl RunTime {
    #[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
    fn hours_since(&self, at: DateTime<Utc>) -> f64 {
        (self.now - at).num_milliseconds() as f64 / MILLISECONDS_PER_HOUR
    }

    /// Returns whether a container has run in all cycles, so that a longer run measures it for longer.
    fn is_covered_by(&self, inspection: &Inspection) -> bool {
        let cycles = self.hours_since(self.first_cycle_at);
        hours(inspection) >= 0.9 * cycles - MARGIN_HOURS.min(cycles / 4.0)
    }
}

/// Returns the shortest time for which the container of a finding must be inspected. A heap decides long before the memory does.
pub(super) fn hours_to_decide(worst: &Finding<'_>, all: &[Finding<'_>]) -> Option<f64> {
    let own = worst.hours_to_decide();
    if worst.judgment != Judgment::Undecided || worst.series.resource != Resource::Memory || worst.step.is_some() {
        return own;
    }
    let is_open = |it: &&Finding<'_>| {
        it.inspection.id == worst.inspection.id && matches!(it.judgment, Judgment::TooShort | Judgment::Undecided)
    };
    all.iter().filter(is_open).filter_map(Finding::hours_to_decide).min_by(f64::total_cmp)
}

/// Returns the end of the sentence about a finding that is undecided or too short. `needed` comes from [`hours_to_decide`].
pub(super) fn advise(finding: &Finding<'_>, needed: Option<f64>, run: &RunTime) -> String {
    let Some(needed) = needed else {
        if is_garbage(finding) {
            return "to decide, name a metric of its heap in podLeaks.gauges, and add memory to podLeaks.ignore".into();
        }
        return "raise the limit to see whether the growth ends".into();
    };
    let inspected = hours(finding.inspection);
    if run.is_covered_by(finding.inspection) {
        let unmeasured = (run.hours_since(run.started_at) - finding.trend.hours).max(0.0);
        return format!("a decision needs a run with a duration of {}", round_up(needed + unmeasured));
    }
    let before_first_sample = (inspected - finding.trend.hours).max(0.0);
    format!(
        "the pod ran for only {} of the run, and a decision needs {} between two restarts, so lengthen the phase before them",
        format::duration((inspected * 3_600.0).round()),
        round_up(needed + before_first_sample),
    )
}

fn round_up(hours: f64) -> String {
    format::forecast(if hours < 3.0 { (hours * 60.0 - 1e-6).ceil() / 60.0 } else { hours.ceil() })
}
