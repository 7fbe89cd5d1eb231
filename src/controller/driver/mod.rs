//! Driver that the controllers of all kinds share. It reconciles the objects that have changed or that requested it, and
//! handles errors and conflicts.
//!
//! A controller implements two traits: [`Reconciler`] admits a reconcile and parses the object, and [`machine::Machine`] has the steps of
//! the loop that observes, decides, writes and performs.
//!
//! This folder may use [`watched`](super::watched) and the telemetry, but no controller.

pub(crate) mod backoff;
mod caches;
mod error;
pub(crate) mod events;
mod failures;
mod invalid;
pub(crate) mod machine;
pub(crate) mod queue;
pub(crate) mod wakeups;
pub(crate) mod watch;
pub(crate) mod write;

use std::{
    panic::AssertUnwindSafe,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::{FutureExt, Stream, TryStreamExt, stream};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Api, Client, Resource,
    runtime::{
        reflector::{ObjectRef, Store},
        watcher::{self, Event},
    },
};
use tracing::warn;

use super::watched::content;
use crate::{
    controller::watched::{Cached, Watched},
    telemetry::{Health, Metrics},
};
use backoff::Backoff;
use error::RECONCILE_TIMEOUT;
use queue::{Action, Requests};
use soak_limits::fair::{self, FairPermit};
use soak_net::cluster::connections::Clusters;
use watch::changed_objects;

pub(super) use caches::Caches;
pub use error::ReconcileError;
pub(super) use error::{api_error, is_conflict};
pub(super) use failures::ReconcileFailures;
pub(super) use invalid::{report_invalid, report_unreadable_status};

/// Interval in which a slow reconcile checks whether its object still exists.
const DELETION_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// State that all controllers share. Clones share it too.
#[derive(Clone)]
pub(crate) struct ControllerContext {
    pub(super) client: Client,
    pub(super) clusters: Clusters,
    pub(super) events: events::EventRecorder,
    pub(super) metrics: Metrics,
    pub(super) health: Health,
}

/// Controller of one kind of resource.
pub(super) trait Reconciler: Send + Sync + 'static {
    /// Kind of the objects.
    type Kind: Watched;
    /// Observations about one object that are kept between its reconciles. Losing them costs time, never correctness.
    type Cache: AsRef<ReconcileFailures> + Default + Send + Sync + 'static;

    /// Delays after errors.
    const BACKOFF: Backoff;

    fn controller(&self) -> &ControllerContext;

    /// Returns the caches of all objects.
    fn caches(&self) -> &Caches<Self::Cache>;

    /// Waits until the object can be reconciled without using more than the share of its namespace. Returns an error if it should try
    /// again later.
    fn acquire_turn(&self, object: &Cached<Self::Kind>) -> impl Future<Output = Result<Turn, ReconcileError>> + Send;

    /// Brings the object closer to the state that its spec describes.
    fn reconcile(
        &self,
        object: &Cached<Self::Kind>,
        cache: &Arc<Self::Cache>,
    ) -> impl Future<Output = Result<Action, ReconcileError>> + Send;

    /// Caches the object that the API server returned after a conflict, because the watch can be interrupted. Returns whether the next
    /// reconcile uses that object.
    fn record_conflict(_cache: &Self::Cache, _stored: Cached<Self::Kind>) -> bool {
        false
    }

    /// Drops data that this version of the object in the watch replaces. The next reconcile gets no older version.
    fn record_watched(_cache: &Self::Cache, _watched: &ObjectMeta) {}

    /// Drops observations that may be outdated after an error.
    fn record_error(_cache: &Self::Cache) {}
}

/// Permission to reconcile an object.
pub(super) struct Turn {
    /// Namespace whose share of the threads and the memory the reconcile uses.
    pub(super) namespace: String,
    /// Permits that are released after the reconcile.
    pub(super) _permits: Vec<FairPermit>,
}

struct Driver<R: Reconciler> {
    reconciler: Arc<R>,
    store: Store<Cached<R::Kind>>,
}

/// Reconciles objects until `shutdown` completes. `store` already contains the events of `watched`, and `wakeups`
/// requests further reconciles.
pub(super) async fn run<R: Reconciler>(
    reconciler: Arc<R>,
    store: Store<Cached<R::Kind>>,
    watched: impl Stream<Item = watcher::Result<Event<Cached<R::Kind>>>> + Send + 'static,
    wakeups: impl Stream<Item = ObjectRef<Cached<R::Kind>>> + Send + 'static,
    shutdown: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (this, known) = (reconciler.clone(), store.clone());
    let watched = watched.inspect_ok(move |event| caches::remove_deleted(this.caches(), event, &known));
    let driver = Arc::new(Driver { reconciler, store });
    let requested = stream::select(changed_objects(watched), wakeups);
    queue::run(requested, shutdown, |object, requests| driver.clone().handle(object, requests)).await;
}

impl<R: Reconciler> Driver<R> {
    /// Reconciles an object if it exists. Returns the time of the next reconcile.
    async fn handle(self: Arc<Self>, reference: ObjectRef<Cached<R::Kind>>, requests: Requests) -> Action {
        let Some(mut object) = self.store.get(&reference) else { return Action::AwaitChange };
        let result = match self.wait_for_turn(&mut object, &requests).await {
            // Boxed, because thousands of tasks can wait for their turn.
            Ok(Some(turn)) => Box::pin(self.reconcile(object.clone(), turn)).await,
            Ok(None) => Ok(Action::AwaitChange),
            Err(error) => Err(error),
        };
        result.unwrap_or_else(|error| self.handle_error(object.meta(), &error))
    }

    /// Waits for a turn, and replaces the object with its latest version. Returns `None` if the object was deleted.
    async fn wait_for_turn(
        &self,
        object: &mut Arc<Cached<R::Kind>>,
        requests: &Requests,
    ) -> Result<Option<Turn>, ReconcileError> {
        loop {
            let turn = tokio::select! {
                biased;
                turn = self.reconciler.acquire_turn(object) => turn?,
                () = self.follow_until_deleted(object) => return Ok(None),
            };
            requests.clear();
            let Some(latest) = self.store.get(&ObjectRef::from_obj(&**object)) else { return Ok(None) };
            let earlier = std::mem::replace(object, latest);
            // The turn has memory only for the spec with which it was requested.
            if (&earlier.meta().uid, earlier.meta().generation) == (&object.meta().uid, object.meta().generation) {
                return Ok(Some(turn));
            }
        }
    }

    /// Keeps the cache of a waiting object small, because thousands can wait for minutes.
    async fn follow_until_deleted(&self, object: &Cached<R::Kind>) {
        while let Some(watched) = find(&self.store, object) {
            if let Some(cache) = self.reconciler.caches().find(watched.meta().uid.as_deref().unwrap_or_default()) {
                R::record_watched(&cache, watched.meta());
            }
            tokio::time::sleep(DELETION_CHECK_INTERVAL).await;
        }
    }

    async fn reconcile(&self, object: Arc<Cached<R::Kind>>, turn: Turn) -> Result<Action, ReconcileError> {
        let Self { reconciler, store } = self;
        let cache = reconciler.caches().get(object.meta().uid.as_deref().unwrap_or_default());
        let failures: &ReconcileFailures = (*cache).as_ref();
        if let Some(rest) = failures.remaining_backoff(object.meta()) {
            return Ok(Action::Requeue(rest));
        }
        let loaded = content::load(&reconciler.controller().client, object).await;
        let Some(object) = loaded.map_err(ReconcileError::Api)? else { return Ok(Action::AwaitChange) };
        let work = async {
            match reconciler.reconcile(&object, &cache).await {
                Ok(action) => {
                    failures.clear();
                    Ok(action)
                }
                Err(ReconcileError::Conflict) => reload_after_conflict(&**reconciler, object.meta(), &cache).await,
                Err(error) => Err(error),
            }
        };
        tokio::select! {
            result = run_guarded(reconciler.controller(), turn.namespace.clone(), work) => result,
            // Tenants can remove finalizers. A deleted object no longer counts towards their limits, so it must not keep memory.
            () = wait_until_deleted(store, &*object) => Ok(Action::AwaitChange),
        }
    }

    fn handle_error(&self, metadata: &ObjectMeta, error: &ReconcileError) -> Action {
        let ObjectMeta { namespace, name, uid, .. } = metadata;
        let cache = self.reconciler.caches().get(uid.as_deref().unwrap_or_default());
        R::record_error(&cache);
        self.reconciler.controller().metrics.record_reconcile_error(error.class());
        let pause = (*cache).as_ref().record_error(metadata, error.backoff(R::BACKOFF));
        let kind = R::Kind::kind(&());
        warn!(namespace, %kind, name, %error, pause_seconds = pause.as_secs_f64(), "reconcile failed");
        Action::Requeue(pause)
    }
}

/// Returns the latest version of an object, unless it was deleted or replaced.
fn find<K: Watched>(store: &Store<Cached<K>>, object: &Cached<K>) -> Option<Arc<Cached<K>>> {
    store.get(&ObjectRef::from_obj(object)).filter(|known| known.meta().uid == object.meta().uid)
}

async fn wait_until_deleted<K: Watched>(store: &Store<Cached<K>>, object: &Cached<K>) {
    loop {
        tokio::time::sleep(DELETION_CHECK_INTERVAL).await;
        if find(store, object).is_none() {
            return;
        }
    }
}

/// Caches the latest version of an object from the API server, and reconciles the object again. If the object was deleted
/// or replaced, the next reconcile waits for the watch.
async fn reload_after_conflict<R: Reconciler>(
    reconciler: &R,
    metadata: &ObjectMeta,
    cache: &R::Cache,
) -> Result<Action, ReconcileError> {
    let ctx = reconciler.controller();
    ctx.metrics.record_reconcile_error(ReconcileError::Conflict.class());
    let api: Api<Cached<R::Kind>> =
        Api::namespaced(ctx.client.clone(), metadata.namespace.as_deref().unwrap_or_default());
    let stored = api.get_opt(metadata.name.as_deref().unwrap_or_default()).await.map_err(api_error)?;
    let Some(stored) = stored.filter(|stored| stored.meta().uid == metadata.uid) else {
        return Ok(Action::AwaitChange);
    };
    let is_watch_behind = stored.meta().resource_version != metadata.resource_version;
    if !R::record_conflict(cache, stored) && is_watch_behind {
        // Each write would conflict until the watch reports the change.
        return Ok(Action::AwaitChange);
    }
    Ok(Action::Requeue(cache.as_ref().record_conflict()))
}

/// Runs a reconcile on behalf of a namespace with a time limit, and measures its duration. Returns an error if `future`
/// panics or takes too long, so that other objects are still reconciled.
async fn run_guarded(
    ctx: &ControllerContext,
    namespace: String,
    future: impl Future<Output = Result<Action, ReconcileError>>,
) -> Result<Action, ReconcileError> {
    let future = fair::run_for_namespace(namespace, future);
    let began = Instant::now();
    ctx.health.tick();
    let result = tokio::time::timeout(RECONCILE_TIMEOUT, AssertUnwindSafe(future).catch_unwind()).await;
    ctx.metrics.observe_reconcile(began.elapsed());
    match result {
        Ok(result) => result.unwrap_or_else(|panic| Err(ReconcileError::from_panic(panic.as_ref()))),
        Err(_) => Err(ReconcileError::Timeout),
    }
}

/// Waits for the memory of a spec. A spec that is too large isn't parsed, but its text may be read.
pub(super) async fn acquire_spec_memory(namespace: &str, bytes: usize) -> FairPermit {
    soak_limits::memory::acquire(namespace, bytes.min(soak_api::limits::MAX_TREE)).await
}

#[cfg(test)]
mod tests {
    use crate::controller::CachedRun;
    use futures::stream;
    use http::Request;
    use kube::client::Body;
    use serde_json::json;
    use tokio::{sync::mpsc, time::timeout};

    use super::*;
    use crate::controller::{
        run::RunController,
        test_operator::{self, watch},
    };

    #[tokio::test]
    async fn turn_belongs_to_latest_spec_of_existing_object() {
        let endless = |_| std::future::ready(watch(Vec::new(), stream::empty()));
        let controller = RunController::new(test_operator::start(endless).await.ctx, 1);
        let run = |generation: i64| -> CachedRun {
            let metadata = json!({"name": "a", "namespace": "waiting", "uid": "u", "generation": generation});
            serde_json::from_value(json!({"metadata": metadata, "spec": {}})).unwrap()
        };
        let (store, mut writer) = kube::runtime::reflector::store();
        writer.apply_watcher_event(&Event::Apply(run(2)));
        let driver = Driver { reconciler: Arc::new(controller), store };
        let (mut object, requests) = (Arc::new(run(1)), Requests::default());
        let _only_turn = driver.wait_for_turn(&mut object, &requests).await.unwrap().unwrap();
        assert_eq!(object.meta().generation, Some(2));
        writer.apply_watcher_event(&Event::Delete(run(2)));
        let waiting = timeout(RECONCILE_TIMEOUT / 2, driver.wait_for_turn(&mut object, &requests)).await;
        assert!(matches!(waiting, Ok(Ok(None))), "the reconcile keeps the deleted object");
    }

    #[tokio::test]
    async fn waiting_run_keeps_its_last_write_only_until_watch_has_it() {
        let endless = |_| std::future::ready(watch(Vec::new(), stream::empty()));
        let controller = RunController::new(test_operator::start(endless).await.ctx, 1);
        let run = |version: &str| -> CachedRun {
            let metadata = json!({"name": "a", "namespace": "queued", "uid": "u", "resourceVersion": version});
            serde_json::from_value(json!({"metadata": metadata, "spec": {"serviceAccountName": "soak"}})).unwrap()
        };
        let _only_turn = controller.acquire_turn(&run("1")).await.unwrap();
        let cache = controller.caches().get("u");
        cache.record_write(Arc::new(run("2").parse().unwrap()));
        let (store, mut writer) = kube::runtime::reflector::store();
        let driver = Driver { reconciler: Arc::new(controller), store };
        for (watched, is_kept) in [("1", true), ("2", false)] {
            writer.apply_watcher_event(&Event::Apply(run(watched)));
            assert!(driver.wait_for_turn(&mut Arc::new(run("1")), &Requests::default()).now_or_never().is_none());
            assert_eq!(cache.latest(run("1").meta()).is_some(), is_kept);
        }
    }

    #[tokio::test]
    async fn reconcile_ends_when_its_object_is_deleted() {
        let run = json!({"metadata": {"name": "a", "namespace": "gone", "uid": "u", "resourceVersion": "1"}, "spec": {"serviceAccountName": "soak"}});
        let (sender, mut writes) = mpsc::unbounded_channel();
        let is_writing = Arc::new(tokio::sync::Notify::new());
        let respond = move |request: Request<Body>| {
            let (run, sender, is_writing) = (run.clone(), sender.clone(), is_writing.clone());
            async move {
                if request.method() == "PATCH" {
                    let (_open, closed) = tokio::sync::oneshot::channel::<()>();
                    sender.send(closed).unwrap();
                    is_writing.notify_one();
                    return std::future::pending().await;
                }
                if !request.uri().path().ends_with("/soakruns") {
                    return watch(Vec::new(), stream::empty());
                }
                let deleted = test_operator::event("DELETED", &run);
                watch(vec![run], is_writing.notified_owned().map(|()| deleted).into_stream())
            }
        };
        let operator = tokio::spawn(test_operator::start(respond).await.run(std::future::pending()));
        let write = writes.recv().await.unwrap();
        assert!(timeout(RECONCILE_TIMEOUT / 2, write).await.is_ok(), "the reconcile still waits for its write");
        operator.abort();
    }
}
