//! Rejects faults whose revert would not restore the previous state.

use kube::api::DynamicObject;
use serde_json::Value;

use super::{InjectionError, mechanisms::rollback::partition};
use soak_api::{
    Reason,
    status::injection::{FieldChange, JournalEntry, RevertAction},
};
use soak_plan::patch::fields::is_unchanged;

/// Fields of pods and volume claims that the API server lets clients change only in one direction.
const IRREVERSIBLE_FIELDS: [(&str, &str); 9] = [
    ("Pod", "/spec/activeDeadlineSeconds"),
    ("Pod", "/spec/terminationGracePeriodSeconds"),
    ("Pod", "/spec/tolerations"),
    ("Pod", "/spec/schedulingGates"),
    ("Pod", "/spec/nodeSelector"),
    ("Pod", "/spec/affinity"),
    ("PersistentVolumeClaim", "/spec/resources/requests"),
    ("PersistentVolumeClaim", "/spec/storageClassName"),
    ("PersistentVolumeClaim", "/spec/volumeName"),
];

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
const MANUAL_ENDPOINTS: &str = "the Service has no selector, so Kubernetes would remove its Endpoints permanently; choose its \
    Endpoints or EndpointSlice as the target instead";

/// Checks that all entries of a journal can be reverted. `targets` has the same order as the journal, and is empty if the fault selects no
/// objects.
pub(super) fn check(journal: &[JournalEntry], targets: &[DynamicObject]) -> Result<(), InjectionError> {
    for (index, JournalEntry { target, revert, .. }) in journal.iter().enumerate() {
        let object = targets.get(index).map_or(&Value::Null, |object| &object.data);
        let kind = (target.api_version.as_str(), target.kind.as_str());
        let rejection = match revert {
            RevertAction::Restore { .. } => check_restore(kind, &object["spec"]),
            RevertAction::Fields { fields, .. } => check_patch(kind, object, fields),
            _ => None,
        };
        if let Some((reason, problem)) = rejection {
            return Err(InjectionError::permanent(reason, format!("{}: {problem}", target.title())));
        }
        if loses_old_pods(kind, object, revert) {
            let message = format!(
                "waiting for the rollout of {}, because the revert would restore only its new pods",
                target.title()
            );
            return Err(InjectionError::Temporary { reason: Reason::Irreversible, message });
        }
    }
    Ok(())
}

/// Returns the number of a workload's pods that have an earlier template.
fn count_old_pods(workload: &Value) -> u64 {
    let [updated, all] = ["updatedReplicas", "replicas"].map(|it| workload["status"][it].as_u64().unwrap_or(0));
    all.saturating_sub(updated)
}

/// Returns whether a fault or its revert deletes pods of an earlier template that the workload would not create again.
fn loses_old_pods(kind: (&str, &str), workload: &Value, revert: &RevertAction) -> bool {
    let count = |value: &Option<Value>| value.as_ref().and_then(Value::as_u64);
    // The revert of a scale-up is a scale-down, which a Deployment distributes over all of its templates.
    let scales_down = |it: &&FieldChange| {
        it.path == "/spec/replicas"
            && (count(&it.after) < count(&it.before) || kind.1 == "Deployment" && !is_unchanged(it))
    };
    let restored = match revert {
        RevertAction::Fields { fields, .. } => match fields.iter().find(scales_down).map(|it| count(&it.after)) {
            None => return false,
            // Without pods, a StatefulSet treats its rollout as finished.
            Some(Some(0)) => 0,
            // Pods below a partition are recreated from their earlier template.
            Some(_) => partition(workload).unwrap_or(0),
        },
        RevertAction::Restore { .. } => 0,
        _ => return false,
    };
    let status = &workload["status"];
    let has_revisions = match kind {
        ("apps/v1", "Deployment") => true,
        // A terminating pod doesn't count as updated, even if it has the current template.
        ("apps/v1", "StatefulSet") => status["currentRevision"] != status["updateRevision"],
        _ => false,
    };
    has_revisions && count_old_pods(workload) > restored
}

/// Reason and message of a rejected fault.
type Rejection = (Reason, String);

/// Returns why an object with this API version and kind can't be deleted and restored.
fn check_restore(kind: (&str, &str), spec: &Value) -> Option<Rejection> {
    let problem = match kind {
        // Users who can't read the Secret may be able to read the journal.
        ("v1", "Secret") => {
            let problem =
                "the data of a Secret must not be stored in the injection's status; delete it without restore";
            return Some((Reason::DeniedByPolicy, problem.into()));
        }
        (_, "CustomResourceDefinition" | "Namespace" | "PersistentVolume" | "PersistentVolumeClaim") => {
            "its content can't be restored; to delete it anyway, unset restore"
        }
        ("v1", "ServiceAccount") => "its tokens can't be restored; to delete it anyway, unset restore",
        ("v1", "Service") if has_manual_endpoints(spec) => MANUAL_ENDPOINTS,
        ("apps/v1", "Deployment") if spec["paused"] == true => {
            "a paused Deployment would have no pods after it is restored; resume it first"
        }
        _ => return check_claims(spec, "whenDeleted", &[]),
    };
    Some((Reason::Irreversible, problem.into()))
}

/// Returns why these fields of an object with this API version and kind can't be changed and reverted.
fn check_patch(kind: (&str, &str), object: &Value, fields: &[FieldChange]) -> Option<Rejection> {
    let spec = &object["spec"];
    let find_change = |path: &str| {
        let is_below = |rest: &str| rest.is_empty() || rest.starts_with('/');
        fields.iter().find(|field| field.path.strip_prefix(path).is_some_and(is_below) && !is_unchanged(field))
    };
    let mut one_way = IRREVERSIBLE_FIELDS.iter().filter(|(name, _)| kind == ("v1", *name));
    if let Some(FieldChange { path, .. }) = one_way.find_map(|(_, path)| find_change(path)) {
        let problem = format!(
            "{path} can't be reverted, because the API server would reject its previous value; leave it out of the patch"
        );
        return Some((Reason::Irreversible, problem));
    }
    let (reason, problem) = match kind {
        ("v1", "Secret") if fields.iter().any(contains_data) => (
            Reason::DeniedByPolicy,
            "the data of a Secret must not be stored in the injection's status; only its labels and annotations can be patched",
        ),
        ("v1", "ConfigMap") if fields.iter().any(|field| field.path == "/immutable") => {
            (Reason::DeniedByPolicy, "an immutable ConfigMap can't be reverted; leave immutable out of the patch")
        }
        ("v1", "Service") if has_manual_endpoints(spec) && find_change("/spec/selector").is_some() => {
            (Reason::Irreversible, MANUAL_ENDPOINTS)
        }
        ("batch/v1", "Job") if find_change("/spec/activeDeadlineSeconds").is_some() => (
            Reason::Irreversible,
            "a Job that exceeds its activeDeadlineSeconds fails permanently; patch spec.suspend instead",
        ),
        ("v1", "Pod") if spec["restartPolicy"] == "Never" && fields.iter().any(changes_image) => (
            Reason::Irreversible,
            "a new image stops the container, and with restartPolicy Never it doesn't start again; use podKill instead",
        ),
        ("batch/v1", "Job") if find_change("/spec/backoffLimit").is_some() => (
            Reason::Irreversible,
            "a Job that exceeds its backoffLimit fails permanently; leave that field out of the patch",
        ),
        ("batch/v1", "Job") if find_change("/spec/completions").is_some() => (
            Reason::Irreversible,
            "a Job that reaches its completions finishes permanently; leave that field out of the patch",
        ),
        ("apps/v1", "Deployment") if spec["paused"] == true && find_change("/spec/template").is_some() => {
            (Reason::Invalid, "a paused Deployment doesn't roll out its template; resume it first")
        }
        ("apps/v1", "Deployment")
            if spec["paused"] == true && count_old_pods(object) > 0 && find_change("/spec/replicas").is_some() =>
        {
            (
                Reason::Irreversible,
                "the Deployment is paused during a rollout, so the revert could create pods of another version; resume it first",
            )
        }
        ("apps/v1", "Deployment") if find_change("/spec/paused").and(find_change("/spec/template")).is_some() => {
            (Reason::Invalid, "a paused Deployment doesn't roll out its template; leave spec.paused out of the patch")
        }
        ("apps/v1", "StatefulSet")
            if partition(object) > Some(0)
                && find_change("/spec/updateStrategy").and(find_change("/spec/template")).is_some() =>
        {
            (
                Reason::Irreversible,
                "pods below the restored partition would keep the fault; leave spec.updateStrategy out of the patch",
            )
        }
        ("batch/v1", "Job") if find_change("/spec/ttlSecondsAfterFinished").is_some() => (
            Reason::Irreversible,
            "Kubernetes deletes a Job after ttlSecondsAfterFinished; leave that field out of the patch",
        ),
        // The revert of a scale-up is a scale-down, which also deletes claims that existed before the fault.
        _ if find_change("/spec/replicas").or_else(|| find_change("/spec/ordinals")).is_some() => {
            return check_claims(spec, "whenScaled", fields);
        }
        _ => return None,
    };
    Some((reason, problem.into()))
}

/// Rejects a fault that would make Kubernetes delete the volume claims of a StatefulSet, because no revert can restore their data.
fn check_claims(spec: &Value, policy: &str, fields: &[FieldChange]) -> Option<Rejection> {
    let patched = fields.iter().filter(|field| field.path.ends_with(policy)).filter_map(|field| field.after.as_ref());
    let mut values = patched.chain([&spec["persistentVolumeClaimRetentionPolicy"][policy]]);
    (values.any(|value| value == "Delete") && spec["volumeClaimTemplates"].is_array()).then(|| {
        let problem = format!(
            "the fault would delete its volume claims; set persistentVolumeClaimRetentionPolicy.{policy} to Retain"
        );
        (Reason::Irreversible, problem)
    })
}

fn changes_image(field: &FieldChange) -> bool {
    field.path.starts_with("/spec/") && field.path.ends_with("/image") && !is_unchanged(field)
}

fn has_manual_endpoints(service: &Value) -> bool {
    service["selector"].is_null() && service["type"] != "ExternalName"
}

/// Returns whether a field of a Secret contains its data.
fn contains_data(field: &FieldChange) -> bool {
    !field.path.starts_with("/metadata/")
        || field.path.ends_with(&LAST_APPLIED.replace('/', "~1"))
        // If the fault removes all annotations, the path is `/metadata/annotations`.
        || field.before.as_ref().is_some_and(|before| before.get(LAST_APPLIED).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use soak_api::status::injection::ObjectRef;

    #[test]
    fn journal_contains_no_secret_data_and_no_irreversible_change() {
        let patch = |path: &str| json!({"type": "Fields", "fields": [{"path": path, "before": "a", "after": "b"}]});
        let all_annotations = json!({"type": "Fields", "fields": [
            {"path": "/metadata/annotations", "before": {"kubectl.kubernetes.io/last-applied-configuration": "{}"}}]});
        let restore = json!({"type": "Restore", "manifest": {}});
        let last_applied = "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration";
        for (kind, revert_action, accepted) in [
            ("Secret", restore.clone(), false),
            ("PersistentVolumeClaim", restore.clone(), false),
            ("Secret", patch("/data/password"), false),
            ("Secret", patch(last_applied), false),
            ("Secret", all_annotations, false),
            ("Secret", patch("/metadata/labels/app"), true),
            ("Secret", json!({"type": "Nothing"}), true),
            ("ConfigMap", restore, true),
            ("ConfigMap", patch("/data/mode"), true),
            ("ConfigMap", patch("/immutable"), false),
            ("Pod", patch("/spec/activeDeadlineSeconds"), false),
            ("Pod", patch("/spec/tolerations"), false),
            ("Pod", patch("/spec/containers/name=app/image"), true),
            ("PersistentVolumeClaim", patch("/spec/resources/requests/storage"), false),
            ("Service", patch("/spec/resources/requests/storage"), true),
        ] {
            let target = ObjectRef { api_version: "v1".into(), kind: kind.into(), ..ObjectRef::default() };
            let revert_action: RevertAction = serde_json::from_value(revert_action).unwrap();
            let journal = [JournalEntry { target, revert: revert_action, ..JournalEntry::default() }];
            assert_eq!(check(&journal, &[]).is_ok(), accepted, "{journal:?}");
        }
    }

    #[test]
    fn fault_that_would_delete_volume_claims_is_rejected() {
        let scale = |after: u32| RevertAction::Fields {
            subresource: String::new(),
            managers: Vec::new(),
            fields: vec![FieldChange::new("/spec/replicas".into(), Some(3.into()), Some(after.into()))],
        };
        let restore = || RevertAction::Restore { manifest: Value::Null };
        for (policy, revert, is_accepted) in [
            ("whenScaled", scale(1), false),
            ("whenScaled", scale(5), false),
            ("whenScaled", restore(), true),
            ("whenDeleted", scale(0), true),
            ("whenDeleted", restore(), false),
            ("whenDeleted", RevertAction::Nothing, true),
        ] {
            let spec =
                json!({"volumeClaimTemplates": [{}], "persistentVolumeClaimRetentionPolicy": {policy: "Delete"}});
            let object = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
            let journal = [JournalEntry { revert, ..JournalEntry::default() }];
            assert_eq!(check(&journal, &[object]).is_ok(), is_accepted, "{policy}: {journal:?}");
        }
    }

    #[test]
    fn fault_whose_effect_would_outlast_revert_is_rejected() {
        let patch = |path: &str| json!({"type": "Fields", "fields": [{"path": path, "after": 1}]});
        let restore = || json!({"type": "Restore", "manifest": {}});
        for (api_version, kind, spec, revert, is_accepted) in [
            ("v1", "Service", json!({}), restore(), false),
            ("v1", "Service", json!({}), patch("/spec/selector/app"), false),
            ("v1", "Service", json!({}), patch("/spec/ports"), true),
            ("v1", "Service", json!({"selector": {"app": "a"}}), restore(), true),
            ("v1", "Service", json!({"type": "ExternalName"}), restore(), true),
            ("v1", "ServiceAccount", Value::Null, restore(), false),
            ("apps/v1", "Deployment", json!({"paused": true}), restore(), false),
            ("apps/v1", "Deployment", json!({}), restore(), true),
            ("batch/v1", "Job", json!({}), patch("/spec/activeDeadlineSeconds"), false),
            ("batch/v1", "Job", json!({}), patch("/spec/ttlSecondsAfterFinished"), false),
            ("batch/v1", "Job", json!({}), patch("/spec/backoffLimit"), false),
            ("batch/v1", "Job", json!({}), patch("/spec/completions"), false),
            ("apps/v1", "Deployment", json!({"paused": true}), patch("/spec/template/spec/hostname"), false),
            ("batch/v1", "Job", json!({}), patch("/spec/suspend"), true),
            ("v1", "Pod", json!({"restartPolicy": "Never"}), patch("/spec/containers/name=app/image"), false),
            ("v1", "Pod", json!({"restartPolicy": "Always"}), patch("/spec/containers/name=app/image"), true),
        ] {
            let target = json!({"apiVersion": api_version, "kind": kind, "name": "a"});
            let journal = [serde_json::from_value(json!({"target": target, "revert": revert})).unwrap()];
            let object = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
            assert_eq!(check(&journal, &[object]).is_ok(), is_accepted, "{spec}: {journal:?}");
        }
    }

    #[test]
    fn fault_that_conflicts_with_stopped_rollout_is_rejected() {
        let partition = json!({"updateStrategy": {"rollingUpdate": {"partition": 1}}});
        for (kind, spec, updated, paths, is_accepted) in [
            ("Deployment", json!({"paused": true}), 2, &["/spec/replicas"][..], true),
            ("Deployment", json!({"paused": true}), 1, &["/spec/replicas"], false),
            ("Deployment", json!({}), 2, &["/spec/paused", "/spec/template"], false),
            ("StatefulSet", partition.clone(), 2, &["/spec/template"], true),
            ("StatefulSet", partition, 2, &["/spec/updateStrategy", "/spec/template"], false),
        ] {
            let object = json!({"spec": spec, "status": {"replicas": 2, "updatedReplicas": updated}});
            let fields: Vec<_> = paths.iter().map(|it| FieldChange::new((*it).into(), None, Some(json!(0)))).collect();
            assert_eq!(check_patch(("apps/v1", kind), &object, &fields).is_none(), is_accepted, "{object} {paths:?}");
        }
    }

    #[test]
    fn scaling_and_deletion_wait_for_rollout() {
        let [stop, scale, grow] = [0, 1, 3]
            .map(|it| json!({"type": "Fields", "fields": [{"path": "/spec/replicas", "before": 2, "after": it}]}));
        let restore = json!({"type": "Restore", "manifest": {}});
        for (kind, revert, updated, revision, partition, waits) in [
            ("Deployment", &scale, 1, "old", 0, true),
            ("Deployment", &scale, 2, "new", 0, false),
            ("StatefulSet", &scale, 1, "old", 0, true),
            ("StatefulSet", &scale, 1, "new", 0, false),
            ("StatefulSet", &scale, 1, "old", 1, false),
            ("Deployment", &grow, 1, "old", 0, true),
            ("StatefulSet", &grow, 1, "old", 0, false),
            ("StatefulSet", &stop, 1, "old", 1, true),
            ("StatefulSet", &restore, 1, "old", 1, true),
        ] {
            let target = json!({"apiVersion": "apps/v1", "kind": kind, "name": "a"});
            let journal = [serde_json::from_value(json!({"target": target, "revert": revert})).unwrap()];
            let object = json!({
                "metadata": {}, "spec": {"updateStrategy": {"rollingUpdate": {"partition": partition}}},
                "status": {"replicas": 2, "updatedReplicas": updated, "currentRevision": revision, "updateRevision": "new"},
            });
            let result = check(&journal, &[serde_json::from_value(object.clone()).unwrap()]);
            assert_eq!(matches!(result, Err(InjectionError::Temporary { .. })), waits, "{kind} {revert} {object}");
        }
    }
}
