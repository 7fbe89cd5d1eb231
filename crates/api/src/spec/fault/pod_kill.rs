//! `podKill`: deletes pods.
#![allow(clippy::struct_excessive_bools, reason = "they are independent fields of the spec")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::{Duration, spec::step::is_false};

/// Fault that deletes pods. Their controllers create new ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodKillFault {
    /// Time that the pods have to terminate, in whole seconds. Defaults to their `terminationGracePeriodSeconds`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_period: Option<Duration>,
    /// Whether to delete the pods immediately, as `kubectl delete --force` does. Must not be set together with `gracePeriod`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub force: bool,
    /// Whether to evict the pods, as `kubectl drain` does. The fault then waits for up to a minute while a `PodDisruptionBudget` blocks it. A
    /// deletion ignores the budget.
    #[serde(default, skip_serializing_if = "is_false")]
    pub evict: bool,
    /// Whether to replace the pods one at a time. Pods that aren't ready are deleted first, lowest ordinal first. Each ready pod is evicted
    /// as soon as all others and `recovery.objectRef` are ready, or deleted if the service account can't evict pods.
    #[serde(default, skip_serializing_if = "is_false")]
    pub one_by_one: bool,
    /// Whether to affect only as many of the selected pods as their `PodDisruptionBudget` allows at that moment, and at least one. Without a
    /// budget, the fault affects one pod.
    #[serde(default, skip_serializing_if = "is_false")]
    pub within_budget: bool,
}

impl FaultSpec for PodKillFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::Instant
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        if self.force && self.evict {
            return Some(("force", "must not be set together with evict".into()));
        }
        if self.one_by_one && (self.force || self.evict) {
            return Some(("oneByOne", "must not be set together with force or evict".into()));
        }
        (self.force && self.grace_period.is_some_and(|grace| !grace.is_zero()))
            .then(|| ("force", "must not be set together with gracePeriod".into()))
    }
}
