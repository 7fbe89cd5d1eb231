//! Mechanism of a `network` fault, which follows from its fields.

use soak_api::spec::fault::{NetworkFault, PartitionMode};

/// Way in which a `network` fault affects the traffic of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkMechanism {
    /// A helper on the node adds routes that drop the outgoing packets.
    Routes,
    /// A helper on the node passes the packets through a queue, which can match ports, and delay or drop each packet.
    Queue,
    /// An ephemeral container in the pod has that queue.
    QueueInPod,
    /// A NetworkPolicy denies the traffic, and the network plugin enforces it.
    NetworkPolicy,
}

impl NetworkMechanism {
    /// Returns the mechanism of a valid fault.
    pub fn of(fault: &NetworkFault) -> Self {
        match fault.mode {
            PartitionMode::NetworkPolicy => Self::NetworkPolicy,
            PartitionMode::EphemeralContainer => Self::QueueInPod,
            PartitionMode::Node if fault.queue_field().is_some() => Self::Queue,
            PartitionMode::Node => Self::Routes,
        }
    }
}
