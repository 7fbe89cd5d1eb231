//! Charts of a load: its rate, errors and latency over the whole run, and the distribution of its latency.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use chrono::{DateTime, Utc};

use super::{
    svg::{Scale, Svg},
    timeline::{COLORS, INJECTION, Mark},
};
use crate::report::{format, records::RunRecords};
use soak_api::records::{LoadRecord, PointRecord};

const WIDTH: f64 = 960.0;
/// Left and right end of the axes.
const X: (f64, f64) = (92.0, 948.0);
/// Bottom and top of the three panels.
const RATE: (f64, f64) = (116.0, 46.0);
const ERRORS: (f64, f64) = (216.0, 146.0);
const LATENCY: (f64, f64) = (376.0, 246.0);
/// Maximum number of points, faults and phases in a chart. More would be narrower than a pixel.
const MAX_SHAPES: usize = 1_000;
/// Number of bars of the histogram.
const BARS: usize = 60;

/// Draws three panels on one axis of time, with the faults across them and the phases above. Returns an empty string without points.
pub(crate) fn draw_timeline(load: &LoadRecord, run: &RunRecords, marks: &[Mark], phases: &[&str]) -> String {
    let points = &load.timeline[..load.timeline.len().min(MAX_SHAPES)];
    let (Some(first), Some(last)) = (points.first(), points.last()) else { return String::new() };
    let start = run.sections().map(|record| record.started_at).fold(first.from, Ord::min);
    let since = |at: DateTime<Utc>| (at - start).as_seconds_f64();
    let x = Scale::new((0.0, since(last.from) + last.seconds), X);
    let mut svg =
        Svg::new(WIDTH, LATENCY.0 + 26.0, &format!("Rate, errors and latency of the load {} over time", load.name));
    let span = |from, to| (x.at(since(from)), x.at(since(to)) - x.at(since(from)));

    svg.text("label", (X.0 - 8.0, 16.0), "phases");
    let all = run.cycles.iter().flat_map(|cycle| cycle.phases.iter().map(|phase| (cycle.cycle, phase)));
    for (cycle, phase) in all.clone().step_by(all.count().div_ceil(MAX_SHAPES).max(1)) {
        let (left, width) = span(phase.started_at, phase.finished_at.unwrap_or(phase.started_at));
        let color = phases.iter().position(|name| *name == phase.name).unwrap_or(0) % COLORS;
        svg.rect(&format!("c{color}"), (left, 6.0), (width - 0.5, 12.0), &format!("cycle {cycle}: {}", phase.name));
    }
    let faults = marks.iter().filter(|mark| mark.kind == INJECTION);
    for mark in faults.clone().step_by(faults.count().div_ceil(MAX_SHAPES).max(1)) {
        let (left, width) = span(mark.from, mark.to);
        svg.rect("fault", (left, 22.0), (width.max(2.0), LATENCY.0 - 22.0), &mark.name);
    }
    for tick in x.time_ticks(8) {
        svg.text("tick", (x.at(tick), LATENCY.0 + 18.0), &format::duration(tick));
    }

    let rate = |point: &PointRecord| point.figures.rate(point.seconds).filter(|_| point.seconds >= 0.5);
    let y = draw_panel(&mut svg, "requests per second", RATE, points.iter().filter_map(rate), "");
    let mut draw = |class, y: &dyn Fn(&PointRecord) -> Option<f64>| {
        // The line has a gap while no load was sent.
        for stretch in points
            .chunk_by(|one, next| since(next.from) - since(one.from) <= one.seconds + one.seconds.max(next.seconds))
        {
            svg.curve(class, stretch.iter().map(|it| Some((x.at(since(it.from) + it.seconds / 2.0), y(it)?))));
        }
    };
    draw("curve p50", &|point| rate(point).map(|rate| y.at(rate)));
    let latencies = points.iter().flat_map(|it| [it.figures.p50_seconds, it.figures.p99_seconds]).flatten();
    let y = LogScale::new(latencies, LATENCY);
    draw("curve p99", &|point| point.figures.p99_seconds.map(|it| y.at(it)));
    draw("curve p95", &|point| point.figures.p95_seconds.map(|it| y.at(it)));
    draw("curve p50", &|point| point.figures.p50_seconds.map(|it| y.at(it)));
    svg.text("faint", (X.0, LATENCY.1 - 8.0), "latency");
    for tick in y.ticks() {
        draw_grid_line(&mut svg, y.at(tick), &format::duration(tick));
    }

    let y =
        draw_panel(&mut svg, "failed requests", ERRORS, points.iter().filter_map(|it| it.figures.failure_rate()), "%");
    for point in points.iter().filter(|point| point.figures.failures > 0) {
        let (left, right) = (x.at(since(point.from)), x.at(since(point.from) + point.seconds));
        let top = y.at(point.figures.failure_rate().unwrap_or(0.0)).min(ERRORS.0 - 2.0);
        let hint = format!(
            "{} of {} failed at {}",
            point.figures.failures,
            point.figures.requests,
            point.from.format("%F %T UTC")
        );
        svg.rect("bad", (left, top), (right - left, ERRORS.0 - top), &hint);
    }
    svg.finish()
}

/// Draws the title and the grid of a panel that starts at zero, and returns its scale.
fn draw_panel(svg: &mut Svg, title: &str, range: (f64, f64), values: impl Iterator<Item = f64>, unit: &str) -> Scale {
    let y = Scale::new((0.0, values.fold(0.01, f64::max) * 1.05), range);
    svg.text("faint", (X.0, range.1 - 8.0), title);
    for tick in y.ticks(3) {
        draw_grid_line(svg, y.at(tick), &format::value(tick, unit));
    }
    y
}

fn draw_grid_line(svg: &mut Svg, y: f64, label: &str) {
    svg.line("grid", (X.0, y), (X.1, y));
    svg.text("label", (X.0 - 8.0, y + 4.0), label);
}

/// Logarithmic scale of latencies over whole powers of ten. During a fault, they are often a thousand times as high as usual.
struct LogScale {
    exponents: (i32, i32),
    scale: Scale,
}

impl LogScale {
    #[expect(clippy::cast_possible_truncation, reason = "the exponents are limited before")]
    fn new(values: impl Iterator<Item = f64> + Clone, range: (f64, f64)) -> Self {
        let exponents = values.map(|value| value.clamp(1e-6, 1e6).log10());
        let low = exponents.clone().reduce(f64::min).unwrap_or(-3.0).floor();
        let high = exponents.fold(low + 1.0, f64::max).ceil();
        Self { exponents: (low as i32, high as i32), scale: Scale::new((low, high), range) }
    }

    fn at(&self, value: f64) -> f64 {
        self.scale.at(value.max(1e-6).log10())
    }

    fn ticks(&self) -> impl Iterator<Item = f64> {
        (self.exponents.0..=self.exponents.1).map(|exponent| 10_f64.powi(exponent))
    }
}

/// Draws how many requests had each latency. Returns an empty string if no request has succeeded.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the position is within the axis")]
pub(crate) fn draw_histogram(load: &LoadRecord) -> String {
    const Y: (f64, f64) = (120.0, 22.0);
    let values: Vec<(f64, u64)> = load.total.latency.values().collect();
    if values.is_empty() {
        return String::new();
    }
    let (x, width) = (LogScale::new(values.iter().map(|(value, _)| *value), X), (X.1 - X.0) / BARS as f64);
    let mut bars = [0.0; BARS];
    for (value, count) in &values {
        bars[(((x.at(*value) - X.0) / width) as usize).min(BARS - 1)] += *count as f64;
    }
    let mut svg = Svg::new(WIDTH, Y.0 + 26.0, &format!("Distribution of the latency of the load {}", load.name));
    let y = draw_panel(&mut svg, "requests by latency", Y, bars.into_iter().chain([3.0]), "");
    for (index, count) in bars.into_iter().enumerate().filter(|(_, count)| *count > 0.0) {
        // A few slow requests must stay visible next to millions of fast ones.
        let top = y.at(count).min(Y.0 - 2.0);
        svg.rect("c0", (X.0 + index as f64 * width, top), (width - 1.0, Y.0 - top), &format!("{count} requests"));
    }
    for tick in x.ticks() {
        svg.text("tick", (x.at(tick).min(X.1 - 14.0), Y.0 + 18.0), &format::duration(tick));
    }
    let figures = &load.total.figures;
    for (class, seconds) in
        [("curve p50", figures.p50_seconds), ("curve p95", figures.p95_seconds), ("curve p99", figures.p99_seconds)]
    {
        if let Some(at) = seconds.map(|seconds| x.at(seconds)) {
            svg.line(class, (at, Y.0), (at, Y.1));
        }
    }
    svg.finish()
}
