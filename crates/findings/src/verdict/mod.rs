//! All words for a verdict: its name, the closing line of a test, the [`headline`] of a report, and the [message](StatusMessage) of a status.
//!
//! This folder may use the findings and the words.

mod headline;
mod status;

use crate::{
    evidence,
    words::{counted, whole_seconds},
};
use soak_api::{
    Reason,
    checkpoint::{CheckResult, CycleCounts, Outcome, RunPhase},
    findings::{Finding, FindingKind, Incidents},
    format,
    records::{SuccessRate, SummaryRecord, Verdict},
    status::test_plan::TestPlan,
};

pub use headline::headline;
pub use status::StatusMessage;

/// Returns the verdict after a number of cycles in one or two words.
pub fn name(verdict: &Verdict, cycles: u32) -> &'static str {
    // A test that couldn't start has the phase `Inconclusive` too, but a reason that says why.
    let lacks_data = [Reason::Inconclusive, Reason::NoBaseline].contains(&verdict.reason);
    match verdict.phase {
        _ if verdict.is_missing(cycles) => "No verdict",
        RunPhase::Inconclusive if !lacks_data && !verdict.reason.is_empty() => "No verdict",
        RunPhase::Succeeded | RunPhase::Failed | RunPhase::Inconclusive | RunPhase::Aborted => verdict.phase.as_str(),
        _ => "Running",
    }
}

/// Returns the counts with which a test closes, such as `2 errors in 8 min 12 s`. They repeat no finding.
pub fn tally(summary: &SummaryRecord, all: &[Finding]) -> String {
    let count = |is_counted: fn(FindingKind) -> bool| all.iter().filter(|it| is_counted(it.kind)).count() as u64;
    let (errors, gaps) = (count(|kind| !kind.is_gap()), count(FindingKind::is_gap));
    let span = summary.started_at.zip(summary.finished_at).map(|(from, until)| (until - from).as_seconds_f64());
    let time = whole_seconds(span.unwrap_or(0.0));
    let until_then = if errors == 0 { String::new() } else { format!(", with {}", counted(errors, "error")) };
    let warnings = match summary.warnings.len() as u64 {
        0 => String::new(),
        count => format!(" and {}", counted(count, "warning")),
    };
    let result = match summary.verdict.phase {
        RunPhase::Succeeded => format!("no errors{warnings} in {time}"),
        RunPhase::Failed => format!("{}{warnings} in {time}", counted(errors, "error")),
        RunPhase::Aborted => return format!("interrupted after {time}{until_then}"),
        RunPhase::Inconclusive if span.is_none() => return "the test couldn't start".into(),
        RunPhase::Inconclusive => return format!("the test couldn't decide in {time}{until_then}"),
        _ => return format!("the test has not finished{until_then}"),
    };
    let result = if gaps == 0 { result } else { format!("{result}, but {} not tested", counted(gaps, "part")) };
    match summary.test.as_deref().and_then(|plan| describe_inapplicable(plan, summary.incidents.as_ref())) {
        Some(clause) => format!("{result}; {clause}"),
        None => result,
    }
}

/// Names the parts that the workload itself rules out.
fn describe_inapplicable(plan: &TestPlan, incidents: Option<&Incidents>) -> Option<String> {
    let names = evidence::inapplicable(plan, incidents?);
    let (last, others) = names.split_last()?;
    let start = if others.is_empty() { String::new() } else { format!("{} and ", others.join(", ")) };
    Some(format!("{start}{last} didn't apply"))
}

/// Describes the checks, the success rate and its confidence interval.
pub fn describe_statistics(counts: &CycleCounts, rate: Option<SuccessRate>, checks: &[CheckResult]) -> String {
    let ended = counts.succeeded.saturating_add(counts.failed);
    let succeeded = format!("{} of {ended} cycles succeeded", counts.succeeded);
    let mut clauses = vec![match rate {
        _ if ended == 0 => "No cycle has succeeded or failed, so the success rate is unknown".to_owned(),
        Some(SuccessRate { rate, lower, upper, confidence }) => {
            let [rate, lower, upper, confidence] = [rate, lower, upper, confidence].map(format::percent);
            format!(
                "{succeeded} ({rate}). With {confidence} confidence, the success rate is between {lower} and {upper}"
            )
        }
        None => succeeded,
    }];
    if counts.failures_during_faults > 0 {
        clauses
            .push(format!("{} of {} failures occurred during a fault", counts.failures_during_faults, counts.failed));
    }
    if counts.inconclusive > 0 {
        let word = if counts.inconclusive == 1 { "cycle was" } else { "cycles were" };
        clauses.push(format!("{} {word} inconclusive", counts.inconclusive));
    }
    let checks = count_checks(checks).map_or_default(|checks| format!("{checks}. "));
    format!("{checks}{}.", clauses.join("; "))
}

fn count_checks(all: &[CheckResult]) -> Option<String> {
    let succeeded = all.iter().filter(|it| it.status.outcome == Outcome::Succeeded).count();
    (!all.is_empty()).then(|| format!("{succeeded} of {} checks succeeded", all.len()))
}
