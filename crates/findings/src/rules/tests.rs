//! Each rule with the mistake that it must find, and with the well-run services that it must leave alone.

use serde_json::{Value, json};

use crate::{
    dependencies, find, find_warnings,
    tests::{at, cycle, fault, summary},
};
use soak_api::{
    checkpoint::RunPhase,
    findings::{ExperimentKind, Finding, RulePolicy},
    records::SummaryRecord,
};

const MEBIBYTE: f64 = 1_048_576.0;

/// Returns the step of an outage of `db:5432` with some measurements.
fn outage(is_used: bool, mut measurements: Value) -> Value {
    let mut step = fault("outage-1", [100, 140], None);
    (measurements["from"], measurements["seconds"]) = (json!(at(100)), 30.into());
    step["outputs"]["outage"] = measurements.to_string().into();
    step["outputs"]["dependencies"] =
        json!([{"name": "db:5432", "connections": 4, "isUsed": is_used}]).to_string().into();
    step
}

fn run(steps: &[Value], restarts: &[(i64, &str)]) -> SummaryRecord {
    let mut summary = summary(RunPhase::Succeeded, &cycle(steps, restarts), json!([]));
    for result in summary.incidents.iter_mut().flat_map(|it| &mut it.faults).filter(|it| it.outage.is_some()) {
        result.fault.behavior = Some(ExperimentKind::Outage);
    }
    summary
}

/// Returns the IDs of the errors and gaps, and those of the warnings.
fn ids(summary: &SummaryRecord) -> (String, String) {
    let join = |all: Vec<Finding>| all.into_iter().map(|it| it.id).collect::<Vec<_>>().join(" ");
    (join(find(summary, &[])), join(find_warnings(summary, &[])))
}

fn growing(mebibytes_per_second: f64, seconds_to_limit: Option<f64>) -> Value {
    let limit = seconds_to_limit.map(|_| 256.0 * MEBIBYTE);
    let growth =
        json!({"bytesPerSecond": mebibytes_per_second * MEBIBYTE, "limit": limit, "secondsToLimit": seconds_to_limit});
    outage(true, json!({"requests": "Succeed", "growth": growth}))
}

#[test]
fn readiness_probe_is_error_only_if_requests_did_without_dependency() {
    let unready = |requests: Value| json!({"requests": requests, "unreadyAfterSeconds": 14});
    for (step, restarts, expected) in [
        (outage(true, unready(json!("Succeed"))), &[][..], "removed-by-probe/db:5432"),
        (outage(true, unready(json!({"Slow": {"seconds": 0.2}}))), &[], "removed-by-probe/db:5432"),
        (outage(true, json!({"requests": "Succeed"})), &[], ""),
        (outage(true, unready(json!({"Fail": {"share": 0.1, "seconds": 0.01}}))), &[], ""),
        (outage(true, unready(json!("Hang"))), &[], ""),
        (outage(true, unready(json!("Unknown"))), &[], ""),
        (outage(false, unready(json!("Succeed"))), &[], "not-tested/unused-dependencies"),
        (outage(true, unready(json!("Succeed"))), &[(115, "Exit")], "crash/exit"),
    ] {
        assert_eq!(ids(&run(std::slice::from_ref(&step), restarts)), (expected.into(), String::new()), "{step}");
    }
}

#[test]
fn growth_is_warning_only_if_outage_of_hour_would_hurt() {
    let summary = run(&[growing(1.7, Some(140.0))], &[]);
    assert_eq!(ids(&summary), (String::new(), "growing-queue/db:5432".into()));
    let message = &find_warnings(&summary, &[])[0].message;
    assert!(message.ends_with("an outage of 2 min would reach the limit of 256 MiB"), "{message}");
    assert_eq!(ids(&run(&[growing(1.7, None)], &[])).1, "growing-queue/db:5432");
    for step in [growing(0.2, Some(9_000.0)), growing(0.2, None)] {
        assert_eq!(ids(&run(&[step], &[])).1, "");
    }
}

#[test]
fn hung_requests_are_warning_until_probe_kills_pod_for_them() {
    let mut step = fault("dead-connections", [100, 180], None);
    assert_eq!(ids(&run(std::slice::from_ref(&step), &[])).1, "");
    step["outputs"]["hungConnections"] = 3.into();
    assert_eq!(ids(&run(std::slice::from_ref(&step), &[])), (String::new(), "hung-requests/dead-connections".into()));
    let killed = run(&[step], &[(170, "LivenessProbe")]);
    assert_eq!(ids(&killed), ("killed-by-probe/liveness".into(), String::new()));
    let fix = &find(&killed, &[])[0].fix;
    assert!(fix.contains("tcp_user_timeout") && !fix.contains("probe"), "{fix}");
}

#[test]
fn fix_for_kill_during_outage_starts_with_probe() {
    let fix = |requests: Value| {
        let summary = run(&[outage(true, json!({"requests": requests}))], &[(130, "LivenessProbe")]);
        find(&summary, &[]).remove(0).fix
    };
    assert!(fix(json!("Hang")).starts_with("use a tcpSocket probe"));
    assert!(fix(json!({"Fail": {"share": 1, "seconds": 0.01}})).ends_with("probe a path that needs no dependency"));
}

#[test]
fn kill_belongs_to_outage_in_which_probe_has_failed() {
    let mut next = fault("outage-2", [141, 180], None);
    next["outputs"]["peers"] = "cache:6379".into();
    let mut record = cycle(&[outage(true, json!({})), next], &[(160, "LivenessProbe")]);
    record.monitors[0].restarts[0].killed_at = Some(at(129));
    let found = find(&summary(RunPhase::Failed, &record, json!([])), &[]);
    assert_eq!(found[0].during.as_deref(), Some("faults/outage-1"));
}

#[test]
fn spec_can_silence_warning_or_make_it_error() {
    let with = |fail_on_warnings, ignore: &str| {
        let mut summary = run(&[growing(1.7, Some(140.0))], &[]);
        summary.incidents.as_mut().unwrap().policy = Some(RulePolicy { fail_on_warnings, ignore: vec![ignore.into()] });
        ids(&summary)
    };
    let id = "growing-queue/db:5432";
    assert_eq!(with(false, "growing-queue/db"), (String::new(), id.into()));
    assert_eq!(with(true, "hung-requests"), (id.into(), String::new()));
    for ignore in [id, "growing-queue"] {
        assert_eq!([with(false, ignore), with(true, ignore)], <[(String, String); 2]>::default());
    }
}

#[test]
fn table_has_each_tested_dependency_and_gap_names_others() {
    let mut stall = fault("stall", [10, 30], None);
    let found = json!([{"name": "db:5432", "connections": 25, "isUsed": true}, {"name": "port 443"}]);
    stall["outputs"]["dependencies"] = found.to_string().into();
    let failing = json!({"requests": {"Fail": {"share": 1, "seconds": 0.003}}, "unreadyAfterSeconds": 14});
    let summary = run(&[stall, outage(true, failing)], &[]);
    assert_eq!(
        dependencies::rows(&summary, &[]),
        [["db:5432", "up to 25", "requests fail after 3 ms; pods not ready", "10 s", "not tested alone"]]
    );
    let gaps = find(&summary, &[]);
    assert!(gaps.len() == 1 && gaps[0].message.contains("without port 443 (because"), "{gaps:?}");
    assert!(dependencies::rows(&run(&[outage(false, json!({"requests": "Succeed"}))], &[]), &[]).is_empty());
}

#[test]
fn dependency_blocks_only_if_requests_hang_with_it() {
    for (requests, warning, cell) in [
        (json!("Hang"), "blocking-dependency/db:5432", "requests get no response"),
        (json!({"Slow": {"seconds": 0.5}}), "", "requests succeed after 500 ms"),
    ] {
        let mut summary = run(&[outage(true, json!({"requests": "Succeed"}))], &[]);
        let hang = json!({"phase": "faults", "step": "hang-1", "behavior": "Hang", "dependency": {"name": "db:5432"}, "hang": requests});
        summary.incidents.as_mut().unwrap().faults.push(serde_json::from_value(hang).unwrap());
        assert_eq!(ids(&summary), (String::new(), warning.into()));
        assert_eq!(dependencies::rows(&summary, &[])[0][4], cell);
    }
}

#[test]
fn faults_that_leave_pods_in_same_state_are_one_finding() {
    for (dependency, expected) in
        [("db:5432", "no-recovery/stall"), ("cache:6379", "no-recovery/stall no-recovery/reset")]
    {
        let mut record = cycle(&[fault("stall", [100, 200], Some(0)), fault("reset", [400, 500], Some(0))], &[]);
        for (step, dependency) in record.phases[0].steps.iter_mut().zip(["db:5432", dependency]) {
            let state = json!({"kind": "NoNewConnection", "dependency": dependency});
            step.experiment.as_mut().unwrap().recovery.state = serde_json::from_value(state).unwrap();
        }
        assert_eq!(ids(&summary(RunPhase::Failed, &record, json!([]))).0, expected);
    }
}

#[test]
fn gap_for_further_dependency_names_its_real_reason() {
    for (steps, reason) in [(2, "room for only 1 outage)"), (6, "first called it after")] {
        let mut summary = run(&[outage(true, json!({"requests": "Hang"}))], &[]);
        let late = json!({"name": "search:9200", "isDirect": true});
        summary.incidents.as_mut().unwrap().dependencies.push(serde_json::from_value(late).unwrap());
        let plan = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}, "parts": [{"name": "outage", "steps": vec!["a/b"; steps]}]});
        summary.test = serde_json::from_value(plan).unwrap();
        let gaps = find(&summary, &[]);
        assert!(gaps[0].message.contains(reason) && gaps[1].fix.contains("replaceDependency"), "{gaps:?}");
    }
}

#[test]
fn budget_that_blocks_each_drain_is_warning() {
    let mut summary = run(&[], &[]);
    let blocked_drain = Some("the disruption budget shop allows no pod to be down".into());
    summary.test = Some(soak_api::status::test_plan::TestPlan { blocked_drain, ..Default::default() }.into());
    assert_eq!(ids(&summary).1, "blocked-drain/budget");
}
