//! Connections of a run to other clusters.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use soak_api::checkpoint::{ClusterObservation, TrackedObject, is_same_cluster};
use soak_net::cluster::{
    Cluster, RunRef,
    client::Account,
    connections::{Clusters, KubeconfigRef, RemoteLease, RunClusters},
};
use soak_plan::{Plan, run::ClusterPlan};

/// Maximum number of connections that a run keeps after their kubeconfigs have changed.
const MAX_PREVIOUS_CLUSTERS: usize = 16;

/// Connections of one run.
#[derive(Default)]
pub struct Connections(Mutex<ConnectionState>);

/// State of the connections, with the digest of the spec that names them.
#[derive(Default)]
struct ConnectionState {
    digest: String,
    operator_cluster_names: BTreeSet<String>,
    leases: BTreeMap<String, RemoteLease>,
    /// Clusters that the run has used, by identity. A connection outlives its Secret, so that the run can delete the
    /// objects that it created there.
    used_clusters: BTreeMap<String, Cluster>,
    /// Health of each connection at the last check.
    last_health: Vec<(bool, String)>,
}

impl Connections {
    /// Connects the run to the clusters that its spec names, and to clusters on which it created objects with an
    /// earlier spec.
    pub fn connect(
        &self,
        clusters: &Clusters,
        plan: &Plan,
        account: &Account,
        run: &RunRef,
        tracked_objects: &[TrackedObject],
    ) {
        let mut state = self.0.lock();
        let uses_secrets = tracked_objects.iter().any(|object| !object.secret.is_empty());
        let needs_none = state.digest.is_empty() && plan.clusters.items.is_empty() && !uses_secrets;
        if needs_none || state.digest == plan.digest {
            return;
        }
        state.digest.clone_from(&plan.digest);
        let lease = |target: &ClusterPlan| {
            let secret = target.secret_ref.as_ref()?;
            let at = KubeconfigRef { secret: secret.name.clone(), key: secret.key.clone() };
            Some((target.name.clone(), clusters.lease(account, &at, run, target.runs_pods)))
        };
        let earlier = |object: &TrackedObject| {
            let (secret, key) = object.secret.split_once('/')?;
            let named =
                |target: &ClusterPlan| target.secret_ref.as_ref().is_some_and(|it| it.name == secret && it.key == key);
            if object.cluster_id.is_empty() || plan.clusters.items.iter().any(named) {
                return None;
            }
            let at = KubeconfigRef { secret: secret.to_owned(), key: key.to_owned() };
            Some((object.cluster_id.clone(), clusters.lease(account, &at, run, false)))
        };
        let targets = &plan.clusters.items;
        state.operator_cluster_names =
            targets.iter().filter(|target| target.secret_ref.is_none()).map(|target| target.name.clone()).collect();
        state.leases = targets.iter().filter_map(lease).chain(tracked_objects.iter().filter_map(earlier)).collect();
    }

    /// Requests a check of a cluster, after which the connection wakes the run.
    pub fn request_check(&self, name: &str) {
        if let Some(cluster) = self.0.lock().leases.get(name).and_then(RemoteLease::cluster) {
            cluster.check_connection();
        }
    }

    /// Closes the connections.
    pub fn disconnect(&self) {
        *self.0.lock() = ConnectionState::default();
    }

    /// Returns whether the health of a connection has changed since the last call.
    pub fn update_health(&self, clusters: &RunClusters) -> bool {
        let health: Vec<_> =
            clusters.remote_clusters.values().map(|(_, health)| (health.reachable, health.message.clone())).collect();
        let mut state = self.0.lock();
        let has_changed = state.last_health != health;
        state.last_health = health;
        has_changed
    }

    /// Returns the clusters that the run can currently use.
    pub fn clusters(&self, clusters: &Clusters) -> RunClusters {
        let mut state = self.0.lock();
        let remotes = state.leases.iter().map(|(name, lease)| (name.clone(), (lease.cluster(), lease.health())));
        let remotes: BTreeMap<String, (Option<Cluster>, ClusterObservation)> = remotes.collect();
        let mut former = std::mem::take(&mut state.used_clusters);
        for cluster in remotes.values().filter_map(|(cluster, _)| cluster.as_ref()) {
            let identity = cluster.identity.to_string();
            former.retain(|known, _| !is_same_cluster(known, &identity));
            state.used_clusters.insert(identity, cluster.clone());
        }
        let former: BTreeMap<_, _> = former.into_iter().take(MAX_PREVIOUS_CLUSTERS).collect();
        state.used_clusters.extend(former.clone());
        let own_names = state.operator_cluster_names.clone();
        RunClusters {
            operator_cluster: clusters.operator_cluster().clone(),
            operator_cluster_names: own_names,
            remote_clusters: remotes,
            previous_clusters: former,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kube::{Client, client::Body};
    use serde_json::json;
    use tower::BoxError;

    use super::*;
    use soak_net::{cluster::WakeupKind, networks::Networks};

    /// Returns a client whose server never responds.
    fn client() -> Client {
        let answer = |_: http::Request<Body>| std::future::pending::<Result<http::Response<Body>, BoxError>>();
        Client::new(tower::service_fn(answer), "default")
    }

    #[tokio::test]
    async fn objects_are_found_on_original_cluster_after_kubeconfig_change() {
        let (wake, failed): (soak_net::cluster::Wake, soak_net::cluster::OnWatchFailure) =
            (Arc::new(|_| {}), Arc::new(|_, _| {}));
        let remote = |identity: &str| Cluster::new_remote((&client(), identity, &Arc::default()), "n", &wake, &failed);
        let own = Cluster::start(&client(), None, &wake, &failed);
        let clusters = Clusters::new(own, wake.clone(), failed.clone(), Networks::default());
        let account = Account { namespace: "n".into(), name: "soak".into() };
        let run = RunRef { kind: WakeupKind::Run, namespace: "n".into(), name: "r".into(), uid: "u".into() };
        let at = KubeconfigRef { secret: "hub".into(), key: "kubeconfig".into() };
        let lease = clusters.lease(&account, &at, &run, false);
        assert_eq!(lease.health().reason, "Connecting", "the status keeps its last result until the first response");

        let connections = Connections::default();
        connections.0.lock().leases.insert("hub".into(), lease);
        let publish = |cluster: Option<Cluster>| {
            connections.0.lock().leases["hub"].set_cluster(cluster);
            connections.clusters(&clusters)
        };
        let on = |clusters: &RunClusters, identity: &str| {
            clusters
                .get_by_identity("hub", identity)
                .map(|cluster| cluster.identity.to_string())
                .map_err(|failure| failure.message)
        };
        let first = publish(Some(remote("uid:1")));
        assert_eq!([on(&first, ""), on(&first, "uid:1")], [Ok("uid:1".into()), Ok("uid:1".into())]);
        let second = publish(Some(remote("uid:2")));
        assert_eq!([on(&second, ""), on(&second, "uid:1")], [Ok("uid:2".into()), Ok("uid:1".into())]);
        let none = publish(None);
        assert!(on(&none, "").is_err(), "nothing new starts without the Secret");
        assert_eq!([on(&none, "uid:1"), on(&none, "uid:2")], [Ok("uid:1".into()), Ok("uid:2".into())]);
        assert!(on(&second, "uid:3").is_err_and(|message| message.contains("now refers to another cluster")));
        let kept = (3..100).map(|number| publish(Some(remote(&format!("uid:{number}")))).previous_clusters.len());
        assert_eq!(kept.max(), Some(MAX_PREVIOUS_CLUSTERS), "a tenant can change the kubeconfig in a loop");
        connections.disconnect();
        assert!(connections.clusters(&clusters).previous_clusters.is_empty());
    }

    #[tokio::test]
    async fn rerun_with_other_secret_connects_to_cluster_of_tracked_object() {
        let (wake, failed): (soak_net::cluster::Wake, soak_net::cluster::OnWatchFailure) =
            (Arc::new(|_| {}), Arc::new(|_, _| {}));
        let own = Cluster::start(&client(), None, &wake, &failed);
        let clusters = Clusters::new(own, wake.clone(), failed.clone(), Networks::default());
        let account = Account { namespace: "n".into(), name: "soak".into() };
        let run = RunRef { kind: WakeupKind::Run, namespace: "n".into(), name: "r".into(), uid: "u".into() };
        let _leases = [("old", "uid:1"), ("new", "uid:2")].map(|(secret, identity)| {
            let at = KubeconfigRef { secret: secret.into(), key: "kubeconfig".into() };
            let lease = clusters.lease(&account, &at, &run, false);
            lease.set_cluster(Some(Cluster::new_remote((&client(), identity, &Arc::default()), "n", &wake, &failed)));
            lease
        });
        let spec = json!({
            "serviceAccountName": "soak", "cycles": 1,
            "clusters": [{"name": "hub", "kubeconfigSecretRef": {"name": "new"}}],
            "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
        });
        let plan = Plan::parse(&serde_json::from_value(spec).unwrap()).unwrap();
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "name": "a", "deleteAfter": "Run",
            "cluster": "hub", "clusterId": "uid:1", "secret": "old/kubeconfig",
        });
        let connections = Connections::default();
        connections.connect(&clusters, &plan, &account, &run, &[serde_json::from_value(object).unwrap()]);
        let connected = connections.clusters(&clusters);
        assert_eq!(&*connected.get("hub").unwrap().identity, "uid:2");
        assert_eq!(&*connected.get_by_identity("hub", "uid:1").unwrap().identity, "uid:1");
    }
}
