//! Plots of metrics over the cycles, and of samples over time.

use super::svg::{Scale, Svg};
use crate::report::{
    analyze::{fault_periods::FaultPeriod, series::CycleSeries},
    document::{DriftDirection, MetricReport},
    sentences::format,
};
use soak_analysis::percentile;
use soak_api::records::BucketRecord;

/// Maximum number of points in a plot.
const MAX_POINTS: usize = 600;
/// Maximum number of values for which a plot uses large points.
const MAX_LARGE_POINTS: usize = 60;

/// Size of a small plot, and the ranges of its axes.
pub(crate) const PLOT_SIZE: (f64, f64) = (460.0, 176.0);
pub(crate) const PLOT_X: (f64, f64) = (78.0, 450.0);
pub(crate) const PLOT_Y: (f64, f64) = (150.0, 10.0);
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
    for tick in y.ticks_in(5, unit) {
        svg.line("grid", (PLOT_X.0, y.at(tick)), (PLOT_X.1, y.at(tick)));
        svg.text("label", (PLOT_X.0 - 6.0, y.at(tick) + 4.0), &format::value(tick, unit));
    }
}

/// Draws a metric over the cycles, with its median, 95th percentile and drift. A band shows the central 90 % of the baseline.
pub(crate) fn draw_series(
    series: &CycleSeries,
    metric: &MetricReport,
    before: Option<&CycleSeries>,
    limits: &[Limit],
) -> String {
    let old = before.map_or_default(CycleSeries::sorted);
    let band = percentile(&old, 0.05).zip(percentile(&old, 0.95));
    let unknown = series.unknown.iter().step_by(series.unknown.len() / MAX_POINTS + 1).copied();
    let cycles = series.cycles.iter().copied().chain(unknown.clone().map(|(cycle, _)| cycle));
    let (first, last) = (cycles.clone().min().unwrap_or(0), cycles.max().unwrap_or(1));
    let low = band.map_or(metric.min, |(low, _)| low.min(metric.min));
    let high = band.map_or(metric.max, |(_, high)| high.max(metric.max));
    let x = Scale::new((f64::from(first), f64::from(last)), PLOT_X);
    let hours = series.hours.last().zip(series.hours.first()).map_or(0.0, |(last, first)| last - first);
    let lines: Vec<_> =
        limits.iter().map(|limit| limit.line(series.values.first().copied().unwrap_or(0.0), hours)).collect();
    let y = scale_with(low, high, &lines);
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
    draw_limits(&mut svg, &y, limits, &lines, &metric.unit);
    svg.finish()
}

/// Draws the drift as a line through the cycles in which it was measured.
fn draw_slope(svg: &mut Svg, series: &CycleSeries, metric: &MetricReport, x: &Scale, y: &Scale) {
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
fn select_points(series: &CycleSeries) -> impl Iterator<Item = usize> {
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

/// Threshold of a check in a plot.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Limit {
    Level(f64),
    /// Allowed growth, which is drawn from the first value.
    PerHour(f64),
}

impl Limit {
    /// Returns the values at the left and the right end of a plot.
    fn line(self, first: f64, hours: f64) -> (f64, f64) {
        match self {
            Self::Level(level) => (level, level),
            Self::PerHour(slope) => (first, first + slope * hours),
        }
    }
}

fn scale_with(low: f64, high: f64, lines: &[(f64, f64)]) -> Scale {
    let ends = lines.iter().flat_map(|(left, right)| [*left, *right]);
    value_scale(ends.clone().fold(low, f64::min), ends.fold(high, f64::max))
}

fn draw_limits(svg: &mut Svg, y: &Scale, limits: &[Limit], lines: &[(f64, f64)], unit: &str) {
    for (limit, (left, right)) in limits.iter().zip(lines) {
        let label = match limit {
            Limit::Level(level) => format!("limit {}", format::value(*level, unit)),
            Limit::PerHour(slope) => format!("allowed: {} per hour", format::value(*slope, unit)),
        };
        svg.line("threshold", (PLOT_X.0, y.at(*left)), (PLOT_X.1, y.at(*right)));
        svg.text("label halo", (PLOT_X.1, (y.at(*right) - 5.0).max(PLOT_Y.1 + 12.0)), &label);
    }
}

/// Draws the mean and the range of the samples in each interval. Returns an empty string without samples.
pub(crate) fn draw_samples(name: &str, buckets: &[BucketRecord], unit: &str, limits: &[Limit]) -> String {
    draw_samples_and_faults(name, buckets, unit, limits, &[])
}

/// Fault in a plot of samples.
pub(crate) struct FaultMark {
    pub(crate) period: FaultPeriod,
    /// Whether the plot is about this fault.
    pub(crate) is_suspect: bool,
}

/// Does the same as [`draw_samples`], with the faults behind the samples.
#[expect(clippy::cast_precision_loss, reason = "milliseconds since 1970 are below 2^53")]
pub(crate) fn draw_samples_and_faults(
    name: &str,
    buckets: &[BucketRecord],
    unit: &str,
    limits: &[Limit],
    faults: &[FaultMark],
) -> String {
    let buckets = &buckets[..buckets.len().min(MAX_POINTS)];
    let (Some(first), Some(last)) = (buckets.first(), buckets.last()) else { return String::new() };
    let seconds = |millis: i64| millis.saturating_sub(first.start) as f64 / 1e3;
    let low = buckets.iter().map(|bucket| f64::from(bucket.min)).fold(f64::INFINITY, f64::min);
    let high = buckets.iter().map(|bucket| f64::from(bucket.max)).fold(f64::NEG_INFINITY, f64::max);
    let lines: Vec<_> =
        limits.iter().map(|limit| limit.line(first.mean.into(), seconds(last.start) / 3_600.0)).collect();
    let (x, y) = (Scale::new((0.0, seconds(last.start)), PLOT_X), scale_with(low, high, &lines));
    let samples: u64 = buckets.iter().map(|bucket| u64::from(bucket.count)).sum();
    let title = format!("{name}: {samples} samples over {}", format::duration(seconds(last.start)));
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &title);
    draw_grid(&mut svg, &y, unit);
    for tick in x.time_ticks(5) {
        svg.text("tick", (x.at(tick).min(PLOT_X.1 - 12.0), PLOT_SIZE.1 - 8.0), &format::duration(tick));
    }
    for FaultMark { period, is_suspect } in faults.iter().take(MAX_POINTS) {
        let [from, to] = [period.from, period.to].map(|time| seconds(time.timestamp_millis()));
        if to >= 0.0 && from <= seconds(last.start) {
            let (class, top) = if *is_suspect { ("fault suspect", PLOT_Y.1) } else { ("fault", PLOT_Y.0 - 4.0) };
            svg.rect(class, (x.at(from), top), ((x.at(to) - x.at(from)).max(2.0), PLOT_Y.0 - top), &period.name);
        }
    }
    for bucket in buckets {
        let at = x.at(seconds(bucket.start));
        svg.line("range", (at, y.at(bucket.min.into())), (at, y.at(bucket.max.into())));
    }
    svg.dots("dot few", buckets.iter().map(|bucket| (x.at(seconds(bucket.start)), y.at(f64::from(bucket.mean)))));
    draw_limits(&mut svg, &y, limits, &lines, unit);
    svg.finish()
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
