//! Runs of the reference workload: all kinds of steps, and all ways to finish.

use serde_json::{Value, json};

use crate::injections;

/// Result of a run without faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// The run finishes in this phase.
    Phase(&'static str),
    /// The run is deleted.
    Deleted,
}

/// Run of the workload.
pub struct Run {
    /// Name of the run.
    pub name: &'static str,
    /// Expected result of the run.
    pub expected: Expected,
    /// Spec of the run.
    pub spec: Value,
}

/// Background steps. The exit codes of their containers don't matter.
pub const BACKGROUND: [&str; 1] = ["load"];

/// Name of the run without permissions. It waits until it is aborted.
pub const DENIED: &str = "denied";

/// Name of the Deployment for which the tests are planned.
pub const TESTED: &str = "tested";

fn pod(script: &str) -> Value {
    simulated_pod(script, "ends")
}

/// Returns a pod step. The annotation makes a simulated node behave like the script.
fn simulated_pod(script: &str, behavior: &str) -> Value {
    json!({
        "image": "localhost/busybox:1", "command": ["sh", "-c", script],
        "template": {"metadata": {"annotations": {"simulated.soak.dev/behavior": behavior}}, "spec": {"terminationGracePeriodSeconds": 1,
            "containers": [{"name": "step", "imagePullPolicy": "Never"}]}},
    })
}

fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"ready": "no"}})
}

fn nap(name: &str, duration: &str) -> Value {
    json!({"name": name, "sleep": {"duration": duration}})
}

/// Returns all runs. `http` is the URL of a server that responds with JSON and status code 200.
///
/// A step must not change a field that an `apply` step has set. If two operators run, both can send the request of the `apply` step, and
/// the slower request would overwrite the later change. With `has_two_leaders`, both can also execute a `delete` step, so the
/// slower one must accept a missing object.
#[must_use]
pub fn runs(http: &str, has_two_leaders: bool) -> Vec<Run> {
    let run = |name, expected, spec| Run { name, expected, spec };
    let phase = Expected::Phase;
    let single_phase = |steps: Value| json!([{"name": "work", "steps": steps}]);
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "thing"});
    vec![
        run("pods", phase("Succeeded"), pods()),
        run("objects", phase("Succeeded"), objects(http, &map, has_two_leaders)),
        run("scaled", phase("Succeeded"), scaled()),
        run(
            "failing",
            phase("Failed"),
            json!({
                "cycles": 1,
                "phases": [{"name": "work", "retry": {"limit": 1, "backoff": "100ms"}, "steps": [
                    {"name": "request", "retry": {"limit": 1, "backoff": "100ms"},
                     "http": {"url": http, "successCondition": "response.status == 500"}},
                ]}],
            }),
        ),
        run(
            "suspended",
            phase("Succeeded"),
            json!({"cycles": 1, "suspend": true, "phases": single_phase(json!([nap("nap", "200ms")]))}),
        ),
        run(
            "aborted",
            phase("Aborted"),
            json!({
                "cycles": 1, "phases": single_phase(json!([nap("nap", "1h")])),
                "cleanup": [{"name": "report", "apply": {"deleteAfter": "Run", "manifest": config_map("cleaned-up-aborted")}}],
            }),
        ),
        run(
            "deleted",
            Expected::Deleted,
            json!({
                "cycles": 1, "phases": single_phase(json!([{"name": "busy", "pod": simulated_pod("sleep 600", "runs")}])),
                "cleanup": [{"name": "tidy", "pod": pod("true")}],
            }),
        ),
        run("again", phase("Succeeded"), json!({"cycles": 2, "phases": single_phase(json!([nap("nap", "100ms")]))})),
        run(
            "short",
            Expected::Deleted,
            json!({"cycles": 1, "ttlAfterFinished": "1s", "phases": single_phase(json!([nap("nap", "100ms")]))}),
        ),
        run(
            DENIED,
            phase("Aborted"),
            json!({
                "cycles": 1, "serviceAccountName": "unprivileged",
                "phases": single_phase(json!([{"name": "busy", "pod": pod("true")}])),
            }),
        ),
        run(injections::RUN, phase("Succeeded"), injections::run()),
    ]
}

/// Returns dry runs of tests. There are more than the operator plans at the same time.
#[must_use]
pub fn tests() -> Vec<Run> {
    let test = json!({"workloadRef": {"kind": "Deployment", "name": TESTED}});
    let names = ["t0", "t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8", "t9"];
    let run = |name| Run { name, expected: Expected::Phase("Succeeded"), spec: json!({"dryRun": true, "test": test}) };
    names.into_iter().map(run).collect()
}

fn pods() -> Value {
    json!({
        "cycles": 1,
        "setup": [{"name": "prepare", "pod": pod("true")}],
        "phases": [
            {"name": "first", "steps": [
                {"name": "flaky", "retry": {"limit": 3, "backoff": "100ms"},
                 "pod": simulated_pod("[ $SOAK_STEP_ATTEMPT -ge 2 ]", "fails-first")},
            ]},
            {"name": "second", "steps": [
                {"name": "load", "background": true, "pod": simulated_pod("trap 'exit 0' TERM; while true; do sleep 0.1; done", "runs")},
                {"name": "group", "parallel": [
                    {"name": "left", "pod": pod("echo '{\"value\": 1.5}' > /dev/termination-log")},
                    nap("nap", "500ms"),
                ]},
            ]},
        ],
        "cleanup": [{"name": "tidy", "pod": pod("true")}],
    })
}

fn objects(http: &str, map: &Value, has_two_leaders: bool) -> Value {
    // The step fails if the operator evaluates an older state than that of the previous step (S13).
    let expect = |condition: &str| json!({"objectRef": map, "successCondition": condition, "failureCondition": format!("object == null || !({condition})")});
    json!({
        "cycles": 2, "cooldown": "200ms", "results": {"retention": {"succeeded": 1}},
        "phases": [
            {"name": "create", "steps": [
                {"name": "thing", "apply": {"deleteAfter": "Cycle", "manifest": config_map("thing")}},
                {"name": "is-new", "wait": expect("!has(object.data.patched)")},
                {"name": "change", "patch": {"objectRef": map, "patch": {"data": {"patched": "yes"}}}},
                {"name": "is-changed", "wait": expect("has(object.data.patched)")},
                {"name": "other", "resource": {"deleteAfter": "Phase", "successCondition": "object.data.ready == 'no'",
                    "manifest": {"apiVersion": "v1", "kind": "ConfigMap", "data": {"ready": "no"}}}},
                {"name": "request", "http": {"url": http}, "outputs": [{"name": "code", "value": "response.status"}]},
            ]},
            {"name": "delete", "steps": [{"name": "thing", "delete": {"objectRef": map, "ignoreNotFound": has_two_leaders}}]},
        ],
    })
}

fn scaled() -> Value {
    let labels = json!({"app": "scaled"});
    let container = json!({"name": "main", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sleep", "600"]});
    let template = json!({"metadata": {"labels": labels},
        "spec": {"terminationGracePeriodSeconds": 0, "containers": [container.clone()]}});
    let job = json!({"backoffLimit": 2, "template": {"spec": {"restartPolicy": "Never",
        "containers": [{"name": "main", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["true"]}]}}});
    json!({
        "cycles": 1,
        "phases": [{"name": "work", "steps": [
            {"name": "create", "apply": {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "scaled"},
                "spec": {"selector": {"matchLabels": labels}, "template": template}}}},
            {"name": "up", "scale": {"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "scaled"}, "replicas": 2}},
            {"name": "job", "job": {"spec": job}},
        ]}],
    })
}
