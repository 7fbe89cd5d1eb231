//! Large effects of any shape are found, and healthy runs that resemble them succeed.

use proptest::test_runner::RngSeed;

use super::*;
use Verdict::{Failed, Passed};

/// Name of a shape, and its level by the hour or by the cycle.
type Shape = (&'static str, fn(f64) -> f64);

const fn at_most(max: f64) -> Goal {
    Goal { range: Range { min: f64::NEG_INFINITY, max }, confidence: 0.95, needs_proof: false }
}

/// Returns a pod's samples as the status keeps them: one per minute, with a share of noise.
fn pod(minutes: std::ops::Range<i64>, seed: u64, share: f64, level: impl Fn(f64) -> f64) -> Series {
    let (mut series, noise) = (Series::new(24, 60_000), noise(&mut Rng::with_seed(seed), 480, |_| 0.0));
    // The position of the run within the time intervals varies.
    let offset = i64::try_from(seed * 7 % 32).unwrap();
    for (minute, noise) in minutes.zip(noise) {
        series.record((minute + offset) * 60_000, level(minute as f64 / 60.0) * (1.0 + share * noise));
    }
    series
}

/// Returns the growth of 20 runs of eight hours with 1 % of noise.
fn nights(level: fn(f64) -> f64, goal: Goal) -> impl Iterator<Item = Growth> {
    (0..20).map(move |seed| growth(&pod(0..480, seed, 0.01, level), goal).unwrap())
}

#[test]
fn leaks_of_any_shape_fail() {
    let leaks: [Shape; 6] = [
        ("late and tenfold", |hour| 200.0 + 1_540.0 * (hour - 6.8).max(0.0)),
        ("second half", |hour| 200.0 + 50.0 * (hour - 4.0).max(0.0)),
        ("doubles every 2 h", |hour| 200.0 * (hour / 2.0).exp2()),
        ("after a warm-up", |hour| 100.0 + 100.0 * hour.min(1.0) + 10.0 * hour),
        ("slows down", |hour| 100.0 + (60.0 * hour).powf(0.8)),
        ("large step at the end", |hour| if hour < 7.2 { 200.0 } else { 600.0 }),
    ];
    for ((name, level), max) in leaks.into_iter().flat_map(|leak| [(leak, 0.0), (leak, 5.0)]) {
        nights(level, at_most(max)).for_each(|it| assert_eq!(it.verdict, Failed, "{name}, {max}: {it:?}"));
        let falling = Goal { range: Range { min: -max, max: f64::INFINITY }, ..at_most(max) };
        assert_eq!(growth(&pod(0..480, 0, 0.01, |hour| -level(hour)), falling).unwrap().verdict, Failed, "{name}");
    }
    nights(leaks[3].1, at_most(5.0)).for_each(|it| assert!((it.per_hour.value - 10.0).abs() < 1.0, "{it:?}"));
}

#[test]
fn healthy_memory_succeeds() {
    let healthy: [(Shape, f64); 5] = [
        (("4 KiB per hour", |hour| 200.0 + hour / 256.0), 0.0),
        (("small step", |hour| if hour < 5.0 { 200.0 } else { 220.0 }), 0.0),
        (("garbage collector", |hour| 200.0 + 100.0 * (hour * 60.0 / 13.0).fract()), 5.0),
        (("cache", |hour| 100.0 + 50.0 * hour.min(4.0)), 5.0),
        (("slow cache", |hour| 400.0 - 200.0 * (-hour / 1.5).exp()), 5.0),
    ];
    for ((name, level), max) in healthy {
        nights(level, at_most(max)).for_each(|it| assert_eq!(it.verdict, Passed, "{name}: {it:?}"));
        assert_eq!(growth(&pod(0..480, 0, 0.0, level), at_most(max)).unwrap().verdict, Passed, "{name} without noise");
    }
}

#[test]
fn leak_of_last_ten_samples_never_succeeds() {
    let level = |hour: f64| 200.0 + 1_200.0 * (hour - 469.0 / 60.0).max(0.0);
    nights(level, at_most(5.0)).for_each(|it| assert_ne!(it.verdict, Passed, "{it:?}"));
}

/// Judges a container that restarts after each `period` hours. `level` is the level by its age.
fn with_restarts(seed: u64, period: f64, level: fn(f64) -> f64) -> Option<WorstGrowth> {
    let samples = pod(0..480, seed, 0.01, |hour| level(hour % period));
    let restarts = pod(0..480, seed, 0.0, |hour| (hour / period).floor());
    worst_growth(&[Subject { samples: &samples, restarts: Some(&restarts), memory: None }], at_most(5.0))
}

#[test]
fn restart_hides_no_leak() {
    for seed in 0..20 {
        for period in [3.0, 4.0, 6.0] {
            let found = with_restarts(seed, period, |age| 200.0 + 50.0 * age).unwrap();
            assert!(found.growth.verdict == Failed && (found.growth.per_hour.value - 50.0).abs() < 5.0, "{found:?}");
            assert_eq!(with_restarts(seed, period, |_| 200.0).unwrap().growth.verdict, Passed);
        }
        assert!(with_restarts(seed, 1.0, |age| 200.0 + 50.0 * age).is_none_or(|it| it.growth.verdict != Passed));
    }
}

#[test]
fn young_pods_can_warm_up_but_not_leak() {
    let hourly = |seed: u64, level: fn(f64) -> f64| {
        // The run ends while the last pod is young.
        let life = |hour: i64| {
            pod(60 * hour..(60 * hour + 60).min(440), seed + hour.unsigned_abs(), 0.01, |at| level(at % 1.0))
        };
        let pods: Vec<Series> = (0..8).map(life).collect();
        let subjects: Vec<_> = pods.iter().map(|samples| Subject { samples, restarts: None, memory: None }).collect();
        worst_growth(&subjects, at_most(5.0)).unwrap()
    };
    for seed in (0..160).step_by(8) {
        let found = hourly(seed, |age| 200.0 - 100.0 * (-5.0 * age).exp());
        assert_eq!(found.growth.verdict, Passed, "{found:?}");
        assert_eq!(hourly(seed, |age| 200.0 + 50.0 * age).growth.verdict, Failed);
    }
}

/// Returns 50 cycles of 9.5 to 10.5, changed by a function of the value and the number of the cycle.
fn cycles(change: impl Fn(f64, f64) -> f64) -> Vec<f64> {
    (1..=50).map(|cycle| change(9.5 + f64::from(cycle * 7 % 11) / 10.0, cycle.into())).collect()
}

fn samples(values: &[f64]) -> Samples {
    let mut samples = Samples::default();
    (0..).zip(values).for_each(|(minute, value)| samples.record(minute * 60_000, &Sketch::of(*value)));
    samples
}

/// Returns the result of a comparison, and the measurement and the verdict of a check with `max: 10%`.
fn judge(before: &[Vec<f64>], after: &[f64]) -> (Change, Measurement, Verdict) {
    let compared = compare(&[(before.iter().map(Vec::as_slice).collect(), after)], &Thresholds::default());
    let before: Vec<Samples> = before.iter().map(|run| samples(run)).collect();
    let means: Vec<_> = before.iter().map(|run| (run.sum() / run.count() as f64, run.count())).collect();
    let width = before.iter().map(|run| run.max().unwrap() - run.min().unwrap()).reduce(f64::max);
    let change = samples(after).change(Baseline { means: &means, width }, 0.95).unwrap();
    (compared[0].change, change, change.compare(at_most(0.1).range, false))
}

#[test]
fn slowdowns_of_any_shape_are_found() {
    let usual = cycles(|value, _| value);
    for (name, after) in [
        ("every fifth cycle", cycles(|value, cycle| if cycle % 5.0 == 0.0 { 50.0 } else { value })),
        ("rising", cycles(|value, cycle| value + 10.0 + 0.4 * cycle)),
        ("second half", cycles(|value, cycle| if cycle > 25.0 { 20.0 } else { value })),
        ("a tenth", cycles(|value, cycle| if cycle % 10.0 == 0.0 { 50.0 } else { value })),
    ] {
        let (change, measured, verdict) = judge(std::slice::from_ref(&usual), &after);
        assert_eq!((change, verdict), (Change::Higher, Failed), "{name}");
        assert!(measured.high - measured.low < 0.6, "{name}: {measured:?}");
        assert_eq!(judge(&[after], &usual).0, Change::Lower, "{name}");
    }
}

/// Returns 12 cycles of 4.0 to 4.2 s, of which one takes 24 s.
fn with_slow_cycle(slow: u8) -> Vec<f64> {
    (1..=12).map(|cycle| if cycle == slow { 24.0 } else { 4.0 + f64::from(cycle % 3) / 10.0 }).collect()
}

#[test]
fn one_slow_cycle_is_named_and_proves_neither_difference_nor_drift() {
    let usual = with_slow_cycle(0);
    for slow in 1..=12 {
        let values = with_slow_cycle(slow);
        let (change, measured, verdict) = judge(std::slice::from_ref(&usual), &values);
        assert_eq!((change, verdict, measured.outlier), (Change::Unclear, Verdict::Inconclusive, Some(24.0)), "{slow}");
        let reversed = compare(&[(vec![&values], &usual)], &Thresholds::default())[0];
        assert_eq!((reversed.change, reversed.outlier), (Change::Unclear, Some(24.0)), "{slow}");
        assert_eq!(drift(&values).direction, Direction::NotDetected, "{slow}");
        assert_ne!(growth(&samples(&values).series, at_most(0.0)).unwrap().verdict, Failed, "{slow}");
    }
    assert_ne!(growth(&samples(&with_slow_cycle(12)).series, at_most(0.0)).unwrap().verdict, Passed);
}

#[test]
fn step_in_last_two_samples_of_pod_is_no_leak() {
    for minutes in 12..100 {
        let step = f64::from(minutes) - 2.5;
        let series = pod(0..minutes.into(), 0, 0.0, |hour| if 60.0 * hour > step { 14.0 } else { 10.0 });
        assert_ne!(growth(&series, at_most(0.0)).unwrap().verdict, Failed, "{minutes}");
    }
}

#[test]
fn enough_requests_prove_any_failure_rate_above_zero() {
    let all = Samples { sketch: [(0.0, 1_800_000_000)].into_iter().collect(), ..samples(&[0.0; 60]) };
    assert_eq!(all.share(0.95).unwrap().compare(at_most(1e-7).range, true), Passed);
}

#[test]
fn last_cycles_that_are_slow_are_drift() {
    let found = drift(&cycles(|value, cycle| if cycle > 42.0 { 30.0 } else { value }));
    assert_eq!(found.direction, Direction::Rising, "{found:?}");
}

#[test]
fn variation_of_earlier_runs_is_measured() {
    let run = |mean: f64| cycles(|value, _| value * mean / 10.0);
    assert_eq!(judge(&[10.0; 7].map(run), &run(11.5)).2, Failed);
    assert_eq!(judge(&[8.8, 9.2, 9.6, 10.0, 10.4, 10.8, 11.2].map(run), &run(11.2)).0, Change::Unclear);
}

#[test]
fn interval_of_ratio_stays_within_those_of_cycles() {
    let errors: Vec<f64> = (1..=10).map(|cycle| f64::from((cycle + 1) / 2)).collect();
    let found = samples(&errors).ratio(&samples(&[1_000.0; 10]), 0.95).unwrap();
    assert!((0.001..0.003).contains(&found.low) && (0.003..=0.005).contains(&found.high), "{found:?}");
}

/// Returns a run with a leak, a warm-up and noise of any size, and the same run with higher samples from a later cycle on.
fn raised_runs(earliest: f64) -> impl Strategy<Value = (Vec<f64>, Vec<f64>)> {
    let run = (any::<u64>(), 20_usize..120, 0.0..1.0_f64, -2.0..1.0_f64, 0.0..50.0_f64, 0.5..20.0_f64);
    let raise = (earliest..1.0, -2.0..1.0_f64, 0_u8..3);
    (run, raise).prop_map(|((seed, count, onset, leak, warm_up, deviation), (from, size, kind))| {
        let position = |index: usize| index as f64 / count as f64;
        let level = |at: f64| 100.0 + 100.0 * 10_f64.powf(leak) * (at - onset).max(0.0) - warm_up * (-8.0 * at).exp();
        let run: Vec<f64> = noise(&mut Rng::with_seed(seed), count, |_| 0.0);
        let run: Vec<f64> =
            run.iter().enumerate().map(|(at, it)| (level(position(at)) + deviation * it).abs()).collect();
        let size = 10_f64.powf(size);
        let raise = |(index, value): (usize, &f64)| match kind {
            _ if position(index) < from => *value,
            0 => value + 100.0 * size,
            1 => value * (1.0 + size),
            _ => value + 100.0 * size * (position(index) - from),
        };
        let raised = run.iter().enumerate().map(raise).collect();
        (run, raised)
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    /// A rise within the first 60 % of a run can be a warm-up, so the later part starts after that.
    #[test]
    fn higher_samples_never_turn_failed_growth_into_success((run, raised) in raised_runs(0.62)) {
        let judge = |values: &[f64]| growth(&samples(values).series, at_most(0.0)).unwrap();
        prop_assert!(judge(&run).verdict != Failed || judge(&raised).verdict != Passed, "{:?}, then {:?}", judge(&run), judge(&raised));
    }

    /// Without the changed values, the runs are equal and flat. So any finding would disappear with their removal.
    #[test]
    fn few_extreme_samples_never_make_finding(
        seed in any::<u64>(), count in 10_usize..120, factor in prop_oneof![0.0..0.5, 2.0..1_000.0],
        places in prop::collection::vec(any::<prop::sample::Index>(), 1..=3),
    ) {
        let mut rng = Rng::with_seed(seed);
        let [usual, mut stalled] = [0; 2].map(|_| (0..count).map(|_| 100.0 + rng.f64() / 2.0).collect::<Vec<_>>());
        for place in places {
            stalled[place.index(count)] = 100.0 * factor;
        }
        let (change, _, verdict) = judge(std::slice::from_ref(&usual), &stalled);
        prop_assert!(verdict != Failed && !matches!(change, Change::Higher | Change::Lower), "{change:?}, {verdict:?}");
        prop_assert!(!matches!(judge(std::slice::from_ref(&stalled), &usual).0, Change::Higher | Change::Lower));
        prop_assert_eq!(drift(&stalled).direction, Direction::NotDetected);
        prop_assert_ne!(growth(&samples(&stalled).series, at_most(0.0)).unwrap().verdict, Failed);
    }

    #[test]
    fn higher_samples_never_hide_slowdown((run, raised) in raised_runs(0.0)) {
        let before = [noise(&mut Rng::with_seed(1), 50, |_| 100.0)];
        let (first, second) = (judge(&before, &run), judge(&before, &raised));
        prop_assert!(first.0 != Change::Higher || matches!(second.0, Change::Higher | Change::Unclear));
        prop_assert!(first.2 != Failed || second.2 != Passed);
    }
}
