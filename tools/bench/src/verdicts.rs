//! Benchmark `verdicts`: error rates of the statistics for simulated runs with correlated values and groups of failures.

mod shapes;
mod stalls;

use std::{path::Path, time::Instant};

use anyhow::Result;
use fastrand::Rng;
use soak_analysis::{
    Baseline, Changes, Direction, Goal, Interval, Measurement, Range, Samples, Search, Series, Sketch, Thresholds,
    Verdict, anytime_verdict, associations, change_points, compare, drifts, growth, percentile, quantile_interval,
    success_interval, success_verdict,
};

use crate::results::{Results, number, rounded};

/// Mean and standard deviation of the values.
const MEAN: f64 = 100.0;
const NOISE: f64 = 5.0;
/// Significance of all tests.
const SIGNIFICANCE: f64 = 0.05;
const CONFIDENCE: f64 = 0.95;
/// Number of simulated runs for each result.
const RUNS: u32 = 1_000;

/// Runs the benchmark with fixed seeds. The typical case has an autocorrelation of 0.5 and ten metrics. `data` is a file with real
/// durations.
pub fn measure(data: Option<&Path>) -> Result<Results> {
    let started = Instant::now();
    let mut results = Results::new("verdicts");
    stalls::measure(&mut results, data)?;
    results.at_most("driftFalseAlarmRate", drift_alarms(10, |rng| noise(rng, 200, 0.5)), 0.05);
    results.at_most("comparisonFalseAlarmRate", comparison_alarms(10, 0.5, 0.0, 1), 0.05);
    results.at_most("changePointFalseAlarmRate", change_point_alarms(10, |rng| noise(rng, 100, 0.5)), 0.1);
    results.at_least("slowdownFoundRate", slowdown_found(0.15, 0.0, 1), 0.95);
    results.at_least("leakFoundRate", share(|rng| drifting(&[leak(rng)], SIGNIFICANCE)), 0.95);
    let rates = [0.9, 0.95, 0.99];
    let wrong = rates.map(|rate| wrong_verdicts(rate, 3, false).max(wrong_verdicts(rate, 3, true)));
    results.at_most("wrongVerdictRate", largest(&wrong), 0.05);
    let success_rate = -largest(&rates.map(|rate| -success_rate_coverage(rate)));
    let percentiles = [0.5, 0.95, 0.99].map(|q| (q, percentile_coverage(q)));
    results.at_least("coverage", percentiles.iter().fold(success_rate, |worst, (_, it)| worst.min(*it)), 0.9);

    results.at_least("successRateCoverage", success_rate, 0.93);
    for (q, coverage) in percentiles {
        results.at_least(&format!("p{}Coverage", q * 100.0), coverage, 0.9);
    }
    results.at_most("wronglyFailedRate", wrongly_failed(), 0.025);
    results.at_most("hourFalseAlarmRate", share(|rng| depends_on_hour(rng, SIGNIFICANCE)), 0.05);
    for (name, goal, correlation) in [("White", 0.05, 0.0), ("Ar05", 0.05, 0.5), ("Ar09", 0.1, 0.9)] {
        let alarms = drift_alarms(1, |rng| noise(rng, 200, correlation));
        results.at_most(&format!("driftFalseAlarmRate{name}"), alarms, goal);
    }
    results.record("driftFalseAlarmRateAr099", drift_alarms(1, |rng| noise(rng, 200, 0.99)));
    results.at_most("driftFalseAlarmRateWarmUp", drift_alarms(1, warm_up), 0.1);
    results.at_most("driftFalseAlarmRateDayAndNight", drift_alarms(1, day_and_night), 0.1);
    results.at_most("driftFalseAlarmRate16Monitors", drift_alarms(16, |rng| noise(rng, 200, 0.0)), 0.05);
    for (name, correlation, nights, runs) in
        [("White", 0.0, 0.0, 1), ("Ar05", 0.5, 0.0, 1), ("Nights", 0.0, 0.03, 1), ("NightsOf7", 0.0, 0.03, 7)]
    {
        for metrics in [1, 10, 50] {
            let alarms = comparison_alarms(metrics, correlation, nights, runs);
            results.at_most(&format!("comparisonFalseAlarmRate{name}{metrics}"), alarms, 0.05);
        }
    }
    for (name, slowdown, nights, runs) in [
        ("20Percent", 0.2, 0.0, 1),
        ("15PercentOf7", 0.15, 0.0, 7),
        ("20PercentNights", 0.2, 0.03, 1),
        ("20PercentNightsOf7", 0.2, 0.03, 7),
    ] {
        results.record(&format!("slowdownFoundRate{name}"), rounded(slowdown_found(slowdown, nights, runs)));
    }
    results.at_most("changePointFalseAlarmRateWhite", change_point_alarms(1, |rng| noise(rng, 100, 0.0)), 0.05);
    results.at_most("changePointFalseAlarmRateAr05", change_point_alarms(1, |rng| noise(rng, 100, 0.5)), 0.1);
    results.at_least("secondChangeFoundRate", second_change_found(), 0.95);
    results.at_most("changePointMilliseconds", change_point_milliseconds(), 26.0);
    results.at_most("reportFalseAlarmRate", report_alarms(), 0.05);
    measure_checks(&mut results);
    shapes::measure(&mut results);
    results.record("wall_seconds", rounded(started.elapsed().as_secs_f64()));
    Ok(results)
}

/// Measures `criteria.checks`, whose statistics are computed from the limited data in the status.
fn measure_checks(results: &mut Results) {
    let verdict = |measured: Option<Measurement>, max: f64| measured.map(|it| it.compare(at_most(max).range, false));
    let grows = |values: &[f64]| growth(&samples(values).series, at_most(0.0)).map(|it| it.verdict);
    let (failed, inconclusive) = (Some(Verdict::Failed), Some(Verdict::Inconclusive));
    for (name, goal, correlation) in [("Ar05", 0.05, 0.5), ("Ar09", 0.1, 0.9)] {
        let rate = |expected| share(|rng| grows(&noise(rng, 200, correlation)) == expected);
        results.at_most(&format!("checkGrowthFalseAlarmRate{name}"), rate(failed), goal);
        results.record(&format!("checkGrowthInconclusiveRate{name}"), rate(inconclusive));
    }
    let rising = |rng: &mut Rng| warm_up(rng).iter().map(|value| 2.0 * MEAN - value).collect::<Vec<_>>();
    results.at_most("checkGrowthFalseAlarmRateWarmUp", share(|rng| grows(&rising(rng)) == failed), 0.1);
    results.at_least("checkLeakFoundRate", share(|rng| grows(&leak(rng)) == failed), 0.95);
    let grows_in_pod = |values: &[f64]| growth(&pod_series(0, values), at_most(0.0)).map(|it| it.verdict) == failed;
    results.at_most("checkPodGrowthFalseAlarmRateAr09", share(|rng| grows_in_pod(&noise(rng, 200, 0.9))), 0.1);
    results.record("checkPodLeakFoundRate", share(|rng| grows_in_pod(&leak(rng))));
    for percent in [0_u8, 10, 15, 25] {
        let change = |rng: &mut Rng| {
            let earlier = [0; 7].map(|_| (night(rng, 0.5, 0.03, 0.0).iter().sum::<f64>() / 50.0, 50));
            verdict(
                samples(&night(rng, 0.5, 0.03, f64::from(percent) / 100.0))
                    .change(Baseline { means: &earlier, width: None }, CONFIDENCE),
                0.1,
            )
        };
        results.record(&format!("checkChange{percent}FailedRate"), share(|rng| change(rng) == failed));
        results.record(&format!("checkChange{percent}InconclusiveRate"), share(|rng| change(rng) == inconclusive));
    }
    let contains = |it: Option<Measurement>, truth: f64| it.is_some_and(|it| (it.low..=it.high).contains(&truth));
    let correlated = |rng: &mut Rng| samples(&noise(rng, 1_000, 0.9));
    results.at_least("checkMeanCoverage", share(|rng| contains(correlated(rng).mean(CONFIDENCE), MEAN)), 0.9);
    for (q, deviations) in [(0.5, 0.0), (0.95, 1.645), (0.99, 2.326)] {
        let coverage = share(|rng| contains(correlated(rng).quantile(q, CONFIDENCE), MEAN + deviations * NOISE));
        results.at_least(&format!("checkP{}Coverage", q * 100.0), coverage, 0.9);
    }
    for group in [3, 20] {
        let failures =
            |rng: &mut Rng| outcomes(rng, 3_000, 0.95, group).iter().map(|ok| f64::from(!ok)).collect::<Vec<_>>();
        let coverage = share(|rng| contains(samples(&failures(rng)).share(CONFIDENCE), 0.05));
        results.at_least(&format!("checkFailureRateCoverageGroupsOf{group}"), coverage, 0.9);
    }
}

fn at_most(max: f64) -> Goal {
    Goal { range: Range { min: f64::NEG_INFINITY, max }, confidence: CONFIDENCE, needs_proof: false }
}

/// Returns values as the status keeps them for a pod, with one value per minute from the minute `start` on.
fn pod_series(start: i64, values: &[f64]) -> Series {
    let mut series = Series::new(24, 60_000);
    (start..).zip(values).for_each(|(minute, value)| _ = series.record(minute * 60_000, *value));
    series
}

/// Returns values as a check collects them, with one value per minute.
fn samples(values: &[f64]) -> Samples {
    let mut samples = Samples::default();
    (0..).zip(values).for_each(|(minute, value)| samples.record(minute * 60_000, &Sketch::of(*value)));
    samples
}

/// Returns how often a report with all five analyses has any false finding.
fn report_alarms() -> f64 {
    let significance = SIGNIFICANCE / 5.0;
    share(|rng| {
        [200, 24, 24].into_iter().any(|count| drifting(&[0; 10].map(|_| noise(rng, count, 0.5)), significance))
            || changed(rng, 10, 0.5, 0.03, 1, 0.0, significance)
            || depends_on_hour(rng, significance)
    })
}

fn largest(rates: &[f64]) -> f64 {
    rates.iter().copied().fold(f64::NEG_INFINITY, f64::max)
}

/// Returns the share of simulated runs for which `event` returns true.
fn share(mut event: impl FnMut(&mut Rng) -> bool) -> f64 {
    let count = (0..RUNS).filter(|run| event(&mut Rng::with_seed(u64::from(*run)))).count();
    number(count) / f64::from(RUNS)
}

fn normal(rng: &mut Rng) -> f64 {
    (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (std::f64::consts::TAU * rng.f64()).cos()
}

/// Returns values that have the given correlation with the previous value.
fn noise(rng: &mut Rng, count: usize, correlation: f64) -> Vec<f64> {
    let mut value = normal(rng);
    let mut next = || {
        value = correlation * value + (1.0 - correlation * correlation).sqrt() * normal(rng);
        MEAN + NOISE * value
    };
    (0..count).map(|_| next()).collect()
}

/// Adds a number that depends on the position, from 0 to 1.
fn with(mut values: Vec<f64>, add: impl Fn(f64) -> f64) -> Vec<f64> {
    let last = number(values.len() - 1);
    for (index, value) in values.iter_mut().enumerate() {
        *value += add(number(index) / last);
    }
    values
}

/// The first 30 of 50 values fall from 120 to 100.
fn warm_up(rng: &mut Rng) -> Vec<f64> {
    with(noise(rng, 50, 0.0), |position| (0.6 - position).max(0.0) / 0.6 * 20.0)
}

/// One day that starts at any hour.
fn day_and_night(rng: &mut Rng) -> Vec<f64> {
    let start = rng.f64();
    with(noise(rng, 200, 0.0), |position| 10.0 * (std::f64::consts::TAU * (position + start)).sin())
}

/// Returns whether any of the metrics drifts.
fn drifting(metrics: &[Vec<f64>], significance: f64) -> bool {
    let times: Vec<f64> = (0_u32..).map(f64::from).take(metrics[0].len()).collect();
    let metrics: Vec<(&[f64], &[f64])> = metrics.iter().map(|values| (times.as_slice(), values.as_slice())).collect();
    let found = drifts(&metrics, significance);
    found.iter().any(|drift| matches!(drift.direction, Direction::Rising | Direction::Falling))
}

fn drift_alarms(metrics: usize, values: impl Fn(&mut Rng) -> Vec<f64>) -> f64 {
    share(|rng| drifting(&(0..metrics).map(|_| values(rng)).collect::<Vec<_>>(), SIGNIFICANCE))
}

/// Returns 1,000 samples of memory that grows by 5 %, in whole numbers.
fn leak(rng: &mut Rng) -> Vec<f64> {
    with(noise(rng, 1_000, 0.0), |position| 0.05 * MEAN * position).into_iter().map(f64::round).collect()
}

/// Returns the 50 values of a run. The means of such runs vary by `nights`.
fn night(rng: &mut Rng, correlation: f64, nights: f64, slowdown: f64) -> Vec<f64> {
    let factor = (1.0 + slowdown) * (1.0 + nights * normal(rng));
    noise(rng, 50, correlation).into_iter().map(|value| value * factor).collect()
}

/// Returns whether any of the metrics of a run changed. The first one is slower by a share. Runs have 50 cycles, and
/// their means vary by `nights`.
fn changed(
    rng: &mut Rng,
    metrics: usize,
    correlation: f64,
    nights: f64,
    runs: usize,
    slowdown: f64,
    significance: f64,
) -> bool {
    let run = |rng: &mut Rng, slowdown: f64| night(rng, correlation, nights, slowdown);
    let samples: Vec<(Vec<Vec<f64>>, Vec<f64>)> = (0..metrics)
        .map(|metric| {
            let before = (0..runs).map(|_| run(rng, 0.0)).collect();
            (before, run(rng, if metric == 0 { slowdown } else { 0.0 }))
        })
        .collect();
    let metrics: Vec<(Vec<&[f64]>, &[f64])> =
        samples.iter().map(|(before, after)| (before.iter().map(Vec::as_slice).collect(), after.as_slice())).collect();
    let found = compare(&metrics, &Thresholds { significance, ..Thresholds::default() });
    let changed = |change| matches!(change, soak_analysis::Change::Higher | soak_analysis::Change::Lower);
    if slowdown > 0.0 { changed(found[0].change) } else { found.iter().any(|metric| changed(metric.change)) }
}

fn comparison_alarms(metrics: usize, correlation: f64, nights: f64, runs: usize) -> f64 {
    share(|rng| changed(rng, metrics, correlation, nights, runs, 0.0, SIGNIFICANCE))
}

/// Returns how often a slowdown is found in one of ten metrics.
fn slowdown_found(slowdown: f64, nights: f64, runs: usize) -> f64 {
    share(|rng| changed(rng, 10, 0.5, nights, runs, slowdown, SIGNIFICANCE))
}

/// Returns whether each cycle succeeded. Failures come in groups.
fn outcomes(rng: &mut Rng, count: usize, rate: f64, group: usize) -> Vec<bool> {
    // The first group can have started before the first cycle.
    let start = rng.usize(..group);
    let mut succeeds = rng.f64() < rate;
    (0..count)
        .map(|cycle| {
            if (cycle + start).is_multiple_of(group) {
                succeeds = rng.f64() < rate;
            }
            succeeds
        })
        .collect()
}

fn successes(outcomes: &[bool]) -> u64 {
    outcomes.iter().map(|succeeded| u64::from(*succeeded)).sum()
}

/// Returns the share of runs with a definite verdict although the true rate equals the required rate. `sequential` checks the verdict after
/// each of the 500 cycles.
fn wrong_verdicts(rate: f64, group: usize, sequential: bool) -> f64 {
    share(|rng| {
        let outcomes = outcomes(rng, 500, rate, group);
        if !sequential {
            return success_verdict(successes(&outcomes), 500, rate, CONFIDENCE) != Verdict::Inconclusive;
        }
        let mut count = 0;
        (1..).zip(&outcomes).any(|(cycles, succeeded)| {
            count += u64::from(*succeeded);
            anytime_verdict(count, cycles, rate, CONFIDENCE) != Verdict::Inconclusive
        })
    })
}

fn wrongly_failed() -> f64 {
    share(|rng| success_verdict(successes(&outcomes(rng, 100, 0.99, 1)), 100, 0.99, CONFIDENCE) == Verdict::Failed)
}

fn success_rate_coverage(rate: f64) -> f64 {
    share(|rng| {
        let successes = successes(&outcomes(rng, 100, rate, 3));
        success_interval(successes, 100, CONFIDENCE).is_some_and(|Interval { low, high }| low <= rate && rate <= high)
    })
}

fn percentile_coverage(q: f64) -> f64 {
    // The true percentile of the noise, from many independent values.
    let mut all = noise(&mut Rng::with_seed(1), 1_000_000, 0.0);
    all.sort_unstable_by(f64::total_cmp);
    let truth = percentile(&all, q).unwrap_or_default();
    share(|rng| {
        let values = noise(rng, 200, 0.9);
        let mut sorted = values.clone();
        sorted.sort_unstable_by(f64::total_cmp);
        let interval = quantile_interval(&values, &sorted, q, CONFIDENCE);
        interval.low.is_none_or(|low| low <= truth) && interval.high.is_none_or(|high| truth <= high)
    })
}

/// Returns whether the statistics wrongly find an hour with more failures, in ten days with a cycle every 20 minutes.
fn depends_on_hour(rng: &mut Rng, significance: f64) -> bool {
    let cycles: Vec<(usize, bool)> =
        outcomes(rng, 720, 0.95, 3).into_iter().enumerate().map(|(cycle, ok)| (cycle / 3 % 24, !ok)).collect();
    associations(&cycles).first().is_some_and(|worst| worst.adjusted <= significance)
}

fn changes(values: &[f64], metrics: usize) -> Vec<usize> {
    let search = Search { significance: SIGNIFICANCE / number(metrics), ..Search::default() };
    match change_points(values, &search) {
        Changes::InsufficientData => Vec::new(),
        Changes::Found(changes) => changes.iter().map(|change| change.index).collect(),
    }
}

fn change_point_alarms(metrics: usize, values: impl Fn(&mut Rng) -> Vec<f64>) -> f64 {
    share(|rng| (0..metrics).any(|_| !changes(&values(rng), metrics).is_empty()))
}

/// Returns how often the second change is found. The values rise by ten standard deviations after 30 of 90 runs, and by two after 60.
fn second_change_found() -> f64 {
    share(|rng| {
        let step = |position: f64, at: f64| f64::from(u8::from(position >= at));
        let values = with(noise(rng, 90, 0.0), |position| {
            NOISE * (10.0 * step(position, 30.0 / 89.0) + 2.0 * step(position, 60.0 / 89.0))
        });
        changes(&values, 1).iter().any(|index| (55..=65).contains(index))
    })
}

fn change_point_milliseconds() -> f64 {
    let values = with(noise(&mut Rng::with_seed(1), 1_000, 0.5), |position| if position < 0.5 { 0.0 } else { 20.0 });
    // The shortest time depends least on other processes.
    let milliseconds = (0..20).map(|_| {
        let started = Instant::now();
        std::hint::black_box(changes(&values, 1));
        started.elapsed().as_secs_f64() * 1_000.0
    });
    milliseconds.fold(f64::INFINITY, f64::min)
}
