//! Rejects faults whose revert would not restore the previous state.

use kube::api::DynamicObject;
use serde_json::Value;

use super::InjectionError;
use soak_api::{
    failureinjection::{FieldChange, JournalEntry, RevertAction},
    names::reason,
};
use soak_plan::injection::fields::is_unchanged;

/// Checks that all entries of a journal can be reverted. `targets` has the same order as the journal.
pub(super) fn check(journal: &[JournalEntry], targets: &[DynamicObject]) -> Result<(), InjectionError> {
    check_revertible(journal)?;
    check_claims(journal, targets)?;
    journal.iter().zip(targets).try_for_each(|(entry, object)| {
        find_lasting_effect(entry, &object.data["spec"]).map_or(Ok(()), |problem| {
            Err(InjectionError::permanent(reason::IRREVERSIBLE, format!("{}: {problem}", entry.target.title())))
        })
    })
}

/// Describes how Kubernetes would react to a fault, if that reaction would remain after the revert.
fn find_lasting_effect(JournalEntry { target, revert, .. }: &JournalEntry, spec: &Value) -> Option<&'static str> {
    let is_restored = matches!(revert, RevertAction::Restore { .. });
    let changes = |path: &str| match revert {
        RevertAction::Fields { fields, .. } => fields.iter().any(|it| it.path.starts_with(path) && !is_unchanged(it)),
        _ => false,
    };
    let has_manual_endpoints = spec["selector"].is_null() && spec["type"] != "ExternalName";
    match (target.api_version.as_str(), target.kind.as_str()) {
        ("v1", "Service") if has_manual_endpoints && (is_restored || changes("/spec/selector")) => Some(
            "the Service has no selector, so Kubernetes would remove its Endpoints permanently; choose its Endpoints or EndpointSlice as the target instead",
        ),
        ("apps/v1", "Deployment") if is_restored && spec["paused"] == true => {
            Some("a paused Deployment would have no pods after it is restored; resume it first")
        }
        ("batch/v1", "Job") if changes("/spec/activeDeadlineSeconds") => {
            Some("a Job that exceeds its activeDeadlineSeconds fails permanently; patch spec.suspend instead")
        }
        _ => None,
    }
}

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

/// Returns the path of a changed field whose previous value the API server would reject.
fn find_irreversible_field<'a>(kind: &str, fields: &'a [FieldChange]) -> Option<&'a str> {
    let is_irreversible = |field: &&FieldChange| {
        let is_below =
            |path: &str| field.path.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        !is_unchanged(field) && IRREVERSIBLE_FIELDS.iter().any(|(of, path)| *of == kind && is_below(path))
    };
    fields.iter().find(is_irreversible).map(|field| field.path.as_str())
}

/// Rejects a fault that would make Kubernetes delete the volume claims of a StatefulSet, because no revert can restore their data.
fn check_claims(journal: &[JournalEntry], targets: &[DynamicObject]) -> Result<(), InjectionError> {
    let scales_down = |field: &FieldChange| {
        let [before, after] = [&field.before, &field.after].map(|it| it.as_ref().and_then(Value::as_i64));
        field.path == "/spec/replicas" && after < before
            || field.path.starts_with("/spec/ordinals") && !is_unchanged(field)
    };
    for (JournalEntry { target, revert, .. }, object) in journal.iter().zip(targets) {
        let (policy, fields) = match revert {
            RevertAction::Restore { .. } => ("whenDeleted", &[][..]),
            RevertAction::Fields { fields, .. } if fields.iter().any(scales_down) => ("whenScaled", &fields[..]),
            _ => continue,
        };
        let spec = &object.data["spec"];
        let patched = fields.iter().filter(|it| it.path.ends_with(policy)).filter_map(|it| it.after.as_ref());
        let mut values = patched.chain([&spec["persistentVolumeClaimRetentionPolicy"][policy]]);
        if values.any(|value| value == "Delete") && spec["volumeClaimTemplates"].is_array() {
            let message = format!(
                "the fault would delete the volume claims of {}; set its persistentVolumeClaimRetentionPolicy.{policy} to Retain",
                target.title()
            );
            return Err(InjectionError::permanent(reason::IRREVERSIBLE, message));
        }
    }
    Ok(())
}

/// Rejects changes that can't be reverted or that would expose the data of a Secret. More users can read the journal than a Secret.
fn check_revertible(journal: &[JournalEntry]) -> Result<(), InjectionError> {
    const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
    // The path is that of all annotations if the fault removes all of them.
    let contains_data = |field: &FieldChange| {
        !field.path.starts_with("/metadata/")
            || field.path.ends_with(&LAST_APPLIED.replace('/', "~1"))
            || field.before.as_ref().is_some_and(|before| before.get(LAST_APPLIED).is_some())
    };
    for JournalEntry { target, .. } in journal.iter().filter(|it| matches!(it.revert, RevertAction::Restore { .. })) {
        let lost = match target.kind.as_str() {
            "CustomResourceDefinition" | "Namespace" | "PersistentVolume" | "PersistentVolumeClaim" => "content",
            "ServiceAccount" if target.api_version == "v1" => "tokens",
            _ => continue,
        };
        let message = format!("the {lost} of {} can't be restored; to delete it anyway, unset restore", target.title());
        return Err(InjectionError::permanent(reason::IRREVERSIBLE, message));
    }
    for JournalEntry { target, revert: revert_action, .. } in
        journal.iter().filter(|entry| entry.target.api_version == "v1")
    {
        let is_secret = target.kind == "Secret";
        let irreversible_field = match revert_action {
            RevertAction::Fields { fields, .. } => find_irreversible_field(&target.kind, fields),
            _ => None,
        };
        if let Some(path) = irreversible_field {
            return Err(InjectionError::permanent(
                reason::IRREVERSIBLE,
                format!(
                    "{}: {path} can't be reverted, because the API server would reject its previous value; leave it out of the patch",
                    target.title()
                ),
            ));
        }
        let message = match revert_action {
            RevertAction::Restore { .. } if is_secret => {
                "the data of a Secret must not be stored in the injection's status; delete it without restore"
            }
            RevertAction::Fields { fields, .. } if is_secret && fields.iter().any(contains_data) => {
                "the data of a Secret must not be stored in the injection's status; only its labels and annotations can be patched"
            }
            RevertAction::Fields { fields, .. }
                if target.kind == "ConfigMap" && fields.iter().any(|it| it.path == "/immutable") =>
            {
                "an immutable ConfigMap can't be reverted; leave immutable out of the patch"
            }
            _ => continue,
        };
        return Err(InjectionError::permanent(reason::DENIED_BY_POLICY, format!("{}: {message}", target.title())));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use soak_api::failureinjection::ObjectRef;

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
            assert_eq!(check_revertible(&journal).is_ok(), accepted, "{journal:?}");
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
            ("whenScaled", scale(5), true),
            ("whenScaled", restore(), true),
            ("whenDeleted", scale(0), true),
            ("whenDeleted", restore(), false),
            ("whenDeleted", RevertAction::Nothing, true),
        ] {
            let spec =
                json!({"volumeClaimTemplates": [{}], "persistentVolumeClaimRetentionPolicy": {policy: "Delete"}});
            let object = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
            let journal = [JournalEntry { revert, ..JournalEntry::default() }];
            assert_eq!(check_claims(&journal, &[object]).is_ok(), is_accepted, "{policy}: {journal:?}");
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
            ("batch/v1", "Job", json!({}), patch("/spec/suspend"), true),
        ] {
            let target = json!({"apiVersion": api_version, "kind": kind, "name": "a"});
            let journal = [serde_json::from_value(json!({"target": target, "revert": revert})).unwrap()];
            let object = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
            assert_eq!(check(&journal, &[object]).is_ok(), is_accepted, "{spec}: {journal:?}");
        }
    }
}
