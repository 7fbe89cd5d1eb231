//! State machine of a schedule. It creates runs, aborts runs that are replaced, remembers finished runs and deletes old ones.
//!
//! Like [`super::decide`], [`decide`] does no I/O. All scheduled times up to `status.lastProcessedTime` are processed. Of several later
//! ones, only the latest creates a run. The name of a run is derived from its scheduled time, and the status records the name before
//! the run is created, so a crash can't create a second run.
//!
//! This folder may use nothing of a run or an injection but their observations.

mod history;
mod night;
mod results;
mod runs;

#[cfg(test)]
mod tests;

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};

use super::{Decision, set_condition};
use soak_api::{
    ConditionStatus, Reason, SoakSchedule, SoakScheduleStatus,
    checkpoint::RunPhase,
    names::{condition_type, event},
    spec::{
        soakschedule::{ConcurrencyPolicy, History, MAX_ACTIVE, PendingRun},
        test::WorkloadRef,
    },
    status::condition,
    text,
};
use soak_plan::{ObjectEvent, ObjectEventType};

pub use history::{StoredEntry, awaits_entry};
pub use night::{NightObservation, TestObservation};
pub use results::TestResult;
pub use soak_plan::schedule::CronSchedule;

/// Maximum clock skew between operators. `status.lastProcessedTime` is corrected if it is further in the future.
const MAX_CLOCK_SKEW: TimeDelta = TimeDelta::minutes(10);

/// Observed state of a run that belongs to a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunObservation {
    pub name: String,
    pub uid: String,
    /// Number of the run attempt.
    pub attempt: u32,
    pub phase: RunPhase,
    pub created_at: DateTime<Utc>,
    pub finished_at: Option<DateTime<Utc>>,
    /// Scheduled time for which the run was created. `None` if a user triggered it.
    pub scheduled_at: Option<DateTime<Utc>>,
    /// Group to which the run belongs once it has finished.
    pub history: History,
    /// Whether the run has finished, and owns an injection whose fault was not reverted.
    pub has_left_fault: bool,
    pub aborting: bool,
    pub deleting: bool,
}

/// Problem that prevents a schedule from working.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub reason: Reason,
    pub message: String,
}

/// Cluster state that the controller passes to [`decide`].
#[derive(Clone, Debug, Default)]
pub struct ScheduleObservation {
    /// All existing runs of the schedule. Runs that are missing here were deleted.
    pub runs: Vec<RunObservation>,
    /// Result of the server-side dry run of the current run template. `None` before the dry run.
    pub validation: Option<Result<(), Problem>>,
    /// Error of the last attempt to create a run.
    pub creation_error: Option<Problem>,
    /// Error of the last attempt to abort or delete a run.
    pub maintenance_error: Option<Problem>,
    /// Entry that was stored since the last decision.
    pub stored_entry: Option<StoredEntry>,
    /// Error of the last attempt to store an entry, if only a user can end it.
    pub history_error: Option<Problem>,
    pub night: NightObservation,
}

/// Operation to perform after the status is stored.
///
/// Each decision requests an effect again until an observation shows its result, except for [`EmitEvent`](Self::EmitEvent) and
/// [`DeleteUnlistedPages`](Self::DeleteUnlistedPages).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScheduleEffect {
    /// Validate the run template with a server-side dry run.
    Validate,
    /// Create the run of a scheduled time. If the schedule already has a run with that name, nothing is left to do.
    Create {
        name: String,
        scheduled_at: DateTime<Utc>,
    },
    /// Abort an active run, because a new run replaces it.
    Abort {
        name: String,
        /// UID of the run, as a precondition.
        uid: String,
    },
    /// Delete a finished run that exceeds a history limit.
    Delete {
        name: String,
        /// UID of the run, as a precondition.
        uid: String,
    },
    /// Store the entry of a finished run. Each entry changes the last page, so only one of these effects can succeed in a decision.
    Remember {
        name: String,
        uid: String,
    },
    /// Delete the ConfigMaps of the history that the status doesn't list.
    DeleteUnlistedPages,
    /// List the workloads for a night.
    SelectWorkloads,
    /// Create or update the schedule of a workload, and create its run of this night.
    StartTest(WorkloadRef),
    /// Send the message of the night.
    Notify,
    EmitEvent(ObjectEvent),
}

/// Next status of a schedule and the effects to perform.
pub type ScheduleDecision = Decision<SoakScheduleStatus, ScheduleEffect>;

/// Decides what a schedule does next. With the returned status and the same observations, the status stays the same.
pub fn decide(schedule: &SoakSchedule, observation: &ScheduleObservation, now: DateTime<Utc>) -> ScheduleDecision {
    let status = schedule.status.clone().unwrap_or_default();
    let mut machine = ScheduleMachine {
        schedule,
        observation,
        now,
        status,
        effects: Vec::new(),
        wake_at: None,
        wait_reason: None,
        conflict: None,
    };
    if schedule.metadata.deletion_timestamp.is_none() {
        machine.advance();
    }
    ScheduleDecision { status: machine.status, effects: machine.effects, wake_at: machine.wake_at }
}

struct ScheduleMachine<'a> {
    schedule: &'a SoakSchedule,
    observation: &'a ScheduleObservation,
    now: DateTime<Utc>,
    status: SoakScheduleStatus,
    effects: Vec<ScheduleEffect>,
    wake_at: Option<DateTime<Utc>>,
    wait_reason: Option<Problem>,
    /// Another run with the name of the due run.
    conflict: Option<Problem>,
}

impl ScheduleMachine<'_> {
    fn advance(&mut self) {
        self.update_runs();
        let spec = &self.schedule.spec;
        let cron_schedule = CronSchedule::parse(&spec.schedule, spec.time_zone.as_deref());
        self.update_night(cron_schedule.as_ref().ok());
        let schedule_error = match &cron_schedule {
            Ok(_) if self.schedule.parent().is_some() => None,
            Ok(cron_schedule) => self.process_scheduled_times(cron_schedule),
            Err(error) => {
                self.status.pending_run = None;
                self.status.next_schedule_time = None;
                Some(error.to_string())
            }
        };
        if spec.workload_selector.is_some() && self.schedule.parent().is_none() {
            self.process_trigger();
        }
        // A new night without a test ends at once.
        if self.status.night.as_ref().is_some_and(|night| night.started_at == self.now) {
            self.update_night(cron_schedule.as_ref().ok());
        }
        self.continue_night(cron_schedule.as_ref().ok());
        self.update_history();
        self.delete_old_runs();
        let generation = self.schedule.metadata.generation.unwrap_or(0);
        if self.status.validated_generation != generation {
            match &self.observation.validation {
                Some(Ok(())) => self.status.validated_generation = generation,
                _ => self.effects.push(ScheduleEffect::Validate),
            }
        }
        self.remember_runs();
        self.update_condition(generation, schedule_error);
    }

    /// Processes due scheduled times. Returns an error message if the schedule has no future times.
    fn process_scheduled_times(&mut self, cron_schedule: &CronSchedule) -> Option<String> {
        if self.status.observed_schedule != cron_schedule.as_str() {
            // Times before the change of the schedule create no runs.
            let since = if self.status.observed_schedule.is_empty() { self.created_at() } else { self.now };
            self.status.last_processed_time = self.status.last_processed_time.max(Some(since));
            self.status.pending_run = None;
            cron_schedule.as_str().clone_into(&mut self.status.observed_schedule);
        }
        let last_processed = self.status.last_processed_time.unwrap_or_else(|| self.created_at());
        let last_processed = if last_processed > self.now + MAX_CLOCK_SKEW { self.now } else { last_processed };
        self.status.last_processed_time = Some(last_processed);
        if self.schedule.spec.suspend {
            self.status.pending_run = None;
            self.status.next_schedule_time = None;
            return None;
        }
        let due = cron_schedule.previous(self.now).filter(|scheduled_at| *scheduled_at > last_processed);
        // A later scheduled time replaces a run that is still pending.
        self.status.pending_run = self.status.pending_run.take().filter(|it| Some(it.scheduled_at) == due);
        if let Some(scheduled_at) = due {
            self.process_due_run(scheduled_at);
        }
        let next = cron_schedule.next(self.now);
        // The scheduled time of a due run remains the next one until the run exists, so that metrics show the delay.
        let is_pending = due.is_some() && self.status.last_processed_time < due;
        self.status.next_schedule_time = if is_pending { cron_schedule.next(last_processed) } else { next };
        match next {
            Some(next) => self.wake(next),
            None => return Some("spec.schedule: the schedule never matches a date; check the day of the month".into()),
        }
        None
    }

    fn created_at(&self) -> DateTime<Utc> {
        let created = self.schedule.metadata.creation_timestamp.as_ref();
        created.and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0)).unwrap_or(self.now)
    }

    fn process_due_run(&mut self, scheduled_at: DateTime<Utc>) {
        let policy = self.schedule.spec.concurrency_policy;
        let active: Vec<_> = self.observation.runs.iter().filter(|run| !run.phase.is_final()).collect();
        let names = || {
            let named: Vec<&str> = active.iter().take(3).map(|run| run.name.as_str()).collect();
            format!("{}{}", named.join(", "), if active.len() > 3 { ", …" } else { "" })
        };
        let replaces = policy == ConcurrencyPolicy::Replace && self.status.pending_run.is_some();
        if let Some(deadline) = self.schedule.spec.starting_deadline {
            // The deadline of a run that replaces another one starts when the replaced run has finished.
            let replaced_at = self.status.last_run.as_ref().and_then(|run| run.finished_at).filter(|_| replaces);
            let latest_start =
                replaced_at.map_or(scheduled_at, |replaced_at| replaced_at.max(scheduled_at)) + deadline.as_chrono();
            if self.now > latest_start && (!replaces || active.is_empty()) {
                self.skip_run(scheduled_at, &deadline.to_string());
                return;
            }
            if self.now <= latest_start {
                self.wake(latest_start + TimeDelta::milliseconds(1));
            }
        }
        if self.schedule.spec.workload_selector.is_some() {
            if self.start_night(SoakSchedule::time_in_name(scheduled_at), Some(scheduled_at)) {
                (self.status.last_processed_time, self.status.last_schedule_time) =
                    (Some(scheduled_at), Some(scheduled_at));
            }
            return;
        }
        let at = scheduled_at.to_rfc3339_opts(SecondsFormat::Secs, true);
        let problem = |reason: Reason, message| Some(Problem { reason, message });
        let name = self.schedule.run_name(scheduled_at);
        if self.observation.runs.iter().any(|run| run.name == name && run.scheduled_at != Some(scheduled_at)) {
            let message =
                format!("Failed to create the run scheduled for {at}: another SoakRun is named {name}; delete it");
            self.conflict = problem(Reason::AlreadyExists, message);
            self.status.pending_run = None;
            return;
        }
        self.wait_reason = match policy {
            ConcurrencyPolicy::Allow if active.len() >= MAX_ACTIVE => problem(
                Reason::TooManyActive,
                format!(
                    "The run scheduled for {at} is waiting, because the maximum of {} runs is active",
                    active.len()
                ),
            ),
            ConcurrencyPolicy::Forbid if !active.is_empty() => problem(
                Reason::WaitingForRun,
                format!("The run scheduled for {at} is waiting for {} to finish", names()),
            ),
            _ => None,
        };
        if self.wait_reason.is_some() {
            self.status.pending_run = None;
            return;
        }
        self.status.pending_run = Some(PendingRun { name: name.clone(), scheduled_at });
        if policy == ConcurrencyPolicy::Replace && !active.is_empty() {
            let message =
                format!("The next run starts after {} has been aborted and has finished its cleanup", names());
            self.wait_reason = Some(Problem { reason: Reason::RunReplaced, message });
            for run in active.iter().filter(|run| !run.aborting && !run.deleting) {
                self.effects.push(ScheduleEffect::Abort { name: run.name.clone(), uid: run.uid.clone() });
            }
            return;
        }
        self.effects.push(ScheduleEffect::Create { name, scheduled_at });
    }

    fn skip_run(&mut self, scheduled_at: DateTime<Utc>, deadline: &str) {
        self.status.last_processed_time = Some(scheduled_at);
        self.status.pending_run = None;
        let at = scheduled_at.to_rfc3339_opts(SecondsFormat::Secs, true);
        let message = format!("The run scheduled for {at} was skipped, because it did not start within {deadline}");
        self.emit_event(ObjectEventType::Warning, event::STARTING_DEADLINE_EXCEEDED, message);
    }

    fn update_condition(&mut self, generation: i64, schedule_error: Option<String>) {
        use ConditionStatus::{False, True, Unknown};
        self.status.observed_generation = generation;
        let creation_error = self.observation.creation_error.as_ref().filter(|_| self.status.pending_run.is_some());
        let is_validated = self.status.validated_generation == generation;
        let validation_error =
            self.observation.validation.as_ref().and_then(|it| it.as_ref().err()).filter(|_| !is_validated);
        let problem = self
            .conflict
            .as_ref()
            .or(creation_error)
            .or(validation_error)
            .or(self.observation.night.error.as_ref())
            .or(self.observation.maintenance_error.as_ref())
            .or(self.observation.history_error.as_ref());
        let (value, reason, message) = if let Some(schedule_error) = schedule_error {
            (False, Reason::InvalidSchedule, schedule_error)
        } else if let Some(Problem { reason, message }) = problem {
            (False, reason.clone(), message.clone())
        } else if !is_validated {
            (Unknown, Reason::Validating, "Validating the run template with a server-side dry run".to_owned())
        } else if let Some(parent) = self.schedule.parent().filter(|_| !self.schedule.spec.suspend) {
            (True, Reason::Scheduled, format!("Schedule {parent} starts the runs"))
        } else if self.schedule.spec.suspend {
            (True, Reason::Suspended, "No runs are created until spec.suspend is unset".to_owned())
        } else if let Some(Problem { reason, message }) = &self.wait_reason {
            (True, reason.clone(), message.clone())
        } else {
            let next = self.status.next_schedule_time.map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
            (True, Reason::Scheduled, format!("The next run is scheduled for {}", next.unwrap_or_default()))
        };
        let before = condition::find(&self.status.conditions, condition_type::READY);
        let is_unchanged = before.is_some_and(|it| it.status == value && it.reason == reason.as_str());
        let is_resolved = value == True && before.is_some_and(|it| it.status == False);
        if !is_unchanged && (value == False || is_resolved || self.wait_reason.is_some()) {
            let type_ = if value == False { ObjectEventType::Warning } else { ObjectEventType::Normal };
            self.emit_event(type_, &reason, text::cut(&message, 1_024));
        }
        let (conditions, type_) = (&mut self.status.conditions, condition_type::READY);
        set_condition(conditions, type_, value, &reason, &message, generation, self.now);
    }

    fn wake(&mut self, at: DateTime<Utc>) {
        self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
    }

    fn emit_event(&mut self, type_: ObjectEventType, reason: &str, message: String) {
        self.effects.push(ScheduleEffect::EmitEvent(ObjectEvent { type_, reason: reason.into(), message }));
    }
}
