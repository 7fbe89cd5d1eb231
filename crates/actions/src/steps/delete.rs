//! `delete`: deletes an object, and by default waits until it no longer exists.

use chrono::{DateTime, TimeDelta, Utc};
use kube::api::DynamicObject;
use serde_json::Value;

use super::{
    StepKind,
    context::{RETRY_DELAY, StartedStep, StepContext, StepHandle, failed_request, retry_or_fail},
    objects::object::{ObjectError, WatchedObject, render_reference, watched_object},
};
use soak_api::{
    Reason,
    spec::step::{DeleteStep, ResourceRef},
};
use soak_limits::clock;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::{discover_any_version, group_version_kind, may_be_custom, uid},
    object::describe_deletion,
    pod_summary::convert_time,
    watches::Lease,
};
use soak_plan::{StepObservation, StepResult};

/// Time after the start of an attempt in which the first request is sent. A later request is a repetition after a restart.
const FIRST_REQUEST_WINDOW: TimeDelta = TimeDelta::seconds(10);

/// Returns whether an object was created after the attempt had started. Then the original object was deleted, and a repeated request must
/// not delete its replacement.
fn is_replacement(ctx: &StepContext<'_>, object: &DynamicObject) -> bool {
    let created = object.metadata.creation_timestamp.as_ref().and_then(convert_time);
    // The time of the creation has only whole seconds.
    created.is_some_and(|created| created > ctx.started_at)
        || ctx.has_started && object.metadata.deletion_timestamp.is_none()
}

/// Returns the observation of a step whose request has succeeded.
fn deleting(message: String) -> StepObservation {
    StepObservation::Running { since: Some(clock::now()), message }
}

fn watch_deletion(lease: Option<Lease>, object: &DynamicObject) -> StartedStep {
    let handle = StepHandle { lease, uid: Some(uid(object).to_owned()), ..StepHandle::default() };
    StartedStep::with_handle(deleting("the object is being deleted".into()), handle)
}

/// Returns the result of a step if the API server doesn't serve the object's kind. The object can still exist in another API version.
async fn finish_without_kind(ctx: &StepContext<'_>, reference: &ResourceRef, missing: ApiFailure) -> StartedStep {
    if let (Ok(ResourceRef { api_version, kind, .. }), Ok(client)) = (render_reference(ctx, reference), ctx.client()) {
        let gvk = group_version_kind(&api_version, &kind);
        match discover_any_version(&client, &gvk).await {
            // The kind may be misspelled, so the record must show that nothing was deleted.
            Ok(None) if may_be_custom(&gvk) => {
                let cause = (Reason::NotFound, format!("kind {kind} does not exist in {}", gvk.group));
                return StartedStep::finished(StepResult { skipped: Some(Box::new(cause)), ..StepResult::succeeded() });
            }
            Err(failure) => return retry_or_fail(&failure).await,
            Ok(_) => {}
        }
    }
    ObjectError::Request(missing).into_started_step().await
}

impl StepKind for DeleteStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let target = match ctx.resolve(&self.object_ref).await {
            Ok(target) => target,
            Err(ObjectError::Request(failure)) if failure.is_not_found() && self.ignore_not_found => {
                return finish_without_kind(ctx, &self.object_ref, failure).await;
            }
            Err(error) => return error.into_started_step().await,
        };
        let is_first_request = clock::now() - ctx.started_at <= FIRST_REQUEST_WINDOW;
        let object = match target.get().await {
            Ok(Some(object)) if is_first_request || !is_replacement(ctx, &object) => object,
            Ok(None) if !self.ignore_not_found => {
                return StartedStep::finished(StepResult::failed(
                    Reason::NotFound,
                    format!("{} does not exist", target.display_name()),
                ));
            }
            Ok(_) => return StartedStep::finished(StepResult::succeeded()),
            Err(failure) if failure.is_not_found() && self.ignore_not_found => {
                return finish_without_kind(ctx, &self.object_ref, failure).await;
            }
            Err(failure) => return retry_or_fail(&failure).await,
        };
        let lease = match self.wait.then(|| ctx.watch(&target)).transpose() {
            Ok(lease) => lease,
            Err(failure) => return retry_or_fail(&failure).await,
        };
        let uid = uid(&object);
        let result = if self.wait { target.delete_with_pods(uid).await } else { target.delete_by_uid(uid, None).await };
        match result {
            Ok(()) if self.wait => watch_deletion(lease, &object),
            Ok(()) => StartedStep::finished(StepResult::succeeded()),
            // The object may be deleted already. `begin` would report it as missing, so `resume` checks the result.
            Err(ApiFailure { ambiguous: true, message, .. }) => {
                drop(object);
                let mut resumed = self.resume(ctx).await;
                if resumed.observation == StepObservation::Absent {
                    resumed.observation = StepObservation::RequestFailed { message };
                }
                resumed
            }
            Err(failure) => retry_or_fail(&failure).await,
        }
    }

    /// Checks the result of a request without a response. An object that no longer exists counts as deleted by this step, because nothing
    /// shows whether it ever existed.
    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        let target = match ctx.resolve(&self.object_ref).await {
            Ok(target) => target,
            Err(ObjectError::Invalid(result)) => return StartedStep::finished(result),
            Err(ObjectError::Request(failure)) if failure.is_not_found() => {
                return finish_without_kind(ctx, &self.object_ref, failure).await;
            }
            Err(ObjectError::Request(_)) => return StartedStep::without_handle(StepObservation::Unknown),
        };
        // The earlier request can take effect during the delay, so the delay must precede the read.
        if !ctx.has_started {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        match target.get().await {
            Ok(Some(object)) if !is_replacement(ctx, &object) => {
                if object.metadata.deletion_timestamp.is_none() {
                    return StartedStep::without_handle(StepObservation::Absent);
                }
                match self.wait.then(|| ctx.watch(&target)).transpose() {
                    Ok(None) => StartedStep::finished(StepResult::succeeded()),
                    Ok(lease) => watch_deletion(lease, &object),
                    Err(failure) if failure.class == Class::Transient => {
                        StartedStep::without_handle(StepObservation::Unknown)
                    }
                    Err(failure) => StartedStep::finished(failed_request(&failure)),
                }
            }
            Ok(_) => StartedStep::finished(StepResult::succeeded()),
            Err(failure) if failure.class == Class::Transient => StartedStep::without_handle(StepObservation::Unknown),
            Err(failure) => StartedStep::finished(failed_request(&failure)),
        }
    }

    fn observe(&self, _ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        let (Some(lease), Some(uid)) = (&handle.lease, &handle.uid) else { return StepObservation::Unknown };
        match watched_object(lease) {
            WatchedObject::Object(object) if object["metadata"]["uid"] == **uid => {
                let finalizers: Vec<&str> = object["metadata"]["finalizers"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(Value::as_str)
                    .collect();
                deleting(describe_deletion(&finalizers))
            }
            WatchedObject::Object(_) => StepObservation::Finished(StepResult::succeeded()),
            WatchedObject::Unavailable(observation) => observation,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.object_ref).ok()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::steps::test_context::{config_map_discovery, with_step};

    /// Resumes a `delete` step for a ConfigMap after a restart. `object` is the state on the server.
    async fn resume_delete_step(object: Option<Value>, has_started: bool) -> StepObservation {
        let serve = move |_: &str, path: &str| match path {
            "/api/v1" => Some(json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [
                {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": ["list", "watch"]}]})),
            "/api/v1/namespaces/n/configmaps/twice" => Some(object.clone().unwrap_or_else(
                || json!({"kind": "Status", "status": "Failure", "reason": "NotFound", "message": "no", "code": 404}),
            )),
            _ => None,
        };
        let step = json!({"delete": {"ignoreNotFound": false,
            "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "twice"}}});
        with_step(step, serve, async |ctx| crate::steps::resume(&StepContext { has_started, ..*ctx }).await.observation)
            .await
    }

    #[tokio::test]
    async fn step_that_deleted_object_before_restart_succeeds() {
        assert_eq!(resume_delete_step(None, false).await, StepObservation::Finished(StepResult::succeeded()));
        let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "twice", "uid": "a"}});
        assert_eq!(resume_delete_step(Some(object.clone()), false).await, StepObservation::Absent, "not deleted yet");
        let replaced = resume_delete_step(Some(object.clone()), true).await;
        assert_eq!(replaced, StepObservation::Finished(StepResult::succeeded()), "replaced within a second");
        object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(matches!(resume_delete_step(Some(object), true).await, StepObservation::Running { .. }));
    }

    #[tokio::test]
    async fn replacement_is_not_deleted_after_quick_restart() {
        let metadata = json!({"name": "twice", "uid": "b", "creationTimestamp": clock::now() + TimeDelta::hours(1)});
        let resumed =
            resume_delete_step(Some(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})), false);
        assert_eq!(resumed.await, StepObservation::Finished(StepResult::succeeded()));
    }

    #[tokio::test(start_paused = true)]
    async fn server_error_is_reported_if_object_remains() {
        let serve = |method: &str, path: &str| match (method, path) {
            (_, "/api/v1") => Some(config_map_discovery()),
            ("DELETE", _) => Some(json!({"kind": "Status", "status": "Failure", "message": "no leader", "code": 500})),
            _ => Some(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "uid": "a"}})),
        };
        let step =
            json!({"delete": {"wait": false, "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}}});
        let started = with_step(step, serve, async |ctx| crate::steps::begin(ctx).await).await;
        assert_eq!(started.observation, StepObservation::RequestFailed { message: "no leader".into() });
    }
}
