//! `resource`: creates an object of any kind, and waits until it succeeds or fails.

use std::time::Duration;

use chrono::{DateTime, Utc};
use kube::api::DynamicObject;
use serde_json::{Value, json};

use super::{
    StepKind,
    apply::{add_metadata, is_tracked, prepare},
    context::{StartedStep, StepContext, StepHandle, failed_request, retry_or_fail},
    objects::{
        create::{self, ObjectOwner, object_owner},
        object::{
            ObjectClient, ObjectError, WatchedObject, created_object_ref, evaluate_conditions, not_ready,
            watched_object,
        },
    },
    preflight::dry_run::{self, DryRunError},
};
use soak_api::{
    Reason,
    checkpoint::SectionKind,
    names::label,
    spec::step::{Action, DeleteAfter, ResourceRef, ResourceStep},
};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
};
use soak_plan::{StepObservation, StepResult};

/// Number and interval of the checks for the deletion of an earlier attempt's object. The total time is short, because the engine
/// treats a long wait as an outage. If the object still exists, the engine starts another attempt.
const DELETION_CHECKS: (u32, Duration) = (4, Duration::from_millis(500));

/// Returns a client for the attempt's object, and its manifest.
pub(super) async fn manifest(ctx: &StepContext<'_>, step: &ResourceStep) -> Result<(ObjectClient, Value), ObjectError> {
    let (target, mut manifest) = prepare(ctx, &step.manifest, Some(ctx.attempt_name())).await?;
    let mut annotations = ctx.annotations();
    annotations.extend((step.delete_after == DeleteAfter::Never).then(|| (label::DELETE_AFTER, "Never".to_owned())));
    add_metadata(&mut manifest, ctx.labels(), annotations);
    // A foreground deletion of the run deletes its dependents at once, but the cleanup can need the objects of the setup.
    let is_needed_for_cleanup = ctx.key.section == SectionKind::Setup && step.delete_after == DeleteAfter::Run;
    if let Some(owner) = ctx.owner_reference()
        && step.delete_after != DeleteAfter::Never
        && !is_needed_for_cleanup
        && target.kind.namespaced
        && target.namespace == ctx.run.namespace
    {
        // The run is the controlling owner only of injections, so that they start only while their step is active. The controllers of other
        // kinds may set themselves as the controlling owner.
        let mut owner = owner;
        owner["controller"] = json!(matches!(ctx.step.action, Action::Inject(_)));
        if let Some(owners) = manifest["metadata"].get_mut("ownerReferences").and_then(Value::as_array_mut) {
            owners.push(owner);
        } else {
            manifest["metadata"]["ownerReferences"] = json!([owner]);
        }
    }
    Ok((target, manifest))
}

/// Deletes the object of an earlier attempt that has the same name. Returns an observation of the step if that object still exists.
async fn delete_previous_object(
    ctx: &StepContext<'_>,
    target: &ObjectClient,
) -> Result<Option<StepObservation>, ApiFailure> {
    const HINT: &str = "remove metadata.name, so that each attempt generates a name";
    for _ in 0..DELETION_CHECKS.0 {
        let previous = target.get().await?.filter(|object| object_owner(ctx, object) == ObjectOwner::ThisRun);
        let Some(object) = previous else { return Ok(None) };
        if !is_tracked(&object) {
            let message = format!("{} already exists and has `deleteAfter: Never`; {HINT}", target.display_name());
            return Ok(Some(StepObservation::Finished(StepResult::failed(Reason::AlreadyExists, message))));
        }
        if object.metadata.deletion_timestamp.is_none() {
            target.delete_with_pods(uid(&object)).await?;
        }
        tokio::time::sleep(DELETION_CHECKS.1).await;
    }
    let message = format!(
        "{} of an earlier attempt is still being deleted; set `deleteAfter: Cycle`, or {HINT}",
        target.display_name()
    );
    Ok(Some(StepObservation::Rejected { reason: Reason::AlreadyExists, message }))
}

/// Returns the attempt's object from its watch, or the state of the step if the object can't be read.
pub(super) fn attempt_object(ctx: &StepContext<'_>, handle: &StepHandle) -> Result<Value, StepObservation> {
    let Some(lease) = &handle.lease else { return Err(StepObservation::Unknown) };
    match watched_object(lease) {
        WatchedObject::Object(Value::Null) => Err(StepObservation::Unknown),
        WatchedObject::Object(object) => {
            let metadata = &object["metadata"];
            let is_ours = metadata["annotations"][label::CREATED_BY] == *ctx.run.uid
                && ctx.labels().iter().all(|(key, value)| metadata["labels"][*key] == **value);
            if !is_ours {
                return Err(StepObservation::Unknown);
            }
            handle.mark_existing();
            Ok(object)
        }
        WatchedObject::Unavailable(observation) => Err(not_ready(observation)),
    }
}

fn evaluate_object(ctx: &StepContext<'_>, object: Value) -> StepObservation {
    let created_at = object["metadata"]["creationTimestamp"].as_str().and_then(|time| time.parse().ok());
    evaluate_conditions(ctx, object, created_at)
}

impl StepKind for ResourceStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let (target, manifest) = match manifest(ctx, self).await {
            Ok(prepared) => prepared,
            Err(error) => return error.into_started_step().await,
        };
        let lease = match ctx.watch(&target) {
            Ok(lease) => lease,
            Err(failure) => return retry_or_fail(&failure).await,
        };
        if target.name != ctx.attempt_name() {
            match delete_previous_object(ctx, &target).await {
                Ok(None) => {}
                Ok(Some(observation)) => return StartedStep::without_handle(observation),
                Err(failure) => return retry_or_fail(&failure).await,
            }
        }
        let is_ours = |object: &DynamicObject| object_owner(ctx, object) == ObjectOwner::ThisAttempt;
        match create::create_once(
            &target,
            &manifest,
            StepHandle { lease: Some(lease), ..StepHandle::default() },
            is_ours,
        )
        .await
        {
            Ok((object, handle)) => StartedStep::with_handle(
                evaluate_object(ctx, serde_json::to_value(&object).unwrap_or_default()),
                handle,
            ),
            Err(started) => started,
        }
    }

    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        match manifest(ctx, self).await {
            Ok((target, _)) => match ctx.watch(&target) {
                Ok(lease) => StartedStep::with_handle(
                    StepObservation::Unknown,
                    StepHandle { lease: Some(lease), ..StepHandle::default() },
                ),
                Err(failure) if failure.class == Class::Transient => {
                    StartedStep::without_handle(StepObservation::Unknown)
                }
                Err(failure) => StartedStep::finished(failed_request(&failure)),
            },
            Err(ObjectError::Invalid(result)) => StartedStep::finished(result),
            Err(ObjectError::Request(_)) => StartedStep::without_handle(StepObservation::Unknown),
        }
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        let is_absent = |lease| matches!(watched_object(lease), WatchedObject::Object(Value::Null));
        if ctx.stop_requested_at.is_some() && handle.existed() && handle.lease.as_ref().is_some_and(is_absent) {
            return StepObservation::Absent;
        }
        match attempt_object(ctx, handle) {
            // The deletion can make a condition true, but the step must wait for the object's pods.
            Ok(object) if ctx.stop_requested_at.is_some() && object["metadata"]["deletionTimestamp"].is_string() => {
                StepObservation::Running { since: None, message: "the object is being deleted".into() }
            }
            Ok(object) => create::unless_deleted(ctx, object, |object| evaluate_object(ctx, object)),
            Err(observation) => observation,
        }
    }

    async fn confirm_absent(&self, ctx: &StepContext<'_>, handle: Option<&StepHandle>) -> StepObservation {
        match manifest(ctx, self).await {
            // The object of an earlier attempt can have the same name.
            Ok((target, _)) => {
                match create::confirm_absent(ctx, &target, handle, |object| {
                    object_owner(ctx, object) == ObjectOwner::ThisAttempt
                })
                .await
                {
                    StepObservation::Finished(result)
                        if result.failure.as_ref().is_some_and(|failure| failure.reason == Reason::AlreadyExists) =>
                    {
                        StepObservation::Absent
                    }
                    observation => observation,
                }
            }
            Err(ObjectError::Invalid(result)) => StepObservation::Finished(result),
            Err(ObjectError::Request(_)) => StepObservation::Unknown,
        }
    }

    /// Deletes the object, even if `deleteAfter` is `Never`, because nothing else stops an object of any kind. The engine doesn't stop a step
    /// that has exceeded its timeout.
    async fn stop(&self, ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
        let target = match manifest(ctx, self).await {
            Ok((target, _)) => target,
            Err(ObjectError::Request(failure)) => return Err(failure),
            Err(ObjectError::Invalid(_)) => return Ok(()),
        };
        match target.get().await? {
            Some(object)
                if object_owner(ctx, &object) == ObjectOwner::ThisAttempt
                    && object.metadata.deletion_timestamp.is_none() =>
            {
                target.delete_with_pods(uid(&object)).await
            }
            _ => Ok(()),
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        created_object_ref(ctx, self)
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        let (target, manifest) = manifest(ctx, self).await?;
        dry_run::create(&target, &manifest).await
    }
}

#[cfg(test)]
mod tests {
    use super::{super::test_context::with_step, *};

    #[tokio::test]
    async fn object_that_is_never_deleted_has_no_owner() {
        let kinds = json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [
            {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": []}]});
        for (delete_after, has_owner) in [("Run", true), ("Never", false)] {
            let step = json!({"manifest": {"apiVersion": "v1", "kind": "ConfigMap"}, "successCondition": "true", "deleteAfter": delete_after});
            let (kinds, parsed) = (kinds.clone(), serde_json::from_value(step.clone()).unwrap());
            let serve = move |_: &str, path: &str| (path == "/api/v1").then(|| kinds.clone());
            let created =
                with_step(json!({"resource": step}), serve, async |ctx| manifest(ctx, &parsed).await.ok()).await;
            assert_eq!(created.unwrap().1["metadata"]["ownerReferences"].is_array(), has_owner);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn step_starts_again_if_previous_object_cannot_be_read() {
        let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
        let serve = |_: &str, path: &str| match path {
            "/api/v1" => Some(json!({"groupVersion": "v1", "resources": [
                {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": ["list", "watch"]}]})),
            _ => path.ends_with("/a").then(|| json!({"kind": "Status", "status": "Failure", "code": 500})),
        };
        let step = json!({"resource": {"manifest": manifest, "successCondition": "true"}});
        let started = with_step(step, serve, async |ctx| crate::steps::begin(ctx).await).await;
        assert!(matches!(started.observation, StepObservation::RequestFailed { .. }), "{:?}", started.observation);
    }

    #[tokio::test]
    async fn lost_attempt_reports_error_of_create_request() {
        let serve = |method: &str, path: &str| match (method, path) {
            (_, "/api/v1") => Some(json!({"groupVersion": "v1", "resources": [
                {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": ["list", "watch"]}]})),
            ("POST", _) => Some(json!({"kind": "Status", "status": "Failure", "code": 401, "message": "expired"})),
            _ => Some(json!({"kind": "Status", "status": "Failure", "code": 404, "reason": "NotFound"})),
        };
        let step =
            json!({"resource": {"manifest": {"apiVersion": "v1", "kind": "ConfigMap"}, "successCondition": "true"}});
        let observation = with_step(step, serve, async |ctx| {
            let started = crate::steps::begin(ctx).await;
            crate::steps::confirm_absent(ctx, started.handle.as_ref()).await
        });
        assert_eq!(observation.await, StepObservation::RequestFailed { message: "expired".into() });
    }
}
