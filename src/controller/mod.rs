//! Controllers, which do the I/O around the engine: they observe the cluster, ask the engine for a decision, write the
//! status and perform the requested effects.

mod driver;
mod injection;
mod run;
mod schedule;
mod template;
pub(crate) mod watched;

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt, StreamExt, TryStreamExt};
use kube::{
    Client, Resource, ResourceExt,
    runtime::{
        WatchStreamExt,
        reflector::{self, ObjectRef, Store},
        watcher::Event,
    },
};
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::telemetry::{Health, Metrics};
use driver::wakeups::Wakeups;
use soak_api::{FailureInjection, SoakRun, checkpoint::RunPhase, limits::MAX_TREE};
use soak_limits::fair::FairPermit;
use soak_net::cluster::{Cluster, WakeupKind, client::Account, connections::Clusters, success_cache::SuccessCache};

pub use watched::cached_object::Cached;
pub use watched::cached_run::CachedRun;

/// Readiness check that passes when the caches of runs and pods are complete.
pub const CACHES: &str = "caches";
/// Interval between two updates of the gauges that cover all runs.
const GAUGE_INTERVAL: Duration = Duration::from_secs(5);

/// Settings of the operator process.
#[derive(Clone, Debug)]
pub struct OperatorSettings {
    /// Name of this replica in events and in the leader lease.
    pub instance: String,
    /// Maximum number of runs of one namespace that are reconciled concurrently.
    pub concurrency: u16,
    /// Namespace whose runs the operator executes, or `None` for all namespaces.
    pub namespace: Option<String>,
    /// Namespace of the operator, which contains the kill switch.
    pub own_namespace: String,
    /// Networks that users can reach through the operator.
    pub networks: soak_net::request::Networks,
    /// Object stores that specs can use.
    pub stores: soak_store::StoreSettings,
    /// Maximum number of workers of a load.
    pub max_workers: u32,
    /// Receiver of the spans of runs. Unset if traces are off.
    pub traces: Option<crate::telemetry::Traces>,
    /// Settings for failure injections.
    pub faults: soak_actions::faults::FaultSettings,
}

/// State that all controllers share.
pub(crate) struct ControllerContext {
    client: Client,
    clusters: Clusters,
    mutex_waiters: run::mutex::MutexWaiters,
    plans: run::prepare::plans::PlanCache,
    /// Digests of specs that were recently validated, with the service account of the validation.
    accepted_specs: SuccessCache<(String, Account)>,
    definitions: run::prepare::definitions::DefinitionCache,
    stores: run::results::stores::Stores,
    redactors: run::results::redaction::Redactors,
    caches: driver::Caches<run::cache::RunCache>,
    events: driver::events::EventRecorder,
    metrics: Metrics,
    health: Health,
    traces: Option<crate::telemetry::Traces>,
    wakeups: Wakeups<SoakRun>,
    kubernetes_version: parking_lot::Mutex<String>,
    step_settings: soak_actions::steps::StepSettings,
}

/// Connected operator. Call [`Operator::run`] to start its controllers.
pub struct Operator {
    ctx: Arc<ControllerContext>,
    injection_wakeups: Wakeups<FailureInjection>,
    settings: OperatorSettings,
}

impl Operator {
    /// Creates the caches and connections. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    ///
    /// Returns an error if the API server does not return its version.
    pub async fn start(
        client: Client,
        settings: OperatorSettings,
        metrics: Metrics,
        health: Health,
    ) -> kube::Result<Self> {
        let (wakeups, injection_wakeups) = (Wakeups::<SoakRun>::default(), Wakeups::<FailureInjection>::default());
        let version = client.apiserver_version().await?;
        let (runs, injections) = (wakeups.clone(), injection_wakeups.clone());
        let wake_run: soak_net::cluster::Wake = Arc::new(move |run| match run.kind {
            WakeupKind::Run => runs.add(ObjectRef::new(&run.name).within(&run.namespace)),
            WakeupKind::Injection => injections.add(ObjectRef::new(&run.name).within(&run.namespace)),
        });
        let restarts = metrics.clone();
        let restarted: soak_net::cluster::OnWatchFailure = Arc::new(move |kind, failure| {
            warn!(watch = kind, %failure, "watch failed; restarting it");
            restarts.record_watch_restart(kind);
        });
        let own = Cluster::start(&client, settings.namespace.as_deref(), &wake_run, &restarted);
        let ctx = ControllerContext {
            clusters: Clusters::new(own, wake_run, restarted, settings.networks.clone()),
            mutex_waiters: run::mutex::MutexWaiters::default(),
            plans: run::prepare::plans::PlanCache::new(),
            accepted_specs: SuccessCache::default(),
            definitions: run::prepare::definitions::DefinitionCache::new(),
            stores: run::results::stores::Stores::new(client.clone(), settings.stores.clone()),
            redactors: run::results::redaction::Redactors::default(),
            caches: driver::Caches::default(),
            events: driver::events::EventRecorder::start(&client, settings.instance.clone()),
            kubernetes_version: version.git_version.into(),
            client,
            metrics,
            health,
            traces: settings.traces.clone(),
            wakeups,
            step_settings: soak_actions::steps::StepSettings {
                networks: settings.networks.clone(),
                helper_image: settings.faults.helper_image.clone(),
                max_workers: Some(settings.max_workers),
                is_traced: settings.traces.is_some(),
            },
        };
        Ok(Self { ctx: Arc::new(ctx), injection_wakeups, settings })
    }

    /// Runs the controllers until `shutdown` completes. Running reconciles then finish.
    pub async fn run(self, shutdown: impl Future<Output = ()> + Send + Sync + 'static) {
        let Self { ctx, injection_wakeups, settings } = self;
        let shutdown = shutdown.shared();
        let wakes = ctx
            .wakeups
            .clone()
            .stream()
            .map(|run| ObjectRef::<CachedRun>::new(&run.name).within(run.namespace.as_deref().unwrap_or_default()));
        let specs = watched::cached_run::SpecPool::default();
        let (store, writer) = reflector::store();
        let watched = driver::watch::watch(ctx.client.clone(), settings.namespace.as_deref());
        let mut reserve_memory = watched::content::reserve_memory(&store);
        let keep = move |run: &mut CachedRun| {
            reserve_memory(run);
            specs.intern(run);
        };
        let watched = watched.modify(keep).reflect(writer);
        let owned = schedule::OwnedRuns::default();
        let (followed, metrics, known) = (owned.clone(), ctx.metrics.clone(), store.clone());
        let watched = watched.inspect_ok(move |event| {
            followed.handle_event(event);
            remove_deleted_series(&metrics, event, &known);
        });
        // Each controller has its own task, so that a flood of events for one kind doesn't delay the others.
        let mut controllers = JoinSet::new();
        controllers.spawn(injection::run(
            ctx.clone(),
            settings.clone(),
            store.clone(),
            injection_wakeups,
            shutdown.clone(),
        ));
        controllers.spawn(schedule::run(ctx.clone(), settings.namespace.clone(), owned, shutdown.clone()));
        controllers.spawn(template::run(ctx.clone(), settings.namespace, shutdown.clone()));
        let gauges = tokio::spawn(update_run_gauges(store.clone(), ctx.clone()));
        let (pods, shared) = (ctx.clusters.operator_cluster().pods.clone(), ctx.clone());
        let heartbeat =
            tokio::spawn(pods.detect_interruptions(move |version| *shared.kubernetes_version.lock() = version));
        let controller = run::RunController::new(ctx, settings.concurrency);
        controllers.spawn(driver::run(Arc::new(controller), store, watched, wakes, shutdown));
        controllers.join_all().await;
        gauges.abort();
        heartbeat.abort();
        info!("all reconciles have finished");
    }
}

/// Removes the metrics of a deleted run, so that a new run with the same name doesn't continue them.
fn remove_deleted_series(metrics: &Metrics, event: &Event<CachedRun>, store: &Store<CachedRun>) {
    let deleted = match event {
        Event::Delete(run) => run,
        // The run was replaced while the watch was interrupted.
        Event::InitApply(run) if store.get(&ObjectRef::from_obj(run)).is_some_and(|old| old.uid() != run.uid()) => run,
        _ => return,
    };
    metrics.remove_run(&deleted.namespace().unwrap_or_default(), &deleted.name_any());
}

/// Waits for the memory of a spec. A spec that is too large isn't parsed, but its text may be read.
async fn acquire_spec_memory(namespace: &str, bytes: usize) -> FairPermit {
    soak_limits::memory::acquire(namespace, bytes.min(MAX_TREE)).await
}

/// Reconciles all active runs, because the API server responds again. Otherwise they would wait for up to a minute.
fn requeue_active_runs(store: &Store<CachedRun>, ctx: &ControllerContext) {
    for run in store.state().iter().filter(|run| !run.phase().is_final()) {
        ctx.caches.get(run.meta().uid.as_deref().unwrap_or_default()).clear_all_backoffs();
        let metadata = run.meta();
        let run = ObjectRef::new(metadata.name.as_deref().unwrap_or_default());
        ctx.wakeups.add(run.within(metadata.namespace.as_deref().unwrap_or_default()));
    }
}

/// Updates the readiness and the metrics that cover all runs, and removes the state of deleted runs.
async fn update_run_gauges(store: Store<CachedRun>, ctx: Arc<ControllerContext>) {
    let mut ticks = tokio::time::interval(GAUGE_INTERVAL);
    let mut is_synced = false;
    let mut recoveries = ctx.clusters.operator_cluster().pods.subscribe_to_recoveries();
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            Ok(()) = recoveries.changed() => requeue_active_runs(&store, &ctx),
        }
        ctx.health.tick();
        is_synced = is_synced || futures::FutureExt::now_or_never(store.wait_until_ready()).is_some();
        ctx.health.set_ready(CACHES, is_synced && ctx.clusters.operator_cluster().pods.is_synced());
        let mut counts: BTreeMap<&'static str, u64> = RunPhase::ALL.iter().map(|phase| (phase.as_str(), 0)).collect();
        // A task can recreate the state of a deleted run. The keys are read before the runs, so that a new run keeps its cache.
        let cached: Vec<String> = ctx.caches.0.lock().keys().cloned().collect();
        let runs = store.state();
        for run in &runs {
            *counts.entry(run.phase().as_str()).or_default() += 1;
            // A sample that changes no alert causes no reconcile.
            let cache = run.meta().uid.as_ref().and_then(|uid| ctx.caches.0.lock().get(uid).cloned());
            if let Some(samples) = cache.and_then(|cache| cache.latest_samples()) {
                ctx.metrics.set_monitors(&run.namespace().unwrap_or_default(), &run.name_any(), &samples);
            }
        }
        ctx.metrics.set_runs(&counts);
        if is_synced {
            let uids: HashSet<_> = runs.iter().filter_map(|run| run.meta().uid.as_deref()).collect();
            cached.iter().filter(|uid| !uids.contains(uid.as_str())).for_each(|uid| ctx.caches.remove(uid));
            ctx.mutex_waiters.retain(|uid| uids.contains(uid));
            ctx.metrics.retain_runs(|namespace, name| store.get(&ObjectRef::new(name).within(namespace)).is_some());
        }
    }
}
