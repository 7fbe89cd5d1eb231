//! Each rule is tested from both sides: what it must fold or excuse, and what it must keep.

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use super::*;

pub(crate) fn at(second: i64) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + TimeDelta::days(1) + TimeDelta::seconds(second)
}

/// Returns the step of a fault, from which the load has recovered unless it has a number of unready pods.
pub(crate) fn fault(name: &str, [from, until]: [i64; 2], unready: Option<u32>) -> Value {
    let mut step = json!({
        "name": name, "state": "Succeeded", "outcome": "Succeeded", "attempts": 1, "startedAt": at(from), "finishedAt": at(until),
        "outputs": {"injectedAt": at(from), "peers": "db:5432", "loadRecoverySeconds": 9.6},
    });
    if let Some(unready) = unready {
        step["outputs"] =
            json!({"injectedAt": at(from), "peers": "db:5432", "loadSymptom": "all fail", "unreadyTargets": unready});
        (step["state"], step["outcome"]) = ("Failed".into(), "Failed".into());
        (step["reason"], step["message"]) = ("NotRecovered".into(), "load users doesn't recover".into());
    }
    step
}

/// Returns a cycle with faults, and with restarts as their second and cause.
pub(crate) fn cycle(steps: &[Value], restarts: &[(i64, &str)]) -> CycleRecord {
    let alert = |(second, _): &(i64, &str)| {
        json!({
            "monitor": "health", "alert": "Restarted", "subject": "app-x7k2p", "severity": "Critical", "policy": "FailCycle",
            "since": at(second + 1), "firedAt": at(second + 1), "resolvedAt": at(second + 60),
        })
    };
    let restart =
        |(second, cause): &(i64, &str)| json!({"pod": "app-x7k2p", "at": at(*second), "cause": cause, "exitCode": 137});
    let has_failed = !restarts.is_empty() || steps.iter().any(|step| step["state"] == "Failed");
    let monitor = json!({
        "name": "health", "kind": "podHealth", "samples": 0, "fired": 0, "widthMilliseconds": 1, "buckets": [],
        "restarts": restarts.iter().map(restart).collect::<Vec<_>>(),
    });
    serde_json::from_value(json!({
        "schema": "soak.dev/cycle-record/v1", "run": soak_api::records::RunRef::default(), "section": "Cycle", "cycle": 1,
        "startedAt": at(0), "finishedAt": at(900), "outcome": if has_failed { "Failed" } else { "Succeeded" },
        "environment": soak_api::records::Environment::default(),
        "phases": [{"name": "faults", "attempts": 1, "startedAt": at(0), "outcome": "Succeeded", "steps": steps}],
        "alerts": restarts.iter().map(alert).collect::<Vec<_>>(), "monitors": [monitor],
    }))
    .unwrap()
}

pub(crate) fn summary(phase: RunPhase, cycle: &CycleRecord, checks: Value) -> SummaryRecord {
    let mut summary = SummaryRecord {
        checks: serde_json::from_value(checks).unwrap(),
        finished_at: Some(at(3_600)),
        ..Default::default()
    };
    (summary.verdict.phase, summary.verdict.reason) = (phase, Reason::CriteriaNotMet);
    (summary.cycles.completed, summary.cycles.succeeded) = (1, (phase == RunPhase::Succeeded).into());
    let incidents = summary.incidents.get_or_insert_default();
    incidents.are_criteria_evaluated = true;
    add_section(incidents, cycle);
    summary.history.add(cycle);
    summary
}

fn ids(cycle: &CycleRecord, checks: Value) -> Vec<String> {
    find(&summary(RunPhase::Failed, cycle, checks), &[cycle]).into_iter().map(|finding| finding.id).collect()
}

fn errors(second: i64) -> Value {
    json!({
        "name": "errors", "outcome": "Failed", "message": "", "metric": "loads.users", "statistic": "FailureRate", "value": 0.1,
        "max": 0, "samples": 100, "periods": [{"from": at(second), "until": at(second + 5)}],
    })
}

#[test]
fn back_off_and_lost_requests_are_part_of_kills_by_probe() {
    let steps = [fault("stall", [10, 70], None), fault("dead-connections", [200, 300], Some(2))];
    let cycle = cycle(&steps, &[(50, "LivenessProbe")]);
    let [finding] = &find(&summary(RunPhase::Failed, &cycle, json!([errors(60)])), &[])[..] else { panic!("not one") };
    assert_eq!(finding.message, "the liveness probe killed pod app-x7k2p during a stall of db:5432");
    assert_eq!(
        (&*finding.id, finding.skip.as_deref()),
        ("killed-by-probe/liveness", Some("remove the step faults/stall"))
    );
    assert!(finding.fix.contains("wait for db:5432") && finding.details.len() == 2, "{finding:?}");
}

#[test]
fn hang_of_ready_pods_and_requests_at_another_time_stay_findings() {
    let steps = [fault("stall", [10, 70], None), fault("dead-connections", [200, 300], Some(0))];
    let found = ids(&cycle(&steps, &[(50, "Exit")]), json!([errors(800)]));
    assert_eq!(found, ["crash/exit", "no-recovery/dead-connections", "lost-requests/errors"]);
}

#[test]
fn only_panic_and_exit_are_called_crash() {
    for cause in ["LivenessProbe", "StartupProbe", "MemoryLimit", "HeapLimit", "Panic", "Exit", "Unknown"] {
        let found = find(&summary(RunPhase::Failed, &cycle(&[], &[(50, cause)]), json!([])), &[]);
        assert_eq!(found[0].message.contains("crashed"), ["Panic", "Exit"].contains(&cause), "{found:?}");
    }
}

fn leak(per_hour: f64) -> Value {
    let residue = json!({
        "step": "faults/abort", "pod": "app-x7k2p", "resource": "descriptors", "amount": 278, "times": 4, "since": at(0),
        "isProven": true, "message": "clients that abort leave 278 file descriptors",
    });
    json!([{
        "name": "pods/leaks", "outcome": "Failed", "message": "pod app-x7k2p leaks", "value": per_hour,
        "leak": {"resource": "descriptors", "site": "main.serve (main.go:12)", "residues": [residue]},
    }])
}

#[test]
fn growth_is_part_of_residue_only_if_that_explains_most_of_it() {
    let cycle = cycle(&[], &[(50, "MemoryLimit")]);
    assert_eq!(ids(&cycle, leak(1_200.0)), ["residue/abort/descriptors"]);
    assert_eq!(ids(&cycle, leak(9_000.0)), ["leak/descriptors/main.serve", "residue/abort/descriptors"]);
}

#[test]
fn pause_is_named_only_if_it_can_explain_hang() {
    for (milliseconds, is_named) in [(1_310, false), (60_000, true)] {
        let mut cycle = cycle(&[fault("stall", [10, 100], Some(0))], &[]);
        cycle.monitors[0].collections =
            vec![soak_api::records::Collection { pod: "app".into(), at: at(20), milliseconds }];
        let found = find(&summary(RunPhase::Failed, &cycle, json!([])), &[&cycle]);
        assert_eq!(!found[0].details.is_empty(), is_named, "{found:?}");
    }
}

#[test]
fn aborted_run_keeps_only_certain_findings() {
    let slow = json!({"name": "slow", "outcome": "Failed", "message": "", "statistic": "P99", "value": 3, "max": 2});
    let open = json!({"name": "open", "outcome": "Inconclusive", "message": ""});
    let summary = summary(RunPhase::Aborted, &cycle(&[], &[]), json!([slow, open, errors(0)]));
    assert_eq!(find(&summary, &[]).iter().map(|it| &it.id).collect::<Vec<_>>(), ["lost-requests/errors"]);
}

#[test]
fn event_that_ends_run_as_inconclusive_is_its_only_gap() {
    let open = json!({"name": "open", "outcome": "Inconclusive", "message": "no sample"});
    let mut summary = summary(RunPhase::Inconclusive, &cycle(&[], &[]), json!([open, errors(0)]));
    summary.verdict.message = "the old image is restored".into();
    assert_eq!(find(&summary, &[])[0].id, "undecided/open");
    summary.incidents.as_mut().unwrap().are_criteria_evaluated = false;
    summary.findings = find(&summary, &[]);
    assert_eq!(summary.findings.iter().map(|it| it.kind).collect::<Vec<_>>(), [FindingKind::Incomplete]);
    assert_eq!(verdict::headline(&summary, &[], &summary.findings), "The old image is restored.");
}

#[test]
fn success_names_its_proofs_and_faults_without_peers() {
    let mut idle = fault("reset", [80, 90], None);
    idle["outputs"] = json!({"injectedAt": at(80), "loadRecoverySeconds": 0, "shortfall": "no packet was affected"});
    let cycle = cycle(&[fault("burst", [10, 70], None), idle], &[]);
    let checks = json!([
        {"name": "pods/leaks", "outcome": "Succeeded", "message": "", "leak": {"cleanHours": 0.25}},
        {
            "name": "errors", "outcome": "Succeeded", "message": "", "metric": "loads.users", "statistic": "FailureRate", "value": 0,
            "samples": 900, "during": "outside of faults",
        },
    ]);
    let mut summary = summary(RunPhase::Succeeded, &cycle, checks);
    summary.loads =
        vec![serde_json::from_value(json!({"name": "users", "total": {"requests": 1_000, "failures": 80}})).unwrap()];
    let expected = "The load recovered from 1 fault within 10 s; none of 900 requests failed outside of faults; \
        no leak showed within 15 min; 1 of 1 cycle and 2 checks succeeded, with 2 injected faults; \
        the fault reset had nothing to act on, because the pods called no other server.";
    assert_eq!(verdict::headline(&summary, &[], &find(&summary, &[])), expected);
}

#[test]
fn fix_of_each_reason_has_no_link() {
    for reason in Reason::ALL.iter().map(|(name, _)| Reason::from(*name)).filter(|reason| reason.fix().is_some()) {
        assert!(!describe_fix(&reason).unwrap().contains("]("), "{reason}");
    }
}
