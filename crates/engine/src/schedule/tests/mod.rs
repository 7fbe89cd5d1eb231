//! Tests of schedules with a simulated clock and simulated runs.

mod cases;
mod deadlines;
mod history;
mod nights;
mod properties;

use serde_json::{Value, json};

use super::*;
use soak_api::{records::RunRef, spec::soakschedule::HistoryPage};

fn at(text: &str) -> DateTime<Utc> {
    format!("2026-11-{text}Z").parse().unwrap()
}

/// Returns a schedule that creates a run every hour.
fn hourly(policy: &str, deadline: &str) -> World {
    World::new(&json!({"schedule": "0 * * * *", "concurrencyPolicy": policy, "startingDeadline": deadline}))
}

/// Simulated schedule with its runs and events.
struct World {
    schedule: SoakSchedule,
    observation: ScheduleObservation,
    now: DateTime<Utc>,
    wake_at: Option<DateTime<Utc>>,
    /// Names of runs whose creation was requested, once per request.
    requested_runs: Vec<String>,
    deleted_runs: Vec<String>,
    events: Vec<(ObjectEventType, String, String)>,
    /// Error of the API server for new runs.
    creation_error: Option<Problem>,
    /// Names of the runs in each ConfigMap of the history.
    pages: std::collections::BTreeMap<String, Vec<String>>,
}

impl World {
    /// Returns a schedule that was created now, on 25 November at noon.
    fn new(spec: &Value) -> Self {
        let mut all = json!({"schedule": "0 2 * * *", "serviceAccountName": "soak", "runTemplate": {"spec": {}}});
        all.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
        let schedule = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule",
            "metadata": {"name": "nightly", "namespace": "n", "uid": "u", "generation": 1, "creationTimestamp": "2026-11-25T12:00:00Z"},
            "spec": all,
        });
        let mut world = Self {
            schedule: serde_json::from_value(schedule).unwrap(),
            observation: ScheduleObservation { validation: Some(Ok(())), ..ScheduleObservation::default() },
            now: at("25T12:00:00"),
            wake_at: None,
            requested_runs: Vec::new(),
            deleted_runs: Vec::new(),
            events: Vec::new(),
            creation_error: None,
            pages: std::collections::BTreeMap::new(),
        };
        world.reconcile();
        world
    }

    fn status(&self) -> &SoakScheduleStatus {
        self.schedule.status.as_ref().unwrap()
    }

    fn ready(&self) -> (ConditionStatus, &str, &str) {
        let ready = condition::find(&self.status().conditions, "Ready").unwrap();
        (ready.status, &ready.reason, &ready.message)
    }

    /// Makes one decision and stores its status.
    fn decide(&mut self) -> Vec<ScheduleEffect> {
        let ScheduleDecision { status, effects, wake_at } = decide(&self.schedule, &self.observation, self.now);
        assert!(serde_json::to_string(&status).unwrap().len() < 16_384, "the size of the status is limited");
        self.schedule.status = Some(status);
        self.wake_at = wake_at;
        self.observation.stored_entry = None;
        for effect in &effects {
            match effect {
                ScheduleEffect::EmitEvent(event) => {
                    self.events.push((event.type_, event.reason.clone(), event.message.clone()));
                }
                ScheduleEffect::Create { name, .. } => self.requested_runs.push(name.clone()),
                _ => {}
            }
        }
        effects
    }

    fn perform(&mut self, effects: Vec<ScheduleEffect>) {
        for effect in effects {
            match effect {
                ScheduleEffect::Create { name, scheduled_at } => {
                    self.observation.creation_error.clone_from(&self.creation_error);
                    if self.creation_error.is_none() {
                        self.create_run(&name, Some(scheduled_at));
                    }
                }
                ScheduleEffect::Abort { name, .. } => self.run(&name).aborting = true,
                ScheduleEffect::Delete { name, .. } => {
                    assert!(self.run_is_final(&name), "{name} was deleted before it finished");
                    self.observation.runs.retain(|run| run.name != name);
                    self.deleted_runs.push(name);
                }
                ScheduleEffect::Remember { name, uid } => self.remember(name, uid),
                ScheduleEffect::DeleteUnlistedPages => {
                    let listed = self.status().history.pages.clone();
                    self.pages.retain(|name, _| listed.iter().any(|page| page.name == *name));
                }
                ScheduleEffect::Validate | ScheduleEffect::EmitEvent(_) => {}
                ScheduleEffect::SelectWorkloads | ScheduleEffect::StartTest(_) | ScheduleEffect::Notify => {
                    panic!("{effect:?} needs a workloadSelector")
                }
            }
        }
    }

    /// Stores the first entry of a decision, in pages of 25 runs.
    fn remember(&mut self, name: String, uid: String) {
        if self.observation.stored_entry.is_some()
            || self.observation.history_error.is_some()
            || !self.run_is_final(&name)
        {
            return;
        }
        let replaces = self.status().history.pages.last().filter(|page| page.runs < 25).map(|page| page.name.clone());
        let mut runs = replaces.as_ref().map_or_default(|name| self.pages[name].clone());
        runs.push(name.clone());
        let run = RunRef { attempt: self.run(&name).attempt, name, uid, ..RunRef::default() };
        let page = HistoryPage {
            name: format!("page-{}-{}", run.name, run.attempt),
            digest: String::new(),
            runs: runs.len().try_into().unwrap(),
            until: self.now,
        };
        self.pages.insert(page.name.clone(), runs);
        self.observation.stored_entry = Some(StoredEntry { run, page, replaces });
    }

    fn create_run(&mut self, name: &str, scheduled_at: Option<DateTime<Utc>>) {
        if self.observation.runs.iter().any(|run| run.name == name) {
            return;
        }
        self.observation.runs.push(RunObservation {
            name: name.to_owned(),
            uid: format!("uid-{name}"),
            attempt: 1,
            phase: RunPhase::Pending,
            created_at: self.now,
            finished_at: None,
            scheduled_at,
            history: History::Failed,
            has_left_fault: false,
            aborting: false,
            deleting: false,
        });
    }

    /// Makes decisions and performs their effects until nothing changes.
    fn reconcile(&mut self) {
        for _ in 0..256 {
            let before =
                (self.schedule.status.clone(), self.observation.runs.clone(), self.observation.creation_error.clone());
            let effects = self.decide();
            self.perform(effects);
            if self.observation.stored_entry.is_none()
                && before
                    == (
                        self.schedule.status.clone(),
                        self.observation.runs.clone(),
                        self.observation.creation_error.clone(),
                    )
            {
                return;
            }
        }
        panic!("the status does not become stable: {:#?}", self.status());
    }

    fn advance_to(&mut self, now: &str) {
        self.now = at(now);
        self.reconcile();
    }

    fn run(&mut self, name: &str) -> &mut RunObservation {
        self.observation.runs.iter_mut().find(|run| run.name == name).unwrap()
    }

    fn finish_run(&mut self, name: &str, phase: RunPhase) {
        self.finish_with_reason(name, phase, "");
    }

    fn finish_with_reason(&mut self, name: &str, phase: RunPhase, reason: &str) {
        let now = self.now;
        let run = self.run(name);
        (run.phase, run.finished_at, run.history) = (phase, Some(now), History::of(phase, &reason.into(), false));
        self.reconcile();
    }

    fn run_is_final(&self, name: &str) -> bool {
        self.observation.runs.iter().any(|run| run.name == name && run.phase.is_final())
    }

    fn run_names(&self) -> Vec<&str> {
        self.observation.runs.iter().map(|run| run.name.as_str()).collect()
    }

    fn edit(&mut self, change: impl FnOnce(&mut soak_api::spec::soakschedule::SoakScheduleSpec)) {
        change(&mut self.schedule.spec);
        *self.schedule.metadata.generation.as_mut().unwrap() += 1;
        self.reconcile();
    }
}
