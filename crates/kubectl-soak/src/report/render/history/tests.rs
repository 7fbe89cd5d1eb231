//! Tests of the history as text and as a page.

use chrono::{DateTime, TimeDelta};

use super::*;
use soak_api::{
    checkpoint::{CheckStatus, Evidence, Outcome},
    records::{Environment, MetricSummary, RunRef, Verdict},
};

/// Returns 30 nights. A check fails since a new version in night 18, and a step has failed in the nights 4 and 9.
fn entries(check: &str) -> Vec<HistoryEntry> {
    let night = |number: u8| {
        let is_slow = number >= 18;
        let value = (if is_slow { 0.26 } else { 0.1 }) + f64::from(number % 3) / 1e3;
        let cause = match number {
            4 | 9 => Cause::Step { phase: "shop".into(), step: "pay".into() },
            _ if is_slow => Cause::Check { check: check.into() },
            _ => Cause::Other,
        };
        let phase = if cause == Cause::Other { RunPhase::Succeeded } else { RunPhase::Failed };
        let outcome = if is_slow { Outcome::Failed } else { Outcome::Succeeded };
        HistoryEntry {
            run: RunRef { name: format!("night-{number}"), namespace: "shop".into(), ..RunRef::default() },
            created_at: DateTime::UNIX_EPOCH + TimeDelta::days(i64::from(number) - 1),
            verdict: Verdict { phase, reason: "CriteriaNotMet".into(), message: check.into(), cause },
            checks: vec![soak_api::checkpoint::CheckResult {
                status: CheckStatus { name: check.into(), outcome, message: "too slow".into() },
                evidence: Evidence { value: Some(value), max: Some(0.2), unit: "s".into(), ..Evidence::default() },
            }],
            metrics: vec![MetricSummary { name: format!("phases.{check}"), p50: value, ..MetricSummary::default() }],
            environment: Some(Environment {
                parameters: [(check.into(), if is_slow { "2" } else { "1" }.into())].into(),
                ..Environment::default()
            }),
            ..HistoryEntry::default()
        }
    };
    (1..=30).map(night).collect()
}

#[test]
fn text_groups_failures_and_explains_last_run() {
    let text = Nights { schedule: "nightly", entries: &entries("latency") }.to_text();
    let expected = "\
FAILURE         RUNS   FIRST      LAST
check latency   13     night-18   night-30
step shop/pay   2      night-4    night-9

night-30: Check latency failed: too slow; this failure has occurred 13 times since 1970-01-18 (run night-18); \
changed since the last success: parameter latency from 1 to 2.
To find the first bad value: kubectl soak search soakschedule/nightly --first-bad 'latency=1,2' --namespace shop
";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn page_has_threshold_change_and_only_existing_reports() {
    let mut links = vec![None; 30];
    links[29] = Some("night-30.html".to_owned());
    let page = Nights { schedule: "nightly", entries: &entries("latency") }.to_html(&links).unwrap();
    for expected in ["limit 200 ms", "from 101 ms to 261 ms since night-18", "15 of 30 runs succeeded"] {
        assert!(page.contains(expected), "{expected}");
    }
    assert_eq!(page.matches("href=").count(), page.matches("href=\"night-30.html\"").count());
    assert!(page.contains("href="));
}

#[test]
fn page_has_only_charts_that_add_information_and_names_changed_variable() {
    let mut entries = entries("latency");
    for (number, entry) in (0_u8..).zip(&mut entries) {
        let metric = |name: &str, p50| MetricSummary { name: name.into(), p50, ..MetricSummary::default() };
        let pause = metric("phases.pause", 10.0 + f64::from(number % 2) / 1e3);
        entry.metrics.extend([pause, metric("phases.pay", 100.0 + f64::from(number % 4) * 3.5)]);
        entry.variables = Some([("shop/web/POOL".into(), if number < 17 { "0a1b" } else { "77f0" }.into())].into());
    }
    let page = Nights { schedule: "nightly", entries: &entries }.to_html(&[]).unwrap();
    assert_eq!(page.matches("<figure>").count(), 2);
    for expected in ["Duration of phase pay", "value of the variable shop", ">1 min 55 s<"] {
        assert!(page.contains(expected), "{expected}");
    }
}

#[test]
fn text_of_users_stays_text_in_history_of_any_length() {
    let entries = entries("\"></svg><script>");
    for count in [0, 1, 2, 30] {
        let page = Nights { schedule: "<script>", entries: &entries[..count] }.to_html(&[]).unwrap();
        assert!(!page.contains("<script"), "{page}");
    }
}

#[test]
fn overview_has_worst_workload_first_and_keeps_text_of_annotation_as_text() {
    let row = |name: &str, state: &str, message: &str| serde_json::json!({"workloadRef": {"kind": "Deployment", "name": name}, "state": state, "earlierStates": ["Succeeded"], "message": message});
    let workloads = [row("a", "Succeeded", ""), row("b", "NotTested", "<script>alert(1)</script>")];
    let time = "2027-01-31T22:00:00Z";
    let schedule = serde_json::from_value(serde_json::json!({
        "metadata": {"name": "nightly", "namespace": "shop"},
        "spec": {"schedule": "@daily", "serviceAccountName": "a", "runTemplate": {"spec": {}}},
        "status": {"night": {"id": "1", "startedAt": time, "finishedAt": time, "earlierNights": [time], "workloads": workloads}},
    }));
    let schedule = schedule.unwrap();
    let overview = Overview::new(&schedule).unwrap();
    let text = overview.to_text();
    assert_eq!(
        text.lines().skip(1).take(2).collect::<Vec<_>>(),
        ["deployment/b   +?       Not tested", "deployment/a   ++       Succeeded"]
    );
    let page = overview.to_html(&[Some("a.html".into()), None]).unwrap();
    assert!(
        page.contains("&lt;script&gt;") && !page.contains("<script") && page.contains("Inconclusive: shop/nightly"),
        "{page}"
    );
    assert!(page.contains(r#"<a href="a.html">deployment&#x2f;a</a>"#), "{page}");
}

#[test]
fn removed_hook_is_named_as_change() {
    let mut nights = entries("latency");
    nights.truncate(2);
    for (entry, names) in nights.iter_mut().zip([&["grace period", "preStop hook of web"][..], &["grace period"]]) {
        entry.settings = names.iter().map(|name| ((*name).to_owned(), "5s".to_owned())).collect();
    }
    let text = Nights { schedule: "nightly", entries: &nights }.to_text();
    assert!(text.contains("preStop hook of web from 5s to none"), "{text}");
}
