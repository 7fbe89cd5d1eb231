//! `pod`: runs one pod per attempt. A watch that all runs share observes the pods.
//!
//! This folder may use the context of a step and [`objects`](super::objects).

pub(crate) mod artifacts;
pub(crate) mod manifest;
pub(crate) mod outputs_file;
pub(crate) mod state;
mod volumes;

use chrono::{DateTime, TimeDelta, Utc};
use kube::{
    Api,
    api::{DeleteParams, DynamicObject, Patch, PatchParams, Preconditions},
};
use serde_json::{Value, json};

use super::{
    StepKind,
    context::{RunIdentity, StartedStep, StepContext, StepHandle},
    logs,
    objects::{
        create,
        object::{ObjectClient, ObjectError, PatchKind, WriteMode},
    },
    preflight::dry_run::{self, DryRunError},
};
use crate::pull_secrets;
use manifest::PodParts;
use soak_api::{
    Reason,
    spec::step::{PodStep, ResourceRef},
};
use soak_limits::clock;
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
    pods::PodSummary,
};
use soak_plan::{PodObservation, StepKey, StepObservation, StepResult};

/// Time after a request to stop, in addition to the pod's grace period, after which the pod is deleted. Its node may be lost.
const STOP_TIMEOUT: TimeDelta = TimeDelta::seconds(60);

/// Returns the run's pods on a cluster for [`Observations::pods`](soak_plan::protocol::observations::Observations::pods).
pub fn observe_pods(cluster_name: &str, cluster: &Cluster, namespace: &str, run_uid: &str) -> Vec<PodObservation> {
    let observe = |pod: &PodSummary| PodObservation {
        name: pod.name.clone(),
        uid: pod.uid.clone(),
        key: pod.step_attempt.clone(),
        worker: pod.worker,
        terminated: pod.has_ended(),
        deleting: pod.deletion_timestamp.is_some(),
        has_leftover_containers: pod.has_leftover_containers && pod.active_deadline_seconds != Some(1),
        cluster: cluster_name.to_owned(),
    };
    cluster.pods.pods_of_run(namespace, run_uid).iter().map(|pod| observe(pod)).collect()
}

/// Deletes the pod with this name and UID, if it exists.
pub async fn delete_pod(cluster: &Cluster, run: &RunIdentity, name: &str, uid: &str) -> Result<(), ApiFailure> {
    let pods = logs::pods(cluster, run)?;
    let params = DeleteParams {
        preconditions: Some(Preconditions { uid: Some(uid.into()), resource_version: None }),
        ..DeleteParams::background()
    };
    match pods.delete(name, &params).await.map_err(ApiFailure::from) {
        Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(failure),
        _ => Ok(()),
    }
}

/// Stops the containers of the pod with this name and UID, if it exists. The pod and its logs remain.
pub async fn stop_pod(cluster: &Cluster, run: &RunIdentity, name: &str, uid: &str) -> Result<(), ApiFailure> {
    let (pods, patch) = (logs::pods(cluster, run)?, Patch::Merge(stop_patch(uid)));
    match pods.patch_metadata(name, &PatchParams::default(), &patch).await.map_err(ApiFailure::from) {
        Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(failure),
        _ => Ok(()),
    }
}

/// Returns a patch with a deadline in the past, so that the kubelet stops the containers. Unlike a deletion, this keeps the pod, its log and
/// its outputs.
fn stop_patch(uid: &str) -> Value {
    json!({"metadata": {"uid": uid}, "spec": {"activeDeadlineSeconds": 1}})
}

/// Returns the environment variables that identify an attempt, so that workloads can be idempotent.
pub(super) fn environment_variables(ctx: &StepContext<'_>) -> Vec<(&'static str, String)> {
    let StepKey { run_attempt, section: _, cycle, phase, step, attempt } = ctx.key;
    let mut variables = vec![
        ("SOAK_RUN", ctx.run.name.clone()),
        ("SOAK_RUN_UID", ctx.run.uid.clone()),
        ("SOAK_RUN_ATTEMPT", run_attempt.to_string()),
        ("SOAK_CYCLE", cycle.to_string()),
        ("SOAK_PHASE", phase.clone()),
        ("SOAK_STEP", step.clone()),
        ("SOAK_STEP_ATTEMPT", attempt.to_string()),
    ];
    let trace = soak_plan::run::trace::Trace::new(&ctx.run.uid, *run_attempt);
    variables.extend(ctx.settings.is_traced.then(|| trace.parent_variable(trace.step(ctx.key))));
    variables
}

/// Rounds a timeout up to whole seconds, as Kubernetes requires.
pub(super) fn round_up_seconds(timeout: soak_api::Duration) -> u64 {
    let timeout = timeout.as_std();
    timeout.as_secs() + u64::from(timeout.subsec_nanos() > 0)
}

pub(super) fn manifest(ctx: &StepContext<'_>, step: &PodStep) -> Result<Value, StepResult> {
    let step = ctx.render(&serde_json::to_value(step).unwrap_or_default())?;
    let parts = PodParts {
        name: ctx.attempt_name(),
        namespace: &ctx.run.namespace,
        owner: ctx.owner_reference(),
        service_account: ctx.pod_account(),
        labels: ctx.labels(),
        annotations: ctx.annotations(),
        env: environment_variables(ctx),
        // The kubelet counts from when it accepts the pod, so the deadline includes the time to start. The engine enforces `timeout`
        // itself; this limit stops the pod if the operator is down.
        deadline_seconds: round_up_seconds(ctx.step.pending_timeout) + round_up_seconds(ctx.step.timeout),
        helper_image: ctx.settings.helper_image.as_deref(),
    };
    manifest::build(step, parts)
        .map_err(|problem| StepResult::failed(Reason::Invalid, format!("{}.pod.{problem}", ctx.step.field)))
        .and_then(|manifest| ctx.reserve_memory(manifest))
}

pub(super) async fn pod_client(ctx: &StepContext<'_>) -> Result<ObjectClient, ObjectError> {
    let pod = ResourceRef { api_version: "v1".into(), kind: "Pod".into(), name: ctx.attempt_name(), namespace: None };
    ctx.resolve_rendered(&pod).await
}

impl StepKind for PodStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let mut manifest = match manifest(ctx, self) {
            Ok(manifest) => manifest,
            Err(result) => return StartedStep::finished(result),
        };
        // No request has created the pod, so the attempt is lost and the engine starts another one.
        let lost = |failure: ApiFailure| {
            let handle = StepHandle { create_error: Some(failure.message), ..StepHandle::default() };
            StartedStep::with_handle(StepObservation::Unknown, handle)
        };
        let target = match pod_client(ctx).await {
            Ok(target) => target,
            Err(ObjectError::Invalid(result)) => return StartedStep::finished(result),
            Err(ObjectError::Request(failure)) => return lost(failure),
        };
        if self.artifacts.is_some() {
            let (namespace, names) = (&ctx.run.namespace, &ctx.settings.pull_secrets);
            match pull_secrets::add_to_defaults(&target.client, namespace, manifest.clone(), names).await {
                Ok(complete) => manifest = complete,
                Err(failure) if failure.class.is_transient() => return lost(failure),
                // The real request gets the same rejection.
                Err(_) => {}
            }
        }
        let is_ours = |object: &DynamicObject| create::is_owned(ctx, object);
        match create::create_once(&target, &manifest, StepHandle::default(), is_ours).await {
            Ok((_, handle)) => StartedStep::with_handle(
                StepObservation::Pending { reason: Reason::Created, message: String::new() },
                handle,
            ),
            Err(started) => started,
        }
    }

    async fn resume(&self, _ctx: &StepContext<'_>) -> StartedStep {
        StartedStep::with_handle(StepObservation::Unknown, StepHandle::default())
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, now: DateTime<Utc>) -> StepObservation {
        let Some(pod) = ctx.cluster.pods.find(&ctx.run.namespace, &ctx.run.uid, &ctx.attempt_name()) else {
            return StepObservation::Unknown;
        };
        handle.mark_existing();
        match state::evaluate(&pod, &self.accepted_exit_codes, ctx.stop_requested_at.is_some(), now) {
            StepObservation::Pending { reason: reason @ Reason::Starting, .. } => {
                StepObservation::Pending { reason, message: volumes::describe_wait(self.template.as_ref(), ctx.scope) }
            }
            observation => observation,
        }
    }

    async fn confirm_absent(&self, ctx: &StepContext<'_>, handle: Option<&StepHandle>) -> StepObservation {
        // Until the watch has listed all pods, it may not know a pod that terminated while the operator was down.
        if !ctx.cluster.pods.is_synced() || handle.is_some_and(StepHandle::has_pending_request) {
            return StepObservation::Unknown;
        }
        // Uses the operator's permissions, because the service account may have been deleted.
        let operator = ctx.cluster.clients.operator().clone();
        let pods: Api<k8s_openapi::api::core::v1::Pod> = Api::namespaced(operator, &ctx.run.namespace);
        let name = ctx.attempt_name();
        match pods.get_metadata_opt(&name).await {
            Ok(None) => {
                // The watch may have received the end of the pod during the request.
                if let Some(pod) = ctx.cluster.pods.find(&ctx.run.namespace, &ctx.run.uid, &name) {
                    return state::evaluate(
                        &pod,
                        &self.accepted_exit_codes,
                        ctx.stop_requested_at.is_some(),
                        clock::now(),
                    );
                }
                if handle.is_some_and(StepHandle::existed) {
                    return StepObservation::Finished(StepResult::transient(
                        Reason::PodDeleted,
                        "the pod was deleted by another client",
                    ));
                }
                StepObservation::Absent
            }
            Ok(Some(pod)) => {
                if create::is_owned(ctx, &pod) {
                    StepObservation::Unknown
                } else {
                    StepObservation::Finished(StepResult::failed(
                        Reason::AlreadyExists,
                        format!("pod {name} already exists and was not created by this run"),
                    ))
                }
            }
            Err(_) => StepObservation::Unknown,
        }
    }

    async fn stop(&self, ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
        let name = ctx.attempt_name();
        let Some(pod) = ctx.cluster.pods.find(&ctx.run.namespace, &ctx.run.uid, &name) else { return Ok(()) };
        if pod.has_ended() {
            return Ok(());
        }
        // Without a node, no kubelet enforces the deadline, and there is no log to lose.
        let is_stuck = ctx.stop_requested_at.is_some_and(|since| {
            clock::now() - since > STOP_TIMEOUT + TimeDelta::seconds(pod.termination_grace_seconds)
        });
        if pod.node.is_none() || is_stuck {
            return if pod.deletion_timestamp.is_some() && !is_stuck {
                Ok(())
            } else {
                delete_pod(ctx.cluster, ctx.run, &name, &pod.uid).await
            };
        }
        // A new deadline would hide that the pod is already being evicted or deleted, or has exceeded its deadline.
        let has_expired = pod
            .started_at
            .zip(pod.active_deadline_seconds)
            .is_some_and(|(at, limit)| (clock::now() - at).num_seconds() >= limit);
        let is_disrupted = pod.condition("DisruptionTarget").is_some_and(|condition| condition.is_true);
        if pod.active_deadline_seconds == Some(1) || has_expired || pod.deletion_timestamp.is_some() || is_disrupted {
            return Ok(());
        }
        let Ok(target) = pod_client(ctx).await else {
            return Err(ApiFailure::definite(Class::Transient, "failed to look up the kind Pod"));
        };
        // The watch may not have reported a deletion yet.
        if target.get().await.is_ok_and(|pod| pod.is_none_or(|pod| pod.metadata.deletion_timestamp.is_some())) {
            return Ok(());
        }
        match target.patch(PatchKind::Merge, None, &stop_patch(&pod.uid), WriteMode::Normal).await {
            Ok(_) => Ok(()),
            Err(failure) if matches!(failure.class, Class::NotFound | Class::Conflict) => Ok(()),
            Err(failure) if failure.class == Class::Transient => Err(failure),
            Err(failure) => {
                tracing::info!(pod = name, error = %failure, "failed to set the deadline of a pod; deleting the pod");
                delete_pod(ctx.cluster, ctx.run, &name, &pod.uid).await
            }
        }
    }

    fn object_ref(&self, _ctx: &StepContext<'_>) -> Option<ResourceRef> {
        Some(ResourceRef { api_version: "v1".into(), kind: "Pod".into(), ..ResourceRef::default() })
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        dry_run::create(&pod_client(ctx).await?, &manifest(ctx, self)?).await
    }
}

/// Returns the time at which the state of an attempt can change without an event of its pod, so that the run is reconciled then.
pub fn next_check_at(cluster: &Cluster, run: &RunIdentity, key: &StepKey) -> Option<DateTime<Utc>> {
    let name = soak_plan::run::names::attempt_name(&run.name, &run.uid, key);
    state::next_check_at(&*cluster.pods.find(&run.namespace, &run.uid, &name)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::test_context::with_step;

    #[tokio::test]
    async fn pod_deadline_includes_time_to_start() {
        let step = json!({"timeout": "2s", "pendingTimeout": "1m", "pod": {"image": "x"}});
        let pod: PodStep = serde_json::from_value(step["pod"].clone()).unwrap();
        let manifest = with_step(step, |_, _| None, async |ctx| manifest(ctx, &pod).unwrap()).await;
        assert_eq!(manifest["spec"]["activeDeadlineSeconds"], 62);
    }
}
