//! Drifts in the time series of monitors.

use std::collections::BTreeMap;

use super::statistics::describe_drift;
use crate::report::document::{MonitorReport, UsageReport};
use soak_analysis::{Bucket, Direction, Drift, Series, Subject};
use soak_api::{
    MetricName,
    checkpoint::{CheckResult, Evidence, PodUsage},
    records::{BucketRecord, MonitorRecord, SeriesRecord},
    spec::{criteria::Statistic, monitor::MonitorKind},
    unit::Unit,
};
use soak_plan::monitor::RESTARTS;

/// Maximum number of time intervals in which a drift is searched.
const MAX_BUCKETS: usize = 64;
/// Maximum time for which a drift is extrapolated.
const HOURS_PER_YEAR: f64 = 8_766.0;

/// Returns the names of the monitors that had no sample and no alert.
pub(crate) fn without_samples(monitors: &[MonitorRecord]) -> Vec<String> {
    let is_empty = |it: &&MonitorRecord| it.samples == 0 && it.fired == 0 && it.pods.is_empty();
    monitors.iter().filter(is_empty).map(|monitor| monitor.name.clone()).collect()
}

/// Returns the series of a monitor with their names. If it has kept no single series, returns the samples of all together.
pub(crate) fn named_series(monitor: &MonitorRecord) -> Vec<(&str, SeriesRecord)> {
    // The samples of different pods together show no drift.
    if monitor.series.is_empty() && monitor.pods.is_empty() && monitor.buckets.len() > 1 {
        let (width_milliseconds, buckets) = (monitor.width_milliseconds, monitor.buckets.clone());
        return vec![("", SeriesRecord { width_milliseconds, buckets })];
    }
    monitor.series.iter().map(|(name, series)| (name.as_str(), series.clone())).collect()
}

/// Describes the drift of each series of each monitor.
pub(crate) fn describe_monitors(
    monitors: &[MonitorRecord],
    checks: &[CheckResult],
    significance: f64,
) -> Vec<MonitorReport> {
    let named: Vec<_> = monitors.iter().map(named_series).collect();
    let subjects = named.iter().map(|all| all.iter().map(|(_, series)| (series, None)).collect());
    let mut drifts = find_drifts(subjects, significance).into_iter();
    let all = monitors.iter().zip(&named).flat_map(|(monitor, all)| all.iter().map(move |it| (monitor, it.0)));
    all.map(|(monitor, series)| MonitorReport {
        monitor: monitor.name.clone(),
        series: series.to_owned(),
        unit: unit(monitor, checks).to_owned(),
        drift: drifts.next().as_ref().map_or_default(describe_drift),
    })
    .collect()
}

/// Returns the unit of the samples of a monitor, from a check of them or from its name.
fn unit<'a>(monitor: &MonitorRecord, checks: &'a [CheckResult]) -> &'a str {
    let has_unit_of_samples =
        |it: &&Evidence| !matches!(it.statistic, Some(Statistic::FailureRate | Statistic::Change));
    let mut checks = checks.iter().map(|check| &check.evidence).filter(has_unit_of_samples);
    let check = checks.find(|it| it.metric_name() == MetricName::monitor(&monitor.name) && !it.unit.is_empty());
    check.map_or_else(|| Unit::from_name(&monitor.name).symbol(), |it| &it.unit)
}

/// Looks for drifts in the subjects of monitors. Each subject has its samples, and can have its restarts.
pub(crate) fn find_drifts<'a>(
    monitors: impl Iterator<Item = Vec<(&'a SeriesRecord, Option<&'a SeriesRecord>)>>,
    significance: f64,
) -> Vec<Drift> {
    let convert = |(samples, restarts): (_, Option<_>)| (to_series(samples), restarts.map(to_series));
    let all: Vec<Vec<_>> = monitors.map(|subjects| subjects.into_iter().map(convert).collect()).collect();
    let subjects = all.iter().map(|it| {
        it.iter().map(|(samples, restarts)| Subject { samples, restarts: restarts.as_ref(), memory: None }).collect()
    });
    soak_analysis::subject_drifts(&subjects.collect::<Vec<_>>(), significance)
}

fn to_series(record: &SeriesRecord) -> Series {
    let width = i64::try_from(record.width_milliseconds).unwrap_or(i64::MAX).max(1);
    let bucket =
        |&BucketRecord { start, count, min, mean, max }| Bucket { index: start / width, count, min, mean, max };
    Series::from_buckets(MAX_BUCKETS, record.width_milliseconds, record.buckets.iter().map(bucket))
}

/// Returns the samples of all pods with their monitors and resources.
pub(crate) fn usage_series(
    monitors: &[MonitorRecord],
) -> impl Iterator<Item = (&str, &PodUsage<SeriesRecord>, &str, &[BucketRecord])> {
    let pods = monitors.iter().flat_map(|monitor| monitor.pods.iter().map(|pod| (monitor.name.as_str(), pod)));
    pods.flat_map(|(monitor, pod)| {
        let series = pod.series.iter().filter(|(_, series)| !series.buckets.is_empty());
        series.map(move |(resource, series)| (monitor, pod, resource.as_str(), series.buckets.as_slice()))
    })
}

/// Describes the resource usage of pods.
pub(crate) fn describe_usage(monitors: &[MonitorRecord], significance: f64) -> Vec<UsageReport> {
    // The load causes changes of the CPU usage, and restarts are single events.
    let leaking: Vec<Vec<_>> = ["memory", "disk"]
        .into_iter()
        // The check of a `podLeaks` monitor judges its resources.
        .flat_map(|resource| {
            monitors
                .iter()
                .filter(|monitor| monitor.kind != MonitorKind::PodLeaks)
                .map(move |monitor| (monitor, resource))
        })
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
            let last = buckets.last().map_or(0.0, |bucket| f64::from(bucket.mean));
            let slope = drift.filter(|drift| drift.direction == Direction::Rising).and_then(|drift| drift.slope);
            let hours_to_limit = limit.zip(slope).map(|(limit, slope)| (limit - last).max(0.0) / slope.value);
            let samples: f64 = buckets.iter().map(|bucket| f64::from(bucket.count)).sum();
            UsageReport {
                monitor: monitor.to_owned(),
                pod: pod.pod.clone(),
                uid: pod.uid.clone(),
                resource: resource.to_owned(),
                mean: buckets.iter().map(|bucket| f64::from(bucket.mean) * f64::from(bucket.count)).sum::<f64>()
                    / samples,
                max: buckets.iter().map(|bucket| f64::from(bucket.max)).fold(f64::NEG_INFINITY, f64::max),
                last,
                drift: drift.as_ref().map(describe_drift),
                limit,
                hours_to_limit: hours_to_limit.filter(|hours| *hours <= HOURS_PER_YEAR),
            }
        })
        .collect()
}
