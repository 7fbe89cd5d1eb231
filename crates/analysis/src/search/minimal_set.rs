//! Smallest set of faults that causes a failure.
//!
//! A set is a number with one bit for each fault. Each set stands for the hypothesis that the sets which contain it are bad, and the empty
//! one for the hypothesis that the faults don't matter. The best of the tested sets is compared with its rivals: the other tested sets, and
//! those with one fault more or less. The next run decides between it and its strongest rival, so a stray failure is soon contradicted.

use std::collections::BTreeSet;

use super::{
    Run, Trials, count, find_unconfirmed,
    rates::{Fit, normalize},
};

/// Number of failures that give a first estimate of the failure rate.
const MIN_FAILURES: u32 = 3;
/// Probability of the empty set before the first run, as a multiple of that of any other. One of the many others can fit well by chance.
const EMPTY_WEIGHT: f64 = 3.0;

/// State of the search after the runs so far.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reduction {
    /// Set that explains the failures best. `None` if no set has failed.
    pub failing: Option<u32>,
    /// Set to test next. `None` if the search is complete.
    pub next: Option<u32>,
    /// Probability of that set among its rivals.
    pub probability: f64,
    /// Runs of the sets that contain it.
    pub with: Trials,
    /// Runs of all other sets.
    pub without: Trials,
}

const fn contains(set: u32, part: u32) -> bool {
    set & part == part
}

fn faults_in(set: u32) -> impl Iterator<Item = u32> {
    (0..u32::BITS).map(|index| 1 << index).filter(move |fault| contains(set, *fault))
}

/// Best set and its strongest rival.
struct Ranking {
    best: u32,
    rival: u32,
    probability: f64,
}

impl Ranking {
    fn new(all: u32, runs: &[Run]) -> Self {
        let fit = |set: u32| {
            let (with, without) = (count(runs, |it| contains(it, set)), count(runs, |it| !contains(it, set)));
            if set == 0 {
                Fit::same(with).ln_likelihood + EMPTY_WEIGHT.ln()
            } else {
                Fit::different(without, with).ln_likelihood
            }
        };
        // Among equal sets, the larger number wins. So a fault stays until a run has failed without it.
        let best_of =
            |sets: &BTreeSet<u32>| sets.iter().map(|set| (fit(*set), *set)).max_by(|a, b| a.0.total_cmp(&b.0));
        let mut sets: BTreeSet<u32> = runs.iter().map(|run| run.candidate).chain([0, all]).collect();
        let best = best_of(&sets).map_or(all, |(_, set)| set);
        sets.extend(faults_in(all).map(|fault| best ^ fault).filter(|_| best != 0));
        sets.remove(&best);
        let logarithms: Vec<f64> = [best].iter().chain(&sets).map(|set| fit(*set)).collect();
        Self { best, rival: best_of(&sets).map_or(all, |(_, set)| set), probability: normalize(&logarithms)[0] }
    }
}

/// Returns the state of a search among a number of faults, from 1 to 32.
pub fn reduce(faults: u32, runs: &[Run], confidence: f64) -> Reduction {
    let all = u32::MAX >> (u32::BITS - faults.clamp(1, u32::BITS));
    let Ranking { best, rival, probability } = Ranking::new(all, runs);
    let (with, without) = (count(runs, |set| contains(set, best)), count(runs, |set| !contains(set, best)));
    let has_failed = runs.iter().any(|run| run.has_failed);
    let less_tested = |sets: [u32; 2]| sets.into_iter().min_by_key(|set| count(runs, |it| it == *set).runs());
    let next = if count(runs, |set| set == 0).runs() == 0 {
        Some(0)
    } else if probability >= confidence {
        let smaller = faults_in(best).map(|fault| best ^ fault);
        let sides: Vec<u32> = [best].into_iter().chain(smaller).chain((best == 0).then_some(all)).collect();
        find_unconfirmed(runs, &sides, |earlier| {
            let ranking = Ranking::new(all, earlier);
            ranking.best == best && ranking.probability >= confidence
        })
    } else if !has_failed {
        Some(all)
    } else if best == 0 || rival == 0 {
        less_tested([best | rival, 0])
    } else {
        Some(if with.failed < MIN_FAILURES || contains(rival, best) { best } else { rival })
    };
    Reduction { failing: has_failed.then_some(best), next, probability, with, without }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `fails` gets the set and the earlier runs.
    fn search(faults: u32, fails: impl Fn(u32, &[Run]) -> bool) -> (Reduction, Vec<Run>) {
        let mut runs = Vec::new();
        loop {
            let state = reduce(faults, &runs, 0.95);
            let Some(candidate) = state.next else { return (state, runs) };
            runs.push(Run { candidate, has_failed: fails(candidate, &runs) });
            assert!(runs.len() <= 200, "{runs:?}");
        }
    }

    #[test]
    fn each_needed_set_is_found() {
        for needed in 0..32 {
            assert_eq!(search(5, |set, _| contains(set, needed)).0.failing, Some(needed));
        }
        assert_eq!(search(32, |set, _| set >> 31 == 1).0.failing, Some(1 << 31));
    }

    #[test]
    fn one_of_two_sufficient_faults_is_found() {
        assert!(matches!(search(3, |set, _| set & 0b101 != 0).0.failing, Some(0b100 | 0b001)));
    }

    #[test]
    fn one_stray_result_does_not_change_answer() {
        for (needed, stray) in [0b011, 0b101, 0b110].into_iter().flat_map(|it| (0..20).map(move |stray| (it, stray))) {
            let (state, runs) = search(3, |set, runs| contains(set, needed) != (runs.len() == stray));
            assert_eq!(state.failing, Some(needed), "{runs:?}");
        }
    }

    #[test]
    fn answer_is_confirmed_with_and_without_each_of_its_faults() {
        let (_, runs) = search(3, |set, _| contains(set, 0b011));
        assert_eq!(runs[runs.len() - 3..].iter().map(|run| run.candidate).collect::<Vec<_>>(), [0b011, 0b010, 0b001]);
    }

    #[test]
    fn search_without_failure_ends() {
        let (state, runs) = search(4, |_, _| false);
        assert!(state.failing.is_none() && runs.len() <= 30, "{}", runs.len());
    }
}
