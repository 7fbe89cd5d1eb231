//! Objects of a hub, and the changes that its controllers make.

use std::collections::BTreeMap;

use serde_json::Value;

pub const BACKUP_NAMESPACE: &str = "open-cluster-management-backup";

/// Kind of object that the controllers read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    AddOn,
    Backup,
    Cluster,
    /// A Secret with the label for backups.
    Credential,
    Deployment,
    Pod,
    Policy,
    Restore,
    Schedule,
    Storage,
}

/// Change to an object of a hub.
#[derive(Debug)]
pub enum Change {
    Create(Kind, Value),
    /// An object, and the fields of its status to set.
    Status(Kind, Value, Value),
    Delete(Kind, Value),
}

impl Change {
    /// Returns the change that sets fields of a status, unless they already have these values.
    pub fn status(kind: Kind, object: &Value, fields: Value) -> Option<Self> {
        let differs = fields.as_object()?.iter().any(|(field, value)| object["status"][field] != *value);
        differs.then(|| Self::Status(kind, object.clone(), fields))
    }
}

/// Objects of a hub at one moment.
pub struct Hub {
    /// ID with which the hub labels its backups.
    pub id: &'static str,
    pub objects: BTreeMap<Kind, Vec<Value>>,
}

impl Hub {
    pub fn all(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        self.objects.get(&kind).into_iter().flatten()
    }

    pub fn get(&self, kind: Kind, wanted: &str) -> Option<&Value> {
        self.all(kind).find(|object| name(object) == wanted)
    }

    /// Returns Velero's Deployment if it has a ready pod.
    pub fn velero(&self) -> Option<&Value> {
        self.get(Kind::Deployment, "velero")
            .filter(|it| it["spec"]["replicas"] != 0 && it["status"]["readyReplicas"].as_u64() > Some(0))
    }

    /// Returns whether a storage location is available. One without an owner doesn't count.
    pub fn has_storage(&self) -> bool {
        self.all(Kind::Storage).any(|it| phase(it) == "Available" && it["metadata"]["ownerReferences"][0].is_object())
    }
}

/// Returns the string at a JSON pointer, or an empty one.
pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

pub fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

pub fn phase(object: &Value) -> &str {
    text(object, "/status/phase")
}
