//! Number of pods that their disruption budgets allow to stop now.

use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, ListParams},
    core::SelectorExt,
};

use crate::faults::{FaultContext, InjectionError};
use soak_api::spec::selector;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    pages::Pages,
};

/// Maximum number of budgets in a namespace.
const MAX_BUDGETS: usize = 1_000;

/// Returns how many of some pods of one namespace can stop together. It is at least one, and exactly one if no budget says more.
pub(super) async fn count_allowed(ctx: &FaultContext<'_>, pods: &[DynamicObject]) -> Result<usize, InjectionError> {
    let namespace = pods.first().and_then(ResourceExt::namespace).unwrap_or_default();
    let api: Api<PodDisruptionBudget> = Api::namespaced(ctx.client()?, &namespace);
    let mut pages = Pages::new(&api, ListParams::default(), MAX_BUDGETS);
    let mut allowed = Vec::new();
    loop {
        match pages.next().await.map_err(ApiFailure::from) {
            Ok(Some(page)) => allowed.extend(page.iter().filter(|it| selects_any(it, pods)).map(allowed_now)),
            Ok(None) => return Ok(allowed.into_iter().min().unwrap_or(0).max(1)),
            Err(failure) if failure.class == Class::Forbidden => return Ok(1),
            Err(failure) => return Err(failure.into()),
        }
    }
}

fn selects_any(budget: &PodDisruptionBudget, pods: &[DynamicObject]) -> bool {
    let selector = budget.spec.as_ref().and_then(|spec| selector::parse(spec.selector.as_ref()?).ok());
    selector.is_some_and(|selector| pods.iter().any(|pod| selector.matches(pod.labels())))
}

/// Returns the number in the status, unless the spec has changed since then.
fn allowed_now(budget: &PodDisruptionBudget) -> usize {
    let status = budget.status.as_ref().filter(|status| status.observed_generation >= budget.metadata.generation);
    status.and_then(|status| usize::try_from(status.disruptions_allowed?).ok()).unwrap_or(0)
}
