//! Fields and results of `podLeaks` monitors.

use std::{collections::BTreeMap, sync::Arc};

use super::{Readings, starvation};
use soak_analysis::Range;
use soak_api::{
    checkpoint::{GapCause, Inspection, Resource, Starvation},
    findings::Lifecycle,
    records::{Collection, Profiling},
    spec::monitor::{MAX_GAUGES, PodLeaksMonitor},
};

/// Maximum number of pods that a monitor inspects at the same time.
pub const MAX_INSPECTED_PODS: usize = 12;
/// Maximum number of collections, and of profiles, in a record.
const MAX_COLLECTIONS: usize = 256;

/// Fields of the variable `resources`.
pub(super) const FIELDS: &[&str] = &[
    "name",
    "uid",
    "createdAt",
    "restarts",
    "memoryLimit",
    "cpu",
    "memory",
    "heap",
    "goroutines",
    "threads",
    "descriptors",
    "sockets",
    "processes",
    "gauges",
];

/// Returns the invalid field of a monitor with its problem.
pub(super) fn check(monitor: &PodLeaksMonitor) -> Result<(), (&'static str, String)> {
    let url = monitor.lifecycle.as_ref().and_then(|it| it.keep_alive.as_ref()).map(|port| port.url.as_str());
    if url.is_some_and(|url| !["http://", "https://", "${"].iter().any(|start| url.starts_with(start))) {
        return Err(("lifecycle.keepAlive.url", "must start with http:// or https://".into()));
    }
    let Some(gauges) = &monitor.gauges else { return Ok(()) };
    let is_name = |name: &String| name.chars().all(|it| it.is_ascii_alphanumeric() || "_:".contains(it));
    if !(1..=MAX_GAUGES).contains(&gauges.names.len()) || !gauges.names.iter().all(is_name) {
        return Err((
            "gauges.names",
            format!("must be 1 to {MAX_GAUGES} names of metrics without labels, such as queue_length"),
        ));
    }
    if gauges.path.as_ref().is_some_and(|path| !path.starts_with('/') || path.contains(char::is_whitespace)) {
        return Err(("gauges.path", "must start with a slash and have no spaces, such as /metrics".into()));
    }
    Ok(())
}

/// Returns the resources that a monitor can measure.
pub fn resources(monitor: &PodLeaksMonitor) -> impl Iterator<Item = Resource> {
    let gauges = monitor.gauges.iter().flat_map(|gauges| &gauges.names).cloned().map(Resource::Gauge);
    Resource::BUILT_IN.into_iter().map(|(_, resource)| resource).chain(gauges)
}

/// Readings of a container, with its inspection.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ContainerReadings {
    pub inspection: Arc<Inspection>,
    pub readings: Arc<Readings>,
    /// Whether no more readings follow. They end when the deletion of the pod starts, because a program that stops releases everything.
    pub have_ended: bool,
}

/// Results of the inspectors of a monitor.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Inspections {
    /// Containers that run, and the latest ones that have ended.
    pub latest: Vec<Arc<Inspection>>,
    /// Readings of these containers.
    pub readings: Vec<ContainerReadings>,
    /// Measurements of how containers start, stop and idle.
    pub lifecycles: Vec<(Arc<Inspection>, Arc<Lifecycle>)>,
    /// Lowest and highest of the latest values of the running containers.
    pub values: BTreeMap<Resource, Range>,
    /// Number of running pods that match the selector, but are not inspected.
    pub skipped_pods: usize,
    /// Forced collections that are not in a record yet.
    pub collections: Vec<Collection>,
    /// CPU profiles that are not in a record yet.
    pub profilings: Vec<Profiling>,
    /// Starvations that are not in a record yet.
    pub starvations: Vec<Starvation>,
    /// Number of running pods that match the selector.
    pub serving_pods: usize,
    /// Names of the Services to which the pods have had connections.
    pub services: Vec<String>,
}

impl Inspections {
    /// Replaces the inspections with newer ones, and adds what has happened since. Returns whether more measurements are impossible.
    pub fn update(&mut self, new: Self) -> bool {
        let has_new_obstacle = new.count_obstacles() > self.count_obstacles();
        let old = std::mem::replace(self, new);
        keep_latest(old.collections, &mut self.collections);
        keep_latest(old.profilings, &mut self.profilings);
        for new in std::mem::replace(&mut self.starvations, old.starvations) {
            starvation::add(&mut self.starvations, new);
        }
        has_new_obstacle
    }

    fn count_obstacles(&self) -> usize {
        let gaps = self.latest.iter().flat_map(|it| &it.all_series).filter_map(|series| series.gap.as_ref());
        gaps.filter(|gap| gap.cause == GapCause::Impossible).count()
    }
}

/// Puts older items before newer ones, as far as a record has room.
fn keep_latest<T>(older: Vec<T>, all: &mut Vec<T>) {
    all.splice(..0, older);
    all.drain(..all.len().saturating_sub(MAX_COLLECTIONS));
}
