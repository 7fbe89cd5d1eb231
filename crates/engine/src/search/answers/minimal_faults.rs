//! `minimalFaults`: the smallest set of faults that causes a failure.

use super::{Analysis, Next, Results, Wording, percent, rounded, share};
use soak_analysis::search::{
    Trials,
    minimal_set::{self, Reduction},
};
use soak_api::{
    spec::soaksearch::{Candidate, FaultSet},
    status::search::{Answer, SearchRun},
};

pub(super) fn analyze(results: &Results<'_>) -> Analysis {
    let all = FaultSet::first(results.status.injections.len());
    let runs: Vec<(u32, Trials)> = results.runs().map(|run| (run.candidate, trials(results, run))).collect();
    let reduction = minimal_set::reduce(all.0.count_ones(), &runs, results.confidence);
    let faults = reduction.failing.map_or(FaultSet::EMPTY, FaultSet);
    let next = match reduction.next {
        Some(set) => Next::test(Candidate::Faults(FaultSet(set))),
        None if faults == FaultSet::EMPTY => Next::NO_DIFFERENCE,
        None => Next::ANSWERED,
    };
    let Wording { summary, sentence } = describe(results, &reduction, all);
    let faults = faults.select(&results.status.injections);
    let is_answered = reduction.next.is_none() && !faults.is_empty();
    let probability = is_answered.then(|| rounded(reduction.probability));
    let answer = Answer { summary, failure: results.failure.cloned(), probability, faults, ..Answer::default() };
    Analysis { answer, sentence, next }
}

/// Returns the cycles of a run. A failure without faults only counts once it has also occurred with all of them.
fn trials(results: &Results<'_>, run: &SearchRun) -> Trials {
    let trials = results.trials(run);
    if results.failure.is_some() { trials } else { Trials { failed: 0, ..trials } }
}

fn describe(results: &Results<'_>, reduction: &Reduction, all: FaultSet) -> Wording {
    let with = share(reduction.with);
    match reduction.failing.map(FaultSet) {
        None => {
            let with_all = results.runs().filter(|run| run.tests(Candidate::Faults(all)));
            let cycles = share(with_all.map(|run| trials(results, run)).sum());
            let sentence = format!("No failure has occurred with all faults: {cycles} cycles fail");
            Wording { summary: "no failure".into(), sentence }
        }
        Some(FaultSet::EMPTY) => {
            let sentence = format!("The failure also occurs without any of the faults: {with} cycles fail");
            Wording { summary: "no fault".into(), sentence }
        }
        Some(set) if reduction.next.is_some() => {
            let faults = results.name(Candidate::Faults(set));
            let sentence = format!("The smallest set that is known to fail is {faults}");
            Wording { summary: format!("at most {faults}"), sentence }
        }
        Some(set) => {
            let summary = format!("{} ({})", results.name(Candidate::Faults(set)), percent(reduction.probability));
            let evidence = format!("{with} cycles fail with this set, and {} without it", share(reduction.without));
            Wording { sentence: format!("The failure needs {summary}: {evidence}"), summary }
        }
    }
}
