//! `minimalFaults`: the smallest set of faults that causes a failure.

use super::{Analysis, Next, Results, Sample, Wording, percent, rounded, share};
use soak_analysis::search::{
    count,
    minimal_set::{self, Reduction},
};
use soak_api::{
    spec::soaksearch::{Candidate, FaultSet},
    status::search::Answer,
};

pub(super) fn analyze(results: &Results<'_>) -> Analysis {
    let all = FaultSet::first(results.status.injections.len());
    let mut sample = results.trials(Candidate::Faults(FaultSet::EMPTY));
    // A failure without faults only counts once it has also occurred with all of them.
    sample.runs.iter_mut().for_each(|run| run.has_failed &= results.failure.is_some());
    let reduction = minimal_set::reduce(all.0.count_ones(), &sample.runs, results.confidence);
    let faults = reduction.failing.map_or(FaultSet::EMPTY, FaultSet);
    let next = match reduction.next {
        Some(set) => Next::test(Candidate::Faults(FaultSet(set))),
        None if faults == FaultSet::EMPTY => Next::NO_DIFFERENCE,
        None => Next::ANSWERED,
    };
    let Wording { summary, sentence } = describe(results, &sample, &reduction, all);
    let faults = faults.select(&results.status.injections);
    let is_answered = reduction.next.is_none() && !faults.is_empty();
    let probability = is_answered.then(|| rounded(reduction.probability));
    let answer = Answer { summary, failure: results.failure.cloned(), probability, faults, ..Answer::default() };
    Analysis { answer, sentence, next }
}

fn describe(results: &Results<'_>, sample: &Sample, reduction: &Reduction, all: FaultSet) -> Wording {
    let with = sample.describe(reduction.with);
    match reduction.failing.map(FaultSet) {
        None => {
            let runs = sample.describe(count(&sample.runs, |set| set == all.0));
            Wording {
                summary: "no failure".into(),
                sentence: format!("No failure has occurred with all faults: {runs}"),
            }
        }
        Some(FaultSet::EMPTY) => {
            let claim = if reduction.next.is_none() { "also occurs without" } else { "is not known to need" };
            Wording { summary: "no fault".into(), sentence: format!("The failure {claim} any of the faults: {with}") }
        }
        Some(set) if reduction.next.is_some() => {
            let faults = results.name(Candidate::Faults(set));
            let sentence = format!("The smallest set that is known to fail is {faults}");
            Wording { summary: format!("at most {faults}"), sentence }
        }
        Some(set) => {
            let summary = format!("{} ({})", results.name(Candidate::Faults(set)), percent(reduction.probability));
            let evidence = format!("{with} with this set, and {} without it", share(reduction.without));
            Wording { sentence: format!("The failure needs {summary}: {evidence}"), summary }
        }
    }
}
