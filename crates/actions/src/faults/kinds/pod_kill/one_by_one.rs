//! Replaces pods so that at most one that serves is missing. The engine requests one journal entry at a time, in the order of [`sort`].

use chrono::{DurationRound, TimeDelta};
use kube::{
    ResourceExt,
    api::{DynamicObject, ListParams},
};

use crate::faults::{
    FaultContext, as_permission,
    mechanisms::deletion::{self, is_ready},
    read_failure, recovery,
};
use soak_api::{permission::Permission, status::injection::JournalEntry};
use soak_expr::Scope;
use soak_limits::clock;
use soak_net::cluster::{
    access::missing_permissions, error::ApiFailure, kinds::uid, object::ObjectClient, pages::Pages,
};
use soak_plan::protocol::injection::EntryObservation;

/// Maximum number of pods with the labels of the targets.
const MAX_PODS: usize = 5_000;
/// Step in which a wait extends the deadline of the injection. Each extension costs a write.
const EXTENSION: TimeDelta = TimeDelta::seconds(10);

/// Puts the pods that aren't ready first. A StatefulSet creates no pod while one with a lower ordinal isn't ready, so those come next.
pub(super) fn sort(pods: &mut [DynamicObject]) {
    pods.sort_by_cached_key(|pod| {
        let name = pod.name_any();
        (is_ready(pod), name.len(), name)
    });
}

/// Deletes a pod that isn't ready. Evicts a ready one as soon as the workload can do without it.
pub(super) async fn replace(ctx: &FaultContext<'_>, entry: &JournalEntry, grace: Option<u32>) -> EntryObservation {
    match choose(ctx, entry).await {
        Ok(Move::Delete) => deletion::delete_target(ctx, entry, grace).await,
        Ok(Move::Evict) => deletion::evict_target(ctx, entry, grace).await,
        Ok(Move::WaitFor(cause)) => {
            let until = clock::now().duration_round_up(EXTENSION).unwrap_or_else(|_| clock::now());
            EntryObservation::Terminating { until, message: format!("waiting because {cause}") }
        }
        Err(failure) => read_failure(failure),
    }
}

enum Move {
    Delete,
    Evict,
    WaitFor(String),
}

async fn choose(ctx: &FaultContext<'_>, entry: &JournalEntry) -> Result<Move, ApiFailure> {
    let target = ctx.resolve(&entry.target).await?;
    let serves = target.get().await?.is_some_and(|pod| uid(&pod) == entry.target.uid && is_serving(&pod));
    if !serves {
        return Ok(Move::Delete);
    }
    if let Some(pod) = find_absent_pod(ctx, &target).await? {
        return Ok(Move::WaitFor(format!("pod {pod} is stopping or not ready")));
    }
    if let Some(workload) = find_unready_workload(ctx).await? {
        return Ok(Move::WaitFor(format!("{workload} is not ready")));
    }
    let eviction = Permission { verb: "create".into(), ..as_permission(&target).with_subresource("eviction") };
    Ok(if missing_permissions(&target.client, &[eviction]).await?.is_empty() { Move::Evict } else { Move::Delete })
}

fn is_serving(pod: &DynamicObject) -> bool {
    is_ready(pod) && pod.metadata.deletion_timestamp.is_none()
}

/// Returns the name of a pod of the workload that doesn't serve. The status of the workload shows that only a moment later.
async fn find_absent_pod(ctx: &FaultContext<'_>, target: &ObjectClient) -> Result<Option<String>, ApiFailure> {
    let Some(plan) = ctx.plan.and_then(|plan| plan.target.as_ref()) else { return Ok(None) };
    let parameters = plan.selector.iter().fold(ListParams::default(), ListParams::labels_from);
    let api = target.api();
    let mut pages = Pages::new(&api, parameters, MAX_PODS);
    let is_absent = |pod: &&DynamicObject| {
        let has_ended = matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
        !has_ended && !is_serving(pod) && plan.owner.as_ref().is_none_or(|owner| owner.owns(&pod.metadata))
    };
    while let Some(page) = pages.next().await.map_err(ApiFailure::from)? {
        if let Some(pod) = page.iter().find(is_absent) {
            return Ok(Some(pod.name_any()));
        }
    }
    Ok(None)
}

/// Returns the name of the object in `recovery`, unless it meets its condition. Only it shows that a replacement doesn't exist yet.
async fn find_unready_workload(ctx: &FaultContext<'_>) -> Result<Option<String>, ApiFailure> {
    let condition = ctx.plan.and_then(|plan| plan.recovery.as_ref()?.object_condition.as_ref());
    let Some((resource, condition)) = condition else { return Ok(None) };
    let workload = recovery::resolve(ctx, resource).await?;
    let object = serde_json::to_value(workload.get().await?).unwrap_or_default();
    let is_met = condition.evaluate(&Scope::new().with("object", object)) == Ok(true);
    Ok((!is_met).then(|| workload.display_name()))
}
