//! All kinds of steps on a real cluster, and their records.

use k8s_openapi::api::{apps::v1::Deployment, core::v1::ConfigMap};
use kube::{
    Api,
    api::{ListParams, PostParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, script, step, wait_for};
use soak_api::{
    SoakRun,
    checkpoint::{RunPhase, StepStatus},
};

/// Creates a namespace with the permissions that the steps need.
async fn namespace() -> Namespace {
    let namespace = Namespace::create("steps").await;
    let verbs = json!(["create", "get", "list", "watch", "patch", "delete"]);
    namespace
        .allow(
            "soak-objects",
            json!([
                {"apiGroups": [""], "resources": ["configmaps", "services"], "verbs": verbs},
                {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": verbs},
                {"apiGroups": ["apps"], "resources": ["deployments", "deployments/scale"], "verbs": verbs},
            ]),
        )
        .await;
    namespace
}

fn maps(namespace: &Namespace) -> Api<ConfigMap> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

async fn data(namespace: &Namespace, name: &str) -> Option<Value> {
    maps(namespace).get_opt(name).await.unwrap().map(|map| json!(map.data))
}

fn map(name: &str, data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data})
}

fn map_reference(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name})
}

#[expect(clippy::needless_pass_by_value, reason = "callers pass literals")]
fn phase(name: &str, steps: Value) -> Value {
    json!({"name": name, "steps": steps})
}

/// Waits until a run finishes in the expected phase, and returns a function that finds a step in the record of the first cycle.
async fn finished_steps(namespace: &Namespace, name: &str, expected: RunPhase) -> impl Fn(&str) -> Value + use<> {
    let run = namespace.wait_until_finished(name).await;
    let record = namespace.records(&run, "cycle").await.into_iter().next().unwrap_or_default();
    assert_eq!(run.status.as_ref().unwrap().phase, expected, "{:#?}\n{record:#}", run.status);
    move |step| {
        let phases = record["phases"].as_array().unwrap();
        let mut steps = phases.iter().flat_map(|phase| phase["steps"].as_array().unwrap());
        steps.find(|it| it["name"] == *step).unwrap_or_else(|| panic!("no step {step}: {record:#}")).clone()
    }
}

fn running_step<'a>(run: &'a SoakRun, name: &str) -> Option<&'a StepStatus> {
    let section = run.status.as_ref()?.current_section.as_ref()?;
    let step = section.phases.iter().flat_map(|phase| &phase.steps).find(|step| step.name == name)?;
    step.running_at.is_some().then_some(step)
}

#[tokio::test]
async fn pod_step_applies_all_fields_and_returns_outputs() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let text = "set -e; test \"$WORD\" = hello; test $1 = 7; test $2 = true; /soak/files/check.sh; \
                echo '{\"number\": 1.5, \"text\": \"a b\", \"yes\": true}' > /tmp/outputs.json";
    let mut pod = script(text);
    pod["command"] = json!(["sh", "-c", text, "sh"]);
    pod["args"] = json!(["${params.count}", "${cycle.number == 1}"]);
    pod["env"] = json!([{"name": "WORD", "value": "${params.word}"}]);
    pod["files"] = json!({"check.sh": "#!/bin/sh\ntest $SOAK_STEP = all && echo checked in $SOAK_PHASE\n"});
    pod["outputsFile"] = json!("/tmp/outputs.json");
    pod["resources"] = json!({"requests": {"cpu": "10m"}, "limits": {"memory": "64Mi"}});
    pod["template"]["metadata"] = json!({"labels": {"custom": "yes"}});
    let check = "test ${steps.all.outputs.number + 1.0} = 2.5 && test '${steps.all.outputs.text}' = 'a b' && \
                 test ${phases.first.outcome} = Succeeded";
    namespace
        .create_run(
            "pod",
            json!({
                "parameters": [{"name": "word", "value": "hello"}, {"name": "count", "value": "${3 + 4}"}],
                "phases": [
                    phase("first", json!([{"name": "all", "pod": pod}])),
                    phase("second", json!([{"name": "use", "pod": script(check)}])),
                ],
            }),
        )
        .await;
    let step = finished_steps(&namespace, "pod", RunPhase::Succeeded).await;
    assert_eq!(step("all")["outputs"], json!({"number": 1.5, "text": "a b", "yes": true}));
    assert_eq!(step("all")["log"]["text"], "checked in first\n");
    namespace.delete().await;
}

#[tokio::test]
async fn job_step_follows_conditions_of_job() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let job = |text: &str, more: Value| {
        let container = json!({"name": "c", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", text]});
        let mut spec = json!({"backoffLimit": 0, "template": {"spec": {"containers": [container]}}});
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({"job": {"spec": spec}})
    };
    let run = |mut step: Value| {
        step["name"] = json!("job");
        json!({"phases": [phase("work", json!([step]))]})
    };
    namespace.create_run("two", run(job("true", json!({"completions": 2, "parallelism": 2})))).await;
    namespace.create_run("bad", run(job("exit 4", json!({})))).await;
    let mut queued = job("true", json!({"suspend": true}));
    queued["timeout"] = json!("2s");
    namespace.create_run("queued", run(queued)).await;
    let mut load = job("sleep 2; exit 4", json!({}));
    load["job"]["spec"].as_object_mut().unwrap().remove("backoffLimit");
    (load["name"], load["background"]) = (json!("job"), json!(true));
    let steps = json!([load, {"name": "rest", "sleep": {"duration": "5m"}}]);
    namespace.create_run("load", json!({"phases": [phase("work", steps)]})).await;
    let _ = finished_steps(&namespace, "two", RunPhase::Succeeded).await;
    for (name, reason) in [("bad", "BackoffLimitExceeded"), ("load", "BackoffLimitExceeded"), ("queued", "Timeout")] {
        let step = finished_steps(&namespace, name, RunPhase::Failed).await;
        assert_eq!(step("job")["reason"], reason, "{:#}", step("job"));
    }
    let jobs: Api<k8s_openapi::api::batch::v1::Job> = Api::namespaced(namespace.client.clone(), &namespace.name);
    wait_for("the deletion of the Jobs", || async {
        jobs.list(&ListParams::default()).await.ok()?.items.is_empty().then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn wait_step_follows_creation_change_and_deletion() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let wait = |condition: &str| json!({"objectRef": map_reference("watched"), "successCondition": condition});
    namespace
        .create_run("wait", json!({"phases": [phase("work", json!([
            {"name": "created", "wait": wait("object != null"), "outputs": [{"name": "color", "value": "object.data.color"}]},
            {"name": "changed", "wait": wait("object.data.color == 'green'")},
            {"name": "deleted", "wait": wait("object == null")},
        ]))]}))
        .await;
    namespace.wait_until("wait", "started to wait", |run| running_step(run, "created").is_some()).await;
    namespace.apply(map("watched", &json!({"color": "red"}))).await;
    namespace.wait_until("wait", "noticed the new object", |run| running_step(run, "changed").is_some()).await;
    namespace.apply(map("watched", &json!({"color": "green"}))).await;
    namespace.wait_until("wait", "noticed the change", |run| running_step(run, "deleted").is_some()).await;
    maps(&namespace).delete("watched", &kube::api::DeleteParams::default()).await.unwrap();
    let step = finished_steps(&namespace, "wait", RunPhase::Succeeded).await;
    assert_eq!(step("created")["outputs"]["color"], "red");

    namespace.apply(map("watched", &json!({"color": "black"}))).await;
    let mut fail = wait("object.data.color == 'white'");
    fail["failureCondition"] = json!("object.data.color == 'black'");
    namespace.create_run("fail", json!({"phases": [phase("work", json!([{"name": "w", "wait": fail}]))]})).await;
    let step = finished_steps(&namespace, "fail", RunPhase::Failed).await;
    assert_eq!(step("w")["reason"], "ConditionFailed");
    namespace.delete().await;
}

#[tokio::test]
async fn applied_objects_are_deleted_after_scope_and_existing_objects_remain() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    namespace.apply(map("existing", &json!({"a": "1"}))).await;
    let apply = |name: &str, scope: &str| json!({"name": name, "apply": {"deleteAfter": scope, "manifest": map(name, &json!({"by": "run"}))}});
    let wait_deleted = |name: &str| json!({"name": format!("{name}-is-deleted"), "wait": {"objectRef": map_reference(name), "successCondition": "object == null"}, "timeout": "20s"});
    namespace
        .create_run("apply", json!({
            "cycles": 1,
            "phases": [
                phase("first", json!([apply("for-phase", "Phase"), apply("for-cycle", "Cycle"), apply("for-run", "Run"), apply("permanent", "Never"), apply("existing", "Run")])),
                phase("second", json!([wait_deleted("for-phase"), {"name": "still", "wait": {"objectRef": map_reference("for-cycle"), "successCondition": "object != null"}}])),
            ],
            "cleanup": [wait_deleted("for-cycle"), {"name": "still-exists", "wait": {"objectRef": map_reference("for-run"), "successCondition": "object != null"}}],
        }))
        .await;
    let run = namespace.wait_until_finished("apply").await;
    assert_eq!(run.status.as_ref().unwrap().phase, RunPhase::Succeeded, "{:#?}", run.status);
    let mut left: Vec<String> = maps(&namespace)
        .list(&ListParams::default())
        .await
        .unwrap()
        .items
        .into_iter()
        .filter_map(|map| map.metadata.name)
        .collect();
    left.retain(|name| ["for-phase", "for-cycle", "for-run", "permanent", "existing"].contains(&name.as_str()));
    left.sort();
    assert_eq!(left, ["existing", "permanent"]);
    assert_eq!(data(&namespace, "existing").await.unwrap(), json!({"a": "1", "by": "run"}));

    // Without `force`, an apply step does not change fields of other field managers.
    let change = |force: bool| json!({"phases": [phase("work", json!([{"name": "change", "apply": {"force": force, "deleteAfter": "Never", "manifest": map("existing", &json!({"a": "2"}))}}]))]});
    namespace.create_run("conflict", change(false)).await;
    let status = namespace.wait_until_finished("conflict").await.status.unwrap();
    assert!(status.phase == RunPhase::Failed && status.message.contains("existing"), "{status:#?}");
    assert_eq!(data(&namespace, "existing").await.unwrap()["a"], "1");
    namespace.create_run("forced", change(true)).await;
    let _ = finished_steps(&namespace, "forced", RunPhase::Succeeded).await;
    assert_eq!(data(&namespace, "existing").await.unwrap()["a"], "2");
    namespace.delete().await;
}

#[tokio::test]
async fn patch_delete_and_resource_steps_change_objects() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    namespace.apply(map("m", &json!({"a": "1", "b": "2"}))).await;
    namespace.apply(map("deleted", &json!({}))).await;
    let patch = |type_: &str, patch: Value| json!({"objectRef": map_reference("m"), "type": type_, "patch": patch});
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [
            {"name": "c", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["true"]},
        ]}}},
    });
    let done = "object.status.conditions.exists(c, c.type == 'Complete' && c.status == 'True')";
    namespace
        .create_run("change", json!({"phases": [phase("work", json!([
            {"name": "merge", "patch": patch("Merge", json!({"data": {"a": "${cycle.number + 8}", "b": null}})), "outputs": [{"name": "a", "value": "object.data.a"}]},
            {"name": "list", "patch": patch("JSON", json!([{"op": "test", "path": "/data/a", "value": "9"}, {"op": "add", "path": "/data/c", "value": "3"}]))},
            {"name": "strategic", "patch": patch("Strategic", json!({"metadata": {"labels": {"d": "4"}}}))},
            {"name": "delete", "delete": {"objectRef": map_reference("deleted")}},
            {"name": "again", "delete": {"objectRef": map_reference("deleted")}},
            {"name": "job", "resource": {"manifest": job, "successCondition": done}, "outputs": [{"name": "succeeded", "value": "object.status.succeeded"}]},
        ]))]}))
        .await;
    let step = finished_steps(&namespace, "change", RunPhase::Succeeded).await;
    assert_eq!(step("merge")["outputs"]["a"], "9");
    assert_eq!(step("job")["outputs"]["succeeded"], 1);
    assert_eq!(data(&namespace, "m").await.unwrap(), json!({"a": "9", "c": "3"}));
    assert_eq!(maps(&namespace).get("m").await.unwrap().metadata.labels.unwrap()["d"], "4");
    assert!(data(&namespace, "deleted").await.is_none());

    let strict = json!({"name": "d", "delete": {"objectRef": map_reference("deleted"), "ignoreNotFound": false}});
    namespace.create_run("strict", json!({"phases": [phase("work", json!([strict]))]})).await;
    assert_eq!(finished_steps(&namespace, "strict", RunPhase::Failed).await("d")["reason"], "NotFound");
    let invalid = json!({"name": "p", "patch": patch("Merge", json!({"data": 5}))});
    namespace.create_run("invalid", json!({"phases": [phase("work", json!([invalid]))]})).await;
    let run = namespace.wait_until_finished("invalid").await;
    let status = run.status.unwrap();
    assert!(
        status.message.contains("spec.phases[0].steps[0]"),
        "the dry run rejects the patch before the run starts: {status:#?}"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn scale_wait_and_http_steps_control_deployment() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let container = json!({
        "name": "web", "image": "localhost/busybox:1", "imagePullPolicy": "Never",
        "command": ["sh", "-c", "mkdir /tmp/w && echo '{\"answer\": 42}' > /tmp/w/index.html && exec httpd -f -p 8080 -h /tmp/w"],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
    });
    let web = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"replicas": 0, "selector": {"matchLabels": {"app": "web"}}, "template": {
            "metadata": {"labels": {"app": "web"}}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}},
    });
    namespace.apply(web).await;
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]},
    });
    let service = namespace.apply(service).await;
    let address = service["spec"]["clusterIP"].as_str().unwrap();
    let reference = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let up = "object.status.?readyReplicas.orValue(0) == 2";
    namespace
        .create_run("web", json!({
            "parameters": [{"name": "replicas", "value": "2"}],
            "phases": [phase("work", json!([
                {"name": "up", "scale": {"objectRef": reference, "replicas": "${int(params.replicas)}"}},
                {"name": "ready", "wait": {"objectRef": reference, "successCondition": up}},
                {
                    "name": "request", "retry": {"limit": 20, "backoff": "200ms"},
                    "http": {"url": format!("http://{address}/"), "successCondition": "response.status == 200 && response.json.answer == 42"},
                    "outputs": [{"name": "answer", "value": "response.json.answer"}],
                },
                {"name": "down", "scale": {"objectRef": reference, "replicas": 0}},
            ]))],
        }))
        .await;
    let step = finished_steps(&namespace, "web", RunPhase::Succeeded).await;
    assert_eq!(step("request")["outputs"]["answer"], 42);
    let deployments: Api<Deployment> = Api::namespaced(namespace.client.clone(), &namespace.name);
    assert_eq!(deployments.get("web").await.unwrap().status.unwrap().ready_replicas.unwrap_or(0), 0);

    // No server listens on this port.
    let unreachable = json!({"name": "unreachable", "timeout": "15s", "http": {"url": "http://127.0.0.1:9/"}});
    namespace.create_run("unreachable", json!({"phases": [phase("work", json!([unreachable]))]})).await;
    let step = finished_steps(&namespace, "unreachable", RunPhase::Failed).await;
    assert!(step("unreachable")["message"].as_str().unwrap().contains("127.0.0.1:9"), "{:#}", step("unreachable"));
    assert_eq!(step("unreachable")["transient"], true, "{:#}", step("unreachable"));
    namespace.delete().await;
}

#[tokio::test]
async fn parallel_background_and_retried_steps_follow_their_rules() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    // The pod fails in its first attempt.
    let flaky = script("test $SOAK_STEP_ATTEMPT = 2 || exit 75");
    let load =
        script("trap 'echo {\\\"seen\\\": 3} > /dev/termination-log; exit 0' TERM; while true; do sleep 0.1; done");
    namespace
        .create_run("rules", json!({"phases": [
            phase("work", json!([
                {"name": "load", "background": true, "pod": load},
                {"name": "flaky", "retry": {"limit": 3, "backoff": "100ms", "when": "failure.exitCode == 75"}, "pod": flaky},
                {"name": "group", "parallel": [
                    {"name": "left", "pod": script("echo '{\"n\": 1}' > /dev/termination-log")},
                    {"name": "right", "pod": script("echo '{\"n\": 2}' > /dev/termination-log")},
                ]},
                {"name": "sum", "pod": script("test ${steps['group/left'].outputs.n + steps['group/right'].outputs.n} = 3")},
            ])),
        ]}))
        .await;
    let step = finished_steps(&namespace, "rules", RunPhase::Succeeded).await;
    assert_eq!(step("load")["outputs"]["seen"], 3);
    assert_eq!(
        (&step("flaky")["attempts"], &step("flaky")["previousAttempts"][0]["exitCode"]),
        (&json!(2), &json!(75))
    );
    assert_eq!(step("group/right")["outputs"]["n"], 2);

    namespace
        .create_run("failing", json!({"phases": [
            phase("work", json!([
                {"name": "load", "background": true, "pod": script("trap 'exit 0' TERM; while true; do sleep 0.1; done")},
                {"name": "group", "parallel": [
                    {"name": "good", "pod": script("trap 'exit 1' TERM; while true; do sleep 0.1; done")},
                    {"name": "bad", "retry": {"limit": 3, "when": "failure.exitCode == 75"}, "pod": script("exit 1")},
                ]},
                {"name": "never", "pod": script("true")},
            ])),
            phase("not-started", json!([{"name": "neither", "sleep": {"duration": "1ms"}}])),
        ]}))
        .await;
    let step = finished_steps(&namespace, "failing", RunPhase::Failed).await;
    assert_eq!((&step("group/bad")["attempts"], &step("group/bad")["exitCode"]), (&json!(1), &json!(1)));
    assert_eq!(step("group/good")["state"], "Stopped", "the first failure stops the other steps of a group");
    assert_eq!(step("never")["attempts"], 0);

    // A retry of a phase repeats all of its steps.
    let count = "test $(( $(date +%s%N) )) -gt 0; test -n \"$SOAK_STEP_ATTEMPT\"; exit 1";
    let mut twice = phase("work", json!([{"name": "bad", "pod": script(count)}]));
    twice["retry"] = json!({"limit": 1, "backoff": "100ms"});
    namespace.create_run("twice", json!({"phases": [twice]})).await;
    let run = namespace.wait_until_finished("twice").await;
    assert_eq!(namespace.records(&run, "cycle").await[0]["phases"][0]["attempts"], 2);
    namespace.delete().await;
}

#[tokio::test]
async fn dry_run_validates_objects_and_changes_nothing() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let spec = |manifest: Value| {
        json!({"dryRun": true, "phases": [phase("work", json!([
            {"name": "p", "pod": script("true")},
            {"name": "a", "apply": {"manifest": manifest}},
        ]))]})
    };
    namespace.create_run("good", spec(map("not-created", &json!({"a": "1"})))).await;
    let bad = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "not-created"}, "dta": {"a": "1"}});
    namespace.create_run("bad", spec(bad)).await;
    let good = namespace.wait_until_finished("good").await.status.unwrap();
    assert_eq!((good.phase, good.reason.as_str()), (RunPhase::Succeeded, "DryRunSucceeded"), "{good:#?}");
    let bad = namespace.wait_until_finished("bad").await.status.unwrap();
    assert_eq!(bad.phase, RunPhase::Failed);
    assert!(bad.message.contains("spec.phases[0].steps[1]") && bad.message.contains("dta"), "{}", bad.message);
    assert!(data(&namespace, "not-created").await.is_none());
    assert!(namespace.pods().list(&ListParams::default()).await.unwrap().items.is_empty());
    // After the dry run is deleted, a run with the same name can be created.
    namespace.runs().delete("good", &kube::api::DeleteParams::default()).await.unwrap();
    wait_for("the deletion of the run", || async {
        namespace.runs().get_opt("good").await.ok()?.is_none().then_some(())
    })
    .await;
    let run: SoakRun = serde_json::from_value(json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "good"},
        "spec": {"serviceAccountName": "soak", "cycles": 1, "phases": [phase("work", json!([{"name": "z", "sleep": {"duration": "1ms"}}]))]},
    }))
    .unwrap();
    namespace.runs().create(&PostParams::default(), &run).await.unwrap();
    let _ = finished_steps(&namespace, "good", RunPhase::Succeeded).await;
    namespace.delete().await;
}

#[tokio::test]
async fn apply_waits_for_deletion_and_does_not_delete_existing_object() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let apply =
        |name: &str, manifest: &Value| json!({"name": name, "apply": {"deleteAfter": "Never", "manifest": manifest}});
    let mut terminating = map("terminating", &json!({"v": "0"}));
    terminating["metadata"]["finalizers"] = json!(["soak.dev/test"]);
    let spec = json!({
        "setup": [apply("create", &map("permanent", &json!({"v": "0"}))), apply("protect", &terminating)],
        "phases": [phase("work", json!([
            {"name": "change", "apply": {"manifest": map("permanent", &json!({"v": "1"}))}},
            {"name": "delete", "delete": {"wait": false, "objectRef": map_reference("terminating")}},
            apply("again", &map("terminating", &json!({"v": "1"}))),
        ]))],
    });
    namespace.create_run("apply", spec).await;
    namespace
        .wait_until("apply", "waited for the deletion", |run| {
            step(run, "again").is_some_and(|it| it.message.contains("still being deleted"))
        })
        .await;
    let release = kube::api::Patch::Merge(json!({"metadata": {"finalizers": null}}));
    maps(&namespace).patch("terminating", &kube::api::PatchParams::default(), &release).await.unwrap();
    let _ = finished_steps(&namespace, "apply", RunPhase::Succeeded).await;
    namespace
        .wait_until("apply", "removed its finalizer", |run| run.metadata.finalizers.iter().flatten().next().is_none())
        .await;
    assert_eq!(data(&namespace, "terminating").await, Some(json!({"v": "1"})));
    assert_eq!(
        data(&namespace, "permanent").await,
        Some(json!({"v": "1"})),
        "only the step that creates an object decides when it is deleted"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn apply_does_not_change_which_run_deletes_object() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let apply = |name: &str| json!({"name": name, "apply": {"manifest": map(name, &json!({"v": "1"}))}});
    let resource =
        json!({"manifest": map("kept", &json!({"v": "1"})), "successCondition": "true", "deleteAfter": "Never"});
    let sleep = json!({"name": "sleep", "sleep": {"duration": "1h"}});
    let steps = json!([{"name": "create", "resource": resource}, apply("kept"), apply("shared"), sleep]);
    namespace.create_run("first", json!({"phases": [phase("work", steps)]})).await;
    namespace.wait_until("first", "created its objects", |run| crate::support::is_running(run, "sleep")).await;
    namespace.create_run("second", json!({"phases": [phase("work", json!([apply("shared")]))]})).await;
    namespace.wait_until_finished("second").await;
    namespace.patch_run("first", json!({"abort": true})).await;
    namespace.wait_until_finished("first").await;
    assert_eq!((data(&namespace, "kept").await, data(&namespace, "shared").await), (Some(json!({"v": "1"})), None));
    namespace.delete().await;
}

#[tokio::test]
async fn resource_step_does_not_replace_object_that_must_never_be_deleted() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let manifest = map("kept", &json!({"v": "cycle ${cycle.number}"}));
    let resource = json!({"manifest": manifest, "successCondition": "true", "deleteAfter": "Never"});
    let phases = json!([phase("work", json!([{"name": "create", "resource": resource}]))]);
    namespace.create_run("twice", json!({"cycles": 2, "phases": phases})).await;
    let status = namespace.wait_until_finished("twice").await.status.unwrap();
    assert!(status.message.contains("AlreadyExists"), "{}", status.message);
    assert_eq!(data(&namespace, "kept").await, Some(json!({"v": "cycle 1"})));
    namespace.delete().await;
}

#[tokio::test]
async fn background_step_fails_if_its_object_is_deleted_just_before_phase_ends() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    for (name, finalizers) in [("deleted", json!([])), ("terminating", json!(["soak.dev/test"]))] {
        let mut manifest = map(name, &json!({}));
        manifest["metadata"]["finalizers"] = finalizers;
        let resource = json!({"manifest": manifest, "successCondition": "false", "deleteAfter": "Never"});
        let steps = json!([
            {"name": "object", "background": true, "resource": resource},
            {"name": "delete", "delete": {"wait": false, "objectRef": map_reference(name)}},
            {"name": "test", "sleep": {"duration": "2s"}},
        ]);
        namespace.create_run(name, json!({"phases": [phase("work", steps)]})).await;
        let status = namespace.wait_until_finished(name).await.status.unwrap();
        assert!(status.message.contains("Deleted: work: step object"), "{}", status.message);
    }
    let release = kube::api::Patch::Merge(json!({"metadata": {"finalizers": null}}));
    maps(&namespace).patch("terminating", &kube::api::PatchParams::default(), &release).await.unwrap();
    namespace.delete().await;
}

#[tokio::test]
async fn background_wait_observes_deletion_by_last_step() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let steps = json!([
        {"name": "create", "apply": {"manifest": map("short", &json!({}))}},
        {"name": "wait", "background": true, "wait": {"objectRef": map_reference("short"), "successCondition": "object == null"}},
        {"name": "delete", "delete": {"wait": false, "objectRef": map_reference("short")}},
    ]);
    namespace.create_run("last", json!({"cycles": 20, "phases": [phase("work", steps)]})).await;
    let status = namespace.wait_until_finished("last").await.status.unwrap();
    assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
    namespace.delete().await;
}

#[tokio::test]
async fn background_pods_get_stop_signal_and_grace_period() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    // The pods are ready after they have installed their handlers.
    let step = |name: &str, trap: &str, grace_seconds: u32, lifecycle: Value| {
        let mut pod = script(&format!("sleep 1; trap {trap}; touch /tmp/ready; sleep 600 & wait"));
        let probe = json!({"exec": {"command": ["cat", "/tmp/ready"]}, "periodSeconds": 1, "timeoutSeconds": 10});
        let container = json!({"readinessProbe": probe, "lifecycle": lifecycle});
        pod["template"] = json!({"spec": {"terminationGracePeriodSeconds": grace_seconds, "containers": [container]}});
        json!({"name": name, "background": true, "pod": pod})
    };
    let hook = json!({"preStop": {"exec": {"command": ["sh", "-c", "kill -INT 1; sleep 60"]}}});
    let steps = json!([
        step("killed", "'sleep 25; exit 0' TERM", 1, json!({})),
        step("terminated", "'sleep 3; exit 0' TERM", 60, json!({})),
        step("interrupted", "'exit 130' INT", 60, hook),
        {"name": "rest", "sleep": {"duration": "0s"}},
    ]);
    namespace.create_run("stop", json!({"phases": [phase("work", steps)]})).await;
    let step = finished_steps(&namespace, "stop", RunPhase::Succeeded).await;
    assert_eq!(["killed", "terminated", "interrupted"].map(|name| step(name)["exitCode"].clone()), [137, 0, 130]);
    namespace.delete().await;
}

#[tokio::test]
async fn named_resource_waits_for_slow_deletion_of_previous_object() {
    let namespace = namespace().await;
    let _operator = Operator::start(&namespace);
    let metadata = json!({"name": "a", "finalizers": "${cycle.number == 1 ? ['soak.dev/test'] : []}"});
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    let step = json!({"name": "create", "resource": {"manifest": manifest, "successCondition": "true"}});
    namespace.create_run("slow", json!({"cycles": 2, "phases": [{"name": "work", "steps": [step]}]})).await;
    namespace
        .wait_until("slow", "reported the deletion", |run| format!("{:?}", run.status).contains("still being deleted"))
        .await;
    let release = kube::api::Patch::Merge(json!({"metadata": {"finalizers": null}}));
    maps(&namespace).patch("a", &kube::api::PatchParams::default(), &release).await.unwrap();
    let status = namespace.wait_until_finished("slow").await.status.unwrap();
    assert_eq!(status.cycles.succeeded, 2, "{}", status.message);
    namespace.delete().await;
}
