//! Work that covers all runs: their metrics, the readiness, and the state of deleted runs.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
    time::Duration,
};

use kube::{
    Resource, ResourceExt,
    runtime::{
        reflector::{ObjectRef, Store},
        watcher::Event,
    },
};

use super::context::RunContext;
use crate::{controller::watched::run::CachedRun, telemetry::Metrics};
use soak_api::checkpoint::RunPhase;

/// Readiness check that passes when the caches of runs and pods are complete.
pub const CACHES: &str = "caches";
/// Interval between two updates of the gauges that cover all runs.
const GAUGE_INTERVAL: Duration = Duration::from_secs(5);

/// Removes the metrics of a deleted run, so that a new run with the same name doesn't continue them.
pub fn remove_deleted_series(metrics: &Metrics, event: &Event<CachedRun>, store: &Store<CachedRun>) {
    let deleted = match event {
        Event::Delete(run) => run,
        // The run was replaced while the watch was interrupted.
        Event::InitApply(run) if store.get(&ObjectRef::from_obj(run)).is_some_and(|old| old.uid() != run.uid()) => run,
        _ => return,
    };
    metrics.remove_run(&deleted.namespace().unwrap_or_default(), &deleted.name_any());
}

/// Reconciles all active runs, because the API server responds again. Otherwise they would wait for up to a minute.
fn requeue_active_runs(store: &Store<CachedRun>, ctx: &RunContext) {
    for run in store.state().iter().filter(|run| !run.phase().is_final()) {
        ctx.caches.get(run.meta().uid.as_deref().unwrap_or_default()).clear_all_backoffs();
        let metadata = run.meta();
        let run = ObjectRef::new(metadata.name.as_deref().unwrap_or_default());
        ctx.wakeups.add(run.within(metadata.namespace.as_deref().unwrap_or_default()));
    }
}

/// Updates the readiness and the metrics that cover all runs, and removes the state of deleted runs.
pub async fn update_run_gauges(store: Store<CachedRun>, ctx: Arc<RunContext>) {
    let mut ticks = tokio::time::interval(GAUGE_INTERVAL);
    let mut is_synced = false;
    let mut recoveries = ctx.controller.clusters.operator_cluster().pods.subscribe_to_recoveries();
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            Ok(()) = recoveries.changed() => requeue_active_runs(&store, &ctx),
        }
        ctx.controller.health.tick();
        is_synced = is_synced || futures::FutureExt::now_or_never(store.wait_until_ready()).is_some();
        ctx.controller
            .health
            .set_ready(CACHES, is_synced && ctx.controller.clusters.operator_cluster().pods.is_synced());
        let mut counts: BTreeMap<&'static str, u64> = RunPhase::ALL.iter().map(|phase| (phase.as_str(), 0)).collect();
        // A task can recreate the state of a deleted run. The keys are read before the runs, so that a new run keeps its cache.
        let cached: Vec<String> = ctx.caches.0.lock().keys().cloned().collect();
        let runs = store.state();
        for run in &runs {
            *counts.entry(run.phase().as_str()).or_default() += 1;
            // A sample that changes no alert causes no reconcile.
            let cache = run.meta().uid.as_ref().and_then(|uid| ctx.caches.0.lock().get(uid).cloned());
            if let Some(samples) = cache.and_then(|cache| cache.latest_samples()) {
                ctx.controller.metrics.set_monitors(&run.namespace().unwrap_or_default(), &run.name_any(), &samples);
            }
        }
        ctx.controller.metrics.set_runs(&counts);
        if is_synced {
            let uids: HashSet<_> = runs.iter().filter_map(|run| run.meta().uid.as_deref()).collect();
            cached.iter().filter(|uid| !uids.contains(uid.as_str())).for_each(|uid| ctx.caches.remove(uid));
            ctx.mutex_waiters.retain(|uid| uids.contains(uid));
            ctx.controller
                .metrics
                .retain_runs(|namespace, name| store.get(&ObjectRef::new(name).within(namespace)).is_some());
        }
    }
}
