//! Checks before a fault is injected: whether the injection is up to date, whether its step is active, and whether it conflicts with
//! another injection.

use std::time::{Duration, Instant};

use kube::{
    Api, Resource, ResourceExt,
    api::{ListParams, ObjectMeta, VersionMatch},
    runtime::reflector::ObjectRef,
};

use super::InjectionReconciler;
use crate::controller::{
    driver::{ReconcileError, api_error},
    watched::Cached,
};
use soak_api::{
    FailureInjection, RunState,
    checkpoint::{MAX_UNREVERTED_INJECTIONS, StepState, TrackedObject},
    status::injection::InjectionPhase,
};
use soak_net::cluster::pages::Pages;
use soak_plan::{
    injection::{ActiveInjection, claims, find_conflict},
    run::names::attempt_name,
};

/// Time for which a confirmed version is not read again. Otherwise, with a slow API server, the time until the
/// injection would exceed [`MAX_DECISION_AGE`](soak_actions::faults::MAX_DECISION_AGE).
const CONFIRMATION_TTL: Duration = Duration::from_secs(1);

impl InjectionReconciler<'_> {
    /// Checks that the injection is up to date. After a restart, the cache can be outdated, and another process may
    /// have already reverted the fault.
    ///
    /// # Errors
    ///
    /// Returns a conflict if the injection has changed. The next reconcile uses the new version.
    pub(super) async fn confirm_version(&mut self) -> Result<(), ReconcileError> {
        if self.confirmed_at.is_some_and(|at| at.elapsed() < CONFIRMATION_TTL) {
            return Ok(());
        }
        let sent = Instant::now();
        let namespace = self.injection.namespace().unwrap_or_default();
        let api: Api<FailureInjection> = Api::namespaced(self.ctx.controller.client.clone(), &namespace);
        let stored = api.get_metadata(&self.injection.name_any()).await.map_err(api_error)?;
        if stored.uid() != self.injection.uid() || stored.resource_version() != self.injection.resource_version() {
            return Err(ReconcileError::Conflict);
        }
        self.confirmed_at = Some(sent);
        Ok(())
    }

    /// Returns the state of the step attempt that created the injection, or `None` if that attempt is not running or the fault has ended.
    pub(super) fn observe_step(&self) -> Option<StepState> {
        let phase = self.injection.status.as_ref().map_or(InjectionPhase::Pending, |status| status.phase);
        if !matches!(phase, InjectionPhase::Pending | InjectionPhase::Injecting | InjectionPhase::Injected) {
            return None;
        }
        self.read_run(|status, run| find_step_state(status, run, &self.injection.name_any()))?
    }

    /// Returns whether the injection is being deleted, and its run can still record that the fault remains.
    pub(super) fn is_awaited(&self) -> bool {
        let awaits = |status: &RunState, run: &ObjectMeta| {
            run.deletion_timestamp.is_none()
                && status.unreverted_injections.len() < MAX_UNREVERTED_INJECTIONS
                && find_tracked(status, &self.injection.name_any()).is_some()
        };
        self.injection.metadata.deletion_timestamp.is_some() && self.read_run(awaits) == Some(true)
    }

    /// Calls `read` with the run that created the injection, if that run exists.
    fn read_run<T>(&self, read: impl FnOnce(&RunState, &ObjectMeta) -> T) -> Option<T> {
        let owner = self.injection.owner_references().first()?;
        let run = self.ctx.runs.get(&ObjectRef::new(&owner.name).within(&self.injection.namespace()?))?;
        if run.meta().uid.as_ref() != Some(&owner.uid) {
            return None;
        }
        // The watch can be behind the last write of the run.
        Some(match self.ctx.run_context.caches.get(&owner.uid).latest(run.meta()) {
            Some(latest) => read(latest.status.as_ref()?, &latest.metadata),
            None => read(&run.parse_status().ok()??, run.meta()),
        })
    }

    /// Returns the conflict if another injection already affects a field of the journal.
    ///
    /// Two operators can store journals for the same field at the same time. The list is therefore read at the resource
    /// version of this journal, so that exactly one of them finds the other journal.
    pub(super) async fn find_conflicting_injection(&self) -> Result<Option<String>, ReconcileError> {
        let claims = claims(&self.status().journal);
        if self.cache.is_conflict_free() || claims.is_empty() {
            return Ok(None);
        }
        let version = self.injection.resource_version().unwrap_or_default();
        let at_version = ListParams::default().at(&version).matching(VersionMatch::Exact);
        let holders = match self.list_holders(at_version).await {
            // This version is no longer available. The latest list contains all injections that are still active.
            Err(kube::Error::Api(status)) if status.code == 410 => self.list_holders(ListParams::default()).await,
            answer => answer,
        };
        let holders = holders.map_err(api_error)?;
        let conflict = find_conflict(&claims, &holders, &self.injection.namespace().unwrap_or_default());
        if conflict.is_none() {
            self.cache.set_conflict_free();
        }
        Ok(conflict)
    }

    /// Lists the claims of other active injections.
    async fn list_holders(&self, parameters: ListParams) -> kube::Result<Vec<ActiveInjection>> {
        let mut holders = Vec::new();
        let mut pages = Pages::new(&self.ctx.api, parameters, usize::MAX);
        while let Some(page) = pages.next().await? {
            let others = page.iter().map(Cached::without_spec).filter(|it| it.uid() != self.injection.uid());
            holders.extend(others.filter_map(ActiveInjection::from_injection));
        }
        Ok(holders)
    }
}

/// Returns the state of the live step that has created an injection. If the run tries to delete the injection, the step counts as being
/// stopped. Returns `None` if the status doesn't reflect the run's current generation, because a user may have just aborted or deleted the
/// run. Also returns `None` if the step is about to be stopped.
fn find_step_state(status: &RunState, run: &ObjectMeta, injection: &str) -> Option<StepState> {
    if find_tracked(status, injection).is_some_and(|object| object.deletion_requested_at.is_some()) {
        return Some(StepState::Stopping);
    }
    let (name, uid) = (run.name.as_ref()?, run.uid.as_ref()?);
    let key = status.live_steps().into_iter().find(|step| attempt_name(name, uid, step) == injection)?;
    let phase = status.current_section.as_ref()?.phases.iter().find(|phase| phase.name == key.phase)?;
    let step = phase.steps.iter().find(|step| step.name == key.step)?;
    (Some(status.observed_generation) == run.generation && !phase.must_stop).then_some(step.state)
}

fn find_tracked<'a>(status: &'a RunState, injection: &str) -> Option<&'a TrackedObject> {
    status.tracked_objects.iter().find(|object| object.is_injection() && object.name == injection)
}
