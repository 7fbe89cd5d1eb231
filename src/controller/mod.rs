//! Controllers, which do the I/O around the engine: they observe the cluster, ask the engine for a decision, write the
//! status and perform the requested effects.
//!
//! Each kind of resource has a folder, and all share the [`driver`]. This file connects them. It may use the telemetry, but not the process.

mod driver;
mod injection;
mod owner;
mod run;
mod schedule;
mod search;
mod template;
#[cfg(test)]
mod test_operator;
pub(crate) mod watched;

use std::sync::Arc;

use futures::{FutureExt, StreamExt, TryStreamExt};
use kube::{
    Client,
    runtime::{
        WatchStreamExt,
        reflector::{self, ObjectRef},
    },
};
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::telemetry::{Health, Metrics};
use driver::{ControllerContext, wakeups::Wakeups};
use run::{context::RunContext, gauges};
use soak_api::{FailureInjection, SoakRun};
use soak_net::cluster::{Cluster, WakeupKind, connections::Clusters, success_cache::SuccessCache};

pub use run::gauges::CACHES;
pub use watched::{Cached, run::CachedRun};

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
    pub networks: soak_net::networks::Networks,
    /// Object stores that specs can use.
    pub stores: soak_store::StoreSettings,
    /// Maximum number of workers of a load.
    pub max_workers: u32,
    /// Receiver of the spans of runs. Unset if traces are off.
    pub traces: Option<crate::telemetry::Traces>,
    /// Settings for failure injections.
    pub faults: soak_actions::faults::FaultSettings,
}

/// Connected operator. Call [`Operator::run`] to start its controllers.
pub struct Operator {
    ctx: Arc<RunContext>,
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
        mut settings: OperatorSettings,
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
        settings.faults.secrets = soak_actions::connection::Secrets::new(own.clients.clone());
        let controller = ControllerContext {
            clusters: Clusters::new(own, wake_run, restarted, settings.networks.clone()),
            events: driver::events::EventRecorder::start(&client, settings.instance.clone()),
            client: client.clone(),
            metrics,
            health,
        };
        let ctx = RunContext {
            controller,
            recent_starts: run::results::provenance::RecentStarts::default(),
            mutex_waiters: run::mutex::MutexWaiters::default(),
            plans: run::prepare::plans::PlanCache::new(),
            accepted_specs: SuccessCache::default(),
            definitions: run::results::definitions::DefinitionCache::new(),
            stores: run::results::stores::Stores::new(client.clone(), settings.stores.clone()),
            redactors: run::redaction::Redactors::default(),
            caches: driver::Caches::default(),
            kubernetes_version: version.git_version.into(),
            traces: settings.traces.clone(),
            wakeups,
            node_helper: settings.faults.node_helper.clone(),
            injection_limits: Arc::new(settings.faults.limits.clone()),
            step_settings: soak_actions::steps::StepSettings {
                networks: settings.networks.clone(),
                helper_image: settings.faults.helper_image.clone(),
                pull_secrets: settings.faults.pull_secrets.clone(),
                max_workers: Some(settings.max_workers),
                is_traced: settings.traces.is_some(),
                secrets: settings.faults.secrets.clone(),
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
        let specs = watched::run::SpecPool::default();
        let (store, writer) = reflector::store();
        let watched = driver::watch::watch(ctx.controller.client.clone(), settings.namespace.as_deref());
        let mut reserve_memory = watched::content::reserve_memory(&store);
        let keep = move |run: &mut CachedRun| {
            reserve_memory(run);
            specs.intern(run);
        };
        let watched = watched.modify(keep).reflect(writer);
        let (owned, searched) = (owner::OwnedRuns::default(), owner::OwnedRuns::default());
        let (followed, metrics, known) =
            ((owned.clone(), searched.clone()), ctx.controller.metrics.clone(), store.clone());
        let watched = watched.inspect_ok(move |event| {
            followed.0.handle_event(event);
            followed.1.handle_event(event);
            gauges::remove_deleted_series(&metrics, event, &known);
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
        controllers.spawn(search::run(ctx.clone(), settings.namespace.clone(), searched, shutdown.clone()));
        controllers.spawn(template::run(ctx.controller.clone(), settings.namespace, shutdown.clone()));
        let gauges = tokio::spawn(gauges::update_run_gauges(store.clone(), ctx.clone()));
        let (pods, shared) = (ctx.controller.clusters.operator_cluster().pods.clone(), ctx.clone());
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
