//! Slow shapes of memory, and resources without a threshold. Each shape is tried at several offsets to its time intervals.

use std::f64::consts::TAU;

use fastrand::Rng;

use super::{Course, Goal, trend};
use crate::{
    Memory, Range, Series, Subject,
    Verdict::{self, Failed, Inconclusive, Passed},
    worst_growth,
};

/// Returns series with a sample every `step` seconds. `value` gets the hours since the start.
fn series(step: u32, hours: f64, value: impl Fn(f64, &mut Rng) -> f64) -> impl Iterator<Item = Series> {
    (0..16).map(move |seed| {
        let (mut series, mut rng) = (Series::new(24, u64::from(step) * 1_000), Rng::with_seed(seed));
        let start = rng.i64(0..100_000_000);
        for seconds in (0..).step_by(step as usize).take_while(|it: &u32| f64::from(*it) <= hours * 3_600.0) {
            series.record(start + i64::from(seconds) * 1_000, value(f64::from(seconds) / 3_600.0, &mut rng));
        }
        series
    })
}

#[track_caller]
fn expect_memory(all: impl Iterator<Item = Series>, max: f64, limit: Option<f64>, accepted: &[Verdict]) {
    let goal = Goal { range: Range { min: f64::NEG_INFINITY, max }, confidence: 0.95, needs_proof: false };
    for samples in all {
        let subject = Subject { samples: &samples, restarts: None, memory: Some(Memory { limit }) };
        let growth = worst_growth(&[subject], goal).unwrap().growth;
        assert!(accepted.contains(&growth.verdict), "{growth:?}");
    }
}

#[test]
fn short_life_fails_only_near_its_limit() {
    let filling = || series(5, 140.0 / 3_600.0, |hours, _| 40.0 + 2_520.0 * hours);
    expect_memory(filling(), 240.0, None, &[Inconclusive]);
    expect_memory(filling(), 240.0, Some(512.0), &[Failed]);
    expect_memory(series(5, 0.1, |hours, _| 40.0 + 2_520.0 * hours), 240.0, None, &[Failed]);
}

#[test]
fn growth_that_has_ended_does_not_fail() {
    for noise in [0.0, 4.0] {
        let step = series(60, 10.0, |hours, rng| noise * rng.f64() + if hours < 7.0 { 300.0 } else { 400.0 });
        expect_memory(step, 4.0, None, &[Inconclusive]);
        let cache = series(60, 10.0, |hours, rng| noise * rng.f64() + 300.0 + 50.0 * hours.min(8.0));
        expect_memory(cache, 4.0, None, &[Inconclusive, Passed]);
    }
}

#[test]
fn large_late_step_does_not_succeed() {
    let step = series(60, 8.0, |hours, rng| 2.0 * rng.f64() + if hours < 6.5 { 200.0 } else { 600.0 });
    expect_memory(step, 5.0, None, &[Inconclusive, Failed]);
}

#[test]
fn staircase_fails_although_its_last_step_is_flat() {
    expect_memory(series(60, 9.9, |hours, _| 300.0 + 100.0 * (hours / 2.5).floor()), 4.0, None, &[Failed]);
}

#[test]
fn swings_between_constant_extremes_succeed() {
    expect_memory(series(60, 96.0, |hours, _| 400.0 + 100.0 * (TAU * hours / 24.0).sin()), 0.0, None, &[Passed]);
    expect_memory(series(60, 10.0, |hours, _| 100.0 + 500.0 * (hours / 1.5).fract()), 0.0, None, &[Passed]);
}

#[test]
fn leak_after_warm_up_or_below_collections_does_not_succeed() {
    let cached = |hours: f64| 300.0 + 125.0 * hours.min(4.0) + 12.0 * hours + 4.0 * (hours * 60.0 / 13.0).sin();
    expect_memory(series(60, 10.0, |hours, _| cached(hours)), 4.0, None, &[Failed, Inconclusive]);
    let collected = |hours: f64| {
        let (mut since, live) = (0.0, |at: f64| 200.0 + 30.0 * at);
        while live(since) + 250.0 * (hours - since) > 700.0 {
            since += (700.0 - live(since)) / 250.0;
        }
        live(since) + 250.0 * (hours - since)
    };
    expect_memory(series(60, 12.0, |hours, _| collected(hours)), 4.0, None, &[Failed, Inconclusive]);
}

#[test]
fn plateau_at_limit_does_not_succeed() {
    let plateau = || series(60, 10.0, |hours, _| (150.0 + 170.0 * hours).min(1_024.0));
    expect_memory(plateau(), 4.0, Some(1_024.0), &[Failed, Inconclusive]);
    expect_memory(plateau(), 4.0, Some(4_096.0), &[Passed]);
}

#[track_caller]
fn expect_course(value: impl Fn(f64, &mut Rng) -> f64, limit: Option<f64>, is_right: fn(Course) -> bool) {
    // The shapes get the share of the run that has passed.
    for (step, hours) in [(10, 1.0 / 12.0), (600, 720.0)] {
        for samples in series(step, hours, |at, rng| value(at / hours, rng)) {
            let found = trend(&samples, 100.0, limit);
            assert!(is_right(found.course), "{hours} hours: {found:?}");
        }
    }
}

#[test]
fn steady_growth_is_leak() {
    let is_steady = |course| course == Course::Steady;
    expect_course(|at, rng| 50.0 + 2_000.0 * at + 60.0 * rng.f64(), None, is_steady);
    expect_course(|at, _| 5_000.0 * (at * 4.0).min(1.0) + 1_000.0 * at, None, is_steady);
    expect_course(|at, _| 50.0 + 20_000.0 * (at - 0.6).max(0.0), None, is_steady);
    expect_course(|at, _| (4_000.0 * at).min(1_024.0), Some(1_024.0), |course| course == Course::AtLimit);
}

#[test]
fn pools_bursts_and_warm_ups_are_level() {
    let is_level = |course| course == Course::Level;
    expect_course(|at, _| (4_000.0 * at).min(1_024.0), Some(65_536.0), is_level);
    expect_course(
        |_, rng| 20.0 + if rng.f64() < 0.05 { 500.0 } else { 10.0 * rng.f64() },
        None,
        |it| it != Course::Steady,
    );
    expect_course(|at, _| 1_000.0 * (1.0 - (-12.0 * at).exp()), None, is_level);
    expect_course(|at, _| if at < 0.99 { 20.0 } else { 900.0 }, None, is_level);
}

#[test]
fn small_or_late_growth_is_unclear() {
    let is_unclear = |course| matches!(course, Course::Unclear(_));
    expect_course(|at, _| 20.0 + 100.0 * at, None, is_unclear);
    expect_course(|at, _| if at < 0.8 { 20.0 } else { 400.0 }, None, is_unclear);
}

#[test]
fn late_step_neither_makes_drift_leak_nor_clears_leak() {
    let shape = |slope: f64, step: f64| move |at: f64, _: &mut Rng| 200.0 + slope * at + step * (at - 0.88).max(0.0);
    expect_course(shape(30.0, 9_000.0), None, |it| matches!(it, Course::Unclear(_)));
    expect_course(shape(300.0, 500.0), None, |it| it == Course::Steady);
    expect_course(shape(300.0, 9_000.0), None, |it| matches!(it, Course::Steady | Course::Unclear(_)));
}
