//! Credentials and resources, which backups carry from one hub to the other.

use serde_json::{Value, json};

use crate::objects::{Change, Hub, Kind, name};

/// Annotation of Velero's Deployment with the name of an object that its restores lose without an error.
pub const LOSES: &str = "simulation.soak.dev/loses";
/// Each kind, with its field in the spec of a backup.
const KINDS: [(Kind, &str); 2] = [(Kind::Credential, "credentials"), (Kind::Policy, "resources")];

/// Adds the objects of a hub to the spec of a backup.
pub fn back_up(hub: &Hub, spec: &mut Value) {
    for (kind, field) in KINDS {
        spec[field] = hub.all(kind).map(copy).collect();
    }
}

/// Creates the objects of a backup that a hub lacks. With a cleanup, it also deletes those that the backup lacks.
pub fn restore(hub: &Hub, backup: &Value, cleans_up: bool) -> Vec<Change> {
    let lost = hub.velero().and_then(|velero| velero["metadata"]["annotations"][LOSES].as_str());
    let mut changes = Vec::new();
    for (kind, field) in KINDS {
        let stored = backup["spec"][field].as_array().into_iter().flatten();
        let wanted: Vec<&Value> = stored.filter(|object| Some(name(object)) != lost).collect();
        let missing = wanted.iter().filter(|object| hub.get(kind, name(object)).is_none());
        changes.extend(missing.map(|object| Change::Create(kind, (*object).clone())));
        if cleans_up {
            let surplus = hub.all(kind).filter(|object| wanted.iter().all(|it| name(it) != name(object)));
            changes.extend(surplus.map(|object| Change::Delete(kind, object.clone())));
        }
    }
    changes
}

/// Returns an object without the metadata that belongs to its hub.
fn copy(object: &Value) -> Value {
    let (metadata, mut copy) = (&object["metadata"], object.clone());
    copy["metadata"] = json!({"name": name(object), "namespace": metadata["namespace"], "labels": metadata["labels"]});
    copy
}
