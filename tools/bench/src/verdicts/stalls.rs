//! Rates for equal runs in which some cycles stall, simulated and optionally measured.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use soak_analysis::{Change, Thresholds, Verdict, compare, growth};

use super::{SIGNIFICANCE, at_most, drifting, largest, night, samples, shapes::check_change, share};
use crate::results::{Results, number};

/// Number of cycles of a short run.
const SHORT: usize = 10;
/// Factor by which a measured cycle with a stall exceeds the median.
const STALL: f64 = 2.0;

/// Values of a metric before and after.
type Pair = [Vec<f64>; 2];

/// Returns whether any metric differs.
fn differs(metrics: &[Pair]) -> bool {
    let metrics: Vec<_> = metrics.iter().map(|[before, after]| (vec![before.as_slice()], after.as_slice())).collect();
    compare(&metrics, &Thresholds::default()).iter().any(|it| matches!(it.change, Change::Higher | Change::Lower))
}

/// Returns a run of up to 50 cycles.
fn run(rng: &mut Rng, cycles: usize) -> Vec<f64> {
    night(rng, 0.0, 0.03, 0.0)[..cycles].to_vec()
}

/// Returns a run in which a number of random cycles takes longer by a factor.
fn with_stalls(rng: &mut Rng, cycles: usize, stalls: usize, factor: f64) -> Vec<f64> {
    let mut values = run(rng, cycles);
    rng.choose_multiple(0..cycles, stalls).into_iter().for_each(|cycle| values[cycle] *= factor);
    values
}

/// Returns a short run in which each cycle takes three times as long with a chance of 10 %.
fn stalling(rng: &mut Rng) -> Vec<f64> {
    let stalls = (0..SHORT).filter(|_| rng.f64() < 0.1).count();
    with_stalls(rng, SHORT, stalls, 3.0)
}

pub(super) fn measure(results: &mut Results, data: Option<&Path>) -> Result<()> {
    // Each of the four analyses counts: the comparison, the drift, and their checks.
    let rates = [(12, 2.0), (12, 6.0), (12, 100.0), (50, 6.0), (50, 100.0)].map(|(cycles, factor)| {
        let runs = |rng: &mut Rng| [run(rng, cycles), with_stalls(rng, cycles, 1, factor)];
        let is_found: [fn(Pair) -> bool; 4] = [
            |runs| differs(&[runs]),
            |[_, after]| drifting(&[after], SIGNIFICANCE),
            |[before, after]| check_change(&[before], &after) == Some(Verdict::Failed),
            |[_, after]| growth(&samples(&after).series, at_most(0.0)).is_some_and(|it| it.verdict == Verdict::Failed),
        ];
        largest(&is_found.map(|is_found| share(|rng| is_found(runs(rng)))))
    });
    results.at_most("oneSlowCycleFindingRate", largest(&rates), 0.1);
    let differ = share(|rng| differs(&[0; 5].map(|_| [stalling(rng), stalling(rng)])));
    results.at_most("stallingRunsDifferRate", differ, 0.1);
    results.at_most("stallingRunDriftRate", share(|rng| drifting(&[0; 5].map(|_| stalling(rng)), SIGNIFICANCE)), 0.05);
    results.at_least("slowTenthFoundRate", share(|rng| differs(&[[run(rng, 50), with_stalls(rng, 50, 5, 5.0)]])), 0.9);
    data.map_or(Ok(()), |path| measure_data(results, path))
}

/// Compares each ten values of each fork with the same ones of the next fork of its benchmark.
fn measure_data(results: &mut Results, path: &Path) -> Result<()> {
    let text = fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))?;
    let mut benchmarks = BTreeMap::<&str, Vec<Vec<f64>>>::new();
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty()) {
        let mut fields = line.split(',').map(str::trim);
        let name = fields.next().unwrap_or_default();
        let values = fields.skip(1).map(str::parse).collect::<Result<_, _>>();
        let problem = || format!("{}:{number}: must have the form BENCHMARK,FORK,VALUE,...", path.display());
        benchmarks.entry(name).or_default().push(values.with_context(problem)?);
    }
    let forks = benchmarks.values().flat_map(|forks| forks.windows(2));
    let pairs = forks.flat_map(|forks| forks[0].as_chunks::<SHORT>().0.iter().zip(forks[1].as_chunks::<SHORT>().0));
    let pairs: Vec<Pair> = pairs.map(|(before, after)| [before.to_vec(), after.to_vec()]).collect();
    ensure!(!pairs.is_empty(), "{} must have two forks of a benchmark with {SHORT} values", path.display());
    let rate =
        |pairs: &[Pair]| number(pairs.chunks(1).filter(|pair| differs(pair)).count()) / number(pairs.len().max(1));
    results.record("measuredPairs", pairs.len());
    results.at_most("measuredRunsDifferRate", rate(&pairs), 0.05);
    let drifts = pairs.iter().filter(|[_, after]| drifting(std::slice::from_ref(after), SIGNIFICANCE)).count();
    results.at_most("measuredRunDriftRate", number(drifts) / number(pairs.len()), 0.05);
    // The values are divided by the median of their benchmark.
    let has_one_stall = |pair: &Pair| pair.iter().flatten().filter(|value| **value >= STALL).count() == 1;
    let stalled: Vec<_> = pairs.into_iter().filter(has_one_stall).collect();
    results.record("measuredPairsWithStall", stalled.len());
    results.at_most("measuredRunsWithStallDifferRate", rate(&stalled), 0.1);
    Ok(())
}
