//! `resource`: creates an object, such as a NetworkPolicy, a pod, or a custom resource of a chaos tool.

use kube::{Resource, api::DynamicObject};
use serde_json::{Value, json};

use super::{
    FaultContext, FaultKind, InjectionError, TOO_SLOW, injected, injection_failure, read_failure, revert_failure,
};
use soak_api::{
    failureinjection::{FaultObject, JournalEntry, ObjectRef, RevertAction},
    fault::ResourceFault,
    names::{GROUP, VERSION, label, reason},
};
use soak_net::cluster::{error::Class, kinds::uid, object::WriteMode};
use soak_plan::{
    expr::{Condition, Scope},
    injection::EntryObservation,
};

/// Returns the journal entry of an object to create. Without a name, the object gets one that is unique to the injection. Without a
/// namespace, it is created in the injection's namespace. A dry run checks the manifest.
pub(super) async fn entry(
    ctx: &FaultContext<'_>,
    mut manifest: Value,
    index: usize,
    affected_object: Option<ObjectRef>,
) -> Result<JournalEntry, InjectionError> {
    let text = |manifest: &Value, pointer: &str| manifest.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    let name = text(&manifest, "/metadata/name").unwrap_or_else(|| object_name(ctx, index));
    let namespace = text(&manifest, "/metadata/namespace").unwrap_or_else(|| ctx.injection.namespace.clone());
    let mut object = ObjectRef {
        api_version: text(&manifest, "/apiVersion").unwrap_or_default(),
        kind: text(&manifest, "/kind").unwrap_or_default(),
        namespace,
        name,
        uid: String::new(),
    };
    let target = ctx.resolve(&object).await?;
    if !target.kind.namespaced {
        object.namespace.clear();
    }
    ctx.check_allowed(&object.namespace).await?;
    let metadata = manifest["metadata"].take();
    let mut metadata = if metadata.is_object() { metadata } else { json!({}) };
    metadata["name"] = json!(object.name);
    if target.kind.namespaced {
        metadata["namespace"] = json!(object.namespace);
    }
    if !metadata["labels"].is_object() {
        metadata["labels"] = json!({});
    }
    metadata["labels"][label::INJECTION_UID] = json!(ctx.injection.uid);
    metadata["labels"][label::MANAGED_BY] = json!(soak_api::names::OPERATOR_FIELD_MANAGER);
    if object.namespace == ctx.injection.namespace && !ctx.cluster.is_remote {
        // If the revert fails, the garbage collector deletes the object with the injection.
        metadata["ownerReferences"] = json!([{
            "apiVersion": format!("{GROUP}/{VERSION}"), "kind": "FailureInjection",
            "name": ctx.injection.name, "uid": ctx.injection.uid,
        }]);
    }
    manifest["metadata"] = metadata;
    match target.create(&manifest, WriteMode::DryRun).await {
        Ok(_) => {}
        Err(failure) if failure.class == Class::AlreadyExists => {
            return Err(InjectionError::permanent(
                reason::ALREADY_EXISTS,
                format!("{} already exists", target.display_name()),
            ));
        }
        Err(failure) => return Err(failure.into()),
    }
    Ok(JournalEntry {
        target: affected_object.unwrap_or_else(|| object.clone()),
        revert: RevertAction::Created(FaultObject { object, manifest }),
        ..JournalEntry::default()
    })
}

/// Returns a name that is unique to the injection.
pub(super) fn object_name(ctx: &FaultContext<'_>, index: usize) -> String {
    let uid: String = ctx.injection.uid.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
    format!("soak-{uid}-{index}")
}

pub(super) fn is_owned(ctx: &FaultContext<'_>, object: &DynamicObject) -> bool {
    object.meta().labels.as_ref().and_then(|labels| labels.get(label::INJECTION_UID)) == Some(&ctx.injection.uid)
}

/// Returns whether another client has removed the labels of the fault's object, as `kubectl replace` does, but has kept some of its fields.
fn has_lost_labels(object: &DynamicObject) -> bool {
    let mut managers = object.meta().managed_fields.iter().flatten();
    object.meta().labels.as_ref().is_none_or(|labels| !labels.contains_key(label::MANAGED_BY))
        && managers.any(|entry| entry.manager.as_deref() == Some(soak_api::names::RUN_FIELD_MANAGER))
}

pub(super) async fn inject(ctx: &FaultContext<'_>, fault_object: &FaultObject) -> EntryObservation {
    let target = match ctx.resolve(&fault_object.object).await {
        Ok(target) => target,
        Err(failure) => return read_failure(failure),
    };
    let object = match target.get().await {
        Ok(Some(object)) if is_owned(ctx, &object) => object,
        Ok(Some(_)) => {
            let message = format!("{} already exists and was not created by this injection", target.display_name());
            return EntryObservation::NotInjected { reason: reason::ALREADY_EXISTS.into(), message };
        }
        Ok(None) if ctx.is_stale() => {
            return EntryObservation::Retrying { message: TOO_SLOW.into() };
        }
        Ok(None) => match target.create(&fault_object.manifest, WriteMode::ShortTimeout).await {
            Ok(object) => object,
            Err(failure) if failure.class == Class::AlreadyExists => {
                return EntryObservation::Retrying { message: failure.message };
            }
            Err(failure) => return injection_failure(&failure),
        },
        Err(failure) => return read_failure(failure),
    };
    let (success_condition, failure_condition) =
        ctx.plan.map_or((None, None), |plan| (plan.success_condition.as_ref(), plan.failure_condition.as_ref()));
    let scope = Scope::new().with("object", serde_json::to_value(&object).unwrap_or_default());
    let is_met = |condition: &Condition| condition.evaluate(&scope).unwrap_or(false);
    if let Some(failure_condition) = failure_condition.filter(|failure_condition| is_met(failure_condition)) {
        let message = format!("`{}` is true for {}", failure_condition.source(), target.display_name());
        return EntryObservation::Failed { reason: reason::CONDITION_FAILED.into(), message };
    }
    match success_condition {
        Some(success_condition) if !is_met(success_condition) => EntryObservation::Retrying {
            message: format!("`{}` is not true yet for {}", success_condition.source(), target.display_name()),
        },
        Some(_) => injected(String::new()),
        None => evaluate_object(&target.display_name(), &object),
    }
}

/// Returns whether the fault of an object is active. A pod must run. If the effect of a NetworkPolicy is not verified, the message says so.
fn evaluate_object(title: &str, object: &DynamicObject) -> EntryObservation {
    let unverified = object.meta().annotations.as_ref().and_then(|all| all.get(label::UNVERIFIED));
    let is_pod = object.types.as_ref().is_some_and(|types| types.api_version == "v1" && types.kind == "Pod");
    match object.data["status"]["phase"].as_str() {
        Some("Running") | None => injected(unverified.cloned().unwrap_or_default()),
        _ if !is_pod => injected(unverified.cloned().unwrap_or_default()),
        Some(phase @ ("Failed" | "Succeeded")) => EntryObservation::Failed {
            reason: reason::INFRASTRUCTURE_ERROR.into(),
            message: format!("{title} has already terminated: {phase}"),
        },
        Some(_) => {
            let waiting = &object.data["status"]["containerStatuses"][0]["state"]["waiting"];
            let reason = waiting["message"].as_str().or(waiting["reason"].as_str()).unwrap_or_default();
            EntryObservation::Retrying { message: format!("{title} is not running yet {reason}").trim_end().to_owned() }
        }
    }
}

/// Returns how the fault ended, or `None` while its object exists.
pub(super) async fn check(ctx: &FaultContext<'_>, fault_object: &FaultObject) -> Option<EntryObservation> {
    let target = ctx.resolve(&fault_object.object).await.ok()?;
    let title = target.display_name();
    match target.get().await.ok()? {
        Some(object) if is_owned(ctx, &object) => match evaluate_object(&title, &object) {
            EntryObservation::Failed { message, .. } => Some(EntryObservation::Ended { by_client: false, message }),
            _ => None,
        },
        Some(object) if has_lost_labels(&object) => None,
        _ => {
            Some(EntryObservation::Ended { by_client: true, message: format!("{title} was deleted by another client") })
        }
    }
}

pub(super) async fn revert(ctx: &FaultContext<'_>, fault_object: &FaultObject) -> EntryObservation {
    let target = match ctx.resolve(&fault_object.object).await {
        Ok(target) => target,
        Err(failure) if failure.class == Class::NotFound => {
            return EntryObservation::TargetDeleted {
                message: format!("{}: the kind no longer exists", fault_object.object.title()),
            };
        }
        Err(failure) => return revert_failure(ctx, &fault_object.object, &failure).await,
    };
    match target.get().await {
        Ok(Some(object)) if !is_owned(ctx, &object) && has_lost_labels(&object) => EntryObservation::Irreversible {
            message: format!(
                "another client removed the labels of {}; delete it unless you need it",
                target.display_name()
            ),
        },
        Ok(Some(object)) if !is_owned(ctx, &object) => EntryObservation::TargetModified {
            message: format!("{} was not created by this injection", target.display_name()),
        },
        Ok(Some(object)) => {
            let meta = object.meta();
            if meta.deletion_timestamp.is_none()
                && let Err(failure) = target.delete_by_uid(uid(&object), None).await
            {
                return revert_failure(ctx, &fault_object.object, &failure).await;
            }
            if soak_api::test_switches::is_disabled("read-back") {
                return EntryObservation::Reverted { message: String::new() };
            }
            let finalizers = meta.finalizers.clone().unwrap_or_default().join(", ");
            let details = if finalizers.is_empty() { String::new() } else { format!("; finalizers: {finalizers}") };
            EntryObservation::Retrying { message: format!("{} is being deleted{details}", target.display_name()) }
        }
        Ok(None) if ctx.has_pending_request() => {
            EntryObservation::Retrying { message: "an earlier request may still create the object".into() }
        }
        Ok(None) => EntryObservation::Reverted { message: String::new() },
        Err(failure) => revert_failure(ctx, &fault_object.object, &failure).await,
    }
}

impl FaultKind for ResourceFault {
    const PERMISSIONS: &'static str = "`create`, `get` and `delete` on the kind of the object";

    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        _targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        if !self.manifest.is_object() {
            return Err(InjectionError::permanent(reason::INVALID_SPEC, "spec.resource.manifest: must be an object"));
        }
        Ok(vec![entry(ctx, self.manifest.clone(), 0, None).await?])
    }
}
