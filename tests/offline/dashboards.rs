//! Checks that the operator exports all metrics and labels that the dashboards and the alert rules use, and that the rules fire.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    process::Command,
};

use regex::Regex;

use soak_operator::telemetry::Metrics;

/// Returns all metrics that the operator can export, with their labels.
fn exported_metrics() -> BTreeMap<String, BTreeSet<String>> {
    let label = Regex::new(r#"([a-z_]+)=""#).unwrap();
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in Metrics::example().render().unwrap().lines().filter(|line| !line.starts_with('#')) {
        let name = line.split(['{', ' ']).next().unwrap().to_owned();
        found.entry(name).or_default().extend(label.captures_iter(line).map(|label| label[1].to_owned()));
    }
    found
}

/// Checks that the metrics, the labels in selectors and the labels in `by` exist.
fn check(expression: &str, exported: &BTreeMap<String, BTreeSet<String>>) {
    let selector = Regex::new(r"(soak_[a-z_]+)(?:\{([^}]*)\})?").unwrap();
    let matcher = Regex::new(r#"([a-z_]+)(?:=~|!=|=)""#).unwrap();
    let grouping = Regex::new(r"by \(([^)]*)\)").unwrap();
    let mut labels = BTreeSet::new();
    let mut metrics = 0;
    for found in selector.captures_iter(expression) {
        metrics += 1;
        let has = exported.get(&found[1]).unwrap_or_else(|| panic!("{} is not exported: {expression}", &found[1]));
        labels.extend(has.clone());
        for matcher in found.get(2).iter().flat_map(|text| matcher.captures_iter(text.as_str())) {
            assert!(has.contains(&matcher[1]), "{} has no label {}: {expression}", &found[1], &matcher[1]);
        }
    }
    assert!(metrics > 0, "the expression uses no metric of the operator: {expression}");
    for by in grouping.captures_iter(expression) {
        for label in by[1].split(',').map(str::trim) {
            assert!(labels.contains(label), "no metric has the label {label}: {expression}");
        }
    }
}

#[test]
fn dashboards_use_all_exported_metrics() {
    let dashboards = [
        include_str!("../../dashboards/soak-nights.json"),
        include_str!("../../dashboards/soak-operator.json"),
        include_str!("../../dashboards/soak-run.json"),
    ];
    let dashboards = dashboards.map(|text| serde_json::from_str::<serde_json::Value>(text).unwrap());
    let exported = exported_metrics();
    let panels = dashboards.iter().flat_map(|dashboard| dashboard["panels"].as_array().unwrap());
    let panels = panels.flat_map(|panel| panel["panels"].as_array().map_or(std::slice::from_ref(panel), Vec::as_slice));
    let targets = panels.map(|panel| {
        let steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"].as_array();
        assert_eq!(steps.map(Vec::len), Some(1), "{} has the default threshold of Grafana", panel["title"]);
        panel["targets"].as_array().unwrap()
    });
    let expressions: Vec<&str> = targets.flatten().map(|target| target["expr"].as_str().unwrap()).collect();
    for expression in &expressions {
        check(expression, &exported);
    }
    let shown = expressions.concat();
    let hidden: Vec<&String> = exported
        .keys()
        .filter(|name| !name.ends_with("_sum") && !name.ends_with("_count"))
        .filter(|name| !shown.contains(name.trim_end_matches("_bucket")))
        .collect();
    assert!(hidden.is_empty(), "no dashboard shows {hidden:?}");
}

#[test]
fn alert_rules_use_exported_metrics() {
    let rules: serde_json::Value = serde_yaml_ng::from_str(include_str!("../../dashboards/alerts.yaml")).unwrap();
    let exported = exported_metrics();
    for rule in rules["groups"][0]["rules"].as_array().unwrap() {
        check(rule["expr"].as_str().unwrap(), &exported);
        assert!(rule["annotations"]["action"].is_string(), "{} has no annotation `action`", rule["alert"]);
        let name = rule["alert"].as_str().unwrap();
        assert_eq!(rule["annotations"]["runbook_url"], format!("docs/troubleshooting.md#{}", name.to_lowercase()));
        let runbooks = include_str!("../../docs/troubleshooting.md");
        assert!(runbooks.contains(&format!("\n### {name}\n")), "{name} has no runbook");
        assert!(include_str!("alerts.yaml").contains(name), "{name} has no test");
    }
}

#[test]
fn alert_rules_fire_only_for_problems() {
    let promtool =
        env::var_os("SOAK_TEST_PROMTOOL").expect("SOAK_TEST_PROMTOOL is not set: run `cargo xtask test unit`");
    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/alerts.yaml");
    let output = Command::new(promtool).args(["test", "rules", tests]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}
