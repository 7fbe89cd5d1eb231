//! Changes of the resources of containers during faults. The size doesn't depend on the number of cycles.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Inspection, Resource, SlowLeak, Waits};

/// Effect of the faults of a run on the pods of a `podLeaks` monitor.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Residues {
    /// Latest faults, in the order in which they have ended.
    pub faults: Vec<EndedFault>,
    /// One entry for each resource of each container that has had a fault.
    pub ledgers: Vec<Ledger>,
    /// Faults that one container has had often enough for a judgment, as `PHASE/STEP`.
    pub judged: BTreeSet<String>,
    /// Container that already leaked when the first fault started, or the first adaptive one that breaks connections, as it was then.
    pub early_leak: Option<Inspection>,
    /// Growth that was too small for a leak when that fault started.
    pub slow_leak: Option<SlowLeak>,
    /// Longest time for which a container was inspected before the first adaptive fault that breaks connections. Unset until that starts.
    pub unbroken_hours: Option<f64>,
    /// Time until which the verdict waits for the pods to release what the faults have left.
    pub calm_until: Option<DateTime<Utc>>,
    /// Places at which pods waited when a load last failed to recover.
    pub waits: Vec<Waits>,
}

/// One occurrence of a fault, with its recovery.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the fault")]
pub struct EndedFault {
    /// Position among the faults of the run, from 1.
    pub number: u64,
    /// Step as `PHASE/STEP`.
    pub step: String,
    /// Start of a sentence about a residue, such as `a stall of db:5432 leaves`.
    pub title: String,
    /// Start of the step.
    pub from: DateTime<Utc>,
    /// End of the recovery.
    pub until: DateTime<Utc>,
    /// End of the step.
    pub finished_at: DateTime<Utc>,
    /// Whether the fault has had its effect, and the system has recovered.
    pub is_complete: bool,
    /// Names of the inspected pods among its targets. If empty, the fault counts for all pods.
    pub pods: Vec<String>,
    /// Number of clients for each pod. Only set for a `clients` fault.
    pub clients: Option<f64>,
    /// Whether the fault is a burst of requests, which fills each pool.
    pub is_burst: bool,
    /// Whether it is repeated while it leaves something, so that one occurrence can clear it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_adaptive: bool,
    /// Whether it leaves the oldest pods out on purpose, so that its time is calm for the pods that aren't its targets.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub spares_pods: bool,
}

impl EndedFault {
    /// Returns whether the fault counts for an inspected pod.
    pub fn affects(&self, pod: &str) -> bool {
        self.pods.is_empty() || self.pods.iter().any(|target| target == pod)
    }
}

/// Changes of one resource of one container since its first fault. Times are milliseconds since 1970, by the clock of the node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ledger {
    /// ID of the inspection.
    pub inspection: String,
    /// Name of the pod.
    pub pod: String,
    /// Resource that was measured.
    pub resource: Resource,
    /// Whether the sites of the resource are classes.
    pub has_classes: bool,
    /// Time of the latest reading that is included.
    pub read_until: i64,
    /// Total of that reading.
    pub level: f64,
    /// Number of the latest fault that is included.
    pub last_fault: u64,
    /// Number of measurements of each fault, up to those that a judgment needs.
    pub measurements: BTreeMap<String, u32>,
    /// Change outside of faults.
    pub calm: CalmChange,
    /// Largest change that can be noise.
    pub noise: f64,
    /// Parts that were higher after the latest occurrence of a fault.
    pub residues: Vec<Residue>,
}

/// Change of a resource in the time without faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CalmChange {
    /// Sum of all changes.
    pub amount: f64,
    /// Length of that time.
    pub seconds: f64,
}

impl CalmChange {
    /// Adds the change between two readings.
    pub fn add(&mut self, amount: f64, seconds: f64) {
        *self = Self { amount: self.amount + amount, seconds: self.seconds + seconds };
    }

    /// Returns the change per second, or `None` if the time is shorter than `min_seconds`.
    pub fn per_second(&self, min_seconds: f64) -> Option<f64> {
        (self.seconds > 0.0 && self.seconds >= min_seconds).then(|| self.amount / self.seconds)
    }
}

/// Part of a resource that has risen with consecutive occurrences of one fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Residue {
    /// Step of the fault as `PHASE/STEP`.
    pub step: String,
    /// Start of the sentence.
    pub title: String,
    /// Class whose objects are counted. Unset for the total of the resource.
    pub class: Option<String>,
    /// Whether the fault is a burst of requests.
    pub is_burst: bool,
    /// For a count after adaptive bursts: what a pool can keep for their clients, minus the rises after the first one.
    pub pool_room: Option<f64>,
    /// Start of the first occurrence.
    pub since: DateTime<Utc>,
    /// Number of occurrences.
    pub times: u32,
    /// Latest rises, oldest first.
    pub rises: Vec<Rise>,
    /// Smallest rise that is not noise.
    pub floor: f64,
    /// Change since the reading before the latest rise.
    pub left: f64,
    /// Sum of the decreases that count as a release of the latest rise.
    pub released: f64,
    /// Number of consecutive rises before the latest one that the level has confirmed.
    #[serde(skip_serializing_if = "super::is_zero")]
    pub confirmed: u32,
    /// Whether another fault has cleared one of the rises.
    pub was_cleared: bool,
    /// Whether it was proven before a fault broke the connections, so that later changes don't count.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_settled: bool,
    /// Time since which the container keeps a rise. Unset after another fault has cleared it.
    pub kept_since: Option<i64>,
    /// Time for which the container has kept it.
    pub kept_seconds: f64,
    /// Change outside of faults since the first occurrence.
    pub calm: CalmChange,
    /// Sites that have risen most in all occurrences.
    pub sites: Vec<RisenSite>,
}

/// Difference between the readings before a fault and after its recovery.
#[serde_with::skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rise {
    /// Size of the difference.
    pub amount: f64,
    /// Time of the earlier reading.
    pub from: i64,
    /// Time of the later reading.
    pub until: i64,
    /// Time in which the ordinary load does as much work as the container has done between the readings.
    pub work_seconds: f64,
    /// Number of clients of a `clients` fault.
    pub clients: Option<f64>,
}

/// Site with the sum of its rises.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RisenSite {
    /// Name of the site.
    pub name: String,
    /// Sum in the unit of the resource.
    pub amount: f64,
    /// Whether the site belongs to the runtime.
    pub is_generic: bool,
}

/// Resource that a fault has left behind in a pod, each time that it occurred.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResidueEvidence {
    /// Step of the fault as `PHASE/STEP`.
    pub step: String,
    /// Name of the pod.
    pub pod: String,
    /// Name of the resource, such as `sockets`.
    pub resource: Resource,
    /// Function, class, file or peer that holds the residue.
    pub site: Option<String>,
    /// Amount for each occurrence of the fault. If `countsObjects` is true, it is a number of objects.
    pub amount: f64,
    /// Whether `amount` counts the objects of the class in `site`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_objects: bool,
    /// Amount for each client of a `clients` fault.
    pub per_client: Option<f64>,
    /// Number of consecutive occurrences that have left it.
    pub times: u32,
    /// Start of the first of them.
    pub since: DateTime<Utc>,
    /// Whether the residue fails the check. Anonymous memory doesn't, and neither does a residue that had no calm time.
    pub is_proven: bool,
    /// Description in one sentence.
    pub message: String,
}

impl ResidueEvidence {
    /// Returns the amount as in `300 sockets`.
    pub fn describe_amount(&self) -> String {
        if self.counts_objects {
            format!("{} objects", crate::format::number(self.amount))
        } else {
            self.resource.describe_amount(self.amount)
        }
    }
}
