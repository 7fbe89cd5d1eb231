//! Managed clusters, which connect to the hub that has restored them last.

use serde_json::{Value, json};

use crate::{
    objects::{Change, Hub, Kind, name},
    timing::Clock,
    velero::{self, ACTIVATIONS},
};

const AVAILABLE: &str = "ManagedClusterConditionAvailable";
pub const NO_IMPORT: &str = "import.open-cluster-management.io/disable-auto-import";

/// Connects clusters one after the other. A cluster stays with the other hub as long as that one imports it.
pub fn reconcile(hub: &Hub, other: &Hub, clock: &mut Clock) -> Vec<Change> {
    let activation = velero::newest([hub, other].into_iter().flat_map(|hub| velero::series(hub, ACTIVATIONS)));
    let is_active = activation.is_none_or(|it| velero::is_from(hub, it));
    let (mut changes, mut is_connecting) = (Vec::new(), false);
    for cluster in hub.all(Kind::Cluster) {
        let rival = other.get(Kind::Cluster, name(cluster)).filter(|it| is_available(it));
        let is_connected = if name(cluster) == "local-cluster" {
            true
        } else if is_available(cluster) {
            is_active || rival.is_none()
        } else {
            let can_connect = is_active && is_imported(cluster) && !rival.is_some_and(is_imported);
            can_connect
                && !std::mem::replace(&mut is_connecting, true)
                && clock.has_finished("connect", cluster, clock.timing.connect)
        };
        let conditions = json!([
            {"type": "ManagedClusterJoined", "status": "True"},
            {"type": AVAILABLE, "status": if is_connected { "True" } else { "Unknown" }},
        ]);
        changes.extend(Change::status(Kind::Cluster, cluster, json!({"conditions": conditions})));
    }
    changes
}

pub fn is_available(cluster: &Value) -> bool {
    cluster["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|it| it["type"] == AVAILABLE && it["status"] == "True")
}

fn is_imported(cluster: &Value) -> bool {
    cluster["metadata"]["annotations"][NO_IMPORT].is_null()
}
