//! Finds targets that still work while they shut down. The operator confirms a recovery only after these targets have stopped.

use std::ops::Range;

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api,
    api::{DynamicObject, ListParams},
};
use serde::Deserialize;
use serde_json::Value;

use crate::faults::{
    FaultContext,
    mechanisms::rollback::{MAX_PODS, is_ready},
};
use soak_api::{
    spec::selector,
    status::injection::{JournalEntry, RevertAction},
};
use soak_limits::clock;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::ObjectClient,
    pages::Pages,
};
use soak_plan::{injection::SystemState, protocol::injection::RecoveryState};

const STATUS_LISTS: &[&str] = &["containerStatuses", "initContainerStatuses"];

/// Way in which a fault stops its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shutdown<'a> {
    /// The object waits for its finalizers.
    Deletion,
    /// The container with this ID has received a signal.
    Signal(&'a str),
    /// The kubelet stops the container with this ID if its liveness probe has failed during the fault.
    Liveness(&'a str),
    /// The kubelet replaces the container with this name, because its image has changed.
    Image(&'a str),
    /// A controller deletes pods of the workload.
    Pods,
}

/// Returns the state of the recovery if a target may still be shutting down. Ignores finalizers if `has_reacted` is true, which
/// means that the system has already reacted to the fault.
pub(crate) async fn check_shutdowns(
    ctx: &FaultContext<'_>,
    recovery: &SystemState,
    journal: &[JournalEntry],
    has_reacted: bool,
) -> Option<RecoveryState> {
    for entry in journal {
        let Some(shutdown) = find_shutdown(entry) else { continue };
        // The status of a workload already excludes its terminating pods.
        let reads_target = recovery
            .object_condition
            .as_ref()
            .is_some_and(|(it, _)| (&it.kind, &it.name) == (&entry.target.kind, &entry.target.name));
        if shutdown == Shutdown::Pods && reads_target && recovery.probe.is_none()
            || shutdown == Shutdown::Deletion && has_reacted
        {
            continue;
        }
        let message =
            format!("{} may be shutting down, so the fault may still affect the system", entry.target.title());
        match is_shutting_down(ctx, entry, shutdown).await {
            // Finalizers have no grace period that limits the wait.
            Ok(true) if shutdown == Shutdown::Deletion => return Some(RecoveryState::Unhealthy { message }),
            Ok(true) => return Some(RecoveryState::Unconfirmed { message }),
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Forbidden) => {
                return Some(RecoveryState::Unreadable { message: failure.message });
            }
            _ => {}
        }
    }
    None
}

/// Returns how a fault stops its target, or `None` if there is no shutdown to wait for. For example, a deleted pod has already stopped
/// by the time the fault counts as injected.
fn find_shutdown(entry: &JournalEntry) -> Option<Shutdown<'_>> {
    let (is_pod, is_workload) = (entry.target.kind == "Pod", entry.target.api_version == "apps/v1");
    match &entry.revert {
        RevertAction::Nothing if !is_pod => Some(Shutdown::Deletion),
        RevertAction::Helper(task) if ["term", "int", "quit"].iter().any(|name| task.arguments == ["signal", name]) => {
            Some(Shutdown::Signal(&task.container_id))
        }
        RevertAction::Helper(task) if is_pod && !task.one_shot => Some(Shutdown::Liveness(&task.container_id)),
        RevertAction::Network(task) => Some(Shutdown::Liveness(&task.container_id)),
        RevertAction::Restore { .. } if is_workload => Some(Shutdown::Pods),
        RevertAction::Fields { fields, .. } => fields.iter().filter(|it| it.before != it.after).find_map(|field| {
            if is_pod {
                return field.path.strip_suffix("/image")?.split_once("/name=").map(|(_, name)| Shutdown::Image(name));
            }
            (is_workload && (field.path == "/spec/replicas" || field.path.starts_with("/spec/template/")))
                .then_some(Shutdown::Pods)
        }),
        _ => None,
    }
}

async fn is_shutting_down(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    shutdown: Shutdown<'_>,
) -> Result<bool, ApiFailure> {
    let target = ctx.resolve(&entry.target).await?;
    let Some((object, injected_at)) = target.get().await?.zip(entry.injected_at) else { return Ok(false) };
    match shutdown {
        Shutdown::Deletion => Ok(uid(&object) == entry.target.uid),
        Shutdown::Signal(_) | Shutdown::Image(_) => {
            Ok(has_stopping_container(shutdown, &object.data, injected_at, clock::now()))
        }
        Shutdown::Liveness(id) => Ok(entry
            .reverted_at
            .is_some_and(|end| may_be_stopped_by_probe(&object.data, id, injected_at..end, clock::now()))),
        Shutdown::Pods => match has_stopping_pod(&target, &object).await {
            Err(failure) if failure.class == Class::Forbidden => {
                Ok(is_in_grace_period(&object.data["spec"]["template"], injected_at, clock::now()))
            }
            result => result,
        },
    }
}

/// Returns whether a pod of a workload is still ready during its grace period.
async fn has_stopping_pod(target: &ObjectClient, workload: &DynamicObject) -> Result<bool, ApiFailure> {
    let selector = Deserialize::deserialize(&workload.data["spec"]["selector"]).ok();
    let Some(selector) = selector.and_then(|it| selector::parse(&it).ok()) else { return Ok(false) };
    let api = Api::<Pod>::namespaced(target.client.clone(), &target.namespace);
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_PODS);
    // The deletion timestamp is the end of the grace period.
    let is_stopping = |pod: &Pod| {
        pod.metadata.deletion_timestamp.as_ref().is_some_and(|end| clock::now().timestamp() <= end.0.as_second())
    };
    while let Some(pods) = pages.next().await? {
        if pods.iter().any(|pod| is_stopping(pod) && is_ready(pod)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether the container that a fault stops is still ready. A container that outlasts the grace period of its pod has ignored the
/// fault.
fn has_stopping_container(shutdown: Shutdown<'_>, pod: &Value, since: DateTime<Utc>, now: DateTime<Utc>) -> bool {
    let is_target = |container: &Value| match shutdown {
        Shutdown::Signal(id) => container["containerID"] == id,
        Shutdown::Image(name) => {
            let started_at = DateTime::<Utc>::deserialize(&container["state"]["running"]["startedAt"]);
            container["name"] == name && started_at.is_ok_and(|at| at < since)
        }
        _ => false,
    };
    is_in_grace_period(pod, since, now) && find_item(&pod["status"], STATUS_LISTS, is_target)["ready"] == true
}

/// Returns whether the kubelet may be stopping a container whose liveness probe failed during a fault. The status of a pod doesn't show
/// this. A container whose readiness probe kept succeeding counts as alive.
fn may_be_stopped_by_probe(pod: &Value, id: &str, fault: Range<DateTime<Utc>>, now: DateTime<Utc>) -> bool {
    let status = find_item(&pod["status"], STATUS_LISTS, |it| it["containerID"] == id);
    let container = find_item(&pod["spec"], &["containers", "initContainers"], |it| it["name"] == status["name"]);
    let seconds_to_fail = |probe: &str| {
        let probe = &container[probe];
        Some(probe["periodSeconds"].as_i64()?.saturating_mul(probe["failureThreshold"].as_i64()?.saturating_sub(1)))
    };
    let Some(liveness) = seconds_to_fail("livenessProbe") else { return false };
    let condition = find_item(&pod["status"], &["conditions"], |it| it["type"] == "Ready");
    let has_stayed_ready = seconds_to_fail("readinessProbe").is_some_and(|readiness| readiness <= liveness)
        && DateTime::<Utc>::deserialize(&condition["lastTransitionTime"]).is_ok_and(|at| at < fault.start);
    let is_recent = match container["livenessProbe"]["terminationGracePeriodSeconds"].as_i64() {
        Some(seconds) => (now - fault.end).num_seconds() <= seconds,
        None => is_in_grace_period(pod, fault.end, now),
    };
    is_recent && liveness <= (fault.end - fault.start).num_seconds() && !has_stayed_ready
}

/// Returns the first matching item in the fields of `object` that `lists` names. Returns null if no item matches.
fn find_item<'a>(object: &'a Value, lists: &[&str], is_match: impl Fn(&Value) -> bool) -> &'a Value {
    lists.iter().filter_map(|list| object[list].as_array()).flatten().find(|it| is_match(it)).unwrap_or(&Value::Null)
}

fn is_in_grace_period(pod: &Value, since: DateTime<Utc>, now: DateTime<Utc>) -> bool {
    (now - since).num_seconds() <= pod["spec"]["terminationGracePeriodSeconds"].as_i64().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use serde_json::json;

    use super::*;
    use soak_api::status::injection::{FieldChange, ObjectRef};

    #[test]
    fn container_is_stopping_until_restart_or_end_of_grace_period() {
        let at = |seconds| DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds);
        for (id, started, ready, now, expected) in [
            ("old", -9, true, 30, true),
            ("old", -9, true, 31, false),
            ("old", -9, false, 1, false),
            ("new", 1, true, 2, false),
        ] {
            let container = json!({"name": "db", "containerID": id, "ready": ready, "state": {"running": {"startedAt": at(started)}}});
            let pod =
                json!({"spec": {"terminationGracePeriodSeconds": 30}, "status": {"containerStatuses": [container]}});
            for shutdown in [Shutdown::Signal("old"), Shutdown::Image("db")] {
                assert_eq!(has_stopping_container(shutdown, &pod, at(0), at(now)), expected, "{shutdown:?} {pod}");
            }
        }
    }

    #[test]
    fn patches_of_replicas_and_images_stop_containers() {
        for (api_version, kind, path, expected) in [
            ("apps/v1", "StatefulSet", "/spec/replicas", Some(Shutdown::Pods)),
            ("apps/v1", "StatefulSet", "/metadata/labels/a", None),
            ("v1", "Pod", "/spec/containers/name=db/image", Some(Shutdown::Image("db"))),
        ] {
            let fields = vec![FieldChange::new(path.into(), Some(json!(1)), Some(json!(0)))];
            let entry = JournalEntry {
                target: ObjectRef { api_version: api_version.into(), kind: kind.into(), ..ObjectRef::default() },
                revert: RevertAction::Fields { subresource: String::new(), fields, managers: Vec::new() },
                ..JournalEntry::default()
            };
            assert_eq!(find_shutdown(&entry), expected, "{path}");
        }
    }

    #[test]
    fn long_fault_may_fail_liveness_probe_unless_pod_stays_ready() {
        let at = |seconds| DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds);
        let probe = json!({"periodSeconds": 5, "failureThreshold": 3, "terminationGracePeriodSeconds": 60});
        for (duration, ready_since, expected) in [(10, 11, true), (9, 11, false), (10, -60, false)] {
            let pod = json!({
                "spec": {"initContainers": [{"name": "db", "livenessProbe": probe, "readinessProbe": probe}]},
                "status": {
                    "initContainerStatuses": [{"name": "db", "containerID": "a"}],
                    "conditions": [{"type": "Ready", "lastTransitionTime": at(ready_since)}],
                },
            });
            assert_eq!(may_be_stopped_by_probe(&pod, "a", at(0)..at(duration), at(60)), expected);
        }
    }
}
