//! `job`: creates a Job, for steps that need completions, parallelism or a pod failure policy.
//!
//! This folder may use the context of a step, [`objects`](super::objects) and [`pod`](super::pod).

pub(crate) mod pods;

use chrono::{DateTime, Utc};
use kube::api::DynamicObject;
use serde_json::{Value, json};

use super::{
    StepKind,
    context::{StartedStep, StepContext, StepHandle, failed_request, run_labels, running},
    objects::{
        create,
        manifest::{as_object, coerce_all_to_strings},
        object::{
            ObjectClient, ObjectError, PatchKind, WatchedObject, WriteMode, not_ready, watched_object, with_readiness,
        },
    },
    pod::{
        environment_variables,
        manifest::{add_env, check_containers},
        round_up_seconds,
    },
    preflight::dry_run::{self, DryRunError},
};
use crate::declared_containers;
use soak_api::{
    Reason,
    names::label,
    spec::step::{JobStep, ResourceRef},
};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
};
use soak_plan::{StepObservation, StepResult};

pub(super) fn manifest(ctx: &StepContext<'_>, step: &JobStep) -> Result<Value, StepResult> {
    let JobStep { cluster: _, metadata, spec } = step;
    let rendered = ctx.render(&json!({"metadata": metadata, "spec": spec}))?;
    check_containers(&rendered["spec"]["template"])
        .map_err(|problem| StepResult::failed(Reason::Invalid, format!("{}.job.spec.{problem}", ctx.step.field)))?;
    ctx.reserve_memory(build(rendered, ctx))
}

fn build(mut job: Value, ctx: &StepContext<'_>) -> Value {
    job["apiVersion"] = json!("batch/v1");
    job["kind"] = json!("Job");
    let metadata = as_object(&mut job["metadata"]);
    metadata.retain(|field, _| matches!(field.as_str(), "labels" | "annotations"));
    metadata.insert("name".into(), json!(ctx.attempt_name()));
    metadata.insert("namespace".into(), json!(ctx.run.namespace));
    if let Some(owner) = ctx.owner_reference() {
        metadata.insert("ownerReferences".into(), json!([owner]));
    }
    for (field, entries) in [("labels", ctx.labels()), ("annotations", ctx.annotations())] {
        let map = as_object(metadata.entry(field).or_insert(Value::Null));
        map.extend(entries.into_iter().map(|(key, value)| (key.to_owned(), json!(value))));
        coerce_all_to_strings(metadata.get_mut(field));
    }
    let spec = as_object(&mut job["spec"]);
    spec.entry("activeDeadlineSeconds").or_insert(json!(round_up_seconds(ctx.step.timeout).max(1)));
    // By default, Kubernetes retries for about 10 minutes. In a shorter phase, the step would succeed although its pods keep crashing.
    if ctx.step.background && !spec.contains_key("backoffLimitPerIndex") {
        spec.entry("backoffLimit").or_insert(json!(0));
    }
    let template = as_object(spec.entry("template").or_insert(Value::Null));
    let labels =
        as_object(as_object(template.entry("metadata").or_insert(Value::Null)).entry("labels").or_insert(Value::Null));
    // The owner of these pods is the Job, so they don't count as pods of the run.
    labels.extend(run_labels(ctx.run).into_iter().map(|(key, value)| (key.to_owned(), json!(value))));
    let pod = as_object(template.entry("spec").or_insert(Value::Null));
    pod.entry("restartPolicy").or_insert(json!("Never"));
    if let Some(account) = ctx.pod_account() {
        pod.entry("serviceAccountName").or_insert(json!(account));
    }
    let env = environment_variables(ctx);
    for list in ["containers", "initContainers"] {
        for container in pod.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            add_env(container, &env);
            coerce_all_to_strings(container.get_mut("command"));
            coerce_all_to_strings(container.get_mut("args"));
        }
    }
    declared_containers::annotate(&mut job["spec"]["template"]);
    job
}

pub(super) async fn job_client(ctx: &StepContext<'_>) -> Result<ObjectClient, ObjectError> {
    let job =
        ResourceRef { api_version: "batch/v1".into(), kind: "Job".into(), name: ctx.attempt_name(), namespace: None };
    ctx.resolve_rendered(&job).await
}

async fn watch_job(ctx: &StepContext<'_>) -> Result<(ObjectClient, StepHandle), StartedStep> {
    match job_client(ctx).await {
        Ok(target) => match ctx.watch(&target) {
            Ok(lease) => Ok((target, StepHandle { lease: Some(lease), ..StepHandle::default() })),
            Err(failure) if failure.class == Class::Transient => {
                Err(StartedStep::without_handle(StepObservation::Unknown))
            }
            Err(failure) => Err(StartedStep::finished(failed_request(&failure))),
        },
        Err(ObjectError::Invalid(result)) => Err(StartedStep::finished(result)),
        Err(ObjectError::Request(_)) => Err(StartedStep::without_handle(StepObservation::Unknown)),
    }
}

impl StepKind for JobStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let manifest = match manifest(ctx, self) {
            Ok(manifest) => manifest,
            Err(result) => return StartedStep::finished(result),
        };
        let (target, handle) = match watch_job(ctx).await {
            Ok(found) => found,
            Err(started) => return started,
        };
        let is_ours = |object: &DynamicObject| create::is_owned(ctx, object);
        match create::create_once(&target, &manifest, handle, is_ours).await {
            Ok((_, handle)) => StartedStep::with_handle(running("the Job was created"), handle),
            Err(started) => started,
        }
    }

    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        match watch_job(ctx).await {
            Ok((_, handle)) => StartedStep::with_handle(StepObservation::Unknown, handle),
            Err(started) => started,
        }
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        let (observation, pods) = observe_job(ctx, handle);
        handle.set_needs_request(pods.is_some());
        if pods.is_some() { StepObservation::Unknown } else { observation }
    }

    async fn confirm_absent(&self, ctx: &StepContext<'_>, handle: Option<&StepHandle>) -> StepObservation {
        if let Some((StepObservation::Finished(result), Some(pods))) = handle.map(|handle| observe_job(ctx, handle)) {
            return StepObservation::Finished(pods.add_failures(ctx, result).await);
        }
        match job_client(ctx).await {
            Ok(target) => create::confirm_absent(ctx, &target, handle, |object| create::is_owned(ctx, object)).await,
            Err(ObjectError::Invalid(result)) => StepObservation::Finished(result),
            Err(ObjectError::Request(_)) => StepObservation::Unknown,
        }
    }

    async fn stop(&self, ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
        let target = match job_client(ctx).await {
            Ok(target) => target,
            Err(ObjectError::Request(failure)) => return Err(failure),
            Err(ObjectError::Invalid(_)) => return Ok(()),
        };
        // A new deadline would hide that the Job is already failing.
        if let Some(job) = target.get().await?
            && is_failing(ctx, &job).await?
        {
            return Ok(());
        }
        // The Job controller stops the pods and marks the Job as failed. The Job itself remains, so that users can inspect it.
        match target
            .patch(PatchKind::Merge, None, &json!({"spec": {"activeDeadlineSeconds": 1}}), WriteMode::Normal)
            .await
        {
            // A suspended Job, such as one in a queue of Kueue, ignores its deadline. It has no pods, so there is nothing to inspect.
            Ok(job) if job.data["spec"]["suspend"] == true => target.delete_by_uid(uid(&job), None).await,
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(failure),
            _ => Ok(()),
        }
    }

    fn object_ref(&self, _ctx: &StepContext<'_>) -> Option<ResourceRef> {
        Some(ResourceRef { api_version: "batch/v1".into(), kind: "Job".into(), ..ResourceRef::default() })
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        dry_run::create(&job_client(ctx).await?, &manifest(ctx, self)?).await
    }
}

/// Returns the state of an attempt from the watch of its Job. If the attempt has finished and pods may have failed, also returns them.
fn observe_job(ctx: &StepContext<'_>, handle: &StepHandle) -> (StepObservation, Option<pods::JobPods>) {
    let job = match handle.lease.as_ref().map(watched_object) {
        Some(WatchedObject::Object(job)) if is_created_by_run(ctx, &job) => job,
        Some(WatchedObject::Unavailable(observation)) => return (not_ready(observation), None),
        // The watch may not have received the Job yet. `confirm_absent` checks whether it exists.
        Some(WatchedObject::Object(_)) | None => return (StepObservation::Unknown, None),
    };
    handle.mark_existing();
    let pods = pods::JobPods::with_failures(&job);
    let observation = create::unless_deleted(ctx, job, |job| {
        let observation = evaluate_job(&job, ctx.stop_requested_at.is_some());
        let observation = unless_suspended(ctx, &job, observation);
        if ctx.step.background && ctx.step.ready_condition.is_none() {
            return require_pod(&job, observation);
        }
        with_readiness(ctx, job, observation)
    });
    let has_finished = matches!(observation, StepObservation::Finished(_));
    (observation, pods.filter(|_| has_finished))
}

/// Returns whether a Job is about to fail. Also lists its pods if permitted, because the Job's status may not show their failures yet.
async fn is_failing(ctx: &StepContext<'_>, job: &DynamicObject) -> Result<bool, ApiFailure> {
    let mut conditions = job.data["status"]["conditions"].as_array().into_iter().flatten();
    if conditions.any(|it| it["type"] == "FailureTarget" && it["status"] == "True") {
        return Ok(true);
    }
    let spec = &job.data["spec"];
    if spec["backoffLimit"] != 0 || spec["suspend"] == true || !spec["podFailurePolicy"].is_null() {
        return Ok(false);
    }
    match pods::reveal_failure(ctx, uid(job)).await {
        Err(failure) if failure.class == Class::Transient => Err(failure),
        result => Ok(result.unwrap_or(false)),
    }
}

/// Returns whether the run created a Job. On another cluster, objects have no owner, so the annotation decides.
fn is_created_by_run(ctx: &StepContext<'_>, job: &Value) -> bool {
    let metadata = &job["metadata"];
    if ctx.cluster.is_remote {
        return metadata["annotations"][label::CREATED_BY] == *ctx.run.uid;
    }
    let owners = metadata["ownerReferences"].as_array();
    owners.is_some_and(|owners| owners.iter().any(|owner| owner["uid"] == *ctx.run.uid))
}

/// Fails a background Job that another client has suspended after its start. Otherwise, a cycle could succeed without its load.
fn unless_suspended(ctx: &StepContext<'_>, job: &Value, observation: StepObservation) -> StepObservation {
    let must_run = ctx.step.background && ctx.has_started && ctx.stop_requested_at.is_none();
    match observation {
        StepObservation::Running { .. }
            if must_run && (job["spec"]["suspend"] == true || job["spec"]["parallelism"] == 0) =>
        {
            StepObservation::Finished(StepResult::transient(
                Reason::JobFailed,
                "another client has suspended the Job or set its parallelism to 0",
            ))
        }
        other => other,
    }
}

/// Returns that a running Job is not ready until one of its pods is ready or has succeeded. Otherwise, a cycle could succeed without its load.
fn require_pod(job: &Value, observation: StepObservation) -> StepObservation {
    let has_run = ["ready", "succeeded"].iter().any(|field| job["status"][field].as_i64() > Some(0));
    match observation {
        StepObservation::Running { since, message } if !has_run => {
            StepObservation::NotReady { since, message: format!("no pod is ready; {message}") }
        }
        other => other,
    }
}

fn evaluate_job(job: &Value, stopping: bool) -> StepObservation {
    let time = |value: &Value| value.as_str().and_then(|text| text.parse::<DateTime<Utc>>().ok());
    let status = &job["status"];
    let running_at = time(&status["startTime"]);
    let conditions = status["conditions"].as_array().map_or_default(Vec::as_slice);
    let holds =
        |type_: &str| conditions.iter().find(|condition| condition["type"] == *type_ && condition["status"] == "True");
    if let Some(complete) = holds("Complete") {
        let finished_at = time(&status["completionTime"]).or_else(|| time(&complete["lastTransitionTime"]));
        return StepObservation::Finished(StepResult { running_at, finished_at, ..StepResult::succeeded() });
    }
    if let Some(failed) = holds("Failed") {
        let reason = failed["reason"].as_str().map_or(Reason::JobFailed, Reason::from);
        let message = failed["message"].as_str().unwrap_or_default();
        // The engine ignores the timeout of a stopped step, so the original deadline needs another reason.
        let is_timeout = reason == Reason::DeadlineExceeded && (!stopping || job["spec"]["activeDeadlineSeconds"] == 1);
        let result = StepResult::failed(if is_timeout { Reason::Timeout } else { reason }, message);
        return StepObservation::Finished(StepResult {
            running_at,
            finished_at: time(&failed["lastTransitionTime"]),
            ..result
        });
    }
    let [active, succeeded, failed] = ["active", "succeeded", "failed"].map(|it| status[it].as_i64().unwrap_or(0));
    let message =
        if holds("FailureTarget").is_some_and(|condition| condition["reason"] == Reason::DeadlineExceeded.as_str()) {
            // The Job controller counts the pods that it stops as failed.
            "the Job is stopping its pods".to_owned()
        } else if job["spec"]["suspend"] == true {
            "the Job is suspended".to_owned()
        } else if [active, succeeded, failed] == [0; 3] {
            // The Job controller reports a rejected pod only in an event.
            "the Job has no pods yet; its events name the cause, such as a quota".to_owned()
        } else {
            format!("{active} active, {succeeded} succeeded, {failed} failed")
        };
    StepObservation::Running { since: running_at, message }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::steps::test_context::with_step;

    /// Returns the methods of the requests that change a Job to stop it.
    async fn methods_that_stop(spec: Value) -> Vec<String> {
        let methods = Arc::new(Mutex::new(Vec::new()));
        let seen = methods.clone();
        let serve = move |method: &str, path: &str| {
            if path == "/apis/batch/v1" {
                return Some(json!({"kind": "APIResourceList", "groupVersion": "batch/v1", "resources": [
                    {"name": "jobs", "singularName": "", "kind": "Job", "namespaced": true, "verbs": ["list", "watch"]}]}));
            }
            if path.ends_with("/pods") {
                return Some(json!({"metadata": {}, "items": [{"metadata": {"name": "failed"}}]}));
            }
            // Watches also send requests.
            if method != "GET" {
                seen.lock().unwrap().push(method.to_owned());
            }
            Some(json!({
                "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j", "namespace": "n", "uid": "a"},
                "spec": spec,
            }))
        };
        let step = json!({"job": {"spec": {"template": {"spec": {"containers": []}}}}});
        with_step(step, serve, async |ctx| crate::steps::stop(ctx).await.unwrap()).await;
        let methods = methods.lock().unwrap();
        methods.clone()
    }

    #[tokio::test]
    async fn suspended_job_is_deleted_because_it_ignores_its_deadline() {
        assert_eq!(methods_that_stop(json!({"suspend": false})).await, ["PATCH"]);
        assert_eq!(methods_that_stop(json!({"suspend": true})).await, ["PATCH", "DELETE"]);
    }

    #[tokio::test]
    async fn background_job_fails_if_it_is_suspended_after_its_start() {
        let step = json!({"background": true, "job": {"spec": {"template": {"spec": {"containers": []}}}}});
        let test = async |ctx: &StepContext<'_>| {
            for (has_started, spec, fails) in [
                (true, json!({"suspend": true}), true),
                (true, json!({"parallelism": 0}), true),
                (true, json!({"suspend": false, "parallelism": 1}), false),
                (false, json!({"suspend": true}), false),
            ] {
                let job = json!({"spec": spec});
                let observation = unless_suspended(&StepContext { has_started, ..*ctx }, &job, running(""));
                assert_eq!(matches!(observation, StepObservation::Finished(_)), fails, "{has_started} {spec}");
            }
        };
        with_step(step, |_, _| None, test).await;
    }

    #[test]
    fn job_ends_with_its_final_condition() {
        let job = |conditions: Value| json!({"status": {"startTime": "2026-01-01T00:00:00Z", "active": 1, "conditions": conditions}});
        let StepObservation::Running { message, .. } = evaluate_job(&job(json!([])), false) else { unreachable!() };
        assert_eq!(message, "1 active, 0 succeeded, 0 failed");
        let StepObservation::Running { message, .. } = evaluate_job(&json!({"status": {}}), false) else {
            unreachable!()
        };
        assert!(message.contains("its events name the cause"), "{message}");
        // This condition is set before the pods have terminated.
        assert!(matches!(
            evaluate_job(&job(json!([{"type": "SuccessCriteriaMet", "status": "True"}])), false),
            StepObservation::Running { .. }
        ));
        let StepObservation::Finished(result) = evaluate_job(
            &job(json!([{"type": "Complete", "status": "True", "lastTransitionTime": "2026-01-01T00:00:09Z"}])),
            false,
        ) else {
            unreachable!()
        };
        assert!(result.failure.is_none() && result.finished_at.is_some());
        let StepObservation::Finished(result) = evaluate_job(
            &job(json!([{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": "m"}])),
            false,
        ) else {
            unreachable!()
        };
        assert_eq!(result.failure.unwrap().reason, "BackoffLimitExceeded");
    }

    #[test]
    fn background_job_is_not_ready_until_pod_runs() {
        for (ready, succeeded, expected) in [(0, 0, false), (1, 0, true), (0, 1, true)] {
            let job = json!({"status": {"active": 1, "ready": ready, "succeeded": succeeded}});
            let is_ready = matches!(require_pod(&job, evaluate_job(&job, false)), StepObservation::Running { .. });
            assert_eq!(is_ready, expected, "{job}");
        }
    }

    #[test]
    fn stopped_job_that_had_exceeded_its_deadline_has_other_reason() {
        for (deadline, expected) in [(1, "Timeout"), (25, "DeadlineExceeded")] {
            let conditions = json!([{"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}]);
            let job = json!({"spec": {"activeDeadlineSeconds": deadline}, "status": {"conditions": conditions}});
            let StepObservation::Finished(result) = evaluate_job(&job, true) else { unreachable!() };
            assert_eq!(result.failure.unwrap().reason, expected);
        }
    }

    #[tokio::test]
    async fn job_with_failed_pod_gets_no_deadline() {
        assert!(methods_that_stop(json!({"backoffLimit": 0})).await.is_empty());
    }
}
