//! `apply`: creates or changes an object with server-side apply.

use kube::{ResourceExt, api::DynamicObject};
use serde_json::{Value, json};

use super::{
    StepKind,
    context::{StartedStep, StepContext, retry_or_fail, run_labels},
    objects::{
        manifest::{as_object, coerce_all_to_strings, coerce_manifest},
        object::{ObjectClient, ObjectError, PatchKind, WriteMode, created_object_ref},
    },
    outputs,
    preflight::dry_run::{self, DryRunError},
};
use soak_api::{
    Reason,
    names::label,
    spec::step::{ApplyStep, DeleteAfter, ResourceRef},
};
use soak_net::cluster::error::{ApiFailure, Class};
use soak_plan::{StepKey, StepObservation, StepResult};

/// Returns a client for the object in a manifest, and the manifest with its expressions evaluated.
pub(super) async fn prepare(
    ctx: &StepContext<'_>,
    manifest: &Value,
    name: Option<String>,
) -> Result<(ObjectClient, Value), ObjectError> {
    let mut manifest = ctx.render(manifest).map_err(ObjectError::Invalid)?;
    let kind = manifest["kind"].as_str().unwrap_or_default().to_owned();
    coerce_manifest(&kind, &mut manifest);
    let value_at =
        |path: &str| manifest.pointer(path).and_then(Value::as_str).filter(|text| !text.is_empty()).map(str::to_owned);
    let missing = |field: &str| {
        ObjectError::Invalid(StepResult::failed(
            Reason::Invalid,
            format!("{}: the manifest has no {field}", ctx.step.field),
        ))
    };
    let reference = ResourceRef {
        api_version: value_at("/apiVersion").ok_or_else(|| missing("apiVersion"))?,
        kind: value_at("/kind").ok_or_else(|| missing("kind"))?,
        name: value_at("/metadata/name").or(name).ok_or_else(|| missing("metadata.name"))?,
        namespace: value_at("/metadata/namespace"),
    };
    let target = ctx.resolve_rendered(&reference).await?;
    let metadata = as_object(&mut manifest["metadata"]);
    metadata.insert("name".into(), json!(target.name));
    if target.kind.namespaced {
        metadata.insert("namespace".into(), json!(target.namespace));
    } else {
        metadata.remove("namespace");
    }
    metadata.remove("managedFields");
    Ok((target, manifest))
}

/// Adds labels and annotations to a manifest.
pub(super) fn add_metadata(
    manifest: &mut Value,
    labels: Vec<(&'static str, String)>,
    annotations: Vec<(&'static str, String)>,
) {
    let metadata = as_object(&mut manifest["metadata"]);
    for (field, entries) in [("labels", labels), ("annotations", annotations)] {
        let map = as_object(metadata.entry(field).or_insert(Value::Null));
        map.extend(entries.into_iter().map(|(key, value)| (key.to_owned(), json!(value))));
        coerce_all_to_strings(metadata.get_mut(field));
    }
}

/// Applies a manifest. A task reserves memory for one response only, so this function drops each response before the next request.
async fn apply(ctx: &StepContext<'_>, step: &ApplyStep) -> Result<StartedStep, ObjectError> {
    let (target, mut manifest) = prepare(ctx, &step.manifest, None).await?;
    let before = target.get().await.map_err(ObjectError::Request)?;
    if let Some(object) = before.as_ref().filter(|it| is_being_deleted(it)) {
        return Ok(wait_for_deletion(&target, object));
    }
    if let Some(delete_after) = delete_after(before.as_ref(), &ctx.run.uid, step.delete_after) {
        add_metadata(&mut manifest, creation_labels(ctx, delete_after), vec![(label::CREATED_BY, ctx.run.uid.clone())]);
    } else if let Some(before) = &before {
        keep_creator(&mut manifest, before);
    }
    drop(before);
    match target.patch(PatchKind::Apply { force: step.force }, None, &manifest, WriteMode::Normal).await {
        // Another client has just deleted the object.
        Ok(object) if is_being_deleted(&object) => Ok(wait_for_deletion(&target, &object)),
        Ok(object) => {
            let object = serde_json::to_value(&object).unwrap_or_default();
            Ok(StartedStep::finished(outputs::finish_with(ctx, "object", object)))
        }
        Err(failure) => Ok(handle_failure(&target, &failure).await),
    }
}

/// Copies the metadata that identifies another run as the creator of an object. All runs share a field manager, so the API server would
/// remove it, and that run would no longer delete the object.
fn keep_creator(manifest: &mut Value, before: &DynamicObject) {
    let Some(creator) = created_by(before) else { return };
    let copy = |name| Some((name, before.labels().get(name)?.clone()));
    let labels = [label::RUN, label::RUN_UID, label::RUN_ATTEMPT, label::CYCLE].into_iter().filter_map(copy);
    add_metadata(manifest, labels.collect(), vec![(label::CREATED_BY, creator.to_owned())]);
}

/// Returns when the run deletes an object that it applies, or `None` if the run didn't create the object. The step that created the
/// object decides whether the run deletes it.
fn delete_after(before: Option<&DynamicObject>, run_uid: &str, requested: DeleteAfter) -> Option<DeleteAfter> {
    let Some(before) = before else { return Some(requested) };
    if created_by(before) != Some(run_uid) {
        return None;
    }
    Some(match requested {
        _ if !is_tracked(before) => DeleteAfter::Never,
        DeleteAfter::Never => DeleteAfter::Run,
        requested => requested,
    })
}

/// Returns the UID of the run that created an object.
pub(super) fn created_by(object: &DynamicObject) -> Option<&str> {
    object.metadata.annotations.as_ref()?.get(label::CREATED_BY).map(String::as_str)
}

/// Returns whether the run that created an object also deletes it. [`creation_labels`] adds the run attempt only to such objects. Objects
/// of `resource` steps always have that label, so [`label::DELETE_AFTER`] marks those that the run doesn't delete.
pub(super) fn is_tracked(object: &DynamicObject) -> bool {
    object.labels().contains_key(label::RUN_ATTEMPT) && !object.annotations().contains_key(label::DELETE_AFTER)
}

fn is_being_deleted(object: &DynamicObject) -> bool {
    object.metadata.deletion_timestamp.is_some()
}

/// Returns the state of a step whose object is being deleted. The step waits, because changes to the object would be lost.
fn wait_for_deletion(target: &ObjectClient, object: &DynamicObject) -> StartedStep {
    let finalizers = object.finalizers();
    let details =
        if finalizers.is_empty() { String::new() } else { format!(" (finalizers: {})", finalizers.join(", ")) };
    let message = format!("{} is still being deleted{details}, so it can't be applied", target.display_name());
    StartedStep::without_handle(StepObservation::Running { since: None, message })
}

/// Returns labels with the run that creates an object. They name the cycle only if the object is deleted with it, so that later cycles
/// don't change the labels.
fn creation_labels(ctx: &StepContext<'_>, until: DeleteAfter) -> Vec<(&'static str, String)> {
    let mut labels = run_labels(ctx.run);
    let StepKey { run_attempt, cycle, .. } = ctx.key;
    if until != DeleteAfter::Never {
        labels.push((label::RUN_ATTEMPT, run_attempt.to_string()));
    }
    if matches!(until, DeleteAfter::Phase | DeleteAfter::Cycle) {
        labels.push((label::CYCLE, cycle.to_string()));
    }
    labels
}

/// Retrying does not resolve a conflict of field managers, unlike a conflict of resource versions.
async fn handle_failure(target: &ObjectClient, failure: &ApiFailure) -> StartedStep {
    if failure.class == Class::Conflict && failure.message.contains("Apply failed with") {
        let hint = "remove these fields, or set force to overwrite them";
        let message = format!("{}: {}; {hint}", target.display_name(), failure.message);
        return StartedStep::finished(StepResult::failed(Reason::ApplyConflict, message));
    }
    retry_or_fail(failure).await
}

impl StepKind for ApplyStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        match apply(ctx, self).await {
            Ok(started) => started,
            Err(error) => error.into_started_step().await,
        }
    }

    /// Checks whether the object is still being deleted. If not, the engine starts the attempt again.
    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        let Ok((target, _)) = prepare(ctx, &self.manifest, None).await else {
            return StartedStep::without_handle(StepObservation::ResultUnknown);
        };
        match target.get().await {
            Ok(Some(object)) if is_being_deleted(&object) => wait_for_deletion(&target, &object),
            Ok(_) => StartedStep::without_handle(StepObservation::NotStarted),
            Err(_) => StartedStep::without_handle(StepObservation::ResultUnknown),
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        created_object_ref(ctx, self)
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        let (target, manifest) = prepare(ctx, &self.manifest, None).await?;
        dry_run::patch(&target, PatchKind::Apply { force: self.force }, None, &manifest).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::{
        begin, resume,
        test_context::{config_map_discovery, with_step},
    };

    #[test]
    fn apply_tracks_only_objects_created_and_not_released_by_run() {
        let object = |labels: Value, run: &str| -> DynamicObject {
            let metadata = json!({"name": "a", "labels": labels, "annotations": {label::CREATED_BY: run}});
            serde_json::from_value(json!({"metadata": metadata})).unwrap()
        };
        let tracked = object(json!({label::RUN_ATTEMPT: "1"}), "mine");
        let released = object(json!({label::RUN_UID: "mine"}), "mine");
        for (before, expected) in [
            (None, Some(DeleteAfter::Run)),
            (Some(&tracked), Some(DeleteAfter::Run)),
            (Some(&released), Some(DeleteAfter::Never)),
            (Some(&object(json!({label::RUN_ATTEMPT: "1"}), "other")), None),
        ] {
            assert_eq!(delete_after(before, "mine", DeleteAfter::Run), expected);
        }
        assert_eq!(delete_after(Some(&tracked), "mine", DeleteAfter::Never), Some(DeleteAfter::Run));
    }

    #[tokio::test]
    async fn apply_waits_while_object_is_being_deleted() {
        let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
        let step = json!({"apply": {"manifest": object}});
        object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        let serve = move |_: &str, path: &str| match path {
            "/api/v1" => Some(config_map_discovery()),
            "/api/v1/namespaces/n/configmaps/a" => Some(object.clone()),
            _ => None,
        };
        let message = "ConfigMap n/a is still being deleted, so it can't be applied".into();
        let waiting = StepObservation::Running { since: None, message };
        let test = async |ctx: &StepContext<'_>| {
            assert_eq!(begin(ctx).await.observation, waiting);
            assert_eq!(resume(ctx).await.observation, waiting);
        };
        with_step(step, serve, test).await;
    }
}
