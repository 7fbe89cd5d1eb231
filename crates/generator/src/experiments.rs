//! The table of the experiments of a test. Each has a fault and its requirements, and the load is the sign of health of all.

use soak_api::{
    Duration,
    findings::ExperimentKind,
    spec::fault::{ClientBehavior, ConnectionFault},
};

/// Duration of a stall or a reset.
pub(crate) const BREAK_TIME: Duration = Duration::from_secs(15);

/// Experiment of a generated soak.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Experiment {
    pub(crate) kind: ExperimentKind,
    pub(crate) description: &'static str,
    /// Time that each cycle needs for it with a healthy service, including the recovery and the samples after it.
    pub(crate) seconds: u64,
    pub(crate) needs: Need,
    pub(crate) fault: Fault,
}

/// Fault that an experiment injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Connections(ConnectionFault),
    Clients(ClientBehavior),
    /// The experiment replaces or watches the pods, with its own steps.
    OfPods,
}

/// Requirement of an experiment. All but the first also need a load or an inspector, which shows the recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    Nothing,
    /// A way to change the network of the pods.
    Network,
    /// Helpers on nodes.
    Helper,
    Port,
    Http,
    /// A request that can be repeated without an effect.
    SafeRequest,
}

/// All experiments, in the order of their steps in their phases. The burst is the first fault of clients, so that the others find the pools full.
pub(crate) static EXPERIMENTS: [Experiment; 13] = [
    Experiment {
        kind: ExperimentKind::Stall,
        description: "The servers that the pods call don't respond, as when a database is overloaded.",
        seconds: 30,
        needs: Need::Network,
        fault: Fault::Connections(ConnectionFault::Stall),
    },
    Experiment {
        kind: ExperimentKind::Reset,
        description: "These servers reset all connections and refuse new ones, as during their restart.",
        seconds: 30,
        needs: Need::Network,
        fault: Fault::Connections(ConnectionFault::Reset),
    },
    Experiment {
        kind: ExperimentKind::DeadConnections,
        description: "Open connections go silent while new ones work, as after a failover.",
        seconds: 25,
        needs: Need::Network,
        fault: Fault::Connections(ConnectionFault::Dead),
    },
    Experiment {
        kind: ExperimentKind::Outage,
        description: "Each of these servers refuses its connections alone, for long enough that the probes react.",
        seconds: 0,
        needs: Need::Network,
        fault: Fault::Connections(ConnectionFault::Reset),
    },
    Experiment {
        kind: ExperimentKind::IdleConnections,
        description: "The load pauses, and connections without any packet die silently, as behind a NAT gateway. Then no request may fail.",
        seconds: 0,
        needs: Need::Network,
        fault: Fault::Connections(ConnectionFault::Dead),
    },
    Experiment {
        kind: ExperimentKind::Burst,
        description: "Each pod gets 100 requests at once, as from retries after an outage.",
        seconds: 15,
        needs: Need::SafeRequest,
        fault: Fault::Clients(ClientBehavior::Burst),
    },
    Experiment {
        kind: ExperimentKind::Abort,
        description: "300 clients of each pod leave before they have their response.",
        seconds: 20,
        needs: Need::SafeRequest,
        fault: Fault::Clients(ClientBehavior::Abort),
    },
    Experiment {
        kind: ExperimentKind::ConnectAndClose,
        description: "300 clients of each pod connect and close without a byte, as TCP probes do.",
        seconds: 15,
        needs: Need::Port,
        fault: Fault::Clients(ClientBehavior::ConnectAndClose),
    },
    Experiment {
        kind: ExperimentKind::UnknownPaths,
        description: "Each pod gets 500 requests for paths that don't exist, as from a crawler.",
        seconds: 20,
        needs: Need::Http,
        fault: Fault::Clients(ClientBehavior::UnknownPaths),
    },
    Experiment {
        kind: ExperimentKind::Crash,
        description: "Kills the container of one pod, as the kernel does when the memory is full. The container restarts in its pod.",
        seconds: 55,
        needs: Need::Helper,
        fault: Fault::OfPods,
    },
    Experiment {
        kind: ExperimentKind::Restart,
        description: "Replaces all pods, as a release does.",
        seconds: 0,
        needs: Need::Nothing,
        fault: Fault::OfPods,
    },
    Experiment {
        kind: ExperimentKind::Kill,
        description: "Deletes as many pods as the disruption budget allows, as the drain of a node does, and measures the recovery.",
        seconds: 0,
        needs: Need::Nothing,
        fault: Fault::OfPods,
    },
    Experiment {
        kind: ExperimentKind::Lifecycle,
        description: "Warns about a slow start, an ignored SIGTERM, a short keep-alive, a heap above the memory limit, and files that pile up.",
        seconds: 0,
        needs: Need::Nothing,
        fault: Fault::OfPods,
    },
];

/// Experiment that only its own option selects, because the test doesn't own these pods.
pub(crate) static REPLACE_DEPENDENCY: Experiment = Experiment {
    kind: ExperimentKind::ReplaceDependency,
    description: "Deletes the pods of a dependency. The new ones have other addresses, and may have lost their data.",
    seconds: 30,
    needs: Need::Nothing,
    fault: Fault::OfPods,
};

impl Experiment {
    /// Returns the name in `--faults`, and of its step.
    pub(crate) fn name(&self) -> &'static str {
        self.kind.name()
    }

    /// Returns whether its clients send one of the requests of the load.
    pub(crate) fn sends_request(&self) -> bool {
        self.needs == Need::SafeRequest
    }
}

pub(crate) fn names(experiments: &[&Experiment]) -> String {
    experiments.iter().map(|experiment| experiment.name()).collect::<Vec<_>>().join(", ")
}
