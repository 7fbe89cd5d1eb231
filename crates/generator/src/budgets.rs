//! Disruption budgets of the pods of a workload.

use k8s_openapi::{api::policy::v1::PodDisruptionBudget, apimachinery::pkg::util::intstr::IntOrString};
use kube::ResourceExt;

use crate::Workload;

impl Workload {
    fn own_budgets(&self) -> impl Iterator<Item = &PodDisruptionBudget> {
        let selects_pods = |budget: &&PodDisruptionBudget| {
            budget.spec.as_ref().and_then(|spec| spec.selector.as_ref()).is_some_and(|it| self.is_selected_by(it))
        };
        self.budgets.iter().filter(selects_pods)
    }

    /// Returns the name of the disruption budget of the pods, and how many of them it allows to be down.
    pub(crate) fn budget(&self) -> Option<(String, u64)> {
        let budget = self.own_budgets().next()?;
        let spec = budget.spec.as_ref()?;
        // A budget can also cover the pods of other workloads.
        let expected = budget.status.as_ref().and_then(|status| status.expected_pods).unwrap_or(0);
        let pods = self.replicas().max(expected.try_into().unwrap_or(0));
        let allowed = match (&spec.max_unavailable, &spec.min_available) {
            (Some(maximum), _) => count(maximum, pods)?,
            (None, Some(minimum)) => pods.saturating_sub(count(minimum, pods)?),
            (None, None) => 0,
        };
        Some((budget.name_any(), allowed))
    }

    /// Returns why each eviction of a pod fails, even while all pods are ready.
    pub(crate) fn eviction_obstacle(&self) -> Option<String> {
        let mut budgets = self.own_budgets().map(ResourceExt::name_any);
        if let (Some(first), Some(second)) = (budgets.next(), budgets.next()) {
            return Some(format!(
                "both disruption budgets {first} and {second} select the pods, so each eviction fails"
            ));
        }
        let (name, allowed) = self.budget()?;
        (allowed == 0).then(|| format!("the disruption budget {name} allows no pod to be down"))
    }

    /// Returns how many pods the fault `kill` deletes at the same time: as many as the budget allows, and at least one.
    pub(crate) fn killed_pods(&self) -> u64 {
        match self.budget() {
            Some((_, allowed)) if self.eviction_obstacle().is_none() => {
                allowed.min(self.replicas()).min(self.max_targets).max(1)
            }
            _ => 1,
        }
    }
}

/// Returns the number of pods for a number or a percentage, rounded up.
pub(crate) fn count(value: &IntOrString, all: u64) -> Option<u64> {
    match value {
        IntOrString::Int(pods) => (*pods).try_into().ok(),
        IntOrString::String(share) => {
            let percent: u64 = share.strip_suffix('%')?.parse().ok()?;
            Some(percent.saturating_mul(all).div_ceil(100))
        }
    }
}
