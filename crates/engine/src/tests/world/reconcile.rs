//! Reconciles of the simulated operator. They check invariants that must always hold.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{Pod, SUCCEEDS, World, live_attempts, pod_name};
use crate::{Decision, decide};
use soak_api::{
    RunState,
    checkpoint::{Outcome, OutputValue, SavedPod, SectionKind, StepStatus, TrackedObject},
    names::FINALIZER,
    spec::{cluster::RoleSwapPolicy, step::StartBehavior},
};
use soak_plan::{
    Effect, MutexObservation, ObjectEventType, Observations, StepKey, StepObservation, StepResult, object_key,
    run::StepPlan,
};

impl World {
    /// Reconciles the run. Returns whether something changed.
    pub fn reconcile(&mut self) -> bool {
        self.reconcile_until_crash(usize::MAX)
    }

    /// Reconciles the run and crashes after the given number of actions. The first action is the write of the status.
    pub fn reconcile_until_crash(&mut self, crash_after: usize) -> bool {
        self.perform_decision(self.next_decision(), crash_after)
    }

    /// Stores the status of a decision and performs its effects, up to a crash. Returns whether something changed.
    pub fn perform_decision(&mut self, decision: Decision, crash_after: usize) -> bool {
        let now_live: Vec<StepKey> = live_attempts(&decision.status).into_iter().map(|(key, _)| key).collect();
        for effect in &decision.effects {
            if let Effect::StartStep(key) | Effect::ObserveStep(key) | Effect::StopStep(key) = effect {
                assert!(now_live.contains(key), "{effect:?} belongs to a finished step");
            }
        }
        let has_remote_pods = self.pods.values().any(|pod| pod.cluster.is_some());
        let is_before_timeout = decision.status.finished_at.is_some_and(|at| self.now < at + TimeDelta::minutes(10));
        assert!(
            !(has_remote_pods && is_before_timeout && decision.effects.contains(&Effect::RemoveFinalizer)),
            "the finalizer was removed before the pods on other clusters"
        );
        let mut actions = 0;
        let changed = decision.status != self.status() && decision.status != RunState::default();
        if changed {
            if crash_after == 0 {
                self.crash();
                return true;
            }
            if self.phases.last() != Some(&decision.status.phase) {
                self.phases.push(decision.status.phase);
            }
            let generation = self.run.metadata.generation.unwrap();
            assert_eq!(decision.status.observed_generation, generation, "S3: each write sets the observed generation");
            if decision.status.attempt != self.status().attempt {
                // The controller validates the spec again for each run attempt.
                self.asked_to_validate = false;
            }
            self.run.status = Some(decision.status);
            self.writes += 1;
            actions += 1;
        }
        let mut changed_something = changed;
        for effect in decision.effects {
            if actions >= crash_after {
                self.crash();
                return true;
            }
            if self.perform(effect) {
                actions += 1;
                changed_something = true;
            }
        }
        assert!(
            changed_something || decision.wake_at.is_none_or(|at| at > self.now),
            "the decision was scheduled without a reason"
        );
        changed_something
    }

    /// Returns the pods that a restarted operator deletes if its cache has an outdated status. A decision that changes the status deletes
    /// nothing, because the write fails with a conflict.
    pub fn pods_deleted_with_status(&self, status: &RunState) -> Vec<String> {
        let mut run = self.run.clone();
        run.status = Some(status.clone());
        let observations = Observations { validation: None, steps: BTreeMap::new(), ..self.observe() };
        let decision = decide(Ok(self.plan()), &run, &observations, self.now);
        let deleted = decision.effects.into_iter().filter_map(|effect| match effect {
            Effect::DeletePod { name, .. } => Some(name),
            _ => None,
        });
        if decision.status == *status { deleted.collect() } else { Vec::new() }
    }

    /// Deletes everything that only exists in the memory of the operator.
    pub fn crash(&mut self) {
        self.step_observations.clear();
        self.monitors.clear();
        self.workers.values_mut().for_each(|worker| worker.is_followed = false);
        self.settled_notifications.clear();
        self.saved_pods.clear();
        self.mutex_requested = false;
    }

    fn perform(&mut self, effect: Effect) -> bool {
        match effect {
            Effect::AddFinalizer => self.run.metadata.finalizers = Some(vec![FINALIZER.into()]),
            Effect::RemoveFinalizer => {
                assert_ne!(
                    self.mutex,
                    MutexObservation::Held,
                    "the finalizer was removed before the mutex was released"
                );
                self.run.metadata.finalizers = None;
                self.deleted = self.run.metadata.deletion_timestamp.is_some();
            }
            Effect::StartStep(key) => self.start_step(&key),
            Effect::StopStep(key) => {
                let Some(pod) = self.pods.get_mut(&pod_name(&key)).filter(|it| it.stopped_at.is_none()) else {
                    return false;
                };
                pod.stopped_at = Some(self.now);
            }
            Effect::DeletePod { name, cluster: target, .. } => {
                let Some(pod) = self.pods.remove(&name) else { return false };
                assert_eq!(pod.cluster.unwrap_or_default(), target, "the pod is on another cluster");
            }
            Effect::AcquireMutex(_) => {
                let known = std::mem::replace(&mut self.mutex_requested, true);
                if matches!(self.mutex, MutexObservation::HeldBy(_)) {
                    return !known;
                }
                return std::mem::replace(&mut self.mutex, MutexObservation::Held) != MutexObservation::Held || !known;
            }
            Effect::ReleaseMutex(_) => {
                let known = std::mem::replace(&mut self.mutex_requested, true);
                if self.mutex == MutexObservation::Held {
                    self.mutex = MutexObservation::Free;
                    return true;
                }
                return !known;
            }
            Effect::DeleteObject(object) => return self.delete_object(&object),
            Effect::StoreRecord if self.store_available => {
                let status = self.status();
                let section = status.current_section.unwrap();
                if section.section == SectionKind::Cycle {
                    self.outcomes.insert((status.attempt, section.cycle), section.outcome.unwrap());
                }
                return self.records.insert((section.section, section.cycle, status.attempt));
            }
            Effect::StoreRecordInConfigMap => {
                let status = self.status();
                let pass = status.current_section.unwrap();
                return self.pending_records.insert((pass.section, pass.cycle, status.attempt));
            }
            Effect::UploadRecords(records) => {
                assert!(!records.is_empty() && !self.status().phase.is_final(), "no records are pending upload");
                if !self.store_available {
                    return false;
                }
                let attempt = self.status().attempt;
                let places = records.iter().map(|waiting| (waiting.record.section, waiting.record.cycle, attempt));
                return places.filter(|place| self.records.insert(*place)).count() > 0;
            }
            Effect::StoreSummary if self.store_available => return self.summaries.insert(self.status().attempt),
            Effect::EmitEvent(event) => {
                if event.type_ == ObjectEventType::Warning {
                    self.warnings.push(event.reason.clone());
                }
                if event.reason.starts_with("Alert") {
                    self.alert_messages.push(event.message);
                }
                self.events.push(event.reason);
                return false;
            }
            Effect::DeleteRecords(cycles) => {
                self.deleted_records.extend(cycles);
                return false;
            }
            Effect::Notify(notification) => {
                if !self.receiver_available || self.settled_notifications.contains(&notification.id) {
                    return false;
                }
                self.settled_notifications.push(notification.id.clone());
                self.notifications.push(notification);
            }
            Effect::RepeatAlerts(alerts) => self.repeated_alerts.push((self.now, alerts)),
            Effect::SavePod(key) => {
                assert!(
                    self.pods.contains_key(&pod_name(&key)),
                    "the pod of {key:?} was deleted before its log was saved"
                );
                self.saved_pods.insert(key, SavedPod::default());
            }
            Effect::RunWorker(number) => self.run_worker(number),
            Effect::StopWorker(number) => return self.stop_worker(number),
            Effect::DeleteRun => self.delete(),
            Effect::Validate if !self.asked_to_validate && self.validation.is_some() => self.asked_to_validate = true,
            _ => return false,
        }
        true
    }

    /// Returns whether the object is deleted now.
    fn delete_object(&mut self, object: &TrackedObject) -> bool {
        self.requested_deletions.push(object.name.clone());
        let object_name = object_key(object);
        let mounts_claim =
            |key: &StepKey| self.plan().step(key.section, &key.phase, &key.step).is_some_and(StepPlan::mounts_claim);
        if self.blocks_deletions
            || object.is_claim() && self.pods.values().any(|pod| mounts_claim(&pod.key))
            || self.is_unreachable(&object.cluster)
            || !self.observe().refers_to_cluster(&object.cluster, &object.cluster_id)
            || self.deleted_objects.contains(&object_name)
        {
            return false;
        }
        self.deleted_objects.push(object_name);
        true
    }

    fn start_step(&mut self, key: &StepKey) {
        let deleted = self.run.metadata.deletion_timestamp.is_some();
        let is_final = self.plan().section(key.section).iter().any(|phase| phase.name == key.phase && phase.finally);
        assert!(!deleted || is_final || key.section == SectionKind::Cleanup, "S10: {key:?} started after the deletion");
        let step_plan = self.plan().step(key.section, &key.phase, &key.step).unwrap();
        let name_of_target = step_plan.action.cluster().map(str::to_owned);
        let kind = step_plan.action.kind();
        let target = self.step_status(key).cluster.clone();
        assert_eq!(
            target,
            name_of_target.map(|name| self.expected_cluster(&name, key)),
            "{key:?} started on the wrong cluster"
        );
        assert!(target.as_ref().is_none_or(|it| !self.is_unreachable(it)), "{key:?} started on an unreachable cluster");
        let repeated = self.started_steps.iter().any(|(started, _)| started == key);
        assert!(
            !repeated || step_plan.action.behavior().start != StartBehavior::AtMostOnce,
            "S14: {key:?} was repeated"
        );
        self.started_steps.push((key.clone(), target.clone()));
        if kind != "pod" {
            // All other steps need only one request.
            let mut result = StepResult::succeeded();
            if kind == "list" {
                let outputs = [("count", OutputValue::Integer(2)), ("names", OutputValue::Text("a,b".into()))];
                result.outputs = outputs.map(|(name, value)| (name.to_owned(), value)).into();
            }
            self.step_observations.insert(key.clone(), StepObservation::Finished(result));
            return;
        }
        if self.quota_exceeded {
            let (reason, message) = ("QuotaExceeded".to_owned(), "exceeded quota: pods".to_owned());
            self.step_observations.insert(key.clone(), StepObservation::Rejected { reason: reason.into(), message });
            return;
        }
        assert!(!self.created_pods.contains(key), "S1: a second pod for {key:?}");
        self.created_pods.push(key.clone());
        let attempts = self.created_pods.iter().filter(|it| it.step == key.step).count();
        let behavior = self
            .behaviors
            .get(&key.step)
            .map_or(SUCCEEDS, |behaviors| behaviors[(attempts - 1).min(behaviors.len() - 1)]);
        self.pods.insert(
            pod_name(key),
            Pod { key: key.clone(), created_at: self.now, behavior, stopped_at: None, cluster: target },
        );
    }

    /// Returns the cluster of a step, based on the initial roles and the outcomes of the previous cycles.
    fn expected_cluster(&self, name: &str, key: &StepKey) -> String {
        let plan = &self.plan().clusters;
        let earlier = |cycle: u32| match key.section {
            SectionKind::Setup => false,
            SectionKind::Cycle => cycle < key.cycle,
            SectionKind::Cleanup => true,
        };
        let swaps = self.outcomes.iter().filter(|((attempt, cycle), outcome)| {
            *attempt == key.run_attempt
                && earlier(*cycle)
                && match plan.role_swap_policy {
                    RoleSwapPolicy::Never => false,
                    RoleSwapPolicy::AfterSuccess => **outcome == Outcome::Succeeded,
                    RoleSwapPolicy::AfterEveryCycle => **outcome != Outcome::Inconclusive,
                }
        });
        let swapped = swaps.count() % 2 == 1;
        let Some(first) = plan.roles.get(name) else { return name.to_owned() };
        let other = plan.roles.values().find(|target| *target != first).filter(|_| swapped);
        other.unwrap_or(first).clone()
    }

    fn step_status(&self, key: &StepKey) -> &StepStatus {
        let section = self.run.status.as_ref().unwrap().current_section.as_ref().unwrap();
        let phase = section.phases.iter().find(|phase| phase.name == key.phase).unwrap();
        phase.steps.iter().find(|step| step.name == key.step).unwrap()
    }

    fn is_unreachable(&self, cluster: &str) -> bool {
        self.clusters.get(cluster).is_some_and(|cluster| !cluster.reachable)
    }
}
