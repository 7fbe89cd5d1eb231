//! Builds the manifest of a helper pod and evaluates its state.

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::{Api, Resource};
use serde_json::{Value, json};

use crate::{
    faults::{HelperSettings, InjectionIdentity},
    pull_secrets,
};
use soak_api::{
    names::{OPERATOR_FIELD_MANAGER, label},
    status::injection::{FaultFigures, HelperTask, ObjectRef},
};
use soak_helper::{ExitStatus, PROGRAM};
use soak_limits::clock;
use soak_net::cluster::{Cluster, client::Account};

/// Name of the container that injects the fault.
const CONTAINER: &str = "helper";
/// Time for a helper to revert its fault after a request to stop.
const GRACE_SECONDS: i64 = 30;
/// Maximum duration of a helper that only reverts.
const REVERT_SECONDS: i64 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HelperCommand {
    /// Inject the fault, and revert it at the end.
    Inject,
    /// Revert the fault of another helper.
    Revert,
}

/// Values from which a helper pod is built.
pub(crate) struct HelperPodSpec<'a> {
    pub(crate) task: &'a HelperTask,
    pub(crate) command: HelperCommand,
    pub(crate) pod_uid: &'a str,
    pub(crate) injection: &'a InjectionIdentity,
    pub(crate) now: DateTime<Utc>,
    pub(crate) start_deadline: DateTime<Utc>,
    pub(crate) deadline: DateTime<Utc>,
    pub(crate) duration: Option<TimeDelta>,
}

pub(crate) fn manifest(settings: &HelperSettings, spec: &HelperPodSpec<'_>) -> Value {
    let HelperPodSpec { task, command: mode, injection, now, deadline, .. } = spec;
    let name = &task.pod.name;
    let (name, lifetime) = match mode {
        HelperCommand::Inject => (name.clone(), (*deadline - *now).num_seconds().max(0) + GRACE_SECONDS),
        HelperCommand::Revert => (format!("{name}-undo"), REVERT_SECONDS),
    };
    let mut container = json!({
        "name": CONTAINER,
        "image": settings.image,
        "command": command(spec),
        "securityContext": {
            "privileged": true, "runAsUser": 0, "runAsNonRoot": false, "readOnlyRootFilesystem": true,
        },
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}},
    });
    if task.arguments.first().is_some_and(|action| action == "shape") {
        // Each packet waits for the helper, so it needs a fair share of a busy node.
        container["resources"]["requests"]["cpu"] = json!("100m");
    }
    if *mode == HelperCommand::Inject && !task.one_shot {
        // The pod is ready only while the fault is active.
        container["readinessProbe"] = json!({
            "exec": {"command": check_command(spec)},
            "periodSeconds": 1, "timeoutSeconds": 5, "successThreshold": 1, "failureThreshold": 1,
        });
    }
    let mut pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": task.pod.namespace,
            "labels": {label::INJECTION_UID: injection.uid, label::MANAGED_BY: OPERATOR_FIELD_MANAGER},
            "annotations": {"soak.dev/injection": format!("{}/{}", injection.namespace, injection.name)},
        },
        "spec": {
            "nodeName": task.node,
            // The pod has the service account `default`, not the one that creates privileged pods. A node can request tokens for the service
            // accounts of its pods.
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "restartPolicy": "Never",
            // The helper needs the processes of other pods. It compares a pod's network with the node's network.
            "hostPID": true,
            "hostNetwork": true,
            "activeDeadlineSeconds": lifetime.max(1),
            "terminationGracePeriodSeconds": GRACE_SECONDS,
            // The target runs on this node, so taints must not keep the helper away.
            "tolerations": [{"operator": "Exists"}],
            "containers": [container],
        },
    });
    pull_secrets::add(&mut pod, &settings.pull_secrets);
    pod
}

/// Returns the reason for which the cluster refuses a helper on a node in a dry run. No spec has a part in that pod.
pub async fn find_helper_refusal(cluster: &Cluster, settings: &HelperSettings, node: &str) -> Option<String> {
    let pod = ObjectRef { namespace: settings.namespace.clone(), name: "soak-dry-run".into(), ..ObjectRef::default() };
    let task = HelperTask {
        pod,
        node: node.into(),
        container_id: String::new(),
        arguments: vec!["shape".into()],
        one_shot: false,
    };
    let empty = String::new;
    let injection = InjectionIdentity {
        name: "dry-run".into(),
        namespace: empty(),
        uid: "dry-run".into(),
        service_account: empty(),
    };
    let now = clock::now();
    let spec = HelperPodSpec {
        task: &task,
        command: HelperCommand::Inject,
        pod_uid: "",
        injection: &injection,
        now,
        start_deadline: now,
        deadline: now,
        duration: None,
    };
    let account = Account { namespace: settings.namespace.clone(), name: settings.service_account.clone() };
    let api = Api::namespaced(cluster.clients.client(&account).ok()?, &settings.namespace);
    crate::try_pod(&api, manifest(settings, &spec)).await.err()
}

fn target_arguments(spec: &HelperPodSpec<'_>) -> Vec<String> {
    let HelperPodSpec { task, pod_uid, .. } = spec;
    ["--pod", pod_uid, "--container", &task.container_id, "--key", &task.pod.name].map(str::to_owned).into()
}

fn command(spec: &HelperPodSpec<'_>) -> Vec<String> {
    let mut arguments = vec![PROGRAM.to_owned(), "node-helper".to_owned()];
    arguments.extend(target_arguments(spec));
    let time = |time: DateTime<Utc>| time.to_rfc3339_opts(SecondsFormat::Millis, true);
    match spec.command {
        HelperCommand::Revert => arguments.extend(["--act".into(), "undo".into()]),
        HelperCommand::Inject => {
            arguments.extend(["--not-after".into(), time(spec.start_deadline), "--until".into(), time(spec.deadline)]);
            if let Some(duration) = spec.duration.filter(|_| !spec.task.one_shot) {
                arguments.extend(["--for-ms".into(), duration.num_milliseconds().max(1).to_string()]);
            }
        }
    }
    arguments.extend(spec.task.arguments.iter().cloned());
    arguments
}

fn check_command(spec: &HelperPodSpec<'_>) -> Vec<String> {
    let mut arguments = vec![PROGRAM.to_owned(), "node-helper".to_owned(), "--act".into(), "check".into()];
    arguments.extend(target_arguments(spec));
    arguments.extend(spec.task.arguments.iter().cloned());
    arguments
}

/// Result of a helper that has exited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelperExit {
    /// The fault was injected and reverted.
    Succeeded,
    /// The fault was injected, and reverted before its duration had passed.
    Interrupted,
    /// The fault was injected, and then ended with its container.
    TargetLost,
    /// The helper didn't find the container.
    TargetMissing,
    /// The fault was not injected.
    NotStarted(String),
    /// The pod has ended, and its status shows no start of the container. For example, the kubelet has rejected the pod.
    NeverRan(String),
    /// The fault may still exist.
    Unknown(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelperPodState {
    /// The fault is not active yet.
    Pending {
        message: String,
    },
    /// The fault is active.
    Active,
    Exited(HelperExit),
}

/// Returns the status of the helper's container. An admission webhook can add other containers.
fn container_status(pod: &Pod) -> Option<&ContainerStatus> {
    pod.status.as_ref()?.container_statuses.as_ref()?.iter().find(|status| status.name == CONTAINER)
}

/// Returns the time at which a helper exited, rounded up to a whole second.
pub(crate) fn exited_at(pod: &Pod) -> Option<DateTime<Utc>> {
    let state = container_status(pod)?.state.as_ref()?;
    DateTime::from_timestamp(state.terminated.as_ref()?.finished_at.as_ref()?.0.as_second() + 1, 0)
}

/// Returns the figures that a helper has reported at its end.
pub(crate) fn figures(pod: &Pod) -> Option<FaultFigures> {
    serde_json::from_str(container_status(pod)?.state.as_ref()?.terminated.as_ref()?.message.as_deref()?).ok()
}

/// Returns the time at which a helper injected its fault. Uses the start of the container, because the pod becomes ready a few seconds
/// later.
pub(crate) fn injected_at(pod: &Pod, now: DateTime<Utc>) -> DateTime<Utc> {
    let container = container_status(pod);
    let started = container.and_then(|it| it.state.as_ref()).and_then(|state| match &state.running {
        Some(running) => running.started_at.as_ref(),
        None => state.terminated.as_ref()?.started_at.as_ref(),
    });
    let Some(started) = started else { return now };
    // The clock of the node can be wrong, but the container started after the creation of its pod.
    let started = pod.meta().creation_timestamp.as_ref().map_or(started, |created| created.max(started));
    // Timestamps omit fractions of a second. Rounding up ensures that the operator doesn't end the fault before its duration.
    DateTime::from_timestamp(started.0.as_second() + 1, 0).map_or(now, |at| at.min(now))
}

/// Returns whether the program of a container may have started.
fn may_have_run(container: &ContainerStatus) -> bool {
    let state = container.state.clone().unwrap_or_default();
    let has_trace = container.container_id.as_ref().is_some_and(|id| !id.is_empty())
        || container.restart_count > 0
        || container.last_state.as_ref().is_some_and(|last| last.terminated.is_some());
    let Some(terminated) = state.terminated else { return has_trace || state.running.is_some() };
    match terminated.reason.as_deref() {
        Some("StartError" | "ContainerCannotRun") => false,
        // The kubelet also gives this state to a container that was still waiting when its pod ended.
        Some("ContainerStatusUnknown") => has_trace || terminated.started_at.is_some(),
        _ => true,
    }
}

pub(crate) fn evaluate_pod(pod: &Pod) -> HelperPodState {
    let status = pod.status.clone().unwrap_or_default();
    let container = container_status(pod);
    let state = container.and_then(|it| it.state.clone()).unwrap_or_default();
    let phase = status.phase.unwrap_or_default();
    let has_ended = matches!(phase.as_str(), "Failed" | "Succeeded");
    if (has_ended || state.terminated.is_some()) && !container.is_some_and(may_have_run) {
        let cause = status.message.or(status.reason).or_else(|| state.terminated?.message);
        let cause = cause.unwrap_or_else(|| "no container status".into());
        return HelperPodState::Exited(HelperExit::NeverRan(format!("the helper pod did not start: {cause}")));
    }
    if let Some(terminated) = state.terminated {
        let details =
            terminated.message.as_deref().map(str::trim).filter(|it| !it.is_empty()).map(|it| format!(": {it}"));
        let details = details.unwrap_or_default();
        let code = terminated.exit_code;
        return HelperPodState::Exited(match ExitStatus::from_code(code) {
            ExitStatus::Success => HelperExit::Succeeded,
            ExitStatus::TargetMissing => HelperExit::TargetMissing,
            ExitStatus::NotStarted => HelperExit::NotStarted(format!("the helper did not inject the fault{details}")),
            ExitStatus::Interrupted => HelperExit::Interrupted,
            ExitStatus::TargetLost => HelperExit::TargetLost,
            ExitStatus::Failure | ExitStatus::OtherUser => {
                HelperExit::Unknown(format!("the helper exited with code {code}{details}"))
            }
        });
    }
    if has_ended {
        let reason = status.message.or(status.reason).unwrap_or_else(|| "no container status".into());
        return HelperPodState::Exited(HelperExit::Unknown(format!("the helper pod terminated: {reason}")));
    }
    let ready = status.conditions.iter().flatten().any(|it| it.type_ == "Ready" && it.status == "True");
    if ready && pod.meta().deletion_timestamp.is_none() && container.is_some_and(|it| it.ready) {
        return HelperPodState::Active;
    }
    let name = pod.meta().name.clone().unwrap_or_default();
    let message = match state.waiting.and_then(|it| it.reason.map(|reason| (reason, it.message))) {
        Some((reason, Some(message))) => {
            format!("helper pod {name}: {reason}: {}", pull_secrets::explain(&reason, &message))
        }
        Some((reason, None)) => format!("helper pod {name}: {reason}"),
        None if state.running.is_some() => format!("helper pod {name} is running, but the fault is not active yet"),
        None => format!("helper pod {name} is {phase}"),
    };
    HelperPodState::Pending { message }
}

#[cfg(test)]
mod tests;
