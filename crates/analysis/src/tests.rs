//! Reference values, properties, and examples. `cargo xtask bench verdicts` measures error rates.

mod worst_cases;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use fastrand::Rng;
use proptest::prelude::*;
use serde_json::Value as Json;

use super::{probability, sketch::MAX_BUCKETS, *};

fn rows(name: &str) -> Vec<Json> {
    let reference: Json = serde_json::from_str(include_str!("../reference/reference.json")).unwrap();
    reference[name].as_array().unwrap().clone()
}

fn floats(value: &Json) -> Vec<f64> {
    value.as_array().unwrap().iter().map(|it| it.as_f64().unwrap()).collect()
}

fn is_close(a: f64, b: f64, tolerance: f64) -> bool {
    (a - b).abs() <= tolerance * b.abs().max(1e-12)
}

#[test]
fn percentiles_match_numpy() {
    for row in rows("percentile") {
        let sample = floats(&row["sample"]);
        for value in row["values"].as_array().unwrap() {
            let found = percentile(&sample, value["q"].as_f64().unwrap()).unwrap();
            assert!(is_close(found, value["value"].as_f64().unwrap(), 1e-14), "{} of {sample:?}: {found}", value["q"]);
        }
    }
    assert_eq!(percentile(&[], 0.5), None, "empty sample");
    assert_eq!(percentile(&[1.0], 1.1), None, "a quantile must be between 0 and 1");
    assert_eq!(percentile(&[f64::MIN, f64::MAX], 0.5), Some(0.0), "extremes do not overflow");
}

#[test]
fn percentile_intervals_match_scipy() {
    for row in rows("quantile_interval") {
        let count = row["count"].as_u64().unwrap();
        let sorted: Vec<f64> = (0..count).map(|rank| rank as f64).collect();
        // Shuffled values are independent.
        let mut values = sorted.clone();
        Rng::with_seed(1).shuffle(&mut values);
        let found = sample::ranks(values.len(), row["q"].as_f64().unwrap(), 0.025, values.len());
        let expected = |end: &str| row[end].as_u64().map(|rank| usize::try_from(rank).unwrap());
        assert_eq!(found, (expected("low"), expected("high")), "{row}");
    }
}

#[test]
fn adjusted_p_values_match_scipy() {
    for row in rows("false_discovery") {
        let found = probability::adjust_p_values(&floats(&row["p"]));
        assert!(found.iter().zip(floats(&row["adjusted"])).all(|(a, b)| is_close(*a, b, 1e-12)), "{found:?} {row}");
    }
}

#[test]
fn fisher_test_matches_scipy() {
    let failures = |value: &Json| Failures { failed: value[0].as_u64().unwrap(), trials: value[1].as_u64().unwrap() };
    for row in rows("fisher") {
        let found = fisher_exact(failures(&row["one"]), failures(&row["other"])).unwrap();
        assert!(is_close(found, row["p"].as_f64().unwrap(), 1e-9), "{found} {row}");
    }
    let (some, none) = (Failures { failed: 1, trials: 2 }, Failures::default());
    assert_eq!(fisher_exact(some, none), None, "a group without trials");
    assert_eq!(fisher_exact(Failures { failed: 3, trials: 2 }, some), None, "more failures than trials");
}

/// Newcombe 1998 (Statistics in Medicine 17, 857-872), table I, method 5. Three cycles count as one trial.
#[test]
fn success_intervals_match_published_ones() {
    for (successes, trials, low, high) in
        [(81, 263, 0.2527, 0.3676), (15, 148, 0.0578, 0.1617), (0, 20, 0.0, 0.1684), (1, 29, 0.0009, 0.1776)]
    {
        let found = success_interval(3 * successes, 3 * trials, 0.95).unwrap();
        let rounded = |value: f64| (value * 1e4).round() / 1e4;
        assert_eq!((rounded(found.low), rounded(found.high)), (low, high), "{successes} of {trials}");
    }
}

#[test]
fn intervals_need_cycles_and_a_confidence() {
    for (successes, cycles, confidence) in [(0, 0, 0.95), (2, 1, 0.95), (1, 1, 0.0), (1, 1, 1.0), (1, 1, f64::NAN)] {
        assert_eq!(success_interval(successes, cycles, confidence), None);
    }
    assert_eq!(anytime_interval(0, 0, 0.9, 0.95), Some(Interval { low: 0.0, high: 1.0 }));
    assert_eq!(anytime_interval(2, 1, 0.9, 0.95), None);
    assert_eq!(anytime_interval(1, 1, 1.0, 0.95), None);
}

#[test]
fn verdicts_need_evidence() {
    for (successes, cycles, rate, expected, why) in [
        (0, 0, 0.5, Verdict::Inconclusive, "no cycles"),
        (0, 0, 0.0, Verdict::Inconclusive, "no cycles, although each rate is at least 0"),
        (16, 17, 0.99, Verdict::Inconclusive, "one failure doesn't refute a rate of 99 %"),
        (50, 200, 0.95, Verdict::Failed, "far too few successes"),
        (1_000_000, 1_000_000, 1.0, Verdict::Inconclusive, "a rate of 1 can't be shown"),
        (999, 1_000, 1.0, Verdict::Failed, "one failure refutes a rate of 1"),
        (1_000_000, 1_000_000, 0.99, Verdict::Passed, "long runs are computed"),
        (3, 2, 0.5, Verdict::Inconclusive, "more successes than cycles"),
        (1, 1, f64::NAN, Verdict::Inconclusive, "not a rate"),
        (20, 20, 1.5, Verdict::Inconclusive, "not a rate"),
    ] {
        assert_eq!(success_verdict(successes, cycles, rate, 0.95), expected, "{successes} of {cycles}: {why}");
        assert_eq!(anytime_verdict(successes, cycles, rate, 0.95), expected, "{successes} of {cycles}: {why}");
    }
}

#[test]
fn verdicts_take_as_many_cycles_as_documented() {
    for (rate, last, any) in [(0.9, 106, 119), (0.95, 216, 242), (0.99, 1_102, 1_228)] {
        let first = |passed: &dyn Fn(u64) -> Verdict| (1..2_000).find(|cycles| passed(*cycles) == Verdict::Passed);
        let found = (first(&|n| success_verdict(n, n, rate, 0.95)), first(&|n| anytime_verdict(n, n, rate, 0.95)));
        assert_eq!(found, (Some(last), Some(any)), "{rate}");
    }
}

#[test]
fn verdict_is_settled_once_the_remaining_cycles_cannot_change_it() {
    for (successes, cycles, remaining, expected) in [
        (300, 300, 0, Some(Verdict::Passed)),
        (300, 300, 50, None),
        (0, 60, 10, Some(Verdict::Failed)),
        (20, 20, 1, Some(Verdict::Inconclusive)),
        (1, 1, u64::MAX, None),
    ] {
        assert_eq!(settled_verdict(successes, cycles, remaining, 0.95, 0.95), expected);
    }
}

/// Returns normally distributed values.
fn noise(rng: &mut Rng, count: usize, level: impl Fn(usize) -> f64) -> Vec<f64> {
    let mut normal = || (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (std::f64::consts::TAU * rng.f64()).cos();
    (0..count).map(|index| level(index) + normal()).collect()
}

fn drift(values: &[f64]) -> Drift {
    let times: Vec<f64> = (0_u32..).map(f64::from).take(values.len()).collect();
    drifts(&[(&times, values)], 0.05)[0]
}

#[test]
fn leaks_are_found_with_their_slope() {
    let mut rng = Rng::with_seed(29);
    for count in [40, 400, 5_000] {
        let values = noise(&mut rng, count, |index| 500.0 + 20.0 * index as f64 / count as f64);
        let found = drift(&values);
        assert_eq!(found.direction, Direction::Rising, "{found:?}");
        let (low, high) = found.slope.unwrap().interval(0.999);
        assert!((low..=high).contains(&(20.0 / count as f64)), "{found:?}");
        assert!((found.growth.unwrap() - 0.04).abs() < 0.01, "{found:?}");
        let falling: Vec<f64> = values.iter().map(|value| -value).collect();
        assert_eq!(drift(&falling).direction, Direction::Falling);
    }
    let since_1970: Vec<f64> = (0_u32..60).map(|minute| 498_770.0 + f64::from(minute) / 60.0).collect();
    let leak: Vec<f64> = (0_u32..60).map(|minute| f64::from(100 + minute + minute % 3)).collect();
    assert_eq!(drifts(&[(&since_1970, &leak)], 0.05)[0].direction, Direction::Rising, "an hour, long after time 0");
    let whole: Vec<f64> = (0..12).map(|index| f64::from(index / 4)).collect();
    assert_eq!(drift(&whole).direction, Direction::Rising, "whole numbers that grow now and then");
}

#[test]
fn only_changes_that_continue_are_drifts() {
    let mut rng = Rng::with_seed(2);
    let drifting = (0..100).filter(|_| {
        let warm_up = noise(&mut rng, 50, |index| 100.0 - index.min(25) as f64 / 5.0);
        matches!(drift(&warm_up).direction, Direction::Rising | Direction::Falling)
    });
    assert!(drifting.count() <= 15, "few warm-ups are reported as drifts");
    assert_eq!(drift(&noise(&mut rng, 50, |_| 100.0)).direction, Direction::NotDetected);
    assert_eq!(drift(&[7.0; 20]).direction, Direction::NotDetected);
    assert_eq!(drift(&[1.0; 9]).direction, Direction::InsufficientData);
    assert_eq!(drift(&[f64::NAN; 20]).direction, Direction::InsufficientData);
}

#[test]
fn changes_are_larger_than_the_usual_variation_of_runs() {
    let mut rng = Rng::with_seed(3);
    let mut run = |mean: f64| noise(&mut rng, 50, |_| mean);
    for (before, after, expected) in [
        (run(100.0), run(115.0), Change::Higher),
        (run(115.0), run(100.0), Change::Lower),
        (run(100.0), run(106.0), Change::Unclear),
        (run(100.0), run(102.0), Change::Same),
        (run(100.0), vec![115.0; 3], Change::InsufficientData),
        (Vec::new(), run(100.0), Change::InsufficientData),
        (vec![f64::NAN; 20], run(100.0), Change::InsufficientData),
        (vec![5.0; 20], vec![5.0; 20], Change::Same),
        (vec![0.0; 20], vec![0.0; 20], Change::Same),
        (vec![0.0; 20], run(5.0), Change::Higher),
    ] {
        let found = compare(&[(vec![&before], &after)], &Thresholds::default());
        assert_eq!(found[0].change, expected, "{:?}", found[0]);
    }
    // Earlier runs that differ a lot make the same difference insignificant.
    let before = [90.0, 115.0, 100.0, 80.0, 110.0, 95.0, 120.0, 85.0].map(&mut run);
    let found = compare(&[(before.iter().map(Vec::as_slice).collect(), &run(115.0))], &Thresholds::default());
    assert_eq!(found[0].change, Change::Unclear, "{:?}", found[0]);
}

fn change_indexes(values: &[f64]) -> Vec<usize> {
    match change_points(values, &Search::default()) {
        Changes::InsufficientData => panic!("there are enough values"),
        Changes::Found(changes) => changes.iter().map(|change| change.index).collect(),
    }
}

#[test]
fn changes_of_level_are_found_where_they_are() {
    let mut rng = Rng::with_seed(5);
    let step = noise(&mut rng, 60, |index| if index < 35 { 100.0 } else { 104.0 });
    assert!(matches!(change_indexes(&step)[..], [34..=36]));
    let bump = noise(&mut rng, 60, |index| if (20..40).contains(&index) { 104.0 } else { 100.0 });
    assert!(matches!(change_indexes(&bump)[..], [19..=21, 39..=41]));
    let regression = noise(&mut rng, 33, |index| if index < 30 { 100.0 } else { 106.0 });
    assert_eq!(change_indexes(&regression), [30], "three nights are enough");
    let exact: Vec<f64> = (0..30).map(|index| f64::from(u8::from(index >= 20))).collect();
    assert_eq!(change_indexes(&exact), [20], "series without noise");
    let long = noise(&mut rng, 1_500, |index| if index < 1_000 { 0.0 } else { 5.0 });
    assert!(matches!(change_indexes(&long)[..], [999..=1_001]), "only the newest values are used");
}

#[test]
fn outliers_and_equal_values_are_not_changes() {
    assert!(change_indexes(&[3.0; 40]).is_empty());
    let mut outlier = noise(&mut Rng::with_seed(6), 60, |_| 100.0);
    outlier[30] = 200.0;
    assert!(change_indexes(&outlier).is_empty());
    assert_eq!(change_points(&[1.0; 5], &Search::default()), Changes::InsufficientData);
}

#[test]
fn failures_in_same_hour_are_significant_and_single_outage_is_not() {
    let cycles = |failed: &dyn Fn(u32) -> bool| -> Vec<(u32, bool)> {
        (0..720).map(|cycle| (cycle / 3 % 24, failed(cycle))).collect()
    };
    let nightly = associations(&cycles(&|cycle| cycle / 3 % 24 == 3));
    assert_eq!((nightly[0].group, nightly[0].inside), (3, Failures { failed: 10, trials: 10 }));
    assert!(nightly[0].adjusted < 1e-6 && nightly[1].adjusted > 0.5);
    let outage = associations(&cycles(&|cycle| (100..112).contains(&cycle)));
    assert!(outage[0].adjusted > 0.5, "{:?}", outage[0]);
    assert!(associations(&[("a", true), ("a", false)]).is_empty(), "one group can't be compared");
}

fn sketch_of(values: &[f64]) -> Sketch {
    let mut sketch = Sketch::new();
    for value in values {
        sketch.record(*value);
    }
    sketch
}

#[test]
fn sketch_keeps_count_and_extremes() {
    let mut sketch = Sketch::new();
    assert_eq!((sketch.count(), sketch.min(), sketch.mean(), sketch.quantile(0.5)), (0, None, None, None));
    for rejected in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        assert!(!sketch.record(rejected), "{rejected}");
    }
    for value in [3.0, -1.0, 0.0, -0.0, 8.0] {
        assert!(sketch.record(value));
    }
    assert_eq!((sketch.count(), sketch.sum(), sketch.mean()), (5, 10.0, Some(2.0)));
    assert_eq!((sketch.min(), sketch.max()), (Some(-1.0), Some(8.0)));
    assert_eq!((sketch.quantile(0.0), sketch.quantile(0.5), sketch.quantile(1.0)), (Some(-1.0), Some(0.0), Some(8.0)));
    assert_eq!((sketch.quantile(-0.1), sketch.quantile(f64::NAN)), (None, None));
}

#[test]
fn sketch_error_matches_documentation() {
    for (ratio, error) in [(3.5, 0.01), (12.0, 0.02), (150.0, 0.04)] {
        let steps = 5_000;
        let values: Vec<f64> = (0..=steps).map(|step| f64::powf(ratio, f64::from(step) / f64::from(steps))).collect();
        let found = sketch_of(&values).relative_error();
        assert!(found <= error && found > error * 0.95, "numbers within {ratio} times: {found}");
    }
    let extremes = sketch_of(&[f64::MAX, f64::MIN, f64::MIN_POSITIVE, 5e-324, -5e-324]);
    assert!(extremes.relative_error() < 0.011, "few numbers need few buckets, even if they are far apart");
}

#[test]
fn sketch_text_is_short() {
    assert_eq!(Sketch::new().to_string(), "AQ");
    let values: Vec<f64> = (0..10_000).map(|n| 20.0 + f64::from(n) * 0.005).collect();
    let sketch = sketch_of(&values);
    assert!(sketch.buckets() > 40 && sketch.to_string().len() <= 250, "{}", sketch.to_string().len());
    assert_eq!(serde_json::to_string(&sketch).unwrap(), format!("\"{sketch}\""));
    assert_eq!(serde_json::from_str::<Sketch>(&format!("\"{sketch}\"")).unwrap(), sketch);
}

#[test]
fn invalid_sketch_text_is_rejected() {
    let good = sketch_of(&[1.0, 2.0, -3.0]).to_string();
    for (text, why) in [
        ("", "empty string"),
        ("!", "not base64"),
        ("A", "half a byte"),
        ("AA", "old version"),
        ("AP8", "invalid data"),
        (&good[..good.len() - 4], "truncated sketch"),
        (&format!("{good}AAAA"), "additional data"),
        (&good.replacen("AQ", "Ag", 1), "newer version"),
        (&"A".repeat(5_000), "text that is too long"),
    ] {
        assert!(text.parse::<Sketch>().is_err(), "{why}");
    }
}

fn number() -> impl Strategy<Value = f64> {
    prop_oneof![
        Just(0.0),
        -1e3..1e3,
        (0.0..5.0_f64).prop_map(|log| 10_f64.powf(log)),
        any::<f64>().prop_filter("finite", |it| it.is_finite()),
    ]
}

fn numbers() -> impl Strategy<Value = Vec<f64>> {
    prop_oneof![prop::collection::vec(number(), 0..40), prop::collection::vec(number(), 40..400)]
}

/// Returns all results of a sketch except the sum, whose rounding can differ.
fn summarize(sketch: &Sketch) -> (u64, Option<f64>, Option<f64>, Vec<Option<f64>>) {
    let quantiles = (0..=20).map(|at| sketch.quantile(f64::from(at) / 20.0)).collect();
    (sketch.count(), sketch.min(), sketch.max(), quantiles)
}

fn merge_all(parts: &[&Sketch]) -> Sketch {
    parts.iter().fold(Sketch::new(), |mut all, part| {
        all.merge(part);
        all
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn quantiles_are_within_the_error(values in numbers(), q in 0.0..=1.0_f64) {
        let sketch = sketch_of(&values);
        prop_assert!(sketch.buckets() <= MAX_BUCKETS);
        let mut sorted = values;
        sorted.sort_by(f64::total_cmp);
        let Some(last) = sorted.len().checked_sub(1) else { return Ok(()) };
        #[allow(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss)]
        let exact = sorted[((q * (last + 1) as f64).ceil() as usize).saturating_sub(1)];
        let found = sketch.quantile(q).unwrap();
        let bound = sketch.relative_error() * exact.abs() * (1.0 + 1e-9) + f64::MIN_POSITIVE;
        prop_assert!((found - exact).abs() <= bound, "{} for {}, error {}", found, exact, sketch.relative_error());
    }

    #[test]
    fn quantiles_ascend(values in numbers()) {
        let sketch = sketch_of(&values);
        let (_, _, _, quantiles) = summarize(&sketch);
        prop_assert!(quantiles.is_sorted());
    }

    #[test]
    fn merged_sketch_equals_sketch_of_all_numbers(a in numbers(), b in numbers(), c in numbers()) {
        let all = sketch_of(&[a.clone(), b.clone(), c.clone()].concat());
        let [a, b, c] = [sketch_of(&a), sketch_of(&b), sketch_of(&c)];
        let left = merge_all(&[&merge_all(&[&a, &b]), &c]);
        let right = merge_all(&[&a, &merge_all(&[&b, &c])]);
        let back = merge_all(&[&c, &b, &a]);
        prop_assert_eq!(summarize(&left), summarize(&all));
        prop_assert_eq!(summarize(&right), summarize(&all));
        prop_assert_eq!(summarize(&back), summarize(&all));
    }

    #[test]
    fn decoded_sketch_equals_original(values in numbers()) {
        let sketch = sketch_of(&values);
        let text = sketch.to_string();
        prop_assert!(text.len() <= 400, "{}", text.len());
        prop_assert_eq!(text.parse::<Sketch>(), Ok(sketch));
    }

    #[test]
    fn any_text_is_decoded_or_rejected(text in "[A-Za-z0-9_-]{0,80}", bytes in prop::collection::vec(any::<u8>(), 0..80)) {
        drop(text.parse::<Sketch>());
        drop(URL_SAFE_NO_PAD.encode(&bytes).parse::<Sketch>());
    }

    /// A corrupted string is rejected, or decoded into another valid sketch.
    #[test]
    fn corrupted_text_is_rejected_or_valid(values in numbers(), at in any::<prop::sample::Index>(), byte in any::<u8>(), more in number()) {
        let mut bytes = URL_SAFE_NO_PAD.decode(sketch_of(&values).to_string()).unwrap();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        if let Ok(mut sketch) = URL_SAFE_NO_PAD.encode(&bytes).parse::<Sketch>() {
            sketch.record(more);
            let copy = sketch.clone();
            sketch.merge(&copy);
            prop_assert!(sketch.buckets() <= MAX_BUCKETS);
            prop_assert!(sketch.quantile(0.5).is_some_and(f64::is_finite));
            prop_assert!(sketch.to_string().parse::<Sketch>().is_ok());
        }
    }

    #[test]
    fn intervals_contain_rate_and_grow_with_confidence(
        successes in 0_u64..1_000, failures in 0_u64..1_000, expected in 0.05..0.99_f64,
    ) {
        let cycles = successes + failures + 1;
        let rate = successes as f64 / cycles as f64;
        for interval in [|s, n, _, c| success_interval(s, n, c), anytime_interval] {
            let found = interval(successes, cycles, expected, 0.9).unwrap();
            prop_assert!(0.0 <= found.low && found.low <= rate && rate <= found.high && found.high <= 1.0);
            let surer = interval(successes, cycles, expected, 0.99).unwrap();
            prop_assert!(surer.low <= found.low && found.high <= surer.high);
        }
    }

    #[test]
    fn fisher_test_is_symmetric(a in 0_u64..40, b in 1_u64..40, c in 0_u64..40, d in 1_u64..40) {
        let (one, other) = (Failures { failed: a, trials: a + b }, Failures { failed: c, trials: c + d });
        let p = fisher_exact(one, other).unwrap();
        prop_assert!((p - fisher_exact(other, one).unwrap()).abs() < 1e-9);
        prop_assert!(p > 0.0 && p <= 1.0 + 1e-12);
    }

    #[test]
    fn results_do_not_depend_on_the_unit(values in prop::collection::vec((-8_i32..8).prop_map(f64::from), 0..40)) {
        let scaled: Vec<f64> = values.iter().map(|value| value * 4.0 + 1_024.0).collect();
        prop_assert_eq!(change_points(&values, &Search::default()), change_points(&scaled, &Search::default()));
        let multiplied: Vec<f64> = values.iter().map(|value| value * 1_024.0).collect();
        prop_assert_eq!(drift(&values).direction, drift(&multiplied).direction);
    }
}
