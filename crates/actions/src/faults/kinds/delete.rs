//! `delete`: deletes objects, and creates them again if `restore` is set.

use chrono::{DateTime, Utc};
use kube::{ResourceExt, api::DynamicObject};
use serde_json::Value;

use crate::faults::{
    FaultContext, FaultKind, InjectionError, TOO_SLOW, grants_permissions, injected, injection_failure, not_started,
    object_client, object_ref, read_failure, require_permissions, revert::restore::MAX_OWNERS,
};
use soak_api::{
    Reason,
    spec::fault::DeleteFault,
    status::injection::{JournalEntry, ObjectRef, RevertAction},
};
use soak_limits::clock;
use soak_net::cluster::{
    access::Permission,
    error::Class,
    kinds::uid,
    object::{ObjectClient, WriteMode},
};
use soak_plan::protocol::injection::EntryObservation;

/// Metadata that the API server sets, so a manifest must not contain it.
const SERVER_FIELDS: [&str; 7] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "generation",
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
];

/// Returns the journal entries of a deletion. A deletion can't be tried with a dry run, so this checks the permission instead.
pub(crate) async fn entries(
    ctx: &FaultContext<'_>,
    targets: &[DynamicObject],
    restore: bool,
) -> Result<Vec<JournalEntry>, InjectionError> {
    let mut entries = Vec::new();
    for object in targets {
        let target = object_client(ctx, object).await?;
        if restore && super::resource::is_created_by_injection(object) {
            let message = format!(
                "{} belongs to the fault of another injection, so it must not be restored",
                target.display_name()
            );
            return Err(InjectionError::permanent(Reason::Conflict, message));
        }
        let verbs: &[&str] = if restore { &["delete", "create"] } else { &["delete"] };
        let mut permissions: Vec<Permission> = verbs.iter().map(|verb| permission(&target, verb)).collect();
        // The revert needs the current UIDs of the owners.
        for owner in object.owner_references().iter().take(if restore { MAX_OWNERS } else { 0 }) {
            let (api_version, kind, name) = (owner.api_version.clone(), owner.kind.clone(), owner.name.clone());
            let owner = ObjectRef { api_version, kind, namespace: target.namespace.clone(), name, uid: String::new() };
            permissions.extend(ctx.resolve(&owner).await.ok().map(|owner| permission(&owner, "get")));
        }
        require_permissions(ctx, &target.client, &permissions, "").await?;
        if restore
            && grants_permissions(&target)
            && let Err(failure) = target.create(&to_manifest(object), WriteMode::DryRun).await
            && (failure.class == Class::Forbidden || failure.class.is_transient())
        {
            return Err(failure.into());
        }
        let revert =
            if restore { RevertAction::Restore { manifest: to_manifest(object) } } else { RevertAction::Nothing };
        entries.push(JournalEntry { target: object_ref(&target, object), revert, ..JournalEntry::default() });
    }
    Ok(entries)
}

fn permission(target: &ObjectClient, verb: &str) -> Permission {
    let resource = &target.kind.resource;
    let permission =
        Permission::new(verb, &resource.group, &resource.plural, target.kind.effective_namespace(&target.namespace));
    if verb == "create" { permission } else { permission.with_name(&target.name) }
}

/// Labels with the UID of a Job, which the API server adds to the selector and the pods of the Job. It rejects the UID of another Job.
const JOB_UID_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];

/// Returns a manifest that creates an object again.
fn to_manifest(object: &DynamicObject) -> Value {
    let mut manifest = serde_json::to_value(object).unwrap_or_default();
    if let Some(fields) = manifest.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = manifest["metadata"].as_object_mut() {
        for field in SERVER_FIELDS {
            metadata.remove(field);
        }
    }
    let is_job = manifest["apiVersion"] == "batch/v1" && manifest["kind"] == "Job";
    if is_job && manifest["spec"]["manualSelector"] != true {
        for labels in ["/metadata/labels", "/spec/selector/matchLabels", "/spec/template/metadata/labels"] {
            if let Some(labels) = manifest.pointer_mut(labels).and_then(Value::as_object_mut) {
                labels.retain(|name, _| !JOB_UID_LABELS.contains(&name.as_str()));
            }
        }
    }
    manifest
}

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
    let conditions = object.data["status"]["conditions"].as_array();
    let is_ready = conditions.into_iter().flatten().any(|it| it["type"] == "Ready" && it["status"] == "True");
    if !is_pod || !is_ready {
        return injected(String::new());
    }
    let until = object.metadata.deletion_timestamp.as_ref();
    let until = until.and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0)).unwrap_or(now);
    EntryObservation::Terminating { until, message: format!("{title} is terminating, but still ready") }
}

impl FaultKind for DeleteFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        entries(ctx, targets, self.restore).await
    }

    async fn inject_once(&self, ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        delete_target(ctx, entry, None).await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn manifest_of_job_has_no_uid_of_deleted_job() {
        let manifest = |manual: bool| {
            let labels = json!({"app": "a", "controller-uid": "1", "batch.kubernetes.io/controller-uid": "1"});
            let job = json!({
                "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "uid": "1", "labels": labels},
                "spec": {
                    "manualSelector": manual, "selector": {"matchLabels": labels},
                    "template": {"metadata": {"labels": labels}},
                },
            });
            to_manifest(&serde_json::from_value(job).unwrap())
        };
        let generated = manifest(false);
        assert_eq!(generated["spec"]["selector"]["matchLabels"], json!({"app": "a"}));
        assert_eq!(generated["spec"]["template"]["metadata"]["labels"], json!({"app": "a"}));
        assert_eq!(manifest(true)["spec"]["selector"]["matchLabels"]["controller-uid"], "1");
    }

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
