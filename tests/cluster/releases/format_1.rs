//! Checks that the objects and the manifests of format 1 work after an upgrade.

use std::{fs, process::Command};

use serde_json::{Value, json};

use super::{
    control_plane::{ControlPlane, stdout},
    difference,
};
use crate::support::{plugin_path, wait_for};
use soak_fixtures::release::Release;

const API: &str = "soak.dev/v1alpha1";

#[tokio::test]
async fn objects_of_format_1_work_after_upgrade() {
    let release = Release::format_1();
    let cluster = ControlPlane::start(&release, &release.objects()).await;
    let volume = cluster.directory.join("volume");
    assert!(Command::new("cp").arg("-r").arg(release.path("volume")).arg(&volume).status().unwrap().success());
    let nap = json!([{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": "0s"}}]}]);
    cluster.namespace.create_run("queued", json!({"mutex": {"name": "database"}, "phases": nap})).await;
    check_finished_runs(&cluster, &release);

    let mut operator = cluster.operator("127.0.0.1:0");
    operator.arg("--results-volume-path").arg(&volume);
    let _operator = cluster.start_after_upgrade(operator);
    check_injections(&cluster).await;
    check_active_runs(&cluster).await;
    check_rerun_and_schedule(&cluster).await;
    check_manifests(&cluster, &release).await;

    let events = cluster.list("v1", "events").await;
    assert_eq!(events.iter().find(|it| it["reason"] == "StatusUnreadable"), None);
}

/// Runs the plugin with the volume, and returns its output.
fn plugin(cluster: &ControlPlane, line: &str) -> String {
    let mut command = cluster.command(&plugin_path());
    command.current_dir(&cluster.directory).env("SOAK_RESULTS_VOLUME_PATH", "volume");
    let output = command.args(["-n", &cluster.namespace.name]).args(line.split(' ')).output().unwrap();
    let messages = String::from_utf8_lossy(&output.stderr);
    assert!(!messages.contains("warning"), "{line}: {messages}");
    stdout(output)
}

fn check_finished_runs(cluster: &ControlPlane, release: &Release) {
    let report = |arguments: &str| -> Value {
        plugin(cluster, &format!("report {arguments} --exit-code -o report"));
        fs::read_to_string(cluster.directory.join("report/summary.json")).unwrap().parse().unwrap()
    };
    let (current, released) = (report("finished"), release.read("finished/report.json"));
    let renames = [
        ("\"passed\":", "\"succeeded\":"),
        ("\"Passed\"", "\"CriteriaMet\""),
        ("\"record\"", "\"Record\""),
        ("\"words\":", "\"summary\":"),
        ("\"damaged\":", "\"corruptRecords\":"),
        ("\"dependences\":", "\"correlations\":"),
        ("\"manifest\":", "\"provenance\":"),
        ("\"targets\":", "\"clusters\":"),
    ];
    let mut expected: Value =
        renames.iter().fold(released.clone(), |text, (old, new)| text.replace(old, new)).parse().unwrap();
    // The provenance has the spec as it was written.
    expected["provenance"]["spec"] = released.parse::<Value>().unwrap()["manifest"]["spec"].take();
    // Format 1 has interpolated percentiles, and knew no units of outputs.
    for metric in expected["metrics"].as_array_mut().unwrap() {
        metric
            .as_object_mut()
            .unwrap()
            .retain(|name, _| !["p50", "p90", "p95", "p99", "unit"].contains(&name.as_str()));
    }
    assert_eq!(difference::find("report", &expected, &current), [""; 0]);

    let night = report("night-2 --baseline-selector series=nights --baseline-count 1");
    assert_eq!(json!([night["stored"], night["baseline"]["cycles"]["succeeded"]]), json!([6, 6]), "{night:#}");
    for (line, part) in [
        ("cycles finished", "NonZeroExit"),
        ("get finished", "CriteriaMet"),
        ("get", "ClusterUnreachable"),
        ("compare night-1 night-2", "0 of 4 metrics changed"),
        ("trend night-1 night-2 night-3 --json", "steps.settled.outputs.size"),
        ("reproduce finished work/probe --attempt 1 --cycle 2", "localhost/busybox:1"),
    ] {
        let output = plugin(cluster, line);
        assert!(output.contains(part), "{line}: {output}");
    }
    let row = cluster.kubectl(&["get", "soakrun", "finished", "--no-headers"]);
    assert_eq!(row.split_whitespace().take(5).collect::<Vec<_>>(), ["finished", "Succeeded", "3/3", "2", "1"]);
}

async fn check_injections(cluster: &ControlPlane) {
    let finished = async |name: &str| {
        let status = || async { Some(cluster.get(API, "failureinjections", name).await?["status"].take()) };
        wait_for(name, || async { status().await.filter(|it| it["finishedAt"].is_string()) }).await
    };
    for name in ["active", "created"] {
        assert_eq!(finished(name).await["phase"], "Recovered", "{name}");
    }
    assert_eq!(cluster.get("v1", "configmaps", "injection-settings").await.unwrap()["data"]["mode"], "normal");
    assert_eq!(cluster.get("v1", "configmaps", "fault-object").await, None);
    let preview = finished("pending").await["preview"].take();
    assert_eq!(preview.as_array().unwrap().iter().map(|it| &it["name"]).collect::<Vec<_>>(), ["canary"]);
}

async fn check_active_runs(cluster: &ControlPlane) {
    let mut statuses = Vec::new();
    for (name, cycles) in [("active", 3), ("resting", 2), ("queued", 1)] {
        let status = json!(cluster.namespace.wait_until_finished(name).await.status);
        let result = json!([status["phase"], status["attempt"], status["cycles"]["succeeded"]]);
        assert_eq!(result, json!(["Succeeded", 1, cycles]), "{name}: {status:#}");
        statuses.push(status);
    }
    let time = |it: &Value| it.as_str().unwrap().parse::<chrono::DateTime<chrono::Utc>>().unwrap();
    assert!(time(&statuses[2]["startedAt"]) >= time(&statuses[0]["finishedAt"]), "both runs have held the mutex");
    let data = async |name| Some(cluster.get("v1", "configmaps", name).await?["data"].take());
    assert_eq!(data("active-result").await, Some(json!({"result": "3 cycles, then west, true"})));
    assert_eq!(data("active-settings").await, Some(json!({"mode": "normal"})));
    assert_eq!(data("active-marker").await, None);
    let leases = || cluster.list("coordination.k8s.io/v1", "leases");
    wait_for("the release of the mutex", || async { leases().await.is_empty().then_some(()) }).await;
    assert!(plugin(cluster, "cycles active").lines().count() > 3, "a cycle is missing");

    assert_eq!(json!(cluster.namespace.wait_until_finished("remote").await.status)["phase"], "Failed");
    assert_eq!(data("meant-for-staging").await, None);
}

async fn check_rerun_and_schedule(cluster: &ControlPlane) {
    let refusal = cluster.plugin(&["rerun", "night-2"]);
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("was renamed; use"), "{refusal:?}");
    let mut run = cluster.get(API, "soakruns", "night-2").await.unwrap();
    soak_api::stored::upgrade_spec("SoakRun", &mut run["spec"]);
    run["spec"]["rerunToken"] = "third".into();
    let file = cluster.directory.join("night-2.json");
    fs::write(&file, run.to_string()).unwrap();
    cluster.kubectl(&["replace", "-f", file.to_str().unwrap()]);
    cluster.namespace.wait_until("night-2", "attempt 2", |run| json!(run.status)["attempt"] == 2).await;
    plugin(cluster, "trigger yearly --name night-4");
    for (name, attempt) in [("night-2", 2), ("night-4", 1)] {
        let run = cluster.namespace.wait_until_finished(name).await;
        assert_eq!(json!(run.status)["phase"], "Succeeded", "{:#}", json!(run.status));
        // Only the template names the store.
        let summary =
            format!("volume/results/naps/format-1/{name}/{}/a{attempt}/summary.json", run.metadata.uid.unwrap());
        assert!(cluster.directory.join(&summary).exists(), "{summary}");
    }
    wait_for("the last run of the schedule", || async {
        let schedule = cluster.get(API, "soakschedules", "yearly").await?;
        (schedule["status"]["lastRun"]["name"] == "night-4" && schedule["status"]["activeCount"] == 0).then_some(())
    })
    .await;
}

/// Checks that new objects are refused with the names of format 1, and accepted with those that the plugin gives.
async fn check_manifests(cluster: &ControlPlane, release: &Release) {
    let output = cluster.plugin(&["validate", release.path("manifests").to_str().unwrap()]);
    assert!(!output.status.success() && format!("{output:?}").contains("was renamed; use"), "{output:?}");

    let in_phase = |step: Value| json!({"cycles": 1, "phases": [{"name": "p", "steps": [step]}]});
    let object = json!({"apiVersion": "v1", "kind": "Pod", "name": "a"});
    let wait = json!({"name": "s", "wait": {"objectRef": object, "until": "true"}});
    let fault = json!({"target": {"labelSelector": "a=b"}, "podKill": {}});
    let signal = json!({"target": {"name": "a"}, "process": {"signal": "Kill"}});
    let choice = json!({"alternatives": [{"target": "${params.a}", "network": {"means": "Node"}}]});
    let choice = json!({"name": "s", "inject": {"template": choice}});
    let short = json!({"templateRef": {"name": "nap"}, "exclusive": {"key": "a"}});
    for (kind, mut spec, problem) in [
        ("SoakRun", short, "exclusive: was renamed; use mutex"),
        ("SoakRun", in_phase(wait.clone()), "wait.until: was renamed; use successCondition"),
        ("SoakRun", in_phase(json!({"name": "g", "parallel": [wait]})), "wait.until: was renamed"),
        ("SoakRun", in_phase(json!({"name": "s", "inject": {"template": fault}})), "target.labelSelector"),
        ("SoakRun", in_phase(json!({"name": "g", "parallel": [choice]})), "network.means: was renamed; use mode"),
        ("FailureInjection", fault, "target.labelSelector: was renamed; use selector"),
        ("FailureInjection", signal, "process.signal: Kill was renamed; use SIGKILL"),
    ] {
        spec["serviceAccountName"] = "soak".into();
        let mut object = json!({"metadata": {"name": "new"}, "apiVersion": API, "kind": kind, "spec": spec});
        let url = format!("/apis/{API}/namespaces/{}/{}s?dryRun=All", cluster.namespace.name, kind.to_lowercase());
        let create = async |object: &Value| {
            let request = http::Request::post(&url).body(object.to_string().into_bytes()).unwrap();
            cluster.namespace.client.request::<Value>(request).await
        };
        let error = create(&object).await.unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
        soak_api::stored::upgrade_object(&mut object);
        create(&object).await.unwrap();
    }
}
