//! Cache of the pods that runs have created.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock, PoisonError, Weak},
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use kube::{Api, Client, runtime::watcher::Event};
use tokio::task::AbortHandle;

use super::{
    OnWatchFailure, RunRef, Wake,
    error::{ApiFailure, Class},
    heartbeat,
    pod_summary::{WatchedPod, find_run},
    stalls::detect_stalls,
    watch_loop::{WatchSelector, watch_objects},
};
use soak_api::{names::label, outages::Outages};
use soak_limits::{
    clock,
    fair::{self, NAMESPACE},
    log_limit::LogLimit,
    memory::CacheMemory,
};

pub use super::pod_summary::{ContainerCommand, ContainerState, ContainerSummary, PodCondition, PodSummary};

/// Time for which a deleted pod is remembered, so that its step can still read the result. Its memory counts towards the share of its
/// namespace.
const DELETED_POD_TTL: Duration = Duration::from_mins(10);
/// Interval at which deleted pods are removed. Each time, the operator has to check all pods.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(1);
/// Interval at which the readiness of an unreachable API server is checked.
const READY_INTERVAL: Duration = Duration::from_secs(1);

/// Namespace and UID of a run. The namespace is included, because a pod of another tenant can name any run as its owner.
type RunKey = (String, String);

struct CachedPod {
    summary: Arc<PodSummary>,
    /// Memory that counts towards the share of the run's namespace.
    memory: CacheMemory,
    /// Time at which the watch reported the deletion.
    deleted_at: Option<Instant>,
    /// Whether the pod was reported since the start of the latest list.
    is_listed: bool,
}

#[derive(Default)]
struct PodIndex {
    synced: bool,
    /// Watched namespace of another cluster. `None` for the operator's cluster.
    remote_namespace: Option<String>,
    /// Pods by their run and their UID.
    runs: BTreeMap<RunKey, BTreeMap<String, CachedPod>>,
    /// Time at which deleted pods are removed next.
    next_expiry: Option<Instant>,
    /// Whether the API server is unreachable. A task waits until it is ready again.
    is_unreachable: bool,
    /// Outages of the API server.
    outages: Outages,
    /// Number of times that the API server was ready again after an outage.
    recoveries: tokio::sync::watch::Sender<u64>,
}

/// Pods of all runs in a cluster.
#[derive(Clone)]
pub struct PodCache {
    index: Arc<Mutex<PodIndex>>,
    watch: Arc<PodWatch>,
}

/// Parameters of the watch, and its task after the start.
struct PodWatch {
    api: Api<WatchedPod>,
    wake: Wake,
    on_failure: OnWatchFailure,
    task: OnceLock<AbortOnDrop>,
}

pub(super) struct AbortOnDrop(pub(super) AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl PodCache {
    /// Watches the pods with the label `soak.dev/run-uid` in one or all namespaces. The watch ends when the last clone is dropped. Must be
    /// called within a Tokio runtime.
    ///
    /// `wake` is called for each change of a pod that belongs to a run, and `on_failure` for each failure of the watch.
    pub fn start(client: &Client, namespace: Option<&str>, wake: Wake, on_failure: OnWatchFailure) -> Self {
        let api: Api<WatchedPod> =
            namespace.map_or_else(|| Api::all(client.clone()), |namespace| Api::namespaced(client.clone(), namespace));
        let pods = Self::new(api, wake, on_failure, None);
        pods.ensure_watch();
        pods
    }

    /// Creates a cache for a namespace of another cluster. The watch starts with [`ensure_watch`](Self::ensure_watch).
    pub fn new_remote(client: &Client, namespace: &str, wake: Wake, on_failure: OnWatchFailure) -> Self {
        Self::new(Api::namespaced(client.clone(), namespace), wake, on_failure, Some(namespace.to_owned()))
    }

    fn new(api: Api<WatchedPod>, wake: Wake, on_failure: OnWatchFailure, remote: Option<String>) -> Self {
        let index = Arc::new(Mutex::new(PodIndex { remote_namespace: remote, ..PodIndex::default() }));
        Self { index, watch: Arc::new(PodWatch { api, wake, on_failure, task: OnceLock::new() }) }
    }

    /// Starts the watch if it has not started.
    pub fn ensure_watch(&self) {
        let PodWatch { api, wake, on_failure: failed, task } = &*self.watch;
        task.get_or_init(|| {
            let (api, wake, failed, sink) = (api.clone(), wake.clone(), failed.clone(), self.index.clone());
            // The operator's own watch is not limited by the share of a namespace.
            let namespace = lock(&sink).remote_namespace.clone();
            let work = watch(api, wake, failed, sink);
            let task = match namespace {
                Some(namespace) => tokio::spawn(NAMESPACE.scope(namespace, work)),
                None => tokio::spawn(work),
            };
            AbortOnDrop(task.abort_handle())
        });
    }

    /// Returns whether the first list of pods is complete.
    pub fn is_synced(&self) -> bool {
        lock(&self.index).synced
    }

    /// Returns the end of the last interruption of watches, which can be in the future. During an outage, the time advances every few seconds.
    pub fn interrupted_at(&self) -> Option<DateTime<Utc>> {
        self.outages().ended_at()
    }

    /// Returns the periods in which the API server didn't answer or the operator was paused.
    pub fn outages(&self) -> Outages {
        let mut index = lock(&self.index);
        index.outages.remove_future(clock::now());
        let mut outages = clock::pauses().and(&index.outages);
        if index.remote_namespace.is_none() {
            outages = outages.and(&heartbeat::full_etcd());
        }
        outages
    }

    /// Records interruptions while the API server hangs, denies all requests or can't reach etcd. Never returns.
    /// `on_version` gets the version of the server after each check.
    pub async fn detect_interruptions(self, on_version: impl Fn(String)) {
        let client = self.watch.api.clone().into_client();
        heartbeat::run(&client, on_version, |check| lock(&self.index).outages.add_failure(check)).await;
    }

    /// Returns a counter that changes each time the API server is ready again after an outage.
    pub fn subscribe_to_recoveries(&self) -> tokio::sync::watch::Receiver<u64> {
        lock(&self.index).recoveries.subscribe()
    }

    /// Returns the existing pods of a run.
    pub fn pods_of_run(&self, namespace: &str, run_uid: &str) -> Vec<Arc<PodSummary>> {
        lock(&self.index).pods_of_run(namespace, run_uid).filter(|pod| !pod.is_deleted).cloned().collect()
    }

    /// Returns a pod of a run by its name. Deleted pods are remembered for some minutes.
    pub fn find(&self, namespace: &str, run_uid: &str, name: &str) -> Option<Arc<PodSummary>> {
        let index = lock(&self.index);
        let pods = index.pods_of_run(namespace, run_uid).filter(|pod| pod.name == name);
        pods.min_by_key(|pod| pod.is_deleted).cloned()
    }
}

async fn watch(api: Api<WatchedPod>, wake: Wake, on_failure: OnWatchFailure, index: Arc<Mutex<PodIndex>>) {
    let streamed = lock(&index).remote_namespace.is_none();
    let selection = WatchSelector { labels: Some(label::RUN_UID.into()), streamed, ..WatchSelector::default() };
    let client = api.clone().into_client();
    let (watch_client, detect) =
        detect_stalls(client.clone(), |_| lock(&index).outages.add_slow_answer(clock::now()..clock::now()));
    let api = match api.namespace() {
        Some(namespace) => Api::namespaced(watch_client, namespace),
        None => Api::all(watch_client),
    };
    let watch = watch_objects(api, selection, |event| {
        if event.as_ref().is_err_and(|failure| failure.class == Class::Transient) {
            lock(&index).outages.add_failure(clock::now()..clock::now());
            if !std::mem::replace(&mut lock(&index).is_unreachable, true) {
                fair::spawn(wait_for_recovery(client.clone(), Arc::downgrade(&index)));
            }
        }
        let changed = match event {
            Ok(event) => lock(&index).handle_event(event, Instant::now()),
            Err(failure) => {
                // The status of a run shows whether another cluster responds.
                if streamed {
                    log_failure(&failure);
                }
                on_failure("pods", &failure);
                Vec::new()
            }
        };
        for run in &changed {
            wake(run);
        }
    });
    tokio::join!(watch, detect);
}

/// Waits until the API server is ready after an outage, and updates `recoveries`. A watch can resume without an event. Returns when the
/// index is dropped, because another cluster may never return.
async fn wait_for_recovery(client: Client, index: Weak<Mutex<PodIndex>>) {
    let ready = || async {
        let request = http::Request::get("/readyz").body(Vec::new()).map_err(kube::Error::HttpError)?;
        client.request_text(request).await
    };
    while ready().await.is_err() {
        tokio::time::sleep(READY_INTERVAL).await;
        if index.strong_count() == 0 {
            return;
        }
    }
    let Some(index) = index.upgrade() else { return };
    let mut index = lock(&index);
    index.is_unreachable = false;
    index.recoveries.send_modify(|returns| *returns += 1);
}

fn lock(index: &Mutex<PodIndex>) -> std::sync::MutexGuard<'_, PodIndex> {
    index.lock().unwrap_or_else(PoisonError::into_inner)
}

fn run_key(pod: &PodSummary) -> RunKey {
    (pod.namespace.clone(), pod.run.uid.clone())
}

fn log_failure(failure: &ApiFailure) {
    tracing::warn!(reason = %failure.class.reason(), error = %failure, "pod watch failed; restarting it");
}

impl PodIndex {
    /// Returns the existing and the deleted pods of a run.
    fn pods_of_run(&self, namespace: &str, run_uid: &str) -> impl Iterator<Item = &Arc<PodSummary>> {
        let pods = self.runs.get(&(namespace.to_owned(), run_uid.to_owned()));
        pods.into_iter().flat_map(BTreeMap::values).map(|pod| &pod.summary)
    }

    /// Updates the index with an event. Returns the runs whose pods have changed.
    fn handle_event(&mut self, event: Event<WatchedPod>, now: Instant) -> Vec<RunRef> {
        self.remove_expired(now);
        match event {
            Event::Init => {
                self.runs.values_mut().flat_map(BTreeMap::values_mut).for_each(|pod| pod.is_listed = false);
                Vec::new()
            }
            Event::InitApply(pod) | Event::Apply(pod) => {
                self.summarize(pod).and_then(|pod| self.insert(pod, None)).into_iter().collect()
            }
            Event::Delete(pod) => self.summarize(pod).and_then(|pod| self.mark_deleted(pod, now)).into_iter().collect(),
            Event::InitDone => {
                self.synced = true;
                let missing: Vec<PodSummary> = self
                    .runs
                    .values()
                    .flat_map(BTreeMap::values)
                    .filter(|pod| !pod.summary.is_deleted && !pod.is_listed)
                    .map(|pod| PodSummary::clone(&pod.summary))
                    .collect();
                missing.into_iter().filter_map(|pod| self.mark_deleted(pod, now)).collect()
            }
        }
    }

    /// Creates the summary of a pod. A known pod belongs to its run even after `kubectl delete --cascade=orphan` has removed its owner
    /// reference.
    fn summarize(&self, pod: WatchedPod) -> Option<PodSummary> {
        let known = || {
            let run = (pod.metadata.namespace.clone()?, pod.metadata.labels.as_ref()?.get(label::RUN_UID)?.clone());
            Some(self.runs.get(&run)?.get(pod.metadata.uid.as_ref()?)?.summary.run.clone())
        };
        // The API server of a tenant must not wake runs in other namespaces.
        if self.remote_namespace.is_some() && pod.metadata.namespace != self.remote_namespace {
            return None;
        }
        let run = find_run(&pod, self.remote_namespace.is_some()).or_else(known)?;
        PodSummary::from_run_pod(pod, run)
    }

    /// Updates a pod. Returns its run if the pod has changed. If its namespace has no memory left, the pod becomes unknown.
    fn insert(&mut self, mut pod: PodSummary, deleted_at: Option<Instant>) -> Option<RunRef> {
        let (key, run) = (run_key(&pod), pod.run.clone());
        let pods = self.runs.entry(key.clone()).or_default();
        // The kubelet's final delete request overwrites the deletion time. The original time shows whether the deletion ended the container.
        if let Some(known) = pods.get(&pod.uid).map(|it| &it.summary).filter(|it| it.deletion_timestamp.is_some()) {
            (pod.deletion_timestamp, pod.deletion_grace_seconds) =
                (known.deletion_timestamp, known.deletion_grace_seconds);
        }
        if let Some(known) = pods.get_mut(&pod.uid)
            && *known.summary == pod
        {
            known.is_listed = true;
            return None;
        }
        let known = pods.remove(&pod.uid);
        let mut memory = known.map_or_else(|| CacheMemory::for_namespace(&pod.namespace), |known| known.memory);
        if let Err(error) = memory.resize(pod.bytes()) {
            static DROPPED: LogLimit = LogLimit::new();
            if let Some(pods) = DROPPED.count() {
                tracing::warn!(namespace = pod.namespace, pod = pod.name, pods, %error, "dropped the state of a pod");
            }
            if pods.is_empty() {
                self.runs.remove(&key);
            }
        } else {
            pods.insert(pod.uid.clone(), CachedPod { summary: Arc::new(pod), memory, deleted_at, is_listed: true });
        }
        Some(run)
    }

    fn mark_deleted(&mut self, mut pod: PodSummary, now: Instant) -> Option<RunRef> {
        pod.is_deleted = true;
        self.insert(pod, Some(now))
    }

    fn remove_expired(&mut self, now: Instant) {
        if self.next_expiry.is_some_and(|next| now < next) {
            return;
        }
        self.next_expiry = Some(now + EXPIRY_INTERVAL);
        self.runs.retain(|_, pods| {
            pods.retain(|_, pod| pod.deleted_at.is_none_or(|at| now.duration_since(at) <= DELETED_POD_TTL));
            !pods.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{heartbeat::RESPONSE_TIMEOUT, watch_loop::MAX_BACKOFF};
    use kube::client::Body;
    use serde_json::json;
    use tower::BoxError;

    #[tokio::test(start_paused = true)]
    async fn recovery_wait_ends_with_pod_watch() {
        let answer = |_: http::Request<Body>| async { Err::<http::Response<Body>, BoxError>("no connection".into()) };
        let client = Client::new(tower::service_fn(answer), "default");
        let index: Arc<Mutex<PodIndex>> = Arc::default();
        let task = tokio::spawn(wait_for_recovery(client, Arc::downgrade(&index)));
        tokio::time::sleep(READY_INTERVAL * 10).await;
        assert!(!task.is_finished());
        drop(index);
        tokio::time::timeout(READY_INTERVAL * 2, task).await.unwrap().unwrap();
    }

    fn pod(uid: &str, phase: &str) -> WatchedPod {
        serde_json::from_value(json!({
            "metadata": {"name": format!("pod-{uid}"), "namespace": "n", "uid": uid,
                "labels": {"soak.dev/run-uid": "run-1"},
                "ownerReferences": [{"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "name": "r", "uid": "run-1", "controller": true}]},
            "spec": {"containers": [{"name": "main"}]},
            "status": {"phase": phase},
        }))
        .unwrap()
    }

    #[test]
    fn unchanged_pod_does_not_wake_run() {
        let mut index = PodIndex::default();
        let now = Instant::now();
        index.handle_event(Event::Init, now);
        assert_eq!(index.handle_event(Event::InitApply(pod("a", "Pending")), now).len(), 1);
        index.handle_event(Event::InitDone, now);
        assert!(index.synced);
        assert!(index.handle_event(Event::Apply(pod("a", "Pending")), now).is_empty());
        assert_eq!(index.handle_event(Event::Apply(pod("a", "Running")), now)[0].name, "r");
    }

    #[test]
    fn pod_missing_in_new_list_is_remembered_as_deleted() {
        let mut index = PodIndex::default();
        let now = Instant::now();
        index.handle_event(Event::Init, now);
        index.handle_event(Event::InitApply(pod("a", "Running")), now);
        index.handle_event(Event::InitDone, now);
        index.handle_event(Event::Init, now);
        assert_eq!(index.handle_event(Event::InitDone, now).len(), 1);
        assert!(index.pods_of_run("n", "run-1").all(|pod| pod.is_deleted));
        index.handle_event(Event::Apply(pod("b", "Running")), now + DELETED_POD_TTL * 2);
        assert!(index.pods_of_run("n", "run-1").all(|pod| pod.uid == "b"));
    }

    #[test]
    fn orphaned_pod_is_still_tracked() {
        let mut index = PodIndex::default();
        let now = Instant::now();
        index.handle_event(Event::Apply(pod("a", "Running")), now);
        let mut orphan = pod("a", "Succeeded");
        orphan.metadata.owner_references = None;
        assert_eq!(index.handle_event(Event::Apply(orphan.clone()), now)[0].name, "r");
        assert_eq!(index.pods_of_run("n", "run-1").next().unwrap().phase, "Succeeded");
        index.handle_event(Event::Delete(orphan), now);
        assert!(index.pods_of_run("n", "run-1").all(|pod| pod.is_deleted));
    }

    /// Another tenant could otherwise forge the result of a step with a pod of the same name.
    #[test]
    fn pod_in_other_namespace_does_not_belong_to_run() {
        let mut index = PodIndex::default();
        let now = Instant::now();
        index.handle_event(Event::Apply(pod("a", "Running")), now);
        let mut forged = pod("a", "Succeeded");
        (forged.metadata.namespace, forged.metadata.uid) = (Some("attacker".into()), Some("forged".into()));
        index.handle_event(Event::Apply(forged), now);
        let phases: Vec<_> = index.pods_of_run("n", "run-1").map(|pod| pod.phase.as_str()).collect();
        assert_eq!(phases, ["Running"]);
    }

    /// A tenant can create and delete many pods, and its own API server can return any pod.
    #[test]
    fn large_pod_uses_memory_of_its_namespace() {
        let mut large = pod("a", "Running");
        let labels = large.metadata.labels.get_or_insert_default();
        labels.insert(label::PHASE.into(), "test".into());
        labels.extend([label::RUN_ATTEMPT, label::CYCLE, label::STEP_ATTEMPT].map(|name| (name.into(), "1".into())));
        large.metadata.annotations = Some([(label::STEP.into(), "x".repeat(250_000))].into());
        let message = "x".repeat(4_096);
        let container = json!({"name": "c", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": {"terminated": {"exitCode": 0, "message": message}}});
        large.status.init_container_statuses = serde_json::from_value(json!(vec![container; 64])).unwrap();
        let mut index = PodIndex::default();
        index.handle_event(Event::Apply(large), Instant::now());
        let pod = &index.runs[&("n".to_owned(), "run-1".to_owned())]["a"];
        assert!(pod.summary.step_attempt.as_ref().unwrap().step.len() < 1_000);
        assert!(pod.summary.bytes() > 64 * message.len());
        assert!(pod.memory.belongs_to("n"));
    }

    /// The API server of a tenant can report the deletion of a pod any number of times.
    #[test]
    fn repeated_deletion_takes_no_memory() {
        let mut index = PodIndex::default();
        let memory = allocation_counter::measure(|| {
            for _ in 0..1_000 {
                index.handle_event(Event::Apply(pod("a", "Running")), Instant::now());
                index.handle_event(Event::Delete(pod("a", "Running")), Instant::now());
            }
        });
        assert!(memory.bytes_current < 16 << 10, "{memory:?}");
    }

    #[test]
    fn pod_of_empty_objects_takes_little_memory() {
        for list in ["volumes", "containers", "initContainers"] {
            let page =
                format!(r#"{{"metadata": {{}}, "items": [{{"spec": {{"{list}": [{{}}{}]}}}}]}}"#, ",{}".repeat(8_000));
            let memory = allocation_counter::measure(|| {
                let pods: kube::core::ObjectList<WatchedPod> = serde_json::from_str(&page).unwrap();
                assert_eq!(pods.items.len(), 1);
            });
            assert!(memory.bytes_max < 1 << 20, "{list}: {} bytes", memory.bytes_max);
        }
    }

    #[test]
    fn pod_without_owning_run_is_ignored() {
        let mut pod = pod("a", "Running");
        pod.metadata.owner_references = None;
        assert!(PodIndex::default().handle_event(Event::Apply(pod), Instant::now()).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn hanging_server_counts_as_interruption() {
        let hang = |_: http::Request<kube::client::Body>| {
            std::future::pending::<Result<http::Response<kube::client::Body>, tower::BoxError>>()
        };
        let client = Client::new(tower::service_fn(hang), "n");
        let pods = PodCache::new_remote(&client, "n", Arc::new(|_| {}), Arc::new(|_, _| {}));
        assert_eq!(pods.interrupted_at(), None);
        tokio::spawn(pods.clone().detect_interruptions(drop));
        tokio::time::sleep(2 * RESPONSE_TIMEOUT).await;
        assert!(pods.interrupted_at().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn interruption_by_denials_includes_backoff_of_watches() {
        let deny = |_: http::Request<kube::client::Body>| {
            let body = br#"{"kind": "Status", "status": "Failure", "code": 403}"#.to_vec();
            std::future::ready(http::Response::builder().status(403).body(kube::client::Body::from(body)))
        };
        let client = Client::new(tower::service_fn(deny), "n");
        let pods = PodCache::new_remote(&client, "n", Arc::new(|_| {}), Arc::new(|_, _| {}));
        let started = clock::now();
        tokio::spawn(pods.clone().detect_interruptions(drop));
        tokio::time::sleep(2 * MAX_BACKOFF).await;
        assert!(pods.interrupted_at() > Some(started + MAX_BACKOFF / 2));
    }

    #[test]
    fn pod_keeps_time_of_first_deletion() {
        let mut index = PodIndex::default();
        for (end, grace_seconds) in [("1970-01-01T00:00:30Z", 30), ("1970-01-01T00:00:02Z", 0)] {
            let mut deleted = pod("a", "Running");
            deleted.metadata.deletion_timestamp = serde_json::from_value(json!(end)).unwrap();
            deleted.metadata.deletion_grace_period_seconds = Some(grace_seconds);
            index.handle_event(Event::Apply(deleted), Instant::now());
        }
        assert_eq!(index.pods_of_run("n", "run-1").next().unwrap().deletion_requested_at(), Some(DateTime::UNIX_EPOCH));
    }

    #[tokio::test(start_paused = true)]
    async fn unreachable_etcd_counts_as_interruption() {
        let respond = |_: http::Request<Body>| async {
            http::Response::builder().status(500).body(Body::from(b"[-]etcd failed: reason withheld".to_vec()))
        };
        let client = Client::new(tower::service_fn(respond), "n");
        let pods = PodCache::new_remote(&client, "n", Arc::new(|_| {}), Arc::new(|_, _| {}));
        tokio::spawn(pods.clone().detect_interruptions(drop));
        for is_interrupted in [false, true] {
            tokio::time::sleep(RESPONSE_TIMEOUT).await;
            assert_eq!(pods.interrupted_at().is_some(), is_interrupted);
        }
    }
}
