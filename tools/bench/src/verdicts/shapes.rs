//! Rates for large effects of many shapes, and for healthy runs that resemble them. Each rate is that of the worst shape, pooled over the
//! kinds of noise and the lengths of runs.

use fastrand::Rng;
use soak_analysis::{Baseline, Change, Series, Subject, Thresholds, Verdict, compare, growth, worst_growth};

use super::{CONFIDENCE, at_most, normal, pod_series, samples};
use crate::results::{Results, number};

/// Standard deviations of the noise, as shares of the value.
const NOISES: [f64; 3] = [0.05, 0.1, 0.25];
const CYCLES: [usize; 3] = [20, 50, 100];
/// Number of samples of a pod: one per minute for eight hours.
const POD_SAMPLES: usize = 480;
/// Number of simulated runs for each shape, noise, distribution and length.
const RUNS: u64 = 100;
/// Standard deviation of the means of equal runs.
const NIGHTS: f64 = 0.03;

/// Name of a shape, and its level by the index of a sample and the number of samples.
type Shape = (&'static str, fn(f64, f64) -> f64);

/// Leaks that double the memory, last for at least ten samples and a tenth of the run, and still grow at the end.
const LEAKS: [Shape; 6] = [
    ("line", |at, all| 1.0 + at / (all - 1.0)),
    ("curve", |at, all| (at / (all - 1.0)).exp2()),
    ("second half", |at, all| 1.0 + ramp(at, all, all / 2.0)),
    ("last tenth", |at, all| 1.0 + ramp(at, all, (all / 10.0).max(10.0))),
    ("late and tenfold", |at, all| 1.0 + 9.0 * ramp(at, all, (0.15 * all).max(10.0))),
    ("after a warm-up", |at, all| (0.5 + 4.0 * at / all).min(1.0) + ramp(at, all, 0.875 * all)),
];
const SHORTEST_LEAK: Shape = ("last ten samples", |at, all| 1.0 + ramp(at, all, 10.0));
const HEALTHY: [Shape; 4] = [
    ("constant", |_, _| 1.0),
    ("garbage collector", |at, _| 1.0 + 0.3 * (at / 7.3).fract()),
    ("cache", |at, all| (0.5 + 2.0 * at / all).min(1.0)),
    ("slow cache", |at, all| 1.0 - 0.5 * (-6.0 * at / all).exp()),
];
const SMALL_STEP: Shape = ("step", |at, all| if at < 0.625 * all { 1.0 } else { 1.1 });
/// Runs whose mean is 50 % higher.
const SLOWDOWNS: [Shape; 5] = [
    ("all cycles", |_, _| 1.5),
    ("rising", |at, all| 1.0 + at / (all - 1.0)),
    ("second half", |at, all| if at < all / 2.0 { 1.0 } else { 2.0 }),
    ("last tenth", |at, all| if at < 0.9 * all { 1.0 } else { 6.0 }),
    ("every fifth cycle", |at, _| if at % 5.0 < 4.0 { 1.0 } else { 3.5 }),
];
/// Run whose mean is 50 % higher, which proves nothing. It must not count as the same either.
const ONE_STALL: Shape = ("one stall", |at, all| if (at - all / 2.0).abs() < 0.5 { 1.0 + all / 2.0 } else { 1.0 });
const CONSTANT: Shape = HEALTHY[0];

/// Rises from 0 to 1 over the last `length` samples.
fn ramp(at: f64, all: f64, length: f64) -> f64 {
    ((at + 1.0 - (all - length)) / length).max(0.0)
}

/// Conditions of a simulated run.
#[derive(Clone, Copy)]
struct Case {
    shape: Shape,
    noise: f64,
    is_bimodal: bool,
    count: usize,
}

impl Case {
    /// Returns the values of a run whose mean varies by `nights`. The noise is log-normal, or has two modes.
    fn values(self, rng: &mut Rng, nights: f64) -> Vec<f64> {
        let night = 1.0 + nights * normal(rng);
        let mut noise = || {
            if self.is_bimodal {
                // A fifth of the values has the higher mode. The modes have 90 % of the variance.
                let mode = if rng.f64() < 0.2 { 2.0 } else { -0.5 };
                1.0 + self.noise * (0.9_f64.sqrt() * mode + 0.1_f64.sqrt() * normal(rng))
            } else {
                (self.noise * normal(rng) - self.noise * self.noise / 2.0).exp()
            }
        };
        (0..self.count).map(|at| 200.0 * night * (self.shape.1)(number(at), number(self.count)) * noise()).collect()
    }

    /// Returns the verdict of a check of the growth with `max: 0`.
    fn judge_growth(self, rng: &mut Rng) -> Option<Verdict> {
        let values = self.values(rng, 0.0);
        let series =
            if self.count == POD_SAMPLES { pod_series(rng.i64(0..64), &values) } else { samples(&values).series };
        growth(&series, at_most(0.0)).map(|it| it.verdict)
    }

    /// Returns the result of a comparison with earlier runs of a constant shape, and the verdict of a check with `max: 10%`.
    fn judge_change(self, rng: &mut Rng, runs: usize, nights: f64) -> (Change, Option<Verdict>) {
        let before: Vec<Vec<f64>> = (0..runs).map(|_| Self { shape: CONSTANT, ..self }.values(rng, nights)).collect();
        let after = self.values(rng, nights);
        let compared = compare(&[(before.iter().map(Vec::as_slice).collect(), &after)], &Thresholds::default());
        (compared[0].change, check_change(&before, &after))
    }
}

pub(super) fn check_change(before: &[Vec<f64>], after: &[f64]) -> Option<Verdict> {
    let before: Vec<_> = before.iter().map(|run| samples(run)).collect();
    let means: Vec<_> = before.iter().map(|run| (run.sum() / number(run.count()), run.count())).collect();
    let width = before.iter().filter_map(|run| Some(run.max()? - run.min()?)).reduce(f64::max);
    let change = samples(after).change(Baseline { means: &means, width }, CONFIDENCE);
    change.map(|it| it.compare(at_most(0.1).range, false))
}

/// Returns the highest rate of an event among the shapes, and prints the rate of each shape.
fn highest(shapes: &[Shape], noises: &[f64], counts: &[usize], event: impl Fn(Case, &mut Rng) -> bool) -> f64 {
    let rate = |&shape: &Shape| {
        let mut cases = Vec::new();
        for &noise in noises {
            for &count in counts {
                cases.extend([false, true].map(|is_bimodal| Case { shape, noise, is_bimodal, count }));
            }
        }
        let runs = (RUNS * 18).div_ceil(cases.len() as u64);
        let seeded = cases.iter().flat_map(|case| (0..runs).map(move |_| *case)).zip(0..);
        let events = seeded.filter(|(case, seed)| event(*case, &mut Rng::with_seed(*seed))).count();
        let rate = number(events) / number(runs) / number(cases.len());
        eprintln!("    {}: {rate:.4}", shape.0);
        rate
    };
    shapes.iter().map(rate).fold(0.0, f64::max)
}

/// Measures the rates.
pub(super) fn measure(results: &mut Results) {
    use Verdict::{Failed, Inconclusive, Passed};
    let lengths = [CYCLES[0], CYCLES[1], CYCLES[2], POD_SAMPLES];
    let growth_is = |shapes: &[Shape], is_meant: fn(Option<Verdict>) -> bool| {
        highest(shapes, &NOISES, &lengths, |case, rng| is_meant(case.judge_growth(rng)))
    };
    let restarted = |is_meant: fn(Option<Verdict>) -> bool| {
        highest(&[("restart", LEAKS[0].1)], &NOISES, &[POD_SAMPLES], |case, rng| is_meant(judge_restart(case, rng)))
    };
    let (passes, does_not_fail) = (|it| it == Some(Passed), |it| it != Some(Failed));
    results.at_most("doubledLeakPassedRate", growth_is(&LEAKS, passes).max(restarted(passes)), 0.0);
    let shortest = highest(&[SHORTEST_LEAK], &NOISES, &[POD_SAMPLES], |case, rng| passes(case.judge_growth(rng)));
    results.at_most("shortestPodLeakPassedRate", shortest, 0.0);
    results.at_least(
        "doubledLeakFailedRate",
        1.0 - growth_is(&LEAKS, does_not_fail).max(restarted(does_not_fail)),
        0.95,
    );
    let replaced = |is_meant: fn(Option<Verdict>) -> bool| {
        let young: Shape = ("replaced every hour", |at, _| 1.0 - 0.5 * (-(at % 60.0) / 12.0).exp());
        highest(&[young], &NOISES, &[POD_SAMPLES], |case, rng| is_meant(judge_replaced(case, rng)))
    };
    let (fails, does_not_pass) = (|it| it == Some(Failed), |it| it != Some(Passed));
    results.at_most("healthyPodFailedRate", growth_is(&HEALTHY, fails), 0.1);
    results.at_least("healthyPodPassedRate", 1.0 - growth_is(&HEALTHY, does_not_pass), 0.8);
    results.at_most("replacedPodsFailedRate", replaced(fails), 0.1);
    results.at_least("replacedPodsPassedRate", 1.0 - replaced(does_not_pass), 0.8);
    results.at_most("smallStepFailedRate", growth_is(&[SMALL_STEP], fails), 0.1);

    let hidden = highest(&[&SLOWDOWNS[..], &[ONE_STALL]].concat(), &NOISES, &CYCLES, |case, rng| {
        matches!(case.judge_change(rng, 1, NIGHTS), (Change::Same, _) | (_, Some(Passed)))
    });
    results.at_most("largeSlowdownSameRate", hidden, 0.01);
    let missed = highest(&SLOWDOWNS, &NOISES, &[50], |case, rng| case.judge_change(rng, 1, NIGHTS).0 != Change::Higher);
    results.at_least("largeSlowdownFoundRate", 1.0 - missed, 0.9);
    let missed = highest(&SLOWDOWNS, &NOISES, &[50], |case, rng| case.judge_change(rng, 1, NIGHTS).1 != Some(Failed));
    results.at_least("largeSlowdownFailedRate", 1.0 - missed, 0.9);
    for (name, runs, nights, goal) in
        [("", 1, NIGHTS, 0.05), ("Of7", 7, NIGHTS, 0.05), ("NightsOf8Percent", 7, 0.08, 0.1)]
    {
        let differs = |case: Case, rng: &mut Rng| {
            matches!(case.judge_change(rng, runs, nights).0, Change::Higher | Change::Lower)
        };
        results.at_most(&format!("equalRunsDifferRate{name}"), highest(&[CONSTANT], &NOISES, &CYCLES, differs), goal);
    }
    for (name, noise, count, goal) in [("", 0.1, 20, 0.05), ("Noisy", 0.25, 50, 0.1)] {
        let rate =
            highest(&[CONSTANT], &[noise], &[count], |case, rng| judge_fortnight(case, rng) == Some(Inconclusive));
        results.at_most(&format!("healthyNightInconclusiveRate{name}"), rate, goal);
    }
}

/// Returns the verdict on a pod whose container leaks for three quarters of the run, restarts, and leaks again.
fn judge_restart(case: Case, rng: &mut Rng) -> Option<Verdict> {
    let (life, start) = (Case { count: case.count * 3 / 4, ..case }, rng.i64(0..64));
    let memory = [life.values(rng, 0.0), life.values(rng, 0.0)].concat();
    let restarts: Vec<f64> = (0..case.count).map(|at| number(at / life.count)).collect();
    let (memory, restarts) = (pod_series(start, &memory[..case.count]), pod_series(start, &restarts));
    worst_growth(&[Subject { samples: &memory, restarts: Some(&restarts), memory: None }], at_most(0.0))
        .map(|it| it.growth.verdict)
}

/// Returns the verdict on pods that live for an hour. The run ends at any age of the last one.
fn judge_replaced(case: Case, rng: &mut Rng) -> Option<Verdict> {
    let memory = Case { count: case.count - rng.usize(..60), ..case }.values(rng, 0.0);
    let pods: Vec<Series> = (0..).zip(memory.chunks(60)).map(|(hour, life)| pod_series(hour * 60, life)).collect();
    let subjects: Vec<_> = pods.iter().map(|samples| Subject { samples, restarts: None, memory: None }).collect();
    worst_growth(&subjects, at_most(0.0)).map(|it| it.growth.verdict)
}

/// Returns the verdict on any night of the first two weeks of a schedule with `lastRuns: 7`, except the first one.
fn judge_fortnight(case: Case, rng: &mut Rng) -> Option<Verdict> {
    let (mut baseline, mut verdict) = (vec![case.values(rng, NIGHTS)], None);
    for _ in 0..rng.usize(1..14) {
        let night = case.values(rng, NIGHTS);
        verdict = check_change(&baseline[baseline.len().saturating_sub(7)..], &night);
        baseline.extend((verdict == Some(Verdict::Passed)).then_some(night));
    }
    verdict
}
