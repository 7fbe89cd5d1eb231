//! Maintains the connection to another cluster: watches the Secret with its kubeconfig, creates clients and checks the API server.

use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::{Api, Client, Config, runtime::watcher::Event};
use sha2::{Digest, Sha256};
use tokio::{
    sync::{Notify, watch},
    task::AbortHandle,
    time::timeout,
};

use super::{
    Cluster, OnWatchFailure, Wake,
    client::{Account, connect_restricted},
    confirm::{Confirmation, retry_until_confirmed},
    connections::{KubeconfigRef, SharedState, lock, wake_users},
    error::{ApiFailure, Class, classify},
    heartbeat, kubeconfig,
    object::is_path_segment,
    pods::AbortOnDrop,
    watch_loop::{WatchSelector, watch_objects},
};
use crate::networks::Networks;
use soak_api::{
    Reason,
    checkpoint::{ClusterObservation, is_same_cluster},
    outages::Outages,
    text,
};
use soak_limits::{
    LIMITS, clock,
    fair::{self},
};

/// Interval between checks of a reachable API server.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between checks of an unreachable API server.
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// Minimum interval between requested checks.
const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum duration of a check.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Increase in duration over the previous check above which a check is slow. The watches may then be behind.
const SLOW_CHECK: Duration = Duration::from_secs(2);
/// Maximum length of a server's version in bytes.
const MAX_VERSION: usize = 64;
/// Number of consecutive failed checks after which an API server counts as unreachable.
const FAILURE_THRESHOLD: u32 = 2;

/// Observed state of the Secret. It has no `Debug`, because it contains credentials.
#[derive(Clone, Default)]
enum SecretObservation {
    #[default]
    Unknown,
    Failed(ApiFailure),
    Missing,
    NoKey,
    Present {
        digest: [u8; 32],
        text: Vec<u8>,
    },
}

/// Connection that was created from a kubeconfig.
struct Connection {
    digest: [u8; 32],
    client: Client,
    /// Identifies the cluster if its user must not read the namespace `kube-system`.
    endpoint: String,
    /// Identity under which the runs use the connection. `None` until it is known.
    published_identity: Option<String>,
}

impl Connection {
    /// Returns the identity of the cluster. A denial is confirmed unless the server is `ready`.
    async fn identity(&self, ready: bool) -> Result<String, ApiFailure> {
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        let get = || async { Ok::<_, ApiFailure>(namespaces.get_metadata_opt("kube-system").await?) };
        let found = if ready { get().await } else { retry_until_confirmed(Class::Forbidden, get).await };
        match found {
            Ok(namespace) => {
                let uid = namespace.and_then(|namespace| namespace.metadata.uid).filter(|uid| is_path_segment(uid));
                Ok(uid.map_or_else(|| self.endpoint.clone(), |uid| format!("uid:{uid},{}", self.endpoint)))
            }
            Err(failure) if failure.class == Class::Forbidden => {
                // A denied request doesn't prove that the server can reach etcd.
                heartbeat::check_etcd(&self.client).await.map(|()| self.endpoint.clone())
            }
            Err(failure) if failure.is_gateway_denial() => Err(ApiFailure {
                message: format!("{failure}; the request was for the namespace kube-system"),
                ..failure
            }),
            Err(failure) if failure.class.is_transient() => Err(failure),
            Err(failure) => {
                Err(ApiFailure { message: format!("failed to read the namespace kube-system: {failure}"), ..failure })
            }
        }
    }
}

/// Returns a digest of the URL and the certificate authority of a server.
fn endpoint_identity(config: &Config) -> String {
    let mut digest = Sha256::new();
    digest.update(config.cluster_url.to_string());
    for certificate in config.root_cert.iter().flatten() {
        digest.update(certificate);
    }
    format!("endpoint:{}", hex::encode(&digest.finalize()[..16]))
}

/// Results of the earlier checks of a connection.
#[derive(Default)]
struct CheckHistory {
    /// Number of consecutive failed checks.
    failures: u32,
    /// Duration of the previous check, or zero if that check ended an outage or failed.
    latency: Duration,
    checked_at: Option<DateTime<Utc>>,
    outages: Outages,
}

impl CheckHistory {
    /// Adds a check that took `duration`. Returns its result with the time of the check and the outages.
    fn record(&mut self, health: ClusterObservation, duration: Duration, now: DateTime<Utc>) -> ClusterObservation {
        // The server can have hung since the previous check.
        let (since, is_slow) = (self.checked_at.replace(now).unwrap_or(now), duration > self.latency + SLOW_CHECK);
        if self.failures > 0 || !health.reachable {
            // Watches report a failure that is not a hang at once.
            self.outages.add(if self.failures > 0 || is_slow { since..now } else { now..now });
        } else if is_slow {
            self.outages.add_slow_answer(since..now);
        }
        self.latency = if health.reachable && self.failures == 0 { duration } else { Duration::ZERO };
        self.failures = if health.reachable { 0 } else { self.failures.saturating_add(1) };
        ClusterObservation { checked_at: Some(now), outages: self.outages.clone(), ..health }
    }
}

pub(super) struct ConnectionTask {
    pub(super) operator_cluster: Cluster,
    pub(super) account: Account,
    pub(super) kubeconfig_ref: KubeconfigRef,
    pub(super) wake: Wake,
    pub(super) on_failure: OnWatchFailure,
    pub(super) networks: Networks,
    pub(super) state: SharedState,
    /// Namespace whose share of `LIMITS.connections` the connection uses.
    pub(super) limited_namespace: String,
}

impl ConnectionTask {
    /// Runs until the task is aborted.
    pub(super) async fn run(self) {
        if !LIMITS.connections.has_room(&self.limited_namespace, 1) {
            let message =
                format!("waiting for other connections to end; namespaces share {}", LIMITS.connections.capacity());
            self.update_health(unhealthy(Reason::Connecting, &message));
        }
        LIMITS.connections.run(&self.limited_namespace, self.stay_connected()).await;
    }

    async fn stay_connected(&self) {
        let (sender, mut secret) = watch::channel(SecretObservation::Unknown);
        let Ok(client) = self.operator_cluster.clients.client(&self.account) else {
            return self.update_health(unhealthy(Reason::Invalid, "the service account name is invalid"));
        };
        let _follower = AbortOnDrop(self.watch_secret(client, sender));
        let check = Arc::new(Notify::new());
        let mut connected: Option<Connection> = None;
        let (mut history, mut is_requested) = (CheckHistory::default(), false);
        loop {
            let observation = secret.borrow_and_update().clone();
            connected = match self.connect(observation, connected.take()).await {
                Ok(connection) => connection,
                Err(health) => {
                    lock(&self.state).cluster = None;
                    // Without credentials, a cluster that has answered before no longer does.
                    let was_checked = history.checked_at.is_some();
                    self.update_health(if was_checked {
                        history.record(health, Duration::ZERO, clock::now())
                    } else {
                        health
                    });
                    None
                }
            };
            let mut pause = Duration::MAX;
            if let Some(connection) = &mut connected {
                let (began, is_published) = (Instant::now(), connection.published_identity.is_some());
                let health = tokio::select! {
                    health = self.check(connection, &check) => health,
                    never = self.report_hang(&history) => match never {},
                };
                let health = history.record(health, began.elapsed(), clock::now());
                let is_reachable = health.reachable;
                let has_returned = is_reachable && health.outages.ended_at() == health.checked_at;
                if let Some(cluster) = lock(&self.state).cluster.as_ref().filter(|_| has_returned && is_published) {
                    cluster.watches.restart();
                }
                if is_reachable || history.failures >= FAILURE_THRESHOLD || !lock(&self.state).health.reachable {
                    self.update_health(health);
                } else {
                    // A step can finish before the next check, and its record must show the outage.
                    lock(&self.state).health.outages = health.outages;
                }
                if is_reachable && std::mem::take(&mut is_requested) {
                    self.wake_runs();
                }
                pause = if is_reachable { CHECK_INTERVAL } else { RETRY_INTERVAL };
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                // The watch of the Secret owns the sender and exists as long as this loop.
                _ = secret.changed() => {}
                // Each watch of a tenant can request a check.
                () = async { tokio::time::sleep(MIN_CHECK_INTERVAL).await; check.notified().await } => is_requested = true,
            }
        }
    }

    /// Checks a connection. If the connection leads to a new cluster, passes that cluster to the runs.
    async fn check(&self, connection: &mut Connection, requests: &Arc<Notify>) -> ClusterObservation {
        let health = self.check_health(&connection.client).await;
        if !health.reachable {
            return health;
        }
        // A server that returns its version has loaded its RBAC rules.
        match connection.identity(health.version.is_some()).await {
            Ok(identity) if connection.published_identity.as_ref().is_some_and(|it| is_same_cluster(it, &identity)) => {
            }
            Ok(identity) => {
                self.publish((&connection.client, identity.as_str(), requests));
                connection.published_identity = Some(identity);
            }
            Err(failure) if failure.is_gateway_denial() => {
                return unhealthy(Reason::Unauthorized, &failure.message);
            }
            Err(failure) => return unhealthy(Reason::Unreachable, &failure.message),
        }
        health
    }

    /// Reports a slow check before it ends. When the server responds again, a step can finish before the check does.
    async fn report_hang(&self, history: &CheckHistory) -> Infallible {
        tokio::time::sleep(history.latency + SLOW_CHECK).await;
        if let Some(checked_at) = history.checked_at.filter(|_| history.failures == 0) {
            lock(&self.state).health.outages.add_slow_answer(checked_at..clock::now());
        }
        std::future::pending().await
    }

    /// Watches only this Secret, so that a permission for its name is sufficient.
    fn watch_secret(&self, client: Client, sender: watch::Sender<SecretObservation>) -> AbortHandle {
        let secrets: Api<Secret> = Api::namespaced(client, &self.account.namespace);
        let selection = WatchSelector {
            fields: Some(format!("metadata.name={}", self.kubeconfig_ref.secret)),
            ..WatchSelector::default()
        };
        let (key, failed) = (self.kubeconfig_ref.key.clone(), self.on_failure.clone());
        let (mut listed, mut denial) = (false, Confirmation::default());
        fair::spawn(async move {
            watch_objects(secrets, selection, |event| match event {
                Ok(Event::Init) => listed = false,
                Ok(Event::InitApply(secret)) => {
                    listed = true;
                    denial.reset();
                    let _ = sender.send(read_secret(secret, &key));
                }
                Ok(Event::Apply(secret)) => {
                    let _ = sender.send(read_secret(secret, &key));
                }
                Ok(Event::InitDone) if listed => {}
                Ok(Event::InitDone | Event::Delete(_)) => {
                    let _ = sender.send(SecretObservation::Missing);
                }
                Err(failure) => {
                    failed("secret", &failure);
                    // A known kubeconfig stays valid during a temporary failure.
                    let known = matches!(*sender.borrow(), SecretObservation::Present { .. });
                    let confirmed = denial.add(failure.class);
                    if !known || failure.class == Class::Forbidden && confirmed {
                        let _ = sender.send(SecretObservation::Failed(failure));
                    }
                }
            })
            .await;
        })
        .abort_handle()
    }

    /// Connects with the Secret's kubeconfig, unless the existing connection uses the same kubeconfig.
    #[expect(clippy::result_large_err, reason = "the caller stores the observation as it is")]
    async fn connect(
        &self,
        secret: SecretObservation,
        connected: Option<Connection>,
    ) -> Result<Option<Connection>, ClusterObservation> {
        let Self { account, kubeconfig_ref: KubeconfigRef { secret: name, key }, .. } = self;
        let secret_name = format!("{}/{name}", account.namespace);
        let (digest, text) = match secret {
            SecretObservation::Unknown => return Ok(None),
            SecretObservation::Failed(failure) => return Err(unhealthy(failure.class.reason(), &failure.message)),
            SecretObservation::Missing => {
                return Err(unhealthy(Reason::SecretNotFound, &format!("Secret {secret_name} does not exist")));
            }
            SecretObservation::NoKey => {
                return Err(unhealthy(Reason::SecretInvalid, &format!("Secret {secret_name} has no key {key}")));
            }
            SecretObservation::Present { digest, text } => (digest, text),
        };
        if let Some(same) = connected.filter(|connection| connection.digest == digest) {
            return Ok(Some(same));
        }
        let bad = |problem: &str| {
            unhealthy(Reason::SecretInvalid, &format!("invalid kubeconfig in Secret {secret_name}: {problem}"))
        };
        let config = kubeconfig::read(&text, &self.networks).await.map_err(|error| bad(&error.to_string()))?;
        let endpoint = endpoint_identity(&config);
        // The error of the client could quote credentials.
        let client = connect_restricted(&config, &self.networks)
            .map_err(|_| bad("invalid certificate, key, `tls-server-name` field or `as` field"))?;
        Ok(Some(Connection { digest, client, endpoint, published_identity: None }))
    }

    /// Replaces the cluster that the runs use.
    fn publish(&self, connection: (&Client, &str, &Arc<Notify>)) {
        let wake = wake_users(&self.state, self.wake.clone());
        let cluster = Cluster::new_remote(connection, &self.account.namespace, &wake, &self.on_failure);
        let mut state = lock(&self.state);
        if state.needs_pods {
            cluster.pods.ensure_watch();
        }
        state.cluster = Some(cluster);
        drop(state);
        self.wake_runs();
    }

    fn wake_runs(&self) {
        let users = lock(&self.state).runs();
        for run in &users {
            (self.wake)(run);
        }
    }

    /// Checks whether the API server responds. All authenticated users can read its version.
    async fn check_health(&self, client: &Client) -> ClusterObservation {
        let began = Instant::now();
        match timeout(CHECK_TIMEOUT, client.apiserver_version()).await {
            Ok(Ok(info)) => ClusterObservation {
                reachable: true,
                reason: Reason::Reachable,
                message: String::new(),
                version: Some(text::cut(&info.git_version, MAX_VERSION)),
                latency_milliseconds: i64::try_from(began.elapsed().as_millis()).ok(),
                ..ClusterObservation::default()
            },
            Ok(Err(kube::Error::Api(status))) if status.code == 401 => unhealthy(
                Reason::Unauthorized,
                &format!(
                    "the API server rejects the credentials in Secret {}/{}",
                    self.account.namespace, self.kubeconfig_ref.secret
                ),
            ),
            // The server responds, but does not reveal its version.
            Ok(Err(kube::Error::Api(status))) if status.code == 403 => {
                ClusterObservation { reachable: true, reason: Reason::Reachable, ..ClusterObservation::default() }
            }
            Ok(Err(error)) => unhealthy(Reason::Unreachable, &classify(&error).message),
            Err(_) => unhealthy(
                Reason::Unreachable,
                &format!("the API server did not respond within {} s", CHECK_TIMEOUT.as_secs()),
            ),
        }
    }

    /// Updates the health. Wakes the runs unless only the latency or the version has changed.
    fn update_health(&self, health: ClusterObservation) {
        let mut state = lock(&self.state);
        let has_changed = (state.health.reachable, &state.health.reason, &state.health.message)
            != (health.reachable, &health.reason, &health.message);
        let version = health.version.clone().or(state.health.version.take());
        state.health = ClusterObservation { version, ..health };
        drop(state);
        if has_changed {
            self.wake_runs();
        }
    }
}

fn read_secret(secret: Secret, key: &str) -> SecretObservation {
    match secret.data.and_then(|mut data| data.remove(key)) {
        Some(mut text) => {
            let digest = Sha256::digest(&text.0).into();
            // The length is sufficient to reject a text that is too long.
            text.0.truncate(kubeconfig::MAX_BYTES + 1);
            text.0.shrink_to_fit();
            SecretObservation::Present { digest, text: text.0 }
        }
        None => SecretObservation::NoKey,
    }
}

/// Returns the health of a connection before the first check.
pub(super) fn connecting_health() -> ClusterObservation {
    unhealthy(Reason::Connecting, "connecting to the cluster")
}

fn unhealthy(reason: impl Into<Reason>, message: &str) -> ClusterObservation {
    ClusterObservation { reason: reason.into(), message: message.into(), ..ClusterObservation::default() }
}

#[cfg(test)]
mod tests {
    use http::Response;
    use k8s_openapi::ByteString;
    use kube::client::Body;
    use serde_json::json;
    use tower::BoxError;

    use super::*;

    fn connection(code: u16, answer: &serde_json::Value) -> Connection {
        let text = answer.to_string();
        let answer = move |_: http::Request<Body>| {
            let response = Response::builder().status(code).body(Body::from(text.clone().into_bytes()));
            async move { response.map_err(BoxError::from) }
        };
        let client = Client::new(tower::service_fn(answer), "default");
        Connection { digest: [0; 32], client, endpoint: "endpoint:1".into(), published_identity: None }
    }

    #[test]
    fn outage_covers_time_in_which_server_may_not_have_responded() {
        let at = |seconds| DateTime::from_timestamp(seconds, 0).unwrap();
        let mut history = CheckHistory::default();
        for (now, duration, is_reachable, expected) in [
            (0, 0, true, None),
            (15, 5, false, Some((0, 15))),
            (18, 0, true, Some((0, 18))),
            (28, 0, true, Some((0, 18))),
            (30, 0, false, Some((30, 30))),
            (33, 0, true, Some((30, 33))),
            (47, 4, true, Some((33, 47))),
        ] {
            let health = ClusterObservation { reachable: is_reachable, ..ClusterObservation::default() };
            let health = history.record(health, Duration::from_secs(duration), at(now));
            assert_eq!(health.outages.latest().cloned(), expected.map(|(start, end)| at(start)..at(end)), "{now}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn cluster_is_identified_by_namespace_or_by_endpoint() {
        let namespace = json!({
            "apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": {"name": "kube-system", "uid": "7"},
        });
        assert_eq!(connection(200, &namespace).identity(true).await.unwrap(), "uid:7,endpoint:1");
        let status = |code: u16, reason: &str| {
            let message = "User \"u\" cannot get resource \"namespaces\"";
            json!({"kind": "Status", "status": "Failure", "message": message, "reason": reason, "code": code})
        };
        for ready in [true, false] {
            assert_eq!(connection(403, &status(403, "Forbidden")).identity(ready).await.unwrap(), "endpoint:1");
        }
        assert!(connection(500, &status(500, "InternalError")).identity(true).await.is_err());
        let long = json!({"metadata": {"name": "kube-system", "uid": "7".repeat(1 << 20)}});
        assert_eq!(connection(200, &long).identity(true).await.unwrap(), "endpoint:1");
    }

    #[test]
    fn only_beginning_of_long_kubeconfig_is_kept() {
        let data = [("config".to_owned(), ByteString(vec![b'x'; 1 << 20]))].into();
        let secret = Secret { data: Some(data), ..Secret::default() };
        let SecretObservation::Present { text, .. } = read_secret(secret, "config") else { unreachable!() };
        assert_eq!(text.capacity(), kubeconfig::MAX_BYTES + 1);
    }

    #[test]
    fn endpoints_differ_by_url_and_authority() {
        let config = |url: &str, authority: Option<Vec<Vec<u8>>>| {
            let mut config = Config::new(url.parse().unwrap());
            config.root_cert = authority;
            endpoint_identity(&config)
        };
        let all = [
            config("https://a", None),
            config("https://b", None),
            config("https://a", Some(vec![vec![1]])),
            config("https://a", Some(vec![vec![2]])),
        ];
        assert_eq!(config("https://a", None), all[0]);
        assert_eq!(all.iter().collect::<std::collections::BTreeSet<_>>().len(), 4);
    }

    #[test]
    fn slow_checks_are_no_outage() {
        let (mut history, at) = (CheckHistory::default(), |seconds| DateTime::from_timestamp(seconds, 0).unwrap());
        let health = ClusterObservation { reachable: true, ..ClusterObservation::default() };
        for (now, seconds) in [(0, 0), (14, 4), (28, 4)] {
            history.record(health.clone(), Duration::from_secs(seconds), at(now));
        }
        assert_eq!(history.outages.latest(), Some(&(at(0)..at(14))));
        assert!(history.outages.within(&(at(0)..at(28))).is_zero());
    }
}
