//! Controller of `FailureInjection`. Unlike that of runs, it waits for its effects within the reconcile.
//!
//! This folder may use [`driver`] and [`watched`](super::watched), and reads the runs that have created injections.

mod cache;
mod cluster;
mod effects;
pub(crate) mod kill_switch;
mod preconditions;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures::StreamExt;
use kube::{
    Api, Resource, ResourceExt,
    runtime::{
        WatchStreamExt,
        reflector::{self, ObjectRef, Store},
    },
};
use tracing::{Instrument, info, info_span};

use super::{
    driver::{
        self, Caches, ReconcileError, Reconciler, Turn, backoff::Backoff, queue::Action, wakeups::Wakeups, watch,
    },
    watched::content,
};
use crate::controller::{
    driver::{
        ControllerContext, ReconcileFailures,
        machine::{self, Machine, Sorted},
    },
    run::context::RunContext,
    watched::{Cached, run::CachedRun},
};
use cache::InjectionCache;
use kill_switch::KillSwitch;
use soak_actions::faults::{self, InjectionIdentity};
use soak_api::{
    ConditionStatus, FailureInjection, FailureInjectionStatus, Reason,
    limits::MAX_TREE,
    names::{FINALIZER, condition_type},
    status::{condition, injection::InjectionPhase},
    test_switches,
};
use soak_engine::injection::{self, InjectionDecision};
use soak_expr::{MAX_TOTAL_SOURCE_BYTES, PARSED_FACTOR};
use soak_limits::fair::{self, FairSemaphore};
use soak_plan::{
    PlanError,
    injection::InjectionPlan,
    protocol::injection::{InjectionEffect, InjectionObservations},
};

/// Maximum number of injections without an active fault that are reconciled concurrently. They can wait for slow
/// servers that a user has chosen.
const MAX_PREPARING: usize = 64;
/// Minimum number of injections of one namespace that can be reverted concurrently, even if the limit of active injections is lower.
const MIN_REVERTING: usize = 16;
/// Delays after errors and failed tasks. They are short, because a fault must be reverted soon after an outage.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), longest: Duration::from_secs(4) };
/// Maximum delay after the API server has refused to revert a fault, which only a user can change.
const MAX_REFUSAL_BACKOFF: Duration = Duration::from_mins(1);
/// Interval of health checks for which there is no watch.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which the injections are counted for the metrics.
const GAUGE_INTERVAL: Duration = Duration::from_secs(1);

type CachedInjection = Cached<FailureInjection>;

/// State that all reconciles of injections share.
pub(super) struct InjectionContext {
    controller: ControllerContext,
    run_context: Arc<RunContext>,
    started_at: Instant,
    settings: faults::FaultSettings,
    caches: Caches<InjectionCache>,
    store: Store<CachedInjection>,
    runs: Store<CachedRun>,
    /// Client for the injections of all watched namespaces, used when the cache may be outdated.
    api: Api<CachedInjection>,
    kill_switch: KillSwitch,
    /// Permits for injections that have no fault to revert.
    preparation_permits: FairSemaphore,
    /// Permits for injections that have a fault to revert. Every active injection can get one. The limit exists for deleted injections:
    /// they no longer count as active, but their reconciles can't be canceled during the evaluation of an expression.
    revert_permits: FairSemaphore,
}

impl InjectionContext {
    fn new(
        run_context: Arc<RunContext>,
        settings: faults::FaultSettings,
        store: Store<CachedInjection>,
        runs: Store<CachedRun>,
        api: Api<CachedInjection>,
        kill_switch: KillSwitch,
    ) -> Self {
        Self {
            controller: run_context.controller.clone(),
            run_context,
            started_at: Instant::now(),
            revert_permits: FairSemaphore::new(settings.limits.max_active.max(MIN_REVERTING).saturating_mul(2)),
            settings,
            caches: Caches::default(),
            store,
            runs,
            api,
            kill_switch,
            preparation_permits: FairSemaphore::new(MAX_PREPARING),
        }
    }
}

/// Reconciles injections until `shutdown` completes.
pub(super) async fn run(
    ctx: Arc<RunContext>,
    settings: super::OperatorSettings,
    runs: Store<CachedRun>,
    wakeups: Wakeups<FailureInjection>,
    shutdown: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (client, namespace) = (ctx.controller.client.clone(), settings.namespace.as_deref());
    let (store, writer) = reflector::store::<CachedInjection>();
    let mut reserve_memory = content::reserve_memory(&store);
    let keep = move |injection: &mut CachedInjection| {
        // A revert must depend on as little as possible, and the number of active injections is limited.
        if !has_fault(injection.without_spec()) {
            reserve_memory(injection);
        }
    };
    let watched = watch::watch(client.clone(), namespace).modify(keep).reflect(writer);
    let wakes = wakeups
        .stream()
        .map(|it| ObjectRef::<CachedInjection>::new(&it.name).within(it.namespace.as_deref().unwrap_or_default()));
    let (switch_changes, kill_switch) = kill_switch::watch(client.clone(), &settings.own_namespace);
    let injections = store.clone();
    // A change of the kill switch affects all injections.
    let all_injections = switch_changes.flat_map(move |()| {
        let active: Vec<_> = injections.state().iter().map(|it| ObjectRef::from_obj(&**it)).collect();
        futures::stream::iter(active)
    });
    let api = watch::api(client, namespace);
    let context = Arc::new(InjectionContext::new(ctx, settings.faults, store.clone(), runs, api, kill_switch));
    let wakes = futures::stream::select(wakes, all_injections);
    tokio::select! {
        () = driver::run(context.clone(), store, watched, wakes, shutdown) => {}
        () = update_gauges(&context) => {}
    }
}

/// Counts the injections at intervals, so that the metrics are also correct after a restart or a deletion. Never returns.
async fn update_gauges(ctx: &InjectionContext) {
    loop {
        let all = ctx.store.state();
        let statuses = all.iter().filter_map(|it| it.without_spec().status.as_ref());
        let active = statuses.clone().filter(|status| status.phase.is_active()).count();
        ctx.controller.metrics.set_injections(active, statuses.filter(|it| has_failed_revert(it)).count());
        drop(all);
        tokio::time::sleep(GAUGE_INTERVAL).await;
    }
}

fn has_failed_revert(status: &FailureInjectionStatus) -> bool {
    let stalled = condition::find(&status.conditions, condition_type::STALLED);
    status.reason == Reason::LeftBehind || stalled.is_some_and(|it| it.status == ConditionStatus::True)
}

impl Reconciler for InjectionContext {
    type Kind = FailureInjection;
    type Cache = InjectionCache;

    const BACKOFF: Backoff = BACKOFF;

    fn controller(&self) -> &ControllerContext {
        &self.controller
    }

    fn caches(&self) -> &Caches<InjectionCache> {
        &self.caches
    }

    async fn acquire_turn(&self, cached: &CachedInjection) -> Result<Turn, ReconcileError> {
        let namespace = cached.meta().namespace.clone().unwrap_or_default();
        if needs_revert(cached, self) {
            let permit = self.revert_permits.acquire(&namespace).await;
            return Ok(Turn { namespace: fair::namespace_for_reverts(&namespace), _permits: vec![permit] });
        }
        let permit = self.preparation_permits.acquire(&namespace).await;
        let plan_bytes = PARSED_FACTOR * cached.parsed_size().min(MAX_TOTAL_SOURCE_BYTES);
        let memory = soak_limits::memory::acquire(&namespace, cached.parsed_size().min(MAX_TREE) + plan_bytes).await;
        Ok(Turn { namespace, _permits: vec![permit, memory] })
    }

    async fn reconcile(&self, cached: &CachedInjection, cache: &Arc<InjectionCache>) -> Result<Action, ReconcileError> {
        let (parsed, spec_error) = match parse(cached) {
            Ok(parsed) => parsed,
            Err(error) => return Ok(driver::report_invalid(&self.controller, cached, &error)),
        };
        let injection = cache.latest(&parsed);
        let span = info_span!("injection", namespace = injection.namespace(), injection = injection.name_any());
        let reconcile = async {
            let seed = injection.spec.seed.map(|seed| seed.to_string()).or_else(|| injection.uid()).unwrap_or_default();
            let plan = spec_error.map_or_else(|| InjectionPlan::parse(&injection.spec, &seed), Err);
            Box::pin(machine::reconcile(InjectionReconciler::new(self, cache, injection, &plan, &seed))).await
        };
        Box::pin(reconcile.instrument(span)).await
    }

    fn record_conflict(cache: &InjectionCache, stored: CachedInjection) -> bool {
        parse(&stored).is_ok_and(|(injection, _)| cache.record_conflict(injection))
    }

    fn record_error(cache: &InjectionCache) {
        cache.record_error();
    }
}

/// Returns whether the injection may have a fault that the operator must revert.
fn needs_revert(cached: &CachedInjection, ctx: &InjectionContext) -> bool {
    has_fault(&ctx.caches.get(cached.meta().uid.as_deref().unwrap_or_default()).latest(cached.without_spec()))
}

fn has_fault(injection: &FailureInjection) -> bool {
    let journal = injection.status.as_ref().map_or(&[][..], |status| &status.journal);
    journal.iter().any(|entry| !entry.state.is_final())
}

/// Parses an injection. If the spec is too large, returns the injection with only the short fields of its spec, and the
/// error. These fields are sufficient to revert a fault.
fn parse(cached: &CachedInjection) -> Result<(FailureInjection, Option<PlanError>), PlanError> {
    match cached.parse() {
        Ok(injection) => Ok((injection, None)),
        Err(error) => {
            let injection = cached.parse_short_fields().map_err(|_| error.clone())?;
            Ok((injection, Some(error)))
        }
    }
}

/// One reconcile of an injection.
struct InjectionReconciler<'a> {
    ctx: &'a InjectionContext,
    cache: &'a Arc<InjectionCache>,
    injection: FailureInjection,
    plan: &'a Result<InjectionPlan, PlanError>,
    /// Seed for the random choices of the injection.
    seed: &'a str,
    /// Observations, including the results of the effects of this reconcile.
    observations: InjectionObservations,
    /// Time of the last request that confirmed that the injection is up to date.
    confirmed_at: Option<Instant>,
}

impl<'a> InjectionReconciler<'a> {
    fn new(
        ctx: &'a InjectionContext,
        cache: &'a Arc<InjectionCache>,
        injection: FailureInjection,
        plan: &'a Result<InjectionPlan, PlanError>,
        seed: &'a str,
    ) -> Self {
        let observations = InjectionObservations { kill_switch: ctx.kill_switch.reason(), ..Default::default() };
        let mut this = Self { ctx, cache, injection, plan, seed, observations, confirmed_at: None };
        this.release_claims();
        (this.observations.step, this.observations.is_awaited) = (this.observe_step(), this.is_awaited());
        this
    }

    /// Removes the claims of the injection if its journal has no active entries.
    fn release_claims(&self) {
        if self.status().journal.iter().all(|entry| entry.state.is_final()) {
            self.cache.release_claims();
        }
    }

    fn status(&self) -> FailureInjectionStatus {
        self.injection.status.clone().unwrap_or_default()
    }

    fn identity(&self) -> InjectionIdentity {
        InjectionIdentity {
            name: self.injection.name_any(),
            namespace: self.injection.namespace().unwrap_or_default(),
            uid: self.injection.uid().unwrap_or_default(),
            service_account: self.injection.spec.service_account_name.clone(),
        }
    }
}

impl Machine for InjectionReconciler<'_> {
    type Kind = FailureInjection;
    type Effect = InjectionEffect;
    const RESYNC_INTERVAL: Duration = Duration::from_secs(30);

    fn context(&self) -> (&ControllerContext, &ReconcileFailures) {
        (&self.ctx.controller, &self.cache.failures)
    }

    fn object(&self) -> &FailureInjection {
        &self.injection
    }

    fn object_mut(&mut self) -> &mut FailureInjection {
        &mut self.injection
    }

    fn decide(&mut self) -> Option<InjectionDecision> {
        if test_switches::is_disabled("finalizer-first") && !self.status().phase.is_final() {
            self.injection.metadata.finalizers = Some(vec![FINALIZER.into()]);
        }
        let now = machine::now();
        self.observations.since = Some(now - self.ctx.started_at.elapsed());
        self.observations.outages = self.ctx.controller.clusters.operator_cluster().pods.outages();
        self.observations.failed_requests = self.cache.failed_requests();
        let decision = injection::decide(self.plan.as_ref(), &self.injection, &self.observations, now);
        self.cache.retain_tasks(&decision.effects);
        Some(decision)
    }

    fn sort(effect: InjectionEffect) -> Sorted<InjectionEffect> {
        match effect {
            InjectionEffect::EmitEvent(event) => Sorted::Event(event),
            InjectionEffect::AddFinalizer => Sorted::Finalizer(true),
            InjectionEffect::RemoveFinalizer => Sorted::Finalizer(false),
            effect => Sorted::Own(effect),
        }
    }

    fn is_read_only(&self, _: &InjectionEffect) -> bool {
        test_switches::is_disabled("journal-before-effect")
    }

    async fn perform(&mut self, effects: Vec<InjectionEffect>, decided_at: Instant) -> Result<bool, ReconcileError> {
        let mut observations = std::mem::take(&mut self.observations);
        let has_changed = self.perform_effects(effects, &mut observations, decided_at).await;
        self.observations = observations;
        has_changed
    }

    fn record_write(&mut self, sent_at: Instant) {
        self.cache.record_write(self.injection.clone());
        self.confirmed_at = Some(sent_at);
    }

    fn record_transition(&self, before: &FailureInjectionStatus) {
        let after = self.injection.status.as_ref().unwrap_or(before);
        if before.journal.is_empty() && !after.journal.is_empty() {
            self.cache.record_journal();
        }
        if before.phase != after.phase {
            let (from, to, reason) = (before.phase.as_str(), after.phase.as_str(), after.reason.as_str());
            info!(from, to, reason, detail = after.message, "phase changed");
            if after.phase.is_final() {
                self.ctx.controller.metrics.record_injection(to);
            }
        }
    }

    fn finish(&self, _: Instant) -> (Option<Duration>, bool) {
        self.release_claims();
        let phase = self.status().phase;
        if phase.is_final() {
            self.forget();
        }
        let health_check = (phase == InjectionPhase::Recovering).then_some(HEALTH_CHECK_INTERVAL);
        (self.cache.next_retry().into_iter().chain(health_check).min(), phase.is_final())
    }

    fn forget(&self) {
        self.ctx.caches.remove(&self.injection.uid().unwrap_or_default());
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, stream};
    use serde_json::json;

    use super::*;
    use crate::controller::{injection::kill_switch, test_operator};
    use soak_api::status::injection::JournalEntry;
    use soak_plan::protocol::injection::EntryObservation;

    #[tokio::test]
    async fn reconciles_of_deleted_injections_are_limited_and_do_not_delay_other_namespaces() {
        let endless = |_| std::future::ready(test_operator::watch(Vec::new(), stream::empty()));
        let controller = test_operator::start(endless).await.ctx;
        let (settings, client) = (faults::FaultSettings::default(), controller.controller.client.clone());
        let max_active = settings.limits.max_active;
        let (store, api) = (reflector::store().0, Api::all(client.clone()));
        let ctx = InjectionContext::new(
            controller,
            settings,
            store,
            reflector::store().0,
            api,
            kill_switch::watch(client, "own").1,
        );
        let turns = |namespace: &str| {
            let status = json!({"journal": [JournalEntry::default()]});
            let active = json!({"metadata": {"namespace": namespace}, "spec": {}, "status": status});
            let active: CachedInjection = serde_json::from_value(active).unwrap();
            let turn = || tokio::task::unconstrained(ctx.acquire_turn(&active)).now_or_never();
            std::iter::from_fn(turn).take(10 * max_active).collect::<Vec<_>>()
        };
        let attack = turns("attacker");
        assert_eq!(attack.len(), max_active);
        assert_eq!(turns("victim").len(), max_active / 2, "each active injection of a namespace gets a turn");
    }

    /// With a slow API server, the decision is several seconds old when the operator can inject the fault.
    #[tokio::test]
    async fn fault_of_old_decision_is_injected_after_version_is_confirmed() {
        let metadata = || json!({"name": "a", "namespace": "n", "uid": "u", "resourceVersion": "1"});
        let respond = move |request: http::Request<_>| {
            let kind = json!({"kind": "Pod", "name": "pods", "singularName": "", "namespaced": true, "verbs": []});
            let body = |body: serde_json::Value| stream::iter([body.to_string()]).boxed();
            std::future::ready(match request.uri().path() {
                "/api/v1" => body(json!({"groupVersion": "v1", "resources": [kind]})),
                path if path.ends_with("/a") => body(json!({"metadata": metadata()})),
                _ => test_operator::watch(Vec::new(), stream::empty()),
            })
        };
        let controller = test_operator::start(respond).await.ctx;
        let (settings, client) = (faults::FaultSettings::default(), controller.controller.client.clone());
        let (api, switch) = (Api::all(client.clone()), kill_switch::watch(client, "own").1);
        let ctx = InjectionContext::new(controller, settings, reflector::store().0, reflector::store().0, api, switch);
        let mut entry = json!(JournalEntry::default());
        entry["target"] = json!({"apiVersion": "v1", "kind": "Pod", "namespace": "n", "name": "a", "uid": "u"});
        let spec = json!({"serviceAccountName": "soak", "target": {"name": "a"}, "podKill": {}});
        let injection = json!({"metadata": metadata(), "spec": spec, "status": {"journal": [entry]}});
        let injection: FailureInjection = serde_json::from_value(injection).unwrap();
        let plan = InjectionPlan::parse(&injection.spec, "");
        let cache = Arc::default();
        let mut reconciler = InjectionReconciler::new(&ctx, &cache, injection, &plan, "");

        let decided_at = Instant::now().checked_sub(2 * faults::MAX_DECISION_AGE).unwrap();
        let (effects, mut observations) = (vec![InjectionEffect::Inject(0)], InjectionObservations::default());
        Box::pin(reconciler.perform_effects(effects, &mut observations, decided_at)).await.unwrap();
        assert!(matches!(observations.entries[&0], EntryObservation::Injected { .. }), "{:?}", observations.entries);
    }
}
