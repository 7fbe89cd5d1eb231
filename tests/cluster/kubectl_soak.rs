//! The kubectl plugin with real runs: reports, comparisons, and errors in the style of kubectl.

use std::{fs, path::PathBuf};

use http::Request;
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, plugin as soak};

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[tokio::test]
async fn plugin_reports_compares_and_lists_runs() {
    let namespace = Namespace::create("plugin").await;
    let operator = Operator::start(&namespace);
    let spec =
        json!({"cycles": 6, "phases": [{"name": "rest", "steps": [{"name": "s", "sleep": {"duration": "0s"}}]}]});
    for name in ["before", "after"] {
        namespace.create_run(name, spec.clone()).await;
        namespace.wait_until_finished(name).await;
    }
    operator.terminate();

    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let report = soak(
        &namespace,
        &["report", "after", "--baseline", "before", "--exit-code", "--output", directory.to_str().unwrap()],
    );
    assert!(report.status.success(), "{}", text(&report.stderr));
    let paths = text(&report.stdout);
    assert_eq!(paths.lines().count(), 5, "{paths}");
    assert!(text(&report.stderr).starts_with("Succeeded: 6 of 6 cycles succeeded"), "{}", text(&report.stderr));
    let summary: Value = serde_json::from_str(&fs::read_to_string(directory.join("summary.json")).unwrap()).unwrap();
    assert_eq!(
        (&summary["stored"], &summary["cycles"]["succeeded"], &summary["run"]["name"]),
        (&json!(6), &json!(6), &json!("after"))
    );
    assert_eq!(summary["baseline"]["run"]["name"], "before");
    let page = fs::read_to_string(directory.join("report.html")).unwrap();
    assert!(page.contains("phases.rest") && page.contains("With 95 % confidence"));
    let rendered = crate::support::browser::document(&directory.join("report.html"));
    assert_eq!(rendered.matches("<svg").count(), page.matches("<svg").count(), "the browser accepts every chart");

    let compared = soak(&namespace, &["compare", "before", "after"]);
    assert!(compared.status.success());
    assert!(text(&compared.stdout).starts_with("METRIC "), "{}", text(&compared.stdout));
    let rows: Value =
        serde_json::from_slice(&soak(&namespace, &["compare", "before", "after", "--json"]).stdout).unwrap();
    assert_eq!(rows.as_array().unwrap().len(), 2, "{rows}");

    let elsewhere = Namespace { name: "default".into(), ..namespace.clone() };
    let names = ["before", "after"].map(|name| format!("{}/{name}", namespace.name));
    assert_eq!(soak(&elsewhere, &["compare", &names[0], &names[1]]).stdout, compared.stdout);

    let trend = soak(&namespace, &["trend", "before", "after"]);
    assert!(trend.status.success(), "{}", text(&trend.stderr));
    let expected = "Finding a change needs at least 6 finished runs, but there are only 2.\n";
    assert!(text(&trend.stdout).ends_with(expected), "{}", text(&trend.stdout));
    let rows: Value =
        serde_json::from_slice(&soak(&namespace, &["trend", "before", "after", "--json"]).stdout).unwrap();
    assert_eq!(rows[0]["name"], "successRate", "{rows}");
    let no_match = soak(&namespace, &["report", "after", "--baseline-selector", "schedule=nightly"]);
    assert!(text(&no_match.stderr).contains("matches the selector schedule=nightly"), "{}", text(&no_match.stderr));
    let baseline =
        ["--baseline-selector", "!schedule", "--baseline-count", "1", "--output", directory.to_str().unwrap()];
    let pooled = soak(&namespace, &[&["report", "after"][..], &baseline].concat());
    assert!(pooled.status.success(), "{}", text(&pooled.stderr));
    let summary: Value = serde_json::from_str(&fs::read_to_string(directory.join("summary.json")).unwrap()).unwrap();
    assert_eq!(summary["baseline"]["run"]["name"], "before", "the baseline excludes the run itself");

    let listed = text(&soak(&namespace, &["cycles", "after"]).stdout);
    assert_eq!(listed.lines().filter(|line| line.contains("Succeeded")).count(), 6, "{listed}");

    let missing = soak(&namespace, &["report", "missing"]);
    assert_eq!(missing.status.code(), Some(1));
    assert!(
        text(&missing.stderr).starts_with("error: soakruns.soak.dev \"missing\" not found"),
        "{}",
        text(&missing.stderr)
    );
    assert_eq!(soak(&namespace, &["report"]).status.code(), Some(2), "missing argument");
    namespace.delete().await;
}

#[tokio::test]
async fn run_without_records_has_clear_error() {
    let namespace = Namespace::create("plugin").await;
    // Without an operator, the run never gets records.
    namespace
        .create_run("young", json!({"phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]}))
        .await;
    let output = soak(&namespace, &["cycles", "young"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("has no records yet"), "{}", text(&output.stderr));
    namespace.delete().await;
}

#[test]
fn completion_separates_description_with_tab() {
    let mut plugin = std::process::Command::new(crate::support::plugin_path());
    let completions = text(&plugin.args(["__complete", "--", "doct"]).output().unwrap().stdout);
    assert!(completions.starts_with("doctor\tFind"), "{completions}");
}

/// The plugin must neither accept objects that the API server rejects, nor reject valid ones.
#[tokio::test]
async fn rare_validation_has_same_result_as_api_server() {
    let namespace = Namespace::create("plugin").await;
    let step = json!({"name": "s", "sleep": {"duration": "1s"}});
    let phases = json!([{"name": "p", "steps": [step]}]);
    let specs = [
        json!({"cycles": 1, "phases": phases}),
        json!({"cycles": 1, "phases": phases, "cooldown": null, "snapshots": null}),
        json!({"templateRef": {"name": "t"}}),
        json!({"phases": phases}),
        json!({"cycles": 1}),
        json!({"cycles": 0, "phases": phases}),
        json!({"cycles": 1.5, "phases": phases}),
        json!({"cycles": "1", "phases": phases}),
        json!({"cycels": 1, "cycles": 1, "phases": phases}),
        json!({"cycles": 1, "phases": phases, "duration": "0s"}),
        json!({"cycles": 1, "phases": phases, "duration": "1 hour"}),
        json!({"cycles": 1, "phases": phases, "mutex": {"name": "Not_valid"}}),
        json!({"cycles": 1, "phases": phases, "roles": {"primary": "hub"}}),
        json!({"cycles": 1, "phases": phases, "monitors": [{"name": "m"}]}),
        json!({"cycles": 1, "phases": phases, "parameters": [{"name": "a", "value": "1"}, {"name": "a", "value": "2"}]}),
        json!({"cycles": 1, "phases": [{"name": "p", "steps": [step, step]}]}),
        json!({"cycles": 1, "phases": [{"name": "p", "steps": [{"name": "s"}]}]}),
        json!({"cycles": 1, "phases": [{"name": "p", "steps": [{"name": "s", "pod": {}}]}]}),
        json!({"cycles": 1, "phases": [{"name": "p", "steps": []}]}),
    ];
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    fs::create_dir_all(&directory).unwrap();
    let url =
        format!("/apis/soak.dev/v1alpha1/namespaces/{}/soakruns?dryRun=All&fieldValidation=Strict", namespace.name);
    for mut spec in specs {
        spec["serviceAccountName"] = json!("soak");
        let manifest = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "a"}, "spec": spec,
        });
        let path = directory.join("run.json");
        fs::write(&path, manifest.to_string()).unwrap();
        let output = soak(&namespace, &["validate", path.to_str().unwrap()]);
        let request = Request::post(&url).header("content-type", "application/json");
        let request = request.body(manifest.to_string().into_bytes()).unwrap();
        let created = namespace.client.request::<Value>(request).await;
        assert_eq!(output.status.success(), created.is_ok(), "{spec}: {created:?}\n{}", text(&output.stdout));
    }
    namespace.delete().await;
}

#[tokio::test]
async fn plugin_starts_and_controls_runs() {
    let namespace = Namespace::create("plugin").await;
    let operator = Operator::start(&namespace);
    let steps = json!([{"name": "s", "assert": {"conditions": [{"expression": "params.result == 'good'"}]}}]);
    namespace
        .apply(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "check"},
            "spec": {"parameters": [{"name": "result"}], "runSpec": {"cycles": 2, "phases": [{"name": "p", "steps": steps}]}},
        }))
        .await;
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let start = |name: &'static str, parameter: &'static str| {
        let report = directory.join(name);
        let options = ["--service-account", "soak", "--timeout", "2m", "--report", report.to_str().unwrap()];
        soak(&namespace, &[&["run", "check", "--name", name, "--set", parameter][..], &options].concat())
    };
    for (name, parameter, code) in [("good", "result=good", 0), ("bad", "result=bad", 3), ("invalid", "other=1", 4)] {
        let output = start(name, parameter);
        assert_eq!(output.status.code(), Some(code), "{name}: {}{}", text(&output.stdout), text(&output.stderr));
        assert!(directory.join(name).join("report.html").exists(), "{name}");
    }
    let view = text(&soak(&namespace, &["get", "bad"]).stdout);
    assert!(view.contains("Phase:        Failed\n") && !view.contains('\u{1b}'), "{view}");
    let names = text(&soak(&namespace, &["get", "-o", "name"]).stdout);
    assert_eq!(names.lines().count(), 3, "{names}");
    crate::support::wait_for("the event CycleFailed", || async {
        text(&soak(&namespace, &["events", "bad"]).stdout).contains("CycleFailed").then_some(())
    })
    .await;
    let misspelled = soak(&namespace, &["run", "chek"]);
    assert!(text(&misspelled.stderr).contains("\"chek\" not found"), "{}", text(&misspelled.stderr));
    let suspended = soak(&namespace, &["suspend", "good"]);
    assert_eq!(suspended.status.code(), Some(1));
    assert!(text(&suspended.stderr).contains("has already finished: Succeeded"), "{}", text(&suspended.stderr));
    operator.terminate();
    namespace.delete().await;
}

#[tokio::test]
async fn logs_and_events_include_deleted_pods_of_short_steps() {
    let namespace = Namespace::create("plugin").await;
    let script = r"printf '\033[32mline\033[0m ${cycle.number} \377\n'";
    let pod = json!({"image": "localhost/busybox:1", "command": ["sh", "-c", script]});
    let phases = json!([{"name": "work", "steps": [{"name": "print", "pod": pod}]}]);
    namespace.create_run("short", json!({"cycles": 4, "suspend": true, "phases": phases})).await;
    let operator = Operator::start(&namespace);
    let follower = namespace.clone();
    let logs = tokio::task::spawn_blocking(move || soak(&follower, &["logs", "-f", "soakrun.soak.dev/short", "print"]));
    let misspelled = soak(&namespace, &["logs", "-f", "short", "prin"]);
    assert!(text(&misspelled.stderr).contains("must be one of work/print"), "{}", text(&misspelled.stderr));
    namespace.patch_run("short", json!({"suspend": false})).await;
    namespace.wait_until_finished("short").await;
    // The command may have started after the first cycle.
    let logs = text(&logs.await.unwrap().stdout);
    for cycle in 2..=4 {
        let line = format!("[cycle {cycle} work/print] line {cycle} \u{fffd}\n");
        assert_eq!(logs.matches(&line).count(), 1, "{logs}");
    }
    assert!(text(&soak(&namespace, &["logs", "-f", "short"]).stdout).contains("line 4"));
    let events = text(&soak(&namespace, &["events", "short"]).stdout);
    assert!(events.contains("pod/short-print-c1-"), "{events}");
    operator.terminate();
    namespace.delete().await;
}
