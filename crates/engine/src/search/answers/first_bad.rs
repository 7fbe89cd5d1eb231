//! `firstBad`: the first version from which a failure occurs.

use super::{Analysis, Next, Results, Wording, percent, rounded, share};
use soak_analysis::search::{Trials, first_bad::Posterior};
use soak_api::{
    spec::soaksearch::{Candidate::Version, FirstBad},
    status::search::Answer,
};

/// Evidence of the runs about the versions, which are indexes in `values`.
struct Belief<'a> {
    results: &'a Results<'a>,
    /// Cycles of each version.
    cycles: Vec<Trials>,
    posterior: Posterior,
    /// Most probable first bad version. 0 stands for no difference between the versions.
    best: usize,
    probability: f64,
}

pub(super) fn analyze(results: &Results<'_>, question: &FirstBad) -> Analysis {
    let cycles_of = |index| results.runs().filter(|run| run.tests(Version(index))).map(|run| results.trials(run)).sum();
    let cycles: Vec<Trials> = (0..question.values.len().max(2)).map(cycles_of).collect();
    let longest_run = results.runs().map(|run| results.trials(run).cycles()).fold(1, u32::max);
    let posterior = Posterior::new(&cycles, longest_run);
    let probabilities = posterior.probabilities();
    let best = (0..cycles.len()).max_by(|a, b| probabilities[*a].total_cmp(&probabilities[*b])).unwrap_or(0);
    let belief = Belief { results, cycles, posterior, best, probability: probabilities[best] };

    let Wording { summary, sentence } = belief.describe();
    let mut answer = Answer {
        summary,
        failure: results.failure.cloned(),
        probabilities: probabilities.into_iter().map(rounded).collect(),
        ..Answer::default()
    };
    if best > 0 {
        answer.probability = Some(rounded(belief.probability));
        answer.first_bad = question.values.get(best).cloned();
    }
    Analysis { answer, sentence, next: belief.next() }
}

impl Belief<'_> {
    const fn last(&self) -> usize {
        self.cycles.len() - 1
    }

    fn is_certain(&self) -> bool {
        self.probability >= self.results.confidence
    }

    fn next(&self) -> Next {
        let is_tested = |index: usize| self.cycles[index].cycles() > 0;
        let is_testable = |index: &usize| self.results.why_untestable(Version(*index)).is_none();
        let lacks_failure = self.results.failure.is_none() && !self.is_certain();
        if !is_tested(self.last()) || (lacks_failure && is_tested(0)) {
            return Next::test(Version(self.last()));
        }
        if !is_tested(0) {
            return Next::test(Version(0));
        }
        if self.is_certain() {
            return if self.best == 0 { Next::NO_DIFFERENCE } else { Next::ANSWERED };
        }
        // Only a run of a version in the range, other than its last one, can divide it.
        if let Some((from, to)) = self.posterior.range(self.results.confidence)
            && !(from..to).any(|index| is_testable(&index))
        {
            return Next::test(Version(from));
        }
        let information = (0..=self.last()).filter(is_testable).map(|index| (index, self.posterior.information(index)));
        let most_informative = information.max_by(|(_, one), (_, other)| one.total_cmp(other));
        Next::test(Version(most_informative.map_or(self.last(), |(index, _)| index)))
    }

    fn describe(&self) -> Wording {
        let name = |index| self.results.name(Version(index));
        let best = name(self.best);
        let chance = percent(self.probability);
        let summary = format!("{best} ({chance})");
        match self.posterior.range(self.results.confidence) {
            Some((from, to)) if from == to => {
                let before = share(self.cycles[..self.best].iter().copied().sum());
                let after = share(self.cycles[self.best..].iter().copied().sum());
                let evidence = format!("{after} cycles fail from there on, and {before} before");
                Wording { summary, sentence: format!("{best} is the first bad version ({chance}): {evidence}") }
            }
            Some((from, to)) => {
                let range = format!("between {} and {}", name(from), name(to));
                Wording { sentence: format!("The first bad version is {range}, most probably {summary}"), summary }
            }
            None => {
                let oldest = name(0);
                let newest = name(self.last());
                let claim = if self.is_certain() { "doesn't fail" } else { "is not known to fail" };
                let evidence = format!(
                    "{} cycles fail with {newest}, and {} with {oldest}",
                    share(self.cycles[self.last()]),
                    share(self.cycles[0])
                );
                Wording {
                    summary: if self.best == 0 { format!("no difference ({chance})") } else { summary },
                    sentence: format!("{newest} {claim} more often than {oldest}: {evidence}"),
                }
            }
        }
    }
}
