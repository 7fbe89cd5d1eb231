//! Deletion of tracked objects when their scope ends, and of pods after their record is stored.

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use serde_json::{Value, json};

use super::{claims, step::StepInput};
use crate::Context;
use soak_api::{
    Reason, RunState,
    checkpoint::{
        ClusterStatus, MAX_TRACKED_OBJECTS, MAX_UNREVERTED_INJECTIONS, RunPhase, SectionKind, StepStatus, TrackedObject,
    },
    names::event,
    spec::step::{CreatedObject, DeleteAfter},
    text,
};
use soak_expr::{Scope, render_json};
use soak_plan::{
    Effect, ObjectEventType, PodObservation, StepKey, StepObservation, object_key,
    run::{StepPlan, names::attempt_name},
};

/// Time after which the status reports a deletion. Most deletions take less time, and each message costs a write.
const SLOW_DELETION: TimeDelta = TimeDelta::seconds(5);
/// Time that the operator tries to delete a tracked object.
const DELETION_TIMEOUT: TimeDelta = TimeDelta::minutes(2);
/// Time that the operator tries to delete a tracked object while its cluster is unreachable, for example during an upgrade.
const UNREACHABLE_TIMEOUT: TimeDelta = TimeDelta::minutes(15);
/// Time that a finished run waits for its pods on other clusters. The garbage collector does not delete them.
const POD_DELETION_TIMEOUT: TimeDelta = TimeDelta::minutes(10);
/// Maximum number of pods whose deletion one decision requests. The API server of a tenant can report thousands.
const MAX_POD_DELETIONS: usize = 256;
/// Maximum length of the API version, kind, namespace and name of a tracked object together, as JSON.
const MAX_REFERENCE_BYTES: usize = 1_024;

/// Requests the deletion of tracked objects whose scope has ended. Returns whether all of them are deleted.
pub(crate) fn delete_tracked(scopes: &[DeleteAfter], status: &mut RunState, context: &mut Context<'_>) -> bool {
    delete_matching(|object| scopes.contains(&object.delete_after), status, context)
}

/// Requests the deletion of the injections of a cycle, so that no fault remains. Returns whether all of them are deleted.
pub(crate) fn delete_injections(status: &mut RunState, context: &mut Context<'_>) -> bool {
    delete_matching(|object| object.delete_after != DeleteAfter::Run && object.is_injection(), status, context)
}

/// Returns the tracked objects that are named after the attempts of a step, up to the attempt `last`.
pub(crate) fn of_attempts<'a>(
    step: &StepKey,
    last: u32,
    tracked: &'a mut [TrackedObject],
    context: &Context<'_>,
) -> impl Iterator<Item = &'a mut TrackedObject> + use<'a> {
    let metadata = &context.run.metadata;
    let [run, uid] = [&metadata.name, &metadata.uid].map(|it| it.as_deref().unwrap_or_default());
    let attempts = (1..=last).rev().take(MAX_TRACKED_OBJECTS);
    let names: Vec<String> =
        attempts.map(|attempt| attempt_name(run, uid, &StepKey { attempt, ..step.clone() })).collect();
    tracked.iter_mut().filter(move |object| names.contains(&object.name))
}

/// Starts to delete the injections of a step before their cycle ends. [`continue_deletions`] finishes this.
pub(crate) fn start_deletion_of_attempts(
    step: &StepKey,
    last: u32,
    tracked: &mut [TrackedObject],
    context: &Context<'_>,
) {
    for object in of_attempts(step, last, tracked, context).filter(|it| it.delete_after == DeleteAfter::Cycle) {
        object.deletion_requested_at.get_or_insert(context.now);
    }
}

/// Requests the deletion of the injections that later ones have replaced. No step waits for it.
pub(crate) fn continue_deletions(status: &mut RunState, context: &mut Context<'_>) {
    delete_matching(|object| object.is_injection() && object.deletion_requested_at.is_some(), status, context);
}

/// Stops tracking the injections whose faults remain, because only their journals have the old values. They are deleted with the run.
pub(crate) fn keep_unreverted_injections(status: &mut RunState, context: &Context<'_>) {
    let metadata = &context.run.metadata;
    let [run, uid] = [&metadata.name, &metadata.uid].map(|it| it.as_deref().unwrap_or_default());
    for (key, observation) in &context.observations.steps {
        if let StepObservation::Finished(result) = observation
            && result.failure.as_ref().is_some_and(|failure| failure.reason == Reason::LeftBehind)
            && status.unreverted_injections.len() < MAX_UNREVERTED_INJECTIONS
        {
            let name = attempt_name(run, uid, key);
            let injection = status.tracked_objects.extract_if(.., |object| object.name == name);
            status.unreverted_injections.extend(injection.map(|object| object.name));
        }
    }
}

/// Keeps the objects of a failed phase until the cycle ends.
pub(crate) fn extend_phase_objects(status: &mut RunState) {
    for object in status.tracked_objects.iter_mut().filter(|object| object.delete_after == DeleteAfter::Phase) {
        object.delete_after = DeleteAfter::Cycle;
    }
}

/// Requests the deletion of the tracked objects for which `is_obsolete` is true. Returns whether all of them are deleted.
fn delete_matching(
    is_obsolete: impl Fn(&TrackedObject) -> bool,
    status: &mut RunState,
    context: &mut Context<'_>,
) -> bool {
    let mut abandoned = Vec::new();
    let RunState { tracked_objects, clusters, termination, unreverted_injections, .. } = status;
    tracked_objects.retain_mut(|object| {
        if !is_obsolete(object) {
            return true;
        }
        let name = object_key(object);
        // Before the request, the observation is about an earlier object with the same name.
        if object.deletion_requested_at.is_some() && context.observations.deleted_objects.contains(&name) {
            return false;
        }
        let since = *object.deletion_requested_at.get_or_insert(context.now);
        if context.has_reached(deletion_deadline(object, since, clusters, context)) {
            abandoned.push(name);
            if object.is_injection() && termination.is_none() {
                // The revert can still succeed, so the end of the run shows whether the fault remains.
                (object.delete_after, object.deletion_requested_at) = (DeleteAfter::Run, None);
                return true;
            }
            if object.is_injection() && unreverted_injections.len() < MAX_UNREVERTED_INJECTIONS {
                unreverted_injections.push(object.name.clone());
            }
            return false;
        }
        context.request(Effect::DeleteObject(object.clone()));
        true
    });
    for name in abandoned {
        let error =
            context.observations.pending_deletions.get(&name).map_or_else(String::new, |error| format!(": {error}"));
        let message = format!("Failed to delete {name} in time{error}");
        context.emit_event(ObjectEventType::Warning, event::OBJECT_DELETION_FAILED, text::cut(&message, 1_024));
    }
    !tracked_objects.iter().any(is_obsolete)
}

/// Describes the first object whose deletion takes long, with the cause.
pub(crate) fn describe_slow_deletion(status: &RunState, context: &Context<'_>) -> Option<String> {
    status.tracked_objects.iter().find_map(|object| {
        let since = object.deletion_requested_at.filter(|since| context.now - *since >= SLOW_DELETION)?;
        let TrackedObject { kind, namespace, name, cluster, .. } = object;
        let location = if cluster.is_empty() { String::new() } else { format!(" on cluster {cluster}") };
        let cause = context.observations.pending_deletions.get(&object_key(object))?;
        let since = since.to_rfc3339_opts(SecondsFormat::Secs, true);
        Some(text::cut(&format!("Deleting {kind} {namespace}/{name}{location} since {since}: {cause}"), 512))
    })
}

/// Returns the time after which the operator no longer tries to delete an object. `since` is the time of the first request.
fn deletion_deadline(
    object: &TrackedObject,
    since: DateTime<Utc>,
    clusters: &[ClusterStatus],
    context: &Context<'_>,
) -> DateTime<Utc> {
    // The operator may not have sent the request before it went down.
    let since = context.resumed_at().map_or(since, |at| at.max(since));
    let latest = since + UNREACHABLE_TIMEOUT;
    // An injection exists until its fault is reverted, which can require any cluster of the run.
    let is_required = |name: &str| object.is_injection() || name == object.cluster;
    if context.observations.clusters.iter().any(|(name, cluster)| !cluster.reachable && is_required(name))
        || !context.observations.refers_to_cluster(&object.cluster, &object.cluster_id)
    {
        return latest;
    }
    // The timeout starts again after each outage of the cluster.
    let reachable_since = clusters
        .iter()
        .filter(|cluster| is_required(&cluster.name))
        .filter_map(|cluster| cluster.last_transition_time)
        .max();
    (reachable_since.map_or(since, |reachable_since| reachable_since.max(since)) + DELETION_TIMEOUT)
        .min(latest + DELETION_TIMEOUT)
}

/// Returns the object that a step will create, if the operator must delete it later.
pub(crate) fn tracked_object(
    step_plan: &StepPlan,
    key: &StepKey,
    cluster: Option<&str>,
    scope: &Scope,
    context: &Context<'_>,
) -> Result<Option<TrackedObject>, String> {
    let run = context.run;
    let namespace = run.metadata.namespace.clone().unwrap_or_default();
    let generated_name = || {
        attempt_name(
            run.metadata.name.as_deref().unwrap_or_default(),
            run.metadata.uid.as_deref().unwrap_or_default(),
            key,
        )
    };
    let Some(CreatedObject { reference, delete_after, named_by_attempt }) = step_plan.action.created_object() else {
        return Ok(None);
    };
    if delete_after == DeleteAfter::Never {
        return Ok(None);
    }
    let reference = render_json(&reference, scope).map_err(|error| format!("{}: {error}", step_plan.field))?;
    if reference.to_string().len() > MAX_REFERENCE_BYTES {
        let field = &step_plan.field;
        return Err(format!(
            "{field}: apiVersion, kind, namespace and name must have at most {MAX_REFERENCE_BYTES} bytes"
        ));
    }
    let field = |field: &str| reference.get(field).and_then(Value::as_str).map(str::to_owned);
    let name = field("name")
        .or_else(|| named_by_attempt.then(generated_name))
        .ok_or_else(|| format!("{}: the manifest has no metadata.name", step_plan.field))?;
    let observation =
        cluster.and_then(|cluster| context.observations.clusters.get(cluster)).cloned().unwrap_or_default();
    Ok(Some(TrackedObject {
        api_version: field("apiVersion")
            .ok_or_else(|| format!("{}: the manifest has no apiVersion", step_plan.field))?,
        kind: field("kind").ok_or_else(|| format!("{}: the manifest has no kind", step_plan.field))?,
        namespace: field("namespace").unwrap_or(namespace),
        name,
        cluster: cluster.unwrap_or_default().to_owned(),
        cluster_id: observation.cluster_id,
        secret: observation.secret,
        delete_after,
        deletion_requested_at: None,
        deleted_by_step: false,
    }))
}

/// Tracks an object and returns whether that was possible. If the list is full, the object replaces the oldest object that a
/// step has deleted.
pub(crate) fn track(object: TrackedObject, tracked: &mut Vec<TrackedObject>) -> bool {
    // Another attempt can create an object with the same name.
    if let Some(known) = tracked.iter_mut().find(|other| object_key(other) == object_key(&object)) {
        known.deleted_by_step = false;
        return true;
    }
    if tracked.len() >= MAX_TRACKED_OBJECTS {
        let Some(oldest) = tracked.iter().position(|other| other.deleted_by_step) else { return false };
        tracked.remove(oldest);
    }
    tracked.push(object);
    true
}

/// Marks the tracked object that a successful step has deleted. Does nothing for other kinds of steps.
pub(crate) fn mark_deleted(
    input: &StepInput<'_>,
    step: &StepStatus,
    tracked: &mut [TrackedObject],
    context: &Context<'_>,
) {
    let Some(deleted) = input.plan.action.deleted_object() else { return };
    let Ok(reference) = render_json(&json!(deleted), &input.scope) else { return };
    let namespace = reference["namespace"].as_str().or(context.run.metadata.namespace.as_deref());
    for object in tracked {
        object.deleted_by_step |= reference["apiVersion"] == object.api_version
            && reference["kind"] == object.kind
            && reference["name"] == object.name
            && namespace == Some(&object.namespace)
            && step.cluster.as_deref().unwrap_or_default() == object.cluster;
    }
}

/// Requests the deletion of pods that belong to a finished section or to a previous attempt of a step, and of former workers.
pub(crate) fn delete_obsolete_pods(status: &RunState, context: &mut Context<'_>) {
    let pods = &context.observations.pods;
    let deletions: Vec<Effect> = pods
        .iter()
        .filter(|pod| {
            !pod.deleting && (!is_needed(status, pod.key.as_ref(), pod.terminated) || is_former_worker(status, pod))
        })
        .take(MAX_POD_DELETIONS)
        .map(|pod| Effect::DeletePod { name: pod.name.clone(), uid: pod.uid.clone(), cluster: pod.cluster.clone() })
        .collect();
    for effect in deletions {
        context.request(effect);
    }
}

/// Requests to stop the containers that admission webhooks have added to the pods of finished step attempts. The status must have the result
/// first, because a stopped pod reports a timeout.
pub(crate) fn stop_leftover_containers(status: &RunState, context: &mut Context<'_>) {
    let Some(section) = &status.current_section else { return };
    let has_finished = |key: &StepKey| {
        let mut steps = section.phases.iter().filter(|phase| phase.name == key.phase).flat_map(|phase| &phase.steps);
        let step = steps.find(|step| step.name == key.step);
        (key.run_attempt, key.section, key.cycle) == (status.attempt, section.section, section.cycle)
            && step
                .is_some_and(|step| step.attempt > key.attempt || step.attempt == key.attempt && !step.state.is_live())
    };
    let pods = context.observations.pods.iter().filter(|pod| pod.has_leftover_containers && !pod.deleting);
    for pod in pods.filter(|pod| pod.key.as_ref().is_some_and(has_finished)).take(MAX_POD_DELETIONS) {
        context.request(Effect::StopPod { name: pod.name.clone(), uid: pod.uid.clone(), cluster: pod.cluster.clone() });
    }
}

/// Returns a pod of an earlier run attempt that still exists. The next attempt must not run at the same time.
pub(crate) fn earlier_pod<'a>(status: &RunState, context: &Context<'a>) -> Option<&'a PodObservation> {
    let is_overdue = status.queued_at.is_some_and(|queued| context.now >= queued + POD_DELETION_TIMEOUT);
    let is_earlier = |pod: &&PodObservation| pod.key.as_ref().is_some_and(|key| key.run_attempt < status.attempt);
    context.observations.pods.iter().find(is_earlier).filter(|_| !is_overdue)
}

/// Returns whether a finished run still has pods, so that other runs must not use its mutex.
pub(crate) fn has_pods(status: &RunState, context: &mut Context<'_>) -> bool {
    context.observations.pods.iter().any(|pod| pod.key.is_some())
        && !context.has_reached(status.finished_at.unwrap_or(context.now) + POD_DELETION_TIMEOUT)
}

/// Returns whether a finished run may still have pods on other clusters. The garbage collector does not delete them.
pub(crate) fn has_remaining_pods(status: &RunState, context: &mut Context<'_>) -> bool {
    let has_pods = context.observations.pods.iter().any(|pod| !pod.cluster.is_empty())
        || context.observations.clusters.values().any(|cluster| cluster.pods_unknown);
    has_pods && !context.has_reached(status.finished_at.unwrap_or(context.now) + POD_DELETION_TIMEOUT)
}

/// Returns whether a pod is a worker that the status no longer has. A later worker means that the cached status is outdated.
fn is_former_worker(status: &RunState, pod: &PodObservation) -> bool {
    let is_current = |worker| status.workers().any(|it| (status.attempt, it.number) == worker);
    pod.worker.is_some_and(|worker| worker <= (status.attempt, status.started_workers) && !is_current(worker))
}

/// Returns whether a pod must be kept.
fn is_needed(status: &RunState, key: Option<&StepKey>, terminated: bool) -> bool {
    // Only pods with the labels of a step attempt were created by the run.
    let Some(key) = key else { return true };
    // The status records an attempt before its pod is created. A pod of a later attempt means that the cached status is outdated.
    if key.run_attempt != status.attempt {
        return key.run_attempt > status.attempt;
    }
    if status.hold.as_ref().is_some_and(|hold| (key.section, key.cycle) == (SectionKind::Cycle, hold.cycle)) {
        return !claims::is_deleting(&status.tracked_objects);
    }
    let Some(section) = &status.current_section else {
        return !status.phase.is_final() && last_section(status).is_none_or(|last| (key.section, key.cycle) > last);
    };
    if (key.section, key.cycle) != (section.section, section.cycle) {
        return (key.section, key.cycle) > (section.section, section.cycle);
    }
    let phase = section.phases.iter().find(|phase| phase.name == key.phase);
    let step = phase.and_then(|phase| phase.steps.iter().find(|step| step.name == key.step));
    if step.is_some_and(|step| step.saved_pod.is_some() && key.attempt <= step.attempt) {
        return false;
    }
    // A terminated pod is kept until its log is in the record.
    terminated || step.is_none_or(|step| step.attempt <= key.attempt)
}

/// Returns the section that finished last, if no section is running. `None` before the end of the setup.
fn last_section(status: &RunState) -> Option<(SectionKind, u32)> {
    match (status.phase, status.cycles.completed) {
        (RunPhase::Pending | RunPhase::Validating | RunPhase::SettingUp, _) => None,
        (_, 0) => Some((SectionKind::Setup, 0)),
        (_, completed) => Some((SectionKind::Cycle, completed)),
    }
}
