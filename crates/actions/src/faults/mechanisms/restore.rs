//! Deletes an object, and creates it again to revert the fault.

use kube::{Resource, ResourceExt, api::DynamicObject};
use serde_json::{Value, json};

use super::deletion;
use crate::faults::{
    FaultContext, mechanisms::created::is_created_by_injection, retry_revert, revert_failure, reverted_if_injected,
};
use soak_api::status::injection::{JournalEntry, ObjectRef};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::{patch::managers, protocol::injection::EntryObservation};

/// Maximum number of owners that a revert reads.
pub(crate) const MAX_OWNERS: usize = 4;
const RESTORED: &str = "the object exists again";

pub(crate) async fn inject(ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
    deletion::delete_target(ctx, entry, None).await
}

/// Returns how the fault ended, or `None` while the object does not exist.
pub(crate) async fn check(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
) -> Result<Option<EntryObservation>, ApiFailure> {
    let Some(object) = ctx.resolve(&entry.target).await?.get().await? else { return Ok(None) };
    // If an owner creates the object again, this counts as recovery, not as a revert by another client.
    let by_client = object.owner_references().is_empty();
    let message = format!("{} was created again", entry.target.title());
    let is_new = uid(&object) != entry.target.uid && !is_created_by_injection(&object);
    Ok(is_new.then_some(EntryObservation::Ended { by_client, message }))
}

pub(crate) async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry, manifest: &Value) -> EntryObservation {
    let title = entry.target.title();
    let target = match ctx.resolve(&entry.target).await {
        Ok(target) => target,
        Err(failure) if failure.class == Class::NotFound => {
            return EntryObservation::TargetDeleted { message: format!("{title}: the kind no longer exists") };
        }
        Err(failure) => return revert_failure(ctx, &entry.target, &failure).await,
    };
    match target.get().await {
        Ok(Some(object)) if uid(&object) != entry.target.uid && is_created_by_injection(&object) => {
            EntryObservation::Retrying {
                message: format!(
                    "another injection has created {title}; if that injection no longer exists, delete the object"
                ),
            }
        }
        // The result of an earlier attempt was lost.
        Ok(Some(object)) if uid(&object) != entry.target.uid && is_managed_by_operator(&object) => {
            restore_managers(ctx, &target, &object, manifest).await
        }
        Ok(Some(object)) if uid(&object) != entry.target.uid && has_previous_manager(&object, manifest) => {
            EntryObservation::Reverted { message: RESTORED.into() }
        }
        Ok(Some(object)) if uid(&object) != entry.target.uid => {
            EntryObservation::TargetModified { message: "the object already existed again".into() }
        }
        Ok(Some(object)) if object.meta().deletion_timestamp.is_some() => {
            let finalizers = object.meta().finalizers.clone().unwrap_or_default().join(", ");
            EntryObservation::Retrying { message: format!("{title} is still being deleted; finalizers: {finalizers}") }
        }
        Ok(Some(_)) if ctx.has_pending_request() => {
            EntryObservation::Retrying { message: "an earlier request may still delete the object".into() }
        }
        Ok(Some(_)) => reverted_if_injected(entry, "the object was not deleted"),
        Ok(None) if ctx.cluster.is_namespace_terminating(&target.namespace).await && target.kind.namespaced => {
            EntryObservation::TargetDeleted { message: format!("namespace {} is being deleted", target.namespace) }
        }
        Ok(None) if target.kind.resource.api_version != entry.target.api_version => {
            retry_revert(ctx, &crate::faults::version_not_served(&entry.target))
        }
        Ok(None) => create_again(ctx, entry, &target, manifest.clone()).await,
        Err(failure) => revert_failure(ctx, &entry.target, &failure).await,
    }
}

/// Returns whether a revert has created the object, but has not restored its field managers yet.
fn is_managed_by_operator(object: &DynamicObject) -> bool {
    object.managed_fields().iter().any(|entry| managers::is_own(&json!(entry)))
}

/// Returns whether an object shares an entry of `managedFields` with the deleted object. The timestamps must also match.
fn has_previous_manager(object: &DynamicObject, manifest: &Value) -> bool {
    let previous = manifest["metadata"]["managedFields"].as_array();
    previous.is_some_and(|previous| object.managed_fields().iter().any(|entry| previous.contains(&json!(entry))))
}

/// Restores the field managers of a recreated object. Otherwise, the operator would own all fields, and a server-side apply
/// could neither change nor remove them. A request that creates an object can't set the managers.
async fn restore_managers(
    ctx: &FaultContext<'_>,
    target: &ObjectClient,
    object: &DynamicObject,
    manifest: &Value,
) -> EntryObservation {
    let managers = &manifest["metadata"]["managedFields"];
    let patch = json!({"metadata": {"uid": uid(object), "managedFields": managers}});
    if managers.is_array()
        && let Err(failure) = target.patch(PatchKind::Merge, None, &patch, WriteMode::ShortTimeout).await
    {
        if failure.class.is_transient() {
            return retry_revert(ctx, &failure);
        }
        let message = format!("{RESTORED}, but without its field managers: {}", failure.message);
        return EntryObservation::Reverted { message };
    }
    EntryObservation::Reverted { message: RESTORED.into() }
}

async fn create_again(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    target: &ObjectClient,
    mut manifest: Value,
) -> EntryObservation {
    if let Some(owners) = manifest.pointer_mut("/metadata/ownerReferences").and_then(Value::as_array_mut) {
        match update_owners(ctx, &entry.target.namespace, owners).await {
            Ok(true) => {}
            Ok(false) => {
                let message = "the object was not restored, because its owner no longer exists".into();
                return EntryObservation::TargetDeleted { message };
            }
            Err(failure) => return revert_failure(ctx, &entry.target, &failure).await,
        }
    }
    let mut new = manifest.clone();
    if let Some(metadata) = new.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
    }
    match target.create(&new, WriteMode::ShortTimeout).await {
        Ok(object) => restore_managers(ctx, target, &object, &manifest).await,
        // The next attempt checks who created the object.
        Err(failure) if failure.class == Class::AlreadyExists => {
            EntryObservation::Retrying { message: failure.message }
        }
        Err(failure) => revert_failure(ctx, &entry.target, &failure).await,
    }
}

/// Sets the UIDs of owners that were created again. Returns false if all owners are deleted, so that the garbage collector would delete
/// the object. An owner of an unknown kind counts as unchanged.
async fn update_owners(ctx: &FaultContext<'_>, namespace: &str, owners: &mut [Value]) -> Result<bool, ApiFailure> {
    let mut deleted = 0;
    for owner in owners.iter_mut().take(MAX_OWNERS) {
        let [api_version, kind, name] =
            ["apiVersion", "kind", "name"].map(|field| owner[field].as_str().unwrap_or_default().to_owned());
        let reference = ObjectRef { api_version, kind, namespace: namespace.to_owned(), name, uid: String::new() };
        match async { ctx.resolve(&reference).await?.get().await }.await {
            Ok(Some(object)) if owner.is_object() => owner["uid"] = uid(&object).into(),
            Ok(None) => deleted += 1,
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Invalid) => return Err(failure),
            _ => {}
        }
    }
    Ok(owners.is_empty() || deleted < owners.len())
}
