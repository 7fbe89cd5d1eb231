//! Determines the state of a step from its pod. Sends no requests.

use chrono::{DateTime, TimeDelta, Utc};

use super::outputs_file;
use crate::pull_secrets;
use soak_api::{Reason, checkpoint::OutputValue, names::ARTIFACTS_CONTAINER};
use soak_net::cluster::pods::{ContainerState, ContainerSummary, PodSummary};
use soak_plan::{StepObservation, StepResult};

/// Init container that copies the operator's program into the worker of a script.
pub(crate) const INSTALL_CONTAINER: &str = "soak-install";
/// Time after the start of the pod from which an image that can't be pulled fails the step.
const PULL_GRACE: TimeDelta = TimeDelta::seconds(30);
/// Time after the start of the pod from which a missing Secret or ConfigMap fails the step.
const CONFIG_GRACE: TimeDelta = TimeDelta::seconds(15);
/// Maximum time to wait for the pod's phase after its first container has terminated. The kubelet sets the phase only after the sidecars
/// have stopped.
const PHASE_GRACE: TimeDelta = TimeDelta::seconds(10);
/// Lengths of a termination message that the kubelet may have read from a longer log. It keeps 2,048 bytes, and replaces each byte of an
/// incomplete character at the start with a character of three bytes.
const LOG_END_LENGTHS: std::ops::RangeInclusive<usize> = 2_048..=2_054;
/// Maximum number of lines from a termination message in the message of a step.
const MAX_LINES: usize = 3;
/// Maximum number of bytes of these lines. A longer last line is kept.
const MAX_LINE_BYTES: usize = 200;
/// Exit codes of processes that were ended by SIGKILL or SIGTERM.
const KILL_EXIT_CODES: [i32; 2] = [137, 143];

/// Returns the state of an attempt from its pod. The `accepted` exit codes count like 0.
///
/// The step finishes with its first container, while sidecars may still run. A step is stopped with a
/// deadline in the past, so its result can be a timeout, which the engine ignores then.
pub(crate) fn evaluate(pod: &PodSummary, accepted: &[i32], stopping: bool, now: DateTime<Utc>) -> StepObservation {
    if let Some(terminated) = Terminated::from_main_container(pod, accepted) {
        let deadline = deadline(pod, &terminated);
        if let Deadline::Unknown { until } = deadline
            && now < until
            && !stopping
        {
            let message = "the container has terminated; waiting for the kubelet to report the reason".into();
            return StepObservation::Running { since: terminated.started_at, message };
        }
        // If the container of a stopped step fails by itself, its exit code is more useful than a timeout.
        let failed_by_itself = stopping && !terminated.has_succeeded && !terminated.was_killed();
        // The operator deletes a pod that doesn't stop in time.
        let was_stopped = stopping && pod.deletion_timestamp.is_some() && pod.active_deadline_seconds == Some(1);
        let timed_out = !failed_by_itself && (was_stopped || !matches!(deadline, Deadline::NotReached));
        let mut result = main_container_result(pod, &terminated, timed_out);
        if let Some(failure) = result.failure.as_mut().filter(|it| it.reason == Reason::Timeout)
            && stopping
            && pod.active_deadline_seconds != Some(1)
        {
            // The original deadline has ended the pod, so the engine must not ignore the failure.
            failure.reason = Reason::DeadlineExceeded;
        }
        return StepObservation::Finished(with_pod(pod, result));
    }
    if let Some(failure) = pod_result(pod).filter(|_| !is_ending(pod)) {
        return StepObservation::Finished(with_pod(pod, failure));
    }
    match &pod.main_container {
        Some(ContainerSummary { state: ContainerState::Running { since }, is_ready: false, .. })
            if pod.deletion_timestamp.is_none() =>
        {
            StepObservation::NotReady { since: *since, message: "the readiness probe has not succeeded yet".into() }
        }
        Some(ContainerSummary { state: ContainerState::Running { since }, .. }) => {
            let message =
                if pod.deletion_timestamp.is_some() { "the pod is being deleted".to_owned() } else { String::new() };
            StepObservation::Running { since: *since, message }
        }
        _ => evaluate_waiting_pod(pod, now),
    }
}

/// Returns whether the pod has exceeded its deadline while its container still runs. Its exit code and outputs will follow, and the
/// engine's timeouts limit the wait.
fn is_ending(pod: &PodSummary) -> bool {
    let runs = matches!(&pod.main_container, Some(ContainerSummary { state: ContainerState::Running { .. }, .. }));
    pod.reason == "DeadlineExceeded" && runs && !pod.is_deleted
}

struct Terminated<'a> {
    exit_code: i32,
    has_succeeded: bool,
    reason: &'a str,
    message: &'a str,
    started_at: Option<DateTime<Utc>>,
    finished_at: Option<DateTime<Utc>>,
}

impl<'a> Terminated<'a> {
    fn from_main_container(pod: &'a PodSummary, accepted: &[i32]) -> Option<Self> {
        match &pod.main_container.as_ref()?.state {
            ContainerState::Terminated { exit_code, reason, message, started_at, finished_at } => Some(Self {
                exit_code: *exit_code,
                has_succeeded: *exit_code == 0 || accepted.contains(exit_code) && reason == "Error",
                reason,
                message,
                started_at: *started_at,
                finished_at: *finished_at,
            }),
            _ => None,
        }
    }

    /// Returns whether something else ended the container.
    fn was_killed(&self) -> bool {
        self.exit_code != 0 && (KILL_EXIT_CODES.contains(&self.exit_code) || self.reason == "ContainerStatusUnknown")
    }
}

/// Whether the deadline of the pod ended a container.
enum Deadline {
    NotReached,
    /// The container terminated at the deadline, but the kubelet has not reported the reason yet. Wait until this time.
    Unknown {
        until: DateTime<Utc>,
    },
    Reached,
}

fn with_pod(pod: &PodSummary, result: StepResult) -> StepResult {
    StepResult { pod: Some(pod.name.clone()), node: pod.node.clone(), ..result }
}

fn main_container_result(pod: &PodSummary, terminated: &Terminated<'_>, timed_out: bool) -> StepResult {
    let outputs = outputs_file::parse(terminated.message);
    let failure = main_container_failure(pod, terminated, timed_out, outputs.as_ref().err());
    let result = with_exit_code(failure.unwrap_or_else(StepResult::succeeded), terminated.exit_code);
    let outputs = outputs.unwrap_or_default();
    StepResult {
        has_unread_outputs: outputs_file::has_unread(terminated.message, &outputs),
        mentions: Some(outputs_file::mentioned_names(terminated.message).into()),
        outputs,
        running_at: terminated.started_at,
        finished_at: terminated.finished_at,
        ..result
    }
}

fn with_exit_code(mut result: StepResult, exit_code: i32) -> StepResult {
    result.exit_code = Some(exit_code);
    if let Some(failure) = &mut result.failure {
        failure.exit_code = Some(exit_code);
    }
    result
}

fn main_container_failure(
    pod: &PodSummary,
    terminated: &Terminated<'_>,
    timed_out: bool,
    bad_outputs: Option<&String>,
) -> Option<StepResult> {
    // A container that exited by itself before it was killed keeps its result.
    if terminated.was_killed() && terminated.reason == "OOMKilled" {
        return Some(StepResult::failed(Reason::OomKilled, "the container exceeded its memory limit"));
    }
    // A background step that was stopped at its deadline must not lose its outputs silently.
    if let Some(problem) = bad_outputs.filter(|_| timed_out && terminated.has_succeeded) {
        return Some(StepResult::failed(Reason::InvalidOutput, problem.clone()));
    }
    if timed_out {
        return Some(timeout_failure(pod));
    }
    // If the kubelet ends a pod, it sets a reason. A container that handles SIGTERM can then have any exit code.
    if let Some(failure) = disruption_failure(pod).filter(|_| terminated.was_killed() || !pod.reason.is_empty()) {
        return Some(failure);
    }
    if pod.deletion_timestamp.is_some_and(|_| ended_by_deletion(pod, terminated)) {
        return Some(deletion_failure(pod));
    }
    if terminated.has_succeeded {
        return bad_outputs.map(|problem| StepResult::failed(Reason::InvalidOutput, problem.clone()));
    }
    Some(match terminated.reason {
        "OOMKilled" => StepResult::failed(Reason::OomKilled, "the container exceeded its memory limit"),
        "ContainerStatusUnknown" => StepResult::transient(Reason::NodeLost, "the node could not find the container"),
        "StartError" | "ContainerCannotRun" => StepResult::failed(Reason::StartError, first_line(terminated.message)),
        _ => {
            let details = match outputs_file::parse(terminated.message).unwrap_or_default().get("message") {
                Some(OutputValue::Text(message)) if !message.trim().is_empty() => describe_message(message),
                _ => describe_message(terminated.message),
            };
            StepResult::failed(Reason::NonZeroExit, format!("exit code {}{details}", terminated.exit_code))
        }
    })
}

/// Compares the end of a container with the deadline of its pod.
///
/// The kubelet counts the deadline from the pod's start time, truncated to whole seconds. A container that was ended by the deadline
/// therefore has `finished - started >= deadline`. The kubelet stops the container first and reports the reason later.
fn deadline(pod: &PodSummary, terminated: &Terminated<'_>) -> Deadline {
    let is_reported = pod.reason == "DeadlineExceeded";
    let (Some(limit), Some(started), Some(finished)) =
        (pod.active_deadline_seconds, pod.started_at, terminated.finished_at)
    else {
        return if is_reported { Deadline::Reached } else { Deadline::NotReached };
    };
    if finished - started < TimeDelta::seconds(limit) {
        return Deadline::NotReached;
    }
    let deleted = pod.deletion_timestamp.is_some();
    if is_reported || (!deleted && (terminated.was_killed() || pod.is_deleted)) {
        return Deadline::Reached;
    }
    if deleted || matches!(pod.phase.as_str(), "Succeeded" | "Failed") {
        return Deadline::NotReached;
    }
    Deadline::Unknown { until: finished + PHASE_GRACE }
}

fn timeout_failure(pod: &PodSummary) -> StepResult {
    let limit = pod.active_deadline_seconds.map_or_else(String::new, |seconds| format!(" after {seconds} s"));
    StepResult::failed(Reason::Timeout, format!("the kubelet stopped the pod{limit} (activeDeadlineSeconds)"))
}

/// A container that terminated before the request to delete its pod exited by itself.
fn ended_by_deletion(pod: &PodSummary, terminated: &Terminated<'_>) -> bool {
    match (pod.deletion_requested_at(), terminated.finished_at) {
        (Some(requested), Some(finished)) => finished >= requested,
        _ => !terminated.has_succeeded,
    }
}

fn deletion_failure(pod: &PodSummary) -> StepResult {
    let when = if pod.main_container.is_some() { "while it was running" } else { "before it started" };
    disruption_failure(pod).unwrap_or_else(|| {
        StepResult::transient(Reason::PodDeleted, format!("the pod was deleted by another client {when}"))
    })
}

/// Returns why the whole pod was evicted, preempted or lost, if it was.
fn disruption_failure(pod: &PodSummary) -> Option<StepResult> {
    let message = |fallback: &str| if pod.message.is_empty() { fallback.to_owned() } else { pod.message.clone() };
    match pod.reason.as_str() {
        "Evicted" => return Some(StepResult::transient(Reason::Evicted, message("the node evicted the pod"))),
        "Preempting" | "Preempted" => {
            return Some(StepResult::transient(
                Reason::Preempted,
                message("the pod was preempted by a pod with higher priority"),
            ));
        }
        "NodeLost" => return Some(StepResult::transient(Reason::NodeLost, message("the node was lost"))),
        "Shutdown" | "NodeShutdown" | "Terminated" => {
            return Some(StepResult::transient(Reason::NodeShutdown, message("the node was shut down")));
        }
        "NodeAffinity" | "UnexpectedAdmissionError" => {
            return Some(StepResult::transient(Reason::NodeRefused, message("the node rejected the pod")));
        }
        reason if reason.starts_with("OutOf") => {
            return Some(StepResult::transient(
                Reason::NodeRefused,
                message("the node has insufficient resources for the pod"),
            ));
        }
        _ => {}
    }
    let target = pod.condition("DisruptionTarget").filter(|condition| condition.is_true)?;
    let message = || if target.message.is_empty() { target.reason.clone() } else { target.message.clone() };
    Some(match target.reason.as_str() {
        "PreemptionByScheduler" => StepResult::transient(Reason::Preempted, message()),
        "DeletionByTaintManager" | "DeletionByPodGC" => StepResult::transient(Reason::NodeLost, message()),
        _ => StepResult::transient(Reason::Evicted, message()),
    })
}

/// Returns the result of a pod that terminated without a status of its first container.
fn pod_result(pod: &PodSummary) -> Option<StepResult> {
    let failed_init = pod.init_containers.iter().find_map(|init| match &init.state {
        // A sidecar stops with its pod, so its exit code does not explain the failure.
        ContainerState::Terminated { exit_code, message, .. } if *exit_code != 0 && !init.is_sidecar => {
            Some((init, *exit_code, message))
        }
        _ => None,
    });
    if pod.phase == "Failed" || pod.is_deleted {
        if pod.reason == "DeadlineExceeded" {
            return Some(timeout_failure(pod));
        }
        if let Some(failure) = disruption_failure(pod) {
            return Some(failure);
        }
    }
    if let Some((init, exit_code, message)) = failed_init
        && (pod.phase == "Failed" || pod.is_deleted)
    {
        let details = describe_message(message);
        let result = StepResult::failed(
            Reason::InitContainerFailed,
            format!("init container {} failed with exit code {exit_code}{details}", init.name),
        );
        return Some(with_exit_code(result, exit_code));
    }
    if pod.is_deleted {
        return Some(deletion_failure(pod));
    }
    match pod.phase.as_str() {
        "Failed" => {
            let reason = if pod.reason.is_empty() { Reason::PodFailed } else { pod.reason.as_str().into() };
            Some(StepResult::transient(
                reason,
                if pod.message.is_empty() {
                    "the pod failed before its container terminated".to_owned()
                } else {
                    pod.message.clone()
                },
            ))
        }
        // Without a container status, the result is unknown.
        "Succeeded" => Some(StepResult::transient(Reason::NodeLost, "the pod terminated without a container status")),
        _ => None,
    }
}

fn evaluate_waiting_pod(pod: &PodSummary, now: DateTime<Utc>) -> StepObservation {
    let started_at = pod.started_at.or(pod.created_at).unwrap_or(now);
    let mut containers = pod.init_containers.iter().chain(&pod.main_container);
    let blocked = containers.find_map(|container| match &container.state {
        ContainerState::Waiting { reason, message }
            if !matches!(reason.as_str(), "" | "PodInitializing" | "ContainerCreating") =>
        {
            Some((container, waiting_reason(reason), message))
        }
        _ => None,
    });
    if let Some((container, reason, message)) = blocked {
        let mut message = first_line(message);
        if runs_operator_image(pod, container) {
            message = pull_secrets::explain(reason, &message);
        }
        let result = match reason {
            "InvalidImageName" | "ErrImageNeverPull" => Some(StepResult::failed(reason, message.clone())),
            "ImagePullBackOff" if now - started_at >= PULL_GRACE => {
                Some(StepResult::transient(reason, message.clone()))
            }
            "CreateContainerConfigError" | "CreateContainerError" | "RunContainerError"
                if now - started_at >= CONFIG_GRACE =>
            {
                Some(StepResult::failed(reason, message.clone()))
            }
            _ => None,
        };
        return result.map_or_else(
            || StepObservation::Pending { reason: reason.into(), message },
            |result| StepObservation::Finished(with_pod(pod, result)),
        );
    }
    let runs = |init: &&ContainerSummary| !init.is_sidecar && matches!(init.state, ContainerState::Running { .. });
    if let Some(init) = pod.init_containers.iter().find(runs) {
        return StepObservation::Pending {
            reason: Reason::Initializing,
            message: format!("init container {} is running", init.name),
        };
    }
    let unscheduled = pod.conditions.iter().find(|condition| condition.type_ == "PodScheduled" && !condition.is_true);
    match unscheduled {
        Some(condition) => {
            let message = soak_api::text::first_sentence(&condition.message).to_owned();
            StepObservation::Pending { reason: condition.reason.as_str().into(), message }
        }
        None if pod.node.is_none() => {
            StepObservation::Pending { reason: Reason::Unschedulable, message: "the pod is not scheduled yet".into() }
        }
        None => StepObservation::Pending { reason: Reason::Starting, message: String::new() },
    }
}

fn runs_operator_image(pod: &PodSummary, container: &ContainerSummary) -> bool {
    let has_script = pod.init_containers.iter().any(|init| init.name == INSTALL_CONTAINER);
    let is_generator = pod.worker.is_some() && !has_script && pod.main_container.as_ref() == Some(container);
    is_generator || [INSTALL_CONTAINER, ARTIFACTS_CONTAINER].contains(&container.name.as_str())
}

/// Returns one reason for all problems with a registry. The kubelet alternates between them, but runs compare the reasons of their cycles.
fn waiting_reason(reason: &str) -> &str {
    match reason {
        "ErrImagePull" | "RegistryUnavailable" | "ImageInspectError" => "ImagePullBackOff",
        reason => reason,
    }
}

/// Returns the time at which the state can change without an event of the pod.
pub(crate) fn next_check_at(pod: &PodSummary) -> Option<DateTime<Utc>> {
    if let Some(terminated) = Terminated::from_main_container(pod, &[]) {
        return match deadline(pod, &terminated) {
            Deadline::Unknown { until } => Some(until),
            _ => None,
        };
    }
    let started_at = pod.started_at.or(pod.created_at)?;
    pod.init_containers.iter().chain(&pod.main_container).find_map(|container| match &container.state {
        ContainerState::Waiting { reason, .. } => match waiting_reason(reason) {
            "ImagePullBackOff" => Some(started_at + PULL_GRACE),
            "CreateContainerConfigError" | "CreateContainerError" | "RunContainerError" => {
                Some(started_at + CONFIG_GRACE)
            }
            _ => None,
        },
        _ => None,
    })
}

/// Returns the last lines of a termination message as the end of a sentence. The last line of a log usually has the cause.
pub(crate) fn describe_message(text: &str) -> String {
    // The first line can lack its beginning. The redaction would not find the rest of a secret value.
    let is_cut = LOG_END_LENGTHS.contains(&text.len());
    let text = if is_cut { text.split_once('\n').map_or("", |(_, lines)| lines) } else { text };
    let (mut lines, mut bytes) = (Vec::new(), 0);
    for line in text.lines().rev().map(str::trim).filter(|line| !line.is_empty()).take(MAX_LINES) {
        bytes += line.len();
        if bytes > MAX_LINE_BYTES && !lines.is_empty() {
            break;
        }
        lines.push(line);
    }
    lines.reverse();
    if lines.is_empty() { String::new() } else { format!(": {}", lines.join("; ")) }
}

fn first_line(text: &str) -> String {
    text.trim().lines().next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests;
