//! Verdict of a run and the statistics that support it.
//!
//! This folder reads finished sections. It may use the results of loads and monitors, but advances nothing.

pub(crate) mod checks;

use super::{loads, monitor};
use crate::{faults, signals};
use soak_analysis::{Interval, Sketch, Verdict};
use soak_api::{
    Reason, RunState,
    checkpoint::{Cause, CheckResult, Outcome, RunPhase},
    records::{NO_WORK, SuccessRate, only_watches},
    spec::criteria::EarlyStop,
};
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
}

/// Evaluates the criteria of a run.
pub(super) fn evaluate(plan: &Plan, status: &RunState) -> Conclusion {
    let (reason, message) = evaluate_criteria(plan, status);
    // Errors of the environment say nothing about the system, but a check of its successful cycles does.
    let has_failed_check = status.check_results().iter().any(|it| it.status.outcome == Outcome::Failed);
    let is_infrastructure = reason == Reason::CriteriaNotMet
        && status.infrastructure_failures == status.cycles.failed
        && !(has_failed_check && status.cycles.succeeded > 0);
    let reason = if is_infrastructure { Reason::InfrastructureError } else { reason };
    let (reason, message) = match monitor::longest_gap(plan, status) {
        Some(gap) if gap.is_long && reason == Reason::CriteriaMet => {
            (Reason::Inconclusive, format!("{}; {message}", gap.message))
        }
        Some(gap) => (reason, format!("{message}; {}", gap.message)),
        None => (reason, message),
    };
    let message = monitor::without_samples(plan, status).iter().take(5).fold(message, |message, name| {
        format!("{message}; warning: monitor {name} had no sample, so check its query or selector")
    });
    let message = match (status.cycles_without_overlap, status.cycles.completed) {
        (0, _) => message,
        (missed, all) => format!("{message}; in {missed} of {all} cycles, a fault overlapped no step (NoOverlap)"),
    };
    let message =
        faults::describe_shortfalls(status).fold(message, |message, shortfall| format!("{message}; {shortfall}"));
    let untested = faults::find_untested(plan, status);
    let names = untested.iter().take(5).map(|fault| fault.name.as_str()).collect::<Vec<_>>().join(", ");
    let (reason, message) = match untested.first() {
        Some(fault) if fault.is_required && reason == Reason::CriteriaMet => {
            (Reason::Inconclusive, format!("no cycle has tested these faults: {names}; {message}"))
        }
        Some(_) => (reason, format!("{message}; no cycle has tested these faults: {names}")),
        None => (reason, message),
    };
    let (reason, message) =
        loads::notes(plan, status).into_iter().fold((reason, message), |(reason, message), note| {
            if note.prevents_success && reason == Reason::CriteriaMet {
                (Reason::Inconclusive, format!("{}; {message}", note.message))
            } else {
                (reason, format!("{message}; {}", note.message))
            }
        });
    let remarks = status.release_evidence().into_iter().flat_map(|release| &release.remarks);
    let message = remarks.fold(message, |message, remark| format!("{message}; {remark}"));
    let message = if tests_no_work(plan) { format!("{message}; {NO_WORK}") } else { message };
    let message = match &status.omissions()[..] {
        [] => message,
        parts => format!("{message}; not tested: {}", parts.join(", ")),
    };
    let conclusion = apply_signals(apply_checks(reason, message, status), status);
    let has_failed = matches!(conclusion.reason, Reason::CriteriaNotMet | Reason::InfrastructureError);
    match loads::find_unjudged_failure(plan, status).filter(|_| !has_failed) {
        Some(loads::Unjudged { load, message }) => Conclusion {
            reason: Reason::CriteriaNotMet,
            message: format!("{message}; {}", conclusion.message),
            cause: Cause::FailedRequests { load },
        },
        None => conclusion,
    }
}

/// Prevents the success of a run in which the signal of an inspector has failed.
fn apply_signals(conclusion: Conclusion, status: &RunState) -> Conclusion {
    let Some(signal) = signals::describe_worst(status) else { return conclusion };
    if matches!(conclusion.reason, Reason::CriteriaNotMet | Reason::InfrastructureError) {
        return Conclusion { message: format!("{}; {signal}", conclusion.message), ..conclusion };
    }
    Conclusion {
        reason: Reason::Inconclusive,
        message: format!("{signal}; {}", conclusion.message),
        cause: Cause::Signal,
    }
}

fn tests_no_work(plan: &Plan) -> bool {
    let steps: Vec<&str> = plan.phases.iter().flat_map(|phase| &phase.steps).map(|step| step.action.kind()).collect();
    let monitors: Vec<_> = plan.monitors.iter().map(|monitor| monitor.source.kind()).collect();
    plan.loads.is_empty() && only_watches(&steps, &monitors)
}

/// Combines the verdict on the cycles with the results of the checks. The worse one counts, and comes first in the message.
fn apply_checks(reason: Reason, message: String, status: &RunState) -> Conclusion {
    let results = status.check_results();
    let with = |outcome| results.iter().filter(|it| it.status.outcome == outcome).collect::<Vec<_>>();
    let (mut failed, inconclusive) = (with(Outcome::Failed), with(Outcome::Inconclusive));
    failed.sort_by_key(|check| !check.evidence.breaks_responses());
    let explain = |CheckResult { status, .. }: &CheckResult, verb: &str| {
        format!("check {} {verb}: {}", status.name, status.message)
    };
    let accepted: Vec<&str> = results.iter().filter(|it| it.evidence.accepted).map(|it| &*it.status.name).collect();
    let accepted =
        if accepted.is_empty() { String::new() } else { format!(" (accepted regressions: {})", accepted.join(", ")) };
    let counts = format!("{} of {} checks succeeded{accepted}", with(Outcome::Succeeded).len(), results.len());
    let undecided = inconclusive.iter().find(|it| !checks::lacks_baseline(&it.evidence, status));
    let first_comes = |reason, explanation: String, cause| Conclusion {
        reason,
        message: format!("{explanation}; {counts}; {message}"),
        cause,
    };
    match (&reason, failed.first(), undecided, inconclusive.first()) {
        (Reason::CriteriaMet | Reason::Inconclusive, Some(check), ..) => first_comes(
            Reason::CriteriaNotMet,
            explain(check, "failed"),
            Cause::Check { check: check.status.name.clone() },
        ),
        (Reason::CriteriaMet, _, Some(check), _) => {
            first_comes(Reason::Inconclusive, explain(check, "is inconclusive"), Cause::Other)
        }
        (Reason::CriteriaMet, .., Some(check)) => {
            first_comes(Reason::NoBaseline, explain(check, "is inconclusive"), Cause::Other)
        }
        _ => {
            let have_cycles_failed = matches!(reason, Reason::CriteriaNotMet | Reason::InfrastructureError);
            let cause = if have_cycles_failed { last_cause(status) } else { Cause::Other };
            let message = if results.is_empty() { message } else { format!("{message}; {counts}") };
            // One run lists all that it has found.
            let leak = failed.iter().find(|check| check.evidence.leak.is_some() || check.evidence.is_idle_cpu);
            let message =
                leak.map_or_else(|| message.clone(), |leak| format!("{message}; {}", explain(leak, "failed")));
            Conclusion { reason, message, cause }
        }
    }
}

fn evaluate_criteria(plan: &Plan, status: &RunState) -> (Reason, String) {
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
            (Reason::CriteriaNotMet, format!("{summary}; all cycles must succeed{}", describe_last_failure(status)))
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
            let last = describe_last_failure(status);
            (Reason::CriteriaNotMet, format!("{summary}; the required success rate is {required}{last}"))
        };
    };
    let summary = format!("{summary}: {} at {confidence} confidence", status.success_rate);
    match rate_verdict(plan, passed, trials, required, confidence) {
        Verdict::Passed => (Reason::CriteriaMet, format!("{summary}; the required success rate is {required}")),
        Verdict::Failed => (
            Reason::CriteriaNotMet,
            format!("{summary}; the required success rate is {required}{}", describe_last_failure(status)),
        ),
        Verdict::Inconclusive => (
            Reason::Inconclusive,
            format!("{summary}; more cycles are needed to confirm the required success rate of {required}"),
        ),
    }
}

/// Evaluates the criteria before the last cycle. Returns `None` if the run must continue.
pub(super) fn evaluate_early(plan: &Plan, status: &RunState) -> Option<Conclusion> {
    if trials(status) == 0 {
        return None;
    }
    let is_settled = plan.criteria.early_stop != EarlyStop::Never
        && (checks::has_final_failure(plan, status) || is_settled_by_cycles(plan, status));
    is_settled.then(|| {
        let mut conclusion = evaluate(plan, status);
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
        (EarlyStop::Sequential, Some(required)) => {
            soak_analysis::anytime_interval(passed, trials, required, confidence).filter(|_| trials > 0)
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
        _ => RunPhase::Failed,
    }
}

/// Returns the reason and the message of a finished run.
pub(super) fn final_message(status: &RunState) -> (Reason, String) {
    let (mut reason, mut message) = status.termination.as_ref().map_or_else(
        || (Reason::InfrastructureError, String::new()),
        |termination| (termination.reason.clone(), termination.message.clone()),
    );
    let has_not_failed = [Reason::CriteriaMet, Reason::Inconclusive, Reason::NoBaseline].contains(&reason);
    if has_not_failed && final_phase(status) == RunPhase::Failed {
        reason = if status.cleanup_failure.is_some() { Reason::CleanupFailed } else { Reason::LeftBehind };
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
