//! Alerts and time series of monitors.

use minijinja::{Value, context};

use super::{
    document::{Report, UsageReport},
    format,
    plots::{PLOT_SIZE, PLOT_X, draw_grid, value_scale},
    statistics::{describe_drift, estimate},
    svg::{Scale, Svg},
};
use soak_analysis::{Direction, Drift};
use soak_api::{
    monitor::Severity,
    records::{AlertRecord, BucketRecord, MonitorRecord, SeriesRecord},
    status::PodUsage,
};

/// Maximum number of alerts in the table. `summary.json` contains all alerts.
const MAX_ALERTS: usize = 100;
/// Maximum number of plots of the usage of pods. `summary.json` describes all.
const MAX_USAGE_PLOTS: usize = 48;
/// Maximum time for which a drift is extrapolated.
const HOURS_PER_YEAR: f64 = 8_766.0;

/// Returns the rows of the alert table, newest first.
pub(super) fn alert_rows(report: &Report) -> Vec<Value> {
    report.alerts.iter().rev().take(MAX_ALERTS).map(|alert| alert_row(report, alert)).collect()
}

fn alert_row(report: &Report, alert: &AlertRecord) -> Value {
    let lasted = alert.resolved_at.map_or_else(
        || format::unresolved_alert(report).to_owned(),
        |end| format::duration((end - alert.fired_at).as_seconds_f64().max(0.0)),
    );
    context! {
        alert => &alert.alert,
        monitor => &alert.monitor,
        subject => &alert.subject,
        severity => format!("{:?}", alert.severity).to_lowercase(),
        class => match alert.severity {
            Severity::Critical => "bad",
            Severity::Warning => "warning",
            Severity::Info => "",
        },
        fired_at => alert.fired_at.format("%Y-%m-%d %H:%M:%S UTC").to_string(),
        lasted => lasted,
        cause => &alert.cause,
    }
}

/// Returns a plot and a description of the drift for each monitor.
pub(super) fn monitor_plots(monitors: &[MonitorRecord], significance: f64) -> Vec<Value> {
    // The samples of different pods together show no drift.
    let monitors: Vec<&MonitorRecord> =
        monitors.iter().filter(|monitor| monitor.buckets.len() > 1 && monitor.pods.is_empty()).collect();
    let drifts = find_drifts(monitors.iter().map(|monitor| monitor.buckets.as_slice()), significance);
    monitors
        .into_iter()
        .zip(&drifts)
        .map(|(monitor, drift)| {
            context! {
                name => &monitor.name,
                kind => &monitor.kind,
                samples => monitor.samples,
                plot => Value::from_safe_string(draw_samples(&monitor.name, &monitor.buckets, "")),
                drift => format_drift(drift),
            }
        })
        .collect()
}

/// Looks for drifts in the means of the time intervals.
fn find_drifts<'a>(series: impl Iterator<Item = &'a [BucketRecord]>, significance: f64) -> Vec<Drift> {
    let means: Vec<(Vec<f64>, Vec<f64>)> =
        series.map(|buckets| buckets.iter().map(|bucket| (hours(bucket.0), f64::from(bucket.3))).unzip()).collect();
    let means: Vec<(&[f64], &[f64])> =
        means.iter().map(|(hours, means)| (hours.as_slice(), means.as_slice())).collect();
    soak_analysis::drifts(&means, significance)
}

/// Returns the samples of all pods with their monitors and resources.
fn usage_series(
    monitors: &[MonitorRecord],
) -> impl Iterator<Item = (&str, &PodUsage<SeriesRecord>, &str, &[BucketRecord])> {
    let pods = monitors.iter().flat_map(|monitor| monitor.pods.iter().map(|pod| (monitor.name.as_str(), pod)));
    pods.flat_map(|(monitor, pod)| {
        let series = pod.series.iter().filter(|(_, series)| !series.buckets.is_empty());
        series.map(move |(resource, series)| (monitor, pod, resource.as_str(), series.buckets.as_slice()))
    })
}

/// Describes the resource usage of pods.
pub(super) fn describe_usage(monitors: &[MonitorRecord], significance: f64) -> Vec<UsageReport> {
    // The load causes changes of the CPU usage, and restarts are single events.
    let can_leak = |resource: &str| matches!(resource, "memory" | "disk");
    let leaks = usage_series(monitors).filter(|(_, _, resource, _)| can_leak(resource));
    let mut drifts = find_drifts(leaks.map(|(.., buckets)| buckets), significance).into_iter();
    usage_series(monitors)
        .map(|(monitor, pod, resource, buckets)| {
            let drift = if can_leak(resource) { drifts.next() } else { None };
            #[expect(clippy::cast_precision_loss, reason = "limits are far below 2^53")]
            let limit = pod.memory_limit.filter(|_| resource == "memory").map(|limit| limit as f64);
            let last = buckets.last().map_or(0.0, |bucket| f64::from(bucket.3));
            let slope = drift.filter(|drift| drift.direction == Direction::Rising).and_then(|drift| drift.slope);
            let hours_to_limit = limit.zip(slope).map(|(limit, slope)| (limit - last).max(0.0) / slope.value);
            let samples: f64 = buckets.iter().map(|bucket| f64::from(bucket.1)).sum();
            UsageReport {
                monitor: monitor.to_owned(),
                pod: pod.pod.clone(),
                uid: pod.uid.clone(),
                resource: resource.to_owned(),
                mean: buckets.iter().map(|bucket| f64::from(bucket.3) * f64::from(bucket.1)).sum::<f64>() / samples,
                max: buckets.iter().map(|bucket| f64::from(bucket.4)).fold(f64::NEG_INFINITY, f64::max),
                last,
                drift: drift.as_ref().map(describe_drift),
                limit,
                hours_to_limit: hours_to_limit.filter(|hours| *hours <= HOURS_PER_YEAR),
            }
        })
        .collect()
}

/// Returns a plot for each resource of each pod that changes.
pub(super) fn usage_plots(report: &Report, monitors: &[MonitorRecord]) -> Vec<Value> {
    usage_series(monitors)
        .zip(&report.usage)
        .filter(|((_, _, resource, buckets), _)| buckets.len() > 1 && *resource != "restarts")
        .take(MAX_USAGE_PLOTS)
        .map(|((monitor, pod, resource, buckets), usage)| {
            let unit = if resource == "cpu" { "" } else { "B" };
            let name = format!("{} {resource}", pod.pod);
            context! {
                name => &name,
                kind => monitor,
                samples => buckets.iter().map(|bucket| u64::from(bucket.1)).sum::<u64>(),
                plot => Value::from_safe_string(draw_samples(&name, buckets, unit)),
                drift => format::growth(usage),
            }
        })
        .collect()
}

/// Describes a drift. Returns `None` if no drift was detected.
fn format_drift(drift: &Drift) -> Option<String> {
    let verb = match drift.direction {
        Direction::Rising => "rises",
        Direction::Falling => "falls",
        _ => return None,
    };
    let slope = drift.slope?;
    let interval = format::interval(&estimate(&slope), "");
    Some(format!("{verb} by {} per hour ({interval})", format::number(slope.value.abs())))
}

#[expect(clippy::cast_precision_loss, reason = "milliseconds since 1970 are below 2^53")]
fn hours(millis: i64) -> f64 {
    millis as f64 / 3_600_000.0
}

/// Draws the mean and the range of the samples in each interval.
fn draw_samples(name: &str, buckets: &[BucketRecord], unit: &str) -> String {
    let first = buckets.first().map_or(0, |bucket| bucket.0);
    let seconds = |millis: i64| hours(millis - first) * 3_600.0;
    let last = buckets.last().map_or(0, |bucket| bucket.0);
    let low = buckets.iter().map(|bucket| f64::from(bucket.2)).fold(f64::INFINITY, f64::min);
    let high = buckets.iter().map(|bucket| f64::from(bucket.4)).fold(f64::NEG_INFINITY, f64::max);
    let (x, y) = (Scale::new((0.0, seconds(last)), PLOT_X), value_scale(low, high));
    let samples: u64 = buckets.iter().map(|bucket| u64::from(bucket.1)).sum();
    let title = format!("{name}: {samples} samples over {}", format::duration(seconds(last)));
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &title);
    draw_grid(&mut svg, &y, unit);
    for tick in x.time_ticks(5) {
        svg.text("tick", (x.at(tick), PLOT_SIZE.1 - 8.0), &format::duration(tick));
    }
    for (from, _, minimum, _, maximum) in buckets {
        let at = x.at(seconds(*from));
        svg.line("range", (at, y.at(f64::from(*minimum))), (at, y.at(f64::from(*maximum))));
    }
    svg.dots("dot", buckets.iter().map(|bucket| (x.at(seconds(bucket.0)), y.at(f64::from(bucket.3)))));
    svg.finish()
}
