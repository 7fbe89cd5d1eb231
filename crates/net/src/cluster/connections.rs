//! Connections to other clusters. Runs with the same service account and kubeconfig share a connection.
//!
//! The operator reads the Secret with the permissions of the run's service account, and uses the credentials of the kubeconfig on the
//! other cluster. Changed credentials result in a new [`Cluster`], on which all watches have to be started again.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

use super::{
    Cluster, OnWatchFailure, RunRef, Wake, WakeupKind,
    client::Account,
    error::{ApiFailure, Class},
    pods::AbortOnDrop,
    remote,
};
use crate::networks::Networks;
use soak_api::checkpoint::{ClusterObservation, is_same_cluster};
use soak_limits::fair::{self, NAMESPACE};

/// Reference to a kubeconfig.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KubeconfigRef {
    /// Name of the Secret in the namespace of the service account.
    pub secret: String,
    /// Key in the data of the Secret.
    pub key: String,
}

/// State that the task of a connection shares with the runs.
#[derive(Default)]
pub(super) struct ConnectionState {
    pub(super) cluster: Option<Cluster>,
    pub(super) health: ClusterObservation,
    pub(super) needs_pods: bool,
    users: HashMap<String, (usize, RunRef)>,
}

impl ConnectionState {
    /// Returns the runs that use the connection.
    pub(super) fn runs(&self) -> Vec<RunRef> {
        self.users.values().map(|(_, run)| run.clone()).collect()
    }
}

pub(super) type SharedState = Arc<Mutex<ConnectionState>>;

/// Returns a function that wakes only the runs that use the connection. The other cluster can return pods that name any run.
pub(super) fn wake_users(state: &SharedState, wake: Wake) -> Wake {
    let state = Arc::downgrade(state);
    Arc::new(move |run| {
        let user = state.upgrade().and_then(|state| lock(&state).users.get(&run.uid).map(|(_, user)| user.clone()));
        if let Some(user) = user {
            wake(&user);
        }
    })
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct SharedConnection {
    state: SharedState,
    _task: AbortOnDrop,
}

type ConnectionKey = (Account, KubeconfigRef);

struct Inner {
    operator_cluster: Cluster,
    wake: Wake,
    on_failure: OnWatchFailure,
    networks: Networks,
    connections: Mutex<HashMap<ConnectionKey, Weak<SharedConnection>>>,
}

/// The operator's cluster and the connections to other clusters. Clones share the connections.
#[derive(Clone)]
pub struct Clusters(Arc<Inner>);

/// Use of a connection by a run. The connection is closed when the last lease is dropped.
pub struct RemoteLease {
    connection: Arc<SharedConnection>,
    uid: String,
}

impl Clusters {
    /// Returns the operator's cluster without connections to other clusters. `networks` limits the addresses of their API servers.
    pub fn new(operator_cluster: Cluster, wake: Wake, on_failure: OnWatchFailure, networks: Networks) -> Self {
        Self(Arc::new(Inner { operator_cluster, wake, on_failure, networks, connections: Mutex::default() }))
    }

    /// Returns the operator's cluster.
    pub fn operator_cluster(&self) -> &Cluster {
        &self.0.operator_cluster
    }

    /// Connects a run to another cluster. If `pods` is true, the pods of runs are watched there. Must be called within a Tokio runtime.
    pub fn lease(&self, account: &Account, kubeconfig_ref: &KubeconfigRef, run: &RunRef, pods: bool) -> RemoteLease {
        let key = (account.clone(), kubeconfig_ref.clone());
        let mut connections = lock(&self.0.connections);
        connections.retain(|_, connection| connection.strong_count() > 0);
        let connection = connections.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let state = SharedState::new(Mutex::new(ConnectionState {
                health: remote::connecting_health(),
                ..ConnectionState::default()
            }));
            let connection_task = remote::ConnectionTask {
                operator_cluster: self.0.operator_cluster.clone(),
                account: account.clone(),
                kubeconfig_ref: kubeconfig_ref.clone(),
                wake: self.0.wake.clone(),
                on_failure: self.0.on_failure.clone(),
                networks: self.0.networks.clone(),
                state: state.clone(),
                limited_namespace: match run.kind {
                    WakeupKind::Injection => fair::namespace_for_reverts(&account.namespace),
                    WakeupKind::Run => account.namespace.clone(),
                },
            };
            let task = tokio::spawn(NAMESPACE.scope(account.namespace.clone(), connection_task.run()));
            Arc::new(SharedConnection { state, _task: AbortOnDrop(task.abort_handle()) })
        });
        connections.insert(key, Arc::downgrade(&connection));
        drop(connections);
        let mut state = lock(&connection.state);
        state.users.entry(run.uid.clone()).or_insert_with(|| (0, run.clone())).0 += 1;
        state.needs_pods |= pods;
        if let Some(cluster) = state.cluster.as_ref().filter(|_| state.needs_pods) {
            cluster.pods.ensure_watch();
        }
        drop(state);
        RemoteLease { connection, uid: run.uid.clone() }
    }
}

impl RemoteLease {
    pub fn health(&self) -> ClusterObservation {
        lock(&self.connection.state).health.clone()
    }

    /// Returns the cluster if its credentials are known. It may be unreachable.
    pub fn cluster(&self) -> Option<Cluster> {
        lock(&self.connection.state).cluster.clone()
    }
}

/// Functions for the tests of controllers.
#[doc(hidden)]
impl RemoteLease {
    /// Sets the connected cluster.
    #[cfg(any(test, feature = "testing"))]
    pub fn set_cluster(&self, cluster: Option<Cluster>) {
        lock(&self.connection.state).cluster = cluster;
    }

    /// Sets the reason why the connection is unavailable.
    #[cfg(any(test, feature = "testing"))]
    pub fn set_reason(&self, reason: impl Into<soak_api::Reason>) {
        lock(&self.connection.state).health.reason = reason.into();
    }
}

impl Drop for RemoteLease {
    fn drop(&mut self) {
        let mut state = lock(&self.connection.state);
        if let Some((uses, _)) = state.users.get_mut(&self.uid) {
            *uses -= 1;
            if *uses == 0 {
                state.users.remove(&self.uid);
            }
        }
    }
}

/// Clusters of one run by their names in the spec.
#[derive(Clone)]
pub struct RunClusters {
    pub operator_cluster: Cluster,
    /// Names in the spec that refer to the operator's cluster.
    pub operator_cluster_names: BTreeSet<String>,
    /// Other clusters by their names in the spec. They are `None` while the credentials are unknown.
    pub remote_clusters: BTreeMap<String, (Option<Cluster>, ClusterObservation)>,
    /// Clusters that the run has used under a name that now refers to another cluster, by their identity.
    pub previous_clusters: BTreeMap<String, Cluster>,
}

impl RunClusters {
    /// Returns a cluster by its name in the spec. An empty name stands for the operator's cluster. For previous clusters, the name is the
    /// identity.
    ///
    /// # Errors
    ///
    /// Returns an error if the name is unknown or the credentials are not available.
    pub fn get(&self, name: &str) -> Result<&Cluster, ApiFailure> {
        match self.remote_clusters.get(name) {
            None if name.is_empty() || self.operator_cluster_names.contains(name) => Ok(&self.operator_cluster),
            None => self
                .previous_clusters
                .get(name)
                .ok_or_else(|| ApiFailure::definite(Class::Transient, format!("no connection to cluster {name}"))),
            Some((Some(cluster), _)) => Ok(cluster),
            Some((None, health)) => {
                Err(ApiFailure::definite(Class::Transient, format!("cluster {name}: {}", health.message)))
            }
        }
    }

    /// Returns the cluster with this identity. `name` referred to it when the run created an object there. If the
    /// identity is empty, returns the cluster to which the name refers now.
    ///
    /// # Errors
    ///
    /// Returns an error if the name now refers to another cluster and the operator has no connection to the previous one.
    pub fn get_by_identity(&self, name: &str, identity: &str) -> Result<&Cluster, ApiFailure> {
        let current = self.get(name);
        if identity.is_empty() {
            return current;
        }
        let mut known = current.as_ref().ok().copied().into_iter().chain(self.all().map(|(_, cluster)| cluster));
        known.find(|cluster| is_same_cluster(&cluster.identity, identity)).ok_or_else(|| match current {
            Ok(_) => ApiFailure::definite(Class::Transient, format!("the name {name} now refers to another cluster")),
            Err(failure) => failure,
        })
    }

    /// Returns all connected clusters with their names. The name is empty for the operator's cluster, and the identity for previous
    /// clusters.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Cluster)> {
        let remotes =
            self.remote_clusters.iter().filter_map(|(name, (cluster, _))| Some((name.as_str(), cluster.as_ref()?)));
        let previous = self.previous_clusters.iter().map(|(identity, cluster)| (identity.as_str(), cluster));
        std::iter::once(("", &self.operator_cluster)).chain(remotes).chain(previous)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::WakeupKind;

    /// The API server of a tenant can name any number of runs that don't exist.
    #[test]
    fn cluster_wakes_only_runs_that_use_it() {
        let run = |name: &str, uid: &str| RunRef {
            kind: WakeupKind::Run,
            namespace: "n".into(),
            name: name.into(),
            uid: uid.into(),
        };
        let users = HashMap::from([("u".to_owned(), (1, run("user", "u")))]);
        let state: SharedState = Arc::new(Mutex::new(ConnectionState { users, ..ConnectionState::default() }));
        let woken = Arc::new(Mutex::new(Vec::new()));
        let names = woken.clone();
        let wake = wake_users(&state, Arc::new(move |run| lock(&names).push(run.name.clone())));
        for number in 0..1_000 {
            wake(&run(&format!("unknown-{number}"), "x"));
        }
        wake(&run("forged", "u"));
        assert_eq!(*lock(&woken), ["user"]);
    }
}
