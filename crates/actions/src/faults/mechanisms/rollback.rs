//! Handles the pods that keep a fault after their template is restored.
//!
//! The controller of a `StatefulSet` waits until a new pod is ready, even after the template is restored. The fault would stay in that pod.

use std::{collections::HashSet, time::Duration};

use chrono::{DateTime, Utc};
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Pod};
use kube::{Api, ResourceExt, api::ListParams};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::faults::{FaultContext, InjectionError, permissions_for, require_permissions};
use soak_api::{
    spec::selector,
    status::injection::{FieldChange, JournalEntry, ObjectRef},
};
use soak_expr::blocking::run_blocking;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::ObjectClient,
    pages::Pages,
};
use soak_plan::{
    patch::fields::{contains_original, revert_operations},
    permissions::Check,
};

/// Maximum number of pods that the operator reads for one workload.
pub(crate) const MAX_PODS: usize = 1_000;
/// Maximum number of revisions of a template whose pods a revert compares with the fault.
const MAX_REVISIONS: usize = 8;
/// Maximum number of reads while a revert waits for the controller to observe the restored template.
const MAX_READS: usize = 20;
const READ_INTERVAL: Duration = Duration::from_millis(100);
/// Tolerated difference between the clocks of the API server and the operator.
const CLOCK_TOLERANCE_SECONDS: i64 = 3;

/// Returns whether changing these fields of an object makes the controller of a `StatefulSet` replace its pods.
pub(crate) fn starts_rollout(fields: &[FieldChange], object: &Value) -> bool {
    object["apiVersion"] == "apps/v1"
        && object["kind"] == "StatefulSet"
        && object["spec"]["updateStrategy"]["type"] != "OnDelete"
        && fields.iter().any(|field| field.path.starts_with("/spec/template/"))
}

/// Checks that the revert will be able to replace pods.
pub(crate) async fn check_permissions(ctx: &FaultContext<'_>, set: &ObjectClient) -> Result<(), InjectionError> {
    let permissions = permissions_for(ctx, Check::Rollback, set)?;
    require_permissions(ctx, &set.client, &permissions, " for the revert of a StatefulSet").await
}

/// Deletes the pods that keep a `StatefulSet` from returning to its restored template.
pub(crate) async fn delete_stuck_pods(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    target: &ObjectClient,
) -> Result<(), ApiFailure> {
    let Some(set) = read_observed(target).await?.filter(|set| set.uid().as_ref() == Some(&entry.target.uid)) else {
        return Ok(());
    };
    let Ok(selector) = selector::parse(&set.spec.selector) else { return Ok(()) };
    let api = Api::<Pod>::namespaced(target.client.clone(), &target.namespace);
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_PODS);
    while let Some(pods) = pages.next().await? {
        for pod in pods.iter().filter(|pod| is_stuck(pod, &set, entry.injected_at)) {
            let (api_version, kind, namespace) = ("v1".into(), "Pod".into(), target.namespace.clone());
            let pod =
                ObjectRef { api_version, kind, namespace, name: pod.name_any(), uid: pod.uid().unwrap_or_default() };
            ctx.resolve(&pod).await?.delete_by_uid(&pod.uid, None).await?;
        }
    }
    Ok(())
}

/// Returns the `StatefulSet` once its status names the revision of its current template.
async fn read_observed(target: &ObjectClient) -> Result<Option<StatefulSet>, ApiFailure> {
    for _ in 0..MAX_READS {
        let object = serde_json::to_value(target.get().await?).unwrap_or_default();
        if !is_unobserved(&object) {
            return Ok(StatefulSet::deserialize(&object).ok());
        }
        tokio::time::sleep(READ_INTERVAL).await;
    }
    let message = format!("the controller of {} has not observed the restored template yet", target.display_name());
    Err(ApiFailure::definite(Class::Conflict, message))
}

/// Returns whether a pod was created from the patched template and is not ready.
fn is_stuck(pod: &Pod, set: &StatefulSet, injected_at: Option<DateTime<Utc>>) -> bool {
    let Some(status) = &set.status else { return false };
    let revision = pod.labels().get("controller-revision-hash");
    let is_owned = pod.owner_references().iter().any(|owner| Some(&owner.uid) == set.metadata.uid.as_ref());
    let partition = set.spec.update_strategy.as_ref().and_then(|it| it.rolling_update.as_ref()?.partition);
    // The patched revision becomes the current one if all of its pods are ready, even briefly.
    let is_unaffected =
        revision == status.current_revision.as_ref() && (is_older(pod, injected_at) || partition > Some(0));
    let is_restored = revision == status.update_revision.as_ref();
    is_owned && !is_ready(pod) && !is_restored && !is_unaffected && pod.metadata.deletion_timestamp.is_none()
}

pub(crate) fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|it| it.type_ == "Ready" && it.status == "True")
}

/// Returns whether a pod was created before the fault.
fn is_older(pod: &Pod, injected_at: Option<DateTime<Utc>>) -> bool {
    (pod.creation_timestamp().zip(injected_at))
        .is_some_and(|(created, injected)| created.0.as_second() + CLOCK_TOLERANCE_SECONDS < injected.timestamp())
}

/// Returns a message if a pod has the fault, and its workload won't replace the pod.
pub(crate) async fn find_remaining_fault(
    entry: &JournalEntry,
    fields: &[FieldChange],
    target: &ObjectClient,
    workload: &Value,
) -> Result<Option<String>, ApiFailure> {
    let cause = match (entry.target.api_version.as_str(), entry.target.kind.as_str()) {
        ("apps/v1", "Deployment") if workload["spec"]["paused"] == true => "the Deployment is paused; resume it",
        ("apps/v1", "StatefulSet") if partition(workload) > Some(0) => "the StatefulSet has a partition; lower it",
        _ => return Ok(None),
    };
    let fields: Vec<_> = fields.iter().filter(|field| field.path.starts_with("/spec/template/")).cloned().collect();
    let selector = selector::parse(&Deserialize::deserialize(&workload["spec"]["selector"]).unwrap_or_default());
    let Some(selector) = selector.ok().filter(|_| !fields.is_empty()) else { return Ok(None) };
    let api = Api::<Pod>::namespaced(target.client.clone(), &target.namespace);
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_PODS);
    let mut revisions = HashSet::new();
    loop {
        let pods = match pages.next().await.map_err(ApiFailure::from) {
            Err(failure) if failure.class == Class::Forbidden => {
                return Ok(Some(format!("pods may keep the patched template, because {cause}")));
            }
            result => result?,
        };
        let Some(pods) = pods else { return Ok(None) };
        for pod in pods.iter().filter(|pod| is_kept(pod, workload) && !is_older(pod, entry.injected_at)) {
            let revision = ["pod-template-hash", "controller-revision-hash"].map(|it| pod.labels().get(it).cloned());
            if revisions.len() < MAX_REVISIONS && revisions.insert(revision) && run_blocking(|| has_fault(pod, &fields))
            {
                return Ok(Some(format!("pod {} keeps the patched template, because {cause}", pod.name_any())));
            }
        }
    }
}

pub(crate) fn partition(workload: &Value) -> Option<u64> {
    workload["spec"]["updateStrategy"]["rollingUpdate"]["partition"].as_u64()
}

/// Returns whether a paused Deployment or a `StatefulSet` with a partition keeps a pod.
fn is_kept(pod: &Pod, workload: &Value) -> bool {
    let first = workload["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
    let index = pod.name_any().rsplit('-').next().and_then(|it| it.parse::<u64>().ok()?.checked_sub(first));
    pod.metadata.deletion_timestamp.is_none()
        && partition(workload).is_none_or(|partition| index.is_some_and(|index| index < partition))
}

fn has_fault(pod: &Pod, fields: &[FieldChange]) -> bool {
    let workload = json!({"spec": {"template": pod}});
    // A pod can have a default in place of a removed field. The API server also adds entries, such as volumes and tolerations.
    let (removed, changed): (Vec<_>, Vec<_>) = fields.iter().cloned().partition(|field| field.after.is_none());
    !removed.iter().all(|field| contains_original(field, &workload))
        || !revert_operations(&changed, &workload).is_empty()
}

/// Returns whether the status of an object describes an earlier spec.
pub(crate) fn is_unobserved(object: &Value) -> bool {
    let observed = object["status"]["observedGeneration"].as_i64();
    observed.is_some_and(|observed| Some(observed) < object["metadata"]["generation"].as_i64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unready_pods_of_fault_are_stuck() {
        let (before, after) = ("2027-01-15T07:00:00Z", "2027-01-15T08:00:00Z");
        for (current, revision, created, ready, owner, expected) in [
            ("good", "bad", after, "False", "u", true),
            ("bad", "bad", after, "False", "u", true),
            ("good", "bad", after, "True", "u", false),
            ("good", "good", after, "False", "u", false),
            ("older", "older", before, "False", "u", false),
            ("good", "bad", after, "False", "other", false),
        ] {
            let set = json!({
                "metadata": {"uid": "u"}, "spec": {},
                "status": {"currentRevision": current, "updateRevision": "good"},
            });
            let pod = json!({
                "metadata": {
                    "labels": {"controller-revision-hash": revision}, "creationTimestamp": created,
                    "ownerReferences": [{"uid": owner}],
                },
                "status": {"conditions": [{"type": "Ready", "status": ready}]},
            });
            let stuck = is_stuck(
                &Pod::deserialize(&pod).unwrap(),
                &StatefulSet::deserialize(&set).unwrap(),
                after.parse().ok(),
            );
            assert_eq!(stuck, expected, "{pod}");
        }
    }

    #[test]
    fn fault_remains_only_in_patched_pod_that_is_not_replaced() {
        let path = "/spec/template/spec/containers/name=app/image";
        let fields = [FieldChange::new(path.into(), Some(json!("good")), Some(json!("bad")))];
        let partition = json!({"updateStrategy": {"rollingUpdate": {"partition": 1}}});
        for (spec, name, image, expected) in [
            (&json!({"paused": true}), "web-7f9-x2k", "bad", true),
            (&json!({"paused": true}), "web-7f9-x2k", "good", false),
            (&partition, "db-0", "bad", true),
            (&partition, "db-0", "other", false),
            (&partition, "db-1", "bad", false),
        ] {
            let pod = json!({"metadata": {"name": name}, "spec": {"containers": [{"name": "app", "image": image}]}});
            let pod = Pod::deserialize(&pod).unwrap();
            assert_eq!(is_kept(&pod, &json!({"spec": spec})) && has_fault(&pod, &fields), expected, "{name} {image}");
        }
    }

    #[test]
    fn default_does_not_hide_removed_field() {
        let fields = [FieldChange::new("/spec/template/spec/serviceAccountName".into(), Some(json!("app")), None)];
        for (account, expected) in [("default", true), ("app", false)] {
            let pod = Pod::deserialize(&json!({"spec": {"serviceAccountName": account}})).unwrap();
            assert_eq!(has_fault(&pod, &fields), expected);
        }
    }

    #[test]
    fn added_entries_do_not_count_as_fault() {
        let (data, token) = (json!({"name": "data", "emptyDir": {}}), json!({"name": "token", "projected": {}}));
        let fields = [FieldChange::new("/spec/template/spec/volumes".into(), Some(json!([data])), None)];
        for (volumes, expected) in [(json!([data, token]), false), (json!([token]), true)] {
            let pod = Pod::deserialize(&json!({"spec": {"volumes": volumes}})).unwrap();
            assert_eq!(has_fault(&pod, &fields), expected);
        }
    }
}
