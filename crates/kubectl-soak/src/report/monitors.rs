//! Alerts and time series of monitors.

use std::collections::BTreeMap;

use minijinja::{Value, context};

use super::{
    charts::{
        plots::{PLOT_SIZE, PLOT_X, draw_grid, value_scale},
        svg::{Scale, Svg},
    },
    document::{MonitorReport, Report, UsageReport},
    format,
    statistics::describe_drift,
};
use soak_analysis::{Bucket, Direction, Drift, Series, Subject};
use soak_api::{
    checkpoint::PodUsage,
    records::{AlertRecord, BucketRecord, MonitorRecord, SeriesRecord},
    spec::monitor::Severity,
    unit::Unit,
};
use soak_plan::monitor::RESTARTS;

/// Maximum number of alerts in the table. `summary.json` contains all alerts.
const MAX_ALERTS: usize = 100;
/// Maximum number of plots of the usage of pods, and of other monitors. `summary.json` describes all.
const MAX_PLOTS: usize = 48;
/// Maximum number of time intervals in which a drift is searched.
const MAX_BUCKETS: usize = 64;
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

/// Returns the names of the monitors that had no sample and no alert.
pub(super) fn without_samples(monitors: &[MonitorRecord]) -> Vec<String> {
    let is_empty = |it: &&MonitorRecord| it.samples == 0 && it.fired == 0 && it.pods.is_empty();
    monitors.iter().filter(is_empty).map(|monitor| monitor.name.clone()).collect()
}

/// Returns the series of a monitor with their names. If it has kept no single series, returns the samples of all together.
fn named_series(monitor: &MonitorRecord) -> Vec<(&str, SeriesRecord)> {
    // The samples of different pods together show no drift.
    if monitor.series.is_empty() && monitor.pods.is_empty() && monitor.buckets.len() > 1 {
        let (width_milliseconds, buckets) = (monitor.width_milliseconds, monitor.buckets.clone());
        return vec![("", SeriesRecord { width_milliseconds, buckets })];
    }
    monitor.series.iter().map(|(name, series)| (name.as_str(), series.clone())).collect()
}

/// Describes the drift of each series of each monitor.
pub(super) fn describe_monitors(monitors: &[MonitorRecord], significance: f64) -> Vec<MonitorReport> {
    let named: Vec<_> = monitors.iter().map(named_series).collect();
    let subjects = named.iter().map(|all| all.iter().map(|(_, series)| (series, None)).collect());
    let mut drifts = find_drifts(subjects, significance).into_iter();
    let all = monitors.iter().zip(&named).flat_map(|(monitor, all)| all.iter().map(move |it| (monitor, it.0)));
    all.map(|(monitor, series)| MonitorReport {
        monitor: monitor.name.clone(),
        series: series.to_owned(),
        unit: Unit::from_name(&monitor.name).symbol().to_owned(),
        drift: drifts.next().as_ref().map(describe_drift).unwrap_or_default(),
    })
    .collect()
}

/// Returns a plot and a description of the drift for each series of each monitor.
pub(super) fn monitor_plots(report: &Report, monitors: &[MonitorRecord]) -> Vec<Value> {
    let all = monitors.iter().flat_map(|monitor| named_series(monitor).into_iter().map(move |it| (monitor, it.1)));
    all.zip(&report.monitors)
        .filter(|((_, series), _)| series.buckets.len() > 1)
        .take(MAX_PLOTS)
        .map(|((monitor, series), MonitorReport { series: name, unit, drift, .. })| {
            let name = format!("{} {name}", monitor.name).trim_end().to_owned();
            context! {
                kind => &monitor.kind,
                samples => series.buckets.iter().map(|bucket| u64::from(bucket.1)).sum::<u64>(),
                plot => Value::from_safe_string(draw_samples(&name, &series.buckets, unit)),
                drift => format::describe_drift(drift, unit),
                name,
            }
        })
        .collect()
}

/// Looks for drifts in the subjects of monitors. Each subject has its samples, and can have its restarts.
fn find_drifts<'a>(
    monitors: impl Iterator<Item = Vec<(&'a SeriesRecord, Option<&'a SeriesRecord>)>>,
    significance: f64,
) -> Vec<Drift> {
    let convert = |(samples, restarts): (_, Option<_>)| (to_series(samples), restarts.map(to_series));
    let all: Vec<Vec<_>> = monitors.map(|subjects| subjects.into_iter().map(convert).collect()).collect();
    let subjects = all
        .iter()
        .map(|it| it.iter().map(|(samples, restarts)| Subject { samples, restarts: restarts.as_ref() }).collect());
    soak_analysis::subject_drifts(&subjects.collect::<Vec<_>>(), significance)
}

fn to_series(record: &SeriesRecord) -> Series {
    let width = i64::try_from(record.width_milliseconds).unwrap_or(i64::MAX).max(1);
    let bucket =
        |&(start, count, min, mean, max): &BucketRecord| Bucket { index: start / width, count, min, mean, max };
    Series::from_buckets(MAX_BUCKETS, record.width_milliseconds, record.buckets.iter().map(bucket))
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
    let leaking: Vec<Vec<_>> = ["memory", "disk"]
        .into_iter()
        .flat_map(|resource| monitors.iter().map(move |monitor| (monitor, resource)))
        .map(|(monitor, resource)| {
            let pods = monitor.pods.iter().filter(|pod| pod.series.contains_key(resource));
            pods.map(|pod| (monitor.name.as_str(), pod, resource)).collect()
        })
        .collect();
    let subjects = leaking
        .iter()
        .map(|pods| pods.iter().map(|(_, pod, resource)| (&pod.series[*resource], pod.series.get(RESTARTS))).collect());
    let keys = leaking.iter().flatten().map(|(monitor, pod, resource)| (*monitor, pod.uid.as_str(), *resource));
    let drifts: BTreeMap<_, _> = keys.zip(find_drifts(subjects, significance)).collect();
    usage_series(monitors)
        .map(|(monitor, pod, resource, buckets)| {
            let drift = drifts.get(&(monitor, pod.uid.as_str(), resource)).copied();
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
        .take(MAX_PLOTS)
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
