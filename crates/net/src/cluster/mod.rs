//! Access to clusters: clients, shared watches, kinds and permissions.
//!
//! The operator uses its own permissions for its own resources. For all objects that the spec of a run names, it uses the service account
//! of the run.
//!
//! This folder may use the allowed networks of [`request`](crate::request).

pub mod access;
pub mod client;
pub mod confirm;
pub mod connections;
pub mod error;
mod heartbeat;
pub mod kinds;
pub mod object;
pub mod pages;
pub mod pod_summary;
pub mod pods;
mod stalls;
pub mod success_cache;
pub mod watches;

pub mod kubeconfig;
mod proxy;
mod remote;
mod watch_loop;

pub use watch_loop::{WATCH_TIMEOUT_SECONDS, adapt_list, watch_backoff};

use std::{io, sync::Arc};

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, api::ObjectMeta};
use tokio::sync::Notify;

use access::Permission;
use client::{Account, ImpersonatingClients};
use error::{ApiFailure, Class};
use kinds::{Kind, KindCache};
use object::ObjectClient;
use pods::PodCache;
use success_cache::SuccessCache;
use watches::Watches;

/// Identity of the operator's cluster. Identities of other clusters contain a colon.
pub const OPERATOR_CLUSTER: &str = "operator";

/// Kind of the objects that changes in a cluster wake up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WakeupKind {
    Run,
    Injection,
}

/// Reference to a run or an injection that waits for changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RunRef {
    /// Kind of the object.
    pub kind: WakeupKind,
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

/// Wakes up a run or an injection after a change. The function must not block. It can be called several times for one change.
pub type Wake = Arc<dyn Fn(&RunRef) + Send + Sync>;

/// Counts a failure of a watch. The first argument is the kind of the watch, such as `pods` or `shared`.
pub type OnWatchFailure = Arc<dyn Fn(&'static str, &ApiFailure) + Send + Sync>;

/// Shared access to one cluster. Clones refer to the same cluster.
#[derive(Clone)]
pub struct Cluster {
    /// Clients that impersonate service accounts.
    pub clients: ImpersonatingClients,
    pub kinds: Arc<KindCache>,
    /// Watches of objects for which steps wait.
    pub watches: Watches,
    /// Pods of runs.
    pub pods: PodCache,
    /// Recently confirmed permissions.
    pub granted_permissions: Arc<SuccessCache<(Account, Permission)>>,
    /// Service accounts that existed recently.
    pub existing_accounts: Arc<SuccessCache<Account>>,
    /// Whether this is another cluster than the operator's. There, the operator uses the credentials of a kubeconfig.
    pub is_remote: bool,
    /// Identity of the cluster. Another cluster can get the same name in a spec, but not the same identity.
    pub identity: Arc<str>,
    check_request: Arc<Notify>,
}

impl Cluster {
    /// Connects to the operator's cluster and watches the pods in one or all namespaces. `client` must be from [`client::connect`]. Must
    /// be called within a Tokio runtime.
    pub fn start(client: &Client, namespace: Option<&str>, wake: &Wake, on_failure: &OnWatchFailure) -> Self {
        let clients = ImpersonatingClients::new(client.clone());
        Self {
            kinds: Arc::default(),
            watches: Watches::new(clients.clone(), wake.clone(), on_failure.clone()),
            pods: PodCache::start(client, namespace, wake.clone(), on_failure.clone()),
            granted_permissions: Arc::default(),
            existing_accounts: Arc::default(),
            clients,
            is_remote: false,
            identity: OPERATOR_CLUSTER.into(),
            check_request: Arc::default(),
        }
    }

    /// Returns the metadata of a namespace, or `None` if it does not exist. Uses the operator's permissions, because service accounts lose
    /// their permissions when their namespace is deleted.
    ///
    /// # Errors
    ///
    /// Returns an error if the request fails.
    pub async fn find_namespace(&self, name: &str) -> Result<Option<ObjectMeta>, ApiFailure> {
        // The name can come from a spec, and must not select another object.
        if !object::is_path_segment(name) {
            return Ok(None);
        }
        let namespaces: Api<Namespace> = Api::all(self.clients.operator().clone());
        Ok(namespaces.get_metadata_opt(name).await?.map(|namespace| namespace.metadata))
    }

    /// Returns a client for an object of this cluster. The object may not exist.
    pub fn object(&self, client: Client, kind: Kind, namespace: &str, name: &str) -> ObjectClient {
        let (watches, kinds) = (self.watches.clone(), self.kinds.clone());
        ObjectClient { kind, namespace: namespace.to_owned(), name: name.to_owned(), client, watches, kinds }
    }

    /// Returns whether a namespace is being deleted or no longer exists. Returns false if the API server does not respond.
    pub async fn is_namespace_terminating(&self, name: &str) -> bool {
        self.find_namespace(name).await.is_ok_and(|found| found.is_none_or(|it| it.deletion_timestamp.is_some()))
    }

    /// Checks that the URL of another cluster still leads to it. A load balancer can switch to a second cluster that accepts the same
    /// credentials, and a gateway can report every object as missing. Without the permission to read `kube-system`, this checks only that
    /// an API server responds.
    ///
    /// # Errors
    ///
    /// Returns an error if the server doesn't respond, or responds as another cluster.
    pub async fn confirm_identity(&self) -> Result<(), ApiFailure> {
        confirm_identity(self.clients.operator(), &self.identity).await.inspect_err(|_| self.check_connection())
    }

    /// Checks that an error or a timeout of a Service was not caused by the API server of another cluster, or by a gateway in front of it.
    ///
    /// # Errors
    ///
    /// Returns a message if the API server is unreachable.
    pub async fn confirm_service_proxy(&self) -> Result<(), String> {
        let cause = match tokio::time::timeout(remote::CHECK_TIMEOUT, self.confirm_identity()).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(failure)) => failure.message,
            Err(_) => "no response in time".into(),
        };
        Err(format!("failed to reach the API server that forwards requests to the Service: {cause}"))
    }

    /// Requests a check of the connection, for example after a failed request.
    pub fn check_connection(&self) {
        self.check_request.notify_one();
    }

    /// Connects to another cluster with the credentials of `client`. To watch the pods in `namespace`, call [`PodCache::ensure_watch`].
    pub fn new_remote(
        (client, identity, check): (&Client, &str, &Arc<Notify>),
        namespace: &str,
        wake: &Wake,
        on_failure: &OnWatchFailure,
    ) -> Self {
        let client = &with_identity_check(client, identity);
        let clients = ImpersonatingClients::without_impersonation(client);
        // Until a check finds the cluster unreachable, steps and monitors use the last known state of their objects.
        let (count_failure, request) = (on_failure.clone(), check.clone());
        let on_failure: OnWatchFailure = Arc::new(move |watch, failure| {
            if failure.class == Class::Transient {
                request.notify_one();
            }
            count_failure(watch, failure);
        });
        Self {
            kinds: Arc::default(),
            watches: Watches::new(clients.clone(), wake.clone(), on_failure.clone()),
            pods: PodCache::new_remote(client, namespace, wake.clone(), on_failure),
            granted_permissions: Arc::default(),
            existing_accounts: Arc::default(),
            clients,
            is_remote: true,
            identity: identity.into(),
            check_request: check.clone(),
        }
    }
}

/// Returns a client that confirms the identity of the cluster before each list and watch, and after each 404 of the API server. Otherwise,
/// a second cluster or a gateway behind the same URL could decide the result of a step.
fn with_identity_check(client: &Client, identity: &str) -> Client {
    let (inner, identity) = (client.clone(), Arc::<str>::from(identity));
    let send = move |request: http::Request<kube::client::Body>| {
        let (client, identity) = (inner.clone(), identity.clone());
        async move {
            // The request has changed nothing, so callers can repeat it as after a refused connection.
            let refused = |failure: ApiFailure| io::Error::new(io::ErrorKind::ConnectionRefused, failure.message);
            let verb = request.extensions().get::<&'static str>().copied().unwrap_or_default();
            let is_next_page = request.uri().query().is_some_and(|query| query.contains("continue="));
            if identity.starts_with("uid:") && (verb.starts_with("watch") || verb.starts_with("list") && !is_next_page)
            {
                confirm_identity(&client, &identity).await.map_err(refused)?;
            }
            let response = client.send(request).await?;
            if response.status() == http::StatusCode::NOT_FOUND && verb != client::PROXY_REQUEST {
                confirm_identity(&client, &identity).await.map_err(refused)?;
            }
            Ok::<_, tower::BoxError>(response)
        }
    };
    Client::new(tower::service_fn(send), client.default_namespace())
}

/// Checks that `client` reaches the cluster with this identity.
async fn confirm_identity(client: &Client, identity: &str) -> Result<(), ApiFailure> {
    let is_confirmed = match identity.strip_prefix("uid:").and_then(|rest| rest.rsplit_once(',')) {
        None if identity == OPERATOR_CLUSTER => Ok(true),
        None => client.apiserver_version().await.map(|_| true),
        Some((uid, _)) => {
            let namespace = Api::<Namespace>::all(client.clone()).get_metadata("kube-system").await;
            namespace.map(|it| it.metadata.uid.as_deref() == Some(uid))
        }
    };
    match is_confirmed.map_err(ApiFailure::from) {
        Ok(true) | Err(ApiFailure { class: Class::Forbidden, .. }) => Ok(()),
        Ok(false) | Err(ApiFailure { class: Class::NotFound, .. }) => {
            Err(ApiFailure::definite(Class::Transient, "the URL of the cluster now leads to another server"))
        }
        Err(failure) => Err(failure),
    }
}

#[cfg(test)]
mod tests {
    use kube::client::Body;
    use tower::BoxError;

    use super::*;

    #[tokio::test]
    async fn response_of_gateway_does_not_count_as_missing_object() {
        let respond = |_: http::Request<Body>| async { http::Response::builder().status(404).body(Body::empty()) };
        let client = Client::new(tower::service_fn(respond), "default");
        for identity in ["uid:7,endpoint:1", "endpoint:1"] {
            let namespaces = Api::<Namespace>::all(with_identity_check(&client, identity));
            let failure = ApiFailure::from(namespaces.get_opt("shop").await.unwrap_err());
            assert_eq!((failure.class, failure.ambiguous), (Class::Transient, false));
            assert!(failure.message.contains("leads to another server"), "{failure}");
        }
    }

    #[tokio::test]
    async fn other_cluster_is_neither_listed_nor_watched() {
        let body = br#"{"metadata": {"resourceVersion": "1", "uid": "7"}, "items": []}"#;
        let respond = |_: http::Request<Body>| async { http::Response::builder().body(Body::from(body.to_vec())) };
        let client = Client::new(tower::service_fn(respond), "default");
        for (identity, is_same) in [("uid:7,endpoint:1", true), ("uid:8,endpoint:1", false)] {
            let namespaces = Api::<Namespace>::all(with_identity_check(&client, identity));
            assert_eq!(namespaces.list(&kube::api::ListParams::default()).await.is_ok(), is_same);
            assert_eq!(namespaces.watch(&kube::api::WatchParams::default(), "1").await.is_ok(), is_same);
        }
    }

    #[tokio::test]
    async fn cluster_with_other_uid_is_not_confirmed() {
        let respond = |_: http::Request<Body>| async {
            let namespace = br#"{"metadata": {"name": "kube-system", "uid": "7"}}"#;
            Ok::<_, BoxError>(http::Response::new(Body::from(namespace.to_vec())))
        };
        let client = Client::new(tower::service_fn(respond), "default");
        let (wake, on_failure): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
        for (identity, is_confirmed) in [("uid:7,endpoint:1", true), ("uid:8,endpoint:1", false), ("endpoint:1", true)]
        {
            let cluster = Cluster::new_remote((&client, identity, &Arc::default()), "n", &wake, &on_failure);
            assert_eq!(cluster.confirm_identity().await.is_ok(), is_confirmed, "{identity}");
        }
    }
}
