//! Meaning of a finished run for its search. A run whose test broke is skipped, so that it never counts against its candidate.

use soak_api::{
    Reason, RunState,
    checkpoint::{Cause, Failure, Outcome, RunPhase},
    records::{Blame, BlameReader},
    spec::soaksearch::Question,
    status::search::{RunOutcome, SearchCheck, SearchRun},
    text,
};

/// Maximum length of the cause of a run in bytes.
const MAX_CAUSE: usize = 200;

/// Records the result of a finished run.
pub(super) fn record(run: &mut SearchRun, state: &RunState, question: Question<'_>, checks: &[SearchCheck]) {
    if !state.unreverted_injections.is_empty() {
        return skip_with_reason(run, &Reason::LeftBehind, &state.unreverted_injections.join(", "));
    }
    if state.phase == RunPhase::Succeeded {
        (run.outcome, run.clean_cycles) = (Some(RunOutcome::Succeeded), state.cycles.succeeded);
    } else if let Some((cause, clean_cycles)) = failure(state) {
        (run.outcome, run.clean_cycles, run.cause) =
            (Some(RunOutcome::Failed), clean_cycles, text::cut(&cause, MAX_CAUSE));
    } else {
        return skip_with_reason(run, &state.reason, &state.message);
    }
    let value = |check: &SearchCheck| {
        let result = state.check_results().iter().find(|it| it.status.name == check.name)?;
        Some((check.name.clone(), result.evidence.value.filter(|value| value.is_finite())?))
    };
    run.values = checks.iter().filter_map(value).collect();
    if let Question::Comparison(_) = question {
        // Failed cycles have no durations, so the rest would look too fast.
        if state.phase != RunPhase::Succeeded && state.cycles.failed > 0 {
            skip_with_reason(run, &state.reason, &state.message);
        } else if let Some(check) = checks.iter().find(|it| run.values.get(&it.name).is_none_or(|value| *value <= 0.0))
        {
            skip(run, Reason::Inconclusive, &format!("check {} has no positive value", check.name));
        }
    }
}

fn skip_with_reason(run: &mut SearchRun, reason: &Reason, message: &str) {
    skip(run, reason.clone(), &format!("{reason}: {message}"));
}

pub(super) fn skip(run: &mut SearchRun, reason: Reason, description: &str) {
    run.outcome = Some(RunOutcome::Skipped);
    run.skip_reason = Some(reason);
    run.cause = text::cut(description, MAX_CAUSE);
    run.clean_cycles = 0;
    run.values.clear();
}

/// Returns whether a fault of a run could not be reverted.
pub(super) fn has_left_fault(run: &SearchRun) -> bool {
    run.skip_reason == Some(Reason::LeftBehind)
}

/// Returns the group of the failure of the system, and the number of cycles before it. Returns `None` if the test broke.
///
/// Active searches store the group and compare it with later ones, so its form must not change. A failure of the whole run, such as that of a check, counts as that of its first cycle.
fn failure(state: &RunState) -> Option<(String, u32)> {
    if state.checkpoint_error.is_some() || state.blame(BlameReader::Search) != Some(Blame::System) {
        return None;
    }
    if state.cycles.failed > state.infrastructure_failures {
        let group = match state.last_failed_cycle().and_then(|cycle| cycle.failure.as_ref()) {
            Some(Failure { reason, cause, .. }) if let Cause::Step { step, .. } = &**cause => {
                format!("{reason} in step {step}")
            }
            Some(Failure { reason, .. }) => reason.to_string(),
            None => state.reason.to_string(),
        };
        return Some((group, state.cycles.succeeded));
    }
    if state.infrastructure_failures > 0 {
        return None;
    }
    let check = state.check_results().iter().find(|it| it.status.outcome == Outcome::Failed);
    Some((check.map_or_else(|| state.reason.to_string(), |it| format!("check {}", it.status.name)), 0))
}
