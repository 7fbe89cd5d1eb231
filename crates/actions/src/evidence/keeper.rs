//! Reads the selected pods at a failure and at their deletion, because they can be gone when the section ends.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use chrono::{DateTime, SubsecRound, Utc};
use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, ResourceExt,
    api::{DynamicObject, LogParams},
};
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle, time::timeout};

use super::{DistinctLines, Kept, MAX_PODS, SystemPods, current, describe_pod, is_of_system, previous, secret_names};
use soak_api::{records::PodContainerRecord, spec::owner::PodFilter};
use soak_limits::{clock, fair, memory::CacheMemory};
use soak_net::cluster::{
    Cluster,
    client::Account,
    kinds::{group_version_kind, uid},
    watches::Listing,
};

/// Maximum time for which the log of a terminating pod is followed.
const FOLLOW_TIME: Duration = Duration::from_mins(1);

/// Pods of one selection, and their place.
pub struct Selection {
    /// Client of the run's service account.
    pub client: Client,
    /// Valid name of a namespace.
    pub namespace: String,
    pub filter: PodFilter,
}

/// Task that keeps the evidence of one selection. Dropping this value stops it.
pub struct Keeper {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

struct Shared {
    selection: Selection,
    /// Start of the section.
    since: DateTime<Utc>,
    kept: Mutex<(Kept, CacheMemory)>,
    failures: Notify,
}

impl Keeper {
    /// Starts the task. Without the permission to watch the pods, it reads them only at failures.
    pub fn start(selection: Selection, cluster: Cluster, account: Account, since: DateTime<Utc>) -> Self {
        let kept = Mutex::new((Kept::default(), CacheMemory::optional(&account.namespace)));
        let shared = Arc::new(Shared { selection, since, kept, failures: Notify::new() });
        let own = shared.clone();
        let task = fair::spawn(async move {
            tokio::join!(own.keep_at_failures(), own.keep_deleted(cluster, &account));
        });
        Self { shared, task }
    }

    /// Reads all pods now.
    pub fn report_failure(&self) {
        self.shared.failures.notify_one();
    }

    /// Returns the evidence so far.
    pub fn kept(&self) -> Kept {
        self.shared.kept.lock().0.clone()
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    async fn keep_at_failures(&self) {
        loop {
            self.failures.notified().await;
            let at = clock::now().trunc_subsecs(3);
            // The end of the section reads the pods again, and reports the problems.
            let Ok(pods) = SystemPods::list(&self.selection).await else { continue };
            let mut records = pods.describe(MAX_PODS, self.since, &mut Vec::new()).await;
            for record in &mut records {
                record.at = Some(at);
            }
            let events = pods.events(self.since, &BTreeSet::new()).await.unwrap_or_default();
            self.change(pods.secret_names(), |kept| kept.add_failure(records, events));
        }
    }

    async fn keep_deleted(&self, cluster: Cluster, account: &Account) {
        let Some(mut listing) = self.watch(cluster, account).await else { return };
        let mut seen = BTreeSet::new();
        let mut followers = FuturesUnordered::new();
        while let Ok(pods) = listing.objects() {
            for pod in pods.into_iter().flatten() {
                let is_selected = self.selection.filter.matches(&pod.metadata) && is_of_system(&pod);
                let is_terminating = pod.metadata.deletion_timestamp.is_some();
                if is_selected && is_terminating && seen.len() < MAX_PODS && seen.insert(uid(&*pod).to_owned()) {
                    followers.push(self.follow(pod));
                }
            }
            tokio::select! {
                () = listing.changed() => {}
                Some(()) = followers.next() => {}
            }
        }
    }

    /// Releases the cluster, which would keep its connection open after a change of the credentials.
    async fn watch(&self, cluster: Cluster, account: &Account) -> Option<Listing> {
        let kind = cluster.kinds.get(&self.selection.client, &group_version_kind("v1", "Pod")).await.ok()?;
        cluster.watches.list(account, &kind, &self.selection.namespace).ok()
    }

    /// Reads the logs of a terminating pod until their ends.
    async fn follow(&self, pod: Arc<DynamicObject>) {
        let api: Api<Pod> = Api::namespaced(self.selection.client.clone(), &self.selection.namespace);
        let mut record = describe_pod(&pod);
        record.at = Some(clock::now().trunc_subsecs(3));
        let name = pod.name_any();
        join_all(record.containers.iter_mut().map(|container| follow_logs(&api, &name, container, self.since))).await;
        self.change(secret_names(&pod).collect(), |kept| kept.add_deleted(record));
    }

    /// Changes the evidence, unless the namespace has no memory for it.
    fn change(&self, secret_names: BTreeSet<String>, change: impl FnOnce(&mut Kept)) {
        let (kept, memory) = &mut *self.kept.lock();
        let mut new = kept.clone();
        change(&mut new);
        new.secret_names.extend(secret_names);
        if memory.resize(new.bytes()).is_ok() {
            *kept = new;
        }
    }
}

/// Adds the logs of a container. The lines so far remain if it doesn't end in time.
async fn follow_logs(api: &Api<Pod>, pod: &str, container: &mut PodContainerRecord, since: DateTime<Utc>) {
    let mut log = DistinctLines::default();
    let mut previous_log = DistinctLines::default();
    let read_previous = async {
        if !container.last_state.is_empty() {
            _ = previous_log.read(api, pod, previous(&container.name), None).await;
        }
    };
    let params = LogParams { follow: true, ..current(&container.name) };
    _ = timeout(FOLLOW_TIME, async { tokio::join!(log.read(api, pod, params, Some(since)), read_previous) }).await;
    container.log = log.into_text();
    container.previous_log = previous_log.into_text();
}
