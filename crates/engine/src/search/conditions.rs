//! Reason, message and conditions of a search.

use chrono::TimeDelta;

use super::SearchMachine;
use crate::{schedule::Problem, set_condition};
use soak_api::{
    ConditionStatus::{False, True, Unknown},
    Reason,
    names::condition_type::{COMPLETED, RECONCILING, STALLED, SUCCEEDED},
    status::search::SearchPhase,
    text,
};
use soak_plan::ObjectEventType;

/// Time for which an error can prevent the next run before the search is stalled. A role can be applied just after the search.
const STALL_TIME: TimeDelta = TimeDelta::minutes(1);

impl<'a> SearchMachine<'a> {
    /// Returns the error that prevents the validation or the next run.
    pub(super) fn problem(&self) -> Option<&'a Problem> {
        let is_waiting = self.status.template_digest.is_none()
            || self.status.runs.iter().any(|run| !run.created && run.outcome.is_none());
        self.observation.problem.as_ref().filter(|_| is_waiting)
    }

    /// Sets the reason and the message. While the search is active, an error replaces them.
    pub(super) fn set_activity(&mut self, reason: Reason, message: &str) {
        let problem = self.problem().or(self.observation.maintenance_error.as_ref());
        let problem = problem.filter(|_| !self.status.phase.is_final());
        let (reason, message) = problem.map_or((reason, message), |it| (it.reason.clone(), &it.message));
        let message = text::cut(message, 1_024);
        if problem.is_some() && self.status.reason != reason {
            self.emit_event(ObjectEventType::Warning, &reason, message.clone());
        }
        (self.status.reason, self.status.message) = (reason, message);
    }

    pub(super) fn update_conditions(&mut self) {
        let is_blocked = self.status.blocked_since.is_some_and(|since| self.has_reached(since + STALL_TIME));
        let (status, generation) = (&mut self.status, self.search.metadata.generation.unwrap_or(0));
        status.observed_generation = generation;
        let of = |is_true: bool| if is_true { True } else { False };
        let (phase, has_finished) = (status.phase, status.phase.is_final());
        let is_stalled = is_blocked || matches!(phase, SearchPhase::Failed | SearchPhase::Inconclusive);
        for (type_, value) in [
            (SUCCEEDED, if has_finished { of(phase == SearchPhase::Succeeded) } else { Unknown }),
            (COMPLETED, of(has_finished)),
            (RECONCILING, of(phase == SearchPhase::Pending && !is_stalled)),
            (STALLED, of(is_stalled)),
        ] {
            set_condition(&mut status.conditions, type_, value, &status.reason, &status.message, generation, self.now);
        }
    }
}
