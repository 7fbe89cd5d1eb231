//! Requests of the phases of a release, and the errors that aren't its fault.
//!
//! Errors before the release count for no check. Those that an operation kept having then don't count afterward either, because only the
//! comparison of both versions can say whether the release has made them worse.

use std::sync::Arc;

use super::Decision;
use soak_analysis::{
    load::{MAX_NAMES, SCRIPT, Tick, cause},
    release::{Responses, is_about_operation},
};
use soak_api::checkpoint::PhaseStatus;

impl Decision<'_, '_> {
    /// Adds the requests of a tick to their phase, if that is compared.
    pub(super) fn add_operations(&mut self, tick: &Tick, is_in_fault: bool) {
        let Some(release) = self.release else { return };
        let operations = self.load.operations.get_or_insert_default();
        let has_ended = |phase: &PhaseStatus| phase.finished_at.is_some_and(|at| at.timestamp_millis() < tick.until);
        let is_measured = operations.periods.values().any(|periods| periods.contains_key(release.first_phase()));
        operations.has_baseline |=
            is_measured && self.phases.iter().any(|it| it.name == release.first_phase() && has_ended(it));
        let includes_tick =
            |phase: &&PhaseStatus| phase.first_started_at.timestamp_millis() <= tick.from && !has_ended(phase);
        let Some(PhaseStatus { name: phase, .. }) = self.phases.iter().find(includes_tick) else { return };
        if is_in_fault || !release.phases().any(|name| name == phase) {
            return;
        }
        let unknown = Responses::default();
        for (name, tally) in tick.requests.iter().filter(|(name, _)| *name != SCRIPT) {
            if operations.periods.len() > MAX_NAMES && !operations.periods.contains_key(name) {
                continue;
            }
            let periods = operations.periods.entry(name.clone()).or_default();
            let mut period = periods.remove(phase).unwrap_or_default();
            period.add(tally, tick.responses.get(name).unwrap_or(&unknown), periods.get(release.first_phase()));
            periods.insert(phase.clone(), period);
        }
    }

    /// Returns a tick without the errors that aren't the fault of the release, or `None` if it has no such error.
    pub(super) fn excuse_known_errors(&mut self, tick: &Tick) -> Option<Arc<Tick>> {
        let (release, operations) = (self.release?, self.load.operations.as_mut()?);
        tick.requests.values().find(|tally| tally.failures > 0)?;
        let mut rest = tick.clone();
        for (name, tally) in rest.requests.iter_mut().filter(|(name, _)| *name != SCRIPT) {
            let first = operations.periods.get(name).and_then(|periods| periods.get(release.first_phase()));
            let is_accepted = release.accepts(&release.operation(&self.plan.name, name));
            let excused = tally.remove_failures(|cause| {
                let is_known = if operations.has_baseline {
                    first.is_some_and(|first| first.usually_fails_with(cause))
                } else {
                    is_about_operation(cause)
                };
                is_known || is_accepted && matches!(cause::to_status(cause), Some(..500))
            });
            if excused > 0 && (operations.excused.len() <= MAX_NAMES || operations.excused.contains_key(name)) {
                let total = operations.excused.entry(name.clone()).or_default();
                *total = total.saturating_add(excused);
            }
        }
        if rest.requests.values().all(|tally| tally.failures == 0) {
            (rest.failing, rest.error) = (None, None);
        }
        (rest.requests != tick.requests).then(|| Arc::new(rest))
    }
}
