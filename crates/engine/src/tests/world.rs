//! Simulation of a cluster with one run. Tests control the clock and the behavior of pods.

mod reconcile;
mod workers;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{Decision, decide};
use soak_api::{
    Condition, RunState, SoakRun, SoakRunSpec,
    checkpoint::{
        Failure, Notification, Outcome, OutputValue, RecordRef, RunPhase, SavedPod, SectionKind, StepState, StepStatus,
    },
    outages::Outages,
    status::condition,
};
use soak_plan::{
    ClusterObservation, MutexObservation, Observations, Plan, PlanError, PodObservation, RecordObservation, StepKey,
    StepObservation, StepResult, UploadObservation, Validation, monitor::MonitorObservation, run::names::attempt_name,
};

pub use workers::{RATE, Worker};

pub const HOUR: TimeDelta = TimeDelta::hours(1);
pub const DAY: TimeDelta = TimeDelta::days(1);
pub const SUCCEEDS: Behavior = Behavior::Succeeds(TimeDelta::seconds(2));
pub const FAILS: Behavior = Behavior::Fails(TimeDelta::seconds(2), 1);

/// Behavior of a pod.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Behavior {
    /// Runs until it is stopped.
    Runs,
    /// Succeeds after the given time.
    Succeeds(TimeDelta),
    /// Exits with the given code after the given time.
    Fails(TimeDelta, i32),
    /// Runs until it is stopped, then returns an output and exits with the given code.
    ReturnsOutput(i32),
    /// Runs even after it is stopped.
    IgnoresStop,
    /// Is never scheduled.
    StaysPending,
}

/// Existing pod.
#[derive(Clone, Debug)]
pub struct Pod {
    pub key: StepKey,
    pub created_at: DateTime<Utc>,
    pub behavior: Behavior,
    pub stopped_at: Option<DateTime<Utc>>,
    pub cluster: Option<String>,
}

/// Spec and plan with which a run attempt has started.
#[derive(Clone)]
struct StartedWith {
    attempt: u32,
    spec: SoakRunSpec,
    plan: Arc<Result<Plan, PlanError>>,
}

/// Simulated cluster and operator.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are independent")]
pub struct World {
    pub run: SoakRun,
    pub now: DateTime<Utc>,
    pub pods: BTreeMap<String, Pod>,
    pub created_pods: Vec<StepKey>,
    /// Behavior of the pods of each step. By default, pods succeed after two seconds.
    pub behaviors: BTreeMap<String, Vec<Behavior>>,
    pub records: BTreeSet<(SectionKind, u32, u32)>,
    /// Records in ConfigMaps that are pending upload.
    pub pending_records: BTreeSet<(SectionKind, u32, u32)>,
    pub summaries: BTreeSet<u32>,
    /// Reasons of all events.
    pub events: Vec<String>,
    pub warnings: Vec<String>,
    /// Messages of events about alerts.
    pub alert_messages: Vec<String>,
    pub deleted_objects: Vec<String>,
    /// Errors of the deletion of tracked objects.
    pub deletion_errors: BTreeMap<String, String>,
    /// Cycles whose records were deleted.
    pub deleted_records: Vec<u32>,
    pub requested_deletions: Vec<String>,
    /// Outcomes of recorded cycles, by run attempt and cycle.
    pub outcomes: BTreeMap<(u32, u32), Outcome>,
    /// Started step attempts with their clusters.
    pub started_steps: Vec<(StepKey, Option<String>)>,
    pub clusters: BTreeMap<String, ClusterObservation>,
    /// Stored state of the mutex.
    pub mutex: MutexObservation,
    mutex_requested: bool,
    pub validation: Option<Validation>,
    asked_to_validate: bool,
    pub store_available: bool,
    /// Whether a quota rejects all pods.
    pub quota_exceeded: bool,
    pub writes: usize,
    pub phases: Vec<RunPhase>,
    /// Observations in the memory of the operator. A crash deletes them.
    pub step_observations: BTreeMap<StepKey, StepObservation>,
    /// Time of the last restart of the operator.
    pub restarted_at: Option<DateTime<Utc>>,
    pub outdated_steps: Vec<StepKey>,
    /// Whether finalizers keep all deleted objects.
    pub blocks_deletions: bool,
    /// End of the last outage of the API server.
    pub interrupted_at: Option<DateTime<Utc>>,
    pub outages: Outages,
    pub deleted: bool,
    /// Notifications that the receiver has accepted.
    pub notifications: Vec<Notification>,
    pub receiver_available: bool,
    /// IDs of the accepted notifications in the memory of the operator.
    settled_notifications: Vec<String>,
    /// Times at which alerts were repeated, with their notifications.
    pub repeated_alerts: Vec<(DateTime<Utc>, Vec<Notification>)>,
    /// Logs of pods in the memory of the operator.
    saved_pods: BTreeMap<StepKey, SavedPod>,
    pub monitors: BTreeMap<String, MonitorObservation>,
    /// Workers that the loads have started, by their numbers.
    pub workers: BTreeMap<u32, Worker>,
    /// Time in which the requests of workers fail.
    pub downtime: Option<Range<DateTime<Utc>>>,
    pub signals: Vec<soak_api::checkpoint::SentSignal>,
    /// Returns the milliseconds that a request takes, from the number of its tick and its number in the tick.
    pub latency: fn(u64, u64) -> u64,
    /// Changes each tick before the engine gets it.
    pub edit_tick: fn(&mut soak_analysis::load::Tick),
    /// Number of ticks that a worker still prints after the signal to stop.
    pub ticks_after_stop: u64,
    /// The search for all states clones the simulation, but never the plan.
    plan: Arc<Result<Plan, PlanError>>,
    /// Spec and plan with which the active run attempt has started, if the spec was changed since then.
    started_with: Option<StartedWith>,
}

impl World {
    /// Returns a simulation with a new run. By default, its only phase `work` has the pod step `say`.
    pub fn new(spec: Value) -> Self {
        let mut run: SoakRun = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun",
            "metadata": {"name": "run", "namespace": "ns", "uid": "uid", "generation": 1},
            "spec": merge(json!({"serviceAccountName": "soak", "cycles": 1, "phases": phases(&[("work", &["say"])])}), spec),
        }))
        .unwrap();
        run.metadata.resource_version = Some("1".into());
        let plan = Arc::new(Plan::parse(&run.spec));
        Self {
            run,
            now: DateTime::from_timestamp(1_800_000_000, 0).unwrap(),
            pods: BTreeMap::new(),
            created_pods: Vec::new(),
            behaviors: BTreeMap::new(),
            records: BTreeSet::new(),
            pending_records: BTreeSet::new(),
            summaries: BTreeSet::new(),
            events: Vec::new(),
            warnings: Vec::new(),
            alert_messages: Vec::new(),
            deleted_objects: Vec::new(),
            deletion_errors: BTreeMap::new(),
            deleted_records: Vec::new(),
            requested_deletions: Vec::new(),
            outcomes: BTreeMap::new(),
            started_steps: Vec::new(),
            clusters: BTreeMap::new(),
            mutex: MutexObservation::Free,
            mutex_requested: false,
            validation: Some(Validation::Accepted),
            asked_to_validate: false,
            store_available: true,
            quota_exceeded: false,
            writes: 0,
            phases: Vec::new(),
            step_observations: BTreeMap::new(),
            restarted_at: None,
            outdated_steps: Vec::new(),
            blocks_deletions: false,
            interrupted_at: None,
            outages: Outages::new(),
            deleted: false,
            notifications: Vec::new(),
            receiver_available: true,
            settled_notifications: Vec::new(),
            repeated_alerts: Vec::new(),
            saved_pods: BTreeMap::new(),
            monitors: BTreeMap::new(),
            workers: BTreeMap::new(),
            downtime: None,
            signals: Vec::new(),
            latency: |_, request| 10 * request,
            edit_tick: |_| (),
            ticks_after_stop: 1,
            plan,
            started_with: None,
        }
    }

    /// Sets the behavior of the pods of a step. The last one applies to all further attempts.
    pub fn behavior(mut self, step: &str, behaviors: &[Behavior]) -> Self {
        self.behaviors.insert(step.into(), behaviors.to_vec());
        self
    }

    /// Returns whether the operator has requested the validation.
    pub fn asked_to_validate(&self) -> bool {
        self.asked_to_validate
    }

    pub fn status(&self) -> RunState {
        self.run.status.clone().unwrap_or_default()
    }

    /// Changes the spec like a user.
    pub fn edit(&mut self, spec: Value) {
        let old = serde_json::to_value(&self.run.spec).unwrap();
        self.run.spec = serde_json::from_value(merge(old, spec)).unwrap();
        *self.run.metadata.generation.as_mut().unwrap() += 1;
        self.plan = Arc::new(Plan::parse(&self.run.spec));
    }

    /// Changes the spec of an active run like a user. The controller restores the earlier spec until the run attempt has finished.
    pub fn edit_while_active(&mut self, spec: Value) {
        let started_with =
            StartedWith { attempt: self.status().attempt, spec: self.run.spec.clone(), plan: self.plan.clone() };
        self.edit(spec);
        self.started_with = Some(started_with);
    }

    /// Returns the spec and the plan with which the active run attempt has started, if the spec was changed since then.
    fn started_with(&self) -> Option<&StartedWith> {
        let status = self.run.status.as_ref().filter(|status| !status.phase.is_final())?;
        self.started_with.as_ref().filter(|started| started.attempt == status.attempt)
    }

    /// Deletes the run like a user.
    pub fn delete(&mut self) {
        let now = k8s_openapi::apimachinery::pkg::apis::meta::v1::Time(
            k8s_openapi::jiff::Timestamp::from_second(self.now.timestamp()).unwrap(),
        );
        self.run.metadata.deletion_timestamp.get_or_insert(now);
        // The API server removes an object that has no finalizers.
        self.deleted = self.run.metadata.finalizers.iter().flatten().next().is_none();
    }

    /// Returns the parsed spec.
    pub fn plan(&self) -> &Plan {
        self.started_with().map_or(&self.plan, |started| &started.plan).as_ref().as_ref().unwrap()
    }

    /// Makes one decision from the stored run.
    pub fn decide(&self, observations: &Observations) -> Decision {
        let Some(StartedWith { spec: started, plan, .. }) = self.started_with() else {
            return decide(self.plan.as_ref().as_ref(), &self.run, observations, self.now);
        };
        let SoakRunSpec { suspend, abort, rerun_token, .. } = self.run.spec.clone();
        let spec = SoakRunSpec { suspend, abort, rerun_token, ..started.clone() };
        decide(plan.as_ref().as_ref(), &SoakRun { spec, ..self.run.clone() }, observations, self.now)
    }

    /// Returns whether the duration of the first phase would be unknown if the phase ended now.
    pub fn has_outage_in_phase(&self, observations: &Observations) -> bool {
        let (status, context) = (self.status(), crate::Context::new(&self.run, observations, self.now));
        let mut section = status.current_section.clone().unwrap();
        crate::time::outages::judge_phase(self.plan().section(section.section), &mut section, &status, &context);
        section.phases[0].had_outage
    }

    /// Makes the next decision of the operator.
    pub fn next_decision(&self) -> Decision {
        self.decide(&self.observe())
    }

    /// Returns the observations that the controller would pass to the engine.
    pub fn observe(&self) -> Observations {
        let status = self.status();
        let mut steps = BTreeMap::new();
        for (key, _) in live_attempts(&status) {
            let mut observation = self.step_observations.get(&key).cloned().unwrap_or_else(|| self.observe_step(&key));
            // Tests write the effect of a fault as outputs, which is shorter.
            if let StepObservation::Finished(result) = &mut observation
                && result.experiment.is_none()
            {
                result.experiment = soak_api::stored::experiments::from_outputs("", &result.outputs);
            }
            steps.insert(key, observation);
        }
        let section =
            status.current_section.as_ref().map_or((SectionKind::Cycle, 0), |pass| (pass.section, pass.cycle));
        let stored = |found: bool| {
            if found {
                RecordObservation::Stored { digest: "sha256:1".into() }
            } else if self.store_available {
                RecordObservation::Missing
            } else {
                RecordObservation::Failing { message: "no answer".into() }
            }
        };
        let kept = self.pending_records.contains(&(section.0, section.1, status.attempt));
        let record = match stored(self.records.contains(&(section.0, section.1, status.attempt))) {
            RecordObservation::Missing | RecordObservation::Failing { .. } if kept => {
                RecordObservation::StoredInConfigMap { digest: "sha256:1".into() }
            }
            record => record,
        };
        let arrived = |record: &RecordRef| self.records.contains(&(record.section, record.cycle, status.attempt));
        Observations {
            test_plan: None,
            signals: self.signals.clone(),
            since: self.restarted_at,
            outdated_steps: self.outdated_steps.clone(),
            outages: self.outages.clone().and(&self.interrupted_at.map(|at| at..at).into_iter().collect()),
            failed_requests: Outages::new(),
            spec_changed: self.started_with().is_some(),
            steps,
            uploads: UploadObservation {
                uploaded: status.records.pending_upload.iter().map(|waiting| waiting.record).filter(arrived).collect(),
                failure: (!self.store_available).then(|| "no answer".into()),
            },
            validation: self.validation.clone().filter(|_| self.asked_to_validate),
            record_section: section,
            record,
            summary: stored(self.summaries.contains(&status.attempt)),
            deleted_objects: self.deleted_objects.clone(),
            pending_deletions: self.deletion_errors.clone(),
            clusters: self.clusters.clone(),
            mutex: if self.mutex_requested { self.mutex.clone() } else { MutexObservation::Unknown },
            monitors: self.monitors.clone(),
            workers: self.observe_workers(),
            settled_notifications: self.settled_notifications.clone(),
            alerts_repeated_at: self.repeated_alerts.last().map(|(at, _)| *at),
            saved_pods: self.saved_pods.clone(),
            pods: self
                .pods
                .iter()
                .map(|(name, pod)| PodObservation {
                    worker: None,
                    name: name.clone(),
                    uid: name.clone(),
                    key: Some(pod.key.clone()),
                    terminated: matches!(self.observe_pod(pod), StepObservation::Finished(_)),
                    deleting: false,
                    has_leftover_containers: false,
                    cluster: pod.cluster.clone().unwrap_or_default(),
                })
                .collect(),
        }
    }

    fn observe_step(&self, key: &StepKey) -> StepObservation {
        // A restarted operator can observe pods, but not the results of earlier requests.
        let is_pod = self.plan().step(key.section, &key.phase, &key.step).is_some_and(|it| it.action.kind() == "pod");
        let unknown = if is_pod { StepObservation::Absent } else { StepObservation::ResultUnknown };
        self.pods.get(&pod_name(key)).map_or(unknown, |pod| self.observe_pod(pod))
    }

    fn observe_pod(&self, pod: &Pod) -> StepObservation {
        let age = self.now - pod.created_at;
        let pending = |reason: &str, message: &str| {
            let (reason, message) = (reason.to_owned(), message.to_owned());
            StepObservation::Pending { reason: reason.into(), message }
        };
        let finished = |exit_code: i32, failure: Option<&str>, returns_output: bool| {
            let failure = failure.map(|reason| Failure {
                transient: exit_code == 99,
                exit_code: Some(exit_code),
                ..StepResult::failed(reason, format!("exit {exit_code}")).failure.unwrap()
            });
            let outputs = returns_output.then(|| ("answer".to_owned(), OutputValue::Integer(42)));
            StepObservation::Finished(StepResult {
                failure,
                outputs: outputs.into_iter().collect(),
                exit_code: Some(exit_code),
                pod: Some(pod_name(&pod.key)),
                ..StepResult::default()
            })
        };
        let is_stopped = pod.stopped_at.is_some_and(|stopped| self.now >= stopped + TimeDelta::seconds(1));
        match pod.behavior {
            // A pod is stopped with its deadline, so it reports a timeout.
            Behavior::ReturnsOutput(code) if is_stopped => finished(code, Some("Timeout"), true),
            behavior if is_stopped && behavior != Behavior::IgnoresStop => finished(143, Some("Timeout"), false),
            Behavior::StaysPending => pending("Unschedulable", "no node"),
            _ if age < TimeDelta::seconds(1) => pending("ContainerCreating", ""),
            Behavior::Succeeds(after) if age >= after => finished(0, None, true),
            Behavior::Fails(after, code) if age >= after => finished(code, Some("NonZeroExit"), false),
            _ => {
                let since = Some(pod.created_at + TimeDelta::seconds(1));
                StepObservation::Running { since, message: String::new() }
            }
        }
    }

    /// Reconciles and advances the clock until the run has finished, for at most `limit`. Returns the status.
    pub fn run_for(&mut self, limit: TimeDelta) -> RunState {
        let end = self.now + limit;
        while self.now < end && !self.deleted {
            self.settle();
            if self.deleted || self.status().phase.is_final() {
                break;
            }
            self.advance_time();
        }
        self.status()
    }

    /// Reconciles until nothing changes.
    pub fn settle(&mut self) {
        for _ in 0..1_000 {
            if self.deleted || !self.reconcile() {
                return;
            }
        }
        panic!("the status does not become stable: {:#?}", self.status());
    }

    /// Returns the time of the next event after a decision.
    pub fn next_event_time(&self, decision: &Decision) -> Option<DateTime<Utc>> {
        let pods = self.pods.values().filter_map(|pod| {
            let (started, stopped) =
                (pod.created_at + TimeDelta::seconds(1), pod.stopped_at.map(|at| at + TimeDelta::seconds(1)));
            let ended = match pod.behavior {
                Behavior::Succeeds(after) | Behavior::Fails(after, _) => Some(pod.created_at + after),
                Behavior::Runs | Behavior::IgnoresStop | Behavior::ReturnsOutput(_) | Behavior::StaysPending => None,
            };
            [Some(started), stopped, ended].into_iter().flatten().filter(|at| *at > self.now).min()
        });
        let workers = self.workers.values().filter_map(|worker| worker.next_event_time(self.now));
        pods.chain(workers).chain(decision.wake_at).filter(|at| *at > self.now).min()
    }

    /// Reconciles once per second for the given time. Returns the status.
    pub fn advance_seconds(&mut self, seconds: i64) -> RunState {
        for _ in 0..seconds {
            self.settle();
            self.now += TimeDelta::seconds(1);
        }
        self.settle();
        self.status()
    }

    /// Advances the clock to the next event.
    pub fn advance_time(&mut self) {
        self.now = self.next_event_time(&self.next_decision()).unwrap_or_else(|| {
            assert!(
                self.run.spec.suspend || !self.store_available,
                "no further decision is scheduled: {:#?}",
                self.status()
            );
            self.now + TimeDelta::minutes(1)
        });
    }

    /// Returns a condition of the status.
    pub fn condition(&self, type_: &str) -> Condition {
        condition::find(&self.status().conditions, type_).unwrap().clone()
    }

    /// Returns the key of the only live step attempt.
    pub fn live_step(&self) -> StepKey {
        let [(key, _)] = live_attempts(&self.status()).try_into().unwrap();
        key
    }

    /// Ends a step attempt with a result that the operator observes in the next reconcile.
    pub fn finish_step(&mut self, key: StepKey, result: StepResult) {
        self.step_observations.insert(key, StepObservation::Finished(result));
    }

    /// Reports a fault as running until `end`, and then as finished with its outputs.
    pub fn report_fault(&mut self, key: StepKey, Range { start, end }: Range<DateTime<Utc>>, outputs: Value) {
        if self.now < end {
            self.step_observations.insert(key, StepObservation::Running { since: Some(start), message: String::new() });
        } else {
            let common =
                json!({"injectedAt": start, "activeSeconds": (end - start).num_seconds(), "unreadyTargets": 0});
            let outputs = serde_json::from_value(merge(common, outputs)).unwrap();
            self.finish_step(key, StepResult { outputs, ..StepResult::default() });
        }
    }

    /// Checks the start of the reason for which the first cycle did not succeed.
    #[track_caller]
    pub fn check_failure(&self, expected: &str) {
        let reason = &self.status().recent_cycles[0].reason;
        assert!(reason.starts_with(expected), "{reason}");
    }

    /// Returns the status of a step in the current section.
    pub fn step(&self, name: &str) -> StepStatus {
        let status = self.status();
        let section = status.current_section.unwrap_or_else(|| panic!("no section is running"));
        section
            .phases
            .into_iter()
            .flat_map(|phase| phase.steps)
            .find(|step| step.name == name)
            .unwrap_or_else(|| panic!("no step {name}"))
    }
}

/// Returns the live step attempts of a status.
pub fn live_attempts(status: &RunState) -> Vec<(StepKey, StepState)> {
    let mut live = Vec::new();
    let Some(section) = &status.current_section else { return live };
    for phase in &section.phases {
        for step in phase.steps.iter().filter(|step| step.state.is_live()) {
            let key = StepKey {
                run_attempt: status.attempt,
                section: section.section,
                cycle: section.cycle,
                phase: phase.name.clone(),
                step: step.name.clone(),
                attempt: step.attempt,
            };
            live.push((key, step.state));
        }
    }
    live
}

/// Parses a spec with the defaults of [`World::new`].
pub fn parse(spec: Value) -> Result<Plan, PlanError> {
    Arc::unwrap_or_clone(World::new(spec).plan)
}

/// Returns a pod step.
pub fn pod(name: &str) -> Value {
    json!({"name": name, "pod": {"image": "x"}})
}

/// Returns a pod step that runs in the background.
pub fn background(name: &str) -> Value {
    merge(pod(name), json!({"background": true}))
}

/// Returns a spec with one phase.
pub fn spec_with_steps(steps: Value) -> Value {
    let mut phase = json!({"name": "work"});
    phase["steps"] = steps;
    json!({"phases": [phase]})
}

/// Returns a spec whose only step is a pod with additional fields.
pub fn spec_with_pod(name: &str, fields: Value) -> Value {
    spec_with_steps(json!([merge(pod(name), fields)]))
}

/// Returns phases of pod steps, such as `[("a", ["x", "y"])]`.
pub fn phases(phases: &[(&str, &[&str])]) -> Value {
    let phase = |(name, steps): &(&str, &[&str])| json!({"name": name, "steps": steps.iter().map(|step| pod(step)).collect::<Vec<_>>()});
    phases.iter().map(phase).collect()
}

pub fn pod_name(key: &StepKey) -> String {
    attempt_name("run", "uid", key)
}

/// Replaces top-level fields of `base` with those of `over`.
pub fn merge(mut base: Value, over: Value) -> Value {
    if let (Some(fields), Value::Object(over)) = (base.as_object_mut(), over) {
        fields.extend(over);
    }
    base
}
