//! The first sentence of a report names the cause, and the report covers the whole run.

use serde_json::json;

use super::{RunRecords, SampleOptions, create_report, file, render_files, run, usage_monitor};
use crate::report::{DriftDirection, sentences::entry_sentence};
use soak_api::{
    checkpoint::{Cause, Outcome, RunPhase},
    records::{HistoryEntry, MetricSummary, SeriesRecord},
};

/// Returns a run whose cycles with the fault fail, and no others.
fn failing_with_fault(cycles: u32) -> RunRecords {
    let mut records = run("tonight", SampleOptions { cycles, fail_every: 3, ..SampleOptions::default() });
    for step in
        records.cycles.iter_mut().map(|cycle| &mut cycle.phases[2].steps[0]).filter(|step| step.exit_code == Some(3))
    {
        (step.reason, step.message) = ("NonZeroExit".into(), "\x1b[31mlost\x1b[0m 7 writes".into());
    }
    records
}

fn with_failed_check(check: serde_json::Value) -> RunRecords {
    let mut records = run("tonight", SampleOptions::default());
    let summary = records.summary.as_mut().unwrap();
    (summary.verdict.phase, summary.verdict.reason) = (RunPhase::Failed, "CriteriaNotMet".into());
    summary.checks = vec![serde_json::from_value(check).unwrap()];
    records
}

#[test]
fn few_cycles_are_counted_with_and_without_fault() {
    let records = failing_with_fault(6);
    let report = create_report(&records, None);
    let expected = "Step verify/check failed in 2 of 2 cycles with the fault pause-primary, and in 0 of 4 without it: lost 7 writes.";
    assert_eq!(report.cause, expected);
    for (name, text) in render_files(&report, &records, None).unwrap() {
        assert!(!text.contains('\x1b') && !text.contains("[31m"), "{name} has colors");
        assert!(!text.contains("intermittently") && !text.contains("no significant"), "{name}");
        assert!(name != "report.md" || text.lines().nth(2).unwrap().contains(expected), "{text}");
    }
}

#[test]
fn fault_that_starts_after_failure_is_not_blamed() {
    let mut records = failing_with_fault(6);
    for failure in records.cycles.iter_mut().flat_map(|cycle| &mut cycle.failure) {
        failure.reason = "NonZeroExit".into();
    }
    assert!(create_report(&records, None).cause.contains("2 of 2 cycles with the fault"));
    for cycle in &mut records.cycles {
        let end = cycle.phases[2].steps[0].finished_at.unwrap();
        for step in cycle.phases.iter_mut().flat_map(|phase| &mut phase.steps).filter(|it| it.fault().is_some()) {
            step.started_at = Some(end + chrono::TimeDelta::seconds(1));
        }
    }
    let cause = create_report(&records, None).cause;
    assert!(cause.starts_with("Step verify/check failed in 2 of 6 cycles") && !cause.contains("without it"), "{cause}");
}

#[test]
fn failure_rate_of_some_phases_names_their_requests_and_errors() {
    let records = with_failed_check(json!({
        "name": "errors", "outcome": "Failed", "message": "", "metric": "loads.shop", "statistic": "FailureRate",
        "value": 94.0 / 4_546.0, "max": 0.0, "samples": 4_546, "during": "outside of the phase faults",
        "failedRequests": {"byCause": {"HTTP503": 94}, "byPhase": {"kill": 40, "restart": 54}},
    }));
    let expected = "94 of 4546 requests failed outside of the phase faults (2.07 %, limit 0 %), \
                    54 during restart and 40 during kill, with HTTP503";
    let cause = create_report(&records, None).cause;
    assert!(cause.starts_with(expected), "{cause}");
}

#[test]
fn entry_of_history_has_start_of_same_sentence() {
    let errors = with_failed_check(json!({
        "name": "errors", "outcome": "Failed", "message": "", "metric": "loads.shop", "statistic": "FailureRate",
        "value": 83.0 / 9_922.0, "max": 0.005, "samples": 9_922,
    }));
    let leak =
        with_failed_check(json!({"name": "pods/leaks", "outcome": "Failed", "message": "pod a leaks", "leak": {}}));
    let mut growth = with_failed_check(json!({
        "name": "leak", "outcome": "Failed", "message": "", "metric": "monitors.usage.memory", "statistic": "GrowthPerHour",
        "value": 50 << 20, "max": 5 << 20, "unit": "B", "subject": "shop-0",
    }));
    growth.summary.as_mut().unwrap().monitors = vec![usage_monitor()];
    let mut step = failing_with_fault(6);
    step.summary.as_mut().unwrap().verdict.cause = Cause::Step { phase: "verify".into(), step: "check".into() };
    for (records, start) in [
        (errors, "83 of 9922 requests failed (0.837 %, limit 0.5 %)"),
        (leak, "Pod a leaks."),
        (growth, "Memory of pod shop-0 grows by 50 MiB per hour (allowed: 5 MiB)"),
        (step, "Step verify/check failed in 2 of "),
    ] {
        let entry = HistoryEntry::from(records.summary.as_ref().unwrap());
        for sentence in [create_report(&records, None).cause, entry_sentence(&entry)] {
            assert!(sentence.starts_with(start), "{sentence}");
        }
    }
}

#[test]
fn failed_requests_are_counted_by_phase() {
    let mut records = with_failed_check(json!({
        "name": "errors", "outcome": "Failed", "message": "", "metric": "loads.shop", "statistic": "FailureRate",
        "value": 83.0 / 9_922.0, "max": 0.005,
    }));
    let total = json!({"requests": 9_922, "failures": 83, "causes": {"ConnectionRefused": 80, "Timeout": 3}});
    let load = json!({"name": "shop", "total": total, "failuresByPhase": {"switch": 83}});
    records.summary.as_mut().unwrap().loads = vec![serde_json::from_value(load).unwrap()];
    let report = create_report(&records, None);
    assert_eq!(
        report.cause,
        "83 of 9922 requests failed (0.837 %, limit 0.5 %), all during switch, mostly with ConnectionRefused."
    );
    let files = render_files(&report, &records, None).unwrap();
    assert!(file(&files, "report.html").contains("limit 49</text>"), "the chart has the threshold");

    let load = &mut records.summary.as_mut().unwrap().loads[0];
    load.total.causes = [("Other".to_owned(), 83)].into();
    load.frequent_error = Some("the database did not respond".into());
    let cause = create_report(&records, None).cause;
    assert!(cause.ends_with(r#"all during switch, most often with "the database did not respond"."#), "{cause}");
}

#[test]
fn fault_is_named_before_phase_and_its_end_is_no_recovery() {
    let mut records = with_failed_check(json!({
        "name": "errors", "outcome": "Failed", "message": "", "metric": "loads.shop", "statistic": "FailureRate", "value": 0.5, "max": 0,
    }));
    let impact = json!({"phase": "switch", "step": "pause-primary", "failedRequests": 50, "after": {"requests": 40, "failures": 40}});
    let load = json!({"name": "shop", "total": {"requests": 100, "failures": 50}, "failuresByPhase": {"switch": 50}, "faults": [impact]});
    let mut load: soak_api::records::LoadRecord = serde_json::from_value(load).unwrap();
    load.faults[0].phase.clone_from(&create_report(&records, None).faults[0].counts.phase);
    // Each third cycle has the fault.
    records.cycles[2].loads = vec![load.clone()];
    records.summary.as_mut().unwrap().loads = vec![load];
    let report = create_report(&records, None);
    assert!(report.cause.ends_with(", all during the fault pause-primary."), "{}", report.cause);
    assert!(report.faults[0].lacks_recovery);
}

#[test]
fn long_forced_collection_is_named_next_to_failed_check() {
    for (milliseconds, is_named) in [(1_500, true), (20, false)] {
        let at = run("tonight", SampleOptions::default()).cycles[0].started_at;
        let mut records = with_failed_check(json!({
            "name": "latency", "outcome": "Failed", "message": "slow", "metric": "loads.shop.latency", "statistic": "P99",
            "value": 1.4, "max": 1, "unit": "s", "periods": [{"from": at, "until": at}],
        }));
        let collections = vec![soak_api::records::Collection { pod: "shop-0".into(), at, milliseconds }];
        records.cycles[0].monitors = vec![soak_api::records::MonitorRecord { collections, ..Default::default() }];
        let report = create_report(&records, None);
        assert_eq!(report.findings[0].details.concat().contains("a forced collection took"), is_named);
        assert_eq!(report.verdict.phase, RunPhase::Failed);
    }
}

#[test]
fn starved_container_is_named_only_at_time_of_failure() {
    for (minutes_earlier, is_named) in [(0, true), (5, false)] {
        let at = run("tonight", SampleOptions::default()).cycles[0].started_at;
        let mut records = with_failed_check(json!({
            "name": "latency", "outcome": "Failed", "message": "slow", "metric": "loads.shop.latency", "statistic": "P99",
            "value": 1.4, "max": 1, "unit": "s", "periods": [{"from": at, "until": at}],
        }));
        records.summary.as_mut().unwrap().loads =
            vec![soak_api::records::LoadRecord { name: "shop".into(), ..Default::default() }];
        let from = at - chrono::TimeDelta::minutes(minutes_earlier);
        let starvations = vec![soak_api::checkpoint::Starvation {
            pod: "shop-0".into(),
            from,
            until: from,
            share: 0.8,
            is_throttled: false,
        }];
        records.cycles[0].monitors = vec![soak_api::records::MonitorRecord { starvations, ..Default::default() }];
        let report = create_report(&records, None);
        assert_eq!(
            report.findings[0].details.concat().contains("80 % of its busy time, because its node had no idle CPU"),
            is_named,
        );
        assert_eq!(report.verdict.phase, RunPhase::Failed);
    }
}

#[test]
fn leak_has_one_rate_and_comes_first() {
    let mut records = with_failed_check(json!({
        "name": "leak", "outcome": "Failed", "message": "", "metric": "monitors.usage.memory", "statistic": "GrowthPerHour",
        "value": 50 << 20, "max": 5 << 20, "unit": "B", "subject": "shop-0",
    }));
    records.summary.as_mut().unwrap().monitors = vec![usage_monitor()];
    let report = create_report(&records, None);
    let expected = "Memory of pod shop-0 grows by 50 MiB per hour (allowed: 5 MiB), and at this rate reaches its limit of 1 GiB in 9 h; \
                    this working set includes cached files, which a podLeaks monitor leaves out.";
    assert_eq!(report.cause, expected);
    let files = render_files(&report, &records, None).unwrap();
    let html = file(&files, "report.html");
    assert!(!html.contains("48 MiB per hour") && html.contains("allowed: 5 MiB per hour</text>"));
    assert!(html.contains(">200 MiB</text>"), "ticks are round");
}

#[test]
fn counts_and_metrics_cover_cycles_without_records() {
    let mut records = failing_with_fault(600);
    let summary = records.summary.as_mut().unwrap();
    records.cycles.iter().for_each(|cycle| summary.history.add(cycle));
    let buckets = (0..20_u8).map(|hour| {
        (i64::from(hour) * 3_600_000, 20, f32::from(hour) + 30.0, f32::from(hour) + 31.0, f32::from(hour) + 32.0)
    });
    let series = Some(SeriesRecord { width_milliseconds: 3_600_000, buckets: buckets.map(Into::into).collect() });
    summary.metrics = vec![MetricSummary {
        name: "cycle".into(),
        count: 400,
        min: 30.0,
        max: 51.0,
        series,
        ..MetricSummary::default()
    }];
    records.cycles.retain(|cycle| cycle.cycle > if cycle.outcome == Outcome::Failed { 450 } else { 525 });
    let report = create_report(&records, None);
    assert!(
        report.cause.contains("in 200 of 200 cycles with the fault pause-primary, and in 0 of 400 without"),
        "{}",
        report.cause
    );
    assert_eq!((report.metrics[0].count, report.metrics[0].drift.direction), (400, DriftDirection::Rising));
    let files = render_files(&report, &records, None).unwrap();
    let html = file(&files, "report.html");
    assert!(
        html.contains("cycles 1 to 16: 5 failed; records were deleted")
            && html.contains("cycle: 400 samples over 19 h")
    );
}

#[test]
fn snapshots_show_their_changes() {
    let snapshot = |trigger: &str, image: &str, ready: u32| {
        let object = json!({"kind": "apps/v1 Deployment", "name": "shop", "uid": "a", "resourceVersion": "1", "images": [image], "status": {"ready": ready}});
        serde_json::from_value(json!({"trigger": trigger, "at": "2027-01-01T00:00:00Z", "objects": [object]})).unwrap()
    };
    let mut records = run("tonight", SampleOptions::default());
    records.summary.as_mut().unwrap().snapshots = vec![snapshot("Start", "shop:1", 3), snapshot("End", "shop:2", 2)];
    let report = create_report(&records, None);
    assert_eq!(report.images, ["shop:1", "shop:2"]);
    let files = render_files(&report, &records, None).unwrap();
    assert!(file(&files, "report.html").contains("<div>images: shop:1 → shop:2</div><div>status.ready: 3 → 2</div>"));
}
