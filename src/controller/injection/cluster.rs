//! Cluster of an injection: the operator's cluster, or the one that the injection names with a kubeconfig.

use tracing::warn;

use super::InjectionReconciler;
use soak_actions::faults::InjectionIdentity;
use soak_net::cluster::{Cluster, connections::KubeconfigRef};
use soak_plan::protocol::injection::EntryObservation;

impl InjectionReconciler<'_> {
    /// Returns the cluster of the injection.
    ///
    /// # Errors
    ///
    /// Returns the reason if the cluster is not available.
    pub(super) fn connect_cluster(&self, identity: &InjectionIdentity, for_revert: bool) -> Result<Cluster, String> {
        let clusters = &self.ctx.controller.clusters;
        let Some(secret) = &self.injection.spec.kubeconfig_secret_ref else {
            return Ok(clusters.operator_cluster().clone());
        };
        let at = KubeconfigRef { secret: secret.name.clone(), key: secret.key.clone() };
        let connect = || clusters.lease(&identity.account(), &at, &identity.run_ref(), false);
        let describe = |reason: String| format!("failed to connect to the cluster of Secret {}: {reason}", secret.name);
        self.cache.remote(connect, for_revert, &self.journal_cluster()).map_err(describe)
    }

    /// Returns the identity of the cluster on which the journal is based, or an empty string if there is no journal.
    fn journal_cluster(&self) -> String {
        let status = self.status();
        if status.journal.is_empty() { String::new() } else { status.cluster }
    }

    /// Returns the observation for journal entries whose cluster is not available. They are retried, unless the
    /// credentials were deleted with the namespace before this process could read them.
    pub(super) async fn handle_missing_cluster(&self, namespace: &str, message: &str) -> EntryObservation {
        let own = self.ctx.controller.clusters.operator_cluster();
        if self.injection.metadata.deletion_timestamp.is_some() && own.is_namespace_terminating(namespace).await {
            if self.cache.has_connected() {
                // The connection outlives the Secret. The engine limits the retries, so that the namespace can be deleted.
                return EntryObservation::ClusterChanged { message: message.to_owned() };
            }
            warn!(error = message, "fault not reverted, because the credentials were deleted with the namespace");
            let message = format!("not reverted, because the credentials were deleted with the namespace: {message}");
            return EntryObservation::Irreversible { message };
        }
        self.classify_failure(EntryObservation::Retrying { message: message.to_owned() })
    }

    /// See [`InjectionCache::classify_failure`](super::InjectionCache::classify_failure).
    pub(super) fn classify_failure(&self, observation: EntryObservation) -> EntryObservation {
        let is_deleted = self.injection.metadata.deletion_timestamp.is_some();
        self.cache.classify_failure(observation, &self.journal_cluster(), is_deleted)
    }
}
