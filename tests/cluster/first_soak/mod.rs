//! The way from a workload to the cause of a failure: generated roles, evidence from the system, and the report.

mod evidence;
mod gate;
mod nights;
mod options;
mod owners;
mod planned;
mod roles;
mod test_command;

use std::{fs, path::PathBuf};

use k8s_openapi::api::core::v1::Event;
use kube::{Api, api::ListParams};
use serde_json::{Value, json};

use crate::support::{Namespace, plugin};

/// Returns the standard output and the standard error of the plugin.
fn soak(namespace: &Namespace, arguments: &[&str]) -> (String, String) {
    let output = plugin(namespace, arguments);
    (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Waits for a run, and returns the last line of the standard error, which has the verdict.
fn verdict(namespace: &Namespace, arguments: &[&str]) -> String {
    let (_, lines) = soak(namespace, &[&["wait"], arguments].concat());
    lines.lines().last().unwrap_or_default().to_owned()
}

fn directory(namespace: &Namespace) -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    fs::create_dir_all(&directory).unwrap();
    directory
}

/// Applies YAML documents, and returns them.
async fn apply_all(namespace: &Namespace, yaml: &str) -> Vec<Value> {
    let documents = serde_yaml_ng::Deserializer::from_str(yaml).map(|it| serde::Deserialize::deserialize(it).unwrap());
    let objects: Vec<Value> = documents.filter(|it: &Value| !it.is_null()).collect();
    for object in &objects {
        namespace.apply(object.clone()).await;
    }
    objects
}

/// Creates a run with a new account that has only the roles that `kubectl soak rbac` prints.
async fn start_with_roles(namespace: &Namespace, name: &str, mut spec: Value) {
    spec["serviceAccountName"] = json!(name);
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": name}, "spec": spec});
    let file = directory(namespace).join(format!("{name}.json"));
    fs::write(&file, run.to_string()).unwrap();
    let (roles, errors) = soak(namespace, &["rbac", "-f", file.to_str().unwrap()]);
    assert_eq!(errors, "");
    apply_all(namespace, &roles).await;
    namespace.apply(run).await;
}

async fn allow_faults(namespace: &Namespace) {
    let metadata = json!({"name": namespace.name, "labels": {"soak.dev/injection": "allowed"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
}

/// Returns the reasons and messages of all events of a namespace.
async fn events(namespace: &Namespace) -> String {
    let events =
        Api::<Event>::namespaced(namespace.client.clone(), &namespace.name).list(&ListParams::default()).await.unwrap();
    events
        .into_iter()
        .map(|it| format!("{}: {}\n", it.reason.unwrap_or_default(), it.message.unwrap_or_default()))
        .collect::<Vec<_>>()
        .concat()
}

/// Returns a workload whose container runs a shell script.
fn workload(kind: &str, name: &str, script: &str) -> Value {
    let env = json!([{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "database", "key": "PASSWORD"}}}]);
    let container =
        json!({"name": "main", "image": "localhost/busybox:1", "command": ["sh", "-c", script], "env": env});
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"terminationGracePeriodSeconds": 2, "containers": [container]}});
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

const PASSWORD: &str = "made-up-pw-4711";

async fn create_secret(namespace: &Namespace) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "database"}, "stringData": {"PASSWORD": PASSWORD}});
    namespace.apply(secret).await;
}
