//! `firstBad`: the first version from which a failure occurs.

use super::{Analysis, Next, Results, Sample, Wording, percent, rounded, share};
use soak_analysis::search::{Run, Trials, count, find_unconfirmed, first_bad::Posterior};
use soak_api::{
    spec::soaksearch::{Candidate::Version, FirstBad},
    status::search::Answer,
};

/// Probability of an earlier regression from which the answer names it.
const EARLIER_REGRESSION: f64 = 0.8;

/// Evidence of the runs about the versions, which are indexes in `values`.
struct Belief<'a> {
    results: &'a Results<'a>,
    sample: Sample,
    /// Runs of each version.
    trials: Vec<Trials>,
    posterior: Posterior,
    /// Most probable first bad version. 0 stands for no difference between the versions.
    best: usize,
    probability: f64,
}

pub(super) fn analyze(results: &Results<'_>, question: &FirstBad) -> Analysis {
    let sample = results.trials(Version(0));
    let trials = by_version(&sample.runs, question.values.len().max(2));
    let posterior = Posterior::new(&trials);
    let (best, probabilities) = (posterior.best(), posterior.probabilities().to_vec());
    let belief = Belief { results, sample, trials, posterior, best, probability: probabilities[best] };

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

fn by_version(runs: &[Run], versions: usize) -> Vec<Trials> {
    (0..versions).map(|index| count(runs, |candidate| candidate == u32::from(Version(index)))).collect()
}

fn sum(trials: &[Trials]) -> Trials {
    trials.iter().copied().sum()
}

impl Belief<'_> {
    const fn last(&self) -> usize {
        self.trials.len() - 1
    }

    fn is_certain(&self) -> bool {
        self.probability >= self.results.confidence
    }

    fn next(&self) -> Next {
        let is_tested = |index: usize| self.trials[index].runs() > 0;
        let is_testable = |index: &usize| self.results.why_untestable(Version(*index)).is_none();
        let lacks_failure = self.results.failure.is_none() && !self.is_certain();
        if !is_tested(self.last()) || (lacks_failure && is_tested(0)) {
            return Next::test(Version(self.last()));
        }
        if !is_tested(0) {
            return Next::test(Version(0));
        }
        if self.is_certain() {
            return self.confirm();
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

    /// Tests both sides of a certain answer once more, and then ends the search.
    fn confirm(&self) -> Next {
        let (sides, end) = match self.best {
            0 => ([self.last(), 0], Next::NO_DIFFERENCE),
            best => ([best, best - 1], Next::ANSWERED),
        };
        let is_certain = |runs: &[Run]| {
            Posterior::new(&by_version(runs, self.trials.len())).probabilities()[self.best] >= self.results.confidence
        };
        let side = find_unconfirmed(&self.sample.runs, &sides.map(|index| Version(index).into()), is_certain);
        side.map_or(end, |side| Next::test(Version(side as usize)))
    }

    /// Returns the end of a sentence if the versions before the answer don't fail equally often either.
    fn describe_earlier_regression(&self) -> Option<String> {
        let earlier = Some(&self.trials[..self.best]).filter(|earlier| earlier.len() > 1)?;
        let posterior = Some(Posterior::new(earlier)).filter(|it| 1.0 - it.probabilities()[0] >= EARLIER_REGRESSION)?;
        let probability = |index: &usize| posterior.probabilities()[*index];
        let first = (1..earlier.len()).max_by(|a, b| probability(a).total_cmp(&probability(b)))?;
        let [before, after] = [&earlier[..first], &earlier[first..]].map(|it| share(sum(it)));
        let name = self.results.name(Version(first));
        Some(format!("; an earlier version also fails more often: {after} runs from {name} on, and {before} before it"))
    }

    fn describe(&self) -> Wording {
        let name = |index| self.results.name(Version(index));
        let best = name(self.best);
        let chance = percent(self.probability);
        let summary = format!("{best} ({chance})");
        match self.posterior.range(self.results.confidence) {
            Some((from, to)) if from == to => {
                let before = share(sum(&self.trials[..self.best]));
                let after = self.sample.describe(sum(&self.trials[self.best..]));
                let earlier = self.describe_earlier_regression().unwrap_or_default();
                let evidence = format!("{after} from there on, and {before} before{earlier}");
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
                    "{} with {newest}, and {} with {oldest}",
                    self.sample.describe(self.trials[self.last()]),
                    share(self.trials[0])
                );
                Wording {
                    summary: if self.best == 0 { format!("no difference ({chance})") } else { summary },
                    sentence: format!("{newest} {claim} more often than {oldest}: {evidence}"),
                }
            }
        }
    }
}
