//! Charts of checks and metrics over the runs.

#![expect(clippy::cast_precision_loss, reason = "a history has far fewer than 2^53 runs")]

use chrono::TimeDelta;
use minijinja::{Value, context};

use super::{Nights, name};
use crate::report::{
    analyze::trend::{MEAN, SUCCESS_RATE, TrendChange, TrendReport, trend},
    render::charts::{
        plots::{PLOT_SIZE, PLOT_X, PLOT_Y, draw_grid, value_scale},
        svg::{Scale, Svg},
    },
    sentences::format,
};
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CheckResult, Evidence, Outcome},
    records::{HistoryEntry, SummaryRecord},
    spec::criteria::Statistic,
};

/// Maximum number of values for which a chart uses large points.
const MAX_LARGE_POINTS: usize = 60;
/// Number of dates on the horizontal axis.
const DATES: usize = 4;

/// Value of one run.
struct Point<'a> {
    x: f64,
    value: f64,
    /// Result of the check, if the chart shows one.
    check: Option<&'a CheckResult>,
}

impl Nights<'_> {
    /// Returns the figures of the checks, and then those of the metrics. Changed metrics come first.
    pub(super) fn figures(self) -> Vec<Value> {
        // A run that has waited can start after a later one, but the charts keep the order of the history.
        let summarize =
            |entry: &HistoryEntry| SummaryRecord { started_at: Some(entry.created_at), ..entry.to_summary() };
        let mut rows = trend(&self.entries.iter().map(summarize).collect::<Vec<_>>());
        rows.sort_by_key(|row| (check_name(row).is_none(), row.changes.is_empty()));
        let mut shown: Vec<&TrendReport> = Vec::new();
        for row in &rows {
            // A check has its limit to show, but a metric needs a course that no other chart has.
            let text = |value: f64| format::value(value, &row.unit);
            let is_constant = row.values.windows(2).all(|pair| text(pair[0]) == text(pair[1]));
            let is_repeated = shown.iter().any(|known| (&known.values, &known.unit) == (&row.values, &row.unit));
            if check_name(row).is_some() || !is_constant && !is_repeated {
                shown.push(row);
            }
        }
        shown.into_iter().map(|row| self.figure(row)).collect()
    }

    /// Returns the label of a run on an axis.
    pub(super) fn label(self, entry: &HistoryEntry) -> String {
        let span =
            self.entries.first().zip(self.entries.last()).map(|(first, last)| last.created_at - first.created_at);
        entry.created_at.format(if span < Some(TimeDelta::days(1)) { "%R" } else { "%b %-d" }).to_string()
    }

    fn figure(self, row: &TrendReport) -> Value {
        let x = Scale::new((-0.5, self.entries.len() as f64 - 0.5), PLOT_X);
        let point = |(position, value): (&usize, &f64)| Point {
            x: x.at(*position as f64),
            value: *value,
            check: self.entries[*position].checks.iter().find(|it| Some(it.status.name.as_str()) == check_name(row)),
        };
        let points: Vec<Point<'_>> = row.positions.iter().zip(&row.values).map(point).collect();
        let check = points.last().and_then(|point| point.check);
        let describe = |change: &TrendChange| {
            let [before, after] = [change.before, change.after].map(|value| format::value(value, &row.unit));
            format!("from {before} to {after} since {}", name(&self.entries[row.positions[change.index]]))
        };
        context! {
            title => check_name(row).map_or_else(|| describe_metric(&row.name), |name| format!("Check {name}")),
            subtitle => check.map_or_else(|| row.name.clone(), |check| describe_quantity(&check.evidence)),
            changes => row.changes.iter().map(describe).collect::<Vec<_>>(),
            chart => Value::from_safe_string(self.draw(row, &points, &x)),
        }
    }

    fn draw(self, row: &TrendReport, points: &[Point<'_>], x: &Scale) -> String {
        let values = points.iter().flat_map(|point| point.limits().into_iter().flatten().chain([point.value]));
        let (low, high) = (values.clone().fold(f64::INFINITY, f64::min), values.fold(f64::NEG_INFINITY, f64::max));
        let y = scale_up_to_tick(low, high, &row.unit);
        let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &format!("{} over {} runs", row.name, points.len()));
        draw_grid(&mut svg, &y, &row.unit);
        for (index, entry) in self.entries.iter().enumerate().step_by(self.entries.len().div_ceil(DATES)) {
            svg.text("tick", (x.at(index as f64), PLOT_SIZE.1 - 8.0), &self.label(entry));
        }
        let half_step = (x.at(1.0) - x.at(0.0)) / 2.0;
        for change in &row.changes {
            let at = points[change.index].x - half_step;
            svg.line("slope", (at, PLOT_Y.0), (at, PLOT_Y.1));
        }
        // A threshold can change from one run to the next.
        for same in points.chunk_by(|one, next| one.limits() == next.limits()) {
            let (from, to) = (same[0].x - half_step, same[same.len() - 1].x + half_step);
            for limit in same[0].limits().into_iter().flatten() {
                svg.line("threshold", (from, y.at(limit)), (to, y.at(limit)));
            }
        }
        let size = if points.len() <= MAX_LARGE_POINTS { "dot few" } else { "dot" };
        let (failed, others): (Vec<_>, Vec<_>) =
            points.iter().partition(|point| point.check.is_some_and(|it| it.status.outcome == Outcome::Failed));
        svg.dots(size, others.iter().map(|point| (point.x, y.at(point.value))));
        svg.dots(&format!("{size} outlier"), failed.iter().map(|point| (point.x, y.at(point.value))));
        for limit in points.last().into_iter().flat_map(Point::limits).flatten() {
            let at = (PLOT_X.0 + 4.0, (y.at(limit) - 5.0).max(PLOT_Y.1 + 12.0));
            svg.text("halo", at, &format!("limit {}", format::value(limit, &row.unit)));
        }
        svg.finish()
    }
}

impl Point<'_> {
    fn limits(&self) -> [Option<f64>; 2] {
        self.check.map_or([None; 2], |check| [check.evidence.min, check.evidence.max])
    }
}

/// Returns a vertical scale whose highest tick is not below the highest value.
fn scale_up_to_tick(low: f64, high: f64, unit: &str) -> Scale {
    let mut scale = value_scale(low, high);
    // A larger range can have larger steps, and so needs another look.
    for _ in 0..3 {
        match scale.ticks_in(5, unit)[..] {
            [.., below, top] if top < high => scale = value_scale(low, top + (top - below)),
            _ => break,
        }
    }
    scale
}

/// Returns the name of a row in words.
fn describe_metric(name: &str) -> String {
    let (metric, mean) = name.strip_suffix(MEAN).map_or((name, ""), |metric| (metric, MEAN));
    let words = match MetricName::parse(metric) {
        MetricName::Cycle => "Duration of a cycle".into(),
        MetricName::Phase(phase) => format!("Duration of phase {phase}"),
        MetricName::Output { step, output } => format!("Output {output} of step {step}"),
        MetricName::Load { load, request, figure } => {
            let figure = match figure {
                RequestFigure::Latency => "Latency",
                RequestFigure::Rate => "Requests per second",
                RequestFigure::FailureRate | RequestFigure::Outcomes => "Failed requests",
            };
            request
                .map_or_else(|| format!("{figure} of load {load}"), |name| format!("{figure} of {name} in load {load}"))
        }
        _ if metric == SUCCESS_RATE => "Successful cycles".into(),
        _ => metric.to_owned(),
    };
    words + mean
}

fn check_name(row: &TrendReport) -> Option<&str> {
    row.name.strip_prefix("checks.")
}

fn describe_quantity(evidence: &Evidence) -> String {
    match evidence.statistic {
        Some(Statistic::GrowthPerHour) => format!("growth per hour of {}", evidence.quantity()),
        Some(Statistic::FailureRate) => format!("failure rate of {}", evidence.quantity()),
        Some(statistic) => format!("{statistic:?} of {}", evidence.quantity()),
        None => "cycles in which the condition was true".to_owned(),
    }
}
