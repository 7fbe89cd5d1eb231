//! Failing pods: the record contains the reason, and no run waits forever.

use std::fs;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, EvictParams, ListParams, PostParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, phase, script, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase};

/// Returns a pod step with further fields in the spec of its template. `container` has fields of the container.
fn script_with(text: &str, fields: &Value) -> Value {
    let mut pod = script(text);
    let spec = pod["template"]["spec"].as_object_mut().unwrap();
    for (field, value) in fields.as_object().unwrap() {
        if field == "container" {
            let container = spec["containers"][0].as_object_mut().unwrap();
            container.extend(value.as_object().unwrap().clone());
        } else {
            spec.insert(field.clone(), value.clone());
        }
    }
    pod
}

/// Returns a run of one cycle with one step.
fn single_step(step: Value) -> Value {
    let mut step = step;
    step["name"] = json!("one");
    json!({"phases": [{"name": "work", "steps": [step]}]})
}

/// Waits until a run has finished, and returns its phase and the record of its only step.
async fn finished_step(namespace: &Namespace, name: &str) -> (RunPhase, Value) {
    let run = namespace.wait_until_finished(name).await;
    let record = namespace.records(&run, "cycle").await.remove(0);
    (run.status.unwrap().phase, record["phases"][0]["steps"][0].clone())
}

async fn wait_until_pods_deleted(namespace: &Namespace) {
    wait_for("the deletion of all pods", || async {
        namespace.pods().list(&ListParams::default()).await.ok()?.items.is_empty().then_some(())
    })
    .await;
}

async fn pod_of(namespace: &Namespace, run: &SoakRun, phase: &str) -> Pod {
    let selector = ListParams::default().labels(&format!("soak.dev/run-uid={}", run.uid().unwrap()));
    wait_for("the run's pod", || async {
        let pods = namespace.pods().list(&selector).await.ok()?;
        pods.items.into_iter().find(|pod| pod.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some(phase)))
    })
    .await
}

/// Name, step, and expected record: reason, whether the failure is transient, exit code, and a part of the message.
type Case = (&'static str, Value, &'static str, bool, Option<i32>, &'static str);

#[tokio::test]
async fn failed_pods_have_specific_reasons() {
    let namespace = Namespace::create("pods").await;
    let _operator = Operator::start(&namespace);
    let cases: Vec<Case> = vec![
        ("exit", json!({"pod": script("echo first; echo last; exit 3")}), "NonZeroExit", false, Some(3), "exit code 3"),
        (
            "hang",
            json!({"timeout": "2s", "pod": script("trap 'exit 0' TERM; while true; do sleep 0.1; done")}),
            "Timeout",
            false,
            None,
            "had not finished after 2s",
        ),
        (
            "oom",
            json!({"pod": script_with("head -c 200m /dev/zero | tail -c 190m > /dev/null; exec tail -c 190m /dev/zero", &json!({
                "container": {"resources": {"limits": {"memory": "32Mi"}}},
            }))}),
            "OOMKilled",
            false,
            Some(137),
            "exceeded its memory limit",
        ),
        (
            "unschedulable",
            json!({"pendingTimeout": "20s", "pod": script_with("true", &json!({"nodeSelector": {"soak.dev/no-such": "node"}}))}),
            "Unschedulable",
            true,
            None,
            "was not running after 20s",
        ),
        (
            "never-pulled",
            json!({"pod": {"image": "localhost/missing:1", "template": {"spec": {"containers": [{"name": "step", "imagePullPolicy": "Never"}]}}}}),
            "ErrImageNeverPull",
            false,
            None,
            "localhost/missing:1",
        ),
        (
            "no-secret",
            json!({"pod": script_with("true", &json!({"container": {"env": [
                {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "no-such-secret", "key": "token"}}},
            ]}}))}),
            "CreateContainerConfigError",
            false,
            None,
            "no-such-secret",
        ),
        (
            "init",
            json!({"pod": script_with("true", &json!({"initContainers": [
                {"name": "before", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", "exit 7"]},
            ]}))}),
            "InitContainerFailed",
            false,
            Some(7),
            "init container before failed with exit code 7",
        ),
        (
            "outputs",
            json!({"pod": script("echo '{\"answer\": ' > /dev/termination-log")}),
            "InvalidOutput",
            false,
            Some(0),
            "",
        ),
        (
            "no-program",
            json!({"pod": {"image": "localhost/busybox:1", "command": ["/no/such/program"], "template": {"spec": {"containers": [{"name": "step", "imagePullPolicy": "Never"}]}}}}),
            "StartError",
            false,
            Some(128),
            "/no/such/program",
        ),
        (
            "stubborn",
            json!({"timeout": "1s", "pod": script("trap '' TERM; while true; do sleep 0.1; done")}),
            "Timeout",
            false,
            Some(137),
            "",
        ),
    ];
    join_all(cases.iter().map(|(name, step, ..)| namespace.create_run(name, single_step(step.clone())))).await;
    for (name, _, reason, transient, exit_code, message) in &cases {
        let (phase, step) = finished_step(&namespace, name).await;
        assert_eq!(phase, RunPhase::Failed, "{name}");
        assert_eq!((&step["reason"], &step["transient"]), (&json!(reason), &json!(transient)), "{name}: {step:#}");
        assert!(step["message"].as_str().unwrap().contains(message), "{name}: {step:#}");
        if let Some(exit_code) = exit_code {
            assert_eq!(step["exitCode"], *exit_code, "{name}: {step:#}");
        }
        if *name == "exit" {
            assert_eq!(step["log"]["text"], "first\nlast\n", "{step:#}");
        }
    }
    wait_until_pods_deleted(&namespace).await;
    namespace.delete().await;
}

#[tokio::test]
async fn image_pull_failure_is_reported_and_ends_step() {
    let namespace = Namespace::create("pods").await;
    let _operator = Operator::start(&namespace);
    // No registry listens on this port.
    namespace
        .create_run("pull", single_step(json!({"pod": {"image": "127.0.0.1:9/no/image:1", "command": ["true"]}})))
        .await;
    let run = namespace
        .wait_until("pull", "reported the image", |run| {
            run.status
                .as_ref()
                .is_some_and(|status| serde_json::to_string(status).unwrap().contains("127.0.0.1:9/no/image:1"))
        })
        .await;
    assert_eq!(run.status.unwrap().phase, RunPhase::Running, "the status has the cause while the step is pending");
    let (phase, step) = finished_step(&namespace, "pull").await;
    assert_eq!(phase, RunPhase::Failed);
    assert_eq!((&step["reason"], &step["transient"]), (&json!("ImagePullBackOff"), &json!(true)), "{step:#}");
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_and_evicted_pods_are_transient_failures() {
    let namespace = Namespace::create("pods").await;
    let _operator = Operator::start(&namespace);
    let busy = script("trap 'exit 143' TERM; [ $SOAK_STEP_ATTEMPT != 1 ] || for i in $(seq 6000); do sleep 0.1; done");
    let spec =
        single_step(json!({"pod": busy, "retry": {"limit": 1, "backoff": "100ms", "when": "failure.transient"}}));
    let evicted = namespace.create_run("evicted", spec.clone()).await;
    let deleted = namespace.create_run("deleted", spec.clone()).await;
    let forced = namespace.create_run("forced", spec).await;

    let pod = pod_of(&namespace, &evicted, "Running").await;
    namespace.pods().evict(&pod.name_any(), &EvictParams::default()).await.unwrap();
    let pod = pod_of(&namespace, &deleted, "Running").await;
    namespace.pods().delete(&pod.name_any(), &DeleteParams::default()).await.unwrap();
    let pod = pod_of(&namespace, &forced, "Running").await;
    namespace.pods().delete(&pod.name_any(), &DeleteParams::default().grace_period(0)).await.unwrap();

    for (name, reason) in [("evicted", "Evicted"), ("deleted", "PodDeleted"), ("forced", "PodDeleted")] {
        let (phase, step) = finished_step(&namespace, name).await;
        // On a busy machine, the operator can lose further attempts before it creates their pods.
        assert!(phase == RunPhase::Succeeded && step["attempts"].as_u64() > Some(1), "{name}: {step:#}");
        let previous = &step["previousAttempts"][0];
        assert_eq!((&previous["reason"], &previous["transient"]), (&json!(reason), &json!(true)), "{name}: {step:#}");
        assert_ne!(previous["pod"], step["pod"], "{name}: each attempt has a new pod");
    }
    wait_until_pods_deleted(&namespace).await;
    namespace.delete().await;
}

#[tokio::test]
async fn rare_large_log_keeps_last_lines_and_uses_little_memory() {
    let namespace = Namespace::create("pods").await;
    let operator = Operator::start(&namespace);
    let line = "x".repeat(99);
    let text = format!("yes {line} | head -n 1048576; echo the last line");
    // If the kubelet rotates the log just before the container exits, few lines remain. A second cycle covers that case.
    let mut spec = single_step(json!({"pod": script(&text)}));
    spec["cycles"] = json!(2);
    namespace.create_run("log", spec).await;
    let run = namespace.wait_until_finished("log").await;
    let records = namespace.records(&run, "cycle").await;
    assert_eq!(run.status.unwrap().phase, RunPhase::Succeeded, "{records:#?}");
    let mut logs = records.iter().map(|record| &record["phases"][0]["steps"][0]["log"]);
    let log = logs.find(|log| log["truncated"] == true).unwrap_or_else(|| panic!("{records:#?}"));
    let tail = log["text"].as_str().unwrap();
    assert!(tail.ends_with("the last line\n") && tail.len() <= 4_096, "{} bytes: {tail}", tail.len());
    let status = fs::read_to_string(format!("/proc/{}/status", operator.pid())).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let peak: u64 = peak.trim().trim_end_matches(" kB").parse().unwrap();
    assert!(peak < 200 * 1_024, "the operator used {peak} kB");
    namespace.delete().await;
}

#[tokio::test]
async fn pods_of_deleted_workload_do_not_outlast_deletion() {
    let namespace = Namespace::create("pods").await;
    let _operator = Operator::start(&namespace);
    namespace
        .allow("db", json!([{"apiGroups": ["", "apps"], "resources": ["pods", "statefulsets"], "verbs": ["*"]}]))
        .await;
    let selector = json!({"matchLabels": {"app": "db"}});
    let container = json!({"name": "db", "image": script("")["image"], "command": ["sleep", "600"]});
    let template = json!({"metadata": {"labels": {"app": "db"}}, "spec": {"terminationGracePeriodSeconds": 3, "containers": [container]}});
    let manifest = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {"selector": selector, "template": template}});
    let create = json!({"name": "create", "resource": {"manifest": manifest, "successCondition": "ready(object)", "deleteAfter": "Phase"}});
    let delete = json!({"name": "delete", "delete": {"objectRef": {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"}}});
    let expression = "steps.pods.outputs.count + steps.pods.outputs.terminating == 0";
    let check = json!({"name": "check", "steps": [
        {"name": "pods", "list": {"apiVersion": "v1", "kind": "Pod", "selector": selector}},
        {"name": "none", "assert": {"conditions": [{"expression": expression}]}},
    ]});
    for (name, steps) in [("tracked", json!([create])), ("deleted", json!([create, delete]))] {
        namespace.create_run(name, json!({"phases": [{"name": "work", "steps": steps}, check]})).await;
        let status = namespace.wait_until_finished(name).await.status.unwrap();
        assert_eq!(status.phase, RunPhase::Succeeded, "{name}: {}", status.message);
    }
    namespace.delete().await;
}

#[tokio::test]
async fn accepted_exit_codes_succeed_and_check_merges_outputs_of_group() {
    let namespace = Namespace::create("accepted").await;
    let _operator = Operator::start(&namespace);
    let step = |name: &str, text: &str| {
        let mut pod = script(text);
        pod["acceptedExitCodes"] = json!([99, 105]);
        json!({"name": name, "pod": pod})
    };
    let worker = |name: &str, errors: u32, code: u32| {
        step(name, &format!("echo errors={errors} > /dev/termination-log; exit {code}"))
    };
    let mut background = step("background", "trap 'exit 105' TERM; touch /dev/shm/ready; while true; do sleep 1; done");
    background["background"] = json!(true);
    let probe =
        json!({"exec": {"command": ["test", "-e", "/dev/shm/ready"]}, "periodSeconds": 1, "timeoutSeconds": 30});
    background["pod"]["template"] = json!({"spec": {"containers": [{"name": "main", "readinessProbe": probe}]}});
    let mut refused = worker("refused", 0, 98);
    refused["continueOnFailure"] = json!(true);
    let steps = json!([background, {"name": "workers", "parallel": [worker("a", 3, 0), worker("b", 4, 99), refused]}]);
    let check =
        json!({"name": "errors", "metric": "steps.workers/*.outputs.errors", "statistic": "Sum", "min": 7, "max": 7});
    namespace
        .create_run("codes", json!({"phases": [{"name": "load", "steps": steps}], "criteria": {"checks": [check]}}))
        .await;
    let run = namespace.wait_until_finished("codes").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", run.status.as_ref().unwrap().message);
    let record = &namespace.records(&run, "cycle").await[0];
    let ends = record["phases"][0]["steps"].as_array().unwrap().iter().map(|it| json!([it["state"], it["exitCode"]]));
    assert_eq!(
        json!(ends.collect::<Vec<_>>()),
        json!([["Succeeded", 105], ["Succeeded", 0], ["Succeeded", 99], ["Failed", 98]])
    );
    namespace.delete().await;
}

#[tokio::test]
async fn finished_pods_do_not_block_deletion_of_their_claim_and_keep_their_logs() {
    let namespace = Namespace::create("workspace").await;
    namespace
        .allow("claims", json!([{"apiGroups": [""], "resources": ["persistentvolumeclaims"], "verbs": ["*"]}]))
        .await;
    let _operator = Operator::start(&namespace);
    let storage = json!({"storage": "1Mi"});
    let volume = json!({"metadata": {"name": namespace.name}, "spec": {
        "storageClassName": namespace.name, "capacity": storage, "accessModes": ["ReadWriteOnce"],
        "hostPath": {"path": format!("{}/{}", env!("CARGO_TARGET_TMPDIR"), namespace.name), "type": "DirectoryOrCreate"},
    }});
    let volumes: Api<PersistentVolume> = Api::all(namespace.client.clone());
    volumes.create(&PostParams::default(), &serde_json::from_value(volume).unwrap()).await.unwrap();
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "work"}, "spec": {
        "storageClassName": namespace.name, "volumeName": namespace.name, "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": storage},
    }});
    let with_claim = |text: &str| {
        let mut pod = script(text);
        pod["template"]["spec"]["volumes"] = json!([{"name": "work", "persistentVolumeClaim": {"claimName": "work"}}]);
        pod["template"]["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "work", "mountPath": "/scratch"}]);
        pod
    };
    let build = json!([
        {"name": "workspace", "apply": {"deleteAfter": "Phase", "manifest": claim}},
        {"name": "write", "pod": with_claim("echo 42 > /scratch/data")},
        {"name": "read", "pod": with_claim("cat /scratch/data")},
    ]);
    let claims = json!([
        {"name": "claims", "list": {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}},
        {"name": "none", "assert": {"conditions": [{"expression": "steps.claims.outputs.count == 0"}]}},
    ]);
    let phases = json!([{"name": "build", "steps": build}, {"name": "rest", "steps": claims}]);
    namespace.create_run("shared", json!({"phases": phases})).await;
    let run = namespace.wait_until_finished("shared").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:#}", json!(run.status));
    let read = &namespace.records(&run, "cycle").await[0]["phases"][0]["steps"][2];
    assert_eq!((&read["log"]["text"], &read["container"]["image"]), (&json!("42\n"), &json!("localhost/busybox:1")));
    volumes.delete(&namespace.name, &DeleteParams::default()).await.unwrap();
    namespace.delete().await;
}
