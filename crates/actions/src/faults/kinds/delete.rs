//! `delete`: deletes objects, and creates them again if `restore` is set.

use kube::{ResourceExt, api::DynamicObject};
use serde_json::Value;

use crate::faults::{
    FaultContext, FaultKind, InjectionError, grants_permissions,
    mechanisms::{created, deletion::delete_target, restore::MAX_OWNERS},
    object_client, object_ref, permissions_for, require_permissions,
};
use soak_api::{
    Reason,
    spec::fault::DeleteFault,
    status::injection::{JournalEntry, ObjectRef, RevertAction},
};
use soak_net::cluster::{error::Class, object::WriteMode};
use soak_plan::{permissions::Check, protocol::injection::EntryObservation};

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

/// Returns the journal entries of a deletion or an eviction. Neither can be tried with a dry run, so this checks the permission instead.
pub(crate) async fn entries(
    ctx: &FaultContext<'_>,
    targets: &[DynamicObject],
    restore: bool,
) -> Result<Vec<JournalEntry>, InjectionError> {
    let mut entries = Vec::new();
    for object in targets {
        let target = object_client(ctx, object).await?;
        if restore && created::is_created_by_injection(object) {
            let message = format!(
                "{} belongs to the fault of another injection, so it must not be restored",
                target.display_name()
            );
            return Err(InjectionError::permanent(Reason::Conflict, message));
        }
        let mut permissions = permissions_for(ctx, Check::Change, &target)?;
        // The revert needs the current UIDs of the owners.
        for owner in object.owner_references().iter().take(if restore { MAX_OWNERS } else { 0 }) {
            let (api_version, kind, name) = (owner.api_version.clone(), owner.kind.clone(), owner.name.clone());
            let owner = ObjectRef { api_version, kind, namespace: target.namespace.clone(), name, uid: String::new() };
            match ctx.resolve(&owner).await {
                Ok(owner) => permissions.extend(permissions_for(ctx, Check::Owner, &owner)?),
                Err(failure) if failure.class.is_transient() => return Err(failure.into()),
                // The cluster doesn't serve the kind of this owner.
                Err(_) => {}
            }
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
}
