//! Runs each query of the dashboards against a Prometheus that scrapes real runs.

use std::{collections::BTreeSet, env, fs, path::Path, process::Command};

use chrono::Utc;
use serde_json::{Value, json};

use crate::{
    loads::Web,
    monitors::Prometheus,
    support::{Namespace, Operator, operator_image, plugin, process::free_port, wait_for},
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
        "criteria": {
            "checks": [{"name": "errors", "metric": "loads.web", "statistic": "FailureRate", "max": "50%"}],
            "notTested": ["a lost node"],
        },
    })
}

/// Returns the queries of all panels and annotations, with the variables replaced as Grafana does.
fn queries(namespace: &str) -> Vec<String> {
    let variables = [
        ("$namespace", namespace),
        ("$run", "night"),
        ("$schedule", "nightly"),
        ("$check", "errors"),
        ("$__rate_interval", "1m"),
        ("$__range", "1h"),
    ];
    let mut queries = Vec::new();
    for name in ["soak-operator", "soak-run", "soak-nights"] {
        let text =
            fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("dashboards/{name}.json"))).unwrap();
        let dashboard: Value =
            serde_json::from_str(&variables.iter().fold(text, |text, (from, to)| text.replace(from, to))).unwrap();
        let panels = dashboard["panels"].as_array().unwrap().iter();
        let panels = panels.flat_map(|it| it["panels"].as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
        let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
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
    let (of_later_objects, others): (Vec<_>, Vec<_>) =
        queries(&namespace.name).into_iter().partition(|it| it.contains("soak_search_") || it.contains("soak_test_"));
    for query in others {
        wait_for(&format!("data of {query}"), || async { has_data(port, &query, since).await.then_some(()) }).await;
    }

    let state = || async {
        let text = get(format!("http://127.0.0.1:{metrics}/metrics").parse().unwrap()).await?;
        let families = [
            "soak_run_",
            "soak_check_",
            "soak_load_",
            "soak_step_output",
            "soak_schedule_",
            "soak_alerts_firing",
            "soak_gaps",
        ];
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
    let test = json!({"workloadRef": {"kind": "Deployment", "name": "web"}, "faults": ["unknown"]});
    namespace.create_run("test", json!({"test": test})).await;
    for query in of_later_objects {
        wait_for(&format!("data of {query}"), || async { has_data(port, &query, since).await.then_some(()) }).await;
    }
    web.namespace.delete().await;
}

/// Returns the cells of each column or series by the title of its panel, as Grafana's packages format them.
fn render(dashboard: &str, prometheus: u16, variables: &[String]) -> Value {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let variable = |name| env::var_os(name).expect("run `cargo xtask test dashboards`");
    let output = Command::new("node")
        .arg(root.join("tests/grafana/render.js"))
        .arg(variable("SOAK_TEST_CHROMIUM"))
        .arg(format!("http://127.0.0.1:{prometheus}"))
        .arg(root.join(format!("dashboards/{dashboard}.json")))
        .args(variables)
        .current_dir(variable("SOAK_TEST_GRAFANA"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test]
#[ignore = "needs Grafana's packages: run `cargo xtask test dashboards`"]
async fn grafana_shows_values_with_their_units() {
    const GREEN: &str = "#56A64B";
    const RED: &str = "#E02F44";
    let namespace = Namespace::create("grafana").await;
    let rules = json!([{"apiGroups": ["", "soak.dev"], "resources": ["serviceaccounts", "soakruns"], "verbs": ["*"]}]);
    namespace.allow("all", rules).await;
    let (port, metrics, since) = (free_port(), free_port(), Utc::now().timestamp());
    let _prometheus = Prometheus::start(port, metrics);
    let _operator = Operator::start_with_metrics(&namespace, metrics, &[]);
    for (night, sleep, millis) in [("first", "1s", 100), ("second", "31s", 260), ("third", "1h", 0)] {
        let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "name": "soak"});
        let outputs = json!([{"name": "latencyMs", "value": millis.to_string()}, {"name": "heapMiB", "value": "210"}]);
        let steps = json!([
            {"name": "nap", "sleep": {"duration": sleep}},
            {"name": "read", "wait": {"objectRef": account, "successCondition": "true"}, "outputs": outputs},
        ]);
        let checks = json!([
            {"name": "latency", "metric": "steps.read.outputs.latencyMs", "statistic": "Max", "max": "200ms"},
            {"name": "heap", "metric": "steps.read.outputs.heapMiB", "statistic": "Max", "max": "1Gi"},
        ]);
        let run = json!({"cycles": 1, "phases": [{"name": "work", "steps": steps}], "criteria": {"checks": checks}});
        let spec = json!({"schedule": "@yearly", "serviceAccountName": "soak", "runTemplate": {"spec": run}});
        let metadata = json!({"name": "nightly"});
        namespace
            .apply(
                json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": metadata, "spec": spec}),
            )
            .await;
        let wait = if night == "third" { "--output=name" } else { "--wait" };
        plugin(&namespace, &["trigger", "nightly", "--name", night, wait]);
        let scraped =
            if night == "third" { "soak_run_start_timestamp_seconds" } else { "soak_run_end_timestamp_seconds" };
        let query = format!("{scraped}{{run='{night}'}} offset 3s");
        wait_for(&query, || async { has_data(port, &query, since).await.then_some(()) }).await;
    }
    let variables = [format!("namespace={}", namespace.name), "schedule=.*".into(), "run=second".into()];
    let [nights, run, operator] = ["soak-nights", "soak-run", "soak-operator"].map(|it| render(it, port, &variables));
    let shown = |cells: &Value| cells.as_array().into_iter().flatten().map(|it| it["text"].clone()).collect::<Vec<_>>();

    let runs = &nights["Runs"];
    assert_eq!(shown(&runs["run"]), ["second", "first"], "{runs:#}");
    assert_eq!(shown(&runs["reason"]), ["CriteriaNotMet", "CriteriaMet"]);
    assert_eq!([&runs["verdict"][0]["color"], &runs["verdict"][1]["color"]], [RED, GREEN]);
    assert!(runs["finished"][0]["text"].as_str().unwrap().starts_with(&Utc::now().format("%C").to_string()));
    assert_eq!(shown(&nights["Active runs"]["run"]), ["third"]);
    assert!(runs["run"][0]["hasLink"] == true && nights["Active runs"]["run"][0]["hasLink"] == true);
    let schedule = format!("{}/nightly", namespace.name);
    assert_eq!(nights["Last verdict"][format!("{schedule}: Failed")][0]["color"], RED);
    assert_eq!(nights["Consecutive failures"].as_object().unwrap().len(), 1);
    for (cells, expected) in [
        (&nights["Consecutive failures"][&schedule], "1"),
        (&nights["Check latency"][format!("{schedule} [seconds]")], "260 ms"),
        (&nights["Check latency"][format!("{schedule} max [seconds]")], "200 ms"),
        (&nights["Check heap"][format!("{schedule} [bytes]")], "210 MiB"),
        (&run["Check latency"]["value [seconds]"], "260 ms"),
        (&run["Check heap"]["max [bytes]"], "1 GiB"),
    ] {
        assert_eq!(shown(cells), [expected], "{nights:#}\n{run:#}");
    }
    assert!(run["Duration of steps"]["nap"][0]["text"].as_str().unwrap().starts_with("31"), "{run:#}");
    assert!([nights, run, operator].iter().all(|values| !values.to_string().contains("NaN")));
    namespace.delete().await;
}
