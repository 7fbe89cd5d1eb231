//! Verdict of a run and the statistics that support it.
//!
//! This folder reads finished sections. It may use the results of loads and monitors, but advances nothing.

pub(crate) mod checks;
pub(crate) mod findings;
mod spec_gaps;

use crate::{Context, faults, loads, monitor};
use soak_analysis::{Interval, Sketch, Verdict};
use soak_api::{
    Reason, RunState,
    checkpoint::{Cause, CheckResult, Outcome, RunPhase},
    findings::{Finding, FindingKind},
    records::SuccessRate,
    spec::criteria::EarlyStop,
};
use soak_findings::verdict::StatusMessage;
use soak_plan::Plan;

/// Confidence of the interval in the status if `spec.criteria.confidence` is unset.
pub(super) const DEFAULT_CONFIDENCE: f64 = 0.95;

/// Statistics of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// Share of successful cycles among those that succeeded or failed. `None` before the first one.
    pub success_rate: Option<f64>,
    /// Lower and upper bound of the confidence interval of the success rate.
    pub interval: Option<(f64, f64)>,
    pub confidence: f64,
    /// Success rate and bounds of its interval without the cycles that had transient failures. `None` if no cycle had one.
    pub without_transient: Option<(f64, f64, f64)>,
    /// Distributions of durations in seconds and of numeric outputs, by name.
    pub metrics: Vec<(String, Sketch)>,
}

impl Summary {
    /// Returns the success rate with its interval, or `None` if no cycle has succeeded or failed.
    pub fn success(&self) -> Option<SuccessRate> {
        let (rate, (lower, upper)) = self.success_rate.zip(self.interval)?;
        Some(SuccessRate { rate, lower, upper, confidence: self.confidence })
    }
}

/// Returns the statistics of a run.
pub fn summarize(plan: &Plan, status: &RunState) -> Summary {
    let confidence = plan.criteria.confidence.unwrap_or(DEFAULT_CONFIDENCE);
    let (passed, trials) = (u64::from(status.cycles.succeeded), trials(status));
    Summary {
        success_rate: rate(passed, trials),
        interval: interval(plan, passed, trials, confidence).map(|interval| (interval.low, interval.high)),
        confidence,
        without_transient: without_transient(plan, status, confidence),
        metrics: status
            .metrics
            .iter()
            .filter_map(|metric| Some((metric.name.clone(), metric.sketch.parse().ok()?)))
            .collect(),
    }
}

/// Updates the success rate in the status.
pub(super) fn update_success_rate(plan: &Plan, status: &mut RunState) {
    let summary = summarize(plan, status);
    let without = summary.without_transient.map_or_else(String::new, |(rate, low, high)| {
        format!("; {rate:.3} ({low:.3}-{high:.3}) without {} transient", status.cycles.transient_failures)
    });
    let describe = |SuccessRate { rate, lower, upper, .. }| format!("{rate:.3} ({lower:.3}-{upper:.3}){without}");
    status.success = summary.success();
    status.success_rate = status.success.map_or_else(String::new, describe);
}

/// Result of the criteria of a run.
pub(super) struct Conclusion {
    pub reason: Reason,
    pub message: String,
    pub cause: Cause,
    /// Findings and gaps that only the spec shows.
    pub from_spec: Vec<Finding>,
}

/// Evaluates the criteria of a run. Failed cycles and checks fail it. Otherwise, a gap can prevent its success.
pub(super) fn evaluate(plan: &Plan, status: &RunState, context: &Context<'_>) -> Conclusion {
    let (of_cycles, cycles) = evaluate_criteria(plan, status);
    let mut from_spec = spec_gaps::find(plan, status);
    if of_cycles == Reason::Inconclusive {
        from_spec.insert(0, spec_gaps::undecided_cycles(cycles.clone()));
    }
    let failure = find_failure(&of_cycles, &from_spec, status);
    let (reason, cause) = failure.clone().unwrap_or((Reason::CriteriaMet, Cause::Other));
    let verdict = soak_api::records::Verdict { phase: RunPhase::Failed, reason, message: String::new(), cause };
    let all = findings::find(plan, status, verdict, &from_spec, context);
    // The errors of the rules fail no cycle and no check.
    let of_rule = all.iter().find(|finding| soak_findings::is_of_rule(&finding.id));
    let failure = failure.or_else(|| Some((Reason::CriteriaNotMet, of_rule?.source.clone())));
    let lacks_baseline =
        |gap: &Finding| check_of(gap, status).is_some_and(|it| checks::lacks_baseline(&it.evidence, status));
    let obstacles = all.iter().filter(|gap| gap.kind.prevents_success());
    let (reason, cause, lead) = match (failure, obstacles.min_by_key(|gap| lacks_baseline(gap))) {
        (Some((reason, cause)), _) => (reason, cause, all.first().filter(|first| !first.kind.is_gap())),
        (None, Some(gap)) if lacks_baseline(gap) => (Reason::NoBaseline, Cause::Other, Some(gap)),
        (None, Some(gap)) if gap.source == Cause::Signal => (Reason::Inconclusive, Cause::Signal, Some(gap)),
        (None, Some(gap)) => (Reason::Inconclusive, Cause::Other, Some(gap)),
        (None, None) => (Reason::CriteriaMet, Cause::Other, None),
    };
    let is_last_failure = |it: &Finding| it.kind == FindingKind::NoRecovery && it.source == last_cause(status);
    let names_last_failure = of_cycles == Reason::CriteriaNotMet && !lead.is_some_and(is_last_failure);
    let cycles = if names_last_failure { cycles + &describe_last_failure(status) } else { cycles };
    let notes = loads::notes(plan, status).into_iter().map(|note| note.message).collect();
    let message = StatusMessage { status, lead, all: &all, cycles, notes };
    Conclusion { reason, message: message.describe(), cause, from_spec }
}

/// Returns why a run fails, if it does.
fn find_failure(of_cycles: &Reason, from_spec: &[Finding], status: &RunState) -> Option<(Reason, Cause)> {
    let failed = status.check_results().iter().filter(|it| it.status.outcome == Outcome::Failed);
    let check = failed.min_by_key(|check| !check.evidence.breaks_responses());
    if *of_cycles == Reason::CriteriaNotMet {
        // Errors of the environment say nothing about the system, but a check of its successful cycles does.
        let is_infrastructure =
            status.infrastructure_failures == status.cycles.failed && !(check.is_some() && status.cycles.succeeded > 0);
        let reason = if is_infrastructure { Reason::InfrastructureError } else { Reason::CriteriaNotMet };
        return Some((reason, last_cause(status)));
    }
    let of_load = || from_spec.iter().find(|it| !it.kind.is_gap()).map(|finding| finding.source.clone());
    let cause = check.map(|check| Cause::Check { check: check.status.name.clone() }).or_else(of_load)?;
    Some((Reason::CriteriaNotMet, cause))
}

/// Returns the check that shows a finding.
fn check_of<'a>(finding: &Finding, status: &'a RunState) -> Option<&'a CheckResult> {
    let Cause::Check { check } = &finding.source else { return None };
    status.check_results().iter().find(|it| it.status.name == *check)
}

fn evaluate_criteria(plan: &Plan, status: &RunState) -> (Reason, String) {
    let (reason, message) = evaluate_success_rate(plan, status);
    let unproven = u64::from(status.cycles_without_proof);
    if reason == Reason::CriteriaMet && unproven > trials(status) {
        let worked = unproven + trials(status);
        return (
            Reason::Inconclusive,
            format!("{unproven} of the {worked} cycles that ran steps were inconclusive; {message}"),
        );
    }
    (reason, message)
}

fn evaluate_success_rate(plan: &Plan, status: &RunState) -> (Reason, String) {
    let counts = &status.cycles;
    let (passed, trials) = (u64::from(counts.succeeded), trials(status));
    let mut summary = format!("{} of {} cycles succeeded", counts.succeeded, counts.completed);
    if counts.failures_during_faults > 0 {
        summary = format!("{summary}, {} failed during a fault", counts.failures_during_faults);
    }
    if counts.succeeded == 0 && counts.failed == 0 {
        let cause = status.recent_cycles.last().map(|cycle| format!("; cycle {}: {}", cycle.number, cycle.reason));
        return (Reason::Inconclusive, format!("no cycle succeeded or failed{}", cause.unwrap_or_default()));
    }
    let Some(required) = plan.criteria.min_success_rate else {
        return if counts.failed > 0 {
            (Reason::CriteriaNotMet, format!("{summary}; all cycles must succeed"))
        } else if counts.inconclusive > 0 {
            (Reason::Inconclusive, format!("{summary}, {} inconclusive; all cycles must succeed", counts.inconclusive))
        } else {
            (Reason::CriteriaMet, summary)
        };
    };
    let Some(confidence) = plan.criteria.confidence else {
        return if rate(passed, trials).is_some_and(|rate| rate >= required) {
            (Reason::CriteriaMet, format!("{summary}; the required success rate is {required}"))
        } else {
            (Reason::CriteriaNotMet, format!("{summary}; the required success rate is {required}"))
        };
    };
    let summary = format!("{summary}: {} at {confidence} confidence", status.success_rate);
    match rate_verdict(plan, passed, trials, required, confidence) {
        Verdict::Passed => (Reason::CriteriaMet, format!("{summary}; the required success rate is {required}")),
        Verdict::Failed => (Reason::CriteriaNotMet, format!("{summary}; the required success rate is {required}")),
        Verdict::Inconclusive => (
            Reason::Inconclusive,
            format!("{summary}; more cycles are needed to confirm the required success rate of {required}"),
        ),
    }
}

/// Evaluates the criteria before the last cycle. Returns `None` if the run must continue.
pub(super) fn evaluate_early(plan: &Plan, status: &RunState, context: &Context<'_>) -> Option<Conclusion> {
    if trials(status) == 0 {
        return None;
    }
    let is_settled = plan.criteria.early_stop != EarlyStop::Never
        && (checks::has_final_failure(plan, status) || is_settled_by_cycles(plan, status));
    is_settled.then(|| {
        let mut conclusion = evaluate(plan, status, context);
        conclusion.message.push_str("; ended early, because the verdict is settled");
        conclusion
    })
}

/// Returns whether the outcomes of the completed cycles determine the verdict.
fn is_settled_by_cycles(plan: &Plan, status: &RunState) -> bool {
    let (reason, _) = evaluate_criteria(plan, status);
    // Each further cycle can fail a check, meet a coverage condition, inject a missing fault, lose a worker, or reduce the share of the run during
    // which a monitor was failing.
    let is_open = !plan.criteria.checks.is_empty()
        || plan.finds_leaks()
        || !plan.loads.is_empty()
        || faults::find_untested(plan, status).iter().any(|fault| fault.is_required)
        || monitor::longest_gap(plan, status).is_some_and(|gap| gap.is_long)
        || status.check_results().iter().any(|it| it.status.outcome != Outcome::Succeeded);
    match plan.criteria.early_stop {
        _ if is_open && reason != Reason::CriteriaNotMet => false,
        // The sequential test can be evaluated after each cycle.
        EarlyStop::Sequential => reason != Reason::Inconclusive,
        _ => settled_reason(plan, status) == Some(reason),
    }
}

/// Returns the reason of the verdict if the outcomes of the remaining cycles can't change it.
fn settled_reason(plan: &Plan, status: &RunState) -> Option<Reason> {
    let (passed, trials) = (u64::from(status.cycles.succeeded), trials(status));
    let Some(required) = plan.criteria.min_success_rate else {
        return (status.cycles.failed > 0).then_some(Reason::CriteriaNotMet);
    };
    let remaining = u64::from(plan.cycles?.saturating_sub(status.cycles.completed));
    let Some(confidence) = plan.criteria.confidence else {
        let reaches = |passed, trials| rate(passed, trials).is_some_and(|rate| rate >= required);
        let (worst, best) = (reaches(passed, trials + remaining), reaches(passed + remaining, trials + remaining));
        let reason = if worst { Reason::CriteriaMet } else { Reason::CriteriaNotMet };
        return (worst == best).then_some(reason);
    };
    Some(match soak_analysis::settled_verdict(passed, trials, remaining, required, confidence)? {
        Verdict::Passed => Reason::CriteriaMet,
        Verdict::Failed => Reason::CriteriaNotMet,
        Verdict::Inconclusive => Reason::Inconclusive,
    })
}

/// Compares the success rate with the required one. The error rate of the test holds for the number of times that `earlyStop`
/// evaluates it.
fn rate_verdict(plan: &Plan, passed: u64, trials: u64, required: f64, confidence: f64) -> Verdict {
    match plan.criteria.early_stop {
        EarlyStop::Sequential => soak_analysis::anytime_verdict(passed, trials, required, confidence),
        EarlyStop::Never | EarlyStop::WhenSettled => {
            soak_analysis::success_verdict(passed, trials, required, confidence)
        }
    }
}

/// Returns the interval that [`rate_verdict`] is based on.
fn interval(plan: &Plan, passed: u64, trials: u64, confidence: f64) -> Option<Interval> {
    match (plan.criteria.early_stop, plan.criteria.min_success_rate) {
        (EarlyStop::Sequential, Some(_)) if trials == 0 => None,
        (EarlyStop::Sequential, Some(required)) => {
            soak_analysis::anytime_interval(passed, trials, required, confidence)
        }
        _ => soak_analysis::success_interval(passed, trials, confidence),
    }
}

/// Describes the latest failed cycle in the status as the end of a message.
pub(super) fn describe_last_failure(status: &RunState) -> String {
    status.last_failed_cycle().map_or_else(String::new, |cycle| format!("; cycle {}: {}", cycle.number, cycle.reason))
}

/// Returns the cause of that cycle's failure.
pub(super) fn last_cause(status: &RunState) -> Cause {
    let failure = status.last_failed_cycle().and_then(|cycle| cycle.failure.as_ref());
    failure.map_or(Cause::Other, |failure| (*failure.cause).clone())
}

/// Phase, reason and message of a finished run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinalStatus {
    pub phase: RunPhase,
    pub reason: Reason,
    pub message: String,
}

/// Returns the final status of a run whose termination is set.
pub fn final_status(status: &RunState) -> FinalStatus {
    let (reason, message) = final_message(status);
    FinalStatus { phase: final_phase(status), reason, message }
}

/// Returns the final phase of a run whose termination is set.
pub(super) fn final_phase(status: &RunState) -> RunPhase {
    let termination = status.termination.as_ref().map_or(&Reason::None, |termination| &termination.reason);
    let is_restored = status.cleanup_failure.is_none() && status.unreverted_injections.is_empty();
    match termination {
        Reason::Aborted | Reason::Deleted => RunPhase::Aborted,
        Reason::CriteriaMet | Reason::DryRunSucceeded if is_restored => RunPhase::Succeeded,
        Reason::Inconclusive | Reason::NoBaseline if is_restored => RunPhase::Inconclusive,
        _ => crate::run::planning::spare_service(RunPhase::Failed, status),
    }
}

/// Returns the reason of a run whose termination is set.
fn final_reason(status: &RunState) -> Reason {
    let reason = status.termination.as_ref().map_or(Reason::InfrastructureError, |it| it.reason.clone());
    let has_not_failed = [Reason::CriteriaMet, Reason::Inconclusive, Reason::NoBaseline].contains(&reason);
    if has_not_failed && final_phase(status) == RunPhase::Failed {
        return if status.cleanup_failure.is_some() { Reason::CleanupFailed } else { Reason::LeftBehind };
    }
    reason
}

/// Returns the reason and the message of a finished run.
pub(super) fn final_message(status: &RunState) -> (Reason, String) {
    let reason = final_reason(status);
    let mut message = status.termination.as_ref().map_or_else(String::new, |it| it.message.clone());
    if let Some(first) = status.findings.first().filter(|it| !it.kind.is_gap() && it.source != status.cause())
        && final_phase(status) == RunPhase::Aborted
    {
        message = format!("{message}; until then, {}", first.message);
    }
    if let Some(failure) = &status.cleanup_failure {
        message = format!("{message}; the cleanup failed: {}: {}", failure.reason, failure.message);
    }
    if !status.unreverted_injections.is_empty() {
        message = format!("{message}; injections whose faults remain: {}", status.unreverted_injections.join(", "));
    }
    (reason, soak_api::text::cut(&message, 1_024))
}

/// Returns the number of cycles that succeeded or failed. Inconclusive cycles do not count.
fn trials(status: &RunState) -> u64 {
    u64::from(status.cycles.succeeded) + u64::from(status.cycles.failed)
}

fn without_transient(plan: &Plan, status: &RunState, confidence: f64) -> Option<(f64, f64, f64)> {
    let transient = Some(u64::from(status.cycles.transient_failures)).filter(|count| *count > 0)?;
    let (passed, trials) = (u64::from(status.cycles.succeeded), trials(status).saturating_sub(transient));
    let interval = interval(plan, passed, trials, confidence)?;
    Some((rate(passed, trials)?, interval.low, interval.high))
}

fn rate(passed: u64, trials: u64) -> Option<f64> {
    #[expect(clippy::cast_precision_loss, reason = "a run has at most a million cycles")]
    (trials > 0).then(|| passed as f64 / trials as f64)
}
