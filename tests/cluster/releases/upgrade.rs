//! Checks that the objects of each release work after an upgrade.

use std::fs;

use regex::Regex;
use serde_json::{Value, json};

use super::{
    control_plane::{ControlPlane, stdout},
    difference,
};
use crate::support::wait_for;
use soak_fixtures::release::Release;

const API: &str = "soak.dev/v1alpha1";

#[tokio::test]
async fn released_objects_work_after_upgrade() {
    for release in Release::all() {
        let cluster = ControlPlane::start(&release, &release.objects()).await;
        let _operator = cluster.start_operator_after_upgrade("127.0.0.1:0");
        check_injections(&cluster).await;
        check_active_run(&cluster).await;
        check_schedule_and_template(&cluster).await;
        check_report(&cluster, &release);
        check_manifests(&cluster, &release);
    }
}

async fn check_injections(cluster: &ControlPlane) {
    let is_final = |it: &Value| ["Recovered", "Failed", "Skipped"].iter().any(|phase| it["status"]["phase"] == *phase);
    wait_for("the end of all injections", || async {
        let events = cluster.list("v1", "events").await;
        if let Some(event) = events.iter().find(|event| event["reason"] == "StatusUnreadable") {
            panic!("{}: {}", event["involvedObject"], event["message"]);
        }
        cluster.list(API, "failureinjections").await.iter().all(is_final).then_some(())
    })
    .await;
    let injection = cluster.get(API, "failureinjections", "active").await.unwrap();
    assert_eq!(injection["status"]["phase"], "Recovered", "{injection:#}");
    for target in ["active-settings", "injection-settings"] {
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
    // The stored conditions are already true. Only a new generation shows that the operator works with the objects.
    for (plural, name, patch) in [
        ("soaktemplates", "nap", r#"{"spec": {"runSpec": {"cycles": 2}}}"#),
        ("soakschedules", "yearly", r#"{"spec": {"failedRunsHistoryLimit": 4}}"#),
    ] {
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
}

fn check_report(cluster: &ControlPlane, release: &Release) {
    let directory = cluster.directory.join("report");
    let output = cluster.plugin(&["report", "finished", "--exit-code", "--output", directory.to_str().unwrap()]);
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success() && !messages.contains("warning"), "{messages}");
    let read = |file: &str| fs::read_to_string(directory.join(file)).unwrap();
    let compare = |file: &str, current: String, parse: fn(&str) -> Value| {
        difference::find(file, &parse(&release.read(&format!("finished/{file}"))), &parse(&current))
    };
    let differences = [
        compare("report.json", read("summary.json"), parse_json),
        compare("ctrf.json", read("ctrf.json"), parse_json),
        compare("junit.xml", read("junit.xml"), parse_tags),
        compare("events.jsonl", stdout(cluster.plugin(&["events", "finished", "--json"])), parse_lines),
    ];
    let differences = differences.concat().join("\n");
    assert!(
        differences.is_empty(),
        "the report on the finished run of release {} differs:\n{differences}",
        release.name
    );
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
