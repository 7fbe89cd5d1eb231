//! Connections of the inspected pods to their dependencies.
//!
//! [`usual`] learns them before the faults. With that, [`recovery`] judges a queue worker, [`lost`] finds the connections that never
//! return, and [`state`] says why a service hasn't recovered. [`spared`] finds the dependencies that no fault has reached.
//!
//! This folder may use the readings of inspectors, and the health of the loads.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

pub(crate) mod lost;
pub(crate) mod recovery;
pub(crate) mod spared;
pub(crate) mod state;
pub(crate) mod usual;

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use crate::{Context, faults};
use soak_api::{
    checkpoint::{CallCounts, CallSample, SectionStatus, StepStatus, UsualCalls, UsualTraffic},
    findings::ExperimentKind,
};
use soak_plan::monitor::{ContainerReadings, MonitorObservation};

/// Share of the usual rate from which the traffic has returned.
const RETURNED_SHARE: f64 = 0.8;

/// Samples of one container in some time. There is at least one.
struct Window<'a>(Vec<&'a CallSample>);

impl<'a> Window<'a> {
    fn new(
        ContainerReadings { readings, .. }: &'a ContainerReadings,
        from: DateTime<Utc>,
        until: DateTime<Utc>,
    ) -> Option<Self> {
        let (from, until) = (readings.node_time(from), readings.node_time(until));
        let samples: Vec<_> = readings.calls().filter(|it| from <= it.from && it.until <= until).collect();
        (!samples.is_empty()).then_some(Self(samples))
    }

    fn seconds(&self) -> f64 {
        self.0.iter().map(|sample| (sample.until - sample.from) as f64 / 1e3).sum()
    }

    /// Returns the counts of a dependency in each sample.
    fn counts(&self, dependency: &str) -> impl Iterator<Item = CallCounts> {
        self.0.iter().map(move |sample| count(sample, dependency))
    }

    fn most(&self, dependency: &str, field: fn(CallCounts) -> u32) -> u32 {
        self.counts(dependency).map(field).max().unwrap_or(0)
    }

    fn least(&self, dependency: &str, field: fn(CallCounts) -> u32) -> u32 {
        self.counts(dependency).map(field).min().unwrap_or(0)
    }

    /// Returns the traffic with each dependency that has any.
    fn traffic(&self) -> BTreeMap<String, UsualTraffic> {
        let mut packets: BTreeMap<String, f64> = BTreeMap::new();
        for server in self.0.iter().flat_map(|sample| &sample.servers).filter(|it| it.counts.packets > 0) {
            *packets.entry(server.dependency()).or_default() += f64::from(server.counts.packets);
        }
        let describe = |(name, packets): (String, f64)| {
            let traffic = UsualTraffic {
                busy: self.least(&name, |it| it.busy),
                peak: self.most(&name, CallCounts::in_use),
                packets_per_second: packets / self.seconds(),
            };
            (name, traffic)
        };
        packets.into_iter().map(describe).collect()
    }

    /// Returns whether a dependency has most of its usual packets. `share` is the part of its former work that the pod still has.
    fn has_traffic(&self, dependency: &str, usual: UsualTraffic, share: f64) -> bool {
        let packets: f64 = self.counts(dependency).map(|counts| f64::from(counts.packets)).sum();
        packets / self.seconds() >= RETURNED_SHARE * share * usual.packets_per_second
    }
}

fn count(sample: &CallSample, dependency: &str) -> CallCounts {
    let own = sample.servers.iter().filter(|server| server.dependency() == dependency);
    own.fold(CallCounts::default(), |sum, server| sum.plus(server.counts))
}

fn running(observation: &MonitorObservation) -> impl Iterator<Item = &ContainerReadings> + Clone {
    observation.inspections.readings.iter().filter(|container| !container.have_ended)
}

/// Returns whether each inspected container has had a sample since a time in which none of its connections waited for a response.
pub(crate) fn have_stopped_waiting(since: DateTime<Utc>, context: &Context<'_>) -> bool {
    let has_stopped = |container| {
        let is_free = |sample: &&CallSample| sample.servers.iter().all(|server| server.counts.waiting == 0);
        Window::new(container, since, DateTime::<Utc>::MAX_UTC).is_some_and(|window| window.0.iter().any(is_free))
    };
    let containers = context.observations.monitors.values().flat_map(running);
    // The inspector of another container of the same pod reads no connections.
    let mut measured = containers.filter(|container| container.readings.calls().next().is_some()).peekable();
    measured.peek().is_some() && measured.all(has_stopped)
}

/// Returns the part of its former work that each pod has, which is less after an autoscaler has added pods.
fn share_of_work(usual: &UsualCalls, observation: &MonitorObservation) -> f64 {
    (f64::from(usual.pods) / observation.inspections.serving_pods.max(1) as f64).min(1.0)
}

/// Returns whether the pod of a container has had a fault of the network in a section.
fn has_had_network_fault(container: &ContainerReadings, section: Option<&SectionStatus>) -> bool {
    let steps = fault_steps(section).map(|(_, step)| step);
    let of_network = steps.filter(|step| step.experiment().kind.is_some_and(ExperimentKind::is_of_network));
    let mut targets = of_network.map(|step| faults::target_pods(&step.outputs));
    targets.any(|pods| pods.is_empty() || faults::is_target(&pods, &container.inspection.pod))
}

/// Returns the faults of a section that have started, with the names of their phases.
fn fault_steps(section: Option<&SectionStatus>) -> impl Iterator<Item = (&str, &StepStatus)> + Clone {
    let phases = section.into_iter().flat_map(|section| &section.phases);
    let steps = phases.flat_map(|phase| phase.steps.iter().map(|step| (phase.name.as_str(), step)));
    steps.filter(|(_, step)| step.started_at.is_some() && (step.experiment().kind.is_some() || step.fault().is_some()))
}
