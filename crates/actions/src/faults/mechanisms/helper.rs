//! Runs helper pods on nodes for the faults that need them ([`RevertAction::Helper`](soak_api::status::injection::RevertAction::Helper)).
//!
//! Helper pods are privileged. They are created with a service account and in a namespace that the administrator chooses, and only if the
//! injection's service account may execute commands in the target. A helper reverts its fault before it exits. If it was lost before, a
//! second helper reverts the fault.

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Resource, ResourceExt, api::DynamicObject};
use serde_json::json;

use super::helper_pod::{self, HelperExit, HelperPodSpec, HelperPodState, evaluate_pod, exited_at};
use crate::faults::{
    FaultContext, HelperSettings, InjectionError, InjectionLimits, TOO_SLOW, as_permission, injection_failure,
    mechanisms::created, object_client, object_ref, require_permissions, reverted_if_injected,
};
use soak_api::{
    Reason,
    status::injection::{EntryState, HelperTask, JournalEntry, ObjectRef, RevertAction},
};
use soak_limits::clock;
use soak_net::cluster::{
    client::Account,
    error::{ApiFailure, Class},
    kinds::{group_version_kind, uid},
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::{permissions::kinds::EXEC, protocol::injection::EntryObservation};

/// Time after the creation of a helper pod in which the helper can inject the fault.
const START_TIMEOUT: TimeDelta = TimeDelta::seconds(45);
/// Time after the creation of a second helper that didn't start until the next one is created.
const RETRY_TIME: TimeDelta = TimeDelta::seconds(30);
const HELPERS_DISABLED: &str = "node helpers are disabled; the administrator can enable them with nodeHelper.enabled in the Helm chart, \
     or with --helper-image, --node-helper-namespace and --node-helper-service-account";

/// Request of a fault to a helper.
pub(crate) struct HelperRequest<'a> {
    /// Name of the container. Defaults to the first container of the pod.
    pub(crate) container: Option<&'a str>,
    /// Command-line arguments of the helper.
    pub(crate) arguments: Vec<String>,
    /// Whether there is nothing to revert.
    pub(crate) one_shot: bool,
    /// Whether the fault changes the pod's network, for which no container needs to run.
    pub(crate) changes_network: bool,
}

/// Returns the journal entry for a pod. A dry run checks that the helper pod can be created.
pub(crate) async fn entry(
    ctx: &FaultContext<'_>,
    pod: &DynamicObject,
    request: HelperRequest<'_>,
    index: usize,
) -> Result<JournalEntry, InjectionError> {
    let settings = ctx
        .settings
        .node_helper
        .as_ref()
        .ok_or_else(|| InjectionError::permanent(Reason::DeniedByPolicy, HELPERS_DISABLED))?;
    if ctx.cluster.is_remote {
        let message = "this fault needs a node helper, which is available only in the operator's cluster";
        return Err(InjectionError::permanent(Reason::DeniedByPolicy, message));
    }
    let target = object_client(ctx, pod).await?;
    if target.kind.resource.kind != "Pod" || !target.kind.resource.group.is_empty() {
        return Err(InjectionError::permanent(Reason::InvalidSpec, "spec.target.kind: must be Pod"));
    }
    check_exec_permission(ctx, &target).await?;
    let parsed_pod: Pod = to_pod(pod).map_err(|error| InjectionError::permanent(Reason::InfrastructureError, error))?;
    let title = target.display_name();
    if request.changes_network {
        check_own_network(&parsed_pod, &title)?;
    }
    let temporary = |message: String| InjectionError::Temporary { reason: Reason::NoMatchingTarget, message };
    let node = parsed_pod.spec.as_ref().and_then(|spec| spec.node_name.clone());
    let node = node.ok_or_else(|| temporary(format!("{title} is not scheduled yet")))?;
    let container = match request.container {
        Some(name) => name.to_owned(),
        None => crate::declared_containers::application(&parsed_pod).unwrap_or_default().to_owned(),
    };
    let exists = parsed_pod
        .spec
        .iter()
        .flat_map(|spec| spec.containers.iter().chain(spec.init_containers.iter().flatten()))
        .any(|it| it.name == container);
    if !exists {
        return Err(InjectionError::permanent(Reason::InvalidSpec, format!("{title} has no container {container}")));
    }
    let container_id = running_container_id(&parsed_pod, |name, _| name == container)
        .or_else(|| request.changes_network.then(String::new))
        .ok_or_else(|| temporary(format!("container {container} of {title} is not running")))?;
    let pod_ref = ObjectRef {
        api_version: "v1".into(),
        kind: "Pod".into(),
        namespace: settings.namespace.clone(),
        name: created::object_name(ctx, index).replace("soak-", "soak-helper-"),
        uid: String::new(),
    };
    let task =
        HelperTask { pod: pod_ref, node, container_id, arguments: request.arguments, one_shot: request.one_shot };
    let entry = JournalEntry {
        target: object_ref(&target, pod),
        revert: RevertAction::Helper(task.clone()),
        ..JournalEntry::default()
    };
    let pod_spec = helper_pod_spec(ctx, &entry, &task, helper_pod::HelperCommand::Inject);
    let manifest = helper_pod::manifest(settings, &pod_spec);
    match helper_client(ctx, settings, &task.pod.name).await?.create(&manifest, WriteMode::DryRun).await {
        Ok(_) => Ok(entry),
        Err(failure) => Err(InjectionError::Temporary {
            reason: failure.class.reason(),
            message: format!("failed to create a helper pod in namespace {}: {}", settings.namespace, failure.message),
        }),
    }
}

/// Returns the journal entries of a fault that changes the networks of pods.
pub(crate) async fn network_entries(
    ctx: &FaultContext<'_>,
    pods: &[DynamicObject],
    arguments: &[String],
) -> Result<Vec<JournalEntry>, InjectionError> {
    let mut entries = Vec::new();
    for (index, pod) in pods.iter().enumerate() {
        let request =
            HelperRequest { container: None, arguments: arguments.to_vec(), one_shot: false, changes_network: true };
        entries.push(entry(ctx, pod, request, index).await?);
        InjectionLimits::check_size(&entries)?;
    }
    Ok(entries)
}

/// Checks that a pod has a network, and that it isn't that of its node.
pub(super) fn check_own_network(pod: &Pod, title: &str) -> Result<(), InjectionError> {
    if pod.spec.as_ref().and_then(|spec| spec.host_network) == Some(true) {
        let message = format!("{title} uses the network of its node, so the fault would disconnect the node");
        return Err(InjectionError::permanent(Reason::DeniedByPolicy, message));
    }
    let has_network = pod.status.as_ref().is_some_and(|status| {
        status.pod_ip.is_some() && !matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"))
    });
    if !has_network {
        let message = format!("{title} has no network, because it is not running");
        return Err(InjectionError::Temporary { reason: Reason::NoMatchingTarget, message });
    }
    Ok(())
}

fn to_pod(object: &DynamicObject) -> Result<Pod, String> {
    let value = serde_json::to_value(object).map_err(|error| error.to_string())?;
    serde_json::from_value(value).map_err(|error| error.to_string())
}

/// Checks that the service account may execute commands in a pod, because a helper can do as much to the pod.
async fn check_exec_permission(ctx: &FaultContext<'_>, target: &ObjectClient) -> Result<(), InjectionError> {
    let permissions = EXEC.permissions(&as_permission(target));
    require_permissions(ctx, &target.client, &permissions, ", which this fault requires").await
}

/// Returns the ID of the first running container for which `matches` returns true for its name and ID.
fn running_container_id(pod: &Pod, matches: impl Fn(&str, &str) -> bool) -> Option<String> {
    let status = pod.status.as_ref()?;
    let all = status.container_statuses.iter().chain(&status.init_container_statuses).flatten();
    all.filter(|it| it.state.as_ref().is_some_and(|state| state.running.is_some()))
        .filter_map(|it| Some((it.name.as_str(), it.container_id.as_deref().filter(|id| !id.is_empty())?)))
        .find(|(name, id)| matches(name, id))
        .map(|(_, id)| id.to_owned())
}

/// Returns a client for a helper pod that impersonates the service account of helpers.
async fn helper_client(
    ctx: &FaultContext<'_>,
    settings: &HelperSettings,
    name: &str,
) -> Result<ObjectClient, ApiFailure> {
    let HelperSettings { namespace, service_account, image: _, pull_secrets: _ } = settings;
    let account = Account { namespace: namespace.clone(), name: service_account.clone() };
    let client = ctx.cluster.clients.client(&account);
    let client = client.map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    let kind = ctx.cluster.kinds.get(&client, &group_version_kind("v1", "Pod")).await?;
    Ok(ctx.cluster.object(client, kind, namespace, name))
}

fn helper_pod_spec<'a>(
    ctx: &FaultContext<'a>,
    entry: &'a JournalEntry,
    task: &'a HelperTask,
    command: helper_pod::HelperCommand,
) -> HelperPodSpec<'a> {
    let now = clock::now();
    let duration = ctx.plan.map(|plan| plan.duration.as_chrono());
    HelperPodSpec {
        task,
        command,
        pod_uid: &entry.target.uid,
        injection: ctx.injection,
        now,
        start_deadline: now + START_TIMEOUT,
        deadline: ctx.deadline.unwrap_or(now + START_TIMEOUT + duration.unwrap_or_default()),
        duration,
    }
}

/// Returns the helper pod, or `None` if it does not exist.
async fn find_helper_pod(ctx: &FaultContext<'_>, target: &ObjectClient) -> Result<Option<Pod>, EntryObservation> {
    let retry = |message: String| EntryObservation::Retrying { message };
    match target.get().await {
        Ok(Some(object)) if created::is_owned(ctx, &object) => to_pod(&object).map(Some).map_err(retry),
        Ok(Some(_)) => Err(EntryObservation::NotInjected {
            reason: Reason::AlreadyExists,
            message: format!("{} already exists and was not created by this injection", target.display_name()),
        }),
        Ok(None) => Ok(None),
        Err(failure) => Err(retry(failure.message)),
    }
}

/// Creates the helper pod and returns its state.
pub(crate) async fn inject(ctx: &FaultContext<'_>, entry: &JournalEntry, task: &HelperTask) -> EntryObservation {
    let not_injected = |reason: Reason, message: String| EntryObservation::NotInjected { reason, message };
    let Some(settings) = ctx.settings.node_helper.as_ref().filter(|it| it.namespace == task.pod.namespace) else {
        return not_injected(Reason::DeniedByPolicy, HELPERS_DISABLED.into());
    };
    let target = match helper_client(ctx, settings, &task.pod.name).await {
        Ok(target) => target,
        Err(failure) => return injection_failure(&failure),
    };
    match find_helper_pod(ctx, &target).await {
        Ok(None) => {}
        Ok(Some(pod)) => return injection_state(&pod, clock::now()),
        Err(observation) => return observation,
    }
    if ctx.is_stale() {
        return EntryObservation::Retrying { message: TOO_SLOW.into() };
    }
    // The journal comes from the status, which users can edit. Check again that the tenant may affect the container.
    if let Err(observation) = check_container(ctx, entry, task).await {
        return observation;
    }
    let manifest =
        helper_pod::manifest(settings, &helper_pod_spec(ctx, entry, task, helper_pod::HelperCommand::Inject));
    match target.create(&manifest, WriteMode::ShortTimeout).await {
        Ok(_) => EntryObservation::Retrying { message: format!("{} is starting", target.display_name()) },
        Err(failure) if failure.class == Class::AlreadyExists => {
            EntryObservation::Retrying { message: failure.message }
        }
        Err(failure) => injection_failure(&failure),
    }
}

async fn check_container(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    task: &HelperTask,
) -> Result<(), EntryObservation> {
    let target = ctx.resolve(&entry.target).await.map_err(|failure| injection_failure(&failure))?;
    match check_exec_permission(ctx, &target).await {
        Ok(()) => {}
        Err(InjectionError::Temporary { reason, message } | InjectionError::Permanent { reason, message }) => {
            return Err(EntryObservation::NotInjected { reason, message });
        }
        Err(InjectionError::NoMatch { message }) => {
            return Err(EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message });
        }
    }
    let object = target.get().await.map_err(|failure| injection_failure(&failure))?;
    let pod = object.filter(|object| uid(object) == entry.target.uid).and_then(|object| to_pod(&object).ok());
    let is_running = |pod: &Pod| {
        pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref()) == Some(&task.node)
            && (task.changes_network() || running_container_id(pod, |_, id| id == task.container_id).is_some())
    };
    if pod.as_ref().is_some_and(is_running) {
        return Ok(());
    }
    let message = format!("the selected container of {} is no longer running", target.display_name());
    Err(EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message })
}

/// Returns what the state of a helper pod means for the injection.
fn injection_state(pod: &Pod, now: DateTime<Utc>) -> EntryObservation {
    // Unlike `NotInjected`, a failure leads to a revert, which deletes the helper pod.
    let failed = |reason: Reason, message: String| EntryObservation::Failed { reason, message };
    match evaluate_pod(pod) {
        // The fault can end before the first probe.
        HelperPodState::Active
        | HelperPodState::Exited(HelperExit::Succeeded | HelperExit::Interrupted | HelperExit::TargetLost) => {
            EntryObservation::Injected { at: helper_pod::injected_at(pod, now), message: String::new() }
        }
        HelperPodState::Pending { message } => EntryObservation::Retrying { message },
        HelperPodState::Exited(HelperExit::TargetMissing) => {
            failed(Reason::NoMatchingTarget, "the container no longer has processes".into())
        }
        HelperPodState::Exited(
            HelperExit::NotStarted(message) | HelperExit::NeverRan(message) | HelperExit::Unknown(message),
        ) => failed(Reason::InfrastructureError, message),
    }
}

/// Returns how the fault of a helper ended early. Returns `None` while the fault exists, and also after its duration: the helper measures
/// the duration itself, so it can exit shortly before the deadline.
fn find_early_end(pod: Option<&Pod>, helper: &str, target: &str) -> Option<EntryObservation> {
    let ended = |by_client: bool, message: String| Some(EntryObservation::Ended { by_client, message });
    let exit = match pod.map(evaluate_pod) {
        None => return ended(true, format!("{helper} was deleted")),
        Some(HelperPodState::Active | HelperPodState::Pending { .. }) => return None,
        Some(HelperPodState::Exited(exit)) => exit,
    };
    match exit {
        HelperExit::Succeeded => None,
        HelperExit::Interrupted => ended(true, format!("another client removed the fault or stopped {helper}")),
        HelperExit::TargetLost | HelperExit::TargetMissing => {
            ended(false, format!("the container in {target} was restarted"))
        }
        HelperExit::NeverRan(_) | HelperExit::Unknown(_) => ended(true, format!("{helper} has terminated")),
        // The readiness probe succeeded while the fault was partly injected, and the helper then failed.
        HelperExit::NotStarted(message) => {
            Some(EntryObservation::Failed { reason: Reason::InfrastructureError, message })
        }
    }
}

/// Returns how the fault ended, or `None` while the helper keeps it active.
pub(crate) async fn check(ctx: &FaultContext<'_>, entry: &JournalEntry, task: &HelperTask) -> Option<EntryObservation> {
    let settings = ctx.settings.node_helper.as_ref().filter(|it| it.namespace == task.pod.namespace)?;
    let target = helper_client(ctx, settings, &task.pod.name).await.ok()?;
    let pod = find_helper_pod(ctx, &target).await.ok()?;
    let end = find_early_end(pod.as_ref(), &target.display_name(), &entry.target.title())?;
    Some(match describe_missing_target(ctx, entry).await {
        Some(message) => EntryObservation::Ended { by_client: false, message },
        None => end,
    })
}

/// Stops the helper and checks that the fault is reverted.
pub(crate) async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry, task: &HelperTask) -> EntryObservation {
    match try_revert(ctx, entry, task).await {
        Ok(observation) => observation,
        Err(failure) => unreadable_helper(ctx, entry, failure.message).await,
    }
}

/// Returns the state of a revert whose helper can't be read or changed. If the target was deleted, nothing is left to revert.
async fn unreadable_helper(ctx: &FaultContext<'_>, entry: &JournalEntry, message: String) -> EntryObservation {
    match describe_missing_target(ctx, entry).await {
        Some(message) => EntryObservation::TargetDeleted { message },
        None => EntryObservation::Retrying { message },
    }
}

async fn try_revert(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    task: &HelperTask,
) -> Result<EntryObservation, ApiFailure> {
    let settings = ctx.settings.node_helper.as_ref().filter(|it| it.namespace == task.pod.namespace);
    let Some(settings) = settings else {
        if let Some(message) = describe_missing_target(ctx, entry).await {
            return Ok(EntryObservation::TargetDeleted { message });
        }
        let message = format!(
            "reverting this fault requires node helpers in namespace {}; restore the chart values under nodeHelper, for example with helm rollback",
            task.pod.namespace
        );
        return Ok(EntryObservation::Retrying { message });
    };
    let first = helper_client(ctx, settings, &task.pod.name).await?;
    let second = helper_client(ctx, settings, &format!("{}-undo", task.pod.name)).await?;
    let pod = match find_helper_pod(ctx, &first).await {
        Ok(pod) => pod,
        // This pod belongs to another client.
        Err(EntryObservation::NotInjected { .. }) => None,
        Err(EntryObservation::Retrying { message }) => return Ok(unreadable_helper(ctx, entry, message).await),
        Err(observation) => return Ok(observation),
    };
    let observation = match pod.as_ref().map(|pod| (pod, evaluate_for_revert(pod, entry.state))) {
        None if ctx.has_pending_request() => {
            return Ok(EntryObservation::Retrying { message: "an earlier request may still create the helper".into() });
        }
        None | Some((_, HelperPodState::Exited(HelperExit::Unknown(_)))) if task.one_shot => {
            reverted_if_injected(entry, "")
        }
        None | Some((_, HelperPodState::Exited(HelperExit::Unknown(_)))) => {
            revert_with_second_helper(ctx, entry, task, settings, &second).await?
        }
        // Only this result tells the engine that an unconfirmed fault was active.
        Some((_, HelperPodState::Exited(HelperExit::TargetLost))) if entry.state == EntryState::Planned => {
            EntryObservation::Reverted { message: "the processes no longer exist".into() }
        }
        Some((
            pod,
            HelperPodState::Exited(exit @ (HelperExit::Succeeded | HelperExit::Interrupted | HelperExit::TargetLost)),
        )) => {
            let has_lost_target = matches!(exit, HelperExit::TargetLost);
            EntryObservation::HelperExited {
                at: exited_at(pod).unwrap_or_else(clock::now),
                has_lost_target,
                figures: helper_pod::figures(pod).map(Box::new),
            }
        }
        Some((_, HelperPodState::Exited(HelperExit::TargetMissing))) => {
            EntryObservation::TargetDeleted { message: "the processes no longer exist".into() }
        }
        Some((_, HelperPodState::Exited(HelperExit::NotStarted(message) | HelperExit::NeverRan(message)))) => {
            EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
        }
        Some((pod, HelperPodState::Active | HelperPodState::Pending { .. })) => {
            stop_helper(ctx, entry, &first, pod).await?
        }
    };
    if !matches!(observation, EntryObservation::Retrying { .. }) {
        // The pods are no longer needed. If a deletion fails, the next attempt repeats it.
        for target in [&first, &second] {
            if let Ok(Some(pod)) = find_helper_pod(ctx, target).await {
                target.delete_by_uid(uid(&pod), Some(0)).await?;
            }
        }
    }
    Ok(observation)
}

/// Returns the state of a helper, given what the journal knows about its fault.
fn evaluate_for_revert(pod: &Pod, journaled: EntryState) -> HelperPodState {
    match evaluate_pod(pod) {
        // A kubelet that restarts can reject a running pod, and then drops the status of its containers.
        HelperPodState::Exited(HelperExit::NeverRan(message)) if journaled != EntryState::Planned => {
            HelperPodState::Exited(HelperExit::Unknown(message))
        }
        state => state,
    }
}

/// Requests a running helper to stop.
async fn stop_helper(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    target: &ObjectClient,
    pod: &Pod,
) -> Result<EntryObservation, ApiFailure> {
    let is_stopping = pod.spec.as_ref().and_then(|spec| spec.active_deadline_seconds) == Some(1);
    if is_stopping || pod.meta().deletion_timestamp.is_some() {
        // A lost node never stops its pods, but the fault is lost with the node.
        if let Some(message) = describe_missing_target(ctx, entry).await {
            return Ok(EntryObservation::TargetDeleted { message });
        }
        return Ok(EntryObservation::Retrying { message: format!("{} is stopping", target.display_name()) });
    }
    // A deadline in the past lets the kubelet stop the container. Unlike a deletion, this keeps the exit code.
    let patch = json!({"metadata": {"uid": uid(pod)}, "spec": {"activeDeadlineSeconds": 1}});
    match target.patch(PatchKind::Merge, None, &patch, WriteMode::Normal).await {
        Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(failure),
        _ => Ok(EntryObservation::Retrying { message: format!("{} was requested to stop", target.display_name()) }),
    }
}

/// Returns why nothing is left to revert, or `None` if the target may still exist.
async fn describe_missing_target(ctx: &FaultContext<'_>, entry: &JournalEntry) -> Option<String> {
    let pods: Api<Pod> = Api::namespaced(ctx.client().ok()?, &entry.target.namespace);
    match pods.get_metadata_opt(&entry.target.name).await {
        Ok(Some(pod)) if pod.uid().as_deref() == Some(&entry.target.uid) => None,
        Ok(_) => Some(format!("{} no longer exists", entry.target.title())),
        // The permissions of the service account are deleted with the namespace.
        Err(_) if ctx.cluster.is_namespace_terminating(&entry.target.namespace).await => {
            Some(format!("namespace {} is being deleted", entry.target.namespace))
        }
        Err(_) => None,
    }
}

/// Starts a second helper that reverts the fault of a lost helper.
async fn revert_with_second_helper(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    task: &HelperTask,
    settings: &HelperSettings,
    target: &ObjectClient,
) -> Result<EntryObservation, ApiFailure> {
    if let Some(message) = describe_missing_target(ctx, entry).await {
        return Ok(EntryObservation::TargetDeleted { message });
    }
    let retry = |message: String| Ok(EntryObservation::Retrying { message });
    let pod = match find_helper_pod(ctx, target).await {
        Ok(pod) => pod,
        Err(EntryObservation::NotInjected { message, .. } | EntryObservation::Retrying { message }) => {
            return retry(message);
        }
        Err(observation) => return Ok(observation),
    };
    let Some(pod) = pod else {
        let manifest =
            helper_pod::manifest(settings, &helper_pod_spec(ctx, entry, task, helper_pod::HelperCommand::Revert));
        target.create(&manifest, WriteMode::ShortTimeout).await?;
        return retry("the helper was lost; starting another one to revert the fault".into());
    };
    match evaluate_pod(&pod) {
        HelperPodState::Exited(HelperExit::Succeeded | HelperExit::Interrupted) => {
            Ok(reverted_if_injected(entry, "reverted by a second helper, because the first one was lost"))
        }
        HelperPodState::Exited(HelperExit::TargetLost | HelperExit::TargetMissing) => {
            Ok(EntryObservation::TargetDeleted { message: "the processes no longer exist".into() })
        }
        HelperPodState::Exited(HelperExit::NotStarted(message) | HelperExit::Unknown(message)) => {
            target.delete_by_uid(uid(&pod), None).await?;
            retry(message)
        }
        HelperPodState::Exited(HelperExit::NeverRan(message)) => {
            // A full node rejects each pod at once.
            let created = pod.creation_timestamp().map_or(0, |at| at.0.as_second());
            if (clock::now().timestamp() - created).abs() >= RETRY_TIME.num_seconds() {
                target.delete_by_uid(uid(&pod), None).await?;
            }
            retry(message)
        }
        HelperPodState::Active => retry("a second helper is reverting the fault".into()),
        HelperPodState::Pending { message } => retry(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creation time of the helper pods in these tests.
    const CREATED: &str = "2027-01-15T08:00:00Z";

    fn exited(code: i32, started_at: &str) -> Pod {
        let state = json!({"terminated": {"exitCode": code, "startedAt": started_at}});
        let container =
            json!({"name": "helper", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state});
        let pod = json!({"metadata": {"creationTimestamp": CREATED}, "status": {"containerStatuses": [container]}});
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn exit_code_shows_whether_client_ended_fault() {
        let by_client = |pod: Option<&Pod>| {
            find_early_end(pod, "", "").map(|end| matches!(end, EntryObservation::Ended { by_client: true, .. }))
        };
        for (code, expected) in
            [(0, None), (3, Some(false)), (4, Some(false)), (5, Some(true)), (6, Some(false)), (137, Some(true))]
        {
            assert_eq!(by_client(Some(&exited(code, CREATED))), expected, "{code}");
        }
        assert_eq!(by_client(None), Some(true));
    }

    #[test]
    fn fault_that_ended_before_first_probe_was_injected_when_helper_started() {
        let created: DateTime<Utc> = CREATED.parse().unwrap();
        // The clock of the node is correct, behind or ahead.
        for (code, started_at, seconds) in [(0, "08:00:02", 3), (5, "07:00:00", 1), (6, "09:00:00", 10)] {
            let pod = exited(code, &format!("2027-01-15T{started_at}Z"));
            let expected =
                EntryObservation::Injected { at: created + TimeDelta::seconds(seconds), message: String::new() };
            assert_eq!(injection_state(&pod, created + TimeDelta::seconds(10)), expected);
        }
    }

    #[test]
    fn rejected_helper_needs_second_helper_only_after_confirmed_fault() {
        let status = json!({"phase": "Failed", "reason": "OutOfpods"});
        let pod = serde_json::from_value(json!({"metadata": {}, "status": status})).unwrap();
        let message = "the helper pod did not start: OutOfpods".to_owned();
        assert!(matches!(injection_state(&pod, clock::now()), EntryObservation::Failed { .. }));
        let exit = |state| evaluate_for_revert(&pod, state);
        assert_eq!(exit(EntryState::Planned), HelperPodState::Exited(HelperExit::NeverRan(message.clone())));
        assert_eq!(exit(EntryState::Injected), HelperPodState::Exited(HelperExit::Unknown(message)));
    }
}
