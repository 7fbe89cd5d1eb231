//! Context in which faults are injected and reverted, and the limits that the administrator sets.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use kube::Client;
use serde_json::{Value, json};

use super::{InjectionError, revert::helper::HelperSettings};
use soak_api::{
    Reason, limits,
    status::injection::{JournalEntry, MAX_TARGETS, ObjectRef, RevertAction},
};
use soak_limits::clock;
use soak_net::{
    cluster::{
        Cluster, RunRef, WakeupKind,
        client::Account,
        error::{ApiFailure, Class},
        kinds::group_version_kind,
        object::{MAX_UID, ObjectClient, is_path_segment},
    },
    networks::Networks,
};
use soak_plan::injection::InjectionPlan;

/// Maximum time between the request that confirmed the state of an injection and its effect. A later effect could be based on
/// outdated state (S9), for example after the process was paused.
pub const MAX_DECISION_AGE: Duration = Duration::from_secs(4);
/// Message for an effect that would exceed [`MAX_DECISION_AGE`].
pub(super) const TOO_SLOW: &str = "the API server responds too slowly to inject the fault safely; trying again";
/// Maximum size of a journal as JSON. The journal is part of a status, so it must be small (S11).
const MAX_JOURNAL_BYTES: usize = 256 * 1_024;
/// Maximum nesting of a journal. The operator can't read a status with more than 120 levels.
const MAX_JOURNAL_DEPTH: usize = 100;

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

/// Limits that the administrator sets for all injections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InjectionLimits {
    /// Label that a namespace must have so that injections can affect its objects. `None` allows all namespaces.
    pub namespace_label: Option<(String, String)>,
    /// Namespaces that no injection can affect.
    pub protected_namespaces: BTreeSet<String>,
    /// Whether injections can affect cluster-scoped objects, such as nodes.
    pub allow_cluster_scoped: bool,
    /// Maximum number of objects that one injection affects.
    pub max_targets: usize,
    /// Maximum percentage of the matching objects that one injection affects.
    pub max_percent: usize,
    /// Maximum number of injections that are active at the same time.
    pub max_active: usize,
    /// Maximum number of bytes that a fault uses in a volume or in the memory of a container.
    pub max_bytes: u64,
}

impl Default for InjectionLimits {
    fn default() -> Self {
        Self {
            namespace_label: Some(("soak.dev/injection".into(), "allowed".into())),
            protected_namespaces: BTreeSet::from(["kube-system".to_owned()]),
            allow_cluster_scoped: false,
            max_targets: MAX_TARGETS,
            max_percent: 100,
            max_active: 64,
            max_bytes: 100 << 30,
        }
    }
}

impl InjectionLimits {
    /// Checks that injections can affect a namespace of a cluster. An empty name stands for cluster-scoped objects.
    pub(crate) async fn check_allowed(&self, cluster: &Cluster, namespace: &str) -> Result<(), InjectionError> {
        if namespace.is_empty() {
            if self.allow_cluster_scoped {
                return Ok(());
            }
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                "injections can't affect cluster-scoped objects; the administrator can allow this with --injection-allow-cluster-scoped",
            ));
        }
        if self.protected_namespaces.contains(namespace) {
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!("namespace {namespace} is protected"),
            ));
        }
        let Some((key, value)) = &self.namespace_label else { return Ok(()) };
        let labels = cluster.find_namespace(namespace).await?.and_then(|it| it.labels).unwrap_or_default();
        if labels.get(key) == Some(value) {
            return Ok(());
        }
        Err(InjectionError::permanent(
            Reason::DeniedByPolicy,
            format!("namespace {namespace} does not allow injections; it must exist and have the label {key}={value}"),
        ))
    }

    /// Checks the number of selected objects against the limits.
    pub(crate) fn check_share(&self, selected: usize, candidates: usize) -> Result<(), InjectionError> {
        if selected > self.max_targets.min(MAX_TARGETS) {
            let limit = self.max_targets.min(MAX_TARGETS);
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!("the fault would affect {selected} objects, but the limit is {limit}; lower count or percent"),
            ));
        }
        if candidates > 1 && selected * 100 > self.max_percent * candidates {
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!(
                    "the fault would affect {selected} of {candidates} objects, but the limit is {} percent; lower count or percent",
                    self.max_percent
                ),
            ));
        }
        Ok(())
    }

    /// Checks that a journal fits into a status.
    pub(crate) fn check_size(journal: &[JournalEntry]) -> Result<(), InjectionError> {
        if journal.len() > MAX_TARGETS {
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!("the fault would change {} objects, but the limit is {MAX_TARGETS}", journal.len()),
            ));
        }
        if journal.iter().any(|entry| entry.target.uid.len() > MAX_UID) {
            return Err(InjectionError::permanent(
                Reason::Invalid,
                format!("the UID of a target must have at most {MAX_UID} bytes"),
            ));
        }
        let text = serde_json::to_vec(journal).unwrap_or_default();
        let bytes = text.len();
        // A patch can have to create all parents of each field.
        let parents = |entry: &JournalEntry| match &entry.revert {
            RevertAction::Fields { fields, .. } => fields.iter().map(|it| it.path.matches('/').skip(1).count()).sum(),
            _ => 0,
        };
        let memory = limits::tree_bytes(&text).max(limits::OBJECT * journal.iter().map(parents).sum::<usize>());
        // The status has to remain readable, or the fault would never be reverted.
        if bytes > MAX_JOURNAL_BYTES || memory > limits::MAX_TREE / 2 {
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!("the journal is too large ({bytes} bytes); select fewer objects or smaller fields"),
            ));
        }
        if depth(&json!(journal)) > MAX_JOURNAL_DEPTH {
            return Err(InjectionError::permanent(
                Reason::DeniedByPolicy,
                format!("the journal would have more than {MAX_JOURNAL_DEPTH} levels; select fields with less nesting"),
            ));
        }
        Ok(())
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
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
