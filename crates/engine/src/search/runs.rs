//! Runs of a search: their creation, their results, and the deletion of old ones.

use super::{Ending, ObservedRun, SearchEffect, SearchMachine, outcome};
use soak_api::{
    Reason,
    names::event,
    spec::soaksearch::{Candidate, Question},
    status::search::{RunOutcome, SearchPhase, SearchRun},
    text,
};
use soak_plan::ObjectEventType;

impl<'a> SearchMachine<'a> {
    fn observed(&self, name: &str) -> Option<&'a ObservedRun> {
        self.observation.runs.iter().find(|run| run.name == name)
    }

    fn active_runs(&self) -> Vec<usize> {
        (0..self.status.runs.len()).filter(|index| self.status.runs[*index].outcome.is_none()).collect()
    }

    fn describe(&self, question: Question<'_>, index: usize) -> String {
        text::cut(&question.describe(self.status.runs[index].candidate, &self.status.injections), text::MESSAGE)
    }

    pub(super) fn add_runs(&mut self, candidates: &[Candidate]) {
        for candidate in candidates {
            let name = self.search.run_name(self.status.runs.len());
            self.status.runs.push(SearchRun { name, candidate: (*candidate).into(), ..SearchRun::default() });
        }
    }

    /// Records which active runs exist, and the results of those that have finished.
    pub(super) fn record_runs(&mut self, question: Question<'_>) {
        for index in self.active_runs() {
            let (mut run, subject) = (self.status.runs[index].clone(), self.describe(question, index));
            let observed = self.observed(&run.name);
            if observed.is_some() && !std::mem::replace(&mut run.created, true) {
                let message = format!("Created run {} for {subject}", run.name);
                self.emit_event(ObjectEventType::Normal, event::RUN_CREATED, message);
            }
            match observed.map(|it| it.state.as_deref()) {
                Some(Some(state)) => outcome::record(&mut run, state, question, &self.status.checks),
                None if run.created => outcome::skip(&mut run, Reason::Deleted, "the run was deleted"),
                _ => {}
            }
            if let Some(outcome) = run.outcome {
                // A failed run is what a search looks for.
                let type_ =
                    if outcome == RunOutcome::Skipped { ObjectEventType::Warning } else { ObjectEventType::Normal };
                let cause = if run.cause.is_empty() { String::new() } else { format!(": {}", run.cause) };
                let message = format!("Run {} for {subject} finished: {}{cause}", run.name, outcome.as_str());
                self.emit_event(type_, event::RUN_ENDED, message);
            }
            self.status.runs[index] = run;
        }
    }

    /// Aborts the active runs, and gives up those that don't exist yet.
    pub(super) fn stop_runs(&mut self) {
        let active: Vec<_> =
            self.active_runs().iter().filter_map(|it| self.observed(&self.status.runs[*it].name)).collect();
        for run in &active {
            self.abort(run);
        }
        // The error with which a run can't be created must remain visible until the other run of its pair has finished.
        if active.is_empty() {
            let missing = self.status.runs.iter_mut().filter(|run| run.outcome.is_none());
            missing.for_each(|run| outcome::skip(run, Reason::Aborted, "the search ended before the run was created"));
        }
    }

    fn abort(&mut self, run: &ObservedRun) {
        if !run.has_finished && !run.is_stopping {
            self.effects.push(SearchEffect::Abort { name: run.name.clone(), uid: run.uid.clone() });
        }
    }

    /// Requests the active runs that don't exist yet, and describes what the search waits for.
    pub(super) fn follow_runs(&mut self, question: Question<'_>, ending: Option<Ending>) {
        let active = self.active_runs();
        // A search that fails can't create its run, and only the next attempt keeps that error.
        if ending.as_ref().is_none_or(|(phase, ..)| *phase == SearchPhase::Failed && self.problem().is_some()) {
            let missing = active.iter().filter(|index| !self.status.runs[**index].created);
            self.effects.extend(missing.map(|index| SearchEffect::Create(*index)));
        }
        let describe =
            |index: &usize| format!("{} tests {}", self.status.runs[*index].name, self.describe(question, *index));
        let (reason, message) = match ending {
            Some((_, reason, cause)) => (reason, format!("{cause}; waiting for the cleanup of the active runs")),
            None => {
                (Reason::Running, format!("Run {}", active.iter().map(describe).collect::<Vec<_>>().join(", and ")))
            }
        };
        self.set_activity(reason, &message);
    }

    /// Deletes the oldest runs of each outcome. Aborts a run that appears after the search has given it up.
    pub(super) fn tidy_runs(&mut self) {
        let finished =
            self.status.runs.iter().rev().filter(|run| run.outcome.is_some() && !outcome::has_left_fault(run));
        let existing = finished.filter_map(|run| Some((run.outcome?, run.created, self.observed(&run.name)?)));
        let existing: Vec<_> = existing.filter(|(.., run)| !run.is_deleting).collect();
        existing.iter().filter(|(_, is_created, _)| !is_created).for_each(|(.., run)| self.abort(run));
        for outcome in RunOutcome::ALL {
            let runs = existing.iter().filter(|(other, _, run)| *other == outcome && run.has_finished);
            for (.., run) in runs.skip(self.search.spec.runs_history_limit as usize) {
                self.effects.push(SearchEffect::Delete { name: run.name.clone(), uid: run.uid.clone() });
            }
        }
    }
}
