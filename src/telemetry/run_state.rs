//! Series that follow from the status of a run. They need no history, so they are present again after a restart of the operator.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::families::{self, Sample, Value};
use soak_api::{
    Reason, RunState,
    checkpoint::RunPhase,
    checkpoint::{AlertState, Alerts, CheckResult, LoadStatus, Outcome},
    findings::{Finding, FindingKind},
    spec::monitor::Severity,
    unit::{Dimension, Unit},
};

/// Upper bounds of the latency of requests in seconds.
const LATENCY_BUCKETS: [f64; 14] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0];

/// State of a run.
#[derive(Clone, Copy)]
pub struct RunView<'a> {
    pub status: &'a RunState,
    /// Name of the schedule that has started the run, or an empty string.
    pub schedule: &'a str,
    /// Names of the steps and injections that inject a fault.
    pub faults: &'a [&'a str],
}

/// Returns a time in seconds since 1970.
pub fn timestamp(at: DateTime<Utc>) -> f64 {
    at.timestamp_millis() as f64 / 1e3
}

impl RunView<'_> {
    /// Returns the series that each run has.
    pub(super) fn summary(self) -> Vec<Sample> {
        let Self { status, schedule, .. } = self;
        let cycles = &status.cycles;
        let cycle = status.current_section.as_ref().map_or(0, |section| section.cycle).max(cycles.completed);
        let mut samples = vec![
            families::INFO.sample(&[status.phase.as_str(), &status.reason, schedule], 1.0),
            families::CURRENT_CYCLE.sample(&[], f64::from(cycle)),
        ];
        for (family, time) in [
            (families::START, status.started_at),
            (families::END, status.finished_at),
            (families::LAST_SUCCESS, status.last_success_at()),
        ] {
            samples.extend(time.map(|at| family.sample(&[], timestamp(at))));
        }
        for (outcome, count) in [
            (Outcome::Succeeded, cycles.succeeded),
            (Outcome::Failed, cycles.failed),
            (Outcome::Inconclusive, cycles.inconclusive),
        ] {
            samples.push(families::CYCLES.sample(&[outcome.as_str()], f64::from(count)));
        }
        for severity in status.alerts.iter().flat_map(|_| Severity::ALL) {
            let alerts = status.alerts.iter().flat_map(|alerts| &alerts.items);
            let firing = alerts.filter(|alert| alert.severity == severity && alert.state == AlertState::Firing);
            samples.push(families::ALERTS_FIRING.sample(&[severity.as_str()], firing.count() as f64));
        }
        samples.extend(test(status));
        samples.extend(status.last_outputs.iter().map(|(name, value)| families::OUTPUT.sample(&[name], *value)));
        samples
    }

    /// Returns the series whose number depends on the spec, the most important ones first.
    pub(super) fn details(self) -> Vec<Sample> {
        let Self { status, faults, .. } = self;
        let phase = status.current_section.as_ref().and_then(|section| section.phases.last());
        let is_active =
            |name: &str| phase.iter().flat_map(|it| &it.steps).any(|it| it.name == name && it.state.is_live());
        let faults = faults.iter().map(|fault| families::FAULT_ACTIVE.sample(&[fault], f64::from(is_active(fault))));
        // A check and a coverage condition can have the same name.
        let checks: BTreeMap<_, _> = status.check_results().iter().rev().map(|it| (&it.status.name, it)).collect();
        let checks = checks.into_values().flat_map(check);
        let family_of = |kind: FindingKind| if kind.is_gap() { families::GAPS } else { families::FINDINGS };
        count_kinds(&status.findings)
            .map(|(kind, count)| family_of(kind).sample(&[kind.as_str()], count))
            .chain(
                count_kinds(&status.warnings).map(|(kind, count)| families::WARNINGS.sample(&[kind.as_str()], count)),
            )
            .chain(checks)
            .chain(status.alerts.iter().flat_map(alerts))
            .chain(faults)
            .chain(status.loads.iter().flat_map(load))
            .collect()
    }
}

/// Returns the verdict and the findings of a test. A dry run and an aborted test say nothing about the workload.
fn test(status: &RunState) -> Vec<Sample> {
    let has_verdict = status.reason != Reason::DryRunSucceeded && status.phase != RunPhase::Aborted;
    let (Some(plan), Some(at), true) = (&status.test_plan, status.finished_at, has_verdict) else { return Vec::new() };
    let workload = plan.workload_ref.to_string();
    let findings = status.findings.iter().filter(|finding| !finding.kind.is_gap());
    let findings = findings.map(|finding| families::TEST_FINDING.sample(&[&workload, &finding.id], 1.0));
    let warnings = status.warnings.iter().map(|warning| families::TEST_WARNING.sample(&[&workload, &warning.id], 1.0));
    findings
        .chain(warnings)
        .chain([families::TEST.sample(&[&workload, status.phase.as_str()], timestamp(at))])
        .collect()
}

fn count_kinds(all: &[Finding]) -> impl Iterator<Item = (FindingKind, f64)> {
    let mut counts = BTreeMap::<_, f64>::new();
    for finding in all {
        *counts.entry(finding.kind).or_default() += 1.0;
    }
    counts.into_iter()
}

fn check(CheckResult { status, evidence }: &CheckResult) -> impl Iterator<Item = Sample> {
    let name = status.name.as_str();
    let unit = Unit::from_symbol(&evidence.unit);
    let base_unit = match unit.dimension() {
        Dimension::Time => "seconds",
        Dimension::Size => "bytes",
        Dimension::Share => "ratio",
        Dimension::Number => "number",
    };
    let samples = [
        Some(families::CHECK_UNIT.sample(&[name, base_unit], unit.to_base(1.0))),
        Some(families::CHECK_OUTCOME.sample(&[name, status.outcome.as_str()], 1.0)),
        evidence.value.map(|value| families::CHECK_VALUE.sample(&[name], value)),
        evidence.min.map(|min| families::CHECK_THRESHOLD.sample(&[name, "min"], min)),
        evidence.max.map(|max| families::CHECK_THRESHOLD.sample(&[name, "max"], max)),
    ];
    samples.into_iter().flatten()
}

fn alerts(alerts: &Alerts) -> impl Iterator<Item = Sample> {
    let mut counts = BTreeMap::<_, f64>::new();
    for alert in alerts.items.iter().filter(|alert| alert.state == AlertState::Firing) {
        *counts.entry([&alert.monitor, &alert.alert, alert.severity.as_str()]).or_default() += 1.0;
    }
    counts.into_iter().map(|(labels, count)| families::ALERT_FIRING.sample(&labels, count))
}

fn load(load: &LoadStatus) -> impl Iterator<Item = Sample> {
    let (total, workers) = (load.totals.total(), load.active_workers());
    let numbers = [
        (families::LOAD_REQUESTS, total.requests as f64),
        (families::LOAD_FAILURES, total.failures as f64),
        (families::LOAD_DROPPED, load.totals.dropped as f64),
        (families::LOAD_LOST_WORKERS, load.totals.lost_workers as f64),
        (families::LOAD_WORKERS, workers as f64),
        (families::LOAD_RATE, if workers > 0 { load.recent.total().map_or(0.0, |recent| recent.rate()) } else { 0.0 }),
    ];
    // Buckets must never shrink, so they have all requests as they were measured.
    let mut all = total.succeeded;
    all.merge(&total.failed);
    let at_most =
        |bound| all.middles().take_while(|(value, _)| *value <= bound).fold(0, |sum, it| it.1.saturating_add(sum));
    let latency = Value::histogram(LATENCY_BUCKETS.map(|bound| (bound, at_most(bound))), all.sum(), all.count());
    let numbers = numbers.map(|(family, value)| family.sample(&[&load.name], value));
    numbers.into_iter().chain([families::LOAD_DURATION.sample(&[&load.name], latency)])
}
