//! Controller of `SoakSchedule`. It observes the runs of a schedule, and waits for its effects within the reconcile.
//!
//! This folder may use [`driver`], [`owner`](super::owner) and [`watched`](super::watched), and the results of runs.

mod effects;
mod history;
mod night;

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use kube::{Resource, ResourceExt, runtime::reflector::ObjectRef};
use tracing::{Instrument, info_span};

use super::{
    driver::{self, Caches, ReconcileError, Reconciler, Turn, backoff::Backoff, queue::Action, watch},
    owner::{self, BACKOFF, MAX_CONCURRENT_RECONCILES, OwnedRuns, OwnerCache, RunClient, SYNC_POLL_INTERVAL, Task},
};
use crate::{
    controller::{
        driver::{
            ControllerContext, ReconcileFailures,
            machine::{self, Machine, Sorted},
        },
        run::context::RunContext,
        watched::{Cached, run::CachedRun},
    },
    telemetry::ScheduleState,
};
use soak_api::{SoakSchedule, SoakScheduleStatus};
use soak_engine::schedule::{
    self, NightObservation, RunObservation, ScheduleDecision, ScheduleEffect, ScheduleObservation, StoredEntry,
};
use soak_limits::fair::FairSemaphore;
use soak_net::cluster::client::Account;

type CachedSchedule = Cached<SoakSchedule>;

/// Maximum time between two reconciles during a night.
const TEST_INTERVAL: Duration = Duration::from_secs(15);

/// State that all reconciles of schedules share.
struct ScheduleContext {
    runs: Arc<RunContext>,
    owned_runs: OwnedRuns<SoakSchedule>,
    caches: Caches<OwnerCache>,
    permits: FairSemaphore,
}

/// Reconciles schedules until `shutdown` completes.
pub(super) async fn run(
    runs: Arc<RunContext>,
    namespace: Option<String>,
    owned_runs: OwnedRuns<SoakSchedule>,
    shutdown: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let ctx = &runs.controller;
    let (on_delete, on_list) = (ctx.metrics.clone(), ctx.metrics.clone());
    let (store, watched) = owner::reflect(
        watch::watch(ctx.client.clone(), namespace.as_deref()),
        move |namespace, name| on_delete.remove_schedule(namespace, name),
        move |exists| on_list.retain_schedules(exists),
    );
    let wakeups = owned_runs.wakeups().stream();
    let permits = FairSemaphore::new(MAX_CONCURRENT_RECONCILES);
    let context = ScheduleContext { runs, owned_runs, caches: Caches::default(), permits };
    driver::run(Arc::new(context), store, watched, wakeups, shutdown).await;
}

impl Reconciler for ScheduleContext {
    type Kind = SoakSchedule;
    type Cache = OwnerCache;

    const BACKOFF: Backoff = BACKOFF;

    fn controller(&self) -> &ControllerContext {
        &self.runs.controller
    }

    fn caches(&self) -> &Caches<OwnerCache> {
        &self.caches
    }

    async fn acquire_turn(&self, cached: &CachedSchedule) -> Result<Turn, ReconcileError> {
        Ok(owner::acquire_turn(&self.permits, cached).await)
    }

    async fn reconcile(&self, cached: &CachedSchedule, cache: &Arc<OwnerCache>) -> Result<Action, ReconcileError> {
        let schedule = match cached.parse() {
            Ok(schedule) => schedule,
            Err(error) => return Ok(driver::report_invalid(&self.runs.controller, cached, &error)),
        };
        let span = info_span!("schedule", namespace = schedule.namespace(), schedule = schedule.name_any());
        let reconciler = ScheduleReconciler {
            ctx: self,
            cache,
            schedule,
            found_runs: Vec::new(),
            template_accepted: false,
            stored_entry: None,
            night: NightObservation::default(),
            written_at: None,
        };
        reconciler.reconcile().instrument(span).await
    }
}

/// One reconcile of a schedule.
struct ScheduleReconciler<'a> {
    ctx: &'a ScheduleContext,
    cache: &'a Arc<OwnerCache>,
    schedule: SoakSchedule,
    /// Runs that the API server has returned, but the watch has not, with their resource versions.
    found_runs: Vec<(RunObservation, String)>,
    /// Whether the API server has accepted the current run template.
    template_accepted: bool,
    /// Entry that the next decision adds to the status.
    stored_entry: Option<StoredEntry>,
    night: NightObservation,
    /// Time at which this reconcile sent its last status write.
    written_at: Option<Instant>,
}

impl<'a> ScheduleReconciler<'a> {
    async fn reconcile(mut self) -> Result<Action, ReconcileError> {
        if self.schedule.metadata.deletion_timestamp.is_some() {
            return Ok(Action::AwaitChange);
        }
        if !self.ctx.owned_runs.is_complete() {
            return Ok(Action::Requeue(SYNC_POLL_INTERVAL));
        }
        self.cache.reset_if_changed(self.schedule.metadata.generation.unwrap_or(0), self.status().observed_generation);
        self.find_missing_runs().await?;
        self.find_tests().await?;
        // A change of a run wakes only its own schedule.
        if let Some(parent) = self.schedule.parent().filter(|_| self.has_changed_runs()) {
            let namespace = self.schedule.namespace().unwrap_or_default();
            self.ctx.owned_runs.wakeups().add(ObjectRef::new(parent).within(&namespace));
        }
        machine::reconcile(self).await
    }

    /// Returns whether the status lists other active runs than there are. Schedules that name each other as owners must come to rest.
    fn has_changed_runs(&self) -> bool {
        let active = self.runs().into_iter().filter(|(run, _)| !run.phase.is_final()).map(|(run, _)| run.uid);
        let listed = self.status().active.into_iter().map(|run| run.uid);
        BTreeSet::from_iter(active) != BTreeSet::from_iter(listed)
    }

    fn update_metrics(&self) {
        let Some(status) = &self.schedule.status else { return };
        let state = ScheduleState {
            last_schedule: status.last_schedule_time.map(crate::telemetry::timestamp),
            last_success: status.last_successful_time.map(crate::telemetry::timestamp),
            next_schedule: status.next_schedule_time.map(crate::telemetry::timestamp),
            active: status.active_count,
            consecutive_failures: status.consecutive_failures,
            last_verdict: status.last_run.as_ref().map(|run| run.verdict.as_str()),
        };
        let namespace = self.schedule.namespace().unwrap_or_default();
        self.ctx.runs.controller.metrics.set_schedule(&namespace, &self.schedule.name_any(), state);
    }

    fn status(&self) -> SoakScheduleStatus {
        self.schedule.status.clone().unwrap_or_default()
    }

    /// Returns the runs of the schedule with their resource versions.
    fn runs(&self) -> Vec<(RunObservation, String)> {
        let mut runs = self
            .ctx
            .owned_runs
            .get(&self.schedule.namespace().unwrap_or_default(), &self.schedule.uid().unwrap_or_default());
        for found in &self.found_runs {
            if !runs.iter().any(|(run, _)| run.uid == found.0.uid) {
                runs.push(found.clone());
            }
        }
        runs
    }

    fn observe(&mut self) -> ScheduleObservation {
        ScheduleObservation {
            runs: self.runs().into_iter().map(|(run, _)| run).collect(),
            validation: if self.template_accepted {
                Some(Ok(()))
            } else {
                self.cache.problem(&Task::Validate).map(Err)
            },
            creation_error: self.cache.problem(&Task::Create),
            maintenance_error: self.cache.upkeep_problem(),
            stored_entry: self.stored_entry.take(),
            history_error: self.cache.history_problem(),
            night: NightObservation { error: self.cache.problem(&Task::Night), ..self.night.clone() },
        }
    }

    /// Reads the runs that are in the status but not in the watch cache. The watch may not have reported a new run yet.
    async fn find_missing_runs(&mut self) -> Result<(), ReconcileError> {
        let status = self.status();
        let known = self.runs();
        let named = status.active.iter().map(|run| &run.name).chain(status.pending_run.iter().map(|run| &run.name));
        for name in named.filter(|name| !known.iter().any(|(run, _)| run.name == **name)) {
            if let Some(run) = self.client().fetch(name).await? {
                self.found_runs.extend(self.owned_run(&run));
            }
        }
        Ok(())
    }

    fn client(&self) -> RunClient<'a> {
        let namespace = self.schedule.namespace().unwrap_or_default();
        let account = Account { namespace, name: self.schedule.spec.service_account_name.clone() };
        RunClient { ctx: &self.ctx.runs.controller, account }
    }

    /// Returns the observation of a run with its resource version, or `None` if the schedule does not own the run.
    fn owned_run(&self, run: &CachedRun) -> Option<(RunObservation, String)> {
        run.schedule().filter(|(_, uid)| self.schedule.uid().as_deref() == Some(*uid))?;
        Some((run.observation()?, run.meta().resource_version.clone().unwrap_or_default()))
    }
}

impl Machine for ScheduleReconciler<'_> {
    type Kind = SoakSchedule;
    type Effect = ScheduleEffect;

    fn context(&self) -> (&ControllerContext, &ReconcileFailures) {
        (&self.ctx.runs.controller, (**self.cache).as_ref())
    }

    fn object(&self) -> &SoakSchedule {
        &self.schedule
    }

    fn object_mut(&mut self) -> &mut SoakSchedule {
        &mut self.schedule
    }

    fn decide(&mut self) -> Option<ScheduleDecision> {
        let observation = self.observe();
        Some(schedule::decide(&self.schedule, &observation, machine::now()))
    }

    fn sort(effect: ScheduleEffect) -> Sorted<ScheduleEffect> {
        match effect {
            ScheduleEffect::EmitEvent(event) => Sorted::Event(event),
            effect => Sorted::Own(effect),
        }
    }

    async fn perform(&mut self, effects: Vec<ScheduleEffect>, _: Instant) -> Result<bool, ReconcileError> {
        self.perform_effects(effects).await
    }

    fn record_write(&mut self, sent_at: Instant) {
        self.written_at = Some(sent_at);
    }

    fn finish(&self, _: Instant) -> (Option<Duration>, bool) {
        self.update_metrics();
        // A test that ends at once can escape the schedule of its workload.
        let is_testing =
            self.schedule.status.as_ref().and_then(|it| it.night.as_ref()).is_some_and(|it| it.finished_at.is_none());
        (self.cache.next_retry().into_iter().chain(is_testing.then_some(TEST_INTERVAL)).min(), false)
    }
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, future, stream};
    use http::Request;
    use kube::client::Body;
    use serde_json::{Value, json};
    use tokio::{sync::Semaphore, time::timeout};

    use super::*;
    use crate::controller::test_operator::{self, Parts, event, watch};

    /// Status writes that the simulated API server has received.
    struct Writes {
        busy: Semaphore,
        victim: Semaphore,
        /// Gets a permit when the server starts to delete schedules.
        deletion: Semaphore,
    }

    impl Writes {
        fn new() -> Arc<Self> {
            Arc::new(Self { busy: Semaphore::new(0), victim: Semaphore::new(0), deletion: Semaphore::new(0) })
        }

        fn count(&self, path: &str) {
            if path.contains("/victim/") { &self.victim } else { &self.busy }.add_permits(1);
        }
    }

    fn schedule(namespace: &str, number: usize) -> Value {
        let name = format!("s{number}");
        json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule",
            "metadata": {"name": name, "namespace": namespace, "uid": format!("{namespace}-{name}"), "resourceVersion": "1", "generation": 1},
            "spec": {"schedule": "* * * * *", "suspend": namespace == "deleted", "serviceAccountName": "soak", "runTemplate": {"spec": {}}},
        })
    }

    /// Returns the response of an API server that never responds to writes. One tenant has many schedules. Another tenant creates a
    /// schedule when the operator waits for as many writes as possible.
    async fn respond(request: Request<Body>, writes: Arc<Writes>) -> Parts {
        let path = request.uri().path();
        if path.contains("/soakschedules/") {
            writes.count(path);
            future::pending::<()>().await;
        }
        if !path.ends_with("/soakschedules") {
            return watch(Vec::new(), stream::empty());
        }
        let victim = stream::once(async move {
            let _ = writes.busy.acquire_many(8).await;
            event("ADDED", &schedule("victim", 0))
        });
        watch((0..2 * MAX_CONCURRENT_RECONCILES).map(|number| schedule("busy", number)).collect(), victim)
    }

    #[tokio::test]
    async fn schedules_of_one_tenant_do_not_delay_others() {
        let writes = Writes::new();
        let received = writes.clone();
        let operator = test_operator::start(move |request| respond(request, writes.clone())).await;
        tokio::select! {
            () = operator.run(future::pending()) => unreachable!("the operator runs until it is stopped"),
            written = timeout(Duration::from_secs(20), received.victim.acquire()) => {
                assert!(written.is_ok(), "the victim waits for the schedules of another tenant");
            }
        }
    }

    /// All controllers wait while the operator forgets a deleted schedule.
    #[tokio::test]
    async fn deletion_of_many_schedules_does_not_delay_others() {
        const COUNT: u16 = 1_500;
        let writes = Writes::new();
        let received = writes.clone();
        let respond = move |request: Request<Body>| {
            let writes = writes.clone();
            async move {
                let path = request.uri().path();
                if path.contains("/soakschedules/") {
                    writes.count(path);
                    let names: Vec<&str> = path.split('/').skip_while(|part| *part != "namespaces").collect();
                    let metadata = json!({"name": names[3], "namespace": names[1], "resourceVersion": "2"});
                    return stream::iter([json!({"metadata": metadata}).to_string()]).boxed();
                }
                if !request.uri().query().is_some_and(|query| query.contains("watch=true")) {
                    return stream::iter(["{}".to_owned()]).boxed();
                }
                if !path.ends_with("/soakschedules") {
                    return watch(Vec::new(), stream::empty());
                }
                let all = || (0..usize::from(COUNT)).map(|number| schedule("deleted", number));
                let later = stream::once(async move {
                    let _ = writes.busy.acquire_many(COUNT.into()).await;
                    writes.deletion.add_permits(1);
                    let deleted = all().map(|schedule| event("DELETED", &schedule));
                    stream::iter(deleted.chain([event("ADDED", &schedule("victim", 0))]))
                });
                watch(all().collect(), later.flatten())
            }
        };
        let operator = test_operator::start(respond).await;
        let victim = async {
            let _ = received.deletion.acquire().await;
            timeout(Duration::from_secs(15), received.victim.acquire()).await.is_ok()
        };
        tokio::select! {
            () = operator.run(future::pending()) => unreachable!("the operator runs until it is stopped"),
            is_written = victim => assert!(is_written, "the victim waits for the deletion of other schedules"),
        }
    }
}
