//! Samples of single subjects: one series for each resource of a pod, and for each object or time series of a monitor.

use std::{cmp::Reverse, collections::BTreeMap};

use serde_json::Value;

use soak_analysis::Series;
use soak_api::{
    checkpoint::{PodUsage, Resource},
    text,
};

/// Maximum length of a UID in bytes. Those of Kubernetes have 36, but the server of a tenant can return any string.
const MAX_UID_BYTES: usize = 64;

/// Maximum number of pods with series per monitor.
pub const MAX_PODS: usize = 16;
/// Resource that counts the restarts since the creation of a pod.
pub const RESTARTS: &str = "restarts";
/// Name of the series with the samples of the monitor itself.
pub const VALUE: &str = "value";
/// Resources with a series. The variable `usage` has fields with the same names.
pub(crate) const RESOURCES: [&str; 4] = ["cpu", "memory", "disk", RESTARTS];
/// Resources whose worst pod is never dropped.
const WATCHED_RISES: [&str; 3] = ["memory", "disk", RESTARTS];

/// Returns the samples of a pod from the variable `usage` or `resources`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
pub(super) fn samples(name: &str, usage: &Value) -> PodUsage<f64> {
    let sample = |resource: &str| Some((resource.to_owned(), usage[resource].as_f64()?));
    let resources = RESOURCES.into_iter().chain(Resource::BUILT_IN.map(|(name, _)| name));
    let gauges = usage["gauges"].as_object().into_iter().flatten();
    let gauges = gauges.filter_map(|(name, value)| Some((Resource::Gauge(name.clone()).to_string(), value.as_f64()?)));
    PodUsage {
        pod: name.to_owned(),
        uid: text::cut(usage["uid"].as_str().unwrap_or_default(), MAX_UID_BYTES),
        created_at: usage["createdAt"].as_str().and_then(|time| time.parse().ok()),
        memory_limit: usage["memoryLimit"].as_f64().map(|bytes| bytes as u64),
        series: resources.filter_map(sample).chain(gauges).collect(),
    }
}

/// Returns a subject that is not a pod, without samples. Only its name identifies it.
pub(super) fn subject(name: &str) -> PodUsage<f64> {
    let digest = soak_api::records::digest(name);
    let uid = digest[digest.len() - 16..].to_owned();
    PodUsage { pod: name.to_owned(), uid, created_at: None, memory_limit: None, series: BTreeMap::new() }
}

/// Series of the pods of one monitor. If there are more than [`MAX_PODS`], the pods with the latest samples are kept, and for
/// memory, disk and restarts the pod in which they have risen most.
#[derive(Clone, Debug, PartialEq)]
pub struct PodSeries {
    buckets: usize,
    width: u64,
    pods: Vec<PodUsage<Series>>,
}

impl PodSeries {
    /// Creates an object without pods. The parameters are those of [`Series::new`].
    pub const fn new(buckets: usize, width: u64) -> Self {
        Self { buckets, width, pods: Vec::new() }
    }

    /// Returns the pods and their series.
    pub fn pods(&self) -> &[PodUsage<Series>] {
        &self.pods
    }

    /// Adds samples that were taken `millis` milliseconds after 1970.
    pub fn record(&mut self, millis: i64, pods: &[PodUsage<f64>]) {
        self.add(pods, |series, sample| {
            series.record(millis, *sample);
        });
    }

    /// Adds the buckets of `other` that end after `from`, but not after `until` (milliseconds after 1970).
    pub fn merge_range(&mut self, other: &Self, from: i64, until: i64) {
        self.add(&other.pods, |series, new| series.merge_range(new, from, until));
    }

    /// Adds the lowest and the highest number of restarts of each pod in `other`, but skips numbers within the range that is known for that pod.
    pub fn merge_restarts(&mut self, other: &Self) {
        for pod in &other.pods {
            let Some(series) = pod.series.get(RESTARTS) else { continue };
            let (Some(new), Some(end)) = (series.total(), series.end()) else { continue };
            for count in [new.min, new.max] {
                let known =
                    self.pods.iter().find(|it| it.uid == pod.uid).and_then(|it| it.series.get(RESTARTS)?.total());
                if known.is_none_or(|known| !(known.min..=known.max).contains(&count)) {
                    let series = [(RESTARTS.to_owned(), count.into())].into();
                    self.record(end - 1, &[PodUsage { series, ..pod.map(|_| 0.0) }]);
                }
            }
        }
    }

    fn add<T>(&mut self, pods: &[PodUsage<T>], add: impl Fn(&mut Series, &T)) {
        for new in pods {
            let at = self.pods.iter().position(|pod| pod.uid == new.uid).unwrap_or_else(|| {
                let (pod, uid) = (new.pod.clone(), new.uid.clone());
                self.pods.push(PodUsage { pod, uid, created_at: None, memory_limit: None, series: BTreeMap::new() });
                self.pods.len() - 1
            });
            let pod = &mut self.pods[at];
            (pod.created_at, pod.memory_limit) = (new.created_at, new.memory_limit);
            for (resource, value) in &new.series {
                let series = pod.series.entry(resource.clone());
                add(series.or_insert_with(|| Series::new(self.buckets, self.width)), value);
            }
        }
        self.drop_empty();
        // The sort is stable, so a new pod doesn't replace another one that still runs.
        self.pods.sort_by_key(|pod| Reverse(pod.series.values().filter_map(Series::end).max()));
        if self.pods.len() > MAX_PODS {
            for resource in WATCHED_RISES {
                self.move_worst_to_front(resource);
            }
            self.pods.truncate(MAX_PODS);
        }
    }

    fn move_worst_to_front(&mut self, resource: &str) {
        let rise = |pod: &PodUsage<Series>| {
            let buckets = pod.series.get(resource)?.buckets();
            // The first half can be a warm-up.
            let late = &buckets[buckets.len() / 2..];
            let start = if resource == RESTARTS { buckets.first()?.min } else { late.first()?.mean };
            Some(late.iter().map(|bucket| bucket.max).fold(start, f32::max) - start).filter(|rise| *rise > 0.0)
        };
        let rises = self.pods.iter().enumerate().filter_map(|(index, pod)| Some((index, rise(pod)?)));
        if let Some((worst, _)) = rises.max_by(|one, other| one.1.total_cmp(&other.1)) {
            self.pods[..=worst].rotate_right(1);
        }
    }

    /// Returns whether pods can be missing because too many run at the same time.
    pub fn is_crowded(&self) -> bool {
        let last_interval = |pod: &PodUsage<Series>| {
            let series = pod.series.values().max_by_key(|series| series.end())?;
            series.end().map(|end| end.saturating_sub_unsigned(series.width())..end)
        };
        let latest_start = self.pods.iter().filter_map(last_interval).map(|it| it.start).max();
        let running = self.pods.iter().filter_map(last_interval).filter(|it| Some(it.end) > latest_start);
        self.pods.len() >= MAX_PODS && running.count() + WATCHED_RISES.len() >= MAX_PODS
    }

    /// Removes the buckets that end at or before `millis` milliseconds after 1970.
    pub fn discard_before(&mut self, millis: i64) {
        self.pods.iter_mut().flat_map(|pod| pod.series.values_mut()).for_each(|series| series.discard_before(millis));
        self.drop_empty();
    }

    fn drop_empty(&mut self) {
        self.pods.iter_mut().for_each(|pod| pod.series.retain(|_, series| !series.is_empty()));
        self.pods.retain(|pod| !pod.series.is_empty());
    }

    /// Encodes the series for the status.
    pub fn to_text(&self) -> Vec<PodUsage<String>> {
        self.pods.iter().map(|pod| pod.map(Series::to_text)).collect()
    }

    /// Decodes the result of [`to_text`](Self::to_text). Series that can't be parsed are dropped.
    pub fn from_text(pods: &[PodUsage<String>], buckets: usize, width: u64) -> Self {
        let decode = |text: &String| Series::from_text(text, buckets).unwrap_or_else(|| Series::new(buckets, width));
        let mut this = Self { buckets, width, pods: pods.iter().map(|pod| pod.map(decode)).collect() };
        this.drop_empty();
        this
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, uid: &str, memory: f64) -> PodUsage<f64> {
        samples(name, &json!({"uid": uid, "memory": memory, "memoryLimit": 1_000, "restarts": 0}))
    }

    fn names(series: &PodSeries) -> Vec<(&str, &str, u32)> {
        let count = |pod: &PodUsage<Series>| pod.series["memory"].total().unwrap().count;
        series.pods().iter().map(|it| (it.pod.as_str(), it.uid.as_str(), count(it))).collect()
    }

    #[test]
    fn replaced_pod_starts_new_series() {
        let mut series = PodSeries::new(8, 1_000);
        series.record(0, &[pod("db-0", "a", 10.0)]);
        series.record(1_000, &[pod("db-0", "a", 11.0)]);
        series.record(2_000, &[pod("db-0", "b", 1.0)]);
        assert_eq!(names(&series), [("db-0", "b", 1), ("db-0", "a", 2)]);
        let old = &series.pods()[1];
        assert_eq!((old.memory_limit, old.series.len()), (Some(1_000), 2), "memory and restarts");
        assert_eq!(PodSeries::from_text(&series.to_text(), 8, 1_000), series);
        series.discard_before(2_000);
        assert_eq!(names(&series), [("db-0", "b", 1)]);
    }

    #[test]
    fn number_of_pods_is_limited_and_running_pods_stay() {
        let mut series = PodSeries::new(8, 1_000);
        for cycle in 0..100 {
            let mut pods = vec![pod("db-0", "db", 1.0)];
            pods.extend((0..3).map(|index| pod("web", &format!("{cycle}-{index}"), 1.0)));
            series.record(cycle * 1_000, &pods);
        }
        assert_eq!(series.pods().len(), MAX_PODS);
        assert!(names(&series).contains(&("db-0", "db", 100)), "{:?}", names(&series));
        let crowd: Vec<_> = (0..40).map(|index| pod("p", &index.to_string(), 1.0)).collect();
        let mut series = PodSeries::new(8, 1_000);
        series.record(0, &crowd[..20]);
        series.record(1_000, &crowd);
        assert!(names(&series).iter().all(|(_, _, samples)| *samples == 2), "{:?}", names(&series));
    }

    #[test]
    fn samples_are_moved_once() {
        let mut source = PodSeries::new(8, 1_000);
        (0..4).for_each(|second| source.record(second * 1_000, &[pod("db-0", "a", 1.0)]));
        let mut stored = PodSeries::new(8, 1_000);
        stored.merge_range(&source, i64::MIN, 2_500);
        assert_eq!(names(&stored), [("db-0", "a", 2)], "the third bucket is incomplete");
        stored.merge_range(&source, 2_500, i64::MAX);
        assert_eq!(names(&stored), [("db-0", "a", 4)]);
    }

    #[test]
    fn leaking_pod_outlasts_later_pods() {
        let mut all = PodSeries::new(24, 1_000);
        for life in 0..100_u8 {
            for second in 0..10_u8 {
                let memory = if life == 3 { 100.0 + f64::from(second) } else { 100.0 };
                let pod =
                    samples(&format!("shop-{life}"), &serde_json::json!({"uid": life.to_string(), "memory": memory}));
                all.record((i64::from(life) * 10 + i64::from(second)) * 1_000, &[pod]);
            }
        }
        assert_eq!((all.pods().len(), all.is_crowded()), (MAX_PODS, false));
        assert!(all.pods().iter().any(|it| it.pod == "shop-3"));
        let pod = |number: u8| samples("new", &serde_json::json!({"uid": format!("new-{number}"), "memory": 1.0}));
        all.record(2_000_000, &(0..20).map(pod).collect::<Vec<_>>());
        assert!(all.is_crowded());
    }
}
