//! Changes that others make to a workload and its dependencies, as a `podHealth` monitor with `watchChanges` sees them.

use chrono::{DateTime, Utc};

use soak_api::checkpoint::WorkloadState;

/// Latest observation of the workload and its namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// State of the workload. Unset until it is known.
    pub workload: Option<WorkloadState>,
    /// Latest disturbances, oldest first.
    pub disturbances: Vec<Disturbance>,
}

/// Time in which some pods were away or had a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disturbance {
    pub place: Place,
    pub from: DateTime<Utc>,
    /// End of that time. Unset while it lasts.
    pub until: Option<DateTime<Utc>>,
    /// Clause such as `pod db-0 of the dependency db restarted`.
    pub cause: String,
}

/// Pods that a disturbance affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// The only pod of the workload.
    OnlyPod,
    /// The pods of another Service in the namespace.
    Service {
        name: String,
        /// Whether the environment or the arguments of the workload have that name.
        is_named: bool,
    },
}
