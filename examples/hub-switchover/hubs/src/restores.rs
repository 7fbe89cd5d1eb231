//! Controller of `Restore`.

use serde_json::{Value, json};

use crate::{
    clusters, data,
    objects::{Change, Hub, Kind, name, phase, text},
    schedules,
    timing::{Clock, RETRY},
    velero::{self, ACTIVATIONS, CLUSTERS, RESOURCES},
};

/// Annotation of Velero's Deployment that lets its restores end as `Failed` or `PartiallyFailed`.
pub const RESULT: &str = "simulation.soak.dev/restore-result";
const CLEANUP_CONFIRMED: &str = "cluster.open-cluster-management.io/restore-cleanup-all-confirmed";

/// Advances all active restores. With `is_busy`, a passive one keeps processing a backup.
pub fn reconcile(hub: &Hub, is_busy: bool, clock: &mut Clock) -> Vec<Change> {
    let mut changes = Vec::new();
    for restore in hub.all(Kind::Restore).filter(|it| is_active(it)) {
        let status = next_status(hub, restore, is_busy, clock, &mut changes);
        changes.extend(status.and_then(|status| Change::status(Kind::Restore, restore, status)));
    }
    changes
}

pub fn is_active(restore: &Value) -> bool {
    !phase(restore).starts_with("Finished")
}

/// Returns whether a restore follows the backups of another hub without taking over its clusters.
pub fn is_passive(restore: &Value) -> bool {
    syncs(restore) && !activates(restore)
}

fn syncs(restore: &Value) -> bool {
    restore["spec"]["syncRestoreWithNewBackups"] == true
}

fn activates(restore: &Value) -> bool {
    restore["spec"]["veleroManagedClustersBackupName"] != "skip"
}

fn status(phase: &str, message: &str) -> Value {
    json!({"phase": phase, "lastMessage": message})
}

fn next_status(
    hub: &Hub,
    restore: &Value,
    is_busy: bool,
    clock: &mut Clock,
    changes: &mut Vec<Change>,
) -> Option<Value> {
    let error = if syncs(restore) { "EnabledWithErrors" } else { "Error" };
    if phase(restore) == error && !clock.has_finished("retry", restore, RETRY) {
        return None;
    }
    if let Some(message) = find_conflict(hub, restore) {
        return Some(status("FinishedWithErrors", message));
    }
    let Some(backup) = find_backup(hub, restore).filter(|_| hub.has_storage()) else {
        return Some(status(error, "no storage location has the backup"));
    };
    let field = if activates(restore) { "veleroManagedClustersRestoreName" } else { "veleroResourcesRestoreName" };
    let velero_restore = format!("{}-{}", name(restore), name(backup));
    let has_work =
        restore["status"][field] != velero_restore || phase(restore) == error || is_busy && is_passive(restore);
    if has_work {
        return Some(json!({"phase": "Running", "lastMessage": "Velero restores a backup", field: velero_restore}));
    }
    let result = hub.velero()?["metadata"]["annotations"][RESULT].as_str();
    let seconds = clock.timing.restore / if syncs(restore) { 2.0 } else { 1.0 };
    if phase(restore) != "Running" || !clock.has_finished("restore", restore, seconds) {
        return None;
    }
    if result.is_none() {
        changes.extend(data::restore(hub, backup, restore["spec"]["cleanupBeforeRestore"] != "None"));
    }
    Some(match result {
        Some("Failed") => status(error, "a restore of Velero has failed"),
        _ if is_passive(restore) => status("Enabled", "waiting for the next backup"),
        Some("PartiallyFailed") => status("FinishedWithErrors", "a restore of Velero has partially failed"),
        _ if activates(restore) => activate(hub, backup, clock, changes),
        _ => status("Finished", "everything is restored"),
    })
}

/// Returns why a restore can never succeed.
fn find_conflict(hub: &Hub, restore: &Value) -> Option<&'static str> {
    let is_new = phase(restore).is_empty();
    let has_rival = hub.all(Kind::Restore).any(|it| name(it) != name(restore) && is_active(it));
    let is_valid = match text(restore, "/spec/cleanupBeforeRestore") {
        "CleanupAll" => restore["metadata"]["annotations"][CLEANUP_CONFIRMED] == "true",
        cleanup => ["None", "CleanupRestored"].contains(&cleanup),
    };
    let conflicts = [
        (is_new && hub.all(Kind::Schedule).any(schedules::is_active), "a BackupSchedule is active"),
        (is_new && has_rival, "another Restore is active"),
        (!is_valid, "cleanupBeforeRestore is invalid or not confirmed"),
    ];
    conflicts.into_iter().find_map(|(has_conflict, message)| has_conflict.then_some(message))
}

fn find_backup<'a>(hub: &'a Hub, restore: &Value) -> Option<&'a Value> {
    let (series, wanted) = if activates(restore) {
        (CLUSTERS, text(restore, "/spec/veleroManagedClustersBackupName"))
    } else {
        (RESOURCES, text(restore, "/spec/veleroResourcesBackupName"))
    };
    velero::newest(
        velero::series(hub, series).filter(|it| phase(it) == "Completed" && ["latest", name(it)].contains(&wanted)),
    )
}

/// Creates the managed clusters of a backup, and tells the other hub about it. Returns the final status.
fn activate(hub: &Hub, backup: &Value, clock: &Clock, changes: &mut Vec<Change>) -> Value {
    let mut messages = Vec::new();
    for cluster in backup["spec"]["clusters"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        match hub.get(Kind::Cluster, cluster) {
            Some(known) if clusters::is_available(known) => messages.push(format!("{cluster} is already available")),
            Some(_) => {}
            None => {
                let metadata = json!({"name": cluster, "labels": {"name": cluster}});
                changes.push(Change::Create(
                    Kind::Cluster,
                    json!({"metadata": metadata, "spec": {"hubAcceptsClient": true}}),
                ));
            }
        }
    }
    changes.push(velero::start_backup(hub, ACTIVATIONS, clock.now));
    if messages.is_empty() {
        return status("Finished", "everything is restored");
    }
    json!({"phase": "FinishedWithErrors", "lastMessage": "some clusters were skipped", "messages": messages})
}
