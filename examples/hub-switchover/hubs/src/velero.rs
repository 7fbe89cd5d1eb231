//! Velero: completes backups, and keeps those of both hubs the same, as the shared object store does.

use chrono::{DateTime, SecondsFormat, Utc};
use serde_json::{Value, json};

use crate::{
    data,
    objects::{BACKUP_NAMESPACE, Change, Hub, Kind, name, phase, text},
    timing::Clock,
};

/// Series of backups. The name of a backup is that of its series and its time.
pub const RESOURCES: &str = "acm-resources-schedule";
pub const CLUSTERS: &str = "acm-managed-clusters-schedule";
/// Series of empty backups, with which a hub announces that it has restored the managed clusters.
pub const ACTIVATIONS: &str = "acm-restore-clusters";
const HUB_LABEL: &str = "cluster.open-cluster-management.io/backup-cluster";
/// Number of backups of each series that have not expired.
const KEPT: usize = 6;

pub fn reconcile(hub: &Hub, other: &Hub, clock: &mut Clock) -> Vec<Change> {
    let Some(velero) = hub.velero() else { return Vec::new() };
    let mut changes = Vec::new();
    if hub.all(Kind::Storage).next().is_none() {
        let owner =
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "velero", "uid": velero["metadata"]["uid"]});
        let metadata = json!({"name": "default", "namespace": BACKUP_NAMESPACE, "ownerReferences": [owner]});
        changes.push(Change::Create(Kind::Storage, json!({"metadata": metadata, "status": {"phase": "Available"}})));
    }
    let has_expired = |backup: &Value| {
        [hub, other]
            .iter()
            .any(|hub| series(hub, series_name(backup)).filter(|it| name(it) > name(backup)).count() >= KEPT)
    };
    for backup in hub.all(Kind::Backup) {
        if has_expired(backup) {
            changes.push(Change::Delete(Kind::Backup, backup.clone()));
        } else if phase(backup) == "InProgress" && clock.has_finished("backup", backup, clock.timing.backup) {
            changes.extend(Change::status(Kind::Backup, backup, json!({"phase": "Completed"})));
        }
    }
    let is_new =
        |it: &&Value| phase(it) == "Completed" && hub.get(Kind::Backup, name(it)).is_none() && !has_expired(it);
    changes.extend(other.all(Kind::Backup).filter(is_new).map(|backup| {
        let metadata =
            json!({"name": name(backup), "namespace": BACKUP_NAMESPACE, "labels": backup["metadata"]["labels"]});
        Change::Create(Kind::Backup, json!({"metadata": metadata, "spec": backup["spec"], "status": backup["status"]}))
    }));
    changes
}

/// Returns the change that starts a backup. Its spec has the names of the managed clusters, and the other objects.
pub fn start_backup(hub: &Hub, series: &str, now: DateTime<Utc>) -> Change {
    let labels = json!({"velero.io/schedule-name": series, HUB_LABEL: hub.id});
    let metadata = json!({"name": format!("{series}-{}", now.format("%Y%m%d%H%M%S")), "namespace": BACKUP_NAMESPACE, "labels": labels});
    let clusters: Vec<&str> = hub.all(Kind::Cluster).map(name).filter(|name| *name != "local-cluster").collect();
    let phase = if series == ACTIVATIONS { "Completed" } else { "InProgress" };
    let status = json!({"phase": phase, "startTimestamp": now.to_rfc3339_opts(SecondsFormat::Secs, true)});
    let mut spec = json!({"clusters": clusters});
    data::back_up(hub, &mut spec);
    Change::Create(Kind::Backup, json!({"metadata": metadata, "spec": spec, "status": status}))
}

pub fn series<'a>(hub: &'a Hub, wanted: &'a str) -> impl Iterator<Item = &'a Value> {
    hub.all(Kind::Backup).filter(move |backup| series_name(backup) == wanted)
}

pub fn newest<'a>(backups: impl Iterator<Item = &'a Value>) -> Option<&'a Value> {
    backups.max_by_key(|backup| name(backup))
}

pub fn is_from(hub: &Hub, backup: &Value) -> bool {
    backup["metadata"]["labels"][HUB_LABEL] == hub.id
}

/// Returns the start of a backup, in a form that sorts by time.
pub fn started_at(backup: &Value) -> &str {
    text(backup, "/status/startTimestamp")
}

fn series_name(backup: &Value) -> &str {
    name(backup).rsplit_once('-').map_or("", |(series, _)| series)
}
