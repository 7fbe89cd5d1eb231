//! Shared watches of the objects for which steps wait. Each watch uses the permissions of one service account.
//!
//! This folder may use the clients and the kinds of a cluster.

mod assumed;
mod cached_object;
mod state;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};

use kube::api::{ApiResource, DynamicObject, TypeMeta};
use tokio::{
    runtime::Handle,
    sync::{Notify, watch},
    time::Instant,
};

use super::{
    OnWatchFailure, RunRef, Wake,
    client::{Account, ImpersonatingClients},
    error::{ApiFailure, Class},
    kinds::Kind,
    pods::AbortOnDrop,
    stalls,
    watch_loop::{WatchSelector, watch_objects},
};
use soak_limits::{
    LIMITS,
    fair::{FairPermit, NAMESPACE},
    memory::CacheMemory,
};
use state::WatchState;

pub use assumed::ResponseState;
pub use state::Lookup;

/// Time for which an unused watch stays open. The next cycle often waits for the same objects.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);
/// Time in which a watch must report a write of the operator. Otherwise, it has lost an event or its connection, and is restarted.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of objects in a page of a list from the operator's cluster. After a restart, steps wait until all pages are read.
const OPERATOR_CLUSTER_PAGE_SIZE: u32 = 128;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct WatchKey {
    account: Account,
    resource: ApiResource,
    namespace: Option<String>,
}

struct SharedWatch {
    state: Arc<Mutex<WatchState>>,
    /// Number of leases.
    leases: usize,
    /// Time since which the watch has no leases.
    idle_since: Option<Instant>,
    _task: AbortOnDrop,
    _permit: Option<FairPermit>,
}

struct Inner {
    clients: ImpersonatingClients,
    wake: Wake,
    on_failure: OnWatchFailure,
    runtime: Handle,
    restart: Arc<Notify>,
    /// All tenants share this lock. The state of a watch must not be locked under it, because its objects can be large.
    watches: Mutex<HashMap<Arc<WatchKey>, SharedWatch>>,
}

/// Shared watches of one cluster.
#[derive(Clone)]
pub struct Watches {
    inner: Arc<Inner>,
}

/// Keeps a watch open, and wakes a run when an object changes.
pub struct Lease {
    watches: Weak<Inner>,
    key: Arc<WatchKey>,
    id: u64,
    name: String,
    state: Arc<Mutex<WatchState>>,
    watch_existed: bool,
}

impl Watches {
    /// Creates an object without watches. Must be called within a Tokio runtime.
    ///
    /// `wake` is called for each run that has a lease for a changed object, and `on_failure` for each failure of a watch.
    pub fn new(clients: ImpersonatingClients, wake: Wake, on_failure: OnWatchFailure) -> Self {
        Self {
            inner: Arc::new(Inner {
                clients,
                wake,
                on_failure,
                runtime: Handle::current(),
                restart: Arc::default(),
                watches: Mutex::default(),
            }),
        }
    }

    /// Watches the object `name` for a run. Runs with the same service account share the watch of a kind in a namespace.
    ///
    /// # Errors
    ///
    /// Returns an error if the service account name is invalid, the kind can't be watched, or too many watches are open.
    pub fn lease(
        &self,
        account: &Account,
        kind: &Kind,
        namespace: &str,
        name: &str,
        run: RunRef,
    ) -> Result<Lease, ApiFailure> {
        self.acquire(account, kind, namespace, name, Some(run))
    }

    fn acquire(
        &self,
        account: &Account,
        kind: &Kind,
        namespace: &str,
        name: &str,
        run: Option<RunRef>,
    ) -> Result<Lease, ApiFailure> {
        if !kind.watchable {
            return Err(ApiFailure::definite(Class::Invalid, format!("{} can't be watched", kind.plural_and_group())));
        }
        let client = self
            .inner
            .clients
            .client(account)
            .map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
        let key = WatchKey {
            account: account.clone(),
            resource: kind.resource.clone(),
            namespace: kind.effective_namespace(namespace).map(Into::into),
        };
        let mut shared = lock(&self.inner.watches);
        let key = shared.get_key_value(&key).map_or_else(|| Arc::new(key.clone()), |(known, _)| known.clone());
        let is_new = !shared.contains_key(&key);
        let permit = is_new.then(|| LIMITS.watches.try_acquire(&account.namespace)).flatten();
        if is_new && permit.is_none() {
            let message = format!("too many watches are open; namespaces share {}", LIMITS.watches.capacity());
            return Err(ApiFailure::definite(Class::Transient, message));
        }
        let watch = shared.entry(key.clone()).or_insert_with(|| {
            let state = Arc::new(Mutex::new(WatchState::new(CacheMemory::for_namespace(&account.namespace))));
            let (sink, wake, on_failure) = (state.clone(), self.inner.wake.clone(), self.inner.on_failure.clone());
            let (client, detect_stalls) = {
                let (_runtime, sink, wake) = (self.inner.runtime.enter(), sink.clone(), wake.clone());
                stalls::detect_stalls(client, move |is_stalled| {
                    let runs = lock(&sink).set_stalled(is_stalled);
                    runs.iter().for_each(&*wake);
                })
            };
            let api = kind.api(client, namespace);
            let types = TypeMeta { api_version: kind.resource.api_version.clone(), kind: kind.resource.kind.clone() };
            let page_size = self.inner.clients.impersonates().then_some(OPERATOR_CLUSTER_PAGE_SIZE);
            let restart = self.inner.restart.clone();
            let work = async move {
                let list_requested = lock(&sink).list_requested.clone();
                loop {
                    let selection = WatchSelector { page_size, lists_after_outage: true, ..WatchSelector::default() };
                    let followed = watch_objects(api.clone(), selection, |event| {
                        if let Err(failure) = &event {
                            tracing::debug!(reason = %failure.class.reason(), error = %failure, kind = types.kind, "watch failed; restarting it");
                            on_failure("shared", failure);
                        }
                        let runs = lock(&sink).handle_event(event, &types);
                        for run in &runs {
                            wake(run);
                        }
                    });
                    tokio::select! {
                        biased;
                        () = wait_for_restart(&restart, &sink) => tracing::debug!(kind = types.kind, "outage ended; restarting watch"),
                        () = wait_until_behind(&sink) => tracing::debug!(kind = types.kind, "watch fell behind; restarting it"),
                        () = list_requested.notified() => {}
                        () = followed => {}
                    }
                }
            };
            let work = futures::future::join(work, detect_stalls);
            let task = self.inner.runtime.spawn(NAMESPACE.scope(account.namespace.clone(), work));
            let task = AbortOnDrop(task.abort_handle());
            SharedWatch { state, leases: 0, idle_since: None, _task: task, _permit: permit }
        });
        watch.leases += 1;
        watch.idle_since = None;
        let state = watch.state.clone();
        drop(shared);
        let mut locked = lock(&state);
        let (watch_existed, id) = (!is_new && locked.has_started(), locked.add_lease(run, name));
        drop(locked);
        Ok(Lease { watches: Arc::downgrade(&self.inner), key, id, name: name.to_owned(), state, watch_existed })
    }

    /// Updates the watches with a response of the API server. Until a watch has reported the same state, its leases and listings return
    /// the state of the response, regardless of their service account. So no condition is evaluated on an object that is older than a
    /// write (S13).
    pub fn assume(&self, kind: &Kind, namespace: &str, name: &str, answer: ResponseState<'_>) {
        let (resource, namespace) = (&kind.resource, kind.effective_namespace(namespace));
        let is_affected = |key: &WatchKey| {
            let ApiResource { group, plural, .. } = &key.resource;
            (group, plural, key.namespace.as_deref()) == (&resource.group, &resource.plural, namespace)
        };
        let watches: Vec<_> = lock(&self.inner.watches)
            .iter()
            .filter(|(key, _)| is_affected(key))
            .map(|(key, watch)| (key.clone(), watch.state.clone()))
            .collect();
        let mut runs = Vec::new();
        for (key, state) in watches {
            let ApiResource { api_version, kind, .. } = &key.resource;
            let answer = match answer {
                // The watch will report the object in another version of its API.
                ResponseState::Object(object) if *api_version != resource.api_version => {
                    ResponseState::Version(object.metadata.resource_version.as_deref().unwrap_or_default())
                }
                answer => answer,
            };
            let types = TypeMeta { api_version: api_version.clone(), kind: kind.clone() };
            runs.append(&mut lock(&state).assume(name, answer, &types));
        }
        for run in &runs {
            (self.inner.wake)(run);
        }
    }

    /// Restarts all watches. After an outage, their connections can be dead without an error.
    pub(super) fn restart(&self) {
        let states: Vec<_> = lock(&self.inner.watches).values().map(|watch| watch.state.clone()).collect();
        for state in states {
            lock(&state).record_outage();
        }
        self.inner.restart.notify_waiters();
    }

    /// Returns whether both objects watch the same cluster.
    pub fn is_same_cluster(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Watches all objects of a kind in a namespace. The watch is shared with [`lease`](Self::lease).
    ///
    /// # Errors
    ///
    /// Returns an error in the same cases as [`lease`](Self::lease).
    pub fn list(&self, account: &Account, kind: &Kind, namespace: &str) -> Result<Listing, ApiFailure> {
        let lease = self.acquire(account, kind, namespace, "", None)?;
        let changes = lock(&lease.state).changes.subscribe();
        Ok(Listing { lease, changes })
    }

    /// Returns the number of open watches.
    pub fn len(&self) -> usize {
        lock(&self.inner.watches).len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Waits for a restart that is requested between two lists. On a slow cluster, each check requests a restart, so a long list would never
/// finish. A list can't hang, because each of its requests has a deadline.
async fn wait_for_restart(restart: &Notify, state: &Mutex<WatchState>) {
    restart.notified().await;
    while lock(state).is_listing() {
        restart.notified().await;
    }
}

impl Lease {
    /// Returns the state of the leased object.
    pub fn lookup(&self) -> Lookup {
        lock(&self.state).lookup(&self.name)
    }

    /// Returns whether the watch has not caught up after its start or after a failure. The watch wakes the run when it has caught up.
    pub fn is_outdated(&self) -> bool {
        let state = lock(&self.state);
        state.is_outdated() && !state.lacks_kind()
    }

    /// Returns whether the API server has responded that the kind does not exist.
    pub fn lacks_kind(&self) -> bool {
        lock(&self.state).lacks_kind()
    }

    /// Returns the memory that the leased object takes after [`lookup`](Self::lookup), in bytes.
    pub fn object_bytes(&self) -> usize {
        lock(&self.state).object_bytes(&self.name)
    }

    /// Returns whether the connection to the cluster is still in use. It is replaced when the credentials change.
    pub fn is_alive(&self) -> bool {
        self.watches.strong_count() > 0
    }

    /// Returns whether the watch existed before the lease. Its state can then be older than changes by other clients.
    pub const fn watch_existed(&self) -> bool {
        self.watch_existed
    }

    /// Returns the name of the leased object.
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Some(inner) = self.watches.upgrade() else { return };
        let mut state = lock(&self.state);
        state.remove_lease(self.id, &self.name);
        let has_never_succeeded = state.failure.is_some() && !state.synced;
        drop(state);
        let mut shared = lock(&inner.watches);
        let Some(watch) = shared.get_mut(&*self.key) else { return };
        watch.leases -= 1;
        if watch.leases > 0 {
            return;
        }
        if has_never_succeeded {
            // The next lease should start a new watch.
            shared.remove(&*self.key);
            return;
        }
        watch.idle_since = Some(Instant::now());
        drop(shared);
        let (watches, key) = (self.watches.clone(), self.key.clone());
        inner.runtime.spawn(async move {
            tokio::time::sleep(IDLE_TIMEOUT).await;
            let Some(inner) = watches.upgrade() else { return };
            let mut shared = lock(&inner.watches);
            // A new lease clears `idle_since`, and its end starts another timeout.
            let idle_since = shared.get(&key).and_then(|watch| watch.idle_since);
            if idle_since.is_some_and(|since| since.elapsed() >= IDLE_TIMEOUT) {
                shared.remove(&key);
            }
        });
    }
}

/// All objects of a kind in a namespace. The watch can close when the listing is dropped.
pub struct Listing {
    lease: Lease,
    changes: watch::Receiver<u64>,
}

impl Listing {
    /// Returns the objects without managed fields, or `None` until the list is complete.
    ///
    /// # Errors
    ///
    /// Returns the message of the API server if the objects can't be watched.
    pub fn objects(&self) -> Result<Option<Vec<Arc<DynamicObject>>>, String> {
        lock(&self.lease.state).objects()
    }

    /// Returns whether the watch has failed or stalled, and has not caught up yet. For some seconds, it still returns the last known state.
    pub fn is_interrupted(&self) -> bool {
        lock(&self.lease.state).is_interrupted()
    }

    /// Returns whether the watch is interrupted because the API server fails or hangs.
    pub fn has_outage(&self) -> bool {
        lock(&self.lease.state).has_outage()
    }

    /// Returns the memory of the objects, in bytes.
    pub fn bytes(&self) -> usize {
        lock(&self.lease.state).bytes()
    }

    /// Returns whether the listing uses the given watches. They are replaced when the credentials change.
    pub fn belongs_to(&self, watches: &Watches) -> bool {
        self.lease.watches.ptr_eq(&Arc::downgrade(&watches.inner))
    }

    /// Waits for a change since the last call.
    pub async fn changed(&mut self) {
        if self.changes.changed().await.is_err() {
            // The sender was dropped with the watch, so there are no further changes.
            std::future::pending::<()>().await;
        }
    }
}

/// Returns when a watch has not reported a response of the API server for [`CATCH_UP_TIMEOUT`].
async fn wait_until_behind(state: &Mutex<WatchState>) {
    let (began, added) = (Instant::now(), lock(state).assumption_added());
    loop {
        let behind_since = lock(state).behind_since();
        match behind_since.map(|since| since.max(began) + CATCH_UP_TIMEOUT) {
            None => added.notified().await,
            Some(due) if due <= Instant::now() => return,
            Some(due) => tokio::time::sleep_until(due).await,
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, thread};

    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::{Client, client::Body};
    use tower::BoxError;

    use super::{super::WakeupKind, *};

    /// The watches of a tenant can have many large objects. Work on them locks the state of the watch.
    #[tokio::test]
    async fn busy_watch_of_one_tenant_does_not_block_others() {
        let silent = |_: http::Request<Body>| std::future::pending::<Result<http::Response<Body>, BoxError>>();
        let clients = ImpersonatingClients::without_impersonation(&Client::new(tower::service_fn(silent), "default"));
        let (wake, on_failure): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
        let watches = Watches::new(clients, wake, on_failure);
        let resource = ApiResource::erase::<ConfigMap>(&());
        let kind = Kind { resource, namespaced: true, watchable: true, scalable: false };
        let lease = |namespace: &str| {
            let [namespace, name, uid] = [namespace, "run", "uid"].map(str::to_owned);
            let account = Account { namespace: namespace.clone(), name: "soak".into() };
            let run = RunRef { kind: WakeupKind::Run, namespace: namespace.clone(), name, uid };
            watches.lease(&account, &kind, &namespace, "object", run).unwrap()
        };
        let (busy, unused) = (lease("attacker"), lease("attacker"));
        let state = lock(&busy.state);
        let (sender, receiver) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(|| watches.assume(&kind, "attacker", "object", ResponseState::Version("1")));
            scope.spawn(|| drop(lease("attacker")));
            scope.spawn(|| drop(unused));
            thread::sleep(Duration::from_millis(100));
            scope.spawn(|| {
                drop(lease("victim"));
                sender.send(())
            });
            let response = receiver.recv_timeout(Duration::from_secs(5));
            drop(state);
            assert!(response.is_ok(), "the victim waits for the watch of the attacker");
        });
    }
}
