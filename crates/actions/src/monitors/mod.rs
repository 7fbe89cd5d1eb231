//! Runs monitors. Each one is a task that evaluates its data as [`soak_plan::monitor::evaluate`] defines, and wakes the run when an alert
//! may have changed. The engine decides what an alert means.
//!
//! Monitors act as the run's service account. If an evaluation fails, times out or panics, the monitor reports an error, which is an
//! alert. The run continues.
//!
//! This folder may use `soak-net` and the plans of monitors. It changes nothing in a cluster, except that it adds inspectors to pods.

mod changes;
mod fetch;
mod inspectors;
mod logs;
pub(crate) mod pods;
mod promql;
mod restarts;
mod usage;

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use chrono::{DateTime, SubsecRound, Utc};
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, MissedTickBehavior, interval, sleep, sleep_until},
};

use fetch::Fetcher;
use soak_api::checkpoint::{MonitorStatus, SentSignal};
use soak_expr::Scope;
use soak_limits::{
    LIMITS, clock,
    fair::{self, NAMESPACE},
    memory::{self, CacheMemory},
};
use soak_net::{
    cluster::{Cluster, client::Account},
    networks::Networks,
};
use soak_plan::monitor::{MonitorError, MonitorObservation, MonitorPlan, Subject, SubjectEvaluation};

pub use inspectors::{InspectorNames, InspectorSettings, Redact, SavedLog, Signals, follow_stop, stop_inspectors};

pub use logs::IgnoredTimes;

/// Minimum time between evaluations that are caused by changes of a watched object.
const CHANGE_DELAY: Duration = Duration::from_millis(500);
/// Time after which a monitor fails if its watch has not caught up.
const MAX_OUTDATED_TIME: Duration = Duration::from_secs(3);

/// Context of the monitors of one run.
#[derive(Clone)]
pub struct MonitorContext {
    /// Namespace of the run.
    pub namespace: String,
    /// Service account that the operator impersonates.
    pub account: Account,
    /// Time at which the run attempt started.
    pub started_at: DateTime<Utc>,
    /// Time until which each monitor was evaluated before the operator restarted.
    pub observed_until: BTreeMap<String, DateTime<Utc>>,
    /// Variables `run` and `params`.
    pub scope: Scope,
    /// Networks that requests can reach.
    pub networks: Networks,
    /// Source of the credentials and certificates of requests.
    pub secrets: crate::connection::Secrets,
    /// Settings of `podLeaks` monitors.
    pub inspectors: InspectorSettings,
    /// Times in which `podLogs` monitors ignore lines.
    pub ignored_times: IgnoredTimes,
    /// Function that wakes the run when an alert may have changed.
    pub wake: Arc<dyn Fn() + Send + Sync>,
    /// Function that shows the warning of a server to the user.
    pub warn: Arc<dyn Fn(String) + Send + Sync>,
}

/// Current cluster of a monitor. It changes when roles swap or credentials are replaced, so each reconcile of the run updates it.
#[derive(Clone)]
pub struct MonitorCluster {
    /// Name of the cluster, which becomes part of the subjects' names. Empty if the monitor has no `cluster`.
    pub name: String,
    /// Connection to the cluster, `None` while connecting, or the reason why the connection failed.
    pub connection: Result<Option<Cluster>, String>,
}

impl MonitorCluster {
    fn is_same(&self, other: &Self) -> bool {
        let same = match (&self.connection, &other.connection) {
            (Ok(Some(one)), Ok(Some(two))) => one.watches.is_same_cluster(&two.watches),
            (Ok(None), Ok(None)) => true,
            (Err(one), Err(two)) => one == two,
            _ => false,
        };
        same && self.name == other.name
    }
}

/// Running monitors of one run. Dropping this value stops them.
#[derive(Default)]
pub struct Monitors {
    observations: BTreeMap<String, Arc<Mutex<Option<MonitorObservation>>>>,
    clusters: BTreeMap<String, watch::Sender<MonitorCluster>>,
    requests: BTreeMap<String, watch::Sender<DateTime<Utc>>>,
    tasks: Vec<JoinHandle<()>>,
    memory: CacheMemory,
    is_ending: Arc<AtomicBool>,
    signals: Signals,
    ignored_times: IgnoredTimes,
}

impl Monitors {
    /// Starts all monitors. Panics outside a tokio runtime.
    pub fn start(
        plans: &[MonitorPlan],
        ctx: &MonitorContext,
        cluster_of: impl Fn(&MonitorPlan) -> MonitorCluster,
    ) -> Self {
        let mut this = Self::default();
        this.is_ending = ctx.inspectors.is_ending.clone();
        this.signals = ctx.inspectors.signals.clone();
        this.ignored_times = ctx.ignored_times.clone();
        for plan in plans {
            let observation: Arc<Mutex<Option<MonitorObservation>>> = Arc::default();
            this.observations.insert(plan.name.clone(), observation.clone());
            let (sender, cluster) = watch::channel(cluster_of(plan));
            this.clusters.insert(plan.name.clone(), sender);
            let work = run_monitor(
                plan.clone(),
                ctx.clone(),
                cluster,
                this.requests.entry(plan.name.clone()).or_default().subscribe(),
                observation,
            );
            this.tasks.push(tokio::spawn(NAMESPACE.scope(ctx.namespace.clone(), work)));
        }
        this
    }

    /// Holds the reserved memory until the monitors stop.
    #[must_use]
    pub fn with_memory(mut self, memory: CacheMemory) -> Self {
        self.memory = memory;
        self
    }

    /// Starts no further inspectors, because the run is ending.
    pub fn prepare_end(&self) {
        self.is_ending.store(true, Ordering::Relaxed);
    }

    /// Returns the signals of inspectors that have opened nothing so far.
    pub fn signals(&self) -> Vec<SentSignal> {
        self.signals.all()
    }

    /// Returns the times in which `podLogs` monitors ignore lines.
    pub const fn ignored_times(&self) -> &IgnoredTimes {
        &self.ignored_times
    }

    /// Returns whether the monitors were started.
    pub const fn is_running(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// Reports in the observations why the monitors can't start.
    pub fn set_error(&mut self, plans: &[MonitorPlan], message: &str) {
        let now = clock::now().trunc_subsecs(3);
        for plan in plans {
            let mut observation = self.observations.entry(plan.name.clone()).or_default().lock();
            let observation = observation.get_or_insert_with(|| MonitorObservation::new(plan, now));
            observation.update(now, Err(MonitorError(message.to_owned())), false);
        }
    }

    /// Requests an evaluation, after which the monitor wakes the run. Further requests have an effect only if their time is later.
    pub fn request_evaluation(&self, name: &str, after: DateTime<Utc>) {
        if let Some(requests) = self.requests.get(name).filter(|last| *last.borrow() < after) {
            requests.send_replace(after);
        }
    }

    /// Updates the clusters of all monitors.
    pub fn update_clusters(&self, plans: &[MonitorPlan], cluster_of: impl Fn(&MonitorPlan) -> MonitorCluster) {
        for plan in plans {
            let Some(sender) = self.clusters.get(&plan.name) else { continue };
            let new = cluster_of(plan);
            sender.send_if_modified(|old| {
                let has_changed = !old.is_same(&new);
                if has_changed {
                    *old = new;
                }
                has_changed
            });
        }
    }

    /// Returns the name of each monitor that has samples, with the lowest and the highest one of its last evaluation. The resources of a
    /// `podLeaks` monitor follow as `NAME.RESOURCE`.
    pub fn latest_samples(&self) -> Vec<(String, f64, f64)> {
        let mut all = Vec::new();
        for (name, observation) in &self.observations {
            let Some(observation) = &*observation.lock() else { continue };
            all.extend(observation.latest.map(|(min, max)| (name.clone(), min, max)));
            let resources = observation.inspections.values.iter();
            all.extend(resources.map(|(quantity, range)| (format!("{name}.{quantity}"), range.min, range.max)));
        }
        all
    }

    /// Returns the latest observations by monitor. Discards the samples that are already stored according to `statuses`.
    pub fn observations(&self, statuses: &[MonitorStatus]) -> BTreeMap<String, MonitorObservation> {
        let mut all = BTreeMap::new();
        for (name, observation) in &self.observations {
            if let Some(observation) = &mut *observation.lock() {
                if let Some(status) = statuses.iter().find(|it| it.name == *name) {
                    observation.discard_stored(status);
                }
                all.insert(name.clone(), observation.clone());
            }
        }
        all
    }
}

impl Drop for Monitors {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn run_monitor(
    plan: MonitorPlan,
    ctx: MonitorContext,
    cluster: watch::Receiver<MonitorCluster>,
    mut requests: watch::Receiver<DateTime<Utc>>,
    observation: Arc<Mutex<Option<MonitorObservation>>>,
) {
    let mut ticks = interval(plan.sample_interval().as_std());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut fetcher = Fetcher::new(&plan, &ctx, cluster);
    let plan = Arc::new(plan);
    let mut next_evaluation = Instant::now();
    let mut is_requested = false;
    let (mut is_sample_due, mut waiting_since) = (false, None);
    let mut started_at = clock::now();
    loop {
        // The run requests an evaluation at this time, unless it can't write its status.
        let firing_at = observation.lock().as_ref().and_then(|it| it.next_firing_time(started_at));
        is_sample_due |= tokio::select! {
            Ok(()) = requests.changed() => {
                is_requested = true;
                false
            }
            _ = ticks.tick() => true,
            () = sleep(MAX_OUTDATED_TIME), if fetcher.has_outage() => false,
            () = sleep(firing_at.map_or(Duration::MAX, |at| clock::until(at) + CHANGE_DELAY)) => false,
            () = async { sleep_until(next_evaluation).await; fetcher.wait_for_change().await } => false,
        };
        started_at = clock::now();
        let was_interrupted = fetcher.is_interrupted();
        let evaluation = fair::run_for_namespace(ctx.namespace.clone(), evaluate(&plan, &ctx, &mut fetcher));
        let evaluation = AssertUnwindSafe(evaluation).catch_unwind().await;
        let evaluation = evaluation
            .unwrap_or_else(|_| Err(MonitorError("internal error while fetching data; please report this bug".into())));
        if clock::was_paused_since(started_at) {
            ticks.reset_immediately();
            continue;
        }
        next_evaluation = Instant::now() + CHANGE_DELAY;
        let since = *waiting_since.get_or_insert(started_at);
        let Some(evaluation) = evaluation.transpose() else { continue };
        waiting_since = (was_interrupted && evaluation.is_ok()).then_some(since);
        let sampled = std::mem::take(&mut is_sample_due);
        // A failure includes the time that the monitor spent waiting for a response or for a list of its objects.
        // The time during which the monitor used outdated objects also counts.
        let now = if evaluation.is_ok() { clock::now() } else { since }.trunc_subsecs(3);
        // A request waits until the watch has caught up or has failed.
        let is_current = evaluation.is_err() || !was_interrupted;
        let has_outage = fetcher.has_outage();
        let evaluation = match evaluation {
            Ok(_) if has_outage && since + MAX_OUTDATED_TIME <= started_at => {
                Err(MonitorError("the API server does not respond to the watch".into()))
            }
            other => other,
        };
        let lines = if evaluation.is_ok() { fetcher.take_lines() } else { Vec::new() };
        let has_changed = {
            let mut observation = observation.lock();
            let observation = observation.get_or_insert_with(|| MonitorObservation::new(&plan, now));
            observation.read_at = is_current.then_some(started_at).or(observation.read_at);
            observation.has_outage = has_outage;
            observation.lines.add(now, &lines);
            let has_new_obstacle = observation.inspections.update(fetcher.take_inspections());
            let has_new_images = observation.images != fetcher.images;
            observation.images.clone_from(&fetcher.images);
            observation.restarts.clone_from(&fetcher.restarts.latest);
            let has_new_changes = observation.changes != fetcher.changes.latest;
            observation.changes.clone_from(&fetcher.changes.latest);
            // Each matching line counts in exactly one sample.
            let has_changed = observation.update(now, evaluation, sampled || !lines.is_empty());
            // If a request has timed out, the evaluation is `Ok`, but its subject has an error.
            if let Some((failed_at, _)) = &mut observation.error {
                *failed_at = since.trunc_subsecs(3).min(*failed_at);
            }
            has_changed || has_new_obstacle || has_new_images || has_new_changes
        };
        if is_current && std::mem::take(&mut is_requested) || has_changed {
            (ctx.wake)();
        }
    }
}

/// Evaluates a monitor once. Returns `None` if its objects are still being listed.
async fn evaluate(
    plan: &Arc<MonitorPlan>,
    ctx: &MonitorContext,
    fetcher: &mut Fetcher,
) -> Result<Option<Vec<SubjectEvaluation>>, MonitorError> {
    LIMITS.evaluations.run(&ctx.namespace, fetch_and_evaluate(plan, ctx, fetcher)).await
}

async fn fetch_and_evaluate(
    plan: &Arc<MonitorPlan>,
    ctx: &MonitorContext,
    fetcher: &mut Fetcher,
) -> Result<Option<Vec<SubjectEvaluation>>, MonitorError> {
    let timeout = plan.timeout();
    let data = tokio::time::timeout(timeout, fetcher.fetch(&plan.source)).await;
    let subjects: Option<Vec<Subject>> = match data {
        Ok(data) => data.map_err(MonitorError)?,
        Err(_) => return Err(MonitorError(format!("no response within {} s", timeout.as_secs()))),
    };
    let Some(subjects) = subjects else { return Ok(None) };
    let (plan, scope) = (plan.clone(), ctx.scope.clone());
    // The thread continues after the deletion of the run, so it must keep the memory.
    let permits = memory::take_reserved();
    // An evaluation can take some tenths of a second, which would block other tasks of the thread.
    let evaluate = move || {
        let _permits = permits;
        soak_plan::monitor::evaluate(&plan, &scope, subjects).map(Some)
    };
    LIMITS
        .evaluations
        .run_on_thread(&ctx.namespace, evaluate)
        .await
        .unwrap_or_else(|_| Err(MonitorError("internal error during the evaluation; please report this bug".into())))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn plan(monitor: Value) -> MonitorPlan {
        soak_plan::monitor::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0)
    }

    #[test]
    fn invalid_namespace_is_rejected() {
        let plan = plan(json!({"name": "m", "podHealth": {"namespace": "${params.a}"}}));
        let render = |name: &str| fetch::render(&plan.source, &Scope::new().with("params", json!({"a": name})));
        assert!(render("shop").is_ok() && render("").is_ok());
        assert!(render("a/secrets?").is_err() && render(&"a".repeat(100_000)).is_err());
    }

    /// Otherwise, a tenant could block all threads of the runtime by creating and deleting runs with slow monitors.
    #[test]
    fn evaluation_of_stopped_monitor_keeps_its_slot() {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(1).build().unwrap();
        // The evaluation waits for this thread until the test ends.
        let (_end, ended) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || ended.recv());
        let plan = Arc::new(plan(json!({"name": "m", "interval": "1s", "http": {"url": "http://127.0.0.1:1"}})));
        let ctx = MonitorContext {
            warn: Arc::new(drop),
            namespace: "n".into(),
            account: Account { namespace: "n".into(), name: "soak".into() },
            started_at: clock::now(),
            observed_until: BTreeMap::new(),
            scope: Scope::new(),
            networks: Networks::allow_all(),
            secrets: crate::connection::Secrets::default(),
            inspectors: InspectorSettings::default(),
            ignored_times: IgnoredTimes::default(),
            wake: Arc::new(|| {}),
        };
        let (_sender, cluster) = watch::channel(MonitorCluster { name: String::new(), connection: Ok(None) });
        let mut fetcher = Fetcher::new(&plan, &ctx, cluster);
        runtime.block_on(async {
            tokio::time::pause();
            let mut evaluation = Box::pin(evaluate(&plan, &ctx, &mut fetcher));
            assert!((&mut evaluation).now_or_never().is_none());
            // The request times out, which is a result that the monitor evaluates.
            tokio::time::advance(Duration::from_millis(950)).await;
            assert!(evaluation.now_or_never().is_none());
        });
        assert!(!LIMITS.evaluations.has_room("n", LIMITS.evaluations.capacity() / 2));
    }
}
