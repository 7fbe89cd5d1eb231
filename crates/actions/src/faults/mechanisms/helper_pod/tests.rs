use super::*;
use soak_api::status::injection::ObjectRef;

fn identity() -> InjectionIdentity {
    InjectionIdentity {
        name: "pause".into(),
        namespace: "team".into(),
        uid: "u-1".into(),
        service_account: "soak".into(),
    }
}

fn task(arguments: &[&str], one_shot: bool) -> HelperTask {
    HelperTask {
        pod: ObjectRef { namespace: "helpers".into(), name: "soak-helper-u-0".into(), ..ObjectRef::default() },
        node: "node-1".into(),
        container_id: "containerd://abc".into(),
        arguments: arguments.iter().map(|it| (*it).to_owned()).collect(),
        one_shot,
    }
}

fn helper_manifest(task: &HelperTask, command: HelperCommand) -> Value {
    let settings = HelperSettings {
        namespace: "helpers".into(),
        service_account: "helper".into(),
        image: "localhost/soak-operator:dev".into(),
        pull_secrets: Vec::new(),
    };
    let now = DateTime::from_timestamp(1_700_000_000, 0).unwrap();
    let (injection, duration) = (identity(), Some(TimeDelta::seconds(20)));
    let (start_deadline, deadline) = (now + TimeDelta::seconds(45), now + TimeDelta::seconds(80));
    manifest(
        &settings,
        &HelperPodSpec {
            task,
            command,
            pod_uid: "p-1",
            injection: &injection,
            now,
            start_deadline,
            deadline,
            duration,
        },
    )
}

fn parse_command(arguments: &Value) -> soak_helper::NodeHelper {
    match soak_helper::parse_command(arguments).unwrap() {
        soak_helper::Command::NodeHelper(helper) => helper,
        _ => panic!("expected the node helper"),
    }
}

#[test]
fn helper_command_is_valid_for_operator_binary() {
    for arguments in [
        &["pause"][..],
        &["signal", "kill"],
        &["cut", "--address", "10.0.0.7", "--address", "fd00::/64"],
        &["cut", "--all", "--except", "10.88.0.1"],
        &["dns", "--server", "10.96.0.10"],
        &["dns"],
    ] {
        let one_shot = arguments[0] == "signal";
        let task = task(arguments, one_shot);
        let pod = helper_manifest(&task, HelperCommand::Inject);
        let container = &pod["spec"]["containers"][0];
        let inject = parse_command(&container["command"]);
        assert_eq!((inject.act, inject.pod.as_str()), (soak_helper::HelperMode::Make, "p-1"));
        assert_eq!(inject.until.unwrap().timestamp(), 1_700_000_080);
        assert_eq!(inject.duration_ms, (!one_shot).then_some(20_000));
        if one_shot {
            assert!(container["readinessProbe"].is_null());
        } else {
            let check = parse_command(&container["readinessProbe"]["exec"]["command"]);
            assert_eq!(
                (check.act, &check.action, &check.key),
                (soak_helper::HelperMode::Check, &inject.action, &inject.key)
            );
        }
        let revert = parse_command(&helper_manifest(&task, HelperCommand::Revert)["spec"]["containers"][0]["command"]);
        assert_eq!(
            (revert.act, &revert.action, &revert.key),
            (soak_helper::HelperMode::Undo, &inject.action, &inject.key)
        );
    }
}

#[test]
fn journal_arguments_can_not_select_another_container() {
    let task = task(&["pause", "--container", "other"], false);
    let arguments = helper_manifest(&task, HelperCommand::Inject)["spec"]["containers"][0]["command"].clone();
    assert!(soak_helper::parse_command(&arguments).is_err());
}

/// The kubelet of a node can request tokens for the service accounts of its pods.
#[test]
fn node_of_helper_pod_can_not_create_pods() {
    for command in [HelperCommand::Inject, HelperCommand::Revert] {
        let pod = helper_manifest(&task(&["pause"], false), command);
        assert!(!pod.to_string().contains(r#""serviceAccountName""#), "{pod}");
    }
}

#[test]
fn helper_pod_ends_without_operator() {
    let inject = helper_manifest(&task(&["pause"], false), HelperCommand::Inject);
    assert_eq!(inject["spec"]["activeDeadlineSeconds"], 110);
    assert_eq!(inject["spec"]["restartPolicy"], "Never");
    let revert = helper_manifest(&task(&["pause"], false), HelperCommand::Revert);
    assert_eq!(
        (&revert["metadata"]["name"], &revert["spec"]["activeDeadlineSeconds"]),
        (&json!("soak-helper-u-0-undo"), &json!(60))
    );
}

fn pod(status: &Value) -> Pod {
    serde_json::from_value(json!({"metadata": {"name": "h"}, "status": status})).unwrap()
}

fn terminated(code: i32) -> Pod {
    pod(&json!({"phase": "Failed", "containerStatuses": [{
        "name": "helper", "ready": false, "image": "", "imageID": "", "restartCount": 0,
        "state": {"terminated": {"exitCode": code, "message": "x\n"}},
    }]}))
}

#[test]
fn helper_exit_code_determines_result() {
    assert_eq!(evaluate_pod(&terminated(0)), HelperPodState::Exited(HelperExit::Succeeded));
    assert_eq!(evaluate_pod(&terminated(5)), HelperPodState::Exited(HelperExit::Interrupted));
    assert_eq!(evaluate_pod(&terminated(3)), HelperPodState::Exited(HelperExit::TargetMissing));
    assert_eq!(
        evaluate_pod(&terminated(4)),
        HelperPodState::Exited(HelperExit::NotStarted("the helper did not inject the fault: x".into()))
    );
    for code in [1, 137, 101] {
        assert!(matches!(evaluate_pod(&terminated(code)), HelperPodState::Exited(HelperExit::Unknown(_))), "{code}");
    }
    let evicted = pod(&json!({"phase": "Failed", "reason": "Evicted", "message": "the node was low on memory",
        "containerStatuses": [{"name": "helper", "state": {"running": {}}}]}));
    assert!(
        matches!(evaluate_pod(&evicted), HelperPodState::Exited(HelperExit::Unknown(message)) if message.contains("low on memory"))
    );
}

#[test]
fn added_container_does_not_decide_result_of_helper() {
    let mut pod = terminated(4);
    let statuses = pod.status.as_mut().unwrap().container_statuses.as_mut().unwrap();
    let mut proxy = terminated(0).status.unwrap().container_statuses.unwrap().remove(0);
    proxy.name = "a-proxy".into();
    statuses.insert(0, proxy);
    assert!(matches!(evaluate_pod(&pod), HelperPodState::Exited(HelperExit::NotStarted(_))));
}

#[test]
fn fault_is_active_while_helper_pod_is_ready() {
    let with = |ready: bool, state: Value| {
        pod(&json!({
            "phase": "Running", "conditions": [{"type": "Ready", "status": if ready { "True" } else { "False" }}],
            "containerStatuses": [{"name": "helper", "ready": ready, "image": "", "imageID": "", "restartCount": 0, "state": state}],
        }))
    };
    assert_eq!(evaluate_pod(&with(true, json!({"running": {}}))), HelperPodState::Active);
    assert!(matches!(evaluate_pod(&with(false, json!({"running": {}}))), HelperPodState::Pending { .. }));
    let pulling = with(false, json!({"waiting": {"reason": "ErrImagePull", "message": "no such image"}}));
    assert_eq!(
        evaluate_pod(&pulling),
        HelperPodState::Pending {
            message: format!("helper pod h: ErrImagePull: {}", pull_secrets::explain("ErrImagePull", "no such image"))
        }
    );
    assert!(matches!(evaluate_pod(&pod(&json!({"phase": "Pending"}))), HelperPodState::Pending { .. }));
}

#[test]
fn helper_whose_container_never_started_has_injected_nothing() {
    let never_ran =
        |status: Value| matches!(evaluate_pod(&pod(&status)), HelperPodState::Exited(HelperExit::NeverRan(_)));
    for reason in ["OutOfpods", "OutOfcpu", "NodeAffinity", "UnexpectedAdmissionError", "Evicted", "NodeShutdown"] {
        assert!(never_ran(json!({"phase": "Failed", "reason": reason})), "{reason}");
    }
    let unknown = json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}});
    for (mut container, expected) in [
        (json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}}), true),
        (json!({"state": unknown}), true),
        (json!({"state": {"terminated": {"exitCode": 128, "reason": "StartError"}}, "containerID": "c"}), true),
        (json!({"state": unknown, "containerID": "c"}), false),
        (json!({"state": unknown, "lastState": unknown}), false),
        (json!({"state": {"waiting": {}}, "restartCount": 1}), false),
        (json!({"state": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}), false),
    ] {
        container["name"] = json!("helper");
        assert_eq!(never_ran(json!({"phase": "Failed", "containerStatuses": [container]})), expected, "{container}");
    }
}
