//! Sample objects for tests of the checker.

use serde_json::{Value, json};

use crate::history::{Request, Version};

use super::SessionInfo;

/// Returns the properties of a session without faults and workload.
pub fn session() -> SessionInfo<'static> {
    SessionInfo { scenario: "baseline", keeps_verdicts: true, loses_events: false, expected: &[], injections: &[] }
}

/// Returns a version of an injection that changes `/data/mode` of the object `t` from `good` to `bad`.
pub fn injection(revision: u64, name: &str, phase: &str, state: &str) -> Version {
    let revert = json!({"type": "Fields", "fields": [{"path": "/data/mode", "before": "good", "after": "bad"}]});
    let journal = json!([{"target": {"uid": "t", "name": "t-x"}, "revert": revert, "state": state}]);
    let object = json!({
        "metadata": {"name": name, "uid": name, "finalizers": ["soak.dev/cleanup"]}, "spec": {},
        "status": {"phase": phase, "journal": journal, "deadline": "2026-01-01T00:00:30Z"},
    });
    version("failureinjections", revision, object)
}

/// Returns a successful request of the operator without impersonation.
pub fn request(method: &str, path: &str, body: Value) -> Request {
    Request {
        at: 0,
        process: "0.1".into(),
        method: method.into(),
        path: path.into(),
        query: String::new(),
        user: None,
        body,
        key: Some(format!("{method} {path}")),
        fault: None,
        code: 200,
        response: Value::Null,
        received_code: 200,
    }
}

/// Returns a version of an object with this revision.
pub fn version(resource: &'static str, revision: u64, mut object: Value) -> Version {
    object["metadata"]["resourceVersion"] = json!(revision.to_string());
    Version { at: u128::from(revision), resource, deleted: false, object }
}

/// Returns a version of the run `r` with the UID `u`.
#[allow(clippy::needless_pass_by_value, reason = "callers pass temporary values")]
pub fn run(revision: u64, status: Value) -> Version {
    version(
        "soakruns",
        revision,
        json!({"metadata": {"name": "r", "uid": "u", "generation": 1}, "spec": {}, "status": status}),
    )
}

/// Returns a pod of the step `one` in the phase `work` of cycle 1.
pub fn pod(revision: u64, uid: &str, attempt: u32) -> Version {
    let labels = json!({"soak.dev/run-uid": "u", "soak.dev/run": "r", "soak.dev/run-attempt": "1", "soak.dev/cycle": "1",
        "soak.dev/phase": "work", "soak.dev/step": "one", "soak.dev/step-attempt": attempt.to_string()});
    let owner = json!([{"kind": "SoakRun", "uid": "u", "controller": true}]);
    let metadata = json!({"name": format!("pod-{uid}"), "uid": uid, "labels": labels, "ownerReferences": owner});
    version("pods", revision, json!({"metadata": metadata}))
}

/// Returns a status in which the step `one` has this state and attempt.
pub fn step(state: &str, attempt: u32) -> Value {
    json!({"phase": "Running", "attempt": 1, "cycles": {"completed": 0}, "currentSection": {"section": "Cycle", "cycle": 1,
        "phases": [{"name": "work", "steps": [{"name": "one", "state": state, "attempt": attempt}]}]}})
}
