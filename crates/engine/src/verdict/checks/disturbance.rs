//! Checks that have failed only through the signal of an inspector.

use super::counts_restarts;
use crate::signals;
use soak_api::checkpoint::{CheckResult, Evidence, Outcome, SentSignal};
use soak_plan::run::CheckPlan;

/// Makes the failed check of a monitor inconclusive if signals explain all of its failure. Loads leave such requests out.
pub(super) fn excuse(check: &CheckPlan, mut result: CheckResult, signals: &[SentSignal]) -> CheckResult {
    if result.status.outcome != Outcome::Failed || check.metric.source.monitor().is_none() {
        return result;
    }
    let Evidence { periods, value, max, .. } = &result.evidence;
    let is_explained = if counts_restarts(check) {
        // A pod gets only one such signal.
        let has_exit = signals.iter().any(SentSignal::has_exited);
        has_exit && value.zip(*max).is_some_and(|(restarts, max)| restarts - 1.0 <= max)
    } else {
        !periods.is_empty() && periods.iter().all(|it| signals::find(signals, it.from, it.until).is_some())
    };
    if is_explained {
        result.status.outcome = Outcome::Inconclusive;
        result.status.message.push_str("; the signal of an inspector can be the cause");
    }
    result
}
