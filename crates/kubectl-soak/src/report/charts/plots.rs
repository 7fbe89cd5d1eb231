//! Box plots and plots of metrics over the cycles.

use super::svg::{Scale, Svg, shorten};
use crate::report::{
    document::{DriftDirection, MetricReport},
    format,
    series::Series,
};
use soak_analysis::{Spread, percentile, spread};

const WIDTH: f64 = 960.0;
/// Width of the labels on the left of box plots.
const LEFT_MARGIN: f64 = 190.0;
const RIGHT_MARGIN: f64 = 14.0;
const ROW_HEIGHT: f64 = 44.0;
/// Maximum number of outliers in a box plot.
const MAX_OUTLIERS: usize = 200;
/// Maximum number of points in a plot.
const MAX_POINTS: usize = 600;
/// Maximum number of values for which a plot uses large points.
const MAX_LARGE_POINTS: usize = 60;

/// Draws box plots of durations on a common scale, each with the baseline below. Returns an empty string if there are no values.
pub(crate) fn draw_boxes(metrics: &[&Series], before: &[Series]) -> String {
    let rows: Vec<(&Series, Vec<f64>, Vec<f64>)> = metrics
        .iter()
        .map(|series| {
            let old = before.iter().find(|old| old.name == series.name).map(Series::sorted).unwrap_or_default();
            (*series, series.sorted(), old)
        })
        .filter(|(_, values, _)| !values.is_empty())
        .collect();
    let highest = rows.iter().flat_map(|(_, new, old)| [new.last(), old.last()]).flatten();
    let highest = highest.copied().fold(0.0, f64::max);
    if rows.is_empty() {
        return String::new();
    }
    #[expect(clippy::cast_precision_loss, reason = "a spec has at most 32 phases")]
    let height = rows.len() as f64 * ROW_HEIGHT + 30.0;
    let scale = Scale::new((0.0, highest), (LEFT_MARGIN, WIDTH - RIGHT_MARGIN));
    let mut svg = Svg::new(WIDTH, height, &format!("Durations of {} phases as box plots", rows.len()));
    for tick in scale.ticks(8) {
        svg.line("grid", (scale.at(tick), 4.0), (scale.at(tick), height - 24.0));
        svg.text("tick", (scale.at(tick), height - 8.0), &format::duration(tick));
    }
    let mut y = 6.0;
    for (series, new, old) in &rows {
        svg.text("label", (LEFT_MARGIN - 10.0, y + 21.0), &shorten(&series.name, 28));
        let (class, offset) = if old.is_empty() { ("box", 8.0) } else { ("box", 2.0) };
        draw_box(&mut svg, &scale, class, y + offset, new);
        draw_box(&mut svg, &scale, "box before", y + 20.0, old);
        y += ROW_HEIGHT;
    }
    svg.finish()
}

/// Draws a box with whiskers and outliers. Its height is 16.
fn draw_box(svg: &mut Svg, scale: &Scale, class: &str, y: f64, sorted: &[f64]) {
    let Some(figures) = spread(sorted) else { return };
    let Spread { q1, median, q3, whisker_low, whisker_high, .. } = figures;
    let hint = format!(
        "{} values: quartiles {}, {}, {}; whiskers {} and {}; largest {}",
        figures.count,
        format::duration(q1),
        format::duration(median),
        format::duration(q3),
        format::duration(whisker_low),
        format::duration(whisker_high),
        format::duration(figures.max)
    );
    let middle = y + 8.0;
    svg.line("whisker", (scale.at(whisker_low), middle), (scale.at(q1), middle));
    svg.line("whisker", (scale.at(q3), middle), (scale.at(whisker_high), middle));
    for end in [whisker_low, whisker_high] {
        svg.line("whisker", (scale.at(end), y + 4.0), (scale.at(end), y + 12.0));
    }
    svg.rect(class, (scale.at(q1), y), ((scale.at(q3) - scale.at(q1)).max(2.0), 16.0), &hint);
    svg.line("median", (scale.at(median), y), (scale.at(median), y + 16.0));
    let outliers = sorted.iter().rev().filter(|value| figures.is_outlier(**value)).take(MAX_OUTLIERS);
    svg.dots("dot outlier", outliers.map(|value| (scale.at(*value), middle)));
}

/// Size of a small plot, and the ranges of its axes.
pub(crate) const PLOT_SIZE: (f64, f64) = (460.0, 176.0);
pub(crate) const PLOT_X: (f64, f64) = (78.0, 450.0);
const PLOT_Y: (f64, f64) = (150.0, 10.0);
/// Minimum range of a vertical scale, relative to the largest value. Labels have about three digits, so those of a smaller range would be equal.
const MIN_RANGE: f64 = 0.12;

/// Returns the vertical scale of a small plot. The scale starts at zero unless this would hide the variation.
pub(crate) fn value_scale(low: f64, high: f64) -> Scale {
    let low = if low > 0.0 && low < high * 0.6 { 0.0 } else { low };
    let missing = (low.abs().max(high.abs()) * MIN_RANGE - (high - low)).max(0.0);
    Scale::new((low - missing / 2.0, high + missing / 2.0), PLOT_Y)
}

/// Draws the horizontal grid lines with their labels.
pub(crate) fn draw_grid(svg: &mut Svg, y: &Scale, unit: &str) {
    for tick in y.ticks(6) {
        svg.line("grid", (PLOT_X.0, y.at(tick)), (PLOT_X.1, y.at(tick)));
        svg.text("label", (PLOT_X.0 - 6.0, y.at(tick) + 4.0), &format::value(tick, unit));
    }
}

/// Draws a metric over the cycles, with its median, 95th percentile and drift. A band shows the central 90 % of the baseline.
pub(crate) fn draw_series(series: &Series, metric: &MetricReport, before: Option<&Series>) -> String {
    let old = before.map(Series::sorted).unwrap_or_default();
    let band = percentile(&old, 0.05).zip(percentile(&old, 0.95));
    let unknown = series.unknown.iter().step_by(series.unknown.len() / MAX_POINTS + 1).copied();
    let cycles = series.cycles.iter().copied().chain(unknown.clone().map(|(cycle, _)| cycle));
    let (first, last) = (cycles.clone().min().unwrap_or(0), cycles.max().unwrap_or(1));
    let low = band.map_or(metric.min, |(low, _)| low.min(metric.min));
    let high = band.map_or(metric.max, |(_, high)| high.max(metric.max));
    let x = Scale::new((f64::from(first), f64::from(last)), PLOT_X);
    let y = value_scale(low, high);
    let title = format!(
        "{} over {} cycles: median {}, 95th percentile {}",
        series.name,
        series.values.len(),
        format::value(metric.p50.value, &metric.unit),
        format::value(metric.p95.value, &metric.unit)
    );
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &title);
    if let Some((low, high)) = band {
        let (top, bottom) = (y.at(high), y.at(low));
        svg.rect(
            "band",
            (PLOT_X.0, top),
            (PLOT_X.1 - PLOT_X.0, (bottom - top).max(1.0)),
            "the central 90 % of the baseline",
        );
    }
    draw_grid(&mut svg, &y, &metric.unit);
    for tick in x.ticks(5).into_iter().filter(|tick| tick.fract() == 0.0) {
        svg.text("tick", (x.at(tick), PLOT_SIZE.1 - 8.0), &format::number(tick));
    }
    let outliers: std::collections::BTreeSet<u32> = metric.outliers.iter().copied().collect();
    let points = || select_points(series).map(|index| (series.cycles[index], series.values[index]));
    let position = |(cycle, value): (u32, f64)| (x.at(f64::from(cycle)), y.at(value));
    let (usual, outlying) =
        if series.values.len() <= MAX_LARGE_POINTS { ("dot few", "dot few outlier") } else { ("dot", "dot outlier") };
    svg.dots(usual, points().filter(|(cycle, _)| !outliers.contains(cycle)).map(position));
    svg.dots(outlying, points().filter(|(cycle, _)| outliers.contains(cycle)).map(position));
    // A long outage must not squeeze the known values, so its mark stays at the edge.
    svg.dots("dot few bound", unknown.map(|(cycle, bound)| position((cycle, bound.max(low).min(high)))));
    svg.line("median", (PLOT_X.0, y.at(metric.p50.value)), (PLOT_X.1, y.at(metric.p50.value)));
    svg.line("p95", (PLOT_X.0, y.at(metric.p95.value)), (PLOT_X.1, y.at(metric.p95.value)));
    draw_slope(&mut svg, series, metric, &x, &y);
    svg.finish()
}

/// Draws the drift as a line through the cycles in which it was measured.
fn draw_slope(svg: &mut Svg, series: &Series, metric: &MetricReport, x: &Scale, y: &Scale) {
    if !matches!(metric.drift.direction, DriftDirection::Rising | DriftDirection::Falling) {
        return;
    }
    let hours = series.hours.first().copied().zip(series.hours.last().copied());
    let Some(((from, to), slope)) = hours.zip(metric.drift.per_hour) else { return };
    let start = metric.drift.hours.map_or(from, |hours| to - hours);
    let skipped = series.hours.partition_point(|hour| *hour < start).min(series.values.len() - 1);
    let values = &series.values[skipped..];
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    let at = |hour: f64| y.at((mean + slope.value * (hour - f64::midpoint(start, to))).max(metric.min).min(metric.max));
    svg.line("slope", (x.at(series.cycles[skipped].into()), at(start)), (PLOT_X.1, at(to)));
}

/// Returns the indexes of the values to draw. If there are too many values, these are the minimum and the maximum of each interval.
fn select_points(series: &Series) -> impl Iterator<Item = usize> {
    let count = series.values.len();
    let intervals = if count <= MAX_POINTS { count } else { MAX_POINTS / 2 };
    (0..intervals).flat_map(move |interval| {
        let indexes = interval * count / intervals..(interval + 1) * count / intervals;
        let minimum = indexes.clone().min_by(|a, b| series.values[*a].total_cmp(&series.values[*b]));
        let maximum = indexes.max_by(|a, b| series.values[*a].total_cmp(&series.values[*b]));
        let maximum = maximum.filter(|maximum| Some(*maximum) != minimum);
        minimum.into_iter().chain(maximum)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn labels_of_almost_constant_metric_are_distinct() {
        for (low, high) in [
            (100.0, 100.3),
            (0.999, 1.0),
            (245.0, 246.0),
            (7_201.0, 7_203.0),
            (180_000.0, 180_001.0),
            (3.0, 3.0),
            (0.0, 0.0),
        ] {
            for unit in ["s", ""] {
                let ticks = value_scale(low, high).ticks(6);
                let labels: BTreeSet<String> = ticks.iter().map(|tick| format::value(*tick, unit)).collect();
                assert!(labels.len() == ticks.len() && ticks.len() > 2, "{low} to {high}: {labels:?}");
            }
        }
    }
}
