//! Performs the effects that the engine requests. Each effect runs in its own task, so that it doesn't block the
//! reconcile.

use std::{
    panic::AssertUnwindSafe,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use futures::FutureExt;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, Preconditions},
    runtime::reflector::ObjectRef,
};
use tokio::{sync::oneshot, time::timeout_at};
use tracing::{Instrument, debug, info_span, warn};

use super::{
    cache::{RunCache, Task, TaskOutput, TaskResult, UNKNOWN_CHECK_DELAY, ValidationKey},
    mutex, notifications,
    observe::step_context,
    prepare::{plans::PlanResult, validation},
    redaction,
    results::{records, summary},
};
use crate::controller::{
    driver::machine::is_recent,
    run::context::{RunContext, TaskContext, run_identity},
};
use soak_actions::steps::{self, DeleteResult};
use soak_api::{SoakRun, checkpoint::TrackedObject, spec::step::StartBehavior};
use soak_limits::{
    clock,
    fair::{self, FairPermit},
};
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
};
use soak_plan::{Effect, Plan, StepKey, StepObservation, object_key};

/// Maximum time for which a reconcile waits for its tasks. A task that takes longer requests the next reconcile.
const WAIT_TIMEOUT: Duration = Duration::from_millis(100);

/// Starts the tasks that are not running yet, and waits for them for a short time. Returns whether a task has finished in
/// this time. If so, the caller must decide again, because a task requests a reconcile only if it finishes after the wait.
/// The tasks keep `memory` as long as the run and the plan.
pub async fn perform(
    ctx: &Arc<RunContext>,
    plan: &PlanResult,
    run: &Arc<SoakRun>,
    memory: &Arc<FairPermit>,
    written_at: Option<Instant>,
    cache: &Arc<RunCache>,
    effects: Vec<Effect>,
) -> bool {
    let mut awaited = Vec::new();
    let scope = Arc::new(OnceLock::new());
    for effect in effects {
        if let (Effect::RunWorker(number), Ok(plan)) = (&effect, plan) {
            cache.workers.run(ctx, plan, run, *number);
        }
        let Some(task) = task_for(&effect, run, cache) else { continue };
        if !cache.try_start(&task) {
            continue;
        }
        let task_ctx = plan.as_ref().ok().map(|plan| TaskContext {
            ctx: ctx.clone(),
            plan: plan.clone(),
            run: run.clone(),
            written_at,
            scope: scope.clone(),
        });
        let (finish, finished) = oneshot::channel();
        // A run never waits for the receiver of its notifications.
        if matches!(task, Task::Notify(_) | Task::RepeatAlerts) {
            drop(finished);
        } else {
            awaited.push(finished);
        }
        let (ctx, run, memory, cache) = (ctx.clone(), run.clone(), memory.clone(), cache.clone());
        let span = task_span(&run, &effect);
        let namespace = run.metadata.namespace.clone().unwrap_or_default();
        let work = async move {
            let outcome = async {
                match task_ctx {
                    Some(task_ctx) => Box::pin(run_task(&task_ctx, &cache, &task, effect)).await,
                    None => run_task_without_plan(&ctx, &cache, &run, effect).await,
                }
            };
            // Without a result, the task would count as running until the operator restarts.
            let outcome = tokio::select! {
                biased;
                outcome = AssertUnwindSafe(outcome).catch_unwind() => outcome.unwrap_or(TaskResult::Retry),
                // The task would keep the cache of a deleted run, including its monitors.
                () = ctx.caches.wait_until_removed(run.metadata.uid.as_deref().unwrap_or_default(), &cache) => return,
            };
            cache.record_result(run.status.as_ref().map_or(0, |status| status.attempt), &task, outcome);
            if finish.send(()).is_err() {
                ctx.wakeups.add(ObjectRef::from_obj(&*run));
            }
            drop(memory);
        };
        tokio::spawn(fair::run_for_namespace(namespace, work.instrument(span)));
    }
    let (deadline, mut has_result) = (tokio::time::Instant::now() + WAIT_TIMEOUT, false);
    for mut finished in awaited {
        let in_time = timeout_at(deadline, &mut finished).await;
        // The task may have finished just after the timeout. After `close`, it requests a reconcile instead.
        finished.close();
        has_result |= in_time.map_or_else(|_| finished.try_recv().is_ok(), |result| result.is_ok());
    }
    has_result
}

/// Returns the task for an effect, or `None` if the effect needs no task.
fn task_for(effect: &Effect, run: &SoakRun, cache: &RunCache) -> Option<Task> {
    Some(match effect {
        Effect::AddFinalizer | Effect::RemoveFinalizer | Effect::EmitEvent(_) | Effect::RunWorker(_) => return None,
        Effect::StopWorker(number) => {
            cache.workers.stop(run, *number);
            return None;
        }
        Effect::CheckCluster(name) => {
            cache.connections.request_check(name);
            return None;
        }
        Effect::EvaluateMonitor(name, after) => {
            cache.evaluate_monitor(name, *after);
            return None;
        }
        Effect::Validate => Task::Validate,
        Effect::StartStep(key) => Task::Start(key.clone()),
        Effect::ObserveStep(key) => return check_step(key, cache),
        Effect::StopStep(key) => Task::Stop(key.clone()),
        Effect::StopPod { uid, .. } => Task::StopPod(uid.clone()),
        Effect::SavePod(key) => Task::SavePod(key.clone()),
        Effect::DeletePod { uid, .. } => Task::DeletePod(uid.clone()),
        Effect::DeleteObject(object) => Task::DeleteObject(object_key(object)),
        Effect::StoreRecord => {
            let section = run.status.as_ref()?.current_section.as_ref()?;
            Task::Record(section.section, section.cycle)
        }
        Effect::StoreRecordInConfigMap => {
            let section = run.status.as_ref()?.current_section.as_ref()?;
            Task::StoreInConfigMap(section.section, section.cycle)
        }
        Effect::UploadRecords(_) => Task::Forward,
        Effect::DeleteRecords(cycles) => Task::Prune(cycles.clone()),
        Effect::AcquireMutex(_) => Task::AcquireMutex,
        Effect::ReleaseMutex(_) => Task::ReleaseMutex,
        Effect::StoreSummary => Task::Summary,
        Effect::Notify(notification) => Task::Notify(notification.id.clone()),
        Effect::RepeatAlerts(_) => Task::RepeatAlerts,
        Effect::DeleteRun => Task::DeleteRun,
    })
}

/// Returns the task that finds out the state of an active step without certain observations. A step that another
/// process started is observed first. If a step has no observations for some time, the operator checks whether it
/// exists. The same task reads a result that no watch has.
fn check_step(key: &StepKey, cache: &RunCache) -> Option<Task> {
    let known = cache.step(key);
    if known.final_observation.is_some() || cache.is_busy(key) {
        return None;
    }
    let Some(handle) = &known.handle else { return Some(Task::Resume(key.clone())) };
    if handle.needs_request() {
        return Some(Task::ConfirmAbsent(key.clone()));
    }
    known.unknown_since.filter(|since| since.elapsed() >= UNKNOWN_CHECK_DELAY).map(|_| Task::ConfirmAbsent(key.clone()))
}

async fn run_task(task_ctx: &TaskContext, cache: &RunCache, task: &Task, effect: Effect) -> TaskResult {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    match effect {
        Effect::Validate => {
            let attempt = run.status.as_ref().map_or(0, |status| status.attempt);
            let key = ValidationKey { attempt, digest: plan.digest.clone() };
            TaskResult::Reported(TaskOutput::Validation(key, validation::validate(task_ctx).await))
        }
        Effect::StartStep(key) | Effect::ObserveStep(key) => run_step_task(task_ctx, cache, task, key).await,
        Effect::StopStep(key) => {
            let identity = run_identity(run);
            let Some((status, scope)) = task_ctx.step_scope(&key) else { return TaskResult::Retry };
            let clusters = cache.connections.clusters(&ctx.controller.clusters);
            let Some(context) = step_context(ctx, plan, status, &identity, &clusters, &key, &scope) else {
                return TaskResult::Retry;
            };
            let sent_at = clock::now();
            if let Err(failure) = steps::stop(&context).await {
                warn!(step = key.step, %failure, "failed to stop a step");
                if failure.class == Class::Transient {
                    cache.record_failed_request(sent_at);
                }
            }
            // The engine repeats the stop request while the step is active. The backoff limits the number of requests.
            TaskResult::Retry
        }
        Effect::SavePod(key) => records::save_pod(task_ctx, key).await,
        Effect::StoreRecord => records::store_record(task_ctx).await,
        Effect::StoreRecordInConfigMap => records::store_record_in_config_map(task_ctx).await,
        Effect::UploadRecords(waiting) => records::forward_records(task_ctx, &waiting).await,
        Effect::DeleteRecords(cycles) => records::prune_records(task_ctx, &cycles).await,
        Effect::StoreSummary => Box::pin(summary::store_summary(task_ctx)).await,
        Effect::Notify(notification) => notifications::send(ctx, run, Some(plan), &notification).await,
        other => run_task_without_plan(ctx, cache, run, other).await,
    }
}

async fn run_step_task(task_ctx: &TaskContext, cache: &RunCache, task: &Task, key: StepKey) -> TaskResult {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let identity = run_identity(run);
    let Some((status, scope)) = task_ctx.step_scope(&key) else { return TaskResult::Retry };
    let clusters = cache.connections.clusters(&ctx.controller.clusters);
    let Some(context) = step_context(ctx, plan, status, &identity, &clusters, &key, &scope) else {
        if !matches!(task, Task::Start(_)) {
            return TaskResult::Retry;
        }
        // The operator has just lost the credentials for the cluster. It sent no request, so the step has left no
        // objects and can start again later.
        return TaskResult::Failed(TaskOutput::Step(Box::new((key, StepObservation::Absent, None))));
    };
    let redactor = redaction::load(ctx, run).await;
    let (observation, handle) = match task {
        Task::ConfirmAbsent(_) => {
            let handle = cache.step(&key).handle;
            (steps::confirm_absent(&context, handle.as_deref()).await, None)
        }
        Task::Resume(_) => {
            let started = steps::resume(&context).await;
            (started.observation, started.handle)
        }
        _ => {
            if !is_intent_valid(task_ctx, &key) {
                // The next attempt needs a status write, which fails if another replica has continued the run.
                return TaskResult::Reported(TaskOutput::Step(Box::new((key, StepObservation::NotStarted, None))));
            }
            // The status has the identity of the cluster on which the operator will delete the object.
            if context.step.action.created_object().is_some()
                && let Err(ApiFailure { message, .. }) = context.cluster.confirm_identity().await
            {
                let observation = redactor.redact_observation(StepObservation::RequestFailed { message });
                return TaskResult::Failed(TaskOutput::Step(Box::new((key, observation, None))));
            }
            let sent_at = clock::now();
            let started = steps::begin(&context).await;
            if matches!(started.observation, StepObservation::RequestFailed { .. } | StepObservation::ResultUnknown) {
                // The server did not respond, so the operator checks the connection.
                context.cluster.check_connection();
                cache.record_failed_request(sent_at);
            }
            (started.observation, started.handle)
        }
    };
    let has_items = plan.section(key.section).iter().any(|phase| phase.iterates_over(&key.step));
    let observation =
        redactor.redact_observation(if has_items { redactor.check_items(observation) } else { observation });
    let is_unknown = handle.is_none()
        && !matches!(
            observation,
            StepObservation::Finished(_)
                | StepObservation::Absent
                | StepObservation::RequestFailed { .. }
                | StepObservation::NotStarted
                | StepObservation::ResultUnknown
        );
    if handle.is_none() && matches!(observation, StepObservation::Running { .. }) {
        return TaskResult::Pending(TaskOutput::Step(Box::new((key, observation, None))));
    }
    if is_unknown && !matches!(task, Task::Start(_)) {
        return TaskResult::Retry;
    }
    TaskResult::Reported(TaskOutput::Step(Box::new((key, observation, handle))))
}

/// Returns whether the start of a step only reads from the cluster.
pub fn starts_read_only(plan: &Plan, key: &StepKey) -> bool {
    let step = plan.step(key.section, &key.phase, &key.step);
    step.is_some_and(|step| step.action.behavior().start == StartBehavior::ReadOnly)
}

/// Returns whether the stored intent of a step allows the step to start.
fn is_intent_valid(task_ctx: &TaskContext, key: &StepKey) -> bool {
    is_recent(task_ctx.written_at) || starts_read_only(&task_ctx.plan, key)
}

/// Performs effects that must continue even if the spec is invalid.
async fn run_task_without_plan(ctx: &RunContext, cache: &RunCache, run: &SoakRun, effect: Effect) -> TaskResult {
    let clusters = cache.connections.clusters(&ctx.controller.clusters);
    match effect {
        Effect::StopPod { ref name, ref uid, ref cluster } | Effect::DeletePod { ref name, ref uid, ref cluster } => {
            let (identity, stops) = (run_identity(run), matches!(effect, Effect::StopPod { .. }));
            let result = match clusters.get(cluster) {
                Ok(cluster) if stops => steps::stop_pod(cluster, &identity, name, uid).await,
                Ok(cluster) => steps::delete_pod(cluster, &identity, name, uid).await,
                Err(failure) => Err(failure),
            };
            if let Err(failure) = result {
                warn!(pod = name, %failure, "failed to stop or delete a pod");
            }
            // The engine repeats the request until the watch reports its result. The backoff limits the number of requests.
            TaskResult::Retry
        }
        Effect::DeleteObject(object) => match clusters.get_by_identity(&object.cluster, &object.cluster_id) {
            Ok(cluster) => delete_object(cluster, cache, run, &object).await,
            Err(failure) => handle_missing_cluster(ctx, run, &object, &failure).await,
        },
        Effect::AcquireMutex(names) => mutex::acquire(ctx, run, &names).await,
        Effect::ReleaseMutex(names) => mutex::release(ctx, run, &names).await,
        Effect::Notify(notification) => notifications::send(ctx, run, None, &notification).await,
        Effect::RepeatAlerts(alerts) => notifications::repeat(ctx, run, &alerts).await,
        Effect::DeleteRun => delete_run(ctx, run).await,
        _ => TaskResult::Done,
    }
}

async fn delete_object(cluster: &Cluster, cache: &RunCache, run: &SoakRun, object: &TrackedObject) -> TaskResult {
    let Some(status) = &run.status else { return TaskResult::Retry };
    let sent_at = clock::now();
    let result = steps::delete_tracked_object(cluster, &run_identity(run), object, status).await;
    if matches!(result, DeleteResult::Failed { .. }) {
        cache.record_failed_request(sent_at);
    }
    match result {
        DeleteResult::Deleted | DeleteResult::NotOwned | DeleteResult::KindNotServed => {
            TaskResult::Reported(TaskOutput::ObjectDeleted(object_key(object)))
        }
        DeleteResult::Deleting { message } => {
            debug!(object = object_key(object), cause = message, "object is being deleted");
            TaskResult::Pending(TaskOutput::ObjectNotDeleted(object_key(object), message))
        }
        DeleteResult::Denied { message } | DeleteResult::Refused { message } | DeleteResult::Failed { message } => {
            warn!(object = object_key(object), error = message, "failed to delete an object; retrying");
            TaskResult::Pending(TaskOutput::ObjectNotDeleted(object_key(object), message))
        }
    }
}

/// Retries the deletion of an object whose cluster is not available. Gives up if the credentials were deleted with the
/// namespace of the run.
async fn handle_missing_cluster(
    ctx: &RunContext,
    run: &SoakRun,
    object: &TrackedObject,
    failure: &ApiFailure,
) -> TaskResult {
    let object = object_key(object);
    let namespace = run.namespace().unwrap_or_default();
    if run.metadata.deletion_timestamp.is_some()
        && ctx.controller.clusters.operator_cluster().is_namespace_terminating(&namespace).await
    {
        warn!(object, %failure, "object left behind: the credentials for its cluster were deleted with the namespace");
        return TaskResult::Reported(TaskOutput::ObjectDeleted(object));
    }
    warn!(object, %failure, "failed to delete an object; retrying");
    TaskResult::Pending(TaskOutput::ObjectNotDeleted(object, failure.message.clone()))
}

async fn delete_run(ctx: &RunContext, run: &SoakRun) -> TaskResult {
    if super::results::history::awaits_entry(ctx, run).await {
        return TaskResult::Retry;
    }
    let runs: Api<SoakRun> = Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default());
    let parameters = DeleteParams {
        preconditions: Some(Preconditions { uid: run.uid(), resource_version: None }),
        ..DeleteParams::background()
    };
    match runs.delete(&run.name_any(), &parameters).await {
        Ok(_) => {}
        Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => {}
        Err(error) => warn!(%error, "failed to delete a finished run"),
    }
    // The engine requests the deletion again while its cache is outdated. The backoff limits the number of requests.
    TaskResult::Retry
}

fn task_span(run: &SoakRun, effect: &Effect) -> tracing::Span {
    let (namespace, name) = (run.namespace().unwrap_or_default(), run.name_any());
    match effect {
        Effect::StartStep(key) | Effect::ObserveStep(key) | Effect::StopStep(key) => {
            info_span!("step", namespace, run = name, cycle = key.cycle, phase = key.phase, step = key.step)
        }
        _ => info_span!("effect", namespace, run = name),
    }
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, stream};
    use serde_json::{Value, json};

    use super::*;
    use crate::controller::test_operator;
    use soak_api::RunState;
    use soak_plan::{Observations, Validation};

    #[test]
    fn waiting_steps_share_parameters() {
        let _memory = test_operator::MEMORY.lock();
        let step = |number| json!({"name": format!("s{number}"), "list": {"apiVersion": "v1", "kind": "Pod"}});
        let steps = json!([{"name": "all", "parallel": (0..16).map(step).collect::<Value>()}]);
        let run = json!({
            "metadata": {"name": "r", "namespace": "n", "uid": "u", "finalizers": [soak_api::names::FINALIZER]},
            "spec": {"serviceAccountName": "soak", "cycles": 1, "parameters": [{"name": "a", "value": "a".repeat(250_000)}],
                "phases": [{"name": "p", "steps": steps}]},
        });
        let run: SoakRun = serde_json::from_value(run).unwrap();
        let plan = Plan::parse(&run.spec).unwrap();
        let observations = Observations { validation: Some(Validation::Accepted), ..Observations::default() };
        let status = soak_engine::decide(Ok(&plan), &run, &observations, soak_limits::clock::now()).status;
        let keys = status.live_steps();
        let effects = keys.into_iter().map(Effect::StartStep).collect();
        let kept = memory_of_waiting_tasks(plan, SoakRun { status: Some(status), ..run }, effects);
        assert!(kept < 16 * 250_000, "{kept}");
    }

    #[test]
    fn waiting_deletions_share_status() {
        let _memory = test_operator::MEMORY.lock();
        let phases = json!([{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]);
        let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": phases});
        let metadata = json!({"name": "r", "namespace": "n", "uid": "u"});
        let mut run: SoakRun = serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap();
        run.status = Some(RunState { message: "a".repeat(1 << 20), ..RunState::default() });
        let object = |number| {
            let object =
                json!({"apiVersion": "v1", "kind": "Pod", "name": format!("p{number}"), "deleteAfter": "Phase"});
            serde_json::from_value(object).unwrap()
        };
        let effects = (0..64).map(object).map(Effect::DeleteObject).collect();
        let kept = memory_of_waiting_tasks(Plan::parse(&run.spec).unwrap(), run, effects);
        assert!(kept < 16 << 20, "{kept}");
    }

    /// Performs effects with an API server that never completes a response. Returns the memory that their tasks keep, in bytes.
    fn memory_of_waiting_tasks(plan: Plan, run: SoakRun, effects: Vec<Effect>) -> i64 {
        let (plan, run) = (Ok(Arc::new(plan)), Arc::new(run));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let endless = |_| std::future::ready(test_operator::watch(Vec::new(), stream::empty()));
        let ctx = runtime.block_on(test_operator::start(endless)).ctx;
        let (cache, memory) = (ctx.caches.get("u"), Arc::new(fair::FairSemaphore::new(1).empty_permit("n")));
        let tasks = effects.len();
        let kept = allocation_counter::measure(|| {
            runtime.block_on(perform(&ctx, &plan, &run, &memory, None, &cache, effects));
        });
        assert_eq!(Arc::strong_count(&memory), tasks + 1, "some tasks have finished");
        kept.bytes_current
    }

    #[tokio::test]
    async fn object_without_credentials_is_given_up_only_if_namespace_is_deleted() {
        let time = "2026-01-01T00:00:00Z";
        let run =
            json!({"metadata": {"namespace": "n", "deletionTimestamp": time}, "spec": {"serviceAccountName": "soak"}});
        let run: SoakRun = serde_json::from_value(run).unwrap();
        for deleted_at in [None, Some(time)] {
            let respond = move |request: http::Request<_>| {
                let namespace = json!({"metadata": {"name": "n", "deletionTimestamp": deleted_at}});
                std::future::ready(match request.uri().path() {
                    "/api/v1/namespaces/n" => stream::iter([namespace.to_string()]).boxed(),
                    _ => test_operator::watch(Vec::new(), stream::empty()),
                })
            };
            let ctx = test_operator::start(respond).await.ctx;
            let object =
                json!({"apiVersion": "v1", "kind": "Pod", "name": "a", "cluster": "hub", "deleteAfter": "Run"});
            let effect = Effect::DeleteObject(serde_json::from_value(object).unwrap());
            let result = run_task_without_plan(&ctx, &RunCache::default(), &run, effect).await;
            assert_eq!(matches!(result, TaskResult::Reported(TaskOutput::ObjectDeleted(_))), deleted_at.is_some());
        }
    }
}
