//! Sentence about a failed check.

use std::collections::BTreeMap;

use super::{
    drifts,
    format::{self, count, counted},
    log_lines::{self, MAX_QUOTE},
};
use crate::report::{document::Report, records::RunRecords};
use soak_analysis::load::cause;
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CheckResult, Evidence, FailedRequests},
    records::{Figures, LoadRecord, WORKING_SET},
    spec::{criteria::Statistic, monitor::MonitorKind},
    text,
};

/// Returns the value and the maximum of a check whose value is too high.
pub(super) fn exceeded(evidence: &Evidence) -> Option<(f64, f64)> {
    evidence.value.zip(evidence.max).filter(|(value, max)| value > max)
}

pub(super) fn describe(report: &Report, run: &RunRecords, CheckResult { status, evidence }: &CheckResult) -> String {
    if evidence.leak.is_some()
        || evidence.release.is_some()
        || evidence.is_idle_cpu
        || !evidence.compared_phases.is_empty()
    {
        return status.message.clone();
    }
    let described = match (exceeded(evidence), evidence.statistic, evidence.metric_name()) {
        _ if evidence.is_partial() && evidence.failed_requests.is_empty() => None,
        (None, ..) | (_, None, _) => None,
        (
            Some((share, max)),
            Some(Statistic::FailureRate),
            MetricName::Load { request: None, figure: RequestFigure::Outcomes, .. },
        ) => Some(describe_errors(report, evidence, share, max)),
        (Some((per_hour, max)), Some(Statistic::GrowthPerHour), metric) if metric.figure().is_none() => {
            describe_growth(report, run, evidence, per_hour, max)
        }
        _ => describe_matches(run, evidence),
    };
    described.unwrap_or_else(|| {
        // The first line of the run can be from another time than that of the check.
        let line = exceeded(evidence).and_then(|_| describe_matches(run, evidence));
        let line = line.map(|line| format!("{line}, and ")).unwrap_or_default();
        let phase = find_worst_phase(run, evidence).map(|phase| format!("; it was worst during {phase}"));
        format!("{line}check {} failed: {}{}", status.name, status.message, phase.unwrap_or_default())
    })
}

/// Returns the phase in which the failure rate of a part of the time was highest.
fn find_worst_phase<'a>(run: &'a RunRecords, evidence: &Evidence) -> Option<&'a str> {
    let is_rate = evidence.statistic == Some(Statistic::FailureRate) && evidence.metric_name().figure().is_some();
    let period = evidence.periods.first().filter(|_| is_rate && evidence.window.is_none())?;
    let at = period.from + (period.until - period.from) / 2;
    let mut phases = run.cycles.iter().flat_map(|cycle| &cycle.phases);
    Some(&phases.find(|phase| phase.started_at <= at && phase.finished_at.is_some_and(|end| at < end))?.name)
}

/// Quotes the first line that the monitor of a check has found.
fn describe_matches(run: &RunRecords, evidence: &Evidence) -> Option<String> {
    let monitor = run.monitor_of(evidence.metric_name())?;
    Some(log_lines::describe(monitor.lines.first()?, monitor))
}

/// Says when the requests of a load have failed. The faults explain more than the phases, if most failures belong to them.
fn describe_times(report: &Report, load: &LoadRecord) -> String {
    let failures = load.total.figures.failures;
    let faults = report.loads.iter().filter(|it| it.results.name == load.name).flat_map(|it| &it.faults);
    let faults = faults.filter(|fault| fault.failed_requests > 0);
    let mut times: Vec<(String, u64)> =
        faults.map(|it| (format!("the fault {}", it.worst.step), it.failed_requests)).collect();
    if times.iter().fold(0_u64, |sum, (_, count)| sum.saturating_add(*count)) <= failures / 2 {
        times = load.failures_by_phase.clone().into_iter().collect();
    }
    describe_worst_times(times, failures)
}

/// Names the two phases or faults with the most of some failed requests.
fn describe_worst_times(mut times: Vec<(String, u64)>, failures: u64) -> String {
    times.sort_by_key(|(_, failures)| std::cmp::Reverse(*failures));
    match &times[..] {
        [] => String::new(),
        [(time, all)] if *all == failures => format!(", all during {time}"),
        _ => {
            let parts = times.iter().take(2).map(|(time, failures)| format!("{} during {time}", count(*failures)));
            format!(", {}", parts.collect::<Vec<_>>().join(" and "))
        }
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::cast_precision_loss,
    reason = "counts are far below 2^53"
)]
fn describe_errors(report: &Report, evidence: &Evidence, share: f64, max: f64) -> String {
    let load = report.load_of(evidence.metric_name());
    let estimate = Figures {
        requests: evidence.samples,
        failures: (share * evidence.samples as f64).round() as u64,
        ..Figures::default()
    };
    let [share, max] = [share, max].map(|share| format::value(share, "%"));
    let describe =
        |figures: Figures| format!("{} of {} failed", count(figures.failures), counted(figures.requests, "request"));
    if evidence.is_partial() {
        let FailedRequests { by_cause, by_phase } = &evidence.failed_requests;
        let times = describe_worst_times(by_phase.clone().into_iter().collect(), estimate.failures);
        let error = describe_most_frequent_error(by_cause, estimate.failures, load);
        return format!("{} {} ({share}, limit {max}){times}{error}", describe(estimate), evidence.during);
    }
    let Some(load) = load else { return format!("{} ({share}, limit {max})", describe(estimate)) };
    let error = describe_most_frequent_error(&load.total.causes, load.total.figures.failures, Some(load));
    format!("{} ({share}, limit {max}){}{error}", describe(load.total.figures), describe_times(report, load))
}

fn describe_most_frequent_error(causes: &BTreeMap<String, u64>, failures: u64, load: Option<&LoadRecord>) -> String {
    let Some((error, count)) = causes.iter().max_by_key(|(_, count)| **count) else { return String::new() };
    if error == cause::OTHER
        && let Some(text) = load.and_then(|load| load.frequent_error.as_ref())
    {
        return format!(", most often with \"{}\"", text::cut(text, MAX_QUOTE));
    }
    let exception = match load.and_then(|load| load.last_exception.as_ref()) {
        Some(exception) if error == cause::EXCEPTION => format!(" ({})", text::cut(exception, MAX_QUOTE)),
        _ => String::new(),
    };
    let link = if *count == failures { "with" } else { "mostly with" };
    format!(", {link} {}{exception}", text::cut(&cause::describe(error), 40))
}

fn describe_growth(report: &Report, run: &RunRecords, evidence: &Evidence, per_hour: f64, max: f64) -> Option<String> {
    let subject = evidence.subject.as_ref()?;
    let metric = evidence.metric_name();
    let [rate, max] = [per_hour, max].map(|value| format::value(value, &evidence.unit));
    let MetricName::Monitor { monitor, resource: Some(resource @ ("memory" | "disk")) } = metric else {
        return Some(format!("the series {subject} of {metric} grows by {rate} per hour (allowed: {max})"));
    };
    let usage = report.usage.iter().find(|it| it.pod == *subject && it.monitor == monitor && it.resource == resource);
    let end = usage.and_then(|usage| {
        let limit = usage.limit?;
        Some(format!(", and at this rate {}", drifts::time_to_limit(limit, (limit - usage.last).max(0.0) / per_hour)))
    });
    let is_working_set =
        resource == "memory" && run.monitor_of(metric).is_some_and(|it| it.kind == MonitorKind::PodUsage);
    let note = if is_working_set { format!("; {WORKING_SET}") } else { String::new() };
    Some(format!(
        "{} (allowed: {max}){}{note}",
        drifts::describe_usage(subject, resource, &rate),
        end.unwrap_or_default()
    ))
}
