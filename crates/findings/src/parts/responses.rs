//! Row for the content of the responses, if no finding comes from it.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use super::Mark;
use crate::{Run, rules::wrong_responses, words::counted};
use soak_api::{advice, advice::TestOption, findings::ExperimentKind, format};

/// Returns the mark and the result. They claim only what the load could have shown.
pub(super) fn describe(run: &Run<'_>) -> Option<(Mark, String)> {
    let results = wrong_responses::results(run).next()?;
    let has_mix_up = results.mix_ups.is_some() || run.incidents.faults.iter().any(|it| it.mix_ups.is_some());
    if has_mix_up || wrong_responses::empty(run).next().is_some() {
        return Some(super::describe_uncounted(run, "wrong or empty"));
    }
    if results.compared == 0 {
        // A test starts without faults. Its workers learn again after a pause, which says nothing about the time before.
        let reason = match results.responses {
            0 if results.has_learned_fault => "a network fault began while the load was learning them",
            0 => "too few have succeeded",
            _ => "no URL was repeated with the same data",
        };
        return Some((Mark::Skipped, reason.into()));
    }
    let mut faults = run.incidents.faults.iter().filter(|it| it.shortfalls < it.times);
    let had_outage = results.empty_since.is_empty()
        && faults.any(|it| it.fault.behavior.is_some_and(ExperimentKind::cuts_dependency_off));
    let hint = run
        .word(advice!["a mix-up needs several URLs, such as /items/{id} with ", TestOption::Parameter.set("id=1..20")]);
    let claim = match (results.distinct_urls > 0, had_outage) {
        (true, true) => "had the data of another request or became empty".into(),
        (true, false) => "had the data of another request".into(),
        (false, true) => format!("became empty; {hint}"),
        (false, false) => return Some((Mark::Skipped, hint)),
    };
    let share = (100.0 * results.compared as f64 / results.responses.max(results.compared) as f64).floor() / 100.0;
    let share = if share == 0.0 { "under 1 %".into() } else { format::value(share, "%") };
    Some((Mark::Ok, format!("compared {share} of {}, and none {claim}", counted(results.responses, "response"))))
}
