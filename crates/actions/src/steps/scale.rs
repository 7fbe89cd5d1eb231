//! `scale`: sets the number of replicas of an object with a scale subresource.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::{
    StepKind,
    context::{StartedStep, StepContext, StepHandle, failed_request, retry_or_fail},
    objects::object::{ObjectError, PatchKind, WatchedObject, WriteMode, render_reference, watched_object},
    outputs,
};
use soak_api::{
    Reason,
    spec::step::{ResourceRef, ScaleStep},
};
use soak_limits::clock;
use soak_net::cluster::error::Class;
use soak_plan::{StepObservation, StepResult};

/// Evaluates the number of replicas, which can be a number or a string.
fn render_replicas(ctx: &StepContext<'_>, step: &ScaleStep) -> Result<i64, StepResult> {
    let value = ctx.render(&step.replicas)?;
    let number = match &value {
        Value::Number(number) => number.as_i64().or_else(|| {
            number.as_f64().filter(|number| number.fract() == 0.0).and_then(|number| format!("{number}").parse().ok())
        }),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    };
    number.filter(|number| (0..=i64::from(i32::MAX)).contains(number)).ok_or_else(|| {
        StepResult::failed(
            Reason::Invalid,
            format!("{}.scale.replicas: {value} is not a valid number of replicas", ctx.step.field),
        )
    })
}

/// Returns the observation of a step whose request has succeeded.
fn scaling(message: String) -> StepObservation {
    StepObservation::Running { since: Some(clock::now()), message }
}

impl StepKind for ScaleStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let replicas = match render_replicas(ctx, self) {
            Ok(replicas) => replicas,
            Err(result) => return StartedStep::finished(result),
        };
        let target = match ctx.resolve(&self.object_ref).await {
            Ok(target) => target,
            Err(error) => return error.into_started_step().await,
        };
        if !target.kind.scalable {
            return StartedStep::finished(StepResult::failed(
                Reason::Invalid,
                format!("{}: {} has no scale subresource", ctx.step.field, target.kind.plural_and_group()),
            ));
        }
        // Start the watch first, so that a missing permission is reported before anything changes.
        let lease = match self.wait.then(|| ctx.watch(&target)).transpose() {
            Ok(lease) => lease,
            Err(failure) => return retry_or_fail(&failure).await,
        };
        match target
            .patch(PatchKind::Merge, Some("scale"), &json!({"spec": {"replicas": replicas}}), WriteMode::Normal)
            .await
        {
            Ok(_) if self.wait => StartedStep::with_handle(
                scaling(format!("waiting for {replicas} replicas")),
                StepHandle { lease, replicas: Some(replicas), ..StepHandle::default() },
            ),
            Ok(scale) => StartedStep::finished(outputs::finish_with(
                ctx,
                "object",
                serde_json::to_value(&scale).unwrap_or_default(),
            )),
            Err(failure) => retry_or_fail(&failure).await,
        }
    }

    /// Continues to wait if the request has succeeded. The replicas can have become ready while the operator was down.
    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        let Some(replicas) = render_replicas(ctx, self).ok().filter(|_| ctx.has_started) else {
            return StartedStep::without_handle(StepObservation::ResultUnknown);
        };
        match ctx.resolve(&self.object_ref).await.map(|target| ctx.watch(&target)) {
            Ok(Ok(lease)) => StartedStep::with_handle(
                StepObservation::Unknown,
                StepHandle { lease: Some(lease), replicas: Some(replicas), ..StepHandle::default() },
            ),
            Ok(Err(failure)) if failure.class != Class::Transient => StartedStep::finished(failed_request(&failure)),
            Err(ObjectError::Invalid(result)) => StartedStep::finished(result),
            _ => StartedStep::without_handle(StepObservation::Unknown),
        }
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        let (Some(lease), Some(replicas)) = (&handle.lease, handle.replicas) else { return StepObservation::Unknown };
        match watched_object(lease) {
            WatchedObject::Object(Value::Null) => StepObservation::Finished(StepResult::failed(
                Reason::Deleted,
                "the object was deleted by another client",
            )),
            WatchedObject::Object(object) => match describe_missing_replicas(&object, replicas) {
                None => StepObservation::Finished(outputs::finish_with(ctx, "object", object)),
                Some(message) => scaling(message),
            },
            WatchedObject::Unavailable(observation) => observation,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.object_ref).ok()
    }
}

/// Returns why an object does not have the expected replicas yet, or `None` if it does. They must be ready, if the kind reports this.
fn describe_missing_replicas(object: &Value, replicas: i64) -> Option<String> {
    let status = &object["status"];
    if let Some(specified) = object["spec"]["replicas"].as_i64()
        && specified != replicas
    {
        return Some(format!(
            "spec.replicas is {specified}: the change is not visible yet, or another client scales the object"
        ));
    }
    if let (Some(observed), Some(generation)) =
        (status["observedGeneration"].as_i64(), object["metadata"]["generation"].as_i64())
        && observed < generation
    {
        return Some("the controller has not observed the change yet".into());
    }
    let present = status["replicas"].as_i64().unwrap_or(0);
    // Built-in kinds omit a count of zero. Other kinds may not count ready replicas.
    let counts_ready =
        matches!(object["apiVersion"].as_str(), Some("apps/v1" | "v1")) || status.get("readyReplicas").is_some();
    let ready = if counts_ready { status["readyReplicas"].as_i64().unwrap_or(0) } else { present };
    (present != replicas || ready != replicas)
        .then(|| format!("{ready} of {present} replicas are ready; expected {replicas}"))
}

#[cfg(test)]
mod tests {
    use super::{super::test_context::with_step, *};
    use crate::steps::resume;

    #[tokio::test]
    async fn step_continues_to_wait_after_restart_if_its_request_has_succeeded() {
        let kinds = json!({"groupVersion": "apps/v1", "resources": [
            {"name": "deployments", "singularName": "", "kind": "Deployment", "namespaced": true, "verbs": ["watch"]}]});
        let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
        let test = async |ctx: &StepContext<'_>| {
            for has_started in [false, true] {
                assert_eq!(resume(&StepContext { has_started, ..*ctx }).await.handle.is_some(), has_started);
            }
        };
        let serve = move |_: &str, path: &str| (path == "/apis/apps/v1").then(|| kinds.clone());
        with_step(json!({"scale": {"objectRef": object, "replicas": 1}}), serve, test).await;
    }

    #[test]
    fn scaled_object_needs_ready_replicas_of_current_generation() {
        let deployment = |asked: i64, observed: i64, present: i64, ready: i64| {
            json!({
                "apiVersion": "apps/v1", "metadata": {"generation": 2}, "spec": {"replicas": asked},
                "status": {"observedGeneration": observed, "replicas": present, "readyReplicas": ready},
            })
        };
        assert_eq!(describe_missing_replicas(&deployment(3, 2, 3, 3), 3), None);
        assert!(describe_missing_replicas(&deployment(3, 2, 3, 2), 3).unwrap().contains("2 of 3 replicas are ready"));
        assert!(describe_missing_replicas(&deployment(1, 2, 1, 1), 3).unwrap().contains("spec.replicas is 1"));
        assert!(describe_missing_replicas(&deployment(3, 1, 3, 3), 3).unwrap().contains("not observed"));
        let none = json!({"apiVersion": "apps/v1", "metadata": {"generation": 2}, "spec": {"replicas": 0}, "status": {"observedGeneration": 2}});
        assert_eq!(describe_missing_replicas(&none, 0), None);
        let custom = json!({"apiVersion": "example.com/v1", "status": {"replicas": 2}});
        assert_eq!(describe_missing_replicas(&custom, 2), None);
    }
}
