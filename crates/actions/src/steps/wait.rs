//! `wait`: waits until a condition on an object is met.

use chrono::{DateTime, Utc};

use super::{
    StepKind,
    context::{StartedStep, StepContext, StepHandle, failed_request, running},
    objects::object::{ObjectError, WatchedObject, evaluate_conditions, render_reference, watched_object},
};
use soak_api::{
    Reason,
    spec::step::{ResourceRef, WaitStep},
};
use soak_limits::clock;
use soak_net::cluster::error::Class;
use soak_plan::{StepObservation, StepResult, protocol::observations::CATCH_UP_TIME};

/// Result of a failed request. The controller repeats the request.
const TRY_AGAIN: StartedStep = StartedStep::without_handle(StepObservation::Unknown);

impl StepKind for WaitStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let target = match ctx.resolve(&self.object_ref).await {
            Ok(target) => target,
            Err(ObjectError::Invalid(result)) => return StartedStep::finished(result),
            Err(ObjectError::Request(failure)) if failure.class == Class::Transient => return TRY_AGAIN,
            // The kind may be installed later. The timeout of the step limits the wait.
            Err(ObjectError::Request(failure)) => return StartedStep::without_handle(running(failure.message)),
        };
        let lease = match ctx.watch(&target) {
            Ok(lease) => lease,
            Err(failure) if failure.class == Class::Transient => return TRY_AGAIN,
            Err(failure) => return StartedStep::finished(failed_request(&failure)),
        };
        // The operator notices an outage of another cluster only with its next check.
        let may_follow_outage = ctx.cluster.is_remote
            || ctx.cluster.pods.interrupted_at().is_some_and(|at| clock::now() < at + CATCH_UP_TIME);
        // Changes by a pod of the run or during an outage may not have reached the watch yet. The watch reports a missing permission.
        if (ctx.has_external_writes || may_follow_outage)
            && lease.watch_existed()
            && let Err(failure) = target.refresh().await
            && failure.class == Class::Transient
        {
            return TRY_AGAIN;
        }
        let handle = StepHandle { lease: Some(lease), ..StepHandle::default() };
        // The reconcile evaluates the conditions of its steps one by one. Here, each step would have a copy of the object.
        StartedStep::with_handle(StepObservation::Unknown, handle)
    }

    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        self.begin(ctx).await
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        match handle.lease.as_ref().map(watched_object) {
            None => StepObservation::Unknown,
            Some(WatchedObject::Object(object)) => evaluate_conditions(ctx, object, None),
            // The kind may be installed again.
            Some(WatchedObject::Unavailable(StepObservation::Finished(StepResult {
                failure: Some(failure), ..
            }))) if failure.reason == Reason::NotFound => running(failure.message),
            // The state is unknown while objects are being listed. After a restart, the status then keeps the last message, which saves a
            // write.
            Some(WatchedObject::Unavailable(observation)) => observation,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.object_ref).ok()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::test_context::with_step, *};
    use crate::steps::{begin, observe};

    #[tokio::test]
    async fn failure_condition_with_error_prevents_success() {
        let step = json!({"wait": {
            "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"},
            "successCondition": "object.data.done == 'yes'", "failureCondition": "object.data.errors > 0",
        }});
        let test = async |ctx: &StepContext<'_>| {
            let reason = |data| match evaluate_conditions(ctx, json!({"data": data}), None) {
                StepObservation::Finished(result) => Some(result.failure.unwrap_or_default().reason),
                _ => None,
            };
            assert_eq!(reason(json!({"done": "no", "errors": "7"})), None);
            assert_eq!(reason(json!({"done": "yes", "errors": "7"})).unwrap(), "InvalidExpression");
            assert_eq!(reason(json!({"done": "yes"})).unwrap(), "", "a missing field is not an error");
        };
        with_step(step, |_, _| None, test).await;
    }

    #[tokio::test]
    async fn start_does_not_copy_watched_object() {
        let mut responses = std::collections::HashMap::new();
        responses.insert(
            "/api/v1",
            json!({"groupVersion": "v1", "resources": [
            {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": ["watch"]}]}),
        );
        responses.insert("/api/v1/namespaces/n/configmaps", json!({"metadata": {"resourceVersion": "1"}, "items": []}));
        let responses = std::sync::Mutex::new(responses);
        let step = json!({"wait": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}, "successCondition": "true"}});
        with_step(
            step,
            move |_, path| responses.lock().unwrap().remove(path),
            async |ctx| {
                let first = begin(ctx).await.handle.unwrap();
                let synced = async {
                    while !matches!(observe(ctx, &first, clock::now()), StepObservation::Finished(_)) {
                        tokio::task::yield_now().await;
                    }
                };
                tokio::time::timeout(std::time::Duration::from_mins(1), synced).await.unwrap();
                assert_eq!(begin(ctx).await.observation, StepObservation::Unknown);
            },
        )
        .await;
    }
}
