//! Night of a schedule with `workloadSelector`: its workloads take turns, and then one message follows.
//!
//! The status has each workload as `Starting` before its run is created, and as `Running` once that run was seen. So a crash neither
//! skips a workload nor tests it twice.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::{CronSchedule, Problem, ScheduleEffect, ScheduleMachine, results};
use soak_api::{
    Reason, SoakSchedule,
    checkpoint::RunPhase,
    names::event,
    spec::{soakschedule::FinishedRun, test::WorkloadRef},
    status::night::{EARLIER_NIGHTS, Exclusion, Night, WorkloadResult, WorkloadState},
};
use soak_plan::ObjectEventType;

/// Time for which the next night waits for the message of the previous one.
const MESSAGE_PATIENCE: TimeDelta = TimeDelta::minutes(2);

/// Cluster state that only a night needs.
#[derive(Clone, Debug, Default)]
pub struct NightObservation {
    /// Workloads that the selector matches now. `None` until they are listed.
    pub selection: Option<BTreeMap<WorkloadRef, Option<Exclusion>>>,
    /// Tests of the workloads that have their turn, by the names of their runs.
    pub tests: BTreeMap<String, TestObservation>,
    /// ID of the night whose message was just sent.
    pub notified: Option<String>,
    /// Error of the last attempt to list the workloads or to start a test.
    pub error: Option<Problem>,
}

/// State of the test of a workload.
#[derive(Clone, Debug, PartialEq)]
pub enum TestObservation {
    /// The run does not exist.
    Missing,
    /// The run won't be created.
    Excluded(Exclusion),
    Active {
        uid: String,
        is_aborting: bool,
    },
    Finished(results::TestResult),
}

impl ScheduleMachine<'_> {
    /// Starts a night as soon as the previous one has ended. Returns whether it has started.
    pub(super) fn start_night(&mut self, id: String, scheduled_at: Option<DateTime<Utc>>) -> bool {
        if let Some(previous) = &self.status.night {
            let Some(finished_at) = previous.finished_at else { return false };
            if !previous.is_notified && self.now < finished_at + MESSAGE_PATIENCE {
                self.wake(finished_at + MESSAGE_PATIENCE);
                return false;
            }
        }
        let Some(selection) = &self.observation.night.selection else {
            self.effects.push(ScheduleEffect::SelectWorkloads);
            return false;
        };
        let previous = self.status.night.take();
        let earlier_nights = previous.as_ref().map_or_default(|it| append(&it.earlier_nights, it.started_at));
        let earlier = previous.map_or_default(|night| night.workloads);
        let take_over = |(workload_ref, exclusion): (&WorkloadRef, &Option<Exclusion>)| {
            let known = earlier.iter().find(|it| it.workload_ref == *workload_ref);
            let mut result = WorkloadResult {
                workload_ref: workload_ref.clone(),
                earlier_states: known.map_or_default(|it| append(&it.earlier_states, it.state)),
                last_started_at: known.and_then(|it| it.last_started_at),
                errors: known.map_or_default(|it| it.errors.clone()),
                warnings: known.map_or_default(|it| it.warnings.clone()),
                ..WorkloadResult::default()
            };
            if let Some(exclusion) = exclusion {
                results::exclude(&mut result, exclusion);
            }
            result
        };
        let mut workloads: Vec<WorkloadResult> = selection.iter().map(take_over).collect();
        workloads.sort_by_key(|it| (it.earlier_states.last() != Some(&WorkloadState::NotReached), it.last_started_at));
        let ignores_suspension = self.schedule.spec.suspend;
        let night = Night {
            id,
            scheduled_at,
            started_at: self.now,
            ignores_suspension,
            earlier_nights,
            workloads,
            ..Night::default()
        };
        let message = format!(
            "Started night {} with {} of {} workloads",
            night.id,
            night.count(WorkloadState::Waiting),
            night.workloads.len()
        );
        self.emit_event(ObjectEventType::Normal, event::NIGHT_STARTED, message);
        self.status.night = Some(night);
        true
    }

    /// Starts the night that a user has asked for.
    pub(super) fn process_trigger(&mut self) {
        if let Some(id) = self.schedule.trigger()
            && self.status.observed_trigger.as_ref() != Some(&id)
            && self.start_night(id.clone(), None)
        {
            self.status.observed_trigger = Some(id);
        }
    }

    /// Records the results of the tests, and ends the night after the last one.
    pub(super) fn update_night(&mut self, cron_schedule: Option<&CronSchedule>) {
        let Some(mut night) = self.status.night.take() else { return };
        if night.finished_at.is_none() {
            let is_over = self.is_over(&night, cron_schedule);
            for index in 0..night.workloads.len() {
                let name = self.schedule.test_name(&night, &night.workloads[index].workload_ref);
                self.update_test(&mut night.workloads[index], &name, night.started_at, is_over);
            }
            if night.workloads.iter().all(|it| it.state != WorkloadState::Waiting && !it.state.is_active()) {
                self.finish_night(&mut night);
            }
        }
        night.is_notified |= self.observation.night.notified.as_ref() == Some(&night.id);
        self.status.night = Some(night);
    }

    /// Gives the next workloads their turns, and requests what the night waits for.
    pub(super) fn continue_night(&mut self, cron_schedule: Option<&CronSchedule>) {
        let Some(mut night) = self.status.night.take() else { return };
        let active = night.workloads.iter().filter(|it| it.state.is_active()).count();
        if night.finished_at.is_some() {
            self.effects.extend((!night.is_notified).then_some(ScheduleEffect::Notify));
        } else if !self.is_over(&night, cron_schedule) && (night.ignores_suspension || !self.schedule.spec.suspend) {
            let limit = self.schedule.spec.night.as_ref().and_then(|it| it.parallelism).unwrap_or(1) as usize;
            let waiting = night.workloads.iter_mut().filter(|it| it.state == WorkloadState::Waiting);
            waiting.take(limit.saturating_sub(active)).for_each(|it| it.state = WorkloadState::Starting);
            let starting = night.workloads.iter().filter(|it| it.state == WorkloadState::Starting);
            self.effects.extend(starting.map(|it| ScheduleEffect::StartTest(it.workload_ref.clone())));
        }
        if night.finished_at.is_none() {
            self.status.active_count += u32::try_from(active).unwrap_or(0);
            let message = soak_findings::night::describe(&night);
            self.wait_reason = Some(Problem { reason: Reason::Running, message });
        }
        self.status.night = Some(night);
    }

    fn is_over(&mut self, night: &Night, cron_schedule: Option<&CronSchedule>) -> bool {
        let (spec, start) = (&self.schedule.spec, night.scheduled_at.unwrap_or(night.started_at));
        let deadline = spec.night.as_ref().and_then(|it| it.deadline).map(|deadline| start + deadline.as_chrono());
        let next = if night.ignores_suspension { None } else { cron_schedule.and_then(|it| it.next(start)) };
        let end = deadline.into_iter().chain(next).min();
        if let Some(end) = end.filter(|end| *end > self.now) {
            self.wake(end);
        }
        spec.workload_selector.is_none() || end.is_some_and(|end| end <= self.now)
    }

    fn update_test(&mut self, result: &mut WorkloadResult, name: &str, night: DateTime<Utc>, is_over: bool) {
        let test = self.observation.night.tests.get(name);
        match (result.state, test) {
            (WorkloadState::Waiting, _) | (WorkloadState::Starting, Some(TestObservation::Missing)) if is_over => {
                result.state = WorkloadState::NotReached;
            }
            (WorkloadState::Running, Some(TestObservation::Missing)) => {
                results::exclude(result, &Exclusion::Refused(format!("its run {name} was deleted")));
            }
            (state, Some(TestObservation::Excluded(exclusion))) if state.is_active() => {
                results::exclude(result, exclusion);
            }
            (state, Some(TestObservation::Active { uid, is_aborting })) if state.is_active() => {
                if state == WorkloadState::Starting {
                    (result.state, result.last_started_at) = (WorkloadState::Running, Some(self.now));
                }
                if is_over && !is_aborting {
                    self.effects.push(ScheduleEffect::Abort { name: name.into(), uid: uid.clone() });
                }
            }
            (state, Some(TestObservation::Finished(test))) if state.is_active() => {
                results::record(result, test, night);
                if is_over && test.is_aborted {
                    result.state = WorkloadState::NotReached;
                }
            }
            _ => {}
        }
    }

    fn finish_night(&mut self, night: &mut Night) {
        let SoakSchedule { spec, metadata, .. } = self.schedule;
        let has_receiver = spec.run_template.spec["notifications"].is_object();
        let is_quiet = spec.night.as_ref().is_some_and(|it| it.notify_only_changes) && !night.has_change();
        (night.finished_at, night.is_notified) = (Some(self.now), !has_receiver || is_quiet);
        let (name, verdict) =
            (format!("{}-{}", metadata.name.as_deref().unwrap_or_default(), night.id), night.verdict());
        self.status.last_run = Some(FinishedRun { name, verdict, finished_at: night.finished_at });
        let type_ = if verdict == RunPhase::Succeeded {
            (self.status.consecutive_failures, self.status.last_successful_time) = (0, night.finished_at);
            ObjectEventType::Normal
        } else {
            self.status.consecutive_failures = self.status.consecutive_failures.saturating_add(1);
            ObjectEventType::Warning
        };
        self.emit_event(type_, event::NIGHT_FINISHED, soak_findings::night::describe(night));
    }
}

/// Returns the values of the earlier nights with that of one more.
fn append<T: Copy>(earlier: &[T], latest: T) -> Vec<T> {
    let kept = &earlier[earlier.len().saturating_sub(EARLIER_NIGHTS - 1)..];
    [kept, &[latest]].concat()
}
