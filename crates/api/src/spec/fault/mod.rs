//! Fault kinds, with one file per kind and a list of all kinds.
//!
//! This folder may use the other specs, but no status.

mod body;
mod clients;
mod delete;
mod dns;
mod network;
mod node;
mod patch;
mod pod_kill;
mod process;
mod resource;
mod scale;
mod stress;
mod toxiproxy;
mod volume_fill;

pub use body::{Fault, FaultBody, FaultType};
pub use clients::{ClientBehavior, ClientsFault};
pub use delete::DeleteFault;
pub use dns::DnsFault;
pub use network::{ConnectionFault, NetworkFault, PartitionMode, PeerService};
pub use node::NodeFault;
pub use patch::PatchFault;
pub use pod_kill::PodKillFault;
pub use process::{ProcessFault, Signal};
pub use resource::ResourceFault;
pub use scale::ScaleFault;
pub use stress::{StressFault, StressScope};
pub use toxiproxy::{ToxicStream, ToxiproxyFault};
pub use volume_fill::VolumeFillFault;

/// Lists all fault kinds: field of [`FaultBody`], name in a manifest, variant of [`Fault`], and struct.
///
/// Passes the list to the macro in brackets, after its arguments. All code that depends on the list uses this macro.
#[macro_export]
macro_rules! fault_kinds {
    ([$($then:tt)+] $arguments:tt) => {
        $($then)+! { $arguments
            /// Fault that deletes pods. Their controllers create new ones.
            pod_kill "podKill" PodKill(PodKillFault);
            /// Fault that deletes objects of any kind, and can create them again.
            delete "delete" Delete(DeleteFault);
            /// Fault that changes the number of replicas of an object.
            scale "scale" Scale(ScaleFault);
            /// Fault that changes fields of an object.
            patch "patch" Patch(PatchFault);
            /// Fault that pauses the processes of a container or sends them a signal. Requires a helper pod on the node.
            process "process" Process(ProcessFault);
            /// Fault that cuts pods off from their peers, breaks their connections, or adds delay, loss or a limit of the bandwidth. The
            /// default mode requires a helper pod on the node.
            network "network" Network(NetworkFault);
            /// Fault that sends pods clients that abort, connect and close, come in a burst, or request unknown paths.
            clients "clients" Clients(ClientsFault);
            /// Fault that lets the DNS lookups of pods time out. Requires a helper pod on the node.
            dns "dns" Dns(DnsFault);
            /// Fault that adds a toxic to proxies of a Toxiproxy server, or disables the proxies.
            toxiproxy "toxiproxy" Toxiproxy(ToxiproxyFault);
            /// Fault that uses CPU, memory or disk on the node of a pod, or within the limits of its container.
            stress "stress" Stress(StressFault);
            /// Fault that fills a volume of a pod.
            volume_fill "volumeFill" VolumeFill(VolumeFillFault);
            /// Fault that cordons nodes, and can drain them. Evicted pods are not restored.
            node "node" Node(NodeFault);
            /// Fault that creates an object, such as a Chaos Mesh experiment, and deletes it when the fault ends.
            resource "resource" Resource(ResourceFault);
        }
    };
}

/// Matches a [`Fault`] of any kind: `each_fault!(&fault, it => it.needs())`.
#[macro_export]
macro_rules! each_fault {
    ($fault:expr, $it:ident => $what:expr) => {
        $crate::fault_kinds!([$crate::match_fault] ($fault, $it => $what))
    };
}

/// Expands to the `match` expression of [`each_fault`].
#[macro_export]
macro_rules! match_fault {
    (
        ($fault:expr, $it:ident => $what:expr)
        $($(#[$doc:meta])* $field:ident $name:literal $variant:ident($type:ident);)+
    ) => {
        match $fault {
            $($crate::spec::fault::Fault::$variant($it) => $what,)+
        }
    };
}

/// Lifetime of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultLifetime {
    /// The fault ends immediately. There is nothing to revert, and `duration` is ignored.
    Instant,
    /// The fault lasts until it is reverted, so `duration` is required.
    UntilReverted,
    /// The fault ends by itself within this time, and `duration` is ignored.
    UntilDone(crate::Duration),
}

/// Properties of a fault kind that are needed to plan an injection. `crates/actions/src/faults` contains the code that injects and reverts
/// it.
pub trait FaultSpec {
    /// API version and kind of the objects that the fault affects. `None` if it can affect any kind.
    const TARGET_KIND: Option<(&'static str, &'static str)>;

    /// Returns whether the fault must be reverted.
    fn lifetime(&self) -> FaultLifetime;

    /// Returns whether the fault affects objects that `target` selects.
    fn has_target(&self) -> bool {
        true
    }

    /// Checks rules that the schema can't express. Returns the invalid field, relative to the fault, and the accepted values.
    fn problem(&self) -> Option<(&'static str, String)> {
        None
    }
}
