//! Pods in the states that the kubelet reports, and what they mean for the step.

use serde_json::{Value, json};

use super::*;
use soak_net::cluster::pod_summary::WatchedPod;

/// Returns a pod that started at 00:00:00.
fn watched_pod(status: &Value, deadline_seconds: i64) -> WatchedPod {
    let mut pod: WatchedPod = serde_json::from_value(json!({
        "metadata": {"name": "p", "namespace": "n", "uid": "1", "labels": {"soak.dev/run-uid": "u"},
            "ownerReferences": [{"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "name": "r", "uid": "u", "controller": true}]},
        "spec": {"containers": [{"name": "main"}, {"name": "sidecar"}], "nodeName": "node-1", "activeDeadlineSeconds": deadline_seconds},
        "status": *status,
    }))
    .unwrap();
    pod.status.start_time = serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    pod
}

/// Returns a pod that started at 00:00:00 and has a deadline of 60 s.
fn pod(status: &Value, deletion: Option<&str>) -> PodSummary {
    let mut pod = watched_pod(status, 60);
    if let Some(at) = deletion {
        pod.metadata.deletion_timestamp = serde_json::from_value(json!(at)).unwrap();
        pod.metadata.deletion_grace_period_seconds = Some(30);
    }
    PodSummary::from_pod(pod, false).unwrap()
}

fn main_state(state: &Value) -> Value {
    json!({"phase": "Running", "containerStatuses": [
        {"name": "main", "state": state, "ready": true, "restartCount": 0, "image": "", "imageID": ""},
        {"name": "sidecar", "state": {"running": {}}, "ready": true, "restartCount": 0, "image": "", "imageID": ""}]})
}

fn terminated(exit_code: i32, reason: &str, message: &str, second: u32) -> Value {
    main_state(&json!({"terminated": {"exitCode": exit_code, "reason": reason, "message": message,
        "startedAt": "2026-01-01T00:00:01Z", "finishedAt": format!("2026-01-01T00:0{}:{:02}Z", second / 60, second % 60)}}))
}

fn at(second: i64) -> DateTime<Utc> {
    "2026-01-01T00:00:00Z".parse::<DateTime<Utc>>().unwrap() + TimeDelta::seconds(second)
}

/// Sets the phase and the reason of a pod, as the kubelet does at the end.
fn with_phase(mut status: Value, phase: &str, reason: &str) -> Value {
    status["phase"] = json!(phase);
    status["reason"] = json!(reason);
    status
}

fn evaluate(pod: &PodSummary, now: DateTime<Utc>) -> StepObservation {
    super::evaluate(pod, &[], false, now)
}

fn failure(observation: StepObservation) -> (String, bool) {
    match observation {
        StepObservation::Finished(result) => result
            .failure
            .map_or_else(|| ("Succeeded".into(), false), |failure| (failure.reason.into(), failure.transient)),
        other => (format!("{other:?}"), false),
    }
}

/// The API server of a tenant can return any number. A panic would prevent that the run is ever deleted.
#[test]
fn longest_durations_do_not_panic() {
    let mut pod = watched_pod(&terminated(0, "Completed", "", 10), i64::MAX);
    pod.metadata.deletion_timestamp = serde_json::from_value(json!("2026-01-01T00:00:05Z")).unwrap();
    pod.metadata.deletion_grace_period_seconds = Some(i64::MAX);
    let pod = PodSummary::from_pod(pod, false).unwrap();
    assert_eq!(failure(evaluate(&pod, at(10))), ("PodDeleted".into(), true));
}

#[test]
fn step_ends_with_first_container_while_sidecar_runs() {
    let StepObservation::Finished(result) = evaluate(&pod(&terminated(0, "Completed", "{\"n\": 1}", 5), None), at(9))
    else {
        unreachable!()
    };
    assert_eq!(result.failure, None);
    assert_eq!((result.exit_code, result.node.as_deref(), result.outputs.len()), (Some(0), Some("node-1"), 1));
    assert_eq!((result.running_at, result.finished_at), (Some(at(1)), Some(at(5))));
}

#[test]
fn each_container_termination_has_its_reason() {
    for (status, deletion, expected, description) in [
        (terminated(3, "Error", "no leader\nmore", 5), None, ("NonZeroExit", false), "exited by itself"),
        (terminated(137, "OOMKilled", "", 5), None, ("OOMKilled", false), "out of memory"),
        (terminated(137, "Error", "", 61), None, ("Timeout", false), "killed at the deadline, without a reason yet"),
        (
            terminated(143, "Error", "", 20),
            None,
            ("NonZeroExit", false),
            "killed by its own process, before the deadline",
        ),
        (terminated(143, "Error", "", 20), Some("2026-01-01T00:00:49Z"), ("PodDeleted", true), "ended by the deletion"),
        (
            terminated(0, "Completed", "", 20),
            Some("2026-01-01T00:00:49Z"),
            ("PodDeleted", true),
            "exited after the request to delete it",
        ),
        (
            terminated(0, "Completed", "", 10),
            Some("2026-01-01T00:00:49Z"),
            ("Succeeded", false),
            "exited before the deletion",
        ),
        (
            terminated(0, "Completed", "{\"n\": []}", 10),
            None,
            ("InvalidOutput", false),
            "invalid outputs fail the step",
        ),
        (terminated(128, "StartError", "exec: not found", 1), None, ("StartError", false), "unknown command"),
        (terminated(137, "ContainerStatusUnknown", "", 1), None, ("NodeLost", true), "lost by the node"),
    ] {
        assert_eq!(
            failure(evaluate(&pod(&status, deletion), at(70))),
            (expected.0.to_owned(), expected.1),
            "{description}"
        );
    }
}

#[test]
fn container_that_ends_at_deadline_timed_out_with_any_exit_code() {
    const EXCEEDED: &str = "DeadlineExceeded";
    for (exit_code, second, phase, reason, expected, description) in [
        (0, 60, "Failed", EXCEEDED, "Timeout", "stopped by the kubelet, exited successfully"),
        (3, 61, "Failed", EXCEEDED, "Timeout", "stopped by the kubelet, exited with an error"),
        (143, 60, "Running", "", "Timeout", "killed, so the reason is certain"),
        (0, 59, "Failed", EXCEEDED, "Succeeded", "exited before the deadline"),
        (3, 59, "Failed", EXCEEDED, "NonZeroExit", "failed before the deadline"),
        (0, 60, "Succeeded", "", "Succeeded", "the kubelet reports no exceeded deadline"),
        (3, 60, "Failed", "", "NonZeroExit", "the kubelet reports no exceeded deadline"),
    ] {
        let pod = pod(&with_phase(terminated(exit_code, "Error", "", second), phase, reason), None);
        assert_eq!(failure(evaluate(&pod, at(61))).0, expected, "{description}");
    }
    let invalid = terminated(0, "Completed", "{\"n\": []}", 60);
    assert_eq!(
        failure(evaluate(&pod(&invalid, None), at(60) + PHASE_GRACE)).0,
        "InvalidOutput",
        "a stopped step reports invalid outputs"
    );
}

#[test]
fn termination_at_deadline_is_evaluated_after_pod_phase_or_grace_period() {
    let ended = terminated(0, "Completed", "{\"n\": 1}", 60);
    let pending = pod(&ended, None);
    let StepObservation::Running { since, message } = evaluate(&pending, at(61)) else { unreachable!() };
    assert_eq!(
        (since, message.as_str()),
        (Some(at(1)), "the container has terminated; waiting for the kubelet to report the reason")
    );
    assert_eq!(next_check_at(&pending), Some(at(60) + PHASE_GRACE));

    let StepObservation::Finished(result) = evaluate(&pending, at(60) + PHASE_GRACE) else { unreachable!() };
    assert_eq!((result.exit_code, result.outputs.len()), (Some(0), 1), "the outputs are kept");
    assert_eq!(failure(StepObservation::Finished(result)).0, "Timeout");

    let StepObservation::Finished(stopped) = super::evaluate(&pending, &[], true, at(61)) else {
        unreachable!("the result is known")
    };
    assert_eq!((stopped.exit_code, stopped.outputs.len()), (Some(0), 1));

    let failed = pod(&terminated(5, "Error", "", 60), None);
    let StepObservation::Finished(result) = super::evaluate(&failed, &[], true, at(61)) else { unreachable!() };
    assert_eq!(result.failure.unwrap().message, "exit code 5", "the deadline was only used to stop the step");

    let mut deleted = pending;
    deleted.is_deleted = true;
    assert_eq!(failure(evaluate(&deleted, at(61))).0, "Timeout", "no further status will follow");
    assert_eq!(next_check_at(&pod(&with_phase(ended, "Failed", "DeadlineExceeded"), None)), None);
}

#[test]
fn pod_past_deadline_ends_with_its_container() {
    let status = with_phase(
        main_state(&json!({"running": {"startedAt": "2026-01-01T00:00:01Z"}})),
        "Failed",
        "DeadlineExceeded",
    );
    let mut pod = pod(&status, None);
    assert!(matches!(evaluate(&pod, at(61)), StepObservation::Running { .. }), "the outputs are not available yet");
    pod.is_deleted = true;
    assert_eq!(failure(evaluate(&pod, at(61))).0, "Timeout", "the outputs are lost");
}

#[test]
fn each_pod_failure_has_its_reason() {
    for (status, expected) in [
        (
            json!({"phase": "Failed", "reason": "Evicted", "message": "The node was low on resource: memory."}),
            ("Evicted", true),
        ),
        (json!({"phase": "Failed", "reason": "DeadlineExceeded"}), ("Timeout", false)),
        (json!({"phase": "Failed", "reason": "OutOfcpu"}), ("NodeRefused", true)),
        (
            json!({"phase": "Failed", "reason": "Terminated", "message": "Pod was terminated in response to imminent node shutdown."}),
            ("NodeShutdown", true),
        ),
        (
            json!({"phase": "Failed", "conditions": [{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}]}),
            ("Preempted", true),
        ),
        (
            json!({"phase": "Failed", "conditions": [{"type": "DisruptionTarget", "status": "True", "reason": "DeletionByTaintManager"}]}),
            ("NodeLost", true),
        ),
        (
            json!({"phase": "Failed", "initContainerStatuses": [{"name": "init", "state": {"terminated": {"exitCode": 2}}, "ready": false, "restartCount": 0, "image": "", "imageID": ""}]}),
            ("InitContainerFailed", false),
        ),
    ] {
        assert_eq!(failure(evaluate(&pod(&status, None), at(5))), (expected.0.to_owned(), expected.1), "{status}");
    }
    let mut deleted = pod(&main_state(&json!({"running": {}})), None);
    deleted.is_deleted = true;
    assert_eq!(failure(evaluate(&deleted, at(5))), ("PodDeleted".into(), true));
}

#[test]
fn only_pull_of_operator_image_names_chart_value() {
    let names_value = |pod: &PodSummary| matches!(evaluate(pod, at(10)), StepObservation::Pending { message, .. } if message.contains("helperImagePullSecrets"));
    let step = pod(&main_state(&json!({"waiting": {"reason": "ErrImagePull", "message": "denied"}})), None);
    let generator = PodSummary { worker: Some((1, 1)), ..step.clone() };
    let install = ContainerSummary { name: INSTALL_CONTAINER.into(), ..step.main_container.clone().unwrap() };
    let installed = ContainerSummary { state: ContainerState::Running { since: None }, ..install.clone() };
    let script = |init| PodSummary { init_containers: Box::new([init]), ..generator.clone() };
    assert!(names_value(&generator) && names_value(&script(install)));
    assert!(!names_value(&step) && !names_value(&script(installed)));
}

#[test]
fn image_pull_error_fails_step_after_grace_period() {
    for reason in ["ErrImagePull", "ImagePullBackOff"] {
        let pulling = pod(&main_state(&json!({"waiting": {"reason": reason, "message": "no such image"}})), None);
        assert!(
            matches!(evaluate(&pulling, at(10)), StepObservation::Pending { reason, .. } if reason == "ImagePullBackOff")
        );
        assert_eq!(next_check_at(&pulling), Some(at(30)));
        assert_eq!(failure(evaluate(&pulling, at(30))), ("ImagePullBackOff".into(), true));
    }
    let invalid = pod(&main_state(&json!({"waiting": {"reason": "InvalidImageName"}})), None);
    assert_eq!(failure(evaluate(&invalid, at(1))), ("InvalidImageName".into(), false));
    let config = pod(
        &main_state(
            &json!({"waiting": {"reason": "CreateContainerConfigError", "message": "configmap \"x\" not found"}}),
        ),
        None,
    );
    assert!(matches!(evaluate(&config, at(3)), StepObservation::Pending { .. }));
    assert_eq!(failure(evaluate(&config, at(15))), ("CreateContainerConfigError".into(), false));
}

#[test]
fn sidecar_neither_delays_nor_fails_step() {
    let evaluate_sidecar = |phase: &str, state: Value| {
        let mut pod = pod(
            &json!({"phase": phase, "initContainerStatuses": [{"name": "soak-artifacts", "state": state, "ready": true, "restartCount": 0, "image": "", "imageID": ""}]}),
            None,
        );
        pod.init_containers[0].is_sidecar = true;
        evaluate(&pod, at(5))
    };
    let StepObservation::Pending { reason, .. } = evaluate_sidecar("Pending", json!({"running": {}})) else {
        unreachable!()
    };
    assert_eq!(reason, "Starting");
    assert_eq!(
        failure(evaluate_sidecar("Failed", json!({"terminated": {"exitCode": 137}}))),
        ("PodFailed".into(), true)
    );
}

#[test]
fn pending_pod_reports_reason() {
    let unschedulable = json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/1 nodes are available"}]});
    let StepObservation::Pending { reason, message } = evaluate(&pod(&unschedulable, None), at(100)) else {
        unreachable!()
    };
    assert_eq!((reason.as_str(), message.as_str()), ("Unschedulable", "0/1 nodes are available"));
    let running = pod(&main_state(&json!({"running": {"startedAt": "2026-01-01T00:00:02Z"}})), None);
    assert!(matches!(evaluate(&running, at(9)), StepObservation::Running { since: Some(since), .. } if since == at(2)));
}

#[test]
fn failure_message_has_last_lines_of_termination_message() {
    let message = |text: &str| match evaluate(&pod(&terminated(1, "Error", text, 5), None), at(9)) {
        StepObservation::Finished(result) => result.failure.unwrap().message,
        other => panic!("{other:?}"),
    };
    assert_eq!(message(""), "exit code 1");
    assert_eq!(message("no leader\n"), "exit code 1: no leader");
    assert_eq!(message(r#"{"members": 3, "message": "no leader"}"#), "exit code 1: no leader");
    let log = "starting\n  File \"a.py\", line 3\n    main()\n\nValueError: no leader\n";
    assert_eq!(message(log), "exit code 1: File \"a.py\", line 3; main(); ValueError: no leader");
    let log = "{\"level\": \"info\"}\n{\"level\": \"error\", \"msg\": \"no leader\"}\n";
    assert!(message(log).ends_with("\"no leader\"}"), "{}", message(log));
    let first_line = "x".repeat(190);
    assert_eq!(message(&format!("{first_line}\nno leader of the group")), "exit code 1: no leader of the group");
}

/// Redaction doesn't find a secret value without its beginning.
#[test]
fn incomplete_first_line_of_log_is_omitted() {
    for (text, expected) in [
        (format!("cret-value\nno leader{}", " ".repeat(2_028)), ": no leader"),
        (format!("cret-value{}", " ".repeat(2_038)), ""),
        (format!("\u{fffd}\u{fffd}\u{fffd}cret-value{}\nno leader", "x".repeat(2_025)), ": no leader"),
        ("complete\nno leader".to_owned(), ": complete; no leader"),
    ] {
        assert_eq!(describe_message(&text), expected, "{}", text.len());
    }
}

#[test]
fn running_container_is_not_ready_until_its_probe_succeeds() {
    let mut status = main_state(&json!({"running": {"startedAt": "2026-01-01T00:00:02Z"}}));
    assert!(matches!(evaluate(&pod(&status, None), at(9)), StepObservation::Running { .. }));
    status["containerStatuses"][0]["ready"] = json!(false);
    let observation = evaluate(&pod(&status, None), at(9));
    assert!(matches!(observation, StepObservation::NotReady { since: Some(since), .. } if since == at(2)));
}

#[test]
fn evicted_container_that_handles_sigterm_fails_transiently() {
    for (exit_code, reason) in [(0, "Completed"), (1, "Error")] {
        let status = with_phase(terminated(exit_code, reason, "", 10), "Failed", "Evicted");
        assert_eq!(failure(evaluate(&pod(&status, None), at(10))), ("Evicted".into(), true));
    }
}

#[test]
fn stopped_pod_that_had_exceeded_its_deadline_has_other_reason() {
    for (deadline, expected) in [(1, "Timeout"), (4, "DeadlineExceeded")] {
        let pod = PodSummary::from_pod(watched_pod(&terminated(143, "Error", "", 20), deadline), false).unwrap();
        assert_eq!(failure(super::evaluate(&pod, &[], true, at(21))).0, expected);
    }
}
