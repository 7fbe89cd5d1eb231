//! Controller of `SoakRun`. This file admits a reconcile and prepares the plan, and [`machine`] has the steps of its loop.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no other controller.

pub(crate) mod cache;
pub(crate) mod context;
pub(crate) mod files;
pub(crate) mod gauges;
mod machine;
pub(crate) mod metrics;
pub(crate) mod monitors;
pub(crate) mod mutex;
pub(crate) mod notifications;
pub(crate) mod observe;
pub(crate) mod perform;
pub(crate) mod prepare;
pub(crate) mod redaction;
pub(crate) mod results;
pub(crate) mod workers;

use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};
use tracing::{Instrument, info_span, warn};

use super::driver::{
    self, Caches, ReconcileError, Reconciler, Turn, api_error, backoff::Backoff, queue::Action, write,
};
use crate::controller::watched::run::CachedRun;
use cache::{BACKOFF, RunCache};
use context::RunContext;
use machine::{Missing, RunReconciler};
use prepare::{
    plans::PlanResult,
    template::{self, ResolveError},
};
use serde_json::json;
use soak_api::{
    Reason, SoakRun,
    checkpoint::{CheckpointError, RunPhase},
    limits::{MAX_TREE, tree_bytes},
};
use soak_limits::{
    LIMITS,
    fair::{self, FairSemaphore},
    memory::{self, OutOfMemory},
};
use soak_plan::{ObjectEvent, ObjectEventType, PlanError};

/// Controller of `SoakRun`.
pub struct RunController {
    ctx: Arc<RunContext>,
    permits: FairSemaphore,
}

impl RunController {
    /// Creates a controller that reconciles at most `concurrency` runs of one namespace at the same time.
    pub fn new(ctx: Arc<RunContext>, concurrency: u16) -> Self {
        Self { ctx, permits: FairSemaphore::new(2 * usize::from(concurrency)) }
    }
}

impl Reconciler for RunController {
    type Kind = SoakRun;
    type Cache = RunCache;

    const BACKOFF: Backoff = BACKOFF;

    fn controller(&self) -> &driver::ControllerContext {
        &self.ctx.controller
    }

    fn caches(&self) -> &Caches<RunCache> {
        &self.ctx.caches
    }

    async fn acquire_turn(&self, run: &CachedRun) -> Result<Turn, ReconcileError> {
        let share = share_of(run.meta());
        let queued = self.ctx.controller.metrics.count_queued_run();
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
        stored.parse_or_salvage().map(|run| cache.record_conflict(run)).is_ok()
    }

    fn record_watched(cache: &RunCache, watched: &ObjectMeta) {
        cache.drop_parsed_run(watched);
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
async fn report_waiting(ctx: &RunContext, run: &CachedRun, error: &OutOfMemory) {
    let (reason, message) = (Reason::OutOfMemory, format!("Waiting for memory: {error}"));
    if run.phase() != RunPhase::Pending {
        let note = ObjectEvent { type_: ObjectEventType::Warning, reason: reason.into(), message };
        ctx.controller.events.record(run.object_ref(&()), note);
        return;
    }
    // The first decision replaces the message.
    let ObjectMeta { uid, resource_version: version, .. } = run.meta();
    let patch =
        json!({"metadata": {"uid": uid, "resourceVersion": version}, "status": {"reason": reason, "message": message}});
    if let Err(error) = write::patch_status(&ctx.controller.client, run, &patch).await {
        // The next reconcile tries it again.
        warn!(namespace = run.namespace(), run = run.name_any(), %error, "failed to report that a run waits for memory");
    }
}

/// Returns the plan of a run. A salvaged spec has no phases, so its error comes from the stored one.
fn plan_of(ctx: &RunContext, run: &SoakRun, cached: &CachedRun) -> PlanResult {
    let may_be_salvaged = run.spec.phases.is_empty() && !run.spec.needs_resolution();
    match may_be_salvaged.then(|| cached.spec_error()).flatten() {
        Some(error) => Err(Arc::new(error)),
        None => ctx.plans.get(run),
    }
}

async fn reconcile_run(
    cached: &CachedRun,
    cache: &Arc<RunCache>,
    ctx: &Arc<RunContext>,
) -> Result<Action, ReconcileError> {
    let metadata = cached.meta();
    let run = match cache.latest(metadata) {
        Some(run) => run,
        None => match cached.parse_or_salvage() {
            Ok(run) => Arc::new(run),
            Err(error) => {
                // No decision will use and remove the results of tasks, which can be large.
                ctx.caches.remove(&cached.uid().unwrap_or_default());
                return Ok(driver::report_invalid(&ctx.controller, cached, &error));
            }
        },
    };
    if let Some(error) = run.status.as_ref().and_then(|status| status.checkpoint_error.as_ref()) {
        let cause = match error {
            CheckpointError::Newer(_) => "a newer version of the operator has written the checkpoint",
            CheckpointError::Unreadable => "the checkpoint is missing or damaged",
        };
        driver::report_unreadable_status(&ctx.controller, cached, cause);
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
    let preparation = async {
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
                let digest = run.status.as_ref().map_or_default(|status| status.spec_digest.as_str());
                (run.clone(), ctx.plans.get_by_digest(&run, digest.into()))
            }
            Ok(run) => (run.clone(), plan_of(ctx, &run, cached)),
            Err(ResolveError::Invalid(error)) => (run, Err(Arc::new(error))),
            Err(ResolveError::Missing(event)) => {
                let error = PlanError::new("spec.templateRef", &event.message);
                missing = Some(Missing::Template(event));
                (run, Err(Arc::new(error)))
            }
            Err(ResolveError::Planning(planning)) => {
                missing = Some(Missing::Plan(planning));
                (run, Err(Arc::new(PlanError::new("spec.test", "the test has no plan yet"))))
            }
            Err(ResolveError::Api(error)) => return Err(api_error(error)),
            Err(ResolveError::Store(error)) => return Err(ReconcileError::Store(error)),
        };
        // Without a plan, tasks still keep the parsed spec.
        let spec_bytes = |_| tree_bytes(&serde_json::to_vec(&run.spec).unwrap_or_default()).min(MAX_TREE);
        let bytes = 2 * plan.as_ref().map_or_else(spec_bytes, |plan| plan.memory);
        let memory = memory::acquire_more(&share_of(metadata), bytes).await?;
        let attempt = soak_engine::run_attempt(&run);
        Ok(RunReconciler {
            ctx,
            plan,
            missing,
            cache,
            schedule: cached.schedule().map_or("", |(name, _)| name),
            stored_spec: (!Arc::ptr_eq(&run, &stored)).then(|| stored.spec.clone()),
            spec_changed,
            run,
            memory: Arc::new(memory),
            attempt,
            has_moved_monitors: false,
            written_at: None,
        })
    };
    let future = async {
        let reconciler = LIMITS.preparations.run(&share_of(metadata), preparation).await?;
        driver::machine::reconcile(reconciler).await
    };
    future.instrument(span).await
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, stream};
    use http::Request;
    use http_body_util::BodyExt;
    use kube::client::Body;
    use serde_json::{Value, json};
    use std::time::Duration;
    use tokio::sync::mpsc;

    use super::*;
    use crate::controller::test_operator::{self, watch};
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
