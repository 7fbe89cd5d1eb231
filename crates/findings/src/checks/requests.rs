//! Sentence about requests that have failed: how many, when, and with which error.

use std::collections::BTreeMap;

use super::exceeded;
use crate::{
    Run,
    words::{count, counted, quote},
};
use soak_analysis::load::cause;
use soak_api::{
    MetricName,
    checkpoint::{Evidence, FailedRequests},
    format,
    records::{Figures, LoadRecord},
    text,
};

/// Returns `None` if the check covers only some requests, or a time whose failures aren't known.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::cast_precision_loss,
    reason = "counts are far below 2^53"
)]
pub(super) fn describe(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let (share, max) = exceeded(evidence)?;
    let is_whole_load = matches!(evidence.metric_name(), MetricName::Load { request: None, .. });
    if !is_whole_load || evidence.is_partial() && evidence.failed_requests.is_empty() {
        return None;
    }
    let load = run.load_of(evidence.metric_name());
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
        let times = describe_worst_times(name_phases(run, by_phase), estimate.failures);
        let during = if run.is_test() { String::new() } else { format!(" {}", evidence.during) };
        let error = describe_most_frequent_error(by_cause, estimate.failures, load);
        return Some(format!("{}{during} ({share}, limit {max}){times}{error}", describe(estimate)));
    }
    let Some(load) = load else { return Some(format!("{} ({share}, limit {max})", describe(estimate))) };
    let error = describe_most_frequent_error(&load.total.causes, load.total.figures.failures, Some(load));
    Some(format!("{} ({share}, limit {max}){}{error}", describe(load.total.figures), describe_times(run, load)))
}

/// Returns the phase in which most of the requests of a check have failed.
pub(super) fn worst_phase(evidence: &Evidence) -> Option<&str> {
    evidence.failed_requests.by_phase.iter().max_by_key(|(_, count)| **count).map(|(phase, _)| phase.as_str())
}

/// Says when the requests of a load have failed. The faults explain more than the phases, if most failures belong to them.
fn describe_times(run: &Run<'_>, load: &LoadRecord) -> String {
    let failures = load.total.figures.failures;
    let faults = run.incidents.faults.iter();
    let mut times: Vec<(String, u64)> = faults
        .filter_map(|it| Some((format!("the fault {}", it.fault.step), *it.failed_requests.get(&load.name)?)))
        .collect();
    if times.iter().fold(0_u64, |sum, (_, count)| sum.saturating_add(*count)) <= failures / 2 {
        times = name_phases(run, &load.failures_by_phase);
    }
    describe_worst_times(times, failures)
}

fn name_phases(run: &Run<'_>, failures: &BTreeMap<String, u64>) -> Vec<(String, u64)> {
    let mut by_name = BTreeMap::<String, u64>::new();
    for (phase, count) in failures {
        let sum = by_name.entry(run.name_phase(phase).into()).or_default();
        *sum = sum.saturating_add(*count);
    }
    by_name.into_iter().collect()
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

fn describe_most_frequent_error(causes: &BTreeMap<String, u64>, failures: u64, load: Option<&LoadRecord>) -> String {
    let Some((error, count)) = causes.iter().max_by_key(|(_, count)| **count) else { return String::new() };
    if error == cause::OTHER
        && let Some(text) = load.and_then(|load| load.frequent_error.as_ref())
    {
        return format!(", most often with \"{}\"", quote(text));
    }
    let exception = match load.and_then(|load| load.last_exception.as_ref()) {
        Some(exception) if error == cause::EXCEPTION => format!(" ({})", quote(exception)),
        _ => String::new(),
    };
    let link = if *count == failures { "with" } else { "mostly with" };
    format!(", {link} {}{exception}", text::cut(&cause::describe(error), 40))
}
