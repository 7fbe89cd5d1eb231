//! Controller of `SoakRun`. A reconcile observes the cluster, asks the engine for a decision, writes the status and
//! performs the effects. It repeats these steps while they have immediate results.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no other controller.

pub(crate) mod cache;
pub(crate) mod files;
pub(crate) mod metrics;
pub(crate) mod monitors;
pub(crate) mod mutex;
pub(crate) mod notifications;
pub(crate) mod observe;
pub(crate) mod perform;
pub(crate) mod prepare;
pub(crate) mod results;
#[cfg(test)]
pub(crate) mod test_operator;
pub(crate) mod workers;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::{DateTime, SubsecRound, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};
use tracing::{Instrument, info, info_span, warn};

use super::{
    ControllerContext,
    driver::{
        self, Caches, ReconcileError, Reconciler, Turn, api_error, backoff::Backoff, queue::Action, write, write_result,
    },
    watched::cached_run::CachedRun,
};
use cache::{BACKOFF, RunCache};
use files::{artifacts, streams};
use prepare::{
    plans::PlanResult,
    template::{self, ResolveError},
};
use soak_api::{
    SoakRun, SoakRunSpec,
    checkpoint::{RunPhase, RunState},
    limits::{MAX_TREE, tree_bytes},
    names::reason,
    status::run::CheckpointError,
};
use soak_engine::Decision;
use soak_limits::{
    LIMITS, clock,
    fair::{self, FairPermit, FairSemaphore},
    memory::{self, OutOfMemory},
};
use soak_plan::{Effect, ObjectEvent, ObjectEventType, Observations, PlanError};

/// Maximum number of decisions in one reconcile, so that other runs are reconciled as well.
const MAX_ROUNDS: usize = 64;
/// Time for the validation of a new run to finish before the first status is written. Most runs need no separate write
/// for this reason.
const VALIDATION_DELAY: Duration = Duration::from_secs(3);
/// Interval of reconciles without an event. Lost watch events delay a run only for this time.
const RESYNC_INTERVAL: Duration = Duration::from_mins(5);

/// Controller of `SoakRun`.
pub struct RunController {
    ctx: Arc<ControllerContext>,
    permits: FairSemaphore,
}

impl RunController {
    /// Creates a controller that reconciles at most `concurrency` runs of one namespace at the same time.
    pub fn new(ctx: Arc<ControllerContext>, concurrency: u16) -> Self {
        Self { ctx, permits: FairSemaphore::new(2 * usize::from(concurrency)) }
    }
}

impl Reconciler for RunController {
    type Object = CachedRun;
    type Cache = RunCache;

    const BACKOFF: Backoff = BACKOFF;

    fn controller(&self) -> &ControllerContext {
        &self.ctx
    }

    fn caches(&self) -> &Caches<RunCache> {
        &self.ctx.caches
    }

    async fn acquire_turn(&self, run: &CachedRun) -> Result<Turn, ReconcileError> {
        let share = share_of(run.meta());
        let queued = self.ctx.metrics.count_queued_run();
        let permit = self.permits.acquire(&share).await;
        let memory = memory::acquire_more(&share, run.parsed_size().min(MAX_TREE)).await;
        drop(queued);
        if let Err(error) = &memory {
            Box::pin(report_waiting(&self.ctx, run, error)).await;
        }
        let namespace = run.meta().namespace.clone().unwrap_or_default();
        Ok(Turn { namespace, _permits: vec![permit, memory?] })
    }

    async fn reconcile(&self, run: &CachedRun, cache: &Arc<RunCache>) -> Result<Action, ReconcileError> {
        let result = Box::pin(reconcile_run(run, cache, &self.ctx)).await;
        if let Err(ReconcileError::Memory(error)) = &result {
            report_waiting(&self.ctx, run, error).await;
        }
        cache.drop_parsed_run(run.meta());
        result
    }

    fn record_conflict(cache: &RunCache, stored: CachedRun) -> bool {
        stored.parse().map(|run| cache.record_conflict(run)).is_ok()
    }

    fn record_error(cache: &RunCache) {
        cache.record_error();
    }
}

/// Returns the name under which a reconcile shares limits. A deleted run must not wait for the other runs of its namespace, because their
/// tasks can use all of its memory for hours.
fn share_of(metadata: &ObjectMeta) -> String {
    let namespace = metadata.namespace.as_deref().unwrap_or_default();
    let is_deleting = metadata.deletion_timestamp.is_some();
    if is_deleting { fair::namespace_for_reverts(namespace) } else { namespace.to_owned() }
}

/// Reports that a run waits for memory: in the status of a new run, and otherwise with an event.
async fn report_waiting(ctx: &ControllerContext, run: &CachedRun, error: &OutOfMemory) {
    let (reason, message) = (reason::OUT_OF_MEMORY, format!("Waiting for memory: {error}"));
    if run.phase() != RunPhase::Pending {
        let note = ObjectEvent { type_: ObjectEventType::Warning, reason: reason.into(), message };
        ctx.events.record(run.object_ref(&()), note);
    } else if let Err(error) = write::report_waiting(&ctx.client, run.meta(), reason, &message).await {
        // The next reconcile tries it again.
        warn!(namespace = run.namespace(), run = run.name_any(), %error, "failed to report that a run waits for memory");
    }
}

async fn reconcile_run(
    cached: &CachedRun,
    cache: &Arc<RunCache>,
    ctx: &Arc<ControllerContext>,
) -> Result<Action, ReconcileError> {
    let metadata = cached.meta();
    let run = match cache.latest(metadata) {
        Some(run) => run,
        None => match cached.parse() {
            Ok(run) => Arc::new(run),
            Err(error) => {
                // No decision will use and remove the results of tasks, which can be large.
                ctx.caches.remove(&cached.uid().unwrap_or_default());
                return Ok(driver::report_invalid(ctx, cached, &error));
            }
        },
    };
    if let Some(error) = run.status.as_ref().and_then(|status| status.checkpoint_error.as_ref()) {
        let cause = match error {
            CheckpointError::Newer(_) => "a newer version of the operator has written the checkpoint",
            CheckpointError::Unreadable => "the checkpoint is missing or damaged",
        };
        driver::report_unreadable_status(ctx, cached, cause);
    }
    cache.workers.retain(run.status.as_ref());
    let section = run.status.as_ref().and_then(|status| status.current_section.as_ref());
    let span = info_span!(
        "reconcile",
        namespace = metadata.namespace,
        run = metadata.name,
        cycle = section.map_or(0, |section| section.cycle),
        phase = section.and_then(|section| section.phases.last()).map_or("", |phase| phase.name.as_str()),
    );
    let future = async {
        let preparation = LIMITS.preparations.acquire(&share_of(metadata)).await;
        let (mut missing, stored) = (None, run.clone());
        let restored = template::restore_spec(ctx, &run, cache).await;
        let spec_changed = matches!(restored, Ok(Some(_)));
        let resolved = match restored {
            Ok(None) => template::resolve(ctx, run.clone(), cache, || cached.spec_fields()).await,
            Ok(Some(run)) => Ok(run),
            Err(error) => Err(error),
        };
        let (run, plan) = match resolved {
            Ok(run) if spec_changed => {
                let digest = run.status.as_ref().map(|status| status.spec_digest.as_str()).unwrap_or_default();
                (run.clone(), ctx.plans.get_by_digest(&run, digest.into()))
            }
            Ok(run) => (run.clone(), ctx.plans.get(&run)),
            Err(ResolveError::Invalid(error)) => (run, Err(Arc::new(error))),
            Err(ResolveError::Missing(event)) => {
                let error = PlanError::new("spec.templateRef", &event.message);
                missing = Some(event);
                (run, Err(Arc::new(error)))
            }
            Err(ResolveError::Api(error)) => return Err(api_error(error)),
            Err(ResolveError::Store(error)) => return Err(ReconcileError::Store(error)),
        };
        // Without a plan, tasks still keep the parsed spec.
        let spec_bytes = |_| tree_bytes(&serde_json::to_vec(&run.spec).unwrap_or_default()).min(MAX_TREE);
        let bytes = 2 * plan.as_ref().map_or_else(spec_bytes, |plan| plan.memory);
        let memory = memory::acquire_more(&share_of(metadata), bytes).await?;
        drop(preparation);
        let reconciler = RunReconciler {
            ctx,
            plan,
            missing,
            cache,
            schedule: cached.schedule().map_or("", |(name, _)| name),
            stored_spec: (!Arc::ptr_eq(&run, &stored)).then(|| stored.spec.clone()),
            spec_changed,
            run,
            memory: Arc::new(memory),
            stored_status: None,
            written_at: None,
            events: Vec::new(),
        };
        reconciler.reconcile().await
    };
    future.instrument(span).await
}

/// One reconcile of a run. Several decisions can share a status write if their effects only read from the cluster.
struct RunReconciler<'a> {
    ctx: &'a Arc<ControllerContext>,
    plan: PlanResult,
    /// Describes the template or permission without which the run has no plan.
    missing: Option<ObjectEvent>,
    cache: &'a Arc<RunCache>,
    /// Name of the schedule that controls the run, or an empty string.
    schedule: &'a str,
    /// Run with the status of the last decision.
    run: Arc<SoakRun>,
    /// Spec on the API server, if `run` has that of a template or of the active run attempt instead.
    stored_spec: Option<SoakRunSpec>,
    /// Whether the spec was changed since the active run attempt started.
    spec_changed: bool,
    /// Memory of the run and its plan. Tasks can keep both for hours.
    memory: Arc<FairPermit>,
    /// Status on the API server, if it differs from the status of the last decision.
    stored_status: Option<RunState>,
    /// Time at which this reconcile sent its last write. The run was up to date at this time.
    written_at: Option<Instant>,
    /// Events that are recorded after the next status write.
    events: Vec<ObjectEvent>,
}

impl RunReconciler<'_> {
    async fn reconcile(mut self) -> Result<Action, ReconcileError> {
        let attempt = soak_engine::run_attempt(&self.run);
        for _ in 0..MAX_ROUNDS {
            // The next run attempt has the stored spec, or resolves its template again.
            if self.stored_spec.is_some() && soak_engine::run_attempt(&self.run) != attempt {
                break;
            }
            let decided_at = Instant::now();
            let observations = Observations {
                spec_changed: self.spec_changed,
                ..observe::observe(self.ctx, &self.plan, &self.run, self.cache)
            };
            let clusters = self.cache.connections.clusters(&self.ctx.clusters);
            streams::follow_logs(&self.cache.streams, self.ctx, &self.run, &clusters);
            artifacts::start_readers(&self.cache.artifacts, self.ctx, &self.run, &clusters, false);
            // The status has times in milliseconds. More precise times would look like a change.
            let now = clock::now().trunc_subsecs(3);
            let plan = self.plan.as_deref().map_err(|error| &**error);
            let Decision { status, effects, wake_at } = match &self.missing {
                Some(missing) => soak_engine::wait_for_template(&self.run, missing, observations, now),
                None => soak_engine::decide(plan, &self.run, &observations, now),
            };
            let finalizer = finalizer_change(&effects);
            let (events, effects): (Vec<_>, Vec<_>) =
                effects.into_iter().partition(|effect| matches!(effect, Effect::EmitEvent(_)));
            self.events.extend(events.into_iter().filter_map(|effect| match effect {
                Effect::EmitEvent(event) => Some(event),
                _ => None,
            }));
            // The loop must run again to start the monitors or to move them to their new clusters.
            let is_same = |old: &RunState| (old.started_at, &old.roles) == (status.started_at, &status.roles);
            let mut has_changed =
                plan.is_ok_and(|plan| !plan.monitors.is_empty()) && !self.run.status.as_ref().is_none_or(is_same);
            self.set_status(status);
            if finalizer.is_some() || !effects.iter().all(|effect| self.is_read_only(effect)) {
                self.store_status().await?;
            }
            if effects.iter().any(|effect| matches!(effect, Effect::StartStep(_)) && !self.is_read_only(effect)) {
                self.refresh_intents().await?;
            }
            if let Some(present) = finalizer {
                if !self.change_finalizer(present).await? {
                    return Ok(forget_run(self.ctx, &self.run));
                }
                has_changed = true;
            }
            let Self { ctx, plan, run, memory, .. } = &self;
            has_changed |= perform::perform(ctx, plan, run, memory, self.written_at, self.cache, effects).await;
            if !has_changed {
                if self.has_no_stored_status() && self.cache.is_validating(VALIDATION_DELAY) {
                    return Ok(Action::Requeue(VALIDATION_DELAY));
                }
                self.store_status().await?;
                return Ok(self.requeue(wake_at, decided_at));
            }
        }
        self.store_status().await?;
        Ok(Action::Requeue(Duration::ZERO))
    }

    fn metrics(&self) -> metrics::RunMetrics<'_> {
        metrics::RunMetrics::new(&self.ctx.metrics, &self.plan, &self.run, self.schedule)
    }

    /// Returns the time of the next reconcile.
    fn requeue(&self, wake_at: Option<DateTime<Utc>>, decided_at: Instant) -> Action {
        let Self { ctx, run, cache, .. } = self;
        let finished = run.status.as_ref().is_some_and(|status| status.phase.is_final());
        let by_time = wake_at.into_iter().chain(observe::next_pending_deadline(ctx, cache, run)).min();
        match by_time.map(clock::until).into_iter().chain(cache.next_retry(decided_at)).min() {
            None if finished => Action::AwaitChange,
            next => Action::Requeue(next.map_or(RESYNC_INTERVAL, |next| next.min(RESYNC_INTERVAL))),
        }
    }

    /// Returns whether the API server has no status of the run yet.
    fn has_no_stored_status(&self) -> bool {
        self.stored_status.as_ref().is_some_and(|stored| *stored == RunState::default())
    }

    /// Applies the status of a decision without writing it.
    fn set_status(&mut self, status: RunState) {
        if self.run.status.as_ref() == Some(&status) || status == RunState::default() {
            return;
        }
        let before = Arc::make_mut(&mut self.run).status.replace(status);
        self.stored_status.get_or_insert_with(|| before.unwrap_or_default());
    }

    /// Returns whether an effect only reads from the cluster, so that it needs no stored intent. After a crash, the
    /// engine requests it again.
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

    /// Writes the status again if the last write is not recent. The status can be unchanged when a step starts again
    /// after a crash or a failed request. This write makes sure that no other replica has changed the run.
    async fn refresh_intents(&mut self) -> Result<(), ReconcileError> {
        if perform::is_recent(self.written_at) { Ok(()) } else { self.write_status().await }
    }

    async fn write_status(&mut self) -> Result<(), ReconcileError> {
        let sent_at = Instant::now();
        self.cache.failures.start_write(sent_at);
        let written = write::replace_run_status(&self.ctx.client, &self.run).await;
        self.ctx.metrics.record_status_write(write_result(&written));
        self.record_write(written.map_err(api_error)?, sent_at);
        Ok(())
    }

    /// Writes the status if it has changed, and records the pending events.
    async fn store_status(&mut self) -> Result<(), ReconcileError> {
        if let Some(before) = self.stored_status.take() {
            self.write_status().await?;
            let after = self.run.status.as_ref().unwrap_or(&before);
            if before.phase != after.phase {
                info!(
                    from = before.phase.as_str(),
                    to = after.phase.as_str(),
                    reason = after.reason,
                    detail = after.message,
                    "phase changed"
                );
            }
            self.metrics().record_transition(&before, after);
            if let Some(traces) = &self.ctx.traces {
                traces.record_transition(&self.run, self.plan.as_deref().ok(), &before, after);
            }
        } else if let Some(status) = &self.run.status {
            self.metrics().restore(status);
        }
        for event in self.events.drain(..) {
            self.ctx.events.record(self.run.object_ref(&()), event);
        }
        Ok(())
    }

    /// Adds or removes the finalizer. Returns whether the operator still has to handle the run.
    async fn change_finalizer(&mut self, present: bool) -> Result<bool, ReconcileError> {
        let sent_at = Instant::now();
        match write::set_finalizer(&self.ctx.client, &*self.run, present).await {
            Ok(metadata) => self.record_write(metadata, sent_at),
            // A deleted object has no finalizer left to remove.
            Err(kube::Error::Api(status)) if status.code == 404 && !present => return Ok(false),
            Err(error) => return Err(api_error(error)),
        }
        Ok(present || self.run.metadata.deletion_timestamp.is_none())
    }

    /// Stores the new metadata. The rest of the run is up to date, because any other change would have caused a
    /// conflict.
    fn record_write(&mut self, metadata: ObjectMeta, sent_at: Instant) {
        Arc::make_mut(&mut self.run).metadata = metadata;
        self.written_at = Some(sent_at);
        let run = match &self.stored_spec {
            None => self.run.clone(),
            // The next run attempt needs the stored spec.
            Some(spec) => Arc::new(SoakRun {
                metadata: self.run.metadata.clone(),
                spec: spec.clone(),
                status: self.run.status.clone(),
            }),
        };
        self.cache.record_write(run);
    }
}

fn finalizer_change(effects: &[Effect]) -> Option<bool> {
    effects.iter().find_map(|effect| match effect {
        Effect::AddFinalizer => Some(true),
        Effect::RemoveFinalizer => Some(false),
        _ => None,
    })
}

/// Removes the cached state of a deleted run.
pub fn forget_run(ctx: &ControllerContext, run: &SoakRun) -> Action {
    ctx.caches.remove(&run.uid().unwrap_or_default());
    ctx.metrics.remove_run(&run.namespace().unwrap_or_default(), &run.name_any());
    Action::AwaitChange
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, stream};
    use http::Request;
    use http_body_util::BodyExt;
    use kube::client::Body;
    use serde_json::{Value, json};
    use tokio::sync::mpsc;

    use super::*;
    use crate::controller::run::test_operator::{self, watch};
    use soak_api::names::FINALIZER;
    use soak_limits::memory::BUDGET;

    /// Returns a run whose parsed spec takes several megabytes.
    fn large_run(namespace: &str, number: usize) -> Value {
        let steps = json!([{"name": "s", "apply": {"manifest": {"items": vec![json!({"a": 0}); 7_000]}}}]);
        let uid = format!("{namespace}-{number}");
        json!({
            "metadata": {"name": uid, "namespace": namespace, "uid": uid, "resourceVersion": "1", "generation": 1, "finalizers": [FINALIZER]},
            "spec": {"serviceAccountName": "soak", "cycles": 1, "seed": number, "phases": [{"name": "p", "steps": steps}]},
        })
    }

    /// The task of a step can wait for hours, and keeps the run and its plan.
    #[test]
    fn only_deleted_runs_do_not_wait_for_memory_that_tasks_keep() {
        test_operator::run_with_all_memory(async {
            tokio::time::pause();
            let respond = |request: Request<Body>| async move {
                if request.uri().query().is_some_and(|query| query.contains("watch=true")) {
                    return watch(Vec::new(), stream::empty());
                }
                if request.uri().path().ends_with("/status") {
                    return stream::iter(["{}".to_owned()]).boxed();
                }
                std::future::pending().await
            };
            let ctx = test_operator::start(respond).await.ctx;
            let has_memory = async |run: Value| {
                let run: CachedRun = serde_json::from_value(run).unwrap();
                assert!(run.parse().is_ok());
                let (controller, cache) = (RunController::new(ctx.clone(), 1), ctx.caches.get(&run.uid().unwrap()));
                let reconcile = tokio::time::timeout(Duration::from_mins(1), controller.reconcile(&run, &cache));
                !matches!(reconcile.await, Ok(Err(ReconcileError::Memory(_))))
            };
            let mut started = 0;
            while started < *BUDGET >> 23 && has_memory(large_run("attacker", started)).await {
                started += 1;
            }
            assert!((2..*BUDGET >> 24).contains(&started), "{started} runs use more than half of the budget");
            assert!(has_memory(large_run("victim", 0)).await);
            let mut deleted = large_run("attacker", started + 1);
            deleted["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
            assert!(has_memory(deleted).await, "users can't delete a run");
        });
    }

    /// Tasks of a run without a plan send notifications and delete pods.
    #[test]
    fn run_with_invalid_spec_needs_memory() {
        test_operator::run_with_all_memory(async {
            tokio::time::pause();
            let _used = memory::acquire("invalid", *BUDGET / 2).await;
            let ctx = test_operator::start(|_| std::future::ready(watch(Vec::new(), stream::empty()))).await.ctx;
            let mut run = large_run("invalid", 1);
            run["spec"]["phases"][0]["steps"][0]["when"] = "(".into();
            let run: CachedRun = serde_json::from_value(run).unwrap();
            assert!(ctx.plans.get(&run.parse().unwrap()).is_err());
            let result = reconcile_run(&run, &Arc::default(), &ctx).await;
            assert!(matches!(result, Err(ReconcileError::Memory(_))), "{result:?}");
        });
    }

    #[tokio::test]
    async fn ignored_run_keeps_no_results_of_tasks() {
        let ctx = test_operator::start(|_| std::future::ready(watch(Vec::new(), stream::empty()))).await.ctx;
        let run = json!({"metadata": {"name": "a", "namespace": "n", "uid": "u"}, "spec": {"phases": 1}});
        let (run, cache) = (serde_json::from_value(run).unwrap(), ctx.caches.get("u"));
        assert_eq!(reconcile_run(&run, &cache, &ctx).await.unwrap(), Action::AwaitChange);
        assert_eq!(Arc::strong_count(&cache), 1);
    }

    #[test]
    fn status_of_new_run_says_that_it_waits_for_memory() {
        test_operator::run_with_all_memory(async {
            tokio::time::pause();
            let _used = memory::acquire("waiting", *BUDGET / 2).await;
            let (sender, mut patches) = mpsc::unbounded_channel();
            let respond = move |request: Request<Body>| {
                let sender = sender.clone();
                async move {
                    let path = request.uri().path().to_owned();
                    if path.ends_with("/soakruns/waiting-1/status") {
                        let body = request.into_body().collect().await.unwrap().to_bytes();
                        sender.send(serde_json::from_slice::<Value>(&body).unwrap()).unwrap();
                        return std::future::pending().await;
                    }
                    let runs = if path.ends_with("/soakruns") { vec![large_run("waiting", 1)] } else { Vec::new() };
                    watch(runs, stream::empty())
                }
            };
            let operator = test_operator::start(respond).await;
            let operator = tokio::spawn(operator.run(std::future::pending()));
            let patch = patches.recv().await.unwrap();
            assert_eq!(patch["metadata"]["resourceVersion"], "1", "the run may have started since then");
            assert_eq!(patch["status"]["reason"], "OutOfMemory");
            assert!(
                patch["status"]["message"].as_str().unwrap().contains("use smaller responses and objects"),
                "{patch}"
            );
            operator.abort();
        });
    }
}
