//! Steps of the loop that reconciles a run.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use kube::{Resource, ResourceExt, api::ObjectMeta};
use serde_json::json;
use tracing::info;

use super::{
    cache::RunCache,
    context::RunContext,
    files::{artifacts, streams},
    metrics::RunMetrics,
    observe, perform,
    prepare::plans::PlanResult,
};
use crate::controller::driver::{
    ControllerContext, ReconcileError, ReconcileFailures,
    machine::{self, Machine, Sorted},
    write,
};
use soak_api::{RunState, SoakRun, SoakRunSpec, test_switches};
use soak_engine::{Decision, Planning};
use soak_limits::{clock, fair::FairPermit};
use soak_plan::{Effect, ObjectEvent, Observations};

/// Time for the validation of a new run to finish before the first status is written. Most runs need no separate write for this reason.
const VALIDATION_DELAY: Duration = Duration::from_secs(3);

/// Thing without which a run has no spec to execute.
pub(super) enum Missing {
    /// The template of the run, or the permission to read it.
    Template(ObjectEvent),
    /// The plan of its test.
    Plan(Box<Planning>),
}

/// One reconcile of a run.
pub(super) struct RunReconciler<'a> {
    pub ctx: &'a Arc<RunContext>,
    pub plan: PlanResult,
    pub missing: Option<Missing>,
    pub cache: &'a Arc<RunCache>,
    /// Name of the schedule that controls the run, or an empty string.
    pub schedule: &'a str,
    /// Run with the status of the last decision.
    pub run: Arc<SoakRun>,
    /// Run attempt to which the plan belongs.
    pub attempt: u32,
    /// Spec on the API server, if `run` has that of a template or of the active run attempt instead.
    pub stored_spec: Option<SoakRunSpec>,
    /// Whether the spec was changed since the active run attempt started.
    pub spec_changed: bool,
    /// Whether the last decision has started the monitors, or has moved them to other clusters.
    pub has_moved_monitors: bool,
    /// Memory of the run and its plan. Tasks can keep both for hours.
    pub memory: Arc<FairPermit>,
    /// Time at which this reconcile sent its last write. The run was up to date at this time.
    pub written_at: Option<Instant>,
}

impl RunReconciler<'_> {
    fn metrics(&self) -> RunMetrics<'_> {
        RunMetrics::new(&self.ctx.controller.metrics, &self.plan, &self.run, self.schedule)
    }
}

impl Machine for RunReconciler<'_> {
    type Kind = SoakRun;
    type Effect = Effect;

    fn context(&self) -> (&ControllerContext, &ReconcileFailures) {
        (&self.ctx.controller, &self.cache.failures)
    }

    fn object(&self) -> &SoakRun {
        &self.run
    }

    fn object_mut(&mut self) -> &mut SoakRun {
        Arc::make_mut(&mut self.run)
    }

    fn decide(&mut self) -> Option<Decision> {
        let Self { ctx, plan, run, cache, .. } = &*self;
        // The next run attempt has the stored spec, or resolves its template again.
        if self.stored_spec.is_some() && soak_engine::run_attempt(run) != self.attempt {
            return None;
        }
        let test_plan = cache.planner.plan(self.attempt);
        let observations =
            Observations { test_plan, spec_changed: self.spec_changed, ..observe::observe(ctx, plan, run, cache) };
        let clusters = cache.connections.clusters(&ctx.controller.clusters);
        streams::follow_logs(&cache.streams, ctx, run, &clusters);
        artifacts::start_readers(&cache.artifacts, ctx, run, &clusters, false);
        let plan = plan.as_deref().map_err(|error| &**error);
        let decision = match &self.missing {
            Some(Missing::Template(missing)) => {
                soak_engine::wait_for_template(run, missing, observations, machine::now())
            }
            Some(Missing::Plan(planning)) => soak_engine::wait_for_plan(run, planning, observations, machine::now()),
            None => soak_engine::decide(plan, run, &observations, machine::now()),
        };
        if let Ok(plan) = plan {
            cache.keepers.update(plan, run, &decision.status, &clusters);
        }
        let is_same =
            |old: &RunState| (old.started_at, &old.roles) == (decision.status.started_at, &decision.status.roles);
        self.has_moved_monitors =
            plan.is_ok_and(|plan| !plan.monitors.is_empty()) && !run.status.as_ref().is_none_or(is_same);
        Some(decision)
    }

    fn sort(effect: Effect) -> Sorted<Effect> {
        match effect {
            Effect::EmitEvent(event) => Sorted::Event(event),
            Effect::AddFinalizer => Sorted::Finalizer(true),
            Effect::RemoveFinalizer => Sorted::Finalizer(false),
            effect => Sorted::Own(effect),
        }
    }

    fn is_read_only(&self, effect: &Effect) -> bool {
        match effect {
            Effect::ObserveStep(_) | Effect::CheckCluster(_) | Effect::EvaluateMonitor(..) => true,
            // The status of a new run attempt must replace the result of the previous attempt first, because clients
            // can wait for it.
            Effect::Validate => self.run.status.as_ref().is_some_and(|status| status.attempt <= 1),
            Effect::StartStep(key) => self.plan.as_ref().is_ok_and(|plan| perform::starts_read_only(plan, key)),
            _ => false,
        }
    }

    async fn perform(&mut self, effects: Vec<Effect>, _: Instant) -> Result<bool, ReconcileError> {
        // The status can be unchanged when a step starts again after a crash or a failed request.
        let has_intent =
            effects.iter().any(|effect| matches!(effect, Effect::StartStep(_)) && !self.is_read_only(effect));
        if has_intent && !machine::is_recent(self.written_at) {
            machine::write_status(self).await?;
        }
        let Self { ctx, plan, run, memory, .. } = &*self;
        Ok(perform::perform(ctx, plan, run, memory, self.written_at, self.cache, effects).await
            || self.has_moved_monitors)
    }

    /// Sends only the fields of the spec that the schema requires.
    async fn replace_status(&self) -> kube::Result<ObjectMeta> {
        let (client, run) = (&self.ctx.controller.client, &*self.run);
        if test_switches::is_disabled("precondition") {
            return write::patch_status(client, run, &json!({"status": run.status})).await;
        }
        let ObjectMeta { name, namespace, uid, resource_version, .. } = &run.metadata;
        let body = json!({
            "apiVersion": SoakRun::api_version(&()),
            "kind": SoakRun::kind(&()),
            "metadata": {"name": name, "namespace": namespace, "uid": uid, "resourceVersion": resource_version},
            "spec": {"serviceAccountName": run.spec.service_account_name, "phases": []},
            "status": serde_json::to_value(&run.status).map_err(kube::Error::SerdeError)?,
        });
        write::replace_status(client, run, &body).await
    }

    fn record_write(&mut self, sent_at: Instant) {
        self.written_at = Some(sent_at);
        let SoakRun { metadata, status, .. } = &*self.run;
        // The next run attempt needs the stored spec.
        let stored =
            self.stored_spec.clone().map(|spec| SoakRun { metadata: metadata.clone(), spec, status: status.clone() });
        self.cache.record_write(stored.map_or_else(|| self.run.clone(), Arc::new));
    }

    fn record_transition(&self, before: &RunState) {
        let after = self.run.status.as_ref().unwrap_or(before);
        if before.phase != after.phase {
            let (from, to, reason) = (before.phase.as_str(), after.phase.as_str(), after.reason.as_str());
            info!(from, to, reason, detail = after.message, "phase changed");
        }
        self.metrics().record_transition(before, after);
        if let Some(traces) = &self.ctx.traces {
            traces.record_transition(&self.run, self.plan.as_deref().ok(), before, after);
        }
    }

    fn first_write_delay(&self) -> Option<Duration> {
        self.cache.is_validating(VALIDATION_DELAY).then_some(VALIDATION_DELAY)
    }

    fn finish(&self, decided_at: Instant) -> (Option<Duration>, bool) {
        let Self { ctx, run, cache, .. } = self;
        if let Some(status) = run.status.as_ref().filter(|_| self.written_at.is_none()) {
            self.metrics().restore(status);
        }
        let pending = observe::next_pending_deadline(ctx, cache, run).map(clock::until);
        let has_finished = run.status.as_ref().is_some_and(|status| status.phase.is_final());
        (pending.into_iter().chain(cache.next_retry(decided_at)).min(), has_finished)
    }

    fn forget(&self) {
        self.ctx.caches.remove(&self.run.uid().unwrap_or_default());
        self.ctx.controller.metrics.remove_run(&self.run.namespace().unwrap_or_default(), &self.run.name_any());
    }
}
