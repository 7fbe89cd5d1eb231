//! Performs the effects of an injection during its reconcile.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use chrono::SubsecRound;
use futures::{FutureExt, future::join_all};
use kube::{Api, ResourceExt, api::DeleteParams};
use tokio::time::{sleep, timeout};
use tracing::info;

use super::{CachedInjection, InjectionReconciler};
use crate::controller::driver::{ReconcileError, api_error};
use soak_actions::faults::{self, FaultContext, InjectionIdentity, RecoveryWatch};
use soak_api::{
    FailureInjection, Reason,
    spec::fault::Fault,
    status::injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
};
use soak_limits::memory::with_target_memory;
use soak_net::cluster::{Cluster, client::CALL_DEADLINE};
use soak_plan::{
    injection::{find_deleted_owner, find_overlap, find_restoring_injection},
    protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations, RecoveryState, TargetSearch},
    run::classify::is_outage,
};

/// Time for which a terminating target is checked every second, without a growing delay.
const TERMINATION_CHECK_TIME: Duration = Duration::from_secs(10);

/// Maximum duration of the last checks of a fault and of its effect. They delay the revert.
const LAST_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Observation of a check that has no response.
const MISSED_CHECK: EntryObservation = EntryObservation::Retrying { message: String::new() };

/// Time that the operator usually needs after startup to read the kill switch.
const STARTUP_TIME: Duration = Duration::from_secs(10);

/// Operation on a journal entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Inject,
    Check,
    Revert,
}

impl Task {
    /// Returns the effect that requests the task for a journal entry.
    const fn effect(self, index: usize) -> InjectionEffect {
        match self {
            Self::Inject => InjectionEffect::Inject(index),
            Self::Check => InjectionEffect::CheckFault(index),
            Self::Revert => InjectionEffect::Revert(index),
        }
    }
}

/// Result of a task: the index of its journal entry, the task, its observation, and the time until which it is retried every second.
type EntryResult = (usize, Task, Option<EntryObservation>, Option<Instant>);

/// Returns how the fault of a journal entry ended. Ignores a failed check unless `is_last` is true.
async fn check_fault(context: &FaultContext<'_>, entry: &JournalEntry, is_last: bool) -> Option<EntryObservation> {
    let result = timeout(faults::check_timeout(context.deadline), faults::check(context, entry)).await;
    result.unwrap_or(Some(MISSED_CHECK)).filter(|it| is_last || !matches!(it, EntryObservation::Retrying { .. }))
}

/// Returns the cached injections without their specs.
fn without_specs(all: &[Arc<CachedInjection>]) -> impl Iterator<Item = &FailureInjection> {
    all.iter().map(|it| it.without_spec())
}

impl InjectionReconciler<'_> {
    /// Performs the effects of a decision and waits for them. Each effect reads the current state before it changes
    /// anything. Returns whether there are new observations.
    pub(super) async fn perform_effects(
        &mut self,
        effects: Vec<InjectionEffect>,
        observations: &mut InjectionObservations,
        decided_at: Instant,
    ) -> Result<bool, ReconcileError> {
        let mut has_changed = false;
        let mut entries = Vec::new();
        for effect in effects {
            match effect {
                InjectionEffect::AddFinalizer | InjectionEffect::RemoveFinalizer | InjectionEffect::EmitEvent(_) => {}
                InjectionEffect::Delete => self.delete_injection().await?,
                InjectionEffect::FindTargets => {
                    if self.cache.is_backing_off(&InjectionEffect::FindTargets) {
                        continue;
                    }
                    let cluster = self.connect_cluster(&self.identity(), false);
                    observations.cluster_id =
                        cluster.as_ref().map_or_else(|_| String::new(), |it| it.identity.to_string());
                    let found = self.find_targets(decided_at, cluster).await;
                    self.cache.record_attempt(
                        &InjectionEffect::FindTargets,
                        matches!(found, TargetSearch::NotYet { .. } | TargetSearch::NoMatch { .. }),
                        None,
                    );
                    if matches!(&found, TargetSearch::NotYet { reason, .. } if is_outage(reason)) {
                        self.cache.record_failed_request(decided_at);
                    }
                    observations.search = Some(found);
                    has_changed = true;
                }
                InjectionEffect::CheckEffect => {
                    let is_last = observations.has_checked_fault
                        && !std::mem::replace(&mut observations.has_checked_effect, true);
                    has_changed |= is_last;
                    if self.has_effect(decided_at, is_last).await {
                        observations.effect_observed_at = Some(soak_limits::clock::now().trunc_subsecs(3));
                        has_changed = true;
                    }
                }
                InjectionEffect::CheckRecovery => {
                    let recovery = self.check_health(decided_at).await;
                    observations.overlapping_injection = self.cache.overlapping_injection(|| {
                        find_overlap(&self.injection, without_specs(&self.ctx.store.state()))
                    });
                    if matches!(recovery, RecoveryState::Unreadable { .. }) {
                        self.cache.record_failed_request(decided_at);
                    }
                    has_changed |= recovery != observations.recovery;
                    observations.recovery = recovery;
                }
                InjectionEffect::Inject(index) => entries.push((index, Task::Inject)),
                InjectionEffect::CheckFault(index) => {
                    entries.push((index, Task::Check));
                    let is_due = self.status().deadline.is_some_and(|at| at <= soak_limits::clock::now());
                    if (is_due || observations.is_aborted(&self.injection))
                        && !std::mem::replace(&mut observations.has_checked_fault, true)
                    {
                        has_changed = true;
                    }
                }
                InjectionEffect::Revert(index) => entries.push((index, Task::Revert)),
            }
        }
        if entries.iter().any(|(index, task)| *task == Task::Inject && !self.cache.is_backing_off(&task.effect(*index)))
        {
            let conflict = self.find_conflicting_injection().await;
            if let Some(message) = conflict.inspect_err(|_| self.cache.record_failed_request(decided_at))? {
                if self.cache.is_new_journal() {
                    self.cache.record_attempt(&InjectionEffect::FindTargets, true, None);
                    observations.yield_reason = Some(message);
                } else {
                    let failed = EntryObservation::Failed { reason: Reason::Conflict, message };
                    observations.entries.extend(entries.into_iter().map(|(index, _)| (index, failed.clone())));
                }
                return Ok(true);
            }
            self.confirm_version().await?;
        }
        let decided_at = self.confirmed_at.map_or(decided_at, |at| at.max(decided_at));
        if !entries.is_empty() && self.perform_entries(entries, observations, decided_at).await {
            has_changed = true;
        }
        Ok(has_changed)
    }

    async fn inject(
        &self,
        context: &FaultContext<'_>,
        index: usize,
        entry: &JournalEntry,
        started_at: Instant,
    ) -> EntryObservation {
        self.cache.start_write(index);
        let observation = faults::inject(context, entry).await;
        if !matches!(observation.state(), EntryObservation::Retrying { .. }) {
            self.cache.finish_write(index);
        }
        // A helper also waits for its pod, and a drain waits for disruption budgets.
        let can_wait =
            matches!(entry.revert, RevertAction::Helper(_) | RevertAction::Fill(_) | RevertAction::Network(_))
                || context.plan.is_some_and(|plan| matches!(plan.fault, Fault::Node(_)));
        let has_failed = matches!(observation, EntryObservation::Retrying { .. }) && !can_wait;
        if has_failed {
            self.cache.record_failed_request(started_at);
        }
        observation
    }

    /// Reverts the fault of a journal entry, or performs the check that must precede the revert.
    async fn revert(&self, context: &FaultContext<'_>, entry: &JournalEntry, started_at: Instant) -> EntryObservation {
        let observation = if entry.needs_check {
            match Box::pin(faults::check(context, entry)).await {
                Some(failure @ EntryObservation::Retrying { .. }) => failure,
                end => EntryObservation::Checked(end.map(Box::new)),
            }
        } else if let Some(waiting) = self.wait_for_owner(entry) {
            return waiting;
        } else {
            faults::revert(context, entry).await
        };
        if context.has_failed_request.load(Ordering::Relaxed) {
            self.cache.record_failed_request(started_at);
        }
        self.classify_failure(observation)
    }

    /// Injects, checks or reverts the faults of journal entries concurrently. Returns whether there are new observations.
    async fn perform_entries(
        &self,
        entries: Vec<(usize, Task)>,
        observations: &mut InjectionObservations,
        decided_at: Instant,
    ) -> bool {
        let (identity, journal, deadline) = (self.identity(), self.status().journal, self.status().deadline);
        // If another client has ended the fault, that client has restored the values.
        let revert_started_at =
            self.status().revert_started_at.filter(|_| self.status().termination_reason != Reason::TargetModified);
        // Regular checks must finish by the deadline. The last check starts at the deadline, so it has a separate timeout.
        let has_checked_fault = observations.has_checked_fault;
        let deadline = if has_checked_fault { Some(soak_limits::clock::now() + LAST_CHECK_TIMEOUT) } else { deadline };
        let reverts = entries.iter().any(|(_, task)| *task == Task::Revert);
        let (started_at, mut cluster) = (Instant::now(), self.connect_cluster(&identity, reverts));
        let entries: Vec<_> = entries
            .into_iter()
            .filter(|(index, task)| {
                *task == Task::Check && has_checked_fault || !self.cache.is_backing_off(&task.effect(*index))
            })
            .collect();
        // If the URL now leads to a different cluster, the fault would be injected there, or would seem to have ended.
        if let Ok(connected) = &cluster
            && !entries.is_empty()
        {
            let limit = if reverts { CALL_DEADLINE } else { LAST_CHECK_TIMEOUT };
            cluster = match timeout(limit, connected.confirm_identity()).await {
                Ok(result) => result.map_err(|failure| failure.message).and(cluster),
                Err(_) => Err("the cluster does not respond".into()),
            };
        }
        if cluster.is_err() && entries.iter().any(|(_, task)| *task != Task::Check) {
            self.cache.record_failed_request(started_at);
        }
        let missing_cluster = match &cluster {
            Err(message) => Some(self.handle_missing_cluster(&identity.namespace, message).await),
            Ok(_) => None,
        };
        let work = entries.into_iter().filter_map(|(index, task)| journal.get(index).map(|entry| (index, task, entry)));
        let done = join_all(work.map(|(index, task, entry)| {
            let (identity, cluster, missing_cluster) = (&identity, cluster.as_ref().ok(), missing_cluster.clone());
            with_target_memory(async move {
                let Some(cluster) = cluster else {
                    if task == Task::Check && has_checked_fault {
                        return (index, task, Some(MISSED_CHECK), None);
                    }
                    return (index, task, missing_cluster.filter(|_| task != Task::Check), None);
                };
                // Only a planned entry can still change because of an earlier request.
                let pending_until =
                    (entry.state == EntryState::Planned).then(|| self.cache.pending_write_deadline(index));
                let context = FaultContext {
                    deadline: deadline.filter(|_| task != Task::Revert),
                    pending_until,
                    has_patched: self
                        .cache
                        .has_patched(index, revert_started_at.filter(|_| entry.state == EntryState::Injected)),
                    ..self.fault_context(identity, decided_at, cluster)
                };
                match task {
                    Task::Inject => {
                        let outcome = self.inject(&context, index, entry, started_at).await;
                        // The recovery time starts when the target stops, so a terminating target is checked often.
                        let check_until = matches!(outcome, EntryObservation::Terminating { .. })
                            .then(|| Instant::now() + TERMINATION_CHECK_TIME);
                        (index, task, Some(outcome), check_until)
                    }
                    Task::Check => (index, task, check_fault(&context, entry, has_checked_fault).await, None),
                    Task::Revert => {
                        let outcome = self.revert(&context, entry, started_at).await;
                        // The engine soon decides whether the fault has ended.
                        let check_until = matches!(outcome, EntryObservation::Ended { .. })
                            .then(|| Instant::now() + TERMINATION_CHECK_TIME);
                        (index, task, Some(outcome), check_until.or(pending_until))
                    }
                }
            })
            .map(|(index, task, observation, until)| (index, task, observation.map(EntryObservation::shorten), until))
        }))
        .await;
        self.record_results(done, observations)
    }

    /// Stores the results of tasks and schedules their retries. Returns whether there are new observations.
    fn record_results(&self, done: Vec<EntryResult>, observations: &mut InjectionObservations) -> bool {
        let mut has_changed = false;
        for (index, task, observation, pending_until) in done {
            let retry = match observation.as_ref().map(EntryObservation::state) {
                None
                | Some(
                    EntryObservation::Retrying { .. }
                    | EntryObservation::Terminating { .. }
                    | EntryObservation::RollingBack { .. }
                    | EntryObservation::ClusterChanged { .. },
                ) => true,
                Some(EntryObservation::Ended { .. }) => task == Task::Revert,
                _ => false,
            };
            if matches!(observation, Some(EntryObservation::Refused { .. })) {
                self.cache.record_refusal(&task.effect(index));
            } else {
                self.cache.record_attempt(&task.effect(index), retry, pending_until);
            }
            let Some(observation) = observation else { continue };
            if let EntryObservation::Retrying { message } = observation.state() {
                info!(entry = index, cause = message, "injecting or reverting the fault is still pending");
            }
            has_changed |= observations.entries.get(&index) != Some(&observation);
            observations.entries.insert(index, observation);
        }
        has_changed
    }

    /// Returns the context for effects that don't belong to a journal entry.
    pub(super) fn fault_context<'a>(
        &'a self,
        identity: &'a InjectionIdentity,
        decided_at: Instant,
        cluster: &'a Cluster,
    ) -> FaultContext<'a> {
        FaultContext {
            injection: identity,
            plan: self.plan.as_ref().ok(),
            seed: self.seed,
            cluster,
            settings: &self.ctx.settings,
            decided_at,
            deadline: None,
            pending_until: None,
            has_patched: Arc::default(),
            has_failed_request: Arc::default(),
        }
    }

    /// Delays the restore of an object until an injection of this namespace has restored its owner.
    fn wait_for_owner(&self, entry: &JournalEntry) -> Option<EntryObservation> {
        if entry.state != EntryState::Injected || !matches!(entry.revert, RevertAction::Restore { .. }) {
            return None;
        }
        let (stored, own) = (self.ctx.store.state(), &self.injection);
        let others = without_specs(&stored)
            .filter(|it| it.metadata.namespace == own.metadata.namespace && it.uid() != own.uid());
        let entries: Vec<_> =
            others.chain([own]).filter_map(|it| it.status.as_ref()).flat_map(|status| &status.journal).collect();
        let owner = find_deleted_owner(entry, &entries)?.target.title();
        Some(EntryObservation::Retrying { message: format!("waiting until its owner {owner} is restored") })
    }

    /// Selects the targets and claims them for this injection.
    async fn find_targets(&self, decided_at: Instant, cluster: Result<Cluster, String>) -> TargetSearch {
        if !self.ctx.kill_switch.is_known() {
            let message = "The operator has not read the kill switch yet".into();
            let reason = if self.ctx.started_at.elapsed() < STARTUP_TIME { Reason::Pending } else { Reason::Halted };
            return TargetSearch::NotYet { reason, message };
        }
        let identity = self.identity();
        let cluster = match cluster {
            Ok(cluster) => cluster,
            Err(message) => return TargetSearch::NotYet { reason: Reason::ClusterUnreachable, message },
        };
        let context = self.fault_context(&identity, decided_at, &cluster);
        // An API server can delay the search, so the cached injections are released first.
        let (before, restoring) = {
            let stored = self.ctx.store.state();
            let restoring = self.plan.as_ref().ok().and_then(|plan| plan.target.as_ref()).and_then(|target| {
                find_restoring_injection(target, &cluster.identity, without_specs(&stored), &identity.namespace)
            });
            (self.ctx.caches.holders(&identity.uid, without_specs(&stored)), restoring)
        };
        let found = faults::find_targets(&context).await;
        if let (TargetSearch::NoMatch { .. }, Some(message)) = (&found, restoring) {
            return TargetSearch::NotYet { reason: Reason::Conflict, message };
        }
        let TargetSearch::Targets { journal, .. } = &found else { return found };
        if self.injection.spec.dry_run {
            return found;
        }
        self.ctx
            .caches
            .claim_targets(
                &identity,
                journal,
                self.ctx.settings.limits.max_active,
                &before,
                without_specs(&self.ctx.store.state()),
            )
            .unwrap_or(found)
    }

    async fn check_health(&self, decided_at: Instant) -> RecoveryState {
        let identity = self.identity();
        let cluster = match self.connect_cluster(&identity, false) {
            Ok(cluster) => cluster,
            Err(message) if self.cache.lacks_credentials() => return RecoveryState::Unreadable { message },
            // The fault can be the reason why the cluster doesn't respond.
            Err(message) => return RecoveryState::Unhealthy { message },
        };
        let context = self.fault_context(&identity, decided_at, &cluster);
        let mut recovery_watch: RecoveryWatch = self.cache.take_health();
        let mut recovery = faults::check_recovery(&context, &self.status().journal, &mut recovery_watch).await;
        // Until the effect appears, a healthy system doesn't prove a recovery.
        if self.status().phase != InjectionPhase::Recovering {
            recovery_watch.forget_health();
            recovery = RecoveryState::Unknown;
        }
        self.cache.set_health(recovery_watch);
        recovery
    }

    /// Returns whether the condition in `spec.effect` is true. The last evaluation waits for a watch that has just started.
    async fn has_effect(&self, decided_at: Instant, is_last: bool) -> bool {
        let identity = self.identity();
        let Ok(cluster) = self.connect_cluster(&identity, false) else { return false };
        let context = self.fault_context(&identity, decided_at, &cluster);
        let mut watch = self.cache.take_health();
        let evaluate = async {
            loop {
                match faults::check_effect(&context, &mut watch).await {
                    None if is_last => sleep(LAST_CHECK_TIMEOUT / 40).await,
                    result => break result == Some(true),
                }
            }
        };
        let has_effect =
            if is_last { timeout(LAST_CHECK_TIMEOUT, evaluate).await.unwrap_or_default() } else { evaluate.await };
        self.cache.set_health(watch);
        has_effect
    }

    /// Deletes a finished injection after its time to live.
    ///
    /// # Errors
    ///
    /// Returns an error if the API server does not confirm the deletion. After a conflict, the driver reads whether the injection was
    /// replaced, and otherwise tries again.
    async fn delete_injection(&self) -> Result<(), ReconcileError> {
        let namespace = self.injection.namespace().unwrap_or_default();
        let api: Api<FailureInjection> = Api::namespaced(self.ctx.controller.client.clone(), &namespace);
        let parameters = DeleteParams {
            preconditions: Some(kube::api::Preconditions { uid: self.injection.uid(), resource_version: None }),
            ..DeleteParams::background()
        };
        match api.delete(&self.injection.name_any(), &parameters).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(error) => Err(api_error(error)),
        }
    }
}
