//! Simulation of an object with one field, and of an injection that changes this field.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use super::super::{InjectionDecision, decide};
use soak_api::{
    FailureInjection, FailureInjectionSpec, FailureInjectionStatus,
    names::FINALIZER,
    status::injection::{EntryState, FieldChange, InjectionPhase, JournalEntry, ObjectRef, RevertAction},
};
use soak_plan::{
    injection::InjectionPlan,
    protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations, RecoveryState, TargetSearch},
};

/// Event that the simulation can apply.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    /// The operator reconciles the injection.
    Reconcile,
    /// The operator crashes before or after the given write of a reconcile.
    Crash { write: usize, after: bool },
    /// The given number of seconds passes.
    AdvanceTime(i64),
    /// Another client changes the field that the fault changes.
    ChangeField,
    /// The target is deleted.
    DeleteTarget,
    /// The target is deleted and created again with the value of the fault.
    ReplaceTarget,
    /// The API server starts or stops to deny writes to the target.
    DenyWrites(bool),
    /// The kill switch is turned on or off.
    KillSwitch(bool),
    /// A user sets `spec.abort`.
    Abort,
    /// The injection is deleted.
    Delete,
    /// The system becomes healthy.
    Recover,
}

/// Simulated cluster with the stored injection.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are independent")]
pub(super) struct World {
    pub(super) injection: FailureInjection,
    pub(super) plan: Arc<InjectionPlan>,
    pub(super) now: DateTime<Utc>,
    /// Time at which the operator started, if the test restarts it.
    pub(super) since: Option<DateTime<Utc>>,
    pub(super) value: String,
    pub(super) uid: Option<u32>,
    pub(super) has_finalizer: bool,
    /// Whether the injection is deleted.
    pub(super) deleted: bool,
    pub(super) writes: usize,
    /// UID of the target into which the fault was injected.
    pub(super) injected_uid: Option<u32>,
    last_uid: u32,
    pub(super) overwrote_other_client: bool,
    pub(super) injected_late: bool,
    pub(super) injected_without_journal: bool,
    /// Reasons of all events.
    pub(super) events: Vec<String>,
    /// Time of the next decision according to the last one.
    pub(super) wake_at: Option<DateTime<Utc>>,
    writes_denied: bool,
    kill_switch: bool,
    pub healthy: bool,
    changed_by_other_client: bool,
}

impl World {
    pub(super) fn new(more: &Value) -> Self {
        let mut spec = json!({
            "serviceAccountName": "soak", "patch": {"patch": {"data": {"mode": "bad"}}},
            "target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"},
        });
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let spec: FailureInjectionSpec = serde_json::from_value(spec).unwrap();
        let plan = Arc::new(InjectionPlan::parse(&spec, "seed").unwrap());
        let mut injection = FailureInjection::new("x", spec);
        injection.metadata.uid = Some("injection".into());
        injection.metadata.generation = Some(1);
        Self {
            injection,
            plan,
            now: DateTime::from_timestamp(1_800_000_000, 0).unwrap(),
            since: None,
            value: "good".into(),
            uid: Some(1),
            has_finalizer: false,
            deleted: false,
            writes: 0,
            injected_uid: None,
            last_uid: 1,
            overwrote_other_client: false,
            injected_late: false,
            injected_without_journal: false,
            events: Vec::new(),
            wake_at: None,
            writes_denied: false,
            kill_switch: false,
            healthy: false,
            changed_by_other_client: false,
        }
    }

    pub(super) fn status(&self) -> FailureInjectionStatus {
        self.injection.status.clone().unwrap_or_default()
    }

    /// Returns whether the target has the fault.
    pub(super) fn has_fault(&self) -> bool {
        self.injected_uid.is_some()
            && self.injected_uid == self.uid
            && self.value == "bad"
            && !self.changed_by_other_client
    }

    pub(super) fn advance_time(&mut self, time: TimeDelta) {
        self.now += time;
    }

    pub(super) fn apply(&mut self, act: Event) {
        match act {
            Event::Reconcile => drop(self.reconcile(None)),
            Event::Crash { write, after } => drop(self.reconcile(Some((write, after)))),
            Event::AdvanceTime(seconds) => self.advance_time(TimeDelta::seconds(seconds)),
            Event::ChangeField => {
                if self.uid.is_some() {
                    self.value = "theirs".into();
                    self.changed_by_other_client = true;
                }
            }
            Event::DeleteTarget => self.uid = None,
            Event::ReplaceTarget => {
                // UIDs are unique.
                self.last_uid += 1;
                self.uid = Some(self.last_uid);
                self.value = "bad".into();
                self.changed_by_other_client = true;
            }
            Event::DenyWrites(denied) => self.writes_denied = denied,
            Event::KillSwitch(halted) => self.kill_switch = halted,
            Event::Abort => self.injection.spec.abort = true,
            Event::Delete => {
                self.injection
                    .metadata
                    .deletion_timestamp
                    .get_or_insert_with(|| serde_json::from_value(json!("2027-01-15T08:00:00Z")).unwrap());
                if !self.has_finalizer {
                    self.deleted = true;
                }
            }
            Event::Recover => self.healthy = true,
        }
    }

    /// Reconciles until nothing changes.
    pub(super) fn settle(&mut self) {
        for _ in 0..20 {
            if !self.reconcile(None) {
                return;
            }
        }
        panic!("the status does not become stable: {:#?}", self.status());
    }

    /// Advances the clock, and reconciles until nothing changes.
    pub(super) fn settle_after(&mut self, time: TimeDelta) {
        self.advance_time(time);
        self.settle();
    }

    /// Returns the simulation after the injection has reached a phase.
    pub(super) fn in_phase(mut self, phase: InjectionPhase) -> Self {
        self.run_until(phase);
        self
    }

    pub(super) fn run_until(&mut self, phase: InjectionPhase) {
        for _ in 0..20 {
            if self.status().phase == phase {
                return;
            }
            self.reconcile_once();
        }
        panic!("the injection does not reach {phase:?}: {:#?}", self.status());
    }

    /// Reconciles until the first write.
    pub(super) fn reconcile_once(&mut self) {
        self.reconcile(Some((1, false)));
    }

    fn observe(&self) -> InjectionObservations {
        InjectionObservations {
            kill_switch: self.kill_switch.then(|| "halted".to_owned()),
            since: self.since,
            ..InjectionObservations::default()
        }
    }

    /// Reconciles as the controller does, up to an optional crash. Returns whether a write was made.
    fn reconcile(&mut self, crash: Option<(usize, bool)>) -> bool {
        if self.deleted {
            return false;
        }
        let before = self.writes;
        let mut observations = self.observe();
        // Number of remaining writes before the crash.
        let mut remaining_writes = crash.map_or(usize::MAX, |(write, after)| write + usize::from(after));
        for _ in 0..16 {
            if !self.decide_once(&mut observations, &mut remaining_writes) || remaining_writes == 0 {
                break;
            }
        }
        self.writes != before
    }

    fn write(&mut self, remaining_writes: &mut usize) -> bool {
        if *remaining_writes == 0 {
            return false;
        }
        *remaining_writes -= 1;
        self.writes += 1;
        true
    }

    /// Makes one decision from the stored status.
    pub(super) fn decide(&self, observations: &InjectionObservations) -> InjectionDecision {
        decide(Ok(&self.plan), &self.injection, observations, self.now)
    }

    /// Makes one decision and performs its effects. Returns whether there are new observations.
    fn decide_once(&mut self, observations: &mut InjectionObservations, remaining_writes: &mut usize) -> bool {
        self.injection.metadata.finalizers = self.has_finalizer.then(|| vec![FINALIZER.to_owned()]);
        let InjectionDecision { status, effects, wake_at } = self.decide(observations);
        self.wake_at = wake_at;
        if self.status() != status {
            let (before, after) = (self.status().phase, status.phase);
            assert!(can_reach(before, after), "{before:?} became {after:?}");
            if !self.write(remaining_writes) {
                return false;
            }
            self.injection.status = Some(status);
        }
        let mut has_changed = false;
        for effect in effects {
            match effect {
                InjectionEffect::AddFinalizer => {
                    if !self.write(remaining_writes) {
                        return false;
                    }
                    self.has_finalizer = true;
                    has_changed = true;
                }
                InjectionEffect::RemoveFinalizer => {
                    if !self.write(remaining_writes) {
                        return false;
                    }
                    assert!(!self.has_fault(), "the finalizer was removed before the fault was reverted (S6)");
                    self.has_finalizer = false;
                    self.deleted |= self.injection.metadata.deletion_timestamp.is_some();
                }
                InjectionEffect::FindTargets => {
                    let found = self.find();
                    has_changed |= observations.search.as_ref() != Some(&found);
                    observations.search = Some(found);
                }
                InjectionEffect::Inject(index) => {
                    let Some(observation) = self.inject(index, remaining_writes) else { return false };
                    has_changed |= observations.entries.insert(index, observation.clone()) != Some(observation);
                }
                InjectionEffect::CheckFault(index) => {
                    if self.injection.spec.abort || self.status().deadline <= Some(self.now) {
                        has_changed |= !std::mem::replace(&mut observations.has_checked_fault, true);
                    }
                    if let Some(observation) = self.check(index) {
                        has_changed |= observations.entries.insert(index, observation.clone()) != Some(observation);
                    }
                }
                InjectionEffect::Revert(index) => {
                    let Some(observation) = self.revert(index, remaining_writes) else { return false };
                    has_changed |= observations.entries.insert(index, observation.clone()) != Some(observation);
                }
                InjectionEffect::CheckEffect => {
                    observations.effect_observed_at = (!self.healthy).then_some(self.now);
                    has_changed |= !self.healthy;
                }
                InjectionEffect::CheckRecovery => {
                    let health = if self.healthy {
                        RecoveryState::Healthy { at: self.now, unhealthy_at: None }
                    } else {
                        RecoveryState::Unhealthy { message: "ill".into() }
                    };
                    has_changed |= observations.recovery != health;
                    observations.recovery = health;
                }
                InjectionEffect::Delete => {
                    if self.write(remaining_writes) {
                        self.deleted = true;
                    }
                }
                InjectionEffect::EmitEvent(event) => self.events.push(event.reason),
            }
        }
        has_changed
    }

    fn find(&self) -> TargetSearch {
        let Some(uid) = self.uid else { return TargetSearch::NoMatch { message: "no match".into() } };
        let fields = vec![FieldChange::new("/data/mode".into(), Some(json!(self.value)), Some(json!("bad")))];
        let target = ObjectRef {
            kind: "ConfigMap".into(),
            name: "settings".into(),
            uid: uid.to_string(),
            ..ObjectRef::default()
        };
        let revert = RevertAction::Fields { subresource: String::new(), managers: Vec::new(), fields };
        TargetSearch::Targets {
            warning: None,
            journal: vec![JournalEntry { target, revert, ..JournalEntry::default() }],
            matched_targets: Some(1),
        }
    }

    /// Returns the UID and the previous value from a journal entry.
    fn recorded(&self, index: usize) -> (Option<u32>, String) {
        let entry = &self.status().journal[index];
        let RevertAction::Fields { fields, .. } = &entry.revert else { unreachable!() };
        (entry.target.uid.parse().ok(), fields[0].before.as_ref().unwrap().as_str().unwrap().to_owned())
    }

    fn inject(&mut self, index: usize, remaining_writes: &mut usize) -> Option<EntryObservation> {
        let (uid, before) = self.recorded(index);
        let superseded = EntryObservation::NotInjected { reason: "TargetModified".into(), message: "changed".into() };
        if self.uid != uid || self.uid.is_none() {
            return Some(superseded);
        }
        if self.value == "bad" {
            return Some(EntryObservation::Injected { at: self.now, message: String::new() });
        }
        if self.value != before {
            return Some(superseded);
        }
        if self.writes_denied {
            return Some(EntryObservation::Retrying { message: "denied".into() });
        }
        if !self.write(remaining_writes) {
            return None;
        }
        let status = self.status();
        self.injected_without_journal |= !self.has_finalizer || status.journal.is_empty() || status.deadline.is_none();
        self.injected_late |= status.deadline.is_some_and(|deadline| self.now >= deadline);
        self.value = "bad".into();
        self.injected_uid = self.uid;
        self.changed_by_other_client = false;
        Some(EntryObservation::Injected { at: self.now, message: String::new() })
    }

    fn check(&self, index: usize) -> Option<EntryObservation> {
        let is_target = self.uid.is_some() && self.uid == self.recorded(index).0;
        let message = if is_target { "changed" } else { "gone" }.to_owned();
        (!is_target || self.value != "bad").then_some(EntryObservation::Ended { by_client: is_target, message })
    }

    fn revert(&mut self, index: usize, remaining_writes: &mut usize) -> Option<EntryObservation> {
        let (uid, before) = self.recorded(index);
        if self.uid != uid || self.uid.is_none() {
            return Some(EntryObservation::TargetDeleted { message: "gone".into() });
        }
        if self.value == before && self.status().journal[index].state == EntryState::Planned {
            return Some(EntryObservation::NotInjected { reason: "NotInjected".into(), message: String::new() });
        }
        if self.value == before {
            return Some(EntryObservation::Reverted { message: String::new() });
        }
        if self.value != "bad" {
            return Some(EntryObservation::TargetModified { message: "changed".into() });
        }
        if self.writes_denied {
            return Some(EntryObservation::Retrying { message: "denied".into() });
        }
        if !self.write(remaining_writes) {
            return None;
        }
        self.overwrote_other_client |= self.changed_by_other_client;
        self.value = before;
        // The operator reads the target again to verify the result.
        self.revert(index, remaining_writes)
    }

    /// Returns whether all journal entries are in a final state.
    pub(super) fn is_all_reverted(&self) -> bool {
        self.status().journal.iter().all(|entry| EntryState::is_final(entry.state))
    }
}

/// Returns whether one decision can change the phase from `from` to `to`, also through other phases.
fn can_reach(from: InjectionPhase, to: InjectionPhase) -> bool {
    let mut reached = vec![from];
    for index in 0..InjectionPhase::ALL.len() {
        let Some(phase) = reached.get(index).copied() else { break };
        let mut next = InjectionPhase::ALL.to_vec();
        next.retain(|next| phase.may_become(*next) && !reached.contains(next));
        reached.extend(next);
    }
    reached.contains(&to)
}
