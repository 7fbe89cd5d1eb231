//! Meaning of a finished run for its search. A run whose test broke is skipped, so that it never counts against its candidate.

use crate::loads::STOPPED_BY_FAILURES;
use soak_api::{
    Reason, RunState,
    checkpoint::{Outcome, RunPhase},
    spec::soaksearch::Question,
    status::search::{RunOutcome, SearchCheck, SearchRun},
    text,
};

/// Maximum length of the cause of a run in bytes.
const MAX_CAUSE: usize = 200;

/// Records the result of a finished run.
pub(super) fn record(run: &mut SearchRun, state: &RunState, question: Question<'_>, checks: &[SearchCheck]) {
    if !state.unreverted_injections.is_empty() {
        return skip(run, &format!("{}: {}", Reason::LeftBehind, state.unreverted_injections.join(", ")));
    }
    if state.phase == RunPhase::Succeeded {
        (run.outcome, run.clean_cycles) = (Some(RunOutcome::Succeeded), state.cycles.succeeded);
    } else if let Some((cause, clean_cycles)) = failure(state) {
        (run.outcome, run.clean_cycles, run.cause) =
            (Some(RunOutcome::Failed), clean_cycles, text::cut(&cause, MAX_CAUSE));
    } else {
        return skip(run, &format!("{}: {}", state.reason, state.message));
    }
    let value = |check: &SearchCheck| {
        let result = state.check_results().iter().find(|it| it.status.name == check.name)?;
        Some((check.name.clone(), result.evidence.value.filter(|value| value.is_finite())?))
    };
    run.values = checks.iter().filter_map(value).collect();
    if let Question::Comparison(_) = question {
        // Failed cycles have no durations, so the rest would look too fast.
        if state.phase != RunPhase::Succeeded && state.cycles.failed > 0 {
            skip(run, &format!("{}: {}", state.reason, state.message));
        } else if let Some(check) = checks.iter().find(|it| run.values.get(&it.name).is_none_or(|value| *value <= 0.0))
        {
            skip(run, &format!("check {} has no positive value", check.name));
        }
    }
}

pub(super) fn skip(run: &mut SearchRun, cause: &str) {
    (run.outcome, run.clean_cycles, run.cause) = (Some(RunOutcome::Skipped), 0, text::cut(cause, MAX_CAUSE));
    run.values.clear();
}

/// Returns whether a fault of a run could not be reverted.
pub(super) fn has_left_fault(run: &SearchRun) -> bool {
    run.outcome == Some(RunOutcome::Skipped) && run.cause.starts_with(Reason::LeftBehind.as_str())
}

/// Returns the group of the failure of the system, and the number of cycles before it. Returns `None` if the test broke.
///
/// A failure of the whole run, such as that of a check, counts as that of its first cycle.
fn failure(state: &RunState) -> Option<(String, u32)> {
    let is_verdict = matches!(
        state.reason,
        Reason::CriteriaNotMet | Reason::FailurePolicyExceeded | Reason::AlertFiring | Reason::DeadlineExceeded
    );
    // A load also fails if its URL or its script is wrong.
    let is_overloaded = state.reason == Reason::LoadFailed && state.message.contains(STOPPED_BY_FAILURES);
    if state.phase != RunPhase::Failed || state.checkpoint_error.is_some() || !(is_verdict || is_overloaded) {
        return None;
    }
    if state.cycles.failed > state.infrastructure_failures {
        let cycle = state.recent_cycles.iter().rfind(|cycle| cycle.outcome == Outcome::Failed);
        let (reason, message) = cycle.and_then(|cycle| cycle.failure()).unwrap_or((state.reason.clone(), ""));
        // The message starts with the phase, as in `restart: step order: ...`.
        let step = message.splitn(3, ": ").take(2).find_map(|part| part.strip_prefix("step ")?.split(' ').next());
        let group = step.map_or_else(|| reason.to_string(), |step| format!("{reason} in step {step}"));
        return Some((group, state.cycles.succeeded));
    }
    if state.infrastructure_failures > 0 {
        return None;
    }
    let check = state.check_results().iter().find(|it| it.status.outcome == Outcome::Failed);
    Some((check.map_or_else(|| state.reason.to_string(), |it| format!("check {}", it.status.name)), 0))
}
