//! Charts with bars: values next to their threshold, and the distribution of a latency.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use super::{
    plots::{PLOT_SIZE, PLOT_X, PLOT_Y, draw_grid},
    svg::{Scale, Svg},
};
use crate::report::sentences::format;
use soak_api::records::RequestsRecord;

/// Number of bars of the histogram.
const BARS: usize = 48;
const ROW_HEIGHT: f64 = 26.0;
/// Room for the text of a value.
const VALUE_WIDTH: f64 = 64.0;
/// Left and right end of horizontal bars.
const X: (f64, f64) = (110.0, 390.0);

/// Draws one bar for each value, and a line at each threshold. The bars for which `is_bad` holds are red.
pub(crate) fn draw_values(
    title: &str,
    values: &[(&str, f64)],
    thresholds: &[f64],
    unit: &str,
    is_bad: impl Fn(f64) -> bool,
) -> String {
    let all = values.iter().map(|(_, value)| *value).chain(thresholds.iter().copied());
    let x = Scale::new((all.clone().fold(0.0, f64::min), all.fold(f64::MIN_POSITIVE, f64::max)), X);
    let bottom = values.len() as f64 * ROW_HEIGHT + 6.0;
    let mut svg = Svg::new(PLOT_SIZE.0, bottom + 22.0, title);
    for (row, (name, value)) in values.iter().enumerate() {
        let (y, left, right) = (row as f64 * ROW_HEIGHT + 6.0, x.at(value.min(0.0)), x.at(value.max(0.0)));
        svg.text("label", (X.0 - 8.0, y + 13.0), &soak_api::text::cut_chars(name, 16));
        if *value != 0.0 {
            svg.rect(if is_bad(*value) { "bad" } else { "c0" }, (left, y), (right - left, 18.0), "");
        }
        // A line would cross the text of a bar that ends shortly before it.
        let lines = thresholds.iter().map(|threshold| x.at(*threshold));
        let end = lines.filter(|line| *line < right + VALUE_WIDTH).fold(right, f64::max);
        svg.text("", (end + 6.0, y + 13.0), &format::value(*value, unit));
    }
    for threshold in thresholds {
        svg.line("threshold", (x.at(*threshold), 0.0), (x.at(*threshold), bottom));
        svg.text("tick", (x.at(*threshold), bottom + 15.0), &format!("limit {}", format::value(*threshold, unit)));
    }
    svg.finish()
}

/// Draws how many requests had each latency, on a logarithmic axis. Returns an empty string if no request has succeeded.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "positions and exponents are limited before"
)]
pub(crate) fn draw_histogram(name: &str, requests: &RequestsRecord, threshold: Option<f64>) -> String {
    let exponent = |seconds: f64| seconds.clamp(1e-6, 1e6).log10();
    let values: Vec<(f64, u64)> =
        requests.latency.values().map(|(seconds, count)| (exponent(seconds), count)).collect();
    let exponents = values.iter().map(|(value, _)| *value).chain(threshold.map(exponent));
    let Some(low) = exponents.clone().reduce(f64::min).filter(|_| !values.is_empty()).map(f64::floor) else {
        return String::new();
    };
    let high = exponents.fold(low + 1.0, f64::max).ceil();
    let (x, width) = (Scale::new((low, high), PLOT_X), (PLOT_X.1 - PLOT_X.0) / BARS as f64);
    let mut bars = [0.0; BARS];
    for (value, count) in &values {
        bars[(((x.at(*value) - PLOT_X.0) / width) as usize).min(BARS - 1)] += *count as f64;
    }
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &format!("Number of requests of {name} by their latency"));
    let y = Scale::new((0.0, bars.into_iter().fold(5.0, f64::max)), PLOT_Y);
    draw_grid(&mut svg, &y, "");
    for (index, count) in bars.into_iter().enumerate().filter(|(_, count)| *count > 0.0) {
        // A few slow requests must stay visible next to millions of fast ones.
        let (left, top) = (PLOT_X.0 + index as f64 * width, y.at(count).min(PLOT_Y.0 - 2.0));
        let class =
            if threshold.is_some_and(|limit| left + width / 2.0 > x.at(exponent(limit))) { "bad" } else { "c0" };
        svg.rect(class, (left, top), (width - 1.0, PLOT_Y.0 - top), &format!("{count} requests"));
    }
    for tick in low as i32..=high as i32 {
        svg.text(
            "tick",
            (x.at(tick.into()).min(PLOT_X.1 - 14.0), PLOT_SIZE.1 - 8.0),
            &format::duration(10_f64.powi(tick)),
        );
    }
    if let Some(limit) = threshold {
        let at = x.at(exponent(limit));
        svg.line("threshold", (at, PLOT_Y.0), (at, PLOT_Y.1));
        svg.text("label", (at - 4.0, PLOT_Y.1 + 10.0), &format!("limit {}", format::duration(limit)));
    }
    svg.finish()
}
