//! Controller of `BackupSchedule`.

use chrono::{DateTime, Utc};
use croner::Cron;
use serde_json::{Value, json};

use crate::{
    objects::{Change, Hub, Kind, phase, text},
    restores,
    timing::{Clock, RETRY},
    velero::{self, ACTIVATIONS, CLUSTERS, RESOURCES},
};

/// Seconds between two searches for the backups of another hub.
const COLLISION_INTERVAL: f64 = 300.0;

pub fn reconcile(hub: &Hub, clock: &mut Clock) -> Vec<Change> {
    let mut changes = Vec::new();
    for schedule in hub.all(Kind::Schedule) {
        let Some((next, message)) = next_phase(hub, schedule, clock) else { continue };
        let is_due = match (phase(schedule), next) {
            ("New", "Enabled") => true,
            ("Enabled", "Enabled") => {
                interval(schedule, clock.now).is_some_and(|it| clock.has_finished("cron", schedule, it))
            }
            _ => false,
        };
        if is_due {
            changes.extend([RESOURCES, CLUSTERS].map(|series| velero::start_backup(hub, series, clock.now)));
        }
        changes.extend(Change::status(Kind::Schedule, schedule, json!({"phase": next, "lastMessage": message})));
    }
    changes
}

/// Returns the phase and the message of a schedule, or `None` if the controller doesn't look at it now.
fn next_phase(hub: &Hub, schedule: &Value, clock: &mut Clock) -> Option<(&'static str, &'static str)> {
    match phase(schedule) {
        "BackupCollision" => return None,
        _ if schedule["spec"]["paused"] == true => return Some(("Paused", "no backups are created")),
        "FailedValidation" if !clock.has_finished("retry", schedule, RETRY) => return None,
        "Enabled" if clock.has_finished("collision", schedule, COLLISION_INTERVAL) && has_collision(hub, schedule) => {
            return Some(("BackupCollision", "another hub is active; create this schedule again"));
        }
        _ => {}
    }
    let lacks_accounts = schedule["spec"]["useManagedServiceAccount"] == true
        && hub.get(Kind::AddOn, "managed-serviceaccount").is_none();
    let problems = [
        (hub.all(Kind::Restore).any(restores::is_active), "a Restore is active"),
        (!hub.has_storage(), "no storage location is available"),
        (lacks_accounts, "managed service accounts are not installed"),
        (interval(schedule, clock.now).is_none(), "veleroSchedule is not a cron expression"),
    ];
    Some(match problems.into_iter().find(|(has_problem, _)| *has_problem) {
        Some((_, message)) => ("FailedValidation", message),
        None if ["", "FailedValidation"].contains(&phase(schedule)) => ("New", "the first backup starts"),
        None => ("Enabled", "backups are created"),
    })
}

pub fn is_active(schedule: &Value) -> bool {
    !["Paused", "BackupCollision"].contains(&phase(schedule))
}

fn has_collision(hub: &Hub, schedule: &Value) -> bool {
    let (own, foreign): (Vec<_>, Vec<_>) = velero::series(hub, ACTIVATIONS).partition(|it| velero::is_from(hub, it));
    let is_foreign_and_current = |backup: &Value| {
        !velero::is_from(hub, backup) && own.iter().all(|it| velero::started_at(it) < velero::started_at(backup))
    };
    velero::newest(velero::series(hub, RESOURCES)).is_some_and(is_foreign_and_current)
        || foreign.iter().any(|it| velero::started_at(it) > text(schedule, "/metadata/creationTimestamp"))
}

/// Returns the seconds between two backups.
fn interval(schedule: &Value, now: DateTime<Utc>) -> Option<f64> {
    let cron: Cron = text(schedule, "/spec/veleroSchedule").parse().ok()?;
    let next = cron.find_next_occurrence(&now, false).ok()?;
    Some((cron.find_next_occurrence(&next, false).ok()? - next).as_seconds_f64())
}
