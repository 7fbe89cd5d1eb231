//! Finds the dependencies that the faults of the network have missed, because only a pod that they leave out calls them, such as a leader.

use std::collections::BTreeSet;

use super::has_had_network_fault;
use soak_api::checkpoint::{SectionStatus, ServerCalls};
use soak_plan::monitor::{ContainerReadings, MonitorObservation};

/// Returns the number of dependencies that only pods without a fault of the network in a section have called.
pub(crate) fn count_dependencies(section: &SectionStatus, observation: Option<&MonitorObservation>) -> usize {
    let containers = observation.into_iter().flat_map(|it| &it.inspections.readings);
    let (affected, mut spared): (Vec<_>, Vec<_>) = containers.partition(|it| has_had_network_fault(it, Some(section)));
    spared.retain(|container| !container.have_ended);
    dependencies(&spared).difference(&dependencies(&affected)).count()
}

fn dependencies(containers: &[&ContainerReadings]) -> BTreeSet<String> {
    let samples = containers.iter().flat_map(|container| container.readings.calls());
    samples.flat_map(|sample| &sample.servers).map(ServerCalls::dependency).collect()
}
