//! Runs of a schedule: status of active and finished runs, and deletion of old runs.

use chrono::{DateTime, SecondsFormat, Utc};

use super::{MAX_CLOCK_SKEW, RunObservation, ScheduleEffect, ScheduleMachine};
use soak_api::{
    checkpoint::RunPhase,
    names::event,
    spec::soakschedule::{ActiveRun, ConcurrencyPolicy, FinishedRun, History, MAX_ACTIVE},
};
use soak_plan::ObjectEventType;

/// Returns the key by which runs are sorted: the scheduled time, or the creation time of triggered runs.
pub(super) fn sort_key(run: &RunObservation) -> (DateTime<Utc>, &str) {
    (run.scheduled_at.unwrap_or(run.created_at), &run.name)
}

impl ScheduleMachine<'_> {
    /// Updates the status from the observed runs. The same write counts a finished run and removes it from the active runs, so each run
    /// counts once.
    pub(super) fn update_runs(&mut self) {
        let mut runs: Vec<&RunObservation> = self.observation.runs.iter().collect();
        runs.sort_by_key(|run| sort_key(run));
        let last_processed = self.status.last_processed_time;
        for run in &runs {
            // Users can set the annotation with the scheduled time. It must not prevent future runs.
            let new_time = run.scheduled_at.filter(|new_time| {
                *new_time <= self.now + MAX_CLOCK_SKEW
                    && last_processed.is_none_or(|last_processed| *new_time > last_processed)
            });
            if let Some(new_time) = new_time {
                self.status.last_processed_time = Some(new_time);
                self.status.last_schedule_time = self.status.last_schedule_time.max(Some(new_time));
                let at = new_time.to_rfc3339_opts(SecondsFormat::Secs, true);
                self.emit_event(
                    ObjectEventType::Normal,
                    event::RUN_CREATED,
                    format!("Created run {} for {at}", run.name),
                );
            }
            let is_listed = self.status.active.iter().any(|it| it.uid == run.uid);
            if !is_listed && (new_time.is_some() || !run.phase.is_final()) && self.status.active.len() < MAX_ACTIVE {
                let active = ActiveRun { name: run.name.clone(), uid: run.uid.clone(), scheduled_at: run.scheduled_at };
                self.status.active.push(active);
            }
        }
        self.status.active_count =
            u32::try_from(runs.iter().filter(|run| !run.phase.is_final()).count()).unwrap_or(u32::MAX);
        runs.retain(|run| run.phase.is_final() && self.status.active.iter().any(|it| it.uid == run.uid));
        runs.sort_by_key(|run| (run.finished_at, sort_key(run)));
        for run in runs {
            self.record_finished_run(run);
        }
        let observation = self.observation;
        self.status.active.retain(|it| observation.runs.iter().any(|run| run.uid == it.uid && !run.phase.is_final()));
    }

    fn record_finished_run(&mut self, run: &RunObservation) {
        let is_successful = run.phase == RunPhase::Succeeded;
        // A run that the schedule aborts is not a failure of the system under test.
        let is_replaced = run.phase == RunPhase::Aborted
            && self.schedule.spec.concurrency_policy == ConcurrencyPolicy::Replace
            && self.status.pending_run.is_some();
        if is_successful && run.history != History::DryRuns {
            self.status.consecutive_failures = 0;
            self.status.last_successful_time = self.status.last_successful_time.max(run.finished_at);
        } else if !is_successful && !is_replaced {
            self.status.consecutive_failures = self.status.consecutive_failures.saturating_add(1);
        }
        self.status.last_run =
            Some(FinishedRun { name: run.name.clone(), verdict: run.phase, finished_at: run.finished_at });
        let type_ = if is_successful || is_replaced { ObjectEventType::Normal } else { ObjectEventType::Warning };
        self.emit_event(type_, event::RUN_ENDED, format!("Run {} finished: {}", run.name, run.phase.as_str()));
    }

    /// Requests the deletion of the oldest finished runs. The run in `baseline.run` and runs that have left a fault
    /// behind are never deleted, and don't count.
    pub(super) fn delete_old_runs(&mut self) {
        let spec = &self.schedule.spec;
        let baseline = &spec.run_template.spec["criteria"]["baseline"]["run"];
        for (history, limit) in [
            (History::Successful, spec.successful_runs_history_limit),
            (History::DryRuns, spec.successful_runs_history_limit),
            (History::Failed, spec.failed_runs_history_limit),
        ] {
            let finished =
                self.observation.runs.iter().filter(|run| {
                    run.phase.is_final() && !run.deleting && !run.has_left_fault && *baseline != run.name
                });
            let mut matching: Vec<&RunObservation> = finished.filter(|run| run.history == history).collect();
            matching.sort_by_key(|run| std::cmp::Reverse(sort_key(run)));
            let old = matching.into_iter().skip(usize::try_from(limit).unwrap_or(usize::MAX));
            let old: Vec<&RunObservation> = old.filter(|run| !self.must_keep(run)).collect();
            if history == History::Successful {
                self.expire(&old);
            }
            for run in old {
                self.effects.push(ScheduleEffect::Delete { name: run.name.clone(), uid: run.uid.clone() });
            }
        }
    }
}
