//! Metrics with all families, for the reference and for tests.

use std::{collections::BTreeMap, time::Duration};

use chrono::DateTime;

use super::{ErrorClass, Metrics, RunView, ScheduleState, SearchState, StatusWrite, Timed};
use soak_api::{
    RunState,
    checkpoint::{Alert, AlertState, Alerts, CheckResult, CheckStatus, ChecksState, Evidence, LoadStatus, Outcome},
    findings::{Finding, FindingKind},
    spec::monitor::{AlertPolicy, Severity},
    status::search::{Answer, SoakSearchStatus},
};

fn status() -> RunState {
    let at = DateTime::from_timestamp(1_700_000_000, 0);
    let check = CheckResult {
        status: CheckStatus { name: "latency".into(), outcome: Outcome::Failed, message: String::new() },
        evidence: Evidence { value: Some(0.4), max: Some(0.3), ..Evidence::default() },
    };
    let alert = Alert {
        monitor: "pods".into(),
        alert: "Restarted".into(),
        subject: "shop-0".into(),
        severity: Severity::Critical,
        policy: AlertPolicy::FailRun,
        state: AlertState::Firing,
        since: at.unwrap_or_default(),
        fired_at: at,
        clear_since: None,
        resolved_at: None,
        cause: String::new(),
    };
    RunState {
        started_at: at,
        finished_at: at,
        succeeded_at: at,
        last_outputs: [("p99Millis".to_owned(), 12.5)].into(),
        checks: Some(Box::new(ChecksState { results: vec![check], ..ChecksState::default() })),
        findings: [FindingKind::Leak, FindingKind::NotTested].map(|kind| Finding { kind, ..Finding::default() }).into(),
        warnings: vec![Finding { kind: FindingKind::GrowingQueue, ..Finding::default() }],
        alerts: Some(Alerts { items: vec![alert], ..Alerts::default() }),
        loads: vec![LoadStatus { name: "shop".into(), ..LoadStatus::default() }],
        test_plan: Some(Box::default()),
        ..RunState::default()
    }
}

impl Metrics {
    /// Returns metrics with at least one series in each family. Families without series are not exported.
    pub fn example() -> Self {
        let (namespace, run) = ("team-a", "switchover");
        let metrics = Self::new("1.2.3");
        metrics.set_run(namespace, run, RunView { status: &status(), schedule: "nightly", faults: &["kill"] });
        metrics.set_monitors(namespace, run, &[("memory".into(), 1e6, 2e6)]);
        metrics.record_cycle(namespace, run, "Succeeded");
        for timed in [Timed::Cycle, Timed::Phase("activation"), Timed::Step("restore"), Timed::Recovery("kill")] {
            metrics.observe(namespace, run, timed, Some(61.0));
        }
        metrics.record_alert(namespace, run, "Critical");
        let time = Some(1_700_000_000.0);
        let schedule = ScheduleState {
            last_schedule: time,
            last_success: time,
            next_schedule: time,
            active: 1,
            consecutive_failures: 0,
            last_verdict: Some("Succeeded"),
        };
        metrics.set_schedule(namespace, "nightly", schedule);
        let answer = Some(Answer { probability: Some(0.97), ..Answer::default() });
        let search = SoakSearchStatus { question: "FirstBad".into(), answer, ..SoakSearchStatus::default() };
        metrics.set_search(namespace, "regression", SearchState::of(&search));
        metrics.set_runs(&BTreeMap::from([("Running", 1), ("Succeeded", 3)]));
        metrics.record_step_failure(namespace, run, "pod", "Timeout");
        metrics.observe_reconcile(Duration::from_millis(3));
        metrics.record_reconcile_error(ErrorClass::Conflict);
        metrics.record_status_write(StatusWrite::Ok);
        metrics.record_watch_restart("pods");
        metrics.set_injections(2, 1);
        metrics.record_injection("Recovered");
        metrics
    }
}
