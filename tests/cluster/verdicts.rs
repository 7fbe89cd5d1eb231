//! A broken system never succeeds, and all commands and files show the same measurements.

use std::{collections::BTreeMap, fs, path::PathBuf};

use serde_json::{Value, json};

use crate::support::{
    Namespace, Operator,
    bucket::{Bucket, SECRET},
    plugin,
};
use soak_api::{checkpoint::RunPhase, names::event};

async fn create_namespace() -> Namespace {
    let namespace = Namespace::create("verdicts").await;
    namespace.allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}])).await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "system"}})).await;
    namespace
}

/// Returns a phase whose step `load` computes its outputs from expressions, so that it needs no pod.
fn computing(outputs: &[(&str, &str)]) -> Value {
    let outputs: Vec<Value> = outputs.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
    let wait =
        json!({"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "system"}, "successCondition": "true"});
    json!({"name": "load", "steps": [{"name": "load", "wait": wait, "outputs": outputs}]})
}

/// Returns the exit code and the output of the plugin.
fn execute(namespace: &Namespace, arguments: &[&str]) -> (Option<i32>, String) {
    let output = plugin(namespace, arguments);
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

/// Writes the report of a run, and returns one of its files.
fn report(namespace: &Namespace, run: &str, file: &str) -> String {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name).join(run);
    plugin(namespace, &["report", run, "--output", directory.to_str().unwrap()]);
    fs::read_to_string(directory.join(file)).unwrap()
}

#[tokio::test]
async fn slow_tail_and_late_leak_are_found() {
    let namespace = create_namespace().await;
    let _operator = Operator::start(&namespace);
    let usual = "9.5 + double(cycle.number * 7 % 11) / 10.0";
    let (tail, rising) =
        (format!("cycle.number % 5 == 0 ? 50.0 : {usual}"), format!("{usual} + 10.0 + 0.4 * cycle.number"));
    let leak = "1048576 * (200 + cycle.number * 7 % 3 + (cycle.number > 42 ? 225 * (cycle.number - 42) : 0))";
    let check =
        json!({"name": "leak", "metric": "steps.load.outputs.memoryBytes", "statistic": "GrowthPerHour", "max": 0});
    let before = computing(&[("tailSeconds", usual), ("risingSeconds", usual)]);
    let after = computing(&[("tailSeconds", &tail), ("risingSeconds", &rising), ("memoryBytes", leak)]);
    namespace.create_run("before", json!({"cycles": 50, "phases": [before]})).await;
    let spec = json!({"cycles": 50, "cooldown": "100ms", "phases": [after], "criteria": {"checks": [check]}});
    namespace.create_run("after", spec).await;
    namespace.wait_until_finished("before").await;
    let status = namespace.wait_until_finished("after").await.status.unwrap();
    assert!(status.phase == RunPhase::Failed && status.message.starts_with("check leak failed"), "{}", status.message);

    let (code, table) = execute(&namespace, &["compare", "before", "after", "--exit-code"]);
    for metric in ["tailSeconds ", "risingSeconds "] {
        assert!(table.lines().any(|line| line.contains(metric) && line.ends_with("slower")), "{table}");
    }
    assert!(code == Some(1) && table.contains("The tail changed, and the median did not."), "{code:?} {table}");
    let markdown = report(&namespace, "after", "report.md");
    let first_sentence = markdown.lines().find(|line| line.starts_with("**")).unwrap();
    assert!(first_sentence.contains("growth of steps.load.outputs.memoryBytes"), "{markdown}");
    namespace.delete().await;
}

#[tokio::test]
async fn one_slow_cycle_is_inconclusive() {
    let namespace = create_namespace().await;
    let _operator = Operator::start(&namespace);
    let usual = "4.0 + double(cycle.number % 3) / 10.0";
    namespace.create_run("lucky", json!({"cycles": 12, "phases": [computing(&[("startSeconds", usual)])]})).await;
    namespace.wait_until_finished("lucky").await;
    namespace.allow("runs", json!([{"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["get"]}])).await;
    let check =
        json!({"name": "slower", "metric": "steps.load.outputs.startSeconds", "statistic": "Change", "max": "10%"});
    let phase = computing(&[("startSeconds", &format!("cycle.number == 5 ? 24.0 : {usual}"))]);
    let criteria = json!({"baseline": {"run": "lucky", "ignore": ["Spec"]}, "checks": [check]});
    namespace.create_run("unlucky", json!({"cycles": 12, "phases": [phase], "criteria": criteria})).await;
    let status = namespace.wait_until_finished("unlucky").await.status.unwrap();
    assert!(status.phase == RunPhase::Inconclusive && status.message.contains("such as 24 s"), "{}", status.message);
    let (_, table) = execute(&namespace, &["compare", "lucky", "unlucky"]);
    assert!(table.lines().any(|line| line.contains("startSeconds ") && line.ends_with("unclear")), "{table}");
    assert!(table.contains("such as one with 24 s"), "{table}");
    namespace.delete().await;
}

#[tokio::test]
async fn doubtful_threshold_and_query_without_data_are_named() {
    let namespace = create_namespace().await;
    let _operator = Operator::start(&namespace);
    let check = json!({"name": "slow", "metric": "phases.load", "statistic": "Max", "max": 200});
    let monitor = json!({
        "name": "typo", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"app": "wep"}}},
        "alerts": [{"name": "Broken", "when": "has(object.data.error)", "policy": "FailCycle"}],
    });
    let spec = json!({"phases": [computing(&[])], "monitors": [monitor], "criteria": {"checks": [check]}});
    namespace.create_run("warned", spec).await;
    let status = namespace.wait_until_finished("warned").await.status.unwrap();
    assert!(
        status.phase == RunPhase::Succeeded && status.message.contains("monitor typo had no sample"),
        "{}",
        status.message
    );
    assert!(report(&namespace, "warned", "report.html").contains("the monitor typo had no sample"));
    let has_event =
        || async { execute(&namespace, &["events", "warned"]).1.contains(event::AMBIGUOUS_THRESHOLD).then_some(()) };
    crate::support::wait_for("the warning about the threshold", has_event).await;
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn summary_checks_report_comparison_trend_and_series_have_same_measurements() {
    let namespace = create_namespace().await;
    let bucket = Bucket::start("measurements").await;
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    let load = computing(&[
        ("number", "cycle.number"),
        ("isEven", "cycle.number % 2 == 0"),
        ("latencySeconds", "'0.1:90,' + string(cycle.number) + ':10'"),
    ]);
    let rare =
        json!({"name": "rare", "when": "cycle.number > 1", "steps": [{"name": "nap", "sleep": {"duration": "200ms"}}]});
    // Each metric with its number of values, and with its mean and its median if they are known.
    let expected = [
        ("cycle", 6, None),
        ("phases.rare", 5, None),
        ("steps.load.outputs.number", 6, Some((3.5, 3.0))),
        ("steps.load.outputs.isEven", 6, Some((0.5, 0.0))),
        ("steps.load.outputs.latencySeconds", 600, Some((0.44, 0.1))),
    ];
    let check = |(index, metric): (usize, &str)| json!({"name": format!("c{index}"), "metric": metric, "statistic": "Mean", "min": 0});
    let checks: Vec<Value> = expected.iter().map(|it| it.0).enumerate().map(check).collect();
    let spec = json!({"cycles": 6, "phases": [load, rare], "criteria": {"checks": checks}, "results": {"objectStore": bucket.spec()}});
    namespace.create_run("all", spec).await;
    let run = namespace.wait_until_finished("all").await;

    let by_name = |rows: &Value, key: &str| -> BTreeMap<String, Value> {
        rows.as_array().unwrap().iter().map(|row| (row[key].as_str().unwrap().to_owned(), row.clone())).collect()
    };
    let printed =
        |arguments: &[&str]| by_name(&serde_json::from_str(&execute(&namespace, arguments).1).unwrap(), "name");
    let summary = bucket.read_json(&run, "summary.json").unwrap();
    let (summarized, checked) = (by_name(&summary["metrics"], "name"), by_name(&summary["checks"], "metric"));
    let reported: Value = serde_json::from_str(&report(&namespace, "all", "summary.json")).unwrap();
    let reported = by_name(&reported["metrics"], "name");
    let (compared, trends) = (printed(&["compare", "all", "all", "--json"]), printed(&["trend", "all", "--json"]));
    let lines = fs::read_to_string(bucket.attempt_directory(&run, 1).join("series.jsonl")).unwrap();
    let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(summarized.keys().eq(reported.keys()) && summarized.keys().eq(compared.keys()), "{summarized:?}");

    let number = |value: &Value| value.as_f64().unwrap_or_else(|| panic!("{value} is not a number"));
    for (metric, count, known) in expected {
        let values = lines.iter().flat_map(|line| match line["histograms"][metric].as_array() {
            Some(buckets) => buckets.iter().map(|it| (number(&it[0]), number(&it[1]))).collect(),
            None => Vec::from_iter(line["metrics"][metric].as_f64().map(|value| (value, 1.0))),
        });
        let (sum, in_series) = values.fold((0.0, 0.0), |(sum, all), (value, count)| (sum + value * count, all + count));
        let (summary, report) = (&summarized[metric], &reported[metric]);
        let counts = [&summary["count"], &checked[metric]["samples"], &report["count"], &json!(in_series)].map(number);
        assert!(counts.iter().all(|it| (it - f64::from(count)).abs() < 0.5), "{metric}: {counts:?}");
        let (mean, median) = known.unwrap_or((sum / in_series, number(&report["p50"]["value"])));
        let means = [
            &summary["mean"],
            &checked[metric]["value"],
            &report["mean"],
            &compared[metric]["meanBefore"],
            &json!(sum / in_series),
        ];
        assert!(means.iter().all(|it| (number(it) - mean).abs() < 1e-9), "{metric}: {means:?}");
        let medians = [&summary["p50"], &report["p50"]["value"], &trends[metric]["values"][0]];
        assert!(medians.iter().all(|it| (number(it) - median).abs() <= 0.011 * median), "{metric}: {medians:?}");
    }
    namespace.delete().await;
}
