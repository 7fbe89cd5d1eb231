//! Injections of the reference workload: all faults that need no real node, and all ways to finish.

use serde_json::{Value, json};

/// Injection of the workload. Most target the object `t-NAME`.
pub struct Injection {
    /// Name of the injection.
    pub name: &'static str,
    /// Phases in which the injection can finish without faults of the campaign. Empty if the injection is deleted.
    pub expected: &'static [&'static str],
    /// Spec of the injection.
    pub spec: Value,
}

/// Name of the run that creates injections with a step and with `spec.injections`.
pub const RUN: &str = "injecting";

/// Injections whose target is a ConfigMap.
pub const MAPS: [&str; 11] =
    ["patch", "restore", "remove", "deleted", "aborted", "lost", "recreated", "foreign", "later", "step", "concurrent"];

/// Proxies of Toxiproxy that injections change.
pub const PROXIES: [&str; 2] = ["t-db", "t-off"];

/// Finalizer of another client on an object that an injection creates. It delays the deletion of the object.
pub const HOLD: &str = "faults.soak.dev/hold";

const RECOVERED: &[&str] = &["Recovered"];

/// Returns the name of an injection's target.
#[must_use]
pub fn target(name: &str) -> String {
    format!("t-{name}")
}

/// Returns the data of a target ConfigMap without a fault.
#[must_use]
pub fn original_data() -> Value {
    json!({"mode": "good", "other": "1"})
}

fn map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": target(name)})
}

fn patch_fault(name: &str, duration: &str) -> Value {
    json!({"target": map(name), "patch": {"patch": {"data": {"mode": "bad", "extra": "x"}}}, "duration": duration})
}

fn with(mut spec: Value, field: &str, value: Value) -> Value {
    spec[field] = value;
    spec
}

/// Returns the injections. `toxiproxy` is the URL of a server with [`PROXIES`], `node` is the node of the session, and `at` is a time a few
/// seconds after the start of the session.
#[must_use]
pub fn injections(toxiproxy: &str, node: &str, at: &str) -> Vec<Injection> {
    let injection = |name, expected, spec| Injection { name, expected, spec };
    let pods = |app: &str| json!({"selector": {"matchLabels": {"app": app}}});
    let toxiproxy = |proxy: &str, fields: Value| {
        let mut fault = json!({"url": toxiproxy, "proxies": [proxy]});
        for (field, value) in fields.as_object().into_iter().flatten() {
            fault[field] = value.clone();
        }
        json!({"toxiproxy": fault, "duration": "2s"})
    };
    let external = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": target("external"), "finalizers": [HOLD]}, "data": {"created": "yes"}});
    vec![
        injection("patch", RECOVERED, patch_fault("patch", "2s")),
        // This injection changes the same field as `patch`, so one of them waits.
        injection(
            "second",
            RECOVERED,
            json!({"target": map("patch"), "patch": {"patch": {"data": {"mode": "worse"}}}, "duration": "1s"}),
        ),
        injection(
            "scale",
            RECOVERED,
            json!({"target": {"apiVersion": "apps/v1", "kind": "Deployment", "name": target("scale")},
                "scale": {"replicas": 1}, "duration": "2s"}),
        ),
        injection(
            "restore",
            RECOVERED,
            json!({"target": map("restore"), "delete": {"restore": true}, "duration": "2s"}),
        ),
        injection("remove", &[], json!({"target": map("remove"), "delete": {}, "ttlAfterFinished": "1s"})),
        injection("kill", RECOVERED, json!({"target": pods("victim"), "podKill": {"force": true}})),
        injection(
            "cordon",
            RECOVERED,
            json!({"target": {"name": node}, "node": {"drain": true, "podSelector": {"matchLabels": {"app": "drained"}}}, "duration": "2s"}),
        ),
        injection("external", RECOVERED, json!({"resource": {"manifest": external}, "duration": "2s"})),
        injection(
            "policy",
            RECOVERED,
            json!({"target": pods("isolated"), "network": {"mode": "NetworkPolicy"}, "duration": "2s"}),
        ),
        injection("toxic", RECOVERED, toxiproxy("t-db", json!({"type": "latency", "attributes": {"latency": 100}}))),
        injection("off", RECOVERED, toxiproxy("t-off", json!({"disabled": true}))),
        injection("deleted", &[], patch_fault("deleted", "1h")),
        injection("aborted", RECOVERED, patch_fault("aborted", "1h")),
        injection("lost", RECOVERED, patch_fault("lost", "3s")),
        injection("recreated", RECOVERED, patch_fault("recreated", "3s")),
        injection("foreign", RECOVERED, patch_fault("foreign", "3s")),
        injection(
            "closed",
            &["Failed"],
            with(patch_fault("closed", "2s"), "target", with(map("closed"), "namespace", json!("default"))),
        ),
        // After the starting deadline, the operator must not start the injection.
        injection(
            "later",
            &["Recovered", "Failed"],
            with(with(patch_fault("later", "1s"), "startAt", json!(at)), "startingDeadline", json!("1s")),
        ),
    ]
}

/// Returns the spec of the run that creates injections.
#[must_use]
pub fn run() -> Value {
    // If the response to the patch is late or lost, the operator can't prove that the fault was active before the last step finished.
    // `onNoTarget` makes that proof optional. The step `faulty` still requires the fault.
    let mut concurrent = patch_fault("concurrent", "10m");
    concurrent["onNoTarget"] = json!("Skip");
    json!({
        "cycles": 1,
        "phases": [{"name": "work", "steps": [
            {"name": "inject", "inject": {"template": patch_fault("step", "1s")}},
            // Failures can delay the other injection. The phase must not end before its fault is active.
            {"name": "faulty", "wait": {"objectRef": map("concurrent"), "successCondition": "object.data.mode == 'bad'"}},
        ]}],
        "injections": [{"name": "concurrent", "phase": "work", "template": concurrent}],
    })
}
