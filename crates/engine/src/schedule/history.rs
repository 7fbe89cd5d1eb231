//! History of a schedule. An entry counts once the status lists its ConfigMap, so a crash neither loses nor doubles it.

use super::{RunObservation, ScheduleEffect, ScheduleMachine, runs::sort_key};
use soak_api::{
    ConditionStatus, SoakSchedule,
    names::condition_type,
    records::RunRef,
    spec::soakschedule::{HistoryIndex, HistoryPage, MAX_EXISTING_RUNS, MAX_EXPIRED_RUNS, MAX_PAGES},
    status::condition,
};

/// Entry that the controller has stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredEntry {
    pub run: RunRef,
    /// New ConfigMap that contains the entry.
    pub page: HistoryPage,
    /// Name of the ConfigMap whose entries the new one also contains.
    pub replaces: Option<String>,
}

/// Returns whether the TTL of a finished run must wait for its entry. A schedule that is not ready may never store it.
pub fn awaits_entry(schedule: &SoakSchedule, uid: &str, attempt: u32) -> bool {
    let Some(status) = &schedule.status else { return false };
    let ready = condition::find(&status.conditions, condition_type::READY);
    schedule.spec.remembered_runs > 0
        && schedule.metadata.deletion_timestamp.is_none()
        && ready.is_some_and(|ready| ready.status != ConditionStatus::False)
        && !status.history.has_entry(uid, attempt)
}

impl ScheduleMachine<'_> {
    /// Adds a stored entry to the index, and drops the oldest pages.
    pub(super) fn update_history(&mut self) {
        let history = &mut self.status.history;
        let before = history.pages.clone();
        if let Some(StoredEntry { run, page, replaces }) = &self.observation.stored_entry
            && !history.has_entry(&run.uid, run.attempt)
        {
            history.pages.retain(|it| Some(&it.name) != replaces.as_ref() && it.name != page.name);
            history.pages.push(page.clone());
            history.existing_runs.push(HistoryIndex::key(&run.uid, run.attempt));
        }
        // The limit keeps the newest successful runs, so only a user removes all finished runs.
        let remaining: Vec<&RunObservation> = self.observation.runs.iter().filter(|run| !run.deleting).collect();
        let has_finished_run = remaining.iter().any(|run| run.phase.is_final());
        let uids: Vec<&str> = remaining.iter().map(|run| &*run.uid).collect();
        if self.schedule.spec.successful_runs_history_limit > 0 && !has_finished_run && history.has_lost_run(&uids) {
            history.expired_runs.clear();
        }
        let limit = self.schedule.spec.remembered_runs;
        let existing: Vec<String> =
            self.observation.runs.iter().map(|it| HistoryIndex::key(&it.uid, it.attempt)).collect();
        history.existing_runs.retain(|key| limit > 0 && existing.contains(key));
        while let [_, later @ ..] = &history.pages[..]
            && (later.len() >= MAX_PAGES || later.iter().map(|page| u64::from(page.runs)).sum::<u64>() >= limit.into())
        {
            history.pages.remove(0);
        }
        if before.iter().any(|page| !history.pages.contains(page)) {
            self.effects.push(ScheduleEffect::DeleteUnlistedPages);
        }
    }

    /// Requests the entries of finished runs, oldest first.
    pub(super) fn remember_runs(&mut self) {
        if self.status.history.existing_runs.len() >= MAX_EXISTING_RUNS {
            return;
        }
        let mut runs: Vec<&RunObservation> = self.observation.runs.iter().filter(|run| self.lacks_entry(run)).collect();
        runs.sort_by_key(|run| sort_key(run));
        let effects =
            runs.into_iter().map(|run| ScheduleEffect::Remember { name: run.name.clone(), uid: run.uid.clone() });
        self.effects.extend(effects);
    }

    fn lacks_entry(&self, run: &RunObservation) -> bool {
        self.schedule.spec.remembered_runs > 0
            && run.phase.is_final()
            && !run.deleting
            && !self.status.history.has_entry(&run.uid, run.attempt)
    }

    /// Returns whether the deletion of a run must wait for its entry. A full quota must not keep the runs that fill it.
    pub(super) fn must_keep(&self, run: &RunObservation) -> bool {
        self.lacks_entry(run) && self.observation.history_error.is_none()
    }

    /// Records that the history limit deletes successful runs, newest first. Runs that users delete are not recorded, and leave the baseline.
    pub(super) fn expire(&mut self, runs: &[&RunObservation]) {
        if self.schedule.spec.remembered_runs == 0 {
            return;
        }
        let expired = &mut self.status.history.expired_runs;
        let newest: Vec<&String> = runs.iter().take(MAX_EXPIRED_RUNS).map(|run| &run.uid).collect();
        expired.retain(|uid| !newest.contains(&uid));
        expired.extend(newest.into_iter().rev().cloned());
        expired.drain(..expired.len().saturating_sub(MAX_EXPIRED_RUNS));
    }
}
