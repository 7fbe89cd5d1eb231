//! Driver that the controllers of all kinds share. It reconciles the objects that have changed or that requested it, and
//! handles errors and conflicts.
//!
//! A controller implements two traits: [`Reconciler`] admits a reconcile and parses the object, and [`machine::Machine`] has the steps of
//! the loop that observes, decides, writes and performs.
//!
//! This folder may use [`watched`](super::watched) and the telemetry, but no controller.

pub(crate) mod backoff;
mod deprecations;
pub(crate) mod events;
pub(crate) mod machine;
pub(crate) mod queue;
pub(crate) mod wakeups;
pub(crate) mod watch;
pub(crate) mod write;

use std::{
    any::Any,
    collections::{HashMap, HashSet},
    fmt::Display,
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
use parking_lot::Mutex;
use tracing::warn;

use super::watched::content;
use crate::{
    controller::watched::{Cached, Watched},
    telemetry::{ErrorClass, Health, Metrics},
};
use backoff::Backoff;
use queue::{Action, Requests};
use soak_api::{names::event, outages::Outages, text};
use soak_limits::{
    clock,
    fair::{self, FairPermit},
    memory::OutOfMemory,
};
use soak_net::cluster::{
    connections::Clusters,
    error::{Class, classify},
};
use soak_plan::{ObjectEvent, ObjectEventType};
use soak_store::StoreError;
use watch::changed_objects;

/// Maximum duration of a reconcile. After a timeout, the next reconcile continues as after a crash of the operator.
const TIMEOUT: Duration = Duration::from_mins(2);
/// Interval in which a slow reconcile checks whether its object still exists.
const DELETION_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Minimum time for which the tasks of a deleted object can continue.
const TASK_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// Maximum length of the error for an invalid object, in bytes.
const MAX_ERROR: usize = 1_024;
/// Time without a successful write after which the operator's view is outdated. A server whose storage is full still answers other requests.
const MAX_WRITE_DELAY: Duration = Duration::from_secs(5);
/// Maximum delay after a failed request. Only a retry shows that the API server accepts writes again.
const MAX_REQUEST_BACKOFF: Duration = Duration::from_secs(4);
/// Delays after conflicts.
const CONFLICT_BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(3) };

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

/// Caches of all objects of a kind, by UID.
#[derive(Debug)]
pub(super) struct Caches<C>(pub(super) Mutex<HashMap<String, Arc<C>>>);

impl<C> Default for Caches<C> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<C: Default> Caches<C> {
    /// Returns the cache of an object. Creates it if it does not exist.
    pub(super) fn get(&self, uid: &str) -> Arc<C> {
        let mut caches = self.0.lock();
        if let Some(cache) = caches.get(uid) {
            return cache.clone();
        }
        caches.entry(uid.to_owned()).or_default().clone()
    }

    fn find(&self, uid: &str) -> Option<Arc<C>> {
        self.0.lock().get(uid).cloned()
    }

    pub(super) fn remove(&self, uid: &str) {
        self.0.lock().remove(uid);
    }

    /// Waits until a cache was removed, and then long enough for the last requests of its object, such as a notification.
    pub(super) async fn wait_until_removed(&self, uid: &str, cache: &Arc<C>) {
        while self.0.lock().get(uid).is_some_and(|known| Arc::ptr_eq(known, cache)) {
            tokio::time::sleep(TASK_GRACE_PERIOD).await;
        }
        tokio::time::sleep(TASK_GRACE_PERIOD).await;
    }
}

/// Consecutive errors and conflicts of the reconciles of one object.
#[derive(Debug, Default)]
pub(super) struct ReconcileFailures(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    errors: u32,
    conflicts: u32,
    /// End of the backoff after an error, and the version of the object when the backoff started.
    backoff: Option<(Instant, Option<String>)>,
    /// Time at which the operator started trying to write the status.
    writing_since: Option<Instant>,
    outages: Outages,
}

impl ReconcileFailures {
    /// Ends the backoff, because a request succeeded or a server responds again.
    pub(super) fn clear(&self) {
        let outages = self.outages();
        *self.0.lock() = Counts { outages, ..Counts::default() };
    }

    /// Returns whether a reconcile has failed since the last success.
    pub(super) fn has_errors(&self) -> bool {
        self.0.lock().errors > 0
    }

    /// Records an attempt to write the status. Call [`clear`](Self::clear) after its success.
    pub(super) fn start_write(&self, at: Instant) {
        self.0.lock().writing_since.get_or_insert(at);
    }

    /// Returns the periods in which the writes of the object failed.
    pub(super) fn outages(&self) -> Outages {
        let counts = self.0.lock();
        let mut outages = counts.outages.clone();
        if let Some(delay) = counts.writing_since.map(|since| since.elapsed()).filter(|it| *it >= MAX_WRITE_DELAY) {
            let now = clock::now();
            if counts.errors > 0 { outages.add(now - delay..now) } else { outages.add_slow_answer(now - delay..now) }
        }
        outages
    }

    fn record_error(&self, metadata: &ObjectMeta, backoff: Backoff) -> Duration {
        let mut counts = self.0.lock();
        counts.errors = counts.errors.saturating_add(1);
        let pause = backoff::with_jitter(backoff.after(counts.errors));
        counts.backoff = Some((Instant::now() + pause, metadata.resource_version.clone()));
        pause
    }

    fn record_conflict(&self) -> Duration {
        let mut counts = self.0.lock();
        counts.conflicts = counts.conflicts.saturating_add(1);
        backoff::with_jitter(CONFLICT_BACKOFF.after(counts.conflicts))
    }

    /// Returns the remaining backoff after an error. Only a change of the object ends the backoff early. Tasks don't,
    /// because those of the failed reconcile request the next one within milliseconds.
    fn remaining_backoff(&self, metadata: &ObjectMeta) -> Option<Duration> {
        let counts = self.0.lock();
        let (until, version) = counts.backoff.as_ref()?;
        let rest = until.saturating_duration_since(Instant::now());
        (!rest.is_zero() && *version == metadata.resource_version).then_some(rest)
    }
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
    let watched = watched.inspect_ok(move |event| remove_caches(this.caches(), event, &known));
    let driver = Arc::new(Driver { reconciler, store });
    let requested = stream::select(changed_objects(watched), wakeups);
    queue::run(requested, shutdown, |object, requests| driver.clone().handle(object, requests)).await;
}

/// Removes the caches of deleted objects. All controllers wait for this function, so its duration must not depend on the
/// number of objects, except after a restart of the watch.
fn remove_caches<K: Resource<DynamicType = ()> + Clone + 'static, C: Default>(
    caches: &Caches<C>,
    event: &Event<K>,
    store: &Store<K>,
) {
    match event {
        Event::Delete(deleted) => caches.remove(deleted.meta().uid.as_deref().unwrap_or_default()),
        Event::InitDone => {
            let objects = store.state();
            let uids: HashSet<_> = objects.iter().filter_map(|object| object.meta().uid.as_deref()).collect();
            caches.0.lock().retain(|uid, _| uids.contains(uid.as_str()));
        }
        Event::Init | Event::InitApply(_) | Event::Apply(_) => {}
    }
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
            deprecations::report(reconciler.controller(), &object);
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

/// Reason why a reconcile failed.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// Another client has changed the object. The next reconcile uses the new version.
    #[error("the object was modified; reconciling again")]
    Conflict,
    /// The API server rejected a request or did not respond.
    #[error("request to the API server failed: {0}")]
    Api(#[source] kube::Error),
    /// The resolved spec of the run could not be stored or read.
    #[error(transparent)]
    Store(StoreError),
    /// The tasks of other runs in the namespace use its memory.
    #[error(transparent)]
    Memory(#[from] OutOfMemory),
    /// A server responded too slowly. Other objects must not wait for it.
    #[error("the reconcile took longer than {} s", TIMEOUT.as_secs())]
    Timeout,
    /// A bug in the operator. Other objects are still reconciled.
    #[error("the reconcile panicked: {0}")]
    Panic(String),
}

impl ReconcileError {
    /// Returns the error for a caught panic.
    fn from_panic(panic: &(dyn Any + Send)) -> Self {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Self::Panic(text.unwrap_or_else(|| "without a message".into()))
    }

    /// Returns the delays after this error. Failed requests get short delays, because timeouts keep running and faults remain active.
    fn backoff(&self, default: Backoff) -> Backoff {
        match self {
            Self::Api(error) if classify(error).class != Class::Invalid => {
                Backoff { longest: MAX_REQUEST_BACKOFF, ..default }
            }
            _ => default,
        }
    }

    /// Returns the class for the metrics.
    const fn class(&self) -> ErrorClass {
        match self {
            Self::Conflict => ErrorClass::Conflict,
            Self::Api(_) | Self::Store(_) | Self::Memory(_) | Self::Timeout => ErrorClass::Transient,
            Self::Panic(_) => ErrorClass::Panic,
        }
    }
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
    let result = tokio::time::timeout(TIMEOUT, AssertUnwindSafe(future).catch_unwind()).await;
    ctx.metrics.observe_reconcile(began.elapsed());
    match result {
        Ok(result) => result.unwrap_or_else(|panic| Err(ReconcileError::from_panic(panic.as_ref()))),
        Err(_) => Err(ReconcileError::Timeout),
    }
}

/// Reports an object that is too large or doesn't match the schema. The operator ignores it until it changes, because
/// no field is reliable, including the status.
pub(super) fn report_invalid<K: Watched>(ctx: &ControllerContext, object: &Cached<K>, error: &dyn Display) -> Action {
    ctx.metrics.record_reconcile_error(ErrorClass::Terminal);
    if let Err(cause) = object.parse_status() {
        report_unreadable_status(ctx, object, &cause.to_string());
        return Action::AwaitChange;
    }
    let ObjectMeta { namespace, name, .. } = object.meta();
    // The error can quote a long value.
    let error = text::cut(&error.to_string(), MAX_ERROR);
    warn!(namespace, kind = %K::kind(&()), name, error, "object is invalid and ignored until it changes");
    let message = format!("Ignored until it changes: {error}");
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::INVALID_SPEC.into(), message };
    ctx.events.record(object.object_ref(&()), note);
    Action::AwaitChange
}

/// Reports a status that the operator can't parse. The object can have an active fault, so administrators need a metric to alert on.
pub(super) fn report_unreadable_status<K: Watched>(ctx: &ControllerContext, object: &Cached<K>, cause: &str) {
    let ObjectMeta { namespace, name, .. } = object.meta();
    let error = text::cut(cause, MAX_ERROR);
    warn!(namespace, kind = %K::kind(&()), name, error, "failed to parse a status");
    ctx.metrics.record_unreadable_status::<K>();
    let message = format!("Failed to parse the status: {error}");
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::STATUS_UNREADABLE.into(), message };
    ctx.events.record(object.object_ref(&()), note);
}

pub(super) fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

pub(super) fn api_error(error: kube::Error) -> ReconcileError {
    if is_conflict(&error) { ReconcileError::Conflict } else { ReconcileError::Api(error) }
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

    #[test]
    fn object_backs_off_after_error_until_change_or_success() {
        let metadata = |version: &str| ObjectMeta { resource_version: Some(version.into()), ..ObjectMeta::default() };
        let backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };
        let (old, new, failures) = (metadata("12"), metadata("13"), ReconcileFailures::default());
        assert_eq!(failures.remaining_backoff(&old), None);
        let pause = failures.record_error(&old, backoff);
        assert!(failures.remaining_backoff(&old).is_some_and(|rest| rest <= pause), "tasks don't end the backoff");
        assert_eq!(failures.remaining_backoff(&new), None, "a change ends the backoff");
        assert!(failures.record_error(&old, backoff) > pause.mul_f64(1.5), "the delay grows");
        failures.clear();
        assert_eq!(failures.remaining_backoff(&old), None);
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_end_after_their_cache_is_removed() {
        let caches = Caches::<()>::default();
        let cache = caches.get("u");
        let ends = || timeout(3 * TASK_GRACE_PERIOD, caches.wait_until_removed("u", &cache));
        assert!(ends().await.is_err());
        caches.remove("u");
        // Another task can create a cache with the same UID.
        caches.get("u");
        assert!(ends().await.is_ok());
    }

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
        let waiting = timeout(TIMEOUT / 2, driver.wait_for_turn(&mut object, &requests)).await;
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
        assert!(timeout(TIMEOUT / 2, write).await.is_ok(), "the reconcile still waits for its write");
        operator.abort();
    }

    #[test]
    fn status_write_is_outage_only_if_it_fails_for_seconds() {
        for (delay, has_failed) in [(Duration::ZERO, true), (MAX_WRITE_DELAY, false), (MAX_WRITE_DELAY, true)] {
            let failures = ReconcileFailures::default();
            failures.start_write(Instant::now().checked_sub(delay).unwrap());
            if has_failed {
                failures.record_error(&ObjectMeta::default(), CONFLICT_BACKOFF);
            }
            failures.start_write(Instant::now());
            failures.clear();
            let (outages, last_minute) = (failures.outages(), clock::now() - Duration::from_mins(1)..clock::now());
            assert_eq!(outages.ended_at().is_some(), !delay.is_zero());
            assert_eq!(outages.within(&last_minute).is_zero(), delay.is_zero() || !has_failed);
        }
    }

    #[test]
    fn failed_request_is_repeated_within_seconds_unless_it_is_invalid() {
        for (code, is_soon) in [(500, true), (422, false)] {
            let error = kube::Error::Api(Box::new(kube::core::Status { code, ..Default::default() }));
            let delay = api_error(error).backoff(RunController::BACKOFF).after(20);
            assert_eq!(delay <= Duration::from_secs(5), is_soon, "{code}");
        }
    }
}
