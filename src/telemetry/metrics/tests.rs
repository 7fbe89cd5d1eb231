use std::collections::BTreeMap;

use super::*;
use soak_api::{RunState, checkpoint::RunPhase};

/// Line of the text format.
#[derive(Debug)]
struct Sample {
    name: String,
    labels: BTreeMap<String, String>,
    value: f64,
}

#[derive(Debug, Default)]
struct Exposition {
    types: BTreeMap<String, String>,
    helps: BTreeMap<String, String>,
    samples: Vec<Sample>,
}

fn parse(text: &str) -> Exposition {
    let mut found = Exposition::default();
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').expect("a help text");
            assert!(found.helps.insert(name.into(), help.into()).is_none(), "second HELP of {name}");
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').expect("a type");
            assert!(found.types.insert(name.into(), kind.into()).is_none(), "second TYPE of {name}");
        } else {
            let (series, value) = line.rsplit_once(' ').expect("a value");
            let (name, mut rest) = series.split_once('{').map_or((series, ""), |(name, rest)| (name, rest));
            let mut labels = BTreeMap::new();
            while !rest.is_empty() && rest != "}" {
                let (label, after) = rest.split_once("=\"").expect("a label");
                let mut value = String::new();
                let mut chars = after.char_indices();
                let end = loop {
                    match chars.next().expect("the label's value ends") {
                        (at, '"') => break at,
                        (_, '\\') => value.push(match chars.next().expect("an escaped character").1 {
                            'n' => '\n',
                            other => other,
                        }),
                        (_, other) => value.push(other),
                    }
                };
                assert!(labels.insert(label.into(), value).is_none(), "label {label} twice in {line}");
                rest = after[end + 1..].trim_start_matches(',');
            }
            found.samples.push(Sample { name: name.into(), labels, value: value.parse().expect("a number") });
        }
    }
    found
}

fn render(metrics: &Metrics) -> Exposition {
    parse(&metrics.render().expect("renders"))
}

fn value(found: &Exposition, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    found
        .samples
        .iter()
        .find(|s| s.name == name && labels.iter().all(|(k, v)| s.labels.get(*k).is_some_and(|found| found == v)))
        .map(|s| s.value)
}

fn set_status(metrics: &Metrics, namespace: &str, run: &str, status: &RunState) {
    metrics.set_run(namespace, run, RunView { status, schedule: "", faults: &[] });
}

fn set_cycle(metrics: &Metrics, namespace: &str, run: &str, cycle: u32) {
    let mut status = RunState::default();
    status.cycles.completed = cycle;
    set_status(metrics, namespace, run, &status);
}

fn set_outputs(metrics: &Metrics, outputs: &[(&str, f64)]) {
    let last_outputs = outputs.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
    set_status(metrics, "ns", "run", &RunState { last_outputs, ..RunState::default() });
}

fn observe_phase(metrics: &Metrics, namespace: &str, run: &str, phase: &str) {
    set_cycle(metrics, namespace, run, 1);
    metrics.observe(namespace, run, Timed::Phase(phase), Some(1.0));
}

fn record_run(metrics: &Metrics, namespace: &str, run: &str) {
    observe_phase(metrics, namespace, run, "activation");
    metrics.record_cycle(namespace, run, "Succeeded");
}

#[test]
fn all_metrics_are_exported() {
    let found = render(&Metrics::example());
    let run = [("namespace", "team-a"), ("run", "switchover")];
    assert_eq!(value(&found, "soak_runs", &[("phase", "Succeeded")]), Some(3.0));
    assert_eq!(value(&found, "soak_cycles_total", &[run[0], run[1], ("outcome", "Succeeded")]), Some(1.0));
    assert_eq!(value(&found, "soak_run_info", &[("run_namespace", "team-a"), ("schedule", "nightly")]), Some(1.0));
    assert_eq!(value(&found, "soak_check_threshold", &[("check", "latency"), ("bound", "max")]), Some(0.3));
    assert_eq!(value(&found, "soak_alert_firing", &[("monitor", "pods"), ("alert", "Restarted")]), Some(1.0));
    assert_eq!(value(&found, "soak_run_last_success_timestamp_seconds", &run), Some(1_700_000_000.0));
    assert_eq!(value(&found, "soak_step_output", &[("output", "p99Millis")]), Some(12.5));
    assert_eq!(value(&found, "soak_phase_duration_seconds_sum", &[("phase", "activation")]), Some(61.0));
    for (bound, count) in [("60", 0.0), ("120", 1.0), ("+Inf", 1.0)] {
        assert_eq!(value(&found, "soak_phase_duration_seconds_bucket", &[("le", bound)]), Some(count), "{bound}");
    }
    assert_eq!(value(&found, "soak_step_failures_total", &[("kind", "pod"), ("reason", "Timeout")]), Some(1.0));
    assert_eq!(value(&found, "soak_reconcile_duration_seconds_count", &[]), Some(1.0));
    assert_eq!(value(&found, "soak_reconcile_errors_total", &[("class", "conflict")]), Some(1.0));
    assert_eq!(value(&found, "soak_reconcile_errors_total", &[("class", "panic")]), Some(0.0));
    assert_eq!(value(&found, "soak_status_writes_total", &[("result", "ok")]), Some(1.0));
    assert_eq!(value(&found, "soak_watch_restarts_total", &[("kind", "pods")]), Some(1.0));
    assert_eq!(value(&found, "soak_dropped_metric_updates_total", &[]), Some(0.0));
    assert_eq!(value(&found, "soak_build_info", &[("version", "1.2.3")]), Some(1.0));
    assert_eq!(value(&found, "soak_injections_active", &[]), Some(2.0));
    assert_eq!(value(&found, "soak_injections_total", &[("phase", "Recovered")]), Some(1.0));
    let sources = [include_str!("../metrics.rs"), include_str!("../families.rs")];
    let names = regex::Regex::new("\"(soak_[a-z_]+)\"").expect("a valid expression");
    for name in sources.iter().flat_map(|source| names.captures_iter(source)).map(|name| name[1].to_owned()) {
        assert!(found.types.contains_key(&name), "Metrics::example() has no series of {name}");
    }
}

#[test]
fn names_follow_the_prometheus_conventions() {
    let found = render(&Metrics::example());
    for (name, kind) in &found.types {
        assert!(name.starts_with("soak_"), "{name} lacks the prefix");
        assert!(found.helps.get(name).is_some_and(|help| help.ends_with('.')), "{name} has no help");
        assert_eq!(kind == "counter", name.ends_with("_total"), "{name} is a {kind}");
        assert!(!["gauge", "counter", "histogram", "bucket", "sum", "count"].iter().any(|word| name.ends_with(word)));
        let lower = name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        assert!(lower && !name.contains("__"), "{name} is not snake case");
        for unit in ["millis", "_ms", "minutes", "hours", "kilobytes", "percent"] {
            assert!(!name.contains(unit), "{name} is not in a base unit");
        }
        if kind == "histogram" || name.contains("duration") || name.contains("timestamp") {
            assert!(name.ends_with("_seconds"), "{name} does not name its unit");
        }
    }
    for sample in &found.samples {
        assert!(!sample.labels.contains_key("instance") && !sample.labels.contains_key("job"), "{sample:?}");
    }
}

#[test]
fn removed_run_has_no_series() {
    let metrics = Metrics::new("1");
    let before = metrics.render().expect("renders");
    record_run(&metrics, "team-a", "nightly");
    record_run(&metrics, "team-b", "nightly");
    metrics.remove_run("team-a", "nightly");
    let text = metrics.render().expect("renders");
    assert!(!text.contains("team-a"), "{text}");
    assert!(text.contains("team-b"), "a run with the same name in another namespace keeps its series");
    metrics.remove_run("team-b", "nightly");
    metrics.remove_run("team-b", "never-there");
    assert_eq!(metrics.render().expect("renders"), before);
}

#[test]
fn runs_with_equal_concatenated_labels_have_separate_series() {
    let metrics = Metrics::new("1");
    set_cycle(&metrics, "ab", "c", 1);
    set_cycle(&metrics, "a", "bc", 2);
    let found = render(&metrics);
    assert_eq!(value(&found, "soak_run_current_cycle", &[("namespace", "ab"), ("run", "c")]), Some(1.0));
    assert_eq!(value(&found, "soak_run_current_cycle", &[("namespace", "a"), ("run", "bc")]), Some(2.0));
}

#[test]
fn run_limit_holds_with_hundred_thousand_runs() {
    let metrics = Metrics::new("1");
    for run in 0..100_000 {
        set_cycle(&metrics, "load", &format!("run-{run}"), 1);
    }
    let found = render(&metrics);
    assert_eq!(found.samples.iter().filter(|s| s.name == "soak_run_current_cycle").count(), 500);
    assert_eq!(value(&found, "soak_dropped_metric_updates_total", &[]), Some(99_500.0));
    metrics.remove_run("load", "run-7");
    set_cycle(&metrics, "load", "run-99999", 1);
    let found = render(&metrics);
    assert_eq!(
        value(&found, "soak_run_current_cycle", &[("run", "run-99999")]),
        Some(1.0),
        "a removed run frees a place"
    );
}

#[test]
fn new_run_replaces_oldest_finished_run_at_limit() {
    let metrics = Metrics::with_limits("1", Limits { runs: 4, ..Limits::default() });
    for (run, day) in [("tuesday", 2), ("monday", 1), ("wednesday", 3), ("sunday", 0)] {
        let finished_at = chrono::DateTime::from_timestamp(day * 86_400, 0);
        set_status(&metrics, "ns", run, &RunState { phase: RunPhase::Failed, finished_at, ..RunState::default() });
    }
    set_cycle(&metrics, "ns", "active", 1);
    let found = render(&metrics);
    let runs: Vec<_> =
        found.samples.iter().filter(|it| it.name == "soak_run_info").map(|it| &it.labels["run"]).collect();
    assert!(runs.len() == 2 && ["active", "wednesday"].iter().all(|run| runs.iter().any(|it| it == run)), "{runs:?}");
}

#[test]
fn details_of_runs_are_limited() {
    let metrics = Metrics::with_limits("1", Limits { histograms: 80, ..Limits::default() });
    let faults: Vec<String> = (0..256).map(|number| format!("fault-{number}")).collect();
    let faults: Vec<&str> = faults.iter().map(String::as_str).collect();
    metrics.set_run("ns", "run", RunView { status: &RunState::default(), schedule: "", faults: &faults });
    let found = render(&metrics);
    assert_eq!(found.samples.iter().filter(|it| it.name == "soak_run_fault_active").count(), 190);
    assert_eq!(value(&found, "soak_dropped_metric_updates_total", &[]), Some(1.0));
}

#[test]
fn tenant_does_not_hide_metrics_of_others() {
    let metrics = Metrics::new("1");
    for number in 0..1_000 {
        let run = format!("run-{number}");
        for phase in 0..16 {
            observe_phase(&metrics, "attacker", &run, &format!("phase-{phase}"));
        }
        metrics.set_schedule("attacker", &run, ScheduleState::default());
    }
    observe_phase(&metrics, "victim", "nightly", "test");
    metrics.set_schedule("victim", "nightly", ScheduleState::default());
    let found = render(&metrics);
    for name in ["soak_phase_duration_seconds_count", "soak_schedule_active_runs"] {
        assert!(value(&found, name, &[("namespace", "victim")]).is_some(), "{name}");
    }
}

#[test]
fn phases_and_histograms_are_limited() {
    let metrics = Metrics::with_limits("1", Limits { histograms: 200, ..Limits::default() });
    for n in 0..80 {
        for run in ["one", "two"] {
            observe_phase(&metrics, "ns", run, &format!("phase-{n}"));
        }
    }
    let found = render(&metrics);
    let count = |name: &str| found.samples.iter().filter(|s| s.name == name).count();
    assert_eq!(count("soak_phase_duration_seconds_count"), 100);
    assert_eq!(value(&found, "soak_dropped_metric_updates_total", &[]), Some(60.0));
    metrics.remove_run("ns", "one");
    observe_phase(&metrics, "ns", "three", "p");
    assert!(value(&render(&metrics), "soak_phase_duration_seconds_count", &[("run", "three")]).is_some());
}

#[test]
fn outputs_of_previous_cycle_are_removed() {
    let metrics = Metrics::new("1");
    set_outputs(&metrics, &[("a", 1.0), ("b", 1.0)]);
    set_outputs(&metrics, &[("b", 2.0)]);
    let found = render(&metrics);
    assert_eq!(value(&found, "soak_step_output", &[("output", "a")]), None);
    assert_eq!(value(&found, "soak_step_output", &[("output", "b")]), Some(2.0));
}

/// The API server of a tenant can invent any number of reasons.
#[test]
fn unknown_reasons_do_not_hide_known_ones() {
    let metrics = Metrics::new("1");
    for number in 0..1_000 {
        metrics.record_step_failure("ns", "run", "pod", &format!("Reason{number}"));
    }
    metrics.record_step_failure("ns", "run", "pod", "Timeout");
    let found = render(&metrics);
    for (reason, count) in [(OTHER, 1_000.0), ("Timeout", 1.0)] {
        assert_eq!(value(&found, "soak_step_failures_total", &[("reason", reason)]), Some(count));
    }
    assert_eq!(found.samples.iter().filter(|sample| sample.labels.contains_key("reason")).count(), 2);
}

#[test]
fn phase_without_runs_is_not_exported() {
    let metrics = Metrics::new("1");
    metrics.set_runs(&BTreeMap::from([("Running", 2)]));
    metrics.set_runs(&BTreeMap::from([("Failed", 2)]));
    let found = render(&metrics);
    assert_eq!(value(&found, "soak_runs", &[("phase", "Running")]), None);
    assert_eq!(value(&found, "soak_runs", &[("phase", "Failed")]), Some(2.0));
}

#[test]
fn label_values_are_escaped() {
    let metrics = Metrics::new("1");
    set_outputs(&metrics, &[("odd\"\\\nname", 1.0)]);
    assert_eq!(value(&render(&metrics), "soak_step_output", &[("output", "odd\"\\\nname")]), Some(1.0));
}

#[test]
fn schedule_has_series_until_deletion() {
    let metrics = Metrics::with_limits("test", Limits { schedules: 1, ..Limits::default() });
    let state = ScheduleState { last_schedule: Some(1_700_000_000.0), active: 1, ..ScheduleState::default() };
    metrics.set_schedule("n", "nightly", state);
    metrics.set_schedule("n", "weekly", state);
    let found = parse(&metrics.render().unwrap());
    let nightly = [("namespace", "n"), ("schedule", "nightly")];
    assert_eq!(value(&found, "soak_schedule_last_schedule_timestamp_seconds", &nightly), Some(1_700_000_000.0));
    assert_eq!(value(&found, "soak_schedule_active_runs", &nightly), Some(1.0));
    assert_eq!(value(&found, "soak_schedule_last_success_timestamp_seconds", &nightly), None);
    assert_eq!(value(&found, "soak_dropped_metric_updates_total", &[]), Some(1.0));
    metrics.retain_schedules(|_, name| name != "nightly");
    assert_eq!(value(&parse(&metrics.render().unwrap()), "soak_schedule_active_runs", &nightly), None);
}

#[test]
fn queue_depth_is_number_of_waiting_runs() {
    let metrics = Metrics::new("test");
    let (_waiting, started) = (metrics.count_queued_run(), metrics.count_queued_run());
    drop(started);
    assert!(metrics.render().unwrap().contains("\nsoak_reconcile_queue_depth 1\n"));
}
