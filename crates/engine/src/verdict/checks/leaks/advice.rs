//! Says how a run must change to decide about a finding.

use chrono::{DateTime, Utc};

use super::judge::{Finding, Judgment, hours, is_garbage};
use soak_api::checkpoint::{Inspection, NextStep, Resource};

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

/// Returns what would decide about a finding that is undecided or too short. `needed` comes from [`hours_to_decide`].
pub(super) fn advise(finding: &Finding<'_>, needed: Option<f64>, run: &RunTime) -> NextStep {
    let Some(needed) = needed else {
        return if is_garbage(finding) { NextStep::MeasureHeap } else { NextStep::RaiseLimit };
    };
    let inspected_hours = hours(finding.inspection);
    if run.is_covered_by(finding.inspection) {
        let unmeasured = (run.hours_since(run.started_at) - finding.trend.hours).max(0.0);
        return NextStep::RunLonger { hours: needed + unmeasured };
    }
    let before_first_sample = (inspected_hours - finding.trend.hours).max(0.0);
    NextStep::LiveLonger { inspected_hours, hours: needed + before_first_sample }
}
