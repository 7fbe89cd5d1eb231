//! Controller of `SoakSearch`. It observes the runs of a search, and waits for its effects within the reconcile.
//!
//! This folder may use [`driver`], [`owner`](super::owner) and [`watched`](super::watched), and the requests of runs to the receiver of
//! notifications.

mod effects;
mod notification;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use kube::ResourceExt;
use tracing::{Instrument, info_span};

use super::{
    driver::{
        self, Caches, ControllerContext, ReconcileError, ReconcileFailures, Reconciler, Turn,
        backoff::Backoff,
        machine::{self, Machine, Sorted},
        queue::Action,
        watch,
    },
    owner::{self, BACKOFF, MAX_CONCURRENT_RECONCILES, OwnedRuns, OwnerCache, RunClient, SYNC_POLL_INTERVAL, Task},
    run::context::RunContext,
    watched::{Cached, run::CachedRun},
};
use crate::telemetry::SearchState;
use soak_api::{RunState, SoakSearch};
use soak_engine::{
    schedule::RunObservation,
    search::{self, ObservedRun, SearchDecision, SearchEffect, SearchObservation},
};
use soak_limits::fair::FairSemaphore;
use soak_net::cluster::client::Account;

type CachedSearch = Cached<SoakSearch>;

/// State that all reconciles of searches share.
struct SearchContext {
    runs: Arc<RunContext>,
    owned_runs: OwnedRuns<SoakSearch>,
    caches: Caches<OwnerCache>,
    permits: FairSemaphore,
}

/// Reconciles searches until `shutdown` completes.
pub(super) async fn run(
    ctx: Arc<RunContext>,
    namespace: Option<String>,
    owned_runs: OwnedRuns<SoakSearch>,
    shutdown: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (on_delete, on_list) = (ctx.controller.metrics.clone(), ctx.controller.metrics.clone());
    let (store, watched) = owner::reflect(
        watch::watch(ctx.controller.client.clone(), namespace.as_deref()),
        move |namespace, name| on_delete.remove_search(namespace, name),
        move |exists| on_list.retain_searches(exists),
    );
    let wakeups = owned_runs.wakeups().stream();
    let permits = FairSemaphore::new(MAX_CONCURRENT_RECONCILES);
    let context = SearchContext { runs: ctx, owned_runs, caches: Caches::default(), permits };
    driver::run(Arc::new(context), store, watched, wakeups, shutdown).await;
}

impl Reconciler for SearchContext {
    type Kind = SoakSearch;
    type Cache = OwnerCache;

    const BACKOFF: Backoff = BACKOFF;

    fn controller(&self) -> &ControllerContext {
        &self.runs.controller
    }

    fn caches(&self) -> &Caches<OwnerCache> {
        &self.caches
    }

    async fn acquire_turn(&self, cached: &CachedSearch) -> Result<Turn, ReconcileError> {
        Ok(owner::acquire_turn(&self.permits, cached).await)
    }

    async fn reconcile(&self, cached: &CachedSearch, cache: &Arc<OwnerCache>) -> Result<Action, ReconcileError> {
        let search = match cached.parse() {
            Ok(search) => search,
            Err(error) => return Ok(driver::report_invalid(self.controller(), cached, &error)),
        };
        let span = info_span!("search", namespace = search.namespace(), search = search.name_any());
        let observation = SearchObservation::default();
        let reconciler = SearchReconciler { ctx: self, cache, search, observation, written_at: None };
        reconciler.reconcile().instrument(span).await
    }
}

/// One reconcile of a search.
struct SearchReconciler<'a> {
    ctx: &'a SearchContext,
    cache: &'a Arc<OwnerCache>,
    search: SoakSearch,
    observation: SearchObservation,
    /// Time at which this reconcile sent its last status write.
    written_at: Option<Instant>,
}

impl<'a> SearchReconciler<'a> {
    async fn reconcile(mut self) -> Result<Action, ReconcileError> {
        if self.search.metadata.deletion_timestamp.is_some() {
            return Ok(Action::AwaitChange);
        }
        if !self.ctx.owned_runs.is_complete() {
            return Ok(Action::Requeue(SYNC_POLL_INTERVAL));
        }
        self.observe_runs().await?;
        machine::reconcile(self).await
    }

    fn client(&self) -> RunClient<'a> {
        let namespace = self.search.namespace().unwrap_or_default();
        let account = Account { namespace, name: self.search.spec.service_account_name.clone() };
        RunClient { ctx: self.ctx.controller(), account }
    }

    /// Observes the runs of the search. An active run is read if the watch doesn't show it as active, because the search needs its result,
    /// or the certainty that it doesn't exist.
    async fn observe_runs(&mut self) -> Result<(), ReconcileError> {
        let (namespace, uid) = (self.search.namespace().unwrap_or_default(), self.search.uid().unwrap_or_default());
        let mut watched = self.ctx.owned_runs.get(&namespace, &uid);
        let listed = self.search.status.iter().flat_map(|status| &status.runs);
        let active: Vec<String> = listed.filter(|run| run.outcome.is_none()).map(|run| run.name.clone()).collect();
        for name in active {
            watched.retain(|(run, _)| run.name != name || !run.phase.is_final());
            if watched.iter().all(|(run, _)| run.name != name)
                && let Some(run) = self.client().fetch(&name).await?
            {
                self.add_fetched_run(&run);
            }
        }
        for (run, _) in watched {
            self.add_run(run, None);
        }
        Ok(())
    }

    /// Adds a run to the observation. Returns whether the search owns it.
    fn add_fetched_run(&mut self, run: &CachedRun) -> bool {
        let is_owned = run.owner::<SoakSearch>().is_some_and(|(_, uid)| self.search.uid().as_deref() == Some(uid));
        let Some(observed) = run.observation().filter(|_| is_owned) else { return false };
        // A run whose status is unreadable has the default state, so it is skipped.
        let state = observed.phase.is_final().then(|| run.parse_status().ok().flatten().unwrap_or_default());
        self.add_run(observed, state);
        true
    }

    fn add_run(&mut self, run: RunObservation, state: Option<RunState>) {
        self.observation.runs.push(ObservedRun {
            name: run.name,
            uid: run.uid,
            has_finished: run.phase.is_final(),
            is_stopping: run.aborting || run.deleting,
            is_deleting: run.deleting,
            state: state.map(Box::new),
        });
    }
}

impl Machine for SearchReconciler<'_> {
    type Kind = SoakSearch;
    type Effect = SearchEffect;

    fn context(&self) -> (&ControllerContext, &ReconcileFailures) {
        (self.ctx.controller(), (**self.cache).as_ref())
    }

    fn object(&self) -> &SoakSearch {
        &self.search
    }

    fn object_mut(&mut self) -> &mut SoakSearch {
        &mut self.search
    }

    fn decide(&mut self) -> Option<SearchDecision> {
        self.observation.problem = self.cache.problem(&Task::Validate).or_else(|| self.cache.problem(&Task::Create));
        self.observation.maintenance_error = self.cache.upkeep_problem();
        Some(search::decide(&self.search, &self.observation, machine::now()))
    }

    fn sort(effect: SearchEffect) -> Sorted<SearchEffect> {
        match effect {
            SearchEffect::EmitEvent(event) => Sorted::Event(event),
            effect => Sorted::Own(effect),
        }
    }

    async fn perform(&mut self, effects: Vec<SearchEffect>, _: Instant) -> Result<bool, ReconcileError> {
        self.perform_effects(effects).await
    }

    fn record_write(&mut self, sent_at: Instant) {
        self.written_at = Some(sent_at);
    }

    fn finish(&self, _: Instant) -> (Option<Duration>, bool) {
        let Some(status) = &self.search.status else { return (self.cache.next_retry(), false) };
        let namespace = self.search.namespace().unwrap_or_default();
        self.ctx.controller().metrics.set_search(&namespace, &self.search.name_any(), SearchState::of(status));
        (self.cache.next_retry(), status.phase.is_final())
    }
}
