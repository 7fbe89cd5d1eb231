//! Findings about checks that have failed.
//!
//! This folder may use the words and the advice.

mod leaks;
mod replacement;
mod requests;

use chrono::{DateTime, Utc};

use crate::{Found, Rank, Role, Run, advice, circumstances, words};
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{Cause, CheckResult, Evidence, Outcome, RunPhase},
    findings::{Finding, FindingKind},
    format,
    records::WORKING_SET,
    spec::{criteria::Statistic, monitor::MonitorKind},
};

/// Maximum number of checks that are read. Only forged records have more.
pub(crate) const MAX_CHECKS: usize = 512;

pub(crate) use leaks::residues;

pub(crate) fn find<'a>(run: &'a Run<'_>) -> impl Iterator<Item = Found> + 'a {
    let failed = run.summary.checks.iter().take(MAX_CHECKS).filter(|check| check.status.outcome == Outcome::Failed);
    // An event that makes a run inconclusive has also spoiled its figures.
    let is_valid = run.summary.verdict.phase != RunPhase::Inconclusive;
    let has_all_samples = run.is_judged() && !(run.is_test() && run.has_ended_early());
    let certain = failed.filter(move |check| is_valid && (has_all_samples || check.evidence.is_certain()));
    certain.flat_map(|check| {
        if check.evidence.leak.is_some() { leaks::describe(run, check) } else { vec![describe(run, check)] }
    })
}

/// Returns the value and the maximum of a check whose value is too high.
fn exceeded(evidence: &Evidence) -> Option<(f64, f64)> {
    evidence.value.zip(evidence.max).filter(|(value, max)| value > max)
}

fn classify(run: &Run<'_>, evidence: &Evidence) -> (FindingKind, Rank) {
    let (metric, is_too_high) = (evidence.metric_name(), exceeded(evidence).is_some());
    let is_comparison = evidence.release.is_some() || !evidence.compared_phases.is_empty();
    let is_of_logs = run.monitor_of(metric).is_some_and(|monitor| monitor.kind == MonitorKind::PodLogs);
    match evidence.statistic {
        _ if evidence.is_idle_cpu => (FindingKind::Spin, Rank::Spin),
        _ if evidence.breaks_responses() => (FindingKind::ChangedResponse, Rank::Response),
        statistic if is_comparison || statistic == Some(Statistic::Change) => (FindingKind::Regression, Rank::Check),
        Some(Statistic::GrowthPerHour) if metric.is_of_monitor() && is_too_high => (FindingKind::Leak, Rank::Defect),
        Some(Statistic::FailureRate) if metric.figure() == Some(RequestFigure::Outcomes) && is_too_high => {
            (FindingKind::LostRequests, Rank::Check)
        }
        _ if is_of_logs && is_too_high => (FindingKind::LogMatch, Rank::Check),
        _ => (FindingKind::CheckFailed, Rank::Check),
    }
}

fn describe(run: &Run<'_>, check: &CheckResult) -> Found {
    let CheckResult { status, evidence } = check;
    let (kind, rank) = classify(run, evidence);
    let described = if matches!(kind, FindingKind::Spin | FindingKind::ChangedResponse)
        || kind == FindingKind::Regression && evidence.statistic != Some(Statistic::Change)
    {
        Some(status.message.clone())
    } else if kind == FindingKind::LostRequests {
        requests::describe(run, evidence)
    } else if kind == FindingKind::Leak && !evidence.is_partial() {
        describe_growth(run, evidence)
    } else if kind == FindingKind::LogMatch && !evidence.is_partial() {
        describe_line(run, evidence)
    } else {
        None
    };
    let described = described.or_else(|| describe_for_test(run, evidence));
    let first_at = evidence.periods.iter().map(|period| period.from).min();
    let advice = advice::for_check(kind, check, run.is_test());
    let mut finding = Finding {
        id: words::id(kind, &status.name),
        kind,
        message: described.unwrap_or_else(|| describe_figures(run, check)),
        during: requests::worst_phase(evidence).or_else(|| find_phase(run, first_at?)).map(str::to_owned),
        first_at,
        details: circumstances::find_for_check(run, evidence),
        fix: advice.fix,
        skip: run.allow(advice.allow.as_ref()),
        repeat: None,
        source: Cause::Check { check: status.name.clone() },
    };
    if kind == FindingKind::LostRequests {
        replacement::explain(run, &mut finding, &evidence.failed_requests);
    }
    let is_of_requests = evidence.metric_name().figure().is_some() && kind != FindingKind::Regression;
    Found { finding, rank, role: if is_of_requests { Role::BadRequests(evidence.periods.clone()) } else { Role::None } }
}

/// Describes a check of a test that exceeds its limit, without the names of metrics and phases.
pub(crate) fn describe_for_test(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let exceeded = exceeded(evidence).filter(|_| run.is_test())?;
    let [value, max] = [exceeded.0, exceeded.1].map(|it| format::value(it, &evidence.unit));
    Some(match (evidence.statistic?, evidence.metric_name().figure()) {
        (Statistic::Change, Some(_)) => format!("the median latency is {value} above its baseline (limit {max})"),
        (Statistic::Change, None) => format!("the memory is {value} above its baseline (limit {max})"),
        (Statistic::FailureRate, Some(_)) => format!("{value} of the requests failed (limit {max})"),
        (Statistic::FailureRate, None) => {
            let line = describe_line(run, evidence).map_or_default(|line| format!(": {line}"));
            format!("the log had errors in {value} of the seconds (limit {max}){line}")
        }
        (percentile, Some(RequestFigure::Latency)) => {
            format!("the {percentile:?} latency was {value} in the slowest minute (limit {max})")
        }
        _ => return None,
    })
}

/// Returns the message of a check that has no sentence for its kind.
fn describe_figures(run: &Run<'_>, CheckResult { status, evidence }: &CheckResult) -> String {
    // The first line of the run can be from another time than that of the check.
    let line = exceeded(evidence).and_then(|_| describe_line(run, evidence));
    let line = line.map_or_default(|line| format!("{line}, and "));
    let is_rate = evidence.statistic == Some(Statistic::FailureRate) && evidence.metric_name().figure().is_some();
    let phase = match evidence.periods.first() {
        Some(period) if is_rate && evidence.window.is_none() => {
            find_phase(run, period.from + (period.until - period.from) / 2)
        }
        _ => None,
    };
    let phase = phase.map_or_default(|phase| format!("; it was worst during {phase}"));
    format!("{line}check {} failed: {}{phase}", status.name, status.message)
}

fn find_phase<'a>(run: &Run<'a>, at: DateTime<Utc>) -> Option<&'a str> {
    let mut phases = run.sections.iter().flat_map(|section| &section.phases);
    Some(&phases.find(|phase| phase.started_at <= at && phase.finished_at.is_some_and(|end| at < end))?.name)
}

/// Quotes the first line that the monitor of a check has found.
fn describe_line(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let monitor = run.monitor_of(evidence.metric_name())?;
    Some(words::describe_line(monitor.lines.first()?, Some(monitor)))
}

#[expect(clippy::cast_precision_loss, reason = "limits are far below 2^53")]
fn describe_growth(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let (subject, metric, (per_hour, max)) = (evidence.subject.as_ref()?, evidence.metric_name(), exceeded(evidence)?);
    let [rate, max] = [per_hour, max].map(|value| format::value(value, &evidence.unit));
    let MetricName::Monitor { resource: Some(resource @ ("memory" | "disk")), .. } = metric else {
        return Some(format!("the series {subject} of {metric} grows by {rate} per hour (allowed: {max})"));
    };
    let monitor = if resource == "memory" { run.monitor_of(metric) } else { None };
    let end = monitor.iter().flat_map(|it| &it.pods).find(|it| it.pod == *subject).and_then(|pod| {
        let (limit, last) = (pod.memory_limit? as f64, f64::from(pod.series.get(resource)?.buckets.last()?.mean));
        Some(format!(", and at this rate {}", words::time_to_limit(limit, (limit - last).max(0.0) / per_hour)))
    });
    let is_working_set = monitor.is_some_and(|monitor| monitor.kind == MonitorKind::PodUsage);
    let note = if is_working_set { format!("; {WORKING_SET}") } else { String::new() };
    Some(format!(
        "{} (allowed: {max}){}{note}",
        words::describe_usage(subject, resource, &rate),
        end.unwrap_or_default()
    ))
}
