//! Context in which faults are injected and reverted.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use kube::Client;

use crate::{injection_error::InjectionError, injection_limits::InjectionLimits};
use soak_api::status::injection::ObjectRef;
use soak_limits::clock;
use soak_net::{
    cluster::{
        Cluster, RunRef, WakeupKind,
        client::Account,
        error::{ApiFailure, Class},
        kinds::group_version_kind,
        object::{ObjectClient, is_path_segment},
    },
    networks::Networks,
};
use soak_plan::injection::InjectionPlan;

/// Maximum time between the request that confirmed the state of an injection and its effect. A later effect could be based on
/// outdated state (S9), for example after the process was paused.
pub const MAX_DECISION_AGE: Duration = Duration::from_secs(4);
/// Message for an effect that would exceed [`MAX_DECISION_AGE`].
pub(super) const TOO_SLOW: &str = "the API server responds too slowly to inject the fault safely; trying again";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InjectionIdentity {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// Service account in the same namespace that the operator impersonates.
    pub service_account: String,
}

impl InjectionIdentity {
    /// Returns the service account that the operator impersonates.
    pub fn account(&self) -> Account {
        Account { namespace: self.namespace.clone(), name: self.service_account.clone() }
    }

    /// Returns the reference under which watches wake the injection.
    pub fn run_ref(&self) -> RunRef {
        RunRef {
            kind: WakeupKind::Injection,
            namespace: self.namespace.clone(),
            name: self.name.clone(),
            uid: self.uid.clone(),
        }
    }
}

/// Settings for helper pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HelperSettings {
    /// Namespace of the helper pods. Its Pod Security level must allow privileged pods.
    pub namespace: String,
    /// Service account in this namespace that creates, watches and deletes helper pods. The pods themselves have the service account
    /// `default`.
    pub service_account: String,
    /// Image of the operator.
    pub image: String,
    /// Names of the Secrets with which pods pull that image.
    pub pull_secrets: Vec<String>,
}

/// Settings of the operator that apply to all faults.
#[derive(Clone, Debug, Default)]
pub struct FaultSettings {
    /// Source of the credentials and certificates of requests.
    pub secrets: crate::connection::Secrets,
    pub limits: InjectionLimits,
    /// Networks that requests to probes and Toxiproxy can reach.
    pub networks: Networks,
    /// Image of the operator, which stress pods run. `None` disables `stress` faults.
    pub helper_image: Option<String>,
    /// Names of the Secrets with which pods pull that image.
    pub pull_secrets: Vec<String>,
    /// Settings for helper pods on nodes. `None` disables the faults that need them.
    pub node_helper: Option<HelperSettings>,
    /// Whether the cluster's network enforces NetworkPolicies. If it is `None`, the installed network plugin decides.
    pub network_policy_enforced: Option<bool>,
}

/// An injection and everything that is needed to inject or revert its fault.
pub struct FaultContext<'a> {
    pub injection: &'a InjectionIdentity,
    /// Parsed spec, or `None` if the spec is invalid.
    pub plan: Option<&'a InjectionPlan>,
    /// Seed for random choices.
    pub seed: &'a str,
    /// Cluster in which the fault is injected.
    pub cluster: &'a Cluster,
    pub settings: &'a FaultSettings,
    /// Time at which the state was read that this effect is based on.
    pub decided_at: Instant,
    /// Time at which the revert starts at the latest. Set once the journal is stored.
    pub deadline: Option<DateTime<Utc>>,
    /// Time until which an earlier request without a response can still take effect.
    pub pending_until: Option<Instant>,
    /// Whether a revert may already have patched the target. All attempts of the revert share this value.
    pub has_patched: Arc<AtomicBool>,
    /// Whether a request of the revert has failed. The controller adds the attempt to the outages of the injection.
    pub has_failed_request: Arc<AtomicBool>,
}

impl FaultContext<'_> {
    /// Returns a client that impersonates the injection's service account. For another cluster, it uses the kubeconfig's user.
    pub(crate) fn client(&self) -> Result<Client, ApiFailure> {
        self.cluster
            .clients
            .client(&self.injection.account())
            .map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))
    }

    /// Returns a client for an object that might not exist. If the object's UID is known, the client can use another API version.
    pub(crate) async fn resolve(&self, object: &ObjectRef) -> Result<ObjectClient, ApiFailure> {
        let ObjectRef { api_version, kind, namespace, name, uid } = object;
        let namespace = if namespace.is_empty() { &self.injection.namespace } else { namespace };
        for text in [name, namespace] {
            if !is_path_segment(text) {
                return Err(ApiFailure::definite(Class::Invalid, format!("`{text}` is not a valid name")));
            }
        }
        let client = self.client()?;
        let (kinds, gvk) = (&self.cluster.kinds, group_version_kind(api_version, kind));
        let kind = if uid.is_empty() {
            kinds.get(&client, &gvk).await?
        } else {
            kinds.get_in_any_version(&client, &gvk).await?
        };
        Ok(self.cluster.object(client, kind, namespace, name))
    }

    /// Returns whether the decision for an effect is too old to act on it.
    pub(crate) fn is_stale(&self) -> bool {
        self.decided_at.elapsed() > MAX_DECISION_AGE || self.deadline.is_some_and(|deadline| clock::now() >= deadline)
    }

    /// Returns whether an earlier request without a response can still take effect.
    pub(crate) fn has_pending_request(&self) -> bool {
        self.pending_until.is_some_and(|until| Instant::now() < until)
    }

    /// Checks that injections can affect a namespace. An empty name stands for cluster-scoped objects.
    pub(crate) async fn check_allowed(&self, namespace: &str) -> Result<(), InjectionError> {
        self.settings.limits.check_allowed(self.cluster, namespace).await
    }
}
