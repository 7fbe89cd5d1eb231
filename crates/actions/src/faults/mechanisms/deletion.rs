//! Deletes a target, and waits until it has stopped.

use crate::faults::{FaultContext, TOO_SLOW, injected, injection_failure, not_started, read_failure};
use chrono::{DateTime, Utc};
use http::Request;
use kube::api::DynamicObject;
use serde_json::{Value, json};
use soak_api::status::injection::JournalEntry;
use soak_limits::clock;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::ObjectClient,
};
use soak_plan::protocol::injection::EntryObservation;

/// Deletes the recorded object and returns whether it has stopped.
pub(crate) async fn delete_target(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    grace_seconds: Option<u32>,
) -> EntryObservation {
    let target = match ctx.resolve(&entry.target).await {
        Ok(target) => target,
        Err(failure) => return read_failure(failure),
    };
    let expected_uid = &entry.target.uid;
    match target.get().await {
        Ok(Some(object)) if uid(&object) == expected_uid => {
            if object.metadata.deletion_timestamp.is_some() {
                return evaluate_deletion(&target.display_name(), Some(&object), clock::now());
            }
        }
        Ok(_) => return injected("the object no longer exists"),
        Err(failure) => return read_failure(failure),
    }
    if ctx.is_stale() {
        return EntryObservation::Retrying { message: TOO_SLOW.into() };
    }
    match target.delete_by_uid(expected_uid, grace_seconds).await {
        Ok(()) => check_stopped(&target, expected_uid).await,
        Err(failure) => injection_failure(&failure),
    }
}

/// Evicts the recorded pod and returns whether it has stopped. While a disruption budget blocks this, the API server asks for a retry.
pub(crate) async fn evict_target(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    grace_seconds: Option<u32>,
) -> EntryObservation {
    let target = match ctx.resolve(&entry.target).await {
        Ok(target) => target,
        Err(failure) => return read_failure(failure),
    };
    match target.get().await {
        Ok(Some(pod)) if uid(&pod) == entry.target.uid => {
            if pod.metadata.deletion_timestamp.is_some() {
                return check_stopped(&target, &entry.target.uid).await;
            }
        }
        Ok(_) => return injected("the pod no longer exists"),
        Err(failure) => return read_failure(failure),
    }
    if ctx.is_stale() {
        return EntryObservation::Retrying { message: TOO_SLOW.into() };
    }
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"name": target.name, "namespace": target.namespace},
        "deleteOptions": {"preconditions": {"uid": entry.target.uid}, "gracePeriodSeconds": grace_seconds},
    });
    let url = format!("{}/{}/eviction", target.api().resource_url(), target.name);
    let request = Request::post(url).header(http::header::CONTENT_TYPE, "application/json");
    let request = match request.body(serde_json::to_vec(&eviction).unwrap_or_default()) {
        Ok(request) => request,
        Err(error) => return injection_failure(&ApiFailure::definite(Class::Invalid, error.to_string())),
    };
    match target.client.request::<Value>(request).await.map_err(ApiFailure::from) {
        Ok(_) => check_stopped(&target, &entry.target.uid).await,
        Err(failure) if matches!(failure.class, Class::NotFound | Class::Conflict) => {
            injected("the pod no longer exists")
        }
        Err(failure) => injection_failure(&failure),
    }
}

/// Returns whether an object was deleted that can't be restored. The result of the request may have been lost.
pub(crate) async fn check_deleted(ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
    let found = match ctx.resolve(&entry.target).await {
        Ok(target) => target.get().await,
        Err(failure) => Err(failure),
    };
    match found {
        Ok(Some(object)) if uid(&object) == entry.target.uid => match deleted_at(&object) {
            Some(at) => EntryObservation::Injected { at, message: String::new() },
            None => not_started("the injection ended before the object was deleted"),
        },
        Ok(_) => injected(String::new()),
        Err(failure) => EntryObservation::Retrying { message: failure.message },
    }
}

/// Returns the time at which the API server accepted the deletion of an object.
fn deleted_at(object: &DynamicObject) -> Option<DateTime<Utc>> {
    let deadline = object.metadata.deletion_timestamp.as_ref()?.0.as_second();
    DateTime::from_timestamp(deadline.saturating_sub(object.metadata.deletion_grace_period_seconds.unwrap_or(0)), 0)
}

/// Reads an object whose deletion was accepted, and returns whether it has stopped.
pub(crate) async fn check_stopped(target: &ObjectClient, expected_uid: &str) -> EntryObservation {
    match target.get().await {
        Ok(object) => evaluate_deletion(
            &target.display_name(),
            object.filter(|it| uid(it) == expected_uid).as_ref(),
            clock::now(),
        ),
        Err(failure) => EntryObservation::Retrying { message: failure.message },
    }
}

/// Returns whether a deleted object has stopped. A pod serves requests until it is no longer ready, which can take as long as its
/// grace period. Other objects count as deleted from the request on.
fn evaluate_deletion(title: &str, object: Option<&DynamicObject>, now: DateTime<Utc>) -> EntryObservation {
    let Some(object) = object else { return injected(String::new()) };
    let is_pod = object.types.as_ref().is_some_and(|types| types.api_version == "v1" && types.kind == "Pod");
    if !is_pod || !is_ready(object) {
        return injected(String::new());
    }
    let until = object.metadata.deletion_timestamp.as_ref();
    let until = until.and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0)).unwrap_or(now);
    EntryObservation::Terminating { until, message: format!("{title} is terminating, but still ready") }
}

pub(crate) fn is_ready(pod: &DynamicObject) -> bool {
    let mut conditions = pod.data["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn deleted_pod_counts_as_stopped_once_it_is_not_ready() {
        let now = DateTime::from_timestamp(1_800_000_000, 0).unwrap();
        let object = |kind: &str, ready: &str| -> DynamicObject {
            serde_json::from_value(json!({
                "apiVersion": "v1", "kind": kind, "metadata": {"name": "a", "deletionTimestamp": "2027-01-15T08:00:09Z"},
                "status": {"conditions": [{"type": "Ready", "status": ready}]},
            }))
            .unwrap()
        };
        let pod = object("Pod", "True");
        let EntryObservation::Terminating { until, .. } = evaluate_deletion("Pod a", Some(&pod), now) else {
            panic!("still ready")
        };
        assert_eq!((until - now).num_seconds(), 9);
        for stopped_object in [None, Some(object("Pod", "False")), Some(object("ConfigMap", "True"))] {
            assert!(matches!(evaluate_deletion("a", stopped_object.as_ref(), now), EntryObservation::Injected { .. }));
        }
    }

    #[test]
    fn deletion_time_excludes_grace_period() {
        let metadata = json!({"deletionTimestamp": "2027-01-15T08:00:39Z", "deletionGracePeriodSeconds": 30});
        let pod = serde_json::from_value(json!({"metadata": metadata})).unwrap();
        assert_eq!(deleted_at(&pod), "2027-01-15T08:00:09Z".parse().ok());
    }
}
