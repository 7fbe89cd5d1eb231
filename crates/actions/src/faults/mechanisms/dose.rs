//! Reads when the worker of a `clients` fault has started, and what it has delivered.

use chrono::{DateTime, TimeDelta, Utc};
use kube::api::DynamicObject;
use serde::Deserialize;

use super::created;
use crate::{
    declared_containers, ephemeral,
    faults::{FaultContext, revert_failure},
};
use soak_analysis::content::MixUps;
use soak_api::{
    spec::fault::Fault,
    status::injection::{FaultFigures, FaultObject, ObjectRef},
    text,
};
use soak_limits::clock;
use soak_net::cluster::{error::ApiFailure, kinds::uid};
use soak_plan::protocol::injection::EntryObservation;

/// Time by which the operator can notice late that a worker has started. The clock of a node can be wrong by more.
const MAX_DELAY: TimeDelta = TimeDelta::seconds(10);

fn is_clients_fault(ctx: &FaultContext<'_>) -> bool {
    ctx.plan.is_some_and(|plan| matches!(plan.fault, Fault::Clients(_)))
}

/// Returns the start of a worker, or `None` for other objects. A short dose can be over before the operator sees its worker run.
pub(super) fn started_at(ctx: &FaultContext<'_>, pod: &DynamicObject) -> Option<DateTime<Utc>> {
    if !is_clients_fault(ctx) {
        return None;
    }
    let state = &declared_containers::statuses(pod).next()?["state"];
    let started =
        ["running", "terminated"].into_iter().find_map(|it| DateTime::<Utc>::deserialize(&state[it]["startedAt"]).ok());
    let now = clock::now();
    Some(started?.clamp(now - MAX_DELAY, now))
}

/// Deletes a worker that has finished, and returns its figures. Returns `None` for other objects, which need the usual revert.
pub(crate) async fn collect(
    ctx: &FaultContext<'_>,
    target: &ObjectRef,
    worker: &FaultObject,
) -> Option<EntryObservation> {
    if !is_clients_fault(ctx) {
        return None;
    }
    // After a failed read, the usual revert could delete the worker with its figures.
    let client = match ctx.resolve(&worker.object).await {
        Ok(client) => client,
        Err(failure) => return Some(revert_failure(ctx, &worker.object, &failure).await),
    };
    let pod = match client.get().await {
        Ok(pod) => pod.filter(|pod| created::is_owned(ctx, pod))?,
        Err(failure) => return Some(revert_failure(ctx, &worker.object, &failure).await),
    };
    let end = &declared_containers::statuses(&pod).next()?["state"]["terminated"];
    let reported: FaultFigures = serde_json::from_str(end["message"].as_str()?).ok()?;
    let at = DateTime::<Utc>::deserialize(&end["finishedAt"]).unwrap_or_else(|_| clock::now());
    let proxy = match find_proxy(ctx, target).await {
        Ok(proxy) => proxy,
        Err(failure) if failure.class.is_transient() => return Some(revert_failure(ctx, target, &failure).await),
        // Nothing must keep the worker from being deleted.
        Err(_) => None,
    };
    if let Err(failure) = client.delete_by_uid(uid(&pod), Some(0)).await {
        return Some(revert_failure(ctx, &worker.object, &failure).await);
    }
    let error = reported.error.map(|error| text::cut(&error, text::MESSAGE));
    let figures = FaultFigures {
        mix_ups: reported.mix_ups.clone().filter(MixUps::is_valid),
        clients: reported.clients,
        responses: reported.responses,
        proxy,
        error,
        ..FaultFigures::default()
    };
    Some(EntryObservation::HelperExited { at, has_lost_target: false, figures: Some(Box::new(figures)) })
}

/// Returns the name of the proxy that accepts the connections of a pod.
async fn find_proxy(ctx: &FaultContext<'_>, pod: &ObjectRef) -> Result<Option<String>, ApiFailure> {
    let Some(pod) = ctx.resolve(pod).await?.get().await? else { return Ok(None) };
    Ok(soak_api::mesh::proxy(&ephemeral::parse(&pod)).map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use serde_json::json;

    use super::*;
    use crate::faults::tests::with_fault;
    use soak_api::names::label;

    #[tokio::test]
    async fn figures_of_worker_outlast_failed_read() {
        let end =
            json!({"name": "main", "state": {"terminated": {"message": r#"{"clients": 7, "mixUps": {"count": 2}}"#}}});
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "worker", "uid": "u", "labels": {label::INJECTION_UID: "i"}},
            "status": {"containerStatuses": [end]},
        });
        let error =
            json!({"kind": "Status", "status": "Failure", "code": 400, "reason": "BadRequest", "message": "no"});
        let has_failed = AtomicBool::new(false);
        let object = json!({"apiVersion": "v1", "kind": "Pod", "namespace": "n", "name": "worker", "uid": "u"});
        let worker = FaultObject { object: serde_json::from_value(object).unwrap(), manifest: json!({}) };
        let (first, second) = with_fault(
            json!({"target": {"name": "shop"}, "clients": {"behavior": "ConnectAndClose"}}),
            move |_| if has_failed.swap(true, Ordering::Relaxed) { pod.clone() } else { error.clone() },
            async |ctx| (collect(ctx, &worker.object, &worker).await, collect(ctx, &worker.object, &worker).await),
        )
        .await;
        assert!(matches!(first, Some(EntryObservation::Retrying { .. })), "{first:?}");
        let Some(EntryObservation::HelperExited { figures: Some(figures), .. }) = second else { panic!("{second:?}") };
        assert_eq!((figures.clients, figures.mix_ups.map(|it| it.count)), (Some(7), Some(2)));
    }
}
