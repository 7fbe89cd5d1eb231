//! Performs the effects of an injection during its reconcile.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use chrono::SubsecRound;
use futures::{FutureExt, future::join_all};
use kube::{Api, Resource, ResourceExt, api::DeleteParams};
use tokio::time::{sleep, timeout};
use tracing::info;

use super::{CachedInjection, InjectionReconciler, write};
use crate::controller::driver::{ReconcileError, api_error};
use soak_actions::faults::{self, FaultContext, InjectionIdentity, RecoveryWatch};
use soak_api::{
    FailureInjection,
    names::reason,
    spec::fault::Fault,
    status::injection::{EntryState, InjectionPhase, JournalEntry, RevertAction},
};
use soak_limits::memory::with_target_memory;
use soak_net::cluster::{Cluster, client::CALL_DEADLINE};
use soak_plan::{
    PlanError,
    injection::{InjectionPlan, find_deleted_owner, find_overlap, find_restoring_injection},
    protocol::injection::{EntryObservation, InjectionEffect, InjectionObservations, RecoveryState, TargetSearch},
    run::classify::is_outage,
};

/// Time for which a terminating target is checked every second, without a growing delay.
const TERMINATION_CHECK_TIME: Duration = Duration::from_secs(10);

/// Maximum duration of the last checks of a fault and of its effect. They delay the revert.
const LAST_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Time after which an attempt to inject or revert a fault counts as delayed by a slow API server.
const SLOW_TASK_TIME: Duration = Duration::from_secs(5);

/// Observation of a check that has no response.
const MISSED_CHECK: EntryObservation = EntryObservation::Retrying { message: String::new() };

/// Time that the operator usually needs after startup to read the kill switch.
const STARTUP_TIME: Duration = Duration::from_secs(10);

/// Name of the search for targets in the cached backoffs.
const FIND_TASK: &str = "find";

/// Result of performing the effects of a decision.
pub(super) enum PerformResult {
    Changed,
    Unchanged,
    /// The injection was deleted.
    Deleted,
}

/// Operation on a journal entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Inject,
    Check,
    Revert,
}

impl Task {
    /// Returns the name of the task in the cached backoffs.
    fn name(self, index: usize) -> String {
        format!("{self:?} {index}")
    }
}

/// Result of a task: the index of its journal entry, the task, its observation, and the time until which it is retried every second.
type EntryResult = (usize, Task, Option<EntryObservation>, Option<Instant>);

/// Returns the names of the requested tasks that can have a backoff.
pub(super) fn task_names(effects: &[InjectionEffect]) -> Vec<String> {
    let name = |effect: &InjectionEffect| match effect {
        InjectionEffect::FindTargets => Some(FIND_TASK.to_owned()),
        InjectionEffect::Inject(index) => Some(Task::Inject.name(*index)),
        InjectionEffect::CheckFault(index) => Some(Task::Check.name(*index)),
        InjectionEffect::Revert(index) => Some(Task::Revert.name(*index)),
        _ => None,
    };
    effects.iter().filter_map(name).collect()
}

/// Returns how the fault of a journal entry ended. Ignores a failed check unless `is_last` is true.
async fn check_fault(context: &FaultContext<'_>, entry: &JournalEntry, is_last: bool) -> Option<EntryObservation> {
    let result = timeout(faults::check_timeout(context.deadline), faults::check(context, entry)).await;
    result.unwrap_or(Some(MISSED_CHECK)).filter(|it| is_last || !matches!(it, EntryObservation::Retrying { .. }))
}

/// Returns whether a search for targets has failed or was slow. With a probe, the system can be the cause of a slow search.
fn has_outage(search: &TargetSearch, plan: &Result<InjectionPlan, PlanError>, started_at: Instant) -> bool {
    let has_probe = plan.iter().flat_map(|plan| &plan.target).any(|target| target.probe.is_some());
    matches!(search, TargetSearch::NotYet { reason, .. } if is_outage(reason))
        || !has_probe && started_at.elapsed() > SLOW_TASK_TIME
}

/// Returns the cached injections without their specs.
fn without_specs(all: &[Arc<CachedInjection>]) -> impl Iterator<Item = &FailureInjection> {
    all.iter().map(|it| it.without_spec())
}

impl InjectionReconciler<'_> {
    /// Performs the effects of a decision and waits for them. Each effect reads the current state before it changes
    /// anything.
    pub(super) async fn perform(
        &mut self,
        plan: &Result<InjectionPlan, PlanError>,
        seed: &str,
        effects: Vec<InjectionEffect>,
        observations: &mut InjectionObservations,
        decided_at: Instant,
    ) -> Result<PerformResult, ReconcileError> {
        let mut result = PerformResult::Unchanged;
        let mut entries = Vec::new();
        for effect in effects {
            match effect {
                InjectionEffect::AddFinalizer => {
                    self.change_finalizer(true).await?;
                    result = PerformResult::Changed;
                }
                InjectionEffect::RemoveFinalizer => {
                    self.change_finalizer(false).await?;
                    if self.injection.metadata.deletion_timestamp.is_some() {
                        return Ok(PerformResult::Deleted);
                    }
                }
                InjectionEffect::EmitEvent(event) => {
                    self.ctx.controller.events.record(self.injection.object_ref(&()), event);
                }
                InjectionEffect::Delete => self.delete_injection().await?,
                InjectionEffect::FindTargets => {
                    if self.cache.is_backing_off(FIND_TASK) {
                        continue;
                    }
                    let cluster = self.connect_cluster(&self.identity(), false);
                    observations.cluster_id =
                        cluster.as_ref().map_or_else(|_| String::new(), |it| it.identity.to_string());
                    let found = self.find_targets(plan, seed, decided_at, cluster).await;
                    self.cache.record_attempt(
                        FIND_TASK,
                        matches!(found, TargetSearch::NotYet { .. } | TargetSearch::NoMatch { .. }),
                        None,
                    );
                    if has_outage(&found, plan, decided_at) {
                        self.cache.record_interruption();
                    }
                    observations.search = Some(found);
                    result = PerformResult::Changed;
                }
                InjectionEffect::CheckEffect => {
                    let is_last = observations.has_checked_fault
                        && !std::mem::replace(&mut observations.has_checked_effect, true);
                    if is_last {
                        result = PerformResult::Changed;
                    }
                    if self.has_effect(plan, seed, decided_at, is_last).await {
                        observations.effect_observed_at = Some(soak_limits::clock::now().trunc_subsecs(3));
                        result = PerformResult::Changed;
                    }
                }
                InjectionEffect::CheckRecovery => {
                    let recovery = self.check_health(plan, seed, decided_at).await;
                    observations.overlapping_injection = self.cache.overlapping_injection(|| {
                        find_overlap(&self.injection, without_specs(&self.ctx.store.state()))
                    });
                    if matches!(recovery, RecoveryState::Unreadable { .. }) {
                        self.cache.record_interruption();
                    }
                    let has_changed = recovery != observations.recovery;
                    observations.recovery = recovery;
                    if has_changed {
                        result = PerformResult::Changed;
                    }
                }
                InjectionEffect::Inject(index) => entries.push((index, Task::Inject)),
                InjectionEffect::CheckFault(index) => {
                    entries.push((index, Task::Check));
                    let is_due = self.status().deadline.is_some_and(|at| at <= soak_limits::clock::now());
                    if (is_due || observations.is_aborted(&self.injection))
                        && !std::mem::replace(&mut observations.has_checked_fault, true)
                    {
                        result = PerformResult::Changed;
                    }
                }
                InjectionEffect::Revert(index) => entries.push((index, Task::Revert)),
            }
        }
        if entries.iter().any(|(index, task)| *task == Task::Inject && !self.cache.is_backing_off(&task.name(*index))) {
            if let Some(message) = self.report_outage(self.find_conflicting_injection()).await? {
                if self.cache.is_new_journal() {
                    self.cache.record_attempt(FIND_TASK, true, None);
                    observations.yield_reason = Some(message);
                } else {
                    let failed = EntryObservation::Failed { reason: reason::CONFLICT.into(), message };
                    observations.entries.extend(entries.into_iter().map(|(index, _)| (index, failed.clone())));
                }
                return Ok(PerformResult::Changed);
            }
            self.confirm_version().await?;
        }
        let decided_at = self.confirmed_at.map_or(decided_at, |at| at.max(decided_at));
        if !entries.is_empty() && self.perform_entries(plan, seed, entries, observations, decided_at).await {
            result = PerformResult::Changed;
        }
        Ok(result)
    }

    /// Waits for a request. Records an outage if the request fails or is slow.
    async fn report_outage<T, E>(&self, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let started_at = Instant::now();
        let result = request.await;
        if result.is_err() || started_at.elapsed() > SLOW_TASK_TIME {
            self.cache.record_interruption();
        }
        result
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
        let can_wait = matches!(entry.revert, RevertAction::Helper(_))
            || context.plan.is_some_and(|plan| matches!(plan.fault, Fault::Node(_)));
        let has_failed = matches!(observation, EntryObservation::Retrying { .. }) && !can_wait;
        if has_failed || started_at.elapsed() > SLOW_TASK_TIME {
            self.cache.record_interruption();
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
        if context.had_outage.load(Ordering::Relaxed) || started_at.elapsed() > SLOW_TASK_TIME {
            self.cache.record_interruption();
        }
        self.classify_failure(observation)
    }

    /// Injects, checks or reverts the faults of journal entries concurrently. Returns whether there are new observations.
    async fn perform_entries(
        &self,
        plan: &Result<InjectionPlan, PlanError>,
        seed: &str,
        entries: Vec<(usize, Task)>,
        observations: &mut InjectionObservations,
        decided_at: Instant,
    ) -> bool {
        let (identity, journal, deadline) = (self.identity(), self.status().journal, self.status().deadline);
        // If another client has ended the fault, that client has restored the values.
        let revert_started_at =
            self.status().revert_started_at.filter(|_| self.status().termination_reason != reason::TARGET_MODIFIED);
        // Regular checks must finish by the deadline. The last check starts at the deadline, so it has a separate timeout.
        let has_checked_fault = observations.has_checked_fault;
        let deadline = if has_checked_fault { Some(soak_limits::clock::now() + LAST_CHECK_TIMEOUT) } else { deadline };
        let reverts = entries.iter().any(|(_, task)| *task == Task::Revert);
        let (started_at, mut cluster) = (Instant::now(), self.connect_cluster(&identity, reverts));
        let entries: Vec<_> = entries
            .into_iter()
            .filter(|(index, task)| {
                *task == Task::Check && has_checked_fault || !self.cache.is_backing_off(&task.name(*index))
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
            self.cache.record_interruption();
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
                    ..self.fault_context(identity, plan, seed, decided_at, cluster)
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
                    | EntryObservation::ClusterChanged { .. },
                ) => true,
                Some(EntryObservation::Ended { .. }) => task == Task::Revert,
                _ => false,
            };
            if matches!(observation, Some(EntryObservation::Refused { .. })) {
                self.cache.record_refusal(&task.name(index));
            } else {
                self.cache.record_attempt(&task.name(index), retry, pending_until);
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
        plan: &'a Result<InjectionPlan, PlanError>,
        seed: &'a str,
        decided_at: Instant,
        cluster: &'a Cluster,
    ) -> FaultContext<'a> {
        FaultContext {
            injection: identity,
            plan: plan.as_ref().ok(),
            seed,
            cluster,
            settings: &self.ctx.settings,
            decided_at,
            deadline: None,
            pending_until: None,
            has_patched: Arc::default(),
            had_outage: Arc::default(),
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
    async fn find_targets(
        &self,
        plan: &Result<InjectionPlan, PlanError>,
        seed: &str,
        decided_at: Instant,
        cluster: Result<Cluster, String>,
    ) -> TargetSearch {
        if !self.ctx.kill_switch.is_known() {
            let message = "The operator has not read the kill switch yet".into();
            let reason = if self.ctx.started_at.elapsed() < STARTUP_TIME { reason::PENDING } else { reason::HALTED };
            return TargetSearch::NotYet { reason: reason.into(), message };
        }
        let identity = self.identity();
        let cluster = match cluster {
            Ok(cluster) => cluster,
            Err(message) => return TargetSearch::NotYet { reason: reason::CLUSTER_UNREACHABLE.into(), message },
        };
        let context = self.fault_context(&identity, plan, seed, decided_at, &cluster);
        // An API server can delay the search, so the cached injections are released first.
        let (before, restoring) = {
            let stored = self.ctx.store.state();
            let restoring = plan.as_ref().ok().and_then(|plan| plan.target.as_ref()).and_then(|target| {
                find_restoring_injection(target, &cluster.identity, without_specs(&stored), &identity.namespace)
            });
            (self.ctx.caches.holders(&identity.uid, without_specs(&stored)), restoring)
        };
        let found = faults::find_targets(&context).await;
        if let (TargetSearch::NoMatch { .. }, Some(message)) = (&found, restoring) {
            return TargetSearch::NotYet { reason: reason::CONFLICT.into(), message };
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

    async fn check_health(
        &self,
        plan: &Result<InjectionPlan, PlanError>,
        seed: &str,
        decided_at: Instant,
    ) -> RecoveryState {
        let identity = self.identity();
        let cluster = match self.connect_cluster(&identity, false) {
            Ok(cluster) => cluster,
            Err(message) if self.cache.lacks_credentials() => return RecoveryState::Unreadable { message },
            // The fault can be the reason why the cluster doesn't respond.
            Err(message) => return RecoveryState::Unhealthy { message },
        };
        let context = self.fault_context(&identity, plan, seed, decided_at, &cluster);
        let mut recovery_watch: RecoveryWatch = self.cache.take_health();
        let mut recovery = faults::check_recovery(&context, &self.status().journal, &mut recovery_watch).await;
        if context.had_outage.load(Ordering::Relaxed) {
            self.cache.record_interruption();
        }
        // Until the effect appears, a healthy system doesn't prove a recovery.
        if self.status().phase != InjectionPhase::Recovering {
            recovery_watch.forget_health();
            recovery = RecoveryState::Unknown;
        }
        self.cache.set_health(recovery_watch);
        recovery
    }

    /// Returns whether the condition in `spec.effect` is true. The last evaluation waits for a watch that has just started.
    async fn has_effect(
        &self,
        plan: &Result<InjectionPlan, PlanError>,
        seed: &str,
        decided_at: Instant,
        is_last: bool,
    ) -> bool {
        let identity = self.identity();
        let Ok(cluster) = self.connect_cluster(&identity, false) else { return false };
        let context = self.fault_context(&identity, plan, seed, decided_at, &cluster);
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

    async fn change_finalizer(&mut self, present: bool) -> Result<(), ReconcileError> {
        self.cache.failures.start_write(Instant::now());
        match write::set_finalizer(&self.ctx.controller.client, &self.injection, present).await {
            Ok(metadata) => {
                self.injection.metadata = metadata;
                self.cache.record_write(self.injection.clone());
            }
            // A deleted object has no finalizer left to remove.
            Err(kube::Error::Api(status)) if status.code == 404 && !present => {
                self.injection.metadata.finalizers = None;
            }
            Err(error) => return Err(api_error(error)),
        }
        Ok(())
    }

    /// Deletes a finished injection after its time to live.
    ///
    /// # Errors
    ///
    /// Returns an error if the API server does not confirm the deletion.
    async fn delete_injection(&self) -> Result<(), ReconcileError> {
        let namespace = self.injection.namespace().unwrap_or_default();
        let api: Api<FailureInjection> = Api::namespaced(self.ctx.controller.client.clone(), &namespace);
        let parameters = DeleteParams {
            preconditions: Some(kube::api::Preconditions { uid: self.injection.uid(), resource_version: None }),
            ..DeleteParams::background()
        };
        match api.delete(&self.injection.name_any(), &parameters).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => Ok(()),
            Err(error) => Err(api_error(error)),
        }
    }
}
