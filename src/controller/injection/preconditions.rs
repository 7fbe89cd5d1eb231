//! Checks before a fault is injected: whether the injection is up to date, whether its step is active, and whether it conflicts with
//! another injection.

use std::time::{Duration, Instant};

use kube::{
    Api, Resource, ResourceExt,
    api::{ListParams, VersionMatch},
    runtime::reflector::ObjectRef,
};

use super::{
    super::{
        cached_object::Cached,
        observe::live_steps,
        reconcile::{ReconcileError, api_error},
    },
    InjectionReconciler,
};
use soak_api::FailureInjection;
use soak_net::pages::Pages;
use soak_plan::{
    injection::{ActiveInjection, claims, find_conflict},
    names::attempt_name,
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

    /// Returns a message if a run controls the injection, but the step attempt that created it is not active.
    ///
    /// A paused leader or a delayed request can create the injection after the run has given up that attempt and started the next one.
    pub(super) fn find_inactive_step(&self) -> Option<String> {
        let owner = self.injection.owner_references().first()?;
        let run = self.ctx.runs.get(&ObjectRef::new(&owner.name).within(&self.injection.namespace()?));
        let steps = run.filter(|run| run.meta().uid.as_ref() == Some(&owner.uid)).and_then(|run| {
            // The watch can be behind the last write of the run.
            match self.ctx.controller.caches.get(&owner.uid).latest(run.meta()) {
                Some(latest) => latest.status.as_ref().map(live_steps),
                None => run.parse_status().as_ref().map(live_steps),
            }
        });
        let name = self.injection.name_any();
        let is_active = steps.iter().flatten().any(|step| attempt_name(&owner.name, &owner.uid, step) == name);
        (!is_active).then(|| {
            format!(
                "Run {} has no active step for this injection; to inject the fault without the run, remove metadata.ownerReferences",
                owner.name
            )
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
