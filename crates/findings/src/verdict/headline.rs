//! Verdict in one sentence. A failure names its first finding, and a success says what it has proved and what it hasn't.

use crate::{
    Run,
    words::{self, count, counted, extend, sentence},
};
use soak_api::{
    MetricName, Reason, RequestFigure,
    checkpoint::{Outcome, RunPhase, SectionKind, SmallestLeak},
    findings::Finding,
    format,
    records::{CycleRecord, NO_WORK, SummaryRecord, only_watches},
    spec::criteria::Statistic,
};

/// Maximum number of gaps that the sentence of a success names.
const MAX_GAPS: usize = 2;

/// Returns the sentence about a run with its findings and gaps.
pub fn headline(summary: &SummaryRecord, sections: &[&CycleRecord], all: &[Finding]) -> String {
    let (gaps, findings): (Vec<&Finding>, Vec<&Finding>) = all.iter().partition(|it| it.kind.is_gap());
    let (run, verdict) = (Run::new(summary, sections), &summary.verdict);
    let obstacle = gaps.first().filter(|gap| gap.kind.prevents_success());
    match (verdict.phase, &findings[..], obstacle) {
        (RunPhase::Succeeded | RunPhase::Aborted, [], _) if summary.test.is_some() => {
            sentence(&super::tally(summary, all))
        }
        (RunPhase::Succeeded, ..) if summary.cycles.completed > 0 => describe_success(&run, findings.len(), &gaps),
        (RunPhase::Failed, [first, others @ ..], _) if is_explained_by_findings(summary) => {
            let mut clauses = vec![first.message.clone()];
            if !others.is_empty() {
                clauses.push(format!("the run has {}", counted(others.len() as u64, "more finding")));
            }
            if tests_no_work(&run) {
                clauses.push(NO_WORK.into());
            }
            sentence(&clauses.join("; "))
        }
        // The summaries of older releases lack most of these gaps.
        (RunPhase::Inconclusive, _, Some(gap)) if !summary.findings.is_empty() => sentence(&gap.message),
        (RunPhase::Aborted, [first, ..], _) if summary.findings.is_empty() => {
            extend(&verdict.message, &format!("until then, {}", first.message))
        }
        _ => sentence(&verdict.message),
    }
}

/// Returns whether a run has failed for its findings, and not for its spec or its environment.
fn is_explained_by_findings(summary: &SummaryRecord) -> bool {
    match summary.verdict.reason {
        Reason::CriteriaNotMet
        | Reason::FailurePolicyExceeded
        | Reason::AlertFiring
        | Reason::SetupFailed
        | Reason::CleanupFailed => true,
        Reason::InfrastructureError => summary.cycles.succeeded == 0,
        _ => false,
    }
}

fn tests_no_work(run: &Run<'_>) -> bool {
    let cycle = run.sections.iter().find(|record| record.section == SectionKind::Cycle);
    let steps = cycle.iter().flat_map(|cycle| &cycle.phases).flat_map(|phase| &phase.steps);
    let steps: Vec<&str> = steps.map(|step| step.kind.as_deref().unwrap_or_default()).collect();
    let monitors: Vec<_> = run.summary.monitors.iter().map(|monitor| monitor.kind).collect();
    run.summary.loads.is_empty() && only_watches(&steps, &monitors)
}

fn describe_success(run: &Run<'_>, findings: usize, gaps: &[&Finding]) -> String {
    let proofs = [describe_recoveries(run), describe_requests(run), describe_leaks(run)];
    let mut clauses: Vec<String> = proofs.into_iter().flatten().collect();
    clauses.push(describe_counts(run));
    let releases = run.summary.checks.iter().flat_map(|check| &check.evidence.release);
    clauses.extend(releases.flat_map(|release| release.remarks.clone()));
    if findings > 0 {
        clauses.push(format!("the criteria tolerate {}", counted(findings as u64, "finding")));
    }
    clauses.extend(gaps.iter().take(MAX_GAPS).map(|gap| gap.message.clone()));
    if gaps.len() > MAX_GAPS {
        clauses.push(format!("the run has {}", counted((gaps.len() - MAX_GAPS) as u64, "more gap")));
    }
    if run.summary.incidents.is_none() && tests_no_work(run) {
        clauses.push(NO_WORK.into());
    }
    sentence(&clauses.join("; "))
}

fn describe_recoveries(run: &Run<'_>) -> Option<String> {
    let has_failed = |path: String| run.incidents.failures.iter().any(|it| it.fault.as_ref() == Some(&path));
    let faults = run.incidents.faults.iter().filter(|result| !has_failed(result.fault.path()));
    let times: Vec<f64> = faults.filter_map(|result| result.slowest_recovery_seconds).collect();
    let slowest = words::whole_seconds(times.iter().copied().reduce(f64::max)?);
    Some(format!("the load recovered from {} within {slowest}", counted(times.len() as u64, "fault")))
}

/// Describes the failed requests. Those that a check has left out would only confuse.
fn describe_requests(run: &Run<'_>) -> Option<String> {
    let figures = run.summary.loads.iter().map(|load| &load.total.figures);
    let (requests, failures) =
        figures.fold((0_u64, 0_u64), |sum, it| (sum.0.saturating_add(it.requests), sum.1.saturating_add(it.failures)));
    let clean_time = run.summary.checks.iter().map(|check| &check.evidence).find(|evidence| {
        let is_whole_load =
            matches!(evidence.metric_name(), MetricName::Load { request: None, figure: RequestFigure::Outcomes, .. });
        is_whole_load
            && evidence.statistic == Some(Statistic::FailureRate)
            && evidence.value.is_some_and(|rate| rate <= 0.0)
            && evidence.window.is_none()
            && !evidence.during.is_empty()
    });
    match clean_time {
        _ if requests == 0 => None,
        _ if failures == 0 => Some(format!("none of {} failed", counted(requests, "request"))),
        Some(it) if run.summary.loads.len() == 1 => {
            Some(format!("none of {} failed {}", counted(it.samples, "request"), it.during))
        }
        _ => Some(format!("{} of {} failed", count(failures), counted(requests, "request"))),
    }
}

fn describe_leaks(run: &Run<'_>) -> Option<String> {
    let succeeded = run.summary.checks.iter().filter(|check| check.status.outcome == Outcome::Succeeded);
    let leaks = succeeded.filter_map(|check| check.evidence.leak.as_ref());
    let time = format::forecast(leaks.clone().filter_map(|leak| leak.clean_hours).reduce(f64::min)?);
    let smallest = leaks.filter_map(|leak| leak.smallest_leak.as_ref());
    Some(match smallest.max_by(|one, other| one.per_hour.total_cmp(&other.per_hour)) {
        Some(SmallestLeak { resource, per_hour }) => {
            format!("no leak of {} per hour or more showed within {time}", resource.describe_amount(*per_hour))
        }
        None => format!("no leak showed within {time}"),
    })
}

fn describe_counts(run: &Run<'_>) -> String {
    let SummaryRecord { cycles, checks, .. } = run.summary;
    let mut text = format!("{} of {}", count(cycles.succeeded), counted(cycles.completed.into(), "cycle"));
    if !checks.is_empty() {
        text = format!("{text} and {}", counted(checks.len() as u64, "check"));
    }
    match run.history.faults.iter().map(|fault| u64::from(fault.cycles)).sum() {
        0 => format!("{text} succeeded"),
        faults => format!("{text} succeeded, with {}", counted(faults, "injected fault")),
    }
}
