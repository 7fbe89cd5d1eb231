//! Tests of windows over the requests of several workers.

use std::time::Duration;

use super::*;
use crate::load::Tally;

fn p99(seconds: u64) -> Rule<impl Fn(&Batch, f64) -> Option<f64>> {
    Rule { milliseconds: seconds * 1_000, min_samples: 100, measure: |batch: &Batch, _| batch.quantile(0.99) }
}

/// Returns the windows of two workers. `tick` returns the number, the milliseconds and the cause of the requests of each second.
fn run(seconds: i64, length: u64, tick: impl Fn(i64) -> (u32, u64, Option<&'static str>)) -> Windows {
    let mut windows = Windows::default();
    for second in 0..seconds {
        let ((requests, latency, cause), mut tally) = (tick(second), Tally::default());
        (0..requests).for_each(|_| tally.record(Duration::from_millis(latency), cause));
        for new in [1_000, 0] {
            windows.add([second * 1_000, (second + 1) * 1_000].into(), new, &tally.clone().into(), &p99(length));
        }
    }
    windows
}

#[test]
fn slow_minutes_of_two_days_are_found_with_limited_state() {
    let slow = 100_000..101_500;
    let windows = run(48 * 3_600, 300, |second| (1, if slow.contains(&second) { 8_000 } else { 30 }, None));
    let Extremes { lowest, highest } = windows.found(&p99(300)).judged.unwrap();
    assert_eq!((lowest.value, highest.value, highest.samples), (0.03, 8.0, 600));
    assert!(slow.contains(&(highest.time.last / 1_000)), "{highest:?}");
    assert!(serde_json::to_string(&windows).unwrap().len() < 2_000);
}

#[test]
fn stall_is_found_at_any_time_including_first_and_last_second() {
    for stall in 0..100 {
        let found = run(100, 30, |second| (10, if second == stall { 900 } else { 30 }, None)).found(&p99(30));
        let Window { time, value, .. } = found.judged.unwrap().highest;
        assert!((value - 0.9).abs() < 0.01 && (time.first..time.last).contains(&(stall * 1_000)), "{stall}: {found:?}");
    }
}

#[test]
fn short_run_has_no_window_and_few_samples_make_window_sparse() {
    assert_eq!(run(29, 30, |_| (10, 30, None)).found(&p99(30)), Found::default());
    let found = run(60, 30, |_| (1, 30, None)).found(&p99(30));
    assert!(found.judged.is_none() && found.sparse.is_some());
}

#[test]
fn window_with_only_timeouts_is_slow() {
    let found = run(30, 30, |_| (10, 10_000, Some("Timeout"))).found(&p99(30));
    assert_eq!(found.judged.map(|it| it.highest.value), Some(10.0));
}
