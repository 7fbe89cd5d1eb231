//! Stores for the records of runs: ConfigMaps, or the object store that a spec names.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use parking_lot::Mutex;

use crate::controller::run::context::run_identity;
use soak_actions::steps::RunIdentity;
use soak_api::SoakRun;
use soak_limits::fair::{FairPermit, FairSemaphore};
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
    object::is_path_segment,
};
use soak_store::{ConfigMapStore, ObjectStoreClient, StoreError, StoreSettings};

/// Time after which the Secret of an object store is read again.
const SECRET_TTL: Duration = Duration::from_mins(1);
/// Maximum number of cached connections. Namespaces share it.
const MAX_CONNECTIONS: usize = 512;

/// Connection with the time of its creation.
type CachedConnection = (Instant, Arc<ObjectStoreClient>, FairPermit);

/// Stores of all runs.
pub struct Stores {
    /// Default store. It also contains the records that wait for an object store.
    pub config_maps: ConfigMapStore,
    settings: StoreSettings,
    connections: Mutex<HashMap<String, CachedConnection>>,
    permits: FairSemaphore,
}

impl Stores {
    pub fn new(client: kube::Client, settings: StoreSettings) -> Self {
        Self {
            config_maps: ConfigMapStore::new(client),
            settings,
            connections: Mutex::default(),
            permits: FairSemaphore::new(MAX_CONNECTIONS),
        }
    }

    /// Returns the object store of a run, or `None` if its records are stored in ConfigMaps. Its Secret is read with
    /// the service account of the run.
    pub async fn object_store(
        &self,
        cluster: &Cluster,
        run: &SoakRun,
    ) -> Result<Option<Arc<ObjectStoreClient>>, StoreError> {
        let Some(spec) = &run.spec.results.object_store else { return Ok(None) };
        let identity = run_identity(run);
        let key = connection_key(run);
        if let Some((since, objects, _)) = self.connections.lock().get(&key)
            && since.elapsed() < SECRET_TTL
        {
            return Ok(Some(objects.clone()));
        }
        let secret = match &spec.secret_name {
            None => None,
            Some(name) => {
                Some(read_secret(cluster, &identity, name).await.map_err(|failure| secret_error(name, &failure))?)
            }
        };
        let objects = Arc::new(soak_store::connect(spec, secret.as_ref(), &self.settings)?);
        let mut connections = self.connections.lock();
        connections.retain(|_, (since, ..)| since.elapsed() < SECRET_TTL);
        // Without a permit, the next request of the run connects again.
        if let Some(permit) = self.permits.try_acquire(&identity.namespace) {
            connections.insert(key, (Instant::now(), objects.clone(), permit));
        }
        Ok(Some(objects))
    }

    /// Drops the connection of a run, so that its Secret is read again.
    pub fn invalidate(&self, run: &SoakRun) {
        self.connections.lock().remove(&connection_key(run));
    }
}

/// Returns the key of a connection. The spec of a run changes only with a new run attempt.
fn connection_key(run: &SoakRun) -> String {
    let attempt = run.status.as_ref().map_or(0, |status| status.attempt);
    format!("{}/{attempt}/{:?}", run.metadata.uid.as_deref().unwrap_or_default(), run.metadata.generation)
}

/// Reads a Secret with the service account of the run. Returns the entries that are valid UTF-8.
pub async fn read_secret(
    cluster: &Cluster,
    identity: &RunIdentity,
    name: &str,
) -> Result<BTreeMap<String, String>, ApiFailure> {
    // Other names would change the URL of the request.
    if !is_path_segment(name) {
        return Err(ApiFailure::definite(Class::Invalid, format!("`{name}` is not a valid name of a Secret")));
    }
    let client = cluster.clients.client(&identity.account());
    let client = client.map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    let secrets: Api<Secret> = Api::namespaced(client, &identity.namespace);
    let data = secrets.get(name).await?.data.unwrap_or_default();
    Ok(data.into_iter().filter_map(|(key, value)| Some((key, String::from_utf8(value.0).ok()?))).collect())
}

fn secret_error(name: &str, failure: &ApiFailure) -> StoreError {
    let message = format!("failed to read the Secret {name} of the object store: {}", failure.message);
    if failure.class.is_transient() { StoreError::Transient(message) } else { StoreError::Permanent(message) }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, StreamExt};
    use serde_json::json;

    use super::*;
    use crate::controller::test_operator;

    #[tokio::test]
    async fn failing_store_of_one_tenant_does_not_close_connections_of_others() {
        let operator = test_operator::start(|_| async { futures::stream::pending().boxed() }).await;
        let (stores, cluster) = (&operator.ctx.stores, operator.ctx.controller.clusters.operator_cluster());
        let run = |namespace: &str, number: usize| -> SoakRun {
            serde_json::from_value(json!({
                "metadata": {"name": "r", "namespace": namespace, "uid": format!("{namespace}-{number}")},
                "spec": {"serviceAccountName": "soak", "results": {"objectStore": {"url": "file:///results"}}},
            }))
            .unwrap()
        };
        let connect = |run: &SoakRun| stores.object_store(cluster, run).now_or_never().unwrap().unwrap().unwrap();
        let victim = run("victim", 0);
        let connection = connect(&victim);
        for number in 0..=MAX_CONNECTIONS {
            let attacker = run("attacker", number);
            connect(&attacker);
            if number % 2 == 0 {
                stores.invalidate(&attacker);
            }
        }
        assert!(Arc::ptr_eq(&connection, &connect(&victim)));
        stores.invalidate(&victim);
        assert!(!Arc::ptr_eq(&connection, &connect(&victim)));
    }
}
