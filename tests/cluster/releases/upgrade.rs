//! Checks that the objects of each release work after an upgrade.

use std::{fs, process::Command};

use regex::Regex;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    control_plane::{ControlPlane, stdout},
    difference,
};
use crate::support::wait_for;
use soak_fixtures::release::Release;

const API: &str = "soak.dev/v1alpha1";

#[tokio::test]
async fn objects_of_format_2_work_after_upgrade() {
    let release = Release::named("a15f681");
    let cluster = ControlPlane::start(&release, &release.objects()).await;
    let _operator = cluster.start_operator_after_upgrade("127.0.0.1:0");
    check_injections(&cluster, &["active-settings", "injection-settings"]).await;
    let injection = cluster.get(API, "failureinjections", "active").await.unwrap();
    assert_eq!(injection["status"]["phase"], "Recovered", "{injection:#}");
    check_active_run(&cluster).await;
    check_schedule_and_template(&cluster).await;
    check_report(&cluster, &release, 0);
    check_manifests(&cluster, &release);
}

#[tokio::test]
async fn objects_of_format_3_work_after_upgrade() {
    let release = Release::named("c95ef1c");
    let cluster = ControlPlane::start(&release, &release.objects()).await;
    // The pods of the manifests and of the workers need it, and no controller creates it here.
    cluster.kubectl(&["create", "serviceaccount", "default"]);
    let mut operator = cluster.operator("127.0.0.1:0");
    operator.arg("--helper-image=localhost/helper:1");
    let _operator = cluster.start_after_upgrade(operator);
    check_report(&cluster, &release, 1);
    check_active_search(&cluster, &release).await;
    check_active_load(&cluster).await;
    check_injections(&cluster, &["active-settings"]).await;
    check_manifests(&cluster, &release);
}

#[tokio::test]
async fn objects_of_format_4_work_after_upgrade() {
    let release = Release::named("e424820");
    let cluster = ControlPlane::start(&release, &release.objects()).await;
    cluster.kubectl(&["create", "serviceaccount", "default"]);
    check_report(&cluster, &release, 1);
    let history = parse_json(&stdout(cluster.plugin(&["history", "nightly", "--json"])));
    let differences = difference::find("history.json", &parse_json(&release.read("schedule/history.json")), &history);
    assert!(differences.is_empty(), "{differences:#?}");
    let store = release.path("results/nightly").display().to_string();
    let stored = parse_json(&stdout(cluster.plugin(&["history", "nightly", "--json", "--from", &store])));
    assert_eq!(stored["runs"].as_array().unwrap().len(), 5, "{stored:#}");
    let table = stdout(cluster.plugin(&["history", "nightly"]));
    assert!(table.contains("/works failed in 4 of 4 cycles"), "{table}");

    let volume = cluster.directory.join("results");
    stdout(Command::new("cp").arg("-r").arg(release.path("results")).arg(&volume).output().unwrap());
    let mut operator = cluster.operator("127.0.0.1:0");
    operator.arg("--helper-image=localhost/helper:1").arg("--results-volume-path").arg(volume);
    let _operator = cluster.start_after_upgrade(operator);
    tokio::join!(check_active_inspection(&cluster), check_baseline_of_deleted_runs(&cluster));
    check_manifests(&cluster, &release);
}

#[tokio::test]
async fn finished_runs_of_format_5_keep_their_verdicts() {
    let release = Release::named("9e6501f");
    for (directory, exit_code, start) in [("finished", 1, "The liveness probe killed"), ("gate", 0, "None of 11")] {
        let cluster = ControlPlane::start(&release, &release.objects_in(&[directory])).await;
        apply_manifest(&cluster, &release, directory);
        check_report_of("app", directory, &cluster, &release, exit_code);
        let report = parse_json(&fs::read_to_string(cluster.directory.join("report/summary.json")).unwrap());
        assert!(report["cause"].as_str().unwrap().starts_with(start), "{}", report["cause"]);
    }
}

#[tokio::test]
async fn rare_active_run_of_format_5_is_aborted_after_upgrade() {
    let release = Release::named("9e6501f");
    let cluster = ControlPlane::start(&release, &release.objects_in(&["active"])).await;
    apply_manifest(&cluster, &release, "active");
    check_abort(&cluster, "app").await;
}

#[tokio::test]
async fn finished_runs_of_format_6_keep_their_findings() {
    let release = Release::named("f62f5ae");
    for (directory, run, finding) in
        [("finished", "app-ttymm", "lost-requests/errors"), ("gate", "app-j2yek", "changed-response/release/responses")]
    {
        let cluster = ControlPlane::start(&release, &release.objects_in(&[directory])).await;
        check_report_of(run, directory, &cluster, &release, 1);
        let report = parse_json(&fs::read_to_string(cluster.directory.join("report/summary.json")).unwrap());
        assert_eq!(report["findings"][0]["id"], finding);
    }
}

#[tokio::test]
async fn rare_active_run_of_format_6_is_aborted_after_upgrade() {
    let release = Release::named("f62f5ae");
    let cluster = ControlPlane::start(&release, &release.objects_in(&["active"])).await;
    cluster.kubectl(&["apply", "--filename", release.path("manifests/roles-of-active.yaml").to_str().unwrap()]);
    check_abort(&cluster, "app-u47or").await;
}

#[tokio::test]
async fn rare_manifests_of_format_6_are_valid_and_their_roles_are_enough() {
    let release = Release::named("f62f5ae");
    let metadata = json!({"name": "me-tenant", "uid": "1", "creationTimestamp": "2027-01-04T00:00:00Z"});
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    let cluster = ControlPlane::start(&release, &[namespace]).await;
    for name in ["all-faults", "gate", "schedule"] {
        apply_manifest(&cluster, &release, name);
        cluster.kubectl(&["delete", "roles,soakruns.soak.dev", "--all"]);
    }
}

#[tokio::test]
async fn finished_test_of_format_7_keeps_its_report_and_its_schedule_starts_next_one() {
    let release = Release::named("2c2fceb");
    let cluster = ControlPlane::start(&release, &release.objects_in(&["finished"])).await;
    check_report_of("nightly-manual-0c26", "finished", &cluster, &release, 0);
    assert_eq!(stdout(cluster.plugin(&["history", "nightly"])), release.read("finished/history.txt"));
    apply_accounts(&cluster, &release);
    let manifest = release.path("manifests/schedule.yaml").display().to_string();
    cluster.kubectl(&["apply", "--validate=strict", "--filename", &manifest]);
    let _operator = cluster.start_operator_after_upgrade("127.0.0.1:0");
    check_ready(&cluster, "soakschedules", "nightly", r#"{"spec": {"failedRunsHistoryLimit": 4}}"#).await;
    stdout(cluster.plugin(&["trigger", "nightly", "--name", "next"]));
}

#[tokio::test]
async fn test_of_format_7_that_plugin_has_planned_keeps_its_warning() {
    let release = Release::named("2c2fceb");
    let cluster = ControlPlane::start(&release, &release.objects_in(&["warning"])).await;
    check_report_of("app-z3xxd", "warning", &cluster, &release, 0);
    let report = fs::read_to_string(cluster.directory.join("report/summary.json")).unwrap();
    assert!(report.contains("ignored-sigterm/sh"), "{report}");
}

#[tokio::test]
async fn active_test_of_format_7_is_aborted_after_upgrade() {
    let release = Release::named("2c2fceb");
    let cluster = ControlPlane::start(&release, &release.objects_in(&["active"])).await;
    apply_accounts(&cluster, &release);
    let manifest = release.path("manifests/active.yaml").display().to_string();
    stdout(cluster.plugin(&["validate", &manifest]));
    cluster.kubectl(&["apply", "--validate=strict", "--filename", &manifest]);
    check_abort(&cluster, "active").await;
}

/// Creates the roles of the chart of a release, and its accounts in the namespace.
fn apply_accounts(cluster: &ControlPlane, release: &Release) {
    let objects = release.read("manifests/roles.yaml");
    let objects = serde_yaml_ng::Deserializer::from_str(&objects).map(|it| Value::deserialize(it).unwrap());
    let is_needed = |it: &Value| it["kind"] == "ClusterRole" || it["metadata"]["namespace"] == cluster.namespace.name;
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects.filter(is_needed).collect::<Vec<_>>()});
    let file = cluster.directory.join("accounts.json");
    fs::write(&file, list.to_string()).unwrap();
    cluster.kubectl(&["apply", "--filename", file.to_str().unwrap()]);
}

async fn check_abort(cluster: &ControlPlane, run: &str) {
    let mut operator = cluster.operator("127.0.0.1:0");
    operator.arg("--helper-image=localhost/helper:1");
    let _operator = cluster.start_after_upgrade(operator);
    stdout(cluster.plugin(&["abort", run]));
    let status = json!(cluster.namespace.wait_until_finished(run).await.status);
    assert_eq!(json!([status["phase"], status["reason"]]), json!(["Aborted", "Aborted"]), "{status:#}");
    stdout(cluster.plugin(&["report", run, "--output", cluster.directory.join("report").to_str().unwrap()]));
    let is_empty = || async { cluster.list(API, "failureinjections").await.is_empty().then_some(()) };
    wait_for("the deletion of all injections", is_empty).await;
}

/// Applies the output of `init` again, which adds the roles of a stored run. They must have all permissions that the run needs today.
fn apply_manifest(cluster: &ControlPlane, release: &Release, name: &str) {
    let manifest = release.path(&format!("manifests/{name}.yaml")).display().to_string();
    stdout(cluster.plugin(&["validate", &manifest]));
    cluster.kubectl(&["apply", "--validate=strict", "--filename", &manifest]);
    let needed = cluster.directory.join("roles.yaml");
    fs::write(&needed, stdout(cluster.plugin(&["rbac", "-f", &manifest]))).unwrap();
    let changes =
        cluster.kubectl(&["auth", "reconcile", "--dry-run=client", "--output=json", "-f", needed.to_str().unwrap()]);
    let rules = |role: &Value| (role["kind"] == "Role").then(|| role["rules"].clone());
    let objects = serde_json::Deserializer::from_str(&changes).into_iter::<Value>();
    let mut needed: Vec<Value> = objects.filter_map(|object| rules(&object.unwrap())).collect();
    let stored = parse_json(&cluster.kubectl(&["get", "roles", "--output=json"]));
    let stored: Vec<Value> = stored["items"].as_array().unwrap().iter().filter_map(rules).collect();
    for rules in needed.iter_mut().filter(|rules| !stored.contains(rules)) {
        // These permissions of 0.6.0 are optional, and the changelog has their upgrade steps.
        let is_new = |rule: &Value| ["pods/eviction", "replicasets"].iter().any(|it| rule["resources"] == json!([it]));
        rules.as_array_mut().unwrap().retain(|rule| !is_new(rule));
    }
    assert!(needed.len() == stored.len() && needed.iter().all(|it| stored.contains(it)), "{needed:#?}\n{stored:#?}");
}

/// Without a node, the inspector is silent, so the run is judged on what it has stored.
async fn check_active_inspection(cluster: &ControlPlane) {
    let status = json!(cluster.namespace.wait_until_finished("active").await.status);
    let load = &status["loads"][0];
    let result =
        json!([status["phase"], status["reason"], status["cycles"]["succeeded"], load["failures"], load["requests"]]);
    assert_eq!(result, json!(["Failed", "CriteriaNotMet", 3, 0, 7_096]), "{status:#}");
    assert!(status["message"].as_str().unwrap().contains("main.auditTrail"), "{status:#}");
}

async fn check_baseline_of_deleted_runs(cluster: &ControlPlane) {
    let active = json!(cluster.namespace.wait_until_finished("nightly-202701011621").await.status);
    assert_eq!(json!([active["phase"], active["cycles"]["succeeded"]]), json!(["Inconclusive", 4]), "{active:#}");
    stdout(cluster.plugin(&["trigger", "nightly", "--name", "next"]));
    let next = json!(cluster.namespace.wait_until_finished("next").await.status);
    assert!(next["checks"].to_string().contains("since 3 earlier runs"), "{next:#}");
}

/// Without a node, the worker is lost, so the load keeps exactly its stored counts.
async fn check_active_load(cluster: &ControlPlane) {
    let status = json!(cluster.namespace.wait_until_finished("active").await.status);
    let load = &status["loads"][0];
    let result =
        json!([status["phase"], status["reason"], status["cycles"]["succeeded"], load["failures"], load["requests"]]);
    assert_eq!(result, json!(["Failed", "CriteriaNotMet", 3, 2_965, 4_515]), "{status:#}");
}

async fn check_active_search(cluster: &ControlPlane, release: &Release) {
    let status = wait_for("the end of the search", || async {
        let status = cluster.get(API, "soaksearches", "versions").await?["status"].take();
        status["finishedAt"].is_string().then_some(status)
    })
    .await;
    let released = parse_json(&release.read("active/search-report.json"));
    let result = |it: &Value| {
        let first_runs = &it["runs"].as_array().unwrap()[..3];
        json!([it["phase"], it["answer"]["firstBad"], it["answer"]["failure"], first_runs])
    };
    assert_eq!(result(&status), result(&released), "{status:#}");
}

async fn check_injections(cluster: &ControlPlane, targets: &[&str]) {
    let is_final = |it: &Value| ["Recovered", "Failed", "Skipped"].iter().any(|phase| it["status"]["phase"] == *phase);
    wait_for("the end of all injections", || async {
        let events = cluster.list("v1", "events").await;
        if let Some(event) = events.iter().find(|event| event["reason"] == "StatusUnreadable") {
            panic!("{}: {}", event["involvedObject"], event["message"]);
        }
        cluster.list(API, "failureinjections").await.iter().all(is_final).then_some(())
    })
    .await;
    for target in targets {
        assert_eq!(
            cluster.get("v1", "configmaps", target).await.unwrap()["data"],
            json!({"mode": "normal"}),
            "{target}"
        );
    }
}

async fn check_active_run(cluster: &ControlPlane) {
    let status = json!(cluster.namespace.wait_until_finished("active").await.status);
    let result = json!([status["phase"], status["cycles"]["succeeded"], status["checks"][0]["outcome"]]);
    assert_eq!(result, json!(["Succeeded", 3, "Succeeded"]), "{status:#}");
    assert_eq!(cluster.get("v1", "configmaps", "active-marker").await, None);
}

async fn check_schedule_and_template(cluster: &ControlPlane) {
    check_ready(cluster, "soaktemplates", "nap", r#"{"spec": {"runSpec": {"cycles": 2}}}"#).await;
    check_ready(cluster, "soakschedules", "yearly", r#"{"spec": {"failedRunsHistoryLimit": 4}}"#).await;
}

/// The stored conditions are already true. Only a new generation shows that the operator works with an object.
async fn check_ready(cluster: &ControlPlane, plural: &str, name: &str, patch: &str) {
    cluster.kubectl(&["patch", plural, name, "--type=merge", "--patch", patch]);
    let ready = wait_for(&format!("a new condition Ready of {name}"), || async {
        let object = cluster.get(API, plural, name).await?;
        let ready = object["status"]["conditions"].as_array()?.iter().find(|it| it["type"] == "Ready")?;
        let is_current = ready["observedGeneration"] == object["metadata"]["generation"];
        (is_current && ready["status"] != "Unknown").then(|| ready.clone())
    })
    .await;
    assert_eq!(ready["status"], "True", "{name}: {ready}");
}

fn check_report(cluster: &ControlPlane, release: &Release, exit_code: i32) {
    check_report_of("finished", "finished", cluster, release, exit_code);
}

/// Compares the report on a run with each file that the release has in a directory.
fn check_report_of(run: &str, released: &str, cluster: &ControlPlane, release: &Release, exit_code: i32) {
    let directory = cluster.directory.join("report");
    let output = cluster.plugin(&["report", run, "--exit-code", "--output", directory.to_str().unwrap()]);
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.code() == Some(exit_code) && !messages.contains("warning:"), "{messages}");
    let read = |file: &str| fs::read_to_string(directory.join(file)).unwrap();
    let compare = |file: &str, current: String, parse: fn(&str) -> Value| {
        let path = format!("{released}/{file}");
        if file != "report.json" && !release.path(&path).exists() {
            return Vec::new();
        }
        difference::find(file, &parse(&release.read(&path)), &parse(&current))
    };
    let differences = [
        compare("report.json", read("summary.json"), parse_json),
        compare("ctrf.json", read("ctrf.json"), parse_json),
        compare("junit.xml", read("junit.xml"), parse_tags),
        compare("events.jsonl", stdout(cluster.plugin(&["events", run, "--json"])), parse_lines),
    ];
    let differences = differences.concat().join("\n");
    assert!(differences.is_empty(), "the report on {released} of release {} differs:\n{differences}", release.name);
}

fn parse_json(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

fn parse_lines(text: &str) -> Value {
    text.lines().map(parse_json).collect()
}

/// Returns the name and the attributes of each start tag.
fn parse_tags(xml: &str) -> Value {
    let (tag, attribute) = (Regex::new(r"<([\w-]+)([^>]*)>").unwrap(), Regex::new(r#"(\w+)="([^"]*)""#).unwrap());
    let parse = |(_, [name, attributes]): (&str, [&str; 2])| {
        let attributes =
            attribute.captures_iter(attributes).map(|it| it.extract()).map(|(_, [key, value])| (key, value));
        attributes.chain([("tag", name)]).collect::<Value>()
    };
    tag.captures_iter(xml).map(|it| parse(it.extract())).collect()
}

fn check_manifests(cluster: &ControlPlane, release: &Release) {
    let manifests = release.path("manifests").display().to_string();
    stdout(cluster.plugin(&["validate", &manifests]));
    cluster.kubectl(&["apply", "--dry-run=server", "--validate=strict", "--filename", &manifests]);
}
