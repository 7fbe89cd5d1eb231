//! Limits that the administrator sets for faults, and for the signals of inspectors.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::injection_error::InjectionError;
use soak_api::{
    Reason, limits,
    status::injection::{JournalEntry, MAX_TARGETS, RevertAction},
};
use soak_net::cluster::{Cluster, object::MAX_UID};

/// Maximum size of a journal as JSON. The journal is part of a status, so it must be small (S11).
const MAX_JOURNAL_BYTES: usize = 256 * 1_024;

/// Maximum nesting of a journal. The operator can't read a status with more than 120 levels.
const MAX_JOURNAL_DEPTH: usize = 100;

/// Limits that the administrator sets for all injections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InjectionLimits {
    /// Label that a namespace must have so that injections can affect its objects. `None` allows all namespaces.
    pub namespace_label: Option<(String, String)>,
    /// Namespaces that no injection can affect.
    pub protected_namespaces: BTreeSet<String>,
    /// Whether injections can affect cluster-scoped objects, such as nodes.
    pub allow_cluster_scoped: bool,
    /// Whether `network` faults can add an ephemeral container with the capability `NET_ADMIN`.
    pub allow_ephemeral_network: bool,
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
            allow_ephemeral_network: true,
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
