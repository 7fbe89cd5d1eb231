//! Checks the released names that only running programs show: variables of pods, exit codes and files of reports.

use std::{fs, process::Command};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::control_plane::{ControlPlane, Process, stdout};
use crate::support::{script, wait_for};
use soak_fixtures::release::{Names, Release, check_names};

#[tokio::test]
async fn released_variables_exit_codes_and_files_exist() {
    let release = &Release::all()[0];
    let cluster = ControlPlane::start(release, &release.objects()[..1]).await;
    let mut command = cluster.operator("127.0.0.1:0");
    command.args(["--helper-image=localhost/helper:1", "--results-volume-path"]).arg(&cluster.directory);
    let operator = Process(command.spawn().unwrap());
    let mut names = Names::default();
    add_pod_variables(&mut names, &cluster).await;
    add_plugin_exit_codes(&mut names, &cluster).await;
    add_report_files(&mut names, &cluster);
    add_operator_exit_codes(&mut names, &cluster, operator);
    check_names("behavior", &names);
}

fn spec(step: &Value) -> Value {
    json!({"phases": [{"name": "work", "steps": [step]}]})
}

/// Creates the run `waiting`, which never finishes because the cluster has no node.
async fn add_pod_variables(names: &mut Names, cluster: &ControlPlane) {
    let mut pod = script("true");
    pod["artifacts"] = json!({});
    let mut spec = spec(&json!({"name": "pod", "pod": pod, "pendingTimeout": "1h"}));
    spec["results"] = json!({"objectStore": {"url": format!("file://{}/store", cluster.directory.display())}});
    cluster.namespace.create_run("waiting", spec).await;
    let pod = wait_for("the pod", || async { cluster.list("v1", "pods").await.pop() }).await;
    let variables = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    names.add("environment variables of pods", variables.iter().map(|it| it["name"].as_str().unwrap()));
}

async fn add_plugin_exit_codes(names: &mut Names, cluster: &ControlPlane) {
    let check =
        |expression: &str| spec(&json!({"name": "check", "assert": {"conditions": [{"expression": expression}]}}));
    cluster.namespace.create_run("succeeded", check("cycle.number == 1")).await;
    cluster.namespace.create_run("failed", check("cycle.number == 2")).await;
    cluster.namespace.create_run("aborted", spec(&json!({"name": "rest", "sleep": {"duration": "10m"}}))).await;
    cluster.namespace.patch_run("aborted", json!({"abort": true})).await;
    for run in ["succeeded", "failed", "aborted"] {
        cluster.namespace.wait_until_finished(run).await;
    }
    for arguments in
        ["wait succeeded", "wait failed", "wait aborted", "wait waiting --timeout=1s", "get missing", "--unknown"]
    {
        let output = cluster.plugin(&arguments.split(' ').collect::<Vec<_>>());
        names.add(&format!("kubectl soak {arguments} (exit code)"), output.status.code());
    }
}

fn add_report_files(names: &mut Names, cluster: &ControlPlane) {
    let directory = cluster.directory.join("report");
    stdout(cluster.plugin(&["report", "succeeded", "--output", directory.to_str().unwrap()]));
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.add("files of a report", files);
}

fn add_operator_exit_codes(names: &mut Names, cluster: &ControlPlane, mut operator: Process) {
    kill_process(Pid::from_child(&operator.0), Signal::TERM).unwrap();
    names.add("soak-operator after SIGTERM (exit code)", operator.0.wait().unwrap().code());
    let code = |command: &mut Command| command.status().unwrap().code();
    names.add("soak-operator --unknown (exit code)", code(cluster.operator("127.0.0.1:0").arg("--unknown")));
    let mut without_cluster = cluster.operator("127.0.0.1:0");
    without_cluster.env_clear().env("KUBECONFIG", cluster.directory.join("missing"));
    names.add("soak-operator without a cluster (exit code)", code(&mut without_cluster));
}
