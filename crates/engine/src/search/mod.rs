//! State machine of a search. It starts runs until its question is answered or its budget is spent.
//!
//! Like [`super::decide`], [`decide`] does no I/O. The status lists a run before the run is created, and has its result before the run is
//! deleted, so a crash neither repeats nor loses a run. Each decision computes the answer and the next run from all results.
//!
//! This folder may use nothing of a run but its final state.

mod answers;
mod conditions;
mod outcome;
mod runs;

#[cfg(test)]
mod tests;

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Decision, schedule::Problem};
use answers::{Analysis, Next};
use soak_api::{
    Reason, RunState, SoakSearch,
    spec::soaksearch::{Candidate, Question},
    status::search::{SearchPhase, SoakSearchStatus},
};
use soak_plan::{ObjectEvent, ObjectEventType, search::SearchPlan};

/// Time after which a search fails if an error still prevents its next run.
const MAX_BLOCKED_TIME: TimeDelta = TimeDelta::minutes(5);
/// Time for which the operator tries to send the notification.
const NOTIFICATION_TIMEOUT: TimeDelta = TimeDelta::hours(1);

/// Observed state of a run that belongs to a search.
#[derive(Clone, Debug, Default)]
pub struct ObservedRun {
    pub name: String,
    pub uid: String,
    pub has_finished: bool,
    /// Whether the run is being aborted or deleted.
    pub is_stopping: bool,
    pub is_deleting: bool,
    /// State of a finished run whose result the search lacks.
    pub state: Option<Box<RunState>>,
}

/// Cluster state that the controller passes to [`decide`].
#[derive(Clone, Debug, Default)]
pub struct SearchObservation {
    /// All existing runs of the search. Runs that are missing here were deleted, or not created yet.
    pub runs: Vec<ObservedRun>,
    /// Plan of the search, if this reconcile has validated it.
    pub plan: Option<SearchPlan>,
    /// Error of the last attempt to validate the search or to create a run.
    pub problem: Option<Problem>,
    /// Error of the last attempt to abort or delete a run.
    pub maintenance_error: Option<Problem>,
    /// Whether the receiver has accepted or rejected the notification.
    pub is_notified: bool,
}

/// Operation to perform after the status is stored.
///
/// Each decision requests an effect again until an observation shows its result, except for [`EmitEvent`](Self::EmitEvent).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchEffect {
    /// Validate the search, with server-side dry runs.
    Validate,
    /// Create the run with this index in `status.runs`, unless it exists.
    Create(usize),
    Abort {
        name: String,
        uid: String,
    },
    Delete {
        name: String,
        uid: String,
    },
    /// Send the notification about the result.
    Notify,
    EmitEvent(ObjectEvent),
}

/// Next status of a search and the effects to perform.
pub type SearchDecision = Decision<SoakSearchStatus, SearchEffect>;

/// Decides what a search does next. With the returned status and the same observations, the status stays the same.
pub fn decide(search: &SoakSearch, observation: &SearchObservation, now: DateTime<Utc>) -> SearchDecision {
    let status = search.status.clone().unwrap_or_default();
    let mut machine = SearchMachine { search, observation, now, status, effects: Vec::new(), wake_at: None };
    if let Some(question) = search.spec.question().filter(|_| search.metadata.deletion_timestamp.is_none()) {
        if !machine.status.phase.is_final() {
            machine.advance(question);
        }
        machine.tidy_runs();
        machine.notify();
        machine.update_conditions();
    }
    SearchDecision { status: machine.status, effects: machine.effects, wake_at: machine.wake_at }
}

struct SearchMachine<'a> {
    search: &'a SoakSearch,
    observation: &'a SearchObservation,
    now: DateTime<Utc>,
    status: SoakSearchStatus,
    effects: Vec<SearchEffect>,
    wake_at: Option<DateTime<Utc>>,
}

/// Phase, reason and cause with which a search ends.
type Ending = (SearchPhase, Reason, String);

impl SearchMachine<'_> {
    fn advance(&mut self, question: Question<'_>) {
        <&str>::from(question).clone_into(&mut self.status.question);
        if let Some(plan) = self.observation.plan.as_ref().filter(|_| self.status.template_digest.is_none()) {
            self.status.template_digest = Some(plan.digest.clone());
            (self.status.injections, self.status.checks) = (plan.injections.clone(), plan.checks.clone());
            self.status.phase = SearchPhase::Running;
        }
        self.record_runs(question);
        let interruption = self.interruption();
        if interruption.is_some() {
            self.stop_runs();
        }
        let finished = self.status.runs.iter().filter(|run| run.outcome.is_some()).count();
        self.status.progress = format!("{finished}/{}", self.search.spec.max_runs);
        let Analysis { answer, sentence, next } =
            answers::analyze(question, &self.status, self.search.spec.confidence());
        self.status.answer = (finished > 0).then_some(answer);
        if finished < self.status.runs.len() {
            return self.follow_runs(question, interruption);
        }
        let max_runs = self.search.spec.max_runs as usize;
        let (phase, reason, cause) = match (next, interruption) {
            (Next::Finish(phase, reason), None | Some((SearchPhase::Inconclusive, ..))) => {
                return self.finish(phase, reason, &sentence);
            }
            (_, Some(ending)) => ending,
            (Next::Untestable(cause), None) => (SearchPhase::Inconclusive, Reason::Untestable, cause),
            (Next::Start(candidates), None) if finished + candidates.len() > max_runs => {
                (SearchPhase::Inconclusive, Reason::BudgetSpent, format!("The budget of {max_runs} runs is spent"))
            }
            (Next::Start(candidates), None) => return self.start(question, &candidates),
        };
        let has_result = self.status.runs.iter().any(answers::has_result);
        self.finish(phase, reason, &if has_result { format!("{cause}. {sentence}") } else { cause });
    }

    /// Returns why the search ends, whatever its runs show.
    fn interruption(&mut self) -> Option<Ending> {
        let (spec, now) = (&self.search.spec, self.now);
        let started_at = *self.status.started_at.get_or_insert(now);
        let problem = self.problem();
        self.status.blocked_since = problem.map(|_| self.status.blocked_since.unwrap_or(now));
        if spec.abort {
            return Some((SearchPhase::Aborted, Reason::Aborted, "The search was aborted".into()));
        }
        if let Some(run) = self.status.runs.iter().find(|run| outcome::has_left_fault(run)) {
            let cause = format!("A fault of run {} remains, and would affect all later runs", run.name);
            return Some((SearchPhase::Failed, Reason::LeftBehind, cause));
        }
        if let Some((Problem { reason, message }, since)) = problem.zip(self.status.blocked_since) {
            let is_permanent = [Reason::InvalidSpec, Reason::SpecChanged].contains(reason);
            let is_outage = [Reason::ServerUnavailable, Reason::WebhookUnavailable].contains(reason);
            if is_permanent || (!is_outage && self.has_reached(since + MAX_BLOCKED_TIME)) {
                return Some((SearchPhase::Failed, reason.clone(), message.clone()));
            }
        }
        let budget = spec.time_budget();
        let deadline = started_at.checked_add_signed(budget.as_chrono())?;
        self.has_reached(deadline)
            .then(|| (SearchPhase::Inconclusive, Reason::BudgetSpent, format!("The budget of {budget} is spent")))
    }

    fn start(&mut self, question: Question<'_>, candidates: &[Candidate]) {
        if self.status.template_digest.is_none() {
            self.effects.push(SearchEffect::Validate);
            self.set_activity(Reason::Validating, "Validating the runs with a server-side dry run");
        } else if self.search.spec.suspend {
            self.set_activity(Reason::Suspended, "No runs start until spec.suspend is unset");
        } else {
            self.add_runs(candidates);
            self.follow_runs(question, None);
        }
    }

    fn finish(&mut self, phase: SearchPhase, reason: Reason, message: &str) {
        (self.status.phase, self.status.finished_at, self.status.blocked_since) = (phase, Some(self.now), None);
        self.status.notification_pending = self.search.spec.notifications.is_some();
        self.set_activity(reason, message);
        let type_ = if phase == SearchPhase::Succeeded { ObjectEventType::Normal } else { ObjectEventType::Warning };
        self.emit_event(type_, &self.status.reason.clone(), self.status.message.clone());
    }

    fn notify(&mut self) {
        let Some(finished_at) = self.status.finished_at.filter(|_| self.status.notification_pending) else { return };
        if self.observation.is_notified || self.has_reached(finished_at + NOTIFICATION_TIMEOUT) {
            self.status.notification_pending = false;
        } else {
            self.effects.push(SearchEffect::Notify);
        }
    }

    /// Returns whether `at` has passed. Otherwise, schedules a decision for that time.
    fn has_reached(&mut self, at: DateTime<Utc>) -> bool {
        if at > self.now {
            self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
        }
        at <= self.now
    }

    fn emit_event(&mut self, type_: ObjectEventType, reason: &str, message: String) {
        self.effects.push(SearchEffect::EmitEvent(ObjectEvent { type_, reason: reason.into(), message }));
    }
}
