//! Input that earlier releases accepted keeps its meaning.

use std::fs;

use serde_json::{Value, json};

use super::control_plane::{ControlPlane, Process, stdout};
use crate::support::{phase, wait_for};
use soak_api::checkpoint::RunPhase;
use soak_fixtures::release::Release;

async fn start() -> (ControlPlane, Process) {
    let release = Release::named("a15f681");
    let cluster = ControlPlane::start(&release, &release.objects()[..1]).await;
    let operator = Process(cluster.operator("127.0.0.1:0").spawn().unwrap());
    (cluster, operator)
}

fn spec(step: &Value) -> Value {
    json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "work", "steps": [step]}]})
}

fn pause() -> Value {
    json!({"name": "pause", "sleep": {"duration": "1ms"}})
}

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "soak.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// Writes a file, and returns its path.
fn write(cluster: &ControlPlane, name: &str, content: &str) -> String {
    let path = cluster.directory.join(name);
    fs::write(&path, content).unwrap();
    path.display().to_string()
}

#[tokio::test]
async fn rare_invalid_duration_without_admission_policy_fails_run() {
    let (cluster, _operator) = start().await;
    let doctor = || String::from_utf8(cluster.plugin(&["doctor"]).stdout).unwrap();
    assert!(doctor().contains("The API server rejects invalid runs"), "{}", doctor());
    cluster.kubectl(&["delete", "validatingadmissionpolicybinding", "soakruns.soak.dev"]);
    let is_named = || doctor().contains("ValidatingAdmissionPolicy soakruns.soak.dev or its binding is missing");
    wait_for("the warning of the doctor", || async { is_named().then_some(()) }).await;

    let mut spec = spec(&pause());
    spec["cooldown"] = "5 minutes".into();
    cluster.namespace.apply(object("SoakRun", "slow", &spec)).await;
    let output = cluster.plugin(&["wait", "slow", "--timeout=5m"]);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(4), "{text}");
    assert!(text.contains("InvalidSpec") && text.contains("spec.cooldown: `5 minutes` must be a duration"), "{text}");
    assert!(is_named() && doctor().contains("spec.cooldown"), "{}", doctor());

    cluster.kubectl(&[
        "patch",
        "soakrun",
        "slow",
        "--type=merge",
        r#"--patch={"spec": {"cooldown": "5m", "rerunToken": "2"}}"#,
    ]);
    stdout(cluster.plugin(&["wait", "slow", "--timeout=5m"]));
}

#[tokio::test]
async fn rare_run_and_schedule_with_same_name_keep_their_roles() {
    let (cluster, _operator) = start().await;
    let mut run = spec(&json!({"name": "count", "list": {"apiVersion": "v1", "kind": "Secret"}}));
    run["serviceAccountName"] = "both".into();
    let schedule =
        json!({"serviceAccountName": "both", "schedule": "0 22 * * *", "runTemplate": {"spec": spec(&pause())}});
    let objects = [object("SoakRun", "shop", &run), object("SoakSchedule", "shop", &schedule)];
    let file = write(&cluster, "shop.yaml", &format!("{}\n---\n{}", objects[0], objects[1]));
    let roles = write(&cluster, "roles.yaml", &stdout(cluster.plugin(&["rbac", "-f", &file])));
    cluster.kubectl(&["apply", "--filename", &roles, "--filename", &file]);
    assert_eq!(phase(&cluster.namespace.wait_until_finished("shop").await), RunPhase::Succeeded);
    cluster.kubectl(&["wait", "soakschedule/shop", "--for=condition=Ready", "--timeout=5m"]);
}

#[tokio::test]
async fn role_without_permissions_of_unused_fault_is_enough() {
    let (cluster, _operator) = start().await;
    let rules = json!([{"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["*"]}]);
    cluster.namespace.create_account("injector", rules).await;
    let template = json!({"target": {"selector": {"matchLabels": {"app": "web"}}}, "podKill": {}});
    let mut run = spec(&pause());
    run["serviceAccountName"] = "injector".into();
    run["injections"] = json!([{"name": "kill", "phase": "work", "probability": "0", "template": template}]);
    cluster.namespace.create_run("calm", run).await;
    let status = cluster.namespace.wait_until_finished("calm").await.status.unwrap();
    assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
}
