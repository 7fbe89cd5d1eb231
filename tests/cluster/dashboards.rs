//! Runs each query of the dashboards against a Prometheus that scrapes real runs.

use std::{collections::BTreeSet, fs, path::Path};

use chrono::Utc;
use serde_json::{Value, json};

use crate::{
    loads::Web,
    monitors::Prometheus,
    support::{Operator, operator_image, plugin, process::free_port, wait_for},
};
use soak_api::checkpoint::RunPhase;

/// Returns a run with a load, a fault, a monitor with an alert, a check and a boolean output.
fn spec() -> Value {
    let flags = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "flags"});
    let fault = json!({
        "target": flags, "patch": {"patch": {"data": {"level": "9"}}}, "duration": "8s",
        "recovery": {"objectRef": flags, "successCondition": "object.data.level == '1'"},
    });
    let mut read = json!({"name": "read", "wait": {"objectRef": flags, "successCondition": "true"}});
    read["outputs"] = json!([{"name": "isNormal", "value": "object.data.level == '1'"}]);
    json!({
        "serviceAccountName": "soak", "cycles": 2,
        "loads": [{"name": "web", "rate": 10, "minShare": "50%", "http": {"requests": [{"name": "home", "url": "http://web/"}]}}],
        "monitors": [{"name": "level", "resource": flags, "value": "int(object.data.level)", "alerts": [{"name": "High", "when": "value > 5"}]}],
        "phases": [{"name": "work", "steps": [{"name": "raise", "inject": {"template": fault}}, read]}],
        "criteria": {"checks": [{"name": "errors", "metric": "loads.web", "statistic": "FailureRate", "max": "50%"}]},
    })
}

/// Returns the queries of all panels and annotations, with the variables replaced as Grafana does.
fn queries(namespace: &str) -> Vec<String> {
    let variables = [
        ("$namespace", namespace),
        ("$run", "night"),
        ("$schedule", "nightly"),
        ("$__rate_interval", "1m"),
        ("$__range", "1h"),
    ];
    let mut queries = Vec::new();
    for name in ["soak-operator", "soak-run", "soak-nights"] {
        let text =
            fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("dashboards/{name}.json"))).unwrap();
        let dashboard: Value =
            serde_json::from_str(&variables.iter().fold(text, |text, (from, to)| text.replace(from, to))).unwrap();
        let targets =
            dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());
        let annotations = dashboard["annotations"]["list"].as_array().into_iter().flatten();
        queries.extend(targets.chain(annotations).map(|target| target["expr"].as_str().unwrap().to_owned()));
    }
    queries
}

async fn get(url: reqwest::Url) -> Option<String> {
    reqwest::Client::builder().no_proxy().build().unwrap().get(url).send().await.ok()?.text().await.ok()
}

/// Returns whether a query has had a value since a time.
async fn has_data(port: u16, query: &str, since: i64) -> bool {
    let (start, end) = (since.to_string(), (Utc::now().timestamp() + 1).to_string());
    let parameters = [("query", query), ("start", &start), ("end", &end), ("step", "1")];
    let url =
        reqwest::Url::parse_with_params(&format!("http://127.0.0.1:{port}/api/v1/query_range"), parameters).unwrap();
    let response: Value = serde_json::from_str(&get(url).await.unwrap()).unwrap();
    assert_eq!(response["status"], "success", "{query}: {response}");
    let series = response["data"]["result"].as_array().unwrap();
    series.iter().flat_map(|series| series["values"].as_array().unwrap()).any(|sample| sample[1] != "NaN")
}

#[tokio::test]
async fn each_panel_has_data_and_state_returns_after_restart() {
    let web = Web::start("", json!({})).await;
    let namespace = &web.namespace;
    let rules = json!([
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch", "patch"]},
        {"apiGroups": ["soak.dev"], "resources": ["failureinjections", "soakruns"], "verbs": ["*"]},
    ]);
    namespace.allow("all", rules).await;
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "flags"}, "data": {"level": "1"}}))
        .await;
    let (port, metrics, since) = (free_port(), free_port(), Utc::now().timestamp());
    let _prometheus = Prometheus::start(port, metrics);
    let start = || Operator::start_with_metrics(namespace, metrics, &["--helper-image", &operator_image()]);
    let operator = start();
    let schedule = json!({"schedule": "@yearly", "serviceAccountName": "soak", "runTemplate": {"spec": spec()}});
    let schedule = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": {"name": "nightly"}, "spec": schedule});
    namespace.apply(schedule).await;
    assert!(plugin(namespace, &["trigger", "nightly", "--name=night"]).status.success());
    web.finished("night", RunPhase::Succeeded).await;

    // A triggered run has no scheduled time, so the test sets one.
    let schedules = kube::Api::<soak_api::SoakSchedule>::namespaced(namespace.client.clone(), &namespace.name);
    let patch = kube::api::Patch::Merge(json!({"status": {"lastScheduleTime": Utc::now()}}));
    schedules.patch_status("nightly", &kube::api::PatchParams::default(), &patch).await.unwrap();
    let (of_searches, others): (Vec<_>, Vec<_>) =
        queries(&namespace.name).into_iter().partition(|it| it.contains("soak_search_"));
    for query in others {
        wait_for(&format!("data of {query}"), || async { has_data(port, &query, since).await.then_some(()) }).await;
    }

    let state = || async {
        let text = get(format!("http://127.0.0.1:{metrics}/metrics").parse().unwrap()).await?;
        let families =
            ["soak_run_", "soak_check_", "soak_load_", "soak_step_output", "soak_schedule_", "soak_alerts_firing"];
        let lines = text.lines().filter(|line| families.iter().any(|family| line.starts_with(family)));
        Some(lines.map(str::to_owned).collect::<BTreeSet<_>>())
    };
    let before = state().await.unwrap();
    for (start, end) in [
        ("soak_run_info{", r#"schedule="nightly"} 1"#),
        ("soak_step_output{", r#"output="read.isNormal""#),
        ("soak_check_threshold{", "} 0.5"),
        ("soak_schedule_last_verdict{", r#"verdict="Succeeded"} 1"#),
    ] {
        assert!(before.iter().any(|line| line.starts_with(start) && line.contains(end)), "{start} {end}: {before:#?}");
    }
    operator.kill();
    let _operator = start();
    wait_for("the same series", || async { state().await.filter(|after| *after == before) }).await;

    let steps = json!([{"name": "s", "assert": {"conditions": [{"expression": "params.version == 'good'"}]}}]);
    let run = json!({"cycles": 1, "parameters": [{"name": "version", "value": ""}], "phases": [{"name": "p", "steps": steps}]});
    let spec = json!({"serviceAccountName": "soak", "firstBad": {"parameter": "version", "values": ["good", "bad"]}, "runTemplate": {"spec": run}});
    let searches = kube::Api::namespaced(namespace.client.clone(), &namespace.name);
    let search = soak_api::SoakSearch::new("bug", serde_json::from_value(spec).unwrap());
    searches.create(&kube::api::PostParams::default(), &search).await.unwrap();
    for query in of_searches {
        wait_for(&format!("data of {query}"), || async { has_data(port, &query, since).await.then_some(()) }).await;
    }
    web.namespace.delete().await;
}
