//! `capacity`: the highest load at which a run succeeds.

use super::{Analysis, Next, Results, Wording};
use soak_analysis::search::capacity::{self, Bounds};
use soak_api::{
    spec::soaksearch::{Candidate, Capacity},
    status::search::{Answer, RunOutcome},
};

pub(super) fn analyze(results: &Results<'_>, question: &Capacity) -> Analysis {
    let runs: Vec<_> = results.runs().map(|run| (run.candidate, run.outcome == Some(RunOutcome::Succeeded))).collect();
    let precision = f64::from(question.precision_percent) / 100.0;
    let bounds = capacity::bounds((question.min, question.max), precision, &runs);
    let Bounds { holds, fails, next } = bounds;
    let next = match next {
        Some(load) => Next::test(Candidate::Load(load)),
        None if holds.is_some() && fails.is_some() => Next::ANSWERED,
        None => Next::NO_DIFFERENCE,
    };
    let Wording { summary, sentence } = describe(results, &question.parameter, bounds);
    Analysis { answer: Answer { summary, holds, fails, ..Answer::default() }, sentence, next }
}

fn describe(results: &Results<'_>, parameter: &str, bounds: Bounds) -> Wording {
    let cause = |load| {
        let failed = results.runs().rfind(|run| run.tests(Candidate::Load(load)) && !run.cause.is_empty());
        failed.map_or("", |run| &run.cause)
    };
    match (bounds.holds, bounds.fails) {
        (Some(holds), Some(fails)) => Wording {
            summary: format!("{holds} holds, {fails} fails"),
            sentence: format!(
                "The highest {parameter} that holds is {holds}: runs with {fails} fail ({})",
                cause(fails)
            ),
        },
        (Some(holds), None) => Wording {
            summary: format!("at least {holds}"),
            sentence: format!("No limit was found: {parameter} {holds} still holds"),
        },
        (None, Some(fails)) => Wording {
            summary: format!("below {fails}"),
            sentence: format!("Even the lowest {parameter}, {fails}, fails ({})", cause(fails)),
        },
        (None, None) => Wording { summary: String::new(), sentence: "No load has a result yet".into() },
    }
}
