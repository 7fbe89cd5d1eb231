//! Names of objects and writes. This module does not use the operator's code, which is under test.

use std::fmt::Write;

use base64::{Engine, engine::general_purpose::STANDARD};
use flate2::read::DeflateDecoder;
use serde_json::Value;

/// Returns a JSON string, or an empty string for other values.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the resource version of an object as a number, or 0 without one.
pub fn version(object: &Value) -> u64 {
    text(&object["metadata"]["resourceVersion"]).parse().unwrap_or(0)
}

/// Returns whether a request changes an object. Dry runs and access reviews change nothing.
pub fn is_write(method: &str, path: &str, query: &str) -> bool {
    matches!(method, "POST" | "PUT" | "PATCH" | "DELETE")
        && !query.contains("dryRun=All")
        && !path.contains("/authorization.k8s.io/")
}

/// Returns a name for a write that is the same in each session.
///
/// The name of a status write contains the phase and the states of the steps. Generated objects are named after their run and step.
pub fn write_key(method: &str, path: &str, body: &Value) -> String {
    if path.starts_with("/proxies") {
        let change = if body["enabled"].is_boolean() { format!(" enabled={}", body["enabled"]) } else { String::new() };
        return format!("{method} toxiproxy {}{change}", without_hashes(path));
    }
    let parts: Vec<&str> = path.split('/').collect();
    let at = parts.iter().position(|part| *part == "namespaces").map_or(0, |at| at + 2);
    let (resource, name, sub) = (
        parts.get(at).copied().unwrap_or_default(),
        parts.get(at + 1).copied().unwrap_or_default(),
        parts.get(at + 2).copied().unwrap_or_default(),
    );
    match (method, resource) {
        ("PUT" | "PATCH", "soakruns") if sub == "status" => {
            format!("status {name} {}", status_key(&restore_status(&body["status"])))
        }
        ("PUT" | "PATCH", "failureinjections") if sub == "status" => {
            format!("status fi/{} {}", without_hashes(name), injection_key(&body["status"]))
        }
        ("PATCH", "soakruns") => {
            let on = body["metadata"]["finalizers"].as_array().is_some_and(|list| !list.is_empty());
            format!("finalizer {name} {}", if on { "on" } else { "off" })
        }
        ("PATCH", "failureinjections") if body["metadata"]["finalizers"].is_array() => {
            let on = body["metadata"]["finalizers"].as_array().is_some_and(|list| !list.is_empty());
            format!("finalizer fi/{} {}", without_hashes(name), if on { "on" } else { "off" })
        }
        ("PATCH", _) if body.is_array() => format!("PATCH {resource} {}{}", without_hashes(name), describe_patch(body)),
        ("POST", "events") => {
            let run = text(&body["regarding"]["name"]);
            format!("event {} {}", without_hashes(run), text(&body["reason"]))
        }
        ("PATCH", "events") => "event again".to_owned(),
        (_, "leases") => "lease".to_owned(),
        ("POST" | "PATCH", _) => match step_path(body) {
            Some(step_path) => format!("{method} {resource} {step_path}"),
            None if name.is_empty() => {
                format!("{method} {resource} {}", without_hashes(text(&body["metadata"]["name"])))
            }
            None => format!("{method} {resource} {}{sub}", without_hashes(name)),
        },
        _ => format!("{method} {resource} {}", without_hashes(name)),
    }
}

/// Returns the fields that a JSON patch changes, with their new values. Injecting and reverting a fault differ only in the values.
fn describe_patch(patch: &Value) -> String {
    let changes = patch.as_array().into_iter().flatten().filter(|operation| operation["op"] != "test");
    changes.fold(String::new(), |mut text, change| {
        let value = change["value"].as_str().map_or_else(|| change["value"].to_string(), str::to_owned);
        // Writing to a string does not fail.
        let _ = write!(text, " {}={value}", self::text(&change["path"]).rsplit('/').next().unwrap_or_default());
        text
    })
}

/// Returns the phase of an injection and the states of its journal.
pub fn injection_key(status: &Value) -> String {
    let mut key = text(&status["phase"]).to_owned();
    for entry in status["journal"].as_array().into_iter().flatten() {
        let _ = write!(key, " {}", text(&entry["state"]));
    }
    key
}

/// Removes hashes from a name. They depend on UIDs.
fn without_hashes(name: &str) -> String {
    let is_hash = |part: &&str| part.len() < 8 || !part.chars().all(|c| c.is_ascii_hexdigit());
    name.split('-').filter(is_hash).collect::<Vec<_>>().join("-")
}

/// Returns the run, run attempt, cycle, phase, step and step attempt from the labels of an object. Returns `None` without such labels.
pub fn step_path(object: &Value) -> Option<String> {
    let labels = &object["metadata"]["labels"];
    labels["soak.dev/run-uid"].as_str()?;
    let mut parts = Vec::new();
    for label in ["run", "run-attempt", "record", "cycle", "phase", "step", "step-attempt"] {
        if let Some(value) = labels[format!("soak.dev/{label}")].as_str() {
            parts.push(value);
        }
    }
    Some(parts.join("/"))
}

/// Returns the status of a run with the state from its checkpoint.
pub fn restore_status(status: &Value) -> Value {
    let state = text(&status["checkpoint"]).split_once(':').and_then(|(_, state)| STANDARD.decode(state).ok());
    let state: Option<Value> = state.and_then(|state| serde_json::from_reader(DeflateDecoder::new(&*state)).ok());
    let mut restored = status.clone();
    if let (Some(Value::Object(state)), Value::Object(fields)) = (state, &mut restored) {
        fields.remove("checkpoint");
        fields.extend(state);
    }
    restored
}

/// Returns the phase, the section, and the states of the steps in the current phase.
pub fn status_key(status: &Value) -> String {
    let mut key = text(&status["phase"]).to_owned();
    if let Some(attempt) = status["attempt"].as_u64().filter(|attempt| *attempt > 1) {
        let _ = write!(key, " a{attempt}");
    }
    if status["suspendedAt"].is_string() {
        key.push_str(" suspended");
    }
    let section = &status["currentSection"];
    if let Some(phase) = section["phases"].as_array().and_then(|phases| phases.last()) {
        let _ = write!(key, " {}{}/{}", text(&section["section"]), section["cycle"], text(&phase["name"]));
        for step in phase["steps"].as_array().into_iter().flatten() {
            let state = text(&step["state"]);
            if state != "Waiting" && state != "Succeeded" {
                let _ = write!(key, " {}={state}{}", text(&step["name"]), step["attempt"]);
            }
        }
        if section["outcome"].is_string() {
            key.push_str(" ended");
        }
    }
    let reason = text(&status["termination"]["reason"]);
    if !reason.is_empty() {
        let _ = write!(key, " {reason}");
    }
    key
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn write_names_do_not_depend_on_uids() {
        let labels = json!({"soak.dev/run": "pods", "soak.dev/run-uid": "u", "soak.dev/run-attempt": "1",
            "soak.dev/cycle": "2", "soak.dev/phase": "work", "soak.dev/step": "one", "soak.dev/step-attempt": "1"});
        let pod = json!({"metadata": {"name": "pods-one-c2-0123456789", "labels": labels}});
        assert_eq!(write_key("POST", "/api/v1/namespaces/n/pods", &pod), "POST pods pods/1/2/work/one/1");
        let path = "/api/v1/namespaces/n/pods/pods-one-c2-0123456789";
        assert_eq!(write_key("DELETE", path, &Value::Null), "DELETE pods pods-one-c2");
        let status = json!({"status": {"phase": "Running", "attempt": 1, "currentSection": {"section": "Cycle", "cycle": 2,
            "phases": [{"name": "work", "steps": [{"name": "one", "state": "Active", "attempt": 1},
                {"name": "two", "state": "Waiting", "attempt": 0}]}]}}});
        assert_eq!(
            write_key("PUT", "/apis/soak.dev/v1alpha1/namespaces/n/soakruns/pods/status", &status),
            "status pods Running Cycle2/work one=Active1"
        );
    }

    #[test]
    fn dry_runs_and_access_reviews_are_not_writes() {
        assert!(is_write("POST", "/api/v1/namespaces/n/pods", ""));
        assert!(!is_write("POST", "/api/v1/namespaces/n/pods", "dryRun=All"));
        assert!(!is_write("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", ""));
        assert!(!is_write("GET", "/api/v1/namespaces/n/pods", ""));
    }
}
