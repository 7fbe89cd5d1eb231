//! Smallest set of faults that causes a failure. One fault at a time is removed, and stays removed if the failure still occurs.
//!
//! A set is a number with one bit for each fault. The method assumes that more faults never prevent the failure.

use statrs::function::beta::ln_beta;

use super::Trials;

/// Number of failures that give a first estimate of the failure rate.
const MIN_FAILURES: u32 = 3;
/// Lowest failure rate that is not mistaken for no failure.
const MIN_RATE: f64 = 0.05;

/// State of the search after the runs so far.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reduction {
    /// Smallest set that is known to fail. `None` if no set has failed.
    pub failing: Option<u32>,
    /// Set to test next. `None` if the search is complete.
    pub next: Option<u32>,
    /// Lower bound of the probability that the failure needs each fault in `failing`. Zero until the search is complete.
    pub probability: f64,
    /// Cycles of the sets that contain a failing one.
    pub with: Trials,
    /// Cycles of all other sets.
    pub without: Trials,
}

/// Returns the state of a search among `count` faults, from 1 to 32. `runs` has the set and the cycles of each run.
pub fn reduce(count: u32, runs: &[(u32, Trials)], confidence: f64) -> Reduction {
    let all = u32::MAX >> (u32::BITS - count.clamp(1, u32::BITS));
    let contains = |set: u32, part: u32| set & part == part;
    let fails = |set: u32| runs.iter().any(|(part, trials)| trials.failed > 0 && contains(set, *part));
    let sum = |is_included: &dyn Fn(u32) -> bool| runs.iter().filter(|it| is_included(it.0)).map(|it| it.1).sum();
    let (with, without): (Trials, Trials) = (sum(&fails), sum(&|set| !fails(set)));
    let state = |failing, next, probability| Reduction { failing, next, probability, with, without };
    if runs.is_empty() {
        return state(None, Some(0), 0.0);
    }
    if with.failed == 0 {
        let missed = (1.0 - MIN_RATE).powf(sum(&|set| set == all).clean.into());
        return state(None, (missed > 1.0 - confidence).then_some(all), 0.0);
    }
    if fails(0) {
        return state(Some(0), None, 1.0);
    }
    if with.failed < MIN_FAILURES {
        return state(Some(all), Some(all), 0.0);
    }
    let (mut failing, mut risk) = (all, 0.0);
    for fault in (0..count).map(|index| 1 << index) {
        let rest = failing & !fault;
        if fails(rest) {
            failing = rest;
            continue;
        }
        let missed = chance_of_no_failure(with, sum(&|set| contains(set, rest) && !fails(set)).clean);
        if missed > (1.0 - confidence) / f64::from(count) {
            return state(Some(failing), Some(rest), 0.0);
        }
        risk += missed;
    }
    state(Some(failing), None, 1.0 - risk)
}

/// Returns the chance of a number of clean cycles in a row at the rate of `seen`, which is itself uncertain.
fn chance_of_no_failure(seen: Trials, cycles: u32) -> f64 {
    let (failed, clean) = (f64::from(seen.failed) + 1.0, f64::from(seen.clean) + 1.0);
    (ln_beta(failed, clean + f64::from(cycles)) - ln_beta(failed, clean)).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn search(count: u32, fails: impl Fn(u32) -> bool) -> (Reduction, usize) {
        let mut runs = Vec::new();
        loop {
            let state = reduce(count, &runs, 0.95);
            let Some(set) = state.next else { return (state, runs.len()) };
            runs.push((set, if fails(set) { Trials { clean: 0, failed: 1 } } else { Trials { clean: 5, failed: 0 } }));
        }
    }

    #[test]
    fn each_needed_set_is_found() {
        for needed in 0..32 {
            assert_eq!(search(5, |set| set & needed == needed).0.failing, Some(needed));
        }
        assert_eq!(search(32, |set| set >> 31 == 1).0.failing, Some(1 << 31));
    }

    #[test]
    fn one_of_two_sufficient_faults_is_found() {
        assert_eq!(search(3, |set| set & 0b101 != 0).0.failing, Some(0b100));
    }

    #[test]
    fn search_without_failure_ends_after_sixty_cycles_with_all_faults() {
        let (state, runs) = search(4, |_| false);
        assert_eq!((state.failing, runs), (None, 1 + 12));
    }
}
